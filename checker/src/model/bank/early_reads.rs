//! *Early reads*: reads that lack accounts because they saw the bank before all its accounts were opened.
//!
//! This is part of the checks of the model `bank`. An *opening* creates an account with its initial balance. A *snapshot* is a
//! read that must show all accounts at one moment.
//!
//! In such a read's view, no transfer has touched a missing account. So the account is filled in with its opening
//! balance before the checks of a single bank see the read. This module checks the read's order against the openings:
//! the read is stale if the consistency model required it to see an opening that it missed.
//!
//! Lag does not explain a missing account if the other balances show only one half of a transfer, or if the read is
//! settled: it is marked as final or late enough for the replicas to have converged, and no fault is active. The read
//! is then left unchanged, and is reported as `nil-balance`.
//!
//! A consistency model without real time sets no limit on lag. There, a read without a mark is settled only if it shows a write
//! that followed the missing opening, and no node ends with the account. The check `durability` of a run decides the rest.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::opening::{Accounts, Opening};
use crate::anomaly::STALE_READ;
use crate::collections::collect_tree::CollectTree;
use crate::collections::index_sort::IndexSort;
use crate::convergence::final_reads::{QuietPeriods, SETTLE, last_of_each_reader};
use crate::finding::facts::bank::BankFacts;
use crate::finding::facts::order::Respects;
use crate::finding::wording::clipped;
use crate::finding::{Finding, Op};
use crate::history::{Event, OPEN_ACCOUNT, Operation, Outcome};
use crate::invariants::bank::{is_snapshot, reads};
use crate::invariants::transfers::is_strong;
use crate::verdict::collector::Findings;

type Shown = Map<String, Value>;

pub(super) struct EarlyRead<'a, 'h> {
    pub(super) read: Operation<'h>,
    /// The read's completion, with the missing accounts filled in with their opening balances.
    pub(super) completion: Event,
    missed: Vec<&'a Opening<'h>>,
    /// Whether later reads show that the absence did not last.
    is_repaired: bool,
    /// Whether some balance in the read differs from its opening balance.
    shows_transfer: bool,
}

fn balances_of<'h>(operation: &Operation<'h>) -> Option<&'h Shown> {
    reads(std::slice::from_ref(operation)).next()?.result()?.as_object()
}

fn lacks(balances: &Shown, opening: &Opening<'_>) -> bool {
    balances.get(&opening.account).is_none_or(Value::is_null)
}

fn has_all(read: &Operation<'_>, openings: &[&Opening<'_>]) -> bool {
    balances_of(read).is_some_and(|balances| openings.iter().all(|opening| !lacks(balances, opening)))
}

/// One bank, with what is needed to find its early reads and check them.
pub(super) struct Subject<'a, 'h> {
    pub(super) accounts: &'a Accounts<'h>,
    pub(super) operations: &'a [Operation<'h>],
    /// The events of the whole history, which say when faults were active.
    pub(super) events: &'a [Event],
    /// The order that the consistency model requires reads to respect.
    pub(super) respects: Respects,
}

impl<'a, 'h> Subject<'a, 'h> {
    /// The bank's early reads, in order of invocation. Omits reads whose missing accounts lag cannot explain.
    pub(super) fn early_reads(&self) -> Vec<EarlyRead<'a, 'h>> {
        let quiet = LazyCell::new(|| QuietPeriods::new(self.events, SETTLE));
        let written_ns = self.last_write_ns();
        let early = self.operations.iter().filter_map(|read| self.early_read(read, written_ns));
        let last_reads = LazyCell::new(|| {
            last_of_each_reader(reads(self.operations).filter(|read| read.start_ns() >= written_ns).collect())
        });
        let is_settled = |early: &EarlyRead<'_, '_>| {
            quiet.delay(&early.read, written_ns).is_settled
                && (self.respects == Respects::RealTime
                    || early.read.is_marked_final()
                    || self.bypasses_opening(early, &last_reads))
        };
        early.filter(|early| !is_settled(early)).collect()
    }

