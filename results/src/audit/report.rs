//! An audit as text and as HTML. Both show only what `audit.json` holds.

use std::collections::BTreeMap;

use growler_checker::finding::BaselineStatus;
use minijinja::value::Serde;
use minijinja::{Value, context};

use super::{Answer, Asked, Audit, CauseGroup, FindingCount};
use crate::baseline::{self, Digest};
use crate::files::contents::ReportError;
use crate::files::test_file::rerun_line;
use crate::render::summary::baseline_section;
use crate::report::{STYLE, render_template};
use crate::suite::page::SUITE_STYLE;
use crate::suite::{SuiteFile, summary};
use crate::text::visible::visible;
use crate::text::words::{self, clip, count, counted, grouped};

const TEMPLATES: [(&str, &str); 2] = [("audit.html", include_str!("audit.html")), baseline::TEMPLATE];

/// Limits that keep the text on one screen: the causes, the wrong requests of one, the characters of a line, and those of a reason.
const CAUSES_MAX: usize = 5;
const REQUESTS_MAX: usize = 3;
const LINE_CHARS_MAX: usize = 118;
const REASON_CHARS_MAX: usize = 236;

impl Answer {
    /// Its label in reports.
    #[must_use]
    pub fn words(self) -> &'static str {
        match self {
            Self::Kept => "kept",
            Self::Broken => "broken",
            Self::NotOffered => "not offered",
            Self::NotShown => "not shown",
        }
    }

    /// The CSS class for its colour.
    fn style(self) -> &'static str {
        match self {
            Self::Kept => "pass",
            Self::Broken => "violation",
            Self::NotOffered => "measured",
            Self::NotShown => "vacuous",
        }
    }
}

impl Asked {
    /// The evidence for the result, in a line.
    #[must_use]
    pub fn grounds(&self) -> String {
        let evidence = match self.answer {
            Answer::Broken if !self.anomalies.is_empty() => {
                tally(self.anomalies.iter().map(|(name, n)| (name.clone(), *n)))
            }
            Answer::Kept => {
                let sensitivity = self.sensitivity.map(|share| format!(", sensitivity {share:.2}"));
                let races = format!("{} operations, {} races", count(self.operations), count(self.races));
                races + &sensitivity.unwrap_or_default()
            }
            _ => self.reasons.first().cloned().unwrap_or_default(),
        };
        if self.known { format!("known: {evidence}") } else { evidence }
    }
}

/// `lost-write (3), stale-read (1)`, in order of first appearance.
fn tally(counts: impl Iterator<Item = (String, u64)>) -> String {
    let sum = |(name, counts): (String, Vec<u64>)| format!("{name} ({})", counts.iter().sum::<u64>());
    grouped(counts).into_iter().map(sum).collect::<Vec<_>>().join(", ")
}

impl FindingCount {
    /// `new wrong-item`, or without a baseline only the name.
    fn title(&self) -> String {
        self.status
            .map_or_else(|| self.anomaly.clone(), |status| format!("{} {}", status.name(), self.anomaly))
    }
}

impl CauseGroup {
    /// How it compares with a baseline. A known cause stays known beside unrecorded cases.
    fn label(&self) -> Option<&'static str> {
        let statuses = self.findings.iter().filter_map(|finding| finding.status);
        let status = if self.known { statuses.max().or(Some(BaselineStatus::Known)) } else { statuses.min() };
        status.map(BaselineStatus::name)
    }

    fn broken(&self) -> String {
        if self.breaks.is_empty() { "no listed guarantee".to_owned() } else { self.breaks.join(", ") }
    }

    /// For each kind of request that has a wrong result, its description and an example.
    fn requests(&self) -> Vec<(String, String)> {
        let findings =
            self.findings.iter().filter(|finding| !finding.features.is_empty() && !finding.side_effect);
        findings
            .map(|one| (format!("{}: {}", one.title(), one.features.join(", ")), one.example.clone()))
            .collect()
    }

    /// The labelled details of a cause.
    fn facts(&self) -> Vec<(&'static str, String)> {
        let anomalies = |side_effect| {
            let findings = self.findings.iter().filter(|finding| finding.side_effect == side_effect);
            tally(findings.map(|finding| (finding.title(), finding.count)))
        };
        let facts = [
            ("anomalies", anomalies(false)),
            ("possible side effects", anomalies(true)),
            ("breaks", self.broken()),
            ("leaves undecided", self.undecided.join(", ")),
        ];
        facts.into_iter().filter(|(_, text)| !text.is_empty()).collect()
    }
}

impl Audit {
    fn notes_of(&self, row: &Asked) -> &[String] {
        self.notes.get(&row.workload).map_or(&[], Vec::as_slice)
    }

