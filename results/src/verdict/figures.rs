//! The performance figures and objectives in `results.json`, and the names of figures: `[OPERATION.][SCOPE.]METRIC`.
//! [`crate::analysis::performance`] and [`crate::analysis::objective`] compute and export them.
//!
//! The `noisy-neighbour` workload overloads one table (the *noise*), and compares another, the *quiet table*, with its
//! *baseline*: its performance before the noise.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use growler_checker::collections::collect_tree::CollectTree;
use serde::{Deserialize, Deserializer, Serialize};

use crate::text::values::strip_suffix_in_any_case;
use crate::text::words::duration;

/// The figures of a run: `performance` in `results.json`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Performance {
    /// Whether requests had scheduled start times (`--rate`). Latency is then measured from those times.
    pub open_loop: bool,
    /// The length of the measured period, ns.
    pub duration_ns: u64,
    /// The time in fault windows, ns. Each lasts until the system has recovered. If it is 0, only overall figures are stored.
    pub faults_ns: u64,
    /// A warning that growler was short of CPU, so that the figures may describe its machine and not the system. Otherwise
    /// absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub starved: Option<String>,
    /// What else affects the figures, as sentences.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Why a good figure for the quiet table is inconclusive, if too little noise was sent. It is also among the notes.
    #[serde(skip)]
    pub(crate) weak_noise: Option<String>,
    /// The figures, by name: `[OPERATION.][SCOPE.]METRIC`, such as `read.healthy.p99`.
    figures: BTreeMap<String, Measurement>,
}

/// The value of a figure.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Measurement {
    /// Nanoseconds for a time, requests per second for throughput, a fraction for availability and goodput, or a factor for
    /// slowdown. Infinite (null in JSON) for a percentile that falls on an unserved request, and if the system never recovered.
    #[serde(deserialize_with = "null_as_infinite")]
    #[cfg_attr(feature = "schema", schemars(with = "Option<f64>"))]
    pub value: f64,
    /// The number of requests, or for recovery the number of heals.
    pub samples: u64,
}

fn null_as_infinite<'de, D: Deserializer<'de>>(deserializer: D) -> Result<f64, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or(f64::INFINITY))
}

impl Measurement {
    /// A value and its number of samples.
    #[must_use]
    pub fn new(value: f64, samples: u64) -> Self {
        Self { value, samples }
    }
}

impl Performance {
    /// The measured value of a figure, if any. Without faults, a `healthy` figure falls back to the overall one.
    #[must_use]
    pub fn get(&self, figure: &Figure) -> Option<Measurement> {
        let stored = |figure: &Figure| self.figures.get(&figure.to_string()).copied();
        let is_overall = figure.scope == Scope::Healthy && self.faults_ns == 0;
        stored(figure)
            .or_else(|| stored(&Figure { scope: Scope::Overall, ..figure.clone() }).filter(|_| is_overall))
    }

    /// All stored figures, ordered by operation, scope and metric. Names from a later version are skipped.
    #[must_use]
    pub fn figures(&self) -> BTreeMap<Figure, Measurement> {
        self.figures.iter().filter_map(|(name, value)| Some((name.parse().ok()?, *value))).collect_tree()
    }

    /// How long the run spent in a scope, ns: in all, outside fault windows, or inside them.
    pub(crate) fn length_ns(&self, scope: Scope) -> u64 {
        match scope {
            Scope::Overall => self.duration_ns,
            Scope::Healthy => self.duration_ns - self.faults_ns,
            Scope::Faults => self.faults_ns,
        }
    }

    /// Stores a figure's measurement, replacing any earlier one.
    pub fn insert(&mut self, figure: &Figure, measurement: Measurement) {
        self.figures.insert(figure.to_string(), measurement);
    }
}

/// A run's result for one service level objective (`--slo`).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Evaluation {
    /// The objective, such as `read.p99<10ms`.
    pub objective: String,
    /// Whether it was met.
    pub status: Status,
    /// The measured value of the objective's figure. Absent if it was not measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measured: Option<Measurement>,
    /// What was measured, or why the objective is undecided.
    pub explanation: String,
    /// The counts with which `growler watch` decides the objective across windows. Absent outside a watch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counts: Option<WindowCounts>,
}

/// The counts for one objective in one window of `growler watch`.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct WindowCounts {
    /// The number of requests, or for recovery the number of heals.
    pub samples: u64,
    /// The number of samples that violate the objective's limit. For throughput, the number of served requests.
    pub observed: u64,
    /// `observed`, corrected in the system's favour for what an outage, a shortage of CPU or a low request rate can explain.
    pub certain: u64,
    /// The value that `observed` would have for a system that is exactly at the limit.
    pub expected: f64,
}

