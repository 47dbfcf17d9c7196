//! An existing table, which the run must leave as it found it.
//!
//! The run's partition keys begin with its id. They are kept in memory, so that tear-down deletes them without scanning the
//! table. No other item is written, and the table's settings never change.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use super::leftovers::{Left, remove_items, within};
use super::{ONLY, PK, SK, describe_new};
use crate::dynamodb::Client;
use crate::dynamodb::request::{DescribeTable, Request, TableDescription};
use crate::set_up::error::SetUpError;
use crate::set_up::retry::Retrier;

#[derive(Debug)]
pub(super) struct Existing {
    pub(super) name: String,
    /// What the run's partition keys begin with.
    pub(super) prefix: String,
    /// The workload, for messages.
    owner: &'static str,
    /// Whether the workload needs a sort key.
    sorted: bool,
    /// Whether the table has one.
    has_sort_key: AtomicBool,
    /// A feature that the workload needs, and only its own table can have.
    pub(super) lacks: Option<&'static str>,
    /// The partitions that the run may have written to.
    used: Mutex<BTreeSet<String>>,
}

impl Existing {
    pub(super) fn new(name: String, run: &str, owner: &'static str, sorted: bool) -> Self {
        let (has_sort_key, used) = (AtomicBool::new(sorted), Mutex::default());
        Self { name, prefix: format!("{run}/"), owner, sorted, has_sort_key, lacks: None, used }
    }

    /// The partition key of `key`, which is remembered for the tear-down.
    pub(super) fn partition(&self, key: &str) -> String {
        let partition = format!("{}{key}", self.prefix);
        let mut used = self.used.lock();
        if !used.contains(&partition) {
            used.insert(partition.clone());
        }
        partition
    }

    /// Whether the table has a sort key, which every item has to give.
    pub(super) fn has_sort_key(&self) -> bool {
        self.has_sort_key.load(Ordering::Relaxed)
    }

    /// Checks that it exists, is active, and has suitable keys.
    pub(super) async fn look_at(&self, client: &Client) -> Result<(), SetUpError> {
        if let Some(lacks) = self.lacks {
            return Err(self.lacking(client, lacks));
        }
        let retrier = Retrier::new(client, self.owner);
        for node in 0..client.nodes() {
            match describe_new(client, node, &self.name).await {
                Err(failure) if failure.error == "ResourceNotFoundException" => {
                    return Err(self.unfit(client, node, format!("it has no table {}", self.name)));
                }
                Err(failure) => retrier.give_up_or_wait(node, DescribeTable::OPERATION, failure).await?,
                Ok(_) => {}
            }
            let table = super::active(client, &retrier, node, &self.name).await?;
            let sorted = sort_key(&table, self.sorted).map_err(|why| {
                let why = format!("its table {} {why}", self.name);
                // A table that lacks only the sort key still serves other workloads.
                match sort_key(&table, false) {
                    Ok(_) => SetUpError::untestable(client, self.owner, &why),
                    Err(_) => self.unfit(client, node, why),
                }
            })?;
            self.has_sort_key.store(sorted, Ordering::Relaxed);
        }
        Ok(())
    }

    /// The workload needs something that only a table of its own can have.
    pub(super) fn lacking(&self, client: &Client, what: &str) -> SetUpError {
        let why = format!("it needs {what}, so it must create its own table and cannot use {}", self.name);
        SetUpError::untestable(client, self.owner, &why)
    }

    fn unfit(&self, client: &Client, node: usize, reason: String) -> SetUpError {
        let endpoint = client.endpoint(node).url.clone();
        SetUpError::Unsupported { endpoint, workload: self.owner, reason, limitation: None }
    }

    /// Deletes the run's items. An error says how many remain, and why.
    pub(super) async fn empty(&self, client: &Client) -> Result<(), SetUpError> {
        let used = self.used.lock().clone();
        let items = if self.sorted {
            within(client, &self.name, used.into_iter().collect()).await?
        } else {
            let sk = self.has_sort_key().then(|| ONLY.to_owned());
            used.into_iter().map(|pk| Left { pk, sk: sk.clone() }).collect()
        };
        remove_items(client, &self.name, items).await
    }
}

/// Whether the table has a sort key, or why its keys do not suit growler.
fn sort_key(table: &TableDescription, needed: bool) -> Result<bool, String> {
    // Without a key schema, assume that it fits: the server will reject an item that does not.
    if table.key_schema.is_empty() {
        return Ok(needed);
    }
    let of = |kind: &str| table.key_schema.iter().find(|part| part.key_type == kind);
    let is_string = |name: &str| {
        let mut definitions = table.attribute_definitions.iter();
        definitions.find(|one| one.attribute_name == name).is_none_or(|one| one.attribute_type == "S")
    };
    let fits = |kind, name| of(kind).is_some_and(|part| part.attribute_name == name) && is_string(name);
    let sorted = of("RANGE").is_some();
    if fits("HASH", PK) && (fits("RANGE", SK) || !(sorted || needed)) {
        return Ok(sorted);
    }
    let key: Vec<_> = table.key_schema.iter().map(|part| part.attribute_name.as_str()).collect();
    let range = if needed { "and a sort key" } else { "and, if it has one, a sort key" };
    Err(format!(
        "has the key {}; it needs a partition key `{PK}` {range} `{SK}`, both strings",
        key.join(" + ")
    ))
}
