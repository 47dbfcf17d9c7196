//! Backups and restores against a server that loses responses, lags or drops the index.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use growler_checker::dynamodb::restore::{BACKUP, Contents, RESTORE, Request, Source};
use growler_checker::history::EventType;
use growler_workloads::dynamodb::Client;
use growler_workloads::generator::invocation;
use growler_workloads::tables::Tracker;
use growler_workloads::workload::{Completion, Mode, Shape, Workload};
use serde_json::{Value, json};

use crate::clients::support::{DEADLINE, Probed, Reply, Seen, Server, shape};

const SOURCE: &str = "run1-restore";

/// Every table holds the same item. A backup's ARN is its name.
#[derive(Default)]
struct State {
    tables: BTreeSet<String>,
    backups: BTreeSet<String>,
    /// This operation is applied, and answered with status 500.
    unacknowledged: &'static str,
    /// This operation is rejected with this error.
    rejected: (&'static str, &'static str),
    /// How many scans of a restored index return nothing.
    index_lag: u32,
    never_finishes: bool,
    /// How many descriptions and lists of backups do not have a new one yet.
    backup_lag: u32,
}

impl State {
    fn respond(&mut self, Seen { operation, body, .. }: &Seen) -> Reply {
        let error = |name: &str| Reply::json(400, &json!({ "__type": name }));
        let text = |field: &str| body[field].as_str().unwrap_or_default().to_owned();
        let (table, details) =
            (text("TableName"), |name: &str| json!({"BackupArn": name, "BackupName": name}));
        let is_creating = self.never_finishes && table != SOURCE;
        let mut response = json!({});
        match operation.as_str() {
            name if name == self.rejected.0 => return error(self.rejected.1),
            "CreateTable" => drop(self.tables.insert(table)),
            _ if !table.is_empty() && !self.tables.contains(&table) => {
                return error("ResourceNotFoundException");
            }
            "DeleteTable" if is_creating => return error("ResourceInUseException"),
            "DeleteTable" => drop(self.tables.remove(&table)),
            "DescribeTable" => {
                response["Table"]["TableStatus"] = json!(if is_creating { "CREATING" } else { "ACTIVE" });
            }
            "Scan" if table != SOURCE && body["IndexName"].is_string() && self.index_lag > 0 => {
                self.index_lag -= 1;
                response["Items"] = json!([]);
            }
            "Scan" => response["Items"] = json!([{"pk": {"S": "k"}, "v": {"N": "1"}, "g": {"S": "g1"}}]),
            "CreateBackup" => {
                self.backups.insert(text("BackupName"));
                response["BackupDetails"] = details(&text("BackupName"));
            }
            "DescribeBackup" | "ListBackups" if self.backup_lag > 0 && !self.backups.is_empty() => {
                self.backup_lag -= 1;
                if operation == "DescribeBackup" {
                    return error("BackupNotFoundException");
                }
                response["BackupSummaries"] = json!([]);
            }
            "DescribeBackup" => response["BackupDescription"]["BackupDetails"] = details(&text("BackupArn")),
            "ListBackups" => {
                response["BackupSummaries"] = self.backups.iter().map(|name| details(name)).collect();
            }
            "DeleteBackup" => drop(self.backups.remove(&text("BackupArn"))),
            name if name.starts_with("Restore") => assert!(self.tables.insert(text("TargetTableName"))),
            _ => {}
        }
        Reply::json(if operation == self.unacknowledged { 500 } else { 200 }, &response)
    }
}

struct Bench {
    server: Server,
    state: Arc<Mutex<State>>,
    client: Client,
    workload: Box<dyn Workload>,
    notes: Vec<String>,
}

impl Bench {
    /// The run began a minute ago.
    async fn new(state: State) -> Self {
        let clock_start = Instant::now().checked_sub(Duration::from_secs(60)).unwrap();
        let table_wait = if state.never_finishes { Duration::from_millis(300) } else { DEADLINE };
        let recovery = if state.index_lag == u32::MAX { Duration::from_millis(300) } else { DEADLINE };
        let shape = Shape { recovery, clock_start, table_wait, ..shape(Mode::Strong, 4) };
        let state = Arc::new(Mutex::new(state));
        let shared = Arc::clone(&state);
        let server = Server::start(move |seen| shared.lock().unwrap().respond(seen)).await;
        let (client, mut workload) = (server.client(), growler_workloads::create("restore", &shape).unwrap());
        workload.set_up(&client).await.unwrap();
        let notes = workload
            .probe(&client, &Probed::default())
            .await
            .unwrap()
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>();
        Self { server, state, client, workload, notes }
    }

