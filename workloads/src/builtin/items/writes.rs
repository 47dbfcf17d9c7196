//! Writes items: whole, attribute by attribute, in batches, or in transactions.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::dynamodb::item::{INDEX_KEY, Layout};
use serde::Serialize;
use serde_json::Value;

use super::dialects::is_dialect;
use super::{BATCH, CHECK, ItemOp, Items, NESTED, TXN, UPDATE, each, key_of, unprocessed};
use crate::dynamodb::request::{
    ALL_OLD, BatchWriteItem, DeleteItem, DeleteRequest, Expressions, PutItem, PutRequest, TransactWriteItems,
    WriteOutput, WriteRequest, request,
};
use crate::dynamodb::{Answer, AttributeValue, Client, Failure, Item, Number, Outcome, Pairs};
use crate::operations::old_images::WriteCall;
use crate::set_up::features::{Feature, Features};
use crate::tables::ItemKey;
use crate::workload::Completion;
use growler_checker::history::CONDITION_FAILED;

/// An UpdateItem of all attributes.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Change<'a> {
    table_name: &'a str,
    key: ItemKey<'a>,
    update_expression: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    condition_expression: Option<&'static str>,
    expression_attribute_values: Item,
    #[serde(skip_serializing_if = "Option::is_none")]
    return_values: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    return_values_on_condition_check_failure: Option<&'static str>,
}

request!(Change as UpdateItem, Write, WriteOutput);

