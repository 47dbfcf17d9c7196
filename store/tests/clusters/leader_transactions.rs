//! Transactions of the leader style: all or nothing, whoever dies on the way, and once for each token.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::time::Duration;

use crate::clusters::cluster::leader::{LeaderCluster, defaults, delete, get, put};
use crate::clusters::cluster::{item, primary, value_of};
use growler_store::api::backend::{BackendError, Consistency, Together, Transacted, Transaction};
use growler_store::bugs::{Bug, Bugs};
use growler_store::expression::{Condition, Path};
use growler_store::leader::options::{Options, Timing};
use growler_store::leader::protocol::command::{Command, Reply};
use growler_store::leader::protocol::group::Role;
use growler_store::leader::protocol::outcome::Outcome;
use growler_store::leader::protocol::transaction::{Part, Prepared, Step};
use growler_store::mutation::{Action, Mutation, MutationRefused};

/// Leaders that are heard rarely: much time passes here, and each beat costs some.
fn calm() -> Options {
    let ms = Duration::from_millis;
    Options { timing: Timing { election: ms(2000), heartbeat: ms(600) }, ..defaults() }
}

/// Changes of `things`, each with its condition.
fn transaction(changes: Vec<(&str, Action, Option<Condition>)>, token: Option<&str>) -> Transaction {
    let mutation = |(key, action, condition): (&str, Action, Option<Condition>)| Mutation {
        table: String::from("things"),
        key: primary(key),
        action,
        condition,
    };
    let mutations = changes.into_iter().map(mutation).collect();
    Transaction { mutations, token: token.map(str::to_owned), with_images: true }
}

/// Puts a value under each key.
fn puts(keys: &[String], value: u64, token: Option<&str>) -> Transaction {
    transaction(keys.iter().map(|key| (key.as_str(), Action::Put(item(key, value)), None)).collect(), token)
}

fn exists() -> Option<Condition> {
    Some(Condition::AttributeExists(Path::attribute("k")))
}

/// Keys in three partitions.
async fn keys(cluster: &LeaderCluster) -> Vec<String> {
    [cluster.key_in(1).await, cluster.key_in(2).await, cluster.key_in(3).await].into()
}

/// The values under keys as a transaction reads them, once nobody changes them any more.
async fn read(cluster: &LeaderCluster, node: &str, keys: &[String]) -> Vec<Option<u64>> {
    let wanted: Vec<_> = keys.iter().map(|key| (String::from("things"), primary(key))).collect();
    let read = async || match cluster.node(node).get_together(&wanted).await {
        Ok(Together::Items(items)) => Some(items.iter().map(|item| value_of(item.as_ref())).collect()),
        _ => None,
    };
    cluster.eventually("a moment without changes", read).await
}

#[tokio::test]
#[ignore = "long"]
async fn a_transaction_takes_place_in_all_partitions_or_in_none() {
    let cluster = LeaderCluster::start(calm()).await;
    let keys = keys(&cluster).await;
    let done = cluster.node("n2").transact(puts(&keys, 1, None)).await.unwrap();
    let Transacted::Done(images) = done else { panic!("{done:?}") };
    assert_eq!(images.len(), 3);
    // Acknowledged, it is there for everybody.
    for (node, key) in cluster.names.iter().zip(&keys) {
        assert_eq!(cluster.get_via(node, key).await, Ok(Some(1)));
    }
    let changes = vec![
        (keys[0].as_str(), Action::Put(item(&keys[0], 2)), None),
        (keys[1].as_str(), Action::Check, Some(Condition::Not(Box::new(exists().unwrap())))),
        (keys[2].as_str(), Action::Delete, Some(Condition::Not(Box::new(exists().unwrap())))),
    ];
    let refused = cluster.node("n3").transact(transaction(changes, None)).await.unwrap();
    let Transacted::Cancelled(reasons) = refused else { panic!("{refused:?}") };
    assert_eq!(reasons[0], None);
    for (key, reason) in keys.iter().zip(&reasons).skip(1) {
        assert_eq!(*reason, Some(MutationRefused::ConditionalCheckFailed { item: Some(item(key, 1)) }));
    }
    assert_eq!(read(&cluster, "n1", &keys).await, [Some(1); 3]);
    // Nothing is held any more.
    for key in &keys {
        assert_eq!(put(cluster.node("n1"), key, 3).await, Ok(Some(1)));
    }
}

