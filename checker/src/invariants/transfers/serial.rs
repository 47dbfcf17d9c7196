//! Checks a bank against an isolation level: one order of the transfers leads through the balances of every snapshot.
//!
//! The order respects nothing, each client's order or real time, so a stale snapshot is legal except in the last case. A
//! transfer writes both accounts that it reads, which rules out write skew: snapshot isolation and serializability admit the
//! same histories here. Weaker levels allow lost updates, so they do not even conserve money.
//!
//! Example: from 10 in each account, one transfer moves 1 from a to b, and another 2 from c to d. One snapshot shows only
//! the first, and another only the second. Each has the right total, and no order leads through both.
//!
//! Without an order, the finding is `nonserializable`, under a session level `nonsequential`, and under a real-time level
//! `nonlinearizable` or its cause. If every order overdraws an account, it is `negative-value` ([`funds`]).
//!
//! `--allow` hides nothing else. After `nonsequential`, the history is also checked against `serializable`. Under the
//! real-time levels, the other snapshots must have an order given the causes that were found. Snapshots after a lasting
//! wrong total must have one among themselves, or the rest is `unknown`.
//!
//! A *snapshot* is a read of all accounts at one point in time. A *strong* read must show every transfer that was
//! acknowledged before it began. A `promise` is the name of a consistency model. A *problem* holds the transfers and
//! snapshots to order.

use std::collections::BTreeSet;

use super::lag::lagging_reads;
use super::problem::{Problem, RealTime};
use super::search::finds_strict_order;
use super::serial_search::{Answer, search};
use super::{Examined, Transfers, funds};
use crate::anomaly::{NONLINEARIZABLE, NONSEQUENTIAL, NONSERIALIZABLE};
use crate::collections::runs::{Runs, remove_runs};
use crate::finding::cause::{Evidence, causes};
use crate::finding::facts::order::{OrderFacts, Respects};
use crate::finding::{Finding, Op};
use crate::history::{History, Operation, Outcome};
use crate::invariants::bank::{Balances, Bank, Transfer, WrongTotals, is_snapshot, reads, whole};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::stats::Stat;
use crate::verdict::{Budget, Check, Report, Usage, Validity};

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

/// The step limit for minimising a counterexample: a base amount, and a multiple of the steps that the search took.
const MINIMISING_STEPS: (u64, u64) = (2_000_000, 2);

/// The check of a bank's transfers for one of [`BANK_PROMISES`]. `None` for `conservation`, which concerns only totals,
/// and for an unknown name. Pass an empty `initial` if the initial balances are unknown.
pub(crate) fn check_of_transfers(promise: &str, initial: Balances) -> Option<Box<dyn Check>> {
    let transfers = Transfers::new(initial);
    if promise == "dynamodb-region" {
        return Some(Box::new(transfers));
    }
    Some(Box::new(SerialOrder { transfers, respects: respected_by(promise)? }))
}

/// Whether, under the consistency model `promise`, a strong read must show every transfer that was acknowledged before it.
pub(crate) fn follows_real_time(promise: &str) -> bool {
    order_of(promise) == Respects::RealTime
}

/// The order that a bank's strong reads must respect under `promise`: real time, each client's order, or none. An unknown name
/// and `conservation` require none.
pub(crate) fn order_of(promise: &str) -> Respects {
    if promise == "dynamodb-region" {
        Respects::RealTime
    } else {
        respected_by(promise).unwrap_or(Respects::Nothing)
    }
}

/// Whether a bank's consistency model orders the transactions of each client, and not all in real time.
#[must_use]
pub fn orders_only_sessions(promise: &str) -> bool {
    order_of(promise) == Respects::Sessions
}