/// One write of a transaction.
#[derive(Serialize)]
enum Part<'a> {
    Put(PutItem<'a, Item>),
    Delete(DeleteItem<'a, Item>),
    /// A check has the fields of a delete.
    ConditionCheck(DeleteItem<'a, Item>),
}

/// What an operation writes, and on which condition.
struct Intent {
    /// The value that must be there; `Some(None)`: there must be no item.
    old: Option<Option<i64>>,
    /// None deletes the item.
    new: Option<i64>,
    /// A ConditionCheck: it writes nothing.
    only_checks: bool,
}

impl Intent {
    fn of(step: &ItemOp<'_>) -> Self {
        let (value, only_checks) = (&step.op.value, step.op.f == CHECK);
        match value.as_array().map(Vec::as_slice) {
            Some([old, new]) => Self { old: Some(old.as_i64()), new: new.as_i64(), only_checks },
            _ if only_checks => Self { old: Some(value.as_i64()), new: None, only_checks },
            _ => Self { old: None, new: value.as_i64(), only_checks },
        }
    }

    /// The placeholder value of the condition.
    fn value(&self) -> Vec<(&'static str, Number)> {
        self.old.flatten().map(|old| (":old", Number(old))).into_iter().collect()
    }

    fn condition(&self) -> Option<&'static str> {
        self.old.map(|old| if old.is_some() { "v = :old" } else { "attribute_not_exists(v)" })
    }

    fn expressions<'a>(&self, value: &'a [(&'static str, Number)], features: &Features) -> Expressions<'a> {
        let image = (self.old.is_some() && features.has(Feature::FailureImages)).then_some(ALL_OLD);
        let expressions = Expressions::new(self.condition(), value);
        Expressions { return_values_on_condition_check_failure: image, ..expressions }
    }
}

impl Items {
    /// Writes what the steps of one request ask for.
    pub(super) async fn write(&self, client: &Client, node: usize, steps: &[ItemOp<'_>]) -> Completion {
        match steps[0].op.via.as_deref() {
            Some(BATCH) => self.write_batch(client, node, steps).await,
            Some(TXN) => self.write_together(client, node, steps).await,
            Some(via) if is_dialect(via) => self.write_in_dialect(client, node, &steps[0]).await,
            _ => self.write_one(client, node, &steps[0]).await,
        }
    }

    async fn write_one(&self, client: &Client, node: usize, step: &ItemOp<'_>) -> Completion {
        let intent = Intent::of(step);
        let value = intent.value();
        let (table_name, expressions) = (self.table.name(), intent.expressions(&value, &self.features));
        let return_values = self.features.has(Feature::OldImages).then_some(ALL_OLD);
        let (sent, answer) = match (intent.new, step.op.via.as_deref()) {
            (None, _) => {
                let request = DeleteItem { table_name, key: step.key(), expressions, return_values };
                (WriteCall::Delete, client.send(node, &request).await)
            }
            (Some(new), Some(how @ (UPDATE | NESTED))) => {
                let (update_expression, expression_attribute_values) = self.change(step, &intent, new, how);
                let request = Change {
                    table_name,
                    key: step.key(),
                    update_expression: &update_expression,
                    condition_expression: intent.condition(),
                    expression_attribute_values,
                    return_values,
                    return_values_on_condition_check_failure: expressions
                        .return_values_on_condition_check_failure,
                };
                (WriteCall::Update, client.send(node, &request).await)
            }
            (Some(new), _) => {
                let item = self.item(step, new);
                let request = PutItem { table_name, item, expressions, return_values };
                (WriteCall::Put, client.send(node, &request).await)
            }
        };
        let key = key(step);
        let shown = |item: &Item| {
            // No client writes an item with only a key, but some servers return that for an absent item.
            if item.0.keys().all(|name| key.0.contains_key(name)) {
                return Value::Null;
            }
            self.value_of(item)
        };
        let mut observed = answer.outcome.failure().and_then(|failure| failure.item.as_ref()).map(shown);
        let answer = answer.map(|written| {
            observed = return_values.and_then(|_| self.replaced.observed(sent, &written, shown));
            step.op.value.clone()
        });
        Completion { observed, ..answer.completion(step.op) }
    }

    /// An expression that sets all attributes to those of `new`, and its values.
    fn change(&self, step: &ItemOp<'_>, intent: &Intent, new: i64, how: &str) -> (String, Item) {
        let number = AttributeValue::from(new);
        let mut attributes = self.attributes(step, new);
        let (mut sets, mut values) = (Vec::new(), BTreeMap::new());
        for (name, path) in [("l", "l[0]"), ("m", "m.v")].into_iter().filter(|_| how == NESTED) {
            attributes.remove(name);
            sets.push(format!("{path} = :v"));
        }
        let removes = self.mix.layout == Layout::Indexed && !attributes.contains_key(INDEX_KEY);
        for (name, value) in attributes {
            sets.push(format!("{name} = :{name}"));
            values.insert(format!(":{name}"), value);
        }
        if let Some(old) = intent.old.flatten() {
            values.insert(":old".to_owned(), old.into());
        }
        values.insert(":v".to_owned(), number);
        let removes = if removes { format!(" REMOVE {INDEX_KEY}") } else { String::new() };
        (format!("SET {}{removes}", sets.join(", ")), Item(values))
    }

    fn attributes(&self, step: &ItemOp<'_>, value: i64) -> BTreeMap<String, AttributeValue> {
        let attributes = self.mix.layout.attributes(&step.sort, value);
        serde_json::from_value(attributes.into())
            .expect("a layout has only types that `AttributeValue` holds")
    }

    /// The whole item that holds `new`.
    pub(super) fn item(&self, step: &ItemOp<'_>, new: i64) -> Item {
        let mut item = self.attributes(step, new);
        item.append(&mut key(step).0);
        Item(item)
    }

    async fn write_batch(&self, client: &Client, node: usize, steps: &[ItemOp<'_>]) -> Completion {
        let write = |step: &ItemOp<'_>| match Intent::of(step).new {
            Some(new) => WriteRequest::Put(PutRequest { item: self.item(step, new) }),
            None => WriteRequest::Delete(DeleteRequest { key: key(step) }),
        };
        let writes: Vec<_> = steps.iter().map(write).collect();
        let request = BatchWriteItem { request_items: Pairs(&[(self.table.name(), writes.as_slice())]) };
        let answer = client.send(node, &request).await;
        let Answer { outcome: Outcome::Ok(written), .. } = answer else {
            return answer.map(|_| Value::Null).completion(steps[0].op);
        };
        let left = written.unprocessed_items.values().flatten();
        let left: BTreeSet<_> = left.filter_map(|write| key_of(write.item())).collect();
        each(steps, |step| {
            let is_left = left.contains(&(step.partition.clone(), step.sort.clone()));
            if is_left { unprocessed() } else { Outcome::Ok(step.op.value.clone()) }
        })
    }

    /// Writes in one transaction.
    async fn write_together(&self, client: &Client, node: usize, steps: &[ItemOp<'_>]) -> Completion {
        let intents: Vec<_> = steps.iter().map(Intent::of).collect();
        let values: Vec<_> = intents.iter().map(Intent::value).collect();
        let part = |((step, intent), value): ((&ItemOp<'_>, &Intent), _)| {
            let (table_name, expressions) = (self.table.name(), intent.expressions(value, &self.features));
            let on_key = || DeleteItem { table_name, key: key(step), expressions, return_values: None };
            match intent.new {
                Some(new) => Part::Put(PutItem { expressions, ..self.table.put(self.item(step, new)) }),
                None if intent.only_checks => Part::ConditionCheck(on_key()),
                None => Part::Delete(on_key()),
            }
        };
        let parts: Vec<_> =
            steps.iter().zip(&intents).zip(values.iter().map(Vec::as_slice)).map(part).collect();
        let token = self.tokens.next();
        let request = TransactWriteItems { transact_items: &parts, client_request_token: &token };
        let answer = client.send(node, &request).await;
        let Outcome::Fail(failure) = &answer.outcome else {
            return answer.map(|_| steps[0].op.value.clone()).completion(steps[0].op);
        };
        // Each reason is that of one item.
        let of = |step: &ItemOp<'_>| {
            let index = steps.iter().position(|other| std::ptr::eq(other, step)).unwrap_or_default();
            match failure.reasons.get(index).map(|reason| reason.code.as_str()) {
                Some("ConditionalCheckFailed") => Outcome::Fail(Failure::new(CONDITION_FAILED, "")),
                _ => Outcome::Fail(failure.clone()),
            }
        };
        let met = |index: usize| Some(self.value_of(failure.reasons.get(index)?.met.as_ref()?));
        let mut observed = (0..steps.len()).map(met);
        let mut ended = each(steps, of);
        ended.observed = observed.next().flatten();
        for (other, observed) in ended.with.iter_mut().zip(observed) {
            other.observed = observed;
        }
        ended
    }
}

/// The key of a step's item, as an item.
fn key(step: &ItemOp<'_>) -> Item {
    let part = |(name, text): (&str, &str)| (name.to_owned(), AttributeValue::from(text));
    Item([("pk", step.partition.as_str()), ("sk", &step.sort)].into_iter().map(part).collect_tree())
}
