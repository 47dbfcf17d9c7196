//! The facts of append-only logs.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them. A
//! *poll* reads the log's records from an offset.

use serde_json::Value;

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};
use crate::finding::wording::{capitalised, named, quoted};
use crate::history::POLL;

facts! {
    enum LogFacts {
        NeverAppended { record: Sighting },
        FailedAppendPolled { append: Op, record: Sighting },
        PolledBeforeAppend { record: Sighting, append: Op },
        /// A record disappeared. `record` is the last response that had its value, and `first_miss` the first later one with
        /// another value at its offset.
        Lost {
            record: Sighting,
            missed_by: Vec<Miss>,
            #[serde(skip_serializing_if = "Option::is_none")]
            first_miss: Option<Op>,
        },
        Skipped { record: Sighting, missed_by: Miss },
        /// At the end, one node has the record, and the log of another node ends before it.
        Diverged { record: Sighting, missed_by: Miss },
        /// One value at two offsets, or twice in one poll.
        Duplicated { first: Sighting, second: Sighting },
        /// One value at two offsets, and a poll that lacks it at the first.
        Moved { first: Sighting, second: Sighting, missed_by: Miss },
        SharedOffset { first: Sighting, second: Sighting },
        /// One poll returned these two in this order.
        DecreasingOffsets { first: Sighting, second: Sighting },
        /// `append` began after the record `earlier` was seen, yet its own record `later` comes first in the log. If
        /// `earlier` has no offset, `placed` is a response that gives it.
        InsertedBefore { earlier: Sighting, placed: Option<Sighting>, append: Op, later: Sighting },
        Rewound { record: Sighting, from: u64 },
    }

    /// A record in the response to an append or a poll. An append may not know its offset.
    struct Sighting { op: Op, offset: Option<u64>, value: Value }

    /// A poll that read from the offset `from` and lacks a record. `instead` is its first record at or after the missing one's
    /// offset; a final poll that found the end of the log has none.
    struct Miss { poll: Op, from: u64, instead: Option<Sighting> }
}

impl Sighting {
    /// A phrase for the record: `17 at offset 4`, or only the value if the offset is unknown.
    fn record(&self) -> String {
        let value = quoted(&self.value);
        self.offset.map_or_else(|| value.clone(), |offset| format!("{value} at offset {offset}"))
    }

    /// A clause that says who appended or polled the record: `process 3 appended 17 at offset 4 (0.951 s to 0.958 s)`.
    fn clause(&self, text: &Narrator<'_, '_>) -> String {
        let is_poll = text.find(self.op).is_some_and(|operation| operation.f() == POLL);
        text.did(self.op, &format!("{} {}", if is_poll { "polled" } else { "appended" }, self.record()))
    }

    /// A clause that describes this sighting and `second`. If they are in the same poll, it is named only once.
    fn and(&self, second: &Self, text: &Narrator<'_, '_>) -> String {
        if self.op == second.op {
            text.did(self.op, &format!("polled {} and then {}", self.record(), second.record()))
        } else {
            format!("{}, and {}", self.clause(text), second.clause(text))
        }
    }
}

impl Miss {
    fn clause(&self, missed: &Sighting, text: &Narrator<'_, '_>) -> String {
        let from = self.from;
        let found = match &self.instead {
            None => "found the end of the log in a final poll".to_owned(),
            Some(other) if other.offset == missed.offset => format!("got {} instead", other.record()),
            Some(next) => format!("passed over it to {}", next.record()),
        };
        text.did(self.poll, &format!("read from offset {from} and {found}"))
    }
}

impl LogFacts {
    pub(super) fn explain(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        let body = match self {
            Self::NeverAppended { record } => {
                format!("{}, but no append to this log can have written that value.", record.clause(text))
            }
            Self::FailedAppendPolled { append, record } => {
                format!(
                    "{}, but {}. A failed append must have no effect.",
                    text.clause(*append),
                    record.clause(text)
                )
            }
            Self::PolledBeforeAppend { record, append } => {
                format!("{}, before its append began: {}.", record.clause(text), text.clause(*append))
            }
            Self::Lost { record, missed_by, .. } => {
                let misses: Vec<_> = missed_by.iter().map(|miss| miss.clause(record, text)).collect();
                format!(
                    "{}. Later, {}. No poll returned it again.",
                    record.clause(text),
                    misses.join(", and ")
                )
            }
            Self::Skipped { record, missed_by } => format!(
                "{}, but {}. A poll may stop early, but must not leave a record out.",
                record.clause(text),
                missed_by.clause(record, text)
            ),
            Self::Diverged { record, missed_by } => format!(
                "{}, but {}. All nodes must end with the same records.",
                record.clause(text),
                missed_by.clause(record, text)
            ),
            Self::Duplicated { first, second } => {
                format!("{}. One append must make one record.", first.and(second, text))
            }
            Self::Moved { first, second, missed_by } => format!(
                "{}, but {}. {}. A record must keep its offset.",
                first.clause(text),
                second.clause(text),
                capitalised(&missed_by.clause(first, text))
            ),
            Self::SharedOffset { first, second } => {
                format!("{}. An offset can hold only one record.", first.and(second, text))
            }
            Self::DecreasingOffsets { first, second } => {
                format!(
                    "{}. A poll must return records in the order of their offsets.",
                    first.and(second, text)
                )
            }
            Self::InsertedBefore { earlier, placed, append, later } => {
                let appended = if later.op == *append {
                    later.clause(text)
                } else {
                    format!("{}, and {}", text.clause(*append), later.clause(text))
                };
                let placed =
                    placed.as_ref().map_or_else(String::new, |seen| format!(", but {}", seen.clause(text)));
                format!(
                    "{}. Only then, {appended}{placed}. A log must grow at its end.",
                    earlier.clause(text)
                )
            }
            Self::Rewound { record, from } => {
                format!("{}, although it asked for the records from offset {from}.", record.clause(text))
            }
        };
        match &anomaly.key {
            Some(key) => format!("On {}, {body}", named(Some(key))),
            None => capitalised(&body),
        }
    }
}
