//! Decides which anomalies `--allow` and `--expect` keep from failing a test.
//!
//! Both match a finding's name and its more general names, but not its alternative causes (`also_fits`). The responses that an
//! allowed anomaly explains are excluded, and the rest is checked again. Allowing too much makes a run `vacuous`.

use growler_checker::anomaly::admits;
use growler_checker::finding::{Finding, Verification};

/// The names of the anomalies that were given with `--allow` and `--expect`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Expectations {
    /// Known anomalies, which are reported but do not fail the test.
    pub allow: Vec<String>,
    /// At least one of these must be found.
    pub expect: Vec<String>,
}

impl Expectations {
    /// Whether this anomaly, or a more general one, is allowed or expected.
    #[must_use]
    pub fn permit(&self, anomaly: &str) -> bool {
        matches(&self.allow, anomaly) || self.expects(anomaly)
    }

    pub(crate) fn expects(&self, anomaly: &str) -> bool {
        matches(&self.expect, anomaly)
    }

    /// Whether a finding is allowed or expected, or accepted by `--baseline`. Its alternative causes (`also_fits`) do not count.
    pub(crate) fn permit_finding(&self, finding: &Finding) -> bool {
        finding.passes_baseline() || finding.names().any(|name| self.permit(name))
    }

    /// Whether a finding is a violation: none of `--allow`, `--expect` and `--baseline` accepts it, and no verifier rejected its
    /// counterexample.
    pub(crate) fn forbid(&self, finding: &Finding) -> bool {
        finding.verification != Verification::Refuted && !self.permit_finding(finding)
    }
}

fn matches(names: &[String], anomaly: &str) -> bool {
    names.iter().any(|name| name == anomaly || admits(name, anomaly))
}
