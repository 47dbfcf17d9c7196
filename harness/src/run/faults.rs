//! Plans the faults of a run.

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

/// The plan as far as it is known before the system is up: without a sequence of membership changes.
pub(crate) fn plan(spec: &TestSpec, main_start_ns: u64) -> anyhow::Result<Plan> {
    plan_for(spec, None, main_start_ns)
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
