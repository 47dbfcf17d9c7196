//! The workloads `rw-register` and `long-fork`: transactions over registers.
//!
//! Elle orders the versions of a register by who had read what before writing. So each write of `rw-register` knows: a transaction changes items
//! on the condition that they are as they were seen last, and a single PutItem returns what it replaced. Some transactions only check
//! an item while they change another, so that write skew can show. Beside them everybody reads: at one moment, which is one
//! transaction, or by itself, in batches and in pages, where each item is one of its own.
//!
//! How items are asked is [`Items`]' matter: an operation here is translated into its operations, and the answers back.

use async_trait::async_trait;
use growler_checker::dynamodb::call::Schema;
use growler_checker::finding::Note;
use growler_checker::history::EventType;
use growler_checker::verdict::Check;
use serde_json::{Value, json};

use super::long_fork::ForkGenerator;
use super::probes::PROBE;
use super::versions::VersionsGenerator;
use super::{CHECK, Habits, Items, PUT, TXN, write};
use crate::dynamodb::Client;
use crate::generator::{invocation, together};
use crate::workload::{Completion, Description, Generator, Invocation, Journal, SetUpError, Shape, Workload};

/// Transactions over items.
pub(crate) struct Transactions(Items);

impl Transactions {
    pub(crate) fn new(habits: &'static Habits, shape: &Shape) -> Self {
        Self(Items::new(habits, shape))
    }
}

/// A step of a transaction.
fn parts(step: &Value) -> (&str, &str, &Value) {
    let text = |place: usize| step[place].as_str().unwrap_or_default();
    (text(0), text(1), &step[2])
}

/// The operations on items that a transaction is made of. One that writes has for each item what it was, and what it becomes.
fn operations(op: &Invocation) -> Vec<Invocation> {
    let steps: Vec<_> = op.value.as_array().into_iter().flatten().map(parts).collect();
    let writes = steps.iter().any(|(act, ..)| *act == "w");
    let of = |(_, key, old): &(&str, &str, &Value)| {
        let new = steps.iter().find(|(act, written, _)| *act == "w" && written == key);
        let on_item = match new {
            _ if !writes => invocation("read", Value::Null),
            Some((.., new)) if op.via.as_deref() == Some(PUT) => invocation("write", (*new).clone()),
            Some((.., new)) => invocation("cas", json!([old, new])),
            None => invocation(CHECK, (*old).clone()),
        };
        Invocation { key: Some((*key).into()), via: op.via.clone(), node: op.node, ..on_item }
    };
    let reads: Vec<_> = steps.iter().filter(|(act, ..)| *act == "r").map(of).collect();
    // A write that is told nothing.
    if reads.is_empty() { steps.iter().map(of).collect() } else { reads }
}

/// What a transaction came to, from what its operations did.
fn completed(op: &Invocation, mut first: Completion) -> Completion {
    let others = std::mem::take(&mut first.with);
    let shown = |place: usize, old: &Value| match (first.kind, place.checked_sub(1)) {
        (EventType::Ok, None) if op.via.as_deref() == Some(PUT) => first.observed.clone(),
        (EventType::Ok, None) => Some(first.value.clone()),
        (EventType::Ok, Some(place)) => others.get(place).map(|other| other.value.clone()),
        _ => Some(old.clone()),
    };
    let steps: Vec<_> = op.value.as_array().into_iter().flatten().collect();
    let writes = steps.iter().any(|step| step[0] == "w");
    let mut reads = 0;
    let mut value = Vec::with_capacity(steps.len());
    for step in steps {
        let (act, key, old) = parts(step);
        if act == "w" || (writes && op.via.as_deref() != Some(PUT)) {
            value.push(step.clone());
            continue;
        }
        value.push(json!(["r", key, shown(reads, old).unwrap_or_default()]));
        reads += 1;
    }
    Completion { value: Value::Array(value), observed: None, ..first }
}

