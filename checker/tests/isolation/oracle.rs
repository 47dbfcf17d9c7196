//! What isolation levels mean, by trying: every order of a few transactions, run on plain lists or registers.
//!
//! Nothing here knows of graphs or of versions. A level is an order of whole transactions (or of their beginnings and ends)
//! in which every answer is what the objects held; what differs is which part of the order a transaction may look at.

use std::collections::BTreeMap;

use growler_checker::history::{Event, EventType};
use serde_json::{Value, json};

/// A transaction as it was recorded.
#[derive(Debug, Clone)]
pub(crate) struct Txn {
    pub(crate) steps: Vec<(String, String, Value)>,
    pub(crate) kind: EventType,
    pub(crate) call: usize,
    pub(crate) ret: usize,
    pub(crate) client: u64,
}

type State = BTreeMap<String, Value>;

/// The transactions of a history in which each event names its client.
pub(crate) fn transactions(events: &[Event]) -> Vec<Txn> {
    let invoked = events.iter().enumerate().filter(|(_, event)| event.kind == EventType::Invoke);
    let read = |(call, event): (usize, &Event)| {
        let ret = (call + 1..events.len()).find(|&at| events[at].process == event.process);
        let kind = ret.map_or(EventType::Info, |at| events[at].kind);
        let value = ret.filter(|_| kind == EventType::Ok).map_or(&event.value, |at| &events[at].value);
        let step = |step: &Value| {
            (step[0].as_str().unwrap().to_owned(), step[1].as_str().unwrap().to_owned(), step[2].clone())
        };
        Txn {
            steps: value.as_array().unwrap().iter().map(step).collect(),
            kind,
            call,
            ret: ret.filter(|_| kind == EventType::Ok).unwrap_or(usize::MAX),
            client: event.client.unwrap().get(),
        }
    };
    invoked.map(read).collect()
}

fn held(state: &State, key: &str) -> Value {
    state.get(key).cloned().unwrap_or(Value::Null)
}

/// Whether an object that holds this can be shown so.
fn same(held: &Value, shown: &Value) -> bool {
    if shown.is_object() {
        let (held, last) =
            (held.as_array().map_or(&[][..], Vec::as_slice), shown["last"].as_array().unwrap());
        return shown["length"] == held.len() && held.ends_with(last);
    }
    held == shown || [held, shown].iter().all(|value| value.is_null() || **value == json!([]))
}

fn put(state: &mut State, f: &str, key: &str, value: &Value) {
    let held = state.entry(key.to_owned()).or_insert(Value::Null);
    if f == "w" {
        *held = value.clone();
    } else {
        match held {
            Value::Array(list) => list.push(value.clone()),
            other => *other = json!([value]),
        }
    }
}

impl Txn {
    fn writes(&self) -> impl Iterator<Item = &(String, String, Value)> {
        self.steps.iter().filter(|step| step.0 != "r")
    }

    fn writes_to(&self, key: &str) -> bool {
        self.writes().any(|step| step.1 == key)
    }

    /// Whether what it says of a read was so: without an answer that is what it had asked to meet, if anything.
    fn tells(&self, value: &Value) -> bool {
        self.kind == EventType::Ok || !value.is_null()
    }

    /// Whether it had ended before the other began.
    fn precedes(&self, other: &Self) -> bool {
        self.ret < other.call
    }

    /// Whether every answer is right if the transaction looks at this state, and at its own writes.
    fn fits(&self, state: &State) -> bool {
        let mut state = state.clone();
        self.steps.iter().all(|(f, key, value)| {
            if f == "r" {
                return !self.tells(value) || same(&held(&state, key), value);
            }
            put(&mut state, f, key, value);
            true
        })
    }

    fn run(&self, state: &mut State) {
        self.writes().for_each(|(f, key, value)| put(state, f, key, value));
    }
}

/// Calls `each` with every order of the transactions that may have taken place, until it says yes.
fn any_order(all: &[Txn], keeps: &dyn Fn(&Txn, &Txn) -> bool, each: &dyn Fn(&[&Txn]) -> bool) -> bool {
    fn go<'t>(
        left: &mut Vec<&'t Txn>,
        placed: &mut Vec<&'t Txn>,
        keeps: &dyn Fn(&Txn, &Txn) -> bool,
        each: &dyn Fn(&[&Txn]) -> bool,
    ) -> bool {
        // What was never answered may be left out.
        if left.iter().all(|txn| txn.kind == EventType::Info) && each(placed) {
            return true;
        }
        for at in 0..left.len() {
            let txn = left.remove(at);
            if !left.iter().any(|other| other.kind == EventType::Ok && keeps(other, txn)) {
                placed.push(txn);
                if go(left, placed, keeps, each) {
                    return true;
                }
                placed.pop();
            }
            left.insert(at, txn);
        }
        false
    }
    let mut left = all.iter().filter(|txn| txn.kind != EventType::Fail).collect();
    go(&mut left, &mut Vec::new(), keeps, each)
}

/// Whether one order of the transactions, in which `keeps` says who must come first, explains every answer.
fn serial(all: &[Txn], keeps: &dyn Fn(&Txn, &Txn) -> bool) -> bool {
    any_order(all, keeps, &|order| {
        let mut state = State::new();
        order.iter().all(|txn| {
            let fits = txn.fits(&state);
            txn.run(&mut state);
            fits
        })
    })
}

