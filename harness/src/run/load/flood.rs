//! Floods: hundreds of writes to an isolated node, which it may log but cannot commit.
//!
//! An ordinary client waits for its timeout, so a leader would step down with a few dozen open writes. The clients of a flood give
//! up on each response almost at once. Each write has a witness key of its own, so that no key gathers indeterminate writes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use growler_checker::history::EventType;
use growler_nemesis::fault::outage::Outage;
use growler_workloads::dynamodb::exchange;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::{Load, Member};

/// The clients of each node.
pub(super) const CLIENTS: usize = 8;

/// The most writes of one flood.
const WRITES: u64 = 400;

/// A client stops after so many responses: its node has stepped down, or does not wait for its peers.
const RESPONSES_MAX: u32 = 3;

/// Starts floods. Their clients end when this is dropped.
pub(crate) struct Flood {
    orders: watch::Sender<()>,
    unanswered: Arc<AtomicU64>,
}

impl Flood {
    /// Spawns a task into `workers` for each of `members`. They are idle until a flood begins while their node is isolated.
    pub(super) fn start(load: &Arc<Load>, members: Vec<Member>, workers: &mut JoinSet<()>) -> Self {
        let flood = Self { orders: watch::Sender::default(), unanswered: Arc::default() };
        for mut member in members {
            let (load, unanswered) = (Arc::clone(load), Arc::clone(&flood.unanswered));
            let mut orders = flood.orders.subscribe();
            workers.spawn(exchange::capturing(async move {
                while orders.changed().await.is_ok() {
                    load.flood(&mut member, &unanswered).await;
                }
            }));
        }
        flood
    }

    pub(crate) fn begin(&self) {
        self.unanswered.store(0, Ordering::Relaxed);
        self.orders.send_replace(());
    }

    /// How many writes of the latest flood were indeterminate.
    pub(crate) fn unanswered(&self) -> u64 {
        self.unanswered.load(Ordering::Relaxed)
    }
}

impl Load {
    async fn flood(&self, (number, processes, executor): &mut Member, unanswered: &AtomicU64) {
        let node = executor.home();
        let is_isolated =
            || self.source.lock().outages.with_only(Some(Outage::CutOff), self.nodes.len()).contains(&node);
        let mut responses = 0;
        while responses < RESPONSES_MAX
            && unanswered.load(Ordering::Relaxed) < WRITES
            && is_isolated()
            && self.prepare(&**executor).await
            && let Some(begun) =
                self.begin_aimed(*number, processes, node, |generator| Some(generator.witness()?.write))
        {
            match self.deliver(begun, *number, processes, &**executor).await.kind {
                EventType::Info => _ = unanswered.fetch_add(1, Ordering::Relaxed),
                _ => responses += 1,
            }
        }
    }
}
