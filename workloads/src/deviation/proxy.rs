//! The proxy: chooses a request's effect by the policy, and applies it.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::{Request, Response, StatusCode};
use parking_lot::Mutex;
use tokio::task::JoinSet;

use super::catalogue::Effect;
use super::context::{Context, is_failed_condition};
use super::journal::{Applied, Deviation, Exchange, Journal, Precedent, Recorder};
use super::node::Node;
use super::pagination::{Cursors, limit_for};
use super::replica::Replica;
use super::request::{ApiRequest, Call};
use super::responses;
use super::shape::Shape;
use super::tables::{Tables, hash};
use crate::relay::{self, Broken, Handler, Link, Reply, json, response};

/// Exchanges are kept for a plan of at most this many deviations.
const DETAILED: usize = 4;

/// One request in so many deviates at random.
const ONE_IN: u64 = 10;

/// The message of an injected error.
const MESSAGE: &str = "a deviation by growler";

/// Which requests deviate.
#[derive(Debug, Clone)]
pub enum Policy {
    /// None. The journal lists where these effects are possible.
    Observe(Vec<Effect>),
    /// Those of these deviations.
    Plan(Vec<Deviation>),
    /// One in ten, as the seed and the place decide.
    Random {
        /// The effects to choose from.
        effects: Vec<Effect>,
        /// The seed.
        seed: u64,
        /// Is called with each deviation.
        announce: fn(&Deviation),
    },
}

impl Policy {
    /// Whether it may use an effect of which this is true.
    pub fn has(&self, is_meant: impl Fn(Effect) -> bool) -> bool {
        match self {
            Self::Observe(effects) | Self::Random { effects, .. } => effects.iter().copied().any(is_meant),
            Self::Plan(plan) => plan.iter().any(|deviation| is_meant(deviation.effect)),
        }
    }
}

/// Closes the shards of all streams, and returns whether it could.
pub type RollOver = Box<dyn Fn() -> BoxFuture<'static, bool> + Send + Sync>;

/// How a proxy is set up.
pub struct ProxyOptions {
    /// The port on loopback; 0 for any.
    pub port: u16,
    /// The bundled store.
    pub store: SocketAddr,
    /// A second, empty one, if the policy has stale reads.
    pub replica: Option<SocketAddr>,
    /// Splits the store's partitions.
    pub roll_over: RollOver,
    /// Which requests deviate.
    pub policy: Policy,
    /// What is known of the baseline.
    pub precedent: Precedent,
}

/// A running proxy. Dropping it closes its port and its connections.
pub struct DeviationProxy {
    /// Where applications connect.
    pub address: SocketAddr,
    service: Arc<Service>,
    tasks: JoinSet<()>,
}

impl DeviationProxy {
    /// Starts a proxy in the current runtime. Nothing deviates before [`begin`](Self::begin).
    ///
    /// # Errors
    /// When the port cannot be opened.
    pub fn start(options: ProxyOptions) -> io::Result<Self> {
        let service = Arc::new(Service {
            store: Node::new(options.store),
            replica: options.replica.map(|address| Replica::new(Node::new(address))),
            roll_over: options.roll_over,
            policy: options.policy,
            tables: Tables::default(),
            cursors: Cursors::default(),
            recorder: Mutex::new(Recorder::new(options.precedent)),
        });
        let mut tasks = JoinSet::new();
        let address = relay::listen((Ipv4Addr::LOCALHOST, options.port).into(), service.clone(), &mut tasks)?;
        // Some clients resolve `localhost` only to IPv6, which a machine may lack.
        if let Err(error) =
            relay::listen((Ipv6Addr::LOCALHOST, address.port()).into(), service.clone(), &mut tasks)
            && error.kind() == io::ErrorKind::AddrInUse
            && options.port != 0
        {
            return Err(error);
        }
        Ok(Self { address, service, tasks })
    }

    /// Ends the set-up: from now on, requests are places.
    pub fn begin(&self) {
        self.service.recorder.lock().has_begun = true;
    }

    /// The number of deviations so far.
    #[must_use]
    pub fn applied(&self) -> usize {
        self.service.recorder.lock().journal.applied.len()
    }

    /// Closes the port, and returns what happened.
    pub async fn finish(mut self) -> Journal {
        self.tasks.shutdown().await;
        let recorder = std::mem::take(&mut *self.service.recorder.lock());
        match &self.service.policy {
            Policy::Observe(effects) => recorder.finish(effects, None),
            Policy::Plan(plan) => {
                recorder.finish(&[], plan.iter().find(|one| one.effect == Effect::ExpiredItemsStay))
            }
            Policy::Random { .. } => recorder.finish(&[], None),
        }
    }
}

struct Service {
    store: Node,
    replica: Option<Replica>,
    roll_over: RollOver,
    policy: Policy,
    tables: Tables,
    cursors: Cursors,
    recorder: Mutex<Recorder>,
}

