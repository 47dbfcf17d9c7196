//! Transactions that are checked in groups of connected keys get no false finding, and no pass that the whole history denies.

use std::collections::BTreeSet;

use growler_checker::evaluation::batches::Storage;
use growler_checker::history::binary::footprint;
use growler_checker::history::{Event, EventType, History, HistoryBuilder, Number, Process};
use growler_checker::transactions::{LEVELS, Level, Phenomenon, Within};
use growler_checker::verdict::Validity;
use growler_checker::{Evaluation, Options, evaluate};
use growler_results::files::formats::bounded::Interpretation;
use growler_results::files::recording::Reading;
use growler_results::history::limits::Limits;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::batches::{AMPLE, against, evaluate_long, lines, read, results, stored};
use crate::oracle_scale::{is_full_sample, sample};

const GROUPS: usize = 3;
const KEYS_PER_GROUP: usize = 2;
const CLIENTS: usize = 3;

/// The values that were written to each key of a group.
type State = [Vec<u64>; KEYS_PER_GROUP];

/// A store whose groups of keys lag independently, with anomalies of every strength.
struct Store {
    rng: ChaCha8Rng,
    write: &'static str,
    /// For each group, its state after each commit.
    states: Vec<Vec<State>>,
    /// The probabilities that a transaction reads an old state, and that one step does something worse.
    lag: f64,
    disorder: f64,
    last_value: u64,
}

impl Store {
    fn new(model: &str, seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let lag = [0.0, 0.3, 0.8][rng.random_range(0..3)];
        let disorder = [0.0, 0.0, 0.15][rng.random_range(0..3)];
        let write = if model == "list-append" { "append" } else { "w" };

        Self { rng, write, states: vec![vec![State::default()]; GROUPS], lag, disorder, last_value: 0 }
    }

    fn some_state(&mut self, group: usize, lag: f64) -> State {
        let states = &self.states[group];
        let latest = states.len() - 1;
        let position = if self.rng.random_bool(lag) { self.rng.random_range(0..=latest) } else { latest };

        states[position].clone()
    }

    /// Runs a random transaction, and returns its request and its result.
    fn run(&mut self, commits: bool) -> (Value, Value) {
        let group = self.rng.random_range(0..GROUPS);
        let mut snapshot = self.some_state(group, self.lag);
        let mut next = self.some_state(group, 0.0);
        let mut request = Vec::new();
        let mut result = Vec::new();

        for _ in 0..self.rng.random_range(1..=3) {
            let place = self.rng.random_range(0..KEYS_PER_GROUP);
            let key = group * KEYS_PER_GROUP + place;
            let is_disordered = self.rng.random_bool(self.disorder);

            if self.rng.random() {
                let values =
                    if is_disordered { &self.some_state(group, 1.0)[place] } else { &snapshot[place] };
                let seen = if self.write == "w" { json!(values.last()) } else { json!(values) };
                request.push(json!(["r", key, null]));
                result.push(json!(["r", key, seen]));
                continue;
            }

            self.last_value += 1;
            snapshot[place].push(self.last_value);
            let position = next[place].len().saturating_sub(is_disordered.into());
            next[place].insert(position, self.last_value);
            request.push(json!([self.write, key, self.last_value]));
            result.push(json!([self.write, key, self.last_value]));
        }

        if commits || self.rng.random_bool(self.disorder) {
            self.states[group].push(next);
        }
        (request.into(), result.into())
    }

    fn history(mut self, transactions: usize) -> Vec<Event> {
        let mut events = Vec::new();
        let mut open: [Option<(EventType, Value)>; CLIENTS] = Default::default();
        let mut processes = [0, 1, 2];
        let mut left = transactions;

        while events.len() < 2 * transactions {
            let client = self.rng.random_range(0..CLIENTS);
            let (kind, value) = match open[client].take() {
                Some(completion) => completion,
                None if left == 0 => continue,
                None => {
                    let roll = self.rng.random_range(0..12);
                    let outcome = *[EventType::Fail, EventType::Info].get(roll).unwrap_or(&EventType::Ok);
                    let commits =
                        outcome == EventType::Ok || (outcome == EventType::Info && self.rng.random());
                    let (request, result) = self.run(commits);

                    open[client] =
                        Some((outcome, if outcome == EventType::Ok { result } else { request.clone() }));
                    left -= 1;
                    (EventType::Invoke, request)
                }
            };

            let event = Event::new(Process::Client(processes[client]), kind, "txn", value);
            events.push(Event { index: events.len() as u64, client: Number::new(client as u64), ..event });
            processes[client] += if kind == EventType::Info { CLIENTS as u64 } else { 0 };
        }
        events
    }
}

