//! The check `restore`: restored tables against the writes to their source (`docs/reference/checks.md#restores`).
//!
//! AWS promises no consistent cut, so each item is checked by itself: it must have been current at some instant of the
//! restore's window. Unlike other checks, this one compares the times of events, since a restore names a time.
//!
//! Each restore has a window: the requested time, or the duration of the `CreateBackup` call, widened on both sides by
//! `--restore-tolerance`. The window of an indeterminate backup has no end. A restore that the server accepts is checked
//! against its window, even if the server advertises other restorable times.
//!
//! An item that appears twice is a `restore-phantom` too. A transaction is torn if one item shows it, and another shows
//! neither that transaction nor a write that can have followed it.
//!
//! Transactions are checked only if the store declares whole ones (`--restore-transactions`), and two items at a time. An
//! item that is wrongly absent could mean a missing put, or a delete from after the window. Growler assumes the delete if
//! the same restore also has a put from after the window. The items of one restore with the same anomaly are one finding,
//! with their count.
//!
//! The result is `unknown` unless some restore is *conclusive*: one write was acknowledged before its window, and another
//! began after the window but before the restore completed.

mod format;
mod table;
mod writes;

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::finding::Op;
use crate::finding::facts::copies::Restore;
use crate::history::{History, Operation, Outcome};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::stats::Stat;
use crate::verdict::{Budget, Check, Report};
pub(crate) use format::is_contents;
pub use format::{BACKUP, Contents, RESTORE, RESTORE_STEP, Request, Source};
use table::Restored;
pub(crate) use writes::changes;
use writes::{Window, Writes};

/// The name of the model and of its check.
pub const NAME: &str = "restore";

pub(crate) struct Restores;

/// The backups that did not fail, by their number.
type Backups<'h> = BTreeMap<u64, Vec<Operation<'h>>>;

fn backups<'h>(history: &History<'h>) -> Backups<'h> {
    let mut backups = Backups::new();
    for backup in history.operations().iter().filter(|op| op.f() == BACKUP && op.outcome() != Outcome::Fail) {
        if let Some(number) = backup.argument().as_u64() {
            backups.entry(number).or_default().push(*backup);
        }
    }
    backups
}

/// The window of a restore, and the operation that took its backup, if it restores a backup. The error says that the history
/// does not have exactly one such `backup` that did not fail.
fn window<'h>(request: &Request, backups: &Backups<'h>) -> Result<(Window, Option<Operation<'h>>), String> {
    let (from, to, backup) = match request.source {
        Source::Time(time) => (time, time, None),
        Source::Backup(id) => {
            let Some(&[backup]) = backups.get(&id).map(Vec::as_slice) else {
                return Err(format!("it needs exactly one `backup` {id} that did not fail"));
            };
            let end = backup.end_ns().filter(|_| backup.outcome() == Outcome::Ok);
            (backup.start_ns(), end.unwrap_or(u64::MAX), Some(backup))
        }
    };
    let tolerance = request.tolerance_ns;
    Ok((Window { from: from.saturating_sub(tolerance), to: to.saturating_add(tolerance) }, backup))
}

/// Checks a successful restore, adds its violations to `findings`, and returns its row of the stats: a JSON object with its
/// window, sizes and number of violations, and whether it is conclusive (`usable`). The error says why it cannot be checked.
fn check<'h>(
    operation: &Operation<'h>,
    backups: &Backups<'h>,
    writes: &Writes<'h>,
    findings: &mut Findings,
) -> Result<Value, String> {
    let request = Request::from_value(operation.argument()).ok_or("its request is malformed")?;
    let contents = operation.result().and_then(Contents::from_value).ok_or("its result is malformed")?;
    let (window, backup) = window(&request, backups)?;
    let to_ns = (window.to != u64::MAX).then_some(window.to);
    let time_ns = if let Source::Time(time) = request.source { Some(time) } else { None };
    let backup = backup.as_ref().map(Op::from);
    let restore = Restore { op: operation.into(), backup, time_ns, from_ns: window.from, to_ns };
    let ended = operation.end_ns().unwrap_or(u64::MAX);
    let found =
        Restored { restore, window, ended, writes, found: Vec::new() }.check(&contents, request.transactions);
    let violations: u64 = found.iter().map(|finding| finding.count).sum();
    found.into_iter().for_each(|finding| findings.add(finding));
    Ok(json!({
        "op": operation.index,
        "source": request.source,
        "from_ns": window.from,
        "to_ns": to_ns,
        "items": contents.items.len(),
        "index_entries": contents.index.as_ref().map(Vec::len),
        "transactions": request.transactions,
        "usable": writes.surround(window, ended),
        "violations": violations,
    }))
}

impl Check for Restores {
    fn name(&self) -> &'static str {
        NAME
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, _: &Interim<'_>) -> Report {
        let writes = match Writes::new(history) {
            Ok(writes) => writes,
            Err(index) => {
                return Report::undecided(format!(
                    "event {index}: restores need writes with keys and unique values"
                ));
            }
        };
        let backups = backups(history);
        let (mut findings, mut rows, mut errors) = (Findings::new(), Vec::new(), BTreeMap::<_, u64>::new());
        for operation in history.operations().iter().filter(|operation| operation.f() == RESTORE) {
            if operation.outcome() != Outcome::Ok {
                let error = operation.completion.and_then(|event| event.error_name());
                *errors.entry(error.unwrap_or("no response")).or_default() += 1;
                continue;
            }
            match check(operation, &backups, &writes, &mut findings) {
                Ok(row) => rows.push(row),
                Err(why) => {
                    findings.undecided(format!("the restore in operation {}: {why}", operation.index));
                }
            }
        }
        let usable = rows.iter().filter(|row| row["usable"] == true).count();
        if rows.is_empty() {
            let errors: Vec<_> = errors.iter().map(|(error, count)| format!("; {error}: {count}")).collect();
            findings.undecided(format!("no restore completed{}", errors.concat()));
        } else if usable == 0 {
            findings.undecided(
                "no restore could tell a right state from a wrong one: that takes a write acknowledged before its window \
                 and one invoked after it (use more --time, or a smaller --restore-tolerance)"
                    .to_owned(),
            );
        }
        if !rows.is_empty() && rows.iter().all(|row| row["index_entries"].is_null()) {
            findings.not_tested("the indexes of restored tables, because none was scanned".to_owned());
        }
        findings.stat("restores_usable", usable);
        findings.stat("restores_incomplete", errors.values().sum::<u64>());
        findings.stat(Stat::RESTORES.name(), rows);
        findings.report()
    }
}
