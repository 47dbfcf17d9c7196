//! Mutates the bundled store's responses in short sequential runs, once per field and kind of mutation. Each mutation must be
//! a violation, be reported as garbled or odd, or be legal for a stated reason.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod mutations;
mod proxy;
mod session;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use growler_checker::history::Event;
use growler_checker::verdict::Validity;
use growler_workloads::dynamodb::exchange;
use growler_workloads::workload::{Context, Next};
use parking_lot::Mutex;

use crate::support::store::Store;
use session::Session;

/// Mutations that may go unnoticed, each with the reason. `*` matches any text, and `|` separates alternatives.
const LEGAL: &[(&str, &str)] = &[
    ("*.Unknown add", "the API may grow; within an item it is a violation, which `finish` asserts"),
    (
        "*(error).__type *|*essage *|*.CancellationReasons add",
        "any request may fail with another error or text",
    ),
    ("*.UnprocessedItems drop (empty)|*.UnprocessedKeys drop (empty)", "an empty map and none mean the same"),
    (
        "*: Scan*Items[] swap|*: Batch*[] swap|*Shards[] swap|set-up: *[] swap",
        "AWS documents no order for scans, batches, shards and definitions",
    ),
    (
        "*LastEvaluatedKey add|*LastEvaluatedKey drop (no more items)",
        "the last item may be followed by an empty page",
    ),
    ("*(filtered)*ScannedCount alter", "a filter may reject any number of items"),
    (
        "*(eventual)*LastEvaluatedKey drop|*Shards drop|*Shards[] drop",
        "eventually consistent: the rest may show later",
    ),
    ("rw-register: *UnprocessedKeys* drop", "those items do not exist yet; in `batch` they do"),
    ("*.ConsumedCapacity*", "only the caps use it"),
    ("*NextShardIterator drop", "a shard may close after its last record"),
    (
        "*Arn *|*Label *|*TableId *|*eventID alter|*eventVersion alter|*awsRegion alter|*SequenceNumberRange*|*DateTime *",
        "identifiers and times that the server chooses",
    ),
    (
        "*Status *|*SizeBytes *|*ItemCount *|*Throughput*|*BillingMode*|*DeletionProtection*",
        "statuses change, sizes are estimates, and billing has no bearing on items",
    ),
    (
        "stream: DescribeStream*KeySchema*|stream: DescribeStream*TableName *|set-up: *Shards*|set-up: DescribeStream*ViewType *",
        "name and keys are checked at set-up, and the rest of DescribeStream under load",
    ),
];

