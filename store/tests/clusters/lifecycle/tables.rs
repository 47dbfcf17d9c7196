//! The owners of tables. Each takes one step at a time on its current table, through random nodes, and notes what the store
//! has promised.

use futures_util::future::join_all;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, IteratorRandom};
use serde_json::{Value, json};

use super::history::{Ms, NEVER, Outcome, Restore, Source, Table, Violation};
use super::oracle::Oracle;
use super::run::{END, Response, Run};
use super::scenario::{Deck, Mode};

pub(super) const INDEX: &str = "by-v";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// Leaves the table to the clients, and creates another.
    CreateTable,
    CreateUnlessExists,
    /// Deletes the table, and creates one with another name.
    DeleteTable,
    /// Deletes the table, and creates one with the same name.
    ReuseName,
    Scan,
    CreateIndex,
    DeleteIndex,
    CreateBackup,
    DeleteBackup,
    EnableRecovery,
    DisableRecovery,
    RestoreBackup,
    RestoreToTime,
    RestoreToAdvertisedTime,
    RestoreLatest,
    CreateReplica,
    DeleteReplica,
}

/// Each step's weight in leader mode, with regions, and in quorum mode.
const STEPS: [(Step, [usize; 3]); 17] = [
    (Step::CreateTable, [0, 0, 2]),
    (Step::CreateUnlessExists, [1, 1, 4]),
    (Step::DeleteTable, [1, 1, 1]),
    (Step::ReuseName, [1, 1, 1]),
    (Step::Scan, [1, 1, 2]),
    (Step::CreateIndex, [1, 1, 0]),
    (Step::DeleteIndex, [1, 1, 0]),
    (Step::CreateBackup, [3, 2, 0]),
    (Step::DeleteBackup, [1, 0, 0]),
    (Step::EnableRecovery, [2, 1, 0]),
    (Step::DisableRecovery, [1, 0, 0]),
    (Step::RestoreBackup, [1, 1, 0]),
    (Step::RestoreToTime, [3, 1, 0]),
    (Step::RestoreToAdvertisedTime, [1, 0, 0]),
    (Step::RestoreLatest, [1, 1, 0]),
    (Step::CreateReplica, [0, 6, 0]),
    (Step::DeleteReplica, [0, 3, 0]),
];

pub(super) fn kinds() -> Vec<String> {
    STEPS.iter().map(|(step, _)| format!("{step:?}")).collect()
}

/// Fails if the store never completes a creation or a deletion.
pub(super) async fn own(run: &Run, number: usize) -> Result<(), Violation> {
    let column = match run.scenario.mode {
        Mode::Leader => 0,
        Mode::Regions => 1,
        Mode::Quorum { .. } => 2,
    };
    let mut deck = Deck::new(STEPS.map(|(step, weights)| (step, weights[column])));
    let mut owner = Owner { run, rng: run.scenario.rng(&format!("owner {number}")), table: 0 };
    owner.create(None).await?;
    loop {
        // As in a script, many steps follow each other at once.
        if owner.rng.random_ratio(3, 5) {
            run.sleep(owner.rng.random_range(0..600)).await;
        }
        if run.now() >= END {
            // So that the final reads have replicas to compare.
            owner.set_replica(true).await;
            return Ok(());
        }
        let step = deck.draw(&mut owner.rng);
        // One table lives long enough to have a history.
        let is_early = number == 0 && run.now() < END * 4 / 5;
        if is_early && [Step::DeleteTable, Step::ReuseName, Step::DisableRecovery].contains(&step) {
            continue;
        }
        if owner.take(step).await? {
            run.count(step);
        }
    }
}

struct Owner<'a> {
    run: &'a Run,
    rng: ChaCha8Rng,
    table: usize,
}

