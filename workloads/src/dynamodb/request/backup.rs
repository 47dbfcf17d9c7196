//! Requests about backups and point-in-time recovery.

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

/// Takes a backup.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct CreateBackup<'a> {
    pub(crate) table_name: &'a str,
    pub(crate) backup_name: &'a str,
}
request!(CreateBackup, Control, BackupDescription);

/// Describes a backup.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct DescribeBackup<'a> {
    pub(crate) backup_arn: &'a str,
}
request!(DescribeBackup, Control, DescribeBackupOutput);

/// Deletes a backup.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct DeleteBackup<'a> {
    pub(crate) backup_arn: &'a str,
}
request!(DeleteBackup, Control, IgnoredAny);

/// Lists the backups, a page at a time.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ListBackups<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) exclusive_start_backup_arn: Option<&'a str>,
}
request!(ListBackups, Control, ListBackupsOutput);

/// Creates a table from a backup.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct RestoreTableFromBackup<'a> {
    pub(crate) target_table_name: &'a str,
    pub(crate) backup_arn: &'a str,
}
request!(RestoreTableFromBackup, Control, IgnoredAny);

/// Turns point-in-time recovery on or off.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct UpdateContinuousBackups<'a> {
    pub(crate) table_name: &'a str,
    pub(crate) point_in_time_recovery_specification: RecoverySpecification,
}
request!(UpdateContinuousBackups, Control, IgnoredAny);

/// Asks which times a table can be restored to.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct DescribeContinuousBackups<'a> {
    pub(crate) table_name: &'a str,
}
request!(DescribeContinuousBackups, Control, ContinuousBackupsOutput);

/// Creates a table as another one was at a past time.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct RestoreTableToPointInTime<'a> {
    pub(crate) source_table_name: &'a str,
    pub(crate) target_table_name: &'a str,
    /// Seconds since 1970.
    pub(crate) restore_date_time: f64,
}
request!(RestoreTableToPointInTime, Control, IgnoredAny);

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct RecoverySpecification {
    pub(crate) point_in_time_recovery_enabled: bool,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct DescribeBackupOutput {
    pub(crate) backup_description: BackupDescription,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct BackupDescription {
    pub(crate) backup_details: BackupDetails,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct BackupDetails {
    pub(crate) backup_arn: String,
    #[serde(default)]
    pub(crate) backup_name: String,
    pub(crate) backup_status: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct ListBackupsOutput {
    pub(crate) backup_summaries: Vec<BackupDetails>,
    pub(crate) last_evaluated_backup_arn: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ContinuousBackupsOutput {
    pub(crate) continuous_backups_description: ContinuousBackups,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct ContinuousBackups {
    pub(crate) point_in_time_recovery_description: RecoveryWindow,
}

/// The latest time that can be restored, in seconds since 1970.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct RecoveryWindow {
    pub(crate) latest_restorable_date_time: Option<f64>,
    /// `ENABLED` or `DISABLED`, if the server reports it.
    pub(crate) point_in_time_recovery_status: Option<String>,
}
