//! What a run's final reads must show under consistency models without real time, and which reads can show a loss.

use std::time::Duration;

use growler_checker::durability::{Durability, FinalPhase};
use growler_checker::finding::Finding;
use growler_checker::history::{Event, History};
use growler_checker::verdict::{Budget, Validity};
use growler_checker::{Options, evaluate};
use itertools::Itertools;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::support::CheckEvents;

const SECOND: u64 = 1_000_000_000;
/// When the final reads begin, and when their deadline is.
const FINAL: u64 = 100;
const DEADLINE: u64 = 110;

/// A history of operations that do not overlap.
#[derive(Default, Clone)]
struct Story(Vec<Value>);

impl Story {
    fn op(mut self, second: u64, node: &str, f: &str, outcome: &str, value: &Value) -> Self {
        let argument = match value.as_array().filter(|_| f == "txn") {
            Some(steps) => {
                steps.iter().map(|s| if s[0] == "r" { json!(["r", s[1], null]) } else { s.clone() }).collect()
            }
            None if f == "read" => Value::Null,
            None => value.clone(),
        };
        let client = if node == "n1" { 1 } else { 2 };
        let process = self.0.len();
        for (kind, value) in
            [("invoke", &argument), (outcome, if outcome == "ok" { value } else { &argument })]
        {
            let time = second * SECOND + self.0.len() as u64;
            self.0.push(json!({"process": process, "client": client, "type": kind, "f": f, "value": value, "node": node, "time": time}));
        }
        self
    }

    fn ok(self, second: u64, node: &str, f: &str, value: &Value) -> Self {
        self.op(second, node, f, "ok", value)
    }

    fn fault(mut self, second: u64, f: &str) -> Self {
        self.0.push(
            json!({"process": "nemesis", "type": "info", "f": f, "value": null, "time": second * SECOND}),
        );
        self
    }

    fn events(&self) -> Vec<Event> {
        let mut events: Vec<Event> =
            self.0.iter().map(|event| serde_json::from_str(&event.to_string()).unwrap()).collect();
        events.iter_mut().zip(0..).for_each(|(event, index)| event.index = index);
        events
    }

    /// For each lost write, the second of the read that shows the loss.
    fn seconds_of_losses(&self, model: &str) -> Vec<u64> {
        let phase = FinalPhase { from_ns: FINAL * SECOND, wait: Duration::ZERO, is_bound: true };
        let events = self.events();
        let report =
            Durability::of(model, "serializable", phase).unwrap().report(&events, &Budget::default());
        let seconds = report.findings.iter().flat_map(Finding::origins).flat_map(|origin| {
            std::iter::repeat_n(events[origin.shown as usize].time / SECOND, origin.elements as usize)
        });
        seconds.collect()
    }

    /// The name of the first anomaly, `unknown` or `valid`.
    fn outcome(&self, model: &str, promise: &str, is_bound: bool) -> String {
        let phase =
            FinalPhase { from_ns: FINAL * SECOND, wait: Duration::from_secs(DEADLINE - FINAL), is_bound };
        let events = self.events();
        let check = Durability::of(model, promise, phase).unwrap();
        let result = check.report(&events, &Budget::default());
        match result.valid {
            Validity::Invalid => result.findings[0].anomaly.kind.clone(),
            Validity::Unknown => "unknown".to_owned(),
            Validity::Valid => "valid".to_owned(),
        }
    }
}

fn append(element: u64) -> Value {
    json!([["append", "x", element]])
}

fn read_of(value: &Value) -> Value {
    json!([["r", "x", value]])
}

fn transfer(amount: i64) -> Value {
    json!({"from": "a", "to": "b", "amount": amount})
}

fn balances(moved: i64) -> Value {
    json!({"a": 100 - moved, "b": 100 + moved})
}

fn bank() -> Story {
    let open =
        |story: Story, account| story.ok(0, "n1", "open", &json!({"account": account, "balance": 100}));
    ["a", "b"].into_iter().fold(Story::default(), open)
}