enum Outcome {
    /// The effect was not possible after all.
    Usual(Response<Bytes>),
    /// The response, if any, and the subjects that the application should ask for again.
    Deviated(Option<Response<Bytes>>, Vec<u64>),
}

#[async_trait]
impl Handler for Service {
    async fn respond(self: Arc<Self>, request: Request<Bytes>, _: &Link) -> Reply {
        // A task of its own finishes even if the client hangs up, so the replica misses no write.
        let task = tokio::spawn(async move {
            self.handle(&ApiRequest::new(request)).await.inspect_err(|error| {
                self.recorder.lock().journal.failure.get_or_insert_with(|| error.to_string());
            })
        });
        task.await??.ok_or_else(|| MESSAGE.into())
    }
}

impl Service {
    /// The response, or none if the connection is to be closed.
    async fn handle(&self, request: &ApiRequest) -> Result<Option<Response<Bytes>>, Broken> {
        let context =
            Context::new(request, &self.tables, &self.store, |table| self.recorder.lock().aliases.of(table))
                .await?;
        let (is_retry, place) = {
            let mut recorder = self.recorder.lock();
            recorder.count(request);
            if request.call == Call::TransactWrite {
                recorder.note_transaction(&context.subjects);
            }
            let is_retry = recorder.is_retry(request, &context.subjects);
            let is_place = recorder.has_begun && request.may_deviate() && !is_retry;
            (is_retry, is_place.then(|| recorder.place(request)).flatten())
        };
        let chosen = place.as_ref().and_then(|(shape, occurrence)| self.choose(&context, shape, *occurrence));
        let outcome = match &chosen {
            Some(deviation) => self.apply(deviation.effect, &context).await?,
            None => Outcome::Usual(self.send(request).await?),
        };
        let (response, awaited) = match outcome {
            Outcome::Usual(response) => (Some(response), None),
            Outcome::Deviated(response, awaited) => (response, Some(awaited)),
        };
        if let (Policy::Observe(effects), Some(place), Some(response)) = (&self.policy, place, &response) {
            let possible = self.possible(effects, &context, response).await?;
            self.recorder.lock().allow(request, &context.subjects, place, &possible);
        }
        let exchange = || Exchange::new(request, response.as_ref(), is_retry);
        let is_detailed = matches!(&self.policy, Policy::Plan(plan) if plan.len() <= DETAILED);
        let mut recorder = self.recorder.lock();
        if is_detailed {
            recorder.note_next(request, exchange);
        }
        if let Some(response) = &response {
            self.learn(&mut recorder, &context, response);
        }
        if let Some((deviation, awaited)) = chosen.zip(awaited) {
            recorder.retries.expect(request, awaited);
            match &self.policy {
                Policy::Random { announce, .. } => announce(&deviation),
                _ => recorder
                    .journal
                    .applied
                    .push(Applied { deviation, exchanges: Vec::from_iter(is_detailed.then(exchange)) }),
            }
        }
        Ok(response)
    }

    async fn send(&self, request: &ApiRequest) -> Reply {
        let resolved = self.cursors.resolve(request);
        let request = resolved.as_ref().unwrap_or(request);
        match &self.replica {
            Some(replica) => replica.send(&self.store, request).await,
            None => self.store.send(request).await,
        }
    }

    fn choose(&self, context: &Context<'_>, shape: &Arc<Shape>, occurrence: u32) -> Option<Deviation> {
        let may_conflict = || self.recorder.lock().may_conflict(context.request, &context.subjects);
        let fits = |effect: Effect| context.fits(effect) && (effect != Effect::Conflict || may_conflict());
        match &self.policy {
            Policy::Observe(_) => None,
            Policy::Plan(plan) => plan
                .iter()
                .find(|one| one.occurrence == occurrence && one.shape == *shape && fits(one.effect))
                .cloned(),
            Policy::Random { effects, seed, .. } => {
                let draw = Some(hash((seed, shape, occurrence)))
                    .filter(|draw| draw.is_multiple_of(ONE_IN))?
                    / ONE_IN;
                let fitting: Vec<_> = effects.iter().copied().filter(|&effect| fits(effect)).collect();
                let at = usize::try_from(draw.checked_rem(fitting.len() as u64)?).ok()?;
                Some(Deviation { effect: fitting[at], shape: Arc::clone(shape), occurrence })
            }
        }
    }

