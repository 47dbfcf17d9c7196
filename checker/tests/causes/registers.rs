//! Planted causes: registers.

use growler_checker::finding::Finding;
use growler_checker::history::{Event, HistoryBuilder};
use growler_checker::{Evaluation, Options};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::causes::support::{assert_cause, assert_not_hidden, evaluated, evaluated_with};
use crate::oracle_scale::{required, sample};

const STALE: &str = "stale-read";
const LOST: &str = "lost-write";
const RESURRECTED: &str = "resurrected";
const TWICE: &str = "double-apply";
const ABORTED: &str = "aborted-read";
const PHANTOM: &str = "phantom-value";
const STALE_IMAGE: &str = "stale-image";
const ACCEPTED: &str = "condition-held-though-it-failed";
const REJECTED: &str = "condition-failed-though-it-held";

/// Further ways to plant a cause.
const FAILED_DELETE: &str = "a failed delete is applied";
const DIRTY: &str = "a failed write is read and rolled back";
const DIRTY_REJECTED: &str = "a rejected write is read";
const LOST_AFTER_TIMEOUT: &str = "a write is lost after an indeterminate delete";

fn name_of(cause: &str) -> &str {
    match cause {
        FAILED_DELETE | DIRTY | DIRTY_REJECTED => ABORTED,
        LOST_AFTER_TIMEOUT => LOST,
        name => name,
    }
}

/// What a simulated store offers.
#[derive(Debug, Clone, Copy)]
struct Features {
    conditions: bool,
    images: bool,
}

const STORES: [Features; 4] = [
    Features { conditions: false, images: false },
    Features { conditions: false, images: true },
    Features { conditions: true, images: false },
    Features { conditions: true, images: true },
];

impl Features {
    fn evaluate(self, events: &[Event]) -> Evaluation {
        evaluated(if self.conditions { "cas-register" } else { "register" }, "linearizable", events)
    }

    fn causes(self) -> Vec<&'static str> {
        let mut causes = vec![STALE, LOST, RESURRECTED, TWICE, ABORTED, PHANTOM, FAILED_DELETE, DIRTY];
        causes.extend(self.conditions.then_some([DIRTY_REJECTED, LOST_AFTER_TIMEOUT]).into_iter().flatten());
        causes.extend(self.images.then_some(STALE_IMAGE));
        causes.extend(self.conditions.then_some(REJECTED));
        causes.extend((self.conditions && self.images).then_some(ACCEPTED));
        causes
    }
}

/// One key of a store that is correct until a cause is planted.
struct Store {
    features: Features,
    rng: ChaCha8Rng,
    history: HistoryBuilder,
    value: Value,
    written: u64,
}

impl Store {
    fn record(&mut self, step: impl FnOnce(HistoryBuilder) -> HistoryBuilder) {
        self.history = step(std::mem::take(&mut self.history));
    }

    fn fresh(&mut self) -> Value {
        self.written += 1;
        json!(self.written)
    }

    /// Acknowledges a write that replaces the stored value.
    fn acknowledge(&mut self, process: u64, argument: Value, new: Value) {
        let (old, images) = (std::mem::replace(&mut self.value, new), self.features.images);
        self.record(
            |history| if images { history.ok_observed(process, old) } else { history.ok(process, argument) },
        );
    }

    fn write(&mut self, new: Value) {
        self.record(|history| history.invoke(0, "write", new.clone()));
        self.acknowledge(0, new.clone(), new);
    }

    fn write_fresh(&mut self) -> Value {
        let new = self.fresh();
        self.write(new.clone());
        new
    }

    fn reject(&mut self, process: u64) {
        let (value, images) = (self.value.clone(), self.features.images);
        self.record(|history| {
            if images { history.condition_met(process, value) } else { history.condition_failed(process) }
        });
    }

    fn reads(&mut self, value: &Value, count: u64) {
        (1..=count).for_each(|process| self.record(|history| history.read(process, value.clone())));
    }

    /// Correct operations, in bursts that overlap.
    fn run(&mut self, bursts: usize) {
        for _ in 0..bursts {
            let mut calls = Vec::new();
            for process in 0..self.rng.random_range(1..=3) {
                let call = match self.rng.random_range(0..10) {
                    0..4 => ("read", Value::Null),
                    4 => ("write", Value::Null),
                    5..7 if self.features.conditions => ("cas", json!([self.value.clone(), self.fresh()])),
                    _ => ("write", self.fresh()),
                };
                self.record(|history| history.invoke(process, call.0, call.1.clone()));
                calls.insert(self.rng.random_range(0..=calls.len()), (process, call));
            }
            for (process, (f, argument)) in calls {
                let value = self.value.clone();
                match f {
                    "read" => self.record(|history| history.ok(process, value)),
                    "cas" if argument[0] != value => self.reject(process),
                    "cas" => self.acknowledge(process, argument.clone(), argument[1].clone()),
                    _ => self.acknowledge(process, argument.clone(), argument),
                }
            }
        }
    }

