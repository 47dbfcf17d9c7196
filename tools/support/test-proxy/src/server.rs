//! The proxy's options and its HTTP listeners.

use std::sync::Arc;

use anyhow::Context;
use clap::Parser;
use http_body_util::{BodyExt, Full};
use hyper::Response;
use hyper::body::{Bytes, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::net::TcpListener;

use crate::chain::{Mode, Next, Reply, internal_error};
use crate::injector::Injector;
use crate::modes;
use crate::request::Request;
use crate::upstream::Upstream;

/// A test proxy that injects errors, and models how DynamoDB and Alternator may behave.
#[derive(Debug, Parser)]
#[command(after_help = modes::help())]
pub struct Options {
    /// The correct server
    #[arg(long, value_name = "URL")]
    upstream: String,
    /// Where to listen on loopback
    #[arg(long)]
    port: u16,
    /// Serve the Streams API on this port only, as AWS serves it from another host
    #[arg(long, value_name = "PORT")]
    streams_port: Option<u16>,
    /// The promise to break; `nothing` for the healthy proxy
    #[arg(long, default_value = "nothing")]
    breaks: String,
    /// How many requests of the kind are answered rightly for each that is not
    #[arg(long, default_value_t = 1000)]
    one_in: u64,
    /// Stop rejecting after so many requests, if --breaks names a missing feature
    #[arg(long)]
    rejections: Option<u64>,
    /// Comma-separated legal behaviours; the first is nearest to the client
    #[arg(long, value_name = "NAME[=VALUE]", value_delimiter = ',')]
    mode: Vec<String>,
}

/// A running proxy. It serves until the runtime that started it ends.
pub struct Proxy {
    service: Arc<Service>,
    url: String,
    streams_url: Option<String>,
}

impl Proxy {
    /// Starts to listen. Port 0 stands for any free port.
    ///
    /// # Errors
    /// If a mode or an injected error is unknown, a value is invalid, or a port is taken.
    pub async fn start(options: &Options) -> anyhow::Result<Self> {
        let implied = options.streams_port.map(|_| "streams-elsewhere");
        let chosen = implied.into_iter().chain(options.mode.iter().map(String::as_str));
        let modes = chosen.map(modes::parse).collect::<anyhow::Result<_>>()?;
        let injector = Injector::new(
            Upstream::new(&options.upstream)?,
            &options.breaks,
            options.one_in,
            options.rejections,
        )?;
        let service = Arc::new(Service { modes, injector });
        // First, so that both are ready once the main port accepts connections.
        let streams_url = match options.streams_port {
            Some(port) => Some(listen(Arc::clone(&service), port, true).await?),
            None => None,
        };
        let url = listen(Arc::clone(&service), options.port, false).await?;
        Ok(Self { service, url, streams_url })
    }

    /// The endpoint for tables and items.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    /// The endpoint for streams.
    #[must_use]
    pub fn streams_url(&self) -> &str {
        self.streams_url.as_deref().unwrap_or(&self.url)
    }

    /// How many requests were eligible for the injected error (`attempts`), how many got it (`broken`), and with the mode
    /// `meter` what they cost (`metered`).
    #[must_use]
    pub fn summary(&self) -> Value {
        let mut summary = self.service.injector.summary();
        self.service.modes.iter().for_each(|mode| mode.summarize(&mut summary));
        summary
    }
}

/// What both ports share.
struct Service {
    modes: Vec<Box<dyn Mode>>,
    injector: Injector,
}

/// Serves a port in the background, and returns its URL.
async fn listen(service: Arc<Service>, port: u16, is_streams_port: bool) -> anyhow::Result<String> {
    let listener = TcpListener::bind(("127.0.0.1", port)).await;
    let listener = listener.with_context(|| format!("cannot listen on port {port}"))?;
    let url = format!("http://{}", listener.local_addr()?);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let _ = stream.set_nodelay(true);
            let service = Arc::clone(&service);
            let handler = service_fn(move |request| respond(Arc::clone(&service), request, is_streams_port));
            let connection =
                hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), handler);
            tokio::spawn(connection);
        }
    });
    Ok(url)
}

async fn respond(
    service: Arc<Service>,
    request: hyper::Request<Incoming>,
    on_streams_port: bool,
) -> hyper::http::Result<Response<Full<Bytes>>> {
    let (status, body) = match forward(service, request, on_streams_port).await {
        Ok(reply) => reply.map_or_else(|rejection| rejection, |body| (200, body)),
        Err(cause) => internal_error(&cause),
    };
    let body = body.to_string();
    Response::builder()
        .status(status)
        .header("content-type", "application/x-amz-json-1.0")
        .header("x-amz-crc32", crc32fast::hash(body.as_bytes()))
        .body(Full::new(Bytes::from(body)))
}

async fn forward(
    service: Arc<Service>,
    request: hyper::Request<Incoming>,
    on_streams_port: bool,
) -> anyhow::Result<Reply> {
    let (head, body) = request.into_parts();
    let body = serde_json::from_slice(&body.collect().await?.to_bytes())?;
    let header = |name: &str| head.headers.get(name).and_then(|value| value.to_str().ok());
    let target = header("x-amz-target").context("no target")?;
    let (api, operation) = target.split_once('.').context("no operation")?;
    let passed = ["content-type", "authorization", "x-amz-date", "x-amz-security-token"];
    let headers = passed.into_iter().filter_map(|name| Some((name.to_owned(), header(name)?.to_owned())));
    let (api, operation, headers) = (api.to_owned(), operation.to_owned(), headers.collect());
    let request = Request { api, operation, headers, body, on_streams_port };
    // A task of its own finishes even if the client hangs up, so a mode always releases what it holds.
    let task = async move { Next { modes: &service.modes, injector: &service.injector }.send(request).await };
    Ok(tokio::spawn(task).await?)
}
