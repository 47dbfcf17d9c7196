//! Groups the findings of an anomaly into independent *incidents*.
//!
//! Findings cluster: one failover can lose hundreds of writes. So the findings of one *period* are one incident. A period is a fault,
//! with those that overlap it and the recovery, or a tenth of a second without one.
//!
//! One crash can undo the writes of every period, so a finding belongs to a fault within its [`Span`], if there is one, and otherwise
//! to the period in which that begins. But a write that was dropped at once, and missed only by a final read, has every later fault in
//! its span too. So blaming those needs [evidence](Timeline::may_blame_later_faults).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use growler_plan::{Plan, TOLD};
use statrs::distribution::{Binomial, DiscreteCDF};

use super::spans::Span;

/// One rate is far above another if it is this many times as high.
pub(super) const FACTOR: f64 = 10.0;

/// Chance does not explain what has a lower probability than this.
pub(super) const CHANCE_MAX: f64 = 0.001;

/// The length of a period without faults. A fault's period begins this much early, since it can undo the last writes before it.
const SLOT_NS: u64 = 100_000_000;

/// A fault takes effect before it is confirmed, on a busy machine by up to this long. Any longer delay is a wait for its moment.
const CONFIRMATION_NS: u64 = 1_000_000_000;

/// How long after a fault its period lasts, unless the next one begins.
const RECOVERY_NS: u64 = 1_000_000_000;

/// The start of one in so many operations is kept, to tell how much of the load lies before a finding.
const SAMPLE_EVERY: u64 = 10;

/// The incidents of an anomaly, by the start of their periods.
pub(super) type Incidents = BTreeMap<u64, Incident>;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Incident {
    pub(super) findings: u64,
    pub(super) has_crash: bool,
}

/// The period of one or more faults.
pub(super) struct Period {
    start: u64,
    end: u64,
    /// Whether one of them restarts a node, or changes its data.
    has_crash: bool,
}

/// The faults and the load of a run.
pub(super) struct Timeline {
    /// The periods of the faults, in order.
    faults: Vec<Period>,
    /// The load without faults, and that with them.
    pub(super) loads: [Load; 2],
    /// Whether some response of the load was found to be stale.
    pub(super) has_stale_load: bool,
}

/// Operations that succeeded.
#[derive(Default)]
pub(super) struct Load {
    pub(super) operations: u64,
    /// Some of their starts, in order.
    samples: Vec<u64>,
}

impl Load {
    /// The share of the operations that began before this time.
    pub(super) fn share_before(&self, ns: u64) -> f64 {
        self.samples.partition_point(|start| *start < ns) as f64 / self.samples.len().max(1) as f64
    }
}

impl Timeline {
    /// `load` passes the start of each operation that succeeded to its argument.
    pub(super) fn new(faults: Vec<Period>, load: impl FnOnce(&mut dyn FnMut(u64))) -> Self {
        let mut timeline = Self { faults, loads: Default::default(), has_stale_load: false };
        load(&mut |start_ns| {
            let load = &mut timeline.loads[timeline.part_of(start_ns, start_ns)];
            load.samples.extend(load.operations.is_multiple_of(SAMPLE_EVERY).then_some(start_ns));
            load.operations += 1;
        });
        timeline.loads.iter_mut().for_each(|load| load.samples.sort_unstable());
        timeline
    }

    /// The incidents without faults, and those with one.
    pub(super) fn incidents(&self, spans: &[Span]) -> [Incidents; 2] {
        let may_blame_later = self.may_blame_later_faults(spans);
        let suspects = |span: &Span| {
            self.faults_in(
                span.from_ns,
                if may_blame_later || span.is_shown_in_load { span.to_ns } else { span.from_ns },
            )
        };

        let mut incidents: [Incidents; 2] = Default::default();
        let mut by_suspects: BTreeMap<(usize, usize), u64> = BTreeMap::new();
        for span in spans {
            let Range { start, end } = suspects(span);
            let findings = match start < end {
                true => by_suspects.entry((start, end)).or_default(),
                false => &mut incidents[0].entry(span.from_ns - span.from_ns % SLOT_NS).or_default().findings,
            };
            *findings += span.findings;
        }

        // Of several faults, blame the one that can explain the most findings, so that one cause is not split.
        let mut explains = vec![0; self.faults.len()];
        for (&(start, end), findings) in &by_suspects {
            explains[start..end].iter_mut().for_each(|count| *count += findings);
        }
        for ((start, end), findings) in by_suspects {
            let culprit = (start..end).rev().max_by_key(|&fault| explains[fault]).unwrap_or(start);
            let Period { start, has_crash, .. } = self.faults[culprit];
            incidents[1].entry(start).or_insert(Incident { findings: 0, has_crash }).findings += findings;
        }
        incidents
    }

