//! A simulated table, and an oracle that tries every instant of the window and every order of the writes before it.

use std::collections::BTreeSet;
use std::time::Duration;

use growler_checker::dynamodb::restore::{Contents, Request, Source};
use growler_checker::history::{Event, EventType, HistoryBuilder};
use growler_checker::verdict::Validity;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::{any_sequence, check, names};
use crate::oracle_scale::{required, sample};

const KEYS: [&str; 3] = ["a", "b", "c"];

type State = [Option<i64>; 3];

#[derive(Debug, Clone)]
struct Write {
    changes: Vec<(usize, Option<i64>)>,
    outcome: EventType,
    start: u64,
    end: u64,
}

impl Write {
    fn value(&self, key: usize) -> Option<Option<i64>> {
        self.changes.iter().find(|change| change.0 == key).map(|change| change.1)
    }

    fn precedes(&self, time: u64) -> bool {
        self.outcome == EventType::Ok && self.end < time
    }
}

/// Writes, of which the n-th takes effect at 10 + 2 n if at all, and the state after each.
fn simulate(rng: &mut ChaCha8Rng) -> (Vec<Write>, Vec<State>) {
    let (mut writes, mut states) = (Vec::new(), vec![State::default()]);
    for n in 1..=6 {
        let (first, count) = (rng.random_range(0..3), rng.random_range(1..=3));
        let changes: Vec<_> =
            (0..count).map(|at| ((first + at) % 3, rng.random_bool(0.75).then_some(n as i64))).collect();
        let fate = rng.random_range(0..10);
        let outcome =
            [EventType::Fail, EventType::Info, EventType::Info].get(fate).copied().unwrap_or(EventType::Ok);
        let start = 10 + 2 * n - rng.random_range(0..4);
        let end = if outcome == EventType::Ok { 10 + 2 * n + rng.random_range(0..3) } else { start };
        let mut state = *states.last().unwrap();
        changes.iter().filter(|_| fate > 1).for_each(|&(key, value)| state[key] = value);
        states.push(state);
        writes.push(Write { changes, outcome, start, end });
    }
    (writes, states)
}

fn events(writes: &[Write], request: Request, time: u64, state: State) -> Vec<Event> {
    let mut history = HistoryBuilder::new();
    for (write, process) in writes.iter().zip(1..) {
        let (f, value) = if let [(key, value)] = write.changes[..] {
            history = history.on(KEYS[key]);
            ("write", json!(value))
        } else {
            history = history.without_key();
            ("txn", write.changes.iter().map(|&(key, value)| json!(["w", KEYS[key], value])).collect())
        };
        history = history.invoke(process, f, value.clone()).edit(|event| event.time = write.start);
        history =
            history.ok(process, value).edit(|event| (event.time, event.kind) = (write.end, write.outcome));
    }
    let rows: Vec<Value> = (0..3).filter_map(|key| Some(json!([KEYS[key], state[key]?]))).collect();
    history = history.without_key().invoke(0, "backup", 1).edit(|event| event.time = time);
    history = history.ok(0, 1).edit(|event| event.time = time + 1);
    let contents = Contents::new(rows.clone(), Some(rows));
    let mut events = history.invoke(0, "restore", request.to_value()).ok(0, contents.to_value()).events();
    events.sort_by_key(|event| event.time);
    events.iter_mut().zip(0..).for_each(|(event, index)| event.index = index);
    events
}

