//! A partition's side of two-phase commit, as part of its state machine.
//!
//! - **Prepare.** A participant computes and stores every change, and locks (*holds*) the items against other writes and
//!   prepares. So the computed changes stay valid, and a commit applies them as they are.
//! - **Decision.** An attempt is decided once, in its home, atomically with the home's own changes. A commit record is kept
//!   until all guests have settled. An attempt that is neither undecided nor recorded has aborted (presumed abort).
//! - **Tokens.** An idempotency token is recorded in its request's home, and in the partition that the token hashes to. A
//!   request with the same token and other items may have another home, and conflicts with the first in that partition.
//!   Tokens expire by the group's age ([`super::changelog`]), which no clock can advance early.
//!
//! Nothing here waits for a lock: a conflict is rejected.

use std::io;
use std::ops::{Bound, ControlFlow};

use serde::{Deserialize, Serialize};

use super::items::{self, Cause, Items};
use crate::bugs::{Bug, Bugs};
use crate::engine::{Direction, GroupRows, GroupWrite, KeyRange, TableId as EngineTable};
use crate::leader::protocol::command::{Reply, TableId};
use crate::leader::protocol::row_format::{
    COMMITTED, PARTS, TOKENS, TOKENS_BY_END, decode, encode, holds_of, is_held, item,
};
use crate::leader::protocol::table::Entries;
use crate::leader::protocol::transaction::{AttemptId, Part, Prepared, Step, Token};
use crate::leader::protocol::wire::GroupId;
use crate::mutation::{Action, Applied, Change, MutationRefused, Semantics};

/// The most tokens that one entry of the log forgets.
const MAX_FORGOTTEN: usize = 10_000;

/// Planted bug `token-seen-late`: a token is invisible for this many log entries.
const LATE: u64 = 200;

/// A partition's part in an attempt that has not ended there.
#[derive(Serialize, Deserialize)]
struct HeldPart {
    /// The partition that decides; none: this one.
    home: Option<GroupId>,
    guests: Vec<GroupId>,
    token: Option<Token>,
    at_ms: u64,
    changes: Vec<HeldChange>,
}

/// The change that a commit applies to an item.
#[derive(Serialize, Deserialize)]
struct HeldChange {
    table: TableId,
    key: Vec<u8>,
    change: Change,
}

/// The stored state of an idempotency token.
#[derive(Serialize, Deserialize)]
struct TokenRecord {
    fingerprint: u128,
    state: TokenState,
    /// The age of the group at which it is forgotten.
    until_ms: u64,
    /// The log entry that wrote this record, and its term.
    entry: u64,
    term: u64,
}

/// The state of a token's request.
#[derive(Clone, Copy, Serialize, Deserialize)]
enum TokenState {
    /// It may run: another partition is its home, or the last attempt aborted.
    Open,
    /// An attempt is prepared.
    Running,
    /// This attempt committed.
    Done(AttemptId),
}

/// The attempts that still need work from a partition.
#[derive(Debug, Default)]
pub(crate) struct Unfinished {
    /// The prepared attempts, each with its home; none for this partition.
    pub(crate) held: Vec<(AttemptId, Option<GroupId>)>,
    /// The committed attempts, each with its guests.
    pub(crate) committed: Vec<(AttemptId, Vec<GroupId>)>,
}

impl Unfinished {
    pub(crate) fn is_empty(&self) -> bool {
        self.held.is_empty() && self.committed.is_empty()
    }
}

/// A partition, while it applies one log entry.
pub(crate) struct Participant<'a, 'rows> {
    pub(crate) items: &'a mut Items,
    pub(crate) rows: &'a mut GroupWrite<'rows>,
    pub(crate) tables: &'a mut Entries,
    pub(crate) cause: &'a Cause,
}

