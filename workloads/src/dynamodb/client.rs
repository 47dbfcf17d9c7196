//! One logical client: one session, its own connections, and one attempt per call.
//!
//! A failure before a connection exists is *not sent*. After that, anything but a complete response is *indeterminate*.
//! Connecting may take half of the deadline, so that a connect timeout differs from a response timeout.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant, SystemTime};

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HOST, USER_AGENT};
use http::{HeaderMap, HeaderName, HeaderValue, Response};
use serde_json::Value;

use super::auth::credential_cache::CredentialCache;
use super::auth::credentials::Identity;
use super::caps::{CapReached, Caps};
use super::error::ClientError;
use super::exchange::{self, Exchange, RawResponse};
use super::extension::{Ask, Versioning, header};
use super::mishaps::{MADE, Mishap, Mishaps};
use super::normalization::{OddShapes, ShapeCounts};
use super::outcome::{Answer, Failure, Outcome, Seen};
use super::request::Request;
use super::response::{read, redact_messages};
use super::transport::connection::{self, Connection};
use super::transport::endpoint::{Endpoint, Route, streams_endpoints};
use super::transport::proxy::HttpsProxy;
use super::transport::region::{self, Region};
use super::transport::tls::Tls;

const TARGET: HeaderName = HeaderName::from_static("x-amz-target");
const PARTITION: HeaderName = HeaderName::from_static("x-growler-partition");
const JSON: HeaderValue = HeaderValue::from_static("application/x-amz-json-1.0");
const AGENT: HeaderValue = HeaderValue::from_static(concat!("growler/", env!("CARGO_PKG_VERSION")));

/// How the names of the DynamoDB Streams API begin.
const STREAMS_API: &str = "DynamoDBStreams_";

/// What all clients of a run share.
#[derive(Debug)]
pub struct ClientConfig {
    /// The nodes, in the order of their indexes.
    pub endpoints: Vec<Endpoint>,
    /// The credentials and region.
    pub identity: Identity,
    /// The deadline of a whole call. Connecting may take half of it.
    pub timeout: Duration,
    /// A PEM file with roots to trust beside the system's.
    pub cacert: Option<PathBuf>,
    /// Caps, shared by all clients.
    pub caps: Arc<Caps>,
}

/// Optional additions to a [`ClientConfig`].
#[derive(Debug, Clone, Default)]
pub struct ClientOptions {
    /// Refreshing credentials, used instead of [`ClientConfig::identity`].
    pub credentials: Option<Arc<CredentialCache>>,
    /// The URL for DynamoDB Streams requests. By default they go to the node, or to its streams host on AWS.
    pub streams_endpoint: Option<String>,
    /// The proxy for https endpoints.
    pub proxy: HttpsProxy,
    /// The region of each endpoint, for which its requests are signed. Empty if there is only one region.
    pub regions: Vec<String>,
    /// Removes secrets from the messages of errors.
    pub redact: Option<fn(&str) -> String>,
}

/// Creates clients.
#[derive(Debug, Clone)]
pub struct ClientFactory {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    endpoints: Vec<Endpoint>,
    regions: Vec<Region>,
    /// The route to each node, then those to separate streams endpoints.
    routes: Vec<Route>,
    /// For each node, the index of the route for streams requests.
    stream_routes: Vec<usize>,
    credentials: Arc<CredentialCache>,
    tls: Tls,
    timeout: Duration,
    caps: Arc<Caps>,
    shapes: OddShapes,
    mishaps: Mishaps,
    redact: fn(&str) -> String,
}

/// One session, which can reach any node. Sequential calls use one connection per node.
#[derive(Debug)]
pub struct Client {
    shared: Arc<Shared>,
    nodes: Vec<Box<dyn Connection>>,
    /// Connections for the routes after those of the nodes.
    streams: Vec<Box<dyn Connection>>,
    /// For each node, the one that gets its requests: see [`Client::avoid`].
    stand_ins: Vec<AtomicUsize>,
    home: usize,
    /// The regions that it reaches, as indexes.
    regions: Range<usize>,
}

