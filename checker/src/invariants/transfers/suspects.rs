//! The faults of single transfers that could explain a read, for the `transfers` check. Its search for an order of the
//! transfers and reads is *stuck* at a read that fits no order, and `states` are the order prefixes that got that far.
//!
//! Transfers commute, so each fault acts as one more transfer: a lost one as its reverse, one that was applied twice as its
//! copy, and a failed one that was applied as itself.

use super::problem::{Problem, Sides};
use super::state::State;
use crate::finding::cause::{Cause, Evidence, MissedWrite, Persistence, Repetition};
use crate::history::Outcome;
use crate::invariants::bank::Transfer;

/// Limits on the transfers that are suspected for a read: how many of the latest are considered in all, and how many of
/// those may have completed before an earlier read began.
const SUSPECTED: (usize, usize) = (1_000, 32);
/// What can go wrong with one transfer, in the order in which it is tried.
pub(super) const ASSUMPTIONS: [Cause; 3] = [Cause::LostWrite, Cause::FailedWrite, Cause::RepeatedWrite];

/// The assumption that one transfer was lost, applied twice, or applied although it failed.
#[derive(Debug, Clone)]
pub(super) struct Suspect<'h> {
    /// One of [`ASSUMPTIONS`].
    pub(super) assumption: Cause,
    /// What the fault does to the balances. Its operation is the transfer at fault.
    pub(super) effect: Transfer<'h>,
    /// Whether the transfer is indeterminate, and a read has shown it.
    was_read: bool,
}

impl<'h> Suspect<'h> {
    /// The suspect that `transfer` has the fault `assumption`. `was_read` says that the transfer is indeterminate, and that
    /// earlier reads showed it. `None` if the transfer's outcome rules the assumption out.
    pub(super) fn new(assumption: Cause, transfer: &Transfer<'h>, was_read: bool) -> Option<Self> {
        let effect = match (assumption, transfer.operation.outcome()) {
            (Cause::LostWrite, Outcome::Ok) => transfer.reversed(),
            (Cause::LostWrite, Outcome::Info) if was_read => transfer.reversed(),
            (Cause::FailedWrite, Outcome::Fail) | (Cause::RepeatedWrite, Outcome::Ok | Outcome::Info) => {
                transfer.clone()
            }
            _ => return None,
        };
        Some(Self { assumption, effect: Transfer { is_assumed: true, ..effect }, was_read })
    }
}

impl Transfer<'_> {
    pub(super) fn reversed(&self) -> Self {
        Self { amount: -self.amount, ..self.clone() }
    }
}

/// Summarises which kinds of fault occur among `suspects`, any one of which would explain the wrong reads, as the evidence from
/// which their cause is named. `persistence` says whether the reads stay wrong.
pub(super) fn evidence(suspects: &[Suspect<'_>], persistence: Persistence) -> Evidence {
    let assuming = |assumption| suspects.iter().filter(move |suspect| suspect.assumption == assumption);
    let was_read = assuming(Cause::RepeatedWrite).map(|suspect| suspect.was_read).max();

    Evidence {
        is_old_state: false,
        persistence,
        missed: assuming(Cause::LostWrite).next().map(|_| MissedWrite::Update),
        failed_write_fits: assuming(Cause::FailedWrite).next().is_some(),
        repetition: was_read.map(|was_read| if was_read { Repetition::Likely } else { Repetition::Possible }),
    }
}

/// The faults that could explain the read at index `read` of the problem, at which the search is stuck in `states`. They are
/// grouped by their effect, two (account, gain) pairs, with the likeliest first. Only a limited number of transfers is
/// considered. `attempts` has all transfers by invocation, failed ones too.
pub(super) fn suspects<'h>(
    problem: &Problem<'h>,
    attempts: &[Transfer<'h>],
    read: usize,
    states: &[State],
) -> Vec<(Sides, Vec<Suspect<'h>>)> {
    let call = problem.reads[read].operation.call;
    let ret = problem.reads[read].ret;
    let since =
        problem.reads[..read].iter().rfind(|earlier| earlier.ret < call).map(|read| read.operation.call);

    let invoked = attempts[..attempts.partition_point(|transfer| transfer.operation.call < ret)].iter().rev();
    let concerned = invoked.filter(|transfer| problem.sides(transfer).is_some_and(|sides| sides[0].1 != 0));
    let (recent, mut older): (Vec<_>, Vec<_>) =
        concerned.take(SUSPECTED.0).partition(|transfer| transfer.operation.ret.or(Some(ret)) > since);
    older.truncate(SUSPECTED.1);

    // An earlier read was consistent with the older transfers, so drop an older suspect if a recent one has the same
    // effect.
    let mut groups = by_effect(problem, &recent, states);
    let mut others = by_effect(problem, &older, states);
    others.retain(|(sides, _)| groups.iter().all(|(known, _)| known != sides));
    groups.append(&mut others);
    groups
}

fn by_effect<'h>(
    problem: &Problem<'h>,
    transfers: &[&Transfer<'h>],
    states: &[State],
) -> Vec<(Sides, Vec<Suspect<'h>>)> {
    let mut groups: Vec<(Sides, Vec<Suspect<'h>>)> = Vec::new();
    for assumption in ASSUMPTIONS {
        for transfer in transfers {
            let Some(suspect) = Suspect::new(assumption, transfer, was_read(problem, transfer, states))
            else {
                continue;
            };
            let Some(mut sides) = problem.sides(&suspect.effect) else { continue };
            sides.sort_unstable();

            match groups.iter_mut().find(|(same, _)| *same == sides) {
                Some((_, group)) => group.push(suspect),
                None => groups.push((sides, vec![suspect])),
            }
        }
    }
    groups
}

/// Whether the transfer is indeterminate, and all these states have applied it.
fn was_read(problem: &Problem<'_>, transfer: &Transfer<'_>, states: &[State]) -> bool {
    let at = problem.moves.partition_point(|earlier| earlier.call < transfer.operation.call);
    transfer.operation.outcome() == Outcome::Info
        && states.iter().all(|state| state.has_applied(&problem.moves[at]))
}
