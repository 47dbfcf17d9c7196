//! The user's endpoints as a cluster. Only the links from the clients can fail, and only through growler's proxies.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, anyhow};
use futures_util::future::join_all;
use growler_clock::{Moment, timeout};
use growler_nemesis::cluster::{Cluster, Network};
use growler_nemesis::network::proxy::ProxyNetwork;
use growler_nemesis::network::proxy::upstream::{Upstream, bind_proxies};
use growler_plan::{CLIENTS, NodeName};
use growler_workloads::dynamodb::Endpoint;
use tokio::net::TcpStream;

use crate::spec;

const CONNECTS_WITHIN: Duration = Duration::from_secs(2);

/// How long the choice among several addresses waits for each.
const SILENT_AFTER: Duration = Duration::from_secs(1);

const LOOK_EVERY: Duration = Duration::from_millis(100);

pub(crate) struct Endpoints {
    pub(super) endpoints: Vec<Endpoint>,
    network: Option<ProxyNetwork>,
    /// For each endpoint, the URL that is connected to: its own, or that of the user's proxy.
    pub(super) hops: Vec<String>,
}

impl Endpoints {
    /// Waits for the endpoints to accept connections, if `--wait` is given. With `proxied`, it puts a fault proxy before each,
    /// and fails if one accepts no connection.
    pub(super) async fn connect(given: &spec::Endpoints, proxied: bool) -> anyhow::Result<Self> {
        let hops = given.next_hops()?;
        wait_for(&hops, given.wait).await?;
        let mut endpoints = given.nodes();
        if !proxied {
            return Ok(Self { endpoints, network: None, hops });
        }
        let mut upstreams = BTreeMap::new();
        for (endpoint, hop) in endpoints.iter().zip(&hops) {
            let open = find(hop).await.map_err(|e| with_advice_if_refused(e, given))?;
            let others = addresses(hop).await?.into_iter().filter(|address| *address != open);
            let addresses = [open].into_iter().chain(others).collect();
            upstreams.insert(endpoint.name.clone(), Upstream { addresses, is_shared: false });
        }
        let network = bind_proxies(Vec::new(), &upstreams)?;
        for endpoint in &mut endpoints {
            network.node_up(&endpoint.name)?;
            endpoint.connect_to = network.address(CLIENTS, &endpoint.name);
        }
        Ok(Self { endpoints, network: Some(network), hops })
    }
}

/// The nodes whose URL cannot be connected to, because the connection is refused, the host is unreachable or its name does not
/// resolve. One that only times out may be overloaded, and is not listed.
pub(crate) async fn refusing(urls: &BTreeMap<NodeName, String>) -> Vec<NodeName> {
    let outcomes = join_all(urls.values().map(|url| find(url))).await;
    let refused = urls.keys().zip(outcomes).filter(|(_, outcome)| outcome.as_ref().is_err_and(is_refusal));
    refused.map(|(node, _)| node.clone()).collect()
}

impl Cluster for Endpoints {
    fn nodes(&self) -> Vec<NodeName> {
        self.endpoints.iter().map(|endpoint| endpoint.name.clone()).collect()
    }

    fn network(&self) -> Option<&dyn Network> {
        self.network.as_ref().map(|n| n as &dyn Network)
    }
}

/// Appends the advice to use `--wait` to `why`, unless that option was given.
pub(crate) fn with_advice_to_wait(why: String, given: &spec::Endpoints) -> String {
    if given.wait.is_zero() { format!("{why}; if the server is still starting, add --wait 30s") } else { why }
}

fn with_advice_if_refused(error: anyhow::Error, given: &spec::Endpoints) -> anyhow::Error {
    if is_refusal(&error) { anyhow!(with_advice_to_wait(format!("{error:#}"), given)) } else { error }
}

/// Waits at most `longest` until each URL accepts a connection.
async fn wait_for(urls: &[String], longest: Duration) -> anyhow::Result<()> {
    if longest.is_zero() {
        return Ok(());
    }
    let deadline = Moment::now() + longest;
    for url in urls {
        let accepted = await_connection(url, deadline).await;
        accepted.with_context(|| format!("no connection was accepted within {longest:?} (--wait)"))?;
    }
    Ok(())
}

