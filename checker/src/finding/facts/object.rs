//! The facts of counters, sets, queues, locks and other objects that are not linearizable.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them. Its
//! *proof* is the operations that show the violation.

mod counter;
mod durability;
pub(super) mod quoting;

pub use counter::number;
pub(crate) use counter::{CounterCause, CounterFault};
use serde_json::Value;

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::{Cites, Op, facts};
use crate::finding::wording::{capitalised, clipped, quoted, seconds};
use crate::history::{Operation, Outcome};

/// An explanation describes at most this many operations of a proof, namely the last ones.
const MOST_DESCRIBED: usize = 8;

facts! {
    enum ObjectFacts {
        /// A read missed a write that is not known to be lost. `later_read` shows the write again, or `overwritten_by`
        /// replaced it. If both are None, no other read missed it.
        StaleRead { miss: Miss, later_read: Option<Op>, overwritten_by: Option<Op> },
        /// A response missed a write, and no specific cause, such as lag or a loss, explains that.
        MissedWrite { miss: Miss },
        /// This many `reads` missed a write, and no later one shows it.
        LostWrite { miss: Miss, reads: usize },
        /// This many `reads` missed a remove, and no later read shows the element gone.
        Resurrected { miss: Miss, reads: usize },
        /// Reads miss a write, and show the effect of a `failed` write instead.
        UndoneByFailedWrite { miss: Miss, failed: Op },
        /// A read of a set returned an element more than once. If all later reads do, its `add` was applied twice.
        RepeatedElement { read: Op, element: Value, add: Option<Op> },
        /// A string has an append more than once, or again after a put replaced it.
        RepeatedAppend { append: Op, value: Value, replaced_by: Option<Op>, read: Op },
        /// The `bound` follows from an `earlier_read` and the increments since, or else from all increments.
        CounterOutOfBounds {
            read: Op,
            observed: Value,
            bound: Value,
            is_minimum: bool,
            earlier_read: Option<Op>,
            cause: CounterCause,
        },
        /// No selection of the increments invoked by then has this sum.
        ImpossibleSum { read: Op, observed: Value, min: Value, max: Value, cause: CounterCause },
        /// `expected` is the sum of the acknowledged increments, to which the `undecided` ones may add.
        WrongFinalSum { read: Op, observed: Value, expected: Value, undecided: usize, cause: CounterCause },
        DoubleDequeue { dequeue: Op, proof: Proof },
        /// An element was never dequeued, although the queue was found empty or returned a later one. Indeterminate
        /// dequeues may have removed all but one of the `candidates`.
        LostEnqueue { enqueue: Op, element: Value, candidates: usize, proof: Proof },
        OutOfOrderDequeue { proof: Proof },
        FalseEmpty { dequeue: Op, proof: Proof },
        /// The lock was acquired twice, and no release can have come between.
        TwoHolders { proof: Proof },
        /// A fencing token is not greater than an earlier one.
        TokenNotIncreasing { acquire: Op, proof: Proof },
        /// No order of the operations explains their results.
        NoOrder { proof: Proof },
        /// A user's own model gave this reason.
        Custom { why: String, proof: Proof },
        /// This many `operations` are not linearizable, and the proof was not shrunk. The search got stuck at
        /// `response`.
        SearchFailed { response: Op, operations: usize },
        /// The proof is not linearizable, but the object's whole history is valid if reads may lag. `read` is the read
        /// that is excluded.
        LaggingRead { read: Op, proof: Proof },
        /// This many `reads` show an `older` write again, which was indeterminate or retried.
        RepeatedWrite { miss: Miss, older: Op, reads: usize },
        /// The wrong response is a settled final read. `other` is one that disagrees with it.
        WrongFinalRead { read: Op, other: Option<Op> },
        /// A diagnosis: the last read came only `delay_ns` after the `missed` operation, and others lagged by `lag_ns`.
        /// The finding may also be the anomaly `loss`.
        MissedWithinLag {
            missed: Op,
            read: Op,
            delay_ns: u64,
            lag_ns: u64,
            #[serde(skip_serializing_if = "Option::is_none")]
            loss: Option<String>,
        },
        /// A diagnosis: the last read that lacks the `missed` operation began during a fault, or soon after its heal. The finding
        /// may also be the anomaly `loss`.
        MissedUnderFault { missed: Op, read: Op, loss: String },
        /// A node's last final read, `waited_ns` after they began, lacks something that the final read `shown_by` has. If
        /// `is_bypassed`, lag cannot explain that.
        NotDurable {
            read: Op,
            /// The first read of the load that shows a loss, and not just lag.
            #[serde(skip_serializing_if = "Option::is_none")]
            first_miss: Option<Op>,
            lack: Lack,
            shown_by: Option<Op>,
            is_bypassed: bool,
            waited_ns: u64,
        },
    }

    /// What a final read lacks. `part` is the list, register or account, unless the key names it.
    enum Lack {
        /// The `value` of a `write`. The read `found` an older value, or the element of a `later_write`.
        Write { write: Op, value: Value, part: Option<Value>, found: Option<Value>, later_write: Option<Op> },
        /// The balance or length that it `found` is not between `least` and `most`.
        Amount { part: Value, found: Value, least: Value, most: Value },
    }

    /// A read that does not show a write. `value` is the element or the value written, and `register` is set if a
    /// transaction wrote it. `earlier_read` is a read that showed the write. It is given where the write's
    /// acknowledgement does not prove that `read` had to show it.
    struct Miss { write: Op, value: Value, register: Option<Value>, earlier_read: Option<Op>, read: Op }

    /// The last `operations` of a counterexample, after `omitted` earlier ones. `about` has the elements or registers
    /// that a response is wrong about. In a queue, `enqueued` has the element that each of `operations` enqueued, or
    /// null.
    struct Proof {
        operations: Vec<Op>,
        omitted: usize,
        about: Vec<Value>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        enqueued: Vec<Value>,
    }
}

