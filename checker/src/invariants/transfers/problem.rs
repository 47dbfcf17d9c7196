//! A bank's history as the searches of the `transfers` check see it: transfers and reads over numbered accounts. The searches
//! look for an order of them that explains every balance read. A *position* is an index into the history's events.

use std::rc::Rc;

use rustc_hash::FxHashSet;
use serde_json::Value;

use crate::history::Operation;
use crate::invariants::bank::{Balances, Transfer};

/// The balance of each of a problem's accounts.
pub(super) type BalanceVector = Rc<[i128]>;

/// The effect of a transfer: two pairs of an account's index and its gain, which is negative for a debit.
pub(super) type Sides = [(usize, i128); 2];

/// Which pairs of transfers must follow real-time order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum RealTime {
    /// Those that share an account.
    #[default]
    PerAccount,
    Global,
}

/// A transfer that did not fail, with its accounts as indexes into the problem's accounts.
#[derive(Debug, Clone, Copy)]
pub(super) struct Move {
    pub(super) index: u64,
    pub(super) call: usize,
    /// Its completion. For an indeterminate transfer that is only a hint: it may take effect later.
    pub(super) ret: usize,
    /// Its number among the indeterminate transfers; none if it was acknowledged.
    pub(super) doubt: Option<usize>,
    pub(super) sides: Sides,
}

impl Move {
    /// Whether this transfer was acknowledged before this position in the history.
    pub(super) fn is_due(&self, position: usize) -> bool {
        self.doubt.is_none() && self.ret < position
    }

    pub(super) fn reversed(&self) -> Sides {
        self.sides.map(|(account, gain)| (account, -gain))
    }

    /// Whether applying this transfer to the balances `held` leaves no debited account negative.
    pub(super) fn has_funds(&self, held: &[i128]) -> bool {
        self.sides.iter().all(|&(account, gain)| gain >= 0 || held[account] + gain >= 0)
    }

    /// Whether real time orders this transfer before `other`: it completed before `other` was invoked and, under
    /// `RealTime::PerAccount`, they share an account. The caller must ensure that this transfer was acknowledged.
    pub(super) fn precedes(&self, other: &Self, real_time: RealTime) -> bool {
        let shares_account = || self.sides.iter().any(|own| other.sides.iter().any(|side| side.0 == own.0));
        self.ret < other.call && (real_time == RealTime::Global || shares_account())
    }
}

/// A read that shows all of the problem's accounts at one moment.
#[derive(Debug, Clone)]
pub(super) struct Read<'h> {
    pub(super) operation: Operation<'h>,
    pub(super) ret: usize,
    pub(super) balances: BalanceVector,
}

/// The input of a search: the transfers and reads to order, each sorted by invocation, and the rules for the order.
#[derive(Debug, Clone, Default)]
pub(super) struct Problem<'h> {
    accounts: Vec<String>,
    pub(super) moves: Vec<Move>,
    /// The indexes in `moves` of the indeterminate transfers.
    pub(super) doubtful: Vec<usize>,
    pub(super) reads: Vec<Read<'h>>,
    pub(super) initial: Option<BalanceVector>,
    pub(super) real_time: RealTime,
    /// Whether the order must have all acknowledged transfers, and overdraw no account.
    pub(super) needs_funds: bool,
}

impl<'h> Problem<'h> {
    /// Builds the problem for `accounts`, which must be sorted, and be either a single account or include all that the transfers
    /// name. Omits transfers that touch none of the accounts, and reads that lack an integer balance for one of them. The initial
    /// balances count as unknown unless `initial` has every account.
    pub(super) fn new(
        accounts: &[&str],
        initial: &Balances,
        transfers: &[Transfer<'h>],
        reads: &[&Operation<'h>],
    ) -> Self {
        let mut problem =
            Self { accounts: accounts.iter().map(|&name| name.to_owned()).collect(), ..Self::default() };
        for transfer in transfers {
            let Some(sides) = problem.sides(transfer) else { continue };
            let Operation { index, call, ret, .. } = transfer.operation;
            let doubt = transfer.ended().is_none().then_some(problem.doubtful.len());
            problem.doubtful.extend(doubt.map(|_| problem.moves.len()));
            problem.moves.push(Move { index, call, ret: ret.unwrap_or(call), doubt, sides });
        }
        let mut distinct = FxHashSet::<BalanceVector>::default();
        let mut held = |balance: &dyn Fn(&str) -> Option<i64>| {
            let held: BalanceVector =
                accounts.iter().map(|name| balance(name).map(i128::from)).collect::<Option<_>>()?;
            distinct.insert(Rc::clone(&held));
            distinct.get(&held).cloned()
        };
        problem.initial = held(&|name| initial.get(name).copied());
        for &&operation in reads {
            let balances = held(&|name| operation.result()?.get(name).and_then(Value::as_i64));
            let read = operation.ret.zip(balances).map(|(ret, balances)| Read { operation, ret, balances });
            problem.reads.extend(read);
        }
        problem
    }

    /// A transfer's effect on the problem's accounts, as two (account index, gain) pairs. If it changes only one of them, the
    /// second gain is 0; for a transfer from an account to itself, both are. None if it concerns none of them.
    pub(super) fn sides(&self, transfer: &Transfer<'_>) -> Option<Sides> {
        let number = |name| self.accounts.binary_search(name).ok();
        Some(match (number(&transfer.from).filter(|_| !transfer.is_half), number(&transfer.to)) {
            (None, None) => return None,
            (Some(from), Some(to)) if from == to => [(from, 0); 2],
            (Some(from), Some(to)) => [(from, -transfer.amount), (to, transfer.amount)],
            (Some(from), None) => [(from, -transfer.amount), (from, 0)],
            (None, Some(to)) => [(to, transfer.amount), (to, 0)],
        })
    }

    /// A copy of the problem in which `effect`, the effect of a faulty transfer, counts as acknowledged. If the effect
    /// reverses that transfer, as a loss does, the transfer is removed instead.
    pub(super) fn with_fault(&self, effect: &Transfer<'_>) -> Self {
        let mut problem = self.clone();
        let Some(sides) = self.sides(effect) else { return problem };
        let Operation { index, call, ret, .. } = effect.operation;

        let at = self.moves.partition_point(|earlier| earlier.call < call);
        if self
            .moves
            .get(at)
            .is_some_and(|own| own.index == index && own.doubt.is_none() && own.reversed() == sides)
        {
            problem.moves.remove(at);
        } else {
            problem.moves.insert(at, Move { index, call, ret: ret.unwrap_or(call), doubt: None, sides });
        }

        problem.doubtful = (0..problem.moves.len()).filter(|&at| problem.moves[at].doubt.is_some()).collect();
        problem
    }

    /// Whether the initial balances and all reads have the same total.
    pub(super) fn conserves_money(&self) -> bool {
        let states = self.initial.iter().chain(self.reads.iter().map(|read| &read.balances));
        let mut totals = states.map(|balances| balances.iter().sum::<i128>());
        totals.next().is_none_or(|first| totals.all(|total| total == first))
    }
}

/// The balances `held` after adding each (account index, gain) of `gains`.
pub(super) fn gained(held: &[i128], gains: impl IntoIterator<Item = (usize, i128)>) -> BalanceVector {
    let mut held = held.to_vec();
    gains.into_iter().for_each(|(account, gain)| held[account] += gain);
    held.into()
}
