//! Registers that are carried across the windows of a watch, to find writes that are lost long after they were acknowledged.
//!
//! A *window* is one of the consecutive runs of a *watch* (`growler watch`).
//!
//! Each register is written once, under a key that is never used again, and is carried only if that write was acknowledged. So
//! no late write can change it. Every later window's history begins with a copy of that write, which says when it was
//! acknowledged, and the ordinary checks verify the reads.
//! A register that is no longer carried is *retired*.
//!
//! Slot `i` gets a new key every `2^(i+1)` windows, so the keys have a wide range of ages. For example, slot 0 is
//! replaced after windows 1, 3, 5, …, slot 1 after windows 2, 6, 10, …, and slot 2 after windows 4, 12, 20, ….

use std::sync::Arc;
use std::time::Duration;

use growler_checker::history::{CarriedWrite, Event, EventType, Key};
use growler_workloads::generator::{FinalReads, invocation};
use growler_workloads::workload::{Checkpoint, Context, Disturbance, Generator, Invocation, Next};
use parking_lot::Mutex;
use serde_json::Value;

use crate::clock::nanoseconds;

/// The prefix of the keys of carried registers.
pub(crate) const PREFIX: &str = "carried-";
/// The values of carried registers count up from here, above every value that a workload writes in one window.
const FIRST_VALUE: u64 = 1_000_000_000_000;
/// Every key is read at least this often, if the rate allows.
const PERIOD: Duration = Duration::from_secs(20);
/// The workload's generator is called at least this many times between two operations on carried registers.
const SPACING: u32 = 3;

/// Whether an operation on this key is one on a carried register.
pub(crate) fn is_carried(key: Option<&Key>) -> bool {
    key.is_some_and(|key| key.to_string().starts_with(PREFIX))
}

#[derive(Debug, Clone)]
struct Register {
    key: Key,
    value: Value,
    /// The window and the time of the acknowledgement; none while the write is open.
    acknowledged: Option<(u64, jiff::Timestamp)>,
    /// Whether a read returned another value. The register is then retired, so that only one window reports it.
    differed: bool,
}

impl Register {
    fn write(&self) -> Invocation {
        Invocation { key: Some(self.key.clone()), ..invocation("write", self.value.clone()) }
    }

    fn read(&self) -> Invocation {
        Invocation { key: Some(self.key.clone()), ..invocation("read", Value::Null) }
    }
}

/// The carried registers of a watch.
#[derive(Debug)]
pub(crate) struct Carried {
    slots: Vec<Option<Register>>,
    cursor: usize,
    written: u64,
    window: u64,
    /// Keys that are no longer carried, and may still exist.
    pub(crate) retired: Vec<String>,
}

impl Carried {
    pub(crate) fn new(keys: usize) -> Self {
        Self { slots: vec![None; keys], cursor: 0, written: 0, window: 0, retired: Vec::new() }
    }

    /// Begins a window, and returns the acknowledged writes that its history begins with, each with its real time.
    pub(crate) fn begin(&mut self, window: u64) -> Vec<(Invocation, CarriedWrite)> {
        self.window = window;
        let repeated = |register: &Register| {
            let (window, time) = register.acknowledged?;
            let age = Duration::try_from(jiff::Timestamp::now().duration_since(time)).unwrap_or_default();
            let acknowledged = time.strftime("%Y-%m-%d %H:%M:%S%.3f UTC").to_string();
            Some((register.write(), CarriedWrite { window, acknowledged, age_ns: nanoseconds(age) }))
        };
        self.slots.iter().flatten().filter_map(repeated).collect()
    }

    /// Ends a window, and retires the registers that are due for replacement, were never acknowledged, or were read
    /// with a wrong value.
    pub(crate) fn end(&mut self) {
        let oldest = self.window.trailing_zeros() as usize;
        for (at, slot) in self.slots.iter_mut().enumerate() {
            let old = slot.take_if(|old| at == oldest || old.differed || old.acknowledged.is_none());
            self.retired.extend(old.map(|old| old.key.to_string()));
        }
    }

    /// Retires every register, at the end of the watch.
    pub(crate) fn retire_all(&mut self) {
        self.retired.extend(self.slots.drain(..).flatten().map(|old| old.key.to_string()));
    }

    fn next(&mut self) -> Option<Invocation> {
        let at = self.cursor % self.slots.len().max(1);
        self.cursor = at + 1;
        match self.slots.get_mut(at)? {
            Some(register) => register.acknowledged.map(|_| register.read()),
            empty => {
                self.written += 1;
                let (key, value) = (format!("{PREFIX}{}", self.written), FIRST_VALUE + self.written);
                let new =
                    Register { key: key.into(), value: value.into(), acknowledged: None, differed: false };
                Some(empty.insert(new).write())
            }
        }
    }

