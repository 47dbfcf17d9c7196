//! The HTML report of a run: one file that opens from disk, needs no network and contains no secrets.
//!
//! Rust computes the numbers, texts and positions. The templates under `page/` draw them, and escape every value,
//! because values come from the system under test. Charts and counterexamples are inline SVG and need no script. The
//! scripts show one view at a time, and add zoom, search and the timeline of operations. They are ES modules, which
//! `report/script.rs` joins. The output depends only on the run's files, apart from the link to the page above it.
//!
//! To draw a new kind of finding, start at `checker/src/finding/details.rs` and `results/src/views/report/diagram.rs`.
//!
//! To add a section to the report, start at its view's template, which `report/page/page.html` lists.
//! `explorer/navigation.js` switches between the views.

mod axis;
mod cause;
mod charts;
mod convergence;
mod copies;
mod diagram;
mod exchanges;
mod findings;
mod interruptions;
mod objectives;
mod overview;
mod parent;
mod performance;
mod picture;
mod replicas;
mod roles;
mod script;
mod sensitivity;
mod tables;
mod timeline;
mod tracks;
mod wall_clock;

use std::io::Read;
use std::path::{Path, PathBuf};

use growler_checker::history::History;
use minijinja::syntax::SyntaxConfig;
use minijinja::value::Serde;
use minijinja::{Environment, Value, context};
use serde::Serialize;

use crate::analysis::activity::Activity;
use crate::analysis::availability::disturbances;
use crate::analysis::{bare_history, meaning};
use crate::baseline;
use crate::files::contents::{Abridged, Contents, FaultSource, ReportError, open_with, with_shown};
use crate::files::recording::{Reading, Recording};
use crate::files::run::{RunError, RunFolder, replace_file};
use crate::files::test_file::Timings;
use crate::text::escape;
use crate::text::visible::visible;
use crate::text::words::{seconds, sentence_case};
use crate::verdict::{Results, Verdict};
use crate::views::summary;
use crate::views::summary::data::Summary;
use crate::views::summary::diagnostic::DiagnosticView;

/// The most findings of a run's other workloads that its page shows. Their own pages have all.
const ELSEWHERE_MAX: usize = 3;

/// The report's templates, by the names under which they include one another. The first is the page.
const TEMPLATES: [(&str, &str); 21] = [
    ("page.html", include_str!("report/page/page.html")),
    ("navigator.html", include_str!("report/page/navigator.html")),
    ("findings.html", include_str!("report/page/findings.html")),
    ("finding.html", include_str!("report/page/finding.html")),
    ("cause.html", include_str!("report/page/cause.html")),
    ("exchanges.html", include_str!("report/page/exchanges.html")),
    ("picture.html", include_str!("report/page/picture.html")),
    ("replicas.html", include_str!("report/page/replicas.html")),
    ("convergence.html", include_str!("report/page/convergence.html")),
    ("copies.html", include_str!("report/page/copies.html")),
    ("checks.html", include_str!("report/page/checks.html")),
    ("performance.html", include_str!("report/page/performance.html")),
    ("faults.html", include_str!("report/page/faults.html")),
    ("run.html", include_str!("report/page/run.html")),
    ("tracks.html", include_str!("report/page/tracks.html")),
    ("explorer.html", include_str!("report/page/explorer/explorer.html")),
    ("axis.html", include_str!("report/page/axis.html")),
    ("bands.html", include_str!("report/page/bands.html")),
    ("chart.html", include_str!("report/page/chart.html")),
    ("charts.html", include_str!("report/page/charts.html")),
    ("macros.html", include_str!("report/page/macros.html")),
];

pub(crate) const STYLE: &str = include_str!("report/page/style.css");
/// Styles that only the report of an eventually consistent store needs.
const CONVERGENCE_STYLE: &str = include_str!("report/page/convergence.css");
const VIEWS_STYLE: &str = include_str!("report/page/views.css");
const EXPLORER_STYLE: &str = include_str!("report/page/explorer/explorer.css");

/// Builds `index.html` from the run's other files, and returns its path. All but the history may be missing.
///
/// # Errors
/// [`ReportError`] when the history cannot be read, or the page cannot be written.
pub fn build(run: &RunFolder) -> Result<PathBuf, ReportError> {
    Reading::default().build_report(run)
}

