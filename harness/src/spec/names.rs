//! Names that growler lists, and what was probably meant by one that it does not know.
//!
//! There is one way to refuse a name, whatever it is a name of: with those that are spelled much like it, as clap does for
//! options, or else with all there are.

use anyhow::anyhow;
use clap::ValueEnum;
use growler_results::formats::Format;

/// How much alike two names must be (0 to 1, by Jaro) for one to be meant by the other: clap's own measure and bound.
const ALIKE: f64 = 0.7;

/// Names that are proposed.
const PROPOSED: usize = 3;

/// What `growler list` lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum What {
    /// Client workloads, for --workload
    Workloads,
    /// Fault kinds, for --faults
    Faults,
    /// Named fault schedules, for --plan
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
    /// History formats, for --format
    Formats,
}

impl What {
    /// One of them.
    fn singular(self) -> &'static str {
        match self {
            Self::Workloads => "workload",
            Self::Faults => "fault",
            Self::Recipes => "recipe",
            Self::Models => "model",
            Self::Promises => "promise",
            Self::Anomalies => "anomaly",
            Self::Bugs => "bug",
            Self::Settings => "setting",
            Self::Formats => "format",
        }
    }

    /// As on the command line.
    fn plural(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    /// All names.
    fn names(self) -> Vec<&'static str> {
        match self {
            Self::Workloads => growler_workloads::workloads().iter().map(|known| known.name).collect(),
            Self::Faults => growler_nemesis::faults().iter().map(|known| known.name).collect(),
            Self::Recipes => growler_nemesis::recipes().iter().map(|known| known.name).collect(),
            Self::Models => growler_checker::model::catalogue().iter().map(|known| known.name).collect(),
            Self::Promises => growler_checker::promise::catalogue().iter().map(|known| known.name).collect(),
            Self::Anomalies => growler_checker::anomaly::catalogue().iter().map(|known| known.name).collect(),
            Self::Bugs => growler_store::bugs::catalogue().iter().map(|known| known.name).collect(),
            Self::Settings => growler_store::node::settings().iter().map(|known| known.name).collect(),
            Self::Formats => Format::all().map(|known| known.info().name).collect(),
        }
    }

    /// That there is one of this name.
    ///
    /// # Errors
    /// A sentence with the names that may have been meant.
    pub(crate) fn check(self, name: &str) -> anyhow::Result<()> {
        let names = self.names();
        if names.contains(&name) {
            return Ok(());
        }
        let (what, all, proposal) = (self.singular(), self.plural(), proposal(name, &names));
        let then = if proposal.ends_with('?') { "" } else { ";" };
        Err(anyhow!("unknown {what} `{name}`; {proposal}{then} see `growler list {all}`"))
    }
}

/// What to say to somebody who wrote `name`, and should have written one of `names`.
pub(crate) fn proposal(name: &str, names: &[&str]) -> String {
    let mut near: Vec<_> = names.iter().map(|known| (strsim::jaro(name, known), *known)).collect();
    near.retain(|(alike, _)| *alike > ALIKE);
    near.sort_by(|(one, _), (other, _)| other.total_cmp(one));
    if near.is_empty() {
        return format!("available: {}", names.join(", "));
    }
    let near: Vec<_> = near.iter().take(PROPOSED).map(|(_, known)| format!("`{known}`")).collect();
    format!("did you mean {}?", near.join(" or "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_refused_with_what_was_probably_meant() {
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
            let refusal = what.check(written).unwrap_err().to_string();
            let asked = format!("unknown {} `{written}`; did you mean {meant}", what.singular());
            assert!(refusal.starts_with(&asked), "{refusal}");
            assert!(refusal.contains(&format!("growler list {}", what.plural())), "{refusal}");
            assert!(what.check(meant.trim_matches('`')).is_ok());
        }
    }

    #[test]
    fn where_nothing_is_near_all_names_are_told() {
        let refusal = What::Faults.check("zzz").unwrap_err().to_string();
        assert!(refusal.contains("available: partition, "), "{refusal}");
    }
}
