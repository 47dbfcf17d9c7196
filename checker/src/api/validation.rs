//! What makes a request invalid in the reference model of DynamoDB, whatever the items hold.
//!
//! A request is *doubtful* if neither AWS's documentation nor a public test suite says whether it is valid. The *legacy*
//! parameters are those from before expressions, such as `Expected`.

use serde::{Deserialize, Serialize};

use super::expression::{Action, Comparator, Condition, Operand, Path};
use super::limits;
use super::number::Number;
use super::request::{
    Attribute, Call, Change, Flaw, Get, Index, KeySchema, Projection, Request, ReturnValues, Schema, Search,
    Select, StreamQuestion, Syntax, Write,
};
use super::response::{NOT_FOUND, TOKEN_MISMATCH, VALIDATION};
use super::value::{AttributeValue, Item, Type, canonical, sorted};

const PARTITION_KEY_BYTES: usize = 2048;
const SORT_KEY_BYTES: usize = 1024;
const BATCH_WRITES_MAX: usize = 25;
const MEMBERS_MAX: usize = 100;

/// The most operands of IN, as AWS documents it. Test suites have only recorded that one fewer works.
const IN_OPERANDS_MAX: usize = 100;

macro_rules! reasons {
    ($($reason:ident: $text:literal,)+) => {
        /// Why DynamoDB rejects a request.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Invalid { $($reason),+ }

        impl Invalid {
            /// Describes the invalid part of the request as a noun phrase, such as "an empty set".
            #[must_use]
            pub fn describe(self) -> &'static str {
                match self { $(Self::$reason => $text),+ }
            }
        }
    };
}

reasons! {
    Table: "a table that does not exist",
    Index: "an index that does not exist",
    Key: "a key that does not match the schema",
    EmptyKey: "an empty key value",
    LongKey: "a key value that is too long",
    IndexKey: "an index key that is empty, too long or of the wrong type",
    Number: "a number that is malformed, too precise or out of range",
    EmptySet: "an empty set",
    DuplicateElement: "a set with a duplicate",
    LiteralType: "a value of a type that its operator does not take",
    Bounds: "BETWEEN with reversed bounds, or bounds of two types",
    TypeName: "an unknown type in attribute_type",
    Overlap: "overlapping document paths",
    KeyUpdate: "an update of a key attribute",
    ReturnValues: "ReturnValues that the operation does not offer",
    UnusedPlaceholder: "an unused placeholder",
    UndefinedPlaceholder: "an undefined placeholder",
    ReservedWord: "a reserved word as an attribute name",
    Syntax: "a syntax error",
    MixedWithLegacy: "both expressions and legacy parameters",
    KeyCondition: "a key condition that does not fit the key schema",
    KeyInFilter: "a key attribute in a Query's filter",
    Select: "a Select that contradicts the projection or the index",
    Unprojected: "a projection of an attribute that the global index lacks",
    Limit: "a Limit or TotalSegments of 0",
    ConsistentGlobalRead: "a strongly consistent read of a global index",
    DuplicateItem: "two members on the same item",
    MemberCount: "no members, or too many",
    MissingOperand: "an operand that the item lacks",
    OperandType: "a stored operand of the wrong type",
    Overflow: "a sum that is too precise or out of range",
    DocumentPath: "a document path whose parent is missing or of another type",
    ItemSize: "an item of more than 400 KB",
    ItemDepth: "an item of more than 32 levels",
    OperandCount: "IN with no operands, or too many",
    RepeatedOperand: "contains with the same path twice",
    Token: "the token of another transaction",
    Parameter: "a malformed parameter",
    Shard: "an iterator of a shard that does not exist",
    SequenceNumber: "an iterator that lacks its sequence number",
}

impl Invalid {
    /// The type of the error with which DynamoDB rejects such a request, such as `ValidationException`.
    #[must_use]
    pub fn error(self) -> &'static str {
        match self {
            Self::Table | Self::Shard => NOT_FOUND,
            Self::Token => TOKEN_MISMATCH,
            _ => VALIDATION,
        }
    }
}

/// The result of validating a request without reading any item: the reasons to reject it, and whether it is doubtful.
#[derive(Debug, Clone, Default)]
pub(super) struct Validation {
    /// Every reason to reject the request. The server may return the error of any of them.
    pub(super) invalid: Vec<Invalid>,
    /// No source says whether it is valid. If it is accepted, its meaning is clear.
    pub(super) is_doubtful: bool,
}

/// A lookup of a table's schema by the table's name. It returns `None` if the table does not exist.
pub(super) type Schemas<'a> = &'a dyn Fn(&str) -> Option<&'a Schema>;

