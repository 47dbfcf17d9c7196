//! Two cells behind one API.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use futures_util::future::join;
use growler_store::api::Bounds;
use growler_store::bugs::{Bug, Bugs};
use growler_store::cells::cell_of_table;
use growler_store::leader::member::LeaderMember;
use growler_store::member::{Member, MemberError, Place, Plan};
use growler_store::node::{Clients, Node};
use growler_store::peer::Secret;
use growler_store::quorum::member::QuorumMember;
use growler_store::quorum::options::Options as QuorumOptions;
use growler_store::world::{Clock, Crash, SimDisk};
use serde_json::{Value, json};

use crate::clusters::cluster::client::Client;
use crate::clusters::cluster::{Simulation, clients_of, leader, quorum};

const CELLS: &[(&str, &str)] = &[("a1", "a"), ("b1", "b")];
static SECRET: LazyLock<Secret> = LazyLock::new(Secret::random);

async fn node<M: Member>(
    simulation: &Simulation,
    (name, disk): (&str, SimDisk),
    cells: &[(&str, &str)],
    (options, bugs): (M::Options, Bugs),
) -> Result<Node<M>, MemberError> {
    let cells: BTreeMap<_, _> =
        cells.iter().map(|(node, cell)| (node.to_string(), cell.to_string())).collect();
    let members = cells.keys().filter(|node| node[..1] == name[..1]).cloned().collect();
    let place = Place { cells, ..Place::default() };
    let secret = SECRET.clone();
    let plan =
        Plan { name: name.to_owned(), members, peer_listen: name.to_owned(), secret, options, bugs, place };
    let clients =
        Clients { listen: clients_of(name), bounds: Bounds { connections: 32, ..Bounds::default() } };
    Node::start(plan, clients, simulation.world(name, simulation.time.clone(), disk)).await
}

fn table_in(cell: &str) -> String {
    (0..).map(|n| format!("table{n}")).find(|name| cell_of_table(name, ["a", "b"]) == Some(cell)).unwrap()
}

/// Starts the nodes, and creates a table in each cell through `a1`.
async fn start<M: Member>(cells: &[(&str, &str)], options: M::Options, bugs: Bugs) -> (Simulation, Client) {
    let simulation = Simulation::begin();
    for (name, _) in cells {
        let node = node::<M>(&simulation, (name, SimDisk::new()), cells, (options.clone(), bugs)).await;
        tokio::spawn(node.unwrap().serve(std::future::pending()));
    }
    let client = Client::of(&simulation);
    for table in ["a", "b"].map(table_in) {
        let create = json!({"TableName": table, "BillingMode": "PAY_PER_REQUEST",
            "KeySchema": [{"AttributeName": "k", "KeyType": "HASH"}],
            "AttributeDefinitions": [{"AttributeName": "k", "AttributeType": "S"}]});
        let ready = async || {
            client.ask("a1", "CreateTable", create.clone()).await;
            client.ask("a1", "PutItem", put(&table)).await.filter(|(status, _)| *status == 200)
        };
        simulation.eventually("the table", ready).await;
    }
    (simulation, client)
}

fn put(table: &str) -> Value {
    json!({"TableName": table, "Item": {"k": {"S": table}}})
}

async fn ask(client: &Client, node: &str, operation: &str, body: Value, status: u16) -> Value {
    let (found, response) = client.ask(node, operation, body).await.expect(operation);
    assert_eq!(found, status, "{operation}: {response}");
    response
}

