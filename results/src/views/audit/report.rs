//! The HTML report of an audit, which tests DynamoDB's documented guarantees.
//! A *cause* groups the anomalies of one kind of defect.

use growler_checker::finding::BaselineStatus;
use minijinja::value::Serde;
use minijinja::{Value, context};

use super::wording::tally;
use crate::files::audit::{Asked, Audit, CauseGroup, FindingCount};
use crate::files::contents::ReportError;
use crate::text::words;
use crate::views::report::{STYLE, render_page};
use crate::views::suite::page::SUITE_STYLE;
use crate::views::suite::runs::SuiteRuns;
use crate::views::summary::data::Summary;
use crate::views::summary::diagnostic::DiagnosticView;

const TEMPLATES: [(&str, &str); 1] = [("audit.html", include_str!("audit.html"))];

impl FindingCount {
    /// The anomaly's name, after its baseline status if it has one: `new wrong-item`.
    fn title(&self) -> String {
        self.status
            .map_or_else(|| self.anomaly.clone(), |status| format!("{} {}", status.name(), self.anomaly))
    }
}

impl CauseGroup {
    /// The baseline status to show for the cause: the one among its findings that is nearest to `New`, or for a known
    /// cause the one nearest to `Known`. A known cause thus stays known even if some of its findings are unrecorded.
    fn label(&self) -> Option<&'static str> {
        let statuses = self.findings.iter().filter_map(|finding| finding.status);
        let status = if self.known { statuses.max().or(Some(BaselineStatus::Known)) } else { statuses.min() };
        status.map(BaselineStatus::name)
    }

    /// The labelled details of a cause: its anomalies, its possible side effects, and the guarantees that it violates or leaves
    /// undecided. Empty ones are omitted.
    fn facts(&self) -> Vec<(&'static str, String)> {
        let anomalies = |side_effect| {
            let findings = self.findings.iter().filter(|finding| finding.side_effect == side_effect);
            tally(findings.map(|finding| (finding.title(), finding.count)))
        };
        let facts = [
            ("anomalies", anomalies(false)),
            ("possible side effects", anomalies(true)),
            ("breaks", self.broken()),
            ("not shown because of it", self.undecided.join(", ")),
        ];
        facts.into_iter().filter(|(_, text)| !text.is_empty()).collect()
    }
}

impl Audit {
    /// Renders the HTML report from `audit.json` alone, without the evidence stored in the runs' directories.
    ///
    /// # Errors
    /// [`ReportError::Render`] on a defect of the template.
    pub fn page(&self) -> Result<String, ReportError> {
        let runs = SuiteRuns::default();
        Summary::of_audit(self, &runs).audit_page(self, &runs)
    }

    fn row_view(&self, row: &Asked) -> Value {
        let omitted = self.not_tested.get(&row.workload).cloned().unwrap_or_default();
        let all_notes = self.notes.get(&row.workload).into_iter().flatten();
        let notes: Vec<_> = all_notes.filter(|note| !omitted.contains(note)).collect();
        Value::from(Serde((row, row.answer.words(), row.answer.style(), self.grounds(row), &omitted, notes)))
    }

    fn cause_view(&self, group: &CauseGroup, runs: &SuiteRuns) -> Value {
        let has_found_it =
            |row: &&Asked| group.findings.iter().any(|finding| finding.workload == row.workload);
        let rows: Vec<_> = self.promises.iter().filter(has_found_it).collect();
        let examples: Vec<_> = group.examples(runs).iter().map(DiagnosticView::from).collect();
        Value::from(Serde((group, group.facts(), rows, examples, group.label())))
    }
}

impl Summary {
    /// Renders the HTML report of `audit`, which must be the audit that this summary was made from. `runs` supplies the evidence
    /// for the example anomalies.
    ///
    /// # Errors
    /// [`ReportError::Render`] on a defect of the template.
    pub fn audit_page(&self, audit: &Audit, runs: &SuiteRuns) -> Result<String, ReportError> {
        let page = context! {
            style => Value::from_safe_string(format!("{STYLE}\n{SUITE_STYLE}")),
            target => audit.target.clone(),
            started => words::moment(&audit.started),
            exercised => audit.exercised(),
            features => Value::from(Serde(Vec::from_iter(audit.features.clone()))),
            omissions => audit.omissions(),
            skipped => audit.skipped.clone(),
            limits => audit.limits.clone(),
            causes => audit.causes.iter().map(|group| audit.cause_view(group, runs)).collect::<Vec<_>>(),
            rows => audit.promises.iter().map(|row| audit.row_view(row)).collect::<Vec<_>>(),
        };
        render_page(&TEMPLATES, self, page)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::files::audit::Answer;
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
        let promises = vec![asked("one", Answer::Kept), broken, asked("three", Answer::NotOffered)];
        let (target, started) = ("http://127.0.0.1:8000".to_owned(), "2026-12-20T04:00:00Z".to_owned());
        let audit = Audit::new(Verdict::Violation, target, started, vec!["audit".to_owned()], promises);
        let row = |at: usize| (audit.promises[at].answer.words(), audit.promises[at].grounds());
        assert_eq!(row(0), ("kept", "1\u{202f}234 operations, 56 races, sensitivity 0.98".to_owned()));
        assert_eq!(row(1), ("broken", "torn-read (3)".to_owned()));
        assert!(row(2).0 == "not offered" && row(2).1.starts_with("it does not offer"));
        let page = audit.page().unwrap();
        assert!(
            page.contains("torn-read (3)") && page.contains("&lt;b&gt;this") && !page.contains("<b>this")
        );
        assert!(page.contains("index.html\">bank") && page.contains("1 of 2 offered guarantees broken"));

        let skipped = Vec::from_iter((1..=9).map(|n| format!("w{n}")));
        let page = Audit { skipped: skipped.clone(), ..audit }.page().unwrap();
        assert!(
            page.contains("and 4 more") && page.contains(&skipped.join(", ")),
            "the whole list can be opened"
        );
    }
}
