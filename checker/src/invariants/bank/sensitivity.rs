//! The sensitivity of the bank check: how many single mutations of this history would it detect?
//!
//! | kind | mutation | sites |
//! |---|---|---|
//! | `torn-read` | a snapshot shows half of a concurrent transfer | each snapshot that overlaps an acknowledged transfer |
//! | `half-transfer` | only half of a transfer is applied, so the total stays wrong | each acknowledged transfer |
//!
//! A half transfer changes the stored balances, so every later read shows it ([`mutants`]). When it took effect is unknown,
//! so the least visible time is assumed: only reads invoked after its response see it. A read without a concurrent transfer
//! cannot be torn; contention is measured separately, as exposure.
//!
//! Three faults are not tried. A transfer that is lost entirely and a stale snapshot both conserve money, so only
//! [`transfers`](crate::invariants::transfers) can detect them. A transfer that overdraws an account leaves it negative for
//! a time that depends on the order of concurrent transfers, which this check does not know.
//!
//! **Cost.** Each read is checked on its own against a total that the mutation does not change, so checking one mutated
//! read usually suffices. The whole copy is checked only if the total is inferred from a mutated read
//! ([`Bank::from_history`]). A history that fails the check is not measured.

mod mutants;

#[cfg(test)]
mod tests;

use super::{Bank, Ledger, Transfer, is_snapshot, reads};
use crate::history::{Event, History, Operation, Outcome};
use crate::sensitivity::{self as sampling, Rng, Sensitivity, SensitivityPlan, tallies};
use crate::verdict::{Budget, Check, Validity};

/// A kind of fault.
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

/// A fault that is to be put in.
#[derive(Debug, Clone, Copy)]
struct Fault {
    kind: FaultKind,
    /// Which of the places of its kind.
    place: usize,
}

/// A history that passed, and where its store could have failed. All in order of invocation.
struct Subject<'b, 'h> {
    bank: &'b Bank,
    events: &'h [Event],
    ledger: Ledger<'h>,
    reads: Vec<Operation<'h>>,
    snapshots: Vec<Operation<'h>>,
    /// Those snapshots that a transfer could have torn.
    crossed: Vec<Operation<'h>>,
    acknowledged: Vec<Transfer<'h>>,
    /// When the last of each acknowledged transfer and those before it ended.
    latest_end: Vec<usize>,
}

/// Measures. None where the history does not pass.
pub(super) fn measure(bank: &Bank, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
    if bank.judge(history, &Budget::default()).valid != Validity::Valid {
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

    fn places(&self, kind: FaultKind) -> usize {
        match kind {
            FaultKind::TornRead => self.crossed.len(),
            FaultKind::HalfTransfer => self.acknowledged.len(),
        }
    }

    /// The places that are tried: as many as the plan asks for and affords.
    fn picked(&self, kind: FaultKind, plan: &SensitivityPlan<'_>) -> sampling::Sampled<Fault> {
        let places = self.places(kind) as u64;
        let affordable = (plan.operations / FaultKind::ALL.len() as u64).max(1);
        let mut rng = Rng::new(plan.seed, kind as u64);
        let wanted = rng.one_of_each_stratum(places, plan.injections.min(affordable));
        let fault = |place: u64| Some(Fault { kind, place: usize::try_from(place).ok()? });
        let picked = wanted.filter_map(fault).collect();
        sampling::Sampled { name: kind.name().to_owned(), places, picked }
    }
}

impl Transfer<'_> {
    /// Whether it changes what is in two accounts that there are.
    fn moves_money(&self, ledger: &Ledger<'_>) -> bool {
        let exists = |account| ledger.books.accounts.contains(account);
        self.amount > 0 && self.from != self.to && exists(&self.from) && exists(&self.to)
    }
}