impl Owner<'_> {
    /// Returns whether the step succeeded.
    async fn take(&mut self, step: Step) -> Result<bool, Violation> {
        let (run, name) = (self.run, self.run.table(self.table).name);
        Ok(match step {
            Step::CreateTable | Step::DeleteTable | Step::ReuseName => {
                if step != Step::CreateTable {
                    self.delete().await?;
                }
                self.create((step == Step::ReuseName).then_some(name)).await?;
                true
            }
            Step::CreateUnlessExists => self.create_unless_exists().await?,
            Step::Scan => self.scan().await,
            Step::CreateIndex | Step::DeleteIndex => self.set_index(step == Step::CreateIndex).await,
            Step::CreateBackup => self.create_backup().await,
            Step::DeleteBackup => self.delete_backup().await,
            Step::EnableRecovery | Step::DisableRecovery => {
                self.set_recovery(step == Step::EnableRecovery).await
            }
            Step::RestoreBackup => is_restored(run, self.some_backup()).await,
            Step::RestoreToTime => {
                let time = self.rng.random_range(run.table(self.table).requested..=run.now());
                is_restored(run, at_time(run, self.table, time)).await
            }
            Step::RestoreToAdvertisedTime => self.restore_to_advertised_time().await,
            Step::RestoreLatest => restore(run, latest(run, self.table)).await.is_ok(),
            Step::CreateReplica | Step::DeleteReplica => self.set_replica(step == Step::CreateReplica).await,
        })
    }

    async fn send(&self, operation: &str, body: Value) -> Response {
        self.send_in(self.run.table(self.table).home, operation, body).await
    }

    async fn send_in(&self, region: char, operation: &str, mut body: Value) -> Response {
        let name = self.run.table(self.table).name;
        body["TableName"] = json!(name);
        self.run.control(&name, &self.run.node_in(region), operation, body).await
    }

    async fn create(&mut self, name: Option<String>) -> Result<(), Violation> {
        let (run, has_index) = (self.run, !self.run.scenario.is_quorum() && self.rng.random());
        self.table = run.history.borrow().tables.len();
        let name = name.unwrap_or_else(|| format!("table{}", self.table));
        let home = *run.scenario.regions.choose(&mut self.rng).unwrap();
        let table = Table {
            name: name.clone(),
            home,
            requested: run.now(),
            has_index: Some(has_index),
            ..Table::default()
        };
        run.history.borrow_mut().tables.push(table);
        let mut is_created = false;
        let attempt = async || {
            if !is_created {
                is_created = self.send("CreateTable", definition(has_index)).await.is_ok();
            }
            let id = run.active(&run.node_in(home), &name).await?["TableId"].as_str().map(str::to_owned);
            let is_old = run.history.borrow().tables.iter().any(|old| old.name == name && old.id == id);
            if is_old { Err(String::from("the deleted table is still described")) } else { Ok(id) }
        };
        let id = run.eventually("creation-stuck", &name, attempt).await?;
        run.note(self.table, |table| table.id = id);
        if !run.scenario.is_quorum() && (self.table == 0 || self.rng.random_ratio(2, 3)) {
            self.set_recovery(true).await;
        }
        Ok(())
    }

    /// As the instances of an application do when they start, each through its own node.
    async fn create_unless_exists(&self) -> Result<bool, Violation> {
        let (run, table, mut request) = (self.run, self.run.table(self.table), definition(false));
        request["TableName"] = json!(table.name);
        let nodes = run.testbed.borrow().serving(table.home);
        let create = |node| run.control(&table.name, node, "CreateTable", request.clone());
        let responses = join_all(nodes.iter().map(String::as_str).map(create)).await;
        if responses.iter().any(Response::is_ok) && !run.scenario.is_quorum() {
            return Err(Violation::new("created-twice", &table.name, String::from("the table existed")));
        }
        Ok(responses.iter().any(|response| response.is("ResourceInUse")))
    }

    /// Deletes the table in all regions.
    async fn delete(&mut self) -> Result<(), Violation> {
        let (run, table) = (self.run, self.run.table(self.table));
        run.note(self.table, |table| table.deletion = Some(run.now()));
        // The home goes first, since it may still create a replica that was requested.
        for region in [table.home].into_iter().chain(table.has_replica.keys().copied()) {
            let mut is_accepted = false;
            let attempt = async || {
                is_accepted = is_accepted || self.send_in(region, "DeleteTable", json!({})).await.is_ok();
                match run.scenario.is_quorum() {
                    true if is_accepted => Ok(()),
                    true => self.is_absent_at(run.nodes()).await,
                    false => self.is_absent_at(vec![run.node_in(region)]).await,
                }
            };
            run.eventually("deletion-stuck", &table.name, attempt).await?;
        }
        run.note(self.table, |table| table.is_gone = true);
        if table.recoverable_since.is_some() && self.rng.random() {
            restore(run, latest(run, self.table)).await;
        }
        Ok(())
    }

    async fn is_absent_at(&self, nodes: Vec<String>) -> Result<(), String> {
        for node in nodes {
            if let Some(found) = self.run.describe(&node, &self.run.table(self.table).name).await? {
                return Err(format!("{node} still has it: {found}"));
            }
        }
        Ok(())
    }

    async fn scan(&mut self) -> bool {
        let (run, table) = (self.run, self.run.table(self.table));
        let region = *table.has_replica.keys().chain([&table.home]).choose(&mut self.rng).unwrap();
        let (node, start) = (run.node_in(region), run.now());
        if run.scenario.is_quorum() && !table.known_at.contains(&node) {
            return false;
        }
        let Ok(rows) = run.scan(&node, &table.name, None).await else { return false };
        let oracle = Oracle::new(&run.history.borrow(), self.table, run.scenario);
        oracle.check_scan(&node, (start, run.now()), &rows).unwrap_or_else(|violation| run.report(violation));
        true
    }

    async fn set_index(&self, exists: bool) -> bool {
        let update =
            if exists { json!({"Create": index()}) } else { json!({"Delete": {"IndexName": INDEX}}) };
        let mut request = json!({"GlobalSecondaryIndexUpdates": [update]});
        if exists {
            request["AttributeDefinitions"] = definition(true)["AttributeDefinitions"].take();
        }
        let outcome = self.send("UpdateTable", request).await.outcome;
        self.run.note(self.table, |table| table.has_index = after(outcome, table.has_index, exists));
        outcome == Outcome::Ok
    }

    async fn create_backup(&self) -> bool {
        let start = self.run.now();
        let Ok(created) = self.send("CreateBackup", json!({"BackupName": "backup"})).await.result() else {
            return false;
        };
        let request = json!({"BackupArn": created["BackupDetails"]["BackupArn"]});
        let backup = Source { table: self.table, request, window: (start, self.run.now()) };
        self.run.history.borrow_mut().backups.push(backup);
        true
    }

    /// A backup of any owner's table, which may have been deleted.
    fn some_backup(&mut self) -> Option<Source> {
        self.run.history.borrow().backups.choose(&mut self.rng).cloned()
    }

    async fn delete_backup(&mut self) -> bool {
        let Some(backup) = self.some_backup() else { return false };
        let (run, table) = (self.run, self.run.table(backup.table));
        run.history.borrow_mut().backups.retain(|other| other.request != backup.request);
        let node = run.node_in(table.home);
        let response = run.control(&table.name, &node, "DeleteBackup", backup.request.clone()).await;
        if response.outcome == Outcome::Fail {
            run.history.borrow_mut().backups.push(backup);
        }
        response.is_ok()
    }

    async fn set_recovery(&self, is_enabled: bool) -> bool {
        let request = json!({"PointInTimeRecoverySpecification": {"PointInTimeRecoveryEnabled": is_enabled}});
        let outcome = self.send("UpdateContinuousBackups", request).await.outcome;
        self.run.note(self.table, |table| match (is_enabled, outcome) {
            (true, Outcome::Ok) => table.recoverable_since = table.recoverable_since.or(Some(self.run.now())),
            (false, Outcome::Ok | Outcome::Unknown) => table.recoverable_since = None,
            _ => {}
        });
        outcome == Outcome::Ok
    }

    async fn restore_to_advertised_time(&mut self) -> bool {
        let described = self.send("DescribeContinuousBackups", json!({})).await.body;
        let bound = ["EarliestRestorableDateTime", "LatestRestorableDateTime"].choose(&mut self.rng).unwrap();
        let time = &described["ContinuousBackupsDescription"]["PointInTimeRecoveryDescription"][bound];
        is_restored(self.run, self.run.time_of(time).and_then(|time| at_time(self.run, self.table, time)))
            .await
    }

    async fn set_replica(&mut self, exists: bool) -> bool {
        let (run, table) = (self.run, self.run.table(self.table));
        let known = |region: &char| table.has_replica.get(region).copied().unwrap_or(Some(false));
        let others = run
            .scenario
            .regions
            .iter()
            .filter(|region| **region != table.home && known(region) != Some(exists));
        let Some(&region) = others.choose(&mut self.rng) else { return false };
        let start = run.now();
        run.note(self.table, |table| table.has_replica.extend([(region, None)]));
        let outcome = if !exists && self.rng.random() {
            self.send_in(region, "DeleteTable", json!({})).await.outcome
        } else {
            let action = if exists { "Create" } else { "Delete" };
            self.send("UpdateTable", json!({"ReplicaUpdates": [{action: {"RegionName": region}}]}))
                .await
                .outcome
        };
        run.note(self.table, |table| {
            table.has_replica.insert(region, after(outcome, known(&region), exists));
            table.replica_requests.extend((exists && outcome == Outcome::Ok).then_some((
                region,
                start,
                run.now(),
            )));
        });
        outcome == Outcome::Ok
    }
}

