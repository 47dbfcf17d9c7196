//! Checks one attempt at a case of the check `api`, with a model of the database that knows only the attempt's items.
//!
//! A *case* is a short sequence of requests, its *steps*. An *attempt* is one execution of it. A *violation* is a failure with
//! wrong data; any other failure is a *warning*. `Past` holds what earlier attempts left in a table. An attempt *listens* if it
//! has sent all its steps and waits for stream records.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::exchange::Exchange;
use super::failure::{Failure, Irregularity};
use super::past::{Past, Resting};
use super::revision::RuleChange;
use super::signature::StepResult;
use crate::api::database::{Database, Verdict};
use crate::api::feature::Features;
use crate::api::mismatch::{Aspect, Difference, Kind, Mismatch};
use crate::api::request::{Call, Request, Write};
use crate::api::response::Outcome;
use crate::api::role::{Attempt, Role};
use crate::api::table::Table;
use crate::api::value::{AttributeValue, Item, Text};

/// The result of one attempt, once it has ended.
#[derive(Debug, Clone)]
pub struct Ending {
    /// Its first violation, or else its first warning.
    pub failure: Option<Failure>,
    /// Whether a violation or an accepted invalid request may have left items that the model does not know.
    pub may_have_done_damage: bool,
    /// The first step that got only server errors. It is a failure if it recurs.
    pub error: Option<Failure>,
    /// The item that the attempt read last, if the attempt passed and had its own key prefix. A final read can check it
    /// again.
    pub resting: Option<Item>,
    /// Whether every step was decided.
    pub is_complete: bool,
    /// Whether it was free of faults.
    pub is_calm: bool,
    /// Whether a step stayed undecided for a transient reason, such as a timeout or lag.
    pub is_disturbed: bool,
    /// The wrong steps that an earlier revision of the rules decided differently.
    pub(super) revised: BTreeMap<StepResult, RuleChange>,
}

#[derive(Debug)]
enum StepState {
    Judged,
    ServerError(Box<Failure>),
    Open,
}

#[derive(Debug)]
pub(super) struct Replay {
    pub(super) attempt: Arc<Attempt>,
    pub(super) database: Database,
    /// The requests that may have had an effect, each with its operation.
    pub(super) sent: Vec<(u64, Arc<Request>)>,
    /// The item that its last request read, if that was a plain GetItem.
    last_read: Option<Resting>,
    /// Whether a step got a response after a server error.
    pub(super) has_passing_error: bool,
    partitions: BTreeSet<Option<AttributeValue>>,
    steps: BTreeMap<usize, StepState>,
    /// The warning of each step that had one.
    warnings: BTreeMap<usize, StepResult>,
    /// The requests that did not end as on DynamoDB, by position in `sent`.
    irregular: BTreeMap<usize, Irregularity>,
    failure: Option<Failure>,
    revised: BTreeMap<StepResult, RuleChange>,
    may_have_done_damage: bool,
    is_calm: bool,
    /// The attempt's last step, while that step waits for stream records. Any poll of the table may deliver them.
    pub(super) listening_step: Option<usize>,
    /// Whether other attempts have used its table since.
    has_left_table: bool,
}

impl Replay {
    pub(super) fn new(attempt: &Arc<Attempt>) -> Self {
        Self {
            attempt: Arc::clone(attempt),
            database: Database::default(),
            sent: Vec::new(),
            last_read: None,
            has_passing_error: false,
            partitions: BTreeSet::new(),
            steps: BTreeMap::new(),
            warnings: BTreeMap::new(),
            irregular: BTreeMap::new(),
            failure: None,
            revised: BTreeMap::new(),
            may_have_done_damage: false,
            is_calm: true,
            listening_step: None,
            has_left_table: false,
        }
    }

