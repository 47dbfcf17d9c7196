//! `api-concurrent` against an oracle that tries every order, and has its own idea of what each request does.

use growler_checker::evaluation::features_of;
use growler_checker::history::EventType;
use growler_checker::verdict::Validity;
use growler_checker::verdict::features::FeatureStatus::{Missing, Supported, Undecided};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::json;

use super::evaluated;
use super::notation::{history, operation, sequential};
use crate::oracle_scale::sample;

const HISTORIES: u64 = 1500;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Absent,
    /// The item has only its key.
    Bare,
    Holds(u32),
}

#[derive(Debug, Clone, Copy)]
enum Call {
    Get,
    Put(u32),
    Insert(u32),
    Add(u32),
    Swap(u32, u32),
    Remove,
    Delete,
}

impl Call {
    fn random(rng: &mut ChaCha8Rng) -> Self {
        let (a, b) = (rng.random_range(1..3), rng.random_range(1..3));
        let calls = [
            Self::Get,
            Self::Get,
            Self::Put(a),
            Self::Insert(a),
            Self::Add(a),
            Self::Swap(a, b),
            Self::Remove,
            Self::Delete,
        ];
        calls[rng.random_range(0..calls.len())]
    }

    fn request(self) -> String {
        match self {
            Self::Get => json!({"get": 1}),
            Self::Put(n) => json!({"put": {"sk": 1, "n": n}, "returns": "ALL_OLD"}),
            Self::Insert(n) => json!({"put": {"sk": 1, "n": n}, "syntax": "partiql"}),
            Self::Add(n) => json!({"update": 1, "do": [["add", "n", n]]}),
            Self::Swap(old, new) => json!({"update": 1, "do": [["set", "n", new]], "if": ["eq", "$n", old]}),
            Self::Remove => json!({"update": 1, "do": [["remove", "n"]]}),
            Self::Delete => json!({"delete": 1}),
        }
        .to_string()
    }

    /// The next state, and the response.
    fn apply(self, state: State) -> (State, String) {
        let item = match state {
            State::Absent => json!(null),
            State::Bare => json!({"sk": 1}),
            State::Holds(n) => json!({"sk": 1, "n": n}),
        };
        let ok = |next| (next, "ok".to_owned());
        match (self, state) {
            (Self::Get, _) => (state, json!({"Item": item}).to_string()),
            (Self::Put(n), _) => (State::Holds(n), json!({"Attributes": item}).to_string()),
            (Self::Insert(n), State::Absent) | (Self::Add(n), State::Absent | State::Bare) => {
                ok(State::Holds(n))
            }
            (Self::Insert(_), _) => (state, json!({"Error": "DuplicateItemException"}).to_string()),
            (Self::Add(n), State::Holds(old)) => ok(State::Holds(old + n)),
            (Self::Swap(old, new), State::Holds(held)) if held == old => ok(State::Holds(new)),
            (Self::Swap(..), _) => (state, "false".to_owned()),
            (Self::Delete, _) | (Self::Remove, State::Absent) => ok(State::Absent),
            (Self::Remove, _) => ok(State::Bare),
        }
    }
}

/// Invocations are at even times, and completions at odd ones.
#[derive(Debug)]
struct Op {
    call: Call,
    /// Or `fail` or `info`.
    response: String,
    start: u32,
    end: u32,
}

/// A server that sometimes responds from another state, or forgets a write.
fn random_ops(rng: &mut ChaCha8Rng) -> Vec<Op> {
    let mut state = State::Absent;
    let op = |position: u32| {
        let call = Call::random(rng);
        let strange = [State::Absent, State::Bare, State::Holds(1), State::Holds(2)][rng.random_range(0..4)];
        let (next, mut response) = call.apply(if rng.random_bool(0.2) { strange } else { state });
        match rng.random_range(0..12) {
            0 => "fail".clone_into(&mut response),
            1 => "info".clone_into(&mut response),
            2 => (state, response) = (next, "info".to_owned()),
            3 => {}
            _ => state = next,
        }
        let time = 2 * position + 4;
        Op {
            call,
            response,
            start: time - 2 * rng.random_range(0..3),
            end: time + 1 + 2 * rng.random_range(0..3),
        }
    };
    (0..6).map(op).collect()
}

