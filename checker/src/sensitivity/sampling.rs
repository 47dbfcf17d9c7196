//! Tries faults in an order that allows stopping at any time.
//!
//! This measures *sensitivity*: the fraction of simulated defects (*faults*), injected into copies of a valid history, that a
//! check detects. A *site* is a point in the history where a fault can be injected, and a *tally* counts the faults of one kind
//! that were tried and detected.
//!
//! Each fault costs a recheck of one key or of the whole history, which takes an unpredictable time, so the caller may stop
//! early ([`SensitivityPlan::stop`]). The faults of each kind are shuffled and the kinds take turns, so those tried by then
//! are a fair sample of each kind. [`LEAST`] of each are always tried, and as many at the [end](super::ending) of the run.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::Ordering;

use rand::seq::SliceRandom;

use super::ending::sites_at_end;
use super::{AT_END, LEAST, Reason, SensitivityPlan, Tally, one_of_each_stratum, random_stream};
use crate::collections::collect_tree::CollectTree;
use crate::collections::parallel::in_parallel;

/// One kind of fault: its number of sites, and the sites sampled.
pub(crate) struct Sampled<T> {
    pub(crate) name: String,
    pub(crate) site_count: u64,
    /// In the order of the history, so that the last ones are its end.
    pub(crate) picked: Vec<T>,
}

impl<'p, T> Sampled<&'p T> {
    /// Samples up to `plan.injections` of the `sites` at which the fault `name` could be injected: a random one from
    /// each of that many near-equal ranges.
    pub(crate) fn of(name: &str, sites: &'p [T], plan: &SensitivityPlan<'_>) -> Self {
        Self::of_stream(0, name, sites, plan)
    }

    /// Like [`Sampled::of`], but draws from the random stream numbered `stream`, so that samples with one seed are independent.
    pub(crate) fn of_stream(stream: u64, name: &str, sites: &'p [T], plan: &SensitivityPlan<'_>) -> Self {
        let (mut rng, count) = (random_stream(plan.seed, stream), sites.len() as u64);
        let picks = one_of_each_stratum(&mut rng, count, plan.injections);
        let picked = picks.filter_map(|at| sites.get(usize::try_from(at).ok()?)).collect();
        Self { name: name.to_owned(), site_count: count, picked }
    }
}

/// The sites that one tally counts.
struct Series {
    name: String,
    site_count: u64,
    kind: usize,
    /// Indexes into the kind's sampled sites, in the order in which they are tried.
    sites: Vec<usize>,
}

/// Tries the sampled faults in parallel until the plan says to stop, and returns the tallies by name, including those for the
/// end of the run (`-at-end`). `outcome` injects a fault at one site, and returns `Ok` if it was detected, or else why not.
/// Kinds without a site get no tally.
pub(crate) fn tallies<T: Send + Sync>(
    kinds: Vec<Sampled<T>>,
    plan: &SensitivityPlan<'_>,
    outcome: impl Fn(&T) -> Result<(), &'static Reason> + Sync,
) -> BTreeMap<String, Tally> {
    let mut series = Vec::new();
    let mut known = Vec::new();
    let mut sites = Vec::new();
    for (number, Sampled { name, site_count, picked }) in kinds.into_iter().enumerate() {
        series.extend(series_of(number, &name, site_count, picked.len(), plan.seed));
        known.push(vec![OnceLock::new(); picked.len()]);
        sites.push(picked);
    }

    // A site at the end is in two series, and is tried once.
    take_turns(series, plan, &|kind, site| *known[kind][site].get_or_init(|| outcome(&sites[kind][site])))
}

/// The shuffled series of all sampled sites of a kind, and the `-at-end` series if the kind has one. `kind` is the kind's
/// index, `site_count` its number of sites, and `sampled` how many of them were sampled.
fn series_of(kind: usize, name: &str, site_count: u64, sampled: usize, seed: u64) -> Vec<Series> {
    let mut sites: Vec<usize> = (0..sampled).collect();
    sites.shuffle(&mut random_stream(seed, SHUFFLES + kind as u64));

    let end = sites_at_end(name, sampled).map(|count| Series {
        name: format!("{name}{AT_END}"),
        site_count: site_count * count as u64 / sampled as u64,
        kind,
        sites: sites.iter().copied().filter(|&site| site >= sampled - count).collect(),
    });
    std::iter::once(Series { name: name.to_owned(), site_count, kind, sites }).chain(end).collect()
}

