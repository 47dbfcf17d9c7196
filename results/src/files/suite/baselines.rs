//! How the runs of a suite differ from their baselines.
//!
//! A *baseline* is a file of known findings that a run is compared with. A *row* is one test of a suite, with a run per seed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::baseline::{Changes, Digest};
use crate::text::words::distinct;
use crate::verdict::Results;

/// How each run of a suite differs from its baseline, by the name of the run's row.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SuiteBaselines(BTreeMap<String, Vec<RunComparison>>);

/// How one workload of a run differs from its baseline.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
struct RunComparison {
    /// The run's seed.
    seed: u64,
    /// The differences.
    changes: Changes,
    /// The command that reruns one case that differs. Absent if there is no such case.
    #[serde(skip_serializing_if = "Option::is_none")]
    rerun: Option<String>,
}

impl SuiteBaselines {
    /// Records how a run compares with its baseline, replacing any earlier record. The record is removed if the run has
    /// no results or no baseline, or if the server could not run its workload.
    pub fn record(&mut self, row: &str, seed: u64, results: Option<&Results>) {
        let tested = results.filter(|results| results.limitation.is_none());
        let comparisons = tested.into_iter().flat_map(Results::of_each_workload).filter_map(|results| {
            Some(RunComparison { seed, changes: results.baseline.clone()?, rerun: results.rerun.clone() })
        });
        self.replace(row, seed, comparisons.collect());
    }

    /// Replaces the comparisons for `row` and `seed` with those in `shard`, the part of the suite that ran it.
    pub fn copy(&mut self, row: &str, seed: u64, shard: &Self) {
        let comparisons = shard.of_row(row).iter().filter(|comparison| comparison.seed == seed);
        self.replace(row, seed, comparisons.cloned().collect());
    }

    fn replace(&mut self, row: &str, seed: u64, comparisons: Vec<RunComparison>) {
        let mut runs = self.0.remove(row).unwrap_or_default();
        runs.retain(|earlier| earlier.seed != seed);
        // Parallel runs end in any order.
        let position = runs.partition_point(|other| other.seed < seed);
        runs.splice(position..position, comparisons);
        if !runs.is_empty() {
            self.0.insert(row.to_owned(), runs);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn of_row(&self, row: &str) -> &[RunComparison] {
        self.0.get(row).map_or(&[], Vec::as_slice)
    }

    /// A summary of how the runs of `rows` differ from their baseline. `None` if no run was compared, or if the runs used
    /// different baseline files.
    pub(crate) fn digest<'r>(&self, rows: impl IntoIterator<Item = &'r str>) -> Option<Digest> {
        let runs = rows.into_iter().flat_map(|row| self.of_row(row));
        let changes: Vec<Changes> = runs.map(|run| run.changes.clone()).collect();
        let is_shared = changes.windows(2).all(|pair| pair[0].file == pair[1].file);
        let all = Vec::from_iter(self.0.values().flatten().map(|run| &run.changes));
        Digest::of_part(&changes, &all).filter(|_| is_shared)
    }

    /// Lines that say how the runs of `row` differ from their baseline: a headline, then details. Empty if no run was
    /// compared, or if the runs used different baseline files.
    pub(crate) fn notes(&self, row: &str) -> Vec<String> {
        let Some(digest) = self.digest([row]) else { return Vec::new() };
        let details = digest.details();
        [vec![digest.headline], details].concat()
    }

    /// The distinct commands, at most one per run of `row`, that rerun a test case which differs from the baseline.
    pub(crate) fn reruns(&self, row: &str) -> Vec<String> {
        distinct(self.of_row(row).iter().filter_map(|run| run.rerun.as_ref()))
    }
}
