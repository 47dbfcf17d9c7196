//! The check of isolation, against an oracle that tries every order of a few transactions.
//!
//! The two must agree about every history and every level. Only ambiguous reads may leave the check undecided. Every anomaly
//! must be confirmed by the verifier.

mod blind;
mod minimal;
mod oracle;
mod store;

use std::collections::BTreeMap;

use growler_checker::checks_for;
use growler_checker::evidence::dependencies;
use growler_checker::finding::Finding;
use growler_checker::history::{Event, EventType, HistoryBuilder, Names, Number, Process};
use growler_checker::transactions::LEVELS;
use growler_checker::verdict::{Budget, Validity};
use oracle::{allows, transactions};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::oracle_scale::{required, sample};
use crate::support::{Anomalies, CheckEvents};

/// How many histories of each model are in the full sample.
const HISTORIES: u64 = 6_000;

/// A history of a few transactions, and what they would have been told in some order; now and then something else.
/// With `asks`, transactions that write say beforehand what they have to meet.
pub(crate) fn random_history(random: &mut ChaCha8Rng, write: &str, asks: bool, count: usize) -> Vec<Event> {
    let keys = random.random_range(1..=3);
    let mut fresh = 0;
    let mut calls: Vec<Vec<Value>> = Vec::new();
    for _ in 0..count {
        let steps = (0..random.random_range(1..=3)).map(|_| {
            let key = ["x", "y", "z"][random.random_range(0..keys)];
            if random.random_bool(0.5) {
                return json!(["r", key, null]);
            }
            fresh += 1;
            json!([write, key, fresh])
        });
        calls.push(steps.collect());
    }
    let answers = answers(random, &calls, write);
    if asks {
        for (call, answer) in
            calls.iter_mut().zip(&answers).filter(|(call, _)| call.iter().any(|step| step[0] != "r"))
        {
            call.clone_from(answer);
        }
    }
    // Three clients take the transactions in turn, whoever is free.
    let (mut events, mut open): (Vec<Event>, Vec<Option<usize>>) = (Vec::new(), vec![None; 3]);
    let mut processes = [0, 1, 2];
    let mut next = 0;
    while next < count || open.iter().any(Option::is_some) {
        let client = random.random_range(0..3);
        let event = |kind, value: &Vec<Value>| {
            let mut event = Event::new(Process::Client(processes[client]), kind, "txn", json!(value));
            event.client = Number::new(client as u64);
            event
        };
        match open[client] {
            None if next < count => {
                events.push(event(EventType::Invoke, &calls[next]));
                open[client] = Some(next);
                next += 1;
            }
            Some(txn) => {
                let kind = match random.random_range(0..12) {
                    0 => EventType::Fail,
                    1 => EventType::Info,
                    _ => EventType::Ok,
                };
                let value = if kind == EventType::Ok { &answers[txn] } else { &calls[txn] };
                events.push(event(kind, value));
                open[client] = None;
                if kind == EventType::Info {
                    processes[client] += 3;
                }
            }
            None => {}
        }
    }
    for (event, index) in events.iter_mut().zip(0..) {
        event.index = index;
    }
    events
}

/// What the transactions are told if they take place in some order, each looking at the state after some of those before it.
fn answers(random: &mut ChaCha8Rng, calls: &[Vec<Value>], write: &str) -> Vec<Vec<Value>> {
    let mut order: Vec<usize> = (0..calls.len()).collect();
    for at in 1..order.len() {
        if random.random_bool(0.3) {
            order.swap(at - 1, at);
        }
    }
    let mut states: Vec<BTreeMap<String, Vec<Value>>> = vec![BTreeMap::new()];
    let mut answers = calls.to_vec();
    let odd = random.random_bool(0.6);
    for &txn in &order {
        let now = states.len() - 1;
        let (mut own, mut next) = (states[now].clone(), states[now].clone());
        for step in &mut answers[txn] {
            if odd && random.random_bool(0.3) {
                own.clone_from(&states[random.random_range(0..=now)]);
            }
            let key = step[1].as_str().unwrap().to_owned();
            if step[0] == "r" {
                let list = own.get(&key).cloned().unwrap_or_default();
                step[2] = match (write, list.last()) {
                    ("append", _) => json!(list),
                    (_, last) => last.cloned().unwrap_or(Value::Null),
                };
                if odd && random.random_bool(0.05) {
                    step[2] = if write == "append" {
                        json!([random.random_range(1..9)])
                    } else {
                        json!(random.random_range(1..9))
                    };
                }
                continue;
            }
            own.entry(key.clone()).or_default().push(step[2].clone());
            let list = next.entry(key).or_default();
            // Now and then a write comes to stand before one that was there already.
            let place = list.len() - usize::from(odd && !list.is_empty() && random.random_bool(0.2));
            list.insert(place, step[2].clone());
        }
        states.push(next);
    }
    answers
}

