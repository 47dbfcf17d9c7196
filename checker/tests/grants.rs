//! Locks with leases and unique ids: histories by hand, and comparisons with brute-force oracles.

mod oracle;

use growler_checker::history::{Event, EventType, History, HistoryBuilder, Number, Process};
use growler_checker::verdict::Validity;
use growler_checker::{Evaluation, Options, evaluate};
use serde_json::{Value, json};

const HELD_TWICE: &str = "lock-held-twice";
const STALE_TOKEN: &str = "stale-fencing-token";
const MS: u64 = 1_000_000;

fn evaluated(model: Option<&str>, events: &[Event]) -> Evaluation {
    let options = Options { model: model.map(str::to_owned), ..Options::default() };
    let evaluation = evaluate(&History::new(events).unwrap(), &options).unwrap();
    assert_eq!(evaluation.defects, [""; 0]);
    evaluation
}

fn names(events: &[Event]) -> Vec<String> {
    evaluated(None, events).findings().map(|finding| finding.name().to_owned()).collect()
}

/// Appends a call that takes from `at` to `at + 1` ms.
fn call(history: HistoryBuilder, client: u64, f: &str, values: (Value, Value), at: u64) -> HistoryBuilder {
    let invoked = history.invoke(client, f, values.0).edit(|event| event.time = at * MS);
    invoked.ok(client, values.1).edit(|event| event.time = (at + 1) * MS)
}

fn acquire(history: HistoryBuilder, client: u64, token: impl Into<Value>, at: u64) -> HistoryBuilder {
    call(history, client, "acquire", (json!({"lease_ms": 100}), token.into()), at)
}

fn held() -> HistoryBuilder {
    acquire(HistoryBuilder::new().on("a"), 0, 1, 10)
}

fn with_clock_fault(mut events: Vec<Event>) -> Vec<Event> {
    let mut fault = Event::new(Process::Nemesis, EventType::Info, "clock", json!({"fault": 0}));
    fault.index = events.last().map_or(0, |last| last.index + 1);
    events.push(fault);
    events
}

/// Inserts Jepsen's events for a clock fault before one position, and for its heal before another.
fn with_skew(mut events: Vec<Event>, from: usize, to: usize) -> Vec<Event> {
    for (position, f) in
        [(to, "reset-clock"), (to, "reset-clock"), (from, "bump-clock"), (from, "bump-clock")]
    {
        events.insert(position, Event::new(Process::Nemesis, EventType::Info, f, Value::Null));
    }
    events.into_iter().zip(0..).map(|(event, index)| Event { index, ..event }).collect()
}

#[test]
fn a_clock_fault_excuses_only_the_leases_that_it_overlaps() {
    for (from, to, excuses) in [(0, 0, false), (0, 1, true), (2, 2, true), (3, 4, true), (4, 4, false)] {
        let events = with_skew(acquire(held(), 1, 2, 20).events(), from, to);
        assert_eq!(names(&events).is_empty(), excuses, "{from} {to}");
    }
}

#[test]
fn a_fault_with_recorded_effects_counts_from_the_start_of_its_injection() {
    for (injection_ms, excuses) in [(1, false), (990, true)] {
        let value = json!({"fault": 0, "effects": ["moves-clocks"], "injection_ns": injection_ms * MS});
        let mut events = acquire(held(), 1, 2, 20).events();
        events.push(Event {
            index: 4,
            time: 1_000 * MS,
            ..Event::new(Process::Nemesis, EventType::Info, "warp", value)
        });
        assert_eq!(names(&events).is_empty(), excuses);
    }
}

#[test]
fn a_grant_within_another_hold_is_wrong_even_if_its_own_lease_is_over() {
    let slow = call(held(), 1, "acquire", (json!({"lease_ms": 1}), json!(2)), 20);
    assert_eq!(names(&slow.events()), [HELD_TWICE]);
}

#[test]
fn a_token_that_cannot_be_compared_is_reported() {
    for (model, lease) in [("mutex", Value::Null), ("leased-mutex", json!({"lease_ms": 100}))] {
        for (token, is_number) in
            [(json!(2.5), true), (json!("18446744073709551617N"), true), (json!("4"), false)]
        {
            let first = call(HistoryBuilder::new(), 0, "acquire", (lease.clone(), json!(5)), 10);
            let released = call(first, 0, "release", (json!(5), json!(5)), 20);
            let events = call(released, 1, "acquire", (lease.clone(), token.clone()), 30).events();

            let evaluation = evaluated(Some(model), &events);
            assert_eq!(evaluation.passes(&[]), !is_number, "{model} {token}");
            assert!(
                is_number || evaluation.notes().any(|note| note.text.contains("not checked for order: 1"))
            );
        }
    }
}

#[test]
fn a_lease_counts_from_the_invocation() {
    let evaluation = evaluated(None, &acquire(held(), 1, 2, 108).events());
    let found: Vec<_> =
        evaluation.findings().map(|found| (found.name(), &*found.anomaly.explanation)).collect();
    let sentence = "Process 0 acquired lock a with a lease of 100 ms (0.010 s to 0.011 s). Before that lease could \
        expire or its release began, process 1 acquired it too (0.108 s to 0.109 s), so both held it at once.";
    assert_eq!((&*evaluation.model, found), ("leased-mutex", vec![(HELD_TWICE, sentence)]));
    assert!(evaluated(None, &acquire(held(), 1, 2, 109).events()).passes(&[]));
}

