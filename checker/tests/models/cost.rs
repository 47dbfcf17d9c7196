//! The work for long histories of shapes that are hard to search or to shrink, counted in steps and questions.

use std::collections::VecDeque;
use std::sync::Mutex;

use growler_checker::checks_for;
use growler_checker::evidence::certificate::verify_all;
use growler_checker::history::{Event, EventType, HistoryBuilder, Outcome, Process, pair};
use growler_checker::linearizability::general::{Answer, END, Job, Limits, Unguided, search};
use growler_checker::linearizability::modelled::Modelled;
use growler_checker::verdict::{Budget, Report, Validity};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::remote::{self, Remote, Traffic};
use crate::support::{Anomalies, CheckEvents};

const OPERATIONS: u64 = 1_000;
/// The operation at which a history goes wrong.
const WRONG: u64 = 800;

/// A function, its argument and its result. Without a result it is indeterminate.
type Call = (&'static str, Value, Option<Value>);

/// A history in which the calls take effect in order, and about `clients` overlap.
fn history(clients: u64, seed: u64, mut next: impl FnMut(u64, &mut ChaCha8Rng) -> Call) -> Vec<Event> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut timed = Vec::new();
    for nth in 1..=OPERATIONS {
        let (f, argument, result) = next(nth, &mut rng);
        let effect = 10 * (clients + nth);
        let kind = if result.is_some() { EventType::Ok } else { EventType::Info };
        let event = |kind, value| Event::new(Process::Client(nth), kind, f, value);
        timed.push((effect - rng.random_range(1..10 * clients), event(EventType::Invoke, argument.clone())));
        timed.push((effect + rng.random_range(1..10 * clients), event(kind, result.unwrap_or(argument))));
    }

    timed.sort_by_key(|&(time, _)| time);
    let mut events: Vec<Event> = timed.into_iter().map(|(_, event)| event).collect();
    events.iter_mut().zip(0..).for_each(|(event, index)| event.index = index);
    events
}

fn write(f: &'static str, value: Value) -> Call {
    (f, value.clone(), Some(value))
}

fn check(model: &str, promise: &str, events: &[Event]) -> Report {
    checks_for(model, promise).unwrap()[usize::from(model == "bank")].report(events, &Budget::default())
}

#[track_caller]
fn assert_cost(result: &Report, valid: Validity, stat: &str, most: u64) {
    assert!(
        result.valid == valid && result.stats[stat].as_u64().unwrap() < most,
        "{:?} {:?}",
        result.valid,
        result.stats
    );
}

fn check_remote(events: &[Event]) -> (Report, Traffic) {
    let traffic = Mutex::default();
    let result = Modelled::new(Remote(&traffic)).report(events, &Budget::default());
    (result, traffic.into_inner().unwrap())
}

/// Stores and loads in turn. One load is `lag` operations behind.
fn register(lag: u64) -> Vec<Event> {
    history(3, 1, |nth, _| match nth {
        WRONG => ("load", Value::Null, Some(json!(nth - 1 - lag))),
        _ if nth % 2 == 0 => ("load", Value::Null, Some(json!(nth - 1))),
        _ => write("store", json!(nth)),
    })
}

#[test]
fn a_valid_custom_register_or_stack_takes_few_questions() {
    assert_few_questions(&register(0), 4_000);

    for seed in 0..3 {
        assert_few_questions(&stack(seed, &[]), 8_000);
    }
}

/// Pushes and pops, of which these are applied and time out.
fn stack(seed: u64, timeouts: &[u64]) -> Vec<Event> {
    let mut stack = Vec::new();
    history(4, seed, |nth, rng| {
        let (f, argument, result) = if rng.random_bool(if stack.len() < 3 { 0.5 } else { 0.7 }) {
            ("pop", Value::Null, Some(json!(stack.pop())))
        } else {
            stack.push(nth);
            write("push", json!(nth))
        };
        (f, argument, result.filter(|_| !timeouts.contains(&nth)))
    })
}

