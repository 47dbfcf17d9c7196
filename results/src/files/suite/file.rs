//! `suite.json`: a suite's planned runs, and how each ended.
//!
//! An unfinished run has no verdict, and neither has a suite that is still running or was killed. Paths are relative to the
//! suite's directory, so that it can be moved or uploaded.
//!
//! A *row* is one test with its options, run once per seed. A *shard* is the part of the runs that `--shard I/N` selects.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use growler_checker::verdict::Validity;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::baselines::SuiteBaselines;
use super::count::{Ending, count};
use super::figure::Figure;
use crate::baseline::rerun_note;
use crate::files::schema::Versioned;
use crate::text::escape::json_file;
use crate::text::words::{grouped, unquoted};
use crate::verdict::{OpCounts, Verdict};

/// The most runs whose reasons are listed. The others are counted.
const LISTED_MAX: usize = 20;

/// `suite.json`, and what `growler suite --json` prints.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SuiteFile {
    /// The suite's name.
    pub name: String,
    /// The overall verdict. Null until all runs have ended.
    pub verdict: Option<Verdict>,
    /// Why the verdict is not `pass`.
    pub reasons: Vec<String>,
    /// When it began: UTC, RFC 3339.
    pub started: String,
    /// How long it took, in milliseconds. Null until it has ended.
    pub took_ms: Option<u64>,
    /// Arguments of `growler` that repeat it.
    pub command: Vec<String>,
    /// Versions of growler and of what it ran, by name.
    pub versions: BTreeMap<String, String>,
    /// The number of concurrent runs.
    pub parallel: usize,
    /// The seeds. Each row runs once with each seed.
    pub seeds: Vec<u64>,
    /// Which shard of the suite this is. Its rows then hold only the shard's runs, and its verdict covers only those. Absent for
    /// a whole suite.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard: Option<Shard>,
    /// The shards that the suite was merged from. Absent unless `growler merge` wrote it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub merge: Option<Merge>,
    /// How the rows are drawn as a map. Absent if the suite defines none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub map: Option<Map>,
    /// The rows, in the order of the suite file.
    pub rows: Vec<Row>,
    /// The notes and warnings of each row's runs, by the row's name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub notes: BTreeMap<String, Vec<String>>,
    /// The entries of `notes` that are only details and do not limit the verdict, by the row's name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub minor_notes: BTreeMap<String, Vec<String>>,
    /// The entries of `notes` that say what a run did not test, by the row's name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub not_tested: BTreeMap<String, Vec<String>>,
    /// How the runs differ from their baselines. Absent if no run has one.
    #[serde(skip_serializing_if = "SuiteBaselines::is_empty")]
    pub baselines: SuiteBaselines,
}

/// How rows are drawn as a map: two options are its axes, and others select its panels.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Map {
    /// The option on the x axis: `concurrency`, `set.r`, ….
    pub x: String,
    /// The option on the y axis.
    pub y: String,
    /// The options whose combinations each get a panel.
    #[serde(default)]
    pub panels: Vec<String>,
    /// The figures to show, each in its own map.
    pub figures: Vec<Figure>,
}

/// One test with its options: a row of the table.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Row {
    /// The test's name, and the values that distinguish this row in its matrix.
    pub name: String,
    /// The test's name.
    pub test: String,
    /// Options of `growler test` by their long names. Store settings are in an object under `set`.
    pub options: serde_json::Map<String, Value>,
    /// Whether the results of the row's checks count towards the suite's verdict. The verdicts `interrupted`, `internal`, `usage`
    /// and `environment` always count.
    pub judge: bool,
    /// The verdict that counts as a pass for this row. Absent if the row expects no particular verdict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect_verdict: Option<Verdict>,
    /// Additional consistency models that the histories are checked against, for information only.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub measure: Vec<String>,
    /// True if the checks of `measure` treat eventually consistent reads as ordinary reads, and otherwise absent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub all_reads: bool,
    /// The combined verdict of its runs. Null until one has ended.
    #[serde(default)]
    pub verdict: Option<Verdict>,
    /// One run per seed.
    pub runs: Vec<Run>,
}

