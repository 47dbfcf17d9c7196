//! The items that growler writes, and how a history abbreviates them.
//!
//! A *composite* item repeats its numeric value in a list, a map and a string, so that a partial update is visible.
//!
//! An item that is exactly what its [`Layout`] prescribes is recorded as `[pk, sk, value, x]`, without trailing nulls. So is a
//! key, whose value is null. Anything else stays in DynamoDB's JSON, so the abbreviation loses nothing.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// The attribute that is the key of the secondary indexes.
pub const INDEX_KEY: &str = "x";

/// The values of [`INDEX_KEY`].
pub const INDEX_KEYS: [&str; 4] = ["p0", "p1", "p2", "p3"];

/// Composite items with this value or a lower one are so large that four of them exceed a page of 1 MB.
pub const LARGE: i64 = -1_000_000;

/// A history abbreviates strings longer than this.
const TEXT_BYTES_MAX: usize = 200;

/// The attributes of a workload's items, besides the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Layout {
    /// A number `v`.
    Register,
    /// A number `v`, repeated in a list `l`, a map `m` and a string `t`, so that a partial update is visible.
    Composite,
    /// Like `Composite`, with the index key that follows from `v`.
    Indexed,
    /// A number `v`, and perhaps an expiry time `e`.
    Expiring,
    /// A number `n`.
    Counter,
    /// A fencing token `n`, and the end `u` of the lease while it is held.
    Lock,
    /// A list `l`.
    List,
    /// The length `n` of a list, and its last elements `e1` to `e8`.
    Ring,
    /// An element `e` of a set, which is also the sort key.
    Element,
    /// A `balance`.
    Account,
    /// A list `v`.
    Cart,
}

impl Layout {
    /// The attributes that every item has, as pairs of name and DynamoDB type. The first holds the item's value.
    pub(super) fn required(self) -> &'static [(&'static str, &'static str)] {
        const N: &str = "N";
        match self {
            Self::Register | Self::Expiring => &[("v", N)],
            Self::Composite | Self::Indexed => &[("v", N), ("l", "L"), ("m", "M"), ("t", "S")],
            Self::Counter | Self::Lock => &[("n", N)],
            Self::List => &[("l", "L")],
            Self::Ring => &[
                ("n", N),
                ("e1", N),
                ("e2", N),
                ("e3", N),
                ("e4", N),
                ("e5", N),
                ("e6", N),
                ("e7", N),
                ("e8", N),
            ],
            Self::Element => &[("e", N)],
            Self::Account => &[("balance", N)],
            Self::Cart => &[("v", "L")],
        }
    }

    /// The name and DynamoDB type of the attribute that only some items of this layout have, if there is one.
    pub(super) fn optional(self) -> Option<(&'static str, &'static str)> {
        match self {
            Self::Indexed => Some((INDEX_KEY, "S")),
            Self::Expiring => Some(("e", "N")),
            Self::Lock => Some(("u", "N")),
            _ => None,
        }
    }

    pub(super) fn is_composite(self) -> bool {
        matches!(self, Self::Composite | Self::Indexed)
    }

    /// The attributes that follow from an item's value and sort key, in DynamoDB's JSON: the number itself, its repeats in a
    /// composite item, and the index key, if any, of an indexed one. The primary key is not included.
    #[must_use]
    pub fn attributes(self, sort_key: &str, value: i64) -> Map<String, Value> {
        let number = json!({"N": value.to_string()});
        let mut attributes = Map::new();
        if self.is_composite() {
            attributes.insert("l".into(), json!({"L": [number]}));
            attributes.insert("m".into(), json!({"M": {"v": number}}));
            attributes.insert("t".into(), json!({"S": format!("{value}{}", "-".repeat(padding(value)))}));
        }
        if let Some(key) = index_key(sort_key, value).filter(|_| self == Self::Indexed) {
            attributes.insert(INDEX_KEY.into(), json!({"S": key}));
        }
        attributes.insert(self.required()[0].0.into(), number);
        attributes
    }

    /// The short form `[pk, sk, value, x]` of an item or a key. `None` unless it is exactly what this layout prescribes.
    pub(super) fn abbreviate(self, item: &Map<String, Value>) -> Option<Value> {
        let pk = scalar(item.get("pk")?, "S")?;
        let text = |name| item.get(name).and_then(|attribute| scalar(attribute, "S"));
        let (sk, x) = (text("sk"), text(INDEX_KEY));
        let others = item.len() - 1 - usize::from(sk.is_some());
        let value = item.get(self.required()[0].0).and_then(integer);
        let is_exact = match value {
            None => others == usize::from(x.is_some()),
            Some(value) if self.is_composite() => {
                let expected = self.attributes(sk?, value);
                others == expected.len() && expected.iter().all(|(name, value)| item.get(name) == Some(value))
            }
            Some(_) => others == 1 && matches!(self.required(), [(_, "N")]),
        };
        is_exact.then(|| {
            let mut parts: Vec<Value> = vec![pk.into(), sk.into(), value.into(), x.into()];
            while parts.pop_if(|last| last.is_null()).is_some() {}
            parts.into()
        })
    }
}

