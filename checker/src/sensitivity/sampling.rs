//! Tries faults in an order that allows stopping at any time.
//!
//! Each fault costs a recheck of one key or of the whole history, which takes an unpredictable time, so the caller may stop
//! early ([`SensitivityPlan::stop`]). The faults of each kind are shuffled and the kinds take turns, so those tried by then
//! are a fair sample of each kind. [`LEAST`] of each are always tried.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use super::{LEAST, Reason, Rng, SensitivityPlan, Tally};
use crate::collections::collect_tree::CollectTree;
use crate::collections::parallel::in_parallel;

/// One kind of fault: its number of sites, and the sites sampled.
pub(crate) struct Sampled<T> {
    pub(crate) name: String,
    pub(crate) places: u64,
    pub(crate) picked: Vec<T>,
}

impl<'p, T> Sampled<&'p T> {
    /// Samples as many sites as the plan requests, evenly spread.
    pub(crate) fn of(name: &str, places: &'p [T], plan: &SensitivityPlan<'_>) -> Self {
        Self::of_stream(0, name, places, plan)
    }

    /// Like [`Sampled::of`], with this random stream.
    pub(crate) fn of_stream(stream: u64, name: &str, places: &'p [T], plan: &SensitivityPlan<'_>) -> Self {
        let (mut rng, count) = (Rng::new(plan.seed, stream), places.len() as u64);
        let picks = rng.one_of_each_stratum(count, plan.injections);
        let picked = picks.filter_map(|at| places.get(usize::try_from(at).ok()?)).collect();
        Self { name: name.to_owned(), places: count, picked }
    }
}

/// Tries the sampled faults until the plan says to stop. Kinds without a site get no tally.
pub(crate) fn tallies<T: Send + Sync>(
    mut kinds: Vec<Sampled<T>>,
    plan: &SensitivityPlan<'_>,
    outcome: impl Fn(&T) -> Result<(), &'static Reason> + Sync,
) -> BTreeMap<String, Tally> {
    let mut tallies = Vec::new();
    let mut turns = Vec::new();
    for (number, kind) in kinds.iter_mut().enumerate() {
        tallies.push((kind.name.clone(), Tally { places: kind.places, ..Tally::default() }));
        Rng::new(plan.seed, SHUFFLES + number as u64).shuffle(&mut kind.picked);
        turns.extend((0..kind.picked.len()).map(|turn| (turn, number)));
    }
    take_turns(tallies, turns, plan, &|turn, number| outcome(&kinds[number].picked[turn]))
}

/// Counts each turn in the tally of its kind. It is not generic, so that it is compiled only once.
fn take_turns(
    mut tallies: Vec<(String, Tally)>,
    mut turns: Vec<(usize, usize)>,
    plan: &SensitivityPlan<'_>,
    outcome: &(dyn Fn(usize, usize) -> Result<(), &'static Reason> + Sync),
) -> BTreeMap<String, Tally> {
    turns.sort_unstable();
    let is_over = || plan.stop.is_some_and(|stop| stop.load(Ordering::Relaxed));
    let tried = in_parallel(turns.iter(), |&(turn, number)| {
        let goes_on = (turn as u64) < LEAST || !is_over();
        goes_on.then(|| (number, outcome(turn, number)))
    });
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
        Sampled { name: name.to_owned(), places: picked, picked: (0..picked).collect() }
    }

    fn even(fault: &u64) -> Result<(), &'static Reason> {
        if fault.is_multiple_of(2) { Ok(()) } else { Err(&EXCUSED) }
    }

    #[test]
    fn without_a_stop_everything_is_tried_once() {
        let plan = SensitivityPlan::new(1);
        let measured = tallies(vec![kind("a", 100), kind("b", 7), kind("none", 0)], &plan, even);
        assert_eq!(measured.len(), 2, "what has no place has no tally");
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
            assert!((190..=210).contains(&tally.injected), "{measured:?}");
            assert!((70..130).contains(&tally.refuted), "{measured:?}");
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
}
