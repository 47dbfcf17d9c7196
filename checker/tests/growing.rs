//! What is certain while a history grows, against the check of the whole history.

use std::collections::BTreeSet;

use growler_checker::evaluation::batches::growing::{Growing, Subject};
use growler_checker::finding::Finding;
use growler_checker::history::{Event, History, HistoryBuilder};
use growler_checker::verdict::Validity;
use growler_checker::{Options, checks_for, evaluate};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::json;

use crate::isolation::random_history;
use crate::oracle::{history, profiles, random};
use crate::oracle_scale::{required, sample};

fn subject<'a>(model: &'a str, promise: &'a str, allow: &'a [String]) -> Subject<'a> {
    Subject { model, promise, allow, moves_clocks: false, has_checkpoints: false }
}

fn growing(subject: Subject<'_>, bytes_max: u64) -> Growing {
    Growing::new(subject, checks_for(subject.model, subject.promise).unwrap(), bytes_max)
}

/// The first violation, if the history is checked after each event.
fn first_certain(history: &mut Growing, events: &[Event]) -> Option<Finding> {
    events.iter().find_map(|event| {
        history.push(event.clone());
        history.certain_violation()
    })
}

fn stops_for(model: &str, promise: &str, allow: &[&str], history: HistoryBuilder) -> Option<String> {
    let allow: Vec<String> = allow.iter().map(|&name| name.to_owned()).collect();
    let found = first_certain(&mut growing(subject(model, promise, &allow), u64::MAX), &history.events());
    found.map(|finding| finding.name().to_owned())
}

/// How many histories were invalid, and in how many a violation was certain early.
#[derive(Debug, Default)]
struct Counts {
    invalid: u64,
    stopped: u64,
}

/// Allows every name that the whole history has in the end, so that any stop is a false alarm.
fn compare(model: &str, promise: &str, events: &[Event], counts: &mut Counts) {
    let mut options = Options::default();
    (options.model, options.promise) = (Some(model.into()), Some(promise.into()));
    let whole = evaluate(&History::new(events).unwrap(), &options).unwrap();
    let is_invalid = whole.validity() == Validity::Invalid;
    if !is_invalid
        && whole.reports.values().any(|report| report.valid == Validity::Unknown && promise != "causal")
    {
        return;
    }

    let names: BTreeSet<String> = whole.findings().map(|finding| finding.name().to_owned()).collect();
    let names = Vec::from_iter(names);
    let early = first_certain(&mut growing(subject(model, promise, &names), u64::MAX), events);
    let lines =
        || events.iter().map(|event| serde_json::to_string(event).unwrap() + "\n").collect::<String>();
    assert!(early.is_none(), "{promise}: {early:#?}, but in the end {names:?}\n{}", lines());

    if is_invalid {
        counts.invalid += 1;
        let early = first_certain(&mut growing(subject(model, promise, &[]), u64::MAX), events);
        counts.stopped += u64::from(early.is_some());
    }
}

#[test]
fn a_register_never_stops_for_what_is_explained_or_allowed_in_the_end() {
    let mut counts: [Counts; 3] = Default::default();
    for seed in 0..sample(1_200) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let profile = profiles::draw(rng);
        // A workload writes each value once.
        if profile.values != 0 {
            continue;
        }
        let size = rng.random_range(2..16);
        let events = history::events(&random::history(rng, profile, size));
        for (promise, counts) in ["linearizable", "sequential", "causal"].into_iter().zip(&mut counts) {
            compare("cas-register", promise, &events, counts);
        }
    }
    let [linearizable, sequential, causal] = &counts;
    assert!(
        linearizable.invalid > required(100) && linearizable.stopped == linearizable.invalid,
        "{counts:?}"
    );
    assert!(sequential.stopped > required(20) && causal.stopped > required(20), "{counts:?}");
}

#[test]
fn transactions_never_stop_for_what_is_explained_or_allowed_in_the_end() {
    let mut counts = Counts::default();
    for seed in 0..sample(500) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (model, write) = [("list-append", "append"), ("rw-register", "w")][rng.random_range(0..2)];
        let (asks, size) = (rng.random_bool(0.3), rng.random_range(3..12));
        let events = random_history(rng, write, asks, size);
        for level in ["serializable", "strict-serializable", "dynamodb-region"] {
            compare(model, level, &events, &mut counts);
        }
    }
    assert!(counts.invalid > required(200) && counts.stopped * 10 > counts.invalid * 9, "{counts:?}");
}

