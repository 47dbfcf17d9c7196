//! The workload `restore`: writes and transactions on an indexed table, which is backed up and restored meanwhile.
//!
//! [`generator`] decides what is restored when, and [`restoration`] carries out one restore.

mod generator;
mod restoration;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use growler_checker::dynamodb::restore::{self as history, Request};
use growler_checker::history::{EventType, TRANSACTION};
use serde_json::json;

use crate::descriptor::prelude::*;
use crate::dynamodb::request::backup::{CreateBackup, RecoverySpecification, UpdateContinuousBackups};
use crate::dynamodb::request::{DeleteItem, Expressions, TransactWriteItems};
use crate::generator::invocation;
use crate::operations::request_tokens::RequestTokens;
use crate::set_up::error::rejects_shape;
use crate::set_up::features::{Feature, FeatureSupport, Features, rejection};
use crate::tables::{Copies, IndexedBy, enable_recovery};
use generator::RestoreGenerator;
use restoration::{Restoration, scan};

pub(crate) static RESTORE: Descriptor = Descriptor {
    name: "restore",
    about: "Writes and transactions on an indexed table, restored from backups and to past times meanwhile",
    stores: &["leader"],
    model: "restore",
    promises: &["dynamodb-region"],
    needs: table_and![
        "PutItem",
        "DeleteItem",
        "Scan",
        "CreateBackup",
        "DescribeBackup",
        "DeleteBackup",
        "RestoreTableFromBackup",
        "UpdateContinuousBackups",
        "RestoreTableToPointInTime"
    ],
    lags: false,
    scenario: Scenario {
        functions: &["write", history::BACKUP, history::RESTORE],
        races: false,
        checks: model_checks,
    },
    dynamodb: Some(DynamoDb {
        create: |shape| Box::new(Restores::new(shape)),
        promised: &[
            promised::leader(
                "dynamodb-region",
                "a restore holds each item as it was at the requested time, within the tolerance",
            ),
            promised::ONE_REGION,
        ],
        tables: TableKind::Restored,
        // AWS fills a restored table with the caller's permissions, so some of these have no request.
        actions: &["BatchWriteItem", "DescribeContinuousBackups", "ListBackups", "Query", "UpdateItem"],
        cost: |load| Cost::new(spending(1.0, 4.5, 0.0, 0.0), load.pool(12.0), spending(0.0, 0.0, 0.0, 0.5)),
        contribution: Contribution { ok: 0.9, contended: 0.0 },
        // As measured for `index`.
        footprint: Footprint { disk_bytes: 310, memory_bytes: 2_100, has_checks_across_keys: false },
        audit: Some(Audited {
            position: 20,
            statement: "a restored table and its indexes hold each item as it was around the requested time",
            source: "API Reference, CreateBackup and RestoreTableToPointInTime",
            causes: &[Cause::Restores],
        }),
    }),
    external: None,
};

/// Its partition key changes with the value, so most writes move the item's entry.
const INDEX: IndexedBy = IndexedBy { name: "by-group", partition_key: "g", sort_key: "pk" };
const GROUPS: i64 = 8;
const TRANSACTIONS: Feature = Feature::Call("TransactWriteItems");

pub(crate) struct Restores {
    shape: Shape,
    table: Table,
    tokens: RequestTokens,
    features: Features,
    copies: Copies,
    /// Makes the name of each restored table unique.
    attempts: AtomicU64,
    has_recovery: AtomicBool,
}

impl Restores {
    pub(crate) fn new(shape: &Shape) -> Self {
        let mut table = shape.tables.table(RESTORE.name, false, None);
        table.set_indexes(&[INDEX]);
        Self {
            shape: shape.clone(),
            tokens: RequestTokens::new(&table),
            table,
            features: Features::default(),
            copies: Copies::default(),
            attempts: AtomicU64::new(0),
            has_recovery: AtomicBool::new(false),
        }
    }

