//! What `growler compare --json` prints.

use serde::Serialize;

use crate::analysis::performance::{Figure, Unit};
use crate::audit::Answer;
use crate::suite::Shard;
use crate::verdict::Verdict;

/// The differences between a baseline A and a candidate B.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Comparison {
    /// `violation` on a regression, `unknown` if a figure is inconclusive, `vacuous` if too little could be compared, else `pass`.
    pub verdict: Verdict,
    /// Why the verdict is not `pass`.
    pub(super) reasons: Vec<String>,
    /// What was compared.
    pub(super) kind: Kind,
    /// The baseline.
    pub(super) a: Side,
    /// The candidate.
    pub(super) b: Side,
    /// The thresholds and the noise floor.
    pub(super) options: Options,
    /// The confidence with which all intervals hold together.
    pub(super) confidence: f64,
    /// The number of figures that have an interval.
    pub(super) compared: usize,
    /// The builds of growler, if both sides recorded theirs and they differ.
    pub(super) builds: Option<Builds>,
    /// The settings that differ.
    pub(super) settings: Vec<SettingChange>,
    /// The guarantees of an audit whose result changed.
    pub(super) guarantees: Vec<GuaranteeChange>,
    /// A's rows, then those that B added. Two runs make one row.
    pub(super) rows: Vec<RowComparison>,
    /// The method and its limits, as sentences.
    pub(super) notes: Vec<String>,
}

/// What counts as a regression. All values are fractions: 0.1 is 10 %.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Options {
    /// The tolerated relative change of a time or a rate.
    pub threshold: f64,
    /// The tolerated absolute drop in availability.
    pub availability_threshold: f64,
    /// The least standard deviation assumed for median latency and throughput, between runs and again between sides.
    pub noise: f64,
    /// The figures to compare; all if empty.
    #[serde(skip)]
    pub figures: Vec<Figure>,
}

impl Default for Options {
    fn default() -> Self {
        Self { threshold: 0.1, availability_threshold: 0.01, noise: 0.1, figures: Vec::new() }
    }
}

/// What a directory holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(super) enum Kind {
    Run,
    Suite,
    Audit,
}

impl Kind {
    pub(super) fn with_article(self) -> &'static str {
        match self {
            Self::Run => "a run",
            Self::Suite => "a suite",
            Self::Audit => "an audit",
        }
    }
}

/// One of the two things compared.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct Side {
    /// Its directory.
    pub(super) path: String,
    /// The name of the test or suite, or the target of the audit.
    pub(super) name: String,
    /// When it began: UTC, RFC 3339.
    pub(super) started: String,
    /// Its own verdict. Null if it did not finish.
    pub(super) verdict: Option<Verdict>,
    /// Present if it is only one shard of a suite.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) shard: Option<Shard>,
}

/// The identities of the builds of growler that made each side's runs.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct Builds {
    /// Those of A.
    pub(super) a: Vec<String>,
    /// Those of B.
    pub(super) b: Vec<String>,
}

/// A setting with different values in A and B.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct SettingChange {
    /// An option's long name, or a name such as `set.reads`, `host.cores` or `versions.growler`.
    pub(super) name: String,
    /// Its value in A. Null if it is unset or was not recorded.
    pub(super) a: Option<String>,
    /// Its value in B.
    pub(super) b: Option<String>,
    /// The rows concerned. Empty if it concerns all.
    pub(super) rows: Vec<String>,
}

/// A guarantee with different results in two audits.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct GuaranteeChange {
    /// The workload that tests it.
    pub(super) workload: String,
    /// What is guaranteed.
    pub(super) guarantee: String,
    /// The result in A. Null if it was left out.
    pub(super) a: Option<Answer>,
    /// The result in B.
    pub(super) b: Option<Answer>,
    /// What the change means.
    pub(super) status: GuaranteeStatus,
}

/// `regression`: newly broken, or kept and now not offered. `undecided`: kept and now not shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(super) enum GuaranteeStatus {
    Regression,
    Undecided,
    Fixed,
    Changed,
}

