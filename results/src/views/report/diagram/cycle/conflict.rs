//! Marks the contradicting steps of transactions, for findings that no dependency cycle explains.
//!
//! The diagram draws each transaction as a box that lists some of its steps (micro-operations). To show a step is to include it
//! in its box. To mark it is to show it with a remark on what is wrong.

use growler_checker::anomaly::dynamodb::{PARTIAL_TRANSACTION, TOKEN_APPLIED_TWICE};
use growler_checker::finding::Op;
use growler_checker::finding::facts::isolation::{IsolationFacts, Loss, Read, Sighting, Update, Write};
use serde_json::Value;

use super::transaction::{MicroOp, Transaction, key_name, text};

/// The operation indexes of the transactions that `facts` name, which each get a box, in ascending order and without
/// duplicates. Empty for a dependency cycle.
pub(super) fn members(facts: &IsolationFacts) -> Vec<u64> {
    let ops = match facts {
        IsolationFacts::DependencyCycle { .. } => Vec::new(),
        IsolationFacts::LostWrite { loss, .. } => {
            loss.last_seen.iter().map(|read| read.op).chain([loss.write.op, loss.read.op]).collect()
        }
        IsolationFacts::PhantomValue { read, .. } => vec![read.op],
        IsolationFacts::MissedOwnWrite { write, read }
        | IsolationFacts::AbortedRead { write, read }
        | IsolationFacts::IntermediateRead { write, read, .. }
        | IsolationFacts::FutureRead { read, write }
        | IsolationFacts::ReorderedAppends { first: write, read, .. } => vec![write.op, read.op],
        IsolationFacts::RepeatedElement { write, first, second, .. } => {
            vec![write.op, first.read.op, second.read.op]
        }
        IsolationFacts::ConflictingLists { first, second } => vec![first.read.op, second.read.op],
        IsolationFacts::LostUpdate { first, second } => vec![first.read.op, second.read.op],
    };
    let mut indexes: Vec<u64> = ops.into_iter().filter_map(Op::index).collect();
    indexes.sort_unstable();
    indexes.dedup();
    indexes
}

/// The transactions drawn for a finding, whose anomaly is `name`.
///
/// The method for each kind of finding marks the steps involved and returns a headline. It returns `None` if the
/// transactions lack a step that the facts name.
pub(super) struct Boxes<'a, 'h> {
    pub(super) name: &'a str,
    pub(super) members: &'a mut [Transaction<'h>],
}