impl Reading<'_> {
    /// Builds the run's `index.html` like [`build`] and returns its path, but reads the history within the memory limits of
    /// `self`.
    ///
    /// # Errors
    /// The same as `build`.
    pub fn build_report(self, run: &RunFolder) -> Result<PathBuf, ReportError> {
        open_with(run, self, |contents| {
            build_from(contents, &Summary::of_contents(contents, run.path()), run)
        })
    }
}

/// Writes the run's `index.html` like [`build`] and returns its path, from `contents`, the run's files as already read.
pub(crate) fn build_from(
    contents: &Contents<'_>,
    summary: &Summary,
    run: &RunFolder,
) -> Result<PathBuf, ReportError> {
    // Without `test.json`, the directory may be the user's own, and only hold a history.
    if contents.test.is_none() && is_foreign_page(&run.index_html()) {
        return Err(RunError::InTheWay { path: run.index_html() }.into());
    }

    let started = contents.test.as_ref().and_then(|test| test.timings.started.parse().ok());
    let page = render(contents, summary, &run.path().to_string_lossy(), started)?;
    contents.verify(run.path())?;
    run.write_bytes(&run.index_html(), page.as_bytes())?;
    Ok(run.index_html())
}

/// Whether a file exists at `path` that lacks the title of growler's reports.
fn is_foreign_page(path: &Path) -> bool {
    let mut head = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(4096).read_to_end(&mut head));
    read.is_ok() && !String::from_utf8_lossy(&head).contains("– growler</title>")
}

/// Writes to `to` the report of a history `file` that belongs to no run directory, with the results of `growler check`.
///
/// # Errors
/// [`ReportError`] when the page cannot be written.
pub fn page_of(file: &Path, history: &History<'_>, results: &Results, to: &Path) -> Result<(), ReportError> {
    write_page(file, history, None, results, to)
}

impl Recording {
    /// Writes to `to` the report of the history `file` like [`page_of`], from this recording of it, which may have any length.
    ///
    /// # Errors
    /// The same as `page_of`.
    pub fn write_page(&self, file: &Path, results: &Results, to: &Path) -> Result<(), ReportError> {
        with_shown(self, file, Some(results), |history, abridged, _| {
            write_page(file, history, abridged, results, to)
        })
    }
}

fn write_page(
    file: &Path,
    history: &History<'_>,
    abridged: Option<Abridged<'_>>,
    results: &Results,
    to: &Path,
) -> Result<(), ReportError> {
    let shifted = bare_history::Shifted::of(history.events());
    let paired = shifted.as_ref().and_then(|shifted| History::new(&shifted.events).ok());
    let (events, operations) = match &paired {
        Some(paired) => (paired.events(), paired.operations()),
        None => (history.events(), history.operations()),
    };

    let origin_ns = shifted.as_ref().map_or(0, |shifted| shifted.origin_ns);
    let (plan, about_faults) = bare_history::faults(history.events(), origin_ns);
    let contents = Contents {
        results: Some(results.clone()),
        plan,
        fault_source: FaultSource::History,
        notes: shifted.iter().map(bare_history::Shifted::note).chain(about_faults).collect(),
        events,
        operations,
        abridged,
        origin_ns,
        ..Contents::default()
    };

    let started = shifted.as_ref().and_then(bare_history::Shifted::started);
    let mut summary = Summary::of_contents(&contents, file);
    summary.add_scope("consistency model", results.promise.clone());
    let page = render(&contents, &summary, &file.to_string_lossy(), started)?;
    contents.verify(file)?;
    Ok(replace_file(to, page.as_bytes())?)
}

