//! Every kind of answer that the client reads, from a server that writes it oddly: what can only mean one thing is
//! taken for that and counted, and what means nothing is told with its beginning.

use crate::clients::support::fake::{Gaps, dynamodb};
use crate::clients::support::{DEADLINE, Probed, Reply, Seen, Server, client, endpoint, try_factory};
use growler_checker::history::EventType;
use growler_workloads::dynamodb::request::{
    ALL_OLD, DescribeTable, Expressions, GetItem, PutItem, Query, Request, TransactGetItems,
    TransactWriteItems,
};
use growler_workloads::dynamodb::{Answer, Caps, Outcome, Pairs, Text};
use growler_workloads::generator::invocation;
use growler_workloads::set_up::error::SetUpError;
use growler_workloads::workload::{Invocation, Mode, Workload};
use growler_workloads::{create, tables};
use serde_json::{Value, json};

type Key = Pairs<'static, Text<'static>>;

const KEY: Key = Pairs(&[("pk", Text("k1"))]);
const GET: GetItem<'static, Key> = GetItem { table_name: "t", key: KEY, consistent_read: true };
const PUT: PutItem<'static, Key> =
    PutItem { table_name: "t", item: KEY, expressions: CONDITIONLESS, return_values: Some(ALL_OLD) };
const CONDITIONLESS: Expressions<'static> = Expressions {
    condition_expression: None,
    expression_attribute_names: None,
    expression_attribute_values: None,
    return_values_on_condition_check_failure: None,
};
const QUERY: Query<'static, Key> = Query {
    table_name: "t",
    key_condition_expression: "pk = :pk",
    expression_attribute_values: KEY,
    consistent_read: true,
    limit: 10,
    index_name: None,
    scan_index_forward: None,
    exclusive_start_key: None,
};

/// What one request is answered with by a server that always answers so, and how many odd shapes that counted.
async fn ask<R: Request>(request: &R, reply: Reply) -> (Answer<R::Output>, u64) {
    let server = Server::start(move |_| reply.clone()).await;
    let factory = try_factory(vec![endpoint(&server.url(), None)], DEADLINE, None, Caps::default()).unwrap();
    let answer = factory.client(0).unwrap().send(0, request).await;
    let counts = factory.odd_shapes();
    assert!(counts.keys().all(|(operation, _)| *operation == R::OPERATION), "{counts:?}");
    (answer, counts.values().sum())
}

async fn good<R: Request>(request: &R, body: Value) -> (R::Output, u64) {
    let (answer, odd) = ask(request, Reply::json(200, &body)).await;
    let Outcome::Ok(output) = answer.outcome else { panic!("{body} is not taken") };
    (output, odd)
}

#[tokio::test]
async fn an_item_without_attributes_is_no_item() {
    for (body, odd) in [(json!({}), 0), (json!({"Item": {}}), 1), (json!({"Item": null}), 1)] {
        let (got, counted) = good(&GET, body.clone()).await;
        assert_eq!((got.item, counted), (None, odd), "{body}");
    }
    for (body, odd) in [(json!({}), 0), (json!({"Attributes": {}}), 1), (json!({"Attributes": null}), 1)] {
        let (written, counted) = good(&PUT, body.clone()).await;
        assert_eq!((written.attributes, counted), (None, odd), "{body}");
    }
}

#[tokio::test]
async fn a_number_is_a_number_as_text_and_as_json() {
    for (number, odd) in [(json!("5"), 0), (json!(5), 1), (json!("5.0"), 1)] {
        let (got, counted) = good(&GET, json!({"Item": {"pk": {"S": "k1"}, "v": {"N": number}}})).await;
        assert_eq!((got.item.unwrap().recorded("v"), counted), (json!(5), odd), "{number}");
    }
}

#[tokio::test]
async fn an_empty_page_may_be_left_out_and_a_full_one_may_not() {
    for body in [json!({"Count": 0}), json!({"Items": null, "Count": 0}), json!({"Items": [{}], "Count": 0})]
    {
        let (page, odd) = good(&QUERY, body.clone()).await;
        assert!(page.items.is_empty() && page.last_evaluated_key.is_none() && odd > 0, "{body}");
    }
    let (last, _) = good(&QUERY, json!({"Items": [{"pk": {"S": "k1"}}], "LastEvaluatedKey": {}})).await;
    assert_eq!((last.items.len(), last.last_evaluated_key), (1, None), "it would be asked for for ever");
    let (answer, _) = ask(&QUERY, Reply::json(200, &json!({"Count": 3}))).await;
    let failure = answer.outcome.failure().unwrap().clone();
    assert!(failure.error == "garbled-answer" && failure.message.contains("Items"), "{failure:?}");
}

