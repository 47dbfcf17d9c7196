//! The driver of the user's own clients: processes (`docs/guides/other-systems.md#external-clients`), or Rust code in
//! this one (`docs/guides/other-systems.md#tests-in-rust`).
//!
//! Each worker has a [`client`] from the [`pool`], and each node one more for set-up and recovery probes. All are started
//! before the load, so that no operation waits for an interpreter.
//!
//! # When a client misbehaves
//!
//! - It is silent for twice the timeout, exits, or sends an invalid response or a line over 1 MiB: the operation is `info`,
//!   and growler restarts the client. Above 5 % of the requests outside faults, the run is vacuous.
//! - It responds `ok` with a value of the wrong type, such as `"17"` for 17: the value is recorded as the system's, and is
//!   an anomaly, usually `phantom-value`.
//! - It responds `ok` without a needed value, or with other steps than it was sent: `client-unusable-result`. It might hide
//!   an anomaly, so a single one makes the run `unknown`.
//! - It does not start, fails the set-up, or fails the recovery probes: exit code 4, and no finding against the system.
//! - It lacks a needed function, or speaks another version: exit code 254.

mod binding;
mod client;
pub(super) mod handshake;
mod hindrances;
mod linked;
mod log;
mod pool;
mod process;
mod request_faults;
mod session;
mod set_up;

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use growler_checker::finding::{Note, NoteKind};
use growler_checker::verdict::Check;
use growler_nemesis::cluster::Cluster;
use growler_results::verdict::Choice;
use growler_results::verdict::errors::RequestError;
use growler_results::verdict::node_events::Round;
use growler_workloads::dynamodb::Endpoint;
use growler_workloads::dynamodb::mishaps::Mishaps;
use growler_workloads::external::protocol::{Call, Reply};
use growler_workloads::external::{ExternalWorkload, error_name};
use growler_workloads::tables::Tables;
use growler_workloads::workload::{Executor, Generator, Service};
use parking_lot::Mutex;
use reqwest::Url;

use self::binding::CustomWorkload;
use self::client::{Client, Launcher, Trouble};
use self::hindrances::Hindrances;
use self::pool::{Pool, Shared, Worker, nodes_in_use};
use self::request_faults::RequestFaults;
use super::fault_target::WithClients;
use super::{Criteria, Driver, PROBE_KEY, Prepared, SetUpFailure, impatient};
use crate::clock::RunClock;
use crate::run::Run;
use crate::run::shape::shape;
use crate::spec::UserClient;
use crate::target::{Route, System};

/// Starting a client, `set-up` and `tear-down` may each take this many times `--recovery`, if the user set that.
const PATIENCE: u32 = 3;
/// Otherwise they may take this long, so that a client which cannot work is reported soon.
const USUAL_PATIENCE: Duration = Duration::from_secs(30);
/// The URL schemes that use TLS. A client checks such a URL's host name against the server's certificate, so the name cannot be
/// replaced with the address of growler's proxy.
const TLS: [&str; 3] = ["https", "rediss", "wss"];
const SECOND_NS: u64 = 1_000_000_000;

/// The driver that sends a workload's operations through the user's own clients.
pub(crate) struct External {
    pool: Arc<Pool>,
    endpoints: Vec<Endpoint>,
    route: Route,
    request_faults: RequestFaults,
    concurrency: usize,
    /// Whether the consistency model orders each session's operations. Each client process is then a session, even if
    /// it reports none.
    orders_sessions: bool,
    /// The indexes of the nodes that set-up and tear-down may use.
    members: Mutex<Vec<usize>>,
    /// The clients that the set-up started, as `(node, client, whether an executor has taken it)`.
    started: Mutex<Vec<(usize, Shared, bool)>>,
    /// Whether the client may have something to tear down.
    is_set_up: bool,
    /// Whether the workload is a default one that the client may not serve.
    is_optional: bool,
    /// The functions that the first client process listed. A client in Rust lists only optional ones.
    functions: Vec<String>,
    probes: AtomicU64,
    /// The keys that probes have tried to write.
    probe_keys: Mutex<Vec<String>>,
    hindrances: Mutex<Hindrances>,
    clock: RunClock,
}