    /// `summary.md`, given the suite that this audit evaluates.
    #[must_use]
    pub fn summary(&self, suite: &SuiteFile) -> String {
        let cells = |row: &Asked| {
            vec![row.workload.clone(), row.answer.words().to_owned(), row.promise.clone(), row.grounds()]
        };
        let names = ["workload", "result", "guarantee", "evidence"].map(str::to_owned);
        let rows: Vec<_> = self.table.promises.iter().map(cells).collect();
        let lines: Vec<_> = self.preamble().into_iter().chain(self.exercised()).collect();
        let lead = baseline_section(&self.changes, self.rerun.as_deref());
        summary::with_table(suite, &lead, &lines, &names, &rows)
    }

    fn number(&self, answer: Answer) -> usize {
        self.table.promises.iter().filter(|row| row.answer == answer).count()
    }

    /// What `api` covered, in a line. None if no run says. Earlier releases counted only features.
    fn exercised(&self) -> Option<String> {
        if let [Some(run), Some(sweep), Some(random)] =
            ["run", "sweep", "random"].map(|name| self.cases.get(name).copied())
        {
            return Some(format!(
                "api ran {} of the sweep's {}, and {}",
                count(run),
                counted(sweep, "case"),
                counted(random, "random case")
            ));
        }

        let missed =
            self.features.iter().filter(|(_, requests)| **requests == 0).map(|(name, _)| name.as_str());
        let (missed, all): (Vec<_>, _) = (missed.collect(), self.features.len());
        let except = if missed.is_empty() { String::new() } else { format!("; not {}", missed.join(", ")) };
        (all > 0).then(|| format!("api exercised {} of {all} features{except}", all - missed.len()))
    }

    /// The lines below the verdict in every report.
    fn preamble(&self) -> Vec<String> {
        let mut lines = self.reasons.clone();
        let (unasked, asked): (Vec<_>, Vec<_>) =
            self.skipped.iter().map(String::as_str).partition(|name| self.left_out.contains_key(*name));
        let unlisted = self.unlisted.iter().map(String::as_str).collect();
        for (label, names) in [
            ("not in --expect-file, so reported without failing the audit", unlisted),
            ("left out by --only or --skip", asked),
            ("optional, and not run", unasked),
        ] {
            lines.extend((!names.is_empty()).then(|| format!("{label}: {}", names.join(", "))));
        }
        lines
    }

