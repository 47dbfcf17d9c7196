//! `growler mark`: annotates a running test.

use std::path::PathBuf;

use clap::Args;
use growler_results::files::run::RunFolder;
use growler_results::verdict::Verdict;

use crate::error::{Blame, CommandError};
use crate::run::{Mark, Part, tell};

/// Options of `growler mark`.
///
/// The note is timestamped and appears in the run's history, plan and report. Use it for a manual failover, a
/// deployment or another tool's fault. `--begin` and `--end` with the same text mark an interval.
#[derive(Debug, Args)]
pub(crate) struct MarkCommand {
    /// The text of the mark
    #[arg(value_name = "TEXT")]
    text: String,

    /// The run directory
    #[arg(long, value_name = "DIR", default_value = "runs/latest")]
    run: PathBuf,

    /// Start an interval
    #[arg(long, conflicts_with = "end")]
    begin: bool,

    /// End the interval with the same text
    #[arg(long)]
    end: bool,
}

impl MarkCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        let folder = RunFolder::open(&self.run).usage()?;
        let part = match (self.begin, self.end) {
            (true, _) => Part::Begin,
            (_, true) => Part::End,
            _ => Part::Moment,
        };
        tell(folder.path(), &Mark { text: self.text, part }).environment()?;
        super::print(&format!("recorded in the run {}", folder.path().display()));
        Ok(Verdict::Pass)
    }
}
