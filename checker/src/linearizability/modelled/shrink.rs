//! Shrinks the proof of a violation within a window of the history, so that an attempt does not cost a pass over all of it.
//!
//! This is part of the linearizability check for any model. An *entry* is an operation that constrains the order. A *proof* is
//! a set of entries, its *members*, that has no order even with all others *weakened* (optional, without responses). A
//! *certificate* is a minimised proof. A model has *slow steps* if each transition is a request to another process.
//!
//! A weakened operation is optional, so an order of a window is also an order of the whole object. A member that the
//! proof needs in the window is therefore needed in the whole object too. But a window may have no order although the
//! whole object has one, so the final proof is checked against the whole object.
//!
//! That check visits every state that the weakened past can reach, which may be too many requests to a custom model. Then
//! the past stays in the proof as it was recorded, and only the window is shrunk.

use std::cmp::Reverse;
use std::ops::Range;

use super::certificate;
use super::{Entry, Modelled, Vocabulary, Weak};
use crate::collections::index_sort::IndexSort;
use crate::history::Moment;
use crate::linearizability::counterexample::minimise::{Core, Minimiser};
use crate::linearizability::general::{Input, Limits};

/// The number of entries called by the time of a violation above which its proof is first sought in a window.
const LONG: usize = 512;
/// The number of entries among which members are sought. As many entries before them, weakened, represent the past.
const WINDOW: usize = 64;
/// The window may use the budget divided by this.
const WINDOW_SHARE: u64 = 4;

/// For a long history, the number of undecided attempts after which the search for a proof in the whole object gives up.
const PATIENCE: usize = 3;

/// For `shrink_ending`: how many entries before the one at which the search got stuck each successive window begins.
const LEADS: [usize; 3] = [WINDOW, 8, 0];
/// The most steps for shrinking the proof in one of the windows of `LEADS`.
const ENDING_STEPS: u64 = 200_000;

/// A proof that consists of the first `past` entries and a few later ones.
pub(super) struct Ending {
    pub(super) past: usize,
    pub(super) core: Core,
}

impl Ending {
    pub(super) fn certificate(&self) -> Core {
        let members = (0..self.past).chain(self.core.members.iter().copied()).collect();
        Core { members, irreducible: self.past == 0 && self.core.irreducible }
    }
}

/// The entries in `range`, followed by all other entries that are open at some time between the moment `since` and the
/// last response in `range`.
struct Window<O> {
    range: Range<usize>,
    entries: Vec<Entry<O>>,
}

impl<O: Clone> Window<O> {
    fn new(entries: &[Entry<O>], range: Range<usize>, since: Moment) -> Self {
        let earlier = entries[..range.start].iter().filter(|entry| entry.ret >= since);
        let own = &entries[range.clone()];
        let last = own.iter().filter(|entry| entry.must).map(|entry| entry.ret).max();
        let later = entries[range.end..].iter().take_while(|entry| Some(entry.call) <= last);
        Self { entries: own.iter().chain(earlier).chain(later).cloned().collect(), range }
    }

    fn spans(&self) -> Vec<(Moment, Moment)> {
        spans(&self.entries[..self.range.len()])
    }

    fn in_object(&self, mut core: Core) -> Core {
        core.members.iter_mut().for_each(|member| *member += self.range.start);
        core
    }
}

