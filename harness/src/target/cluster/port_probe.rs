//! Confirms a kill or a pause at the node's own port, with a new connection. A signal may have hit only a wrapper, such as
//! Docker's client, while the server keeps responding.

use std::sync::LazyLock;
use std::time::Duration;

const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);

/// Building a client reads the system's certificates, which would delay every fault. This one keeps no connections.
static CLIENT: LazyLock<reqwest::Client> = LazyLock::new(|| {
    let builder = reqwest::Client::builder().no_proxy().pool_max_idle_per_host(0);
    builder.build().expect("the HTTP client cannot be set up")
});

/// What a port does with an HTTP request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reply {
    Response,
    /// The status is 502, 503 or 504, as from a gateway whose server is gone.
    BadGateway,
    /// The connection was accepted, and then closed or answered in another protocol.
    Rejection,
    Silence,
    Refusal,
}

/// Whose port was probed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PortKind {
    /// Growler chose it for the node, so nothing else should listen there.
    Assigned,
    /// It is that of the node's `endpoint`, which may be a gateway or a forwarder that outlives the server.
    Endpoint,
}

impl Reply {
    pub(super) fn survives_kill(self, port: PortKind) -> bool {
        self == Self::Response || (port == PortKind::Assigned && self != Self::Refusal)
    }

    /// Whether this reply shows that the server still runs after a pause: any HTTP response but a gateway error does, and at an
    /// assigned port anything but a refusal or silence. Silence never does, since the kernel accepts connections for a paused
    /// process.
    pub(super) fn survives_pause(self, port: PortKind) -> bool {
        self != Self::Silence && self.survives_kill(port)
    }
}

pub(super) fn probe(url: &str) -> impl Future<Output = Reply> + use<> {
    let request = CLIENT.get(url).timeout(RESPONSE_TIMEOUT);
    async {
        match request.send().await {
            Ok(response) if matches!(response.status().as_u16(), 502..=504) => Reply::BadGateway,
            Ok(_) => Reply::Response,
            Err(e) if e.is_timeout() => Reply::Silence,
            Err(e) if e.is_connect() || e.is_builder() => Reply::Refusal,
            Err(_) => Reply::Rejection,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::PortKind::{Assigned, Endpoint};
    use super::Reply::{BadGateway, Refusal, Rejection, Response, Silence};

    #[test]
    fn only_a_response_counts_at_a_port_that_may_be_a_gateway() {
        // Whether the server has survived a kill, and a pause.
        let cases = [
            (Response, Assigned, true, true),
            (Response, Endpoint, true, true),
            (BadGateway, Assigned, true, true),
            (BadGateway, Endpoint, false, false),
            (Rejection, Assigned, true, true),
            (Rejection, Endpoint, false, false),
            (Silence, Assigned, true, false),
            (Silence, Endpoint, false, false),
            (Refusal, Assigned, false, false),
            (Refusal, Endpoint, false, false),
        ];

        for (reply, port, kill, pause) in cases {
            assert_eq!(
                (reply.survives_kill(port), reply.survives_pause(port)),
                (kill, pause),
                "{reply:?} {port:?}"
            );
        }
    }
}
