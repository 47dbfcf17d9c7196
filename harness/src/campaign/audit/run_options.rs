//! The options of `growler test` that `growler audit` passes on to its runs.
//!
//! An audit chooses most options itself. [`PASSED`] selects those that it offers, and [`TestOptions`] defines them.

use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use growler_workloads::descriptor::TableKind;
use serde_json::Value;

use crate::spec::{
    CATCH_UP_DEFAULT, PLAN_RANDOM, PLAN_SCENARIOS, TABLE_WAIT_DEFAULT, TTL_WAIT_DEFAULT, TestOptions,
};

/// How the runs share an option.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sharing {
    /// Every run gets its value.
    Same,
    /// Every run gets it, and the audit reports it as the deadline of this wait. Its default depends on the target and is
    /// unknown to clap, so it is given here.
    Deadline(&'static str, &'static str),
    /// Only the runs that start first get it, so that the audit waits once.
    First,
    /// It caps the whole audit, in this unit: every run gets a part, by its need.
    Cap(&'static str),
}

/// The options, by their long names.
const PASSED: &[(&str, Sharing)] = &[
    ("wait", Sharing::First),
    ("var", Sharing::Same),
    ("table", Sharing::Same),
    ("cacert", Sharing::Same),
    ("profile", Sharing::Same),
    ("region", Sharing::Same),
    ("streams-endpoint", Sharing::Same),
    ("faults", Sharing::Same),
    ("plan", Sharing::Same),
    ("strict-indexes", Sharing::Same),
    ("restore-tolerance", Sharing::Same),
    ("restore-transactions", Sharing::Same),
    ("timeout", Sharing::Same),
    ("recovery", Sharing::Deadline("recovery", "60s, or three times `failover`; 10s for the bundled store")),
    ("table-wait", Sharing::Deadline("a table", TABLE_WAIT_DEFAULT)),
    ("catch-up", Sharing::Deadline("a stream or global index", CATCH_UP_DEFAULT)),
    ("ttl-wait", Sharing::Deadline("an item to expire", TTL_WAIT_DEFAULT)),
    ("max-lag", Sharing::Same),
    ("max-requests", Sharing::Cap("requests")),
    ("max-write-units", Sharing::Cap("write units")),
    ("max-read-units", Sharing::Cap("read units")),
    // The reasons of an undecided run name these.
    ("concurrency", Sharing::Same),
    ("keys", Sharing::Same),
    ("ops-per-key", Sharing::Same),
    ("min-ok", Sharing::Same),
    ("min-exposure", Sharing::Same),
    ("min-sensitivity", Sharing::Same),
];

/// The options that were given, each with its value as a suite file has it.
#[derive(Debug, Default)]
pub(crate) struct RunOptions(pub(super) Vec<(&'static str, Sharing, Value)>);

impl RunOptions {
    /// Adds an option that every run gets.
    pub(crate) fn set(&mut self, name: &'static str, value: Value) {
        self.0.push((name, Sharing::Same, value));
    }

    /// The value of an option, if it was given.
    pub(super) fn get(&self, name: &str) -> Option<&Value> {
        self.0.iter().find(|(given, ..)| *given == name).map(|(.., value)| value)
    }

    /// Whether a cap was given.
    pub(crate) fn has_cap(&self) -> bool {
        self.0.iter().any(|(_, sharing, _)| matches!(sharing, Sharing::Cap(_)))
    }

    /// A sentence for each wait that runs on these kinds of table have, with its deadline.
    pub(super) fn deadlines(&self, tables: &[TableKind]) -> impl Iterator<Item = String> {
        let waits = definitions().filter(|(name, ..)| tables.iter().any(|table| has_wait(*table, name)));
        waits.filter_map(|(name, sharing, _)| {
            let Sharing::Deadline(wait, default) = sharing else { return None };
            let deadline = self.get(name).and_then(Value::as_str).unwrap_or(default);
            Some(format!("waiting for {wait} comes on top, up to --{name}: {deadline}"))
        })
    }
}

/// Whether a run on such a table may wait as this option says.
fn has_wait(table: TableKind, option: &str) -> bool {
    match option {
        "catch-up" => table.lagging_part().is_some(),
        "ttl-wait" => matches!(table, TableKind::Expiring),
        _ => true,
    }
}

/// Each option as `growler test` defines it.
fn definitions() -> impl Iterator<Item = (&'static str, Sharing, &'static Arg)> {
    PASSED.iter().filter_map(|&(name, sharing)| Some((name, sharing, TestOptions::definition(name)?)))
}

impl Args for RunOptions {
    fn augment_args(command: Command) -> Command {
        command.args(definitions().map(|(name, sharing, argument)| {
            let argument = argument
                .clone()
                .help_heading("As for `growler test`")
                .display_order(None)
                .hide_short_help(false);
            match sharing {
                Sharing::Cap(unit) => argument
                    .help(format!(
                        "At most this many {unit} in the whole audit, divided among its runs by their needs"
                    ))
                    .long_help(None),
                Sharing::Same if name == "plan" => argument
                    .value_name("NAME")
                    .value_parser([PLAN_RANDOM, PLAN_SCENARIOS])
                    .help("Fault plan of every run, which is then a short one [default: scenarios for five workloads on nodes that growler runs, else random]")
                    .long_help(None),
                Sharing::Same | Sharing::Deadline(..) | Sharing::First => argument,
            }
        }))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for RunOptions {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let given = definitions().filter_map(|(name, sharing, argument)| {
            let id = argument.get_id().as_str();
            let raw =
                matches.get_raw(id).filter(|_| matches.value_source(id) != Some(ValueSource::DefaultValue));
            let mut values = raw?.map(|value| Value::from(value.to_string_lossy()));
            let value = match argument.get_action() {
                ArgAction::SetTrue => Value::Bool(true),
                ArgAction::Append => values.collect(),
                _ => values.next()?,
            };
            Some((name, sharing, value))
        });
        Ok(Self(given.collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_passed_option_is_one_of_growler_test() {
        let found: Vec<_> = definitions().map(|(name, sharing, _)| (name, sharing)).collect();
        assert_eq!(found, PASSED);
    }

    #[test]
    fn every_deadline_is_reported() {
        let waits = PASSED.iter().filter(|(_, sharing)| matches!(sharing, Sharing::Deadline(..)));
        let tables = [TableKind::Streamed, TableKind::Expiring];
        assert_eq!(RunOptions::default().deadlines(&tables).count(), waits.count());
        assert_eq!(RunOptions::default().deadlines(&[TableKind::Restored]).count(), 2);
        let given = RunOptions(vec![("recovery", Sharing::Same, "45s".into())]);
        assert!(given.deadlines(&tables).any(|line| line.ends_with("--recovery: 45s")));
        let defaults: Vec<_> = RunOptions::default().deadlines(&tables).collect();
        assert!(
            defaults[0].contains("--recovery: 60s") && defaults[2].ends_with("--catch-up: 2m, or --max-lag")
        );
    }
}
