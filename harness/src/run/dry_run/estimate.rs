//! The requests and capacity units that a run is expected to spend.
//!
//! The figures are averages of each workload's mix of operations, on a healthy server. `tools/aws/spending.py` compares
//! them with metered runs: repeat it when a mix changes.

use std::time::Duration;

use growler_workloads::generator::final_reads;
use growler_workloads::workload::Mode;

use crate::clock::nanoseconds;
use crate::run::faults;
use crate::run::load::{noise, surge};
use crate::spec::TestSpec;

/// The latency that is assumed for a transfer of `bank`: slower ones conflict more, and fewer are sent.
const TRANSFER: Duration = Duration::from_millis(8);

/// The latency that is assumed without `--rate`.
pub(super) const LATENCY: Duration = Duration::from_millis(5);

/// The most cold items of `batch` and `index`, which the final phase reads.
const COLD_MAX: f64 = 2048.0;

/// The canary's requests and the probes of a simple workload.
const SET_UP: Spending = spending(12.0, 7.0, 1.0, 4.0);

/// The items of 300 KB that `scan` writes, reads and deletes before its load.
const LARGE_PAGES: Spending = spending(16.0, 2930.0, 0.0, 1100.0);

/// Requests to tables, and their capacity units.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Spending {
    pub(super) requests: f64,
    pub(super) writes: f64,
    /// Write units of failed conditions, which AWS bills and no response reports.
    pub(super) failed: f64,
    pub(super) reads: f64,
}

const fn spending(requests: f64, writes: f64, failed: f64, reads: f64) -> Spending {
    Spending { requests, writes, failed, reads }
}

impl Spending {
    /// This, and `count` times `each`.
    pub(super) fn plus(self, count: f64, each: Self) -> Self {
        spending(
            self.requests + count * each.requests,
            self.writes + count * each.writes,
            self.failed + count * each.failed,
            self.reads + count * each.reads,
        )
    }
}

/// What a workload spends.
struct Profile {
    per_operation: Spending,
    /// The items that it touches.
    items: f64,
    /// In set-up and in the final phase.
    per_item: Spending,
}

/// Operations a second: given, or assumed.
fn rate(spec: &TestSpec) -> f64 {
    spec.load.rate.unwrap_or(spec.load.concurrency as f64 / LATENCY.as_secs_f64())
}

/// The operations of the load, with its surges and the time that follows the last one.
pub(super) fn operations(spec: &TestSpec) -> f64 {
    let (time, Ok(plan)) = (spec.load.time, faults::plan(spec, nanoseconds(spec.load.warm_up))) else {
        return rate(spec) * spec.load.time.as_secs_f64();
    };
    let surging: Duration = surge::windows(&plan).map(|[from, to]| to.min(time).saturating_sub(from)).sum();
    rate(spec)
        * (surge::load_end(spec, &plan, time).as_secs_f64() + surge::ADDED as f64 * surging.as_secs_f64())
}

/// What a run is expected to spend, and what limits that.
pub(super) fn estimate(spec: &TestSpec) -> (Spending, String) {
    let load = &spec.load;
    let limit = match load.rate {
        Some(rate) => format!("--rate {rate}"),
        None => format!("assuming a latency of {LATENCY:?}; limit them with --rate"),
    };
    let operations = operations(spec);
    let Profile { per_operation, items, per_item } = profile(spec, operations);
    let mut total = SET_UP.plus(operations, per_operation).plus(items, per_item);
    total = total.plus(noise::requests(spec), spending(1.0, 0.5, 0.0, 0.5));
    if spec.target.access().is_some_and(|access| access.table.is_some()) {
        total = total.plus(items, spending(1.0, 1.0, 0.0, 0.0));
    } else if spec.workload.name == "scan" && load.caps[1].or(load.caps[2]).is_none() {
        total = total.plus(1.0, LARGE_PAGES);
    }
    capped(total, limit, load.caps, "")
}

