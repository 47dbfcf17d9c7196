//! Shell completions and manual pages. Both are generated from the same definitions as `--help`.

use std::io::Write;
use std::path::PathBuf;

use clap::{Args, CommandFactory};
use clap_complete::Shell;
use growler_results::verdict::Verdict;

use super::Cli;
use crate::error::{Blame, CommandError};
use crate::terminal::check_written;

/// Options of `growler completions`.
#[derive(Debug, Args)]
pub(crate) struct CompletionsCommand {
    /// The shell
    shell: Shell,
}

impl CompletionsCommand {
    pub(crate) fn run(&self) -> Result<Verdict, CommandError> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut Cli::command(), "growler", &mut script);
        check_written(std::io::stdout().lock().write_all(&script));
        Ok(Verdict::Pass)
    }
}

/// Options of `growler man`.
#[derive(Debug, Args)]
pub(crate) struct ManCommand {
    /// Output directory: one page for growler and one per command
    #[arg(value_name = "DIR")]
    folder: PathBuf,
}

impl ManCommand {
    pub(crate) fn run(&self) -> Result<Verdict, CommandError> {
        std::fs::create_dir_all(&self.folder).environment()?;
        clap_mangen::generate_to(Cli::command(), &self.folder).environment()?;
        Ok(Verdict::Pass)
    }
}
