//! Connections that break one by one, while the link as a whole goes on. Evidence: how many did.

use serde::Deserialize;

use super::degraded_links::{Worse, WorseLinks};
use crate::cluster::{Flaw, Grudge};
use crate::fault::{Draws, FaultKind, parse};
use crate::stage::Capability;

pub(crate) const KIND: FaultKind = FaultKind {
    name: "connection",
    heal: "heal-connection",
    about: "breaks individual connections of a node: they are reset, become half-open, stall, close slowly \
         or trickle",
    needs: &[Capability::Network],
    draws: Draws::Connections,
    build: |id, planned| {
        let Fields { links, flaw } = parse(planned)?;
        Ok(WorseLinks::fault(id, planned, links, Worse::Flawed(flaw)))
    },
};

#[derive(Debug, Deserialize)]
struct Fields {
    links: Grudge,
    flaw: Flaw,
}
