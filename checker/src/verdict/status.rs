//! How a check ended. [`Validity`] alone does not say, because it is also `Valid` for a check that examined nothing.

use super::{Report, Validity};

/// How a check ended. Only one that passed may be shown as valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CheckStatus<'c> {
    /// It examined responses, and all were right.
    Passed,
    /// It found a violation.
    Failed,
    /// It could not decide.
    Undecided,
    /// It could not have failed, for this reason.
    NotExamined(&'c str),
}

impl<'c> CheckStatus<'c> {
    /// The status of a report. A valid one is `NotExamined` if it says why it could not have failed, and otherwise `Passed`.
    #[must_use]
    pub fn of(report: &'c Report) -> Self {
        match (report.valid, report.unchecked.as_deref()) {
            (Validity::Invalid, _) => Self::Failed,
            (Validity::Unknown, _) => Self::Undecided,
            (Validity::Valid, Some(why)) => Self::NotExamined(why),
            (Validity::Valid, None) => Self::Passed,
        }
    }
}