#[test]
fn only_the_holders_release_ends_its_hold() {
    for (client, token, ends) in [
        (0, json!(1), true),
        (0, Value::Null, true),
        (2, json!(1), true),
        (2, Value::Null, false),
        (0, json!(0), false),
    ] {
        let released = call(held(), client, "release", (token.clone(), Value::Null), 20);
        assert_eq!(names(&acquire(released, 1, 2, 30).events()).is_empty(), ends, "{client} {token}");
    }
}

#[test]
fn an_indeterminate_release_may_end_a_later_hold_that_it_fits() {
    for (old, new, fits) in
        [(json!("me"), json!("me"), true), (Value::Null, Value::Null, true), (json!("a"), json!("b"), false)]
    {
        let released = acquire(HistoryBuilder::new(), 0, old.clone(), 10).invoke(0, "release", old).info(0);
        let mut events = acquire(acquire(released, 2, new, 200), 1, "other", 210).events();
        for event in &mut events {
            event.client = event.session().and_then(|process| Number::new(process % 2));
        }
        (events[2].time, events[3].time) = (20 * MS, 30 * MS);
        assert_eq!(names(&events).is_empty(), fits);
        let evaluation = evaluated(None, &events);
        assert_eq!(evaluation.notes().any(|note| note.text.contains("an earlier release")), fits);
    }
}

#[test]
fn any_fault_that_is_named_after_clocks_may_shorten_leases() {
    for (f, value, shortens) in [
        ("custom", json!({"fault": 0, "name": "jump-clocks"}), true),
        ("custom", json!({"fault": 0, "name": "failover"}), false),
        ("start-clock-skew", Value::Null, true),
        ("check-clock-offsets", Value::Null, false),
    ] {
        let mut events = with_clock_fault(acquire(held(), 1, 2, 20).events());
        let fault = events.last_mut().unwrap();
        (fault.f, fault.value) = (f.into(), value.into());
        assert_eq!(names(&events).is_empty(), shortens, "{f}");
    }
}

#[test]
fn tokens_increase_for_each_lock() {
    for token in [0, 1] {
        assert_eq!(names(&acquire(held(), 1, token, 200).events()), [STALE_TOKEN]);
        assert_eq!(names(&acquire(held().on("b"), 1, token, 20).events()), [""; 0]);
    }
}

#[test]
fn under_a_clock_fault_or_without_times_only_tokens_are_checked() {
    let without_times = |mut events: Vec<Event>| {
        events.iter_mut().for_each(|event| event.time = 0);
        events
    };
    for change in [with_clock_fault, without_times] {
        let evaluation = evaluated(None, &change(acquire(held(), 1, 2, 20).events()));
        assert!(evaluation.passes(&[]));
        assert!(evaluation.notes().any(|note| note.text.contains("only fencing tokens are checked")));
        assert_eq!(names(&change(acquire(held(), 1, 1, 20).events())), [STALE_TOKEN]);
        let unfenced = acquire(acquire(HistoryBuilder::new(), 0, (), 10), 1, (), 20).events();
        assert_eq!(names(&unfenced), [HELD_TWICE]);
        assert!(evaluated(None, &change(unfenced)).vacuity().is_some());
    }
}

#[test]
fn one_grant_or_one_id_proves_nothing() {
    assert!(evaluated(None, &held().events()).vacuity().is_some());
    let one = HistoryBuilder::new().invoke(0, "generate", ()).ok(0, 1).invoke(0, "generate", ()).info(0);
    assert!(evaluated(None, &one.events()).vacuity().is_some());
}

#[test]
fn values_that_do_not_fit_the_model_get_no_verdict() {
    let generated = |history: HistoryBuilder| history.invoke(0, "generate", ()).ok(0, ());
    for (model, history) in [
        ("mutex", acquire(held(), 1, 2, 200)),
        ("leased-mutex", call(held(), 1, "acquire", (Value::Null, json!(2)), 200)),
        ("leased-mutex", call(held(), 1, "acquire", (json!({"lease_ms": 0}), json!(2)), 200)),
        ("unique-ids", generated(generated(HistoryBuilder::new()))),
    ] {
        assert_eq!(evaluated(Some(model), &history.events()).validity(), Validity::Unknown, "{model}");
    }
}

#[test]
fn a_token_of_the_wrong_type_is_the_systems_anomaly() {
    // A fraction may be a token that growler cannot compare.
    let undecided = evaluated(None, &acquire(held(), 1, 2.5, 200).events());
    assert!(undecided.findings().next().is_none() && !undecided.passes(&[]));

    let evaluation = evaluated(None, &acquire(held(), 1, true, 200).events());
    assert_eq!(evaluation.findings().next().unwrap().name(), "phantom-value");
}

#[test]
fn all_copies_of_an_id_are_one_finding() {
    let ids = [json!(["n1", 1]), json!(1), json!("1"), json!(["n1", 1]), json!(["n1", 1])];
    let generate = |history: HistoryBuilder, id| history.invoke(0, "generate", ()).ok(0, id);
    let evaluation = evaluated(None, &ids.into_iter().fold(HistoryBuilder::new(), generate).events());
    let found: Vec<_> =
        evaluation.findings().map(|found| (found.name(), found.anomaly.ops.clone(), found.count)).collect();
    assert_eq!(found, [("duplicate-id", vec![0, 6], 2)]);
}
