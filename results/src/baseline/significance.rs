//! Whether chance can explain the [incidents](super::incidents) of a run, given those that its baseline recorded.
//!
//! It cannot if they are improbable, and if they last: their middle half spans a quarter of the load, so that one burst is not enough.
//! A schedule may put its few crashes close together, so a quarter of the crashes will do too.

use std::cmp::Reverse;

use super::frequency::Tally;
use super::incidents::{CHANCE_MAX, FACTOR, Incident, Incidents, chance};
use super::timeline::{Load, Timeline};

/// An incident is clearly larger than another if it is this many times as large. One more finding is only noise.
const CLEAR_FACTOR: u64 = 3;

/// What a large rise proves, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Significance {
    /// Chance cannot explain it.
    Significant,
    /// Chance can explain it if one fault caused what only final reads show, but not if many did.
    Undecided,
    /// Chance can explain it.
    Chance,
}

/// The incidents in one part of a run.
#[derive(Debug, Clone, Default)]
pub(super) struct Evidence {
    pub(super) incidents: Incidents,
    is_lasting: bool,
}

impl Evidence {
    /// The anomaly has `scale` times as many findings as these `incidents`, which are those of one `load` of the timeline.
    pub(super) fn new(incidents: &Incidents, timeline: &Timeline, load: &Load, scale: f64) -> Self {
        let of_load = incidents.keys().map(|start| load.share_before(*start));
        let crashes = incidents.iter().filter(|(_, incident)| incident.has_crash);
        let of_crashes = crashes.map(|(start, _)| timeline.share_of_crashes_before(*start));
        Self {
            incidents: incidents.clone(),
            // The findings without an origin may have continued for as long again, in proportion.
            is_lasting: middle_half(of_load).max(middle_half(of_crashes)) * scale >= 0.25,
        }
    }

    /// `share` is this run's share of the operations of both.
    pub(super) fn is_significant(&self, share: f64, before: &Tally) -> bool {
        self.is_lasting && self.chance(share, before) < CHANCE_MAX
    }

    /// The start of the one incident that the load points to. It showed clearly more of that than of any other in either run, and of
    /// no other clearly more than was recorded.
    pub(super) fn outlier(&self, before: &Tally) -> Option<u64> {
        let mut shown =
            Vec::from_iter(self.incidents.iter().map(|(start, incident)| (incident.in_load, *start)));
        shown.sort_unstable();
        let (most, start) = shown.pop()?;
        let (second, recorded) = (shown.last().map_or(0, |(size, _)| *size), before.largest_in_load.max(1));
        (most / CLEAR_FACTOR >= second.max(recorded) && second / CLEAR_FACTOR < recorded).then_some(start)
    }

    /// Whether no incident that begins after this time is far larger than the recorded ones.
    pub(super) fn is_usual_after(&self, ns: u64, before: &Tally) -> bool {
        let mut later = self.incidents.iter().filter(|(start, _)| **start > ns);
        later.all(|(_, incident)| (incident.findings as f64) < FACTOR * before.largest.max(1) as f64)
    }

    /// The probability that an unchanged system has so many incidents or, if that is lower, such large ones.
    ///
    /// Each incident of the two runs is as likely to be in this one as its `share` of the operations says, and so is each of the
    /// largest. That alone needs ten large incidents, but a run may have only two crashes. So the sizes count too, of all
    /// incidents or of those with a crash.
    ///
    /// One crash may get all that only final reads show, although many destroyed it. So the sizes are also compared without that.
    fn chance(&self, share: f64, before: &Tally) -> f64 {
        let by_size = |size: fn(&Incident) -> u64, largest: u64| {
            let of_kind = |needs_crash: bool| {
                let incidents = self.incidents.values().filter(|incident| incident.has_crash || !needs_crash);
                chance_of_sizes(incidents.map(size).collect(), largest, before.incidents)
            };
            let larger = self.incidents.values().filter(|incident| size(incident) > largest).count();
            let of_ranks = chance(larger as u64, 0, share);
            // Fisher's method gives the probability of so small a product of two probabilities.
            let product = (of_ranks * of_kind(false).min(of_kind(true))).max(f64::MIN_POSITIVE);
            of_ranks.min(product * (1.0 - product.ln()))
        };
        chance(self.incidents.len() as u64, before.incidents, share)
            .min(by_size(|incident| incident.findings, before.largest))
            .min(by_size(|incident| incident.in_load, before.largest_in_load))
    }
}

/// The width of the middle half of these ascending shares.
fn middle_half(shares: impl Iterator<Item = f64>) -> f64 {
    let shares = Vec::from_iter(shares);
    let quartile = |nth: usize| shares.get(shares.len() * nth / 4).copied().unwrap_or(0.0);
    quartile(3) - quartile(1)
}

/// The probability that most of these incidents, and at least two, exceed the `largest` of those `recorded` by as much as they do.
///
/// It assumes that two incidents differ `n`-fold with a probability of at most 1/`n`, and pairs each of a majority with a recorded
/// one. A minority counts for nothing, however large, because it may be a rare accident.
fn chance_of_sizes(mut sizes: Vec<u64>, largest: u64, recorded: u64) -> f64 {
    sizes.sort_unstable_by_key(|size| Reverse(*size));
    let majority = (sizes.len() / 2 + 1).max(2);
    let of_largest = |(least, count): (&u64, u64)| {
        (largest.max(1) as f64 / *least as f64).powf(recorded.min(count) as f64)
    };
    sizes.iter().zip(1..).skip(majority - 1).map(of_largest).fold(1.0, f64::min)
}