#[tokio::test]
#[ignore = "long"]
async fn all_requests_with_one_token_are_one_transaction() {
    let options = Options { token_window: Duration::from_secs(5), ..calm() };
    let mut cluster = LeaderCluster::start(options).await;
    let keys = keys(&cluster).await;
    // In one partition, and in all.
    for (token, keys) in [("one", &keys[1..2]), ("three", &keys[..])] {
        let send = async |cluster: &LeaderCluster, node: &str, value| {
            let ask = async || cluster.node(node).transact(puts(keys, value, Some(token))).await.ok();
            cluster.eventually("an answer", ask).await
        };
        assert!(matches!(send(&cluster, "n1", 1).await, Transacted::Done(_)));
        for key in keys {
            put(cluster.node("n1"), key, 2).await.unwrap();
        }
        assert_eq!(send(&cluster, "n2", 1).await, Transacted::Repeated);
        assert_eq!(send(&cluster, "n3", 3).await, Transacted::Mismatch);
        // A request with other items has another home.
        for key in [String::from("x"), String::from("y"), String::from("z")] {
            let other = cluster.node("n1").transact(puts(&[key], 1, Some(token))).await.unwrap();
            assert_eq!(other, Transacted::Mismatch);
        }
        // Whoever leads next knows it too.
        let leader = cluster.leader(2).await;
        cluster.kill(&leader);
        let other = cluster.names.iter().find(|name| **name != leader).unwrap().clone();
        assert_eq!(send(&cluster, &other, 1).await, Transacted::Repeated);
        cluster.begin(&leader).await;
        assert_eq!(read(&cluster, &leader, keys).await, vec![Some(2); keys.len()]);
        cluster.sleep(Duration::from_secs(20)).await;
        assert!(matches!(send(&cluster, "n1", 3).await, Transacted::Done(_)), "its time is over");
    }
}

#[tokio::test]
#[ignore = "long"]
async fn of_two_requests_with_one_token_at_once_one_takes_place() {
    let cluster = LeaderCluster::start(calm()).await;
    let keys = keys(&cluster).await;
    for round in 0..20 {
        let token = format!("token{round}");
        let ask = |node| cluster.node(node).transact(puts(&keys, round, Some(&token)));
        let (one, other) = futures_util::future::join(ask("n1"), ask("n2")).await;
        let answers = [one.unwrap(), other.unwrap()];
        let done = answers.iter().filter(|answer| matches!(answer, Transacted::Done(_))).count();
        assert_eq!(done, 1, "{answers:?}");
        let others = |answer: &&Transacted| matches!(answer, Transacted::InProgress | Transacted::Repeated);
        assert_eq!(answers.iter().filter(others).count(), 1, "{answers:?}");
        assert_eq!(read(&cluster, "n3", &keys).await, [Some(round); 3]);
    }
}

#[tokio::test]
#[ignore = "long"]
async fn nobody_sees_half_of_a_transaction_or_changes_its_items_meanwhile() {
    let cluster = LeaderCluster::start(calm()).await;
    let keys = keys(&cluster).await;
    cluster.node("n1").transact(puts(&keys, 0, None)).await.unwrap();
    let wanted: Vec<_> = keys.iter().map(|key| (String::from("things"), primary(key))).collect();
    let writing = async {
        for value in 1..100 {
            cluster.node("n1").transact(puts(&keys, value, None)).await.unwrap();
        }
    };
    let (mut seen, mut refused) = (0, 0);
    let reading = async {
        while seen < 30 {
            match cluster.node("n2").get_together(&wanted).await.unwrap() {
                Together::Items(items) => {
                    let values: Vec<_> = items.iter().map(|item| value_of(item.as_ref())).collect();
                    assert!(values.iter().all(|value| *value == values[0]), "{values:?}");
                    seen += 1;
                }
                Together::Conflicts(_) => refused += 1,
            }
        }
    };
    futures_util::future::join(writing, reading).await;
    assert!(refused > 0, "they never met");
}