fn matches(pattern: &str, name: &str) -> bool {
    match pattern.split_once('*') {
        None => pattern == name,
        Some((head, tail)) => {
            name.strip_prefix(head).is_some_and(|rest| (0..=rest.len()).any(|at| matches(tail, &rest[at..])))
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Violation,
    /// As a garbled response, in a note, or by the verdict `unknown`.
    Reported,
    Unnoticed,
}

impl Outcome {
    fn of(validity: Validity, is_reported: bool) -> Self {
        match validity {
            Validity::Invalid => Self::Violation,
            Validity::Valid if !is_reported => Self::Unnoticed,
            Validity::Valid | Validity::Unknown => Self::Reported,
        }
    }
}

fn is_garbled(events: &[Event]) -> bool {
    events.iter().any(|event| event.error_name() == Some("garbled-answer"))
}

struct Experiment {
    _store: Store,
    url: String,
    proxy: Arc<Mutex<proxy::State>>,
    outcomes: BTreeMap<String, Outcome>,
}

/// The events of a request whose response was mutated.
struct Mutant {
    name: String,
    request: usize,
    events: Vec<Event>,
    is_noted: bool,
}

impl Experiment {
    fn start() -> Self {
        let (store, proxy) = (Store::start(&["--nodes", "1", "--set", "partitions=2"]), Arc::default());
        Self { url: proxy::start(store.url(), &proxy), _store: store, proxy, outcomes: BTreeMap::new() }
    }

    /// Runs so many operations and the final reads. In the second half each is repeated for every new mutation of its responses.
    async fn run(&self, session: &mut Session, operations: usize, repeats: bool) -> Vec<Mutant> {
        let (mut generator, mut mutants, mut sent) =
            (session.workload.generator(&session.shape), Vec::new(), 0);
        for tick in 0.. {
            let time = Duration::from_millis(5 * tick);
            let op = match generator.next(&Context { time, client: 0, nodes: 1 }) {
                Next::Op(op) if op.via.as_deref() != Some("later") => op,
                Next::Op(_) | Next::Wait(_) => continue,
                Next::Done => break,
            };
            self.proxy.lock().writes.clear();
            let events = session.send(&op).await;
            while repeats && (operations / 2..operations).contains(&sent) {
                self.arm(true);
                let notes = session.notes();
                let events = session.send(&op).await;
                let Some(name) = self.arm(false) else { break };
                mutants.push(Mutant {
                    name,
                    request: session.history.len(),
                    events,
                    is_noted: session.notes() > notes,
                });
            }
            events
                .iter()
                .for_each(|event| generator.update(&Event { time: 5_000_000 * tick, ..event.clone() }));
            session.history.push(events);
            sent += 1;
            if sent == operations {
                generator.finish();
            }
        }
        mutants
    }

    /// Starts or ends the repetition of an operation. Returns the mutation that was made.
    fn arm(&self, armed: bool) -> Option<String> {
        let mut proxy = self.proxy.lock();
        (proxy.armed, proxy.replay) = (armed, armed.then_some(0));
        proxy.applied.take()
    }

    async fn mutate_load(&mut self, workload: &str, operations: usize) {
        self.proxy.lock().mutations = Default::default();
        let mut session = Session::set_up(&self.url, workload, "t-").await;
        let mutants = self.run(&mut session, operations, true).await;
        assert_eq!(session.check(None), Validity::Valid, "{workload} without a mutation");
        for Mutant { name, request, events, is_noted } in mutants {
            let outcome =
                Outcome::of(session.check(Some((request, &events))), is_noted || is_garbled(&events));
            self.outcomes.insert(format!("{workload}: {name}"), outcome);
        }
    }

    /// Fails on an unnoticed mutation that is not legal, and unless each of these patterns has a noticed one.
    fn finish(self, covered: &[&str]) {
        let is_legal = |name: &str| {
            LEGAL.iter().flat_map(|(patterns, _)| patterns.split('|')).any(|pattern| matches(pattern, name))
        };
        let with = |outcome| {
            self.outcomes.iter().filter(move |(_, one)| **one == outcome).map(|(name, _)| name.as_str())
        };
        let counts = [Outcome::Violation, Outcome::Reported, Outcome::Unnoticed]
            .map(|outcome| (outcome, with(outcome).count()));
        eprintln!("{counts:?}");
        let items = [".Item.", ".Items[].", ".Attributes.", "Image.", ".Responses.t-"];
        let is_in_item =
            |name: &str| name.ends_with("Unknown add") && items.iter().any(|item| name.contains(item));
        let missed: Vec<_> =
            with(Outcome::Unnoticed).filter(|name| !is_legal(name) || is_in_item(name)).collect();
        assert!(missed.is_empty(), "these mutations went unnoticed:\n{}", missed.join("\n"));
        for pattern in covered {
            let mut noticed = with(Outcome::Violation).chain(with(Outcome::Reported));
            assert!(
                noticed.any(|name| matches(&format!("*: {pattern}*"), name)),
                "no mutation of {pattern} was noticed"
            );
        }
    }
}

async fn mutate_loads(workloads: &[(&str, usize)], covered: &[&str]) {
    let mut experiment = Experiment::start();
    for (workload, operations) in workloads {
        exchange::capturing(experiment.mutate_load(workload, *operations)).await;
    }
    experiment.finish(covered);
}

#[tokio::test]
#[ignore = "long"]
async fn mutations_of_single_items_are_noticed() {
    let workloads = [("cas-register", 160), ("counter", 40), ("mutex", 40), ("ttl", 60), ("upsert", 80)];
    mutate_loads(&workloads, &["GetItem", "PutItem", "UpdateItem", "DeleteItem", "PutItem(error).Item"])
        .await;
}

#[tokio::test]
#[ignore = "long"]
async fn mutations_of_pages_are_noticed() {
    let covered =
        ["Query.LastEvaluatedKey drop", "Query(projected)", "Scan.Items", "Query(local)", "Scan(eventual)"];
    mutate_loads(&[("scan", 120), ("index", 160), ("set", 60)], &covered).await;
}

#[tokio::test]
#[ignore = "long"]
async fn mutations_of_batches_and_transactions_are_noticed() {
    let workloads = [
        ("batch", 80),
        ("cancel", 60),
        ("bank", 40),
        ("list-append", 60),
        ("ring", 160),
        ("rw-register", 60),
    ];
    let covered = [
        "BatchGetItem.UnprocessedKeys",
        "BatchWriteItem.UnprocessedItems",
        "TransactGetItems.Responses",
        "TransactWriteItems(error).CancellationReasons",
    ];
    mutate_loads(&workloads, &covered).await;
}

/// A consumer has state, so each mutation gets a run of its own.
#[tokio::test]
#[ignore = "long"]
async fn mutations_of_streams_are_noticed() {
    let mut experiment = Experiment::start();
    for run in 0.. {
        let mut session = Session::set_up(&experiment.url, "stream", &format!("t{run}-")).await;
        experiment.proxy.lock().armed = true;
        exchange::capturing(experiment.run(&mut session, 12, false)).await;
        // A run whose final polls all fail does not pass, even if every record has arrived.
        let last = session.history.last().and_then(|events| events.last());
        let is_reported = session.notes() > 0
            || session.history.iter().any(|events| is_garbled(events))
            || last.is_some_and(|poll| poll.error.is_some());
        let outcome = Outcome::of(session.check(None), is_reported);
        let Some(name) = experiment.arm(false) else {
            assert_eq!(outcome, Outcome::Unnoticed, "without a mutation");
            break;
        };
        experiment.outcomes.insert(format!("stream: {name}"), outcome);
        session.workload.tear_down(&session.client).await.unwrap();
    }
    experiment.finish(&["DescribeStream", "GetShardIterator", "GetRecords.Records[].dynamodb.OldImage"]);
}

#[tokio::test]
#[ignore = "long"]
async fn mutations_of_descriptions_are_noticed() {
    let (mut experiment, mut mutations) = (Experiment::start(), mutations::Mutations::default());
    for workload in ["index", "stream", "ttl"] {
        let set_up = async { (Session::set_up(&experiment.url, workload, "t-").await, exchange::take()) };
        let (session, mut exchanges) = exchange::capturing(set_up).await;
        exchanges.retain(|exchange| {
            exchange.api.ends_with("Table") || ["UpdateTimeToLive", "DescribeStream"].contains(&exchange.api)
        });
        session.observer.observe_set_up(&mut exchanges.clone());
        assert_eq!(session.notes(), 0, "{workload} without a mutation");
        loop {
            let (mut copy, notes) = (exchanges.clone(), session.notes());
            let Some(name) = copy.iter_mut().find_map(|one| mutations.next(one.api, one.parsed.as_mut()?))
            else {
                break;
            };
            session.observer.observe_set_up(&mut copy);
            experiment
                .outcomes
                .insert(format!("set-up: {name}"), Outcome::of(Validity::Valid, session.notes() > notes));
        }
    }
    experiment.finish(&["CreateTable", "DescribeTable", "UpdateTimeToLive", "DescribeStream*KeySchema"]);
}
