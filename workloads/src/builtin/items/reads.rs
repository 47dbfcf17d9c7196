//! Reads items: one by one, in pages, in batches, or in a transaction.

use std::collections::BTreeSet;

use growler_checker::dynamodb::projection::Reads;
use serde_json::{Value, json};

use super::{BATCH, ItemOp, Items, QUERY, SCAN, TXN, each, key_of, unprocessed};
use crate::dynamodb::request::{BatchGetItem, Keys, Query, Scan, TransactGetItem, TransactGetItems};
use crate::dynamodb::{Answer, Client, Item, Outcome, Pairs, Text};
use crate::pages::{self, Options, Pages};
use crate::tables::ItemKey;
use crate::workload::{Completion, Invocation};

impl Items {
    /// Reads the items of an operation and of those that go with it. The options apply to Query and Scan.
    pub(crate) async fn read(
        &self,
        client: &Client,
        node: usize,
        op: &Invocation,
        options: Options,
    ) -> Completion {
        let (steps, table_name) = (self.steps(op), self.table.name());
        let mut left = BTreeSet::new();
        let projection = options.projection.filter(|_| matches!(op.via.as_deref(), Some(QUERY | SCAN)));
        let answer = match op.via.as_deref() {
            Some(QUERY) => self.query(client, node, None, &steps[0].partition, options).await,
            Some(SCAN) => self.scan(client, node, options.for_items(steps.len())).await,
            Some(BATCH) => {
                let keys: Vec<ItemKey<'_>> = steps.iter().map(ItemOp::key).collect();
                let tables = [(table_name, Keys { keys: &keys, consistent_read: true })];
                client.send(node, &BatchGetItem { request_items: Pairs(&tables) }).await.map(|read| {
                    let unprocessed = read.unprocessed_keys.values().flat_map(|left| &left.keys);
                    left = unprocessed.filter_map(key_of).collect();
                    read.responses.into_values().collect()
                })
            }
            Some(TXN) => {
                let gets: Vec<_> =
                    steps.iter().map(|step| TransactGetItem::new(table_name, step.key())).collect();
                let answer = client.send(node, &TransactGetItems { transact_items: &gets }).await;
                answer.map(|read| vec![read.responses.into_iter().filter_map(|got| got.item).collect()])
            }
            _ => {
                let answer = client.send(node, &self.table.get(steps[0].key(), true)).await;
                let value = |item: Option<Item>| item.map_or(Value::Null, |item| self.value_of(&item));
                return answer.map(|got| value(got.item)).completion(op);
            }
        };
        let Outcome::Ok(pages) = &answer.outcome else { return answer.map(|_| Value::Null).completion(op) };
        let reads = Reads::new(&self.schema, pages.iter().flatten().map(|item| json!(item)), projection);
        each(&steps, |step| {
            if left.contains(&(step.partition.clone(), step.sort.clone())) {
                return unprocessed();
            }
            Outcome::Ok(step.op.key.as_ref().map(|key| reads.of(key)).unwrap_or_default())
        })
    }

    /// A strong Query of one partition, in the table or in a local index.
    pub(crate) async fn query(
        &self,
        client: &Client,
        node: usize,
        index_name: Option<&str>,
        partition: &str,
        options: Options,
    ) -> Answer<Pages> {
        let values = [(":pk", Text(partition))];
        let query =
            Query { index_name, ..Query::partition(self.table.name(), Pairs(&values), options.limit) };
        pages::query(client, node, query, options).await
    }

    /// A strong Scan of the table. Every item passes its filter.
    pub(super) async fn scan(&self, client: &Client, node: usize, options: Options) -> Answer<Pages> {
        let filter_expression = Some("attribute_exists(v)");
        let scan = Scan {
            table_name: self.table.name(),
            filter_expression,
            consistent_read: true,
            ..Scan::default()
        };
        // The table has several partitions' items.
        pages::scan(client, node, scan, Options { limit: 3 * options.limit - 2, ..options }).await
    }
}
