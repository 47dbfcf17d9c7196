//! The connection of a client that is written in Rust and linked into the program. It is reopened after a failure.

use std::sync::Arc;
use std::time::Duration;

use growler_clock::Moment;
use growler_workloads::external::protocol::{Call, Reply};
use serde_json::Value;

use crate::linked::client::{AnyClient, AnyConnection, ClientError, Node, Request, Response};
use crate::panics;

/// A connection that is opened when a call needs it.
pub(super) struct LinkedConnection {
    client: Arc<dyn AnyClient>,
    node: Node,
    open: Option<Box<dyn AnyConnection>>,
}

impl LinkedConnection {
    pub(super) fn new(client: Arc<dyn AnyClient>, (name, url): (String, String), namespace: String) -> Self {
        let address = reqwest::Url::parse(&url)
            .ok()
            .and_then(|url| Some(format!("{}:{}", url.host_str()?, url.port_or_known_default()?)));
        let node = Node { name, url, address: address.unwrap_or_default(), namespace };
        Self { client, node, open: None }
    }

    /// Sends one call, without a retry, and connects first if necessary. An operation may take `timeout`, and `set-up` or
    /// `tear-down` may take `patience`. A failure to connect is a `Reply::Fail`. A later error or timeout is a `Reply::Info`, and
    /// closes the connection.
    ///
    /// # Errors
    /// A bug in the client, phrased to follow "the client": a panic, or a false condition reported as a success.
    pub(super) async fn call(
        &mut self,
        call: &Call,
        timeout: Duration,
        patience: Duration,
    ) -> Result<Reply, String> {
        let is_operation = !matches!(call.function(), "set-up" | "tear-down");
        let deadline = Moment::now() + if is_operation { timeout } else { patience };
        panics::catch(self.exchange(call, deadline)).await?
    }

    async fn exchange(&mut self, call: &Call, deadline: Moment) -> Result<Reply, String> {
        // The connection is put back only after a response, so that no call can read the response to an earlier one.
        let mut connection = match self.open.take() {
            Some(connection) => connection,
            None => match until(deadline, Arc::clone(&self.client).connect(&self.node)).await {
                Ok(connection) => connection,
                Err(why) => return Ok(Reply::Fail(format!("connect: {why}"))),
            },
        };
        let function = call.function();
        let (key, value) = call.arguments();
        let request = Request { function, key, value };
        let response = until(deadline, async {
            match function {
                "set-up" => connection.set_up().await.map(|()| Response::Ok(Value::Null)),
                "tear-down" => connection.tear_down().await.map(|()| Response::Ok(Value::Null)),
                _ => connection.invoke(&request).await,
            }
        });
        let reply = match response.await {
            // A built-in function without a result must not return `Ok(false)`: its write would be recorded as applied.
            Ok(Response::Ok(Value::Bool(false))) if matches!(call.result(Some(Value::Null)), Ok(None)) => {
                return Err(format!(
                    "returned Ok(false) for `{function}`; a false condition is Fail(\"condition-failed\")"
                ));
            }
            Ok(Response::Ok(value)) => Reply::Ok(Some(value)),
            Ok(Response::Fail(why)) => Reply::Fail(why),
            Err(why) => return Ok(Reply::Info(why)),
        };
        self.open = Some(connection);
        Ok(reply)
    }

    pub(super) fn is_open(&self) -> bool {
        self.open.is_some()
    }

    pub(super) fn close(&mut self) {
        self.open = None;
    }
}

async fn until<T>(deadline: Moment, work: impl Future<Output = Result<T, ClientError>>) -> Result<T, String> {
    let outcome = growler_clock::timeout(deadline.since(Moment::now()), work).await;
    outcome.map_err(|_| "timeout".to_owned())?.map_err(|e| e.to_string())
}
