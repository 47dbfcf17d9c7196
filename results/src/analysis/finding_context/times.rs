//! Lists when the faults and changes of a finding's moment began and ended, so that a reader can place them among its operations.

use super::{Situation, title};
use crate::text::words::seconds;

/// The most periods that are listed.
const PERIODS_MAX: usize = 3;

impl Situation<'_> {
    /// Such as `partition n1 9.100 to 12.045 s, move 9.870 to 9.921 s`. `None` if the moment has no fault and no change.
    pub(crate) fn times(&self) -> Option<String> {
        let last_healed = self.healed.first().filter(|_| self.active.is_empty()).map(|(fault, _)| fault);
        let faults = self.active.iter().chain(last_healed);
        let faults = faults.filter_map(|fault| Some((fault.window(self.end_ns)?, title(fault))));
        let (striking, usual) = self.changes.split_at(self.striking_changes);
        let dated = |change: &super::Change| (change.period, change.name.clone());

        let all = striking.iter().map(dated).chain(faults).chain(usual.iter().map(dated));
        let mut periods = Vec::from_iter(all.take(PERIODS_MAX));
        periods.sort();

        let describe = |((from_ns, to_ns), name): ((u64, u64), String)| {
            format!("{name} {} to {}", seconds(from_ns).trim_end_matches(" s"), seconds(to_ns))
        };
        (!periods.is_empty()).then(|| Vec::from_iter(periods.into_iter().map(describe)).join(", "))
    }
}