    /// Those of the effects that would have changed this exchange.
    async fn possible(
        &self,
        effects: &[Effect],
        context: &Context<'_>,
        usual: &Response<Bytes>,
    ) -> Result<Vec<Effect>, Broken> {
        let (request, body, is_ok) = (context.request, json(usual), usual.status().is_success());
        // An invalid request gets its own error first.
        let is_valid = is_ok || is_failed_condition(&body);
        let mut possible = Vec::new();
        for &effect in effects.iter().filter(|&&effect| context.fits(effect)) {
            let is_possible = match effect {
                Effect::InternalError | Effect::Throttled => is_valid,
                Effect::Conflict => is_valid && !self.recorder.lock().is_committed(request),
                Effect::EarlyEnd | Effect::EmptyFirstPage | Effect::EmptyLastPage => {
                    limit_for(effect, request, &context.actions[0].1, &body).is_some()
                }
                Effect::StaleTable | Effect::StaleIndex => self.stale(request, usual).await?.is_some(),
                _ => is_ok,
            };
            possible.extend(is_possible.then_some(effect));
        }
        Ok(possible)
    }

    async fn stale(
        &self,
        request: &ApiRequest,
        fresh: &Response<Bytes>,
    ) -> Result<Option<Response<Bytes>>, Broken> {
        let Some(replica) = &self.replica else { return Ok(None) };
        replica.stale(self.cursors.resolve(request).as_ref().unwrap_or(request), fresh).await
    }

    async fn apply(&self, effect: Effect, context: &Context<'_>) -> Result<Outcome, Broken> {
        let request = context.request;
        let again = |response| Outcome::Deviated(response, context.subjects.clone());
        let rejected = |body| again(Some(response(StatusCode::BAD_REQUEST, &body)));
        let internal_error =
            || response(StatusCode::INTERNAL_SERVER_ERROR, &responses::internal_error(MESSAGE));
        Ok(match effect {
            Effect::InternalError => again(Some(internal_error())),
            Effect::Throttled => rejected(responses::throttled(MESSAGE)),
            Effect::Conflict if request.is_transaction() => {
                let is_first: Vec<_> = (0..context.actions.len()).map(|at| at == 0).collect();
                rejected(responses::cancelled(&is_first, "TransactionConflict"))
            }
            Effect::Conflict => rejected(responses::conflict()),
            Effect::ErrorAfterWrite | Effect::NoResponse => match self.send(request).await? {
                usual if usual.status().is_success() => {
                    again((effect == Effect::ErrorAfterWrite).then(internal_error))
                }
                usual => Outcome::Usual(usual),
            },
            Effect::FirstUnprocessed => self.leave_unprocessed(context, 0).await?,
            Effect::LastUnprocessed => self.leave_unprocessed(context, context.subjects.len() - 1).await?,
            Effect::EarlyEnd | Effect::EmptyFirstPage | Effect::EmptyLastPage => {
                let usual = self.send(request).await?;
                let search = (request, &*context.actions[0].1);
                match self.cursors.cut(&self.store, effect, search, &json(&usual)).await? {
                    Some((page, next)) => Outcome::Deviated(Some(page), vec![next]),
                    None => Outcome::Usual(usual),
                }
            }
            Effect::StaleTable | Effect::StaleIndex => {
                let usual = self.send(request).await?;
                self.stale(request, &usual).await?.map_or(Outcome::Usual(usual), |stale| again(Some(stale)))
            }
            Effect::Rollover if (self.roll_over)().await => {
                Outcome::Deviated(Some(self.send(request).await?), Vec::new())
            }
            Effect::Rollover | Effect::ExpiredItemsStay => Outcome::Usual(self.send(request).await?),
        })
    }

    /// Withholds the batch's element with this index.
    async fn leave_unprocessed(&self, context: &Context<'_>, index: usize) -> Result<Outcome, Broken> {
        let (request, mut indexes) = (context.request, 0..);
        let mut body = request.body.clone();
        let withheld = responses::withhold(&mut body, |_, _| indexes.next() == Some(index));
        let partial = self.send(&request.with(&request.operation, &body)).await?;
        if !partial.status().is_success() {
            return Ok(Outcome::Usual(partial));
        }
        let mut body = json(&partial);
        responses::add_unprocessed(&mut body, withheld);
        Ok(Outcome::Deviated(Some(response(StatusCode::OK, &body)), vec![context.subjects[index]]))
    }

    /// Notes what a request says of tables, transactions and TTL.
    fn learn(&self, recorder: &mut Recorder, context: &Context<'_>, response: &Response<Bytes>) {
        let request = context.request;
        if let Some(evidence) = context.ttl_evidence(response) {
            recorder.note_ttl(|| Exchange::new(request, Some(response), false), evidence);
        }
        if !response.status().is_success() {
            return;
        }
        match request.call {
            Call::TransactWrite => recorder.note_commit(request),
            Call::TableChange => self.tables.forget(request.table()),
            _ => {}
        }
        if request.operation == "CreateTable" {
            recorder.aliases.create(request.table());
        }
        for (table, expiry) in context.expiries() {
            recorder.note_expiry(table, expiry);
        }
    }
}
