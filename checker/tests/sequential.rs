//! Sequential consistency of registers: by hand, and against an oracle.

mod oracle;

use growler_checker::history::{Event, History, HistoryBuilder};
use growler_checker::verdict::Validity;
use growler_checker::{Evaluation, Options, evaluate};
use serde_json::{Value, json};

use crate::support::Anomalies;

fn evaluated(events: &[Event], initial: Option<Value>) -> Evaluation {
    let mut options = Options::default();
    (options.model, options.promise) = (Some("cas-register".into()), Some("sequential".into()));
    options.initial = initial;
    let evaluation = evaluate(&History::new(events).unwrap(), &options).unwrap();
    assert_eq!(evaluation.defects, [""; 0]);
    evaluation
}

fn names(history: HistoryBuilder) -> Vec<String> {
    let result = &evaluated(&history.events(), None).reports["sequential"];
    assert_eq!(result.unknown, [""; 0]);
    result.anomalies().iter().map(|anomaly| anomaly.kind.clone()).collect()
}

fn history() -> HistoryBuilder {
    HistoryBuilder::new().on("x")
}

#[test]
fn a_stale_read_passes_with_a_note() {
    let evaluation = evaluated(&history().write(0, 1).write(0, 2).read(1, 1).read(1, 2).events(), None);
    assert!(evaluation.passes(&[]));
    assert!(evaluation.notes().any(|note| note.text.contains("ignores real time")));
}

#[test]
fn keys_that_each_have_an_order_may_have_none_together() {
    let events =
        history().write(0, 1).on("y").write(1, 2).read(0, ()).on("x").read(2, 1).read(1, ()).events();
    let evaluation = evaluated(&events, None);
    let [finding] = evaluation.findings().collect::<Vec<_>>()[..] else { panic!("{evaluation:?}") };
    assert_eq!((finding.name(), &finding.anomaly.ops[..]), ("nonsequential", &[0, 2, 4, 8][..]));
    assert!(finding.anomaly.explanation.contains("on key y, process 0 found nothing"), "{finding:?}");
}

#[test]
fn findings_have_the_names_of_their_shapes() {
    for (history, name) in [
        (history().write(0, 1).read(0, ()), "read-your-writes-violated"),
        (history().write(0, 1).write(0, 2).read(1, 2).read(1, 1), "monotonic-reads-violated"),
        (history().write(0, 1).cas(1, 1, 2).cas(2, 1, 3), "lost-update"),
        (history().read(0, 7), "phantom-value"),
        (history().invoke(0, "write", 7).fail(0).read(1, 7), "aborted-read"),
        (history().invoke(0, "cas", json!([null, 1])).condition_failed(0), "condition-failed-though-it-held"),
        (history().write(0, 1).write(1, 2).read(2, 1).read(2, 2).read(3, 2).read(3, 1), "nonsequential"),
    ] {
        assert!(
            evaluated(&history.clone().events(), None)
                .findings()
                .any(|it| it.names().any(|it| it == "nonsequential"))
        );
        assert_eq!(names(history), [name]);
    }
}

#[test]
fn reads_that_conflict_in_any_order_do_not_violate_monotonic_reads() {
    let open =
        |history: HistoryBuilder, process| history.invoke(process, "cas", json!([9, process])).info(process);
    assert_eq!(names(open(open(history().write(3, 9), 1), 2).read(0, 1).read(0, 2)), ["nonsequential"]);
}

#[test]
fn one_violation_hides_no_other() {
    let both = history().write(0, 1).read(0, ()).on("y").cas(1, (), 2).cas(2, (), 3);
    assert_eq!(names(both), ["read-your-writes-violated", "lost-update"]);
    let many = (0..20).fold(history(), |history, key| history.on(key).write(0, 1).read(0, ()));
    assert!(!evaluated(&many.events(), None).passes(&["nonsequential"]), "some have no names");
}

#[test]
fn an_indeterminate_write_follows_its_process_or_never_happens() {
    let open = || history().write(0, 1).invoke(0, "write", 2).info(0);
    assert_eq!(names(open().read(1, ()).read(1, 1)), [""; 0]);
    assert_eq!(names(open().read(1, ()).read(1, 1).read(1, 2)), [""; 0]);
    assert_eq!(names(open().read(1, 2).read(1, 1)), ["monotonic-reads-violated"]);
}

#[test]
fn a_new_process_of_a_client_is_a_new_session() {
    let mut events = history().write(0, 1).read(1, ()).read(1, 1).events();
    events.iter_mut().for_each(|event| event.client = growler_checker::history::Number::new(0));
    assert!(evaluated(&events, None).passes(&[]));
}

#[test]
fn sessions_of_one_operation_prove_nothing() {
    for read in [1, 2] {
        assert!(
            evaluated(&history().write(0, 1).write(1, 2).read(2, read).events(), None).vacuity().is_some()
        );
    }
}

#[test]
fn initial_values_precede_everything() {
    let validity = |history: HistoryBuilder| evaluated(&history.events(), Some(json!(4))).validity();
    assert_eq!(validity(history().write(0, 5).read(1, 4)), Validity::Valid);
    assert_eq!(validity(history().write(0, 5).read(0, 4)), Validity::Invalid);
    assert_eq!(validity(history().read(0, ())), Validity::Invalid);
}
