//! Searches for a linearization of a lock. Two acquires whose fencing tokens cannot increase have none.

use super::super::search::Exhausted;
use super::model;
use crate::specification::Job;
use crate::specification::mutex::{Attempt, MutexOp, TryLock};

/// Whether the strong operations can be ordered, with any of the weak ones between them.
pub(in super::super) fn can_be_ordered(
    strong: &[&Job<Attempt>],
    weak: &[&Job<Attempt>],
    steps: &mut u64,
) -> Result<bool, Exhausted> {
    let number = |job: &Job<Attempt>| match job.op {
        Attempt::Applied(MutexOp::Acquire(Some(token))) if job.must => token.number,
        _ => None,
    };
    if let [one, other] = strong
        && let (Some(first), Some(second)) = (number(one), number(other))
        && !(first < second && one.call <= other.ret || second < first && other.call <= one.ret)
    {
        return Ok(false);
    }
    model::can_be_ordered(&TryLock, strong, weak, steps)
}
