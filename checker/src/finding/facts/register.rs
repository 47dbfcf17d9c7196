//! The facts of registers that are not linearizable, and their sentences. A null value is an absent item.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them. Its
//! *proof* is the operations that show the violation. An *old image* is the previous value, as a write returns it.

use std::cell::RefCell;

use serde_json::Value;

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};
use crate::finding::wording::{capitalised, listed, named, shown};

facts! {
    /// The rule that a register's history breaks. In each variant, `read` is the operation that observed a value: by reading
    /// it, as an old image, or through a condition that held.
    enum RegisterFacts {
        /// A write was rejected, and reported the value that its condition required.
        RejectedOnExpectedValue { write: Op, expected: Value },
        /// A write was rejected, and the rest of the proof shows that its condition was true throughout.
        RejectedWhileTrue { write: Op, expected: Value },
        /// A write was applied, and reported another value than its condition required.
        AppliedOnOtherValue { write: Op, value: Value, expected: Value, observed: Value },
        /// A write reported that it replaced the value that only it wrote.
        ReplacedItself { write: Op, value: Value },
        /// A value was observed that had not been written.
        Unwritten {
            read: Op,
            response: Response,
            observed: Value,
            /// The value that had not been written: `observed`, or one that conditional writes lead from.
            missing: Value,
            source: Source,
        },
        /// A value was replaced more often than it was stored.
        ReplacedTwice {
            value: Value,
            writes: Vec<Op>,
            /// The writes that stored the value: one fewer than `writes`, or two fewer if the item's initial absence
            /// counts as one.
            stored_by: Vec<Op>,
            /// An operation that observed the first write's value before the second began.
            between: Option<Op>,
            /// The response that was excluded.
            response: Response,
        },
        /// A condition held on a value that had been replaced.
        AppliedOnOldValue { #[serde(flatten)] missed: Missed },
        /// A response missed a write, and nothing proves that the write was lost.
        StaleValue {
            #[serde(flatten)]
            missed: Missed,
            /// An operation that observed a newer value at that time or later.
            seen_later: Option<Op>,
            /// An operation that shows that the missed write was overwritten.
            overwritten: Option<Op>,
        },
        /// An old value came back and stayed.
        RolledBack {
            #[serde(flatten)]
            missed: Missed,
            /// Another operation that missed the write.
            again: Op,
            /// An operation that observed the old value earlier, if its write was indeterminate or retried.
            seen_before: Option<Op>,
            /// The number of acknowledged writes that are known to be undone.
            writes: u64,
            /// A failed write of the old value that explains it.
            failed: Option<Op>,
        },
        /// The proof is not linearizable, but would be without this part of the response of `op`.
        NoOrder { op: Op, response: Response },
    }

    /// What a response asserts: a read's value, a condition's outcome, an old image, or whether a write was applied.
    choice Response { Read, Condition, OldImage, Acknowledgement }

    /// What is known of the write of a value that was observed although it had not been written.
    enum Source {
        /// No operation wrote the value to this key. `elsewhere` wrote it to another key.
        Nobody { elsewhere: Option<Op> },
        /// It failed.
        Failed { write: Op },
        /// It failed, and began after the response.
        FailedLater { write: Op },
        /// It began after the response.
        Later { write: Op },
    }

    /// A response that missed a write. `newer` wrote or observed `expected`, and completed before `read` began. Yet
    /// `read` observed the older value `observed`.
    struct Missed { read: Op, observed: Value, newer: Op, expected: Value, order: Order }

    /// The evidence that the value which a response observed is older than the write that it missed.
    enum Order {
        /// A chain of conditions or old images shows that the newer value replaced the observed one.
        Replaced {},
        /// `first` completed before `second` began. `first_value` is the observed value and `second_value` the newer
        /// one, or is linked to it by conditions or old images.
        RealTime { first: Op, first_value: Value, second: Op, second_value: Value },
        /// The last `write` of the observed value completed before the newer operation began. If that write was
        /// indeterminate, `write` is the operation that observed its value.
        LastWrite { write: Op },
        /// The observed value is the item's initial absence, and no delete had been attempted.
        NeverDeleted {},
        /// No write can have restored the observed value in between.
        NotRestored {},
    }
}

impl RegisterFacts {
    pub(super) fn explain(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        let account = Account { text, proof: &anomaly.ops, mentioned: RefCell::default() };
        let mut sentence = capitalised(&account.sentence(self));
        // A read of this window may prove the finding alone, but an operator also needs the age of the write.
        let carried = text.carried_write(anomaly.key.as_ref());
        if let Some(write) = carried.filter(|write| !account.mentioned.borrow().contains(write)) {
            sentence = format!("{}. {sentence}", capitalised(&account.clause(write)));
        }
        match account.rest().as_slice() {
            [] => sentence,
            rest => format!("{sentence} The counterexample also relies on this: {}.", listed(rest)),
        }
    }
}

/// Writes one explanation, and keeps track of the operations that it has mentioned.
struct Account<'a, 'n, 'h> {
    text: &'a Narrator<'n, 'h>,
    proof: &'a [u64],
    mentioned: RefCell<Vec<Op>>,
}

