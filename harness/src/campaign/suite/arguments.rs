//! From a row's options to arguments of `growler test`, checked as `growler test` checks them.
//!
//! The names come from the command line's own definition, so that an option which `growler test` learns is
//! known here at once.

use anyhow::{Context, anyhow, bail};
use clap::{Arg, ArgAction, Args, Command, FromArgMatches};
use serde_json::Value;

use super::matrix::{Flat, PlannedRow};
use crate::spec::{TestOptions, TestSpec, What, proposal};

/// What the suite says itself.
const OWN: [(&str, &str); 3] = [
    ("seed", "set seeds at the top of the suite file: seeds = [1, 2, 3]"),
    ("out", "runs are stored in the suite's directory: pass --out to `growler suite`"),
    ("json", "runs in a suite always print JSON"),
];

/// The arguments of a row, without seed and place, after everything about them was checked that can be checked
/// before a run starts.
pub(super) fn checked(row: &PlannedRow, seeds: &[u64]) -> anyhow::Result<Vec<String>> {
    let arguments = written(&row.options)?;
    for seed in seeds {
        let mut all = arguments.clone();
        all.push(format!("--seed={seed}"));
        let options = parse(&all)?;
        let spec = TestSpec::of(&options).and_then(|spec| crate::run::check(&spec));
        spec.map_err(|e| anyhow!(e.describe()))?;
        for promise in &row.measure {
            check_measure(&options.workload, promise)?;
        }
    }
    Ok(arguments)
}

/// `--name=value` for each option.
pub(super) fn written(options: &Flat) -> anyhow::Result<Vec<String>> {
    let command = command();
    let mut arguments = Vec::new();
    for (name, value) in options {
        if let Some(setting) = name.strip_prefix("set.") {
            let value = scalar(value).ok_or_else(|| anyhow!("the setting {setting} needs one value"))?;
            arguments.push(format!("--set={setting}={value}"));
            continue;
        }
        if let Some((_, why)) = OWN.iter().find(|(own, _)| own == name) {
            bail!("{name} is not allowed in a row: {why}");
        }
        let known = command.get_arguments().find(|argument| argument.get_long() == Some(name));
        let Some(argument) = known else {
            bail!("`growler test` has no option `{name}`; {}", proposal(name, &names(&command)));
        };
        arguments.extend(one(argument, name, value)?);
    }
    Ok(arguments)
}

/// The arguments of one option.
fn one(argument: &Arg, name: &str, value: &Value) -> anyhow::Result<Vec<String>> {
    let is_switch = matches!(argument.get_action(), ArgAction::SetTrue);
    let repeats = matches!(argument.get_action(), ArgAction::Append);
    match value {
        Value::Bool(on) if is_switch => Ok(on.then(|| format!("--{name}")).into_iter().collect()),
        _ if is_switch => bail!("{name} must be true or false"),
        Value::Bool(_) => bail!("{name} needs a value, not true or false"),
        Value::Array(values) if name == "faults" && values.is_empty() => {
            bail!("faults = [] is ambiguous: write faults = \"none\"")
        }
        Value::Array(values) if repeats => values
            .iter()
            .map(|value| {
                let value = scalar(value).ok_or_else(|| anyhow!("{name} must be a list of plain values"))?;
                Ok(format!("--{name}={value}"))
            })
            .collect(),
        Value::Array(_) => {
            bail!("{name} takes one value, not a list (a list of values goes into the matrix)")
        }
        value => {
            let value = scalar(value).ok_or_else(|| anyhow!("{name} needs a plain value"))?;
            Ok(vec![format!("--{name}={value}")])
        }
    }
}

fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        Value::Bool(on) => Some(on.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

fn names(command: &Command) -> Vec<&str> {
    let own = |name: &&str| !OWN.iter().any(|(own, _)| own == name) && *name != "help";
    command.get_arguments().filter_map(Arg::get_long).filter(own).collect()
}

/// `growler test` as clap knows it.
fn command() -> Command {
    TestOptions::augment_args(Command::new("growler test").no_binary_name(true))
}

/// What a run with these arguments is.
pub(super) fn spec(arguments: &[String]) -> anyhow::Result<TestSpec> {
    TestSpec::of(&parse(arguments)?).map_err(|e| anyhow!(e.describe()))
}

fn parse(arguments: &[String]) -> anyhow::Result<TestOptions> {
    let read = command()
        .try_get_matches_from(arguments)
        .and_then(|mut matches| TestOptions::from_arg_matches_mut(&mut matches));
    read.map_err(|e| {
        let text = e.to_string();
        // After the first paragraph come the usage and the way to the help.
        let first = text.split("\n\n").next().unwrap_or_default();
        anyhow!("{}", first.trim_start_matches("error: ").replace('\n', " "))
    })
}

/// A promise that a history of this workload can be held to.
fn check_measure(workload: &str, promise: &str) -> anyhow::Result<()> {
    What::Promises.check(promise).with_context(|| format!("measure = [\"{promise}\"]"))?;
    let described = growler_workloads::workloads().iter().find(|described| described.name == workload);
    let model = described.map_or(workload, |described| described.model);
    match growler_checker::checks_for(model, promise) {
        Ok(_) => Ok(()),
        Err(e) => bail!("measure = [\"{promise}\"]: {e}"),
    }
}
