//! `growler runs`: lists past runs, and writes an index page that links to their reports.

use std::io::{self, ErrorKind, IsTerminal};
use std::num::NonZeroUsize;
use std::path::PathBuf;

use anyhow::anyhow;
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use growler_results::ReportError;
use growler_results::files::run::RunError;
use growler_results::files::schema::Versioned;
use growler_results::verdict::Verdict;
use growler_results::views::runs_index::{Listing, PageError, Status};

use crate::error::{Blame, CommandError};
use crate::terminal::{print_json, print_lines, say, warn};

const DETAILS: &str = "Lists runs, suites and audits, newest first; in a pipe, one line each. A run that \
     is still active, or was killed, is `unfinished`; `growler check RUN` checks what it recorded.

DIR/index.html gets a sortable table of all of them, whatever the filters. Any other file of that name is left \
     alone. The exit code does not depend on the runs' verdicts.";

/// Options of `growler runs`.
#[derive(Debug, Args)]
#[command(after_long_help = DETAILS)]
pub(crate) struct RunsCommand {
    /// The directory to search, including its subdirectories
    #[arg(value_name = "DIR", default_value = "runs")]
    directory: PathBuf,

    /// List only runs with one of these verdicts
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = crate::spec::Trimmed(verdict_parser()))]
    verdict: Vec<Verdict>,

    /// List only the newest N
    #[arg(long, value_name = "N")]
    limit: Option<NonZeroUsize>,

    /// Print the list as JSON
    #[arg(long)]
    json: bool,
}

fn verdict_parser() -> impl TypedValueParser<Value = Verdict> {
    PossibleValuesParser::new(Verdict::ALL.map(Verdict::name))
        .try_map(|name| serde_json::from_value::<Verdict>(name.into()))
}

impl RunsCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        let mut listing = self.read()?;
        let failure = match listing.write_page() {
            Ok(()) => None,
            Err(skipped @ PageError::Skipped { .. }) => {
                listing.notes.push(skipped.to_string());
                None
            }
            Err(failure) => Some(failure),
        };
        let found = listing.runs.len();
        if !self.verdict.is_empty() {
            listing.runs.retain(|run| run.verdict.is_some_and(|verdict| self.verdict.contains(&verdict)));
        }
        listing.runs.truncate(self.limit.map_or(usize::MAX, NonZeroUsize::get));
        if self.json {
            print_json(&Versioned::new(&listing)).internal()?;
        } else if !listing.runs.is_empty() {
            // The table is wider than a terminal, so it is printed only to pipes and files.
            print_lines(if io::stdout().is_terminal() { listing.summaries() } else { listing.table() });
        }
        self.print_notes(&listing, found);
        match failure {
            None => Ok(Verdict::Pass),
            Some(bug @ PageError::Failed(ReportError::Render { .. })) => Err(bug).internal(),
            Some(failure) => Err(failure).environment(),
        }
    }

    fn read(&self) -> Result<Listing, CommandError> {
        let shown = self.directory.display();
        match Listing::read(&self.directory) {
            Err(RunError::Io { source, .. }) if source.kind() == ErrorKind::NotFound => {
                Err(anyhow!("{shown} does not exist; pass the --out directory of your tests")).usage()
            }
            Err(RunError::Io { source, .. }) if source.kind() == ErrorKind::NotADirectory => {
                Err(anyhow!("{shown} is not a directory; pass the --out directory of your tests")).usage()
            }
            read => read.environment(),
        }
    }

    fn print_notes(&self, listing: &Listing, found: usize) {
        for run in listing.runs.iter().filter(|run| matches!(run.status, Status::Damaged | Status::Newer)) {
            warn(&format!("growler: warning: {}: {}", run.directory, run.notes.join("; ")));
        }
        for note in &listing.notes {
            warn(&format!("growler: note: {note}"));
        }
        if found == 0 {
            warn(&format!("growler: there are no runs in {}", self.directory.display()));
        } else if listing.runs.len() < found {
            say(&format!("{} of {found} listed", listing.runs.len()));
        }
        if let Some(index) = &listing.index {
            say(&format!("index: {index}"));
        }
    }
}
