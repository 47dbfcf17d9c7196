//! What is told before a request is looked at: its type, its signature, its operation.

use growler_store::api::MemoryBackend;
use http::{Request, StatusCode};
use http_body_util::Full;

use crate::api::server::{Answer, send, start};

const SIGNED: &str = "AWS4-HMAC-SHA256 Credential=a, SignedHeaders=b, Signature=c";

async fn ask(path: &str, headers: &[(&str, &str)], body: &'static str) -> Answer {
    let server = start(MemoryBackend::default()).await;
    let mut request = Request::post(path).header("host", "x");
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    send(&mut server.connect().await, request.body(Full::from(body)).unwrap()).await
}

#[tokio::test]
async fn a_signature_must_be_there_once_and_whole() {
    let list = ("x-amz-target", "DynamoDB_20120810.ListTables");
    let json = ("content-type", "application/json");
    let incomplete = "IncompleteSignatureException";
    for (path, signature, kind, message) in [
        ("/", "x", "MissingAuthenticationTokenException", "Request is missing Authentication Token"),
        (
            "/?X-Amz-Algorithm=a",
            SIGNED,
            "InvalidSignatureException",
            "Found both 'X-Amz-Algorithm' as a query-string param and 'Authorization' as HTTP header.",
        ),
        (
            "/",
            "AWS4-HMAC-SHA256 Credential=a, Signature=",
            incomplete,
            "Authorization header requires 'Signature' parameter. Authorization header requires 'SignedHeaders' parameter. Authorization=AWS4-HMAC-SHA256 Credential=a, Signature=",
        ),
    ] {
        let answer = ask(path, &[list, json, ("date", "x"), ("authorization", signature)], "{}").await;
        assert_eq!(answer.status, StatusCode::BAD_REQUEST);
        assert_eq!(answer.error(), (kind.to_owned(), message.to_owned()));
    }
    let query = "/?X-Amz-Algorithm=a&X-Amz-Credential=b&X-Amz-Signature=c&X-Amz-Date=d";
    let (kind, message) = ask(query, &[list, json], "{}").await.error();
    assert_eq!(
        (kind.as_str(), message.as_str()),
        (
            incomplete,
            "AWS query-string parameters must include 'X-Amz-SignedHeaders'. Re-examine the query-string parameters."
        )
    );
    assert_eq!(
        ask(&format!("{query}&X-Amz-SignedHeaders=e"), &[list, json], "{}").await.status,
        StatusCode::OK
    );
    let undated = ask("/", &[list, json, ("authorization", SIGNED)], "{}").await.error();
    assert!(undated.1.contains("either a 'X-Amz-Date' or a 'Date' header"), "{}", undated.1);
}

#[tokio::test]
async fn an_answer_has_the_type_of_its_request() {
    let signed = [("x-amz-target", "DynamoDB_20120810.ListTables"), ("date", "x"), ("authorization", SIGNED)];
    for (kind, answered) in [
        ("application/json", "application/json"),
        (" application/json ; charset=utf-8", "application/json"),
        ("application/x-amz-json-1.0", "application/x-amz-json-1.0"),
    ] {
        let answer = ask("/", &[signed.as_slice(), &[("content-type", kind)]].concat(), "{}").await;
        assert_eq!(
            (answer.status, answer.headers["content-type"].to_str().unwrap()),
            (StatusCode::OK, answered)
        );
    }
    let other = ask("/", &[signed.as_slice(), &[("content-type", "text/plain")]].concat(), "{}").await;
    assert_eq!(
        (other.status, other.body.as_slice()),
        (StatusCode::NOT_FOUND, &b"<UnknownOperationException/>\n"[..])
    );
    let nothing = ask("/", &[("content-type", "application/json")], "hi").await;
    assert_eq!(nothing.json()["__type"], "com.amazon.coral.service#SerializationException");
}