impl ClientFactory {
    /// Checks the configuration, and reads what TLS needs once.
    ///
    /// # Errors
    /// When an endpoint is not a URL that can be asked, or TLS cannot be set up.
    pub fn new(config: ClientConfig) -> Result<Self, ClientError> {
        Self::with_options(config, ClientOptions::default())
    }

    /// As [`ClientFactory::new`], with options.
    ///
    /// # Errors
    /// The same.
    pub fn with_options(config: ClientConfig, options: ClientOptions) -> Result<Self, ClientError> {
        if config.endpoints.is_empty() {
            return Err(ClientError::NoEndpoint);
        }
        let (streams, stream_routes) =
            streams_endpoints(&config.endpoints, options.streams_endpoint.as_deref());
        let all = || config.endpoints.iter().chain(&streams);
        let mut routes =
            all().map(|endpoint| endpoint.route(&options.proxy)).collect::<Result<Vec<_>, _>>()?;
        region::assign(&options.regions, &config.endpoints, &mut routes)?;
        let tls =
            if all().any(Endpoint::is_https) { Tls::new(config.cacert.as_deref())? } else { Tls::none() };
        let shared = Shared {
            endpoints: config.endpoints,
            regions: Region::group(&options.regions),
            routes,
            stream_routes,
            credentials: options.credentials.unwrap_or_else(|| CredentialCache::new(config.identity, None)),
            tls,
            timeout: config.timeout,
            caps: config.caps,
            shapes: OddShapes::default(),
            mishaps: Mishaps::default(),
            redact: options.redact.unwrap_or(str::to_owned),
        };
        Ok(Self { shared: Arc::new(shared) })
    }

    /// A new logical client without any connection yet. `home` is the index of the node that it asks when an
    /// operation names none; it wraps around.
    ///
    /// # Errors
    /// When the HTTP library refuses its configuration.
    pub fn client(&self, home: usize) -> Result<Client, ClientError> {
        let shared = &self.shared;
        let connection = |route| connection::along(route, &shared.tls, shared.timeout / 2);
        let mut nodes = shared.routes.iter().map(connection).collect::<Result<Vec<_>, _>>()?;
        let streams = nodes.split_off(shared.endpoints.len());
        let stand_ins = (0..nodes.len()).map(AtomicUsize::new).collect();
        Ok(Client {
            nodes,
            streams,
            stand_ins,
            home: home % shared.endpoints.len(),
            regions: 0..shared.regions.len(),
            shared: Arc::clone(shared),
        })
    }

    /// The caps that all clients share.
    #[must_use]
    pub fn caps(&self) -> &Caps {
        &self.shared.caps
    }

    /// The request faults of all clients.
    #[must_use]
    pub fn mishaps(&self) -> &Mishaps {
        &self.shared.mishaps
    }

    /// Counts a harmless oddity of a response.
    pub(crate) fn note_odd(&self, operation: &'static str, what: &'static str) {
        self.shared.shapes.note(operation, &[what].into());
    }

    /// How many responses differed harmlessly from DynamoDB's, by operation and oddity.
    #[must_use]
    pub fn odd_shapes(&self) -> ShapeCounts {
        self.shared.shapes.counts()
    }
}

impl Client {
    /// Number of nodes that can be asked.
    #[must_use]
    pub fn nodes(&self) -> usize {
        self.nodes.len()
    }

    /// The index of the node that is asked when an operation names none.
    #[must_use]
    pub fn home(&self) -> usize {
        self.home
    }

    /// The regions that it reaches, in the order of their first endpoints. Empty if endpoints have no regions.
    #[must_use]
    pub fn regions(&self) -> &[Region] {
        &self.shared.regions[self.regions.clone()]
    }

