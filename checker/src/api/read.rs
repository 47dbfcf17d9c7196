//! Checks reads by key against the reference model of DynamoDB: GetItem, BatchGetItem, TransactGetItems, and their forms in
//! PartiQL.
//!
//! A *member* is one read of a batch or transaction. A *source* is AWS's documentation or a public test suite.

use std::collections::BTreeMap;

use super::evaluation::project;
use super::expression::Path;
use super::mismatch::{Aspect, Difference};
use super::request::{Call, Get, Request, Syntax};
use super::response::{Response, Responses, returned};
use super::table::Table;
use super::validation::projection_of;
use super::value::{Item, Text, canonical, sorted};

type Tables = BTreeMap<Text, Table>;

/// The results that `get` may return: each possible version of its item, reduced to `projection`. An inner `None` is an absent
/// item or an empty projection. None if the model does not know the item.
fn allowed(tables: &Tables, get: &Get, projection: &[Path]) -> Option<Vec<Option<Item>>> {
    let versions = tables.get(&get.table)?.content(&canonical(&get.key)).versions()?;
    let projected = versions.iter().map(|item| item.as_ref().map(|item| project(item, projection)));
    Some(projected.map(|item| item.filter(|item| !item.is_empty())).collect())
}

fn check_item(tables: &Tables, get: &Get, actual: Option<&Item>) -> Option<Difference> {
    let (mut allowed, actual) = (allowed(tables, get, &get.projection)?, returned(actual));
    allowed.dedup();
    (!allowed.contains(&actual)).then(|| Difference::new(Aspect::Item, allowed, actual))
}

/// Compares a successful response to a valid read with the model's `tables`, and returns the first difference. Members with an
/// error, unprocessed keys and items that the model does not know are skipped.
pub(super) fn check(tables: &Tables, request: &Request, response: &Response) -> Option<Difference> {
    let gets = request.gets();
    match (&request.call, &response.responses) {
        (Call::Get(_), _) if response.items.len() > 1 => {
            Some(Difference::new(Aspect::PageSize, [1], response.items.len()))
        }
        (Call::Get(get), _) => check_item(tables, get, response.item.as_ref().or(response.items.first())),
        (Call::BatchGet(_), _) if request.syntax != Syntax::Partiql => {
            let is_first = |at: &usize| gets[..*at].iter().all(|earlier| earlier.table != gets[*at].table);
            let check =
                |at: usize| Some(check_table(tables, request, response, &gets[at].table)?.of_member(at));
            (0..gets.len()).filter(is_first).find_map(check)
        }
        (_, Some(Responses::ByMember(members))) if members.len() == gets.len() => {
            let served =
                gets.iter().zip(members).enumerate().filter(|(_, (_, member))| member.error.is_none());
            served.into_iter().find_map(|(at, (get, member))| {
                Some(check_item(tables, get, member.item.as_ref())?.of_member(at))
            })
        }
        // No source says whether a PartiQL transaction has an entry for an item that is absent.
        (Call::TransactGet(_), _)
            if request.syntax == Syntax::Partiql
                && gets.iter().any(|get| check_item(tables, get, None).is_none()) =>
        {
            None
        }
        (_, Some(Responses::ByMember(members))) => {
            Some(Difference::new(Aspect::Members, [gets.len()], members.len()))
        }
        _ => Some(Difference::new(Aspect::Members, [gets.len()], 0)),
    }
}

/// Compares the items that BatchGetItem returned for `table` with the model's, skipping unprocessed keys. None if they agree, or
/// if the model does not know one of the items.
fn check_table(tables: &Tables, request: &Request, response: &Response, table: &Text) -> Option<Difference> {
    let unprocessed = response.unprocessed_keys.get(table).into_iter().flat_map(|keys| &keys.keys);
    let unprocessed: Vec<Item> = unprocessed.map(canonical).collect();
    let items = match &response.responses {
        Some(Responses::ByTable(by_table)) => by_table.get(table).map_or(&[][..], Vec::as_slice),
        _ => &[],
    };
    let mut actual: Vec<Item> = items.iter().filter_map(|item| returned(Some(item))).collect();
    let (mut expected, mut uncertain) = (Vec::new(), Vec::new());
    let gets = request.gets().iter().filter(|get| get.table == *table);
    for get in gets.filter(|get| !unprocessed.contains(&canonical(&get.key))) {
        let allowed = allowed(tables, get, projection_of(request, get))?;
        let list = if allowed.len() == 1 { &mut expected } else { &mut uncertain };
        list.extend(allowed.into_iter().flatten());
    }
    let count = |list: &[Item], item: &Item| list.iter().filter(|one| *one == item).count();
    for item in uncertain {
        if count(&actual, &item) > count(&expected, &item) {
            actual.iter().position(|one| *one == item).into_iter().for_each(|at| drop(actual.remove(at)));
        }
    }
    Difference::between(Aspect::Items, &sorted(expected), &sorted(actual))
}

/// Checks the number of empty maps in a response whose data is right. An absent item must not be returned as an empty
/// map. GetItem must return an empty map for an item that has none of the projected attributes; no source settles that
/// for the other reads, which are then not checked. None if the number is right, or if the model is unsure of an item.
pub(super) fn check_shape(tables: &Tables, request: &Request, response: &Response) -> Option<Difference> {
    let mut expected = 0;

    for get in request.gets() {
        let item = tables.get(&get.table)?.content(&canonical(&get.key)).certain()?;
        expected +=
            usize::from(item.is_some_and(|item| project(item, projection_of(request, get)).is_empty()));
    }

    if expected > 0 && request.operation() != "GetItem" {
        return None;
    }

    Difference::between(Aspect::EmptyMaps, &expected, &response.empty_items())
}
