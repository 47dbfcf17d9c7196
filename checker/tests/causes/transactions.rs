//! Planted causes: transactions.

mod examples;

use std::collections::BTreeMap;

use growler_checker::finding::Finding;
use growler_checker::history::{Event, EventType, Process};
use growler_checker::{Evaluation, Options};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::causes::support::{assert_cause, assert_not_hidden, evaluated, evaluated_with};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Model {
    Lists,
    /// Reads return a list's length and its last elements.
    Tails,
    /// Every write follows a read of its key.
    Updates,
    BlindWrites,
}

const MODELS: [Model; 4] = [Model::Lists, Model::Tails, Model::Updates, Model::BlindWrites];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    /// An acknowledged transaction is never applied.
    Dropped,
    /// Two transactions are read, and then a crash undoes them.
    Crash,
    FailedButApplied,
    /// A failed transaction is read, and then rolled back.
    DirtyRead,
    AppliedTwice,
    StaleRead,
    FracturedRead,
    LostUpdate,
    WriteSkew,
    LongFork,
    DirtyWrite,
    SwappedElements,
    Phantom,
}

const CAUSES: [Cause; 13] = [
    Cause::Dropped,
    Cause::Crash,
    Cause::FailedButApplied,
    Cause::DirtyRead,
    Cause::AppliedTwice,
    Cause::StaleRead,
    Cause::FracturedRead,
    Cause::LostUpdate,
    Cause::WriteSkew,
    Cause::LongFork,
    Cause::DirtyWrite,
    Cause::SwappedElements,
    Cause::Phantom,
];

impl Model {
    fn name(self) -> &'static str {
        if self.has_lists() { "list-append" } else { "rw-register" }
    }

    fn has_lists(self) -> bool {
        matches!(self, Self::Lists | Self::Tails)
    }
}

impl Cause {
    /// Its name, if it applies to the model.
    fn name(self, model: Model) -> Option<&'static str> {
        Some(match self {
            Self::AppliedTwice | Self::DirtyWrite | Self::SwappedElements if !model.has_lists() => {
                return None;
            }
            Self::Dropped | Self::Crash => "lost-write",
            Self::FailedButApplied | Self::DirtyRead => "aborted-read",
            Self::AppliedTwice => "double-apply",
            Self::StaleRead => "G-single-key-realtime",
            Self::FracturedRead => "fractured-read",
            Self::LostUpdate if model.has_lists() => "G-single",
            Self::LostUpdate => "lost-update",
            Self::WriteSkew => "G2-item",
            Self::LongFork => "G-nonadjacent",
            Self::DirtyWrite => "G0",
            Self::SwappedElements => "incompatible-order",
            Self::Phantom => "phantom-value",
        })
    }
}

type State = BTreeMap<u64, Vec<u64>>;

/// A serializable store and its history.
struct Store {
    model: Model,
    random: ChaCha8Rng,
    state: State,
    events: Vec<Event>,
    /// The last value that was written, and the last process.
    counter: u64,
}

/// A process and its steps.
type Transaction = (u64, Vec<Value>);

impl Store {
    fn new(model: Model, seed: u64) -> Self {
        Self {
            model,
            random: ChaCha8Rng::seed_from_u64(seed),
            state: State::new(),
            events: Vec::new(),
            counter: 0,
        }
    }

    fn read(&self, state: &State, key: u64) -> Value {
        let list = state.get(&key).map_or(&[][..], Vec::as_slice);
        let value = match self.model {
            Model::Tails if list.len() > 4 => json!({"length": list.len(), "last": list[list.len() - 4..]}),
            Model::Lists | Model::Tails => json!(list),
            Model::Updates | Model::BlindWrites => json!(list.last()),
        };
        json!(["r", key, value])
    }

    /// Runs a transaction that reads from `snapshot`, and writes to the store.
    fn execute(&mut self, snapshot: &State, reads: &[u64], writes: &[u64]) -> Transaction {
        let reads_first = matches!(self.model, Model::Updates | Model::Tails);
        let updated = writes.iter().filter(|key| reads_first && !reads.contains(key));
        let mut steps: Vec<Value> =
            reads.iter().chain(updated).map(|&key| self.read(snapshot, key)).collect();
        for &key in writes {
            self.counter += 1;
            self.state.entry(key).or_default().push(self.counter);
            steps.push(json!([if self.model.has_lists() { "append" } else { "w" }, key, self.counter]));
        }
        self.counter += 1;
        (self.counter, steps)
    }

