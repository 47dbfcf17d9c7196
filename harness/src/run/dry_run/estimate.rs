//! The requests and capacity units that a run is expected to spend.
//!
//! A *cap* is a limit on a run's requests or capacity units, such as `--max-requests`. A *surge* is a fault that multiplies the
//! load. A *window* is one of the consecutive runs of a *watch* (`growler watch`).

use std::fmt;
use std::time::Duration;

use growler_workloads::builtin::api::sweep_operations;
use growler_workloads::descriptor::cost::{Cost, Load, Spending, spending};
use growler_workloads::workload::Mode;

use crate::checking::terms;
use crate::clock::nanoseconds;
use crate::run::faults;
use crate::run::load::{noise, surge};
use crate::run::shape::is_remote;
use crate::spec::TestSpec;

/// The latency that is assumed without `--rate`.
pub(super) const LATENCY: Duration = Duration::from_millis(5);

/// The flags of the spending caps, in the order in which every array of caps holds them.
pub(crate) const CAP_FLAGS: [&str; 3] = ["--max-requests", "--max-write-units", "--max-read-units"];

/// What the set-up spends: the requests to the probes' table, and the feature probes of a simple workload.
const SET_UP: Spending = spending(12.0, 7.0, 1.0, 4.0);

/// What limits the requests of a run.
pub(super) enum Limit {
    /// Only the server's latency, which is assumed.
    Latency,
    /// The cases of `api`, which all run.
    Cases,
    Option {
        flag: String,
        value: f64,
    },
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Latency => write!(f, "assuming a latency of {LATENCY:?}; limit them with --rate"),
            Self::Cases => f.write_str("for all cases; failures add some"),
            Self::Option { flag, value } => write!(f, "{flag} {value}"),
        }
    }
}

/// Operations per second: `--rate`, or else what the workers reach at the assumed latency.
fn rate(spec: &TestSpec) -> f64 {
    let clients: usize = spec.lanes().iter().map(|lane| lane.load.concurrency).sum();
    spec.load.rate.unwrap_or(clients as f64 / LATENCY.as_secs_f64())
}

/// The spec of each workload, with its part of the run's operations.
pub(super) fn shares(spec: &TestSpec) -> Vec<(TestSpec, f64)> {
    let with_share = |lane: TestSpec| {
        let share = rate(&lane) / rate(spec);
        (lane, share)
    };
    spec.lanes().into_iter().map(with_share).collect()
}

/// The expected number of operations, including surges and the extra load after the last one. For a run that ends with
/// its test cases, it is the operations of those cases.
pub(super) fn operations(spec: &TestSpec) -> f64 {
    if spec.ends_with_cases() {
        return sweep_operations(spec.cases.selected.as_ref());
    }
    let recorded = spec.has_recorded_cases().then(|| sweep_operations(Some(&spec.cases.recorded)));
    timed_operations(spec).max(recorded.unwrap_or(0.0))
}

fn timed_operations(spec: &TestSpec) -> f64 {
    let (time, Ok(plan)) = (spec.load.time, faults::plan(spec, nanoseconds(spec.load.warm_up))) else {
        return rate(spec) * spec.load.time.as_secs_f64();
    };
    let surging: Duration = surge::windows(&plan).map(|[from, to]| to.min(time).saturating_sub(from)).sum();
    let surging = surging.mul_f64(faults::scale(spec));
    rate(spec)
        * (surge::load_end(spec, &plan, time).as_secs_f64() + surge::ADDED as f64 * surging.as_secs_f64())
}

/// What a run is expected to spend, and what limits that.
pub(super) fn estimate(spec: &TestSpec) -> (Spending, Limit) {
    let load = &spec.load;
    let limit = load.rate.map_or(Limit::Latency, |rate| Limit::Option {
        flag: "--rate".to_owned(),
        value: (rate * 1000.0).round() / 1000.0,
    });
    let limit = if spec.ends_with_cases() { Limit::Cases } else { limit };
    capped(uncapped(spec, operations(spec), load.time), limit, load.caps, "")
}

/// What a run would spend without caps, if its load sends `operations` in `time`.
pub(super) fn uncapped(spec: &TestSpec, operations: f64, time: Duration) -> Spending {
    let add = |total: Spending, (lane, share): &(TestSpec, f64)| {
        total.plus(1.0, of_workload(lane, share * operations, time))
    };
    shares(spec).iter().fold(SET_UP, add)
}

fn of_workload(spec: &TestSpec, operations: f64, time: Duration) -> Spending {
    let Cost { per_operation, items, per_item, probes } = cost(spec, operations, time);
    let mut total = Spending::default().plus(operations, per_operation).plus(items, per_item);
    total = total.plus(noise::requests(spec), spending(1.0, 0.5, 0.0, 0.5));
    if spec.target.access().is_some_and(|access| access.table.is_some()) {
        total = total.plus(items, spending(1.0, 1.0, 0.0, 0.0));
    } else if spec.load.caps[1].or(spec.load.caps[2]).is_none() {
        total = total.plus(1.0, probes);
    }
    total
}

/// Whether a cap is expected to end the load before this time.
pub(super) fn is_cut_before(spec: &TestSpec, time: Duration) -> bool {
    let total = uncapped(spec, rate(spec) * time.as_secs_f64(), time);
    capped(total, Limit::Latency, spec.load.caps, "").0.requests < total.requests
}

/// What a watch is expected to spend in an hour of windows, under these hourly caps.
pub(super) fn per_hour(window: &TestSpec, caps: [Option<u64>; 3]) -> (Spending, Limit) {
    let (each, limit) = estimate(window);
    capped(Spending::default().plus(3600.0 / window.load.time.as_secs_f64(), each), limit, caps, "-per-hour")
}

/// If `total` exceeds a cap, scales it down to the tightest one, and replaces `limit` with that cap's flag, followed by `suffix`.
/// Otherwise returns both unchanged.
fn capped(total: Spending, mut limit: Limit, caps: [Option<u64>; 3], suffix: &str) -> (Spending, Limit) {
    let uncapped = [total.requests, total.writes + total.failed, total.reads];
    let mut fraction = 1.0;
    for ((cap, flag), uncapped) in caps.into_iter().zip(CAP_FLAGS).zip(uncapped) {
        if let Some(cap) = cap.filter(|cap| (*cap as f64) < fraction * uncapped) {
            fraction = cap as f64 / uncapped;
            limit = Limit::Option { flag: format!("{flag}{suffix}"), value: cap as f64 };
        }
    }
    (Spending::default().plus(fraction, total), limit)
}

/// What the workload spends per operation, per item and on feature probes, if its load sends `operations` in `time`. It is zero
/// for a custom workload, which does not use growler's DynamoDB client.
fn cost(spec: &TestSpec, operations: f64, time: Duration) -> Cost {
    let load = Load {
        mode: Mode::of(&spec.promise),
        has_ordered_writes: terms(spec).rules.ordered_writes,
        operations,
        seconds: time.as_secs_f64(),
        keys: spec.load.keys as f64,
        ops_per_key: spec.load.ops_per_key as f64,
        clients: spec.load.concurrency as f64,
        nodes: spec.target.nodes().len() as u64,
        regions: spec.target.region_count().max(1) as f64,
        is_remote: is_remote(spec),
    };
    spec.workload.dynamodb.map(|workload| (workload.cost)(&load)).unwrap_or_default()
}
