//! A run's measured sensitivity, and whether it is high enough.
//!
//! A *mutation* is a simulated defect in a copy of the history. *Sensitivity* is the fraction of mutations that a check detects.
//!
//! Each check that passed measures its own ([`growler_checker::sensitivity`]). If several checks detect one kind of
//! mutation, the best of them counts, which may be less than they detect together.
//!
//! `--min-sensitivity` applies to every kind of mutation with at least [`PLACES_MIN`] possible positions. With fewer, the
//! fraction means little, and a kind with none does not concern this workload. Mutations amid concurrent writes are separate
//! kinds, which are reported but not enforced. The minimum is compared with the measured fraction, which is unbiased; its
//! confidence interval is only reported.

use std::collections::BTreeMap;

use growler_checker::sensitivity::{LEAST, Sensitivity, Tally, is_judged, shows_as};

use crate::text::words::join_and;

/// The minimum number of possible positions in the history for a kind of mutation to affect the verdict. At least this many are
/// tried.
pub(crate) const PLACES_MIN: u64 = LEAST;

/// For each kind of mutation, the counts of the check that detected the largest fraction. `measured` is keyed by check name.
#[must_use]
pub(crate) fn by_kind(measured: &BTreeMap<String, Sensitivity>) -> BTreeMap<&str, &Tally> {
    let mut kinds: BTreeMap<&str, &Tally> = BTreeMap::new();
    for (kind, tally) in measured.values().flat_map(|sensitivity| &sensitivity.kinds) {
        let best = kinds.entry(kind).or_insert(tally);
        if tally.share() > best.share() {
            *best = tally;
        }
    }
    kinds
}

/// A reason for each kind of mutation whose detected fraction is below `floor` (`--min-sensitivity`). Kinds whose anomaly is
/// allowed (`permits`) are exempt. If all are, that is itself a reason, because the run could not have failed.
pub(crate) fn shortfalls(
    measured: &BTreeMap<String, Sensitivity>,
    floor: f64,
    permits: impl Fn(&str) -> bool,
) -> Vec<String> {
    let decides = |tally: &Tally| tally.places >= PLACES_MIN && tally.injected > 0;
    let kinds = by_kind(measured).into_iter().filter(|(kind, _)| is_judged(kind));
    let (allowed, kinds): (Vec<_>, Vec<_>) = kinds.partition(|(kind, _)| permits(shows_as(kind)));
    if kinds.is_empty() && !allowed.is_empty() {
        let names: Vec<&str> = allowed.iter().map(|&(kind, _)| kind).collect();
        return vec![format!(
            "every anomaly that this run could detect is allowed: {}",
            join_and(&names, "and")
        )];
    }
    let kinds = kinds.into_iter();
    let short = kinds.filter(|(_, tally)| decides(tally) && tally.share() < floor);
    short
        .map(|(kind, tally)| {
            let why = tally.main_reason().map(|reason| {
                let count = tally.rest.get(reason.name).copied().unwrap_or_default();
                format!("; {count} were missed because {} ({})", reason.about, reason.advice)
            });
            format!(
                "only {} of {} {kind} mutations were detected, a sensitivity of {:.2}{}, below \
                 --min-sensitivity {floor:.2}{}",
                tally.refuted,
                tally.injected,
                rounded_down(tally.share()),
                within(tally.interval()),
                why.unwrap_or_default()
            )
        })
        .collect()
}

/// Formats a confidence interval as ` (0.43 to 0.56)`. Empty if the interval is a point.
#[must_use]
pub fn within([low, high]: [f64; 2]) -> String {
    if low < high { format!(" ({low:.2} to {high:.2})") } else { String::new() }
}

/// Rounds down to two decimals, so that a value below the floor never looks equal to it.
fn rounded_down(share: f64) -> f64 {
    (share * 100.0).floor() / 100.0
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally(positions: u64, refuted: u64, rest: &[(&str, u64)]) -> Tally {
        let injected = refuted + rest.iter().map(|(_, count)| count).sum::<u64>();
        let rest = rest.iter().map(|&(name, count)| (name.to_owned(), count)).collect();
        Tally { places: positions, injected, refuted, rest }
    }

    fn measured(of: &[(&str, &[(&str, Tally)])]) -> BTreeMap<String, Sensitivity> {
        let kinds = |kinds: &[(&str, Tally)]| Sensitivity {
            kinds: kinds.iter().map(|(kind, tally)| ((*kind).to_owned(), tally.clone())).collect(),
        };
        of.iter().map(|(check, tallies)| ((*check).to_owned(), kinds(tallies))).collect()
    }

    #[test]
    fn a_kind_below_the_floor_is_named_with_its_main_reason_and_what_to_change() {
        let stale = tally(300, 99, &[("concurrent", 40), ("no-later-read", 61)]);
        let lost = tally(300, 200, &[]);
        let measured = measured(&[("linearizable", &[("stale-read", stale), ("lost-write", lost)])]);
        let sentences = shortfalls(&measured, 0.5, |_| false);
        assert_eq!(
            sentences,
            ["only 99 of 200 stale-read mutations were detected, a sensitivity of 0.49 (0.43 to 0.56), \
                 below --min-sensitivity 0.50; 61 were missed because the item was never observed again \
                 (read more, or use fewer keys, so that items are observed again)"]
        );
        assert!(shortfalls(&measured, 0.49, |_| false).is_empty());
        assert!(shortfalls(&measured, 0.0, |_| false).is_empty());
    }

    #[test]
    fn a_kind_with_few_sites_does_not_decide() {
        let few = |positions| {
            measured(&[("linearizable", &[("delete-undone", tally(positions, 0, &[("concurrent", 19)]))])])
        };
        assert!(shortfalls(&few(PLACES_MIN - 1), 0.5, |_| false).is_empty());
        assert_eq!(shortfalls(&few(PLACES_MIN), 0.5, |_| false).len(), 1);
    }

    #[test]
    fn the_best_of_several_checks_counts() {
        let (blind, sharp) = (tally(50, 0, &[("concurrent", 50)]), tally(50, 50, &[]));
        let both =
            measured(&[("linearizable", &[("stale-read", sharp)]), ("sessions", &[("stale-read", blind)])]);
        assert!(by_kind(&both)["stale-read"].share() > 0.99);
        assert!(shortfalls(&both, 0.5, |_| false).is_empty());
    }
}
