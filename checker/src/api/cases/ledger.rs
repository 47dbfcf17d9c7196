//! Follows a run for the check `api`, and keeps the record of each case.
//!
//! A *case* is a short sequence of requests, its *steps*. An *attempt* is one execution of it. It is *open* until its result is
//! recorded. A case's *standing* is passed, failed or undecided. A *violation* is a failure with wrong data, and a *poll* reads a
//! stream's new records. A *baseline* stores the outcomes of cases, for comparison with later runs.
//!
//! An attempt has its tables to itself while it sends requests. If its last step waits for stream records, it may give
//! up the table and become a *listener*: later polls of that table, whoever sends them, then decide the step.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::exchange::Exchange;
use super::failure::Failure;
use super::outage::{Outage, Suspect};
use super::past::Past;
use super::record::{CaseRecord, Standing};
use super::replay::{Ending, Replay};
use super::traits::{Traits, are_neighbours};
use crate::api::database::{Database, Verdict};
use crate::api::feature::Features;
use crate::api::mismatch::Kind;
use crate::api::request::{Call, Poll, Request, Schema, Write};
use crate::api::response::Outcome;
use crate::api::role::{Attempt, Purpose, Role};
use crate::api::value::{Item, Text};

/// The number of attempts in which a server error must occur to count as the failure of its case.
const ERROR_REPEATS: u32 = 3;
/// Replaces `ERROR_REPEATS` on a flaky server, whose errors also come and go.
const ERROR_REPEATS_IF_FLAKY: u32 = 8;
/// A server is flaky once an error went away in this many attempts, and in one of every `FLAKY_ONE_IN`. Rarer errors hardly
/// ever recur by chance, and the further repeats would exceed the headroom that a baseline leaves in a cap.
const FLAKY_ATTEMPTS: u64 = 5;
const FLAKY_ONE_IN: u64 = 50;

#[derive(Debug, Default)]
pub struct Ledger {
    tables: BTreeMap<Text, Past>,
    /// The attempts that have not ended, by attempt number.
    open: BTreeMap<u64, Replay>,
    cases: BTreeMap<Text, CaseRecord>,
    /// The final reads that returned a different item than their case had read.
    changed_items: Vec<Failure>,
    outage: Outage,
    attempts: u64,
    /// The number of attempts in which a server error turned out to be transient.
    passing_errors: u64,
    is_flaky: bool,
    has_crashed: bool,
}

impl Ledger {
    pub fn create(&mut self, schema: &Schema) {
        self.tables.insert(schema.name.clone(), Past::new(schema));
    }

    /// Checks a request and its outcome, updates the attempts and records that it affects, and returns the model's verdict on
    /// the response. Only the requests of attempts and final reads are checked. The caller must pass the requests on
    /// each table in the order in which they were sent.
    pub fn observe(&mut self, exchange: &Exchange<'_>) -> Verdict {
        self.observe_ended(exchange, exchange.op)
    }

    /// Like `observe`, for a caller that passes exchanges in the order of their invocations. `ended` is the index of the
    /// exchange's completion.
    pub(crate) fn observe_ended(&mut self, exchange: &Exchange<'_>, ended: u64) -> Verdict {
        self.hand_over(exchange);
        let verdict = match exchange.role {
            Role::Step { attempt, step } | Role::Resync { attempt, step } => {
                self.check_step(exchange, attempt, *step)
            }
            Role::FinalRead => self.check_final_read(exchange).unwrap_or(Verdict::Unchecked),
            Role::Start(_) | Role::Upkeep | Role::Replace(_) => Verdict::Unchecked,
        };
        self.inform_listeners(exchange);
        self.note_effects(exchange);

        if let Some(suspect) = self.outage.observe(exchange, ended) {
            self.blame(&suspect);
        }
        verdict
    }

    fn blame(&mut self, suspect: &Suspect) {
        self.cases.entry(suspect.attempt.case.clone()).or_default().fail(&suspect.failure);
        self.has_crashed = true;
    }

