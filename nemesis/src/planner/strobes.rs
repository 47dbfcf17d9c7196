//! Adds strobes to some of the clock faults of a random plan.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::clock::Strobe;
use crate::cluster::NodeName;

/// The share of clock faults that also strobe.
const SHARE: f64 = 0.25;
const PERIOD_MS: RangeInclusive<u64> = 10..=100;
const OFFSET_MS: RangeInclusive<i64> = 200..=5_000;

/// The detail of a clock fault, sometimes with strobes. They come from a stream of their own, which leaves the rest of a seed's plan
/// as it is without them.
pub(super) fn add(mut detail: Value, targets: &[NodeName], plan: &ChaCha8Rng) -> Value {
    let mut rng = ChaCha8Rng::from_seed(plan.get_seed());
    rng.set_stream(plan.get_word_pos() as u64 + 1);
    if rng.random_bool(SHARE) {
        let strobe = |node| {
            let sign = if rng.random_bool(0.5) { 1 } else { -1 };
            let offset_ns = sign * rng.random_range(OFFSET_MS) * 1_000_000;
            (node, Strobe { offset_ns, period_ms: rng.random_range(PERIOD_MS) })
        };
        detail["strobes"] = json!(targets.iter().map(strobe).collect::<BTreeMap<_, _>>());
    }
    detail
}
