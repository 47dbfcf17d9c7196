//! The performance figures and objectives in `results.json`, and the names of figures: `[OPERATION.][SCOPE.]METRIC`.
//! [`crate::analysis::performance`] and [`crate::analysis::objective`] compute and export them.

mod name;

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize};

pub(crate) use name::SAMPLES_MIN;
pub use name::{Figure, Metric, Scope, Unit};

/// The figures of a run: `performance` in `results.json`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
#[non_exhaustive]
pub struct Performance {
    /// Whether requests had intended start times (`--rate`), from which their latency counts.
    pub open_loop: bool,
    /// The length of the measured period, ns.
    pub duration_ns: u64,
    /// The time in fault windows, ns. If it is 0, only overall figures are stored.
    pub faults_ns: u64,
    /// Why the figures may describe growler's machine and not the system, if growler was short of CPU.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub starved: Option<String>,
    /// What else affects the figures, as sentences.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// Why a good figure for the quiet table is inconclusive, if too little noise was sent. It is also among the notes.
    #[serde(skip)]
    pub(crate) weak_noise: Option<String>,
    /// By name, `[OPERATION.][SCOPE.]METRIC`.
    figures: BTreeMap<String, Measurement>,
}

/// The value of a figure.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Measurement {
    /// Nanoseconds, requests per second, or a fraction from 0 to 1. Infinite (null in JSON) for a percentile that falls on
    /// an unserved request, and if the system never recovered.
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
    /// A figure, unless nothing was measured for it. Without faults, a `healthy` figure is the overall one.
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
        self.figures.iter().filter_map(|(name, value)| Some((name.parse().ok()?, *value))).collect()
    }

    /// Stores a figure.
    pub fn insert(&mut self, figure: &Figure, measurement: Measurement) {
        self.figures.insert(figure.to_string(), measurement);
    }
}

/// A run's result for one objective.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Evaluation {
    /// The objective: `read.p99<10ms`.
    pub objective: String,
    /// Whether it was met.
    pub status: Status,
    /// Its figure, if that was measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measured: Option<Measurement>,
    /// What was measured, or why the objective is undecided.
    pub explanation: String,
}

/// Whether an objective was met.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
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
pub const CHECK: &str = "objectives";

/// The name of the check that goodput returns after a surge.
pub(crate) const GOODPUT: &str = "goodput";

/// The quiet table before the noise.
pub(crate) const BASELINE: &str = "baseline";
/// The quiet table during the noise.
pub(crate) const QUIET: &str = "quiet";
/// The noisy table during the noise.
pub(crate) const NOISY: &str = "noisy";
/// The tables of the other cells while one is down.
pub(crate) const SURVIVOR: &str = "survivor";

/// The groups of requests that have figures in a run of `noisy-neighbour`. Their names replace the operation's.
pub const NEIGHBOUR_GROUPS: &[&str] = &[BASELINE, QUIET, NOISY, SURVIVOR];
