//! The proxy: passes each request to the store, or applies the effect that was chosen for it.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::{Request, Response, StatusCode};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::task::JoinSet;

use super::context::{Context, is_failed_condition};
use super::effect::Effect;
use super::journal::Journal;
use super::node::Node;
use super::pagination::cut;
use super::pagination::lists::{self, ShardRest};
use super::policy::{Policy, Precedent};
use super::recorder::{Arrival, Recorder};
use super::replica::Replica;
use super::request::{ApiRequest, Call};
use super::responses;
use super::tables::{SlowTables, Tables};
use crate::relay::{self, Broken, Handler, Link, Reply, json, response};

/// The message of an injected error.
const MESSAGE: &str = "a deviation by growler";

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
    /// What is known of the clean runs.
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
            recorder: Mutex::new(Recorder::new(&options.policy, options.precedent)),
            policy: options.policy,
            tables: Tables::default(),
            slow_tables: SlowTables::default(),
            has_closed_shards: AtomicBool::new(false),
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

    /// Ends the set-up: from now on, requests may deviate.
    pub fn begin(&self) {
        self.service.recorder.lock().has_begun = true;
        if let Some(replica) = &self.service.replica {
            replica.settle();
        }
    }

    /// How many deviations so far may have made the application wait.
    #[must_use]
    pub fn delays(&self) -> usize {
        self.service.recorder.lock().delays
    }

    /// Closes the port, and returns what happened.
    pub async fn finish(mut self) -> Journal {
        self.tasks.shutdown().await;
        let recorder = std::mem::take(&mut *self.service.recorder.lock());
        recorder.finish(&self.service.policy)
    }
}

struct Service {
    store: Node,
    replica: Option<Replica>,
    roll_over: RollOver,
    policy: Policy,
    tables: Tables,
    slow_tables: SlowTables,
    has_closed_shards: AtomicBool,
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
        let context = Context::new(request, &self.tables, &self.store).await?;
        let Arrival { retry, call, hit } = self.recorder.lock().arrive(&self.policy, &context);

        let outcome = match (self.slow_tables.rejection(request), &hit) {
            (Some(error), _) => Outcome::Usual(response(StatusCode::BAD_REQUEST, &error)),
            _ if retry.is_some_and(|retry| retry.fails) => Outcome::Usual(internal_error()),
            (None, Some(hit)) => self.apply(hit.rule.effect, &context).await?,
            (None, None) => Outcome::Usual(self.send(request).await?),
        };
        let (response, awaited) = match outcome {
            Outcome::Usual(response) => (Some(response), None),
            Outcome::Deviated(response, awaited) => (response, Some(awaited)),
        };

        if request.call == Call::TableChange {
            self.tables.forget(request.table());
        }
        if let (Policy::Observe(_), Some(mut call), Some(response)) = (&self.policy, call, &response) {
            call.effects = self.possible(&call.effects, &context, response).await?;
            call.lacks_data_for = self.lacks_data_for(&context, response);
            self.recorder.lock().list(&context, call);
        }

