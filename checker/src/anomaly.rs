//! The catalogue of anomalies. A check may report only the names listed here.
//!
//! Names are public interface: users pass them to `--expect` and `--allow`, and scripts read them from `results.json`. A
//! name may have a parent, which also matches it: `--expect nonlinearizable` is satisfied by a `stale-read`.

pub mod dynamodb;
mod instance;

use std::sync::LazyLock;

pub use instance::{Anomaly, Dependency, DependencyKind, Dropped, Facet, Precedence};
use serde::Serialize;

#[allow(deprecated)]
pub use crate::deprecated::Kind;

/// One kind of anomaly, as `growler list anomalies` shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct AnomalyKind {
    /// Its name in verdicts and on the command line.
    pub name: &'static str,
    /// What happened, in one sentence.
    pub about: &'static str,
    /// The more general anomaly that this is a case of.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parent: Option<&'static str>,
}

/// No sequential order of the operations explains the responses.
pub const NONLINEARIZABLE: &str = "nonlinearizable";
/// A read returned an overwritten value, and the newer write is not known to be lost.
pub const STALE_READ: &str = "stale-read";
/// A write disappeared permanently, and the value that it overwrote is back.
pub const LOST_WRITE: &str = "lost-write";
/// Two operations replaced the same value or absence, or a condition held on a value already replaced.
pub const LOST_UPDATE: &str = "lost-update";
/// A write returned an outdated old image: either the image is stale, or a write was lost.
pub const STALE_IMAGE: &str = "stale-image";
/// A value was observed that was never written, or only by a later write that failed.
pub const PHANTOM_VALUE: &str = "phantom-value";
/// The value of a write that definitely failed was observed.
pub const ABORTED_READ: &str = "aborted-read";
/// A value was seen before its write was invoked.
pub const FUTURE_READ: &str = "future-read";
/// A value was returned with the wrong version.
pub const WRONG_VERSION: &str = "wrong-version";
/// A deleted item reappeared permanently.
pub const RESURRECTED: &str = "resurrected";
/// One write took effect twice.
pub const DOUBLE_APPLY: &str = "double-apply";
/// A write was rejected although its condition was true.
pub const CONDITION_REFUSED: &str = "condition-failed-though-it-held";
/// A write was applied although its condition was false.
pub const CONDITION_ACCEPTED: &str = "condition-held-though-it-failed";
/// An element was dequeued more often than it was enqueued.
pub const DOUBLE_DEQUEUE: &str = "double-dequeue";
/// An enqueued element was never dequeued, and later the queue was empty.
pub const LOST_ENQUEUE: &str = "lost-enqueue";
/// An element left a FIFO queue before an earlier one.
pub const OUT_OF_ORDER_DEQUEUE: &str = "out-of-order-dequeue";
/// A queue was found empty while something was in it.
pub const FALSE_EMPTY: &str = "false-empty";
/// The system did not serve again in time after the faults were healed.
pub const NOT_RECOVERED: &str = "not-recovered";
/// A node crashed, or cannot restart from its own data.
pub const NODE_CRASHED: &str = "node-crashed";
/// A latency, throughput, availability or recovery time is beyond its objective.
pub const SLO_MISSED: &str = "slo-missed";
/// After healing, a partition has too few replicas.
pub const UNDER_REPLICATED: &str = "under-replicated";
/// After healing, a replica is on a node that left, or shares a zone needlessly.
pub const MISPLACED_REPLICA: &str = "misplaced-replica";
/// Goodput stayed low after a surge had ended.
pub const METASTABLE_FAILURE: &str = "metastable-failure";
/// The balances of one snapshot do not add up.
pub const WRONG_TOTAL: &str = "wrong-total";
/// The total balance grew permanently.
pub const MONEY_CREATED: &str = "money-created";
/// The total balance shrank permanently.
pub const MONEY_LOST: &str = "money-lost";
/// A snapshot shows half of a transfer.
pub const TORN_READ: &str = "torn-read";
/// An account went below zero.
pub const NEGATIVE_VALUE: &str = "negative-value";
/// An account was read that does not exist.
pub const UNEXPECTED_KEY: &str = "unexpected-key";
/// An account that exists was read without a balance.
pub const NIL_BALANCE: &str = "nil-balance";
/// Replicas still hold different things after the faults were healed and the writes had stopped.
pub const DIVERGED: &str = "diverged";
/// An element was added, and later reads do not have it.
pub const LOST_ELEMENT: &str = "lost-element";
/// An element was read that cannot have been added.
pub const UNEXPECTED_ELEMENT: &str = "unexpected-element";
/// An element was twice in one read.
pub const DUPLICATE_ELEMENT: &str = "duplicate-element";
/// A read that began after an element was known to be there did not have it.
pub const STALE_ELEMENT: &str = "stale-element";
/// A last-writer-wins store kept a write with a lower timestamp.
pub const LOST_AGAINST_LWW: &str = "lost-against-lww";
/// A write disappeared although no write superseded it.
pub const SIBLING_LOST: &str = "sibling-lost";
/// A write and one that it had replaced were shown as siblings.
pub const FALSE_CONFLICT: &str = "false-conflict";
/// Siblings that were reconciled are still there in the end.
pub const UNRESOLVED_SIBLINGS: &str = "unresolved-siblings";
/// One side of a partition served fewer requests than required.
pub const UNAVAILABLE: &str = "unavailable";
/// One of the four session guarantees was violated.
pub const SESSION_VIOLATED: &str = "session-violated";
/// A client's read misses a write of its own.
pub const READ_YOUR_WRITES_VIOLATED: &str = "read-your-writes-violated";
/// A client's read misses what an earlier one showed.
pub const MONOTONIC_READS_VIOLATED: &str = "monotonic-reads-violated";
/// A client's write was observed without an earlier write of that client.
pub const MONOTONIC_WRITES_VIOLATED: &str = "monotonic-writes-violated";
/// A client's write was observed without a write that the client had read before.
pub const WRITES_FOLLOW_READS_VIOLATED: &str = "writes-follow-reads-violated";
/// An effect was seen without its cause.
pub const CAUSALITY_VIOLATED: &str = "causality-violated";
/// A read was staler than the configured bound.
pub const TOO_STALE: &str = "too-stale";

