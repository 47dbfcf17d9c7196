//! DynamoDB's protocol as an HTTP/1.1 server.
//!
//! `POST /` with an `X-Amz-Target` is an operation. `GET /` is a health check, `GET /growler/status` returns the node's
//! status, and `GET /growler/conflicts/TABLE` a conflict log. The response to an operation has DynamoDB's headers (a request
//! id, the CRC-32 of the body) and `x-growler-partition`. A store with versions adds the headers of [`extension`].
//!
//! Connections come from any listener, so that a simulation can bring its own. [`serve`] owns their tasks: when it ends
//! or is dropped, so do they.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST, HeaderValue};
use http::request::Parts;
use http::{Method, Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Body;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rand::rngs::ChaCha8Rng;
use rand::{Rng, SeedableRng};
use serde::de::IgnoredAny;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::api_error::ApiError;
use super::backend::{Backend, Extension};
use super::features::Features;
use super::handlers::global_tables;
use super::operations::Operation;
use super::request::serialization;
use super::response::reply::Reply;
use super::transport::body::{BodyError, BodyPool};
use super::transport::client_limits::Bounds;
use super::transport::signature;
use super::{arn, extension};
use crate::world::{BoxStream, Clock, HttpTimer, Listener, Seldom, Spawn};

/// The response header that names the partition which decided the request.
pub(crate) const PARTITION_HEADER: &str = "x-growler-partition";

const CONFLICTS: &str = "/growler/conflicts/";

const JSON: &str = "application/x-amz-json-1.0";
/// The other accepted content type. The response then has it too.
const PLAIN_JSON: &str = "application/json";

/// How long a stopping server waits for requests in progress. Any fully received request takes less.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(3);

/// The longest head of a request, in bytes.
const MAX_HEAD: usize = 32 * 1024;

/// Produces the body of `GET /growler/status`. It must not block.
pub type Status = Arc<dyn Fn() -> serde_json::Value + Send + Sync>;

/// Decides where operations run, if not all of them are for this node's backend.
#[async_trait]
pub(crate) trait Dispatcher: Send + Sync {
    /// Responds to an operation, whose body is unpacked. [`Service::execute`] runs one here.
    async fn dispatch(&self, service: &Service, head: &Parts, body: &[u8]) -> Response<Bytes>;
}

/// The protocol over one backend; shared by all connections of a node.
pub struct Service {
    backend: Arc<dyn Backend>,
    status: Status,
    request_ids: Mutex<ChaCha8Rng>,
    bounds: Bounds,
    bodies: BodyPool,
    clock: Arc<dyn Clock>,
    dispatcher: Option<Arc<dyn Dispatcher>>,
    features: Features,
}

impl Service {
    /// A service over a backend. The seed is for request ids.
    #[must_use]
    pub fn new(backend: Arc<dyn Backend>, status: Status, clock: Arc<dyn Clock>, seed: u64) -> Self {
        let request_ids = Mutex::new(ChaCha8Rng::seed_from_u64(seed));
        let bounds = Bounds::default();
        let bodies = BodyPool::new(&bounds, clock.clone());
        Self {
            backend,
            status,
            request_ids,
            bounds,
            bodies,
            clock,
            dispatcher: None,
            features: Features::default(),
        }
    }

    /// Sets the limits on its clients.
    #[must_use]
    pub fn within(self, bounds: Bounds) -> Self {
        Self { bounds, bodies: BodyPool::new(&bounds, self.clock.clone()), ..self }
    }

    pub(crate) fn dispatched_by(self, dispatcher: Option<Arc<dyn Dispatcher>>) -> Self {
        Self { dispatcher, ..self }
    }

    pub(crate) fn offering(self, features: Features) -> Self {
        Self { features, ..self }
    }

    /// Serves one request.
    pub async fn respond(&self, request: Request<impl Body>) -> Response<Full<Bytes>> {
        let response = match (request.method(), request.uri().path()) {
            (&Method::GET, "/growler/status") => {
                plain(StatusCode::OK, "application/json", (self.status)().to_string())
            }
            (&Method::GET, "/") => {
                let host =
                    request.headers().get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
                plain(StatusCode::OK, "text/plain", format!("healthy: {host}"))
            }
            (&Method::GET, path) if path.starts_with(CONFLICTS) => {
                let uri = request.uri().clone();
                match Box::pin(global_tables::conflicts(
                    &self.features,
                    &uri.path()[CONFLICTS.len()..],
                    uri.query(),
                ))
                .await
                {
                    Ok(reply) => self.success(reply.body),
                    Err(error) => self.error(error),
                }
            }
            (&Method::POST, _) => {
                let authorization = request.headers().get(AUTHORIZATION).cloned();
                let scope = arn::Scope { region: self.features.region.clone(), authorization };
                arn::SCOPE.scope(scope, self.operate(request)).await
            }
            _ => self.not_found(),
        };
        response.map(Full::new)
    }

    async fn operate(&self, request: Request<impl Body>) -> Response<Bytes> {
        let (head, body) = request.into_parts();
        let body = match self.bodies.receive(body).await {
            Ok(body) => body,
            Err(no_body) => return self.refuse(no_body),
        };
        let kind = head.headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
        let kind = kind.split(';').next().unwrap_or_default().trim();
        if !body.bytes().is_empty() && kind != JSON && kind != PLAIN_JSON {
            return self.not_found();
        }
        let mut response = match (body.unpacked(&head.headers), &self.dispatcher) {
            (Ok(body), None) => self.execute(&head, body.bytes()).await,
            (Ok(body), Some(dispatcher)) => dispatcher.dispatch(self, &head, body.bytes()).await,
            (Err(error), _) => self.error(error),
        };
        if kind != JSON {
            response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(PLAIN_JSON));
        }
        response
    }

    /// Runs an operation on this node's backend.
    pub(crate) async fn execute(&self, head: &Parts, body: &[u8]) -> Response<Bytes> {
        match self.outcome(head, body).await {
            Ok(reply) => self.json(StatusCode::OK, reply.body, reply.partition, reply.extension.as_deref()),
            Err(error) => self.error(error),
        }
    }

    /// A successful response that no single partition decided.
    pub(crate) fn success(&self, body: Vec<u8>) -> Response<Bytes> {
        self.json(StatusCode::OK, body, None, None)
    }

    /// Runs the operation. A body that is not JSON is reported before an unknown operation or a bad signature.
    async fn outcome(&self, head: &Parts, body: &[u8]) -> Result<Reply, ApiError> {
        let target = head.headers.get("x-amz-target").and_then(|value| value.to_str().ok());
        let asked = Operation::from_target(target.unwrap_or_default())
            .and_then(|operation| signature::check(&head.uri, &head.headers).map(|()| operation));
        match asked {
            Ok(operation) => operation.run(self.backend.as_ref(), &self.features, &head.headers, body).await,
            Err(error) if body.is_empty() => Err(error),
            Err(error) => serialization::read::<IgnoredAny>(body).and(Err(error)),
        }
    }

    /// AWS's response to a request for another service.
    fn not_found(&self) -> Response<Bytes> {
        let body = b"<UnknownOperationException/>\n".to_vec();
        let mut response = self.json(StatusCode::NOT_FOUND, body, None, None);
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain"));
        response
    }

    /// The response to a request whose body could not be received.
    fn refuse(&self, no_body: BodyError) -> Response<Bytes> {
        let status = match no_body {
            BodyError::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
            BodyError::TooSlow => StatusCode::REQUEST_TIMEOUT,
            BodyError::Broken => StatusCode::BAD_REQUEST,
            BodyError::NoRoom => return self.error(no_body.into()),
        };
        plain(status, "text/plain", no_body.to_string())
    }

    pub(crate) fn error(&self, error: ApiError) -> Response<Bytes> {
        tracing::debug!(%error, "refused");
        // an error is a few strings and at most an item: serialising it cannot fail
        let body = serde_json::to_vec(&error).unwrap_or_default();
        let status = error.exception.status();
        self.json(status, body, error.partition, error.extension.as_deref())
    }

    fn json(
        &self,
        status: StatusCode,
        body: Vec<u8>,
        partition: Option<String>,
        extension: Option<&Extension>,
    ) -> Response<Bytes> {
        let crc = crc32fast::hash(&body);
        let mut response = plain(status, JSON, body);
        let headers = response.headers_mut();
        headers.insert("x-amz-crc32", HeaderValue::from(crc));
        if let Ok(id) = HeaderValue::from_bytes(&self.request_id()) {
            headers.insert("x-amzn-requestid", id);
        }
        if let Some(partition) = partition.and_then(|name| HeaderValue::try_from(name).ok()) {
            headers.insert(PARTITION_HEADER, partition);
        }
        if let Some(extension) = extension {
            extension::write(extension, headers);
        }
        response
    }

    /// 52 characters of five random bits each, as AWS's request ids look.
    fn request_id(&self) -> [u8; 52] {
        let mut id = [0; 52];
        self.request_ids.lock().fill_bytes(&mut id);
        id.map(|byte| b"0123456789ABCDEFGHIJKLMNOPQRSTUV"[usize::from(byte & 31)])
    }
}

