//! Renders the result of `growler compare` as text and as HTML.
//!
//! A is the baseline, and B the candidate. A *row* is one named test, with its runs. A *figure* is a measured quantity such as
//! `read.p99`. *Headline* figures are shown even if they did not change.

use minijinja::value::Serde;
use minijinja::{Value, context};
use serde::Serialize;

use super::figures::RECOVERY_MIN;
use super::file::{
    AnomalyChange, AnomalyStatus, Basis, Comparison, FigureChange, GuaranteeChange, Kind, Outcome,
    RowComparison, RowSide, Rule, Side,
};
use crate::analysis::performance::Unit;
use crate::files::audit::Answer;
use crate::files::contents::ReportError;
use crate::files::run::replace_file;
use crate::text::visible::visible;
use crate::text::words::{duration, grouped, join_and, moment};
use crate::verdict::Verdict;
use crate::views::report::{STYLE, render_template};
use crate::views::suite::page::SUITE_STYLE;

const TEMPLATES: [(&str, &str); 1] = [("comparison.html", include_str!("comparison.html"))];

/// The factor that the chart of a time's or rate's interval spans in each direction.
const CHART_FACTOR: f64 = 4.0;
/// The difference that the chart of an availability's interval spans in each direction.
const CHART_SHARE: f64 = 0.25;

/// Formats a change with its sign: `+102 %`, `×12`, `-1.50 points`. `change` is a difference of fractions if `unit` is `Share`,
/// and otherwise B / A - 1.
fn signed(change: f64, unit: Unit) -> String {
    match unit {
        Unit::Share => format!("{:+.2} points", change * 100.0),
        _ if change >= 9.0 => format!("×{:.0}", change + 1.0),
        _ if change.abs() < 0.0995 => format!("{:+.1} %", change * 100.0),
        _ => format!("{:+.0} %", change * 100.0),
    }
}

/// A fraction as a percentage, rounded to four decimals so that it prints without floating-point noise.
fn hundredths(fraction: f64) -> f64 {
    (fraction * 1e6).round() / 1e4
}

fn verdict_name(verdict: Option<Verdict>) -> &'static str {
    verdict.map_or("unfinished", Verdict::name)
}

impl Side {
    fn describe(&self) -> String {
        format!("{} ({}, {}, {})", self.path, self.name, moment(&self.started), verdict_name(self.verdict))
    }
}

impl GuaranteeChange {
    pub(super) fn describe(&self) -> String {
        let [a, b] = [self.a, self.b].map(|answer| answer.map_or("left out", Answer::words));
        format!("{}: {a} → {b} ({})", self.workload, self.guarantee)
    }
}

impl AnomalyChange {
    fn label(&self) -> &'static str {
        match self.status {
            AnomalyStatus::New if self.allowed => "new, allowed",
            AnomalyStatus::New => "new",
            AnomalyStatus::Fixed => "fixed",
            AnomalyStatus::NotRetested => "not retested",
            AnomalyStatus::Persists => "persists",
        }
    }

    fn tone(&self) -> &'static str {
        match self.status {
            AnomalyStatus::New if !self.allowed => "violation",
            AnomalyStatus::Fixed => "pass",
            AnomalyStatus::New | AnomalyStatus::NotRetested => "vacuous",
            AnomalyStatus::Persists => "measured",
        }
    }

    fn frequency(&self, row: &RowComparison) -> String {
        let [a, b] = [&row.a, &row.b].map(|side| side.as_ref().map_or(0, |side| side.runs));
        format!("runs: {} of {a} → {} of {b}", self.runs_a, self.runs_b)
    }
}

impl Outcome {
    fn label_and_tone(self) -> (&'static str, &'static str) {
        match self {
            Self::Regression => ("regression", "violation"),
            Self::Inconclusive => ("inconclusive", "unknown"),
            Self::Worse => ("worse", "vacuous"),
            Self::NoClearChange => ("no clear change", "measured"),
            Self::Better => ("better", "pass"),
            Self::Improvement => ("improvement", "pass"),
            Self::NotComparable => ("not comparable", "measured"),
        }
    }
}