/// An attempt that the test itself coordinates, and leaves when it likes.
struct Abandoned {
    id: u128,
    table: u64,
    keys: Vec<String>,
}

impl Abandoned {
    const VALUE: u64 = 7;

    async fn propose(&self, cluster: &LeaderCluster, group: u32, command: Command) -> Reply {
        let leader = cluster.leader(group).await;
        match cluster.member(&leader).replicas()[group as usize].propose(command).await.unwrap() {
            Outcome::Applied(reply) => reply,
            other => panic!("{other:?}"),
        }
    }

    /// Takes the first steps of the protocol; the last of them are the ends in the two guests.
    async fn take(&self, cluster: &LeaderCluster, steps: usize) {
        for step in 0..steps {
            let reply = match step {
                0..3 => {
                    let group = step as u32 + 1;
                    let key = &self.keys[step];
                    let action = Action::Put(item(key, Self::VALUE));
                    let table = String::from("things");
                    let mutation = Mutation { table, key: primary(key), action, condition: None };
                    let part = Part {
                        attempt: self.id,
                        home: (group > 1).then_some(1),
                        guests: if group == 1 { vec![2, 3] } else { Vec::new() },
                        token: None,
                        steps: vec![Step { table: self.table, mutation }],
                        at_ms: 0,
                        with_images: false,
                        is_question: false,
                    };
                    self.propose(cluster, group, Command::Prepare(Box::new(part))).await
                }
                3 => self.propose(cluster, 1, Command::Decide { attempt: self.id, commits: true }).await,
                _ => {
                    let settle = Command::Settle { attempt: self.id, commits: true };
                    self.propose(cluster, step as u32 - 2, settle).await
                }
            };
            let expected = [Reply::Prepared(Prepared::Held(Vec::new())), Reply::Decided(true), Reply::Done];
            assert_eq!(reply, expected[step.saturating_sub(2).min(2)]);
        }
    }
}

#[tokio::test]
#[ignore = "long"]
async fn whoever_dies_after_whatever_step_a_transaction_ends_in_one_way_everywhere() {
    for steps in 1..=6 {
        // The coordinator alone; who leads the home, or a guest, with him; all.
        // For each step a few of them, and for each of them a few steps.
        let victims = [vec![], vec![1], vec![2], vec![1, 2, 3]];
        for victims in victims.into_iter().enumerate().filter(|(at, _)| *at == 0 || (at + steps) % 2 == 0) {
            let victims = victims.1;
            let mut cluster = LeaderCluster::start(calm()).await;
            let keys = keys(&cluster).await;
            for key in &keys {
                put(cluster.node("n1"), key, 1).await.unwrap();
            }
            let table = cluster.member("n1").replicas()[1].state().entries();
            let abandoned = Abandoned { id: 5, table: *table.keys().next().unwrap(), keys: keys.clone() };
            abandoned.take(&cluster, steps).await;
            // It holds them, and shows what they were.
            if steps < 4 {
                assert_eq!(cluster.get_via("n1", &keys[0]).await, Ok(Some(1)));
                assert!(matches!(
                    cluster.node("n1").transact(puts(&keys[..1], 3, None)).await,
                    Ok(Transacted::Cancelled(reasons)) if reasons == [Some(MutationRefused::Conflict)]
                ));
            }
            let mut leaders = Vec::new();
            for group in victims {
                leaders.push(cluster.leader(group).await);
            }
            leaders.sort();
            leaders.dedup();
            for leader in &leaders {
                cluster.kill(leader);
            }
            for leader in &leaders {
                cluster.begin(leader).await;
            }
            let value = if steps < 4 { 1 } else { Abandoned::VALUE };
            assert_eq!(
                read(&cluster, "n2", &keys).await,
                [Some(value); 3],
                "{steps} steps, without {leaders:?}"
            );
            for key in &keys {
                let write = async || put(cluster.node("n3"), key, 9).await.ok();
                assert_eq!(cluster.eventually("a write", write).await, Some(value));
            }
        }
    }
}

