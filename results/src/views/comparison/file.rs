//! What `growler compare --json` prints.

use serde::Serialize;

use crate::analysis::performance::{Figure, Unit};
use crate::files::audit::Answer;
use crate::files::suite::Shard;
use crate::verdict::Verdict;

/// The differences between a baseline A and a candidate B.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Comparison {
    /// `violation` on a regression, `unknown` if a figure is inconclusive, `vacuous` if too little could be compared, else `pass`.
    pub verdict: Verdict,
    /// Why the verdict is not `pass`.
    pub(super) reasons: Vec<String>,
    /// Whether runs, suites or audits were compared.
    pub(super) kind: Kind,
    /// The baseline.
    pub(super) a: Side,
    /// The candidate.
    pub(super) b: Side,
    /// The thresholds and the noise floor.
    pub(super) options: Options,
    /// The joint confidence level of all intervals, as a fraction: 0.95.
    pub(super) confidence: f64,
    /// The number of figures that have a confidence interval.
    pub(super) compared: usize,
    /// The builds of growler on each side. Null unless both sides recorded theirs and they differ.
    pub(super) builds: Option<Builds>,
    /// The settings that differ.
    pub(super) settings: Vec<SettingChange>,
    /// The guarantees of an audit whose result changed.
    pub(super) guarantees: Vec<GuaranteeChange>,
    /// One entry for each test: those of A, then those that only B has. A comparison of two runs has one entry.
    pub(super) rows: Vec<RowComparison>,
    /// Sentences that describe the statistical method and its limits.
    pub(super) notes: Vec<String>,
}

/// What counts as a regression. All values are fractions: 0.1 is 10 %.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Options {
    /// The tolerated relative change of a time or a rate.
    pub threshold: f64,
    /// The tolerated absolute drop in availability.
    pub availability_threshold: f64,
    /// The noise floor: the minimum relative standard deviation assumed for median latency and throughput. It applies between
    /// runs, and again between A and B.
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

/// The kind of result that was compared.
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

/// One side of the comparison: a run, a suite or an audit.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct Side {
    /// The path of its result directory.
    pub(super) path: String,
    /// The name of the test or suite, or the target of the audit.
    pub(super) name: String,
    /// When it began: UTC, RFC 3339.
    pub(super) started: String,
    /// Its own verdict. Null if it did not finish.
    pub(super) verdict: Option<Verdict>,
    /// Which shard of a suite it is. Absent unless it is a single shard.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) shard: Option<Shard>,
}

/// The identities of the builds of growler that made each side's runs.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct Builds {
    /// The builds that A used.
    pub(super) a: Vec<String>,
    /// The builds that B used.
    pub(super) b: Vec<String>,
}

/// A setting with different values in A and B.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct SettingChange {
    /// An option's long name, or a name such as `set.reads`, `host.cores` or `versions.growler`.
    pub(super) name: String,
    /// The value in A. Null if it is unset or was not recorded.
    pub(super) a: Option<String>,
    /// The value in B. Null if it is unset or was not recorded.
    pub(super) b: Option<String>,
    /// The names of the rows in which the setting differs. Empty if it differs in all.
    pub(super) rows: Vec<String>,
}

/// A guarantee with different results in two audits.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct GuaranteeChange {
    /// The workload that tests the guarantee.
    pub(super) workload: String,
    /// The statement of the guarantee.
    pub(super) guarantee: String,
    /// The result in A. Null if A did not test the guarantee.
    pub(super) a: Option<Answer>,
    /// The result in B. Null if B did not test the guarantee.
    pub(super) b: Option<Answer>,
    /// The kind of change.
    pub(super) status: GuaranteeStatus,
}

/// How a guarantee's result changed. `regression`: to `broken`, or from `kept` to `not-offered`. `undecided`: from `kept` to
/// `not-shown`. `fixed`: from `broken` to `kept`. `changed`: any other change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(super) enum GuaranteeStatus {
    Regression,
    Undecided,
    Fixed,
    Changed,
}