/// A line of the table of figures.
#[derive(Serialize)]
struct FigureView {
    /// Name, A, B, change, interval and result.
    cells: [String; 6],
    tone: &'static str,
    /// The interval's ends and the estimate on the chart, from 0 to 100.
    chart: Option<[f64; 3]>,
    detectable: String,
}

impl FigureChange {
    pub(super) fn describe(&self) -> String {
        let [name, a, b, change, interval, _] = self.view().cells;
        match self.rule {
            None => format!("{name} {a} → {b}, {change} ({interval})"),
            Some(Rule::Unbounded) => format!("{name} {a} → {b} in every run of B"),
            Some(Rule::MostlyUnbounded) => format!("{name} {a} → {b} in most runs of B"),
            Some(Rule::EveryRun) => format!("{name} {a} → {b}, {change}, clearly worse in every run of B"),
        }
    }

    fn is_notable(&self) -> bool {
        self.is_headline
            || matches!(
                self.outcome,
                Outcome::Regression | Outcome::Inconclusive | Outcome::Improvement | Outcome::Worse
            )
    }

    fn view(&self) -> FigureView {
        let (unit, change) = (self.unit, self.change);
        let [a, b] = [self.a, self.b].map(|value| value.map_or_else(|| "–".to_owned(), |v| unit.format(v)));
        let (label, tone) = self.outcome.label_and_tone();
        let estimate = change.map(|change| signed(change.estimate, unit));
        let interval = change.map(|change| {
            format!(
                "{} to {}",
                signed(change.low, unit).trim_end_matches(" points"),
                signed(change.high, unit)
            )
        });
        let position = |change: f64| {
            let x =
                if unit == Unit::Share { change / CHART_SHARE } else { change.ln_1p() / CHART_FACTOR.ln() };
            (500.0 + 500.0 * x.clamp(-1.0, 1.0)).round() / 10.0
        };
        let (estimate, interval) = (estimate.unwrap_or_default(), interval.unwrap_or_default());
        FigureView {
            cells: [visible(&self.name).into_owned(), a, b, estimate, interval, label.to_owned()],
            tone,
            chart: change.map(|change| [change.low, change.high, change.estimate].map(position)),
            detectable: change.map(|change| signed(change.detectable, unit)).unwrap_or_default(),
        }
    }
}

impl RowComparison {
    pub(super) fn verdicts(&self) -> String {
        let name = |side: &RowSide| verdict_name(side.verdict);
        match (self.a.as_ref().map(name), self.b.as_ref().map(name)) {
            (Some(a), Some(b)) => format!("{a} → {b}"),
            (Some(a), None) => format!("{a} → removed"),
            (None, b) => format!("added → {}", b.unwrap_or_default()),
        }
    }

    /// The comparable figures in two tables: the headline figures and notable changes, then the rest. With `all`, the first table
    /// has them all.
    fn tables(&self, all: bool) -> [Vec<FigureView>; 2] {
        let compared = self.figures.iter().filter(|figure| figure.outcome != Outcome::NotComparable);
        let (first, others): (Vec<_>, Vec<_>) = compared.partition(|figure| all || figure.is_notable());
        [first, others].map(|figures| figures.into_iter().map(FigureChange::view).collect())
    }

    /// Notes on each side's runs, followed by the figures that are not comparable, grouped by reason. Unless `all` is set, long
    /// lists of figures are cut short.
    fn notes(&self, all: bool) -> Vec<String> {
        let mut notes = Vec::new();
        for (letter, side) in [("A", &self.a), ("B", &self.b)] {
            notes.extend(side.iter().flat_map(|side| &side.notes).map(|note| format!("{letter}, {note}")));
        }
        let reasons =
            self.figures.iter().filter_map(|figure| Some((figure.reason.as_ref()?, figure.name.clone())));
        for (reason, mut names) in grouped(reasons) {
            if !all && names.len() > 5 {
                let more = names.split_off(4).len();
                names.push(format!("{more} more"));
            }
            notes.push(format!("not comparable, {reason}: {}", join_and(&names, "and")));
        }
        notes
    }

