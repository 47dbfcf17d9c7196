//! The [`Guide`] for registers, which prunes the linearizability search: which jobs write and need each value, and when it may
//! be overwritten.
//!
//! A *job* is an operation with the interval in which it must (*mandatory*) or may (*optional*) take effect. A *configuration*
//! is a value with the pending jobs that have taken effect. A *blind* write does not depend on the current value.
//!
//! The guide makes three claims.
//!
//! *Dead ends.* A value with a single writer is current only once. If it is overwritten while a mandatory job still needs
//! it, that job can never take effect. So it may be overwritten only after all such jobs are invoked (reads take effect
//! eagerly, so they are done), and only by the conditional write among them, if there is one. For example, if 1 is
//! written once and a read of 1 is called at 9, no write may replace 1 at moment 6.
//!
//! *Free writes.* Suppose two configurations hold the same value, and only the first has applied the single writer of v.
//! The first has then left v for good, and with it the whole *block* of values chained to v by conditional writes,
//! starting from the one written blindly or on absence. The second has the whole block ahead, up to a blind write that
//! ends it. Removing the block from a continuation of the second gives a continuation of the first. There are two
//! exceptions. If an operation needs a value *not* to be current, nothing is free. And a block that ends in a delete can
//! help other jobs, so deletes are not free (configurations that differ in one are not compared), nor is a writer whose
//! value an optional delete may end.
//!
//! *Closed writes.* A free blind write whose observers are all invoked, and are all plain reads, forms a block that fits
//! just before any other blind write: no later job can observe it.

use super::general::{Guide, Job, JobId};
use crate::collections::ids::{IdVec, numbered};
use crate::history::Moment;
use crate::specification::register::{Need, Register, RegisterOp, Symbol};

/// Which job may replace a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Successor {
    Any,
    /// Only this job: a mandatory write that is conditional on the value.
    Only(JobId),
    /// There are several such writes, and at most one can succeed.
    Several,
}

#[derive(Debug, Clone, Copy)]
struct Lifetime {
    /// How many jobs write it. Being an initial value counts as one.
    writers: u32,
    /// The last call among the mandatory jobs that need it.
    last_call: Moment,
    /// The job that must replace it.
    heir: Successor,
    /// Whether an optional job needs it.
    coveted: bool,
}

/// What the guide knows of one job: whether it is a free write, whether it writes, and the value if it writes blindly.
#[derive(Debug, Clone, Copy)]
struct Role {
    free: bool,
    writes: bool,
    /// The value of a blind write.
    blind: Option<Symbol>,
}

#[derive(Debug)]
pub(crate) struct Lifetimes {
    values: Vec<Lifetime>,
    roles: IdVec<JobId, Role>,
}

impl Lifetimes {
    /// Computes the lifetimes. The register starts with one of the `initial` values. `junk` is the greatest symbol, which
    /// no job needs. `avoids` is true if some job needs a value not to be current.
    pub(crate) fn new(jobs: &[Job<RegisterOp>], initial: &[Symbol], junk: Symbol, avoids: bool) -> Self {
        let nothing = Lifetime { writers: 0, last_call: Moment::START, heir: Successor::Any, coveted: false };
        let mut values = vec![nothing; junk as usize + 1];
        for &value in initial {
            values[value as usize].writers = 1;
        }
        for (at, job) in numbered(jobs) {
            if let Some(value) = job.op.set {
                values[value as usize].writers += 1;
            }
            let Need::Is(value) = job.op.need else { continue };
            let value = &mut values[value as usize];
            if !job.must {
                value.coveted = true;
                continue;
            }
            value.last_call = value.last_call.max(job.call);
            if job.op.set.is_some() {
                value.heir =
                    if value.heir == Successor::Any { Successor::Only(at) } else { Successor::Several };
            }
        }
        let role = |job: &Job<RegisterOp>| {
            let once = |value: Symbol| {
                let lifetime = &values[value as usize];
                value == junk || (lifetime.writers == 1 && !lifetime.coveted)
            };
            let free = job.must && !avoids && job.op.set.is_some_and(once);
            let blind = job.op.set.filter(|_| job.op.need == Need::Any);
            Role { free, writes: job.op.set.is_some(), blind }
        };
        let roles = jobs.iter().map(role).collect();
        Self { values, roles }
    }
}

impl Guide<Register> for Lifetimes {
    fn may_leave(&self, state: &Symbol, by: JobId, now: Moment) -> bool {
        let value = &self.values[*state as usize];
        let heir = match value.heir {
            Successor::Any => true,
            Successor::Only(heir) => heir == by,
            Successor::Several => false,
        };
        value.writers > 1 || (value.last_call <= now && heir)
    }

    fn is_free(&self, job: JobId) -> bool {
        self.roles[job].free
    }

    fn is_blind(&self, job: JobId) -> bool {
        self.roles[job].blind.is_some()
    }

    fn is_constant(&self, job: JobId) -> bool {
        self.roles[job].writes
    }

    fn is_closed(&self, job: JobId, now: Moment) -> bool {
        let Role { free, blind: Some(value), .. } = self.roles[job] else { return false };
        let value = &self.values[value as usize];
        free && value.last_call <= now && value.heir == Successor::Any
    }
}
