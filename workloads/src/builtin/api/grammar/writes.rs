//! Draws single writes, batches and transactions.

use growler_checker::api::{
    AttributeValue, Call, Change, Condition, Item, Path, ReturnValues, Schema, Syntax, Write,
};

use super::{Lookup, Round, Toggle, current};

/// An item with more values than this is replaced. Updates that copy values would double it again and again.
const VALUES_MAX: usize = 60;

#[derive(Clone, Copy, PartialEq, Eq)]
#[rustfmt::skip]
enum Verb { Put, Update, Delete, Check }

impl Round {
    fn verb(&mut self, item: &Item) -> Verb {
        let options = [
            (Toggle::Puts, 3, Verb::Put),
            (Toggle::Updates, 9, Verb::Update),
            (Toggle::Deletes, 1, Verb::Delete),
        ];
        let needs_put = item.values().map(AttributeValue::count).sum::<usize>() > VALUES_MAX
            || (item.is_empty() && self.chance(50));
        if needs_put { Verb::Put } else { self.choose(&options, Verb::Update) }
    }

    fn write(
        &mut self,
        schema: &Schema,
        key: Item,
        item: &Item,
        verb: Verb,
        percent_conditional: u32,
    ) -> Write {
        let is_partiql = self.syntax == Syntax::Partiql;
        let change = match verb {
            Verb::Put => Change::Put(self.attributes(schema)),
            Verb::Update => Change::Update(self.actions(schema, item)),
            Verb::Delete => Change::Delete,
            Verb::Check => Change::Check,
        };
        let mut write = Write::new(&schema.name, key, change);
        let may_have_condition = !(is_partiql && verb == Verb::Put);
        if verb == Verb::Check || (may_have_condition && self.maybe(Toggle::Conditions, percent_conditional))
        {
            let key = Path::of(schema.key.partition.name.clone());
            write.condition = Some(match self.below(if is_partiql { 1 } else { 16 }) {
                1 => Condition::Exists(key),
                2 => Condition::NotExists(key),
                _ => self.condition(item, 0),
            });
            write.returns_on_failure =
                self.syntax == Syntax::Expression && self.maybe(Toggle::ReturnValues, 30);
        }
        write
    }

    pub(super) fn single_write(&mut self, items: Lookup<'_>) -> Call {
        self.begin_request(true);
        let (schema, key) = self.target();
        let item = current(items, &schema, &key);
        let verb = self.verb(item);
        let mut write = self.write(&schema, key, item, verb, 60);
        if verb == Verb::Update && self.syntax == Syntax::Expression && self.chance(2) {
            write.change = Change::Update(Vec::new());
        }
        if self.maybe(Toggle::ReturnValues, 70) {
            use ReturnValues::{AllNew, AllOld, UpdatedNew, UpdatedOld};
            write.returns = match verb {
                Verb::Put if self.syntax == Syntax::Partiql => None,
                Verb::Update => {
                    Some(self.pick(&[AllOld, AllNew, UpdatedOld, UpdatedNew, ReturnValues::None]))
                }
                _ => Some(self.pick(&[AllOld, AllOld, ReturnValues::None])),
            };
        }
        Call::Write(write)
    }

    pub(super) fn batch_write(&mut self, items: Lookup<'_>) -> Call {
        self.begin_request(false);
        let is_partiql = self.syntax == Syntax::Partiql;
        let mut writes = Vec::new();
        for (schema, key) in self.targets(5) {
            let item = current(items, &schema, &key);
            let verb =
                if is_partiql { self.verb(item) } else { self.pick(&[Verb::Put, Verb::Put, Verb::Delete]) };
            writes.push(self.write(&schema, key, item, verb, if is_partiql { 30 } else { 0 }));
        }
        Call::BatchWrite(writes)
    }

    pub(super) fn transaction(&mut self, items: Lookup<'_>) -> Call {
        self.begin_request(false);
        let mut writes = Vec::new();
        for (schema, key) in self.targets(4) {
            let item = current(items, &schema, &key);
            // PartiQL's EXISTS goes only with writes.
            let verb = if !writes.is_empty() && self.chance(20) { Verb::Check } else { self.verb(item) };
            writes.push(self.write(&schema, key, item, verb, 30));
        }
        let first = self.below(writes.len());
        writes.rotate_left(first);
        Call::TransactWrite(writes)
    }
}
