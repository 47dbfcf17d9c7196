//! What a baseline and the command line tell the workload `api` about its cases.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::internal::api::FailureRecord;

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
    /// Only this case runs, even if it is skipped, and then the load ends.
    pub only: Option<String>,
    /// Whether a baseline will record the run. It then tries the suspects, and hazards that are not yet recorded.
    pub is_recording: bool,
}
