//! Finds the settings that differ between the two *sides* of `growler compare`. A *row* is one named test, with its runs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use growler_checker::collections::collect_tree::CollectTree;
use serde_json::{Value, json};

use super::file::{Builds, SettingChange};
use super::input::{Input, Row};
use crate::text::visible::without_secrets;

/// The key under which a run's `versions` identify growler's build.
const BUILD: &str = "growler-build";

/// The builds of growler on each side, if they differ. `None` if a side recorded none.
pub(super) fn builds(a: &Input, b: &Input) -> Option<Builds> {
    let [a, b] = [a, b].map(|input| {
        let tests = input.rows.iter().flat_map(|row| &row.runs).filter_map(|run| run.test.as_ref());
        let builds: BTreeSet<&String> = tests.filter_map(|test| test.versions.get(BUILD)).collect_tree();
        builds.into_iter().cloned().collect::<Vec<_>>()
    });
    (a != b && !a.is_empty() && !b.is_empty()).then_some(Builds { a, b })
}

/// The settings that differ in the rows that both sides have. A difference that several rows share is listed once, with their
/// names, or with none if all rows have it.
pub(super) fn compare(a: &Input, b: &Input) -> Vec<SettingChange> {
    let mut differences: BTreeMap<_, Vec<String>> = BTreeMap::new();
    let mut shared = 0;
    for row in &a.rows {
        let other = b.rows.iter().find(|other| other.name == row.name);
        let (Some(in_a), Some(in_b)) = (settings(a, row), other.and_then(|row| settings(b, row))) else {
            continue;
        };
        shared += 1;
        let names: BTreeSet<&String> = in_a.keys().chain(in_b.keys()).collect_tree();
        for name in names.into_iter().filter(|name| in_a.get(*name) != in_b.get(*name)) {
            let difference = (name.clone(), in_a.get(name).cloned(), in_b.get(name).cloned());
            differences.entry(difference).or_default().push(row.name.clone());
        }
    }
    let change = |((name, a, b), rows): (_, Vec<String>)| SettingChange {
        name,
        a,
        b,
        rows: if rows.len() == shared { Vec::new() } else { rows },
    };
    differences.into_iter().map(change).collect()
}

/// A row's settings as text, by dotted name: its options after defaults, its seeds, the suite's parallelism, its machine and its
/// versions. Output paths, times and the ports of nodes that growler started are not among them. `None` if no run has a
/// `test.json`.
fn settings(input: &Input, row: &Row) -> Option<BTreeMap<String, String>> {
    let test = row.runs.iter().find_map(|run| run.test.as_ref())?;
    let mut all = test.options.clone();
    let seeds: BTreeSet<u64> = row.runs.iter().map(|run| run.seed).collect();
    all.insert("seed".to_owned(), json!(seeds));
    all.insert("parallel".to_owned(), json!(input.parallel));
    all.insert("host".to_owned(), json!(test.host));
    let versions: BTreeMap<_, _> = test.versions.iter().filter(|(name, _)| *name != BUILD).collect_tree();
    all.insert("versions".to_owned(), json!(versions));
    // Compare only the cluster file's name, because the two sides may come from different checkouts.
    if let Some(Value::String(path)) = all.get_mut("cluster") {
        *path = Path::new(path.as_str()).file_name().unwrap_or_default().to_string_lossy().into_owned();
    }
    let mut flat = BTreeMap::new();
    for (name, value) in &all {
        match value {
            Value::Object(parts) => {
                flat.extend(
                    parts.iter().filter_map(|(part, value)| Some((format!("{name}.{part}"), text(value)?))),
                );
            }
            value => flat.extend(text(value).map(|text| (name.clone(), text))),
        }
    }
    Some(flat)
}

/// Formats a setting's value without secrets. `None` for null, false and an empty list, so that an option that is off equals one
/// that is absent.
fn text(value: &Value) -> Option<String> {
    match value {
        Value::Null | Value::Bool(false) => None,
        Value::String(text) => Some(without_secrets(text)),
        Value::Array(values) if values.is_empty() => None,
        Value::Array(values) => Some(values.iter().filter_map(text).collect::<Vec<_>>().join(",")),
        Value::Number(number) if number.is_f64() => number.as_f64().map(|number| number.to_string()),
        other => Some(other.to_string()),
    }
}
