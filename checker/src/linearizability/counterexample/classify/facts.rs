//! Converts the *shape* of a register's minimal counterexample (the pattern that it shows) to the *facts* that a finding
//! reports.
//!
//! A shape names *entries* (indexes into `Object::entries`, the operations that constrain the order) and *symbols* (interned
//! values). Facts name the history's operations and values.

use serde_json::Value;

use super::{Classifier, CompetingWrites, Denied, Origin, Reappearance, Shape, Supersession, Unwritten};
use crate::finding::Op;
use crate::finding::facts::register::{Missed, Order, RegisterFacts, Response, Source};
use crate::linearizability::register::object::Action;
use crate::specification::register::{ABSENT, Symbol};
use crate::verdict::Facet;

fn response(facet: Facet) -> Response {
    match facet {
        Facet::Reads => Response::Read,
        Facet::Conditions => Response::Condition,
        Facet::Images => Response::OldImage,
        Facet::Acknowledgements => Response::Acknowledgement,
    }
}

impl Classifier<'_, '_> {
    fn op(&self, at: usize) -> Op {
        self.object.operation(at).into()
    }

    /// The citation, for use in facts, of the operation at this index into `Object::ops`. The index is not that of an entry.
    fn op_at(&self, index: usize) -> Op {
        (&self.object.ops[index]).into()
    }

    fn value(&self, value: impl Into<Option<Symbol>>) -> Value {
        self.object.values[value.into().unwrap_or(ABSENT) as usize].clone()
    }

    /// The value that the condition of the entry `at` required. Null if it has no condition.
    fn required(&self, at: usize) -> Value {
        match self.entry(at).action {
            Action::Cas { old, .. } | Action::Refused { old, .. } => self.value(old),
            _ => Value::Null,
        }
    }

    pub(super) fn facts(&self, shape: &Shape, denied: Denied) -> RegisterFacts {
        let wrote = |at: usize| self.value(self.entry(at).action.wrote());
        match *shape {
            Shape::RefusedItsOwn { refused } => RegisterFacts::RejectedOnExpectedValue {
                write: self.op(refused),
                expected: self.required(refused),
            },
            Shape::RefusedOpaquely { refused } => {
                RegisterFacts::RejectedWhileTrue { write: self.op(refused), expected: self.required(refused) }
            }
            Shape::AcceptedAnother { accepted } => RegisterFacts::AppliedOnOtherValue {
                write: self.op(accepted),
                value: wrote(accepted),
                expected: self.required(accepted),
                observed: self.value(self.entry(accepted).saw()),
            },
            Shape::MetItself { writer } => {
                RegisterFacts::ReplacedItself { write: self.op(writer), value: wrote(writer) }
            }
            Shape::Unwritten(Unwritten { seer, root, origin }) => RegisterFacts::Unwritten {
                read: self.op(seer),
                response: response(denied.facet),
                observed: self.value(self.entry(seer).saw()),
                missing: self.value(root),
                source: self.source(root, origin),
            },
            Shape::CompetingWrites(CompetingWrites { value, ref heirs, ref spells, between }) => {
                RegisterFacts::ReplacedTwice {
                    value: self.value(value),
                    writes: heirs.iter().map(|&at| self.op(at)).collect(),
                    stored_by: spells.iter().flatten().map(|&at| self.op(at)).collect(),
                    between: between.map(|at| self.op(at)),
                    response: response(denied.facet),
                }
            }
            Shape::HeldOnOld { back, .. } => RegisterFacts::AppliedOnOldValue { missed: self.missed(back) },
            Shape::Stale(ref stale) => RegisterFacts::StaleValue {
                missed: self.missed(stale.back),
                seen_later: stale.later.map(|index| self.op_at(index)),
                overwritten: stale.overwritten.map(|at| self.op(at)),
            },
            Shape::Reversion(ref undone) => RegisterFacts::RolledBack {
                missed: self.missed(undone.back),
                again: self.op_at(undone.again),
                seen_before: undone.before.filter(|_| undone.back.new != ABSENT).map(|at| self.op(at)),
                writes: undone.writes.len() as u64,
                failed: undone.failed.map(|index| self.op_at(index)),
            },
            Shape::Other => {
                RegisterFacts::NoOrder { op: self.op_at(denied.op), response: response(denied.facet) }
            }
        }
    }

    fn source(&self, root: Symbol, origin: Origin) -> Source {
        match origin {
            Origin::Nobody => {
                match self.object.failed.iter().find(|late| late.action.wrote() == Some(root)) {
                    Some(late) => Source::FailedLater { write: self.op_at(late.op) },
                    None => Source::Nobody { elsewhere: None },
                }
            }
            Origin::Aborted { failed } => Source::Failed { write: self.op_at(failed) },
            Origin::Future { writer } => Source::Later { write: self.op(writer) },
        }
    }

    fn missed(&self, back: Reappearance) -> Missed {
        let Reappearance { seer, newer, old, new, past } = back;
        // An entry can both see and write a value. Report `value` if it is either of the two.
        let shown_by = |at: usize, value: Symbol| {
            let (wrote, saw) = (self.entry(at).action.wrote(), self.entry(at).saw());
            self.value(if [wrote, saw].contains(&Some(value)) { Some(value) } else { wrote.or(saw) })
        };
        let order = match past {
            Supersession::Replaced => Order::Replaced {},
            Supersession::Shown { shown, then } => Order::RealTime {
                first: self.op(shown),
                first_value: shown_by(shown, old),
                second: self.op(then),
                second_value: shown_by(then, new),
            },
            Supersession::Written { last } => Order::LastWrite { write: self.op(last) },
            Supersession::Initial => Order::NeverDeleted {},
            Supersession::NoWay => Order::NotRestored {},
        };
        let (observed, expected) = (self.value(old), self.value(new));
        Missed { read: self.op(seer), observed, newer: self.op(newer), expected, order }
    }
}
