//! The clients send many times their normal load. Evidence: the operations that the surge added.

use async_trait::async_trait;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::OwnedMutexGuard;

use super::kind::{
    Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, no_trial, parse, with,
};
use crate::cluster::ClusterError;
use crate::stage::{Capability, Stage};

pub(crate) const KIND: FaultKind = FaultKind {
    name: "surge",
    heal: "end-surge",
    about: "raises the load tenfold; goodput must return afterwards",
    needs: &[Capability::Load],
    effects: Effects { processes: OnProcesses::None, links: OnLinks::None, data: OnData::None },
    draw: |_| (Vec::new(), json!({ "factor": FACTOR })),
    trials: no_trial,
    fields: &[&["factor"]],
    build: |_, planned| {
        let factor = parse::<Fields>(planned)?.factor.unwrap_or(FACTOR);
        if !(2..=MAX_FACTOR).contains(&factor) {
            return Err(format!("the factor of a surge must be between 2 and {MAX_FACTOR}"));
        }
        let detail = with(&planned.detail, "factor", &factor);
        Ok(Box::new(Surge { factor, detail, turn: None, before: [0; 2], during: [0; 2] }))
    },
};

/// The factor of a random plan, and of one that gives none.
const FACTOR: u32 = 10;
const MAX_FACTOR: u32 = 100;

#[derive(Debug, Deserialize)]
struct Fields {
    factor: Option<u32>,
}

struct Surge {
    factor: u32,
    detail: Value,
    /// Held while the load is raised.
    turn: Option<OwnedMutexGuard<()>>,
    /// Operations offered, and those of them that surges added.
    before: [u64; 2],
    during: [u64; 2],
}

#[async_trait]
impl Fault for Surge {
    async fn admit(&mut self, stage: &Stage) -> Result<(), String> {
        self.turn = Some(stage.surging.clone().try_lock_owned().map_err(|_| "another surge is active")?);
        Ok(())
    }

    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        let load = stage.load.get().ok_or_else(|| Stage::missing("raise", "clients", "load"))?;
        self.before = [load.offered(), load.added()];
        load.set_factor(self.factor);
        Ok(Injected { targets: Vec::new(), detail: self.detail.clone() })
    }

    async fn evidence(&mut self, _stage: &Stage) -> Evidence {
        let [offered, added] = self.during;
        Evidence {
            // A quarter of what the factor asks for, as in the check of goodput.
            shows: added > 0 && added * 4 >= offered.saturating_sub(added) * u64::from(self.factor - 1),
            value: json!({ "offered": offered, "added": added }),
            missing: "growler could send less than a quarter of the surge",
        }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        if let (Some(_turn), Some(load)) = (self.turn.take(), stage.load.get()) {
            load.set_factor(1);
            self.during = [load.offered() - self.before[0], load.added() - self.before[1]];
        }
        Vec::new()
    }
}