    /// Whether what only a final read shows may be due to a fault that began after its cause.
    ///
    /// It may if the load shows such findings or stale responses, because it would then also show at once the writes that are dropped
    /// without a fault. That does not count if a final read shows one that no fault can explain. It also may if the causes stop.
    fn may_blame_later_faults(&self, spans: &[Span]) -> bool {
        let needs_no_fault =
            |span: &Span| !span.is_shown_in_load && self.faults_in(span.from_ns, span.to_ns).is_empty();
        let is_visible = self.has_stale_load || spans.iter().any(|span| span.is_shown_in_load);
        (is_visible && !spans.iter().any(needs_no_fault)) || self.stop_with_a_fault(spans)
    }

    /// Whether the causes are far rarer after some fault than before it, and chance cannot explain that.
    fn stop_with_a_fault(&self, spans: &[Span]) -> bool {
        let slots = Vec::from_iter(BTreeSet::from_iter(spans.iter().map(|span| span.from_ns / SLOT_NS)));
        // The last span may be a sample that stands for later findings. One loss of many elements looks the same.
        let last =
            spans.iter().max_by_key(|span| span.from_ns).map_or(0, |span| span.findings.saturating_sub(1));
        let undated = last as f64 / spans.iter().map(|span| span.findings).sum::<u64>().max(1) as f64;

        self.faults.iter().any(|fault| {
            let before = slots.partition_point(|slot| slot * SLOT_NS < fault.end);
            // The load goes on during a fault's period, and may end with it.
            let stop_ns = slots[..before].last().map_or(0, |slot| (slot + 1) * SLOT_NS).max(fault.start);
            let (after, share) = (slots.len() - before, (self.share_before(stop_ns) + undated).min(1.0));
            before as f64 * (1.0 - share) >= FACTOR * after as f64 * share
                && chance(before as u64, after as u64, share) < CHANCE_MAX
        })
    }

    /// The share of the whole load that began before this time.
    fn share_before(&self, ns: u64) -> f64 {
        let before = self.loads.iter().map(|load| load.share_before(ns) * load.operations as f64);
        before.sum::<f64>() / self.loads.iter().map(|load| load.operations).sum::<u64>().max(1) as f64
    }

    /// The positions of the faults whose periods overlap this time.
    fn faults_in(&self, from_ns: u64, to_ns: u64) -> Range<usize> {
        let first = self.faults.partition_point(|fault| fault.end <= from_ns);
        first..self.faults.partition_point(|fault| fault.start <= to_ns)
    }

    /// The position in `loads` for this time: 1 if it overlaps the period of a fault.
    pub(super) fn part_of(&self, from_ns: u64, to_ns: u64) -> usize {
        usize::from(!self.faults_in(from_ns, to_ns).is_empty())
    }
}

/// The probability that at least `here` of `here + there` events fall on a side that gets each with the probability `share`.
pub(super) fn chance(here: u64, there: u64, share: f64) -> f64 {
    let distribution = Binomial::new(share, here.saturating_add(there)).ok();
    distribution.zip(here.checked_sub(1)).map_or(1.0, |(distribution, fewer)| distribution.sf(fewer))
}

