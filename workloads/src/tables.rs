//! The tables of a run: its own, or one that exists already.
//!
//! A workload uses its [`Table`] without knowing which. An own table ([`owned`]) is created at the start and deleted at the
//! end. In an [`existing`] table all partition keys carry the run's id, so the run never touches the items of earlier runs
//! or other users.
//!
//! All keys are strings, called [`PK`] and, if there is a sort key, [`SK`].

mod backups;
mod existing;
mod leftovers;
mod owned;
mod regions;
mod replica_deletion;
pub(crate) mod settling;
mod tracker;

use std::borrow::Cow;

use growler_checker::api;
use growler_checker::dynamodb::call::Schema;
use growler_checker::dynamodb::item::Layout;
use growler_checker::verdict::features::TRIES;
use serde::Serialize;

pub use backups::{Backup, backups, remove_backup};
pub(crate) use backups::{Copies, enable_recovery};
pub use leftovers::{Left, items, list, made_at, remove, remove_items};
pub(crate) use owned::add_index;
pub(crate) use regions::Replicated;
pub use tracker::{TABLE_WAIT, Tracker};

use crate::dynamodb::request::{DescribeTable, Expressions, GetItem, PutItem, Request, TableDescription};
use crate::dynamodb::{Client, Failure, Number, Text};
use crate::set_up::error::SetUpError;
use crate::set_up::retry::{PAUSE_AFTER_REJECTION, Retrier};
use existing::Existing;
use owned::Own;

/// The attribute that is the partition key of every table.
const PK: &str = "pk";

/// The attribute that is the sort key, where a table has one.
const SK: &str = "sk";

/// The sort key of an item that is the only one of its partition, in a table that has one.
const ONLY: &str = "-";

/// Where the items of a run go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tables {
    /// The prefix of every name that the run creates on the server. It has the run's id.
    pub prefix: String,
    /// An existing table that takes all items, rather than tables of the run's own.
    pub existing: Option<String>,
}

impl Tables {
    /// Tables that the run makes itself.
    #[must_use]
    pub fn own(prefix: impl Into<String>) -> Self {
        Self { prefix: prefix.into(), existing: None }
    }

    /// The table for `owner`; `sorted`: its items have a sort key. Responses are checked field by field only if there is
    /// a `layout`.
    pub(crate) fn table(&self, owner: &'static str, sorted: bool, layout: Option<Layout>) -> Table {
        let name = format!("{}{owner}", self.prefix);
        let backing = match &self.existing {
            None => Backing::Own(Own::new(name, owner, sorted)),
            Some(table) => Backing::Existing(Existing::new(table.clone(), &name, owner, sorted)),
        };
        Table { backing, layout }
    }

    /// A table with any keys, indexes and stream. An existing table cannot take its place.
    pub(crate) fn defined(&self, owner: &'static str, schema: &api::Schema) -> Table {
        let mut table = self.table(owner, false, None);
        table.redefine(schema);
        table
    }
}

/// The key of an item, as requests carry it.
#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct ItemKey<'a> {
    pub(crate) pk: Text<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) sk: Option<Text<'a>>,
}

impl<'a> ItemKey<'a> {
    /// The key of one of many items of a partition.
    pub(crate) fn sorted(partition: &'a str, name: &'a str) -> Self {
        Self { pk: Text(partition), sk: Some(Text(name)) }
    }
}

/// The item of a register.
#[derive(Serialize)]
pub(crate) struct Register<'a> {
    #[serde(flatten)]
    pub(crate) key: ItemKey<'a>,
    pub(crate) v: Number,
}

/// An index that a workload's table has, of all its attributes. Its keys are strings.
#[derive(Debug, Clone, Copy)]
pub(crate) struct IndexedBy {
    pub(crate) name: &'static str,
    pub(crate) partition_key: &'static str,
    pub(crate) sort_key: &'static str,
}

