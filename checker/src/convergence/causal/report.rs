//! Reports the violations that the causal consistency check finds. If a session guarantee or the provenance check (that every
//! value read was written) has a name for one, that name is used.
//!
//! An operation's *causal past* is all that precedes it through its client's earlier operations and the writes that they
//! read. A *hop* is an operation on such a path, with the edge that leads to it.

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::path::{CausalOrder, Hop};
use crate::anomaly::{self, CAUSALITY_VIOLATED};
use crate::convergence::proof::{Tally, finding, name_of_unwritten, op, state};
use crate::convergence::session_view::observed_writes::written;
use crate::convergence::stats::Rate;
use crate::finding::Finding;
use crate::finding::facts::eventual::{CausalLink, CausalStep, EventualFacts};
use crate::history::Outcome;
use crate::history::version_index::{Action, OpId, VersionIndex};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;

/// A response that lacks an operation of its causal past.
#[derive(Clone, Copy)]
pub(super) struct MissedCause {
    pub(super) response: OpId,
    pub(super) missed: OpId,
}

/// Reports reads of values that had not been written, one finding per key and value. Each of `reads` is a read, and the write
/// of its value if that was invoked after the read.
pub(super) fn unwritten(index: &VersionIndex<'_>, reads: &[(OpId, Option<OpId>)], findings: &mut Findings) {
    findings.stat("baseless_reads", reads.len());
    if reads.is_empty() {
        return;
    }
    let failed = index.entries.pairs().filter(|(_, entry)| entry.outcome == Outcome::Fail);
    let mut first_failed = FxHashMap::default();
    for (op_id, entry) in failed {
        first_failed.entry((entry.key, written(index, op_id))).or_insert(op_id);
    }
    let mut values = Tally::default();
    for &(read, late) in reads {
        let value = (index.entry_at(read).key, index.operation(read).result());
        let failed = first_failed.get(&value).copied();
        let failed = failed.filter(|&write| index.entry_at(write).call < index.entry_at(read).end);
        values.add(value, (read, late, failed));
    }
    for ((read, late, failed), count) in values.into_proofs() {
        let write = failed.or(late);
        let name = name_of_unwritten(write.map(|write| index.operation(write)));
        findings.add_with(name, || {
            let cause = write.map(|write| op(index, write));
            let facts = EventualFacts::UnwrittenValue { write: cause, observed: state(index, read) };
            let proof: Vec<OpId> = late.into_iter().chain([read]).collect();
            let mut finding = finding(index, CAUSALITY_VIOLATED, &proof, facts);
            finding.specialise(name);
            Finding { count, cause, ..finding.with_context(failed.map(|write| index.operation(write).index)) }
        });
    }
}

pub(super) fn lacking(
    pasts: &CausalOrder<'_, '_>,
    lacking: &[MissedCause],
    rates: &[Rate],
    interim: &Interim<'_>,
    findings: &mut Findings,
) {
    let index = pasts.index;
    let by_kind = rates.iter().enumerate().filter(|(_, rate)| rate.judged > 0);
    let by_kind = by_kind.map(|(kind, rate)| (index.kinds.name(kind), rate.json())).collect();
    findings.stat("by", Value::Object(by_kind));
    findings.stat("lacking", lacking.len());
    let mut missed = Tally::default();
    lacking.iter().for_each(|&lack| missed.add((lack.name(index), lack.missed), lack));
    for (lack, count) in missed.into_proofs() {
        // The proof of each finding may take a search of the whole history.
        findings.build_less_if_failed(interim);
        let (name, MissedCause { response, missed }) = (lack.name(index), lack);
        findings.add_with(name, || {
            let key = index.entry_at(response).key;
            let is_lacked = |earlier: OpId| {
                index.entry_at(earlier).key == key
                    && super::lacks(index, pasts.causes, response, earlier)
                    && pasts.order.confirms(response, earlier)
            };
            let way = (name == CAUSALITY_VIOLATED).then(|| pasts.way(response, |_| [], is_lacked)).flatten();
            let way =
                way.unwrap_or_else(|| vec![(CausalLink::Session, missed), (CausalLink::Session, response)]);
            let mut finding = along(index, &way, |steps| EventualFacts::CauseMissed { steps });
            finding.specialise(name);
            Finding { count, ..finding.caused_by(index.operation(missed).index) }
        });
    }
}

impl MissedCause {
    fn name(self, index: &VersionIndex<'_>) -> &'static str {
        let (missed, response) = (index.entry_at(self.missed), index.entry_at(self.response));
        match (missed.act == Action::Read, response.act == Action::Read) {
            _ if missed.session != response.session => CAUSALITY_VIOLATED,
            (false, true) => anomaly::READ_YOUR_WRITES_VIOLATED,
            (true, true) => anomaly::MONOTONIC_READS_VIOLATED,
            (false, false) => anomaly::MONOTONIC_WRITES_VIOLATED,
            (true, false) => anomaly::WRITES_FOLLOW_READS_VIOLATED,
        }
    }
}

pub(super) fn cycles(index: &VersionIndex<'_>, cycles: &[Vec<Hop>], findings: &mut Findings) {
    findings.stat("circles", cycles.len());
    for way in cycles {
        findings
            .add_with(CAUSALITY_VIOLATED, || along(index, way, |steps| EventualFacts::CausalCycle { steps }));
    }
}

/// Builds a `causality-violated` finding whose proof is `way`, a path from cause to effect. `facts` wraps the path's steps.
fn along(index: &VersionIndex<'_>, way: &[Hop], facts: fn(Vec<CausalStep>) -> EventualFacts) -> Finding {
    let step = |(at, &(link, op_id)): (usize, &Hop)| CausalStep {
        link: (at > 0).then_some(link),
        state: state(index, op_id),
    };
    let proof: Vec<OpId> = way.iter().map(|&(_, op_id)| op_id).collect();
    finding(index, CAUSALITY_VIOLATED, &proof, facts(way.iter().enumerate().map(step).collect()))
}