/// One test in A and B.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct RowComparison {
    /// The name by which rows are matched.
    pub(super) name: String,
    /// Null for an added row.
    pub(super) a: Option<RowSide>,
    /// Null for a removed row.
    pub(super) b: Option<RowSide>,
    /// The workloads of A and B, if they differ. The row is then not comparable.
    pub(super) workloads: Option<[String; 2]>,
    /// The anomalies of either side, new ones first.
    pub(super) anomalies: Vec<AnomalyChange>,
    /// The figures of either side.
    pub(super) figures: Vec<FigureChange>,
}

/// A row on one side.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct RowSide {
    /// What it counts as. Null if no run finished.
    pub(super) verdict: Option<Verdict>,
    /// The number of its runs.
    pub(super) runs: usize,
    /// Which runs' figures are not comparable and why, and what else affects the figures.
    pub(super) notes: Vec<String>,
}

/// An anomaly, by name, in one row.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct AnomalyChange {
    /// Its name; with the model in parentheses if a suite only measured it.
    pub(super) name: String,
    /// How it changed.
    pub(super) status: AnomalyStatus,
    /// Whether it is no failure: allowed, expected, known or only measured. B decides, if it has the anomaly.
    pub(super) allowed: bool,
    /// The runs of A that show it.
    pub(super) runs_a: usize,
    /// The runs of B that show it.
    pub(super) runs_b: usize,
    /// The explanation of one instance, from B if it has one.
    pub(super) example: Option<String>,
    /// The directory of that instance's run.
    pub(super) run: Option<String>,
}

/// `fixed`: absent from B. `not-retested`: absent from B, which has no conclusive run of this row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(super) enum AnomalyStatus {
    New,
    Fixed,
    NotRetested,
    Persists,
}

/// A performance figure in one row.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct FigureChange {
    /// `[OPERATION.][SCOPE.]METRIC`.
    pub(super) name: String,
    /// What the interval or `rule` shows.
    pub(super) outcome: Outcome,
    /// What decided the outcome, if the interval did not.
    pub(super) rule: Option<Rule>,
    /// For an inconclusive figure, whether more runs with such values could show a regression.
    pub(super) more_runs_could_decide: Option<bool>,
    /// The mean over A's runs: geometric for times (ns) and rates (per second), arithmetic for availability.
    /// Null if it is infinite or not comparable.
    pub(super) a: Option<f64>,
    /// The same for B.
    pub(super) b: Option<f64>,
    /// The runs of A that have enough samples.
    pub(super) runs_a: usize,
    /// The same for B.
    pub(super) runs_b: usize,
    /// Null if there is no interval.
    pub(super) change: Option<Change>,
    /// Why it is not comparable.
    pub(super) reason: Option<String>,
    #[serde(skip)]
    pub(super) unit: Unit,
    /// Whether reports show it even if it did not change.
    #[serde(skip)]
    pub(super) is_headline: bool,
}

/// The whole interval lies past the threshold (`regression`, `improvement`) or past zero (`worse`, `better`), or it
/// contains zero (`no-clear-change`). `inconclusive`: as `worse`, but the estimate lies past the threshold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(super) enum Outcome {
    Regression,
    Inconclusive,
    Worse,
    NoClearChange,
    Better,
    Improvement,
    NotComparable,
}

/// `unbounded`: in every run of one side and in none of the other, a time is infinite or a rate is zero.
/// `mostly-unbounded`: the same in most runs of B. `every-run`: B's best run is clearly worse than A's worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(super) enum Rule {
    Unbounded,
    MostlyUnbounded,
    EveryRun,
}

/// The change from A to B: B / A − 1 for times and rates, B − A for availability.
#[derive(Debug, Clone, Copy, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct Change {
    /// The point estimate.
    pub(super) estimate: f64,
    /// The lower end of the confidence interval.
    pub(super) low: f64,
    /// Its upper end.
    pub(super) high: f64,
    /// The smallest true regression that raises the alarm about nine times in ten.
    pub(super) detectable: f64,
    /// Where the estimate of the noise comes from, besides the floor.
    pub(super) basis: Basis,
}

/// The spread of `runs`, of the differences between `paired-runs` of one seed, or of `slices` of a single run; `floor` if
/// a side has none of these.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(super) enum Basis {
    PairedRuns,
    Runs,
    Slices,
    Floor,
}