/// What an address does with a connection, from best to worst. A server's state is the best among its addresses.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reception {
    Accepts,
    /// The server may be there, although another address refuses.
    Silent,
    Refuses,
    Unreachable,
}

/// Resolves a URL. Of several addresses it picks the first that accepts a connection now, else a silent one, else one that
/// refuses. Do not cache the result: a server that is down may come up at another address.
pub(super) async fn resolve(url: &str) -> anyhow::Result<SocketAddr> {
    Ok(choose(&addresses(url).await?).await)
}

async fn choose(addresses: &[SocketAddr]) -> SocketAddr {
    if let [only] = addresses {
        return *only;
    }

    let receptions = join_all(addresses.iter().copied().map(reception)).await;
    addresses[(0..addresses.len()).min_by_key(|index| &receptions[*index]).unwrap_or(0)]
}

async fn reception(address: SocketAddr) -> Reception {
    match timeout(SILENT_AFTER, TcpStream::connect(address)).await {
        Ok(Ok(_)) => Reception::Accepts,
        Ok(Err(e)) if e.kind() == std::io::ErrorKind::ConnectionRefused => Reception::Refuses,
        Ok(Err(_)) => Reception::Unreachable,
        Err(_) => Reception::Silent,
    }
}

/// Resolves a URL's host and port to all their socket addresses. Fails if there is none.
pub(super) async fn addresses(url: &str) -> anyhow::Result<Vec<SocketAddr>> {
    let parsed = reqwest::Url::parse(url).with_context(|| format!("`{url}` is not a URL"))?;
    let host = parsed.host_str().with_context(|| format!("`{url}` has no host"))?;
    let port = parsed.port_or_known_default().with_context(|| format!("`{url}` has no port"))?;
    let host = host.trim_matches(['[', ']']).to_owned();
    let found = tokio::net::lookup_host((host.clone(), port)).await;
    let found = found.with_context(|| format!("cannot reach {url}: the name `{host}` cannot be resolved"))?;
    let found: Vec<_> = found.collect();
    anyhow::ensure!(!found.is_empty(), "cannot reach {url}: its host name resolves to no address");
    Ok(found)
}

/// The first address of a URL that accepts a connection. `localhost` has two, and a server may listen on only one.
pub(super) async fn find(url: &str) -> anyhow::Result<SocketAddr> {
    let address = resolve(url).await?;
    let why = match timeout(CONNECTS_WITHIN, TcpStream::connect(address)).await {
        Ok(Ok(_)) => return Ok(address),
        Ok(Err(e)) => anyhow::Error::new(e).context(address),
        Err(_) => anyhow!("{address}: no connection within {CONNECTS_WITHIN:?}"),
    };
    Err(why.context(format!("cannot reach {url}")))
}

/// Waits until a URL accepts a connection. After `deadline`, fails with the last attempt's error.
pub(super) async fn await_connection(url: &str, deadline: Moment) -> anyhow::Result<()> {
    while let Err(e) = find(url).await {
        if Moment::now() >= deadline {
            return Err(e);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(())
}

/// Whether connecting failed with an I/O error, such as a refusal, other than a timeout or a lack of file descriptors.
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
    async fn a_server_is_found_at_whichever_address_it_comes_up() {
        let sockets = [(); 2].map(|()| tokio::net::TcpSocket::new_v4().unwrap());
        sockets.iter().for_each(|socket| socket.bind(([127, 0, 0, 1], 0).into()).unwrap());
        let addresses = sockets.each_ref().map(|socket| socket.local_addr().unwrap());

        let upstream = Upstream { addresses: addresses.to_vec(), is_shared: false };
        let network = bind_proxies(Vec::new(), &[("n1".to_owned(), upstream)].into()).unwrap();
        assert_eq!(choose(&addresses).await, addresses[0]);

        let [_refusing, second] = sockets;
        let server = second.listen(8).unwrap();
        network.node_up("n1").unwrap();
        let _client = TcpStream::connect(network.address(CLIENTS, "n1").unwrap()).await.unwrap();
        assert!(timeout(Duration::from_secs(60), server.accept()).await.is_ok());
        assert_eq!(choose(&addresses).await, addresses[1]);
    }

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
