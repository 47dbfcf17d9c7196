//! Applies rules to the recorded DynamoDB calls of operations, and turns their violations into findings.
//!
//! A *call* is one request with its response. A *rule* is a function that examines calls, and reports to an `Inspection`.

use std::collections::BTreeSet;

use super::call::{Call, Calls, Schema};
use super::item::Item;
use crate::finding::facts::dynamodb::{CallFacts, CallRule, DynamodbFacts};
use crate::finding::{Finding, Op};
use crate::history::{Key, Operation};
use crate::verdict::collector::Findings;
use crate::verdict::stats::Stat;

/// Harmless deviations from DynamoDB's responses, each as the index of its call and a text that describes it.
pub(super) type Deviations = BTreeSet<(usize, &'static str)>;

pub(super) struct Violation {
    /// The position of the call.
    pub(super) call: usize,
    kind: &'static str,
    key: Option<Key>,
    pub(super) rule: CallRule,
}

/// The calls of one operation, and the violations and harmless deviations that rules have found in them so far.
pub(super) struct Inspection<'c> {
    pub(super) table: &'c Schema,
    pub(super) calls: &'c [Call],
    /// The position of the call that rules are applied to.
    pub(super) current: usize,
    pub(super) violations: Vec<Violation>,
    pub(super) oddities: Deviations,
}

impl<'c> Inspection<'c> {
    pub(super) fn new(calls: &'c Calls) -> Self {
        let (violations, oddities) = Default::default();
        Self { table: &calls.table, calls: &calls.list, current: 0, violations, oddities }
    }

    /// Applies a rule to each call that has a response, in order, making each the current call in turn.
    pub(super) fn each(&mut self, mut rule: impl FnMut(&mut Self, &'c Call)) {
        for (at, call) in self.calls.iter().enumerate().filter(|(_, call)| !call.response.is_null()) {
            self.current = at;
            rule(self, call);
        }
    }

    /// The calls that completed before the current one.
    pub(super) fn earlier(&self) -> &'c [Call] {
        &self.calls[..self.current]
    }

    /// Records a violation by the current call. `kind` is the anomaly name, `item` gives the finding its key, and `rule` has the
    /// details. Only the first violation of each kind per operation is kept.
    pub(super) fn violation(
        &mut self,
        kind: &'static str,
        item: Option<Item<'_>>,
        rule: impl Into<CallRule>,
    ) {
        if self.violations.iter().all(|violation| violation.kind != kind) {
            let key = item.map(|item| self.key(item));
            self.violations.push(Violation { call: self.current, kind, key, rule: rule.into() });
        }
    }

    pub(super) fn oddity(&mut self, what: &'static str) {
        self.oddities.insert((self.current, what));
    }

    pub(super) fn key(&self, item: Item<'_>) -> Key {
        self.table.key_of(item)
    }
}

/// Applies `rules` to the recorded calls of these operations, and returns the violations as findings. Calls that are unreadable
/// or truncated make the result undecided. Harmless deviations are dropped, and the number of operations becomes a stat.
pub(super) fn apply<'o, 'h: 'o>(
    operations: impl Iterator<Item = &'o Operation<'h>>,
    mut rules: impl FnMut(&Operation<'h>, &mut Inspection<'_>),
) -> Findings {
    let (mut findings, mut count) = (Findings::new(), 0_u64);
    for operation in operations {
        count += 1;
        let index = operation.index;
        let calls = match Calls::of(operation) {
            None => continue,
            Some(Ok(calls)) => calls,
            Some(Err(error)) => {
                findings.undecided(format!("the `calls` of operation {index} cannot be read: {error}"));
                continue;
            }
        };
        if calls.truncated {
            findings.undecided(format!("the responses to operation {index} were too large to be recorded"));
        }
        let mut inspection = Inspection::new(&calls);
        rules(operation, &mut inspection);
        for Violation { call, kind, key, rule } in inspection.violations {
            let write = if let CallRule::Response(rule) = &rule { rule.write() } else { None };
            let write = write.and_then(Op::index);
            let (api, of_index) = (calls.list[call].api.clone(), calls.list[call].index().map(str::to_owned));
            let facts = CallFacts { rule, operation: operation.into(), call, api, index: of_index };
            let ops = write.into_iter().chain([index]).collect();
            let mut finding = Finding::new(kind, key.as_ref(), ops, DynamodbFacts::Call(facts));
            finding.cause = write.map(Op::Index);
            findings.add(finding);
        }
    }
    findings.stat(Stat::OPERATIONS.name(), count);
    findings
}
