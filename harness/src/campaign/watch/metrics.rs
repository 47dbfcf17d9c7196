//! The Prometheus metrics of a watch.
//!
//! [`MetricsOptions::bind`] comes before growler enters its namespaces, and starts no thread. [`Listener::serve`] comes
//! after. Label values from outside, such as an external client's functions, are limited in number and length.

mod server;

use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, SystemTime};

use clap::Args;
use growler_checker::history::EventType;
use growler_results::analysis::objective::Status;
use growler_results::verdict::Verdict;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

pub(crate) use server::Listener;

/// The most functions, and the most alarm types, that get a series of their own.
const VALUES_MAX: usize = 64;

const VALUE_BYTES_MAX: usize = 64;

/// The flags of the metrics endpoint.
#[derive(Debug, Clone, Args)]
pub(crate) struct MetricsOptions {
    /// Serve Prometheus metrics at http://ADDRESS/metrics; port 0 picks a free one
    #[arg(long, default_value = "127.0.0.1:9464", value_name = "ADDRESS", value_parser = address)]
    #[arg(help_heading = "Alarms and metrics")]
    metrics: SocketAddr,

    /// Serve no metrics
    #[arg(long, conflicts_with = "metrics", help_heading = "Alarms and metrics")]
    no_metrics: bool,
}

/// Reads `IP:PORT`, or a port on loopback.
fn address(text: &str) -> Result<SocketAddr, String> {
    let port = text.strip_prefix("localhost:").unwrap_or(text).parse::<u16>();
    port.map(|port| SocketAddr::from(([127, 0, 0, 1], port)))
        .or_else(|_| text.parse())
        .map_err(|_| "expected a port, or an IP address and a port such as 0.0.0.0:9464".to_owned())
}

impl MetricsOptions {
    /// Opens the port; none with `--no-metrics`. A failure is an environment error.
    pub(crate) fn bind(&self) -> anyhow::Result<Option<Listener>> {
        (!self.no_metrics).then(|| Listener::bind(self.metrics)).transpose()
    }
}

