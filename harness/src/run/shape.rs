//! Translates a run's spec into the parameters of its workload, its `Shape`.

use std::time::Duration;

use growler_checker::anomaly::{STALE_IMAGE, admits};
use growler_nemesis::fault::properties::Property;
use growler_nemesis::planner::skew::largest_skew;
use growler_plan::Plan;
use growler_workloads::tables::Tables;
use growler_workloads::workload::{Mode, Shape};

use crate::checking::terms;
use crate::clock::RunClock;
use crate::spec::{Endpoints, TestSpec};

/// The keys, concurrency, seed and read mode of a workload that writes to `tables`.
pub(crate) fn shape(spec: &TestSpec, tables: Tables) -> Shape {
    Shape {
        keys: spec.load.keys,
        popularity: spec.load.popularity.0,
        ops_per_key: spec.load.ops_per_key,
        concurrency: spec.load.concurrency,
        seed: spec.seeds.stream("generator"),
        tables,
        mode: Mode::of(&spec.promise),
        terms: terms(spec),
        convergence: spec.convergence(),
        recovery: spec.recovery,
        distrusts_images: spec.options.allow.iter().any(|name| admits(name, STALE_IMAGE)),
        clocks_jump: Property::MovesClocks.holds_for_any(&spec.faults.kinds),
        promise: Some(spec.promise.clone()),
        ..Shape::default()
    }
}

/// The whole shape of a run with growler's own client, with its duration, regions and timeouts. `plan` is the run's fault
/// schedule.
pub(crate) fn dynamodb_shape(spec: &TestSpec, tables: Tables, clock: RunClock, plan: &Plan) -> Shape {
    Shape {
        catch_up: spec.deadlines.catch_up,
        regions: spec.target.regions(),
        clock_start: clock.began(),
        duration: spec.load.time,
        restore_tolerance: restore_tolerance(spec, plan),
        restore_transactions: spec.restores.transactions,
        table_wait: spec.deadlines.tables,
        ttl_wait: spec.deadlines.ttl,
        is_remote: is_remote(spec),
        cases: spec.cases.clone(),
        // Races wait for each other, which would skew an objective.
        provokes_races: spec.options.slo.is_empty(),
        ..shape(spec, tables)
    }
}

/// Whether an endpoint is on another machine.
pub(super) fn is_remote(spec: &TestSpec) -> bool {
    spec.target.endpoints().is_some_and(Endpoints::is_remote)
}

/// How far a point-in-time restore may be off. A server timestamps writes with its own clock, so the planned skew is added.
fn restore_tolerance(spec: &TestSpec, plan: &Plan) -> Duration {
    spec.restores.tolerance.saturating_add(largest_skew(plan))
}

/// A note for the user if the workload makes point-in-time restores and the clock faults in `plan` widen how far these may be
/// off. It also names the `--time` needed, if the run is too short.
pub(crate) fn widened_tolerance(spec: &TestSpec, plan: &Plan) -> Option<String> {
    let tolerance = restore_tolerance(spec, plan);
    let needed = spec.workload.min_duration(tolerance);
    let advice = match spec.load.time < needed {
        true => format!(", which needs a --time of {needed:.0?} or more"),
        false => String::new(),
    };
    let is_widened = spec.workload.needs_archive() && tolerance > spec.restores.tolerance;
    is_widened.then(|| format!("clock faults widen the tolerance of restores to {tolerance:.1?}{advice}"))
}
