//! Latency, throughput, availability and recovery time: the one definition of each (`docs/guides/performance.md#objectives`).
//!
//! `requests` says what counts as a request, and `measure` computes the figures. They depend only on the history,
//! `test.json` and `plan.json`.

mod failures;
mod interference;
mod interruptions;
mod latencies;
mod measure;
mod neighbours;
mod requests;
mod surge;

use std::borrow::Cow;
use std::ops::Range;

use growler_checker::history::Operation;
use growler_plan::Plan;

pub(crate) use self::failures::failed_requests;
pub(crate) use self::interference::Interference;
pub(crate) use self::interruptions::INTERRUPTION_NS;
pub(crate) use self::latencies::for_each_sample;
use self::requests::Load;
pub(crate) use self::surge::SurgeOutcome;
use crate::files::contents::{Contents, ReportError, open_as_stored};
use crate::files::recording::Reading;
use crate::files::run::RunFolder;
use crate::files::test_file::TestFile;
use crate::history::long::Operations;
pub use crate::verdict::figures::{Figure, Measurement, Metric, NEIGHBOUR_GROUPS, Performance, Scope, Unit};
use crate::verdict::figures::{NOISY, QUIET, SURVIVOR};

/// The figures of a run's main phase, or without `test` those of a whole bare history. `None` if no load ran, or the
/// history has no times.
#[must_use]
pub fn measure(
    operations: &[Operation<'_>],
    test: Option<&TestFile>,
    plan: Option<&Plan>,
) -> Option<Performance> {
    measure_all(Operations::Short(operations), test, plan)
}

pub(crate) fn measure_all(
    operations: Operations<'_>,
    test: Option<&TestFile>,
    plan: Option<&Plan>,
) -> Option<Performance> {
    let load = Load::of(operations, test, plan)?;
    let mut performance = with_noise(&load, test, &load.period);
    if let Some((tables, plan)) = test.and_then(|test| test.neighbours.as_ref()).zip(plan) {
        neighbours::add_survivor(&mut performance, operations, &load, tables, plan);
    }
    Some(performance)
}

/// For each `surge` fault of a run, whether the rate of served requests recovered after it. Empty if no load ran.
pub(crate) fn surge_outcomes(operations: Operations<'_>, test: &TestFile, plan: &Plan) -> Vec<SurgeOutcome> {
    let has_surges = plan.faults.iter().any(|fault| fault.fault == surge::SURGE);
    let load = has_surges.then(|| Load::of(operations, Some(test), Some(plan))).flatten();
    load.map(|load| surge::surge_outcomes(&load, test, plan)).unwrap_or_default()
}

/// The figures of a recorded run in `count` consecutive periods of equal length, computed from its history. A count of 1
/// gives those of the whole run, even if its `results.json` has none. Empty if no load ran.
///
/// # Errors
/// [`ReportError`] when the history cannot be read.
pub fn slices(run: &RunFolder, count: usize) -> Result<Vec<Performance>, ReportError> {
    open_as_stored(run, Reading::default(), |contents| {
        let Some(load) = Load::of(contents.all_operations(), contents.test.as_ref(), contents.plan.as_ref())
        else {
            return Ok(Vec::new());
        };
        Ok(periods(&load, count).map(|period| measure::period(&load, period)).collect())
    })
}

/// Divides the load into `count` consecutive periods of equal length, and returns each period, in ns on the report's time axis,
/// with its figures. They include those of the workload `noisy-neighbour`. Empty if no load ran.
pub(crate) fn over_time(contents: &Contents<'_>, count: usize) -> Vec<(Range<u64>, Performance)> {
    let test = contents.test.as_ref();
    let Some(load) = Load::of(contents.all_operations(), test, contents.plan.as_ref()) else {
        return Vec::new();
    };
    periods(&load, count)
        .map(|period| (on_axis(contents, &period), with_noise(&load, test, &period)))
        .collect()
}

/// The periods in which no request was served, in ns on the report's time axis. `None` if no load ran, or its history is not read.
pub(crate) fn interruptions(contents: &Contents<'_>) -> Option<Vec<Range<u64>>> {
    let load = Load::of(contents.all_operations(), contents.test.as_ref(), contents.plan.as_ref())?;
    let periods = (load.sent.count() > 0).then(|| interruptions::interruptions(&load))?;
    Some(periods.iter().map(|period| on_axis(contents, period)).collect())
}

/// A long history's requests still have their original times. Only the events in memory are relative to `origin_ns`.
fn on_axis(contents: &Contents<'_>, period: &Range<u64>) -> Range<u64> {
    let shift = |ns: u64| contents.long().map_or(ns, |_| ns.saturating_sub(contents.origin_ns));
    shift(period.start)..shift(period.end)
}

/// The figures of a period, given in ns. For the workload `noisy-neighbour` they include those of its quiet and noisy tables.
fn with_noise(load: &Load<'_>, test: Option<&TestFile>, period: &Range<u64>) -> Performance {
    let mut performance = measure::period(load, period.clone());
    if let Some(tables) = test.and_then(|test| test.neighbours.as_ref()) {
        neighbours::add_noise(&mut performance, load, tables, period);
    }
    performance
}

fn periods(load: &Load<'_>, count: usize) -> impl Iterator<Item = Range<u64>> {
    let length = u128::from(load.period.end - load.period.start);
    let edge = move |nth: usize| load.period.start + (length * nth as u128 / count as u128) as u64;
    (0..count).map(move |nth| edge(nth)..edge(nth + 1))
}

/// The figures that a report shows: the stored ones, or else computed from the history.
pub(crate) fn shown<'c>(contents: &'c Contents<'_>) -> Option<Cow<'c, Performance>> {
    let stored = contents.results.as_ref().and_then(|results| results.performance.as_ref());
    let measured = || measure_all(contents.all_operations(), contents.test.as_ref(), contents.plan.as_ref());
    stored.map(Cow::Borrowed).or_else(|| measured().map(Cow::Owned))
}

/// The main figures as pairs of a label and a line such as `p50 1.20 ms, p99 8.00 ms, throughput 950/s, availability 100 %`. A
/// run with faults has one pair for the time outside them and one for the time during them. Pairs for the quiet table, the noisy
/// table and surviving cells follow if those were measured.
#[must_use]
pub(crate) fn headlines(performance: &Performance) -> Vec<(&'static str, String)> {
    use Metric::{Availability, Goodput, P50, P99, Slowdown, Throughput};

    let scopes: &[_] = match performance.faults_ns {
        0 => &[("performance", Scope::Overall)],
        _ => &[("outside faults", Scope::Healthy), ("during faults", Scope::Faults)],
    };
    let line = |name: &'static str, group: Option<&str>, scope, metrics: &[Metric]| {
        let parts = metrics.iter().filter_map(|&metric| {
            let measured = performance.get(&Figure::new(group, scope, metric))?;
            Some(format!("{} {}", metric.name(), metric.unit().format(measured.value)))
        });
        (name, parts.collect::<Vec<_>>().join(", "))
    };
    let main =
        scopes.iter().map(|&(name, scope)| line(name, None, scope, &[P50, P99, Throughput, Availability]));
    let neighbours = [
        line("quiet table during the noise", Some(QUIET), Scope::Overall, &[Goodput, Slowdown, P99]),
        line("noisy table during the noise", Some(NOISY), Scope::Overall, &[Throughput, Availability]),
        line("surviving cells", Some(SURVIVOR), Scope::Overall, &[Availability]),
    ];
    main.chain(neighbours).filter(|(_, text)| !text.is_empty()).collect()
}
