//! Converts the options of a test to and from command-line arguments and JSON.
//!
//! ```text
//! words, JSON → Arguments → TestOptions → JSON → Arguments → words
//! ```
//!
//! Everything here follows from the declarations in [`TestOptions`], so a new option needs no code.
//!
//! A *suite file* is a TOML file that lists tests with their options. A *planner* is a way to schedule faults: `random` or
//! `scenarios`.

use std::sync::LazyLock;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use clap::{Arg, ArgAction, Args, Command, FromArgMatches, ValueHint};
use growler_results::files::test_file::{TestFile, without_output};
use growler_results::text::redaction::known::masked_field;
use growler_results::text::secrets::redacted;
use growler_results::text::values::with_decimal_points;
use growler_results::text::visible::without_secrets;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::bounds::ORDERED_WRITES;
use super::hint::{self, Topic};
use super::options::{DISPLACES, PLAN_RANDOM, PLAN_SCENARIOS, TestOptions};
use super::secrets::stored_var;
use super::target::write_order;
use super::values::with_number_advice;

/// The options whose values are `KEY=VALUE`, and which JSON and suite files hold as a table.
pub(crate) const TABLES: [&str; 2] = ["set", "var"];

static COMMAND: LazyLock<Command> = LazyLock::new(|| TestOptions::augment_args(Command::new("growler test")));

static DEFAULTS: LazyLock<Map<String, Value>> =
    LazyLock::new(|| Arguments::default().options().expect("no option is required").to_json());

impl TestOptions {
    /// Each option's long name and definition, in the order of declaration.
    pub(crate) fn definitions() -> impl Iterator<Item = (&'static str, &'static Arg)> {
        COMMAND.get_arguments().filter_map(|option| Some((option.get_long()?, option)))
    }

    pub(crate) fn definition(name: &str) -> Option<&'static Arg> {
        Self::definitions().find(|(long, _)| *long == name).map(|(_, option)| option)
    }

    /// Whether this option is a command or a URL, where `NAME=VALUE` can assign a secret. Elsewhere it is a setting, such as
    /// `--set token-window=1m`.
    pub(super) fn may_assign_secrets(name: &str) -> bool {
        let kinds = Self::definition(name).and_then(Arg::get_value_names).unwrap_or_default();
        kinds.iter().any(|kind| matches!(kind.as_str(), "COMMAND" | "URL"))
    }

    /// Every option by its long name, with its value as a suite file has it, or null. Secrets are included.
    pub(crate) fn to_json(&self) -> Map<String, Value> {
        let fields = json!(self);
        let entry = |(name, option): (&str, &Arg)| {
            let value = &fields[option.get_id().as_str()];
            // Serde writes a duration as seconds and nanoseconds.
            let time = Duration::deserialize(value).ok().filter(|_| value.is_object());
            (name.to_owned(), time.map_or_else(|| value.clone(), |time| json!(format!("{time:?}"))))
        };
        Self::definitions().map(entry).collect()
    }

    /// The options that differ from their defaults.
    pub(crate) fn arguments(&self) -> Arguments {
        Arguments::from_json(&self.to_json()).expect("every option serialises to a value that it accepts")
    }
}

/// The error message for a `word` that is not an option of `growler test`. Suggested names follow `prefix`, such as
/// `--`, and are never among `excluded`.
pub(crate) fn unknown_option(prefix: &str, word: &str, excluded: &[&str]) -> String {
    let names = TestOptions::definitions().map(|(name, _)| name);
    let names: Vec<_> = names.filter(|name| !excluded.contains(name)).collect();
    let meant = hint::suggestions(Topic::OptionOf("test"), word.trim_start_matches('-'), &names);
    let advice = hint::question(prefix, &meant).unwrap_or_else(|| "see `growler test --help`".to_owned());
    format!("`growler test` has no option `{word}`; {advice}")
}

/// Removes the secrets from an option's value, or from a command-line word that contains the value.
pub(crate) fn stored_text(option: &str, text: &str) -> String {
    if option == "var" {
        let pair = text.strip_prefix("--var=").unwrap_or(text);
        let Some((name, value)) = pair.split_once('=') else { return without_secrets(text) };
        return format!("{}{}", &text[..text.len() - value.len()], stored_var(name, value));
    }
    if TestOptions::may_assign_secrets(option) {
        redacted(text)
    } else {
        without_secrets(&masked_field(text))
    }
}

