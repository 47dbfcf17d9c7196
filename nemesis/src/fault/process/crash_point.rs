//! Times a kill by a disk call.
//!
//! The fault waits until a target reaches its crash point. That node's disk is then held, and the process runs on for a moment,
//! so that a response which did not wait for the disk still reaches its client. If no target gets there, the clock decides.
//!
//! Without `nodes`, a step hits the first node that gets there. Directly after a `heal`, it can strike the restart.
//! `wait_ms` is 15 s by default, and a timed fault is skipped at the end of its window. A plan that reaches none of its
//! crash points is `vacuous`.

use std::collections::BTreeSet;
use std::time::Duration;

use growler_plan::site::{CrashPoint, Site};
use growler_plan::{CRASH_POINT, FaultEntry, NodeName, REACHED_BY, WAIT_MS};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::cluster::ProcessState;
use crate::cluster::trap::{Strike, Trap};
use crate::fault::kind::{Injected, parse};
use crate::stage::{ArmedTrap, Stage};

/// The field that lists sites. If it is there, the fault also strikes at any other site that comes first.
pub(crate) const SPARED_SITES: &str = "spared_sites";

pub(crate) const FIELDS: &[&str] = &[CRASH_POINT, SPARED_SITES, WAIT_MS, REACHED_BY];

const WAIT: Duration = Duration::from_secs(15);
const RUN_ON: Duration = Duration::from_millis(150);

#[derive(Deserialize)]
struct Fields {
    crash_point: Option<CrashPoint>,
    spared_sites: Option<BTreeSet<Site>>,
    wait_ms: Option<u64>,
    #[serde(default)]
    pick: usize,
}

/// The crash point of one fault.
pub(crate) struct Aim {
    point: CrashPoint,
    spared: Option<BTreeSet<Site>>,
    wait: Duration,
    pick: usize,
}

/// A crash whose moment has come. Until it is dropped, the disks stay held.
pub(crate) struct DueCrash {
    pub(crate) found: Injected,
    armed: ArmedTrap,
}

impl Aim {
    /// None if the fault goes by the clock.
    pub(crate) fn of(planned: &FaultEntry) -> Result<Option<Self>, String> {
        if planned.detail.get(CRASH_POINT).is_none() {
            return Ok(None);
        }
        let Fields { crash_point, spared_sites, wait_ms, pick } = parse(planned)?;
        let wait = wait_ms.map_or(WAIT, Duration::from_millis);
        Ok(crash_point.map(|point| Self { point, spared: spared_sites, wait, pick }))
    }

    /// Waits for the point on the targets. Without any, it takes the first node that gets there. May be cancelled.
    pub(crate) async fn await_point(&self, mut found: Injected, stage: &Stage) -> Result<DueCrash, String> {
        let takes_first = found.targets.is_empty();
        let watched = if takes_first { stage.roster().serving() } else { found.targets.clone() };
        let trap = Trap::new(self.point.clone(), self.spared.clone(), takes_first);
        let armed = stage.arm(trap, &watched).ok_or(
            "a crash point needs growler's disks, which do not work on this machine: see `growler doctor`",
        )?;

        let _ = growler_clock::timeout(self.wait, armed.trap.sprung()).await;
        if takes_first {
            let first = armed.trap.strike().map(|strike| strike.node);
            found.targets.extend(first.or_else(|| self.pick_running(watched, stage)));
        }
        Ok(DueCrash { found, armed })
    }

    fn pick_running(&self, mut nodes: Vec<NodeName>, stage: &Stage) -> Option<NodeName> {
        let processes = stage.cluster().processes()?;
        nodes.retain(|node| processes.state(node) != ProcessState::Dead);
        let index = self.pick.checked_rem(nodes.len())?;
        nodes.into_iter().nth(index)
    }
}

impl DueCrash {
    pub(crate) async fn run_on(&self) {
        if self.strike().is_some() {
            tokio::time::sleep(RUN_ON).await;
        }
    }

    /// Releases the disks, once the targets are dead, and records where they were struck.
    pub(crate) fn finish(self) -> Injected {
        let strike = self.strike();
        let mut found = self.found;
        if let Value::Object(fields) = &mut found.detail {
            fields.remove(SPARED_SITES);
            if let Some(Strike { node, point, .. }) = strike {
                fields.remove(WAIT_MS);
                fields.insert(CRASH_POINT.to_owned(), json!(point));
                fields.insert(REACHED_BY.to_owned(), json!(node));
            }
        }
        found
    }

    pub(crate) fn strike(&self) -> Option<Strike> {
        self.armed
            .trap
            .strike()
            .filter(|strike| strike.is_held() && self.found.targets.contains(&strike.node))
    }
}