#[tokio::test]
async fn a_transaction_s_reads_keep_their_places() {
    let request = TransactGetItems::<Value> { transact_items: &[] };
    let (read, _) =
        good(&request, json!({"Responses": [null, {"Item": {}}, {"Item": {"pk": {"S": "k"}}}]})).await;
    let there: Vec<bool> = read.responses.iter().map(|got| got.item.is_some()).collect();
    assert_eq!(there, [false, false, true]);
    let (answer, _) = ask(&request, Reply::json(200, &json!({}))).await;
    assert_eq!(
        answer.outcome.failure().unwrap().error,
        "garbled-answer",
        "nothing read is not nothing there"
    );
}

#[tokio::test]
async fn a_table_that_is_described_without_a_status_is_there() {
    let request = DescribeTable { table_name: "t" };
    for body in [json!({}), json!({"Table": {"TableStatus": ""}}), json!({"Table": {"TableName": "t"}})] {
        let (described, odd) = good(&request, body.clone()).await;
        assert!(described.table.table_status.is_none() && odd > 0, "{body}");
    }
}

#[tokio::test]
async fn a_list_of_tables_may_end_with_an_empty_name() {
    for end in [json!(""), Value::Null] {
        let server = Server::start(move |_| {
            Reply::json(200, &json!({"TableNames": ["growler-a", "b"], "LastEvaluatedTableName": end}))
        })
        .await;
        assert_eq!(tables::list(&server.client(), "growler-").await.unwrap(), ["growler-a"]);
    }
}

#[tokio::test]
async fn an_error_is_known_by_its_name_wherever_that_stands() {
    let name = "ConditionalCheckFailedException";
    let header = |value: &str| vec![("x-amzn-errortype", value.to_owned())];
    let body = |value: Value| value.to_string().into_bytes();
    for (status, headers, body) in [
        (400, Vec::new(), body(json!({"__type": name}))),
        (400, Vec::new(), body(json!({"__type": format!("com.amazonaws.dynamodb.v20120810#{name}")}))),
        (400, header(name), body(json!({"message": "no"}))),
        (400, header(&format!("{name}:http://internal.amazon.com/")), Vec::new()),
        (400, Vec::new(), body(json!({"code": name, "message": "no"}))),
        (400, Vec::new(), body(json!({"Error": {"Code": name, "Message": "no"}}))),
        (200, Vec::new(), body(json!({"__type": name, "message": "no"}))),
        (200, header(name), body(json!({}))),
    ] {
        let (answer, _) = ask(&PUT, Reply::Answer(status, headers.clone(), body.clone())).await;
        let Outcome::Fail(failure) = answer.outcome else {
            panic!("{status} {headers:?} {} is a refused write", String::from_utf8_lossy(&body))
        };
        assert_eq!(failure.error, "condition-failed");
    }
}

/// A write that was refused with status 200 must not count as done, nor one whose server does not know.
#[tokio::test]
async fn an_error_with_status_200_means_what_it_says() {
    let error = |name: &str| Reply::json(200, &json!({"__type": name, "message": "because"}));
    let request = TransactWriteItems::<Value> { transact_items: &[], client_request_token: "t" };
    let (answer, odd) = ask(&request, error("TransactionConflictException")).await;
    assert!(matches!(answer.outcome, Outcome::Fail(_)) && odd == 1, "{:?}", answer.outcome);
    let (answer, _) = ask(&request, error("InternalServerError")).await;
    assert!(matches!(answer.outcome, Outcome::Info(_)), "{:?}", answer.outcome);
    let (answer, _) = ask(&request, Reply::json(200, &json!({"message": "out of order"}))).await;
    assert!(matches!(answer.outcome, Outcome::Info(_)), "{:?}", answer.outcome);
}

