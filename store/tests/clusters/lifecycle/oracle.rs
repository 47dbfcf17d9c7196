//! The rules for the contents of one table: whatever was acknowledged is there or was superseded.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use growler_checker::dynamodb::restore::{Contents, NAME, RESTORE, Request, Source};
use growler_checker::history::{self, Event, EventType, Process, TRANSACTION};
use growler_checker::verdict::Budget;
use growler_checker::verdict::interim::Interim;
use growler_checker::{checks_for, default_promise};
use serde_json::{Value, json};

use super::history::{History, Ms, NEVER, Outcome, Restore, Rows, Table, Violation, Write, region_of};
use super::scenario::{Mode, Scenario};

/// A time after every run.
const FINALLY: Ms = 1_000_000_000;

pub(super) struct Oracle {
    scenario: Scenario,
    table: Table,
    writes: Vec<Write>,
}

/// A strong read of one item.
struct Read<'a> {
    node: &'a str,
    window: (Ms, Ms),
    key: &'a str,
    value: Option<u64>,
    /// The write that made it, which it cannot have seen.
    by: Option<u64>,
}

impl Oracle {
    pub(super) fn new(history: &History, table: usize, scenario: Scenario) -> Self {
        Self { scenario, table: history.tables[table].clone(), writes: history.writes_to(table) }
    }

    fn broken(&self, rule: &str, detail: String) -> Violation {
        Violation::new(rule, &self.table.name, detail)
    }

