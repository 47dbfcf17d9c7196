//! The workloads `list-append` and `ring`: transactions append to lists and read them, as in Elle.
//!
//! Each element is appended once, so a read shows the order of all earlier appends. A list is an attribute of an item; in
//! `ring` an item keeps only its end ([`list_storage`]). DynamoDB's transactions either write or read: TransactWriteItems
//! or TransactGetItems for several lists, and UpdateItem, which returns the list, or GetItem for one. A writing transaction
//! states its reads as conditions, so write skew can show.
//!
//! Some transactions are sent twice with one token: concurrently, in sequence, or after a pause in which the leader may
//! change. One that is applied twice leaves a duplicate element. Some tokens are reused for another transaction, which the
//! server must reject: if it treats that as a retry, it acknowledges an append that it did not apply.

mod active_lists;
mod list_storage;
mod transactions;

use std::time::Duration;

use growler_checker::dynamodb::projection::retry_decides;
use serde::Serialize;
use serde_json::json;

use crate::descriptor::prelude::*;
use crate::descriptor::promised::ISOLATION;
use crate::dynamodb::request::{
    TransactGetItem, TransactGetItems, TransactGetOutput, TransactWriteItems, WriteOutput, request,
};
use crate::generator::{Life, TransactionGenerator};
use crate::operations::request_tokens::RequestTokens;
use list_storage::{Action, Operand, Storage};
use transactions::AppendGenerator;

pub(crate) static LIST_APPEND: Descriptor = Descriptor {
    name: "list-append",
    about: "Transactions that append to lists or read several; some are retried with the same ClientRequestToken",
    stores: &["leader"],
    model: "list-append",
    promises: ISOLATION,
    needs: table_and!["GetItem", "UpdateItem", "TransactWriteItems", "TransactGetItems"],
    lags: false,
    scenario: Scenario { functions: &["txn"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Lists::new(LIST_APPEND.name, Storage::Whole, shape)),
        promised: promised::TRANSACTIONS,
        tables: TableKind::Plain { carries_keys: false },
        actions: &["ConditionCheckItem"],
        cost,
        contribution: Contribution { ok: 0.6, contended: 0.04 },
        footprint: Footprint { disk_bytes: 490, memory_bytes: 1_400, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 11,
            statement: "transactions are serializable, and retries with the same ClientRequestToken are idempotent",
            source: Audited::TRANSACTIONS,
            causes: &[Cause::Isolation, Cause::Tokens],
        }),
    }),
    external: Some(External {
        position: 5,
        object: Object::Transactions { lists: true },
        needs: &["txn"],
        promises: External::ISOLATION,
        generator: |shape| Box::new(TransactionGenerator::new(shape, true)),
    }),
};

pub(crate) static RING: Descriptor = Descriptor {
    name: "ring",
    about: "List-append transactions on a few hot items: each item keeps only the length and the last elements of its list",
    stores: &["leader"],
    model: "list-append",
    promises: ISOLATION,
    needs: table_and!["GetItem", "UpdateItem", "TransactWriteItems", "TransactGetItems"],
    lags: false,
    scenario: Scenario { functions: &["txn"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Lists::new(RING.name, Storage::End, shape)),
        promised: promised::TRANSACTIONS,
        tables: TableKind::Plain { carries_keys: false },
        actions: &["ConditionCheckItem"],
        cost,
        contribution: Contribution { ok: 0.6, contended: 0.04 },
        footprint: Footprint { disk_bytes: 510, memory_bytes: 2_400, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 12,
            statement: "transactions are serializable under heavy contention",
            source: Audited::TRANSACTIONS,
            causes: &[Cause::Isolation],
        }),
    }),
    external: None,
};

fn cost(load: &Load) -> Cost {
    let lists = 8.0 + 8.0 * load.keys.max(4.0);
    let all_lists = lists * load.epochs(Life::of_keys(lists as usize));
    Cost::new(spending(1.12, 1.8, 0.2, 1.9), all_lists, load.final_read(0.05, 2.0))
}

/// The `via` of a transaction that is sent twice concurrently.
const AT_ONCE: &str = "at-once";
/// Sent again after the first response.
const AGAIN: &str = "again";
/// Sent again after [`PAUSE`].
const LATER: &str = "later";

/// Sent with the token of another transaction.
const USED_TOKEN: &str = "used-token";

const PAUSE: Duration = Duration::from_secs(3);

/// The nodes that a late retry tries: if the leader has changed, one is probably down.
const RESENDS: usize = 3;

