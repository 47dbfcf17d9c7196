//! One step of the `transfers` check's search for an order: which transfers lead from the current balances to those of a
//! read? The *candidates* are the unapplied transfers that real time allows next, and the acknowledged ones are *open*. An
//! indeterminate transfer that is not applied yet is *recent* until a read that began after its completion is ordered, and
//! *late* from then on. An account's *residual* is what it must still gain to match the read.
//!
//! Only minimal sets count, over all reads together. If one read needs a subset of the transfers that another needs, it can
//! come first at no cost, and transfers that cancel out can wait.
//!
//! Example: with open credits of 3 and 5, one read needs {3} and another {3, 5}. Only the step to the first read is kept.

use super::problem::{Move, RealTime};

/// The greatest recursion depth of the subset search.
const DEPTH_MAX: usize = 2_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mark {
    Free,
    Chosen,
    /// Must not be chosen, because an earlier branch has tried all sets that contain this candidate.
    Excluded,
}

/// A read that can come next, as its index in the problem, and the sorted indexes of the candidates to apply before it.
pub(super) struct Step {
    pub(super) read: usize,
    pub(super) applied: Vec<usize>,
}

/// The search that lists, for one state, each read that can come next with the transfers to apply before it.
#[derive(Default)]
pub(super) struct Subsets<'p> {
    /// First the acknowledged transfers by invocation, then the recent indeterminate ones, then the late ones by their sides.
    candidates: Vec<&'p Move>,
    acknowledged: usize,
    first_late: usize,
    real_time: RealTime,
    marks: Vec<Mark>,
    chosen: Vec<usize>,
    /// What each account still has to gain.
    residual: Vec<i128>,
    /// Scratch: for each account, how many candidates help, and by how much.
    supply: Vec<(usize, i128)>,
    read: usize,
    nodes_left: u64,
    /// Whether to list sets that are not minimal too. That matters for overdrafts: transfers that cancel out may be
    /// affordable only at this point, or may provide the funds for others.
    pub(super) lists_all: bool,
    pub(super) steps: Vec<Step>,
    /// Whether a limit kept any set from being tried.
    pub(super) is_cut: bool,
    pub(super) work: u64,
}

impl<'p> Subsets<'p> {
    pub(super) fn new(
        candidates: Vec<&'p Move>,
        acknowledged: usize,
        first_late: usize,
        real_time: RealTime,
    ) -> Self {
        let marks = vec![Mark::Free; candidates.len()];
        Self { candidates, acknowledged, first_late, real_time, marks, ..Self::default() }
    }

    /// Adds to `steps` the sets of transfers that lead from the balances `from` to `to`, those of the read with index `read`.
    /// Each set has all open transfers that completed before the history position `call`, and at most `optional` late ones. The
    /// search visits at most `nodes` nodes, and sets `is_cut` if a limit kept it from trying a set.
    ///
    /// `from` is `None` if the initial balances are unknown. Then any set fits, and `optional` limits how many transfers are
    /// chosen beyond those that the read must show.
    pub(super) fn reach(
        &mut self,
        (read, call): (usize, usize),
        (from, to): (Option<&[i128]>, &[i128]),
        optional: usize,
        nodes: u64,
    ) {
        (self.read, self.nodes_left) = (read, nodes);
        self.residual.clear();
        self.residual.extend(to.iter().zip(from.unwrap_or(to)).map(|(to, from)| to - from));
        for at in 0..self.acknowledged {
            if self.candidates[at].ret < call {
                self.take(at);
            }
        }
        if from.is_some() {
            self.solve(optional, 0);
        } else {
            self.list(0, optional);
        }
        self.undo(0);
    }

    fn take(&mut self, at: usize) {
        self.marks[at] = Mark::Chosen;
        self.chosen.push(at);
        self.candidates[at].sides.iter().for_each(|&(account, gain)| self.residual[account] -= gain);
    }

    fn undo(&mut self, length: usize) {
        for at in self.chosen.drain(length..) {
            self.marks[at] = Mark::Free;
            self.candidates[at].sides.iter().for_each(|&(account, gain)| self.residual[account] += gain);
        }
    }

    /// Adds candidate `at` to the chosen set, with all that must precede it in real time. Returns false if one of those is
    /// excluded. The caller must undo the additions in either case.
    fn choose(&mut self, at: usize) -> bool {
        let mut next = self.chosen.len();
        self.take(at);
        while let Some(&later) = self.chosen.get(next) {
            next += 1;
            self.work += self.acknowledged as u64 / 16;
            for earlier in 0..self.acknowledged.min(later) {
                match self.marks[earlier] {
                    Mark::Chosen => {}
                    _ if !self.candidates[earlier].precedes(self.candidates[later], self.real_time) => {}
                    Mark::Excluded => return false,
                    Mark::Free => self.take(earlier),
                }
            }
        }
        true
    }

