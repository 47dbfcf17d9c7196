//! What a planned `packet` fault does to its links.

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;
use serde_json::{Value, json};

use crate::cluster::{Grudge, NodeName};

/// Draws one to three impairments for these nodes and their links.
pub(super) fn draw(
    (targets, links): (Vec<NodeName>, Grudge),
    rng: &mut ChaCha8Rng,
) -> (Vec<NodeName>, Value) {
    let mut percent = |most: u32| json!(f64::from(rng.random_range(5..=most)) / 100.0);
    // With more loss TCP all but stops, which `partition` covers.
    let (loss, reorder, duplicate) = (percent(30), percent(50), percent(50));
    let mut fields = vec![
        ("loss", loss),
        ("reorder", reorder),
        ("duplicate", duplicate),
        ("jitter_ms", json!(rng.random_range(10..=100))),
        ("delay_ms", json!(rng.random_range(10..=100))),
    ];
    fields.shuffle(rng);
    // A delay alone is the `delay` fault, and a quiet link may have no packet that overtakes another.
    let least = if matches!(fields[0].0, "delay_ms" | "reorder") { 2 } else { 1 };
    fields.truncate(rng.random_range(least..=3));
    fields.push(("links", json!(links)));
    (targets, fields.into_iter().collect())
}
