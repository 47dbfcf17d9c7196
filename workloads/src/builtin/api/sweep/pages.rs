//! Queries and Scans of tables and indexes, with each option and each pair of options.

use growler_checker::api::{Call, Change, Comparator, Index, Request, Schema, Search, Select};
use itertools::{Itertools, iproduct};

use super::indexes::indexed_attributes;
use super::keys::sort_conditions;
use super::notation::{Address, compare, equals, indexed_tables, number, path, scalar, scan_of};
use super::{Sweep, syntax};
use crate::builtin::api::tables::{self, PLAIN};

type Setting = (&'static str, fn(&mut Search));

const LIMIT: Setting = ("limit-2", |search| search.limit = Some(2));
const FILTER: Setting = ("filter", |search| search.filter = Some(compare("a", Comparator::Ge, number("3"))));
const PROJECTION: Setting = ("projection", |search| search.projection = vec![path("c")]);
const COUNT: Setting = ("count", |search| search.select = Some(Select::Count));
const DESCENDING: Setting = ("descending", |search| search.descending = true);
const SEGMENTS: Setting = ("segments", |search| search.segments = Some(2));
const ALL_ATTRIBUTES: Setting = ("all-attributes", |search| search.select = Some(Select::AllAttributes));

pub(super) fn add(sweep: &mut Sweep) {
    for schema in tables::schemas().iter().filter(|schema| schema.name == PLAIN) {
        option_pairs(sweep, schema);
    }
    for schema in indexed_tables() {
        for index in schema.indexes.iter().map(Some).chain([None]) {
            each_option(sweep, &schema, index);
        }
    }
}

/// Four items. In an index their order is another one, and two have the same key, on either side of a page's end.
fn fill(schema: &Schema) -> [Request; 1] {
    let writes = [(3, "10"), (1, "20"), (4, "1"), (2, "10")].map(|(position, sort)| {
        let mut attributes = indexed_attributes(schema, sort);
        attributes.insert("a".into(), number(&position.to_string()));
        Address::nth(schema, position).write(Change::Put(attributes))
    });
    [Call::BatchWrite(writes.into()).into()]
}

fn query_of(schema: &Schema, index: Option<&Index>) -> Search {
    let key = index.map_or(&schema.key, |index| &index.key);
    Search {
        key: vec![equals(&key.partition.name, scalar(key.partition.kind, "1"))],
        order_by: key.sort.as_ref().map(|sort| sort.name.clone()),
        ..scan_of(schema, index)
    }
}

fn with(mut search: Search, settings: &[Setting]) -> (String, Call) {
    settings.iter().for_each(|(_, apply)| apply(&mut search));
    let names = settings.iter().map(|(name, _)| name).join("+");
    (if names.is_empty() { "none".to_owned() } else { names }, Call::Search(search))
}

fn option_pairs(sweep: &mut Sweep, schema: &Schema) {
    let query = query_of(schema, None);
    for (verb, search, own) in
        [("query", query.clone(), DESCENDING), ("scan", scan_of(schema, None), SEGMENTS)]
    {
        for settings in [LIMIT, FILTER, PROJECTION, COUNT, own]
            .into_iter()
            .powerset()
            .filter(|settings| settings.len() <= 3)
        {
            let (options, call) = with(search.clone(), &settings);
            // Together these are invalid.
            if !options.contains("projection+count") {
                sweep.add_in(syntax::ALL, &format!("page/{verb}/{options}"), &fill(schema), &call, &[]);
            }
        }
        for limit in [1, 3, 4, 5] {
            let call = Call::Search(Search { limit: Some(limit), ..search.clone() });
            sweep.add_in(syntax::ALL, &format!("page/{verb}/limit-{limit}"), &fill(schema), &call, &[]);
        }
        sweep.add_in(syntax::ALL, &format!("page/{verb}/no-items"), &[], &with(search, &[LIMIT]).1, &[]);
    }

    // As strings, 25 is between two items, and 0 and 9 are beyond them.
    for (start, settings) in iproduct!([0, 2, 25, 4, 9], [LIMIT, DESCENDING].into_iter().powerset()) {
        let (options, call) =
            with(Search { start: Some(Address::nth(schema, start).key), ..query.clone() }, &settings);
        sweep.add_in(syntax::EXPRESSION, &format!("page/start/{start}/{options}"), &fill(schema), &call, &[]);
    }
}

fn each_option(sweep: &mut Sweep, schema: &Schema, index: Option<&Index>) {
    let source = format!("{}/{}", schema.name, index.map_or("table", |index| &index.name));
    let query = query_of(schema, index);
    let is_projected = index.is_none_or(|index| schema.projects(index, "a"));

    let mut common: Vec<&[Setting]> = vec![&[], &[LIMIT], &[COUNT], &[ALL_ATTRIBUTES], &[PROJECTION]];
    if is_projected {
        common.push(&[LIMIT, FILTER, PROJECTION]);
    }
    for (verb, search, own) in
        [("query", query.clone(), [LIMIT, DESCENDING]), ("scan", scan_of(schema, index), [LIMIT, SEGMENTS])]
    {
        for settings in common.iter().copied().chain([&own[..]]) {
            let syntaxes = if settings.is_empty() { syntax::ALL } else { syntax::EXPRESSION };
            let (options, call) = with(search.clone(), settings);
            sweep.add_in(
                syntaxes,
                &format!("index-read/{verb}/{source}/{options}"),
                &fill(schema),
                &call,
                &[],
            );
        }
    }

    let Some(sort) = index.and_then(|index| index.key.sort.as_ref()) else { return };
    for (operator, condition) in
        sort_conditions(&sort.name, ["1", "10"].map(|digits| scalar(sort.kind, digits)))
    {
        let call = Call::Search(Search { key: vec![query.key[0].clone(), condition], ..query.clone() });
        sweep.add_in(
            syntax::EXPRESSION,
            &format!("index-read/range/{source}/{operator}"),
            &fill(schema),
            &call,
            &[],
        );
    }
}
