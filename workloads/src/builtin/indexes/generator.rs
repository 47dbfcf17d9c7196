//! Mixes index reads into the load on the table. At the end it reads the table, and then each global index until that matches
//! or its time is up. During the load, it spares [retired items](super::retired_items), and has [checkpoints](super::checkpoints).

use std::collections::BTreeMap;
use std::time::Duration;

use growler_checker::dynamodb::deadline;
use growler_checker::dynamodb::indexes::backfill::REJECTED;
use growler_checker::dynamodb::item::index_key;
use growler_checker::history::{Consistency, INDEX_READ, INDEX_STATUS};

use super::checkpoints::IndexCheckpoints;
use super::retired_items::entries;
use super::{ADDED, GLOBAL, LOCAL, MIX};
use crate::builtin::items::Mix;
use crate::generator::prelude::*;
use crate::generator::{CatchUp, Turn};
use crate::set_up::features::{Feature, Features};
use crate::workload::{Checkpoint, Deadline};

/// When the second global index is added, from the start of the load.
const ADD_AFTER: Duration = Duration::from_secs(3);

/// Between two requests for its status.
const STATUS_EVERY: Duration = Duration::from_millis(500);

/// One read of a global index in so many includes the cold items, of which there are thousands.
const WHOLE: u32 = 32;

/// The progress of the added index.
#[derive(Clone, Copy)]
enum Backfill {
    Unscheduled,
    StatusDue(Duration),
    StatusRequested,
    Over,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Load,
    /// Operations of the load are still open.
    Draining,
    FinalReads,
}

pub(super) struct IndexGenerator {
    table: Box<dyn Generator>,
    rng: ChaCha8Rng,
    has_local: bool,
    /// The epoch of the table's latest write, and how many there have been.
    epoch: usize,
    epochs: usize,
    /// The global indexes that can be read, each with the wait for its convergence.
    globals: Vec<(&'static str, CatchUp)>,
    checkpoints: IndexCheckpoints,
    backfill: Backfill,
    /// The rejections of UpdateTable.
    rejections: u32,
    deadline: Deadline,
    phase: Phase,
    open: usize,
    /// The entries that the final reads of the table call for.
    expected: BTreeMap<String, i64>,
}

fn on_index(f: &str, index: &str, value: Value) -> Invocation {
    invocation(f, value).on(index).by(index)
}

fn eventual(read: Invocation) -> Invocation {
    Invocation { consistency: Some(Consistency::Eventual), ..read }
}

impl IndexGenerator {
    pub(super) fn new(
        table: Box<dyn Generator>,
        shape: &Shape,
        features: &Features,
        deadline: Deadline,
    ) -> Self {
        let has_global = features.has(Feature::GlobalIndex);
        let adds_index = has_global && features.has(Feature::AddedIndex);
        let mut checkpoints = IndexCheckpoints::new(deadline.wait);
        if has_global {
            checkpoints.items.add_index(GLOBAL.name, Duration::ZERO);
        }
        Self {
            table,
            checkpoints,
            rng: ChaCha8Rng::seed_from_u64(!shape.seed),
            has_local: features.has(Feature::LocalIndex),
            epoch: 0,
            epochs: 1,
            globals: Vec::from_iter(has_global.then(|| (GLOBAL.name, CatchUp::new(deadline.wait, false)))),
            backfill: if adds_index { Backfill::Unscheduled } else { Backfill::Over },
            rejections: 0,
            deadline,
            phase: Phase::Load,
            open: 0,
            expected: BTreeMap::new(),
        }
    }

    /// The next operation on an index; none if the table's turn has come.
    fn operation(&mut self, now: Duration) -> Option<Invocation> {
        match self.backfill {
            Backfill::Unscheduled => self.backfill = Backfill::StatusDue(now + ADD_AFTER),
            Backfill::StatusDue(due) if now >= due => {
                self.backfill = Backfill::StatusRequested;
                return Some(on_index(INDEX_STATUS, ADDED.name, Value::Null));
            }
            _ => {}
        }
        let partition = |group: usize| format!("g{group}");
        match self.rng.random_range(0..20) {
            0..4 if self.has_local => {
                let groups = MIX.groups_of(self.epoch);
                let group = if self.rng.random() { groups.start } else { self.rng.random_range(groups) };
                Some(on_index(INDEX_READ, LOCAL.name, json!([partition(group)])))
            }
            // A global index has the items of all epochs, so its reads become rarer as they grow.
            4 if !self.globals.is_empty() && self.rng.random_range(0..self.epochs) == 0 => {
                let index = self.globals[self.rng.random_range(0..self.globals.len())].0;
                let groups = if self.rng.random_ratio(1, WHOLE) { 0 } else { self.epochs * MIX.groups };
                Some(eventual(on_index(INDEX_READ, index, (0..groups).map(partition).collect())))
            }
            _ => None,
        }
    }

