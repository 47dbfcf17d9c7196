//! The HTML report of a suite: the verdict, the map and the table of all runs.
//!
//! It opens from disk, needs no network or script, and links to each run's report by a relative path. Failures come
//! first. Expected and merely measured results come last, collapsed.

use growler_checker::verdict::Validity;
use minijinja::value::Serde;
use minijinja::{Value, context};
use serde::Serialize;

use super::runs::SuiteRuns;
use super::{map, table};
use crate::files::contents::ReportError;
use crate::files::suite::{Row, Run, SuiteFile};
use crate::text::words;
use crate::verdict::Verdict;
use crate::views::report::{STYLE, render_page};
use crate::views::summary::data::Summary;
use crate::views::summary::diagnostic::DiagnosticView;

const TEMPLATES: [(&str, &str); 4] = [
    ("suite.html", include_str!("page/suite.html")),
    ("findings.html", include_str!("page/findings.html")),
    ("map.html", include_str!("page/map.html")),
    ("rows.html", include_str!("page/rows.html")),
];

/// Additional styles for reports about many runs.
pub(crate) const SUITE_STYLE: &str = include_str!("page/suite.css");

/// Renders the page from `suite.json` alone, without the evidence stored in the runs' directories.
///
/// # Errors
/// [`ReportError::Render`] on a defect of the template.
pub fn render(suite: &SuiteFile) -> Result<String, ReportError> {
    Summary::of_suite(suite, &SuiteRuns::default()).suite_page(suite)
}

impl Summary {
    /// The page of the suite that this summarizes.
    ///
    /// # Errors
    /// [`ReportError::Render`] on a defect of the template.
    pub fn suite_page(&self, suite: &SuiteFile) -> Result<String, ReportError> {
        let promises = table::promises(suite);
        let rows: Vec<RowView> =
            suite.own_rows().enumerate().map(|(at, row)| row_view(suite, row, at + 1, &promises)).collect();
        let diagnostics: Vec<_> = self.failing().map(DiagnosticView::from).collect();
        let page = context! {
            style => Value::from_safe_string(format!("{STYLE}\n{SUITE_STYLE}")),
            started => words::moment(&suite.started),
            facts => Value::from(Serde(facts(suite))),
            diagnostics => Value::from(Serde(diagnostics)),
            map => Value::from(Serde(map::draw(suite))),
            promises => promises,
            seeds => suite.seeds.clone(),
            unexpected => rows.iter().any(|row| !row.unexpected.is_empty()),
            known => rows.iter().any(|row| !row.known.is_empty()),
            rows => Value::from(Serde(rows)),
            versions => versions(suite),
        };
        render_page(&TEMPLATES, self, page)
    }
}

#[derive(Debug, Serialize)]
struct RowView {
    number: usize,
    name: String,
    /// The verdict's CSS class: its name, `measured` or `waiting`.
    style: &'static str,
    sign: &'static str,
    counts_as: String,
    measured: Vec<MeasuredView>,
    runs: Vec<RunView>,
    /// The findings of runs that do not count as a pass.
    unexpected: Vec<Finding>,
    /// The findings of the other runs.
    known: Vec<Finding>,
}

/// A table cell that says in how many runs of a test an additional consistency model held. It does not affect the
/// verdict.
#[derive(Debug, Serialize)]
struct MeasuredView {
    style: &'static str,
    sign: &'static str,
    words: String,
    /// The seeds whose histories violate it, with their result files.
    broken: Vec<(u64, String)>,
}

/// The table cell of one run: its verdict, and a link to its report or log.
#[derive(Debug, Serialize)]
struct RunView {
    style: &'static str,
    sign: &'static str,
    words: String,
    /// Whether the run counts as a pass despite this verdict.
    aside: bool,
    link: Option<String>,
}

#[derive(Debug, Serialize)]
struct Finding {
    seed: u64,
    words: Vec<String>,
    links: Vec<(String, String)>,
}