/// Tries one site of each series in turn, until the plan says to stop, and returns the tallies by name. `outcome` takes the
/// indexes of a kind and of a sampled site. It is `dyn`, so that this function is compiled only once.
fn take_turns(
    series: Vec<Series>,
    plan: &SensitivityPlan<'_>,
    outcome: &(dyn Fn(usize, usize) -> Result<(), &'static Reason> + Sync),
) -> BTreeMap<String, Tally> {
    let mut turns = Vec::new();
    for (number, own) in series.iter().enumerate() {
        turns.extend((0..own.sites.len()).map(|turn| (turn, number)));
    }
    turns.sort_unstable();

    let is_over = || plan.stop.is_some_and(|stop| stop.load(Ordering::Relaxed));
    let tried = in_parallel(turns.iter(), |&(turn, number)| {
        let goes_on = (turn as u64) < LEAST || !is_over();
        goes_on.then(|| (number, outcome(series[number].kind, series[number].sites[turn])))
    });

    let empty = |Series { name, site_count, .. }| (name, Tally { places: site_count, ..Tally::default() });
    let mut tallies: Vec<_> = series.into_iter().map(empty).collect();
    for (number, outcome) in tried.into_iter().flatten() {
        tallies[number].1.count(outcome);
    }
    tallies.into_iter().filter(|(_, tally)| tally.places > 0).collect_tree()
}

/// The first random stream for shuffles. Lower streams sample sites.
const SHUFFLES: u64 = 1 << 32;

#[cfg(test)]
mod tests {
    use std::sync::Mutex;
    use std::sync::atomic::AtomicBool;

    use super::*;
    use crate::sensitivity::EXCUSED;

    /// A kind of which every second fault is found.
    fn kind(name: &str, picked: u64) -> Sampled<u64> {
        Sampled { name: name.to_owned(), site_count: picked, picked: (0..picked).collect() }
    }

    fn even(fault: &u64) -> Result<(), &'static Reason> {
        if fault.is_multiple_of(2) { Ok(()) } else { Err(&EXCUSED) }
    }

    #[test]
    fn without_a_stop_everything_is_tried_once() {
        let plan = SensitivityPlan::new(1);
        let measured = tallies(vec![kind("a", 100), kind("b", 7), kind("none", 0)], &plan, even);
        assert_eq!(Vec::from_iter(measured.keys()), ["a", "a-at-end", "b"], "what has no place has no tally");
        assert_eq!((measured["a"].injected, measured["a"].refuted), (100, 50));
        assert_eq!((measured["b"].injected, measured["b"].refuted), (7, 4));
    }

    #[test]
    fn a_stop_leaves_a_fair_sample_of_each_kind() {
        let stop = AtomicBool::new(false);
        let plan = SensitivityPlan { stop: Some(&stop), ..SensitivityPlan::new(1) };
        let seen = Mutex::new(Vec::new());
        let until_enough = |fault: &u64| {
            let mut seen = seen.lock().unwrap();
            seen.push(*fault);
            stop.store(seen.len() >= 400, Ordering::Relaxed);
            even(fault)
        };
        let measured = tallies(vec![kind("a", 10_000), kind("b", 5_000)], &plan, until_enough);
        for tally in measured.values() {
            assert!((95..=120).contains(&tally.injected), "{measured:?}");
            assert!((35..70).contains(&tally.refuted), "{measured:?}");
        }
        let seen = seen.into_inner().unwrap();
        assert!(seen.iter().any(|fault| *fault < 1_000) && seen.iter().any(|fault| *fault > 9_000));
    }

    #[test]
    fn a_few_of_each_kind_are_tried_in_any_case() {
        let stop = AtomicBool::new(true);
        let plan = SensitivityPlan { stop: Some(&stop), ..SensitivityPlan::new(1) };
        let measured = tallies(vec![kind("a", 1_000), kind("b", 5)], &plan, even);
        assert_eq!((measured["a"].injected, measured["b"].injected), (LEAST, 5));
    }

    #[test]
    fn the_end_is_tried_in_any_case() {
        let stop = AtomicBool::new(true);
        let plan = SensitivityPlan { stop: Some(&stop), ..SensitivityPlan::new(1) };
        let blind_at_end = |fault: &u64| if *fault < 900 { Ok(()) } else { Err(&EXCUSED) };

        let measured = tallies(vec![kind("a", 1_000)], &plan, blind_at_end);
        let end = &measured["a-at-end"];
        assert_eq!((end.places, end.injected, end.refuted), (100, LEAST, 0));
    }
}