impl WindowCounts {
    #[must_use]
    pub fn new(samples: u64, observed: u64, certain: u64, expected: f64) -> Self {
        Self { samples, observed, certain, expected }
    }
}

/// Whether an objective was met.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// The figure is within the limit.
    Met,
    /// The figure is beyond the limit.
    Missed,
    /// The run cannot decide it.
    Undecided,
}

impl Status {
    /// Its name in `results.json`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Met => "met",
            Self::Missed => "missed",
            Self::Undecided => "undecided",
        }
    }
}

/// The name of the check that holds missed objectives.
pub(crate) const CHECK: &str = "objectives";

/// The name of the check that goodput recovers after a surge.
pub(crate) const GOODPUT: &str = "goodput";

/// In `noisy-neighbour`, the group of requests to the quiet table before the noise.
pub(crate) const BASELINE: &str = "baseline";
/// The group of requests to the quiet table during the noise.
pub(crate) const QUIET: &str = "quiet";
/// The group of requests to the noisy table during the noise.
pub(crate) const NOISY: &str = "noisy";
/// The group of requests to the tables of the other cells while one cell is down.
pub(crate) const SURVIVOR: &str = "survivor";

/// The groups of requests that have figures in a run of `noisy-neighbour`. Their names replace the operation's.
pub const NEIGHBOUR_GROUPS: &[&str] = &[BASELINE, QUIET, NOISY, SURVIVOR];

/// Identifies a performance figure by operation, scope and metric, such as `read.healthy.p99`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Figure {
    /// The kind of operation, a history's `f`. `None` for all kinds.
    pub operation: Option<String>,
    /// The part of the run.
    pub scope: Scope,
    /// The quantity.
    pub metric: Metric,
}

/// The part of a run that a figure covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Scope {
    /// The whole main phase.
    Overall,
    /// Outside fault windows.
    Healthy,
    /// Inside fault windows, each of which lasts until the system has recovered.
    Faults,
}

/// The quantity that a figure measures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Metric {
    /// Median latency.
    P50,
    /// 90th percentile of latency.
    P90,
    /// 95th percentile of latency.
    P95,
    /// 99th percentile of latency.
    P99,
    /// 99.9th percentile of latency.
    P999,
    /// The highest latency.
    Max,
    /// Requests served per second.
    Throughput,
    /// The fraction of requests that were served.
    Availability,
    /// The longest time from a heal until the system served again.
    Recovery,
    /// The quiet table's goodput during the noise, as a fraction of its baseline.
    Goodput,
    /// The quiet table's p90 latency during the noise, as a multiple of its baseline.
    Slowdown,
}

/// The unit of a metric's values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    /// Nanoseconds.
    Nanoseconds,
    /// Requests per second.
    PerSecond,
    /// A fraction, from 0 to 1.
    Share,
    /// A multiple.
    Factor,
}

/// The fewest requests that give a meaningful figure.
pub(crate) const SAMPLES_MIN: u64 = 20;

impl Figure {
    /// Identifies the figure of one kind of operation, or with `None` of all kinds. Dots separate the parts of a name, so in an
    /// operation they become `_`. An operation whose name is empty or that of a scope gains a trailing `_`.
    #[must_use]
    pub fn new(operation: Option<&str>, scope: Scope, metric: Metric) -> Self {
        let operation = operation.map(|f| {
            let is_reserved = Scope::ALL.iter().any(|scope| scope.name() == f) || f.is_empty();
            format!("{}{}", f.replace('.', "_"), if is_reserved { "_" } else { "" })
        });
        Self { operation, scope, metric }
    }
}

impl Scope {
    /// All scopes.
    pub const ALL: &[Self] = &[Self::Overall, Self::Healthy, Self::Faults];

    /// Its name. A figure's name leaves out `overall`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Overall => "overall",
            Self::Healthy => "healthy",
            Self::Faults => "faults",
        }
    }
}

impl Metric {
    /// All metrics.
    pub const ALL: &[Self] = &[
        Self::P50,
        Self::P90,
        Self::P95,
        Self::P99,
        Self::P999,
        Self::Max,
        Self::Throughput,
        Self::Availability,
        Self::Recovery,
        Self::Goodput,
        Self::Slowdown,
    ];

