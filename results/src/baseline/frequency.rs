//! How often an anomaly showed, and whether a run shows it so much more often than its baseline that chance cannot explain it.
//!
//! Findings cluster, so the evidence is their [incidents](super::incidents). A rise, with faults or without, fails the gate only if it
//! has all of these:
//!
//! - It is large: `FACTOR` times the findings for each operation.
//! - It is significant: [`Part::chance`] is below `CHANCE_MAX`.
//! - It lasts: the middle half of its incidents spans a quarter of the load, so that one burst is not enough.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use growler_checker::Evaluation;
use growler_checker::finding::{Origin, Severity};
use growler_checker::history::Outcome;
use growler_checker::verdict::stats::Stats;
use growler_plan::Plan;
use serde::{Deserialize, Serialize};

use super::incidents::{CHANCE_MAX, FACTOR, Incident, Timeline, chance, fault_periods};
use super::spans::{Span, Spans};
use crate::history::long::Operations;
use crate::text::words::{count, counted};

/// How often an anomaly showed in one run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Frequency {
    /// The findings that no fault explains.
    pub without_faults: Tally,
    /// Those that a fault may have caused.
    pub with_faults: Tally,
}

/// How a message describes each part of a [`Frequency`].
const PARTS: [&str; 2] = ["without faults", "under faults"];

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
pub struct Occurrences(BTreeMap<String, [Part; 2]>);

/// The findings of one anomaly in one part of a run.
#[derive(Debug, Clone, Default)]
struct Part {
    /// Includes its share of the findings that have no origin.
    findings: u64,
    operations: u64,
    /// The largest first.
    incidents: Vec<Incident>,
    is_lasting: bool,
}

/// A large increase in the frequency of a known anomaly.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Rise {
    /// Whether chance cannot explain it.
    pub(super) fails: bool,
    pub(super) figures: String,
}

impl Occurrences {
    /// Finds when the anomalies of `evaluation` showed. It reads the operations only if there are findings. `final_reads_ns`
    /// is when the final reads began, since not every workload marks them.
    #[must_use]
    pub fn of(
        evaluation: &Evaluation,
        operations: Operations<'_>,
        plan: &Plan,
        final_reads_ns: Option<u64>,
    ) -> Self {
        let origins = origins(evaluation);
        if origins.is_empty() {
            return Self::default();
        }
        let mut spans = Spans::new(origins.values().flatten());
        let load_end_ns = final_reads_ns.unwrap_or(u64::MAX);
        let mut timeline = Timeline::new(fault_periods(plan), |add| {
            operations.each_chunk(&mut |chunk| {
                for op in chunk {
                    let is_load =
                        op.start_ns() < load_end_ns && !op.is_marked_final() && !op.is_provisional();
                    spans.add(op, is_load);
                    if op.outcome() == Outcome::Ok && is_load {
                        add(op.start_ns());
                    }
                }
            });
        });

        let dated = |name: &str, origins: &[Origin]| {
            Vec::from_iter(origins.iter().filter_map(|origin| spans.of(origin, weight(name, origin))))
        };
        let stale = origins.iter().filter(|(name, _)| Severity::of(name) == Severity::Stale);
        timeline.has_stale_load =
            stale.flat_map(|(name, origins)| dated(name, origins)).any(|span| span.is_shown_in_load);

        let parts = |(name, origins): (&str, Vec<Origin>)| {
            let known: u64 = origins.iter().map(|origin| origin.findings).sum();
            let scale = count_of(name, evaluation).max(known) as f64 / known as f64;
            (name.to_owned(), Part::all(&timeline, &dated(name, &origins), scale))
        };
        Self(origins.into_iter().map(parts).collect())
    }

    /// What a baseline records of the anomaly `name`. `None` if its findings cite no operations.
    pub(super) fn frequency(&self, name: &str) -> Option<Frequency> {
        Some(Frequency::of(self.0.get(name)?.each_ref().map(Part::tally)))
    }

