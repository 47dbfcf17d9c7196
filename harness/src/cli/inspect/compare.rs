//! `growler compare`: the differences between two runs, suites or audits.

use std::path::PathBuf;

use clap::Args;
use growler_results::ReportError;
use growler_results::analysis::performance::Figure;
use growler_results::files::schema::Versioned;
use growler_results::verdict::Verdict;
use growler_results::views::comparison;
use growler_results::views::comparison::Options;

use crate::error::{Blame, CommandError};
use crate::terminal::{is_verbose, print, print_json, print_lines, print_verdict, warn};

const DETAILS: &str =
    "Reports new and fixed anomalies, and changes in latency, throughput, availability and \
     recovery time with confidence intervals. -v lists every figure.

Exit codes: 0 no regression found; 1 a new anomaly or violation, a lost guarantee, or a figure that is clearly worse than the \
     threshold allows; 2 inconclusive: a figure is worse, perhaps by more than the threshold; 3 too little could be compared.";

/// Options of `growler compare`.
#[derive(Debug, Args)]
#[command(after_long_help = DETAILS)]
pub(crate) struct CompareCommand {
    /// The baseline: the directory of a run, a suite or an audit
    #[arg(value_name = "A")]
    a: PathBuf,

    /// The candidate, of the same kind
    #[arg(value_name = "B")]
    b: PathBuf,

    /// Tolerated worsening of a latency, throughput or recovery time [default: 10%]
    #[arg(long, value_name = "PERCENT", value_parser = percent)]
    threshold: Option<f64>,

    /// Tolerated drop in availability, in percentage points [default: 1%]
    #[arg(long, value_name = "PERCENT", value_parser = percent)]
    availability_threshold: Option<f64>,

    /// Noise floor: how much median latency and throughput vary on this machine without a change [default: 10%]
    #[arg(long, value_name = "PERCENT", value_parser = percent)]
    noise: Option<f64>,

    /// Compare only these figures, such as read.p99; fewer figures get narrower intervals
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    figure: Vec<Figure>,

    /// Also write an HTML report to this file
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,

    /// Print only JSON on standard output
    #[arg(long)]
    json: bool,
}

/// Parses `10%` as 0.1. The percent sign is required except for `0`, because `0.1` could mean 10 % or 0.1 %.
fn percent(text: &str) -> Result<f64, String> {
    let number = if text == "0" { Some(text) } else { text.strip_suffix('%') };
    let number = number.map(crate::spec::number).transpose()?;
    let valid = number.filter(|number| (0.0..=1e6).contains(number));
    valid.map(|number| number / 100.0).ok_or_else(|| "expected a percentage, such as 10%".to_owned())
}

impl CompareCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        self.html.iter().try_for_each(|page| super::destination::check_page("--html", page)).usage()?;
        let mut options = Options::default();
        options.threshold = self.threshold.unwrap_or(options.threshold);
        options.availability_threshold =
            self.availability_threshold.unwrap_or(options.availability_threshold);
        options.noise = self.noise.unwrap_or(options.noise);
        options.figures = self.figure;
        let comparison = match comparison::compare(&self.a, &self.b, &options) {
            Err(error) if error.verdict() == Verdict::Environment => Err(error).environment(),
            other => other.usage(),
        }?;
        for warning in comparison.warnings() {
            warn(&format!("growler: warning: {warning}"));
        }
        if self.json {
            print_json(&Versioned::new(&comparison)).internal()?;
        } else {
            print_verdict(Some(comparison.verdict));
            print_lines(comparison.lines(is_verbose()));
        }
        let Some(page) = &self.html else { return Ok(comparison.verdict) };
        match comparison.write_page(page) {
            Ok(()) if self.json => {}
            Ok(()) => print(&format!("report: {}", page.display())),
            // A regression stays one even if its report is lost.
            Err(error) => {
                warn(&format!("growler: {error}"));
                let failure =
                    if let ReportError::Run(error) = error { error.verdict() } else { Verdict::Internal };
                return Ok(comparison.verdict.combine(failure));
            }
        }
        Ok(comparison.verdict)
    }
}
