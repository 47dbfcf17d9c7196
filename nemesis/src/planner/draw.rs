//! What a planned fault does: whom it meets, and how hard.
//!
//! The variants of each kind are dealt from a shuffled deck, so that a plan with a few faults of a kind shows
//! different ones before it repeats any.

use std::collections::BTreeMap;

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use serde_json::{Value, json};

use super::{PlanRequest, at_leader, disks, strobes};
use crate::clock::MAX_DRIFT_PPM;
use crate::cluster::{CLIENTS, ClockSetting, Flaw, Grudge, Mishap, NodeName};
use crate::fault::{Draws, FaultKind, kinds};
use crate::network::grudge;
use crate::plan::PlannedFault;

/// A jump of a clock is between these many milliseconds, evenly on a logarithmic scale.
const JUMP_MS: [f64; 2] = [100.0, 60_000.0];
/// A jump that meets a cut-off leader is longer than any lease.
const LONG_JUMP_MS: [f64; 2] = [5_000.0, 60_000.0];
/// The weakest drift, in parts per million: one that can still be seen within the shortest window.
const MIN_DRIFT_PPM: i64 = 20_000;
/// How late a delayed byte is, in milliseconds.
const DELAY_MS: std::ops::RangeInclusive<u64> = 20..=300;
/// The same between regions: as between continents, and too little to act as a partition.
const REGION_DELAY_MS: std::ops::RangeInclusive<u64> = 20..=80;

/// The offset of a region's clocks: longer than replication takes, so that it decides conflicts.
const REGION_JUMP_MS: [f64; 2] = [200.0, 5_000.0];

/// One request in so many goes wrong, where some do.
const EVERY: std::ops::RangeInclusive<u64> = 2..=10;
/// How late a request is, in milliseconds.
const LATE_MS: std::ops::RangeInclusive<u64> = 10..=1_000;
/// How often more than a half of the nodes go, where one would.
const MAJORITY: f64 = 0.25;
/// How often a partition cuts off the clients too.
const CUT_CLIENTS: f64 = 0.2;

/// The faults of the same episode that were drawn before this one, if they are a pair that goes together on
/// purpose; see [`super::schedule`].
type Pair<'a> = Option<&'a [PlannedFault]>;

/// The variants of all kinds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Variant {
    Leader,
    One,
    Minority,
    Zone,
    All,
    Halves,
    Ring,
    Bridge,
    OneWay,
    Jump,
    Drift,
    JumpAndDrift,
    JumpAll,
    DriftAll,
}

/// Draws faults.
pub(super) struct Draw {
    request: PlanRequest,
    /// The zones with all their nodes, members or not.
    zones: Vec<Vec<NodeName>>,
    decks: BTreeMap<&'static str, Vec<Variant>>,
    /// Ways in which connections break that have not had their turn.
    flaws: Vec<Flaw>,
}

impl Draw {
    pub(super) fn new(request: &PlanRequest) -> Self {
        Self {
            request: request.clone(),
            zones: request.zones.clone(),
            decks: BTreeMap::new(),
            flaws: Vec::new(),
        }
    }

    /// Targets only these nodes from now on.
    pub(super) fn among(&mut self, members: Vec<NodeName>) {
        let present =
            |zone: &Vec<NodeName>| zone.iter().filter(|node| members.contains(node)).cloned().collect();
        self.request.zones =
            self.zones.iter().map(present).filter(|zone: &Vec<_>| !zone.is_empty()).collect();
        if members.len() < self.request.nodes.len() {
            // They may hold variants that need more nodes.
            self.decks.clear();
        }
        self.request.nodes = members;
    }

