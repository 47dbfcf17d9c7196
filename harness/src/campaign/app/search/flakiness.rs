//! Keeps a test that fails by itself from ending with a confirmed finding.
//!
//! A few failures in a row are good evidence only if the test otherwise passes, and that shows only over many runs.

use growler_results::files::app::FindingStatus;

use super::super::finding::Finding;
use super::super::gate::Gate;
use super::super::runner::Stop;
use super::super::test_report::Test;
use super::experiment::Experiment;

/// With fewer passing runs, the two clean ones included, a test may just fail often.
const PASSES_MIN: u32 = 12;
/// The further failures in a row that a finding needs once the command has proved flaky.
const FLAKY_REPEATS: u32 = 10;

/// The runs without deviations in which a flaky test must fail, for an update to accept it.
const CONTROLS_MAX: u32 = 10;

/// Whether it would fail the test or enter the baseline, on the evidence of a few runs.
fn needs_proof(finding: &Finding, gate: &Gate) -> bool {
    let matters = !finding.is_allowed(gate) || finding.is_recorded(gate);
    matters && finding.status == FindingStatus::Confirmed && finding.with.failed <= FLAKY_REPEATS
}

/// A named test is set aside instead, so this is about the whole command.
fn is_command_flaky(findings: &[Finding]) -> bool {
    findings.iter().any(|finding| finding.status == FindingStatus::Flaky)
}

fn has_reliable_test(finding: &Finding, experiment: &Experiment<'_>) -> bool {
    finding.tests.iter().any(|test| !experiment.roster.is_set_aside(test))
}

fn needs_control(finding: &Finding, experiment: &Experiment<'_>) -> bool {
    let has_passed_often = finding.tests.iter().any(|test| experiment.roster.passes(test) >= PASSES_MIN);
    needs_proof(finding, experiment.gate) && has_reliable_test(finding, experiment) && !has_passed_often
}

/// After a short search with a violation, runs the command without deviations until its tests have passed often enough.
pub(super) fn add_controls(findings: &mut Vec<Finding>, experiment: &mut Experiment<'_>) -> Result<(), Stop> {
    while !is_command_flaky(findings) && findings.iter().any(|finding| needs_control(finding, experiment)) {
        let control = experiment.run(&[])?;
        let failed = experiment.roster.failures(&control);
        if !failed.is_empty() {
            findings.push(Finding::new(control, failed));
        }
    }

    for _ in 0..CONTROLS_MAX {
        if !experiment.gate.is_update || experiment.roster.doubtful_tests().next().is_none() {
            break;
        }
        experiment.run(&[])?;
    }
    Ok(())
}

/// When the search ends, withdraws the confirmation of each finding whose tests have not yet passed often enough.
pub(super) fn unconfirm_without_controls(findings: &mut [Finding], experiment: &Experiment<'_>) {
    for finding in findings.iter_mut().filter(|finding| needs_control(finding, experiment)) {
        finding.status = FindingStatus::Unfinished;
    }
}

/// Takes the tests that are set aside out of the findings. If the whole command is flaky, withdraws each violation until it
/// has been repeated many more times.
pub(super) fn recheck_if_flaky(
    findings: &mut Vec<Finding>,
    experiment: &mut Experiment<'_>,
) -> Result<(), Stop> {
    for finding in findings.iter_mut() {
        finding.tests.retain(|test| !experiment.roster.is_set_aside(test));
    }
    for withdrawn in findings.extract_if(.., |finding| finding.tests.is_empty()) {
        // Its case may still fail other tests.
        withdrawn.case.iter().for_each(|case| experiment.schedule.restore(case));
    }
    if !is_command_flaky(findings) {
        return Ok(());
    }

    let mut violations: Vec<_> =
        findings.iter_mut().filter(|finding| needs_proof(finding, experiment.gate)).collect();
    for finding in &mut violations {
        finding.status = FindingStatus::Unfinished;
    }
    for finding in violations {
        finding.status = recheck(finding, experiment)?;
    }
    Ok(())
}

fn recheck(finding: &mut Finding, experiment: &mut Experiment<'_>) -> Result<FindingStatus, Stop> {
    for _ in 0..FLAKY_REPEATS {
        let run = experiment.run(&finding.run.rules())?;
        finding.with.runs += 1;

        let has_crashed = experiment.roster.failures(&run).contains(&Test::Command);
        let mut names = finding.tests.iter().filter_map(Test::name);
        let has_failed = has_crashed || names.any(|name| run.report.failed.contains_key(name));
        if !has_failed || run.journal.applied.is_empty() {
            return Ok(FindingStatus::Flaky);
        }
        finding.with.failed += 1;
    }
    Ok(FindingStatus::Confirmed)
}
