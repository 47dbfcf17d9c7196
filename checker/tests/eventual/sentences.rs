//! What an anomaly says to a person: who did what and when, and "nothing" where there is nothing.

use std::time::Duration;

use growler_checker::convergence::resurrection::Resurrection;
use growler_checker::convergence::set_full::SetFull;
use growler_checker::history::{HistoryBuilder, Rules};
use growler_checker::verdict::{Budget, Check};
use serde_json::json;

use crate::support::{Anomalies, CheckEvents};

/// The sentence of the first anomaly.
fn told(check: &dyn Check, history: HistoryBuilder) -> String {
    let mut result = check.report(&history.on("k").events(), &Budget::default());
    result.findings.remove(0).anomaly.explanation
}

fn added(history: HistoryBuilder) -> HistoryBuilder {
    history.invoke(0, "add", 1).ok(0, 1)
}

#[test]
fn a_lost_element_is_told_by_who_added_it_and_who_missed_it() {
    let set = || added(HistoryBuilder::new().on("k"));
    assert_eq!(
        told(&SetFull::linearizable(), set().read(1, json!([1])).read(2, json!([]))),
        "Process 0 added 1 (0.000 s to 0.001 s), and nobody removed it. It was there when process 1 read \
         [1] (0.002 s to 0.003 s), but the last read lacks it: process 2 read [] (0.004 s to 0.005 s)."
    );
    assert_eq!(
        told(&SetFull::linearizable(), set().read(2, json!([]))),
        "Process 0 added 1 (0.000 s to 0.001 s), and nobody removed it, but the last read \
         lacks it: process 2 read [] (0.002 s to 0.003 s)."
    );
}

#[test]
fn a_long_read_is_quoted_where_the_element_is_missing() {
    let set = (1..=20)
        .fold(HistoryBuilder::new().on("k"), |set, element| set.invoke(0, "add", element).ok(0, element));
    let left: Vec<u64> = (1..=20).filter(|&element| element != 7).collect();
    let sentence = told(&SetFull::linearizable(), set.read(1, left));
    assert!(sentence.contains("process 1 read […, 5, 6, 8, 9, 10, …]"), "{sentence}");
}

#[test]
fn other_elements_are_told_by_who_read_them() {
    let set = || added(HistoryBuilder::new().on("k"));
    assert_eq!(
        told(&SetFull::eventual(), set().read(1, json!([1, 2]))),
        "Process 1 read [1, 2] (0.002 s to 0.003 s), but nobody added 2."
    );
    assert_eq!(
        told(&SetFull::eventual(), set().read(1, json!([1, 1]))),
        "Process 1 read [1, 1] (0.002 s to 0.003 s), which has 1 more than once. A set holds each element \
         once."
    );
    assert_eq!(
        told(&SetFull::linearizable(), set().read(1, json!([])).read(1, json!([1]))),
        "Process 0 added 1 (0.000 s to 0.001 s), but process 1 read [] (0.002 s to 0.003 s), which lacks it. \
         That read began 1 ms after the element was known to be present. A later read has it, so it is not \
         lost."
    );
}

#[test]
fn what_is_back_is_told_by_who_deleted_it_and_who_read_it() {
    let check = Resurrection::new(Rules::default()).settling(Duration::ZERO);
    assert_eq!(
        told(&check, HistoryBuilder::new().on("k").write(0, 1).write(0, ()).read(1, 1)),
        "Process 0 wrote 1 (0.000 s to 0.001 s), and process 0 deleted the item (0.002 s to 0.003 s), which \
         removed that value. Yet the value is back in every final read: process 1 read 1 (0.004 s to 0.005 \
         s)."
    );
}

#[test]
fn without_times_operations_are_told_by_their_events() {
    let mut events = added(HistoryBuilder::new().on("k")).read(2, json!([])).events();
    events.iter_mut().for_each(|event| event.time = 0);
    let result = SetFull::linearizable().report(&events, &Budget::default());
    assert!(result.findings[0].anomaly.explanation.contains("(events 2 to 3)"), "{:?}", result.anomalies());
}
