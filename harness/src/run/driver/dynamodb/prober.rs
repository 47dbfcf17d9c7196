//! The health probes of a watch. They distinguish an outage from a stray failure, and detect its end, at any rate of the load.
//!
//! A *watch* (`growler watch`) tests a system that stays up. Its probes use the load's table, because throttling and permissions
//! apply to single tables.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use growler_clock::Moment;
use growler_workloads::dynamodb::{Client, Failure};
use growler_workloads::probe::Canary;
use growler_workloads::workload::{Mode, Service};
use parking_lot::Mutex;

use crate::run::health::{Access, Health};
use crate::spec::TestSpec;

/// The pause between two probes of one kind at one endpoint.
pub(super) const RETRY: Duration = Duration::from_millis(500);

/// The longest pause between probes, which applies during an outage if `--rate` is very low.
const RETRY_MAX: Duration = Duration::from_secs(30);

const KEY: &str = "probe";

/// Sends requests for one item to single endpoints, and reports their outcomes to [`Health`].
pub(crate) struct Prober {
    health: Arc<Health>,
    pub(super) canary: Arc<Canary>,
    /// Sends the probes. It also reaches endpoints that the load avoids, but follows the leader if there is one.
    client: Arc<Client>,
    read: Service,
    /// False until the first set-up has made the table.
    has_begun: AtomicBool,
    /// The pause after a failed probe during an outage.
    pause: Mutex<Duration>,
    /// The number of probes that were served, indexed by [`Access`].
    served: [AtomicU64; 2],
}

impl Prober {
    pub(super) fn new(
        spec: &TestSpec,
        health: Arc<Health>,
        canary: Arc<Canary>,
        client: Arc<Client>,
    ) -> Self {
        let is_strong = Mode::of(&spec.promise) == Mode::Strong;
        let read = if is_strong { Service::StrongRead } else { Service::EventualRead };
        let (has_begun, pause) = (AtomicBool::new(false), Mutex::new(RETRY));
        Self { health, canary, client, read, has_begun, pause, served: Default::default() }
    }

    pub(super) fn begin(&self) {
        self.has_begun.store(true, Ordering::Relaxed);
    }

    /// Sets the pause between probes during an outage to the interval of a load of `rate` operations per second, clamped to
    /// `RETRY..=RETRY_MAX`. `None`, an unlimited rate, gives `RETRY`.
    pub(crate) fn follow_rate(&self, rate: Option<f64>) {
        let seconds = rate.map_or(0.0, f64::recip).clamp(RETRY.as_secs_f64(), RETRY_MAX.as_secs_f64());
        *self.pause.lock() = Duration::from_secs_f64(seconds);
    }

    /// How long to wait after a failed probe: the pause that `follow_rate` set if `node` is down for `access`, or else `RETRY`.
    pub(super) fn pause(&self, node: usize, access: Access) -> Duration {
        if self.health.is_down(node, access) { *self.pause.lock() } else { RETRY }
    }

    /// The numbers of probes that succeeded since the last call, as `[reads, writes]`.
    pub(crate) fn take_served(&self) -> [u64; 2] {
        self.served.each_ref().map(|count| count.swap(0, Ordering::Relaxed))
    }

    /// Sends one probe, reports its outcome to `Health`, and returns its failure, if any. Before the first set-up, it sends
    /// nothing and returns `None`.
    pub(super) async fn probe(&self, node: usize, access: Access) -> Option<Failure> {
        if !self.has_begun.load(Ordering::Relaxed) {
            return None;
        }
        let service = if access == Access::Read { self.read } else { Service::Write };
        let sent = Moment::now();
        let failure = self.canary.ask(&self.client, node, KEY, service).await.err();
        if let Some(failure) = &failure {
            self.health.failed(node, access, sent, &failure.to_string());
        } else {
            self.served[access as usize].fetch_add(1, Ordering::Relaxed);
            self.health.served(node, access);
        }
        failure
    }

    /// Probes each endpoint and kind of request whose health is in doubt, until the future is dropped.
    pub(crate) async fn keep_probing(&self) {
        let all = (0..self.health.endpoints()).flat_map(|node| Access::ALL.map(|access| (node, access)));
        join_all(all.map(|(node, access)| self.follow(node, access))).await;
    }

    async fn follow(&self, node: usize, access: Access) {
        loop {
            let has_failed =
                self.health.needs_probe(node, access) && self.probe(node, access).await.is_some();
            tokio::time::sleep(if has_failed { self.pause(node, access) } else { RETRY }).await;
        }
    }
}
