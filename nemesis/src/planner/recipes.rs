//! Named fault schedules: sequences that have found bugs in real systems, and that random plans seldom produce.
//!
//! A recipe defines one *round* of faults. Its times are multiples of the minimum fault window, so that each fault can take effect.
//! Rounds repeat, one quiet window apart, while the main phase has room. Targets are drawn from the seed.

use growler_plan::{CLIENTS, FaultEntry, Grudge, NodeName, Plan};
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use serde::Serialize;
use serde_json::{Value, json};

use super::{PlanError, PlanRequest};
use crate::draw::at_leader;
use crate::fault::disk::power_loss;
use crate::network::grudge::{complete, halves, isolate, majorities_ring, one_way};

/// A sequence of faults that has a name.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Recipe {
    /// Its name, as `--plan` takes it.
    pub name: &'static str,
    /// A description for users.
    pub about: &'static str,
    /// The kinds of fault that it is made of.
    pub faults: &'static [&'static str],
    /// How many nodes it needs.
    pub nodes: usize,
    /// Whether it must cut links between nodes. Where those cannot be cut, the other recipes cut client links instead.
    pub links: bool,
    #[serde(skip)]
    round: fn(&mut Round<'_>),
}

/// All recipes: first repeated single faults, then sequences.
const RECIPES: &[Recipe] = &[
    Recipe {
        name: "halves",
        about: "partitions the nodes into two halves",
        faults: &["partition"],
        nodes: 2,
        links: false,
        round: |round| {
            let nodes = round.shuffled();
            round.cut(&nodes[..nodes.len() / 2], halves(&nodes), [0.0, 1.5]);
        },
    },
    Recipe {
        name: "hears-nobody",
        about: "one node can send to the others but receives nothing",
        faults: &["partition"],
        nodes: 2,
        links: false,
        round: |round| {
            let nodes = round.shuffled();
            round.cut(&nodes[..1], one_way(&nodes[1..], &nodes[..1]), [0.0, 1.5]);
        },
    },
    Recipe {
        name: "leader-isolated",
        about: "isolates a leader from the other nodes, but not from its clients",
        faults: &["partition"],
        nodes: 2,
        links: true,
        round: |round| {
            round.leader("partition", json!({ "clients": false }), [0.0, 1.5]);
        },
    },
    Recipe {
        name: "leader-paused",
        about: "pauses a leader and resumes it after a new one is elected",
        faults: &["pause"],
        nodes: 2,
        links: false,
        round: |round| {
            round.leader("pause", json!({ "shape": "one" }), [0.0, 1.5]);
        },
    },
    Recipe {
        name: "all-killed",
        about: "kills all nodes at once",
        faults: &["kill"],
        nodes: 1,
        links: false,
        round: |round| {
            let most = round.request.can.most_away.clamp(1, round.request.nodes.len());
            round.add("kill", round.request.nodes[..most].to_vec(), json!({ "shape": "all" }), [0.0, 1.0]);
        },
    },
    Recipe {
        name: "power-loss-all",
        about: "cuts the power of all nodes at once",
        faults: &["power-loss"],
        nodes: 1,
        links: false,
        round: |round| {
            let most = round.request.can.most_away.clamp(1, round.request.nodes.len());
            let all = (round.request.nodes[..most].to_vec(), json!({ "shape": "all" }));
            let (targets, detail) = power_loss::with_tear(all, round.rng);
            // Only what was written just before is at risk, so the cluster first gets time to serve again.
            round.add("power-loss", targets, detail, [1.0, 1.5]);
        },
    },
    Recipe {
        name: "swizzle-clog",
        about: "isolates every node in turn, then reconnects them in a different order",
        faults: &["partition"],
        nodes: 2,
        links: false,
        round: swizzle_clog,
    },
    Recipe {
        name: "majorities-ring",
        about: "every node reaches a different majority",
        faults: &["partition"],
        nodes: 4,
        links: false,
        round: |round| {
            let nodes = round.shuffled();
            round.cut(&nodes, majorities_ring(&nodes), [0.0, 2.0]);
        },
    },
    Recipe {
        name: "flapping-link",
        about: "cuts and restores one link repeatedly",
        faults: &["partition"],
        nodes: 2,
        links: false,
        round: flapping_link,
    },
    Recipe {
        name: "leader-isolated-then-paused",
        about: "isolates a leader, then pauses it; it resumes after a new leader is elected and all links \
             are healed",
        faults: &["partition", "pause"],
        nodes: 2,
        links: true,
        round: |round| {
            let cut = round.leader("partition", json!({ "clients": false }), [0.0, 1.5]);
            round.add("pause", Vec::new(), json!({ "like": cut }), [0.3, 2.0]);
        },
    },
    Recipe {
        name: "leaders-killed-in-turn",
        about: "kills the leader, then its successor",
        faults: &["kill"],
        nodes: 2,
        links: false,
        round: |round| {
            for turn in 0..3 {
                let from = 1.2 * f64::from(turn);
                round.leader("kill", json!({ "shape": "one" }), [from, from + 1.0]);
            }
        },
    },
    Recipe {
        name: "kill-during-recovery",
        about: "kills all nodes, then one of them again right after the restart",
        faults: &["kill"],
        nodes: 1,
        links: false,
        round: |round| {
            let nodes = round.shuffled();
            let most = round.request.can.most_away.clamp(1, nodes.len());
            round.add("kill", nodes[..most].to_vec(), json!({ "shape": "all" }), [0.0, 1.0]);
            round.add("kill", nodes[..1].to_vec(), json!({ "shape": "one" }), [1.1, 1.6]);
        },
    },
];

