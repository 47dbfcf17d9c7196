//! The judgement over a stream: a [`Monitor`] is fed the events of a run as they happen, and finds what is certainly wrong.
//!
//! Of a long run only the last transactions can still be part of a circle. Whoever begins after a transaction has ended, and
//! has an item in common with it, must come after it: if that item shows something else, these two are a circle by
//! themselves. So the monitor holds the last two *generations* of events, and of older ones only the transactions that wrote
//! or read the last versions of an item which is still read. When a generation is full, all of them are judged, as a whole history would be, and
//! the older one is forgotten. Memory does not grow with the run, and every transaction is judged twice.
//!
//! **What it finds is certain**: each transaction that is left says what it said before, so a circle among them is one of
//! the whole history. Only what nobody seems to have written may have been written by somebody forgotten ([`Past`]).
//! **Silence proves nothing**: it misses circles longer than a generation, which real time does not shorten, and of
//! registers what had been replaced long before. The check of the whole history misses nothing.
//!
//! Every value must be written to an object once. The monitor cannot know that a forgotten one is written again.

use super::diagnosis::examine_so_far;
use super::observations::step::Objects;
use super::observations::{Past, Reading};
use super::versions::Versions;
use super::{Isolation, Phenomenon, Within};
use crate::history::{Event, History, Outcome, Process};
use crate::verdict::{Budget, CheckResult};

/// Events of a generation: some tens of megabytes.
pub const GENERATION: usize = 1 << 16;

/// Of an item that is still read, so many of the last versions are remembered.
const VERSIONS: usize = 64;

/// What one look may cost.
const BUDGET: Budget = Budget { steps: 10_000_000, bytes: 256 << 20 };

/// Watches transactions while they are made.
#[derive(Debug)]
pub struct Monitor {
    check: Isolation,
    generation: usize,
    /// What may still matter, in its order.
    events: Vec<Event>,
    /// Where the younger generation begins.
    young: usize,
    past: Past,
}

impl Monitor {
    /// A monitor of a history that begins now, which forgets in steps of so many events ([`GENERATION`]).
    #[must_use]
    pub fn new(check: Isolation, generation: usize) -> Self {
        // Who may see what is written later may as well see what nobody has written yet.
        let is_timed = check.level.is_refuted_by(Phenomenon::CircularInformation, Within::Items);
        let past =
            Past { goes_on: true, open: !is_timed, until: (!is_timed).then_some(0), ..Past::default() };
        Self { check, generation, events: Vec::new(), young: 0, past }
    }

    /// Takes the next event. An answer whenever a generation is full: what it finds is wrong whatever comes later.
    pub fn observe(&mut self, event: Event) -> Option<CheckResult> {
        if event.process == Process::Nemesis {
            return None;
        }
        self.events.push(event);
        (self.events.len() - self.young >= self.generation).then(|| self.judge(true))
    }

    /// Judges what there is now.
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
            let reading = Reading::after(self.past, self.check.objects, history.operations());
            let reading = reading.map_err(|error| error.to_string())?;
            let (report, versions) = examine_so_far(self.check.level, &reading, &BUDGET);
            Ok((report.into_result(&history), forgets.then(|| self.sort_out(&reading, &versions))))
        });
        let (answer, sorted) = match judged {
            Ok(judged) => judged,
            // These are no transactions: anything may have happened.
            Err(why) => {
                let writes = self.past.writes + self.events.len();
                let past = Past { until: Some(0), writes, open: true, emptied: true, ..self.past };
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

    /// Which events may still matter, and what is known of all others.
    fn sort_out(&self, reading: &Reading<'_, '_>, versions: &Versions) -> (Vec<bool>, Past) {
        let is_young = |by: u32| reading.operation(by).ret.is_none_or(|ret| ret >= self.young);
        let mut is_read = vec![false; reading.keys.len()];
        reading.keys_read().filter(|&(by, _)| is_young(by)).for_each(|(_, key)| is_read[key as usize] = true);
        let mut stays: Vec<bool> = (0..reading.operations.len() as u32).map(is_young).collect();
        versions.newest(reading, &is_read, VERSIONS).into_iter().for_each(|by| stays[by as usize] = true);

        let mut past = self.past;
        for write in reading.writes.iter().filter(|write| !stays[write.by as usize]) {
            past.writes += 1;
            past.emptied |= reading.objects == Objects::Registers && write.value.is_null();
            past.open |= reading.operation(write.by).outcome() == Outcome::Info;
        }
        let mut kept = vec![false; self.events.len()];
        for (operation, _) in reading.operations.iter().zip(stays).filter(|(_, stays)| *stays) {
            kept[operation.call] = true;
            operation.ret.into_iter().for_each(|ret| kept[ret] = true);
        }
        if past.until.is_some() || kept.contains(&false) {
            past.until = Some(kept[..self.young].iter().filter(|kept| **kept).count());
        }
        (kept, past)
    }
}
