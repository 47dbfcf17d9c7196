//! The features of DynamoDB's API that a request uses, such as its operation, a filter or a type of value.
//!
//! The check `api` uses them to describe the causes of failures, and what a run exercised. A *poll* reads a stream's new records.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::expression::{Action, Comparator, Condition, Operand, Path};
use super::number::Number;
use super::request::{
    Call, Change, IteratorType, Request, ReturnValues, Search, Select, Style, Syntax, Write,
};
use super::value::{AttributeValue, Item};

/// The number of significant decimal digits that a double always preserves.
const DOUBLE_DIGITS: u32 = 15;

macro_rules! features {
    ($($feature:ident: $name:literal,)+) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum Feature { $(#[serde(rename = $name)] $feature),+ }

        impl Feature {
            pub const ALL: &[Self] = &[$(Self::$feature),+];

            #[must_use]
            pub fn name(self) -> &'static str {
                match self { $(Self::$feature => $name),+ }
            }
        }
    };
}

// Operations come first, and then the kinds of members and statements.
features! {
    PutItem: "PutItem", UpdateItem: "UpdateItem", DeleteItem: "DeleteItem", GetItem: "GetItem", Query: "Query",
    Scan: "Scan", BatchWriteItem: "BatchWriteItem", BatchGetItem: "BatchGetItem",
    TransactWriteItems: "TransactWriteItems", TransactGetItems: "TransactGetItems",
    ExecuteStatement: "ExecuteStatement", BatchExecuteStatement: "BatchExecuteStatement",
    ExecuteTransaction: "ExecuteTransaction", GetRecords: "GetRecords",
    Puts: "puts", Updates: "updates", Deletes: "deletes", ConditionCheck: "ConditionCheck", Selects: "SELECT",
    Legacy: "legacy parameters", Members: "several members", Condition: "condition", Filter: "filter",
    Equal: "=", NotEqual: "<>", Ordering: "< <= > >=", Between: "BETWEEN", In: "IN", And: "AND", Or: "OR", Not: "NOT",
    Exists: "attribute_exists", NotExists: "attribute_not_exists", Type: "attribute_type",
    BeginsWith: "begins_with", Contains: "contains", Size: "size",
    Set: "SET", Remove: "REMOVE", Add: "ADD", Delete: "DELETE", Plus: "+", Minus: "-",
    IfNotExists: "if_not_exists", ListAppend: "list_append", PathOperand: "path as operand",
    Actions: "several actions", NestedPath: "nested path", ListIndex: "list index", SpecialName: "special name",
    AllOld: "ALL_OLD", AllNew: "ALL_NEW", UpdatedOld: "UPDATED_OLD", UpdatedNew: "UPDATED_NEW",
    ReturnsOnFailure: "ReturnValuesOnConditionCheckFailure",
    Projection: "projection", Select: "Select", Count: "Select COUNT", SortCondition: "sort key condition",
    Limit: "Limit", Descending: "descending order", Start: "chosen start key", Segments: "parallel Scan",
    LocalIndex: "local index", GlobalIndex: "global index",
    Latest: "LATEST", AtSequenceNumber: "AT_SEQUENCE_NUMBER", AfterSequenceNumber: "AFTER_SEQUENCE_NUMBER",
    Number: "number", LongNumber: "long number", Fraction: "fraction", NumberSpelling: "number spelling", Binary: "binary",
    Bool: "BOOL", Null: "NULL", List: "list", Map: "map", SetValue: "set", Unicode: "Unicode", Empty: "empty value",
    Inline: "inline names and literals", Compact: "compact spelling", Parentheses: "parentheses",
    ClientSpelling: "client spelling", Token: "repeated token",
    Arn: "table ARN", Metered: "ReturnConsumedCapacity",
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "Vec<Feature>", into = "Vec<Feature>")]
pub struct Features(u128);

impl Features {
    pub const NONE: Self = Self(0);
    const OPERATIONS: u128 = (1 << (Feature::Selects as u32 + 1)) - 1;

    #[must_use]
    pub fn of(request: &Request) -> Self {
        let mut all = Self::NONE;
        let operation = request.operation();
        Feature::ALL
            .iter()
            .find(|feature| feature.name() == operation)
            .into_iter()
            .for_each(|one| all.add(*one));
        let is_partiql = request.syntax == Syntax::Partiql;
        for write in request.writes() {
            all.write(write, is_partiql || !matches!(request.call, Call::Write(_)));
        }
        for get in request.gets() {
            all.projection(&get.projection);
        }
        all.add_if(request.writes().len() + request.gets().len() > 1, Feature::Members);
        all.add_if(is_partiql && request.writes().is_empty(), Feature::Selects);
        all.add_if(request.syntax == Syntax::Legacy, Feature::Legacy);
        all.add_if(request.token.is_some(), Feature::Token);
        match (&request.call, request.style) {
            (Call::Poll(poll), _) => all.iterator(poll.iterator),
            (_, Style::Plain) => {}
            (_, Style::Inline) => all.add(Feature::Inline),
            (_, Style::Compact) => all.add(Feature::Compact),
            (_, Style::Parenthesized) => all.add(Feature::Parentheses),
            (_, Style::Arn) => all.add(Feature::Arn),
            (_, Style::Metered) => all.add(Feature::Metered),
            _ => all.add(Feature::ClientSpelling),
        }
        if let Call::Search(search) = &request.call {
            all.search(search);
        }
        all
    }

