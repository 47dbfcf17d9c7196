//! Assembles a history from events in another tool's format.
//!
//! A missing index comes from the event's position, and a missing time from the previous event. Named clients get numbers.
//! No possible operation is dropped. Decreasing indexes, or a process with two open operations, are rejected with their
//! line. The pairing rules are the checker's ([`pair`]); this module only adds line numbers.

use std::collections::HashMap;

use growler_checker::history::{
    Event, EventType, PairError, Process, contradicts, has_only_completions, pair,
};
use growler_plan::check_time;

use super::edn::{ParseError, Position};
use super::values::check_depth;
use super::{independent, kafka};
use crate::history::ReadHistory;
use crate::history::limits::Allowance;

/// Collects events in the order of the file.
#[derive(Debug, Default)]
pub(super) struct Collector {
    history: ReadHistory,
    /// The line number at which each event begins. 32 bits suffice for a file that fits in memory.
    lines: Vec<u32>,
    /// Whether the file numbers its events, once one is read.
    has_indexes: Option<bool>,
    unnamed: Option<AnonymousOperations>,
    /// The names of processes, in order of first appearance.
    names: Vec<String>,
    /// The index of each name in `names`.
    name_indexes: HashMap<String, usize>,
    /// The position of each event with a named process, and the index of its name. They get numbers at the end.
    named_events: Vec<(usize, usize)>,
    /// The number after the highest process so far. The nemesis counts as 0.
    next_process: u64,
    /// The positions of the events with `:seek-to-beginning? true`.
    rewinds: Vec<usize>,
    /// Whether the format cannot record extra fields such as `:seek-to-beginning?`.
    omits_fields: bool,
    /// The events whose values are too deep unless they are pairs `[key value]`, and where each begins.
    deep: Vec<(usize, Position)>,
}

/// The most names that a warning lists.
const LISTED_MAX: usize = 5;

/// An event's process, as the file gives it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ProcessId {
    Numbered(u64),
    Nemesis,
    /// The name as it is written: `:a` and `"a"` differ.
    Named(String),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct OptionalFields {
    pub(super) index: Option<u64>,
    pub(super) time: Option<u64>,
    pub(super) process: Option<ProcessId>,
    /// Whether it has `:seek-to-beginning? true`.
    pub(super) rewinds: bool,
}

impl Collector {
    /// Creates a collector for a format that has only the process, type, function, value and error of an event.
    pub(super) fn without_fields() -> Self {
        Self { omits_fields: true, ..Self::default() }
    }

    /// Adds the next event of the file like `push` if the memory budget `allowance` has room, and otherwise records in
    /// `allowance` that it was skipped.
    pub(super) fn push_within(
        &mut self,
        allowance: &mut Allowance,
        event: Event,
        optional: OptionalFields,
        at: Position,
    ) -> Result<(), ParseError> {
        if allowance.admits(&mut self.history.events) {
            return self.push(event, optional, at);
        }
        allowance.skip(optional.time);
        Ok(())
    }

    /// Adds the next event of the file, which begins at `at`, and sets its index, time and process from `optional`. Fails if its
    /// index does not increase, its time is out of range, or only some events have an index or a process.
    pub(super) fn push(
        &mut self,
        mut event: Event,
        optional: OptionalFields,
        at: Position,
    ) -> Result<(), ParseError> {
        if *self.has_indexes.get_or_insert(optional.index.is_some()) != optional.index.is_some() {
            return Err(ParseError::new(
                at,
                "some operations have an :index and others have none; give all of them one, or none",
            ));
        }
        let before = self.history.events.last();
        event.index = optional.index.unwrap_or(self.lines.len() as u64);
        if let Some(before) = before.filter(|before| before.index >= event.index) {
            let (now, before) = (event.index, before.index);
            return Err(ParseError::new(
                at,
                format!(
                    "index {now} comes after index {before}: operations must be in real-time order, with increasing indexes or none"
                ),
            ));
        }
        event.time = optional.time.or(before.map(|before| before.time)).unwrap_or(0);
        check_time(event.time).map_err(|reason| ParseError::new(at, reason))?;
        self.name_process(&mut event, optional.process, at)?;
        self.rewinds.extend(optional.rewinds.then_some(self.lines.len()));
        if !event.value.is_text() && check_depth(&*event.value, at).is_err() {
            self.deep.push((self.lines.len(), at));
        }
        self.lines.push(u32::try_from(at.line).unwrap_or(u32::MAX));
        self.history.events.push(event);
        Ok(())
    }

