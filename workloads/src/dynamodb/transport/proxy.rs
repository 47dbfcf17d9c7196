//! `HTTPS_PROXY` and `NO_PROXY`. A proxy only tunnels TLS, so it cannot repeat or change a request.

use std::net::{IpAddr, SocketAddr};

use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use reqwest::Url;

/// The user's proxy for https endpoints. The default is none. Loopback is never proxied.
#[derive(Clone, Default)]
pub struct HttpsProxy {
    /// May contain a password.
    url: Option<String>,
    exceptions: String,
}

impl std::fmt::Debug for HttpsProxy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HttpsProxy").field("is_set", &self.url.is_some()).finish_non_exhaustive()
    }
}

impl HttpsProxy {
    /// Reads `HTTPS_PROXY` and `NO_PROXY`. As in the AWS CLI, the lower-case names come first.
    #[must_use]
    pub fn resolve(environment: &dyn Fn(&str) -> Option<String>) -> Self {
        let get = |name: &str| environment(&name.to_lowercase()).or_else(|| environment(name));
        Self {
            url: get("HTTPS_PROXY").filter(|url| !url.is_empty()),
            exceptions: get("NO_PROXY").unwrap_or_default(),
        }
    }

    /// The URL that a client of `url` connects to: the proxy's, without its password, or `url` itself.
    ///
    /// # Errors
    /// When `HTTPS_PROXY` applies and is not an http or https URL.
    pub fn next_hop(&self, url: &str) -> Result<String, String> {
        let proxy = Url::parse(url).map_or(Ok(None), |url| self.intercept(&url))?;
        Ok(proxy.map_or_else(|| url.to_owned(), |proxy| proxy.uri().to_string()))
    }

    /// The proxy for `url`, if any. `connect_to` is a link of growler's that leads to the [next hop](Self::next_hop).
    pub(crate) fn tunnel(
        &self,
        url: &Url,
        connect_to: Option<SocketAddr>,
    ) -> Result<Option<reqwest::Proxy>, String> {
        let Some(proxy) = self.intercept(url)? else { return Ok(None) };
        let address = match connect_to {
            None => proxy.uri().to_string(),
            Some(link) if proxy.uri().scheme_str() == Some("http") => format!("http://{link}"),
            Some(_) => return Err("faults need an http:// URL in HTTPS_PROXY".to_owned()),
        };
        let tunnel = reqwest::Proxy::https(address).map_err(|e| format!("HTTPS_PROXY: {e}"))?;
        Ok(Some(match proxy.basic_auth() {
            Some(authorization) => tunnel.custom_http_auth(authorization.clone()),
            None => tunnel,
        }))
    }

    fn intercept(&self, url: &Url) -> Result<Option<Intercept>, String> {
        let (Some(proxy), Ok(target)) = (&self.url, url.as_str().parse::<http::Uri>()) else {
            return Ok(None);
        };
        if url.scheme() != "https" || is_local(url) || self.is_exception(url, &target) {
            return Ok(None);
        }
        let found = Matcher::builder().https(proxy).build().intercept(&target);
        match found.filter(|proxy| matches!(proxy.uri().scheme_str(), Some("http" | "https"))) {
            None => Err("HTTPS_PROXY must be a URL such as http://proxy.example:3128".to_owned()),
            found => Ok(found),
        }
    }

    fn is_exception(&self, url: &Url, target: &http::Uri) -> bool {
        // The matcher knows no ports, and applies `*` to names only.
        let port = format!(":{}", url.port().unwrap_or(443));
        let entries = self.exceptions.split(',').map(str::trim);
        let hosts: Vec<_> = entries.map(|entry| entry.strip_suffix(&port).unwrap_or(entry)).collect();
        let matcher = Matcher::builder().https("http://proxy").no(hosts.join(",")).build();
        hosts.contains(&"*") || matcher.intercept(target).is_none()
    }
}

/// Whether the URL names this machine: `localhost` or a loopback address.
pub(crate) fn is_local(url: &Url) -> bool {
    url.host_str().is_some_and(|host| {
        let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
        host == "localhost"
            || host.ends_with(".localhost")
            || address.is_ok_and(|ip| ip.to_canonical().is_loopback())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn next_hop(proxy: &str, exceptions: &str, url: &str) -> Result<String, String> {
        let environment = |name: &str| match name {
            "HTTPS_PROXY" => Some(proxy.to_owned()),
            "no_proxy" => Some(exceptions.to_owned()),
            _ => None,
        };
        HttpsProxy::resolve(&environment).next_hop(url)
    }

    #[test]
    fn only_remote_https_endpoints_without_an_exception_are_proxied() {
        for (exceptions, url, is_proxied) in [
            ("", "https://db.example", true),
            ("other.example, b.example", "https://db.example", true),
            ("db.example:8443", "https://db.example", true),
            ("db.example:8443", "https://db.example:8443", false),
            ("other, .example", "https://db.example", false),
            ("10.0.0.0/8", "https://10.1.2.3", false),
            ("*", "https://10.1.2.3", false),
            ("", "http://db.example", false),
            ("", "https://localhost:8443", false),
            ("", "https://127.9.9.9", false),
            ("", "https://[::1]:8443", false),
            ("", "https://[::ffff:127.0.0.1]", false),
        ] {
            let expected = if is_proxied { "http://proxy.example:3128/" } else { url };
            for proxy in ["http://me:hunter2@proxy.example:3128", "proxy.example:3128"] {
                assert_eq!(next_hop(proxy, exceptions, url).unwrap(), expected, "{exceptions} {url}");
            }
        }
    }

    #[test]
    fn an_unusable_proxy_is_an_error_only_where_it_applies() {
        for proxy in ["socks5://me:hunter2@proxy.example", "hunter2 is no URL"] {
            let message = next_hop(proxy, "", "https://db.example").unwrap_err();
            assert!(message.contains("HTTPS_PROXY") && !message.contains("hunter2"), "{message}");
            assert!(next_hop(proxy, "", "https://localhost").is_ok());
        }
    }
}
