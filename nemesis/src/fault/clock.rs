//! Clocks that jump, drift or strobe. Evidence: the node reports the expected offset; under a strobe, in both phases.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use async_trait::async_trait;
use futures_util::future::join_all;
use growler_plan::{FaultEntry, NodeName};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::kind::{Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, parse};
use crate::clock::{MAX_DRIFT_PPM, Strobe};
use crate::cluster::{ClockSetting, ClusterError};
use crate::draw::{Draw, Drawn};
use crate::stage::{Capability, ClockReading, FaultId, Stage};

pub(crate) const KIND: FaultKind = FaultKind {
    name: "clock",
    heal: "reset-clock",
    about: "skews clocks on one, several or all nodes: jumps, strobes, and drift of up to 50,000 ppm",
    needs: &[Capability::Clocks],
    effects: Effects { processes: OnProcesses::None, links: OnLinks::None, data: OnData::None },
    draw,
    trials: |site| vec![json!({ "clocks": { &site.node: TRIAL_SKEW } })],
    fields: &[&["clocks", "strobes"]],
    build: |id, planned| Ok(Box::new(Clock::new(id, planned)?)),
};

/// The shortest period of a strobe. Timers have a resolution of one millisecond.
const MIN_PERIOD_MS: u64 = 2;
/// The jump that `doctor` tries.
const TRIAL_SKEW: ClockSetting = ClockSetting { offset_ns: 30_000_000_000, drift_ppm: 0 };
/// The range of random jumps, in milliseconds.
const JUMP_MS: [f64; 2] = [100.0, 60_000.0];
/// A jump while the leader is cut off is longer than any lease.
const LONG_JUMP_MS: [f64; 2] = [5_000.0, 60_000.0];
/// The weakest drift that can still be measured within the shortest window.
const MIN_DRIFT_PPM: i64 = 20_000;
/// The fraction of random clock faults that also strobe.
const STROBING: f64 = 0.25;
const STROBE_PERIOD_MS: RangeInclusive<u64> = 10..=100;
const STROBE_OFFSET_MS: RangeInclusive<i64> = 200..=5_000;

#[derive(Debug, Deserialize)]
struct Fields {
    clocks: Option<BTreeMap<NodeName, ClockSetting>>,
    #[serde(default)]
    strobes: BTreeMap<NodeName, Strobe>,
}

/// A reading from each phase of a strobe.
#[derive(Debug, Clone, Copy, Default, Serialize)]
struct Phases {
    on: Option<ClockReading>,
    off: Option<ClockReading>,
}

impl Phases {
    fn is_complete(&self) -> bool {
        self.on.is_some() && self.off.is_some()
    }
}

pub(crate) struct Clock {
    id: FaultId,
    clocks: BTreeMap<NodeName, ClockSetting>,
    strobes: BTreeMap<NodeName, Strobe>,
    detail: Value,
    readings: BTreeMap<NodeName, ClockReading>,
    phases: BTreeMap<NodeName, Phases>,
    /// Why nodes gave no reading.
    errors: BTreeMap<NodeName, String>,
    in_force: bool,
}

impl Clock {
    pub(crate) fn new(id: FaultId, planned: &FaultEntry) -> Result<Self, String> {
        let Fields { clocks, strobes } = parse(planned)?;
        if clocks.is_none() && strobes.is_empty() {
            return Err("invalid detail for the clock fault: missing field `clocks` or `strobes`".to_owned());
        }
        let clocks = clocks.unwrap_or_default();
        if let Some((node, _)) = strobes.iter().find(|(_, s)| s.period_ms < MIN_PERIOD_MS || s.offset_ns == 0)
        {
            return Err(format!(
                "the strobe of {node} needs an offset and a period of at least {MIN_PERIOD_MS} ms"
            ));
        }
        if let Some((node, _)) = clocks.iter().find(|(_, c)| c.drift_ppm.saturating_abs() > MAX_DRIFT_PPM) {
            return Err(format!("the clock drift of {node} exceeds {MAX_DRIFT_PPM} ppm"));
        }
        let detail = planned.detail.clone();
        let (readings, phases, errors) = Default::default();
        Ok(Self { id, clocks, strobes, detail, readings, phases, errors, in_force: false })
    }

    fn targets(&self) -> BTreeSet<&NodeName> {
        self.clocks.keys().chain(self.strobes.keys()).collect()
    }

    async fn read_phases(&mut self, stage: &Stage) {
        let open =
            self.strobes.iter().filter(|(node, _)| !self.phases.get(*node).is_some_and(Phases::is_complete));
        let asked = open.map(|(node, strobe)| async move {
            // Half a period apart, since regular readings could all fall into the same phase.
            let first = stage.read_strobes(node).await;
            tokio::time::sleep(strobe.half_period()).await;
            (node, strobe, [first, stage.read_strobes(node).await])
        });
        for (node, strobe, readings) in join_all(asked).await {
            for (reading, on) in readings.into_iter().flatten() {
                if reading.is_as_expected() && reading.tolerance_ns < strobe.offset_ns.unsigned_abs() / 2 {
                    let phases = self.phases.entry(node.clone()).or_default();
                    *(if on.contains(&self.id) { &mut phases.on } else { &mut phases.off }) = Some(reading);
                }
            }
        }
    }
}

