//! The sensitivity of the bank check: how many single mutations of this history would it detect?
//!
//! | kind | mutation | sites |
//! |---|---|---|
//! | `torn-read` | a snapshot shows half of a concurrent transfer | each snapshot that overlaps an acknowledged transfer |
//! | `half-transfer` | only half of a transfer is applied, so the total stays wrong | each acknowledged transfer |
//!
//! A half transfer changes the stored balances, so every later read shows it. When it took effect is unknown,
//! so the least visible time is assumed: only reads invoked after its response see it. A read without a concurrent transfer
//! cannot be torn; contention is measured separately, as exposure.
//!
//! A lost or repeated transfer and a stale snapshot conserve money, so only [`transfers`](crate::invariants::transfers) can
//! detect them, and it has its own measurement. A transfer that overdraws an account leaves it negative for
//! a time that depends on the order of concurrent transfers, which this check does not know.
//!
//! **Cost.** Each read is checked on its own against a total that the mutation does not change, so checking one mutated
//! read usually suffices. The whole copy is checked only if the total is inferred from a mutated read
//! ([`Bank::from_history`]). A history that fails the check is not measured.
//!
//! **Torn read.** The transfer is the last acknowledged one that is concurrent with the read. Whether the read saw it does
//! not matter: the mutant shows one account before the transfer and the other after it, chosen so that no balance is
//! negative.
//!
//! **Half transfer.** Money is lost (`to` is not credited) or created (`from` is not debited). Which later transfers such a
//! store would have rejected does not matter, because none changes the total. Any shortfall of `to` is taken from other
//! accounts, so no balance is negative.
//!
//! A *mutation*, or fault, is an error injected into a copy of the history. A *site* is a point in the history at which a
//! mutation can be applied. A *snapshot* is a read of all accounts at one point in time.

#[cfg(test)]
mod tests;

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;
use serde_json::{Map, Value};

use super::{Bank, Ledger, Transfer, is_snapshot, reads};
use crate::history::{Event, History, Operation, Outcome};
use crate::sensitivity::{
    CONCURRENT, INDISTINGUISHABLE, NO_LATER_READ, Reason, Sampled, Sensitivity, SensitivityPlan,
    one_of_each_stratum, random_stream, tallies,
};
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Validity, validity_of};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FaultKind {
    TornRead,
    HalfTransfer,
}

impl FaultKind {
    const ALL: [Self; 2] = [Self::TornRead, Self::HalfTransfer];

    fn name(self) -> &'static str {
        match self {
            Self::TornRead => "torn-read",
            Self::HalfTransfer => "half-transfer",
        }
    }
}

/// A fault to inject.
#[derive(Debug, Clone, Copy)]
struct Fault {
    kind: FaultKind,
    /// Where to inject it: an index into `Subject::crossed` for a torn read, or into `Subject::acknowledged` for a half
    /// transfer.
    site: usize,
}

/// A valid history, and the sites at which faults can be injected. All lists are in order of invocation.
struct Subject<'b, 'h> {
    bank: &'b Bank,
    events: &'h [Event],
    ledger: Ledger<'h>,
    reads: Vec<Operation<'h>>,
    snapshots: Vec<Operation<'h>>,
    /// Those snapshots that a transfer could have torn.
    crossed: Vec<Operation<'h>>,
    acknowledged: Vec<Transfer<'h>>,
    /// For each transfer in `acknowledged`, the latest completion among it and the transfers before it.
    latest_end: Vec<usize>,
}

/// Measures the sensitivity. `None` if the history is not valid, or if there is no fault to measure.
pub(super) fn measure(bank: &Bank, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
    if bank.check(history, &Budget::default(), &Interim::default()).valid != Validity::Valid {
        return None;
    }
    let subject = Subject::new(bank, history);
    let kinds = FaultKind::ALL.map(|kind| subject.picked(kind, plan));
    let outcome = |fault: &Fault| subject.outcome(*fault, plan.seed);
    let sensitivity = Sensitivity { kinds: tallies(kinds.into(), plan, outcome) };
    (!sensitivity.kinds.is_empty()).then_some(sensitivity)
}