impl Participant<'_, '_> {
    /// Prepares an attempt, and returns this partition's vote.
    pub(crate) fn prepare(&mut self, part: Part) -> io::Result<Reply> {
        if let Some(token) = &part.token
            && let Some(known) = known(self.rows, token, self.cause, self.items.bugs)?
        {
            match known.state {
                _ if known.fingerprint != token.fingerprint => {
                    return Ok(Reply::Prepared(Prepared::Mismatch));
                }
                TokenState::Running => return Ok(Reply::Prepared(Prepared::InProgress)),
                TokenState::Done(attempt) => {
                    let guests = self.rows.get(COMMITTED, &attempt.to_be_bytes())?;
                    let guests = guests.as_deref().map_or_else(|| Ok(Vec::new()), decode)?;
                    return Ok(Reply::Prepared(Prepared::Repeated(attempt, guests)));
                }
                TokenState::Open => {}
            }
        }
        let (mut changes, mut images, mut refusals) = (Vec::new(), Vec::new(), Vec::new());
        for Step { table, mutation } in &part.steps {
            let Some(entry) = self.tables.get(table).filter(|entry| items::rejection(entry).is_none()) else {
                return Ok(Reply::NoSuchTable);
            };
            let key = mutation.key.storage_key();
            self.items.heat.note(&key);
            let Applied { change, reply } = if is_held(self.rows, entry, &key)? {
                Applied { change: Change::Keep, reply: Err(MutationRefused::Conflict) }
            } else {
                items::decide(Semantics::Current, mutation, entry, item(self.rows, *table, &key)?)
            };
            refusals.push(reply.as_ref().err().cloned());
            images.extend(reply.ok().filter(|_| part.with_images));
            changes.push(HeldChange { table: *table, key, change });
        }
        if part.is_question || refusals.iter().any(Option::is_some) {
            return Ok(Reply::Prepared(Prepared::Refused(refusals)));
        }
        let Part { attempt, home, guests, token, steps, at_ms, .. } = part;
        let held = HeldPart { home, guests, token, at_ms, changes };
        if home.is_none() && held.guests.is_empty() {
            record_outcome(self.rows, &held, attempt, true, self.cause)?;
            self.end(attempt, &held, true)?;
            return Ok(Reply::Prepared(Prepared::Done(images)));
        }
        for (Step { table, mutation }, HeldChange { key, .. }) in steps.iter().zip(&held.changes) {
            if mutation.action == Action::Check && self.items.bugs.has(Bug::CheckNotHeld) {
                continue;
            }
            self.rows.put(holds_of(*table), key, &attempt.to_be_bytes())?;
            if let Some(entry) = self.tables.get_mut(table) {
                entry.held += 1;
            }
        }
        self.rows.put(PARTS, &attempt.to_be_bytes(), &encode(&held)?)?;
        if let Some(token) = &held.token {
            remember(self.rows, token, TokenState::Running, self.cause)?;
        }
        Ok(Reply::Prepared(Prepared::Held(images)))
    }

    /// Decides an attempt in its home, unless it is decided. Returns whether it committed.
    pub(crate) fn decide(&mut self, attempt: AttemptId, commits: bool) -> io::Result<bool> {
        let Some(held) = take(self.rows, attempt)? else {
            return Ok(self.rows.get(COMMITTED, &attempt.to_be_bytes())?.is_some());
        };
        if commits {
            self.rows.put(COMMITTED, &attempt.to_be_bytes(), &encode(&held.guests)?)?;
        }
        record_outcome(self.rows, &held, attempt, commits, self.cause)?;
        self.end(attempt, &held, commits)?;
        Ok(commits)
    }

    /// Ends an attempt as its home decided. It has no effect unless the attempt is prepared here.
    pub(crate) fn settle(&mut self, attempt: AttemptId, commits: bool) -> io::Result<()> {
        let Some(held) = take(self.rows, attempt)? else { return Ok(()) };
        if commits && self.items.bugs.has(Bug::TransactionRepeated) {
            self.rows.put(PARTS, &attempt.to_be_bytes(), &encode(&held)?)?;
        }
        self.end(attempt, &held, commits)
    }

