//! A known anomaly that has become far more frequent fails a gate, from the history to the verdict.

use std::time::Duration;

use growler_checker::durability::{Durability, FinalPhase};
use growler_checker::evaluation::{self, Options, evaluate};
use growler_checker::history::{Event, History, HistoryBuilder};
use growler_plan::{FaultEntry, Plan};
use growler_results::history::long::Operations;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::lossy_server::{LOAD_NS, LossyServer};
use super::*;

fn checked(model: &str, promise: &str, events: &[Event], faults: Vec<FaultEntry>) -> Run {
    checked_with(&options(model, promise), None, events, faults)
}

fn options(model: &str, promise: &str) -> Options {
    Options { model: Some(model.to_owned()), promise: Some(promise.to_owned()), ..Options::default() }
}

fn checked_with(
    options: &Options,
    final_reads_ns: Option<u64>,
    events: &[Event],
    faults: Vec<FaultEntry>,
) -> Run {
    let history = History::new(events).unwrap();
    dated(evaluate(&history, options).unwrap(), &history, final_reads_ns, faults)
}

fn dated(
    evaluation: Evaluation,
    history: &History<'_>,
    final_reads_ns: Option<u64>,
    faults: Vec<FaultEntry>,
) -> Run {
    let plan = Plan { faults, ..Plan::default() };
    let occurrences =
        Occurrences::of(&evaluation, Operations::Short(history.operations()), &plan, final_reads_ns);
    Run { evaluation, occurrences, ..Run::default() }
}

fn final_read(history: HistoryBuilder, key: &str, value: serde_json::Value) -> HistoryBuilder {
    let mark = |event: &mut Event| event.via = Some("final".into());
    history.on(key).invoke(0, "read", ()).edit(mark).ok(0, value).edit(mark)
}

/// Twelve failovers, each of which loses the last `lost` of the 250 elements that were added to its own set.
fn failovers(promise: &str, lost: u64) -> Run {
    const ADDS: u64 = 250;
    const SECOND: u64 = 1_000_000_000;
    let sets = Vec::from_iter((0..12).map(|nth| format!("set{nth:02}")));
    let mut history = HistoryBuilder::new();
    for set in &sets {
        for element in 0..ADDS {
            history = history.on(set.as_str()).invoke(0, "add", element).ok(0, element);
        }
    }
    for set in &sets {
        history = final_read(history, set, (0..ADDS - lost).collect());
    }

    // The adds of one set take half a second, and ten seconds pass before those of the next.
    let mut events = history.events();
    for event in &mut events {
        event.time += 10 * SECOND * (event.index / (2 * ADDS));
    }
    let fault = |adds: &[Event]| FaultEntry {
        fault: "kill".to_owned(),
        actual: Some((adds[0].time, adds.last().map(|last| last.time))),
        ..FaultEntry::default()
    };
    checked("set", promise, &events, events.chunks_exact(2 * ADDS as usize).map(fault).collect())
}

/// A thousand registers are written once, without faults. Only the final reads show that one in `every` is lost.
fn registers(every: u64) -> Run {
    let keys = Vec::from_iter((1..=1_000_u64).map(|nth| (format!("key{nth}"), nth)));
    let mut history = HistoryBuilder::new();
    for (key, nth) in &keys {
        history = history.on(key.as_str()).write(0, *nth);
    }
    for (key, nth) in &keys {
        history = final_read(history, key, json!((nth % every != 0).then_some(nth)));
    }
    checked("register", "linearizable", &history.events(), Vec::new())
}

/// A thousand IDs are generated, without faults. One in `every` is the same fallback.
fn ids(every: u64) -> Run {
    let generate = |history: HistoryBuilder, nth: u64| {
        history.invoke(0, "generate", ()).ok(0, if nth.is_multiple_of(every) { 0 } else { nth })
    };
    checked(
        "unique-ids",
        "linearizable",
        &(1..=1_000).fold(HistoryBuilder::new(), generate).events(),
        Vec::new(),
    )
}

fn assert_only_the_rise_fails(usual: &Run, worse: &Run) {
    for (before, now, verdict) in [(usual, worse, Violation), (worse, worse, Pass), (worse, usual, Pass)] {
        let results = gate(before, now.clone(), &[]);
        let changes = results.baseline.as_ref().unwrap();
        assert_eq!(results.verdict, verdict, "{changes:?}");
        assert!(changes.new.iter().all(|change| change.rise.is_some()), "{changes:?}");
    }
}

#[test]
fn a_rise_beyond_the_findings_that_a_check_keeps_fails() {
    assert_only_the_rise_fails(&failovers("eventual", 2), &failovers("eventual", 240));
}

#[test]
fn a_rise_in_the_elements_that_each_read_lacks_fails() {
    assert_only_the_rise_fails(&failovers("linearizable", 2), &failovers("linearizable", 240));
}

