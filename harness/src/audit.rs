//! `growler audit`: which of DynamoDB's guarantees does a system keep?
//!
//! An audit is a suite ([`crate::suite`]) with one run for each guarantee. [`growler_workloads::audit`] lists the guarantees and
//! decides which of them a finding breaks.

mod expectation;
mod outcome;
mod summary;

use std::path::Path;
use std::time::Duration;

use growler_results::audit::{Audit, AuditFile};
use growler_results::suite::SuiteFile;
use growler_results::verdict::Verdict;
use growler_workloads::audit::{GUARANTEES, Guarantee};

use outcome::Outcome;

/// The time of a run outside its load: set-up, recovery, final reads and checks.
const OVERHEAD: Duration = Duration::from_secs(12);

/// The shortest load that can show anything.
const MIN_LOAD: Duration = Duration::from_secs(15);

/// Concurrent runs: each has its own system, or mostly waits for a shared one.
pub(crate) const PARALLEL: u32 = 2;

/// The suite file of an audit that takes about `time`. `options` are those of every run, as TOML.
pub(crate) fn suite(time: Duration, parallel: u32, options: &str) -> String {
    let rounds = u32::try_from(GUARANTEES.len()).unwrap_or(1).div_ceil(parallel);
    let load = (time / rounds).saturating_sub(OVERHEAD).max(MIN_LOAD);
    let row = |guarantee: &Guarantee| {
        let name = guarantee.workload;
        format!("[[test]]\nname = \"{name}\"\noptions = {{ workload = \"{name}\" }}\n")
    };
    let rows: String = GUARANTEES.iter().map(row).collect();
    format!(
        "name = \"audit\"\nparallel = {parallel}\n[defaults]\ntime = \"{}s\"\n{options}{rows}",
        load.as_secs()
    )
}

/// Evaluates the finished suite in `directory`. Findings that the `earlier` audit covers do not fail it.
pub(crate) fn evaluate(
    suite: &SuiteFile,
    target: String,
    directory: &Path,
    earlier: Option<&Audit>,
) -> Audit {
    let read = |guarantee: &'static Guarantee| {
        let row = suite.rows.iter().find(|row| row.name == guarantee.workload);
        Outcome::read(guarantee, row.and_then(|row| row.runs.first()).cloned().unwrap_or_default(), directory)
    };
    let outcomes: Vec<_> = GUARANTEES.iter().map(read).collect();
    let mut findings = outcome::findings(&outcomes);
    if let Some(earlier) = earlier {
        expectation::mark_known(&mut findings, earlier);
    }
    let verdict =
        if findings.iter().all(|finding| finding.known) { Verdict::Pass } else { Verdict::Violation };
    let mut audit = Audit::from(AuditFile {
        verdict: outcomes.iter().map(Outcome::verdict).fold(verdict, Verdict::combine),
        target,
        started: suite.started.clone(),
        command: suite.command.clone(),
        promises: outcomes.iter().map(|outcome| summary::row(outcome, &findings)).collect(),
    });
    audit.causes = summary::causes(&findings, &audit.table.promises);
    for Outcome { guarantee, results, .. } in outcomes {
        let notes = results.map(|results| results.notes).filter(|notes| !notes.is_empty());
        audit.notes.extend(notes.map(|notes| (guarantee.workload.to_owned(), notes)));
    }
    audit
}

#[cfg(test)]
mod tests;
