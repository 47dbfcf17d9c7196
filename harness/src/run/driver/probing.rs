//! Records the probes by which a workload finds out, before the load, what the server supports.
//!
//! They are in the history, and are checked like other operations. An extra client sends them, and ends before the load
//! begins. Coverage does not count them.

use growler_checker::history::{CarriedWrite, Event, EventType, Name, Process};
use growler_results::history::Recorder;
use growler_workloads::dynamodb::{Answer, Outcome, exchange};
use growler_workloads::workload::{Completion, Invocation, Journal};
use parking_lot::Mutex;

use crate::run::load::process_ids::Processes;
use crate::run::load::{completions, invoked, members};
use crate::run::recording::exchanges::ExchangeRecorder;
use crate::target::{Route, System};

/// Records what one client sends before the load.
pub(crate) struct Probing {
    recorder: Recorder,
    exchanges: ExchangeRecorder,
    destinations: Vec<String>,
    route: Route,
    /// The index of the first node that takes requests.
    home: usize,
    /// The number of the load's workers, which is also this client's number.
    concurrency: u64,
    processes: Mutex<Processes>,
    open: Mutex<Vec<Event>>,
    events: Mutex<Vec<Event>>,
}

impl Probing {
    /// Creates the recorder for a client that sends to the leader, or else to the first node that takes requests.
    /// `concurrency` is the number of workers of the later load.
    pub(crate) fn new(
        recorder: &Recorder,
        exchanges: &ExchangeRecorder,
        system: &System,
        route: Route,
        concurrency: usize,
    ) -> Self {
        let (concurrency, nodes) = (concurrency as u64, system.nodes());
        Self {
            recorder: recorder.clone(),
            exchanges: exchanges.clone(),
            home: members::present(&system.roster(), &nodes).first().copied().unwrap_or(0),
            destinations: route.destinations(nodes),
            route,
            concurrency,
            processes: Mutex::new(Processes::new(concurrency, concurrency)),
            open: Mutex::default(),
            events: Mutex::default(),
        }
    }

    /// Takes the events that were recorded so far.
    pub(crate) fn take_events(&self) -> Vec<Event> {
        std::mem::take(&mut *self.events.lock())
    }

    /// Records a write that an earlier window of a watch made, without sending it. It names no node, since none was asked.
    pub(crate) fn repeat(&self, write: &Invocation, carried: CarriedWrite) {
        let mut event = invoked(write, self.processes.lock().take(), self.concurrency, None);
        event.extra_mut().carried = Some(Box::new(carried));
        self.open.lock().push(self.record(event));
        let outcome = Outcome::Ok(write.value.clone());
        self.end(&Answer { outcome, partition: None, versioning: None }.completion(write));
    }

    fn record(&self, event: Event) -> Event {
        let recorded = self.recorder.record(event);
        self.events.lock().push(recorded.clone());
        recorded
    }
}

impl Journal for Probing {
    fn begin(&self, op: &Invocation) {
        self.exchanges.record_set_up(exchange::take());
        let node = self.destinations.get(self.route.entry(self.home)).map(|node| Name::from(node.as_str()));
        for op in std::iter::once(op).chain(&op.with) {
            let process = self.processes.lock().take();
            self.open.lock().push(self.record(invoked(op, process, self.concurrency, node.clone())));
        }
    }

    fn end(&self, completion: &Completion) {
        let (begun, mut exchanges) = (std::mem::take(&mut *self.open.lock()), exchange::take());
        let ops = begun.iter().map(|event| event.index).collect();
        for event in completions(begun, completion.clone(), self.exchanges.observe(&mut exchanges)) {
            if let (EventType::Ok | EventType::Fail, Process::Client(number)) = (event.kind, event.process) {
                self.processes.lock().give_back(number);
            }
            self.record(event);
        }
        self.exchanges.record(ops, exchanges);
    }
}
