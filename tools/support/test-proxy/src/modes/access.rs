//! Authentication and authorization: the signature's region, temporary credentials and IAM policies.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use parking_lot::Mutex;

use crate::chain::{Mode, Next, Reply, error};
use crate::request::Request;

/// A part of the signature's `Credential=KEY/DATE/REGION/SERVICE/aws4_request`.
fn credential(request: &Request, part: usize) -> Option<&str> {
    request.header("authorization")?.split_once("Credential=")?.1.split('/').nth(part)
}

/// A regional endpoint accepts only signatures for its own region. Streams use the signing name `dynamodb` too.
pub(super) struct Region(pub(super) String);

#[async_trait]
impl Mode for Region {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        if credential(&request, 2) != Some(self.0.as_str()) || credential(&request, 3) != Some("dynamodb") {
            return Err(error("InvalidSignatureException", "Credential should be scoped to a valid region."));
        }
        next.send(request).await
    }
}

/// Temporary credentials. The proxy does not see them being issued, so their lifetime starts at their first use.
pub(super) struct Expiry {
    lifetime: Duration,
    session: fn(&Request) -> Option<&str>,
    first_used: Mutex<HashMap<Option<String>, Instant>>,
}

impl Expiry {
    /// All requests belong to one session, so refreshing does not help.
    pub(super) fn of_all(lifetime: Duration) -> Self {
        Self { lifetime, session: |_| None, first_used: Mutex::default() }
    }

    pub(super) fn per_token(lifetime: Duration) -> Self {
        Self {
            session: |request| request.header("x-amz-security-token").or_else(|| credential(request, 0)),
            ..Self::of_all(lifetime)
        }
    }
}

#[async_trait]
impl Mode for Expiry {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        let session = (self.session)(&request).map(str::to_owned);
        let age = self.first_used.lock().entry(session).or_insert_with(Instant::now).elapsed();
        if age > self.lifetime {
            return Err(error("ExpiredTokenException", "the security token of the request has expired"));
        }
        next.send(request).await
    }
}

/// The actions that an IAM policy allows. A transaction or a PartiQL call is no action itself: it needs one for each of its parts.
pub(super) struct Policy(pub(super) Vec<String>);

#[async_trait]
impl Mode for Policy {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        let mut needed: Vec<_> = request.actions().map(|(kind, _)| format!("{kind}Item")).collect();
        needed.extend(request.statement_actions().map(str::to_owned));
        if needed.is_empty() {
            needed.push(request.operation.clone());
        }
        if let Some(denied) = needed.iter().find(|action| !self.0.contains(action)) {
            let message = format!("not authorized to perform: dynamodb:{denied}");
            return Err(error("AccessDeniedException", &message));
        }
        next.send(request).await
    }
}
