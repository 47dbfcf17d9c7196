//! Builds the search problem in which only some operations (the members) count in full and the rest are weakened.
//!
//! This serves the minimising of a counterexample to a register's linearizability. An *entry* is an operation that constrains
//! the order. A *job* is an operation with the interval in which it may take effect, and is *open* from its call to its return.
//! A *blind* write does not depend on the current value.
//!
//! Weakening (`docs/reference/interface.md#certificates`) drops reads, failed conditions and every `observed`. A write
//! keeps its effect and its condition, but may happen at any moment or never. Deletes, and writes of a value with
//! several possible writers, are *timed*: they are optional but keep their intervals. Indeterminate operations lose at
//! most their invocation time.
//!
//! Minimising solves many such problems on one history, so each is built outwards from its members:
//!
//! - A weakened write matters only if a member, or another write that matters, needs its value (Lemma 1 of
//!   [`crate::linearizability::item`]).
//! - *Chains.* If a value is written by one weakened write and needed only by one weakened conditional write, the two merge
//!   into one job with the first one's condition: both are free in time, and neither is useful alone. A value where two
//!   chains join is kept. For example, if read 3 is the only member, write 1, cas 1→2 and cas 2→3 become one write of 3.
//! - *The window.* Timed writes matter only while members are open (see below). Earlier ones only affect the initial value,
//!   and later ones affect nothing. So a problem's size depends on the window, not on the whole history.
//! - *Opaque members* are rejected conditions without an old image: they show only that the value was not the required
//!   one. Any write in between satisfies them. So each gets one untimed blind write, of a value that nothing else
//!   needs, which is as good as all writes. If there are too few such writes, every value matters.
//!
//! # Timed writes
//!
//! Nearly all of them lie outside the window that a problem's members span. Later ones are irrelevant. Earlier ones are
//! optional, so they only determine the possible initial values. [`Timed::settled`] gives, once for all problems, the moment
//! after which timed writes that have all ended can have left each value. For example, if 1 is written in `[1, 2]` and in
//! `[20, 21]` and the window is `[10, 12]`, both writes are omitted and 1 is a possible initial value.
//!
//! This is sound because a prefix that mixes writes from before and within the window ends either in a value that the former
//! alone can leave, or in one whose write can wait for the window. The exception is an earlier write whose value is not
//! settled, for example because it requires the value of an open write. That is rare; [`Timed::is_open_at`] detects it, and
//! then no earlier write is omitted.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};
use std::rc::Rc;

use rustc_hash::FxHashMap;

use crate::collections::groups::Buckets;
use crate::history::Moment;
use crate::linearizability::general::{END, Job};
use crate::linearizability::register::exclusion::without;
use crate::linearizability::register::object::{Action, Entry, Object};
use crate::linearizability::register::problem::{Problem, as_recorded, bare};
use crate::specification::register::{ABSENT, Need, RegisterOp, Symbol, symbol};
use crate::verdict::Facet;

/// An object's history, ready to be weakened.
#[derive(Debug)]
pub(crate) struct Weakening<'o, 'h> {
    pub(crate) object: &'o Object<'h>,
    /// The entries that write each value.
    pub(crate) writers: Rc<Buckets>,
    timed: Timed,
    marks: Vec<ValueState>,
    /// The round in which each entry was last a member.
    strong: Vec<u32>,
    /// Each problem is built in a new round, which invalidates the marks of earlier ones.
    round: u32,
    /// The values in the problem. They are renumbered from 0, and a value's index here is its *name* in the problem.
    named: Vec<Symbol>,
    /// The named values that some job needs. Only writes of these *wanted* values are added to the problem.
    wanted: Vec<Symbol>,
    /// The timed writes in the window, by what they write.
    window: Vec<(Symbol, usize)>,
    /// The steps spent on this problem.
    work: u64,
    /// An observation to omit: its entry and facet.
    ignored: Option<(usize, Facet)>,
}

/// How a value is used in the problem being built. `round` numbers that problem; a state from an earlier round counts as unset.
#[derive(Debug, Clone, Copy, Default)]
struct ValueState {
    round: u32,
    /// Its name in the problem; none where a chain passes through it.
    name: Option<Symbol>,
    /// Whether some job needs it.
    wanted: bool,
    /// Whether `pass` has already followed the chain of conditional writes through this value.
    followed: bool,
}

impl<'o, 'h> Weakening<'o, 'h> {
    pub(crate) fn new(object: &'o Object<'h>) -> Self {
        let wrote = object.entries.iter().map(|entry| entry.action.wrote());
        let writers = Buckets::of_indexes(object.values.len(), wrote);
        Self {
            object,
            timed: Timed::new(object, &writers),
            writers: Rc::new(writers),
            marks: vec![ValueState::default(); object.values.len()],
            strong: vec![0; object.entries.len()],
            round: 0,
            named: Vec::new(),
            wanted: Vec::new(),
            window: Vec::new(),
            work: 0,
            ignored: None,
        }
    }

