//! Checks a set's linearizability without a search, by ordering its reads and the first appearances of its elements.
//!
//! A *job* is an operation with the interval in which it may take effect. To *place* a read is to give it its position in the
//! order.
//!
//! An element that is never removed appears after every read that lacks it and before every read that shows it. These
//! precedences form a graph, and an order exists exactly if the graph has no cycle and no path leads from an invocation to a
//! response that came before it. For example, the reads {1} and {2} form a cycle: each element must appear before the other.
//!
//! A topological sort by earliest moment decides both conditions, in time linear in the reads' sizes apart from the heap.
//! Removed elements are left to [`super::removals`].

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::anomaly::NONLINEARIZABLE;
use crate::collections::ids::IdVec;
use crate::history::Moment;
use crate::linearizability::general::{END, Job};
use crate::linearizability::modelled::{Fault, Unexplained};
use crate::specification::register::Symbol;
use crate::specification::set::{Elements, SetOp};

const NO_ORDER: &str = "No order of the adds explains what was read";

/// What the adds and reads say of one element.
#[derive(Debug, Clone, Default)]
struct Element {
    /// The add that was invoked first.
    first: Option<usize>,
    /// The acknowledged add that returned first.
    acknowledged: Option<usize>,
    is_removed: bool,
    /// The number of reads that need not precede the element's appearance: those that show it, and the unplaced ones
    /// that leave its presence unknown. The element can appear once only these reads are unplaced.
    spared: usize,
    /// The earliest moment at which the element can appear. Set once every read that lacks it is placed.
    appears: Option<Moment>,
    /// The read that delays the element until `appears`, if that is later than the invocation of its first add.
    cause: Option<usize>,
    /// The reads that show the element and cannot be placed until it appears.
    waiting: Vec<usize>,
}

/// A read that must be placed.
struct Read<'j> {
    job: usize,
    shown: &'j Elements,
    open: &'j Elements,
    /// The shown elements that `advance` has yet to process. The read waits for the last in this list to appear.
    awaited: Vec<Symbol>,
    earliest: Moment,
    /// The element that delays the read until `earliest`, if any.
    cause: Option<Symbol>,
    is_placed: bool,
}

pub(super) struct Precedence<'j> {
    jobs: &'j [Job<SetOp>],
    elements: IdVec<Symbol, Element>,
    reads: Vec<Read<'j>>,
    /// The unplaced reads whose elements have all appeared, the earliest first.
    ready: BinaryHeap<Reverse<(Moment, usize)>>,
}

impl<'j> Precedence<'j> {
    pub(super) fn of(jobs: &'j [Job<SetOp>]) -> Self {
        let mut elements = IdVec::<Symbol, Element>::default();
        let mut reads = Vec::new();
        for (at, job) in jobs.iter().enumerate() {
            match &job.op {
                SetOp::Add(element) | SetOp::AddLike(element) => {
                    let element = elements.reach(*element);
                    if element.first.is_none_or(|first| job.call < jobs[first].call) {
                        element.first = Some(at);
                    }
                    if job.must && element.acknowledged.is_none_or(|first| job.ret < jobs[first].ret) {
                        element.acknowledged = Some(at);
                    }
                }
                SetOp::Remove(element) => elements.reach(*element).is_removed = true,
                SetOp::Read { shown, open } if job.must => {
                    let awaited: Vec<Symbol> = shown.iter().collect();
                    for &element in &awaited {
                        elements.reach(element).spared += 1;
                    }
                    open.iter().for_each(|element| elements.reach(element).spared += 1);
                    let earliest = job.call;
                    reads.push(Read {
                        job: at,
                        shown,
                        open,
                        awaited,
                        earliest,
                        cause: None,
                        is_placed: false,
                    });
                }
                SetOp::Read { .. } | SetOp::Never => {}
            }
        }
        Self { jobs, elements, reads, ready: BinaryHeap::new() }
    }

    /// Whether a read shows an element that is never added, or whose first add was invoked only after the read returned.
    pub(super) fn has_phantom(&self) -> bool {
        self.reads.iter().any(|read| {
            let is_late = |add: usize| self.jobs[add].call > self.jobs[read.job].ret;
            read.awaited.iter().any(|&element| self.elements[element].first.is_none_or(is_late))
        })
    }

