//! Watches the process that owns the node's listening socket, and the node's companions. A supervisor inside the node may
//! restart them.

use std::time::{Duration, Instant};

use nix::unistd::Pid;

use super::Service;
use crate::agent::protocol::{Companion, Process};
use crate::platform::server_watch::{EndCause, Server, ServerEnd, ServerWatch, find_server};

/// How many ends of companions a status repeats.
const ENDS_KEPT: usize = 16;

#[derive(Default)]
pub(super) struct Servers {
    watch: ServerWatch,
    /// When the node was last searched for a listener on the endpoint's port.
    port_searched: Option<Instant>,
    /// The ends that the driver has not been told of.
    ends: Vec<ServerEnd>,
    /// The required companions, alive or not, in the order in which they were found.
    companions: Vec<(Process, Server)>,
}

impl Service {
    /// Looks at the server, and returns its ends since the last call.
    pub(crate) fn poll_server(&self) -> Vec<ServerEnd> {
        let is_stopping = !self.journal.entries().stopping.is_empty();
        let main = self.pid().filter(|_| !is_stopping);

        let port = main.and_then(|main| self.client_port(main));
        // The restarts of a node's companions are counted already.
        let counts_restarts = !self.has_several();

        let mut servers = self.servers.lock();
        let ends = servers.watch.poll(main, port);
        servers.ends.extend(ends.into_iter().filter(|end| counts_restarts || end.cause != EndCause::Exit));
        std::mem::take(&mut servers.ends)
    }

    /// How long to wait before the next [`Self::poll_server`].
    pub(crate) fn server_pause(&self) -> Duration {
        self.servers.lock().watch.pause()
    }

    /// Starts to watch the required ones of the `live` companions, and returns how the latest earlier ones ended.
    pub(crate) fn follow_companions(&self, live: &[Companion]) -> Vec<(Process, EndCause)> {
        let watched = &mut self.servers.lock().companions;
        for Companion { process, .. } in live.iter().filter(|companion| companion.is_required) {
            if watched.iter().all(|(known, _)| known != process) {
                let server = Server::open(Pid::from_raw(process.pid.cast_signed()));
                watched.extend(server.map(|server| (*process, server)));
            }
        }

        let dead = watched.iter_mut().filter(|(process, _)| !process.is_alive());
        let mut ends: Vec<_> = dead.map(|(process, server)| (*process, server.end().cause)).collect();
        for (oldest, _) in ends.drain(..ends.len().saturating_sub(ENDS_KEPT)) {
            watched.retain(|(process, _)| *process != oldest);
        }
        ends
    }

    /// Keeps a crash since the last poll, which a stop of the node would hide.
    pub(super) fn note_server_crash(&self) {
        let mut servers = self.servers.lock();
        let crashes = servers.watch.take_crashes();
        servers.ends.extend(crashes);
    }

    /// The endpoint's port, once the node is known to listen there. Behind a forwarder, it never is.
    fn client_port(&self, main: u32) -> Option<u16> {
        self.spec.port?;
        let is_due =
            self.servers.lock().port_searched.is_none_or(|time| time.elapsed() >= ServerWatch::INTERVAL);
        if is_due {
            self.servers.lock().port_searched = Some(Instant::now());
        }

        let mut seen = self.seen.lock();
        seen.listens_on_port = seen.listens_on_port
            || self.spec.is_owned
            || (is_due && find_server(main, self.spec.port).is_some());
        self.spec.port.filter(|_| seen.listens_on_port)
    }
}