impl Proof {
    pub(crate) fn new(indexes: &[u64], about: Vec<Value>) -> Self {
        let omitted = indexes.len().saturating_sub(MOST_DESCRIBED);
        Self {
            operations: indexes[omitted..].iter().copied().map(Op::Index).collect(),
            omitted,
            about,
            enqueued: Vec::new(),
        }
    }

    /// Describes the proof's operations in clauses joined by semicolons, after a count of the omitted ones, if any.
    fn clauses(&self, text: &Narrator<'_, '_>) -> String {
        let operations = self.operations.iter().filter_map(|&op| text.find(op));
        let written = operations.filter_map(|operation| match operation.f() {
            "dequeue" => operation.result(),
            _ => Some(operation.argument()),
        });
        let matter: Vec<Value> =
            self.about.iter().chain(written.filter(|value| !value.is_null())).cloned().collect();
        let describe = |(at, &op): (usize, &Op)| match self.enqueued.get(at) {
            Some(element) if op == Op::Initial => format!("the queue initially held {}", quoted(element)),
            _ => quoting::clause(text, op, &matter),
        };
        let mut clauses: Vec<String> = self.operations.iter().enumerate().map(describe).collect();
        clauses.dedup();
        match self.omitted {
            0 => clauses.join("; "),
            1 => format!("after 1 earlier operation, {}", clauses.join("; ")),
            omitted => format!("after {omitted} earlier operations, {}", clauses.join("; ")),
        }
    }

    fn explain(&self, text: &Narrator<'_, '_>, conclusion: &str) -> String {
        format!("{}. {conclusion}.", self.clauses(text))
    }
}

impl Miss {
    fn read_clause(&self, text: &Narrator<'_, '_>, read: Op) -> String {
        let steps = text.find(read).and_then(|read| read.result()?.as_array());
        let is_read = |step: &&Value| step[0] == "r" && Some(&step[1]) == self.register.as_ref();
        match steps.into_iter().flatten().find(is_read) {
            Some(step) => text.did(read, &format!("read {} from register {}", quoted(&step[2]), step[1])),
            None => quoting::clause(text, read, std::slice::from_ref(&self.value)),
        }
    }

    fn explain(&self, text: &Narrator<'_, '_>, conclusion: &str) -> String {
        let (value, write) = (quoted(&self.value), text.find(self.write));
        let wrote = match (write, &self.register) {
            (None, _) => format!("the initial state had {value}"),
            (Some(write), Some(register)) if write.outcome() == Outcome::Ok => {
                text.did(self.write, &format!("wrote {value} to register {register}"))
            }
            _ => text.clause(self.write),
        };
        let seen = self
            .earlier_read
            .map(|read| format!(", and {}", self.read_clause(text, read)))
            .unwrap_or_default();
        let lack = match (write.map(Operation::f), &self.register) {
            (Some("remove"), _) => format!(", which contains {value}"),
            (Some("put"), _) | (_, Some(_)) => ", although that write had replaced that value".to_owned(),
            _ => format!(", which lacks {value}"),
        };
        format!("{wrote}{seen}. Later, {}{lack}. {conclusion}.", self.read_clause(text, self.read))
    }