/// The number of padding bytes after the number in a composite item's string.
pub(super) fn padding(value: i64) -> usize {
    if value <= LARGE { 300_000 } else { [0, 20, 1000, 200][(value.unsigned_abs() % 4) as usize] }
}

/// The index key of the item with this key and value, or None if the item is in no index. An item with an even sort key
/// always has the same index key. For the other items it depends on the value, and one value in five gives none.
#[must_use]
pub fn index_key(key: &str, value: i64) -> Option<&'static str> {
    let position: u64 = key.rsplit('/').next().and_then(|sort| sort.parse().ok()).unwrap_or_default();
    let moves = position % 2 == 1;
    let turn = if moves { value.unsigned_abs() } else { position / 2 };
    (!moves || turn % 5 != 4).then(|| INDEX_KEYS[(turn % 4) as usize])
}

/// The content of a DynamoDB attribute value such as `{"N": "1"}`, if its only type is `of_type`.
pub(super) fn typed<'v>(attribute: &'v Value, of_type: &str) -> Option<&'v Value> {
    attribute.as_object().filter(|types| types.len() == 1)?.get(of_type)
}

pub(super) fn scalar<'v>(attribute: &'v Value, of_type: &str) -> Option<&'v str> {
    typed(attribute, of_type)?.as_str()
}

pub(super) fn integer(attribute: &Value) -> Option<i64> {
    scalar(attribute, "N")?.parse().ok()
}

/// Replaces each string over 200 bytes, at any depth, with its beginning, length and hash, so that different strings
/// stay different.
pub fn shorten(value: &mut Value) {
    match value {
        Value::String(text) if text.len() > TEXT_BYTES_MAX => {
            // Stored histories contain this hash, so it must be the same on every platform and in every release.
            let hash = text.bytes().fold(0_u32, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte.into()));
            *text = format!("{}… ({} bytes, {hash:08x})", &text[..text.floor_char_boundary(16)], text.len());
        }
        Value::Array(elements) => elements.iter_mut().for_each(shorten),
        Value::Object(members) => members.values_mut().for_each(shorten),
        _ => {}
    }
}

/// A recorded item or key, abbreviated or not.
#[derive(Debug, Clone, Copy)]
pub(super) struct Item<'v>(pub(super) &'v Value);

/// A partition key and a sort key.
pub(super) type PrimaryKey<'v> = (Option<&'v str>, Option<&'v str>);

impl<'v> Item<'v> {
    /// The string in the key attribute `name`, of the table or of an index. None if it is missing or not a string.
    pub(super) fn text(self, name: &str) -> Option<&'v str> {
        match (self.0, name) {
            (Value::Array(_), "pk") => self.0[0].as_str(),
            (Value::Array(_), "sk") => self.0[1].as_str(),
            (Value::Array(_), INDEX_KEY) => self.0[3].as_str(),
            _ => scalar(&self.0[name], "S"),
        }
    }

    pub(super) fn key(self) -> PrimaryKey<'v> {
        (self.text("pk"), self.text("sk"))
    }

    pub(super) fn value(self, layout: Layout) -> Option<i64> {
        if self.0.is_array() { self.0[2].as_i64() } else { integer(&self.0[layout.required()[0].0]) }
    }

    /// Whether it is an abbreviated key: it has key attributes and nothing else.
    pub(super) fn is_key(self) -> bool {
        self.0.is_array() && self.0[2].is_null()
    }

    /// All its attributes in DynamoDB's JSON, rebuilt from `layout` if it is abbreviated. Long strings stay shortened.
    pub(super) fn expand(self, layout: Layout) -> Map<String, Value> {
        if let Value::Object(attributes) = self.0 {
            return attributes.clone();
        }
        let sort_key = self.text("sk").unwrap_or_default();
        let mut all = self.value(layout).map(|value| layout.attributes(sort_key, value)).unwrap_or_default();
        all.values_mut().for_each(shorten);
        let key = |name: &str| Some((name.to_owned(), json!({"S": self.text(name)?})));
        all.extend(["pk", "sk", INDEX_KEY].into_iter().filter_map(key));
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_abbreviation_loses_nothing() {
        for layout in [Layout::Register, Layout::Composite, Layout::Indexed, Layout::Account] {
            for value in -3..12 {
                let mut item = layout.attributes("03", value);
                item.extend([("pk".into(), json!({"S": "g0"})), ("sk".into(), json!({"S": "03"}))]);
                let short = layout.abbreviate(&item).unwrap();
                let mut extended = item.clone();
                extended.insert("z".into(), json!({"N": "1"}));
                assert_eq!(layout.abbreviate(&extended), None);
                item.values_mut().for_each(shorten);
                assert_eq!(Item(&short).expand(layout), item);
            }
        }
    }

    #[test]
    fn items_with_an_odd_sort_key_move_within_an_index() {
        let keys =
            |key| (1..100).map(|value| index_key(key, value)).collect::<std::collections::BTreeSet<_>>();
        assert_eq!((keys("g0/02").len(), keys("g0/03").len()), (1, 5));
    }
}
