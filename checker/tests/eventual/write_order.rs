//! A store may order writes by any rule. It is not accused for that, and its losses and divergences are still found.

use std::collections::BTreeSet;

use growler_checker::finding::Finding;
use growler_checker::history::{Event, History, HistoryBuilder};
use growler_checker::verdict::Validity;
use growler_checker::{Evaluation, Options, evaluate};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::eventual::leaderless::{Bug, Clock, Design, run};
use crate::oracle_scale::sample;

pub(crate) fn options(model: &str, promise: &str, ordered_writes: bool) -> Options {
    let mut options = Options::default();
    (options.model, options.promise) = (Some(model.to_owned()), Some(promise.to_owned()));
    options.terms.rules.ordered_writes = ordered_writes;
    options
}

pub(crate) fn evaluated(events: &[Event], options: &Options) -> Evaluation {
    evaluate(&History::new(events).unwrap(), options).unwrap()
}

pub(crate) fn names(evaluation: &Evaluation) -> BTreeSet<&str> {
    evaluation.findings().map(Finding::name).collect()
}

fn stat(evaluation: &Evaluation, check: &str, name: &str) -> u64 {
    evaluation.reports[check].stats.get(name).and_then(Value::as_u64).unwrap_or(0)
}

fn unproved(evaluation: &Evaluation, check: &str) -> u64 {
    stat(evaluation, check, "needs_ordered_writes")
}

/// Each kind of store, with its data model.
fn designs(bug: Option<Bug>) -> impl Iterator<Item = (Design, &'static str)> {
    [Clock::Wall, Clock::Lamport, Clock::Vector].into_iter().flat_map(move |clock| {
        let design = |has_sets| Design { clock, has_sets, keeps_sessions: false, bug };
        [(design(false), "register"), (design(true), "set")]
    })
}

/// A read of the current key through a node, marked as final.
pub(crate) fn final_read(history: HistoryBuilder, node: &str, value: impl Into<Value>) -> HistoryBuilder {
    let mark = |event: &mut Event| (event.via, event.node) = (Some("final".into()), Some(node.into()));
    history.invoke(9, "read", ()).edit(mark).ok(9, value)
}

/// The write of 2 follows that of 1, because its client has read a later write of another key.
fn through_other_key() -> HistoryBuilder {
    let other = HistoryBuilder::new().on("k").write(0, 1).on("l").write(0, 7).read(1, 7);
    final_read(other, "n1", 7).on("k").write(1, 2)
}

fn with_key_written_once(history: HistoryBuilder) -> HistoryBuilder {
    final_read(history.on("once").write(8, 100), "n1", 100)
}

#[test]
fn a_correct_store_passes_and_what_real_time_would_prove_is_counted() {
    for (design, model) in designs(None) {
        let mut accused = 0;
        for seed in 0..sample(600) {
            let events = run(design, seed).events;
            let evaluation = evaluated(&events, &options(model, "eventual", false));
            assert!(evaluation.passes(&[]), "{design:?}, seed {seed}: {evaluation:#?}");

            let ordered = evaluated(&events, &options(model, "eventual", true));
            for (check, name) in [("convergence", "lost-write"), ("resurrection", "resurrected")] {
                assert_eq!(
                    unproved(&evaluation, check),
                    stat(&ordered, check, name),
                    "{design:?}, seed {seed}"
                );
            }
            accused += u64::from(ordered.validity() == Validity::Invalid);
        }
        assert!(accused > sample(600) / 10, "{design:?}: real time accuses only {accused}");
    }
}

#[test]
fn a_store_that_keeps_sessions_is_causal_in_its_own_order() {
    for (design, model) in designs(None).filter(|(design, _)| !design.has_sets) {
        let (mut counted, mut found) = (0, 0);
        for seed in 0..sample(600) {
            let events = run(Design { keeps_sessions: true, ..design }, seed).events;
            let evaluation = evaluated(&events, &options(model, "causal", false));
            assert!(evaluation.passes(&[]), "{design:?}, seed {seed}: {evaluation:#?}");
            counted +=
                u64::from(unproved(&evaluation, "sessions") > 0 && unproved(&evaluation, "causal") > 0);

            let careless = evaluated(&run(design, seed).events, &options(model, "sessions", false));
            found += u64::from(careless.reports["sessions"].valid == Validity::Invalid);
        }
        assert!(counted > sample(600) / 10, "{design:?}: real time accuses only {counted}");
        assert!(found > sample(600) * 9 / 10, "{design:?}: only {found} stores without sessions are found");
    }
}

#[test]
fn a_dropped_write_is_found() {
    for (design, model) in designs(Some(Bug::DropsAWrite)) {
        for seed in 0..sample(200) {
            let evaluation = evaluated(&run(design, seed).events, &options(model, "eventual", false));
            let name = if design.has_sets { "lost-element" } else { "lost-write" };
            assert_eq!(names(&evaluation), [name].into(), "{design:?}, seed {seed}");
        }
    }
}

