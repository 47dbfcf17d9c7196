//! Whether the nodes' logs arrive. Without its log, a node's `alarms` cannot fire.

use growler_checker::finding::{Note, NoteKind};

use super::Agents;

/// What is wrong with the `logs` commands.
#[derive(Debug, Default)]
pub(crate) struct LogHealth {
    /// Why some `alarms` are not checked.
    pub(crate) error: Option<String>,
    pub(crate) notes: Vec<Note>,
}

impl Agents {
    pub(in crate::target::cluster) fn log_health(&self) -> LogHealth {
        let mut unchecked = Vec::new();
        let mut incomplete = Vec::new();
        let mut silent = Vec::new();
        for (name, node) in &self.nodes {
            let has_alarms = !self.file.nodes[name].alarms.is_empty();
            let is_empty = node.config.log.metadata().is_ok_and(|log| log.len() == 0);
            if node.remote.status().is_log_failing {
                let list = if has_alarms { &mut unchecked } else { &mut incomplete };
                list.push(name.as_str());
            } else if has_alarms && is_empty && self.has_run(name) {
                silent.push(name.as_str());
            }
        }

        let mut health = LogHealth::default();
        if !unchecked.is_empty() {
            health.error = Some(format!("`alarms` are not checked, because {}", failure(&unchecked)));
        }
        if !incomplete.is_empty() {
            health.notes.push(Note::remark(failure(&incomplete)));
        }
        // A quiet server looks the same as `tail -F` of the wrong file.
        if !silent.is_empty() {
            let text = format!(
                "`logs` printed nothing on {}; if it follows the wrong log, `alarms` cannot fire",
                silent.join(", ")
            );
            health.notes.push(Note::new(NoteKind::BlindSpot, text));
        }
        health
    }
}

fn failure(nodes: &[&str]) -> String {
    format!("`logs` keeps ending on {}; it must follow the log, so try it on the host", nodes.join(", "))
}
