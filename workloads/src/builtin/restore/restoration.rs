//! One restore: request it, wait for the new table, read it and its index, and delete it.
//!
//! Nobody writes to the new table, so reads are repeated, through one node after the other, until they succeed.

use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};

use growler_checker::dynamodb::restore::{Contents, Source};
use growler_clock::Moment;
use serde_json::{Value, json};

use super::{INDEX, Restores};
use crate::dynamodb::request::backup::{
    DescribeBackup, DescribeContinuousBackups, RestoreTableFromBackup, RestoreTableToPointInTime,
};
use crate::dynamodb::request::{Request, Scan};
use crate::dynamodb::{Answer, CAP_REACHED, Client, Failure, Item, Outcome};
use crate::pages::{self, Options};
use crate::set_up::features::Feature;
use crate::tables::describe;
use crate::tables::settling::{STALE_FOR, is_unknown, settled};

/// The pause between two requests is a tenth of the time waited, within these limits.
const PAUSE: [Duration; 2] = [Duration::from_millis(100), Duration::from_secs(5)];
/// How long it may take until a past time becomes restorable. AWS documents five minutes.
const RESTORABLE_WITHIN: Duration = Duration::from_secs(420);
const NOT_FOUND: &str = "ResourceNotFoundException";

/// The rows of a table or index, sorted, as `[key, value, index key]`.
pub(super) async fn scan(
    client: &Client,
    node: usize,
    table_name: &str,
    index_name: Option<&str>,
) -> Answer<Vec<Value>> {
    let (consistent_read, limit) = (index_name.is_none(), Options::PLAIN.limit);
    let request = Scan::<()> { table_name, index_name, consistent_read, limit, ..Scan::default() };
    let row =
        |item: &Item| json!([item.recorded("pk"), item.recorded("v"), item.recorded(INDEX.partition_key)]);
    pages::whole(client, node, request).await.map(|items| {
        let mut rows: Vec<_> = items.iter().map(row).collect();
        rows.sort_by_cached_key(ToString::to_string);
        rows
    })
}

pub(super) struct Restoration<'a> {
    workload: &'a Restores,
    client: &'a Client,
    node: usize,
    target: String,
    began: Moment,
}

impl<'a> Restoration<'a> {
    pub(super) fn new(workload: &'a Restores, client: &'a Client, node: usize) -> Self {
        let target =
            format!("{}-r{}", workload.table.name(), workload.attempts.fetch_add(1, Ordering::Relaxed));
        Self { workload, client, node, target, began: Moment::now() }
    }

    /// The restored contents. A restore changes nothing in the workload's table, so every other outcome is a plain failure.
    pub(super) async fn run(mut self, source: Source) -> Outcome<Value> {
        let (result, Restores { copies, .. }) = (self.restore(source).await, self.workload);
        copies.sweep_tables(self.client, self.node).await;
        if let (Ok(_), Source::Backup(id)) = (&result, source) {
            copies.discard_backup(self.client, self.node, &self.workload.backup_name(id)).await;
        }
        result.map_or_else(Outcome::Fail, Outcome::Ok)
    }

    async fn restore(&mut self, source: Source) -> Result<Value, Failure> {
        while self.workload.copies.sweep_tables(self.client, self.node).await > 0 {
            self.pause("an earlier restored table cannot be deleted yet").await?;
        }
        match source {
            Source::Backup(id) => self.request_backup(id).await?,
            Source::Time(ns) => self.request_time(Duration::from_nanos(ns)).await?,
        }
        let lists_index = self.await_table().await?;
        let items = loop {
            match scan(self.client, self.node, &self.target, None).await.outcome.into_result() {
                Ok(items) => break items,
                Err(failure) => self.retry(failure).await?,
            }
        };
        let has_index = self.workload.features.has(Feature::IndexScan);
        let index = if has_index { Some(self.read_index(&items, lists_index).await?) } else { None };
        Ok(Contents::new(items, index).to_value())
    }

    /// Waits a moment and moves on to the next node, unless the time is up.
    async fn pause(&mut self, why: impl std::fmt::Display) -> Result<(), Failure> {
        let (waited, limit) = (self.began.elapsed(), self.workload.shape.table_wait);
        if waited >= limit {
            let why = format!("not done within {limit:?} (--table-wait): {why}");
            return Err(Failure::new("restore-timeout", why));
        }
        self.node += 1;
        tokio::time::sleep((waited / 10).clamp(PAUSE[0], PAUSE[1])).await;
        Ok(())
    }

    /// Pauses, unless repeating the request cannot help. A node may not know a new table yet.
    async fn retry(&mut self, failure: Failure) -> Result<(), Failure> {
        if (failure.is_refusal() && failure.error != NOT_FOUND) || failure.error == CAP_REACHED {
            return Err(failure);
        }
        self.pause(failure).await
    }

