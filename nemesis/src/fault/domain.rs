//! Faults that hit all current members of one failure domain: a zone, a cell or a region. Evidence: that of the fault that
//! hits them, which is `kill` for the loss of a domain.
//!
//! `region-delay` adds 20 to 80 ms each way, and `region-clock` moves the clocks by 0.2 to 5 s.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use growler_plan::{FaultEntry, NodeName};
use rand::RngExt;
use serde::Deserialize;
use serde_json::json;

use super::clock::{Clock, jump, sign};
use super::kind::{
    Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, no_trial, one_trial, parse,
    with,
};
use super::network::delay;
use super::network::partition::Partition;
use super::process::kill::Kill;
use crate::cluster::{ClockSetting, Cluster, ClusterError};
use crate::draw::{Draw, pick};
use crate::network::grudge::complete;
use crate::stage::{Capability, FaultId, Stage};

pub(crate) const ZONE: FaultKind = FaultKind {
    name: "zone",
    heal: "start-zone",
    about: "kills all nodes of one zone and restarts them",
    needs: &[Capability::Zones, Capability::Processes],
    effects: Effects { processes: OnProcesses::Down, links: OnLinks::None, data: OnData::None },
    draw: Draw::pick,
    trials: one_trial,
    fields: &[&["name", "pick"]],
    build: |id, planned| DomainFault::build(id, planned, ZONES, kill),
};

pub(crate) const CELL: FaultKind = FaultKind {
    name: "cell",
    heal: "start-cell",
    about: "kills all nodes of one cell and restarts them",
    needs: &[Capability::Cells, Capability::Processes],
    effects: Effects { processes: OnProcesses::Down, links: OnLinks::None, data: OnData::None },
    draw: Draw::pick,
    trials: one_trial,
    fields: &[&["name", "pick"]],
    build: |id, planned| DomainFault::build(id, planned, CELLS, kill),
};

pub(crate) const REGION: FaultKind = FaultKind {
    name: "region",
    heal: "start-region",
    about: "kills all nodes of one region and restarts them",
    needs: &[Capability::Regions, Capability::Processes],
    effects: Effects { processes: OnProcesses::Down, links: OnLinks::None, data: OnData::None },
    draw: Draw::pick,
    trials: no_trial,
    fields: &[&["name", "pick"]],
    build: |id, planned| DomainFault::build(id, planned, REGIONS, kill),
};

pub(crate) const REGION_PARTITION: FaultKind = FaultKind {
    name: "region-partition",
    heal: "heal-region-partition",
    about: "cuts one region off from the others; clients still reach it",
    needs: &[Capability::Regions, Capability::Network],
    effects: Effects { processes: OnProcesses::None, links: OnLinks::Cut, data: OnData::None },
    draw: Draw::pick,
    trials: no_trial,
    fields: &[&["name", "pick", "grudge"]],
    build: |id, planned| DomainFault::build(id, planned, REGIONS, isolate),
};

pub(crate) const REGION_DELAY: FaultKind = FaultKind {
    name: "region-delay",
    heal: "heal-region-delay",
    about: "delays every byte between one region and the others",
    needs: &[Capability::Regions, Capability::Network],
    effects: Effects { processes: OnProcesses::None, links: OnLinks::Delayed, data: OnData::None },
    draw: |Draw { rng, .. }| {
        (Vec::new(), json!({ "pick": pick(rng), "delay_ms": rng.random_range(REGION_DELAY_MS) }))
    },
    trials: no_trial,
    fields: &[&["name", "pick", "links", "delay_ms"]],
    build: |id, planned| DomainFault::build(id, planned, REGIONS, slow),
};

pub(crate) const REGION_CLOCK: FaultKind = FaultKind {
    name: "region-clock",
    heal: "reset-region-clock",
    about: "moves all clocks of one region forward or back by the same offset",
    needs: &[Capability::Regions, Capability::Clocks],
    effects: Effects { processes: OnProcesses::None, links: OnLinks::None, data: OnData::None },
    draw: |Draw { rng, .. }| {
        (Vec::new(), json!({ "pick": pick(rng), "offset_ns": sign(rng) * jump(REGION_JUMP_MS, rng) }))
    },
    trials: no_trial,
    fields: &[&["name", "pick", "clocks", "offset_ns"]],
    build: |id, planned| DomainFault::build(id, planned, REGIONS, skew),
};

