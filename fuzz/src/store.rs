//! Random bytes for what the bundled store reads from clients and from other nodes.

use std::sync::{Arc, LazyLock};

use growler_store::api::{MemoryBackend, Service};
use growler_store::expression::{Placeholders, parse_condition, parse_projection, parse_update};
use growler_store::item::json::{RawItem, check_item};
use growler_store::item::{AttributeValue, Item};
use growler_store::partiql::parse_statement;
use growler_store::world::HostClock;
use growler_store::{leader, quorum};
use http::Request;
use http_body_util::Full;
use tokio::runtime::Runtime;

pub(crate) const EXPRESSIONS: &[&str] = &[
    "a = :n AND (NOT b.c[1] <> :s OR size(#x) BETWEEN :n AND :n) AND attribute_type(a, :s)",
    "SET a = if_not_exists(b, :n) + :n, #x.y = list_append(:l, :l) REMOVE c[0] ADD d :n DELETE e :set",
    "a, #x.y[2].z, b",
];
pub(crate) const STATEMENTS: &[&str] = &[
    r#"SELECT a, b[1].c FROM "t"."i" WHERE k = 'x' AND (s > ? OR NOT b IN [1, 2]) ORDER BY s DESC"#,
    r#"UPDATE t SET a = a + 1, b = list_append(b, [<<'x'>>, {'y': null}]) REMOVE c WHERE k = ? RETURNING ALL NEW *"#,
    r#"INSERT INTO "t" VALUE {'k': 'x', 'v': [1.5e3, true, {'a': <<1, 2>>}]}"#,
    r#"EXISTS(SELECT * FROM t WHERE k = 'x' AND begins_with(a, 'b'))"#,
];
pub(crate) const REQUESTS: &[&str] = &[
    r#"PutItem {"TableName":"tab","Item":{"k":{"S":"a"},"n":{"N":"1.5"},"l":{"L":[{"M":{"x":{"NULL":true}}}]}},"ReturnValues":"ALL_OLD"}"#,
    r#"UpdateItem {"TableName":"tab","Key":{"k":{"S":"a"}},"UpdateExpression":"ADD n :n","ExpressionAttributeValues":{":n":{"N":"2"}}}"#,
    r#"Query {"TableName":"tab","KeyConditionExpression":"k = :k","ExpressionAttributeValues":{":k":{"S":"a"}},"Limit":1}"#,
    r#"TransactWriteItems {"TransactItems":[{"ConditionCheck":{"TableName":"tab","Key":{"k":{"S":"a"}},"ConditionExpression":"attribute_exists(k)"}},{"Delete":{"TableName":"tab","Key":{"k":{"S":"b"}}}}],"ClientRequestToken":"t"}"#,
    r#"BatchWriteItem {"RequestItems":{"tab":[{"PutRequest":{"Item":{"k":{"S":"c"}}}},{"DeleteRequest":{"Key":{"k":{"S":"a"}}}}]}}"#,
    r#"ExecuteTransaction {"TransactStatements":[{"Statement":"SELECT * FROM tab WHERE k = ?","Parameters":[{"S":"a"}]}]}"#,
    r#"CreateTable {"TableName":"new","KeySchema":[{"AttributeName":"k","KeyType":"HASH"}],"AttributeDefinitions":[{"AttributeName":"k","AttributeType":"S"}],"BillingMode":"PAY_PER_REQUEST"}"#,
];
/// Bodies between nodes are binary: these stand for nothing, and what is made of them at random is read.
pub(crate) const PEERS: &[&str] = &[
    "\u{6}\u{1}\u{7f}\u{0}\u{0}\u{2}k\u{0}",
    "\u{0}\u{1}\u{1}\u{0}\u{0}\u{0}",
    "\u{4}\u{1}\u{1}\u{1}\u{3}abc",
];

/// An expression of any sort, applied to an item if it is one.
pub fn expression(bytes: &[u8]) {
    let Some((&sort, text)) = bytes.split_first() else { return };
    let Ok(text) = str::from_utf8(text) else { return };
    let item = Item::from([("a".to_owned(), AttributeValue::S("b".to_owned()))]);
    let Some(mut placeholders) = placeholders() else { return };
    match sort % 3 {
        0 => {
            drop(parse_condition("ConditionExpression", text, &mut placeholders).map(|one| one.holds(&item)))
        }
        1 => drop(parse_update(text, &mut placeholders).map(|update| update.apply(&item))),
        _ => drop(parse_projection(text, &mut placeholders).map(|shown| shown.apply(&item))),
    }
}

fn placeholders() -> Option<Placeholders> {
    let values = r#"{":n":{"N":"1"},":s":{"S":"x"},":l":{"L":[]},":set":{"SS":["x"]}}"#;
    Placeholders::new(Some([("#x".to_owned(), "x".to_owned())].into()), serde_json::from_str(values).ok())
        .ok()
}

/// A statement.
pub fn statement(bytes: &[u8]) {
    let Some((&count, text)) = bytes.split_first() else { return };
    let parameters = vec![AttributeValue::Null; usize::from(count % 3)];
    let _ = str::from_utf8(text).map(|text| parse_statement(text, parameters));
}

/// The name of an operation and its body, answered by a store in memory. No answer is a defect of the server's.
pub fn request(bytes: &[u8]) {
    static SERVER: LazyLock<(Runtime, Service)> = LazyLock::new(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let status = Arc::new(|| serde_json::Value::Null);
        let backend = Arc::new(MemoryBackend::default());
        let service = Service::new(backend, status, Arc::new(HostClock::new()), 1);
        let server = (runtime.expect("a runtime can be made"), service);
        ask(
            &server,
            "CreateTable",
            REQUESTS[6].replace("new", "tab").split_once(' ').map_or("", |(_, body)| body).as_bytes(),
        );
        server
    });
    let bytes = bytes.get(1..).unwrap_or_default();
    let at = bytes.iter().position(|byte| *byte == b' ').unwrap_or(bytes.len());
    let (operation, body) = bytes.split_at(at);
    let Ok(operation) = str::from_utf8(operation) else { return };
    let status = ask(&SERVER, operation, body);
    assert!(status < 500, "{operation}: {status}");
    if let Ok(raw) = serde_json::from_slice::<RawItem>(body) {
        let _ = check_item(raw);
    }
}

fn ask((runtime, service): &(Runtime, Service), operation: &str, body: &[u8]) -> u16 {
    let request = Request::post("/")
        .header("content-type", "application/x-amz-json-1.0")
        .header("x-amz-target", format!("DynamoDB_20120810.{operation}"))
        .header("authorization", "AWS4-HMAC-SHA256 Credential=x, SignedHeaders=host, Signature=x")
        .header("x-amz-date", "20260101T000000Z")
        .body(Full::new(bytes::Bytes::copy_from_slice(body)));
    // What cannot stand in a header is no request.
    request.map_or(400, |request| runtime.block_on(service.respond(request)).status().as_u16())
}

/// What nodes say to each other, in either style.
pub fn peers(bytes: &[u8]) {
    let Some((&sort, body)) = bytes.split_first() else { return };
    match sort % 4 {
        0 => {
            drop(postcard::from_bytes::<leader::protocol::wire::Request>(body));
            drop(postcard::from_bytes::<leader::protocol::cluster_message::Message>(body));
        }
        1 => drop(postcard::from_bytes::<leader::protocol::wire::Answer>(body)),
        2 => drop(postcard::from_bytes::<quorum::wire::Request>(body)),
        _ => drop(postcard::from_bytes::<quorum::wire::Answer>(body)),
    }
}
