//! Ends the load once a node has certainly crashed, in a run that ends at its first violation.
//!
//! Exits and alarms enter the node log only after the load, with the interventions that may explain them. So the judge of the nodes
//! gets a preview. It sees each *suspect*, such as an exit, one look after it was found, when its explanation is known.

use std::time::Duration;

use growler_checker::anomaly::NODE_CRASHED;
use growler_nemesis::cluster::ProcessState;
use growler_results::files::test_file::StoppedEarly;
use growler_results::verdict::Expectations;
use growler_results::verdict::node_events::{EndCause, NodeEvent};
use growler_results::verdict::nodes::judge_nodes;

use crate::run::Run;
use crate::run::control::Control;
use crate::target::System;

const LOOK_EVERY: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(in crate::run) struct CrashWatch {
    next_look: Duration,
    /// Those of the last look.
    suspects: Vec<NodeEvent>,
}

impl Run {
    /// Returns whether the loss of a node ends the load, and then reports and records the early stop.
    pub(super) fn heed_crashes(&mut self, system: &System, control: &Control) -> bool {
        let Some(reason) = self.lost_node(system) else { return false };
        self.progress.say(&format!("{reason}: the run is stopped early"));
        self.test.timings.stopped_early = Some(StoppedEarly { at_ns: self.clock.now_ns(), reason });
        self.course.has_lost_node = true;
        control.note_lost_node();
        true
    }

    pub(super) fn allows_crashes(&self) -> bool {
        Expectations { allow: self.spec.options.allow.clone(), ..Expectations::default() }
            .permit(NODE_CRASHED)
    }

    fn lost_node(&mut self, system: &System) -> Option<String> {
        let now = self.clock.elapsed();
        if now < self.course.crash_watch.next_look || !self.spec.ends_early() || self.window.is_some() {
            return None;
        }
        self.course.crash_watch.next_look = now + LOOK_EVERY;
        if self.allows_crashes() {
            return None;
        }

        let mut found = system.preview_failures(self.clock);
        found.retain(|event| self.is_decidable(event));
        let suspects = std::mem::replace(&mut self.course.crash_watch.suspects, found);
        if suspects.is_empty() {
            return None;
        }
        let interventions = system.preview_interventions(self.clock);
        let verdict = self.node_log.read(|log| judge_nodes(&[log, &suspects, &interventions].concat()));
        let crashed = verdict.crashes.first().map(|crash| format!("{} had crashed", crash.node));
        crashed.or(verdict.exited_under_skew.map(|node| format!("{node} had exited under clock skew")))
    }

    /// Faults and maintenance commands enter the node log at their end, and may explain how a supervised server ended.
    fn is_decidable(&self, event: &NodeEvent) -> bool {
        match event {
            NodeEvent::ServerEnd { cause: EndCause::Crash(_), .. } => true,
            NodeEvent::ServerEnd { cause: EndCause::Failure(_), .. } => {
                self.spec.faults.maintenance.is_empty()
            }
            NodeEvent::ServerEnd { .. } => false,
            _ => true,
        }
    }

    /// Whether final reads can show anything after a crash. A node that is down may hold the only copy of a write, unless reads
    /// are strong, and those need a majority.
    pub(super) fn can_read_after_crash(&mut self, system: &System) -> bool {
        let (cluster, nodes) = (system.cluster(), system.roster().serving());
        let is_dead =
            |node: &&String| cluster.processes().is_some_and(|all| all.state(node) == ProcessState::Dead);
        let dead = nodes.iter().filter(is_dead).count();
        self.course.trusts_only_strong_reads |= dead > 0;
        dead == 0 || (self.has_strong_final_reads() && 2 * dead < nodes.len())
    }
}
