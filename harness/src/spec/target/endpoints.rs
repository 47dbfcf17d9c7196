//! The endpoints that the user gives, and the checks of whether a test may use them.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use growler_results::text::secrets::redacted;
use growler_workloads::dynamodb::{Endpoint, HttpsProxy, Settings};

use crate::spec::aws::AwsOptions;

/// The user's endpoints, which are the nodes of one cluster, and the settings for reaching them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Endpoints {
    pub(crate) urls: Vec<String>,
    /// The region of each URL. Empty without regions.
    pub(crate) regions: Vec<String>,
    /// The existing table to write to. `None` means that the run creates its own.
    pub(crate) table: Option<String>,
    /// A CA certificate to trust besides the system's.
    pub(crate) cacert: Option<PathBuf>,
    /// How long to wait until they accept connections.
    pub(crate) wait: Duration,
    pub(crate) aws: AwsOptions,
    /// The user's proxy. The nodes of a cluster file have none.
    pub(crate) proxy: HttpsProxy,
}

impl Endpoints {
    /// The same endpoints, reached through `HTTPS_PROXY` where it applies.
    pub(crate) fn with_proxy(self) -> Self {
        Self { proxy: HttpsProxy::resolve(&variable), ..self }
    }

    /// One `Endpoint` per URL, named `n1`, `n2`, …, that is connected to directly and not through a fault proxy.
    pub(crate) fn nodes(&self) -> Vec<Endpoint> {
        let named = node_names(self.urls.len()).into_iter().zip(&self.urls);
        named.map(|(name, url)| Endpoint { name, url: url.clone(), connect_to: None }).collect()
    }

    /// The nodes, followed by the streams endpoint if one was given.
    fn all(&self) -> Vec<Endpoint> {
        let streams = |url| Endpoint { name: "streams".to_owned(), url, connect_to: None };
        self.nodes().into_iter().chain(self.aws.streams_endpoint.clone().map(streams)).collect()
    }

    /// For each node, the URL that clients connect to: its own, or the proxy's.
    pub(crate) fn next_hops(&self) -> anyhow::Result<Vec<String>> {
        self.urls.iter().map(|url| self.proxy.next_hop(url).map_err(anyhow::Error::msg)).collect()
    }

    /// The AWS settings that follow from the options, the environment and the profile.
    pub(crate) fn settings(&self) -> anyhow::Result<Settings> {
        let (profile, region) = (self.aws.profile.as_deref(), self.aws.region.as_deref());
        Ok(Settings::resolve(&variable, &self.all(), profile, region, self.cacert.as_deref())?)
    }

    /// Checks that the endpoints are valid HTTP(S) URLs, and on this machine unless `allow_remote`. Also checks the region,
    /// proxy, CA certificate and AWS settings.
    pub(crate) fn check(&self, allow_remote: bool) -> anyhow::Result<()> {
        if self.aws.region.is_some() && !self.regions.is_empty() {
            bail!("--region: --endpoint REGION=URL already names the regions");
        }
        let endpoints = self.all();
        growler_workloads::dynamodb::check(&endpoints, self.cacert.as_deref())?;
        for (index, Endpoint { url, .. }) in endpoints.iter().enumerate() {
            if !is_loopback(url)? && !allow_remote {
                let (option, verb) = if index < self.urls.len() {
                    ("endpoint", "writes to")
                } else {
                    ("streams-endpoint", "reads from")
                };
                bail!(
                    "--{option} {url} is not on this machine: a test {verb} it, and may cost money; add \
                     --allow-remote if you mean it"
                );
            }
            self.proxy.next_hop(url).map_err(anyhow::Error::msg)?;
        }
        self.settings().map(drop)
    }

    /// Whether any node's URL is a valid HTTP(S) URL of another machine.
    pub(crate) fn is_remote(&self) -> bool {
        self.urls.iter().any(|url| is_loopback(url).is_ok_and(|is_local| !is_local))
    }

    /// Checks the URLs for use by an external client program: each needs a host and a port, and must be on this machine unless
    /// `allow_remote`. Any scheme is allowed, and so are credentials.
    pub(crate) fn check_for_client(&self, allow_remote: bool) -> anyhow::Result<()> {
        for url in &self.urls {
            let parsed = reqwest::Url::parse(url).ok().filter(|url| url.port_or_known_default().is_some());
            let Some(host) = parsed.as_ref().and_then(reqwest::Url::host_str) else {
                bail!("expected an endpoint with a scheme, a host and a port, not {}", redacted(url));
            };
            if !is_local(host) && !allow_remote {
                bail!(
                    "the endpoint's host {host} is not this machine: a test writes to it, and may cost money; \
                     add --allow-remote if you mean it"
                );
            }
        }
        Ok(())
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Whether the host of `url` is a loopback address or `localhost`. Fails unless `url` is an HTTP(S) URL with a host.
fn is_loopback(url: &str) -> anyhow::Result<bool> {
    let parsed = reqwest::Url::parse(url)
        .with_context(|| format!("--endpoint {url}: not a URL; it must begin with http:// or https://"))?;
    if !matches!(parsed.scheme(), "http" | "https") {
        return Err(anyhow!("--endpoint {url}: the URL must begin with http:// or https://"));
    }
    let host = parsed.host_str().with_context(|| format!("--endpoint {url}: it has no host"))?;
    Ok(is_local(host))
}

fn is_local(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<std::net::IpAddr>();
    address.map_or(host == "localhost", |a| a.is_loopback())
}

/// The names of `count` nodes: `n1`, `n2`, …
pub(super) fn node_names(count: usize) -> Vec<String> {
    (1..=count).map(|i| format!("n{i}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_is_told_from_the_world() {
        for url in
            ["http://127.0.0.1:8000", "https://localhost:8443", "http://[::1]:8000", "http://127.9.9.9"]
        {
            assert!(is_loopback(url).unwrap(), "{url}");
        }
        for url in
            ["https://dynamodb.eu-west-1.amazonaws.com", "http://10.0.0.1:8000", "http://localhost.example"]
        {
            assert!(!is_loopback(url).unwrap(), "{url}");
        }
        assert!(is_loopback("ftp://127.0.0.1").is_err());
        assert!(is_loopback("not a url").is_err());
    }
}
