//! What a run sends next: recorded cases, the rest of the sweep, confirmations and trials, and then random cases.
//!
//! After the load come the recorded cases that are left, those that stayed undecided, the remaining confirmations, and last
//! the hazards. So shrinking never takes time from the sweep, and a crash hides nothing else.
//!
//! No new case of the sweep starts after about 70 % of a cap, which leaves room for later runs that have this one as
//! their baseline. Under a cap on units, cases with large items run with the hazards. Hazards run only if the run reached
//! the end of the sweep. Shrinking ends 10 s after the load and the cases that are due.

use std::borrow::Cow;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use growler_checker::api::{Ending, Failure, Kind, Ledger, Purpose, RANDOM, Standing, Text, group_cases};
use growler_checker::collections::index_sort::IndexSort;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::queue::{Queue, Rank, Task};
use crate::builtin::api::case::ApiCase;
use crate::builtin::api::placement::takes_prefix;
use crate::builtin::api::selection::Selection;
use crate::builtin::api::shrinker::{Freedom, Shrinker};
use crate::case_plan::Extent;

/// Attempts at an undecided case during the load.
const TRIES: u32 = 2;
/// The same after it.
const FINAL_TRIES: u32 = 4;
/// How long shrinking goes on after the load and the recorded cases.
const LATE_SHRINKING: Duration = Duration::from_secs(10);

/// Random cases are drawn while fewer tasks wait.
const BACKLOG: usize = 8;

pub(super) struct Schedule {
    pub(super) queue: Queue,
    selection: Selection,
    rng: ChaCha8Rng,
    last_sequence: u64,
    /// The undecided cases that run again after the load.
    postponed: Vec<Task>,
    /// The cases that failed with a server error or a timeout, and the repeats that this took. They run again if the
    /// number rises.
    erring: Vec<Task>,
    error_repeats: u32,
    /// What is left of a cap is kept for the recorded cases among the last.
    is_saving: bool,
    /// The cases that run one at a time, after all others.
    last: VecDeque<Task>,
    /// The cases that were given a shrinker.
    examined: BTreeSet<Text>,
    /// Whether a case has failed since the failures were last grouped.
    has_new_failures: bool,
    has_grouped: bool,
    is_final: bool,
    shrinking_ends: Option<Duration>,
}

impl Schedule {
    /// `saves_units`: large items come last, since a cap on units then charges writes at their size.
    pub(super) fn new(selection: Selection, seed: u64, saves_units: bool) -> Self {
        let cases = selection.cases(seed);

        let mut schedule = Self {
            queue: Queue::default(),
            selection,
            rng: ChaCha8Rng::seed_from_u64(seed),
            last_sequence: 0,
            postponed: Vec::new(),
            erring: Vec::new(),
            error_repeats: 0,
            is_saving: false,
            last: VecDeque::new(),
            examined: BTreeSet::new(),
            has_new_failures: false,
            has_grouped: false,
            is_final: false,
            shrinking_ends: None,
        };
        for case in cases {
            let rank = if schedule.selection.is_owed(&case) { Rank::Recorded } else { Rank::Sweep };
            let task = schedule.task(case, rank);
            let may_crash = schedule.selection.may_crash(&task.case);
            let is_last = may_crash || (saves_units && task.case.is_large());
            if is_last {
                schedule.last.push_back(task);
            } else {
                schedule.push(task);
            }
        }

        schedule.last.make_contiguous().index_sort_by_key(|task| (task.rank, task.is_alone));
        schedule
    }

    fn next_sequence(&mut self) -> u64 {
        self.last_sequence += 1;
        self.last_sequence
    }

    fn task(&mut self, case: Cow<'static, ApiCase>, rank: Rank) -> Task {
        let is_alone = self.selection.may_crash(&case) || self.has_one_case();
        let expects_loss = self.selection.expects_loss(&case);
        let may_share_stream =
            case.only_ends_with_poll() && takes_prefix(&case) && !is_alone && !expects_loss;
        let sequence = self.next_sequence();
        Task { case, rank, sequence, tries: 0, is_alone, expects_loss, may_share_stream, shrinker: None }
    }

    fn push(&mut self, task: Task) {
        self.queue.push(task, &self.selection.tables);
    }

    fn has_one_case(&self) -> bool {
        self.selection.plan.only.is_some()
    }

