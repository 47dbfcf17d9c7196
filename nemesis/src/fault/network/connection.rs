//! Breaks single connections, while the link keeps working. Evidence: the number of broken connections.

use growler_plan::Grudge;
use rand::seq::SliceRandom;
use serde::Deserialize;
use serde_json::json;

use super::degraded_links::{Degradation, DegradedLinks};
use crate::cluster::Flaw;
use crate::draw::{Draw, Drawn};
use crate::fault::kind::{Effects, FaultKind, OnData, OnLinks, OnProcesses, parse};
use crate::stage::Capability;

pub(crate) const KIND: FaultKind = FaultKind {
    name: "connection",
    heal: "heal-connection",
    about: "breaks individual connections of a node: they are reset, become half-open, stall, close slowly \
         or trickle",
    needs: &[Capability::Network],
    effects: Effects { processes: OnProcesses::None, links: OnLinks::Connections, data: OnData::None },
    draw,
    trials: |site| vec![json!({ "links": site.links, "flaw": "reset" })],
    fields: &[&["links", "flaw"]],
    build: |id, planned| {
        let Fields { links, flaw } = parse(planned)?;
        Ok(DegradedLinks::fault(id, planned, links, Degradation::Flawed(flaw)))
    },
};

#[derive(Debug, Deserialize)]
struct Fields {
    links: Grudge,
    flaw: Flaw,
}

fn draw(draw: &mut Draw) -> Drawn {
    let (targets, links) = draw.links();
    if draw.flaws.is_empty() {
        let mut mild = [Flaw::Drip, Flaw::Stall, Flaw::SlowClose];
        let mut hard = [Flaw::Reset, Flaw::HalfOpen];
        mild.shuffle(&mut draw.rng);
        hard.shuffle(&mut draw.rng);
        // The hard ones find the most bugs, so they are dealt first.
        draw.flaws = mild.into_iter().chain(hard).collect();
    }
    (targets, json!({ "links": links, "flaw": draw.flaws.pop() }))
}
