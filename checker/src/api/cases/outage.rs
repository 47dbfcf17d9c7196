//! Tells a crash of the server from a connection that merely broke.

use super::exchange::Exchange;
use super::failure::Failure;
use crate::api::role::Role;
use crate::api::value::Text;

/// Behind a port forwarder, a dead server does not refuse connections, but loses them. So many probes show that.
const LOST_PROBES: u32 = 3;

#[derive(Debug, Default)]
pub(super) struct Outage {
    /// A case that lost its connection while it ran alone, if the server has not responded since.
    pub(super) suspect: Option<(Text, Failure)>,
    /// The cases that lost a connection without a fault, and have not been completed since.
    pub(super) interrupted: Vec<Text>,
    pub(super) is_server_gone: bool,
    lost_probes: u32,
}

impl Outage {
    /// Returns the suspect once it is certain that the server is gone.
    pub(super) fn observe(&mut self, exchange: &Exchange<'_>) -> Option<(Text, Failure)> {
        if exchange.is_answered() || !exchange.is_calm {
            self.suspect = None;
            self.is_server_gone = false;
            self.lost_probes = 0;
            return None;
        }

        let is_closed = exchange.has_lost_connection() || exchange.error == Some("connection-closed");
        self.lost_probes += u32::from(is_closed && *exchange.role == Role::Upkeep);
        if let Some(attempt) =
            exchange.role.attempt().filter(|_| exchange.has_lost_connection() && !self.is_server_gone)
            && !self.interrupted.contains(&attempt.case)
        {
            self.interrupted.push(attempt.case.clone());
        }

        self.is_server_gone |=
            exchange.error == Some("connection-refused") || self.lost_probes >= LOST_PROBES;
        self.suspect.take_if(|_| self.is_server_gone)
    }
}
