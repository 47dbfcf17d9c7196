//! What a baseline and the command line tell the workload `api` about its cases.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::api::FailureRecord;

/// Which cases run, and which of their failures are shrunk. By default the sweep runs, and then random cases.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CasePlan {
    /// These run first, beyond the end of the load if need be, but never beyond a cap.
    pub recorded: BTreeSet<String>,
    /// A case that fails in this way again is not shrunk.
    pub known: BTreeMap<String, FailureRecord>,
    /// These never run.
    pub skipped: BTreeSet<String>,
    /// One of these may have crashed the server. They run alone, after the others.
    pub suspects: BTreeSet<String>,
    /// The optional features that the baseline has as working.
    pub features: BTreeSet<String>,
    /// Only this case runs, even if it is skipped, and then the load ends.
    pub only: Option<String>,
    /// Only these cases of the sweep run, and then the load ends.
    pub selected: Option<BTreeSet<String>>,
    /// Whether the run sends nothing beyond the `recorded` cases, since no other could change its verdict.
    pub has_only_recorded: bool,
    /// What ends the run.
    pub extent: Extent,
    /// Whether a baseline will record the run. It then tries the suspects, and hazards that are not yet recorded.
    pub is_recording: bool,
    /// Whether it updates the baseline that `recorded` comes from.
    pub is_update: bool,
    /// Whether `--case` names the hazards, which are the cases that are known to crash servers.
    pub requests_hazards: bool,
    /// Whether growler runs all the nodes, so that a crash harms nobody.
    pub owns_nodes: bool,
    /// The most requests in flight, if the user has said so.
    pub concurrency: Option<usize>,
}

impl CasePlan {
    /// Whether the run may send hazards. A server on this machine may also hold its user's data, or be a tunnel to a shared one.
    #[must_use]
    pub fn allows_hazards(&self) -> bool {
        self.owns_nodes || self.requests_hazards
    }
}

/// What ends a run of cases.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Extent {
    /// Its time, or a cap.
    #[default]
    Timed,
    /// Its last case, or a cap.
    Capped,
    /// Its last case.
    Whole,
}