fn respected_by(level: &str) -> Option<Respects> {
    match level {
        "snapshot-isolation" | "serializable" => Some(Respects::Nothing),
        "strong-session-snapshot-isolation" | "strong-session-serializable" => Some(Respects::Sessions),
        "strong-snapshot-isolation" | "strict-serializable" => Some(Respects::RealTime),
        _ => None,
    }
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

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        let operations = history.operations();
        let Examined { findings, remainder, is_as_reported } = match self.respects {
            // Run the `dynamodb-region` check first, because it can name the cause of a violation.
            Respects::RealTime => self.transfers.examine_operations(operations, budget, interim),
            Respects::Nothing | Respects::Sessions => {
                Examined { findings: Findings::new(), remainder: None, is_as_reported: true }
            }
        };
        let mut orders = Orders { operations, interim, findings, left: *budget };
        if orders.findings.count() > 0 {
            if let Some(remainder) = remainder.map(with_stated_origin) {
                match orders.check(&remainder, self.respects) {
                    Answer::Ordered => orders.check_funds(remainder, self.respects, is_as_reported),
                    Answer::Impossible => {}
                    Answer::Unknown => orders.gave_up(),
                }
            }
            return orders.findings.report();
        }

        let totals = Bank::wrong_totals(self.transfers.given(), operations);
        let problem = self.problem(operations, &totals);
        let mut respects = self.respects;
        let mut answer = orders.check(&problem, respects);
        if answer == Answer::Impossible && respects == Respects::Sessions {
            // Allowing a client's stale snapshot must not hide what the weaker level forbids too.
            respects = Respects::Nothing;
            answer = orders.check(&problem, respects);
        }
        let usage = Usage { examined: problem.reads.len() as u64, context: problem.moves.len() as u64 };
        match answer {
            Answer::Ordered => orders.check_funds(problem, respects, totals.lasting.is_none()),
            Answer::Impossible => {}
            Answer::Unknown => {
                if respects != Respects::Nothing
                    || self.transfers.check(history, budget, &Interim::default()).valid != Validity::Valid
                {
                    orders.gave_up();
                }
            }
        }
        orders.check_after_wrong_total(&totals, respects);

        let Orders { mut findings, left, .. } = orders;
        if self.respects != Respects::RealTime && findings.count() == 0 {
            findings.blind_spot("this level ignores real time, so it accepts a stale snapshot, and leaves lost transfers to the check `durability` of a run");
        }
        findings.stat(Stat::STEPS.name(), budget.steps - left.steps);
        Report { usage: Some(usage), ..findings.report() }
    }

    /// Measures the sensitivity to lost and repeated transfers. `None` for a level without real time, which allows a lost
    /// one.
    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        (self.respects == Respects::RealTime).then(|| self.transfers.sensitivity(history, plan))?
    }
}

impl SerialOrder {
    /// Builds the search problem from the transfers and the snapshots, except those that a wrong total accounts for. The initial
    /// balances are the given ones, or else those that the history's `--initial` snapshot states.
    fn problem<'h>(&self, operations: &[Operation<'h>], totals: &WrongTotals) -> Problem<'h> {
        let stated = reads(operations).find(|read| read.is_initial()).and_then(whole);
        let initial = self.transfers.given().cloned().or(stated).unwrap_or_default();
        problem_of(initial, operations, |read| totals.blame(read).is_none())
    }
}

/// Builds the search problem from the transfers and the `wanted` snapshots.
fn problem_of<'h>(
    initial: Balances,
    operations: &[Operation<'h>],
    wanted: impl Fn(&Operation<'h>) -> bool,
) -> Problem<'h> {
    let snapshots: Vec<_> =
        reads(operations).filter(|read| is_snapshot(read) && !read.is_initial() && wanted(read)).collect();
    let transfers: Vec<_> = operations.iter().filter_map(Transfer::of).collect();

    let known = Transfers::new(initial);
    known.whole(&known.accounts(&transfers, &snapshots), &transfers, &snapshots)
}

/// The balances of `--initial` appear in the history as a first snapshot. Turns that snapshot into the problem's
/// initial balances, so that no proof cites it.
fn with_stated_origin(mut problem: Problem<'_>) -> Problem<'_> {
    if problem.reads.first().is_some_and(|read| read.operation.is_initial()) {
        problem.initial = Some(problem.reads.remove(0).balances);
    }
    problem
}

/// The searches for serial orders of one history, and what they find.
struct Orders<'a, 'h> {
    operations: &'a [Operation<'h>],
    interim: &'a Interim<'a>,
    findings: Findings,
    left: Budget,
}

