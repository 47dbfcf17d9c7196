//! The load of `restore`: writes, and among them one backup or restore at a time.
//!
//! A restore decides something only if writes precede and follow its tolerated window, which determines the times that are
//! chosen. Faults may make every restore during the load fail, so two more follow at the end: one from the first backup,
//! and one to the middle of the run.

use std::collections::VecDeque;
use std::time::Duration;

use growler_checker::dynamodb::restore::{BACKUP, RESTORE, Request, Source};
use growler_checker::history::TRANSACTION;
use rand::seq::index::sample;

use crate::generator::prelude::*;

/// The fewest keys in use. With fewer, the traces of a torn transaction are overwritten too soon.
const SLOTS_MIN: usize = 64;
/// No key retires once there are this many, which bounds the cost of a restore and of its scan.
const KEYS_MAX: usize = 1500;
/// Writes to a key before it retires. Its last value must then survive in every later restore.
const WRITES_PER_KEY: u64 = 12;
const TRANSACTIONS: f64 = 0.4;
const DELETES: f64 = 0.15;
/// The time left for writes on each side of a tolerated window.
const MARGIN: Duration = Duration::from_secs(1);
/// The most backups and restores during the load.
const TASKS_MAX: u32 = 24;
const PAUSE_MIN: Duration = Duration::from_millis(500);
/// How often each task of the final phase is tried.
const ATTEMPTS: u32 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Task {
    Backup,
    /// Restores the first backup, which is kept for the end.
    RestoreKept,
    /// Restores the latest backup.
    RestoreFresh,
    RestoreTime(Duration),
}

pub(super) struct RestoreGenerator {
    rng: ChaCha8Rng,
    shape: Shape,
    has_transactions: bool,
    /// The number of each key in use, and its writes so far.
    slots: Vec<(usize, u64)>,
    keys: usize,
    last_value: i64,
    /// When the first and the latest write of the load were acknowledged.
    written: Option<(Duration, Duration)>,
    backups: u64,
    kept: Option<u64>,
    /// A later backup that has not been restored, and when it was taken.
    fresh: Option<(u64, Duration)>,
    /// The task in progress, and its worker.
    open: Option<(Task, u64)>,
    /// Whether the next task of the load concerns a backup.
    is_backups_turn: bool,
    next_task: Duration,
    /// The tasks of the final phase, and the failures of the first.
    ending: Option<(VecDeque<Task>, u32)>,
}