    fn lines(&self, all: bool) -> Vec<String> {
        let mut lines = vec![String::new(), format!("{}: {}", self.name, self.verdicts())];
        for anomaly in &self.anomalies {
            lines.push(format!("  {}: {} ({})", anomaly.label(), anomaly.name, anomaly.frequency(self)));
            if anomaly.status == AnomalyStatus::New {
                lines.extend(anomaly.example.iter().chain(&anomaly.run).map(|text| format!("    {text}")));
            }
        }
        let [shown, others] = self.tables(all);
        let head = ["figure", "A", "B", "change", "interval", "result"].map(str::to_owned);
        let table: Vec<_> = std::iter::once(&head).chain(shown.iter().map(|view| &view.cells)).collect();
        let [n, a, b, c, i, _] = std::array::from_fn(|column| {
            table.iter().map(|cells| cells[column].chars().count()).max().unwrap_or(0)
        });
        for [name, in_a, in_b, change, interval, result] in table.into_iter().filter(|_| !shown.is_empty()) {
            lines.push(format!(
                "  {name:<n$}  {in_a:>a$}  {in_b:>b$}  {change:>c$}  {interval:<i$}  {result}"
            ));
        }
        if !others.is_empty() {
            lines.push(format!("  {} more figures are not clearly worse; -v lists them", others.len()));
        }
        lines.extend(self.notes(all).iter().map(|note| format!("  {note}")));
        lines
    }

    fn view(&self) -> Value {
        let anomaly = |found: &AnomalyChange| {
            Value::from(Serde((found.clone(), found.label(), found.tone(), found.frequency(self))))
        };
        let [shown, others] = self.tables(false);
        context! {
            name => self.name.clone(),
            verdicts => self.verdicts(),
            anomalies => self.anomalies.iter().map(anomaly).collect::<Vec<_>>(),
            shown => Value::from(Serde(shown)),
            others => Value::from(Serde(others)),
            notes => self.notes(true),
        }
    }
}

impl Comparison {
    /// Returns `text` prefixed with the row's name, or unchanged if two single runs are compared.
    pub(super) fn in_row(&self, row: &RowComparison, text: &str) -> String {
        if self.kind == Kind::Run { text.to_owned() } else { format!("{}: {text}", row.name) }
    }

    fn figures(&self) -> impl Iterator<Item = &FigureChange> {
        self.rows.iter().flat_map(|row| &row.figures)
    }

    /// Notes on how large a regression could have gone undetected, and on how the confidence intervals were computed. Empty if no
    /// figure has an interval.
    pub(super) fn method(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if self.compared == 0 {
            return notes;
        }
        let mut largest: Vec<(&FigureChange, f64)> = Vec::new();
        let headlines = self.figures().filter(|figure| figure.is_headline);
        for (figure, size) in headlines.filter_map(|figure| Some((figure, figure.change?.detectable))) {
            match largest.iter_mut().find(|(other, _)| other.name == figure.name) {
                Some((_, most)) if size.abs() > most.abs() => *most = size,
                Some(_) => {}
                None => largest.push((figure, size)),
            }
        }
        let sizes: Vec<_> = largest
            .iter()
            .map(|(figure, size)| format!("{} {}", figure.name, signed(*size, figure.unit)))
            .collect();
        if !sizes.is_empty() {
            notes.push(format!(
                "regressions up to these sizes could have gone undetected: {}",
                sizes.join(", ")
            ));
        }
        let [confidence, noise, threshold, points] = [
            self.confidence,
            self.options.noise,
            self.options.threshold,
            self.options.availability_threshold,
        ]
        .map(hundredths);
        notes.push(format!(
            "the intervals ({}) hold together with {confidence} % confidence, given a noise floor of {noise} % \
             (--noise); a regression's whole interval lies past {threshold} % (--threshold), or for availability \
             {points} in 100 requests",
            self.compared
        ));
        if self.figures().filter_map(|figure| figure.change).any(|change| change.basis >= Basis::Slices) {
            notes.push(
                "a single run cannot show run-to-run noise: such intervals rest on slices of the run and the noise \
                 floor; a suite with three or more seeds measures it"
                    .to_owned(),
            );
        }
        let recovery = self.figures().filter(|figure| figure.name.ends_with("recovery"));
        if recovery.flat_map(|figure| [figure.a, figure.b]).flatten().next().is_some() {
            notes.push(format!("a recovery counts as at least {}", duration(RECOVERY_MIN as u64)));
        }
        notes
    }

