//! The command line, with one module for each command. The options of a test are in [`crate::spec`].

mod access;
mod agent;
mod app;
mod audit;
mod check;
mod clean;
mod doctor;
mod help;
pub(crate) mod inspect;
mod list;
mod mark;
mod merge;
pub(crate) mod mistakes;
mod packaging;
mod replay;
pub(crate) mod results;
mod shrink;
mod store;
mod suite;
mod test;
mod watch;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use growler_results::files::formats::Format;
use growler_results::text::visible::without_secrets;
use growler_results::verdict::Verdict;

use crate::error::{Blame, CommandError};
use crate::spec::What;
use crate::terminal::{check_written, complain, has_colours, print, print_json, print_lines};
use inspect::{compare, export, report, repro, runs};

/// Test a DynamoDB-compatible store's consistency guarantees under faults.
///
/// `growler test` without options runs the default test: it starts the bundled three-node store, runs
/// concurrent clients while it partitions, kills, pauses and clock-skews the nodes, checks the recorded
/// history for linearizability, and writes a report.
#[derive(Debug, Parser)]
#[command(name = "growler", version = VERSION, max_term_width = 100, after_help = EXIT_CODES)]
pub(crate) struct Cli {
    /// Print more detail (-v, -vv, -vvv)
    #[arg(short, long, action = clap::ArgAction::Count, global = true)]
    pub(crate) verbose: u8,
    /// Print only results, warnings and errors
    #[arg(short, long, global = true, conflicts_with = "verbose")]
    pub(crate) quiet: bool,
    /// Report to the growler that started this one
    #[arg(long, hide = true, require_equals = true)]
    pub(crate) status_file: Option<std::path::PathBuf>,
    #[command(subcommand)]
    command: Command,
}

const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (build ", env!("GROWLER_BUILD"), ")");

const EXIT_CODES: &str = "Exit codes: 0 pass, 1 violation, 2 unknown, 3 vacuous, 4 environment, 130 interrupted, 254 usage, \
     255 internal error";

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a workload under faults, check the history and write a report
    Test(Box<test::TestCommand>),
    /// Test each of DynamoDB's guarantees and report which ones hold
    Audit(Box<audit::AuditCommand>),
    /// Test an application against what DynamoDB's documentation allows
    App(app::AppCommand),
    /// Run a matrix of tests with one overall verdict
    Suite(suite::SuiteCommand),
    /// Combine the shards of a suite into one verdict and one report
    Merge(merge::MergeCommand),
    /// Test without end, as a canary or a soak test
    Watch(Box<watch::WatchCommand>),
    /// Compare the anomalies and performance of two runs, suites or audits
    Compare(compare::CompareCommand),
    /// Repeat a run with the same settings, seed and faults, or an application's finding
    Replay(replay::ReplayCommand),
    /// Reduce a failing run to fewer faults, less time, and fewer clients and keys
    Shrink(shrink::ShrinkCommand),
    /// Check a recorded history
    Check(check::CheckCommand),
    /// Convert a history to another tool's format, or to a Perfetto trace
    Export(export::ExportCommand),
    /// Rebuild a run's HTML report
    Report(report::ReportCommand),
    /// List past runs and write an index page of their reports
    Runs(runs::RunsCommand),
    /// Write a bug report and a standalone boto3 script for a finding
    ///
    /// For an audit or a suite, it does so for each kind of finding.
    Repro(repro::ReproCommand),
    /// Annotate a running test; the mark appears in its report
    Mark(mark::MarkCommand),
    /// Inject faults on this host for a growler on another machine
    ///
    /// The key `agent` of a cluster file starts it, for example through ssh. It talks on stdin and stdout, and heals
    /// its faults when the connection ends or goes silent.
    Agent(agent::AgentCommand),
    /// Run the bundled DynamoDB-compatible store on this machine
    Store(store::StoreCommand),
    /// Remove directories and tables left by killed runs
    Clean(clean::CleanCommand),
    /// Show which faults or workloads a machine, cluster or endpoint supports
    Doctor(doctor::DoctorCommand),
    /// List workloads, faults, consistency models, anomalies, planted bugs and more
    List(list::ListCommand),
    /// Print shell completions
    Completions(packaging::CompletionsCommand),
    /// Write the manual pages
    Man(packaging::ManCommand),
    /// Run the alarm commands of `growler watch`
    #[command(hide = true)]
    AlarmRunner,
}

/// Parses the process's arguments.
pub(crate) fn parse() -> Result<Cli, clap::Error> {
    let mut command = help::grouped(Cli::command());
    let words: Vec<_> = std::env::args_os().collect();
    let matches = match command.try_get_matches_from_mut(&words) {
        Ok(matches) => matches,
        Err(e) => return Err(mistakes::with_tip(e, command, words.get(1..).unwrap_or_default())),
    };
    Cli::from_arg_matches(&matches).map_err(|e| e.format(&mut command))
}

pub(crate) fn run(cli: Cli) -> Result<Verdict, CommandError> {
    match cli.command {
        Command::Test(c) => c.run(),
        Command::Audit(c) => c.run(),
        Command::App(c) => c.run(),
        Command::Suite(c) => c.run(),
        Command::Merge(c) => c.run(),
        Command::Watch(c) => c.run(),
        Command::Compare(c) => c.run(),
        Command::Replay(c) => c.run(),
        Command::Shrink(c) => c.run(),
        Command::Check(c) => c.run(),
        Command::Export(c) => c.run(),
        Command::Report(c) => c.run(),
        Command::Runs(c) => c.run(),
        Command::Repro(c) => c.run(),
        Command::Mark(c) => c.run(),
        Command::Agent(c) => c.run(),
        Command::Store(c) => c.run(),
        Command::Clean(c) => c.run(),
        Command::Doctor(c) => c.run(),
        Command::List(c) => c.run(),
        Command::Completions(c) => c.run(),
        Command::Man(c) => c.run(),
        Command::AlarmRunner => {
            crate::campaign::watch::alarm::serve_commands().usage().map(|()| Verdict::Pass)
        }
    }
}

/// Prints clap's message: help and version on standard output, errors on standard error. An error quotes the command line,
/// so passwords are removed.
pub(crate) fn tell(said: &clap::Error) {
    if !said.use_stderr() {
        check_written(said.print());
        return;
    }
    let text = said.render();
    let text = if has_colours(&std::io::stderr()) { text.ansi().to_string() } else { text.to_string() };
    let text = crate::spec::with_number_advice(said, text);
    complain(without_secrets(&text).trim_end());
}

fn format(name: &str) -> Result<Format, String> {
    What::Formats.check(name).map_err(|e| e.to_string())?;
    Format::find(name).ok_or_else(|| format!("unknown format `{name}`"))
}
