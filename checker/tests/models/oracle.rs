//! Every model but registers a second time, with JSON values as states, and a search that tries every order.
//!
//! It shares no code with the engine, the models or the verifier: this is `docs/reference/interface.md#functions-and-values` and
//! `#certificates`, written down as plainly as possible.

use std::collections::HashSet;

use growler_checker::history::{Event, EventType, HistoryBuilder};
use growler_checker::verdict::{Dropped, Facet};
use rand::{Rng, RngExt};
use serde_json::{Value, json};

/// An operation, as it is recorded. A drain is several.
#[derive(Clone)]
pub(crate) struct Op {
    pub(crate) index: u64,
    call: usize,
    ret: usize,
    f: String,
    argument: Value,
    kind: EventType,
    result: Value,
    observed: Option<Value>,
    /// Elements or registers about which the answer is not believed.
    pub(crate) unsaid: Vec<Value>,
    /// Whether a weakened dequeue takes its own element, at any time: so it is where elements are unique.
    pub(crate) keeps_element: bool,
    /// Whether it is one of a counter.
    counts: bool,
    /// Whether it is a step of a successful drain.
    drains: bool,
    /// Whether it is the second effect of an operation that was applied twice.
    is_copy: bool,
}

/// Excludes what a finding of this name dropped. Returns the operations that are weakened from then on.
pub(crate) fn exclude(ops: &mut Vec<Op>, name: &str, dropped: &Dropped) -> u32 {
    let (mut weakened, mut copy) = (0, None);
    for (at, op) in ops.iter_mut().enumerate().filter(|(_, op)| Some(op.index) == dropped.op && !op.is_copy) {
        if name == "double-apply" && dropped.facet == Facet::Acknowledgements {
            copy = Some(Op { kind: EventType::Info, ret: usize::MAX, is_copy: true, ..op.clone() });
            continue;
        }
        if op.kind == EventType::Fail {
            (op.kind, op.ret) = (EventType::Info, usize::MAX);
        }
        op.unsaid.extend(dropped.about.iter().cloned());
        if dropped.about.is_empty() || op.drains && dropped.about.contains(&op.result) {
            weakened |= 1 << at;
        }
    }
    ops.extend(copy);
    let mut seen = HashSet::new();
    let mut enqueues = ops.iter().filter(|op| op.f == "enqueue" && op.kind != EventType::Fail);
    if !enqueues.all(|op| seen.insert(op.argument.clone())) {
        ops.iter_mut().for_each(|op| op.keeps_element = op.drains);
    }
    weakened
}

/// The operations that stand for the invocation with this index.
pub(crate) fn places(ops: &[Op], index: u64) -> u32 {
    (0..ops.len()).filter(|&at| ops[at].index == index && !ops[at].is_copy).map(|at| 1 << at).sum()
}

/// The dequeues of which a drain consists.
fn dequeues(drain: &Op, enqueues: usize) -> Vec<Op> {
    let step = Op { f: "dequeue".to_owned(), ..drain.clone() };
    match (drain.kind, drain.result.as_array()) {
        (EventType::Ok, Some(elements)) => {
            let results = elements.iter().cloned().chain([Value::Null]);
            results.map(|result| Op { result, keeps_element: true, drains: true, ..step.clone() }).collect()
        }
        (EventType::Info, _) => vec![step; enqueues],
        _ => Vec::new(),
    }
}

