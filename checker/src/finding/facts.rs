//! The *facts* of findings: the broken rule, with the operations and values concerned. There is one module for each family of
//! checks, with its rules and their *sentences*, the explanations for users. Facts are *unstated* if a check gave only a
//! sentence.
//!
//! A sentence says what was acknowledged, what was then observed, and why that is impossible. It is a function of the facts
//! and the history alone.

pub mod api;
pub mod bank;
pub mod copies;
pub mod diagnosis;
pub mod dynamodb;
pub mod eventual;
pub mod grant;
pub mod isolation;
pub mod log;
pub mod object;
pub mod order;
pub mod provenance;
pub mod register;
pub mod run;

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::narrator::Narrator;
use super::op::{Cites, Visitor};
use crate::anomaly::Anomaly;

macro_rules! families {
    ($($variant:ident($facts:ty)),* $(,)?) => {
        /// The rule that a finding breaks, with the operations and values concerned. Read it as JSON: `family` and `rule`
        /// name the rule, and the other fields depend on it.
        #[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
        #[serde(tag = "family", rename_all = "kebab-case")]
        pub enum Facts {
            /// The check gave only a sentence, as a user's own check does.
            #[default]
            Unstated,
            $($variant($facts)),*
        }

        $(impl From<$facts> for Facts {
            fn from(facts: $facts) -> Self {
                Self::$variant(facts)
            }
        })*

        impl Cites for Facts {
            fn walk_fields(&mut self, visit: Visitor<'_>) {
                match self {
                    Self::Unstated => {}
                    $(Self::$variant(facts) => facts.walk(visit)),*
                }
            }
        }

        impl Facts {
            /// The sentence for these facts, unless they are unstated.
            pub(crate) fn explain(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> Option<String> {
                match self {
                    Self::Unstated => None,
                    $(Self::$variant(facts) => Some(facts.explain(text, anomaly))),*
                }
            }
        }
    };
}

families! {
    Api(api::ApiFacts),
    Bank(bank::BankFacts),
    Copies(copies::CopyFacts),
    Diagnosis(diagnosis::DiagnosisFacts),
    Dynamodb(dynamodb::DynamodbFacts),
    Eventual(eventual::EventualFacts),
    Grant(grant::GrantFacts),
    Isolation(isolation::IsolationFacts),
    Log(log::LogFacts),
    Object(object::ObjectFacts),
    Order(order::OrderFacts),
    Provenance(provenance::ProvenanceFacts),
    Register(register::RegisterFacts),
    Run(run::RunFacts),
}

impl Facts {
    /// Whether the check gave only a sentence.
    #[must_use]
    pub fn is_unstated(&self) -> bool {
        *self == Self::Unstated
    }
}

/// Deserializes facts, or returns `Unstated` if that fails. A stored run may have rules that this build does
/// not know; a report then derives the facts again from the history.
pub(super) fn or_unstated<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Facts, D::Error> {
    Ok(decode(Value::deserialize(deserializer)?))
}

/// Converts stored JSON to facts, or returns `Unstated` if that fails. Not generic, so that it is compiled once.
#[inline(never)]
fn decode(stored: Value) -> Facts {
    serde_json::from_value(stored).unwrap_or_default()
}
