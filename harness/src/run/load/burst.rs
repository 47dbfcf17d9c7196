//! Bursts: operations on recently written keys, sent to a node at the moment it returns from a fault.
//!
//! A node that wakes with an old state may serve it for a millisecond, which the ordinary load rarely hits. So each
//! node has extra clients, idle until then. Half of them, the *early* ones, send an operation just before a resume or
//! heal, which waits at the node. The *late* ones follow in the next milliseconds: a lease may be renewed by an old
//! message that the node reads only after the waiting requests. An unreachable node gets all operations after its
//! return. The operations come from the generator and are recorded like all others.
//!
//! A burst has 32 clients, but at most twice `--concurrency`, and sends about one second's worth of `--rate` at most.
//! Bursts are reads, in `cas-register` also conditional writes, and count towards `--rate` and the caps. `upsert`,
//! `index`, `stream`, `ttl`, `mutex`, `long-fork` and registers with eventual reads have none. `burst_waiting` in the
//! fault's evidence counts the operations that were open at the heal.
//!
//! A *witness* is a key that is written once and then reread. Witnesses, readers and followers have extra clients too.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use growler_checker::history::Event;
use growler_nemesis::fault::outage::Outage;
use growler_nemesis::run::Observer;
use growler_nemesis::stage::FaultId;
use growler_plan::NodeName;
use growler_workloads::dynamodb::exchange;
use growler_workloads::workload::Executor;
use parking_lot::Mutex;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::Load;
use super::flood::{self, Flood};
use super::process_ids::Processes;
use super::witnesses::Witnesses;
use super::{followers, noise, readers, surge};
use crate::spec::TestSpec;

/// The most clients of a burst.
const CLIENTS: usize = 32;

/// The most clients of a burst in a run's further workloads, and with external clients, each of which is a process.
const FEW_CLIENTS: usize = 4;

/// How long before a heal the first operations are sent: enough to connect on a busy machine.
const NOTICE: Duration = Duration::from_millis(100);

/// The nth late client waits n² times this long: up to 28 ms, and densest at the start.
const STAGGER: Duration = Duration::from_micros(125);

/// The least time between two bursts of a crash loop or rolling restart.
const BETWEEN_RESTARTS: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    /// The clients of one burst. Each node has as many.
    pub(crate) clients: usize,
    /// Each node's clients for witness keys, which are numbered after those of bursts.
    pub(crate) witnesses: usize,
    /// Each node's clients for floods, which are numbered after those.
    pub(crate) flooders: usize,
    /// The extra clients of surges and noise, which come next.
    pub(crate) others: usize,
    /// The read-only clients, and then those that try followers. They are numbered last.
    pub(crate) readers: usize,
    notice: Duration,
    seed: u64,
}

impl Settings {
    /// Sizes the extra clients. Under a light load, a burst has at most twice `--concurrency` clients, and half of
    /// `--rate`, since each sends up to two operations.
    pub(crate) fn of(spec: &TestSpec) -> Self {
        let most = match (spec.is_companion(), spec.client.is_some()) {
            (false, false) => CLIENTS,
            (false, true) | (true, false) => FEW_CLIENTS,
            (true, true) => 1,
        };
        let by_rate = spec.load.rate.map_or(most, |rate| (rate / 2.0).ceil() as usize);
        let clients = most.min(by_rate).min(spec.load.concurrency.saturating_mul(2));
        Self {
            clients: if spec.faults.kinds.is_empty() { 0 } else { clients },
            // Caps reserve no final reads for witness keys.
            witnesses: if spec.faults.scenarios.is_some() && !spec.load.is_capped() { clients } else { 0 },
            flooders: if spec.may_flood() { flood::CLIENTS } else { 0 },
            others: surge::clients(spec) + noise::clients(spec),
            readers: readers::clients(spec) + followers::clients(spec),
            notice: NOTICE.min(spec.load.timeout / 4),
            seed: spec.seeds.stream("bursts"),
        }
    }

    /// The total number of extra clients in a system with this many nodes.
    pub(crate) fn all(self, nodes: usize) -> usize {
        nodes * self.per_node() + self.others + self.readers
    }

    pub(crate) fn per_node(self) -> usize {
        self.clients + self.witnesses + self.flooders
    }
}

