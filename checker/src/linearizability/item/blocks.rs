//! Step 2 of the item algorithm (linearizability of a register with unique values): blocks, the groups of jobs that are
//! contiguous in every legal order.
//!
//! A *job* is an operation with the interval in which it must (*mandatory*) or may (*optional*) take effect. A *blind* write
//! does not depend on the current value. A *conflict* is a few jobs, the *suspects*, that seem to contradict each other.
//!
//! The *cluster* of a value is its writer and its reads. A *block* is a maximal chain of values v1 → … → vk, each written
//! on the condition that the previous one was current. It begins with a blind write or a write on absence, and may end
//! with a conditional delete. It is contiguous because nothing may change the state between a value and the job that
//! replaced it, and each value is current only once.
//!
//! **Inside a block.** Let t_i be the moment at which vi becomes current. Clusters before i happen at or before t_i;
//! cluster i and later ones at or after it. So L_i ≤ t_i ≤ U_i, where L_i is the last call among the writers up to i and
//! the reads of clusters before i, and U_i is the first return among the writers and reads of cluster i and later. Both
//! grow with i, so the block is possible if and only if L_i ≤ U_i for all i (take t_i = L_i).
//!
//! **From outside**, only f, the block's first return, and s, its last call, matter. If f < s the block is a *forward
//! zone*: it occupies all of [f, s], and can be made to occupy exactly that (take t_i = max(L_i, f) ≤ U_i; all reads of
//! the last value fit at or before s). Otherwise it is a *backward zone*, and fits at any single moment of [s, f].
//!
//! Example, as (call, return): write 1 (1, 2), cas 1 → 2 (3, 6), read 2 (5, 8). Here 1 ≤ t_1 ≤ 2 and 3 ≤ t_2 ≤ 6, so the
//! block is possible. It has f = 2 and s = 5: a forward zone.

use super::Conflict;
use super::facts::Facts;
use crate::collections::ids::{IdVec, ids, numbered};
use crate::history::Moment;
use crate::linearizability::general::{END, JobId};
use crate::specification::register::{ABSENT, Need, Symbol};

ids! {
    /// The number of a block, in the order of their first writers.
    pub(super) BlockId;
}

/// A block: its first and last value, its first return and last call, and how it begins and ends.
#[derive(Debug, Clone, Copy)]
pub(super) struct Block {
    pub(super) first: Symbol,
    pub(super) last: Symbol,
    /// f: the first return of its jobs.
    pub(super) first_ret: Moment,
    /// s: the last call of its jobs.
    pub(super) last_call: Moment,
    /// Whether it can begin only where there is no item.
    pub(super) on_absence: bool,
    /// The conditional delete that ends it, if one does.
    pub(super) delete: Option<JobId>,
}

impl Block {
    pub(super) fn is_forward(&self) -> bool {
        self.first_ret < self.last_call
    }
}

/// The calls and returns of one cluster of a block. The delete that ends a block counts as a cluster without reads.
#[derive(Debug, Clone, Copy)]
pub(super) struct Link {
    pub(super) writer: JobId,
    /// The value; [`ABSENT`] for the delete.
    pub(super) value: Symbol,
    pub(super) call: Moment,
    pub(super) ret: Moment,
    /// The first return and the last call among the reads.
    pub(super) first_read: Moment,
    pub(super) last_read: Moment,
}

/// Groups the writes that took effect into blocks. Fails if the jobs of a block cannot be ordered, or if conditional
/// writes form a cycle.
pub(super) fn find(facts: &Facts<'_>) -> Result<IdVec<BlockId, Block>, Conflict> {
    let mut blocks = IdVec::default();
    let mut chain = Vec::new();
    let mut seen = 0;
    let mut written = 0;
    for (at, job) in numbered(facts.jobs) {
        let Some(value) = job.op.set.filter(|&value| value != ABSENT && facts.taken[at]) else { continue };
        written += 1;
        if !matches!(job.op.need, Need::Any | Need::Is(ABSENT)) {
            continue;
        }
        let on_absence = job.op.need == Need::Is(ABSENT);
        let block = if facts.value(value).heir.is_none() {
            seen += 1;
            lonely(facts, at, value, on_absence)?
        } else {
            links(facts, value, &mut chain);
            seen += chain.iter().filter(|link| link.value != ABSENT).count();
            chained(facts, &chain, on_absence)?
        };
        blocks.push(block);
    }
    if seen < written {
        return Err(cycle(facts, &blocks));
    }
    Ok(blocks)
}

/// The block of `writer`, a blind write or write on absence of a `value` that no conditional write replaced. Fails if a read of
/// `value` returned before `writer` was called.
fn lonely(facts: &Facts<'_>, writer: JobId, value: Symbol, on_absence: bool) -> Result<Block, Conflict> {
    let (job, fact) = (facts.job(writer), facts.value(value));
    if job.call > fact.first_ret {
        return Err(future(facts, &[link(facts, writer, value)]));
    }
    Ok(Block {
        first: value,
        last: value,
        first_ret: job.ret.min(fact.first_ret),
        last_call: job.call.max(fact.last_call),
        on_absence,
        delete: None,
    })
}

fn link(facts: &Facts<'_>, writer: JobId, value: Symbol) -> Link {
    let job = facts.job(writer);
    let (first_read, last_read) = if value == ABSENT {
        (END, Moment::START)
    } else {
        (facts.value(value).first_ret, facts.value(value).last_call)
    };
    Link { writer, value, call: job.call, ret: job.ret, first_read, last_read }
}

