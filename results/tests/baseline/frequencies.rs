//! A known anomaly that has become far more frequent fails a gate, from the history to the verdict.

use growler_checker::evaluation::{Options, evaluate};
use growler_checker::history::{Event, History, HistoryBuilder};
use growler_plan::{FaultEntry, Plan};
use growler_results::history::long::Operations;

use super::*;

fn checked(model: &str, promise: &str, events: &[Event], faults: Vec<FaultEntry>) -> Run {
    let history = History::new(events).unwrap();
    let options =
        Options { model: Some(model.to_owned()), promise: Some(promise.to_owned()), ..Options::default() };
    let evaluation = evaluate(&history, &options).unwrap();
    let plan = Plan { faults, ..Plan::default() };
    let occurrences = Occurrences::of(&evaluation, Operations::Short(history.operations()), &plan);
    Run { evaluation, occurrences, ..Run::default() }
}

fn final_read(history: HistoryBuilder, key: &str, value: serde_json::Value) -> HistoryBuilder {
    let mark = |event: &mut Event| event.via = Some("final".into());
    history.on(key).invoke(0, "read", ()).edit(mark).ok(0, value).edit(mark)
}

/// Twelve failovers, each of which loses the last `lost` of the 250 elements that were added to its own set.
fn failovers(promise: &str, lost: u64) -> Run {
    const ADDS: u64 = 250;
    const SECOND: u64 = 1_000_000_000;
    let sets = Vec::from_iter((0..12).map(|nth| format!("set{nth:02}")));
    let mut history = HistoryBuilder::new();
    for set in &sets {
        for element in 0..ADDS {
            history = history.on(set.as_str()).invoke(0, "add", element).ok(0, element);
        }
    }
    for set in &sets {
        history = final_read(history, set, (0..ADDS - lost).collect());
    }

    // The adds of one set take half a second, and ten seconds pass before those of the next.
    let mut events = history.events();
    for event in &mut events {
        event.time += 10 * SECOND * (event.index / (2 * ADDS));
    }
    let fault = |adds: &[Event]| FaultEntry {
        fault: "kill".to_owned(),
        actual: Some((adds[0].time, adds.last().map(|last| last.time))),
        ..FaultEntry::default()
    };
    checked("set", promise, &events, events.chunks_exact(2 * ADDS as usize).map(fault).collect())
}

/// A thousand registers are written once, without faults. Only the final reads show that one in `every` is lost.
fn registers(every: u64) -> Run {
    let keys = Vec::from_iter((1..=1_000_u64).map(|nth| (format!("key{nth}"), nth)));
    let mut history = HistoryBuilder::new();
    for (key, nth) in &keys {
        history = history.on(key.as_str()).write(0, *nth);
    }
    for (key, nth) in &keys {
        history = final_read(history, key, json!((nth % every != 0).then_some(nth)));
    }
    checked("register", "linearizable", &history.events(), Vec::new())
}

/// A thousand IDs are generated, without faults. One in `every` is the same fallback.
fn ids(every: u64) -> Run {
    let generate = |history: HistoryBuilder, nth: u64| {
        history.invoke(0, "generate", ()).ok(0, if nth.is_multiple_of(every) { 0 } else { nth })
    };
    checked(
        "unique-ids",
        "linearizable",
        &(1..=1_000).fold(HistoryBuilder::new(), generate).events(),
        Vec::new(),
    )
}

fn assert_only_the_rise_fails(usual: &Run, worse: &Run) {
    for (before, now, verdict) in [(usual, worse, Violation), (worse, worse, Pass), (worse, usual, Pass)] {
        let results = gate(before, now.clone(), &[]);
        let changes = results.baseline.as_ref().unwrap();
        assert_eq!(results.verdict, verdict, "{changes:?}");
        assert!(changes.new.iter().all(|change| change.rise.is_some()), "{changes:?}");
    }
}

#[test]
fn a_rise_beyond_the_findings_that_a_check_keeps_fails() {
    assert_only_the_rise_fails(&failovers("eventual", 2), &failovers("eventual", 240));
}

#[test]
fn a_rise_in_the_elements_that_each_read_lacks_fails() {
    assert_only_the_rise_fails(&failovers("linearizable", 2), &failovers("linearizable", 240));
}

#[test]
fn a_rise_that_only_final_reads_reveal_fails() {
    assert_only_the_rise_fails(&registers(1_000), &registers(10));
}

#[test]
fn a_rise_in_the_repeats_of_one_id_fails() {
    assert_only_the_rise_fails(&ids(400), &ids(5));
}