    /// The region of its home node.
    #[must_use]
    pub fn region(&self) -> Option<&str> {
        self.regions()
            .iter()
            .find(|region| region.nodes.contains(&self.home))
            .map(|region| region.name.as_str())
    }

    /// One new client for each region, which sends every request to that region. Without regions, one like this.
    ///
    /// # Errors
    /// When the HTTP library refuses its configuration.
    pub fn by_region(&self) -> Result<Vec<Self>, ClientError> {
        let factory = ClientFactory { shared: Arc::clone(&self.shared) };
        let confined = |nodes: &[usize], regions| {
            let client = Self { regions, ..factory.client(nodes[0])? };
            for (node, stand_in) in client.stand_ins.iter().enumerate() {
                let inside = if nodes.contains(&node) { node } else { nodes[node % nodes.len()] };
                stand_in.store(self.stand_in(inside), Ordering::Relaxed);
            }
            Ok(client)
        };
        if self.regions.is_empty() {
            return Ok(vec![confined(&Vec::from_iter(0..self.nodes()), 0..0)?]);
        }
        self.regions.clone().map(|at| confined(&self.shared.regions[at].nodes, at..at + 1)).collect()
    }

    /// Sends what is meant for these nodes to another one of the same region. For set-up and tear-down, while they are not members.
    pub fn avoid(&self, absent: &[usize]) {
        let region = |node: usize| &self.shared.routes[node].region;
        for (node, stand_in) in self.stand_ins.iter().enumerate() {
            let fits = |other: &usize| !absent.contains(other) && region(*other) == region(node);
            let other = (0..self.nodes.len()).find(fits);
            stand_in.store(other.filter(|_| absent.contains(&node)).unwrap_or(node), Ordering::Relaxed);
        }
    }

    fn stand_in(&self, node: usize) -> usize {
        self.stand_ins[node % self.nodes.len()].load(Ordering::Relaxed)
    }

    /// Whether the run has a cap on capacity units.
    pub(crate) fn has_caps(&self) -> bool {
        self.shared.caps.max_write_units.or(self.shared.caps.max_read_units).is_some()
    }

    /// The largest share of any cap that the run has spent.
    pub(crate) fn spent_share(&self) -> f64 {
        self.shared.caps.spent_share()
    }

    /// The deadline of a whole call.
    pub(crate) fn timeout(&self) -> Duration {
        self.shared.timeout
    }

    /// Counts a harmless oddity that only the workload can detect.
    pub(crate) fn note_odd(&self, operation: &'static str, what: &'static str) {
        self.shared.shapes.note(operation, &[what].into());
    }

    /// The node that gets the requests for this index, which wraps around.
    #[must_use]
    pub fn endpoint(&self, node: usize) -> &Endpoint {
        &self.shared.endpoints[self.stand_in(node)]
    }

    /// Whether a write without a token that was just sent to this node (it wraps around) is to arrive there once more.
    pub(crate) fn arrives_again(&self, node: usize) -> bool {
        self.shared.mishaps.doubles(node % self.nodes.len())
    }

    /// Why requests cannot go on, if the credentials have expired and refreshing does not help.
    pub(crate) fn credentials_lapse(&self) -> Option<String> {
        self.shared.credentials.lapse()
    }

    /// Sends `request` once to the node with this index, which wraps around, and classifies the result.
    pub async fn send<R: Request>(&self, node: usize, request: &R) -> Answer<R::Output> {
        self.ask(node, request, &Ask::default()).await
    }

    /// As [`Client::send`], with the extensions of a store that keeps versions.
    pub async fn ask<R: Request>(&self, node: usize, request: &R, ask: &Ask<'_>) -> Answer<R::Output> {
        self.transmit(node, request, ask, Some(&*self.shared.caps)).await.0
    }

