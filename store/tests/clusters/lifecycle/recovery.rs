//! After the faults: reads every table, and restores everything that the store promised to keep.

use futures_util::future::{join_all, join3};
use rand::RngExt;
use serde_json::{Value, json};

use super::history::{NEVER, Restore, Rows, Source, Table, Violation};
use super::oracle::Oracle;
use super::run::{END, Run};
use super::scenario::Mode;
use super::tables::{INDEX, at_time, latest, restore};

/// The distance between the times to which a table with point-in-time recovery is restored.
const SPACING_MS: usize = 800;

#[derive(Clone, Copy, Debug)]
enum Verified {
    FinalRead,
    FinalIndex,
    FinalReplica,
    RestoredBackup,
    RestoredTime,
    RestoredByName,
    RestoredSystemBackup,
    RestoredIndex,
}

pub(super) fn kinds() -> Vec<String> {
    use Verified::*;
    let all = [
        FinalRead,
        FinalIndex,
        FinalReplica,
        RestoredBackup,
        RestoredTime,
        RestoredByName,
        RestoredSystemBackup,
        RestoredIndex,
    ];
    all.map(|kind| format!("{kind:?}")).to_vec()
}

pub(super) async fn verify(run: &Run) {
    let report = |results: Vec<Result<(), Violation>>| {
        results.into_iter().filter_map(Result::err).for_each(|violation| run.report(violation));
    };
    let (tables, backups) = (0..run.history.borrow().tables.len(), run.history.borrow().backups.clone());
    report(tables.clone().map(|table| oracle(run, table).check_writes()).collect());
    let (read, recovered, restored) = join3(
        join_all(tables.clone().map(|table| read_table(run, table))),
        join_all(tables.map(|table| recover_table(run, table))),
        join_all(backups.into_iter().map(|backup| must_restore(run, backup, Verified::RestoredBackup))),
    )
    .await;
    report([read, recovered, restored].concat());
    let restores = run.history.borrow().restores.clone();
    report(join_all(restores.iter().map(|restore| read_restored(run, restore))).await);
}

fn oracle(run: &Run, table: usize) -> Oracle {
    Oracle::new(&run.history.borrow(), table, run.scenario)
}

fn has_index(description: &Value) -> bool {
    description["GlobalSecondaryIndexes"][0]["IndexName"] == INDEX
}

async fn read_table(run: &Run, index: usize) -> Result<(), Violation> {
    let table = run.table(index);
    if table.is_gone {
        let is_reused = run.history.borrow().successor(index).is_some();
        return if is_reused { Ok(()) } else { stays_deleted(run, &table).await };
    }
    let oracle = oracle(run, index);
    // Only a single region in leader mode has nothing to converge.
    if run.scenario.mode == Mode::Leader {
        let (node, start) = (run.node_in(table.home), run.now());
        let rows = run
            .eventually("unreadable", &table.name, async || run.scan(&node, &table.name, None).await)
            .await?;
        oracle.check_scan(&node, (start, run.now()), &rows)?;
    }
    let verified = run.retry(async || converged(run, &table, &oracle).await).await?;
    verified.into_iter().for_each(|kind| run.count(kind));
    Ok(())
}

async fn stays_deleted(run: &Run, table: &Table) -> Result<(), Violation> {
    let is_absent = async || {
        for node in run.nodes() {
            if let Some(found) = run.describe(&node, &table.name).await? {
                return Err(format!("{node} has it: {found}"));
            }
        }
        Ok(())
    };
    run.eventually("deleted-table-exists", &table.name, is_absent).await
}

