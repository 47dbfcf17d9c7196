//! The model `counter`: an integer that starts at 0, with reads and increments.
//!
//! | call | `ok` | `info` | `fail` |
//! |---|---|---|---|
//! | `add` d | d was added, to `observed` if that is there | d may be added | nothing |
//! | `read` | the sum was the value; null is 0 | nothing | nothing |
//!
//! Two shortcuts come before the general search: [`violation`] finds responses that are out of bounds, and
//! [`linearization`] looks for a linearization of a counter that only grows.
//!
//! # Tightening
//!
//! Only reads and increments with an `observed` see the counter. Between them only the sum of the increments matters, not
//! their order, so [`gaps`] merges the increments of each such gap into one job.
//!
//! A *job* is an operation with the interval in which it may take effect. `observed` is the sum that an increment's response
//! reports from before the increment.

mod checks;
mod gaps;
mod linearization;
mod mutations;

use serde_json::Value;

use super::descriptor::{
    ANY, Access, Descriptor, FinalState, Function, Initial, ModelKind, READS_AND_WRITES, Shape, Staleness,
    one, replica_read,
};
use crate::anomaly::NONLINEARIZABLE;
use crate::history::{Event, Moment, Operation, Outcome};
use crate::linearizability::general::{Answer, Job, Limits};
use crate::linearizability::modelled::{
    Modelled, Names, Said, SingleFault, Translated, Unexplained, Vocabulary, Weak,
};
use crate::provenance::ObjectKind;
use crate::provenance::causes::counter::bounds::{Floor, Sweep, by_end, observations};
use crate::provenance::causes::sums;
pub use crate::specification::counter::{Counter, CounterOp, Sums};

const WHOLE: &str = "an integer";
const INCREMENT: Shape = Shape { expected: WHOLE, fits: |_, value| whole(value).is_some() };
const SUM: Shape = Shape { expected: WHOLE, fits: |_, value| value.is_null() || whole(value).is_some() };

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: "counter",
    kind: ModelKind::Objects,
    about: "an integer: `add` d, `read` n",
    functions: &[
        Function { name: "add", access: Access::Write, argument: INCREMENT, result: ANY },
        Function { name: "read", access: Access::Read, argument: ANY, result: SUM },
        replica_read(SUM),
    ],
    is_inferred: |_| true,
    initial: Initial::Written {
        calls: |value, _| whole(value).map(|_| vec![("add", value.clone())]).ok_or(WHOLE),
        values: None,
    },
    validate: |history| Modelled::new(Counter).validate(history),
    promises: &["linearizable", "dynamodb-region", "bounded", "eventual"],
    default_promise: "linearizable",
    checks: |promise| match promise {
        "bounded" => one(checks::Bounded),
        "eventual" => one(checks::EventualCounter),
        _ => one(checks::LinearizableCounter),
    },
    replicated: None,
    provenance: Some(ObjectKind::Counter),
    staleness: Staleness::Checked,
    final_state: FinalState::Reads(&["read"]),
    impossible_result: Descriptor::misshapen_result,
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};

impl Vocabulary for Counter {
    const OBJECT_KIND: Option<ObjectKind> = DESCRIPTOR.provenance;

    fn name(&self) -> &'static str {
        DESCRIPTOR.name
    }

    fn say<'h>(&self, operation: &Operation<'h>, _: &mut Names<'h>) -> Translated<CounterOp> {
        let sum = |value: &Value| {
            let found = if value.is_null() { Some(0) } else { whole(value) };
            found.ok_or_else(|| self.shape(operation, WHOLE, value))
        };
        Ok(match (operation.f(), operation.outcome()) {
            ("add", outcome) => {
                let argument = operation.argument();
                let delta = whole(argument).ok_or_else(|| self.shape(operation, WHOLE, argument))?;
                let observed =
                    operation.observed().filter(|_| outcome == Outcome::Ok).map(sum).transpose()?;
                let weak = Weak::InTime(CounterOp::Add { delta, observed: None });
                (outcome != Outcome::Fail).then_some(Said { op: CounterOp::Add { delta, observed }, weak })
            }
            ("read", Outcome::Ok) if !operation.is_eventual() => {
                let read = operation.result().map(sum).transpose()?;
                read.map(|sum| Said::look(CounterOp::Read(sum)))
            }
            ("read", _) => None,
            _ => return Err(self.unknown(operation)),
        })
    }

    fn unexplained(&self, jobs: &[Job<CounterOp>]) -> Option<Unexplained> {
        let mut additions: Vec<(Moment, i128)> = Vec::new();
        for job in jobs {
            if let CounterOp::Add { delta, .. } = job.op {
                additions.push((job.call, delta));
            }
        }
        additions.sort_unstable();
        let (mut sums, none) = (sums::Sums::default(), sums::Sums::default());
        additions.into_iter().for_each(|(call, delta)| sums.add(call, delta));
        // Find the responses whose sum the increments invoked by then cannot explain.
        let odd = jobs.iter().enumerate().filter(|(_, job)| match job.op {
            CounterOp::Read(sum) | CounterOp::Add { observed: Some(sum), .. } if job.must => {
                !sums.explain(&none, job.ret, sum)
            }
            _ => false,
        });
        let Some((job, _)) = odd.min_by_key(|(_, job)| job.ret) else { return violation(jobs) };
        // Weakened increments keep their intervals, so the response is a proof by itself.
        Some(Unexplained { job, others: Vec::new(), fault: None })
    }

    fn decide(&self, jobs: &[Job<CounterOp>], limits: Limits) -> (Option<Answer>, u64) {
        let (is_found, steps) = linearization::find(jobs, limits.steps / 2);
        (is_found.then_some(Answer::Linearizable), steps)
    }

    fn faults(&self, operations: &[Operation<'_>]) -> Vec<SingleFault> {
        mutations::candidates(operations)
    }

    fn answer(
        &self,
        fault: SingleFault,
        operations: &[Operation<'_>],
        operation: &Operation<'_>,
        completion: &mut Event,
    ) {
        mutations::answer(fault, operations, operation, completion);
    }

    fn tighten(&self, jobs: &mut Vec<Job<CounterOp>>) {
        gaps::fold(jobs);
    }
}

/// The first response whose sum is below the least or above the greatest value that the counter can have had then, given the
/// increments and the earlier responses. The result also names the jobs that establish the bound.
fn violation(jobs: &[Job<CounterOp>]) -> Option<Unexplained> {
    let (observations, floors) = (observations(jobs), [1, -1].map(|sign| Floor::new(jobs, sign)));
    let (mut sweeps, mut ended) = (floors.each_ref().map(Sweep::new), by_end(&observations));
    observations.iter().find_map(|seen| {
        while let Some(earlier) = ended.next_if(|earlier| earlier.ret < seen.call) {
            sweeps.iter_mut().for_each(|sweep| sweep.believe(earlier));
        }
        let (floor, shortfall) =
            sweeps.iter_mut().find_map(|sweep| Some((sweep.floor, sweep.shortfall(seen)?)))?;
        let why = "The counter was outside its bounds";
        Some(Unexplained::blaming(seen.job, floor.needed(seen, shortfall), NONLINEARIZABLE, why))
    })
}

fn whole(value: &Value) -> Option<i128> {
    value.as_i64().map(i128::from).or_else(|| value.as_u64().map(i128::from))
}
