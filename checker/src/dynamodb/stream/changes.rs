//! Compares the records of one item with its writes.

use std::collections::BTreeMap;

use serde_json::Value;

use super::record::{Change, StreamRecord};
use crate::anomaly::dynamodb::{
    DUPLICATE_STREAM_RECORD, LOST_STREAM_RECORD, PHANTOM_STREAM_RECORD, REORDERED_STREAM_RECORD,
    WRONG_STREAM_RECORD,
};
use crate::findings::Findings;
use crate::history::{Key, Operation, Outcome};
use crate::wording::{call, shown, when};

/// The `via` of a write that is sent while the run waits for the stream. It has had less time than the others, so its record
/// need not arrive; if it does, it shows what was lost before it.
pub const CLOSING_AGAIN: &str = "closing-again";

/// A record, and the poll that returned it.
pub(super) struct Delivery<'h> {
    pub(super) poll: Operation<'h>,
    pub(super) record: StreamRecord,
}

/// The first delivery of a change, and the write that made it.
#[derive(Clone, Copy)]
struct Matched<'a, 'h> {
    change: Change,
    write: &'a Operation<'h>,
    delivery: &'a Delivery<'h>,
}

/// The writes of one item.
pub(super) struct Writes<'h> {
    pub(super) key: Key,
    pub(super) by_change: BTreeMap<Change, Operation<'h>>,
}

fn acknowledged_before(write: &Operation<'_>, other: &Operation<'_>) -> bool {
    write.outcome() == Outcome::Ok && write.ret.is_some_and(|ret| ret < other.call)
}

fn is_awaited(write: &Operation<'_>) -> bool {
    write.outcome() == Outcome::Ok && write.via() != Some(CLOSING_AGAIN)
}

impl<'h> Writes<'h> {
    /// Checks the item's records, in the order of delivery. `last_poll` had to drain the stream. Returns the
    /// acknowledged changes that may still be on their way.
    pub(super) fn check(
        &self,
        records: &[&Delivery<'h>],
        last_poll: Option<&Operation<'h>>,
        findings: &mut Findings,
    ) -> Vec<Change> {
        let before = findings.count();
        let matched = self.match_writes(records, findings);
        let positions: BTreeMap<Change, usize> =
            matched.iter().enumerate().map(|(at, one)| (one.change, at)).collect();
        // A broken chain of images names the change that has to come just before a record.
        let mut gaps = Vec::new();
        let mut previous = &Value::Null;
        for (at, one) in matched.iter().enumerate() {
            let record = &one.delivery.record;
            if record.old != *previous {
                let delete = previous.as_i64().filter(|_| record.old.is_null()).map(Change::Delete);
                gaps.push((at, previous, record.old.as_i64().map(Change::Write).or(delete)));
            }
            previous = &record.new;
        }
        let needed: BTreeMap<Change, usize> =
            gaps.iter().rev().filter_map(|(at, _, change)| Some(((*change)?, *at))).collect();
        self.check_order(&matched, &needed, findings);
        let mut pending = Vec::new();
        for (change, write) in &self.by_change {
            if write.outcome() != Outcome::Fail && !positions.contains_key(change) {
                let successor = needed.get(change).map(|at| &matched[*at]);
                let successor = successor
                    .or_else(|| matched.iter().find(|later| acknowledged_before(write, later.write)));
                let is_lost = self.report_lost(*change, successor, last_poll, findings);
                pending.extend((!is_lost && is_awaited(write)).then_some(*change));
            }
        }
        // Each of the other anomalies breaks the chain too.
        if findings.count() == before {
            for (at, previous, _) in gaps {
                let old = shown(Some(&matched[at].delivery.record.old));
                let what = format!(
                    "{old} as its OldImage, but the records before it left {}",
                    shown(Some(previous))
                );
                self.report_wrong(&matched[at], &what, findings);
            }
        }
        matched.iter().for_each(|one| self.check_event_name(one, findings));
        pending
    }

    fn match_writes<'a>(
        &'a self,
        records: &[&'a Delivery<'h>],
        findings: &mut Findings,
    ) -> Vec<Matched<'a, 'h>> {
        let (key, mut matched, mut first) = (&self.key, Vec::new(), BTreeMap::new());
        for &delivery in records {
            let Delivery { poll, record } = delivery;
            let found = record.change().and_then(|change| self.by_change.get_key_value(&change));
            let mut ops: Vec<u64> = found.iter().map(|(_, write)| write.index).chain([poll.index]).collect();
            let explains =
                |write: &Operation<'_>| write.outcome() != Outcome::Fail && Some(write.call) < poll.ret;
            let Some((&change, write)) = found.filter(|(_, write)| explains(write)) else {
                findings.anomaly(PHANTOM_STREAM_RECORD, Some(key), ops, Vec::new(), || {
                    let why = match found {
                        None => "No client requested that change".to_owned(),
                        Some((_, write)) if write.outcome() == Outcome::Fail => {
                            format!("{} failed", call(write))
                        }
                        Some((_, write)) => format!("{} began only later", call(write)),
                    };
                    let (old, new, when) =
                        (shown(Some(&record.old)), shown(Some(&record.new)), when(poll, true));
                    format!(
                        "GetRecords {when} returned a stream record of key {key} from {old} to {new}. {why}."
                    )
                });
                continue;
            };
            let Some(earlier) = first.insert(change, delivery) else {
                matched.push(Matched { change, write, delivery });
                continue;
            };
            ops.push(earlier.poll.index);
            findings.anomaly(DUPLICATE_STREAM_RECORD, Some(key), ops, Vec::new(), || {
                format!(
                    "The stream delivered {change} key {key} twice: GetRecords returned it with sequence numbers {} and {}. \
                     {} was sent once.",
                    earlier.record.sequence, record.sequence, call(write)
                )
            });
        }
        matched
    }

