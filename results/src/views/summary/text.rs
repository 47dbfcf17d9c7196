//! A summary as plain text, for terminals and JUnit.

use super::data::{Fact, Summary, TableRow};
use super::diagnostic::{Diagnostic, totals};
use super::wrapping::{columns, wrapped, wrapped_between_words};
use crate::text::visible::visible;

/// The width of findings and tables where no terminal gives one.
pub(crate) const WIDTH: usize = 100;

/// The minimum width of the layout. A narrower terminal wraps the lines itself.
const WIDTH_MIN: usize = 40;

/// The most findings that a short summary shows in full.
const DETAILED_MAX: usize = 3;
/// The most further findings that it lists by their headings.
const HEADINGS_MAX: usize = 4;

/// A short summary shows fewer findings in full if it would take more lines than this, so that the verdict stays on the screen.
const LINES_MAX: usize = 30;
/// The number of lines around a summary and its findings: the verdict, two empty ones, the report and the directory.
const FRAME_LINES: usize = 5;

/// How to lay a summary out.
#[derive(Debug, Clone, Copy, Default)]
pub struct Layout {
    /// The width of the terminal. Without one, reasons and notes stay on one line each, so that scripts can search them.
    pub columns: Option<usize>,
    /// Whether to show everything.
    pub is_verbose: bool,
}

impl Layout {
    fn width(self) -> usize {
        self.columns.unwrap_or(WIDTH).max(WIDTH_MIN)
    }

    fn paragraph(self, text: &str, indent: &str) -> Vec<String> {
        if self.columns.is_none() {
            return vec![format!("{indent}{}", visible(text))];
        }
        wrapped_between_words(text, indent, &format!("{indent}  "), self.width())
    }

    fn facts(self, facts: &[Fact]) -> Vec<String> {
        let mut lines = Vec::new();
        for Fact { label, text, parts } in facts {
            let line = format!("{label}: {text}");
            // Scripts parse short facts such as `operations:`, so these are not wrapped even on a narrow terminal.
            let layout = if line.chars().count() <= WIDTH { Self::default() } else { self };
            lines.extend(layout.paragraph(&line, ""));
            lines.extend(parts.iter().flat_map(|part| self.paragraph(part, "  ")));
        }
        lines
    }
}

impl Summary {
    /// The summary as redacted and escaped lines, to print below the verdict: reasons, what was tested, findings,
    /// results, notes and the suggested next commands. Unless `layout` is verbose, the findings are condensed so that all
    /// fits in about `LINES_MAX` lines.
    #[must_use]
    pub fn lines(&self, layout: Layout) -> Vec<String> {
        let mut lines = self.opening_lines(layout);
        let closing = self.closing_lines(layout);

        let room = LINES_MAX.saturating_sub(FRAME_LINES + lines.len() + closing.len() + self.next.len());
        let findings = self.finding_lines(layout, room);
        if !findings.is_empty() {
            lines.push(String::new());
            lines.extend(findings);
            lines.push(String::new());
        }

        lines.extend(closing);
        if lines.iter().any(|line| names_a_version(line)) {
            lines.push("versions: n1/18:75 is write 75 of node n1 in its epoch 18".to_owned());
        }

        // A command is never wrapped, so that it can be copied.
        let next = self.next.iter().map(|command| format!("next, to {}: {}", command.purpose, command.line));
        lines.extend(next.map(|line| visible(&line).into_owned()));
        lines
    }

    fn opening_lines(&self, layout: Layout) -> Vec<String> {
        let mut lines = Vec::new();
        let (leading, trailing) = self.reasons_around_baseline();
        lines.extend(leading.iter().flat_map(|reason| layout.paragraph(reason, "  ")));
        lines.extend(layout.facts(&self.scope));
        if let Some(digest) = &self.baseline {
            lines.extend(layout.paragraph(&digest.headline, ""));
            let details = if layout.is_verbose { digest.details() } else { digest.essentials() };
            lines.extend(details.iter().flat_map(|line| layout.paragraph(line, "  ")));
        }
        lines.extend(trailing.iter().flat_map(|reason| layout.paragraph(&format!("reason: {reason}"), "")));
        lines
    }

    /// The reasons to show before the differences from the baseline, and those to show after them. A red gate begins with its
    /// regressions, since only they are ranked by severity.
    pub(super) fn reasons_around_baseline(&self) -> (&[String], &[String]) {
        let is_red = self.baseline.as_ref().is_some_and(|digest| digest.is_red);
        self.reasons.split_at(if is_red { 0 } else { self.reasons.len() })
    }

    fn closing_lines(&self, layout: Layout) -> Vec<String> {
        let mut lines = self.table_lines(layout);
        lines.extend(layout.facts(&self.outcomes));
        if layout.is_verbose {
            lines.extend(layout.facts(&self.details));
        }
        lines.extend(self.seed.map(|seed| format!("seed: {seed}")));
        lines.extend(self.notes.iter().flat_map(|note| layout.paragraph(&format!("note: {note}"), "")));
        lines
    }

    /// The lines of the findings alone, indented by two spaces to appear below another line. Unless `layout` is verbose,
    /// they are condensed and only those that fail the command are shown.
    #[must_use]
    pub fn indented_findings(&self, layout: Layout) -> Vec<String> {
        let narrower = Layout { columns: Some(layout.width() - 2), ..layout };
        let lines = self.finding_lines(narrower, LINES_MAX - FRAME_LINES);
        lines.iter().map(|line| format!("  {line}").trim_end().to_owned()).collect()
    }

