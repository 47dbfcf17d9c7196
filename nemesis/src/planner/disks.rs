//! What is drawn for disk faults. Except for `corrupt`, they choose their targets as `kill` does.

use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::{PlanError, PlanRequest};
use crate::cluster::{Corruption, NodeName};
use crate::fault::kinds;
use crate::stage::minority;

/// One call in so many fails: all of them, or so few that a node that survives the first gets on with its work.
const EIO_EVERY: [u64; 4] = [1, 3, 10, 30];
/// How long a slow sync takes, in milliseconds.
const SYNC_DELAY_MS: std::ops::RangeInclusive<u64> = 50..=1_500;
/// Sets the choice of the minority apart from the plan's other random numbers.
const VICTIMS_STREAM: u64 = 1;

/// The targets and the detail of a fault.
type Drawn = (Vec<NodeName>, Value);

/// Half of the power losses tear writes.
pub(super) fn power_loss((targets, mut detail): Drawn, rng: &mut ChaCha8Rng) -> Drawn {
    if rng.random_bool(0.5) {
        detail["tear"] = json!(rng.random::<u32>());
    }
    (targets, detail)
}

pub(super) fn disk_error((targets, mut detail): Drawn, rng: &mut ChaCha8Rng) -> Drawn {
    if rng.random_bool(0.5) {
        detail["eio_every"] = json!(EIO_EVERY.choose(rng));
    } else {
        detail["sync_delay_ms"] = json!(rng.random_range(SYNC_DELAY_MS));
    }
    (targets, detail)
}

pub(super) fn corruption(request: &PlanRequest, rng: &mut ChaCha8Rng) -> Drawn {
    let mut targets = victims(request);
    targets.shuffle(rng);
    targets.truncate(rng.random_range(1..=targets.len()));
    let damage = [Corruption::BitFlip, Corruption::Truncate].choose(rng);
    (targets, json!({ "damage": damage, "seed": rng.random::<u32>() }))
}

/// The request for the other faults: a corrupted node may stay down, so it counts against `most_away`. They keep at least one node.
pub(super) fn allow_for_corruption(request: &PlanRequest) -> Result<PlanRequest, PlanError> {
    let (mut request, nodes) = (request.clone(), request.nodes.len());
    if request.kinds.iter().any(|kind| kind == kinds::CORRUPT.name) {
        if minority(nodes) == 0 {
            return Err(PlanError::TooFewNodes { recipe: kinds::CORRUPT.name, needed: 3, nodes });
        }
        if (2..nodes).contains(&request.can.most_away) {
            request.can.most_away -= 1;
        }
    }
    Ok(request)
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
