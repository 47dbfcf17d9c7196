//! Finds the items that a request or response mentions. Every workload calls its key attributes `pk` and `sk`.

use serde_json::Value;

/// The calls that change items.
pub(crate) const WRITE_APIS: [&str; 5] =
    ["PutItem", "UpdateItem", "DeleteItem", "BatchWriteItem", "TransactWriteItems"];

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ItemKey {
    pub(crate) pk: String,
    pub(crate) sk: Option<String>,
}

impl ItemKey {
    pub(crate) fn of(item: &Value) -> Option<Self> {
        Some(Self {
            pk: item["pk"]["S"].as_str()?.to_owned(),
            sk: item["sk"]["S"].as_str().map(str::to_owned),
        })
    }

    /// Whether a finding's key names this item. The key is `pk`, which matches every item of that partition, or `pk/sk`. The
    /// item's stored partition key may have a prefix, such as the run's id.
    pub(crate) fn is(&self, key: &str) -> bool {
        let both = |(pk, sk)| self.is_in(pk) && self.sk.as_deref() == Some(sk);
        self.is_in(key) || key.rsplit_once('/').is_some_and(both)
    }

    /// Whether the item has this partition key. The stored key may have a prefix: the run's id in a shared table, or a letter
    /// before a number.
    fn is_in(&self, partition: &str) -> bool {
        let numeric = partition.starts_with(|c: char| c.is_ascii_digit());
        let continues = |c: char| c.is_ascii_digit() || (c.is_alphabetic() && !numeric);
        self.pk.strip_suffix(partition).is_some_and(|prefix| !prefix.ends_with(continues))
    }
}

/// Every JSON object in a body, at any depth, that has a string attribute `pk`, each with its key.
pub(crate) fn items_in(body: &Value) -> Vec<(ItemKey, &Value)> {
    match (ItemKey::of(body), body) {
        (Some(key), _) => vec![(key, body)],
        (None, Value::Object(fields)) => fields.values().flat_map(items_in).collect(),
        (None, Value::Array(elements)) => elements.iter().flat_map(items_in).collect(),
        (None, _) => Vec::new(),
    }
}

/// The keys of all items that a JSON body mentions. Empty if the body is malformed.
pub(super) fn keys_in(body: &[u8]) -> Vec<ItemKey> {
    items_in(&serde_json::from_slice(body).unwrap_or_default()).into_iter().map(|(key, _)| key).collect()
}

/// How relevant a call is to a finding's key, from most to least.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Relevance {
    /// It mentions the item.
    Item,
    /// It mentions items before and after it, so this is the page that skipped it.
    Gap,
    /// It mentions items of the same partition.
    Partition,
    None,
}

impl Relevance {
    pub(super) fn of(mentioned: &[ItemKey], key: &str) -> Self {
        if mentioned.iter().any(|item| item.is(key)) {
            return Self::Item;
        }
        let Some((pk, sk)) = key.rsplit_once('/') else { return Self::None };
        let others = || mentioned.iter().filter(|item| item.is_in(pk)).filter_map(|item| item.sk.as_deref());
        match (others().any(|other| other < sk), others().any(|other| other > sk)) {
            (true, true) => Self::Gap,
            (false, false) => Self::None,
            _ => Self::Partition,
        }
    }
}
