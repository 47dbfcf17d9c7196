//! A table that a run creates and deletes.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use serde::Serialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::replica_deletion::Rejections;
use super::{IndexedBy, PK, SK, active, describe_new, describe_until, tracker};
use crate::dynamodb::request::{
    AttributeDefinition, CreateTable, DeleteTable, Index, IndexUpdate, KeySchema, Projection, Request,
    StreamSpecification, TableDescription, UpdateTable, request,
};
use crate::dynamodb::{Client, Failure, Outcome};
use crate::set_up::error::SetUpError;
use crate::set_up::retry::Retrier;

/// How long an indeterminate creation may take to apply.
const SETTLES_WITHIN: Duration = Duration::from_secs(1);

/// The table or one of its indexes is still being built or changed.
const IN_USE: &str = "ResourceInUseException";

/// A table that tracks whether it may exist. Tear-down skips one that was never requested. One whose creation was
/// indeterminate, after an interruption or a lost response, may appear after the first attempt to delete it.
#[derive(Debug)]
pub(super) struct Own {
    pub(super) name: String,
    /// The workload, for messages.
    pub(super) owner: &'static str,
    pub(super) sorted: bool,
    pub(super) indexes: &'static [IndexedBy],
    pub(super) has_stream: bool,
    /// Its provisioned read units, and write units. None: it is billed on demand.
    pub(super) units: Option<u32>,
    /// The whole CreateTable request, instead of one from the fields above.
    pub(super) definition: Option<Value>,
    /// By region. A table of this name may exist in each.
    existence: Mutex<BTreeMap<Option<String>, Existence>>,
}

/// The body of a [`CreateTable`], which may have more fields than that type.
#[derive(Serialize)]
struct Creation<'a>(&'a Value);

request!(Creation as CreateTable, Control, IgnoredAny);

/// Whether a table exists on the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Existence {
    Absent,
    /// Its creation was indeterminate.
    Unknown,
    Created,
}

impl Own {
    /// A table that is not there yet; `sorted`: with a sort key.
    pub(super) fn new(name: String, owner: &'static str, sorted: bool) -> Self {
        Self {
            name,
            owner,
            sorted,
            indexes: &[],
            has_stream: false,
            units: None,
            definition: None,
            existence: Mutex::default(),
        }
    }

    /// One that exists in the client's region.
    pub(super) fn made(client: &Client, name: String, owner: &'static str) -> Self {
        let existence = Mutex::new([(client.region().map(str::to_owned), Existence::Created)].into());
        Self { existence, ..Self::new(name, owner, false) }
    }

    fn existence(&self, client: &Client) -> Existence {
        let existence = self.existence.lock();
        existence.get(&client.region().map(str::to_owned)).copied().unwrap_or(Existence::Absent)
    }

    /// Records whether it exists in the client's region.
    pub(super) fn leave(&self, client: &Client, existence: Existence) {
        let region = client.region();
        self.existence.lock().insert(region.map(str::to_owned), existence);
        let label = region.map_or_else(|| self.name.clone(), |region| format!("{} in {region}", self.name));
        tracker::note(&label, (existence != Existence::Absent).then_some(existence == Existence::Created));
    }

    /// Creates it, and waits until every node shows it as active.
    pub(super) async fn create(&self, client: &Client) -> Result<(), SetUpError> {
        let retrier = Retrier::new(client, self.owner);
        let mut node = client.home();
        while let Some(failure) = self.ask_for(client, node).await {
            retrier.give_up_or_wait(node, CreateTable::OPERATION, failure).await?;
            node += 1;
        }
        retrier.renew();

        let building = |table: &TableDescription| {
            let index = table.global_indexes.iter().find(|index| index.index_status == "CREATING")?;
            Some(format!("index {} of table {} is CREATING", index.index_name, self.name))
        };
        for node in 0..client.nodes() {
            if building(&active(client, &retrier, node, &self.name).await?).is_some() {
                describe_until(client, &retrier, node, &self.name, building).await?;
            }
        }
        Ok(())
    }