impl Validation {
    pub(super) fn of<'a>(request: &Request, schemas: Schemas<'a>) -> Self {
        let mut all = Self::of_parameters(request);
        request.writes().iter().for_each(|write| all.write(write, request.syntax, schemas(&write.table)));
        for get in request.gets() {
            all.get(get, projection_of(request, get), schemas(&get.table));
        }
        match &request.call {
            Call::Search(search) => all.search(search, request.syntax, schemas(&search.table)),
            Call::BatchWrite(_) => all.members(request, BATCH_WRITES_MAX),
            Call::BatchGet(_) if request.syntax == Syntax::Partiql => all.members(request, BATCH_WRITES_MAX),
            Call::BatchGet(_) | Call::TransactWrite(_) | Call::TransactGet(_) => {
                all.members(request, MEMBERS_MAX);
            }
            Call::ProbeStream(probe) => all.invalid.extend(match probe.question {
                StreamQuestion::UnknownShard => Some(Invalid::Shard),
                StreamQuestion::NoSequenceNumber(_) => Some(Invalid::SequenceNumber),
                StreamQuestion::EventIds | StreamQuestion::EnabledAgain => None,
            }),
            Call::CreateTable(_) | Call::Write(_) | Call::Get(_) | Call::Poll(_) => {}
        }
        all
    }

    /// Validates only the top-level parameters of a request: it is invalid exactly if it carries a deliberate `mistake`.
    pub(super) fn of_parameters(request: &Request) -> Self {
        Self { invalid: Vec::from_iter(request.mistake.map(|_| Invalid::Parameter)), is_doubtful: false }
    }

    /// Validates `item` like a put of it into a table with `schema`. A stored item can be invalid if a lenient server accepted
    /// it.
    pub(super) fn of_item(item: &Item, schema: &Schema) -> Self {
        let mut all = Self::default();
        all.write(&Write::put(schema, item), Syntax::Expression, Some(schema));
        all
    }

    fn reject_if(&mut self, condition: bool, reason: Invalid) {
        if condition {
            self.invalid.push(reason);
        }
    }

    /// Applies rules that are known to hold only for expressions and legacy parameters. In PartiQL, breaking one makes
    /// the request doubtful instead of invalid.
    fn outside_partiql(&mut self, syntax: Syntax, rules: impl FnOnce(&mut Self)) {
        let before = self.invalid.len();
        rules(self);

        if syntax == Syntax::Partiql && self.invalid.len() > before {
            self.invalid.truncate(before);
            self.is_doubtful = true;
        }
    }

    fn members(&mut self, request: &Request, most: usize) {
        let written = request.writes().iter().map(|write| (&write.table, write.canonical_key()));
        let read = request.gets().iter().map(|get| (&get.table, canonical(&get.key)));
        let items = sorted(written.chain(read).collect());
        self.reject_if(items.is_empty() || items.len() > most, Invalid::MemberCount);
        self.reject_if(has_duplicate(&items), Invalid::DuplicateItem);
    }

    fn value(&mut self, value: &AttributeValue) {
        match value {
            AttributeValue::N(text) => self.reject_if(Number::parse(text).is_none(), Invalid::Number),
            AttributeValue::Null(is_null) => self.is_doubtful |= !is_null,
            AttributeValue::L(list) => list.iter().for_each(|element| self.value(element)),
            AttributeValue::M(members) => members.values().for_each(|member| self.value(member)),
            AttributeValue::Ss(_) | AttributeValue::Ns(_) | AttributeValue::Bs(_) => {
                let elements = value.canonical().elements();
                elements.iter().for_each(|element| self.value(element));
                self.reject_if(elements.is_empty(), Invalid::EmptySet);
                self.reject_if(has_duplicate(&elements), Invalid::DuplicateElement);
            }
            AttributeValue::S(_) | AttributeValue::B(_) | AttributeValue::Bool(_) => {}
        }
    }

    fn key(&mut self, key: &Item, schema: Option<&Schema>) {
        key.values().for_each(|value| self.value(value));
        let Some(Schema { key: keys, .. }) = schema else { return self.invalid.push(Invalid::Table) };
        let fits = |part: &Attribute| key.get(&part.name).is_some_and(|value| value.kind() == part.kind);
        self.reject_if(key.len() != keys.attributes().count() || !keys.attributes().all(fits), Invalid::Key);
        for (part, most) in keys.attributes().zip([PARTITION_KEY_BYTES, SORT_KEY_BYTES]) {
            let length = key.get(&part.name).and_then(AttributeValue::bytes).map(<[u8]>::len);
            self.reject_if(length == Some(0), Invalid::EmptyKey);
            self.reject_if(length > Some(most), Invalid::LongKey);
        }
    }

    pub(super) fn write(&mut self, write: &Write, syntax: Syntax, schema: Option<&Schema>) {
        self.key(&write.key, schema);
        write.condition.iter().for_each(|condition| self.condition(condition, syntax));
        match &write.change {
            Change::Put(attributes) => {
                attributes.values().for_each(|value| self.value(value));
                let has_bad_key = schema.is_some_and(|schema| has_bad_index_key(schema, attributes));
                self.reject_if(has_bad_key, Invalid::IndexKey);

                let bytes = limits::bytes_min(attributes) + limits::bytes_min(&write.key);
                self.reject_if(limits::is_too_large(bytes), Invalid::ItemSize);
                self.reject_if(attributes.values().any(limits::is_too_deep), Invalid::ItemDepth);
            }
            Change::Update(actions) => self.update(actions, syntax, schema),
            Change::Delete | Change::Check => {}
        }
        let needs_update = !matches!(write.returns, None | Some(ReturnValues::None | ReturnValues::AllOld));
        self.reject_if(needs_update && !matches!(write.change, Change::Update(_)), Invalid::ReturnValues);
        self.invalid.extend(write.flaw.map(|flaw| match flaw {
            Flaw::UnusedName | Flaw::UnusedValue => Invalid::UnusedPlaceholder,
            Flaw::UndefinedName | Flaw::UndefinedValue => Invalid::UndefinedPlaceholder,
            Flaw::ReservedWord => Invalid::ReservedWord,
            Flaw::Syntax => Invalid::Syntax,
            Flaw::MixedWithLegacy => Invalid::MixedWithLegacy,
        }));
    }

    fn update(&mut self, actions: &[Action], syntax: Syntax, schema: Option<&Schema>) {
        self.outside_partiql(syntax, |all| all.paths(&actions.iter().map(Action::path).collect::<Vec<_>>()));
        for action in actions {
            let path = action.path();
            self.reject_if(schema.is_some_and(|schema| schema.key.has(path.attribute())), Invalid::KeyUpdate);
            // DynamoDB checks some updates of index keys before it reads the item.
            let is_index_key =
                |schema: &Schema| schema.indexes.iter().any(|one| one.key.has(path.attribute()));
            self.is_doubtful |= schema.is_some_and(is_index_key)
                && (path.is_nested() || matches!(action, Action::Delete(..)));
            match action {
                Action::Set(_, operand) => self.operand(operand),
                Action::Remove(_) => {}
                Action::Add(_, value) => {
                    self.value(value);
                    let kind = value.kind();
                    let is_legal = (kind == Type::N && syntax != Syntax::Partiql)
                        || kind.is_set()
                        || (kind == Type::L && syntax == Syntax::Legacy);
                    self.reject_if(!is_legal, Invalid::LiteralType);
                }
                Action::Delete(_, value) => {
                    self.value(value);
                    self.reject_if(!value.kind().is_set(), Invalid::LiteralType);
                }
            }
        }
    }

    fn paths(&mut self, paths: &[&Path]) {
        let overlaps = |(at, path): (usize, &&Path)| paths[..at].iter().any(|other| other.overlaps(path));
        self.reject_if(paths.iter().enumerate().any(overlaps), Invalid::Overlap);
    }

    fn operand(&mut self, operand: &Operand) {
        operand.literal().into_iter().for_each(|value| self.value(value));
        // AWS's regions differ in whether they check the depth of a value that is not stored.
        self.is_doubtful |= operand.literal().is_some_and(limits::is_too_deep);

        for argument in operand.arguments() {
            self.operand(argument);
            let wanted = match operand {
                Operand::ListAppend(_) => Type::L,
                Operand::Plus(_) | Operand::Minus(_) => Type::N,
                _ => continue,
            };
            self.reject_if(
                argument.literal().is_some_and(|value| value.kind() != wanted),
                Invalid::LiteralType,
            );
            self.is_doubtful |= matches!(argument, Operand::ListAppend(_))
                || argument
                    .arguments()
                    .iter()
                    .filter_map(Operand::literal)
                    .any(|value| value.kind() != wanted);
        }
    }

    fn condition(&mut self, condition: &Condition, syntax: Syntax) {
        condition.parts().iter().for_each(|part| self.condition(part, syntax));
        let operands = condition.operands();
        operands.iter().for_each(|operand| self.operand(operand));

        let is_unordered = has_literal(condition, |kind| !kind.is_ordered());
        self.reject_if(is_unordered && is_ordering(condition), Invalid::LiteralType);
        self.outside_partiql(syntax, |all| all.operator(condition, syntax));

        let subject = condition.subject();
        let is_function = matches!(condition, Condition::BeginsWith(..) | Condition::Contains(..));
        let mentions =
            operands.iter().filter(|operand| subject.is_some() && operand.path() == subject).count();
        self.is_doubtful |= mentions + usize::from(is_function) > 1;
        self.is_doubtful |= operands.iter().any(|operand| matches!(operand, Operand::Size(_)))
            && has_literal(condition, |kind| kind != Type::N);
    }

    /// Validates the operands of the outermost operator or function of `condition`.
    fn operator(&mut self, condition: &Condition, syntax: Syntax) {
        let is_unordered = has_literal(condition, |kind| !kind.is_ordered());
        let has_legacy_list = syntax == Syntax::Legacy && has_literal(condition, |kind| kind == Type::L);

        match condition {
            Condition::Between(_, low, high) => {
                let order = low.literal().zip(high.literal()).map(|(low, high)| low.compare(high));
                self.reject_if(
                    order.is_some_and(|order| order.is_none_or(std::cmp::Ordering::is_gt)),
                    Invalid::Bounds,
                );
            }
            Condition::In(_, list) => {
                let kinds: Vec<_> =
                    list.iter().filter_map(Operand::literal).map(AttributeValue::kind).collect();
                let is_mixed = kinds.iter().any(|kind| *kind != kinds[0]);
                let is_long = list.len() > IN_OPERANDS_MAX && syntax != Syntax::Legacy;

                self.reject_if(
                    has_legacy_list || (is_mixed && syntax != Syntax::Expression),
                    Invalid::LiteralType,
                );
                self.reject_if(list.is_empty() || is_long, Invalid::OperandCount);
                // An expression may list Booleans. No source settles the other types that have no order.
                let has_booleans =
                    syntax == Syntax::Expression && kinds.iter().all(|kind| *kind == Type::Bool);
                self.is_doubtful |= (is_unordered && !has_booleans) || list.len() >= IN_OPERANDS_MAX;
            }
            Condition::Contains(path, part) => {
                self.reject_if(has_legacy_list, Invalid::LiteralType);
                self.reject_if(
                    matches!(part, Operand::Path(other) if other == path),
                    Invalid::RepeatedOperand,
                );
                self.is_doubtful |= is_unordered && syntax != Syntax::Expression;
                self.is_doubtful |= has_literal(condition, |kind| matches!(kind, Type::M | Type::Null));
            }
            Condition::Type(_, name) => {
                self.reject_if(Type::ALL.iter().all(|kind| kind.name() != name), Invalid::TypeName);
            }
            Condition::BeginsWith(..) => {
                self.reject_if(
                    has_literal(condition, |kind| !matches!(kind, Type::S | Type::B)),
                    Invalid::LiteralType,
                );
            }
            _ => {}
        }
    }

    pub(super) fn get(&mut self, get: &Get, projection: &[Path], schema: Option<&Schema>) {
        self.key(&get.key, schema);
        self.paths(&projection.iter().collect::<Vec<_>>());
    }

    fn search(&mut self, search: &Search, syntax: Syntax, schema: Option<&Schema>) {
        self.paths(&search.projection.iter().collect::<Vec<_>>());
        search.key.iter().chain(&search.filter).for_each(|condition| self.condition(condition, syntax));
        self.reject_if(search.limit == Some(0) || search.segments == Some(0), Invalid::Limit);
        let Some(schema) = schema else { return self.invalid.push(Invalid::Table) };
        let index = search.index.as_ref().and_then(|name| schema.index(name));
        if search.index.is_some() && index.is_none() {
            return self.invalid.push(Invalid::Index);
        }
        self.select(search, schema, index);
        let keys = index.map_or(&schema.key, |index| &index.key);
        search.start.iter().for_each(|start| self.key(start, Some(schema)));
        // A start key outside the key condition's range is invalid.
        self.is_doubtful |= search.start.is_some() && (search.key.len() != 1 || keys.sort.is_none());
        if search.key.is_empty() {
            return;
        }
        self.outside_partiql(syntax, |all| all.key_condition(&search.key, keys));
        self.is_doubtful |= keys.is_composite() && syntax != Syntax::Expression;

        if let Some(filter) = &search.filter {
            let reads_key = filter.reads(&|path| keys.has(path.attribute()));
            let is_local = index.is_some_and(|index| !index.is_global);

            self.outside_partiql(syntax, |all| all.reject_if(reads_key, Invalid::KeyInFilter));
            self.is_doubtful |= is_local && filter.reads(&|path| schema.key.has(path.attribute()));
        }
    }

    fn select(&mut self, search: &Search, schema: &Schema, index: Option<&Index>) {
        let global = index.filter(|index| index.is_global);
        self.reject_if(global.is_some() && search.rounds == 0, Invalid::ConsistentGlobalRead);
        let is_wrong = match search.select {
            None => false,
            Some(Select::SpecificAttributes) => search.projection.is_empty(),
            Some(_) if !search.projection.is_empty() => true,
            Some(Select::AllAttributes) => global.is_some_and(|index| index.projection != Projection::All),
            Some(Select::AllProjectedAttributes) => index.is_none(),
            Some(Select::Count) => false,
        };
        self.reject_if(is_wrong, Invalid::Select);
        if let Some(index) = index {
            let is_missing = |path: &Path| !schema.projects(index, path.attribute());
            self.reject_if(index.is_global && search.projection.iter().any(is_missing), Invalid::Unprojected);
            self.is_doubtful |= search.filter.as_ref().is_some_and(|filter| filter.reads(&is_missing));
        }
    }

    /// Validates a key condition. Its parts must be on the leading key attributes, one on each. Only the last part may
    /// be a range, and only on the sort key.
    fn key_condition(&mut self, parts: &[Condition], keys: &KeySchema) {
        let partition_count = keys.partition_attributes().count();
        self.reject_if(
            !(partition_count..=keys.attributes().count()).contains(&parts.len()),
            Invalid::KeyCondition,
        );

        for (count, key) in (1..=parts.len()).zip(keys.attributes()) {
            let path = Path::of(key.name.clone());
            let Some(part) = parts.iter().find(|part| part.subject() == Some(&path)) else {
                return self.invalid.push(Invalid::KeyCondition);
            };

            let is_equality = matches!(part, Condition::Compare(_, Comparator::Eq, _));
            let is_range = is_ordering(part) || matches!(part, Condition::BeginsWith(..));
            let is_legal = is_equality || (is_range && count == parts.len() && count > partition_count);
            self.reject_if(!is_legal, Invalid::KeyCondition);

            for value in part.operands().into_iter().filter_map(Operand::literal) {
                self.reject_if(value.kind() != key.kind, Invalid::KeyCondition);
                self.is_doubtful |= value.bytes().is_some_and(<[u8]>::is_empty);
            }
        }
    }
}

