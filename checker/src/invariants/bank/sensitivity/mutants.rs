//! Applies a mutation to a bank's reads, and checks the result.
//!
//! **Torn read.** The transfer is the last acknowledged one that is concurrent with the read. Whether the read saw it does
//! not matter: the mutant shows one account before the transfer and the other after it, chosen so that no balance is
//! negative.
//!
//! **Half transfer.** Money is lost (`to` is not credited) or created (`from` is not debited). Which later transfers such a
//! store would have rejected does not matter, because none changes the total. Any shortfall of `to` is taken from other
//! accounts, so no balance is negative.

use serde_json::{Map, Value};

use super::{Fault, FaultKind, Subject, Transfer};
use crate::history::{Event, Operation};
use crate::sensitivity::{CONCURRENT, INDISTINGUISHABLE, NO_LATER_READ, Reason, Rng};
use crate::verdict::{Budget, Check, Validity};

/// A concrete change to the reads.
pub(super) enum Mutation<'s, 'h> {
    /// The read that was invoked at `call` has an account off by `by`.
    Torn { call: usize, account: &'s str, by: i128 },
    /// Every read that is invoked after the transfer has an account off by `by`.
    Half { transfer: &'s Transfer<'h>, account: &'s str, by: i128 },
}

type Balances = Map<String, Value>;

impl<'b, 'h> Subject<'b, 'h> {
    /// `Ok` if the check detects the fault, or else the reason why it does not.
    pub(super) fn outcome(&self, fault: Fault, seed: u64) -> Result<(), &'static Reason> {
        let slip = self.slip(fault, seed)?;
        let source = self.ledger.source.as_ref();
        if source.is_some_and(|source| self.shown(&slip, source).is_some()) {
            let valid = self.bank.check(&self.copy(&slip), &Budget::default()).valid;
            return if valid == Validity::Invalid { Ok(()) } else { Err(&INDISTINGUISHABLE) };
        }
        let read = self.look(&slip).ok_or_else(|| self.excuse(&slip))?;
        let is_refuted = self.shown(&slip, read).is_some_and(|shown| self.refutes(read, shown));
        if is_refuted { Ok(()) } else { Err(&INDISTINGUISHABLE) }
    }

    /// Chooses the mutation for a fault. An error says why it cannot be observed.
    pub(super) fn slip(&self, fault: Fault, seed: u64) -> Result<Mutation<'_, 'h>, &'static Reason> {
        let mut rng = Rng::new(seed, ((fault.place as u64) << 8) | (fault.kind as u64 + 1));
        match fault.kind {
            FaultKind::TornRead => self.torn(&self.crossed[fault.place], &mut rng),
            FaultKind::HalfTransfer => {
                let transfer = &self.acknowledged[fault.place];
                let (account, by) = match rng.below(2) {
                    0 => (&transfer.to, -transfer.amount),
                    _ => (&transfer.from, transfer.amount),
                };
                Ok(Mutation::Half { transfer, account, by })
            }
        }
    }

