//! The driver of growler's own DynamoDB client: tables, spending caps, request faults and credentials. It also owns the
//! *canary*, a separate table whose items the probes read and write.
//!
//! A *driver* supplies a run with its workload, and with everything that depends on the protocol. A *spending cap* is a limit on
//! the run's requests or capacity units.

mod leader_search;
mod prober;
mod tear_down;
mod tenancy;
mod windowed;

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use async_trait::async_trait;
use growler_checker::finding::Note;
use growler_checker::verdict::Check;
use growler_nemesis::cluster::Cluster;
use growler_results::verdict::Limitation;
use growler_results::verdict::errors::RequestError;
use growler_results::verdict::node_events::Round;
use growler_workloads::dynamodb::{
    CapReached, Caps, Client, ClientFactory, CredentialCache, Failure, exchange, is_refusal,
};
use growler_workloads::generator::SETTLED_KEYS;
use growler_workloads::generator::final_reads;
use growler_workloads::generator::written_once::keys_written_once;
use growler_workloads::probe::Canary;
use growler_workloads::set_up::error::SetUpError;
use growler_workloads::tables::{Tables, Tracker};
use growler_workloads::workload::{Executor, Generator, Mode, Sender, Service, Shape, Workload};
use growler_workloads::{Observer, set_up};
use tokio::sync::Mutex;
use tokio::task::JoinSet;

pub(crate) use tenancy::Tenancy;
pub(crate) use windowed::Windowed;

use self::leader_search::LeaderSearch;
use super::{Criteria, Driver, PROBE_KEY, Prepared, SetUpFailure};
use crate::checking::terms;
use crate::clean::{keep_marking, table_prefix};
use crate::interrupt::Interrupt;
use crate::run::driver::adaptation;
use crate::run::driver::fault_target::WithClients;
use crate::run::driver::probing::Probing;
use crate::run::load::noise;
use crate::run::progress::Progress;
use crate::run::recording::exchanges::ExchangeRecorder;
use crate::run::shape::{dynamodb_shape, widened_tolerance};
use crate::run::{Run, faults};
use crate::spec::TestSpec;
use crate::target::{Connector, OwnCluster, Route, System};

/// A wait for credentials is reported if it takes at least this long.
const LONG_WAIT: Duration = Duration::from_secs(1);

/// The driver that sends a workload's operations with growler's own DynamoDB client.
pub(crate) struct DynamoDb {
    spec: TestSpec,
    /// The set-up needs exclusive access to the workload, so this `Arc` must not be cloned earlier.
    workload: Arc<dyn Workload>,
    shape: Shape,
    clients: ClientFactory,
    /// Creates clients for the nodes' own endpoints, if the load uses the cluster's shared endpoint.
    direct_clients: Option<ClientFactory>,
    /// The client of the set-up and the tear-down.
    client: Arc<Client>,
    route: Route,
    search: LeaderSearch,
    credentials: Arc<CredentialCache>,
    canary: Arc<Canary>,
    tracker: Tracker,
    /// The task that writes the run's heartbeat.
    marks: Mutex<JoinSet<()>>,
    journal: Probing,
    exchanges: ExchangeRecorder,
    prefix: String,
    interrupt: Interrupt,
    progress: Progress,
}

impl DynamoDb {
    /// Creates the driver, and makes the run record its API calls in the history from now on.
    pub(crate) fn new(run: &mut Run, system: &System, connector: &Connector) -> anyhow::Result<Self> {
        let existing = run.spec.target.access().and_then(|access| access.table.clone());
        let tables = Tables { prefix: table_prefix(run.folder.path()), existing };
        Self::in_tables(run, system, connector, tables)
    }

    fn in_tables(
        run: &mut Run,
        system: &System,
        connector: &Connector,
        tables: Tables,
    ) -> anyhow::Result<Self> {
        let (spec, endpoints) = (&run.spec, system.endpoints());
        let [requests, write_units, read_units] = spec.load.caps;
        let reads = |lane: &TestSpec| {
            final_reads(Mode::of(&lane.promise), endpoints.len() as u64) * expected_keys(lane)
        };
        let caps = Caps::new(requests, write_units, read_units).keeping(spec.lanes().iter().map(reads).sum());
        let clients = connector.factory(endpoints, spec.load.timeout, caps)?;
        Self::with_clients(run, system, connector, clients, tables)
    }

