//! One table for many runs in a row, which each use it as an existing table, and the registers that outlive them.

use serde_json::Value;

use crate::dynamodb::request::{Expressions, GetItem, GetOutput, PutItem};
use crate::dynamodb::{Client, Number};
use crate::set_up::error::SetUpError;
use crate::tables::{Left, Register, Table, Tables, remove_items};
use crate::workload::{Completion, Invocation};

const NAME: &str = "watch";

/// The table that the windows of a watch share.
#[derive(Debug)]
pub struct SharedTable {
    table: Table,
    /// What the partition keys of its own registers begin with.
    prefix: String,
}

impl SharedTable {
    /// The existing table of `tables`, or else a new one with a sort key.
    #[must_use]
    pub fn new(tables: &Tables) -> Self {
        let prefix = format!("{}{NAME}/", tables.prefix);
        Self { table: tables.table(NAME, tables.existing.is_none(), None), prefix }
    }

    /// The table's name.
    #[must_use]
    pub fn name(&self) -> &str {
        self.table.name()
    }

    /// Creates the table unless it exists.
    ///
    /// # Errors
    /// When it is refused or unfit, or no node responds in time.
    pub async fn create(&self, client: &Client) -> Result<(), SetUpError> {
        self.table.create(client).await
    }

    /// Sends a strong `read` or a `write` of one of its own registers, once.
    pub async fn invoke(&self, client: &Client, op: &Invocation) -> Completion {
        let node = op.node.unwrap_or(client.home());
        let partition = self.partition(&op.key.as_ref().map(ToString::to_string).unwrap_or_default());
        let (table_name, key) = (self.name(), self.table.only(&partition));
        let Some(value) = op.value.as_i64() else {
            let answer = client.send(node, &GetItem { table_name, key, consistent_read: true }).await;
            let recorded = |got: GetOutput| got.item.map_or(Value::Null, |item| item.recorded("v"));
            return answer.map(recorded).completion(op);
        };
        let item = Register { key, v: Number(value) };
        let request = PutItem { table_name, item, expressions: Expressions::default(), return_values: None };
        client.send(node, &request).await.map(|_| op.value.clone()).completion(op)
    }

    /// Deletes some of its own registers.
    ///
    /// # Errors
    /// When any stays.
    pub async fn remove(&self, client: &Client, keys: &[String]) -> Result<(), SetUpError> {
        let sk = self.table.only("").sk.map(|sk| sk.0.to_owned());
        let items = keys.iter().map(|key| Left { pk: self.partition(key), sk: sk.clone() });
        remove_items(client, self.name(), items.collect()).await
    }

    /// Deletes the table, unless it existed before.
    ///
    /// # Errors
    /// When it stays.
    pub async fn delete(&self, client: &Client) -> Result<(), SetUpError> {
        self.table.delete(client).await
    }

    fn partition(&self, key: &str) -> String {
        format!("{}{key}", self.prefix)
    }
}
