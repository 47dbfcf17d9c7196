//! Replica reads and causal contexts, for stores that keep versions.
//!
//! Both extend DynamoDB's API. Other servers treat a replica read like any other and return no version, which one probe
//! detects.

use std::collections::{HashMap, VecDeque};

use growler_checker::history::CausalContext;
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::{Value, json};

use crate::dynamodb::request::GetOutput;
use crate::dynamodb::{Answer, Ask, Client, Versioning};
use crate::generator::Through;
use crate::set_up::error::SetUpError;
use crate::set_up::retry::Retrier;
use crate::tables::Table;
use crate::workload::{Completion, Invocation, NOT_A_REPLICA};

/// Requests all versions from one node's own copy.
pub(crate) const LOCAL: Ask<'static> = Ask { r: None, w: None, context: None, siblings: true, local: true };

/// Tokens of contexts that are kept: more than the sessions of a run can have seen last.
const KEPT: usize = 1 << 17;

/// As [`probe`], but nodes behind one URL cannot be read one by one.
pub(crate) async fn choose_reads(
    client: &Client,
    workload: &'static str,
    table: &Table,
) -> Result<Through, SetUpError> {
    let first = &client.endpoint(0).url;
    if client.nodes() > 1 && (1..client.nodes()).all(|node| client.endpoint(node).url == *first) {
        return Ok(Through::Reads);
    }
    probe(client, workload, table).await
}

/// Finds out how replicas can be read, by a replica read of an absent item.
pub(crate) async fn probe(
    client: &Client,
    workload: &'static str,
    table: &Table,
) -> Result<Through, SetUpError> {
    let partition = table.partition("replica-probe");
    let request = &table.get(table.only(&partition), false);
    let attempt = |node| async move {
        let answer = client.ask(node, request, &LOCAL).await;
        if is_no_replica(&answer) {
            return Ok(Through::Replicas);
        }
        let through = if answer.versioning.is_some() { Through::Replicas } else { Through::Reads };
        answer.outcome.into_result().map(|_| through)
    };
    Retrier::new(client, workload).repeat("GetItem", client.home(), attempt).await
}

/// Whether the node says that it is not a replica of the item.
pub(crate) fn is_no_replica(answer: &Answer<GetOutput>) -> bool {
    answer.outcome.failure().is_some_and(|failure| {
        failure.error == "ValidationException" && failure.message.contains("has no copy of this item")
    })
}

/// The completion of a replica read: as any other, or that the node has no part in the key.
pub(crate) fn completion(op: &Invocation, no_replica: bool, answer: Answer<Value>) -> Completion {
    let completion = answer.completion(op);
    let error = if no_replica { Some(json!(NOT_A_REPLICA)) } else { completion.error };
    Completion { error, ..completion }
}

/// The tokens of contexts, by the clocks that the history has in their place.
#[derive(Debug, Default)]
pub(crate) struct Tokens(Mutex<Kept>);

#[derive(Debug, Default)]
struct Kept {
    tokens: HashMap<String, String>,
    order: VecDeque<String>,
}

impl Tokens {
    /// Remembers the token of a response, and drops the oldest beyond [`KEPT`].
    pub(crate) fn learn(&self, versioning: Option<&Versioning>) {
        let Some(Versioning { token: Some(token), clock: Some(clock), .. }) = versioning else { return };
        let Some(name) = name(clock) else { return };
        let mut kept = self.0.lock();
        if kept.tokens.insert(name.clone(), token.clone()).is_some() {
            return;
        }
        kept.order.push_back(name);
        if kept.order.len() > KEPT
            && let Some(oldest) = kept.order.pop_front()
        {
            kept.tokens.remove(&oldest);
        }
    }

    /// The token that came with this clock.
    pub(crate) fn of(&self, clock: &CausalContext) -> Option<String> {
        self.0.lock().tokens.get(&name(clock)?).cloned()
    }
}

/// The map key of a clock.
fn name(clock: &impl Serialize) -> Option<String> {
    serde_json::to_string(clock).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn versioning(count: u64) -> Versioning {
        Versioning {
            token: Some(format!("t{count}")),
            clock: Some([("n2/1".to_owned(), 1), ("n1/3".to_owned(), count)].into()),
            ..Versioning::default()
        }
    }

    #[test]
    fn a_token_is_found_by_the_clock_that_the_history_has() {
        let tokens = Tokens::default();
        tokens.learn(Some(&versioning(5)));
        tokens.learn(None);
        assert_eq!(tokens.of(&json!({"n1/3": 5, "n2/1": 1}).into()).as_deref(), Some("t5"));
        assert_eq!(tokens.of(&json!({"n1/3": 6, "n2/1": 1}).into()), None);
    }

    #[test]
    fn the_oldest_are_forgotten_first() {
        let tokens = Tokens::default();
        let clock = |count: usize| CausalContext::from(json!({"n1/3": count, "n2/1": 1}));
        for count in 0..=KEPT {
            tokens.learn(Some(&versioning(count as u64)));
            tokens.learn(Some(&versioning(count as u64)));
        }
        assert_eq!(tokens.of(&clock(0)), None);
        assert!(tokens.of(&clock(1)).is_some() && tokens.of(&clock(KEPT)).is_some());
    }
}
