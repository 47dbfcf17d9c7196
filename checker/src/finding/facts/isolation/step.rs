//! The reads and writes of transactions that findings about isolation cite, and the phrases that describe them in explanations.

use serde_json::Value;

use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};
use crate::finding::wording::quoted;
use crate::history::Outcome;

facts! {
    /// A write to a register, or an append to a list.
    struct Write { op: Op, key: Value, value: Value, is_append: bool }

    struct Read {
        op: Op,
        key: Value,
        /// Its position among the transaction's steps, from 0.
        step: usize,
        /// A register's value, or the last few elements of a list.
        observed: Value,
        /// The length of a list. None for a register.
        length: Option<u64>,
    }
}

impl Write {
    /// The verb for this write: `appended` for a list, `wrote` for a register.
    #[must_use]
    pub fn verb(&self) -> &'static str {
        if self.is_append { "appended" } else { "wrote" }
    }

    /// The value and the key, as the words that follow a verb: `2 to key "x"`.
    pub(super) fn object(&self) -> String {
        format!("{} to key {}", quoted(&self.value), quoted(&self.key))
    }

    /// Describes the write without its subject or outcome: `appended 2 to key "x"`.
    pub(super) fn predicate(&self) -> String {
        format!("{} {}", self.verb(), self.object())
    }

    /// A clause that describes the write: `process 0 appended 2 to key "x" (0.001 s to 0.002 s)`. If its transaction failed or is
    /// indeterminate, the clause says so, with `tried to`.
    pub(super) fn clause(&self, text: &Narrator<'_, '_>) -> String {
        let (verb, object) = (if self.is_append { "append" } else { "write" }, self.object());
        let predicate = match text.outcome(self.op) {
            Some(Outcome::Fail) => format!("tried to {verb} {object} in a transaction that failed"),
            Some(Outcome::Info) => format!("tried to {verb} {object}, with an indeterminate outcome"),
            Some(Outcome::Ok) | None => self.predicate(),
        };
        text.did(self.op, &predicate)
    }
}

impl Read {
    /// Describes the read without its subject: `read [1, 2] from key "x"`. A long list is shortened around the elements in
    /// `matter`.
    pub(super) fn predicate(&self, text: &Narrator<'_, '_>, matter: &[&Value]) -> String {
        format!("read {} from key {}", self.value(text, matter), quoted(&self.key))
    }

    /// A clause that describes the read: `process 0 read [1, 2] from key "x" (0.001 s to 0.002 s)`. A long list is shortened
    /// around the elements in `matter`.
    pub(super) fn clause(&self, text: &Narrator<'_, '_>, matter: &[&Value]) -> String {
        text.did(self.op, &self.predicate(text, matter))
    }

    fn value(&self, text: &Narrator<'_, '_>, matter: &[&Value]) -> String {
        let Some(length) = self.length else { return quoted(&self.observed) };
        let steps = text.find(self.op).map(|operation| {
            operation.result().filter(|_| operation.outcome() == Outcome::Ok).unwrap_or(operation.argument())
        });
        let seen = steps.map_or(&self.observed, |steps| &steps[self.step][2]);
        let elements = seen.get("last").unwrap_or(seen).as_array().map_or(&[][..], Vec::as_slice);
        let list = Narrator::list(elements, &matter.iter().copied().cloned().collect::<Vec<_>>());
        if (elements.len() as u64) < length {
            format!("a list of length {length} that ends in {list}")
        } else {
            list
        }
    }
}
