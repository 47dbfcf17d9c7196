//! The operations on backups, and point-in-time recovery.

mod overrides;

use serde::Deserialize;
use serde_json::{Value, json};

use self::overrides::Overrides;
use crate::api::api_error::{ApiError, invalid};
use crate::api::arn::{self, ArnError};
use crate::api::backend::Backend;
use crate::api::exception::Exception;
use crate::api::features::{Backup, BackupType, Backups, Features, Recovery, Source};
use crate::api::request::constraint::Constraints;
use crate::api::request::definition::{KeySchemaElement, ProjectionDefinition};
use crate::api::request::serialization::read;
use crate::api::request::unsupported::read_supported;
use crate::api::response::description::{Description, seconds};
use crate::api::response::reply::{Reply, reply, reply_member};
use crate::item::definition::TableDefinition;
use crate::item::{Billing, Index};

/// The longest retention, which is also the default.
const MAX_DAYS: i64 = 35;

/// The most backups in one response.
const MAX_LISTED: i64 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(crate) enum Operation {
    CreateBackup,
    DescribeBackup,
    DeleteBackup,
    ListBackups,
    RestoreTableFromBackup,
    UpdateContinuousBackups,
    DescribeContinuousBackups,
    RestoreTableToPointInTime,
}

/// The parameters of all of them. Restores also have [`Overrides`].
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Request {
    table_name: Option<String>,
    backup_name: Option<String>,
    backup_arn: Option<String>,
    limit: Option<i64>,
    exclusive_start_backup_arn: Option<String>,
    time_range_lower_bound: Option<f64>,
    time_range_upper_bound: Option<f64>,
    backup_type: Option<String>,
    point_in_time_recovery_specification: Option<Specification>,
    source_table_name: Option<String>,
    source_table_arn: Option<String>,
    target_table_name: Option<String>,
    restore_date_time: Option<f64>,
    use_latest_restorable_time: Option<bool>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename = "PointInTimeRecoverySpecification", rename_all = "PascalCase", default)]
struct Specification {
    point_in_time_recovery_enabled: Option<bool>,
    recovery_period_in_days: Option<i64>,
}

impl Operation {
    pub(crate) async fn run(
        self,
        backend: &dyn Backend,
        features: &Features,
        body: &[u8],
    ) -> Result<Reply, ApiError> {
        let Some(backups) = features.backups.as_deref() else {
            let why = format!(
                "The operation {self:?} is not supported by this store: it has no archive (--archive, in leader mode without cells)"
            );
            return Err(ApiError::new(Exception::UnknownOperation, why));
        };
        let request: Request = read(body)?;
        let response = match self {
            Self::CreateBackup => {
                let mut constraints = Constraints::default();
                constraints.required("backupName", request.backup_name.as_ref());
                constraints.index_name("backupName", request.backup_name.as_deref());
                let table = request.table(constraints)?;
                let backup = backups.create(table, request.backup_name.clone().unwrap_or_default()).await?;
                json!({"BackupDetails": details(&backup)})
            }
            Self::DescribeBackup => description(&request.backup(backups).await?),
            Self::DeleteBackup => {
                let backup = request.backup(backups).await?;
                if let BackupType::System { expires_ms } = backup.kind {
                    return Err(ApiError::validation(format!(
                        "Invalid Request: User is not allowed to delete the system backup with arn {}. It will \
                         automatically expire on {}Z",
                        arn::of_backup(&backup.schema.name, &backup.id),
                        arn::timestamp(expires_ms)
                    )));
                }
                let mut response = description(&backups.delete(&backup.id).await?);
                response["BackupDescription"]["BackupDetails"]["BackupStatus"] = json!("DELETED");
                response
            }
            Self::ListBackups => request.list(backups).await?,
            Self::UpdateContinuousBackups => request.update_recovery(backups).await?,
            Self::DescribeContinuousBackups => {
                continuous(backups.recovery(request.table(Constraints::default())?).await?)
            }
            Self::RestoreTableFromBackup => {
                let overrides = request.overrides(body)?;
                let backup = request.backup(backups).await?;
                return request.restore(backend, backups, Source::Backup(&backup.id), &overrides).await;
            }
            Self::RestoreTableToPointInTime => {
                let overrides = request.overrides(body)?;
                return request.restore(backend, backups, request.point_in_time()?, &overrides).await;
            }
        };
        reply(&response, None)
    }
}

/// The table and the id in a backup's ARN.
fn read_backup_arn(given: &str) -> Result<(&str, &str), ApiError> {
    let wrong = || ApiError::validation(format!("Invalid BackupArn: {given}"));
    match arn::read(given, "*") {
        Ok((table, rest)) => {
            Ok((table, rest.and_then(|rest| rest.strip_prefix("backup/")).ok_or_else(wrong)?))
        }
        Err(error @ ArnError::OtherRegion(_)) => Err(error.into()),
        Err(_) => Err(wrong()),
    }
}

