//! Passes the *exchanges* (raw requests with their responses) that clients captured to the run's exchange log and to the history.

use std::path::Path;
use std::sync::Arc;

use growler_checker::history::Observation;
use growler_results::files::exchanges::{ExchangeLog, RawExchange};
use growler_workloads::Observer;
use growler_workloads::dynamodb::exchange::Exchange;

use crate::clock::RunClock;

#[derive(Clone)]
pub(crate) struct ExchangeRecorder {
    pub(crate) log: Arc<ExchangeLog>,
    clock: RunClock,
    /// Set once the workload is known.
    pub(crate) observer: Option<Observer>,
    /// Requests that contain this text are logged, but are not stored in the history.
    pub(crate) unobserved: Option<&'static str>,
}

impl ExchangeRecorder {
    pub(crate) fn create(directory: &Path, clock: RunClock) -> Self {
        Self { log: Arc::new(ExchangeLog::create(directory)), clock, observer: None, unobserved: None }
    }

    /// Converts one operation's exchanges into the API calls that the history stores with it. `None` if the workload is not yet
    /// known, there is nothing to store, or the first request contains the text `unobserved`.
    pub(crate) fn observe(&self, exchanges: &mut [Exchange]) -> Option<Observation> {
        let has = |text| str::from_utf8(&exchanges.first()?.request).ok().map(|body| body.contains(text));
        if self.unobserved.and_then(has) == Some(true) {
            return None;
        }
        self.observer.as_ref()?.observe(exchanges)
    }

    /// Logs the exchanges of the operations whose invocations have these indexes.
    pub(crate) fn record(&self, ops: Vec<u64>, exchanges: Vec<Exchange>) {
        self.log.append(ops, exchanges.into_iter().map(|exchange| self.raw(exchange)).collect());
    }

    /// Logs exchanges that belong to no operation, such as `CreateTable`.
    pub(crate) fn record_set_up(&self, mut exchanges: Vec<Exchange>) {
        if let Some(observer) = &self.observer {
            observer.observe_set_up(&mut exchanges);
        }
        self.record(Vec::new(), exchanges);
    }

    fn raw(&self, exchange: Exchange) -> RawExchange {
        let mut raw = RawExchange {
            api: exchange.api.into(),
            node: exchange.node,
            sent_ns: self.clock.at_ns(exchange.sent),
            received_ns: self.clock.at_ns(exchange.received),
            request: exchange.request,
            error: exchange.error,
            ..RawExchange::default()
        };
        if let Some(response) = exchange.response {
            raw.status = Some(response.status);
            raw.request_id = response.request_id;
            raw.response = (!exchange.truncated).then_some(response.body);
        }
        raw
    }
}
