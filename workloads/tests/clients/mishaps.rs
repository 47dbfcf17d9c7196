//! Requests that go wrong on their way: what the server gets, what the client is told, and that neither makes the history lie.

use std::time::Duration;

use crate::clients::support::{DEADLINE, Reply, Seen, Server, endpoint, factory};
use growler_workloads::dynamodb::mishaps::{Mishap, Rule};
use growler_workloads::dynamodb::request::{Expressions, GetItem, PutItem, TransactWriteItems};
use growler_workloads::dynamodb::{Client, ClientFactory, Outcome, Pairs, Text};
use serde_json::json;

/// What came of a write, a read and a transaction, as the history has it, and what the server got of each.
async fn each(
    mishap: Mishap,
    answer: impl Fn(&Seen) -> Reply + Send + Sync + 'static,
) -> ([String; 3], [usize; 3]) {
    let server = Server::start(answer).await;
    let factory = factory(vec![endpoint(&server.url(), None)], DEADLINE, None);
    let delay = Duration::from_millis(10);
    factory.mishaps().set(vec![Rule { nodes: vec![0], mishaps: vec![mishap], every: 1, delay }]);
    let client = factory.client(0).unwrap();
    let told = ask_all(&client).await;
    factory.mishaps().have_arrived().await;
    let seen = server.seen.lock().unwrap();
    let got = ["PutItem", "GetItem", "TransactWriteItems"]
        .map(|operation| seen.iter().filter(|request| request.operation == operation).count());
    assert!(factory.mishaps().met(mishap) >= 2);
    (told, got)
}

async fn ask_all(client: &Client) -> [String; 3] {
    let key = Pairs(&[("pk", Text("k"))]);
    let put =
        PutItem { table_name: "t", item: key, expressions: Expressions::default(), return_values: None };
    let get = GetItem { table_name: "t", key, consistent_read: true };
    let transaction = TransactWriteItems { transact_items: &[json!({})], client_request_token: "once" };
    [
        said(client.send(0, &put).await.outcome),
        said(client.send(0, &get).await.outcome),
        said(client.send(0, &transaction).await.outcome),
    ]
}

fn said<T>(outcome: Outcome<T>) -> String {
    match outcome {
        Outcome::Ok(_) => "ok".to_owned(),
        Outcome::Fail(failure) => format!("fail {}", failure.recorded()),
        Outcome::Info(failure) => format!("info {}", failure.recorded()),
    }
}

fn fine(_: &Seen) -> Reply {
    Reply::json(200, &json!({}))
}

#[tokio::test]
async fn an_answer_that_is_lost_leaves_the_client_in_the_dark() {
    let (told, got) = each(Mishap::AnswerLost, fine).await;
    assert!(told[0].starts_with(r#"info ["connection-lost""#) && told[2].starts_with("info"), "{told:?}");
    assert!(told[1].starts_with("fail"), "a read did nothing: {told:?}");
    assert_eq!(got, [1, 1, 1]);
}

#[tokio::test]
async fn a_write_arrives_after_its_client_has_given_up() {
    let (told, got) = each(Mishap::Late, fine).await;
    assert!(told[0].starts_with("info") && told[1] == "ok" && told[2].starts_with("info"), "{told:?}");
    assert_eq!(got, [1, 1, 1]);
}

#[tokio::test]
async fn only_what_may_arrive_twice_does_and_a_refusal_is_not_the_last_word() {
    let (told, got) = each(Mishap::Twice, fine).await;
    assert_eq!((told, got), (["ok"; 3].map(str::to_owned), [1, 2, 2]));
    let cancelled = |seen: &Seen| match &*seen.operation {
        "TransactWriteItems" => Reply::json(400, &json!({ "__type": "TransactionCanceledException" })),
        _ => fine(seen),
    };
    let (told, _) = each(Mishap::Twice, cancelled).await;
    assert!(told[2].starts_with("info"), "its copy may take place: {told:?}");
}

#[tokio::test]
async fn what_growler_answers_itself_never_reaches_the_server() {
    let (told, got) = each(Mishap::Error, fine).await;
    assert!(told[0].starts_with(r#"info ["http-500""#), "{told:?}");
    assert_eq!(got, [0, 0, 0]);
    let (told, got) = each(Mishap::Throttled, fine).await;
    assert!(told[0].starts_with(r#"fail ["ThrottlingException""#), "{told:?}");
    assert_eq!(got, [0, 0, 0]);
}

#[tokio::test]
async fn other_nodes_and_other_requests_are_left_alone() {
    let server = Server::start(fine).await;
    let factory: ClientFactory = factory(vec![endpoint(&server.url(), None)], DEADLINE, None);
    let rule =
        |node, every| Rule { nodes: vec![node], mishaps: vec![Mishap::Error], every, delay: Duration::ZERO };
    let client = factory.client(0).unwrap();
    factory.mishaps().set(vec![rule(1, 1)]);
    assert_eq!(ask_all(&client).await, ["ok"; 3]);
    factory.mishaps().set(vec![rule(0, 3)]);
    let told = [ask_all(&client).await, ask_all(&client).await].concat();
    assert_eq!(told.iter().filter(|told| *told == "ok").count(), 4, "{told:?}");
    factory.mishaps().set(Vec::new());
    assert_eq!(ask_all(&client).await, ["ok"; 3]);
}

#[tokio::test]
async fn several_mishaps_take_turns_and_what_cannot_happen_is_passed_over() {
    let server = Server::start(fine).await;
    let factory = factory(vec![endpoint(&server.url(), None)], DEADLINE, None);
    let mishaps = vec![Mishap::Twice, Mishap::Error];
    factory.mishaps().set(vec![Rule { nodes: vec![0], mishaps, every: 1, delay: Duration::ZERO }]);
    let client = factory.client(0).unwrap();
    let told = [ask_all(&client).await, ask_all(&client).await].concat();
    let failed: Vec<_> = told.iter().map(|told| told != "ok").collect();
    assert_eq!(failed, [true, true, false, true, false, true], "a plain write never arrives twice: {told:?}");
}
