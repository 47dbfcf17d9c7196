//! The chain of modes that a request passes on its way to the server.

use async_trait::async_trait;
use growler_workloads::deviation::responses;
use serde_json::Value;

use crate::injector::Injector;
use crate::request::Request;
use crate::upstream::Answer;

/// The body of a successful response, or an error response.
pub(crate) type Reply = Result<Value, Answer>;

/// One behaviour of a real service.
#[async_trait]
pub(crate) trait Mode: Send + Sync {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply;

    /// Adds its own figures to the proxy's summary.
    fn summarize(&self, _summary: &mut Value) {}
}

/// The rest of the chain.
#[derive(Clone, Copy)]
pub(crate) struct Next<'a> {
    pub(crate) modes: &'a [Box<dyn Mode>],
    pub(crate) injector: &'a Injector,
}

impl Next<'_> {
    pub(crate) async fn send(self, request: Request) -> Reply {
        if let Some((mode, modes)) = self.modes.split_first() {
            return mode.handle(request, Next { modes, ..self }).await;
        }
        match self.injector.answer(request).await {
            Ok((200, body)) => Ok(body),
            Ok(rejection) => Err(rejection),
            Err(cause) => Err(internal_error(&cause)),
        }
    }
}

/// A failure of the proxy itself. Its status leaves the outcome of a write open.
pub(crate) fn internal_error(cause: &anyhow::Error) -> Answer {
    (500, Value::from(format!("the proxy: {cause:#}")))
}

/// One of DynamoDB's errors.
pub(crate) fn error(name: &str, message: &str) -> Answer {
    (400, responses::error(name, message))
}

/// Cancels a transaction with this reason, if it applies to any of its actions.
pub(crate) fn cancel_if(applies: &[bool], reason: &str) -> Result<(), Answer> {
    if applies.contains(&true) { Err((400, responses::cancelled(applies, reason))) } else { Ok(()) }
}
