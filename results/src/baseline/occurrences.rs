//! When the anomalies of a run showed, and whether one is so much more frequent than in the baseline that chance cannot explain it.
//!
//! A *rise* has `FACTOR` times the recorded findings for each operation, with faults or without. Findings cluster, so its
//! [significance](super::significance) depends on their [incidents](super::incidents).

use std::collections::BTreeMap;
use std::iter::zip;

use growler_checker::Evaluation;
use growler_checker::finding::Severity;
use growler_checker::history::Outcome;
use growler_plan::Plan;

use super::frequency::{Frequencies, Frequency, Tally};
use super::incidents::{FACTOR, Suspects, incidents};
use super::series::Series;
use super::significance::{Evidence, Significance};
use super::spans::{Span, Spans};
use super::timeline::{Timeline, fault_periods};
use crate::history::long::Operations;
use crate::text::words::{count, counted};

/// How a message describes each part of a [`Frequency`].
const PARTS: [&str; 2] = ["without faults", "under faults"];

/// When the anomalies of a run showed, by their name and then by check.
#[derive(Debug, Clone, Default)]
pub struct Occurrences(BTreeMap<String, BTreeMap<String, [Part; 2]>>);

/// The findings of one anomaly in one part of a run.
#[derive(Debug, Clone, Default)]
struct Part {
    /// Includes its share of the findings that have no origin.
    findings: u64,
    operations: u64,
    blamed: Evidence,
    /// The incidents if each finding that only a final read shows counts for the earliest fault that may have caused it.
    earliest: Evidence,
    shown_in_load: u64,
    shown_late: u64,
}

/// A large increase in the frequency of a known anomaly.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Rise {
    pub(super) significance: Significance,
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
        let all =
            Vec::from_iter(evaluation.reports.iter().flat_map(|(check, report)| Series::of(check, report)));
        if all.is_empty() {
            return Self::default();
        }
        let mut spans = Spans::new(all.iter().flat_map(|series| &series.origins));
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

        let dated = Vec::from_iter(all.iter().map(|series| (series, series.spans(&spans))));
        timeline.has_stale_load = dated.iter().any(|(series, spans)| {
            Severity::of(series.name) == Severity::Stale && spans.iter().any(|span| span.is_shown_in_load)
        });

        let mut occurrences = Self::default();
        for (Series { name, check, scale, .. }, spans) in dated {
            let by_check = occurrences.0.entry((*name).to_owned()).or_default();
            by_check.insert((*check).to_owned(), Part::all(&timeline, &spans, *scale));
        }
        occurrences
    }

    /// What a baseline records of the anomaly `name`. `None` if its findings cite no operations.
    pub(super) fn frequencies(&self, name: &str) -> Option<Frequencies> {
        let of_check = |(check, parts): (&String, &[Part; 2])| {
            (check.clone(), Frequency::of(parts.each_ref().map(Part::tally)))
        };
        Some(Frequencies(self.0.get(name)?.iter().map(of_check).collect()))
    }

    /// The rise, if the anomaly `name` has become far more frequent than `recorded`. The most significant one is preferred.
    pub(super) fn rise(&self, name: &str, recorded: &Frequencies) -> Option<Rise> {
        let checks = self.0.get(name)?.iter();
        let parts = checks.flat_map(|(check, parts)| zip(parts, recorded.of_check(check).parts()).zip(PARTS));
        let rises =
            parts.filter(|((now, before), _)| now.is_far_above(before)).map(|((now, before), when)| Rise {
                significance: now.significance(&before),
                figures: format!(
                    "{} during {} {when}, up from {} during {}",
                    count(now.findings),
                    counted(now.operations, "operation"),
                    count(before.findings),
                    count(before.operations)
                ),
            });
        rises.min_by_key(|rise| rise.significance)
    }
}