/// No order of the transactions explains what they read.
pub const NONSERIALIZABLE: &str = "nonserializable";
/// A cycle of write-write dependencies: alone, or with session, per-item or real-time order.
pub const G0: [&str; 4] = ["G0", "G0-process", "G0-key-realtime", "G0-realtime"];
/// A cycle of write-write and write-read dependencies, in the same four orders as [`G0`].
pub const G1C: [&str; 4] = ["G1c", "G1c-process", "G1c-key-realtime", "G1c-realtime"];
/// A cycle with exactly one anti-dependency.
pub const G_SINGLE: [&str; 4] =
    ["G-single", "G-single-process", "G-single-key-realtime", "G-single-realtime"];
/// A cycle with several anti-dependencies, none of them adjacent.
pub const G_NONADJACENT: [&str; 4] =
    ["G-nonadjacent", "G-nonadjacent-process", "G-nonadjacent-key-realtime", "G-nonadjacent-realtime"];
/// A cycle with adjacent anti-dependencies.
pub const G2_ITEM: [&str; 4] = ["G2-item", "G2-item-process", "G2-item-key-realtime", "G2-item-realtime"];
/// A transaction saw one part of another and missed another part.
pub const FRACTURED_READ: &str = "fractured-read";
/// A transaction read a value that its writer overwrote or appended to before it committed (G1b).
pub const INTERMEDIATE_READ: &str = "intermediate-read";
/// A transaction did not see its own writes.
pub const INTERNAL: &str = "internal";
/// Two reads of a list contradict each other about the order of its elements.
pub const INCOMPATIBLE_ORDER: &str = "incompatible-order";

const fn kind(name: &'static str, parent: Option<&'static str>, about: &'static str) -> AnomalyKind {
    AnomalyKind { name, about, parent }
}