/// One run: a cell of the table.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Run {
    /// Its seed.
    pub seed: u64,
    /// Its own verdict. Null for a run that has not ended, or was never started.
    pub verdict: Option<Verdict>,
    /// Other verdicts that apply to the run, or to the checks of the row's `measure`. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub also: Vec<Verdict>,
    /// The verdict that the run contributes to the suite, after the row's `judge` and `expect_verdict` are applied. Null until
    /// the run has ended.
    pub counts_as: Option<Verdict>,
    /// Why it did not pass.
    pub reasons: Vec<String>,
    /// Its directory, relative to the suite's. Null if it has none.
    pub run: Option<String>,
    /// The path of the file with the run's standard error, relative to the suite's directory. Null if there is none.
    pub log: Option<String>,
    /// How long the run took, in milliseconds. Null until it has ended.
    pub took_ms: Option<u64>,
    /// The number of operations by outcome. Null if the run has no results.
    pub stats: Option<OpCounts>,
    /// The result for each consistency model in the row's `measure`. Absent if there is none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub measured: BTreeMap<String, Measured>,
    /// The run's values of the map's figures, by label. Absent if there are none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub figures: BTreeMap<String, Value>,
}

/// The result of `growler check --promise` on a run's history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Measured {
    /// Whether the history satisfies the consistency model.
    pub valid: Validity,
    /// The number of anomalies, by name.
    pub anomalies: BTreeMap<String, u64>,
    /// Why it did not pass.
    pub reasons: Vec<String>,
    /// The file with the full results, relative to the suite's directory.
    pub file: String,
}

impl SuiteFile {
    /// Records that run `run` of row `row`, both indexes, has ended: sets the verdict that it counts as in the suite,
    /// adds a reason if it missed the row's expected verdict, and updates the row's verdict. Does nothing unless the
    /// run's own verdict is set.
    pub fn note_end(&mut self, row: usize, run: usize) {
        let Some(row) = self.rows.get_mut(row) else { return };
        let (judge, expect) = (row.judge, row.expect_verdict);
        let Some(run) = row.runs.get_mut(run) else { return };
        let Some(verdict) = run.verdict else { return };
        let (counts_as, why) = count(Ending { verdict, also: &run.also }, judge, expect);
        run.counts_as = Some(counts_as);
        if let Some(why) = why {
            run.reasons.insert(0, why);
        }
        row.verdict = row.runs.iter().filter_map(|run| run.counts_as).reduce(Verdict::combine);
    }

    /// Sets the suite's verdict, the most severe that any run counts as, and its reasons. Call it once no run is active.
    /// A missing or unfinished shard adds the verdict `environment`; otherwise runs that never started add `interrupted`.
    pub fn conclude(&mut self) {
        let not_started = self.runs().filter(|run| run.verdict.is_none()).count();
        let counted = self.runs().filter_map(|run| run.counts_as).fold(Verdict::Pass, Verdict::combine);
        let mut reasons = Vec::new();
        for row in &self.rows {
            reasons.extend(row.runs.iter().filter(|run| run.fails()).map(|run| reason(row, run)));
        }
        let omitted = reasons.len().saturating_sub(LISTED_MAX);
        reasons.truncate(LISTED_MAX);
        if omitted > 0 {
            reasons.push(format!("and {omitted} more runs"));
        }
        let verdict = if !self.merge_problems().is_empty() {
            reasons.extend_from_slice(self.merge_problems());
            counted.combine(Verdict::Environment)
        } else if not_started > 0 {
            reasons
                .push(format!("interrupted: {not_started} of {} runs were not started", self.runs().count()));
            counted.combine(Verdict::Interrupted)
        } else {
            counted
        };
        self.verdict = Some(verdict);
        self.reasons = reasons;
    }

    /// Each run with its row.
    pub(crate) fn runs_with_rows(&self) -> impl Iterator<Item = (&Row, &Run)> {
        self.rows.iter().flat_map(|row| row.runs.iter().map(move |run| (row, run)))
    }

    pub(crate) fn runs(&self) -> impl Iterator<Item = &Run> {
        self.rows.iter().flat_map(|row| &row.runs)
    }

    /// The suite's name, followed by its shard number if it is a shard.
    pub(crate) fn title(&self) -> String {
        self.shard.map_or_else(|| self.name.clone(), |shard| format!("{} (shard {shard})", self.name))
    }

