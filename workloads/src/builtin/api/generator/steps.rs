//! Sends the steps of one attempt. It goes on after a warning or an error, and stops at a violation.
//!
//! A request that the server declines, as by a conflict or throttling, is repeated, and otherwise leaves its case
//! undecided. A write without a response may be applied at any later time. Reads of its item may then return the old or
//! the new state, but never the old one after the new. The case does not write that key again, stays undecided, and is
//! repeated on fresh keys.

use std::sync::Arc;
use std::time::Duration;

use growler_checker::api::{
    Attempt, CONFIRMATIONS, Call, Database, Deadline, Exchange, Outcome, Request, Role, Search, Verdict,
};

use super::patience::{Decision, Patience, Wait, pause};

/// Tries of a request that the server did not get to evaluate.
const TRIES: u32 = 5;
/// The same for a read that gets server errors.
const TRIES_AFTER_ERROR: u32 = 2;
/// Repeats of a batch that was processed in part.
const BATCH_REPEATS: u32 = 2;

pub(super) struct Steps {
    pub(super) attempt: Arc<Attempt>,
    /// It keeps its tables until its index or stream has caught up, and other cases get new ones.
    pub(super) is_parked: bool,
    requests: Vec<Arc<Request>>,
    needs_deadline: bool,
    at: usize,
    failures: u32,
    resyncs: usize,
    /// When the current step first found its index or stream behind.
    lagging_since: Option<Duration>,
}

impl Steps {
    pub(super) fn new(attempt: Attempt, requests: Vec<Arc<Request>>, needs_deadline: bool) -> Self {
        let attempt = Arc::new(attempt);
        Self {
            attempt,
            is_parked: false,
            requests,
            needs_deadline,
            at: 0,
            failures: 0,
            resyncs: 0,
            lagging_since: None,
        }
    }

    /// None once the attempt has ended. `model` is the attempt's own.
    pub(super) fn next(&mut self, model: Option<&Database>) -> Option<(Arc<Request>, Role)> {
        while model.is_some_and(|model| {
            self.requests.get(self.at).is_some_and(|request| writes_frozen_key(model, request))
        }) {
            self.advance();
        }

        let request = self.requests.get(self.at)?;
        let attempt = Arc::clone(&self.attempt);
        let tables = model
            .filter(|model| self.resyncs < model.tables().count())
            .into_iter()
            .flat_map(Database::tables);

        Some(match tables.into_iter().find(|table| table.needs_scan()) {
            Some(table) => (
                Arc::new(Call::Search(Search::scan(&table.schema.name)).into()),
                Role::Resync { attempt, step: self.at },
            ),
            None => (Arc::clone(request), Role::Step { attempt, step: self.at }),
        })
    }

    /// Returns the pause before the next request.
    pub(super) fn complete(
        &mut self,
        exchange: &Exchange<'_>,
        verdict: &Verdict,
        patience: &mut Patience,
        now: Duration,
    ) -> Duration {
        match verdict {
            // From here on it is a listener.
            Verdict::Lagging
                if self.attempt.shares_stream && matches!(exchange.request.call, Call::Poll(_)) =>
            {
                self.stop();
            }
            Verdict::Lagging => return self.wait(patience, now),
            Verdict::Suspect => return self.confirm(patience, now),
            Verdict::Mismatch(mismatch) | Verdict::Overdue(mismatch) if mismatch.kind.is_violation() => {
                // The full wait for a stream that is known to be wrong would decide nothing.
                if exchange.request.deadline().is_some() || matches!(exchange.request.call, Call::Poll(_)) {
                    patience.note_loss(&self.waiting(now));
                }
                self.stop();
            }
            _ if matches!(exchange.outcome, Outcome::Failed) => self.retry(exchange),
            Verdict::Agrees | Verdict::Unchecked if exchange.is_declined() => self.retry(exchange),
            // A batch can be sent again as a whole.
            Verdict::Agrees if exchange.unprocessed() > 0 && self.failures < BATCH_REPEATS => {
                self.failures += 1;
            }
            Verdict::Agrees if may_lag(exchange.request) => {
                patience.note_lag(exchange.request, now.saturating_sub(self.lagging_since.unwrap_or(now)));
                self.advance();
            }
            _ => self.pass(exchange),
        }
        Duration::ZERO
    }

    pub(super) fn stop(&mut self) {
        self.at = self.requests.len();
    }

    fn advance(&mut self) {
        self.at += 1;
        self.failures = 0;
        self.resyncs = 0;
        self.lagging_since = None;
    }

    fn pass(&mut self, exchange: &Exchange<'_>) {
        match exchange.role {
            Role::Resync { .. } => self.resyncs += 1,
            _ => self.advance(),
        }
    }

    fn retry(&mut self, exchange: &Exchange<'_>) {
        self.failures += 1;
        if exchange.is_indeterminate() || (exchange.has_server_error() && self.failures >= TRIES_AFTER_ERROR)
        {
            self.pass(exchange);
        } else if self.failures >= TRIES {
            self.stop();
        }
    }

    /// Repeats a read that differed from its global index, in enough rounds to rule out lag.
    fn confirm(&mut self, patience: &Patience, now: Duration) -> Duration {
        let waited = now.saturating_sub(*self.lagging_since.get_or_insert(now));
        let has_time = waited < patience.brief(&self.requests[self.at]);

        match &mut Arc::make_mut(&mut self.requests[self.at]).call {
            Call::Search(search) if has_time || search.rounds < CONFIRMATIONS => {
                search.rounds = CONFIRMATIONS;
            }
            _ => self.stop(),
        }
        pause(waited)
    }

    fn waiting(&self, now: Duration) -> Wait<'_> {
        Wait {
            read: &self.requests[self.at],
            attempt: &self.attempt,
            since: self.lagging_since.unwrap_or(now),
            is_parked: self.is_parked,
            needs_deadline: self.needs_deadline,
        }
    }

    fn wait(&mut self, patience: &mut Patience, now: Duration) -> Duration {
        let since = *self.lagging_since.get_or_insert(now);
        self.failures = 0;
        self.repeat(None);

        match patience.decide(&self.waiting(now), now) {
            Decision::Wait => return pause(now.saturating_sub(since)),
            Decision::Park => self.is_parked = true,
            Decision::Expire(deadline) => self.repeat(Some(deadline)),
            Decision::GiveUp => self.stop(),
        }
        Duration::ZERO
    }

    fn repeat(&mut self, deadline: Option<Deadline>) {
        match &mut Arc::make_mut(&mut self.requests[self.at]).call {
            Call::Search(search) => {
                search.rounds = 1;
                search.deadline = deadline;
            }
            Call::Poll(poll) => {
                poll.iterator = None;
                poll.deadline = deadline;
            }
            _ => {}
        }
    }
}

fn may_lag(request: &Request) -> bool {
    matches!(request.call, Call::Poll(_) | Call::Search(Search { rounds: 1.., .. }))
}

/// A write without a response may be applied at any later time, so its key is not written again.
fn writes_frozen_key(model: &Database, request: &Request) -> bool {
    request
        .writes()
        .iter()
        .any(|write| model.table(&write.table).is_some_and(|table| table.is_frozen(&write.canonical_key())))
}
