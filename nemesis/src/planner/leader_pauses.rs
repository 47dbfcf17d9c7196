//! Gives a random plan more pauses of the leader.
//!
//! A leader that wakes after its successor took writes tests leases and fencing, but each wake is a race that a bug may win. A random
//! plan of two minutes has about one, often while another fault keeps the rest from electing a successor.

use growler_plan::{FaultEntry, Plan};
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use serde_json::json;

use crate::draw::{PlanRequest, at_leader};
use crate::fault::registry::kinds::PAUSE;

/// Shorter plans need all of their episodes for variety.
const FEWEST_EPISODES: usize = 4;

impl PlanRequest {
    /// The random `plan`, with up to half of its episodes replaced by a pause of the leader alone. Only episodes with a pause are
    /// replaced, and every kind of fault stays in the plan. Unchanged unless the leader is known and two other nodes can elect one.
    #[must_use]
    pub fn with_leader_pauses(&self, plan: Plan) -> Plan {
        let mut episodes = episodes(plan.faults);
        let applies = self.can.roles && self.nodes.len() >= 3 && episodes.len() >= FEWEST_EPISODES;
        let mut left = if applies { episodes.len() / 2 } else { 0 };
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        for at in 0..episodes.len() {
            if left > 0 && can_replace(&episodes, at) {
                let planned = Some([episodes[at][0].due()[0], end(&episodes[at])]);
                let (fault, detail) = (PAUSE.name.to_owned(), at_leader(json!({ "shape": "one" }), &mut rng));
                episodes[at] = vec![FaultEntry { fault, detail, planned, ..FaultEntry::default() }];
                left -= 1;
            }
        }
        Plan { faults: episodes.concat(), ..plan }
    }
}

/// Groups overlapping faults, which must be sorted by their start.
fn episodes(faults: Vec<FaultEntry>) -> Vec<Vec<FaultEntry>> {
    let mut episodes: Vec<Vec<FaultEntry>> = Vec::new();
    for fault in faults {
        match episodes.last_mut() {
            Some(episode) if fault.due()[0] < end(episode) => episode.push(fault),
            _ => episodes.push(vec![fault]),
        }
    }
    episodes
}

fn end(episode: &[FaultEntry]) -> u64 {
    episode.iter().map(|fault| fault.due()[1]).max().unwrap_or(0)
}

fn can_replace(episodes: &[Vec<FaultEntry>], at: usize) -> bool {
    let others = || episodes[..at].iter().chain(&episodes[at + 1..]).flatten();
    let is_pause = |fault: &FaultEntry| fault.fault == PAUSE.name;
    // The loss of all nodes at once is the only test of durability.
    let is_spare = |fault: &FaultEntry| {
        let stands_in = |other: &FaultEntry| fault.detail["shape"] != "all" || other.detail["shape"] == "all";
        is_pause(fault) || others().any(|other| other.fault == fault.fault && stands_in(other))
    };
    episodes[at].iter().any(is_pause) && episodes[at].iter().all(is_spare)
}