fn undivided(events: &[Event], options: &Options) -> Evaluation {
    evaluate(&History::new(events).unwrap(), options).unwrap()
}

/// With each group in a batch of its own, and this share of the memory that the history needs. None if it is one group.
fn divided(events: &[Event], options: &Options, share: f64) -> Option<Evaluation> {
    let bytes = read(&lines(events), None, 1, AMPLE).unwrap().long.unwrap().extent().bytes;
    let recording = read(&lines(events), None, 1, (bytes as f64 * share) as u64).unwrap();
    let batches = recording.long.as_ref().unwrap().batches().unwrap();

    (batches.len() > 1).then(|| evaluate_long(&recording, options))
}

fn levels(evaluation: &Evaluation, stat: &str) -> BTreeSet<String> {
    let names = evaluation.reports["isolation"].stats.get(stat).and_then(Value::as_array);

    names.into_iter().flatten().map(Value::to_string).collect()
}

/// Compares a history's results at one level, and returns that of the whole.
fn compare(events: &[Event], model: &str, level: &Level, seed: u64) -> Validity {
    let mut options = against(level.name);
    options.model = Some(model.to_owned());
    let whole = undivided(events, &options);
    // Its findings are verified on a part of it.
    assert_eq!(whole.defects, [""; 0], "{model}, {}, seed {seed}", level.name);

    // The history fits, only its groups do, or not even all of those.
    for share in [1.0, 0.99, 0.3] {
        let Some(parts) = divided(events, &options, share) else { continue };
        let case = format!("{model}, {}, seed {seed}, share {share}", level.name);
        let needs_whole = level.within == Within::Sessions;

        assert_eq!(parts.defects, [""; 0], "{case}");
        assert!(levels(&parts, "allowed").is_disjoint(&levels(&whole, "refuted")), "{case}");
        assert!(levels(&parts, "refuted").is_disjoint(&levels(&whole, "allowed")), "{case}");
        assert!(whole.passes(&[]) || !parts.passes(&[]), "{case}");

        let is_complete = share == 1.0 || (share == 0.99 && !needs_whole);
        if is_complete || parts.validity() != Validity::Unknown {
            assert_eq!(parts.validity(), whole.validity(), "{case}");
        }
        assert!(share == 1.0 || !needs_whole || parts.validity() != Validity::Valid, "{case}");
    }
    whole.validity()
}

#[test]
fn groups_agree_with_the_whole_history_at_every_level() {
    let histories = sample(200);

    for model in ["list-append", "rw-register"] {
        for (level, first_seed) in LEVELS.iter().zip((0..).step_by(1_000_000)) {
            let seeds = first_seed..first_seed + histories;
            let found: BTreeSet<Validity> =
                seeds.map(|seed| compare(&Store::new(model, seed).history(14), model, level, seed)).collect();

            assert!(found.contains(&Validity::Valid), "{model}, {}", level.name);
            // Few histories violate the weakest levels.
            let is_rare = level.forbids < Phenomenon::Single && !is_full_sample();
            assert!(found.contains(&Validity::Invalid) || is_rare, "{model}, {}", level.name);
        }
    }
}

fn committed(history: HistoryBuilder, process: u64, steps: Value) -> HistoryBuilder {
    history.invoke(process, "txn", steps.clone()).ok(process, steps)
}

/// Adds transactions on keys of their own, so that a prefix has only those.
fn padded(history: HistoryBuilder) -> HistoryBuilder {
    (100..200).fold(history, |history, key| committed(history, 9, json!([["append", key, 1]])))
}

