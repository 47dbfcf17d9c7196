//! Which operation of a finding is impossible, and why, in a headline and a callout.
//!
//! A register's facts name the operations. For other findings, the kind determines what to look for, and the text cites only
//! operations that support it. If none do, the response that the check excluded is marked without a reason.

use growler_checker::anomaly::descriptor::Descriptor;
use growler_checker::anomaly::{self, admits, dynamodb};
use growler_checker::dynamodb::global_table::FINAL_READ;
use growler_checker::finding::Facts;
use growler_checker::history::{Operation, Outcome, POLL};
use growler_checker::internal::IndexSort;
use growler_checker::internal::Op;
use growler_checker::internal::facts::log::LogFacts;
use growler_checker::internal::facts::register::{Missed, Order, RegisterFacts, Source};
use growler_checker::verdict::{Anomaly, Facet};
use serde_json::Value;

use super::call::{condition, name, request, required, seen, short, text, written};
use crate::narrative::{Story, returned};
use crate::report::meaning;
use crate::text::words::duration;

/// Operations are named by their indexes.
#[derive(Debug)]
pub(super) struct Contradiction {
    pub(super) culprit: u64,
    pub(super) headline: String,
    pub(super) callout: String,
    /// Pairs of which the first completed before the second began.
    pub(super) arrows: Vec<(u64, u64)>,
    /// The other operations that the text cites.
    pub(super) cited: Vec<u64>,
}

struct Case<'a, 'h> {
    anomaly: &'a Anomaly,
    kind: &'a str,
    /// `k7`, or `the item`.
    key: String,
    proof: Vec<Operation<'h>>,
    /// The proof, then the context.
    all: Vec<Operation<'h>>,
}

pub(super) fn find(anomaly: &Anomaly, facts: &Facts, story: &Story<'_>) -> Option<Contradiction> {
    let ops = |proof: bool| story.steps.iter().filter(move |step| step.proof == proof).map(|step| step.op);
    let case = Case {
        anomaly,
        kind: &anomaly.kind,
        key: anomaly.key.as_ref().map_or_else(|| "the item".to_owned(), |key| short(&key.to_string())),
        proof: ops(true).collect(),
        all: ops(true).chain(ops(false)).collect(),
    };
    if let Facts::Register(facts) = facts {
        return case.alone().or_else(|| case.of_register(facts)).or_else(|| case.excluded());
    }
    if let Facts::Log(facts) = facts {
        return case.of_log(facts).or_else(|| case.excluded());
    }
    let rules =
        [Case::alone, Case::unwritten, Case::rivals, Case::outdated, Case::lock, Case::queue, Case::excluded];
    rules.into_iter().find_map(|rule| rule(&case))
}

fn precedes(one: &Operation<'_>, other: &Operation<'_>) -> bool {
    one.is_served() && one.ret.is_some_and(|end| end < other.call)
}

/// `1.20 s earlier`, or `earlier` in a history without times.
fn earlier(one: &Operation<'_>, other: &Operation<'_>) -> String {
    let pause = one.end_ns().and_then(|end| other.start_ns().checked_sub(end)).filter(|&ns| ns > 0);
    pause.map_or_else(|| "earlier".to_owned(), |ns| format!("{} earlier", duration(ns)))
}

/// The value that an acknowledged write set.
fn applied<'h>(op: &Operation<'h>) -> Option<&'h Value> {
    written(op).filter(|_| op.outcome() == Outcome::Ok)
}

/// How a response showed a value: `returned 12`.
fn showed(op: &Operation<'_>, value: &Value) -> String {
    match (op.f(), op.observed()) {
        ("read" | FINAL_READ, _) => format!("returned {}", text(value)),
        (_, Some(Value::Null)) => "found no item".to_owned(),
        (_, Some(_)) => format!("returned {} as the old value", text(value)),
        (_, None) => format!("passed its condition ({})", condition(value)),
    }
}

fn client(op: &Operation<'_>) -> String {
    op.session().map_or_else(|| "another client".to_owned(), |client| format!("client {client}"))
}

impl Contradiction {
    fn new(culprit: &Operation<'_>, headline: String, callout: String) -> Self {
        Self { culprit: culprit.index, headline, callout, arrows: Vec::new(), cited: Vec::new() }
    }

    /// Cites two operations, with an arrow if the first preceded the second.
    fn citing(mut self, one: &Operation<'_>, other: &Operation<'_>) -> Self {
        self.cited.extend([one.index, other.index]);
        if precedes(one, other) && !self.arrows.contains(&(one.index, other.index)) {
            self.arrows.push((one.index, other.index));
        }
        self
    }
}

