//! The work for long histories of shapes that are hard to search or to shrink, counted in steps and questions.

use std::collections::VecDeque;
use std::sync::Mutex;

use growler_checker::checks_for;
use growler_checker::evidence::certificate::verify_all;
use growler_checker::history::{Event, EventType, HistoryBuilder, Process};
use growler_checker::linearizability::modelled::Modelled;
use growler_checker::verdict::{Budget, Check, CheckResult, Validity};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::remote::{Remote, Traffic};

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

fn check(model: &str, promise: &str, events: &[Event]) -> CheckResult {
    checks_for(model, promise).unwrap()[usize::from(model == "bank")].check(events, &Budget::default())
}

#[track_caller]
fn assert_cost(result: &CheckResult, valid: Validity, stat: &str, most: u64) {
    assert!(
        result.valid == valid && result.stats[stat].as_u64().unwrap() < most,
        "{:?} {:?}",
        result.valid,
        result.stats
    );
}

fn check_remote(events: &[Event]) -> (CheckResult, Traffic) {
    let traffic = Mutex::default();
    let result = Modelled::new(Remote(&traffic)).check(events, &Budget::default());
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
    let (result, traffic) = check_remote(&register(0));
    assert!(
        result.valid == Validity::Valid && traffic.questions.len() < 4_000,
        "{}",
        traffic.questions.len()
    );

    for seed in 0..3 {
        let mut stack = Vec::new();
        let events = history(4, seed, |nth, rng| {
            if rng.random_bool(if stack.len() < 3 { 0.5 } else { 0.7 }) {
                return ("pop", Value::Null, Some(json!(stack.pop())));
            }
            stack.push(nth);
            write("push", json!(nth))
        });
        let (result, traffic) = check_remote(&events);
        assert!(
            result.valid == Validity::Valid && traffic.questions.len() < 20_000,
            "{}",
            traffic.questions.len()
        );
    }
}

#[test]
fn a_late_stale_read_of_a_custom_register_is_explained_by_two_operations() {
    let (result, traffic) = check_remote(&register(20));
    let [found] = &result.anomalies[..] else { panic!("{result:?}") };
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
    assert_cost(&check("queue", "linearizable", &events), Validity::Invalid, "certificate_steps", 600_000);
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
        assert!(result.anomalies[0].irreducible);
        assert_eq!(verify_all(&events, "mutex", &result.anomalies)[0], Ok(()));
    }
}

/// Without the first store, the last load alone would be a proof.
#[test]
fn a_proof_that_holds_only_in_a_window_is_rejected() {
    let store = |history: HistoryBuilder, value: u64| history.invoke(0, "store", value).ok(0, value);
    let stores = std::iter::once(1).chain([2; 600]).fold(HistoryBuilder::new(), store);
    let (result, _) = check_remote(&stores.invoke(0, "load", ()).ok(0, 1).events());
    assert_eq!((result.anomalies[0].ops.len(), result.anomalies[0].irreducible), (2, true));
}