#[tokio::test]
async fn a_table_that_goes_takes_its_holds_along() {
    let cluster = LeaderCluster::start(calm()).await;
    let keys = keys(&cluster).await;
    let table = cluster.member("n1").replicas()[1].state().entries();
    let abandoned = Abandoned { id: 5, table: *table.keys().next().unwrap(), keys: keys.clone() };
    abandoned.take(&cluster, 4).await;
    cluster.node("n1").delete_table("things").await.unwrap();
    cluster.create_table(crate::clusters::cluster::things()).await;
    cluster.sleep(Duration::from_secs(5)).await;
    assert_eq!(
        read(&cluster, "n1", &keys).await,
        [None; 3],
        "nothing of the old table comes into the new one"
    );
    for key in &keys {
        assert_eq!(put(cluster.node("n3"), key, 1).await, Ok(None));
    }
}

/// What a planted bug breaks, if it is there.
async fn broken(bug: Option<Bug>) -> Option<&'static str> {
    let bugs = bug.map_or(Bugs::NONE, Bugs::with);
    let cluster = LeaderCluster::with_bugs(calm(), bugs).await;
    let keys = keys(&cluster).await;
    let client = cluster.node("n1");
    let transact = async |keys: &[String], value, token: Option<&str>| {
        let ask = async || match client.transact(puts(keys, value, token)).await {
            Ok(Transacted::Done(_) | Transacted::Repeated) => Some(()),
            _ => None,
        };
        cluster.eventually("a transaction", ask).await;
    };
    for round in 1..30 {
        transact(&keys, round, None).await;
        let mut values = Vec::new();
        for key in &keys {
            values.push(get(client, key, Consistency::Strong).await.unwrap());
        }
        if values != [Some(round); 3] {
            cluster.sleep(Duration::from_secs(5)).await;
            let is_late = get(client, &keys[2], Consistency::Strong).await.unwrap() == Some(round);
            return Some(if is_late { "late" } else { "torn" });
        }
    }
    transact(&keys[..1], 40, Some("a")).await;
    put(client, &keys[0], 41).await.unwrap();
    transact(&keys[..1], 40, Some("a")).await;
    if get(client, &keys[0], Consistency::Strong).await.unwrap() != Some(41) {
        return Some("applied twice");
    }
    transact(&keys, 50, None).await;
    for key in &keys {
        put(client, key, 51).await.unwrap();
    }
    cluster.sleep(Duration::from_secs(1)).await;
    if read(&cluster, "n1", &keys).await != [Some(51); 3] {
        return Some("repeated");
    }
    for _ in 0..30 {
        let changes = vec![
            (keys[0].as_str(), Action::Put(item(&keys[0], 60)), None),
            (keys[1].as_str(), Action::Put(item(&keys[1], 60)), None),
            (keys[2].as_str(), Action::Check, Some(Condition::Not(Box::new(exists().unwrap())))),
        ];
        assert!(matches!(client.transact(transaction(changes, None)).await, Ok(Transacted::Cancelled(_))));
        if read(&cluster, "n1", &keys).await != [Some(51); 3] {
            return Some("leaked");
        }
    }
    None
}

#[tokio::test]
#[ignore = "long"]
async fn planted_bugs_break_what_they_say() {
    assert_eq!(broken(None).await, None);
    for (bug, what) in [
        (Bug::TornTransaction, "torn"),
        (Bug::OldAfterCommit, "late"),
        (Bug::TokenSeenLate, "applied twice"),
        (Bug::TransactionRepeated, "repeated"),
        (Bug::CancelledLeaves, "leaked"),
    ] {
        assert_eq!(broken(Some(bug)).await, Some(what), "{bug}");
    }
}