/// The comparison of one test between A and B.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct RowComparison {
    /// The name by which rows are matched.
    pub(super) name: String,
    /// The test's result in A. Null if only B has the test.
    pub(super) a: Option<RowSide>,
    /// The test's result in B. Null if only A has the test.
    pub(super) b: Option<RowSide>,
    /// The workloads of A and B, if they differ; the row is then not comparable. Otherwise null.
    pub(super) workloads: Option<[String; 2]>,
    /// The anomalies of either side, new ones first.
    pub(super) anomalies: Vec<AnomalyChange>,
    /// The performance figures of either side.
    pub(super) figures: Vec<FigureChange>,
}

/// The result of one test in A or in B.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct RowSide {
    /// The verdict that the test's runs count as. Null if no run finished.
    pub(super) verdict: Option<Verdict>,
    /// The number of its runs.
    pub(super) runs: usize,
    /// Which runs' figures are not comparable and why, and what else affects the figures.
    pub(super) notes: Vec<String>,
}

/// How the anomalies of one name differ between A and B in one test.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct AnomalyChange {
    /// The anomaly's name. The consistency model follows in parentheses if a suite only measured it.
    pub(super) name: String,
    /// How it changed.
    pub(super) status: AnomalyStatus,
    /// Whether the anomaly does not count as a failure, because it is allowed, expected, known or only measured. Taken from B if
    /// B has the anomaly.
    pub(super) allowed: bool,
    /// The number of A's runs that have the anomaly.
    pub(super) runs_a: usize,
    /// The number of B's runs that have the anomaly.
    pub(super) runs_b: usize,
    /// The explanation of one instance, from B if it has one.
    pub(super) example: Option<String>,
    /// The directory of that instance's run.
    pub(super) run: Option<String>,
}

/// How an anomaly changed. `new`: only B has it. `fixed`: only A has it. `not-retested`: only A has it, but B has no conclusive
/// run of this test. `persists`: both have it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(super) enum AnomalyStatus {
    New,
    Fixed,
    NotRetested,
    Persists,
}

/// How one performance figure differs between A and B in one test.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct FigureChange {
    /// The figure's name: `[OPERATION.][SCOPE.]METRIC`.
    pub(super) name: String,
    /// The conclusion, from the confidence interval or from `rule`.
    pub(super) outcome: Outcome,
    /// The rule that decided the outcome instead of the interval. Null if none did.
    pub(super) rule: Option<Rule>,
    /// Whether more runs with similar values could show a regression. Null unless the outcome is `inconclusive`.
    pub(super) more_runs_could_decide: Option<bool>,
    /// The mean over A's runs: geometric for times (ns) and rates (per second), arithmetic for availability.
    /// Null if it is infinite or not comparable.
    pub(super) a: Option<f64>,
    /// The mean over B's runs, as for `a`.
    pub(super) b: Option<f64>,
    /// The number of A's runs that have enough samples.
    pub(super) runs_a: usize,
    /// The number of B's runs that have enough samples.
    pub(super) runs_b: usize,
    /// The estimated change with its confidence interval. Null if there is no interval.
    pub(super) change: Option<Change>,
    /// Why the figure is not comparable. Null if it is comparable.
    pub(super) reason: Option<String>,
    #[serde(skip)]
    pub(super) unit: Unit,
    /// Whether reports show it even if it did not change.
    #[serde(skip)]
    pub(super) is_headline: bool,
}

/// The conclusion for one figure. `regression`, `improvement`: the whole confidence interval is beyond the threshold. `worse`,
/// `better`: it excludes zero. `inconclusive`: as `worse`, but the estimate is beyond the threshold. `no-clear-change`: it
/// contains zero. `not-comparable`: see `reason`.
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

/// A rule that decides an outcome instead of the confidence interval. `unbounded`: a time is infinite or a rate is zero in every
/// run of one side, and in no run of the other. `mostly-unbounded`: that is so in most runs of B, and in none of A. `every-run`:
/// B's best run is clearly worse than A's worst.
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
    /// The upper end of the confidence interval.
    pub(super) high: f64,
    /// The smallest true regression that the comparison would detect about nine times in ten.
    pub(super) detectable: f64,
    /// The data from which the noise was estimated, in addition to the noise floor.
    pub(super) basis: Basis,
}

/// The source of a noise estimate. `paired-runs`: the differences between runs with the same seed. `runs`: the variation between
/// runs. `slices`: the variation between time slices of a single run. `floor`: only the noise floor, because a side has none of
/// these.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub(super) enum Basis {
    PairedRuns,
    Runs,
    Slices,
    Floor,
}
