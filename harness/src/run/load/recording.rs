//! Records the load's events, and passes them to the generator, the online monitor and the scenarios.
//!
//! If the client reports sessions, only a response tells which session, and so which `process` and `client`, an operation
//! belongs to. The recorder then holds each invocation until its completion. The generator knows only workers: it sees the
//! events at once, and with their worker's number.
//!
//! An invocation that is still open after 250 ms is written with a `process` of its own and no `client`, and its line is
//! corrected when it completes. So a `kill -9` of growler loses about the last 250 ms of the history. A reader of a live run
//! must stop at the length that the file had when it was opened, as `growler check` does.

use std::time::Duration;

use growler_checker::history::{Event, EventType, Number, Process};
use growler_nemesis::scenario::messages::Served;
use growler_results::history::writer::hold_for_session;
use growler_workloads::generator::stale_finals::StaleFinals;
use growler_workloads::workload::{Completion, Invocation, Service};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::process_ids::Processes;
use super::routing::service_of;
use super::{Load, Source};
use crate::run::recording::stops::ClockJumps;
use crate::target::Route;

/// The step between the `client` numbers of one client's sessions: the least power of ten above `clients`, the number of
/// clients, but at least 1000. So the last digits name the client.
pub(crate) fn session_step(clients: u64) -> u64 {
    10_u64.pow(clients.max(100).ilog10() + 1)
}

impl Load {
    /// Makes the load track its writes, so that a stale final read is repeated once the system has had time to settle, and
    /// then until `deadline`. `before` holds the events of the set-up.
    pub(crate) fn repeat_stale_finals(&self, before: &[Event], deadline: Option<Duration>) {
        let mut stale_finals = StaleFinals::until(deadline);
        before.iter().for_each(|event| stale_finals.update(event));
        self.source.lock().stale_finals = Some(stale_finals);
    }

    /// Makes the load record each period in which growler did not run as a jump of the servers' clocks.
    pub(crate) fn record_clock_jumps(&self) {
        self.source.lock().clock_jumps = Some(ClockJumps::default());
    }

    /// Returns a channel of the operations that succeed from now on. Only the first caller's channel receives any.
    pub(crate) fn report_successes(&self) -> UnboundedReceiver<Served> {
        let (sender, receiver) = unbounded_channel();
        self.successes.get_or_init(|| sender);
        receiver
    }

    pub(super) fn report(&self, op: &Invocation, completion: &Completion, invoked: Duration) {
        let Some(successes) = self.successes.get().filter(|_| completion.kind == EventType::Ok) else {
            return;
        };
        let node =
            op.node.filter(|_| !matches!(self.route, Route::Shared)).and_then(|node| self.nodes.get(node));
        // The receiver may be gone, since the scenarios end before the load does.
        let _ = successes.send(Served {
            node: node.map(ToString::to_string),
            partition: completion.partition.clone(),
            is_write: service_of(op, self.custom_reads) == Service::Write,
            invoked,
        });
    }

    /// Records an event, and returns it with its index and time. First records any jumps of the clocks, and the scheduled
    /// invocations that are due, such as that of an expiry.
    pub(super) fn record(&self, source: &mut Source, event: Event) -> Event {
        for jump in source.clock_jumps.as_mut().map(|jumps| jumps.take(self.clock)).unwrap_or_default() {
            let recorded = self.recorder.record(jump);
            self.feed.iter().for_each(|feed| feed.send(recorded.clone()));
        }
        while let Some(event) = source.scheduled.take(|| self.clock.age()) {
            let scheduled = self.append(source, event);
            self.release(scheduled.index, |_| ());
        }
        self.append(source, event)
    }

    /// Records `event`, the completion of the invocation with the index `invocation`, and frees its process number unless it is
    /// indeterminate. With sessions, both events get their session's `client`, and a fresh `process` if `is_new_session`.
    pub(super) fn record_completion(
        &self,
        source: &mut Source,
        (invocation, event): (u64, Event),
        processes: &mut Processes,
        is_new_session: bool,
    ) {
        let process = if is_new_session { Process::Client(processes.take()) } else { event.process };
        if let (EventType::Ok | EventType::Fail, Process::Client(number)) = (event.kind, process) {
            processes.give_back(number);
        }
        let added = processes.earlier_sessions * self.session_step.unwrap_or(0);
        let client = event.client.and_then(|client| Number::new(client.get() + added));
        for index in [invocation, self.record(source, event).index] {
            self.release(index, |event| (event.process, event.client) = (process, client));
        }
    }

    fn append(&self, source: &mut Source, event: Event) -> Event {
        let is_held = self.session_step.is_some();
        let recorded =
            if is_held { hold_for_session(&self.recorder, event) } else { self.recorder.record(event) };
        source.generator.update(&recorded);
        source.stale_finals.iter_mut().for_each(|stale_finals| stale_finals.update(&recorded));
        source.minimums.note(&recorded);
        source.emptying.update(&recorded);
        if let Some(feed) = self.feed.as_ref().filter(|_| !is_held) {
            feed.send(recorded.clone());
        }
        recorded
    }

    fn release(&self, index: u64, amend: impl FnOnce(&mut Event)) {
        if self.session_step.is_none() {
            return;
        }
        let written = self.recorder.release(index, amend);
        if let Some(feed) = &self.feed {
            written
                .into_iter()
                .filter(|event| event.process != Process::Nemesis)
                .for_each(|event| feed.send(event));
        }
    }
}
