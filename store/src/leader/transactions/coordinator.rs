//! The coordinator of two-phase commit.
//!
//! ```text
//! any node                 home (the first item's partition)        guests (the others)
//!    ├─ Prepare ──────────► locks its items, records the token
//!    ├─ Prepare ─────────────────────────────────────────────────────► lock their items
//!    ├─ Decide ───────────► commits: applies, unlocks
//!    ├─ Settle ──────────────────────────────────────────────────────► apply, unlock
//!    └─ responds to the client, and later lets the home forget the attempt
//! ```
//!
//! Every step is an entry in a partition's log ([`crate::leader::state_machine::participant`]), and so is as durable as that
//! partition. The coordinator keeps no state that recovery needs: if it fails, the participants' leaders resolve its
//! attempts ([`Coordinator::finish`]). A participant whose locks are too old asks the home, which aborts the attempt unless
//! it has committed. A commit is resent until all guests have settled it.
//!
//! A transaction within one partition is a single entry of its log.
//!
//! The client gets a success only after every participant has applied its changes, so no later read sees an old item.
//! [`crate::leader::transactions`] has the full argument.
//!
//! To follow a transaction, read this module, `state_machine/participant.rs`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use rand::Rng as _;
use rand::rngs::ChaCha8Rng;
use tokio::sync::oneshot;

use super::resolution::{decide, end, settle};
use crate::api::backend::{BackendError, Transacted, Transaction};
use crate::bugs::Bug;
use crate::compile_time::collect_tree::CollectTree;
use crate::item::key::KeyValue;
use crate::leader::options::Options;
use crate::leader::protocol::command::{Command, Reply};
use crate::leader::protocol::group::Role;
use crate::leader::protocol::outcome::Outcome;
use crate::leader::protocol::transaction::{AttemptId, Part, Prepared, Step, Token};
use crate::leader::protocol::wire::{GroupId, group_name};
use crate::leader::raft::raft_group::RaftGroup;
use crate::leader::route::{Router, Split, odd, unreadable};
use crate::leader::state_machine::participant::Unfinished;
use crate::leader::tables::Tables;
use crate::mutation::{MutationRefused, MutationReply};
use crate::world::{Mono, World};

/// How often a partition's leader checks for in-doubt attempts.
const POLL: Duration = Duration::from_millis(500);
/// How long an attempt may take before its participants resolve it. Healthy ones take milliseconds.
const STALLED: Duration = Duration::from_secs(2);
/// How much longer a token is kept in the partition that it hashes to, since its request may have been slow.
const SLOW: Duration = Duration::from_secs(10);
/// The delay of a message under some planted bugs.
const LATE: Duration = Duration::from_millis(300);

/// Coordinates this node's transactions, and resolves abandoned ones.
pub(crate) struct Coordinator {
    world: World,
    router: Arc<Router>,
    tables: Arc<Tables>,
    numbers: Mutex<ChaCha8Rng>,
    /// How long a token is remembered, by the age of a group.
    keep: Duration,
    /// Committed attempts that all guests have settled, by the home that may now forget them.
    settled: Mutex<BTreeMap<GroupId, Vec<AttemptId>>>,
}

/// An attempt as its coordinator sees it.
struct Attempt {
    id: AttemptId,
    home: GroupId,
    guests: Vec<GroupId>,
    token: Option<Token>,
    /// Each partition's steps, with their positions in the request.
    steps: Split<Step>,
    at_ms: u64,
    with_images: bool,
}

/// Why an attempt has no outcome.
enum Failure {
    /// A partition does not know a table's number. Nothing happened.
    UnknownTable,
    /// A partition is splitting. Nothing happened.
    Sealed,
    Failed(BackendError),
}

impl From<BackendError> for Failure {
    fn from(error: BackendError) -> Self {
        Self::Failed(error)
    }
}

/// The participants' votes, in the order of the request.
struct Votes {
    images: Vec<MutationReply>,
    refusals: Vec<Option<MutationRefused>>,
    /// Whether all partitions hold their items.
    all_hold: bool,
}

/// When a partition's leader first saw each unfinished attempt.
#[derive(Default)]
struct Watch {
    since: BTreeMap<AttemptId, Mono>,
    /// Planted bug `presumed-cancelled`: when it first looked.
    begin: Option<Mono>,
}