    /// The lines of the findings: all of them in full if the layout is verbose, and otherwise only those that fail the
    /// command, in about `room` lines. Probable symptoms of a more severe finding are then only counted.
    fn finding_lines(&self, layout: Layout, room: usize) -> Vec<String> {
        let width = layout.width();
        if layout.is_verbose {
            let blocks: Vec<_> = self.findings.iter().map(|finding| finding.lines(width, true)).collect();
            return blocks.join(&String::new());
        }

        let (symptoms, main): (Vec<_>, Vec<_>) = self.failing().partition(|finding| finding.is_symptom);
        let mut lines = short_findings(&main, width, room.saturating_sub(symptoms.len().min(1)));
        if !symptoms.is_empty() {
            let text = format!(
                "at the same times, and probably from the same cause: {} (-v shows them)",
                totals(&symptoms)
            );
            lines.extend(wrapped(&text, "", "    ", width));
        }
        lines
    }

    fn table_lines(&self, layout: Layout) -> Vec<String> {
        let is_shown = |row: &&TableRow| layout.is_verbose || !row.is_routine;
        let mut rows: Vec<_> = self.table.rows.iter().filter(is_shown).map(|row| row.cells.clone()).collect();
        if rows.is_empty() {
            return Vec::new();
        }
        rows.insert(0, self.table.columns.clone());
        columns(&rows, "", layout.columns.unwrap_or(usize::MAX / 2).max(WIDTH_MIN))
    }
}

/// Shows the first findings in full, and the others by their headings, in the fullest form that fits in `room` lines. The first
/// finding is always shown in full.
fn short_findings(findings: &[&Diagnostic], width: usize, room: usize) -> Vec<String> {
    let form = |(detailed_max, listed_max): (usize, usize)| {
        let (first, others) = findings.split_at(findings.len().min(detailed_max));
        let mut blocks: Vec<_> = first.iter().map(|finding| finding.lines(width, false)).collect();
        if !others.is_empty() {
            blocks.push(headings(others, listed_max, width));
        }
        blocks.join(&String::new())
    };

    let fewer_in_full = (1..=DETAILED_MAX).rev().map(|detailed| (detailed, HEADINGS_MAX));
    let fewer_headings = (0..HEADINGS_MAX).rev().map(|listed| (1, listed));
    let fitting = fewer_in_full.chain(fewer_headings).map(form).find(|lines| lines.len() <= room);
    fitting.unwrap_or_else(|| match findings {
        // Even the names of so many findings take several lines.
        [first, others @ ..] if others.len() > HEADINGS_MAX => {
            let more = format!("… and {} other findings (-v shows these in full)", others.len());
            [first.lines(width, false), vec![more]].concat()
        }
        _ => form((1, 0)),
    })
}

/// Lists the findings that are not shown in full by their headings, and only counts those beyond `listed_max`.
fn headings(findings: &[&Diagnostic], listed_max: usize, width: usize) -> Vec<String> {
    let (listed, counted) = findings.split_at(findings.len().min(listed_max));
    let mut lines: Vec<_> = listed.iter().flat_map(|finding| finding.brief_lines(width)).collect();
    if counted.is_empty() {
        lines.push("  (-v shows these in full)".to_owned());
    } else {
        lines.extend(wrapped(
            &format!("… and {} (-v shows these in full)", totals(counted)),
            "",
            "    ",
            width,
        ));
    }
    lines
}

/// Whether a text names a version as the quorum store does: `n1/18:75`.
fn names_a_version(text: &str) -> bool {
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let words = text.split(|c: char| c.is_whitespace() || "()[],|;".contains(c));
    let mut versions = words.filter_map(|word| word.split_once('/'));
    versions.any(|(node, rest)| {
        let numbers = rest.trim_end_matches(['.', ':']).split_once(':');
        !node.is_empty() && numbers.is_some_and(|(epoch, number)| digits(epoch) && digits(number))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_findings_give_way_to_their_headings() {
        for (rows, in_full, named) in [(5, 3, 4), (8, 2, 4), (12, 1, 4), (21, 1, 2), (40, 1, 1)] {
            let finding = Diagnostic {
                subject: "stale-read".to_owned(),
                evidence: vec![vec!["read".to_owned()]; rows],
                is_self_evident: true,
                ..Diagnostic::default()
            };
            let lines = short_findings(&[&finding; 4], WIDTH, 25);

            let count = |text: &str| lines.iter().filter(|line| line.trim() == text).count();
            assert_eq!((count("stale-read"), count("read")), (named, in_full * rows), "{lines:#?}");
        }
    }

    #[test]
    fn without_room_many_findings_are_only_counted() {
        let finding = Diagnostic { subject: "stale-read".to_owned(), ..Diagnostic::default() };
        let lines = short_findings(&[&finding; 9], WIDTH, 1);
        assert_eq!(lines.last().unwrap(), "… and 8 other findings (-v shows these in full)");
    }

    #[test]
    fn versions_are_told_from_other_words() {
        assert!(names_a_version("in the end there is 5 (n4/18:75), and nothing replaced it"));
        assert!(names_a_version("version n4/18:75."));
        assert!(!names_a_version("http://127.0.0.1:8000/a n1/n2: 3/4 and (events 4 to 5)"));
    }
}
