//! How often an anomaly showed, and whether a run shows it so much more often than its baseline that chance cannot explain it.
//!
//! Findings cluster: one failover can lose hundreds of writes. So the findings of one *period* count as one *incident*. A period is
//! a fault, with those that overlap it and the recovery, or a tenth of a second without one.
//!
//! A finding counts with the period of its origin, such as the write that was lost. One crash can lose the writes of every period, and
//! those losses could hide a new bug that needs no fault. So a third part counts only the findings that had shown before the next fault.
//!
//! A rise in one part fails the gate only if it has all of these:
//!
//! - It is large: `FACTOR` times the findings for each operation.
//! - It is significant. If the system is unchanged, each incident is as likely to be in the run as its share of the operations
//!   says, and so is each of the largest incidents. One of these two tests must give a probability below `CHANCE_MAX`.
//! - It lasts: the middle half of its incidents spans a quarter of the load with faults, or of that without, so that one burst is not enough.

use std::collections::BTreeMap;
use std::iter::repeat_n;
use std::ops::Range;

use growler_checker::Evaluation;
use growler_checker::finding::{Finding, Origin, Severity};
use growler_checker::history::Outcome;
use growler_checker::verdict::stats::Stats;
use growler_plan::{Plan, TOLD};
use serde::{Deserialize, Serialize};
use statrs::distribution::{Binomial, DiscreteCDF};

use super::spans::{Spans, is_load};
use crate::history::long::Operations;
use crate::text::words::{count, counted};

const FACTOR: f64 = 10.0;
const CHANCE_MAX: f64 = 0.001;

/// The length of a period without faults. A fault's period begins this much early, since it can undo the last writes before it.
const SLOT_NS: u64 = 100_000_000;

/// A fault takes effect before it is confirmed, on a busy machine by up to this long. Any longer delay is a wait for its moment.
const CONFIRMATION_NS: u64 = 1_000_000_000;

/// How long after a fault its period lasts, unless the next one begins.
const RECOVERY_NS: u64 = 1_000_000_000;

/// How often an anomaly showed in one run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Frequency {
    /// While no fault was active.
    pub without_faults: Tally,
    /// While some fault was.
    pub with_faults: Tally,
    /// Those of `without_faults` that had shown before the next fault began.
    pub between_faults: Tally,
}

/// How a message describes each part of a [`Frequency`].
const PARTS: [&str; 3] = ["without faults", "under faults", "between faults"];

/// The findings in one part of a run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Tally {
    /// The number of findings. A loss counts once for each element, and the number is an estimate if not all were dated.
    pub findings: u64,
    /// The number of operations that succeeded, without final reads.
    pub operations: u64,
    /// The number of faults that had a finding, or without faults, of tenths of a second.
    pub incidents: u64,
    /// The most findings of one incident.
    pub largest: u64,
}

/// When the anomalies of a run showed.
#[derive(Debug, Clone, Default)]
pub struct Occurrences(BTreeMap<String, [Part; 3]>);

/// The findings of one anomaly in one part of a run.
#[derive(Debug, Clone, Default)]
struct Part {
    /// Includes its share of the findings that were only counted.
    findings: u64,
    operations: u64,
    /// The number of findings of each incident, by the start of its period.
    incidents: BTreeMap<u64, u64>,
    is_lasting: bool,
}

impl Occurrences {
    /// Finds when the anomalies of `evaluation` showed. It reads the operations only if there are findings.
    #[must_use]
    pub fn of(evaluation: &Evaluation, operations: Operations<'_>, plan: &Plan) -> Self {
        let dated = dated(evaluation);
        if dated.is_empty() {
            return Self::default();
        }
        let faults = fault_periods(plan);
        let mut spans = Spans::new(dated.values().flat_map(|dated| &dated.origins));
        let (mut served, mut samples) = ([0_u64; 2], [Vec::new(), Vec::new()]);
        operations.each_chunk(&mut |chunk| {
            for op in chunk {
                spans.add(op);
                if op.outcome() == Outcome::Ok && is_load(op) {
                    let part = usize::from(period(&faults, op.start_ns()).0);
                    served[part] += 1;
                    samples[part].extend(served[part].is_multiple_of(SAMPLE_EVERY).then(|| op.start_ns()));
                }
            }
        });
        samples.iter_mut().for_each(|sample| sample.sort_unstable());

        let parts = |(name, dated): (&str, Dated)| {
            let times = Vec::from_iter(dated.origins.iter().filter_map(|origin| spans.of(*origin)));
            let total = dated.total(count_of(name, evaluation));
            (name.to_owned(), Part::all(&times, total, served, &faults, &samples))
        };
        Self(dated.into_iter().map(parts).collect())
    }

