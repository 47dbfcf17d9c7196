//! Disks that are full, fail or are slow under a running node. Evidence: the disk failed or delayed a call.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use growler_plan::site::DiskCall;
use growler_plan::undone::Undone;
use growler_plan::{FaultEntry, NodeName};
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::counters::{self, Counts};
use crate::cluster::{ClusterError, DiskErrors, ProcessState};
use crate::draw::{Draw, Drawn};
use crate::fault::kind::{
    Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, one_trial, parse,
};
use crate::fault::targets::Selector;
use crate::stage::{Capability, FaultId, Stage};

pub(crate) const FULL: FaultKind = FaultKind {
    name: "disk-full",
    heal: "free-disk",
    about: "fails writes that need space with ENOSPC, then restarts the nodes that got one; needs nodes with `run`",
    needs: &[Capability::Processes, Capability::Disks],
    effects: Effects { processes: OnProcesses::Restarted, links: OnLinks::None, data: OnData::Failing },
    draw: Draw::processes,
    trials: one_trial,
    fields: &[Selector::FIELDS],
    build: |id, planned| FailingDisk::build(id, planned, DiskErrors { full: true, ..DiskErrors::default() }),
};

pub(crate) const ERROR: FaultKind = FaultKind {
    name: "disk-error",
    heal: "repair-disk",
    about: "fails disk calls with EIO and then restarts the nodes that got one, or delays syncs; needs nodes with `run`",
    needs: &[Capability::Processes, Capability::Disks],
    effects: Effects { processes: OnProcesses::Restarted, links: OnLinks::None, data: OnData::Failing },
    draw: draw_error,
    trials: one_trial,
    fields: &[Selector::FIELDS, &["eio_every", "call", "sync_delay_ms"]],
    build: |id, planned| FailingDisk::build(id, planned, parse::<Fields>(planned)?.errors()?),
};

/// A process cannot be killed during a delayed sync, so the delay stays below the time that a kill may take.
const MAX_SYNC_DELAY_MS: u64 = 5_000;
/// One call in this many fails: every call, or so few that a node that survives the first error makes progress.
const EIO_EVERY: [u64; 4] = [1, 3, 10, 30];
/// How long a slow sync takes, in milliseconds.
const SYNC_DELAY_MS: std::ops::RangeInclusive<u64> = 50..=1_500;

#[derive(Debug, Deserialize)]
struct Fields {
    eio_every: Option<u64>,
    /// If it is set, only such calls fail.
    call: Option<DiskCall>,
    sync_delay_ms: Option<u64>,
}

impl Fields {
    /// With neither field, every call fails.
    fn errors(self) -> Result<DiskErrors, String> {
        if !matches!(self.call, None | Some(DiskCall::Write | DiskCall::Sync)) {
            return Err("the `call` of a disk-error is `write` or `sync`".to_owned());
        }
        let eio_every =
            self.eio_every.unwrap_or(u64::from(self.sync_delay_ms.is_none() || self.call.is_some()));
        match self.sync_delay_ms.unwrap_or(0) {
            0 if eio_every == 0 => Err("disk-error needs a positive eio_every or sync_delay_ms".to_owned()),
            ms if ms > MAX_SYNC_DELAY_MS => Err(format!("sync_delay_ms exceeds {MAX_SYNC_DELAY_MS}")),
            ms => Ok(DiskErrors {
                full: false,
                eio_every,
                eio_call: self.call,
                sync_delay: Duration::from_millis(ms),
            }),
        }
    }
}

/// The evidence from one node.
#[derive(Debug, Default, Serialize)]
struct NodeEvidence {
    #[serde(skip)]
    before: Counts,
    #[serde(flatten)]
    counts: Counts,
    /// It was dead at some time during the fault.
    down: bool,
    /// The heal restarted it.
    restarted: bool,
}

struct FailingDisk {
    id: FaultId,
    selector: Selector,
    errors: DiskErrors,
    seen: BTreeMap<NodeName, NodeEvidence>,
    /// The writes of failed syncs that a restart has discarded.
    undone: BTreeMap<NodeName, Undone>,
    healed: bool,
}

impl FailingDisk {
    fn build(id: FaultId, planned: &FaultEntry, errors: DiskErrors) -> Result<Box<dyn Fault>, String> {
        Ok(Box::new(Self {
            id,
            selector: Selector::new(planned)?,
            errors,
            seen: BTreeMap::new(),
            undone: BTreeMap::new(),
            healed: false,
        }))
    }

    /// The counters that this fault increments. An overlapping fault may increment the others.
    fn counters(&self) -> Vec<&'static str> {
        let DiskErrors { full, eio_every, sync_delay, .. } = self.errors;
        let all = [("enospc", full), ("eio", eio_every > 0), ("syncs_delayed", !sync_delay.is_zero())];
        all.into_iter().filter_map(|(name, moves)| moves.then_some(name)).collect()
    }

    fn look(&mut self, stage: &Stage) {
        let Some(processes) = stage.cluster().processes().filter(|_| !self.healed) else { return };
        for (node, seen) in &mut self.seen {
            seen.counts = counters::since(stage, node, &seen.before);
            seen.down |= processes.state(node) == ProcessState::Dead;
        }
    }
}

#[async_trait]
impl Fault for FailingDisk {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        let found = self.selector.find(stage).await?;
        for node in &found.targets {
            // An earlier loss is not this fault's.
            stage.take_undone(node);
            let before = counters::read(stage, node, &self.counters());
            self.seen.insert(node.clone(), NodeEvidence { before, ..NodeEvidence::default() });
        }
        let breaks = found.targets.iter().map(|node| stage.break_disk(self.id, node, self.errors));
        join_all(breaks).await.into_iter().collect::<Result<(), _>>()?;
        Ok(found)
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        self.look(stage);
        Evidence {
            shows: self.seen.values().flat_map(|seen| seen.counts.values()).any(|count| *count > 0),
            value: counters::with_undone(json!({ "disks": self.seen }), &self.undone),
            missing: "no disk call of a targeted node failed or was delayed; a program that preallocates its files \
                      meets a full disk only under more load or a longer --fault-window",
        }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        self.look(stage);
        self.healed = true;
        let id = self.id;
        let repairs = self.seen.iter_mut().map(|(node, seen)| async move {
            stage.repair_disk(id, node).await.map(|restarted| seen.restarted |= restarted)
        });
        let errors = join_all(repairs).await.into_iter().filter_map(Result::err).collect();
        self.undone.extend(counters::take_undone(stage, self.seen.keys()));
        errors
    }
}

fn draw_error(draw: &mut Draw) -> Drawn {
    let (targets, mut detail) = draw.processes();
    if draw.rng.random_bool(0.5) {
        detail["eio_every"] = json!(EIO_EVERY.choose(&mut draw.rng));
    } else {
        detail["sync_delay_ms"] = json!(draw.rng.random_range(SYNC_DELAY_MS));
    }
    (targets, detail)
}
