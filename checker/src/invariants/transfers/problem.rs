//! A bank's history as the search sees it: transfers and reads over numbered accounts.

use rustc_hash::FxHashMap;
use serde_json::Value;

use crate::history::Operation;
use crate::invariants::bank::{Balances, Transfer};

/// A transfer that did not fail.
#[derive(Debug, Clone, Copy)]
pub(super) struct Move {
    pub(super) call: usize,
    /// Its completion. For an indeterminate transfer that is only a hint: it may take effect later.
    pub(super) ret: usize,
    /// Its number among the indeterminate transfers; none if it was acknowledged.
    pub(super) doubt: Option<usize>,
    /// Each account, and what it gains.
    pub(super) sides: [(usize, i128); 2],
}

impl Move {
    /// Whether this acknowledged transfer must precede the other: real time orders those that share an account.
    pub(super) fn precedes(&self, other: &Self) -> bool {
        self.ret < other.call && self.sides.iter().any(|own| other.sides.iter().any(|side| side.0 == own.0))
    }
}

/// A read that shows all of the problem's accounts at one moment.
#[derive(Debug, Clone, Copy)]
pub(super) struct Read<'h> {
    pub(super) operation: Operation<'h>,
    pub(super) ret: usize,
    /// A position in [`Problem::balances`].
    pub(super) balances: usize,
}

/// What must be ordered. Transfers and reads are sorted by invocation.
#[derive(Debug, Default)]
pub(super) struct Problem<'h> {
    pub(super) moves: Vec<Move>,
    /// The positions of the indeterminate ones.
    pub(super) doubtful: Vec<usize>,
    pub(super) reads: Vec<Read<'h>>,
    /// The distinct states of the accounts.
    pub(super) balances: Vec<Vec<i128>>,
    pub(super) initial: Option<usize>,
}

impl<'h> Problem<'h> {
    /// The problem of these accounts, which are sorted: one, or all that transfers name. Omits reads that lack any of them.
    pub(super) fn new(
        accounts: &[&str],
        initial: &Balances,
        transfers: &[Transfer<'h>],
        reads: &[&Operation<'h>],
    ) -> Self {
        let mut problem = Self::default();
        for transfer in transfers {
            let number = |name: &String| accounts.binary_search(&name.as_str()).ok();
            let sides = match (number(&transfer.from), number(&transfer.to)) {
                (None, None) => continue,
                (Some(from), Some(to)) if from == to => [(from, 0); 2],
                (Some(from), Some(to)) => [(from, -transfer.amount), (to, transfer.amount)],
                (Some(from), None) => [(from, -transfer.amount), (from, 0)],
                (None, Some(to)) => [(to, transfer.amount), (to, 0)],
            };
            let Operation { call, ret, .. } = transfer.operation;
            let doubt = transfer.ended().is_none().then_some(problem.doubtful.len());
            problem.doubtful.extend(doubt.map(|_| problem.moves.len()));
            problem.moves.push(Move { call, ret: ret.unwrap_or(call), doubt, sides });
        }
        let mut numbers = FxHashMap::default();
        let mut number = |balance: &dyn Fn(&str) -> Option<i64>| {
            let balances = accounts.iter().map(|name| balance(name).map(i128::from));
            Some(*numbers.entry(balances.collect::<Option<Vec<_>>>()?).or_insert_with_key(|balances| {
                problem.balances.push(balances.clone());
                problem.balances.len() - 1
            }))
        };
        problem.initial = number(&|name| initial.get(name).copied());
        for &&operation in reads {
            let balances = number(&|name| operation.result()?.get(name).and_then(Value::as_i64));
            let read = operation.ret.zip(balances).map(|(ret, balances)| Read { operation, ret, balances });
            problem.reads.extend(read);
        }
        problem
    }

    /// Whether all states have the same total.
    pub(super) fn conserves_money(&self) -> bool {
        let mut totals = self.balances.iter().map(|balances| balances.iter().sum::<i128>());
        totals.next().is_none_or(|first| totals.all(|total| total == first))
    }
}
