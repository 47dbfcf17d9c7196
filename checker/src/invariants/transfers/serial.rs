//! Checks a bank against an isolation level: one order of the transfers leads through the balances of every snapshot.
//!
//! The order respects nothing, each client's order or real time, so a stale snapshot is legal except in the last case. A
//! transfer writes both accounts that it reads, which rules out write skew: snapshot isolation and serializability admit the
//! same histories here. Weaker levels allow lost updates, so they do not even conserve money.
//!
//! Example: from 10 in each account, one transfer moves 1 from a to b, and another 2 from c to d. One snapshot shows only
//! the first, and another only the second. Each has the right total, and no order leads through both.

use std::collections::BTreeSet;

use super::Transfers;
use super::problem::Problem;
use super::serial_search::{Answer, search};
use crate::anomaly::{NONLINEARIZABLE, NONSEQUENTIAL, NONSERIALIZABLE};
use crate::finding::facts::order::{OrderFacts, Respects};
use crate::finding::{Finding, Op};
use crate::history::{History, Operation, Outcome};
use crate::invariants::bank::{Balances, Bank, Transfer, is_snapshot, reads, whole};
use crate::verdict::collector::Findings;
use crate::verdict::{Budget, Check, Report, Usage, Validity, judge_by_examining};

/// The consistency models of a bank. All but the first two are isolation levels.
pub const BANK_PROMISES: &[&str] = &[
    "dynamodb-region",
    "conservation",
    "snapshot-isolation",
    "strong-session-snapshot-isolation",
    "strong-snapshot-isolation",
    "serializable",
    "strong-session-serializable",
    "strict-serializable",
];

/// Minimising gets the step budget divided by this.
const MINIMISING_PART: u64 = 16;

/// The check of a bank's transfers under one of [`BANK_PROMISES`], if that has one. `initial` is empty if it is unknown.
#[must_use]
pub fn check_of_transfers(promise: &str, initial: Balances) -> Option<Box<dyn Check>> {
    let transfers = Transfers::new(initial);
    let respects = match promise {
        "dynamodb-region" => return Some(Box::new(transfers)),
        "snapshot-isolation" | "serializable" => Respects::Nothing,
        "strong-session-snapshot-isolation" | "strong-session-serializable" => Respects::Sessions,
        "strong-snapshot-isolation" | "strict-serializable" => Respects::RealTime,
        _ => return None,
    };
    Some(Box::new(SerialOrder { transfers, respects }))
}

struct SerialOrder {
    /// The check under `dynamodb-region`, which lies between `serializable` and `strict-serializable`.
    transfers: Transfers,
    respects: Respects,
}

impl Check for SerialOrder {
    fn name(&self) -> &'static str {
        self.transfers.name()
    }

    judge_by_examining!();

    fn examine(&self, history: &History<'_>, budget: &Budget) -> Report {
        if self.respects == Respects::RealTime {
            // It names the causes.
            let report = self.transfers.examine(history, budget);
            if report.valid != Validity::Valid {
                return report;
            }
        }
        let operations = history.operations();
        let mut problem = self.problem(operations);
        let (mut findings, mut left) = (Findings::new(), *budget);
        let usage = Usage { examined: problem.reads.len() as u64, context: problem.moves.len() as u64 };
        match search(&problem, operations, self.respects, &mut left) {
            Answer::Ordered => {}
            Answer::Impossible => findings.add(self.finding(&mut problem, operations, budget)),
            Answer::Unknown
                if self.respects == Respects::Nothing
                    && self.transfers.examine(history, budget).valid == Validity::Valid => {}
            Answer::Unknown => findings.undecided(
                "the search found no order of the transfers that explains the snapshots within its budget; `growler check \
                 --promise dynamodb-region` looks for causes in real time, and `conservation` checks only the totals"
                    .to_owned(),
            ),
        }
        if self.respects != Respects::RealTime && findings.count() == 0 {
            findings.blind_spot("this level ignores real time, so it accepts a stale snapshot, and may accept a lost transfer");
        }
        findings.stat("steps", budget.steps - left.steps);
        Report { usage: Some(usage), ..findings.report() }
    }
}

impl SerialOrder {
    /// The transfers and the snapshots, without those whose total the check `bank` reports.
    fn problem<'h>(&self, operations: &[Operation<'h>]) -> Problem<'h> {
        let given = Some(&self.transfers.initial).filter(|initial| !initial.is_empty());
        let stated = reads(operations).find(|read| read.is_initial()).and_then(whole);
        let known = Transfers::new(given.cloned().or(stated).unwrap_or_default());
        let totals = Bank::wrong_totals(given, operations);
        let is_used =
            |read: &&Operation<'_>| is_snapshot(read) && !read.is_initial() && totals.blame(read).is_none();
        let snapshots: Vec<_> = reads(operations).filter(is_used).collect();
        let transfers: Vec<_> = operations.iter().filter_map(Transfer::of).collect();
        known.whole(&known.accounts(&transfers, &snapshots), &transfers, &snapshots)
    }

    /// Removes ever smaller runs of snapshots while the rest has no order. Returns whether each one left is necessary.
    fn minimise(&self, problem: &mut Problem<'_>, operations: &[Operation<'_>], budget: &mut Budget) -> bool {
        // The end goes first, because a search without the early snapshots has many more states.
        for is_end_only in [true, false] {
            let mut length = problem.reads.len();
            while length > 1 {
                length = length.div_ceil(2);
                let mut end = problem.reads.len();
                while end > 0 {
                    let start = end.saturating_sub(length);
                    let removed: Vec<_> = problem.reads.drain(start..end).collect();
                    let answer = search(problem, operations, self.respects, budget);
                    if answer != Answer::Impossible {
                        problem.reads.splice(start..start, removed);
                    }
                    if answer == Answer::Unknown {
                        return false;
                    }
                    end = if is_end_only { 0 } else { start };
                }
            }
        }
        true
    }

    /// Reports the snapshots that the contradiction needs.
    fn finding(&self, problem: &mut Problem<'_>, operations: &[Operation<'_>], budget: &Budget) -> Finding {
        let mut left = Budget { steps: budget.steps / MINIMISING_PART, ..*budget };
        let is_minimal = self.minimise(problem, operations, &mut left);
        // A history that only breaks the order of a session or real time is still serializable.
        let name = match self.respects {
            Respects::Nothing => NONSERIALIZABLE,
            Respects::Sessions => NONSEQUENTIAL,
            Respects::RealTime => NONLINEARIZABLE,
        };
        let ops: BTreeSet<u64> = problem.reads.iter().map(|read| read.operation.index).collect();
        let snapshots = ops.iter().copied().map(Op::Index).collect();
        let last = problem.reads.last().filter(|_| self.respects == Respects::Sessions);
        let own = last.and_then(|read| own_transfer(&read.operation, operations));
        let facts = OrderFacts::NoSerialOrder { snapshots, respects: self.respects, own: own.map(Op::Index) };
        let mut finding = Finding::new(name, None, ops.into_iter().collect(), facts).with_context(own);
        finding.anomaly.irreducible = is_minimal;
        finding
    }
}

/// The index of the last transfer that the client of a read completed before it.
fn own_transfer(read: &Operation<'_>, operations: &[Operation<'_>]) -> Option<u64> {
    let is_earlier = |op: &&Operation<'_>| op.outcome() == Outcome::Ok && op.ret < Some(read.call);
    let mut own = operations.iter().filter(|op| op.f() == "transfer" && op.session() == read.session());
    own.rfind(is_earlier).map(|op| op.index)
}
