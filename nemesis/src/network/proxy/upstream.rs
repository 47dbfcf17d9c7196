//! Client links that lead to a host name with several addresses, or to a load balancer.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use growler_plan::{CLIENTS, NodeName};

use super::{Link, ProxyError, ProxyNetwork};

/// Where a proxy connects to.
#[derive(Debug, Clone)]
pub struct Upstream {
    /// Each connection tries them in this order.
    pub addresses: Vec<SocketAddr>,
    /// It serves the whole cluster, so its proxy listens whether or not the link's node does.
    pub is_shared: bool,
}

/// As [`ProxyNetwork::bind`], with a link from the clients to each of these upstreams.
pub fn bind_proxies(
    mut links: Vec<Link>,
    of_clients: &BTreeMap<NodeName, Upstream>,
) -> Result<ProxyNetwork, ProxyError> {
    for (node, upstream) in of_clients {
        let first = upstream.addresses.first();
        links.extend(first.map(|&target| Link { from: CLIENTS.to_owned(), to: node.clone(), target }));
    }

    let network = ProxyNetwork::with_upstreams(links, of_clients)?;
    for proxy in network.links.values().filter(|proxy| proxy.upstream.is_shared) {
        let Link { from, to, .. } = proxy.link.clone();
        proxy.listen().map_err(|e| ProxyError::Bind { from, to, source: std::io::Error::other(e) })?;
    }
    Ok(network)
}