    /// Like [`Weakening::problem`], but ignores `facet`, one part of the response of the member `at`.
    pub(crate) fn problem_without(&mut self, members: &[usize], (at, facet): (usize, Facet)) -> Problem {
        self.ignored = Some((at, facet));
        let says_nothing = without(self.object.entries[at], facet).is_none();
        let members = members.iter().copied().filter(|&member| member != at || !says_nothing);
        let problem = self.problem(&members.collect::<Vec<_>>());
        self.ignored = None;
        problem
    }

    /// The problem in which these entries are as recorded, and all others are weakened.
    pub(crate) fn problem(&mut self, members: &[usize]) -> Problem {
        self.work = 0;
        let entries = &self.object.entries;
        let from = members.iter().map(|&at| entries[at].call).min().unwrap_or_default();
        let to = members.iter().filter_map(|&at| entries[at].ret).max().unwrap_or_default();
        let problem = self.within(members, (from, to));
        let is_open = |&value: &Symbol| self.timed.is_open_at(value, from);
        if self.wanted.iter().any(is_open) { self.within(members, (Moment::START, to)) } else { problem }
    }

    /// Builds the problem for `members`, with only the timed writes that overlap `window`. The values that earlier timed
    /// writes can leave become possible initial values.
    fn within(&mut self, members: &[usize], window: (Moment, Moment)) -> Problem {
        self.round += 1;
        self.named.clear();
        self.wanted.clear();
        self.name(ABSENT);
        for &at in members {
            self.strong[at] = self.round;
        }
        self.open(window, members.len() + 1);
        // Name the members' values, and mark those that they need as wanted.
        for &at in members {
            let RegisterOp { need, set } = self.member(at).op;
            match need {
                Need::Is(value) => self.want(value),
                Need::Not(value) => self.name(value),
                Need::Any | Need::Never => {}
            }
            set.into_iter().for_each(|value| self.name(value));
        }
        // Follow the conditions of weakened writes backwards, to find the other values that matter.
        let traced = self.trace(0);
        if !self.want_spare_writes(members) {
            (0..symbol(self.object.values.len())).for_each(|value| self.want(value));
            self.trace(traced);
        }
        // Build the jobs: the members as recorded, and the weakened writes of the wanted values.
        let mut jobs: Vec<Job<RegisterOp>> = members.iter().map(|&at| self.member(at)).collect();
        self.bring(&mut jobs);
        for job in &mut jobs {
            job.op = self.renamed(job.op);
        }
        jobs.sort_by_key(|job| job.call);
        // Timed writes before the window are omitted. The values that they can leave become possible initial values.
        let settled = |&&value: &&Symbol| value != ABSENT && self.timed.is_settled_at(value, window.0);
        let settled = self.wanted.iter().filter(settled).filter_map(|&value| self.marks[value as usize].name);
        let initial = std::iter::once(ABSENT).chain(settled).collect();
        let work = self.work + jobs.len() as u64;
        Problem { jobs, values: self.named.len() + 1, initial, work }
    }

    /// The job of a member, which is not weakened.
    fn member(&self, at: usize) -> Job<RegisterOp> {
        let entry = self.object.entries[at];
        let ignored = self.ignored.filter(|&(member, _)| member == at);
        as_recorded(&ignored.and_then(|(_, facet)| without(entry, facet)).unwrap_or(entry))
    }

    /// Fills `self.window` with the weakened timed writes that overlap `window`. Of equal indeterminate writes that
    /// began before it, at most `plenty` are kept.
    ///
    /// Between two members a minimal order visits no value twice, since the loop could be cut out. So it uses no more equal
    /// writes than there are members. With one more than that, the engine knows that it need not count them.
    fn open(&mut self, window: (Moment, Moment), plenty: usize) {
        self.window.clear();
        let entries = &self.object.entries;
        let mut alike: FxHashMap<RegisterOp, usize> = HashMap::default();
        for at in self.timed.within(self.object, window) {
            self.work += 1;
            let Some(op) = bare(&entries[at]).filter(|_| self.strong[at] != self.round) else { continue };
            if entries[at].ret.is_none() && entries[at].call <= window.0 {
                let count = alike.entry(op).or_default();
                *count += 1;
                if *count > plenty {
                    continue;
                }
            }
            self.window.extend(op.set.map(|value| (value, at)));
        }
        self.window.sort_unstable();
    }

    /// The weakened timed writes of `value` in the window, each as the value and the entry's index.
    fn timed(&self, value: Symbol) -> &[(Symbol, usize)] {
        let from = self.window.partition_point(|&(other, _)| other < value);
        let count = self.window[from..].partition_point(|&(other, _)| other == value);
        &self.window[from..from + count]
    }

