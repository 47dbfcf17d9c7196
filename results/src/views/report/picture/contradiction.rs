//! Why a finding's wrong response is impossible, in a headline and a callout.
//!
//! The finding names that response and the operation that it contradicts. This module only puts them into words.
//! The *callout* is the short label that the picture of the counterexample attaches to the wrong operation.

use growler_checker::anomaly::descriptor::Descriptor;
use growler_checker::anomaly::{self, admits, dynamodb};
use growler_checker::finding::Facts;
use growler_checker::finding::action::Action;
use growler_checker::finding::details::Details;
use growler_checker::finding::facts::log::{LogFacts, Sighting};
use growler_checker::finding::facts::object::ObjectFacts;
use growler_checker::finding::facts::register::{Missed, Order, RegisterFacts};
use growler_checker::history::{Operation, Outcome, POLL};
use growler_checker::verdict::{Anomaly, Facet};
use serde_json::Value;

use super::call::{condition, name, request, required, seen, short, text, written};
use crate::analysis::meaning;
use crate::text::narrative::{Story, returned};
use crate::text::words::duration;

/// The text and arrows that explain a wrong response. Operations are identified by their indexes in the history.
#[derive(Debug)]
pub(super) struct Contradiction {
    /// The operation with the wrong response.
    pub(super) culprit: u64,
    pub(super) headline: String,
    pub(super) callout: String,
    /// The arrows to draw: pairs of operations of which the first completed before the second began.
    pub(super) arrows: Vec<(u64, u64)>,
    /// The other operations that the text cites.
    pub(super) cited: Vec<u64>,
}

/// A finding and the operations of its picture.
struct PicturedFinding<'a, 'h> {
    anomaly: &'a Anomaly,
    kind: &'a str,
    /// The finding's key for use in a sentence: `k7`, or `the item` if it has none.
    key: String,
    /// The operations in the picture.
    all: Vec<Operation<'h>>,
    wrong: Operation<'h>,
    /// The operation that the wrong one contradicts.
    other: Option<Operation<'h>>,
}

pub(super) fn describe(
    anomaly: &Anomaly,
    facts: &Facts,
    details: &Details,
    story: &Story<'_>,
) -> Option<Contradiction> {
    let all = || story.steps.iter().map(|step| step.op);
    let case = PicturedFinding {
        anomaly,
        kind: &anomaly.kind,
        key: anomaly.key.as_ref().map_or_else(|| "the item".to_owned(), |key| short(&key.to_string())),
        all: all().collect(),
        wrong: all().find(|op| Some(op.index) == details.wrong)?,
        other: all().find(|op| Some(op.index) == details.contradicts),
    };
    Some(case.alone().or_else(|| case.of_facts(facts)).unwrap_or_else(|| case.in_general()))
}

fn precedes(one: &Operation<'_>, other: &Operation<'_>) -> bool {
    one.is_served() && one.ret.is_some_and(|end| end < other.call)
}

/// How long before `other` began `one` completed: `1.20 s earlier`, or just `earlier` in a history without times.
fn earlier(one: &Operation<'_>, other: &Operation<'_>) -> String {
    if let Some(write) = one.carried() {
        let ns = write.age_ns.saturating_add(other.start_ns().saturating_sub(one.start_ns()));
        return format!("{} earlier, in window {}", crate::text::words::long_duration(ns), write.window);
    }
    let pause = one.end_ns().and_then(|end| other.start_ns().checked_sub(end)).filter(|&ns| ns > 0);
    pause.map_or_else(|| "earlier".to_owned(), |ns| format!("{} earlier", duration(ns)))
}

/// The value that an acknowledged write set.
fn applied<'h>(op: &Operation<'h>) -> Option<&'h Value> {
    written(op).filter(|_| op.outcome() == Outcome::Ok)
}

/// A phrase for how `op` observed `value`: `returned 12`, `returned 12 as the old value`, `found no item`, or
/// `passed its condition (value = 12)`.
fn showed(op: &Operation<'_>, value: &Value) -> String {
    match (Action::of(op), op.observed()) {
        (Action::Read, _) => format!("returned {}", text(value)),
        (_, Some(Value::Null)) => "found no item".to_owned(),
        (_, Some(_)) => format!("returned {} as the old value", text(value)),
        (_, None) => format!("passed its condition ({})", condition(value)),
    }
}

/// What a condition required or found. "Required nothing" would say that there was no condition.
fn item(value: &Value) -> String {
    if value.is_null() { "no item".to_owned() } else { text(value) }
}