#[test]
fn a_gap_is_a_violation_only_if_lag_cannot_explain_it_or_the_user_set_the_deadline() {
    let lists = Story::default().ok(1, "n1", "txn", &append(1)).ok(2, "n1", "txn", &append(2));
    let bank = bank().ok(1, "n1", "transfer", &transfer(5)).ok(2, "n1", "transfer", &transfer(-2));
    // Each has the current state, an old one, and one that lacks only the first write.
    let models = [
        ("list-append", lists, "txn", [json!([1, 2]), json!([1]), json!([2])].map(|list| read_of(&list))),
        ("bank", bank, "read", [3, 5, -2].map(balances)),
    ];
    let (current, old, bypassed) = (0, 1, 2);
    // The states of n1 and n2, when they are read, and the outcomes without and with a deadline of the user's.
    let table = [
        ([current, current], FINAL, "valid", "valid"),
        ([current, old], DEADLINE, "unknown", "diverged"),
        ([current, bypassed], DEADLINE, "unknown", "diverged"),
        ([old, old], DEADLINE, "unknown", "lost-write"),
        ([bypassed, bypassed], DEADLINE, "lost-write", "lost-write"),
        ([bypassed, bypassed], DEADLINE - 1, "unknown", "unknown"),
    ];

    for (model, writes, f, states) in models {
        for ([n1, n2], second, by_default, if_bound) in table {
            // An earlier read does not count, however wrong it is.
            let story = writes.clone().ok(FINAL, "n2", f, &states[bypassed]);
            let story = story.ok(second, "n1", f, &states[n1]).ok(second, "n2", f, &states[n2]);
            let outcomes = [false, true].map(|is_bound| story.outcome(model, "serializable", is_bound));
            assert_eq!(outcomes, [by_default, if_bound], "{model}: {n1} and {n2} at {second}");
        }
    }
}

#[test]
fn an_abbreviated_list_must_be_long_enough() {
    let writes = Story::default().ok(1, "n1", "txn", &append(1)).ok(2, "n1", "txn", &append(2));
    for (length, outcome) in [(2, "valid"), (1, "lost-write")] {
        let story =
            writes.clone().ok(DEADLINE, "n1", "txn", &read_of(&json!({"length": length, "last": [2]})));
        assert_eq!(story.outcome("list-append", "serializable", true), outcome);
    }
}

