//! Unordered queues a second time, and a search that tries every order.
//!
//! It shares no code with the check, the model or the verifier. What an operation does, and what is left of it when it is
//! weakened, is written down here as plainly as possible.

use std::collections::{BTreeSet, HashSet};

use growler_checker::history::{Event, EventType, HistoryBuilder};
use rand::{Rng, RngExt};
use serde_json::{Value, json};

/// What happens at one moment.
#[derive(Clone, PartialEq)]
enum Act {
    Put(Value),
    Take(Value),
    TakeAny,
    FindNothing,
}

struct Call {
    act: Act,
    from: usize,
    to: usize,
    must: bool,
}

/// What the operations come to when only those with these indexes are strong, and of the answers this was set aside.
fn calls(events: &[Event], strong: &BTreeSet<u64>, aside: &[(u64, Vec<Value>)]) -> Vec<Call> {
    let invocations = || events.iter().enumerate().filter(|(_, event)| event.kind == EventType::Invoke);
    let end = |at: usize| (at + 1..events.len()).find(|&end| events[end].process == events[at].process);
    // A failure that was set aside leaves the operation indeterminate.
    let kind = |at: usize| match end(at).map_or(EventType::Info, |end| events[end].kind) {
        EventType::Fail if aside.iter().any(|(index, _)| *index == events[at].index) => EventType::Info,
        kind => kind,
    };
    let puts = |value: &Value| {
        { invocations() }
            .filter(|(at, event)| {
                event.f == "enqueue" && event.value == *value && kind(*at) != EventType::Fail
            })
            .count()
    };
    let mut calls = Vec::new();
    for (at, event) in invocations() {
        let answer = end(at).map_or(Value::Null, |end| events[end].value.to_value());
        let mut acts = match (event.f.as_str(), kind(at)) {
            (_, EventType::Fail) => continue,
            ("enqueue", _) => vec![Act::Put(event.value.to_value())],
            ("dequeue", EventType::Info) => vec![Act::TakeAny],
            ("drain", EventType::Info) => vec![Act::TakeAny; events.len()],
            (_, _) if answer.is_null() => vec![Act::FindNothing],
            ("dequeue", _) => vec![Act::Take(answer)],
            _ => {
                let taken = answer.as_array().unwrap().iter().cloned().map(Act::Take);
                taken.chain([Act::FindNothing]).collect()
            }
        };
        let denied = || aside.iter().filter(|(index, _)| *index == event.index).map(|(_, about)| about);
        let is_strong = strong.contains(&event.index) && !denied().any(Vec::is_empty);
        // What is weak took what it says, at any moment or not at all.
        for part in denied().flatten().filter(|_| is_strong) {
            let denied = if part.is_null() { Act::FindNothing } else { Act::Take(part.clone()) };
            acts.remove(acts.iter().position(|act| *act == denied).unwrap());
        }
        let ret = end(at).filter(|_| kind(at) == EventType::Ok).unwrap_or(usize::MAX);
        for act in acts {
            let in_time = match &act {
                Act::FindNothing if !is_strong => continue,
                Act::Put(value) => is_strong || puts(value) > 1,
                Act::TakeAny => true,
                Act::Take(_) | Act::FindNothing => is_strong,
            };
            let (from, to) = if in_time { (at, ret) } else { (0, usize::MAX) };
            calls.push(Call { act, from, to, must: is_strong && kind(at) == EventType::Ok });
        }
    }
    calls
}

/// Whether the calls have an order.
fn has_order(calls: &[Call], placed: u64, now: usize, inside: &[Value], tried: &mut HashSet<String>) -> bool {
    let is_open = |at: &usize| placed >> at & 1 == 0;
    let musts = || (0..calls.len()).filter(is_open).map(|at| &calls[at]).filter(|call| call.must);
    if musts().next().is_none() {
        return true;
    }
    if !tried.insert(format!("{placed} {now} {inside:?}")) {
        return false;
    }
    (0..calls.len()).filter(is_open).any(|next| {
        let call = &calls[next];
        let then = now.max(call.from);
        if call.to < then || musts().any(|other| other.to < then) {
            return false;
        }
        let without = |at: usize| [&inside[..at], &inside[at + 1..]].concat();
        let ways = match &call.act {
            Act::Put(value) => {
                let mut more = [inside, std::slice::from_ref(value)].concat();
                more.sort_by_key(ToString::to_string);
                vec![more]
            }
            Act::Take(value) => inside.iter().position(|it| it == value).map(without).into_iter().collect(),
            Act::TakeAny => (0..inside.len()).map(without).collect(),
            Act::FindNothing => {
                if inside.is_empty() {
                    vec![Vec::new()]
                } else {
                    Vec::new()
                }
            }
        };
        ways.iter().any(|inside| has_order(calls, placed | 1 << next, then, inside, tried))
    })
}

pub(crate) fn is_right(events: &[Event], strong: &BTreeSet<u64>, aside: &[(u64, Vec<Value>)]) -> bool {
    has_order(&calls(events, strong, aside), 0, 0, &[], &mut HashSet::new())
}

/// A few operations, some of which fail or never end. Elements are put in once, or several times.
pub(crate) fn random_history(random: &mut impl Rng, repeats: bool) -> Vec<Event> {
    let mut history = HistoryBuilder::new();
    let mut open: Vec<(u64, &str)> = Vec::new();
    let mut elements: Vec<Value> = Vec::new();
    let total = random.random_range(2..8);
    let mut called = 0;
    while called < total || !open.is_empty() {
        if called < total && (open.is_empty() || random.random_range(0..2) == 0) {
            let f =
                ["enqueue", "enqueue", "enqueue", "dequeue", "dequeue", "drain"][random.random_range(0..6)];
            let element = if repeats { random.random_range(0..2) } else { called };
            elements.extend((f == "enqueue").then(|| json!(element)));
            history = history.invoke(called, f, if f == "enqueue" { json!(element) } else { Value::Null });
            open.push((called, f));
            called += 1;
            continue;
        }
        let (process, f) = open.remove(random.random_range(0..open.len()));
        // Mostly something that is there, so that many histories are right.
        let mut some = |random: &mut dyn FnMut(usize) -> usize| match elements.len() {
            0 => json!(random(8)),
            _ if random(12) == 0 => json!(random(8)),
            count if random(6) == 0 => elements[random(count)].clone(),
            count => elements.remove(random(count)),
        };
        let mut below = |limit: usize| random.random_range(0..limit);
        history = match (below(12), f) {
            (0, _) => history.fail(process),
            (1, _) => history.info(process),
            (_, "enqueue") => history.ok(process, ()),
            (2 | 3, "dequeue") => history.ok(process, ()),
            (_, "dequeue") => history.ok(process, some(&mut below)),
            (2, _) => history.ok(process, ()),
            _ => {
                let count = below(4);
                history.ok(process, Value::from((0..count).map(|_| some(&mut below)).collect::<Vec<_>>()))
            }
        };
    }
    history.events()
}