/// Replaces the contents of `chain` with the clusters, in order, of the block that begins with the value `first`.
pub(super) fn links(facts: &Facts<'_>, first: Symbol, chain: &mut Vec<Link>) {
    chain.clear();
    let mut value = first;
    let mut next = facts.value(value).writer;
    while let Some(writer) = next {
        chain.push(link(facts, writer, value));
        if value == ABSENT {
            return;
        }
        next = facts.value(value).heir;
        value = next.and_then(|heir| facts.job(heir).op.set).unwrap_or(ABSENT);
    }
}

/// Builds the block of a `chain` of several clusters. `on_absence`: its first write requires absence. Fails if a later job of
/// the chain returned before an earlier one was called.
fn chained(facts: &Facts<'_>, chain: &[Link], on_absence: bool) -> Result<Block, Conflict> {
    // Check L_i ≤ U_i: the upper bounds are suffix minima of returns, the lower bounds prefix maxima of calls.
    let mut upper: Vec<Moment> = chain.iter().rev().map(Link::first_ret).collect();
    for at in 1..upper.len() {
        upper[at] = upper[at].min(upper[at - 1]);
    }
    let mut lower = Moment::START;
    for (link, &upper) in chain.iter().zip(upper.iter().rev()) {
        lower = lower.max(link.call);
        if lower > upper {
            return Err(future(facts, chain));
        }
        lower = lower.max(link.last_read);
    }
    let last = chain.iter().rev().find(|link| link.value != ABSENT).map_or(ABSENT, |link| link.value);
    let delete = chain.last().filter(|link| link.value == ABSENT).map(|link| link.writer);
    let first = chain.first().map_or(ABSENT, |link| link.value);
    let first_ret = upper.last().copied().unwrap_or(END);
    Ok(Block { first, last, first_ret, last_call: lower, on_absence, delete })
}

/// The conflict of a chain in which a later job returned before an earlier one was called. Picks the closest such pair.
fn future(facts: &Facts<'_>, chain: &[Link]) -> Conflict {
    let mut best: Option<(usize, usize)> = None;
    // A monotonic stack: the last call and the index of each link so far whose last call is later than those of all
    // links after it.
    let mut greater: Vec<(Moment, usize)> = Vec::new();
    for (at, link) in chain.iter().enumerate() {
        let ends = link.ret.min(link.first_read);
        // The writer itself comes before its own reads.
        let mut candidate = (link.call > link.first_read).then_some(at);
        if candidate.is_none() {
            let nearest = greater.partition_point(|&(call, _)| call > ends);
            candidate = nearest.checked_sub(1).map(|n| greater[n].1);
        }
        if let Some(from) = candidate
            && best.is_none_or(|(a, b)| at - from < b - a)
        {
            best = Some((from, at));
        }
        let last_call = link.call.max(link.last_read);
        while greater.last().is_some_and(|&(call, _)| call <= last_call) {
            greater.pop();
        }
        greater.push((last_call, at));
    }
    let (from, to) = best.unwrap_or((0, chain.len().saturating_sub(1)));
    Conflict::between(
        facts.jobs,
        &stretch(facts, &chain[from..=to], chain[to].first_ret(), chain[from].last_call()),
    )
}

impl Link {
    pub(super) fn first_ret(&self) -> Moment {
        self.ret.min(self.first_read)
    }

    pub(super) fn last_call(&self) -> Moment {
        self.call.max(self.last_read)
    }
}

/// The suspects for a conflict that involves the consecutive clusters `links`: their writers, the jobs that prove that optional
/// writers took effect, and the reads of the first or last value that return at `ret` or are called at `call`.
pub(super) fn stretch(facts: &Facts<'_>, links: &[Link], ret: Moment, call: Moment) -> Vec<JobId> {
    let mut found = Vec::new();
    for link in links {
        found.extend(facts.with_observer(link.writer));
    }
    let ends = [links.first(), links.last()];
    let reads_end =
        |value: Symbol| ends.into_iter().flatten().any(|link| link.value == value && value != ABSENT);
    let is_end = |&at: &JobId| {
        let job = facts.job(at);
        let Need::Is(value) = job.op.need else { return false };
        facts.taken[at] && job.op.set.is_none() && (job.ret == ret || job.call == call) && reads_end(value)
    };
    found.extend(facts.taken.ids().filter(is_end));
    found
}

/// The conflict of a cycle of conditional writes: each needs the value of another, so none can be first.
fn cycle(facts: &Facts<'_>, blocks: &[Block]) -> Conflict {
    let mut in_block = vec![false; facts.values.len()];
    let mut chain = Vec::new();
    for block in blocks {
        links(facts, block.first, &mut chain);
        for link in &chain {
            in_block[link.value as usize] = true;
        }
    }
    let lost = numbered(facts.jobs).find_map(|(at, job)| {
        job.op.set.filter(|&value| value != ABSENT && facts.taken[at] && !in_block[value as usize])
    });
    let mut found = Vec::new();
    let mut value = lost.unwrap_or(ABSENT);
    let mut passed = vec![false; facts.values.len()];
    while value != ABSENT && !std::mem::replace(&mut passed[value as usize], true) {
        let Some(writer) = facts.value(value).writer else { break };
        found.extend(facts.with_observer(writer));
        value = match facts.job(writer).op.need {
            Need::Is(value) => value,
            _ => ABSENT,
        };
    }
    Conflict::between(facts.jobs, &found)
}
