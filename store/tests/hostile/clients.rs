//! What is sent to the ports for clients: requests whose bodies are odd, and bytes that are hardly requests.

use std::net::SocketAddr;

use bytes::Bytes;
use http::{Request, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::LONG;
use super::mutation::mutate;

/// A signature with all its parts.
const SIGNATURE: &str = "AWS4-HMAC-SHA256 Credential=x, SignedHeaders=x, Signature=x";

/// Good requests to the table that there was before: an operation and its parameters a line.
const GOOD: &str = include_str!("requests.txt");

/// Sends so many, one after the other.
pub(super) async fn send(nodes: Vec<SocketAddr>, mut rng: ChaCha8Rng, count: usize) {
    let node = *nodes.choose(&mut rng).unwrap();
    let good: Vec<(&str, &str)> = GOOD.lines().filter_map(|line| line.split_once(' ')).collect();
    let mut kept = None;
    for _ in 0..count {
        let (operation, body) = good.choose(&mut rng).unwrap();
        let mut body = body.as_bytes().to_vec();
        if rng.random_ratio(1, 4) {
            let length = body.len();
            let head = format!(
                "POST / HTTP/1.1\r\nHost: x\r\nX-Amz-Target: DynamoDB_20120810.{operation}\r\n\
                 Content-Type: application/json\r\nDate: x\r\nAuthorization: {SIGNATURE}\r\nContent-Length: {length}\r\n\r\n"
            );
            let mut bytes = [head.as_bytes(), &body].concat();
            mutate(&mut rng, &mut bytes, 0);
            say(node, &bytes).await;
        } else {
            mutate(&mut rng, &mut body, 0);
            kept = exchange(node, kept, operation, body).await.map(|(_, connection, _)| connection);
        }
    }
}

/// Sends bytes and hears what comes, until the other side ends the connection.
pub(super) async fn say(node: SocketAddr, bytes: &[u8]) {
    let mut stream = connect(node).await;
    // The other side may have had enough at any moment.
    let _ = stream.write_all(bytes).await;
    let _ = stream.shutdown().await;
    let _ = tokio::time::timeout(LONG, stream.read_to_end(&mut Vec::new()))
        .await
        .expect("a connection without an end");
}

/// A node that does not listen is lost.
async fn connect(node: SocketAddr) -> TcpStream {
    tokio::time::timeout(LONG, TcpStream::connect(node)).await.expect("a node that takes nobody").unwrap()
}

type Connection = SendRequest<Full<Bytes>>;

/// One request and its answer, on the connection of the last one if that is still there.
async fn exchange(
    node: SocketAddr,
    kept: Option<Connection>,
    operation: &str,
    body: Vec<u8>,
) -> Option<(StatusCode, Connection, Bytes)> {
    let mut connection = match kept.filter(|kept| !kept.is_closed()) {
        Some(kept) => kept,
        None => {
            let (connection, task) = handshake(TokioIo::new(connect(node).await)).await.ok()?;
            tokio::spawn(task);
            connection
        }
    };
    let said = format!("{operation} {}", body.escape_ascii());
    let request = Request::post("/")
        .header("host", "x")
        .header("x-amz-target", format!("DynamoDB_20120810.{operation}"))
        .header("content-type", "application/json")
        .header("date", "x")
        .header("authorization", SIGNATURE)
        .body(Full::new(body.into()))
        .unwrap();
    let answered = async {
        connection.ready().await.ok()?;
        let response = connection.send_request(request).await.ok()?;
        let status = response.status();
        Some((status, response.into_body().collect().await.ok()?.to_bytes()))
    };
    let answered = tokio::time::timeout(LONG, answered).await;
    let (status, answer) = answered.unwrap_or_else(|_| panic!("a request without an answer: {said}"))?;
    Some((status, connection, answer))
}

/// A request as anybody would send it; nothing where it is not answered with success.
pub(super) async fn ask(node: SocketAddr, operation: &str, body: &Value) -> Option<Value> {
    TcpStream::connect(node).await.ok()?;
    let (status, _, answer) = exchange(node, None, operation, body.to_string().into_bytes()).await?;
    if status == StatusCode::OK { serde_json::from_slice(&answer).ok() } else { None }
}
