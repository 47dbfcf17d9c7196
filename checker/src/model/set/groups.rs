//! Counts interchangeable elements of a set instead of tracking each, to shorten the search for a linearization.
//!
//! A *job* is an operation with the interval in which it may take effect.
//!
//! A *group* is the elements that are added once, never removed, and shown by the same reads. Swapping two of them in a
//! valid run gives a valid run, so only the number added matters, and a read needs all of a group or none.
//!
//! If a read shows one group but not another, the first must be complete before the second begins, and other states are
//! pruned. For example, the reads {1, 2} and {1, 2, 3} make the groups {1, 2} and {3}, and 3 is added only after both
//! others.

use std::collections::HashMap;

use crate::collections::index_sort::IndexSort;
use crate::linearizability::general::Job;
use crate::specification::Model;
use crate::specification::register::Symbol;
use crate::specification::set::{Elements, Set, SetOp};

/// Partitions into groups the elements for which `once` is true, which must mean added once and never removed. Replaces each of
/// their adds in `jobs` by a `SetOp::AddLike` of its group's first element.
pub(super) fn form(jobs: &mut [Job<SetOp>], once: impl Fn(Symbol) -> bool) {
    // Partition refinement: each read splits the groups.
    let mut group_of: HashMap<Symbol, usize> = HashMap::new();
    for job in jobs.iter() {
        if let SetOp::Add(element) = job.op
            && once(element)
        {
            group_of.insert(element, 0);
        }
    }
    let mut groups = 1;
    for job in jobs.iter().filter(|job| job.must) {
        let SetOp::Read { shown, .. } = &job.op else { continue };
        let mut split: HashMap<usize, usize> = HashMap::new();
        for element in shown.iter() {
            let Some(group) = group_of.get_mut(&element) else { continue };
            *group = *split.entry(*group).or_insert_with(|| {
                groups += 1;
                groups - 1
            });
        }
    }
    let mut firsts: HashMap<usize, Symbol> = HashMap::new();
    for job in jobs {
        if let SetOp::Add(element) = job.op
            && let Some(&group) = group_of.get(&element)
        {
            job.op = SetOp::AddLike(*firsts.entry(group).or_insert(element));
        }
    }
}

/// The set model for the search. Its state holds, for each group, only how many of its elements were added, and all other
/// elements individually.
pub(super) struct Grouped {
    /// The index of each group, by its first element.
    indices: HashMap<Symbol, usize>,
    /// The first element of each group, and how many there are.
    groups: Vec<(Symbol, u32)>,
    /// For each group, the last group that must be complete before it begins.
    before: Vec<Option<usize>>,
    /// The elements that reads show and that no operation adds or removes individually. A read checks them only through
    /// the counts of the groups.
    grouped: Elements,
}

impl Grouped {
    pub(super) fn new(jobs: &[Job<SetOp>]) -> Self {
        let (mut indices, mut groups) = (HashMap::new(), Vec::<(Symbol, u32)>::new());
        let mut singles = Elements::default();
        for job in jobs.iter().filter(|job| job.must || job.call <= job.ret) {
            match job.op {
                SetOp::AddLike(first) => {
                    let index = *indices.entry(first).or_insert(groups.len());
                    if index == groups.len() {
                        groups.push((first, 0));
                    }
                    groups[index].1 += 1;
                }
                SetOp::Add(element) | SetOp::Remove(element) => {
                    singles.insert(element);
                }
                SetOp::Read { .. } | SetOp::Never => {}
            }
        }
        let reads: Vec<&Elements> = jobs
            .iter()
            .filter_map(|job| match &job.op {
                SetOp::Read { shown, .. } if job.must => Some(shown),
                _ => None,
            })
            .collect();
        let mut grouped = Elements::default();
        let mut shown_by = vec![0_usize; groups.len()];
        for element in reads.iter().flat_map(|shown| shown.without([&singles])) {
            grouped.insert(element);
            indices.get(&element).into_iter().for_each(|&index| shown_by[index] += 1);
        }
        // No two reads each show a group that the other lacks (`precedence`), so the number of reads orders the groups.
        let mut order: Vec<usize> = (0..groups.len()).collect();
        order.index_sort_by_key(|&index| shown_by[index]);
        let mut before = vec![None; groups.len()];
        order.windows(2).for_each(|pair| before[pair[0]] = Some(pair[1]));
        Self { indices, groups, before, grouped }
    }
}

impl Model for Grouped {
    /// The ungrouped elements, and the count of each group.
    type State = (Elements, Vec<u32>);
    type Op = SetOp;

    fn initial(&self) -> (Elements, Vec<u32>) {
        (Elements::default(), vec![0; self.groups.len()])
    }

    fn step(&self, state: &Self::State, op: &SetOp) -> impl Iterator<Item = Self::State> {
        let (singles, counts) = state;
        let next = match op {
            SetOp::AddLike(first) => self.indices.get(first).and_then(|&index| {
                let complete = |&earlier: &usize| counts[earlier] == self.groups[earlier].1;
                self.before[index].iter().all(complete).then(|| {
                    let mut counts = counts.clone();
                    counts[index] += 1;
                    (singles.clone(), counts)
                })
            }),
            SetOp::Read { shown, open } => {
                let fits = |(&(first, all), &count): (&(Symbol, u32), &u32)| {
                    count == if shown.has(first) { all } else { 0 }
                };
                let same = singles.is_but_for(&[open, &self.grouped], shown)
                    && self.groups.iter().zip(counts).all(fits);
                same.then(|| state.clone())
            }
            op => Set.step(singles, op).next().map(|next| (next, counts.clone())),
        };
        next.into_iter()
    }

    fn is_read(&self, op: &SetOp) -> bool {
        Set.is_read(op)
    }

    fn bytes(&self, (singles, counts): &Self::State) -> usize {
        size_of::<Self::State>() + singles.bytes_owned() + counts.capacity() * size_of::<u32>()
    }
}