/// Asks for the list as it is after an append.
const RETURNED: Option<&str> = Some("UPDATED_NEW");

/// The error for a different transaction with a used token.
const MISMATCH: &str = "IdempotentParameterMismatchException";

pub(crate) struct Lists {
    name: &'static str,
    kept: Storage,
    table: Table,
    tokens: RequestTokens,
    /// Whether UpdateItem returns the updated list.
    returns_lists: bool,
}

/// An append to one list: an UpdateItem, or a part of a transaction.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Append<'a> {
    table_name: &'a str,
    key: ItemKey<'a>,
    update_expression: &'static str,
    expression_attribute_values: Pairs<'a, Operand<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    return_values: Option<&'static str>,
}

request!(Append as UpdateItem, Write, WriteOutput);

#[derive(Serialize)]
enum Part<'a> {
    Update(Append<'a>),
    ConditionCheck(Unchanged<'a>),
}

/// The condition that a list is still as it was.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Unchanged<'a> {
    table_name: &'a str,
    key: ItemKey<'a>,
    condition_expression: &'static str,
    expression_attribute_values: Pairs<'a, Operand<'a>>,
}

/// What a transaction does to a list.
struct ListStep {
    list: Value,
    /// The partition key of its item.
    partition: String,
    work: Action,
}

impl Lists {
    fn new(name: &'static str, kept: Storage, shape: &Shape) -> Self {
        let layout = if kept == Storage::Whole { Layout::List } else { Layout::Ring };
        let table = shape.tables.table(name, false, Some(layout));
        Self { name, kept, tokens: RequestTokens::new(&table), table, returns_lists: false }
    }

    /// The steps of a transaction, one per list.
    fn steps(&self, op: &Invocation) -> Vec<ListStep> {
        let steps = op.value.as_array().map(Vec::as_slice).unwrap_or_default();
        let mut found: Vec<ListStep> = Vec::with_capacity(steps.len());
        for step in steps {
            let list = step[1].clone();
            // An append that also reads its list has two steps.
            if found.iter().all(|other| other.list != list) {
                let partition = self.table.partition(&format!("l{list}")).into_owned();
                found.push(ListStep { list, partition, work: Action::of(step) });
            }
        }
        found
    }

    async fn read(&self, client: &Client, node: usize, steps: &[ListStep]) -> Answer<Value> {
        if let [step] = steps {
            let request = self.table.get(self.table.only(&step.partition), true);
            return client.send(node, &request).await.map(|got| json!([self.shown(step, got.item.as_ref())]));
        }
        let gets: Vec<_> = steps.iter().map(|step| self.get(step)).collect();
        let answer = client.send(node, &TransactGetItems { transact_items: &gets }).await;
        if matches!(&answer.outcome, Outcome::Ok(read) if read.responses.len() != steps.len()) {
            return Outcome::garbled(true, "TransactGetItems did not return one response per item").into();
        }
        answer.map(|read: TransactGetOutput| {
            steps.iter().zip(&read.responses).map(|(step, got)| self.shown(step, got.item.as_ref())).collect()
        })
    }