/// The events as they come from a file: what is plain in them is judged as text.
fn as_read(events: &[Event]) -> Vec<Event> {
    let mut names = Names::default();
    events.iter().map(|event| names.event(&serde_json::to_vec(event).unwrap()).unwrap()).collect()
}

fn histories() -> u32 {
    sample(HISTORIES) as u32
}

/// The levels that the oracle defines.
fn levels() -> Vec<&'static str> {
    LEVELS.iter().map(|level| level.name).filter(|name| !name.ends_with("read-uncommitted")).collect()
}

/// What came of many comparisons.
#[derive(Debug, Default)]
struct Tally {
    found: BTreeMap<String, u32>,
    unknown: u32,
    valid: u32,
    /// Where the two disagree: the first few.
    wrong: Vec<String>,
}

impl Tally {
    /// Judges one history by both.
    fn compare(&mut self, model: &str, level: &str, events: &[Event]) {
        let expected = allows(level, &transactions(events));
        let result = checks_for(model, level).unwrap()[0].report(events, &Budget::default());
        let mut wrong = match result.valid {
            Validity::Valid => (!expected).then(|| "missed".to_owned()),
            Validity::Invalid => expected.then(|| "a false alarm".to_owned()),
            Validity::Unknown => None,
        };
        self.valid += u32::from(result.valid == Validity::Valid);
        self.unknown += u32::from(result.valid == Validity::Unknown);
        for (anomaly, verified) in
            result.anomalies().iter().zip(dependencies::verify_all(events, model, &result.anomalies()))
        {
            if let Err(fault) = verified {
                wrong = wrong.or(Some(format!("not confirmed, {fault}: {anomaly:?}")));
            }
            *self.found.entry(anomaly.kind.clone()).or_insert(0) += 1;
        }
        if let Some(wrong) = wrong.filter(|_| self.wrong.len() < 6) {
            let told: Vec<&str> =
                result.findings.iter().map(|finding| finding.anomaly.explanation.as_str()).collect();
            let lines: Vec<String> =
                events.iter().map(|event| serde_json::to_string(event).unwrap()).collect();
            self.wrong.push(format!("{level}: {wrong}\n{}\n{}\n", told.join("\n"), lines.join("\n")));
        }
    }

    fn of(model: &str, write: &str, levels: &[&str], seed: u64) -> Self {
        Self::changed(model, write, levels, (seed, false), &|_| ())
    }

    fn changed(
        model: &str,
        write: &str,
        levels: &[&str],
        (seed, asks): (u64, bool),
        change: &dyn Fn(&mut Event),
    ) -> Self {
        let (mut random, mut tally) = (ChaCha8Rng::seed_from_u64(seed), Self::default());
        for round in 0..histories() {
            let count = random.random_range(2..=5);
            let mut events = random_history(&mut random, write, asks, count);
            events.iter_mut().for_each(change);
            if round % 2 == 1 {
                events = as_read(&events);
            }
            levels.iter().for_each(|level| tally.compare(model, level, &events));
        }
        assert!(tally.wrong.is_empty(), "{}", tally.wrong.join("\n"));
        assert!(tally.valid > histories(), "{} valid", tally.valid);
        tally
    }
}

#[test]
fn transactions_on_lists_are_judged_as_by_trying_every_order() {
    let levels = levels();
    let tally = Tally::of("list-append", "append", &levels, 1);
    assert_eq!(tally.unknown, 0);
}

/// Reads show one or two elements at the end, and the length.
#[test]
fn transactions_on_lists_that_are_shown_in_part_are_never_misjudged() {
    let levels = levels();
    for (shown, seed) in [(1, (3, false)), (2, (4, true))] {
        let shorten = |event: &mut Event| {
            let steps = event.value.clone();
            for (at, step) in event.value.as_array_mut().unwrap().iter_mut().enumerate() {
                let before = &steps.as_array().unwrap()[..at];
                let own = before.iter().filter(|own| own[0] == "append" && own[1] == step[1]).count();
                let shown = shown.max(own);
                if let Some(list) = step[2].as_array().filter(|list| list.len() > shown) {
                    let last = &list[list.len() - shown..];
                    step[2] = json!({"length": list.len(), "last": last});
                }
            }
        };
        let tally = Tally::changed("list-append", "append", &levels, seed, &shorten);
        // Elements that are in no answer may stand anywhere.
        assert!(tally.unknown < 4 * histories(), "{} unknown", tally.unknown);
        assert!(tally.found.len() > required(12), "{:?}", tally.found);
    }
}

