//! Measures the sensitivity at the end of a run separately, because a run can *go blind*: it stops detecting faults.
//!
//! *Sensitivity* is the fraction of simulated defects (*faults*, or *mutations*), injected into copies of a valid history, that a
//! check detects. A *site* is a point in the history where a fault can be injected, and a *tally* counts the faults of one kind
//! that were tried and detected.
//!
//! An indeterminate operation may explain a wrong response at any later time. With enough of them nothing is detected any
//! more, although the average over the run may still be high. So the last tenth of each kind's sites gets a tally of its
//! own, named with [`AT_END`]. It is a small sample, so it counts only if chance cannot explain how low it is.

use std::collections::BTreeMap;

use super::{AT_END, LEAST, Sensitivity, Tally, is_judged};

/// The end of a run is the last `1 / ONE_IN` of the sampled sites.
const ONE_IN: usize = 10;

/// How many of a kind's `sampled` sites make up the end of the run: the last tenth, but at least `LEAST`. `None` if that is
/// more than half of them, or if the kind does not count towards the run's sensitivity.
pub(super) fn sites_at_end(kind: &str, sampled: usize) -> Option<usize> {
    let count = (sampled / ONE_IN).max(usize::try_from(LEAST).ok()?);
    (is_judged(kind) && sampled >= 2 * count).then_some(count)
}

/// The name of a tally without its `-at-end` suffix, if it has one: the kind of fault that it counts.
#[must_use]
pub fn without_end(kind: &str) -> &str {
    kind.strip_suffix(AT_END).unwrap_or(kind)
}

/// Adjusts the `-at-end` tallies of `part`, one of several consecutive parts of a run. Unless it is the last part, they are
/// removed. In the last part, a kind without one gets a copy of its whole tally, if the kind counts towards the run's
/// sensitivity and at least `LEAST` faults were tried.
pub(crate) fn adjust_end_tallies(part: &mut Sensitivity, is_last: bool) {
    if !is_last {
        part.kinds.retain(|kind, _| !kind.ends_with(AT_END));
        return;
    }

    for (kind, tally) in part.kinds.clone() {
        if is_judged(&kind) && !kind.ends_with(AT_END) && tally.injected >= LEAST {
            part.kinds.entry(format!("{kind}{AT_END}")).or_insert(tally);
        }
    }
}

/// Removes the `-at-end` tallies, except for the kinds to which the run has gone blind in every check. `floor` is the required
/// sensitivity, from 0 to 1.
pub fn keep_blind_ends(by_check: &mut BTreeMap<String, Sensitivity>, floor: f64) {
    let kinds = by_check.values().flat_map(|sensitivity| sensitivity.kinds.keys());
    let sharp: Vec<String> =
        kinds.filter(|kind| kind.ends_with(AT_END) && !is_blind(by_check, kind, floor)).cloned().collect();

    for sensitivity in by_check.values_mut() {
        sensitivity.kinds.retain(|kind, _| !sharp.contains(kind));
    }
}

/// Whether, in every check, the confidence interval of the tally named `end` lies below a limit. The limit is the
/// greater of `floor` and half of the best sensitivity over the whole run, but at most that best sensitivity.
fn is_blind(by_check: &BTreeMap<String, Sensitivity>, end: &str, floor: f64) -> bool {
    let whole = without_end(end);
    let best_share =
        by_check.values().filter_map(|own| own.kinds.get(whole)).map(Tally::share).fold(0.0, f64::max);
    let limit = floor.max(best_share / 2.0).min(best_share);

    // If a check has too few sites for an `-at-end` tally, its tally of the whole run is used.
    let mut ends = by_check.values().filter_map(|own| own.kinds.get(end).or(own.kinds.get(whole)));
    ends.all(|tally| tally.wilson_interval()[1] < limit)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A check that detected these many of 400 mutations, and of the last 40.
    fn check(whole: u64, end: u64) -> Sensitivity {
        let tally = |injected, refuted| Tally { places: injected, injected, refuted, ..Tally::default() };
        let kinds = [("lost-write", tally(400, whole)), ("lost-write-at-end", tally(40, end))];
        Sensitivity { kinds: kinds.map(|(kind, tally)| (kind.to_owned(), tally)).into() }
    }

    #[test]
    fn an_end_counts_only_if_it_is_clearly_blind() {
        let table = [
            (&[(360, 0)][..], 0.5, true),
            (&[(360, 12)], 0.5, true),
            (&[(360, 0)], 0.0, true),
            (&[(360, 36)], 0.5, false),
            (&[(240, 17)], 0.5, false),
            (&[(0, 0)], 0.5, false),
            (&[(360, 0), (300, 30)], 0.5, false),
            (&[(360, 0), (20, 2)], 0.5, true),
        ];
        for (checks, floor, is_kept) in table {
            let named = checks.iter().map(|&(whole, end)| (whole.to_string(), check(whole, end)));
            let mut by_check: BTreeMap<_, _> = named.collect();
            keep_blind_ends(&mut by_check, floor);

            for own in by_check.values() {
                assert!(own.kinds.contains_key("lost-write"));
                assert_eq!(own.kinds.contains_key("lost-write-at-end"), is_kept, "{checks:?}, {floor}");
            }
        }
    }
}