    /// The text for standard output, which fits one screen: the verdict's reasons, a line for each guarantee, and the most
    /// severe causes. Examples and notes are in the reports, except for what was left behind.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let mut lines: Vec<_> = Digest::of(&self.changes).iter().flat_map(Digest::lines).collect();
        lines.extend(self.preamble().iter().map(|line| format!("  {line}")));
        let width = self.table.promises.iter().map(|row| row.workload.len()).max().unwrap_or(0);
        let mut said = BTreeMap::new();
        for row in &self.table.promises {
            let (detail, chars_max) = match row.answer {
                Answer::Kept => (row.promise.clone(), LINE_CHARS_MAX),
                Answer::Broken => (row.grounds(), LINE_CHARS_MAX),
                // An unreachable server gives every row the same long reason.
                _ => match *said.entry(row.grounds()).or_insert(&row.workload) {
                    first if *first == row.workload || row.reasons.is_empty() => {
                        (row.grounds(), REASON_CHARS_MAX)
                    }
                    first => (format!("the same as {first}"), LINE_CHARS_MAX),
                },
            };
            let line = format!("{:<width$}  {:<11}  {detail}", row.workload, row.answer.words());
            lines.push(clip(line.trim_end(), chars_max));
        }
        let counts = [Answer::Kept, Answer::Broken, Answer::NotShown, Answer::NotOffered]
            .map(|answer| format!("{} {}", self.number(answer), answer.words()));
        lines.push(counts.join(", "));
        lines.extend(self.exercised().map(|line| clip(&line, LINE_CHARS_MAX)));
        for (number, group) in (1..).zip(self.causes.iter().take(CAUSES_MAX)) {
            let label = group.label().map(|label| format!(" ({label})")).unwrap_or_default();
            let line = format!("cause {number}{label}: {}; breaks {}", group.summary, group.broken());
            lines.push(clip(&line, LINE_CHARS_MAX));
            let requests = group.requests();
            lines.extend(
                requests
                    .iter()
                    .take(REQUESTS_MAX)
                    .map(|(what, _)| clip(&format!("  {what}"), LINE_CHARS_MAX)),
            );
            lines.extend(
                (requests.len() > REQUESTS_MAX)
                    .then(|| format!("  and {} more", requests.len() - REQUESTS_MAX)),
            );
        }
        let more = self.causes.len().saturating_sub(CAUSES_MAX);
        let (notes, omitted) =
            (self.notes.values().flatten().count(), self.not_tested.values().flatten().count());
        let rest = [
            (more > 0).then(|| counted(more, "more cause")),
            (notes > 0).then(|| counted(notes, "note")),
            (omitted > 0).then(|| format!("{omitted} of them on what was not tested")),
        ];
        let rest: Vec<_> = rest.into_iter().flatten().collect();
        lines.extend((!rest.is_empty()).then(|| format!("only in the report: {}", rest.join(", "))));
        lines.extend(self.rerun.as_deref().map(baseline::rerun_note));
        lines.extend(self.left_behind.values().flatten().cloned());
        lines.iter().map(|line| visible(line).to_string()).collect()
    }

    /// The HTML report.
    ///
    /// # Errors
    /// [`ReportError::Render`] on a defect of the template.
    pub fn page(&self) -> Result<String, ReportError> {
        let table = &self.table;
        let number = |answer| self.number(answer);
        let row = |row: &Asked| {
            let omitted = self.not_tested.get(&row.workload).cloned().unwrap_or_default();
            let notes: Vec<_> =
                self.notes_of(row).iter().filter(|note| !omitted.contains(note)).cloned().collect();
            let (label, style, evidence) = (row.answer.words(), row.answer.style(), row.grounds());
            Value::from(Serde((row.clone(), label, style, evidence, omitted, notes)))
        };
        let cause = |group: &CauseGroup| {
            let found_by =
                |row: &&Asked| group.findings.iter().any(|finding| finding.workload == row.workload);
            let runs: Vec<_> = table.promises.iter().filter(found_by).cloned().collect();
            Value::from(Serde((group.clone(), group.facts(), runs, group.requests(), group.label())))
        };
        let page = context! {
            style => Value::from_safe_string(format!("{STYLE}\n{SUITE_STYLE}")),
            target => table.target.clone(),
            started => words::moment(&table.started),
            verdict => table.verdict.name(),
            sign => table.verdict.sign(),
            baseline => Value::from(Serde(Digest::of(&self.changes))),
            rerun => self.rerun.clone(),
            preamble => self.preamble(),
            exercised => self.exercised(),
            features => Value::from(Serde(Vec::from_iter(self.features.clone()))),
            limits => self.limits.clone(),
            kept => number(Answer::Kept),
            broken => number(Answer::Broken),
            not_shown => number(Answer::NotShown),
            not_offered => number(Answer::NotOffered),
            offered => table.promises.len() - number(Answer::NotOffered),
            causes => self.causes.iter().map(cause).collect::<Vec<_>>(),
            rows => table.promises.iter().map(row).collect::<Vec<_>>(),
            again => rerun_line(&table.command),
        };
        render_template("audit.html", &TEMPLATES, page)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::audit::AuditFile;
    use crate::verdict::Verdict;

    #[test]
    fn the_page_and_the_table_say_what_became_of_each_promise() {
        let asked = |promise: &str, answer| Asked {
            promise: promise.to_owned(),
            source: "Developer Guide".to_owned(),
            workload: "bank".to_owned(),
            answer,
            anomalies: BTreeMap::new(),
            known: false,
            reasons: vec!["it does not offer <b>this</b>".to_owned()],
            operations: 1234,
            races: 56,
            sensitivity: Some(0.98),
            report: Some("runs/a/index.html".to_owned()),
        };
        let broken =
            Asked { anomalies: [("torn-read".to_owned(), 3)].into(), ..asked("two", Answer::Broken) };
        let audit = AuditFile {
            verdict: Verdict::Violation,
            target: "http://127.0.0.1:8000".to_owned(),
            started: "2026-12-20T04:00:00Z".to_owned(),
            command: vec!["audit".to_owned()],
            promises: vec![asked("one", Answer::Kept), broken, asked("three", Answer::NotOffered)],
        };
        let anomalies = |names: &[&str]| names.iter().map(|name| ((*name).to_owned(), 1)).collect();
        assert!(audit.knows("bank", &anomalies(&["torn-read"])));
        assert!(!audit.knows("bank", &anomalies(&["torn-read", "lost-write"])));
        assert!(!audit.knows("bank", &anomalies(&[])));
        assert!(!audit.knows("set", &anomalies(&["torn-read"])));
        let lines = audit.lines();
        assert_eq!(lines[0], "one    kept         1\u{202f}234 operations, 56 races, sensitivity 0.98");
        assert_eq!(lines[1], "two    broken       torn-read (3)");
        assert!(lines[2].starts_with("three  not offered  it does not offer"));
        let page = audit.page().unwrap();
        assert!(
            page.contains("torn-read (3)") && page.contains("&lt;b&gt;this") && !page.contains("<b>this")
        );
        assert!(page.contains("index.html\">bank") && page.contains("1 of 2 guarantees broken"));
    }
}
