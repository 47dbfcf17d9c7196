//! Checks the workloads that ran beside a run's first, so that the run gets its whole verdict again.

use std::path::Path;

use growler_checker::finding::Note;
use growler_results::judge::Checked;
use growler_results::verdict::{Companion, Reason, Verdict};
use growler_results::{RecordedRun, TestFile};

use super::CheckCommand;
use crate::error::{Blame, CommandError};
use crate::memory::MemoryLimit;
use crate::spec::Bounds;

impl CheckCommand {
    /// Adds the results of the other workloads of `run`. Options that say how to check one particular history do not apply to them.
    pub(super) fn add_companions(
        &self,
        checked: &mut Checked,
        run: &RecordedRun,
        memory: &'static MemoryLimit,
    ) -> Result<(), CommandError> {
        let names = &run.test.other_workloads;
        if let Some(option) = self.option_of_one_history().filter(|_| !names.is_empty()) {
            let text = format!(
                "{option} applies only to {}; the other workloads are checked as in the run, and their histories are in {}",
                run.test.workload,
                run.folder.path().join("workloads").display()
            );
            checked.evaluation.remarks.push(Note::remark(text));
        }

        for name in names {
            let folder = run.folder.of_companion(name).usage()?;
            let Some(other) =
                RecordedRun::of(folder.path()).usage()?.filter(|other| other.test.chosen.is_some())
            else {
                let why =
                    format!("the workload {name} was not checked: {} is missing", folder.path().display());
                checked.unfinished.push(Reason::new(Verdict::Unknown, why));
                continue;
            };
            let other = RecordedRun { test: TestFile { other_workloads: Vec::new(), ..other.test }, ..other };
            let command = self.for_companion(other.folder.path());
            // Leak both, because work that exceeds a limit is left running and still uses them.
            let (command, other) = (&*Box::leak(Box::new(command)), &*Box::leak(Box::new(other)));
            let (results, _) = command.results(Some(other), memory)?;
            checked.companions.push(Companion::of(other, results));
        }
        Ok(())
    }

    fn for_companion(&self, history: &Path) -> Self {
        Self {
            history: history.to_owned(),
            model: None,
            model_command: None,
            promise: None,
            initial: None,
            // An expected anomaly need not show in every workload.
            allow: [self.allow.as_slice(), &self.expect].concat(),
            expect: Vec::new(),
            slo: Vec::new(),
            all_reads: false,
            html: None,
            bounds: Bounds { max_staleness: None, ..self.bounds },
            ..self.clone()
        }
    }

    fn option_of_one_history(&self) -> Option<&'static str> {
        let Bounds { max_staleness, .. } = self.bounds;
        let options = [
            (self.model.is_some(), "--model"),
            (self.model_command.is_some(), "--model-command"),
            (self.promise.is_some(), "--promise"),
            (self.initial.is_some(), "--initial"),
            (!self.expect.is_empty(), "--expect"),
            (self.all_reads, "--all-reads"),
            (max_staleness.is_some(), "--max-staleness"),
        ];
        options.into_iter().find_map(|(is_given, option)| is_given.then_some(option))
    }
}
