//! Loses, delays, reorders and duplicates packets on some links. Evidence: the number of affected packets.

use growler_plan::Grudge;
use rand::RngExt;
use rand::seq::SliceRandom;
use serde::Deserialize;
use serde_json::json;

use super::degraded_links::{Degradation, DegradedLinks};
use crate::cluster::Impairment;
use crate::draw::{Draw, Drawn};
use crate::fault::kind::{Effects, FaultKind, OnData, OnLinks, OnProcesses, parse};
use crate::network::grudge::directions;
use crate::stage::Capability;

pub(crate) const KIND: FaultKind = FaultKind {
    name: "packet",
    heal: "heal-packet",
    about: "loses, delays, reorders or duplicates packets on the links of one or several nodes",
    needs: &[Capability::Packets],
    effects: Effects { processes: OnProcesses::None, links: OnLinks::Packets, data: OnData::None },
    draw,
    trials: |site| vec![json!({ "links": site.links, "loss": 0.5 })],
    fields: &[&["links", "loss", "delay_ms", "jitter_ms", "reorder", "duplicate"]],
    build: |id, planned| {
        let (Fields { links }, impairment) = (parse(planned)?, parse(planned)?);
        check(&links, impairment).map_err(|e| format!("invalid detail for the packet fault: {e}"))?;
        Ok(DegradedLinks::fault(id, planned, links, Degradation::Impaired(impairment)))
    },
};

#[derive(Debug, Deserialize)]
struct Fields {
    links: Grudge,
}

fn check(links: &Grudge, impairment: Impairment) -> Result<(), String> {
    let Impairment { loss, reorder, duplicate, .. } = impairment;
    for (name, probability) in [("loss", loss), ("reorder", reorder), ("duplicate", duplicate)] {
        if !(0.0..=1.0).contains(&probability) {
            return Err(format!("`{name}` is {probability}, but must be a probability from 0 to 1"));
        }
    }
    if impairment == Impairment::default() {
        return Err(
            "set at least one of `loss`, `delay_ms`, `jitter_ms`, `reorder` and `duplicate`".to_owned()
        );
    }
    if directions(links).next().is_none() {
        return Err("`links` names no link".to_owned());
    }
    Ok(())
}

/// Draws one to three impairments.
fn draw(draw: &mut Draw) -> Drawn {
    let (targets, links) = draw.links();
    let rng = &mut draw.rng;
    let mut percent = |most: u32| json!(f64::from(rng.random_range(5..=most)) / 100.0);
    let mut fields = vec![
        // With more loss TCP all but stops, which `partition` covers.
        ("loss", percent(30)),
        ("reorder", percent(50)),
        ("duplicate", percent(50)),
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
