//! Sensitivity sees a run that goes blind: writes that timed out and had no effect come to explain any later loss.

use std::collections::BTreeMap;

use growler_checker::Options;
use growler_checker::evaluation::Plan;
use growler_checker::history::{Event, History, HistoryBuilder};
use growler_checker::promise::checks_for;
use growler_checker::sensitivity::ending::keep_blind_ends;
use growler_checker::sensitivity::{Sensitivity, SensitivityPlan, shows_as};
use serde_json::{Value, json};

const WRITES: u64 = 200;
/// The timeouts come before this write.
const BLIND_FROM: u64 = 170;

/// The detected fraction of each kind that counts, from the last check that has it.
fn measured(model: &str, promise: &str, events: &[Event]) -> BTreeMap<String, f64> {
    let history = History::new(events).unwrap();
    let plan = SensitivityPlan { injections: 100, ..SensitivityPlan::new(1) };

    let checks = checks_for(model, promise).unwrap();
    let mut by_check: BTreeMap<String, Sensitivity> = checks
        .iter()
        .filter_map(|check| Some((check.name().to_owned(), check.sensitivity(&history, &plan)?)))
        .collect();
    keep_blind_ends(&mut by_check, 0.5);

    let kinds = by_check.into_values().flat_map(|sensitivity| sensitivity.kinds);
    kinds.map(|(kind, tally)| (kind, tally.share())).collect()
}

/// Asserts that these kinds are detected throughout a healthy run, and only before the timeouts in the other.
fn assert_sees_blindness(model: &str, promise: &str, kinds: &[&str], history: fn(u64) -> Vec<Event>) {
    let healthy = measured(model, promise, &history(0));
    let blind = measured(model, promise, &history(8));

    assert!(healthy.keys().all(|kind| !kind.ends_with("-at-end")), "{model} as {promise}: {healthy:?}");
    for kind in kinds {
        let at_end = format!("{kind}-at-end");
        assert!(healthy[*kind] > 0.95, "{model} as {promise}: {healthy:?}");
        assert!(blind[*kind] > 0.7 && blind[&at_end] < 0.3, "{model} as {promise}: {blind:?}");
        assert_eq!(shows_as(&at_end), shows_as(kind));
    }
}

fn acknowledged(history: HistoryBuilder, f: &str, argument: Value) -> HistoryBuilder {
    history.invoke(0, f, argument.clone()).ok(0, argument)
}

/// Requests that time out, and have no effect.
fn timed_out(history: HistoryBuilder, count: u64, f: &str, argument: fn(u64) -> Value) -> HistoryBuilder {
    let first = history.clone().events().len() as u64;
    let processes = first..first + count;
    processes.fold(history, |history, process| history.invoke(process, f, argument(process)).info(process))
}

fn transfer(number: u64) -> Value {
    json!({"from": (number % 2).to_string(), "to": (1 - number % 2).to_string(), "amount": 1})
}

fn bank(timeouts: u64) -> Vec<Event> {
    let mut history = HistoryBuilder::new().read(0, json!({"0": 10, "1": 10}));
    for number in 0..WRITES {
        if number == BLIND_FROM {
            history = timed_out(history, timeouts, "transfer", transfer);
        }
        history = acknowledged(history, "transfer", transfer(number));
        history = history.read(0, json!({"0": 9 + number % 2, "1": 11 - number % 2}));
    }
    history.events()
}

/// Each key has ten increments, and a final read.
fn counter(timeouts: u64) -> Vec<Event> {
    let mut history = HistoryBuilder::new();
    for key in 0..WRITES / 10 {
        history = history.on(format!("k{key}"));
        if key * 10 >= BLIND_FROM {
            history = timed_out(history, timeouts, "add", |_| json!(-1));
        }
        for _ in 0..10 {
            history = acknowledged(history, "add", json!(1));
        }
        history = history.read(0, 10).edit(|event| event.via = Some("final".into()));
    }
    history.events()
}

fn queue(timeouts: u64) -> Vec<Event> {
    let mut history = HistoryBuilder::new();
    for element in 0..WRITES {
        if element == BLIND_FROM {
            history = timed_out(history, timeouts, "dequeue", |_| Value::Null);
        }
        history = acknowledged(history, "enqueue", json!(element));
        history = if element % 2 == 0 {
            history.invoke(0, "dequeue", ()).ok(0, element).invoke(0, "dequeue", ()).ok(0, ())
        } else {
            history.invoke(0, "drain", ()).ok(0, json!([element]))
        };
    }
    history.events()
}

#[test]
fn a_bank_goes_blind_to_lost_and_repeated_transfers() {
    for promise in ["dynamodb-region", "strict-serializable"] {
        assert_sees_blindness("bank", promise, &["lost-transfer", "repeated-transfer"], bank);
    }
    assert_eq!(["lost-transfer", "repeated-transfer"].map(shows_as), ["lost-write", "double-apply"]);
}

#[test]
fn a_level_without_real_time_is_not_measured_by_lost_transfers() {
    assert_eq!(Vec::from_iter(measured("bank", "serializable", &bank(0)).into_keys()), ["half-transfer"]);
}

#[test]
fn a_counter_goes_blind_under_every_consistency_model() {
    for promise in ["linearizable", "bounded", "eventual"] {
        assert_sees_blindness("counter", promise, &["lost-write"], counter);
    }
}

#[test]
fn a_queue_goes_blind_to_lost_elements() {
    for model in ["queue", "unordered-queue"] {
        assert_sees_blindness(model, "linearizable", &["lost-enqueue"], queue);
    }
}

#[test]
fn only_a_batch_with_a_late_write_stands_for_a_long_history() {
    let events = counter(0);
    let history = History::new(&events).unwrap();
    let plan = Plan::new(&history, &Options::default()).unwrap();

    // Final reads come at the end for every key, however early it was retired.
    let late_read =
        HistoryBuilder::new().on("k0").invoke(0, "read", ()).edit(|event| event.time = 1 << 40).events();
    let late_read = History::new(&late_read).unwrap().operations()[0];

    for (key, expected) in [("k0", false), ("k16", false), ("k19", true)] {
        let mut batch = history.operations().to_vec();
        batch.retain(|operation| operation.key() == Some(&key.into()));
        batch.push(late_read);
        assert_eq!(plan.reaches_end_of_load(history.operations(), &batch), expected, "{key}");
    }
}
