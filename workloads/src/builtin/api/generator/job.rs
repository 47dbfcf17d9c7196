//! A task and the tables that it holds: first their upkeep, and then one attempt.

use std::sync::Arc;
use std::time::Duration;

use growler_checker::api::{Attempt, Call, Ending, Exchange, Item, Ledger, Request, Role, Schema, Table};
use growler_checker::collections::collect_tree::CollectTree;

use super::listeners::{Listener, Listeners};
use super::patience::{Patience, pause};
use super::pool::Pool;
use super::queue::Task;
use super::slot::{Need, Slot, State, Upkeep};
use super::steps::Steps;
use crate::builtin::api::placement::{
    Placement, Prefixes, needs_empty_tables, takes_prefix, uses_whole_tables,
};

/// Requests of the upkeep that may fail in a row.
const FAILURES_MAX: u32 = 8;
/// The pause after a request without a response grows by this much each time.
const BACK_OFF: Duration = Duration::from_millis(25);

/// What all jobs share.
pub(super) struct Shared {
    pub(super) ledger: Ledger,
    pub(super) pool: Pool,
    pub(super) patience: Patience,
    pub(super) listeners: Listeners,
    pub(super) prefixes: Prefixes,
    pub(super) attempts: u64,
    pub(super) now: Duration,
}

/// What is left of a job's task.
pub(super) enum Ended {
    /// With what its attempt showed, if that began.
    Task(Task, Option<Box<Ending>>),
    Listener(Listener),
}

pub(super) struct Job {
    /// None if it only sends the reads that are due on a table.
    pub(super) task: Option<Task>,
    /// It sends nothing before this time.
    pub(super) resumes: Duration,
    /// Its task may become a listener. Without a task, it polls for the listeners.
    pub(super) shares_stream: bool,
    slots: Vec<Slot>,
    /// The number of slots that are ready.
    ready: usize,
    /// Since when the next one waits for an index.
    waiting_since: Option<Duration>,
    /// Requests in a row without a whole response.
    failures: u32,
    steps: Option<Steps>,
}

impl Job {
    pub(super) fn new(task: Option<Task>, slots: Vec<Slot>) -> Self {
        Self {
            task,
            resumes: Duration::ZERO,
            shares_stream: false,
            slots,
            ready: 0,
            waiting_since: None,
            failures: 0,
            steps: None,
        }
    }

    pub(super) fn sharing_stream(self, shares_stream: bool) -> Self {
        Self { shares_stream, ..self }
    }

    pub(super) fn is_parked(&self) -> bool {
        self.steps.as_ref().is_some_and(|steps| steps.is_parked)
    }

    /// Its next request. None once it has ended.
    pub(super) fn next(&mut self, shared: &mut Shared) -> Option<(Arc<Request>, Role)> {
        if self.failures >= FAILURES_MAX && self.steps.is_none() {
            return None;
        }

        while let Some(slot) = self.slots.get_mut(self.ready) {
            let need = self.task.as_ref().map(|task| need(task, slot, self.shares_stream, shared));
            match slot.upkeep(need.as_ref()) {
                Some(Upkeep::Send(request, role)) => return Some((request, role)),
                Some(Upkeep::Replace) => return Some(replacement(slot, &mut shared.pool)),
                None => self.ready += 1,
            }
        }

        let task = self.task.as_ref()?;
        let steps = self.steps.get_or_insert_with(|| begin(task, &self.slots, self.shares_stream, shared));
        steps.next(shared.ledger.database(steps.attempt.number))
    }

    pub(super) fn complete(&mut self, exchange: &Exchange<'_>, shared: &mut Shared) {
        let verdict = shared.ledger.observe(exchange);
        let was_parked = self.is_parked();

        let wait = match &mut self.steps {
            Some(steps) => steps.complete(exchange, &verdict, &mut shared.patience, shared.now),
            None => self.complete_upkeep(exchange, shared),
        };
        self.failures = if exchange.is_finished() { 0 } else { self.failures + 1 };
        self.resumes = shared.now + wait + BACK_OFF * self.failures.saturating_sub(1);

        for slot in &mut self.slots {
            let is_written = exchange.request.writes().iter().any(|write| write.table == slot.schema.name);
            slot.may_get_late_write |= is_written && exchange.is_indeterminate();
            if self.steps.is_some() && exchange.request.tables().any(|name| *name == slot.schema.name) {
                slot.stream.note_records(exchange);
            }
        }
        if self.is_parked() && !was_parked {
            shared.patience.parked += 1;
            self.slots
                .iter()
                .for_each(|slot| shared.pool.give_back(slot.successor(&slot.schema, State::Lent)));
        }
    }

    fn complete_upkeep(&mut self, exchange: &Exchange<'_>, shared: &mut Shared) -> Duration {
        let since = self.waiting_since.take().unwrap_or(shared.now);
        let waited = shared.now.saturating_sub(since);
        let left = shared.patience.brief(exchange.request).saturating_sub(waited);

        if !self.slots[self.ready].complete(exchange, left) {
            return Duration::ZERO;
        }
        self.waiting_since = Some(since);
        pause(waited)
    }