/// Whether the transactions can each look at one snapshot, with no two writers of one key at a time.
fn snapshots(all: &[Txn], keeps: &dyn Fn(&Txn, &Txn) -> bool) -> bool {
    any_order(all, keeps, &|commits| {
        // Commits in this order; each begins after some of those before it have committed.
        let mut states = vec![State::new()];
        commits.iter().enumerate().all(|(at, txn)| {
            let begins = (0..=at).any(|start| {
                let between = &commits[start..at];
                let is_alone =
                    |(_, key, _): &(String, String, Value)| !between.iter().any(|other| other.writes_to(key));
                let is_late = between.iter().all(|other| !keeps(other, txn));
                txn.writes().all(is_alone) && is_late && txn.fits(&states[start])
            });
            let mut next = states[at].clone();
            txn.run(&mut next);
            states.push(next);
            begins
        })
    })
}

/// Whether each read shows a state that had been committed before; `atomic`: all reads of a transaction show all of
/// whatever they show a part of; `causal`: and all that led to it.
fn committed(all: &[Txn], sessions: &dyn Fn(&Txn, &Txn) -> bool, atomic: bool, causal: bool) -> bool {
    any_order(all, sessions, &|order| {
        let mut pasts: Vec<u32> = Vec::new();
        order.iter().enumerate().all(|(at, txn)| {
            let before = &order[..at];
            let mut past = 0_u32;
            for (other, seen) in before.iter().zip(0..) {
                if sessions(other, txn) {
                    past |= 1 << seen | pasts[seen as usize];
                }
            }
            let seen = seen_by(txn, before, atomic);
            let Some(seen) = seen else { return false };
            for (_, shown, _) in &seen {
                (0..at)
                    .filter(|other| shown >> other & 1 == 1)
                    .for_each(|other| past |= 1 << other | pasts[other]);
            }
            pasts.push(past);
            !causal || seen.iter().all(|(_, _, missed)| missed & past == 0)
        })
    })
}

/// Of each read of a transaction: the key, the transactions before it whose writes are in the answer, and those whose are
/// not. None if the answers cannot be such.
fn seen_by(txn: &Txn, before: &[&Txn], atomic: bool) -> Option<Vec<(String, u32, u32)>> {
    let mut seen: Vec<(String, u32, u32)> = Vec::new();
    let mut own = State::new();
    for (f, key, value) in &txn.steps {
        if f != "r" {
            put(&mut own, f, key, value);
            continue;
        }
        if !txn.tells(value) {
            continue;
        }
        // A register that the transaction wrote shows nothing of the others.
        if let Some(own) = own.get(key).filter(|own| !own.is_array()) {
            (own == value).then_some(())?;
            continue;
        }
        let mut state = State::new();
        let mut found = None;
        for upto in 0..=before.len() {
            let mut whole = held(&state, key).as_array().cloned().unwrap_or_default();
            whole.extend(held(&own, key).as_array().cloned().unwrap_or_default());
            let whole = if whole.is_empty() { held(&state, key) } else { json!(whole) };
            if same(&whole, value) && found.is_none() {
                found = Some(upto);
            }
            if let Some(next) = before.get(upto) {
                next.run(&mut state);
            }
        }
        let upto = found?;
        let writers = |range: std::ops::Range<usize>| {
            range.filter(|&at| before[at].writes_to(key)).fold(0_u32, |set, at| set | 1 << at)
        };
        // A register shows only its last write.
        let first = if value.is_number() { upto - 1 } else { 0 };
        seen.push((key.clone(), writers(first..upto), writers(upto..before.len())));
    }
    let shown = seen.iter().fold(0, |all, (_, shown, _)| all | shown);
    let is_whole = seen.iter().all(|(_, _, missed)| missed & shown == 0);
    (!atomic || is_whole).then_some(seen)
}

/// Whether a level allows these transactions.
pub(crate) fn allows(level: &str, all: &[Txn]) -> bool {
    let nothing = |_: &Txn, _: &Txn| false;
    let session = |one: &Txn, other: &Txn| one.client == other.client && one.precedes(other);
    let item = |one: &Txn, other: &Txn| {
        one.precedes(other)
            && one.steps.iter().any(|step| other.steps.iter().any(|theirs| theirs.1 == step.1))
    };
    let time = |one: &Txn, other: &Txn| one.precedes(other);
    match level {
        "read-committed" => committed(all, &nothing, false, false),
        "strong-session-read-committed" => committed(all, &session, false, false),
        "strong-read-committed" => committed(all, &time, false, false),
        "read-atomic" => committed(all, &nothing, true, false),
        "causal" => committed(all, &session, true, true),
        "snapshot-isolation" => snapshots(all, &nothing),
        "strong-session-snapshot-isolation" => snapshots(all, &session),
        "strong-snapshot-isolation" => snapshots(all, &time),
        "serializable" => serial(all, &nothing),
        "strong-session-serializable" => serial(all, &session),
        "dynamodb-region" => serial(all, &item),
        "strict-serializable" => serial(all, &time),
        other => panic!("{other} has no oracle"),
    }
}