async fn serves_and_isolates<M: Member>(options: M::Options) {
    let (simulation, client) = start::<M>(CELLS, options, Bugs::NONE).await;
    let [a, b] = ["a", "b"].map(table_in);
    let key = |table: &str| json!({"k": {"S": table}});
    let get =
        json!({"TableName": format!("arn:aws:dynamodb:us-east-1:123456789012:table/{a}"), "Key": key(&a)});
    assert_eq!(ask(&client, "b1", "GetItem", get, 200).await["Item"], key(&a));
    let select = |table: &str| json!({"Statement": format!("SELECT * FROM \"{table}\" WHERE k = '{table}'")});
    let selects = json!({"Statements": [select(&b), select(&a), select(&b)]});
    let found = ask(&client, "a1", "BatchExecuteStatement", selects, 200).await;
    assert_eq!([0, 1, 2].map(|at| found["Responses"][at]["Item"].clone()), [key(&b), key(&a), key(&b)]);
    let (first, second) = (a.clone().min(b.clone()), a.clone().max(b.clone()));
    let page = ask(&client, "a1", "ListTables", json!({"Limit": 1}), 200).await;
    assert_eq!(page, json!({"TableNames": [first], "LastEvaluatedTableName": first}));
    let page = ask(&client, "b1", "ListTables", json!({"ExclusiveStartTableName": first}), 200).await;
    assert_eq!(page, json!({"TableNames": [second]}));
    let both = json!({"TransactItems": [{"Put": put(&a)}, {"Put": put(&b)}]});
    assert!(ask(&client, "a1", "TransactWriteItems", both, 400).await.to_string().contains("one cell"));
    let share = json!([{"PutRequest": {"Item": key("new")}}]);
    let batch = json!({"RequestItems": {&a: share, &b: share}});
    assert_eq!(ask(&client, "a1", "BatchWriteItem", batch.clone(), 200).await["UnprocessedItems"], json!({}));

    // A silent cell: more requests wait for it than the node has connections.
    simulation.net.cut("a1", "b1");
    let waiting = futures_util::future::join_all((0..40).map(|_| client.ask("a1", "PutItem", put(&b))));
    let (waited, _) = join(waiting, ask(&client, "a1", "PutItem", put(&a), 200)).await;
    assert!(waited.iter().flatten().filter(|(status, _)| *status == 503).count() >= 32);

    simulation.net.kill("b1");
    simulation.net.heal();
    simulation.time.sleep(Duration::from_secs(1)).await;
    ask(&client, "a1", "PutItem", put(&a), 200).await;
    ask(&client, "a1", "PutItem", put(&b), 503).await;
    ask(&client, "a1", "ListTables", json!({}), 503).await;
    assert_eq!(
        ask(&client, "a1", "BatchWriteItem", batch, 200).await["UnprocessedItems"],
        json!({&b: share})
    );
}

#[tokio::test]
#[ignore = "long"]
async fn losing_a_leader_cell_fails_no_request_of_another() {
    serves_and_isolates::<LeaderMember>(leader::defaults()).await;
}

#[tokio::test]
#[ignore = "long"]
async fn losing_a_quorum_cell_fails_no_request_of_another() {
    serves_and_isolates::<QuorumMember>(QuorumOptions { n: 1, w: 1, ..quorum::bare() }).await;
}

/// The counter after one increment whose response is lost between the cells.
async fn incremented(bugs: Bugs) -> Value {
    let cells = [("a1", "a"), ("b1", "b"), ("b2", "b")];
    let (simulation, client) = start::<LeaderMember>(&cells, leader::defaults(), bugs).await;
    let table = table_in("b");
    simulation.time.sleep(Duration::from_secs(3)).await;
    // Both nodes get an open connection, since a cut allows no new one.
    for _ in 0..2 {
        ask(&client, "a1", "PutItem", put(&table), 200).await;
    }
    simulation.net.cut("b1", "a1");
    simulation.net.cut("b2", "a1");
    let item = json!({"TableName": table, "Key": {"k": {"S": table}}, "ConsistentRead": true});
    let add = json!({"TableName": table, "Key": item["Key"], "UpdateExpression": "ADD n :one",
        "ExpressionAttributeValues": {":one": {"N": "1"}}});
    let heal = async {
        simulation.time.sleep(Duration::from_millis(200)).await;
        simulation.net.heal();
    };
    join(ask(&client, "a1", "UpdateItem", add, if bugs == Bugs::NONE { 500 } else { 200 }), heal).await;
    ask(&client, "b1", "GetItem", item, 200).await["Item"]["n"]["N"].clone()
}

#[tokio::test]
#[ignore = "long"]
async fn a_write_whose_response_is_lost_is_resent_only_with_the_bug() {
    assert_eq!(incremented(Bugs::NONE).await, "1");
    assert_eq!(incremented(Bugs::with(Bug::ForwarderResends)).await, "2");
}

#[tokio::test]
async fn data_does_not_open_with_other_cells() {
    let (simulation, disk) = (Simulation::begin(), SimDisk::new());
    let healthy = (leader::defaults(), Bugs::NONE);
    drop(node::<LeaderMember>(&simulation, ("a1", disk.clone()), CELLS, healthy).await.unwrap());
    let other = node::<LeaderMember>(&simulation, ("a1", disk.restart(Crash::Clean)), &CELLS[..1], healthy);
    let error = other.await.err().unwrap().to_string();
    assert!(error.contains("it has cell a of a, b, but the options specify cell a of a"), "{error}");
}

/// Stored tables depend on these values.
#[test]
#[ignore = "long"]
fn the_cell_of_a_table_is_stable() {
    let cells =
        ["items", "orders", "users", "carts"].map(|table| cell_of_table(table, ["c1", "c2", "c3"]).unwrap());
    assert_eq!(cells, ["c1", "c2", "c3", "c2"]);
}
