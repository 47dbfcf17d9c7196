//! Which keys have a successful final read.
//!
//! Without one, the loss of a key's last writes would go undetected. A few such keys get a note. More than one in twenty
//! make the run vacuous. If that many reads failed on a system that growler itself healed, the system has not recovered.

use std::collections::BTreeMap;

use growler_checker::dynamodb::global_table::FINAL_READ;
use growler_checker::history::{FINAL, Key, Operation, Outcome, POLL, REPLICA_READ, TRANSACTION, objects_of};
use growler_checker::internal::api;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::text::words::count;

/// One in this many keys may lack a successful final read.
const ONE_IN: u64 = 20;

/// The final read of a queue.
const DEQUEUE: &str = "dequeue";

/// The coverage of the final reads, over the keys that were written.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Ending {
    /// Keys with a successful or indeterminate write.
    pub keys: u64,
    /// Those whose final reads all failed.
    pub unanswered: u64,
    /// Those for which no final read was attempted.
    pub unasked: u64,
    /// The first key in either group.
    pub first: Option<String>,
    /// Whether growler runs and heals the system, and gave it time to respond.
    pub ours: bool,
}

/// The outcome of one key's final reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ReadOutcome {
    NotAttempted,
    Failed,
    Succeeded,
}

/// An object that is written and read.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Object<'h> {
    /// An item by its key, or the only object of a history without keys.
    Key(Option<&'h Key>),
    /// An object of a transaction's steps.
    OfSteps(String),
}

/// The objects that an operation accesses, and whether it writes each.
fn touched<'h>(operation: &Operation<'h>, reads: &[&str]) -> Vec<(Object<'h>, bool)> {
    match operation.f() {
        TRANSACTION => {
            let objects = objects_of(operation.argument());
            objects.map(|(name, is_written)| (Object::OfSteps(name), is_written)).collect()
        }
        _ if operation.is_on_index() => Vec::new(),
        // Locks and IDs have no reads: their final requests show their state.
        f => vec![(Object::Key(operation.key()), !reads.contains(&f) && !is_final(operation))],
    }
}

fn is_final(operation: &Operation<'_>) -> bool {
    operation.invocation.via.as_deref() == Some(FINAL)
}

