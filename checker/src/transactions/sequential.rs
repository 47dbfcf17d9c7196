//! Checks that registers are sequentially consistent (Lamport 1979): one order of all operations, on all keys, respects the
//! order of each process and explains every response. Real time plays no part, so a stale read is legal.
//!
//! Unlike linearizability, this cannot be checked key by key. Example: process 0 writes x and then finds y absent, and
//! process 1 writes y and then finds x absent. Each key has an order, and both together have none.
//!
//! 1. A linearizable history is sequentially consistent, and that is cheaper to show.
//! 2. Otherwise [`steps`] turns the operations into preconditions and effects, and [`solver`] searches for an order. It
//!    shares its graph and its clause learning with the search for a version order of transactions. It is separate because
//!    register histories repeat values and have failed conditions, and because a session is a process here, not a client.
//! 3. If there is none, [`counterexample`] minimises and names the operations that contradict each other. The last
//!    observation among them is excluded and the rest is checked again, so that allowing one anomaly hides no other.
//!
//! An indeterminate write is the last operation of its process. It takes effect anywhere after the others, or never.
//!
//! At most 10 violations are named. If there are more, `--allow` gives `unknown`. Eventually consistent reads are
//! ignored. A history in which no process has two operations and no write has a condition is vacuous.
//!
//! `growler watch` needs `--carried-keys 0` with this model.

mod counterexample;
mod solver;
mod steps;

use solver::Answer;
use steps::Steps;

use crate::history::History;
use crate::linearizability::Linearizable;
use crate::linearizability::budget::{StepCost, shrinking_steps};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::naming_share::{CUT_SHORT, NamingShare};
use crate::verdict::stats::Stat;
use crate::verdict::{Budget, Check, Report, Validity};

/// The most violations that are searched for.
const MOST: usize = 10;

/// The attempt to linearize, and the minimising of one proof, get at most the step budget divided by this.
const PART: u64 = 4;

/// Checks that all registers together are sequentially consistent. Its name in verdicts is `sequential`. The wrapped
/// linearizability check parses the registers and is tried first.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sequential(pub(crate) Linearizable);

impl Check for Sequential {
    fn name(&self) -> &'static str {
        "sequential"
    }

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        let objects = match self.0.objects(history) {
            Ok(objects) => objects,
            Err(error) => return Report::undecided(error.to_string()),
        };
        let mut findings = Findings::new();
        findings.stat(Stat::KEYS.name(), objects.len());
        let mut steps = Steps::new(&objects, history.initial_process);
        findings.stat("processes", steps.processes());
        let unchecked =
            steps.is_unconstrained().then(|| "no process had two operations, so any order fits".to_owned());
        let report = |findings: Findings| {
            let report = findings.report();
            Report { unchecked: unchecked.clone().filter(|_| report.valid == Validity::Valid), ..report }
        };
        let part = Budget { steps: budget.steps / PART, ..*budget };
        if self.0.orders(history, &part).is_ok_and(|keys| keys.iter().all(|key| key.order.is_some())) {
            return report(findings);
        }
        let (mut left, mut naming) = (*budget, NamingShare::default());
        for found in 0.. {
            let limit = naming.steps_left(budget.steps - left.steps);
            let answer = left.lend(limit, |share| solver::solve(&steps.all, &steps.initial, share));
            let searched = budget.steps - left.steps;
            match answer {
                Answer::Ordered => {
                    findings.blind_spot(
                        "sequential consistency ignores real time, so it accepts a stale read, and leaves lost writes to \
                         the check `durability` of a run; `growler check --promise linearizable` looks for both",
                    );
                    break;
                }
                Answer::Contradiction(core) if found < MOST => {
                    interim.refuted(|| counterexample::plain(&objects, &steps, &core));
                    let shrinking = shrinking_steps(searched, steps.all.len(), StepCost::Computation);
                    let mut minimising = Budget { steps: shrinking.min(part.steps), ..*budget };
                    let finding = counterexample::exclude(&objects, &mut steps, core, &mut minimising);
                    interim.found(&finding);
                    naming.note(&finding, interim, searched);
                    findings.list(finding);
                }
                Answer::Contradiction(_) => {
                    findings
                        .undecided(format!("there are more than {MOST} violations; the rest have no names"));
                    break;
                }
                Answer::Unknown if naming.is_bounded() => {
                    findings.undecided(CUT_SHORT.to_owned());
                    break;
                }
                Answer::Unknown => {
                    findings
                        .undecided("the search for one order of all keys ran out of its budget".to_owned());
                    break;
                }
            }
        }
        findings.stat(Stat::STEPS.name(), budget.steps - left.steps);
        report(findings)
    }
}