#[tokio::test]
async fn a_token_that_is_lost_on_failover_lets_a_transaction_take_place_again() {
    for (bugs, value) in [(Bugs::NONE, 2), (Bugs::with(Bug::TokenLostOnFailover), 1)] {
        let mut cluster = LeaderCluster::with_bugs(calm(), bugs).await;
        let key = [cluster.key_in(2).await];
        cluster.node("n1").transact(puts(&key, 1, Some("a"))).await.unwrap();
        put(cluster.node("n1"), &key[0], 2).await.unwrap();
        let leader = cluster.leader(2).await;
        cluster.kill(&leader);
        let other = cluster.names.iter().find(|name| **name != leader).unwrap().clone();
        let again = async || cluster.node(&other).transact(puts(&key, 1, Some("a"))).await.ok();
        cluster.eventually("an answer", again).await;
        assert_eq!(read(&cluster, &other, &key).await, [Some(value)]);
    }
}

#[tokio::test]
#[ignore = "long"]
async fn who_presumes_instead_of_asking_tears_transactions() {
    for (bugs, last) in [(Bugs::NONE, Some(Abandoned::VALUE)), (Bugs::with(Bug::PresumedCancelled), None)] {
        let mut cluster = LeaderCluster::with_bugs(calm(), bugs).await;
        let keys = keys(&cluster).await;
        let table = cluster.member("n1").replicas()[1].state().entries();
        let abandoned = Abandoned { id: 5, table: *table.keys().next().unwrap(), keys: keys.clone() };
        abandoned.take(&cluster, 4).await;
        let leader = cluster.leader(2).await;
        cluster.kill(&leader);
        cluster.begin(&leader).await;
        cluster.sleep(Duration::from_secs(5)).await;
        assert_eq!(read(&cluster, "n1", &keys).await, [Some(Abandoned::VALUE), last, Some(Abandoned::VALUE)]);
    }
}

#[tokio::test]
#[ignore = "long"]
async fn an_item_that_is_only_checked_stays_as_it_is_until_the_end() {
    for (bugs, is_held) in [(Bugs::NONE, true), (Bugs::with(Bug::CheckNotHeld), false)] {
        let cluster = LeaderCluster::with_bugs(calm(), bugs).await;
        let keys = keys(&cluster).await;
        put(cluster.node("n1"), &keys[0], 1).await.unwrap();
        let table = cluster.member("n1").replicas()[1].state().entries();
        let mutation = Mutation {
            table: String::from("things"),
            key: primary(&keys[0]),
            action: Action::Check,
            condition: exists(),
        };
        let part = Part {
            attempt: 9,
            home: None,
            guests: vec![2],
            token: None,
            steps: vec![Step { table: *table.keys().next().unwrap(), mutation }],
            at_ms: 0,
            with_images: false,
            is_question: false,
        };
        let leader = cluster.leader(1).await;
        let member = cluster.member(&leader);
        member.replicas()[1].propose(Command::Prepare(Box::new(part))).await.unwrap();
        assert_eq!(member.replicas()[1].status().role, Role::Leader);
        let write = Mutation {
            table: String::from("things"),
            key: primary(&keys[0]),
            action: Action::Delete,
            condition: None,
        };
        let written = cluster.node("n2").write(write, &Default::default()).await.unwrap();
        assert_eq!(written.reply.err() == Some(MutationRefused::Conflict), is_held);
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_transaction_on_no_table_is_none() {
    let cluster = LeaderCluster::start(calm()).await;
    let mut transaction = puts(&[String::from("a")], 1, None);
    transaction.mutations[0].table = String::from("nothing");
    let refused = cluster.node("n1").transact(transaction).await;
    assert_eq!(refused, Err(BackendError::TableNotFound(String::from("nothing"))));
    assert_eq!(delete(cluster.node("n1"), "a").await, Ok(None));
}
