//! A table in several regions: a global table, or an independent table of the same name in each.

use std::time::Duration;

use super::owned::{Existence, Own};
use super::settling::{STALE_FOR, settled};
use super::tracker;
use crate::dynamodb::request::replica::{ReplicaUpdate, Replication, STRONG, UpdateReplicas};
use crate::dynamodb::request::{DescribeTable, Request};
use crate::dynamodb::{Client, Outcome};
use crate::set_up::error::{SetUpError, rejects_shape};
use crate::set_up::retry::Retrier;

/// How the replicas of a global table are kept in agreement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Replicated {
    Eventually,
    Strongly,
}

impl Replicated {
    /// The further IAM actions of a global table. AWS fills a replica with the caller's permissions, so some have no request.
    pub(crate) const ACTIONS: &[&str] =
        &["BatchWriteItem", "CreateTableReplica", "DeleteTableReplica", "Query", "Scan", "UpdateItem"];
}

fn by_region(client: &Client, table: &Own) -> Result<Vec<Client>, SetUpError> {
    client.by_region().map_err(|error| SetUpError::cannot_run(client, table.owner, error.to_string()))
}

/// Creates an independent table in each region.
pub(super) async fn create_in_each(client: &Client, table: &Own) -> Result<(), SetUpError> {
    for region in by_region(client, table)? {
        table.create(&region).await?;
    }
    Ok(())
}

/// Creates the table in the first region and its replicas in the others, and waits until every node shows all as active.
pub(super) async fn create_global(client: &Client, table: &Own, mode: Replicated) -> Result<(), SetUpError> {
    let regions = by_region(client, table)?;
    let Some((seed, others)) = regions.split_first() else { return Ok(()) };
    table.create(seed).await?;
    // A strong table gets its replicas in one request, any other one at a time.
    for added in others.chunks(if mode == Replicated::Strongly { others.len().max(1) } else { 1 }) {
        add(seed, table, added, mode).await?;
        await_replicas(seed, seed.home(), table, added, mode).await?;
        added.iter().for_each(|region| table.leave(region, Existence::Created));
    }
    for region in &regions {
        for node in region.regions().iter().flat_map(|region| &region.nodes) {
            await_replicas(region, *node, table, &[], mode).await?;
        }
    }
    Ok(())
}

/// Requests replicas in the regions of `added`.
async fn add(seed: &Client, table: &Own, added: &[Client], mode: Replicated) -> Result<(), SetUpError> {
    let creations =
        added.iter().filter_map(Client::region).map(|region_name| ReplicaUpdate::Create { region_name });
    let request = UpdateReplicas {
        table_name: &table.name,
        replica_updates: creations.collect(),
        multi_region_consistency: (mode == Replicated::Strongly).then_some(STRONG),
    };
    let note = |existence| added.iter().for_each(|region| table.leave(region, existence));
    // Before it is sent: an interruption drops this future in the middle.
    note(Existence::Unknown);
    let (retrier, node, mut may_be_applied) = (Retrier::new(seed, table.owner), seed.home(), false);
    loop {
        let outcome = seed.send(node, &request).await.outcome;
        may_be_applied |= matches!(outcome, Outcome::Info(_));
        let Err(failure) = outcome.into_result() else { return Ok(()) };
        if may_be_applied {
            let are_listed = || async {
                let described = Replication::describe(seed, node, &table.name).await;
                described.is_ok_and(|now| unlisted(&now, added).is_none())
            };
            // A rejection may only mean that the earlier request has added them.
            if settled(are_listed, |are_listed| !are_listed && rejects_shape(&failure)).await {
                return Ok(());
            }
        }
        if retrier.should_repeat(&failure).await {
            continue;
        }
        if failure.error == "ResourceInUseException" {
            let why = format!("table {} cannot get a replica yet: {failure}", table.name);
            tracker::wait(seed, &retrier, node, UpdateReplicas::OPERATION, why).await?;
        } else if rejects_shape(&failure) && !may_be_applied {
            note(Existence::Absent);
            return Err(SetUpError::unsupported(
                seed,
                table.owner,
                format!("it rejects ReplicaUpdates: {failure}"),
            ));
        } else {
            retrier.give_up_or_wait(node, UpdateReplicas::OPERATION, failure).await?;
        }
    }
}

/// One of these regions that has no replica in the description.
fn unlisted<'a>(table: &Replication, regions: &'a [Client]) -> Option<&'a str> {
    let mut names = regions.iter().filter_map(Client::region);
    names.find(|name| !table.replicas.iter().any(|replica| replica.region_name == *name))
}

/// Waits until a node shows the table and all its replicas as active, among them those in the regions of `added`.
async fn await_replicas(
    client: &Client,
    node: usize,
    table: &Own,
    added: &[Client],
    mode: Replicated,
) -> Result<(), SetUpError> {
    let (retrier, name) = (Retrier::new(client, table.owner), &table.name);
    let mut busy_until = Duration::ZERO;
    loop {
        let now = match Replication::describe(client, node, name).await {
            Ok(now) => now,
            Err(failure) => {
                retrier.give_up_or_wait(node, DescribeTable::OPERATION, failure).await?;
                continue;
            }
        };
        let ignored = match unlisted(&now, added) {
            Some(region) => Some(format!("it accepts ReplicaUpdates, but lists no replica in {region}")),
            None => (mode == Replicated::Strongly && !now.is_strong()).then(|| {
                "it accepts MultiRegionConsistency STRONG, but does not report that mode".to_owned()
            }),
        };
        let why = match (now.pending(), ignored) {
            (None, None) => return Ok(()),
            (Some(pending), _) => {
                busy_until = retrier.waited();
                pending
            }
            (None, Some(ignored)) if retrier.waited() < busy_until + STALE_FOR => ignored,
            (None, Some(ignored)) => return Err(SetUpError::unsupported(client, table.owner, ignored)),
        };
        tracker::wait(client, &retrier, node, UpdateReplicas::OPERATION, format!("table {name}: {why}"))
            .await?;
    }
}

/// Deletes the table in every region, even if that fails in one.
pub(super) async fn delete(client: &Client, table: &Own) -> Result<(), SetUpError> {
    let mut regions = by_region(client, table)?;
    // AWS protects the table that seeded the others, so it goes last. A strong table is dissolved from there instead.
    let described = Replication::describe(&regions[0], regions[0].home(), &table.name).await;
    if !described.is_ok_and(|seed| seed.is_strong()) {
        regions.reverse();
    }
    let mut result = Ok(());
    for region in &regions {
        result = result.and(table.delete(region).await);
    }
    result
}