    fn with_clients(
        run: &mut Run,
        system: &System,
        connector: &Connector,
        clients: ClientFactory,
        mut tables: Tables,
    ) -> anyhow::Result<Self> {
        let spec = run.spec.clone();
        let prefix = tables.prefix.clone();
        let canary = Arc::new(Canary::new(&tables));
        run.test.neighbours = noise::separate(&spec, &mut tables);
        let plan = faults::plan_for(&spec, Some(&*system.cluster()), 0)?;
        if let Some(note) = widened_tolerance(&spec, &plan) {
            run.progress.say(&note);
            run.test.notes.push(Note::remark(note));
        }
        let shape = dynamodb_shape(&spec, tables, run.clock, &plan);
        let workload = growler_workloads::create(spec.workload.name, &shape)?;
        run.exchanges.observer = Observer::new(&*workload, &clients);
        let progress = run.progress.clone();

        let route = system.route(&spec);
        let client = Arc::new(clients.client(0)?);
        route.leader().inspect(|leader| leader.steer(&client));
        Ok(Self {
            workload: workload.into(),
            shape,
            client,
            route: route.clone(),
            search: LeaderSearch::new(&clients)?,
            direct_clients: direct_clients(system, connector, spec.load.timeout),
            clients,
            credentials: Arc::clone(&connector.credentials),
            canary,
            tracker: Tracker::new(spec.deadlines.tables, move |line| progress.phase("waiting", line)),
            marks: Mutex::default(),
            journal: Probing::new(&run.recorder, &run.exchanges, system, route, spec.load.concurrency),
            exchanges: run.exchanges.clone(),
            prefix,
            interrupt: run.interrupt.clone(),
            progress: run.progress.clone(),
            spec,
        })
    }

    async fn ask(
        &self,
        clients: &ClientFactory,
        node: usize,
        key: &str,
        service: Service,
    ) -> Result<(), RequestError> {
        // Each probe gets a new client, so that a connection which a fault broke cannot fail it.
        let Ok(client) = clients.client(node) else { return std::future::pending().await };
        let Err(Failure { error, message, .. }) = self.canary.ask(&client, node, key, service).await else {
            return Ok(());
        };
        Err(RequestError::new(&error, &message, is_refusal(&error, &message)))
    }

    /// A sentence that reports a long wait for new credentials, if there was one.
    fn delay(&self) -> Option<String> {
        let wait = self.credentials.longest_wait();
        (wait >= LONG_WAIT)
            .then(|| format!("requests waited up to {:.1} s for new AWS credentials", wait.as_secs_f64()))
    }
}

impl Criteria for DynamoDb {
    fn checks(&self, promise: &str) -> Vec<Box<dyn Check>> {
        self.spec.workload.checks(&self.shape, promise)
    }

    fn functions(&self) -> Vec<&str> {
        self.spec.workload.functions(&*self.workload)
    }

    fn races(&self) -> bool {
        self.spec.workload.scenario.races
    }
}

/// A factory of clients, without spending caps, that bypass the cluster's shared endpoint and send to the nodes' own endpoints.
/// `None` if the system has no such endpoints, or this client cannot use them.
fn direct_clients(system: &System, connector: &Connector, timeout: Duration) -> Option<ClientFactory> {
    let endpoints = system.own_cluster().and_then(OwnCluster::direct_endpoints)?;
    connector.factory(endpoints, timeout, Caps::default()).ok()
}

/// Classifies an error of the set-up, which decides the run's exit code.
fn failure(error: &SetUpError) -> SetUpFailure {
    let failure: fn(String) -> SetUpFailure = match error {
        SetUpError::Unsupported { limitation: Some(set_up::error::Limitation::NotOffered), .. } => {
            |why| SetUpFailure::Limited(Limitation::NotOffered, why)
        }
        SetUpError::Unsupported { limitation: Some(_), .. } => {
            |why| SetUpFailure::Limited(Limitation::Untestable, why)
        }
        SetUpError::Unsupported { limitation: None, .. } => SetUpFailure::Usage,
        _ => SetUpFailure::Environment,
    };
    failure(error.to_string())
}

/// Assembles the result of a successful set-up, and takes the events that it recorded out of `journal`. `keys` are the probe
/// keys, as `(key, partition)`.
fn prepared(
    workload: &dyn Workload,
    journal: &Probing,
    keys: Vec<(String, String)>,
    notes: Vec<Note>,
) -> Prepared {
    Prepared {
        keys,
        services: workload.services(),
        before: journal.take_events(),
        notes,
        features: workload.feature_support(),
    }
}

