//! Kills nodes and damages their files before they restart. A run corrupts only one fixed minority: more could destroy every copy
//! of a write, which no system survives. Evidence: the changes to the files.
//!
//! The fault prefers the files that were written last. In `corrupt-files`, `*` matches any text, including `/`. An outage
//! while a corrupted node leads gives `environment`.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use growler_plan::{FaultEntry, NodeName, Plan};
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use serde::Deserialize;
use serde_json::json;

use crate::cluster::{ClusterError, Corruption};
use crate::draw::{Draw, Drawn, PlanRequest};
use crate::fault::kind::{
    Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, one_trial, parse, with,
};
use crate::fault::process::kill::Kill;
use crate::fault::targets::Selector;
use crate::stage::{Capability, FaultId, Stage, minority};

pub(crate) const KIND: FaultKind = FaultKind {
    name: "corrupt",
    heal: "start-corrupted",
    about: "kills nodes of one fixed minority, flips bits in their files or truncates them, and restarts \
            them; needs nodes with `run`",
    needs: &[Capability::Processes, Capability::Disks],
    effects: Effects { processes: OnProcesses::Down, links: OnLinks::None, data: OnData::Corrupted },
    draw,
    trials: one_trial,
    fields: &[Selector::FIELDS, &["damage", "seed", "graceful"]],
    build: |id, planned| Ok(Box::new(Corrupt::new(id, planned)?)),
};

/// The random stream that chooses the minority, separate from the rest of the plan.
const VICTIMS_STREAM: u64 = 1;

#[derive(Debug, Deserialize)]
struct Fields {
    damage: Option<Corruption>,
    #[serde(default)]
    seed: u64,
    /// Whether the nodes are asked to exit. Many then compact their log, which can no longer repair the damage.
    #[serde(default)]
    graceful: bool,
}

struct Corrupt {
    kill: Kill,
    targets: Vec<NodeName>,
    damage: Corruption,
    seed: u64,
    is_graceful: bool,
    changes: BTreeMap<NodeName, Vec<String>>,
}

impl Corrupt {
    fn new(id: FaultId, planned: &FaultEntry) -> Result<Self, String> {
        let Fields { damage, seed, graceful } = parse(planned)?;
        let selector = Selector::new(planned)?;
        if selector.is_dynamic() {
            return Err(
                "corrupt needs named targets: `role` and `like` could hit more than a minority".to_owned()
            );
        }
        Ok(Self {
            kill: Kill::of(id, selector.fixed()),
            targets: planned.targets.clone(),
            damage: damage.unwrap_or(Corruption::BitFlip),
            seed,
            is_graceful: graceful,
            changes: BTreeMap::new(),
        })
    }
}

#[async_trait]
impl Fault for Corrupt {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        stage.admit_corruption(&self.targets)?;
        let found = match self.is_graceful {
            true => self.kill.shut_down(stage).await?,
            false => self.kill.inject(stage).await?,
        };
        for (node, index) in found.targets.iter().zip(0..) {
            let changes = stage.corrupt(node, self.damage, self.seed.wrapping_add(index)).await?;
            self.changes.insert(node.clone(), changes);
        }
        Ok(found)
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        let processes = self.kill.evidence(stage).await;
        let lost: Vec<_> = self.targets.iter().filter(|node| stage.is_lost(node)).collect();
        Evidence {
            shows: self.changes.values().any(|changes| !changes.is_empty()),
            value: with(&with(&processes.value, "files", &self.changes), "lost", &lost),
            missing: "no file was changed: the targeted nodes had no data in the files that may be corrupted, or had already failed for good",
        }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        self.kill.heal(stage).await
    }
}

/// Checks that the `corrupt` faults together target at most a minority of `nodes`.
pub fn check_corruption(plan: &Plan, nodes: usize) -> Result<(), String> {
    let mut victims = BTreeSet::new();
    for (id, planned) in plan.faults.iter().enumerate().filter(|(_, planned)| planned.fault == KIND.name) {
        victims.extend(Corrupt::new(id, planned)?.targets);
    }
    if victims.len() <= minority(nodes) {
        return Ok(());
    }
    Err(format!(
        "the plan corrupts {}, but only a minority may be corrupted in a run: at most {} of {nodes} nodes",
        Vec::from_iter(victims).join(", "),
        minority(nodes)
    ))
}

fn draw(Draw { request, rng, .. }: &mut Draw) -> Drawn {
    let mut targets = victims(request);
    targets.shuffle(rng);
    targets.truncate(rng.random_range(1..=targets.len()));
    let damage = [Corruption::BitFlip, Corruption::Truncate].choose(rng);
    (targets, json!({ "damage": damage, "seed": rng.random::<u32>() }))
}

/// The minority that a seed corrupts: a single node where `most_away` sets a limit, and within one zone, since a write's replicas
/// may be one in each.
fn victims(request: &PlanRequest) -> Vec<NodeName> {
    let mut rng = ChaCha8Rng::seed_from_u64(request.seed);
    rng.set_stream(VICTIMS_STREAM);
    let mut nodes = request.shuffled(&mut rng);
    let most = if request.can.most_away < nodes.len() { 1 } else { minority(nodes.len()) };
    if let Some(zone) = request.zones.iter().find(|zone| zone.contains(&nodes[0])) {
        nodes.retain(|node| zone.contains(node));
    }
    nodes.truncate(most);
    nodes
}