/// Of a transaction that was never answered, and took place, what it had asked to meet was so.
#[test]
fn transactions_that_say_what_they_have_to_meet_are_judged_as_by_trying_every_order() {
    let levels = levels();
    let tally = Tally::changed("list-append", "append", &levels, (5, true), &|_| ());
    assert_eq!(tally.unknown, 0);
    let tally = Tally::changed("rw-register", "w", &levels, (6, true), &|_| ());
    assert_eq!(tally.unknown, 0);
}

/// Levels at which registers say something.
const OF_REGISTERS: &[&str] = &[
    "snapshot-isolation",
    "serializable",
    "strong-session-serializable",
    "dynamodb-region",
    "strict-serializable",
];

#[test]
fn transactions_on_registers_are_judged_as_by_trying_every_order() {
    let tally = Tally::of("rw-register", "w", &levels(), 2);
    assert_eq!(tally.unknown, 0);
}

/// No read here is wrong on its own, so the verdict depends on the version order.
#[test]
fn blind_writes_and_unread_appends_are_judged_as_by_trying_every_order() {
    use store::Guarantee::{Causal, Committed, Serializable, Snapshots};
    for (model, write) in [("rw-register", "w"), ("list-append", "append")] {
        let (mut random, mut tally) = (ChaCha8Rng::seed_from_u64(11), Tally::default());
        for round in 0..histories() as usize / 3 {
            let guarantee = [Serializable, Snapshots, Causal, Committed, Committed][round % 5];
            let (transactions, keys, lag) =
                (random.random_range(3..=6), random.random_range(1..=3), random.random_range(0..=3));
            let events =
                store::Store { guarantee, write, transactions, clients: 3, keys, lag, indeterminate: 0.1 }
                    .run(&mut random);
            levels().iter().for_each(|level| tally.compare(model, level, &events));
        }
        assert!(tally.wrong.is_empty(), "{}", tally.wrong.join("\n"));
        assert!(
            tally.unknown == 0 && tally.valid > histories() && tally.found.len() > required(8),
            "{tally:?}"
        );
    }
}

/// The second value is the first one written again, or none at all.
#[test]
fn values_that_are_written_twice_and_registers_that_are_emptied_mislead_nobody() {
    let cases = [
        ("list-append", "append", json!(1)),
        ("rw-register", "w", json!(1)),
        ("rw-register", "w", Value::Null),
    ];
    for ((model, write, becomes), seed) in cases.into_iter().zip(7..) {
        let again = |value: &mut Value| {
            if *value == json!(2) {
                value.clone_from(&becomes);
            }
        };
        let change = |event: &mut Event| {
            for step in event.value.as_array_mut().unwrap() {
                match &mut step[2] {
                    Value::Array(list) => list.iter_mut().for_each(again),
                    value => again(value),
                }
            }
        };
        let tally = Tally::changed(model, write, OF_REGISTERS, (seed, false), &change);
        assert!(tally.unknown < 4 * histories(), "{model}: {} unknown", tally.unknown);
    }
}

/// What it reads after that does not make it right.
#[test]
fn a_transaction_that_reads_its_own_append_before_it_is_made_is_found() {
    let txn = |first: Value, then: Value| json!([["r", "x", first], ["r", "x", then], ["append", "x", 1]]);
    let history = HistoryBuilder::new().invoke(0, "txn", txn(Value::Null, Value::Null));
    let events = history.ok(0, txn(json!([1]), json!([]))).events();
    let result = checks_for("list-append", "read-committed").unwrap()[0].report(&events, &Budget::default());
    assert_eq!(result.findings.iter().map(Finding::name).collect::<Vec<_>>(), ["future-read"]);
}

/// A server that makes up a length does not get that much memory.
#[test]
fn a_list_that_is_said_to_be_endless_is_not_judged() {
    let steps = json!([["r", "x", {"length": 1_000_000_000, "last": [1]}]]);
    let events = HistoryBuilder::new().invoke(0, "txn", json!([["r", "x", null]])).ok(0, steps).events();
    let result = checks_for("list-append", "serializable").unwrap()[0].report(&events, &Budget::default());
    assert_eq!(result.valid, Validity::Unknown);
}
