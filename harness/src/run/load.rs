//! The load: workers that take operations from the generator, send them, and record the results.
//!
//! Each client is a tokio task. The generator's lock also orders the recording, so the generator sees events in the
//! order of the history. A worker has one request in flight: one operation, or several of the same session (`client`),
//! each with its own process number. Without `--rate`, the load is a *closed loop*: a worker sends again as soon as it
//! has a response. With `--rate`, it is an *open loop*: operations are due at random times, the *arrivals*.
//!
//! A worker never retries. A duplicate that a fault injects is an operation of its own. A recorded event is never retracted.
//!
//! *Bursts* (sent to a node as it returns from a fault) and *witnesses* (keys that are written once and reread) use extra
//! clients.

pub(crate) mod arrivals;
pub(crate) mod burst;
mod cases;
mod checkpoints;
mod counters;
mod emptying;
mod events;
mod extra_clients;
mod flood;
pub(crate) mod followers;
pub(crate) mod members;
pub(crate) mod minimums;
pub(crate) mod noise;
pub(crate) mod outages;
pub(crate) mod process_ids;
mod races;
pub(crate) mod readers;
pub(crate) mod recording;
pub(crate) mod rerouting;
mod routing;
pub(crate) mod scheduled_events;
pub(crate) mod scheduler_lag;
pub(crate) mod surge;
mod suspension;
mod versions;
mod witnesses;
mod worker;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use growler_checker::history::{Event, EventType, Name, Number};
use growler_nemesis::fault::outage::Outage;
use growler_nemesis::scenario::messages::Served;
use growler_nemesis::stage::FaultId;
use growler_results::history::Recorder;
use growler_workloads::dynamodb::exchange;
use growler_workloads::generator::stale_finals::StaleFinals;
use growler_workloads::workload::{Completion, Context, Executor, Generator, Invocation, Next};
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc, watch};

pub(crate) use self::cases::FinalLimit;
use self::checkpoints::Checkpoints;
pub use self::counters::Counters;
use self::emptying::Emptying;
pub(crate) use self::events::{completions, invoked};
pub(crate) use self::extra_clients::{Crowd, Member, Purpose};
use self::minimums::Minimums;
use super::fail_fast::EventFeed;
use super::load::arrivals::Arrivals;
use super::load::outages::Outages;
use super::load::process_ids::Processes;
use super::load::rerouting::Rerouting;
use super::load::scheduled_events::ScheduledEvents;
use super::recording::exchanges::ExchangeRecorder;
use super::recording::stalls::Stalls;
use super::recording::stops::ClockJumps;
use crate::clock::RunClock;
use crate::target::Route;

/// What the workers should be doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Send operations.
    Go,
    /// Finish the current operation, and wait.
    Hold,
    /// Finish the current operation, and exit.
    Stop,
}

struct Source {
    generator: Box<dyn Generator>,
    scheduled: ScheduledEvents,
    rerouting: Rerouting,
    outages: Outages,
    /// Releases the worker that waits for its rival in a race.
    first_racer: Option<tokio::sync::oneshot::Sender<()>>,
    /// The periods in which the workers sent only writes, in nanoseconds. One that has not ended yet ends at `u64::MAX`.
    long_lags: Vec<std::ops::Range<u64>>,
    minimums: Minimums,
    checkpoints: Checkpoints,
    emptying: Emptying,
    /// None if stale final reads are not repeated.
    stale_finals: Option<StaleFinals>,
    /// None unless a check compares the history's times with the servers' clocks.
    clock_jumps: Option<ClockJumps>,
    /// When the workers began to leave the system to another workload, while they do.
    suspended_at: Option<Duration>,
    /// Whether the workers must end without final reads.
    is_dismissed: bool,
    /// Whether the final reads have begun.
    is_ending: bool,
    /// The number of pending test cases that the generator dropped when the load ended.
    dropped_cases: usize,
}

