//! All that growler knows of a workload, in one [`Descriptor`] beside its code.
//!
//! Its [`Scenario`] and its generators know no protocol. [`DynamoDb`] creates a [`Workload`], which sends the operations as
//! DynamoDB's requests, and [`External`] maps them to calls of an external client. Each of the two builds a generator for
//! what its protocol can express.

pub mod cost;
pub(crate) mod promised;

use std::ops::RangeInclusive;
use std::time::Duration;

use growler_checker::history::REPLICA_READ;
use growler_checker::promise::checks_on_terms;
use growler_checker::verdict::Check;
use serde::Serialize;

use crate::audit::Cause;
use crate::workload::{Generator, Shape, Workload};
use cost::{Contribution, Cost, Footprint, Load};
use promised::Row;

/// [`Descriptor::needs`] of a workload that creates and deletes a table, and also needs these operations.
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

    pub(crate) use super::cost::{Contribution, Cost, Footprint, Load, spending};
    pub(crate) use super::{
        Audited, Descriptor, DynamoDb, External, Object, Scenario, TableKind, model_checks, promised,
        table_and,
    };
    pub(crate) use crate::audit::Cause;
    pub(crate) use crate::dynamodb::{Answer, Client, Failure, Item, Number, Outcome, Pairs};
    pub(crate) use crate::set_up::error::SetUpError;
    pub(crate) use crate::set_up::retry::Retrier;
    pub(crate) use crate::tables::{ItemKey, Table};
    pub(crate) use crate::workload::{Completion, Generator, Invocation, Journal, Service, Shape, Workload};
}

/// A workload: a built-in one, or the user's own. Its JSON is what `growler list workloads` shows.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Descriptor {
    /// Its name on the command line.
    pub name: &'static str,
    /// One sentence for people.
    pub about: &'static str,
    /// Replication modes of the bundled store that can run it.
    pub stores: &'static [&'static str],
    /// The model in `growler list models` that its history follows.
    pub model: &'static str,
    /// Promises it can be checked against.
    pub promises: &'static [&'static str],
    /// The operations that the system must offer: DynamoDB's, or an external client's functions.
    pub needs: &'static [&'static str],
    /// Whether some of its reads may be late whatever the promise: those of an index.
    pub lags: bool,
    /// How its history is judged.
    #[serde(skip)]
    pub scenario: Scenario,
    /// Its binding to DynamoDB's protocol. Audits, IAM policies and cost estimates know no workload without one.
    #[serde(skip)]
    pub dynamodb: Option<DynamoDb>,
    /// Its binding to the protocol of external clients.
    #[serde(skip)]
    pub external: Option<External>,
}

impl Descriptor {
    /// The base of a descriptor that lacks some parts. It has no binding, and no checks.
    pub const EMPTY: Self = Self {
        name: "",
        about: "",
        stores: &[],
        model: "",
        promises: &[],
        needs: &[],
        lags: false,
        scenario: Scenario { functions: &[], races: true, checks: |_, _, _| Vec::new() },
        dynamodb: None,
        external: None,
    };

    /// The workload for one run with growler's own client. None if it has no binding to DynamoDB.
    #[must_use]
    pub fn create(&self, shape: &Shape) -> Option<Box<dyn Workload>> {
        self.dynamodb.map(|binding| (binding.create)(shape))
    }

    /// The checks of a history against `promise`. None if it is not among [`Self::promises`].
    #[must_use]
    pub fn checks(&self, shape: &Shape, promise: &str) -> Vec<Box<dyn Check>> {
        if !self.promises.contains(&promise) {
            return Vec::new();
        }
        (self.scenario.checks)(self, shape, promise)
    }