    /// Releases an attempt's locks, and applies its changes if it commits.
    fn end(&mut self, attempt: AttemptId, held: &HeldPart, commits: bool) -> io::Result<()> {
        let is_torn = commits
            && held.home.is_some()
            && self.items.bugs.has(Bug::TornTransaction)
            && self.cause.entry / 2 % 4 == 1;
        let leaks = !commits && self.items.bugs.has(Bug::CancelledLeaves) && self.cause.entry / 2 % 4 == 1;
        for (number, HeldChange { table, key, change }) in held.changes.iter().enumerate() {
            // Without its table an item is gone, and so are its holds.
            let Some(entry) = self.tables.get_mut(table) else { continue };
            if self.rows.get(holds_of(*table), key)?.is_some_and(|holder| holder == attempt.to_be_bytes()) {
                self.rows.delete(holds_of(*table), key)?;
                entry.held -= 1;
            }
            if (commits && !is_torn) || leaks {
                let old = item(self.rows, *table, key)?;
                let cause = Cause { number, at_ms: held.at_ms, attempt: Some(attempt), ..*self.cause };
                self.items.change(self.rows, entry, &cause, key, old.as_ref(), change)?;
            }
        }
        Ok(())
    }
}

/// Removes and returns an attempt's prepared part.
fn take(rows: &mut GroupWrite<'_>, attempt: AttemptId) -> io::Result<Option<HeldPart>> {
    let Some(held) = rows.get(PARTS, &attempt.to_be_bytes())? else { return Ok(None) };
    rows.delete(PARTS, &attempt.to_be_bytes())?;
    decode(&held).map(Some)
}

/// Deletes the commit records of attempts that all guests have settled.
pub(crate) fn forget(rows: &mut GroupWrite<'_>, attempts: &[AttemptId]) -> io::Result<()> {
    for attempt in attempts {
        rows.delete(COMMITTED, &attempt.to_be_bytes())?;
    }
    Ok(())
}

pub(crate) fn unfinished(rows: &impl GroupRows) -> io::Result<Unfinished> {
    let mut found = Unfinished::default();
    for_each(rows, PARTS, |attempt, held: HeldPart| found.held.push((attempt, held.home)))?;
    for_each(rows, COMMITTED, |attempt, guests| found.committed.push((attempt, guests)))?;
    Ok(found)
}

/// Visits the rows of an engine table that is keyed by attempt.
fn for_each<T: for<'a> Deserialize<'a>>(
    rows: &impl GroupRows,
    table: EngineTable,
    mut found: impl FnMut(AttemptId, T),
) -> io::Result<()> {
    let mut outcome = Ok(());
    let mut visit = |key: &[u8], value: &[u8]| match decode(value) {
        Ok(value) => {
            found(key.first_chunk().map_or(0, |key| AttemptId::from_be_bytes(*key)), value);
            ControlFlow::Continue(())
        }
        Err(error) => {
            outcome = Err(error);
            ControlFlow::Break(())
        }
    };
    rows.scan(table, KeyRange::ALL, Direction::Forward, &mut visit)?;
    outcome
}

/// Binds a token to a request. Returns false if it is bound to another.
pub(crate) fn claim(rows: &mut GroupWrite<'_>, cause: &Cause, token: &Token, bugs: Bugs) -> io::Result<bool> {
    match known(rows, token, cause, bugs)? {
        Some(known) if known.fingerprint != token.fingerprint => Ok(false),
        Some(TokenRecord { state: TokenState::Running | TokenState::Done(_), .. }) => Ok(true),
        _ => remember(rows, token, TokenState::Open, cause).map(|()| true),
    }
}