#[test]
fn each_lost_append_shows_at_the_first_read_that_does_not_just_lag() {
    let whole: fn(&[u64]) -> Value = |list| json!(list);
    let abbreviated: fn(&[u64]) -> Value =
        |list| json!({"length": list.len(), "last": &list[list.len().saturating_sub(1)..]});

    // Each second has an append and a read, and a fault precedes the third, which may use another node. The last list is the final one.
    type Row<'a> = (&'a str, [&'a [u64]; 4], &'a str, &'a [u64]);
    let rows: [Row<'_>; 8] = [
        ("the reads may only lag", [&[1], &[1], &[1], &[]], "n1", &[DEADLINE; 3]),
        ("a later append shows", [&[1], &[1], &[1, 3], &[1, 3]], "n1", &[3]),
        ("another node may get them in any order", [&[1], &[1, 2], &[3], &[]], "n2", &[DEADLINE; 3]),
        ("the list shrinks in a fault", [&[1], &[1, 2], &[], &[]], "n1", &[3; 3]),
        ("it shrinks without one", [&[1], &[], &[], &[]], "n1", &[DEADLINE; 3]),
        ("another node may lag", [&[1], &[1, 2], &[], &[]], "n2", &[DEADLINE; 3]),
        ("a later read has all", [&[1], &[2], &[1, 2, 3], &[]], "n1", &[DEADLINE; 3]),
        ("two losses", [&[], &[2], &[2, 3], &[2]], "n1", &[2, DEADLINE]),
    ];
    for ((what, lists, node, expected), shown) in rows.into_iter().cartesian_product([whole, abbreviated]) {
        let second = |story: Story, nth: u64, node: &str| {
            let read = read_of(&shown(lists[nth as usize - 1]));
            story.ok(nth, node, "txn", &append(nth)).ok(nth, node, "txn", &read)
        };
        let story = second(second(Story::default(), 1, "n1"), 2, "n1").fault(3, "kill").fault(3, "start");
        let story = second(story, 3, node).ok(DEADLINE, "n1", "txn", &read_of(&shown(lists[3])));
        assert_eq!(story.seconds_of_losses("list-append"), expected, "{what}");
    }
}

#[test]
fn a_transaction_that_reads_and_then_appends_shows_only_the_earlier_loss() {
    let both = |list: &[u64], element: u64| json!([["r", "x", list], ["append", "x", element]]);
    let story = Story::default().ok(1, "n1", "txn", &both(&[], 1)).ok(2, "n1", "txn", &both(&[1], 2));
    let story = story.fault(3, "kill").fault(3, "start").ok(3, "n1", "txn", &both(&[], 3));
    let story = story.ok(DEADLINE, "n1", "txn", &read_of(&json!([])));
    assert_eq!(story.seconds_of_losses("list-append"), [3, 3, DEADLINE]);
}

#[test]
fn each_lost_write_of_a_register_shows_at_the_read_that_goes_back_for_good() {
    let write = |old: Option<u64>, new: u64| json!([["r", "x", old], ["w", "x", new]]);
    let read = |value: Option<u64>| read_of(&json!(value));
    // A write that timed out is not among the lost ones, and hides none.
    let written = Story::default().op(1, "n1", "txn", "info", &write(None, 9));
    let written = written.ok(1, "n1", "txn", &write(None, 1)).ok(1, "n1", "txn", &write(Some(1), 2));
    let written = written.ok(1, "n1", "txn", &read(Some(2))).ok(2, "n1", "txn", &write(Some(2), 3));
    let written = written.ok(2, "n1", "txn", &json!([["r", "x", 3], ["w", "y", 1]]));
    let written = written.fault(3, "kill").fault(3, "start");

    // After the fault there is a transaction in each second. The final read follows.
    type Row<'a> = (&'a str, &'a [Value], &'a str, Option<u64>, &'a [u64]);
    let rows: [Row<'_>; 9] = [
        ("only the final read shows it", &[], "n1", None, &[DEADLINE; 3]),
        ("the fault empties the register", &[read(None)], "n1", None, &[3; 3]),
        ("it undoes two writes", &[read(Some(1))], "n1", Some(1), &[3; 2]),
        ("the first is lost later", &[read(Some(1))], "n1", None, &[3, 3, DEADLINE]),
        ("a write sees that", &[write(None, 4)], "n1", None, &[3, 3, 3, DEADLINE]),
        ("reads may lag behind what a write saw", &[read(Some(2))], "n1", None, &[DEADLINE; 3]),
        ("another node may lag", &[read(None)], "n2", None, &[DEADLINE; 3]),
        ("the node catches up", &[read(None), read(Some(3))], "n1", None, &[DEADLINE; 3]),
        ("a later write hides the loss", &[write(None, 4), read(Some(4))], "n1", None, &[DEADLINE; 4]),
    ];
    for (what, later, node, last, expected) in rows {
        let story =
            (3..).zip(later).fold(written.clone(), |story, (second, txn)| story.ok(second, node, "txn", txn));
        let story = story.ok(DEADLINE, "n1", "txn", &read(last));
        assert_eq!(story.seconds_of_losses("rw-register"), expected, "{what}");
    }
}

#[test]
fn a_register_may_end_with_any_write_that_nothing_had_to_follow() {
    let write = |story: Story, node, value: Value| story.ok(1, node, "write", &value);
    let first = || write(Story::default(), "n1", json!(1));
    for (story, last, outcome) in [
        (first(), Value::Null, "lost-write"),
        (write(first(), "n2", Value::Null), Value::Null, "valid"),
        (write(first(), "n2", json!(2)), json!(1), "valid"),
        (write(first(), "n1", json!(2)), json!(1), "lost-write"),
        (write(first().ok(1, "n2", "read", &json!(1)), "n2", json!(2)), json!(1), "lost-write"),
        (first().ok(1, "n2", "cas", &json!([1, 2])), json!(1), "lost-write"),
        (first().op(1, "n1", "write", "info", &json!(2)), json!(1), "valid"),
    ] {
        let story = story.ok(DEADLINE, "n1", "read", &last);
        assert_eq!(story.outcome("cas-register", "sequential", true), outcome, "{:?}", story.0);
    }
}

/// One write of a random history. `read` is what a transaction on a register saw first.
struct Write {
    number: i64,
    outcome: &'static str,
    read: Option<i64>,
}

/// Whether the acknowledged writes and some of the indeterminate ones have an order that `explains` accepts.
fn has_order(writes: &[Write], explains: impl Fn(&[&Write]) -> bool) -> bool {
    let subsets = writes.iter().filter(|write| write.outcome == "info").powerset();
    subsets.into_iter().any(|mut applied| {
        applied.extend(writes.iter().filter(|write| write.outcome == "ok"));
        applied.iter().copied().permutations(applied.len()).any(|order| explains(&order))
    })
}

/// The server drops some acknowledged writes. The oracle looks for a serial order that ends with the final read.
#[test]
fn the_check_agrees_with_a_search_for_an_order() {
    let mut outcomes = [0; 2];
    for seed in 0..1_500 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let (mut writes, mut applied) = (Vec::new(), Vec::<i64>::new());
        for number in [1, 2, 4, 8] {
            let outcome = ["ok", "ok", "ok", "info", "fail"][rng.random_range(0..5)];
            writes.push(Write { number, outcome, read: applied.last().copied() });
            applied.extend((outcome != "fail" && rng.random_bool(0.8)).then_some(number));
        }
        let is_certain = writes.iter().all(|write| write.outcome != "info");
        let story = |first: Story, f, value: &dyn Fn(&Write) -> Value| {
            writes.iter().fold(first, |story, write| story.op(1, "n1", f, write.outcome, &value(write)))
        };
        let is_valid = |story: Story, model, f, last: Value| {
            story.ok(DEADLINE, "n1", f, &last).outcome(model, "serializable", true) == "valid"
        };

        let lists = story(Story::default(), "txn", &|write| json!([["append", "x", write.number]]));
        let expected =
            has_order(&writes, |order| order.iter().map(|write| write.number).eq(applied.iter().copied()));
        assert_eq!(is_valid(lists, "list-append", "txn", read_of(&json!(applied))), expected, "seed {seed}");
        outcomes[usize::from(expected)] += 1;

        // An indeterminate write can hide a lost one from the other two checks, but never causes a finding.
        let moved = applied.iter().sum();
        let found = is_valid(
            story(bank(), "transfer", &|write| transfer(write.number)),
            "bank",
            "read",
            balances(moved),
        );
        assert!(found == expected || (found && !is_certain), "seed {seed}");

        let is_chain = |order: &[&Write]| {
            let before = std::iter::once(None).chain(order.iter().map(|write| Some(write.number)));
            order.iter().zip(before).all(|(write, before)| write.outcome != "ok" || write.read == before)
        };
        let last = applied.last().copied();
        let expected =
            has_order(&writes, |order| is_chain(order) && order.last().map(|write| write.number) == last);
        let registers = story(Story::default(), "txn", &|write| {
            json!([["r", "x", write.read], ["w", "x", write.number]])
        });
        let found = is_valid(registers, "rw-register", "txn", read_of(&json!(last)));
        // A history without any order is left to the check `isolation`.
        assert!(
            found == expected || (found && (!is_certain || !has_order(&writes, is_chain))),
            "seed {seed}"
        );
    }
    assert!(outcomes.iter().all(|count| *count > 300), "{outcomes:?}");
}

