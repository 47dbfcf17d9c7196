//! A state of the `transfers` check's search for an order of a bank's transfers (*moves*) and reads: the balances after some
//! of them, and what may come next.
//!
//! A read or transfer is *admitted* once real time allows it to come next. An admitted transfer that is not applied yet is
//! *open* if it was acknowledged. If it is indeterminate, it is *recent* until a read that began after its completion is
//! ordered, and *late* from then on.

use std::rc::Rc;

use super::problem::{BalanceVector, Move, Problem, Sides, gained};
use super::subsets::Subsets;

/// The limit on search nodes for finding the transfers between a state and one read.
const NODES: u64 = 256;

/// The part of a state that does not concern indeterminate transfers. Numbers are indexes into the problem's reads and
/// moves.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Position {
    /// The first read that has not been admitted to `reads` yet.
    pub(super) next_read: usize,
    /// The reads that may come next.
    pub(super) reads: Vec<usize>,
    /// The acknowledged transfers that may come next.
    pub(super) open: Vec<usize>,
    pub(super) balances: Option<BalanceVector>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct State {
    pub(super) position: Rc<Position>,
    /// The first transfer that has not been admitted as a candidate yet.
    pub(super) next_move: usize,
    /// The *recent* indeterminate transfers: admitted, not applied, and not completed when the last ordered read began.
    /// The other admitted and unapplied ones are *late*.
    pub(super) recent: Vec<usize>,
    /// A bit for each indeterminate transfer that is applied.
    pub(super) used: Rc<Vec<u64>>,
    /// The number of recent and late transfers together.
    pub(super) available: usize,
    /// The number of indeterminate transfers that were late when they were applied.
    pub(super) applied_late: usize,
    /// The initial balances that the order implies, if they were unknown.
    pub(super) origin: Option<BalanceVector>,
}

impl State {
    pub(super) fn start(problem: &Problem<'_>) -> Self {
        let used = Rc::new(vec![0; problem.doubtful.len().div_ceil(64)]);
        Self { used, ..Self::default() }.holding(problem.initial.clone())
    }

    /// The same state with other balances.
    pub(super) fn holding(&self, balances: Option<BalanceVector>) -> Self {
        Self { position: Rc::new(Position { balances, ..Position::clone(&self.position) }), ..self.clone() }
    }

    /// The same state with the gains `sides` added to its balances, if those are known.
    pub(super) fn shifted(&self, sides: Sides) -> Self {
        self.holding(self.position.balances.as_ref().map(|held| gained(held, sides)))
    }

    /// A copy of the state in which the read at index `read` is skipped. It also applies the open transfers that all remaining
    /// reads must show, so that they do not pile up while reads are skipped.
    pub(super) fn without(&self, read: usize, problem: &Problem<'_>) -> Self {
        let mut position = Position::clone(&self.position);
        position.reads.retain(|&other| other != read);
        let next = problem.reads.get(position.reads.first().copied().unwrap_or(position.next_read));
        if let Some((held, next)) = position.balances.as_ref().zip(next) {
            let (due, open): (Vec<usize>, _) =
                position.open.iter().partition(|&&at| problem.moves[at].ret < next.operation.call);
            position.balances = Some(gained(held, due.into_iter().flat_map(|at| problem.moves[at].sides)));
            position.open = open;
        }
        Self { position: Rc::new(position), ..self.clone() }
    }

    /// Of the reads that may come next, the index of the first to complete. `None` if no read is admitted.
    pub(super) fn due(&self, problem: &Problem<'_>) -> Option<usize> {
        self.position.reads.iter().copied().min_by_key(|&read| problem.reads[read].ret)
    }

    pub(super) fn has_applied(&self, transfer: &Move) -> bool {
        transfer.doubt.is_some_and(|bit| self.used[bit / 64] >> (bit % 64) & 1 == 1)
    }

    /// A copy of the state with some open and recent transfers applied so that it has the balances of the read at index `read`,
    /// ignoring when that read began. The read is not ordered. `None` if the state's balances are unknown, or no such transfers
    /// are found. Adds its steps to `work`.
    pub(super) fn showing(&self, read: usize, problem: &Problem<'_>, work: &mut u64) -> Option<Self> {
        let Position { open, balances, .. } = &*self.position;
        let candidates: Vec<_> = open.iter().chain(&self.recent).map(|&at| &problem.moves[at]).collect();
        let (count, to) = (candidates.len(), &problem.reads[read].balances);
        let mut subsets = Subsets::new(candidates, open.len(), count, problem.real_time);
        subsets.reach((read, 0), (Some(balances.as_deref()?), to), 0, NODES);
        *work += subsets.work;
        let applied = &subsets.steps.first()?.applied;
        let mut next = self.holding(Some(Rc::clone(to)));
        let mut stays = (0..).map(|at| applied.binary_search(&at).is_err());
        Rc::make_mut(&mut next.position).open.retain(|_| stays.next() == Some(true));
        next.recent.retain(|_| stays.next() == Some(true));
        Some(next)
    }

    /// The first transfer that this state has not applied, although it was acknowledged before the history position `before`.
    /// Transfers that move no money are ignored.
    pub(super) fn lacks(&self, before: usize, problem: &Problem<'_>) -> Option<Move> {
        let later = problem.moves[self.next_move..].iter().take_while(|next| next.call < before);
        let mut all = self.position.open.iter().map(|&at| &problem.moves[at]).chain(later);
        all.find(|next| next.is_due(before) && next.sides[0].1 != 0).copied()
    }
}