impl External {
    /// Creates the driver of this run, and starts the proxies for request faults if the run needs them. No client is started yet.
    pub(crate) fn new(run: &Run, system: &System, source: &UserClient) -> anyhow::Result<Self> {
        Self::with_mishaps(run, system, source, Arc::default())
    }

    fn with_mishaps(
        run: &Run,
        system: &System,
        source: &UserClient,
        mishaps: Arc<Mishaps>,
    ) -> anyhow::Result<Self> {
        let (spec, mut endpoints) = (&run.spec, system.endpoints());
        let request_faults = RequestFaults::start(spec, &mut endpoints, mishaps)?;
        let launcher = Arc::new(Launcher {
            source: source.clone(),
            workload: spec.workload,
            // Not from the seed: two runs with one seed must not share keys.
            name: format!("growler_{:012x}", RandomState::new().hash_one(run.folder.path()) >> 16),
            nodes: endpoints.iter().map(|endpoint| (endpoint.name.clone(), client_url(endpoint))).collect(),
            backends: system.backends(),
            timeout: spec.load.timeout,
            patience: (spec.options.recovery)
                .map_or(USUAL_PATIENCE, |recovery| recovery.saturating_mul(PATIENCE))
                .max(spec.load.timeout),
            logs: run.folder.path().join(log::DIRECTORY),
            clients: AtomicU64::new(0),
            troubles: Mutex::default(),
            room: Mutex::default(),
            sessions: session::Sessions::default(),
        });
        let prober = |node| Arc::new(tokio::sync::Mutex::new(Client::new(&launcher, node)));
        let key_prefix = if spec.is_companion() { format!("{}-", spec.workload.name) } else { String::new() };
        let shape = shape(spec, Tables::own(key_prefix));
        let pool = Pool {
            workload: match spec.custom_model() {
                Some(model) => Box::new(CustomWorkload { model: model.clone(), shape }),
                None => Box::new(ExternalWorkload::new(spec.workload.name, &shape)?),
            },
            interrupt: run.interrupt.clone(),
            probers: (0..endpoints.len()).map(prober).collect(),
            workers: Mutex::default(),
            launcher,
        };
        Ok(Self {
            pool: Arc::new(pool),
            members: Mutex::new((0..endpoints.len()).collect()),
            endpoints,
            route: system.route(spec),
            request_faults,
            concurrency: spec.load.concurrency,
            orders_sessions: spec.promise == "sequential",
            started: Mutex::default(),
            is_set_up: false,
            is_optional: spec.workloads.chosen == Some(Choice::Default),
            functions: Vec::new(),
            probes: AtomicU64::new(0),
            probe_keys: Mutex::default(),
            hindrances: Mutex::default(),
            clock: run.clock,
        })
    }

    /// Builds a probe call of the kind `service`. Its key is `key` plus a new number, so that no client sees a repeated write.
    fn probe_call(&self, key: &str, service: Service) -> Call {
        let key = format!("{key}{}", self.probes.fetch_add(1, Ordering::Relaxed));
        self.probe_keys.lock().extend((service == Service::Write).then(|| key.clone()));
        self.pool.workload.probe(service, key)
    }

    /// Takes an unused client of `node` that the set-up started, or else creates one.
    fn take_client(&self, node: usize) -> Shared {
        match self.started.lock().iter_mut().find(|(home, _, is_taken)| *home == node && !is_taken) {
            Some((_, client, is_taken)) => {
                *is_taken = true;
                Arc::clone(client)
            }
            None => self.pool.add(node),
        }
    }

    /// Sends `tear-down` through one node, if the set-up started a client and the client offers that function. Returns the
    /// error if it failed.
    async fn remove_data(&self) -> Option<String> {
        let node = self.route.entry(*self.members.lock().first()?);
        let (mut client, launcher) = (self.pool.probers[node].lock().await, &self.pool.launcher);
        if !self.is_set_up || !client.offers("tear-down") {
            return None;
        }
        let call = Call::bare("tear-down");
        tokio::select! {
            reply = client.call(&call, launcher.patience) => match reply {
                Ok(Reply::Ok(_)) => None,
                Ok(Reply::Fail(error) | Reply::Info(error)) => Some(error.chars().take(500).collect()),
                Err(e) => Some(format!("the client {}", e.what)),
            },
            () = self.pool.interrupt.wait_insisted() => Some("interrupted twice".to_owned()),
        }
    }
}

