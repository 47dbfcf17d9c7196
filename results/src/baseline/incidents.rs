//! Groups the findings of an anomaly into independent *incidents*.
//!
//! Findings cluster: one failover can lose hundreds of writes. So the findings of one fault's period are one incident, and so are those
//! of one *slot*, a tenth of a second, without a fault.
//!
//! One crash can undo the writes of every period, so a finding belongs to a fault within its [`Span`], if there is one, and otherwise
//! to the slot in which that begins. But what only a final read shows has every later fault in its span. [`Suspects`] tells which of
//! those may be blamed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use statrs::distribution::{Binomial, DiscreteCDF};

use super::spans::Span;
use super::timeline::{Period, Timeline};

/// One rate is far above another if it is this many times as high.
pub(super) const FACTOR: f64 = 10.0;

/// Chance does not explain what has a lower probability than this.
pub(super) const CHANCE_MAX: f64 = 0.001;

const SLOT_NS: u64 = 100_000_000;

/// The incidents of an anomaly, by their starts.
pub(super) type Incidents = BTreeMap<u64, Incident>;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Incident {
    pub(super) findings: u64,
    /// Those of them that the load showed.
    pub(super) in_load: u64,
    pub(super) has_crash: bool,
}

impl Incident {
    fn add(&mut self, span: &Span) {
        self.findings += span.findings;
        self.in_load += if span.is_shown_in_load { span.findings } else { 0 };
    }
}

/// The faults that may be blamed for what only final reads show. It follows from where the causes lie, because each kind of loss
/// leaves them in other places.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Suspects {
    /// Each fault undoes the writes near it, so the causes crowd at the starts of faults.
    Next,
    /// A fault undoes old writes, so the causes stop with it.
    AllLater,
    /// Writes are dropped at once, so the causes lie anywhere. Only a fault that was active then is a suspect.
    Active,
}

impl Suspects {
    pub(super) fn of(timeline: &Timeline, spans: &[Span]) -> Self {
        if crowd_at_faults(timeline, spans) {
            Self::Next
        } else if stop_with_a_fault(timeline, spans) || would_show_drops(timeline, spans) {
            Self::AllLater
        } else {
            Self::Active
        }
    }

    /// The choice that gives the most incidents under faults, if this one leaves several faults to blame.
    pub(super) fn earliest(self) -> Self {
        if self == Self::AllLater { Self::Next } else { self }
    }

    /// The positions of the faults that may have caused these findings.
    fn among(self, timeline: &Timeline, span: &Span) -> Range<usize> {
        let all = timeline.faults_in(span.from_ns, span.to_ns);
        match self {
            Self::Next if !span.is_shown_in_load => all.start..all.end.min(all.start + 1),
            Self::Active if !span.is_shown_in_load => timeline.faults_in(span.from_ns, span.from_ns),
            _ => all,
        }
    }
}

/// The incidents without faults, and those with one.
pub(super) fn incidents(timeline: &Timeline, spans: &[Span], suspects: Suspects) -> [Incidents; 2] {
    let mut incidents: [Incidents; 2] = Default::default();
    let mut by_suspects: BTreeMap<(usize, usize), Vec<&Span>> = BTreeMap::new();
    for span in spans {
        let Range { start, end } = suspects.among(timeline, span);
        match start < end {
            true => by_suspects.entry((start, end)).or_default().push(span),
            false => incidents[0].entry(slot(span)).or_default().add(span),
        }
    }

    // Of several faults, blame the one that can explain the most findings, so that one cause is not split.
    let mut explains = vec![0; timeline.faults.len()];
    for (&(start, end), spans) in &by_suspects {
        let findings: u64 = spans.iter().map(|span| span.findings).sum();
        explains[start..end].iter_mut().for_each(|count| *count += findings);
    }
    for ((start, end), spans) in by_suspects {
        let culprit = (start..end).rev().max_by_key(|&fault| explains[fault]).unwrap_or(start);
        let Period { start, has_crash, .. } = timeline.faults[culprit];
        let incident = incidents[1].entry(start).or_insert(Incident { has_crash, ..Incident::default() });
        spans.into_iter().for_each(|span| incident.add(span));
    }
    incidents
}

