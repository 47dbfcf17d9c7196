//! The model `log`: one history for each anomaly, and the comparison with an oracle.

mod oracle;

use growler_checker::finding::Finding;
use growler_checker::history::{Event, FINAL, History, HistoryBuilder};
use growler_checker::verdict::Validity;
use growler_checker::{Evaluation, Options, evaluate};
use serde_json::{Value, json};

trait Calls {
    fn append(self, value: u64, offset: impl Into<Value>) -> Self;
    fn poll(self, from: impl Into<Value>, records: &[(u64, u64)]) -> Self;
    fn final_poll(self, from: u64, records: &[(u64, u64)]) -> Self;
}

impl Calls for HistoryBuilder {
    fn append(self, value: u64, offset: impl Into<Value>) -> Self {
        self.invoke(0, "append", value).ok(0, json!([offset.into(), value]))
    }

    fn poll(self, from: impl Into<Value>, records: &[(u64, u64)]) -> Self {
        self.invoke(1, "poll", from).ok(1, json!(records))
    }

    fn final_poll(self, from: u64, records: &[(u64, u64)]) -> Self {
        self.poll(from, records).edit(|event| event.via = Some(FINAL.into()))
    }
}

fn evaluated(events: &[Event]) -> Evaluation {
    let options = Options { model: Some("log".to_owned()), ..Options::default() };
    let evaluation = evaluate(&History::new(events).unwrap(), &options).unwrap();
    assert!(evaluation.defects.is_empty(), "{:?}", evaluation.defects);
    evaluation
}

fn two() -> HistoryBuilder {
    HistoryBuilder::new().on("k").append(10, 1).append(20, 3)
}

#[test]
fn a_log_may_have_gaps_and_its_polls_may_lag() {
    let history = two().poll(0, &[]).poll(0, &[(1, 10)]).poll(2, &[(3, 20)]).poll((), &[(3, 20)]);
    let history = history.invoke(5, "append", 30).info(5).invoke(6, "append", 40).info(6).append(50, ());
    let events = history.final_poll(0, &[(1, 10), (3, 20), (7, 50), (8, 30)]).final_poll(9, &[]).events();
    let evaluation = evaluate(&History::new(&events).unwrap(), &Options::default()).unwrap();
    assert_eq!((&*evaluation.model, &*evaluation.promise), ("log", "append-only"));
    assert!(evaluation.passes(&[]));
    assert_eq!(evaluation.notes().count(), 0);
}

#[test]
fn a_node_that_never_catches_up_has_diverged() {
    let through = |history: HistoryBuilder, node: &'static str, from, records: &[(u64, u64)]| {
        history.final_poll(from, records).edit(|event| event.node = Some(node.into()))
    };
    let behind = through(through(two(), "n2", 0, &[(1, 10)]), "n2", 2, &[]);
    let behind = through(through(behind, "n1", 0, &[(1, 10), (3, 20)]), "n1", 4, &[]);
    let caught_up = through(behind.clone(), "n2", 2, &[(3, 20)]);
    let behind = evaluated(&behind.events());
    assert!(!behind.passes(&["lost-record"]) && behind.passes(&["diverged"]));
    assert!(evaluated(&caught_up.events()).passes(&[]));
}