    fn update(&mut self, event: &Event) {
        let register = self.slots.iter_mut().flatten().find(|one| Some(&one.key) == event.key.as_ref());
        let Some(register) = register.filter(|_| event.kind == EventType::Ok) else { return };
        if event.f == "write" {
            register.acknowledged = Some((self.window, jiff::Timestamp::now()));
        } else {
            register.differed |= *event.value != register.value;
        }
    }
}

/// Wraps a workload's generator: it interleaves writes and reads of the carried registers with the workload's operations, and
/// reads each register after the workload's final reads.
pub(crate) struct Carrying {
    workload: Box<dyn Generator>,
    carried: Arc<Mutex<Carried>>,
    /// Only clients below this number get operations on carried registers.
    clients: u64,
    interval: Duration,
    due: Duration,
    /// The calls of the workload's generator since the last operation on a carried register.
    since: u32,
    is_ending: bool,
    /// The final reads of the carried registers, which follow those of the workload.
    final_reads: Option<FinalReads>,
}

impl Carrying {
    pub(crate) fn new(
        workload: Box<dyn Generator>,
        carried: Arc<Mutex<Carried>>,
        window: Duration,
        clients: u64,
    ) -> Self {
        let interval = PERIOD.min(window / 2) / carried.lock().slots.len().max(1) as u32;
        Self {
            workload,
            carried,
            clients,
            interval,
            due: Duration::ZERO,
            since: 0,
            is_ending: false,
            final_reads: None,
        }
    }
}

impl Generator for Carrying {
    fn next(&mut self, context: &Context) -> Next {
        if let Some(reads) = &mut self.final_reads {
            return reads.next(context);
        }
        if !self.is_ending
            && context.client < self.clients
            && self.since >= SPACING
            && context.time >= self.due
        {
            (self.since, self.due) = (0, context.time + self.interval);
            if let Some(op) = self.carried.lock().next() {
                return Next::Op(op);
            }
        }
        self.since = self.since.saturating_add(1);
        match self.workload.next(context) {
            Next::Done => {
                let reads = self.carried.lock().slots.iter().flatten().map(Register::read).collect();
                self.final_reads.insert(FinalReads::new(reads)).next(context)
            }
            next => next,
        }
    }

    fn next_write(&mut self, context: &Context) -> Next {
        self.workload.next_write(context)
    }

    fn update(&mut self, event: &Event) {
        if !is_carried(event.key.as_ref()) {
            return self.workload.update(event);
        }
        self.carried.lock().update(event);
        if let Some(reads) = &mut self.final_reads {
            reads.update(event);
        }
    }

    fn races(&self) -> Option<&dyn growler_workloads::race_source::RaceSource> {
        self.workload.races()
    }

    fn witness(&mut self) -> Option<growler_workloads::workload::Witness> {
        self.workload.witness()
    }

    fn fresh_write(&mut self) -> Option<Invocation> {
        self.workload.fresh_write()
    }

    fn follow(&mut self, disturbance: &Disturbance) {
        self.workload.follow(disturbance);
    }

    fn begin_checkpoint(&mut self) {
        self.workload.begin_checkpoint();
    }

    fn checkpoint(&mut self) -> Option<&mut dyn Checkpoint> {
        self.workload.checkpoint()
    }

    fn outage_begins(&mut self) {
        self.workload.outage_begins();
    }

    fn burst(&mut self, seed: u64) -> Option<Invocation> {
        self.workload.burst(seed)
    }

    fn finish(&mut self) {
        self.is_ending = true;
        self.workload.finish();
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::Process;

    use super::*;

    fn complete(carried: &mut Carried, kind: EventType, value: Option<Value>) {
        let op = carried.next().unwrap();
        let event = Event::new(Process::Client(0), kind, op.f, value.unwrap_or(op.value));
        carried.update(&Event { key: op.key, ..event });
    }

    #[test]
    fn only_acknowledged_writes_are_carried_and_a_loss_is_reported_once() {
        let mut carried = Carried::new(3);
        carried.begin(1);
        for kind in [EventType::Ok, EventType::Info, EventType::Ok] {
            complete(&mut carried, kind, None);
        }
        carried.end();
        assert_eq!(carried.retired, ["carried-1", "carried-2"]);
        let (write, original) = carried.begin(2).remove(0);
        assert_eq!((write.key, original.window), (Some("carried-3".into()), 1));
        for (kind, value) in
            [(EventType::Fail, None), (EventType::Fail, None), (EventType::Ok, Some(Value::Null))]
        {
            complete(&mut carried, kind, value);
        }
        carried.end();
        assert!(carried.begin(3).is_empty());
    }
}