/// A token's record, unless it has expired.
fn known(rows: &impl GroupRows, token: &Token, cause: &Cause, bugs: Bugs) -> io::Result<Option<TokenRecord>> {
    let known: Option<TokenRecord> =
        rows.get(TOKENS, token.text.as_bytes())?.as_deref().map(decode).transpose()?;
    let is_lost = |known: &TokenRecord| {
        (bugs.has(Bug::TokenLostOnFailover) && known.term != cause.term)
            || (bugs.has(Bug::TokenSeenLate) && known.entry + LATE > cause.entry)
    };
    Ok(known.filter(|known| known.until_ms > cause.age_ms && !is_lost(known)))
}

/// Whether this request has committed with this token, and is still remembered.
pub(crate) fn has_committed(
    rows: &impl GroupRows,
    token: &str,
    fingerprint: u128,
    age_ms: u64,
) -> io::Result<bool> {
    let known: Option<TokenRecord> =
        rows.get(TOKENS, token.as_bytes())?.as_deref().map(decode).transpose()?;
    Ok(known.is_some_and(|known| {
        matches!(known.state, TokenState::Done(_))
            && known.fingerprint == fingerprint
            && known.until_ms > age_ms
    }))
}

fn record_outcome(
    rows: &mut GroupWrite<'_>,
    held: &HeldPart,
    attempt: AttemptId,
    commits: bool,
    cause: &Cause,
) -> io::Result<()> {
    let state = if commits { TokenState::Done(attempt) } else { TokenState::Open };
    held.token.as_ref().map_or(Ok(()), |token| remember(rows, token, state, cause))
}

fn remember(rows: &mut GroupWrite<'_>, token: &Token, state: TokenState, cause: &Cause) -> io::Result<()> {
    let text = token.text.as_bytes();
    let by_end = |until_ms: u64| [&until_ms.to_be_bytes(), text].concat();
    if let Some(before) = rows.get(TOKENS, text)? {
        rows.delete(TOKENS_BY_END, &by_end(decode::<TokenRecord>(&before)?.until_ms))?;
    }
    let until_ms = if matches!(state, TokenState::Running) { u64::MAX } else { cause.age_ms + token.keep_ms };
    let Cause { entry, term, .. } = *cause;
    let known = TokenRecord { fingerprint: token.fingerprint, state, until_ms, entry, term };
    rows.put(TOKENS, text, &encode(&known)?)?;
    Ok(rows.put(TOKENS_BY_END, &by_end(until_ms), &[])?)
}

/// Whether any token is remembered.
pub(crate) fn has_tokens(rows: &impl GroupRows) -> io::Result<bool> {
    let mut found = false;
    let mut visit = |_: &[u8], _: &[u8]| {
        found = true;
        ControlFlow::Break(())
    };
    rows.scan(TOKENS_BY_END, KeyRange::ALL, Direction::Forward, &mut visit)?;
    Ok(found)
}

/// The keys in [`TOKENS_BY_END`] of up to `limit` tokens that have expired at this age of the group.
pub(crate) fn expired_tokens(rows: &impl GroupRows, age_ms: u64, limit: usize) -> io::Result<Vec<Vec<u8>>> {
    let mut over = Vec::new();
    let mut visit = |key: &[u8], _: &[u8]| {
        over.push(key.to_vec());
        if over.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };
    let end = (age_ms + 1).to_be_bytes();
    let range = KeyRange { start: Bound::Unbounded, end: Bound::Excluded(&end) };
    rows.scan(TOKENS_BY_END, range, Direction::Forward, &mut visit)?;
    Ok(over)
}

/// Deletes some of the tokens that have expired at this age of the group.
pub(crate) fn forget_tokens(rows: &mut GroupWrite<'_>, age_ms: u64) -> io::Result<()> {
    for key in expired_tokens(rows, age_ms, MAX_FORGOTTEN)? {
        rows.delete(TOKENS, key.get(8..).unwrap_or_default())?;
        rows.delete(TOKENS_BY_END, &key)?;
    }
    Ok(())
}