/// The start of the slot in which a span begins.
fn slot(span: &Span) -> u64 {
    span.from_ns - span.from_ns % SLOT_NS
}

/// Whether the causes of what only final reads show crowd within some distance of the faults' starts: that of nine in ten of them.
fn crowd_at_faults(timeline: &Timeline, spans: &[Span]) -> bool {
    let distance = |span: &Span| timeline.distance_to_fault(span.from_ns);
    let mut late = Vec::from_iter(spans.iter().filter(|span| !span.is_shown_in_load));
    late.sort_by_cached_key(|span| distance(span));
    let (all, mut nearer) = (late.iter().map(|span| span.findings).sum::<u64>(), 0);
    let farthest = late.iter().find(|span| {
        nearer += span.findings;
        nearer >= all - all / 10
    });
    let Some(farthest) = farthest else { return false };

    // Within a slot, the few samples of the load would give too low a share.
    let within = distance(farthest).max(SLOT_NS);
    let (near, far) = late.split_at(late.partition_point(|span| distance(span) <= within));
    let slots = |spans: &[&Span]| BTreeSet::from_iter(spans.iter().map(|span| slot(span))).len();
    // The load after the last cause is no evidence, since a fault that undoes all older writes spares it too.
    let end_ns = late.iter().map(|span| span.from_ns).max().unwrap_or(0).saturating_add(SLOT_NS);
    crowd(slots(near), slots(far), timeline.share_near_faults(within, end_ns))
}

/// Whether the causes crowd before the end of some fault.
fn stop_with_a_fault(timeline: &Timeline, spans: &[Span]) -> bool {
    let slots = Vec::from_iter(BTreeSet::from_iter(spans.iter().map(slot)));
    // The last span may be a sample that stands for later findings. One loss of many elements looks the same.
    let last = spans.iter().max_by_key(|span| span.from_ns).map_or(0, |span| span.findings.saturating_sub(1));
    let undated = last as f64 / spans.iter().map(|span| span.findings).sum::<u64>().max(1) as f64;

    timeline.faults.iter().any(|fault| {
        let before = slots.partition_point(|slot| *slot < fault.end);
        // The load goes on during a fault's period, and may end with it.
        let stop_ns = slots[..before].last().map_or(0, |slot| slot + SLOT_NS).max(fault.start);
        crowd(before, slots.len() - before, (timeline.share_before(stop_ns) + undated).min(1.0))
    })
}

/// Whether the load would show at once the writes that are dropped without a fault, because it shows such findings or stale responses.
/// That does not count if a final read shows one that no fault can explain.
fn would_show_drops(timeline: &Timeline, spans: &[Span]) -> bool {
    let needs_no_fault =
        |span: &Span| !span.is_shown_in_load && timeline.faults_in(span.from_ns, span.to_ns).is_empty();
    let is_visible = timeline.has_stale_load || spans.iter().any(|span| span.is_shown_in_load);
    is_visible && !spans.iter().any(needs_no_fault)
}

/// Whether events are far more frequent `here`, in this `share` of the load, than `there`, and chance cannot explain that.
fn crowd(here: usize, there: usize, share: f64) -> bool {
    here as f64 * (1.0 - share) >= FACTOR * there as f64 * share
        && chance(here as u64, there as u64, share) < CHANCE_MAX
}

/// The probability that at least `here` of `here + there` events fall on a side that gets each with the probability `share`.
pub(super) fn chance(here: u64, there: u64, share: f64) -> f64 {
    let distribution = Binomial::new(share, here.saturating_add(there)).ok();
    distribution.zip(here.checked_sub(1)).map_or(1.0, |(distribution, fewer)| distribution.sf(fewer))
}