/// All replicas and indexes that should exist are active, and have the same, right items.
async fn converged(run: &Run, table: &Table, oracle: &Oracle) -> Result<Vec<Verified>, Violation> {
    let broken = |rule: &str, detail| Violation::new(rule, &table.name, detail);
    let unreadable = |why| broken("unreadable", why);
    let (mut verified, mut first) = (Vec::new(), None::<Rows>);
    for region in [table.home].into_iter().chain(table.has_replica.keys().copied()) {
        let node = run.node_in(region);
        let exists = run.describe(&node, &table.name).await.map_err(unreadable)?.is_some();
        let expected = table.has_replica.get(&region).copied().unwrap_or(Some(true));
        if expected == Some(!exists) {
            return Err(broken(
                if exists { "deleted-table-exists" } else { "lost-table" },
                format!("at {node}"),
            ));
        }
        if !exists {
            continue;
        }
        let is_indexed = has_index(&run.active(&node, &table.name).await.map_err(unreadable)?);
        if table.has_index == Some(!is_indexed) {
            return Err(broken("lost-index-change", format!("{node} has the index: {is_indexed}")));
        }
        let rows = run.scan(&node, &table.name, None).await.map_err(unreadable)?;
        oracle.check_final(&node, &rows)?;
        if is_indexed {
            let entries = run.scan(&node, &table.name, Some(INDEX)).await.map_err(unreadable)?;
            oracle.check_equal("index-mismatch", &node, &rows, &entries)?;
            verified.push(Verified::FinalIndex);
        }
        verified.push(if first.is_none() { Verified::FinalRead } else { Verified::FinalReplica });
        oracle.check_equal("diverged-replicas", &node, first.get_or_insert_with(|| rows.clone()), &rows)?;
    }
    Ok(verified)
}

/// Restores a table that has, or was deleted with, point-in-time recovery.
async fn recover_table(run: &Run, index: usize) -> Result<(), Violation> {
    let table = run.table(index);
    let Some(since) = table.recoverable_since else { return Ok(()) };
    if run.history.borrow().successor(index).is_some() {
        let request = json!({"BackupArn": system_backup(run, &table).await?});
        let source = Source { table: index, request, window: (NEVER, NEVER) };
        must_restore(run, source, Verified::RestoredSystemBackup).await?;
    } else if table.is_gone {
        must_restore(run, latest(run, index), Verified::RestoredByName).await?;
    }
    // The store knows the ends of the restorable period only by its own clocks.
    let (until, margin) = (table.deletion.unwrap_or(END), run.scenario.clock_error + 1);
    let first = since + run.scenario.rng(&format!("times {index}")).random_range(0..SPACING_MS as u64);
    for source in (first..until).step_by(SPACING_MS).filter_map(|time| at_time(run, index, time)) {
        if (since + margin..until.saturating_sub(margin)).contains(&source.window.0) {
            must_restore(run, source, Verified::RestoredTime).await?;
        } else {
            restore(run, source).await;
        }
    }
    Ok(())
}

async fn system_backup(run: &Run, table: &Table) -> Result<Value, Violation> {
    let find = async || {
        let request = json!({"TableName": table.name, "BackupType": "SYSTEM"});
        let listed = run.send(&run.node_in(table.home), "ListBackups", request).await.result()?;
        let is_it = |backup: &&Value| {
            backup["TableId"].as_str() == table.id.as_deref()
                && backup["BackupName"] == format!("{}$DeletedTableBackup", table.name)
        };
        let found = listed["BackupSummaries"].as_array().unwrap().iter().find(is_it);
        found
            .map(|backup| backup["BackupArn"].clone())
            .ok_or_else(|| format!("{:?} is not in {listed}", table.id))
    };
    run.eventually("no-system-backup", &table.name, find).await
}

async fn must_restore(run: &Run, source: Source, kind: Verified) -> Result<(), Violation> {
    let attempt =
        async || restore(run, source.clone()).await.result().map_err(|why| format!("{source:?}: {why}"));
    let rule = if matches!(kind, Verified::RestoredBackup) { "lost-backup" } else { "unrestorable" };
    run.eventually(rule, &run.table(source.table).name, attempt).await?;
    run.count(kind);
    Ok(())
}

/// A restored table must be complete as soon as it is active, with its index.
async fn read_restored(run: &Run, restore: &Restore) -> Result<(), Violation> {
    let (table, target) = (run.table(restore.source.table), &restore.target);
    let read = async || {
        let node = run.node_in(table.home);
        if !restore.is_acknowledged && run.describe(&node, target).await?.is_none() {
            return Ok(None);
        }
        let index = match has_index(&run.active(&node, target).await?) {
            true => Some(run.scan(&node, target, Some(INDEX)).await?),
            false => None,
        };
        Ok(Some((run.scan(&node, target, None).await?, index)))
    };
    let Some((rows, index)) = run.eventually("restore-stuck", &table.name, read).await? else {
        return Ok(());
    };
    if index.is_some() {
        run.count(Verified::RestoredIndex);
    }
    oracle(run, restore.source.table).check_restore(restore, &rows, index.as_ref())
}
