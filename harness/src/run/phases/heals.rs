//! Waits for a run's last heals, and records its faults, crashes and failed heals in the node log.
//!
//! The *node log* is the run's record of what happened to its nodes. The *recovery* is the time after a heal until the system
//! serves again.

use std::collections::BTreeSet;

use growler_nemesis::cluster::{ClusterError, ProcessState};
use growler_nemesis::run::NemesisReport;
use growler_plan::{FaultOutcome, NOT_REACHED, Plan};
use growler_results::text::visible::without_secrets;
use growler_results::verdict::Reason;
use growler_results::verdict::node_events::{NodeEvent, Period, Time};
use tokio::task::JoinHandle;

use crate::run::{Run, reach};
use crate::target::{FailedHeals, System};

impl Run {
    /// Waits for the nemesis to heal its faults and finish, and then for `monitor`, the task that probes the recovery. Stores the
    /// executed plan, and records the faults, crashes and failed heals in the node log.
    pub(super) async fn await_heals(
        &mut self,
        system: &System,
        nemesis: super::nemesis::NemesisTask,
        monitor: &mut JoinHandle<()>,
    ) {
        let mut errors = Vec::new();
        match nemesis.await {
            Ok((NemesisReport { plan, heal_errors, crashed }, scenarios)) => {
                self.course.scenarios = scenarios;
                self.log_faults(&plan);
                self.log_found_down(system, crashed, &plan);
                self.say_skipped(&plan);
                self.course.plan = Some(plan);
                errors = heal_errors;
            }
            Err(e) => self.reasons.push(Reason::internal(format!("fault injection failed: {e}"))),
        }
        self.node_log.extend(
            errors.iter().map(|error| NodeEvent::HealError { reason: without_secrets(&error.to_string()) }),
        );

        self.course.unhealed.clear();
        if let Some(cluster) = system.own_cluster()
            && let Some(failed) = cluster.finish_heals(&errors).await
        {
            self.log_failed_heals(failed);
        }
        // The panic hook reports a panic.
        let _ = monitor.await;
    }

    fn log_faults(&self, plan: &Plan) {
        for fault in &plan.faults {
            let Some([from, until]) = fault.completed().map(|times| times.map(Time::from_ns)) else {
                continue;
            };
            let reach = reach::of(fault, &self.spec);
            let period = Period { from, until: Some(until) };
            self.node_log.append(NodeEvent::Fault { kind: fault.fault.clone(), reach, period });
        }
    }

    fn log_found_down(&self, system: &System, found: Vec<ClusterError>, plan: &Plan) {
        for ClusterError { action, node, reason } in found {
            // In a watch, an unhealed fault of an earlier window may keep the node down, which this window's nemesis
            // does not know.
            let is_held =
                self.test.heal_failed && system.own_cluster().is_some_and(|all| all.holds_down(&node));
            let is_alive = system
                .cluster()
                .processes()
                .is_some_and(|all| all.is_ours(&node) && all.state(&node) != ProcessState::Dead);
            if is_alive {
                self.node_log.append(NodeEvent::SlowStart { node, reason });
            } else if !is_held {
                let restart = failed_restart(&node, plan).filter(|_| action == "start");
                let exit = system.own_exit_time(&node).map(|time| self.clock.time_of(time));
                let at = exit.or(restart).unwrap_or_else(|| self.clock.now());
                self.node_log.append(NodeEvent::FoundDown { node, at, reason });
            }
        }
    }

    /// Prints why faults that were due were skipped, once for each kind and reason.
    fn say_skipped(&self, plan: &Plan) {
        let skipped = plan.faults.iter().filter(|fault| fault.outcome == Some(FaultOutcome::Skipped));
        let reasons: BTreeSet<_> =
            skipped.filter_map(|fault| Some((&fault.fault, fault.reason.as_deref()?))).collect();

        for (kind, reason) in reasons.into_iter().filter(|(_, reason)| *reason != NOT_REACHED) {
            self.progress.say(&format!("skipped the fault {kind}: {reason}"));
        }
    }

    fn log_failed_heals(&mut self, failed: FailedHeals) {
        for (node, time) in failed.crashed {
            let at = time.map_or_else(|| self.clock.now(), |time| self.clock.time_of(time));
            let reason = "it was started again, and then went down, at that time or earlier".to_owned();
            self.node_log.append(NodeEvent::FoundDown { node, at, reason });
        }

        let at = failed.since.map(|since| self.clock.time_of(since)).unwrap_or_default();
        match failed.nodes {
            Some(nodes) => nodes
                .into_iter()
                .for_each(|node| self.log_failed_heal(Some(node), at, failed.unhealed.clone())),
            None => self.log_failed_heal(None, at, failed.unhealed),
        }
    }

    /// Records that a heal failed, on `node` if that is known. `unhealed` are the faults that are still active.
    pub(in crate::run) fn log_failed_heal(&mut self, node: Option<String>, at: Time, unhealed: Vec<String>) {
        self.test.heal_failed = true;
        self.course.unhealed.clone_from(&unhealed);
        self.node_log.append(NodeEvent::FailedHeal { node, at, unhealed });
    }
}

/// When the heal of the node's last kill ended, if that heal failed to restart the node.
fn failed_restart(node: &str, plan: &Plan) -> Option<Time> {
    let all = plan.faults.iter().filter_map(|fault| Some((fault.completed()?, fault.facts())));
    let kills = all.filter(|(_, facts)| facts.killed.contains(node));
    let ([_, healed], facts) = kills.max_by_key(|(times, _)| *times)?;
    facts.left_down.contains(node).then(|| Time::from_ns(healed))
}