fn has_literal(condition: &Condition, test: fn(Type) -> bool) -> bool {
    condition.operands().into_iter().filter_map(Operand::literal).any(|value| test(value.kind()))
}

fn is_ordering(condition: &Condition) -> bool {
    match condition {
        Condition::Compare(_, comparator, _) => !matches!(comparator, Comparator::Eq | Comparator::Ne),
        other => matches!(other, Condition::Between(..)),
    }
}

/// The projection that applies to `get`, one read of `request`. It is the read's own, except in BatchGetItem, where the first
/// read of each table sets it for all reads of that table.
pub(super) fn projection_of<'a>(request: &'a Request, get: &'a Get) -> &'a [Path] {
    let is_shared = matches!(request.call, Call::BatchGet(_)) && request.syntax != Syntax::Partiql;
    &request.gets().iter().find(|first| is_shared && first.table == get.table).unwrap_or(get).projection
}

pub(super) fn has_bad_index_key(schema: &Schema, item: &Item) -> bool {
    let is_bad = |key: &Attribute| {
        let value = item.get(&key.name);
        value.is_some_and(|value| value.kind() != key.kind || value.bytes().is_some_and(<[u8]>::is_empty))
    };
    schema.indexes.iter().flat_map(|index| index.key.attributes()).any(is_bad)
        || schema.indexes.iter().any(|index| has_long_key(&index.key, item))
}

/// Whether an item has all attributes of a key, and one of them is too long.
fn has_long_key(keys: &KeySchema, item: &Item) -> bool {
    let length = |key: &Attribute| item.get(&key.name).and_then(AttributeValue::bytes).map_or(0, <[u8]>::len);
    let is_long = keys.partition_attributes().any(|key| length(key) > PARTITION_KEY_BYTES)
        || keys.sort_attributes().any(|key| length(key) > SORT_KEY_BYTES);

    is_long && keys.attributes().all(|key| item.contains_key(&key.name))
}

fn has_duplicate<T: PartialEq>(sorted: &[T]) -> bool {
    sorted.windows(2).any(|pair| pair[0] == pair[1])
}
