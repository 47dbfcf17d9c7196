//! `growler test`: runs one test.

use clap::Args;
use growler_results::files::schema::Versioned;
use growler_results::verdict::Verdict;
use growler_results::views::summary::data::Summary;

use crate::error::{Blame, CommandError};
use crate::run::{arguments, outlook, run_test};
use crate::spec::{TestOptions, TestSpec};

const EXAMPLES: &str = "Examples:
  growler test                                        the bundled store under faults
  growler test --bug split-brain --faults partition   find a planted bug
  growler test --endpoint http://127.0.0.1:8000 --workload cas-register
  growler test --cluster cluster.toml --faults kill,pause --time 2m";

/// Options of `growler test`.
#[derive(Debug, Args)]
#[command(after_help = format!("{EXAMPLES}\n\n`growler test --help` lists all options."), after_long_help = EXAMPLES)]
pub(crate) struct TestCommand {
    #[command(flatten)]
    options: TestOptions,

    /// Print what would run and its estimated cost, without running it
    #[arg(long, help_heading = "Output")]
    dry_run: bool,
}

impl TestCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        let spec = TestSpec { typed_command: Some(arguments()), ..TestSpec::of(&self.options)? };
        for warning in crate::run::size_warnings(&spec) {
            crate::terminal::warn(&warning);
        }
        self.options.known.warn_of_unknown_keys();
        if self.options.case.is_none() && !spec.ends_with_cases() {
            crate::run::shortfall(&spec).iter().for_each(|line| crate::terminal::warn(line));
        }
        if self.dry_run {
            super::print_lines(outlook(&spec)?.lines());
            return Ok(Verdict::Pass);
        }
        let finished = run_test(spec)?;
        if self.options.json {
            super::print_json(&Versioned::new(&finished.results)).internal()?;
        } else {
            let summary = Summary::of_run(&finished.folder, &finished.results);
            super::results::print_with_directory(&summary, &finished.folder);
        }
        Ok(finished.results.verdict)
    }
}