    /// Sends the request for the new table. An indeterminate one counts as accepted if the table then appears.
    async fn request(&self, request: &impl Request) -> Result<(), Failure> {
        let copies = &self.workload.copies;
        // Before it is sent: an interruption drops this future in the middle.
        copies.note_table(&self.target, false);
        match self.client.send(self.node, request).await.outcome {
            Outcome::Ok(_) => {}
            Outcome::Fail(failure) => {
                copies.forget_table(&self.target);
                return Err(failure);
            }
            Outcome::Info(failure) => {
                let (sent, mut node) = (Moment::now(), self.node);
                while describe(self.client, node, &self.target).await.is_err() {
                    if failure.is_refusal() || sent.elapsed() >= STALE_FOR {
                        return Err(failure);
                    }
                    node += 1;
                    tokio::time::sleep(2 * PAUSE[0]).await;
                }
            }
        }
        copies.note_table(&self.target, true);
        Ok(())
    }

    async fn request_backup(&mut self, id: u64) -> Result<(), Failure> {
        let name = self.workload.backup_name(id);
        let arn =
            self.workload.copies.arn(&name).ok_or_else(|| Failure::new("unsendable", "no such backup"))?;
        loop {
            let request = DescribeBackup { backup_arn: &arn };
            let ask = || async { self.client.send(self.node, &request).await.outcome.into_result() };
            let backup = settled(ask, is_unknown).await;
            match backup.map(|backup| backup.backup_description.backup_details.backup_status) {
                Ok(Some(status)) if status == "CREATING" => {
                    self.pause(format!("backup {name} is CREATING")).await?;
                }
                Ok(_) => break,
                Err(failure) => self.retry(failure).await?,
            }
        }
        self.request(&RestoreTableFromBackup { target_table_name: &self.target, backup_arn: &arn }).await
    }

    /// Requests this time on the run's clock, whatever window the server advertises: what it accepts is checked.
    async fn request_time(&mut self, time: Duration) -> Result<(), Failure> {
        let ago = (Moment::of(self.workload.shape.clock_start) + time).age();
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let restore_date_time = now.saturating_sub(ago).as_millis() as f64 / 1000.0;
        let source_table_name = self.workload.table.name();
        loop {
            let request = RestoreTableToPointInTime {
                source_table_name,
                target_table_name: &self.target,
                restore_date_time,
            };
            let Err(failure) = self.request(&request).await else { return Ok(()) };
            let may_wait =
                failure.error == "InvalidRestoreTimeException" && self.began.elapsed() < RESTORABLE_WITHIN;
            if !may_wait || !self.is_too_recent(restore_date_time).await {
                return Err(failure);
            }
            self.pause(failure).await?;
        }
    }

    /// Whether the advertised window ends before this time.
    async fn is_too_recent(&self, time: f64) -> bool {
        let request = DescribeContinuousBackups { table_name: self.workload.table.name() };
        let ask = || async {
            let output = self.client.send(self.node, &request).await.outcome.into_result();
            output
                .map(|output| output.continuous_backups_description)
                .unwrap_or_default()
                .point_in_time_recovery_description
        };
        // The set-up has enabled recovery.
        let window =
            settled(ask, |window| window.point_in_time_recovery_status.as_deref() == Some("DISABLED")).await;
        window.latest_restorable_date_time.is_some_and(|latest| latest < time)
    }

    /// Waits until the table and its index are active, and returns whether it lists the index.
    async fn await_table(&mut self) -> Result<bool, Failure> {
        loop {
            match describe(self.client, self.node, &self.target).await {
                Ok(table) => {
                    let index = table.global_indexes.iter().find(|index| index.index_name == INDEX.name);
                    let mut statuses =
                        table.table_status.iter().chain(index.map(|index| &index.index_status));
                    match statuses.find(|status| !status.eq_ignore_ascii_case("ACTIVE")) {
                        Some(status) => {
                            self.pause(format!("the restored table or its index is {status}")).await?;
                        }
                        None => return Ok(index.is_some()),
                    }
                }
                Err(failure) => self.retry(failure).await?,
            }
        }
    }

    /// Reads the index until it matches the items, or it has had the time to converge and a scan per node.
    async fn read_index(&mut self, items: &[Value], is_listed: bool) -> Result<Vec<Value>, Failure> {
        let (began, mut scans) = (Moment::now(), 0);
        loop {
            match scan(self.client, self.node, &self.target, Some(INDEX.name)).await.outcome.into_result() {
                Ok(rows) => {
                    scans += 1;
                    let is_late =
                        began.elapsed() >= self.workload.shape.recovery && scans >= self.client.nodes();
                    if rows == items || is_late {
                        return Ok(rows);
                    }
                    // Not `pause`: its deadline would turn a wrong index into a failed restore.
                    self.node += 1;
                    tokio::time::sleep((began.elapsed() / 4).clamp(PAUSE[0], PAUSE[1])).await;
                }
                // The source's index can be read, so the restore has dropped it.
                Err(failure)
                    if !is_listed && matches!(failure.error.as_str(), "ValidationException" | NOT_FOUND) =>
                {
                    return Ok(Vec::new());
                }
                Err(failure) => self.retry(failure).await?,
            }
        }
    }
}
