//! The online linearizability check for registers: raises an alarm at the completion that makes a violation certain.
//!
//! A *job* is an operation with the interval in which it may take effect. An *opaque refusal* is a failed condition that does
//! not report the value it observed.
//!
//! A [`Monitor`] receives the events of a run as they happen. For each key it holds a [window](super::item::window) of
//! the operations that may still matter, so its memory depends on the number of open operations, not the length of the
//! run. The window is checked again after each `ok` or `fail` completion, which takes microseconds.
//!
//! An alarm is never false: no later event can make the history linearizable. It is not a verdict and has no certificate;
//! the whole history is checked after the run. The absence of an alarm proves nothing: keys on which a value is written
//! twice are abandoned, opaque refusals are not checked, and [`super::item::window`] lists further gaps.

use std::collections::{BTreeSet, HashMap};

use serde_json::Value;

use super::general::{END, Job, Limits};
use super::item::window::{SILENT, Window};
use super::register::object::{Entry, action_of};
use super::register::problem::as_recorded;
use crate::history::{Event, EventType, Key, Moment, Operation, Outcome, Process};
use crate::specification::register::{ABSENT, Need, RegisterOp, Symbol, symbol};

/// A violation that has become certain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alarm {
    /// The key whose history is not linearizable.
    pub key: Option<Key>,
    /// The completion that made it certain: how many events came before it.
    pub position: u64,
}

/// Checks a history of registers as it is recorded.
#[derive(Debug, Default)]
pub struct Monitor {
    items: HashMap<Option<Key>, Item>,
    /// Each process's open invocation, and its moment.
    open: HashMap<u64, (Event, Moment)>,
    events: u64,
}

#[derive(Debug)]
struct Item {
    window: Window,
    symbols: HashMap<Value, Symbol>,
    /// The calls of its open operations.
    open: BTreeSet<Moment>,
    /// The window length that triggers the next compaction.
    enough: usize,
    /// The key is no longer checked: there was an alarm, or a value was written twice.
    is_settled: bool,
}

const LIMITS: Limits = Limits { steps: 1_000_000, bytes: 1 << 26 };

/// The minimum number of jobs in a window at which those that no longer matter are discarded.
const SHORT: usize = 32;

impl Monitor {
    /// A monitor of a history that begins now.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Processes the next event, and returns an alarm if it proves that its key's history is not linearizable. Each key
    /// raises at most one alarm. Events that cannot belong to a history are ignored.
    pub fn observe(&mut self, event: &Event) -> Option<Alarm> {
        let position = self.events;
        self.events += 1;
        let Process::Client(process) = event.process else { return None };
        let moment = Moment::from(u32::try_from(self.events).ok()?);
        if event.kind == EventType::Invoke {
            let item = self.items.entry(event.key.clone()).or_insert_with(Item::new);
            item.invoke(event, moment);
            self.open.insert(process, (event.clone(), moment));
            return None;
        }
        let (invocation, call) = self.open.remove(&process)?;
        let item = self.items.get_mut(&invocation.key)?;
        let is_certain = item.complete(&invocation, call, event, moment);
        is_certain.then(|| Alarm { key: invocation.key.clone(), position })
    }

    /// How many operations are held, over all keys: a measure of the memory in use.
    #[must_use]
    pub fn held(&self) -> usize {
        self.items.values().map(|item| item.window.len()).sum()
    }
}

impl Item {
    fn new() -> Self {
        Self {
            window: Window::new(),
            symbols: HashMap::from([(Value::Null, ABSENT)]),
            open: BTreeSet::new(),
            enough: SHORT,
            is_settled: false,
        }
    }

    fn invoke(&mut self, event: &Event, moment: Moment) {
        if self.is_settled {
            return;
        }
        self.open.insert(moment);
        let op = self.job(event, moment, None, END).map_or(SILENT, |job| job.op);
        self.window.push(op, moment);
    }

    /// Records the `completion`, at `moment`, of the operation invoked at `call`, and checks the window unless it is `info`.
    /// Returns true if it makes a violation certain. After that, or if a value was written twice, the key is no longer checked.
    fn complete(&mut self, invocation: &Event, call: Moment, completion: &Event, moment: Moment) -> bool {
        if self.is_settled {
            return false;
        }
        self.open.remove(&call);
        if completion.kind == EventType::Info {
            // An indeterminate operation stays an optional job without a return.
            return false;
        }
        let job = self.job(invocation, call, Some(completion), moment);
        let Some(held) = self.window.called_at(call) else { return false };
        *held = job.unwrap_or(Job { op: SILENT, call, ret: END, must: false });
        // Check after a failed write too: its value may have been observed.
        match self.window.conflict(self.symbols.len(), LIMITS) {
            Ok(None) => {}
            Ok(Some(_)) => {
                self.settle();
                return true;
            }
            Err(_) => self.settle(),
        }
        if self.window.len() >= self.enough {
            self.forget(moment);
        }
        false
    }

    /// The job of the operation invoked at `call`, given its `completion` at `moment`, if any; interns its values. `None` if it
    /// constrains nothing, is malformed, or is an opaque refusal.
    fn job(
        &mut self,
        invocation: &Event,
        call: Moment,
        completion: Option<&Event>,
        moment: Moment,
    ) -> Option<Job<RegisterOp>> {
        let operation = Operation { index: 0, call: 0, ret: completion.map(|_| 1), invocation, completion };
        let symbols = &mut self.symbols;
        let mut symbol = |value: &Value| {
            let fresh = symbol(symbols.len());
            *symbols.entry(value.clone()).or_insert(fresh)
        };
        let action = action_of("cas-register", &operation, &mut symbol).ok()??;
        let outcome = operation.outcome();
        if outcome == Outcome::Fail && action.wrote().is_some() {
            return None;
        }
        let ret = (outcome != Outcome::Info).then_some(moment);
        let job = as_recorded(&Entry { op: 0, call, ret, action });
        (!matches!(job.op.need, Need::Not(_))).then_some(job)
    }

    fn settle(&mut self) {
        self.is_settled = true;
        self.window = Window::new();
        self.symbols = HashMap::new();
        self.open.clear();
    }

    /// Discards the window's jobs that no longer matter at `moment`, the current one, and renumbers the values still in use.
    fn forget(&mut self, moment: Moment) {
        let open = self.open.first().copied().unwrap_or(moment);
        self.window.forget(self.symbols.len(), open, LIMITS);
        let mut names = vec![None; self.symbols.len()];
        names[ABSENT as usize] = Some(ABSENT);
        let mut fresh = ABSENT;
        let mut rename = |value: Symbol| {
            *names[value as usize].get_or_insert_with(|| {
                fresh += 1;
                fresh
            })
        };
        for job in self.window.jobs_mut() {
            job.op = job.op.renamed(&mut rename);
        }
        self.symbols.retain(|_, symbol| match names[*symbol as usize] {
            Some(name) => {
                *symbol = name;
                true
            }
            None => false,
        });
        self.enough = (self.window.len() * 2).max(SHORT);
    }
}
