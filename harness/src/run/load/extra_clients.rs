//! Extra clients that add to the load on demand: those of a surge, or of the noisy table.
//!
//! They have arrivals of their own, so they never delay the workers. An arrival that finds no free client in time is dropped:
//! a backlog would prolong the extra load beyond its end.
//!
//! A *surge* is a fault that multiplies the load. The *noisy table* is the one that the workload `noisy-neighbour` overloads. A
//! *crowd* is the extra clients of one of these. *Arrivals* are the random times at which operations are due, given a rate.
//! Without a rate, each client sends again as soon as it has a response (a *closed loop*).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use growler_workloads::dynamodb::exchange;
use growler_workloads::workload::{BACK_OFF, Executor, Invocation, Next};
use parking_lot::Mutex;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::{Invoked, Load, Mode};
use crate::run::load::arrivals::Arrivals;
use crate::run::load::process_ids::Processes;

/// How long an arrival waits for a free client.
const PATIENCE: Duration = Duration::from_millis(100);

/// How long a client of a closed loop waits when the generator has nothing for it.
const IDLE: Duration = Duration::from_millis(5);

/// Once a surge has this many operations open, it prefers reads of recent keys, since concurrent writes are expensive to check.
const OPEN_MAX: u64 = 48;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Surge,
    Noise,
}

/// An instruction to a crowd: its first `clients` send at these arrivals, or in a closed loop if there are none.
#[derive(Clone, Default)]
struct Order {
    clients: usize,
    arrivals: Option<Arc<Mutex<Arrivals>>>,
}

struct Shared {
    load: Arc<Load>,
    purpose: Purpose,
    rng: Mutex<ChaCha8Rng>,
    sent: AtomicU64,
    open: AtomicU64,
}

/// A group of extra clients. They end with the main phase, or when it is dropped.
pub(crate) struct Crowd {
    shared: Arc<Shared>,
    orders: watch::Sender<Order>,
}

/// One extra client: its `client` number in the history, the source of its `process` numbers, and the executor it sends through.
pub(crate) type Member = (u64, Processes, Box<dyn Executor>);

impl Crowd {
    /// Creates a crowd, and spawns a task into `workers` for each of `members`. They are idle until `order` is called.
    pub(crate) fn start(
        load: &Arc<Load>,
        purpose: Purpose,
        seed: u64,
        members: Vec<Member>,
        workers: &mut JoinSet<()>,
    ) -> Self {
        let rng = Mutex::new(ChaCha8Rng::seed_from_u64(seed));
        let (sent, open) = Default::default();
        let shared = Arc::new(Shared { load: Arc::clone(load), purpose, rng, sent, open });
        let orders = watch::Sender::default();
        for (rank, member) in members.into_iter().enumerate() {
            workers.spawn(exchange::capturing(Arc::clone(&shared).follow(rank, member, orders.subscribe())));
        }
        Self { shared, orders }
    }

    /// Makes the first `clients` of the crowd send, and the others stop. Together they send `rate` operations per second, or in a
    /// closed loop without a rate.
    pub(crate) fn order(&self, clients: usize, rate: Option<f64>) {
        let Shared { load, rng, .. } = &*self.shared;
        let arrivals = |rate| Arrivals::new(rng.lock().random(), rate, load.clock.elapsed());
        let arrivals = rate.filter(|_| clients > 0).map(|rate| Arc::new(Mutex::new(arrivals(rate))));
        self.orders.send_replace(Order { clients, arrivals });
    }

    pub(crate) fn sent(&self) -> u64 {
        self.shared.sent.load(Ordering::Relaxed)
    }
}

impl Shared {
    async fn follow(self: Arc<Self>, rank: usize, member: Member, mut orders: watch::Receiver<Order>) {
        let (client, mut processes, executor) = member;
        let (load, mut mode) = (&*self.load, self.load.mode.clone());
        // A client process needs time to start.
        load.prepare(&executor).await;
        while *mode.borrow_and_update() == Mode::Go && !load.source.lock().is_ending {
            let order = orders.borrow_and_update().clone();
            let turn = async {
                if rank >= order.clients {
                    std::future::pending::<()>().await;
                }
                if let Some(wait) = order.arrivals.as_deref().and_then(|arrivals| self.next_arrival(arrivals))
                {
                    tokio::time::sleep(wait).await;
                }
            };
            tokio::select! {
                biased;
                changed = orders.changed() => if changed.is_ok() { continue } else { return },
                changed = mode.changed() => if changed.is_ok() { continue } else { return },
                () = turn => (),
            }
            let pause = self.send(client, &mut processes, &executor).await;
            // Only this client can release what it holds, such as a lock.
            while load.source.lock().generator.holds(client) && *mode.borrow() != Mode::Stop {
                self.send(client, &mut processes, &executor).await;
            }
            if let Some(pause) = pause.filter(|_| order.arrivals.is_none()) {
                tokio::time::sleep(pause).await;
            }
        }
    }

    /// Drops the arrivals that have waited too long, takes the next one, and returns the time until it is due.
    fn next_arrival(&self, arrivals: &Mutex<Arrivals>) -> Option<Duration> {
        let (now, mut arrivals) = (self.load.clock.elapsed(), arrivals.lock());
        arrivals.shed(now.saturating_sub(PATIENCE));
        Some(arrivals.take()?.saturating_sub(now))
    }

    /// Takes one operation from the generator, sends it and records it. Returns how long a closed loop should pause afterwards:
    /// `IDLE` if there was no operation, `BACK_OFF` if it was not served, and otherwise `None`.
    async fn send(
        &self,
        client: u64,
        processes: &mut Processes,
        executor: &dyn Executor,
    ) -> Option<Duration> {
        if !self.load.prepare(executor).await {
            return None;
        }
        let Some(begun) = self.begin(client, processes, executor.home()) else { return Some(IDLE) };
        self.sent.fetch_add(1, Ordering::Relaxed);
        self.open.fetch_add(1, Ordering::Relaxed);
        let is_served = self.load.complete(begun, client, processes, executor).await;
        self.open.fetch_sub(1, Ordering::Relaxed);
        (!is_served).then_some(BACK_OFF)
    }

    /// Takes a noise or surge operation from the generator, chooses its node (by default `home`), and records its invocation.
    /// `None` if there is none, or if the final reads have begun and this client has nothing to release, such as a lock.
    fn begin(&self, client: u64, processes: &mut Processes, home: usize) -> Option<Invoked> {
        let load = &self.load;
        let context = load.context(client);
        let mut source = load.source.lock();
        let holds = source.generator.holds(client);
        if source.is_ending && !holds {
            return None;
        }
        let (generator, seed) = (&mut *source.generator, self.rng.lock().random());
        let op = match self.purpose {
            Purpose::Noise => generator.noise(),
            Purpose::Surge => {
                let is_crowded = !holds && self.open.load(Ordering::Relaxed) >= OPEN_MAX;
                is_crowded.then(|| generator.burst(seed)).flatten().or_else(|| {
                    match generator.next(&context) {
                        Next::Op(op) => Some(op),
                        Next::Wait(_) | Next::Done => generator.burst(seed),
                    }
                })
            }
        }?;
        let node = load.node_for(&source, &op, client, home);
        Some(load.invoke(&mut source, Invocation { node: Some(node), ..op }, &context, processes, None))
    }
}