    /// The rise, if the anomaly `name` has become far more frequent than `recorded`. One that fails the gate is preferred.
    pub(super) fn rise(&self, name: &str, recorded: &Frequency) -> Option<Rise> {
        let parts = self.0.get(name)?.iter().zip(recorded.parts()).zip(PARTS);
        let rises =
            parts.filter(|((now, before), _)| now.is_far_above(before)).map(|((now, before), when)| Rise {
                fails: now.is_lasting && now.chance(&before) < CHANCE_MAX,
                figures: format!(
                    "{} during {} {when}, up from {} during {}",
                    count(now.findings),
                    counted(now.operations, "operation"),
                    count(before.findings),
                    count(before.operations)
                ),
            });
        rises.min_by_key(|rise| !rise.fails)
    }
}

impl Part {
    /// The parts of an anomaly that has `scale` times as many findings as those with `spans`.
    fn all(timeline: &Timeline, spans: &[Span], scale: f64) -> [Self; 2] {
        let incidents = timeline.incidents(spans);
        std::array::from_fn(|part| {
            let (starts, mut incidents): (Vec<u64>, Vec<Incident>) = incidents[part].iter().unzip();
            incidents.sort_unstable_by_key(|incident| Reverse(incident.findings));
            let load = &timeline.loads[part];
            let before = |quarter: usize| {
                starts.get(starts.len() * quarter / 4).map_or(0.0, |start| load.share_before(*start))
            };
            Self {
                findings: (incidents.iter().map(|incident| incident.findings).sum::<u64>() as f64 * scale)
                    .round() as u64,
                operations: load.operations,
                incidents,
                // The findings without an origin may have continued for as long again, in proportion.
                is_lasting: (before(3) - before(1)) * scale >= 0.25,
            }
        })
    }

    fn tally(&self) -> Tally {
        Tally {
            findings: self.findings,
            operations: self.operations,
            incidents: self.incidents.len() as u64,
            largest: self.incidents.first().map_or(0, |incident| incident.findings),
        }
    }

    fn is_far_above(&self, before: &Tally) -> bool {
        // At least one, so that no rate is infinitely above that of a baseline without findings.
        let usual = before.findings.max(1) as f64 / before.operations as f64;
        self.tally().rate() >= FACTOR * usual
    }

    /// The probability that an unchanged system has so many incidents or, if that is lower, such large ones.
    ///
    /// Each incident of the two runs is as likely to be in this one as its share of the operations says, and so is each of the
    /// largest. That alone needs ten large incidents, but a run may have only two crashes. So the sizes count too, of all
    /// incidents or of those with a crash.
    fn chance(&self, before: &Tally) -> f64 {
        let share = self.operations as f64 / (self.operations as f64 + before.operations as f64);
        let larger = self.incidents.iter().filter(|incident| incident.findings > before.largest).count();

        let crashes = Vec::from_iter(self.incidents.iter().copied().filter(|incident| incident.has_crash));
        let of_sizes = chance_of_sizes(&self.incidents, before).min(chance_of_sizes(&crashes, before));

        let of_ranks = chance(larger as u64, 0, share);
        // Fisher's method gives the probability of so small a product of two probabilities.
        let product = (of_ranks * of_sizes).max(f64::MIN_POSITIVE);
        let of_both = product * (1.0 - product.ln());
        chance(self.incidents.len() as u64, before.incidents, share).min(of_ranks).min(of_both)
    }
}

