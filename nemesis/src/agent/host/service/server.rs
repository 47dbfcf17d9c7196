//! Watches the process that owns the node's listening socket, which a supervisor inside the node may restart.

use super::Service;
use crate::platform::server_watch::{EndCause, ServerEnd, ServerWatch, find_server};

impl Service {
    pub(crate) fn poll_server(&self, watch: &mut ServerWatch) -> Option<ServerEnd> {
        let is_stopping = !self.journal.entries().stopping.is_empty();
        let main = self.pid().filter(|_| !is_stopping);

        let end = watch.poll(main, main.and_then(|main| self.client_port(main)))?;
        // The restarts of a node's companions are counted already.
        let is_new = matches!(end.cause, EndCause::Crash(_)) || !self.has_several();
        is_new.then_some(end)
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