impl Watch {
    /// The attempts that have been there for too long.
    fn stalled(&mut self, now: Mono, unfinished: &Unfinished) -> Vec<AttemptId> {
        let held = unfinished.held.iter().map(|(id, _)| *id);
        let all = held.chain(unfinished.committed.iter().map(|(id, _)| *id));
        self.since = all.map(|id| (id, self.since.get(&id).copied().unwrap_or(now))).collect_tree();
        self.since.iter().filter(|(_, since)| now - **since >= STALLED).map(|(id, _)| *id).collect()
    }
}

impl Coordinator {
    pub(crate) fn new(world: &World, router: Arc<Router>, tables: Arc<Tables>, options: &Options) -> Self {
        let numbers = Mutex::new(world.rng.stream("transactions"));
        // A group's age may include an interval from before the token arrived, and clocks run up to 5 % fast.
        let keep = options.token_window * 105 / 100 + options.ages();
        Self { world: world.clone(), router, tables, numbers, keep, settled: Mutex::default() }
    }

    /// A number that no other attempt has: random, and with the time, since a seed may repeat itself.
    fn number(&self) -> AttemptId {
        let random = u128::from(self.numbers.lock().next_u64());
        random << 64 | u128::from(self.world.clock.wall().cast_unsigned())
    }

    /// Runs a transaction. It continues if the caller is cancelled.
    pub(crate) async fn transact(
        self: &Arc<Self>,
        transaction: Transaction,
    ) -> Result<Transacted, BackendError> {
        let (sender, receiver) = oneshot::channel();
        let this = self.clone();
        self.world.spawn.task(Box::pin(async move {
            drop(sender.send(this.carry_out(&transaction).await));
        }));
        receiver
            .await
            .unwrap_or_else(|_| Err(BackendError::Unknown(String::from("the node is shutting down"))))
    }

    async fn carry_out(self: &Arc<Self>, transaction: &Transaction) -> Result<Transacted, BackendError> {
        let (deadline, mut looks_up) = (self.router.deadline(), false);
        loop {
            let attempt = self.attempt(transaction, looks_up).await?;
            match self.execute(&attempt, transaction.mutations.len()).await {
                Ok(outcome) => return Ok(outcome),
                Err(Failure::Failed(error)) => return Err(error),
                Err(Failure::Sealed) => self.router.await_map(deadline).await?,
                // The catalogue's leader knows the table's latest number.
                Err(Failure::UnknownTable) if !looks_up => looks_up = true,
                Err(Failure::UnknownTable) => {
                    let table = transaction.mutations.first().map(|mutation| mutation.table.clone());
                    return Err(BackendError::TableNotFound(table.unwrap_or_default()));
                }
            }
        }
    }

    /// Divides a transaction among its partitions.
    async fn attempt(&self, transaction: &Transaction, looks_up: bool) -> Result<Attempt, BackendError> {
        let mut steps = Vec::with_capacity(transaction.mutations.len());
        for mutation in &transaction.mutations {
            let table = self.tables.number(&mutation.table, looks_up).await?;
            steps.push((mutation.key.partition_hash(), Step { table, mutation: mutation.clone() }));
        }
        let steps = self.router.split(steps);
        // By the same map as the steps.
        let home = steps.iter().find(|(_, (indexes, _))| indexes.contains(&0)).map(|(group, _)| *group);
        let home = home.unwrap_or_else(|| self.router.group_of(0));
        let keep_ms = u64::try_from(self.keep.as_millis()).unwrap_or(u64::MAX);
        let token = |text| Token { text, fingerprint: transaction.fingerprint(), keep_ms };
        Ok(Attempt {
            id: self.number(),
            home,
            guests: steps.keys().copied().filter(|group| *group != home).collect(),
            token: transaction.token.clone().map(token),
            steps,
            at_ms: self.router.wall_ms(),
            with_images: transaction.with_images,
        })
    }