/// An option's JSON value with its secrets redacted. `option` is its long name, or `var.NAME` for one variable of `--var`.
pub(crate) fn stored(option: &str, value: &Value) -> Value {
    if let Some((name, text)) = option.strip_prefix("var.").zip(scalar(value)) {
        let kept = stored_var(name, &text);
        return if kept == text { value.clone() } else { kept.into() };
    }
    match value {
        Value::Object(vars) if option == "var" => {
            vars.iter().map(|(name, value)| (name, stored(&format!("var.{name}"), value))).collect()
        }
        Value::String(text) => stored_text(option, text).into(),
        Value::Array(values) => values.iter().map(|value| stored(option, value)).collect(),
        Value::Object(pairs) => pairs.iter().map(|(key, value)| (key, stored(option, value))).collect(),
        _ => value.clone(),
    }
}

/// Options of a test as text, in their order: long names, each with its value unless it is a flag.
///
/// They need not be complete or consistent: [`Self::options`] checks that.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Arguments(Vec<(String, Option<String>)>);

impl Arguments {
    /// Splits the words that follow `growler test` into options.
    pub(crate) fn parse(words: &[String]) -> anyhow::Result<Self> {
        let (mut words, mut options) = (words.iter(), Vec::new());
        while let Some(word) = words.next() {
            let (name, value) =
                word.split_once('=').map_or((&**word, None), |(n, v)| (n, Some(v.to_owned())));
            let known = name.strip_prefix("--").and_then(|name| {
                TestOptions::definitions().find(|(long, option)| {
                    *long == name || option.get_all_aliases().is_some_and(|aliases| aliases.contains(&name))
                })
            });
            let Some((long, option)) = known else { bail!(unknown_option("--", name, &[])) };
            let value = match value {
                None if option.get_action().takes_values() => {
                    Some(words.next().ok_or_else(|| anyhow!("{name} needs a value"))?.clone())
                }
                value => value,
            };
            options.push((long.to_owned(), value));
        }
        Ok(Self(options))
    }

    /// Converts options from JSON, keeping those that are set and differ from their defaults.
    fn from_json(options: &Map<String, Value>) -> anyhow::Result<Self> {
        let mut arguments = Self::default();
        for (name, _) in TestOptions::definitions() {
            if let Some(value) = changed(options, name) {
                arguments.add(name, value)?;
            }
        }
        Ok(arguments)
    }

    /// The options that repeat a recorded run, with its seed and consistency model, but without those that choose output files or
    /// verbosity. Fails unless it was a run of `growler test`.
    pub(crate) fn recorded(test: &TestFile) -> anyhow::Result<Self> {
        let mut words = without_output(&test.command);
        words.retain(|word| !is_verbosity(word));
        let mut arguments = match words.split_first() {
            Some((command, options)) if command == "test" => Self::parse(options).context("test.json")?,
            Some((command, _)) => {
                bail!("the run is of `growler {command}`; only those of `growler test` can be repeated")
            }
            None => bail!("the run's test.json records no command"),
        };
        // In a recorded duration, a comma is a decimal sign.
        for (name, value) in &mut arguments.0 {
            let kinds = TestOptions::definition(name).and_then(Arg::get_value_names).unwrap_or_default();
            if kinds.iter().any(|kind| matches!(kind.as_str(), "TIME" | "OBJECTIVE")) {
                *value = value.as_deref().map(stored_time);
            }
        }
        // Pass recorded values that differ from our defaults, since the run may have had other defaults.
        for (name, option) in TestOptions::definitions() {
            let has_default = !option.get_default_values().is_empty();
            if let Some(value) = changed(&test.options, name).filter(|_| has_default && !arguments.has(name))
            {
                arguments.add(name, value).context("test.json")?;
            }
        }
        // The run may come from anybody, so it must not decide where files are written.
        arguments.remove("out");
        arguments.remove("baseline-update");
        arguments.set("seed", &test.seed);
        let is_alone = test.other_workloads.is_empty();
        if is_alone && !test.workload.is_empty() {
            arguments.set("workload", &test.workload);
        }
        // Pin the consistency model, since its default depends on the kinds of fault, which a replay may change.
        if is_alone && !test.promise.is_empty() {
            arguments.set("promise", &test.promise);
        }
        if write_order::was_assumed(test) {
            arguments.enable(ORDERED_WRITES);
        }
        Ok(arguments)
    }

    /// Appends an option whose value is written as in a suite file. A list or table adds one entry for each element, and a flag
    /// that is `false` adds none. Fails if the value's type does not fit the option.
    pub(crate) fn add(&mut self, name: &str, value: &Value) -> anyhow::Result<()> {
        let action = TestOptions::definition(name).map(Arg::get_action);
        let is_flag = matches!(action, Some(ArgAction::SetTrue));
        let repeats = matches!(action, Some(ArgAction::Append));
        let mut push = |value| self.0.push((name.to_owned(), value));
        match value {
            Value::Bool(true) if is_flag => push(None),
            Value::Bool(false) if is_flag => (),
            _ if is_flag => bail!("{name} must be true or false"),
            Value::Bool(_) => bail!("{name} needs a value, not true or false"),
            Value::Object(settings) if TABLES.contains(&name) => {
                for (key, value) in settings {
                    let value = scalar(value).ok_or_else(|| {
                        anyhow!(
                            "the {} {key} needs one value",
                            if name == "set" { "setting" } else { "variable" }
                        )
                    })?;
                    push(Some(format!("{key}={value}")));
                }
            }
            Value::Array(values) if repeats => {
                for value in values {
                    push(Some(
                        scalar(value).ok_or_else(|| anyhow!("{name} must be a list of plain values"))?,
                    ));
                }
            }
            Value::Array(_) => {
                bail!("{name} takes one value, not a list (a list of values goes into the matrix)")
            }
            value => push(Some(scalar(value).ok_or_else(|| anyhow!("{name} needs a plain value"))?)),
        }
        Ok(())
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.iter().any(|(known, _)| known == name)
    }

