//! The order of writes that the session guarantees demand of every store: a write follows whatever its client wrote or
//! read before.
//!
//! Example: a client reads 1 and then writes 2, so 2 follows 1. Whoever has seen 2 must not read 1 again, and 1 must not be
//! the final value.
//!
//! A *chain* proves that order. It is a path from the older write to the newer one, along session order and from writes
//! to the reads that return their values.
//!
//! The searches for chains are bounded. An order stays unproved if they do not find its chain, or if the chain leaves
//! the batch of keys that is being checked.
//!
//! The checks of eventual consistency use chains where responses carry no versions. A *session* is one client's sequence of
//! operations. A response *lacks* a write if it shows an older state.

use std::cell::OnceCell;
use std::iter::successors;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::{is_unordered, shows_initial_state};
use crate::collections::groups::Groups;
use crate::collections::ids::IdVec;
use crate::convergence::session_view::observed_writes::ObservedWrites;
use crate::history::elements;
use crate::history::version_index::{Action, KeyId, OpId, Rules, VersionIndex};

/// The most operations that one search visits.
const VISITS_MAX: usize = 300;

/// The most operations of a session that are tried as the proof of a violation.
const CANDIDATES_MAX: usize = 16;

/// Which operations a chain may pass through.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scope {
    OneKey,
    AllKeys,
}

/// A search for chains, with the visits that it has left.
struct Search {
    scope: Scope,
    visits_left: usize,
}

impl Search {
    /// The searches to try in turn, each with a full budget of visits: one within a key, then one across all keys.
    fn in_turn() -> impl Iterator<Item = Self> {
        [Scope::OneKey, Scope::AllKeys].into_iter().map(|scope| Self { scope, visits_left: VISITS_MAX })
    }
}

/// Searches one history for chains that order its writes. Its indexes are built on first use.
pub(in crate::convergence) struct SessionOrder<'b, 'h> {
    index: &'b VersionIndex<'h>,
    shown: &'b ObservedWrites<'h>,
    rules: Rules,
    /// For each [`Scope`] and operation, the previous successful read or write of its session within that scope.
    previous: [OnceCell<IdVec<OpId, Option<OpId>>>; 2],
    /// Each key's deletes that did not fail, in order of invocation.
    deletes: OnceCell<Groups<KeyId, OpId>>,
}

impl<'b, 'h> SessionOrder<'b, 'h> {
    pub(in crate::convergence) fn new(
        index: &'b VersionIndex<'h>,
        shown: &'b ObservedWrites<'h>,
        rules: Rules,
    ) -> Self {
        Self { index, shown, rules, previous: Default::default(), deletes: OnceCell::new() }
    }

    /// Whether `response` certainly lacks what `earlier` wrote or read, given that the caller found it to be older by version or
    /// by real time. If only real time says so, and the store does not guarantee that order, `response` must show the initial
    /// state, or a chain must prove it.
    pub(in crate::convergence) fn confirms(&self, response: OpId, earlier: OpId) -> bool {
        self.first_lacked(response, &[earlier]).is_some()
    }

    /// The operation whose written or read value `response` certainly lacks, given that the caller found `response` to be older
    /// than `earlier` by version or by real time. That is `earlier`, or else a previous operation of the same session, key and
    /// type (read or write). `None` if a chain is needed, because the store need not follow real time, and none is found.
    pub(in crate::convergence) fn lacked(&self, response: OpId, earlier: OpId) -> Option<OpId> {
        if !is_unordered(self.index, self.rules, response) {
            return Some(earlier);
        }
        let is_read = |op_id: OpId| self.index.entry_at(op_id).act == Action::Read;
        let session =
            successors(Some(earlier), |&op_id| self.previous(Scope::OneKey)[op_id]).take(CANDIDATES_MAX);
        let candidates: Vec<OpId> = session.filter(|&op_id| is_read(op_id) == is_read(earlier)).collect();
        self.first_lacked(response, &candidates)
    }

    /// Whether a chain proves that `write` follows the write whose value `read` returned. If `read` found a register absent,
    /// `write` must follow every delete that was invoked before `read` completed.
    pub(in crate::convergence) fn supersedes(&self, write: OpId, read: OpId) -> bool {
        Search::in_turn().any(|mut search| self.follows_shown(write, read, &mut search))
    }