#[async_trait]
impl Fault for Clock {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        self.in_force = true;
        let bends = self.clocks.iter().map(|(node, setting)| stage.bend(self.id, node, *setting));
        join_all(bends).await.into_iter().collect::<Result<(), _>>()?;
        let strobes = self.strobes.iter().map(|(node, strobe)| stage.strobe(self.id, node, *strobe));
        join_all(strobes).await.into_iter().collect::<Result<(), _>>()?;
        Ok(Injected { targets: self.targets().into_iter().cloned().collect(), detail: self.detail.clone() })
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        if self.in_force {
            let open = self
                .clocks
                .keys()
                .filter(|node| !self.readings.get(*node).is_some_and(ClockReading::shows_the_fault));
            let asked = open.map(|node| async move { (node.clone(), stage.read_clock(node).await) });
            // A node that does not respond may be dead or paused for now, so the next poll retries it.
            for (node, reading) in join_all(asked).await {
                match reading {
                    Ok(reading) => _ = self.readings.insert(node, reading),
                    Err(e) => _ = self.errors.insert(node, e.reason),
                }
            }
            self.errors.retain(|node, _| !self.readings.contains_key(node));
            self.read_phases(stage).await;
        }
        let mut value = json!({ "clocks": self.readings });
        if !self.strobes.is_empty() {
            value["strobes"] = json!(self.phases);
        }
        if !self.errors.is_empty() {
            value["errors"] = json!(self.errors);
        }
        Evidence {
            shows: self.readings.values().any(ClockReading::shows_the_fault)
                || self.phases.values().any(Phases::is_complete),
            value,
            missing: "no targeted node reported the expected clock offset",
        }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        self.in_force = false;
        let resets = self.targets().into_iter().map(|node| stage.straighten(self.id, node));
        join_all(resets).await.into_iter().filter_map(Result::err).collect()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Shape {
    Jump,
    Drift,
    JumpAndDrift,
    JumpAll,
    DriftAll,
}

fn draw(draw: &mut Draw) -> Drawn {
    let nodes = draw.shuffled();
    let some = &nodes[..draw.rng.random_range(1..=nodes.len().div_ceil(2))];
    if draw.pair.is_some() {
        let clocks =
            settings(&nodes, || ClockSetting { offset_ns: -jump(LONG_JUMP_MS, &mut draw.rng), drift_ppm: 0 });
        return (draw.request.nodes.clone(), json!({ "shape": "jump-back-all", "clocks": clocks }));
    }
    let shape =
        draw.deal(&[Shape::Jump, Shape::Drift, Shape::JumpAndDrift, Shape::JumpAll, Shape::DriftAll], None);
    let rng = &mut draw.rng;
    let (name, clocks) = match shape {
        Shape::Jump => ("jump", jumps(some, rng)),
        Shape::Drift => ("drift", drifts(some, rng)),
        Shape::JumpAll => ("jump-all", jumps(&nodes, rng)),
        Shape::DriftAll => ("drift-all", drifts(&nodes, rng)),
        Shape::JumpAndDrift => {
            let mut clocks = jumps(some, rng);
            for (setting, drift) in clocks.values_mut().zip(drifts(some, rng).values()) {
                setting.drift_ppm = drift.drift_ppm;
            }
            ("jump-and-drift", clocks)
        }
    };
    let targets: Vec<_> = clocks.keys().cloned().collect();
    let detail = with_strobes(json!({ "shape": name, "clocks": clocks }), &targets, rng);
    (targets, detail)
}

type Settings = BTreeMap<NodeName, ClockSetting>;

fn settings(nodes: &[NodeName], mut setting: impl FnMut() -> ClockSetting) -> Settings {
    nodes.iter().map(|node| (node.clone(), setting())).collect()
}

fn jumps(nodes: &[NodeName], rng: &mut ChaCha8Rng) -> Settings {
    settings(nodes, || ClockSetting { offset_ns: sign(rng) * jump(JUMP_MS, rng), drift_ppm: 0 })
}

fn drifts(nodes: &[NodeName], rng: &mut ChaCha8Rng) -> Settings {
    let mut drift = || sign(rng) * rng.random_range(MIN_DRIFT_PPM..=MAX_DRIFT_PPM);
    settings(nodes, || ClockSetting { offset_ns: 0, drift_ppm: drift() })
}

/// A log-uniform number of whole milliseconds in this range, as nanoseconds.
pub(super) fn jump([least, most]: [f64; 2], rng: &mut ChaCha8Rng) -> i64 {
    let ms = (rng.random_range(least.ln()..most.ln())).exp().round();
    ms as i64 * 1_000_000
}

pub(super) fn sign(rng: &mut ChaCha8Rng) -> i64 {
    *[-1, 1].choose(rng).unwrap_or(&1)
}

/// Sometimes adds strobes to a detail.
fn with_strobes(mut detail: Value, targets: &[NodeName], rng: &mut ChaCha8Rng) -> Value {
    if rng.random_bool(STROBING) {
        let strobe = |node| {
            let offset_ns = sign(rng) * rng.random_range(STROBE_OFFSET_MS) * 1_000_000;
            (node, Strobe { offset_ns, period_ms: rng.random_range(STROBE_PERIOD_MS) })
        };
        detail["strobes"] = json!(targets.iter().map(strobe).collect::<BTreeMap<_, _>>());
    }
    detail
}
