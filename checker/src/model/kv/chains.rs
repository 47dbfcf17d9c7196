//! Decides linearizability of a string without a search, if every string that was read shows which writes made it.
//!
//! A *job* is an operation with the interval in which it must or, if *optional*, may take effect. A *piece* is the text of a put
//! or an append.
//!
//! If no piece is a prefix of another, a string has only one split into pieces, and its last write identifies it. The object is
//! then a register with unique values. An append that was read is a compare-and-set from the write before it. One that was
//! never read leaves a string that is never read, as a plain write would.
//!
//! For example, put "a", append "b", append "c" and a get of "ab" become write 1, cas 1→2, write 3 and a read of 2.

use crate::collections::index_sort::IndexSort;
use crate::history::Moment;
use crate::linearizability::Engine;
use crate::linearizability::general::{Answer, Job, Limits};
use crate::linearizability::register::problem::Problem;
use crate::specification::kv::KvOp;
use crate::specification::register::{ABSENT, Need, RegisterOp, Symbol, symbol};

/// The answer and the steps used. `None` if some piece is empty or a prefix of another, or a string is not made of pieces.
pub(super) fn decide(jobs: &[Job<KvOp>], limits: Limits) -> Option<(Answer, u64)> {
    let (mut pieces, mut gets) = (Vec::new(), Vec::new());
    for (at, job) in jobs.iter().enumerate() {
        match &job.op {
            KvOp::Put(piece) | KvOp::Append(piece) => pieces.push((piece.as_bytes(), at)),
            KvOp::Get(text) => gets.extend(job.must.then_some((text.as_bytes(), at))),
        }
    }
    pieces.sort_unstable();
    if pieces.first()?.0.is_empty() || pieces.windows(2).any(|pair| pair[1].0.starts_with(pair[0].0)) {
        return None;
    }
    gets.sort_unstable();

    // For each get, and each write that a get shows: the value that it follows, and a response by which that is known.
    let mut follows: Vec<Option<(Symbol, Moment)>> = vec![None; jobs.len()];
    // The split of the previous string, as the end and the job of each piece. Sorted strings share most of it.
    let (mut split, mut previous): (Vec<(usize, usize)>, &[u8]) = (Vec::new(), &[]);
    for &(text, get) in &gets {
        let common = if text.starts_with(previous) {
            previous.len()
        } else {
            text.iter().zip(previous).take_while(|(one, other)| one == other).count()
        };
        split.truncate(split.partition_point(|&(end, _)| end <= common));
        previous = text;
        loop {
            let (offset, before) = split.last().map_or((0, ABSENT), |&(end, write)| (end, value_of(write)));
            let rest = &text[offset..];
            if rest.is_empty() {
                follows[get] = Some((before, jobs[get].ret));
                break;
            }
            let &(piece, write) = pieces[..pieces.partition_point(|&(piece, _)| piece <= rest)].last()?;
            if !rest.starts_with(piece) || (offset > 0 && matches!(jobs[write].op, KvOp::Put(_))) {
                return None;
            }
            let (known, by) = *follows[write].get_or_insert((before, jobs[get].ret));
            if known != before {
                return Some((Answer::Not { at: by.max(jobs[get].ret) }, jobs.len() as u64));
            }
            split.push((offset + piece.len(), write));
        }
    }

    let mut register = Vec::with_capacity(jobs.len());
    for (at, (job, follows)) in jobs.iter().zip(follows).enumerate() {
        let op = match (&job.op, follows) {
            (KvOp::Get(_), Some((value, _))) => RegisterOp { need: Need::Is(value), set: None },
            (KvOp::Append(_), Some((value, _))) => {
                RegisterOp { need: Need::Is(value), set: Some(value_of(at)) }
            }
            (_, None) if !job.must => continue,
            _ => RegisterOp { need: Need::Any, set: Some(value_of(at)) },
        };
        register.push(Job { op, call: job.call, ret: job.ret, must: job.must });
    }
    register.index_sort_by_key(|job| job.call);
    let solution = Problem::new(register, jobs.len() + 1).solve(Engine::Auto, limits);
    Some((solution.answer, solution.steps))
}

/// The register's value for the strings that end with the write of this index.
fn value_of(write: usize) -> Symbol {
    symbol(write + 1)
}
