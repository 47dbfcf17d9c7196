//! What a watch keeps in the system under test across windows: a table that all windows share, the canary's table, the
//! carried registers, and the keys of earlier windows that are not deleted yet.
//!
//! A *window* is one of the consecutive runs of a *watch* (`growler watch`). The *canary* is a separate table whose items the
//! probes read and write. *Carried registers* are written once, and read in later windows to find a late loss. An endpoint is
//! *avoided* if it keeps failing while others do not, and then gets only probes.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use growler_checker::dynamodb::error_class::ErrorClass;
use growler_clock::Moment;
use growler_workloads::SharedTable;
use growler_workloads::dynamodb::{Caps, Client};
use growler_workloads::probe::Canary;
use growler_workloads::set_up::error::SetUpError;
use growler_workloads::tables::{Tables, Tracker};
use growler_workloads::workload::Workload;
use parking_lot::Mutex;
use tokio::task::JoinSet;

use super::leader_search::LeaderSearch;
use super::prober::{Prober, RETRY};
use super::tear_down::{TEAR_DOWN, to_clean};
use crate::clean::{self, keep_marking, table_prefix};
use crate::interrupt::Interrupt;
use crate::run::driver::carried_registers::Carried;
use crate::run::health::{Access, Health};
use crate::run::recording::marks::WatchMarks;
use crate::spec::TestSpec;
use crate::target::{Connector, Leader, System};

/// The most windows whose keys can wait for deletion. Beyond that, the oldest window's keys stay in the table.
const BACKLOG_MAX: usize = 32;

/// The state that the windows of a watch share.
pub(crate) struct Tenancy {
    pub(crate) health: Arc<Health>,
    pub(crate) prober: Prober,
    pub(crate) annotations: Arc<WatchMarks>,
    pub(super) table: SharedTable,
    pub(super) canary: Arc<Canary>,
    pub(super) carried: Arc<Mutex<Carried>>,
    tables: Tables,
    /// A client that belongs to no window, and is exempt from the spending caps.
    client: Arc<Client>,
    leader: Option<Arc<Leader>>,
    search: LeaderSearch,
    /// The canary's probe keys, as `(key, partition)`. Empty until the first set-up has succeeded.
    probe_keys: Mutex<Vec<(String, String)>>,
    /// Whether the tables are believed to exist. False after a failure, since they may be gone.
    pub(super) has_tables: AtomicBool,
    /// The workloads of earlier windows whose keys are still to be deleted.
    backlog: Mutex<VecDeque<Arc<dyn Workload>>>,
    /// The task that writes the watch's heartbeat.
    marks: Mutex<JoinSet<()>>,
}

impl Tenancy {
    pub(crate) fn new(
        spec: &TestSpec,
        system: &System,
        connector: &Connector,
        carried_keys: usize,
        health: Health,
    ) -> anyhow::Result<Self> {
        let started = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%S.%3fZ").to_string();
        let existing = spec.target.access().and_then(|access| access.table.clone());
        let tables = Tables { prefix: table_prefix(Path::new(&started)), existing };
        let clients = connector.factory(system.endpoints(), spec.load.timeout, Caps::default())?;
        let (health, canary) = (Arc::new(health), Arc::new(Canary::new(&tables)));
        let table = SharedTable::new(&tables);
        // The health probes' item is removed with the shared table. If that table is the user's, it is one of the canary's items.
        let probed = if tables.existing.is_some() {
            Arc::clone(&canary)
        } else {
            Arc::new(Canary::new(&Tables {
                prefix: tables.prefix.clone(),
                existing: Some(table.name().to_owned()),
            }))
        };

        let client = Arc::new(clients.client(0)?);
        let probing = Arc::new(clients.client(0)?);
        let leader = system.route(spec).leader().cloned();
        if let Some(leader) = &leader {
            leader.steer(&client);
            leader.steer(&probing);
        }

        Ok(Self {
            prober: Prober::new(spec, Arc::clone(&health), probed, probing),
            health,
            annotations: Arc::default(),
            table,
            canary,
            carried: Arc::new(Mutex::new(Carried::new(carried_keys))),
            tables,
            client,
            leader,
            search: LeaderSearch::new(&clients)?,
            probe_keys: Mutex::default(),
            has_tables: AtomicBool::new(false),
            backlog: Mutex::default(),
            marks: Mutex::default(),
        })
    }

