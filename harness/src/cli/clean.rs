//! `growler clean`: finds and removes what earlier runs left.
//!
//! A *leftover* is a table, a backup, or one run's items in a user's table. It is *abandoned*, and so safe to delete, if its run
//! has ended. A live run shows itself by writing a heartbeat.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use growler_results::verdict::Verdict;
use growler_workloads::tables::{self, TABLE_WAIT, Tracker};
use jiff::{SignedDuration, Timestamp};

use super::access::Access;
use crate::clean::{Leftover, Scope, SecondLook, Status, WATCHED_FOR, run_prefix, survey, survey_run};
use crate::docker::{block_on, docker};
use crate::error::{Blame, CommandError};
use crate::spec::{ClusterFile, key_value};
use crate::target::{OwnCluster, remove_abandoned_scratch, remove_abandoned_stacks};
use crate::terminal::{counted, say};

const MARKS: &str = "A run writes a heartbeat to its canary table every 30 s, outside --max-requests. With --yes, a run \
     counts as finished only if its heartbeat does not change while it is watched, so clocks need not be \
     synchronized. Tables from versions without heartbeats are protected only by their age.";

/// Options of `growler clean`.
///
/// Without --endpoint, removes the directories and Compose stacks that this user's killed runs left on this machine. With it,
/// lists the leftover tables (or, with --table, items) and whether each is safe to delete; --yes deletes
/// those that are.
#[derive(Debug, Args)]
#[command(after_help = MARKS)]
pub(crate) struct CleanCommand {
    /// Look for growler's leftover tables and backups on this endpoint. Those of a live run, or less than an hour
    /// old, are kept. For a global table, repeat it as `REGION=URL`, in the order of the run
    #[arg(long, value_name = "URL", group = "theirs")]
    endpoint: Vec<String>,

    /// Heal faults that killed runs left in this cluster: dead or paused nodes and cut links. Stop the nodes that
    /// they started. The next run with the same file also heals the faults
    #[arg(long, value_name = "FILE", group = "theirs")]
    cluster: Option<PathBuf>,

    /// Set a variable that the cluster file declares under `[vars]`, as in the killed run (repeatable)
    #[arg(long, value_name = "NAME=VALUE", value_parser = key_value)]
    #[arg(requires = "cluster", conflicts_with = "endpoint")]
    var: Vec<(String, String)>,

    /// Look for items left in this table by `growler test --table`. Scans the whole table
    #[arg(long, value_name = "NAME", requires = "endpoint")]
    table: Option<String>,

    /// Delete only this run's leftovers, even if they are less than an hour old. A run that leaves any prints
    /// this command
    #[arg(long, value_name = "PREFIX", value_parser = run_prefix, requires = "yes")]
    run: Option<String>,

    /// Wait this long for a table that cannot be deleted yet [default: 10m]
    #[arg(long, value_parser = crate::spec::duration, value_name = "TIME", requires = "yes")]
    table_wait: Option<Duration>,

    /// Delete the leftovers instead of listing them
    #[arg(long, requires = "endpoint")]
    yes: bool,

    /// How long to watch for heartbeats before deleting. A live run writes one every 30 s
    #[arg(long, value_parser = crate::spec::duration, value_name = "TIME", requires = "yes",
          default_value = WATCHED_FOR)]
    watch: Duration,

    #[command(flatten)]
    access: Access,
}

impl CleanCommand {
    pub(crate) fn run(self) -> Result<Verdict, CommandError> {
        if let Some(path) = &self.cluster {
            let file = Arc::new(ClusterFile::read_without_tear_down(path, &self.var).usage()?);
            let runtime = tokio::runtime::Runtime::new().environment()?;
            let report = runtime.block_on(OwnCluster::mend(&file)).environment()?;
            report.healed.iter().for_each(|line| super::print(line));
            super::print(&format!("{} healed", counted(report.healed.len(), "fault")));
            report.unhealed.iter().for_each(|line| super::print(line));
            return Ok(if report.unhealed.is_empty() { Verdict::Pass } else { Verdict::Environment });
        }
        if self.endpoint.is_empty() {
            let removed = remove_abandoned_scratch();
            removed.iter().for_each(|path| super::print(&format!("removed {}", path.display())));
            super::print(&format!("directories of killed runs removed: {}", removed.len()));
            // Most machines have no Docker engine, so it is no error if none responds.
            if block_on(docker("version").run()).is_ok() {
                let leftovers = block_on(remove_abandoned_stacks()).environment()?;
                leftovers.removed.iter().chain(&leftovers.remaining).for_each(|line| super::print(line));
                if !leftovers.remaining.is_empty() {
                    return Ok(Verdict::Environment);
                }
            }
            return Ok(Verdict::Pass);
        }
        let runtime = tokio::runtime::Runtime::new().environment()?;
        let tracker =
            Tracker::new(self.table_wait.unwrap_or(TABLE_WAIT), |line| say(&format!("waiting: {line}")));
        runtime.block_on(tracker.track(self.clean()))
    }