impl Ending {
    /// The coverage of a history whose final reads began at `from_ns`.
    #[must_use]
    pub fn of(operations: &[Operation<'_>], from_ns: u64, ours: bool) -> Self {
        let reads = [&["read", FINAL_READ, REPLICA_READ, POLL, DEQUEUE][..], &api::FINAL_READS].concat();
        Self::with_reads(operations, from_ns, ours, &reads)
    }

    /// The same for a model whose read-only functions are `reads`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_reads(operations: &[Operation<'_>], from_ns: u64, ours: bool, reads: &[&str]) -> Self {
        let mut keys: BTreeMap<Object<'_>, ReadOutcome> = BTreeMap::new();
        for operation in operations.iter().filter(|operation| operation.outcome() != Outcome::Fail) {
            let written = touched(operation, reads).into_iter().filter(|(_, is_written)| *is_written);
            keys.extend(written.map(|(object, _)| (object, ReadOutcome::NotAttempted)));
        }
        for operation in operations.iter().filter(|operation| operation.invocation.time >= from_ns) {
            // A log or a queue is read in many requests, and to its end only once one of them returns nothing.
            let is_partial = is_final(operation) && matches!(operation.f(), POLL | DEQUEUE);
            let is_empty = |result: &Value| result.is_null() || result.as_array().is_some_and(Vec::is_empty);
            let answered = operation.outcome() == Outcome::Ok
                && (!is_partial || operation.result().is_some_and(is_empty));
            let mark = |look: &mut ReadOutcome| {
                *look = if answered || *look == ReadOutcome::Succeeded {
                    ReadOutcome::Succeeded
                } else {
                    ReadOutcome::Failed
                };
            };
            // A poll of a stream reads the changes of every key.
            if operation.f() == POLL && !is_partial {
                keys.values_mut().for_each(mark);
            }
            for (object, _) in touched(operation, reads).into_iter().filter(|(_, is_written)| !is_written) {
                keys.get_mut(&object).into_iter().for_each(mark);
            }
        }
        // Some workloads, such as DynamoDB's locks, have no reads.
        let is_read =
            |operation: &Operation<'_>| touched(operation, reads).iter().any(|(_, is_written)| !is_written);
        if !operations.iter().any(is_read) {
            keys.clear();
        }
        let number = |sort: ReadOutcome| keys.values().filter(|look| **look == sort).count() as u64;
        let name = |object: &Object<'_>| match object {
            Object::Key(None) => "the object".to_owned(),
            Object::Key(Some(key)) => key.to_string(),
            Object::OfSteps(name) => name.clone(),
        };
        Self {
            keys: keys.len() as u64,
            unanswered: number(ReadOutcome::Failed),
            unasked: number(ReadOutcome::NotAttempted),
            first: keys.iter().find(|(_, look)| **look != ReadOutcome::Succeeded).map(|(key, _)| name(key)),
            ours,
        }
    }

    /// Whether so many keys lack a successful final read that the run is vacuous.
    pub(super) fn is_open(&self) -> bool {
        (self.unanswered + self.unasked) * ONE_IN > self.keys
    }

    /// Whether so many final reads failed, on a system that growler healed, that it has not recovered.
    pub(crate) fn is_not_recovered(&self) -> bool {
        self.ours && self.unanswered * ONE_IN > self.keys
    }

    /// How many keys lack a successful final read, and why. `None` if all have one.
    pub(super) fn sentence(&self) -> Option<String> {
        let first = self.first.as_ref()?;
        let of = format!("of {} keys that were written", count(self.keys));
        let why = match (self.unanswered, self.unasked) {
            (unanswered, 0) => format!("no final read of {} {of} succeeded", count(unanswered)),
            (0, unasked) => format!("no final read of {} {of} was attempted", count(unasked)),
            (unanswered, unasked) => format!(
                "for {} {of} no final read succeeded, and for {} none was attempted",
                count(unanswered),
                count(unasked)
            ),
        };
        Some(format!("{why} (including {first}): the final state of these keys is unchecked"))
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{Event, EventType, Process, pair};

    use super::*;

    /// An operation of this key, invoked at this time, with this outcome.
    fn operation(key: &str, f: &str, time: u64, outcome: EventType) -> [Event; 2] {
        let event = |kind, time| Event {
            time,
            key: Some(key.into()),
            ..Event::new(Process::Client(time * 2), kind, f, Value::Null)
        };
        let invoke = event(EventType::Invoke, time);
        [invoke.clone(), Event { kind: outcome, time: time + 1, ..invoke }]
    }

    #[test]
    fn a_key_is_judged_to_the_end_when_a_read_that_began_then_was_answered() {
        use EventType::{Fail, Info, Ok};
        let history: Vec<Event> = [
            operation("answered", "write", 1, Ok),
            operation("replica", "write", 2, Info),
            operation("refused", "write", 3, Ok),
            operation("unasked", "write", 4, Ok),
            operation("never-written", "write", 5, Fail),
            operation("unasked", "read", 6, Ok),
            operation("answered", "read", 100, Fail),
            operation("answered", FINAL_READ, 110, Ok),
            operation("answered", "read", 120, Info),
            operation("replica", REPLICA_READ, 130, Ok),
            operation("refused", "read", 140, Fail),
            operation("refused", "read", 150, Info),
        ]
        .into_iter()
        .flatten()
        .collect();
        let ending = Ending::of(&pair(&history).unwrap(), 100, true);
        let first = Some("refused".to_owned());
        assert_eq!(ending, Ending { keys: 4, unanswered: 1, unasked: 1, first, ours: true });
        assert!(ending.is_open() && ending.is_not_recovered());
        assert!(!Ending { ours: false, ..ending }.is_not_recovered());
    }

    #[test]
    fn one_key_in_twenty_is_told_and_no_more() {
        let ending = |keys, unanswered, unasked| Ending {
            keys,
            unanswered,
            unasked,
            first: (unanswered + unasked > 0).then(|| "k7".to_owned()),
            ours: true,
        };
        assert_eq!(ending(40, 0, 0).sentence(), None);
        assert!(
            !ending(40, 1, 1).is_open() && ending(40, 1, 2).is_open() && ending(0, 0, 0).sentence().is_none()
        );
        assert!(!ending(40, 1, 2).is_not_recovered(), "who was not asked is not to blame");
        assert!(ending(40, 3, 0).is_not_recovered());
        let told = ending(40, 1, 0).sentence().unwrap();
        assert_eq!(
            told,
            "no final read of 1 of 40 keys that were written succeeded (including k7): the final state of \
             these keys is unchecked"
        );
    }
}
