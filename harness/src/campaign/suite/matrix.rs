//! Expands a suite file into rows: one for each combination of a test's matrix, in the order of the file, with the last
//! option of the matrix changing fastest.
//!
//! A row's options are those of `[defaults]`, overridden by those of the test, its combination and the command line.
//! Settings of the store and variables of a cluster file are merged one by one, and named `set.NAME` and `var.NAME` here.
//!
//! With `--endpoint`, a row is rejected if it has a cluster file, options of the bundled store, a matrix of endpoints, or
//! both `endpoint` and `streams-endpoint`.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::bail;
use growler_checker::collections::collect_tree::CollectTree;
use growler_results::files::suite::Row;
use serde_json::Value;

use super::file::{File, Options, Test};
use crate::spec::toml_file::line_of;
use crate::spec::{TABLES, stored};

/// The most runs of a suite. More are probably a typo.
pub(super) const RUNS_MAX: usize = 10_000;

/// Bytes of options that all rows of a test may hold together.
const COPIES_MAX: usize = 64 << 20;

/// Options by their long names, settings of the store as `set.NAME`.
pub(crate) type FlatOptions = BTreeMap<String, Value>;

/// A row whose options are not checked yet.
#[derive(Debug)]
pub(super) struct PlannedRow {
    /// The row as `suite.json` shows it, without runs.
    pub(super) record: Row,
    /// The test's line in the file.
    pub(super) line: usize,
    pub(super) options: FlatOptions,
    /// Where the file sets each option.
    pub(super) origins: Origins,
}

/// The location of an option in the file.
#[derive(Debug, Clone, Copy)]
pub(super) struct Origin {
    pub(super) line: usize,
    /// Whether it is in `[defaults]`.
    pub(super) is_default: bool,
}

type Origins = BTreeMap<String, Origin>;

/// The rows of a file called `name`, each of which will run `seeds` times.
pub(super) fn rows(
    file: &File,
    name: &str,
    text: &str,
    seeds: usize,
    overrides: &FlatOptions,
) -> anyhow::Result<Vec<PlannedRow>> {
    let source = Source { name, text, overrides };
    let defaults = source.flat(&file.defaults)?;
    let mut rows: Vec<PlannedRow> = Vec::new();
    let mut names = BTreeSet::new();
    for test in &file.test {
        for row in source.rows_of(test, &defaults, RUNS_MAX / seeds.max(1))? {
            let PlannedRow { record, line, .. } = &row;
            if !names.insert(record.name.clone()) {
                bail!("{name}:{line}: a second row is called `{}`: row names must be unique", record.name);
            }
            rows.push(row);
        }
        if rows.len() * seeds > RUNS_MAX {
            bail!("{name}: {} rows × {seeds} seeds: a suite allows at most {RUNS_MAX} runs", rows.len());
        }
    }
    Ok(rows)
}

/// Options with settings under `set`, as `suite.json` shows them.
fn nested(options: &FlatOptions) -> serde_json::Map<String, Value> {
    let mut nested = serde_json::Map::new();
    for (name, value) in options {
        let value = stored(name, value);
        match table_entry(name) {
            Some((table, key)) => nested.entry(table).or_insert(Value::Null)[key] = value,
            None => _ = nested.insert(name.clone(), value),
        }
    }
    nested
}

/// Splits `set.NAME` or `var.NAME`.
pub(super) fn table_entry(option: &str) -> Option<(&str, &str)> {
    option.split_once('.').filter(|(table, _)| TABLES.contains(table))
}

struct Entry {
    option: String,
    value: Value,
    line: usize,
}

/// The suite file's name and text, for the positions in errors, and the options of the command line.
struct Source<'a> {
    name: &'a str,
    text: &'a str,
    overrides: &'a FlatOptions,
}

