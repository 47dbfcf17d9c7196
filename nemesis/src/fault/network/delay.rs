//! Links that are slow. Evidence: bytes that were late.

use serde::Deserialize;

use super::degraded_links::{Worse, WorseLinks};
use crate::cluster::Grudge;
use crate::fault::{Draws, FaultKind, parse};
use crate::stage::Capability;

pub(crate) const KIND: FaultKind = FaultKind {
    name: "delay",
    heal: "heal-delay",
    about: "delays every byte on the links of one or several nodes",
    needs: &[Capability::Network],
    draws: Draws::Delay,
    build: |id, planned| {
        let Fields { links, delay_ms } = parse(planned)?;
        Ok(WorseLinks::fault(id, planned, links, Worse::Late(delay_ms)))
    },
};

#[derive(Debug, Deserialize)]
struct Fields {
    links: Grudge,
    delay_ms: u64,
}
