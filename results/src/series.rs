//! Rates, latencies and counts of a history. They depend only on the operations.

use std::collections::BTreeMap;

use growler_checker::collections::histogram::Histogram;
use growler_checker::history::{Event, Operation, Outcome};

/// The most distinct errors that are counted per function. Further ones count as `OTHER_ERRORS`, because errors that name their
/// request never repeat.
pub(crate) const ERRORS_MAX: usize = 10_000;
pub(crate) const OTHER_ERRORS: &str = "other errors";

/// Outcomes and latencies in time buckets of equal length.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Series {
    /// The length of a bucket, ns.
    pub bucket_ns: u64,
    /// The buckets, from the start of the run.
    pub buckets: Vec<Bucket>,
}

/// The operations that completed in one bucket.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Bucket {
    /// The number that succeeded.
    pub ok: u64,
    /// The number that definitely failed.
    pub fail: u64,
    /// The number that are indeterminate.
    pub info: u64,
    /// The latency of the served operations: those that succeeded or whose condition was false. `None` if there were none.
    pub latency: Option<Latency>,
}

/// Exact quantiles of a set of latencies, ns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Latency {
    /// The median.
    pub p50_ns: u64,
    /// The 99th percentile.
    pub p99_ns: u64,
    /// The maximum.
    pub max_ns: u64,
}

impl Latency {
    /// Sorts the latencies and returns their quantiles. `None` if there are none.
    #[must_use]
    pub fn of(latencies_ns: &mut [u64]) -> Option<Self> {
        latencies_ns.sort_unstable();
        let rank = |permille| percentile(latencies_ns, permille);
        Some(Self { p50_ns: rank(500)?, p99_ns: rank(990)?, max_ns: rank(1000)? })
    }
}

/// The nearest-rank percentile of `sorted`, with `permille` in thousandths: 990 gives p99. `None` if `sorted` is empty.
pub(crate) fn percentile(sorted: &[u64], permille: u64) -> Option<u64> {
    let rank = (sorted.len() as u64 * permille).div_ceil(1000).max(1);
    sorted.get(rank as usize - 1).copied()
}

/// The shortest round bucket length, in nanoseconds and at least 100 ms, that gives a run of `run_ns` at most 300
/// buckets. Beyond 10 minutes the length is not rounded.
#[must_use]
pub(crate) fn bucket_for(run_ns: u64) -> u64 {
    const MS: u64 = 1_000_000;
    let lengths = [100, 200, 500, 1_000, 2_000, 5_000, 10_000, 30_000, 60_000, 300_000, 600_000];
    let fits = lengths.into_iter().find(|ms| run_ns.div_ceil(ms * MS) <= 300);
    fits.map_or_else(|| run_ns.div_ceil(300), |ms| ms * MS)
}

