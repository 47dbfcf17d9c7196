//! Checks a queue's linearizability without a search: computes when each element was in the queue, and when the queue can have
//! been empty.
//!
//! A *job* is an operation with the interval in which it may take effect. Jobs are identified by their indexes.
//!
//! **Taken too often.** For each element, the nth dequeue to return needs n enqueues that were invoked by then. That is
//! all a dequeue needs, since enqueues can take effect as early as possible and dequeues as late as possible.
//!
//! **Never empty.** An element that is enqueued once *stays* from the return of its enqueue to the call of its dequeue. It
//! need not be in the queue at any other moment: if the two overlap, it enters and leaves at once. All elements can have
//! their shortest stays together, so the queue can be empty exactly when none stays.
//!
//! ```text
//! enqueue 1         |--|
//! dequeue → 1                  |--|
//! 1 stays              |-------|
//! enqueue 2                |--|
//! dequeue → 2                       |--|
//! 2 stays                     |-----|
//! dequeue → null  |-------|               possible?  yes, before 1 stays
//! dequeue → null             |----|       possible?  no: always one of the two is inside
//! ```
//!
//! Each indeterminate dequeue may have removed one element that no dequeue returned. So the queue can be empty at a
//! moment only if, by then, at least as many indeterminate dequeues were invoked as such elements were enqueued. If
//! that holds whenever the queue was found empty, one assignment of dequeues to elements serves all those moments,
//! since an earlier moment needs a subset of what a later one needs.
//!
//! This is exact if no element is enqueued twice, or the queue was never found empty. Otherwise it is sound but incomplete,
//! and the search gets the repeated elements and those that stay while the queue may have been found empty.
//!
//! **Overtaken.** A FIFO queue adds one rule: no element overtakes another. For example, in the sequence enqueue 1,
//! enqueue 2, dequeue 2, dequeue 1, element 2 overtakes 1.
//!
//! An element overtakes if its enqueue was invoked while another element stayed in the queue, and its dequeue returned
//! before that stay ended. Indeterminate dequeues may have removed elements that nobody returned, one each, oldest first.
//!
//! For unique elements, these are the only possible violations (Henzinger, Sezgin and Vafeiadis, "Aspect-oriented
//! linearizability proofs", 2013; Bouajjani, Emmi, Enea and Hamza, "On reducing linearizability to state reachability",
//! 2015). Real time orders enqueues and dequeues as two interval orders, and their union has a cycle only if it has a
//! cycle of two elements.

mod repeats;

use crate::anomaly;
use crate::collections::index_sort::IndexSort;
use crate::history::Moment;
use crate::linearizability::general::{self, END};
use crate::linearizability::modelled::{Fault, Unexplained};
use crate::specification::register::Symbol;
use crate::specification::unordered_queue::UnorderedQueueOp;

type Job = general::Job<UnorderedQueueOp>;

/// The number of elements that an indeterminate drain may have taken: in effect, all.
const ALL: i64 = 1 << 32;

/// An enqueue or a dequeue of one element.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Mark {
    element: Symbol,
    /// The call of an enqueue, the return of a dequeue.
    at: Moment,
    job: usize,
}

/// The open interval in which an element is definitely in the queue.
#[derive(Debug, Clone, Copy)]
struct Stay {
    from: Moment,
    /// [`END`] if no dequeue returned it.
    to: Moment,
    /// The job that enqueued the element.
    put: usize,
    /// The job that dequeued the element, if any.
    taken: Option<usize>,
}

/// A queue's jobs, indexed by element, from which it is computed when each element was in the queue.
pub(crate) struct Occupancy<'j> {
    jobs: &'j [Job],
    /// All enqueues, required or optional.
    puts: Vec<Mark>,
    /// The required dequeues.
    takes: Vec<Mark>,
    /// For each element, whether a weakened dequeue may take it at any moment.
    is_free: Vec<bool>,
    /// The required jobs that found the queue empty, sorted by end time.
    found_empty: Vec<usize>,
    /// Indeterminate dequeues and drains: the call, and how many elements each may take.
    takers: Vec<(Moment, i64)>,
}

