//! The baseline of an audit. Each run compares and updates its own part; this is what only the whole audit knows.
//!
//! A selected guarantee that the baseline has must still be offered and testable, until an update removes it.

use std::collections::BTreeMap;
use std::path::Path;

use growler_results::baseline::Record;
use growler_results::files::audit::Audit;
use growler_results::files::baseline_file::BaselineFile;
use growler_results::files::run::RunError;
use growler_results::verdict::Verdict;

use super::outcome::Outcome;

/// What the runs that can be trusted add to the `given` baseline, for `audit.json`.
pub(super) fn records(outcomes: &[Outcome], given: Option<&BaselineFile>) -> BTreeMap<String, Record> {
    let mut records = given.map(|file| file.workloads.clone()).unwrap_or_default();
    for outcome in outcomes {
        let workload = outcome.guarantee.workload;
        if outcome.limitation().is_some() {
            records.remove(workload);
        } else if let Some(observed) = trusted_record(outcome) {
            records.entry(workload.to_owned()).or_default().absorb(observed);
        }
    }
    records
}

fn trusted_record(outcome: &Outcome) -> Option<&Record> {
    let results = outcome.results.as_ref()?;
    let troubles = [Verdict::Environment, Verdict::Interrupted, Verdict::Usage, Verdict::Internal];
    let is_troubled = troubles.into_iter().any(|verdict| results.applies(verdict));

    // Each case is decided by itself.
    let is_decided = matches!(results.verdict, Verdict::Pass | Verdict::Violation)
        || !results.observed.recorded.is_empty();
    (is_decided && !is_troubled).then_some(&results.observed)
}

/// Ends an update: removes the workloads that the server no longer offers, which later audits would still demand.
pub(crate) fn forget_unoffered(path: &Path, given: &BaselineFile, audit: &Audit) -> Result<(), RunError> {
    let Some(offered) = audit.baseline.as_ref().filter(|_| audit.verdict == Verdict::Pass) else {
        return Ok(());
    };

    BaselineFile::update(path, |file| {
        file.workloads.retain(|name, _| offered.contains_key(name) || !given.workloads.contains_key(name));
    })
}