#[test]
fn what_stops_a_run_depends_on_the_model_and_on_what_is_allowed() {
    let written = || HistoryBuilder::new().write(0, 1).write(0, 2);
    let stale = || written().read(1, 1).read(1, 1);
    let own_stale = || written().read(0, 1);
    let forked = || HistoryBuilder::new().write(0, 1).cas(0, 1, 2).cas(1, 1, 3);
    let refused = || written().invoke(1, "cas", [8, 9]).condition_failed(1);
    let invented = || written().read(1, 7);
    let table: [(_, &[_], _, _); 14] = [
        ("linearizable", &[], stale(), Some("stale-read")),
        ("linearizable", &["stale-read"], stale(), None),
        ("linearizable", &["lost-write"], stale(), None),
        ("linearizable", &["wrong-count", "unavailable"], stale(), Some("stale-read")),
        ("linearizable", &["stale-read"], forked(), Some("lost-update")),
        ("linearizable", &["lost-write"], forked(), None),
        ("linearizable", &["lost-write"], invented(), Some("phantom-value")),
        ("linearizable", &["future-read"], invented(), None),
        ("eventual", &[], stale(), None),
        ("eventual", &[], invented(), Some("phantom-value")),
        ("sequential", &[], stale(), None),
        ("sequential", &[], own_stale(), Some("read-your-writes-violated")),
        ("sequential", &[], refused().read(0, 1), Some("read-your-writes-violated")),
        // A delete that comes later may be ordered before the read.
        ("sequential", &[], written().read(0, ()), None),
    ];
    for (row, (promise, allow, history, expected)) in table.into_iter().enumerate() {
        assert_eq!(stops_for("cas-register", promise, allow, history).as_deref(), expected, "row {row}");
    }
}

#[test]
fn two_holders_of_a_lease_are_not_certain_if_clocks_may_move() {
    let acquire = |history: HistoryBuilder, process| {
        history.invoke(process, "acquire", json!({"lease_ms": 1000})).ok(process, process + 1)
    };
    let events = acquire(acquire(HistoryBuilder::new(), 0), 1).events();
    for moves_clocks in [false, true] {
        let subject = Subject { moves_clocks, ..subject("leased-mutex", "linearizable", &[]) };
        assert_eq!(first_certain(&mut growing(subject, u64::MAX), &events).is_none(), moves_clocks);
        assert_eq!(subject.limit(&["leases"]).is_some(), moves_clocks);
    }
}

#[test]
fn forgotten_keys_raise_no_alarm_and_the_others_are_still_checked() {
    let mut history = growing(subject("register", "linearizable", &[]), 20_000);
    let retired =
        (0..200_i64).fold(HistoryBuilder::new(), |history, key| history.on(key).write(0, key).read(0, key));
    let events = retired.on(0).read(0, 0).on("new").write(0, 1).write(0, 2).read(0, 1).events();
    let (retired, rest) = events.split_at(800);
    assert!(first_certain(&mut history, retired).is_none() && !history.has_missed());

    let found = first_certain(&mut history, rest).unwrap();
    assert_eq!((found.anomaly.key, history.has_missed()), (Some("new".into()), true));
}

#[test]
fn a_transaction_that_joins_a_forgotten_key_raises_no_alarm() {
    let txn = |history: HistoryBuilder, steps: serde_json::Value| {
        history.invoke(0, "txn", steps.clone()).ok(0, steps)
    };
    let retired = (0..200).fold(HistoryBuilder::new(), |history, key| txn(history, json!([["w", key, 1]])));
    let joined = txn(retired, json!([["r", 199, 1], ["r", 0, 1], ["w", 199, 2]]));
    let events = txn(joined, json!([["r", 199, 2]])).events();
    let mut history = growing(subject("rw-register", "strict-serializable", &[]), 20_000);
    assert!(first_certain(&mut history, &events).is_none() && history.has_missed());
}

#[test]
fn the_limit_says_what_cannot_stop_a_run() {
    let limit = |model, promise, allow: &[&str]| {
        let allow: Vec<String> = allow.iter().map(|&name| name.to_owned()).collect();
        let checks: Vec<_> = checks_for(model, promise).unwrap().iter().map(|check| check.name()).collect();
        subject(model, promise, &allow).limit(&checks).unwrap_or_default()
    };
    assert_eq!(limit("register", "linearizable", &["unavailable"]), "");
    assert_eq!(limit("stream", "dynamodb-region", &["stale-read"]), "");
    assert_eq!(limit("bank", "serializable", &[]), "only the end of the run decides `transfers`");
    assert!(limit("register", "linearizable", &["stale-read"]).starts_with("a missed write does not stop"));
    assert!(limit("register", "linearizable", &["nonlinearizable"]).contains("so none stops the run"));
}
