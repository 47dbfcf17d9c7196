//! What a run has done to its items, which decides where a conflict is possible.

use std::collections::{HashMap, HashSet};

use super::context::Context;
use super::request::{ApiRequest, Call};
use super::tables::hash;

/// Beyond so many items or tokens, all are forgotten.
const ITEMS_MAX: usize = 1_000_000;

#[derive(Debug, Default)]
struct Item {
    exists: bool,
    is_transactional: bool,
    /// How often it was replaced or deleted, as a fixture does between tests.
    resets: u64,
}

#[derive(Debug, Default)]
pub(super) struct Items {
    items: HashMap<u64, Item>,
    /// The tokens of the transactions that succeeded.
    committed: HashSet<u64>,
}

impl Items {
    /// Notes a request, and identifies the items that it writes.
    pub(super) fn note_request(&mut self, context: &Context<'_>, is_retry: bool) -> Vec<u64> {
        if self.items.len().max(self.committed.len()) >= ITEMS_MAX {
            *self = Self::default();
        }

        let mut written = Vec::new();
        for (action, id) in context.writes() {
            let item = self.items.entry(id).or_default();
            item.is_transactional |= context.request.call == Call::TransactWrite;
            item.resets += u64::from(!is_retry && context.request.resets(action));
            written.push(hash((id, item.resets)));
        }
        written
    }

    pub(super) fn note_success(&mut self, context: &Context<'_>) {
        let request = context.request;
        for (action, id) in context.writes().filter(|(action, _)| action.verb != "ConditionCheck") {
            self.items.entry(id).or_default().exists = !request.verb(action).starts_with("Delete");
        }
        self.committed.extend(request.body.get("ClientRequestToken").map(hash));
    }

    pub(super) fn exists(&self, id: u64) -> bool {
        self.items.get(&id).is_some_and(|item| item.exists)
    }

    /// Whether a write transaction has had it.
    pub(super) fn is_transactional(&self, id: u64) -> bool {
        self.items.get(&id).is_some_and(|item| item.is_transactional)
    }

    /// Whether it repeats a transaction that succeeded, which DynamoDB answers without touching its items.
    pub(super) fn is_committed(&self, request: &ApiRequest) -> bool {
        request.body.get("ClientRequestToken").is_some_and(|token| self.committed.contains(&hash(token)))
    }
}
