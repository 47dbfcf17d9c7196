//! What a session does when a request has ended: go on, send it again, wait for an index or stream, or start to shrink.

use std::sync::Arc;
use std::time::Duration;

use growler_checker::internal::api::{
    CONFIRMATIONS, Call, IteratorType, Kind, Mismatch, Outcome, Poll, Search, Signature, Table, Verdict,
};

use super::{Ending, Knowledge, Phase, Session, Shrinker, Step, scan};

/// How long an index or stream gets to catch up during the load. Within these bounds it is a few times the longest lag so far.
const PATIENCE: [Duration; 2] = [Duration::from_millis(300), Duration::from_secs(5)];

/// The longest pause between two reads of an index or stream that lags.
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// How long after the load a new mismatch is still shrunk.
const LATE_SHRINKING: Duration = Duration::from_secs(10);

/// Attempts at a request that fails. The worker pauses after each.
const ATTEMPTS: u32 = 4;

/// The same for a final read.
const FINAL_ATTEMPTS: u32 = 100;

/// Server errors in a row after which a table that cannot be scanned is given up.
const SCAN_ERRORS: u32 = 200;

impl Step {
    /// Its place in [`Session::lags`].
    fn lag(&self) -> usize {
        usize::from(matches!(self.request.call, Call::Poll(_)))
    }

    /// Whether to repeat a read that differed from its global index, in enough rounds to rule out lag.
    fn confirm(&mut self) -> bool {
        let Call::Search(search) = &mut Arc::make_mut(&mut self.request).call else { return false };
        std::mem::replace(&mut search.rounds, CONFIRMATIONS) < CONFIRMATIONS
    }
}

/// How a request ended.
pub(in super::super) struct Completed<'a> {
    /// The index of its operation.
    pub(in super::super) op: u64,
    pub(in super::super) outcome: &'a Outcome,
    pub(in super::super) is_server_error: bool,
    pub(in super::super) now: Duration,
}

impl Session {
    pub(in super::super) fn complete(
        &mut self,
        completed: &Completed<'_>,
        ending: Option<Ending>,
        knowledge: &mut Knowledge,
    ) {
        let Completed { op, outcome, now, .. } = *completed;
        self.is_busy = false;
        let Some(mut step) = self.queue.pop_front() else { return };
        if let Phase::Trial(_, start) = &mut self.phase {
            start.get_or_insert(op);
        }
        let verdict = self.database.observe(op, &step.request, outcome);
        let again = match verdict {
            Verdict::Mismatch(mismatch) => {
                let may_shrink = ending.is_none_or(|ending| now < ending.began + LATE_SHRINKING);
                return self.mismatch(completed, &step, mismatch, may_shrink, knowledge);
            }
            Verdict::Lagging => self.wait(&mut step, now, ending, knowledge),
            Verdict::Suspect => step.confirm(),
            Verdict::Unchecked => self.retries(&mut step, completed),
            Verdict::Agrees
                if matches!(step.request.call, Call::Poll(_) | Call::Search(Search { rounds: 1, .. })) =>
            {
                let lag = &mut self.lags[step.lag()];
                *lag = (*lag).max(step.since.map(|since| now.saturating_sub(since)));
                false
            }
            Verdict::Agrees | Verdict::Overdue(_) => false,
        };
        if again {
            self.queue.push_front(step);
        }
    }

    /// Whether to send a request again that was not checked.
    fn retries(&mut self, step: &mut Step, completed: &Completed<'_>) -> bool {
        step.attempts += 1;
        let has_failed = matches!(completed.outcome, Outcome::Failed);
        let is_final = matches!(self.phase, Phase::Final(_));
        let table = step.request.tables().next().filter(|name| *step.request == scan(name));
        if let Some(name) = table.filter(|name| self.database.table(name).is_some_and(Table::needs_scan)) {
            step.attempts *= u32::from(completed.is_server_error || is_final);
            // If its Scan never ends or always fails, the model cannot follow the table any more.
            let is_lost = !has_failed || step.attempts >= if is_final { FINAL_ATTEMPTS } else { SCAN_ERRORS };
            self.tables.retain(|table| table != name || !is_lost);
            return !is_lost;
        }
        let again = match self.phase {
            Phase::Final(_) => has_failed && step.attempts < FINAL_ATTEMPTS,
            Phase::Round(..) => false,
            _ => has_failed && step.attempts < ATTEMPTS,
        };
        if has_failed && !again && step.trial.is_some() {
            self.queue.clear();
        }
        again
    }

