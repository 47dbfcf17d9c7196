//! The HTTP side of growler's proxies: accepts clients on loopback, and forwards whole requests to a node.

pub(crate) mod dial;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use std::{io, net};

use async_trait::async_trait;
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
use serde_json::Value;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// The pause after a connection could not be accepted.
const BACK_OFF: Duration = Duration::from_millis(100);

/// Bytes of one body: twice DynamoDB's largest request or response.
const LONGEST_BODY: usize = 32 << 20;

/// Closes the client's connection without a response.
pub(crate) type Broken = Box<dyn std::error::Error + Send + Sync>;

pub(crate) type Reply = Result<Response<Bytes>, Broken>;

/// What a proxy does with each request.
#[async_trait]
pub(crate) trait Handler: Send + Sync + 'static {
    /// `link` lasts as long as the client's connection.
    async fn respond(self: Arc<Self>, request: Request<Bytes>, link: &Link) -> Reply;
}

/// Serves an address in the current runtime, until `tasks` is dropped. Returns the address with its port.
pub(crate) fn listen(
    address: SocketAddr,
    handler: Arc<dyn Handler>,
    tasks: &mut JoinSet<()>,
) -> io::Result<SocketAddr> {
    let listener = net::TcpListener::bind(address)?;
    listener.set_nonblocking(true)?;
    let address = listener.local_addr()?;
    tasks.spawn(accept(TcpListener::from_std(listener)?, handler));
    Ok(address)
}

async fn accept(listener: TcpListener, handler: Arc<dyn Handler>) {
    let mut connections = JoinSet::new();
    loop {
        match listener.accept().await {
            Ok((stream, _)) => drop(connections.spawn(serve(stream, Arc::clone(&handler)))),
            // Out of descriptors, most likely.
            Err(_) => tokio::time::sleep(BACK_OFF).await,
        }
        while connections.try_join_next().is_some() {}
    }
}

/// Serves one client's connection. Errors are left for the client to report.
async fn serve(stream: TcpStream, handler: Arc<dyn Handler>) {
    let _ = stream.set_nodelay(true);
    let link = Link::default();
    let service = service_fn(|request| respond(Arc::clone(&handler), request, &link));
    let _ = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
}

async fn respond(
    handler: Arc<dyn Handler>,
    request: Request<Incoming>,
    link: &Link,
) -> Result<Response<Full<Bytes>>, Broken> {
    let (head, body) = request.into_parts();
    let request = Request::from_parts(head, read(body).await?);
    Ok(handler.respond(request, link).await?.map(Full::new))
}

/// A connection, with the task that drives it.
type Connection = (SendRequest<Full<Bytes>>, JoinSet<hyper::Result<()>>);

/// The idle connections to one node.
#[derive(Default)]
pub(crate) struct Link(Mutex<Vec<Connection>>);

impl Link {
    /// Sends a request once to `HOST:PORT`, and reads the whole response.
    pub(crate) async fn send(&self, address: &str, request: Request<Bytes>) -> Reply {
        let mut idle = self.0.lock().pop();
        if let Some((sender, _)) = &mut idle
            && sender.ready().await.is_err()
        {
            idle = None;
        }
        let (mut sender, task) = match idle {
            Some(idle) => idle,
            None => {
                let stream = dial::dial(address).await?;
                stream.set_nodelay(true)?;
                let ((sender, connection), mut task) =
                    (handshake(TokioIo::new(stream)).await?, JoinSet::new());
                task.spawn(connection);
                (sender, task)
            }
        };
        let (head, body) = sender.send_request(request.map(Full::new)).await?.into_parts();
        let body = read(body).await?;
        self.0.lock().push((sender, task));
        Ok(Response::from_parts(head, body))
    }
}

async fn read(body: Incoming) -> Result<Bytes, Broken> {
    Ok(Limited::new(body, LONGEST_BODY).collect().await?.to_bytes())
}

/// A response in DynamoDB's protocol.
pub(crate) fn response(status: StatusCode, body: &Value) -> Response<Bytes> {
    let mut response = Response::new(Bytes::from(body.to_string()));
    let checksum = crc32fast::hash(response.body());
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/x-amz-json-1.0"));
    response.headers_mut().insert("x-amz-crc32", checksum.into());
    response
}

/// A response's body. Null if it is not JSON.
pub(crate) fn json(response: &Response<Bytes>) -> Value {
    serde_json::from_slice(response.body()).unwrap_or_default()
}