    pub fn iter(self) -> impl Iterator<Item = Feature> {
        Feature::ALL.iter().copied().filter(move |feature| self.has(*feature))
    }

    #[must_use]
    pub fn has(self, feature: Feature) -> bool {
        self.0 >> feature as u32 & 1 == 1
    }

    #[must_use]
    pub fn includes(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    #[must_use]
    pub fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    #[must_use]
    pub fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    pub(super) fn difference(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    #[must_use]
    pub fn operations(self) -> Self {
        Self(self.0 & Self::OPERATIONS)
    }

    /// Describes a rejected request by these features, for example `UpdateItem with REMOVE`. For a poll, the text names
    /// DescribeStream and GetShardIterator too, because the history does not say which of its requests was rejected.
    pub(crate) fn rejected_request(self) -> String {
        let others = if self.has(Feature::GetRecords) { "DescribeStream, GetShardIterator or " } else { "" };
        format!("{others}{self}")
    }

    pub(super) fn without_operations(self) -> Self {
        Self(self.0 & !Self::OPERATIONS)
    }

    pub(super) fn of_values(item: &Item) -> Self {
        let mut all = Self::NONE;
        item.values().for_each(|value| all.value(value));
        all
    }

    fn add(&mut self, feature: Feature) {
        self.0 |= 1 << feature as u32;
    }

    fn add_if(&mut self, condition: bool, feature: Feature) {
        self.0 |= u128::from(condition) << feature as u32;
    }

    fn iterator(&mut self, iterator: Option<IteratorType>) {
        match iterator {
            None | Some(IteratorType::TrimHorizon) => {}
            Some(IteratorType::Latest) => self.add(Feature::Latest),
            Some(IteratorType::AtSequenceNumber) => self.add(Feature::AtSequenceNumber),
            Some(IteratorType::AfterSequenceNumber) => self.add(Feature::AfterSequenceNumber),
        }
    }

    fn write(&mut self, write: &Write, is_member: bool) {
        let member = match &write.change {
            Change::Put(attributes) => {
                attributes.values().for_each(|value| self.value(value));
                Feature::Puts
            }
            Change::Update(actions) => {
                actions.iter().for_each(|action| self.action(action));
                self.add_if(actions.len() > 1, Feature::Actions);
                Feature::Updates
            }
            Change::Delete => Feature::Deletes,
            Change::Check => Feature::ConditionCheck,
        };
        self.add_if(is_member, member);
        if let Some(condition) = &write.condition {
            self.add(Feature::Condition);
            self.condition(condition);
        }
        self.add_if(write.returns_on_failure, Feature::ReturnsOnFailure);
        match write.returns {
            None | Some(ReturnValues::None) => {}
            Some(ReturnValues::AllOld) => self.add(Feature::AllOld),
            Some(ReturnValues::AllNew) => self.add(Feature::AllNew),
            Some(ReturnValues::UpdatedOld) => self.add(Feature::UpdatedOld),
            Some(ReturnValues::UpdatedNew) => self.add(Feature::UpdatedNew),
        }
    }

    fn search(&mut self, search: &Search) {
        self.projection(&search.projection);
        search.key.iter().skip(1).chain(&search.filter).for_each(|condition| self.condition(condition));
        self.add_if(search.key.len() > 1, Feature::SortCondition);
        self.add_if(search.filter.is_some(), Feature::Filter);
        self.add_if(search.select == Some(Select::Count), Feature::Count);
        self.add_if(search.select.is_some_and(|select| select != Select::Count), Feature::Select);
        self.add_if(search.limit.is_some(), Feature::Limit);
        self.add_if(search.descending, Feature::Descending);
        self.add_if(search.start.is_some(), Feature::Start);
        self.add_if(search.segments.is_some(), Feature::Segments);
        self.add_if(
            search.index.is_some(),
            if search.rounds > 0 { Feature::GlobalIndex } else { Feature::LocalIndex },
        );
    }

    fn projection(&mut self, paths: &[Path]) {
        self.add_if(!paths.is_empty(), Feature::Projection);
        paths.iter().for_each(|path| self.path(path));
    }

    fn path(&mut self, path: &Path) {
        self.add_if(path.is_nested(), Feature::NestedPath);
        self.add_if(path.has_index(), Feature::ListIndex);
        self.add_if(!path.attribute().bytes().all(|byte| byte.is_ascii_alphanumeric()), Feature::SpecialName);
    }

    fn action(&mut self, action: &Action) {
        self.path(action.path());
        match action {
            Action::Set(_, operand) => {
                self.add(Feature::Set);
                self.add_if(matches!(operand, Operand::Path(_)), Feature::PathOperand);
                self.operand(operand);
            }
            Action::Remove(_) => self.add(Feature::Remove),
            Action::Add(_, value) | Action::Delete(_, value) => {
                self.add(if matches!(action, Action::Add(..)) { Feature::Add } else { Feature::Delete });
                self.value(value);
            }
        }
    }

    fn operand(&mut self, operand: &Operand) {
        operand.path().into_iter().for_each(|path| self.path(path));
        operand.arguments().iter().for_each(|argument| self.operand(argument));
        match operand {
            Operand::Path(_) => {}
            Operand::Value(value) => self.value(value),
            Operand::Size(_) => self.add(Feature::Size),
            Operand::IfNotExists(..) => self.add(Feature::IfNotExists),
            Operand::ListAppend(_) => self.add(Feature::ListAppend),
            Operand::Plus(_) => self.add(Feature::Plus),
            Operand::Minus(_) => self.add(Feature::Minus),
        }
    }

    fn condition(&mut self, condition: &Condition) {
        condition.parts().iter().for_each(|part| self.condition(part));
        condition.subject().into_iter().for_each(|path| self.path(path));
        let operands = condition.operands();
        operands.iter().for_each(|operand| self.operand(operand));
        self.add_if(matches!(operands.last(), Some(Operand::Path(_))), Feature::PathOperand);
        self.add(match condition {
            Condition::Compare(_, Comparator::Eq, _) => Feature::Equal,
            Condition::Compare(_, Comparator::Ne, _) => Feature::NotEqual,
            Condition::Compare(..) => Feature::Ordering,
            Condition::Between(..) => Feature::Between,
            Condition::In(..) => Feature::In,
            Condition::Exists(_) => Feature::Exists,
            Condition::NotExists(_) => Feature::NotExists,
            Condition::Type(..) => Feature::Type,
            Condition::BeginsWith(..) => Feature::BeginsWith,
            Condition::Contains(..) => Feature::Contains,
            Condition::Not(_) => Feature::Not,
            Condition::And(_) => Feature::And,
            Condition::Or(_) => Feature::Or,
        });
    }

    fn value(&mut self, value: &AttributeValue) {
        self.add_if(value.bytes().is_some_and(<[u8]>::is_empty), Feature::Empty);
        match value {
            AttributeValue::S(text) => self.add_if(!text.is_ascii(), Feature::Unicode),
            AttributeValue::N(text) => {
                self.add(Feature::Number);
                let is_long = Number::parse(text).is_some_and(|number| number.precision() > DOUBLE_DIGITS);
                self.add_if(is_long, Feature::LongNumber);
                let canonical = value.canonical();
                self.add_if(
                    matches!(&canonical, AttributeValue::N(text) if text.contains('.')),
                    Feature::Fraction,
                );
                self.add_if(canonical != *value, Feature::NumberSpelling);
            }
            AttributeValue::B(_) => self.add(Feature::Binary),
            AttributeValue::Bool(_) => self.add(Feature::Bool),
            AttributeValue::Null(_) => self.add(Feature::Null),
            AttributeValue::L(list) => {
                self.add(Feature::List);
                list.iter().for_each(|element| self.value(element));
            }
            AttributeValue::M(members) => {
                self.add(Feature::Map);
                members.values().for_each(|member| self.value(member));
            }
            AttributeValue::Ss(_) | AttributeValue::Ns(_) | AttributeValue::Bs(_) => {
                // Ignore the type of the elements, so that one defect in sets is not split into three causes.
                let mut inner = Self::NONE;
                value.elements().iter().for_each(|element| inner.value(element));
                self.0 |= inner.0 & !(1 << Feature::Number as u32 | 1 << Feature::Binary as u32);
                self.add(Feature::SetValue);
            }
        }
    }
}

impl From<Vec<Feature>> for Features {
    fn from(features: Vec<Feature>) -> Self {
        Self(features.into_iter().fold(0, |bits, feature| bits | 1 << feature as u32))
    }
}

impl From<Features> for Vec<Feature> {
    fn from(features: Features) -> Self {
        features.iter().collect()
    }
}

/// Formats as, for example, `UpdateItem with REMOVE, list index`.
impl fmt::Display for Features {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, feature) in self.iter().enumerate() {
            write!(f, "{}{}", ["", " with "].get(at).unwrap_or(&", "), feature.name())?;
        }
        Ok(())
    }
}