#[test]
fn a_rise_that_only_final_reads_reveal_fails() {
    assert_only_the_rise_fails(&registers(1_000), &registers(10));
}

#[test]
fn a_rise_in_the_repeats_of_one_id_fails() {
    assert_only_the_rise_fails(&ids(400), &ids(5));
}

const MODELS: [(&str, &str); 4] = [
    ("set", "eventual"),
    ("set", "linearizable"),
    ("register", "linearizable"),
    ("list-append", "strict-serializable"),
];

/// Each crash follows the writes of all active keys.
const CRASHES: [u64; 3] = [900, 1_700, 2_900];

fn served(server: LossyServer, promise: &str) -> Run {
    checked_with(&options(server.model, promise), Some(LOAD_NS), &server.history(), server.faults())
}

/// The known anomalies of `now` whose rise fails the gate, is undecided, and may be chance.
fn rises(before: &Run, now: &Run) -> [Vec<String>; 3] {
    let changes = gate(before, now.clone(), &[]).baseline.unwrap();
    [changes.new, changes.undecided_rises, changes.possible_rises].map(|list| {
        list.into_iter().filter(|change| change.rise.is_some()).map(|one| one.to_string()).collect()
    })
}

#[test]
fn one_crash_that_loses_everything_may_be_chance() {
    for (model, promise) in MODELS {
        // The first crash loses the last writes of some keys, so that registers have known losses too.
        let usual = LossyServer { crashes: &[1_000, 2_100, 2_900], ..LossyServer::new(model) };
        for wipes in [&[2_100], &[2_900]] {
            let [failing, undecided, possible] =
                rises(&served(usual, promise), &served(LossyServer { wipes, ..usual }, promise));
            assert!(
                failing.is_empty() && undecided.is_empty() && !possible.is_empty(),
                "{model}, {promise}, {wipes:?}: {failing:?}, {undecided:?}, {possible:?}"
            );
        }
    }
}

#[test]
fn a_gate_mentions_a_rise_that_may_be_chance() {
    let usual = LossyServer { crashes: &CRASHES, ..LossyServer::new("set") };
    let wiped = served(LossyServer { wipes: &CRASHES[2..], ..usual }, "eventual");
    let results = gate(&served(usual, "eventual"), wiped, &[]);
    assert_eq!(results.verdict, Pass);
    assert_eq!(
        Digest::of(results.baseline.as_slice()).unwrap().details().last().unwrap(),
        "lost-element rose in w, but chance can explain that: 1\u{202f}452 during 330 operations under faults, up from 6 during 330"
    );
}

#[test]
fn the_reason_for_a_red_gate_gives_the_rise() {
    let usual = LossyServer { crashes: &CRASHES, ..LossyServer::new("set") };
    let wiped = served(LossyServer { wipes: &CRASHES, ..usual }, "eventual");
    let reason = gate(&served(usual, "eventual"), wiped, &[]).reasons.remove(0).text;
    let figures =
        "new: lost-element (1\u{202f}452 during 330 operations under faults, up from 6 during 330): ";
    assert!(reason.starts_with(figures), "{reason}");
}

#[test]
fn three_crashes_that_each_lose_everything_fail() {
    for promise in ["eventual", "linearizable"] {
        let usual = LossyServer { crashes: &CRASHES, ..LossyServer::new("set") };
        let worse = LossyServer { wipes: &CRASHES, ..usual };
        assert_only_the_rise_fails(&served(usual, promise), &served(worse, promise));
    }
}

#[test]
fn crashes_that_lose_everything_do_not_hide_dropped_writes() {
    for (model, promise) in MODELS {
        let usual =
            LossyServer { crashes: &CRASHES, wipes: &CRASHES, drops_every: 499, ..LossyServer::new(model) };
        let [failing, ..] =
            rises(&served(usual, promise), &served(LossyServer { drops_every: 7, ..usual }, promise));
        assert!(
            failing.iter().any(|rise| rise.contains("without faults")),
            "{model}, {promise}: {failing:?}"
        );
    }
}

