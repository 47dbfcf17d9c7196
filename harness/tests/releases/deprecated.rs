//! Rust code written against 6af20ac.
#![allow(deprecated, reason = "the old names are under test")]

use std::collections::BTreeMap;
use std::sync::Arc;

use growler_checker::history::{Event, EventType, Process};
use growler_checker::model::set::Elements;
use growler_results::operations::{Outcome, pair};
use growler_store::bugs::{Bug, Bugs};
use growler_store::node::{Member, MemberPlan, Settings, Style, check_settings};
use growler_store::world::{HostClock, Rng, SimDisk, TokioNet, TokioSpawn, World};
use serde_json::Value;

#[expect(unused_imports, reason = "these paths must resolve")]
mod paths {
    use growler_checker::anomaly::Kind as _;
    use growler_checker::convergence::order::{Order, Rules};
    use growler_results::history::History;
    use growler_results::suite::table::text;
    use growler_store::api::serve_connection;
    use growler_store::expression::parse_key_condition;
    use growler_store::item::schema::{KeyAttribute, KeyType};
    use growler_store::item::{
        Action, Applied, Change, Mutation, MutationRefused, MutationReply, apply, mutation,
    };
    use growler_store::leader::group::ReplicaGroup;
    use growler_store::leader::network::PeerLinks;
    use growler_store::leader::raft_group::{GroupOptions, Reads, Timing};
    use growler_store::leader::store::{CATALOGUE, partition_name};
    use growler_store::quorum::member::{QuorumError, QuorumPlan};
    use growler_workloads::dynamodb::outcome::CONDITION_FAILED;
    use growler_workloads::dynamodb::request::Kind;
}

#[test]
fn pair_skips_an_unmatched_completion() {
    let events = [EventType::Fail, EventType::Invoke, EventType::Ok, EventType::Invoke]
        .map(|kind| Event::new(Process::Client(0), kind, "read", Value::Null));
    let outcomes: Vec<_> = pair(&events).iter().map(|op| (op.outcome(), op.served())).collect();
    assert_eq!(outcomes, [(Outcome::Ok, true), (Outcome::Info, false)]);
}

#[test]
fn is_without_is_set_difference() {
    let set = |bits: u32| {
        let mut set = Elements::default();
        (0..2).filter(|element| bits >> element & 1 == 1).for_each(|element| assert!(set.insert(element)));
        set
    };
    for (a, b, c) in (0..64).map(|n| (n & 3, n >> 2 & 3, n >> 4)) {
        assert_eq!(set(a).is_without(&set(b), &set(c)), a & !b == c, "{a} {b} {c}");
    }
}

#[tokio::test]
async fn a_member_starts_from_a_plan_without_a_secret() {
    assert_eq!((Bugs::NONE.on(), Bugs::with(Bug::NoFsync).on()), (None, Some(Bug::NoFsync)));
    let partitions = |count: &str| BTreeMap::from([("partitions".to_owned(), count.to_owned())]);
    assert!(check_settings(Style::Leader, 1, &partitions("0")).is_err());
    let plan = MemberPlan {
        name: "n1".into(),
        members: vec!["n1".into()],
        peer_listen: "127.0.0.1:0".into(),
        settings: Settings::parse(&partitions("2")).unwrap(),
        bugs: Bugs::NONE,
    };
    let world = World {
        clock: Arc::new(HostClock::new()),
        disk: Arc::new(SimDisk::new()),
        net: Arc::new(TokioNet::new(BTreeMap::new())),
        rng: Rng::new(1, "n1"),
        spawn: Arc::new(TokioSpawn::new(tokio::runtime::Handle::current())),
    };
    let member = Member::start(plan, world).await.unwrap();
    assert_eq!((member.name_of(1), member.store().groups().len()), (Some("n1"), 3));
    member.stop().await;
}