    /// Where the items of the window with this number go: the shared table, and a key prefix that no other window has, so that
    /// a late write cannot reach another window.
    pub(super) fn tables_of(&self, window: u64) -> Tables {
        let prefix = format!("{}w{window}-", self.tables.prefix);
        Tables { prefix, existing: Some(self.table.name().to_owned()) }
    }

    /// Prepares a window, after finding the leader if one is needed and unknown. The first window creates the tables, and starts
    /// the heartbeat and the health probes. A later one waits up to `patience` until each endpoint serves writes or is avoided,
    /// keeps `client` away from the avoided ones, and creates missing tables.
    ///
    /// Returns the canary's probe keys as `(key, partition)`, and a note if the shared table was missing.
    pub(super) async fn reach(
        &self,
        client: &Client,
        patience: Duration,
    ) -> Result<(Vec<(String, String)>, Option<String>), SetUpError> {
        if let Some(leader) = self.leader.as_ref().filter(|leader| !leader.is_known()) {
            self.search.run(leader, &self.canary).await?;
        }

        let keys = self.probe_keys.lock().clone();
        if keys.is_empty() {
            self.create(client).await?;
            self.marks.lock().spawn(keep_marking(Arc::clone(&self.canary), Arc::clone(&self.client)));
            let keys = self.canary.find_keys(client, client.nodes()).await?;
            self.probe_keys.lock().clone_from(&keys);
            self.prober.begin();
            return Ok((keys, None));
        }
        let is_missing = self.await_writes(patience).await;
        self.has_tables.fetch_and(!is_missing, Ordering::Relaxed);
        self.steer(client);
        if !self.has_tables.load(Ordering::Relaxed) {
            // If the tables were lost, the reads of the carried registers will show that.
            self.create(client).await?;
        }
        Ok((
            keys,
            is_missing.then(|| format!("the table {} was missing, and was created again", self.table.name())),
        ))
    }

    /// Runs the health probes, and tracks the leader even between windows, until the future is dropped.
    pub(crate) async fn keep_probing(&self) {
        let Some(leader) = &self.leader else { return self.prober.keep_probing().await };
        let following = async {
            while self.probe_keys.lock().is_empty() {
                tokio::time::sleep(RETRY).await;
            }
            leader.follow(|node| async move { self.search.write(&self.canary, node).await.is_ok() }).await
        };
        tokio::select! {
            () = self.prober.keep_probing() => (),
            never = following => match never {},
        }
    }

    /// Waits up to `patience` until every endpoint that is not avoided serves a write. Returns true, at once, if a probe finds
    /// the table missing, and false otherwise, also when `patience` runs out.
    async fn await_writes(&self, patience: Duration) -> bool {
        let (began, mut waiting) = (Moment::now(), Vec::from_iter(0..self.health.endpoints()));
        loop {
            let avoided = self.health.avoided();
            waiting.retain(|node| !avoided.contains(node));
            let failures = join_all(waiting.iter().map(|node| self.prober.probe(*node, Access::Write))).await;
            if failures
                .iter()
                .flatten()
                .any(|failure| ErrorClass::of(&failure.error) == ErrorClass::MissingTable)
            {
                return true;
            }
            waiting = waiting
                .into_iter()
                .zip(failures)
                .filter_map(|(node, failure)| failure.map(|_| node))
                .collect();
            let Some(node) = waiting.first().filter(|_| began.elapsed() < patience) else { return false };
            tokio::time::sleep(self.prober.pause(*node, Access::Write)).await;
        }
    }

    /// Keeps `client` and the watch's own client away from the avoided endpoints. Does nothing if the clients follow a leader.
    pub(super) fn steer(&self, client: &Client) {
        // With a leader, the clients already follow it.
        if self.leader.is_some() {
            return;
        }

        let avoided = self.health.avoided();
        client.avoid(&avoided);
        self.client.avoid(&avoided);
    }

