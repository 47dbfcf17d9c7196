//! A reported anomaly, its counterexample, and the observations excluded because of it.
//!
//! A server can get each of four kinds of observation wrong independently ([`Facet`]). An anomaly rests on one kind, and
//! only observations of that kind are excluded before the check of the item continues ([`Dropped`]).

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::history::Key;

/// One proof that a promise was broken.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Anomaly {
    /// Its name in `growler list anomalies`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The key concerned, for per-key promises.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Key>,
    /// The certificate (`docs/reference/interface.md#certificates`): indexes of invocations.
    pub ops: Vec<u64>,
    /// Further operations that help a person to see it.
    #[serde(default)]
    pub context: Vec<u64>,
    /// One plain sentence in terms of clients, times and values.
    pub explanation: String,
    /// Where the certificate closes a circle of before and after: the circle.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cycle: Vec<Precedence>,
    /// Where transactions came before each other in a circle: its steps.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dependencies: Vec<Dependency>,
    /// Whether each operation of the certificate was shown to be necessary. False only where the budget ended first:
    /// then they prove the violation, and some of them may not be needed for it.
    #[serde(default = "yes", skip_serializing_if = "Clone::clone")]
    pub irreducible: bool,
    /// What was set aside of the object's history after this was found. Findings of the object that come later are
    /// of the history without it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dropped: Vec<Dropped>,
}

fn yes() -> bool {
    true
}

impl Anomaly {
    /// A bare claim that these operations, on an object without a key, form this anomaly: all that a verifier needs.
    #[must_use]
    pub fn claim(kind: &str, ops: &[u64]) -> Self {
        Self {
            kind: kind.to_owned(),
            key: None,
            ops: ops.to_vec(),
            context: Vec::new(),
            explanation: String::new(),
            cycle: Vec::new(),
            dependencies: Vec::new(),
            irreducible: true,
            dropped: Vec::new(),
        }
    }
}

/// One value was in force before another, since an operation that wrote or saw the first had ended before one
/// that wrote or saw the second began. Values that conditional writes chain together count as one.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Precedence {
    /// The value that came before.
    pub before: Value,
    /// The value that came after.
    pub after: Value,
    /// The `index` of the operation that had ended.
    pub ended: u64,
    /// The `index` of the operation that began after that.
    pub began: u64,
}

/// One transaction came before another, and what shows it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Dependency {
    /// The `index` of the one that came before.
    pub before: u64,
    /// The `index` of the one that came after.
    pub after: u64,
    /// Why.
    pub kind: DependencyKind,
    /// The key that it is about, as in the steps of the transactions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Value>,
    /// What was written there: by each of the two (`ww`), by the first (`wr`), or by the second (`rw`).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<Value>,
    /// The `index` of a transaction that read both values, or only the first (`ww`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub witness: Option<u64>,
    /// The same in words.
    pub because: String,
}

/// Why one transaction came before another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub enum DependencyKind {
    /// What the second wrote came after what the first wrote.
    #[serde(rename = "ww")]
    Write,
    /// The second read what the first wrote.
    #[serde(rename = "wr")]
    Read,
    /// The first did not see what the second wrote.
    #[serde(rename = "rw")]
    Anti,
    /// The first did not see what the second wrote, and wrote there itself: whoever may not write over what it has not seen
    /// wrote first.
    #[serde(rename = "update")]
    Update,
    /// One client issued both, one after the other.
    #[serde(rename = "session")]
    Session,
    /// The first had ended before the second began, and both concern the key.
    #[serde(rename = "item")]
    Item,
    /// The first had ended before the second began.
    #[serde(rename = "real-time")]
    RealTime,
}

/// A sort of observation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Facet {
    /// What a read returned. In models other than registers: any answer.
    Reads,
    /// That a condition held, or was refused.
    Conditions,
    /// What a write replaced, or a refused condition met.
    Images,
    /// That a write happened, or certainly did not.
    Acknowledgements,
}

/// An observation that was set aside. What is left of its operation:
///
/// | facet | operation | what is left |
/// |---|---|---|
/// | `reads` | a read | nothing |
/// | `conditions` | an applied conditional write | an unconditional write, with its image |
/// | `conditions` | a refused conditional write | its image, as if it had been read; nothing where it has none |
/// | `images` | any | the same without `observed` |
/// | `acknowledgements` | a write, also one that failed | the same as if it had never been answered |
///
/// In models other than registers, what is left is always what weakening leaves
/// (`docs/reference/interface.md#certificates`), but where an answer says something of several things: then only what it
/// says of those that it is wrong `about` goes.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Dropped {
    /// The `index` of the invocation. None: all that are left of this facet, where there were too many findings of
    /// it to be told one by one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub op: Option<u64>,
    /// What of it.
    pub facet: Facet,
    /// Of an answer that says something of several things, the elements of a set or the registers of a transaction, those
    /// that are set aside. None: all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub about: Vec<Value>,
}

impl Dropped {
    /// Excludes one facet of an operation, or of all remaining operations if `op` is `None`.
    #[must_use]
    pub fn whole(op: Option<u64>, facet: Facet) -> Self {
        Self { op, facet, about: Vec::new() }
    }
}