/// A dependency cycle: its family, and which order it needs to close. Each definition is complete in itself.
#[rustfmt::skip]
macro_rules! cycle {
    (G0, $order:tt) => { cycle!(G0, $order, "dirty write", "of write-write dependencies") };
    (G1C, $order:tt) => {
        cycle!(G1C, $order, "circular information flow", "of write-read and write-write dependencies")
    };
    (G_SINGLE, $order:tt) => {
        cycle!(G_SINGLE, $order, "read skew", "with exactly one anti-dependency (a read that missed a write)")
    };
    (G_NONADJACENT, $order:tt) => {
        cycle!(G_NONADJACENT, $order, "long fork", "with non-adjacent anti-dependencies (reads that missed a write)")
    };
    (G2_ITEM, $order:tt) => {
        cycle!(G2_ITEM, $order, "write skew", "with adjacent anti-dependencies (reads that missed a write)")
    };
    ($family:ident, 0, $name:literal, $edges:literal) => {
        kind($family[0], Some(NONSERIALIZABLE), concat!($name, ": transactions form a cycle ", $edges))
    };
    ($family:ident, $order:tt, $name:literal, $edges:literal) => {
        kind($family[$order], Some($family[0]), concat!(
            $name, " under ", cycle!($order), ": transactions form a cycle ", $edges, " once that order is included"
        ))
    };
    (1) => { "each client's session order" };
    (2) => { "real-time order on each item" };
    (3) => { "real-time order" };
}

/// Every anomaly that a check may report, parents before their children.
#[must_use]
pub fn catalogue() -> &'static [AnomalyKind] {
    static ALL: LazyLock<Vec<AnomalyKind>> = LazyLock::new(|| [CATALOGUE, dynamodb::KINDS].concat());
    &ALL
}