    /// Runs both phases of an attempt.
    async fn execute(self: &Arc<Self>, attempt: &Attempt, count: usize) -> Result<Transacted, Failure> {
        if let Some(token) = &attempt.token
            && !self.claim(attempt.home, token).await?
        {
            return Ok(Transacted::Mismatch);
        }
        let alone = attempt.guests.is_empty();
        let first = match self.prepare(attempt, attempt.home, false).await {
            // The home may have locked its items, but it will never be asked to commit.
            Err(Failure::Failed(BackendError::Unknown(why))) if !alone => {
                return Err(BackendError::Unavailable(why).into());
            }
            first => first?,
        };
        match &first {
            Prepared::Done(images) => return Ok(Transacted::Done(images.clone())),
            Prepared::Repeated(earlier, guests) => {
                self.notify(*earlier, attempt.home, guests).await?;
                return Ok(Transacted::Repeated);
            }
            Prepared::InProgress => return Ok(Transacted::InProgress),
            Prepared::Mismatch => return Ok(Transacted::Mismatch),
            Prepared::Held(_) | Prepared::Refused(_) => {}
        }
        let is_held = matches!(first, Prepared::Held(_));
        let asked = attempt.guests.iter().map(|guest| self.prepare(attempt, *guest, !is_held));
        let asked = join_all(asked).await;
        let votes = match Votes::collect(attempt, count, first, asked) {
            Ok(votes) if votes.all_hold => votes,
            other => {
                if is_held {
                    self.cancel(attempt).await;
                }
                return other.map(|votes| Transacted::Cancelled(votes.refusals));
            }
        };
        if !decide(&self.router, attempt.id, attempt.home, true).await? {
            let why = String::from("the transaction took too long and was cancelled");
            return Err(BackendError::Unavailable(why).into());
        }
        if self.router.bugs.has(Bug::OldAfterCommit) {
            let (this, id, home, guests) = (self.clone(), attempt.id, attempt.home, attempt.guests.clone());
            self.world.spawn.task(Box::pin(async move {
                this.world.clock.sleep(LATE).await;
                drop(this.notify(id, home, &guests).await);
            }));
        } else {
            self.notify(attempt.id, attempt.home, &attempt.guests).await?;
        }
        if self.router.bugs.has(Bug::TransactionRepeated) {
            let (this, id, guests) = (self.clone(), attempt.id, attempt.guests.clone());
            self.world.spawn.task(Box::pin(async move {
                this.world.clock.sleep(LATE).await;
                drop(settle(&this.router, id, &guests, true).await);
            }));
        }
        Ok(Transacted::Done(votes.images))
    }

    /// Binds a token to this request in the partition that it hashes to. The home checks it by itself.
    async fn claim(&self, home: GroupId, token: &Token) -> Result<bool, Failure> {
        let group = self.router.group_of(KeyValue::S(token.text.clone()).partition_hash());
        if group == home {
            return Ok(true);
        }
        let keep_ms = token.keep_ms + u64::try_from(SLOW.as_millis()).unwrap_or(0);
        match self.router.propose(group, Command::Claim(Token { keep_ms, ..token.clone() })).await {
            Ok(Outcome::Applied(Reply::Claimed(is_so))) => Ok(is_so),
            Ok(Outcome::Sealed) => Err(Failure::Sealed),
            Ok(other) => Err(odd(&other).into()),
            // Whatever its outcome, no item was changed.
            Err(error) => Err(BackendError::Unavailable(error.to_string()).into()),
        }
    }

    async fn prepare(
        &self,
        attempt: &Attempt,
        group: GroupId,
        is_question: bool,
    ) -> Result<Prepared, Failure> {
        let is_home = group == attempt.home;
        let part = Part {
            attempt: attempt.id,
            home: (!is_home).then_some(attempt.home),
            guests: if is_home { attempt.guests.clone() } else { Vec::new() },
            token: attempt.token.clone().filter(|_| is_home),
            steps: attempt.steps.get(&group).map(|(_, steps)| steps.clone()).unwrap_or_default(),
            at_ms: attempt.at_ms,
            with_images: attempt.with_images,
            is_question,
        };
        match self.router.propose(group, Command::Prepare(Box::new(part))).await? {
            Outcome::Applied(Reply::Prepared(prepared)) => Ok(prepared),
            Outcome::Applied(Reply::NoSuchTable) => Err(Failure::UnknownTable),
            Outcome::Sealed => Err(Failure::Sealed),
            other => Err(odd(&other).into()),
        }
    }

    /// Settles a committed attempt in its guests. Its home may then forget it.
    async fn notify(
        &self,
        attempt: AttemptId,
        home: GroupId,
        guests: &[GroupId],
    ) -> Result<(), BackendError> {
        if guests.is_empty() {
            return Ok(());
        }
        settle(&self.router, attempt, guests, true).await.map_err(|error| {
            BackendError::Unknown(format!(
                "it takes place, and not every partition has heard of it yet: {error}"
            ))
        })?;
        self.settled.lock().entry(home).or_default().push(attempt);
        Ok(())
    }

    /// Aborts an attempt. A participant that this does not reach resolves it later.
    async fn cancel(&self, attempt: &Attempt) {
        let decided = decide(&self.router, attempt.id, attempt.home, false);
        let guests = attempt.guests.chunks(1).map(|guest| settle(&self.router, attempt.id, guest, false));
        let (decided, settled) = futures_util::future::join(decided, join_all(guests)).await;
        if let Some(error) = decided.err().or(settled.into_iter().find_map(Result::err)) {
            tracing::debug!(%error, "items stay held until their partitions ask");
        }
    }