    /// Runs the topological sort. Returns a violation with the jobs of a cycle, or of a path that contradicts real time; `None`
    /// if there is neither.
    pub(super) fn violation(mut self) -> Option<Unexplained> {
        // `due[n]` lists the elements that can appear once only n reads are unplaced.
        let mut due: Vec<Vec<Symbol>> = vec![Vec::new(); self.reads.len() + 1];
        for (symbol, element) in (0..).zip(self.elements.iter_mut()) {
            if element.is_removed {
                element.appears = Some(Moment::START);
            } else {
                due[element.spared].push(symbol);
            }
        }
        (0..self.reads.len()).for_each(|read| self.advance(read));
        let mut last = None;
        // Each round lets the due elements appear, and then places the earliest ready read.
        for left in (0..=self.reads.len()).rev() {
            for symbol in std::mem::take(&mut due[left]) {
                let element = &self.elements[symbol];
                if element.appears.is_none() && element.spared == left && !self.appear(symbol, last) {
                    return Some(self.missed(symbol, self.path(Some(symbol))));
                }
            }
            let Some(Reverse((earliest, read))) = self.ready.pop() else { break };
            if earliest > self.jobs[self.reads[read].job].ret {
                return Some(self.too_early(read));
            }
            (last, self.reads[read].is_placed) = (Some(read), true);
            for symbol in self.reads[read].open.iter() {
                let element = &mut self.elements[symbol];
                element.spared -= 1;
                due[element.spared].push(symbol);
            }
        }
        self.cycle()
    }

    /// Sets the moment at which the element `symbol` appears: the later of its first add's invocation and the earliest moment
    /// of the read of index `after`. Advances the reads that wait for it. Returns false if an add of the element was
    /// acknowledged before that moment, which is a violation.
    fn appear(&mut self, symbol: Symbol, after: Option<usize>) -> bool {
        let element = &mut self.elements[symbol];
        let call = element.first.map_or(END, |add| self.jobs[add].call);
        element.cause = after.filter(|&read| self.reads[read].earliest > call);
        let moment = element.cause.map_or(call, |read| self.reads[read].earliest);
        element.appears = Some(moment);
        let is_in_time = element.acknowledged.is_none_or(|add| moment <= self.jobs[add].ret);
        std::mem::take(&mut element.waiting).into_iter().for_each(|read| self.advance(read));
        is_in_time
    }

    /// Delays the read of index `at` past the shown elements that have appeared. Then makes it wait for the next one that has
    /// not, or adds it to `self.ready` if all have.
    fn advance(&mut self, at: usize) {
        let read = &mut self.reads[at];
        while let Some(&symbol) = read.awaited.last() {
            let element = &mut self.elements[symbol];
            let Some(moment) = element.appears else {
                element.waiting.push(at);
                return;
            };
            if moment > read.earliest {
                (read.earliest, read.cause) = (moment, Some(symbol));
            }
            read.awaited.pop();
        }
        self.ready.push(Reverse((read.earliest, at)));
    }

    /// The chain of jobs that delays an element's appearance: reads, the nearest first, and then the add at which the
    /// chain begins, if any.
    fn path(&self, mut symbol: Option<Symbol>) -> Vec<usize> {
        let mut jobs = Vec::new();
        while let Some(element) = symbol.map(|symbol| &self.elements[symbol]) {
            let read = element.cause.map(|read| &self.reads[read]);
            jobs.extend(read.map(|read| read.job).or(element.first));
            symbol = read.and_then(|read| read.cause);
        }
        jobs
    }

    /// The violation in which an element cannot have appeared by the time its add was acknowledged. `others` must begin
    /// with a read that lacks the element; that read is blamed.
    fn missed(&self, symbol: Symbol, mut others: Vec<usize>) -> Unexplained {
        let element = &self.elements[symbol];
        let add = element.acknowledged.expect("only an acknowledged add can be late");
        let job = others.remove(0);
        others.insert(0, add);
        Unexplained::blaming(job, others, NONLINEARIZABLE, NO_ORDER)
    }

    /// The violation in which `self.reads[read]` shows an element that cannot have appeared before that read returned.
    fn too_early(&self, read: usize) -> Unexplained {
        let Read { job, cause, .. } = self.reads[read];
        let others = self.path(cause);
        let denied = if let [lacking] = others[..] { lacking } else { job };
        let fault = Fault { kind: NONLINEARIZABLE, why: NO_ORDER, denied };
        Unexplained { job, others, fault: Some(fault) }
    }

    /// After the sort, finds a cycle of unplaced reads, in which each shows an element that the next one lacks. If it
    /// meets a read that misses an acknowledged add on the way, it reports that instead. `None` if all reads are
    /// placed.
    fn cycle(&self) -> Option<Unexplained> {
        let left = || self.reads.iter().filter(|read| !read.is_placed);
        let (mut read, mut jobs) = (left().next()?, Vec::new());
        while !jobs.contains(&read.job) {
            jobs.push(read.job);
            let &symbol = read.awaited.last()?;
            read = left().find(|other| !other.shown.has(symbol) && !other.open.has(symbol))?;
            let add = self.elements[symbol].acknowledged;
            if add.is_some_and(|add| self.jobs[add].ret < self.jobs[read.job].call) {
                return Some(self.missed(symbol, vec![read.job]));
            }
        }
        let others = jobs.into_iter().skip_while(|&job| job != read.job).skip(1).collect();
        let why = "Reads disagree on the order of the adds: each shows an element that another lacks";
        Some(Unexplained::blaming(read.job, others, NONLINEARIZABLE, why))
    }
}
