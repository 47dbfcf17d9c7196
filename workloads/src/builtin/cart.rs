//! The workload `cart`: the shopping cart of the Dynamo paper, one item per cart.
//!
//! To `add` or `remove` an element, a client reads all siblings, merges them by union, and writes the result in the context
//! of that read, so that it replaces only what it read. An added element is thus never lost. A removed one may return with
//! a sibling that still has it, which the paper allows.
//!
//! If the read fails, nothing was written; otherwise the outcome is that of the write. A write without a context would
//! replace unread versions, so the set-up rejects a server that keeps none.

use std::collections::BTreeSet;

use serde::Serialize;

use crate::descriptor::prelude::*;
use crate::descriptor::promised::{CONVERGES, EVENTUAL_READS, NO_HINT, NO_REPAIR, Row, When};
use crate::dynamodb::request::GetOutput;
use crate::dynamodb::{Ask, Numbers};
use crate::generator::{ElementsGenerator, Share, Through};
use crate::operations::replicas;
use growler_checker::history::REPLICA_READ;

pub(crate) static CART: Descriptor = Descriptor {
    name: "cart",
    about: "Shopping carts: read with all siblings, merged by union, written back in the context of the read",
    stores: &["quorum"],
    model: "cart",
    promises: &["eventual"],
    needs: table_and!["GetItem", "PutItem"],
    lags: false,
    scenario: Scenario {
        functions: &["add", "remove", "read", REPLICA_READ],
        races: true,
        checks: model_checks,
    },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Carts::new(shape)),
        promised: &[NO_SIBLINGS, NO_REPAIR, NO_HINT, CONVERGES, EVENTUAL_READS],
        tables: TableKind::Plain { carries_keys: false },
        actions: &[],
        cost: |load| Cost::new(spending(1.65, 0.65, 0.0, 0.5), load.pool(80.0), load.final_read(1.0, 0.5)),
        contribution: Contribution { ok: 1.0, contended: 0.1 },
        footprint: Footprint { disk_bytes: 410, memory_bytes: 1_500, has_checks_across_keys: false },
        audit: None,
    }),
    external: None,
};

const NO_SIBLINGS: Row = promised::quorum(
    &[When::Set("resolve", "lww")],
    None,
    "a cart merges siblings, but last-writer-wins has none and drops one of two concurrent adds by design",
);

/// More additions than removals: a cart that is empty shows nothing.
const SHARE: Share = Share { reads: 35, removes: 15 };

/// Operations on a cart at most: every write carries all of it.
const LIFE: u64 = 80;

const SIBLINGS: Ask<'static> = Ask { r: None, w: None, context: None, siblings: true, local: false };

pub(crate) struct Carts {
    table: Table,
}

#[derive(Serialize)]
struct Cart<'a> {
    #[serde(flatten)]
    key: ItemKey<'a>,
    v: Numbers<'a>,
}

impl Carts {
    pub(crate) fn new(shape: &Shape) -> Self {
        Self { table: shape.tables.table(CART.name, false, Some(Layout::Cart)) }
    }

    async fn get(&self, client: &Client, node: usize, cart: &str, ask: &Ask<'_>) -> Answer<GetOutput> {
        let partition = self.table.partition(cart);
        client.ask(node, &self.table.get(self.table.only(&partition), false), ask).await
    }

    async fn read(&self, client: &Client, node: usize, cart: &str, op: &Invocation) -> Completion {
        let local = op.f == REPLICA_READ;
        let answer = self.get(client, node, cart, if local { &replicas::LOCAL } else { &SIBLINGS }).await;
        let no_replica = local && replicas::is_no_replica(&answer);
        replicas::completion(op, no_replica, answer.map(|got| recorded(&got)))
    }