    /// Sets an event's process to `who`; a named one is only noted, and numbered at the end. If the history has no processes,
    /// each operation gets its own. Fails if only some events have a process.
    fn name_process(
        &mut self,
        event: &mut Event,
        who: Option<ProcessId>,
        at: Position,
    ) -> Result<(), ParseError> {
        if self.is_empty() && who.is_none() {
            self.unnamed = Some(AnonymousOperations::default());
        }
        event.process = match (&mut self.unnamed, who) {
            (None, Some(ProcessId::Numbered(number))) => {
                self.next_process = self.next_process.max(number + 1);
                Process::Client(number)
            }
            (None, Some(ProcessId::Nemesis)) => {
                self.next_process = self.next_process.max(1);
                Process::Nemesis
            }
            (None, Some(ProcessId::Named(name))) => {
                self.note_name(name);
                return Ok(());
            }
            (Some(unnamed), None) => {
                Process::Client(unnamed.process_of(event).map_err(|reason| ParseError::new(at, reason))?)
            }
            (None, None) => {
                return Err(ParseError::new(at, "this operation has no :process, and others have one"));
            }
            (Some(_), Some(_)) => {
                return Err(ParseError::new(at, "this operation has a :process, and others have none"));
            }
        };
        Ok(())
    }

    /// Notes that the next event belongs to the process with this name.
    fn note_name(&mut self, name: String) {
        let name_index = *self.name_indexes.entry(name).or_insert_with_key(|name| {
            self.names.push(name.clone());
            self.names.len() - 1
        });
        self.named_events.push((self.history.events.len(), name_index));
    }

    pub(super) fn events(&mut self) -> &mut Vec<Event> {
        &mut self.history.events
    }

    pub(super) fn is_empty(&self) -> bool {
        self.history.events.is_empty()
    }

    pub(super) fn warn(&mut self, warning: String) {
        self.history.warnings.push(warning);
    }

    fn check_depths(&self) -> Result<(), ParseError> {
        let events = &self.history.events;
        self.deep.iter().try_for_each(|&(position, at)| check_depth(&*events[position].value, at).map(drop))
    }

    /// Numbers the named processes and returns the history. Unless it has only completions, this also renames transactions to
    /// `txn`, splits `[key value]` pairs, checks the pairing of events, and converts a Kafka history to operations on logs. Each
    /// conversion adds a warning.
    pub(super) fn finish(mut self) -> Result<ReadHistory, ParseError> {
        self.number_named_processes();
        let only_completions = has_only_completions(&self.history.events);
        if self.unnamed.is_some() && only_completions {
            self.warn("no operation has a :process; each is a session of its own".to_owned());
        } else if self.unnamed.is_some() {
            self.warn(
                "no operation has a :process; completions were matched with invocations by function and value"
                    .to_owned(),
            );
        }
        if only_completions {
            self.check_depths()?;
            return Ok(self.history);
        }
        if rename_transactions(&mut self.history.events) {
            self.warn("every value is a list of steps: all functions are treated as `txn`".to_owned());
        }
        if independent::split(&mut self.history.events) {
            self.warn(
                "every value is a pair [key value], as jepsen.independent writes them: each key is a \
                 separate object"
                    .to_owned(),
            );
        }
        self.check_depths()?;
        let events = &self.history.events;
        let error_at = |position: usize, reason: String| {
            let line = self.lines.get(position).copied().unwrap_or(0);
            ParseError::new(Position { line: line.into(), column: 1 }, reason)
        };
        let operations = pair(events).map_err(|error| {
            let position = events.partition_point(|event| event.index < index_of(&error));
            let reason = if events.get(position).is_some_and(is_echo) {
                NO_ECHO_MODEL.to_owned()
            } else {
                error.to_string()
            };
            error_at(position, reason)
        })?;
        if kafka::is_recognised(&operations) {
            let rewinds = (!self.omits_fields).then_some(self.rewinds.as_slice());
            let (events, warning) = kafka::as_logs(events, &operations, rewinds)
                .map_err(|(position, reason)| error_at(position, reason))?;
            self.history.events = events;
            self.warn(warning);
        }
        Ok(self.history)
    }

    /// Gives the named clients the numbers after the highest one in use. A name that has only `:info` events, none of them a
    /// transaction, invokes nothing and is treated as a nemesis. Adds warnings that list both kinds of names.
    fn number_named_processes(&mut self) {
        let events = &mut self.history.events;
        let mut given: Vec<Option<u64>> = vec![None; self.names.len()];
        for &(at, name_index) in &self.named_events {
            if given[name_index].is_none()
                && (events[at].kind != EventType::Info || events[at].value.is_transaction())
            {
                given[name_index] = Some(self.next_process);
                self.next_process += 1;
            }
        }
        for &(at, name_index) in &self.named_events {
            events[at].process = given[name_index].map_or(Process::Nemesis, Process::Client);
        }
        let list = |of: &dyn Fn(&str, Option<u64>) -> Option<String>| {
            let all: Vec<_> =
                self.names.iter().zip(&given).filter_map(|(name, given)| of(name, *given)).collect();
            let more = if all.len() > LISTED_MAX { ", …" } else { "" };
            (!all.is_empty()).then(|| format!("{}{more}", all[..all.len().min(LISTED_MAX)].join(", ")))
        };
        let clients = list(&|name, given| given.map(|number| format!("{name} is {number}")));
        let others = list(&|name, given| given.is_none().then(|| name.to_owned()));
        let clients = clients.map(|listed| format!("processes with names were given numbers: {listed}"));
        let others =
            others.map(|listed| format!("processes that never invoke are shown but not checked: {listed}"));
        self.history.warnings.extend(clients.into_iter().chain(others));
    }
}

