//! Transfers that were acknowledged and are missing: by hand, and against the plain statement.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::history::{Event, EventType, HistoryBuilder, Operation, Outcome, Process, pair};
use growler_checker::invariants::bank::{Balances, Bank};
use growler_checker::invariants::transfers::Transfers;
use growler_checker::verdict::{Budget, Check, CheckResult, Validity};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

const NAMES: [&str; 3] = ["a", "b", "c"];

fn first() -> Balances {
    Balances::from(NAMES.map(|name| (name.to_owned(), 10)))
}

fn check(events: &[Event]) -> CheckResult {
    Transfers::new(first()).check(events, &Budget::default())
}

fn moved(history: HistoryBuilder, amount: i64) -> HistoryBuilder {
    let argument = json!({"from": "a", "to": "b", "amount": amount});
    history.invoke(0, "transfer", argument.clone()).ok(0, argument)
}

fn kinds(result: &CheckResult) -> Vec<&str> {
    result.anomalies.iter().map(|anomaly| anomaly.kind.as_str()).collect()
}

#[test]
fn a_transfer_that_is_lost_whole_leaves_the_total_right_and_is_found() {
    let lost = || moved(HistoryBuilder::new(), 3).read(1, json!({"a": 10, "b": 10, "c": 10}));
    let events = lost().read(1, json!({"a": 10, "b": 10, "c": 10})).events();
    assert_eq!(Bank::new(first()).check(&events, &Budget::default()).valid, Validity::Valid);
    let result = check(&events);
    assert_eq!(kinds(&result), ["lost-write", "lost-write"]);
    assert_eq!(
        result.anomalies[0].explanation,
        "Process 1 read 10 in account a (0.002 s to 0.003 s), expected 7: every acknowledged transfer \
         must be included, and only concurrent ones may be missing. No later read is correct either."
    );
    assert_eq!(kinds(&check(&lost().read(1, json!({"a": 7, "b": 13, "c": 10})).events())), ["stale-read"; 2]);
    assert_eq!(kinds(&check(&lost().events())), ["stale-read"; 2], "one look may be old");
    let without_books = Transfers::default().check(&events, &Budget::default());
    assert_eq!(without_books.valid, Validity::Valid, "nothing says what there was at first");
    let seen = moved(moved(HistoryBuilder::new(), 3).read(1, json!({"a": 7})), 2).read(1, json!({"a": 7}));
    assert_eq!(kinds(&Transfers::default().check(&seen.events(), &Budget::default())), ["stale-read"]);
}

#[test]
fn what_nobody_answered_may_have_been_made_or_not_and_weak_reads_promise_nothing() {
    let argument = json!({"from": "a", "to": "b", "amount": 3});
    for a in [7, 10] {
        let open =
            HistoryBuilder::new().invoke(0, "transfer", argument.clone()).info(0).read(1, json!({"a": a}));
        assert_eq!(check(&open.events()).valid, Validity::Valid, "{a}");
    }
    let old = |via: &str| {
        moved(HistoryBuilder::new(), 3)
            .read(1, json!({"a": 10}))
            .edit(|event| event.via = Some(via.into()))
            .events()
    };
    assert_eq!(check(&old("gsi")).valid, Validity::Valid);
    assert_eq!(
        check(&old("query")).valid,
        Validity::Invalid,
        "each item of a strong query is of its own moment"
    );
}

/// Clients of a bank in which each operation takes effect at one moment while it is open, or perhaps never where it is
/// not answered. A bad one forgets some transfers, and shows the past now and then.
fn history(seed: u64, is_bad: bool) -> Vec<Event> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut held = [10_i64; 3];
    let mut events: Vec<Event> = Vec::new();
    // What is open: the event, whether it took effect, and what it shows.
    let mut open: Vec<(Event, bool, Value)> = Vec::new();
    for step in 0..30_u64 {
        let apply = |held: &mut [i64; 3],
                     (event, done, shown): &mut (Event, bool, Value),
                     rng: &mut ChaCha8Rng| {
            if std::mem::replace(done, true) {
                return;
            }
            if &*event.f == "read" {
                *shown = json!({"a": held[0], "b": held[1], "c": held[2]});
                return;
            }
            let at =
                |side: &str| NAMES.iter().position(|name| event.value[side] == *name).expect("an account");
            let amount = event.value["amount"].as_i64().expect("a number");
            if !(is_bad && rng.random_ratio(1, 6)) {
                held[at("from")] -= amount;
                held[at("to")] += amount;
            }
        };
        if !open.is_empty() && (open.len() == 4 || rng.random_bool(0.5)) {
            let at = rng.random_range(0..open.len());
            let mut entry = open.swap_remove(at);
            let is_lost = &*entry.0.f == "transfer" && rng.random_ratio(1, 6);
            if !is_lost || rng.random_bool(0.5) {
                apply(&mut held, &mut entry, &mut rng);
            }
            let (mut event, _, shown) = entry;
            event.kind = if is_lost { EventType::Info } else { EventType::Ok };
            event.value = if shown.is_null() { event.value } else { shown.into() };
            events.push(event);
        } else {
            let (f, value) = if rng.random_bool(0.5) {
                ("read", Value::Null)
            } else {
                let from = rng.random_range(0..3);
                let to = (from + rng.random_range(1..3)) % 3;
                ("transfer", json!({"from": NAMES[from], "to": NAMES[to], "amount": rng.random_range(1..4)}))
            };
            let event = Event::new(Process::Client(step), EventType::Invoke, f, value);
            events.push(event.clone());
            open.push((event, false, Value::Null));
        }
        if let Some(entry) = open.last_mut().filter(|_| rng.random_bool(0.3)) {
            apply(&mut held, entry, &mut rng);
        }
    }
    for (event, index) in events.iter_mut().zip(0..) {
        event.index = index;
    }
    events
}

