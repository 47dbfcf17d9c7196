//! Lists and deletes the tables and items that runs left on a server.

use std::collections::BTreeSet;

use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::Value;

use super::owned::Own;
use super::{ItemKey, describe};
use crate::dynamodb::request::{DeleteItem, Expressions, ListTables, Query, Request, Scan};
use crate::dynamodb::{Client, Failure, Item, Pairs, Text};
use crate::pages;
use crate::set_up::error::SetUpError;
use crate::set_up::retry::Retrier;

/// The workload's name in messages about tables that belong to none.
pub(super) const LISTER: &str = "clean";

/// Items that are removed at a time.
const AT_ONCE: usize = 16;

/// Items on a page. The keys of ten thousand would exceed the client's limit on a response.
const PAGE: u32 = 5_000;

/// Pages of table names that are read: DynamoDB shows a hundred names on one, and an account has some thousand tables.
pub(super) const PAGES_OF_NAMES: usize = 1000;

/// The most names that are kept.
const MOST_NAMES: usize = 100_000;

/// Bytes of a table's name.
const LONGEST_NAME: usize = 255;

/// An item that a run left in an existing table.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Left {
    /// Its partition key.
    pub pk: String,
    /// Its sort key, where the table has one.
    pub sk: Option<String>,
}

/// The tables there are whose names begin with `prefix`, in the order of their names.
///
/// # Errors
/// When no node responds, the list is refused, or it has no end.
pub async fn list(client: &Client, prefix: &str) -> Result<Vec<String>, SetUpError> {
    let retrier = Retrier::new(client, LISTER);
    let (mut names, mut pages) = (BTreeSet::new(), BTreeSet::new());
    let mut from: Option<String> = None;
    loop {
        let request = ListTables { exclusive_start_table_name: from.as_deref() };
        let page = retrier.ask(&request).await?;
        let is_ours = |name: &String| name.starts_with(prefix) && name.len() <= LONGEST_NAME;
        names.extend(page.table_names.into_iter().filter(is_ours));
        let Some(last) = page.last else { return Ok(names.into_iter().collect()) };
        let is_endless = pages.len() > PAGES_OF_NAMES || names.len() > MOST_NAMES;
        if last.len() > LONGEST_NAME || !pages.insert(last.clone()) || is_endless {
            return Err(endless(client, ListTables::OPERATION, &last));
        }
        from = Some(last);
    }
}

/// The error for pagination that cycles or never ends.
pub(super) fn endless(client: &Client, operation: &'static str, page: &str) -> SetUpError {
    let endpoint = client.endpoint(client.home()).url.clone();
    let page = &page[..page.floor_char_boundary(LONGEST_NAME)];
    let reason = format!("pagination does not terminate: the last page requested started after {page}");
    SetUpError::Refused { endpoint, operation, reason }
}

/// When a table was made, in seconds since 1970, if the server reports it.
///
/// # Errors
/// When that cannot be found out, or is no time.
pub async fn made_at(client: &Client, table_name: &str) -> Result<Option<i64>, Failure> {
    let table = describe(client, client.home(), table_name).await?;
    let invalid = |time: &Value| Failure::new("its creation time is invalid", time.to_string());
    let seconds = |time: Value| time.as_f64().map(|seconds| seconds as i64).ok_or_else(|| invalid(&time));
    table.creation_date_time.map(seconds).transpose()
}

/// Deletes a table. One that does not exist counts as deleted.
///
/// # Errors
/// When it could not be removed.
pub async fn remove(client: &Client, table: &str) -> Result<(), SetUpError> {
    Own::made(client, table.to_owned(), LISTER).delete(client).await
}

/// The items of a table whose partition keys begin with `prefix`. The whole table is read for it.
///
/// # Errors
/// When no node responds, the table cannot be read, or has no end.
pub async fn items(client: &Client, table_name: &str, prefix: &str) -> Result<Vec<Left>, SetUpError> {
    let (mut found, mut pages) = (Vec::new(), BTreeSet::new());
    let mut from: Option<Item> = None;
    loop {
        let scan = Scan {
            table_name,
            filter_expression: Some("begins_with(pk, :prefix)"),
            expression_attribute_values: Some(Pairs(&[(":prefix", Text(prefix))])),
            projection_expression: Some("pk, sk"),
            consistent_read: true,
            limit: PAGE,
            exclusive_start_key: from.take(),
            ..Scan::default()
        };
        // Each page gets its own deadline, since a large table takes long.
        let page = Retrier::new(client, LISTER).ask(&scan).await?;
        found.extend(page.items.iter().filter_map(left).filter(|item| item.pk.starts_with(prefix)));
        let Some(last) = page.last_evaluated_key else { return Ok(found) };
        let key = serde_json::to_string(&last).unwrap_or_default();
        if !pages.insert(key.clone()) {
            return Err(endless(client, "Scan", &key));
        }
        from = Some(last);
    }
}

/// The key of an item. None if it is not of growler's form.
fn left(item: &Item) -> Option<Left> {
    let text = |name: &str| item.0.get(name)?.s.clone();
    Some(Left { pk: text("pk")?, sk: text("sk") })
}

/// Removes items from a table that stays.
///
/// # Errors
/// When some could not be removed: the message says how many, and why the first could not.
pub async fn remove_items(client: &Client, table_name: &str, items: Vec<Left>) -> Result<(), SetUpError> {
    let removals = stream::iter(items).map(|item| async move {
        let key = ItemKey { pk: Text(&item.pk), sk: item.sk.as_deref().map(Text) };
        let (expressions, return_values) = (Expressions::default(), None);
        let request = DeleteItem { table_name, key, expressions, return_values };
        Retrier::new(client, LISTER).without_repeating_rejections().ask(&request).await.map(drop)
    });
    let results: Vec<_> = removals.buffer_unordered(AT_ONCE).collect().await;
    let mut failures = results.into_iter().filter_map(Result::err);
    let Some(first) = failures.next() else { return Ok(()) };
    let (table, items) = (table_name.to_owned(), failures.count() + 1);
    Err(SetUpError::ItemsLeft { table, items, reason: first.to_string() })
}

/// All items of these partitions, in a table that has a sort key.
///
/// # Errors
/// When no node responds, or the table cannot be read.
pub(super) async fn within(
    client: &Client,
    table_name: &str,
    partitions: Vec<String>,
) -> Result<Vec<Left>, SetUpError> {
    let lists = stream::iter(partitions).map(|pk| async move {
        let values = [(":pk", Text(&pk))];
        let retrier = Retrier::new(client, LISTER);
        loop {
            let query = Query::partition(table_name, Pairs(&values), PAGE);
            match pages::whole(client, client.home(), query).await.outcome.into_result() {
                Ok(items) => return Ok(items),
                Err(failure) => retrier.give_up_or_wait(client.home(), "Query", failure).await?,
            }
        }
    });
    let lists = lists.buffer_unordered(AT_ONCE).try_collect::<Vec<Vec<Item>>>();
    let items = lists.await?;
    Ok(items.iter().flatten().filter_map(left).collect())
}