    /// Assigns `value` its *name*, the symbol that stands for it in the problem being built, unless it has one.
    fn name(&mut self, value: Symbol) {
        if self.is_named(value) {
            return;
        }
        let mark = if self.is_marked(value) { self.marks[value as usize] } else { ValueState::default() };
        let name = Some(symbol(self.named.len()));
        self.marks[value as usize] = ValueState { round: self.round, name, ..mark };
        self.named.push(value);
    }

    fn want(&mut self, value: Symbol) {
        self.name(value);
        if !std::mem::replace(&mut self.marks[value as usize].wanted, true) {
            self.wanted.push(value);
        }
    }

    fn is_named(&self, value: Symbol) -> bool {
        self.is_marked(value) && self.marks[value as usize].name.is_some()
    }

    /// Whether the problem being built has a symbol for `value`, or a chain passes through it.
    fn is_marked(&self, value: Symbol) -> bool {
        self.marks[value as usize].round == self.round
    }

    fn is_strong(&self, at: usize) -> bool {
        self.strong[at] == self.round
    }

    /// The precondition of a value's only write, if that write is weakened and untimed. `None` if the value has no
    /// write, if its writes are timed, or if a member writes it.
    fn source(&self, value: Symbol) -> Option<Need> {
        match self.writers.of(value) {
            &[at] if value != ABSENT && !self.is_strong(at) => {
                bare(&self.object.entries[at]).map(|op| op.need)
            }
            _ => None,
        }
    }

    /// Marks the values from which weakened writes lead to those in `wanted[next..]`, the values that some job needs. This may
    /// extend `wanted`; returns its final length, the index at which to resume.
    fn trace(&mut self, mut next: usize) -> usize {
        // By index: the list grows.
        while let Some(&value) = self.wanted.get(next) {
            next += 1;
            if self.marks[value as usize].followed {
                continue;
            }
            if let Some(need) = self.source(value) {
                self.pass(need);
            } else {
                let needs = self.timed(value).iter().filter_map(|&(_, at)| bare(&self.object.entries[at]));
                let needs: Vec<Need> = needs.map(|op| op.need).collect();
                self.work += needs.len() as u64;
                for need in needs {
                    if let Need::Is(value) = need {
                        self.want(value);
                    }
                }
            }
        }
        next
    }

    /// Follows the conditions of weakened writes backwards from `need`, and marks the values passed. The first value that is
    /// already marked, or has no single untimed weakened write, is added to `wanted`, the values whose writes become jobs.
    fn pass(&mut self, mut need: Need) {
        while let Need::Is(value) = need {
            self.work += 1;
            let Some(below) = self.source(value) else { return self.want(value) };
            if self.is_marked(value) {
                // It has a name already, or two chains meet.
                return self.want(value);
            }
            self.marks[value as usize] =
                ValueState { round: self.round, name: None, wanted: false, followed: true };
            need = below;
        }
    }

    /// For each opaque member, adds to the problem the value of one untimed blind write that is otherwise unused. Returns false
    /// if there are too few such writes.
    fn want_spare_writes(&mut self, members: &[usize]) -> bool {
        let entries = &self.object.entries;
        let opaque = |at: &&usize| matches!(self.member(**at).op.need, Need::Not(_));
        let mut wanted = members.iter().filter(opaque).count();
        for (at, entry) in entries.iter().enumerate() {
            if wanted == 0 {
                break;
            }
            self.work += 1;
            if let Action::Write { new, .. } = entry.action
                && !is_timed(&self.writers, new)
                && !self.is_strong(at)
                && !self.is_marked(new)
            {
                self.want(new);
                wanted -= 1;
            }
        }
        wanted == 0
    }

    /// Appends to `jobs` the weakened writes of the values that some job needs, with each chain merged into one job.
    fn bring(&self, jobs: &mut Vec<Job<RegisterOp>>) {
        for &value in &self.wanted {
            let Some(mut need) = self.source(value) else {
                let timed = self.timed(value).iter();
                jobs.extend(timed.filter_map(|&(_, at)| in_time(&self.object.entries[at])));
                continue;
            };
            while let Need::Is(under) = need
                && !self.is_named(under)
                && let Some(below) = self.source(under)
            {
                need = below;
            }
            let op = RegisterOp { need, set: Some(value) };
            jobs.push(Job { op, call: Moment::START, ret: END, must: false });
        }
    }

    /// `op` with its values renumbered to the symbols of the problem being built. All irrelevant values share one symbol.
    fn renamed(&self, op: RegisterOp) -> RegisterOp {
        let other = symbol(self.named.len());
        op.renamed(|value| {
            if self.is_named(value) { self.marks[value as usize].name.unwrap_or(other) } else { other }
        })
    }
}

