//! Examines a `suite.json` for resuming and merging: whether it is of the same suite, and which of its results are final.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::finding::NoteKind;
use growler_results::files::suite::{Ending, Row, Run, Shard, SuiteFile, count};
use growler_results::verdict::{Results, Verdict};
use growler_results::views::summary::run::minor_notes;
use serde_json::Value;

use crate::run::BUILD;

/// The first difference between what two suites were to run. Comments and the layout of their files make none.
pub(super) fn difference(one: &SuiteFile, other: &SuiteFile) -> Option<String> {
    let shards = |suite: &SuiteFile| suite.shard.map_or(1, |shard| shard.count).to_string();
    let pairs = [
        ("the name", one.name.clone(), other.name.clone()),
        ("the number of shards", shards(one), shards(other)),
        ("the list of seeds", format!("{:?}", one.seeds), format!("{:?}", other.seeds)),
        ("the number of rows", one.rows.len().to_string(), other.rows.len().to_string()),
    ];
    let of_suite = pairs.into_iter().find(|(_, one, other)| one != other);
    of_suite
        .map(|(what, one, other)| format!("{what} differs ({one} and {other})"))
        .or_else(|| build_difference(one, other))
        .or_else(|| one.rows.iter().zip(&other.rows).find_map(|(one, other)| row_difference(one, other)))
        .or_else(|| (one.map != other.map).then(|| "the map differs".to_owned()))
}

/// Another growler may plan or judge a run differently, so its results cannot be mixed with ours.
fn build_difference(one: &SuiteFile, other: &SuiteFile) -> Option<String> {
    [("version", "growler"), ("build", BUILD)].into_iter().find_map(|(what, name)| {
        let [one, other] =
            [one, other].map(|suite| suite.versions.get(name).map_or("unknown", String::as_str));
        (one != other).then(|| format!("the {what} of growler differs ({one} and {other})"))
    })
}

fn row_difference(one: &Row, other: &Row) -> Option<String> {
    if one.name != other.name {
        return Some(format!("a row's name differs (`{}` and `{}`)", one.name, other.name));
    }
    let mut options = one.options.keys().chain(other.options.keys());
    if let Some(option) = options.find(|option| one.options.get(*option) != other.options.get(*option)) {
        let value = |row: &Row| row.options.get(option).map_or_else(|| "unset".to_owned(), Value::to_string);
        return Some(format!("{option} of row `{}` differs ({} and {})", one.name, value(one), value(other)));
    }
    let terms = |row: &Row| (row.judge, row.expect_verdict, row.measure.clone(), row.all_reads);
    (terms(one) != terms(other))
        .then(|| format!("judge, expect-verdict, measure or all-reads of row `{}` differs", one.name))
}

/// Checks that a record is consistent. Only an edited one is not.
pub(super) fn check(suite: &SuiteFile) -> anyhow::Result<()> {
    anyhow::ensure!(suite.shard.is_none_or(Shard::is_valid), "its shard number is invalid");
    let runs = suite.rows.len().saturating_mul(suite.seeds.len());
    anyhow::ensure!((1..=super::matrix::RUNS_MAX).contains(&runs), "it plans {runs} runs");
    for row in &suite.rows {
        let mut seeds: BTreeSet<u64> = suite.seeds.iter().copied().collect();
        for run in &row.runs {
            let is_sound = seeds.remove(&run.seed) && run.counts_as == counts_as(row, run);
            anyhow::ensure!(is_sound, "row `{}`, seed {} contradicts the rest of it", row.name, run.seed);
        }
    }
    Ok(())
}

/// What a run of this row counts as. None until it has ended.
pub(super) fn counts_as(row: &Row, run: &Run) -> Option<Verdict> {
    run.verdict.map(|verdict| count(Ending { verdict, also: &run.also }, row.judge, row.expect_verdict).0)
}

/// Whether a run has a result: it ended by itself, or it had failed before it was interrupted.
pub(super) fn is_final(row: &Row, run: &Run) -> bool {
    match run.verdict {
        None | Some(Verdict::Interrupted) => false,
        // `interrupted` outranks these, so only the measurement of a finished run was interrupted.
        Some(Verdict::Unknown | Verdict::Vacuous | Verdict::Environment | Verdict::Usage) => true,
        Some(Verdict::Pass | Verdict::Violation | Verdict::Internal) => {
            counts_as(row, run) != Some(Verdict::Interrupted)
        }
    }
}

