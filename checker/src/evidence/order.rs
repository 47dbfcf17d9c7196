//! Verifies that an order is a linearization by replaying it, without a search.
//!
//! An order of operations explains a history if
//!
//! - it has every required operation once, every optional one at most once, and nothing else;
//! - it respects real time: no operation comes before one that had ended when it was called. The latest call so far is then
//!   a valid linearization point for each. With A during 1..2 and B during 3..4, the order B, A fails: A's point would be 3;
//! - every response matches the state at its position, starting from the initial state.
//!
//! That takes one pass. [`replay`] does it for the jobs of a register, as the engines see them; [`explains`]
//! for a recorded history.
//!
//! A *job* is an operation with the interval in which it must (*required*) or may (*optional*) take effect.

use std::collections::HashMap;

use serde_json::Value;

use super::register_semantics::{Effect, recorded};
use crate::history::{Moment, Operation, Outcome};
use crate::specification::register::{ABSENT, Need, RegisterOp};
use crate::specification::{END, Job, JobId};

/// Why an order is not a linearization. Jobs are named by position, and operations of a history by invocation `index`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum OrderFault {
    /// It names an unknown operation, or one without an effect or an observation.
    #[error("the order names {name}, which is not an operation with an effect or an observation")]
    Stranger {
        /// The position or index that the order contains.
        name: u64,
    },
    /// It names an operation twice.
    #[error("the order names operation {name} twice")]
    Twice {
        /// The operation.
        name: u64,
    },
    /// It leaves an operation out that must be in it.
    #[error("operation {name} took effect, and the order leaves it out")]
    Missing {
        /// The operation.
        name: u64,
    },
    /// It violates real-time order.
    #[error("operation {name} comes too late: it had ended before operation {after} was called")]
    OutOfTime {
        /// The operation.
        name: u64,
        /// An operation that comes earlier in the order, although it was called after `name` had ended.
        after: u64,
    },
    /// It does not explain a response.
    #[error("operation {name} cannot return its result at that position in the order")]
    Unexplained {
        /// The operation.
        name: u64,
    },
}

/// Whether `order` is a linearization of a register's jobs.
///
/// # Errors
///
/// The first thing that is wrong.
pub fn replay(jobs: &[Job<RegisterOp>], order: &[JobId]) -> Result<(), OrderFault> {
    in_time(jobs, order)?;
    let mut state = ABSENT;
    for &id in order {
        let RegisterOp { need, set } = jobs[usize::from(id)].op;
        let is_met = match need {
            Need::Any => true,
            Need::Is(value) => state == value,
            Need::Not(value) => state != value,
            Need::Never => false,
        };
        if !is_met {
            return Err(OrderFault::Unexplained { name: name_of(id) });
        }
        state = set.unwrap_or(state);
    }
    Ok(())
}

