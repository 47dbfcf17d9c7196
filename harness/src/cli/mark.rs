//! `growler mark`: annotates a running test.

use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use growler_results::files::run::RunFolder;
use growler_results::verdict::Verdict;

use crate::error::{Blame, CommandError};
use crate::run::{Mark, Part, connect, tell};

/// `runs/latest` moves to a watch's next window a moment before that listens, so a failure is tried again.
const RETRIES: usize = 5;
const RETRY_AFTER: Duration = Duration::from_millis(100);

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
    fn connect(&self) -> Result<(RunFolder, UnixStream), CommandError> {
        let folder = RunFolder::open(&self.run).usage()?;
        let stream = connect(folder.path()).environment()?;
        Ok((folder, stream))
    }

    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        let mut connected = self.connect();
        for _ in 0..RETRIES {
            connected = connected.or_else(|_| {
                std::thread::sleep(RETRY_AFTER);
                self.connect()
            });
        }
        let (folder, stream) = connected?;
        let part = match (self.begin, self.end) {
            (true, _) => Part::Begin,
            (_, true) => Part::End,
            _ => Part::Moment,
        };
        tell(&stream, &Mark { text: self.text, part }).environment()?;
        super::print(&format!("recorded in the run {}", folder.path().display()));
        Ok(Verdict::Pass)
    }
}