    /// Whether to read a lagging index or stream again.
    fn wait(
        &mut self,
        step: &mut Step,
        now: Duration,
        ending: Option<Ending>,
        knowledge: &Knowledge,
    ) -> bool {
        step.attempts = 0;
        let is_poll = matches!(step.request.call, Call::Poll(_));
        // The wait for a stream that is known to be wrong would decide nothing.
        let due = match self.phase {
            Phase::Final(due) if !(is_poll && knowledge.has_wrong_stream) => Some(due),
            _ => None,
        };
        let waited = now.saturating_sub(step.since.unwrap_or(now));
        let table = step.request.tables().next().and_then(|name| self.database.table(name));
        let is_old =
            !is_poll && table.is_some_and(|table| table.lagging().all(|key| step.parked.contains(key)));
        let patience =
            self.lags[step.lag()].map_or(PATIENCE[1], |lag| (lag * 4).clamp(PATIENCE[0], PATIENCE[1]));
        if due.is_none() && (waited >= patience || is_old) {
            self.lags[step.lag()] = Some(if is_old { patience / 4 } else { patience / 2 });
            // LATEST would skip the records that are still due.
            let skips = |next: &mut Step| {
                matches!(next.request.call, Call::Poll(Poll { iterator: Some(IteratorType::Latest), .. }))
            };
            self.queue.pop_front_if(skips);
            return false;
        }
        let deadline = ending.filter(|_| due.is_some_and(|due| now >= due)).map(|ending| ending.deadline);
        match &mut Arc::make_mut(&mut step.request).call {
            Call::Search(search) => search.deadline = deadline,
            Call::Poll(poll) => (poll.iterator, poll.deadline) = (None, deadline),
            _ => {}
        }
        self.resumes = now + (waited / 2).min(PAUSE_MAX);
        true
    }

    fn mismatch(
        &mut self,
        completed: &Completed<'_>,
        step: &Step,
        mismatch: Box<Mismatch>,
        may_shrink: bool,
        knowledge: &mut Knowledge,
    ) {
        if mismatch.kind == Kind::WrongStreamContent {
            // What it waited for was missing, not late.
            (self.lags[1], knowledge.has_wrong_stream) = (Some(Duration::ZERO), true);
        }
        let is_rejection = matches!(mismatch.kind, Kind::ValidRequestRejected | Kind::MissingTable);
        match &step.request.call {
            Call::Search(search) if is_rejection && step.request.is_plain_read() => {
                return self.tables.retain(|table| *table != search.table);
            }
            Call::Poll(Poll { iterator: None, .. }) if is_rejection => return self.has_streams = false,
            _ => {}
        }
        let is_new =
            mismatch.kind != Kind::MissingTable && knowledge.causes.find(Signature::of(&mismatch)).is_none();
        match (&self.phase, &mut self.shrinker, step.trial) {
            (Phase::Trial(requests, Some(start)), Some(shrinker), Some(trial)) => {
                if mismatch.reproduces(shrinker.original.kind, *start) {
                    shrinker.reproduced(&self.database, requests[..=trial.step].to_vec(), mismatch);
                }
                self.queue.clear();
            }
            (_, None, _) if may_shrink && is_new => {
                self.shrinker = Some(Shrinker::new(
                    completed.op,
                    &mismatch,
                    &std::mem::take(&mut self.log),
                    completed.now,
                ));
                self.compare(false);
            }
            _ => {}
        }
    }
}
