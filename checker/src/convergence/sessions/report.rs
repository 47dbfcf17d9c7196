//! Builds the results of the session guarantees check: counts, and one finding for each guarantee and missed operation.
//!
//! A *session* is one client's sequence of operations. A response *lacks* a write if its version shows that it certainly
//! misses the write. A *sighting* is the evidence that a session saw another's write, and so must also reflect what preceded
//! that write.

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::Guarantee;
use super::dependencies::Sighting;
use crate::convergence::proof::{Tally, finding, state};
use crate::convergence::session_view::logs::Missing;
use crate::convergence::stats::Rate;
use crate::convergence::write_order::chains::SessionOrder;
use crate::finding::Finding;
use crate::finding::facts::eventual::EventualFacts;
use crate::history::version_index::{OpId, VersionIndex};
use crate::verdict::collector::Findings;

/// A response that lacks an earlier operation of its own session, or of a session whose later write it has seen.
#[derive(Clone, Copy)]
struct Violation {
    guarantee: Guarantee,
    response: OpId,
    missing: Missing,
    sighting: Option<Sighting>,
}

pub(super) struct Violations<'b, 'h> {
    index: &'b VersionIndex<'h>,
    /// Indexed by kind of operation, then by guarantee.
    rates: Vec<[Rate; 4]>,
    /// The violations, grouped by guarantee and by the operation that was missed.
    tally: Tally<(Guarantee, OpId), Violation>,
    order: SessionOrder<'b, 'h>,
    /// The reads that violate a guarantee only if the store orders writes in real time.
    unproved: FxHashSet<OpId>,
}

impl<'b, 'h> Violations<'b, 'h> {
    pub(super) fn new(index: &'b VersionIndex<'h>, order: SessionOrder<'b, 'h>) -> Self {
        let rates = vec![[Rate::default(); 4]];
        Self { index, rates, tally: Tally::default(), order, unproved: FxHashSet::default() }
    }

    pub(super) fn unproved(&self) -> u64 {
        self.unproved.len() as u64
    }

    pub(super) fn kind(&mut self, op_id: OpId) -> usize {
        let kind = usize::from(self.index.entry_at(op_id).kind);
        if self.rates.len() <= kind {
            self.rates.resize(kind + 1, [Rate::default(); 4]);
        }
        kind
    }

    /// Counts an operation that was checked against a guarantee, and records its violation if it has one. `kind` is the
    /// index of the operation's kind, from the method of that name. `missing` is what the operation lacks, with the sighting
    /// that requires it if it belongs to another session. If `missing` is a violation only for a store that orders writes in
    /// real time, the operation is counted as checked and as unproved, but not as a violation.
    pub(super) fn judged(
        &mut self,
        guarantee: Guarantee,
        kind: usize,
        op_id: OpId,
        missing: Option<(Missing, Option<Sighting>)>,
    ) {
        let proved = missing.and_then(|(missing, sighting)| {
            let lacked = self.order.lacked(op_id, missing.op_id)?;
            Some((Missing { op_id: lacked, ..missing }, sighting))
        });
        if missing.is_some() && proved.is_none() {
            self.unproved.insert(op_id);
        }

        self.rates[kind][guarantee as usize].count(proved.is_some());
        let Some((missing, sighting)) = proved else { return };
        self.tally
            .add((guarantee, missing.op_id), Violation { guarantee, response: op_id, missing, sighting });
    }

    fn rate(&self, guarantee: Guarantee) -> Rate {
        self.rates.iter().map(|rates| rates[guarantee as usize]).fold(Rate::default(), |all, one| Rate {
            judged: all.judged + one.judged,
            violated: all.violated + one.violated,
        })
    }

    pub(super) fn into_findings(self) -> Findings {
        let mut findings = Findings::new();
        for guarantee in Guarantee::ALL {
            let mut rate = self.rate(guarantee).json();
            let of_kinds = self.rates.iter().map(|rates| rates[guarantee as usize]).enumerate();
            let judged = of_kinds.filter(|(_, rate)| rate.judged > 0);
            rate["by"] = Value::Object(
                judged.map(|(kind, rate)| (self.index.kinds.name(kind), rate.json())).collect(),
            );
            findings.stat(guarantee.name(), rate);
        }
        for (violation, count) in self.tally.into_proofs() {
            findings.add_with(violation.guarantee.anomaly(), || Finding {
                count,
                ..violation.finding(self.index)
            });
        }
        findings
    }
}

impl Violation {
    fn finding(self, index: &VersionIndex<'_>) -> Finding {
        let (earlier, observed) = (state(index, self.missing.op_id), state(index, self.response));
        let missing = self.missing.dot.map(|dot| index.show(dot));
        let facts = match self.sighting {
            None => EventualFacts::OwnOperationMissed { earlier, missing, observed },
            Some(Sighting { write, read, .. }) => {
                let (write, sighting) = (state(index, write), state(index, read));
                EventualFacts::PredecessorMissed { earlier, write, sighting, missing, observed }
            }
        };
        let between = self.sighting.iter().flat_map(|sighting| [sighting.write, sighting.read]);
        let proof: Vec<OpId> = between.chain([self.missing.op_id, self.response]).collect();
        finding(index, self.guarantee.anomaly(), &proof, facts)
            .caused_by(index.operation(self.missing.op_id).index)
    }
}
