//! Histories of many independent objects, as `jepsen.independent` writes them.
//!
//! Jepsen extends a test of one register to many by making every value a pair of a key and a value: a read is invoked with
//! `[k nil]`, and a compare-and-set with `[k [old new]]`. In the file such a pair is an ordinary vector, so it must be
//! recognised. A history is split only if that is unambiguous for all of it:
//!
//! - every client invocation has a pair whose first element is an integer or a string;
//! - none of them is a transaction, whose value is a list of steps;
//! - at least one invocation has no other reading: `[k nil]` (a plain read has no argument), a `cas` of `[k [old new]]`,
//!   or a request of the model `api`;
//! - every `ok` has a pair with the same key as its invocation.
//!
//! A history of only writes is never split, because `[1 2]` may be an ordinary value. Such a history cannot be invalid
//! anyway.

use std::collections::HashMap;

use growler_checker::history::payload::is_request;
use growler_checker::history::{Event, EventType, Key, Names, Process};
use serde_json::Value;

/// Splits each `[key value]` into the event's key and value, if the history is one of independent objects. Returns whether
/// it is.
pub(super) fn split(events: &mut [Event]) -> bool {
    if !recognised(events) {
        return false;
    }
    let mut open: HashMap<u64, Key> = HashMap::new();
    let mut names = Names::default();
    for event in events {
        let Process::Client(process) = event.process else { continue };
        let invoked = if event.kind == EventType::Invoke { None } else { open.remove(&process) };
        let own = pair_of(&event.value, &mut names).map(|(key, _)| key);
        // A completion other than `ok` may have any value, or none.
        let key = match (invoked, own) {
            (Some(invoked), own) => {
                if own.as_ref() == Some(&invoked) {
                    take_second(&mut event.value);
                }
                invoked
            }
            (None, Some(own)) => {
                take_second(&mut event.value);
                own
            }
            (None, None) => continue,
        };
        if event.kind == EventType::Invoke {
            open.insert(process, key.clone());
        }
        event.key = Some(key);
    }
    true
}

fn recognised(events: &[Event]) -> bool {
    let mut open: HashMap<u64, Key> = HashMap::new();
    let mut names = Names::default();
    let mut certain = false;
    for event in events {
        let Process::Client(process) = event.process else { continue };
        if event.key.is_some() || &*event.f == "txn" {
            return false;
        }
        let pair = pair_of(&event.value, &mut names);
        match (event.kind, pair) {
            (EventType::Invoke, None) | (EventType::Ok, None) => return false,
            (EventType::Invoke, Some((key, value))) => {
                let compares = &*event.f == "cas";
                let is_pair = value.as_array().is_some_and(|pair| pair.len() == 2);
                if compares && !is_pair {
                    return false;
                }
                certain |= value.is_null() || compares || is_request(&event.f);
                open.insert(process, key);
            }
            (EventType::Ok, Some((key, _))) => {
                if open.remove(&process).is_some_and(|invoked| invoked != key) {
                    return false;
                }
            }
            (EventType::Fail | EventType::Info, _) => {
                open.remove(&process);
            }
        }
    }
    certain
}

/// The key and the value of `[key value]`, with a string key interned in `names`. `None` unless `value` is a pair whose key
/// is a string or an integer.
fn pair_of<'v>(value: &'v Value, names: &mut Names) -> Option<(Key, &'v Value)> {
    let [key, value] = value.as_array()?.as_slice() else { return None };
    let key = match key {
        Value::String(text) => Key::Text(names.name(text)),
        Value::Number(number) => Key::from(number.as_i64()?),
        _ => return None,
    };
    Some((key, value))
}

fn take_second(value: &mut Value) {
    if let Some(second) = value.as_array_mut().and_then(Vec::pop) {
        *value = second;
    }
}