fn plain(status: StatusCode, kind: &'static str, body: impl Into<Bytes>) -> Response<Bytes> {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}

/// Serves connections until `stop` is cancelled, and completes requests in progress. Dropping the future closes them all.
pub async fn serve(
    mut listener: Box<dyn Listener>,
    service: Arc<Service>,
    tasks: Arc<dyn Spawn>,
    stop: CancellationToken,
) {
    let most = service.bounds.connections;
    let (permits, full) = (Arc::new(Semaphore::new(most)), Seldom::default());
    let (connections, dropped) = (TaskTracker::new(), CancellationToken::new());
    let _end_all = dropped.clone().drop_guard();
    loop {
        if permits.available_permits() == 0 && full.is_due() {
            tracing::warn!(
                "{most} clients are connected, which is the most: others wait until one of them leaves. More files to open \
                 (`ulimit -n`) make place for more clients"
            );
        }
        let next = async {
            let permit = permits.clone().acquire_owned().await;
            (listener.accept().await, permit)
        };
        let Some((stream, permit)) = stop.run_until_cancelled(next).await else { break };
        let (service, stop, dropped) = (service.clone(), stop.clone(), dropped.clone());
        tasks.task(Box::pin(connections.track_future(async move {
            dropped.run_until_cancelled(serve_stream(stream, service, stop)).await;
            drop(permit);
        })));
    }
    connections.close();
    connections.wait().await;
}

/// Serves one connection until the client closes it or `stop` is cancelled.
pub(crate) async fn serve_stream(stream: BoxStream, service: Arc<Service>, stop: CancellationToken) {
    let (head, clock) = (service.bounds.head, service.clock.clone());
    let respond = service_fn(move |request| {
        let service = service.clone();
        async move { Ok::<_, Infallible>(service.respond(request).await) }
    });
    let mut http = http1::Builder::new();
    http.timer(HttpTimer::new(clock.clone())).header_read_timeout(head).max_buf_size(MAX_HEAD);
    let mut connection = pin!(http.serve_connection(TokioIo::new(stream), respond));
    let ended = tokio::select! {
        biased;
        ended = connection.as_mut() => ended,
        () = stop.cancelled() => {
            connection.as_mut().graceful_shutdown();
            // A client that has sent only part of a request must not delay the shutdown.
            tokio::select! {
                biased;
                ended = connection => ended,
                () = clock.sleep(SHUTDOWN_GRACE) => Ok(()),
            }
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "connection ended");
    }
}