impl<'b, 'h> Subject<'b, 'h> {
    fn new(bank: &'b Bank, history: &History<'h>) -> Self {
        let (events, operations) = (history.events(), history.operations());
        let ledger = bank.ledger(operations);
        let reads: Vec<Operation<'h>> = reads(operations).copied().collect();
        let snapshots = reads.iter().filter(|read| is_snapshot(read)).copied().collect();
        let answered = operations.iter().filter(|operation| operation.outcome() == Outcome::Ok);
        let moved = answered.filter_map(Transfer::of).filter(|transfer| transfer.moves_money(&ledger));
        let acknowledged: Vec<Transfer<'h>> = moved.collect();
        let latest_end = acknowledged.iter().scan(0, |latest: &mut usize, transfer| {
            *latest = transfer.ended().unwrap_or(usize::MAX).max(*latest);
            Some(*latest)
        });
        let latest_end = latest_end.collect();
        let crossed = Vec::new();
        let mut subject = Self { bank, events, ledger, reads, snapshots, crossed, acknowledged, latest_end };
        let crossed = subject.snapshots.iter().filter(|read| subject.open_during(read).is_some());
        subject.crossed = crossed.copied().collect();
        subject
    }

    fn site_count(&self, kind: FaultKind) -> usize {
        match kind {
            FaultKind::TornRead => self.crossed.len(),
            FaultKind::HalfTransfer => self.acknowledged.len(),
        }
    }

    /// A stratified random sample of the sites for one kind of fault. It has at most `plan.injections` sites, and at most this
    /// kind's equal part of `plan.operations`.
    fn picked(&self, kind: FaultKind, plan: &SensitivityPlan<'_>) -> Sampled<Fault> {
        let sites = self.site_count(kind) as u64;
        let affordable = (plan.operations / FaultKind::ALL.len() as u64).max(1);
        let mut rng = random_stream(plan.seed, kind as u64);
        let wanted = one_of_each_stratum(&mut rng, sites, plan.injections.min(affordable));
        let fault = |site: u64| Some(Fault { kind, site: usize::try_from(site).ok()? });
        let picked = wanted.filter_map(fault).collect();
        Sampled { name: kind.name().to_owned(), site_count: sites, picked }
    }
}

impl Transfer<'_> {
    /// Whether it moves a positive amount between two different accounts that both exist.
    fn moves_money(&self, ledger: &Ledger<'_>) -> bool {
        let exists = |account| ledger.books.accounts.contains(account);
        self.amount > 0 && self.from != self.to && exists(&self.from) && exists(&self.to)
    }

    /// The history position of its completion, or `usize::MAX` if it has none.
    fn answered(&self) -> usize {
        self.operation.ret.unwrap_or(usize::MAX)
    }
}

/// A concrete change to the reads.
enum Mutation<'s, 'h> {
    /// The read that was invoked at `call` has an account off by `by`.
    Torn { call: usize, account: &'s str, by: i128 },
    /// Every read that is invoked after the transfer has an account off by `by`.
    Half { transfer: &'s Transfer<'h>, account: &'s str, by: i128 },
}

/// The result of a read: a balance for each account.
type Accounts = Map<String, Value>;

impl<'b, 'h> Subject<'b, 'h> {
    /// `Ok` if the check detects the fault, or else the reason why it does not.
    fn outcome(&self, fault: Fault, seed: u64) -> Result<(), &'static Reason> {
        let mutation = self.mutation(fault, seed)?;
        let source = self.ledger.source.as_ref();
        if source.is_some_and(|source| self.shown(&mutation, source).is_some()) {
            let valid = validity_of(self.bank, &self.copy(&mutation), &Budget::default());
            return if valid == Validity::Invalid { Ok(()) } else { Err(&INDISTINGUISHABLE) };
        }
        let read = self.look(&mutation).ok_or_else(|| self.excuse(&mutation))?;
        let is_refuted = self.shown(&mutation, read).is_some_and(|shown| self.refutes(read, shown));
        if is_refuted { Ok(()) } else { Err(&INDISTINGUISHABLE) }
    }

    /// Chooses which account a fault changes and by how much, at random but reproducibly from `seed`. Fails with the reason
    /// `INDISTINGUISHABLE` if the read cannot be torn.
    fn mutation(&self, fault: Fault, seed: u64) -> Result<Mutation<'_, 'h>, &'static Reason> {
        let mut rng = random_stream(seed, ((fault.site as u64) << 8) | (fault.kind as u64 + 1));
        match fault.kind {
            FaultKind::TornRead => self.torn(&self.crossed[fault.site], &mut rng),
            FaultKind::HalfTransfer => {
                let transfer = &self.acknowledged[fault.site];
                let (account, by) = match rng.random_range(0..2) {
                    0 => (&transfer.to, -transfer.amount),
                    _ => (&transfer.from, transfer.amount),
                };
                Ok(Mutation::Half { transfer, account, by })
            }
        }
    }