    /// The rows to show. A shard omits rows in which it has no run.
    pub(crate) fn own_rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.iter().filter(|row| self.shard.is_none() || !row.runs.is_empty())
    }

    /// The definition of the suite's heat map. `None` if it has none, and for a shard, since the map aggregates all
    /// seeds.
    pub(crate) fn whole_map(&self) -> Option<&Map> {
        self.map.as_ref().filter(|_| self.shard.is_none())
    }

    /// Why a merged suite is incomplete.
    pub(crate) fn merge_problems(&self) -> &[String] {
        self.merge.as_ref().map_or(&[], |merge| &merge.problems)
    }

    /// For a shard, a note that its verdict covers only part of the suite.
    pub(crate) fn partial_note(&self) -> Option<String> {
        let own = self.runs().count();
        let (shard, all) = (self.shard?, self.rows.len() * self.seeds.len());
        Some(format!("shard {shard} covers {own} of {all} runs; `growler merge` gives the suite's verdict"))
    }

    /// The notes of all rows, each after its row's name. For a shard, the first note says that it covers only part of
    /// the suite.
    pub fn note_lines(&self) -> impl Iterator<Item = String> {
        let mut lines = Vec::from_iter(self.partial_note());
        for row in &self.rows {
            lines.extend(self.notes_of(row).iter().map(|note| format!("{}: {note}", row.name)));
        }
        lines.into_iter()
    }

    /// A row's notes as plain text: how it differs from its baseline, the notes of its runs, and the commands that
    /// rerun a case.
    pub(crate) fn notes_of(&self, row: &Row) -> Vec<String> {
        let mut notes = self.baselines.notes(&row.name);
        notes.extend(self.notes.get(&row.name).into_iter().flatten().cloned());
        notes.extend(self.baselines.reruns(&row.name).iter().map(|command| rerun_note(command)));
        notes
    }

    /// The file's contents: indented JSON and a newline.
    ///
    /// # Errors
    /// None in practice: only a map with keys that are not strings would cause one.
    pub fn to_json(&self) -> Result<String, serde_json::Error> {
        json_file(&Versioned::new(self))
    }
}

impl Run {
    /// The path of the run's HTML report, relative to the suite's directory. `None` if the run has no directory.
    pub(crate) fn report(&self) -> Option<String> {
        self.run.as_ref().map(|folder| format!("{folder}/index.html"))
    }

    /// Whether it has ended, and does not count as a pass.
    pub(crate) fn fails(&self) -> bool {
        self.counts_as.is_some_and(|verdict| verdict != Verdict::Pass)
    }

    /// Whether the target could not run the workload, and the run counts as a pass anyway. Only an audit allows this.
    pub(crate) fn is_skipped(&self) -> bool {
        self.verdict == Some(Verdict::Usage) && self.counts_as == Some(Verdict::Pass)
    }
}

impl Row {
    /// The value of an option by its long name, or of a setting by `set.NAME`. Several values are joined.
    #[must_use]
    pub fn option(&self, name: &str) -> Option<String> {
        let value = match name.strip_prefix("set.") {
            Some(setting) => self.options.get("set")?.get(setting)?,
            None => self.options.get(name)?,
        };
        Some(match value {
            Value::Array(values) => values.iter().map(unquoted).collect::<Vec<_>>().join(","),
            other => unquoted(other),
        })
    }

    /// The endpoints that it tests. Empty for the bundled store.
    #[must_use]
    pub fn endpoints(&self) -> Vec<&str> {
        let urls = match self.options.get("endpoint") {
            Some(Value::Array(urls)) => urls.as_slice(),
            Some(url) => std::slice::from_ref(url),
            None => &[],
        };
        urls.iter().filter_map(Value::as_str).collect()
    }

    /// The number of runs with each verdict, in order of first appearance: `violation × 2, pass × 1`.
    #[must_use]
    pub fn verdicts(&self) -> String {
        let groups =
            grouped(self.runs.iter().map(|run| (run.verdict.map_or("not started", Verdict::name), run)));
        let describe = |(name, runs): &(&str, Vec<&Run>)| match self.runs.len() {
            1 => (*name).to_owned(),
            _ => format!("{name} × {}", runs.len()),
        };
        groups.iter().map(describe).collect::<Vec<_>>().join(", ")
    }
}

pub(crate) fn reason(row: &Row, run: &Run) -> String {
    let counts_as = run.counts_as.unwrap_or(Verdict::Pass);
    let why = run.reasons.first().map(|why| format!(": {why}")).unwrap_or_default();
    format!("{}, seed {}: {counts_as}{why}", row.name, run.seed)
}

/// A suite has at most this many runs, so more shards are useless.
const SHARDS_MAX: u32 = 10_000;

/// One part of a suite: `--shard I/N`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Shard {
    /// Its number, from 1 to `count`.
    pub index: u32,
    /// The number of shards.
    pub count: u32,
}

/// The origin of a suite that `growler merge` wrote.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Merge {
    /// The number of shards.
    pub shards: u32,
    /// Why the suite is incomplete, such as a missing or unfinished shard. The suite cannot pass unless this is empty.
    pub problems: Vec<String>,
}

