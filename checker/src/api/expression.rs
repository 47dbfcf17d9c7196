//! The syntax trees of conditions, updates and document paths. Expressions, legacy parameters and PartiQL share them.

use serde::{Deserialize, Serialize};

use super::value::{AttributeValue, Item, Text};

/// A document path. In JSON, `a.b[0]` is `["a", "b", 0]`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Path(pub Vec<Segment>);

#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Segment {
    Name(Text),
    Index(usize),
}

impl Path {
    /// The path of a top-level attribute.
    #[must_use]
    pub fn of(name: impl Into<Text>) -> Self {
        Self(vec![Segment::Name(name.into())])
    }

    /// The name of the top-level attribute at which the path starts. Empty if the path does not start with a name.
    #[must_use]
    pub fn attribute(&self) -> &str {
        if let Some(Segment::Name(name)) = self.0.first() { name } else { "" }
    }

    #[must_use]
    pub fn is_nested(&self) -> bool {
        self.0.len() > 1
    }

    pub(super) fn has_index(&self) -> bool {
        self.0.iter().any(|segment| matches!(segment, Segment::Index(_)))
    }

    /// Whether one path is a prefix of the other, or they treat the same value as a map and as a list (`a.b` and
    /// `a[0]`).
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        let fork = self.0.iter().zip(&other.0).find(|(a, b)| a != b);
        fork.is_none_or(|(a, b)| std::mem::discriminant(a) != std::mem::discriminant(b))
    }

    #[must_use]
    pub fn resolve<'a>(&self, item: &'a Item) -> Option<&'a AttributeValue> {
        resolve(&self.0, item)
    }
}

pub(super) fn resolve<'a>(segments: &[Segment], item: &'a Item) -> Option<&'a AttributeValue> {
    let (Segment::Name(name), rest) = segments.split_first()? else { return None };
    rest.iter().try_fold(item.get(name)?, |value, segment| match (value, segment) {
        (AttributeValue::M(members), Segment::Name(name)) => members.get(name),
        (AttributeValue::L(list), Segment::Index(index)) => list.get(*index),
        _ => None,
    })
}

/// A side of a comparison, or the right side of SET. `size` belongs to the former, and the other functions to the latter.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Operand {
    Path(Path),
    Value(AttributeValue),
    Size(Path),
    IfNotExists(Path, Box<Operand>),
    ListAppend(Box<[Operand; 2]>),
    Plus(Box<[Operand; 2]>),
    Minus(Box<[Operand; 2]>),
}

impl Operand {
    pub(super) fn literal(&self) -> Option<&AttributeValue> {
        if let Self::Value(value) = self { Some(value) } else { None }
    }

    /// The path of a `Path`, `Size` or `IfNotExists` operand. Paths in nested operands do not count.
    #[must_use]
    pub fn path(&self) -> Option<&Path> {
        match self {
            Self::Path(path) | Self::Size(path) | Self::IfNotExists(path, _) => Some(path),
            _ => None,
        }
    }

    #[must_use]
    pub fn arguments(&self) -> &[Self] {
        match self {
            Self::IfNotExists(_, fallback) => std::slice::from_ref(fallback),
            Self::ListAppend(pair) | Self::Plus(pair) | Self::Minus(pair) => &**pair,
            Self::Path(_) | Self::Value(_) | Self::Size(_) => &[],
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[rustfmt::skip]
pub enum Comparator { Eq, Ne, Lt, Le, Gt, Ge }

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Condition {
    Compare(Operand, Comparator, Operand),
    Between(Operand, Operand, Operand),
    In(Operand, Vec<Operand>),
    Exists(Path),
    NotExists(Path),
    Type(Path, Text),
    BeginsWith(Path, Operand),
    Contains(Path, Operand),
    Not(Box<Condition>),
    And(Vec<Condition>),
    Or(Vec<Condition>),
}

impl Condition {
    /// Builds the condition `name = value` on a top-level attribute.
    #[must_use]
    pub fn equals(name: &Text, value: AttributeValue) -> Self {
        Self::Compare(Operand::Path(Path::of(name.clone())), Comparator::Eq, Operand::Value(value))
    }

    /// The direct subconditions of a `NOT`, `AND` or `OR`. Empty for any other condition.
    #[must_use]
    pub fn parts(&self) -> &[Self] {
        match self {
            Self::Not(inner) => std::slice::from_ref(inner),
            Self::And(parts) | Self::Or(parts) => parts,
            _ => &[],
        }
    }

    /// The path on the left of a comparison, or in a function's first argument.
    #[must_use]
    pub fn subject(&self) -> Option<&Path> {
        match self {
            Self::Compare(left, ..) | Self::Between(left, ..) | Self::In(left, _) => left.path(),
            Self::Exists(path)
            | Self::NotExists(path)
            | Self::Type(path, _)
            | Self::BeginsWith(path, _)
            | Self::Contains(path, _) => Some(path),
            Self::Not(_) | Self::And(_) | Self::Or(_) => None,
        }
    }

    /// The operands of a comparison, `BETWEEN` or `IN`, or the second argument of `begins_with` or `contains`. Empty for any
    /// other condition: subconditions are not searched.
    #[must_use]
    pub fn operands(&self) -> Vec<&Operand> {
        match self {
            Self::Compare(left, _, right) => vec![left, right],
            Self::Between(value, low, high) => vec![value, low, high],
            Self::In(value, list) => std::iter::once(value).chain(list).collect(),
            Self::BeginsWith(_, operand) | Self::Contains(_, operand) => vec![operand],
            _ => Vec::new(),
        }
    }

    /// Whether the condition, or a subcondition at any depth, reads a path that passes `test`.
    pub fn reads(&self, test: &impl Fn(&Path) -> bool) -> bool {
        self.subject().into_iter().chain(self.operands().into_iter().filter_map(Operand::path)).any(test)
            || self.parts().iter().any(|part| part.reads(test))
    }
}

/// One action of an update.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    Set(Path, Operand),
    Remove(Path),
    Add(Path, AttributeValue),
    Delete(Path, AttributeValue),
}

impl Action {
    #[must_use]
    pub fn path(&self) -> &Path {
        let (Self::Set(path, _) | Self::Remove(path) | Self::Add(path, _) | Self::Delete(path, _)) = self;
        path
    }
}
