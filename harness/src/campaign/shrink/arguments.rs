//! The options of `growler test`, as a list that can be edited by name.

use anyhow::{anyhow, bail};
use clap::{Args, Command, FromArgMatches};

use crate::error::{Blame, CommandError};
use crate::spec::{TestOptions, TestSpec};

/// For an option, the others that cannot stay when it is overridden.
const DISPLACES: [(&str, &[&str]); 6] = [
    (
        "endpoint",
        &[
            "cluster",
            "store",
            "nodes",
            "zones",
            "cells",
            "regions",
            "spare-nodes",
            "set",
            "bug",
            "streams-endpoint",
        ],
    ),
    (
        "cluster",
        &[
            "endpoint",
            "wait",
            "table",
            "cacert",
            "store",
            "nodes",
            "zones",
            "cells",
            "regions",
            "spare-nodes",
            "set",
            "bug",
            "streams-endpoint",
        ],
    ),
    ("store", &["endpoint", "cluster", "wait", "table", "cacert", "profile", "region", "streams-endpoint"]),
    ("workload", &["promise"]),
    ("faults", &["plan"]),
    ("plan", &["faults"]),
];

/// Long option names, each with its value unless it is a flag.
#[derive(Debug, Clone, Default)]
pub(super) struct Arguments(Vec<(String, Option<String>)>);

fn definitions() -> Command {
    TestOptions::augment_args(Command::new("growler test"))
}

/// The default of an option, if it is a constant.
pub(super) fn default(name: &str) -> Option<String> {
    let command = definitions();
    let option = command.get_arguments().find(|option| option.get_long() == Some(name))?;
    Some(option.get_default_values().first()?.to_string_lossy().into_owned())
}

/// Whether this is `-v` or `-q` in any spelling.
pub(super) fn is_verbosity(word: &str) -> bool {
    let is_short = |letters: &str| !letters.is_empty() && letters.chars().all(|c| "vq".contains(c));
    matches!(word, "--verbose" | "--quiet") || word.strip_prefix('-').is_some_and(is_short)
}

impl Arguments {
    /// Splits the words into options. They need not be a complete command: [`Self::spec`] checks that.
    pub(super) fn parse(words: &[String]) -> anyhow::Result<Self> {
        let (command, mut words, mut options) = (definitions(), words.iter(), Vec::new());
        while let Some(word) = words.next() {
            let (name, value) =
                word.split_once('=').map_or((&**word, None), |(n, v)| (n, Some(v.to_owned())));
            let known = name.strip_prefix("--").and_then(|name| {
                command.get_arguments().find_map(|option| {
                    let long = option.get_long()?;
                    let is_alias = option.get_all_aliases().is_some_and(|aliases| aliases.contains(&name));
                    (long == name || is_alias).then(|| (long, option.get_action().takes_values()))
                })
            });
            let Some((long, takes_value)) = known else { bail!("`growler test` has no option `{name}`") };
            let value = match value {
                None if takes_value => {
                    Some(words.next().ok_or_else(|| anyhow!("{name} needs a value"))?.clone())
                }
                value => value,
            };
            options.push((long.to_owned(), value));
        }
        Ok(Self(options))
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.0.iter().any(|(known, _)| known == name)
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(known, _)| known == name)?.1.as_deref()
    }

    pub(super) fn remove(&mut self, name: &str) {
        self.0.retain(|(known, _)| known != name);
    }

    pub(super) fn set(&mut self, name: &str, value: &impl ToString) {
        self.remove(name);
        self.0.push((name.to_owned(), Some(value.to_string())));
    }

    pub(super) fn enable(&mut self, name: &str) {
        self.remove(name);
        self.0.push((name.to_owned(), None));
    }

    /// Removes what the overrides replace or conflict with. `--set` replaces only its own key.
    pub(super) fn make_room_for(&mut self, overrides: &Self) {
        let key = |value: &Option<String>| value.as_deref()?.split('=').next().map(str::to_owned);
        for (name, value) in &overrides.0 {
            self.0.retain(|(known, old)| known != name || (name == "set" && key(old) != key(value)));
            let displaced = DISPLACES.iter().filter(|(by, _)| by == name).flat_map(|(_, others)| *others);
            displaced.for_each(|other| self.remove(other));
        }
    }

    pub(super) fn extend(&mut self, more: Self) {
        self.0.extend(more.0);
    }

    /// The arguments of `growler`, beginning with `test`.
    pub(super) fn words(&self) -> Vec<String> {
        let word = |(name, value): &(String, Option<String>)| match value {
            Some(value) => format!("--{name}={value}"),
            None => format!("--{name}"),
        };
        std::iter::once("test".to_owned()).chain(self.0.iter().map(word)).collect()
    }

    /// Checks the options as `growler test` does. Starts nothing.
    pub(super) fn spec(&self) -> Result<TestSpec, CommandError> {
        let matches = definitions().try_get_matches_from(self.words());
        let options = matches.and_then(|matches| TestOptions::from_arg_matches(&matches)).map_err(|e| {
            // The usage text follows the first paragraph.
            let text = e.to_string();
            let first = text.split("\n\n").next().unwrap_or_default();
            anyhow!("{}", first.trim_start_matches("error: ").replace('\n', " "))
        });
        TestSpec::of(&options.usage()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> anyhow::Result<Arguments> {
        Arguments::parse(&text.split(' ').map(String::from).collect::<Vec<_>>())
    }

    #[test]
    fn an_override_replaces_its_option_and_those_that_conflict_with_it() {
        for (overrides, expected) in [
            ("--set r=2", "test --bug=b --set=w=1 --fail-fast --max-staleness=1s --set=r=2"),
            ("--endpoint u --max-staleness=2s", "test --fail-fast --endpoint=u --max-staleness=2s"),
        ] {
            let mut arguments = parse("--bug b --set r=1 --set=w=1 --fail-fast --max-index-lag 1s").unwrap();
            let overrides = parse(overrides).unwrap();
            arguments.make_room_for(&overrides);
            arguments.extend(overrides);
            assert_eq!(arguments.words().join(" "), expected);
        }
        assert!(parse("--time").is_err() && parse("--tim 1s").is_err() && parse("time").is_err());
    }
}