impl<'j> Occupancy<'j> {
    pub(crate) fn of(jobs: &'j [Job]) -> Self {
        let (puts, takes, is_free) = (Vec::new(), Vec::new(), Vec::new());
        let mut known = Self { jobs, puts, takes, is_free, found_empty: Vec::new(), takers: Vec::new() };
        for (job, Job { op, call, ret, must }) in jobs.iter().enumerate() {
            match op {
                UnorderedQueueOp::Enqueue(element) => {
                    known.puts.push(Mark { element: *element, at: *call, job });
                }
                UnorderedQueueOp::Take { taken, emptied } if *must => {
                    known.takes.extend(taken.iter().map(|&element| Mark { element, at: *ret, job }));
                    known.found_empty.extend(emptied.then_some(job));
                }
                UnorderedQueueOp::Take { taken, .. } => {
                    for &element in taken.iter() {
                        let element = element as usize;
                        known.is_free.resize(known.is_free.len().max(element + 1), false);
                        known.is_free[element] = true;
                    }
                }
                UnorderedQueueOp::TakeAny { several } => {
                    known.takers.push((*call, if *several { ALL } else { 1 }));
                }
            }
        }
        known.puts.sort_unstable();
        known.takes.sort_unstable();
        known.takers.sort_unstable();
        known.found_empty.index_sort_by_key(|&job| jobs[job].ret);
        known
    }

    /// For each element, its enqueues in order of invocation and its dequeues in order of response.
    fn elements(&self) -> impl Iterator<Item = (&[Mark], &[Mark])> {
        let (mut puts, mut takes) = (self.puts.as_slice(), self.takes.as_slice());
        std::iter::from_fn(move || {
            let firsts = puts.first().into_iter().chain(takes.first());
            let element = firsts.map(|mark| mark.element).min()?;
            Some((own(&mut puts, element), own(&mut takes, element)))
        })
    }

    /// The first dequeue to return an element more often than it can have been enqueued by then.
    pub(crate) fn taken_too_often(&self) -> Option<Unexplained> {
        let too_much = |(puts, takes): (&'_ [Mark], &'_ [Mark])| {
            let is_explained = |nth: usize| puts.get(nth).is_some_and(|put| put.at <= takes[nth].at);
            let nth = (0..takes.len()).find(|&nth| !is_explained(nth))?;
            let late = puts.iter().filter(|put| put.at > takes[nth].at);
            let mut others: Vec<usize> = takes[..nth].iter().chain(late).map(|mark| mark.job).collect();
            others.sort_unstable();
            others.dedup();
            others.retain(|&job| job != takes[nth].job);
            Some((takes[nth], nth, others))
        };
        let (take, nth, others) = self.elements().filter_map(too_much).min_by_key(|(take, ..)| take.at)?;
        let why = "An element was dequeued more often than it had been enqueued";
        // Provenance diagnoses an element that was never enqueued.
        let fault = (nth > 0).then_some(Fault { kind: anomaly::DOUBLE_DEQUEUE, why, denied: take.job });
        Some(Unexplained { job: take.job, others, fault })
    }

    /// The non-empty stays of the elements that are enqueued once, in order of their start. An element that no required dequeue
    /// returned stays forever, unless its enqueue is optional or an optional dequeue names it.
    fn stays(&self) -> Vec<Stay> {
        let stay = |(puts, takes): (&[Mark], &[Mark])| {
            let &[Mark { element, job: put, .. }] = puts else { return None };
            let Job { ret, must, .. } = self.jobs[put];
            match takes.first() {
                Some(take) => {
                    let Job { call, ret: taken_by, .. } = self.jobs[take.job];
                    Some(Stay { from: ret.min(taken_by), to: call, put, taken: Some(take.job) })
                }
                None if !must || self.is_free.get(element as usize) == Some(&true) => None,
                None => Some(Stay { from: ret, to: END, put, taken: None }),
            }
        };
        let mut stays: Vec<Stay> =
            self.elements().filter_map(stay).filter(|stay| stay.from < stay.to).collect();
        stays.sort_unstable_by_key(|stay| (stay.from, stay.put));
        stays
    }