    fn torn(&self, read: &Operation<'h>, rng: &mut ChaCha8Rng) -> Result<Mutation<'_, 'h>, &'static Reason> {
        let transfer = self.open_during(read).ok_or(&INDISTINGUISHABLE)?;
        let (from, to) = (transfer.from.as_str(), transfer.to.as_str());
        let mut ways = [
            (from, -transfer.amount),
            (to, transfer.amount),
            (from, transfer.amount),
            (to, -transfer.amount),
        ];
        ways.shuffle(rng);
        let balances = balances_of(read).ok_or(&INDISTINGUISHABLE)?;
        let is_possible = |&&(account, by): &&(&str, i128)| balance(balances, account) + by >= 0;
        let &(account, by) = ways.iter().find(is_possible).ok_or(&INDISTINGUISHABLE)?;
        Ok(Mutation::Torn { call: read.call, account, by })
    }

    /// The last acknowledged transfer that is concurrent with the read.
    fn open_during(&self, read: &Operation<'h>) -> Option<&Transfer<'h>> {
        let began = self.acknowledged.partition_point(|t| read.ret.is_some_and(|end| t.operation.call < end));
        let before = self.acknowledged[..began].iter().zip(&self.latest_end).rev();
        let mut near = before.take_while(|&(_, &latest)| latest > read.call).map(|(transfer, _)| transfer);
        near.find(|transfer| transfer.overlaps(read))
    }

    /// The first snapshot, in order of invocation, that the mutation changes. `None` if no snapshot is invoked after a half
    /// transfer.
    fn look(&self, mutation: &Mutation<'_, 'h>) -> Option<&Operation<'h>> {
        let since = match mutation {
            Mutation::Torn { call, .. } => self.snapshots.partition_point(|read| read.call < *call),
            Mutation::Half { transfer, .. } => {
                self.snapshots.partition_point(|read| read.call < transfer.answered())
            }
        };
        self.snapshots.get(since)
    }

    /// The mutated balances of a read. `None` if the read is unaffected.
    fn shown(&self, mutation: &Mutation<'_, 'h>, read: &Operation<'h>) -> Option<Accounts> {
        let (shows, account, by) = match mutation {
            Mutation::Torn { call, account, by } => (read.call == *call, account, *by),
            Mutation::Half { transfer, account, by } => (read.call > transfer.answered(), account, *by),
        };
        if shows { book(balances_of(read)?, account, by) } else { None }
    }

    /// The reason why no snapshot shows the mutation. For a half transfer it is `CONCURRENT` if a snapshot overlaps the transfer,
    /// and `NO_LATER_READ` if no read of any kind follows it. In all other cases it is `INDISTINGUISHABLE`.
    fn excuse(&self, mutation: &Mutation<'_, 'h>) -> &'static Reason {
        let Mutation::Half { transfer, .. } = mutation else { return &INDISTINGUISHABLE };
        let is_open = |read: &Operation<'_>| read.ret.is_some_and(|end| end > transfer.operation.call);
        if self.snapshots.iter().any(is_open) {
            &CONCURRENT
        } else if self.reads.iter().any(|read| read.call > transfer.answered()) {
            &INDISTINGUISHABLE
        } else {
            &NO_LATER_READ
        }
    }

    /// Whether the bank check reports an anomaly for this read alone, if it returns the balances `shown`.
    fn refutes(&self, read: &Operation<'h>, shown: Accounts) -> bool {
        let Some(completion) = read.completion else { return false };
        let changed = Event { value: shown.into(), ..completion.clone() };
        let read = Operation { completion: Some(&changed), ..*read };
        let mut audit = self.ledger.audit();
        audit.read(&read).is_ok() && audit.findings.count() > 0
    }

    /// The whole history with the mutation applied.
    fn copy(&self, mutation: &Mutation<'_, 'h>) -> Vec<Event> {
        let mut events = self.events.to_vec();
        for read in &self.reads {
            if let (Some(shown), Some(ret)) = (self.shown(mutation, read), read.ret) {
                events[ret].value = shown.into();
            }
        }
        events
    }
}

fn balances_of<'h>(read: &Operation<'h>) -> Option<&'h Accounts> {
    read.result().and_then(Value::as_object)
}

fn balance(balances: &Accounts, account: &str) -> i128 {
    balances.get(account).and_then(Value::as_i64).unwrap_or_default().into()
}

/// The balances with `by` added to `account`, which counts as 0 if it is missing. `None` on overflow.
fn put(mut balances: Accounts, account: &str, by: i128) -> Option<Accounts> {
    let changed = i64::try_from(balance(&balances, account) + by).ok()?;
    balances.insert(account.to_owned(), changed.into());
    Some(balances)
}

/// A copy of the balances with `by` added to `account`. If that would make it negative, it becomes 0 and the shortfall is taken
/// from other accounts, as far as they have money. `None` on overflow.
fn book(balances: &Accounts, account: &str, by: i128) -> Option<Accounts> {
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
