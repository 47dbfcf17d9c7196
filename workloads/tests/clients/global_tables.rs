//! Global tables on one URL that serves several regions: set-up, signing, caps and tear-down.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use growler_checker::history::EventType;
use growler_workloads::dynamodb::request::{Request, RequestKind};
use growler_workloads::dynamodb::{
    Caps, Client, ClientConfig, ClientFactory, ClientOptions, Credentials, Endpoint, Identity, Outcome,
};
use growler_workloads::generator::invocation;
use growler_workloads::probe::Canary;
use growler_workloads::tables::{Tables, Tracker};
use growler_workloads::workload::{Invocation, Mode, Shape, Workload};
use serde_json::{Value, json};

use crate::clients::support::{DEADLINE, Reply, Seen, Server, endpoint, shape};

const REGIONS: [&str; 3] = ["us-east-1", "us-west-2", "eu-west-1"];

#[derive(Clone, Copy, PartialEq)]
enum Quirk {
    None,
    IgnoresReplicas,
    IgnoresStrong,
    ProtectsSeed,
    /// It lists a deleted replica for some more requests, and protects the seed until then.
    DeletesSlowly,
    /// It answers a request for replicas with status 500, rejects its repetition, and omits them from some descriptions.
    ListsLate,
}

/// One table, and the regions that have it.
#[derive(Default)]
struct Table {
    regions: BTreeSet<String>,
    is_strong: bool,
    /// The requests for which a deleted replica is still listed.
    deleting: u32,
    /// The descriptions that still omit the replicas.
    stale: u32,
}

fn region(seen: &Seen) -> String {
    seen.header("authorization").unwrap().split('/').nth(2).unwrap().to_owned()
}

fn respond(table: &mut Table, seen: &Seen, quirk: Quirk) -> Reply {
    let error = |name: &str, message: &str| Reply::json(400, &json!({"__type": name, "message": message}));
    let here = region(seen);
    table.deleting = table.deleting.saturating_sub(1);
    let protected = || error("ValidationException", "it has acted as a source region in the last 24 hours");
    match seen.operation.as_str() {
        "DescribeTable" if table.deleting > 0 => {
            let replica = json!({"RegionName": REGIONS[1], "ReplicaStatus": "DELETING"});
            return Reply::json(200, &json!({"Table": {"Replicas": [replica]}}));
        }
        "DeleteTable" if table.deleting > 0 && here == REGIONS[0] => return protected(),
        "DeleteTable" if quirk == Quirk::DeletesSlowly && here != REGIONS[0] => {
            table.regions.remove(&here);
            // The replica goes between a rejection and the description that follows it.
            table.deleting = 6;
        }
        "CreateTable" => drop(table.regions.insert(here)),
        _ if !table.regions.contains(&here) => return error("ResourceNotFoundException", ""),
        "DescribeTable" if table.stale > 0 => {
            table.stale -= 1;
            return Reply::json(200, &json!({"Table": {}}));
        }
        "UpdateTable" if quirk == Quirk::ListsLate => {
            let added = seen.body["ReplicaUpdates"][0]["Create"]["RegionName"].as_str().unwrap();
            if !table.regions.insert(added.to_owned()) {
                return error("ValidationException", "the replica already exists");
            }
            table.stale = 4;
            return Reply::json(500, &json!({}));
        }
        "DescribeTable" => {
            let others = table.regions.iter().filter(|other| **other != here);
            let replicas: Vec<_> =
                others.map(|name| json!({"RegionName": name, "ReplicaStatus": "ACTIVE"})).collect();
            let mode = if table.is_strong { "STRONG" } else { "EVENTUAL" };
            return Reply::json(
                200,
                &json!({"Table": {"Replicas": replicas, "MultiRegionConsistency": mode}}),
            );
        }
        "UpdateTable" if quirk != Quirk::IgnoresReplicas => {
            table.is_strong =
                seen.body["MultiRegionConsistency"] == "STRONG" && quirk != Quirk::IgnoresStrong;
            for update in seen.body["ReplicaUpdates"].as_array().unwrap() {
                table.regions.extend(update["Create"]["RegionName"].as_str().map(str::to_owned));
                table.regions.retain(|name| update["Delete"]["RegionName"] != *name);
            }
        }
        "DeleteTable" if table.is_strong => return error("ValidationException", "it has strong replicas"),
        "DeleteTable" if quirk == Quirk::ProtectsSeed && here == REGIONS[0] => return protected(),
        "DeleteTable" => drop(table.regions.remove(&here)),
        "PutItem" => return Reply::json(200, &json!({"ConsumedCapacity": {"CapacityUnits": 1.0}})),
        _ => {}
    }
    Reply::json(200, &json!({}))
}

