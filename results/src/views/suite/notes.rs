//! The notes of many runs, in the summary of their suite or audit. A *row* is one test of it, with a run per seed.

use std::collections::BTreeMap;

use crate::files::suite::{Row, SuiteFile};
use crate::text::words::{abridged, distinct, grouped};
use crate::views::summary::data::Summary;

/// If there are more notes than this on what was not tested, a short summary only names their rows.
const UNTESTED_MAX: usize = 2;

/// Notes by the name of their row.
type RowNotes = BTreeMap<String, Vec<String>>;

/// A row's name, and one of its notes.
type RowNote<'r> = (&'r String, String);

impl Summary {
    /// Sets the summary's notes to those of the suite's runs, with equal notes of several rows merged. Minor notes go
    /// into the details, which only `-v` shows. If the rows share no baseline, each row's comparison with its own
    /// baseline becomes a note.
    pub(super) fn add_suite_notes(&mut self, suite: &SuiteFile) {
        let mut limiting = Vec::new();
        let mut untested = Vec::new();
        let mut minor = Vec::new();
        for Row { name, .. } in &suite.rows {
            if self.baseline.is_none() {
                limiting.extend(suite.baselines.notes(name).into_iter().map(|note| (name, note)));
            }
            for note in suite.notes.get(name).into_iter().flatten() {
                let list = if has_note(&suite.minor_notes, name, note) {
                    &mut minor
                } else if has_note(&suite.not_tested, name, note) {
                    &mut untested
                } else {
                    &mut limiting
                };
                list.push((name, note.clone()));
            }
        }

        self.notes = merged(&limiting);
        self.add_untested(&untested);
        self.add_detailed_notes(merged(&minor));
    }

    /// Adds the notes on what the runs did not test. If more than `UNTESTED_MAX` distinct ones remain, they go into the
    /// details and one note names their rows, because a server that lacks one operation gets such a note from many
    /// workloads.
    pub(crate) fn add_untested(&mut self, untested: &[RowNote<'_>]) {
        let notes = merged(untested);
        if notes.len() <= UNTESTED_MAX {
            self.notes.extend(notes);
            return;
        }

        let rows = distinct(untested.iter().map(|(row, _)| *row));
        self.notes.push(format!("only partly tested: {} (see -v or the report)", abridged(&rows)));
        self.add_detailed_notes(notes);
    }
}

pub(crate) fn has_note(by_row: &RowNotes, row: &str, note: &String) -> bool {
    by_row.get(row).is_some_and(|notes| notes.contains(note))
}

pub(crate) fn with_rows(by_row: &RowNotes) -> Vec<RowNote<'_>> {
    by_row.iter().flat_map(|(row, notes)| notes.iter().map(move |note| (row, note.clone()))).collect()
}

/// A line `rows: note` for each distinct note, where `rows` is a shortened list of the rows that have it.
pub(crate) fn merged(notes: &[RowNote<'_>]) -> Vec<String> {
    let by_note = grouped(notes.iter().map(|(row, note)| (note, (*row).clone())));
    by_note.into_iter().map(|(note, rows)| format!("{}: {note}", abridged(&rows))).collect()
}
