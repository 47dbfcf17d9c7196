//! Verifies a lost write: it had committed, a later read missed it, and no read returned it from then on.
//!
//! This is part of the verifier of transactional anomalies. The *members* are the transactions that the anomaly cites.

use serde_json::Value;

use super::transactions::{TransactionIndex, is_read, part, precedes, reads, steps, writes};
use crate::history::{Operation, Outcome};

/// Whether a write of one of these transactions was lost, and the others prove it.
pub(super) fn is_shown<'h>(history: &TransactionIndex<'_, 'h>, members: &[&Operation<'h>]) -> bool {
    let committed = || members.iter().copied().filter(|member| member.outcome() != Outcome::Fail);
    committed().any(|writer| {
        steps(writer).into_iter().filter(|(f, ..)| !is_read(f)).any(|(f, key, value)| {
            let write = Write { history, members, writer, key, value, is_append: f == "append" };
            committed().any(|reader| write.is_missed_by(reader) && write.is_gone_before(reader))
        })
    })
}

struct Write<'w, 'a, 'h> {
    history: &'w TransactionIndex<'a, 'h>,
    members: &'w [&'w Operation<'h>],
    writer: &'w Operation<'h>,
    key: &'h Value,
    value: &'h Value,
    is_append: bool,
}

impl<'h> Write<'_, '_, 'h> {
    /// The index of the written value in the list `seen`, or 0 for a register that holds it. `None` if `seen` does not
    /// show it.
    fn position(&self, seen: &Value) -> Option<usize> {
        if !self.is_append {
            return (seen == self.value).then_some(0);
        }
        let (skipped, shown) = part(seen)?;
        Some(skipped + shown.iter().position(|element| element == self.value)?)
    }

    /// The position at which `reader` saw the written value. `None` if it did not, was not acknowledged, or is the
    /// writer itself.
    fn seen_by(&self, reader: &Operation<'h>) -> Option<usize> {
        let is_other = reader.outcome() == Outcome::Ok && reader.index != self.writer.index;
        is_other.then(|| reads(reader, self.key).into_iter().filter_map(|seen| self.position(seen)).max())?
    }

    /// Whether `reader` succeeded, began after the write was acknowledged or a member read it, and returned a state that lacks
    /// the write: a list without the element, or an older value of the register.
    fn is_missed_by(&self, reader: &Operation<'h>) -> bool {
        let earlier = self.members.iter().filter(|member| precedes(member, reader));
        let position = earlier.filter_map(|member| self.seen_by(member)).max();
        let lacks = |seen: &Value| match part(seen) {
            _ if self.position(seen).is_some() => false,
            _ if !self.is_append => self.is_newer_than(seen),
            Some((skipped, _)) => {
                position.is_some_and(|at| skipped <= at) || self.history.lacks(self.key, seen, self.value)
            }
            None => seen.is_null(),
        };
        reader.outcome() == Outcome::Ok
            && (position.is_some() || precedes(self.writer, reader))
            && reads(reader, self.key).into_iter().any(lacks)
    }

    /// Whether the register certainly held `seen` before this write: the writer read it, a member read or wrote it before the
    /// writer began, or it is null and the register is never deleted.
    fn is_newer_than(&self, seen: &Value) -> bool {
        let had_before = |member: &&Operation<'h>| {
            let has_read = member.outcome() == Outcome::Ok && reads(member, self.key).contains(&seen);
            precedes(member, self.writer) && (has_read || writes(member, self.key).contains(&seen))
        };
        if seen.is_null() {
            return self.history.writers(self.key, seen).is_empty();
        }
        reads(self.writer, self.key).contains(&seen) || self.members.iter().any(had_before)
    }

    /// Whether every other transaction that read the written value had completed before `reader` began.
    fn is_gone_before(&self, reader: &Operation<'h>) -> bool {
        self.history.operations.iter().all(|other| precedes(other, reader) || self.seen_by(other).is_none())
    }
}