impl Part {
    /// The parts of an anomaly that has `scale` times as many findings as those with `spans`.
    fn all(timeline: &Timeline, spans: &[Span], scale: f64) -> [Self; 2] {
        let suspects = Suspects::of(timeline, spans);
        let [blamed, earliest] =
            [suspects, suspects.earliest()].map(|suspects| incidents(timeline, spans, suspects));
        let scaled = |findings: u64| (findings as f64 * scale).round() as u64;
        std::array::from_fn(|part| {
            let load = &timeline.loads[part];
            let shown = |in_load: bool| {
                let end_ns = |span: &Span| if in_load { span.to_ns } else { span.from_ns };
                let own = spans.iter().filter(|span| timeline.part_of(span.from_ns, end_ns(span)) == part);
                own.filter(|span| span.is_shown_in_load == in_load).map(|span| span.findings).sum()
            };
            let evidence = |incidents| Evidence::new(incidents, timeline, load, scale);
            Self {
                findings: scaled(blamed[part].values().map(|incident| incident.findings).sum()),
                operations: load.operations,
                blamed: evidence(&blamed[part]),
                earliest: evidence(&earliest[part]),
                shown_in_load: shown(true),
                shown_late: scaled(shown(false)),
            }
        })
    }

    fn tally(&self) -> Tally {
        let incidents = &self.blamed.incidents;
        Tally {
            findings: self.findings,
            operations: self.operations,
            incidents: incidents.len() as u64,
            largest: incidents.values().map(|incident| incident.findings).max().unwrap_or(0),
            largest_in_load: incidents.values().map(|incident| incident.in_load).max().unwrap_or(0),
            shown_late: self.shown_late,
        }
    }

    fn is_far_above(&self, before: &Tally) -> bool {
        // At least one, so that no rate is infinitely above that of a baseline without findings.
        let exceeds = |now: u64, recorded: u64| {
            now as f64 / self.operations.max(1) as f64
                >= FACTOR * recorded.max(1) as f64 / before.operations as f64
        };
        // Whether a fault is blamed for what only final reads show depends on the schedule, so all of those may have counted here.
        exceeds(self.findings, before.findings.max(before.shown_late))
            || exceeds(self.shown_in_load, before.findings)
    }