    /// Plants a cause, and returns the number of reads that show it.
    fn plant(&mut self, cause: &str) -> u64 {
        let (old, reads) = (self.write_fresh(), self.rng.random_range(2..6));
        let (new, other) = (self.fresh(), self.fresh());
        match cause {
            STALE => {
                self.write(new.clone());
                self.reads(&old, reads);
                self.reads(&new, 1);
                return reads;
            }
            LOST | RESURRECTED => {
                let new = if cause == LOST { new } else { Value::Null };
                self.write(new.clone());
                let seen = self.rng.random_range(0..3);
                self.reads(&new, seen);
                self.value = old;
            }
            TWICE => {
                self.record(|history| history.invoke(9, "write", new.clone()).info(9).read(1, new.clone()));
                self.value = new.clone();
                self.write(other);
                self.value = new;
            }
            ABORTED | FAILED_DELETE => {
                let new = if cause == ABORTED { new } else { Value::Null };
                self.record(|history| history.invoke(0, "write", new.clone()).fail(0));
                self.value = new;
            }
            DIRTY => {
                self.record(|history| history.invoke(0, "write", new.clone()).fail(0));
                self.reads(&new, reads);
            }
            DIRTY_REJECTED => {
                self.record(|history| history.invoke(0, "cas", json!([null, new])));
                self.reject(0);
                self.reads(&new, reads);
                return reads;
            }
            LOST_AFTER_TIMEOUT => {
                self.record(|history| history.invoke(8, "write", ()).info(8).read(1, ()));
                self.value = Value::Null;
                self.record(|history| history.invoke(0, "cas", json!([null, new])));
                self.acknowledge(0, json!([null, new]), new);
                self.value = Value::Null;
            }
            PHANTOM => {
                self.reads(&new, reads);
                return reads;
            }
            STALE_IMAGE => {
                self.write(new.clone());
                self.reads(&new, 1);
                self.value = old;
                self.write(other);
            }
            ACCEPTED => {
                self.record(|history| history.invoke(0, "cas", json!([other, new])));
                self.acknowledge(0, Value::Null, new);
            }
            _ => {
                self.record(|history| history.invoke(0, "cas", json!([old, new])));
                self.reject(0);
            }
        }
        self.reads(&self.value.clone(), reads);
        if [STALE_IMAGE, ACCEPTED, REJECTED].contains(&cause) { 1 } else { reads }
    }
}

/// Appends a key with one cause, and returns the number of responses that show it at least.
fn planted(
    history: HistoryBuilder,
    features: Features,
    cause: &str,
    seed: u64,
    is_last: bool,
) -> (HistoryBuilder, u64) {
    let rng = ChaCha8Rng::seed_from_u64(seed);
    let mut store = Store { features, rng, history, value: Value::Null, written: seed * 1_000 };
    store.run(12);
    let count = store.plant(cause);
    if !is_last {
        store.write_fresh();
        store.run(12);
    }
    (store.history, count)
}

fn of_linearizable(evaluation: &Evaluation) -> Vec<&Finding> {
    evaluation.findings().filter(|finding| finding.check == "linearizable").collect()
}

