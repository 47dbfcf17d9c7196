//! What the summary of a run says about its companions: the workloads that ran beside the first.

use growler_checker::verdict::Validity;
use growler_checker::verdict::status::CheckStatus;

use super::checks;
use super::data::{Fact, Summary, WorkloadRow};
use super::diagnostic::Diagnostic;
use super::diagnostics_file::DiagnosticsFile;
use super::findings::diagnostics;
use crate::files::companion_folder::WORKLOADS;
use crate::files::contents::Contents;
use crate::files::run::{RunFolder, folder_name};
use crate::text::words::{grouped, join_and};
use crate::verdict::{Companion, Results, interleaved};

/// The diagnostics of the history in `contents`, and those of the companions in `run`.
pub(super) fn all_diagnostics(contents: &Contents<'_>, run: &RunFolder) -> Vec<Diagnostic> {
    let companions = contents.results.iter().flat_map(|results| &results.companions);
    let others = companions.map(|companion| diagnostics_of(companion, run));
    interleaved(std::iter::once(diagnostics(contents)).chain(others), |one| (one.is_accepted(), &one.kind))
}

/// Evidence needs the history, so it comes from the companion's stored diagnostics. Those may be of a check with other options.
fn diagnostics_of(companion: &Companion, run: &RunFolder) -> Vec<Diagnostic> {
    let folder = run.of_companion(&companion.workload).ok();
    let stored = folder.as_ref().and_then(DiagnosticsFile::read).unwrap_or_default();
    let complete = |bare: Diagnostic| {
        let is_same = |one: &&Diagnostic| one.subject == bare.subject && one.explanation == bare.explanation;
        Diagnostic {
            subject: format!("{} in {}", bare.subject, companion.workload),
            workload: Some(companion.workload.clone()),
            standing: bare.standing,
            count: bare.count,
            ..stored.iter().find(is_same).cloned().unwrap_or(bare)
        }
    };
    let contents = Contents { results: Some(companion.results.clone()), ..Contents::default() };
    diagnostics(&contents).into_iter().map(complete).collect()
}

/// The path of a companion's page, from the lead's.
pub(crate) fn report(workload: &str) -> Option<String> {
    folder_name(workload).ok().map(|name| format!("{WORKLOADS}/{name}/index.html"))
}

/// The workloads that count, by consistency model: `register and cas-register against linearizable, set against eventual`.
pub(super) fn tested(lead: &str, results: &Results) -> String {
    let others = results.companions.iter().filter(|companion| companion.counts);
    let others = others.map(|companion| (&companion.results.promise, companion.workload.as_str()));
    let by_promise = grouped(std::iter::once((&results.promise, lead)).chain(others));
    let parts =
        by_promise.iter().map(|(promise, names)| format!("{} against {promise}", join_and(names, "and")));
    Vec::from_iter(parts).join(", ")
}

impl Summary {
    /// Adds each companion's row for the page, and its checks. The line of a check gives its worst result. A check that the lead
    /// lacks gets a line of the short summary only if it did not pass.
    pub(super) fn add_companions(&mut self, results: &Results) {
        for (position, Companion { workload, counts, results: own }) in results.companions.iter().enumerate()
        {
            self.workloads.push(WorkloadRow {
                name: workload.clone(),
                verdict: if *counts { own.verdict.name() } else { "not tested" },
                report: report(workload),
            });

            for Fact { label, text, .. } in checks::outcomes(own) {
                let status = own.checks.get(&label).map(CheckStatus::of);
                if !matches!(status, Some(CheckStatus::Failed | CheckStatus::Undecided)) {
                    self.details.push(Fact::new(format!("{label} in {workload}"), text));
                    continue;
                }
                let text = format!("{text} in {workload}");
                let earlier =
                    results.of_each_workload().take(1 + position).filter_map(|one| one.checks.get(&label));
                let worst = earlier.map(|check| check.valid).max().unwrap_or(Validity::Valid);
                match self.outcomes.iter_mut().find(|line| line.label == label) {
                    Some(line) if worst == Validity::Valid => line.text = text,
                    Some(line) if worst < own.checks[&label].valid => {
                        line.text = format!("{text}; {}", line.text);
                    }
                    Some(line) => line.text += &format!("; {text}"),
                    None => self.outcomes.push(Fact::new(label, text)),
                }
            }
            self.details.push(Fact::new(format!("operations in {workload}"), checks::counts(own.stats)));
        }
        for finding in &mut self.findings {
            finding.report = finding.workload.as_deref().and_then(report);
        }
    }
}
