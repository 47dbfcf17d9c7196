//! A violation outlasts every limit, and shrinking its proof stays cheap.

use growler_checker::evaluation::{Finished, Obstacle, Plan, Progress, obstacles};
use growler_checker::finding::Finding;
use growler_checker::history::{Event, History, HistoryBuilder};
use growler_checker::verdict::Report;
use growler_checker::{Options, anomaly};
use serde_json::json;

use super::support::evaluated;
use crate::support::Anomalies;

/// Keeps what a caller has who stops waiting after the first violation.
#[derive(Default)]
struct FirstRefutation(Option<Report>);

impl Progress for FirstRefutation {
    fn refuted(&mut self, _check: &'static str, report: &dyn Fn() -> Report) {
        self.0.get_or_insert_with(report);
    }

    fn finished(&mut self, _check: &'static str, _outcome: Finished) {}
}

/// A set whose 30 elements are all added, removed and added again, and a read that misses the last add.
fn stale_set() -> Vec<Event> {
    let mut history = HistoryBuilder::new();
    for f in ["add", "remove", "add"] {
        for element in 0..30 {
            history = history.invoke(0, f, element).ok(0, element);
        }
    }
    history.read(0, json!(Vec::from_iter(0..29))).read(0, json!(Vec::from_iter(0..30))).events()
}

#[test]
fn a_refutation_is_reported_before_its_cause() {
    let register = HistoryBuilder::new().write(0, 1).write(0, 2).read(0, 1).events();
    let counter = HistoryBuilder::new().invoke(0, "add", 1).ok(0, 1).read(0, 0).events();
    for events in [register, counter, stale_set()] {
        let history = History::new(&events).unwrap();
        let plan = Plan::new(&history, &Options::default()).unwrap();
        let mut first = FirstRefutation::default();
        plan.run(&history, &mut first);

        let mut evaluation = plan.begin();
        evaluation.finished("linearizable", first.0.unwrap().into());
        assert_eq!(Vec::from_iter(evaluation.findings().map(Finding::name)), ["nonlinearizable"]);
        assert!(matches!(obstacles(&evaluation, &|_| false)[..], [Obstacle::Finding(_)]));

        let narrower = obstacles(&evaluation, &|name| anomaly::admits("stale-read", name));
        assert!(matches!(narrower[..], [Obstacle::UndiagnosedFinding(_)]), "{narrower:?}");
    }
}

#[test]
fn a_stale_read_of_a_set_with_removes_gets_a_minimal_proof_in_few_steps() {
    let evaluation = evaluated("set", "linearizable", &stale_set());
    let result = &evaluation.reports["linearizable"];
    let [found] = &result.anomalies()[..] else { panic!("{result:?}") };
    assert_eq!((found.kind.as_str(), found.ops.len(), found.irreducible), ("stale-read", 2, true));
    assert!(result.stats["certificate_steps"].as_u64().unwrap() < 10_000, "{result:?}");
    assert_eq!(result.stats["certificates_confirmed"], 1);
}

#[test]
fn a_cycle_of_transactions_is_reported_before_its_cause() {
    let mut history = HistoryBuilder::new();
    for steps in [json!([["append", 0, 1]]), json!([["r", 0, null]])] {
        history = history.invoke(0, "txn", steps.clone()).ok(0, steps);
    }
    let events = history.events();
    let history = History::new(&events).unwrap();

    let mut first = FirstRefutation::default();
    Plan::new(&history, &Options::default()).unwrap().run(&history, &mut first);
    assert_eq!(first.0.unwrap().findings[0].anomaly.ops, [0, 2]);
}