#[async_trait]
impl Driver for DynamoDb {
    async fn set_up(&mut self) -> Result<Prepared, SetUpFailure> {
        let is_lead = !self.spec.is_companion();
        let Self { workload, client, canary, tracker, marks, journal, exchanges, route, search, .. } = self;
        let workload = Arc::get_mut(workload).expect("no executor is opened before the set-up");
        let set_up = exchange::capturing(async {
            if let Some(leader) = route.leader().filter(|_| is_lead) {
                search.run(leader, canary).await?;
            }
            workload.set_up(client).await?;
            let mut keys = Vec::new();
            if is_lead {
                canary.create_table(client).await?;
                marks.get_mut().spawn(keep_marking(Arc::clone(canary), Arc::clone(client)));
                keys = canary.find_keys(client, client.nodes()).await?;
            }
            let notes = workload.probe(client, &*journal).await?;
            exchanges.record_set_up(exchange::take());
            Ok(prepared(workload, journal, keys, notes))
        });
        tracker.track(set_up).await.map_err(|error| failure(&error))
    }

    fn companion(&self, run: &mut Run, system: &System) -> anyhow::Result<Box<dyn Driver>> {
        let connector = run.connector.clone().context("the run has no AWS settings")?;
        let tables = self.shape.tables.clone();
        Ok(Box::new(Self::with_clients(run, system, &connector, self.clients.clone(), tables)?))
    }

    fn executor(&self, node: usize) -> anyhow::Result<Box<dyn Executor>> {
        Ok(Box::new(Sender { workload: self.workload.clone(), client: self.clients.client(node)? }))
    }

    async fn probe(&self, node: usize, key: &str, service: Service) -> Result<(), RequestError> {
        self.ask(&self.clients, node, key, service).await
    }

    async fn probe_directly(&self, node: usize, service: Service) -> Option<Result<(), RequestError>> {
        let clients =
            if self.route.leader().is_some() { &self.clients } else { self.direct_clients.as_ref()? };
        Some(self.ask(clients, node, PROBE_KEY, service).await)
    }

    async fn salvage_probes(&self) -> Option<&'static [Service]> {
        let created = self.tracker.track(self.search.create_table(&self.canary)).await;
        matches!(created, Ok(None)).then(|| self.workload.services())
    }

    async fn tear_down(&self) -> Vec<Note> {
        self.clients.caps().begin_clean_up();
        if self.spec.is_companion() {
            return self.remove_tables().await;
        }
        let mut notes = Vec::from_iter(self.delay().filter(|_| self.lapse().is_none()).map(Note::remark));
        self.marks.lock().await.shutdown().await;
        notes.extend(self.remove_tables().await);
        notes.extend(adaptation::odd_shapes(&self.clients.odd_shapes()).into_iter().map(Note::remark));
        notes
    }

    fn generator(&self) -> Box<dyn Generator> {
        self.workload.generator(&self.shape)
    }

    fn hindrance(&self, _node: Option<&str>, _round: &Round) -> Option<String> {
        self.lapse().or_else(|| self.delay())
    }

    fn with_faults(&self, cluster: Arc<dyn Cluster>) -> Arc<dyn Cluster> {
        Arc::new(WithClients { cluster, clients: self.clients.clone() })
    }

    fn avoid(&self, absent: &[usize]) {
        if self.route.leader().is_none() {
            self.client.avoid(absent);
        }
    }

    fn lapse(&self) -> Option<String> {
        self.credentials.lapse()
    }

    fn cap_reached(&self) -> Option<CapReached> {
        self.clients.caps().reached()
    }

    fn begin_final_reads(&self) {
        self.clients.caps().begin_end();
    }
}

/// Estimates the number of keys, so that the spending caps can reserve room for their final reads.
fn expected_keys(spec: &TestSpec) -> u64 {
    let seconds = spec.load.time.as_secs_f64();
    let has_keys_written_once =
        Mode::of(&spec.promise) == Mode::Eventual && !terms(spec).rules.ordered_writes;
    let set_aside = keys_written_once(f64::INFINITY, seconds) as u64 + SETTLED_KEYS;
    spec.load.keys as u64 + if has_keys_written_once { set_aside } else { 0 }
}
