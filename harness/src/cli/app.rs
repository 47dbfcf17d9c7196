//! `growler app`: tests an application against DynamoDB's documented behaviour.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::anyhow;
use clap::{Args, value_parser};
use growler_results::files::schema::Versioned;
use growler_results::verdict::Verdict;
use growler_results::views::summary::data::Summary;

use crate::campaign::app::{Allowance, AppTest, Application, Gate, kinds, take_unrecorded};
use crate::error::{Blame, CommandError};
use crate::spec::{BaselineOptions, any_seed, duration, listed_name};

const EXAMPLES: &str = "Examples:
  growler app -- python3 shop.py
  growler app --junit report.xml -- pytest --junit-xml report.xml
  growler app --port 8000 --set-up ./create-tables.sh -- npm test
  growler app --deviations default,slow-table --allow short-page:Query:users -- go test -count 1 ./...";

/// Options of `growler app`.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct AppCommand {
    /// Kinds of deviation, `default` or `all`: see `growler list deviations`
    #[arg(long, value_name = "KINDS", default_value = "default", value_delimiter = ',', value_parser = listed_name())]
    deviations: Vec<String>,

    /// Shell command that creates tables and items before each run; its requests do not deviate
    #[arg(long, value_name = "COMMAND")]
    set_up: Option<String>,

    /// Serve this loopback port, for a command that names its endpoint [default: any free one]
    #[arg(long, value_name = "P", value_parser = value_parser!(u16).range(1..))]
    port: Option<u16>,

    /// Time for all runs together
    #[arg(long, default_value = "10m", value_name = "TIME", value_parser = duration)]
    time: Duration,

    /// A run fails if it goes on for this long after its start and its last deviation [default: 10s plus three times the clean run]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    timeout: Option<Duration>,

    /// The JUnit XML file, or directory, that the command writes; each test then has its own result
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,

    /// Report these findings without failing, as in `short-page`, `short-page:Query` or `short-page:Query:users`
    #[arg(long, value_name = "KIND", value_delimiter = ',', value_parser = listed_name())]
    allow: Vec<String>,

    #[command(flatten)]
    baseline: BaselineOptions,

    /// Random seed, which decides the order of the deviations [default: a random one]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,

    /// Output directory
    #[arg(long, default_value = "runs", value_name = "DIR")]
    out: PathBuf,

    /// Print only app.json on standard output
    #[arg(long)]
    json: bool,

    /// The program or test suite, and its arguments. It must exit with 0 exactly if it worked
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<String>,
}

impl AppCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        if self.time.is_zero() || self.timeout == Some(Duration::ZERO) {
            return Err(anyhow!("--time and --timeout must be longer than 0s")).usage();
        }

        let allowed =
            self.allow.iter().map(|text| Allowance::parse(text)).collect::<anyhow::Result<_>>().usage()?;
        let known = self.baseline.read().usage()?;
        self.baseline.warn_of_unknown_keys();
        let is_update = self.baseline.baseline_update;

        let mut kinds = kinds(&self.deviations).usage()?;
        let unrecorded = match &known {
            Some(file) if !is_update => take_unrecorded(&mut kinds, &self.deviations, file.app_revision),
            _ => Vec::new(),
        };
        let gate = Gate::new(allowed, &known.unwrap_or_default(), is_update, self.junit.is_some());

        let test = AppTest {
            application: Application {
                command: self.command,
                set_up: self.set_up,
                port: self.port,
                junit: self.junit,
            },
            kinds,
            unrecorded,
            gate,
            baseline: self.baseline.baseline,
            time: self.time,
            timeout: self.timeout,
            seed: self.seed.unwrap_or_else(any_seed),
        };
        let file = test.run(&self.out)?;
        if self.json {
            super::print_json(&Versioned::new(&file)).internal()?;
        } else {
            super::results::print_with_directory(&Summary::of_app(&file), file.directory.as_ref());
        }
        Ok(file.verdict.unwrap_or(Verdict::Internal))
    }
}