/// A run's load: the generator, the recorder and the other state that all its workers share.
pub struct Load {
    source: Mutex<Source>,
    recorder: Recorder,
    clock: RunClock,
    nodes: Vec<Name>,
    route: Route,
    stalls: Stalls,
    /// The read-only functions of a custom model.
    custom_reads: Option<&'static [&'static str]>,
    /// By node index, the name that the history records as an operation's `node`.
    destinations: Vec<Name>,
    concurrency: u64,
    arrivals: Option<Mutex<Arrivals>>,
    mode: watch::Receiver<Mode>,
    completed: Notify,
    feed: Option<Arc<EventFeed>>,
    exchanges: Option<ExchangeRecorder>,
    /// What each new session adds to a client's number. None if the clients report no sessions.
    session_step: Option<u64>,
    /// The requests that the workers have sent.
    sent: AtomicU64,
    is_surging: AtomicBool,
    successes: OnceLock<mpsc::UnboundedSender<Served>>,
    /// What has been completed so far.
    pub counters: Counters,
}

impl Load {
    /// Creates a load; [`Load::work`] runs each worker. With `arrivals` (operations per second, and a seed), it is an open
    /// loop that starts now.
    pub fn new(
        generator: Box<dyn Generator>,
        recorder: Recorder,
        clock: RunClock,
        nodes: Vec<String>,
        concurrency: usize,
        arrivals: Option<(f64, u64)>,
        mode: watch::Receiver<Mode>,
    ) -> Self {
        Self {
            source: Mutex::new(Source {
                generator,
                dropped_cases: 0,
                scheduled: ScheduledEvents::default(),
                rerouting: Rerouting::default(),
                outages: Outages::default(),
                first_racer: None,
                long_lags: Vec::new(),
                minimums: Minimums::default(),
                checkpoints: Checkpoints::default(),
                emptying: Emptying::default(),
                stale_finals: None,
                clock_jumps: None,
                suspended_at: None,
                is_dismissed: false,
                is_ending: false,
            }),
            recorder,
            clock,
            route: Route::EachNode,
            stalls: Stalls::default(),
            custom_reads: None,
            destinations: nodes.iter().cloned().map(Name::from).collect(),
            nodes: nodes.into_iter().map(Name::from).collect(),
            concurrency: concurrency as u64,
            arrivals: arrivals.map(|(rate, seed)| Mutex::new(Arrivals::new(seed, rate, clock.elapsed()))),
            mode,
            completed: Notify::new(),
            feed: None,
            exchanges: None,
            session_step: None,
            sent: AtomicU64::default(),
            is_surging: AtomicBool::default(),
            successes: OnceLock::new(),
            counters: Counters::default(),
        }
    }

    /// Also sends every event to the online monitor's `feed`, in the order of the history.
    #[must_use]
    pub(crate) fn watched_by(self, feed: Option<Arc<EventFeed>>) -> Self {
        Self { feed, ..self }
    }

    /// Makes the load also record its raw requests and responses in `exchanges`.
    #[must_use]
    pub(crate) fn logging_to(self, exchanges: ExchangeRecorder) -> Self {
        Self { exchanges: Some(exchanges), ..self }
    }

    /// With a `session_step`, gives each session that an executor reports its own `process` and `client`. The step is the
    /// difference between the `client` numbers of one client's sessions.
    #[must_use]
    pub(crate) fn numbering_sessions(self, session_step: Option<u64>) -> Self {
        Self { session_step, ..self }
    }

    /// Sets each node's region, by node index. An operation that is moved away from a faulty node then stays in its region.
    pub(crate) fn confine(&self, regions: Vec<String>) {
        self.source.lock().outages.regions = regions;
    }

    /// Redirects later operations from the nodes with these indexes to the other nodes. It replaces the set of an earlier call.
    pub(crate) fn avoid(&self, lost: &[usize]) {
        self.source.lock().rerouting = Rerouting::around(lost, self.nodes.len());
    }

