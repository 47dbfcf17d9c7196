//! Endpoints of the user's own, as a cluster: nothing but the links between the clients and them can be
//! broken, and only where a proxy of ours stands in between.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use growler_nemesis::cluster::{CLIENTS, Cluster, Network, NodeName};
use growler_nemesis::{Link, ProxyNetwork};
use growler_results::test_file::SystemUnderTest;
use growler_workloads::dynamodb::Endpoint;
use tokio::net::TcpStream;

/// How long an endpoint may take to accept a connection.
const CONNECTS_WITHIN: Duration = Duration::from_secs(2);

/// Between two looks whether somebody is there.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Endpoints that can be reached.
pub(crate) struct Endpoints {
    cluster: Arc<EndpointCluster>,
    endpoints: Vec<Endpoint>,
    /// For each endpoint, the URL that is connected to: its own, or that of the user's proxy.
    hops: Vec<String>,
}

struct EndpointCluster {
    nodes: Vec<NodeName>,
    network: Option<Arc<ProxyNetwork>>,
}

impl Endpoints {
    /// Finds the addresses of these nodes, and puts proxies before them where faults need some.
    pub(crate) async fn connect(
        nodes: Vec<NodeName>,
        urls: &[String],
        hops: Vec<String>,
        proxied: bool,
    ) -> anyhow::Result<Self> {
        let network = match proxied {
            true => {
                let mut links = Vec::new();
                for (node, url) in nodes.iter().zip(&hops) {
                    links.push(Link { from: CLIENTS.to_owned(), to: node.clone(), target: find(url).await? });
                }
                Some(Arc::new(ProxyNetwork::bind(links).await?))
            }
            false => None,
        };
        if let Some(network) = &network {
            for node in &nodes {
                network.node_up(node)?;
            }
        }
        let endpoints = nodes
            .iter()
            .zip(urls)
            .map(|(node, url)| Endpoint {
                name: node.clone(),
                url: url.clone(),
                connect_to: network.as_ref().and_then(|n| n.address(CLIENTS, node)),
            })
            .collect();
        Ok(Self { cluster: Arc::new(EndpointCluster { nodes, network }), endpoints, hops })
    }

    /// How the clients reach them.
    pub(crate) fn endpoints(&self) -> Vec<Endpoint> {
        self.endpoints.clone()
    }

    /// Those that refuse a direct connection now. One that leaves a connection waiting is there, and has no time for it.
    pub(crate) async fn gone(&self) -> Vec<NodeName> {
        let mut gone = Vec::new();
        for (endpoint, hop) in self.endpoints.iter().zip(&self.hops) {
            if find(hop).await.is_err_and(|e| is_refusal(&e)) {
                gone.push(endpoint.name.clone());
            }
        }
        gone
    }

    /// What the nemesis may do.
    pub(crate) fn cluster(&self) -> Arc<dyn Cluster> {
        Arc::clone(&self.cluster) as Arc<dyn Cluster>
    }

    /// What `test.json` says of them.
    pub(crate) fn describe(&self) -> SystemUnderTest {
        let urls: Vec<_> = self.endpoints.iter().map(|e| e.url.clone()).collect();
        let system = SystemUnderTest::new("", &urls);
        let several = if urls.len() == 1 { "endpoint" } else { "endpoints" };
        SystemUnderTest { description: format!("{several} {}", system.endpoints.join(", ")), ..system }
    }
}

impl Cluster for EndpointCluster {
    fn nodes(&self) -> Vec<NodeName> {
        self.nodes.clone()
    }

    fn network(&self) -> Option<&dyn Network> {
        self.network.as_deref().map(|n| n as &dyn Network)
    }
}

/// Waits until each of these takes a connection, at most so long.
pub(super) async fn wait_for(urls: &[String], longest: Duration) -> anyhow::Result<()> {
    if longest.is_zero() {
        return Ok(());
    }
    let deadline = Instant::now() + longest;
    for url in urls {
        while let Err(e) = find(url).await {
            if Instant::now() >= deadline {
                return Err(e.context(format!("no connection was accepted within {longest:?} (--wait)")));
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
    Ok(())
}

/// The address behind the URL of an endpoint at which nobody may listen yet.
pub(super) async fn resolve(url: &str) -> anyhow::Result<SocketAddr> {
    let mut addresses = addresses(url).await?;
    addresses.next().with_context(|| format!("cannot reach {url}: its host name resolves to no address"))
}

/// All addresses behind an endpoint's URL.
async fn addresses(url: &str) -> anyhow::Result<impl Iterator<Item = SocketAddr>> {
    let parsed = reqwest::Url::parse(url).with_context(|| format!("`{url}` is not a URL"))?;
    let host = parsed.host_str().with_context(|| format!("`{url}` has no host"))?;
    let port = parsed.port_or_known_default().with_context(|| format!("`{url}` has no port"))?;
    let host = host.trim_matches(['[', ']']).to_owned();
    let found = tokio::net::lookup_host((host.clone(), port)).await;
    let found = found.with_context(|| format!("cannot reach {url}: the name `{host}` cannot be resolved"))?;
    Ok(found.collect::<Vec<_>>().into_iter())
}

/// The address behind an endpoint's URL: the first that takes a connection. A name may have several, and not
/// all of them are listened to (`localhost`, where the server knows only one of IPv4 and IPv6).
async fn find(url: &str) -> anyhow::Result<SocketAddr> {
    let mut why = anyhow!("its host name resolves to no address");
    for address in addresses(url).await? {
        match tokio::time::timeout(CONNECTS_WITHIN, TcpStream::connect(address)).await {
            Ok(Ok(_)) => return Ok(address),
            Ok(Err(e)) => why = anyhow::Error::new(e).context(address),
            Err(_) => why = anyhow!("{address}: no connection within {CONNECTS_WITHIN:?}"),
        }
    }
    Err(why.context(format!("cannot reach {url}")))
}

/// Whether somebody said that nobody is there: not where no answer came in time, or where this process has no
/// descriptor left to ask with.
fn is_refusal(error: &anyhow::Error) -> bool {
    use nix::errno::Errno;
    let unable = [Errno::ETIMEDOUT, Errno::EMFILE, Errno::ENFILE].map(|errno| Some(errno as i32));
    let said = error.chain().find_map(|cause| cause.downcast_ref::<std::io::Error>());
    said.is_some_and(|e| !unable.contains(&e.raw_os_error()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_refusal_shows_that_nobody_is_there() {
        // A socket that is bound but never listens refuses connections, and keeps the port from other tests.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let free = socket.local_addr().unwrap();
        assert!(is_refusal(&find(&format!("http://{free}")).await.unwrap_err()));
        for errno in [nix::errno::Errno::EMFILE, nix::errno::Errno::ETIMEDOUT] {
            let e = anyhow::Error::new(std::io::Error::from(errno)).context("n1").context("cannot reach it");
            assert!(!is_refusal(&e), "{errno}");
        }
        assert!(!is_refusal(&anyhow!("n1: no connection within 2 s").context("cannot reach it")));
    }
}