/// The probability that most of these incidents, and at least two, exceed every recorded one by as much as they do.
///
/// It assumes that two incidents differ `n`-fold with a probability of at most 1/`n`, and pairs each of a majority with a recorded
/// one. A minority counts for nothing, however large, because it may be a rare accident.
fn chance_of_sizes(largest_first: &[Incident], before: &Tally) -> f64 {
    let majority = (largest_first.len() / 2 + 1).max(2);
    let of_largest = |(least, count): (&Incident, u64)| {
        (before.largest as f64 / least.findings as f64).powf(before.incidents.min(count) as f64)
    };
    largest_first.iter().zip(1..).skip(majority - 1).map(of_largest).fold(1.0, f64::min)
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
    fn of([without_faults, with_faults]: [Tally; 2]) -> Self {
        Self { without_faults, with_faults }
    }

    fn parts(&self) -> [Tally; 2] {
        [self.without_faults, self.with_faults]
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

/// By name, the origins from the check that has the most findings with one. None is empty.
fn origins(evaluation: &Evaluation) -> BTreeMap<&str, Vec<Origin>> {
    let total =
        |name: &str, origins: &[Origin]| origins.iter().map(|origin| weight(name, origin)).sum::<u64>();
    let mut most: BTreeMap<&str, Vec<Origin>> = BTreeMap::new();
    for report in evaluation.reports.values() {
        let mut found = BTreeMap::from_iter(
            report.unlisted_origins.iter().map(|(name, origins)| (name, origins.to_vec())),
        );
        for finding in &report.findings {
            found.entry(finding.name()).or_default().extend(finding.origins());
        }
        found.retain(|name, origins| {
            total(name, origins) > most.get(name).map_or(0, |most| total(name, most))
        });
        most.append(&mut found);
    }
    most
}

/// A loss counts once for each element that its read lacks. A stale read counts once, because what it lacks depends on the load.
fn weight(name: &str, origin: &Origin) -> u64 {
    origin.findings * if Severity::of(name) == Severity::Lost { origin.elements } else { 1 }
}

/// The most findings that one check counted under this name, apart from those that were dated under a more specific one.
fn count_of(name: &str, evaluation: &Evaluation) -> u64 {
    let counts = evaluation.reports.values().filter_map(|report| {
        Some(report.stats.count_of_anomaly(name)?.saturating_sub(report.unlisted_origins.renamed(name)))
    });
    counts.max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::super::incidents::tests::{SECOND, spread, timeline};
    use super::*;

    const MANY_FAULTS: [u64; 10] = [2, 5, 8, 11, 14, 17, 20, 23, 26, 29];

    /// Whether the losses `now` are a large rise from those `before`, and if so, whether it fails the gate.
    fn rise(timeline: &Timeline, before: &[Span], now: &[Span]) -> Option<bool> {
        let run = |spans| Occurrences([("a".to_owned(), Part::all(timeline, spans, 1.0))].into());
        run(now).rise("a", &run(before).frequency("a").unwrap()).map(|rise| rise.fails)
    }

    fn at(ns: u64, findings: u64) -> Span {
        Span { from_ns: ns, to_ns: ns, is_shown_in_load: true, findings }
    }

    fn at_once(count: u64, seconds: std::ops::Range<u64>) -> Vec<Span> {
        spread(count, seconds, |ns| ns)
    }

    #[test]
    fn only_a_large_and_lasting_rise_fails() {
        let (all, one) = (|count| at_once(count, 0..30), vec![at(SECOND, 1)]);
        let in_each_fault = |count| MANY_FAULTS.map(|second| at(second * SECOND, count)).to_vec();
        for (what, before, now, expected) in [
            ("one becomes hundreds", one.clone(), all(265), Some(true)),
            ("one becomes a few", one.clone(), all(12), None),
            ("five times as many", all(100), all(500), None),
            ("fewer", all(500), all(5), None),
            ("one large fault", vec![at(2 * SECOND, 1)], vec![at(5 * SECOND, 9_000)], Some(false)),
            ("one burst without a fault", one.clone(), at_once(900, 3..5), Some(false)),
            (
                "a burst and a stray",
                one,
                [at_once(900, 3..5), vec![at(28 * SECOND, 1)]].concat(),
                Some(false),
            ),
            ("every fault loses far more", in_each_fault(2), in_each_fault(60), Some(true)),
            (
                "losses without faults are added",
                in_each_fault(2),
                [in_each_fault(2), all(90)].concat(),
                Some(true),
            ),
        ] {
            assert_eq!(rise(&timeline(&MANY_FAULTS, &[]), &before, &now), expected, "{what}");
        }
    }

    #[test]
    fn crashes_that_lose_everything_fail_if_most_do() {
        // Each crash loses two writes, or if it is one of `wipes`, the 30 of each second since the last of those.
        let losses = |crashes: &[u64], wipes: &[u64]| {
            let since = [0].iter().chain(wipes);
            let wiped = since.zip(wipes).flat_map(|(&from, &to)| {
                let from = from + u64::from(from > 0);
                spread(30 * (to - from), from..to, move |_| to * SECOND + SECOND / 2)
            });
            Vec::from_iter(crashes.iter().map(|second| at(second * SECOND, 2)).chain(wiped))
        };
        let (two, three, many) = (&[10, 20][..], &[8, 16, 24][..], &MANY_FAULTS[..]);
        for (crashes, wipes, fails) in [
            (&[20][..], &[20][..], false),
            (two, &[20], false),
            (two, two, true),
            (three, &[24], false),
            (three, three, true),
            (many, &[29], false),
            (many, &[8, 17, 29], false),
            (many, many, true),
        ] {
            let (timeline, usual, now) =
                (timeline(crashes, &[]), losses(crashes, &[]), losses(crashes, wipes));
            assert_eq!(rise(&timeline, &usual, &now), Some(fails), "{wipes:?} of {crashes:?}");
            assert_eq!(rise(&timeline, &now, &now), None, "{wipes:?} of {crashes:?}, as recorded");

            let dropped = [usual, at_once(900, 0..30)].concat();
            assert_eq!(
                rise(&timeline, &now, &dropped),
                Some(true),
                "{wipes:?} of {crashes:?} hide dropped writes"
            );
        }
    }

    #[test]
    fn large_losses_in_every_crash_fail_if_small_ones_were_recorded() {
        let (crashes, partitions) = ([5, 14, 23], [2, 8, 17, 26]);
        let in_each =
            |faults: &[u64], count| Vec::from_iter(faults.iter().map(|second| at(second * SECOND, count)));
        let (wipes, small) = (in_each(&crashes, 240), in_each(&partitions, 2));
        for (what, before, now, fails) in [
            ("more partitions lose a little", small.clone(), [wipes.clone(), small].concat(), true),
            (
                "nothing tells how much a fault used to lose",
                vec![at(SECOND, 1), at(20 * SECOND, 1)],
                wipes,
                false,
            ),
        ] {
            assert_eq!(rise(&timeline(&crashes, &partitions), &before, &now), Some(fails), "{what}");
        }
    }

    #[test]
    fn an_unchanged_system_whose_crashes_undo_a_second_rarely_fails() {
        let (mut rng, timeline) = (ChaCha8Rng::seed_from_u64(1), timeline(&MANY_FAULTS, &[]));
        let mut draw = || {
            let crashes = MANY_FAULTS.into_iter().filter(|_| rng.random_bool(0.4));
            Vec::from_iter(
                crashes.flat_map(|second| spread(25, second - 1..second, move |_| second * SECOND)),
            )
        };
        let pairs = std::iter::repeat_with(|| (draw(), draw()));
        let known = pairs.filter(|(before, _)| !before.is_empty()).take(1_000);
        assert_eq!(known.filter(|(before, now)| rise(&timeline, before, now) == Some(true)).count(), 0);
    }

    #[test]
    fn an_unchanged_system_with_clusters_of_any_size_rarely_fails() {
        // Half of the first kind have one finding, and one in a hundred has a hundred or more.
        let sizes: [fn(f64) -> f64; 2] = [|chance| 1.0 / chance, |chance| 500.0 * chance];
        let (mut rng, timeline) = (ChaCha8Rng::seed_from_u64(1), timeline(&MANY_FAULTS, &[]));
        for (size, clusters) in
            sizes.into_iter().flat_map(|size| [1.0, 3.0, 5.0, 12.0, 100.0].map(|mean| (size, mean)))
        {
            let mut draw = || {
                let mut cluster = |slot| {
                    let is_there = rng.random_bool(clusters / 300.0);
                    is_there.then(|| at(slot * SECOND / 10, size(rng.random_range(0.002..1.0)) as u64))
                };
                Vec::from_iter((0..300).filter_map(&mut cluster))
            };
            let pairs = std::iter::repeat_with(|| (draw(), draw()));
            let known = pairs.filter(|(before, _)| !before.is_empty()).take(1_000);
            let alarms = known.filter(|(before, now)| rise(&timeline, before, now) == Some(true)).count();
            assert!(alarms <= 3, "{alarms} alarms with {clusters} clusters in a run");
        }
    }
}
