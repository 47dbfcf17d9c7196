//! The driver of one window of a watch: [`DynamoDb`] in the shared table, with the carried registers beside the workload.
//!
//! A *window* is one of the consecutive runs of a *watch* (`growler watch`). All windows share one table. *Carried registers* are
//! written once, and read in later windows to find a late loss.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use async_trait::async_trait;
use growler_checker::dynamodb::error_class::ErrorClass;
use growler_checker::finding::Note;
use growler_checker::verdict::Check;
use growler_clock::Moment;
use growler_nemesis::cluster::Cluster;
use growler_results::verdict::errors::RequestError;
use growler_results::verdict::node_events::Round;
use growler_workloads::dynamodb::{CAP_REACHED, CapReached, exchange};
use growler_workloads::set_up::error::SetUpError;
use growler_workloads::workload::{Completion, Executor, Generator, Invocation, Sender, Service};
use serde_json::Value;

use super::tear_down::TEAR_DOWN;
use super::tenancy::Tenancy;
use super::{DynamoDb, prepared};
use crate::run::Run;
use crate::run::driver::carried_registers::{self, Carrying, is_carried};
use crate::run::driver::{Criteria, Driver, Prepared, SetUpFailure, adaptation};
use crate::run::health::Access;
use crate::run::load::readers;
use crate::target::{Connector, Route, System};

/// The DynamoDB driver of one window, with the state that the windows share.
pub(crate) struct Windowed {
    inner: DynamoDb,
    tenancy: Arc<Tenancy>,
    number: u64,
}

impl Windowed {
    pub(crate) fn new(
        run: &mut Run,
        system: &System,
        connector: &Connector,
        tenancy: Arc<Tenancy>,
        number: u64,
    ) -> anyhow::Result<Self> {
        // The workload's schema does not describe the carried registers.
        run.exchanges.unobserved = Some(carried_registers::PREFIX);
        let mut inner = DynamoDb::in_tables(run, system, connector, tenancy.tables_of(number))?;
        inner.canary = Arc::clone(&tenancy.canary);
        Ok(Self { inner, tenancy, number })
    }

    async fn prepare(&mut self) -> Result<Prepared, SetUpError> {
        let DynamoDb { spec, workload, client, tracker, journal, exchanges, .. } = &mut self.inner;
        let workload = Arc::get_mut(workload).expect("no executor is opened before the set-up");
        for (write, carried) in self.tenancy.carried.lock().begin(self.number) {
            journal.repeat(&write, carried);
        }
        let client = &*client;
        let set_up = exchange::capturing(async {
            let (keys, note) = self.tenancy.reach(client, spec.load.time).await?;
            workload.set_up(client).await?;
            let mut notes = workload.probe(client, &*journal).await?;
            notes.extend(note.map(Note::remark));
            exchanges.record_set_up(exchange::take());
            Ok(prepared(workload, journal, keys, notes))
        });
        self.tenancy.probed(client, tracker.track(set_up)).await
    }
}

impl Criteria for Windowed {
    fn checks(&self, promise: &str) -> Vec<Box<dyn Check>> {
        self.inner.checks(promise)
    }

    fn functions(&self) -> Vec<&str> {
        self.inner.functions()
    }

    fn races(&self) -> bool {
        self.inner.races()
    }
}

#[async_trait]
impl Driver for Windowed {
    async fn set_up(&mut self) -> Result<Prepared, SetUpFailure> {
        let error = match self.prepare().await {
            Ok(prepared) => {
                if self.number == 1 {
                    // Probe once, so that every endpoint has metrics from the start.
                    self.tenancy.survey().await;
                }
                self.tenancy.health.expect_failures(!self.inner.spec.faults.kinds.is_empty());
                return Ok(prepared);
            }
            Err(error) => error,
        };
        self.tenancy.has_tables.store(false, Ordering::Relaxed);
        if self.number == 1 && matches!(error, SetUpError::Unsupported { .. }) {
            return Err(SetUpFailure::Usage(error.to_string()));
        }
        if self.number > 1 && self.cap_reached().is_none() {
            self.tenancy.survey().await;
        }
        Err(SetUpFailure::Environment(error.to_string()))
    }

    fn executor(&self, node: usize) -> anyhow::Result<Box<dyn Executor>> {
        let DynamoDb { workload, clients, .. } = &self.inner;
        Ok(Box::new(Metered {
            sender: Sender { workload: workload.clone(), client: clients.client(node)? },
            tenancy: Arc::clone(&self.tenancy),
            route: self.inner.route.clone(),
        }))
    }

    fn reader(&self, node: usize) -> anyhow::Result<Box<dyn Executor>> {
        // A follower's rejections are expected, so they count neither as an outage nor in the metrics.
        if self.inner.route.leader().is_some() { self.inner.executor(node) } else { self.executor(node) }
    }

    async fn probe_directly(&self, node: usize, service: Service) -> Option<Result<(), RequestError>> {
        self.inner.probe_directly(node, service).await
    }