impl Shard {
    /// Whether the index is within the count, and the count within its limit.
    #[must_use]
    pub fn is_valid(self) -> bool {
        (1..=self.count).contains(&self.index) && self.count <= SHARDS_MAX
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse = || {
            let (index, count) = text.split_once('/')?;
            Some(Self { index: index.trim().parse().ok()?, count: count.trim().parse().ok()? })
        };
        parse().filter(|shard| shard.is_valid()).ok_or_else(|| {
            format!("expected I/N, such as 2/3, with I from 1 to N and N at most {SHARDS_MAX}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(name: &str, judge: bool, verdicts: &[Option<Verdict>]) -> Row {
        let run = |(seed, verdict): (usize, &Option<Verdict>)| Run {
            seed: seed as u64 + 1,
            verdict: *verdict,
            reasons: vec!["so it was".to_owned()],
            ..Run::default()
        };
        Row {
            name: name.to_owned(),
            test: name.to_owned(),
            options: serde_json::Map::new(),
            judge,
            expect_verdict: None,
            measure: Vec::new(),
            all_reads: false,
            verdict: None,
            runs: verdicts.iter().enumerate().map(run).collect(),
        }
    }

    fn concluded(rows: Vec<Row>) -> SuiteFile {
        let mut suite = SuiteFile { rows, ..SuiteFile::default() };
        for at in 0..suite.rows.len() {
            (0..suite.rows[at].runs.len()).for_each(|run| suite.note_end(at, run));
        }
        suite.conclude();
        suite
    }

    #[test]
    fn the_gravest_verdict_that_counts_is_the_suites() {
        let (pass, violation) = (Some(Verdict::Pass), Some(Verdict::Violation));
        let clean = concluded(vec![row("a", true, &[pass, pass]), row("b", false, &[violation])]);
        assert_eq!((clean.verdict, clean.reasons.as_slice()), (pass, [].as_slice()), "b is measured");
        let red = concluded(vec![
            row("a", true, &[Some(Verdict::Vacuous), pass]),
            row("b", true, &[pass, violation]),
            row("c", false, &[Some(Verdict::Internal)]),
        ]);
        assert_eq!(red.verdict, violation);
        assert_eq!(
            red.rows.iter().map(|row| row.verdict).collect::<Vec<_>>(),
            [Some(Verdict::Vacuous), violation, Some(Verdict::Internal)]
        );
        assert_eq!(
            red.reasons,
            [
                "a, seed 1: vacuous: so it was",
                "b, seed 2: violation: so it was",
                "c, seed 1: internal: so it was"
            ]
        );
    }

    #[test]
    fn what_was_not_started_is_an_interruption_and_hides_no_violation() {
        let cut = concluded(vec![row("a", true, &[Some(Verdict::Pass), None])]);
        assert_eq!(cut.verdict, Some(Verdict::Interrupted));
        assert_eq!(cut.reasons, ["interrupted: 1 of 2 runs were not started"]);
        let found = concluded(vec![row("a", true, &[Some(Verdict::Violation), None])]);
        assert_eq!(found.verdict, Some(Verdict::Violation));
        let measured = concluded(vec![row("a", false, &[None])]);
        assert_eq!(measured.verdict, Some(Verdict::Interrupted), "also where nothing is judged");
    }

    #[test]
    fn many_reasons_are_counted() {
        let red = [Some(Verdict::Unknown); LISTED_MAX + 3];
        let suite = concluded(vec![row("a", true, &red)]);
        assert_eq!(suite.reasons.len(), LISTED_MAX + 1);
        assert_eq!(suite.reasons[LISTED_MAX], "and 3 more runs");
    }

    #[test]
    fn options_and_settings_are_found_by_name() {
        let mut row = row("a", true, &[Some(Verdict::Pass), Some(Verdict::Pass), None]);
        let options = serde_json::json!({"time": "5s", "faults": ["kill", "pause"], "set": {"r": 2}});
        row.options = serde_json::from_value(options).unwrap();
        let names = ["time", "faults", "set.r", "set.w", "rate"];
        let found = names.map(|name| row.option(name).unwrap_or_default());
        assert_eq!(found, ["5s", "kill,pause", "2", "", ""]);
        assert_eq!(row.verdicts(), "pass × 2, not started × 1");
    }

    #[test]
    fn shards_count_from_one() {
        assert_eq!("3/3".parse(), Ok(Shard { index: 3, count: 3 }));
        for wrong in ["", "2", "0/3", "4/3", "1/0", "-1/3", "1/2/3", "1/10001"] {
            assert!(wrong.parse::<Shard>().is_err(), "{wrong}");
        }
    }
}
