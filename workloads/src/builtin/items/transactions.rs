//! The workloads `rw-register` and `long-fork`: transactions over registers.
//!
//! Elle orders a register's versions by what each writer had read. So a transaction of `rw-register` writes on the
//! condition that its items have the values last seen, and a single PutItem returns what it replaced. Some transactions
//! check one item and write another, so that write skew can show. A transactional read is one transaction; in a batch or a
//! page, each item is its own.
//!
//! An operation is translated into those of [`Items`], and their completions back.

use growler_checker::history::EventType;
use serde_json::json;

use super::{BATCH, CHECK, GET, Items, Mix, PUT, Pattern, QUERY, TXN, races};
use crate::descriptor::prelude::*;
use crate::generator::{TransactionGenerator, invocation, together};
use crate::set_up::features::FeatureSupport;
use crate::workload::Unrecorded;

pub(crate) static RW_REGISTER: Descriptor = Descriptor {
    name: "rw-register",
    about: "Transactions of conditional puts and ConditionChecks, beside every kind of read",
    stores: &["leader"],
    model: "rw-register",
    promises: promised::ISOLATION,
    needs: table_and!["PutItem", "GetItem", "TransactWriteItems", "TransactGetItems"],
    lags: false,
    scenario: Scenario { functions: &["txn"], races: true, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Transactions(Items::new(&RW_REGISTER, &RW_MIX, shape).with_races(shape))),
        promised: promised::TRANSACTIONS,
        tables: TableKind::Plain { carries_keys: false },
        actions: &[
            "BatchGetItem",
            "ConditionCheckItem",
            "PartiQLInsert",
            "PartiQLUpdate",
            "Query",
            "UpdateItem",
        ],
        cost: |load| {
            Cost::new(
                spending(1.17, 2.0, 0.5, 1.8),
                RW_MIX.items_in(load) + 2.0 * races::count(load.operations),
                load.final_read(0.17, 2.0),
            )
        },
        contribution: Contribution { ok: 1.1, contended: 0.01 },
        footprint: Footprint { disk_bytes: 410, memory_bytes: 1_400, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 14,
            statement: "a transaction's conditions are true when it commits",
            source: Audited::TRANSACTIONS,
            causes: &[Cause::TransactionConditions],
        }),
    }),
    external: Some(External {
        position: 6,
        object: Object::Transactions { lists: false },
        needs: &["txn"],
        promises: External::ISOLATION,
        generator: |shape| Box::new(TransactionGenerator::new(shape, false)),
    }),
};

pub(super) static RW_MIX: Mix = Mix {
    pattern: Pattern::Versions,
    groups: 8,
    items: 6,
    writes: &[(PUT, 1), (TXN, 4)],
    reads: &[(GET, 1), (TXN, 3), (QUERY, 1), (BATCH, 1)],
    ..Mix::DEFAULT
};

pub(crate) static LONG_FORK: Descriptor = Descriptor {
    name: "long-fork",
    about: "Transactional reads of items that are written once: all must see the writes in the same order",
    stores: &["leader"],
    model: "rw-register",
    promises: promised::ISOLATION,
    needs: table_and!["PutItem", "TransactGetItems"],
    lags: false,
    scenario: Scenario { functions: &["txn"], races: false, checks: model_checks },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Transactions(Items::new(&LONG_FORK, &FORK_MIX, shape))),
        promised: promised::TRANSACTIONS,
        tables: TableKind::Plain { carries_keys: false },
        actions: &[],
        cost: |load| {
            Cost::new(spending(1.0, 0.63, 0.0, 9.0), load.operations / 2.0, load.final_read(0.04, 2.0))
        },
        contribution: Contribution { ok: 0.8, contended: 0.0 },
        footprint: Footprint { disk_bytes: 460, memory_bytes: 1_400, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 13,
            statement: "all transactional reads see writes in the same order",
            source: Audited::TRANSACTIONS,
            causes: &[Cause::Isolation],
        }),
    }),
    external: None,
};

static FORK_MIX: Mix = Mix {
    pattern: Pattern::Forks,
    groups: 0,
    items: 0,
    writes: &[(PUT, 1)],
    reads: &[(TXN, 1)],
    ..Mix::DEFAULT
};

struct Transactions(Items);

/// The function, key and value of a step.
fn parts(step: &Value) -> (&str, &str, &Value) {
    let text = |index: usize| step[index].as_str().unwrap_or_default();
    (text(0), text(1), &step[2])
}

/// The item operations of a transaction. One that writes has the old and the new value of each item.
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
        Invocation { key: Some((*key).into()), via: op.via.clone(), ..on_item }
    };
    let reads: Vec<_> = steps.iter().filter(|(act, ..)| *act == "r").map(of).collect();
    // A blind write has no read step.
    if reads.is_empty() { steps.iter().map(of).collect() } else { reads }
}

/// The completion of a transaction, from those of its item operations.
fn completed(op: &Invocation, mut first: Completion) -> Completion {
    let others = std::mem::take(&mut first.with);
    let shown = |index: usize, old: &Value| match (first.kind, index.checked_sub(1)) {
        (EventType::Ok, None) if op.via.as_deref() == Some(PUT) => first.observed.clone(),
        (EventType::Ok, None) => Some(first.value.clone()),
        (EventType::Ok, Some(index)) => others.get(index).map(|other| other.value.clone()),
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
    fn table(&self) -> &Table {
        &self.0.table
    }

    async fn probe(&mut self, client: &Client, _journal: &dyn Journal) -> Result<Vec<Note>, SetUpError> {
        // These probes are no operations of the history: they are about single items that no transaction touches.
        self.0.probe(client, &Unrecorded).await
    }

    fn feature_support(&self) -> FeatureSupport {
        self.0.feature_support()
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        self.0.generator(shape)
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        // Items that are read in one request, but not atomically, are separate transactions.
        let all: Vec<_> = std::iter::once(op).chain(&op.with).flat_map(operations).collect();
        let first = self.0.invoke(client, node, &together(all)).await;
        if op.via.as_deref() == Some(TXN) {
            return completed(op, first);
        }
        let mut others = first.with.clone().into_iter();
        let others: Vec<_> = op.with.iter().filter_map(|op| Some(completed(op, others.next()?))).collect();
        Completion { with: others, ..completed(op, Completion { with: Vec::new(), ..first }) }
    }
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