    fn recovery(&self, point_in_time_recovery_enabled: bool) -> UpdateContinuousBackups<'_> {
        UpdateContinuousBackups {
            table_name: self.table.name(),
            point_in_time_recovery_specification: RecoverySpecification { point_in_time_recovery_enabled },
        }
    }

    fn backup_name(&self, id: u64) -> String {
        format!("{}-b{id}", self.table.name())
    }

    async fn write(&self, client: &Client, node: usize, key: &str, value: &Value) -> Answer<()> {
        if let Some(item) = item(key, value) {
            return client.send(node, &self.table.put(item)).await.map(drop);
        }
        let (table_name, key) = (self.table.name(), self.table.only(key));
        let request =
            DeleteItem { table_name, key, expressions: Expressions::default(), return_values: None };
        client.send(node, &request).await.map(drop)
    }

    /// `steps` are `["w", key, value]`.
    async fn transact(&self, client: &Client, node: usize, steps: &Value) -> Answer<()> {
        let part = |step: &Value| {
            let (table, key) = (self.table.name(), step[1].as_str().unwrap_or_default());
            match item(key, &step[2]) {
                Some(item) => json!({"Put": {"TableName": table, "Item": item}}),
                None => json!({"Delete": {"TableName": table, "Key": self.table.only(key)}}),
            }
        };
        let parts: Vec<_> = steps.as_array().into_iter().flatten().map(part).collect();
        let request =
            TransactWriteItems { transact_items: &parts, client_request_token: &self.tokens.next() };
        client.send(node, &request).await.map(drop)
    }

    async fn back_up(&self, client: &Client, node: usize, id: u64) -> Answer<()> {
        let name = self.backup_name(id);
        // Before it is sent: an interruption drops this future in the middle.
        self.copies.note_backup(&name, None);
        let answer =
            client.send(node, &CreateBackup { table_name: self.table.name(), backup_name: &name }).await;
        match &answer.outcome {
            Outcome::Ok(backup) => self.copies.note_backup(&name, Some(&backup.backup_details.backup_arn)),
            Outcome::Fail(_) => self.copies.forget_backup(&name),
            Outcome::Info(_) => {}
        }
        answer.map(drop)
    }

    /// Tries a transaction, and returns the server's rejection if it has none.
    async fn probe_transactions(
        &self,
        client: &Client,
        journal: &dyn Journal,
    ) -> Result<Option<String>, SetUpError> {
        let (retrier, mut value) = (Retrier::new(client, RESTORE.name), 0);
        loop {
            value += 1;
            let op = invocation(TRANSACTION, json!([["w", "probe-1", value], ["w", "probe-2", value]]));
            journal.begin(&op);
            let completion = self.invoke(client, client.home(), &op).await;
            journal.end(&completion);
            if completion.kind == EventType::Ok {
                return Ok(None);
            }
            let failure = Failure::read_back(&completion.error.unwrap_or_default());
            if retrier.should_repeat(&failure).await {
                continue;
            }
            if rejects_shape(&failure) {
                return Ok(Some(failure.to_string()));
            }
            retrier.give_up_or_wait(client.home(), "TransactWriteItems", failure).await?;
        }
    }
}

/// The item that holds this value. None for a deletion.
fn item(key: &str, value: &Value) -> Option<Value> {
    let value = value.as_i64()?;
    Some(json!({"pk": {"S": key}, "v": {"N": value.to_string()}, "g": {"S": format!("g{}", value % GROUPS)}}))
}

#[async_trait]
impl Workload for Restores {
    fn table(&self) -> &Table {
        &self.table
    }

    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.table.create(client).await?;
        enable_recovery(client, RESTORE.name, &self.recovery(true)).await?;
        self.has_recovery.store(true, Ordering::Relaxed);
        let read = || scan(client, client.home(), self.table.name(), Some(INDEX.name));
        let rejected = rejection(client, RESTORE.name, Feature::IndexScan, read).await?;
        self.features.record(Feature::IndexScan, rejected);
        Ok(())
    }

    async fn probe(&mut self, client: &Client, journal: &dyn Journal) -> Result<Vec<Note>, SetUpError> {
        let rejected = self.probe_transactions(client, journal).await?;
        self.features.record(TRANSACTIONS, rejected);
        Ok(self.features.notes())
    }

    fn feature_support(&self) -> FeatureSupport {
        self.features.support()
    }

    fn generator(&self, shape: &Shape) -> Box<dyn Generator> {
        Box::new(RestoreGenerator::new(shape, self.features.has(TRANSACTIONS)))
    }

    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion {
        let answer = match (op.f.as_str(), Request::from_value(&op.value)) {
            (history::RESTORE, Some(request)) => {
                return Answer::from(Restoration::new(self, client, node).run(request.source).await)
                    .completion(op);
            }
            (history::BACKUP, _) => self.back_up(client, node, op.value.as_u64().unwrap_or_default()).await,
            (TRANSACTION, _) => self.transact(client, node, &op.value).await,
            _ => self.write(client, node, &op.key_text(), &op.value).await,
        };
        answer.map(|()| op.value.clone()).completion(op)
    }

    fn services(&self) -> &'static [Service] {
        &[Service::Write]
    }

    async fn tear_down(&self, client: &Client) -> Result<(), SetUpError> {
        let copies = self.copies.delete(client, RESTORE.name, self.table.name()).await;
        if self.has_recovery.swap(false, Ordering::Relaxed) {
            // Otherwise AWS keeps a backup of the deleted table for 35 days. It is free, so a failure here is harmless.
            client.send(client.home(), &self.recovery(false)).await;
        }
        copies.and(self.table.delete(client).await)
    }
}