impl IndexedBy {
    /// Whether it has a partition key of its own.
    fn is_global(&self) -> bool {
        self.partition_key != PK
    }
}

/// What a workload writes to.
#[derive(Debug)]
pub struct Table {
    backing: Backing,
    /// What its items hold. None: responses are not checked field by field.
    pub(crate) layout: Option<Layout>,
}

#[derive(Debug)]
enum Backing {
    Own(Own),
    Existing(Existing),
}

impl Table {
    /// The name that requests carry.
    pub(crate) fn name(&self) -> &str {
        match &self.backing {
            Backing::Own(own) => &own.name,
            Backing::Existing(existing) => &existing.name,
        }
    }

    /// Sets the indexes that it is created with. An existing table has none.
    pub(crate) fn set_indexes(&mut self, indexes: &'static [IndexedBy]) {
        match &mut self.backing {
            Backing::Own(own) => own.indexes = indexes,
            Backing::Existing(existing) => existing.lacks = Some("indexes"),
        }
    }

    /// Sets its name and all that it is created with.
    pub(crate) fn redefine(&mut self, schema: &api::Schema) {
        if let Backing::Own(own) = &mut self.backing {
            own.name = schema.name.to_string();
            own.definition = Some(api::Request::from(api::Call::CreateTable(schema.clone())).body());
        }
    }

    /// Describes it to the checker, given what its items hold.
    pub(crate) fn schema(&self, layout: Layout) -> Schema {
        Schema::new(
            layout,
            if let Backing::Existing(existing) = &self.backing { &existing.prefix } else { "" },
        )
    }

    /// A name that is unique to this run.
    pub(crate) fn of_run(&self) -> String {
        match &self.backing {
            Backing::Own(own) => own.name.clone(),
            Backing::Existing(existing) => format!("{}/{}", existing.name, existing.prefix),
        }
    }

    /// A GetItem.
    pub(crate) fn get<K>(&self, key: K, consistent_read: bool) -> GetItem<'_, K> {
        GetItem { table_name: self.name(), key, consistent_read }
    }

    /// An unconditional PutItem.
    pub(crate) fn put<I>(&self, item: I) -> PutItem<'_, I> {
        PutItem { table_name: self.name(), item, expressions: Expressions::default(), return_values: None }
    }

    /// The same table with a stream of all changes.
    pub(crate) fn streamed(mut self) -> Self {
        match &mut self.backing {
            Backing::Own(own) => own.has_stream = true,
            Backing::Existing(existing) => existing.lacks = Some("a stream"),
        }
        self
    }

    /// The same table with so many provisioned read units, and as many write units. An existing table stays as it is.
    pub(crate) fn provisioned(mut self, units: u32) -> Self {
        if let Backing::Own(own) = &mut self.backing {
            own.units = Some(units);
        }
        self
    }

    /// Whether there is nothing in it but what the run has put there.
    pub(crate) fn is_own(&self) -> bool {
        matches!(self.backing, Backing::Own(_))
    }

    /// The partition key of the workload's `key`.
    pub(crate) fn partition<'k>(&self, key: &'k str) -> Cow<'k, str> {
        match &self.backing {
            Backing::Own(_) => Cow::Borrowed(key),
            Backing::Existing(existing) => Cow::Owned(existing.partition(key)),
        }
    }

    /// The key of an item that is the only one of its partition.
    pub(crate) fn only<'k>(&self, partition: &'k str) -> ItemKey<'k> {
        let has_sort_key = match &self.backing {
            Backing::Own(own) => own.sorted,
            Backing::Existing(existing) => existing.has_sort_key(),
        };
        ItemKey { pk: Text(partition), sk: has_sort_key.then_some(Text(ONLY)) }
    }

    /// Creates it, separately in each region, and waits until every node shows it as active. An existing table is
    /// validated.
    pub(crate) async fn create(&self, client: &Client) -> Result<(), SetUpError> {
        match &self.backing {
            Backing::Own(own) if client.regions().len() > 1 => regions::create_in_each(client, own).await,
            Backing::Own(own) => own.create(client).await,
            Backing::Existing(existing) => existing.look_at(client).await,
        }
    }

    /// Sends the first request of [`Table::create`] to one node, once. Returns its failure, unless that concerns the table.
    pub(crate) async fn begin_at(&self, client: &Client, node: usize) -> Option<Failure> {
        match &self.backing {
            Backing::Own(own) => own.ask_for(client, node).await,
            Backing::Existing(existing) => {
                let failure = describe(client, node, &existing.name).await.err();
                failure.filter(|failure| failure.error != "ResourceNotFoundException")
            }
        }
    }

    /// Creates it as a global table with a replica in each of the client's regions.
    pub(crate) async fn create_global(&self, client: &Client, mode: Replicated) -> Result<(), SetUpError> {
        match &self.backing {
            Backing::Own(own) => regions::create_global(client, own, mode).await,
            Backing::Existing(existing) => Err(existing.lacking(client, "replicas")),
        }
    }

    /// Deletes it, or the run's items from an existing table. An error names what remains.
    pub(crate) async fn delete(&self, client: &Client) -> Result<(), SetUpError> {
        match &self.backing {
            Backing::Own(own) if client.regions().len() > 1 => regions::delete(client, own).await,
            Backing::Own(own) => own.delete(client).await,
            Backing::Existing(existing) => existing.empty(client).await,
        }
    }
}