#[test]
#[ignore = "long"]
fn a_planted_cause_is_one_finding_and_its_name_unless_a_stale_read_fits() {
    for features in STORES {
        for (cause, is_last) in
            features.causes().into_iter().flat_map(|cause| [(cause, false), (cause, true)])
        {
            for seed in 0..8 {
                let label = format!("{features:?}, {cause}, seed {seed}, at the end: {is_last}");
                let (history, count) = planted(HistoryBuilder::new(), features, cause, seed, is_last);
                let evaluation = features.evaluate(&history.events());
                assert_cause(&evaluation, name_of(cause), &label);
                let [finding] = of_linearizable(&evaluation)[..] else { panic!("{label}: {evaluation:#?}") };
                // A blind write hides whether what it overwrote was still there.
                let is_hidden = [LOST, RESURRECTED, TWICE, FAILED_DELETE, LOST_AFTER_TIMEOUT]
                    .contains(&cause)
                    && !is_last
                    && !features.images;
                assert_eq!(finding.name(), if is_hidden { STALE } else { name_of(cause) }, "{label}");
                assert!(finding.count >= count, "{label}: {count} responses in {finding:#?}");
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn allowing_one_cause_hides_no_other() {
    for features in STORES {
        let on = |key: &str, history: HistoryBuilder, cause, seed| {
            planted(history.on(key), features, cause, seed, true).0
        };
        let alone =
            |key, cause, seed| features.evaluate(&on(key, HistoryBuilder::new(), cause, seed).events());
        for first in features.causes() {
            let one = alone("a", first, 1);
            for second in features.causes() {
                // An indeterminate write's process is never used again.
                if first == second && [TWICE, LOST_AFTER_TIMEOUT].contains(&first) {
                    continue;
                }
                let both =
                    features.evaluate(&on("b", on("a", HistoryBuilder::new(), first, 1), second, 2).events());
                let label = format!("{features:?}: {first}, {second}");
                assert_not_hidden(&one, &alone("b", second, 2), &both, &label);
                assert_eq!(both.passes(&[name_of(first)]), name_of(first) == name_of(second), "{label}");
            }
        }
    }
}

fn new() -> HistoryBuilder {
    HistoryBuilder::new()
}

/// Each finding of the linearizability check as `name × count (other causes)`.
fn summary(history: HistoryBuilder) -> Vec<String> {
    let evaluation = evaluated("cas-register", "linearizable", &history.events());
    let line =
        |found: &&Finding| format!("{} × {} ({})", found.name(), found.count, found.also_fits.join(" "));
    of_linearizable(&evaluation).iter().map(line).collect()
}

#[test]
fn reads_that_miss_a_write_are_stale_only_if_later_operations_allow_it() {
    let missed = || new().write(0, 1).write(0, 2).read(1, 1).read(1, 1);
    assert_eq!(summary(missed()), ["lost-write × 2 (stale-read)"]);
    assert_eq!(summary(missed().read(1, 2)), ["stale-read × 2 ()"]);
    assert_eq!(summary(missed().write(0, 3).read(1, 3)), ["stale-read × 2 (lost-write)"]);
    assert_eq!(summary(missed().write(0, 3).read(1, 1).read(1, 3)), ["stale-read × 3 ()"]);
    assert_eq!(summary(missed().invoke(0, "write", 3).info(0)), ["lost-write × 2 (stale-read)"]);
    assert_eq!(summary(missed().invoke(0, "write", 3).info(0).read(1, 3)), ["stale-read × 2 (lost-write)"]);
    assert_eq!(summary(missed().write(0, 3).read(1, 1).read(1, 1)), ["lost-write × 4 (stale-read)"]);
    // No lagging replica explains a write that acts on the old value.
    assert_eq!(summary(missed().invoke(0, "write", 3).ok_observed(0, 1)), ["lost-write × 3 ()"]);
    let rejected = missed().invoke(0, "cas", json!([2, 3])).condition_failed(0);
    assert_eq!(summary(rejected.write(0, 4)), ["lost-write × 2 ()"]);
    let applied = missed().invoke(2, "cas", json!([1, 3])).info(2).read(1, 3);
    assert_eq!(summary(applied.write(0, 4)), ["lost-write × 2 ()"]);
}

#[test]
fn a_read_that_found_nothing_is_stale_unless_a_delete_was_acknowledged() {
    let pending = || new().write(0, 1).invoke(2, "write", ()).read(1, ());
    for (history, expected) in [
        (pending().read(1, 1), "stale-read × 1 (resurrected)"),
        (pending().read(1, 1).read(1, 1), "stale-read × 1 (resurrected)"),
        (pending().read(1, ()).read(1, 1).read(1, 1).ok(2, ()), "stale-read × 2 (resurrected)"),
    ] {
        let evaluation = evaluated("register", "linearizable", &history.clone().events());
        let blamed = &of_linearizable(&evaluation)[0].anomaly.dropped;
        assert!(blamed.iter().any(|dropped| dropped.op == Some(3)), "{blamed:?}");
        assert_eq!(summary(history), [expected]);
    }
    assert_eq!(summary(pending().ok(2, ()).read(1, 1).read(1, 1)), ["resurrected × 2 ()"]);
}

#[test]
fn a_failed_write_that_was_seen_is_one_aborted_read() {
    let failed = |value: Value| new().write(0, 1).invoke(0, "write", value).fail(0);
    let deleted = || failed(Value::Null).read(1, ()).read(1, ());
    assert_eq!(summary(deleted()), ["aborted-read × 2 (lost-write stale-read)"]);
    let evaluation = evaluated("register", "linearizable", &deleted().events());
    let sentence = &of_linearizable(&evaluation)[0].anomaly.explanation;
    assert!(evaluation.passes(&[ABORTED]) && sentence.contains("failed to delete"), "{sentence}");
    let overwritten = failed(Value::Null).write(0, 2).read(1, ()).read(1, ());
    assert_eq!(summary(overwritten), ["lost-write × 2 (stale-read)"]);

    let dirty = || failed(json!(2)).read(1, 2);
    assert_eq!(summary(dirty().read(1, 1)), ["aborted-read × 1 ()"]);
    let rejected = new().write(0, 1).invoke(0, "cas", json!([null, 2])).condition_failed(0);
    assert_eq!(summary(rejected.read(1, 2)), ["aborted-read × 1 ()"]);
    // Neither hides a later loss.
    for history in [deleted(), dirty().read(1, 1)] {
        let lost = history.write(0, 3).write(0, 4).read(1, 3).read(1, 3);
        assert!(!evaluated("register", "linearizable", &lost.events()).passes(&[ABORTED, STALE]));
    }
}

#[test]
fn an_indeterminate_delete_is_applied_once() {
    let deleted = || new().write(0, 1).invoke(2, "write", ()).info(2).read(1, ());
    let missed = |history: HistoryBuilder| summary(history.read(1, ()).read(1, ()));
    assert_eq!(missed(deleted().cas(0, (), 2)), ["lost-write × 2 (stale-read)"]);
    // Here the first read may be stale, and the delete applied last.
    assert_eq!(missed(deleted().write(0, 2)), ["stale-read × 1 (lost-write)"]);
}

#[test]
fn of_concurrent_writes_the_one_that_stays_is_the_newer() {
    let both = || new().invoke(0, "write", 5).write(1, 6).ok(0, 5);
    assert_eq!(summary(both().read(2, 5).read(3, 6).read(4, 6)), ["stale-read × 1 (lost-write)"]);
    let cas = |history: HistoryBuilder| history.invoke(1, "cas", json!([6, 7]));
    let reads = |history: HistoryBuilder| history.ok(1, json!([6, 7])).ok(2, 5).read(3, 7).read(4, 7);
    let chained = cas(new().invoke(0, "write", 5).write(1, 6)).ok(0, 5).invoke(2, "read", ());
    assert_eq!(summary(reads(chained)), ["stale-read × 1 (lost-write)"]);
    // Here a condition could be wrong instead, but reads are wrong elsewhere too.
    let disputed = cas(both()).read(2, 5).ok(1, json!([6, 7])).read(3, 7);
    let found = summary(disputed.write(0, 8).read(1, 7).read(1, 8));
    assert!(found.len() == 2 && found.iter().all(|found| found.starts_with("stale-read × 1")), "{found:?}");
}

#[test]
fn a_read_that_only_a_condition_or_an_image_refutes_is_stale_if_that_fits() {
    // Only the image of the second write shows that 1 came first.
    let imaged = || new().invoke(0, "write", 1).invoke(1, "write", 2).ok_observed(1, 1).read(2, 1);
    assert_eq!(summary(imaged().ok(0, 1)), ["stale-read × 1 (lost-write stale-image)"]);
    let both = || new().invoke(0, "write", 1).write(1, 2).ok(0, 1);
    let changed = both().read(2, 2).cas(1, 1, 3);
    assert_eq!(summary(changed), [format!("stale-read × 1 ({LOST} {ACCEPTED})")]);

    let is_stale = |history: HistoryBuilder| {
        evaluated("cas-register", "linearizable", &history.events()).passes(&[STALE])
    };
    // The write of 2 is missed to the end.
    assert!(!is_stale(imaged().read(2, 1).ok(0, 1)));
    // The images show that 2 had not existed when it was read.
    let early = new().write(0, 1).invoke(1, "write", 2).read(2, 2).invoke(0, "write", 3).ok_observed(0, 1);
    assert!(!is_stale(early.ok_observed(1, 3)));
}

/// Overlapping operations of a correct store, except that one read returns the value before the current one.
fn with_one_stale_read(features: Features, seed: u64) -> HistoryBuilder {
    let (mut rng, mut history) = (ChaCha8Rng::seed_from_u64(seed), new());
    let (mut values, mut left, mut is_planted) = (vec![Value::Null], rng.random_range(4..10), false);
    // Each process's call, and what it found once it took effect.
    let mut open: [Option<(&str, Value, Option<Value>)>; 3] = [None, None, None];
    while left > 0 || open.iter().any(Option::is_some) {
        let (slot, current) = (rng.random_range(0..3), values[values.len() - 1].clone());
        let process = slot as u64;
        match open[slot].take() {
            None if left == 0 => {}
            None => {
                let (f, argument) = match rng.random_range(0..12) {
                    0..4 => ("read", Value::Null),
                    4 => ("write", Value::Null),
                    5..8 if features.conditions => ("cas", json!([current, left])),
                    _ => ("write", json!(left)),
                };
                (history, left) = (history.invoke(process, f, argument.clone()), left - 1);
                open[slot] = Some((f, argument, None));
            }
            Some((f, argument, None)) => {
                let is_stale = f == "read" && values.len() > 1 && !std::mem::replace(&mut is_planted, true);
                let found = if is_stale { values[values.len() - 2].clone() } else { current };
                values.extend((f == "write").then(|| argument.clone()));
                values.extend((f == "cas" && argument[0] == found).then(|| argument[1].clone()));
                open[slot] = Some((f, argument, Some(found)));
            }
            Some((f, argument, Some(found))) => {
                history = match (f, f == "cas" && argument[0] != found, features.images) {
                    ("read", ..) => history.ok(process, found),
                    (_, true, true) => history.condition_met(process, found),
                    (_, true, false) => history.condition_failed(process),
                    (_, false, true) => history.ok_observed(process, found),
                    (_, false, false) => history.ok(process, argument),
                };
            }
        }
    }
    history
}

#[test]
fn one_stale_read_amid_overlapping_writes_is_named_so() {
    let mut wrong = Vec::new();
    for features in STORES {
        let mut found = 0;
        for seed in 0..sample(1_500) {
            let evaluation = features.evaluate(&with_one_stale_read(features, seed).events());
            found += evaluation.findings().count();
            let others = evaluation.findings().filter(|finding| finding.name() != STALE);
            wrong.extend(others.map(|other| {
                format!("{features:?}, {seed}: {} {}", other.name(), other.anomaly.explanation)
            }));
        }
        assert!(found > required(100), "{features:?}: {found}");
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_write_on_the_losing_side_of_a_split_brain_is_one_finding() {
    let over = |history: HistoryBuilder, new, old: i64| history.invoke(0, "write", new).ok_observed(0, old);
    let majority = over(over(new().write(0, 1), 2, 1), 3, 2);
    let minority = over(majority, 9, 1).read(1, 9);
    let history = over(over(minority, 4, 3), 5, 4).read(1, 5);
    assert_eq!(summary(history), ["stale-image × 2 (lost-write)"]);
}

#[test]
fn many_findings_of_one_name_hide_no_other_on_their_key() {
    let passes = |history: HistoryBuilder, allowed| {
        evaluated("cas-register", "linearizable", &history.events()).passes(allowed)
    };
    let stale = (1..=100).fold(new().write(0, 0), |history, n| history.write(0, n).read(1, n - 1).read(1, n));
    assert!(passes(stale.clone(), &[STALE]));
    let lost = stale.write(0, 101).read(1, 100).read(1, 100);
    assert!(!passes(lost.clone(), &[STALE]) && passes(lost, &[STALE, LOST]));

    let ignored = (1..=100)
        .fold(new().write(0, 0), |history, n| history.invoke(0, "cas", json!([-1, n])).ok_observed(0, n - 1));
    assert!(passes(ignored.clone(), &[ACCEPTED]));
    let rejected = ignored.invoke(0, "cas", json!([100, 101])).condition_met(0, 100);
    assert!(!passes(rejected.clone(), &[ACCEPTED]) && passes(rejected, &[ACCEPTED, REJECTED]));

    let aborted = (1..=200).fold(new(), |history, n| history.invoke(0, "write", n).fail(0).read(1, n));
    let evaluation = evaluated("register", "linearizable", &aborted.events());
    let unknown = &evaluation.reports["linearizable"].unknown;
    assert_eq!(
        unknown,
        &["the object: too many outcomes of writes are wrong to check the rest for other anomalies"]
    );
}

#[test]
fn the_initial_state_is_cited_as_such() {
    let options = Options { initial: Some(json!(0)), ..Options::default() };
    let evaluation = evaluated_with(&options, &new().write(0, 1).read(0, 0).events());
    assert_eq!(
        of_linearizable(&evaluation)[0].anomaly.explanation,
        "The initial state was 0, and then process 0 wrote 1 (0.000 s to 0.001 s). After that, process 0 read 0 \
         (0.002 s to 0.003 s), although 0 had been overwritten. One such response may be merely stale, and does not \
         prove a loss."
    );
}