    fn draws_random_cases(&self) -> bool {
        !self.has_one_case() && !self.is_saving && !self.ends_with_sweep()
    }

    fn ends_with_sweep(&self) -> bool {
        let plan = &self.selection.plan;
        plan.selected.is_some() || plan.has_only_recorded || self.is_untimed()
    }

    /// Whether the load has nothing more to send. `running` is the most urgent rank in progress.
    pub(super) fn is_exhausted(&self, running: Option<Rank>) -> bool {
        let first = self.queue.first_rank().into_iter().chain(running).min();
        // Shrinking has a limit only after the load.
        let is_swept = self.ends_with_sweep() && first > Some(Rank::Sweep);
        !self.draws_random_cases() && (first.is_none() || is_swept)
    }

    /// Whether only its cases end the run.
    pub(super) fn is_untimed(&self) -> bool {
        self.selection.plan.extent != Extent::Timed
    }

    /// The run has spent most of a cap. Even a gate leaves room, because its `audit.json` may be the next baseline.
    pub(super) fn near_cap(&mut self) {
        self.is_saving = self.last.iter().any(|task| task.rank == Rank::Recorded);
        self.end_sweep();
    }

    pub(super) fn len(&self) -> usize {
        self.queue.len() + self.postponed.len() + self.last.len()
    }

    /// Starts no further case of the sweep, except recorded ones.
    pub(super) fn end_sweep(&mut self) {
        let (begun, unreached): (Vec<_>, Vec<_>) =
            self.queue.remove(Rank::Sweep).into_iter().partition(|task| task.tries > 0);
        self.postponed.extend(begun);
        if !unreached.is_empty() {
            self.last.retain(|task| task.rank == Rank::Recorded);
        }
    }

    pub(super) fn end_load(&mut self) {
        self.is_final = true;
        if !self.is_untimed() {
            self.end_sweep();
        }
        self.queue.remove(Rank::Random);

        for task in std::mem::take(&mut self.postponed) {
            let rank = if task.rank == Rank::Recorded { Rank::Recorded } else { Rank::Retry };
            self.push(Task { rank, tries: 0, ..task });
        }
    }

    /// Adds the tasks whose turn has come. `running` is the most urgent rank in progress, and `is_idle` says that nothing is.
    pub(super) fn refill(&mut self, ledger: &Ledger, running: Option<Rank>, is_idle: bool, now: Duration) {
        if std::mem::replace(&mut self.error_repeats, ledger.error_repeats()) != self.error_repeats {
            std::mem::take(&mut self.erring)
                .into_iter()
                .for_each(|task| self.push(Task { tries: 0, ..task }));
        }

        let first = self.queue.first_rank().into_iter().chain(running).min();
        if first.is_some_and(|rank| rank <= Rank::Sweep) {
            return;
        }

        // Grouping takes time, so it waits for the retries unless nothing has been confirmed yet.
        if self.has_new_failures && (!self.has_grouped || first.is_none_or(|rank| rank > Rank::Retry)) {
            self.has_new_failures = false;
            self.has_grouped = true;
            self.examine_groups(ledger);
        }

        if self.is_saving {
            for rank in [Rank::Retry, Rank::Shrinking, Rank::Warning, Rank::Random] {
                self.queue.remove(rank);
            }
        }
        if !self.is_final {
            return self.draw_random_case();
        }
        if now >= *self.shrinking_ends.get_or_insert(now + LATE_SHRINKING) {
            self.queue.remove(Rank::Warning);
        }
        if let Some(task) = self.last.pop_front_if(|_| is_idle && self.queue.first_rank().is_none()) {
            self.push(task);
        }
    }

    fn draw_random_case(&mut self) {
        if self.queue.len() < BACKLOG && self.draws_random_cases() {
            let case = self.selection.random(self.rng.random());
            let task = self.task(Cow::Owned(case), Rank::Random);
            self.push(task);
        }
    }

    /// A gate reports the new failures of a group apart, so they need a confirmed example of their own.
    fn examine_groups(&mut self, ledger: &Ledger) {
        for group in group_cases(ledger) {
            let mut failures =
                group.cases.into_iter().filter_map(|id| Some((id, ledger.standing(id).failure()?)));
            let example = failures.clone().next();
            let new = failures.find(|(id, failure)| self.is_new(id, failure));
            for (id, failure) in example.into_iter().chain(new) {
                self.examine(id, failure, ledger);
            }
        }
    }

