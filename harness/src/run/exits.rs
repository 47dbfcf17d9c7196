//! Notes the crashes and other exits of a run's nodes.

use growler_checker::finding::{Note, NoteKind};
use growler_results::verdict::{Crash, RunEnd};

use super::{Run, push_once};
use crate::spec::ClusterFile;
use crate::target::{JudgedExit, Judgement, System};

impl Run {
    pub(super) async fn note_exits(&mut self, system: &System) {
        if let Some(cluster) = system.own_cluster() {
            for exit in cluster.take_remote_exits(&self.interrupt).await {
                self.note_remote_exit(exit);
            }
            self.notes.warnings.extend(cluster.take_early_ends());
        }

        for crash in system.crashes(&self.clock) {
            // The nemesis or an agent may have seen the same crash, but not its cause.
            match self.notes.crashes.iter_mut().find(|known| known.node == crash.node) {
                Some(known) => {
                    known.at_ns = known.at_ns.min(crash.at_ns);
                    known.reason = format!("{}; {}", without_log(&known.reason), crash.reason);
                }
                None => self.notes.crashes.push(crash),
            }
        }
        self.notes.warnings.extend(system.excused());

        if let Some(outage) = self.notes.late_outage.take() {
            if outage.is_explained_by(&self.notes.crashes) {
                self.notes.warnings.push(outage.reason);
            } else {
                self.notes.environment.push(outage.reason);
            }
        }
    }

    /// Says so if a node could have crashed without failing the run.
    pub(super) fn unwatched_nodes(&self) -> Option<Note> {
        if self.spec.target.runs_nodes() || self.notes.has_started_remote_nodes {
            return None;
        }

        let text = if self.spec.target.cluster().is_some_and(ClusterFile::has_agents) {
            "`alarms` count, but the death of a node only after growler has started or restarted it"
        } else {
            RunEnd::UNWATCHED
        };
        Some(Note::new(NoteKind::NodesNotWatched, text))
    }

    fn note_remote_exit(&mut self, JudgedExit { node, time, judgement }: JudgedExit) {
        let at_ns = self.clock.at_ns(time);
        match judgement {
            Judgement::Crash(what) => {
                if self.notes.crashes.iter().all(|known| known.node != node) {
                    self.notes.crashes.push(Crash { node, at_ns, reason: format!("it {what}") });
                }
            }
            Judgement::Undecided(what) => {
                let recoveries = &mut self.test.timings.recoveries;
                recoveries.retain(|recovery| !recovery.missed() || recovery.deadline_ns < at_ns);
                self.note_possible_crash(&node, &what);
            }
            Judgement::StillDown(what) => self.note_possible_crash(&node, &what),
            Judgement::Note(what) => push_once(&mut self.notes.warnings, format!("{node} {what}")),
            Judgement::Expected => (),
        }
    }

    fn note_possible_crash(&mut self, node: &str, what: &str) {
        let note = Note::new(NoteKind::NodesNotWatched, "a node may have crashed unseen");
        let trouble = format!("{node} {what}, so growler cannot tell whether it crashed");
        push_once(&mut self.notes.typed, note);
        push_once(&mut self.notes.environment, trouble);
    }
}

/// The reason for a crash without its closing reference to the log, which the next reason repeats.
fn without_log(reason: &str) -> &str {
    let references = ["; see /", "; its log is nodes/"].iter().filter_map(|start| reason.rfind(start));
    &reason[..references.max().unwrap_or(reason.len())]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_reference_to_the_log_is_dropped() {
        assert_eq!(without_log("it exited; see /runs/a/nodes/n1/node.log"), "it exited");
        assert_eq!(without_log("a; b; its log is nodes/n1/node.log"), "a; b");
        assert_eq!(without_log("its process crashed"), "its process crashed");
    }
}