impl Criteria for External {
    fn checks(&self, promise: &str) -> Vec<Box<dyn Check>> {
        self.pool.workload.checks(promise)
    }

    fn functions(&self) -> Vec<&str> {
        self.pool.workload.functions()
    }

    fn races(&self) -> bool {
        self.pool.workload.races()
    }
}

#[async_trait]
impl Driver for External {
    async fn set_up(&mut self) -> Result<Prepared, SetUpFailure> {
        self.start_clients().await
    }

    fn companion(&self, run: &mut Run, system: &System) -> anyhow::Result<Box<dyn Driver>> {
        let (source, mishaps) = (&self.pool.launcher.source, Arc::clone(&self.request_faults.mishaps));
        Ok(Box::new(Self {
            functions: self.functions.clone(),
            ..Self::with_mishaps(run, system, source, mishaps)?
        }))
    }

    fn executor(&self, node: usize) -> anyhow::Result<Box<dyn Executor>> {
        let Some(leader) = self.route.leader() else {
            return Ok(Box::new(Worker::new(&self.pool, node, self.take_client(node))));
        };

        let used = nodes_in_use(&self.route, node);
        let clients = (0..self.endpoints.len())
            .map(|other| if used.contains(&other) { self.take_client(other) } else { self.pool.add(other) });
        Ok(Box::new(Worker::following(&self.pool, node, clients.collect(), leader)))
    }

    fn reader(&self, node: usize) -> anyhow::Result<Box<dyn Executor>> {
        // This client is not in the pool, so no other worker can borrow it.
        let client = Arc::new(tokio::sync::Mutex::new(Client::new(&self.pool.launcher, node)));
        Ok(Box::new(Worker::new(&self.pool, node, client)))
    }

    fn impatient(&self, node: usize) -> anyhow::Result<Box<dyn Executor>> {
        let client = Client::new(&self.pool.launcher, node).with_timeout(impatient::PATIENCE);
        Ok(Box::new(Worker::new(&self.pool, node, Arc::new(tokio::sync::Mutex::new(client)))))
    }

    async fn delete_probe_keys(&self) {
        let keys = std::mem::take(&mut *self.probe_keys.lock());
        let Some(node) = self.members.lock().first().map(|first| self.route.entry(*first)) else { return };
        for call in keys.into_iter().filter_map(|key| self.pool.workload.probe_deletion(key)) {
            let reply = self.pool.probers[node].lock().await.call(&call, self.pool.launcher.deadline()).await;
            // The recovery probes need this client, so it must not wait for one timeout after another.
            if !matches!(reply, Ok(Reply::Ok(_))) {
                return;
            }
        }
    }

    fn has_sessions(&self) -> bool {
        self.orders_sessions || self.pool.launcher.sessions.are_reported()
    }

    async fn probe(&self, node: usize, key: &str, service: Service) -> Result<(), RequestError> {
        let mut client = Arc::clone(&self.pool.probers[node]).lock_owned().await;
        let (call, deadline) = (self.probe_call(key, service), self.pool.launcher.deadline());
        let second = || self.clock.now_ns() / SECOND_NS;
        let is_entry = self.route.entry(node) == node;
        let hindered = || self.hindrances.lock().note_failure(node, second(), is_entry);
        if !client.is_running() {
            hindered();
        }
        // The next fault cancels this probe. The call runs in its own task, because cancelling it would kill the
        // client's process.
        let outcome = tokio::spawn(async move { client.call(&call, deadline).await }).await;
        if matches!(outcome, Ok(Ok(_))) {
            self.hindrances.lock().note_reply(node, second());
        }

        match outcome {
            Ok(Ok(Reply::Ok(_))) => Ok(()),
            Ok(Ok(Reply::Fail(error) | Reply::Info(error))) => {
                Err(RequestError::new(&error_name(&error), &error, false))
            }
            Ok(Err(e)) => {
                hindered();
                Err(RequestError::new(e.trouble.name(), "", false))
            }
            Err(e) => Err(RequestError::new(Trouble::Bug.name(), &e.to_string(), false)),
        }
    }

    async fn probe_directly(&self, node: usize, service: Service) -> Option<Result<(), RequestError>> {
        self.route.leader()?;
        Some(self.probe(node, PROBE_KEY, service).await)
    }