    /// Whether `--var` sets this variable.
    pub(crate) fn has_var(&self, name: &str) -> bool {
        let pairs = self.0.iter().filter(|(known, _)| known == "var");
        pairs.filter_map(|(_, pair)| pair.as_deref()?.split_once('=')).any(|(known, _)| known == name)
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(known, _)| known == name)?.1.as_deref()
    }

    pub(crate) fn remove(&mut self, name: &str) {
        self.0.retain(|(known, _)| known != name);
    }

    pub(crate) fn set(&mut self, name: &str, value: &impl ToString) {
        self.remove(name);
        self.0.push((name.to_owned(), Some(value.to_string())));
    }

    pub(crate) fn enable(&mut self, name: &str) {
        self.remove(name);
        self.0.push((name.to_owned(), None));
    }

    /// The names of the options present whose value is a path.
    pub(crate) fn paths(&self) -> Vec<&'static str> {
        let paths =
            TestOptions::definitions().filter(|(_, option)| option.get_value_hint() == ValueHint::AnyPath);
        paths.map(|(name, _)| name).filter(|name| self.has(name)).collect()
    }

    /// Removes the options that `overrides` replace or conflict with. `--set` and `--var` replace only their own key.
    pub(crate) fn make_room_for(&mut self, overrides: &Self) {
        let key = |value: &Option<String>| value.as_deref()?.split('=').next().map(str::to_owned);
        if overrides.has_fixed_plan() {
            self.remove("faults");
        }
        if overrides.has("faults") && self.has_fixed_plan() {
            self.remove("plan");
        }

        for (name, value) in &overrides.0 {
            self.0.retain(|(known, old)| {
                known != name || (TABLES.contains(&name.as_str()) && key(old) != key(value))
            });
            if let Some((_, others)) = DISPLACES.iter().find(|(by, _)| by == name) {
                self.0.retain(|(known, _)| {
                    !(others.contains(&known.as_str()) || excludes(name, known) || excludes(known, name))
                });
            }
        }
    }

    /// Whether `--plan` names a file or a built-in fault schedule, and not a planner. Such a plan has its own kinds of fault.
    fn has_fixed_plan(&self) -> bool {
        self.get("plan").is_some_and(|plan| ![PLAN_RANDOM, PLAN_SCENARIOS].contains(&plan))
    }

    pub(crate) fn extend(&mut self, more: Self) {
        self.0.extend(more.0);
    }

    /// The arguments of `growler`: `test`, then `--name` or `--name=value` for each option.
    pub(crate) fn words(&self) -> Vec<String> {
        let word = |(name, value): &(String, Option<String>)| match value {
            Some(value) => format!("--{name}={value}"),
            None => format!("--{name}"),
        };
        std::iter::once("test".to_owned()).chain(self.0.iter().map(word)).collect()
    }

    /// Parses these arguments as `growler test` does.
    pub(crate) fn options(&self) -> anyhow::Result<TestOptions> {
        let matches = COMMAND.clone().try_get_matches_from(self.words());
        matches.and_then(|matches| TestOptions::from_arg_matches(&matches)).map_err(|e| {
            // Keep only the first paragraph of clap's error, without the usage text.
            let text = with_number_advice(&e, e.to_string());
            let first = text.split("\n\n").next().unwrap_or_default();
            anyhow!("{}", first.trim_start_matches("error: ").replace('\n', " "))
        })
    }
}

/// Rewrites a recorded duration or `--slo` objective so that the command line accepts it: decimal commas become points, and an
/// objective loses its spaces.
fn stored_time(text: &str) -> String {
    // Spaces in an objective are not significant.
    let is_objective = text.contains(['<', '>']);
    with_decimal_points(&if is_objective { text.split_whitespace().collect() } else { text.to_owned() })
}

/// The value of an option, if it is set and differs from its default.
fn changed<'a>(options: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    options.get(name).filter(|value| !value.is_null() && DEFAULTS.get(name) != Some(value))
}