    fn check_order(
        &self,
        matched: &[Matched<'_, 'h>],
        needed: &BTreeMap<Change, usize>,
        findings: &mut Findings,
    ) {
        let (key, mut newest) = (&self.key, 0);
        for (at, late) in matched.iter().enumerate() {
            let by_time = acknowledged_before(late.write, matched[newest].write);
            let early = if by_time {
                Some(newest)
            } else {
                needed.get(&late.change).copied().filter(|early| *early < at)
            };
            if let Some(early) = early.map(|early| &matched[early]) {
                let ops =
                    [early, late].iter().flat_map(|one| [one.write.index, one.delivery.poll.index]).collect();
                findings.anomaly(REORDERED_STREAM_RECORD, Some(key), ops, Vec::new(), || {
                    let why = if by_time {
                        format!("{} was acknowledged before {} began", call(late.write), call(early.write))
                    } else {
                        "the OldImage of the first record shows that it came second".to_owned()
                    };
                    format!(
                        "The stream is out of order: GetRecords returned {} key {key} before {} it, but {why}.",
                        early.change, late.change
                    )
                });
            }
            if late.write.call > matched[newest].write.call {
                newest = at;
            }
        }
    }

    /// Reports an undelivered change if it can no longer arrive in order.
    fn report_lost(
        &self,
        change: Change,
        successor: Option<&Matched<'_, 'h>>,
        last_poll: Option<&Operation<'h>>,
        findings: &mut Findings,
    ) -> bool {
        let (key, write) = (&self.key, &self.by_change[&change]);
        let (ops, proof) = match (successor, last_poll) {
            (Some(Matched { change, write: later, delivery }), _) => (
                vec![write.index, later.index, delivery.poll.index],
                format!(
                    "returned a later record of the item, {change} it, with OldImage {}",
                    shown(Some(&delivery.record.old))
                ),
            ),
            (None, Some(poll)) if is_awaited(write) && acknowledged_before(write, poll) => (
                vec![write.index, poll.index],
                format!("had no more records in the final poll {}", when(poll, true)),
            ),
            _ => return false,
        };
        findings.anomaly(LOST_STREAM_RECORD, Some(key), ops, Vec::new(), || {
            let outcome = if write.outcome() == Outcome::Ok { "was acknowledged" } else { "was applied" };
            let lost = match successor {
                Some(_) => format!("never delivered {change} key {key}"),
                None => format!("did not deliver {change} key {key} within the bound on its lag"),
            };
            format!("The stream {lost}. {} {outcome}; GetRecords {proof}.", call(write))
        });
        true
    }

    fn check_event_name(&self, one: &Matched<'_, 'h>, findings: &mut Findings) {
        let record = &one.delivery.record;
        let expected = match one.change {
            Change::Delete(_) => "REMOVE",
            Change::Write(_) if record.old.is_null() => "INSERT",
            Change::Write(_) => "MODIFY",
        };
        if record.event != expected {
            let what =
                format!("eventName {}, but its images call for {expected}", shown(Some(&record.event)));
            self.report_wrong(one, &what, findings);
        }
    }

    fn report_wrong(&self, one: &Matched<'_, 'h>, what: &str, findings: &mut Findings) {
        let (key, poll) = (&self.key, &one.delivery.poll);
        findings.anomaly(
            WRONG_STREAM_RECORD,
            Some(key),
            vec![one.write.index, poll.index],
            Vec::new(),
            || {
                format!(
                    "GetRecords {} returned the stream record of {} key {key} with {what}.",
                    when(poll, true),
                    one.change
                )
            },
        );
    }
}
