//! Makes a request, or one of its members, invalid. The model decides whether that worked, so a change may also be harmless.

use growler_checker::api::AttributeValue::{B, Bool, L, N, S};
use growler_checker::api::{
    Action, AttributeValue, Binary, Call, Change, Comparator, Condition, Flaw, Item, Operand, Path, Request,
    ReturnValues, Schema, Search, Select, Syntax, Text, Type, Write,
};

use super::Round;
use super::values::{index_keys, numbered};

/// One more than a batch may write.
const OVERSIZED_BATCH: usize = 26;

impl Round {
    pub(super) fn invalidate(&mut self, request: &mut Request) {
        if request.syntax == Syntax::Partiql {
            return self.invalidate_statement(&mut request.call);
        }
        let has_expressions = request.syntax == Syntax::Expression;
        match &mut request.call {
            Call::Write(write) if self.chance(5) && !matches!(write.change, Change::Update(_)) => {
                write.returns = Some(self.pick(&[ReturnValues::AllNew, ReturnValues::UpdatedOld]));
            }
            Call::Write(write) => self.invalidate_write(write, has_expressions),
            Call::BatchWrite(writes) if self.chance(5) => self.overfill(writes),
            Call::BatchWrite(writes) => {
                self.invalidate_member(writes, |round, write| round.invalidate_write(write, false));
            }
            Call::TransactWrite(writes) => {
                self.invalidate_member(writes, |round, write| round.invalidate_write(write, true));
            }
            Call::Get(get) if has_expressions && !get.projection.is_empty() => {
                get.projection.push(get.projection[0].clone());
            }
            Call::Get(get) => self.invalidate_key(&mut get.table, &mut get.key),
            Call::BatchGet(gets) | Call::TransactGet(gets) => {
                self.invalidate_member(gets, |round, get| round.invalidate_key(&mut get.table, &mut get.key));
            }
            Call::Search(search) => self.invalidate_search(search),
            Call::CreateTable(_) | Call::Poll(_) | Call::ProbeStream(_) => {}
        }
    }

    /// Few of PartiQL's rules are recorded. An invalid parameter and a missing table are.
    fn invalidate_statement(&mut self, call: &mut Call) {
        let write = match call {
            Call::Write(write) => Some(write),
            Call::TransactWrite(writes) => writes.last_mut(),
            _ => None,
        };
        match write {
            Some(Write { change: Change::Put(attributes), .. }) => {
                _ = attributes.insert("z".into(), AttributeValue::Ss(Vec::new()));
            }
            Some(write) => write.table = format!("{}-missing", write.table).into(),
            None => {}
        }
    }

    fn schema(&self, table: &Text) -> Option<std::sync::Arc<Schema>> {
        self.pools.iter().find(|pool| pool.schema.name == *table).map(|pool| pool.schema.clone())
    }

    /// Mostly the last, so that a server that validates as it goes has applied the others.
    fn invalidate_member<T: Clone>(&mut self, members: &mut Vec<T>, invalidate: impl Fn(&mut Self, &mut T)) {
        let at = if self.chance(60) { members.len() - 1 } else { self.below(members.len()) };
        if self.chance(20) { members.push(members[at].clone()) } else { invalidate(self, &mut members[at]) }
    }

    fn overfill(&mut self, writes: &mut Vec<Write>) {
        let Some(schema) = self.schema(&writes[0].table) else { return };
        let partition = &schema.key.partition;
        for number in writes.len()..OVERSIZED_BATCH {
            let mut key = writes[0].key.clone();
            key.insert(partition.name.clone(), numbered(partition.kind, number));
            writes.push(Write::new(&schema.name, key, Change::Delete));
        }
    }

    fn invalidate_key(&mut self, table: &mut Text, key: &mut Item) {
        let Some((name, kind)) =
            key.iter().nth(self.below(key.len())).map(|(name, value)| (name.clone(), value.kind()))
        else {
            return;
        };
        let value = match (self.below(8), kind) {
            (0 | 1, _) => return *table = format!("{table}-missing").into(),
            (2, _) => return drop(key.remove(&name)),
            (3, Type::S) => S("k".repeat(2049).into()),
            (3..6, Type::S) => S(Text::default()),
            (3..6, Type::B) => B(Binary(Vec::new())),
            (_, Type::S) => N("1".into()),
            _ => S("1".into()),
        };
        key.insert(name, value);
    }

