//! Multi-attribute keys of global indexes.
//!
//! Such a key is stored as one virtual binary attribute, so storage, replication and routing treat it like any other key.
//! [`KeyAttribute::parts`] lists its parts. Its value is their values, each escaped and terminated, so that byte order is the
//! order of the tuples. This encoding is on disk.

use super::key::{END, KeyAttribute, KeyValue, SortCondition};
use super::value::Item;

/// The most attributes in a partition key or a sort key.
pub(crate) const MAX_PARTS: usize = 4;

/// After an escaped value, this sorts above every tuple that has the value, and below every greater value.
const PAST_END: [u8; 2] = [0, 1];

impl KeyAttribute {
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
