//! Plans the faults of a run.
//!
//! A *plan* lists faults with their times, and a *recipe* is a built-in plan with a name. A *scenario* is a short sequence of
//! faults that waits for the cluster's reactions. The *minimum fault window* (`--fault-window`) is the least time for which a
//! fault is active.
//!
//! The faults of scenarios are not known in advance. Estimates and checks before the run use a random plan in their place.

pub(super) mod disruptions;
pub(super) mod host;
pub(super) mod maintenance;
pub(super) mod omissions;

use std::time::Duration;

use growler_nemesis::agent::plans::fit_to_agents;
use growler_nemesis::cluster::Cluster;
use growler_nemesis::fault::properties::Property;
use growler_nemesis::planner::skew::limit_skew;
use growler_nemesis::stage::Capability;
use growler_plan::{FaultEntry, Plan};
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;

use crate::spec::{Scenarios, Target, TestSpec, needs};

/// The length of the main phase that [`plan`] covers, in minimum fault windows: some minutes by default. Suites and audits
/// make that plan many times.
const PREVIEW_WINDOWS: u32 = 500;

/// A dry run lists a run's faults only if its main phase is at most this many times `PREVIEW_WINDOWS` minimum fault windows
/// long: some hours by default.
const LISTED_SCALE_MAX: f64 = 40.0;

/// The least memory that a planned fault takes.
const BYTES_PER_FAULT: f64 = 1000.0;

/// The fault plan as far as it is known before the system is up: without a sequence of membership changes. The main phase
/// begins at `main_start_ns`. For a long run, it is the plan of a run whose main phase is shorter by the factor [`scale`].
pub(crate) fn plan(spec: &TestSpec, main_start_ns: u64) -> anyhow::Result<Plan> {
    let Some(main) = preview(spec) else { return plan_for(spec, None, main_start_ns) };
    let mut shorter = spec.clone();
    shorter.load.time = spec.load.warm_up + main;
    plan_for(&shorter, None, main_start_ns)
}

/// The length of the main phase that [`plan`] covers, if that is shorter than the run's. `None` also if the run has no faults,
/// or its plan is given and not drawn.
fn preview(spec: &TestSpec) -> Option<Duration> {
    let main = spec.faults.window.max(Duration::from_millis(1)).saturating_mul(PREVIEW_WINDOWS);
    let is_drawn = spec.faults.plan.is_none() && !spec.faults.kinds.is_empty();
    (is_drawn && main < spec.load.time.saturating_sub(spec.load.warm_up)).then_some(main)
}

/// The ratio of the run's main phase to the one that [`plan`] covers, and so about that of their numbers of faults. It is 1 if
/// that plan covers the whole run.
pub(crate) fn scale(spec: &TestSpec) -> f64 {
    preview(spec).map_or(1.0, |main| spec.load.time.saturating_sub(spec.load.warm_up).div_duration_f64(main))
}

/// Rejects a run whose whole plan does not fit in this machine's memory. `plan` is that of [`plan`].
pub(crate) fn check_memory(spec: &TestSpec, plan: &Plan) -> anyhow::Result<()> {
    let Some(available) = preview(spec).and_then(|_| crate::memory::available()) else { return Ok(()) };
    let count = plan.faults.len() as f64 * scale(spec);
    let [needed, available] = [count * BYTES_PER_FAULT, available as f64].map(|bytes| bytes / 1e9);
    anyhow::ensure!(
        needed <= available,
        "planning about {count:.0} faults takes at least {needed:.1} GB, and {available:.1} GB are available; lower --time, \
         raise --fault-window, or use `growler watch`"
    );
    Ok(())
}

/// The plan that a dry run describes: that of the whole run, or that of a shorter run if the whole one is too long to list.
pub(crate) fn described(spec: &TestSpec, main_start_ns: u64) -> anyhow::Result<Plan> {
    if scale(spec) <= LISTED_SCALE_MAX {
        plan_for(spec, None, main_start_ns)
    } else {
        plan(spec, main_start_ns)
    }
}

