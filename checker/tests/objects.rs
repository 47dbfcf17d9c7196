//! Queues, sets, locks and counters as Jepsen's tests record them: many clients, indeterminate operations, and one fault. Each gets
//! its verdict within a budget of steps. The weaker models of counters are compared with brute force.

use std::collections::VecDeque;

use growler_checker::checks_for;
use growler_checker::evidence::certificate::verify_all;
use growler_checker::history::{Event, EventType, HistoryBuilder, Operation, Outcome, Process, pair};
use growler_checker::verdict::{Budget, Report, Validity};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::oracle_scale::sample;
use crate::support::{Anomalies, CheckEvents};

const CLIENTS: usize = 20;

type Request = (&'static str, Value);

/// Twenty clients, with 2 % of the operations indeterminate and half of those not applied.
fn simulate(
    operations: u64,
    mut request: impl FnMut(&mut ChaCha8Rng, u64) -> Request,
    mut apply: impl FnMut(&Request) -> Value,
) -> Vec<Event> {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    let (mut events, mut invoked) = (Vec::new(), 0);
    let mut clients: Vec<Option<(u64, Request, Option<Value>)>> = vec![None; CLIENTS];
    while invoked < operations || clients.iter().any(Option::is_some) {
        let client = &mut clients[random.random_range(0..CLIENTS)];
        let (process, kind, (f, value)) = match client.take() {
            None if invoked < operations => {
                invoked += 1;
                let request = request(&mut random, invoked);
                *client = Some((invoked, request.clone(), None));
                (invoked, EventType::Invoke, request)
            }
            None => continue,
            Some((process, request, _)) if random.random_bool(0.01) => (process, EventType::Info, request),
            Some((process, request, None)) => {
                let response = apply(&request);
                *client = Some((process, request, Some(response)));
                continue;
            }
            Some((process, (f, _), Some(response))) => (process, EventType::Ok, (f, response)),
        };
        events.push(Event {
            index: events.len() as u64,
            ..Event::new(Process::Client(process), kind, f, value)
        });
    }
    events
}

/// Checks within a hundred steps for each operation.
fn check(model: &str, promise: &str, events: &[Event]) -> Report {
    let budget = Budget { steps: 50 * events.len().max(1_000) as u64, ..Budget::default() };
    checks_for(model, promise).unwrap()[0].report(events, &budget)
}

/// The name and size of the only finding, which must be minimal and confirmed.
fn finding(model: &str, events: &[Event]) -> (String, usize) {
    let result = check(model, "linearizable", events);
    let ([found], []) = (&result.anomalies()[..], &result.unknown[..]) else { panic!("{result:?}") };
    assert!(found.irreducible, "{found:?}");
    assert_eq!(verify_all(events, model, &result.anomalies()), [Ok(())], "{found:?}");
    (found.kind.clone(), found.ops.len())
}

/// A queue that grows long. The fault changes it before one dequeue.
fn queue(operations: u64, fault: fn(&mut VecDeque<Value>)) -> Vec<Event> {
    let (mut elements, mut dequeues) = (VecDeque::new(), 0);
    let request = |random: &mut ChaCha8Rng, nth| {
        if random.random_bool(0.6) { ("enqueue", json!(nth)) } else { ("dequeue", Value::Null) }
    };
    simulate(operations, request, |(f, value)| {
        if *f == "enqueue" {
            elements.push_back(value.clone());
            return value.clone();
        }
        dequeues += 1;
        if dequeues == operations / 5 {
            fault(&mut elements);
        }
        elements.pop_front().unwrap_or_default()
    })
}

#[test]
fn a_fifo_queue_is_decided_without_a_search() {
    for operations in [300, 5_000] {
        assert_eq!(check("queue", "linearizable", &queue(operations, |_| {})).valid, Validity::Valid);
        let twice = queue(operations, |elements| elements.push_front(elements[0].clone()));
        assert_eq!(finding("queue", &twice), ("double-dequeue".to_owned(), 2));
    }
    let early: fn(&mut VecDeque<Value>) = |elements| elements.make_contiguous()[..200].rotate_right(1);
    let late: fn(&mut VecDeque<Value>) = |elements| elements.make_contiguous()[..200].rotate_left(1);
    for fault in [early, late] {
        assert_eq!(finding("queue", &queue(5_000, fault)), ("out-of-order-dequeue".to_owned(), 4));
    }
}

#[test]
fn an_element_that_a_queue_skips_is_lost_unless_an_indeterminate_dequeue_took_it() {
    let two = HistoryBuilder::new().invoke(0, "enqueue", 1).ok(0, 1).invoke(0, "enqueue", 2).ok(0, 2);
    let second = |history: HistoryBuilder| history.invoke(1, "dequeue", ()).ok(1, 2).events();
    assert_eq!(finding("queue", &second(two.clone())), ("lost-enqueue".to_owned(), 3));
    let taken = second(two.invoke(2, "dequeue", ()).info(2));
    assert_eq!(check("queue", "linearizable", &taken).valid, Validity::Valid);
}

#[test]
fn one_lost_element_of_twenty_thousand_is_one_finding() {
    let set = |lost: u64| {
        let mut elements = Vec::new();
        let request = |_: &mut ChaCha8Rng, nth| {
            if nth % 2_000 == 0 { ("read", Value::Null) } else { ("add", json!(nth)) }
        };
        simulate(20_000, request, |(f, value)| {
            elements.extend((*f == "add" && *value != lost).then(|| value.clone()));
            if *f == "add" { value.clone() } else { json!(elements) }
        })
    };
    assert_eq!(check("set", "linearizable", &set(0)).valid, Validity::Valid);
    assert_eq!(finding("set", &set(7_777)), ("lost-write".to_owned(), 2));
}

/// Half of the operations are reads; the one with the number `stale` returns half of the sum.
fn counter(deltas: std::ops::RangeInclusive<i64>, stale: u64) -> Vec<Event> {
    let (mut sum, mut reads) = (0, 0);
    let request = |random: &mut ChaCha8Rng, _| {
        if random.random() {
            ("add", json!(random.random_range(deltas.clone())))
        } else {
            ("read", Value::Null)
        }
    };
    simulate(8_000, request, |(f, value)| {
        sum += value.as_i64().unwrap_or_default();
        reads += u64::from(*f == "read");
        if *f == "add" { value.clone() } else { json!(if reads == stale { sum / 2 } else { sum }) }
    })
}

#[test]
fn a_counter_that_grows_by_one_is_decided() {
    assert_eq!(check("counter", "linearizable", &counter(1..=1, 0)).valid, Validity::Valid);
}

#[test]
#[ignore = "long"]
fn a_read_outside_the_bounds_is_found() {
    for largest in [1, 5] {
        let (valid, stale) = (counter(1..=largest, 0), counter(1..=largest, 3_000));
        assert_eq!(check("counter", "bounded", &valid).valid, Validity::Valid);
        let found = check("counter", "linearizable", &stale).anomalies();
        assert_eq!((found.len(), &*found[0].kind, found[0].ops.len()), (1, "stale-read", 2));
        assert_eq!(verify_all(&stale, "counter", &found), [Ok(())]);
        let found = check("counter", "bounded", &stale).anomalies();
        assert_eq!(found.iter().map(|found| &found.kind).collect::<Vec<_>>(), ["stale-read"]);
    }
}

#[test]
#[ignore = "long"]
fn an_undecided_counter_offers_the_weaker_model() {
    let events = counter(1..=5, 0);
    let result = check("counter", "linearizable", &events);
    assert_eq!(result.valid, Validity::Unknown);
    assert!(result.unknown[0].contains("the bounds hold") && result.unknown[0].contains("--promise bounded"));
    assert_eq!(check("counter", "bounded", &events).valid, Validity::Valid);
    assert_eq!(check("counter", "linearizable", &counter(-2..=9, 3_000)).valid, Validity::Invalid);
}

#[test]
fn a_fencing_token_granted_twice_is_found_among_many_rejected_acquires() {
    let mut history = HistoryBuilder::new();
    for nth in 0..2_000_u64 {
        let token = if nth == 1_500 { 7 } else { nth };
        history = history.invoke(0, "acquire", ()).ok(0, token).invoke(1, "acquire", ()).condition_failed(1);
        history = history.invoke(nth + 2, "release", nth).info(nth + 2);
    }
    let events = history.events();
    let found = check("mutex", "linearizable", &events).anomalies();
    assert_eq!(found[0].ops, [7 * 6, 1_500 * 6]);
    assert_eq!(verify_all(&events, "mutex", &found[..1]), [Ok(())]);
}

/// Two increments, a stale read, and a read by another client so many seconds after each earlier event.
fn eventual(last: i64, seconds: u64, via: Option<&str>) -> Report {
    let history =
        HistoryBuilder::new().invoke(0, "add", 3).ok(0, 3).read(1, 0).invoke(2, "add", -4).ok(2, -4);
    let mut events = history.invoke(3, "add", 10).info(3).read(4, last).events();
    for event in &mut events {
        event.time = event.index * seconds * 1_000_000_000;
        event.via = via.filter(|_| event.process == Process::Client(4)).map(Into::into);
    }
    check("counter", "eventual", &events)
}

#[test]
fn final_reads_of_an_eventual_counter_show_every_increment() {
    for (seconds, via) in [(10, None), (0, Some("final"))] {
        assert_eq!([-1, 9].map(|last| eventual(last, seconds, via).valid), [Validity::Valid; 2]);
        let kinds = [3, 6, 2, 20].map(|last| eventual(last, seconds, via).findings[0].anomaly.kind.clone());
        assert_eq!(kinds, ["lost-increment", "lost-increment", "phantom-value", "phantom-value"]);
    }
    assert_eq!(eventual(-1, 1, None).valid, Validity::Valid);
    assert!(eventual(3, 1, None).unknown[0].contains("5 s or more after its last increment"));
    let unread = HistoryBuilder::new().read(1, 0).invoke(0, "add", 1).ok(0, 1).events();
    assert_eq!(check("counter", "eventual", &unread).valid, Validity::Unknown);
}

/// The sums of all selections of increments that a read may include.
fn sums(operations: &[Operation<'_>], read: &Operation<'_>) -> Vec<i64> {
    let adds = operations.iter().filter(|add| add.f() == "add" && add.outcome() != Outcome::Fail);
    adds.filter(|add| Some(add.call) < read.ret).fold(vec![0], |sums, add| {
        let with = sums.iter().map(|sum| sum + add.argument().as_i64().unwrap());
        let is_certain = add.outcome() == Outcome::Ok && add.ret < Some(read.call);
        with.chain(sums.iter().copied().filter(|_| !is_certain)).collect()
    })
}

/// A few concurrent operations, and a final read.
fn small_counter(random: &mut ChaCha8Rng) -> Vec<Event> {
    let (mut history, mut open, mut sum) = (HistoryBuilder::new(), Vec::new(), 0);
    let (total, mut called) = (random.random_range(1..9), 0);
    while called < total || !open.is_empty() {
        if called < total && (open.is_empty() || random.random()) {
            let delta = random.random_bool(0.7).then(|| random.random_range(-2..5));
            history = history.invoke(called, if delta.is_some() { "add" } else { "read" }, delta);
            sum += delta.unwrap_or(0);
            open.push((called, delta));
            called += 1;
            continue;
        }
        let (process, delta) = open.remove(random.random_range(0..open.len()));
        history = match random.random_range(0..10) {
            0 => history.fail(process),
            1..4 => history.info(process),
            _ => history.ok(process, delta.unwrap_or(sum - random.random_range(0..2))),
        };
    }
    history
        .read(total, sum - random.random_range(0..2))
        .edit(|event| event.via = Some("final".into()))
        .events()
}

#[test]
fn the_weaker_models_of_counters_agree_with_brute_force() {
    let mut random = ChaCha8Rng::seed_from_u64(2);
    let histories = sample(4_000);
    let mut valid = [0; 2];
    for _ in 0..histories {
        let events = small_counter(&mut random);
        let operations = pair(&events).unwrap();
        let reads = operations.iter().filter(|read| read.f() == "read" && read.outcome() == Outcome::Ok);
        let reads: Vec<_> =
            reads.map(|read| (read.result().unwrap().as_i64().unwrap(), sums(&operations, read))).collect();
        let is_bounded = reads
            .iter()
            .all(|(value, sums)| sums.iter().any(|sum| sum <= value) && sums.iter().any(|sum| sum >= value));
        let is_final = reads.last().is_some_and(|(value, sums)| sums.contains(value));
        for ((promise, holds), valid) in
            [("bounded", is_bounded), ("eventual", is_final)].into_iter().zip(&mut valid)
        {
            let expected = if holds { Validity::Valid } else { Validity::Invalid };
            assert_eq!(check("counter", promise, &events).valid, expected, "{promise}: {}", json!(events));
            *valid += u64::from(holds);
        }
    }
    eprintln!("bounded and eventual: {valid:?} of {histories} valid");
    assert!(valid.iter().all(|&valid| valid > histories / 5 && valid < histories * 4 / 5), "{valid:?}");
}
