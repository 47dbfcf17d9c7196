//! The shape of a run's load, as the workloads take it.

use growler_checker::anomaly::{STALE_IMAGE, admits};
use growler_workloads::tables::Tables;
use growler_workloads::workload::{Mode, Shape};

use crate::judge::terms;
use crate::spec::TestSpec;

/// The shape of the load, which writes to these tables.
pub(super) fn shape(spec: &TestSpec, tables: Tables) -> Shape {
    Shape {
        keys: spec.load.keys,
        popularity: spec.load.popularity.0,
        ops_per_key: spec.load.ops_per_key,
        concurrency: spec.load.concurrency,
        seed: spec.seeds.stream("generator"),
        tables,
        mode: Mode::of(&spec.promise),
        terms: terms(&spec.target, spec.demands.bounds),
        convergence: spec.recovery,
        distrusts_images: spec.demands.allow.iter().any(|name| admits(name, STALE_IMAGE)),
        clocks_jump: spec.faults.kinds.iter().any(|kind| kind == "clock"),
    }
}
