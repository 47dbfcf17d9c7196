//! All that growler knows of a built-in workload, in one [`Descriptor`] beside its code.
//!
//! Its [`Scenario`] and its generators know no protocol. A [`Binding`] sends the operations as DynamoDB's requests, and an
//! [`External`] as calls to an external client. Each of the two builds a generator for what its protocol can express.
//! A workload without a binding to DynamoDB is an [`ExternalOnly`].

mod binding;
pub mod cost;
pub(crate) mod promised;

use growler_checker::promise::checks_on_terms;
use growler_checker::verdict::Check;

pub(crate) use crate::audit::Cause;
pub(crate) use crate::set_up::error::PrepareError;
use crate::workload::{Description, Generator, Options, Shape};
pub(crate) use binding::Binding;
pub use binding::Unrecorded;
pub(crate) use cost::{Contribution, Cost, Footprint, Load, spending};
use promised::Row;

/// [`Description::needs`] of a workload that creates and deletes a table, and also needs these operations.
macro_rules! table_and {
    ($($operation:literal),* $(,)?) => {
        &["CreateTable", "DescribeTable", "DeleteTable", $($operation),*]
    };
}
pub(crate) use table_and;

/// What the file of a workload imports, for its descriptor and its binding to DynamoDB.
pub(crate) mod prelude {
    pub(crate) use async_trait::async_trait;
    pub(crate) use growler_checker::dynamodb::item::Layout;
    pub(crate) use growler_checker::finding::Note;
    pub(crate) use serde_json::Value;

    pub(crate) use super::{
        Audited, Binding, Cause, Contribution, Cost, Descriptor, External, Footprint, Load, Object,
        PrepareError, Scenario, TableKind, model_checks, promised, spending, table_and,
    };
    pub(crate) use crate::dynamodb::{Answer, Client, Failure, Item, Number, Outcome, Pairs};
    pub(crate) use crate::set_up::retry::Retrier;
    pub(crate) use crate::tables::{ItemKey, Table};
    pub(crate) use crate::workload::{
        Completion, Deadline, Description, Generator, Invocation, Journal, Service, SetUpError, Shape,
    };
}

/// A built-in workload.
pub struct Descriptor {
    /// What `growler list workloads` shows.
    pub description: Description,
    pub(crate) scenario: Scenario,
    /// What each target promises. The first row that applies decides, and each target needs one that always does.
    pub(crate) promised: &'static [Row],
    pub(crate) dynamodb: fn(&Shape, &Options) -> Box<dyn Binding>,
    /// The tables of its DynamoDB binding.
    pub tables: TableKind,
    /// The IAM actions that do not follow from [`Description::needs`]: those of optional requests and of transaction parts.
    pub(crate) actions: &'static [&'static str],
    /// What it is expected to spend on DynamoDB.
    pub cost: fn(&Load) -> Cost,
    /// What each of its operations is expected to contribute to a verdict.
    pub contribution: Contribution,
    /// What each operation in its history takes.
    pub footprint: Footprint,
    pub(crate) audit: Option<Audited>,
    pub(crate) external: Option<External>,
}

impl Descriptor {
    pub(crate) fn name(&self) -> &'static str {
        self.description.name
    }
}

/// The checks of a history of a workload against a promise.
pub(crate) type Checks = fn(&Description, &Shape, &str) -> Vec<Box<dyn Check>>;

/// How a workload's history is judged, whatever the protocol.
pub(crate) struct Scenario {
    /// The functions that must succeed at least once.
    pub(crate) functions: &'static [&'static str],
    /// Whether its clients write to the same items at the same time on purpose.
    pub(crate) races: bool,
    pub(crate) checks: Checks,
}

impl Scenario {
    /// The checks against `promise`. None if `description` does not list it.
    pub(crate) fn checks(
        &self,
        description: &Description,
        shape: &Shape,
        promise: &str,
    ) -> Vec<Box<dyn Check>> {
        if !description.promises.contains(&promise) {
            return Vec::new();
        }
        (self.checks)(description, shape, promise)
    }
}

