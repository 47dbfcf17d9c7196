//! The route to a node: the name that the user gave, and the address that the client connects to.
//!
//! A proxy of growler's changes only the TCP connection. `Host`, the signature and the certificate keep the real name.
//! Plain http just dials the proxy. For https, reqwest resolves the real name to the proxy's address. A bare IP address has
//! no name to resolve, so the URL is the proxy's, and the certificate is verified against the real address. With an
//! [`HttpsProxy`], growler's proxy is in front of that one instead.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use http::HeaderValue;
use reqwest::Url;
use rustls::pki_types::ServerName;

use super::aws_host::AwsHost;
use super::proxy::{HttpsProxy, is_local};
use super::tls::read_roots;
use crate::dynamodb::error::ClientError;

/// A node of the system under test.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// Its name in histories and plans, for instance `n1`.
    pub name: String,
    /// Its URL, as the user named it.
    pub url: String,
    /// The address to connect to instead: a local proxy that stands between. None: the URL's own.
    pub connect_to: Option<SocketAddr>,
}

/// Whether clients can be made for these endpoints, as far as the command line and the files named on it go.
/// Nobody is asked anything.
///
/// # Errors
/// A [`ClientError`] that names the endpoint or the file, and what to write instead.
pub fn check(endpoints: &[Endpoint], cacert: Option<&Path>) -> Result<(), ClientError> {
    for endpoint in endpoints {
        endpoint.route(&HttpsProxy::default())?;
    }
    cacert.map_or(Ok(()), |path| read_roots(path).map(drop))
}

/// The separate streams endpoints, and for each node the index of its own among the nodes followed by those.
pub(crate) fn streams_endpoints(nodes: &[Endpoint], given: Option<&str>) -> (Vec<Endpoint>, Vec<usize>) {
    let (mut streams, mut indexes) = (Vec::<Endpoint>::new(), Vec::new());
    for (node, endpoint) in nodes.iter().enumerate() {
        let url = given.map(str::to_owned).or_else(|| Some(AwsHost::of(&endpoint.url)?.streams_url));
        let Some(url) = url.filter(|url| *url != endpoint.url) else {
            indexes.push(node);
            continue;
        };
        let known = streams.iter().position(|known| known.url == url);
        indexes.push(nodes.len() + known.unwrap_or(streams.len()));
        streams.extend(known.is_none().then(|| Endpoint {
            name: "streams".to_owned(),
            url,
            connect_to: None,
        }));
    }
    (streams, indexes)
}

/// How a node is reached.
#[derive(Debug, Clone)]
pub(crate) struct Route {
    /// The real name, with its port where that is not the scheme's own: for `Host` and for the signature.
    pub(crate) host: HeaderValue,
    /// The real URL's path.
    pub(crate) path: String,
    /// The region that is given for it, or that an AWS host name has. AWS rejects a signature for any other.
    pub(crate) region: Option<String>,
    /// How the connection is made.
    pub(crate) transport: Transport,
}

/// How a connection is made.
#[derive(Debug, Clone)]
pub(crate) enum Transport {
    /// Plain http to this `host:port`.
    Plain(String),
    /// Https by reqwest.
    Secure {
        /// What reqwest is asked for.
        url: Url,
        /// A name to be resolved to the proxy's address.
        resolve: Option<(String, SocketAddr)>,
        /// The name that the certificate must match, if not the URL's.
        certified: Option<ServerName<'static>>,
    },
    /// Https through a `CONNECT` tunnel of the user's proxy.
    Tunnel {
        /// The endpoint.
        url: Url,
        /// The proxy.
        proxy: Box<reqwest::Proxy>,
    },
}

impl Endpoint {
    /// True when the URL names this machine: `localhost` or a loopback address. False for what is no URL.
    #[must_use]
    pub fn is_loopback(&self) -> bool {
        Url::parse(&self.url).is_ok_and(|url| is_local(&url))
    }

    /// True when the URL's scheme is https.
    pub(crate) fn is_https(&self) -> bool {
        Url::parse(&self.url).is_ok_and(|url| url.scheme() == "https")
    }

    /// The URL for a message. One that may hold a password is hidden, since the password's end cannot be found.
    fn shown(&self) -> String {
        if self.url.contains(['@', '?', '#', '%']) {
            return format!("{} (URL hidden: it may contain a secret)", self.name);
        }
        self.url.clone()
    }

    /// How this node is reached.
    pub(crate) fn route(&self, proxy: &HttpsProxy) -> Result<Route, ClientError> {
        let wrong = |reason: &str| ClientError::Endpoint { url: self.shown(), reason: reason.to_owned() };
        // No part of an endpoint has an `@`, and after a slash in a password what follows would count as a path.
        if self.url.contains('@') {
            return Err(wrong(
                "credentials are not allowed in the URL; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
            ));
        }
        let url = Url::parse(&self.url).map_err(|e| wrong(&e.to_string()))?;
        if !matches!(url.scheme(), "http" | "https") {
            return Err(wrong("its scheme is neither http nor https"));
        }
        if url.query().is_some() || url.fragment().is_some() {
            return Err(wrong("it has a query or a fragment"));
        }
        let name = url.host_str().ok_or_else(|| wrong("it has no host"))?.to_owned();
        let authority = url.port().map_or_else(|| name.clone(), |port| format!("{name}:{port}"));
        let host = HeaderValue::from_str(&authority).map_err(|e| wrong(&e.to_string()))?;
        let path = url.path().to_owned();
        let region = AwsHost::of(&self.url).map(|host| host.region);
        if let Some(proxy) = proxy.tunnel(&url, self.connect_to).map_err(|e| wrong(&e))? {
            return Ok(Route {
                host,
                path,
                region,
                transport: Transport::Tunnel { url, proxy: Box::new(proxy) },
            });
        }
        let transport = match self.connect_to {
            None if url.scheme() == "http" => {
                Transport::Plain(format!("{name}:{}", url.port_or_known_default().unwrap_or(80)))
            }
            None => Transport::Secure { url, resolve: None, certified: None },
            Some(address) if url.scheme() == "http" => Transport::Plain(address.to_string()),
            Some(address) => secure_through(url, &name, address)
                .map_err(|()| wrong("it cannot be routed through a proxy"))?,
        };
        Ok(Route { host, path, region, transport })
    }
}