/// Some tools call a read-only transaction `read`, and a write-only one `write`. If all invocations are transactions, this
/// renames them to `txn`. Returns whether any name changed.
fn rename_transactions(events: &mut [Event]) -> bool {
    let is_client = |event: &&mut Event| event.process != Process::Nemesis;
    let mut calls =
        events.iter().filter(|event| event.process != Process::Nemesis && event.kind == EventType::Invoke);
    let mut otherwise = false;
    let all = calls.all(|event| {
        otherwise |= event.f != "txn";
        event.value.is_transaction()
    });
    if all && otherwise {
        events.iter_mut().filter(is_client).for_each(|event| event.f = "txn".into());
    }
    all && otherwise
}

const NO_ECHO_MODEL: &str =
    "this is a history of Maelstrom's echo workload, which stores nothing, so growler has no model for it";

fn is_echo(event: &Event) -> bool {
    event.f == "echo" && event.value.get("type").is_some_and(|kind| kind == "echo_ok")
}

fn index_of(error: &PairError) -> u64 {
    match *error {
        PairError::StillOpen { index, .. }
        | PairError::NotOpen { index, .. }
        | PairError::Retired { index, .. }
        | PairError::Mismatch { index, .. }
        | PairError::Contradiction { index, .. }
        | PairError::Unsaid { index, .. } => index,
    }
}

/// The most open operations in a history without processes. Each completion is compared with all of them.
const OPEN_MAX: usize = 1_000;

/// The operations of a history without processes. Each gets its own process.
#[derive(Debug, Default)]
struct AnonymousOperations {
    next: u64,
    open: Vec<(u64, Event)>,
    has_invocations: bool,
}

impl AnonymousOperations {
    /// Returns a new process for an invocation, or for a transaction's completion if no invocation has been seen. For any other
    /// completion, closes the open operation that matches it and returns its process. Fails unless exactly one matches, or if
    /// too many are open.
    fn process_of(&mut self, event: &Event) -> Result<u64, String> {
        if event.kind == EventType::Invoke {
            if self.open.len() == OPEN_MAX {
                return Err(format!(
                    "{OPEN_MAX} operations are open at once; give every operation a :process"
                ));
            }
            self.has_invocations = true;
            let process = self.next;
            self.next += 1;
            self.open.push((process, event.clone()));
            return Ok(process);
        }
        if !self.has_invocations && (event.f == "txn" || event.value.is_transaction()) {
            self.next += 1;
            return Ok(self.next - 1);
        }
        let fits =
            |invoked: &Event| invoked.f == event.f && !contradicts(&event.f, &invoked.value, &event.value);
        let fitting: Vec<usize> = (0..self.open.len()).filter(|&at| fits(&self.open[at].1)).collect();
        match fitting[..] {
            [only] => Ok(self.open.remove(only).0),
            [] => Err(format!(
                "no open operation is completed by this `{}`; give every operation a :process",
                event.f
            )),
            _ => Err(format!(
                "{} open operations could be completed by this `{}`; give every operation a :process",
                fitting.len(),
                event.f
            )),
        }
    }
}

/// Numbers the processes that a JSON history names with strings, as the collector does for EDN. The parser has replaced each name
/// with a hash. They get the numbers after the highest one in use, and a warning says so.
pub(super) fn number_json_names(mut history: ReadHistory) -> ReadHistory {
    if !history.events.iter().any(|event| event.process.is_named()) {
        return history;
    }
    let after = |process| match process {
        Process::Client(number) if !process.is_named() => number.checked_add(1),
        _ => None,
    };
    let first = history.events.iter().filter_map(|event| after(event.process)).max().unwrap_or(0);
    let mut numbers = HashMap::new();
    for event in history.events.iter_mut().filter(|event| event.process.is_named()) {
        let next = first.wrapping_add(numbers.len() as u64);
        event.process = Process::Client(*numbers.entry(event.process).or_insert(next));
    }
    history
        .warnings
        .push(format!("processes with names were numbered from {first}, in the order of their first events"));
    history
}