#[async_trait]
impl Workload for Transactions {
    fn description(&self) -> &'static Description {
        self.0.description()
    }

    fn schema(&self) -> Option<Schema> {
        self.0.schema()
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.0.set_up(client).await
    }

    async fn probe_features(
        &mut self,
        client: &Client,
        _journal: &dyn Journal,
    ) -> Result<Vec<Note>, SetUpError> {
        // What is tried there are single items, and no transactions.
        let missing = self.0.probe_features(client, &Unrecorded).await?;
        // Now there is something that can be replaced.
        let put = Invocation { key: Some(PROBE.into()), ..write(PUT, 0.into()) };
        self.0.rejection(client, &Unrecorded, &put).await?;
        Ok(missing)
    }

    fn generator(&self) -> Box<dyn Generator> {
        let Habits { groups, items, .. } = *self.0.habits;
        if groups == 0 {
            return Box::new(ForkGenerator::new(self.0.shape.seed));
        }
        let tells = self.0.replaced.is_returned_by_put();
        Box::new(VersionsGenerator::new(groups, items, self.0.shape.seed, &self.0.offered, tells))
    }

    async fn invoke(&self, client: &Client, op: &Invocation) -> Completion {
        // Items that are read together, but not at one moment, are transactions of their own.
        let all: Vec<_> = std::iter::once(op).chain(&op.with).flat_map(operations).collect();
        let first = self.0.invoke(client, &together(all)).await;
        if op.via.as_deref() == Some(TXN) {
            return completed(op, first);
        }
        let mut others = first.with.clone().into_iter();
        let others: Vec<_> = op.with.iter().filter_map(|op| Some(completed(op, others.next()?))).collect();
        Completion { with: others, ..completed(op, Completion { with: Vec::new(), ..first }) }
    }

    fn checks(&self, promise: &str) -> Vec<Box<dyn Check>> {
        self.0.checks(promise)
    }

    fn functions(&self) -> Vec<&str> {
        vec!["txn"]
    }

    fn races(&self) -> bool {
        // Each item of a fork is written once.
        self.0.habits.groups > 0
    }

    async fn tear_down(&self, client: &Client) -> Result<(), SetUpError> {
        self.0.tear_down(client).await
    }
}

/// For what is no operation of the history: it is about items that no transaction touches.
struct Unrecorded;

impl Journal for Unrecorded {
    fn begin(&self, _: &Invocation) {}

    fn end(&self, _: &Completion) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ended(kind: EventType, value: Value, observed: Option<Value>, with: Vec<Completion>) -> Completion {
        let (error, partition, versioning, sent) = (None, None, None, None);
        Completion { kind, value, observed, error, partition, versioning, sent, with }
    }

    #[test]
    fn transactions_become_operations_on_items_and_their_answers_a_transaction() {
        let txn = |via: &str, value| Invocation { via: Some(via.into()), ..invocation("txn", value) };
        let write = txn(TXN, json!([["r", "g0/01", 4], ["w", "g0/01", 9], ["r", "g0/02", null]]));
        let on_items: Vec<_> =
            operations(&write).into_iter().map(|op| (op.f.to_string(), op.value)).collect();
        assert_eq!(on_items, [("cas".to_owned(), json!([4, 9])), (CHECK.to_owned(), json!(null))]);
        let ok = |value, observed| ended(EventType::Ok, value, observed, Vec::new());
        assert_eq!(completed(&write, ok(json!([4, 9]), None)).value, write.value);
        let read = txn(TXN, json!([["r", "g0/01", null], ["r", "g0/02", null]]));
        let answer = ended(EventType::Ok, json!(4), None, vec![ok(json!(5), None)]);
        assert_eq!(completed(&read, answer).value, json!([["r", "g0/01", 4], ["r", "g0/02", 5]]));
        let put = txn(PUT, json!([["r", "g0/01", null], ["w", "g0/01", 7]]));
        assert_eq!(
            completed(&put, ok(json!(7), Some(json!(4)))).value,
            json!([["r", "g0/01", 4], ["w", "g0/01", 7]])
        );
        let blind = txn(PUT, json!([["w", "g0/01", 7]]));
        assert_eq!(operations(&blind)[0].value, json!(7));
        assert_eq!(completed(&blind, ok(json!(7), None)).value, blind.value);
    }
}