/// If the run has too many faults to list, returns a dry run's lines on them: their number, extrapolated from `plan`, the
/// [`described`] plan of a shorter run, and a warning if the whole plan would not fit in memory.
pub(crate) fn estimate(spec: &TestSpec, plan: &Plan) -> Option<Vec<String>> {
    if scale(spec) <= LISTED_SCALE_MAX {
        return None;
    }
    let (count, kinds) = (plan.faults.len() as f64 * scale(spec), spec.faults.kinds.join(", "));
    let line = format!("faults: about {count:.0} ({kinds}), too many to list");
    let warning = check_memory(spec, plan).err().map(|e| format!("warning: this machine cannot run it: {e}"));
    Some([line].into_iter().chain(warning).collect())
}

/// The whole fault plan of a run whose main phase begins at `main_start_ns`: the spec's given plan, shifted to that start if
/// its original start is known, or else one drawn from the seed or recipe. Membership changes are planned only with `cluster`.
pub(crate) fn plan_for(
    spec: &TestSpec,
    cluster: Option<&dyn Cluster>,
    main_start_ns: u64,
) -> anyhow::Result<Plan> {
    if let Some(plan) = &spec.faults.plan {
        let mut plan = plan.clone();
        if let Some(origin) = spec.faults.main_start_ns {
            // Set-up takes a different time in every run.
            let moved = |at: u64| at.saturating_sub(origin).saturating_add(main_start_ns);
            plan.faults.iter_mut().for_each(|fault| fault.planned = Some(fault.due().map(moved)));
        }
        return Ok(plan);
    }
    let mut plan = draw(spec, cluster, main_start_ns)?;
    let mut fit = ClusterFit::new(spec);
    plan.faults.iter_mut().for_each(|fault| fit.apply(fault));
    Ok(plan)
}

/// The plan of the faults that a run injects at fixed times. It omits the kinds that built-in scenarios inject.
pub(crate) fn timed(spec: &TestSpec, cluster: &dyn Cluster, main_start_ns: u64) -> anyhow::Result<Plan> {
    let mut plan = plan_for(spec, Some(cluster), main_start_ns)?;
    if let Some(Scenarios::BuiltIn) = spec.faults.scenarios {
        let of_scenarios = spec.scenario_settings(Duration::ZERO).request.kinds;
        plan.faults.retain(|fault| !of_scenarios.contains(&fault.fault));
    }
    Ok(plan)
}

/// Adapts randomly drawn faults to the cluster file: to its per-node custom faults, to `max-skew`, and to what its agents can inject.
struct ClusterFit {
    target: Target,
    rng: ChaCha8Rng,
}

impl ClusterFit {
    fn new(spec: &TestSpec) -> Self {
        Self {
            target: spec.target.clone(),
            rng: ChaCha8Rng::seed_from_u64(spec.seeds.stream("custom-targets")),
        }
    }

    /// Draws a target for a custom fault that has none and whose commands name a node. If growler's agents inject the faults,
    /// removes the parts of `fault` that they cannot inject. Does nothing without a cluster file.
    fn apply(&mut self, fault: &mut FaultEntry) {
        let Some(file) = self.target.cluster() else { return };

        let is_per_node = fault.facts().variant.is_some_and(|name| file.has_per_node_fault(&name));
        if needs(&fault.fault).contains(&Capability::Custom) && is_per_node && fault.targets.is_empty() {
            let founders: Vec<_> = file.nodes.iter().filter(|(_, node)| !node.is_spare).collect();
            fault.targets.extend(founders.choose(&mut self.rng).map(|(name, _)| (*name).clone()));
        }
        if let Some(limit) = file.max_skew {
            limit_skew(fault, limit);
        }
        if file.has_agents() {
            fit_to_agents(fault);
        }
    }
}

/// Draws a plan from the run's recipe, or else at random from its seed. With `cluster`, it also plans membership changes.
fn draw(spec: &TestSpec, cluster: Option<&dyn Cluster>, main_start_ns: u64) -> anyhow::Result<Plan> {
    let spares = cluster.map(Cluster::spares).unwrap_or_default();
    let request = spec.random_request(&spares, Duration::from_nanos(main_start_ns));
    if let Some(cluster) = cluster.filter(|_| Property::UsesSpares.holds_for_any(&request.kinds)) {
        return Ok(request.random_plan_for(cluster)?);
    }
    Ok(match (spec.faults.recipe, &spec.target) {
        (Some(recipe), _) => recipe.plan(&request)?,
        // A cluster file's fault windows are long, so a run has few faults.
        (None, Target::Cluster(_)) => request.with_leader_pauses(request.random_plan()?),
        (None, _) => request.random_plan()?,
    })
}