    /// A warning for each way in which the comparison may mislead: both sides are the same directory, a side is only one shard of
    /// a suite, or the builds or settings differ.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let same = (self.a.path == self.b.path).then(|| "A and B are the same directory".to_owned());
        let settings = self.settings.iter().map(|setting| {
            let [a, b] = [&setting.a, &setting.b].map(|value| value.as_deref().unwrap_or("unset"));
            let rows = if setting.rows.is_empty() {
                String::new()
            } else {
                format!(" in {}", setting.rows.join("; "))
            };
            format!("settings differ{rows}: {} is {a} in A and {b} in B", setting.name)
        });
        let builds = self.builds.as_ref().map(|builds| {
            let [a, b] = [&builds.a, &builds.b].map(|all| join_and(all, "and"));
            format!("A and B come from different builds of growler: {a} in A, {b} in B")
        });
        let shards = [("A", &self.a), ("B", &self.b)].into_iter().filter_map(|(letter, side)| {
            Some(format!(
                "{letter} is only shard {} of its suite; `growler merge` gives the whole",
                side.shard?
            ))
        });
        same.into_iter().chain(shards).chain(builds).chain(settings).collect()
    }

    /// The text that follows the verdict. Unless `all`, it leaves out minor figures that are not worse.
    #[must_use]
    pub fn lines(&self, all: bool) -> Vec<String> {
        let mut lines: Vec<_> = self.reasons.iter().map(|reason| format!("  {reason}")).collect();
        lines.extend([format!("A: {}", self.a.describe()), format!("B: {}", self.b.describe())]);
        if !self.guarantees.is_empty() {
            lines.extend([String::new(), "changed guarantees".to_owned()]);
            lines.extend(self.guarantees.iter().map(|change| format!("  {}", change.describe())));
        }
        lines.extend(self.rows.iter().flat_map(|row| row.lines(all)));
        lines.extend((!self.notes.is_empty()).then(String::new));
        lines.extend(self.notes.iter().map(|note| format!("note: {note}")));
        lines
    }

    /// Writes the HTML report.
    ///
    /// # Errors
    /// [`ReportError::Run`] when the file cannot be written, [`ReportError::Render`] on a defect of the template.
    pub fn write_page(&self, path: &std::path::Path) -> Result<(), ReportError> {
        let anomalies = |status| {
            self.rows.iter().flat_map(|row| &row.anomalies).filter(|found| found.status == status).count()
        };
        let figures = |outcome| self.figures().filter(|figure| figure.outcome == outcome).count();
        let facts = [
            ("new anomalies", anomalies(AnomalyStatus::New)),
            ("fixed anomalies", anomalies(AnomalyStatus::Fixed)),
            ("figures compared", self.compared),
            ("regressed", figures(Outcome::Regression)),
            ("inconclusive", figures(Outcome::Inconclusive)),
            ("improved", figures(Outcome::Improvement)),
            ("not comparable", figures(Outcome::NotComparable)),
        ];
        let page = context! {
            style => Value::from_safe_string(format!("{STYLE}\n{SUITE_STYLE}")),
            title => match self.verdict {
                Verdict::Pass => "No regression found",
                Verdict::Violation => "Regression",
                Verdict::Unknown => "Inconclusive",
                _ => "Too little to compare",
            },
            verdict => self.verdict.name(),
            sign => self.verdict.sign(),
            name => self.b.name.clone(),
            a => self.a.describe(),
            b => self.b.describe(),
            facts => Value::from(Serde(facts)),
            reasons => self.reasons.clone(),
            warnings => self.warnings(),
            notes => self.notes.clone(),
            guarantees => self.guarantees.iter().map(GuaranteeChange::describe).collect::<Vec<_>>(),
            rows => self.rows.iter().map(RowComparison::view).collect::<Vec<_>>(),
        };
        Ok(replace_file(path, render_template("the comparison", &TEMPLATES, page)?.as_bytes())?)
    }
}