    /// Awaits `work`. Meanwhile it sends write probes to the endpoints in turn, and keeps `client` away from the avoided ones.
    /// `work` retries by itself, which would otherwise hide an outage.
    pub(super) async fn probed<T>(self: &Arc<Self>, client: &Client, work: impl Future<Output = T>) -> T {
        let (mut work, mut probes, mut node) = (std::pin::pin!(work), JoinSet::new(), 0);
        loop {
            if let Ok(done) = tokio::time::timeout(RETRY, &mut work).await {
                return done;
            }
            self.steer(client);
            while probes.try_join_next().is_some() {}
            node = (node + 1) % self.health.endpoints();
            if !self.health.is_down(node, Access::Write) {
                let tenancy = Arc::clone(self);
                probes.spawn(async move { tenancy.prober.probe(node, Access::Write).await });
            }
        }
    }

    /// Probes reads and writes at each endpoint that is not avoided, so that `health` learns whether there is an outage.
    pub(super) async fn survey(&self) {
        let avoided = self.health.avoided();
        let used = (0..self.health.endpoints()).filter(|node| !avoided.contains(node));
        let probes = used.flat_map(|node| {
            Access::ALL.map(|access| async move {
                // A failed probe is repeated, because it takes two failures to suspect an outage.
                self.prober.probe(node, access).await?;
                self.prober.probe(node, access).await
            })
        });
        join_all(probes).await;
    }

    async fn create(&self, client: &Client) -> Result<(), SetUpError> {
        self.table.create(client).await?;
        self.canary.create_table(client).await?;
        self.prober.canary.create_table(client).await?;
        self.has_tables.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Queues the keys of a finished window's workload for deletion. If the queue was full, leaves the oldest window's keys in
    /// the table and returns a note on that.
    pub(super) fn retire(&self, workload: Arc<dyn Workload>) -> Option<String> {
        let mut backlog = self.backlog.lock();
        backlog.push_back(workload);
        (backlog.len() > BACKLOG_MAX).then(|| {
            backlog.pop_front();
            format!("the keys of an earlier window could not be deleted, and stay in {}", self.table.name())
        })
    }

    /// Deletes the queued keys of earlier windows, and the registers that are no longer carried. After an error, the next call
    /// tries the rest again.
    pub(super) async fn sweep(&self, client: &Client) -> Result<(), SetUpError> {
        loop {
            let Some(workload) = self.backlog.lock().front().cloned() else { break };
            workload.tear_down(client).await?;
            self.backlog.lock().pop_front();
        }
        let retired = self.carried.lock().retired.clone();
        self.table.remove(client, &retired).await?;
        self.carried.lock().retired.clear();
        Ok(())
    }

    /// Stops the heartbeat, and removes the watch's tables or items if the system outlives the watch. If the removal fails,
    /// returns a message that says what is left and how to remove it.
    pub(crate) async fn vacate(&self, spec: &TestSpec, interrupt: &Interrupt) -> Option<String> {
        let mut marks = std::mem::take(&mut *self.marks.lock());
        marks.shutdown().await;
        let endpoints = spec.target.outliving()?;
        let (client, existing) = (&*self.client, self.tables.existing.as_deref());
        self.steer(client);
        let tracker = Tracker::new(spec.deadlines.tables, |_| ());
        let removal = tracker.track(async {
            let items = async {
                if existing.is_none() {
                    return self.table.delete(client).await;
                }
                self.carried.lock().retire_all();
                self.sweep(client).await
            };
            let (items, canary) = tokio::join!(items, self.canary.tear_down(client));
            items.and(canary)
        });
        let limit = TEAR_DOWN.saturating_add(spec.deadlines.tables);
        let why = tokio::select! {
            removed = removal => removed.err()?.to_string(),
            () = interrupt.wait_insisted() => "interrupted twice".to_owned(),
            () = tokio::time::sleep(limit) => format!("no response within {limit:?}"),
        };
        let prefix = &self.tables.prefix;
        let leader = self.leader.as_deref().map(Leader::current);
        let command = clean::command(&to_clean(&endpoints, leader), existing, prefix);
        Some(format!("LEFT BEHIND: what begins with {prefix}: {why}; to clean up: {command}"))
    }
}
