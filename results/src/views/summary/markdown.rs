//! A summary in Markdown, for pull requests.
//!
//! Text from the system under test is escaped or in a code block, so a value cannot become a link, a tag or a heading. A CI
//! shows at most 1 MiB, so long lists are cut. Formatting into a string cannot fail.

use std::fmt::Write as _;

use super::data::{Command, Fact, Summary, Table};
use super::diagnostic::totals;
use super::text::WIDTH;
use crate::text::escape::{code_block, escaped};
use crate::verdict::Verdict;

const FINDINGS_MAX: usize = 10;
const ROWS_MAX: usize = 300;
const ITEMS_MAX: usize = 100;

impl Summary {
    /// The contents of `summary.md`.
    #[must_use]
    pub fn markdown(&self) -> String {
        let verdict = self.verdict.map_or("no verdict", Verdict::name);
        let mut text = format!("## {} {verdict} — {}\n", emoji(self.verdict), escaped(&self.name));
        if !self.lead.is_empty() {
            let _ = write!(text, "\n{}\n", escaped(&self.lead));
        }
        let (leading, trailing) = self.reasons_around_baseline();
        write_list(&mut text, leading);
        write_facts(&mut text, &self.scope);
        if let Some(digest) = &self.baseline {
            let _ = write!(text, "\n**{}**\n", escaped(&digest.headline));
            write_list(&mut text, &digest.details());
        }
        if !trailing.is_empty() {
            text.push_str("\nReasons for the verdict:\n");
            write_list(&mut text, trailing);
        }

        self.write_findings(&mut text);
        self.write_results(&mut text);
        if !self.notes.is_empty() {
            text.push_str("\n### Notes\n");
            write_list(&mut text, &self.notes);
        }

        if !self.next.is_empty() || !self.again.is_empty() {
            text.push_str("\n### Next\n");
        }
        for Command { purpose, line } in self.next.iter().chain(&self.again) {
            let _ = write!(text, "\nTo {purpose}:\n\n{}", code_block("sh", line));
        }
        text
    }

    fn write_findings(&self, text: &mut String) {
        let failing: Vec<_> = self.failing().collect();
        let (shown, others) = failing.split_at(failing.len().min(FINDINGS_MAX));
        for finding in shown {
            let _ = write!(text, "\n### {}\n", escaped(&finding.heading()));
            let body = finding.body(WIDTH, false);
            let unindented: Vec<_> =
                body.iter().map(|line| line.strip_prefix("  ").unwrap_or(line)).collect();
            if !body.is_empty() {
                let _ = write!(text, "\n{}", code_block("text", &unindented.join("\n")));
            }
        }
        if !others.is_empty() {
            let _ = write!(text, "\nThe report also has {}.\n", escaped(&totals(others)));
        }
    }

    fn write_results(&self, text: &mut String) {
        text.push_str("\n### Results\n");
        write_table(text, &self.table);
        let seed = self.seed.map(|seed| Fact::new("seed", seed.to_string()));
        write_facts(text, &[self.outcomes.as_slice(), seed.as_slice()].concat());

        if !self.details.is_empty() {
            text.push_str("\n<details><summary>Details</summary>\n");
            write_facts(text, &self.details);
            text.push_str("\n</details>\n");
        }
    }
}

fn emoji(verdict: Option<Verdict>) -> &'static str {
    match verdict {
        Some(Verdict::Pass) => "✅",
        Some(Verdict::Violation) => "❌",
        Some(Verdict::Vacuous) => "⚠️",
        Some(Verdict::Unknown) | None => "❓",
        Some(Verdict::Interrupted) => "⏹️",
        Some(Verdict::Environment) => "🔌",
        Some(Verdict::Usage) => "🚫",
        Some(Verdict::Internal) => "💥",
    }
}

fn write_list(text: &mut String, items: &[String]) {
    if items.is_empty() {
        return;
    }
    text.push('\n');
    for item in items.iter().take(ITEMS_MAX) {
        let _ = writeln!(text, "- {}", escaped(item));
    }
    if items.len() > ITEMS_MAX {
        let _ = writeln!(text, "- and {} more in the report", items.len() - ITEMS_MAX);
    }
}

fn write_facts(text: &mut String, facts: &[Fact]) {
    if facts.is_empty() {
        return;
    }
    text.push_str("\n| | |\n|---|---|\n");
    for fact in facts.iter().take(ROWS_MAX) {
        let lines: Vec<_> = [&fact.text].into_iter().chain(&fact.parts).map(|line| escaped(line)).collect();
        let _ = writeln!(text, "| {} | {} |", escaped(&fact.label), lines.join("<br>"));
    }
    write_omitted(text, facts.len());
}

/// Writes the table with the rows that passed last, so that they are the ones cut from a long table.
fn write_table(text: &mut String, table: &Table) {
    if table.rows.is_empty() {
        return;
    }
    text.push('\n');
    write_row(text, &table.columns);
    let _ = writeln!(text, "{}|", "|---".repeat(table.columns.len()));

    let (passed, others): (Vec<_>, Vec<_>) = table.rows.iter().partition(|row| row.has_passed);
    for row in others.into_iter().chain(passed).take(ROWS_MAX) {
        write_row(text, &row.cells);
    }
    write_omitted(text, table.rows.len());
}

fn write_row(text: &mut String, cells: &[String]) {
    let cells: Vec<_> = cells.iter().map(|cell| escaped(cell)).collect();
    let _ = writeln!(text, "| {} |", cells.join(" | "));
}

fn write_omitted(text: &mut String, rows: usize) {
    if rows > ROWS_MAX {
        let _ = writeln!(text, "\nand {} more rows in the report", rows - ROWS_MAX);
    }
}