/// The periods of the faults, in order. Those that overlap are one.
pub(super) fn fault_periods(plan: &Plan) -> Vec<Period> {
    let faults = plan.faults.iter().filter(|fault| fault.fault != TOLD);
    let mut periods = Vec::from_iter(faults.filter_map(|fault| {
        let (confirmed, healed) = fault.window(u64::MAX)?;
        let ordered = fault.planned.map_or(confirmed, |[start, _]| start);
        let start = ordered.clamp(confirmed.saturating_sub(CONFIRMATION_NS), confirmed);
        Some(Period {
            start: start.saturating_sub(SLOT_NS),
            end: healed,
            has_crash: fault.facts().outlasts_heal,
        })
    }));
    periods.sort_unstable_by_key(|period| period.start);
    periods.dedup_by(|next, last| {
        let overlaps = next.start <= last.end;
        if overlaps {
            (last.end, last.has_crash) = (last.end.max(next.end), last.has_crash || next.has_crash);
        }
        overlaps
    });

    let mut next = u64::MAX;
    for period in periods.iter_mut().rev() {
        (period.end, next) = (period.end.saturating_add(RECOVERY_NS).min(next), period.start);
    }
    periods
}

#[cfg(test)]
pub(super) mod tests {
    use growler_plan::FaultEntry;

    use super::*;

    pub(in super::super) const SECOND: u64 = 1_000_000_000;

    /// A run of 30 s with 200 operations a second. A crash or another fault lasts for a second from each of these seconds.
    pub(in super::super) fn timeline(crashes: &[u64], others: &[u64]) -> Timeline {
        let period = |second| Period {
            start: second * SECOND,
            end: (second + 1) * SECOND,
            has_crash: crashes.contains(&second),
        };
        let faults = (0..30).filter(|second| crashes.contains(second) || others.contains(second)).map(period);
        Timeline::new(faults.collect(), |add| (0..6_000).for_each(|nth| add(nth * SECOND / 200)))
    }

    /// `count` findings whose causes are spread evenly over these seconds. `shown` gives the time of each one's wrong response.
    pub(in super::super) fn spread(count: u64, seconds: Range<u64>, shown: impl Fn(u64) -> u64) -> Vec<Span> {
        let cause = |nth| seconds.start * SECOND + nth * (seconds.end - seconds.start) * SECOND / count;
        let span = |from_ns| {
            let to_ns = shown(from_ns);
            Span { from_ns, to_ns, is_shown_in_load: to_ns < 30 * SECOND, findings: 1 }
        };
        (0..count).map(cause).map(span).collect()
    }

    #[test]
    fn a_finding_belongs_to_a_later_fault_only_with_evidence() {
        let at = |second| move |_| second * SECOND;
        let (at_once, in_the_end) = (|ns| ns, at(31));
        let cold_and_hot = [spread(8, 0..24, in_the_end), spread(2, 24..26, at(27))].concat();
        let two_wipes = [spread(50, 0..5, at(6)), spread(100, 6..16, at(17))].concat();
        for (what, spans, slots, faults) in [
            ("one crash loses everything", spread(260, 0..26, at(27)), 0, vec![260]),
            ("mostly on keys that only final reads read", cold_and_hot, 0, vec![10]),
            ("two crashes do", two_wipes, 0, vec![50, 100]),
            ("the last crash undoes a second", spread(25, 25..26, at(27)), 0, vec![25]),
            ("only final reads show a loss, but it stops", spread(160, 0..16, in_the_end), 0, vec![160]),
            ("it stops a second before the load", spread(290, 0..29, in_the_end), 0, vec![290]),
            ("writes are dropped at once", spread(300, 0..30, at_once), 260, vec![10; 4]),
            ("only final reads show that", spread(300, 0..30, in_the_end), 260, vec![10; 4]),
        ] {
            let [without, with] = timeline(&[5, 16, 26, 29], &[]).incidents(&spans);
            let sizes = Vec::from_iter(with.values().map(|incident| incident.findings));
            assert_eq!((without.len(), sizes), (slots, faults), "{what}");
        }
    }

    #[test]
    fn steady_losses_are_not_blamed_on_the_last_fault() {
        let until = |second| spread(10 * second, 0..second, |_| 31 * SECOND);
        let beside_one_in_the_load = [until(30), spread(1, 3..4, |ns| ns)].concat();
        let mut sampled = until(29);
        sampled.last_mut().unwrap().findings = 11;
        for (what, spans, last_fault) in
            [("the load shows one", beside_one_in_the_load, 26), ("the last are a sample", sampled, 29)]
        {
            assert_eq!(timeline(&[last_fault], &[]).incidents(&spans)[0].len(), 290, "{what}");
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
            assert_eq!((periods.len(), periods[0].start), (1, expected * tenth), "{what}");
        }
    }
}
