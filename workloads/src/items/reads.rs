//! How items are read: by themselves, in pages, in batches, at one moment, or through an index.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use growler_checker::history::{EventType, Key};
use serde_json::Value;

use super::added::ADDED;
use super::contents::{self, PLACES};
use super::{BATCH, GSI, IF_LEFT, IF_SHOWN, Items, LSI, QUERY, SCAN, Step, TXN, each, key_of, unprocessed};
use crate::dynamodb::request::{
    BatchGetItem, GetItem, Keys, Query, Scan, TransactGetItem, TransactGetItems, TransactGetOutput,
};
use crate::dynamodb::{Answer, Client, Failure, Item, Outcome, Pairs, Text};
use crate::pages;
use crate::tables::ItemKey;
use crate::workload::{Completion, NOT_SHOWN};

/// The largest page.
const PAGE: u32 = 7;

/// The largest page of a global index, which has more items.
const INDEX_PAGE: u32 = 500;

/// Parts in which a table is read side by side, at most.
const SEGMENTS: u32 = 3;

impl Items {
    /// Reads what the steps of one request are about.
    pub(super) async fn read(&self, client: &Client, node: usize, steps: &[Step<'_>]) -> Completion {
        if matches!(steps[0].op.via.as_deref(), Some(GSI | IF_SHOWN | IF_LEFT)) {
            return self.through_indexes(client, node, steps).await;
        }
        let read = self.strongly(client, node, steps).await;
        if self.habits.is_indexed() {
            let mut last_read = self.last_read.lock().await;
            let all = steps.iter().zip(std::iter::once(&read).chain(&read.with));
            let values = all.filter_map(|(step, read)| step.op.key.clone().zip(read.value.as_i64()));
            last_read.extend(values);
        }
        read
    }

    async fn strongly(&self, client: &Client, node: usize, steps: &[Step<'_>]) -> Completion {
        let op = steps[0].op;
        match op.via.as_deref() {
            Some(QUERY | LSI) => self.in_pages(client, node, steps).await,
            Some(SCAN) => self.scan(client, node, steps).await,
            Some(BATCH) => self.batch(client, node, steps).await,
            Some(TXN) => self.at_one_moment(client, node, steps).await,
            _ => {
                let key = steps[0].key();
                let request = GetItem { table_name: self.table.name(), key, consistent_read: true };
                let answer = client.send(node, &request).await;
                let place = self.place(&steps[0]);
                answer
                    .map(|got| got.item.map_or(Value::Null, |item| contents::shown(&item, place)))
                    .completion(op)
            }
        }
    }

    /// One group, by a Query of the table or of the local index, forwards or backwards.
    async fn in_pages(&self, client: &Client, node: usize, steps: &[Step<'_>]) -> Completion {
        let turn = self.turn();
        let is_indexed = steps[0].op.via.as_deref() == Some(LSI);
        let moves = |step: &Step<'_>| step.op.key.as_ref().map(|key| self.moves.of(key)).unwrap_or_default();
        let before: Vec<_> = steps.iter().filter(|_| is_indexed).map(moves).collect();
        let query = Query {
            table_name: self.table.name(),
            index_name: is_indexed.then_some(LSI),
            key_condition_expression: "pk = :pk",
            expression_attribute_values: Pairs(&[(":pk", Text(&steps[0].partition))]),
            consistent_read: true,
            limit: 1 + turn % PAGE,
            scan_index_forward: turn.is_multiple_of(3).then_some(false),
            exclusive_start_key: None,
        };
        let mut shown = self.shown(steps, pages::whole(client, node, query).await);
        for ((step, before), ended) in steps.iter().zip(&before).skip(1).zip(&mut shown.with) {
            let is_missed = ended.error.as_ref().is_some_and(|error| error == NOT_SHOWN);
            if is_missed && moves(step).must_show(before, step.place()) {
                // Nobody was writing it, and it has a place: it is not there.
                *ended = Completion { kind: EventType::Ok, value: Value::Null, error: None, ..ended.clone() };
            }
        }
        shown
    }

    /// All items, by a Scan of the table.
    async fn scan(&self, client: &Client, node: usize, steps: &[Step<'_>]) -> Completion {
        let turn = self.turn();
        self.shown(steps, self.segments(client, node, None, turn).await)
    }

    /// All items through the global indexes: what the one shows that is further behind.
    async fn through_indexes(&self, client: &Client, node: usize, steps: &[Step<'_>]) -> Completion {
        let is_added = self.added.is_there(&self.table, client, node).await;
        let one = self.shown(steps, self.index(client, node, GSI).await);
        if !is_added || one.with.len() + 1 < steps.len() {
            return one;
        }
        let other = self.shown(steps, self.index(client, node, ADDED).await);
        further_behind(steps, &*self.last_read.lock().await, one, other)
    }

    /// All items of an index, by Queries or by a Scan.
    async fn index(&self, client: &Client, node: usize, name: &'static str) -> Answer<Vec<Item>> {
        let turn = self.turn();
        if turn.is_multiple_of(2) {
            let queries = PLACES.map(|place| async move {
                let query = Query {
                    table_name: self.table.name(),
                    index_name: Some(name),
                    key_condition_expression: "x = :x",
                    expression_attribute_values: Pairs(&[(":x", Text(place))]),
                    limit: INDEX_PAGE - turn % PAGE,
                    ..Query::default()
                };
                pages::whole(client, node, query).await
            });
            return all_of(join_all(queries).await);
        }
        self.segments(client, node, Some(name), turn).await
    }

    /// All items of the table or of an index, by a Scan in one or more segments.
    async fn segments(
        &self,
        client: &Client,
        node: usize,
        index_name: Option<&'static str>,
        turn: u32,
    ) -> Answer<Vec<Item>> {
        let is_indexed = index_name.is_some();
        let segments = 1 + turn % SEGMENTS;
        let scans = (0..segments).map(|segment| {
            let scan: Scan<'_, Pairs<'_, Text<'_>>> = Scan {
                table_name: self.table.name(),
                index_name,
                filter_expression: turn.is_multiple_of(4).then_some("attribute_exists(v)"),
                consistent_read: !is_indexed,
                limit: if is_indexed { INDEX_PAGE - turn % PAGE } else { 1 + turn % (3 * PAGE) },
                segment: (segments > 1).then_some(segment),
                total_segments: (segments > 1).then_some(segments),
                ..Scan::default()
            };
            pages::whole(client, node, scan)
        });
        all_of(join_all(scans).await)
    }

    async fn batch(&self, client: &Client, node: usize, steps: &[Step<'_>]) -> Completion {
        let keys: Vec<ItemKey<'_>> = steps.iter().map(Step::key).collect();
        let keys = Keys { keys: &keys, consistent_read: true };
        let request = BatchGetItem { request_items: Pairs(&[(self.table.name(), keys)]) };
        let mut left = BTreeSet::new();
        let answer = client.send(node, &request).await.map(|read| {
            left = read.unprocessed_keys.values().flat_map(|left| &left.keys).filter_map(key_of).collect();
            read.responses.into_values().flatten().collect::<Vec<_>>()
        });
        self.shown_but(steps, answer, &left)
    }

    async fn at_one_moment(&self, client: &Client, node: usize, steps: &[Step<'_>]) -> Completion {
        let gets: Vec<_> =
            steps.iter().map(|step| TransactGetItem::new(self.table.name(), step.key())).collect();
        let answer = client.send(node, &TransactGetItems { transact_items: &gets }).await;
        let items = |read: TransactGetOutput| read.responses.into_iter().filter_map(|got| got.item).collect();
        self.shown(steps, answer.map(items))
    }

    /// What an answer shows of the items that were asked for.
    fn shown(&self, steps: &[Step<'_>], answer: Answer<Vec<Item>>) -> Completion {
        self.shown_but(steps, answer, &BTreeSet::new())
    }

    /// The same of a batch that left some of them.
    fn shown_but(
        &self,
        steps: &[Step<'_>],
        answer: Answer<Vec<Item>>,
        left: &BTreeSet<(String, String)>,
    ) -> Completion {
        let Answer { outcome: Outcome::Ok(items), .. } = answer else {
            return answer.map(|_| Value::Null).completion(steps[0].op);
        };
        let mut shown: BTreeMap<_, Vec<Item>> = BTreeMap::new();
        for item in items {
            shown.entry(key_of(&item)).or_default().push(item);
        }
        each(steps, |step| {
            let key = (step.partition.clone(), step.sort.clone());
            if left.contains(&key) {
                return unprocessed();
            }
            let may_move = matches!(step.op.via.as_deref(), Some(IF_SHOWN | IF_LEFT));
            let place = self.place(step);
            match shown.get(&Some(key)).map(Vec::as_slice) {
                None | Some([]) if may_move => Outcome::Fail(Failure::new(NOT_SHOWN, "")),
                None | Some([]) => Outcome::Ok(Value::Null),
                Some([item]) => Outcome::Ok(contents::shown(item, place)),
                // It was met once before it moved, and once after: what is torn counts, or else the older one.
                Some(several) if may_move => {
                    let values = several.iter().map(|item| contents::shown(item, place));
                    Outcome::Ok(values.min_by_key(Value::as_i64).unwrap_or_default())
                }
                Some(several) => {
                    Outcome::Ok(several.iter().map(|item| contents::shown(item, place)).collect())
                }
            }
        })
    }
}

/// Of each item, what the index shows that is further behind.
fn further_behind(
    steps: &[Step<'_>],
    table: &BTreeMap<Key, i64>,
    mut one: Completion,
    mut other: Completion,
) -> Completion {
    if one.with.len() != other.with.len() {
        return if other.kind == EventType::Ok { one } else { other };
    }
    let choose = |(step, (one, other)): (&Step<'_>, _)| {
        let in_table = step.op.key.as_ref().and_then(|key| table.get(key)).copied();
        worse(step.op.via.as_deref(), in_table, one, other)
    };
    let with = std::mem::take(&mut one.with).into_iter().zip(std::mem::take(&mut other.with));
    Completion {
        with: steps[1..].iter().zip(with).map(choose).collect(),
        ..choose((&steps[0], (one, other)))
    }
}

/// The worse of what two indexes show of an item, so that one which is right hides nothing of the other.
fn worse(via: Option<&str>, in_table: Option<i64>, one: Completion, other: Completion) -> Completion {
    std::cmp::min_by_key(one, other, |shown| {
        let is_whole = shown.value.is_null() || shown.value.is_i64();
        let is_where_due = (shown.kind == EventType::Ok) != (via == Some(IF_LEFT));
        // Values grow, but of two writes that race the lower one may be the last.
        let value = shown.value.as_i64();
        (is_whole, is_where_due, value.is_some() && value == in_table, value)
    })
}

/// The answers to parts of one question: the first that failed, or all items.
fn all_of(answers: Vec<Answer<Vec<Item>>>) -> Answer<Vec<Item>> {
    let mut all = Vec::new();
    for answer in answers {
        match answer.outcome {
            Outcome::Ok(items) => all.extend(items),
            _ => return answer,
        }
    }
    Answer { outcome: Outcome::Ok(all), partition: None, versioning: None }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::items::read;

    #[test]
    fn an_index_that_is_right_hides_nothing_of_one_that_is_wrong() {
        let ended = |outcome| Answer { outcome, partition: None, versioning: None }.completion(&read(GSI));
        let [old, new, torn] = [json!(3), json!(7), json!({"v": 3, "l": 7})].map(Outcome::Ok).map(ended);
        let missing = ended(Outcome::Fail(Failure::new(NOT_SHOWN, "")));
        let cases = [
            (IF_SHOWN, None, &old, &new),
            (IF_SHOWN, None, &missing, &new),
            (IF_SHOWN, None, &torn, &missing),
            (IF_LEFT, Some(3), &old, &missing),
            (GSI, Some(7), &old, &new),
            (GSI, Some(3), &new, &old),
        ];
        for (via, in_table, wrong, right) in cases {
            assert_eq!(&worse(Some(via), in_table, wrong.clone(), right.clone()), wrong);
            assert_eq!(&worse(Some(via), in_table, right.clone(), wrong.clone()), wrong);
        }
    }
}