/// The delay between regions in milliseconds: as between continents, and too little to act as a partition.
const REGION_DELAY_MS: std::ops::RangeInclusive<u64> = 20..=80;
/// The offset of a region's clocks in milliseconds: longer than replication takes, so that it decides conflicts.
const REGION_JUMP_MS: [f64; 2] = [200.0, 5_000.0];

/// A level of failure domains.
#[derive(Clone, Copy)]
struct Level {
    noun: &'static str,
    /// Each node's domain.
    labels: fn(&dyn Cluster) -> BTreeMap<NodeName, String>,
}

const ZONES: Level = Level { noun: "zone", labels: |cluster| cluster.zones() };
const CELLS: Level = Level { noun: "cell", labels: |cluster| cluster.cells() };
const REGIONS: Level = Level { noun: "region", labels: |cluster| cluster.regions() };

/// Builds the inner fault for the domain's nodes, given the nodes outside the domain.
type BuildInner = fn(FaultId, &FaultEntry, &[NodeName]) -> Result<Box<dyn Fault>, String>;

fn kill(id: FaultId, planned: &FaultEntry, _outside: &[NodeName]) -> Result<Box<dyn Fault>, String> {
    Ok(Box::new(Kill::new(id, planned)?))
}

#[derive(Debug, Deserialize)]
struct Skew {
    offset_ns: i64,
}

fn isolate(id: FaultId, planned: &FaultEntry, outside: &[NodeName]) -> Result<Box<dyn Fault>, String> {
    let detail = with(&planned.detail, "grudge", &complete(&[&planned.targets, outside]));
    Ok(Box::new(Partition::new(id, &FaultEntry { detail, ..planned.clone() })?))
}

fn slow(id: FaultId, planned: &FaultEntry, outside: &[NodeName]) -> Result<Box<dyn Fault>, String> {
    let detail = with(&planned.detail, "links", &complete(&[&planned.targets, outside]));
    (delay::KIND.build)(id, &FaultEntry { detail, ..planned.clone() })
}

fn skew(id: FaultId, planned: &FaultEntry, _outside: &[NodeName]) -> Result<Box<dyn Fault>, String> {
    let Skew { offset_ns } = parse(planned)?;
    let setting = ClockSetting { offset_ns, drift_ppm: 0 };
    let clocks: BTreeMap<_, _> = planned.targets.iter().map(|node| (node, setting)).collect();
    let detail = with(&planned.detail, "clocks", &clocks);
    Ok(Box::new(Clock::new(id, &FaultEntry { detail, ..planned.clone() })?))
}

#[derive(Debug, Deserialize)]
struct Fields {
    /// The domain; without it, `pick` chooses.
    name: Option<String>,
    #[serde(default)]
    pick: usize,
}

struct DomainFault {
    id: FaultId,
    planned: FaultEntry,
    fields: Fields,
    level: Level,
    inner: BuildInner,
    /// Rebuilt once the domain is known.
    fault: Box<dyn Fault>,
}

impl DomainFault {
    fn build(
        id: FaultId,
        planned: &FaultEntry,
        level: Level,
        inner: BuildInner,
    ) -> Result<Box<dyn Fault>, String> {
        let (fields, fault) = (parse(planned)?, inner(id, planned, &[])?);
        Ok(Box::new(Self { id, planned: planned.clone(), fields, level, inner, fault }))
    }
}

#[async_trait]
impl Fault for DomainFault {
    async fn admit(&mut self, stage: &Stage) -> Result<(), String> {
        let (labels, members) = ((self.level.labels)(stage.cluster()), stage.roster().serving());
        let names: BTreeSet<_> = members.iter().filter_map(|node| labels.get(node)).collect();
        let picked = names.iter().nth(self.fields.pick % names.len().max(1)).copied();
        let name = self.fields.name.as_ref().or(picked).filter(|name| names.contains(name));
        let name = name.ok_or_else(|| format!("no member is in that {}", self.level.noun))?;
        let (targets, outside): (Vec<_>, Vec<_>) =
            members.into_iter().partition(|node| labels.get(node) == Some(name));
        let detail = with(&self.planned.detail, "name", name);
        self.fault =
            (self.inner)(self.id, &FaultEntry { targets, detail, ..self.planned.clone() }, &outside)?;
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