#[test]
fn a_replica_that_is_never_repaired_is_found() {
    for (design, model) in designs(Some(Bug::NeverRepairs)) {
        let mut diverged = 0;
        for seed in 0..sample(200) {
            let run = run(design, seed);
            let evaluation = evaluated(&run.events, &options(model, "eventual", false));
            let found = names(&evaluation);
            assert!(found.iter().all(|&name| name == "diverged"), "{design:?}, seed {seed}: {found:?}");
            assert!(!run.has_diverged || !found.is_empty(), "{design:?}, seed {seed}");
            diverged += u64::from(run.has_diverged);
        }
        assert!(diverged > sample(200) * 3 / 4, "{design:?}: {diverged}");
    }
}

#[test]
fn an_earlier_write_that_prevails_is_unknown_unless_some_key_could_prove_a_loss() {
    let deleted = HistoryBuilder::new().on("k").write(0, 1).invoke(1, "write", ()).ok_observed(1, 1);
    let overwritten = HistoryBuilder::new().on("k").write(0, 1).write(1, 2);
    for (history, name) in [(overwritten, "lost-write"), (deleted, "resurrected")] {
        let alone = final_read(history, "n1", 1);
        let check = |history: &HistoryBuilder, ordered| {
            evaluated(&history.clone().events(), &options("register", "eventual", ordered))
        };
        assert_eq!(names(&check(&alone, true)), [name].into());
        assert_eq!(check(&alone, false).validity(), Validity::Unknown, "{name}");

        let unread = alone.clone().on("once").write(8, 100);
        assert_eq!(check(&unread, false).validity(), Validity::Unknown, "{name}");

        let passed = check(&with_key_written_once(alone), false);
        assert!(passed.passes(&[]), "{name}: {passed:#?}");
        let is_counted = |text: &str| text.contains("real time: 1; ") && text.contains("--ordered-writes");
        assert!(passed.notes().any(|note| is_counted(&note.text)), "{name}: {passed:#?}");
    }
}

#[test]
fn a_stated_initial_value_is_older_than_every_write() {
    let new = HistoryBuilder::new;
    for (model, initial, history, name) in [
        ("register", json!(4), new().write(0, 1), "lost-write"),
        ("register", json!(4), new().write(0, ()), "resurrected"),
        ("set", json!([4]), new().invoke(0, "remove", 4).ok(0, 4), "resurrected"),
    ] {
        let mut options = options(model, "eventual", false);
        options.initial = Some(initial.clone());
        let evaluation = evaluated(&final_read(history, "n1", initial).events(), &options);
        assert_eq!(names(&evaluation), [name].into(), "{model}");
    }
}

#[test]
fn version_numbers_prove_that_a_delete_was_undone() {
    let numbered = |history: HistoryBuilder, number: i64| {
        history.edit(|event| event.extra_mut().version = Some(number.into()))
    };
    for (written, is_undone) in [(1, true), (3, false)] {
        let history = numbered(HistoryBuilder::new().write(0, 1), written);
        let history = numbered(history.write(1, ()), 2);
        let events = numbered(final_read(history, "n1", 1), written).events();
        let evaluation = evaluated(&events, &options("register", "eventual", false));
        assert_eq!(names(&evaluation).contains("resurrected"), is_undone);
    }
}

#[test]
fn a_read_is_too_stale_only_if_it_shows_the_initial_state_or_must_show_the_final_one() {
    let written = || HistoryBuilder::new().on("k").write(0, 1).write(1, 2);
    for (history, is_proved) in [
        (written().read(2, ()).write(3, 3), true),
        (written().read(2, 1), true),
        // With version vectors, 1 may hide 2 until 3 replaces it.
        (written().read(2, 1).write(3, 3), false),
    ] {
        let mut options = options("register", "eventual", false);
        options.terms.max_staleness = Some(std::time::Duration::from_micros(1));
        let evaluation = evaluated(&with_key_written_once(final_read(history, "n1", 2)).events(), &options);
        assert_eq!(names(&evaluation).contains("too-stale"), is_proved);
        assert_eq!(stat(&evaluation, "staleness", "too_stale"), u64::from(is_proved));
        assert!(is_proved || unproved(&evaluation, "staleness") > 0);
    }
}

#[test]
fn a_read_of_a_later_write_that_lost_is_too_stale() {
    let history = final_read(HistoryBuilder::new().on("k").write(0, 1).write(1, 2).read(2, 2), "n1", 1);
    let mut options = options("register", "eventual", false);
    options.terms.max_staleness = Some(std::time::Duration::from_micros(1));
    assert_eq!(names(&evaluated(&with_key_written_once(history).events(), &options)), ["too-stale"].into());
}