#[cfg(test)]
pub(super) mod tests {
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::super::timeline::tests::{SECOND, timeline};
    use super::*;

    fn incidents(timeline: &Timeline, spans: &[Span]) -> [Incidents; 2] {
        super::incidents(timeline, spans, Suspects::of(timeline, spans))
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
            let [without, with] = incidents(&timeline(&[5, 16, 26, 29], &[]), &spans);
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
            assert_eq!(incidents(&timeline(&[last_fault], &[]), &spans)[0].len(), 290, "{what}");
        }
    }

    const CRASHES: [u64; 9] = [2, 5, 8, 11, 14, 17, 20, 23, 26];

    fn in_the_end(from_ns: u64) -> Span {
        Span { from_ns, to_ns: 31 * SECOND, is_shown_in_load: false, findings: 1 }
    }

    #[test]
    fn the_places_of_the_causes_decide_which_faults_are_suspects() {
        let before = |crashes: &[u64], tenths: u64| {
            let causes =
                |second: &u64| Vec::from_iter((0..tenths).map(|nth| second * SECOND - nth * SLOT_NS));
            Vec::from_iter(crashes.iter().flat_map(causes).map(in_the_end))
        };
        let until = |second| spread(10 * second, 0..second, |_| 31 * SECOND);
        let (next, later, active) = (Suspects::Next, Suspects::AllLater, Suspects::Active);

        // The suspects if the load shows no finding, and if it shows one.
        for (what, spans, expected) in [
            ("each crash undoes its last write", before(&CRASHES, 1), [next, next]),
            ("each undoes half a second", before(&CRASHES, 5), [next, next]),
            (
                "beside a stray",
                [before(&CRASHES, 2), vec![in_the_end(19 * SECOND / 2)]].concat(),
                [next, next],
            ),
            ("too few to tell", before(&CRASHES[7..], 1), [active, later]),
            ("one crash undoes everything", until(26), [later, later]),
            ("later ones undo a write", [until(11), before(&CRASHES[4..], 1)].concat(), [later, later]),
            ("writes are dropped", until(30), [active, active]),
            ("crashes undo a write too", [until(30), before(&CRASHES, 1)].concat(), [active, active]),
        ] {
            let shown = [&spans[..], &spread(1, 5..6, |ns| ns)].concat();
            let suspects = [spans, shown].map(|spans| Suspects::of(&timeline(&CRASHES, &[]), &spans));
            assert_eq!(suspects, expected, "{what}");
        }
    }

    #[test]
    fn a_loss_of_everything_is_not_split_because_a_quiet_time_follows_the_faults() {
        let timeline = timeline(&Vec::from_iter(1..=10), &[]);
        assert_eq!(Suspects::of(&timeline, &spread(100, 0..10, |_| 31 * SECOND)), Suspects::AllLater);
    }

    #[test]
    fn the_small_losses_of_many_crashes_are_not_blamed_on_the_last() {
        let mut spans = CRASHES.map(|second| in_the_end(second * SECOND - SLOT_NS)).to_vec();
        spans.extend(spread(1, 5..6, |ns| ns));
        let [without, with] = incidents(&timeline(&CRASHES, &[]), &spans);
        let sizes = Vec::from_iter(with.values().map(|incident| incident.findings));
        assert_eq!((without.len(), sizes), (0, vec![1, 2, 1, 1, 1, 1, 1, 1, 1]));
    }

    #[test]
    fn the_scattered_losses_of_one_crash_are_rarely_split() {
        let (mut rng, timeline) = (ChaCha8Rng::seed_from_u64(1), timeline(&CRASHES, &[]));
        for losses in [3, 10, 30, 100] {
            let mut is_split = || {
                let cause = |_| in_the_end(rng.random_range(0..26 * SECOND));
                crowd_at_faults(&timeline, &Vec::from_iter((0..losses).map(cause)))
            };
            let split = (0..1_000).filter(|_| is_split()).count();
            assert!(split <= 3, "{split} of 1000 with {losses} losses");
        }
    }
}
