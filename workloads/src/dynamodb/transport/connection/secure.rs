//! Https: reqwest, with everything off that it would do behind the caller's back.
//!
//! Retries and redirects are off, and a proxy is used only if the route names one. One thing cannot be switched off, and needs not be: when
//! the connection that the pool hands out turns out to be dead, hyper-util dials again for a request *that
//! hyper gave back unserialised* (`TrySendError` with its message; a request of which a byte was written is
//! never given back). No byte of it had left this process, so what is on the wire is still one request for
//! one call. A call that met an error leaves no connection behind: hyper closes one whose answer was not
//! read to its end.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::{HeaderMap, Response};
use reqwest::Url;

use super::{Connection, causes, collect, innermost, not_connected, unanswered};
use crate::dynamodb::outcome::Seen;
use crate::dynamodb::transport::tls::refused_certificate;

#[derive(Debug)]
pub(crate) struct Secure {
    url: Url,
    http: reqwest::Client,
    is_tunnel: bool,
}

impl Secure {
    pub(super) fn new(
        url: Url,
        resolve: Option<&(String, SocketAddr)>,
        proxy: Option<&reqwest::Proxy>,
        tls: rustls::ClientConfig,
        connect: Duration,
    ) -> Result<Self, reqwest::Error> {
        let mut builder = reqwest::Client::builder()
            .tls_backend_preconfigured(tls)
            .retry(reqwest::retry::never())
            .redirect(reqwest::redirect::Policy::none())
            .referer(false)
            .no_proxy()
            .connect_timeout(connect)
            .pool_idle_timeout(None)
            .pool_max_idle_per_host(1);
        if let Some((name, address)) = resolve {
            builder = builder.resolve(name, *address);
        }
        if let Some(proxy) = proxy {
            builder = builder.proxy(proxy.clone());
        }
        Ok(Self { url, http: builder.build()?, is_tunnel: proxy.is_some() })
    }
}

#[async_trait]
impl Connection for Secure {
    /// The URL already has the path.
    async fn exchange(
        &self,
        _path: &str,
        headers: HeaderMap,
        body: Bytes,
    ) -> Result<Response<Bytes>, (Seen, String)> {
        let request = self.http.post(self.url.clone()).headers(headers).body(body);
        let response = request.send().await.map_err(|e| match interrupted(&e) {
            (seen, why) if self.is_tunnel && e.is_connect() => (seen, format!("{why} (through HTTPS_PROXY)")),
            failure => failure,
        })?;
        let (head, body) = Response::<reqwest::Body>::from(response).into_parts();
        Ok(Response::from_parts(head, collect(body).await?))
    }
}

/// Classifies a request that ended before a response began.
fn interrupted(error: &reqwest::Error) -> (Seen, String) {
    let io = || causes(error).find_map(|cause| cause.downcast_ref::<io::Error>());
    let tls = || causes(error).find_map(wrapped_in_io);
    let seen = if error.is_builder() {
        Seen::Unsendable
    } else if !error.is_connect() {
        return unanswered(error);
    } else if error.is_timeout() {
        Seen::ConnectTimeout
    } else if let Some(reason) = tls().and_then(refused_certificate) {
        return (Seen::Untrusted, reason);
    } else if matches!(tls(), Some(rustls::Error::InvalidMessage(_)))
        || io().is_some_and(|e| unboxed(e).kind() == io::ErrorKind::UnexpectedEof)
    {
        let why = format!(
            "TLS handshake failed ({}); if the server uses plain HTTP, use http://",
            innermost(error)
        );
        return (Seen::NotConnected, why);
    } else {
        not_connected(io())
    };
    (seen, innermost(error))
}

/// The `io::Error` that was put into others.
fn unboxed(error: &io::Error) -> &io::Error {
    error.get_ref().and_then(|inner| inner.downcast_ref()).map_or(error, unboxed)
}

/// The TLS error. An `io::Error` does not expose what it wraps as its source, and several may be nested.
fn wrapped_in_io<'a>(cause: &'a (dyn std::error::Error + 'static)) -> Option<&'a rustls::Error> {
    cause.downcast_ref().or_else(|| wrapped_in_io(cause.downcast_ref::<io::Error>()?.get_ref()?))
}
