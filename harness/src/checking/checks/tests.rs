//! Checks that lie or break, and what becomes of the verdict.

use growler_checker::finding::{Facts, Finding};
use growler_checker::history::{Event, HistoryBuilder};
use growler_checker::linearizability::Linearizable;
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Anomaly, Check, Report, Validity};
use growler_results::judge::{Checked, judge_findings};
use growler_results::verdict::{Expectations, OpCounts, Results, Verdict};

use super::*;

/// The real check, whose certificates are tampered with.
struct Tampered(fn(&mut Vec<Anomaly>));

impl Check for Tampered {
    fn name(&self) -> &'static str {
        "linearizable"
    }

    fn check(&self, history: &History<'_>, budget: &Budget, _: &Interim<'_>) -> Report {
        let mut report = Linearizable::cas_register().check(history, budget, &Interim::default());
        let mut anomalies = report.findings.iter().map(|finding| finding.anomaly.clone()).collect();
        self.0(&mut anomalies);
        report.findings =
            anomalies.into_iter().map(|anomaly| Finding::of(anomaly, Facts::Unstated)).collect();
        report
    }
}

struct Broken;

impl Check for Broken {
    fn name(&self) -> &'static str {
        "sessions"
    }

    fn check(&self, history: &History<'_>, _: &Budget, _: &Interim<'_>) -> Report {
        panic!("{} events are too many", history.events().len())
    }
}

/// A stale read on each of two keys.
fn history() -> Vec<Event> {
    let stale = |history: HistoryBuilder, key: &str| {
        history.on(key).write(0, 1).write(0, 2).read(1, 2).read(1, 1).read(0, 2)
    };
    stale(stale(HistoryBuilder::new(), "a"), "b").events()
}

/// What the checks say of a history of this model.
fn run_checks(checks: Vec<Box<dyn Check>>, model: &str) -> Evaluation {
    let history = Box::leak(Box::new(History::new(history().leak()).unwrap()));
    let plan = Plan::of_checks(model, "linearizable", checks, history, false);
    let checks = Checks { plan, history, file: "kept.jsonl".into(), long: None, memory: None };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    runtime.block_on(checks.run(std::future::pending(), |_| ()))
}

fn judged(checks: Vec<Box<dyn Check>>, expectations: Expectations) -> Results {
    let (evaluation, stats) = (run_checks(checks, "cas-register"), OpCounts::of(&history()));
    let checked = Checked { evaluation, expectations, outcomes: stats.into(), ..Checked::default() };
    judge_findings(&checked, None).results(None)
}

fn tampered(tamper: fn(&mut Vec<Anomaly>)) -> Results {
    judged(vec![Box::new(Tampered(tamper))], Expectations::default())
}

#[test]
fn right_certificates_are_violations() {
    let results = tampered(|_| {});
    assert_eq!(results.verdict, Verdict::Violation);
    assert_eq!(results.reasons.len(), 1, "{:?}", results.reasons);
    let stats = &results.checks["linearizable"].stats;
    assert_eq!((&stats["certificates_confirmed"], &stats["certificates_undecided"]), (&2.into(), &0.into()));
}

#[test]
fn certificates_that_prove_nothing_are_a_defect_of_growler() {
    let results = tampered(|anomalies| anomalies.iter_mut().for_each(|anomaly| anomaly.ops.truncate(1)));
    assert_eq!(results.verdict, Verdict::Internal);
    assert_eq!(results.verdict.exit_code(), 255);
    let [first, _] = &results.reason_texts()[..] else { panic!("{:?}", results.reasons) };
    for said in ["on key a", "proves nothing", "bug in growler", "report", "kept.jsonl"] {
        assert!(first.contains(said), "{first}");
    }
    assert_eq!(results.checks["linearizable"].valid, Validity::Invalid, "the checker's own answer stays");
}

#[test]
fn one_proven_violation_is_enough_and_the_defect_is_reported_beside_it() {
    let results = tampered(|anomalies| anomalies[0].ops.truncate(1));
    assert_eq!(results.verdict, Verdict::Violation);
    let [violation, defect] = &results.reason_texts()[..] else { panic!("{:?}", results.reasons) };
    assert!(!violation.contains("more)"), "what is not proven is not counted: {violation}");
    assert!(defect.contains("on key a") && defect.contains("bug in growler"), "{defect}");
}

#[test]
fn a_member_too_many_proves_no_less() {
    let results = tampered(|anomalies| {
        anomalies.truncate(1);
        anomalies[0].ops = vec![0, 2, 4, 6, 8];
    });
    assert_eq!(results.verdict, Verdict::Violation);
    assert!(results.reasons[1].text.contains("not needed"), "{:?}", results.reasons);
}

#[test]
fn nothing_excuses_a_wrong_certificate() {
    let check =
        || Box::new(Tampered(|anomalies| anomalies.iter_mut().for_each(|anomaly| anomaly.ops = vec![1])));
    let named = vec!["nonlinearizable".to_owned()];
    let allowed = Expectations { allow: named.clone(), expect: Vec::new() };
    let expected = Expectations { allow: Vec::new(), expect: named };
    assert_eq!(judged(vec![check()], allowed).verdict, Verdict::Internal);
    assert_eq!(judged(vec![check()], expected).verdict, Verdict::Internal);
}

#[test]
fn a_check_that_panics_is_a_defect_and_stops_no_other() {
    let broken = judged(vec![Box::new(Broken)], Expectations::default());
    assert_eq!(broken.verdict, Verdict::Internal);
    assert!(broken.reasons[0].text.contains("20 events are too many"), "{:?}", broken.reasons);
    let both = judged(vec![Box::new(Broken), Box::new(Tampered(|_| {}))], Expectations::default());
    assert_eq!(both.verdict, Verdict::Violation);
    assert_eq!(both.checks.len(), 2);
}

#[test]
fn many_wrong_certificates_are_counted() {
    let results = tampered(|anomalies| {
        let one = Anomaly { ops: vec![1], ..anomalies[0].clone() };
        *anomalies = vec![one; 9];
    });
    assert_eq!(results.verdict, Verdict::Internal);
    assert_eq!(results.reasons.len(), 4);
    assert!(results.reasons[3].text.contains("6 more"), "{:?}", results.reasons);
}

#[test]
fn a_violation_that_is_not_confirmed_stands_and_says_why() {
    let check: Box<dyn Check> = Box::new(Tampered(|_| {}));
    let checked = run_checks(vec![check], "a model without a verifier");
    let found = &checked.reports["linearizable"];
    assert_eq!(found.stats["certificates_undecided"], 2);
    for anomaly in found.findings.iter().map(|finding| &finding.anomaly) {
        let remark = "This is not confirmed: there is no verifier for this model.";
        assert!(anomaly.explanation.ends_with(remark), "{}", anomaly.explanation);
    }
    assert!(checked.remarks[0].text.contains("2 of 2"), "{:?}", checked.remarks);
    assert!(checked.findings().count() == 2 && checked.defects.is_empty());
}

#[test]
fn what_no_verifier_looks_at_is_reported_as_unconfirmed() {
    let checked = run_checks(growler_checker::checks_for("register", "sessions").unwrap(), "register");
    assert!(checked.findings().count() > 0 && checked.findings().all(|finding| finding.check == "sessions"));
    let remarks: Vec<_> = checked.remarks.iter().map(Note::to_string).collect();
    assert_eq!(remarks, ["not confirmed: the check sessions has no independent verifier"]);
}