    /// Its name, as part of a figure's name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::P50 => "p50",
            Self::P90 => "p90",
            Self::P95 => "p95",
            Self::P99 => "p99",
            Self::P999 => "p99.9",
            Self::Max => "max",
            Self::Throughput => "throughput",
            Self::Availability => "availability",
            Self::Recovery => "recovery",
            Self::Goodput => "goodput",
            Self::Slowdown => "slowdown",
        }
    }

    /// For a latency, its percentile in thousandths: 990 for `p99`, 1000 for `max`. `None` for other metrics.
    #[must_use]
    pub(crate) fn permille(self) -> Option<u64> {
        match self {
            Self::P50 => Some(500),
            Self::P90 => Some(900),
            Self::P95 => Some(950),
            Self::P99 => Some(990),
            Self::P999 => Some(999),
            Self::Max => Some(1000),
            Self::Throughput | Self::Availability | Self::Recovery | Self::Goodput | Self::Slowdown => None,
        }
    }

    /// The unit of its values.
    #[must_use]
    pub fn unit(self) -> Unit {
        match self {
            Self::Throughput => Unit::PerSecond,
            Self::Availability | Self::Goodput => Unit::Share,
            Self::Slowdown => Unit::Factor,
            _ => Unit::Nanoseconds,
        }
    }

    /// Whether a higher value is the better one.
    #[must_use]
    pub(crate) fn higher_is_better(self) -> bool {
        matches!(self.unit(), Unit::PerSecond | Unit::Share)
    }

    /// Whether the metric is goodput or slowdown, which compare the quiet table with its baseline.
    pub(crate) fn is_relative(self) -> bool {
        matches!(self, Self::Goodput | Self::Slowdown)
    }

    /// The minimum number of samples for a meaningful value. A percentile needs enough to expect three beyond it (the rule of
    /// three): if none of 300 requests is slow, then fewer than 1 % are, with a confidence of 95 %. Recovery needs 1
    /// sample, goodput and slowdown need 100, and every other metric at least `SAMPLES_MIN`.
    #[must_use]
    pub fn min_samples(self) -> u64 {
        match self.permille() {
            Some(rank @ ..1000) => (3000 / (1000 - rank)).max(SAMPLES_MIN),
            _ if self == Self::Recovery => 1,
            _ if self.is_relative() => 100,
            _ => SAMPLES_MIN,
        }
    }
}

impl Unit {
    /// Formats a value: `3.41 ms`, `1520/s`, `99.97 %`, `∞`. A fraction is never rounded up to 100 %.
    #[must_use]
    pub fn format(self, value: f64) -> String {
        match self {
            _ if value.is_infinite() => "∞".to_owned(),
            Self::Nanoseconds => duration(value as u64),
            Self::PerSecond if value < 99.95 => format!("{value:.1}/s"),
            Self::PerSecond => format!("{value:.0}/s"),
            Self::Factor => format!("{value:.2}x"),
            Self::Share if value >= 1.0 => "100 %".to_owned(),
            Self::Share => format!("{:.2} %", ((value * 1e4 + 1e-9).floor() / 100.0).min(99.99)),
        }
    }
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scope = (self.scope != Scope::Overall).then(|| self.scope.name());
        let parts = [self.operation.as_deref(), scope, Some(self.metric.name())];
        f.pad(&parts.into_iter().flatten().collect::<Vec<_>>().join("."))
    }
}

impl FromStr for Figure {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let name = name.trim();
        let before = |metric: Metric| match strip_suffix_in_any_case(name, metric.name())? {
            "" => Some(Vec::new()),
            rest => Some(rest.strip_suffix('.')?.split('.').collect()),
        };
        let Some((metric, parts)) = Metric::ALL.iter().find_map(|&metric| Some((metric, before(metric)?)))
        else {
            let metrics: Vec<_> = Metric::ALL.iter().map(|metric| metric.name()).collect();
            return Err(format!("`{name}` does not end in a metric: {}", metrics.join(", ")));
        };
        let scope_named = |word: &str| Scope::ALL.iter().copied().find(|scope| scope.name() == word);
        let scope = parts.last().and_then(|word| scope_named(word));
        let operation = match parts[..parts.len() - usize::from(scope.is_some())] {
            [] => None,
            [operation] if !operation.is_empty() && scope_named(operation).is_none() => Some(operation),
            _ => {
                return Err(format!(
                    "`{name}` is not [OPERATION.][SCOPE.]METRIC, where SCOPE is `healthy` or `faults`"
                ));
            }
        };
        let scope = scope.unwrap_or(Scope::Overall);
        if metric == Metric::Recovery && scope != Scope::Overall {
            return Err(format!("`{name}`: recovery has no scope"));
        }
        if metric.is_relative() && (operation, scope) != (Some("quiet"), Scope::Overall) {
            return Err(format!(
                "`{name}`: only the quiet table has this figure, as `quiet.{}`",
                metric.name()
            ));
        }
        Ok(Self::new(operation, scope, metric))
    }
}