/// What is known of a setting after a request to change it.
fn after(outcome: Outcome, before: Option<bool>, requested: bool) -> Option<bool> {
    match outcome {
        Outcome::Ok => Some(requested),
        Outcome::Fail => before,
        Outcome::Unknown => before.filter(|before| *before == requested),
    }
}

fn index() -> Value {
    json!({"IndexName": INDEX, "KeySchema": [{"AttributeName": "v", "KeyType": "HASH"}],
        "Projection": {"ProjectionType": "ALL"}})
}

pub(super) fn definition(has_index: bool) -> Value {
    let attribute = |name, kind| json!({"AttributeName": name, "AttributeType": kind});
    let mut table = json!({"BillingMode": "PAY_PER_REQUEST", "AttributeDefinitions": [attribute("k", "S")],
        "KeySchema": [{"AttributeName": "k", "KeyType": "HASH"}]});
    if has_index {
        table["AttributeDefinitions"] = json!([attribute("k", "S"), attribute("v", "N")]);
        table["GlobalSecondaryIndexes"] = json!([index()]);
    }
    table
}

/// None if the store's clocks may take the time for one of another table with this name.
pub(super) fn at_time(run: &Run, table: usize, time: Ms) -> Option<Source> {
    let (history, error) = (run.history.borrow(), run.scenario.clock_error);
    let Table { name, requested, .. } = &history.tables[table];
    let is_reused = history.tables[..table].iter().any(|earlier| earlier.name == *name);
    let is_ambiguous = (is_reused && time <= requested + error)
        || history.successor(table).is_some_and(|later| later.requested <= time + error);
    let request = json!({"SourceTableName": name, "RestoreDateTime": run.timestamp(time)});
    (!is_ambiguous).then_some(Source { table, request, window: (time, time) })
}