    async fn clean(&self) -> Result<Verdict, CommandError> {
        let clients = self.access.client(&self.endpoint).await?.by_region().environment()?;
        let mut regions = Vec::new();
        // Go through the regions in reverse, so that replicas are deleted before the table that seeded them.
        for client in clients.iter().rev() {
            let scope = Scope { client, table: self.table.as_deref() };
            let found = match &self.run {
                Some(prefix) => survey_run(scope, prefix, Timestamp::now()).await,
                None => survey(scope, Timestamp::now()).await,
            };
            regions.push((scope, found.environment()?));
        }
        self.watch(regions.iter().flat_map(|(_, found)| found)).await;
        let (mut all, mut gone, mut failed) = (0, 0, 0);
        let (mut has_backups, mut is_unsure) = (false, false);
        for (scope, found) in regions {
            let mut watch = SecondLook::default();
            for leftover in &found {
                let status =
                    if self.yes { watch.look_again(scope, leftover).await } else { leftover.status.clone() };
                gone += usize::from(matches!(status, Status::Abandoned { .. }));
                let settled = self.settle(scope, leftover, &status).await;
                failed += usize::from(settled.is_err());
                is_unsure |= matches!(status, Status::Unsure(_));
                has_backups |= leftover.backup.is_some();
                super::print(&format!("{}  {}", label(scope, leftover), settled.unwrap_or_else(|why| why)));
            }
            all += found.len();
        }
        let noun = match self.table {
            Some(_) => "run",
            None if has_backups => "leftover",
            None => "table",
        };
        super::print(&self.summary(noun, gone, failed, all - gone));
        let is_failure = failed > 0 || is_unsure;
        Ok(if is_failure { Verdict::Environment } else { Verdict::Pass })
    }

    /// With `--yes`, sleeps for `--watch` if any of `found` seems abandoned, so that a run which is still alive can write a
    /// heartbeat before the deletion. With `--run`, only leftovers that have a heartbeat count.
    async fn watch(&self, mut found: impl Iterator<Item = &Leftover>) {
        // A named run without a heartbeat is not under load, so there is nothing to watch.
        let is_watched = |leftover: &Leftover| matches!(leftover.status, Status::Abandoned { mark, .. } if mark.is_some() || self.run.is_none());
        if self.yes && found.any(is_watched) {
            let seconds = self.watch.as_secs_f64();
            say(&format!("watching for heartbeats for {seconds} s"));
            tokio::time::sleep(self.watch).await;
        }
    }

    /// Deletes the leftover if that is safe and `--yes` was given. Returns the line to print, as `Err` if the deletion failed.
    async fn settle(&self, scope: Scope<'_>, leftover: &Leftover, status: &Status) -> Result<String, String> {
        match status {
            Status::Abandoned { age, .. } if !self.yes => {
                Ok(format!("safe to delete: its run began {} ago and has ended", words(*age)))
            }
            Status::Abandoned { .. } => {
                let removed = match (&leftover.backup, scope.table) {
                    (Some(backup), _) => tables::remove_backup(scope.client, backup).await,
                    (None, None) => tables::remove(scope.client, &leftover.name).await,
                    (None, Some(table)) => {
                        tables::remove_items(scope.client, table, leftover.items.clone()).await
                    }
                };
                removed.map(|()| "deleted".to_owned()).map_err(|e| format!("NOT deleted: {e}"))
            }
            Status::Young(age) => {
                Ok(format!("kept: it is {} old, and its run may still be active", words(*age)))
            }
            Status::Alive(since) => {
                Ok(format!("kept: its run is active, last heartbeat {} ago", words(*since)))
            }
            Status::Beating => Ok("kept: its run is active, last heartbeat just now".to_owned()),
            Status::Foreign => Ok("kept: not a name that growler generates".to_owned()),
            Status::Unsure(why) => Ok(format!("kept: cannot determine whether its run is active: {why}")),
        }
    }

    fn summary(&self, noun: &str, gone: usize, failed: usize, kept: usize) -> String {
        let kept = format!("{kept} kept");
        let count = |n| counted(n, noun);
        match (gone, self.yes) {
            (0, _) => format!("nothing to delete, {kept}"),
            (_, false) => {
                format!("{} to delete, {kept}; nothing was deleted: add --yes", count(gone))
            }
            (_, true) if failed > 0 => {
                format!("{} deleted, {failed} failed, {kept}", count(gone - failed))
            }
            (_, true) => format!("{} deleted, {kept}", count(gone)),
        }
    }
}

/// A leftover's name for output, with the word `backup`, its region and its number of items where these apply.
fn label(scope: Scope<'_>, leftover: &Leftover) -> String {
    let kind = if leftover.backup.is_some() { "backup " } else { "" };
    let region = scope.client.region().map(|region| format!(" in {region}")).unwrap_or_default();
    let items = match leftover.items.len() {
        0 => String::new(),
        n => format!("  {}", counted(n, "item")),
    };
    format!("{kind}{}{region}{items}", leftover.name)
}

/// A duration in its largest unit: `3 h`, `12 min`, `4 s`.
fn words(time: SignedDuration) -> String {
    match time.as_secs().max(0) {
        s if s >= 48 * 3600 => format!("{} days", s / 86_400),
        s if s >= 3600 => format!("{} h", s / 3600),
        s if s >= 60 => format!("{} min", s / 60),
        s => format!("{s} s"),
    }
}