impl Orders<'_, '_> {
    /// Searches for a serial order that keeps the order `respects`, and returns whether there is one. If there is none, adds a
    /// finding whose proof is a minimised set of snapshots that rules one out.
    fn check(&mut self, problem: &Problem<'_>, respects: Respects) -> Answer {
        let budget = self.left;
        let answer = self.decide(problem, respects);
        if answer != Answer::Impossible {
            return answer;
        }
        self.interim.refuted(|| self.finding(problem, respects, false));

        let steps =
            budget.steps.min(MINIMISING_STEPS.0 + MINIMISING_STEPS.1 * (budget.steps - self.left.steps));
        let mut proof = problem.clone();
        let is_minimal = self.minimise(&mut proof, respects, &mut Budget { steps, ..budget });
        let mut finding = self.finding(&proof, respects, is_minimal);

        if respects == Respects::RealTime {
            let is_old_state = lagging_reads(problem, problem.reads.len() - 1, &mut self.left).is_some();
            causes(Evidence { is_old_state, ..Evidence::PASSING_LAG })
                .main
                .name()
                .clone_into(&mut finding.anomaly.kind);
            finding.undiagnosed = !is_old_state && self.left.steps == 0;
        }
        self.interim.found(&finding);
        self.findings.add(finding);
        answer
    }

    /// Whether a serial order keeps the order `respects`.
    fn decide(&mut self, problem: &Problem<'_>, respects: Respects) -> Answer {
        // Ordering only the snapshots is much faster than ordering each transfer, and an order in real time satisfies every level.
        if finds_strict_order(problem, &mut self.left) {
            return Answer::Ordered;
        }
        search(problem, self.operations, respects, &mut self.left)
    }

    fn check_funds(&mut self, mut problem: Problem<'_>, respects: Respects, is_as_reported: bool) {
        problem.real_time = RealTime::Global;
        funds::check(&problem, self.operations, respects, is_as_reported, &self.left, &mut self.findings);
    }

    /// After a persistent wrong total, searches for an order of the later snapshots among themselves. Marks the check
    /// undecided if none is found, because allowing the wrong total could then hide other anomalies.
    fn check_after_wrong_total(&mut self, totals: &WrongTotals, respects: Respects) {
        let Some(lasting) = totals.lasting else { return };
        let later = problem_of(Balances::new(), self.operations, |read| read.ret >= lasting.until);

        if !later.conserves_money() || self.decide(&later, respects) != Answer::Ordered {
            self.findings.undecided("no order was found for the snapshots after the total went wrong, so they may hide other anomalies".to_owned());
        }
    }

    fn gave_up(&mut self) {
        self.findings.undecided(
            "the search found no order of the transfers that explains the snapshots within its budget; `growler check \
             --promise dynamodb-region` looks for causes in real time, and `conservation` checks only the totals"
                .to_owned(),
        );
    }

    /// Removes ever smaller runs of snapshots from `problem`, as long as the rest still has no order. Returns true if each
    /// remaining snapshot is necessary, and false if a search gave up.
    fn minimise(&self, problem: &mut Problem<'_>, respects: Respects, budget: &mut Budget) -> bool {
        // Remove snapshots from the end first, because a search without the early snapshots has many more states.
        [Runs::LastOnly, Runs::FromEnd].into_iter().all(|runs| {
            remove_runs(
                problem,
                |problem| &mut problem.reads,
                runs,
                |rest| {
                    let answer = search(rest, self.operations, respects, budget);
                    (answer != Answer::Unknown).then_some(answer == Answer::Impossible)
                },
            )
        })
    }

    fn finding(&self, problem: &Problem<'_>, respects: Respects, is_minimal: bool) -> Finding {
        // A history that only breaks the order of a session or real time is still serializable.
        let name = match respects {
            Respects::Nothing => NONSERIALIZABLE,
            Respects::Sessions => NONSEQUENTIAL,
            Respects::RealTime => NONLINEARIZABLE,
        };
        let ops: BTreeSet<u64> = problem.reads.iter().map(|read| read.operation.index).collect();
        let snapshots = ops.iter().copied().map(Op::Index).collect();
        let last = problem.reads.last().filter(|_| respects == Respects::Sessions);
        let own = last.and_then(|read| own_transfer(&read.operation, self.operations));
        let facts = OrderFacts::NoSerialOrder { snapshots, respects, own: own.map(Op::Index) };
        let mut finding = Finding::new(name, None, ops.into_iter().collect(), facts).with_context(own);
        finding.anomaly.irreducible = is_minimal;
        finding
    }
}

/// The history index of the last acknowledged transfer that the read's client completed before the read began.
fn own_transfer(read: &Operation<'_>, operations: &[Operation<'_>]) -> Option<u64> {
    let is_earlier = |op: &&Operation<'_>| op.outcome() == Outcome::Ok && op.ret < Some(read.call);
    let mut own = operations.iter().filter(|op| op.f() == "transfer" && op.session() == read.session());
    own.rfind(is_earlier).map(|op| op.index)
}