/// What an hour of such runs, one after the other, is expected to spend under these hourly caps.
pub(super) fn per_hour(window: &TestSpec, caps: [Option<u64>; 3]) -> (Spending, String) {
    let (each, limit) = estimate(window);
    capped(Spending::default().plus(3600.0 / window.load.time.as_secs_f64(), each), limit, caps, "-per-hour")
}

/// Scales the spending down to the tightest cap, whose flag then replaces `limit`.
fn capped(total: Spending, mut limit: String, caps: [Option<u64>; 3], suffix: &str) -> (Spending, String) {
    let flags = ["--max-requests", "--max-write-units", "--max-read-units"];
    let uncapped = [total.requests, total.writes + total.failed, total.reads];
    let mut fraction = 1.0;
    for ((cap, flag), uncapped) in caps.into_iter().zip(flags).zip(uncapped) {
        if let Some(cap) = cap.filter(|cap| (*cap as f64) < fraction * uncapped) {
            (fraction, limit) = (cap as f64 / uncapped, format!("{flag}{suffix} {cap}"));
        }
    }
    (Spending::default().plus(fraction, total), limit)
}

fn profile(spec: &TestSpec, operations: f64) -> Profile {
    let (load, mode, nodes) = (&spec.load, Mode::of(&spec.promise), spec.target.nodes().len() as u64);
    let (keys, clients) = (load.keys as f64, load.concurrency as f64);
    // Keys that retire after so many operations, or after --ops-per-key.
    let pool = |life: f64| keys + operations / life.min(load.ops_per_key as f64);
    // The final phase repeats each read on several nodes.
    let repeats = final_reads(mode, nodes) as f64;
    let read = |requests: f64, units: f64| spending(repeats * requests, 0.0, 0.0, repeats * units);
    // The clients of a register race to write it when it is new, and then once in a hundred operations.
    let racing = (clients.min(16.0) * keys.max(keys / 2.0 + operations / 100.0) / operations).min(0.93);
    let (calm, seconds, regions) =
        (1.0 - racing, load.time.as_secs_f64(), spec.target.region_count().max(1) as f64);
    let (per_operation, items, per_item) = match (spec.workload.name, mode) {
        ("register" | "noisy-neighbour", Mode::Strong) => {
            (spending(1.0, 0.5 + 0.5 * racing, 0.0, 0.5 * calm), pool(f64::MAX), read(1.0, 1.0))
        }
        ("register", Mode::Eventual) => (spending(1.0, 0.5, 0.0, 0.25), pool(120.0), read(1.0, 0.5)),
        ("session", _) => (spending(1.0, 0.5, 0.0, 0.28), pool(f64::MAX), read(1.0, 0.5)),
        ("lww", _) => (spending(1.0, 0.5, 0.0, 0.25), pool(40.0), read(1.0, 0.5)),
        ("set", _) => {
            // Each element is an item, and a Query reads a page of them.
            let (elements, pages) = (0.6 * operations, 1.0 + 0.7 * (operations / keys / 200.0).min(1.0));
            let queries = pages * pool(200.0) / elements.max(1.0);
            (spending(0.6 + 0.4 * pages, 0.6, 0.0, 0.2 * pages), elements, read(queries, 0.5 * queries))
        }
        ("cart", _) => (spending(1.65, 0.65, 0.0, 0.5), pool(80.0), read(1.0, 0.5)),
        ("cas-register" | "global-table-strong", _) => {
            let each = spending(
                1.0,
                regions * (0.27 * racing + 0.53 * calm),
                0.73 * racing + 0.12 * calm,
                0.35 * calm,
            );
            (each, pool(f64::MAX), read(1.0, 1.0))
        }
        ("global-table", _) => {
            (spending(1.0, 0.6 * regions, 0.0, 0.4), pool(8.0), spending(regions, 0.0, 0.0, regions))
        }
        ("restore", _) => (spending(1.0, 4.5, 0.0, 0.0), pool(12.0), spending(0.0, 0.0, 0.0, 0.5)),
        ("upsert", _) => (spending(1.0, 0.45, 0.95, 0.13), pool(f64::MAX), read(1.0, 1.0)),
        ("counter", _) => (spending(1.0, 0.6, 0.0, 0.4), keys + operations / 150.0, read(1.0, 1.0)),
        ("item", _) => (spending(1.45, 0.58, 0.0, 1.5), 16.0, spending(4.0, 1.5, 0.0, 3.0)),
        ("scan", _) => (spending(2.0, 0.82, 0.0, 1.42), 32.0, read(2.0, 2.0)),
        ("cancel", _) => (spending(1.33, 0.4, 0.68, 0.9), 32.0, read(1.4, 1.4)),
        ("batch", _) => {
            (spending(1.0, 2.1, 0.0, 4.2), 100.0 + (0.58 * operations).min(COLD_MAX), read(0.1, 1.0))
        }
        ("index", _) => {
            let items = 32.0 + (operations / 6.0).min(COLD_MAX);
            // The third index is added after three seconds, and a Scan of an index grows with the items.
            let indexes = 2.0 + (1.0 - 3.5 / seconds).max(0.0);
            (spending(1.7, 0.65 * (1.0 + indexes), 0.0, 1.0 + 0.0007 * items), items, read(0.6, 0.7))
        }
        ("bank", _) => bank(keys, operations / seconds),
        ("list-append" | "ring", _) => {
            (spending(1.12, 1.8, 0.2, 1.9), 8.0 + 8.0 * keys.max(4.0), read(0.05, 2.0))
        }
        ("rw-register", _) => (spending(1.17, 2.0, 0.5, 1.8), 48.0, read(0.17, 2.0)),
        ("long-fork", _) => (spending(1.0, 0.63, 0.0, 9.0), operations / 2.0, read(0.04, 2.0)),
        ("mutex", _) => {
            // All clients compete for four locks.
            let served = 7.0 / (clients + 6.0);
            (spending(1.0, served, 1.0 - served, 0.0), 4.0 + operations / 300.0, Spending::default())
        }
        ("ttl", _) => {
            let (items, writes) = expiring(operations, seconds);
            (spending(1.0, writes, 0.0, 1.0 - writes), items, read(1.0, 1.0))
        }
        ("stream", _) => {
            let items = keys / 2.0 + clients + operations / 60.0;
            (spending(0.98, 0.95, 0.03, 0.0), items, spending(1.0, 1.0, 0.0, 0.0))
        }
        _ => (spending(1.0, 1.0, 0.0, 1.0), keys, read(1.0, 1.0)),
    };
    Profile { per_operation, items, per_item }
}

