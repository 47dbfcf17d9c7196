//! Rate limits and billing.
#![expect(clippy::print_stderr, reason = "the bill goes there")]

use std::collections::HashMap;
use std::hash::Hash;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use growler_workloads::deviation::responses;
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::chain::{Mode, Next, Reply, cancel_if};
use crate::request::{Key, Request};
use crate::upstream::Answer;

/// A budget for each key, renewed every second.
struct PerSecond<K> {
    budget: u64,
    window: Mutex<(Instant, HashMap<K, u64>)>,
}

impl<K: Eq + Hash> PerSecond<K> {
    fn new(budget: u64) -> Self {
        Self { budget, window: Mutex::new((Instant::now(), HashMap::new())) }
    }

    /// Spends this much, if it is left.
    fn spend(&self, key: K, cost: u64) -> bool {
        self.spend_all([key], cost) == [false]
    }

    /// Spends this much for each key, or nothing if that exceeds any budget. Returns which keys exceed theirs.
    fn spend_all(&self, keys: impl IntoIterator<Item = K>, cost: u64) -> Vec<bool> {
        let mut window = self.window.lock();
        if window.0.elapsed() >= Duration::from_secs(1) {
            *window = (Instant::now(), HashMap::new());
        }
        let mut totals = HashMap::new();
        let exceeds = |key| {
            let total = totals.entry(key).or_insert_with_key(|key| window.1.get(key).copied().unwrap_or(0));
            *total += cost;
            *total > self.budget
        };
        let excess: Vec<bool> = keys.into_iter().map(exceeds).collect();
        if !excess.contains(&true) {
            window.1.extend(totals);
        }
        excess
    }
}

fn throttled() -> Answer {
    (400, responses::throttled("the request rate is too high"))
}

/// The write limit of a partition. An item costs one unit whatever its size, and two in a transaction.
pub(super) struct Throttle(PerSecond<(String, String)>);

impl Throttle {
    pub(super) fn new(units: u64) -> Self {
        Self(PerSecond::new(units))
    }

    fn fits(&self, key: Key, cost: u64) -> bool {
        self.0.spend((key.table, key.partition), cost)
    }

    /// A batch fails only if none of its writes fits. Otherwise it returns the rest as unprocessed.
    async fn batch(&self, mut request: Request, next: Next<'_>) -> Reply {
        let withheld = responses::withhold(&mut request.body, |table, write| {
            !self.fits(Key::of_batched(table, write), 1)
        });
        if request.batches().next().is_none() && withheld != json!({}) {
            return Err(throttled());
        }
        let mut response = next.send(request).await?;
        responses::add_unprocessed(&mut response, withheld);
        Ok(response)
    }
}

#[async_trait]
impl Mode for Throttle {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        if request.is("BatchWriteItem") {
            return self.batch(request, next).await;
        }
        if request.is("TransactWriteItems") {
            // If throttled transactions spent units, they could use up a small budget with none admitted.
            let partitions = request.keys().into_iter().map(|key| (key.table, key.partition));
            cancel_if(&self.0.spend_all(partitions, 2), "ThrottlingError")?;
        } else if request.is_single_write() && !request.keys().into_iter().all(|key| self.fits(key, 1)) {
            return Err(throttled());
        }
        next.send(request).await
    }
}

/// The documented rate of DescribeStream.
pub(super) struct DescribeLimit(PerSecond<()>);

impl DescribeLimit {
    pub(super) fn new() -> Self {
        Self(PerSecond::new(10))
    }
}

#[async_trait]
impl Mode for DescribeLimit {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        if request.is("DescribeStream") && !self.0.spend((), 1) {
            return Err(throttled());
        }
        next.send(request).await
    }
}

/// Adds up the `ConsumedCapacity` of all reads and writes.
///
/// Errors report none, so the sum is a lower bound: a failed condition counts as one unit, and a cancelled transaction as nothing.
#[derive(Default)]
pub(super) struct Meter(Mutex<Bill>);

#[derive(Default)]
struct Bill {
    requests: u64,
    read_units: f64,
    write_units: f64,
}

impl Meter {
    fn bill(&self) -> Value {
        let bill = self.0.lock();
        json!({"requests": bill.requests, "read_units": bill.read_units, "write_units": bill.write_units})
    }

    fn charge(&self, is_write: bool, reply: &Reply) {
        let of_table = |consumed: &Value| consumed["CapacityUnits"].as_f64().unwrap_or_default();
        let units = match reply.as_ref().map(|response| &response["ConsumedCapacity"]) {
            Ok(Value::Array(tables)) => tables.iter().map(of_table).sum(),
            Ok(table) => of_table(table),
            Err((_, body)) => {
                let name = body["__type"].as_str().unwrap_or_default();
                f64::from(name.ends_with("ConditionalCheckFailedException"))
            }
        };
        let mut bill = self.0.lock();
        bill.requests += 1;
        if is_write {
            bill.write_units += units;
        } else {
            bill.read_units += units;
        }
    }
}

#[async_trait]
impl Mode for Meter {
    async fn handle(&self, mut request: Request, next: Next<'_>) -> Reply {
        if request.is("DeleteTable") {
            eprintln!("{}", self.bill());
        }
        let is_write =
            request.is_write() || request.statement_actions().any(|action| action != "PartiQLSelect");
        let has_statements = request.statement_actions().next().is_some();
        let reads = ["GetItem", "Query", "Scan", "BatchGetItem", "TransactGetItems"];
        if !is_write && !has_statements && !reads.contains(&request.operation.as_str()) {
            return next.send(request).await;
        }
        let is_unwanted = matches!(request.text("ReturnConsumedCapacity"), "" | "NONE");
        if is_unwanted {
            request.body["ReturnConsumedCapacity"] = json!("TOTAL");
        }
        let mut reply = next.send(request).await;
        self.charge(is_write, &reply);
        if is_unwanted && let Ok(Value::Object(response)) = &mut reply {
            response.remove("ConsumedCapacity");
        }
        reply
    }

    fn summarize(&self, summary: &mut Value) {
        summary["metered"] = self.bill();
    }
}
