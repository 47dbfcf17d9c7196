//! What a run tells a workload about its load.

use std::time::{Duration, Instant};

use growler_checker::promise::{EVENTUAL, Terms};

use crate::case_plan::CasePlan;
use crate::tables::{TABLE_WAIT, Tables};

/// The shape of the load, as the command line gives it.
#[derive(Debug, Clone, PartialEq)]
pub struct Shape {
    /// Keys in use at a time.
    pub keys: usize,
    /// How keys are chosen: uniform, zipf, or one hot key.
    pub popularity: Popularity,
    /// Operations on one key before it retires.
    pub ops_per_key: u64,
    /// Workers.
    pub concurrency: usize,
    /// The seed of the generator's own named stream.
    pub seed: u64,
    /// Where its items go.
    pub tables: Tables,
    /// How reads are asked for, and how the run ends.
    pub mode: Mode,
    /// The properties of the store that checks rely on, and the bounds beyond its promise.
    pub terms: Terms,
    /// How long the replicas may take to agree once nothing is broken or written any more.
    pub convergence: Deadline,
    /// How long a node may take to serve again what it has, such as a log or the index of a restored table.
    pub recovery: Duration,
    /// Old images are known to be wrong, so more reads must make up for them.
    pub distrusts_images: bool,
    /// The clocks of its nodes are made to jump.
    pub clocks_jump: bool,
    /// How long a stream or global index gets to catch up.
    pub catch_up: Deadline,
    /// The region of each node, as in [`ClientOptions::regions`](crate::dynamodb::ClientOptions::regions).
    pub regions: Vec<String>,
    /// The zero of the run's clock.
    pub clock_start: Instant,
    /// How long the load is planned to last.
    pub duration: Duration,
    /// How far a restored item may be from the requested time.
    pub restore_tolerance: Duration,
    /// Whether the store declares that a restore holds whole transactions.
    pub restore_transactions: bool,
    /// How long one restore may take.
    pub table_wait: Duration,
    /// How long `ttl` waits for the server to delete an expired item.
    pub ttl_wait: Duration,
    /// Whether the endpoint is on another machine, where tables may be slow to create and cost money.
    pub is_remote: bool,
    /// The consistency model that the run is checked against, if it is known.
    pub promise: Option<String>,
    /// Which cases `api` runs.
    pub cases: CasePlan,
    /// Whether `upsert` and `rw-register` provoke races on fresh keys.
    pub provokes_races: bool,
}

/// A small, strongly consistent load on a local server.
impl Default for Shape {
    fn default() -> Self {
        let convergence = Deadline::bound(Duration::from_secs(10));
        Self {
            keys: 4,
            popularity: Popularity::Uniform,
            ops_per_key: 100,
            concurrency: 4,
            seed: 1,
            tables: Tables::own("growler-"),
            mode: Mode::Strong,
            terms: Terms::default(),
            convergence,
            recovery: convergence.wait,
            distrusts_images: false,
            clocks_jump: false,
            catch_up: convergence,
            regions: Vec::new(),
            clock_start: Instant::now(),
            duration: Duration::from_secs(30),
            // What AWS documents for backups.
            restore_tolerance: Duration::from_secs(60),
            restore_transactions: false,
            table_wait: TABLE_WAIT,
            // Some servers sweep once a minute, and may miss an item once.
            ttl_wait: Duration::from_secs(150),
            is_remote: false,
            promise: None,
            cases: CasePlan::default(),
            provokes_races: false,
        }
    }
}

/// How long replicas, a stream or a global index get to catch up after the last write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Deadline {
    /// How long it is waited for.
    pub wait: Duration,
    /// Whether what is missing then is a violation. If not, it is undecided.
    pub is_bound: bool,
}

impl Deadline {
    /// One that the system must meet.
    #[must_use]
    pub fn bound(wait: Duration) -> Self {
        Self { wait, is_bound: true }
    }

    /// One at which the run only stops waiting.
    #[must_use]
    pub fn unbounded(wait: Duration) -> Self {
        Self { wait, is_bound: false }
    }
}

/// How a load reads, during the run and at its end. It follows from the promise.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Reads are strong, and a client stays with its node.
    Strong,
    /// Reads may be stale, clients go from node to node, and in the end each replica is asked for what it
    /// holds.
    Eventual,
}

impl Mode {
    /// The mode in which `promise` can be judged.
    #[must_use]
    pub fn of(promise: &str) -> Self {
        if EVENTUAL.contains(&promise) { Self::Eventual } else { Self::Strong }
    }
}

/// How popular the keys are.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Popularity {
    /// Every key alike.
    Uniform,
    /// The k-th key in proportion to 1 / k^exponent.
    Zipf(f64),
    /// One key takes this share of the operations, the others the rest alike.
    Hot(f64),
}
