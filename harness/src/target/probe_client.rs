//! The HTTP client of cluster probes. It follows the proxy variables, but never for this machine.

use std::net::IpAddr;

use growler_workloads::dynamodb::Endpoint;

#[derive(Debug)]
pub(super) struct ProbeClient {
    direct: reqwest::Client,
    proxied: reqwest::Client,
}

impl ProbeClient {
    /// Creates a client. With `source`, it connects to other hosts from that address of a private network, and uses no proxy.
    pub(super) fn new(source: Option<IpAddr>) -> Self {
        let private = reqwest::Client::builder().no_proxy().local_address(source);
        let proxied = if source.is_some() { private } else { reqwest::Client::builder() };
        Self { direct: direct(), proxied: proxied.build().expect("the HTTP client cannot be set up") }
    }

    /// Creates a client that never uses a proxy, for containers on this machine, whose addresses a proxy could not reach.
    pub(super) fn without_proxy() -> Self {
        Self { direct: direct(), proxied: direct() }
    }

    pub(super) fn get(&self, url: impl Into<String>) -> reqwest::RequestBuilder {
        let endpoint = Endpoint { name: String::new(), url: url.into(), connect_to: None };
        let client = if endpoint.is_loopback() { &self.direct } else { &self.proxied };
        client.get(endpoint.url)
    }
}

/// An HTTP client that ignores the proxy variables. Panics if it cannot be built, as `reqwest::Client::new` does.
pub(super) fn direct() -> reqwest::Client {
    reqwest::Client::builder().no_proxy().build().expect("the HTTP client cannot be set up")
}