pub(crate) fn operations(model: &str, events: &[Event]) -> Vec<Op> {
    let mut ops = Vec::new();
    for (at, event) in events.iter().enumerate().filter(|(_, event)| event.kind == EventType::Invoke) {
        let end = (at + 1..events.len()).find(|&end| events[end].process == event.process);
        let kind = end.map_or(EventType::Info, |end| events[end].kind);
        // A rejected acquire is a successful look at a lock that is held.
        let is_rejected = end.is_some_and(|end| events[end].error_name() == Some("condition-failed"));
        let (f, kind) = if is_rejected { ("held", EventType::Ok) } else { (event.f.as_str(), kind) };
        ops.push(Op {
            index: event.index,
            call: at,
            ret: if kind == EventType::Info { usize::MAX } else { end.unwrap() },
            f: f.to_owned(),
            argument: event.value.to_value(),
            kind,
            result: end.map_or(Value::Null, |end| events[end].value.to_value()),
            unsaid: Vec::new(),
            keeps_element: false,
            counts: model == "counter",
            drains: false,
            is_copy: false,
            observed: end.and_then(|end| events[end].observed.as_deref().cloned()),
        });
    }
    let enqueues = ops.iter().filter(|op| op.f == "enqueue").count();
    ops.into_iter().flat_map(|op| if op.f == "drain" { dequeues(&op, enqueues) } else { vec![op] }).collect()
}

fn initial(model: &str) -> Value {
    match model {
        "counter" => json!(0),
        "kv" => json!(""),
        "set" | "queue" => json!([]),
        "mutex" => json!({"held": false, "token": null, "greatest": null}),
        _ => json!({}),
    }
}

/// Whether the operation only looks.
fn looks(op: &Op) -> bool {
    match op.f.as_str() {
        "read" | "get" | "held" => true,
        "dequeue" => op.kind == EventType::Ok && op.result.is_null(),
        "txn" => !op.argument.as_array().unwrap().iter().any(|step| step[0] == "w"),
        _ => false,
    }
}

/// The state after the operation; none if it cannot happen. Without `answer`, any answer will do.
fn apply(state: &Value, op: &Op, answer: bool) -> Option<Value> {
    let list = || state.as_array().unwrap().clone();
    let sorted = |mut elements: Vec<Value>| {
        elements.sort_by_key(Value::as_i64);
        Value::from(elements)
    };
    let without = |gone: &Value| list().into_iter().filter(|element| element != gone).collect::<Vec<_>>();
    match (op.f.as_str(), state) {
        ("add", Value::Number(sum)) => {
            let observed = !answer || op.observed.as_ref().is_none_or(|observed| observed == state);
            observed.then(|| json!(sum.as_i64().unwrap() + op.argument.as_i64().unwrap()))
        }
        ("add", _) => Some(sorted([without(&op.argument), vec![op.argument.clone()]].concat())),
        ("remove", _) => Some(sorted(without(&op.argument))),
        ("read", Value::Array(_)) => {
            let said = |elements: &Value| {
                let elements = elements.as_array().unwrap().iter();
                sorted(elements.filter(|element| !op.unsaid.contains(element)).cloned().collect())
            };
            (said(&op.result) == said(state)).then(|| state.clone())
        }
        ("read" | "get", _) => (op.result == *state).then(|| state.clone()),
        ("put", _) => Some(op.argument.clone()),
        ("append", _) => Some(json!(format!("{}{}", state.as_str()?, op.argument.as_str()?))),
        ("enqueue", _) => Some(Value::from([list(), vec![op.argument.clone()]].concat())),
        ("dequeue", _) if answer && op.result.is_null() => list().is_empty().then(|| state.clone()),
        ("dequeue", _) => match list().split_first() {
            Some((first, rest)) => (!answer || *first == op.result).then(|| Value::from(rest.to_vec())),
            None => (!answer).then(|| state.clone()),
        },
        ("held", _) => (state["held"] == true).then(|| state.clone()),
        ("acquire" | "release", _) => lock(state, op, answer),
        _ => transact(state, op, answer),
    }
}

fn lock(state: &Value, op: &Op, answer: bool) -> Option<Value> {
    let mut next = state.clone();
    let token = match op.f.as_str() {
        "acquire" if answer => op.result.clone(),
        "acquire" => Value::Null,
        _ => op.argument.clone(),
    };
    let held = state["held"] == true;
    let greater =
        token.is_null() || state["greatest"].is_null() || token.as_i64() > state["greatest"].as_i64();
    let grown = if token.is_null() { state["greatest"].clone() } else { token.clone() };
    if op.f == "acquire" {
        next = json!({"held": true, "token": token, "greatest": grown});
        return (!held && greater).then_some(next);
    }
    next["held"] = json!(false);
    next["token"] = Value::Null;
    if token.is_null() || state["token"] == token {
        return held.then_some(next);
    }
    next["greatest"] = grown;
    (held && state["token"].is_null() && greater).then_some(next)
}