    fn get<'a>(&'a self, step: &'a ListStep) -> TransactGetItem<'a, ItemKey<'a>> {
        TransactGetItem::new(self.table.name(), self.table.only(&step.partition))
    }

    /// The read step for the list in this item.
    fn shown(&self, step: &ListStep, item: Option<&Item>) -> Value {
        json!(["r", step.list, self.kept.shown(item)])
    }

    async fn append_to_one(
        &self,
        client: &Client,
        node: usize,
        step: &ListStep,
        element: i64,
    ) -> Answer<Value> {
        let values = step.work.values(self.kept);
        let request = self.append(step, &values, RETURNED);
        let answer = client.send(node, &request).await;
        if self.returns_lists && matches!(&answer.outcome, Outcome::Ok(WriteOutput { attributes: None })) {
            return Outcome::garbled(false, "UpdateItem did not return the updated list").into();
        }
        answer.map(|written: WriteOutput| {
            let append = json!(["append", step.list, element]);
            match written.attributes.filter(|_| self.returns_lists) {
                Some(item) => json!([append, self.shown(step, Some(&item))]),
                None => json!([append]),
            }
        })
    }

    fn append<'a>(
        &'a self,
        step: &'a ListStep,
        values: &'a [(&'a str, Operand<'a>)],
        return_values: Option<&'static str>,
    ) -> Append<'a> {
        Append {
            table_name: self.table.name(),
            key: self.table.only(&step.partition),
            update_expression: self.kept.append(),
            expression_attribute_values: Pairs(values),
            return_values,
        }
    }

    fn part<'a>(&'a self, step: &'a ListStep, values: &'a [(&'a str, Operand<'a>)]) -> Part<'a> {
        match step.work {
            Action::Append(_) => Part::Update(self.append(step, values, None)),
            _ => Part::ConditionCheck(Unchanged {
                table_name: self.table.name(),
                key: self.table.only(&step.partition),
                condition_expression: step.work.condition(),
                expression_attribute_values: Pairs(values),
            }),
        }
    }

    /// Appends to several lists; `via` says whether, and how, the request is sent a second time.
    async fn append_to_all(
        &self,
        client: &Client,
        node: usize,
        steps: &[ListStep],
        op: &Invocation,
        token: &str,
    ) -> Answer<Value> {
        let values: Vec<_> = steps.iter().map(|step| step.work.values(self.kept)).collect();
        let parts: Vec<_> = steps.iter().zip(&values).map(|(step, values)| self.part(step, values)).collect();
        let request = TransactWriteItems { transact_items: &parts, client_request_token: token };
        let first = client.send(node, &request);
        let answer = match op.via.as_deref() {
            Some(AT_ONCE) => {
                let (one, other) = futures_util::future::join(first, client.send(node + 1, &request)).await;
                of_both(one, other)
            }
            Some(AGAIN) => of_both(first.await, client.send(node + 1, &request).await),
            Some(LATER) => {
                let mut answer = first.await;
                tokio::time::sleep(PAUSE).await;
                for other in 1..=RESENDS {
                    let again = client.send(node + other, &request).await;
                    let is_turned_away = matches!(again.outcome, Outcome::Fail(_));
                    answer = of_both(answer, again);
                    if !is_turned_away {
                        break;
                    }
                }
                answer
            }
            _ => first.await,
        };
        answer.map(|_| op.value.clone())
    }

    /// Sends another transaction with a used token. Without a token it sends nothing.
    async fn use_again(
        &self,
        client: &Client,
        node: usize,
        op: &Invocation,
        token: Option<&String>,
    ) -> Completion {
        let not_applied = |why| Outcome::Fail(Failure::new(why, ""));
        let mut answer = match token {
            Some(token) => self.append_to_all(client, node + 1, &self.steps(op), op, token).await,
            None => not_applied("unsent").into(),
        };
        // This rejection is expected, so it must not count as a missing feature.
        if matches!(&answer.outcome, Outcome::Fail(failure) if failure.error == MISMATCH) {
            answer.outcome = not_applied(USED_TOKEN);
        }
        answer.completion(op)
    }
}

/// The response that decides the outcome of two requests with one token.
fn of_both<T>(one: Answer<T>, other: Answer<T>) -> Answer<T> {
    if retry_decides(one.outcome.kind(), other.outcome.kind()) { other } else { one }
}

#[async_trait]
impl Workload for Lists {
    fn table(&self) -> &Table {
        &self.table
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.table.create(client).await?;
        let partition = self.table.partition("probe").into_owned();
        let step = ListStep { list: Value::Null, partition, work: Action::Append(1) };
        let retrier = Retrier::new(client, self.name);
        retrier.ask(&TransactGetItems { transact_items: &[self.get(&step)] }).await?;
        let values = step.work.values(self.kept);
        let token = self.tokens.next();
        let updates = [Part::Update(self.append(&step, &values, None))];
        retrier.ask(&TransactWriteItems { transact_items: &updates, client_request_token: &token }).await?;
        let written = retrier.ask(&self.append(&step, &values, RETURNED)).await?;
        self.returns_lists = written.attributes.is_some_and(|item| self.kept.is_in(&item));
        Ok(())
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        Box::new(AppendGenerator::new(shape, self.kept, self.returns_lists))
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let steps = self.steps(op);
        let answer = match steps.as_slice() {
            [step @ ListStep { work: Action::Append(element), .. }] => {
                self.append_to_one(client, node, step, *element).await
            }
            all if all.iter().any(|step| matches!(step.work, Action::Append(_))) => {
                let token = self.tokens.next();
                let answer = self.append_to_all(client, node, &steps, op, &token).await;
                let committed = matches!(answer.outcome, Outcome::Ok(_));
                let mut completion = answer.completion(op);
                for other in &op.with {
                    let ended = self.use_again(client, node, other, committed.then_some(&token)).await;
                    completion.with.push(ended);
                }
                return completion;
            }
            all => self.read(client, node, all).await,
        };
        answer.completion(op)
    }
}
