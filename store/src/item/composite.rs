//! Multi-attribute keys of global indexes.
//!
//! Such a key is stored as one virtual binary attribute, so storage, replication and routing treat it like any other key.
//! Its name lists the parts as JSON, padded beyond the longest name that a real key can have. Its value is the parts'
//! values, each escaped and terminated, so that byte order is the order of the tuples. Both encodings are on disk.

use std::borrow::Cow;

use super::key::{END, KeyAttribute, KeyType, KeyValue, SortCondition};
use super::value::Item;

/// The most attributes in a partition key or a sort key.
pub(crate) const MAX_PARTS: usize = 4;

/// One byte more than the API accepts as the name of a key attribute.
const VIRTUAL_NAME_BYTES: usize = 256;

/// After an escaped value, this sorts above every tuple that has the value, and below every greater value.
const PAST_END: [u8; 2] = [0, 1];

impl KeyAttribute {
    /// The key that consists of `parts`, if there are any.
    pub(crate) fn of_parts(parts: &[Self]) -> Option<Self> {
        if parts.len() < 2 {
            return parts.first().cloned();
        }
        let list = serde_json::to_string(parts).ok()?;
        Some(Self { name: format!("{list:<VIRTUAL_NAME_BYTES$}"), kind: KeyType::B })
    }

    /// The item attributes that make up this key.
    pub(crate) fn parts(&self) -> Cow<'_, [Self]> {
        if self.name.len() >= VIRTUAL_NAME_BYTES
            && let Ok(parts) = serde_json::from_str::<Vec<Self>>(&self.name)
        {
            return Cow::Owned(parts);
        }
        Cow::Borrowed(std::slice::from_ref(self))
    }

    /// This key's value in an item, unless a part is missing, empty or of another type.
    pub(crate) fn value_in(&self, item: &Item) -> Option<KeyValue> {
        let value = |part: &Self| {
            let value = KeyValue::from_attribute(item.get(&part.name)?)?;
            (value.kind() == part.kind && !value.is_empty()).then_some(value)
        };
        match &*self.parts() {
            [only] => value(only),
            parts => Some(join(&parts.iter().map(value).collect::<Option<Vec<_>>>()?)),
        }
    }

    /// The bytes of this key in an item that count towards the limit on its size.
    pub(crate) fn size_in(&self, item: &Item) -> usize {
        let size = |part: &Self| Some(KeyValue::from_attribute(item.get(&part.name)?)?.len());
        self.parts().iter().filter_map(size).sum()
    }
}

/// The value of a key, from those of all its parts.
pub(crate) fn join(values: &[KeyValue]) -> KeyValue {
    match values {
        [only] => only.clone(),
        _ => KeyValue::B(encode(values).into()),
    }
}

fn encode(values: &[KeyValue]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for value in values {
        value.write_escaped(&mut bytes);
        bytes.extend_from_slice(&END);
    }
    bytes
}

/// The condition on a sort key of several parts: its first parts are `equal`, and the following one satisfies `next`.
pub(crate) fn sort_condition(equal: &[KeyValue], next: &SortCondition) -> SortCondition {
    let prefix = encode(equal);
    let bound = |value: &KeyValue, suffix: &[u8]| {
        let mut bytes = prefix.clone();
        value.write_escaped(&mut bytes);
        bytes.extend_from_slice(suffix);
        KeyValue::B(bytes.into())
    };
    // No tuple equals one of these bounds, so inclusive ranges express strict comparisons too.
    let (before, after) = (|value| bound(value, &[]), |value| bound(value, &PAST_END));
    let first = KeyValue::B(prefix.clone().into());
    let from = |low: KeyValue| match prefix.strip_suffix(&END) {
        Some(open) => SortCondition::Between(low, KeyValue::B([open, &PAST_END].concat().into())),
        None => SortCondition::GreaterOrEqual(low),
    };
    match next {
        SortCondition::Any if equal.is_empty() => SortCondition::Any,
        SortCondition::Any => SortCondition::BeginsWith(first),
        SortCondition::Equal(value) => SortCondition::Between(before(value), after(value)),
        SortCondition::Less(value) => SortCondition::Between(first, before(value)),
        SortCondition::LessOrEqual(value) => SortCondition::Between(first, after(value)),
        SortCondition::Greater(value) => from(after(value)),
        SortCondition::GreaterOrEqual(value) => from(before(value)),
        SortCondition::Between(low, high) => SortCondition::Between(before(low), after(high)),
        SortCondition::BeginsWith(value) => SortCondition::BeginsWith(before(value)),
    }
}
