//! The facts of responses, pagination, indexes, streams and TTL. They concern the item with the finding's key.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned.

pub mod index;
pub mod page;
pub mod response;
pub mod stream;

use serde::{Deserialize, Serialize};

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::{Cites, Op, Visitor};
use crate::finding::wording::named;
use index::IndexFacts;
use page::PageRule;
use response::ResponseRule;
use stream::StreamFacts;

/// The facts of a finding about DynamoDB's API. JSON has no tag for the variant, because the rule's name identifies it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum DynamodbFacts {
    Call(CallFacts),
    Index(IndexFacts),
    Stream(StreamFacts),
}

/// One response that breaks a rule of its API call.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CallFacts {
    #[serde(flatten)]
    pub rule: CallRule,
    pub operation: Op,
    /// The position of the call in the operation's `calls`.
    pub call: usize,
    pub api: String,
    /// The secondary index that it read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum CallRule {
    Response(ResponseRule),
    Page(PageRule),
}

impl From<ResponseRule> for CallRule {
    fn from(rule: ResponseRule) -> Self {
        Self::Response(rule)
    }
}

impl From<PageRule> for CallRule {
    fn from(rule: PageRule) -> Self {
        Self::Page(rule)
    }
}

impl Cites for DynamodbFacts {
    fn walk_fields(&mut self, visit: Visitor<'_>) {
        match self {
            Self::Call(CallFacts { operation, rule, .. }) => {
                visit(operation);
                if let CallRule::Response(rule) = rule {
                    rule.walk(visit);
                }
            }
            Self::Index(facts) => facts.walk(visit),
            Self::Stream(facts) => facts.walk(visit),
        }
    }
}

impl DynamodbFacts {
    pub(super) fn explain(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        let item = named(anomaly.key.as_ref());
        match self {
            Self::Call(facts) => facts.explain(text, &item),
            Self::Index(facts) => facts.explain(text, &item),
            Self::Stream(facts) => facts.explain(text, &item),
        }
    }
}

impl CallFacts {
    fn explain(&self, text: &Narrator<'_, '_>, item: &str) -> String {
        let index = self.index.as_ref().map(|name| format!(" of index {name}")).unwrap_or_default();
        let when = text.find(self.operation).map(|operation| text.when(operation)).unwrap_or_default();
        let predicate = match &self.rule {
            CallRule::Response(rule) => rule.predicate(text, item),
            CallRule::Page(rule) => rule.predicate(item),
        };
        format!("{}{index} by {} {when} {predicate}.", self.api, text.who(self.operation))
    }
}
