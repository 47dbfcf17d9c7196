//! What a verdict depends on in a finding.

use super::facts::isolation::IsolationFacts;
use super::{Facts, Finding, Severity, Verification};
use crate::anomaly::{PHANTOM_VALUE, STALE_READ};

/// Findings of one class have the same effect on every verdict, whatever is allowed. A shortened list keeps one of each.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FindingClass {
    names: Vec<String>,
    is_undiagnosed: bool,
    is_unproven_loss: bool,
    is_refuted: bool,
}

impl FindingClass {
    /// The class of this finding.
    #[must_use]
    pub fn of(finding: &Finding) -> Self {
        Self {
            names: finding.names().map(str::to_owned).collect(),
            is_undiagnosed: finding.undiagnosed,
            is_unproven_loss: is_unproven_loss(finding),
            is_refuted: finding.verification == Verification::Refuted,
        }
    }
}

/// Whether a finding is named after a loss, although its reads may only lag.
pub(crate) fn is_unproven_loss(finding: &Finding) -> bool {
    is_lasting(finding.name()) && !is_lag(finding) && finding.also_fits.iter().any(|name| name == STALE_READ)
}

/// Transactions name a stale read after the cycle that it closes.
pub(crate) fn is_lag(finding: &Finding) -> bool {
    let is_cycle = matches!(finding.facts, Facts::Isolation(IsolationFacts::DependencyCycle { .. }));
    finding.name() == STALE_READ || (is_cycle && finding.also_fits.iter().any(|name| name == STALE_READ))
}

/// Whether an anomaly says that the stored state has changed for good.
pub(crate) fn is_lasting(name: &str) -> bool {
    Severity::of(name) >= Severity::Corrupt && name != PHANTOM_VALUE
}