    fn stale(&self, text: &Narrator<'_, '_>, later_read: Option<Op>, overwritten_by: Option<Op>) -> String {
        let why = match (later_read, overwritten_by) {
            (Some(read), _) => {
                format!(
                    "That read was stale, and the write had not been lost: {}",
                    self.read_clause(text, read)
                )
            }
            (None, Some(write)) => {
                format!("The read was stale, unless the write was lost before {}", text.clause(write))
            }
            (None, None) => {
                "The read was stale, unless the write is lost: no later read shows which".to_owned()
            }
        };
        self.explain(text, &why)
    }
}

/// The end of a sentence that says that no later read contradicts a state and, for two or more `reads`, how many showed it.
fn agreeing(reads: usize) -> String {
    match reads {
        0 | 1 => "no later read shows otherwise".to_owned(),
        _ => format!("{reads} reads agree, and no later one shows otherwise"),
    }
}

impl ObjectFacts {
    pub(super) fn explain(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        if let Self::WrongFinalRead { read, other } = self {
            return about_final_read(text, *read, *other, anomaly);
        }
        if let Self::MissedWithinLag { missed, read, delay_ns, lag_ns, .. } = *self {
            return about_lag(text, missed, read, delay_ns, lag_ns);
        }
        if let Self::MissedUnderFault { missed, read, .. } = *self {
            return about_fault(text, missed, read);
        }
        if let Self::NotDurable { read, lack, shown_by, is_bypassed, waited_ns, .. } = self {
            return durability::explain(text, *read, lack, *shown_by, *is_bypassed, *waited_ns);
        }
        let sentence = self.about_write(text).or_else(|| self.about_counter(text));
        let sentence = sentence.map(|sentence| sentence + &self.rest_of_proof(text, anomaly));
        capitalised(&sentence.or_else(|| self.about_order(text)).unwrap_or_default())
    }

    /// A space and a sentence that lists the operations of the proof which the facts do not cite. Empty if there are none.
    fn rest_of_proof(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        let mut rest = anomaly.ops.clone();
        self.clone().each(|op: &mut Op| rest.retain(|&index| Some(index) != op.index()));
        if rest.is_empty() {
            return String::new();
        }
        format!(" Also in the counterexample: {}.", Proof::new(&rest, Vec::new()).clauses(text))
    }

    fn about_write(&self, text: &Narrator<'_, '_>) -> Option<String> {
        let read = |read: &Op, value: &Value| quoting::clause(text, *read, std::slice::from_ref(value));
        Some(match self {
            Self::StaleRead { miss, later_read, overwritten_by } => {
                miss.stale(text, *later_read, *overwritten_by)
            }
            Self::MissedWrite { miss } => {
                miss.explain(text, "An operation must see every write that took effect before it began")
            }
            Self::LostWrite { miss, reads } => {
                miss.explain(text, &format!("The write is lost: {}", agreeing(*reads)))
            }
            Self::Resurrected { miss, reads } => miss
                .explain(text, &format!("The removed element is in the set for good: {}", agreeing(*reads))),
            Self::RepeatedWrite { miss, older, reads } => {
                let older = capitalised(&text.noun(*older));
                miss.explain(
                    text,
                    &format!("{older} appears to have been applied twice: {}", agreeing(*reads)),
                )
            }
            Self::UndoneByFailedWrite { miss, failed } => {
                miss.explain(text, &format!("A failed operation was applied: {}", text.clause(*failed)))
            }
            Self::RepeatedElement { read: op, element, add } => {
                let cause = add.map(|add| format!(" {} was applied twice.", capitalised(&text.noun(add))));
                let (read, element) = (read(op, element), quoted(element));
                format!(
                    "{read}, but a set cannot contain {element} more than once.{}",
                    cause.unwrap_or_default()
                )
            }
            Self::RepeatedAppend { append, value, replaced_by: None, read: op } => format!(
                "{}, and no other operation appended that. Then {}, which has it more than once. The append was applied twice.",
                text.clause(*append),
                read(op, value)
            ),
            Self::RepeatedAppend { append, value, replaced_by: Some(put), read: op } => format!(
                "{}, and then {}, which replaced it. Later, {}. The append was applied again after the put.",
                text.clause(*append),
                text.clause(*put),
                read(op, value)
            ),
            _ => return None,
        })
    }

