//! The request for a random plan, and the random choices that several kinds of fault share.
//!
//! Each kind draws its own targets and detail from a [`Draw`]. Its variants are dealt from a shuffled deck, so that a plan
//! shows all of them before it repeats one.

use std::any::Any;
use std::collections::BTreeMap;

use growler_plan::{CLIENTS, Grudge, NodeName};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use serde_json::{Value, json};

use crate::cluster::Flaw;
use crate::network::grudge::{complete, isolate, merge};

/// The probability that a fault of one process hits a majority instead.
const MAJORITY: f64 = 0.25;

/// What the planner needs to know about a cluster. Kinds that the cluster does not support are still planned, and are skipped with
/// a reason when they are due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Capabilities {
    /// The leaders are known, so some faults target one.
    pub roles: bool,
    /// Links between nodes can be cut. Otherwise, as on an endpoint, only client links are.
    pub peer_links: bool,
    /// The most nodes that may be down or paused at a time.
    pub most_away: usize,
}

/// The parameters of a random plan.
#[derive(Debug, Clone)]
pub struct PlanRequest {
    /// Determines all choices.
    pub seed: u64,
    /// The kinds of fault, each a name from [`crate::fault::registry::faults`]; every one is planned at least once.
    pub kinds: Vec<String>,
    /// The nodes, in order.
    pub nodes: Vec<NodeName>,
    /// The main phase, in nanoseconds since the run began: no fault is planned outside.
    pub window: [u64; 2],
    /// The minimum duration of a fault, in nanoseconds: three election timeouts.
    pub min_window_ns: u64,
    /// The minimum fraction of the main phase with an active fault, from 0.0 to 0.9.
    pub cover: f64,
    /// What the cluster is capable of.
    pub can: Capabilities,
    /// The names of the cluster's custom faults.
    pub custom: Vec<String>,
    /// The nodes of each zone, if known.
    pub zones: Vec<Vec<NodeName>>,
}

impl PlanRequest {
    /// The nodes in a random order.
    pub(crate) fn shuffled(&self, rng: &mut ChaCha8Rng) -> Vec<NodeName> {
        let mut nodes = self.nodes.clone();
        nodes.shuffle(rng);
        nodes
    }

    /// The zones of at most `size` nodes. None if there is only one zone.
    pub(crate) fn zones_up_to(&self, size: usize) -> Vec<&[NodeName]> {
        let zones = self.zones.iter().filter(|zone| self.zones.len() > 1 && zone.len() <= size);
        zones.map(Vec::as_slice).collect()
    }
}

/// The targets and the detail of a planned fault.
pub(crate) type Drawn = (Vec<NodeName>, Value);

/// The nodes whose processes a fault hits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scope {
    One,
    Leader,
    Zone,
    All,
    Minority,
}

/// The state of a random plan while its faults are drawn.
pub(crate) struct Draw {
    /// The request, limited to the nodes that are members at the fault's time.
    pub(crate) request: PlanRequest,
    pub(crate) rng: ChaCha8Rng,
    /// The name of the kind that is being drawn.
    pub(crate) kind: Option<&'static str>,
    /// If the fault is one of a deliberate pair: the targets that the pair has so far.
    pub(crate) pair: Option<Vec<NodeName>>,
    /// The deck of connection flaws. Unlike the others, it outlasts a node's departure.
    pub(crate) flaws: Vec<Flaw>,
    /// The remaining variants of each kind: a `Vec` of the kind's own type.
    decks: BTreeMap<Option<&'static str>, Box<dyn Any + Send>>,
    /// The zones with all their nodes, members or not.
    zones: Vec<Vec<NodeName>>,
}

impl Draw {
    pub(crate) fn new(request: PlanRequest, rng: ChaCha8Rng) -> Self {
        let zones = request.zones.clone();
        Self { request, rng, kind: None, pair: None, flaws: Vec::new(), decks: BTreeMap::new(), zones }
    }

