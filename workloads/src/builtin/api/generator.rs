//! The generator of the workload `api`. A worker takes any job that has no request in flight.
//!
//! It runs the model as it goes, only to choose its next request. The check replays the history and decides.

mod job;
mod listeners;
mod patience;
mod pool;
mod queue;
mod schedule;
mod slot;
mod steps;
mod stream_position;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use growler_checker::api::{Exchange, Ledger, Outcome, Recorded, Request, Role, Schema, Text};
use growler_checker::history::Process;
use growler_checker::model::api;

use self::job::{Ended, Job, Shared};
use self::listeners::{Listener, Listeners};
use self::patience::Patience;
use self::pool::Pool;
pub(super) use self::pool::table_name;
use self::queue::{Rank, Task};
use self::schedule::Schedule;
use self::slot::State;
use super::placement::Prefixes;
use super::selection::{Selection, Server};
use super::tables::PLAIN;
use crate::case_plan::CasePlan;
use crate::generator::prelude::*;
use crate::generator::refused_by_cap;
use crate::workload::Deadline;

/// After the load, so many requests in a row that the server does not evaluate end the run.
const SILENCE_MAX: u32 = 100;
/// They end a load without a time too, if they last this long. A burst of throttling passes sooner.
const SILENCE_LASTS: Duration = Duration::from_secs(10);

pub(super) fn invocation_of(request: Arc<Request>, role: Option<Role>) -> Invocation {
    invocation(request.operation(), json!(Recorded { request, trial: None, role }))
}

pub(super) struct Settings {
    pub(super) plan: CasePlan,
    /// The start of the names of the run's tables.
    pub(super) namespace: String,
    /// Each table with its logical name.
    pub(super) tables: Vec<(Text, Schema)>,
    /// The most requests in flight.
    pub(super) sessions: usize,
    pub(super) server: Server,
    pub(super) has_unit_caps: bool,
    /// Set once the run has spent what a recording may spend of a cap.
    pub(super) is_near_cap: Arc<AtomicBool>,
}

/// A job whose request is in flight.
struct Sent {
    job: Job,
    request: Arc<Request>,
    role: Role,
    /// The process and index of its invocation, once that is recorded.
    invoked: Option<(Process, u64)>,
}

pub(super) struct ApiGenerator {
    schedule: Schedule,
    shared: Shared,
    waiting: VecDeque<Job>,
    sent: Vec<Sent>,
    sessions: usize,
    is_near_cap: Arc<AtomicBool>,
    /// A cap has refused a request in this phase of the run.
    is_capped: bool,
    is_final: bool,
    silence: u32,
    last_response: Duration,
    /// It has nothing to send until then, unless a request completes. Every idle worker asks after each completion.
    idle_until: Duration,
}

impl ApiGenerator {
    pub(super) fn new(settings: &Settings, seed: u64, deadline: Deadline) -> Self {
        let mut ledger = Ledger::default();
        settings.tables.iter().for_each(|(_, schema)| ledger.create(schema));

        let shared = Shared {
            ledger,
            pool: Pool::new(&settings.namespace, &settings.tables),
            patience: Patience::new(deadline),
            listeners: Listeners::default(),
            prefixes: Prefixes::default(),
            attempts: 0,
            now: Duration::ZERO,
        };
        Self {
            schedule: Schedule::new(
                Selection::new(&settings.plan, &settings.tables, &settings.server),
                seed,
                settings.has_unit_caps,
            ),
            shared,
            waiting: VecDeque::new(),
            sent: Vec::new(),
            sessions: if settings.plan.only.is_some() { 1 } else { settings.sessions },
            is_near_cap: Arc::clone(&settings.is_near_cap),
            is_capped: false,
            is_final: false,
            silence: 0,
            last_response: Duration::ZERO,
            idle_until: Duration::ZERO,
        }
    }

