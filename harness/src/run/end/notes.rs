//! What a run notes about its findings, from its options and its faults.

use growler_checker::Evaluation;
use growler_checker::finding::{Finding, Note};
use growler_checker::verdict::Validity;
use growler_results::verdict::Reason;

use super::Ending;
use crate::run::fail_fast;

impl Ending {
    /// Adds the notes and errors that follow from the findings: an unconfirmed alarm of `--fail-fast`, planted bugs that were not
    /// found, and data that may have been only in memory.
    pub(super) fn note_findings(&mut self, evaluation: &Evaluation) {
        self.run.end.reasons.extend(self.false_alarm(evaluation).map(Reason::internal));

        let elsewhere = self.context.companions.iter().flat_map(|companion| &companion.results.findings);
        let found: Vec<_> = evaluation.findings().chain(elsewhere).flat_map(Finding::names).collect();
        let unseen =
            self.context.spec.unseen_bugs(&found).into_iter().filter(|_| self.run.test.chosen.is_none());
        self.run.test.notes.splice(0..0, Vec::from_iter(unseen.map(Note::remark)));
        if self.may_have_lost_memory(evaluation) {
            self.remark(crate::run::faults::disruptions::IN_MEMORY.to_owned());
        }
    }

    /// Whether the findings may only mean that the cluster keeps its data in memory. It would then lose data, or its tables,
    /// the first time that all nodes are down. False if its nodes were seen to write to their disks.
    fn may_have_lost_memory(&self, evaluation: &Evaluation) -> bool {
        let Some(restart_ns) = self.load.first_full_restart_ns else { return false };
        // The note advises limiting faults to a minority of the nodes, which a single node does not have.
        if self.context.spec.target.cluster().is_none_or(|file| file.nodes.len() < 2) {
            return false;
        }

        if self.run.test.disruptions.as_ref().is_some_and(|seen| seen.sites_seen > 0) {
            return false;
        }

        let operations = self.loaded.history.operations();
        let start_ns = |index: &u64| {
            let at = operations.binary_search_by_key(index, |op| op.index).ok()?;
            Some(operations[at].start_ns())
        };
        let period = |finding: &Finding| {
            let starts = finding.anomaly.ops.iter().filter_map(start_ns);
            starts.clone().min().zip(starts.max())
        };
        let is_loss = |finding: &&Finding| finding.name().starts_with("lost-");
        let losses = evaluation.findings().filter(is_loss).filter_map(period);
        let has_served_since = operations.iter().any(|op| op.start_ns() > restart_ns && op.is_served());
        let has_stayed_down = !self.run.end.not_recovered.is_empty() && !has_served_since;
        first_loss_spans(losses, restart_ns) || has_stayed_down
    }

    /// An error message that reports a bug in growler, if `--fail-fast` raised an alarm and the checks do not confirm it.
    fn false_alarm(&self, evaluation: &Evaluation) -> Option<String> {
        let events = match self.loaded.long() {
            // A long history may have too many findings to list them for every key, so any finding confirms the alarm.
            Some(_) if evaluation.validity() == Validity::Invalid => return None,
            Some(_) => self.loaded.history.events().last()?.index as usize,
            None => self.loaded.history.events().len(),
        };
        fail_fast::contradiction(self.load.alarm.as_ref()?, &evaluation.reports, events)
    }
}

/// Whether the loss that showed first began before a restart and showed after it. A loss that had shown before the restart has
/// another cause. Each of `losses` has the start times of a finding's first and last operation.
fn first_loss_spans(losses: impl Iterator<Item = (u64, u64)>, restart_ns: u64) -> bool {
    let first_loss = losses.min_by_key(|(_, last)| *last);
    first_loss.is_some_and(|(first, last)| first < restart_ns && restart_ns < last)
}

#[cfg(test)]
mod tests {
    use super::first_loss_spans;

    #[test]
    fn a_restart_is_blamed_only_for_the_first_loss() {
        let is_blamed = |losses: &[(u64, u64)]| first_loss_spans(losses.iter().copied(), 5);
        assert!(is_blamed(&[(6, 9), (4, 7)]));
        assert!(!is_blamed(&[(4, 7), (1, 2)]));
        assert!(!is_blamed(&[(6, 9)]));
        assert!(!is_blamed(&[]));
    }
}