    /// What a baseline records of the anomaly `name`. `None` if its findings cite no operations.
    pub(crate) fn frequency(&self, name: &str) -> Option<Frequency> {
        Some(Frequency::of(self.0.get(name)?.each_ref().map(Part::tally)))
    }

    /// A description of the rise, if the anomaly `name` has become more frequent than `recorded`.
    pub(crate) fn rise(&self, name: &str, recorded: &Frequency) -> Option<String> {
        let mut parts = self.0.get(name)?.iter().zip(recorded.parts()).zip(PARTS);
        let ((now, before), when) = parts.find(|((now, before), _)| now.exceeds(before))?;
        Some(format!(
            "{} in {} {when}, up from {} in {}",
            count(now.findings),
            counted(now.operations, "operation"),
            count(before.findings),
            count(before.operations)
        ))
    }
}

/// The start of one in so many operations is kept, to tell how much of the load lies between two findings.
const SAMPLE_EVERY: u64 = 10;

impl Part {
    /// The parts of an anomaly with `total` findings, of which some arose within `times`. `served` counts the operations without
    /// and with faults, and `samples` has some of their starts, in order.
    fn all(
        times: &[Range<u64>],
        total: u64,
        served: [u64; 2],
        faults: &[Range<u64>],
        samples: &[Vec<u64>; 2],
    ) -> [Self; 3] {
        const LOAD_OF_PART: [usize; 3] = [0, 1, 0];
        let mut parts = LOAD_OF_PART.map(|load| Self { operations: served[load], ..Self::default() });
        for time in times {
            let (has_fault, start) = period(faults, time.start);
            *parts[usize::from(has_fault)].incidents.entry(start).or_default() += 1;
            if next_period(faults, time.start).is_none_or(|fault| fault.start > time.end.max(time.start)) {
                *parts[2].incidents.entry(start).or_default() += 1;
            }
        }
        for (part, load) in parts.iter_mut().zip(LOAD_OF_PART.map(|load| &samples[load])) {
            let known: u64 = part.incidents.values().sum();
            part.findings = (u128::from(known) * u128::from(total) / times.len().max(1) as u128) as u64;

            let starts = Vec::from_iter(part.incidents.keys());
            let position = |nth: usize| load.partition_point(|start| Some(&start) < starts.get(nth));
            let span = position(starts.len() * 3 / 4) - position(starts.len() / 4);
            // The findings that were only counted may have continued for as long again, in proportion.
            part.is_lasting =
                4 * span as u128 * u128::from(total) >= load.len() as u128 * times.len() as u128;
        }
        parts
    }

    fn tally(&self) -> Tally {
        let largest = self.incidents.values().copied().max().unwrap_or(0);
        Tally {
            findings: self.findings,
            operations: self.operations,
            incidents: self.incidents.len() as u64,
            largest,
        }
    }

    fn exceeds(&self, before: &Tally) -> bool {
        let now = self.tally();
        let share = now.operations as f64 / (now.operations as f64 + before.operations as f64);
        let larger = self.incidents.values().filter(|findings| **findings > before.largest).count() as u64;
        let chance = chance(now.incidents, before.incidents, share).min(chance(larger, 0, share));

        // At least one, so that no rate is infinitely above that of a baseline without findings.
        let usual = before.findings.max(1) as f64 / before.operations as f64;
        self.is_lasting && now.rate() >= FACTOR * usual && chance < CHANCE_MAX
    }
}

impl Tally {
    fn rate(&self) -> f64 {
        self.findings as f64 / self.operations.max(1) as f64
    }

    /// The one with the higher rate, or else with more operations.
    fn or_higher(self, other: Self) -> Self {
        if (other.rate(), other.operations) > (self.rate(), self.operations) { other } else { self }
    }
}

impl Frequency {
    fn of([without_faults, with_faults, between_faults]: [Tally; 3]) -> Self {
        Self { without_faults, with_faults, between_faults }
    }

    fn parts(&self) -> [Tally; 3] {
        [self.without_faults, self.with_faults, self.between_faults]
    }

    /// Whether it has operations in each part in which a `later` run has findings, so that their rates can be compared.
    pub(super) fn covers(&self, later: &Self) -> bool {
        self.parts().iter().zip(later.parts()).all(|(before, now)| before.operations > 0 || now.findings == 0)
    }

    /// The higher of two runs' rates, for each part. A gate must accept every run that was recorded.
    pub(super) fn or_higher(self, other: Self) -> Self {
        Self::of(std::array::from_fn(|part| self.parts()[part].or_higher(other.parts()[part])))
    }
}