struct Bench {
    server: Server,
    table: Arc<Mutex<Table>>,
    clients: ClientFactory,
    client: Client,
    workload: Box<dyn Workload>,
    tracker: Tracker,
}

async fn bench(workload: &str, quirk: Quirk) -> Bench {
    let table = Arc::<Mutex<Table>>::default();
    let shared = Arc::clone(&table);
    let server = Server::start(move |seen| respond(&mut shared.lock().unwrap(), seen, quirk)).await;
    let endpoints: Vec<Endpoint> = REGIONS.map(|_| endpoint(&server.url(), None)).into();
    let credentials = Credentials::from_keys("AKIDEXAMPLE", "secret", None);
    let identity = Identity { credentials, region: "local".into(), source: "test".into() };
    let caps = Arc::new(Caps::new(None, Some(1000), None));
    let client_options =
        ClientOptions { regions: REGIONS.map(str::to_owned).into(), ..ClientOptions::default() };
    let shape = Shape { regions: client_options.regions.clone(), ..shape(Mode::Strong, 4) };
    let config = ClientConfig { endpoints, identity, timeout: DEADLINE, cacert: None, caps };
    let clients = ClientFactory::with_options(config, client_options).unwrap();
    let workload = growler_workloads::create(workload, &shape).unwrap();
    let tracker = Tracker::new(DEADLINE, |_| ());
    Bench { server, table, client: clients.client(0).unwrap(), clients, workload, tracker }
}

impl Bench {
    async fn set_up(&mut self) -> Result<(), String> {
        self.tracker.track(self.workload.set_up(&self.client)).await.map_err(|error| error.to_string())
    }

    async fn tear_down(&self) -> Result<(), String> {
        self.tracker.track(self.workload.tear_down(&self.client)).await.map_err(|error| error.to_string())
    }

    fn regions(&self) -> usize {
        self.table.lock().unwrap().regions.len()
    }
}

#[tokio::test]
async fn replicas_are_added_tracked_and_removed() {
    for (workload, updates) in [("global-table", vec![1, 1]), ("global-table-strong", vec![2])] {
        let mut bench = bench(workload, Quirk::None).await;
        bench.set_up().await.unwrap();
        assert_eq!((bench.regions(), bench.tracker.remaining().len()), (3, 3));
        let seen = bench.server.seen.lock().unwrap().clone();
        let sizes = seen.iter().filter_map(|seen| Some(seen.body["ReplicaUpdates"].as_array()?.len()));
        assert_eq!(sizes.collect::<Vec<_>>(), updates);
        bench.tear_down().await.unwrap();
        assert_eq!((bench.regions(), bench.tracker.remaining()), (0, vec![]));
    }
}

