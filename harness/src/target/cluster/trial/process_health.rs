//! Reports the processes that have died on a node while its manager process lived on, for runs and for `doctor`.
//!
//! The *manager* is the first process that the node's `pid` command prints. A *trial* is one injection of a kind of fault by
//! `growler doctor`.

use std::time::Instant;

use growler_checker::finding::Note;

use crate::target::cluster::OwnCluster;

#[derive(Debug, Default)]
pub(crate) struct ProcessHealth {
    /// Whether a process that `pid` printed is still missing.
    pub(crate) is_incomplete: bool,
    pub(crate) problems: Vec<String>,
}

impl OwnCluster {
    /// Notes on the processes that have died since the last call, and that only a node's `cgroup` names. Growler cannot
    /// tell whether those should have kept running.
    pub(crate) fn take_cgroup_notes(&self) -> Vec<Note> {
        let Some(agents) = self.nodes.agents.get() else { return Vec::new() };

        let mut notes = Vec::new();
        for (node, program) in agents.take_cgroup_losses() {
            let text = format!(
                "{node} lost a process `{program}` that only its `cgroup` names; unless that was a job, add it to `pid`"
            );
            notes.push(Note::remark(text));
        }
        notes
    }

    /// Waits up to the cluster file's `deadline` for the nodes' managers to replace the processes that died in the trials.
    /// Reports those that were not replaced, and those that vanished from a node's `cgroup`. Empty for nodes without agents.
    pub(crate) async fn await_processes(&self) -> ProcessHealth {
        let mut health = ProcessHealth::default();
        let Some(agents) = self.nodes.agents.get() else { return health };

        agents.list_settled_processes().await;
        let now = Instant::now();
        agents.confirm_exits(now).await;

        for (node, end) in agents.take_process_ends(now).iter().filter(|(_, end)| end.replaced.is_none()) {
            let limit =
                if end.node_down.is_some() { "before the node went down" } else { "within `deadline`" };
            health.is_incomplete |= end.node_down.is_none();
            health
                .problems
                .push(format!("{node} lost its process `{}`, and none replaced it {limit}", end.program));
        }

        health.problems.extend(self.take_cgroup_notes().into_iter().map(|note| note.text));
        health.problems.dedup();
        health
    }
}