/// All recipes.
#[must_use]
pub fn recipes() -> &'static [Recipe] {
    RECIPES
}

/// Builds one round.
struct Round<'a> {
    request: &'a PlanRequest,
    rng: &'a mut ChaCha8Rng,
    /// The plan index of its first fault.
    first: usize,
    /// Sorted by start. Times count from the start of the round.
    faults: Vec<FaultEntry>,
}

impl Round<'_> {
    /// Adds a fault and returns its plan index. `times` are in windows since the start of the round.
    fn add(&mut self, fault: &str, targets: Vec<NodeName>, detail: Value, times: [f64; 2]) -> usize {
        let planned = times.map(|windows| (windows * self.request.min_window_ns as f64) as u64);
        self.faults.push(FaultEntry {
            fault: fault.to_owned(),
            targets,
            detail,
            planned: Some(planned),
            ..FaultEntry::default()
        });
        self.first + self.faults.len() - 1
    }

    /// Adds a fault that targets the leader at its start.
    fn leader(&mut self, fault: &str, detail: Value, times: [f64; 2]) -> usize {
        let detail = at_leader(detail, self.rng);
        self.add(fault, Vec::new(), detail, times)
    }

    /// Cuts links between nodes. If growler controls none, cuts the targets off from their clients instead.
    fn cut(&mut self, targets: &[NodeName], grudge: Grudge, times: [f64; 2]) {
        let between_nodes = self.request.can.peer_links;
        let grudge = if between_nodes { grudge } else { complete(&[targets, &[CLIENTS.to_owned()]]) };
        self.add("partition", targets.to_vec(), json!({ "grudge": grudge }), times);
    }

    fn shuffled(&mut self) -> Vec<NodeName> {
        self.request.shuffled(self.rng)
    }
}

/// The name comes from FoundationDB's tests.
fn swizzle_clog(round: &mut Round<'_>) {
    let (nodes, back) = (round.shuffled(), round.shuffled());
    let all = 0.4 * nodes.len() as f64;
    for (turn, node) in nodes.iter().enumerate() {
        let returns = back.iter().position(|other| other == node).unwrap_or(0);
        let times = [0.4 * turn as f64, all + 0.3 + 0.4 * returns as f64];
        round.cut(std::slice::from_ref(node), isolate(node, &nodes), times);
    }
}

fn flapping_link(round: &mut Round<'_>) {
    let nodes = round.shuffled();
    for turn in 0..6 {
        let from = 0.4 * f64::from(turn);
        round.cut(&nodes[..2], complete(&[&nodes[..1], &nodes[1..2]]), [from, from + 0.2]);
    }
}

impl Recipe {
    /// Generates the recipe's plan for the request's cluster and main phase. The request's kinds are ignored.
    ///
    /// # Errors
    /// When there are too few nodes, no links between them that can be cut, or the main phase is too short for one round.
    pub fn plan(&self, request: &PlanRequest) -> Result<Plan, PlanError> {
        let nodes = request.nodes.len();
        if nodes < self.nodes {
            return Err(PlanError::TooFewNodes { recipe: self.name, needed: self.nodes, nodes });
        }
        if self.links && !request.can.peer_links {
            return Err(PlanError::NoLinks { recipe: self.name });
        }
        let mut rng = ChaCha8Rng::seed_from_u64(request.seed);
        let ([mut begins, end], main_ns) =
            (request.window, request.window[1].saturating_sub(request.window[0]));
        let mut faults: Vec<FaultEntry> = Vec::new();
        loop {
            let mut round = Round { request, rng: &mut rng, first: faults.len(), faults: Vec::new() };
            (self.round)(&mut round);
            let length = round.faults.iter().map(|fault| fault.due()[1]).max().unwrap_or(0);
            if begins + length > end {
                return match faults.is_empty() {
                    true => Err(PlanError::too_short(self.name.to_owned(), main_ns, length)),
                    false => Ok(Plan { seed: request.seed, faults }),
                };
            }
            let of_run = |fault: FaultEntry| FaultEntry {
                planned: Some(fault.due().map(|time| begins + time)),
                ..fault
            };
            faults.extend(round.faults.into_iter().map(of_run));
            begins += length + request.min_window_ns;
        }
    }
}
