//! Transactions: DynamoDB rejects what conflicts with one, and Alternator has none.

use std::collections::HashSet;
use std::time::Duration;

use async_trait::async_trait;
use growler_workloads::deviation::responses;
use parking_lot::Mutex;

use crate::chain::{Mode, Next, Reply, cancel_if, error};
use crate::request::{Key, Request};
use crate::upstream::Answer;

pub(super) struct NoTransactions;

#[async_trait]
impl Mode for NoTransactions {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        if request.operation.starts_with("Transact") {
            let message = format!("Unsupported operation {}", request.operation);
            return Err(error("UnknownOperationException", &message));
        }
        next.send(request).await
    }
}

/// A write transaction locks its items. Other transactions and single writes do not wait for it, but fail.
pub(super) struct Conflicts {
    prolonged_by: Duration,
    ongoing: Mutex<Ongoing>,
}

#[derive(Default)]
struct Ongoing {
    items: HashSet<Key>,
    tokens: HashSet<String>,
}

impl Conflicts {
    pub(super) fn new(prolonged_by: Duration) -> Self {
        Self { prolonged_by, ongoing: Mutex::default() }
    }

    /// Rejects a request that conflicts, and locks the items of a write transaction that does not.
    fn admit(&self, request: &Request, keys: &[Key], token: &str) -> Result<(), Answer> {
        let mut ongoing = self.ongoing.lock();
        let locked: Vec<_> = keys.iter().map(|key| ongoing.items.contains(key)).collect();
        if request.is_single_write() && locked.contains(&true) {
            return Err((400, responses::conflict()));
        }
        if !token.is_empty() && ongoing.tokens.contains(token) {
            return Err(error("TransactionInProgressException", "this token's transaction is still running"));
        }
        if request.has("TransactItems") {
            cancel_if(&locked, "TransactionConflict")?;
        }
        if request.is("TransactWriteItems") {
            ongoing.items.extend(keys.iter().cloned());
            ongoing.tokens.insert(token.to_owned());
        }
        Ok(())
    }

    fn release(&self, keys: &[Key], token: &str) {
        let mut ongoing = self.ongoing.lock();
        ongoing.items.retain(|key| !keys.contains(key));
        ongoing.tokens.remove(token);
    }
}

#[async_trait]
impl Mode for Conflicts {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        let (keys, token) = (request.keys(), request.text("ClientRequestToken").to_owned());
        self.admit(&request, &keys, &token)?;
        if !request.is("TransactWriteItems") {
            return next.send(request).await;
        }
        tokio::time::sleep(self.prolonged_by).await;
        let reply = next.send(request).await;
        self.release(&keys, &token);
        reply
    }
}
