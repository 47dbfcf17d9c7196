//! What clients may hold of a server, and that it goes on serving the others.

use std::time::Duration;

use growler_store::api::{Bounds, MemoryBackend};
use http::StatusCode;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::api::server::{Server, create, item, start_within};

/// Longer than anything should take on any machine.
const LONG: Duration = Duration::from_secs(60);
const SOON: Duration = Duration::from_millis(200);

const HEAD: &str = "POST / HTTP/1.1\r\nhost: localhost\r\nx-amz-target: DynamoDB_20120810.PutItem\r\n\
                    content-type: application/x-amz-json-1.0\r\nx-amz-date: x\r\n\
                    authorization: AWS4-HMAC-SHA256 Credential=x, SignedHeaders=x, Signature=x\r\n";

async fn server(bounds: Bounds) -> Server {
    let server = start_within(MemoryBackend::default(), bounds).await;
    server.ok("CreateTable", create("tab")).await;
    server
}

async fn send(server: &Server, bytes: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(server.address).await.unwrap();
    stream.write_all(bytes).await.unwrap();
    stream
}

/// What the server says until it ends the connection.
async fn last_words(mut stream: TcpStream) -> String {
    let mut said = Vec::new();
    // A reset is an end too: it had not read all that was sent.
    let _ = tokio::time::timeout(LONG, stream.read_to_end(&mut said)).await.expect("the connection stays");
    String::from_utf8(said).unwrap()
}

#[tokio::test]
async fn a_head_that_does_not_come_ends_the_connection() {
    let server = server(Bounds { head: SOON, ..Bounds::default() }).await;
    for half in ["", "POST /", HEAD] {
        assert_eq!(last_words(send(&server, half.as_bytes()).await).await, "", "{half}");
    }
    // The next head has its time too, after a whole request.
    let said = last_words(send(&server, b"GET / HTTP/1.1\r\nhost: localhost\r\n\r\n").await).await;
    assert!(said.starts_with("HTTP/1.1 200"), "{said}");
}

#[tokio::test]
async fn a_body_that_does_not_come_is_answered_and_ends_the_connection() {
    let server = server(Bounds { body: SOON, ..Bounds::default() }).await;
    for body in ["content-length: 100\r\n\r\n{", "transfer-encoding: chunked\r\n\r\n1\r\n{\r\n"] {
        let said = last_words(send(&server, format!("{HEAD}{body}").as_bytes()).await).await;
        assert!(said.starts_with("HTTP/1.1 408") && said.contains("nothing was done"), "{said}");
    }
}

#[tokio::test]
async fn half_sent_bodies_hold_no_more_than_there_is_for_them_and_small_requests_go_on() {
    const MB: usize = 1 << 20;
    let server = server(Bounds { bodies: 4 * MB, ..Bounds::default() }).await;
    let put = |sk, value: &str| json!({"TableName": "tab", "Item": item("k", sk, value)});
    let large = put(2, &"x".repeat(300_000));
    let half = [format!("{HEAD}content-length: {}\r\n\r\n", 2 * MB).as_bytes(), &vec![b' '; MB + 1]].concat();
    // Each holds two megabytes, less what is free, unless a large request was in its way.
    let mut held = Vec::new();
    let filled = async {
        loop {
            held.push(send(&server, &half).await);
            let answer = server.call("PutItem", large.clone()).await;
            if answer.status == StatusCode::SERVICE_UNAVAILABLE {
                return answer.error();
            }
        }
    };
    let (kind, message) = tokio::time::timeout(LONG, filled).await.expect("there is no end to the room");
    assert!(kind == "ServiceUnavailableException" && message.contains("nothing was done"), "{message}");
    server.ok("PutItem", put(1, "small")).await;
    drop(held);
    let freed = async {
        while server.call("PutItem", large.clone()).await.status != StatusCode::OK {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(LONG, freed).await.expect("the room stays taken");
}

/// Reads an answer to `GET /` to its end.
async fn hear(stream: &mut TcpStream) {
    let mut answer = Vec::new();
    while !answer.ends_with(b"healthy: localhost") {
        assert_ne!(stream.read_buf(&mut answer).await.unwrap(), 0, "the connection ended");
    }
}

#[tokio::test]
async fn more_clients_than_may_be_connected_wait_for_one_to_leave() {
    let server = server(Bounds { connections: 2, ..Bounds::default() }).await;
    let served = async |stream: &mut TcpStream| {
        stream.write_all(b"GET / HTTP/1.1\r\nhost: localhost\r\n\r\n").await.unwrap();
        hear(stream).await;
    };
    let connect = || TcpStream::connect(server.address);
    let (mut first, mut second) = (connect().await.unwrap(), connect().await.unwrap());
    served(&mut first).await;
    served(&mut second).await;
    let mut third = connect().await.unwrap();
    assert!(tokio::time::timeout(SOON, served(&mut third)).await.is_err(), "there is no place for a third");
    served(&mut first).await;
    drop(second);
    tokio::time::timeout(LONG, hear(&mut third)).await.expect("a place is free");
}
