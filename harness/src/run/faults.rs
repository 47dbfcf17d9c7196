//! Plans the faults of a run.

use std::time::Duration;

use growler_nemesis::cluster::Cluster;
use growler_nemesis::internal::Property;
use growler_nemesis::{Capability, Plan, PlanRequest};
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;

use crate::clock::nanoseconds;
use crate::spec::{Target, TestSpec, needs};

/// The fraction of the main phase in which some fault should be active.
const COVER: f64 = 0.4;

/// The length of the main phase that [`plan`] covers, in minimum fault windows: about eight hours by default.
const PREVIEW_WINDOWS: u32 = 20_000;

/// A plan for this many times as long takes about a gigabyte.
const SCALE_MAX: f64 = 100.0;

/// The plan as far as it is known before the system is up: without a sequence of membership changes. For a very long run,
/// it is the plan of one that is shorter by the factor [`scale`].
pub(crate) fn plan(spec: &TestSpec, main_start_ns: u64) -> anyhow::Result<Plan> {
    let Some(main) = preview(spec) else { return plan_for(spec, None, main_start_ns) };
    anyhow::ensure!(
        scale(spec) <= SCALE_MAX,
        "--time: a run of this length has too many faults to plan; raise --fault-window, or use `growler watch`"
    );
    let mut shorter = spec.clone();
    shorter.load.time = spec.load.warm_up + main;
    plan_for(&shorter, None, main_start_ns)
}

/// The main phase that [`plan`] covers, if that is shorter than the run's.
fn preview(spec: &TestSpec) -> Option<Duration> {
    let main = spec.faults.window.max(Duration::from_millis(100)).saturating_mul(PREVIEW_WINDOWS);
    let is_drawn = spec.faults.plan.is_none() && !spec.faults.kinds.is_empty();
    (is_drawn && main < spec.load.time.saturating_sub(spec.load.warm_up)).then_some(main)
}

/// How many times as many faults the run has as [`plan`].
pub(crate) fn scale(spec: &TestSpec) -> f64 {
    preview(spec).map_or(1.0, |main| spec.load.time.saturating_sub(spec.load.warm_up).div_duration_f64(main))
}

/// A dry run's lines on the faults, if `plan` is that of a shorter run.
pub(crate) fn estimate(spec: &TestSpec, plan: &Plan) -> Option<Vec<String>> {
    preview(spec)?;
    let (count, kinds) = (plan.faults.len() as f64 * scale(spec), spec.faults.kinds.join(", "));
    let line = format!("faults: about {count:.0} ({kinds}), too many to list");
    Some([line].into_iter().chain(spec.faults.skipped.iter().cloned()).collect())
}

/// The fault plan of a run whose main phase begins at `main_start_ns`.
pub(crate) fn plan_for(
    spec: &TestSpec,
    cluster: Option<&dyn Cluster>,
    main_start_ns: u64,
) -> anyhow::Result<Plan> {
    if let Some(plan) = &spec.faults.plan {
        plan.check_corruption(spec.target.nodes().len()).map_err(|why| anyhow::anyhow!("--plan: {why}"))?;
        let mut plan = plan.clone();
        if let Some(origin) = spec.faults.main_start_ns {
            // Set-up takes a different time in every run.
            let moved = |at: u64| at.saturating_sub(origin).saturating_add(main_start_ns);
            plan.faults.iter_mut().for_each(|fault| fault.planned = fault.planned.map(moved));
        }
        return Ok(plan);
    }
    let mut plan = draw(spec, cluster, main_start_ns)?;
    aim_custom_faults(&mut plan, spec);
    Ok(plan)
}

/// Draws a target for each custom fault whose commands name a node. Only the cluster file tells which those are.
fn aim_custom_faults(plan: &mut Plan, spec: &TestSpec) {
    let Some(file) = spec.target.cluster() else { return };
    let founders: Vec<_> = file.nodes.iter().filter(|(_, node)| !node.is_spare).collect();
    let mut rng = ChaCha8Rng::seed_from_u64(spec.seeds.stream("custom-targets"));
    for fault in &mut plan.faults {
        let is_per_node = fault.detail["name"].as_str().is_some_and(|name| file.has_per_node_fault(name));
        if needs(&fault.fault).contains(&Capability::Custom) && is_per_node {
            fault.targets.extend(founders.choose(&mut rng).map(|(name, _)| (*name).clone()));
        }
    }
}

/// A plan from the run's seed or recipe.
fn draw(spec: &TestSpec, cluster: Option<&dyn Cluster>, main_start_ns: u64) -> anyhow::Result<Plan> {
    let main = nanoseconds(spec.load.time - spec.load.warm_up);
    let spares = cluster.map(Cluster::spares).unwrap_or_default();
    let request = PlanRequest {
        seed: spec.seeds.stream("nemesis"),
        kinds: spec.faults.kinds.clone(),
        nodes: spec.target.nodes().into_iter().filter(|node| !spares.contains(node)).collect(),
        window: [main_start_ns, main_start_ns + main],
        min_window_ns: nanoseconds(spec.faults.window),
        cover: COVER,
        can: spec.target.capabilities(),
        custom: spec.target.own_faults(),
        zones: spec.target.zones(),
    };
    if let Some(cluster) = cluster.filter(|_| Property::UsesSpares.holds_for_any(&request.kinds)) {
        return Ok(Plan::random_for(&request, cluster)?);
    }
    Ok(match (spec.faults.recipe, &spec.target) {
        (Some(recipe), _) => recipe.plan(&request)?,
        // Their windows are long, so a run has few episodes.
        (None, Target::Cluster(_)) => Plan::random(&request)?.with_leader_pauses(&request),
        (None, _) => Plan::random(&request)?,
    })
}
