//! The online isolation check: a [`Monitor`] receives a run's events as they happen, and reports definite violations. A
//! *generation* is a fixed number of consecutive events, and an *item* is a key's list or register.
//!
//! In a long run, only recent transactions can still join a cycle. Transactions that share an item must follow real-time
//! order, so if the item contradicts that order, the two form a cycle on their own. The monitor therefore keeps the last
//! two *generations* of events, plus older transactions that wrote or read the latest versions of an item that is still
//! being read. When a generation is full, it checks all of these as one history and drops the older generation. Memory does
//! not grow with the run, and every transaction is checked twice.
//!
//! **It is sound**: the retained transactions are unchanged, so a cycle among them is a cycle of the whole history. Only a
//! value with no known writer may come from a dropped transaction ([`DroppedPrefix`]). **It is not complete**: it misses cycles that
//! span more than a generation and that real time does not shorten, and reads of register values overwritten long ago. The
//! check of the whole history finds those.
//!
//! Each value must be written to an object only once. The monitor cannot detect that a dropped value is written again.

use super::diagnosis::examine_so_far;
use super::observations::step::Objects;
use super::observations::{DroppedPrefix, ParsedHistory};
use super::versions::Versions;
use super::{Isolation, Phenomenon, Within};
use crate::history::{Event, History, Outcome, Process};
use crate::verdict::{Budget, CheckResult};

/// The default number of events per generation. They take some tens of megabytes.
pub const GENERATION: usize = 1 << 16;

/// The number of latest versions kept for an item that is still being read.
const VERSIONS: usize = 64;

const BUDGET: Budget = Budget { steps: 10_000_000, bytes: 256 << 20 };

/// Checks transactions during a run.
#[derive(Debug)]
pub struct Monitor {
    check: Isolation,
    generation: usize,
    /// The retained events, in history order.
    events: Vec<Event>,
    /// Where the younger generation begins.
    young: usize,
    past: DroppedPrefix,
}

impl Monitor {
    /// A monitor that applies `check` to a new history, with `generation` events per generation (usually [`GENERATION`]).
    #[must_use]
    pub fn new(check: Isolation, generation: usize) -> Self {
        // If the level allows reading a later write, a value with no known writer may yet be written.
        let is_timed = check.level.is_refuted_by(Phenomenon::CircularInformation, Within::Items);
        let past = DroppedPrefix {
            goes_on: true,
            open: !is_timed,
            until: (!is_timed).then_some(0),
            ..DroppedPrefix::default()
        };
        Self { check, generation, events: Vec::new(), young: 0, past }
    }

    /// Takes the next event, and ignores those of the nemesis. When a generation is full, checks the retained events, drops the
    /// old ones, and returns the result; otherwise returns `None`. No later event can undo the result's anomalies.
    pub fn observe(&mut self, event: Event) -> Option<CheckResult> {
        if event.process == Process::Nemesis {
            return None;
        }
        self.events.push(event);
        (self.events.len() - self.young >= self.generation).then(|| self.judge(true))
    }

    /// Checks the retained events now, and returns the result. Drops none, unless they are not valid transactions: then the
    /// result is undecided, and all are dropped.
    pub fn look(&mut self) -> CheckResult {
        self.judge(false)
    }

    /// How many events are held: a measure of the memory in use.
    #[must_use]
    pub fn held(&self) -> usize {
        self.events.len()
    }

    fn judge(&mut self, forgets: bool) -> CheckResult {
        let judged = History::new(&self.events).map_err(|error| error.to_string()).and_then(|history| {
            let parsed = ParsedHistory::after(self.past, self.check.objects, history.operations());
            let parsed = parsed.map_err(|error| error.to_string())?;
            let (report, versions) = examine_so_far(self.check.level, &parsed, &BUDGET);
            Ok((report.into_result(&history), forgets.then(|| self.retained(&parsed, &versions))))
        });
        let (answer, sorted) = match judged {
            Ok(judged) => judged,
            // The events are not valid transactions, so assume nothing about the past.
            Err(why) => {
                let writes = self.past.writes + self.events.len();
                let past = DroppedPrefix { until: Some(0), writes, open: true, emptied: true, ..self.past };
                (CheckResult::undecided(why), Some((Vec::new(), past)))
            }
        };
        if let Some((mut kept, past)) = sorted {
            kept.resize(self.events.len(), false);
            let mut kept = kept.into_iter();
            self.events.retain(|_| kept.next().unwrap_or(false));
            (self.young, self.past) = (self.events.len(), past);
        }
        answer
    }

    /// For each held event, whether to retain it: those of transactions that are pending or completed in the younger
    /// generation, or that wrote or read the latest versions of a key that those read. Also returns the summary of all
    /// transactions dropped so far.
    fn retained(&self, parsed: &ParsedHistory<'_>, versions: &Versions) -> (Vec<bool>, DroppedPrefix) {
        let is_young = |by: u32| parsed.operation(by).ret.is_none_or(|ret| ret >= self.young);
        let mut is_read = vec![false; parsed.keys.len()];
        parsed.keys_read().filter(|&(by, _)| is_young(by)).for_each(|(_, key)| is_read[key as usize] = true);
        let mut stays: Vec<bool> = (0..parsed.operations.len() as u32).map(is_young).collect();
        versions.newest(parsed, &is_read, VERSIONS).into_iter().for_each(|by| stays[by as usize] = true);

        let mut past = self.past;
        for write in parsed.writes.iter().filter(|write| !stays[write.by as usize]) {
            past.writes += 1;
            past.emptied |= parsed.objects == Objects::Registers && write.value.is_null();
            past.open |= parsed.operation(write.by).outcome() == Outcome::Info;
        }
        let mut kept = vec![false; self.events.len()];
        for (operation, _) in parsed.operations.iter().zip(stays).filter(|(_, stays)| *stays) {
            kept[operation.call] = true;
            operation.ret.into_iter().for_each(|ret| kept[ret] = true);
        }
        if past.until.is_some() || kept.contains(&false) {
            past.until = Some(kept[..self.young].iter().filter(|kept| **kept).count());
        }
        (kept, past)
    }
}
