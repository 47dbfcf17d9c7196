//! The properties of a finding that a verdict depends on.
//!
//! A finding's `also_fits` lists the other anomalies that would explain the same responses. *Lag* means that reads were stale,
//! and a *loss* that a write is gone for good.

use super::facts::isolation::IsolationFacts;
use super::facts::object::ObjectFacts;
use super::{Facts, Finding, Severity, Verification};
use crate::anomaly::{PHANTOM_VALUE, STALE_READ};

/// The properties that decide a finding's effect on the verdict. Findings with equal classes have the same effect, whichever
/// anomalies `--allow` permits. So a shortened list of findings must keep one of each class.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FindingClass {
    names: Vec<String>,
    is_undiagnosed: bool,
    unproven_loss: Option<String>,
    is_refuted: bool,
}

impl FindingClass {
    /// The class of this finding.
    #[must_use]
    pub fn of(finding: &Finding) -> Self {
        Self {
            names: finding.names().map(str::to_owned).collect(),
            is_undiagnosed: finding.undiagnosed,
            unproven_loss: unproven_loss(finding).map(str::to_owned),
            is_refuted: finding.verification == Verification::Refuted,
        }
    }
}

/// The reason that is reported when a finding with an [`unproven_loss`] leaves the result undecided.
pub(crate) const LAG_OR_LOSS: &str =
    "only a final read can tell whether a missed write is lost or late, and none follows it";

/// If the history cannot tell whether the finding is a loss or only lag, the name that it would have as a loss.
/// Otherwise None.
pub(crate) fn unproven_loss(finding: &Finding) -> Option<&str> {
    match &finding.diagnosis {
        Facts::Object(ObjectFacts::MissedWithinLag { loss, .. }) => return loss.as_deref(),
        Facts::Object(ObjectFacts::MissedUnderFault { loss, .. }) => return Some(loss),
        _ => {}
    }
    let lag_fits = finding.also_fits.iter().any(|name| name == STALE_READ);
    (lag_fits && is_lasting(finding.name()) && !is_lag(finding)).then(|| finding.name())
}

/// Whether the finding is a stale read. In a history of transactions, that may be named after the dependency cycle that
/// it closes, with `stale-read` in `also_fits`.
pub(crate) fn is_lag(finding: &Finding) -> bool {
    let is_cycle = matches!(finding.facts, Facts::Isolation(IsolationFacts::DependencyCycle { .. }));
    finding.name() == STALE_READ || (is_cycle && finding.also_fits.iter().any(|name| name == STALE_READ))
}

/// Whether the anomaly with this name means that the stored state has changed for good: its severity is at least `Corrupt`, and
/// it is not `phantom-value`.
pub(crate) fn is_lasting(name: &str) -> bool {
    Severity::of(name) >= Severity::Corrupt && name != PHANTOM_VALUE
}
