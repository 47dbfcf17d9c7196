//! A fault-injecting proxy: in front of a correct server, it breaks one guarantee or rejects one request shape.
//!
//! ```text
//! cargo run --release -p growler-zoo -- --upstream http://127.0.0.1:8000 --port 9000 --breaks lost-add --one-in 1000
//! ```
//!
//! With it is measured what growler finds in a server that is not its own, and at which rate that ends
//! (`tools/proxy/run.py`). Each lie is one function from a request to an answer ([`lies`]). All else passes as it is. When it is
//! stopped (standard input ends), it tells how many requests it could have lied to, and to how many it did.

#![expect(clippy::print_stdout, reason = "what it has to say goes there")]

mod lies;

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::Context;
use clap::Parser;
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use lies::{How, Lie, Request as Call, find, list};
use rand::RngExt;
use serde_json::Value;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;

/// What the proxy does.
#[derive(Debug, Parser)]
struct Options {
    /// The correct server
    #[arg(long, value_name = "URL")]
    upstream: String,
    /// Where to listen on loopback
    #[arg(long)]
    port: u16,
    /// The promise to break; `nothing` for the healthy proxy
    #[arg(long)]
    breaks: String,
    /// How many requests of the kind are answered rightly for each that is not
    #[arg(long, default_value_t = 1000)]
    one_in: u64,
}

/// The proxy.
struct Zoo {
    upstream: Upstream,
    lie: Option<&'static Lie>,
    one_in: u64,
    attempts: AtomicU64,
    lied: AtomicU64,
}

/// The correct server.
struct Upstream {
    http: reqwest::Client,
    url: String,
}

/// An answer: its status and its body.
type Answer = (u16, Value);

impl Upstream {
    /// Asks it for one operation, as the client did.
    async fn ask(&self, call: &Call) -> anyhow::Result<Answer> {
        let mut request = self.http.post(&self.url).body(call.body.to_string());
        for (name, value) in &call.headers {
            request = request.header(name, value);
        }
        let response =
            request.header("x-amz-target", format!("{}.{}", call.api, call.operation)).send().await?;
        let status = response.status().as_u16();
        Ok((status, serde_json::from_slice(&response.bytes().await?)?))
    }
}

impl Zoo {
    async fn answer(&self, request: Request<Incoming>) -> anyhow::Result<Answer> {
        let (head, body) = request.into_parts();
        let header = |name: &str| head.headers.get(name).and_then(|value| value.to_str().ok());
        let target = header("x-amz-target").context("no target")?.to_owned();
        let (api, operation) = target.split_once('.').context("no operation")?;
        let passed = ["content-type", "authorization", "x-amz-date"];
        let headers = passed.iter().filter_map(|name| Some(((*name).to_owned(), header(name)?.to_owned())));
        let call = Call {
            api: api.to_owned(),
            operation: operation.to_owned(),
            headers: headers.collect(),
            body: serde_json::from_slice(&body.collect().await?.to_bytes())?,
        };
        match self.lie.filter(|lie| (lie.concerns)(&call)).map(|lie| &lie.how) {
            Some(How::Instead(tell)) if self.lies_now() => tell(&self.upstream, call).await,
            Some(How::Afterwards(change)) => {
                let right = self.upstream.ask(&call).await?;
                let mut wrong = right.clone();
                change(&mut wrong);
                Ok(if wrong != right && self.lies_now() { wrong } else { right })
            }
            Some(How::Each(member, change)) => {
                let mut answer = self.upstream.ask(&call).await?;
                if let Some(all) = list(&mut answer, member) {
                    (0..all.len()).rev().filter(|_| self.lies_now()).for_each(|at| change(all, at));
                }
                Ok(answer)
            }
            Some(How::Reject) => {
                self.attempts.fetch_add(1, Ordering::Relaxed);
                let error = "com.amazon.coral.validate#ValidationException";
                let message = format!("a parameter of this {operation} request is not supported");
                Ok((400, serde_json::json!({"__type": error, "message": message})))
            }
            _ => self.upstream.ask(&call).await,
        }
    }

    /// Counts an attempt, and draws whether it is broken.
    fn lies_now(&self) -> bool {
        let lies = rand::rng().random_range(0..self.one_in) == 0;
        self.attempts.fetch_add(1, Ordering::Relaxed);
        self.lied.fetch_add(u64::from(lies), Ordering::Relaxed);
        lies
    }

    async fn respond(&self, request: Request<Incoming>) -> Result<Response<Full<Bytes>>, Infallible> {
        let (status, body) =
            self.answer(request).await.unwrap_or_else(|e| (500, Value::from(format!("the proxy: {e:#}"))));
        let mut response = Response::new(Full::new(Bytes::from(body.to_string())));
        *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        Ok(response)
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let _ = rustls::crypto::ring::default_provider().install_default();
    let lie = if options.breaks == "nothing" { None } else { Some(find(&options.breaks)?) };
    let http = reqwest::Client::builder().no_proxy().build()?;
    let zoo = Arc::new(Zoo {
        upstream: Upstream { http, url: options.upstream },
        lie,
        one_in: options.one_in.max(1),
        attempts: AtomicU64::new(0),
        lied: AtomicU64::new(0),
    });
    let listener = TcpListener::bind(("127.0.0.1", options.port)).await?;
    let serving = Arc::clone(&zoo);
    let serve = async move {
        while let Ok((stream, _)) = listener.accept().await {
            let _ = stream.set_nodelay(true);
            let zoo = Arc::clone(&serving);
            tokio::spawn(async move {
                let answer = service_fn(|request| zoo.respond(request));
                let _ = hyper::server::conn::http1::Builder::new()
                    .serve_connection(TokioIo::new(stream), answer)
                    .await;
            });
        }
    };
    let mut rest = Vec::new();
    let mut input = tokio::io::stdin();
    tokio::select! {
        () = serve => {}
        _ = input.read_to_end(&mut rest) => {}
    }
    let [attempts, lied] = [&zoo.attempts, &zoo.lied].map(|count| count.load(Ordering::Relaxed));
    println!("{}", serde_json::json!({"attempts": attempts, "broken": lied}));
    Ok(())
}