    /// Gives the request's tables to its attempt. The previous attempt on each table ends, unless it listens to the
    /// stream.
    fn hand_over(&mut self, exchange: &Exchange<'_>) {
        let number = exchange.role.attempt().map(|attempt| attempt.number);
        for name in exchange.request.tables() {
            let Some(past) = self.tables.get_mut(name) else { continue };
            let earlier = std::mem::replace(&mut past.occupant, number);
            let Some(earlier) = earlier.filter(|earlier| Some(*earlier) != number) else { continue };

            match self.open.get_mut(&earlier).filter(|replay| replay.listening_step.is_some()) {
                Some(replay) => {
                    replay.leave(past);
                    past.listeners.push(earlier);
                }
                None => _ = self.close(earlier),
            }
        }
    }

    /// Shows a poll or a write to the attempts that listen to the stream of its table.
    fn inform_listeners(&mut self, exchange: &Exchange<'_>) {
        for write in exchange.request.writes() {
            // A write to a listener's partition produces a record that the listener would take for its own. So the
            // listener ends undecided.
            if let Some(number) = self.listening_owner(write) {
                self.close(number);
            }
        }

        let Call::Poll(poll) = &exchange.request.call else { return };
        let Some(past) = self.tables.get_mut(&poll.table) else { return };
        let mut listeners = std::mem::take(&mut past.listeners);
        listeners.retain(|number| self.keeps_listening(*number, exchange, poll));
        if let Some(past) = self.tables.get_mut(&poll.table) {
            past.listeners = listeners;
        }
    }

    fn listening_owner(&self, write: &Write) -> Option<u64> {
        let past = self.tables.get(&write.table)?;
        let mut listeners = past.listeners.iter().copied();
        listeners.find(|number| self.open.get(number).is_some_and(|replay| replay.owns(write, past)))
    }

    /// Checks the last step of listener `number` against a poll that someone else sent. Returns whether it still
    /// listens.
    ///
    /// A poll with new iterators, or one whose response was lost, may skip the listener's records. The listener then
    /// ends undecided.
    fn keeps_listening(&mut self, number: u64, exchange: &Exchange<'_>, poll: &Poll) -> bool {
        let Some(replay) = self.open.get_mut(&number) else { return false };
        let Some(step) = replay.listening_step else { return false };

        let is_continuation = poll.iterator.is_none() && poll.deadline.is_none();
        let listens = match exchange.outcome {
            Outcome::Failed => is_continuation,
            Outcome::Response(response) if is_continuation && response.error().is_none() => {
                let role = &Role::Step { attempt: Arc::clone(&replay.attempt), step };
                replay.observe(&Exchange { role, ..*exchange }, step, &mut self.tables);
                replay.listening_step.is_some()
            }
            Outcome::Response(_) | Outcome::Indeterminate => false,
        };
        if !listens {
            self.close(number);
        }
        listens
    }

    /// Whether an attempt has sent all its steps, and waits for stream records.
    #[must_use]
    pub fn is_listening(&self, number: u64) -> bool {
        self.open.get(&number).is_some_and(|replay| replay.listening_step.is_some())
    }

    fn check_step(&mut self, exchange: &Exchange<'_>, attempt: &Arc<Attempt>, step: usize) -> Verdict {
        let replay = self.open.entry(attempt.number).or_insert_with(|| Replay::new(attempt));
        let verdict = replay.observe(exchange, step, &mut self.tables);

        if exchange.has_lost_connection() {
            let failure = Failure { kind: Kind::ServerCrash, ..replay.error_of(exchange, step) };
            self.outage.suspect(Suspect { attempt: Arc::clone(attempt), failure }, exchange.op);
        }
        verdict
    }

    fn check_final_read(&mut self, exchange: &Exchange<'_>) -> Option<Verdict> {
        let get = exchange.request.gets().first()?;
        let past = self.tables.get(&get.table)?;
        let resting = past.resting.get(&past.schema.key.extract(&get.key))?;

        let mut database = Database::default();
        database.create(&past.schema);
        database.assume(&Arc::new(Call::Write(Write::put(&past.schema, &resting.item)).into()));
        let verdict = database.observe(exchange.op, exchange.request, exchange.outcome);

        if let Verdict::Mismatch(mismatch) = &verdict {
            let ops = vec![resting.op, exchange.op];
            self.changed_items.push(Failure::new(&database, mismatch, mismatch.sequence.clone(), ops));
        }
        Some(verdict)
    }

    fn note_effects(&mut self, exchange: &Exchange<'_>) {
        for write in exchange.request.writes() {
            if let Some(past) = self.tables.get_mut(&write.table) {
                past.note_write(&write.key);
            }
        }

        if let (Call::CreateTable(schema), Outcome::Response(_)) = (&exchange.request.call, exchange.outcome)
        {
            self.create(schema);
        }
    }

