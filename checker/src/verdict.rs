//! The results of checks, and how they combine.
//!
//! A check is a pure function of a history and a budget ([`Check`]). Its [`Report`] is valid, invalid or unknown. An
//! invalid one carries findings: each has a name, the operations that prove it, and an explanation.

pub mod cases;
pub mod collector;
mod facets;
pub mod features;
pub mod interim;
pub(crate) mod naming_share;
mod reach;
mod report;
#[cfg(feature = "schema")]
pub(crate) mod schema;
pub mod stats;
pub mod status;
pub(crate) mod summands;
mod unlisted;

pub use facets::{Facets, Share};
use interim::Interim;
pub use reach::Reach;
pub use report::Report;
pub(crate) use report::Usage;
use serde::{Deserialize, Serialize};
use serde_json::Value;
pub use unlisted::UnlistedOrigins;

pub use crate::anomaly::{Anomaly, Dropped, Facet, Precedence};
use crate::history::{Event, History};
use crate::sensitivity::{Sensitivity, SensitivityPlan};

/// The outcome of a check. When outcomes are combined, the greatest wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Validity {
    /// The guarantee held.
    Valid,
    /// The check could not decide within its budget.
    Unknown,
    /// The guarantee was violated, and there is a proof.
    Invalid,
}

impl Serialize for Validity {
    fn serialize<S: serde::Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Valid => s.serialize_bool(true),
            Self::Invalid => s.serialize_bool(false),
            Self::Unknown => s.serialize_str("unknown"),
        }
    }
}

impl<'de> Deserialize<'de> for Validity {
    fn deserialize<D: serde::Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        match Value::deserialize(d)? {
            Value::Bool(true) => Ok(Self::Valid),
            Value::Bool(false) => Ok(Self::Invalid),
            Value::String(s) if s == "unknown" => Ok(Self::Unknown),
            other => {
                Err(serde::de::Error::custom(format!("expected true, false or \"unknown\", got {other}")))
            }
        }
    }
}

/// How much work a check may do before it returns *unknown*.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budget {
    /// Search steps over the whole history, split over its keys deterministically.
    pub steps: u64,
    /// Bytes of live search state.
    pub bytes: u64,
}

impl Default for Budget {
    fn default() -> Self {
        Self { steps: 200_000_000, bytes: 2 << 30 }
    }
}

impl Budget {
    /// Gives `work` a budget of its own with at most `steps` of these steps, and deducts those that it takes.
    pub(crate) fn lend<T>(&mut self, steps: u64, work: impl FnOnce(&mut Self) -> T) -> T {
        let mut share = Self { steps: steps.min(self.steps), ..*self };
        self.steps -= share.steps;
        let result = work(&mut share);
        self.steps += share.steps;
        result
    }
}

/// Checks a history against one consistency property.
pub trait Check: Send + Sync {
    /// The name under `checks` in `results.json`, for instance `linearizable`.
    fn name(&self) -> &'static str;

    /// Checks a history. Pure: the same history, budget and accepted anomalies give the same report. Its findings are not yet verified or put into
    /// words: [`evaluate`](crate::evaluate) does that.
    ///
    /// A check that keeps working after its first violation also passes its findings to `interim` as it makes them, for a
    /// caller that may stop waiting.
    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report;

    /// Measures this check's sensitivity: for each kind of mutation (a simulated defect, such as a lost write), how many it
    /// detects when each is injected into its own copy of a valid history. Pure, like [`Check::check`]. `None` if the check
    /// defines no mutations, as by default, or the history does not fit its model.
    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        let _ = (history, plan);
        None
    }
}

/// What `check` makes of `events`, such as a mutated copy of a history. Unknown if they are not a well-formed history.
pub(crate) fn validity_of(check: &dyn Check, events: &[Event], budget: &Budget) -> Validity {
    let validity = |history| check.check(&history, budget, &Interim::default()).valid;
    History::new(events).map_or(Validity::Unknown, validity)
}