/// Whether `order` (indexes of invocations) is a linearization of the operations of one register.
///
/// # Errors
///
/// The first thing that is wrong.
pub fn explains(operations: &[Operation<'_>], order: &[u64]) -> Result<(), OrderFault> {
    let mut jobs: Vec<Job<Effect<'_>>> = Vec::with_capacity(operations.len());
    let mut names = Vec::with_capacity(operations.len());
    for operation in operations {
        let Some(op) = recorded(operation) else { continue };
        let must = operation.outcome() != Outcome::Info;
        let end = operation.ret.filter(|_| must);
        jobs.push(Job { op, call: Moment::of(operation.call), ret: end.map_or(END, Moment::of), must });
        names.push(operation.index);
    }
    let ids: HashMap<u64, JobId> = names.iter().copied().zip((0..).map(JobId::from)).collect();
    let id_of = |name: &u64| ids.get(name).copied().ok_or(OrderFault::Stranger { name: *name });
    let order: Vec<JobId> = order.iter().map(id_of).collect::<Result<_, _>>()?;
    let named = |position: u64| usize::try_from(position).ok().and_then(|at| names.get(at)).copied();
    in_time(&jobs, &order).map_err(|fault| fault.renamed(|position| named(position).unwrap_or(position)))?;
    let mut state = &Value::Null;
    for &id in &order {
        let Effect { need, sets } = jobs[usize::from(id)].op;
        if !need.is_met(state) {
            return Err(OrderFault::Unexplained { name: names[usize::from(id)] });
        }
        state = sets.unwrap_or(state);
    }
    Ok(())
}

/// A job's name in errors: its position.
fn name_of(job: JobId) -> u64 {
    usize::from(job) as u64
}

/// Checks that the order has every required job, no unknown or repeated one, and respects real time.
fn in_time<O>(jobs: &[Job<O>], order: &[JobId]) -> Result<(), OrderFault> {
    let mut placed = vec![false; jobs.len()];
    let mut latest: Option<(Moment, JobId)> = None;
    for &id in order {
        let name = name_of(id);
        let job = jobs.get(usize::from(id)).ok_or(OrderFault::Stranger { name })?;
        if std::mem::replace(&mut placed[usize::from(id)], true) {
            return Err(OrderFault::Twice { name });
        }
        latest = latest.max(Some((job.call, id)));
        if let Some((call, after)) = latest
            && call > job.ret
        {
            return Err(OrderFault::OutOfTime { name, after: name_of(after) });
        }
    }
    let left_out = jobs.iter().zip(&placed).position(|(job, &placed)| job.must && !placed);
    left_out.map_or(Ok(()), |position| Err(OrderFault::Missing { name: position as u64 }))
}

impl OrderFault {
    /// The same fault, with other names for the operations.
    fn renamed(self, name_of: impl Fn(u64) -> u64) -> Self {
        match self {
            Self::Stranger { name } => Self::Stranger { name: name_of(name) },
            Self::Twice { name } => Self::Twice { name: name_of(name) },
            Self::Missing { name } => Self::Missing { name: name_of(name) },
            Self::Unexplained { name } => Self::Unexplained { name: name_of(name) },
            Self::OutOfTime { name, after } => Self::OutOfTime { name: name_of(name), after: name_of(after) },
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use serde_json::json;

    use super::*;
    use crate::history::{HistoryBuilder, pair};
    use crate::specification::Model;
    use crate::specification::register::{Register, Symbol};

    /// Like `replay`, but follows every state that `model` allows.
    fn replay_with<M: Model>(model: &M, jobs: &[Job<M::Op>], order: &[JobId]) -> Result<(), OrderFault> {
        in_time(jobs, order)?;
        let mut states = HashSet::from([model.initial()]);
        for &id in order {
            let op = &jobs[usize::from(id)].op;
            states = states.iter().flat_map(|state| model.step(state, op)).collect();
            if states.is_empty() {
                return Err(OrderFault::Unexplained { name: name_of(id) });
            }
        }
        Ok(())
    }

    fn write(value: Symbol, call: u32, ret: u32) -> Job<RegisterOp> {
        let op = RegisterOp { need: Need::Any, set: Some(value) };
        Job { op, call: call.into(), ret: ret.into(), must: true }
    }

    fn read(value: Symbol, call: u32, ret: u32) -> Job<RegisterOp> {
        let op = RegisterOp { need: Need::Is(value), set: None };
        Job { op, call: call.into(), ret: ret.into(), must: true }
    }

    /// ```text
    /// 0  |--- write 1 ---|
    /// 1      |- read 0 -|
    /// 2                      |- read 1 -|
    /// 3  |--- write 2 (may have happened) ...
    /// ```
    fn jobs() -> Vec<Job<RegisterOp>> {
        let maybe = Job { must: false, ..write(2, 1, u32::MAX) };
        vec![write(1, 0, 4), read(ABSENT, 2, 3), read(1, 5, 6), maybe]
    }

    /// Both variants say the same.
    fn both(jobs: &[Job<RegisterOp>], order: &[usize]) -> Result<(), OrderFault> {
        let order: Vec<JobId> = order.iter().copied().map(JobId::from).collect();
        let direct = replay(jobs, &order);
        assert_eq!(direct, replay_with(&Register, jobs, &order));
        direct
    }

    #[test]
    fn right_orders_pass() {
        assert_eq!(both(&[], &[]), Ok(()));
        assert_eq!(both(&jobs(), &[1, 0, 2]), Ok(()));
        assert_eq!(both(&jobs(), &[1, 3, 0, 2]), Ok(()));
        assert_eq!(both(&jobs(), &[1, 0, 2, 3]), Ok(()));
    }

    #[test]
    fn wrong_orders_do_not() {
        use OrderFault::{Missing, OutOfTime, Stranger, Twice, Unexplained};

        assert_eq!(both(&jobs(), &[1, 0]), Err(Missing { name: 2 }));
        assert_eq!(both(&jobs(), &[1, 0, 0, 2]), Err(Twice { name: 0 }));
        assert_eq!(both(&jobs(), &[1, 0, 2, 7]), Err(Stranger { name: 7 }));
        assert_eq!(both(&jobs(), &[0, 1, 2]), Err(Unexplained { name: 1 }));
        assert_eq!(both(&jobs(), &[3, 1, 0, 2]), Err(Unexplained { name: 1 }));
        assert_eq!(both(&jobs(), &[1, 2, 0]), Err(OutOfTime { name: 0, after: 2 }));
        let touching = [write(1, 0, 3), read(ABSENT, 3, 5)];
        assert_eq!(both(&touching, &[1, 0]), Ok(()), "intervals are closed");
    }

    #[test]
    fn needs_are_those_of_the_table() {
        let with = |need, set| {
            let op = RegisterOp { need, set };
            both(&[write(1, 0, 1), Job { op, call: 2.into(), ret: 3.into(), must: true }], &[0, 1])
        };
        let wrong = Err(OrderFault::Unexplained { name: 1 });
        assert_eq!(with(Need::Not(2), None), Ok(()));
        assert_eq!(with(Need::Not(1), None), wrong);
        assert_eq!(with(Need::Is(1), Some(2)), Ok(()));
        assert_eq!(with(Need::Is(2), Some(1)), wrong);
        assert_eq!(with(Need::Never, None), wrong);
    }

    #[test]
    fn a_recorded_history_is_replayed_by_what_its_answers_mean() {
        let events = HistoryBuilder::new()
            .invoke(0, "write", 1)
            .read(1, ())
            .ok_observed(0, ())
            .invoke(2, "write", 3)
            .invoke(3, "cas", json!([1, 2]))
            .condition_met(3, 3)
            .info(2)
            .cas(4, 3, 4)
            .invoke(5, "write", 9)
            .fail(5)
            .events();
        let operations = pair(&events).unwrap();
        let index: Vec<u64> = operations.iter().map(|operation| operation.index).collect();
        let order = |positions: &[usize]| {
            let order: Vec<u64> = positions.iter().map(|&position| index[position]).collect();
            explains(&operations, &order)
        };
        assert_eq!(order(&[1, 0, 2, 3, 4]), Ok(()));
        assert_eq!(order(&[1, 0, 3, 2, 4]), Err(OrderFault::Unexplained { name: index[3] }));
        assert_eq!(order(&[0, 1, 2, 3, 4]), Err(OrderFault::Unexplained { name: index[1] }));
        assert_eq!(order(&[1, 0, 2, 4, 3]), Err(OrderFault::OutOfTime { name: index[3], after: index[4] }));
        assert_eq!(order(&[1, 0, 2, 4]), Err(OrderFault::Missing { name: index[3] }));
        assert_eq!(order(&[1, 0, 5]), Err(OrderFault::Stranger { name: index[5] }), "it failed for certain");
    }
}
