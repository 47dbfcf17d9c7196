//! Faults that hit all current members of one failure domain: a zone, a cell or a region. Evidence: that of the fault that
//! hits them, which is `kill` for the loss of a domain.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use serde::Deserialize;

use super::process::kill::Kill;
use super::{Draws, Evidence, Fault, FaultKind, Injected, parse, with};
use crate::cluster::{Cluster, ClusterError, NodeName};
use crate::plan::PlannedFault;
use crate::stage::{Capability, FaultId, Stage};

pub(crate) const ZONE: FaultKind = FaultKind {
    name: "zone",
    heal: "start-zone",
    about: "kills all nodes of one zone and restarts them",
    needs: &[Capability::Zones, Capability::Processes],
    draws: Draws::Pick,
    build: |id, planned| DomainFault::build(id, planned, |cluster| cluster.zones(), kill),
};

pub(crate) const CELL: FaultKind = FaultKind {
    name: "cell",
    heal: "start-cell",
    about: "kills all nodes of one cell and restarts them",
    needs: &[Capability::Cells, Capability::Processes],
    draws: Draws::Pick,
    build: |id, planned| DomainFault::build(id, planned, |cluster| cluster.cells(), kill),
};

/// Each node's zone, cell or region.
type Labels = fn(&dyn Cluster) -> BTreeMap<NodeName, String>;

/// Makes the fault that hits the plan's targets, given the nodes outside their domain.
type Effect = fn(FaultId, &PlannedFault, &[NodeName]) -> Result<Box<dyn Fault>, String>;

pub(crate) fn kill(
    id: FaultId,
    planned: &PlannedFault,
    _outside: &[NodeName],
) -> Result<Box<dyn Fault>, String> {
    Ok(Box::new(Kill::new(id, planned)?))
}

#[derive(Debug, Deserialize)]
struct Fields {
    /// The domain; without it, `pick` chooses.
    name: Option<String>,
    #[serde(default)]
    pick: usize,
}

pub(crate) struct DomainFault {
    id: FaultId,
    planned: PlannedFault,
    fields: Fields,
    labels: Labels,
    effect: Effect,
    /// Made again once the domain is known.
    fault: Box<dyn Fault>,
}

impl DomainFault {
    pub(crate) fn build(
        id: FaultId,
        planned: &PlannedFault,
        labels: Labels,
        effect: Effect,
    ) -> Result<Box<dyn Fault>, String> {
        let (fields, fault) = (parse(planned)?, effect(id, planned, &[])?);
        Ok(Box::new(Self { id, planned: planned.clone(), fields, labels, effect, fault }))
    }
}

#[async_trait]
impl Fault for DomainFault {
    async fn admit(&mut self, stage: &Stage) -> Result<(), String> {
        let (labels, members) = ((self.labels)(stage.cluster()), stage.roster().serving());
        let names: BTreeSet<_> = members.iter().filter_map(|node| labels.get(node)).collect();
        let picked = names.iter().nth(self.fields.pick % names.len().max(1)).copied();
        let name = self.fields.name.as_ref().or(picked).filter(|name| names.contains(name));
        let noun = self.planned.fault.split('-').next().unwrap_or_default();
        let name = name.ok_or_else(|| format!("no member is in that {noun}"))?;
        let (targets, outside): (Vec<_>, Vec<_>) =
            members.into_iter().partition(|node| labels.get(node) == Some(name));
        let detail = with(&self.planned.detail, "name", name);
        self.fault =
            (self.effect)(self.id, &PlannedFault { targets, detail, ..self.planned.clone() }, &outside)?;
        Ok(())
    }

    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        self.fault.inject(stage).await
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        self.fault.evidence(stage).await
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        self.fault.heal(stage).await
    }
}