/// Whether the declaration of `option` says that it conflicts with `other`.
fn excludes(option: &str, other: &str) -> bool {
    let conflicts = TestOptions::definition(option).map(|option| COMMAND.get_arg_conflicts_with(option));
    conflicts.into_iter().flatten().any(|conflict| conflict.get_long() == Some(other))
}

/// Whether this is `-v` or `-q` in any spelling.
fn is_verbosity(word: &str) -> bool {
    let is_short = |letters: &str| !letters.is_empty() && letters.chars().all(|c| "vq".contains(c));
    matches!(word, "--verbose" | "--quiet") || word.strip_prefix('-').is_some_and(is_short)
}

fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        Value::Bool(on) => Some(on.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt;

    use super::*;

    /// A value of each type of option. An option of a new type adds one.
    const VALUES: [&str; 7] = ["0.25", "7", "1.5s", "quorum", "uniform", "key=value", "read.p99<10ms"];

    impl Arguments {
        pub(crate) fn of(text: &str) -> anyhow::Result<Self> {
            Self::parse(&text.split_whitespace().map(String::from).collect::<Vec<_>>())
        }

        /// For every option that clap knows: its name, and arguments that give it a value other than its default.
        pub(crate) fn samples() -> impl Iterator<Item = (&'static str, Self)> {
            let sample = |(name, _): (&'static str, &Arg)| {
                let words =
                    VALUES.map(|value| format!("--{name}={value}")).into_iter().chain([format!("--{name}")]);
                // Some options require an endpoint.
                let texts = words.flat_map(|word| [word.clone(), format!("--endpoint=u {word}")]);
                let found = texts
                    .filter_map(|text| Self::of(&text).ok())
                    .find(|arguments| arguments.options().is_ok());
                (name, found.unwrap_or_else(|| panic!("--{name} accepts none of VALUES")))
            };
            TestOptions::definitions().map(sample)
        }
    }

    #[test]
    fn every_option_survives_the_round_trip_through_json() {
        for (name, arguments) in Arguments::samples() {
            let options = arguments.options().unwrap();
            let json = serde_json::from_str(&json!(options.to_json()).to_string()).unwrap();
            assert!(changed(&json, name).is_some(), "--{name} is not serialised");
            let read = Arguments::from_json(&json).unwrap().options().unwrap();
            assert_eq!(format!("{read:?}"), format!("{options:?}"), "--{name}");
            assert_eq!(read.arguments().words(), arguments.words());
        }
        assert_eq!(Arguments::default().options().unwrap().arguments().words(), ["test"]);
    }

    #[test]
    fn the_options_that_name_files_are_known() {
        let names = Arguments::samples().filter(|(name, arguments)| arguments.paths().contains(name));
        assert_eq!(
            Vec::from_iter(names.map(|(name, _)| name)),
            ["cluster", "cacert", "plan", "baseline", "out"]
        );
    }

    #[test]
    fn a_path_need_not_be_utf8() {
        for (name, mut arguments) in
            Arguments::samples().filter(|(name, arguments)| arguments.paths().contains(name))
        {
            arguments.remove(name);
            let words = [arguments.words(), vec![format!("--{name}")]].concat();
            let words = words.iter().map(OsStr::new).chain([OsStr::from_bytes(b"\xff")]);
            let options =
                TestOptions::from_arg_matches(&COMMAND.clone().try_get_matches_from(words).unwrap());
            assert_eq!(options.unwrap().to_json()[name], "\u{fffd}");
        }
    }

    #[test]
    fn a_run_keeps_the_defaults_of_its_release_but_not_its_output_directory() {
        let options =
            json!({"keys": 8, "time": "30s", "key-popularity": "zipf:0.8", "nodes": 3, "out": "/x"});
        let test = serde_json::from_value(json!({"command": ["test", "-v"], "seed": 7, "options": options}));
        assert_eq!(Arguments::recorded(&test.unwrap()).unwrap().words(), ["test", "--keys=8", "--seed=7"]);
    }

    #[test]
    fn an_override_replaces_its_option_and_those_that_conflict_with_it() {
        for (overrides, expected) in [
            ("--set r=2", "test --bug=b --set=w=1 --fail-fast --max-staleness=1s --set=r=2"),
            ("--endpoint u --max-staleness=2s", "test --fail-fast --endpoint=u --max-staleness=2s"),
        ] {
            let mut arguments =
                Arguments::of("--bug b --set r=1 --set=w=1 --fail-fast --max-index-lag 1s").unwrap();
            let overrides = Arguments::of(overrides).unwrap();
            arguments.make_room_for(&overrides);
            arguments.extend(overrides);
            assert_eq!(arguments.words().join(" "), expected);
        }
        assert!(
            Arguments::of("--time").is_err()
                && Arguments::of("--tim 1s").is_err()
                && Arguments::of("time").is_err()
        );
    }
}