#[track_caller]
fn assert_few_questions(events: &[Event], most: usize) {
    let (result, traffic) = check_remote(events);
    assert!(result.valid == Validity::Valid && traffic.questions.len() < most, "{}", traffic.questions.len());
}

#[test]
fn a_few_timeouts_add_few_questions_to_a_custom_stack() {
    for seed in 0..3 {
        assert_few_questions(&stack(seed, &[100, 400, 700]), 10_000);
    }
}

/// Searches the whole history of a register, with all operations but the `members` weakened.
fn search_weakened(events: &[Event], members: &[u64]) -> Answer {
    let mut jobs = Vec::new();
    for operation in pair(events).unwrap() {
        let op = match operation.argument().as_u64() {
            Some(value) => remote::Call::Store(value),
            None => remote::Call::Load(operation.result().unwrap().as_u64().unwrap()),
        };
        let is_ok = operation.outcome() == Outcome::Ok;
        let call = u32::try_from(operation.call + 1).unwrap().into();
        let ret = if is_ok { u32::try_from(operation.ret.unwrap() + 1).unwrap().into() } else { END };
        jobs.push(Job { op, call, ret, must: is_ok && members.contains(&operation.index) });
    }
    search(&Remote(&Mutex::default()), &Unguided, &jobs, Limits { steps: 1 << 22, bytes: 1 << 26 }).answer
}

/// The load of the late store would look like the first violation to a window that forgot that store.
#[test]
fn the_end_of_a_proof_holds_with_a_timed_out_write_open_across_the_cut() {
    for (seed, late) in [(1, 601), (2, 735), (3, 789)] {
        let events = history(3, seed, |nth, _| match nth {
            WRONG => ("load", Value::Null, Some(json!(nth - 21))),
            _ if nth == late => ("store", json!(nth), None),
            _ if nth == late + 1 => ("load", Value::Null, Some(json!(nth - 3))),
            _ if nth == WRONG - 4 => ("load", Value::Null, Some(json!(late))),
            _ if nth % 2 == 0 => ("load", Value::Null, Some(json!(nth - 1))),
            _ => write("store", json!(nth)),
        });
        let (result, _) = check_remote(&events);
        let found = &result.findings[0].anomaly;
        assert!(found.explanation.starts_with("After "), "{}", found.explanation);
        assert!(matches!(search_weakened(&events, &found.ops), Answer::Not { .. }), "{late}");
    }
}

#[test]
fn one_stale_read_of_a_string_with_repeated_pieces_is_named_in_few_steps() {
    let mut text = String::new();
    let events = history(5, 1, |nth, rng| {
        let letter = ["a", "b", "c"][rng.random_range(0..3)];
        let (f, piece) = match nth {
            WRONG => return ("get", Value::Null, Some(json!("dd"))),
            100 | 700 => ("put", "d"),
            101 | 701 => ("append", "d"),
            _ if rng.random_bool(0.5) => return ("get", Value::Null, Some(json!(text))),
            _ => (if rng.random_bool(0.5) { "put" } else { "append" }, letter),
        };
        if f == "put" {
            text.clear();
        }
        text += piece;
        write(f, json!(piece))
    });
    let result = check("kv", "linearizable", &events);
    assert_cost(&result, Validity::Invalid, "steps", 200_000);
    assert_eq!(result.findings[0].anomaly.kind, "stale-read");
}

#[test]
fn a_late_stale_read_of_a_custom_register_is_explained_by_two_operations() {
    let (result, traffic) = check_remote(&register(20));
    let [found] = &result.anomalies()[..] else { panic!("{result:?}") };
    let past = format!("After {} earlier operations", found.ops.len() - 2);
    assert!(found.explanation.starts_with(&past) && !found.irreducible, "{}", found.explanation);
    assert!(2 * traffic.round_trips < traffic.questions.len(), "{} round trips", traffic.round_trips);
}

