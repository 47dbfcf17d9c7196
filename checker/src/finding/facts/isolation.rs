//! The facts of transaction isolation.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them. Its
//! *proof* is the operations that show the violation.

mod cycle;
mod step;

pub use cycle::{Case, Cycle, Edge, Order};
use serde_json::Value;
pub use step::{Read, Write};

use crate::anomaly::{Anomaly, DOUBLE_APPLY, Dependency};
use crate::finding::narrator::Narrator;
use crate::finding::op::{Cites, Visitor, facts};
use crate::finding::wording::{APPLIED_AGAIN, capitalised, quoted};

facts! {
    enum IsolationFacts {
        /// `unseen` is a write that a transaction of the cycle missed, and that no read returned.
        DependencyCycle { cycle: Cycle, unseen: Option<Write> },
        /// A committed write disappeared. At an isolation level that allows stale reads, that alone is no violation,
        /// and `contradiction` is the violation that the loss leads to.
        LostWrite { loss: Box<Loss>, contradiction: Option<Box<IsolationFacts>> },
        MissedOwnWrite { write: Write, read: Read },
        PhantomValue { read: Read, value: Value },
        /// An element that was appended once appears at two positions, possibly in one read. `persists` is true if all
        /// reads of the list agree.
        RepeatedElement { write: Write, first: Sighting, second: Sighting, persists: bool },
        AbortedRead { write: Write, read: Read },
        /// The read has `write`, and lacks `next` of the same transaction.
        IntermediateRead { write: Write, next: Write, read: Read },
        FutureRead { read: Read, write: Write },
        /// Two reads of a list have different elements at the same position.
        ConflictingLists { first: Sighting, second: Sighting },
        ReorderedAppends { first: Write, second: Write, read: Read },
        /// Two transactions read the same value of a register, and both replaced it.
        LostUpdate { first: Update, second: Update },
    }

    /// A committed write that disappeared.
    struct Loss {
        write: Write,
        /// The last read that returned it.
        last_seen: Option<Read>,
        /// A read that missed the write, and began after `last_seen` or after the write's acknowledgement.
        read: Read,
        /// The write of the value that `read` found in a register, if it completed before the lost one began.
        older: Option<Write>,
        /// A later write that replaced the lost one. In a list, it is a later append that `read` returned. In a
        /// register, it is the write by which the transaction of `read` replaced the older value.
        successor: Option<Write>,
        /// How many reads of the key began after the write was last seen, or acknowledged. None of them returned it.
        later_reads: usize,
    }

    /// An element in a read of a list. Positions begin at 1.
    struct Sighting { read: Read, position: u64, element: Value }

    /// A transaction's read of a register, and the write that replaced its value.
    struct Update { read: Read, write: Write }
}

impl<T: Cites> Cites for Box<T> {
    fn walk_fields(&mut self, visit: Visitor<'_>) {
        T::walk(self, visit);
    }
}

impl IsolationFacts {
    /// The dependency cycle in the proof, including one that a lost write leads to. `None` if there is none.
    #[must_use]
    pub fn cycle(&self) -> Option<&Cycle> {
        match self {
            Self::DependencyCycle { cycle, .. } => Some(cycle),
            Self::LostWrite { contradiction, .. } => contradiction.as_ref()?.cycle(),
            _ => None,
        }
    }

    /// Calls `visit` with the key and the value of each write, read and phantom value in these facts, so that it can replace the
    /// value. A list that was read is passed whole, not element by element.
    pub(crate) fn each_value(&mut self, visit: &mut dyn FnMut(&Value, &mut Value)) {
        self.each(|write: &mut Write| visit(&write.key, &mut write.value));
        self.each(|read: &mut Read| visit(&read.key, &mut read.observed));
        self.each(|facts: &mut Self| {
            if let Self::PhantomValue { read, value } = facts {
                visit(&read.key, value);
            }
        });
    }

    /// Sets `because` in each of the `dependencies` to the reason for the corresponding edge of the cycle.
    pub(crate) fn explain_dependencies(&self, text: &Narrator<'_, '_>, dependencies: &mut [Dependency]) {
        let reasons = self.cycle().map(|cycle| cycle.reasons(text)).unwrap_or_default();
        dependencies.iter_mut().zip(reasons).for_each(|(dependency, reason)| dependency.because = reason);
    }

    pub(super) fn explain(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        let is_repeated = matches!(self, Self::LostWrite { .. }) && anomaly.kind == DOUBLE_APPLY;
        self.sentence(text) + if is_repeated { APPLIED_AGAIN } else { "" }
    }