    pub(super) fn observe(
        &mut self,
        exchange: &Exchange<'_>,
        step: usize,
        tables: &mut BTreeMap<Text, Past>,
    ) -> Verdict {
        self.claim(exchange.request, tables);
        let outcome = self.own_part(exchange, tables);
        let verdict = self.database.observe(exchange.op, exchange.request, &outcome);

        self.is_calm &= exchange.is_calm;
        self.last_read = read_item(exchange);
        self.note_request(exchange);
        match &verdict {
            Verdict::Mismatch(mismatch) => {
                let has_repeated_page = exchange.has_repeated_page();
                let failure = Failure { has_repeated_page, ..self.failure_of(step, mismatch) };
                if let Some(change) = RuleChange::of(mismatch, exchange) {
                    self.revised.insert(failure.step_result(), change);
                }
                self.fail(failure);
            }
            Verdict::Overdue(mismatch) => {
                self.fail(Failure { is_overdue: true, ..self.failure_of(step, mismatch) });
            }
            Verdict::Agrees | Verdict::Unchecked | Verdict::Lagging | Verdict::Suspect => {}
        }

        if matches!(exchange.role, Role::Step { .. }) {
            let state = self.state(exchange, step, &verdict);
            let earlier = self.steps.insert(step, state);
            self.has_passing_error |=
                exchange.is_answered() && matches!(earlier, Some(StepState::ServerError(_)));
        }

        self.irregular.extend(irregularity(exchange, &verdict).map(|one| (self.sent.len() - 1, one)));

        let is_last_poll = step + 1 == self.attempt.steps && matches!(exchange.request.call, Call::Poll(_));
        let listens = self.attempt.shares_stream && is_last_poll && matches!(verdict, Verdict::Lagging);
        self.listening_step = listens.then_some(step);
        verdict
    }

    /// Gives up the table while the attempt still listens to its stream. Later attempts need the known index entries,
    /// so those go back to `past`.
    pub(super) fn leave(&mut self, past: &mut Past) {
        if let Some(table) = self.database.table_mut(&past.schema.name) {
            past.entries = std::mem::take(&mut table.entries);
        }
        self.has_left_table = true;
    }

    pub(super) fn owns(&self, write: &Write, past: &Past) -> bool {
        self.partitions.contains(&past.partition(&write.key))
    }

    /// Adds the request's tables to the attempt's model, and marks the partitions that it writes as the attempt's own.
    fn claim(&mut self, request: &Request, tables: &mut BTreeMap<Text, Past>) {
        for name in request.tables() {
            if let Some(past) = tables.get_mut(name).filter(|_| self.database.table(name).is_none()) {
                let mut table = Table::new(Arc::clone(&past.schema));
                table.entries = std::mem::take(&mut past.entries);
                self.database.insert(table);
            }
        }

        for write in request.writes() {
            self.partitions.extend(tables.get(&write.table).map(|past| past.partition(&write.key)));
        }
    }