#[test]
fn a_lock_whose_proof_needs_every_acquire_is_not_shrunk_in_vain() {
    let events = history(15, 1, |nth, _| {
        write(if nth % 2 == 1 || nth == WRONG { "acquire" } else { "release" }, Value::Null)
    });
    assert_cost(&check("mutex", "linearizable", &events), Validity::Invalid, "certificate_steps", 600_000);
}

#[test]
#[ignore = "long"]
fn a_queue_with_three_values_is_not_shrunk_in_vain() {
    let mut queue = VecDeque::new();
    let events = history(2, 1, |nth, rng| {
        if nth == WRONG {
            queue.make_contiguous().reverse();
        }
        let is_filling = (WRONG - 8..WRONG).contains(&nth);
        if !is_filling && rng.random_bool(0.6) {
            return ("dequeue", Value::Null, Some(json!(queue.pop_front())));
        }
        queue.push_back(if is_filling { nth / 4 % 3 } else { rng.random_range(0..3) });
        write("enqueue", json!(queue.back()))
    });
    // Half of the budget of its two proofs.
    assert_cost(&check("queue", "linearizable", &events), Validity::Invalid, "certificate_steps", 1_200_000);
}

#[test]
#[ignore = "long"]
fn a_queue_with_three_values_and_many_clients_is_ordered_in_few_steps() {
    let mut queue = VecDeque::new();
    let events = history(15, 1, |_, rng| {
        if rng.random_bool(if queue.len() < 8 { 0.4 } else { 0.7 }) {
            return ("dequeue", Value::Null, Some(json!(queue.pop_front())));
        }
        queue.push_back(rng.random_range(0..3));
        write("enqueue", json!(queue.back()))
    });

    assert_cost(&check("queue", "linearizable", &events), Validity::Valid, "steps", 1_500_000);
}

#[test]
fn a_stale_read_among_distinct_increments_with_timeouts_is_named_in_few_steps() {
    for seed in 0..4 {
        let mut sum = 0;
        let mut reads = Vec::new();
        let events = history(10, seed, |nth, rng| {
            if nth == WRONG {
                return ("read", Value::Null, Some(json!(reads[reads.len() - 40])));
            }
            if rng.random_bool(0.5) {
                reads.push(sum);
                return ("read", Value::Null, Some(json!(sum)));
            }

            let delta: u64 = rng.random_range(1..=1_000);
            let is_acknowledged = rng.random_bool(0.98);
            if is_acknowledged || rng.random_bool(0.5) {
                sum += delta;
            }
            ("add", json!(delta), is_acknowledged.then_some(json!(delta)))
        });

        let result = check("counter", "linearizable", &events);
        assert_cost(&result, Validity::Invalid, "steps", 250_000);
        assert!(result.findings[0].anomaly.kind == "stale-read" && result.unknown.is_empty(), "{result:?}");
    }
}

/// Sometimes makes a write indeterminate, and then applies it or not. Returns the call, and whether it took effect.
fn unsure_write(f: &'static str, value: Value, rng: &mut ChaCha8Rng) -> (Call, bool) {
    let is_acknowledged = rng.random_bool(0.75);
    ((f, value.clone(), is_acknowledged.then_some(value)), is_acknowledged || rng.random_bool(0.5))
}

#[test]
fn a_set_with_removes_timeouts_and_many_clients_is_ordered_in_few_steps() {
    for seed in 0..3 {
        let mut set = Vec::new();
        let events = history(50, seed, |nth, rng| {
            if rng.random_bool(0.3) {
                return ("read", Value::Null, Some(json!(set)));
            }
            let at = (set.len() > 10).then(|| rng.random_range(0..set.len()));
            let (f, element) = at.map_or(("add", nth), |at| ("remove", set[at]));
            let (call, is_applied) = unsure_write(f, json!(element), rng);
            match at {
                Some(at) if is_applied => _ = set.remove(at),
                None if is_applied => set.push(element),
                _ => {}
            }
            call
        });
        assert_cost(&check("set", "linearizable", &events), Validity::Valid, "steps", 30_000);
    }
}