/// What `bank` spends per operation, its accounts, and what it spends on each.
fn bank(keys: f64, rate: f64) -> (Spending, f64, Spending) {
    // Two thirds of the time, transfers are sent one by one, with pauses. In the rest they conflict.
    let (accounts, open) = (keys.clamp(2.0, 25.0), rate * TRANSFER.as_secs_f64());
    let (busy, quiet) = (1.0 / 6.0, 2.0 / 3.0 / (2.0 + 3.0 * open));
    let (served, totals) = (quiet + busy / (1.0 + open / 2.0), (1.0 - busy - quiet) / 2.0);
    let (failed, reads) = (busy + quiet - served, totals * (2.0 * accounts + 6.0));
    (spending(1.0 + 5.0 * totals, 4.0 * served, 4.0 * failed, reads), accounts, spending(1.3, 1.0, 0.0, 4.3))
}

/// The items that `ttl` creates, and the fraction of its operations that write. It creates an item every 10 ms at most,
/// follows each for some seconds, and fills the rest of the load with reads.
fn expiring(operations: f64, seconds: f64) -> (f64, f64) {
    let reached = |after: f64| (1.0 - after / seconds).max(0.0);
    let writes = 1.5 + 0.8 * reached(2.3) + 3.2 * reached(6.0);
    let reads = 2.0 * reached(0.8) + 1.8 * reached(6.7);
    let items = 1.0 / ((writes + reads) / operations + 0.007 / seconds);
    (items, items * writes / operations.max(1.0))
}