    /// Whether the read shows a write that followed an opening which all of `last_reads` lack. Every transfer follows all
    /// openings.
    fn bypasses_opening(&self, early: &EarlyRead<'_, '_>, last_reads: &[&Operation<'_>]) -> bool {
        let shown = || self.accounts.openings().filter(|opening| has_all(&early.read, &[opening]));
        early.missed.iter().any(|missed| {
            (early.shows_transfer || shown().any(|later| missed.precedes(&later.operation)))
                && !last_reads.iter().any(|read| has_all(read, &[missed]))
        })
    }

    fn early_read(&self, read: &Operation<'h>, written_ns: u64) -> Option<EarlyRead<'a, 'h>> {
        let balances = balances_of(read)?;
        let missed: Vec<_> = self.accounts.openings().filter(|opening| lacks(balances, opening)).collect();
        if missed.is_empty() {
            return None;
        }

        let changes: Vec<i128> = self.accounts.openings().map(|opening| change(balances, opening)).collect();
        if is_strong(read) && changes.iter().sum::<i128>() != 0 {
            return None;
        }

        let later = self.operations.iter().rev().take_while(|later| Some(later.call) > read.ret);
        let mut repairs = later.filter(|later| has_all(later, &missed)).peekable();
        if repairs.peek().is_none() && self.must_be_current(read) {
            return None;
        }
        // If the read began after the last write, only a later read from the same node shows that this node caught up.
        let is_last_round = read.start_ns() >= written_ns;
        let is_repaired = repairs.any(|later| !is_last_round || later.node() == read.node());

        let mut completed = balances.clone();
        completed.extend(missed.iter().map(|opening| (opening.account.clone(), opening.balance.into())));
        let completion = Event { value: Value::Object(completed).into(), ..read.completion?.clone() };
        let shows_transfer = changes.iter().any(|change| *change != 0);
        Some(EarlyRead { read: *read, completion, missed, is_repaired, shows_transfer })
    }

    fn last_write_ns(&self) -> u64 {
        let writes = self.operations.iter().filter(|op| matches!(op.f(), OPEN_ACCOUNT | "transfer"));
        let applied = writes.filter(|write| write.outcome() != Outcome::Fail);
        applied.map(Operation::last_event_ns).max().unwrap_or(0)
    }

    fn must_be_current(&self, read: &Operation<'_>) -> bool {
        self.respects == Respects::RealTime && is_strong(read)
    }

    /// An opening that the read missed although the consistency model required it to be visible. If there is one, the
    /// read is stale.
    pub(super) fn required_opening(&self, early: &EarlyRead<'a, 'h>) -> Option<&'a Opening<'h>> {
        let is_session_bound = self.respects == Respects::Sessions && is_strong(&early.read);
        early.missed.iter().copied().find(|opening| {
            self.must_be_current(&early.read)
                || (is_session_bound && self.is_known_to_session(opening, &early.read))
        })
    }

    /// Whether the read's session had earlier opened the account of `opening`, named it in a transfer, or seen it in a strongly
    /// consistent read. Only acknowledged operations count.
    fn is_known_to_session(&self, opening: &Opening<'_>, read: &Operation<'_>) -> bool {
        let session = read.invocation.session();
        let earlier = self.operations.iter().take_while(|earlier| earlier.call < read.call);
        let mut own = earlier.filter(|op| op.invocation.session() == session && op.outcome() == Outcome::Ok);
        own.any(|op| {
            let is_named = ["from", "to"].iter().any(|side| op.argument()[side] == opening.account.as_str());
            let is_shown = balances_of(op).is_some_and(|balances| is_strong(op) && !lacks(balances, opening));
            op.index == opening.operation.index || is_named || is_shown
        })
    }

    /// Reports the early reads that are stale. Makes the result unknown if the other early snapshots may disagree on
    /// the order of the writes.
    pub(super) fn judge(&self, early_reads: &[EarlyRead<'a, 'h>], findings: &mut Findings) {
        let mut snapshots = Vec::new();
        for early in early_reads {
            if let Some(opening) = self.required_opening(early) {
                findings.add(stale_read(opening, &early.read));
            } else if is_snapshot(&early.read) {
                snapshots.push(early);
            }
        }

        if let Some(early) = first_out_of_order(snapshots) {
            findings.undecided(format!(
                "event {}: a snapshot lacks an account, and may disagree with others on the order of the writes",
                early.read.index
            ));
        }
    }
}

/// The balance that a read shows for the opening's account, minus the opening balance. 0 if the read lacks the account.
fn change(balances: &Shown, opening: &Opening<'_>) -> i128 {
    let balance = balances.get(&opening.account).and_then(Value::as_i64).unwrap_or(opening.balance);
    i128::from(balance) - i128::from(opening.balance)
}

fn stale_read(opening: &Opening<'_>, read: &Operation<'_>) -> Finding {
    let open = opening.operation.index;
    let account = opening.account.clone();
    let facts = BankFacts::UnopenedAccount { open: Op::Index(open), read: Op::from(read), account };
    Finding::new(STALE_READ, None, vec![open, read.index], facts).caused_by(open)
}

/// Tests whether one order of the openings, all before any transfer, explains the snapshots: none may show a transfer, and
/// their sets of missing accounts must be nested. Returns the snapshot with the fewest missing accounts that breaks this, or
/// `None` if there is such an order.
fn first_out_of_order<'e, 'a, 'h>(
    mut snapshots: Vec<&'e EarlyRead<'a, 'h>>,
) -> Option<&'e EarlyRead<'a, 'h>> {
    snapshots.index_sort_by_key(|early| early.missed.len());

    let mut missed_by_later = BTreeSet::new();
    for early in snapshots {
        let missed: BTreeSet<_> = early.missed.iter().map(|opening| &opening.account).collect_tree();
        if early.shows_transfer || !missed.is_superset(&missed_by_later) {
            return Some(early);
        }
        missed_by_later = missed;
    }
    None
}

/// The reason for an unknown result, naming the first early read whose missing accounts no later read shows, so that they may
/// be lost. `None` if there is no such read.
pub(super) fn doubt_about_loss(early_reads: &[EarlyRead<'_, '_>]) -> Option<String> {
    let early = early_reads.iter().find(|early| !early.is_repaired)?;
    Some(format!(
        "event {}: a read lacks the account {}, and the reads end too soon to tell lag from a loss",
        early.read.index,
        clipped(&early.missed[0].account)
    ))
}