impl Request {
    fn table(&self, mut constraints: Constraints) -> Result<&str, ApiError> {
        constraints.table_name("tableName", self.table_name.as_deref(), 1);
        constraints.finish()?;
        Ok(arn::table_name(self.table_name.as_deref().unwrap_or_default())?)
    }

    async fn backup(&self, backups: &dyn Backups) -> Result<Backup, ApiError> {
        let mut constraints = Constraints::default();
        constraints.required("backupArn", self.backup_arn.as_ref());
        constraints.finish()?;
        let given = self.backup_arn.as_deref().unwrap_or_default();
        let (table, id) = read_backup_arn(given)?;
        let backup = backups.describe(id).await?;
        if backup.schema.name != table {
            return Err(ApiError::new(Exception::BackupNotFound, format!("Backup not found: {given}")));
        }
        Ok(backup)
    }

    async fn list(&self, backups: &dyn Backups) -> Result<Value, ApiError> {
        let mut constraints = Constraints::default();
        constraints.between("limit", self.limit, 1, MAX_LISTED);
        constraints.one_of(
            "backupType",
            self.backup_type.as_deref(),
            &["USER", "SYSTEM", "AWS_BACKUP", "ALL"],
        );
        constraints.finish()?;
        let table = self.table_name.as_deref().map(arn::table_name).transpose()?;
        let start = self.exclusive_start_backup_arn.as_deref().map(read_backup_arn).transpose()?;
        let times =
            self.time_range_lower_bound.unwrap_or(f64::MIN)..self.time_range_upper_bound.unwrap_or(f64::MAX);
        if times.start > times.end {
            return Err(invalid("Time range lower bound must be less than or equal to upper bound"));
        }
        let mut all = backups.list().await?;
        all.retain(|backup| {
            table.is_none_or(|table| table == backup.schema.name)
                && start.is_none_or(|(_, start)| start < backup.id.as_str())
                && times.contains(&seconds(backup.created_ms))
                && ["ALL", type_name(backup.kind)].contains(&self.backup_type.as_deref().unwrap_or("USER"))
        });
        let page = &all[..all.len().min(self.limit.unwrap_or(MAX_LISTED) as usize)];
        let summary = |backup: &Backup| {
            let (mut summary, table) = (details(backup), source_table(backup));
            ["TableName", "TableId", "TableArn"]
                .into_iter()
                .for_each(|name| summary[name] = table[name].clone());
            summary
        };
        let mut response = json!({"BackupSummaries": page.iter().map(summary).collect::<Vec<_>>()});
        if let Some(last) = page.last().filter(|_| page.len() < all.len()) {
            response["LastEvaluatedBackupArn"] = json!(arn::of_backup(&last.schema.name, &last.id));
        }
        Ok(response)
    }

    async fn update_recovery(&self, backups: &dyn Backups) -> Result<Value, ApiError> {
        let (mut constraints, asked) =
            (Constraints::default(), self.point_in_time_recovery_specification.as_ref());
        let (is_on, days) = asked.map_or((None, None), |asked| {
            (asked.point_in_time_recovery_enabled, asked.recovery_period_in_days)
        });
        constraints.required("pointInTimeRecoverySpecification.pointInTimeRecoveryEnabled", is_on.as_ref());
        constraints.between("pointInTimeRecoverySpecification.recoveryPeriodInDays", days, 1, MAX_DAYS);
        let table = self.table(constraints)?;
        if is_on == Some(false) && days.is_some() {
            return Err(ApiError::validation(
                "Invalid Request: Cannot specify RecoveryPeriodInDays when disabling point-in-time recovery.",
            ));
        }
        backups.set_recovery(table, (is_on == Some(true)).then_some(days.unwrap_or(MAX_DAYS) as u32)).await?;
        Ok(continuous(backups.recovery(table).await.map_err(|error| ApiError::after_success(&error))?))
    }

