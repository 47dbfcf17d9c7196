//! Checks names against growler's catalogues.
//!
//! A *catalogue* is one of the lists that `growler list` prints, such as the workloads or the kinds of fault.
//!
//! Every unknown name is rejected in the same way: with what was probably meant, or else with all names.

use std::collections::BTreeSet;

use anyhow::anyhow;
use clap::ValueEnum;
use growler_results::files::formats::Format;
use growler_workloads::descriptor::Descriptor;

use super::hint::{self, Topic};

/// What `growler list` lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum What {
    /// Client workloads, for --workload
    Workloads,
    /// Fault kinds, for --faults
    Faults,
    /// Built-in fault plans, for --plan
    Recipes,
    /// Data models, for --model
    Models,
    /// Consistency models, for --promise
    Promises,
    /// Anomalies, for --allow and --expect
    Anomalies,
    /// Bugs planted in the bundled store, for --bug
    Bugs,
    /// Settings of the bundled store, for --set
    Settings,
    /// What DynamoDB may do to an application, for --deviations
    Deviations,
    /// History formats, for --format
    Formats,
    /// Cases of the workload `api`, for --case; the name may be a pattern
    Cases,
}

impl What {
    /// The glossary's term for one entry.
    fn singular(self) -> String {
        match self {
            Self::Anomalies => "anomaly".to_owned(),
            _ => self.term().trim_end_matches('s').to_owned(),
        }
    }

    /// The glossary's term for the entries. Three catalogues have other names on the command line.
    fn term(self) -> String {
        match self {
            Self::Recipes => "plans".to_owned(),
            Self::Models => "data models".to_owned(),
            Self::Promises => "consistency models".to_owned(),
            _ => self.plural(),
        }
    }

    /// The catalogue's name, as `growler list` takes it.
    fn plural(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    fn names(self) -> Vec<&'static str> {
        match self {
            Self::Workloads => workloads().map(|known| known.name).collect(),
            Self::Faults => {
                growler_nemesis::fault::registry::faults().iter().map(|known| known.name).collect()
            }
            Self::Recipes => {
                growler_nemesis::planner::recipes::recipes().iter().map(|known| known.name).collect()
            }
            Self::Models => growler_checker::model::catalogue().iter().map(|known| known.name).collect(),
            Self::Promises => growler_checker::promise::catalogue().iter().map(|known| known.name).collect(),
            Self::Anomalies => growler_checker::anomaly::catalogue().iter().map(|known| known.name).collect(),
            Self::Bugs => growler_store::bugs::catalogue().iter().map(|known| known.name).collect(),
            Self::Settings => setting_names(),
            Self::Deviations => growler_workloads::deviation::Kind::ALL.map(|known| known.name).into(),
            Self::Formats => Format::all().map(|known| known.info().name).collect(),
            Self::Cases => growler_workloads::builtin::api::sweep_ids().collect(),
        }
    }

    /// The long name, without `--`, of the option that takes this catalogue's names.
    pub(crate) fn option(self) -> &'static str {
        match self {
            Self::Workloads => "workload",
            Self::Faults => "faults",
            Self::Recipes => "plan",
            Self::Models => "model",
            Self::Promises => "promise",
            Self::Anomalies => "allow",
            Self::Bugs => "bug",
            Self::Settings => "set",
            Self::Deviations => "deviations",
            Self::Formats => "format",
            Self::Cases => "case",
        }
    }

    /// The catalogues that have this name. That of anomalies is left out, so that no hint suggests `--allow` by mistake.
    pub(crate) fn containing(name: &str) -> impl Iterator<Item = Self> {
        let catalogues = Self::value_variants().iter().copied().filter(|what| *what != Self::Anomalies);
        catalogues.filter(move |what| what.names().contains(&name))
    }

    /// Checks that the catalogue has this name. The error says what was probably meant.
    pub(crate) fn check(self, name: &str) -> anyhow::Result<()> {
        let names = self.names();
        if names.contains(&name) {
            return Ok(());
        }
        let advice = self
            .advice_on_several(name, &names)
            .or_else(|| hint::question("", &hint::suggestions(Topic::Value, name, &names)))
            .or_else(|| Self::advice_on_other_catalogue(name))
            .unwrap_or_else(|| hint::nearest_or_available(name, &names));
        let then = if advice.ends_with('?') { "" } else { ";" };
        Err(anyhow!(
            "unknown {} `{name}`; {advice}{then} see `growler list {}`",
            self.singular(),
            self.plural()
        ))
    }

    /// Advice for a user who gave `all` or a list where one name is expected.
    fn advice_on_several(self, name: &str, names: &[&str]) -> Option<String> {
        let is_list = name.split(',').all(|part| names.contains(&part.trim()));
        let advice = match self {
            _ if name != "all" && !is_list => return None,
            Self::Workloads => {
                "a test runs one workload: for several, use `growler audit` or the matrix of a suite"
            }
            _ if is_list => "give one name at a time",
            Self::Faults => {
                "name each kind, as in `--faults partition,kill,pause,clock`; `growler doctor` shows which work here"
            }
            Self::Anomalies => "name each anomaly, or record the known ones with `--baseline FILE`",
            _ => return None,
        };
        Some(advice.to_owned())
    }

    /// If `name` is in some catalogue, advice that names that catalogue and its option. It names a command too, since the one
    /// that was typed may lack that option.
    fn advice_on_other_catalogue(name: &str) -> Option<String> {
        let other = Self::containing(name).next()?;
        Some(format!(
            "it is one of the {}, for `growler {} --{}`",
            other.term(),
            other.command(),
            other.option()
        ))
    }

    /// The main command that has this catalogue's option.
    fn command(self) -> &'static str {
        match self {
            Self::Models | Self::Formats => "check",
            Self::Deviations => "app",
            _ => "test",
        }
    }
}

/// The names of the store's settings, each once even if both replication modes have it.
fn setting_names() -> Vec<&'static str> {
    let mut seen = BTreeSet::new();
    growler_store::node::settings().iter().map(|known| known.name).filter(|name| seen.insert(*name)).collect()
}

/// Every workload that `--workload` can name: those of growler's own client, then those that need an external one.
pub(crate) fn workloads() -> impl Iterator<Item = &'static Descriptor> {
    let own = growler_workloads::workloads();
    let is_new = move |external: &&Descriptor| own.iter().all(|known| known.name != external.name);
    let external = growler_workloads::external::workloads().iter().filter(is_new);
    own.iter().copied().chain(external).chain([&super::custom::CUSTOM])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_name_is_rejected_with_similar_ones() {
        for (what, written, meant) in [
            (What::Workloads, "cas-registr", "`cas-register`"),
            (What::Faults, "partitions", "`partition`"),
            (What::Models, "regster", "`register`"),
            (What::Promises, "linearisable", "`linearizable`"),
            (What::Anomalies, "stale_read", "`stale-read`"),
            (What::Bugs, "splitbrain", "`split-brain`"),
            (What::Settings, "election-timeout", "`election-timeout-ms`"),
            (What::Formats, "jepsen", "`jepsen-edn`"),
        ] {
            let error = what.check(written).unwrap_err().to_string();
            let expected = format!("unknown {} `{written}`; did you mean {meant}", what.singular());
            assert!(error.starts_with(&expected), "{error}");
            assert!(error.contains(&format!("growler list {}", what.plural())), "{error}");
            assert!(what.check(meant.trim_matches('`')).is_ok());
        }
    }

    #[test]
    fn all_names_are_listed_if_none_is_similar() {
        let error = What::Faults.check("zzz").unwrap_err().to_string();
        assert!(error.contains("available: partition, "), "{error}");
    }
}