    /// Gives its tables back.
    pub(super) fn end(mut self, shared: &mut Shared) -> Option<Ended> {
        self.slots.iter_mut().for_each(|slot| slot.due_reads.clear());
        if self.steps.as_ref().is_some_and(|steps| shared.ledger.is_listening(steps.attempt.number)) {
            return self.listen(shared).map(Ended::Listener);
        }
        let ending = self.close(&mut shared.ledger);

        if self.is_parked() {
            shared.patience.parked -= 1;
            shared.pool.retired.extend(self.slots.into_iter().map(|slot| slot.schema.name));
        } else {
            self.slots.into_iter().for_each(|slot| shared.pool.give_back(slot));
        }
        Some(Ended::Task(self.task?, ending.map(Box::new)))
    }

    /// Gives its only table back, and leaves its attempt open.
    fn listen(mut self, shared: &mut Shared) -> Option<Listener> {
        let attempt = self.steps?.attempt;
        let task = self.task?;
        let mut slot = self.slots.pop()?;
        slot.note_use(known_keys(&shared.ledger, &attempt, &slot.schema), State::Used, None);

        let table = slot.schema.name.clone();
        shared.pool.give_back(slot);
        let until = shared.now + shared.patience.brief(task.case.steps.last()?);
        Some(Listener { task, attempt: attempt.number, table, until })
    }

    fn close(&mut self, ledger: &mut Ledger) -> Option<Ending> {
        let attempt = &self.steps.as_ref()?.attempt;
        let case = &self.task.as_ref()?.case;
        let keys: Vec<_> = self.slots.iter().map(|slot| known_keys(ledger, attempt, &slot.schema)).collect();
        let ending = ledger.close(attempt.number)?;

        // Large items would make every later Scan costly.
        let state = if may_leave_strays(&ending) || case.is_large() { State::Doubtful } else { State::Used };
        for (slot, keys) in self.slots.iter_mut().zip(keys) {
            slot.note_use(keys, state, ending.resting.as_ref());
            if attempt.is_alone {
                slot.probe();
            }
        }
        Some(ending)
    }
}

fn known_keys(ledger: &Ledger, attempt: &Attempt, schema: &Schema) -> Vec<Item> {
    let table = ledger.database(attempt.number).and_then(|model| model.table(&schema.name));
    table.into_iter().flat_map(Table::items).map(|item| schema.key.extract(item)).collect()
}

fn may_leave_strays(ending: &Ending) -> bool {
    let failed_request = ending.error.as_ref().and_then(|error| error.requests.last());
    ending.may_have_done_damage || failed_request.is_some_and(|request| !request.writes().is_empty())
}

fn need(task: &Task, slot: &Slot, shares_stream: bool, shared: &Shared) -> Need {
    let case = &task.case;
    let mut need = Need { is_empty: needs_empty_tables(case), ..Need::default() };
    for step in &case.steps {
        match &step.call {
            Call::Search(search) if search.table == slot.logical && need.is_empty => {
                need.indexes.extend(search.index.clone().filter(|name| slot.schema.index(name).is_some()));
            }
            Call::Poll(poll) => need.reads_stream |= poll.table == slot.logical,
            _ => {}
        }
    }

    // The server remembers the stream records and the idempotency tokens of a key.
    let is_remembered = need.reads_stream || case.steps.iter().any(|step| step.token.is_some());
    let mut writes = case.steps.iter().flat_map(Request::writes);
    let reuses_keys = is_remembered
        && !takes_prefix(case)
        && writes.any(|write| shared.ledger.has_written(&slot.schema.name, write));

    need.is_unused = reuses_keys || (uses_whole_tables(case) && task.purpose().needs_fresh_keys());
    need.reads_stream &= !shares_stream;
    need.has_listeners = shared.listeners.listen_to(&slot.schema.name);
    need
}

fn replacement(slot: &Slot, pool: &mut Pool) -> (Arc<Request>, Role) {
    let mut retired = std::mem::take(&mut pool.retired);
    retired.extend((slot.state != State::Lent).then(|| slot.schema.name.clone()));

    let schema = Schema { name: pool.fresh_name(), ..slot.schema.clone() };
    (Arc::new(Call::CreateTable(schema).into()), Role::Replace(retired))
}

fn begin(task: &Task, slots: &[Slot], shares_stream: bool, shared: &mut Shared) -> Steps {
    let case = &task.case;
    shared.attempts += 1;
    let attempt = Attempt {
        case: case.id.as_str().into(),
        number: shared.attempts,
        steps: case.steps.len(),
        purpose: task.purpose(),
        prefix: takes_prefix(case).then(|| shared.prefixes.fresh(&case.id)),
        is_alone: task.is_alone,
        expects_loss: task.expects_loss,
        shares_stream,
    };

    let placement = Placement {
        tables: slots.iter().map(|slot| (&slot.logical, &slot.schema.name)).collect_tree(),
        namespace: &shared.pool.namespace,
        prefix: attempt.prefix.as_deref(),
    };
    let requests = case.steps.iter().map(|step| Arc::new(placement.apply(step))).collect();
    let needs_deadline = task.shrinker.as_ref().is_some_and(|shrinker| shrinker.failure().is_at_deadline());
    Steps::new(attempt, requests, needs_deadline)
}