impl Account<'_, '_, '_> {
    fn mention(&self, op: Op) -> Op {
        self.mentioned.borrow_mut().push(op);
        op
    }

    fn clause(&self, op: Op) -> String {
        self.text.clause(self.mention(op))
    }

    /// A clause that describes `op`, which wrote or observed `value`, and marks it as mentioned. The value is used only if `op`
    /// is the initial state.
    fn showed(&self, op: Op, value: &Value) -> String {
        self.text.wrote(self.mention(op), value)
    }

    /// The clauses of the proof's operations that have not been mentioned yet. Afterwards, all count as mentioned.
    fn rest(&self) -> Vec<String> {
        let mentioned = self.mentioned.replace(self.proof.iter().copied().map(Op::Index).collect());
        let rest = self.proof.iter().copied().map(Op::Index).filter(|op| !mentioned.contains(op));
        rest.map(|op| self.text.clause(op)).collect()
    }

    fn sentence(&self, facts: &RegisterFacts) -> String {
        match facts {
            RegisterFacts::RejectedOnExpectedValue { write, .. } => format!(
                "{}. That is what its condition required, so it should have been applied.",
                self.clause(*write)
            ),
            RegisterFacts::RejectedWhileTrue { write, expected } => {
                self.rejected_while_true(*write, expected)
            }
            RegisterFacts::AppliedOnOtherValue { write, value, expected, observed } => {
                let verb = match value {
                    Value::Null => "deleted the item".to_owned(),
                    value => format!("wrote {}", shown(Some(value))),
                };
                let predicate = format!("{verb} on the condition that {}", state(expected));
                format!(
                    "{}. Its response shows that {}, so the write should have been rejected.",
                    self.text.did(self.mention(*write), &predicate),
                    state(observed)
                )
            }
            RegisterFacts::ReplacedItself { write, value } => format!(
                "{}, but no other operation wrote {}. Either the write was applied twice, or it returned \
                 the new item instead of the old one.",
                self.clause(*write),
                shown(Some(value))
            ),
            RegisterFacts::Unwritten { read, response, observed, missing, source } => {
                self.unwritten(*read, *response, (observed, missing), source)
            }
            RegisterFacts::ReplacedTwice { value, writes, stored_by, between, response } => {
                let sentence = self.replaced_twice(value, writes, stored_by);
                match (between, response) {
                    (Some(between), _) => {
                        format!("{sentence} In between, {}. {}", self.clause(*between), applied_twice(value))
                    }
                    (None, Response::OldImage) => {
                        format!("{sentence} Either an old image is stale, or a write was lost.")
                    }
                    (None, _) => sentence,
                }
            }
            RegisterFacts::AppliedOnOldValue { missed } => {
                format!("{} That write should have been rejected.", self.missed(missed))
            }
            RegisterFacts::StaleValue { missed, seen_later, overwritten } => {
                format!("{} {}", self.missed(missed), self.stale(missed.read, *seen_later, *overwritten))
            }
            RegisterFacts::RolledBack { missed, again, failed: Some(failed), .. } => format!(
                "{} In addition, {}. But {}, which appears to have been applied. A failed write must have no effect.",
                self.missed(missed),
                self.clause(*again),
                self.clause(*failed)
            ),
            RegisterFacts::RolledBack { missed, again, seen_before, writes, failed: None } => {
                self.rolled_back(missed, *again, *seen_before, *writes)
            }
            RegisterFacts::NoOrder { op, response } => {
                let change = match response {
                    Response::Read => "had returned another value",
                    Response::Condition => "had evaluated its condition differently",
                    Response::OldImage => "had returned another old image",
                    Response::Acknowledgement => "had an indeterminate outcome",
                };
                let (all, culprit) = (listed(&self.rest()), self.text.noun(*op));
                format!("No order of the operations explains this: {all}. One would if {culprit} {change}.")
            }
        }
    }

    /// Whether `later` began after `earlier` had completed.
    fn precedes(&self, earlier: Op, later: Op) -> bool {
        let both = self.text.find(earlier).zip(self.text.find(later));
        both.is_some_and(|(earlier, later)| earlier.ret.is_some_and(|ret| ret < later.call))
    }

    fn rejected_while_true(&self, write: Op, expected: &Value) -> String {
        let later = self.proof.iter().copied().map(Op::Index).filter(|&op| self.precedes(write, op));
        let later: Vec<String> = later.map(|op| self.clause(op)).collect();
        let (write, condition, rest) = (self.clause(write), state(expected), self.rest());
        let part = |lead: &str, clauses: &[String]| {
            if clauses.is_empty() { String::new() } else { format!("{lead}{}", listed(clauses)) }
        };
        let (why, later) = (part(": ", &rest), part(". Only afterwards, ", &later));
        format!("{write}. Its condition was reported false, but {condition} throughout{why}{later}.")
    }

    fn unwritten(&self, read: Op, response: Response, values: (&Value, &Value), source: &Source) -> String {
        let (read, observed, missing) = (self.clause(read), shown(Some(values.0)), shown(Some(values.1)));
        let lead = if values.0 == values.1 {
            format!("{read}, but {missing}")
        } else {
            format!(
                "{read}. Only conditional writes that start from {missing} lead to {observed}, but {missing}"
            )
        };
        let why = match *source {
            Source::Nobody { .. } => "was never written to this key".to_owned(),
            Source::Failed { write } => format!("had not been written: {}", self.clause(write)),
            Source::FailedLater { write } | Source::Later { write } => {
                format!("had not been written yet. Only afterwards, {}", self.clause(write))
            }
        };
        let end = match *source {
            Source::Failed { .. } => " A failed write must have no effect.".to_owned(),
            _ if response == Response::Condition => " So the condition cannot have been true.".to_owned(),
            Source::Nobody { elsewhere: Some(write) } => {
                self.text.find(write).map_or_else(String::new, |found| {
                    let (key, write) = (named(found.key()), self.text.clause(write));
                    format!(" On {key}, {write}, so the response may belong to another request.")
                })
            }
            _ => String::new(),
        };
        format!("{lead} {why}.{end}")
    }

    fn replaced_twice(&self, value: &Value, writes: &[Op], stored_by: &[Op]) -> String {
        let clauses: Vec<String> = writes.iter().map(|&write| self.clause(write)).collect();
        let (all, times) = (listed(&clauses), writes.len().saturating_sub(1));
        let stored = || listed(&stored_by.iter().map(|&write| self.showed(write, value)).collect::<Vec<_>>());
        let is_initial = stored_by.len() < times;
        match (clauses.as_slice(), value) {
            ([one, other], Value::Null) if is_initial => format!(
                "{one}, and {other}. Both created the item, but only one can have found it initially absent."
            ),
            ([one, other], Value::Null) => format!(
                "{}. Only one write can have created the item again, but two did: {one}, and {other}.",
                stored()
            ),
            ([one, other], value) => format!(
                "{}. Only one write can have replaced that {}, but two did: {one}, and {other}.",
                stored(),
                shown(Some(value))
            ),
            (_, value) => format!(
                "{} writes each found that {}: {all}. But that was so only {times} times: {}{}.",
                writes.len(),
                state(value),
                if is_initial { "initially; " } else { "" },
                stored()
            ),
        }
    }

    /// Sentences that describe the newer value, the response that missed it, and why the observed value is the older one.
    fn missed(&self, missed: &Missed) -> String {
        let Missed { read, observed, newer, expected, order } = missed;
        let (read, newest) = (self.clause(*read), self.showed(*newer, expected));
        let (old, new) = (version(observed), version(expected));
        let gone = match (observed, expected) {
            (Value::Null, _) => "the item had been created".to_owned(),
            (_, Value::Null) => format!("{old} had been deleted"),
            _ => format!("{old} had been overwritten"),
        };
        match order {
            Order::Replaced {} if observed.is_null() || expected.is_null() => {
                format!("{newest}. After that, {read}, although {gone}.")
            }
            Order::Replaced {} => {
                format!("{newest}. After that, {read}, although {new} had superseded {old}.")
            }
            Order::RealTime { first, first_value, second, second_value } => {
                let earlier = self.showed(*first, first_value);
                let links = [(first_value, observed), (second_value, expected)].map(|(one, other)| {
                    let (a, b) = (version(one), version(other));
                    (one != other).then(|| format!(" One unbroken chain of writes links {a} and {b}."))
                });
                let links: String = links.into_iter().flatten().collect();
                if second == newer {
                    format!("{earlier}, and then {newest}. After that, {read}, although {gone}.{links}")
                } else {
                    let later = self.showed(*second, second_value);
                    format!(
                        "{newest}. After that, {read}. But {old} is older than {new}: {earlier} before {later}.{links}"
                    )
                }
            }
            Order::LastWrite { write } => {
                let why = match observed {
                    Value::Null => "nothing had deleted the item again".to_owned(),
                    _ => format!("nothing had written {old} again"),
                };
                format!(
                    "{}, and then {newest}. After that, {read}, although {why}.",
                    self.showed(*write, observed)
                )
            }
            Order::NeverDeleted {} => {
                format!("{newest}. After that, {read}, although no earlier operation had deleted the item.")
            }
            Order::NotRestored {} if observed.is_null() => {
                format!(
                    "{newest}. After that, {read}. Given the other operations, no delete can have been applied in between."
                )
            }
            Order::NotRestored {} => {
                format!("{newest}. After that, {read}, although no write can have stored {old} in between.")
            }
        }
    }

    /// A sentence on why `read`, which missed a write, does not prove a loss. `seen_later` observed a newer value, and
    /// `overwritten` shows that the item changed again.
    fn stale(&self, read: Op, seen_later: Option<Op>, overwritten: Option<Op>) -> String {
        match (seen_later, overwritten) {
            (Some(later), _) if self.precedes(read, later) => {
                format!("That response appears to be stale, because later {}.", self.clause(later))
            }
            (Some(later), _) => {
                format!("That response may be merely stale, because meanwhile {}.", self.clause(later))
            }
            (None, Some(write)) => format!(
                "That response may be merely stale, because the item changed again: {}.",
                self.clause(write)
            ),
            (None, None) => "One such response may be merely stale, and does not prove a loss.".to_owned(),
        }
    }

    fn rolled_back(&self, missed: &Missed, again: Op, seen_before: Option<Op>, writes: u64) -> String {
        let (lead, again) = (self.missed(missed), self.clause(again));
        let (kept, undone) = match &missed.expected {
            Value::Null => ("the item was still absent".to_owned(), "the delete was undone".to_owned()),
            new => {
                let new = shown(Some(new));
                (format!("{new} was still stored"), format!("the write of {new} was lost"))
            }
        };
        let lead = format!("{lead} In addition, {again}. Nothing shows that {kept} afterwards");
        let all = if writes > 1 {
            format!(" At least {writes} acknowledged writes were undone.")
        } else {
            String::new()
        };
        match seen_before {
            Some(before) => {
                format!("{lead}. Earlier, {}. {}{all}", self.clause(before), applied_twice(&missed.observed))
            }
            None => format!("{lead}, so {undone}.{all}"),
        }
    }
}

/// A clause that states a register's value: `the value was 5`, or `the item was absent` for null.
fn state(value: &Value) -> String {
    match value {
        Value::Null => "the item was absent".to_owned(),
        value => format!("the value was {}", shown(Some(value))),
    }
}

/// A value as a noun. Null becomes "the item's absence", because "nothing" would negate the sentence.
fn version(value: &Value) -> String {
    if value.is_null() { "the item's absence".to_owned() } else { shown(Some(value)) }
}

pub(in crate::finding) fn applied_twice(value: &Value) -> String {
    let write =
        if value.is_null() { "delete".to_owned() } else { format!("write of {}", shown(Some(value))) };
    format!("The {write} was indeterminate or retried, and appears to have been applied twice.")
}