    /// The first job to return that found the queue empty when it cannot have been, with the jobs that prove it. The anomaly is
    /// `false-empty`, or `lost-enqueue` if the proof has only elements that were never dequeued.
    pub(crate) fn never_empty(&self) -> Option<Unexplained> {
        if self.found_empty.is_empty() {
            return None;
        }
        let stays = self.stays();
        let gaps = self.gaps(&stays);
        self.found_empty.iter().find(|&&job| !self.meets(job, &gaps)).map(|&job| self.filled(job, &stays))
    }

    /// Whether the job of index `job` overlaps one of `gaps`, the sorted closed intervals in which the queue can have been
    /// empty.
    fn meets(&self, job: usize, gaps: &[(Moment, Moment)]) -> bool {
        let Job { call, ret, .. } = self.jobs[job];
        let next = gaps.partition_point(|&(_, last)| last < call);
        gaps.get(next).is_some_and(|&(first, _)| first <= ret)
    }

    /// The *gaps*: the closed intervals in which the queue can have been empty, in order of time.
    fn gaps(&self, stays: &[Stay]) -> Vec<(Moment, Moment)> {
        // Sweep over time with two counts. `inside` counts the staying elements that are dequeued later. `left` counts
        // the elements that are never returned, minus the number that indeterminate dequeues may have taken. A change
        // is a moment and the amounts that it adds to these two counts.
        let mut changes: Vec<(Moment, i64, i64)> = Vec::with_capacity(2 * stays.len() + self.takers.len());
        for stay in stays {
            match stay.taken {
                Some(_) => changes.extend([(stay.from.next(), 1, 0), (stay.to, -1, 0)]),
                None => changes.push((stay.from.next(), 0, 1)),
            }
        }
        changes.extend(self.takers.iter().map(|&(call, most)| (call, 0, -most)));
        changes.sort_unstable();
        let (mut gaps, mut inside, mut left) = (Vec::new(), 0, 0);
        let mut since = Some(Moment::START);
        for now in changes.chunk_by(|one, next| one.0 == next.0) {
            let moment = now[0].0;
            inside += now.iter().map(|change| change.1).sum::<i64>();
            left += now.iter().map(|change| change.2).sum::<i64>();
            let can_be_empty = inside == 0 && left <= 0;
            match since {
                Some(first) if !can_be_empty => {
                    gaps.extend((first < moment).then(|| (first, moment.previous())));
                    since = None;
                }
                None if can_be_empty => since = Some(moment),
                _ => {}
            }
        }
        gaps.extend(since.map(|first| (first, END)));
        gaps
    }