/// Each subset of a bank's writes is the state of n2, long after them. The oracle accepts a state that some order of the writes
/// begins with, and takes one that their real order begins with for lag.
#[test]
fn a_late_read_that_lacks_an_account_is_a_violation_only_if_lag_cannot_explain_it() {
    const ACCOUNTS: [&str; 3] = ["a", "b", "c"];
    // The last write moves 5 from `a` to `b`.
    let state = |applied: &[usize]| -> Value {
        let moved = if applied.contains(&3) { [-5, 5, 0] } else { [0; 3] };
        (0..3).map(|at| (ACCOUNTS[at], applied.contains(&at).then_some(100 + moved[at]))).collect()
    };
    let open =
        |story: Story, account| story.ok(1, "n1", "open", &json!({"account": account, "balance": 100}));
    let writes = ACCOUNTS.into_iter().fold(Story::default(), open).ok(2, "n1", "transfer", &transfer(5));
    let current = state(&[0, 1, 2, 3]);

    for promise in ["serializable", "snapshot-isolation", "strong-session-serializable", "conservation"] {
        let outcome = |story: &Story| {
            let options = Options { promise: Some(promise.to_owned()), ..Options::default() };
            let evaluation = evaluate(&History::new(&story.events()).unwrap(), &options).unwrap();
            assert!(evaluation.findings().all(|finding| finding.name() == "nil-balance"), "{evaluation:#?}");
            evaluation.validity()
        };

        for applied in (0..4).powerset().filter(|applied| (0..3).any(|at| !applied.contains(&at))) {
            let (label, old) = (format!("{promise}: {applied:?}"), state(&applied));
            let has_order = !applied.contains(&3) || applied.starts_with(&[0, 1]);
            let is_lag = applied.iter().copied().eq(0..applied.len());
            // Without either of its accounts, the transfer leaves no trace.
            if applied.contains(&3) && applied[0] >= 2 {
                continue;
            }
            let late = writes.clone().ok(FINAL, "n2", "read", &old);

            let repaired = outcome(&late.clone().ok(DEADLINE, "n2", "read", &current));
            assert_eq!(repaired == Validity::Invalid, !has_order, "{label}");
            assert!(!is_lag || repaired == Validity::Valid, "{label}");

            let frozen = late.ok(DEADLINE, "n2", "read", &old);
            let of_one_node = frozen.clone().ok(DEADLINE, "n1", "read", &current);
            let expected = |is_lost| if is_lost { Validity::Invalid } else { Validity::Unknown };
            assert_eq!(outcome(&frozen), expected(!is_lag), "{label}");
            assert_eq!(outcome(&of_one_node), expected(!has_order), "{label}");
            assert_eq!(frozen.outcome("bank", promise, true), "lost-write", "{label}");
            assert_eq!(of_one_node.outcome("bank", promise, true), "diverged", "{label}");
        }
    }
}

