//! Distinguishes a crash of the server from a connection that merely broke.
//!
//! This is part of the check `api`. A *case* is a short sequence of requests, and an *attempt* is one execution of it. An
//! *exchange* is a request with its outcome.
//!
//! Only a case that runs alone is blamed for a `server-crash`. If the server goes away during other cases, someone may
//! have stopped it. The run then does not pass, and names the cases in flight.

use std::sync::Arc;

use super::exchange::Exchange;
use super::failure::Failure;
use crate::api::role::{Attempt, Role};

/// The number of probes (requests between cases) that must lose their connection before the server counts as gone. Behind a
/// port forwarder, connections to a dead server are not refused but dropped.
const LOST_PROBES: u32 = 3;

/// An attempt that lost its connection while no fault was injected, and so may have crashed the server.
#[derive(Debug)]
pub(super) struct Suspect {
    pub(super) attempt: Arc<Attempt>,
    pub(super) failure: Failure,
}

impl Suspect {
    /// Whether the response to `answered` proves that the server survived this attempt: the attempt ran alone, or they share a
    /// table or a case. Any other request may have been served concurrently, just before the crash.
    fn is_cleared_by(&self, answered: &Exchange<'_>) -> bool {
        let mut tables = answered.request.tables();
        let shares_table = tables.any(|name| self.failure.tables.iter().any(|own| own.name == *name));
        let is_same_case = answered.role.attempt().is_some_and(|attempt| attempt.case == self.attempt.case);

        self.attempt.is_alone || shares_table || is_same_case
    }
}

#[derive(Debug, Default)]
pub(super) struct Outage {
    suspects: Vec<Suspect>,
    /// Whether a connection was refused since the last response.
    is_refusing: bool,
    lost_probes: u32,
    /// The index of the event by which the requests that first showed the server to be gone had all failed.
    known_by: u64,
}

impl Outage {
    fn is_server_gone(&self) -> bool {
        self.is_refusing || self.lost_probes >= LOST_PROBES
    }

    /// Adds a suspect whose request was invoked at the event `op`, unless the server was known to be gone by then. Exchanges
    /// arrive in the order of their invocations, so an earlier one may have failed only because of this one.
    pub(super) fn suspect(&mut self, suspect: Suspect, op: u64) {
        let was_gone = self.is_server_gone() && self.known_by <= op;
        let is_listed = self.suspects.iter().any(|earlier| earlier.attempt.case == suspect.attempt.case);
        if !is_listed && !was_gone {
            self.suspects.push(suspect);
        }
    }

    /// Updates the state of the outage from one exchange, which completed at the event `ended`. Returns an attempt that ran
    /// alone, once it is certain that the server did not survive it, and then forgets all suspects.
    pub(super) fn observe(&mut self, exchange: &Exchange<'_>, ended: u64) -> Option<Suspect> {
        if exchange.is_answered() || !exchange.is_calm {
            self.suspects.retain(|suspect| exchange.is_calm && !suspect.is_cleared_by(exchange));
            self.is_refusing = false;
            self.lost_probes = 0;
            return None;
        }

        let is_closed = exchange.has_lost_connection() || exchange.error == Some("connection-closed");
        let is_lost_probe = is_closed && *exchange.role == Role::Upkeep;
        let is_refused = exchange.error == Some("connection-refused");
        if (is_lost_probe || is_refused) && !self.is_server_gone() {
            self.known_by = self.known_by.max(ended);
        }

        self.lost_probes += u32::from(is_lost_probe);
        self.is_refusing |= is_refused;
        if !self.is_server_gone() {
            return None;
        }

        let alone = self.suspects.iter().position(|suspect| suspect.attempt.is_alone)?;
        Some(std::mem::take(&mut self.suspects).swap_remove(alone))
    }

    /// The attempts during which the server went away, if none ran alone. Under load some request is always in flight,
    /// so someone may as well have stopped the server.
    pub(super) fn unblamed(&self) -> &[Suspect] {
        if self.is_server_gone() { &self.suspects } else { &[] }
    }
}