/// The probability that at least `here` of `here + there` events fall on a side that gets each with the probability `share`.
fn chance(here: u64, there: u64, share: f64) -> f64 {
    let distribution = Binomial::new(share, here.saturating_add(there)).ok();
    distribution.zip(here.checked_sub(1)).map_or(1.0, |(distribution, fewer)| distribution.sf(fewer))
}

/// The findings of one name whose origins a report knows.
#[derive(Default)]
struct Dated {
    findings: u64,
    /// One for each finding, or for each element that it lost.
    origins: Vec<Origin>,
}

impl Dated {
    fn add(&mut self, origins: impl Iterator<Item = Origin>, weight: usize) {
        for origin in origins {
            self.findings += 1;
            self.origins.extend(repeat_n(origin, weight));
        }
    }

    /// How many origins there would be if all `counted` findings were dated.
    fn total(&self, counted: u64) -> u64 {
        self.origins.len() as u64 * counted.max(self.findings) / self.findings
    }
}

/// By name, the dated findings of the check that has the most. None is empty.
fn dated(evaluation: &Evaluation) -> BTreeMap<&str, Dated> {
    let mut most: BTreeMap<&str, Dated> = BTreeMap::new();
    for report in evaluation.reports.values() {
        let mut found: BTreeMap<&str, Dated> = BTreeMap::new();
        for (name, origins) in report.unlisted_origins.iter() {
            found.entry(name).or_default().add(origins.iter().copied(), 1);
        }
        for finding in &report.findings {
            found.entry(finding.name()).or_default().add(finding.origins(), weight(finding));
        }
        found.retain(|name, dated| dated.origins.len() > most.get(name).map_or(0, |most| most.origins.len()));
        most.append(&mut found);
    }
    most
}

/// A loss counts once for each element that its read lacks. A stale read counts once, because what it lacks depends on the load.
fn weight(finding: &Finding) -> usize {
    let parts = finding.anomaly.dropped.first().map_or(0, |dropped| dropped.about.len());
    if Severity::of(finding.name()) == Severity::Lost { parts.max(1) } else { 1 }
}

/// The most findings that one check counted under this name, apart from those that were dated under a more specific one.
fn count_of(name: &str, evaluation: &Evaluation) -> u64 {
    let counts = evaluation.reports.values().filter_map(|report| {
        Some(report.stats.count_of_anomaly(name)?.saturating_sub(report.unlisted_origins.renamed(name)))
    });
    counts.max().unwrap_or(0)
}

/// The periods of the faults, in order. Those that overlap are one.
fn fault_periods(plan: &Plan) -> Vec<Range<u64>> {
    let faults = plan.faults.iter().filter(|fault| fault.fault != TOLD);
    let mut windows = Vec::from_iter(faults.filter_map(|fault| {
        let (confirmed, healed) = fault.window(u64::MAX)?;
        let ordered = fault.planned.map_or(confirmed, |[start, _]| start);
        Some((ordered.clamp(confirmed.saturating_sub(CONFIRMATION_NS), confirmed), healed))
    }));
    windows.sort_unstable();

    let mut periods: Vec<Range<u64>> = Vec::new();
    for (from, to) in windows.into_iter().map(|(from, to)| (from.saturating_sub(SLOT_NS), to)) {
        match periods.last_mut() {
            Some(last) if from <= last.end => last.end = last.end.max(to),
            _ => periods.push(from..to),
        }
    }
    let mut next = u64::MAX;
    for period in periods.iter_mut().rev() {
        (period.end, next) = (period.end.saturating_add(RECOVERY_NS).min(next), period.start);
    }
    periods
}

/// The first of the faults' periods that ends after this time.
fn next_period(faults: &[Range<u64>], ns: u64) -> Option<&Range<u64>> {
    faults.get(faults.partition_point(|fault| fault.end <= ns))
}

/// Whether the period that contains this time has a fault, and when it starts.
fn period(faults: &[Range<u64>], ns: u64) -> (bool, u64) {
    match next_period(faults, ns).filter(|fault| fault.contains(&ns)) {
        Some(fault) => (true, fault.start),
        None => (false, ns - ns % SLOT_NS),
    }
}

#[cfg(test)]
mod tests {
    use growler_plan::FaultEntry;
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    const SECOND: u64 = 1_000_000_000;