/// Returns the report's HTML. `folder` is the run's path, for the commands that it shows. `started` is the wall-clock time at
/// 0 s.
fn render(
    contents: &Contents<'_>,
    summary: &Summary,
    folder: &str,
    started: Option<jiff::Timestamp>,
) -> Result<String, ReportError> {
    let axis = axis::Axis::new(contents.end_ns());

    let no_plan = growler_plan::Plan::default();
    let no_timings = Timings::default();
    let timings = contents.test.as_ref().map_or(&no_timings, |test| &test.timings);
    let disturbed = disturbances(contents.plan.as_ref().unwrap_or(&no_plan), timings, axis.run_ns);
    let Activity { series, availability, functions } = Activity::of(contents, &disturbed, axis.run_ns);
    let measured = crate::analysis::performance::shown(contents);
    let interrupted = crate::analysis::performance::interruptions(contents);

    let (listed, unlisted) = findings::numbered(contents);
    let findings = findings::findings(contents, &listed, unlisted, folder, axis);
    let cited = findings.cited(&listed);
    let (data, shown) = timeline::data(contents, &Vec::from_iter(&cited), &series, axis.run_ns);
    let convergence = convergence::section(contents);
    let needs_style = convergence.is_some() || findings.show_replicas();
    let elsewhere = summary.failing().filter(|finding| finding.workload.is_some()).take(ELSEWHERE_MAX);
    let style = [
        STYLE,
        EXPLORER_STYLE,
        VIEWS_STYLE,
        diagram::STYLE,
        cause::STYLE,
        if needs_style { CONVERGENCE_STYLE } else { "" },
    ]
    .concat();
    let page = context! {
        style => Value::from_safe_string(style),
        scripts => Value::from_safe_string(script::bundle()),
        data => Value::from_safe_string(script_safe(&data)?),
        shown => Serde(shown),
        overview => Serde(overview::overview(contents, measured.as_deref(), interrupted.as_deref())),
        parent => Serde(contents.test.as_ref().and_then(|_| parent::parent(Path::new(folder)))),
        interruptions => interrupted.as_deref().map(|periods| interruptions::by_kind(contents, periods)),
        compact => true,
        is_worst_elsewhere => summary.failing().next().is_some_and(|worst| worst.workload.is_some()),
        elsewhere => Serde(Vec::from_iter(elsewhere.map(DiagnosticView::from))),
        rerun => contents.results.as_ref().and_then(|results| results.rerun.clone()),
        objectives => Serde(contents.results.as_ref().map(|results| &results.objectives)),
        objective_charts => Serde(objectives::charts(contents, axis)),
        performance => measured.as_deref().map(performance::table),
        placement => Serde(contents.test.as_ref().map(|test| &test.placement)),
        convergence => Serde(convergence),
        copies => Serde(copies::sections(contents, axis)),
        exposure => contents.results.as_ref().and_then(|results| Some(results.exposure.as_ref()?.words())).filter(|_| !meaning::is_sequential(contents)),
        sensitivity => sensitivity::rows(contents),
        tracks => tracks::tracks(contents, &findings, &series, &availability, axis),
        findings => Serde(findings),
        wall_clock => started.map(wall_clock::wall_clock),
        has_times => contents.has_times(),
        is_run => contents.test.is_some(),
        tables => tables::tables(contents, functions, &availability, axis),
        node_logs => Serde(cause::node_logs(contents)),
        notes => contents.all_notes(),
    };
    render_page(&[&TEMPLATES[..], &diagram::TEMPLATES].concat(), summary, page)
}

/// Returns the HTML of the first of `templates`, each a name and a source. Its variables are `data`, `summary` and the verdict's
/// `sign`. It may include the shared templates that show `summary` and its comparison with the baseline.
pub(crate) fn render_page(
    templates: &[(&'static str, &'static str)],
    summary: &Summary,
    data: Value,
) -> Result<String, ReportError> {
    let head = context! {
        summary => Serde(summary),
        sign => summary.verdict.map_or("?", Verdict::sign),
        ..data
    };
    render_template("index.html", &[templates, &summary::TEMPLATES, &[baseline::TEMPLATE]].concat(), head)
}

/// Renders the first of `templates`, each a name and a source, with the variables in `data`. It may include the others. Names
/// must end in `.html`, which turns on escaping. `what` names the output in errors.
pub(crate) fn render_template(
    what: &'static str,
    templates: &[(&'static str, &'static str)],
    data: Value,
) -> Result<String, ReportError> {
    let failed = |e: minijinja::Error| ReportError::Render { what, reason: format!("{e:#}") };
    let mut environment = Environment::new();
    environment
        .set_syntax(SyntaxConfig::builder().trim_blocks(true).lstrip_blocks(true).build().map_err(failed)?);
    environment.set_formatter(escape::html);
    environment.add_filter("visible", |text: &str| visible(text).into_owned());
    environment.add_filter("seconds", seconds);
    environment.add_filter("sentence_case", sentence_case);
    for (name, source) in templates {
        environment.add_template(name, source).map_err(failed)?;
    }
    environment.get_template(templates[0].0).and_then(|template| template.render(data)).map_err(failed)
}

/// Serializes `data` as JSON for a script element. Each `<` is escaped, so that no value can end the element.
fn script_safe<T: Serialize>(data: &T) -> Result<String, ReportError> {
    let json = serde_json::to_string(data)
        .map_err(|e| ReportError::Render { what: "the timeline", reason: e.to_string() })?;
    Ok(json.replace('<', "\\u003c"))
}
