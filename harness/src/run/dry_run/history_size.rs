//! Warns of a run whose history will not fit on the disk, or in memory when it is checked.
//!
//! A *footprint* is the bytes that one operation takes on disk and in memory. A history can be *divided* if its checks can take
//! it in *batches*, each of which holds some of its keys.

use growler_checker::transactions::Isolation;
use growler_workloads::descriptor::cost::Footprint;
use nix::sys::statvfs::statvfs;

use super::estimate::{LATENCY, operations, shares};
use crate::checking::{needs_whole_history, terms};
use crate::spec::TestSpec;

/// The footprint assumed for a custom workload, whose values only its client knows. It is about that of `cas-register`.
const ASSUMED: Footprint = Footprint { disk_bytes: 300, memory_bytes: 800, has_checks_across_keys: false };

/// The number of copies of the history on disk: the file itself, and at most two temporary ones while it is checked.
const COPIES: f64 = 3.0;

/// The expected size of a run's history, and whether it can be divided.
struct Size {
    operations: f64,
    footprint: Footprint,
    is_divisible: bool,
}

impl Size {
    /// That of the workload of `spec`, which has this `share` of the operations of `run`.
    fn of(run: &TestSpec, spec: &TestSpec, share: f64) -> Self {
        let workload = spec.workload.dynamodb;
        let requests = share * operations(run).min(run.load.caps[0].map_or(f64::INFINITY, |cap| cap as f64));
        let terms = terms(spec);
        Self {
            // A request about several items is an operation for each.
            operations: requests * workload.map_or(1.0, |workload| workload.contribution.ok.max(1.0)),
            footprint: workload.map_or(ASSUMED, |workload| workload.footprint),
            is_divisible: !needs_whole_history(spec.workload, &spec.promise, &terms),
        }
    }
}

/// A line that announces checking in batches, if the history is too large for the memory but can be divided.
pub(super) fn batches(spec: &TestSpec) -> Option<String> {
    let Size { operations, footprint, is_divisible } = Size::of(spec, spec, shares(spec)[0].1);
    let is_too_large = operations * f64::from(footprint.memory_bytes) > crate::memory::available()? as f64;
    (is_divisible && is_too_large)
        .then(|| format!("history: about {operations:.0} operations, checked in batches to fit the memory"))
}

/// Warnings if this run's history may not fit this machine's memory or disk.
pub(crate) fn size_warnings(spec: &TestSpec) -> Vec<String> {
    let (mut operations, mut memory, mut disk) = (0.0, 0.0, 0.0);
    for (lane, share) in shares(spec) {
        let Size { operations: own, footprint, is_divisible } = Size::of(spec, &lane, share);
        let in_memory = if is_divisible { own.min(operations_per_group(&lane)) } else { own };
        operations += own;
        memory += in_memory * f64::from(footprint.memory_bytes);
        disk += own * f64::from(footprint.disk_bytes) * COPIES;
    }

    let basis = match spec.load.rate {
        Some(rate) => format!("at --rate {rate}"),
        None => format!("assuming a latency of {LATENCY:?}"),
    };
    let needs = [("in memory", memory, crate::memory::available()), ("on the disk", disk, free_disk(spec))];
    let warning = |(location, needed, available): (&str, f64, Option<u64>)| {
        let [needed, available] = [needed, available? as f64].map(|bytes| bytes / 1e9);
        (needed > available).then(|| format!(
            "warning: the history may not fit {location}: checking about {operations:.0} operations ({basis}) takes about \
             {needed:.1} GB, and {available:.1} GB are available; lower --time or --rate, or use `growler watch`, which \
             checks in windows"
        ))
    };
    needs.into_iter().filter_map(warning).collect()
}

/// The number of operations in the smallest group of keys that must be checked together: one key, or with transactions all
/// keys that are in use at one time.
fn operations_per_group(spec: &TestSpec) -> f64 {
    let has_transactions = Isolation::of(spec.workload.model, &spec.promise).is_some();
    let keys = if has_transactions { spec.load.keys } else { 1 };

    spec.load.ops_per_key as f64 * keys as f64
}

fn free_disk(spec: &TestSpec) -> Option<u64> {
    let disk = std::path::absolute(&spec.out).ok()?.ancestors().find_map(|path| statvfs(path).ok())?;
    u64::try_from(u128::from(disk.blocks_available()) * u128::from(disk.fragment_size())).ok()
}