    /// One fault of this kind, without its times.
    pub(super) fn fault(
        &mut self,
        kind: &'static FaultKind,
        pair: Pair<'_>,
        rng: &mut ChaCha8Rng,
    ) -> PlannedFault {
        let (targets, detail) = match kind.draws {
            Draws::Partition => self.partition(kind, pair, rng),
            Draws::Clocks => self.clock(kind, pair, rng),
            Draws::Delay => self.delay(rng),
            Draws::Packets => super::packets::draw(self.links(rng), rng),
            Draws::Processes => self.processes(kind, pair, rng),
            Draws::PowerLoss => disks::power_loss(self.processes(kind, pair, rng), rng),
            Draws::DiskError => disks::disk_error(self.processes(kind, pair, rng), rng),
            Draws::Corruption => disks::corruption(&self.request, rng),
            Draws::Connections => self.connections(rng),
            Draws::Requests => self.requests(rng),
            Draws::Upgrade => (self.request.nodes.clone(), json!({ "shape": "rolling" })),
            Draws::Custom => self.custom(rng),
            Draws::Membership => (Vec::new(), json!({ "change": "join" })),
            Draws::Pick => (Vec::new(), json!({ "pick": pick(rng) })),
            Draws::RegionDelay => {
                (Vec::new(), json!({ "pick": pick(rng), "delay_ms": rng.random_range(REGION_DELAY_MS) }))
            }
            Draws::RegionClock => {
                (Vec::new(), json!({ "pick": pick(rng), "offset_ns": sign(rng) * jump(REGION_JUMP_MS, rng) }))
            }
            Draws::Surge => (Vec::new(), json!({ "factor": kinds::SURGE_FACTOR })),
        };
        PlannedFault { fault: kind.name.to_owned(), targets, detail, ..PlannedFault::default() }
    }

    /// The next variant from the kind's deck.
    fn variant(&mut self, kind: &'static FaultKind, rng: &mut ChaCha8Rng) -> Variant {
        let fresh = self.deck(kind);
        let deck = self.decks.entry(kind.name).or_default();
        if deck.is_empty() {
            *deck = fresh;
            deck.shuffle(rng);
            // What shows most is among the first two: to lose all nodes at once, and a leader that is cut off.
            let most = if kind.draws == Draws::Partition { Variant::Leader } else { Variant::All };
            if let Some(at) = deck.iter().position(|v| *v == most) {
                let early = deck.len() - 1 - rng.random_range(0..2.min(deck.len()));
                deck.swap(at, early);
            }
        }
        deck.pop().unwrap_or(Variant::One)
    }

    fn deck(&self, kind: &FaultKind) -> Vec<Variant> {
        let nodes = self.request.nodes.len();
        let mut deck = match kind.draws {
            Draws::Clocks => {
                return vec![
                    Variant::Jump,
                    Variant::Drift,
                    Variant::JumpAndDrift,
                    Variant::JumpAll,
                    Variant::DriftAll,
                ];
            }
            Draws::Partition => vec![Variant::One, Variant::OneWay],
            _ => vec![Variant::One],
        };
        if self.request.can.roles && nodes > 1 {
            deck.push(Variant::Leader);
        }
        deck.extend((!self.zones(kind).is_empty()).then_some(Variant::Zone));
        if kind.draws == Draws::Partition {
            deck.extend((nodes >= 3).then_some([Variant::Halves, Variant::Bridge]).into_iter().flatten());
            deck.extend((nodes >= 4).then_some(Variant::Ring));
        } else {
            let most = self.request.can.most_away;
            deck.extend((nodes >= 2 && most >= nodes).then_some(Variant::All));
            deck.extend((nodes >= 5 && most >= (nodes - 1) / 2).then_some(Variant::Minority));
        }
        deck
    }

    /// The zones that a fault of this kind may meet as a whole, where there is more than one.
    fn zones(&self, kind: &FaultKind) -> Vec<&[NodeName]> {
        let most = match kind.draws {
            Draws::Processes | Draws::PowerLoss | Draws::DiskError => self.request.can.most_away,
            _ => usize::MAX,
        };
        let zones = self.request.zones.iter().filter(|_| self.request.zones.len() > 1);
        zones.map(Vec::as_slice).filter(|zone| zone.len() <= most).collect()
    }

    fn partition(
        &mut self,
        kind: &'static FaultKind,
        pair: Pair<'_>,
        rng: &mut ChaCha8Rng,
    ) -> (Vec<NodeName>, Value) {
        if self.request.nodes.len() < 2 || !self.request.can.peer_links {
            return self.clients(rng);
        }
        let variant = match pair {
            Some(_) if self.request.can.roles => Variant::Leader,
            Some(_) => Variant::One,
            None => self.variant(kind, rng),
        };
        // The cut-off side is to be caught lying, so its clients stay: those of a leader always, others mostly.
        if variant == Variant::Leader {
            return (Vec::new(), at_leader(json!({ "shape": "isolate", "clients": false }), rng));
        }
        if variant == Variant::Zone
            && let Some(zone) = self.zones(kind).choose(rng)
        {
            let rest: Vec<_> =
                self.request.nodes.iter().filter(|node| !zone.contains(node)).cloned().collect();
            return (zone.to_vec(), json!({ "shape": "zone", "grudge": grudge::complete(&[zone, &rest]) }));
        }
        let clients = rng.random_bool(CUT_CLIENTS);
        let (shape, targets, mut cut) = self.shape(variant, rng);
        if clients && matches!(variant, Variant::One | Variant::Halves) {
            cut = grudge::merge([&cut, &grudge::complete(&[&targets, &[CLIENTS.to_owned()]])]);
        }
        (targets, json!({ "shape": shape, "grudge": cut }))
    }

