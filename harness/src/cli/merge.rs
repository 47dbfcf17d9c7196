//! `growler merge`: one verdict and one report from the shards of a suite.

use std::path::PathBuf;

use clap::Args;
use growler_results::verdict::Verdict;

use crate::campaign::suite;
use crate::error::CommandError;

/// Options of `growler merge`.
#[derive(Debug, Args)]
pub(crate) struct MergeCommand {
    /// Directories to search for the output of `growler suite --shard`
    #[arg(value_name = "DIR", required = true)]
    directories: Vec<PathBuf>,

    /// Output directory
    #[arg(long, default_value = "runs", value_name = "DIR")]
    out: PathBuf,

    /// Print only suite.json
    #[arg(long)]
    json: bool,
}

impl MergeCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        super::suite::publish(suite::merge(&self.directories, &self.out)?, self.json)
    }
}