    fn invalidate_write(&mut self, write: &mut Write, has_expressions: bool) {
        let Some(schema) = self.schema(&write.table) else { return };
        let (name, keys) = (self.name(), index_keys(&schema));
        let (name, value) = match keys.get(self.below(keys.len())).filter(|_| self.chance(40)) {
            Some(key) if key.kind == Type::S && self.chance(40) => (key.name.clone(), S(Text::default())),
            Some(key) => (key.name.clone(), if key.kind == Type::N { S("1".into()) } else { N("1".into()) }),
            None => (name, self.invalid_value()),
        };
        match (self.below(10), &mut write.change) {
            (0, _) if has_expressions => {
                use Flaw::{
                    MixedWithLegacy, ReservedWord, UndefinedName, UndefinedValue, UnusedName, UnusedValue,
                };
                write.flaw = Some(self.pick(&[
                    UnusedName,
                    UnusedValue,
                    UndefinedName,
                    UndefinedValue,
                    ReservedWord,
                    Flaw::Syntax,
                ]));
                if write.returns.is_some() && self.chance(40) {
                    // Only single writes return values, and only they have legacy parameters.
                    write.flaw = Some(MixedWithLegacy);
                }
            }
            (1, _) if has_expressions => write.condition = Some(self.invalid_condition()),
            (2..7, Change::Put(attributes)) => _ = attributes.insert(name, value),
            (2..5, Change::Update(actions)) => {
                actions.retain(|action| action.path().attribute() != name);
                actions.push(Action::Set(Path::of(name), Operand::Value(value)));
            }
            (5..8, Change::Update(actions)) => {
                let key = Path::of(schema.key.partition.name.clone());
                let action = match (self.below(4), actions.first()) {
                    (0, Some(first)) if has_expressions => Action::Remove(Path::of(first.path().attribute())),
                    (1, _) => Action::Add(Path::of("z"), S("a".into())),
                    (2, _) => Action::Delete(Path::of("z"), N("1".into())),
                    _ => Action::Set(key, Operand::Value(self.key_value(schema.key.partition.kind))),
                };
                actions.push(action);
            }
            _ => self.invalidate_key(&mut write.table, &mut write.key),
        }
    }

    fn invalid_condition(&mut self) -> Condition {
        let path = Path::of(self.name());
        let (subject, number) = (Operand::Path(path.clone()), |text: &str| Operand::Value(N(text.into())));
        match self.below(5) {
            0 => Condition::Compare(
                subject,
                Comparator::Lt,
                Operand::Value(self.pick(&[Bool(true), L(Vec::new())])),
            ),
            1 => Condition::Between(subject, number("10"), number("2")),
            2 => Condition::BeginsWith(path, number("1")),
            3 => Condition::Type(path, "STRING".into()),
            _ => Condition::Compare(subject, Comparator::Eq, Operand::Value(self.invalid_value())),
        }
    }

    fn invalidate_search(&mut self, search: &mut Search) {
        let Some(first) = search.key.first().and_then(Condition::subject).cloned() else {
            return if self.chance(50) { search.limit = Some(0) } else { self.invalidate_options(search) };
        };
        match self.below(8) {
            0 => search.filter = Some(Condition::Exists(first)),
            1 => search.key[0] = Condition::equals(&"z".into(), S("a".into())),
            2 => {
                if let Condition::Compare(_, comparator, _) = &mut search.key[0] {
                    *comparator = Comparator::Gt;
                }
            }
            3 => {
                if let Condition::Compare(.., Operand::Value(value)) = &mut search.key[0] {
                    *value = if value.kind() == Type::S { N("1".into()) } else { S("1".into()) };
                }
            }
            _ => self.invalidate_options(search),
        }
    }

    fn invalidate_options(&mut self, search: &mut Search) {
        match self.below(4) {
            _ if search.rounds > 0 => search.rounds = 0,
            0 => search.table = format!("{}-missing", search.table).into(),
            1 => search.index = Some("missing".into()),
            _ if search.projection.is_empty() => search.select = Some(Select::SpecificAttributes),
            _ => search.select = Some(self.pick(&[Select::Count, Select::AllAttributes])),
        }
    }
}
