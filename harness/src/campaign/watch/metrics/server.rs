//! Serves `/metrics`, on a thread of its own, so that a busy load does not delay a scrape.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::{ALLOW, CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;

use super::Metrics;
use crate::terminal::say;

/// Further clients wait in the kernel's backlog.
const CONNECTIONS_MAX: usize = 16;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// The time limit for the whole connection: Prometheus' default scrape timeout.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);

const REQUEST_BYTES_MAX: usize = 16 << 10;

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// An open port that is not served yet.
#[derive(Debug)]
pub(crate) struct Listener(std::net::TcpListener);

impl Listener {
    pub(super) fn bind(address: SocketAddr) -> anyhow::Result<Self> {
        let listener = std::net::TcpListener::bind(address).map_err(|e| {
            anyhow::anyhow!(
                "cannot serve metrics on {address}: {e}; choose another address with --metrics, or pass --no-metrics"
            )
        })?;
        listener.set_nonblocking(true)?;
        Ok(Self(listener))
    }

    /// Prints the URL, and serves until the process ends.
    pub(crate) fn serve(self, metrics: &Arc<Metrics>) -> anyhow::Result<()> {
        let metrics = Arc::clone(metrics);
        let address = self.0.local_addr()?;
        let (started, has_started) = std::sync::mpsc::channel();
        // The runtime is made on the thread, because it must not be dropped inside the caller's.
        let serve = move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            let failure = match runtime {
                Err(e) => e,
                Ok(runtime) => runtime.block_on(async {
                    match TcpListener::from_std(self.0) {
                        Err(e) => e,
                        Ok(listener) => {
                            let _ = started.send(Ok(()));
                            match accept(listener, metrics).await {}
                        }
                    }
                }),
            };
            let _ = started.send(Err(failure));
        };
        std::thread::Builder::new()
            .name("metrics".to_owned())
            .spawn(serve)
            .context("cannot serve metrics")?;
        has_started.recv()?.context("cannot serve metrics")?;
        say(&format!("metrics: http://{address}/metrics"));
        Ok(())
    }
}

async fn accept(listener: TcpListener, metrics: Arc<Metrics>) -> Infallible {
    let slots = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let slot = Arc::clone(&slots).acquire_owned().await;
        let Ok((stream, _)) = listener.accept().await else {
            // Out of descriptors, most likely.
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        };
        let metrics = Arc::clone(&metrics);
        tokio::spawn(async move {
            let _ = tokio::time::timeout(CONNECTION_TIMEOUT, connection(stream, metrics)).await;
            drop(slot);
        });
    }
}

/// Serves one request. Errors are left for the client to report.
async fn connection(stream: TcpStream, metrics: Arc<Metrics>) {
    let service = service_fn(move |request| {
        std::future::ready(Ok::<_, Infallible>(respond(request.method(), request.uri().path(), &metrics)))
    });
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(REQUEST_TIMEOUT).max_buf_size(REQUEST_BYTES_MAX);
    let _ = http.keep_alive(false).half_close(true).serve_connection(TokioIo::new(stream), service).await;
}

fn respond(method: &Method, path: &str, metrics: &Metrics) -> Response<Full<Bytes>> {
    let (status, header, value, body) = match (path, method) {
        ("/metrics", &Method::GET | &Method::HEAD) => {
            (StatusCode::OK, CONTENT_TYPE, OPEN_METRICS, metrics.text())
        }
        ("/metrics", _) => (StatusCode::METHOD_NOT_ALLOWED, ALLOW, "GET, HEAD", String::new()),
        _ => (StatusCode::NOT_FOUND, CONTENT_TYPE, "text/plain", "see /metrics\n".to_owned()),
    };
    let mut response = Response::new(Full::from(body));
    *response.status_mut() = status;
    response.headers_mut().insert(header, HeaderValue::from_static(value));
    response
}