    fn point_in_time(&self) -> Result<Source<'_>, ApiError> {
        let table = match (&self.source_table_name, &self.source_table_arn) {
            (Some(table), None) | (None, Some(table)) => arn::table_name(table)?,
            _ => {
                return Err(ApiError::validation(
                    "Exactly one of SourceTableName and SourceTableArn is required",
                ));
            }
        };
        match (self.restore_date_time, self.use_latest_restorable_time == Some(true)) {
            (Some(time), false) if time < 0.0 => {
                Err(ApiError::new(Exception::InvalidRestoreTime, "The time is before 1970"))
            }
            (Some(time), false) => Ok(Source::Table(table, Some((time * 1000.0).round() as u64))),
            (None, true) => Ok(Source::Table(table, None)),
            _ => Err(ApiError::validation(
                "Exactly one of RestoreDateTime and UseLatestRestorableTime is required",
            )),
        }
    }

    /// Reads a restore's overrides, and checks the fields that both restores have.
    fn overrides(&self, body: &[u8]) -> Result<Overrides, ApiError> {
        let overrides: Overrides = read_supported(body)?;
        let (mut constraints, name) = (Constraints::default(), self.target_table_name.as_deref());
        constraints.required("targetTableName", name.as_ref());
        if let Some(name) = name {
            constraints.plain_table_name("targetTableName", name, 3);
        }
        overrides.check(&mut constraints);
        constraints.finish().map(|()| overrides)
    }

    async fn restore(
        &self,
        backend: &dyn Backend,
        backups: &dyn Backups,
        source: Source<'_>,
        overrides: &Overrides,
    ) -> Result<Reply, ApiError> {
        let name = self.target_table_name.as_deref().unwrap_or_default();
        let target = |table: &mut TableDefinition| {
            name.clone_into(&mut table.schema.name);
            overrides.apply(table).map_err(|error| error.exception.error(error.message))
        };
        backups.restore(source, &target).await?;
        let table = backend.describe_table(name).await.map_err(|error| ApiError::after_success(&error))?;
        reply_member("TableDescription", &Description::of(&table)?.being_created())
    }
}

fn type_name(kind: BackupType) -> &'static str {
    match kind {
        BackupType::User => "USER",
        BackupType::System { .. } => "SYSTEM",
    }
}

fn details(backup: &Backup) -> Value {
    let mut details = json!({
        "BackupArn": arn::of_backup(&backup.schema.name, &backup.id),
        "BackupName": backup.name,
        "BackupSizeBytes": backup.size.unwrap_or_default().1,
        "BackupStatus": if backup.size.is_some() { "AVAILABLE" } else { "CREATING" },
        "BackupType": type_name(backup.kind),
        "BackupCreationDateTime": seconds(backup.created_ms),
    });
    if let BackupType::System { expires_ms } = backup.kind {
        details["BackupExpiryDateTime"] = json!(seconds(expires_ms));
    }
    details
}

fn source_table(backup: &Backup) -> Value {
    let (schema, (items, bytes)) = (&backup.schema, backup.size.unwrap_or_default());
    let (mode, read, write) = match schema.billing {
        Billing::PayPerRequest => ("PAY_PER_REQUEST", 0, 0),
        Billing::Provisioned { read, write } => ("PROVISIONED", read, write),
    };
    json!({
        "TableName": schema.name,
        "TableId": arn::table_id(backup.table_id.into()),
        "TableArn": arn::of_table(&schema.name),
        "TableSizeBytes": bytes,
        "KeySchema": KeySchemaElement::all(schema.key_attributes()),
        "TableCreationDateTime": seconds(backup.table_created_ms),
        "ProvisionedThroughput": {"ReadCapacityUnits": read, "WriteCapacityUnits": write},
        "ItemCount": items,
        "BillingMode": mode,
    })
}

fn description(backup: &Backup) -> Value {
    let index = |index: &Index| {
        let (keys, projection) =
            (KeySchemaElement::all(index.key_attributes()), ProjectionDefinition::of(&index.projected));
        json!({"IndexName": index.name, "KeySchema": keys, "Projection": projection})
    };
    let (extras, mut features) = (&backup.schema.extras, json!({}));
    for (name, indexes) in
        [("LocalSecondaryIndexes", &extras.local), ("GlobalSecondaryIndexes", &extras.global)]
    {
        if !indexes.is_empty() {
            features[name] = indexes.iter().map(index).collect();
        }
    }
    json!({"BackupDescription": {
        "BackupDetails": details(backup),
        "SourceTableDetails": source_table(backup),
        "SourceTableFeatureDetails": features,
    }})
}

fn continuous(recovery: Option<Recovery>) -> Value {
    let shown = recovery.map_or_else(
        || json!({"PointInTimeRecoveryStatus": "DISABLED"}),
        |recovery| {
            json!({
                "PointInTimeRecoveryStatus": "ENABLED",
                "RecoveryPeriodInDays": recovery.days,
                "EarliestRestorableDateTime": seconds(recovery.earliest_ms),
                "LatestRestorableDateTime": seconds(recovery.latest_ms),
            })
        },
    );
    json!({"ContinuousBackupsDescription": {"ContinuousBackupsStatus": "ENABLED", "PointInTimeRecoveryDescription": shown}})
}
