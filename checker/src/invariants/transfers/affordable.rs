//! Orders the transfers between two snapshots (reads of all accounts) so that none overdraws its account. This is part of the
//! `transfers` check's search for overdrafts. A `Move` is a transfer that did not fail.

use super::problem::Move;

/// The most required transfers for which a search is attempted. This bounds the depth of the recursion.
const TRANSFERS_MAX: usize = 2_000;
/// The limit on search nodes: a base amount, and an additional amount per required transfer.
const NODES: (usize, usize) = (256, 8);

/// Searches for an order that respects real time and overdraws no account, starting from the balances `held`. The order
/// must contain all `required` transfers, and may contain `optional` ones.
///
/// Returns whether an order was found. The search is bounded, so `false` proves nothing. Adds its steps to `work`.
pub(super) fn finds_order(held: &[i128], required: Vec<&Move>, optional: Vec<&Move>, work: &mut u64) -> bool {
    if required.len() > TRANSFERS_MAX || held.iter().any(|&balance| balance < 0) {
        return false;
    }

    let nodes = NODES.0 + NODES.1 * required.len();
    let mut search = Search { held: held.to_vec(), pending: [required, optional], nodes_left: nodes };
    search.pending[0].sort_by_key(|transfer| transfer.call);
    let is_found = search.extend();
    *work += (nodes - search.nodes_left) as u64;
    is_found
}

struct Search<'p> {
    held: Vec<i128>,
    /// The required transfers by invocation, and the optional ones.
    pending: [Vec<&'p Move>; 2],
    nodes_left: usize,
}

impl Search<'_> {
    /// Extends the order by depth-first search. Returns true once all required transfers are in it.
    fn extend(&mut self) -> bool {
        if self.pending[0].is_empty() {
            return true;
        }

        for (list, at) in self.candidates() {
            if self.nodes_left == 0 {
                break;
            }
            self.nodes_left -= 1;

            let transfer = self.pending[list].remove(at);
            transfer.sides.iter().for_each(|&(account, gain)| self.held[account] += gain);
            if self.extend() {
                return true;
            }
            transfer.sides.iter().for_each(|&(account, gain)| self.held[account] -= gain);
            self.pending[list].insert(at, transfer);
        }
        false
    }

    /// The pending transfers that have funds and may come next in real time, each as `(list, index)` into `pending`: list 0 is
    /// required, and list 1 optional. Required transfers come first, and each list is sorted by completion.
    fn candidates(&self) -> Vec<(usize, usize)> {
        let mut deadline = usize::MAX;
        let mut candidates = Vec::new();
        for (list, pending) in self.pending.iter().enumerate() {
            for (at, transfer) in pending.iter().enumerate() {
                if transfer.call > deadline {
                    break;
                }
                if transfer.doubt.is_none() {
                    deadline = deadline.min(transfer.ret);
                }
                if transfer.has_funds(&self.held) {
                    candidates.push((list, at));
                }
            }
        }

        candidates.sort_by_key(|&(list, at)| (list, self.pending[list][at].ret));
        candidates
    }
}
