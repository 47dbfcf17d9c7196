//! How a run talks to the system under test: through growler's own [`dynamodb`] client, or an [`external`] one.
//!
//! The phases see only a [`Driver`]. It supplies the workload, and everything that depends on the protocol. An *executor* sends
//! one client's operations, by default to its *home* node. A *service* is a kind of request, such as a strong read or a write.
//!
//! A *probe* is a request that tests whether the system serves, and a *round* is a set of probes that begin together, as after a
//! heal. A *spending cap* is a limit on the run's requests or capacity units.

pub(crate) mod adaptation;
pub(crate) mod carried_registers;
mod dynamodb;
mod external;
pub(crate) mod fault_target;
mod impatient;
pub(crate) mod leadership;
pub(crate) mod probing;

use std::sync::Arc;

use async_trait::async_trait;
use growler_checker::finding::Note;
use growler_checker::history::Event;
use growler_checker::verdict::Check;
use growler_checker::verdict::features::FeatureSupport;
use growler_nemesis::cluster::Cluster;
use growler_results::verdict::Limitation;
use growler_results::verdict::errors::RequestError;
use growler_results::verdict::node_events::Round;
pub(crate) use growler_workloads::dynamodb::CapReached;
use growler_workloads::workload::{Executor, Generator, Service};

pub(crate) use dynamodb::{DynamoDb, Tenancy, Windowed};
pub(crate) use external::External;
pub(crate) use external::handshake::try_client;

use super::Run;
use crate::target::System;

/// The key of probes that concern no particular partition.
const PROBE_KEY: &str = "probe";

/// What a successful set-up found.
pub(crate) struct Prepared {
    /// One probe key for each partition, as `(key, partition)`.
    pub(crate) keys: Vec<(String, String)>,
    /// The kinds of request that recovery probes send.
    pub(crate) services: &'static [Service],
    /// The events that the set-up recorded.
    pub(crate) before: Vec<Event>,
    /// Notes on features that the system lacks, and that the workload therefore does not use.
    pub(crate) notes: Vec<Note>,
    /// Whether the system has each optional feature that was probed.
    pub(crate) features: FeatureSupport,
}

/// Why a set-up failed.
pub(crate) enum SetUpFailure {
    /// The workload cannot run this way: exit code 254.
    Usage(String),
    /// Like `Usage`, but because the server does not offer what the workload tests, or growler cannot test it there.
    Limited(Limitation, String),
    /// The system or the machine failed: exit code 4.
    Environment(String),
}

/// The checks and the coverage requirements that apply to a workload's history.
pub(crate) trait Criteria: Send + Sync {
    /// The checks of the history against the consistency model `promise`.
    fn checks(&self, promise: &str) -> Vec<Box<dyn Check>>;

    /// Functions that must succeed at least once.
    fn functions(&self) -> Vec<&str>;

    /// Whether the workload contends for keys on purpose.
    fn races(&self) -> bool;
}

/// A workload, and the clients that carry it out.
#[async_trait]
pub(crate) trait Driver: Criteria {
    /// Prepares the system for the load. Called once, and may be cancelled.
    async fn set_up(&mut self) -> Result<Prepared, SetUpFailure>;

    /// Creates the driver of `run`, whose workload runs beside this one's and shares its caps and request faults. Called after
    /// the set-up.
    fn companion(&self, _run: &mut Run, _system: &System) -> anyhow::Result<Box<dyn Driver>> {
        anyhow::bail!("this run can have only one workload")
    }

    /// Opens an executor that sends to `node`, unless an operation names another node.
    fn executor(&self, node: usize) -> anyhow::Result<Box<dyn Executor>>;

    /// Opens an executor of `node` whose connection no other executor uses, so that it never waits for a write.
    fn reader(&self, node: usize) -> anyhow::Result<Box<dyn Executor>> {
        self.executor(node)
    }

    /// Opens an executor of `node` that gives up on each response almost at once, so that many writes are open together.
    fn impatient(&self, node: usize) -> anyhow::Result<Box<dyn Executor>> {
        Ok(Box::new(impatient::Impatient(self.executor(node)?)))
    }

    /// Deletes the keys that probes have written beside the workload's, as far as the system serves that.
    async fn delete_probe_keys(&self) {}

    /// Whether the executors report the session with the system in which each operation ran. Known after the set-up.
    fn has_sessions(&self) -> bool {
        false
    }

    /// Sends one request of the kind `service` for `key` to `node`, without a retry. It is not recorded in the history.
    async fn probe(&self, node: usize, key: &str, service: Service) -> Result<(), RequestError>;

    /// Like `probe`, but reaches the node itself even if it is a follower or is behind the cluster's shared endpoint.
    /// Returns `None` if the client has no way to do that.
    async fn probe_directly(&self, node: usize, service: Service) -> Option<Result<(), RequestError>>;

    /// After a failed set-up, tries to make probes possible. If they are, returns the kinds of request that they may send.
    async fn salvage_probes(&self) -> Option<&'static [Service]>;

    /// Undoes the set-up, also a partial one, and returns notes for the report.
    async fn tear_down(&self) -> Vec<Note>;

    /// The source of operations. Called once, after the set-up.
    fn generator(&self) -> Box<dyn Generator>;

    /// Returns a reason if a failure of the clients, not of the system, may explain why `node` missed this round of
    /// probes. Without `node`, it concerns the probes of the cluster as a whole.
    fn hindrance(&self, node: Option<&str>, round: &Round) -> Option<String>;

    /// Wraps the cluster so that the nemesis can also inject request faults, which the clients implement.
    fn with_faults(&self, cluster: Arc<dyn Cluster>) -> Arc<dyn Cluster> {
        cluster
    }

    /// Keeps the requests of the set-up and the tear-down away from the nodes with these indexes, which are not cluster members.
    fn avoid(&self, _absent: &[usize]) {}

    /// The indexes of the nodes that `growler watch` sends no load to, because they keep failing without a fault.
    fn avoided(&self) -> Vec<usize> {
        Vec::new()
    }

    /// Why the clients cannot continue, for example because their credentials have expired.
    fn lapse(&self) -> Option<String> {
        None
    }

    /// The spending cap that has been reached, if any. The load must then end.
    fn cap_reached(&self) -> Option<CapReached> {
        None
    }

    /// Lets the final reads use the part of the spending caps that is reserved for them.
    fn begin_final_reads(&self) {}

    /// The requests, write units and read units that the caps have counted.
    fn spent(&self) -> [u64; 3] {
        [0; 3]
    }
}
