//! Draws reads by key, Queries, Scans and polls of a stream.

use growler_checker::api::{
    AttributeValue, Call, Comparator, Condition, Get, Index, Item, IteratorType, KeySchema, Operand, Path,
    Poll, Projection, Schema, Search, Select, Syntax, Type,
};

use super::{Lookup, Round, Toggle, current};

impl Round {
    fn get(&mut self, items: Lookup<'_>, schema: &Schema, key: Item) -> Get {
        Get {
            projection: self.projection(schema, current(items, schema, &key)),
            ..Get::new(&schema.name, key)
        }
    }

    pub(super) fn single_get(&mut self, items: Lookup<'_>) -> Call {
        self.begin_request(true);
        let (schema, key) = self.target();
        Call::Get(self.get(items, &schema, key))
    }

    pub(super) fn gets(&mut self, items: Lookup<'_>, is_batch: bool) -> Vec<Get> {
        self.begin_request(is_batch);
        let mut gets: Vec<Get> = Vec::new();
        for (schema, key) in self.targets(5) {
            let mut get = self.get(items, &schema, key);
            if let Some(first) = gets.iter().find(|first| is_batch && first.table == get.table) {
                get.projection.clone_from(&first.projection);
            }
            gets.push(get);
        }
        gets
    }

    pub(super) fn poll(&mut self, items: Lookup<'_>) -> Call {
        let (schema, _) = self.target();
        if schema.stream.is_none() {
            return self.single_write(items);
        }
        self.syntax = Syntax::Expression;
        let iterators =
            [IteratorType::Latest, IteratorType::AtSequenceNumber, IteratorType::AfterSequenceNumber];
        Call::Poll(Poll { table: schema.name.clone(), iterator: Some(self.pick(&iterators)), deadline: None })
    }

    pub(super) fn search(&mut self, items: Lookup<'_>, is_query: bool) -> Call {
        self.begin_request(true);
        let (schema, key) = self.target();
        let item = current(items, &schema, &key);
        let index =
            schema.indexes.get(self.below(schema.indexes.len())).filter(|_| self.maybe(Toggle::Indexes, 70));
        let keys = index.map_or(&schema.key, |index| &index.key);

        // The model knows keys of several attributes only in expressions.
        if keys.is_composite() {
            self.syntax = Syntax::Expression;
        }

        let mut search = Search {
            index: index.map(|index| index.name.clone()),
            rounds: index.is_some_and(|index| index.is_global).into(),
            limit: self.maybe(Toggle::Pages, 75).then(|| self.pick(&[1, 1, 2, 3])),
            projection: self.projection(&schema, item),
            filter: self.maybe(Toggle::Filters, 60).then(|| self.condition(item, 0)),
            ..Search::scan(&schema.name)
        };
        if search.limit.is_some() && search.filter.is_none() && self.chance(25) {
            search.filter = Some(self.condition(item, 0));
        }
        if let Some(index) = index {
            let is_missing = |path: &Path| !schema.projects(index, path.attribute());
            search.projection.retain(|path| !index.is_global || !is_missing(path));
            search.filter.take_if(|filter| filter.reads(&is_missing));
        }
        let is_partiql = self.syntax == Syntax::Partiql;
        if is_query {
            search.key = self.key_condition(keys, &key, item);
            let sort = keys.sort.as_ref().filter(|_| self.chance(50));
            search.descending = sort.is_some() && self.chance(60);
            search.order_by = sort.filter(|_| is_partiql).map(|sort| sort.name.clone());
            let may_start = !is_partiql && index.is_none() && keys.sort.is_some() && search.key.len() == 1;
            search.start = (may_start && self.maybe(Toggle::Pages, 25)).then_some(key);
        } else if !is_partiql {
            search.segments = self.maybe(Toggle::Pages, 25).then(|| self.pick(&[1, 2, 3]));
        }
        if !is_partiql && self.maybe(Toggle::Select, 40) {
            search.select = Some(self.select(&search, index));
        }
        Call::Search(search)
    }

    fn select(&mut self, search: &Search, index: Option<&Index>) -> Select {
        match index {
            _ if !search.projection.is_empty() => Select::SpecificAttributes,
            _ if self.chance(50) => Select::Count,
            Some(index) if (index.is_global && index.projection != Projection::All) || self.chance(50) => {
                Select::AllProjectedAttributes
            }
            _ => Select::AllAttributes,
        }
    }

    fn key_condition(&mut self, keys: &KeySchema, key: &Item, item: &Item) -> Vec<Condition> {
        let known = |name: &str| key.get(name).or(item.get(name)).cloned();
        let sort_count = self.below(keys.sort_attributes().count());
        let mut parts = Vec::new();

        for key in keys.partition_attributes().chain(keys.sort_attributes().take(sort_count)) {
            let value = known(&key.name).unwrap_or_else(|| self.index_key(key));
            parts.push(Condition::equals(&key.name, value));
        }

        let Some(sort) =
            keys.sort_attributes().nth(sort_count).filter(|_| self.maybe(Toggle::Comparisons, 70))
        else {
            return parts;
        };
        let value: AttributeValue =
            known(&sort.name).filter(|_| self.chance(60)).unwrap_or_else(|| self.key_value(sort.kind));
        let path = Path::of(sort.name.clone());
        parts.push(match self.below(7) {
            0 if sort.kind != Type::N => {
                Condition::BeginsWith(path, Operand::Value(self.fragment(Some(&value), true)))
            }
            0 | 1 => {
                let [low, high] = self.bounds(value);
                Condition::Between(Operand::Path(path), low, high)
            }
            other => {
                use Comparator::{Eq, Ge, Gt, Le, Lt};
                Condition::Compare(
                    Operand::Path(path),
                    [Eq, Lt, Le, Gt, Ge][other - 2],
                    Operand::Value(value),
                )
            }
        });
        parts
    }
}