impl Source<'_> {
    /// The options of a table, its settings one by one.
    fn flat(&self, options: &Options) -> anyhow::Result<Vec<Entry>> {
        let mut flat = Vec::new();
        for (option, value) in &options.0 {
            let line = line_of(self.text, option);
            let option = option.get_ref().clone();
            match value {
                Value::Object(settings) if TABLES.contains(&option.as_str()) => {
                    flat.extend(settings.iter().map(|(setting, value)| Entry {
                        option: format!("{option}.{setting}"),
                        value: value.clone(),
                        line,
                    }));
                }
                _ if option == "set" => {
                    bail!("{}:{line}: set must be a table of settings: set = {{ name = value }}", self.name)
                }
                _ if option == "var" => {
                    bail!("{}:{line}: var must be a table of variables: var = {{ name = value }}", self.name)
                }
                value => flat.push(Entry { option, value: value.clone(), line }),
            }
        }
        for (at, entry) in flat.iter().enumerate() {
            if flat[..at].iter().any(|earlier| earlier.option == entry.option) {
                bail!("{}:{}: {} appears twice", self.name, entry.line, entry.option);
            }
        }
        Ok(flat)
    }

    fn rows_of(&self, test: &Test, defaults: &[Entry], most: usize) -> anyhow::Result<Vec<PlannedRow>> {
        let mut options: FlatOptions =
            defaults.iter().map(|entry| (entry.option.clone(), entry.value.clone())).collect_tree();
        let own = self.flat(&test.options)?;
        let matrix = self.matrix(test, &own)?;
        let mut origins: Origins = origins_of(defaults, true).collect_tree();
        origins.extend(origins_of(&own, false));
        origins.extend(origins_of(&self.flat(&test.matrix)?, false));
        origins.retain(|option, _| !self.overrides.contains_key(option));
        options.extend(own.into_iter().map(|entry| (entry.option, entry.value)));

        let line = line_of(self.text, &test.name);
        let is_set =
            |name: &str| options.contains_key(name) || matrix.iter().any(|(option, _)| option == name);
        if self.overrides.contains_key("endpoint") && is_set("endpoint") && is_set("streams-endpoint") {
            bail!("{}:{line}: --endpoint cannot replace an endpoint that has a streams-endpoint", self.name);
        }
        options.extend(self.overrides.clone());

        let count = matrix.iter().try_fold(1_usize, |n, (_, values)| n.checked_mul(values.len()));
        // Every row has a copy of the options.
        if count.is_none_or(|count| count > most || count.saturating_mul(self.text.len()) > COPIES_MAX) {
            bail!("{}:{line}: the matrix of `{}` has too many combinations", self.name, test.name.get_ref());
        }

        let rows = combinations(&matrix).into_iter();
        Ok(rows.map(|combination| row(test, line, origins.clone(), options.clone(), &combination)).collect())
    }

    /// The options of a test's matrix, with their values.
    fn matrix(&self, test: &Test, own: &[Entry]) -> anyhow::Result<Vec<(String, Vec<Value>)>> {
        let mut matrix = Vec::new();
        for Entry { option, value, line } in self.flat(&test.matrix)? {
            let at = format!("{}:{line}: matrix of `{}`", self.name, test.name.get_ref());
            if own.iter().any(|entry| entry.option == option) {
                bail!("{at}: {option} also appears in the test's options; remove one");
            }
            if self.overrides.contains_key(&option) {
                bail!("{at}: --{option} cannot replace an option of a matrix");
            }
            match value {
                Value::Array(values) if values.is_empty() => bail!("{at}: {option} has no value"),
                Value::Array(values) => matrix.push((option, values)),
                _ => bail!("{at}: {option} needs a list of values: {option} = [1, 2]"),
            }
        }
        Ok(matrix)
    }
}

fn origins_of(entries: &[Entry], is_default: bool) -> impl Iterator<Item = (String, Origin)> {
    entries.iter().map(move |entry| (entry.option.clone(), Origin { line: entry.line, is_default }))
}

/// The row for one combination of a test's matrix. `options` are those that all its rows share.
fn row(
    test: &Test,
    line: usize,
    origins: Origins,
    mut options: FlatOptions,
    combination: &[(&str, &Value)],
) -> PlannedRow {
    let mut name = test.name.get_ref().clone();
    for &(option, value) in combination {
        let short = table_entry(option).map_or(option, |(_, key)| key);
        name = format!("{name} {short}={}", words(&stored(option, value)));
        options.insert(option.to_owned(), value.clone());
    }

    let record = Row {
        name,
        test: test.name.get_ref().clone(),
        options: nested(&options),
        judge: test.judge,
        expect_verdict: test.expect_verdict,
        measure: test.measure.clone(),
        all_reads: test.all_reads,
        verdict: None,
        runs: Vec::new(),
    };
    PlannedRow { record, line, options, origins }
}

/// Every combination, the last option changing fastest. An empty matrix has one empty combination.
fn combinations(matrix: &[(String, Vec<Value>)]) -> Vec<Vec<(&str, &Value)>> {
    let mut found: Vec<Vec<(&str, &Value)>> = vec![Vec::new()];
    for (option, values) in matrix {
        let mut longer = Vec::new();
        for combination in &found {
            longer
                .extend(values.iter().map(|value| [&combination[..], &[(option.as_str(), value)]].concat()));
        }
        found = longer;
    }
    found
}

/// A value in a row's name.
fn words(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(values) => values.iter().map(words).collect::<Vec<_>>().join("+"),
        other => other.to_string(),
    }
}