        let mut recorder = self.recorder.lock();
        recorder.note_next(request, response.as_ref(), retry);
        if let Some(response) = &response {
            recorder.learn(&context, response);
        }
        if let Some((hit, awaited)) = hit.zip(awaited) {
            recorder.note_deviation(&self.policy, hit, request, response.as_ref(), awaited);
        }
        Ok(response)
    }

    async fn send(&self, request: &ApiRequest) -> Reply {
        match &self.replica {
            Some(replica) => replica.send(&self.store, request).await,
            None => self.store.send(request).await,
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
        for &effect in effects {
            let is_possible = match effect {
                Effect::Conflict | Effect::CancelledForThrottling | Effect::PersistentError => is_valid,
                // A program that asks whether a table exists must not take an error for the answer.
                _ if effect.is_transient() => is_valid || request.operation == "DescribeTable",
                _ if effect.cuts_lists() => lists::halve(&self.store, request, &body).await?.is_some(),
                Effect::NoRecordsYet => lists::has_records(&body),
                Effect::LastRecords => {
                    lists::has_records(&body)
                        && lists::rest_of_shard(&self.store, request, &body).await? != ShardRest::Records
                }
                _ if effect.cuts_pages() => cut(&self.store, effect, request, &body).await?.is_some(),
                Effect::StaleTable | Effect::StaleIndex => self.stale(request, usual).await?.is_some(),
                _ => is_ok,
            };
            possible.extend(is_possible.then_some(effect));
        }
        Ok(possible)
    }

    fn lacks_data_for(&self, context: &Context<'_>, usual: &Response<Bytes>) -> Option<Effect> {
        let body = usual.status().is_success().then(|| json(usual))?;
        Effect::ALL.into_iter().find(|&effect| context.lacks_data_for(effect, &body))
    }

    async fn stale(
        &self,
        request: &ApiRequest,
        fresh: &Response<Bytes>,
    ) -> Result<Option<Response<Bytes>>, Broken> {
        let Some(replica) = &self.replica else { return Ok(None) };
        replica.stale(request, fresh).await
    }

    async fn apply(&self, effect: Effect, context: &Context<'_>) -> Result<Outcome, Broken> {
        let request = context.request;
        let again = |response| Outcome::Deviated(response, context.subjects.clone());
        let rejected = |body| again(Some(response(StatusCode::BAD_REQUEST, &body)));
        Ok(match effect {
            Effect::InternalError
            | Effect::PersistentError
            | Effect::TableInternalError
            | Effect::StreamInternalError
            | Effect::StatementInternalError => again(Some(internal_error())),
            Effect::Unavailable => {
                let body = responses::error("ServiceUnavailable", MESSAGE);
                again(Some(response(StatusCode::SERVICE_UNAVAILABLE, &body)))
            }
            Effect::Throttled
            | Effect::TableThrottled
            | Effect::StreamThrottled
            | Effect::StatementThrottled => rejected(responses::throttled(MESSAGE)),
            Effect::ThroughputExceeded => {
                rejected(responses::error("ProvisionedThroughputExceededException", MESSAGE))
            }
            Effect::Conflict if !request.is_transaction() => rejected(responses::conflict()),
            Effect::Conflict | Effect::CancelledForThrottling => rejected(self.cancellation(effect, context)),
            Effect::StillCreating => self.create_slowly(request).await?,
            Effect::ErrorAfterWrite | Effect::NoResponse => match self.send(request).await? {
                usual if usual.status().is_success() => {
                    again((effect == Effect::ErrorAfterWrite).then(internal_error))
                }
                usual => Outcome::Usual(usual),
            },
            Effect::FirstUnprocessed => self.leave_unprocessed(context, 0).await?,
            Effect::LastUnprocessed => self.leave_unprocessed(context, context.subjects.len() - 1).await?,
            Effect::EarlyEnd | Effect::EmptyFirstPage | Effect::EmptyPages | Effect::EmptyLastPage => {
                let usual = self.send(request).await?;
                match cut(&self.store, effect, request, &json(&usual)).await? {
                    Some((page, next)) => Outcome::Deviated(Some(page), vec![next]),
                    None => Outcome::Usual(usual),
                }
            }
            Effect::FewerTables | Effect::ShortStreamPage | Effect::ShortStatementPage => {
                let usual = self.send(request).await?;
                match lists::halve(&self.store, request, &json(&usual)).await? {
                    Some((page, next)) => Outcome::Deviated(Some(page), vec![next]),
                    None => Outcome::Usual(usual),
                }
            }
            Effect::NoRecordsYet => match self.send(request).await? {
                usual if lists::has_records(&json(&usual)) => again(Some(lists::without_records(request))),
                usual => Outcome::Usual(usual),
            },
            Effect::LastRecords => self.end_shard(request).await?,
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

    /// Drops the iterator from a closed shard's last records. Shards are closed once, since that doubles the partitions.
    async fn end_shard(&self, request: &ApiRequest) -> Result<Outcome, Broken> {
        let usual = self.send(request).await?;
        let page = json(&usual);
        if !lists::has_records(&page) {
            return Ok(Outcome::Usual(usual));
        }

        let mut rest = lists::rest_of_shard(&self.store, request, &page).await?;
        if rest == ShardRest::Open
            && !self.has_closed_shards.swap(true, Ordering::Relaxed)
            && (self.roll_over)().await
        {
            rest = lists::rest_of_shard(&self.store, request, &page).await?;
        }
        Ok(match rest {
            ShardRest::Closed => Outcome::Deviated(Some(lists::without_iterator(&page)), Vec::new()),
            ShardRest::Records | ShardRest::Open => Outcome::Usual(usual),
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

    /// Cancels a transaction because of its first item that exists, since another client can know that one.
    fn cancellation(&self, effect: Effect, context: &Context<'_>) -> Value {
        let recorder = self.recorder.lock();
        let culprit = context.subjects.iter().position(|&item| recorder.items.exists(item)).unwrap_or(0);
        let reason = match context.actions.get(culprit) {
            _ if effect == Effect::Conflict => "TransactionConflict",
            Some((_, table)) if table.is_provisioned => "ProvisionedThroughputExceeded",
            _ => "ThrottlingError",
        };

        let applies: Vec<_> = (0..context.actions.len()).map(|at| at == culprit).collect();
        responses::cancelled(&applies, reason)
    }

    async fn create_slowly(&self, request: &ApiRequest) -> Result<Outcome, Broken> {
        let usual = self.send(request).await?;
        let mut body = json(&usual);
        let Some(status) = body.pointer_mut("/TableDescription/TableStatus") else {
            return Ok(Outcome::Usual(usual));
        };

        *status = "CREATING".into();
        self.slow_tables.add(request.table());
        Ok(Outcome::Deviated(Some(response(StatusCode::OK, &body)), Vec::new()))
    }
}

fn internal_error() -> Response<Bytes> {
    response(StatusCode::INTERNAL_SERVER_ERROR, &responses::internal_error(MESSAGE))
}
