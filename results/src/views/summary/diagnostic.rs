//! A finding in the form of a compiler's diagnostic: a heading, the evidence in columns, and notes.

use serde::{Deserialize, Serialize};

use super::wrapping::{columns, wrapped};
use crate::text::visible::visible;
use crate::text::words::{count, grouped};
use crate::verdict::Standing;

/// The most lines of an explanation in a short summary.
const EXPLANATION_LINES_MAX: usize = 12;

/// The description of one finding, which represents all findings of its kind.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Diagnostic {
    /// The name of the anomaly or deviation.
    pub(crate) kind: String,
    /// How the heading begins: `lost-write on k6`.
    pub(crate) subject: String,
    /// What the name means, in a few words.
    pub(crate) title: String,
    pub(crate) standing: Standing,
    /// The number of findings that it represents, including itself.
    pub(crate) count: u64,
    /// The operations or requests that show it.
    pub(crate) evidence: Vec<Vec<String>>,
    /// The evidence in one line, to show below the heading if there is no room for more. Empty if the heading says enough.
    pub(crate) gist: String,
    pub(crate) explanation: String,
    /// Whether the explanation would only repeat the evidence.
    pub(crate) is_self_evident: bool,
    /// Whether the explanation is an argument in steps, which reads better with a line for each sentence.
    pub(crate) has_steps: bool,
    /// Further lines, such as the faults and leaders of that time.
    pub(crate) notes: Vec<String>,
    /// Whether a fault was injected before its wrong response.
    pub(crate) follows_fault: bool,
    /// When its wrong response came, in ns since the run began.
    pub(crate) shown_ns: Option<u64>,
    /// Whether findings of its kind share an incident with those of a more severe diagnostic.
    pub(crate) is_symptom: bool,
    /// The workload that found it, unless that is the run's first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) workload: Option<String>,
    /// The command that replays the finding. It is never deserialized, so that an untrusted file cannot suggest a
    /// command.
    #[serde(skip)]
    pub(crate) replay: Option<String>,
    /// The report of its run, relative to the page that shows it.
    #[serde(skip)]
    pub(crate) report: Option<String>,
}

impl Diagnostic {
    pub(crate) fn is_accepted(&self) -> bool {
        self.standing.is_accepted()
    }

    /// Whether a suite's summary can merge the two diagnostics: they have the same anomaly name, the same title, and the same
    /// status (forbidden, allowed, or how they compare with the baseline). Keys and evidence may differ.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.kind == other.kind && self.title == other.title && self.standing == other.standing
    }

    /// The diagnostic's first line: `lost-write on k6 (new): an acknowledged write disappeared (and 4 more)`.
    pub(crate) fn heading(&self) -> String {
        let mut heading = self.subject.clone();
        if let Some(label) = self.standing.label() {
            heading += &format!(" ({label})");
        }
        if !self.title.is_empty() {
            heading += &format!(": {}", self.title);
        }
        if self.count > 1 {
            heading += &format!(" (and {} more)", count(self.count - 1));
        }
        heading
    }

    /// The indented lines below the heading: the evidence, the explanation, the notes and the replay command. Unless
    /// `is_verbose`, a long explanation is cut, and one that only repeats the evidence is omitted. Only a command, or
    /// text with a link, can be wider than `width`.
    pub(crate) fn body(&self, width: usize, is_verbose: bool) -> Vec<String> {
        let mut lines = columns(&self.evidence, "  ", width);
        let mut explanation = self.explanation_lines(width);
        if !is_verbose && explanation.len() > EXPLANATION_LINES_MAX {
            explanation
                .splice(EXPLANATION_LINES_MAX - 1.., ["  … (-v and the report show the rest)".to_owned()]);
        }
        if is_verbose || !self.is_self_evident {
            lines.extend(explanation);
        }

        for note in self.notes.iter().filter(|note| !is_verbose || !self.explanation.contains(*note)) {
            lines.extend(wrapped(note, "  ", "    ", width));
        }
        lines.extend(self.replay.iter().map(|command| format!("  to repeat it: {command}")));
        lines
    }

    fn explanation_lines(&self, width: usize) -> Vec<String> {
        if !self.has_steps {
            return wrapped(&self.explanation, "  ", "  ", width);
        }
        // Redact before splitting into sentences, because a secret may contain a full stop.
        let text = visible(&self.explanation);
        text.split_inclusive(". ")
            .flat_map(|sentence| wrapped(sentence.trim_end(), "  ", "    ", width))
            .collect()
    }

    pub(crate) fn heading_lines(&self, width: usize) -> Vec<String> {
        wrapped(&self.heading(), "", "    ", width)
    }

    /// The heading, followed by the one-line form of the evidence if there is one. Both are wrapped at `width`.
    pub(crate) fn brief_lines(&self, width: usize) -> Vec<String> {
        let mut lines = self.heading_lines(width);
        if !self.gist.is_empty() {
            lines.extend(wrapped(&self.gist, "  ", "    ", width));
        }
        lines
    }

    pub(crate) fn lines(&self, width: usize, is_verbose: bool) -> Vec<String> {
        [self.heading_lines(width), self.body(width, is_verbose)].concat()
    }
}

/// Counts findings by kind: `3 wrong-item, 1 lost-write`.
pub(super) fn totals(findings: &[&Diagnostic]) -> String {
    let by_kind = grouped(findings.iter().map(|finding| (&finding.kind, finding.count)));
    let mut totals = Vec::new();
    for (kind, counts) in by_kind {
        let total = counts.into_iter().fold(0, u64::saturating_add);
        totals.push(format!("{} {kind}", count(total)));
    }
    totals.join(", ")
}

/// A diagnostic as data for the HTML template macro `diagnostic`.
#[derive(Debug, Serialize)]
pub(crate) struct DiagnosticView {
    heading: String,
    evidence: Vec<Vec<String>>,
    lines: Vec<String>,
    workload: Option<String>,
    report: Option<String>,
}

impl From<&Diagnostic> for DiagnosticView {
    fn from(finding: &Diagnostic) -> Self {
        let explanation = Some(&finding.explanation).filter(|_| !finding.is_self_evident);
        let lines = explanation.into_iter().chain(&finding.notes).cloned().collect();
        Self {
            heading: finding.heading(),
            evidence: finding.evidence.clone(),
            lines,
            workload: finding.workload.clone(),
            report: finding.report.clone(),
        }
    }
}