/// With `leader-only`, the ranges of client numbers that deliberately send to a fixed node, even a follower: those of
/// bursts and witnesses, and those of readers and followers.
pub(crate) fn deliberate_clients(spec: &TestSpec) -> Vec<Range<u64>> {
    if !spec.is_leader_only() {
        return Vec::new();
    }

    let settings = Settings::of(spec);
    let first = spec.load.concurrency as u64 + 1;
    let bursts = first..first + (spec.target.nodes().len() * settings.per_node()) as u64;
    let first_reader = bursts.end + settings.others as u64;
    vec![bursts, first_reader..first_reader + settings.readers as u64]
}

/// An instruction to a node's burst clients: the first `clients` of them each send `operations` operations. With zero
/// operations, they only get ready.
#[derive(Debug, Clone, Copy, Default)]
struct Order {
    clients: usize,
    operations: usize,
    /// The heal is still to come, so the late clients do nothing.
    is_early: bool,
}

/// The load's observer of the nemesis. It tells the load which nodes a fault makes unavailable, and sends a burst when they
/// return. It owns the burst and witness clients, which end when it is dropped.
pub(crate) struct Bursts {
    pub(crate) load: Arc<Load>,
    settings: Settings,
    nodes: Vec<Node>,
    pub(crate) witnesses: Witnesses,
    pub(crate) flood: Flood,
    last_restart: Mutex<Option<Instant>>,
}

struct Node {
    orders: watch::Sender<Order>,
    /// How many operations of its clients are open.
    open: Arc<AtomicU64>,
}

impl Bursts {
    /// Spawns each node's burst and witness clients into `workers`, where they wait for orders. `before` holds the events that
    /// were recorded before the load. `executor` opens a client of the node with the given index, and `impatient` one of a flood.
    pub(crate) fn start(
        load: &Arc<Load>,
        settings: Settings,
        before: &[Event],
        workers: &mut JoinSet<()>,
        executor: impl Fn(usize) -> anyhow::Result<Box<dyn Executor>>,
        impatient: impl Fn(usize) -> anyhow::Result<Box<dyn Executor>>,
    ) -> anyhow::Result<Arc<Self>> {
        let mut seeds = ChaCha8Rng::seed_from_u64(settings.seed);
        let all = settings.all(load.nodes().len()) as u64;
        let mut nodes = Vec::new();
        for index in 0..load.nodes().len() {
            let node = Node { orders: watch::Sender::default(), open: Arc::default() };
            for rank in 0..settings.clients {
                let extra = (index * settings.clients + rank) as u64;
                let client = Client {
                    load: Arc::clone(load),
                    executor: executor(index)?,
                    // Burst clients are numbered after the workers and the set-up's probing client.
                    number: load.concurrency() + 1 + extra,
                    rank,
                    processes: Processes::of_extra(extra, all, load.concurrency(), before),
                    rng: ChaCha8Rng::seed_from_u64(seeds.random()),
                    open: Arc::clone(&node.open),
                };
                workers.spawn(exchange::capturing(client.follow(node.orders.subscribe())));
            }
            nodes.push(node);
        }

        let mut members = Vec::new();
        let first_flooder = nodes.len() * (settings.clients + settings.witnesses);
        for extra in nodes.len() * settings.clients..nodes.len() * settings.per_node() {
            let processes = Processes::of_extra(extra as u64, all, load.concurrency(), before);
            let node = extra % nodes.len();
            let executor = if extra < first_flooder { executor(node) } else { impatient(node) }?;
            members.push((load.concurrency() + 1 + extra as u64, processes, executor));
        }
        let flood = Flood::start(load, members.split_off(nodes.len() * settings.witnesses), workers);
        let witnesses = Witnesses::start(load, members, workers);
        Ok(Arc::new(Self {
            load: Arc::clone(load),
            settings,
            nodes,
            witnesses,
            flood,
            last_restart: Mutex::default(),
        }))
    }

    /// Starts one burst, with its clients divided among these nodes. Each client sends `operations`. `is_early` means that the
    /// nodes have not returned yet.
    fn order(&self, nodes: &[usize], operations: usize, is_early: bool) {
        for (position, node) in nodes.iter().enumerate() {
            let clients = self.settings.clients.saturating_sub(position).div_ceil(nodes.len());
            self.nodes[*node].orders.send_replace(Order { clients, operations, is_early });
        }
    }