impl<'h> Case<'_, 'h> {
    fn get(&self, index: u64) -> Option<&Operation<'h>> {
        self.all.iter().find(|op| op.index == index)
    }

    fn is_excluded(&self, op: &Operation<'_>) -> bool {
        self.anomaly.dropped.iter().any(|dropped| dropped.op == Some(op.index))
    }

    /// `GetItem on k7`.
    fn call(&self, op: &Operation<'_>) -> String {
        if self.anomaly.key.is_some() { format!("{} on {}", name(op), self.key) } else { name(op) }
    }

    /// Adds the arrows of the finding's cycle.
    fn with_cycle(&self, found: Contradiction) -> Contradiction {
        let steps = self.anomaly.cycle.iter().take(self.all.len());
        let steps = steps.filter_map(|step| self.get(step.ended).zip(self.get(step.began)));
        steps.fold(found, |found, (one, other)| found.citing(one, other))
    }

    /// The contradiction between the operations that a register's facts name.
    fn of_register(&self, facts: &RegisterFacts) -> Option<Contradiction> {
        let get = |op: &Op| self.get(op.index()?);
        match facts {
            RegisterFacts::Unwritten { read, observed, missing, source, .. } if observed == missing => {
                match source {
                    Source::Nobody { .. } => self.too_early(get(read)?, None),
                    Source::Failed { write } | Source::Later { write } => {
                        self.too_early(get(read)?, Some(get(write)?))
                    }
                    Source::FailedLater { .. } => None,
                }
            }
            RegisterFacts::ReplacedTwice { value, writes, .. } => {
                let [one, other] = writes.as_slice() else { return None };
                let (one, other) = (get(one)?, get(other)?);
                let new = applied(one).filter(|_| applied(other).is_some())?;
                let blames_first = !admits(anomaly::LOST_UPDATE, self.kind) && precedes(one, other);
                Some(if blames_first {
                    self.missed((other, value), (one, new), None)
                } else {
                    self.both(one, other, value)
                })
            }
            RegisterFacts::AppliedOnOldValue { missed }
            | RegisterFacts::StaleValue { missed, .. }
            | RegisterFacts::RolledBack { missed, .. } => {
                let Missed { read, observed, newer, expected, order } = missed;
                let older = match order {
                    Order::RealTime { first, second, .. } if second == newer => get(first),
                    Order::LastWrite { write } => get(write),
                    _ => None,
                };
                Some(self.missed((get(read)?, observed), (get(newer)?, expected), older))
            }
            _ => None,
        }
    }

    /// The poll that lacks a record.
    fn of_log(&self, facts: &LogFacts) -> Option<Contradiction> {
        let (record, miss) = match facts {
            LogFacts::Lost { record, missed_by } => (record, missed_by.last()?),
            LogFacts::Skipped { record, missed_by } | LogFacts::Diverged { record, missed_by } => {
                (record, missed_by)
            }
            _ => return None,
        };
        let (witness, poll) = (self.get(record.op.index()?)?, self.get(miss.poll.index()?)?);
        let at = record.offset.map(|offset| format!(" at offset {offset}")).unwrap_or_default();
        let record = format!("{}{at}", text(&record.value));
        let seen = if witness.f() == POLL { "polled" } else { "appended" };
        let headline = format!("A poll of {} missed the record {record}", self.key);
        let callout = format!("lacks {record}, which {} {seen}", client(witness));
        Some(Contradiction::new(poll, headline, callout).citing(witness, poll))
    }

    /// A response that contradicts itself.
    fn alone(&self) -> Option<Contradiction> {
        self.proof.iter().find_map(|op| {
            let (call, key, found) = (name(op), &self.key, seen(op)?);
            let (value, is_ok) = (text(found), op.outcome() == Outcome::Ok);
            let (headline, callout) = match required(op) {
                Some(required) if is_ok && required != found => (
                    format!("{call} was applied to {key} although its condition was false"),
                    format!("required {}, but replaced {value}", text(required)),
                ),
                Some(required) if op.condition_failed() && required == found => (
                    format!("{call} on {key} was rejected although its condition was true"),
                    format!("required {value}, found {value}, and was rejected"),
                ),
                _ if self.kind == dynamodb::WRONG_RETURN_VALUES
                    && !found.is_null()
                    && applied(op) == Some(found) =>
                {
                    (
                        format!("{call} on {key} returned the new item as the old one"),
                        format!("wrote {value}, and returned {value} as the old value"),
                    )
                }
                _ if self.kind == dynamodb::TORN_ITEM && found.is_object() => (
                    format!("{call} returned {key} half updated"),
                    "these attributes do not come from one write".to_owned(),
                ),
                _ => return None,
            };
            Some(Contradiction::new(op, headline, callout))
        })
    }

    /// A value that no write had set by then.
    fn unwritten(&self) -> Option<Contradiction> {
        self.proof.iter().find_map(|op| {
            let value = seen(op)?;
            self.too_early(op, self.all.iter().find(|write| written(write) == Some(value)))
        })
    }

    /// An operation that observed a value before its write, if any, could have set it.
    fn too_early(&self, op: &Operation<'h>, write: Option<&Operation<'h>>) -> Option<Contradiction> {
        let value = seen(op).filter(|value| value.is_number() || value.is_string())?;
        let said = |why: &str| {
            let headline = format!("{} {}, {why}", self.call(op), showed(op, value));
            Contradiction::new(op, headline, format!("{}, {why}", showed(op, value)))
        };
        match write {
            None if self.kind == anomaly::PHANTOM_VALUE && self.proof.len() == 1 => {
                Some(said("a value that was never written"))
            }
            Some(write) if admits(anomaly::ABORTED_READ, self.kind) && write.outcome() == Outcome::Fail => {
                Some(said(&format!("but {} failed", request(write))).citing(write, op))
            }
            Some(write) if self.kind == anomaly::FUTURE_READ && precedes(op, write) => {
                Some(said(&format!("before {} was sent", request(write))).citing(op, write))
            }
            _ => None,
        }
    }

    /// Two writes that replaced the same value.
    fn rivals(&self) -> Option<Contradiction> {
        if !admits(anomaly::LOST_UPDATE, self.kind) || (self.proof.len() > 2 && self.outdated().is_some()) {
            return None;
        }
        let writes: Vec<_> = self.proof.iter().filter(|op| applied(op).is_some()).collect();
        let [one, other] = writes[..] else { return None };
        let old = seen(one).filter(|&old| seen(other) == Some(old))?;
        // A delete of an absent item replaces nothing.
        if old.is_null() && [one, other].into_iter().any(|op| written(op) == Some(old)) {
            return None;
        }
        Some(self.both(one, other, old))
    }

    fn both(&self, one: &Operation<'h>, other: &Operation<'h>, old: &Value) -> Contradiction {
        let (rival, op) = if self.is_excluded(one) { (other, one) } else { (one, other) };
        let (both, key) = (format!("{} and {}", request(one), request(other)), &self.key);
        let headline = match old {
            Value::Null => format!("{both} both found {key} absent, and created it"),
            _ => format!("{both} both replaced {} in {key}", text(old)),
        };
        let callout = if precedes(rival, op) {
            format!("{}, but {} had replaced that {}", showed(op, old), request(rival), earlier(rival, op))
        } else {
            format!("{}, but so did {}", showed(op, old), request(rival))
        };
        Contradiction::new(op, headline, callout).citing(one, other)
    }

    /// A response that shows a value after another response had shown a newer one.
    fn outdated(&self) -> Option<Contradiction> {
        Descriptor::of(self.kind).filter(|kind| kind.outdated)?;
        let pairs = self.proof.iter().flat_map(|op| self.proof.iter().map(move |newer| (op, newer)));
        let found = pairs.filter_map(|(op, newer)| {
            let (old, new) = (seen(op)?, applied(newer).or(seen(newer))?);
            (precedes(newer, op) && old != new && newer.key() == op.key() && !old.is_array()).then_some(())?;
            // If a delete may have come in between, these two alone are no contradiction.
            let may_empty = |delete: &Operation<'_>| {
                let is_between =
                    !precedes(delete, newer) && !precedes(op, delete) && delete.index != op.index;
                written(delete) == Some(old) && delete.outcome() != Outcome::Fail && is_between
            };
            if old.is_null() && self.all.iter().any(may_empty) {
                return None;
            }
            // Something must show that the value is the older one.
            let had_it = |older: &&Operation<'_>| {
                applied(older).or(seen(older)) == Some(old) && precedes(older, newer)
            };
            let older = self.all.iter().find(had_it);
            let in_cycle =
                self.anomaly.cycle.iter().any(|step| (step.ended, step.began) == (newer.index, op.index));
            (older.is_some() || in_cycle || old.is_null() || seen(newer) == Some(old))
                .then_some((op, newer, older, old, new))
        });
        let (op, newer, older, old, new) = found.max_by_key(|(op, newer, ..)| (op.call, newer.ret))?;
        Some(self.missed((op, old), (newer, new), older))
    }

    /// `op` showed the old value after `newer` had shown the new one. `older` shows which came first.
    fn missed(
        &self,
        (op, old): (&Operation<'h>, &Value),
        (newer, new): (&Operation<'h>, &Value),
        older: Option<&Operation<'h>>,
    ) -> Contradiction {
        let (call, key, showed) = (name(op), &self.key, showed(op, old));
        let fact = match applied(newer) {
            Some(_) if newer.via() == Some("renewed") => format!("{} had extended the TTL", request(newer)),
            Some(_) => format!("{} had been acknowledged", request(newer)),
            None => format!("{} had been seen", text(new)),
        };
        let headline = match self.kind {
            dynamodb::EARLY_EXPIRY if old.is_null() => {
                format!("{call} found {key} gone before its expiry time")
            }
            dynamodb::SKIPPED_ITEM | dynamodb::MISSING_BATCH_ITEM if old.is_null() => {
                format!("{call} left out {key}, which existed")
            }
            anomaly::RESURRECTED if new.is_null() => {
                format!("{call} on {key} {showed}: the deleted item came back")
            }
            anomaly::LOST_WRITE | dynamodb::LOST_BATCH_WRITE if applied(newer).is_some() => {
                format!("{} on {key} was acknowledged, then lost: a later {call} {showed}", request(newer))
            }
            _ => format!("{} {showed} after {fact}", self.call(op)),
        };
        let callout = format!("{showed}, but {fact} {}", earlier(newer, op));
        let found = Contradiction::new(op, headline, callout).citing(newer, op);
        match older {
            Some(older) => found.citing(older, newer),
            None => self.with_cycle(found),
        }
    }

    fn lock(&self) -> Option<Contradiction> {
        let acquires = self.all.iter().filter(|op| op.f() == "acquire" && op.outcome() == Outcome::Ok);
        let mut acquires: Vec<_> = acquires.filter(|_| self.kind == dynamodb::LOCK_HELD_TWICE).collect();
        // Tokens order only acquires that overlap: after a failover, they may go backwards.
        acquires.index_sort_by_key(|op| (op.result().and_then(Value::as_u64), op.call));
        let [one, other] = acquires[..] else { return None };
        let (holder, op) = if precedes(other, one) { (other, one) } else { (one, other) };
        let (key, holds) = (&self.key, client(holder));
        let headline = format!("{} gave lock {key} to {} while {holds} held it", name(op), client(op));
        let callout = format!("acquired the lock, which {holds} had not released");
        Some(Contradiction::new(op, headline, callout).citing(holder, op))
    }

    fn queue(&self) -> Option<Contradiction> {
        let pairs = self.all.iter().flat_map(|one| self.proof.iter().map(move |op| (one, op)));
        pairs.filter(|(one, op)| op.f() == "dequeue" && one.call < op.call).find_map(|(one, op)| {
            let (first, value) = (returned(one)?, returned(op)?);
            let element = text(first);
            let (headline, callout) = match (self.kind, one.f()) {
                (anomaly::DOUBLE_DEQUEUE, "dequeue") if first == value && !value.is_null() => (
                    format!("{element} was dequeued more often than it was enqueued"),
                    format!("returned {element}, which {} also dequeued", client(one)),
                ),
                (anomaly::LOST_ENQUEUE | anomaly::FALSE_EMPTY, "enqueue")
                    if value.is_null() && self.proof.len() <= 2 && precedes(one, op) =>
                {
                    (
                        format!("The queue was reported empty after {element} was enqueued"),
                        format!("found nothing, but {element} had been enqueued {}", earlier(one, op)),
                    )
                }
                _ => return None,
            };
            Some(Contradiction::new(op, headline, callout).citing(one, op))
        })
    }

    /// The response that the check excluded, or the only one of the proof.
    fn excluded(&self) -> Option<Contradiction> {
        let dropped =
            self.anomaly.dropped.iter().find_map(|dropped| Some((self.get(dropped.op?)?, dropped.facet)));
        let kind = short(self.kind).replace('-', " ");
        let (op, callout) = match (dropped, self.proof.as_slice()) {
            (Some((op, Facet::Conditions)), _) if op.condition_failed() => {
                (op, "no valid order explains this rejection")
            }
            (Some((op, Facet::Conditions)), _) => (op, "no valid order lets this condition hold"),
            (Some((op, Facet::Images)), _) => (op, "no valid order explains this old value"),
            (Some((op, Facet::Acknowledgements)), _) => (op, "other responses contradict this outcome"),
            (Some((op, Facet::Reads)), _) => (op, "no valid order explains this result"),
            (None, [op]) => (op, kind.as_str()),
            (None, _) => return None,
        };
        let on = op.key().map(|key| format!(" on {}", short(&key.to_string()))).unwrap_or_default();
        // The first clause of the catalogue's definition.
        let definition = meaning::of(self.kind).split([':', ';']).next().filter(|_| dropped.is_none());
        let what = definition.filter(|clause| !clause.is_empty()).unwrap_or(callout);
        let found = Contradiction::new(op, format!("{}{on}: {what}", request(op)), callout.to_owned());
        Some(self.with_cycle(found))
    }
}