    fn jobs(&self) -> impl Iterator<Item = &Job> {
        self.waiting.iter().chain(self.sent.iter().map(|sent| &sent.job))
    }

    fn is_idle(&self) -> bool {
        self.jobs().next().is_none() && self.shared.listeners.tasks().next().is_none()
    }

    /// The most urgent rank in progress. Parked jobs wait for the end of the load, and do not count.
    fn running_rank(&self) -> Option<Rank> {
        let tasks = self.jobs().filter(|job| !job.is_parked()).filter_map(|job| job.task.as_ref());
        tasks.chain(self.shared.listeners.tasks()).map(|task| task.rank).min()
    }

    /// A job that polls a free table for its listeners.
    fn due_poll(&mut self) -> Option<Job> {
        let lag = self.shared.patience.shared_stream_lag()?;
        let now = self.shared.now;
        let mut slot = self
            .shared
            .pool
            .take_if(|slot| self.shared.listeners.is_poll_due(&slot.schema.name, lag, now))?;

        self.shared.listeners.note_poll(&slot.schema.name, now);
        slot.poll();
        Some(Job::new(None, vec![slot]).sharing_stream(true))
    }

    fn end_listeners(&mut self) {
        for Listener { task, attempt, .. } in
            self.shared.listeners.take_ended(&self.shared.ledger, self.shared.now)
        {
            let ending = self.shared.ledger.close(attempt);
            self.schedule.complete(task, ending.as_ref(), &self.shared.ledger, self.shared.now);
        }
    }

    fn shares_stream(&self, task: &Task) -> bool {
        task.may_share_stream && self.shared.patience.shared_stream_lag().is_some()
    }

    /// A job for the final reads or the probe of a free table.
    fn due_reads(&mut self) -> Option<Job> {
        let mut slot = self
            .shared
            .pool
            .take_if(|slot| !slot.due_reads.is_empty() || (self.is_final && !slot.has_final_reads))?;

        if self.is_final && !slot.has_final_reads && slot.state != State::Lent {
            let reads =
                slot.kept.iter().filter_map(|key| self.shared.ledger.final_read(&slot.schema.name, key));
            slot.due_reads.extend(reads.map(|read| (read, Role::FinalRead)));
            if slot.logical == PLAIN {
                slot.probe();
            }
        }
        slot.has_final_reads = self.is_final;
        Some(Job::new(None, vec![slot]))
    }

    fn resumed_job(&mut self) -> Option<Job> {
        let at = self.waiting.iter().position(|job| job.resumes <= self.shared.now)?;
        self.waiting.remove(at)
    }

    fn new_job(&mut self) -> Option<Job> {
        if self.is_capped {
            return None;
        }
        if self.is_near_cap.load(Ordering::Relaxed) {
            self.schedule.near_cap();
        }

        self.schedule.refill(&self.shared.ledger, self.running_rank(), self.is_idle(), self.shared.now);

        // Final reads must not find a cap used up, and the probe after a case that ran alone precedes its next attempt.
        if self.jobs().any(|job| job.task.is_none() && !job.shares_stream) {
            return None;
        }
        let has_listeners = |table: &str| self.shared.listeners.listen_to(table);
        let (task, slots) = self.schedule.queue.pop(&mut self.shared.pool, &has_listeners)?;
        let shares_stream = self.shares_stream(&task);
        Some(Job::new(Some(task), slots).sharing_stream(shares_stream))
    }

    fn end(&mut self, job: Job) {
        match job.end(&mut self.shared) {
            Some(Ended::Task(task, ending)) => {
                self.schedule.complete(task, ending.as_deref(), &self.shared.ledger, self.shared.now);
            }
            Some(Ended::Listener(listener)) => self.shared.listeners.add(listener, self.shared.now),
            None => {}
        }
    }

    fn next_job(&mut self) -> Option<Job> {
        self.due_reads().or_else(|| self.resumed_job()).or_else(|| self.due_poll()).or_else(|| self.new_job())
    }

