//! The faults of single transfers that could explain a read.
//!
//! Transfers commute, so each fault acts as one more transfer: a lost one as its reverse, one that was applied twice as its
//! copy, and a failed one that was applied as itself.

use super::problem::{Problem, Sides};
use super::state::State;
use crate::anomaly::{ABORTED_READ, DOUBLE_APPLY, LOST_WRITE};
use crate::history::Outcome;
use crate::invariants::bank::Transfer;

/// How many transfers before a read are suspected: of those that no earlier read had to show, and of the others.
const SUSPECTED: (usize, usize) = (1_000, 32);

/// A fault of one transfer.
#[derive(Debug, Clone)]
pub(super) struct Suspect<'h> {
    pub(super) name: &'static str,
    /// What the fault does to the balances. Its operation is the transfer at fault.
    pub(super) effect: Transfer<'h>,
}

impl Transfer<'_> {
    pub(super) fn reversed(&self) -> Self {
        Self { amount: -self.amount, ..self.clone() }
    }
}

/// The faults that could explain a read at which the search is stuck in these states, grouped by their effect. The likeliest
/// come first. `attempts` has all transfers by invocation, failed ones too.
pub(super) fn suspects<'h>(
    problem: &Problem<'h>,
    attempts: &[Transfer<'h>],
    read: usize,
    states: &[State],
) -> Vec<(Sides, Vec<Suspect<'h>>)> {
    let (call, ret) = (problem.reads[read].operation.call, problem.reads[read].ret);
    let since =
        problem.reads[..read].iter().rfind(|earlier| earlier.ret < call).map(|read| read.operation.call);
    let invoked = attempts[..attempts.partition_point(|transfer| transfer.operation.call < ret)].iter().rev();
    let concerned = invoked.filter(|transfer| problem.sides(transfer).is_some_and(|sides| sides[0].1 != 0));
    let (recent, older): (Vec<_>, Vec<_>) =
        concerned.take(SUSPECTED.0).partition(|transfer| transfer.operation.ret.or(Some(ret)) > since);
    let was_read = |transfer: &Transfer<'_>| {
        let at = problem.moves.partition_point(|earlier| earlier.call < transfer.operation.call);
        states.iter().all(|state| state.has_applied(&problem.moves[at]))
    };
    let mut groups: Vec<(Sides, Vec<Suspect<'h>>)> = Vec::new();
    for transfers in [&recent[..], &older[..older.len().min(SUSPECTED.1)]] {
        for (name, transfer) in [LOST_WRITE, ABORTED_READ, DOUBLE_APPLY]
            .into_iter()
            .flat_map(|name| transfers.iter().map(move |&transfer| (name, transfer)))
        {
            let effect = match (name, transfer.operation.outcome()) {
                (LOST_WRITE, Outcome::Ok) => transfer.reversed(),
                (LOST_WRITE, Outcome::Info) if was_read(transfer) => transfer.reversed(),
                (ABORTED_READ, Outcome::Fail) | (DOUBLE_APPLY, Outcome::Ok | Outcome::Info) => {
                    transfer.clone()
                }
                _ => continue,
            };
            let Some(mut sides) = problem.sides(&effect) else { continue };
            sides.sort_unstable();
            let suspect = Suspect { name, effect: Transfer { is_assumed: true, ..effect } };
            match groups.iter_mut().find(|(same, _)| *same == sides) {
                Some((_, group)) if group.iter().any(|other| other.name == name) => {}
                Some((_, group)) => group.push(suspect),
                None => groups.push((sides, vec![suspect])),
            }
        }
    }
    groups
}