/// Whether these operations have an order from this state. Indeterminate ones may come at any later time, or never.
fn has_order(left: &[&Op], state: State) -> bool {
    let due = || left.iter().filter(|op| op.response != "info");
    due().next().is_none()
        || left.iter().enumerate().any(|(at, op)| {
            let (next, response) = op.call.apply(state);
            due().all(|other| other.end > op.start)
                && (op.response == "info" || op.response == response)
                && has_order(&[&left[..at], &left[at + 1..]].concat(), next)
        })
}

#[test]
fn the_check_agrees_with_an_enumeration_of_orders() {
    let mut invalid = 0;
    let histories = sample(HISTORIES);
    for seed in 0..histories {
        let ops = random_ops(&mut ChaCha8Rng::seed_from_u64(seed));
        let mut events = Vec::new();
        for (process, op) in ops.iter().enumerate() {
            let (f, both) = operation(&format!("{} => {}", op.call.request(), op.response));
            let timed = [op.start, op.end].into_iter().zip(both);
            events.extend(timed.map(|(time, (kind, value))| (time, (process, kind, f, value))));
        }
        events.sort_by_key(|(time, _)| *time);
        let events = history(events.into_iter().map(|(_, event)| event));
        let evaluation = evaluated(&events, "api-concurrent", "linearizable");
        let possible: Vec<_> = ops.iter().filter(|op| op.response != "fail").collect();
        let expected = if has_order(&possible, State::Absent) { Validity::Valid } else { Validity::Invalid };
        assert_eq!(evaluation.validity(), expected, "seed {seed}: {ops:#?}");
        assert!(evaluation.findings().all(|finding| finding.name() == "nonlinearizable"), "seed {seed}");
        invalid += u64::from(expected == Validity::Invalid);
    }
    assert!((histories / 10..histories * 9 / 10).contains(&invalid), "{invalid}");
}

#[test]
fn an_operation_is_missing_only_after_several_rejections_and_no_success() {
    for (results, expected) in [
        ("invalid invalid invalid", Some(Missing)),
        ("invalid invalid invalid ok", Some(Supported)),
        ("fail fail invalid", Some(Undecided)),
        ("invalid fail", None),
    ] {
        let steps: Vec<_> =
            results.split(' ').map(|result| format!(r#"{{"delete": 1}} => {result}"#)).collect();
        let events = sequential(&Vec::from_iter(steps.iter().map(String::as_str)));
        let evaluation = evaluated(&events, "api-concurrent", "linearizable");

        let report = &evaluation.reports["linearizable"];
        assert_eq!(features_of(&evaluation).get("DeleteItem").copied(), expected, "{results}");
        let has_note = report.notes.iter().any(|note| note.text.starts_with("DeleteItem, which"));
        assert_eq!(has_note, matches!(expected, Some(Missing | Undecided)), "{results}");
    }
}

#[test]
fn a_foreign_error_is_a_rejection_only_if_the_server_says_that_it_lacks_the_operation() {
    for (error, expected) in [
        (json!("http-501"), Missing),
        (json!(["http-500", "this action has not been implemented"]), Missing),
        (json!("UnsupportedOperationException"), Missing),
        (json!(["http-500", "out of memory"]), Undecided),
        (json!(["http-500", "no shard for table http-501"]), Undecided),
        (json!(["http-403", "anonymous requests are not supported"]), Undecided),
        (json!(["not-connected", "Address family not supported"]), Undecided),
    ] {
        let mut events = sequential(&[r#"{"delete": 1} => fail"#; 3]);
        for event in events.iter_mut().filter(|event| event.kind == EventType::Fail) {
            event.error = Some(error.clone().into());
        }
        let evaluation = evaluated(&events, "api-concurrent", "linearizable");
        assert_eq!(features_of(&evaluation)["DeleteItem"], expected, "{error}");
    }
}