#[test]
fn each_violation_has_its_name_and_its_sentence() {
    let both = [(1, 10), (3, 20)];
    let cases: Vec<(HistoryBuilder, &[&str], &str)> = vec![
        (two().final_poll(0, &[(1, 10)]).final_poll(2, &[]), &["lost-record"], "found the end of the log"),
        (
            two().final_poll(0, &[(3, 20)]).final_poll(4, &[]),
            &["lost-record"],
            "passed over it to 20 at offset 3",
        ),
        (two().poll(0, &[(3, 20)]).poll(1, &[(3, 20)]), &["lost-record"], "No poll returned it again"),
        (two().append(30, ()).final_poll(0, &both).final_poll(4, &[]), &["lost-record"], "appended 30 ("),
        (
            two().append(30, 1).final_poll(0, &[(1, 30)]).final_poll(2, &[]),
            &["conflicting-offsets", "lost-record", "lost-record"],
            "got 30 at offset 1 instead",
        ),
        (two().poll(0, &[(3, 20)]), &["skipped-record"], "must not leave a record out"),
        (two().poll(0, &[(3, 20)]).poll(0, &[(3, 20)]).poll(0, &both), &["skipped-record"], "passed over it"),
        (two().poll(0, &[(1, 10), (2, 10)]), &["duplicate-record"], "polled 10 at offset 2"),
        (two().poll(0, &[(1, 10), (3, 20), (1, 10)]), &["duplicate-record"], "and then 10 at offset 1"),
        (two().poll(0, &[(2, 10)]), &["conflicting-offsets"], "must keep its offset"),
        (two().append(30, 3), &["conflicting-offsets"], "only one record"),
        (two().poll(0, &[(3, 20), (1, 10)]), &["reordered-record"], "20 at offset 3 and then 10 at offset 1"),
        (two().poll(0, &both).append(30, 2), &["reordered-record"], "Only then, process 0 appended 30"),
        (
            two().append(30, ()).append(40, 4).poll(4, &[(4, 40), (5, 30)]),
            &["reordered-record"],
            "but process 1 polled 30 at offset 5",
        ),
        (two().poll(2, &both), &["rewound-poll"], "asked for the records from offset 2"),
        (two().append(30, -1), &["phantom-value"], "non-negative integer"),
        (
            two().invoke(1, "poll", 0).ok(1, json!([[1], [3, 20]])),
            &["phantom-value"],
            "a list of [offset, value]",
        ),
        (two().poll(4, &[(4, 99)]), &["phantom-value"], "polled 99 at offset 4"),
        (two().invoke(2, "append", 30).fail(2).poll(4, &[(4, 30)]), &["aborted-read"], "failed to append 30"),
        (two().poll(4, &[(4, 30)]).append(30, 4), &["future-read"], "before its append began"),
    ];
    for (history, expected, phrase) in cases {
        let evaluation = evaluated(&history.events());
        let mut names: Vec<_> = evaluation.findings().map(Finding::name).collect();
        names.sort_unstable();
        let text: Vec<_> = evaluation.findings().map(|finding| &*finding.anomaly.explanation).collect();
        assert_eq!(names, expected, "{text:?}");
        assert!(text.iter().any(|text| text.starts_with("On key k, ") && text.contains(phrase)), "{text:?}");
    }
}

#[test]
fn what_cannot_be_checked_does_not_pass() {
    for (history, reason) in [
        (two().append(10, 4).poll(0, &[(1, 10)]), "must be unique"),
        (two().invoke(1, "poll", "x").info(1), "non-negative integer"),
    ] {
        let evaluation = evaluated(&history.events());
        assert_eq!(evaluation.validity(), Validity::Unknown, "{reason}");
        let unknown = &evaluation.reports["log"].unknown;
        assert!(unknown[0].contains(reason), "{unknown:?}");
    }
    for history in [
        two().poll(0, &[]),
        two().final_poll(0, &[(1, 10)]),
        two().poll(0, &[(1, 10)]).final_poll(4, &[]),
        two().final_poll(0, &[]).final_poll(0, &[(1, 10)]),
    ] {
        assert!(evaluated(&history.events()).vacuity().is_some());
    }
    let unfinished = evaluated(&two().poll(0, &[(1, 10)]).events());
    assert!(unfinished.passes(&[]) && unfinished.notes().count() == 1);
}

#[test]
fn a_log_is_inferred_even_without_a_poll() {
    assert_eq!(growler_checker::infer_model(&two().events()), Ok("log"));
    let text = HistoryBuilder::new().on("k").invoke(0, "append", "a").ok(0, "a").events();
    assert_eq!(growler_checker::infer_model(&text), Ok("kv"));
}

#[test]
fn an_acknowledgement_of_another_value_is_malformed() {
    assert!(
        History::new(&HistoryBuilder::new().invoke(0, "append", 1).ok(0, json!([1, 2])).events()).is_err()
    );
}

#[test]
fn a_loss_arises_between_the_record_and_the_first_other_one_at_its_offset() {
    let history =
        two().poll(4, &[]).append(30, 3).append(40, 3).final_poll(0, &[(1, 10), (3, 40)]).final_poll(4, &[]);
    let evaluation = evaluated(&history.events());
    let origins = |name: &str| {
        let origins =
            evaluation.findings().filter(|finding| finding.name() == name).flat_map(Finding::origins);
        Vec::from_iter(origins.map(|origin| (origin.cause, origin.shown)))
    };
    assert_eq!(origins("lost-record"), [(2, 6), (6, 8)]);
    assert_eq!(origins("conflicting-offsets"), [(2, 6)]);
}
