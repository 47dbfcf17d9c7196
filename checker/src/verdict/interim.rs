//! The findings of a check that is still running, so that they can be reported even if a time limit cuts the check
//! short.

use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use super::cases::Cases;
use super::features::FeatureSupport;
use super::summands::Summands;
use crate::finding::Finding;

/// Receives the findings of a running check, from any thread, and tells the check which of them fail the run.
///
/// It keeps one finding of each name, which is all that a verdict needs. The default keeps nothing, and asks for all findings.
#[derive(Default)]
pub struct Interim<'a> {
    findings: Mutex<Vec<Finding>>,
    publish: Option<Publish<'a>>,
    fails: Option<Fails<'a>>,
    /// The outcomes of the history's cases, if it has any.
    pub(crate) cases: OnceLock<Cases>,
    /// The optional features that the workload has tried.
    pub(crate) features: OnceLock<FeatureSupport>,
    /// The data needed to merge the check's report with its reports on other batches of keys.
    pub(crate) summands: OnceLock<Summands>,
}

type Publish<'a> = &'a (dyn Fn(&[Finding]) + Sync);
type Fails<'a> = &'a (dyn Fn(&Finding) -> bool + Sync);

impl<'a> Interim<'a> {
    /// An `Interim` that calls `publish` with all its findings whenever one is added.
    pub(crate) fn new(publish: Publish<'a>) -> Self {
        Self { publish: Some(publish), ..Self::default() }
    }

    /// The same `Interim`, which answers [`Self::fails`] with `fails`.
    pub(crate) fn failing(self, fails: Fails<'a>) -> Self {
        Self { fails: Some(fails), ..self }
    }

    /// Whether `finding` is certain to fail the run, whatever name it ends up with, so that further findings matter little.
    pub(crate) fn fails(&self, finding: &Finding) -> bool {
        self.fails.is_some_and(|fails| fails(finding))
    }

    /// Publishes a provisional finding as soon as a violation is known, before its proof is shrunk and its cause named.
    /// `plain` builds the finding, and is called only if there is a publisher and no finding yet.
    pub(crate) fn refuted(&self, plain: impl FnOnce() -> Finding) {
        let Some(publish) = self.publish else { return };
        let mut findings = self.lock();
        if findings.is_empty() {
            findings.push(Finding { undiagnosed: true, ..plain() });
            publish(&findings);
        }
    }

    /// Publishes a finished finding, unless one of the same name is already known. It replaces any undiagnosed one, such as the
    /// provisional finding from `refuted`. Does nothing without a publisher.
    pub(crate) fn found(&self, finding: &Finding) {
        let Some(publish) = self.publish else { return };
        let mut findings = self.lock();
        findings.retain(|earlier| !earlier.undiagnosed);
        if findings.iter().all(|earlier| earlier.name() != finding.name()) {
            findings.push(finding.clone());
            publish(&findings);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Finding>> {
        self.findings.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