/// The same, stated plainly: for some first balance, each read of an account shows it with all transfers that were over,
/// and some of those that were open.
fn holds(events: &[Event], initial: Option<i64>) -> bool {
    let operations = pair(events).expect("a history");
    NAMES.iter().all(|name| {
        let firsts = initial.map_or(-60..=80, |first| first..=first);
        firsts.into_iter().any(|first| {
            operations.iter().filter(|read| read.f() == "read" && read.ret.is_some()).all(|read| {
                let Some(balance) = read.result().and_then(|balances| balances[name].as_i64()) else {
                    return true;
                };
                let (mut sure, mut open) = (first, Vec::new());
                for transfer in operations.iter().filter(|transfer| transfer.f() == "transfer") {
                    let argument = transfer.argument();
                    let amount = argument["amount"].as_i64().expect("a number");
                    let by = if argument["from"] == *name {
                        -amount
                    } else if argument["to"] == *name {
                        amount
                    } else {
                        0
                    };
                    let is_answered = transfer.completion.is_some_and(|event| event.kind == EventType::Ok);
                    if is_answered && transfer.ret < Some(read.call) {
                        sure += by;
                    } else if Some(transfer.call) < read.ret {
                        open.push(by);
                    }
                }
                // Between the least and the greatest sum of amounts up to 3, few are no sum: those are let pass.
                let (least, most) = open
                    .iter()
                    .fold((sure, sure), |(least, most), by| (least + by.min(&0), most + by.max(&0)));
                (least..=most).contains(&balance)
            })
        })
    })
}

/// Whether each account by itself is linearizable, by trying every order.
fn has_order(events: &[Event], initial: Option<i64>) -> bool {
    fn extend(ops: &[Operation<'_>], name: &str, done: u32, balance: i64, tried: &mut BTreeSet<u32>) -> bool {
        let left = || (0..ops.len()).filter(|at| done >> at & 1 == 0);
        let due = left().filter(|at| ops[*at].outcome() == Outcome::Ok).filter_map(|at| ops[at].ret).min();
        let Some(due) = due else { return true };
        tried.insert(done)
            && left().filter(|at| ops[*at].call < due).any(|at| {
                let argument = ops[at].argument();
                let sign = i64::from(argument["to"] == name) - i64::from(argument["from"] == name);
                let fits =
                    ops[at].f() != "read" || ops[at].result().is_some_and(|read| read[name] == balance);
                fits && extend(
                    ops,
                    name,
                    done | 1 << at,
                    balance + sign * argument["amount"].as_i64().unwrap_or(0),
                    tried,
                )
            })
    }
    let operations = pair(events).expect("a history");
    let firsts = || initial.map_or(-60..=80, |first| first..=first);
    NAMES.iter().all(|name| firsts().any(|first| extend(&operations, name, 0, first, &mut BTreeSet::new())))
}

#[test]
fn the_answer_is_that_of_the_plain_statement() {
    let mut answers: BTreeMap<(bool, bool), u32> = BTreeMap::new();
    let mut beyond = 0;
    for seed in 0..4_000 {
        for is_bad in [false, true] {
            let events = history(seed, is_bad);
            for initial in [Some(10), None] {
                let transfers = Transfers::new(if initial.is_some() { first() } else { Balances::default() });
                let is_valid = transfers.check(&events, &Budget::default()).valid == Validity::Valid;
                // It finds all that each read shows by itself, and beyond that only what no order explains.
                if is_valid != holds(&events, initial) {
                    assert!(
                        !is_valid && !has_order(&events, initial),
                        "seed {seed}, bad {is_bad}, {initial:?}"
                    );
                    beyond += 1;
                }
                assert!(is_valid || is_bad, "seed {seed}: an honest bank");
                *answers.entry((is_bad, is_valid)).or_default() += 1;
            }
        }
    }
    assert!(answers[&(true, false)] > 500 && beyond > 10, "{answers:?}, {beyond}");
}
