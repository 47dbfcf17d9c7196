//! Watches the process that owns the node's listening socket, which a supervisor inside the node may restart.

use super::Service;
use crate::platform::server_watch::{EndCause, ServerEnd, ServerWatch, find_server};

#[derive(Default)]
pub(super) struct Servers {
    watch: ServerWatch,
    /// The ends that the driver has not been told of.
    ends: Vec<ServerEnd>,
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
        let end = servers.watch.poll(main, port);
        servers.ends.extend(end.filter(|end| counts_restarts || end.cause != EndCause::Exit));
        std::mem::take(&mut servers.ends)
    }

    /// Keeps a crash since the last poll, which a stop of the node would hide.
    pub(super) fn note_server_crash(&self) {
        let mut servers = self.servers.lock();
        let crash = servers.watch.take_crash();
        servers.ends.extend(crash);
    }

    /// The endpoint's port, once the node is known to listen there. Behind a forwarder, it never is.
    fn client_port(&self, main: u32) -> Option<u16> {
        self.spec.port?;
        let mut seen = self.seen.lock();
        seen.listens_on_port =
            seen.listens_on_port || self.spec.is_owned || find_server(main, self.spec.port).is_some();
        self.spec.port.filter(|_| seen.listens_on_port)
    }
}