fn row_view(suite: &SuiteFile, row: &Row, number: usize, promises: &[String]) -> RowView {
    let style = match row.verdict {
        None => "waiting",
        Some(Verdict::Pass) if !row.judge || row.runs.iter().any(Run::is_skipped) => "measured",
        Some(verdict) => verdict.name(),
    };
    let runs = suite.seeds.iter().map(|seed| {
        let run = row.runs.iter().find(|run| run.seed == *seed);
        match run {
            None if suite.shard.is_some() => {
                RunView { words: "other shard".to_owned(), ..run_view(&Run::default()) }
            }
            None => run_view(&Run::default()),
            Some(run) => run_view(run),
        }
    });
    let (unexpected, known): (Vec<&Run>, Vec<&Run>) = row.runs.iter().partition(|run| run.fails());
    RowView {
        number,
        name: row.name.clone(),
        style,
        sign: if style == "measured" { "·" } else { row.verdict.map_or("–", Verdict::sign) },
        counts_as: table::counts_as(row),
        measured: promises.iter().map(|promise| measured_view(row, promise)).collect(),
        runs: runs.collect(),
        unexpected: unexpected.into_iter().filter_map(finding).collect(),
        known: known.into_iter().filter_map(finding).collect(),
    }
}

fn measured_view(row: &Row, promise: &str) -> MeasuredView {
    let words = table::measured(row, promise);
    let answers = || row.runs.iter().filter_map(|run| Some((run.seed, run.measured.get(promise)?)));
    let (style, sign) = match answers().map(|(_, measured)| measured.valid).max() {
        None => ("none", ""),
        Some(Validity::Valid) => ("held", "✓"),
        Some(Validity::Unknown) => ("unknown", "?"),
        Some(Validity::Invalid) => ("broken", "✕"),
    };
    let broken = answers()
        .filter(|(_, measured)| measured.valid == Validity::Invalid)
        .map(|(seed, measured)| (seed, measured.file.clone()));
    MeasuredView { style, sign, words, broken: broken.collect() }
}

fn run_view(run: &Run) -> RunView {
    let unchecked =
        |style, sign, words: &str| RunView { style, sign, words: words.to_owned(), aside: false, link: None };
    let (Some(verdict), Some(counts_as)) = (run.verdict, run.counts_as) else {
        return unchecked("waiting", "–", "not run");
    };
    if run.is_skipped() {
        return RunView { aside: true, link: link(run), ..unchecked("measured", "·", "skipped") };
    }
    let aside = counts_as == Verdict::Pass && verdict != counts_as;
    let shown = if aside { verdict } else { counts_as };
    let words = match verdict {
        verdict if verdict == shown => verdict.to_string(),
        verdict => format!("{verdict}, counts as {counts_as}"),
    };
    RunView { style: shown.name(), sign: shown.sign(), words, aside, link: link(run) }
}

/// A link to the run's report, or else to its log.
fn link(run: &Run) -> Option<String> {
    run.report().or_else(|| run.verdict.and(run.log.clone()))
}

fn finding(run: &Run) -> Option<Finding> {
    let mut words = run.reasons.clone();
    let mut links: Vec<(String, String)> = Vec::new();
    links.extend(run.report().map(|report| ("report".to_owned(), report)));
    links.extend(run.log.iter().map(|log| ("log".to_owned(), log.clone())));
    for (promise, measured) in &run.measured {
        if measured.valid != Validity::Valid {
            words.extend(measured.reasons.iter().map(|why| format!("measured as {promise}: {why}")));
            links.push((promise.clone(), measured.file.clone()));
        }
    }
    (!words.is_empty()).then_some(Finding { seed: run.seed, words, links })
}

fn facts(suite: &SuiteFile) -> Vec<(&'static str, String)> {
    let ops = suite.runs().filter_map(|run| run.stats).map(|stats| stats.ops).sum();
    let took = suite.took_ms.map_or("–".to_owned(), |ms| words::duration(ms * 1_000_000));
    let pairs = [
        ("runs", suite.runs().count().to_string()),
        ("shards", suite.merge.as_ref().map_or_else(String::new, |merge| merge.shards.to_string())),
        ("in parallel", suite.parallel.to_string()),
        ("operations", words::count(ops)),
        ("took", took),
    ];
    pairs.into_iter().filter(|(_, value)| !value.is_empty()).collect()
}

fn versions(suite: &SuiteFile) -> String {
    suite.versions.iter().map(|(name, version)| format!("{name} {version}")).collect::<Vec<_>>().join(", ")
}