const CATALOGUE: &[AnomalyKind] = &[
    kind(NONLINEARIZABLE, None, "no sequential order consistent with real time explains the responses"),
    kind(
        STALE_READ,
        Some(NONLINEARIZABLE),
        "a read returned an overwritten value; the newer write is not known to be lost, because it was \
         observed then or later, was overwritten, or was missed by only this read",
    ),
    kind(
        LOST_WRITE,
        Some(NONLINEARIZABLE),
        "an acknowledged or observed write disappeared permanently: its value was never observed again, \
         and the previous value was observed by at least two later operations and never overwritten, or a later \
         write acted on it; or the replicas converged without an acknowledged write that nothing had superseded",
    ),
    kind(
        LOST_UPDATE,
        Some(NONLINEARIZABLE),
        "two writes were based on the same state of an item: both replaced the same value or absence, or \
         a condition succeeded on a value that was already overwritten",
    ),
    kind(
        STALE_IMAGE,
        Some(LOST_UPDATE),
        "a write returned an outdated old image: an unconditional write or a failed condition reported a \
         value or absence that was already overwritten, so either the image was not read atomically with \
         the write, or the intervening write was lost",
    ),
    kind(
        PHANTOM_VALUE,
        Some(NONLINEARIZABLE),
        "a value was observed that was never written: no write of it exists, or only one that started \
         later and definitely failed",
    ),
    kind(
        ABORTED_READ,
        Some(NONLINEARIZABLE),
        "the value of a failed write was observed: every write of that value invoked by then definitely \
         failed (G1a); or a failed increment, remove or transfer was applied",
    ),
    kind(
        FUTURE_READ,
        Some(NONLINEARIZABLE),
        "a value was observed before the write of that value was invoked",
    ),
    kind(
        WRONG_VERSION,
        None,
        "a value was returned with the wrong version: no write of the value has that version, or one \
         version was returned with two values",
    ),
    kind(
        RESURRECTED,
        Some(NONLINEARIZABLE),
        "a deleted item or removed element reappeared permanently: after the delete it was never absent again, \
         and its value was observed by at least two operations or replaced by a later write; or a response whose \
         version includes the delete returned the deleted value",
    ),
    kind(
        DOUBLE_APPLY,
        Some(NONLINEARIZABLE),
        "one write was applied twice: the value of a retried or indeterminate write reappeared \
         permanently after it was overwritten, or was overwritten twice; or a list holds an append twice; \
         or an increment, transfer or set element counts twice",
    ),
    kind(
        CONDITION_REFUSED,
        Some(NONLINEARIZABLE),
        "a write was rejected although its condition was true throughout",
    ),
    kind(
        CONDITION_ACCEPTED,
        Some(NONLINEARIZABLE),
        "a write was applied despite a false condition: the value it replaced did not satisfy the \
         condition, or the required value had not been written yet",
    ),
    kind(
        DOUBLE_DEQUEUE,
        Some(NONLINEARIZABLE),
        "an element was dequeued more often than it had been enqueued",
    ),
    kind(
        LOST_ENQUEUE,
        Some(NONLINEARIZABLE),
        "an acknowledged enqueue was lost: the element was never dequeued, and a later dequeue or drain \
         found the queue empty, or a FIFO queue returned a later element",
    ),
    kind(
        OUT_OF_ORDER_DEQUEUE,
        Some(NONLINEARIZABLE),
        "a FIFO queue returned an element before one that had been enqueued earlier",
    ),
    kind(
        FALSE_EMPTY,
        Some(NONLINEARIZABLE),
        "a non-empty queue was reported empty: at every moment of the operation it held an element that \
         was dequeued later",
    ),
    kind(NOT_RECOVERED, None, "the system missed the recovery deadline after the faults were healed"),
    kind(NODE_CRASHED, None, "a node crashed, or could not restart from its own data"),
    kind(SLO_MISSED, None, "a latency, throughput, availability or recovery time is beyond its objective"),
    kind(UNDER_REPLICATED, None, "after the faults were healed, a partition did not regain all its replicas"),
    kind(
        MISPLACED_REPLICA,
        None,
        "after the faults were healed, a replica stayed on a node that left, or needlessly shared a zone",
    ),
    kind(METASTABLE_FAILURE, None, "goodput did not return after a surge of load had ended"),
    kind(WRONG_TOTAL, None, "the balances in one transactional read do not sum to the initial total"),
    kind(
        MONEY_CREATED,
        Some(WRONG_TOTAL),
        "the total balance grew permanently: after the last transfer, all transactional reads return the \
         same total, and it is too high",
    ),
    kind(
        MONEY_LOST,
        Some(WRONG_TOTAL),
        "the total balance shrank permanently: after the last transfer, all transactional reads return \
         the same total, and it is too low",
    ),
    kind(
        TORN_READ,
        Some(WRONG_TOTAL),
        "a transactional read observed half of a concurrent transfer; later reads return the correct total",
    ),
    kind(NEGATIVE_VALUE, None, "a balance became negative although transfers are conditional"),
    kind(UNEXPECTED_KEY, None, "a read returned an account that does not exist"),
    kind(NIL_BALANCE, None, "a read returned an existing account without a balance"),
    kind(
        DIVERGED,
        None,
        "replicas did not converge: they hold different versions of a key after the faults were healed \
         and writes stopped",
    ),
    kind(LOST_ELEMENT, None, "an element known to be in a set is missing from the final reads"),
    kind(UNEXPECTED_ELEMENT, None, "a read returned an element that was never added, or whose add failed"),
    kind(DUPLICATE_ELEMENT, None, "one read of a set or list returned an element more than once"),
    kind(STALE_ELEMENT, None, "a read missed an element known to be in the set before it started"),
    kind(
        LOST_AGAINST_LWW,
        None,
        "last-writer-wins kept the older write: an acknowledged write was lost although its timestamp is \
         higher than that of the surviving write",
    ),
    kind(
        SIBLING_LOST,
        None,
        "a concurrent write was dropped: no write superseded it, and it is not among the siblings",
    ),
    kind(FALSE_CONFLICT, None, "two versions were returned as siblings although one superseded the other"),
    kind(UNRESOLVED_SIBLINGS, None, "siblings that a write had reconciled remain at the end of the run"),
    kind(UNAVAILABLE, None, "one side of a partition served fewer requests than required"),
    kind(SESSION_VIOLATED, None, "a client observed a state older than one it had written or read"),
    kind(
        READ_YOUR_WRITES_VIOLATED,
        Some(SESSION_VIOLATED),
        "a read missed an earlier acknowledged write by the same client",
    ),
    kind(
        MONOTONIC_READS_VIOLATED,
        Some(SESSION_VIOLATED),
        "a read missed a write that the same client had already read",
    ),
    kind(
        MONOTONIC_WRITES_VIOLATED,
        Some(SESSION_VIOLATED),
        "one client's writes were reordered: a later write was ordered before an earlier one, or was \
         observed without it",
    ),
    kind(
        WRITES_FOLLOW_READS_VIOLATED,
        Some(SESSION_VIOLATED),
        "a write overtook what its client had read: it was ordered before a write that the client had \
         already read, or was observed without it",
    ),
    kind(
        CAUSALITY_VIOLATED,
        None,
        "an effect was observed without its cause: an operation missed a write that causally precedes it, \
         through any clients and items, or observed a value that was never written",
    ),
    kind(TOO_STALE, None, "a read was staler than the configured bound"),
    kind(NONSERIALIZABLE, None, "no serial order of the transactions explains their results"),
    cycle!(G0, 0),
    cycle!(G0, 1),
    cycle!(G0, 2),
    cycle!(G0, 3),
    cycle!(G1C, 0),
    cycle!(G1C, 1),
    cycle!(G1C, 2),
    cycle!(G1C, 3),
    kind(
        FRACTURED_READ,
        Some(NONSERIALIZABLE),
        "a transaction observed only some of another transaction's writes",
    ),
    cycle!(G_SINGLE, 0),
    cycle!(G_SINGLE, 1),
    cycle!(G_SINGLE, 2),
    cycle!(G_SINGLE, 3),
    cycle!(G_NONADJACENT, 0),
    cycle!(G_NONADJACENT, 1),
    cycle!(G_NONADJACENT, 2),
    cycle!(G_NONADJACENT, 3),
    cycle!(G2_ITEM, 0),
    cycle!(G2_ITEM, 1),
    cycle!(G2_ITEM, 2),
    cycle!(G2_ITEM, 3),
    kind(
        INTERMEDIATE_READ,
        Some(NONSERIALIZABLE),
        "a transaction read another's intermediate state: a value that the writer overwrote or appended \
         to before it committed (G1b)",
    ),
    kind(INTERNAL, Some(NONSERIALIZABLE), "a transaction's read missed its own earlier write"),
    kind(
        INCOMPATIBLE_ORDER,
        Some(NONSERIALIZABLE),
        "reads disagree on the order of a list: two reads returned its elements in different orders, or \
         one transaction's appends were out of order",
    ),
];

