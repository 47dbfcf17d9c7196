//! A reported anomaly, its counterexample, and the observations excluded because of it.
//!
//! A server can get each of four kinds of observation wrong independently ([`Facet`]). An anomaly rests on one kind, and
//! only observations of that kind are excluded before the check of the item continues ([`Dropped`]).

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::history::Key;

/// One violation of a guarantee, with the operations that prove it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Anomaly {
    /// The anomaly's name, as in `growler list anomalies`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The key on which the violation occurred. Absent if the guarantee spans keys, or the history has no keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Key>,
    /// The operations that prove the violation, each as the `index` of its invocation. For linearizability, they are a minimal
    /// counterexample (`docs/reference/interface.md#certificates`).
    pub ops: Vec<u64>,
    /// Other operations that help to explain the violation but are not part of the proof, each as the `index` of its invocation.
    #[serde(default)]
    pub context: Vec<u64>,
    /// A description of the violation in terms of clients, times and values.
    pub explanation: String,
    /// The edges of a cycle in the order of a register's values. Absent if the proof is not such a cycle.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cycle: Vec<Precedence>,
    /// The edges of a dependency cycle between transactions. Absent if the proof is not such a cycle.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dependencies: Vec<Dependency>,
    /// False if the budget ran out before each operation in `ops` was shown to be necessary. They still prove the violation.
    /// Absent means true.
    #[serde(default = "yes", skip_serializing_if = "Clone::clone")]
    pub irreducible: bool,
    /// The observations that were excluded from the object's history after this anomaly was found. Later anomalies of the object
    /// refer to the history without them. Absent if none was excluded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dropped: Vec<Dropped>,
}

fn yes() -> bool {
    true
}

impl Anomaly {
    /// Creates an anomaly named `kind` from the invocation indexes `ops`, with no key, explanation or cycle. That is enough for a
    /// verifier.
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

/// An edge in a cycle of values: a register held `before` earlier than `after`, because an operation that wrote or observed
/// `before` completed before one that wrote or observed `after` was invoked. Values that are linked by a chain of conditional
/// writes count as one node of the cycle.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Precedence {
    /// The earlier value.
    pub before: Value,
    /// The later value.
    pub after: Value,
    /// The invocation `index` of the operation that wrote or observed `before`.
    pub ended: u64,
    /// The invocation `index` of the operation that wrote or observed `after`. It was invoked after `ended` completed.
    pub began: u64,
}

/// An edge in a dependency cycle: the transaction `before` must be ordered before the transaction `after`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Dependency {
    /// The invocation `index` of the transaction that must come first.
    pub before: u64,
    /// The invocation `index` of the transaction that must come second.
    pub after: u64,
    /// The kind of dependency.
    pub kind: DependencyKind,
    /// The key that causes the dependency, as the transactions name it. Absent for `session` and `real-time`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Value>,
    /// The values written to `key`: by `before` and then by `after` (`ww`), by `before` (`wr`), or by `after` (`rw`, `update`).
    /// Absent for other kinds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<Value>,
    /// For `ww`, the invocation `index` of a transaction whose read shows the order of the two values: it saw both, or only the
    /// first. Absent for other kinds, and if `after` itself read the value that it replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub witness: Option<u64>,
    /// A description of the dependency.
    pub because: String,
}

/// Why the first transaction of a dependency (`before`) must be ordered before the second (`after`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub enum DependencyKind {
    /// Write dependency: the second transaction's write to the key follows the first's.
    #[serde(rename = "ww")]
    Write,
    /// Read dependency: the second transaction read a value that the first wrote.
    #[serde(rename = "wr")]
    Read,
    /// Anti-dependency: the first transaction read the key, and did not see the second's write.
    #[serde(rename = "rw")]
    Anti,
    /// Like `rw`, but the first transaction also wrote the key. If lost updates are forbidden, its write must be the earlier one.
    #[serde(rename = "update")]
    Update,
    /// One client ran both transactions, and the first completed before the second was invoked.
    #[serde(rename = "session")]
    Session,
    /// Both transactions access the key, and the first completed before the second was invoked.
    #[serde(rename = "item")]
    Item,
    /// The first transaction completed before the second was invoked.
    #[serde(rename = "real-time")]
    RealTime,
}

/// A kind of observation: one part of what a response reveals.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Facet {
    /// The value that a read returned. In models other than registers, any response.
    Reads,
    /// Whether the condition of a write was true or false.
    Conditions,
    /// The old image: the value that a write replaced, or that a failed conditional write found.
    Images,
    /// Whether a write was applied or definitely failed.
    Acknowledgements,
}

/// An observation that was excluded from the history, so that the check could continue after an anomaly. For a register, the
/// operation is then treated as follows:
///
/// | facet | operation | treated as |
/// |---|---|---|
/// | `reads` | a read | removed |
/// | `conditions` | an applied conditional write | an unconditional write, with its old image |
/// | `conditions` | a failed conditional write | a read of its old image; removed if it has none |
/// | `images` | any | the same operation without `observed` |
/// | `acknowledgements` | a write, even a failed one | an indeterminate write |
///
/// In other models, the operation's response is ignored and its effect becomes optional
/// (`docs/reference/interface.md#certificates`). If `about` is present, only those parts of the response are ignored.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Dropped {
    /// The invocation `index` of the operation. Absent if all remaining observations of this kind were excluded, because there
    /// were too many violations to report individually.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub op: Option<u64>,
    /// The kind of observation that was excluded.
    pub facet: Facet,
    /// The elements of a set, or the registers of a transaction, that were excluded from the response. Absent if the whole
    /// observation was excluded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub about: Vec<Value>,
}

impl Dropped {
    /// Creates the record that excludes one whole kind of observation of the operation with invocation index `op`, or of all
    /// remaining operations if `op` is `None`.
    #[must_use]
    pub fn whole(op: Option<u64>, facet: Facet) -> Self {
        Self { op, facet, about: Vec::new() }
    }
}
