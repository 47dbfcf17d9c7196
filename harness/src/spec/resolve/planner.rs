//! Decides whether a run has scenarios or a timed plan, and how long it lasts.
//!
//! A *scenario* is a short sequence of faults that waits for the cluster's reactions. A *timed plan* fixes all faults in advance,
//! at random times or as `--plan` says. The *planner* is the choice between scenarios and a random plan. A *crash point* is a
//! kill at a chosen disk call.
//!
//! Watches, and the runs of audits that test one workload, default to a random plan. So do these:
//!
//! - No built-in scenario applies, as on an endpoint or with `--faults delay`.
//! - `membership`, `replace` or `split` is enabled, and `--time` leaves less than 20 s for each kind of fault.
//! - The faults must be known in advance: with `surge`, in `noisy-neighbour`, and in `restore` with clock faults.
//!
//! Without `--time`, externally managed nodes get more than 30 s if their `failover` leaves no room for one fault of each
//! kind. A plan file with scenarios ends after the last one, once the run has met `--min-ok` and `--min-exposure`, or after
//! five minutes.
//!
//! `--fault-window` selects a random plan too, and so does a run of `api` that ends with its cases.
//!
//! To follow a scenario, read this module (whether), `scenario/goals/choice.rs` (which), `scenario/execution.rs` (its steps),
//! `faults/host.rs` (observations), `load/witnesses.rs`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use growler_nemesis::fault::properties::Property;
use growler_nemesis::scenario::catalogue::built_in_scenarios;
use growler_nemesis::scenario::disk_scenarios::DISK_SCENARIOS;
use growler_workloads::descriptor::TableKind;

use crate::mechanism::Mechanism;
use crate::spec::options::{PLAN_RANDOM, PLAN_SCENARIOS};
use crate::spec::{ClusterFile, Faults, Scenarios, Target, TestOptions, TestSpec};

/// The default limit up to which a run without `--time` may be lengthened.
pub(crate) const LONGEST: Duration = Duration::from_secs(300);

/// The least `--time` per kind of fault for scenarios to be the default, if some kind moves replicas.
const TIME_PER_KIND: Duration = Duration::from_secs(20);

/// The planner that `--plan` names, unless there is such a file.
pub(super) fn named(options: &TestOptions) -> Option<&'static str> {
    let plan = options.plan.as_deref().filter(|plan| !plan.is_file())?;
    [PLAN_RANDOM, PLAN_SCENARIOS].into_iter().find(|name| Path::new(name) == plan)
}

/// Decides whether the run uses the built-in scenarios, and may lengthen a run without `--time`. `spec` must already have the
/// faults of any plan that `--plan` names. Fails if the run has scenarios that its other options rule out.
pub(super) fn choose(spec: &mut TestSpec) -> anyhow::Result<()> {
    let kept_for = keeps_random_planner(spec);
    let is_default = spec.options.plan.is_none() && kept_for.is_none();
    let is_requested = named(&spec.options) == Some(PLAN_SCENARIOS) && !spec.faults.kinds.is_empty();
    let timed = needs_timed_plan(spec);

    if is_requested && spec.options.fault_window.is_some() {
        bail!("--fault-window is for --plan random: the faults of scenarios end on what the cluster does");
    }
    if is_requested {
        spec.faults.scenarios = Some(Scenarios::BuiltIn);
    } else if spec.options.plan.is_none() && has_applicable_scenario(spec) {
        spec.faults.why_timed = why_timed(spec, timed, kept_for);
        spec.faults.scenarios = spec.faults.why_timed.is_none().then_some(Scenarios::BuiltIn);
    }
    if let Some(why) = timed.filter(|_| spec.faults.scenarios.is_some()) {
        bail!("--plan: scenarios cannot be used here, because {why}; use --plan random, or timed faults");
    }

    let is_flexible = spec.faults.scenarios.is_some() || (is_default && timed.is_none());
    if spec.options.time.is_none() && is_flexible {
        choose_duration(spec);
    }
    Ok(())
}

/// Enables the cluster file's `disks` for a run that may have crash points, even if none of its kinds of fault needs them. If
/// this machine does not support them, the built-in scenarios kill by the clock.
pub(super) fn enable_crash_points(spec: &mut TestSpec) {
    let is_wanted = may_have_crash_points(&spec.faults);
    if let Target::Cluster(file) = &mut spec.target
        && is_wanted
        && file.uses(Mechanism::Disks)
    {
        Arc::make_mut(file).has_crash_points = Mechanism::Disks.probe().is_ok();
    }
}

/// If the cluster file has `disks` and the run would use crash points, but this machine does not support them, a sentence that
/// says why.
pub(crate) fn missing_crash_points(spec: &TestSpec) -> Option<String> {
    spec.target
        .cluster()
        .filter(|file| file.uses(Mechanism::Disks) && may_have_crash_points(&spec.faults))?;
    let why = Mechanism::Disks.probe().err()?;
    Some(format!("there are no crash points, so kills come by the clock: {why}"))
}

fn may_have_crash_points(faults: &Faults) -> bool {
    match faults.scenarios {
        Some(Scenarios::BuiltIn) => DISK_SCENARIOS.iter().any(|scenario| scenario.applies_to(&faults.kinds)),
        _ => faults.names_crash_point(),
    }
}