    fn is_new(&self, id: &str, failure: &Failure) -> bool {
        self.selection.plan.recorded.contains(id) && !self.selection.is_known(id, failure)
    }

    /// Has a failure confirmed, and shrunk unless it is known.
    fn examine(&mut self, id: &str, failure: &Failure, ledger: &Ledger) {
        let is_settled = failure.is_reproduced || failure.is_overdue || failure.kind == Kind::ServerCrash;
        if is_settled || !self.examined.insert(id.into()) {
            return;
        }

        let Some(case) = self.selection.find(id) else { return };
        let distinguishing = ledger.distinguishing_features(id);
        let freedom = if self.selection.is_known(id, failure) {
            Freedom::None
        } else if self.is_new(id, failure) {
            Freedom::DropRequests
        } else {
            Freedom::ChangeRequests
        };
        let shrinker = Shrinker::new(&case, failure, distinguishing, freedom);
        let rank = if failure.kind.is_violation() { Rank::Violation } else { Rank::Warning };
        let task = self.task(Cow::Owned(shrinker.case()), rank);
        self.push(Task {
            shrinker: Some(Box::new(shrinker)),
            is_alone: false,
            may_share_stream: false,
            ..task
        });
    }

    /// Takes a task back, with what its attempt showed if it began.
    pub(super) fn complete(
        &mut self,
        mut task: Task,
        ending: Option<&Ending>,
        ledger: &Ledger,
        now: Duration,
    ) {
        if let Some(shrinker) = &mut task.shrinker {
            let has_time = self.shrinking_ends.is_none_or(|end| now < end);
            if shrinker.advance(ending, &self.selection.tables, has_time) {
                task.case = Cow::Owned(shrinker.case());
                task.rank = if shrinker.purpose() == Purpose::Trial { Rank::Shrinking } else { task.rank };
                self.push(task);
            } else if shrinker.purpose() == Purpose::Confirmation
                && has_time
                && !task.case.id.starts_with(RANDOM)
            {
                // If it did not recur, its group needs another example.
                self.has_new_failures |= ending.is_some_and(|ending| ending.failure.is_none());
            }
            return;
        }

        let is_random = task.case.id.starts_with(RANDOM) && !self.has_one_case();
        match ledger.standing(&task.case.id) {
            Standing::Failed(failure) if is_random && failure.kind.is_violation() => {
                self.examine(&task.case.id, failure, ledger);
            }
            Standing::Failed(_) if !is_random => {
                self.has_new_failures = true;
                if ledger.is_partial(&task.case.id) {
                    self.retry(task, ending, ledger);
                } else if ending.is_some_and(|ending| ending.error.is_some() || ending.is_disturbed) {
                    self.erring.push(task);
                }
            }
            Standing::Undecided(_) => self.retry(task, ending, ledger),
            Standing::Passed | Standing::Failed(_) => {}
        }
    }

