//! Starts the clients of a workload, and waits until the system serves them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use growler_clock::Moment;
use growler_results::verdict::Limitation;
use growler_workloads::dynamodb::Endpoint;
use growler_workloads::external::protocol::{Call, Reply};
use growler_workloads::probe::WHOLE;
use growler_workloads::workload::{BACK_OFF, Service};

use super::client::{ClientError, Trouble};
use super::pool::{Shared, nodes_in_use};
use super::process::Breach;
use super::{External, hides_name};
use crate::run::driver::{PROBE_KEY, Prepared, SetUpFailure, leadership};

/// The most client processes that are started in parallel.
const AT_ONCE: usize = 8;
/// The set-up gives up on a request after this many failures of the client itself, such as protocol violations.
const MOST_BREACHES: u32 = 3;

impl External {
    pub(super) async fn start_clients(&mut self) -> Result<Prepared, SetUpFailure> {
        if let Some(Endpoint { name, .. }) = self.endpoints.iter().find(|endpoint| hides_name(endpoint)) {
            return Err(SetUpFailure::Usage(format!(
                "faults put a local proxy before {name}, and an external client could not verify the endpoint's \
                 TLS certificate through it; use --faults none, or an endpoint without TLS"
            )));
        }
        let pool = Arc::clone(&self.pool);
        let (nodes, launcher) = (self.members.get_mut().clone(), &pool.launcher);
        self.start_first(&pool.probers[nodes[0]]).await?;
        if pool.probers[nodes[0]].lock().await.offers("set-up") {
            self.insist(&nodes, [launcher.patience; 2], || Call::bare("set-up")).await?;
        }
        if let Some(leader) = self.route.leader() {
            let found = leadership::find(&*self, leader, &nodes, leader.patience).await;
            found.map_err(|why| {
                SetUpFailure::Environment(format!("waited {:?}, and {why}", leader.patience))
            })?;
        }
        self.try_appending(nodes[0]).await?;

        // Wait until each node serves every kind of request. Those that only the cluster must serve go to its entry node first.
        let entry = self.route.entry(nodes[0]);
        let from_entry: Vec<_> =
            [entry].into_iter().chain(nodes.iter().copied().filter(|node| *node != entry)).collect();
        let services = pool.workload.services();
        for &node in &nodes {
            for &service in services {
                let through =
                    if self.route.is_owed_by_each_node(service) { &[node][..] } else { &from_entry };
                let limits = [launcher.deadline(), launcher.patience];
                self.insist(through, limits, || self.probe_call(PROBE_KEY, service)).await?;
            }
        }
        try_join_all(nodes.iter().map(|node| start(&pool.probers[*node]))).await?;

        // Start the workers' clients now, so that no operation waits for a process.
        let homes =
            (0..self.concurrency).flat_map(|worker| nodes_in_use(&self.route, nodes[worker % nodes.len()]));
        let workers: Vec<_> = homes.map(|node| (node, pool.add(node), false)).collect();
        for some in workers.chunks(AT_ONCE) {
            try_join_all(some.iter().map(|(_, client, _)| start(client))).await?;
        }
        *self.started.get_mut() = workers;
        let keys = vec![(PROBE_KEY.to_owned(), WHOLE.to_owned())];
        Ok(Prepared { keys, services, before: Vec::new(), notes: Vec::new(), features: BTreeMap::new() })
    }

    /// Starts one client alone, so that a wrong command is reported once, and a client that must compile does so undisturbed.
    /// An optional workload needs functions that the lead's client has listed, and a client that accepts its name.
    async fn start_first(&mut self, client: &Shared) -> Result<(), SetUpFailure> {
        let not_offered = |why| SetUpFailure::Limited(Limitation::NotOffered, why);
        let needs = self.pool.launcher.workload.needs.iter().copied();
        let missing = Vec::from_iter(needs.filter(|f| !self.functions.iter().any(|listed| listed == f)));
        if self.is_optional && !missing.is_empty() {
            return Err(not_offered(format!("the client lacks {}", missing.join(", "))));
        }
        match start(client).await {
            Err(e) if self.is_optional && e.trouble == Trouble::Incompatible => {
                return Err(not_offered(e.report));
            }
            // It may exit at a workload's name that it does not know.
            Err(e) if self.is_optional => {
                return Err(SetUpFailure::Limited(Limitation::Untestable, e.report));
            }
            started => started?,
        }
        self.is_set_up = true;
        self.functions = client.lock().await.listed_functions().to_vec();
        Ok(())
    }

    /// `txn` also serves registers, so a client that lists it may not know the step `append`. The lead has just been served, so
    /// a few attempts tell.
    async fn try_appending(&self, node: usize) -> Result<(), SetUpFailure> {
        let launcher = &self.pool.launcher;
        if !self.is_optional || launcher.workload.needs != ["txn"] {
            return Ok(());
        }
        let call = || self.probe_call(PROBE_KEY, Service::Write);
        let entry = self.route.entry(node);
        let why = match self.insist(&[entry], [launcher.deadline(); 2], call).await {
            Err(SetUpFailure::Environment(why)) => why,
            other => return other,
        };
        match self.pool.probers[entry].lock().await.call(&call(), launcher.patience).await {
            Ok(Reply::Ok(_)) => Ok(()),
            Ok(Reply::Fail(_)) => Err(SetUpFailure::Limited(Limitation::NotOffered, why)),
            Err(e) if e.trouble == Trouble::Breach(Breach::Silence) => Err(SetUpFailure::Environment(why)),
            Ok(Reply::Info(_)) | Err(_) => Err(SetUpFailure::Limited(Limitation::Untestable, why)),
        }
    }

    /// Repeats a call of the set-up until it succeeds, through these nodes in turn. `within` limits each attempt. Gives up once
    /// `patience` has passed, or after `MOST_BREACHES` failures of the clients themselves.
    async fn insist(
        &self,
        nodes: &[usize],
        [within, patience]: [Duration; 2],
        call: impl Fn() -> Call,
    ) -> Result<(), SetUpFailure> {
        let (launcher, began) = (&self.pool.launcher, Moment::now());
        let (mut attempts, mut breaches) = (0, 0);
        loop {
            let (node, call) = (nodes[attempts % nodes.len()], call());
            let is_late = || began.elapsed() >= patience;
            match self.pool.probers[node].lock().await.call(&call, within).await {
                Ok(Reply::Ok(_)) => return Ok(()),
                Ok(Reply::Fail(error) | Reply::Info(error)) if is_late() => {
                    let error: String = error.chars().take(500).collect();
                    return Err(SetUpFailure::Environment(format!(
                        "`{}` did not succeed within {patience:?}; the client of {} said: {error}",
                        call.function(),
                        launcher.nodes[node].0,
                    )));
                }
                Ok(_) => (),
                Err(e) if is_late() || breaches + 1 == MOST_BREACHES => return Err(e.into()),
                Err(_) => breaches += 1,
            }
            attempts += 1;
            tokio::time::sleep(BACK_OFF).await;
        }
    }
}

impl From<ClientError> for SetUpFailure {
    fn from(e: ClientError) -> Self {
        match e.trouble {
            Trouble::Incompatible => Self::Usage(format!("the client {}", e.what)),
            Trouble::NotRunning | Trouble::Breach(_) | Trouble::Bug => Self::Environment(e.report),
        }
    }
}

async fn start(client: &Shared) -> Result<(), ClientError> {
    client.lock().await.start().await
}