    async fn back_up(&self) -> EventType {
        self.workload.perform(&self.client, &invocation(BACKUP, json!(1))).await.kind
    }

    async fn restore(&self, source: Source) -> Completion {
        let op = invocation(RESTORE, Request::new(source, Duration::ZERO, false).to_value());
        self.workload.perform(&self.client, &op).await
    }

    /// The numbers of tables and backups on the server.
    fn left(&self) -> (usize, usize) {
        let state = self.state.lock().unwrap();
        (state.tables.len(), state.backups.len())
    }

    async fn assert_clean_tear_down(&self) {
        let tracker = Tracker::new(DEADLINE, |_| ());
        tracker.track(self.workload.tear_down(&self.client)).await.unwrap();
        assert_eq!((self.left(), tracker.remaining()), ((0, 0), vec![]));
    }
}

fn contents(is_indexed: bool) -> Value {
    let rows = vec![json!(["k", 1, "g1"])];
    Contents::new(rows.clone(), Some(if is_indexed { rows } else { vec![] })).to_value()
}

#[tokio::test]
async fn a_backup_is_restored_read_until_its_index_matches_and_deleted() {
    for (index_lag, is_indexed) in [(2, true), (u32::MAX, false)] {
        let bench = Bench::new(State { index_lag, ..State::default() }).await;
        assert_eq!(bench.back_up().await, EventType::Ok);
        assert_eq!(bench.restore(Source::Backup(1)).await.value, contents(is_indexed));
        assert_eq!(bench.left(), (1, 0));
        bench.assert_clean_tear_down().await;
    }
}

#[tokio::test]
async fn an_unacknowledged_restore_to_a_past_time_is_followed_up() {
    let now = || SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs_f64();
    let before = now();
    let bench = Bench::new(State { unacknowledged: "RestoreTableToPointInTime", ..State::default() }).await;
    assert_eq!(bench.restore(Source::Time(20_000_000_000)).await.value, contents(true));
    let seen = bench.server.seen.lock().unwrap().clone();
    let times: Vec<_> = seen.iter().filter_map(|seen| seen.body["RestoreDateTime"].as_f64()).collect();
    assert!(matches!(times[..], [time] if (before - 40.1..now() - 39.9).contains(&time)), "{times:?}");
}

#[tokio::test]
async fn an_unacknowledged_backup_is_found_and_deleted() {
    let bench = Bench::new(State { unacknowledged: "CreateBackup", ..State::default() }).await;
    assert_eq!((bench.back_up().await, bench.left()), (EventType::Info, (1, 1)));
    bench.assert_clean_tear_down().await;
}

#[tokio::test]
async fn a_new_backup_may_be_described_and_listed_late() {
    let bench = Bench::new(State { backup_lag: 2, ..State::default() }).await;
    assert_eq!(bench.back_up().await, EventType::Ok);
    assert_eq!(bench.restore(Source::Backup(1)).await.value, contents(true));

    let bench = Bench::new(State { backup_lag: 2, unacknowledged: "CreateBackup", ..State::default() }).await;
    assert_eq!(bench.back_up().await, EventType::Info);
    bench.assert_clean_tear_down().await;
}

#[tokio::test]
async fn restores_that_time_out_do_not_pile_up() {
    let bench = Bench::new(State { never_finishes: true, ..State::default() }).await;
    for _ in 0..2 {
        assert_eq!((bench.restore(Source::Time(0)).await.kind, bench.left()), (EventType::Fail, (2, 0)));
    }
    bench.state.lock().unwrap().never_finishes = false;
    bench.assert_clean_tear_down().await;
}

#[tokio::test]
async fn a_rejected_time_is_a_plain_failure() {
    let rejected = ("RestoreTableToPointInTime", "InvalidRestoreTimeException");
    let bench = Bench::new(State { rejected, ..State::default() }).await;
    let Completion { kind, error, .. } = bench.restore(Source::Time(0)).await;
    assert_eq!((kind, error), (EventType::Fail, Some(rejected.1.into())));
}

#[tokio::test]
async fn missing_transactions_are_noted() {
    let bench = Bench::new(State {
        rejected: ("TransactWriteItems", "UnknownOperationException"),
        ..State::default()
    })
    .await;
    assert!(matches!(&bench.notes[..], [note] if note.contains("TransactWriteItems")), "{:?}", bench.notes);
}
