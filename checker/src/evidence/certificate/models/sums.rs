//! Subset sums, for the verifier of a counter's counterexamples. They are stored as ranges of multiples of a *unit*, the
//! numbers' greatest common divisor. For 2, 2 and 10, the unit is 2 and the ranges are 0..=2 and 5..=7.

use std::collections::BTreeMap;

use super::super::search::Exhausted;
use crate::evidence::greatest_common_divisor;

/// The sums of all subsets of some numbers.
#[derive(Debug)]
pub(super) struct Sums {
    /// The numbers' greatest common divisor, or 0 if all are 0.
    unit: i128,
    /// Sorted, disjoint, inclusive ranges, in multiples of `unit`.
    runs: Vec<(i128, i128)>,
}

impl Sums {
    #[cfg(test)]
    fn of(numbers: impl Iterator<Item = i128>, steps: &mut u64) -> Result<Self, Exhausted> {
        Self::of_counted(numbers.map(|number| (number, 1)), steps)
    }

    /// The subset sums of a multiset, given as pairs of a number and its count. Deducts its work from the budget `steps`, and
    /// fails if that runs out.
    pub(super) fn of_counted(
        numbers: impl Iterator<Item = (i128, i128)>,
        steps: &mut u64,
    ) -> Result<Self, Exhausted> {
        let mut times: BTreeMap<i128, i128> = BTreeMap::new();
        for (number, count) in numbers.filter(|&(number, _)| number != 0) {
            *times.entry(number).or_default() += count;
        }
        let unit = times.keys().fold(0, |unit, &number| greatest_common_divisor(unit, number.abs()));
        let mut runs = vec![(0, 0)];
        let mut smallest_first: Vec<(i128, i128)> = times.into_iter().collect();
        smallest_first.sort_by_key(|(number, _)| number.abs());
        for (number, times) in smallest_first {
            let number = number / unit;
            // Split the count into batches of 1, 2, 4, … and the remainder. Every count up to `times` is a sum of
            // batches.
            let (mut left, mut some) = (times, 1);
            while left > 0 {
                let more = number * some.min(left);
                *steps = steps.checked_sub(runs.len() as u64).ok_or(Exhausted)?;
                runs = merged(&runs, more);
                (left, some) = (left - some.min(left), some * 2);
            }
        }
        Ok(Self { unit, runs })
    }

    /// Whether some subset has this sum.
    pub(super) fn has(&self, sum: i128) -> bool {
        if self.unit == 0 || sum % self.unit != 0 {
            return sum == 0;
        }
        let sum = sum / self.unit;
        let at = self.runs.partition_point(|&(_, last)| last < sum);
        self.runs.get(at).is_some_and(|&(first, _)| first <= sum)
    }
}

/// The union of the inclusive ranges `runs` and a copy shifted by `by`, as sorted ranges that neither overlap nor touch.
fn merged(runs: &[(i128, i128)], by: i128) -> Vec<(i128, i128)> {
    let moved = runs.iter().map(|&(first, last)| (first + by, last + by));
    let mut all: Vec<(i128, i128)> = runs.iter().copied().chain(moved).collect();
    all.sort_unstable();
    let mut merged: Vec<(i128, i128)> = Vec::with_capacity(all.len());
    for (first, last) in all {
        match merged.last_mut() {
            Some(before) if first <= before.1 + 1 => before.1 = before.1.max(last),
            _ => merged.push((first, last)),
        }
    }
    merged
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_selection_counts_and_no_other_sum() {
        let numbers = [3, 3, 3, -5, 20, 0];
        let sums = Sums::of(numbers.into_iter(), &mut 1_000).unwrap();
        let all: Vec<i128> = (0..1 << numbers.len())
            .map(|set| (0..numbers.len()).filter(|at| set >> at & 1 == 1).map(|at| numbers[at]).sum())
            .collect();
        assert!((-10..40).all(|sum| sums.has(sum) == all.contains(&sum)));
        assert_eq!(
            Sums::of([7; 900].into_iter(), &mut 40).map(|sums| (sums.has(6_293), sums.has(6_294))),
            Ok((true, false))
        );
        assert!(Sums::of((0..40).map(|n| 1 << n), &mut 1_000).is_ok_and(|sums| sums.has(1 << 39)));
        assert_eq!(Sums::of((0..40).map(|n| 3_i128.pow(n)), &mut 1_000).err(), Some(Exhausted));
    }
}