/// The sentence that explains why a run has no scenarios, although some apply to it. `None` if nothing rules them out. `timed` is
/// the result of `needs_timed_plan`, and `kept_for` that of `keeps_random_planner`.
fn why_timed(spec: &TestSpec, timed: Option<&str>, kept_for: Option<&str>) -> Option<String> {
    const INTRODUCTION: &str = "faults come by the clock, not from scenarios";
    if let Some(why) = timed {
        return Some(format!("{INTRODUCTION}, because {why}"));
    }

    let cause = kept_for.or(must_overlap_changes(spec).then_some("the short --time"))?;
    let replacement = if spec.options.fault_window.is_some() { " in its place" } else { "" };
    Some(format!(
        "{INTRODUCTION}, because of {cause}; --plan scenarios{replacement} finds more bugs of failover"
    ))
}

/// The first option that makes a random plan the default, if any.
fn keeps_random_planner(spec: &TestSpec) -> Option<&'static str> {
    let causes = [
        (spec.options.fault_window.is_some(), "--fault-window"),
        (spec.options.case.is_some(), "--case"),
        (spec.ends_with_cases(), "--baseline-update, which ends with the last case"),
    ];
    causes.into_iter().find_map(|(applies, cause)| applies.then_some(cause))
}

/// Why the faults must be known in advance, if they must.
fn needs_timed_plan(spec: &TestSpec) -> Option<&'static str> {
    let kinds = &spec.faults.kinds;
    if Property::RaisesLoad.holds_for_any(kinds)
        || matches!(spec.workload.tables(), Some(TableKind::Neighbours))
    {
        Some("surges and noise are measured against long periods without faults")
    } else if spec.workload.needs_archive() && Property::MovesClocks.holds_for_any(kinds) {
        Some("the tolerance of restores depends on the planned clock skew")
    } else {
        None
    }
}

/// Whether some kind of fault moves replicas, and `--time` is too short to give each kind a turn in scenarios. Those run one
/// after the other, and a move cannot be cut short.
fn must_overlap_changes(spec: &TestSpec) -> bool {
    let kinds = &spec.faults.kinds;
    Property::ChangesPlacement.holds_for_any(kinds)
        && spec.options.time.is_some_and(|time| time < TIME_PER_KIND * kinds.len() as u32)
}

fn has_applicable_scenario(spec: &TestSpec) -> bool {
    let settings = spec.scenario_settings(Duration::ZERO);
    built_in_scenarios(&settings)
        .any(|scenario| scenario.is_basic() && scenario.obstacle(&settings).is_none())
}

fn choose_duration(spec: &mut TestSpec) {
    let longest = spec.options.longest_load.map_or(LONGEST, |limit| limit.max(spec.load.time));
    let for_each_kind = spec.faults.window.saturating_mul(spec.faults.kinds.len() as u32);
    let is_too_short = for_each_kind > spec.load.time - spec.load.warm_up;

    if spec.target.is_ours() {
        spec.load.longest = Some(longest);
    }
    // With a slow failover, the usual time has no room for one fault of each kind.
    if is_too_short
        && (spec.faults.scenarios.is_none() || !spec.target.cluster().is_some_and(ClusterFile::is_ours))
    {
        spec.load.time = for_each_kind.saturating_mul(2).min(longest);
    }
}

#[cfg(test)]
mod tests {
    use crate::spec::{Arguments, TestSpec};

    #[test]
    fn the_options_decide_the_planner_and_the_duration() {
        for (options, has_scenarios, is_open_ended) in [
            ("--seed 1", true, true),
            ("--time 30s", true, false),
            ("--faults kill,delay", true, true),
            ("--faults kill,split", true, true),
            ("--faults kill,split --time 30s", false, false),
            ("--faults delay", false, true),
            ("--faults none", false, true),
            ("--faults kill,surge", false, false),
            ("--plan random --faults kill", false, false),
            ("--plan halves", false, false),
            ("--fault-window 2s", false, false),
            ("--max-requests 9000", true, true),
            ("--slo p99<1s", true, true),
            ("--min-availability 0.5", true, true),
            ("--endpoint http://127.0.0.1:1 --faults partition", false, false),
        ] {
            let spec = TestSpec::of(&Arguments::of(options).unwrap().options().unwrap()).unwrap();
            let found =
                (spec.faults.scenarios.is_some(), spec.load.longest.is_some(), spec.load.time.as_secs());
            assert_eq!(found, (has_scenarios, is_open_ended, 30), "{options}");
        }
    }

    #[test]
    fn a_run_without_its_scenarios_says_why() {
        let why = |options: &str| {
            TestSpec::of(&Arguments::of(options).unwrap().options().unwrap()).unwrap().faults.why_timed
        };
        for (options, words) in [
            ("--fault-window 2s", "--plan scenarios in its place"),
            ("--faults kill,split --time 30s", "because of the short --time"),
            ("--faults kill,surge", "because surges"),
        ] {
            assert!(why(options).unwrap().contains(words), "{options}");
        }
        for options in ["--seed 1", "--plan random", "--max-requests 9000"] {
            assert_eq!(why(options), None, "{options}");
        }
    }

    #[test]
    fn no_baseline_drops_the_scenarios() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("baseline.json");
        for workloads in ["{}", r#"{"register": {"planner": "random"}}"#, r#"{"register": {}}"#] {
            std::fs::write(&path, format!(r#"{{"schema": 1, "workloads": {workloads}}}"#)).unwrap();
            let words = ["--baseline".to_owned(), path.display().to_string()];
            let spec = TestSpec::of(&Arguments::parse(&words).unwrap().options().unwrap()).unwrap();
            assert!(spec.faults.scenarios.is_some() && spec.load.longest.is_some(), "{workloads}");
            assert_eq!(spec.lanes().len(), 5, "{workloads}");
        }
    }
}