type Labels<const N: usize> = [(&'static str, Arc<str>); N];

type Outcome = [(&'static str, &'static str); 1];

/// The values that a label has had.
#[derive(Debug, Default)]
struct Values(Mutex<HashSet<Arc<str>>>);

impl Values {
    /// The value, or `other` if it is one too many or too long.
    fn admit(&self, value: &str) -> Arc<str> {
        let mut known = self.0.lock();
        if let Some(value) = known.get(value) {
            return Arc::clone(value);
        }
        if known.len() >= VALUES_MAX || value.len() > VALUE_BYTES_MAX {
            return "other".into();
        }
        let value: Arc<str> = value.into();
        known.insert(Arc::clone(&value));
        value
    }
}

/// What a watch has counted. Every method returns at once.
#[derive(Debug)]
pub(crate) struct Metrics {
    registry: Registry,
    functions: Values,
    alarm_types: Values,
    operations: Family<(Labels<1>, Outcome), Counter>,
    latency: Family<Labels<1>, Histogram>,
    windows: Family<Labels<1>, Counter>,
    alarms: Family<Labels<1>, Counter>,
    pub(super) undelivered: Counter,
    pub(super) up: Gauge,
    serving: Family<Labels<2>, Gauge>,
    firing: Family<Labels<1>, Gauge>,
    pub(super) paused: Gauge,
    pub(super) rate: Gauge<f64, AtomicU64>,
    pub(super) untested: Counter<f64, AtomicU64>,
    last_tested: Gauge<f64, AtomicU64>,
    last_window: Gauge<f64, AtomicU64>,
    requests: Counter,
    objectives: Family<Labels<2>, Gauge>,
    units: Family<Labels<1>, Counter>,
}

impl Metrics {
    pub(crate) fn new() -> Arc<Self> {
        let mut registry = Registry::with_prefix("growler");
        let r = &mut registry;
        // From half a millisecond to 16 s.
        let buckets: fn() -> Histogram = || Histogram::new(exponential_buckets(0.0005, 2.0, 16));
        let latency = Family::new_with_constructor(buckets);
        r.register("operation_duration_seconds", "Latency of successful operations", latency.clone());
        let metrics = Self {
            functions: Values::default(),
            alarm_types: Values::default(),
            operations: register(r, "operations", "Completed operations"),
            latency,
            windows: register(r, "windows", "Checked windows"),
            alarms: register(r, "alarms", "Alarms fired, without their repeats"),
            undelivered: register(r, "alarm_command_failures", "Alarms whose command failed or was not run"),
            up: register(r, "endpoint_up", "Whether every endpoint serves reads and writes"),
            serving: register(r, "endpoint_serving", "Whether an endpoint serves a kind of request"),
            firing: register(r, "alarms_firing", "Whether an alarm is firing"),
            rate: register(r, "target_rate", "Operations per second that the load aims for"),
            untested: register(r, "untested_seconds", "Time in which no operation succeeded"),
            last_tested: register(r, "last_tested_timestamp_seconds", "When an operation last succeeded"),
            paused: register(r, "paused", "Whether an hourly cap has paused the load"),
            last_window: register(r, "last_window_timestamp_seconds", "When the last window was checked"),
            requests: register(r, "requests", "Requests of finished windows"),
            units: register(r, "capacity_units", "Capacity units spent, counted only under an hourly cap"),
            objectives: register(r, "objective_status", "Whether an objective has this status"),
            registry,
        };
        // `increase()` misses the first step of a series that does not start at zero.
        for verdict in Verdict::ALL {
            metrics.windows.get_or_create(&[("verdict", verdict.name().into())]).inc_by(0);
        }
        for kind in growler_checker::anomaly::catalogue() {
            metrics.alarms.get_or_create(&[("type", kind.name.into())]).inc_by(0);
        }
        Arc::new(metrics)
    }

    /// Counts a completion. Invocations are ignored.
    pub(crate) fn operation(&self, function: &str, outcome: EventType, latency: Duration) {
        let name = match outcome {
            EventType::Invoke => return,
            EventType::Ok => "ok",
            EventType::Fail => "fail",
            EventType::Info => "info",
        };
        let function = [("function", self.functions.admit(function))];
        if outcome == EventType::Ok {
            self.latency.get_or_create(&function).observe(latency.as_secs_f64());
        }
        self.operations.get_or_create(&(function, [("outcome", name)])).inc();
    }

    /// Counts a window that has just been checked.
    pub(crate) fn window(&self, verdict: Verdict) {
        self.windows.get_or_create(&[("verdict", verdict.name().into())]).inc();
        self.last_window.set(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64());
    }

    pub(super) fn tested(&self) {
        self.last_tested.set(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64());
    }

    pub(super) fn serves(&self, endpoint: &str, access: &str, serves: bool) {
        let labels = [("endpoint", endpoint.into()), ("access", access.into())];
        self.serving.get_or_create(&labels).set(serves.into());
    }

    /// Keys come from the options, so they are few.
    pub(super) fn firing(&self, key: &str, is_firing: bool) {
        self.firing.get_or_create(&[("key", key.into())]).set(is_firing.into());
    }

    /// Counts spent requests, write units and read units.
    pub(super) fn spend(&self, [requests, writes, reads]: [u64; 3]) {
        self.requests.inc_by(requests);
        // Without a cap, units are not counted: no series is better than a false zero.
        for (kind, units) in [("write", writes), ("read", reads)].into_iter().filter(|(_, units)| *units > 0)
        {
            self.units.get_or_create(&[("kind", kind.into())]).inc_by(units);
        }
    }

    pub(super) fn alarm(&self, kind: &str) {
        let is_listed = growler_checker::anomaly::find(kind).is_some();
        let kind = if is_listed { kind.into() } else { self.alarm_types.admit(kind) };
        self.alarms.get_or_create(&[("type", kind)]).inc();
    }

    pub(super) fn objective(&self, objective: &str, status: Status) {
        for one in [Status::Met, Status::Missed, Status::Undecided] {
            let labels = [("objective", objective.into()), ("status", one.name().into())];
            self.objectives.get_or_create(&labels).set((one == status).into());
        }
    }

    /// The OpenMetrics text.
    pub(super) fn text(&self) -> String {
        let mut text = String::new();
        // Writing to a string cannot fail.
        let _ = prometheus_client::encoding::text::encode(&mut text, &self.registry);
        text
    }
}

fn register<M>(registry: &mut Registry, name: &str, help: &str) -> M
where
    M: prometheus_client::registry::Metric + Clone + Default,
{
    let metric = M::default();
    registry.register(name, help, metric.clone());
    metric
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_cannot_add_series_without_limit() {
        let metrics = Metrics::new();
        for n in 0..1000 {
            metrics.operation(&format!("f\"{n}"), EventType::Ok, Duration::from_millis(3));
        }
        let text = metrics.text();
        let series = text.lines().filter(|line| line.starts_with("growler_operations_total"));
        assert_eq!(series.count(), VALUES_MAX + 1);
        assert!(text.contains(r#"growler_operations_total{function="f\"0",outcome="ok"} 1"#), "{text}");
        assert!(text.contains(r#"growler_operations_total{function="other",outcome="ok"} 936"#), "{text}");
        assert!(text.contains(r#"growler_alarms_total{type="stale-read"} 0"#), "{text}");
    }

    #[test]
    fn a_port_alone_is_on_loopback() {
        for text in ["9000", "localhost:9000", "127.0.0.1:9000"] {
            assert_eq!(address(text).unwrap().to_string(), "127.0.0.1:9000");
        }
        assert!(address(":9000").is_err() && address("70000").is_err());
    }
}
