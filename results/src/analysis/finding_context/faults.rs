//! The clause that names the faults of a finding: those during its operations, between them, or just before them.

use growler_plan::FaultEntry;

use super::{Occurrence, RECENT_NS, Situation, Step, qualified_title, titles, titles_in_sequence};
use crate::text::words::duration;

impl Situation<'_> {
    /// The active faults that met an operation of the finding, and the others.
    fn during_and_between(&self) -> (Vec<&FaultEntry>, Vec<&FaultEntry>) {
        let meets = |fault: &FaultEntry, step: &Step<'_>| {
            let start = step.op.start_ns().max(self.span.0);
            let end = step.op.last_event_ns().min(self.span.1);
            start <= end && fault.overlaps(start, end, u64::MAX)
        };
        self.active.iter().partition(|fault| match &self.occurrence {
            Occurrence::Operations(steps) => steps.iter().any(|step| meets(fault, step)),
            _ => true,
        })
    }

    /// The fault that had just ended, and how long before, unless an active one explains more.
    pub(super) fn fault_before(&self) -> Option<(&FaultEntry, u64)> {
        let (during, between) = self.during_and_between();
        let is_relevant = during.is_empty() && (between.is_empty() || self.begins_at_missed_write);
        self.healed.first().copied().filter(|(_, ns)| is_relevant && *ns <= RECENT_NS)
    }

    pub(super) fn fault_clause(&self) -> Option<String> {
        let (during, between) = self.during_and_between();
        Some(match (during.is_empty(), between.is_empty(), self.fault_before()) {
            (false, true, _) => format!("during {}", titles_in_sequence(&during)),
            (false, false, _) => {
                format!("during {}, with {} in between", titles_in_sequence(&during), titles(&between))
            }
            (true, false, Some((fault, ns))) => {
                let (gap, ended) = (duration(ns), qualified_title(fault));
                format!("{gap} after {ended} ended, with {} in between", titles(&between))
            }
            (true, false, _) => format!("between the operations: {}", titles(&between)),
            (true, true, Some((fault, ns))) => {
                format!("{} after {} ended", duration(ns), qualified_title(fault))
            }
            (true, true, _) if self.knows_all_faults => "no fault was active".to_owned(),
            (true, true, _) => return None,
        })
    }
}
