//! DynamoDB's guarantees, where AWS documents them, and the workload that tests each.

use super::cause::Cause;
use crate::registry::workloads;
use crate::workload::Description;

/// One row of an audit.
#[derive(Debug)]
pub struct Guarantee {
    /// The workload that tests it, whose name also identifies it.
    pub workload: &'static str,
    /// What is guaranteed.
    pub statement: &'static str,
    /// The page of AWS's documentation.
    pub source: &'static str,
    /// What contradicts it. The first guarantee that lists a cause is the general one; later ones are special cases, which
    /// only their own workload can break.
    pub(super) causes: &'static [Cause],
}

impl Guarantee {
    /// The description of its workload.
    #[must_use]
    pub fn description(&self) -> Option<&'static Description> {
        workloads().iter().copied().find(|description| description.name == self.workload)
    }

    /// The guarantee that this cause breaks wherever it is found.
    pub(super) fn broken_by(cause: Cause) -> Option<&'static str> {
        GUARANTEES
            .iter()
            .find(|guarantee| guarantee.causes.contains(&cause))
            .map(|guarantee| guarantee.workload)
    }
}

const READS: &str = "Developer Guide, DynamoDB read consistency";
const GLOBAL_TABLES: &str = "Developer Guide, How DynamoDB global tables work";
const CONDITIONS: &str = "Developer Guide, Condition expressions";
const TRANSACTIONS: &str = "Developer Guide, DynamoDB transactions: how it works";

/// Every guarantee, in the order of the report.
pub const GUARANTEES: &[Guarantee] = &[
    Guarantee {
        workload: "register",
        statement: "a strongly consistent read reflects every acknowledged write, and a write returns the item it replaced",
        source: READS,
        causes: &[Cause::LostWrites, Cause::Reads, Cause::StaleImages, Cause::ReturnValues],
    },
    Guarantee {
        workload: "cas-register",
        statement: "a conditional write is applied if and only if its condition is true",
        source: CONDITIONS,
        causes: &[Cause::Conditions],
    },
    Guarantee {
        workload: "upsert",
        statement: "when clients race to create an item with attribute_not_exists, exactly one succeeds",
        source: CONDITIONS,
        causes: &[Cause::Conditions],
    },
    Guarantee {
        workload: "mutex",
        statement: "a lock built on conditional writes has one holder at a time",
        source: CONDITIONS,
        causes: &[Cause::Conditions, Cause::Locks],
    },
    Guarantee {
        workload: "counter",
        statement: "concurrent increments are atomic: none is lost, and each returns the value it found",
        source: "Developer Guide, Working with items: atomic counters",
        causes: &[Cause::Counters],
    },
    Guarantee {
        workload: "item",
        statement: "an update of several attributes is atomic",
        source: TRANSACTIONS,
        causes: &[Cause::TornItems],
    },
    Guarantee {
        workload: "scan",
        statement: "a strongly consistent Query or Scan returns each matching item exactly once across its pages",
        source: "API Reference, Scan: ConsistentRead",
        causes: &[Cause::Pagination],
    },
    Guarantee {
        workload: "set",
        statement: "an eventually consistent Query eventually returns every item written",
        source: READS,
        causes: &[Cause::Convergence],
    },
    Guarantee {
        workload: "batch",
        statement: "a batch processes exactly the items that it does not list as unprocessed",
        source: "API Reference, BatchWriteItem",
        causes: &[Cause::BatchWrites, Cause::BatchReads],
    },
    Guarantee {
        workload: "index",
        statement: "local secondary indexes are strongly consistent, and global ones eventually consistent",
        source: "Developer Guide, Improving data access with secondary indexes",
        causes: &[Cause::Indexes],
    },
    Guarantee {
        workload: "bank",
        statement: "a transaction is applied and read atomically",
        source: TRANSACTIONS,
        causes: &[Cause::Atomicity],
    },
    Guarantee {
        workload: "list-append",
        statement: "transactions are serializable, and retries with the same ClientRequestToken are idempotent",
        source: TRANSACTIONS,
        causes: &[Cause::Isolation, Cause::Tokens],
    },
    Guarantee {
        workload: "ring",
        statement: "transactions are serializable under heavy contention",
        source: TRANSACTIONS,
        causes: &[Cause::Isolation],
    },
    Guarantee {
        workload: "long-fork",
        statement: "all transactional reads see writes in the same order",
        source: TRANSACTIONS,
        causes: &[Cause::Isolation],
    },
    Guarantee {
        workload: "rw-register",
        statement: "a transaction's conditions are true when it commits",
        source: TRANSACTIONS,
        causes: &[Cause::TransactionConditions],
    },
    Guarantee {
        workload: "cancel",
        statement: "a cancelled transaction has no effect, and undoes no other write",
        source: TRANSACTIONS,
        causes: &[Cause::Cancellation],
    },
    Guarantee {
        workload: "stream",
        statement: "a stream delivers each change to an item exactly once, in order",
        source: "Developer Guide, Change data capture for DynamoDB Streams",
        causes: &[Cause::Streams],
    },
    Guarantee {
        workload: "ttl",
        statement: "an item does not expire before its time to live, including an extended one",
        source: "Developer Guide, Using time to live (TTL) in DynamoDB",
        causes: &[Cause::Expiry],
    },
    Guarantee {
        workload: "global-table",
        statement: "the regions of a global table converge, and lose a write only to a conflicting one",
        source: GLOBAL_TABLES,
        causes: &[Cause::Replication],
    },
    Guarantee {
        workload: "global-table-strong",
        statement: "with multi-region strong consistency, an item is linearizable across regions",
        source: GLOBAL_TABLES,
        causes: &[Cause::StrongReplication],
    },
    Guarantee {
        workload: "restore",
        statement: "a restored table and its indexes hold each item as it was around the requested time",
        source: "API Reference, CreateBackup and RestoreTableToPointInTime",
        causes: &[Cause::Restores],
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_docs_list_every_guarantee_and_cause() {
        let page = include_str!("../../../docs/guarantees.md").to_lowercase();
        for Guarantee { workload, statement, source, .. } in GUARANTEES {
            assert!(page.contains(&format!("| `{workload}` | {}.", statement.to_lowercase())), "{statement}");
            assert!(page.contains(&source.to_lowercase()), "{source}");
        }
        let page = include_str!("../../../docs/audit.md");
        for cause in Cause::ALL {
            assert!(page.contains(&format!("`{}`", cause.name())), "{cause:?}");
        }
    }
}
