//! Turns a row's options into arguments of `growler test`, and checks them as `growler test` does.

use anyhow::{Context, anyhow, bail};
use serde_json::{Value, json};

use super::file::{RESERVED, relocation_outside_options};
use super::matrix::{FlatOptions, PlannedRow, table_entry};
use crate::spec::{Arguments, TIME_DEFAULT, TestOptions, TestSpec, What, unknown_option};

/// The arguments of a row, without the reserved ones, checked with every seed as far as is possible before a run.
pub(super) fn checked(row: &PlannedRow, seeds: &[u64], allows_untimed: bool) -> anyhow::Result<Arguments> {
    let mut arguments = written(&row.options)?;
    // A suite's length, and its division into shards, must be known in advance.
    if !arguments.has("time") && !allows_untimed {
        arguments.set("time", &format!("{TIME_DEFAULT:?}"));
    }
    let mut options = arguments.options()?;
    for seed in seeds {
        options.seed = Some(*seed);
        let spec = TestSpec::of(&options).and_then(|spec| crate::run::check(&spec));
        spec.map_err(|e| anyhow!(e.describe()))?;
        for promise in &row.record.measure {
            check_measure(options.lead(), promise)?;
        }
    }
    Ok(arguments)
}

/// Adds the location of the mistake to a row's error: the line of an option that fails alone in the same way, or else the
/// row's. A mistake in the command line's `overrides` has no location in the file.
pub(super) fn locate(
    error: anyhow::Error,
    file: &str,
    row: &PlannedRow,
    overrides: &FlatOptions,
) -> anyhow::Error {
    if fails_alike(overrides, &error) {
        return error;
    }

    let mut line = row.line;
    for (name, value) in &row.options {
        let Some(origin) = row.origins.get(name) else { continue };
        if fails_alike(&FlatOptions::from([(name.clone(), value.clone())]), &error) {
            if origin.is_default {
                return error.context(format!("{file}:{}: [defaults]", origin.line));
            }
            line = origin.line;
            break;
        }
    }
    error.context(format!("{file}:{line}: row `{}`", row.record.name))
}

fn fails_alike(options: &FlatOptions, error: &anyhow::Error) -> bool {
    spec_of(options).is_err_and(|own| own.to_string() == error.to_string())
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
            match relocation_outside_options(name) {
                Some(advice) => bail!("`{name}` is no option of `growler test`; {advice}"),
                None => bail!(unknown_option("", name, &RESERVED.map(|(reserved, _)| reserved))),
            }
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
