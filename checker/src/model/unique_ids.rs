//! The model `unique-ids`: `generate` returns a value that no other call with the same key returns.
//!
//! An id is any JSON value but null, which is what a client that forgot to record it would leave. Only acknowledged calls
//! count. The check takes O(n).

use std::collections::HashMap;

use super::descriptor::{
    ANY, Access, Descriptor, FinalState, Function, Initial, ModelKind, Shape, Staleness, one,
};
use crate::anomaly::DUPLICATE_ID;
use crate::finding::Finding;
use crate::finding::facts::grant::GrantFacts;
use crate::history::{History, Outcome, ValueKey};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report, Usage};

const ID: Shape = Shape { expected: "an id other than null", fits: |_, value| !value.is_null() };

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: "unique-ids",
    kind: ModelKind::Objects,
    about: "a source of ids: `generate` never returns the same value twice",
    functions: &[Function { name: "generate", access: Access::Conditional, argument: ANY, result: ID }],
    is_inferred: |_| true,
    initial: Initial::Empty,
    validate: |_| Ok(()),
    promises: &["linearizable"],
    default_promise: "linearizable",
    checks: |_| one(UniqueIds),
    replicated: None,
    provenance: None,
    staleness: Staleness::Undefined("a source of ids has no reads"),
    final_state: FinalState::MarkedRequests,
    impossible_result: |_, _| None,
    why_vacuous: |_| None,
    test_needs: "two calls of `generate` that succeed",
};

/// The check `unique-ids`: reports each successful `generate` that returned the same id as an earlier one with the same key.
struct UniqueIds;

impl Check for UniqueIds {
    fn name(&self) -> &'static str {
        DESCRIPTOR.name
    }

    fn check(&self, history: &History<'_>, _: &Budget, _: &Interim<'_>) -> Report {
        let operations = history.operations();
        let acknowledged = operations.iter().filter(|op| op.f() == "generate" && op.outcome() == Outcome::Ok);
        let (mut findings, mut examined) = (Findings::new(), 0);
        let mut ids = HashMap::with_capacity(operations.len());
        let mut keys = HashMap::new();
        for second in acknowledged {
            let Some(id) = second.result().filter(|id| !id.is_null()) else { continue };
            examined += 1;
            let next = keys.len();
            let key = *keys.entry(second.key()).or_insert(next);
            let (original, latest) = ids.entry((key, ValueKey::from(id))).or_insert((second.index, second));
            let first = std::mem::replace(latest, second);
            if first.call != second.call {
                let facts =
                    GrantFacts::DuplicateId { first: first.into(), second: second.into(), id: id.clone() };
                let finding = Finding::new(DUPLICATE_ID, first.key(), vec![first.index, second.index], facts);
                findings.add(finding.caused_by(*original));
            }
        }
        findings.stat("distinct_ids", ids.len());
        let unchecked = (examined == keys.len() as u64).then(|| "no two ids could be compared".to_owned());
        Report { usage: Some(Usage { examined, context: 0 }), unchecked, ..findings.report() }
    }
}