    /// Resolves a partition's in-doubt attempts whenever this node leads it, for as long as it is polled.
    pub(crate) async fn finish(&self, member: &RaftGroup) {
        let group = member.id();
        let presumes = self.router.bugs.has(Bug::PresumedCancelled);
        let mut watch = Watch::default();
        loop {
            self.world.clock.sleep(if presumes { POLL / 50 } else { POLL }).await;
            if member.status().role != Role::Leader {
                watch = Watch::default();
                continue;
            }
            let unfinished = match member.state().unfinished() {
                Ok(unfinished) => unfinished,
                Err(error) => {
                    self.report(group, Err(unreadable(error)));
                    continue;
                }
            };
            let now = self.world.clock.now();
            let stalled = watch.stalled(now, &unfinished);
            let is_new = presumes && now - *watch.begin.get_or_insert(now) < POLL;
            let (mut committed, mut aborted, mut resent) = (0, 0, 0);
            for (id, home) in &unfinished.held {
                let outcome = if is_new && home.is_some() {
                    settle(&self.router, *id, &[group], false).await.map(|()| false)
                } else if stalled.contains(id) {
                    end(&self.router, group, *id, *home).await
                } else {
                    continue;
                };
                committed += usize::from(matches!(outcome, Ok(true)));
                aborted += usize::from(matches!(outcome, Ok(false)));
                self.report(group, outcome.map(drop));
            }
            for (id, guests) in unfinished.committed.iter().filter(|(id, _)| stalled.contains(id)) {
                let outcome = self.notify(*id, group, guests).await;
                resent += usize::from(outcome.is_ok());
                self.report(group, outcome);
            }
            if committed + aborted + resent > 0 {
                tracing::info!(
                    "{}: resolved in-doubt transactions (committed: {committed}, aborted: {aborted}, commits \
                     resent: {resent})",
                    group_name(group)
                );
            }
        }
    }

    fn report(&self, group: GroupId, outcome: Result<(), BackendError>) {
        if let Err(error) = outcome {
            tracing::debug!(group, %error, "an unfinished transaction has to wait");
        }
    }

    /// Lets homes delete the commit records of settled attempts, for as long as it is polled. If that fails, their leaders
    /// settle the guests again.
    pub(crate) async fn forget_settled(&self) {
        loop {
            self.world.clock.sleep(POLL).await;
            let settled = std::mem::take(&mut *self.settled.lock());
            let proposals = settled.into_iter().map(|(home, attempts)| async move {
                self.report(home, self.router.propose(home, Command::Forget(attempts)).await.map(drop));
            });
            join_all(proposals).await;
        }
    }
}

impl Votes {
    fn collect(
        attempt: &Attempt,
        count: usize,
        home: Prepared,
        guests: Vec<Result<Prepared, Failure>>,
    ) -> Result<Self, Failure> {
        let mut votes = Self {
            images: vec![MutationReply::default(); if attempt.with_images { count } else { 0 }],
            refusals: vec![None; count],
            all_hold: true,
        };
        let mut trouble = None;
        votes.add(attempt, attempt.home, home);
        for (guest, answer) in attempt.guests.iter().zip(guests) {
            match answer {
                Ok(answer) => votes.add(attempt, *guest, answer),
                // A definite failure: only this coordinator can commit the attempt.
                Err(Failure::Failed(error)) => trouble = Some(BackendError::Unavailable(error.to_string())),
                Err(failure) => return Err(failure),
            }
        }
        let is_refused = votes.refusals.iter().any(Option::is_some);
        match trouble {
            Some(trouble) if !is_refused => Err(trouble.into()),
            _ => Ok(votes),
        }
    }

    fn add(&mut self, attempt: &Attempt, group: GroupId, answer: Prepared) {
        let indexes = attempt.steps.get(&group).map(|(indexes, _)| indexes.as_slice()).unwrap_or_default();
        match answer {
            Prepared::Held(images) => {
                for (index, image) in indexes.iter().zip(images) {
                    self.images[*index] = image;
                }
            }
            Prepared::Refused(refusals) => {
                self.all_hold = false;
                for (index, refusal) in indexes.iter().zip(refusals) {
                    self.refusals[*index] = refusal;
                }
            }
            _ => self.all_hold = false,
        }
    }
}
