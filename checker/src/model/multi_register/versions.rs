//! Decides linearizability of transactions on registers, if each value that was read was written only once.
//!
//! A *job* is a transaction with the interval in which it must or, if *optional*, may take effect. To *place* it is to append
//! it to the linearization. It is *open* if it is invoked and not yet placed. A *version* is one value of one register.
//!
//! Every read then identifies its writer. A transaction can come next if its writers are placed and it overwrites no version
//! that has readers left, so what can follow depends only on the set of placed transactions (Biswas and Enea, "On the
//! complexity of checking transactional consistency", 2019). A depth-first search visits each such set once. It places a
//! transaction whose writes are never read as soon as it can, since that prevents nothing. For example, of three concurrent
//! transactions that write x = 1, write x = 2 and read x = 1, it places the write of 2, the write of 1, and then the read.
//!
//! To fail, the search must visit every such set up to the violation. So one pass first looks for a read of an overwritten version.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};
use smallvec::SmallVec;

use crate::collections::index_sort::IndexSort;
use crate::history::Moment;
use crate::linearizability::general::{Answer, END, Exhausted, Job, Limits};
use crate::specification::multi_register::{Txn, TxnStep};
use crate::specification::register::{ABSENT, Symbol};

/// The approximate size in bytes of one memoized set of placed transactions that led to no linearization.
const BYTES_EACH: u64 = 200;

/// One value of one register.
#[derive(Clone, Copy, Default)]
struct Version {
    register: usize,
    /// How many of its readers are not placed.
    readers: usize,
    /// The last invocation and the first response among its readers.
    read: Option<(Moment, Moment)>,
    /// The interval of its writer, once that is known. It is recorded only for a version that is read.
    written: Option<(Moment, Moment)>,
}

/// A transaction that must be placed. Reads and writes are version indexes; version n is the absence of register n.
struct Transaction {
    call: Moment,
    ret: Moment,
    reads: SmallVec<[usize; 4]>,
    writes: SmallVec<[usize; 4]>,
}

/// A backtracking point.
struct Frame {
    /// The transactions that are invoked and not placed, sorted by response. Together with `called`, this identifies
    /// the set of placed transactions.
    open: Vec<usize>,
    /// How many transactions are invoked, whether placed or not.
    called: usize,
    choices: Vec<usize>,
    /// The transaction being tried, and the versions that it overwrote.
    tried: Option<(usize, SmallVec<[usize; 4]>)>,
}

pub(super) struct Search {
    /// In order of their invocations.
    transactions: Vec<Transaction>,
    versions: Vec<Version>,
    /// The version of each register.
    current: Vec<usize>,
    /// For each register, its unplaced writers as `(response, transaction)`.
    writers: Vec<BTreeSet<(Moment, usize)>>,
}

/// `[reads, writes]` of a transaction, as `(register, value)`: its reads of registers that it had not yet written, and
/// its last write of each register. A transaction that contradicts itself has no footprint.
type Footprint = [SmallVec<[(Symbol, Symbol); 4]>; 2];

fn footprint(txn: &Txn) -> Option<Footprint> {
    let [mut reads, mut writes] = Footprint::default();
    for step in &txn.0 {
        match *step {
            TxnStep::Read(register, value) => {
                match writes.iter().chain(&reads).find(|seen| seen.0 == register) {
                    Some(seen) if seen.1 != value => return None,
                    Some(_) => {}
                    None => reads.push((register, value)),
                }
            }
            TxnStep::Write(register, value) => {
                writes.retain(|written| written.0 != register);
                writes.push((register, value));
            }
        }
    }
    Some([reads, writes])
}