#[test]
fn a_string_of_unique_pieces_with_timeouts_and_many_clients_needs_no_search() {
    let mut text = String::new();
    let events = history(50, 1, |nth, rng| {
        let (f, piece) = (["get", "get", "put", "append"][rng.random_range(0..4)], format!("<{nth}>"));
        if f == "get" {
            return (f, Value::Null, Some(json!(text)));
        }
        let (call, is_applied) = unsure_write(f, json!(piece), rng);
        if is_applied {
            text = if f == "put" { piece } else { format!("{text}{piece}") };
        }
        call
    });
    assert_cost(&check("kv", "linearizable", &events), Validity::Valid, "steps", 4_000);
}

#[test]
fn stale_reads_of_transactions_are_named_in_few_steps() {
    let mut versions = vec![vec![Value::Null]; 4];
    let events = history(10, 1, |nth, rng| {
        let register = rng.random_range(0..4);
        let versions = &mut versions[register];
        if nth % 40 != 20 && rng.random_bool(0.6) {
            versions.push(json!(nth));
            return write("txn", json!([["w", register, nth]]));
        }
        let lag = if nth % 40 == 20 && nth > 200 && nth < 950 { 15 } else { 0 };
        (
            "txn",
            json!([["r", register, null]]),
            Some(json!([["r", register, versions[versions.len() - 1 - lag]]])),
        )
    });
    let result = check("multi-register", "linearizable", &events);
    assert_cost(&result, Validity::Invalid, "steps", 30_000);
    assert!(
        result.unknown.is_empty() && result.findings.iter().all(|finding| finding.name() == "stale-read")
    );
}

#[test]
fn timeouts_do_not_slow_a_bank_with_two_accounts() {
    let mut balance = 10_000;
    let events = history(5, 1, |nth, rng| {
        if nth < 10 || rng.random_bool(0.5) {
            return ("read", Value::Null, Some(json!({"a": balance, "b": 20_000 - balance})));
        }
        let amount: i64 = rng.random_range(1..=5);
        let (from, to, gain) = if rng.random_bool(0.5) { ("a", "b", -amount) } else { ("b", "a", amount) };
        let is_acknowledged = rng.random_bool(0.96);
        if is_acknowledged || rng.random_bool(0.5) {
            balance += gain;
        }
        let transfer = json!({"from": from, "to": to, "amount": amount});
        ("transfer", transfer.clone(), is_acknowledged.then_some(transfer))
    });
    assert_cost(&check("bank", "strict-serializable", &events), Validity::Valid, "steps", 100_000);
}

#[test]
fn a_proof_from_a_window_is_sufficient_and_minimal_in_the_whole_history() {
    for seed in 0..3 {
        let events = history(1, seed, |nth, _| {
            write(if nth % 2 == 1 || nth == WRONG { "acquire" } else { "release" }, Value::Null)
        });
        let result = check("mutex", "linearizable", &events);
        assert_cost(&result, Validity::Invalid, "certificate_steps", 30_000);
        assert!(result.findings[0].anomaly.irreducible);
        assert_eq!(verify_all(&events, "mutex", &result.anomalies())[0], Ok(()));
    }
}

/// Without the first store, the last load alone would be a proof.
#[test]
fn a_proof_that_holds_only_in_a_window_is_rejected() {
    let store = |history: HistoryBuilder, value: u64| history.invoke(0, "store", value).ok(0, value);
    let stores = std::iter::once(1).chain([2; 600]).fold(HistoryBuilder::new(), store);
    let (result, _) = check_remote(&stores.invoke(0, "load", ()).ok(0, 1).events());
    assert_eq!((result.findings[0].anomaly.ops.len(), result.findings[0].anomaly.irreducible), (2, true));
}
