//! A session's connection to a node, and what each way of losing it proves.
//!
//! Https uses reqwest ([`secure`]), and plain http one hyper connection ([`plain`]). Reqwest's pool cannot be limited to
//! one connection per session: it dials again while a connection is returning to the pool (for one request in twenty, on
//! two threads), and when an idle one is dead. A tester whose faults act on connections must know each of them. Neither
//! sends a request twice.
//!
//! A server may be broken or hostile, so a body is limited to [`LONGEST_ANSWER`], and its head to [`LONGEST_HEAD`] or
//! hyper's own limit. The caller sets the deadline.

mod plain;
mod secure;

use std::fmt::Debug;
use std::io;
use std::pin::pin;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::{HeaderMap, Response};
use http_body_util::BodyExt;
use hyper::body::Body;

use super::endpoint::{Route, Transport};
use super::tls::Tls;
use crate::dynamodb::error::ClientError;
use crate::dynamodb::outcome::Seen;

/// Bytes of a response's body: a page of 1 MB, the item that crosses that limit, and their JSON.
const LONGEST_ANSWER: usize = 2 << 20;

/// Bytes of a status line with its headers.
const LONGEST_HEAD: usize = 1 << 16;

/// One session's connection to one node, made when it is first needed.
///
/// As a trait object it also shortens the compile time: to prove each of our futures `Send`, rustc would otherwise visit
/// all the types inside hyper and reqwest.
#[async_trait]
pub(crate) trait Connection: Debug + Send + Sync {
    /// Posts once, and reads the whole response. Dropping the future closes the connection.
    async fn exchange(
        &self,
        path: &str,
        headers: HeaderMap,
        body: Bytes,
    ) -> Result<Response<Bytes>, (Seen, String)>;
}

/// A connection along `route`, which may take `connect` to come about.
pub(crate) fn along(route: &Route, tls: &Tls, connect: Duration) -> Result<Box<dyn Connection>, ClientError> {
    Ok(match &route.transport {
        Transport::Plain(address) => Box::new(plain::Plain::new(address.clone(), connect)),
        Transport::Secure { url, resolve, certified } => {
            let config = tls.config(certified.as_ref())?;
            Box::new(secure::Secure::new(url.clone(), resolve.as_ref(), None, config, connect)?)
        }
        Transport::Tunnel { url, proxy } => {
            Box::new(secure::Secure::new(url.clone(), None, Some(proxy), tls.config(None)?, connect)?)
        }
    })
}

/// The whole body. It is copied together: a body in a million pieces would cost many times its length.
async fn collect<B: Body<Data = Bytes>>(body: B) -> Result<Bytes, (Seen, String)>
where
    B::Error: std::error::Error + 'static,
{
    let mut body = pin!(body);
    let mut whole = Vec::new();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|e| (Seen::Truncated, innermost(&e)))?;
        let Some(data) = frame.data_ref() else { continue };
        if whole.len() + data.len() > LONGEST_ANSWER {
            let why = format!(
                "the response is longer than {LONGEST_ANSWER} bytes, more than any request can return"
            );
            return Err((Seen::Oversized, why));
        }
        whole.extend_from_slice(data);
    }
    Ok(whole.into())
}

/// Classifies a request that was sent, and got no HTTP response.
fn unanswered(error: &(dyn std::error::Error + 'static)) -> (Seen, String) {
    match causes(error).find_map(|cause| cause.downcast_ref::<hyper::Error>()) {
        Some(e) if e.is_parse() => (Seen::Garbage, format!("not an HTTP/1.1 response: {e}")),
        _ => (Seen::ConnectionLost, innermost(error)),
    }
}

/// Classifies a failure to connect.
fn not_connected(error: Option<&io::Error>) -> Seen {
    match error.map(io::Error::kind) {
        Some(io::ErrorKind::ConnectionRefused) => Seen::Refused,
        Some(io::ErrorKind::TimedOut) => Seen::ConnectTimeout,
        _ => Seen::NotConnected,
    }
}

/// What an error was caused by, outermost first, the error itself included.
fn causes<'a>(
    error: &'a (dyn std::error::Error + 'static),
) -> impl Iterator<Item = &'a (dyn std::error::Error + 'static)> {
    std::iter::successors(Some(error), |&cause| cause.source())
}

/// The innermost cause's message: what the operating system or hyper said.
fn innermost(error: &(dyn std::error::Error + 'static)) -> String {
    causes(error).last().map(ToString::to_string).unwrap_or_default()
}
