//! Backups of a run's table and the tables restored from it: they are tracked from the request until they are deleted.

use std::collections::BTreeMap;

use growler_checker::dynamodb::error_class::concerns_access;
use parking_lot::Mutex;

use super::leftovers::{LISTER, PAGES_OF_NAMES, endless};
use super::owned::{Existence, Own};
use super::settling::settled;
use super::tracker;
use crate::dynamodb::Client;
use crate::dynamodb::request::backup::{DeleteBackup, ListBackups, UpdateContinuousBackups};
use crate::dynamodb::request::{DeleteTable, Request};
use crate::set_up::error::{SetUpError, rejects_shape};
use crate::set_up::retry::Retrier;

const NOT_FOUND: &str = "BackupNotFoundException";

/// A backup on a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Backup {
    /// Its name. A run's backups begin like its tables.
    pub name: String,
    /// Its ARN.
    pub arn: String,
}

/// The backups whose names begin with `prefix`. Empty if the server has no backups, or the user may not list them.
///
/// # Errors
/// When no node responds, or the list has no end.
pub async fn backups(client: &Client, prefix: &str) -> Result<Vec<Backup>, SetUpError> {
    Ok(list(client, prefix).await?.unwrap_or_default())
}

/// None if backups cannot be listed.
async fn list(client: &Client, prefix: &str) -> Result<Option<Vec<Backup>>, SetUpError> {
    let retrier = Retrier::new(client, LISTER);
    let (mut found, mut from, mut pages) = (Vec::new(), None::<String>, 0);
    while pages < PAGES_OF_NAMES {
        let request = ListBackups { exclusive_start_backup_arn: from.as_deref() };
        let page = match client.send(client.home(), &request).await.outcome.into_result() {
            Ok(page) => page,
            Err(failure)
                if rejects_shape(&failure) || (failure.is_refusal() && concerns_access(&failure.error)) =>
            {
                return Ok(None);
            }
            Err(failure) => {
                retrier.give_up_or_wait(client.home(), ListBackups::OPERATION, failure).await?;
                continue;
            }
        };
        retrier.renew();
        let live =
            page.backup_summaries.into_iter().filter(|one| one.backup_status.as_deref() != Some("DELETED"));
        let all = live.map(|one| Backup { name: one.backup_name, arn: one.backup_arn });
        found.extend(all.filter(|backup| backup.name.starts_with(prefix)));
        (from, pages) = (page.last_evaluated_backup_arn, pages + 1);
        if from.is_none() {
            return Ok(Some(found));
        }
    }
    Err(endless(client, ListBackups::OPERATION, &from.unwrap_or_default()))
}

/// Deletes a backup. One that does not exist counts as deleted.
///
/// # Errors
/// When it could not be deleted.
pub async fn remove_backup(client: &Client, backup: &Backup) -> Result<(), SetUpError> {
    let (retrier, request) = (Retrier::new(client, LISTER), DeleteBackup { backup_arn: &backup.arn });
    let mut node = client.home();
    while let Err(failure) = client.send(node, &request).await.outcome.into_result() {
        match failure.error.as_str() {
            NOT_FOUND => break,
            "BackupInUseException" => {
                let why = format!("cannot delete backup {} yet: {failure}", backup.name);
                tracker::wait(client, &retrier, node, DeleteBackup::OPERATION, why).await?;
            }
            _ => retrier.give_up_or_wait(node, DeleteBackup::OPERATION, failure).await?,
        }
        node += 1;
    }
    Ok(())
}

/// Enables point-in-time recovery, which AWS rejects for a while after it has created the table.
pub(crate) async fn enable_recovery(
    client: &Client,
    owner: &'static str,
    request: &UpdateContinuousBackups<'_>,
) -> Result<(), SetUpError> {
    let (retrier, operation) = (Retrier::new(client, owner), UpdateContinuousBackups::OPERATION);
    let mut node = client.home();
    while let Err(failure) = client.send(node, request).await.outcome.into_result() {
        if failure.error == "ContinuousBackupsUnavailableException" {
            let why =
                format!("table {} cannot get point-in-time recovery yet: {failure}", request.table_name);
            tracker::wait(client, &retrier, node, operation, why).await?;
        } else {
            retrier.give_up_or_wait(node, operation, failure).await?;
        }
        node += 1;
    }
    Ok(())
}

