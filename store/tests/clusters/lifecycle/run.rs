//! What the actors of a run share: the testbed, the history, the true time, and a client.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use futures_util::future::join_all;
use growler_store::world::{Clock, Crash};
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};

use super::history::{History, Ms, Outcome, Rows, Table, Violation};
use super::scenario::Scenario;
use super::testbed::{Status, Testbed};
use crate::clusters::cluster::client::Client;
use crate::clusters::cluster::process::Process;

/// When the actors stop drawing steps, and all faults heal.
pub(super) const END: Ms = 6000;

/// How long a healed store may take for anything.
const RECOVERY: Ms = 20_000;

pub(super) struct Run {
    pub(super) scenario: Scenario,
    pub(super) testbed: RefCell<Testbed>,
    pub(super) history: RefCell<History>,
    client: Client,
    /// The Unix time of the run's start, in milliseconds.
    epoch: u64,
    balancer: RefCell<ChaCha8Rng>,
    names: Cell<u64>,
}

#[derive(Clone, Debug)]
pub(super) struct Response {
    pub(super) outcome: Outcome,
    pub(super) body: Value,
}

impl Response {
    pub(super) fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok
    }

    pub(super) fn is(&self, exception: &str) -> bool {
        self.body["__type"].as_str().is_some_and(|name| name.ends_with(&format!("#{exception}Exception")))
    }

    /// The body of a success, or what went wrong.
    pub(super) fn result(self) -> Result<Value, String> {
        if self.is_ok() { Ok(self.body) } else { Err(self.summary()) }
    }

    fn summary(&self) -> String {
        let text = |field: &str| self.body[field].as_str().unwrap_or_default();
        let exception = text("__type").rsplit('#').next().unwrap_or_default();
        format!("{:?} {exception} {}{}", self.outcome, text("message"), text("Message"))
    }
}

impl Run {
    pub(super) async fn start(scenario: Scenario) -> Self {
        let testbed = Testbed::found(scenario);
        let mut client = Client::of(&testbed.simulation);
        // Longer than pauses, so that few requests outlive their clients.
        client.patience = Duration::from_secs(10);
        let is_serving =
            async || testbed.hosts.values().all(|host| host.status() == Status::Serving).then_some(());
        testbed.simulation.eventually("the nodes to start", is_serving).await;
        Self {
            scenario,
            epoch: client.clock.wall().cast_unsigned() / 1_000_000,
            client,
            testbed: RefCell::new(testbed),
            history: RefCell::default(),
            balancer: RefCell::new(scenario.rng("balancer")),
            names: Cell::new(0),
        }
    }

    pub(super) fn finish(self) -> History {
        for name in self.nodes() {
            self.crash(&name, Crash::Clean);
        }
        self.history.take()
    }

    pub(super) fn now(&self) -> Ms {
        self.client.clock.wall().cast_unsigned() / 1_000_000 - self.epoch
    }

    /// A time as the API has it.
    pub(super) fn timestamp(&self, time: Ms) -> f64 {
        (self.epoch + time) as f64 / 1000.0
    }

    pub(super) fn time_of(&self, timestamp: &Value) -> Option<Ms> {
        ((timestamp.as_f64()? * 1000.0).round() as u64).checked_sub(self.epoch)
    }

    pub(super) async fn sleep(&self, duration: Ms) {
        self.client.clock.sleep(Duration::from_millis(duration)).await;
    }

    pub(super) fn new_name(&self, prefix: &str) -> String {
        format!("{prefix}{}", self.names.replace(self.names.get() + 1))
    }

    pub(super) fn table(&self, table: usize) -> Table {
        self.history.borrow().tables[table].clone()
    }

    pub(super) fn note(&self, table: usize, change: impl FnOnce(&mut Table)) {
        change(&mut self.history.borrow_mut().tables[table]);
    }

    pub(super) fn log(&self, table: &str, text: String) {
        self.history.borrow_mut().log.push((self.now(), table.to_owned(), text));
    }

    pub(super) fn count(&self, kind: impl std::fmt::Debug + Copy) {
        *self.history.borrow_mut().successes.entry(format!("{kind:?}")).or_default() += 1;
    }

    pub(super) fn report(&self, violation: Violation) {
        self.history.borrow_mut().violations.push(violation);
    }

    pub(super) fn nodes(&self) -> Vec<String> {
        self.testbed.borrow().hosts.keys().cloned().collect()
    }

    pub(super) fn crash(&self, node: &str, crash: Crash) {
        let status = self.testbed.borrow_mut().crash(node, crash);
        if let Status::Failed(why) = status {
            self.report(Violation::new("node-failed", "", format!("{node}: {why}")));
        }
    }

    /// A random node of a region; if all are down, one that refuses.
    pub(super) fn node_in(&self, region: char) -> String {
        let serving = self.testbed.borrow().serving(region);
        serving.choose(&mut *self.balancer.borrow_mut()).cloned().unwrap_or_else(|| format!("{region}0"))
    }