/// The table as it is now; if it is gone, with all its writes.
pub(super) fn latest(run: &Run, table: usize) -> Source {
    let Table { name, is_gone, .. } = run.table(table);
    let request = json!({"SourceTableName": name, "UseLatestRestorableTime": true});
    Source { table, request, window: (if is_gone { NEVER } else { run.now() }, NEVER) }
}

async fn is_restored(run: &Run, source: Option<Source>) -> bool {
    let Some(source) = source else { return false };
    restore(run, source).await.is_ok()
}

/// Requests a restore into a new table, which is checked after the faults.
pub(super) async fn restore(run: &Run, mut source: Source) -> Response {
    let (table, target) = (run.table(source.table), run.new_name("restored"));
    let mut request = source.request.clone();
    request["TargetTableName"] = json!(target);
    let operation =
        if request["BackupArn"].is_null() { "RestoreTableToPointInTime" } else { "RestoreTableFromBackup" };

    let response = run.control(&table.name, &run.node_in(table.home), operation, request).await;
    if source.window.0 != NEVER && source.window.1 == NEVER {
        source.window.1 = run.now();
    }
    if response.outcome != Outcome::Fail {
        run.history.borrow_mut().restores.push(Restore { source, target, is_acknowledged: response.is_ok() });
    }
    response
}
