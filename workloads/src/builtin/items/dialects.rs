//! Conditional writes without expressions: with the legacy parameter `Expected`, or in PartiQL.
//!
//! Servers often have separate code for these, with its own locking. Only the races of `upsert` use them.

use growler_checker::history::{CONDITION_FAILED, Key};
use growler_checker::verdict::features::TRIES;
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::{ItemOp, Items};
use crate::dynamodb::request::{WriteOutput, request};
use crate::dynamodb::{Answer, Client, Failure, Outcome};
use crate::generator::invocation;
use crate::set_up::error::rejects_shape;
use crate::set_up::features::{Feature, Omission};
use crate::workload::{Completion, Journal};

// The values of `via`.

/// PutItem with `Expected`.
const LEGACY_PUT: &str = "legacy-put";
/// UpdateItem with `AttributeUpdates` and `Expected`.
const LEGACY_UPDATE: &str = "legacy-update";
/// INSERT for an absent item, and UPDATE for an existing one.
const PARTIQL: &str = "partiql";

/// Each dialect with the feature that it needs.
pub(super) const DIALECTS: [(&str, Feature); 3] = [
    (LEGACY_PUT, Feature::LegacyPut),
    (LEGACY_UPDATE, Feature::LegacyUpdate),
    (PARTIQL, Feature::Call("ExecuteStatement")),
];

/// The pause before a probe is repeated after an error that may pass, such as throttling.
const RETRY_PAUSE: std::time::Duration = std::time::Duration::from_millis(500);

/// PartiQL's error for an INSERT of an existing item.
const DUPLICATE_ITEM: &str = "DuplicateItemException";

#[derive(Serialize)]
struct LegacyPut<'a>(&'a Value);
request!(LegacyPut as PutItem, Write, WriteOutput);

#[derive(Serialize)]
struct LegacyUpdate<'a>(&'a Value);
request!(LegacyUpdate as UpdateItem, Write, WriteOutput);

#[derive(Serialize)]
struct ExecuteStatement<'a>(&'a Value);
request!(ExecuteStatement, Write, WriteOutput);

pub(super) fn is_dialect(via: &str) -> bool {
    DIALECTS.iter().any(|(dialect, _)| *dialect == via)
}

/// A write of a whole item, on the condition that `v` is `old`, or without `old` that there is no item.
struct ConditionalWrite<'a> {
    table: &'a str,
    key: Map<String, Value>,
    attributes: Map<String, Value>,
    old: Option<Value>,
}

impl ConditionalWrite<'_> {
    fn item(&self) -> Map<String, Value> {
        self.key.clone().into_iter().chain(self.attributes.clone()).collect()
    }

    fn expected(&self) -> Value {
        json!({"v": self.old.as_ref().map_or(json!({"Exists": false}), |old| json!({"Value": old}))})
    }

    fn legacy_put(&self) -> Value {
        json!({"TableName": self.table, "Item": self.item(), "Expected": self.expected()})
    }

    fn legacy_update(&self) -> Value {
        let action =
            |(name, value): (&String, &Value)| (name.clone(), json!({"Action": "PUT", "Value": value}));
        let updates: Map<_, _> = self.attributes.iter().map(action).collect();
        json!({"TableName": self.table, "Key": self.key, "AttributeUpdates": updates, "Expected": self.expected()})
    }

    fn statement(&self) -> Value {
        let table = self.table;
        let Some(old) = &self.old else {
            let item = self.item();
            let members = Vec::from_iter(item.keys().map(|name| format!("'{name}': ?"))).join(", ");
            let statement = format!("INSERT INTO \"{table}\" VALUE {{{members}}}");
            return json!({"Statement": statement, "Parameters": Vec::from_iter(item.values())});
        };

        let sets = Vec::from_iter(self.attributes.keys().map(|name| format!("SET {name} = ?"))).join(" ");
        let statement = format!("UPDATE \"{table}\" {sets} WHERE pk = ? AND sk = ? AND v = ?");
        let parameters = self.attributes.values().chain([&self.key["pk"], &self.key["sk"], old]);
        json!({"Statement": statement, "Parameters": Vec::from_iter(parameters)})
    }
}

impl Items {
    /// Sends a `cas` that writes a value.
    pub(super) async fn write_in_dialect(
        &self,
        client: &Client,
        node: usize,
        step: &ItemOp<'_>,
    ) -> Completion {
        let op = step.op;
        let key = [("pk", &step.partition), ("sk", &step.sort)];
        let write = ConditionalWrite {
            table: self.table.name(),
            key: key.into_iter().map(|(name, text)| (name.to_owned(), json!({"S": text}))).collect(),
            attributes: self.mix.layout.attributes(&step.sort, op.value[1].as_i64().unwrap_or_default()),
            old: op.value[0].as_i64().map(|old| json!({"N": old.to_string()})),
        };

        let mut answer: Answer<WriteOutput> = match op.via.as_deref() {
            Some(LEGACY_PUT) => client.send(node, &LegacyPut(&write.legacy_put())).await,
            Some(LEGACY_UPDATE) => client.send(node, &LegacyUpdate(&write.legacy_update())).await,
            _ => client.send(node, &ExecuteStatement(&write.statement())).await,
        };
        if matches!(&answer.outcome, Outcome::Fail(failure) if failure.error == DUPLICATE_ITEM) {
            answer.outcome = Outcome::Fail(Failure::new(CONDITION_FAILED, ""));
        }
        answer.map(|_| op.value.clone()).completion(op)
    }

    /// Finds the dialects that the server offers. No failure ends the set-up, not even a denial of access: the workload needs
    /// none of them.
    pub(super) async fn probe_dialects(&mut self, client: &Client, journal: &dyn Journal) {
        for (via, feature) in self.optional_ways() {
            let mut failure = None;
            for attempt in 0..TRIES {
                failure = self
                    .try_dialect(client, journal, via, format!("probe-{via}-{attempt}").into())
                    .await
                    .err();
                match &failure {
                    None => break,
                    Some(failure) if rejects_shape(failure) => (),
                    Some(_) => tokio::time::sleep(RETRY_PAUSE).await,
                }
            }

            let omit = |failure: Failure| {
                let why = failure.to_string();
                if rejects_shape(&failure) { Omission::Missing(why) } else { Omission::Failed(why) }
            };
            self.features.record_omission(feature, failure.map(omit));
        }
    }

    /// Sends a true and a false condition, on an absent item and on an existing one. The checks decide whether the results are right.
    async fn try_dialect(
        &self,
        client: &Client,
        journal: &dyn Journal,
        via: &str,
        key: Key,
    ) -> Result<(), Failure> {
        for change in [json!([null, 1]), json!([null, 2]), json!([1, 3]), json!([1, 4])] {
            self.attempt(client, journal, &invocation("cas", change).on(key.clone()).by(via)).await?;
        }
        Ok(())
    }
}
