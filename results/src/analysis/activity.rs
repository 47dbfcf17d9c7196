//! The data for a report's charts and tables. It covers all operations, even if the report has only an excerpt in memory.

use std::collections::BTreeMap;

use growler_checker::collections::histogram::Histogram;
use growler_plan::Plan;

use super::availability::{Availability, AvailabilitySum, availability};
use crate::files::contents::Contents;
use crate::history::expected_rejections::ExpectedRejections;
use crate::series::{FunctionCounts, Series, SeriesSum, bucket_for, count_by_function, series};

/// A run's operations, summarized over time, by node and partition, and by function.
pub(crate) struct Activity {
    pub(crate) series: Series,
    pub(crate) availability: Availability,
    /// The counts for each function, without latencies.
    pub(crate) functions: BTreeMap<String, FunctionCounts>,
}

impl Activity {
    /// Summarizes a run of length `run_ns`. `disturbed` has the periods of faults and recoveries, in ns since the run began. The
    /// availability ignores clients that were deliberately pinned to one node.
    pub(crate) fn of(contents: &Contents<'_>, disturbed: &[(u64, u64)], run_ns: u64) -> Self {
        let expected = contents.test.as_ref().map(|test| ExpectedRejections::of(test, &Plan::default()));
        let expected = expected.unwrap_or_default();

        let mut functions = BTreeMap::new();
        let Some(long) = contents.long() else {
            count_by_function(&mut functions, contents.operations);
            return Self {
                series: series(contents.operations, bucket_for(run_ns), run_ns),
                availability: availability(
                    &expected.without_deliberate(contents.operations),
                    disturbed,
                    run_ns,
                ),
                functions,
            };
        };

        let mut series = SeriesSum::new(bucket_for(run_ns), run_ns, Histogram::coarse());
        let mut availability = AvailabilitySum::new(contents.operations, disturbed, run_ns);
        long.scan_from(contents.origin_ns, &mut |chunk| {
            series.add(chunk.operations());
            availability.add(&expected.without_deliberate(chunk.operations()));
            count_by_function(&mut functions, chunk.operations());
        });
        Self { series: series.finish(), availability: availability.finish(), functions }
    }
}