    /// A partition between nodes: its shape, the side that is cut off, and what is cut.
    fn shape(&self, variant: Variant, rng: &mut ChaCha8Rng) -> (&'static str, Vec<NodeName>, Grudge) {
        let nodes = self.request.shuffled(rng);
        let one = || nodes[..1].to_vec();
        match variant {
            Variant::Halves => ("halves", nodes[..nodes.len() / 2].to_vec(), grudge::halves(&nodes)),
            Variant::Bridge => ("bridge", nodes[..nodes.len() / 2].to_vec(), grudge::bridge(&nodes)),
            Variant::Ring => ("majorities-ring", nodes.clone(), grudge::majorities_ring(&nodes)),
            Variant::OneWay if rng.random_bool(0.5) => {
                ("one-way-out", one(), grudge::one_way(&nodes[..1], &nodes[1..]))
            }
            Variant::OneWay => ("one-way-in", one(), grudge::one_way(&nodes[1..], &nodes[..1])),
            _ => ("isolate", one(), grudge::isolate(&nodes[0], &nodes)),
        }
    }

    /// A partition between the clients and one node or all.
    fn clients(&self, rng: &mut ChaCha8Rng) -> (Vec<NodeName>, Value) {
        let mut targets = self.request.shuffled(rng);
        if rng.random_bool(0.5) {
            targets.truncate(1);
        }
        let clients = [CLIENTS.to_owned()];
        let (shape, cut) = match rng.random_range(0..3) {
            0 => ("clients-one-way-in", grudge::one_way(&clients, &targets)),
            1 => ("clients-one-way-out", grudge::one_way(&targets, &clients)),
            _ => ("clients", grudge::complete(&[&targets, &clients])),
        };
        (targets, json!({ "shape": shape, "grudge": cut }))
    }

    fn processes(
        &mut self,
        kind: &'static FaultKind,
        pair: Pair<'_>,
        rng: &mut ChaCha8Rng,
    ) -> (Vec<NodeName>, Value) {
        let nodes = self.request.shuffled(rng);
        let one = |node: &NodeName| (vec![node.clone()], json!({ "shape": "one" }));
        if let Some(before) = pair {
            // A kill during a pause meets another node, if there is one.
            let met = |node: &&NodeName| before.iter().any(|fault| fault.targets.contains(node));
            return one(nodes.iter().find(|node| !met(node)).unwrap_or(&nodes[0]));
        }
        match self.variant(kind, rng) {
            Variant::Leader => (Vec::new(), at_leader(json!({ "shape": "one" }), rng)),
            Variant::All => (self.request.nodes.clone(), json!({ "shape": "all" })),
            Variant::Minority => (nodes[..(nodes.len() - 1) / 2].to_vec(), json!({ "shape": "minority" })),
            Variant::Zone => {
                let zone = self.zones(kind).choose(rng).map_or(&nodes[..1], |zone| zone);
                (zone.to_vec(), json!({ "shape": "zone" }))
            }
            _ if self.request.can.most_away > nodes.len() / 2
                && nodes.len() >= 3
                && rng.random_bool(MAJORITY) =>
            {
                (nodes[..=nodes.len() / 2].to_vec(), json!({ "shape": "majority" }))
            }
            _ => one(&nodes[0]),
        }
    }

    fn clock(
        &mut self,
        kind: &'static FaultKind,
        pair: Pair<'_>,
        rng: &mut ChaCha8Rng,
    ) -> (Vec<NodeName>, Value) {
        let nodes = self.request.shuffled(rng);
        let few = nodes.len().div_ceil(2);
        let some = &nodes[..rng.random_range(1..=few)];
        if pair.is_some() {
            let clocks = settings(&nodes, || -jump(LONG_JUMP_MS, rng), || 0);
            return (self.request.nodes.clone(), json!({ "shape": "jump-back-all", "clocks": clocks }));
        }
        let (shape, clocks) = match self.variant(kind, rng) {
            Variant::JumpAll => ("jump-all", jumps(&nodes, rng)),
            Variant::DriftAll => ("drift-all", drifts(&nodes, rng)),
            Variant::Drift => ("drift", drifts(some, rng)),
            Variant::JumpAndDrift => {
                let (mut clocks, drifts) = (jumps(some, rng), drifts(some, rng));
                for (node, setting) in &mut clocks {
                    setting.drift_ppm = drifts[node].drift_ppm;
                }
                ("jump-and-drift", clocks)
            }
            _ => ("jump", jumps(some, rng)),
        };
        let targets: Vec<_> = clocks.keys().cloned().collect();
        let detail = strobes::add(json!({ "shape": shape, "clocks": clocks }), &targets, rng);
        (targets, detail)
    }