    /// Builds the violation for `job`, which found the queue empty although `stays` rule that out; panics if they do not. Uses
    /// elements that were dequeued later if they suffice, else elements that were never dequeued, else both. The anomaly is
    /// `lost-enqueue` in the second case, and otherwise `false-empty`.
    fn filled(&self, job: usize, stays: &[Stay]) -> Unexplained {
        let (taken, left): (Vec<&Stay>, Vec<&Stay>) = stays.iter().partition(|stay| stay.taken.is_some());
        let (later, never) = (taken.as_slice(), left.as_slice());
        let ways = [(later, &[][..]), (&[], never), (later, never)];
        let proof = ways.into_iter().find_map(|(taken, left)| self.cover(&self.jobs[job], taken, left));
        let (mut others, lost) = proof.expect("what is refuted by all that stay has a proof among them");
        let fault = match (others.is_empty(), lost) {
            (false, _) => {
                let why = "The queue was reported empty although it held an element throughout";
                Fault { kind: anomaly::FALSE_EMPTY, why, denied: job }
            }
            (true, [.., last]) if lost.len() > 1 => {
                let why = "An element is lost: more were enqueued than indeterminate dequeues can have removed \
                     before the queue was found empty";
                Fault { kind: anomaly::LOST_ENQUEUE, why, denied: last.put }
            }
            (true, _) => {
                let why = "An element is lost: it was enqueued and never dequeued, and then the queue was found \
                     empty";
                Fault { kind: anomaly::LOST_ENQUEUE, why, denied: lost[0].put }
            }
        };
        others.extend(lost.iter().map(|stay| stay.put));
        others.sort_unstable();
        others.dedup();
        Unexplained { job, others, fault: Some(fault) }
    }

    /// Proves that some element was in the queue at every moment of `look`, a job that found the queue empty. `taken`
    /// are the stays of elements that are dequeued later, and `left` those of elements that are never dequeued.
    ///
    /// At each moment, the proof uses the staying element of `taken` that is dequeued last. If there is none, it uses
    /// one more element of `left` than indeterminate dequeues can have removed. Returns the enqueues and dequeues of
    /// the elements used from `taken`, and the stays used from `left`. Returns `None` if some moment is not covered.
    fn cover<'s>(
        &self,
        look: &Job,
        taken: &[&Stay],
        left: &'s [&'s Stay],
    ) -> Option<(Vec<usize>, &'s [&'s Stay])> {
        let mut taken = taken.iter().peekable();
        let (mut now, mut longest, mut jobs, mut lost) = (look.call, None::<&Stay>, Vec::new(), 0);
        while now <= look.ret {
            while let Some(stay) = taken.next_if(|stay| stay.from < now) {
                longest = longest.filter(|longest| longest.to >= stay.to).or(Some(stay));
            }
            if let Some(stay) = longest.filter(|stay| stay.to > now) {
                jobs.extend([Some(stay.put), stay.taken].into_iter().flatten());
                now = stay.to;
                continue;
            }
            let called = self.takers.partition_point(|&(call, _)| call <= now);
            let most: i64 = self.takers[..called].iter().map(|&(_, most)| most).sum();
            lost = usize::try_from(most).unwrap_or(usize::MAX).saturating_add(1);
            left.get(lost - 1).filter(|stay| stay.from < now)?;
            now = self.takers.get(called).map_or(END, |&(call, _)| call);
        }
        Some((jobs, &left[..lost]))
    }

    /// The jobs that still need a search when the rules found no violation, with drains split into dequeues. They are those on
    /// repeated elements and on elements that stay while the queue may have been found empty, plus indeterminate dequeues and
    /// those that found it empty. Empty if no element is enqueued twice or the queue was never found empty.
    pub(crate) fn undecided(&self) -> Vec<Job> {
        let is_repeated = |puts: &[Mark]| puts.len() > 1;
        if self.found_empty.is_empty() || !self.elements().any(|(puts, _)| is_repeated(puts)) {
            return Vec::new();
        }
        let looks = || self.found_empty.iter().map(|&job| &self.jobs[job]);
        let first = looks().map(|job| job.call).min().unwrap_or_default();
        let last = looks().map(|job| job.ret).max().unwrap_or_default();
        // Collect in `open` the elements that the search must order: the repeated ones, and those that stay while the
        // queue may have been found empty. `kept` counts their enqueues.
        let mut open: Vec<Symbol> = Vec::new();
        let mut kept = 0;
        for (puts, takes) in self.elements() {
            let needed = !takes.is_empty() || puts.iter().any(|put| self.jobs[put.job].must);
            if is_repeated(puts) && needed {
                open.push(puts[0].element);
                kept += puts.len();
            }
        }
        for stay in self.stays().iter().filter(|stay| stay.from < last && stay.to > first) {
            if let UnorderedQueueOp::Enqueue(element) = self.jobs[stay.put].op {
                open.push(element);
                kept += 1;
            }
        }
        open.sort_unstable();
        let is_open = |op: &UnorderedQueueOp| match op {
            UnorderedQueueOp::Enqueue(element) => open.binary_search(element).is_ok(),
            UnorderedQueueOp::Take { taken, emptied } => {
                *emptied || taken.iter().any(|element| open.binary_search(element).is_ok())
            }
            UnorderedQueueOp::TakeAny { .. } => true,
        };
        let single = |job: &Job| -> Vec<Job> {
            let ops = match job.op {
                // An indeterminate drain can have taken at most `kept` elements.
                UnorderedQueueOp::TakeAny { several: true } => {
                    vec![UnorderedQueueOp::TakeAny { several: false }; kept]
                }
                _ => job.op.dequeues(),
            };
            ops.into_iter().filter(&is_open).map(|op| Job { op, ..job.clone() }).collect()
        };
        self.jobs.iter().flat_map(single).collect()
    }
}

