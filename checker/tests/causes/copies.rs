//! Planted causes: global tables and restores.

use std::collections::BTreeSet;
use std::time::Duration;

use growler_checker::Evaluation;
use growler_checker::default_promise;
use growler_checker::dynamodb::restore::{Contents, Request, Source};
use growler_checker::finding::Finding;
use growler_checker::history::{Event, HistoryBuilder};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::causes::support::{assert_cause, assert_not_hidden, evaluated};

/// A cause by its name, the number of its key, and whether it comes at the end of the run.
type Planted = (&'static str, usize, bool);

const OF_REGIONS: [&str; 7] = [
    "stale-read",
    "replicated-write-lost",
    "replicated-delete-undone",
    "regions-diverged",
    "aborted-read",
    "future-read",
    "phantom-value",
];

/// The history of a global table with two regions. Each operation has its own process.
struct Regions {
    history: HistoryBuilder,
    count: u64,
}

impl Regions {
    fn add(&mut self, region: usize, f: &str, value: Option<u64>, fails: bool) {
        self.count += 1;
        let invoked = std::mem::take(&mut self.history).invoke(self.count, f, value.filter(|_| f == "write"));
        let invoked = invoked.edit(|event| event.via = Some(["east", "west"][region].into()));
        self.history = if fails { invoked.fail(self.count) } else { invoked.ok(self.count, value) };
    }

    fn put(&mut self, region: usize) -> Option<u64> {
        let value = Some(self.count);
        self.add(region, "write", value, false);
        value
    }

    fn read(&mut self, region: usize, value: Option<u64>) {
        self.add(region, "read", value, false);
    }

    /// Plants a cause, and returns what each region then holds.
    fn plant(&mut self, cause: &str) -> [Option<u64>; 2] {
        let old = self.put(0);
        let (shown, held) = match cause {
            "stale-read" => (old, self.put(0)),
            "replicated-write-lost" => (old, self.put(0).and(old)),
            "replicated-delete-undone" => {
                self.add(0, "write", None, false);
                (old, old)
            }
            "regions-diverged" => return [old, self.put(1)],
            "aborted-read" => {
                self.add(0, "write", Some(self.count + 1_000), true);
                (Some(self.count + 999), old)
            }
            "future-read" => {
                self.read(0, Some(self.count + 1));
                return [self.put(0); 2];
            }
            _ => (Some(9_999), old),
        };
        self.read(0, shown);
        self.read(0, shown);
        self.read(0, held);
        [held; 2]
    }
}

/// Writes in both regions, which replicate late. The latest write wins.
fn global_table(seed: u64, planted: &[Planted]) -> Vec<Event> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut table = Regions { history: HistoryBuilder::new(), count: 0 };
    for key in 0..3 {
        table.history = table.history.on(format!("k{key}").as_str());
        let (mut held, mut latest) = ([None; 2], None);
        for is_end in [false, true] {
            for step in 0..12 {
                let region = rng.random_range(0..2);
                match if step == 0 { 0 } else { rng.random_range(0..6) } {
                    0 | 1 => latest = table.put(region),
                    2 => {
                        table.add(region, "write", None, false);
                        latest = None;
                    }
                    3 => {}
                    _ => {
                        table.read(region, held[region]);
                        continue;
                    }
                }
                held[region] = latest;
            }
            held = [latest; 2];
            for &(cause, ..) in planted.iter().filter(|one| (one.1, one.2) == (key, is_end)) {
                held = table.plant(cause);
                latest = held[0];
            }
        }
        (0..2).for_each(|region| table.add(region, "final-read", held[region], false));
    }
    table.history.events()
}

const OF_RESTORES: [&str; 5] = [
    "restore-missing-write",
    "restore-future-write",
    "restore-phantom",
    "restore-index-mismatch",
    "restore-torn-transaction",
];