    fn torn(&self, read: &Operation<'h>, rng: &mut Rng) -> Result<Mutation<'_, 'h>, &'static Reason> {
        let transfer = self.open_during(read).ok_or(&INDISTINGUISHABLE)?;
        let (from, to) = (transfer.from.as_str(), transfer.to.as_str());
        let mut ways = [
            (from, -transfer.amount),
            (to, transfer.amount),
            (from, transfer.amount),
            (to, -transfer.amount),
        ];
        rng.shuffle(&mut ways);
        let balances = balances_of(read).ok_or(&INDISTINGUISHABLE)?;
        let is_possible = |&&(account, by): &&(&str, i128)| balance(balances, account) + by >= 0;
        let &(account, by) = ways.iter().find(is_possible).ok_or(&INDISTINGUISHABLE)?;
        Ok(Mutation::Torn { call: read.call, account, by })
    }

    /// The last acknowledged transfer that is concurrent with the read.
    pub(super) fn open_during(&self, read: &Operation<'h>) -> Option<&Transfer<'h>> {
        let began = self.acknowledged.partition_point(|t| read.ret.is_some_and(|end| t.operation.call < end));
        let before = self.acknowledged[..began].iter().zip(&self.latest_end).rev();
        let mut near = before.take_while(|&(_, &latest)| latest > read.call).map(|(transfer, _)| transfer);
        near.find(|transfer| transfer.overlaps(read))
    }

    /// The first snapshot that the mutation changes. Later ones change in the same way.
    fn look(&self, slip: &Mutation<'_, 'h>) -> Option<&Operation<'h>> {
        let since = match slip {
            Mutation::Torn { call, .. } => self.snapshots.partition_point(|read| read.call < *call),
            Mutation::Half { transfer, .. } => {
                self.snapshots.partition_point(|read| read.call < transfer.answered())
            }
        };
        self.snapshots.get(since)
    }

    /// The mutated balances of a read. `None` if the read is unaffected.
    pub(super) fn shown(&self, slip: &Mutation<'_, 'h>, read: &Operation<'h>) -> Option<Balances> {
        let (shows, account, by) = match slip {
            Mutation::Torn { call, account, by } => (read.call == *call, account, *by),
            Mutation::Half { transfer, account, by } => (read.call > transfer.answered(), account, *by),
        };
        if shows { book(balances_of(read)?, account, by) } else { None }
    }

    /// The reason why no snapshot shows the mutation.
    fn excuse(&self, slip: &Mutation<'_, 'h>) -> &'static Reason {
        let Mutation::Half { transfer, .. } = slip else { return &INDISTINGUISHABLE };
        let is_open = |read: &Operation<'_>| read.ret.is_some_and(|end| end > transfer.operation.call);
        if self.snapshots.iter().any(is_open) {
            &CONCURRENT
        } else if self.reads.iter().any(|read| read.call > transfer.answered()) {
            &INDISTINGUISHABLE
        } else {
            &NO_LATER_READ
        }
    }

    /// Whether the check rejects the read with these balances.
    fn refutes(&self, read: &Operation<'h>, shown: Balances) -> bool {
        let Some(completion) = read.completion else { return false };
        let changed = Event { value: shown.into(), ..completion.clone() };
        let read = Operation { completion: Some(&changed), ..*read };
        let mut audit = self.ledger.audit();
        audit.read(&read).is_ok() && audit.findings.count() > 0
    }

    /// The whole history with the mutation applied.
    pub(super) fn copy(&self, slip: &Mutation<'_, 'h>) -> Vec<Event> {
        let mut events = self.events.to_vec();
        for read in &self.reads {
            if let (Some(shown), Some(ret)) = (self.shown(slip, read), read.ret) {
                events[ret].value = shown.into();
            }
        }
        events
    }
}

impl Transfer<'_> {
    /// The position of its completion. Only acknowledged transfers are mutated.
    fn answered(&self) -> usize {
        self.operation.ret.unwrap_or(usize::MAX)
    }
}

fn balances_of<'h>(read: &Operation<'h>) -> Option<&'h Balances> {
    read.result().and_then(Value::as_object)
}

fn balance(balances: &Balances, account: &str) -> i128 {
    balances.get(account).and_then(Value::as_i64).unwrap_or_default().into()
}

/// Adds `by` to an account's balance. `None` on overflow.
fn put(mut balances: Balances, account: &str, by: i128) -> Option<Balances> {
    let changed = i64::try_from(balance(&balances, account) + by).ok()?;
    balances.insert(account.to_owned(), changed.into());
    Some(balances)
}

/// Like `put`, but takes any shortfall from other accounts, so that no balance becomes negative.
fn book(balances: &Balances, account: &str, by: i128) -> Option<Balances> {
    let mut missing = -(balance(balances, account) + by).min(0);
    let mut booked = put(balances.clone(), account, by + missing)?;
    let others = balances.keys().filter(|name| name.as_str() != account);
    for other in others {
        let taken = missing.min(balance(balances, other).max(0));
        booked = if taken > 0 { put(booked, other, -taken)? } else { booked };
        missing -= taken;
    }
    Some(booked)
}