    fn next(&mut self, reads: &[u64], writes: &[u64]) -> Transaction {
        self.execute(&self.state.clone(), reads, writes)
    }

    /// Records transactions that all overlap.
    fn record(&mut self, outcome: EventType, transactions: &[Transaction]) {
        for kind in [EventType::Invoke, outcome] {
            for (process, steps) in transactions {
                let hide = |step: &Value| match kind {
                    EventType::Invoke | EventType::Fail if step[0] == "r" => json!(["r", step[1], null]),
                    _ => step.clone(),
                };
                let mut event = Event::new(
                    Process::Client(*process),
                    kind,
                    "txn",
                    steps.iter().map(hide).collect::<Value>(),
                );
                event.index = self.events.len() as u64;
                self.events.push(event);
            }
        }
    }

    fn commit(&mut self, reads: &[u64], writes: &[u64]) {
        let transaction = self.next(reads, writes);
        self.record(EventType::Ok, &[transaction]);
    }

    /// Correct transactions on keys 0 to 3, three at a time.
    fn work(&mut self, rounds: usize) {
        for _ in 0..rounds {
            let batch = [(); 3].map(|()| {
                let [read, write] = [(); 2].map(|()| self.random.random_range(0..4));
                let writes = Vec::from_iter(self.random.random_bool(0.6).then_some(write));
                self.next(&[read], &writes)
            });
            self.record(EventType::Ok, &batch);
        }
    }

    fn plant(&mut self, cause: Cause, [x, y]: [u64; 2]) {
        self.commit(&[], &[x, y]);
        self.commit(&[x], &[x]);
        let old = self.state.clone();
        let concurrent = match cause {
            Cause::Dropped | Cause::Crash | Cause::DirtyRead | Cause::FailedButApplied => {
                return self.plant_outcome(cause, [x, y]);
            }
            Cause::AppliedTwice => {
                let write = self.next(&[], &[x, y]);
                [x, y].iter().for_each(|key| {
                    let list = self.state.get_mut(key).unwrap();
                    list.extend_from_within(list.len() - 1..);
                });
                vec![write]
            }
            Cause::StaleRead => {
                self.commit(&[], &[x]);
                vec![self.execute(&old, &[x], &[])]
            }
            Cause::FracturedRead => {
                let write = self.next(&[], &[x, y]);
                let torn = State::from([(x, self.state[&x].clone()), (y, old[&y].clone())]);
                vec![write, self.execute(&torn, &[x, y], &[])]
            }
            Cause::LostUpdate => vec![self.execute(&old, &[x], &[x]), self.execute(&old, &[x], &[x])],
            Cause::WriteSkew => vec![self.execute(&old, &[x], &[y]), self.execute(&old, &[y], &[x])],
            Cause::LongFork => {
                let writes = [self.next(&[], &[x]), self.next(&[], &[y])];
                let reads = [[x, y], [y, x]].map(|[seen, missed]| {
                    let fork =
                        State::from([(seen, self.state[&seen].clone()), (missed, old[&missed].clone())]);
                    self.execute(&fork, &[x, y], &[])
                });
                [writes, reads].concat()
            }
            Cause::DirtyWrite => {
                let writes = [(); 2].map(|()| {
                    let (process, steps) = self.next(&[], &[x, y]);
                    (process, steps.into_iter().filter(|step| step[0] != "r").collect())
                });
                let list = self.state.get_mut(&y).unwrap();
                list[old[&y].len()..].reverse();
                writes.to_vec()
            }
            Cause::SwappedElements => {
                let mut swapped = old.clone();
                swapped.get_mut(&x).unwrap()[old[&x].len() - 2..].reverse();
                self.commit(&[x], &[]);
                vec![self.execute(&swapped, &[x], &[])]
            }
            Cause::Phantom => {
                self.state.get_mut(&x).unwrap().push(1_000_000 + x);
                Vec::new()
            }
        };
        self.record(EventType::Ok, &concurrent);
    }

    /// A transaction whose outcome is not what the client was told.
    fn plant_outcome(&mut self, cause: Cause, [x, y]: [u64; 2]) {
        let old = self.state.clone();
        let is_failed = matches!(cause, Cause::DirtyRead | Cause::FailedButApplied);
        let write = self.next(&[], &[x, y]);
        self.record(if is_failed { EventType::Fail } else { EventType::Ok }, &[write]);
        if cause == Cause::Crash {
            self.commit(&[], &[x]);
        }
        if cause != Cause::Dropped {
            self.commit(&[x, y], &[]);
        }
        if cause != Cause::FailedButApplied {
            self.state = old;
        }
    }
}

