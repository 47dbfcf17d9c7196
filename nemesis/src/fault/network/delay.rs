//! Delays every byte on some links. Evidence: the number of delayed bytes.

use growler_plan::Grudge;
use rand::RngExt;
use serde::Deserialize;
use serde_json::json;

use super::degraded_links::{Degradation, DegradedLinks};
use crate::fault::kind::{Effects, FaultKind, OnData, OnLinks, OnProcesses, parse};
use crate::stage::Capability;

pub(crate) const KIND: FaultKind = FaultKind {
    name: "delay",
    heal: "heal-delay",
    about: "delays every byte on the links of one or several nodes",
    needs: &[Capability::Network],
    effects: Effects { processes: OnProcesses::None, links: OnLinks::Delayed, data: OnData::None },
    draw: |draw| {
        let (targets, links) = draw.links();
        (targets, json!({ "links": links, "delay_ms": draw.rng.random_range(DELAY_MS) }))
    },
    trials: |site| vec![json!({ "links": site.links, "delay_ms": 20 })],
    fields: &[&["links", "delay_ms"]],
    build: |id, planned| {
        let Fields { links, delay_ms } = parse(planned)?;
        Ok(DegradedLinks::fault(id, planned, links, Degradation::Late(delay_ms)))
    },
};

/// The delay in a random plan, in milliseconds.
const DELAY_MS: std::ops::RangeInclusive<u64> = 20..=300;

#[derive(Debug, Deserialize)]
struct Fields {
    links: Grudge,
    delay_ms: u64,
}
