//! How often an anomaly showed, as a baseline records it.

use std::collections::BTreeMap;
use std::iter::zip;

use serde::{Deserialize, Serialize};

/// How often each check found an anomaly, by the check's name. Checks differ in what they can date, so each is compared with itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Frequencies(pub(super) BTreeMap<String, Frequency>);

/// How often one check found an anomaly in one run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Frequency {
    /// The findings that no fault explains.
    pub without_faults: Tally,
    /// Those that a fault may have caused.
    pub with_faults: Tally,
}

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
    /// The most that the load showed of one incident, without final reads.
    pub largest_in_load: u64,
    /// The number of findings that only final reads showed and whose cause lies in this part, even if they count for a later fault.
    pub shown_late: u64,
}

impl Tally {
    fn rate(&self) -> f64 {
        self.findings as f64 / self.operations.max(1) as f64
    }

    /// The one with the higher rate, or else with more operations. It gets the higher rate of `shown_late` too.
    fn or_higher(self, other: Self) -> Self {
        let higher =
            if (other.rate(), other.operations) > (self.rate(), self.operations) { other } else { self };
        let late =
            |run: Self| run.shown_late as f64 * higher.operations as f64 / run.operations.max(1) as f64;
        Self { shown_late: late(self).max(late(other)).ceil() as u64, ..higher }
    }
}

impl Frequencies {
    /// A check without an entry found nothing among the same operations.
    pub(super) fn of_check(&self, check: &str) -> Frequency {
        let none = |other: &Frequency| {
            Frequency::of(
                other.parts().map(|Tally { operations, .. }| Tally { operations, ..Tally::default() }),
            )
        };
        self.0.get(check).copied().or_else(|| self.0.values().next().map(none)).unwrap_or_default()
    }

    /// Whether it has operations in each part in which a `later` run has findings, so that their rates can be compared.
    pub(super) fn covers(&self, later: &Self) -> bool {
        let mut pairs =
            later.0.iter().flat_map(|(check, now)| zip(self.of_check(check).parts(), now.parts()));
        pairs.all(|(before, now)| before.operations > 0 || now.findings == 0)
    }

    /// Keeps the higher of two runs' rates, for each check and part. A gate must accept every run that was recorded.
    pub(super) fn absorb(&mut self, later: &Self) {
        let higher = |check: &String| {
            let [known, now] = [&*self, later].map(|run| run.of_check(check).parts());
            (check.clone(), Frequency::of(std::array::from_fn(|part| known[part].or_higher(now[part]))))
        };
        self.0 = self.0.keys().chain(later.0.keys()).map(higher).collect();
    }
}

impl Frequency {
    pub(super) fn of([without_faults, with_faults]: [Tally; 2]) -> Self {
        Self { without_faults, with_faults }
    }

    pub(super) fn parts(&self) -> [Tally; 2] {
        [self.without_faults, self.with_faults]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_keeps_the_operations_of_a_run_in_which_it_found_nothing() {
        let run = |check: &str, operations| {
            let with_faults = Tally { operations, ..Tally::default() };
            Frequencies([(check.to_owned(), Frequency { with_faults, ..Frequency::default() })].into())
        };
        for [mut first, second] in [[run("a", 500), run("b", 0)], [run("b", 0), run("a", 500)]] {
            first.absorb(&second);
            assert_eq!(first.of_check("b").with_faults.operations, 500);
        }
    }

    #[test]
    fn a_longer_run_does_not_raise_the_recorded_rate_of_late_findings() {
        let run =
            |findings, operations| Tally { findings, operations, shown_late: findings, ..Tally::default() };
        assert_eq!(run(200, 120_000).or_higher(run(12, 6_000)), run(12, 6_000));
    }
}
