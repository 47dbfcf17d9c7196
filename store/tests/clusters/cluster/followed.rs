//! A table with everything that follows its items, and whether it did.

use std::collections::BTreeMap;

use growler_store::api::backend::{BackendError, Consistency, IndexRange, ScanRange};
use growler_store::item::key::{KeyAttribute, KeyType, segment_range};
use growler_store::item::{
    AttributeValue, Billing, Extras, Index, Item, Projected, Stream, TableSchema, View,
};
use growler_store::record::ShardRead;

use super::leader::LeaderCluster;

pub(crate) const FOLLOWED: &str = "followed";

fn key(name: &str, kind: KeyType) -> KeyAttribute {
    KeyAttribute { name: name.to_owned(), kind }
}

pub(crate) fn index(name: &str, hash: &str, range: Option<&str>, projected: Projected) -> Index {
    Index {
        id: 0,
        name: name.to_owned(),
        hash: key(hash, KeyType::S),
        range: range.map(|range| key(range, KeyType::S)),
        projected,
        throughput: None,
        is_ready: true,
    }
}

/// Items have the key `k` and `n`, and perhaps `v` and `w`.
pub(crate) fn followed() -> TableSchema {
    let also = Projected::Also(vec![String::from("count")]);
    let stream = Stream { id: 0, created_ms: 0, view: View::Both, is_on: true };
    let extras = Extras {
        local: vec![index("near", "k", Some("v"), Projected::All)],
        global: vec![index("far", "v", Some("w"), Projected::All), index("flat", "w", None, also)],
        streams: vec![stream],
        ..Extras::default()
    };
    TableSchema {
        name: FOLLOWED.to_owned(),
        hash: key("k", KeyType::S),
        range: Some(key("n", KeyType::S)),
        billing: Billing::PayPerRequest,
        extras,
    }
}

impl LeaderCluster {
    /// All items of the followed table.
    pub(crate) async fn items(&self, node: &str) -> Result<Vec<Item>, BackendError> {
        let range = ScanRange {
            table: FOLLOWED.to_owned(),
            start: None,
            segment: None,
            max_bytes: usize::MAX,
            max_items: usize::MAX,
        };
        Ok(self.node(node).scan(range, Consistency::Strong).await?.items)
    }

    /// All entries of an index, in order.
    pub(crate) async fn entries(
        &self,
        node: &str,
        index: &Index,
        consistency: Consistency,
    ) -> Result<Vec<Item>, BackendError> {
        let range = IndexRange {
            table: FOLLOWED.to_owned(),
            index: index.id,
            keys: segment_range(0, 1),
            whole: false,
            forward: true,
            max_bytes: usize::MAX,
            max_items: usize::MAX,
        };
        Ok(self.node(node).index(range, consistency).await?.items)
    }

    pub(crate) async fn schema(&self, node: &str) -> TableSchema {
        let described = async || self.node(node).describe_table(FOLLOWED).await.ok();
        (*self.eventually("the table", described).await.schema).clone()
    }

    /// Why an index is not the projection of its table, if it is not: read through a node at rest.
    pub(crate) async fn astray(&self, node: &str, index: &Index) -> Option<String> {
        let schema = self.schema(node).await;
        let (Ok(items), consistency) = (self.items(node).await, consistency(&schema, index)) else {
            return Some(String::from("the table cannot be read"));
        };
        let expected: BTreeMap<_, _> = items.iter().filter_map(|item| schema.entry(index, item)).collect();
        let expected: Vec<Item> = expected.into_values().collect();
        match self.entries(node, index, consistency).await {
            Ok(found) if found == expected => None,
            Ok(found) => Some(format!("{node}: {} has {found:#?}\nand not {expected:#?}", index.name)),
            Err(error) => Some(error.to_string()),
        }
    }

    /// Waits until every index is what it should be, on every node. Local ones are it at once.
    pub(crate) async fn settled(&self) {
        for node in &self.names {
            for index in self.schema(node).await.extras.indexes() {
                let follows = async || self.astray(node, index).await.is_none().then_some(());
                self.eventually(&format!("{} to follow on {node}", index.name), follows).await;
            }
        }
    }

    /// What is wrong with the stream: every change must be there once and in order, from nothing to the table as it is.
    pub(crate) async fn broken_stream(&self, node: &str) -> Option<String> {
        let schema = self.schema(node).await;
        let stream = schema.extras.streams.last().unwrap().id;
        let mut told: BTreeMap<String, Option<Item>> = BTreeMap::new();
        let backend = self.node(node);
        for shard in 0..backend.shards() {
            let mut from = 0;
            loop {
                let read = ShardRead { stream, from, max_records: 7, max_bytes: usize::MAX };
                let page = async || backend.shard(FOLLOWED, shard, read).await.ok();
                let part = self.eventually("a part of the stream", page).await.unwrap();
                let Some((last, _)) = part.records.last() else { break };
                from = last + 1;
                for (at, record) in part.records {
                    let item = record.new.as_ref().or(record.old.as_ref()).unwrap();
                    let key = format!("{:?}", schema.key_of_item(item).unwrap());
                    let before = told.insert(key, record.new.clone()).flatten();
                    if before != record.old {
                        return Some(format!("shard {shard}, {at}: {record:#?} follows {before:#?}"));
                    }
                }
            }
        }
        let mut told: Vec<Item> = told.into_values().flatten().collect();
        let mut items = self.eventually("the items", async || self.items(node).await.ok()).await;
        let text = |item: &Item| format!("{item:?}");
        told.sort_by_key(text);
        items.sort_by_key(text);
        (told != items).then(|| format!("the stream ends with {told:#?}, and there is {items:#?}"))
    }
}

fn consistency(schema: &TableSchema, index: &Index) -> Consistency {
    if schema.extras.is_global(index) { Consistency::Eventual } else { Consistency::Strong }
}

/// Items of the followed table: `v` and `w` are there when they are not empty.
pub(crate) fn followed_item(key: &str, v: &str, w: &str, count: u64) -> Item {
    let fields =
        [("k", key), ("n", &key[key.len() - 1..]), ("v", v), ("w", w), ("count", &count.to_string())];
    let text = |(name, value): (&str, &str)| (name.to_owned(), AttributeValue::S(value.to_owned()));
    fields.into_iter().filter(|(_, value)| !value.is_empty()).map(text).collect()
}
