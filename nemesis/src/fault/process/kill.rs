//! Kills processes, and restarts them at the heal. Evidence: a process was alive and then dead; also its successor's id.

use std::collections::BTreeMap;

use async_trait::async_trait;
use futures_util::future::join_all;
use growler_plan::{FaultEntry, NodeName};
use serde::Serialize;
use serde_json::json;

use super::crash_point::{self, Aim, DueCrash};
use crate::cluster::trap::Strike;
use crate::cluster::{ClusterError, ProcessState};
use crate::draw::Draw;
use crate::fault::kind::{
    Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, one_trial,
};
use crate::fault::targets::Selector;
use crate::stage::{Capability, FaultId, Hold, Stage};

pub(crate) const KIND: FaultKind = FaultKind {
    name: "kill",
    heal: "start",
    about: "kills nodes with SIGKILL and restarts them: one, the leader, a minority, a majority or all",
    needs: &[Capability::Processes],
    effects: Effects { processes: OnProcesses::Down, links: OnLinks::None, data: OnData::None },
    draw: Draw::processes,
    trials: one_trial,
    fields: &[Selector::FIELDS, crash_point::FIELDS],
    build: |id, planned| Ok(Box::new(Kill::new(id, planned)?)),
};

/// The evidence from one node.
#[derive(Debug, Default, Serialize)]
struct NodeEvidence {
    pid_before: Option<u32>,
    /// It was alive before.
    alive_before: bool,
    dead: bool,
    pid_after: Option<u32>,
}

pub(crate) struct Kill {
    id: FaultId,
    selector: Selector,
    aim: Option<Aim>,
    due: Option<DueCrash>,
    seen: BTreeMap<NodeName, NodeEvidence>,
    healed: bool,
}

impl Kill {
    pub(crate) fn new(id: FaultId, planned: &FaultEntry) -> Result<Self, String> {
        Ok(Self { aim: Aim::of(planned)?, ..Self::of(id, Selector::new(planned)?) })
    }

    pub(crate) fn of(id: FaultId, selector: Selector) -> Self {
        Self { id, selector, aim: None, due: None, seen: BTreeMap::new(), healed: false }
    }

    /// Whether the evidence so far shows this node alive before and dead after.
    pub(crate) fn killed(&self, node: &str) -> bool {
        self.seen.get(node).is_some_and(|seen| seen.alive_before && seen.dead)
    }

    /// The disk call at which it is about to strike, if it has waited for one.
    pub(crate) fn strike(&self) -> Option<Strike> {
        self.due.as_ref()?.strike()
    }

    fn note_targets(&mut self, targets: &[NodeName], stage: &Stage) {
        let Some(processes) = stage.cluster().processes() else { return };
        for node in targets {
            let pid_before = processes.pid(node);
            // A node that is shutting down is gone before this fault can kill it.
            let alive_before = processes.state(node) != ProcessState::Dead && !stage.is_shutting_down(node);
            let seen = NodeEvidence { pid_before, alive_before, ..NodeEvidence::default() };
            self.seen.insert(node.clone(), seen);
        }
    }

    async fn crash(&mut self, due: DueCrash, stage: &Stage) -> Result<Injected, ClusterError> {
        due.run_on().await;
        self.note_targets(&due.found.targets, stage);

        let crashes = due.found.targets.iter().map(|node| stage.crash(self.id, node));
        join_all(crashes).await.into_iter().collect::<Result<(), _>>()?;
        Ok(due.finish())
    }

    /// As the injection, but each target first gets the chance to exit by itself.
    pub(crate) async fn shut_down(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        let found = self.selector.find(stage).await?;
        self.note_targets(&found.targets, stage);

        let stops = found.targets.iter().map(|node| stage.shut_down(self.id, node));
        join_all(stops).await.into_iter().collect::<Result<Vec<_>, _>>()?;
        Ok(found)
    }
}

#[async_trait]
impl Fault for Kill {
    async fn await_moment(&mut self, stage: &Stage) -> Result<(), String> {
        let Some(aim) = &self.aim else { return Ok(()) };
        let mut found = self.selector.as_planned();
        if self.selector.is_dynamic() || !found.targets.is_empty() {
            found = self.selector.find(stage).await.map_err(|error| error.to_string())?;
        }
        self.due = Some(aim.await_point(found, stage).await?);
        Ok(())
    }

    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        if let Some(due) = self.due.take() {
            return self.crash(due, stage).await;
        }

        let found = self.selector.find(stage).await?;
        self.note_targets(&found.targets, stage);
        let kills = found.targets.iter().map(|node| stage.hold(self.id, node, Hold::Down));
        join_all(kills).await.into_iter().collect::<Result<(), _>>()?;
        Ok(found)
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        if let Some(processes) = stage.cluster().processes() {
            for (node, seen) in &mut self.seen {
                if self.healed {
                    seen.pid_after = processes.pid(node);
                } else {
                    seen.dead |= processes.state(node) == ProcessState::Dead;
                }
            }
        }
        Evidence {
            shows: self.seen.keys().any(|node| self.killed(node)),
            value: json!({ "processes": self.seen }),
            missing: "no targeted node was seen alive before and dead after",
        }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        self.healed = true;
        stage.release_each(self.id, self.seen.keys(), Hold::Down).await
    }
}