    fn changes<'a>(&'a self, key: &'a str) -> impl Iterator<Item = (&'a Write, Option<u64>)> {
        self.writes.iter().filter_map(move |write| Some((write, write.change_of(key)?)))
    }

    /// Whether a read must reflect a write. Before convergence, another region's only reaches it for certain by a backfill.
    fn must_see(&self, read: &Read<'_>, write: &Write) -> bool {
        let (region, start) = (region_of(read.node), read.window.0);
        let is_backfilled =
            |(replica, from, to): &(char, Ms, Ms)| *replica == region && write.end < *from && *to < start;
        write.end < start
            && (start == FINALLY
                || (self.scenario.mode != Mode::Quorum { is_strict: false } && write.region() == region)
                || self.table.replica_requests.iter().any(is_backfilled))
    }

    fn check_read(&self, read: &Read<'_>) -> Result<(), Violation> {
        let Read { node, window, key, value, by } = *read;
        let earlier =
            || self.changes(key).filter(|(write, _)| write.start <= window.1 && Some(write.number) != by);
        let settled =
            earlier().filter(|(write, _)| self.must_see(read, write)).max_by_key(|(write, _)| write.start);
        // Where timestamps resolve conflicts, a fast clock beats a later write with a slow one.
        let has_conflicts = self.scenario.is_quorum() || !self.table.has_replica.is_empty();
        let slack = if has_conflicts { 2 * self.scenario.clock_error } else { 0 };
        // In quorum mode an item beats a tombstone whose coordinator had not seen it.
        let puts = earlier().filter(|(write, value)| value.is_some() && self.must_see(read, write));
        let last_put = puts.map(|(write, _)| write.start).max().unwrap_or(0);
        let is_sibling = self.scenario.is_quorum()
            && value.is_some()
            && earlier().any(|(write, value)| value.is_none() && write.end.saturating_add(slack) >= last_put);
        let is_current = |write: &Write| {
            is_sibling || settled.is_none_or(|(last, _)| write.end.saturating_add(slack) >= last.start)
        };
        let sources = || earlier().filter(|(_, written)| *written == value);
        if (value.is_none() && settled.is_none()) || sources().any(|(write, _)| is_current(write)) {
            return Ok(());
        }
        let rule = if value.is_some() && sources().next().is_none() { "phantom-item" } else { "lost-write" };
        let when = if window.0 == FINALLY { String::from("finally") } else { format!("during {window:?}") };
        let last = settled.map(|(_, value)| value);
        Err(self
            .broken(rule, format!("{node} read {key} = {value:?} {when}, after the write {last:?}"))
            .on([key]))
    }

    /// Conditions that held, and old images, are reads. So a conditional creation must not replace an item.
    pub(super) fn check_writes(&self) -> Result<(), Violation> {
        for write in self.writes.iter().filter(|write| write.outcome == Outcome::Ok) {
            for (key, value) in &write.reads {
                let (window, by) = ((write.start, write.end), Some(write.number));
                self.check_read(&Read { node: &write.node, window, key, value: *value, by })?;
            }
        }
        Ok(())
    }

    pub(super) fn check_scan(&self, node: &str, window: (Ms, Ms), rows: &Rows) -> Result<(), Violation> {
        if let Some(pair) = rows.windows(2).find(|pair| pair[0].0 == pair[1].0) {
            return Err(self.broken("phantom-item", format!("{node} scanned {pair:?}")).on([&pair[0].0]));
        }
        let written = self.writes.iter().flat_map(|write| &write.changes).map(|(key, _)| key);
        let keys: BTreeSet<_> = written.chain(rows.iter().map(|(key, _)| key)).collect();
        keys.into_iter().try_for_each(|key| {
            self.check_read(&Read { node, window, key, value: value_in(rows, key), by: None })
        })
    }

    /// A scan after convergence.
    pub(super) fn check_final(&self, node: &str, rows: &Rows) -> Result<(), Violation> {
        self.check_scan(node, (FINALLY, FINALLY), rows)?;
        for write in self.writes.iter().filter(|write| write.outcome == Outcome::Ok) {
            for (key, old) in write.reads.iter().filter(|(key, _)| write.change_of(key).is_some()) {
                if old.is_some() && *old == value_in(rows, key) {
                    let detail = format!("{node} has {key} = {old:?}, which write {} replaced", write.number);
                    return Err(self.broken("resurrected-item", detail).on([key]));
                }
            }
        }
        match self.scenario.mode {
            Mode::Leader => self.check_copy((FINALLY, FINALLY), rows, None),
            _ => Ok(()),
        }
    }

    pub(super) fn check_equal(
        &self,
        rule: &str,
        node: &str,
        one: &Rows,
        other: &Rows,
    ) -> Result<(), Violation> {
        if one == other {
            return Ok(());
        }
        let odd: Vec<_> =
            one.iter().chain(other).filter(|row| one.contains(row) != other.contains(row)).collect();
        Err(self
            .broken(rule, format!("at {node}, only one side has {odd:?}"))
            .on(odd.iter().map(|(key, _)| key)))
    }

    pub(super) fn check_restore(
        &self,
        restore: &Restore,
        rows: &Rows,
        index: Option<&Rows>,
    ) -> Result<(), Violation> {
        let ((from, to), target) = (restore.source.window, &restore.target);
        // Only a restore to a time depends on clocks.
        let error =
            if restore.source.request["RestoreDateTime"].is_null() { 0 } else { self.scenario.clock_error };
        let window = (from.min(FINALLY).saturating_sub(error), to.min(FINALLY) + error);
        self.check_copy(window, rows, index).map_err(|violation| Violation {
            detail: format!("{target}, of {window:?}: {}", violation.detail),
            ..violation
        })
    }

    /// Applies growler's `restore` check, with whole transactions, to a copy of the home region's table.
    fn check_copy(&self, window: (Ms, Ms), rows: &Rows, index: Option<&Rows>) -> Result<(), Violation> {
        let local = self.as_seen_at_home();
        let events = restore_history(&local, window, rows, index);
        let check = checks_for(NAME, default_promise(NAME)).unwrap().remove(0);
        let history = history::History::new(&events).unwrap();
        let mut result = check.check(&history, &Budget::default(), &Interim::default());
        result.explain(&history);
        if let Some(anomaly) = result.findings.first().map(|finding| &finding.anomaly) {
            return Err(self.broken(&anomaly.kind, anomaly.explanation.clone()).on(&anomaly.key));
        }
        // It may be undecided for lack of writes around the window, but it must have read the restore.
        assert_eq!(result.stats["restores"].as_array().map(Vec::len), Some(1), "{result:?}");
        self.check_conditions(&local, window, rows)
    }

    /// Other regions' writes arrive at any later time, and item by item.
    fn as_seen_at_home(&self) -> Vec<Write> {
        let split = |write: &Write| match write.region() == self.table.home {
            true => vec![write.clone()],
            false => Vec::from_iter(write.changes.iter().map(|change| Write {
                changes: vec![change.clone()],
                reads: Vec::new(),
                ..write.unacknowledged()
            })),
        };
        self.writes.iter().flat_map(split).collect()
    }

    /// The `restore` check has no format for parts that only read: a ConditionCheck, or the put of an equal item. If a copy
    /// shows a transaction, each such item must be as the transaction found it, or as a write after that left it.
    fn check_conditions(&self, writes: &[Write], window: (Ms, Ms), rows: &Rows) -> Result<(), Violation> {
        let is_shown = |write: &&Write| {
            write.changes.iter().any(|(key, value)| value.is_some() && *value == value_in(rows, key))
        };
        for transaction in writes.iter().filter(is_shown) {
            for (key, found) in
                transaction.reads.iter().filter(|(key, _)| transaction.change_of(key).is_none())
            {
                let copied = value_in(rows, key);
                let can_follow = |write: &Write| {
                    write.change_of(key) == Some(copied)
                        && write.end >= transaction.start
                        && write.start <= window.1
                };
                if copied != *found && !writes.iter().any(can_follow) {
                    let detail = format!(
                        "it has write {}, which found {key} = {found:?}, but has the older {copied:?}",
                        transaction.number
                    );
                    return Err(self.broken("restore-torn-condition", detail).on([key]));
                }
            }
        }
        Ok(())
    }
}

