//! Resolves a fault's targets: named nodes, or at injection the holder of a role or the targets of another fault.

use growler_plan::{FaultEntry, NodeName};
use serde::Deserialize;
use serde_json::Value;

use super::kind::{Injected, parse, with};
use crate::cluster::ClusterError;
use crate::stage::{FaultId, Stage};

/// A role that a node can have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Role {
    Leader,
    /// The node whose log line began the fault.
    Logger,
}

#[derive(Debug, Default, Deserialize)]
struct Fields {
    role: Option<Role>,
    #[serde(default)]
    pick: u64,
    /// The plan index of the fault whose targets this one shares.
    like: Option<FaultId>,
    /// Set by the nemesis, once `after_log` is met.
    logged_by: Option<NodeName>,
}

/// How a fault chooses its targets.
#[derive(Debug)]
pub(crate) struct Selector {
    fields: Fields,
    targets: Vec<NodeName>,
    detail: Value,
    /// No other node may replace a lost target.
    fixed: bool,
}

impl Selector {
    /// The fields of a detail that it reads or records.
    pub(crate) const FIELDS: &[&str] = &["role", "pick", "like", "leader_known"];

    pub(crate) fn new(planned: &FaultEntry) -> Result<Self, String> {
        let fields: Fields = parse(planned)?;
        Ok(Self { fields, targets: planned.targets.clone(), detail: planned.detail.clone(), fixed: false })
    }

    /// The same, never moved to another node.
    pub(crate) fn fixed(self) -> Self {
        Self { fixed: true, ..self }
    }

    /// Whether the targets are known only at injection.
    pub(crate) fn is_dynamic(&self) -> bool {
        self.fields.role.is_some() || self.fields.like.is_some()
    }

    /// The targets and the detail as the plan has them.
    pub(crate) fn as_planned(&self) -> Injected {
        Injected { targets: self.targets.clone(), detail: self.detail.clone() }
    }

    /// Resolves the targets. If no leader is known, `pick` chooses among all nodes. Nodes that are not current members are left
    /// out. If none remains, or all were lost to corruption, the fault moves to another node. The detail records both
    /// substitutions.
    pub(crate) async fn find(&self, stage: &Stage) -> Result<Injected, ClusterError> {
        let found = self.resolve(stage).await?;
        let serving = stage.roster().serving();
        let mut targets: Vec<_> =
            found.targets.iter().filter(|node| serving.contains(node)).cloned().collect();
        // Changes may run late, so the plan's idea of all nodes can be out of date.
        if found.detail["shape"] == "all" && !stage.cluster().spares().is_empty() {
            targets.clone_from(&serving);
        }
        if self.fixed || !targets.iter().all(|node| stage.is_lost(node)) {
            return Ok(Injected { targets, ..found });
        }
        Ok(match serving.into_iter().find(|node| !stage.is_lost(node)) {
            Some(other) => {
                Injected { targets: vec![other], detail: with(&found.detail, "instead_of", &found.targets) }
            }
            None => found,
        })
    }

    async fn resolve(&self, stage: &Stage) -> Result<Injected, ClusterError> {
        if let Some(other) = self.fields.like {
            let met =
                stage.met(other).ok_or_else(|| no_node("?", "the fault that it follows hit no node"))?;
            return Ok(Injected { targets: met, detail: self.detail.clone() });
        }
        if self.fields.role == Some(Role::Logger) {
            let node = self.fields.logged_by.clone();
            let node = node.ok_or_else(|| no_node("?", "the role `logger` needs `after_log`"))?;
            return Ok(Injected { targets: vec![node], detail: self.detail.clone() });
        }
        let nodes = stage.cluster().nodes();
        let Some(Role::Leader) = self.fields.role else {
            return match self.targets.iter().find(|t| !nodes.contains(t)) {
                Some(stranger) => Err(no_node(stranger, "the cluster has no such node")),
                None if self.targets.is_empty() => Err(no_node("?", "the plan names no target")),
                None => Ok(self.as_planned()),
            };
        };
        if let Some(leader) = stage.leader(self.fields.pick).await {
            let mut detail = self.detail.clone();
            detail.as_object_mut().and_then(|fields| fields.remove("leader_known"));
            return Ok(Injected { targets: vec![leader], detail });
        }
        let nodes = stage.roster().serving();
        let count = u64::try_from(nodes.len()).unwrap_or(1).max(1);
        let any = usize::try_from(self.fields.pick % count).unwrap_or(0);
        let target = nodes.into_iter().nth(any).ok_or_else(|| no_node("?", "the cluster has no node"))?;
        Ok(Injected { targets: vec![target], detail: with(&self.detail, "leader_known", &false) })
    }
}

fn no_node(node: &str, reason: &str) -> ClusterError {
    ClusterError::new("target", node, reason)
}
