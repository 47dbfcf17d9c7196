//! Short constructors for values, expressions and requests.

use growler_checker::api::{
    Action, AttributeValue, Binary, Call, Change, Comparator, Condition, Get, Index, Item, Operand, Path,
    Request, Schema, Search, Segment, Text, Type, Write,
};
use growler_checker::collections::collect_tree::CollectTree;

use crate::builtin::api::tables::{self, COMPOSITE, PLAIN};

pub(super) fn string(text: &str) -> AttributeValue {
    AttributeValue::S(text.into())
}

pub(super) fn number(text: &str) -> AttributeValue {
    AttributeValue::N(text.into())
}

pub(super) fn binary(bytes: &[u8]) -> AttributeValue {
    AttributeValue::B(Binary(bytes.into()))
}

pub(super) fn list(elements: &[AttributeValue]) -> AttributeValue {
    AttributeValue::L(elements.into())
}

pub(super) fn map(members: &[(&str, AttributeValue)]) -> AttributeValue {
    AttributeValue::M(item(members))
}

pub(super) fn item(attributes: &[(&str, AttributeValue)]) -> Item {
    attributes.iter().map(|(name, value)| (Text::from(*name), value.clone())).collect_tree()
}

/// The string, number or binary that is written with these digits.
pub(super) fn scalar(kind: Type, digits: &str) -> AttributeValue {
    match kind {
        Type::N | Type::Ns => number(digits),
        Type::B | Type::Bs => binary(digits.as_bytes()),
        _ => string(digits),
    }
}

pub(super) fn set_of(kind: Type, elements: &[&str]) -> AttributeValue {
    AttributeValue::set_of(kind, elements.iter().map(|element| scalar(kind, element)))
}

/// `a.b.0` is `a.b[0]`.
pub(super) fn path(text: &str) -> Path {
    Path(
        text.split('.')
            .map(|part| part.parse().map_or_else(|_| Segment::Name(part.into()), Segment::Index))
            .collect(),
    )
}

/// The value at a path, as an operand.
pub(super) fn at(text: &str) -> Operand {
    Operand::Path(path(text))
}

pub(super) fn compare(subject: &str, comparator: Comparator, value: AttributeValue) -> Condition {
    Condition::Compare(at(subject), comparator, Operand::Value(value))
}

pub(super) fn equals(subject: &str, value: AttributeValue) -> Condition {
    compare(subject, Comparator::Eq, value)
}

pub(super) fn between(subject: &str, low: AttributeValue, high: AttributeValue) -> Condition {
    Condition::Between(at(subject), Operand::Value(low), Operand::Value(high))
}

pub(super) fn not(condition: Condition) -> Condition {
    Condition::Not(Box::new(condition))
}

pub(super) fn assign(target: &str, value: AttributeValue) -> Action {
    Action::Set(path(target), Operand::Value(value))
}

/// A change that leaves a visible mark.
pub(super) fn touch() -> Change {
    Change::Update(vec![assign("z", string("new"))])
}

pub(super) fn overwrite() -> Change {
    Change::Put(item(&[("z", string("new"))]))
}

/// Each kind of change, by name.
pub(super) fn changes() -> [(&'static str, Change); 3] {
    [("put", overwrite()), ("update", touch()), ("delete", Change::Delete)]
}

/// Each call that can carry a write, by name.
pub(super) fn write_calls(write: Write) -> [(&'static str, Call); 3] {
    [
        ("batch", Call::BatchWrite(vec![write.clone()])),
        ("transaction", Call::TransactWrite(vec![write.clone()])),
        ("single", Call::Write(write)),
    ]
}

pub(super) fn get_calls(get: Get) -> [(&'static str, Call); 3] {
    [
        ("batch", Call::BatchGet(vec![get.clone()])),
        ("transaction", Call::TransactGet(vec![get.clone()])),
        ("single", Call::Get(get)),
    ]
}

/// The tables whose indexes have one attribute in each part of their keys.
pub(super) fn indexed_tables() -> Vec<Schema> {
    tables::schemas().into_iter().filter(|schema| schema.name != PLAIN && schema.name != COMPOSITE).collect()
}

pub(super) fn scan(table: &str) -> Request {
    Call::Search(Search::scan(&table.into())).into()
}

/// A Scan of a table, or of one of its indexes.
pub(super) fn scan_of(schema: &Schema, index: Option<&Index>) -> Search {
    Search {
        index: index.map(|index| index.name.clone()),
        rounds: index.is_some_and(|index| index.is_global).into(),
        ..Search::scan(&schema.name)
    }
}

/// The table and key of an item.
#[derive(Clone)]
pub(super) struct Address {
    pub(super) table: Text,
    pub(super) key: Item,
}

impl Address {
    pub(super) fn new(table: &str, partition: AttributeValue, sort: AttributeValue) -> Self {
        Self { table: table.into(), key: item(&[("pk", partition), ("sk", sort)]) }
    }

    /// The item of a case that needs only one.
    pub(super) fn first() -> Self {
        Self::plain(1)
    }

    pub(super) fn plain(position: usize) -> Self {
        Self::new(PLAIN, string("p"), string(&position.to_string()))
    }

    /// The items of a table with a sort key share the partition 1.
    pub(super) fn nth(schema: &Schema, position: usize) -> Self {
        let partition = schema.key.partition.kind;
        let position = position.to_string();
        match &schema.key.sort {
            Some(sort) => Self::new(&schema.name, scalar(partition, "1"), scalar(sort.kind, &position)),
            None => Self { table: schema.name.clone(), key: item(&[("pk", scalar(partition, &position))]) },
        }
    }

    pub(super) fn write(&self, change: Change) -> Write {
        Write::new(&self.table, self.key.clone(), change)
    }

    pub(super) fn write_if(&self, change: Change, condition: Condition) -> Write {
        Write { condition: Some(condition), ..self.write(change) }
    }

    pub(super) fn update(&self, actions: &[Action]) -> Write {
        self.write(Change::Update(actions.into()))
    }

    pub(super) fn put(&self, attributes: Item) -> Request {
        Call::Write(self.write(Change::Put(attributes))).into()
    }

    /// A put of the attribute `a`, if it has a value, beside one that must stay as it is.
    pub(super) fn store(&self, value: impl Into<Option<AttributeValue>>) -> Request {
        let mut attributes = item(&[("k", string("kept"))]);
        attributes.extend(value.into().map(|value| ("a".into(), value)));
        self.put(attributes)
    }

    pub(super) fn get(&self) -> Get {
        Get::new(&self.table, self.key.clone())
    }

    pub(super) fn read(&self) -> Request {
        Call::Get(self.get()).into()
    }

    /// A Query of its partition.
    pub(super) fn query(&self) -> Search {
        Search { key: vec![equals("pk", self.key["pk"].clone())], ..Search::scan(&self.table) }
    }

    pub(super) fn filter(&self, filter: Condition) -> Call {
        Call::Search(Search { filter: Some(filter), ..self.query() })
    }
}
