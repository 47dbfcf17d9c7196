//! One reason why a verdict is not `pass`.

use serde::{Deserialize, Serialize};

use super::Verdict;

/// One reason why a verdict is not `pass`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Reason {
    /// The verdict that this reason leads to.
    pub verdict: Verdict,
    /// The name of the anomaly that this reason reports. Absent if it is not about a finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub anomaly: Option<String>,
    /// The workload that it concerns, unless that is the first or only one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload: Option<String>,
    /// The explanation.
    pub text: String,
    /// Whether it only concerns a step after the load, and so leaves the run's final reads and figures valid.
    #[serde(skip)]
    pub is_after_load: bool,
}

impl Reason {
    #[must_use]
    pub fn new(verdict: Verdict, text: impl Into<String>) -> Self {
        Self { verdict, anomaly: None, workload: None, text: text.into(), is_after_load: false }
    }

    /// Whether the reason is that a check could not decide. No other reason for `unknown` begins with these words.
    pub(crate) fn is_undecided_check(&self) -> bool {
        self.verdict == Verdict::Unknown && self.text.starts_with("the check ")
    }

    /// A failure around the system under test.
    #[must_use]
    pub fn environment(text: impl Into<String>) -> Self {
        Self::new(Verdict::Environment, text)
    }

    /// Something that the test needs and the system does not offer.
    #[must_use]
    pub fn usage(text: impl Into<String>) -> Self {
        Self::new(Verdict::Usage, text)
    }

    /// A defect of growler.
    #[must_use]
    pub fn internal(text: impl Into<String>) -> Self {
        Self::new(Verdict::Internal, text)
    }

    /// The failure of a step after the load, such as writing the report.
    #[must_use]
    pub fn after_load(verdict: Verdict, text: impl Into<String>) -> Self {
        Self { is_after_load: true, ..Self::new(verdict, text) }
    }

    pub(crate) fn of_anomaly(name: &str, text: String) -> Self {
        Self { anomaly: Some(name.to_owned()), ..Self::new(Verdict::Violation, text) }
    }
}

impl Verdict {
    /// The verdict that outranks the others among `reasons`, or `pass` if there are none.
    #[must_use]
    pub fn of(reasons: &[Reason]) -> Self {
        reasons.iter().fold(Self::Pass, |verdict, reason| verdict.combine(reason.verdict))
    }

    /// That verdict, and the others among `reasons`.
    pub(crate) fn with_outranked(reasons: &[Reason]) -> (Self, Vec<Self>) {
        let verdict = Self::of(reasons);
        let is_outranked =
            |other: &Self| *other != verdict && reasons.iter().any(|reason| reason.verdict == *other);
        (verdict, Self::ALL.into_iter().filter(is_outranked).collect())
    }
}
