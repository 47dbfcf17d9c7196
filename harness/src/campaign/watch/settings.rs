//! The options of a watch, and the run that each window is.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::bail;
use clap::Args;
use growler_checker::convergence::write_order::settled::Deployment;
use growler_nemesis::fault::properties::Property;
use growler_workloads::descriptor::TableKind;
use growler_workloads::workload::Mode;

use super::alarm::AlarmOptions;
use super::budget::BudgetOptions;
use super::metrics::MetricsOptions;
use super::retention::RetentionOptions;
use crate::error::{Blame, CommandError};
use crate::run::can_monitor_all;
use crate::spec::{Seeds, TestOptions, TestSpec, duration};

/// Operations per second against an endpoint.
const CANARY_RATE: f64 = 10.0;

/// The options that `growler test` does not have.
#[derive(Debug, Args)]
pub(crate) struct WatchOptions {
    /// Length of a window, which is checked as a run of its own
    #[arg(long, default_value = "1m", value_parser = duration, value_name = "TIME", help_heading = "Windows")]
    window: Duration,

    /// Keys that are carried across windows and reread, to find late loss
    #[arg(long, default_value_t = 16, value_name = "N", help_heading = "Windows")]
    #[arg(value_parser = clap::value_parser!(u8).range(..=64))]
    pub(super) carried_keys: u8,

    #[command(flatten)]
    pub(super) retention: RetentionOptions,

    /// Report an outage when all or most of an endpoint's reads, or writes, fail for this long
    #[arg(long, default_value = "3s", value_parser = duration, value_name = "TIME")]
    #[arg(help_heading = "Alarms and metrics")]
    pub(super) outage_after: Duration,

    /// Fire an alarm when no operation has succeeded for this long
    #[arg(long, default_value = "5m", value_parser = duration, value_name = "TIME")]
    #[arg(help_heading = "Alarms and metrics")]
    pub(super) untested_after: Duration,

    #[command(flatten)]
    pub(super) alarms: AlarmOptions,

    #[command(flatten)]
    pub(super) metrics: MetricsOptions,

    #[command(flatten)]
    pub(super) budget: BudgetOptions,

    /// Print the settings and the estimated cost per hour without running
    #[arg(long, help_heading = "Output")]
    pub(super) dry_run: bool,

    /// Check this window of a running watch, which describes it on stdin
    #[arg(long, value_name = "DIR", hide = true)]
    pub(super) check_window: Option<PathBuf>,
}

/// A watch, with every default filled in.
pub(super) struct Settings {
    pub(super) options: WatchOptions,
    /// The first window.
    pub(super) spec: TestSpec,
    /// No window begins after this time.
    pub(super) total: Option<Duration>,
    /// Whether the first violation ends the watch.
    pub(super) fail_fast: bool,
    pub(super) json: bool,
}

impl Settings {
    pub(super) fn resolve(options: WatchOptions, mut test: TestOptions) -> Result<Self, CommandError> {
        if options.window < Duration::from_secs(1) {
            return Err(anyhow::anyhow!(
                "--window {:?}: a window must last at least one second",
                options.window
            ))
            .usage();
        }
        let total = test.time.filter(|time| !time.is_zero());
        test.time = Some(total.map_or(options.window, |total| total.min(options.window)));
        test.plan.get_or_insert_with(|| crate::spec::PLAN_RANDOM.into());
        test.rate = test.rate.or((!test.endpoint.is_empty()).then_some(CANARY_RATE));
        if test.workload.len() > 1 {
            return Err(anyhow::anyhow!("--workload: a watch runs one workload; start a watch for each"))
                .usage();
        }
        test.workload = vec![test.lead().to_owned()];
        let mut spec = TestSpec::of(&test)?;
        check(&options, &spec).usage()?;
        spec.fail_fast = true;
        // Only a window's final reads allow for the endpoints that the watch avoids.
        spec.has_checkpoints = false;
        // A window's history lacks the clock faults of the windows before it.
        if spec.deployment == Deployment::OneHost && Property::MovesClocks.holds_for_any(&spec.faults.kinds) {
            spec.deployment = Deployment::SeveralHosts;
        }
        Ok(Self { options, spec, total, fail_fast: test.fail_fast, json: test.json })
    }

    /// The first line of the output.
    pub(super) fn describe(&self) -> String {
        let Self { spec, .. } = self;
        let rate = spec.load.rate.map_or_else(|| "full rate".to_owned(), |rate| format!("{rate} ops/s"));
        let faults =
            if spec.faults.kinds.is_empty() { "none".to_owned() } else { spec.faults.kinds.join(",") };
        let late =
            if can_monitor_all(spec) { "" } else { "; some violations show only when a window is checked" };
        let (name, window, seed) = (spec.name(), spec.load.time, spec.seeds.root());
        format!("watching {name} at {rate} in windows of {window:?}, faults {faults}, seed {seed}{late}")
    }

    /// The spec of a window. It is recorded as the `growler test` with the same load and faults, so the watch's own
    /// options, whose alarm command may hold a token, stay out of files.
    pub(super) fn window(&self, number: u64) -> TestSpec {
        let mut spec = self.spec.clone();
        if number > 1 {
            spec.seeds = Seeds::new(spec.seeds.stream(&format!("window {number}")) % 1_000_000_000);
        }
        spec.options.seed = Some(spec.seeds.root());
        spec
    }
}

/// Rejects what cannot be watched soundly.
fn check(options: &WatchOptions, spec: &TestSpec) -> anyhow::Result<()> {
    let workload = spec.workload.name;
    if spec.client.is_some() {
        bail!(
            "a watch cannot use an external client, whose protocol cannot delete old keys; use `growler test`"
        );
    }
    let Some(TableKind::Plain { carries_keys }) = spec.workload.tables() else {
        bail!(
            "the {workload} workload needs a table of its own, but a watch's windows share one; use `growler test`"
        );
    };
    let is_current = Mode::of(&spec.promise) == Mode::Strong && spec.promise != "sequential";
    if options.carried_keys > 0 && !(carries_keys && is_current) {
        let carrying = growler_workloads::workloads()
            .iter()
            .filter(|one| one.tables() == Some(TableKind::Plain { carries_keys: true }));
        bail!(
            "keys can be carried across windows only by the {} workloads with strong reads, not by {workload} \
             under `{}`; add --carried-keys 0 to watch it without looking for late loss",
            carrying.map(|one| one.name).collect::<Vec<_>>().join(" and "),
            spec.promise
        );
    }
    if spec.load.is_capped() {
        bail!(
            "a watch has hourly caps: use --max-requests-per-hour, --max-write-units-per-hour or --max-read-units-per-hour"
        );
    }
    if spec.baseline.is_some() {
        bail!("--baseline: a watch has none; use --allow, or `growler test`");
    }
    if !spec.options.expect.is_empty() {
        bail!("--expect: a watch cannot expect an anomaly in every window; use --allow, or `growler test`");
    }
    if let Some(kind) = Property::Corrupts.first_of(&spec.faults.kinds) {
        bail!(
            "the fault {kind} damages a node for good, so it cannot be repeated in every window; use `growler test`"
        );
    }
    Ok(())
}