    /// Reads, changes what was read, and writes it back.
    async fn change(&self, client: &Client, node: usize, cart: &str, op: &Invocation) -> Completion {
        let read = self.get(client, node, cart, &SIBLINGS).await;
        let got = match read.outcome.into_result() {
            Ok(got) => got,
            Err(failure) => return not_written(op, failure, read.partition),
        };
        let versioning = read.versioning.unwrap_or_default();
        let Some(token) = versioning.token else {
            let failure = Failure::new("no-context", "the response to the read has no causal context");
            return not_written(op, failure, read.partition);
        };
        let mut elements: BTreeSet<i64> = merged(&got).iter().filter_map(Value::as_i64).collect();
        match op.value.as_i64() {
            Some(element) if op.f == "add" => drop(elements.insert(element)),
            Some(element) => drop(elements.remove(&element)),
            None => {}
        }
        let elements: Vec<i64> = elements.into_iter().collect();
        let partition = self.table.partition(cart);
        let request = self.table.put(Cart { key: self.table.only(&partition), v: Numbers(&elements) });
        let ask = Ask { context: Some(&token), ..Ask::default() };
        let answer = client.ask(node, &request, &ask).await.map(|_| op.value.clone());
        Completion { sent: versioning.clock, ..answer.completion(op) }
    }
}

/// The completion of a change of which only the read was sent.
fn not_written(op: &Invocation, failure: Failure, partition: Option<String>) -> Completion {
    Answer { outcome: Outcome::Fail(failure), partition, versioning: None }.completion(op)
}

/// What a cart holds, as the history has it; null where there is none.
fn recorded(got: &GetOutput) -> Value {
    let is_there = got.item.is_some() || got.siblings.iter().flatten().any(|sibling| sibling.item.is_some());
    if is_there { Value::Array(merged(got)) } else { Value::Null }
}

/// The distinct elements of all siblings, sorted. Values that no client wrote stay visible.
fn merged(got: &GetOutput) -> Vec<Value> {
    let versions: Vec<&Item> = match &got.siblings {
        Some(siblings) => siblings.iter().filter_map(|sibling| sibling.item.as_ref()).collect(),
        None => got.item.iter().collect(),
    };
    let mut elements: Vec<Value> = Vec::new();
    for item in versions {
        match item.recorded("v") {
            Value::Array(list) => elements.extend(list),
            odd => elements.push(odd),
        }
    }
    elements.sort_by_cached_key(|element| (element.as_i64(), element.to_string()));
    elements.dedup();
    elements
}

#[async_trait]
impl Workload for Carts {
    fn table(&self) -> &Table {
        &self.table
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.table.create(client).await?;
        if replicas::probe(client, CART.name, &self.table).await? == Through::Replicas {
            return Ok(());
        }
        let why = "it keeps no versions, so one of two concurrent adds would legitimately be lost";
        Err(SetUpError::unsupported(client, CART.name, why))
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        Box::new(ElementsGenerator::new(shape, SHARE, LIFE, false, Through::Replicas))
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let cart = op.key_text();
        match op.f.as_str() {
            "read" | REPLICA_READ => self.read(client, node, &cart, op).await,
            _ => self.change(client, node, &cart, op).await,
        }
    }

    fn services(&self) -> &'static [Service] {
        &[Service::Write, Service::EventualRead]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dynamodb::Text;
    use serde_json::json;

    fn got(body: Value) -> GetOutput {
        serde_json::from_value(body).unwrap()
    }

    fn cart(elements: &[i64]) -> Value {
        serde_json::to_value(Cart { key: ItemKey { pk: Text("c"), sk: None }, v: Numbers(elements) }).unwrap()
    }

    #[test]
    fn siblings_are_merged_by_union_and_tombstones_count_for_nothing() {
        let sibling = |item: Value| json!({"Item": item, "Version": "n1/1:1", "Timestamp": [1, "n1"]});
        let siblings = [cart(&[1, 12]), Value::Null, cart(&[12, 3])].map(sibling);
        let both = got(json!({"Item": cart(&[1, 12]), "Siblings": siblings}));
        assert_eq!(recorded(&both), json!([1, 3, 12]));
        let gone = got(json!({"Siblings": [sibling(Value::Null)]}));
        assert_eq!(recorded(&gone), Value::Null);
        assert_eq!(recorded(&got(json!({"Item": cart(&[])}))), json!([]));
        assert_eq!(recorded(&got(json!({}))), Value::Null);
    }

    #[test]
    fn what_nobody_wrote_is_shown() {
        let odd = got(json!({"Item": {"pk": {"S": "c"}, "v": {"BOOL": true}}}));
        assert!(recorded(&odd)[0].is_string());
    }
}
