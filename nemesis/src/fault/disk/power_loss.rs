//! Kills nodes and discards their unsynced writes. Evidence: a process died after writing to its disk, or writes were lost. A
//! program that syncs everything loses 0 bytes.
//!
//! With `tear`, some overwritten sectors and a prefix of the appends survive. A power loss during a sync may keep all, part
//! or none of its writes.
//!
//! A power loss just after an unsynced call would undo that call, and so test only the moment before it. With `or_kill`, it
//! becomes a kill at such a crash point.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use futures_util::future::join_all;
use growler_plan::site::Moment;
use growler_plan::undone::Undone;
use growler_plan::{FaultEntry, NodeName};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use serde::Deserialize;
use serde_json::{Value, json};

use super::counters::{self, Counts};
use crate::cluster::ClusterError;
use crate::draw::Drawn;
use crate::fault::kind::{
    Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, one_trial, parse, with,
};
use crate::fault::process::crash_point;
use crate::fault::process::kill::{self, Kill};
use crate::fault::targets::Selector;
use crate::stage::{Capability, Stage};

pub(crate) const KIND: FaultKind = FaultKind {
    name: "power-loss",
    heal: "power-on",
    about: "kills nodes, discards or tears their unsynced writes, and restarts them; needs nodes with `run`",
    needs: &[Capability::Processes, Capability::Disks],
    effects: Effects { processes: OnProcesses::Down, links: OnLinks::None, data: OnData::Lost },
    draw: |draw| with_tear(draw.processes(), &mut draw.rng),
    trials: one_trial,
    fields: &[Selector::FIELDS, crash_point::FIELDS, &[TEAR, OR_KILL]],
    build: |id, planned| {
        Ok(Box::new(PowerLoss {
            kill: Kill::new(id, planned)?,
            fields: parse(planned)?,
            is_kill: false,
            disks: BTreeMap::new(),
            halted: BTreeSet::new(),
            undone: BTreeMap::new(),
        }))
    },
};

pub(crate) const TEAR: &str = "tear";
pub(crate) const OR_KILL: &str = "or_kill";

const LOSSES: [&str; 4] = ["bytes_lost", "writes_torn", "entries_lost", "resizes_lost"];
const WRITTEN: &str = "bytes_written";

#[derive(Debug, Deserialize)]
struct Fields {
    /// Chooses the unsynced writes that survive, whole or in part. Without it none does.
    tear: Option<u64>,
    /// Whether it may become a kill at its crash point.
    #[serde(default)]
    or_kill: bool,
    #[serde(default)]
    pick: u64,
}

struct PowerLoss {
    kill: Kill,
    fields: Fields,
    /// Whether it has become a kill.
    is_kill: bool,
    /// For each disk that lost power: its losses, and the bytes ever written to it.
    disks: BTreeMap<NodeName, Counts>,
    /// The targets that a disk error had stopped already.
    halted: BTreeSet<NodeName>,
    undone: BTreeMap<NodeName, Undone>,
}

impl PowerLoss {
    async fn cut_power(&mut self, nodes: &[NodeName], stage: &Stage) -> Result<(), ClusterError> {
        stage.begin_power_loss(nodes);
        let cuts = nodes.iter().zip(0..).map(|(node, index)| {
            let tear = self.fields.tear.map(|seed| seed.wrapping_add(index));
            async move {
                let before = counters::read(stage, node, &LOSSES);
                stage.cut_power(node, tear).await?;
                let mut counts = counters::since(stage, node, &before);
                counts.extend(counters::read(stage, node, &[WRITTEN]));
                Ok((node.clone(), counts))
            }
        });
        self.disks = join_all(cuts).await.into_iter().collect::<Result<_, ClusterError>>()?;
        self.undone = counters::take_undone(stage, nodes);

        for node in nodes {
            if stage.has_halted(node).await {
                self.halted.insert(node.clone());
            }
        }
        Ok(())
    }
}

#[async_trait]
impl Fault for PowerLoss {
    async fn await_moment(&mut self, stage: &Stage) -> Result<(), String> {
        self.kill.await_moment(stage).await?;

        let Some(strike) = self.kill.strike() else { return Ok(()) };
        if let Some(disks) = stage.cluster().crash_points().filter(|_| strike.point.moment == Moment::Within)
        {
            disks.tear_latest_write(&strike.node);
            self.fields.tear.get_or_insert(self.fields.pick);
        }
        if !strike.point.follows_unsynced_call() {
            return Ok(());
        }
        self.is_kill = self.fields.or_kill;
        // Nobody has chosen a tear for a point that was reached in passing, and without one the call cannot survive.
        if strike.is_in_passing {
            self.fields.tear.get_or_insert(self.fields.pick);
        }
        Ok(())
    }

    fn changed_kind(&self) -> Option<&'static FaultKind> {
        self.is_kill.then_some(&kill::KIND)
    }

    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        // All die before any disk is rolled back: that takes time, in which the others could sync.
        let mut found = self.kill.inject(stage).await?;
        if let Value::Object(fields) = &mut found.detail {
            fields.remove(OR_KILL);
            match self.fields.tear.filter(|_| !self.is_kill) {
                Some(tear) => fields.insert(TEAR.to_owned(), json!(tear)),
                None => fields.remove(TEAR),
            };
        }
        if !self.is_kill {
            self.cut_power(&found.targets, stage).await?;
        }
        Ok(found)
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        let processes = self.kill.evidence(stage).await;
        if self.is_kill {
            return processes;
        }

        let affected = |(node, counts): (&NodeName, &Counts)| {
            let has_died = self.kill.killed(node) || self.halted.contains(node);
            (has_died && counts[WRITTEN] > 0) || LOSSES.iter().any(|loss| counts[loss] > 0)
        };
        Evidence {
            shows: self.disks.iter().any(affected),
            value: counters::with_undone(with(&processes.value, "disks", &self.disks), &self.undone),
            missing: "no targeted node lost a write, or died after writing to its data directory",
        }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        self.kill.heal(stage).await
    }
}

/// Whether a power loss discarded anything, by its evidence. `None` for any other fault, and for one that reached no disk.
#[must_use]
pub fn discarded_anything(fault: &FaultEntry) -> Option<bool> {
    let disks =
        fault.evidence["disks"].as_object().filter(|disks| fault.fault == KIND.name && !disks.is_empty())?;
    Some(disks.values().any(|counts| LOSSES.iter().any(|loss| counts[loss].as_u64() > Some(0))))
}

/// Makes half of the power losses tear writes.
pub(crate) fn with_tear((targets, mut detail): Drawn, rng: &mut ChaCha8Rng) -> Drawn {
    if rng.random_bool(0.5) {
        detail[TEAR] = json!(rng.random::<u32>());
    }
    (targets, detail)
}