/// The writes that can have been the last on a key at an instant of the window. None is the initial absence.
fn possible(writes: &[Write], key: usize, window: [u64; 2]) -> BTreeSet<Option<usize>> {
    let own: Vec<_> = (0..writes.len()).filter(|&at| writes[at].value(key).is_some()).collect();
    let write = |at: usize| &writes[own[at]];
    let mut found = BTreeSet::new();
    for instant in window[0]..=window[1] {
        let has_all_before = |chosen: &[usize], time| {
            (0..own.len()).all(|at| chosen.contains(&at) || !write(at).precedes(time))
        };
        let may_follow = |chosen: &[usize], next: usize| {
            write(next).outcome != EventType::Fail
                && write(next).start <= instant
                && has_all_before(chosen, write(next).start)
        };
        any_sequence(&mut Vec::new(), own.len(), &may_follow, &mut |chosen| {
            found.extend(has_all_before(chosen, instant).then(|| chosen.last().map(|&at| own[at])));
            false
        });
    }
    found
}

/// Whether some order of two writes leaves the first on `key` and the second on `other`.
fn can_coexist(
    writes: &[Write],
    (first, key): (usize, usize),
    (second, other): (Option<usize>, usize),
) -> bool {
    let Some(second) = second else { return false };
    [[first, second], [second, first]].iter().any(|order| {
        let last = |key| order.iter().copied().rfind(|&at| writes[at].value(key).is_some());
        !writes[order[1]].precedes(writes[order[0]].start)
            && last(key) == Some(first)
            && last(other) == Some(second)
    })
}

/// Whether every item is right, and whether every transaction that an item certainly shows is whole.
fn oracle(writes: &[Write], window: [u64; 2], state: State) -> (bool, bool) {
    let sources = [0, 1, 2].map(|key| {
        let fits =
            |source: &Option<usize>| source.and_then(|at| writes[at].value(key).unwrap()) == state[key];
        possible(writes, key, window).into_iter().filter(fits).collect::<Vec<_>>()
    });
    let is_whole = (0..3).all(|key| {
        let [Some(at)] = sources[key][..] else { return true };
        let shows = |other: usize| {
            sources[other].iter().any(|&source| can_coexist(writes, (at, key), (source, other)))
        };
        writes[at].changes.iter().all(|change| shows(change.0))
    });
    (sources.iter().all(|sources| !sources.is_empty()), is_whole)
}

#[test]
fn the_check_agrees_with_the_oracle() {
    let mut counts = [0; 4];
    for seed in 0..sample(10_000) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (writes, states) = simulate(rng);
        let (cut, tolerance, is_backup) = (rng.random_range(0..=6), rng.random_range(0..4), rng.random());
        let time = 10 + 2 * cut as u64;
        let source = if is_backup { Source::Backup(1) } else { Source::Time(time) };
        let request = Request::new(source, Duration::from_nanos(tolerance), rng.random_bool(0.7));
        let window = [time - tolerance, time + u64::from(is_backup) + tolerance];
        let mut state = states[cut];
        assert_eq!(names(&check("restore", &events(&writes, request, time, state))), "", "seed {seed}");
        for _ in 0..2 {
            let key = rng.random_range(0..3);
            let near = (cut + rng.random_range(0..5)).saturating_sub(2).min(6);
            state[key] = if rng.random_bool(0.1) { Some(rng.random_range(1..8)) } else { states[near][key] };
        }
        let (is_right, is_whole) = oracle(&writes, window, state);
        let is_usable = writes.iter().any(|write| write.precedes(window[0]))
            && writes.iter().any(|write| write.outcome != EventType::Fail && write.start > window[1]);
        let (case, expected) = match (is_right, is_whole || !request.transactions, is_usable) {
            (false, ..) => (0, Validity::Invalid),
            (true, false, _) => (1, Validity::Invalid),
            (true, true, false) => (2, Validity::Unknown),
            (true, true, true) => (3, Validity::Valid),
        };
        let result = check("restore", &events(&writes, request, time, state));
        assert_eq!(result.valid, expected, "seed {seed}: {writes:#?} {window:?} {state:?} {result:#?}");
        assert_eq!(names(&result) == "restore-torn-transaction", case == 1, "seed {seed}");
        counts[case] += 1;
    }
    assert!(counts.iter().all(|&count| count > required(500)), "{counts:?}");
}
