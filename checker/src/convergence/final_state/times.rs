//! How long the replicas took to converge, for the convergence check's stats, which [`crate::convergence::replicas`] defines.
//!
//! The *final* responses of a key are its last reads, after writes have stopped and faults are healed. Its time to
//! convergence runs from the last write or heal to the first response from which all agree. `key_ops` are one key's
//! operations.

use std::cmp::Reverse;

use super::contents::Contents;
use super::responses::End;
use crate::collections::index_sort::IndexSort;
use crate::convergence::final_reads::Reader;
use crate::history::version_index::{OpId, VersionIndex};
use crate::verdict::collector::Findings;
use crate::verdict::stats::Stat;

const NANOSECONDS_PER_MS: u64 = 1_000_000;

/// Collects the times to convergence of the keys whose final responses agree.
#[derive(Default)]
pub(in crate::convergence) struct Times {
    converged_ms: Vec<u64>,
    quiet_at_ns: u64,
    agreed_at_ns: u64,
}

impl Times {
    /// Records the time to convergence of a key whose final responses, `end`, all agree with the response `agreed`. Also advances
    /// the run's latest times at which a key had no more writes or faults, and at which a reader first saw the agreed state.
    pub(in crate::convergence) fn add(
        &mut self,
        index: &VersionIndex<'_>,
        key_ops: &[OpId],
        end: &End,
        agreed: OpId,
    ) {
        let agreeing = last_agreeing(index, key_ops, agreed);
        let time = |read: OpId| index.operation(read).end_ns().unwrap_or(0);
        let first = agreeing.first().copied().unwrap_or(agreed);
        self.converged_ms.push(time(first).saturating_sub(end.quiet_ns) / NANOSECONDS_PER_MS);

        self.quiet_at_ns = self.quiet_at_ns.max(end.quiet_ns);
        for &answer in &end.answers {
            let reader = Reader::of(index.operation(answer));
            let first = agreeing.iter().copied().find(|&read| Reader::of(index.operation(read)) == reader);
            self.agreed_at_ns = self.agreed_at_ns.max(time(first.unwrap_or(answer)));
        }
    }

    pub(in crate::convergence) fn record(&self, findings: &mut Findings) {
        findings.distribution("converged_ms", &self.converged_ms);
        if !self.converged_ms.is_empty() {
            findings.stat(Stat::QUIET_AT_NS.name(), self.quiet_at_ns);
            findings.stat(Stat::AGREED_AT_NS.name(), self.agreed_at_ns);
        }
    }
}

/// The successful operations with the same `f` as `agreed` (`read` or `replica-read`) that completed after the last such one
/// that disagrees with it, in order of completion.
fn last_agreeing(index: &VersionIndex<'_>, key_ops: &[OpId], agreed: OpId) -> Vec<OpId> {
    let f = index.operation(agreed).f();
    let is_answer = |&op_id: &OpId| index.entry_at(op_id).is_ok() && index.operation(op_id).f() == f;
    let mut answers: Vec<OpId> = key_ops.iter().copied().filter(is_answer).collect();
    answers.index_sort_by_key(|&op_id| Reverse(index.entry_at(op_id).end));

    let contents = Contents::of(index, agreed);
    let same = answers.iter().take_while(|&&op_id| Contents::of(index, op_id).agrees_with(&contents)).count();
    answers.truncate(same);
    answers.reverse();
    answers
}
