//! The HTTP client of cluster probes. It follows the proxy variables, but never for this machine.

use growler_workloads::dynamodb::Endpoint;

#[derive(Debug)]
pub(super) struct ProbeClient {
    direct: reqwest::Client,
    proxied: reqwest::Client,
}

impl ProbeClient {
    pub(super) fn new() -> Self {
        Self { direct: direct(), proxied: reqwest::Client::new() }
    }

    pub(super) fn get(&self, url: &str) -> reqwest::RequestBuilder {
        let is_local = Endpoint { name: String::new(), url: url.to_owned(), connect_to: None }.is_loopback();
        if is_local { self.direct.get(url) } else { self.proxied.get(url) }
    }
}

/// A client that ignores the proxy variables. It panics where `reqwest::Client::new` does.
pub(super) fn direct() -> reqwest::Client {
    reqwest::Client::builder().no_proxy().build().expect("the HTTP client cannot be set up")
}