/// A history with the first cause on keys 0 and 1, and the second on keys 2 and 3. A read of each pair of keys follows it twice.
fn history(model: Model, seed: u64, causes: [Option<Cause>; 2], is_at_end: bool) -> Vec<Event> {
    let mut store = Store::new(model, seed);
    store.work(10);
    // A slow reader of another key joins the causes into one strongly connected component, if real time counts.
    let slow = store.next(&[9], &[]);
    store.record(EventType::Ok, &[slow]);
    let response = store.events.pop().unwrap();
    for (cause, keys) in causes.into_iter().zip([[0, 1], [2, 3]]) {
        cause.into_iter().for_each(|cause| store.plant(cause, keys));
        store.commit(&keys, &[]);
        store.commit(&keys, &[]);
    }
    store.events.push(Event { index: store.events.len() as u64, ..response });
    if !is_at_end {
        store.work(10);
        store.commit(&[0, 1, 2, 3], &[]);
    }
    store.events
}

fn names(evaluation: &Evaluation) -> Vec<&str> {
    evaluation.findings().map(Finding::name).collect()
}

#[test]
#[ignore = "long"]
fn a_planted_cause_is_the_name_of_its_finding() {
    for (model, seed, is_at_end) in
        MODELS.into_iter().flat_map(|model| (0..12).map(move |seed| (model, seed, seed % 2 == 0)))
    {
        let promise = ["dynamodb-region", "strict-serializable"][usize::from(seed % 4 < 2)];
        assert!(evaluated(model.name(), promise, &history(model, seed, [None; 2], is_at_end)).passes(&[]));
        for (cause, name) in CAUSES.into_iter().filter_map(|cause| Some((cause, cause.name(model)?))) {
            let label = format!("{cause:?} in {model:?}, seed {seed}");
            let events = history(model, seed, [Some(cause), None], is_at_end);
            let evaluation = evaluated(model.name(), promise, &events);
            let found = assert_cause(&evaluation, name, &label);
            // A lagging replica explains a missed write that is overwritten later.
            if name == "lost-write" && model == Model::BlindWrites && !is_at_end {
                continue;
            }
            assert_eq!(
                found,
                vec![name; if cause == Cause::Crash { 2 } else { 1 }],
                "{label}: {evaluation:#?}"
            );
            // Where the tails of a list disagree, the rest of it cannot be checked.
            let has_tails = serde_json::to_string(&events).unwrap().contains(r#"["r",0,{"#);
            let is_undecidable = has_tails && cause == Cause::SwappedElements;
            assert_eq!(evaluation.passes(&[name]), !is_undecidable, "{label}: {evaluation:#?}");
        }
    }
}

#[test]
#[ignore = "long"]
fn allowing_one_cause_hides_no_other() {
    for (model, promise) in
        MODELS.into_iter().flat_map(|model| [(model, "strict-serializable"), (model, "serializable")])
    {
        let check = |causes| evaluated(model.name(), promise, &history(model, 1, causes, true));
        let alone = CAUSES.into_iter().filter(|cause| cause.name(model).is_some());
        let (valid, alone): (Vec<_>, Vec<_>) =
            alone.map(|cause| (cause, check([Some(cause), None]))).partition(|(_, found)| found.passes(&[]));
        // Only a level without real time allows some of them.
        let valid: Vec<Cause> = valid.into_iter().map(|(cause, _)| cause).collect();
        assert!(valid.is_empty() || promise == "serializable", "{valid:?} in {model:?}, {promise}");
        assert!(alone.len() >= 7, "{model:?}, {promise}");
        for ((one, first), (other, second)) in
            alone.iter().flat_map(|one| alone.iter().map(move |other| (one, other)))
        {
            let (both, label) =
                (check([Some(*one), Some(*other)]), format!("{one:?}, {other:?} in {model:?}, {promise}"));
            assert_not_hidden(first, second, &both, &label);
            let expected = [names(first), names(second)].concat();
            assert!(expected.iter().all(|name| names(&both).contains(name)), "{label}: {both:#?}");
        }
    }
}

/// Transactions that run one after the other.
fn sequential(transactions: &Value) -> Vec<Event> {
    let mut store = Store::new(Model::Lists, 0);
    for (steps, process) in transactions.as_array().unwrap().iter().zip(0..) {
        store.record(EventType::Ok, &[(process, steps.as_array().unwrap().clone())]);
    }
    store.events
}

#[test]
fn a_loss_is_a_violation_only_where_the_level_forbids_its_result() {
    let unseen = sequential(&json!([[["append", "x", 1]], [["append", "x", 2]], [["r", "x", [2]]]]));
    assert!(evaluated("list-append", "serializable", &unseen).passes(&[]));
    for promise in ["strong-read-uncommitted", "dynamodb-region"] {
        let evaluation = evaluated("list-append", promise, &unseen);
        assert_eq!(names(&evaluation), ["lost-write"], "{promise}");
        assert!(
            evaluation.passes(&["nonserializable"]) && !evaluation.passes(&["G0", "G-single", "stale-read"])
        );
    }
    let read = json!([["r", "x", [1]], ["r", "y", []]]);
    let partial = sequential(&json!([[["append", "x", 1], ["append", "y", 2]], read, read]));
    assert_eq!(names(&evaluated("list-append", "serializable", &partial)), ["lost-write"]);
    assert!(evaluated("list-append", "read-committed", &partial).passes(&[]));
}

#[test]
fn a_single_stale_read_keeps_the_name_of_its_cycle_and_lists_the_causes() {
    let causes = |transactions: Value| {
        let evaluation = evaluated("list-append", "dynamodb-region", &sequential(&transactions));
        assert_eq!(names(&evaluation), ["G-single-key-realtime"]);
        evaluation.findings().flat_map(|finding| finding.also_fits.clone()).collect::<Vec<_>>()
    };
    assert_eq!(causes(json!([[["append", "x", 1]], [["r", "x", []]]])), ["stale-read", "lost-write"]);
    assert_eq!(
        causes(json!([[["append", "x", 1]], [["r", "x", []]], [["r", "x", []]], [["r", "x", [1]]]])),
        ["stale-read"]
    );
}

#[test]
fn a_write_that_is_missed_and_loses_to_a_concurrent_update_is_lost() {
    let mut store = Store::new(Model::Updates, 0);
    store.commit(&[], &[0]);
    let old = store.state.clone();
    let updates = [store.execute(&old, &[], &[0]), store.execute(&old, &[], &[0])];
    store.record(EventType::Ok, &updates);
    let read = store.execute(&old, &[0], &[]);
    store.record(EventType::Ok, &[read]);
    store.commit(&[0], &[]);
    let evaluation = evaluated("rw-register", "dynamodb-region", &store.events);
    let lost: Vec<_> = evaluation.findings().filter(|finding| finding.name() == "lost-write").collect();
    assert_eq!(lost.iter().map(|finding| &finding.anomaly.ops[..]).collect::<Vec<_>>(), [[0, 2, 6]]);
}

#[test]
fn a_duplicate_hides_no_loss_in_its_list() {
    let read = json!([["r", "x", [1, 1]]]);
    let events = sequential(&json!([[["append", "x", 1]], [["append", "x", 2]], read, read]));
    let evaluation = evaluated("list-append", "dynamodb-region", &events);
    assert_eq!(names(&evaluation), ["double-apply", "lost-write"]);
    assert!(evaluation.passes(&["duplicate-element", "lost-write"]));
}

#[test]
fn an_initial_value_and_null_keep_their_meanings() {
    let finding = |transactions: Value| {
        let mut options = Options::default();
        (options.model, options.initial) = (Some("rw-register".to_owned()), Some(json!(0)));
        let evaluation = evaluated_with(&options, &sequential(&transactions));
        assert_eq!(evaluation.findings().count(), 1, "{evaluation:#?}");
        evaluation.findings().next().cloned().unwrap()
    };
    let stale = finding(json!([[["w", "x", null]], [["r", "x", 0]]]));
    let missed = stale.anomaly.dependencies.last().unwrap();
    assert_eq!(missed.because, r#"T2 read 0 from key "x", and did not see that T1 wrote null to key "x""#);
    assert_eq!(missed.values, [Value::Null]);
    let phantom = finding(json!([[["w", "x", "<null>"]], [["r", "x", null]]]));
    assert_eq!(
        phantom.anomaly.explanation,
        r#"Process 1 read null from key "x" (events 2 to 3), but no transaction wrote null to key "x"."#
    );
}