fn transact(state: &Value, op: &Op, answer: bool) -> Option<Value> {
    let mut next = state.clone();
    let steps = if answer { &op.result } else { &op.argument };
    for step in steps.as_array().unwrap() {
        let register = step[1].as_str().unwrap();
        if step[0] == "w" {
            next[register] = step[2].clone();
        } else if answer
            && !op.unsaid.contains(&step[1])
            && *next.get(register).unwrap_or(&Value::Null) != step[2]
        {
            return None;
        }
    }
    Some(next)
}

/// Whether one of the operations, weakened, still happens within its own interval if it happens.
fn keeps_its_time(ops: &[Op], op: &Op) -> bool {
    let is_repeated = || {
        let others = ops
            .iter()
            .filter(|other| other.index != op.index && other.kind != EventType::Fail && !other.is_copy);
        { others }.any(|other| puts(other).iter().any(|put| puts(op).contains(put)))
    };
    match op.f.as_str() {
        _ if op.is_copy => true,
        "add" if op.counts => true,
        "dequeue" if op.keeps_element => false,
        "remove" | "dequeue" | "acquire" | "release" => true,
        "txn" => puts(op).iter().any(|put| put[2].is_null()) || is_repeated(),
        _ => is_repeated(),
    }
}

/// What an operation puts in place, where others could put the same.
fn puts(op: &Op) -> Vec<Value> {
    match op.f.as_str() {
        "txn" => op.argument.as_array().unwrap().iter().filter(|step| step[0] == "w").cloned().collect(),
        "add" | "put" | "append" | "enqueue" => vec![json!([op.f, op.argument])],
        _ => Vec::new(),
    }
}

/// Whether the operations can be ordered, those whose place is not in `strong` weakened.
pub(crate) fn linearizable(model: &str, ops: &[Op], strong: u32) -> bool {
    let takes_part = |at: &usize| {
        let op = &ops[*at];
        let lost = op.kind == EventType::Info && looks(op);
        op.kind != EventType::Fail && !lost && (strong >> at & 1 == 1 || !looks(op))
    };
    let all: Vec<usize> = (0..ops.len()).filter(takes_part).collect();
    extend(ops, &all, strong, 0, &initial(model), &mut HashSet::new())
}

fn extend(
    ops: &[Op],
    all: &[usize],
    strong: u32,
    placed: u32,
    state: &Value,
    tried: &mut HashSet<(u32, String)>,
) -> bool {
    let is = |mask: u32, at: usize| mask >> at & 1 == 1;
    let must = |at: usize| is(strong, at) && ops[at].kind == EventType::Ok;
    if all.iter().all(|&at| is(placed, at) || !must(at)) {
        return true;
    }
    if !tried.insert((placed, state.to_string())) {
        return false;
    }
    let timed = |at: usize| is(strong, at) || keeps_its_time(ops, &ops[at]);
    let is_drained_first = |a: usize, b: usize| a < b && ops[a].drains && ops[a].index == ops[b].index;
    let before =
        |a: usize, b: usize| timed(a) && timed(b) && (ops[a].ret < ops[b].call || is_drained_first(a, b));
    all.iter().copied().filter(|&next| !is(placed, next)).any(|next| {
        let in_time = all.iter().all(|&other| {
            let overtaken = !is(placed, other) && must(other) && before(other, next);
            !(overtaken || is(placed, other) && before(next, other))
        });
        let answer = must(next) || ops[next].keeps_element;
        in_time
            && apply(state, &ops[next], answer)
                .is_some_and(|state| extend(ops, all, strong, placed | 1 << next, &state, tried))
    })
}

