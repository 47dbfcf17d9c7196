//! What the register workloads find out before their load: recorded like all operations, right or wrong.

use crate::clients::support::fake::{Gaps, dynamodb};
use crate::clients::support::{Probed, Reply, Seen, Server};
use growler_checker::history::EventType;
use growler_workloads::create;
use growler_workloads::generator::invocation;
use growler_workloads::set_up::error::SetUpError;
use growler_workloads::workload::{Completion, Invocation, Mode, Workload};
use serde_json::{Value, json};

/// The workload after its probes on a server with this script, what was recorded, and what came of it.
async fn probe(
    name: &str,
    script: impl Fn(&Seen) -> Reply + Send + Sync + 'static,
) -> (Server, Box<dyn Workload>, Probed, Result<Vec<String>, SetUpError>) {
    let server = Server::start(script).await;
    let mut workload = create(name, &crate::clients::support::shape(Mode::Strong, 5)).unwrap();
    workload.set_up(&server.client()).await.unwrap();
    let probed = Probed::default();
    let found = workload
        .probe(&server.client(), &probed)
        .await
        .map(|notes| notes.iter().map(ToString::to_string).collect());
    (server, workload, probed, found)
}

/// How a write ends after the probes.
async fn write(server: &Server, workload: &dyn Workload, value: Value) -> Completion {
    let op = Invocation { key: Some("k1".into()), ..invocation("write", value) };
    workload.perform(&server.client(), &op).await
}

/// A good server that answers this operation's requests otherwise where `change` says how.
fn but(change: impl Fn(&Seen, Value) -> Reply + Send + Sync) -> impl Fn(&Seen) -> Reply + Send + Sync {
    let right = dynamodb(Gaps::default());
    move |seen| match right(seen) {
        Reply::Answer(200, _, body) => change(seen, serde_json::from_slice(&body).unwrap()),
        other => other,
    }
}

#[tokio::test]
async fn every_probe_is_recorded_on_keys_of_its_own() {
    for (name, functions) in
        [("register", &["read", "write"][..]), ("cas-register", &["cas", "read", "write"])]
    {
        let (_server, _, probed, found) = probe(name, dynamodb(Gaps::default())).await;
        assert_eq!(found.unwrap(), Vec::<String>::new(), "everything is offered");
        let (invoked, ended) = (probed.invoked.lock().unwrap(), probed.ended.lock().unwrap());
        assert_eq!(invoked.len(), ended.len());
        assert!(invoked.iter().all(|op| op.key.as_ref().unwrap().to_string().starts_with("probe-")));
        let mut seen: Vec<_> = invoked.iter().map(|op| op.f.clone()).collect();
        seen.sort_unstable();
        seen.dedup();
        assert_eq!(seen, functions);
        let outcomes =
            [EventType::Ok, EventType::Fail].map(|kind| ended.iter().any(|done| done.kind == kind));
        assert_eq!(outcomes, [true, name == "cas-register"]);
    }
}

#[tokio::test]
async fn a_wrong_old_image_is_recorded_and_asked_for_on() {
    let new_item = |seen: &Seen, mut body: Value| {
        if seen.operation == "PutItem" && seen.body["ReturnValues"] == "ALL_OLD" {
            body["Attributes"] = seen.body["Item"].clone();
        }
        Reply::json(200, &body)
    };
    let (server, workload, probed, found) = probe("register", but(new_item)).await;
    assert_eq!(found.unwrap(), Vec::<String>::new());
    let wrong = |done: &Completion| done.observed.as_ref() == Some(&done.value) && done.value.is_i64();
    assert!(probed.ended.lock().unwrap().iter().any(wrong), "the probe itself shows it");
    assert!(wrong(&write(&server, &*workload, json!(7)).await), "and so does the load");
}