/// Removes the marks of `element` from the front of the sorted `marks`, and returns them.
fn own<'m>(marks: &mut &'m [Mark], element: Symbol) -> &'m [Mark] {
    let count = marks.iter().take_while(|mark| mark.element == element).count();
    let (own, rest) = marks.split_at(count);
    *marks = rest;
    own
}

impl Occupancy<'_> {
    /// The first dequeue to return an element that overtook another, with the jobs that prove it. The anomaly is
    /// `out-of-order-dequeue` if the other element is dequeued later, and `lost-enqueue` if it never is.
    pub(crate) fn overtaken(&self) -> Option<Unexplained> {
        let (mut taken, left): (Vec<Stay>, Vec<Stay>) =
            self.stays().into_iter().partition(|stay| stay.taken.is_some());
        // Keeps the stays that end later than all before them.
        taken.dedup_by(|next, before| next.to <= before.to);
        // An element overtakes if it passes one that is dequeued later (`passed`), or if it passes more elements that
        // are never dequeued than indeterminate dequeues can have `removed`.
        let overtakes = self.elements().filter_map(|(puts, takes)| {
            let (&[put], &[take]) = (puts, takes) else { return None };
            let before = |stays: &[Stay]| stays.partition_point(|stay| stay.from < put.at);
            let passed = taken[..before(&taken)].last().filter(|stay| stay.to > take.at);
            let removed = self.takers.partition_point(|&(call, _)| call <= take.at);
            (passed.is_some() || before(&left) > removed).then_some((put, take, passed, removed))
        });
        let (put, take, passed, removed) = overtakes.min_by_key(|(_, take, ..)| take.at)?;
        let mut others = vec![put.job];
        let fault = if let Some(&Stay { put, taken: Some(late), .. }) = passed {
            others.extend([put, late]);
            // Many elements may overtake one delayed element, which should be a single finding. So blame the late
            // dequeue, unless the overtaking element also passed another one.
            let is_hasty = taken
                .iter()
                .any(|stay| stay.put != put && stay.from < self.jobs[others[0]].call && stay.to > take.at);
            let why = "An element was dequeued before one that had been enqueued earlier";
            Fault { kind: anomaly::OUT_OF_ORDER_DEQUEUE, why, denied: if is_hasty { take.job } else { late } }
        } else {
            others.extend(left[..=removed].iter().map(|stay| stay.put));
            let why = if removed == 0 {
                "An element was skipped: it was never dequeued, although a later one was"
            } else {
                "An element was skipped: more were never dequeued than indeterminate dequeues can have removed \
                 before a later one was"
            };
            Fault { kind: anomaly::LOST_ENQUEUE, why, denied: left[removed].put }
        };
        Some(Unexplained { job: take.job, others, fault: Some(fault) })
    }
}
