//! Request faults for other people's DynamoDB clients: an HTTP proxy on the loopback interface, in front of one node.
//!
//! It follows the rules of [`super::mishaps`]. The client classifies the outcome, so the proxy tells it only the truth: a
//! request that may be applied ends with a closed connection, and one that gets an error was never sent. A write without a
//! token is never duplicated, because the history would lack the copy. Headers pass unchanged, so signatures stay valid.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderValue};
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::mishaps::{MADE, Mishap, Mishaps};
use super::request::RequestKind;

/// The pause after a connection could not be accepted.
const BACK_OFF: Duration = Duration::from_millis(100);

/// Bytes of one body: twice DynamoDB's largest request or response.
const LONGEST_BODY: usize = 32 << 20;

type Body = Full<Bytes>;

/// Closes the client's connection without a response.
type Broken = Box<dyn std::error::Error + Send + Sync>;

/// A running proxy. Dropping it closes its port and its connections.
#[derive(Debug)]
pub struct FaultProxy {
    /// Where clients connect.
    pub address: SocketAddr,
    _task: JoinSet<()>,
}

/// The node behind a proxy.
#[derive(Debug)]
pub struct Upstream {
    /// Its index in the rules.
    pub node: usize,
    /// Its `HOST:PORT`.
    pub address: String,
    /// The active faults.
    pub mishaps: Arc<Mishaps>,
    /// How long a delayed request waits for its response.
    pub timeout: Duration,
}

impl FaultProxy {
    /// Starts a proxy on a free port, in the current runtime.
    ///
    /// # Errors
    /// When no port can be opened.
    pub fn start(upstream: Upstream) -> io::Result<Self> {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        listener.set_nonblocking(true)?;
        let (address, mut task) = (listener.local_addr()?, JoinSet::new());
        task.spawn(accept(TcpListener::from_std(listener)?, Arc::new(upstream)));
        Ok(Self { address, _task: task })
    }
}

async fn accept(listener: TcpListener, upstream: Arc<Upstream>) {
    let mut connections = JoinSet::new();
    loop {
        match listener.accept().await {
            Ok((stream, _)) => drop(connections.spawn(serve(stream, Arc::clone(&upstream)))),
            // Out of descriptors, most likely.
            Err(_) => tokio::time::sleep(BACK_OFF).await,
        }
        while connections.try_join_next().is_some() {}
    }
}

/// Serves one client's connection. Errors are left for the client to report.
async fn serve(stream: TcpStream, upstream: Arc<Upstream>) {
    let _ = stream.set_nodelay(true);
    let link = Link::default();
    let service = service_fn(|request| upstream.respond(request, &link));
    let _ = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
}

/// An idle connection to the node, with the task that drives it.
type Link = Mutex<Option<(SendRequest<Body>, JoinSet<hyper::Result<()>>)>>;

impl Upstream {
    async fn respond(
        self: &Arc<Self>,
        request: Request<Incoming>,
        link: &Link,
    ) -> Result<Response<Body>, Broken> {
        let (head, body) = request.into_parts();
        let body = read(body).await?;
        let target = head.headers.get("x-amz-target").and_then(|target| target.to_str().ok());
        let mishap = self.mishaps.next(self.node, kind(target.unwrap_or_default(), &body));
        let request = Request::from_parts(head, Full::new(body));
        let Some((mishap, delay)) = mishap else { return self.send(request, link).await };
        match mishap {
            Mishap::AnswerLost => drop(self.send(request, link).await),
            Mishap::Late => self.send_later(request, delay),
            Mishap::Twice => {
                self.send_later(request.clone(), delay);
                let response = self.send(request, link).await?;
                // After a rejection, the copy may still commit.
                if response.status().is_success() {
                    return Ok(response);
                }
            }
            Mishap::Error => return Ok(rejection(StatusCode::INTERNAL_SERVER_ERROR, "InternalServerError")),
            Mishap::Throttled => return Ok(rejection(StatusCode::BAD_REQUEST, "ThrottlingException")),
        }
        Err(MADE.into())
    }

    /// Sends a request once, and reads the whole response.
    async fn send(&self, request: Request<Body>, link: &Link) -> Result<Response<Body>, Broken> {
        let mut idle = link.lock().take();
        if let Some((sender, _)) = &mut idle
            && sender.ready().await.is_err()
        {
            idle = None;
        }
        let (mut sender, task) = match idle {
            Some(idle) => idle,
            None => {
                let stream = TcpStream::connect(&self.address).await?;
                stream.set_nodelay(true)?;
                let ((sender, connection), mut task) =
                    (handshake(TokioIo::new(stream)).await?, JoinSet::new());
                task.spawn(connection);
                (sender, task)
            }
        };
        let (head, body) = sender.send_request(request).await?.into_parts();
        let body = read(body).await?;
        *link.lock() = Some((sender, task));
        Ok(Response::from_parts(head, Full::new(body)))
    }

    /// Sends a request after `delay` on its own connection, and discards the response.
    fn send_later(self: &Arc<Self>, request: Request<Body>, delay: Duration) {
        let upstream = Arc::clone(self);
        upstream.mishaps.departs();
        tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            let _ = tokio::time::timeout(upstream.timeout, upstream.send(request, &Link::default())).await;
            upstream.mishaps.arrives();
        });
    }
}

async fn read(body: Incoming) -> Result<Bytes, Broken> {
    Ok(Limited::new(body, LONGEST_BODY).collect().await?.to_bytes())
}

/// What a request does. One of another API or protocol counts as `Control`, which no fault touches.
fn kind(target: &str, body: &[u8]) -> RequestKind {
    let has_token =
        || serde_json::from_slice::<Value>(body).is_ok_and(|body| body["ClientRequestToken"].is_string());
    match target.strip_prefix("DynamoDB_20120810.").unwrap_or_default() {
        "GetItem" | "BatchGetItem" | "Query" | "Scan" => RequestKind::Read,
        "TransactGetItems" => RequestKind::ReadTransaction,
        "TransactWriteItems" | "ExecuteTransaction" if has_token() => RequestKind::WriteTransaction,
        "PutItem"
        | "UpdateItem"
        | "DeleteItem"
        | "BatchWriteItem"
        | "TransactWriteItems"
        | "ExecuteTransaction"
        | "ExecuteStatement"
        | "BatchExecuteStatement" => RequestKind::Write,
        _ => RequestKind::Control,
    }
}

fn rejection(status: StatusCode, error: &str) -> Response<Body> {
    let message = format!("{MADE}the request was not sent");
    let body = json!({"__type": format!("com.amazonaws.dynamodb.v20120810#{error}"), "message": message});
    let mut response = Response::new(Full::from(body.to_string()));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/x-amz-json-1.0"));
    response
}