    /// The functions that must be `ok` at least once for a run of `workload` to mean anything.
    #[must_use]
    pub fn functions(&self, workload: &dyn Workload) -> Vec<&'static str> {
        let replica_read = workload.reads_replicas().then_some(REPLICA_READ);
        self.scenario.functions.iter().copied().chain(replica_read).collect()
    }

    /// Its tables, if it has a binding to DynamoDB.
    #[must_use]
    pub fn tables(&self) -> Option<TableKind> {
        self.dynamodb.map(|binding| binding.tables)
    }

    /// How many regions it runs in. None if it uses one region and no replicas.
    #[must_use]
    pub fn regions(&self) -> Option<RangeInclusive<usize>> {
        use TableKind::{
            Expiring, Generated, Global, Indexed, Neighbours, Plain, Restored, Streamed, StrongGlobal,
        };
        match self.tables()? {
            Global => Some(2..=usize::MAX),
            StrongGlobal => Some(3..=3),
            Plain { .. } | Generated { .. } | Indexed | Streamed | Expiring | Neighbours | Restored => None,
        }
    }

    /// Whether it can run beside other workloads. Those that cannot may crash the server, or need other faults or targets.
    #[must_use]
    pub fn can_share_a_run(&self) -> bool {
        use TableKind::{Indexed, Plain, Streamed};
        match self.tables() {
            Some(kind) => matches!(kind, Plain { .. } | Indexed | Streamed),
            None => self.external.is_some(),
        }
    }

    /// Whether the bundled store needs an archive for it.
    #[must_use]
    pub fn needs_archive(&self) -> bool {
        self.tables() == Some(TableKind::Restored)
    }

    /// Whether a remote endpoint gets it only on request, because it creates replicas or backups.
    #[must_use]
    pub fn is_opt_in(&self) -> bool {
        self.regions().is_some() || self.needs_archive()
    }

    /// The shortest load that can decide anything. A restore needs writes before and after the tolerated window.
    #[must_use]
    pub fn min_duration(&self, restore_tolerance: Duration) -> Duration {
        if self.needs_archive() {
            restore_tolerance.saturating_mul(2).saturating_add(Duration::from_secs(4))
        } else {
            Duration::ZERO
        }
    }
}

/// How a workload's history is judged, whatever the protocol.
#[derive(Debug, Clone, Copy)]
pub struct Scenario {
    /// The functions that must succeed at least once.
    pub(crate) functions: &'static [&'static str],
    /// Whether its clients write to the same items at the same time on purpose.
    pub races: bool,
    pub(crate) checks: Checks,
}

/// The checks of a history of a workload against a promise.
type Checks = fn(&Descriptor, &Shape, &str) -> Vec<Box<dyn Check>>;

/// The checks of the workload's data model.
pub(crate) fn model_checks(descriptor: &Descriptor, shape: &Shape, promise: &str) -> Vec<Box<dyn Check>> {
    checks_on_terms(descriptor.model, promise, &shape.terms).unwrap_or_default()
}

/// A workload's binding to DynamoDB's protocol.
#[derive(Debug, Clone, Copy)]
pub struct DynamoDb {
    pub(crate) create: fn(&Shape) -> Box<dyn Workload>,
    /// What each target promises. The first row that applies decides, and each target needs one that always does.
    pub(crate) promised: &'static [Row],
    pub(crate) tables: TableKind,
    /// The IAM actions that do not follow from [`Descriptor::needs`]: those of optional requests and of transaction parts.
    pub(crate) actions: &'static [&'static str],
    /// What it is expected to spend on DynamoDB.
    pub cost: fn(&Load) -> Cost,
    /// What each of its operations is expected to contribute to a verdict.
    pub contribution: Contribution,
    /// What each operation in its history takes.
    pub footprint: Footprint,
    pub(crate) audit: Option<Audited>,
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

impl TableKind {
    /// Names what lags behind the writes to such a table, and must catch up during the final reads. `None` if nothing does.
    #[must_use]
    pub fn lagging_part(self) -> Option<&'static str> {
        match self {
            Self::Streamed => Some("the stream"),
            Self::Global => Some("the regions"),
            Self::Indexed => Some("global indexes"),
            Self::Generated { has_indexes } => has_indexes.then_some("remaining cases, indexes or streams"),
            Self::Plain { .. } | Self::Expiring | Self::Neighbours | Self::StrongGlobal | Self::Restored => {
                None
            }
        }
    }
}

/// The guarantee of DynamoDB that a workload tests in an audit. The fields are those of [`crate::audit::Guarantee`].
#[derive(Debug, Clone, Copy)]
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
#[derive(Debug, Clone, Copy)]
pub struct External {
    /// Its place in [`crate::external::workloads`].
    pub(crate) position: usize,
    pub(crate) object: Object,
    /// The functions of the protocol that a client must offer.
    pub(crate) needs: &'static [&'static str],
    /// The promises that it can be checked against, the default first.
    pub(crate) promises: &'static [&'static str],
    pub(crate) generator: fn(&Shape) -> Box<dyn Generator>,
}

/// The kinds of object that the protocol of external clients has functions for.
#[derive(Debug, Clone, Copy)]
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