#[test]
fn the_session_guarantees_order_the_writes_of_one_client_in_the_final_state() {
    let new = || HistoryBuilder::new().on("k");
    let call = |history: HistoryBuilder, f, element: u64| history.invoke(0, f, element).ok(0, element);
    let added = || call(call(new(), "add", 1), "add", 2);
    let removed = call(added(), "remove", 1);
    let seen_and_removed = added().read(1, [1, 2]).invoke(1, "remove", 1).ok(1, 1);
    for (model, history, last, name) in [
        ("register", new().write(0, 1).write(0, 2), json!(1), "lost-write"),
        ("register", new().write(0, 1).read(1, 1).write(1, 2), json!(1), "lost-write"),
        ("register", new().write(0, 1).write(0, ()), json!(1), "resurrected"),
        ("register", new().write(0, ()).write(0, 2), json!(null), "lost-write"),
        ("register", through_other_key(), json!(1), "lost-write"),
        ("set", removed, json!([1, 2]), "resurrected"),
        ("set", seen_and_removed, json!([1, 2]), "resurrected"),
    ] {
        let history = final_read(history, "n1", last);
        let events = if model == "set" { history } else { with_key_written_once(history) }.events();
        assert!(evaluated(&events, &options(model, "eventual", false)).passes(&[]), "{events:?}");
        for promise in ["sessions", "causal"] {
            assert_eq!(
                names(&evaluated(&events, &options(model, promise, false))),
                [name].into(),
                "{events:?}"
            );
        }
    }
}

#[test]
fn a_loss_that_rests_on_a_session_cites_the_earlier_write() {
    let events = final_read(HistoryBuilder::new().on("k").write(0, 1).write(0, 2), "n1", 1).events();
    let evaluation = evaluated(&events, &options("register", "sessions", false));
    let anomaly = &evaluation.reports["convergence"].findings[0].anomaly;
    assert_eq!(anomaly.ops, [0, 2, 4]);
    assert!(anomaly.explanation.contains("session guarantees"), "{}", anomaly.explanation);
}

#[test]
fn a_chain_of_sessions_proves_a_stale_read() {
    let new = || HistoryBuilder::new().on("k");
    for (history, name) in [
        (
            new().write(0, 1).write(0, 2).write(1, 3).read(2, 2).read(2, 3).read(2, 1),
            "monotonic-reads-violated",
        ),
        (new().write(0, 1).write(0, ()).write(0, 2).read(0, ()), "read-your-writes-violated"),
        (through_other_key().read(2, 2).read(2, 1), "monotonic-reads-violated"),
    ] {
        let evaluation = evaluated(&history.events(), &options("register", "sessions", false));
        assert!(names(&evaluation).contains(name), "{name}: {evaluation:#?}");
    }
}

#[test]
fn a_key_with_an_initial_value_may_be_written_once() {
    let history = final_read(HistoryBuilder::new().on("k").write(0, 1).write(1, 2), "n1", 1);
    let mut options = options("register", "eventual", false);
    options.initial = Some(json!(0));
    assert!(evaluated(&with_key_written_once(history).events(), &options).passes(&[]));
}

/// Whether the values from 1 to `count` have an order in which no client's sequence goes back. 0 is the absent item.
fn has_order(sequences: &[Vec<usize>], count: usize, order: &mut Vec<usize>) -> bool {
    if order.len() == count + 1 {
        let rank = |value: &usize| order.iter().position(|other| other == value);
        return sequences.iter().all(|sequence| sequence.iter().map(rank).is_sorted());
    }
    (1..=count).any(|value| {
        if order.contains(&value) {
            return false;
        }
        order.push(value);
        let is_found = has_order(sequences, count, order);
        order.pop();
        is_found
    })
}

#[test]
fn a_session_guarantee_is_broken_only_if_no_order_of_the_writes_explains_the_reads() {
    let (mut impossible, mut found) = (0, 0);
    for seed in 0..sample(6_000) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let (mut history, mut written) = (HistoryBuilder::new(), 0);
        let mut sequences = vec![Vec::new(); 3];
        for _ in 0..7 {
            let client = rng.random_range(0..sequences.len());
            let writes = written < 4 && rng.random();
            written += usize::from(writes);
            let value = if writes { written } else { rng.random_range(0..=written) };
            sequences[client].push(value);
            let (client, value) = (client as u64, json!((value > 0).then_some(value)));
            history = if writes { history.write(client, value) } else { history.read(client, value) };
        }

        let evaluation = evaluated(&history.events(), &options("register", "causal", false));
        let is_possible = has_order(&sequences, written, &mut vec![0]);
        for check in ["sessions", "causal"] {
            // Without a key that could prove a loss, whatever is only counted makes the result unknown.
            let wrong = if is_possible { Validity::Invalid } else { Validity::Valid };
            assert_ne!(evaluation.reports[check].valid, wrong, "seed {seed}: {check}: {sequences:?}");
        }
        impossible += u64::from(!is_possible);
        found += u64::from(evaluation.reports["sessions"].valid == Validity::Invalid);
    }
    assert!(found * 10 > impossible * 8 && impossible > sample(600), "{found} of {impossible}");
}