    fn significance(&self, before: &Tally) -> Significance {
        let share = self.operations as f64 / (self.operations as f64 + before.operations as f64);
        // A fault cannot have undone later writes.
        let is_one_fault =
            self.blamed.outlier(before).is_some_and(|start| self.earliest.is_usual_after(start, before));
        if self.blamed.is_significant(share, before) {
            Significance::Significant
        } else if self.earliest.is_significant(share, before) && !is_one_fault {
            Significance::Undecided
        } else {
            Significance::Chance
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::super::incidents::tests::spread;
    use super::super::timeline::tests::{SECOND, timeline};
    use super::Significance::{Chance, Significant, Undecided};
    use super::*;

    const MANY_FAULTS: [u64; 10] = [2, 5, 8, 11, 14, 17, 20, 23, 26, 29];

    /// What it proves if the losses `now` are a large rise from those `before`.
    fn rise(timeline: &Timeline, before: &[Span], now: &[Span]) -> Option<Significance> {
        let run = |spans| {
            let by_check = [("check".to_owned(), Part::all(timeline, spans, 1.0))].into();
            Occurrences([("a".to_owned(), by_check)].into())
        };
        run(now).rise("a", &run(before).frequencies("a").unwrap()).map(|rise| rise.significance)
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
            ("one becomes hundreds", one.clone(), all(265), Some(Significant)),
            ("one becomes a few", one.clone(), all(12), None),
            ("five times as many", all(100), all(500), None),
            ("fewer", all(500), all(5), None),
            ("one large fault", vec![at(2 * SECOND, 1)], vec![at(5 * SECOND, 9_000)], Some(Chance)),
            ("one burst without a fault", one.clone(), at_once(900, 3..5), Some(Chance)),
            (
                "a burst and a stray",
                one,
                [at_once(900, 3..5), vec![at(28 * SECOND, 1)]].concat(),
                Some(Chance),
            ),
            ("every fault loses far more", in_each_fault(2), in_each_fault(60), Some(Significant)),
            (
                "losses without faults are added",
                in_each_fault(2),
                [in_each_fault(2), all(90)].concat(),
                Some(Significant),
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
        for (crashes, wipes, expected) in [
            (&[20][..], &[20][..], Chance),
            (two, &[20], Chance),
            (two, two, Significant),
            (three, &[24], Chance),
            (three, three, Significant),
            (many, &[29], Chance),
            (many, &[8, 17, 29], Chance),
            (many, many, Significant),
        ] {
            let (timeline, usual, now) =
                (timeline(crashes, &[]), losses(crashes, &[]), losses(crashes, wipes));
            assert_eq!(rise(&timeline, &usual, &now), Some(expected), "{wipes:?} of {crashes:?}");
            assert_eq!(rise(&timeline, &now, &now), None, "{wipes:?} of {crashes:?}, as recorded");

            let dropped = [usual, at_once(900, 0..30)].concat();
            assert_eq!(
                rise(&timeline, &now, &dropped),
                Some(Significant),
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
        for (what, before, now, expected) in [
            ("more partitions lose a little", small.clone(), [wipes.clone(), small].concat(), Significant),
            (
                "nothing tells how much a fault used to lose",
                vec![at(SECOND, 1), at(20 * SECOND, 1)],
                wipes,
                Chance,
            ),
        ] {
            assert_eq!(rise(&timeline(&crashes, &partitions), &before, &now), Some(expected), "{what}");
        }
    }

    #[test]
    fn large_losses_in_a_row_of_crashes_fail_unless_many_other_crashes_lose_nothing() {
        let (row, others) = ([12, 13, 14, 15], [2, 4, 6, 8, 10, 18, 20, 22, 24, 26, 28]);
        let in_each = |count| row.map(|second| at(second * SECOND, count));
        for (what, timeline, expected) in [
            ("the other faults are partitions", timeline(&row, &others), Significant),
            ("they are crashes", timeline(&[&row[..], &others].concat(), &[]), Chance),
        ] {
            assert_eq!(rise(&timeline, &in_each(2), &in_each(200)), Some(expected), "{what}");
        }
    }

    #[test]
    fn the_load_tells_many_crashes_that_lose_everything_from_one() {
        let crashes = &MANY_FAULTS[..9];
        let in_load = |count| Vec::from_iter(crashes.iter().map(|second| at(second * SECOND, count)));
        let in_the_end = |span: Span| Span { to_ns: 31 * SECOND, is_shown_in_load: false, ..span };
        let usual = [in_load(2), in_load(12).into_iter().map(in_the_end).collect()].concat();
        for (what, shown, expected) in [
            ("the load shows nothing unusual", in_load(2), Undecided),
            ("it shows one crash", [in_load(2), vec![at(26 * SECOND, 10)]].concat(), Chance),
            ("one more finding is noise", [in_load(2), vec![at(26 * SECOND, 1)]].concat(), Undecided),
            (
                "so it is beside another",
                [in_load(2), vec![at(8 * SECOND, 3), at(26 * SECOND, 4)]].concat(),
                Undecided,
            ),
            ("the crash precedes lost writes", [in_load(2), vec![at(5 * SECOND, 10)]].concat(), Undecided),
            ("it shows two", [in_load(2), vec![at(8 * SECOND, 5), at(26 * SECOND, 40)]].concat(), Undecided),
            ("it shows all", in_load(12), Significant),
        ] {
            let wiped = [shown, spread(2_600, 0..26, |_| 31 * SECOND)].concat();
            assert_eq!(rise(&timeline(crashes, &[]), &usual, &wiped), Some(expected), "{what}");
        }
        let undone = [usual.clone(), spread(2_600, 25..26, |_| 31 * SECOND)].concat();
        assert_eq!(
            rise(&timeline(crashes, &[]), &usual, &undone),
            Some(Chance),
            "only recent writes are lost"
        );
    }

    #[test]
    fn steady_losses_do_not_rise_because_the_last_fault_ends_earlier() {
        let steady = |count| [spread(count, 0..30, |_| 31 * SECOND), vec![at(3 * SECOND, 1)]].concat();
        let recorded = Part::all(&timeline(&[29], &[]), &steady(300), 1.0)[0].tally();
        assert_eq!(recorded.findings, 1);
        for (count, is_rise) in [(300, false), (6_000, true)] {
            assert_eq!(
                Part::all(&timeline(&[26], &[]), &steady(count), 1.0)[0].is_far_above(&recorded),
                is_rise
            );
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
        assert_eq!(
            known
                .filter(|(before, now)| rise(&timeline, before, now).is_some_and(|rise| rise != Chance))
                .count(),
            0
        );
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
            let alarms = known
                .filter(|(before, now)| rise(&timeline, before, now).is_some_and(|rise| rise != Chance))
                .count();
            assert!(alarms <= 3, "{alarms} alarms with {clusters} clusters in a run");
        }
    }
}