    fn about_counter(&self, text: &Narrator<'_, '_>) -> Option<String> {
        let clause = |read: &Op| quoting::clause(text, *read, &[]);
        let (rule, cause) = match self {
            Self::CounterOutOfBounds { read, bound, is_minimum, earlier_read, cause, .. } => {
                (counter::out_of_bounds(text, *read, *earlier_read, bound, *is_minimum), cause)
            }
            Self::ImpossibleSum { read, min, max, cause, .. } => {
                let rule = format!(
                    "{}, but no selection of the increments invoked by then has that sum. Their sums range from {min} to {max}.",
                    clause(read)
                );
                (rule, cause)
            }
            Self::WrongFinalSum { read, expected, undecided, cause, .. } => {
                let others = match undecided {
                    0 => String::new(),
                    1 => " The one increment that may or may not count does not make up the difference."
                        .to_owned(),
                    _ => format!(
                        " No selection of the {undecided} increments that may or may not count makes up the difference."
                    ),
                };
                let read = clause(read);
                (
                    format!(
                        "the acknowledged increments add up to {expected}, but in a final read, {read}.{others}"
                    ),
                    cause,
                )
            }
            _ => return None,
        };
        Some(rule + &cause.explain(text))
    }

    fn about_order(&self, text: &Narrator<'_, '_>) -> Option<String> {
        Some(match self {
            Self::DoubleDequeue { proof, .. } => {
                proof.explain(text, "An element was dequeued more often than it had been enqueued")
            }
            Self::LostEnqueue { element, candidates, proof, .. } => {
                let element = quoted(element);
                let conclusion = if *candidates <= 1 {
                    format!("No dequeue ever returned {element}, so it is lost")
                } else {
                    format!(
                        "More elements were never returned than indeterminate dequeues can have removed, so one is lost, such as {element}"
                    )
                };
                proof.explain(text, &conclusion)
            }
            Self::OutOfOrderDequeue { proof } => {
                proof.explain(text, "An element was dequeued before one that had been enqueued earlier")
            }
            Self::FalseEmpty { proof, .. } => {
                proof.explain(text, "The queue was reported empty, although it held an element throughout")
            }
            Self::TwoHolders { proof } => {
                proof.explain(text, "The lock had two holders: no release can have freed it in between")
            }
            Self::TokenNotIncreasing { proof, .. } => {
                proof.explain(text, "Each fencing token must be greater than all earlier ones")
            }
            Self::NoOrder { proof } if proof.operations.len() == 1 => {
                proof.explain(text, "No order of the other operations explains that result")
            }
            Self::NoOrder { proof } => proof
                .explain(text, "No order of these operations agrees with both real time and their results"),
            Self::SearchFailed { response, operations } => format!(
                "no order of {operations} operations agrees with both real time and their results. The search got stuck where {}.",
                quoting::clause(text, *response, &[])
            ),
            Self::LaggingRead { proof, .. } => proof.explain(
                text,
                "A read was stale: these results have an order only if reads may return an earlier state",
            ),
            Self::Custom { why, proof } => format!("{why}: {}.", proof.clauses(text)),
            _ => return None,
        })
    }
}

fn about_lag(text: &Narrator<'_, '_>, missed: Op, read: Op, delay_ns: u64, lag_ns: u64) -> String {
    let others = match lag_ns {
        0 => String::new(),
        _ => format!(", and other reads lagged by {} or more", seconds(lag_ns)),
    };
    format!(
        "{}. Later, {}, which is an earlier state. The read was stale, unless that state is permanent: the last read began \
         only {} after the first of these operations{others}.",
        capitalised(&text.clause(missed)),
        text.clause(read),
        seconds(delay_ns)
    )
}

fn about_fault(text: &Narrator<'_, '_>, missed: Op, read: Op) -> String {
    format!(
        "{}. Later, {}, which is an earlier state. The read was stale, unless that state is permanent: the last read began \
         during a fault or soon after it, so its node may not have caught up.",
        capitalised(&text.clause(missed)),
        text.clause(read),
    )
}

fn about_final_read(text: &Narrator<'_, '_>, read: Op, other: Option<Op>, anomaly: &Anomaly) -> String {
    let Some(other) = other else {
        return format!(
            "{} That was a final read, after the system had settled, so this state is permanent.",
            anomaly.explanation
        );
    };
    let [other, read] = [other, read].map(|op| match text.find(op).and_then(Operation::node) {
        Some(node) => format!("through {}, {}", clipped(node), text.clause(op)),
        None => text.clause(op),
    });
    format!("The final reads disagree, after the system had settled: {other}, but {read}.")
}