/// The checks of the workload's data model.
pub(crate) fn model_checks(description: &Description, shape: &Shape, promise: &str) -> Vec<Box<dyn Check>> {
    checks_on_terms(description.model, promise, &shape.terms).unwrap_or_default()
}

/// The tables that a workload needs. They decide its regions, its archive and whether `watch` can run it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TableKind {
    /// One table without special features, which may exist already. Only this kind can be watched.
    Plain {
        /// Whether the history can hold the registers that a watch carries across its windows.
        carries_keys: bool,
    },
    /// A table with secondary indexes.
    Indexed,
    /// A table with a stream.
    Streamed,
    /// A table with a time to live.
    Expiring,
    /// A quiet table, and a noisy one with provisioned capacity.
    Neighbours,
    /// An eventually consistent global table.
    Global,
    /// A strongly consistent global table.
    StrongGlobal,
    /// An indexed table that is backed up and restored.
    Restored,
    /// Several tables with drawn keys.
    Generated {
        /// Whether they also have indexes and streams.
        has_indexes: bool,
    },
}

/// The guarantee of DynamoDB that a workload tests in an audit. The fields are those of [`crate::audit::Guarantee`].
pub(crate) struct Audited {
    /// Its row in the report, from 0. A new one takes the next number.
    pub(crate) position: usize,
    pub(crate) statement: &'static str,
    pub(crate) source: &'static str,
    pub(crate) causes: &'static [Cause],
}

/// The sources that several guarantees share.
impl Audited {
    pub(crate) const READS: &str = "Developer Guide, DynamoDB read consistency";
    pub(crate) const GLOBAL_TABLES: &str = "Developer Guide, How DynamoDB global tables work";
    pub(crate) const CONDITIONS: &str = "Developer Guide, Condition expressions";
    pub(crate) const TRANSACTIONS: &str = "Developer Guide, DynamoDB transactions: how it works";
}

/// A workload's binding to the protocol of external clients (`docs/guides/other-systems.md#external-clients`).
pub(crate) struct External {
    /// Its place in [`crate::external::workloads`].
    pub(crate) position: usize,
    pub(crate) object: Object,
    /// The functions of the protocol that a client must offer.
    pub(crate) needs: &'static [&'static str],
    /// The promises that it can be checked against, the default first.
    pub(crate) promises: &'static [&'static str],
    pub(crate) generator: fn(&Shape) -> Box<dyn Generator>,
}

/// A built-in workload that only an external client can serve. Audits, IAM policies and cost estimates do not know it.
pub(crate) struct ExternalOnly {
    /// It has no `stores`, its `needs` are functions of the protocol, and the first of its `promises` is the default.
    pub(crate) description: Description,
    pub(crate) scenario: Scenario,
    pub(crate) object: Object,
    pub(crate) generator: fn(&Shape) -> Box<dyn Generator>,
}

/// The kinds of object that the protocol of external clients has functions for.
#[derive(Clone, Copy)]
pub(crate) enum Object {
    Register,
    Set,
    Counter,
    Accounts,
    /// Lists or registers in transactions.
    Transactions {
        lists: bool,
    },
    /// Locks, with the argument of an `acquire`.
    Lock(fn() -> serde_json::Value),
    Queue,
    Log,
    IdSource,
}

impl External {
    /// Every isolation level, the default first.
    pub(crate) const ISOLATION: &[&str] = &[
        "serializable",
        "read-uncommitted",
        "strong-session-read-uncommitted",
        "strong-read-uncommitted",
        "read-committed",
        "strong-session-read-committed",
        "strong-read-committed",
        "read-atomic",
        "causal",
        "snapshot-isolation",
        "strong-session-snapshot-isolation",
        "strong-snapshot-isolation",
        "strong-session-serializable",
        "dynamodb-region",
        "strict-serializable",
    ];
}
