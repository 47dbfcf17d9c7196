//! A node's settings by name: `--set KEY=VALUE`.
//!
//! Each replication mode has its own settings, and both may use a name with different values. An invalid setting is rejected
//! before anything starts, with its name and a remedy.

mod elasticity;
mod leader;
mod quorum;

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::Serialize;

pub use leader::parse as parse_leader;
pub(super) use quorum::parse as parse_quorum;

use crate::compile_time::collect_tree::CollectTree;
use crate::quorum::options::Quorum;

/// How a store replicates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Style {
    /// Each partition has a leader, chosen by consensus.
    #[default]
    Leader,
    /// Every replica of a key accepts writes, and they converge later.
    Quorum,
}

impl Style {
    /// All modes, in the order in which they are listed.
    pub const ALL: [Self; 2] = [Self::Leader, Self::Quorum];

    /// Its name on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Quorum => "quorum",
        }
    }

    /// The default number of nodes: three for a majority, or three replicas of a key and two fallback nodes.
    #[must_use]
    pub const fn default_nodes(self) -> usize {
        match self {
            Self::Leader => 3,
            Self::Quorum => 5,
        }
    }

    fn settings(self) -> impl Iterator<Item = &'static SettingInfo> {
        let catalogues: &[&[SettingInfo]] = match self {
            Self::Leader => &[leader::CATALOGUE, elasticity::CATALOGUE],
            Self::Quorum => &[quorum::CATALOGUE],
        };
        catalogues.iter().copied().flatten()
    }

    fn setting(self, name: &str) -> Option<&'static SettingInfo> {
        self.settings().find(|info| info.name == name)
    }
}

impl fmt::Display for Style {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// There is no such mode.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown store `{0}`; available: {names}", names = Style::ALL.map(Style::name).join(", "))]
pub struct UnknownStyle(String);

impl FromStr for Style {
    type Err = UnknownStyle;

    fn from_str(name: &str) -> Result<Self, UnknownStyle> {
        let found = Self::ALL.into_iter().find(|style| style.name() == name);
        found.ok_or_else(|| UnknownStyle(name.to_owned()))
    }
}

/// What the catalogue of settings says about one.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct SettingInfo {
    /// Its name.
    pub name: &'static str,
    /// What it does.
    pub about: &'static str,
    /// Its default value.
    pub default: &'static str,
    /// The values that it may have, in words.
    pub values: &'static str,
    /// The replication modes that have it.
    pub stores: &'static [&'static str],
}

/// All settings of all modes, in the order in which they are listed.
#[must_use]
pub fn settings() -> Vec<SettingInfo> {
    Style::ALL.into_iter().flat_map(Style::settings).copied().collect()
}

/// A setting that a node cannot run with.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SettingError {
    /// There is no setting of this name.
    #[error("unknown setting `{0}`; see `growler list settings`")]
    Unknown(String),
    /// Another mode has it.
    #[error(
        "the {style} store has no setting `{name}`, which belongs to the {other} store: use --store \
         {other}, or leave it out"
    )]
    OtherStyle {
        /// The setting.
        name: String,
        /// The mode that was to run with it.
        style: Style,
        /// A mode that has it.
        other: Style,
    },
    /// The value is not allowed.
    #[error("{name}={value} is invalid; allowed values: {values}")]
    Value {
        /// The setting.
        name: &'static str,
        /// What was given.
        value: String,
        /// What is possible.
        values: &'static str,
    },
    /// Heartbeats must be several times as frequent as elections.
    #[error("heartbeat-ms={heartbeat} is more than a third of election-timeout-ms={election}: lower it")]
    Heartbeat {
        /// The heartbeat's interval.
        heartbeat: u64,
        /// The election timeout.
        election: u64,
    },
    /// More copies than nodes to hold them.
    #[error(
        "n={n} replicas of each key need as many nodes, and there are {nodes}: set n={nodes} or less, or \
         use --nodes {n}"
    )]
    TooFewNodes {
        /// Copies of each key.
        n: u32,
        /// The nodes.
        nodes: usize,
    },
    /// Fewer parts of the ring than nodes: some node would have none, and some key too few replicas.
    #[error("partitions={partitions} is less than the {nodes} nodes: set partitions={nodes} or more")]
    TooFewPartitions {
        /// Parts of the ring.
        partitions: u32,
        /// The nodes.
        nodes: usize,
    },
    /// A read or write that waits for more responses than there are copies.
    #[error("{name}={value} exceeds the n={n} replicas of each key: set {name}={n} or less, or raise n")]
    MoreThanCopies {
        /// `r` or `w`.
        name: &'static str,
        /// Its value.
        value: u32,
        /// Copies of each key.
        n: u32,
    },
}

/// Validates the given settings for this mode and number of nodes, and adds the defaults of the others.
pub fn complete_settings(
    style: Style,
    nodes: usize,
    given: &BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, SettingError> {
    match style {
        Style::Leader => leader::parse(given).map(drop)?,
        Style::Quorum => quorum::parse(given, nodes).map(drop)?,
    }
    let defaults = style.settings().map(|info| (info.name.to_owned(), info.default.to_owned()));
    Ok(defaults.chain(given.clone()).collect_tree())
}

/// How a store tolerates unreachable nodes, according to its settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The longest time until a failed node is detected and others take over.
    pub detection: Duration,
    /// With this many nodes that reach each other, every item can be written.
    pub writable: usize,
}

