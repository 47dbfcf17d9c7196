//! What the loader makes of a `results.json`, also of one that lacks fields.

use growler_checker::finding::{Finding, NoteKind};
use growler_results::verdict::{Limitation, Results, Verdict};
use serde_json::{Value, json};

fn file(verdict: &str, checks: &Value, reasons: &[&str]) -> Value {
    let stats = json!({"ops": 9, "ok": 9, "fail": 0, "info": 0});
    json!({"verdict": verdict, "valid": false, "reasons": reasons, "checks": checks, "stats": stats})
}

fn read(file: Value) -> Results {
    serde_json::from_value(file).unwrap()
}

fn violation() -> Value {
    let anomalies = [("stale-read", 0), ("stale-read", 2), ("lost-write", 4)]
        .map(|(name, op)| json!({"type": name, "ops": [op], "explanation": "why"}));
    let stats = json!({"keys": 1, "warnings": ["blind spot: x"], "general_names": {"lost-write [4]": "nonlinearizable"}});
    let checks = json!({"linearizable": {"valid": false, "anomalies": anomalies, "stats": stats}});
    file("violation", &checks, &["stale-read: why", "lost-write: why", "n1 is gone"])
}

#[test]
fn without_findings_those_of_the_checks_are_numbered_regardless_of_severity() {
    let results = read(violation());

    let names: Vec<_> = results.findings.iter().map(Finding::name).collect();
    assert_eq!(names, ["stale-read", "lost-write", "stale-read"]);
    assert_eq!(results.findings[1].check, "linearizable");
    assert_eq!(results.findings[1].general_names, ["nonlinearizable"]);
}

#[test]
fn without_typed_reasons_the_first_report_the_findings() {
    let results = read(violation());

    let names: Vec<_> = results.reasons.iter().map(|reason| reason.anomaly.as_deref()).collect();
    assert_eq!(names, [Some("stale-read"), Some("lost-write"), None]);
    assert!(results.reasons.iter().all(|reason| reason.verdict == Verdict::Violation));

    let refused = read(file("usage", &json!({}), &["no streams (not offered)"]));
    assert_eq!(refused.limitation, Some(Limitation::NotOffered));
}

#[test]
fn a_note_of_an_unknown_kind_keeps_its_whole_text() {
    let mut stored = violation();
    stored["notes"] = json!(["not tested: a", "later: b"]);
    stored["typed_notes"] = json!([{"kind": "not-tested", "text": "a"}, {"kind": "later", "text": "b"}]);
    let results = read(stored);

    assert_eq!(results.notes[0].kind, NoteKind::NotTested);
    assert_eq!(results.note_texts(), ["not tested: a", "later: b"]);
}

#[test]
fn what_was_read_is_written_unchanged() {
    let stored = violation();
    let results = read(stored.clone());
    assert_eq!(Vec::from_iter(results.checks["linearizable"].stats.keys()), ["keys"]);

    let written = json!(results);
    assert_eq!(written["checks"]["linearizable"]["stats"], stored["checks"]["linearizable"]["stats"]);
    assert_eq!(written["reasons"], stored["reasons"]);
    assert_eq!(read(written), results);
}
