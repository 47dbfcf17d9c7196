//! `growler repro`: writes a bug report and a boto3 script for one finding of a run.

use std::path::PathBuf;

use clap::Args;
use growler_results::repro::Repro;
use growler_results::run::RunFolder;
use growler_results::verdict::Verdict;

use crate::error::{Blame, CommandError};

/// Options of `growler repro`.
#[derive(Debug, Args)]
pub(crate) struct ReproCommand {
    /// The run's directory, such as runs/latest
    #[arg(value_name = "RUN")]
    run: PathBuf,

    /// The finding's number in the run's report
    #[arg(long, value_name = "N", default_value_t = 1)]
    finding: usize,

    /// Where to write finding-N.md and finding-N.py [default: RUN/repro]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

impl ReproCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        let folder = RunFolder::open(&self.run).usage()?;
        let repro = Repro::of(&folder, self.finding).usage()?;
        let directory = self.out.unwrap_or_else(|| folder.path().join("repro"));
        // The message already includes its cause.
        let report = repro.write(&directory).map_err(|e| anyhow::anyhow!("{e}")).environment()?;
        let mut lines = vec![
            format!("finding {} of {}: {}", repro.number, repro.findings, repro.title),
            format!("bug report: {}", report.display()),
            match &repro.script {
                Ok(_) => format!("script: {}", report.with_extension("py").display()),
                Err(reason) => format!("no script: {reason}"),
            },
        ];
        if repro.may_need_fault && repro.script.is_ok() {
            lines.push(
                "note: this finding may need a fault, and the script injects none; see the bug report"
                    .to_owned(),
            );
        }
        crate::cli::print_lines(lines);
        Ok(Verdict::Pass)
    }
}