/// Https to what `url` names, over a connection to `address`.
fn secure_through(mut url: Url, name: &str, address: SocketAddr) -> Result<Transport, ()> {
    match ip_address(name) {
        None => {
            // Without a port in the URL, the resolved address brings its own.
            url.set_port(None)?;
            Ok(Transport::Secure { url, resolve: Some((name.to_owned(), address)), certified: None })
        }
        Some(ip) => {
            url.set_ip_host(address.ip())?;
            url.set_port(Some(address.port()))?;
            Ok(Transport::Secure { url, resolve: None, certified: Some(ServerName::IpAddress(ip.into())) })
        }
    }
}

/// The IP address that a URL's host is, brackets of IPv6 included.
fn ip_address(host: &str) -> Option<IpAddr> {
    host.trim_matches(['[', ']']).parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn route(url: &str, connect_to: Option<&str>) -> Route {
        let connect_to = connect_to.map(|address| address.parse().unwrap());
        Endpoint { name: "n1".into(), url: url.into(), connect_to }.route(&HttpsProxy::default()).unwrap()
    }

    fn plain(route: &Route) -> (&str, &str) {
        let Transport::Plain(address) = &route.transport else { panic!("{route:?}") };
        (address, route.host.to_str().unwrap())
    }

    #[test]
    fn without_a_proxy_the_url_says_where_to_connect() {
        assert_eq!(plain(&route("http://db.example", None)), ("db.example:80", "db.example"));
        assert_eq!(plain(&route("http://[::1]:8000/", None)), ("[::1]:8000", "[::1]:8000"));
    }

    #[test]
    fn a_proxy_changes_the_connection_and_not_the_name() {
        let proxy = Some("127.0.0.1:4000");
        assert_eq!(plain(&route("http://db.example:8000", proxy)), ("127.0.0.1:4000", "db.example:8000"));

        let named = route("https://db.example:8443/", proxy);
        assert_eq!(named.host, "db.example:8443");
        let Transport::Secure { url, resolve, certified } = named.transport else { panic!() };
        assert_eq!((url.as_str(), resolve.unwrap().1.port(), certified), ("https://db.example/", 4000, None));

        let bare = route("https://10.0.0.7:8443", proxy);
        assert_eq!(bare.host, "10.0.0.7:8443");
        let Transport::Secure { url, resolve, certified } = bare.transport else { panic!() };
        assert_eq!((url.as_str(), resolve), ("https://127.0.0.1:4000/", None));
        assert_eq!(certified, ServerName::try_from("10.0.0.7").ok());
    }

    #[test]
    fn what_cannot_be_asked_is_refused_with_what_to_write_instead() {
        for (url, shown) in [
            ("localhost:8000", "localhost:8000"),
            ("ftp://a", "ftp://a"),
            ("http://u:hunter2@a", "endpoint n1"),
            ("http://u:80/hunter2@a", "endpoint n1"),
            ("http://u:hun#ter2/hunter2@a", "endpoint n1"),
            ("http://u%3Ahunter2%40a", "endpoint n1"),
            ("u:hunter2@a", "endpoint n1"),
            ("http://a/b?q=hunter2", "endpoint n1"),
            ("http://a#hunter2", "endpoint n1"),
            ("http://", "http://"),
            ("not a url", "not a url"),
        ] {
            let endpoint = Endpoint { name: "n1".into(), url: url.into(), connect_to: None };
            let message = check(&[endpoint], None).unwrap_err().to_string();
            assert!(message.contains(shown) && message.contains("http://host:port"), "{message}");
            assert!(!message.contains("hunter2"), "{message}");
        }
    }

    #[test]
    fn streams_go_to_the_given_endpoint_the_aws_streams_host_or_the_node() {
        let urls = ["http://db.example", "https://dynamodb.eu-west-1.amazonaws.com"];
        let nodes = urls.map(|url| Endpoint { name: "n".into(), url: url.into(), connect_to: None });
        let targets = |given| {
            let (streams, indexes) = streams_endpoints(&nodes, given);
            let all = [&nodes[..], &streams].concat();
            (
                streams.len(),
                indexes.iter().map(|index| all[*index].url.as_str()).collect::<Vec<_>>().join(" "),
            )
        };
        assert_eq!(
            targets(None),
            (1, "http://db.example https://streams.dynamodb.eu-west-1.amazonaws.com".into())
        );
        assert_eq!(targets(Some("http://s.example")), (1, "http://s.example http://s.example".into()));
    }

    #[test]
    fn loopback_is_known_by_name_and_by_address() {
        let at = |url: &str| Endpoint { name: "n1".into(), url: url.into(), connect_to: None }.is_loopback();
        assert!(at("http://localhost:1") && at("http://127.8.0.1") && at("https://[::1]:9"));
        assert!(!at("http://10.0.0.1") && !at("https://dynamodb.eu-west-1.amazonaws.com") && !at("?"));
    }
}