    /// Sends a request once.
    pub(super) async fn send(&self, node: &str, operation: &str, body: Value) -> Response {
        if !self.testbed.borrow().hosts.contains_key(node) {
            return Response { outcome: Outcome::Fail, body: json!({"message": "no node is up"}) };
        }
        match self.client.ask(node, operation, body).await {
            Some((status, body)) if status == 200 => Response { outcome: Outcome::Ok, body },
            Some((status, body)) if status == 400 || status == 503 => {
                Response { outcome: Outcome::Fail, body }
            }
            other => Response { outcome: Outcome::Unknown, body: other.unwrap_or_default().1 },
        }
    }

    /// Sends a request about a table other than a write, and logs it.
    pub(super) async fn control(&self, table: &str, node: &str, operation: &str, body: Value) -> Response {
        let (start, mut shown) = (self.now(), body.clone());
        let dull = ["TableName", "SourceTableName", "AttributeDefinitions", "KeySchema", "BillingMode"];
        shown.as_object_mut().unwrap().retain(|name, _| !dull.contains(&name.as_str()));
        if let Some(time) = self.time_of(&body["RestoreDateTime"]) {
            shown["RestoreDateTime"] = json!(format!("{time} ms"));
        }
        let mut response = self.send(node, operation, body).await;
        // An operation of several steps may be unavailable after its first.
        if response.is("ServiceUnavailable") {
            response.outcome = Outcome::Unknown;
        }
        let text = format!("{node} {operation} {shown}: at {} {}", self.now(), response.summary());
        self.history.borrow_mut().log.push((start, table.to_owned(), text));
        if response.outcome == Outcome::Unknown {
            self.outlast_pauses().await;
        }
        response
    }

    /// A paused node may still hold an abandoned request, and would apply it after its sender's next ones.
    async fn outlast_pauses(&self) {
        let processes: Vec<_> =
            self.testbed.borrow().hosts.values().filter_map(|host| host.process.clone()).collect();
        join_all(processes.iter().map(Process::resumed)).await;
        self.sleep(200).await;
    }

    /// A table's description; none if the node says that it does not exist.
    pub(super) async fn describe(&self, node: &str, table: &str) -> Result<Option<Value>, String> {
        match self.send(node, "DescribeTable", json!({"TableName": table})).await {
            response if response.is("ResourceNotFound") => Ok(None),
            response => Ok(Some(response.result()?["Table"].take())),
        }
    }

    /// The description of a table that is active, with all its indexes and replicas.
    pub(super) async fn active(&self, node: &str, table: &str) -> Result<Value, String> {
        let found =
            self.describe(node, table).await?.ok_or_else(|| format!("{node} has no table {table}"))?;
        let all = |list: &str, status: &str| {
            found[list].as_array().into_iter().flatten().all(|part| part[status] == "ACTIVE")
        };
        let is_active = found["TableStatus"] == "ACTIVE"
            && all("GlobalSecondaryIndexes", "IndexStatus")
            && all("Replicas", "ReplicaStatus");
        if is_active { Ok(found) } else { Err(format!("{table} is not active at {node}: {found}")) }
    }

    pub(super) async fn scan(&self, node: &str, table: &str, index: Option<&str>) -> Result<Rows, String> {
        let mut request = json!({"TableName": table, "IndexName": index, "ConsistentRead": index.is_none()});
        let mut rows = Rows::new();
        loop {
            let mut page = self.send(node, "Scan", request.clone()).await.result()?;
            let row = |item: &Value| (item["k"]["S"].as_str().unwrap().to_owned(), value_of(item).unwrap());
            rows.extend(page["Items"].as_array().unwrap().iter().map(row));
            request["ExclusiveStartKey"] = page["LastEvaluatedKey"].take();
            if request["ExclusiveStartKey"].is_null() {
                rows.sort();
                return Ok(rows);
            }
        }
    }

    /// Repeats an attempt until it succeeds. Returns its last error if the store has been healed for too long.
    pub(super) async fn retry<T, E>(&self, mut attempt: impl AsyncFnMut() -> Result<T, E>) -> Result<T, E> {
        let (deadline, mut pause) = (self.now().max(END) + RECOVERY, 50);
        loop {
            match attempt().await {
                Err(_) if self.now() < deadline => self.sleep(pause).await,
                result => return result,
            }
            pause = (pause * 2).min(400);
        }
    }

    /// The same, where never succeeding breaks a rule.
    pub(super) async fn eventually<T>(
        &self,
        rule: &str,
        table: &str,
        attempt: impl AsyncFnMut() -> Result<T, String>,
    ) -> Result<T, Violation> {
        self.retry(attempt).await.map_err(|why| Violation::new(rule, table, why))
    }
}

pub(super) fn value_of(item: &Value) -> Option<u64> {
    item["v"]["N"].as_str()?.parse().ok()
}