    /// Tells the generator to finish, which switches it to the final reads. They ignore `--rate`, unless the generator still has
    /// test cases to run: the rate then stays, and the overdue arrivals are dropped.
    pub fn begin_final_reads(&self) {
        let mut source = self.source.lock();
        source.is_ending = true;
        let owed = source.generator.owed_cases();
        source.generator.finish();
        source.dropped_cases = owed.saturating_sub(source.generator.owed_cases());

        match &self.arrivals {
            Some(arrivals) if source.generator.owed_cases() > 0 => arrivals.lock().shed(self.clock.elapsed()),
            Some(arrivals) => arrivals.lock().end(),
            None => (),
        }
    }

    /// Whether bursts and witnesses have used up arrivals that are not due yet, so that the workers must wait.
    pub(crate) fn is_ahead_of_rate(&self) -> bool {
        // Each waiting worker has already taken one arrival, so some lead is normal.
        let usual = 2 * self.concurrency;
        self.arrivals
            .as_ref()
            .is_some_and(|arrivals| arrivals.lock().taken_early(self.clock.elapsed()) > usual)
    }

    pub(crate) fn nodes(&self) -> &[Name] {
        &self.nodes
    }

    pub(crate) fn concurrency(&self) -> u64 {
        self.concurrency
    }

    pub(crate) fn outage_begins(&self, fault: FaultId, outage: Outage, nodes: Vec<usize>) {
        let mut source = self.source.lock();
        source.outages.begin(fault, outage, nodes);
        source.generator.outage_begins();
        self.tell_disturbance(&mut source);
    }

    /// Lets workers return to the nodes of this fault, and returns the kind of outage that it had caused.
    pub(crate) fn outage_ends(&self, fault: FaultId) -> Option<Outage> {
        let mut source = self.source.lock();
        let outage = source.outages.end(fault);
        self.tell_disturbance(&mut source);
        outage
    }

    /// Lets the executor do slow work, such as starting a process, before an operation is timed. False if the load stops first.
    pub(crate) async fn prepare(&self, executor: &dyn Executor) -> bool {
        let stopped = async { self.mode.clone().wait_for(|m| *m == Mode::Stop).await.is_ok() };
        tokio::select! {
            biased;
            () = executor.prepare() => true,
            _ = stopped => false,
        }
    }

    /// Sends an operation whose invocation is recorded, records its completion, and sends any duplicate that a fault injects.
    /// Returns whether the system served it, even if only with a failed condition.
    pub(crate) async fn complete(
        &self,
        begun: Invoked,
        client: u64,
        processes: &mut Processes,
        executor: &dyn Executor,
    ) -> bool {
        self.deliver(begun, client, processes, executor).await.is_at_work
    }

    async fn deliver(
        &self,
        (op, invoked): Invoked,
        client: u64,
        processes: &mut Processes,
        executor: &dyn Executor,
    ) -> Delivery {
        let completion = self.execute(&op, executor).await;
        let delivery = Delivery { kind: completion.kind, is_at_work: completion.is_at_work() };
        self.end(invoked, completion, executor.session(), processes);
        if executor.arrives_again(&op) {
            self.repeat(&op, client, processes, executor).await;
        }
        delivery
    }

    async fn execute(&self, op: &Invocation, executor: &dyn Executor) -> Completion {
        self.counters.open.fetch_add(1, Ordering::Relaxed);
        let began = self.clock.elapsed();
        let completion = self.send(op, executor).await;
        self.report(op, &completion, began);
        self.counters.open.fetch_sub(1, Ordering::Relaxed);
        completion
    }

    /// Sends a duplicate of `op`, and records it as an operation of its own. No client would see its response, so it is recorded
    /// as indeterminate.
    async fn repeat(&self, op: &Invocation, client: u64, processes: &mut Processes, executor: &dyn Executor) {
        let node = op.node.and_then(|node| self.destinations.get(node).cloned());
        let copy = self.record(&mut self.source.lock(), invoked(op, processes.take(), client, node));
        let ended = self.execute(op, executor).await;
        let (value, error) = (copy.value.clone(), Some("duplicate-delivery".into()));
        let unheard = Completion {
            kind: EventType::Info,
            value: value.into_value(),
            error,
            observed: None,
            versioning: None,
            ..ended
        };
        self.end(vec![copy], unheard, executor.session(), processes);
    }

