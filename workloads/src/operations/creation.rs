//! Counters and locks rely on UpdateItem to create their items. This finds out whether it does, records the evidence if it
//! does not, and then creates the items with PutItem, so that the load still tests what it is meant to.

use std::collections::HashSet;
use std::sync::OnceLock;

use growler_checker::history::CONDITION_FAILED;
use serde::Serialize;
use tokio::sync::Mutex;

use crate::dynamodb::request::{Expressions, PutItem, UpdateItem, WriteOutput};
use crate::dynamodb::{Answer, Client, Failure, Number, Outcome};
use crate::set_up::error::SetUpError;
use crate::set_up::retry::Retrier;
use crate::tables::{ItemKey, Table};
use crate::workload::{Invocation, Journal};

/// The keys of the recorded probe: an item that PutItem creates, and one that is left to UpdateItem.
const EXISTING: &str = "probe-existing";
const ABSENT: &str = "probe-absent";

type Update<'a> = UpdateItem<'a, ItemKey<'a>>;

/// An item that is equivalent to none: a counter of 0, or a lock that nobody has held.
#[derive(Serialize)]
struct Blank<'a> {
    #[serde(flatten)]
    key: ItemKey<'a>,
    n: Number,
}

fn blank<'a>(table: &'a Table, key: ItemKey<'a>) -> PutItem<'a, Blank<'a>> {
    table.put(Blank { key, n: Number(0) })
}

/// Whether a server may mean by this error that the item does not exist.
fn may_mean_absence(failure: &Failure) -> bool {
    [CONDITION_FAILED, "ResourceNotFoundException", "ValidationException"].contains(&failure.error.as_str())
}

#[derive(Debug, Default)]
pub(crate) struct ItemCreation {
    /// The partitions whose item exists. Unset while UpdateItem is trusted to create it.
    created: OnceLock<Mutex<HashSet<String>>>,
}

impl ItemCreation {
    /// Sends an update of the set-up, if need be after creating its item. `expects_item`: its response or a read must show the item.
    pub(crate) async fn set_up(
        &self,
        client: &Client,
        retrier: &Retrier<'_>,
        table: &Table,
        update: &Update<'_>,
        expects_item: bool,
    ) -> Result<WriteOutput, SetUpError> {
        let send = |node| async move {
            match client.send(node, update).await.outcome.into_result() {
                Err(failure) if may_mean_absence(&failure) && !retrier.is_settling(&failure) => Ok(None),
                result => result.map(Some),
            }
        };
        if let Some(written) = retrier.repeat("UpdateItem", client.home(), send).await?
            && (!expects_item
                || written.attributes.is_some()
                || retrier.ask(&table.get(update.key, true)).await?.item.is_some())
        {
            return Ok(written);
        }
        self.created.get_or_init(Mutex::default);
        retrier.ask(&blank(table, update.key)).await?;
        retrier.ask(update).await
    }

    /// If the set-up had to create its item, sends the same update to an existing and to an absent item, and reads both.
    /// That is recorded as `op`, and the check of responses decides what it shows.
    pub(crate) async fn probe(
        &self,
        client: &Client,
        journal: &dyn Journal,
        table: &Table,
        update: &Update<'_>,
        op: Invocation,
    ) {
        if self.created.get().is_none() {
            return;
        }
        let (node, op) = (client.home(), op.on(ABSENT));
        let partitions = [EXISTING, ABSENT].map(|key| table.partition(key));
        let (existing, absent) = (table.only(&partitions[0]), table.only(&partitions[1]));
        journal.begin(&op);
        let calls = async {
            client.send(node, &blank(table, existing)).await.outcome.into_result()?;
            client.send(node, &UpdateItem { key: existing, ..*update }).await.outcome.into_result()?;
            client.send(node, &table.get(existing, true)).await.outcome.into_result()?;
            match client.send(node, &UpdateItem { key: absent, ..*update }).await.outcome.into_result() {
                Err(failure) if !may_mean_absence(&failure) => Err(failure),
                _ => client.send(node, &table.get(absent, true)).await.outcome.into_result(),
            }
        };
        let outcome = match calls.await {
            Ok(read) if read.item.is_none() => Outcome::Fail(Failure::new("not-created", "")),
            // Nothing else uses this key, so the result of the update does not matter.
            Ok(_) => Outcome::Info(Failure::new("result-ignored", "")),
            Err(failure) => Outcome::Info(failure),
        };
        journal.end(&Answer::<serde_json::Value>::from(outcome).completion(&op));
    }

    /// Creates the item of a partition before its first update, if UpdateItem does not. The put is conditional, because a
    /// copy of it may arrive late.
    pub(crate) async fn ensure(
        &self,
        client: &Client,
        node: usize,
        table: &Table,
        partition: &str,
    ) -> Result<(), Failure> {
        let Some(created) = self.created.get() else { return Ok(()) };
        let mut created = created.lock().await;
        if !created.contains(partition) {
            let expressions = Expressions::new(Some("attribute_not_exists(pk)"), &[]);
            let put = PutItem { expressions, ..blank(table, table.only(partition)) };
            match client.send(node, &put).await.outcome.into_result() {
                Err(failure) if failure.error != CONDITION_FAILED => return Err(failure),
                _ => created.insert(partition.to_owned()),
            };
        }
        Ok(())
    }
}