impl<V: Vocabulary> Modelled<V> {
    /// Returns a certificate for a search that got stuck `at` this moment, and the steps used. It tries `suspects`
    /// first, then a window before `at`, then the whole object. If all fail, the certificate is the whole object.
    pub(super) fn shrink(
        &self,
        entries: &[Entry<V::Op>],
        at: Moment,
        suspects: &[usize],
        limits: Limits,
    ) -> (Core, u64) {
        let mut search =
            Minimiser::new(limits, |members: &[usize], limits: Limits| self.prove(entries, members, limits));
        if let Some(core) = certificate::among(suspects, entries.len(), &mut search) {
            return (core, search.steps());
        }

        let (nearby, steps) =
            self.guess(entries, at, Limits { steps: limits.steps / WINDOW_SHARE, ..limits });
        let patience = if called_by(entries, at) > LONG { PATIENCE } else { usize::MAX };
        let core = match nearby.map(|core| (search.attempt(&core.members), core)) {
            Some((Some(true), core)) if core.irreducible => Some(core),
            Some((Some(true), Core { mut members, .. })) => {
                members.index_sort_by_key(|&member| Reverse(entries[member].ret));
                Some(search.core(&members))
            }
            // The weakened past takes too many requests. `shrink_ending` avoids it.
            Some((None, _)) if self.vocabulary.has_slow_steps() => None,
            _ => certificate::find(&spans(entries), at, patience, &mut search),
        };
        let whole = || Core { members: (0..entries.len()).collect(), irreducible: false };
        (core.unwrap_or_else(whole), steps + search.steps())
    }

    /// Shrinks a proof as if the history began shortly before `at`. Returns the candidate certificate, which the caller
    /// must check against the whole object, and the steps used. There is none if the history up to `at` is short, or no
    /// proof is found.
    fn guess(&self, entries: &[Entry<V::Op>], at: Moment, limits: Limits) -> (Option<Core>, u64) {
        let end = called_by(entries, at);
        if end <= LONG {
            return (None, 0);
        }

        let window = Window::new(entries, end - WINDOW..end, entries[end - 2 * WINDOW].call);
        let prove = |members: &[usize], limits: Limits| self.prove(&window.entries, members, limits);
        let mut search = Minimiser::new(limits, prove);
        let core = certificate::nearby(&window.spans(), at, &mut search);
        (core.map(|core| window.in_object(core)), search.steps())
    }

    /// Finds a proof for a search that got stuck at the moment `at`, keeping the earlier entries as recorded and shrinking only
    /// its end. Returns it and the steps used. There is none if an entry can be weakened to any moment, or no proof is found.
    /// The window after a cut shortly before `at` starts from every state that the recorded past can leave. Operations open at
    /// the cut are weakened and may take effect on both sides of it, which only allows more orders.
    pub(super) fn shrink_ending(
        &self,
        entries: &[Entry<V::Op>],
        at: Moment,
        limits: Limits,
    ) -> (Option<Ending>, u64) {
        let Some(stuck) = entries.iter().position(|entry| entry.ret == at) else { return (None, 0) };
        // An entry that is weakened to any moment could cross the cut.
        if entries.iter().any(|entry| matches!(entry.said.weak, Weak::Anytime(_))) {
            return (None, 0);
        }

        let mut pasts = LEADS.map(|lead| stuck.saturating_sub(lead)).to_vec();
        pasts.dedup();

        let left = |spent| Limits { steps: limits.steps.saturating_sub(spent), ..limits };
        let mut spent = 0;
        for past in pasts {
            let cut = entries[past].call;
            let jobs: Vec<_> = entries[..past].iter().map(Entry::job).collect();
            let (states, steps) = Input::new(&self.vocabulary, &[self.vocabulary.initial()], &jobs)
                .with_prefetch(&|steps| self.vocabulary.prefetch(steps))
                .states_at(cut, left(spent));
            spent += steps;
            let Some(states) = states else { break };

            let window = Window::new(entries, past..called_by(entries, at), cut);

            let prove = |members: &[usize], limits: Limits| {
                self.solve_by_requests(&states, &self.weakened(&window.entries, members), limits)
            };
            let mut search = Minimiser::new(left(spent), prove);
            search.afford(ENDING_STEPS);
            let nearby = certificate::nearby(&window.spans(), at, &mut search);
            spent += search.steps();

            if let Some(core) = nearby {
                return (Some(Ending { past, core: window.in_object(core) }), spent);
            }
        }
        (None, spent)
    }
}

fn spans<O>(entries: &[Entry<O>]) -> Vec<(Moment, Moment)> {
    entries.iter().map(|entry| (entry.call, entry.ret)).collect()
}

/// How many of the first entries were called by this moment.
fn called_by<O>(entries: &[Entry<O>], at: Moment) -> usize {
    entries.iter().take_while(|entry| entry.call <= at).count()
}
