//! `growler suite`: runs a matrix of tests with one overall verdict.

use std::path::PathBuf;

use anyhow::anyhow;
use clap::Args;
use growler_results::files::schema::Versioned;
use growler_results::files::suite::{Shard, SuiteFile};
use growler_results::verdict::Verdict;

use crate::campaign::suite::{self, Overrides, Reports, Seeds};
use crate::error::{Blame, CommandError};
use crate::spec::BaselineOptions;
use crate::terminal;

/// Options of `growler suite`.
#[derive(Debug, Args)]
pub(crate) struct SuiteCommand {
    /// The suite file: see docs/guides/suites-and-ci.md#suites
    #[arg(value_name = "FILE.toml")]
    file: PathBuf,

    /// Number of concurrent runs [default: from the file, else 1]
    #[arg(long, value_name = "N")]
    parallel: Option<usize>,

    /// Seeds for every row: `5` (1 to 5), `3,7` or `21-40` [default: from the file, else 1]
    #[arg(long, value_name = "SEEDS")]
    seeds: Option<Seeds>,

    /// Run only part I of N, with I from 1; `growler merge` combines the parts
    #[arg(long, value_name = "I/N")]
    shard: Option<Shard>,

    /// Continue the newest suite or shard of this name in the output directory, if it is unfinished
    #[arg(long)]
    resume: bool,

    /// Test this endpoint in every row, instead of the file's (repeatable)
    #[arg(long, value_name = "URL")]
    endpoint: Vec<String>,

    /// Allow an --endpoint that is not on this machine
    #[arg(long, requires = "endpoint")]
    allow_remote: bool,

    #[command(flatten)]
    known: BaselineOptions,

    /// Check the file, and print its runs and their estimated cost without running them
    #[arg(long, conflicts_with = "resume")]
    dry_run: bool,

    /// Output directory
    #[arg(long, default_value = "runs", value_name = "DIR")]
    out: PathBuf,

    /// Print only suite.json
    #[arg(long)]
    json: bool,
}

impl SuiteCommand {
    pub(crate) fn run(mut self) -> Result<Verdict, CommandError> {
        if self.parallel == Some(0) {
            return Err(anyhow!("--parallel 0: at least one run at a time is needed")).usage();
        }
        self.known.warn_of_unknown_keys();
        self.known.resolve_links();
        let mut overrides = Overrides {
            seeds: self.seeds,
            parallel: self.parallel,
            known: self.known,
            ..Overrides::default()
        };
        if !self.endpoint.is_empty() {
            overrides.options.insert("endpoint".to_owned(), self.endpoint.into());
        }
        if self.allow_remote {
            overrides.options.insert("allow-remote".to_owned(), true.into());
        }
        let mut ready = suite::read(&self.file, overrides).usage()?;
        if let Some(shard) = self.shard {
            ready.keep_only(shard).internal()?;
        }
        if self.dry_run {
            if self.json {
                super::print_json(&Versioned::new(&ready.suite)).internal()?;
            } else {
                super::print_lines(suite::outlook(&ready)?);
            }
            return Ok(Verdict::Pass);
        }
        publish(suite::run(ready, &self.out, self.resume)?, self.json)
    }
}

/// Writes a suite's files, prints its summary (or `suite.json`, if `json`), and returns its verdict.
pub(crate) fn publish(mut reports: Reports, json: bool) -> Result<Verdict, CommandError> {
    let verdict = reports.publish();
    if json {
        warn_of_notes(&reports.suite);
        super::print_json(&Versioned::new(&reports.suite)).internal()?;
    } else {
        super::results::print_with_directory(&reports.summary, reports.folder.path());
    }
    Ok(verdict)
}

/// Prints the runs' notes on standard error. With `--json` they would otherwise appear only in output that nobody may read.
pub(crate) fn warn_of_notes(suite: &SuiteFile) {
    suite.note_lines().for_each(|note| terminal::warn(&format!("note: {note}")));
}