impl Search {
    /// Prepares the search over `jobs`, dropping the optional ones whose writes are never read. `None` if this search does not
    /// apply: a value that was read has several writers, a transaction contradicts itself, or an optional transaction has
    /// reads.
    pub(super) fn new(jobs: &[Job<Txn>]) -> Option<Self> {
        let steps = jobs.iter().flat_map(|job| &job.op.0);
        let registers = steps.map(|(TxnStep::Read(at, _) | TxnStep::Write(at, _))| at + 1).max().unwrap_or(0);
        let mut numbers: FxHashMap<(Symbol, Symbol), usize> =
            (0..registers).map(|register| ((register, ABSENT), register as usize)).collect();
        let version = |register| Version { register, ..Version::default() };
        let absent = (0..registers as usize)
            .map(|register| Version { written: Some((Moment::START, Moment::START)), ..version(register) });
        let mut versions: Vec<Version> = absent.collect();
        let mut number = |versions: &mut Vec<Version>, value: (Symbol, Symbol)| {
            *numbers.entry(value).or_insert_with(|| {
                versions.push(version(value.0 as usize));
                versions.len() - 1
            })
        };
        // Number the versions, and record the readers of each.
        let mut transactions = Vec::with_capacity(jobs.len());
        for job in jobs {
            let [reads, writes] = footprint(&job.op)?.map(|values| {
                values.into_iter().map(|value| number(&mut versions, value)).collect::<SmallVec<[usize; 4]>>()
            });
            if !job.must && !reads.is_empty() {
                return None;
            }
            for &read in &reads {
                let version = &mut versions[read];
                let (call, ret) = version.read.unwrap_or((Moment::START, END));
                version.read = Some((call.max(job.call), ret.min(job.ret)));
                version.readers += 1;
            }
            transactions.push(Transaction { call: job.call, ret: job.ret, reads, writes });
        }
        // A transaction whose write was read must have taken effect, by the first response among those readers. The
        // other optional transactions are dropped.
        let mut placed = Vec::new();
        for (job, mut txn) in jobs.iter().zip(transactions) {
            let mut must = job.must;
            for &write in &txn.writes {
                let Some((_, ret)) = versions[write].read else { continue };
                (must, txn.ret) = (true, txn.ret.min(ret));
            }
            for &write in &txn.writes {
                let version = &mut versions[write];
                if version.read.is_some() && version.written.replace((txn.call, txn.ret)).is_some() {
                    return None;
                }
            }
            placed.extend(must.then_some(txn));
        }
        // A transaction follows its writers. This keeps a read that may lag from being open long before it can be placed.
        for txn in &mut placed {
            let writers = txn.reads.iter().filter_map(|&read| versions[read].written);
            txn.call = writers.map(|(call, _)| call).fold(txn.call, Moment::max);
        }
        placed.index_sort_by_key(|txn| txn.call);
        let mut writers = vec![BTreeSet::new(); registers as usize];
        for (at, txn) in placed.iter().enumerate() {
            for &write in &txn.writes {
                writers[versions[write].register].insert((txn.ret, at));
            }
        }
        Some(Self { transactions: placed, versions, current: (0..registers as usize).collect(), writers })
    }

    /// Searches for a linearization. Returns whether there is one, or unknown if `limits` ran out, and the number of steps
    /// used.
    pub(super) fn run(mut self, limits: Limits) -> (Answer, u64) {
        if let Some(at) = self.first_stale_read() {
            return (Answer::Not { at }, self.transactions.len() as u64);
        }
        let (mut steps, mut furthest) = (0, Moment::START);
        let mut dead: FxHashSet<(usize, Vec<usize>)> = FxHashSet::default();
        let mut stack = vec![self.frame(Vec::new(), 0)];
        while let Some(frame) = stack.last_mut() {
            let Some(&first) = frame.open.first() else { return (Answer::Linearizable, steps) };
            furthest = furthest.max(self.transactions[first].ret);
            if steps > limits.steps || dead.len() as u64 * BYTES_EACH > limits.bytes {
                let why = if steps > limits.steps { Exhausted::Steps } else { Exhausted::Bytes };
                return (Answer::Unknown { from: Moment::START, to: furthest, why }, steps);
            }
            if let Some((txn, overwritten)) = frame.tried.take() {
                self.undo(txn, &overwritten);
            }
            let Some(txn) = frame.choices.pop() else {
                dead.extend(stack.pop().map(|frame| (frame.called, frame.open)));
                continue;
            };
            frame.tried = Some((txn, self.place(txn)));
            let next =
                self.frame(frame.open.iter().copied().filter(|&open| open != txn).collect(), frame.called);
            steps += 1 + next.open.len() as u64;
            let state = (next.called, next.open);
            if !dead.contains(&state) {
                stack.push(Frame { open: state.1, ..next });
            }
        }
        (Answer::Not { at: furthest }, steps)
    }