    /// Findings that arose within these times, in 30 s with 200 operations a second. Every third second has a fault.
    fn run_with(times: &[Range<u64>]) -> Occurrences {
        let faults = Vec::from_iter((0..10).map(|nth| (3 * nth + 2) * SECOND..(3 * nth + 3) * SECOND));
        let load = (0..600).map(|nth| nth * SECOND / 20).partition(|ns| !period(&faults, *ns).0);
        let parts = Part::all(times, times.len() as u64, [4_000, 2_000], &faults, &load.into());
        Occurrences([("a".to_owned(), parts)].into())
    }

    fn run(times: &[u64]) -> Occurrences {
        run_with(&Vec::from_iter(times.iter().map(|time| *time..*time)))
    }

    fn has_risen(before: &[u64], now: &[u64]) -> bool {
        run(now).rise("a", &run(before).frequency("a").unwrap()).is_some()
    }

    fn spread(count: u64, from: u64, to: u64) -> Vec<u64> {
        (0..count).map(|nth| from + nth * (to - from) / count).collect()
    }

    fn in_each_fault(count: u64) -> Vec<u64> {
        (0..10).flat_map(|nth| vec![(3 * nth + 2) * SECOND; count as usize]).collect()
    }

    #[test]
    fn only_a_large_and_lasting_rise_counts() {
        let all = |count| spread(count, 0, 30 * SECOND);
        for (what, before, now, expected) in [
            ("one becomes hundreds", vec![SECOND], all(265), true),
            ("one becomes a few", vec![SECOND], all(12), false),
            ("five times as many", all(100), all(500), false),
            ("fewer", all(500), all(5), false),
            ("one large fault", vec![2 * SECOND], vec![5 * SECOND; 900], false),
            ("one burst without a fault", vec![SECOND], spread(900, 3 * SECOND, 5 * SECOND), false),
            (
                "a burst and a stray",
                vec![SECOND],
                [spread(900, 3 * SECOND, 5 * SECOND), vec![28 * SECOND]].concat(),
                false,
            ),
            ("every fault loses far more", in_each_fault(2), in_each_fault(60), true),
            ("losses without faults are added", in_each_fault(2), [in_each_fault(2), all(90)].concat(), true),
        ] {
            assert_eq!(has_risen(&before, &now), expected, "{what}");
        }
    }

    #[test]
    fn the_period_of_a_fault_begins_before_its_confirmation() {
        let tenth = SECOND / 10;
        for (what, ordered, expected) in
            [("at once", 60, 59), ("confirmed late", 54, 53), ("waited for its moment", 20, 49)]
        {
            let fault = FaultEntry {
                planned: Some([ordered * tenth, 7 * SECOND]),
                actual: Some((6 * SECOND, Some(7 * SECOND))),
                ..FaultEntry::default()
            };
            let periods = fault_periods(&Plan { faults: vec![fault], ..Plan::default() });
            assert_eq!(period(&periods, 6 * SECOND), (true, expected * tenth), "{what}");
        }
    }

    #[test]
    fn a_crash_that_loses_old_data_neither_hides_nor_is_hidden() {
        let lost = |times: Vec<u64>, delay| Vec::from_iter(times.into_iter().map(|time| time..time + delay));
        let few = lost(in_each_fault(2), 0);
        let wiped = lost(spread(900, 0, 29 * SECOND), 3 * SECOND);
        let dropped = lost(spread(900, 0, 29 * SECOND), SECOND / 100);
        for (what, before, now, expected) in [
            ("crashes now lose everything", &few, &wiped, true),
            ("they always did", &wiped, &wiped, false),
            ("as many writes are now dropped at once", &wiped, &dropped, true),
            ("they always were", &dropped, &dropped, false),
        ] {
            let rise = run_with(now).rise("a", &run_with(before).frequency("a").unwrap());
            assert_eq!(rise.is_some(), expected, "{what}");
        }
    }

    #[test]
    fn an_unchanged_system_with_clusters_of_any_size_rarely_rises() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut draw = |clusters: f64| {
            let mut times = Vec::new();
            for start in spread(300, 0, 30 * SECOND) {
                if rng.random_bool(clusters / 300.0) {
                    // Half of the clusters have one finding, and one in a hundred has a hundred or more.
                    let size = (1.0 / rng.random_range(0.002..1.0)) as usize;
                    times.extend(repeat_n(start, size));
                }
            }
            times
        };
        for clusters in [1.0, 5.0, 12.0, 100.0] {
            let pairs = std::iter::repeat_with(|| (draw(clusters), draw(clusters)));
            let known = pairs.filter(|(before, _)| !before.is_empty()).take(1_000);
            let alarms = known.filter(|(before, now)| has_risen(before, now)).count();
            assert!(alarms <= 3, "{alarms} alarms with {clusters} clusters in a run");
        }
    }
}