    /// Whether a chain proves that the write `new` follows the write `old`.
    pub(in crate::convergence) fn follows(&self, new: OpId, old: OpId) -> bool {
        Search::in_turn().any(|mut search| self.has_chain(old, new, &mut search))
    }

    /// Whether the client of a remove had earlier read the set with the removed element in it. Looks back at most `VISITS_MAX`
    /// operations of its session on that key.
    pub(in crate::convergence) fn has_read_element(&self, remove: OpId) -> bool {
        let previous = self.previous(Scope::OneKey);
        let element = self.index.operation(remove).argument();
        let earlier = successors(previous[remove], |&op_id| previous[op_id]).take(VISITS_MAX);
        let mut reads = earlier.filter(|&op_id| self.index.entry_at(op_id).act == Action::Read);
        reads.any(|read| {
            elements(self.index.operation(read).result().unwrap_or(&Value::Null)).contains(element)
        })
    }

    fn first_lacked(&self, response: OpId, candidates: &[OpId]) -> Option<OpId> {
        if !is_unordered(self.index, self.rules, response)
            || shows_initial_state(self.index, self.shown, response)
        {
            return candidates.first().copied();
        }
        Search::in_turn().find_map(|mut search| {
            candidates.iter().copied().find(|&earlier| {
                let write = self.write_shown_by(earlier);
                write.is_some_and(|write| self.follows_shown(write, response, &mut search))
            })
        })
    }

    fn follows_shown(&self, write: OpId, response: OpId, search: &mut Search) -> bool {
        if let Some(shown) = self.write_shown_by(response) {
            return self.has_chain(shown, write, search);
        }

        // An absent register may show any delete that had begun.
        let entry = self.index.entry_at(response);
        let is_absent = self.index.operation(response).result().is_some_and(Value::is_null);
        let deletes = self.deletes().of(entry.key);
        let begun =
            &deletes[..deletes.partition_point(|&delete| self.index.entry_at(delete).call < entry.end)];
        is_absent
            && !self.index.is_set(entry.key)
            && begun.iter().rev().all(|&delete| self.has_chain(delete, write, search))
    }

    /// The operation itself if it is a write, and otherwise the write whose value it read. `None` if that is unknown.
    pub(in crate::convergence) fn write_shown_by(&self, op_id: OpId) -> Option<OpId> {
        let is_write = self.index.entry_at(op_id).act.writes();
        if is_write { Some(op_id) } else { self.shown.write_of(self.index, op_id) }
    }

    /// Whether a chain leads from the write `old` to the write `new`. Uses up visits of `search`, and is false if they run out.
    fn has_chain(&self, old: OpId, new: OpId, search: &mut Search) -> bool {
        let previous = self.previous(search.scope);
        let old_call = self.index.entry_at(old).call;

        let mut visited = FxHashSet::default();
        let mut pending = Vec::from_iter(previous[new]);
        while let Some(op_id) = pending.pop().filter(|_| search.visits_left > 0) {
            search.visits_left -= 1;
            let write = self.write_shown_by(op_id);
            if write == Some(old) {
                return true;
            }
            // What ended before `old` began cannot have it in its past.
            if self.index.entry_at(op_id).end > old_call && visited.insert(op_id) {
                pending.extend(previous[op_id]);
                pending.extend(write.filter(|&write| write != op_id));
            }
        }
        false
    }

    fn previous(&self, scope: Scope) -> &IdVec<OpId, Option<OpId>> {
        self.previous[scope as usize].get_or_init(|| {
            let mut latest = FxHashMap::default();
            let mut previous = IdVec::default();
            for (op_id, entry) in self.index.entries.pairs() {
                let line = (entry.session, (scope == Scope::OneKey).then_some(entry.key));
                previous.push(latest.get(&line).copied());
                if entry.is_ok() && entry.act != Action::Other {
                    latest.insert(line, op_id);
                }
            }
            previous
        })
    }

    fn deletes(&self) -> &Groups<KeyId, OpId> {
        self.deletes.get_or_init(|| {
            let deletes = self.index.entries.pairs().filter(|(_, entry)| entry.may_delete());
            let by_key: Vec<_> = deletes.map(|(op_id, entry)| (entry.key, op_id)).collect();
            Groups::new(self.index.keys.len(), &by_key)
        })
    }
}
