//! How a search differs from its baseline, and the update of that file.

use std::path::Path;

use growler_results::internal::{BaselineFile, KnownFinding};
use growler_results::run::RunError;

use super::gate::Case;
use super::search::{Finding, Search};
use crate::terminal::counted;

pub(super) fn notes(search: &Search<'_>) -> Vec<String> {
    let gate = search.gate;
    let mut notes = vec![format!("the baseline has {}", counted(gate.known.len(), "known finding"))];
    for Case { kind, shape } in gate.known.keys().filter(|case| search.schedule.has_passed(case)) {
        notes.push(format!("{kind} no longer fails {shape}; --baseline-update removes it"));
    }
    for (number, finding) in (1..).zip(&search.findings) {
        let Some(tests) = finding.new_tests(gate) else { continue };
        let how = if tests.is_empty() { "without naming a test" } else { "other tests" };
        notes.push(format!("finding {number} is known, but now fails {how}; --baseline-update accepts that"));
    }
    notes
}

/// A fix usually changes the request's shape. Its entry would then let the bug return.
pub(super) fn absent(search: &Search<'_>) -> Option<String> {
    let shapes = &search.schedule.survey.calls;
    let absent: Vec<_> = search.gate.known.keys().filter(|case| !shapes.contains_key(&case.shape)).collect();
    let Case { kind, shape } = absent.first()?;

    let findings = counted(absent.len(), "known finding");
    Some(format!(
        "no request matches {findings}, such as {kind} for {shape}; delete what is fixed from the baseline"
    ))
}

/// Adds the findings, and removes those that passed. What was not tried stays, since it may be another command's.
/// Returns the changes in words.
pub(super) fn update(path: &Path, search: &Search<'_>) -> Result<String, RunError> {
    let gate = search.gate;
    let mut changes = String::new();
    BaselineFile::update(path, |file| {
        let before = file.app.len();
        file.app.retain(|known| !Case::read(known).is_some_and(|case| search.schedule.has_passed(&case)));
        let kept = file.app.len();

        for finding in search.findings.iter().filter(|finding| finding.is_recorded(gate)) {
            add(&mut file.app, finding, gate.has_junit);
        }
        file.app.sort();
        changes = format!("{} added, {} removed, {kept} kept", file.app.len() - kept, before - kept);
    })?;
    Ok(changes)
}

fn add(baseline: &mut Vec<KnownFinding>, finding: &Finding, has_junit: bool) {
    let Some(Case { kind, shape }) = &finding.case else { return };

    match baseline.iter_mut().find(|known| Case::read(known) == finding.case) {
        Some(known) if has_junit && finding.tests.is_empty() => known.tests.clear(),
        Some(known) => known.tests.extend(finding.tests.iter().cloned()),
        None => baseline.push(KnownFinding {
            kind: (*kind).to_owned(),
            operation: shape.operation.clone(),
            tables: shape.tables.clone(),
            shape: shape.detail.clone(),
            tests: finding.tests.clone(),
        }),
    }
}