    fn sentence(&self, text: &Narrator<'_, '_>) -> String {
        capitalised(&match self {
            Self::DependencyCycle { cycle, .. } => cycle.explain(text),
            Self::LostWrite { loss, contradiction: None } => loss.explain(text),
            Self::LostWrite { loss, contradiction: Some(facts) } => {
                format!(
                    "{} This leads to a violation of the consistency model. {}",
                    loss.explain(text),
                    facts.sentence(text)
                )
            }
            Self::MissedOwnWrite { write, read } => format!(
                "{}, and then {} in the same transaction. A read must {}.",
                write.clause(text),
                read.predicate(text, &[&write.value]),
                if write.is_append {
                    "end with its own transaction's appends, in order"
                } else {
                    "return its own transaction's last write"
                }
            ),
            Self::PhantomValue { read, value } => format!(
                "{}, but no transaction {} {} to key {}.",
                read.clause(text, &[value]),
                if read.length.is_some() { "appended" } else { "wrote" },
                quoted(value),
                quoted(&read.key)
            ),
            Self::RepeatedElement { write, first, second, persists } => {
                repeated_element(text, write, [first, second], *persists)
            }
            Self::AbortedRead { write, read } => format!(
                "{}, but {}. The writes of a failed transaction must never be visible.",
                write.clause(text),
                read.clause(text, &[&write.value])
            ),
            Self::IntermediateRead { write, next, read } => format!(
                "{}, and then {} in the same transaction, but {}. Other transactions must not see the state between these writes.",
                write.clause(text),
                next.predicate(),
                read.clause(text, &[&write.value])
            ),
            Self::FutureRead { read, write } => format!(
                "{}, and only then {} in the same transaction. A read cannot return a value before it is written.",
                read.clause(text, &[&write.value]),
                write.predicate()
            ),
            Self::ConflictingLists { first, second } => {
                let matter = [&first.element, &second.element];
                let [one, other] = [first, second].map(|sighting| sighting.read.clause(text, &matter));
                format!(
                    "{one}, and {other}. Position {} holds {} in one and {} in the other, but appends never change a position.",
                    first.position,
                    quoted(matter[0]),
                    quoted(matter[1])
                )
            }
            Self::ReorderedAppends { first, second, read } => format!(
                "{}, and then {} in the same transaction, but {}. That list has {1} without {} before it.",
                first.clause(text),
                quoted(&second.value),
                read.clause(text, &[&first.value, &second.value]),
                quoted(&first.value)
            ),
            Self::LostUpdate { first, second } => {
                let [one, other] = [first, second].map(|Update { read, write }| {
                    text.did(
                        read.op,
                        &format!("{} and then {}", read.predicate(text, &[]), write.predicate()),
                    )
                });
                format!("{one}, and {other}. Both replaced the same value, so one of the updates is lost.")
            }
        })
    }
}

fn repeated_element(text: &Narrator<'_, '_>, write: &Write, seen: [&Sighting; 2], persists: bool) -> String {
    let mut reads = seen.map(|sighting| sighting.read.clause(text, &[&write.value])).to_vec();
    reads.dedup();
    format!(
        "{}, once, but {}. The element is at positions {} and {}{}.",
        write.clause(text),
        reads.join(", and "),
        seen[0].position,
        seen[1].position,
        if persists { ", and no read disagrees, so the append was applied twice" } else { "" }
    )
}

impl Loss {
    fn explain(&self, text: &Narrator<'_, '_>) -> String {
        let Self { write, read, .. } = self;
        let (value, mut sentence) = (quoted(&write.value), String::new());
        if let Some(older) = &self.older {
            sentence += &format!("{}. After that, ", older.clause(text));
        }
        sentence += &write.clause(text);
        sentence += &match &self.last_seen {
            Some(seen) => format!(", and {}.", seen.clause(text, &[&write.value])),
            None => ", and the transaction was acknowledged.".to_owned(),
        };
        let successor: Vec<&Value> = self.successor.iter().map(|write| &write.value).collect();
        sentence += &format!(" Later, {}", read.clause(text, &successor));
        sentence += &match (&self.successor, write.is_append) {
            (None, true) => format!(", without {value}."),
            (Some(later), true) => {
                format!(", without {value}, although that list has a later append: {}.", later.clause(text))
            }
            (None, false) => ", which is an older value.".to_owned(),
            (Some(later), false) => format!(", which is an older value, and then {}.", later.predicate()),
        };
        let noun = if write.is_append { "append" } else { "write" };
        let since = if self.last_seen.is_some() { "it was last seen" } else { "the acknowledgement" };
        let reads = match self.later_reads {
            1 => "No other read returned it".to_owned(),
            2 => format!("Neither of the 2 reads of that key since {since} returned it"),
            count => format!("None of the {count} reads of that key since {since} returned it"),
        };
        format!("{sentence} {reads}, so the {noun} is lost.")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::finding::Op;

    #[test]
    fn each_value_is_visited_once_however_deep_it_is() {
        let op = Op::Index(0);
        let write = Write { op, key: json!("x"), value: json!(1), is_append: false };
        let read = |n: u64| Read { op, key: json!("x"), step: 0, observed: json!(n), length: None };
        let loss =
            Loss { write, last_seen: None, read: read(2), older: None, successor: None, later_reads: 1 };
        let phantom = IsolationFacts::PhantomValue { read: read(3), value: json!(4) };
        let mut facts = IsolationFacts::LostWrite { loss: loss.into(), contradiction: Some(phantom.into()) };
        let mut visited = Vec::new();
        facts.each_value(&mut |_, value| visited.push(value.clone()));
        assert_eq!(visited, [1, 2, 3, 4]);
    }
}
