//! `[membership]` in a cluster file: the commands that change the cluster's shape, and those that show it.
//!
//! The *shape* is the cluster's members and partitions. A *spare* is a node that may join later. A *cell* is a group of nodes
//! with its own tables. A *capability* is a feature of a cluster that a fault may need.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context;
use growler_checker::collections::collect_tree::CollectTree;
use growler_nemesis::stage::Capability;
use serde::Deserialize;

use super::{ClusterFile, Node, Variables};

/// The section `[membership]`. Its commands are templates.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct MembershipCommands {
    /// Run for a spare before its first start.
    pub(crate) join: Option<String>,
    /// Run for a member before it is killed for good.
    pub(crate) leave: Option<String>,
    /// Run for a dead node whose data is lost, before it starts again.
    pub(crate) replace: Option<String>,
    pub(crate) split: Option<String>,
    /// Prints the members' names.
    pub(crate) members: Option<String>,
    /// Prints the placement as JSON.
    pub(crate) placement: Option<String>,
    /// The fewest members that a cell may be left with.
    pub(crate) minimum: Option<usize>,
}

impl MembershipCommands {
    /// Checks that the commands render with a node's `variables`.
    pub(super) fn check(&self, variables: &Variables) -> anyhow::Result<()> {
        let changes = [("join", &self.join), ("leave", &self.leave), ("replace", &self.replace)];
        let others = [("split", &self.split), ("members", &self.members), ("placement", &self.placement)];
        for (commands, via) in [(changes, Some(variables.members.get(0).clone())), (others, None)] {
            let variables = Variables { via, ..variables.clone() };
            for (name, command) in commands {
                command.iter().try_for_each(|command| variables.fill(command).map(drop)).context(name)?;
            }
        }
        Ok(())
    }

    pub(crate) fn minimum(&self) -> usize {
        self.minimum.unwrap_or(3).max(1)
    }
}

impl ClusterFile {
    /// Maps each node's name to the field that `label` selects, its zone or its cell. Nodes without one are left out.
    pub(crate) fn labels(&self, label: fn(&Node) -> &Option<String>) -> BTreeMap<String, String> {
        self.nodes.iter().filter_map(|(name, node)| Some((name.clone(), label(node).clone()?))).collect_tree()
    }

    pub(crate) fn spares(&self) -> Vec<String> {
        self.nodes.iter().filter(|(_, node)| node.is_spare).map(|(name, _)| name.clone()).collect()
    }

    /// The same cluster without its spares, for a run in which none can join.
    pub(crate) fn without_spares(&self) -> Self {
        let mut file = self.clone();
        file.nodes.retain(|_, node| !node.is_spare);
        file.access.urls = file.client_urls();
        file
    }

    /// A phrase that names what the file lacks for the capability `need`, if that concerns membership, replacement, splits,
    /// zones, cells or regions. `None` if it lacks nothing, and for any other capability.
    pub(super) fn lacks_for_shape(&self, need: Capability) -> Option<&'static str> {
        let commands = &self.membership;
        let can_lose_one = |labels: BTreeMap<String, String>| {
            let names: BTreeSet<_> = labels.values().collect();
            let size = |name| labels.values().filter(|label| *label == name).count();
            names.len() > 1
                && (self.is_ours() || names.iter().all(|name| size(*name) <= self.max_unavailable))
        };
        let (has, needed) = match need {
            Capability::Membership => {
                (commands.join.is_some() && commands.leave.is_some(), "`join` and `leave` under [membership]")
            }
            Capability::Replacement => (
                commands.replace.is_some() && (commands.members.is_some() || commands.placement.is_some()),
                "`replace`, and `members` or `placement`, under [membership]",
            ),
            Capability::Splits => (
                commands.split.is_some() && commands.placement.is_some(),
                "`split` and `placement` under [membership]",
            ),
            Capability::Zones => {
                (can_lose_one(self.labels(|node| &node.zone)), "two zones, none above max-unavailable")
            }
            Capability::Cells => {
                (can_lose_one(self.labels(|node| &node.cell)), "two cells, none above max-unavailable")
            }
            Capability::Regions => (false, "the regions of the bundled store"),
            Capability::Processes
            | Capability::Network
            | Capability::Clocks
            | Capability::Requests
            | Capability::Shutdown
            | Capability::Upgrades
            | Capability::Custom
            | Capability::Packets
            | Capability::Disks
            | Capability::Load => return None,
        };
        (!has).then_some(needed)
    }
}
