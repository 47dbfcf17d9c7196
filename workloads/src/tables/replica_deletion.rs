//! The two reasons for which DynamoDB rejects the deletion of a replica.

use tokio::time::Instant;

use super::settling::STALE_FOR;
use crate::dynamodb::request::replica::{
    DescribeReplicas, ReplicaUpdate, Replication, STRONG, UpdateReplicas,
};
use crate::dynamodb::request::{DeleteTable, DescribeTable, Request};
use crate::dynamodb::{Client, Failure};
use crate::set_up::error::SetUpError;

/// Part of the message that rejects the deletion of a table that seeded a replica.
const SEED_PROTECTION: &str = "24 hours";

impl Replication {
    /// How the client's region describes a table, asked once.
    pub(super) async fn describe(client: &Client, node: usize, table_name: &str) -> Result<Self, Failure> {
        let answer = client.send(node, &DescribeReplicas(DescribeTable { table_name })).await;
        answer.outcome.into_result().map(|output| output.table)
    }

    pub(super) fn is_strong(&self) -> bool {
        self.multi_region_consistency.as_deref() == Some(STRONG)
    }

    /// The table or a replica that is not active, with its status. What has no status is active.
    pub(super) fn pending(&self) -> Option<String> {
        let replicas = self
            .replicas
            .iter()
            .map(|one| (format!("its replica in {}", one.region_name), &one.replica_status));
        std::iter::once(("it".to_owned(), &self.table_status)).chain(replicas).find_map(|(what, status)| {
            let status = status.as_ref().filter(|status| !status.eq_ignore_ascii_case("ACTIVE"))?;
            Some(format!("{what} is {status}"))
        })
    }
}

/// Follows the rejections of one table's deletion.
#[derive(Default)]
pub(super) struct Rejections {
    /// Since when the table has been described without other replicas.
    alone_since: Option<Instant>,
}

impl Rejections {
    /// Whether a deletion that failed may succeed later. A strongly consistent global table must first lose its other
    /// replicas, which this requests. AWS protects a table that seeded replicas until they are gone, which takes minutes.
    ///
    /// # Errors
    /// When a seed table stays protected without replicas, or its replicas may not be removed.
    pub(super) async fn unblock(
        &mut self,
        client: &Client,
        table_name: &str,
        failure: &Failure,
    ) -> Result<bool, SetUpError> {
        if failure.error != "ValidationException" {
            return Ok(false);
        }
        let is_seed = failure.message.contains(SEED_PROTECTION);
        let Ok(table) = Replication::describe(client, client.home(), table_name).await else {
            return Ok(is_seed);
        };
        let here = client.region().or_else(|| table.table_arn.as_deref()?.split(':').nth(3));
        let names = table.replicas.iter().map(|replica| replica.region_name.as_str());
        let others: Vec<_> = names.filter(|name| Some(*name) != here).collect();
        let is_busy = table.pending().is_some();
        let is_alone = others.is_empty() && !is_busy;
        self.alone_since = is_alone.then(|| self.alone_since.unwrap_or_else(Instant::now));
        // The description may lack a new replica, or the last one may have gone since the rejection.
        let may_be_global = is_seed || client.region().is_some();
        if may_be_global && self.alone_since.is_some_and(|since| since.elapsed() < STALE_FOR) {
            return Ok(true);
        }
        if is_alone && is_seed {
            return Err(refused(client, DeleteTable::OPERATION, table_name, failure));
        }
        if is_busy || !table.is_strong() {
            return Ok(is_busy || is_seed);
        }
        dissolve(client, table_name, &others).await.map(|()| true)
    }
}

/// Asks for the removal of the replicas in these regions.
async fn dissolve(client: &Client, table_name: &str, regions: &[&str]) -> Result<(), SetUpError> {
    let replica_updates = regions.iter().map(|region_name| ReplicaUpdate::Delete { region_name }).collect();
    let request = UpdateReplicas { table_name, replica_updates, multi_region_consistency: None };
    match client.send(client.home(), &request).await.outcome.into_result() {
        Err(failure) if failure.is_refusal() && failure.error != "ResourceInUseException" => {
            Err(refused(client, UpdateReplicas::OPERATION, table_name, &failure))
        }
        _ => Ok(()),
    }
}

fn refused(client: &Client, operation: &'static str, table: &str, failure: &Failure) -> SetUpError {
    let reason = if failure.message.contains(SEED_PROTECTION) {
        format!(
            "AWS may keep a table for 24 hours after it seeded a replica; {table} costs only its storage until \
             then: run `growler clean` tomorrow ({failure})"
        )
    } else {
        failure.to_string()
    };
    SetUpError::Refused { endpoint: client.endpoint(client.home()).url.clone(), operation, reason }
}