/// Whether every run of a suite or shard has a result, even if that is an environment error.
pub(super) fn has_all_results(suite: &SuiteFile) -> bool {
    suite.rows.iter().all(|row| row.runs.iter().all(|run| is_final(row, run)))
}

/// Whether only the environment failed, so that a later attempt may replace this result. A row may also expect that.
pub(super) fn is_repeatable(row: &Row, run: &Run) -> bool {
    run.verdict == Some(Verdict::Environment) && counts_as(row, run) == Some(Verdict::Environment)
}

/// Whether a run must not be repeated.
pub(super) fn is_settled(row: &Row, run: &Run) -> bool {
    is_final(row, run) && !is_repeatable(row, run)
}

/// The start of the names of a run's log and measurements. It is the same in every shard.
pub(super) fn stem(suite: &SuiteFile, row: usize, seed: u64) -> String {
    let digits = suite.rows.len().to_string().len();
    format!("{:0digits$}-{seed}", row + 1)
}

/// Adds a note to a row, unless it has it already.
pub(crate) fn add_note(suite: &mut SuiteFile, row: usize, note: String) {
    add_once(&mut suite.notes, &suite.rows[row].name, [note]);
}

/// Records the notes of a run, and how it differs from its baseline.
pub(crate) fn add_results(suite: &mut SuiteFile, row: usize, seed: u64, results: Option<&Results>) {
    let name = &suite.rows[row].name;
    suite.baselines.record(name, seed, results);
    let Some(results) = results else { return };

    let not_tested =
        results.notes.iter().filter(|note| matches!(note.kind, NoteKind::NotTested | NoteKind::MissingRaces));
    add_once(&mut suite.notes, name, results.note_texts());
    add_once(&mut suite.minor_notes, name, minor_notes(results));
    add_once(&mut suite.not_tested, name, not_tested.map(ToString::to_string));
}

/// Takes the notes of a row from a shard.
pub(super) fn copy_notes(suite: &mut SuiteFile, row: usize, shard: &SuiteFile) {
    let name = &shard.rows[row].name;
    for (merged, of_shard) in [
        (&mut suite.notes, &shard.notes),
        (&mut suite.minor_notes, &shard.minor_notes),
        (&mut suite.not_tested, &shard.not_tested),
    ] {
        add_once(merged, name, of_shard.get(name).cloned().unwrap_or_default());
    }
}

/// The seeds of a row often repeat its notes.
fn add_once(by_row: &mut BTreeMap<String, Vec<String>>, row: &str, notes: impl IntoIterator<Item = String>) {
    for note in notes {
        let known = by_row.entry(row.to_owned()).or_default();
        if !known.contains(&note) {
            known.push(note);
        }
    }
}

/// A command without these options and their values.
pub(super) fn without_options(command: &[String], options: &[&str]) -> Vec<String> {
    let mut is_value = false;
    let keep = |argument: &&String| {
        let was_value = std::mem::replace(&mut is_value, options.contains(&argument.as_str()));
        !was_value && !options.contains(&argument.split('=').next().unwrap_or_default())
    };
    command.iter().filter(keep).cloned().collect()
}

#[cfg(test)]
mod tests {
    use growler_checker::finding::Note;
    use growler_results::judge::{Checked, judge_findings};
    use serde_json::json;

    use super::*;

    #[test]
    fn a_merged_suite_knows_which_notes_name_an_untested_feature() {
        let mut results = judge_findings(&Checked::default(), None).results(None);
        results.notes =
            vec![Note::new(NoteKind::NotTested, "streams"), Note::new(NoteKind::PartialSweep, "most cases")];
        let row = json!({"name": "api", "test": "api", "options": {}, "judge": true, "runs": []});
        let mut merged: SuiteFile = serde_json::from_value(json!({"rows": [row]})).unwrap();
        let mut shard = merged.clone();

        add_results(&mut shard, 0, 1, Some(&results));
        copy_notes(&mut merged, 0, &shard);

        assert_eq!(merged.notes["api"], results.note_texts());
        assert_eq!(merged.not_tested["api"], ["not tested: streams"]);
        assert!(merged.minor_notes.is_empty(), "a partial sweep limits a verdict without a baseline");
    }
}
