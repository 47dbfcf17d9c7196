//! Why a workload cannot run although nothing is wrong with the server or the options.

use std::collections::BTreeMap;

use parking_lot::Mutex;

/// Why a workload cannot run although nothing is wrong with the server or the options.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Limitation {
    /// The server states that it lacks the feature.
    NotOffered,
    /// The existing table does not suit this workload, or items expire too slowly for a run.
    Untestable,
}

impl Limitation {
    /// The limitation that this message names at its end, if any. Runs of earlier releases record it only there.
    #[must_use]
    pub fn of(message: &str) -> Option<Self> {
        [Self::NotOffered, Self::Untestable].into_iter().find(|kind| message.ends_with(kind.suffix()))
    }

    fn suffix(self) -> &'static str {
        match self {
            Self::NotOffered => " (not offered)",
            Self::Untestable => " (cannot be tested here)",
        }
    }
}

/// The limitation of each error of a set-up. The released error type has no field for it, and a set-up may try alternatives,
/// so the error that it returns need not be the last.
#[derive(Debug, Default)]
pub(crate) struct Limitations(Mutex<BTreeMap<String, Limitation>>);

impl Limitations {
    /// Returns the reason as the error states it.
    pub(crate) fn record(&self, limitation: Limitation, reason: &str) -> String {
        let reason = format!("{reason}{}", limitation.suffix());
        self.0.lock().insert(reason.clone(), limitation);
        reason
    }

    pub(crate) fn take(&self) -> BTreeMap<String, Limitation> {
        std::mem::take(&mut self.0.lock())
    }
}