/// Transactions on pairs of keys, and two restores: to the middle of the run, and to its end. Each event takes a millisecond.
fn restores(seed: u64, planted: &[Planted]) -> Vec<Event> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut history = HistoryBuilder::new();
    let keys = |pair: usize| [format!("a{pair}"), format!("b{pair}")];
    for round in 0..12 {
        for pair in 0..3 {
            let steps = json!(keys(pair).map(|key| json!(["w", key, round])));
            history = history.invoke(0, "txn", steps.clone()).ok(0, steps);
        }
    }
    for (round, is_end) in [(rng.random_range(2..7), false), (9, true)] {
        // The window is one round, so an item may show that round or the one before.
        let request =
            Request::new(Source::Time((6 * round + 2) * 1_000_000 + 500_000), Duration::from_millis(3), true);
        let (mut items, mut index): (Vec<Value>, Vec<Value>) = Default::default();
        for pair in 0..3 {
            let cause = planted.iter().find(|one| (one.1, one.2) == (pair, is_end)).map(|one| one.0);
            let values = match cause {
                Some("restore-missing-write") => [round - 2; 2],
                Some("restore-future-write") => [round + 1; 2],
                Some("restore-phantom") => [99; 2],
                Some("restore-torn-transaction") => [round, round - 1],
                _ => [round - rng.random_range(0..2); 2],
            };
            let rows = keys(pair).into_iter().zip(values).map(|row| json!(row));
            items.extend(rows.clone());
            index.extend(rows.filter(|_| cause != Some("restore-index-mismatch")));
        }
        history = history
            .invoke(0, "restore", request.to_value())
            .ok(0, Contents::new(items, Some(index)).to_value());
    }
    history.events()
}

type Simulation = fn(u64, &[Planted]) -> Vec<Event>;

const MODELS: [(&str, Simulation, &[&str]); 2] =
    [("global-table", global_table, &OF_REGIONS), ("restore", restores, &OF_RESTORES)];

fn run(model: &str, events: &[Event]) -> Evaluation {
    evaluated(model, default_promise(model), events)
}

#[test]
fn a_planted_cause_is_one_finding_with_its_name() {
    for (model, simulate, causes) in MODELS {
        for seed in 0..10 {
            assert!(run(model, &simulate(seed, &[])).passes(&[]), "{model}, seed {seed}");
            for (&cause, is_end) in causes.iter().flat_map(|cause| [(cause, false), (cause, true)]) {
                // Regions that later agree have not diverged.
                if cause == "regions-diverged" && !is_end {
                    continue;
                }
                let label = format!("seed {seed}, {cause}, at the end: {is_end}");
                let evaluation = run(model, &simulate(seed, &[(cause, 0, is_end)]));
                // A lost write that is overwritten later cannot be told from a lagging replica.
                let name = if cause.starts_with("replicated") && !is_end { "stale-read" } else { cause };
                assert_eq!(assert_cause(&evaluation, cause, &label), [name], "{label}: {evaluation:#?}");
                assert!(evaluation.passes(&[name]), "{label}: {evaluation:#?}");
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn allowing_one_cause_hides_no_other() {
    for (model, simulate, causes) in MODELS {
        for (seed, &one, &other) in (0..3).flat_map(|seed| {
            causes.iter().flat_map(move |one| causes.iter().map(move |other| (seed, one, other)))
        }) {
            // On another key, and earlier on the same one.
            let is_lasting = one.starts_with("replicated") || one == "regions-diverged";
            for first in [(one, 1, true), (one, 0, false)].into_iter().take(if is_lasting { 1 } else { 2 }) {
                let (second, label) = ((other, 0, true), format!("seed {seed}, {first:?} and {other}"));
                let [first, second, both] = [&[first][..], &[second], &[first, second]]
                    .map(|planted| run(model, &simulate(seed, planted)));
                assert_not_hidden(&first, &second, &both, &label);
                assert_eq!(both.passes(&[one]), one == other, "{label}: {both:#?}");
                assert_eq!(
                    both.findings().map(Finding::name).collect::<BTreeSet<_>>(),
                    [one, other].into(),
                    "{label}"
                );
            }
        }
    }
}