    async fn salvage_probes(&self) -> Option<&'static [Service]> {
        self.inner.salvage_probes().await
    }

    async fn probe(&self, node: usize, key: &str, service: Service) -> Result<(), RequestError> {
        let access = if service == Service::Write { Access::Write } else { Access::Read };
        let spec = &self.inner.spec;
        // After a fault, probes must be prompt, because they measure the recovery. Otherwise, spare a failing endpoint.
        if spec.faults.kinds.is_empty() && self.tenancy.health.is_troubled(node, access) {
            tokio::time::sleep(self.tenancy.prober.pause(node, access).min(spec.recovery / 8)).await;
        }
        let sent = Moment::now();
        let result = self.inner.probe(node, key, service).await;
        // The canary is not in the load's table, so its failure begins no outage. It only triggers the health probes.
        if let Err(error) = &result {
            self.tenancy.health.doubt(node, access, sent);
            self.tenancy
                .has_tables
                .fetch_and(ErrorClass::of(&error.name) != ErrorClass::MissingTable, Ordering::Relaxed);
        }
        result
    }

    async fn tear_down(&self) -> Vec<Note> {
        let DynamoDb { clients, client, workload, interrupt, .. } = &self.inner;
        clients.caps().begin_clean_up();
        self.tenancy.health.expect_failures(false);
        self.tenancy.steer(client);
        self.tenancy.carried.lock().end();
        let mut notes = Vec::from_iter(self.tenancy.retire(workload.clone()));
        if !self.tenancy.health.are_writes_failing() {
            let why = tokio::select! {
                biased;
                () = interrupt.wait() => None,
                swept = self.tenancy.probed(client, self.tenancy.sweep(client)) => swept.err().map(|e| e.to_string()),
                () = tokio::time::sleep(TEAR_DOWN) => Some(format!("not done within {TEAR_DOWN:?}")),
            };
            notes.extend(why.map(|why| format!("old keys will be deleted after the next window: {why}")));
        }
        notes.extend(adaptation::odd_shapes(&clients.odd_shapes()));
        notes.into_iter().map(Note::remark).collect()
    }

    fn generator(&self) -> Box<dyn Generator> {
        let carried = Arc::clone(&self.tenancy.carried);
        let spec = &self.inner.spec;
        // A follower would reject the one write of a carried register.
        let clients = if spec.is_leader_only() { spec.load.concurrency as u64 } else { u64::MAX };
        Box::new(Carrying::new(self.inner.generator(), carried, spec.load.time, clients))
    }

    fn hindrance(&self, node: Option<&str>, round: &Round) -> Option<String> {
        self.inner.hindrance(node, round)
    }

    fn with_faults(&self, cluster: Arc<dyn Cluster>) -> Arc<dyn Cluster> {
        self.inner.with_faults(cluster)
    }

    fn avoided(&self) -> Vec<usize> {
        self.tenancy.health.avoided()
    }

    fn lapse(&self) -> Option<String> {
        self.inner.lapse()
    }

    fn cap_reached(&self) -> Option<CapReached> {
        self.inner.cap_reached()
    }

    fn begin_final_reads(&self) {
        self.inner.begin_final_reads();
    }

    fn spent(&self) -> [u64; 3] {
        self.inner.clients.caps().spent()
    }
}

fn access(op: &Invocation) -> Access {
    if readers::only_reads(op) { Access::Read } else { Access::Write }
}

/// The error text of a failed operation, if it counts as unavailability of the endpoint. `None` for an error from growler's own
/// spending caps, or from a conflict or a failed condition in the load's transactions.
fn unavailability(completion: &Completion) -> Option<String> {
    let error = completion.error.as_ref();
    let parts =
        error.map_or(&[][..], |error| error.as_array().map_or(std::slice::from_ref(error), Vec::as_slice));
    let parts: Vec<_> = parts.iter().filter_map(Value::as_str).collect();
    let name = parts.first().copied().unwrap_or_default();
    let is_ours = match name {
        CAP_REACHED | "TransactionConflictException" => true,
        "TransactionCanceledException" => parts[1..]
            .iter()
            .all(|code| matches!(*code, "None" | "TransactionConflict" | "ConditionalCheckFailed")),
        _ => false,
    };
    (!is_ours).then(|| parts.join(": "))
}

/// An executor that also serves the carried registers, and reports each outcome to the watch's metrics and outage detection.
struct Metered {
    sender: Sender,
    route: Route,
    tenancy: Arc<Tenancy>,
}

#[async_trait]
impl Executor for Metered {
    fn home(&self) -> usize {
        self.sender.home()
    }

    async fn invoke(&self, op: &Invocation) -> Completion {
        let (sent, Tenancy { table, health, .. }) = (Moment::now(), &*self.tenancy);
        let completion = match is_carried(op.key.as_ref()) {
            true => table.invoke(&self.sender.client, op).await,
            false => self.sender.invoke(op).await,
        };
        health.listener.completed(op.f.as_str(), completion.kind, sent.elapsed());
        let node = op.node.unwrap_or(self.home());
        // With a leader, only its failures are an outage. The followers are probed at the end of each window.
        if self.route.entry(node) != node {
            return completion;
        }

        if completion.is_at_work() {
            health.served(node, access(op));
        } else if let Some(error) = unavailability(&completion) {
            health.failed(node, access(op), sent, &error);
        }
        completion
    }

    fn arrives_again(&self, op: &Invocation) -> bool {
        !is_carried(op.key.as_ref()) && self.sender.arrives_again(op)
    }
}
