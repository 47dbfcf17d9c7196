//! A client that speaks DynamoDB's protocol with the nodes of a simulation.

use std::sync::Arc;
use std::time::Duration;

use growler_store::world::{Clock, ManualClock, Net};
use http::{Request, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::handshake;
use hyper_util::rt::TokioIo;
use serde_json::Value;

use super::{Simulation, clients_of};

/// How long a client waits for an answer, by default.
const PATIENCE: Duration = Duration::from_millis(600);

/// Somebody who asks nodes over HTTP.
#[derive(Clone)]
pub(crate) struct Client {
    net: Arc<dyn Net>,
    pub(crate) clock: ManualClock,
    pub(crate) patience: Duration,
}

impl Client {
    pub(crate) fn of(simulation: &Simulation) -> Self {
        Self { net: simulation.net.join("client"), clock: simulation.time.clone(), patience: PATIENCE }
    }

    /// Asks one node once. Without an answer nobody knows what became of it.
    pub(crate) async fn ask(&self, node: &str, operation: &str, body: Value) -> Option<(StatusCode, Value)> {
        let is_of_streams =
            operation.contains("Stream") || ["GetShardIterator", "GetRecords"].contains(&operation);
        let service = if is_of_streams { "DynamoDBStreams" } else { "DynamoDB" };
        let request = Request::post("/")
            .header("host", node)
            .header("x-amz-target", format!("{service}_20120810.{operation}"))
            .header("content-type", "application/json")
            .header("authorization", "AWS4-HMAC-SHA256 Credential=x, SignedHeaders=host, Signature=x")
            .header("date", "x")
            .body(Full::<bytes::Bytes>::from(body.to_string()));
        self.send(node, request.unwrap()).await
    }

    pub(crate) async fn get(&self, node: &str, path: &str) -> Option<(StatusCode, Value)> {
        self.send(node, Request::get(path).header("host", node).body(Full::default()).unwrap()).await
    }

    async fn send(&self, node: &str, request: Request<Full<bytes::Bytes>>) -> Option<(StatusCode, Value)> {
        let answer = async {
            let stream = self.net.connect(&clients_of(node)).await.ok()?;
            let (mut sender, connection) = handshake(TokioIo::new(stream)).await.ok()?;
            tokio::spawn(connection);
            let response = sender.send_request(request).await.ok()?;
            let status = response.status();
            let body = response.into_body().collect().await.ok()?.to_bytes();
            Some((status, serde_json::from_slice(&body).unwrap()))
        };
        tokio::select! {
            biased;
            answer = answer => answer,
            () = self.clock.sleep(self.patience) => None,
        }
    }
}