    /// The CreateTable request that its fields describe.
    fn creation(&self) -> Value {
        let parts = if self.sorted { 2 } else { 1 };
        let part = |attribute_name, key_type| KeySchema { attribute_name, key_type };
        let keys = self
            .indexes
            .iter()
            .map(|index| (index, [part(index.partition_key, "HASH"), part(index.sort_key, "RANGE")]));
        let keys: Vec<_> = keys.collect();
        let indexes = |global: bool| -> Vec<Index<'_>> {
            let projection = Projection { projection_type: "ALL" };
            let these = keys.iter().filter(|(index, _)| index.is_global() == global);
            these.map(|(index, key)| Index { index_name: index.name, key_schema: key, projection }).collect()
        };
        let of_indexes = self.indexes.iter().flat_map(|index| [index.partition_key, index.sort_key]);
        let mut attributes: Vec<_> = [PK, SK].into_iter().take(parts).chain(of_indexes).collect();
        attributes.sort_unstable();
        attributes.dedup();
        let string = |attribute_name| AttributeDefinition { attribute_name, attribute_type: "S" };
        let attributes: Vec<_> = attributes.into_iter().map(string).collect();
        let request = CreateTable {
            table_name: &self.name,
            key_schema: &[part(PK, "HASH"), part(SK, "RANGE")][..parts],
            attribute_definitions: &attributes,
            local_secondary_indexes: &indexes(false),
            global_secondary_indexes: &indexes(true),
            stream_specification: self.has_stream.then_some(StreamSpecification {
                stream_enabled: true,
                stream_view_type: "NEW_AND_OLD_IMAGES",
            }),
            billing_mode: if self.units.is_some() { "PROVISIONED" } else { "PAY_PER_REQUEST" },
        };
        let mut body = json!(request);
        if let Some(units) = self.units {
            body["ProvisionedThroughput"] = json!({"ReadCapacityUnits": units, "WriteCapacityUnits": units});
        }
        body
    }

    /// Sends one CreateTable, and returns the failure unless the table now exists.
    pub(super) async fn ask_for(&self, client: &Client, node: usize) -> Option<Failure> {
        let body = self.definition.clone().unwrap_or_else(|| self.creation());
        let request = Creation(&body);
        let before = self.existence(client);
        // Before it is sent: an interruption drops this future in the middle.
        self.leave(client, Existence::Unknown);
        let (existence, failure) = match client.send(node, &request).await.outcome {
            Outcome::Ok(_) => (Existence::Created, None),
            // The name has the run's id, so an earlier attempt created the table and its response was lost.
            Outcome::Fail(failure) if failure.error == IN_USE => (Existence::Created, None),
            Outcome::Fail(failure) => (before, Some(failure)),
            // An error that growler does not know, or a 4xx status: the server rejected the request.
            Outcome::Info(failure) if failure.is_refusal() => (before, Some(failure)),
            Outcome::Info(failure) => return Some(failure),
        };
        self.leave(client, existence);
        failure
    }

    /// Deletes it. One that does not exist counts as deleted. An error names the table.
    pub(super) async fn delete(&self, client: &Client) -> Result<(), SetUpError> {
        if self.existence(client) == Existence::Absent {
            return Ok(());
        }
        let retrier = Retrier::new(client, self.owner);
        let mut node = client.home();
        let (request, mut rejections) = (DeleteTable { table_name: &self.name }, Rejections::default());
        while let Err(failure) = client.send(node, &request).await.outcome.into_result() {
            let late = self.existence(client) == Existence::Unknown && retrier.waited() < SETTLES_WITHIN;
            if failure.error == "ResourceNotFoundException" && !late {
                break;
            }
            let message = format!("{} (table {})", failure.message, self.name).trim_start().to_owned();
            let failure = Failure { message, ..failure };
            if failure.error == IN_USE || rejections.unblock(client, &self.name, &failure).await? {
                self.leave(client, Existence::Created);
                let state = format!("cannot delete yet: {failure}");
                tracker::wait(client, &retrier, node, DeleteTable::OPERATION, state).await?;
            } else if let Err(error) = retrier.give_up_or_wait(node, DeleteTable::OPERATION, failure).await {
                self.find_out(client, node).await;
                return if self.existence(client) == Existence::Absent { Ok(()) } else { Err(error) };
            }
            node += 1;
        }
        self.leave(client, Existence::Absent);
        Ok(())
    }

    /// If its creation was never answered, asks whether it exists.
    async fn find_out(&self, client: &Client, node: usize) {
        if self.existence(client) == Existence::Unknown {
            match describe_new(client, node, &self.name).await {
                Ok(_) => self.leave(client, Existence::Created),
                Err(failure) if failure.error == "ResourceNotFoundException" => {
                    self.leave(client, Existence::Absent);
                }
                Err(_) => {}
            }
        }
    }
}

/// Asks a node to add a global index to a table, once.
pub(crate) async fn add_index(
    client: &Client,
    node: usize,
    table_name: &str,
    index: &IndexedBy,
) -> Outcome<()> {
    let part = |attribute_name, key_type| KeySchema { attribute_name, key_type };
    let key_schema = &[part(index.partition_key, "HASH"), part(index.sort_key, "RANGE")];
    let string = |part: &KeySchema<'static>| AttributeDefinition {
        attribute_name: part.attribute_name,
        attribute_type: "S",
    };
    let create =
        Index { index_name: index.name, key_schema, projection: Projection { projection_type: "ALL" } };
    let request = UpdateTable {
        table_name,
        attribute_definitions: &key_schema.each_ref().map(string),
        global_secondary_index_updates: &[IndexUpdate { create }],
    };
    client.send(node, &request).await.outcome.map(|_| ())
}
