//! A seeded, model-based test of the lifecycle of tables.
//!
//! A seed draws a [`Scenario`]. For some simulated seconds, clients write ([`items`]) while owners create, change, back up,
//! restore and delete the tables ([`tables`]), and the [`nemesis`] injects faults and changes the cluster's shape. After
//! healing, [`recovery`] reads and restores everything that was promised. The [`oracle`] sees only the [`history`] of requests
//! and responses. Beside the owners, [`races`] sends conflicting control-plane requests at once.
//!
//! `LIFECYCLE_SEEDS=1-500`, or a single number, selects other seeds. A seed repeats its scenario but not every interleaving
//! (see "Simulation" in `src/world.rs`), so list it several times to reproduce a failure: `LIFECYCLE_SEEDS=7,7,7`.

mod history;
mod items;
mod nemesis;
mod oracle;
mod races;
mod recovery;
mod run;
mod scenario;
mod tables;
mod testbed;

use std::collections::BTreeMap;
use std::panic::catch_unwind;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::future::{join4, try_join_all};
use parking_lot::Mutex;

use self::history::History;
use self::run::Run;
use self::scenario::Scenario;

const GATE_SEEDS: &str = "1-9";

/// How many owners change tables at once.
const OWNERS: usize = 3;

async fn simulate(scenario: Scenario) -> History {
    let run = Run::start(scenario).await;
    let owners = try_join_all((0..OWNERS).map(|owner| tables::own(&run, owner)));
    let (owners, (), (), ()) =
        join4(owners, races::contend(&run), items::load(&run), nemesis::disturb(&run)).await;
    match owners {
        Ok(_) => recovery::verify(&run).await,
        Err(violation) => run.report(violation),
    }
    run.finish()
}

/// How often each kind of step succeeded, or the report of a failure.
fn test(seed: u64) -> Result<BTreeMap<String, usize>, String> {
    let scenario = Scenario::draw(seed);
    let runtime = || tokio::runtime::Builder::new_current_thread().build().unwrap();
    match catch_unwind(|| runtime().block_on(simulate(scenario))) {
        Ok(history) if history.violations.is_empty() => Ok(history.successes),
        Ok(history) => Err(format!("seed {seed}: {}\n{scenario:?}", history.explain())),
        Err(_) => Err(format!("seed {seed}: the test panicked")),
    }
}

fn parse_seeds(list: &str) -> Vec<u64> {
    let number = |text: &str| text.parse::<u64>().expect("LIFECYCLE_SEEDS is a list such as 1-500,777");
    let ranges = list.split(',').map(|range| range.split_once('-').unwrap_or((range, range)));
    ranges.flat_map(|(first, last)| number(first)..=number(last)).collect()
}

#[test]
#[ignore = "long"]
fn nothing_acknowledged_is_lost() {
    let chosen = std::env::var("LIFECYCLE_SEEDS").ok();
    let seeds = parse_seeds(chosen.as_deref().unwrap_or(GATE_SEEDS));
    assert!(!seeds.is_empty(), "LIFECYCLE_SEEDS selects no seed");
    let (next, failed) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    let successes = Mutex::new(BTreeMap::<String, usize>::new());
    let work = || {
        while let Some(&seed) = seeds.get(next.fetch_add(1, Ordering::Relaxed)) {
            match test(seed) {
                Ok(counts) => {
                    counts.into_iter().for_each(|(kind, n)| *successes.lock().entry(kind).or_default() += n);
                }
                Err(report) => {
                    eprintln!("{report}\n");
                    failed.lock().push(seed);
                }
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let (failed, successes) = (failed.into_inner(), successes.into_inner());
    eprintln!("successful steps: {successes:?}");
    assert!(failed.is_empty(), "{} of {} seeds failed: {failed:?}", failed.len(), seeds.len());
    if parse_seeds(GATE_SEEDS).iter().all(|seed| seeds.contains(seed)) {
        let kinds =
            [items::kinds(), tables::kinds(), races::kinds(), nemesis::kinds(), recovery::kinds()].concat();
        let untested: Vec<_> = kinds.iter().filter(|kind| !successes.contains_key(*kind)).collect();
        assert!(untested.is_empty(), "these steps never succeeded: {untested:?}");
    }
}