/// The limits of a store of this mode with this many nodes and these settings.
pub fn limits(style: Style, nodes: usize, given: &BTreeMap<String, String>) -> Result<Limits, SettingError> {
    match style {
        Style::Leader => {
            let timing = leader::parse(given)?.timing;
            // A round of voting may be split; the next one comes after up to two timeouts more.
            Ok(Limits { detection: timing.election * 4, writable: nodes / 2 + 1 })
        }
        Style::Quorum => {
            let options = quorum::parse(given, nodes)?;
            let absent = match options.quorum {
                Quorum::Sloppy => nodes - options.w as usize,
                Quorum::Strict => (options.n - options.w) as usize,
            };
            Ok(Limits { detection: options.detection_bound(nodes), writable: nodes - absent })
        }
    }
}

/// The settings that were given to a store of one mode.
struct Given<'a> {
    style: Style,
    values: &'a BTreeMap<String, String>,
}

impl<'a> Given<'a> {
    /// Rejects settings that the mode does not have.
    fn new(style: Style, values: &'a BTreeMap<String, String>) -> Result<Self, SettingError> {
        for name in values.keys() {
            if style.setting(name).is_some() {
                continue;
            }
            return Err(match Style::ALL.into_iter().find(|other| other.setting(name).is_some()) {
                Some(other) => SettingError::OtherStyle { name: name.clone(), style, other },
                None => SettingError::Unknown(name.clone()),
            });
        }
        Ok(Self { style, values })
    }

    fn value(&self, name: &str) -> Result<(&'static SettingInfo, &'a str), SettingError> {
        let info = self.style.setting(name).ok_or_else(|| SettingError::Unknown(name.to_owned()))?;
        Ok((info, self.values.get(name).map_or(info.default, String::as_str)))
    }

    fn number(&self, name: &str, low: u64, high: u64) -> Result<u64, SettingError> {
        let (info, text) = self.value(name)?;
        text.parse().ok().filter(|number| (low..=high).contains(number)).ok_or_else(|| impossible(info, text))
    }

    fn small(&self, name: &str, low: u32, high: u32) -> Result<u32, SettingError> {
        let number = self.number(name, low.into(), high.into())?;
        Ok(u32::try_from(number).unwrap_or(high))
    }

    /// A time in whole seconds, minutes or hours, such as `90s`, `10m` or `1h`; at least and at most this many seconds.
    fn seconds(&self, name: &str, low: u64, high: u64) -> Result<Duration, SettingError> {
        let (info, text) = self.value(name)?;
        let unit = [("s", 1), ("m", 60), ("h", 3600)].into_iter();
        let read =
            |(unit, seconds): (&str, u64)| text.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(seconds);
        let seconds = unit.filter_map(read).find(|seconds| (low..=high).contains(seconds));
        seconds.map(Duration::from_secs).ok_or_else(|| impossible(info, text))
    }

    /// A setting whose value is one of several words.
    fn word<T: Copy>(&self, name: &str, words: &[(&str, T)]) -> Result<T, SettingError> {
        let (info, text) = self.value(name)?;
        let found = words.iter().find(|(word, _)| *word == text);
        found.map(|(_, meaning)| *meaning).ok_or_else(|| impossible(info, text))
    }
}

fn impossible(info: &'static SettingInfo, value: &str) -> SettingError {
    SettingError::Value { name: info.name, value: value.to_owned(), values: info.values }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(style: Style, nodes: usize, given: &[(&str, &str)]) -> Result<(), SettingError> {
        let given = given.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        complete_settings(style, nodes, &given).map(drop)
    }

    #[test]
    fn every_style_runs_with_its_defaults_and_knows_its_name() {
        for style in Style::ALL {
            assert_eq!(check(style, style.default_nodes(), &[]), Ok(()));
            assert_eq!(style.name().parse(), Ok(style));
        }
        let message = "paxos".parse::<Style>().unwrap_err().to_string();
        assert_eq!(message, "unknown store `paxos`; available: leader, quorum");
    }

    #[test]
    fn limits_follow_from_the_settings() {
        let of = |style, nodes, given: &[(&str, &str)]| {
            let given = given.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            limits(style, nodes, &given).unwrap()
        };
        assert_eq!(of(Style::Leader, 5, &[]).writable, 3);
        assert_eq!(
            of(Style::Quorum, 5, &[]),
            Limits { detection: Duration::from_millis(2_000), writable: 2 }
        );
        assert_eq!(of(Style::Quorum, 5, &[("quorum", "strict")]).writable, 4);
        assert_eq!(of(Style::Quorum, 5, &[("quorum", "strict"), ("w", "3")]).writable, 5);
        assert_eq!(of(Style::Quorum, 5, &[("w", "1")]).writable, 1);
        let slow = of(Style::Quorum, 3, &[("suspect-ms", "900"), ("gossip-ms", "10")]);
        assert_eq!(slow.detection, Duration::from_millis(1_010));
    }

    #[test]
    fn no_style_has_two_settings_of_one_name() {
        for style in Style::ALL {
            let mut names: Vec<_> = style.settings().map(|info| info.name).collect();
            let count = names.len();
            names.sort_unstable();
            names.dedup();
            assert_eq!(names.len(), count, "{style}");
            assert!(style.settings().all(|info| info.stores == [style.name()]));
        }
    }

    #[test]
    fn a_setting_of_another_style_is_refused_with_that_style_s_name() {
        let error = check(Style::Quorum, 5, &[("reads", "lease")]).unwrap_err();
        assert!(error.to_string().contains("--store leader"), "{error}");
        let error = check(Style::Leader, 3, &[("resolve", "lww")]).unwrap_err();
        assert!(error.to_string().contains("--store quorum"), "{error}");
        let error = check(Style::Quorum, 5, &[("colour", "red")]).unwrap_err();
        assert_eq!(error, SettingError::Unknown("colour".into()));
    }
}