/// The catalogue's entry of this name.
#[must_use]
pub fn find(name: &str) -> Option<&'static AnomalyKind> {
    catalogue().iter().find(|kind| kind.name == name)
}

/// Whether the name `named` matches the anomaly `found`: it is the same, a more general one, or a former name of it.
///
/// ```
/// use growler_checker::anomaly::admits;
/// assert!(admits("nonlinearizable", "stale-read"));
/// assert!(!admits("stale-read", "nonlinearizable"));
/// ```
#[must_use]
pub fn admits(named: &str, found: &str) -> bool {
    let mut current = Some(found);
    while let Some(name) = current {
        if name == named {
            return true;
        }
        current = find(name).and_then(|kind| kind.parent);
    }
    dynamodb::former_names(found).iter().any(|former| admits(named, former))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_parent_is_listed_before_its_children_and_names_are_unique() {
        for (at, kind) in catalogue().iter().enumerate() {
            let before = &catalogue()[..at];
            assert!(before.iter().all(|other| other.name != kind.name), "{} is listed twice", kind.name);
            if let Some(parent) = kind.parent {
                assert!(before.iter().any(|other| other.name == parent), "{} has no parent", kind.name);
            }
        }
    }

    #[test]
    fn a_name_admits_itself_and_its_cases_only() {
        assert!(admits("not-recovered", "not-recovered"));
        assert!(admits("wrong-total", "torn-read"));
        assert!(!admits("nonlinearizable", "wrong-total"));
        assert!(admits("nonserializable", "lost-stream-record") && admits("stale-read", "stale-index-entry"));
        assert!(!admits("stale-read", "page-out-of-order") && !admits("stale-image", "early-expiry"));
        assert!(admits("unlisted", "unlisted"), "a name always admits itself");
    }
}