    /// The exchange's outcome, without the items and stream records of other attempts. Only a poll, or a Scan that re-reads a
    /// shared table, is filtered; its pages also lose their counts.
    fn own_part<'a>(&self, exchange: &Exchange<'a>, tables: &BTreeMap<Text, Past>) -> Cow<'a, Outcome> {
        let is_shared_scan = matches!(exchange.role, Role::Resync { .. }) && self.attempt.prefix.is_some();
        let is_poll = matches!(exchange.request.call, Call::Poll(_));
        let past = exchange.request.tables().next().and_then(|name| tables.get(name));
        let (Outcome::Response(response), Some(past), true) =
            (exchange.outcome, past, is_shared_scan || is_poll)
        else {
            return Cow::Borrowed(exchange.outcome);
        };

        let mut response = response.clone();
        response.records.retain(|record| {
            let partition = past.partition(&record.keys);
            self.partitions.contains(&partition) || !past.partitions.contains(&partition)
        });
        for page in response.reads.iter_mut().flat_map(|read| &mut read.pages) {
            page.items.retain(|item| self.partitions.contains(&past.partition(item)));
            page.count = None;
            page.scanned_count = None;
        }
        Cow::Owned(Outcome::Response(response))
    }

    /// Adds a request to `sent`. A repeat of a step replaces the earlier request, so each step is listed once.
    fn note_request(&mut self, exchange: &Exchange<'_>) {
        let mut request = Arc::clone(exchange.request);
        let is_repeat = matches!(exchange.role, Role::Step { step, .. } if self.steps.contains_key(step));

        if let Some((_, first)) = self.sent.pop_if(|_| is_repeat)
            && let Call::Poll(first) = &first.call
            && let Call::Poll(poll) = &mut Arc::make_mut(&mut request).call
        {
            poll.iterator = first.iterator;
        }
        self.irregular.remove(&self.sent.len());
        self.sent.push((exchange.op, request));
    }

    fn state(&self, exchange: &Exchange<'_>, step: usize, verdict: &Verdict) -> StepState {
        if exchange.has_server_error() {
            return StepState::ServerError(Box::new(self.error_of(exchange, step)));
        }

        let is_waiting = matches!(verdict, Verdict::Lagging | Verdict::Suspect);
        let is_declined = exchange.is_declined() && !matches!(verdict, Verdict::Mismatch(_));
        if exchange.is_answered() && !is_waiting && !is_declined {
            StepState::Judged
        } else {
            StepState::Open
        }
    }

    /// The failure to report for a request that got a server error at `step` (from 0), if the request turns out to cause it: a
    /// wrong error type if the request is invalid, and otherwise a rejected valid request.
    pub(super) fn error_of(&self, exchange: &Exchange<'_>, step: usize) -> Failure {
        let (kind, expected) = match self.database.invalidity(exchange.request) {
            Some(reason) => (Kind::WrongErrorType(Some(reason)), reason.error()),
            None => (Kind::ValidRequestRejected, "a regular response"),
        };
        let difference = Difference::new(Aspect::Outcome, [expected], exchange.error);
        let features = Features::of(exchange.request);

        self.failure_of(step, &Mismatch { kind, difference, origin: None, features, sequence: Vec::new() })
    }

    fn failure_of(&self, step: usize, mismatch: &Mismatch) -> Failure {
        let (ops, requests) = self.sent.iter().cloned().unzip();
        Failure {
            step,
            irregular: self.irregular.range(..self.sent.len() - 1).map(|(at, one)| (*at, *one)).collect(),
            prefix: self.attempt.prefix.clone(),
            ..Failure::new(&self.database, mismatch, requests, ops)
        }
    }

    fn fail(&mut self, failure: Failure) {
        if !failure.kind.is_violation() {
            self.warnings.insert(failure.step, failure.step_result());
        }
        self.may_have_done_damage |=
            failure.kind.is_violation() || matches!(failure.kind, Kind::InvalidRequestAccepted(_));
        if self.failure.as_ref().is_none_or(|earlier| failure.severity() > earlier.severity()) {
            self.failure = Some(failure);
        }
    }

    pub(super) fn end(mut self, tables: &mut BTreeMap<Text, Past>) -> Ending {
        let may_have_done_damage = self.may_have_done_damage;
        for table in self.database.into_tables() {
            if let Some(past) = tables.get_mut(&table.schema.name) {
                if !self.has_left_table {
                    past.entries = table.entries;
                }
                // The failure may have damaged other items too. It is already reported, so no final read should find it
                // again.
                if may_have_done_damage {
                    past.resting.clear();
                }
            }
        }

        let judged = self.steps.values().filter(|state| matches!(state, StepState::Judged)).count();
        let mut steps_without_result = BTreeSet::new();
        let mut results = self.warnings;
        let mut error = None;
        for (step, state) in self.steps {
            match state {
                StepState::ServerError(failure) => {
                    results.insert(step, failure.step_result());
                    error.get_or_insert(*failure);
                }
                StepState::Open => _ = steps_without_result.insert(step + 1),
                StepState::Judged => {}
            }
        }

        let is_disturbed = !steps_without_result.is_empty();
        if let Some(violation) = self.failure.as_mut().filter(|failure| failure.kind.is_violation()) {
            violation.follows_undecided_step = is_disturbed || error.is_some();
            violation.steps_without_result = steps_without_result;
        }
        for failure in self.failure.iter_mut().chain(&mut error) {
            failure.list_other_steps(results.values());
        }

        let is_complete = judged == self.attempt.steps;
        let is_at_rest = is_complete && self.failure.is_none() && self.attempt.prefix.is_some();
        let resting = self.last_read.filter(|_| is_at_rest);
        if let Some(resting) = &resting
            && let Some(past) = resting.read.tables().next().and_then(|name| tables.get_mut(name))
        {
            past.resting.insert(past.schema.key.extract(&resting.item), resting.clone());
        }

        Ending {
            failure: self.failure,
            may_have_done_damage,
            error,
            resting: resting.map(|resting| resting.item),
            is_complete,
            is_calm: self.is_calm,
            is_disturbed,
            revised: self.revised,
        }
    }
}

fn irregularity(exchange: &Exchange<'_>, verdict: &Verdict) -> Option<Irregularity> {
    let Verdict::Mismatch(mismatch) = verdict else {
        return exchange.has_server_error().then_some(Irregularity::ServerError);
    };
    match (mismatch.kind, mismatch.difference.aspect) {
        (Kind::InvalidRequestAccepted(_), _) => Some(Irregularity::Accepted),
        (Kind::ValidRequestRejected, Aspect::Outcome) => Some(Irregularity::Rejected),
        _ => None,
    }
}

fn read_item(exchange: &Exchange<'_>) -> Option<Resting> {
    let Outcome::Response(response) = exchange.outcome else { return None };
    let is_get = exchange.request.is_plain_read() && matches!(exchange.request.call, Call::Get(_));

    Some(Resting {
        op: exchange.op,
        read: Arc::clone(exchange.request),
        item: response.item().filter(|_| is_get)?,
    })
}