    /// Takes the next operation from the generator, chooses its node (by default `home`), and records the invocations of its
    /// request. In an open loop, `intended` is when the operation was due, in nanoseconds.
    fn begin(
        &self,
        client: u64,
        processes: &mut Processes,
        home: usize,
        intended: Option<u64>,
    ) -> NextRequest {
        let context = self.context(client);
        let mut source = self.source.lock();
        match self.next_routed(&mut source, &context, home) {
            Next::Done => NextRequest::Done,
            Next::Wait(longest) => NextRequest::Wait(longest.max(Duration::from_millis(1))),
            Next::Op(op) => {
                NextRequest::Op(Box::new(self.invoke(&mut source, op, &context, processes, intended)))
            }
        }
    }

    /// Records the invocations of the burst's or witness's operation that `choose` returns, addressed to `node`, and uses up an
    /// arrival. `None` if `choose` returns none, the final reads have begun, the store is being emptied, or the mode is not `Go`.
    fn begin_aimed(
        &self,
        client: u64,
        processes: &mut Processes,
        node: usize,
        choose: impl FnOnce(&mut dyn Generator) -> Option<Invocation>,
    ) -> Option<Invoked> {
        let context = self.context(client);
        let mut source = self.source.lock();
        if source.is_ending
            || source.is_dismissed
            || source.emptying.is_active()
            || *self.mode.borrow() != Mode::Go
        {
            return None;
        }
        let op = Invocation { node: Some(node), ..choose(&mut *source.generator)? };
        // It uses up an arrival, so that the average rate is unchanged.
        if let Some(arrivals) = &self.arrivals {
            arrivals.lock().take();
        }
        Some(self.invoke(&mut source, op, &context, processes, None))
    }

    /// Records the invocations of one request: those of `op` and of the operations sent with it. One that has a delay (`after`)
    /// is scheduled to be recorded later, and is not returned. `intended` is when the request was due, in nanoseconds.
    fn invoke(
        &self,
        source: &mut Source,
        op: Invocation,
        context: &Context,
        processes: &mut Processes,
        intended: Option<u64>,
    ) -> Invoked {
        let node = op.node.and_then(|node| self.destinations.get(node));
        let begin = |op| {
            let event = invoked(op, processes.take(), context.client, node.cloned());
            self.record(source, Event { intended: intended.and_then(Number::new), ..event })
        };
        let at_once = op.with.iter().filter(|other| other.after.is_none());
        let begun = std::iter::once(&op).chain(at_once).map(begin).collect();
        for (other, after) in op.with.iter().filter_map(|other| Some((other, other.after?))) {
            let event = invoked(other, processes.take(), context.client, node.cloned());
            source.scheduled.keep(self.clock.age() + after, event);
        }
        (op, begun)
    }

    /// Records the completions of one request, whose invocations are `begun`, and logs its raw exchanges.
    /// `session` is the session that served it, if the client reports sessions.
    fn end(
        &self,
        begun: Vec<Event>,
        completion: Completion,
        session: Option<u64>,
        processes: &mut Processes,
    ) {
        let ops: Vec<_> = begun.iter().map(|event| event.index).collect();
        let mut exchanges = exchange::take();
        let observation = self.exchanges.as_ref().and_then(|recorder| recorder.observe(&mut exchanges));
        let events = completions(begun, completion, observation);

        let is_new_session = self.session_step.is_some() && processes.enter(session);
        let mut source = self.source.lock();
        for (&invocation, event) in ops.iter().zip(events) {
            self.counters.count(event.kind);
            self.record_completion(&mut source, (invocation, event), processes, is_new_session);
        }
        drop(source);

        self.completed.notify_waiters();
        if let Some(log) = &self.exchanges {
            log.record(ops, exchanges);
        }
    }
}

/// An operation, and the recorded invocations of its request. The operation's own invocation comes first.
pub(crate) type Invoked = (Invocation, Vec<Event>);

struct Delivery {
    kind: EventType,
    is_at_work: bool,
}

enum NextRequest {
    Op(Box<Invoked>),
    Wait(Duration),
    Done,
}
