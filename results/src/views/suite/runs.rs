//! What the reports of a suite take from the directories of its runs: their diagnostics and faults.
//!
//! A *diagnostic* describes a run's findings of one kind. A *row* is one test of the suite, with a run per seed.

use std::collections::{BTreeMap, BTreeSet};

use growler_plan::Plan;

use crate::files::audit::workloads_of;
use crate::files::run::RunFolder;
use crate::files::suite::{Row, Run, SuiteFile, SuiteFolder};
use crate::files::test_file::TestFile;
use crate::verdict::Verdict;
use crate::verdict::nodes::failovers::Disruptions;
use crate::views::summary::data::under_faults;
use crate::views::summary::diagnostic::Diagnostic;
use crate::views::summary::diagnostics_file::DiagnosticsFile;

/// The most runs whose diagnostics are kept. The others are shown by their reasons.
const WITH_DIAGNOSTICS_MAX: usize = 100;

/// What the runs' directories add to `suite.json`. The default value is empty, for reports made from that file alone.
#[derive(Debug, Default)]
pub struct SuiteRuns {
    /// The suite's directory.
    pub(crate) directory: Option<String>,
    /// Each run's diagnostics, by its row's name and its seed.
    diagnostics: BTreeMap<(String, u64), Vec<Diagnostic>>,
    /// Whether `growler repro` has a finding to work on.
    pub(super) has_reproducible_finding: bool,
    /// The kinds of fault that took effect in any run. None if no run has a plan.
    faults: Option<BTreeSet<String>>,
    /// What the faults of all runs caused. None if no run had faults.
    disruptions: Option<Disruptions>,
}

impl SuiteRuns {
    /// Reads the runs' directories, and ignores files that are missing or unreadable. It keeps the diagnostics of at most
    /// `WITH_DIAGNOSTICS_MAX` runs, failing ones first. The suite's directory is untrusted, so links that leave it are
    /// not followed.
    #[must_use]
    pub fn read(folder: &SuiteFolder, suite: &SuiteFile) -> Self {
        let mut known = Self { directory: Some(folder.path().display().to_string()), ..Self::default() };
        let all = suite.runs_with_rows();
        let (failing, others): (Vec<_>, Vec<_>) = all.partition(|(_, run)| run.fails());
        for (row, run) in failing.into_iter().chain(others) {
            known.add(folder, row, run);
        }
        known
    }

    fn add(&mut self, folder: &SuiteFolder, row: &Row, run: &Run) {
        let Some(relative) = &run.run else { return };
        let directory = RunFolder::at(folder.path().join(relative));
        let has = |name: &str| folder.file(&format!("{relative}/{name}")).is_some();

        if has("plan.json")
            && let Ok(Some(plan)) = directory.read_json::<Plan>(&directory.plan_json())
        {
            let (_, _, kinds) = plan.took_effect();
            self.faults.get_or_insert_default().extend(kinds);
        }
        if self.diagnostics.len() < WITH_DIAGNOSTICS_MAX
            && has(DiagnosticsFile::NAME)
            && let Some(diagnostics) = DiagnosticsFile::read(&directory)
        {
            self.diagnostics.insert((row.name.clone(), run.seed), diagnostics);
        }

        let test = has("test.json").then(|| directory.read_json::<TestFile>(&directory.test_json()));
        let Some(Ok(Some(test))) = test else { return };
        if let Some(disruptions) = &test.disruptions {
            self.disruptions.get_or_insert_default().add(disruptions);
        }

        // A bug report needs operations, and the requests that only growler's own client records.
        if self.failing(row, run).iter().any(|finding| !finding.evidence.is_empty()) {
            self.has_reproducible_finding |= !test.has_external_client();
        }
    }

    /// The diagnostics of one workload of an audit, whose rows are named after their workloads.
    pub(crate) fn of_workload<'r>(&'r self, workload: &'r str) -> impl Iterator<Item = &'r Diagnostic> {
        self.diagnostics.iter().flat_map(move |((row, _), found)| {
            let lead = workloads_of(row).next();
            found.iter().filter(move |one| one.workload.as_deref().or(lead) == Some(workload))
        })
    }

    /// The findings that make a run count as a violation. Empty for any other run.
    pub(super) fn failing(&self, row: &Row, run: &Run) -> Vec<&Diagnostic> {
        let is_violation = run.counts_as == Some(Verdict::Violation);
        let found = self.diagnostics.get(&(row.name.clone(), run.seed)).filter(|_| is_violation);
        found.into_iter().flatten().filter(|finding| !finding.is_accepted()).collect()
    }

    /// Describes the disruptions, such as failovers, that the faults of all runs caused. `None` if no run recorded them.
    pub(crate) fn provoked(&self) -> Option<String> {
        self.disruptions.as_ref().map(Disruptions::describe).filter(|sentence| !sentence.is_empty())
    }

    /// A clause that names the faults that took effect in any run: `, under kill and partition`, or `, without faults`.
    /// Empty if no run recorded its faults.
    pub(crate) fn under_faults(&self) -> String {
        let Some(kinds) = &self.faults else { return String::new() };
        format!(", {}", under_faults(&Vec::from_iter(kinds.iter().cloned())))
    }
}