    /// As [`Client::send`], for a [verbatim](Request::IS_VERBATIM) request. Also returns the body, even that of an error.
    pub(crate) async fn send_keeping_body<R: Request>(
        &self,
        node: usize,
        request: &R,
    ) -> (Answer<R::Output>, Option<Value>) {
        self.transmit(node, request, &Ask::default(), Some(&*self.shared.caps)).await
    }

    /// As [`Client::send`], beyond the caps.
    pub(crate) async fn send_uncapped<R: Request>(&self, node: usize, request: &R) -> Answer<R::Output> {
        self.transmit(node, request, &Ask::default(), None).await.0
    }

    async fn transmit<R: Request>(
        &self,
        node: usize,
        request: &R,
        ask: &Ask<'_>,
        caps: Option<&Caps>,
    ) -> (Answer<R::Output>, Option<Value>) {
        let failed = |seen, failure| Outcome::failed(seen, R::KIND.only_reads(), failure);
        let mut body = match serde_json::to_vec(request) {
            Ok(body) => Bytes::from(body),
            Err(e) => return (failed(Seen::Unsendable, Failure::new("", e.to_string())).into(), None),
        };
        let signer = self.shared.credentials.fresh_signer().await;
        let node = self.stand_in(node);
        let mishap = caps.and_then(|_| self.shared.mishaps.next(node, R::KIND));
        let reservation = self.shared.caps.reserve::<R>(&mut body, caps.is_some(), mishap).await;
        let reached = reservation.as_ref().err().copied();
        let sent = Instant::now();
        let response = self.paid(reached, node, [R::API, R::OPERATION], body.clone(), ask, mishap).await;
        let received = Instant::now();
        let (answer, parsed) = match &response {
            Ok(response) => {
                let partition = header(response.headers(), &PARTITION).map(str::to_owned);
                let versioning = Versioning::read(response.headers());
                let (output, mut parsed) = read::<R>(response, &self.shared.shapes);
                let outcome = match output {
                    Ok(output) => Outcome::Ok(output),
                    Err((seen, why)) => {
                        let redact =
                            |text: &str| (self.shared.redact)(&self.shared.credentials.signer().redact(text));
                        parsed.iter_mut().for_each(|body| redact_messages(body, &redact));
                        let message = redact(&why.message);
                        // The names of DynamoDB's errors decide the outcome, so no password may change them.
                        let error = if why.error.ends_with("Exception") {
                            why.error.clone()
                        } else {
                            redact(&why.error)
                        };
                        failed(seen.in_response_to(R::OPERATION), Failure { error, message, ..*why })
                    }
                };
                let is_expired = outcome.failure().is_some_and(Failure::is_expired_token);
                self.shared.credentials.note_response(&signer, is_expired);
                (Answer { outcome, partition, versioning }, parsed)
            }
            Err((seen, message)) => (failed(*seen, Failure::new("", message)).into(), None),
        };
        if let Ok(reservation) = reservation {
            reservation.settle(answer.outcome.failure(), parsed.as_ref());
        }
        let (parsed, kept) = if R::IS_VERBATIM { (None, parsed) } else { (parsed, None) };
        exchange::record(|| Exchange {
            api: R::OPERATION,
            node,
            sent,
            received,
            request: body,
            response: response.ok().map(RawResponse::new),
            error: answer.outcome.failure().map(|failure| failure.error.clone()),
            parsed,
            truncated: false,
        });
        (answer, kept)
    }

    /// As [`Client::exchange`], if the caps have room for its cost.
    async fn paid(
        &self,
        reached: Option<CapReached>,
        node: usize,
        target: [&str; 2],
        body: Bytes,
        ask: &Ask<'_>,
        mishap: Option<(Mishap, Duration)>,
    ) -> Result<Response<Bytes>, (Seen, String)> {
        if let Some(reached) = reached {
            return Err((Seen::CapReached, reached.to_string()));
        }
        // From here on, `node` is the index of a route.
        let node = if target[0].starts_with(STREAMS_API) { self.shared.stream_routes[node] } else { node };
        let headers = self.headers(&self.shared.routes[node], target, &body, ask);
        let headers = headers.map_err(|reason| (Seen::Unsendable, reason))?;
        match mishap {
            None => self.exchange(node, headers, body).await,
            Some((mishap, delay)) => self.go_wrong(node, headers, body, mishap, delay).await,
        }
    }