/// The optional job of a weakened write that keeps its interval. `None` if the entry is not a write.
fn in_time(entry: &Entry) -> Option<Job<RegisterOp>> {
    let (call, ret) = (entry.call, entry.ret.unwrap_or(END));
    Some(Job { op: bare(entry)?, call, ret, must: false })
}

/// An index of the timed writes: deletes, and writes of values that have several writers.
#[derive(Debug)]
struct Timed {
    /// The entries of the timed writes that completed, in order of invocation.
    ended: Vec<usize>,
    /// The running maximum of the end times in `ended`.
    last_end: Vec<Moment>,
    /// The entries of the indeterminate timed writes, in order of invocation.
    endless: Vec<usize>,
    /// For each value, the first end of a timed write of it.
    first_end: Vec<Moment>,
    /// For each value, a moment after which it can be the result of timed writes that have all ended.
    settled: Vec<Moment>,
}

/// Whether weakened writes of this value keep their intervals.
fn is_timed(writers: &Buckets, value: Symbol) -> bool {
    value == ABSENT || writers.of(value).len() > 1
}

impl Timed {
    /// Indexes an object's timed writes, in O(n log n).
    fn new(object: &Object<'_>, writers: &Buckets) -> Self {
        let values = object.values.len();
        let mut timed = Self {
            ended: Vec::new(),
            last_end: Vec::new(),
            endless: Vec::new(),
            first_end: vec![END; values],
            settled: vec![END; values],
        };
        timed.settled[ABSENT as usize] = Moment::START;
        let mut last_end = Moment::START;
        for (at, entry) in object.entries.iter().enumerate() {
            let Some(value) = entry.action.wrote().filter(|&value| is_timed(writers, value)) else {
                continue;
            };
            let Some(ret) = entry.ret else {
                timed.endless.push(at);
                continue;
            };
            last_end = ret.max(last_end);
            timed.ended.push(at);
            timed.last_end.push(last_end);
            let first_end = &mut timed.first_end[value as usize];
            *first_end = ret.min(*first_end);
        }
        timed.settle(object);
        timed
    }

    /// Computes `settled`. For each value, finds the sequence of timed writes that can store it earliest (Dijkstra
    /// 1959, with moments as distances), and records when the last of those writes ends.
    fn settle(&mut self, object: &Object<'_>) {
        let needs = |&at: &usize| bare(&object.entries[at]).map(|op| op.need);
        let of_need = |at: &usize| match needs(at) {
            Some(Need::Is(value)) => Some(value),
            _ => None,
        };
        let heirs = Buckets::of_indexes(self.settled.len(), self.ended.iter().map(of_need));
        let mut reached = vec![false; self.settled.len()];
        let mut next = BinaryHeap::from([Reverse((Moment::START, Moment::START, ABSENT))]);
        for at in self.ended.iter().filter(|at| needs(at) == Some(Need::Any)) {
            let Entry { call, ret: Some(ret), action, .. } = object.entries[*at] else { continue };
            next.extend(action.wrote().map(|value| Reverse((call, ret, value))));
        }
        while let Some(Reverse((moment, over, value))) = next.pop() {
            if std::mem::replace(&mut reached[value as usize], true) {
                continue;
            }
            self.settled[value as usize] = over;
            for &index in heirs.of(value) {
                let Entry { call, ret: Some(ret), action, .. } = object.entries[self.ended[index]] else {
                    continue;
                };
                if moment <= ret {
                    let then = (moment.max(call), over.max(ret));
                    next.extend(action.wrote().map(|value| Reverse((then.0, then.1, value))));
                }
            }
        }
    }

    /// The entries of the timed writes that are open at some moment from `from` to `to`, in order of invocation; indeterminate
    /// ones come last.
    fn within<'t>(
        &'t self,
        object: &'t Object<'_>,
        (from, to): (Moment, Moment),
    ) -> impl Iterator<Item = usize> + 't {
        let begun = |list: &[usize]| list.partition_point(|&at| object.entries[at].call <= to);
        let end = begun(&self.ended);
        let start = self.last_end[..end].partition_point(|&last_end| last_end < from);
        let is_open = move |&&at: &&usize| object.entries[at].ret.is_some_and(|ret| ret >= from);
        let ended = self.ended[start..end].iter().filter(is_open);
        ended.chain(&self.endless[..begun(&self.endless)]).copied()
    }

    /// Whether timed writes that all ended before `moment` can have left `value` in the register.
    fn is_settled_at(&self, value: Symbol, moment: Moment) -> bool {
        self.settled[value as usize] < moment
    }

    /// Whether a write of the value ended before this moment, although the value is not settled by then.
    fn is_open_at(&self, value: Symbol, moment: Moment) -> bool {
        self.first_end[value as usize] < moment && !self.is_settled_at(value, moment)
    }
}
