//! Keeps a command that fails by itself from ending with a confirmed finding.
//!
//! A few failures in a row are good evidence only if the command otherwise passes, and that shows only over many runs.

use growler_results::internal::FindingStatus;

use super::super::gate::Gate;
use super::super::runner::Stop;
use super::{Finding, Oracle};

/// With fewer passing runs, the command may just fail often.
const PASSES_MIN: u32 = 10;
/// The further failures in a row that a finding needs once the command has proved flaky.
const FLAKY_REPEATS: u32 = 10;

/// Whether it would fail the test or enter the baseline, on the evidence of a few runs.
fn needs_proof(finding: &Finding, gate: &Gate) -> bool {
    let matters = !finding.is_allowed(gate) || finding.is_recorded(gate);
    matters && finding.status == FindingStatus::Confirmed && finding.with.failed <= FLAKY_REPEATS
}

fn is_flaky(findings: &[Finding]) -> bool {
    findings.iter().any(|finding| finding.status == FindingStatus::Flaky)
}

/// After a short search with a violation, runs the command without deviations until enough runs have passed.
pub(super) fn add_controls(
    findings: &mut Vec<Finding>,
    gate: &Gate,
    passes: u32,
    oracle: Oracle<'_>,
) -> Result<(), Stop> {
    if is_flaky(findings) || !findings.iter().any(|finding| needs_proof(finding, gate)) {
        return Ok(());
    }

    for _ in passes..PASSES_MIN {
        let control = oracle(&[])?;
        if control.has_failed() {
            findings.push(Finding::new(control));
            break;
        }
    }
    Ok(())
}

/// If the command is flaky, withdraws each violation until it has been repeated many more times.
pub(super) fn recheck_if_flaky(
    findings: &mut [Finding],
    gate: &Gate,
    oracle: Oracle<'_>,
) -> Result<(), Stop> {
    if !is_flaky(findings) {
        return Ok(());
    }

    let mut violations: Vec<_> = findings.iter_mut().filter(|finding| needs_proof(finding, gate)).collect();
    for finding in &mut violations {
        finding.status = FindingStatus::Unfinished;
    }
    for finding in violations {
        finding.status = recheck(finding, gate, oracle)?;
    }
    Ok(())
}

fn recheck(finding: &mut Finding, gate: &Gate, oracle: Oracle<'_>) -> Result<FindingStatus, Stop> {
    for _ in 0..FLAKY_REPEATS {
        let run = oracle(&finding.run.rules())?;
        finding.with.runs += 1;
        if !run.has_failed() || gate.expects(&run) || run.journal.applied.is_empty() {
            return Ok(FindingStatus::Flaky);
        }
        finding.with.failed += 1;
    }
    Ok(FindingStatus::Confirmed)
}
