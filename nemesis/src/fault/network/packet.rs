//! Links that lose, delay, reorder and duplicate packets. Evidence: how many packets that happened to.

use serde::Deserialize;

use super::degraded_links::{Worse, WorseLinks};
use crate::cluster::{Grudge, Impairment};
use crate::fault::{Draws, FaultKind, parse};
use crate::network::grudge::directions;
use crate::stage::Capability;

pub(crate) const KIND: FaultKind = FaultKind {
    name: "packet",
    heal: "heal-packet",
    about: "loses, delays, reorders or duplicates packets on the links of one or several nodes",
    needs: &[Capability::Packets],
    draws: Draws::Packets,
    build: |id, planned| {
        let (Fields { links }, impairment) = (parse(planned)?, parse(planned)?);
        check(&links, impairment).map_err(|e| format!("invalid detail for the packet fault: {e}"))?;
        Ok(WorseLinks::fault(id, planned, links, Worse::Impaired(impairment)))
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