#[test]
fn a_cycle_through_the_sessions_of_two_groups_never_passes() {
    let history = committed(padded(HistoryBuilder::new()), 0, json!([["append", "x", 1]]));
    let history = committed(history, 1, json!([["append", "y", 1]]));
    let history = committed(history, 0, json!([["r", "y", []]]));
    let events = committed(history, 1, json!([["r", "x", []]])).events();
    let sessions = against("strong-session-serializable");

    let in_groups = divided(&events, &sessions, 0.5).unwrap();
    assert_eq!(in_groups.validity(), Validity::Unknown);
    assert!(in_groups.notes().any(|note| note.text.contains("only the whole history can pass")));

    let fitting = divided(&events, &sessions, 1.0).unwrap();
    assert_eq!(fitting.validity(), Validity::Invalid);
    assert!(!fitting.notes().any(|note| note.text.contains("only the whole history can pass")));

    let without_sessions = divided(&events, &against("serializable"), 0.5).unwrap();
    assert!(without_sessions.passes(&[]));
    assert!(levels(&without_sessions, "undecided").contains("\"strong-session-serializable\""));
}

#[test]
fn a_late_violation_in_one_group_refutes_a_level_that_does_not_compose() {
    let history = committed(padded(HistoryBuilder::new()), 0, json!([["append", "x", 1]]));
    let events = committed(history, 0, json!([["r", "x", []]])).events();

    assert_eq!(divided(&events, &against("causal"), 0.5).unwrap().validity(), Validity::Invalid);
}

#[test]
fn the_prefix_of_a_large_group_refutes_only_what_no_later_transaction_explains() {
    let validity = |start: HistoryBuilder, last: u64| {
        let read_first = committed(start, 0, json!([["r", 1, [1]]]));
        let chain = (2..200).fold(read_first, |history, key| {
            committed(history, 0, json!([["r", key - 1, []], ["append", key, 1]]))
        });
        let history = committed(chain, 0, json!([["append", 1, last]]));
        let events = committed(history, 0, json!([["append", "other", 1]])).events();

        divided(&events, &against("read-committed"), 0.3).unwrap().validity()
    };
    let failed_append = HistoryBuilder::new().invoke(1, "txn", json!([["append", 1, 1]])).fail(1);

    assert_eq!(validity(HistoryBuilder::new(), 1), Validity::Unknown);
    assert_eq!(validity(failed_append, 2), Validity::Invalid);
}

#[test]
fn the_keys_of_operations_do_not_separate_the_lists_that_they_share() {
    let history = committed(HistoryBuilder::new().on("a"), 0, json!([["append", 1, 1]]));
    let events = committed(history.on("b"), 0, json!([["r", 1, []]])).events();
    let options = Options { model: Some("list-append".to_owned()), ..Options::default() };

    assert_eq!(divided(&events, &options, 1.0).unwrap().validity(), Validity::Invalid);
}

#[test]
fn a_finding_in_a_group_is_that_of_the_whole_history_and_has_its_diagram() {
    let history = committed(padded(HistoryBuilder::new()), 0, json!([["append", 1, 1], ["append", 2, 1]]));
    let events = committed(history, 1, json!([["r", 1, [1]], ["r", 2, []]])).events();
    let recording = read(&lines(&events), None, 1, events.iter().map(footprint).sum::<u64>() / 10).unwrap();

    let in_groups = results(evaluate_long(&recording, &Options::default()), &events);
    let whole = results(undivided(&events, &Options::default()), &events);
    assert_eq!((in_groups.findings.len(), &in_groups.findings), (1, &whole.findings));
    assert_eq!(json!(in_groups)["checks"], json!(whole)["checks"]);

    let page = tempfile::NamedTempFile::new().unwrap();
    recording.write_page("history".as_ref(), &in_groups, page.path()).unwrap();
    assert!(std::fs::read_to_string(page.path()).unwrap().contains("<figure class=\"cycle\">"));
}

#[test]
fn transactions_stay_in_memory_only_if_groups_would_not_help() {
    let separate = padded(HistoryBuilder::new());
    let connected = (0..100).fold(HistoryBuilder::new(), |history, key| {
        committed(history, 0, json!([["append", key, 1], ["append", key + 1, 2]]))
    });

    for (history, promise, is_long) in
        [(&separate, "serializable", true), (&separate, "causal", false), (&connected, "serializable", false)]
    {
        let folder = stored(&history.clone().events());
        let limits = Limits { short_events: 0, ..Limits::within(AMPLE) };
        let reading = Reading { limits, promise: Some(promise), ..Reading::default() };

        let recording = Interpretation::default().read(folder.path(), reading).unwrap().recording;
        assert_eq!(recording.long.is_some(), is_long, "{promise}");
    }
}