impl<'h> Boxes<'_, 'h> {
    pub(super) fn mark(&mut self, facts: &IsolationFacts) -> Option<String> {
        match facts {
            IsolationFacts::DependencyCycle { .. } => None,
            IsolationFacts::LostWrite { loss, .. } => self.loss(loss),
            IsolationFacts::MissedOwnWrite { write, read } => self.internal(write, read),
            IsolationFacts::PhantomValue { read, value } => Some(format!(
                "{}, which no transaction wrote",
                self.saw(read, value, "never written".to_owned())?
            )),
            IsolationFacts::RepeatedElement { write, first, second, .. } => {
                self.duplicate(write, [first, second])
            }
            IsolationFacts::AbortedRead { write, read } => {
                self.write(write)?.mark(None, "failed".to_owned());
                let saw = self.saw(read, &write.value, format!("has {}", text(&write.value)))?;
                Some(format!("{saw}, although {}, which wrote it, failed", self.title(write.op)?))
            }
            IsolationFacts::IntermediateRead { write, next, read } => {
                self.write(write)?;
                self.write(next)?;
                let last = text(&next.value);
                let saw = self.saw(read, &write.value, format!("no {last}"))?;
                Some(format!(
                    "{saw} from the middle of {}, before its write of {last}",
                    self.title(write.op)?
                ))
            }
            IsolationFacts::FutureRead { read, write } => {
                self.write(write)?;
                let saw = self.saw(read, &write.value, "not written yet".to_owned())?;
                Some(format!("{saw} before it wrote that value itself"))
            }
            IsolationFacts::ConflictingLists { first, second } => self.conflict(first, second),
            IsolationFacts::ReorderedAppends { first, second, read } => self.reordered(first, second, read),
            IsolationFacts::LostUpdate { first, second } => self.lost_update([first, second]),
        }
    }

    /// Marks a lost write, shows its transaction's other writes, and returns the headline. `was_seen` says whether the write
    /// was read before it was lost. `None` if the transactions lack that write.
    pub(super) fn unapplied(&mut self, write: &Write, was_seen: bool) -> Option<String> {
        self.write(write)?.mark(None, if was_seen { "lost" } else { "never seen" }.to_owned());
        let outcome = if self.name == PARTIAL_TRANSACTION {
            "committed only in part"
        } else {
            "was acknowledged, then lost"
        };
        let member = self.member(write.op)?;
        member.steps.iter_mut().filter(|step| !step.is_read()).for_each(|step| step.show(None));
        let (title, value, key) = (member.title(), text(&write.value), key_name(&write.key));
        Some(if was_seen {
            format!("{title}’s write of {value} to {key} was read, then lost")
        } else {
            format!("{title} {outcome}: no response shows its write of {value} to {key}")
        })
    }

    fn member(&mut self, op: Op) -> Option<&mut Transaction<'h>> {
        self.members.iter_mut().find(|member| op.index() == Some(member.op.index))
    }

    fn title(&mut self, op: Op) -> Option<String> {
        Some(self.member(op)?.title())
    }

    fn read(&mut self, read: &Read) -> Option<&mut MicroOp<'h>> {
        self.member(read.op)?.steps.get_mut(read.step).filter(|step| step.is_read() && *step.key == read.key)
    }

    /// Returns the step that performed `write`, after making it visible in its box with its value highlighted.
    fn write(&mut self, write: &Write) -> Option<&mut MicroOp<'h>> {
        let is_it =
            |step: &&mut MicroOp<'h>| !step.is_read() && *step.key == write.key && *step.value == write.value;
        let step = self.member(write.op)?.steps.iter_mut().find(is_it)?;
        step.show(Some(&write.value));
        Some(step)
    }

    /// Marks `value` in a read with `remark`, and returns the start of a headline: `GetItem T2 read 17 in k4`.
    fn saw(&mut self, read: &Read, value: &Value, remark: String) -> Option<String> {
        self.read(read)?.mark(Some(value), remark);
        Some(format!("{} read {} in {}", self.title(read.op)?, text(value), key_name(&read.key)))
    }

    fn loss(&mut self, Loss { write, last_seen, read, successor, .. }: &Loss) -> Option<String> {
        if let Some(seen) = last_seen {
            self.read(seen)?.show(Some(&write.value));
        }
        let remark = format!("{} {}", if write.is_append { "no" } else { "not" }, text(&write.value));
        self.read(read)?.mark(successor.as_ref().map(|later| &later.value), remark);
        self.unapplied(write, last_seen.is_some())
    }

    fn internal(&mut self, write: &Write, read: &Read) -> Option<String> {
        self.write(write)?;
        let (title, key, value) = (self.title(read.op)?, key_name(&read.key), text(&write.value));
        let step = self.read(read)?;
        if step.has(&write.value) {
            step.mark(Some(&write.value), format!("{value} misplaced"));
            return Some(format!("{title} read {key} with its own write of {value} out of place"));
        }
        step.mark(None, format!("no {value}"));
        Some(format!("{title} did not see its own write of {value} to {key}"))
    }

    fn conflict(&mut self, first: &Sighting, second: &Sighting) -> Option<String> {
        let mut mark = |one: &Sighting, other: &Sighting| {
            self.read(&one.read)?.show(Some(&other.element));
            self.saw(&one.read, &one.element, format!("{} at position {}", text(&one.element), one.position))
        };
        mark(second, first)?;
        let (saw, other) = (mark(first, second)?, self.title(second.read.op)?);
        Some(format!("{saw} at position {}, where {other} read {}", first.position, text(&second.element)))
    }

    fn reordered(&mut self, first: &Write, second: &Write, read: &Read) -> Option<String> {
        self.write(first)?;
        self.write(second)?;
        let (one, writer) = (text(&first.value), self.title(first.op)?);
        if !self.read(read)?.has(&first.value) {
            let saw = self.saw(read, &second.value, format!("no {one}"))?;
            return Some(format!("{saw} without {one}, although {writer} appended {one} first"));
        }
        self.read(read)?.show(Some(&first.value));
        let saw = self.saw(read, &second.value, format!("{} first", text(&second.value)))?;
        Some(format!("{saw} ahead of {one}, although {writer} appended them in the other order"))
    }

    fn lost_update(&mut self, updates: [&Update; 2]) -> Option<String> {
        for Update { read, write } in updates {
            self.saw(read, &read.observed, "same version".to_owned())?;
            self.write(write)?;
        }
        let [first, second] = updates.map(|update| &update.read);
        let (one, other) = (self.title(first.op)?, self.title(second.op)?);
        Some(format!(
            "Lost update: {one} and {other} both replaced {} in {}",
            text(&first.observed),
            key_name(&first.key)
        ))
    }

    fn duplicate(&mut self, write: &Write, [first, second]: [&Sighting; 2]) -> Option<String> {
        let (key, value) = (key_name(&write.key), text(&write.value));
        self.write(write)?;
        for Sighting { read, position, element } in [first, second] {
            let remark = if first.read == second.read {
                format!("{value} twice")
            } else {
                format!("at position {position}")
            };
            self.saw(read, element, remark)?;
        }
        let positions = format!("at positions {} and {}", first.position, second.position);
        Some(if self.name == TOKEN_APPLIED_TWICE {
            format!(
                "{} was applied twice despite its ClientRequestToken: {key} has {value} {positions}",
                self.title(write.op)?
            )
        } else {
            format!("{value} is in {key} twice, {positions}")
        })
    }
}