    /// Targets only these nodes from now on.
    pub(crate) fn among(&mut self, members: Vec<NodeName>) {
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

    /// The nodes in a random order.
    pub(crate) fn shuffled(&mut self) -> Vec<NodeName> {
        self.request.shuffled(&mut self.rng)
    }

    /// Deals the kind's next variant. An empty deck is refilled with `all`, and `early` is then among its first two.
    pub(crate) fn deal<V: Copy + PartialEq + Send + 'static>(&mut self, all: &[V], early: Option<V>) -> V {
        let kept = self.decks.remove(&self.kind).and_then(|deck| deck.downcast::<Vec<V>>().ok());
        let mut deck = kept.unwrap_or_default();
        if deck.is_empty() {
            deck.extend_from_slice(all);
            deck.shuffle(&mut self.rng);
            if let Some(at) = deck.iter().position(|variant| Some(*variant) == early) {
                let top = deck.len() - 1 - self.rng.random_range(0..2.min(deck.len()));
                deck.swap(at, top);
            }
        }
        let variant = deck.pop().unwrap_or(all[0]);
        self.decks.insert(self.kind, deck);
        variant
    }

    /// No targets, and a number by which the fault chooses them when it begins.
    pub(crate) fn pick(&mut self) -> Drawn {
        (Vec::new(), json!({ "pick": pick(&mut self.rng) }))
    }

    /// Nodes whose processes a fault hits: one, the leader, a zone, a minority, a majority or all.
    pub(crate) fn processes(&mut self) -> Drawn {
        let nodes = self.shuffled();
        let one = |node: &NodeName| (vec![node.clone()], json!({ "shape": "one" }));
        if let Some(taken) = &self.pair {
            if let Some(paused) = taken.first().filter(|_| self.request.can.most_away < 2) {
                return one(paused);
            }
            // A kill during a pause hits another node, if there is one.
            return one(nodes.iter().find(|node| !taken.contains(node)).unwrap_or(&nodes[0]));
        }
        let (count, most) = (nodes.len(), self.request.can.most_away);
        let mut scopes = vec![Scope::One];
        scopes.extend((self.request.can.roles && count > 1).then_some(Scope::Leader));
        scopes.extend((!self.request.zones_up_to(most).is_empty()).then_some(Scope::Zone));
        scopes.extend((count >= 2 && most >= count).then_some(Scope::All));
        scopes.extend((count >= 5 && most >= (count - 1) / 2).then_some(Scope::Minority));
        // The loss of all nodes at once finds the most bugs.
        match self.deal(&scopes, Some(Scope::All)) {
            Scope::Leader => (Vec::new(), at_leader(json!({ "shape": "one" }), &mut self.rng)),
            Scope::All => (self.request.nodes.clone(), json!({ "shape": "all" })),
            Scope::Minority => (nodes[..(count - 1) / 2].to_vec(), json!({ "shape": "minority" })),
            Scope::Zone => {
                let zones = self.request.zones_up_to(most);
                let zone = zones.choose(&mut self.rng).map_or(&nodes[..1], |zone| zone);
                (zone.to_vec(), json!({ "shape": "zone" }))
            }
            Scope::One if most > count / 2 && count >= 3 && self.rng.random_bool(MAJORITY) => {
                (nodes[..=count / 2].to_vec(), json!({ "shape": "majority" }))
            }
            Scope::One => one(&nodes[0]),
        }
    }

    /// Up to half of the nodes, and all their links.
    pub(crate) fn links(&mut self) -> (Vec<NodeName>, Grudge) {
        let mut targets = self.shuffled();
        targets.truncate(self.rng.random_range(1..=self.request.nodes.len().div_ceil(2)));
        let mut links = complete(&[&targets, &[CLIENTS.to_owned()]]);
        if self.request.can.peer_links {
            for target in &targets {
                links = merge([&links, &isolate(target, &self.request.nodes)]);
            }
        }
        (targets, links)
    }
}

/// Aims a fault at whichever node leads when it begins.
pub(crate) fn at_leader(mut detail: Value, rng: &mut ChaCha8Rng) -> Value {
    detail["role"] = json!("leader");
    detail["pick"] = json!(pick(rng));
    detail
}

/// The `pick` of a detail.
pub(crate) fn pick(rng: &mut ChaCha8Rng) -> i32 {
    rng.random_range(0..1000)
}