impl RestoreGenerator {
    pub(super) fn new(shape: &Shape, has_transactions: bool) -> Self {
        let keys = shape.keys.clamp(SLOTS_MIN, KEYS_MAX);
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            shape: shape.clone(),
            has_transactions,
            slots: (0..keys).map(|key| (key, 0)).collect(),
            keys,
            last_value: 0,
            written: None,
            backups: 0,
            kept: None,
            fresh: None,
            open: None,
            is_backups_turn: true,
            next_task: Duration::ZERO,
            ending: None,
        }
    }

    /// The key and value of the next write to this slot.
    fn step(&mut self, slot: usize) -> (String, Value) {
        let (key, writes) = &mut self.slots[slot];
        if *writes >= WRITES_PER_KEY && self.keys < KEYS_MAX {
            (*key, *writes) = (self.keys, 0);
            self.keys += 1;
        }
        *writes += 1;
        self.last_value += 1;
        let is_delete = *writes > 1 && self.rng.random_bool(DELETES);
        (format!("k{key}"), if is_delete { Value::Null } else { self.last_value.into() })
    }

    fn write(&mut self) -> Invocation {
        if self.has_transactions && self.rng.random_bool(TRANSACTIONS) {
            let size = self.rng.random_range(2..=4);
            let slots = sample(&mut self.rng, self.slots.len(), size);
            let steps =
                slots.into_iter().map(|slot| self.step(slot)).map(|(key, value)| json!(["w", key, value]));
            return invocation(TRANSACTION, steps.collect());
        }
        let slot = self.rng.random_range(0..self.slots.len());
        let (key, value) = self.step(slot);
        invocation("write", value).on(Key::from(key))
    }

    /// The task of the load that is due now, if any. Backups and their restores alternate with restores to a time.
    fn due(&mut self, now: Duration) -> Option<Task> {
        let gap = self.shape.restore_tolerance.saturating_add(MARGIN);
        let earliest = self.written?.0.saturating_add(gap);
        if now < earliest {
            return None;
        }
        let of_backups = match self.fresh {
            None => Some(Task::Backup),
            Some((_, taken)) => (now >= taken + gap).then_some(Task::RestoreFresh),
        };
        let span = now.checked_sub(earliest + gap);
        if span.is_none() || (self.is_backups_turn && of_backups.is_some()) {
            return of_backups;
        }
        // Mostly a recent time, whose writes may not have reached the archive yet.
        let span = if self.rng.random_ratio(2, 3) { span?.min(MARGIN) } else { span? };
        Some(Task::RestoreTime(now.saturating_sub(gap + span.mul_f64(self.rng.random()))))
    }

    fn begin(&mut self, task: Task, client: u64) -> Invocation {
        self.open = Some((task, client));
        let source = match task {
            Task::Backup => {
                self.backups += 1;
                return invocation(BACKUP, self.backups.into());
            }
            Task::RestoreKept => Source::Backup(self.kept.unwrap_or_default()),
            Task::RestoreFresh => Source::Backup(self.fresh.unwrap_or_default().0),
            Task::RestoreTime(time) => Source::Time(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)),
        };
        let Shape { restore_tolerance, restore_transactions, .. } = self.shape;
        invocation(RESTORE, Request::new(source, restore_tolerance, restore_transactions).to_value())
    }

    fn end(&mut self, task: Task, is_ok: bool, now: Duration) {
        match task {
            Task::Backup if is_ok && self.kept.is_none() => self.kept = Some(self.backups),
            Task::Backup if is_ok => self.fresh = Some((self.backups, now)),
            Task::RestoreFresh if is_ok => self.fresh = None,
            _ => {}
        }
        self.is_backups_turn = matches!(task, Task::RestoreTime(_));
        let pause = if self.ending.is_some() { Duration::ZERO } else { self.shape.duration / TASKS_MAX };
        self.next_task = now + pause.max(PAUSE_MIN);
        let Some((tasks, failures)) = self.ending.as_mut().filter(|(tasks, _)| tasks.front() == Some(&task))
        else {
            return;
        };
        *failures += 1;
        if is_ok || *failures == ATTEMPTS {
            tasks.pop_front();
            *failures = 0;
        }
        tasks.retain(|task| *task != Task::RestoreKept || self.kept.is_some() || *failures > 0);
    }
}

impl Generator for RestoreGenerator {
    fn next(&mut self, context: &Context) -> Next {
        // A worker has one operation open: if it asks again, its last one was never sent.
        self.open.take_if(|(_, client)| *client == context.client);
        let is_free = self.open.is_none() && context.time >= self.next_task;
        let task = match &self.ending {
            Some((tasks, _)) if tasks.is_empty() => return Next::Done,
            Some(_) if !is_free => return Next::Wait(IDLE),
            Some((tasks, _)) => tasks.front().copied(),
            None if is_free => self.due(context.time),
            None => None,
        };
        Next::Op(match task {
            Some(task) => self.begin(task, context.client),
            None => self.write(),
        })
    }

    fn update(&mut self, event: &Event) {
        let (now, is_ok) = (Duration::from_nanos(event.time), event.kind == EventType::Ok);
        match event.f.as_str() {
            BACKUP | RESTORE if event.kind != EventType::Invoke => {
                if let Some((task, _)) = self.open.take() {
                    self.end(task, is_ok, now);
                }
            }
            "write" | TRANSACTION if is_ok => self.written.get_or_insert((now, now)).1 = now,
            _ => {}
        }
    }

    fn finish(&mut self) {
        if self.ending.is_none() {
            let backup = self.kept.is_none().then_some(Task::Backup);
            let middle = self.written.map(|(first, last)| Task::RestoreTime((first + last) / 2));
            self.ending = Some((backup.into_iter().chain([Task::RestoreKept]).chain(middle).collect(), 0));
            self.next_task = Duration::ZERO;
        }
    }
}

#[cfg(test)]
mod tests;
