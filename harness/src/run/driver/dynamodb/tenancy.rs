//! What a watch keeps in the system from window to window: two tables, the carried registers, and old keys.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use growler_workloads::SharedTable;
use growler_workloads::dynamodb::{Caps, Client};
use growler_workloads::internal::PrepareError;
use growler_workloads::probe::Canary;
use growler_workloads::tables::{Tables, Tracker};
use growler_workloads::workload::{SetUpError, Workload};
use parking_lot::Mutex;
use tokio::task::JoinSet;

use super::tear_down::TEAR_DOWN;
use crate::clean::{self, keep_marking, table_prefix};
use crate::interrupt::Interrupt;
use crate::run::driver::carried_registers::Carried;
use crate::run::health::Health;
use crate::spec::TestSpec;
use crate::target::{Connector, System};

/// Between two attempts to reach a system that is out of service.
const RETRY: Duration = Duration::from_millis(500);
/// Windows whose keys may wait for their removal.
const BACKLOG_MAX: usize = 32;

/// The state that the windows of a watch share.
pub(crate) struct Tenancy {
    pub(crate) health: Health,
    pub(super) table: SharedTable,
    pub(super) canary: Arc<Canary>,
    pub(super) carried: Arc<Mutex<Carried>>,
    tables: Tables,
    /// Outside every window and its caps.
    client: Arc<Client>,
    /// Empty until the first set-up has succeeded.
    probe_keys: Mutex<Vec<(String, String)>>,
    /// False after a failure, since the tables may be gone.
    pub(super) has_tables: AtomicBool,
    /// The workloads of earlier windows, which know their keys.
    backlog: Mutex<VecDeque<Arc<dyn Workload>>>,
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
        Ok(Self {
            health,
            table: SharedTable::new(&tables),
            canary: Arc::new(Canary::new(&tables)),
            carried: Arc::new(Mutex::new(Carried::new(carried_keys))),
            tables,
            client: Arc::new(clients.client(0)?),
            probe_keys: Mutex::default(),
            has_tables: AtomicBool::new(false),
            backlog: Mutex::default(),
            marks: Mutex::default(),
        })
    }

    /// Where a window's items go. No other window has its prefix, so a late write cannot reach another window.
    pub(super) fn tables_of(&self, window: u64) -> Tables {
        let prefix = format!("{}w{window}-", self.tables.prefix);
        Tables { prefix, existing: Some(self.table.name().to_owned()) }
    }

    /// Waits until the system serves, for at most `patience`, and returns the probe keys. The first window does not wait.
    pub(super) async fn reach(
        &self,
        client: &Client,
        patience: Duration,
    ) -> Result<Vec<(String, String)>, PrepareError> {
        let (began, keys) = (Instant::now(), self.probe_keys.lock().clone());
        let Some((key, _)) = keys.first() else {
            self.create(client).await?;
            self.marks.lock().spawn(keep_marking(Arc::clone(&self.canary), Arc::clone(&self.client)));
            let keys = self.canary.find_keys(client, client.nodes()).await?;
            self.probe_keys.lock().clone_from(&keys);
            return Ok(keys);
        };
        for node in 0.. {
            let sent = Instant::now();
            let Err(failure) = self.canary.write(client, node, key).await else { break };
            self.health.failed(sent, &failure.to_string());
            if failure.error == "ResourceNotFoundException" {
                self.has_tables.store(false, Ordering::Relaxed);
                break;
            }
            if began.elapsed() >= patience {
                break;
            }
            tokio::time::sleep(RETRY).await;
        }
        if !self.has_tables.load(Ordering::Relaxed) {
            // If they were lost, the reads of the carried registers will show it.
            self.create(client).await?;
        }
        Ok(keys)
    }

    /// Does work that retries by itself, and probes the system while that takes long: it must not hide an outage.
    pub(super) async fn probed<T>(
        self: &Arc<Self>,
        client: &Arc<Client>,
        work: impl Future<Output = T>,
    ) -> T {
        let key = self.probe_keys.lock().first().map(|(key, _)| key.clone());
        let (mut work, mut probes, mut node) = (std::pin::pin!(work), JoinSet::new(), 0);
        loop {
            if let Ok(done) = tokio::time::timeout(RETRY, &mut work).await {
                return done;
            }
            while probes.try_join_next().is_some() {}
            let Some(key) = key.clone() else { continue };
            let (tenancy, client) = (Arc::clone(self), Arc::clone(client));
            node += 1;
            probes.spawn(async move {
                let sent = Instant::now();
                match tenancy.canary.write(&client, node, &key).await {
                    Ok(_) => tenancy.health.served(),
                    Err(failure) => tenancy.health.failed(sent, &failure.to_string()),
                }
            });
        }
    }

    async fn create(&self, client: &Client) -> Result<(), PrepareError> {
        self.table.create(client).await?;
        self.canary.create_table(client).await?;
        self.has_tables.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Queues a window's keys for removal. Returns a note if that pushed out those of another.
    pub(super) fn retire(&self, workload: Arc<dyn Workload>) -> Option<String> {
        let mut backlog = self.backlog.lock();
        backlog.push_back(workload);
        (backlog.len() > BACKLOG_MAX).then(|| {
            backlog.pop_front();
            format!("the keys of an earlier window could not be deleted, and stay in {}", self.table.name())
        })
    }

    /// Deletes all keys that are no longer in use. What stays is tried again by the next call.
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

    /// Removes everything from a system that outlives the watch. Returns what is left, and how to remove it.
    pub(crate) async fn vacate(&self, spec: &TestSpec, interrupt: &Interrupt) -> Option<String> {
        let mut marks = std::mem::take(&mut *self.marks.lock());
        marks.shutdown().await;
        let endpoints = spec.target.outliving()?;
        let (client, existing) = (&*self.client, self.tables.existing.as_deref());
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
        let command = clean::command(&endpoints.value_per_region(), existing, prefix);
        Some(format!("LEFT BEHIND: what begins with {prefix}: {why}; to clean up: {command}"))
    }
}
