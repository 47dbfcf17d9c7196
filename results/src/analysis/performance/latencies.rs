//! The latencies behind a percentile, for objectives that count the requests beyond their limit.

use growler_plan::Plan;

use super::requests::{Load, Origin, Request};
use crate::files::test_file::TestFile;
use crate::history::long::Operations;
use crate::verdict::busy_time::BusyTime;
use crate::verdict::figures::{BASELINE, Figure, NOISY, QUIET, Scope};

/// The latency of one request, from the time when it was due.
pub(crate) struct Sample {
    /// Infinite if it was not served.
    pub(crate) latency_ns: f64,
    /// Whether a busy machine may have delayed it.
    pub(crate) was_busy: bool,
}

/// Calls `visit` for each request that `figure`, such as `read.p99`, is computed from. Arrivals that were still unsent when the
/// load ended count too, with their wait as latency. Does nothing if no load ran.
pub(crate) fn for_each_sample(
    operations: Operations<'_>,
    test: Option<&TestFile>,
    plan: Option<&Plan>,
    figure: &Figure,
    visit: &mut dyn FnMut(Sample),
) {
    let Some(load) = Load::of(operations, test, plan) else { return };
    let is_named = |kind: &String| {
        figure.operation.is_none() || Figure::new(Some(kind), figure.scope, figure.metric) == *figure
    };
    let named: Vec<bool> = load.sent.kinds.iter().map(is_named).collect();
    let (start, end) = (load.period.start, load.period.end);
    let noise = test.and_then(|test| Some(test.neighbours.as_ref()?.noise_ns.map(|at| at.clamp(start, end))));
    let is_member = |request: &Request| {
        let (is_ordinary, in_fault) = (request.origin != Origin::Extra, load.overlaps_fault(request));
        let is_due = |from, to| (from..to).contains(&request.due_ns) && !in_fault;
        match (noise, figure.operation.as_deref()) {
            (Some([from, _]), Some(BASELINE)) => is_ordinary && is_due(start, from),
            (Some([from, to]), Some(QUIET)) => is_ordinary && is_due(from, to),
            (Some([from, to]), Some(NOISY)) => request.is_noisy && is_due(from, to),
            _ => {
                let in_scope = figure.scope == Scope::Overall || in_fault == (figure.scope == Scope::Faults);
                let is_counted = is_ordinary && !request.is_noisy && load.period.contains(&request.sent_ns);
                is_counted && in_scope && named[request.kind]
            }
        }
    };
    let busy = test.map(BusyTime::of).unwrap_or_default();
    let sample = |request: Request| {
        let has_latency = request.is_served || request.origin == Origin::Backlog;
        let latency_ns = if has_latency { (request.end_ns - request.due_ns) as f64 } else { f64::INFINITY };
        Sample { latency_ns, was_busy: busy.affects(&request) }
    };
    load.requests().filter(is_member).map(sample).for_each(visit);
}
