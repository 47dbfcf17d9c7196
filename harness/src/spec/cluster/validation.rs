//! Validates the sections of a cluster file against its nodes.
//!
//! A *mechanism* is something that a cluster file can put around its nodes for faults: network namespaces, clocks or disks.
//! `Written` is the file as parsed. Its templates are checked by rendering them with example variables.

use std::collections::BTreeMap;

use anyhow::{Context, bail};
use growler_nemesis::network::switch::SwitchNetwork;
use growler_results::text::values::is_name_character;

use super::agent::have_agents;
use super::{Lifecycle, Maintenance, NetworkKind, Node, Ports, Text, Variables, Written, are_processes};
use crate::mechanism::Mechanism;
use crate::spec::sizes::check_nodes;

impl Written {
    /// Validates the nodes, and returns them by name with the defaults of `[node]` applied. `text` is the file's source, for
    /// errors. `example` gives the example variables of the node at an index, with these ports.
    pub(super) fn nodes(
        &self,
        text: &Text<'_>,
        example: impl Fn(usize, &Ports) -> Variables,
    ) -> anyhow::Result<BTreeMap<String, Node>> {
        let defaults = self.node.clone().or_endpoint(self.endpoint.clone());
        let mut nodes = BTreeMap::new();
        for (index, (name, own)) in self.nodes.iter().enumerate() {
            let (at, name) = (text.at(name), name.get_ref());
            let is_plain = name.chars().all(|c| is_name_character(c) || "-_.".contains(c));
            // A name is a directory, and an argument of commands.
            let is_misread = matches!(name.as_str(), "" | "." | "..") || name.starts_with('-');
            if !is_plain || is_misread || name == growler_plan::CLIENTS {
                bail!("{at}: a node cannot be called `{name}`: use letters, digits and inner hyphens");
            }
            let node = own.clone().over(defaults.clone());
            if node.has_fixed_ports() && self.network == NetworkKind::Proxies && self.compose.is_none() {
                bail!("{at}: fixed ports need `{}` or `compose`", Mechanism::Namespaces.setting());
            }
            let variables = example(index, &node.ports());
            nodes.insert(name.clone(), node.checked(text, &at, &variables)?);
        }
        Ok(nodes)
    }

    pub(super) fn check_size(&self, text: &Text<'_>) -> anyhow::Result<()> {
        if self.nodes.is_empty() {
            bail!("{}: no [nodes.NAME] section: a cluster needs at least one node", text.name);
        }
        check_nodes(self.nodes.len()).with_context(|| text.name.clone())
    }

    /// Rejects a `tear-down` without `exists`. Data can outlive its nodes, so growler cannot tell by itself whether that command
    /// would delete something older than the run.
    pub(super) fn check_tear_down(&self, text: &Text<'_>) -> anyhow::Result<()> {
        let Some(tear_down) = self.tear_down.as_ref().filter(|_| self.exists.is_none()) else {
            return Ok(());
        };
        bail!(
            "{}: `tear-down` needs `exists`, a command that succeeds if what it deletes is already there, such as \
             `test -e DIRECTORY` or `docker volume inspect NAME`. If it deletes no data, write `exists = \"false\"`",
            text.at(tear_down)
        )
    }

    /// Validates the custom faults, for every node that they may target.
    pub(super) fn check_faults(
        &self,
        text: &Text<'_>,
        nodes: &BTreeMap<String, Node>,
        example: impl Fn(usize, &Ports) -> Variables,
    ) -> anyhow::Result<()> {
        for (name, fault) in &self.faults {
            let targets = if fault.get_ref().is_per_node() { nodes.len() } else { 1 };
            for (index, node) in nodes.values().enumerate().take(targets) {
                let has_log = self.compose.is_some() || matches!(node.lifecycle, Lifecycle::Process(_));
                let checked = fault.get_ref().check(&example(index, &node.ports), has_log);
                checked.with_context(|| format!("{}: faults.{name}", text.at(fault)))?;
            }
        }
        Ok(())
    }

    /// Validates the `[maintenance.NAME]` commands for every node, and returns them by name.
    pub(super) fn maintenance(
        &self,
        text: &Text<'_>,
        nodes: &BTreeMap<String, Node>,
        example: impl Fn(usize, &Ports) -> Variables,
    ) -> anyhow::Result<BTreeMap<String, Maintenance>> {
        let mut commands = BTreeMap::new();
        for (name, command) in &self.maintenance {
            for (index, node) in nodes.values().enumerate() {
                let checked = command.get_ref().check(&example(index, &node.ports), self.disks == Some(true));
                checked.with_context(|| format!("{}: maintenance.{name}", text.at(command)))?;
            }
            commands.insert(name.clone(), command.get_ref().clone());
        }
        Ok(commands)
    }

    /// The mechanisms that the file opts into: namespaces, clocks and disks. Fails if its nodes cannot have them.
    pub(super) fn mechanisms(
        &self,
        text: &Text<'_>,
        nodes: &BTreeMap<String, Node>,
    ) -> anyhow::Result<Vec<Mechanism>> {
        let opted = [
            (Mechanism::Namespaces, self.network == NetworkKind::Namespaces),
            (Mechanism::Clocks, self.clocks == Some(true)),
            (Mechanism::Disks, self.disks == Some(true)),
        ];
        let mechanisms: Vec<_> =
            opted.into_iter().filter_map(|(mechanism, on)| on.then_some(mechanism)).collect();
        let by_agents = have_agents(nodes).then_some(Mechanism::Clocks);
        let local = mechanisms.iter().find(|mechanism| Some(**mechanism) != by_agents);
        if let Some(mechanism) = local.filter(|_| !are_processes(nodes)) {
            bail!("{}: `{}` needs `run` for every node", text.name, mechanism.setting());
        }
        if self.network == NetworkKind::Namespaces && nodes.len() > SwitchNetwork::MAX_NODES {
            bail!("{}: namespaces hold at most {} nodes", text.name, SwitchNetwork::MAX_NODES);
        }
        if self.max_skew.is_some_and(|skew| skew.is_zero()) {
            bail!("{}: `max-skew` must be positive; for no skew, write `clocks = false`", text.name);
        }
        let has_disks = self.disks.unwrap_or(are_processes(nodes));
        if let Some(patterns) = self.corrupt_files.as_ref().filter(|_| !has_disks) {
            bail!("{}: `corrupt-files` needs `{}`", text.at(patterns), Mechanism::Disks.setting());
        }
        Ok(mechanisms)
    }
}