/// The backups and restored tables of a run that exist or may exist.
///
/// Workers create them outside any [`tracker::Tracker`], which learns of them at tear-down.
#[derive(Debug, Default)]
pub(crate) struct Copies {
    /// The ARN by name. None if the request got no clear response.
    backups: Mutex<BTreeMap<String, Option<String>>>,
    /// By name, whether the table is known to exist.
    tables: Mutex<BTreeMap<String, bool>>,
}

impl Copies {
    pub(crate) fn note_backup(&self, name: &str, arn: Option<&str>) {
        self.backups.lock().insert(name.to_owned(), arn.map(str::to_owned));
    }

    pub(crate) fn forget_backup(&self, name: &str) {
        self.backups.lock().remove(name);
    }

    pub(crate) fn arn(&self, name: &str) -> Option<String> {
        self.backups.lock().get(name).cloned().flatten()
    }

    pub(crate) fn note_table(&self, name: &str, exists: bool) {
        self.tables.lock().insert(name.to_owned(), exists);
    }

    pub(crate) fn forget_table(&self, name: &str) {
        self.tables.lock().remove(name);
    }

    /// Tries once to delete every restored table, and returns how many are known to remain.
    pub(crate) async fn sweep_tables(&self, client: &Client, node: usize) -> usize {
        let tables = self.tables.lock().clone();
        let mut remaining = 0;
        for (name, exists) in tables {
            match client.send(node, &DeleteTable { table_name: &name }).await.outcome.into_result() {
                Ok(_) => self.forget_table(&name),
                // A request without a response may still create the table, so that one stays on the list.
                Err(failure) if failure.error == "ResourceNotFoundException" => {
                    if exists {
                        self.forget_table(&name);
                    }
                }
                Err(failure) => remaining += usize::from(exists || failure.error == "ResourceInUseException"),
            }
        }
        remaining
    }

    /// Tries once to delete a backup. Tear-down takes care of one that stays.
    pub(crate) async fn discard_backup(&self, client: &Client, node: usize, name: &str) {
        let Some(arn) = self.arn(name) else { return };
        let outcome = client.send(node, &DeleteBackup { backup_arn: &arn }).await.outcome;
        if outcome.failure().is_none_or(|failure| failure.error == NOT_FOUND) {
            self.forget_backup(name);
        }
    }

    /// Deletes them all, and returns the first error. Their names begin with `prefix`.
    pub(crate) async fn delete(
        &self,
        client: &Client,
        owner: &'static str,
        prefix: &str,
    ) -> Result<(), SetUpError> {
        let label = |name: &str| format!("backup {name}");
        let (tables, backups) = (self.tables.lock().clone(), self.backups.lock().clone());
        // All are registered first, so that an interruption reports them.
        backups.iter().for_each(|(name, arn)| tracker::note(&label(name), Some(arn.is_some())));
        let register = |(name, exists)| {
            let table = Own::new(name, owner, false);
            table.leave(client, if exists { Existence::Created } else { Existence::Unknown });
            table
        };
        let tables: Vec<_> = tables.into_iter().map(register).collect();
        let deleted = futures_util::future::join_all(tables.iter().map(|table| table.delete(client))).await;
        let mut result: Result<(), _> = deleted.into_iter().collect();
        let is_uncertain = backups.values().any(Option::is_none);
        let lacks_one = |listed: &Result<Option<Vec<Backup>>, SetUpError>| {
            let Ok(Some(listed)) = listed else { return false };
            backups
                .iter()
                .any(|(name, arn)| arn.is_none() && listed.iter().all(|backup| backup.name != *name))
        };
        let listed = if is_uncertain { settled(|| list(client, prefix), lacks_one).await } else { Ok(None) };
        let listed = listed.unwrap_or_else(|error| {
            result = std::mem::replace(&mut result, Ok(())).and(Err(error));
            None
        });
        for (name, arn) in backups {
            let mut found: Vec<_> = match (arn, &listed) {
                (Some(arn), _) => vec![Backup { name: name.clone(), arn }],
                (None, Some(listed)) => listed.iter().filter(|backup| backup.name == name).cloned().collect(),
                (None, None) => continue,
            };
            let mut removed = Ok(());
            while let Some(backup) = found.pop() {
                removed = removed.and(remove_backup(client, &backup).await);
            }
            if removed.is_ok() {
                tracker::note(&label(&name), None);
                self.forget_backup(&name);
            }
            result = result.and(removed);
        }
        result
    }
}