    /// The table's next operation. A write of a retired item goes to another.
    fn on_table(&mut self, context: &Context) -> Next {
        let mut next = self.table.next(context);
        if let Next::Op(op) = &mut next
            && let Some(key) = op.key.take_if(|_| op.f == "write")
        {
            op.key = Some(self.checkpoints.items.writable(key, self.epoch, context.time, &mut self.rng));
        }
        next
    }

    fn await_convergence(&mut self, context: &Context) -> Next {
        let mut next = Next::Done;
        for (index, catch_up) in &mut self.globals {
            let read = |value| on_index(INDEX_READ, index, value);
            match catch_up.turn(context) {
                Turn::Ask { is_last: false } => return Next::Op(eventual(read(json!([])))),
                Turn::Ask { .. } if self.deadline.is_bound => return Next::Op(read(json!([]))),
                Turn::Ask { .. } => return Next::Op(eventual(read(deadline::argument()))),
                Turn::Wait => next = Next::Wait(IDLE),
                Turn::Done => {}
            }
        }
        next
    }

    fn follow_epoch(&mut self, write: &Event) {
        if let Some(group) = write.key.as_ref().and_then(|key| Mix::group_of(&key.to_string())) {
            self.epoch = group / MIX.groups;
            self.epochs = self.epochs.max(self.epoch + 1);
        }
    }

    fn update_backfill(&mut self, event: &Event) {
        let status = event.value.as_str().unwrap_or_default();
        let is_active = status.eq_ignore_ascii_case("ACTIVE");
        if is_active {
            self.globals.push((ADDED.name, CatchUp::new(self.deadline.wait, false)));
            self.checkpoints.items.add_index(ADDED.name, Duration::from_nanos(event.time));
        }
        // A rejection may pass, or only mean that the index exists. So the requests go on, but less often.
        self.rejections += u32::from(event.value.get(REJECTED).is_some());
        let due = Duration::from_nanos(event.time) + STATUS_EVERY * self.rejections.max(1);
        self.backfill = if is_active { Backfill::Over } else { Backfill::StatusDue(due) };
    }

    fn update_convergence(&mut self, event: &Event) {
        let global = self.globals.iter_mut().find(|(index, _)| event.via.as_deref() == Some(index));
        let Some((_, catch_up)) = global else { return };
        if event.kind == EventType::Invoke {
            return catch_up.begin(event.process);
        }
        catch_up.stop_if_capped(event);
        let mut entries: Vec<_> = entries(&event.value).collect();
        entries.sort_unstable();
        let expected = self.expected.iter().map(|(key, value)| (Some(key.as_str()), Some(*value)));
        catch_up.end(event.process, event.kind == EventType::Ok && expected.eq(entries));
    }
}

impl Generator for IndexGenerator {
    fn next(&mut self, context: &Context) -> Next {
        match self.phase {
            Phase::Load => self.operation(context.time).map_or_else(|| self.on_table(context), Next::Op),
            Phase::Draining if self.open > 0 => Next::Wait(IDLE),
            Phase::Draining | Phase::FinalReads => {
                self.phase = Phase::FinalReads;
                match self.table.next(context) {
                    Next::Done => self.await_convergence(context),
                    next => next,
                }
            }
        }
    }

    fn update(&mut self, event: &Event) {
        let is_invocation = event.kind == EventType::Invoke;
        self.open = if is_invocation { self.open + 1 } else { self.open.saturating_sub(1) };
        let is_final = self.phase == Phase::FinalReads;
        if self.phase == Phase::Load {
            self.checkpoints.items.update(event);
        }
        if is_invocation && event.f == "write" {
            self.follow_epoch(event);
        }
        match event.f.as_str() {
            INDEX_STATUS if !is_invocation => self.update_backfill(event),
            INDEX_READ if is_final => self.update_convergence(event),
            INDEX_STATUS | INDEX_READ => {}
            _ => self.table.update(event),
        }
        if let Some(key) =
            event.key.as_ref().filter(|_| is_final && event.f == "read" && event.kind == EventType::Ok)
        {
            let key = key.to_string();
            match event.value.as_i64().filter(|value| index_key(&key, *value).is_some()) {
                Some(value) => self.expected.insert(key, value),
                None => self.expected.remove(&key),
            };
        }
    }

    /// Without a bound on the lag, a checkpoint could prove nothing.
    fn begin_checkpoint(&mut self) {
        if self.deadline.is_bound {
            self.checkpoints.begin();
        }
    }

    fn checkpoint(&mut self) -> Option<&mut dyn Checkpoint> {
        self.checkpoints.current().filter(|_| self.phase == Phase::Load)
    }

    fn blind_spots(&self) -> Vec<String> {
        self.table.blind_spots()
    }

    fn finish(&mut self) {
        if self.phase == Phase::Load {
            self.phase = Phase::Draining;
            self.table.finish();
        }
    }
}

#[cfg(test)]
mod tests;
