//! Lists when the faults and changes of a finding's moment began and ended, for comparison with the times of its operations.
//!
//! The *moment* runs from the missed write to the wrong response. *Changes* are maintenance commands and index creations.

use std::cmp::Reverse;

use super::changes::Span;
use super::{RECENT_NS, Situation, qualified_title};
use crate::text::words::seconds;

/// The most periods that are listed.
const PERIODS_MAX: usize = 3;

impl Situation<'_> {
    /// Lists the periods of the moment's faults and changes: `partition n1 9.100 to 12.045 s, move 9.870 to 9.921 s`. `None` if
    /// there are none.
    pub(crate) fn times(&self) -> Option<String> {
        let just_healed = self.healed.first().filter(|(_, ns)| self.active.is_empty() && *ns <= RECENT_NS);
        let faults = self.active.iter().chain(just_healed.map(|(fault, _)| fault));
        let faults = faults.filter_map(|fault| Some((fault.window(self.end_ns)?, qualified_title(fault))));
        let changes = self
            .changes
            .iter()
            .flat_map(|change| change.periods.iter().map(|period| (*period, change.name.clone())));
        describe(faults.chain(changes).collect())
    }
}

/// Formats the named periods in order of time. Of more than `PERIODS_MAX`, it keeps the first to begin and those that end last,
/// and counts the rest. `None` if there are none.
fn describe(mut periods: Vec<(Span, String)>) -> Option<String> {
    periods.sort();
    let omitted = periods.len().saturating_sub(PERIODS_MAX);
    if omitted > 0 {
        periods[1..].sort_by_key(|((_, to_ns), _)| Reverse(*to_ns));
        periods.truncate(PERIODS_MAX);
        periods.sort();
    }

    let mut parts = Vec::from_iter(periods.iter().map(|((from_ns, to_ns), name)| {
        format!("{name} {} to {}", seconds(*from_ns).trim_end_matches(" s"), seconds(*to_ns))
    }));
    parts.extend((omitted > 0).then(|| format!("and {omitted} more")));
    (!parts.is_empty()).then(|| parts.join(", "))
}

#[cfg(test)]
mod tests {
    use super::describe;

    #[test]
    fn of_many_periods_the_first_and_the_latest_are_listed() {
        let second = 1_000_000_000;
        let periods = [(5, 6), (1, 2), (2, 9), (3, 4), (4, 5)];
        let periods = periods.map(|(from, to)| ((from * second, to * second), format!("kill n{from}")));

        assert_eq!(
            describe(periods.into()).unwrap(),
            "kill n1 1.000 to 2.000 s, kill n2 2.000 to 9.000 s, kill n5 5.000 to 6.000 s, and 2 more"
        );
        assert_eq!(describe(Vec::new()), None);
    }
}