fn value_in(rows: &Rows, key: &str) -> Option<u64> {
    rows.binary_search_by(|(other, _)| other.as_str().cmp(key)).ok().map(|at| rows[at].1)
}

/// The writes and one restore, in the format of the `restore` check. Each operation has a process of its own.
fn restore_history(writes: &[Write], (from, to): (Ms, Ms), rows: &Rows, index: Option<&Rows>) -> Vec<Event> {
    const NS: u64 = 1_000_000;
    let mut timeline = BTreeMap::<Ms, Vec<Event>>::new();
    let mut add = |process: usize, kind, f: &str, value: Value, time: Ms| {
        let mut event = Event::new(Process::Client(process as u64), kind, f, value);
        event.time = time * NS;
        timeline.entry(time).or_default().push(event);
    };
    for (process, write) in writes.iter().enumerate() {
        let steps = Value::from_iter(write.changes.iter().map(|(key, value)| json!(["w", key, value])));
        add(process, EventType::Invoke, TRANSACTION, steps.clone(), write.start);
        let (kind, end) =
            if write.end == NEVER { (EventType::Info, write.start) } else { (EventType::Ok, write.end) };
        add(process, kind, TRANSACTION, steps, end);
    }
    let request =
        Request::new(Source::Time((from + to) * NS / 2), Duration::from_millis(to - from) / 2, true);
    let as_json = |rows: &Rows| rows.iter().map(|row| json!(row)).collect();
    let contents = Contents::new(as_json(rows), index.map(as_json));
    add(writes.len(), EventType::Invoke, RESTORE, request.to_value(), FINALLY);
    add(writes.len(), EventType::Ok, RESTORE, contents.to_value(), FINALLY);
    (0..).zip(timeline.into_values().flatten()).map(|(index, event)| Event { index, ..event }).collect()
}