#[tokio::test]
async fn what_is_refused_is_told_with_the_condition_and_the_server_s_words() {
    let lacks = |seen: &Seen, body: Value| {
        let conditional = seen.body["ConditionExpression"].is_string();
        if seen.operation == "UpdateItem" && conditional {
            return Reply::json(
                400,
                &json!({"__type": "x#ValidationException", "message": "no expressions"}),
            );
        }
        Reply::json(200, &body)
    };
    let (_server, _, probed, found) = probe("cas-register", but(lacks)).await;
    let error = found.unwrap_err();
    assert!(matches!(error, SetUpError::Unsupported { .. }), "{error:?}");
    let said = error.to_string();
    for part in ["UpdateItem on the condition that the value is", "ValidationException: no expressions"] {
        assert!(said.contains(part), "{part}: {said}");
    }
    let refused = |done: &Completion| done.error == Some(json!(["ValidationException", "no expressions"]));
    assert!(probed.ended.lock().unwrap().iter().any(refused), "it is in the history too");
}

/// "There is no item" is an outcome of a condition, and no reason to refuse it.
#[tokio::test]
async fn a_server_that_refuses_to_delete_what_is_not_there_is_told_as_that() {
    let right = dynamodb(Gaps::default());
    let strict = move |seen: &Seen| match right(seen) {
        Reply::Answer(200, _, body) if seen.operation == "DeleteItem" && body == b"{}" => {
            let said = "item not found";
            Reply::json(400, &json!({"__type": "x#ItemNotFoundException", "message": said}))
        }
        other => other,
    };
    let (.., found) = probe("register", strict).await;
    let said = found.unwrap_err().to_string();
    assert!(said.contains("it rejects DeleteItem, where there is no item"), "{said}");
    assert!(said.contains("ItemNotFoundException: item not found"), "{said}");
}

#[tokio::test]
async fn a_batch_that_does_not_get_to_its_item_is_offered_all_the_same() {
    let right = dynamodb(Gaps::default());
    let busy = move |seen: &Seen| match seen.operation.as_str() {
        "BatchWriteItem" => Reply::json(200, &json!({"UnprocessedItems": seen.body["RequestItems"]})),
        "BatchGetItem" => {
            Reply::json(200, &json!({"Responses": {}, "UnprocessedKeys": seen.body["RequestItems"]}))
        }
        _ => right(seen),
    };
    let (.., found) = probe("batch", busy).await;
    assert_eq!(found.unwrap(), Vec::<String>::new());
}

#[tokio::test]
async fn a_counter_whose_updates_create_no_item_records_that_and_creates_its_items_by_put() {
    for error in [None, Some("ConditionalCheckFailedException"), Some("ResourceNotFoundException")] {
        let existing = std::sync::Mutex::new(std::collections::BTreeSet::new());
        let script = move |Seen { operation, body, .. }: &Seen| {
            let mut existing = existing.lock().unwrap();
            let key = body.get("Key").unwrap_or(&body["Item"])["pk"].clone();
            let (exists, item) = (existing.contains(&key.to_string()), json!({"pk": key, "n": {"N": "0"}}));
            existing.extend((operation == "PutItem").then(|| key.to_string()));
            match (operation.as_str(), exists, error) {
                ("UpdateItem", true, _) => Reply::json(200, &json!({"Attributes": item})),
                ("UpdateItem", false, Some(name)) => {
                    Reply::json(400, &json!({"__type": format!("x#{name}")}))
                }
                ("GetItem", true, _) => Reply::json(200, &json!({"Item": item})),
                _ => Reply::json(200, &json!({})),
            }
        };
        let (server, workload, probed, found) = probe("counter", script).await;
        found.unwrap();
        let errors: Vec<_> = probed.ended.lock().unwrap().iter().map(|done| done.error.clone()).collect();
        assert_eq!(errors, [Some(json!("not-created"))], "{error:?}");
        let add = Invocation { key: Some("c0".into()), ..invocation("add", json!(1)) };
        let done = workload.perform(&server.client(), &add).await;
        assert_eq!((done.kind, done.observed), (EventType::Ok, Some(json!(0))), "{error:?}");
    }
}
