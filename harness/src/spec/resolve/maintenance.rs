//! Decides which of a cluster file's maintenance commands a run has.
//!
//! A *maintenance command* (`[maintenance.NAME]`) runs repeatedly during the load, to age the system as long use would.

use std::collections::BTreeMap;

use anyhow::{Context, bail, ensure};

use crate::spec::hint::proposal;
use crate::spec::{ClusterFile, Maintenance, TestOptions, What};

/// The value of `--maintenance` that turns all commands off.
const NONE: &str = "none";

/// The maintenance commands that suit the lead and every other workload that the user named.
pub(super) fn select_for(
    options: &TestOptions,
    file: Option<&ClusterFile>,
    has_faults: bool,
) -> anyhow::Result<BTreeMap<String, Maintenance>> {
    let mut commands = select(file, &options.maintenance, options.lead(), has_faults)?;
    for workload in options.workload.iter().skip(1).chain(&options.optional_workloads) {
        let suitable = select(file, &options.maintenance, workload, has_faults)?;
        commands.retain(|name, _| suitable.contains_key(name));
    }
    Ok(commands)
}

/// Selects a run's maintenance commands from the `names` of `--maintenance`. Without names, a run with faults on nodes
/// that growler starts gets all that allow its workload, and any other run gets none. The name `none` selects none. Fails for
/// a name that is unknown or whose command excludes the workload.
fn select(
    file: Option<&ClusterFile>,
    names: &[String],
    workload: &str,
    has_faults: bool,
) -> anyhow::Result<BTreeMap<String, Maintenance>> {
    file.into_iter().try_for_each(check_names)?;
    let mut commands = file.map(|file| file.maintenance.clone()).unwrap_or_default();
    if names.is_empty() {
        let is_default = has_faults && file.is_some_and(ClusterFile::is_ours);
        commands.retain(|_, command| is_default && !command.excludes(workload));
        return Ok(commands);
    }
    if names == [NONE] {
        return Ok(BTreeMap::new());
    }

    for name in names {
        check_named(name, &commands, workload).context("--maintenance")?;
    }
    commands.retain(|name, _| names.contains(name));
    Ok(commands)
}

fn check_named(name: &str, commands: &BTreeMap<String, Maintenance>, workload: &str) -> anyhow::Result<()> {
    let shown = name.escape_debug();
    match commands.get(name) {
        Some(command) if command.excludes(workload) => bail!("`{shown}` excludes the workload {workload}"),
        Some(_) => Ok(()),
        None if name == NONE => bail!("`{NONE}` cannot be combined with names"),
        None if commands.is_empty() => bail!("`{shown}` needs [maintenance.{shown}] in a cluster file"),
        None => {
            let known = Vec::from_iter(commands.keys().map(String::as_str));
            bail!("the cluster file has no command `{shown}`; {}", proposal(name, &known))
        }
    }
}

fn check_names(file: &ClusterFile) -> anyhow::Result<()> {
    for (name, command) in &file.maintenance {
        let location = format!("{}: maintenance.{name}", file.path.display());
        ensure!(
            name != NONE,
            "{location}: `--maintenance {NONE}` switches all commands off, so choose another name"
        );
        for workload in &command.excludes {
            What::Workloads.check(workload).with_context(|| format!("{location}: excludes"))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: &str = "[nodes.n]\nrun = 'x'\nports = ['client']";
    const EXTERNAL: &str = "[nodes.n]\nendpoint = 'http://n'";

    /// The selected names, or the error.
    fn selected(excluded: &str, nodes: &str, named: &str, workload: &str, has_faults: bool) -> String {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let commands = format!(
            "maintenance = {{ a = {{ run = 'x' }}, b = {{ run = 'y', excludes = ['{excluded}'] }} }}"
        );
        std::fs::write(&path, format!("{commands}\n{nodes}")).unwrap();

        let file = ClusterFile::read(&path, &[]).unwrap();
        let names = Vec::from_iter(named.split_whitespace().map(str::to_owned));
        match select(Some(&file), &names, workload, has_faults) {
            Ok(commands) => Vec::from_iter(commands.into_keys()).join(" "),
            Err(error) => error.root_cause().to_string(),
        }
    }

    #[test]
    fn maintenance_runs_by_default_only_on_own_nodes_under_faults() {
        for (nodes, named, workload, has_faults, expected) in [
            (OWN, "", "set", true, "a b"),
            (OWN, "", "log", true, "a"),
            (OWN, "", "set", false, ""),
            (OWN, "none", "set", true, ""),
            (OWN, "b", "set", false, "b"),
            (EXTERNAL, "", "set", true, ""),
            (EXTERNAL, "a", "set", true, "a"),
            (OWN, "b", "log", true, "`b` excludes the workload log"),
            (OWN, "a none", "set", true, "`none` cannot be combined with names"),
        ] {
            assert_eq!(
                selected("log", nodes, named, workload, has_faults),
                expected,
                "{named}, {workload}, {has_faults}"
            );
        }
    }

    #[test]
    fn a_misspelt_exclusion_is_rejected() {
        assert!(selected("logs", OWN, "", "log", true).contains("`log`"));
    }
}