    fn delay(&self, rng: &mut ChaCha8Rng) -> (Vec<NodeName>, Value) {
        let (targets, links) = self.links(rng);
        (targets, json!({ "links": links, "delay_ms": rng.random_range(DELAY_MS) }))
    }

    fn connections(&mut self, rng: &mut ChaCha8Rng) -> (Vec<NodeName>, Value) {
        let (targets, links) = self.links(rng);
        if self.flaws.is_empty() {
            // What shows most comes first.
            let (mut mild, mut hard) =
                ([Flaw::Drip, Flaw::Stall, Flaw::SlowClose], [Flaw::Reset, Flaw::HalfOpen]);
            mild.shuffle(rng);
            hard.shuffle(rng);
            self.flaws = mild.into_iter().chain(hard).collect();
        }
        let flaw = self.flaws.pop();
        (targets, json!({ "links": links, "flaw": flaw }))
    }

    fn requests(&self, rng: &mut ChaCha8Rng) -> (Vec<NodeName>, Value) {
        let mut targets = self.request.shuffled(rng);
        targets.truncate(rng.random_range(1..=targets.len()));
        // An answer can be lost to any request; without that a load of writes alone might meet nothing.
        let mut mishaps = vec![Mishap::Late, Mishap::Twice, Mishap::Error, Mishap::Throttled];
        mishaps.shuffle(rng);
        mishaps.truncate(rng.random_range(0..=2));
        mishaps.push(Mishap::AnswerLost);
        let (every, delay_ms) = (rng.random_range(EVERY), rng.random_range(LATE_MS));
        (targets, json!({ "mishaps": mishaps, "every": every, "delay_ms": delay_ms }))
    }

    /// Some nodes, and all links that they have.
    fn links(&self, rng: &mut ChaCha8Rng) -> (Vec<NodeName>, Grudge) {
        let mut targets = self.request.shuffled(rng);
        targets.truncate(rng.random_range(1..=self.request.nodes.len().div_ceil(2)));
        let mut links = grudge::complete(&[&targets, &[CLIENTS.to_owned()]]);
        if self.request.can.peer_links {
            for target in &targets {
                links = grudge::merge([&links, &grudge::isolate(target, &self.request.nodes)]);
            }
        }
        (targets, links)
    }

    /// One of the cluster's own.
    fn custom(&self, rng: &mut ChaCha8Rng) -> (Vec<NodeName>, Value) {
        (Vec::new(), json!({ "name": self.request.custom.choose(rng) }))
    }
}

type Settings = BTreeMap<NodeName, ClockSetting>;

fn settings(
    nodes: &[NodeName],
    mut offset_ns: impl FnMut() -> i64,
    mut drift_ppm: impl FnMut() -> i64,
) -> Settings {
    let setting =
        |node: &NodeName| (node.clone(), ClockSetting { offset_ns: offset_ns(), drift_ppm: drift_ppm() });
    nodes.iter().map(setting).collect()
}

fn jumps(nodes: &[NodeName], rng: &mut ChaCha8Rng) -> Settings {
    settings(nodes, || sign(rng) * jump(JUMP_MS, rng), || 0)
}

fn drifts(nodes: &[NodeName], rng: &mut ChaCha8Rng) -> Settings {
    settings(nodes, || 0, || sign(rng) * rng.random_range(MIN_DRIFT_PPM..=MAX_DRIFT_PPM))
}

/// A distance in nanoseconds between these milliseconds, in whole milliseconds.
fn jump([least, most]: [f64; 2], rng: &mut ChaCha8Rng) -> i64 {
    let ms = (rng.random_range(least.ln()..most.ln())).exp().round();
    ms as i64 * 1_000_000
}

fn pick(rng: &mut ChaCha8Rng) -> i32 {
    rng.random_range(0..1000)
}

fn sign(rng: &mut ChaCha8Rng) -> i64 {
    *[-1, 1].choose(rng).unwrap_or(&1)
}
