//! Updates a baseline (a file of known defects) from a run's results, and builds the command that reruns one case.
//!
//! A *case* is a short sequence of requests that the workload `api` sends as one test, and the *sweep* is the fixed list of
//! cases. The *gate* compares a run with its baseline.

use std::collections::BTreeSet;
use std::path::Path;

use growler_checker::finding::facts::api::ApiFacts;
use growler_checker::finding::{Facts, Finding};
use growler_results::baseline::{Gate, Record};
use growler_results::files::baseline_file::BaselineFile;
use growler_results::files::run::RunError;
use growler_results::files::test_file::command_line;
use growler_results::judge::single_case;
use growler_results::verdict::Omission;
use growler_results::{Results, TestFile, Verdict};
use growler_workloads::builtin::api::is_hazard;

use crate::spec::{Arguments, sweep_of};

/// The options that concern a whole run, and are removed from the command that reruns a single case.
#[rustfmt::skip]
const OF_WHOLE_RUNS: [&str; 18] = [
    "case", "baseline", "allow", "expect", "slo", "fail-fast", "faults", "plan", "fault-window", "time", "check-time", "rate",
    "min-ok", "min-exposure", "min-failovers", "min-sensitivity", "wait", "promise",
];

/// Records a run's results in the baseline at `path`, and sets `gate.written`. An update accepts all new defects, so any verdict
/// but a pass means that something else went wrong. Then only crashes of the server are recorded, and `gate` is unchanged.
pub(crate) fn update(
    path: &Path,
    gate: &mut Gate,
    test: &TestFile,
    results: &Results,
) -> Result<(), RunError> {
    if results.verdict != Verdict::Pass {
        return record_crashes(path, gate, results);
    }

    let sweep = sweep_of(&gate.workload);
    BaselineFile::update(path, |file| {
        let record = file.workloads.entry(gate.workload.clone()).or_default();
        record.retain_outcomes(|id| sweep.contains(id));
        record.absorb(&results.observed);
        renew_despite_hazards(record, &results.observed);
        skip_remaining_hazards(record, &results.observed, &sweep);
        file.workloads
            .retain(|name, _| !test.omitted_workloads.get(name).is_some_and(Omission::is_regression));
    })?;
    gate.written = true;
    Ok(())
}

/// Adopts the run's revision of the rules if it checked every case again, apart from hazards. An update usually withholds
/// those, so their earlier outcomes would keep the baseline outdated for ever.
fn renew_despite_hazards(record: &mut Record, observed: &Record) {
    if record.recorded.difference(&observed.recorded).all(|id| is_hazard(id) || record.skip.contains(id)) {
        record.revision = observed.revision.or(record.revision);
    }
}

/// If the server crashed on a *hazard* (a case that may crash a server), marks all hazards without a result as skipped.
/// Each could otherwise cost a restart and another update.
fn skip_remaining_hazards(record: &mut Record, observed: &Record, sweep: &BTreeSet<&str>) {
    if observed.skip.iter().any(|id| is_hazard(id)) {
        let remaining = sweep.iter().filter(|id| is_hazard(id) && !record.recorded.contains(**id));
        record.skip.extend(remaining.map(|id| (*id).to_owned()));
    }
}

/// Records in the baseline at `path` the cases that crashed the server, or may have, so that later runs can avoid them and pass.
/// Does nothing if there are none, or if the run was interrupted.
fn record_crashes(path: &Path, gate: &Gate, results: &Results) -> Result<(), RunError> {
    let observed = &results.observed;
    let has_lost_server = !observed.skip.is_empty() || !observed.suspects.is_empty();
    // Ctrl-C may have stopped the server too.
    if !has_lost_server || results.verdict == Verdict::Interrupted {
        return Ok(());
    }

    BaselineFile::update(path, |file| {
        let record = file.workloads.entry(gate.workload.clone()).or_default();
        record.absorb_crashes(observed);
    })
}

/// The `growler` command line that reruns only the failing or undecided case that matters most, and does not pass until that case
/// does. `None` if there is no such case, if the run already had a single case, or if its arguments were not recorded.
pub(crate) fn rerun_command(test: &TestFile, results: &Results) -> Option<String> {
    let (case, is_warning) = case_to_rerun(results)?;
    let mut arguments = Arguments::recorded(test).ok().filter(|_| single_case(test).is_none())?;

    for option in OF_WHOLE_RUNS {
        arguments.remove(option);
    }
    if is_warning {
        arguments.set("promise", &"dynamodb-exact");
    } else if test.promise != growler_checker::default_promise(&test.model) {
        arguments.set("promise", &test.promise);
    }
    arguments.set("case", &case);
    Some(command_line(&arguments.words()))
}

/// The ID of the case to rerun, and whether its failure is only a warning. Without a baseline, it is the first finding's case.
/// With one, an `unknown` verdict picks a case that was undecided or could not be compared; otherwise it is a newly failing case,
/// the first finding's if possible.
fn case_to_rerun(results: &Results) -> Option<(&str, bool)> {
    let shown = results.findings.first().and_then(case_of);
    let Some(changes) = &results.baseline else { return Some((shown?, false)) };

    if let Some(undecided) = changes.undecided.first().filter(|_| results.verdict == Verdict::Unknown) {
        return Some((undecided, false));
    }

    if let Some(change) = changes.incomparable_cases().next().filter(|_| results.verdict == Verdict::Unknown)
    {
        return Some((change.case.as_deref()?, change.warning));
    }

    // If the server has lost a feature, a case that the baseline never recorded would only distract from that.
    let has_losses = !changes.unsupported.is_empty() || !changes.lost_features.is_empty();
    let violations = changes.unrecorded.iter().filter(|change| !change.warning && !has_losses);
    let cases: Vec<_> = changes.new.iter().chain(violations).filter(|change| change.case.is_some()).collect();
    let change = cases.iter().find(|change| change.case.as_deref() == shown).or(cases.first())?;
    Some((change.case.as_deref()?, change.warning))
}

fn case_of(finding: &Finding) -> Option<&str> {
    let Facts::Api(ApiFacts::Mismatch { counterexample, .. }) = &finding.facts else { return None };
    Some(counterexample.source.as_ref()?.cases.first()?.as_str())
}
