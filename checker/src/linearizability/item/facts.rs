//! Step 1 of the item algorithm (linearizability of a register with unique values): finds the writer and successor of each
//! value, and which optional jobs took effect.
//!
//! A *job* is an operation with the interval in which it must (*mandatory*) or may (*optional*) take effect. It *needs* the
//! value that it read or that its condition required. A *blind* write does not depend on the current value.
//!
//! The *observed* values are the least set that contains the value needed by each mandatory job and, for each value in
//! the set, the value needed by its writer.
//!
//! **Lemma 1.** An optional write whose value is not observed can be left out. *Proof.* Take a legal order
//! that contains it. No job that must take effect depends on its value, and optional ones that do are
//! unobserved themselves; take all of them out, the last one first. What came after writes blindly or is a
//! delete, and stays legal. Conversely, an order without it is an order in which it did not happen. (An
//! optional conditional *delete* on such a value is the one thing that this may lose: the two together are an
//! optional blind delete. [`super::tasks`] makes that one task.)
//!
//! **Lemma 2.** An optional write whose value is observed did take effect: its value has no other writer.
//!
//! So no search is needed. This step also detects a value without a writer (a *phantom*), and a value that two jobs
//! replaced (a *lost update*): a value is current only once, so only one job can replace it.
//!
//! Example: write 1 and cas 1 → 2 are both indeterminate, and a read returns 2. Then 2 and 1 are observed, so both writes
//! took effect.

use super::Conflict;
use crate::collections::ids::{Id, IdVec, numbered};
use crate::history::Moment;
use crate::linearizability::general::{END, Job, JobId};
use crate::specification::register::{ABSENT, Need, RegisterOp, Symbol};

/// What is known about one value.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fact {
    /// The job that writes it, if one does.
    pub(super) writer: Option<JobId>,
    /// The job that certainly took effect and replaced this value on the condition that it was current, if there is
    /// one.
    pub(super) heir: Option<JobId>,
    /// The first return among the value's mandatory plain reads, or `END` if there are none.
    pub(super) first_ret: Moment,
    /// The last call among those reads, or `Moment::START` if there are none.
    pub(super) last_call: Moment,
}

#[derive(Debug)]
pub(super) struct Facts<'j> {
    pub(super) jobs: &'j [Job<RegisterOp>],
    /// Indexed by the value's symbol.
    pub(super) values: Vec<Fact>,
    /// For each job, whether it certainly took effect. Opaque refusals are not marked, since step 5 places them.
    pub(super) taken: IdVec<JobId, bool>,
}

#[derive(Debug)]
pub(super) enum ItemError {
    /// A value has two writers, or a job is of a shape that this algorithm does not know.
    Unsuited,
    Conflict(Conflict),
}

impl From<Conflict> for ItemError {
    fn from(conflict: Conflict) -> Self {
        Self::Conflict(conflict)
    }
}

impl<'j> Facts<'j> {
    /// Derives each value's writer and successor, and which jobs took effect. All values are below `values`. Fails with
    /// `Unsuited` if a value has two writers or a write requires "not a value", and with `Conflict` for a phantom, a lost
    /// update or a self-contradictory job.
    pub(super) fn new(jobs: &'j [Job<RegisterOp>], values: usize) -> Result<Self, ItemError> {
        let nothing = Fact { writer: None, heir: None, first_ret: END, last_call: Moment::START };
        let (values, taken) = (vec![nothing; values.max(1)], vec![false; jobs.len()].into());
        let mut facts = Self { jobs, values, taken };
        facts.register()?;
        facts.close()?;
        facts.inherit()?;
        Ok(facts)
    }

    /// Records each value's writer and mandatory reads, and marks the jobs that must take effect. Fails if the jobs do not suit
    /// this algorithm, or if a mandatory job contradicts itself.
    fn register(&mut self) -> Result<(), ItemError> {
        let mut contradiction = None;
        for (at, job) in numbered(self.jobs) {
            match (job.op.need, job.op.set) {
                (Need::Never, _) if job.must => {
                    contradiction.get_or_insert(at);
                }
                // Opaque refusals are checked later, against the order that is found.
                (Need::Not(_), None) | (Need::Never, _) | (Need::Any, None) => {}
                (Need::Not(_), Some(_)) => return Err(ItemError::Unsuited),
                (Need::Is(value), None) => {
                    if job.must {
                        self.taken[at] = true;
                        let fact = &mut self.values[value as usize];
                        fact.first_ret = fact.first_ret.min(job.ret);
                        fact.last_call = fact.last_call.max(job.call);
                    }
                }
                // The value would have to be current before its only writer wrote it.
                (Need::Is(value), Some(new)) if value == new && value != ABSENT => {
                    if self.values[value as usize].writer.replace(at).is_some() {
                        return Err(ItemError::Unsuited);
                    }
                    if job.must {
                        contradiction.get_or_insert(at);
                    }
                }
                (_, Some(new)) => {
                    if new != ABSENT && self.values[new as usize].writer.replace(at).is_some() {
                        return Err(ItemError::Unsuited);
                    }
                    self.taken[at] = job.must;
                }
            }
        }
        contradiction.map_or(Ok(()), |at| Err(Conflict::between(self.jobs, &[at]).into()))
    }

    /// Marks the optional writes of observed values as having taken effect. Fails if such a value has no possible writer.
    fn close(&mut self) -> Result<(), ItemError> {
        for (at, job) in numbered(self.jobs) {
            if !job.must || !self.taken[at] {
                continue;
            }
            let mut need = job.op.need;
            while let Need::Is(value) = need
                && value != ABSENT
            {
                let Some(writer) = self.values[value as usize].writer else {
                    return Err(Conflict::between(self.jobs, &[at]).into());
                };
                let op = self.job(writer).op;
                if op.need == Need::Is(value) || op.need == Need::Never {
                    return Err(Conflict::between(self.jobs, &[at, writer]).into());
                }
                if std::mem::replace(&mut self.taken[writer], true) {
                    break;
                }
                need = op.need;
            }
        }
        Ok(())
    }

    /// Records for each value the conditional write or delete that certainly replaced it. Fails if two did (a lost update).
    fn inherit(&mut self) -> Result<(), ItemError> {
        for (at, job) in numbered(self.jobs) {
            let Need::Is(value) = job.op.need else { continue };
            if value == ABSENT || job.op.set.is_none() || !self.taken[at] {
                continue;
            }
            if let Some(heir) = self.values[value as usize].heir.replace(at) {
                let suspects = [self.with_observer(heir), self.with_observer(at)].concat();
                return Err(Conflict::between(self.jobs, &suspects).into());
            }
        }
        Ok(())
    }

    /// Returns the job and, if it is optional, the chain of observers that proves that it took effect.
    pub(super) fn with_observer(&self, job: JobId) -> Vec<JobId> {
        let mut found = vec![job];
        let mut last = job;
        while !self.job(last).must {
            let Some(value) = self.job(last).op.set.filter(|&value| value != ABSENT) else { break };
            let sees = |at: JobId| self.job(at).op.need == Need::Is(value);
            let certain = self.taken.ids().find(|&at| self.job(at).must && sees(at));
            let heir = || self.taken.ids().find(|&at| self.taken[at] && sees(at));
            let Some(next) = certain.or_else(heir).filter(|next| !found.contains(next)) else { break };
            found.push(next);
            last = next;
        }
        found
    }

    pub(super) fn job(&self, at: JobId) -> &'j Job<RegisterOp> {
        &self.jobs[at.index()]
    }

    pub(super) fn value(&self, value: Symbol) -> &Fact {
        &self.values[value as usize]
    }
}
