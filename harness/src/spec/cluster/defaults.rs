//! The mechanisms that nodes get without a key: clocks for all that growler creates, and disks for those with `run`.
//!
//! A file must work with them if it works without. So a run *leaves out* a default mechanism that the machine, the file or the
//! server cannot work with. It never does so for one that the file or a named fault asks for.

use std::collections::BTreeMap;

use growler_nemesis::stage::Capability;
use nix::unistd::geteuid;

use super::{ClusterFile, Condition, Node, Written, are_processes, needs};
use crate::mechanism::Mechanism;

/// Faults with these needs run commands of the file, which no run has tried before its load.
const RUN_COMMANDS: [Capability; 5] = [
    Capability::Custom,
    Capability::Upgrades,
    Capability::Membership,
    Capability::Replacement,
    Capability::Splits,
];

impl Written {
    pub(super) fn default_mechanisms(&self, nodes: &BTreeMap<String, Node>) -> Vec<Mechanism> {
        let has_clocks = self.clocks.is_none() && (are_processes(nodes) || self.compose.is_some());
        let has_disks = self.disks.is_none() && are_processes(nodes);
        [has_clocks.then_some(Mechanism::Clocks), has_disks.then_some(Mechanism::Disks)]
            .into_iter()
            .flatten()
            .collect()
    }
}

impl ClusterFile {
    /// Goes without this mechanism if it is only a default. `why` is a clause for the summary.
    pub(crate) fn leave_out(&mut self, mechanism: Mechanism, why: &str) {
        if self.defaults.contains(&mechanism) {
            self.defaults.retain(|other| *other != mechanism);
            self.mechanisms.retain(|other| *other != mechanism);
            self.has_crash_points &= mechanism != Mechanism::Disks;
            self.left_out.push((mechanism, why.to_owned()));
        }
    }

    /// A command that works on a node's files would outlive a power loss of that node.
    pub(super) fn leave_data_to_maintenance(&mut self) {
        if let Some((name, _)) = self.maintenance.iter().find(|(_, command)| command.uses_data()) {
            self.leave_out(Mechanism::Disks, &format!("the maintenance command {name} uses `data`"));
        }
    }

    /// Why disks could make a command fail once the load has begun, in a run with these kinds of fault. An ordinary user mounts
    /// them in a user namespace, where `sudo` has no rights, and `ssh` may distrust its files.
    pub(crate) fn risk_of_user_namespace(&self, kinds: &[String]) -> Option<String> {
        if geteuid().is_root() || self.uses(Mechanism::Namespaces) {
            return None;
        }
        let runs_commands = |kind: &&String| {
            self.lacks(kind).is_none() && needs(kind).iter().any(|need| RUN_COMMANDS.contains(need))
        };
        let of_fault = || kinds.iter().find(runs_commands).map(|kind| format!("the fault {kind}"));
        let subject = self.key_with_risky_command().map(|key| format!("`{key}`")).or_else(of_fault)?;
        Some(format!("{subject} may not work in a user namespace; `disks = true` tries it"))
    }

    /// A failure of the first two commands would do harm. That of the others only weakens the test, and most need no rights.
    fn key_with_risky_command(&self) -> Option<&'static str> {
        let needs_rights = |command: &str| {
            command
                .split(|letter: char| !letter.is_alphanumeric())
                .any(|word| ["sudo", "ssh"].contains(&word))
        };
        let mut leads = self.nodes.values().filter_map(|node| node.leads.as_ref());
        let risks = [
            ("tear-down", self.tear_down.is_some()),
            ("halt-when", matches!(self.halt_when, Some(Condition::Command(_)))),
            (
                "leads",
                leads.any(|probe| matches!(probe, Condition::Command(command) if needs_rights(command))),
            ),
            ("maintenance", self.maintenance.values().any(|command| needs_rights(&command.run))),
        ];
        risks.into_iter().find_map(|(key, is_risky)| is_risky.then_some(key))
    }

    /// Whether the file leaves open what skew the system tolerates, so that a node may exit under one by design.
    pub(crate) fn may_exit_under_skew(&self) -> bool {
        self.defaults.contains(&Mechanism::Clocks) && self.max_skew.is_none()
    }
}