/// Waits until a node shows the table as active, and returns its description.
async fn active(
    client: &Client,
    retrier: &Retrier<'_>,
    node: usize,
    table_name: &str,
) -> Result<TableDescription, SetUpError> {
    let status = |table: &TableDescription| {
        // A server that tells no status has the table, or it would not describe it.
        let status = table.table_status.as_ref().filter(|status| !status.eq_ignore_ascii_case("ACTIVE"))?;
        Some(format!("table {table_name} is {status}"))
    };
    describe_until(client, retrier, node, table_name, status).await
}

/// Describes a table until `pending` names nothing to wait for.
async fn describe_until(
    client: &Client,
    retrier: &Retrier<'_>,
    node: usize,
    table_name: &str,
    pending: impl Fn(&TableDescription) -> Option<String>,
) -> Result<TableDescription, SetUpError> {
    loop {
        match describe(client, node, table_name).await {
            Ok(table) => match pending(&table) {
                Some(state) => tracker::wait(client, retrier, node, "CreateTable", state).await?,
                None => {
                    retrier.renew();
                    return Ok(table);
                }
            },
            Err(failure) => retrier.give_up_or_wait(node, DescribeTable::OPERATION, failure).await?,
        }
    }
}

/// How a node describes a table, asked once.
pub(crate) async fn describe(
    client: &Client,
    node: usize,
    table_name: &str,
) -> Result<TableDescription, Failure> {
    client.send(node, &DescribeTable { table_name }).await.outcome.into_result().map(|answer| answer.table)
}

/// How a node describes a table that may be new. It is not found only if that lasts.
async fn describe_new(client: &Client, node: usize, table_name: &str) -> Result<TableDescription, Failure> {
    settling::settled(|| describe(client, node, table_name), settling::is_unknown).await
}

/// The table's stream, if it has one. A new table may show it late.
pub(crate) async fn stream_arn(
    client: &Client,
    retrier: &Retrier<'_>,
    table: &str,
) -> Result<Option<String>, SetUpError> {
    for attempt in 0..TRIES {
        if attempt > 0 {
            tokio::time::sleep(PAUSE_AFTER_REJECTION).await;
        }
        let description =
            retrier.repeat("DescribeTable", client.home(), |node| describe(client, node, table)).await?;
        if description.latest_stream_arn.is_some() {
            return Ok(description.latest_stream_arn);
        }
    }
    Ok(None)
}
