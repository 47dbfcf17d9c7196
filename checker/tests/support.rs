//! Runs a single check on a list of events, without the verification and diagnosis that `evaluate` adds.

use growler_checker::history::{Event, History};
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Anomaly, Budget, Check, Report};

pub(crate) trait CheckEvents: Check {
    /// The check's report, with its findings put into words.
    #[track_caller]
    fn report(&self, events: &[Event], budget: &Budget) -> Report {
        let history = History::new(events).expect("the events are a well-formed history");
        let mut report = self.check(&history, budget, &Interim::default());
        report.explain(&history);
        report
    }
}

impl<C: Check + ?Sized> CheckEvents for C {}

pub(crate) trait Anomalies {
    /// The anomaly of each finding, as the verifiers take them.
    fn anomalies(&self) -> Vec<Anomaly>;
}

impl Anomalies for Report {
    fn anomalies(&self) -> Vec<Anomaly> {
        self.findings.iter().map(|finding| finding.anomaly.clone()).collect()
    }
}
