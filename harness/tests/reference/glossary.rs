//! Requires the glossary to explain each label and check name in the snapshots of summaries.
//!
//! A label needs a row in the glossary. A check or an anomaly may instead be on a page that the glossary's entry "check"
//! or "anomaly" links to.

use std::collections::BTreeSet;
use std::fs::read_to_string;
use std::path::{Path, PathBuf};

const SNAPSHOTS: [&str; 2] = ["harness/tests/snapshots", "results/tests/snapshots"];

/// How the line of a check continues after its name.
const OUTCOMES: [&str; 3] = ["valid", "INVALID", "not checked"];

/// Longer text before a colon is part of a sentence.
const LABEL_WORDS: usize = 3;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

fn page(name: &str) -> String {
    read_to_string(root().join("docs/reference").join(name)).unwrap()
}

/// The summaries in all snapshots, without insta's headers.
fn summaries() -> Vec<String> {
    let entries = SNAPSHOTS.iter().flat_map(|directory| root().join(directory).read_dir().unwrap());
    let paths = entries.map(|entry| entry.unwrap().path());
    let snapshots = paths.filter(|path| path.extension().is_some_and(|extension| extension == "snap"));
    snapshots.map(|path| read_to_string(path).unwrap().split_once("\n---\n").unwrap().1.to_owned()).collect()
}

/// Splits a line of the terminal into what may be a label, and the text after it.
fn split_line(line: &str) -> Option<(&str, &str)> {
    if let Some(text) = line.strip_prefix("next, ") {
        return Some(("next", text));
    }
    let Some(indented) = line.strip_prefix("  ") else { return line.split_once(": ") };

    // `not ok` breaks its count down by function, as in `read fail: 1`, and functions are not labels.
    let is_label = |label: &str| !label.ends_with(" fail") && !label.ends_with(" info");
    // A finding may align its text in a column instead of using a colon, or put it on the next line.
    let split = indented.split_once("  ").or_else(|| indented.split_once(": "));
    split.or_else(|| (!indented.contains(' ')).then_some((indented, ""))).filter(|(label, _)| is_label(label))
}

/// The labels of a summary, each with the text after it.
fn labels(summary: &str) -> Vec<(&str, &str)> {
    let mut found: Vec<(&str, &str)> = Vec::new();
    // In Markdown, labels are the first column of a table with an empty header.
    let mut is_in_table = false;
    for line in summary.lines() {
        is_in_table = line == "| | |" || (is_in_table && line.starts_with('|'));
        if is_in_table {
            found.extend(line.strip_prefix("| ").and_then(|row| row.split_once(" | ")));
        } else {
            found.extend(split_line(line));
        }
    }

    let is_word = |word: &str| {
        word.starts_with(char::is_lowercase) && word.chars().all(|c| c.is_lowercase() || c == '-')
    };
    found.retain(|(label, _)| label.split(' ').count() <= LABEL_WORDS && label.split(' ').all(is_word));
    found
}

/// The text of the pages that the glossary's entry for `term` links to.
fn linked_pages(glossary: &str, term: &str) -> String {
    let start = format!("| {term} |");
    let entry = glossary.lines().find(|line| line.starts_with(&start)).unwrap();
    entry.split("](").skip(1).map(|link| page(link.split(['#', ')']).next().unwrap())).collect()
}

/// The labels of a summary that the glossary does not explain.
fn unexplained<'a>(summary: &'a str, glossary: &str) -> BTreeSet<&'a str> {
    let checks = linked_pages(glossary, "check");
    let anomalies = linked_pages(glossary, "anomaly");
    let (_, lines) = glossary.split_once("\n## Lines of a summary\n").unwrap();
    let section = lines.split("\n## ").next().unwrap();
    let first_column: String = section.lines().filter_map(|row| row.split('|').nth(1)).collect();

    let mut missing = BTreeSet::new();
    for (label, text) in labels(summary) {
        let name = format!("`{label}`");
        let is_explained = if OUTCOMES.iter().any(|outcome| text.starts_with(*outcome)) {
            checks.contains(&name)
        } else {
            first_column.contains(&name) || anomalies.contains(&name)
        };
        if !is_explained {
            missing.insert(label);
        }
    }
    missing
}

#[test]
fn every_label_and_check_in_a_summary_is_explained() {
    let all = summaries().join("\n");
    let found: BTreeSet<&str> = labels(&all).into_iter().map(|(label, _)| label).collect();
    for label in ["tested", "context", "sent next", "faults", "set-full"] {
        assert!(found.contains(label), "`{label}` was not read from the snapshots: {found:?}");
    }

    let missing = unexplained(&all, &page("glossary.md"));
    assert!(missing.is_empty(), "explain these in docs/reference/glossary.md: {missing:?}");
}

#[test]
fn a_new_label_or_check_is_reported() {
    let summary =
        "tested: bank\nbank: valid\nweather: fine\n  wind  calm\ntides: INVALID\n| | |\n| moon | full |";
    let missing = unexplained(summary, &page("glossary.md"));
    assert_eq!(missing, BTreeSet::from(["moon", "tides", "weather", "wind"]));
}