    /// One request and its complete response, within the deadline.
    async fn exchange(
        &self,
        node: usize,
        headers: HeaderMap,
        body: Bytes,
    ) -> Result<Response<Bytes>, (Seen, String)> {
        let route = &self.shared.routes[node];
        let streams = node.checked_sub(self.nodes.len()).map(|index| &self.streams[index]);
        let call = streams.unwrap_or_else(|| &self.nodes[node]).exchange(&route.path, headers, body);
        let result = growler_clock::timeout(self.shared.timeout, call).await;
        match result.unwrap_or(Err((Seen::Timeout, String::new()))) {
            Ok(response) => Ok(self.shared.credentials.signer().conceal(response)),
            Err((seen, why)) if streams.is_some() => {
                let host = route.host.to_str().unwrap_or_default();
                Err((seen, format!("{why} (streams endpoint {host})").trim_start().to_owned()))
            }
            Err(failure) => Err(failure),
        }
    }

    /// Injects a fault into a request, and returns what the client sees.
    async fn go_wrong(
        &self,
        node: usize,
        headers: HeaderMap,
        body: Bytes,
        mishap: Mishap,
        delay: Duration,
    ) -> Result<Response<Bytes>, (Seen, String)> {
        let fail = |seen, what: &str| Err((seen, format!("{MADE}{what}")));
        match mishap {
            Mishap::AnswerLost => {
                self.exchange(node, headers, body).await?;
                fail(Seen::ConnectionLost, "the response was lost")
            }
            Mishap::Late => {
                self.send_later(node, headers, body, delay);
                fail(Seen::ConnectionLost, "the request is late")
            }
            Mishap::Twice => {
                self.send_later(node, headers.clone(), body.clone(), delay);
                let response = self.exchange(node, headers, body).await?;
                if response.status().is_success() {
                    return Ok(response);
                }
                fail(
                    Seen::ConnectionLost,
                    "a copy of the request is on its way, and may do what this one did not",
                )
            }
            Mishap::Error => fail(Seen::InternalError, "the request was not sent"),
            Mishap::Throttled => fail(Seen::Service("ThrottlingException"), "the request was not sent"),
        }
    }

    /// Sends a request after `delay` on its own connection, and discards the response.
    fn send_later(&self, node: usize, headers: HeaderMap, body: Bytes, delay: Duration) {
        let shared = Arc::clone(&self.shared);
        shared.mishaps.departs();
        tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            let route = &shared.routes[node];
            if let Ok(connection) = connection::along(route, &shared.tls, shared.timeout / 2) {
                let call = connection.exchange(&route.path, headers, body);
                let _ = tokio::time::timeout(shared.timeout, call).await;
            }
            shared.mishaps.arrives();
        });
    }

    /// All headers of a request, signature included.
    fn headers(
        &self,
        route: &Route,
        target: [&str; 2],
        body: &[u8],
        ask: &Ask<'_>,
    ) -> Result<HeaderMap, String> {
        let mut headers = HeaderMap::with_capacity(8);
        let target = HeaderValue::try_from(target.join("."));
        headers.insert(HOST, route.host.clone());
        headers.insert(CONTENT_TYPE, JSON);
        headers.insert(TARGET, target.map_err(|e| e.to_string())?);
        ask.write(&mut headers)?;
        let signer = self.shared.credentials.signer();
        let signed = signer.sign(&route.path, route.region.as_deref(), &mut headers, body, SystemTime::now());
        signed.map_err(|e| e.to_string())?;
        headers.insert(USER_AGENT, AGENT);
        Ok(headers)
    }
}