#[tokio::test]
async fn a_write_is_signed_for_its_region_and_counted_in_all() {
    let mut bench = bench("global-table", Quirk::None).await;
    bench.set_up().await.unwrap();
    let write = |node| Invocation {
        key: Some("k".into()),
        via: Some(REGIONS[2].into()),
        node: Some(node),
        ..invocation("write", json!(1))
    };
    assert_eq!(bench.workload.perform(&bench.client, &write(2)).await.kind, EventType::Ok);
    assert_eq!(bench.workload.perform(&bench.client, &write(1)).await.kind, EventType::Fail);
    assert_eq!(region(bench.server.seen.lock().unwrap().last().unwrap()), REGIONS[2]);
    assert_eq!(bench.clients.caps().spent(), [1, 3, 0]);
}

#[tokio::test]
async fn a_server_that_ignores_the_request_does_not_offer_the_workload() {
    let refusal = async |workload, quirk| {
        let mut bench = bench(workload, quirk).await;
        let error = bench.set_up().await.unwrap_err();
        assert!(error.ends_with(" (not offered)"), "{error}");
        bench.tear_down().await.unwrap();
        assert_eq!((bench.regions(), bench.tracker.remaining()), (0, vec![]));
    };
    tokio::join!(
        refusal("global-table", Quirk::IgnoresReplicas),
        refusal("global-table-strong", Quirk::IgnoresStrong)
    );
}

#[tokio::test]
async fn an_unacknowledged_replica_may_be_listed_late() {
    let mut bench = bench("global-table", Quirk::ListsLate).await;
    bench.set_up().await.unwrap();
    assert_eq!(bench.regions(), 3);
}

#[tokio::test]
async fn a_protected_seed_stays_with_an_explanation() {
    let mut bench = bench("global-table", Quirk::ProtectsSeed).await;
    bench.set_up().await.unwrap();
    let error = bench.tear_down().await.unwrap_err();
    assert!(error.contains("run `growler clean` tomorrow"), "{error}");
    assert_eq!(bench.tracker.remaining(), [("run1-global-table in us-east-1".to_owned(), true)]);
}

#[tokio::test]
async fn a_seed_is_deleted_once_its_replicas_are_gone() {
    let mut bench = bench("global-table", Quirk::DeletesSlowly).await;
    bench.set_up().await.unwrap();
    bench.tear_down().await.unwrap();
    assert_eq!((bench.regions(), bench.tracker.remaining()), (0, vec![]));
    let seen = bench.server.seen.lock().unwrap().clone();
    let attempts = seen.iter().filter(|seen| seen.operation == "DeleteTable" && region(seen) == REGIONS[0]);
    assert_eq!(attempts.count(), 4);
}

#[tokio::test]
async fn the_canary_lives_in_every_region() {
    let bench = bench("global-table", Quirk::None).await;
    let canary = Canary::new(&Tables::own("run1-"));
    canary.create_table(&bench.client).await.unwrap();
    canary.mark(&bench.client, 1, 7).await.unwrap();
    let seen = bench.server.seen.lock().unwrap().clone();
    assert_eq!(
        seen.iter().filter(|seen| seen.operation == "PutItem").map(region).collect::<BTreeSet<_>>().len(),
        3
    );
    canary.tear_down(&bench.client).await.unwrap();
    assert_eq!(bench.regions(), 0);
}

#[tokio::test]
async fn a_conflict_leaves_only_a_batch_indeterminate() {
    #[derive(serde::Serialize)]
    struct Write<const IS_BATCH: bool>(Value);

    impl<const IS_BATCH: bool> Request for Write<IS_BATCH> {
        type Output = Value;
        const OPERATION: &'static str = if IS_BATCH { "BatchWriteItem" } else { "PutItem" };
        const KIND: RequestKind = RequestKind::Write;
    }

    let name = "ReplicatedWriteConflictException";
    let server = Server::start(move |_| Reply::json(400, &json!({ "__type": name }))).await;
    let client = server.client();
    assert!(
        matches!(client.send(0, &Write::<false>(json!({}))).await.outcome, Outcome::Fail(why) if why.error == name)
    );
    assert!(
        matches!(client.send(0, &Write::<true>(json!({}))).await.outcome, Outcome::Info(why) if why.error == name)
    );
}