    /// Ends attempt `number`, adds its result to the record of its case, and returns that result. None if the attempt has sent
    /// nothing, or has already ended.
    pub fn close(&mut self, number: u64) -> Option<Ending> {
        let replay = self.open.remove(&number)?;
        let attempt = Arc::clone(&replay.attempt);

        let has_passing_error = replay.has_passing_error;
        let repeats = self.error_repeats();

        let record = self.cases.entry(attempt.case.clone()).or_default();
        if attempt.purpose == Purpose::Test {
            record.traits = Traits::of(replay.sent.iter().map(|(_, request)| &**request));
        }
        let ending = replay.end(&mut self.tables);
        let had_recovered = record.has_passing_error();
        record.add(&attempt, &ending, repeats);
        let has_recovered = record.has_passing_error() && !had_recovered;

        self.attempts += 1;
        self.passing_errors += u64::from(has_passing_error || has_recovered);
        self.is_flaky |= self.passing_errors >= FLAKY_ATTEMPTS.max(self.attempts / FLAKY_ONE_IN);

        Some(ending)
    }

    pub fn close_all(&mut self) {
        while let Some(&number) = self.open.keys().next() {
            self.close(number);
        }
    }

    #[must_use]
    pub fn has_table(&self, name: &str) -> bool {
        self.tables.contains_key(name)
    }

    /// The model of the database that attempt `number` is checked against. None unless that attempt is open.
    #[must_use]
    pub fn database(&self, number: u64) -> Option<&Database> {
        self.open.get(&number).map(|replay| &replay.database)
    }

    /// Whether any earlier write, applied or not, named the same partition as `write`.
    #[must_use]
    pub fn has_written(&self, table: &str, write: &Write) -> bool {
        self.tables.get(table).is_some_and(|past| past.partitions.contains(&past.partition(&write.key)))
    }

    /// The GetItem with which a passing case read this item, for a final read to repeat. None if no passing case read
    /// it, or if it may have changed since.
    #[must_use]
    pub fn final_read(&self, table: &str, key: &Item) -> Option<Arc<Request>> {
        Some(Arc::clone(&self.tables.get(table)?.resting.get(key)?.read))
    }

    #[must_use]
    pub fn error_repeats(&self) -> u32 {
        if self.is_flaky { ERROR_REPEATS_IF_FLAKY } else { ERROR_REPEATS }
    }

    /// Whether a case has a violation, but a step before that is undecided.
    #[must_use]
    pub fn is_partial(&self, id: &str) -> bool {
        self.cases.get(id).is_some_and(|record| record.is_partial(self.error_repeats()))
    }

    #[must_use]
    pub fn standing(&self, case: &str) -> Standing<'_> {
        self.cases.get(case).map_or(Standing::Undecided(None), |record| record.standing(self.error_repeats()))
    }

    /// The API features that case `id` tests and some passing neighbour does not. A neighbour's id differs in only one part.
    #[must_use]
    pub fn distinguishing_features(&self, id: &str) -> Features {
        let Some(own) = self.cases.get(id) else { return Features::NONE };

        let mut features = Features::NONE;
        for (other, record, standing) in self.cases() {
            if matches!(standing, Standing::Passed) && are_neighbours(id, other) {
                features = features.union(own.traits.tested.difference(record.traits.tested));
            }
        }
        features
    }

    /// All cases with their records and standings, sorted by id.
    pub fn cases(&self) -> impl Iterator<Item = (&Text, &CaseRecord, Standing<'_>)> {
        self.cases.iter().map(|(id, record)| (id, record, record.standing(self.error_repeats())))
    }

    pub(crate) fn changed_items(&self) -> &[Failure] {
        &self.changed_items
    }

    #[must_use]
    pub fn has_crashed(&self) -> bool {
        self.has_crashed
    }

    /// The ids of the cases that lost their connection just before the server became unreachable. Empty if it is reachable, or
    /// if a case that ran alone was blamed for the crash.
    #[must_use]
    pub fn crash_suspects(&self) -> Vec<&str> {
        self.outage.unblamed().iter().map(|suspect| suspect.attempt.case.as_str()).collect()
    }
}