    fn send(&mut self) -> Option<Invocation> {
        self.end_listeners();
        loop {
            let mut job = self.next_job()?;
            let Some((request, role)) = job.next(&mut self.shared) else {
                self.end(job);
                continue;
            };

            let invocation = invocation_of(Arc::clone(&request), Some(role.clone()));
            self.sent.push(Sent { job, request, role, invoked: None });
            return Some(invocation);
        }
    }

    fn complete(&mut self, Sent { mut job, request, role, .. }: Sent, op: u64, event: &Event) {
        let outcome = api::outcome(Some(event)).unwrap_or(Outcome::Indeterminate);
        let error = event.error_name();
        // Faults are not shown to a generator, but there are none after the load.
        let exchange =
            Exchange { op, request: &request, role: &role, outcome: &outcome, error, is_calm: self.is_final };

        self.shared.now = self.shared.now.max(Duration::from_nanos(event.time));
        self.silence = if exchange.is_answered() { 0 } else { self.silence + 1 };
        if exchange.is_answered() {
            self.last_response = self.shared.now;
        }
        self.is_capped |= refused_by_cap(event);
        self.idle_until = Duration::ZERO;
        job.complete(&exchange, &mut self.shared);

        if self.is_final && refused_by_cap(event) { self.end(job) } else { self.waiting.push_back(job) }
    }
}

impl Generator for ApiGenerator {
    fn next(&mut self, context: &Context) -> Next {
        self.shared.now = self.shared.now.max(context.time);
        if self.is_final {
            self.shared.patience.load_end.get_or_insert(context.time);
        }

        if self.shared.ledger.has_crashed() || (self.is_final && self.silence >= SILENCE_MAX) {
            return Next::Done;
        }
        if self.sent.len() >= self.sessions || (self.is_capped && !self.is_final) {
            return Next::Wait(IDLE);
        }

        if context.time < self.idle_until {
            return Next::Wait(self.idle_until.saturating_sub(context.time));
        }

        match self.send() {
            Some(invocation) => Next::Op(invocation),
            None if self.is_final && self.is_idle() => Next::Done,
            None => {
                let resumptions = self.waiting.iter().map(|job| job.resumes);
                self.idle_until = resumptions.fold(context.time + IDLE, Duration::min);
                Next::Wait(self.idle_until.saturating_sub(context.time))
            }
        }
    }

    fn update(&mut self, event: &Event) {
        if event.kind == EventType::Invoke {
            if let Some(sent) = self.sent.iter_mut().find(|sent| sent.invoked.is_none()) {
                sent.invoked = Some((event.process, event.index));
            }
            return;
        }

        let mut invoked = self.sent.iter().enumerate().filter_map(|(at, sent)| Some((at, sent.invoked?)));
        if let Some((at, (_, op))) = invoked.find(|(_, (process, _))| *process == event.process) {
            let sent = self.sent.remove(at);
            self.complete(sent, op, event);
        }
    }

    fn owed_cases(&self) -> usize {
        self.schedule.len()
            + self.jobs().filter(|job| job.task.is_some()).count()
            + self.shared.listeners.tasks().count()
    }

    fn is_exhausted(&self) -> bool {
        let is_silent = self.silence >= SILENCE_MAX && self.shared.now >= self.last_response + SILENCE_LASTS;
        let is_dead = is_silent || self.shared.ledger.has_crashed();
        let is_probing = self.jobs().any(|job| job.task.is_none());
        (self.schedule.is_untimed() && is_dead)
            || (self.schedule.is_exhausted(self.running_rank()) && !is_probing)
    }

    fn finish(&mut self) {
        self.is_final = true;
        if std::mem::take(&mut self.is_capped) {
            self.schedule.end_sweep();
        }
        self.silence = 0;
        self.idle_until = Duration::ZERO;
        self.schedule.end_load();
    }
}
