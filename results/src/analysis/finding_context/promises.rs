//! The key of a cluster file that rules out the fault behind a finding, for a system that does not promise to survive it.

use growler_plan::FaultEntry;

use super::Situation;
use crate::files::contents::Contents;

const POWER_LOSS: &str =
    "if the system does not promise to survive a power loss, set `disks = false` in the cluster file";
const SKEW: &str = "if the system does not promise to tolerate this clock skew, set `max-skew` or `clocks = false` in the cluster file";

impl Situation<'_> {
    /// One line for a power loss that discarded something before the finding, and one for a skew that its context names.
    pub(crate) fn keys_to_set(&self, contents: &Contents<'_>) -> Vec<&'static str> {
        if contents.test.as_ref().is_none_or(|test| test.values_of("cluster").is_empty()) {
            return Vec::new();
        }
        let has_lost = |fault: &&FaultEntry| fault.fault == "power-loss" && !fault.facts().undone.is_empty();
        let before = self.fault_before().map(|(fault, _)| fault);
        let has_skew = self.active.iter().copied().chain(before).any(|fault| fault.fault == "clock");
        [self.crashes.iter().any(has_lost).then_some(POWER_LOSS), has_skew.then_some(SKEW)]
            .into_iter()
            .flatten()
            .collect()
    }
}