#[test]
fn only_a_model_without_real_time_needs_the_check() {
    for (model, promise, is_needed) in [
        ("list-append", "serializable", true),
        ("rw-register", "causal", true),
        ("bank", "conservation", true),
        ("register", "sequential", true),
        ("list-append", "strict-serializable", false),
        ("bank", "dynamodb-region", false),
        ("register", "causal", false),
        ("counter", "bounded", false),
    ] {
        assert_eq!(Durability::is_needed(model, promise), is_needed, "{model} under {promise}");
    }
}

#[test]
fn a_read_that_a_fault_may_have_cut_off_proves_no_loss() {
    let same = |f, [one, two]: [Value; 2], read, states| {
        (Story::default().ok(1, "n1", f, &one), f, two, read, states)
    };
    let numbers = || [json!(1), json!(2)];
    let lists = || [json!([1]), json!([1, 2])];
    let write = |old: Value, new| json!([["r", "x", old], ["w", "x", new]]);
    let models = [
        ("register", same("write", numbers(), "read", numbers())),
        ("cas-register", same("cas", [json!([null, 1]), json!([1, 2])], "read", numbers())),
        ("counter", same("add", numbers(), "read", [json!(1), json!(3)])),
        ("set", same("add", numbers(), "read", lists())),
        ("list-append", same("txn", [1, 2].map(append), "txn", lists().map(|list| read_of(&list)))),
        (
            "rw-register",
            same("txn", [write(Value::Null, 1), write(json!(1), 2)], "txn", numbers().map(|n| read_of(&n))),
        ),
        (
            "bank",
            (
                bank().ok(1, "n1", "transfer", &transfer(1)),
                "transfer",
                transfer(2),
                "read",
                [1, 3].map(balances),
            ),
        ),
    ];

    for (model, (first, f, second, read, [old, new])) in models {
        // The reads through n2 are at 12 s and 18 s.
        for (heal, is_marked, is_lost) in
            [(20, false, false), (15, false, false), (4, false, true), (15, true, true)]
        {
            let story =
                first.clone().fault(2, "start-partition").ok(3, "n1", f, &second).ok(3, "n1", read, &new);
            let mut story =
                story.ok(12, "n2", read, &old).ok(18, "n2", read, &old).fault(heal, "stop-partition");
            story.0.sort_by_key(|event| event["time"].as_u64());
            for event in
                story.0.iter_mut().filter(|event| is_marked && event["time"].as_u64() >= Some(18 * SECOND))
            {
                event["via"] = json!("final");
            }

            let events = story.events();
            let options = Options {
                model: Some(model.to_owned()),
                promise: (model == "set").then(|| "linearizable".to_owned()),
                ..Options::default()
            };
            let evaluation = evaluate(&History::new(&events).unwrap(), &options).unwrap();

            let names: Vec<_> = evaluation.findings().map(Finding::name).collect();
            assert_eq!(
                names.iter().any(|name| *name != "stale-read"),
                is_lost,
                "{model}, heal at {heal}: {names:?}"
            );
            assert!(!names.is_empty() && !evaluation.passes(&["stale-read"]), "{model}, heal at {heal}");
        }
    }
}

#[test]
fn a_kill_of_another_node_excuses_no_loss_on_the_node_that_took_the_write() {
    for (killed, reader, name) in
        [("n3", "n1", "lost-write"), ("n1", "n1", "stale-read"), ("n1", "n2", "stale-read")]
    {
        let writes = Story::default().ok(1, "n1", "write", &json!(1)).ok(2, "n1", "write", &json!(2));
        let mut story = writes.ok(3, "n1", "read", &json!(2)).fault(10, "kill").fault(11, "start");
        story.0.iter_mut().rev().take(2).for_each(|fault| fault["value"] = json!([killed]));
        let events = story.ok(13, reader, "read", &json!(1)).ok(15, reader, "read", &json!(1)).events();

        let evaluation = evaluate(&History::new(&events).unwrap(), &Options::default()).unwrap();
        assert_eq!(evaluation.findings().next().unwrap().name(), name, "{killed} and {reader}");
    }
}
