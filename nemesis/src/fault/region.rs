//! Faults of a whole region. Each has the evidence of the fault that it applies to the region's nodes.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::clock::Clock;
use super::domain::{DomainFault, kill};
use super::network::delay;
use super::network::partition::Partition;
use super::{Draws, Fault, FaultKind, parse, with};
use crate::cluster::{ClockSetting, NodeName};
use crate::network::grudge::complete;
use crate::plan::PlannedFault;
use crate::stage::{Capability, FaultId};

pub(crate) const LOSS: FaultKind = FaultKind {
    name: "region",
    heal: "start-region",
    about: "kills all nodes of one region and restarts them",
    needs: &[Capability::Regions, Capability::Processes],
    draws: Draws::Pick,
    build: |id, planned| DomainFault::build(id, planned, |cluster| cluster.regions(), kill),
};

pub(crate) const PARTITION: FaultKind = FaultKind {
    name: "region-partition",
    heal: "heal-region-partition",
    about: "cuts one region off from the others; clients still reach it",
    needs: &[Capability::Regions, Capability::Network],
    draws: Draws::Pick,
    build: |id, planned| DomainFault::build(id, planned, |cluster| cluster.regions(), isolate),
};

pub(crate) const DELAY: FaultKind = FaultKind {
    name: "region-delay",
    heal: "heal-region-delay",
    about: "delays every byte between one region and the others",
    needs: &[Capability::Regions, Capability::Network],
    draws: Draws::RegionDelay,
    build: |id, planned| DomainFault::build(id, planned, |cluster| cluster.regions(), slow),
};

pub(crate) const CLOCK: FaultKind = FaultKind {
    name: "region-clock",
    heal: "reset-region-clock",
    about: "moves all clocks of one region forward or back by the same offset",
    needs: &[Capability::Regions, Capability::Clocks],
    draws: Draws::RegionClock,
    build: |id, planned| DomainFault::build(id, planned, |cluster| cluster.regions(), skew),
};

#[derive(Debug, Deserialize)]
struct Skew {
    offset_ns: i64,
}

fn isolate(id: FaultId, planned: &PlannedFault, outside: &[NodeName]) -> Result<Box<dyn Fault>, String> {
    let detail = with(&planned.detail, "grudge", &complete(&[&planned.targets, outside]));
    Ok(Box::new(Partition::new(id, &PlannedFault { detail, ..planned.clone() })?))
}

fn slow(id: FaultId, planned: &PlannedFault, outside: &[NodeName]) -> Result<Box<dyn Fault>, String> {
    let detail = with(&planned.detail, "links", &complete(&[&planned.targets, outside]));
    (delay::KIND.build)(id, &PlannedFault { detail, ..planned.clone() })
}

fn skew(id: FaultId, planned: &PlannedFault, _outside: &[NodeName]) -> Result<Box<dyn Fault>, String> {
    let Skew { offset_ns } = parse(planned)?;
    let setting = ClockSetting { offset_ns, drift_ppm: 0 };
    let clocks: BTreeMap<_, _> = planned.targets.iter().map(|node| (node, setting)).collect();
    let detail = with(&planned.detail, "clocks", &clocks);
    Ok(Box::new(Clock::new(id, &PlannedFault { detail, ..planned.clone() })?))
}