#[tokio::test]
async fn a_refused_condition_shows_no_item_rather_than_one_that_cannot_be_read() {
    let refusal = |item: Value| {
        let error = json!({"__type": "x#ConditionalCheckFailedException", "Item": item});
        Reply::json(400, &error)
    };
    for (item, odd) in [(json!({}), 1), (Value::Null, 1)] {
        let (answer, counted) = ask(&PUT, refusal(item)).await;
        let failure = answer.outcome.failure().unwrap().clone();
        assert_eq!((failure.error.as_str(), failure.item, counted), ("condition-failed", None, odd));
    }
    let (answer, _) = ask(&PUT, refusal(json!("an item"))).await;
    assert_eq!(answer.outcome.failure().unwrap().error, "garbled-answer");
}

#[tokio::test]
async fn what_is_no_answer_is_told_with_the_operation_and_its_beginning() {
    let page = format!("<html>Welcome to the router{}</html>", " of nobody".repeat(100));
    let (answer, _) = ask(&GET, Reply::Answer(200, Vec::new(), page.clone().into_bytes())).await;
    let message = answer.outcome.failure().unwrap().message.clone();
    assert!(message.contains("GetItem") && message.contains("<html>Welcome to the router"), "{message}");
    assert!(message.len() < 350, "{message}");
    let (answer, _) = ask(&GET, Reply::Answer(404, Vec::new(), b"404 page not found\n".to_vec())).await;
    let failure = answer.outcome.failure().unwrap().clone();
    assert_eq!((failure.error.as_str(), failure.message.as_str()), ("http-404", "404 page not found"));
    for (body, words) in [
        (json!({"error": "GetItem not handled"}), "GetItem not handled"),
        (json!({"reason": 7}), r#"{"reason":7}"#),
    ] {
        let (answer, _) = ask(&GET, Reply::Answer(400, Vec::new(), body.to_string().into_bytes())).await;
        let failure = answer.outcome.failure().unwrap().clone();
        assert_eq!((failure.error.as_str(), failure.message.as_str()), ("http-400", words));
    }
}

#[tokio::test]
async fn who_answers_with_a_web_page_is_told_as_that() {
    let server = Server::start(|_| Reply::Answer(200, Vec::new(), b"<html>hello</html>".to_vec())).await;
    let mut register = create("register", &crate::clients::support::shape(Mode::Strong, 5)).unwrap();
    let error = register.set_up(&client(&server.url(), DEADLINE)).await.unwrap_err();
    assert!(matches!(error, SetUpError::NotUnderstood { .. }), "{error:?}");
    let message = error.to_string();
    assert!(message.contains("CreateTable") && message.contains("<html>hello</html>"), "{message}");
}

/// The false red of a server with an odd but harmless answer: each "there was nothing" is an empty map there.
#[tokio::test]
async fn a_register_on_a_server_with_empty_maps_is_recorded_as_any_other() {
    let right = dynamodb(Gaps::default());
    let odd = move |seen: &Seen| match right(seen) {
        Reply::Answer(status, headers, body) => {
            let mut body: Value = serde_json::from_slice(&body).unwrap();
            let name = match seen.operation.as_str() {
                "GetItem" => Some("Item"),
                "PutItem" | "UpdateItem" | "DeleteItem" => {
                    Some(if status == 200 { "Attributes" } else { "Item" })
                }
                _ => None,
            };
            if let Some(name) = name.filter(|name| body.get(name).is_none()) {
                body[name] = json!({});
            }
            Reply::Answer(status, headers, body.to_string().into_bytes())
        }
        other => other,
    };
    let server = Server::start(odd).await;
    let client = server.client();
    let mut workload: Box<dyn Workload> =
        create("cas-register", &crate::clients::support::shape(Mode::Strong, 5)).unwrap();
    workload.set_up(&client).await.unwrap();
    assert_eq!(workload.probe(&client, &Probed::default()).await.unwrap(), []);
    for (f, value, kind, result, observed) in [
        ("read", Value::Null, EventType::Ok, Value::Null, None),
        ("cas", json!([3, 4]), EventType::Fail, json!([3, 4]), Some(Value::Null)),
        ("write", json!(1), EventType::Ok, json!(1), Some(Value::Null)),
        ("write", json!(2), EventType::Ok, json!(2), Some(json!(1))),
        ("write", Value::Null, EventType::Ok, Value::Null, Some(json!(2))),
        ("cas", json!([null, 5]), EventType::Ok, json!([null, 5]), Some(Value::Null)),
    ] {
        let op = Invocation { key: Some("k1".into()), ..invocation(f, value) };
        let done = workload.perform(&client, &op).await;
        assert_eq!((done.kind, done.value, done.observed), (kind, result, observed), "{op:?}");
    }
}