    /// Charges one search node. Returns false, and sets `is_cut`, if the limit on nodes or depth is reached.
    fn enter(&mut self, depth: usize) -> bool {
        self.work += 1 + (self.candidates.len() + self.residual.len() + self.steps.len()) as u64 / 8;
        let may_enter = self.nodes_left > 0 && depth < DEPTH_MAX;
        self.nodes_left = self.nodes_left.saturating_sub(1);
        self.is_cut |= !may_enter;
        may_enter
    }

    fn step(&self) -> Step {
        let mut applied = self.chosen.clone();
        applied.sort_unstable();
        Step { read: self.read, applied }
    }

    /// Adds to `steps` the chosen set, and each extension of it by up to `more` acknowledged candidates from index `from` on,
    /// with their predecessors. Indeterminate transfers are skipped: before the first read, their effect is indistinguishable
    /// from different initial balances.
    fn list(&mut self, from: usize, more: usize) {
        self.steps.push(self.step());
        for at in from..self.acknowledged {
            if self.marks[at] != Mark::Free {
                continue;
            }
            if more == 0 || !self.enter(0) {
                self.is_cut = true;
                return;
            }
            let length = self.chosen.len();
            self.choose(at);
            self.list(at + 1, more - 1);
            self.undo(length);
        }
    }

    /// Searches for extensions of the chosen set that make every residual zero, with up to `late` more late transfers, and adds
    /// each to `steps`. Unless `lists_all` is set, only minimal sets stay in `steps`. `depth` is the recursion depth.
    fn solve(&mut self, late: usize, depth: usize) {
        let is_within = |step: &Step| step.applied.iter().all(|&at| self.marks[at] == Mark::Chosen);
        if (!self.lists_all && self.steps.iter().any(is_within)) || !self.enter(depth) {
            return;
        }
        let is_reached = self.residual.iter().all(|&gain| gain == 0);
        if is_reached {
            let new = self.step();
            let contains_new =
                |old: &Step| new.applied.iter().all(|at| old.applied.binary_search(at).is_ok());
            self.steps.retain(|old| self.lists_all || !contains_new(old));
            self.steps.push(new);
            if !self.lists_all {
                return;
            }
        }
        let end = if late == 0 { self.first_late } else { self.candidates.len() };
        self.is_cut |= self.marks[end..].contains(&Mark::Free);
        let needed = self.tightest(end).map(|account| (account, self.residual[account].signum()));
        if needed.is_none() && !is_reached {
            return;
        }
        // Branch on each candidate that moves the tightest account in the needed direction. Once tried, a candidate is
        // excluded from the later branches, so that no set is visited twice.
        let mut excluded = Vec::new();
        for at in 0..end {
            let sides = self.candidates[at].sides;
            let helps = is_reached || sides.iter().any(|&(to, gain)| Some((to, gain.signum())) == needed);
            if !helps || self.marks[at] != Mark::Free {
                continue;
            }
            let is_late = at >= self.first_late;
            // Late transfers with the same effect are interchangeable, so try only the oldest.
            let is_repeat = at > self.first_late
                && self.marks[at - 1] == Mark::Excluded
                && self.candidates[at - 1].sides == sides;
            let length = self.chosen.len();
            if !is_repeat && self.choose(at) {
                self.solve(late - usize::from(is_late), depth + 1);
            }
            self.undo(length);
            if self.nodes_left == 0 {
                self.is_cut = true;
                break;
            }
            self.marks[at] = Mark::Excluded;
            excluded.push(at);
        }
        excluded.into_iter().for_each(|at| self.marks[at] = Mark::Free);
    }

    /// The account to branch on: of those with a nonzero residual, the one that the fewest free candidates before `end`
    /// move in the needed direction. `None` if all residuals are zero, or if the candidates cannot cover one of them.
    fn tightest(&mut self, end: usize) -> Option<usize> {
        self.supply.clear();
        self.supply.resize(self.residual.len(), (0, 0));
        for (candidate, _) in
            self.candidates[..end].iter().zip(&self.marks).filter(|(_, mark)| **mark == Mark::Free)
        {
            for &(account, gain) in &candidate.sides {
                if gain != 0 && (gain < 0) == (self.residual[account] < 0) {
                    let (count, sum) = &mut self.supply[account];
                    (*count, *sum) = (*count + 1, *sum + gain.abs());
                }
            }
        }
        let unsettled = || (0..self.residual.len()).filter(|&account| self.residual[account] != 0);
        let is_possible = unsettled().all(|account| self.supply[account].1 >= self.residual[account].abs());
        unsettled().min_by_key(|&account| self.supply[account].0).filter(|_| is_possible)
    }
}