fn client(op: &Operation<'_>) -> String {
    if let Some(write) = op.carried() {
        return format!("window {}", write.window);
    }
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

impl<'h> PicturedFinding<'_, 'h> {
    fn get(&self, index: u64) -> Option<&Operation<'h>> {
        self.all.iter().find(|op| op.index == index)
    }

    /// Names an operation's call, with the finding's key if it has one: `GetItem on k7`.
    fn call(&self, op: &Operation<'_>) -> String {
        if self.anomaly.key.is_some() { format!("{} on {}", name(op), self.key) } else { name(op) }
    }

    /// Extends `found` to cite each pair of operations in the finding's cycle that is in the picture, with an arrow where
    /// one preceded the other.
    fn with_cycle(&self, found: Contradiction) -> Contradiction {
        let steps = self.anomaly.cycle.iter().take(self.all.len());
        let steps = steps.filter_map(|step| self.get(step.ended).zip(self.get(step.began)));
        steps.fold(found, |found, (one, other)| found.citing(one, other))
    }

    /// The explanation that is specific to the finding's kind, if there is one.
    fn of_facts(&self, facts: &Facts) -> Option<Contradiction> {
        match facts {
            Facts::Register(facts) => self.of_register(facts),
            Facts::Log(
                LogFacts::Lost { record, .. }
                | LogFacts::Skipped { record, .. }
                | LogFacts::Diverged { record, .. },
            ) => self.missed_record(record),
            Facts::Object(ObjectFacts::DoubleDequeue { .. }) => self.dequeued_twice(),
            Facts::Object(ObjectFacts::LostEnqueue { .. } | ObjectFacts::FalseEmpty { .. }) => {
                self.found_empty()
            }
            _ if self.kind == dynamodb::LOCK_HELD_TWICE => self.lock(),
            _ if Descriptor::of(self.kind)?.outdated => self.outdated(),
            _ => self.too_early(),
        }
    }

    fn of_register(&self, facts: &RegisterFacts) -> Option<Contradiction> {
        match facts {
            RegisterFacts::Unwritten { observed, missing, .. } if observed == missing => self.too_early(),
            RegisterFacts::ReplacedTwice { value, writes, .. } if writes.len() == 2 => {
                let rival = self.other.as_ref()?;
                let new = applied(rival).filter(|_| applied(&self.wrong).is_some())?;
                let is_missed = !admits(anomaly::LOST_UPDATE, self.kind) && precedes(rival, &self.wrong);
                Some(if is_missed { self.missed(value, (rival, new), None) } else { self.both(rival, value) })
            }
            RegisterFacts::AppliedOnOldValue { missed }
            | RegisterFacts::StaleValue { missed, .. }
            | RegisterFacts::RolledBack { missed, .. } => {
                let Missed { read, observed, newer, expected, order, .. } = missed;
                // The facts describe only one of the two responses that prove a rollback.
                let is_other = read.index() != Some(self.wrong.index);
                let observed = match facts {
                    RegisterFacts::RolledBack { .. } if is_other => seen(&self.wrong)
                        .filter(|_| self.other.is_some_and(|other| precedes(&other, &self.wrong)))?,
                    _ => observed,
                };
                let older = match order {
                    Order::RealTime { first, second, .. } if second == newer => first.index(),
                    Order::LastWrite { write } => write.index(),
                    _ => None,
                };
                Some(self.missed(
                    observed,
                    (self.other.as_ref()?, expected),
                    older.and_then(|index| self.get(index)),
                ))
            }
            _ => None,
        }
    }

    /// Explains a poll that lacks a record which another operation appended or polled.
    fn missed_record(&self, record: &Sighting) -> Option<Contradiction> {
        let poll = &self.wrong;
        let witness = self.other.as_ref()?;
        let at = record.offset.map(|offset| format!(" at offset {offset}")).unwrap_or_default();
        let record = format!("{}{at}", text(&record.value));
        let seen = if witness.f() == POLL { "polled" } else { "appended" };
        let headline = format!("A poll of {} missed the record {record}", self.key);
        let callout = format!("lacks {record}, which {} {seen}", client(witness));
        Some(Contradiction::new(poll, headline, callout).citing(witness, poll))
    }

    /// Explains a response that is wrong regardless of other operations: its outcome contradicts its condition, it
    /// returns its own write as the old value, or its item mixes attributes of several writes. `None` for any other
    /// response.
    fn alone(&self) -> Option<Contradiction> {
        let Self { wrong: op, key, .. } = self;
        let call = name(op);
        let found = seen(op)?;
        let value = text(found);
        let is_ok = op.outcome() == Outcome::Ok;

        let (headline, callout) = match required(op) {
            Some(required) if is_ok && required != found => (
                format!("{call} was applied to {key} although its condition was false"),
                if found.is_null() {
                    format!("required {}, but found no item", text(required))
                } else {
                    format!("required {}, but replaced {value}", item(required))
                },
            ),
            Some(required) if op.condition_failed() && required == found => (
                format!("{call} on {key} was rejected although its condition was true"),
                format!("required {0}, found {0}, and was rejected", item(found)),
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
    }

    /// Explains a value that was observed although it was never written, its write failed, or its write was sent only
    /// later.
    fn too_early(&self) -> Option<Contradiction> {
        let op = &self.wrong;
        let value = seen(op).filter(|value| value.is_number() || value.is_string())?;
        let said = |why: &str| {
            let headline = format!("{} {}, {why}", self.call(op), showed(op, value));
            Contradiction::new(op, headline, format!("{}, {why}", showed(op, value)))
        };
        match &self.other {
            None if self.kind == anomaly::PHANTOM_VALUE && self.anomaly.ops.len() == 1 => {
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

    /// Explains two writes, `rival` and the wrong one, that both replaced the value `old`.
    fn both(&self, rival: &Operation<'h>, old: &Value) -> Contradiction {
        let Self { wrong: op, key, .. } = self;
        let [one, other] = if rival.call < op.call { [rival, op] } else { [op, rival] };
        let both = format!("{} and {}", request(one), request(other));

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

    /// Explains a response that shows an old value after another operation had written or observed a newer one.
    fn outdated(&self) -> Option<Contradiction> {
        let newer = self
            .other
            .as_ref()
            .filter(|newer| precedes(newer, &self.wrong) && newer.key() == self.wrong.key())?;
        let old = seen(&self.wrong).filter(|old| !old.is_array())?;
        let new = applied(newer).or(seen(newer)).filter(|&new| new != old)?;
        Some(self.missed(old, (newer, new), None))
    }

    /// Explains that the wrong response showed `old` after `newer` had written or observed `new`.
    ///
    /// `older` is an operation that proves that `old` came first. Without it, the arrows of the finding's cycle show
    /// the order.
    fn missed(
        &self,
        old: &Value,
        (newer, new): (&Operation<'h>, &Value),
        older: Option<&Operation<'h>>,
    ) -> Contradiction {
        let Self { wrong: op, key, .. } = self;
        let call = name(op);
        let showed = showed(op, old);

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
        let Self { wrong: op, key, .. } = self;
        let holder = self.other.as_ref().filter(|holder| holder.f() == "acquire" && op.f() == "acquire")?;
        let holds = client(holder);

        let headline = format!("{} gave lock {key} to {} while {holds} held it", name(op), client(op));
        let callout = format!("acquired the lock, which {holds} had not released");
        Some(Contradiction::new(op, headline, callout).citing(holder, op))
    }

    fn dequeued_twice(&self) -> Option<Contradiction> {
        let first = self.other.as_ref()?;
        let element = text(returned(first)?);

        let headline = format!("{element} was dequeued more often than it was enqueued");
        let callout = format!("returned {element}, which {} also dequeued", client(first));
        Some(Contradiction::new(&self.wrong, headline, callout).citing(first, &self.wrong))
    }

    fn found_empty(&self) -> Option<Contradiction> {
        let op = &self.wrong;
        let enqueue = self.other.as_ref().filter(|enqueue| precedes(enqueue, op))?;
        // In a longer proof, another dequeue may have taken this element.
        if !returned(op)?.is_null() || self.anomaly.ops.len() > 2 {
            return None;
        }

        let element = text(enqueue.argument());
        let headline = format!("The queue was reported empty after {element} was enqueued");
        let callout = format!("found nothing, but {element} had been enqueued {}", earlier(enqueue, op));
        Some(Contradiction::new(op, headline, callout).citing(enqueue, op))
    }

    /// The fallback explanation for any finding. It names the part of the response that the check had to exclude, or
    /// else the anomaly.
    fn in_general(&self) -> Contradiction {
        let op = &self.wrong;
        let excluded = self.anomaly.dropped.iter().find(|dropped| dropped.op == Some(op.index));
        let kind = short(self.kind).replace('-', " ");
        let callout = match excluded.map(|dropped| dropped.facet) {
            Some(Facet::Conditions) if op.condition_failed() => "no valid order explains this rejection",
            Some(Facet::Conditions) => "no valid order lets this condition hold",
            Some(Facet::Images) => "no valid order explains this old value",
            Some(Facet::Acknowledgements) => "other responses contradict this outcome",
            Some(Facet::Reads) => "no valid order explains this result",
            None => &kind,
        };

        let on = op.key().map(|key| format!(" on {}", short(&key.to_string()))).unwrap_or_default();
        let definition = Some(meaning::title(self.kind)).filter(|_| excluded.is_none());
        let what = definition.filter(|clause| !clause.is_empty()).unwrap_or(callout);

        let found = Contradiction::new(op, format!("{}{on}: {what}", request(op)), callout.to_owned());
        self.with_cycle(match &self.other {
            Some(other) => found.citing(other, op),
            None => found,
        })
    }
}