    fn returning(&self, fault: FaultId) -> Vec<usize> {
        self.load.source.lock().outages.returning(fault)
    }

    fn index(&self, node: &str) -> Option<usize> {
        self.load.nodes().iter().position(|name| *name == node)
    }
}

impl Observer for Bursts {
    fn outage_begins(&self, fault: FaultId, outage: Outage, nodes: &[NodeName]) {
        let nodes: Vec<_> = nodes.iter().filter_map(|node| self.index(node)).collect();
        // An order without operations starts external client processes now, so that they are ready for the heal.
        self.order(&nodes, 0, false);
        self.load.outage_begins(fault, outage, nodes);
    }

    fn notice(&self) -> Duration {
        self.settings.notice
    }

    fn heal_is_near(&self, fault: FaultId) {
        let nodes = self.returning(fault);
        self.order(&nodes, 1, true);
        self.witnesses.precede_return(&nodes);
    }

    fn waiting(&self, fault: FaultId) -> Option<u64> {
        let open = |node: &usize| self.nodes[*node].open.load(Ordering::Relaxed);
        Some(self.returning(fault).iter().map(open).sum())
    }

    fn outage_ends(&self, fault: FaultId) {
        let nodes = self.returning(fault);
        let had_notice = self.load.outage_ends(fault) != Some(Outage::Unreachable);
        self.order(&nodes, if had_notice { 1 } else { 2 }, false);
    }

    fn restarted(&self, node: &str) {
        let mut last = self.last_restart.lock();
        if last.is_none_or(|last| last.elapsed() >= BETWEEN_RESTARTS) {
            *last = Some(Instant::now());
            self.order(self.index(node).as_slice(), 2, false);
        }
    }
}

/// The bursts of all workloads of a run, the lead's first.
pub(crate) struct AllBursts(pub(crate) Vec<Arc<Bursts>>);

impl Observer for AllBursts {
    fn outage_begins(&self, fault: FaultId, outage: Outage, nodes: &[NodeName]) {
        self.0.iter().for_each(|bursts| bursts.outage_begins(fault, outage, nodes));
    }

    fn notice(&self) -> Duration {
        self.0[0].notice()
    }

    fn heal_is_near(&self, fault: FaultId) {
        self.0.iter().for_each(|bursts| bursts.heal_is_near(fault));
    }

    fn waiting(&self, fault: FaultId) -> Option<u64> {
        self.0.iter().map(|bursts| bursts.waiting(fault)).sum()
    }

    fn outage_ends(&self, fault: FaultId) {
        self.0.iter().for_each(|bursts| bursts.outage_ends(fault));
    }

    fn restarted(&self, node: &str) {
        self.0.iter().for_each(|bursts| bursts.restarted(node));
    }
}

/// One of a node's burst clients. It has one operation open at a time.
struct Client {
    load: Arc<Load>,
    executor: Box<dyn Executor>,
    number: u64,
    /// Its index among the burst clients of its node. Those with an odd index are the late ones.
    rank: usize,
    processes: Processes,
    rng: ChaCha8Rng,
    open: Arc<AtomicU64>,
}

impl Client {
    async fn follow(mut self, mut orders: watch::Receiver<Order>) {
        while orders.changed().await.is_ok() {
            let order = *orders.borrow_and_update();
            let is_late = self.rank % 2 == 1;
            if self.rank >= order.clients || (is_late && order.is_early) {
                continue;
            }
            if order.operations == 0 {
                self.load.prepare(&*self.executor).await;
            } else if is_late && self.rank > 1 {
                tokio::time::sleep(STAGGER * (self.rank as u32 / 2).pow(2)).await;
            }
            for _ in 0..order.operations {
                self.send().await;
            }
        }
    }

    async fn send(&mut self) {
        let Self { load, executor, number, processes, .. } = self;
        load.prepare(&**executor).await;
        let seed = self.rng.random();
        if let Some(begun) =
            load.begin_aimed(*number, processes, executor.home(), |generator| generator.burst(seed))
        {
            self.open.fetch_add(1, Ordering::Relaxed);
            load.complete(begun, *number, processes, &**executor).await;
            self.open.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests;