/// A random operation: its function, argument, and answer.
fn random_call(random: &mut impl Rng, model: &str) -> (&'static str, Value, Value) {
    let mut up_to = |n: i64| random.random_range(0..n);
    let (kind, small) = (up_to(6), up_to(3));
    match model {
        "counter" if kind < 3 => ("add", json!(small - 1), json!(small - 1)),
        "counter" => ("read", Value::Null, json!(up_to(4) - 1)),
        "set" if kind < 3 => ("add", json!(small), json!(small)),
        "set" if kind < 4 => ("remove", json!(small), json!(small)),
        "set" => {
            let bits = up_to(8);
            let elements: Vec<i64> = (0..3).filter(|bit| bits >> bit & 1 == 1).rev().collect();
            ("read", Value::Null, json!(elements))
        }
        "queue" => {
            // Few elements, so that they repeat, or many.
            let element = if up_to(3) == 0 { small } else { up_to(6) };
            match kind {
                0..3 => ("enqueue", json!(element), json!(element)),
                3 => ("dequeue", Value::Null, Value::Null),
                _ => ("dequeue", Value::Null, json!(element)),
            }
        }
        "kv" if kind < 1 => ("put", json!("a"), json!("a")),
        "kv" if kind < 3 => {
            let text = ["a", "b", "ab"][usize::try_from(small).unwrap()];
            ("append", json!(text), json!(text))
        }
        "kv" => {
            let read = ["", "a", "ab", "b", "aa", "aab"][usize::try_from(up_to(6)).unwrap()];
            ("get", Value::Null, json!(read))
        }
        "mutex" => {
            let token = if up_to(2) == 0 { Value::Null } else { json!(small) };
            if kind < 3 { ("acquire", Value::Null, token) } else { ("release", token.clone(), token) }
        }
        _ => {
            let (mut asked, mut answered) = (Vec::new(), Vec::new());
            for _ in 0..=up_to(2) {
                let register = ["x", "y"][usize::try_from(up_to(2)).unwrap()];
                let value = up_to(3);
                let value = if value == 0 { Value::Null } else { json!(value) };
                if up_to(2) == 0 {
                    asked.push(json!(["w", register, value]));
                    answered.push(json!(["w", register, value]));
                } else {
                    asked.push(json!(["r", register, null]));
                    answered.push(json!(["r", register, value]));
                }
            }
            ("txn", json!(asked), json!(answered))
        }
    }
}

/// A random history of a few operations, some of which fail or never end.
pub(crate) fn random_history(random: &mut impl Rng, model: &str) -> Vec<Event> {
    let mut history = HistoryBuilder::new();
    let mut open: Vec<(u64, &str, Value)> = Vec::new();
    let mut enqueued: Vec<Value> = Vec::new();
    let total = random.random_range(2..8);
    let mut called = 0;
    while called < total || !open.is_empty() {
        if called < total && (open.is_empty() || random.random_range(0..2) == 0) {
            let (f, argument, answer) = random_call(random, model);
            enqueued.extend((f == "enqueue").then(|| argument.clone()));
            history = history.invoke(called, f, argument);
            open.push((called, f, answer));
            called += 1;
            continue;
        }
        let (process, f, answer) = open.remove(random.random_range(0..open.len()));
        history = match random.random_range(0..12) {
            0 => history.fail(process),
            1 | 2 => history.info(process),
            3..7 if f == "acquire" => history.condition_failed(process),
            3 if model == "counter" && f == "add" => {
                let before = random.random_range(-1..3);
                history.ok(process, answer).edit(|event| event.observed = Some(json!(before).into()))
            }
            // Mostly what is there to be had, so that many histories are right.
            4..11 if f == "dequeue" && !answer.is_null() && !enqueued.is_empty() => {
                let element = enqueued[random.random_range(0..enqueued.len())].clone();
                history.ok(process, element)
            }
            _ => history.ok(process, answer),
        };
    }
    history.events()
}