    async fn salvage_probes(&self) -> Option<&'static [Service]> {
        self.is_set_up.then(|| self.pool.workload.services())
    }

    async fn tear_down(&self) -> Vec<Note> {
        let launcher = &self.pool.launcher;
        // After a failed set-up, the verdict already names the client's error.
        let remarks = if self.is_set_up { launcher.notes() } else { Vec::new() };
        let mut notes: Vec<_> = remarks.into_iter().map(Note::remark).collect();
        let left = self.remove_data().await;
        let left =
            left.map(|why| format!("`tear-down` failed, so {} may be left behind: {why}", launcher.name));
        notes.extend(left.map(|left| Note::new(NoteKind::LeftBehind, left)));
        let started = std::mem::take(&mut *self.started.lock());
        let clients = self.pool.probers.iter().chain(started.iter().map(|(_, client, _)| client));
        join_all(clients.map(|client| async { client.lock().await.close().await })).await;
        notes
    }

    fn with_faults(&self, cluster: Arc<dyn Cluster>) -> Arc<dyn Cluster> {
        Arc::new(WithClients { cluster, clients: Arc::clone(&self.request_faults.mishaps) })
    }

    fn avoid(&self, absent: &[usize]) {
        *self.members.lock() = (0..self.endpoints.len()).filter(|node| !absent.contains(node)).collect();
    }

    fn generator(&self) -> Box<dyn Generator> {
        self.pool.workload.generator(&self.functions)
    }

    fn hindrance(&self, node: Option<&str>, round: &Round) -> Option<String> {
        let seconds = round.began.ns() / SECOND_NS..=round.deadline.ns() / SECOND_NS;
        let hindrances = self.hindrances.lock();
        let is_hindered = match node {
            Some(node) => hindrances
                .affect_node(self.endpoints.iter().position(|endpoint| endpoint.name == node)?, &seconds),
            None => hindrances.affect_cluster(&seconds),
        };
        is_hindered
            .then(|| "the client failed during recovery probes, so recovery was not measured".to_owned())
    }
}

/// The URL that clients get: it leads through growler's proxy, if there is one.
fn client_url(endpoint: &Endpoint) -> String {
    let proxied = || {
        let (proxy, mut url) = (endpoint.connect_to?, Url::parse(&endpoint.url).ok()?);
        // A certificate may name `localhost`.
        if !(TLS.contains(&url.scheme()) && url.host_str() == Some("localhost")) {
            url.set_ip_host(proxy.ip()).ok()?;
        }
        url.set_port(Some(proxy.port())).ok()?;
        // Parsing adds a slash to an empty path, and clients append their own.
        let has_no_path = url.path() == "/" && !endpoint.url.ends_with('/');
        Some(if has_no_path { url.as_str().trim_end_matches('/') } else { url.as_str() }.to_owned())
    };
    proxied().unwrap_or_else(|| endpoint.url.clone())
}

/// Whether the endpoint uses TLS, and the URL that clients get has another host, that of growler's proxy. A client could then
/// not verify the server's certificate.
fn hides_name(endpoint: &Endpoint) -> bool {
    let urls = Url::parse(&endpoint.url).ok().zip(Url::parse(&client_url(endpoint)).ok());
    urls.is_some_and(|(real, given)| TLS.contains(&real.scheme()) && real.host_str() != given.host_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_connect_through_the_proxy() {
        for (url, given, hides) in [
            ("http://localhost:8000", "http://127.0.0.1:4000", false),
            ("postgres://me:pw@db.example:5432/app?a=b", "postgres://me:pw@127.0.0.1:4000/app?a=b", false),
            ("redis://[::1]:6379", "redis://127.0.0.1:4000", false),
            ("https://localhost:8443/", "https://localhost:4000/", false),
            ("https://db.example", "https://127.0.0.1:4000", true),
        ] {
            let direct = Endpoint { name: "n1".into(), url: url.into(), connect_to: None };
            assert_eq!((client_url(&direct).as_str(), hides_name(&direct)), (url, false));
            let proxied = Endpoint { connect_to: "127.0.0.1:4000".parse().ok(), ..direct };
            assert_eq!((client_url(&proxied).as_str(), hides_name(&proxied)), (given, hides));
        }
    }
}