/// A run of transactions under `serializable`, with the check of its final reads. `evaluation` has the other checks.
fn with_durability(server: LossyServer, evaluation: fn(&History<'_>) -> Evaluation) -> Run {
    let (events, promise) = (server.history(), "serializable");
    let history = History::new(&events).unwrap();
    let phase = FinalPhase { from_ns: LOAD_NS, wait: Duration::ZERO, is_bound: true };
    let check = Box::new(Durability::of(server.model, promise, phase).unwrap());
    let mut evaluation = evaluation(&history);
    evaluation::Plan::of_checks(server.model, promise, vec![check], &history, false)
        .run(&history, &mut evaluation);
    dated(evaluation, &history, Some(LOAD_NS), server.faults())
}

#[test]
fn a_rise_that_only_final_transactions_reveal_fails() {
    let run = |drops_every| {
        // Each key is replaced before the load reads it.
        let server = LossyServer {
            crashes: &CRASHES,
            drops_every,
            key_lifetime: 4,
            ..LossyServer::new("list-append")
        };
        with_durability(server, |_| Evaluation::default())
    };
    assert_only_the_rise_fails(&run(499), &run(23));
}

const MANY_CRASHES: [u64; 14] =
    [100, 300, 500, 700, 900, 1_100, 1_300, 1_500, 1_700, 1_900, 2_100, 2_300, 2_500, 2_700];

#[test]
fn reads_of_the_load_tell_which_crash_lost_an_append() {
    let run = |wipes| {
        let server = LossyServer {
            crashes: &MANY_CRASHES,
            wipes,
            key_lifetime: 24,
            ..LossyServer::new("list-append")
        };
        with_durability(server, |_| Evaluation::default())
    };
    assert_only_the_rise_fails(&run(&[]), &run(&MANY_CRASHES));
    assert_eq!(rises(&run(&[]), &run(&MANY_CRASHES[13..])).map(|rises| rises.len()), [0, 0, 1]);
}

#[test]
fn each_lost_append_counts_however_long_its_list_lasts() {
    for key_lifetime in [24, 200, u64::MAX] {
        let usual = LossyServer { crashes: &MANY_CRASHES, key_lifetime, ..LossyServer::new("list-append") };
        let run = |server| with_durability(server, |_| Evaluation::default());
        for worse in [LossyServer { wipes: &MANY_CRASHES, ..usual }, LossyServer { drops_every: 3, ..usual }]
        {
            assert_only_the_rise_fails(&run(usual), &run(worse));
        }
    }
}

#[test]
fn reads_that_lag_do_not_split_the_losses_of_one_crash() {
    for (key_lifetime, lag) in [24, 200, u64::MAX].into_iter().flat_map(|life| [(life, 0), (life, 6)]) {
        let usual =
            LossyServer { crashes: &MANY_CRASHES, key_lifetime, lag, ..LossyServer::new("list-append") };
        let [before, now] = [&[][..], &MANY_CRASHES[13..]]
            .map(|wipes| with_durability(LossyServer { wipes, ..usual }, |_| Evaluation::default()));
        // The reads of such short lists lag too much to show any element.
        let expected = if (key_lifetime, lag) == (24, 6) { [0, 1, 0] } else { [0, 0, 1] };
        assert_eq!(rises(&before, &now).map(|rises| rises.len()), expected, "{key_lifetime}, {lag}");
    }
}

#[test]
fn reads_of_the_load_tell_which_crash_lost_a_register() {
    // Each crash follows the last writes of the active keys, and precedes their last reads.
    const CRASHES: [u64; 14] =
        [196, 396, 596, 796, 996, 1_196, 1_396, 1_596, 1_796, 1_996, 2_196, 2_396, 2_596, 2_796];
    for lag in [0, 6] {
        let usual =
            LossyServer { crashes: &CRASHES, key_lifetime: 40, lag, ..LossyServer::new("rw-register") };
        let run = |wipes| with_durability(LossyServer { wipes, ..usual }, |_| Evaluation::default());
        assert_only_the_rise_fails(&run(&[]), &run(&CRASHES));
        assert_eq!(rises(&run(&[]), &run(&CRASHES[13..])).map(|rises| rises.len()), [0, 0, 1], "{lag}");
    }
}

#[test]
fn a_gate_is_undecided_if_no_read_tells_one_crash_from_many() {
    // Each key is replaced before the load reads it.
    let usual = LossyServer { crashes: &MANY_CRASHES, key_lifetime: 4, ..LossyServer::new("rw-register") };
    let run = |wipes| with_durability(LossyServer { wipes, ..usual }, |_| Evaluation::default());
    for wipes in [&MANY_CRASHES[..], &MANY_CRASHES[13..]] {
        let results = gate(&run(&[]), run(wipes), &[]);
        assert_eq!(results.verdict, Unknown);
        let reason = &results.reasons[0].text;
        assert!(reason.contains("one fault or many caused the rise in lost-write: 1\u{202f}3"), "{reason}");
        assert_eq!(gate(&run(wipes), run(wipes), &[]).verdict, Pass);
    }

    let mut allowing = run(&MANY_CRASHES);
    allowing.expectations.allow.push("lost-write".to_owned());
    assert_eq!(gate(&run(&[]), allowing, &[]).verdict, Pass);
}

#[test]
fn elements_that_one_crash_takes_from_queues_are_one_incident_however_late_that_shows() {
    const CRASHES: [u64; 9] = [300, 600, 900, 1_200, 1_500, 1_800, 2_100, 2_400, 2_700];
    // Each queue gets an element before the first crash, and is found empty in its turn if it is among every `nth`.
    let run = |nth: u64| {
        let (mut history, queue) = (HistoryBuilder::new(), |number: u64| format!("q{number}"));
        for number in 0..300 {
            history = history.on(queue(number).as_str()).invoke(0, "enqueue", number).ok(0, number);
        }
        for turn in 0..2_700_u64 {
            let number = turn / 9;
            let element = (turn % 9 == 0 && !number.is_multiple_of(nth)).then_some(number);
            history = history.on(queue(number).as_str()).invoke(0, "dequeue", ()).ok(0, json!(element));
        }
        let server = LossyServer { crashes: &CRASHES, ..LossyServer::new("queue") };
        checked(server.model, "linearizable", &LossyServer::timed(history), server.faults())
    };
    assert_eq!(rises(&run(100), &run(1)).map(|rises| rises.len()), [0, 0, 1]);
}

#[test]
fn every_crash_that_empties_lists_counts_beside_the_isolation_check() {
    let run = |wipes| {
        let server = LossyServer {
            crashes: &MANY_CRASHES,
            wipes,
            key_lifetime: 40,
            ..LossyServer::new("list-append")
        };
        with_durability(server, |history| evaluate(history, &options("list-append", "serializable")).unwrap())
    };
    let usual = run(&[]);
    let [failing, ..] = rises(&usual, &run(&MANY_CRASHES));
    assert!(failing.iter().any(|rise| rise.starts_with("lost-write")), "{failing:?}");
    assert_eq!(rises(&usual, &run(&MANY_CRASHES[13..])).map(|rises| rises.len()), [0, 0, 1]);
}

#[test]
fn a_rise_on_keys_that_last_the_whole_run_fails() {
    for (model, promise) in MODELS {
        let usual = LossyServer { drops_every: 43, key_lifetime: u64::MAX, ..LossyServer::new(model) };
        let [failing, ..] =
            rises(&served(usual, promise), &served(LossyServer { drops_every: 3, ..usual }, promise));
        assert!(!failing.is_empty(), "{model}, {promise}");
    }
}

#[test]
fn an_initial_value_does_not_move_the_findings() {
    let server = LossyServer { drops_every: 7, key_lifetime: u64::MAX, ..LossyServer::new("set") };
    let origins = |initial: Option<u64>| {
        let mut events = server.history();
        for list in events.iter_mut().filter(|event| event.value.is_array()) {
            list.value = json!(
                [list.value.as_array().unwrap().clone(), Vec::from_iter(initial.map(Into::into))].concat()
            )
            .into();
        }
        let options =
            Options { initial: initial.map(|element| json!([element])), ..options("set", "linearizable") };
        let reports = checked_with(&options, None, &events, Vec::new()).evaluation.reports;
        let unlisted = reports
            .values()
            .flat_map(|report| report.unlisted_origins.iter())
            .flat_map(|(_, all)| all.to_vec());
        let listed = reports.values().flat_map(|report| &report.findings).flat_map(Finding::origins);
        Vec::from_iter(listed.chain(unlisted).map(|origin| (origin.cause, origin.shown)))
    };
    assert!(origins(None).len() > 200);
    assert_eq!(origins(Some(0)), origins(None));
}

/// In 30 s with a crash in every third second, IDs are generated. `id` gives each one, from its position and its predecessor.
fn ids_under_crashes(mut id: impl FnMut(u64, u64) -> u64) -> Run {
    const CRASHES: [u64; 9] = [300, 600, 900, 1_200, 1_500, 1_800, 2_100, 2_400, 2_700];
    let (mut history, mut last) = (HistoryBuilder::new(), 0);
    for nth in 0..3_000 {
        last = id(nth, last);
        history = history.invoke(0, "generate", ()).ok(0, last);
    }
    let server = LossyServer { crashes: &CRASHES, ..LossyServer::new("unique-ids") };
    checked(server.model, "linearizable", &LossyServer::timed(history), server.faults())
}

#[test]
fn each_reset_of_a_generator_is_one_incident() {
    let resets =
        |at: &'static [u64]| ids_under_crashes(|nth, last| if at.contains(&nth) { 0 } else { last + 1 });
    assert_eq!(rises(&resets(&[2_700]), &resets(&[300, 900, 1_800])).concat(), [""; 0]);
}

#[test]
fn a_rise_in_random_repeats_under_faults_fails() {
    let repeats = |every: u64| {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        ids_under_crashes(|nth, _| if nth % every == every - 1 { rng.random_range(0..nth) } else { nth })
    };
    assert_only_the_rise_fails(&repeats(2_000), &repeats(11));
}
