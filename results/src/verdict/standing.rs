//! Whether a finding fails the command, and the label that reports show beside its name.

use growler_checker::finding::BaselineStatus;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Standing {
    /// Nothing allows it, and there is no baseline.
    #[default]
    Forbidden,
    /// It is allowed or expected.
    Allowed,
    /// How it compares with the baseline.
    Baseline(BaselineStatus),
    /// `growler app` has just written it to the baseline.
    Recorded,
}

impl Standing {
    /// Classifies a finding as forbidden, allowed, or by its baseline status. If the baseline accepts it and it is also allowed,
    /// the baseline's status wins, because it is more informative.
    pub(crate) fn of(baseline: Option<BaselineStatus>, is_allowed: bool) -> Self {
        let standing = baseline.map_or(Self::Forbidden, Self::Baseline);
        if is_allowed && !standing.is_accepted() { Self::Allowed } else { standing }
    }

    /// Whether the finding does not affect the verdict: it is neither forbidden nor new compared with the baseline.
    pub(crate) fn is_accepted(self) -> bool {
        !matches!(self, Self::Forbidden | Self::Baseline(BaselineStatus::New))
    }

    pub(crate) fn is_from_baseline(self) -> bool {
        matches!(self, Self::Baseline(_))
    }

    pub(crate) fn label(self) -> Option<&'static str> {
        match self {
            Self::Forbidden => None,
            Self::Allowed => Some("allowed"),
            Self::Baseline(status) => Some(status.name()),
            Self::Recorded => Some("recorded"),
        }
    }
}
