//! Measures the sensitivity of a run that passed: the fraction of anomalies that its checks detect when these are
//! inserted into copies of its history. A run whose sensitivity is too low is vacuous.
//!
//! Measuring costs about as much as checking, so it comes last, and a run that fails is not measured. If a run passed
//! because its findings are allowed, the measurement disregards those findings.
//!
//! The checks share the time that is left for the end of the run ([`super::Pace`]). Time that one does not use goes to the next.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Instant;

use growler_checker::anomaly::{FRACTURED_READ, LOST_UPDATE, LOST_WRITE, STALE_READ};
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::evaluation::Plan;
use growler_checker::evaluation::batches::{Batch, Divisibility, Storage};
use growler_checker::finding::Finding;
use growler_checker::history::paired::with_write_only_periods;
use growler_checker::history::{Event, History, pair};
use growler_checker::sensitivity::ending::without_end;
use growler_checker::sensitivity::{AMID_WRITES, Sensitivity, SensitivityPlan};
use growler_checker::transactions::{self, Isolation, Level, Phenomenon, Within};
use growler_checker::verdict::{Anomaly, Check};
use growler_results::RecordedRun;
use growler_results::judge::Checked;
use growler_results::verdict::{Results, Verdict};

use super::loaded::Loaded;
use super::time_budget::stopped_after;

/// Whether to measure the run's sensitivity: it passes so far, no finding is excused by a baseline (a file of known defects),
/// `--expect` names no anomaly, and growler's own tests have not turned the measurement off.
pub(crate) fn matters(checked: &Checked, run: &RecordedRun, results: &Results) -> bool {
    let passed = results.verdict == Verdict::Pass && !results.findings.iter().any(Finding::passes_baseline);
    passed && checked.expectations.expect.is_empty() && !is_skipped_for_tests(checked, run)
}

/// Whether to skip the measurement because growler's own tests set `GROWLER_TEST_SKIP_SENSITIVITY`. False if the measurement
/// could change the verdict.
fn is_skipped_for_tests(checked: &Checked, run: &RecordedRun) -> bool {
    let has_minimum = run.end.coverage.min_sensitivity > 0.0;
    // A run is also vacuous if it allows every anomaly that it could detect.
    let can_decide = has_minimum || !checked.expectations.allow.is_empty();
    !can_decide && std::env::var_os("GROWLER_TEST_SKIP_SENSITIVITY").is_some()
}

/// Measures the sensitivity of each check of `plan`, by name, until the time `until`. `found` holds each check's anomalies in the
/// unchanged history. Of a history too long for memory, only one batch of keys is used if all checks treat keys independently.
///
/// `long_lags` are the times during which the workers sent only writes.
pub(crate) fn measure_loaded(
    plan: &Plan,
    loaded: Loaded,
    mut found: BTreeMap<String, Vec<Anomaly>>,
    long_lags: Vec<Range<u64>>,
    seed: u64,
    until: Instant,
) -> Result<BTreeMap<String, Sensitivity>, String> {
    let Some(long) = loaded.long() else {
        // The loaded history has cached indexes, which a copy lacks.
        let copy = (!long_lags.is_empty()).then(|| with_write_only_periods(loaded.history, long_lags));
        return Ok(measure(&plan.checks, copy.as_ref().unwrap_or(loaded.history), &found, seed, until));
    };
    let is_divisible =
        Divisibility::of(&plan.checks, &plan.model, Some(loaded.history.events())) == Divisibility::Full;
    let batches = if is_divisible { long.batches().unwrap_or_default() } else { &[] };
    let events = load_measured(long, batches, plan, loaded.history)?;
    let history = History::new(&events).map_err(|error| error.to_string())?;
    let history = with_write_only_periods(&history, long_lags);

    let is_loaded = |index: &u64| events.binary_search_by_key(index, |event| event.index).is_ok();
    found.values_mut().for_each(|all| all.retain(|anomaly| anomaly.ops.iter().all(is_loaded)));
    Ok(measure(&plan.checks, &history, &found, seed, until))
}

/// Loads the events of the largest batch (a group of a long history's keys) that has operations at the end of the load, since a
/// run may lose its sensitivity there. `sample` is a sample of the whole history, which shows when that end was. Falls back to
/// the largest batch, or without batches to all events.
fn load_measured(
    storage: &dyn Storage,
    batches: &[Batch],
    plan: &Plan,
    sample: &History<'_>,
) -> Result<Vec<Event>, String> {
    let mut by_size: Vec<&Batch> = batches.iter().collect();
    by_size.index_sort_by_key(|batch| Reverse(batch.bytes));

    for &batch in &by_size {
        let events = storage.load(Some(batch), u64::MAX)?;
        let operations = pair(&events).map_err(|error| error.to_string())?;
        if plan.reaches_end_of_load(sample.operations(), &operations) {
            return Ok(events);
        }
    }
    storage.load(by_size.first().copied(), u64::MAX)
}

/// The sensitivity of each check that has mutations to try. `found` holds what each check found in the unchanged
/// history. The measurement stops at `until`.
fn measure(
    checks: &[Box<dyn Check>],
    history: &History<'_>,
    found: &BTreeMap<String, Vec<Anomaly>>,
    seed: u64,
    until: Instant,
) -> BTreeMap<String, Sensitivity> {
    let mut measured = BTreeMap::new();
    for (done, check) in checks.iter().enumerate() {
        let left = until.saturating_duration_since(Instant::now());
        let time = left / u32::try_from(checks.len() - done).unwrap_or(u32::MAX);
        let sensitivity = stopped_after(time, |stop| {
            let found = found.get(check.name()).map_or(&[][..], Vec::as_slice);
            let plan = SensitivityPlan { found, stop: Some(stop), ..SensitivityPlan::new(seed) };
            check.sensitivity(history, &plan)
        });
        measured.extend(sensitivity.map(|sensitivity| (check.name().to_owned(), sensitivity)));
    }
    measured
}

/// If the consistency model `promise` is an isolation level for the data model `model`, removes from `measured` the kinds of
/// inserted anomaly that it allows: a check is right to accept those histories.
pub(crate) fn drop_allowed(measured: &mut BTreeMap<String, Sensitivity>, model: &str, promise: &str) {
    let Some(level) = Isolation::of(model, promise).and(transactions::find(promise)) else { return };
    for sensitivity in measured.values_mut() {
        sensitivity.kinds.retain(|kind, _| forbids(level, kind));
    }
}

fn forbids(level: &Level, kind: &str) -> bool {
    match without_end(kind.strip_suffix(AMID_WRITES).unwrap_or(kind)) {
        // Without real-time order, the reader may simply be serialized before the write that it missed.
        LOST_WRITE | STALE_READ | "check-ignored" => {
            level.forbids >= Phenomenon::Single && matches!(level.within, Within::Items | Within::RealTime)
        }
        LOST_UPDATE => level.forbids >= Phenomenon::Single,
        FRACTURED_READ => level.forbids >= Phenomenon::FracturedRead,
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_is_measured_by_what_it_forbids() {
        let kinds = [STALE_READ, LOST_UPDATE, FRACTURED_READ, "duplicate-element"];
        for (name, allowed) in [
            ("strict-serializable", 0),
            ("dynamodb-region", 0),
            ("serializable", 1),
            ("read-atomic", 2),
            ("strong-read-committed", 3),
        ] {
            let level = transactions::find(name).unwrap();
            assert_eq!(
                kinds.map(|kind| forbids(level, kind)),
                [0, 1, 2, 3].map(|at| at >= allowed),
                "{name}"
            );
        }
    }
}
