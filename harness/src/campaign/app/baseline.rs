//! How a search differs from its baseline, and the update of that file.

use std::path::Path;

use growler_results::files::baseline_file::{BaselineFile, KnownFinding};
use growler_results::files::run::RunError;
use growler_workloads::deviation::Kind;

use super::finding::Finding;
use super::gate::{DeviationCase, Gate};
use super::search::{Experiment, Search};
use super::test_report::Test;
use crate::terminal::counted;

pub(super) fn notes(search: &Search<'_>) -> Vec<String> {
    let gate = search.experiment.gate;
    let mut notes = vec![format!("the baseline has {}", counted(gate.known.len(), "known finding"))];
    for DeviationCase { kind, shape } in gate.known.keys().filter(|case| is_fixed(search, case)) {
        notes.push(format!("{kind} no longer fails {shape}; --baseline-update removes it"));
    }
    for (number, finding) in (1..).zip(&search.findings) {
        let Some(tests) = finding.new_tests(gate) else { continue };
        let how = if tests.is_empty() { "without naming a test" } else { "other tests" };
        notes.push(format!("finding {number} is known, but now fails {how}; --baseline-update accepts that"));
    }
    notes
}

/// A test that is set aside no longer shows whether its finding is fixed.
fn is_fixed(search: &Search<'_>, case: &DeviationCase) -> bool {
    let Experiment { schedule, roster, gate, .. } = &search.experiment;
    let mut set_aside = roster.failed_tests().filter(|test| roster.is_set_aside(test)).filter_map(Test::name);
    let is_hidden =
        gate.known.get(case).is_some_and(|tests| set_aside.any(|name| gate.is_listed(name, tests)));
    schedule.has_passed(case) && !is_hidden
}

/// A fix usually changes the request's shape. Its entry would then let the bug return.
pub(super) fn absent(search: &Search<'_>, kinds: &[&Kind]) -> Option<String> {
    let shapes = &search.experiment.schedule.survey.calls;
    let selected =
        search.experiment.gate.known.keys().filter(|case| kinds.iter().any(|kind| kind.name == case.kind));
    let absent: Vec<_> = selected.filter(|case| !shapes.contains_key(&case.shape)).collect();
    let DeviationCase { kind, shape } = absent.first()?;

    let findings = counted(absent.len(), "known finding");
    Some(format!(
        "no request matches {findings}, such as {kind} for {shape}; delete what is fixed from the baseline"
    ))
}

/// A gate cannot tell a new failing test of such a finding from a known one.
pub(super) fn without_tests(search: &Search<'_>) -> Option<String> {
    let gate = search.experiment.gate;
    let mut recorded =
        (1..).zip(&search.findings).filter(|(_, finding)| gate.has_junit && finding.is_recorded(gate));
    let (number, _): (usize, _) = recorded.find(|(_, finding)| finding.tests.contains(&Test::Command))?;
    Some(format!(
        "finding {number} names no test, as after a crash, so the baseline accepts any failure under its kind and shape"
    ))
}

/// Why a gate cannot pass: known findings kept tests from running that the baseline expects to run.
pub(super) fn newly_not_run(search: &Search<'_>) -> Option<String> {
    let gate = search.experiment.gate;
    let accepted = gate.not_run.as_ref().filter(|_| !gate.is_update)?;

    let names = search.experiment.not_run.iter().filter_map(Test::name);
    let new: Vec<_> = names.filter(|name| !accepted.contains(&name.full)).collect();
    let example = &new.first()?.full;

    let tests = counted(new.len(), "more test");
    Some(format!(
        "known findings now keep {tests} from running, such as `{example}`; --baseline-update accepts that"
    ))
}

/// A deviation that fails one test may also fail these, unseen.
pub(super) fn not_run(search: &Search<'_>) -> Option<String> {
    let tests = &search.experiment.not_run;
    let example = &tests.first()?.name()?.full;

    let tests = counted(tests.len(), "test");
    Some(format!(
        "failures kept {tests} from running, such as `{example}`; if the runner stops at the first one (-x, --bail), turn that off"
    ))
}

/// A test stops at its first failure, so a finding's effect on it shows only in a run without its other causes.
pub(super) fn hidden(search: &Search<'_>) -> Option<String> {
    let example = &search.hidden_tests.first()?.name()?.full;

    let tests = counted(search.hidden_tests.len(), "test");
    Some(format!("no run showed whether every finding fails {tests}, such as `{example}`"))
}

/// A rare failure looks like a fix, so an update does not remove these.
pub(super) fn recovered(search: &Search<'_>) -> Option<String> {
    let names = search.experiment.roster.recovered();
    let example = &names.first()?.full;

    let tests = counted(names.len(), "test");
    Some(format!(
        "the baseline sets aside {tests} that never failed, such as `{example}`; delete what is fixed from its app_set_aside"
    ))
}

/// Adds the findings, and removes those that passed. What was not tried stays, since it may be another command's.
/// Returns the changes in words.
pub(super) fn update(path: &Path, search: &Search<'_>, kinds: &[&Kind]) -> Result<String, RunError> {
    let gate = search.experiment.gate;
    let mut changes = String::new();
    BaselineFile::update(path, |file| {
        let before = file.app.len();
        file.app.retain(|known| !DeviationCase::read(known).is_some_and(|case| is_fixed(search, &case)));
        let kept = file.app.len();

        for finding in search.findings.iter().filter(|finding| finding.is_recorded(gate)) {
            add(&mut file.app, finding, gate);
        }
        file.app.sort();

        let set_aside = search.experiment.roster.set_aside_tests();
        file.app_set_aside.extend(set_aside.into_iter().map(|test| test.name));
        file.app_exit_codes.extend(search.experiment.roster.clean_exit_code());
        if gate.has_junit && !file.app.is_empty() {
            let names = search.experiment.not_run.iter().filter_map(Test::name);
            file.app_not_run.get_or_insert_default().extend(names.map(|name| name.full.clone()));
        }
        if has_latest_kinds(kinds) {
            file.app_revision = file.app_revision.max(Some(Kind::REVISION));
        }
        changes = format!("{} added, {} removed, {kept} kept", file.app.len() - kept, before - kept);
    })?;
    Ok(changes)
}

fn has_latest_kinds(kinds: &[&Kind]) -> bool {
    Kind::ALL.iter().filter(|kind| kind.revision == Kind::REVISION).all(|kind| kinds.contains(kind))
}

fn add(baseline: &mut Vec<KnownFinding>, finding: &Finding, gate: &Gate) {
    let Some(DeviationCase { kind, shape }) = &finding.case else { return };

    // A crash names no test, and hides which of them fail.
    let has_crashed = finding.tests.contains(&Test::Command);
    let names: Vec<_> = finding.tests.iter().filter_map(Test::name).filter(|_| !has_crashed).collect();
    let full_names = names.iter().map(|name| name.full.clone());

    match baseline.iter_mut().find(|known| DeviationCase::read(known) == finding.case) {
        Some(known) if gate.has_junit && has_crashed => known.tests.clear(),
        Some(known) => {
            // A name without its suites would also accept another test.
            known.tests.retain(|listed| {
                gate.full_names.contains(listed) || names.iter().all(|name| name.short != *listed)
            });
            known.tests.extend(full_names);
        }
        None => baseline.push(KnownFinding {
            kind: (*kind).to_owned(),
            operation: shape.operation.clone(),
            tables: shape.tables.clone(),
            shape: shape.detail.clone(),
            tests: full_names.collect(),
        }),
    }
}
