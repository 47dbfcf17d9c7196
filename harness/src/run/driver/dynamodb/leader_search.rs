//! Finds the leader before anything else is set up. The search writes to the canary's table, which perhaps only the
//! leader can create, so it first tries to create that table through each node.
//!
//! This applies to a cluster file with `leader-only`. The *canary* is a separate table whose items the probes read and write.

use std::collections::BTreeMap;

use growler_clock::Moment;
use growler_workloads::dynamodb::{Client, ClientFactory};
use growler_workloads::probe::Canary;
use growler_workloads::probe::single_node::create_canary_at;
use growler_workloads::set_up::error::SetUpError;
use growler_workloads::workload::BACK_OFF;

use crate::run::driver::PROBE_KEY;
use crate::target::Leader;

pub(super) struct LeaderSearch {
    /// Creates the table. It is pinned to one node at a time.
    creator: Client,
    /// Sends the probe writes, to any node.
    writer: Client,
}

impl LeaderSearch {
    pub(super) fn new(clients: &ClientFactory) -> anyhow::Result<Self> {
        Ok(Self { creator: clients.client(0)?, writer: clients.client(0)? })
    }

    /// Tries each node once, until one creates the canary's table. Returns `None` if one does, or else each node's error message
    /// by node index.
    pub(super) async fn create_table(
        &self,
        canary: &Canary,
    ) -> Result<Option<BTreeMap<usize, String>>, SetUpError> {
        let mut errors = BTreeMap::new();
        for node in 0..self.creator.nodes() {
            let Some(rejection) = create_canary_at(canary, &self.creator, node).await? else {
                return Ok(None);
            };
            errors.insert(node, rejection.to_string());
        }
        Ok(Some(errors))
    }

    pub(super) async fn write(&self, canary: &Canary, node: usize) -> Result<(), String> {
        canary.write(&self.writer, node, PROBE_KEY).await.map(drop).map_err(|failure| failure.to_string())
    }

    pub(super) async fn run(&self, leader: &Leader, canary: &Canary) -> Result<(), SetUpError> {
        let nodes = Vec::from_iter(0..leader.nodes.len());
        let began = Moment::now();
        while let Some(errors) = self.create_table(canary).await? {
            if began.elapsed() >= leader.patience {
                return Err(not_found(leader, "CreateTable", leader.describe_search(&nodes, &errors)));
            }
            tokio::time::sleep(BACK_OFF).await;
        }

        let found = leader.find(&nodes, leader.patience, |node| self.write(canary, node)).await;
        found.map_err(|reason| not_found(leader, "PutItem", reason))
    }
}

fn not_found(leader: &Leader, operation: &'static str, reason: String) -> SetUpError {
    SetUpError::NotReady { endpoint: "the cluster".to_owned(), operation, patience: leader.patience, reason }
}
