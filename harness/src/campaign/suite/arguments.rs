//! Turns a row's options into arguments of `growler test`, and checks them as `growler test` does.

use anyhow::{Context, anyhow, bail};
use serde_json::{Value, json};

use super::matrix::{FlatOptions, PlannedRow, table_entry};
use crate::spec::{Arguments, TestOptions, TestSpec, What, proposal};

/// The options that the suite sets itself, and what to do instead.
pub(super) const RESERVED: [(&str, &str); 3] = [
    ("seed", "set seeds at the top of the suite file: seeds = [1, 2, 3]"),
    ("out", "runs are stored in the suite's directory: pass --out to `growler suite`"),
    ("json", "runs in a suite always print JSON"),
];

/// The arguments of a row, without the reserved ones, checked with every seed as far as is possible before a run.
pub(super) fn checked(row: &PlannedRow, seeds: &[u64]) -> anyhow::Result<Arguments> {
    let arguments = written(&row.options)?;
    let mut options = arguments.options()?;
    for seed in seeds {
        options.seed = Some(*seed);
        let spec = TestSpec::of(&options).and_then(|spec| crate::run::check(&spec));
        spec.map_err(|e| anyhow!(e.describe()))?;
        for promise in &row.record.measure {
            check_measure(&options.workload, promise)?;
        }
    }
    Ok(arguments)
}

/// Adds the place of the mistake to a row's error: a default that fails alone in the same way, or else the row. A mistake
/// in the command line's `overrides` has no place in the file.
pub(super) fn locate(
    error: anyhow::Error,
    file: &str,
    row: &PlannedRow,
    overrides: &FlatOptions,
) -> anyhow::Error {
    if spec_of(overrides).is_err_and(|own| own.to_string() == error.to_string()) {
        return error;
    }

    for (name, value) in &row.options {
        let Some(line) = row.default_lines.get(name) else { continue };

        let alone = written(&FlatOptions::from([(name.clone(), value.clone())]));
        let parsed = alone.and_then(|arguments| arguments.options());
        if parsed.is_err_and(|own| own.to_string() == error.to_string()) {
            return error.context(format!("{file}:{line}: [defaults]"));
        }
    }
    error.context(format!("{file}:{}: row `{}`", row.line, row.record.name))
}

fn spec_of(options: &FlatOptions) -> anyhow::Result<TestSpec> {
    TestSpec::of(&written(options)?.options()?).map_err(|e| anyhow!(e.describe()))
}

/// The arguments of these options, with only their names and JSON types checked.
pub(super) fn written(options: &FlatOptions) -> anyhow::Result<Arguments> {
    let mut arguments = Arguments::default();
    for (name, value) in options {
        if let Some((table, key)) = table_entry(name) {
            arguments.add(table, &json!({ key: value }))?;
            continue;
        }
        if let Some((_, why)) = RESERVED.iter().find(|(reserved, _)| reserved == name) {
            bail!("{name} is not allowed in a row: {why}");
        }
        if TestOptions::definition(name).is_none() {
            let names = TestOptions::definitions().map(|(name, _)| name);
            let names: Vec<_> =
                names.filter(|name| RESERVED.iter().all(|(reserved, _)| reserved != name)).collect();
            bail!("`growler test` has no option `{name}`; {}", proposal(name, &names));
        }
        if name == "faults" && *value == Value::Array(Vec::new()) {
            bail!("faults = [] is ambiguous: write faults = \"none\"");
        }
        arguments.add(name, value)?;
    }
    Ok(arguments)
}

/// Checks that the histories of this workload can be checked against this consistency model.
fn check_measure(workload: &str, promise: &str) -> anyhow::Result<()> {
    What::Promises.check(promise).with_context(|| format!("measure = [\"{promise}\"]"))?;
    let described = growler_workloads::workloads().iter().find(|described| described.name == workload);
    let model = described.map_or(workload, |described| described.model);
    match growler_checker::checks_for(model, promise) {
        Ok(_) => Ok(()),
        Err(e) => bail!("measure = [\"{promise}\"]: {e}"),
    }
}