    fn retry(&mut self, mut task: Task, ending: Option<&Ending>, ledger: &Ledger) {
        let has_error = ending.is_some_and(|ending| ending.error.is_some() && !ending.is_disturbed);
        let repeats = if has_error { ledger.error_repeats() } else { 0 };
        // A timeout among the repeats of a server error must not end them.
        let most = if self.is_final { FINAL_TRIES + ledger.error_repeats() } else { TRIES.max(repeats) };
        let is_random = task.rank == Rank::Random;
        task.tries += 1;
        task.may_share_stream = false;

        if task.tries < most && (has_error || !is_random) {
            // A fault needs time to pass. A server error is repeated at once, to see whether it recurs.
            let sequence = if has_error { task.sequence } else { self.next_sequence() };
            let rank = if self.is_final && task.rank == Rank::Sweep { Rank::Retry } else { task.rank };
            self.push(Task { rank, sequence, ..task });
        } else if !self.is_final && !is_random {
            self.postponed.push(task);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use growler_checker::api::{Attempt, Call, Exchange, FailureRecord, Outcome, Role, Search};
    use serde_json::json;

    use super::*;
    use crate::builtin::api::selection::Server;
    use crate::builtin::api::{sweep, tables};
    use crate::case_plan::CasePlan;

    fn gate_of(cases: usize) -> Schedule {
        let recorded = sweep::cases().iter().take(cases).map(|case| case.id.clone()).collect();
        let plan = CasePlan { recorded, ..CasePlan::default() };
        let created =
            Vec::from_iter(tables::schemas().into_iter().map(|schema| (schema.name.clone(), schema)));
        Schedule::new(Selection::new(&plan, &created, &Server::default()), 1, false)
    }

    /// An attempt of Scans on an empty table, each with its step and its count or error.
    fn attempt(ledger: &mut Ledger, case: &str, scans: [(usize, Result<u32, &str>); 2]) -> Option<Ending> {
        let schema = &tables::schemas()[0];
        ledger.create(schema);
        let request = &Arc::new(Call::Search(Search::scan(&schema.name)).into());
        let attempt = Arc::new(Attempt { case: case.into(), steps: 2, ..Attempt::default() });

        for (step, count) in scans {
            let role = &Role::Step { attempt: Arc::clone(&attempt), step };
            let outcome = &count.map_or(Outcome::Failed, empty_page);
            ledger.observe(&Exchange { op: 0, request, role, outcome, error: count.err(), is_calm: true });
        }
        ledger.close(attempt.number)
    }

    fn empty_page(count: u32) -> Outcome {
        let body = json!({"Reads": [{"Pages": [{"Items": [], "Count": count}]}]});
        Outcome::Response(serde_json::from_value(body).unwrap())
    }

    /// Ends each attempt at a recorded case with a timeout and a violation. Returns their number.
    fn fail_after_timeouts(schedule: &mut Schedule, ledger: &mut Ledger) -> u32 {
        schedule.refill(ledger, None, true, Duration::ZERO);
        let mut attempts = 0;
        while let Some(task) = schedule.queue.remove(Rank::Recorded).pop() {
            attempts += 1;
            let ending = attempt(ledger, &task.case.id, [(0, Err("timeout")), (1, Ok(1))]);
            schedule.complete(task, ending.as_ref(), ledger, Duration::ZERO);
        }
        attempts
    }

    #[test]
    fn near_a_cap_a_gate_starts_only_recorded_cases() {
        let mut schedule = gate_of(3);
        assert!(schedule.len() > 3);

        schedule.near_cap();
        assert_eq!(schedule.len(), 3);
    }

    #[test]
    fn a_gate_that_only_recorded_cases_can_fail_sends_no_other() {
        let plan = CasePlan { has_only_recorded: true, ..gate_of(3).selection.plan };
        let created =
            Vec::from_iter(tables::schemas().into_iter().map(|schema| (schema.name.clone(), schema)));
        let mut schedule = Schedule::new(Selection::new(&plan, &created, &Server::default()), 1, false);

        assert_eq!(schedule.queue.remove(Rank::Recorded).len(), 3);
        schedule.refill(&Ledger::default(), None, true, Duration::ZERO);
        assert!(schedule.len() == 0 && schedule.is_exhausted(None));
    }

    #[test]
    fn a_partial_violation_is_repeated_until_it_is_whole() {
        let mut schedule = gate_of(1);
        schedule.end_load();

        let mut ledger = Ledger::default();
        let id = &sweep::cases()[0].id;
        assert_eq!(fail_after_timeouts(&mut schedule, &mut ledger), 6);
        assert!(!ledger.is_partial(id));

        for _ in 0..5 {
            attempt(&mut ledger, "flaky", [(0, Err("http-500")), (0, Ok(0))]);
        }
        assert!(ledger.is_partial(id), "a flaky server needs more repeats");
        assert_eq!(fail_after_timeouts(&mut schedule, &mut ledger), 2);
        assert!(!ledger.is_partial(id));
    }

    #[test]
    fn a_failure_needs_shrinking_only_if_its_primary_step_is_new() {
        let id = &sweep::cases()[0].id;
        let ending = attempt(&mut Ledger::default(), id, [(0, Err("http-500")), (1, Ok(1))]);
        let failure = ending.unwrap().failure.unwrap();
        assert_eq!(failure.other_steps.len(), 1);

        for (step, is_new) in [(2, false), (3, true)] {
            let mut signature = failure.signature();
            signature.primary.step = step;
            signature.other_steps.clear();

            let mut schedule = gate_of(1);
            let known = FailureRecord { signature, warning: false, expected: None, note: None };
            schedule.selection.plan.known.insert(id.clone(), known);
            assert_eq!(schedule.is_new(id, &failure), is_new, "{step}");
        }
    }
}