    /// The first response of a transaction that read a version which another had certainly overwritten before its invocation.
    fn first_stale_read(&self) -> Option<Moment> {
        // For each register, its writers' invocations in ascending order, each with the first response from there on.
        let mut later: Vec<Vec<(Moment, Moment)>> = vec![Vec::new(); self.current.len()];
        for Transaction { call, ret, writes, .. } in &self.transactions {
            writes.iter().for_each(|&write| later[self.versions[write].register].push((*call, *ret)));
        }
        for writers in &mut later {
            for at in (1..writers.len()).rev() {
                writers[at - 1].1 = writers[at - 1].1.min(writers[at].1);
            }
        }
        let is_overwritten_by = |read: usize, moment: Moment| {
            let Version { register, written, .. } = self.versions[read];
            let next = written.map(|(_, known)| later[register].partition_point(|&(call, _)| call <= known));
            next.and_then(|next| later[register].get(next)).is_some_and(|&(_, ret)| ret < moment)
        };
        let is_stale = |txn: &&Transaction| txn.reads.iter().any(|&read| is_overwritten_by(read, txn.call));
        self.transactions.iter().filter(is_stale).map(|txn| txn.ret).min()
    }

    /// Builds the next backtracking point: adds to `open` the transactions, from index `called` on, that are invoked before the
    /// first open one ends, and lists those that can come next. If one of those writes nothing that is read, it is the only
    /// choice.
    fn frame(&self, mut open: Vec<usize>, mut called: usize) -> Frame {
        let ret = |txn: usize| self.transactions[txn].ret;
        while let Some(next) = self.transactions.get(called)
            && open.first().is_none_or(|&first| next.call <= ret(first))
        {
            open.insert(open.partition_point(|&other| ret(other) <= next.ret), called);
            called += 1;
        }
        let mut choices = Vec::new();
        for &txn in open.iter().filter(|&&txn| self.can_place(txn)) {
            if self.transactions[txn].writes.iter().all(|&write| self.versions[write].read.is_none()) {
                choices = vec![txn];
                break;
            }
            choices.push(txn);
        }
        choices.reverse();
        Frame { open, called, choices, tried: None }
    }

    fn can_place(&self, at: usize) -> bool {
        let Transaction { reads, writes, call, ret } = &self.transactions[at];
        call <= ret
            && reads.iter().all(|&read| self.current[self.versions[read].register] == read)
            && writes.iter().all(|&write| {
                let Version { register, read, .. } = self.versions[write];
                let old = self.current[register];
                // The new version must last until its last reader is invoked, so the `next` writer to return must not
                // return before that.
                let next = || self.writers[register].iter().find(|&&(_, writer)| writer != at);
                // The overwritten version must have no unplaced reader but this transaction.
                self.versions[old].readers == usize::from(reads.contains(&old))
                    && read.is_none_or(|(call, _)| next().is_none_or(|&(ret, _)| ret >= call))
            })
    }

    /// Appends the transaction of index `at` to the linearization, making its writes the current versions. Returns the indices
    /// of the versions that it overwrote, which `undo` needs.
    fn place(&mut self, at: usize) -> SmallVec<[usize; 4]> {
        let Transaction { reads, writes, ret, .. } = &self.transactions[at];
        reads.iter().for_each(|&read| self.versions[read].readers -= 1);
        let overwrite = |&write: &usize| {
            let register = self.versions[write].register;
            self.writers[register].remove(&(*ret, at));
            std::mem::replace(&mut self.current[register], write)
        };
        writes.iter().map(overwrite).collect()
    }

    fn undo(&mut self, at: usize, overwritten: &[usize]) {
        let Transaction { reads, ret, .. } = &self.transactions[at];
        reads.iter().for_each(|&read| self.versions[read].readers += 1);
        for &old in overwritten {
            let register = self.versions[old].register;
            self.writers[register].insert((*ret, at));
            self.current[register] = old;
        }
    }
}