/// Counts outcomes and measures latency in buckets of `bucket_ns` over a run of `run_ns`, by completion time. Operations
/// that never completed are left out, and those that completed after the run count in the last bucket.
#[must_use]
pub fn series(operations: &[Operation<'_>], bucket_ns: u64, run_ns: u64) -> Series {
    let mut sum = SeriesSum::new(bucket_ns, run_ns, Histogram::default());
    sum.add(operations);
    sum.finish()
}

/// Builds a [`Series`] from one chunk of operations at a time.
pub(crate) struct SeriesSum {
    series: Series,
    latencies: Vec<Histogram>,
}

impl SeriesSum {
    pub(crate) fn new(bucket_ns: u64, run_ns: u64, empty: Histogram) -> Self {
        let bucket_ns = bucket_ns.max(1);
        let slices = usize::try_from(run_ns.div_ceil(bucket_ns).max(1)).unwrap_or(usize::MAX);
        Self {
            series: Series { bucket_ns, buckets: vec![Bucket::default(); slices] },
            latencies: vec![empty; slices],
        }
    }

    pub(crate) fn add(&mut self, operations: &[Operation<'_>]) {
        let Self { series: Series { bucket_ns, buckets }, latencies } = self;
        for op in operations {
            let (Some(end), Some(latency)) = (op.end_ns(), op.latency_ns()) else { continue };
            let slot = usize::try_from(end / *bucket_ns).unwrap_or(usize::MAX).min(buckets.len() - 1);
            match op.outcome() {
                Outcome::Ok => buckets[slot].ok += 1,
                Outcome::Fail => buckets[slot].fail += 1,
                Outcome::Info => buckets[slot].info += 1,
            }
            if op.is_served() {
                latencies[slot].push(latency);
            }
        }
    }

    pub(crate) fn finish(mut self) -> Series {
        for (bucket, latencies) in self.series.buckets.iter_mut().zip(self.latencies) {
            let ranks = latencies.ranks();
            if let [Some(p50_ns), Some(p99_ns), Some(max_ns)] =
                [500, 990, 1000].map(|rank| ranks.percentile(rank))
            {
                bucket.latency = Some(Latency { p50_ns, p99_ns, max_ns });
            }
        }
        self.series
    }
}

/// The outcome counts, errors and latency of the operations with one `f`, such as `read`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct FunctionCounts {
    /// Invocations.
    pub ops: u64,
    /// The number that succeeded.
    pub ok: u64,
    /// The number that failed because their condition was false.
    pub condition_failed: u64,
    /// The number that definitely failed for other reasons.
    pub fail: u64,
    /// The number that are indeterminate.
    pub info: u64,
    /// The number of errors, by name.
    pub errors: BTreeMap<String, u64>,
}

/// Adds the operations' outcomes and errors to the counts in `functions`, which are keyed by `f`.
pub(crate) fn count_by_function(
    functions: &mut BTreeMap<String, FunctionCounts>,
    operations: &[Operation<'_>],
) {
    for op in operations {
        let counts = match functions.get_mut(op.f()) {
            Some(counts) => counts,
            None => functions.entry(op.f().to_owned()).or_default(),
        };
        counts.ops += 1;
        match op.outcome() {
            Outcome::Ok => counts.ok += 1,
            Outcome::Fail if op.condition_failed() => counts.condition_failed += 1,
            Outcome::Fail => counts.fail += 1,
            Outcome::Info => counts.info += 1,
        }
        if !op.is_served() {
            let name = op.completion.map_or(Some("open at the end"), Event::error_name).unwrap_or("unnamed");
            let has_room = counts.errors.len() < ERRORS_MAX || counts.errors.contains_key(name);
            *counts.errors.entry(if has_room { name } else { OTHER_ERRORS }.to_owned()).or_default() += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{Event, EventType, Process};
    use serde_json::{Value, json};

    use super::*;
    use growler_checker::history::pair;

    fn op(f: &str, from: u64, to: u64, kind: EventType, error: Option<Value>) -> [Event; 2] {
        let invoke =
            Event { time: from, ..Event::new(Process::Client(0), EventType::Invoke, f, Value::Null) };
        [invoke.clone(), Event { time: to, kind, error: error.map(Into::into), ..invoke }]
    }

    /// Gives each operation its own process, because a process cannot continue after an indeterminate operation.
    fn with_own_processes(events: Vec<Event>) -> Vec<Event> {
        let own = |(at, event): (usize, Event)| Event { process: Process::Client(at as u64 / 2), ..event };
        events.into_iter().enumerate().map(own).collect()
    }

    #[test]
    fn operations_count_where_they_end() {
        let events = [
            op("read", 0, 5, EventType::Ok, None),
            op("read", 5, 12, EventType::Ok, None),
            op("write", 12, 19, EventType::Info, Some(json!("timeout"))),
            op("write", 19, 25, EventType::Fail, Some(json!("refused"))),
        ]
        .concat();
        let events = with_own_processes(events);
        let series = series(&pair(&events).unwrap(), 10, 30);
        let latency = |ns| Some(Latency { p50_ns: ns, p99_ns: ns, max_ns: ns });
        let expected = [
            Bucket { ok: 1, latency: latency(5), ..Bucket::default() },
            Bucket { ok: 1, info: 1, latency: latency(7), ..Bucket::default() },
            Bucket { fail: 1, ..Bucket::default() },
        ];
        assert_eq!(series.buckets, expected);
    }

    #[test]
    fn quantiles_are_of_the_nearest_rank() {
        let mut latencies: Vec<u64> = (1..=200).rev().collect();
        let expected = Latency { p50_ns: 100, p99_ns: 198, max_ns: 200 };
        assert_eq!(Latency::of(&mut latencies), Some(expected));
        assert_eq!(Latency::of(&mut []), None);
    }

    #[test]
    fn slices_suit_the_run() {
        let second = 1_000_000_000;
        assert_eq!(bucket_for(30 * second), second / 10);
        assert_eq!(bucket_for(31 * second), second / 5);
        assert!((3600 * second * 1000).div_ceil(bucket_for(3600 * second * 1000)) <= 300);
    }

    #[test]
    fn functions_are_counted_by_outcome_and_error() {
        let mut events = [
            op("cas", 0, 4, EventType::Fail, Some(json!("condition-failed"))),
            op("cas", 4, 6, EventType::Info, Some(json!(["timeout", 5]))),
            op("cas", 6, 8, EventType::Ok, None),
        ]
        .concat();
        events.push(op("read", 9, 9, EventType::Ok, None)[0].clone());
        let events = with_own_processes(events);
        let mut counts = BTreeMap::new();
        count_by_function(&mut counts, &pair(&events).unwrap());
        let cas = &counts["cas"];
        assert_eq!((cas.ops, cas.ok, cas.condition_failed, cas.fail, cas.info), (3, 1, 1, 0, 1));
        assert_eq!(cas.errors, [("timeout".to_owned(), 1)].into());
        assert_eq!(counts["read"].errors, [("open at the end".to_owned(), 1)].into());
    }
}
