//! Anomalies of eventual consistency: convergence, sets, siblings, sessions and staleness.

use super::descriptor::anomalies;
use super::expected;

anomalies! {
    DIVERGED = "diverged",
        about: "replicas did not converge: they hold different versions of a key after the faults were healed and \
            writes stopped",
        parent: None, severity: Corrupt, cause: Inferred(Convergence), outdated: false,
        script: Permitted, expected: None;
    LOST_ELEMENT = "lost-element",
        about: "an element known to be in a set is missing from the final reads",
        parent: None, severity: Lost, cause: Inferred(Convergence), outdated: false,
        script: Replay, expected: Some(expected::DURABLE_WRITES);
    UNEXPECTED_ELEMENT = "unexpected-element",
        about: "a read returned an element that was never added, or whose add failed",
        parent: None, severity: Corrupt, cause: General(Reads), outdated: false,
        script: Replay, expected: Some(expected::ONLY_WRITTEN_VALUES);
    DUPLICATE_ELEMENT = "duplicate-element",
        about: "one read of a set or list returned an element more than once",
        parent: None, severity: Inconsistent, cause: General(LostWrites), outdated: false,
        script: Replay, expected: Some(expected::AT_MOST_ONCE);
    STALE_ELEMENT = "stale-element",
        about: "a read missed an element known to be in the set before it started",
        parent: None, severity: Stale, cause: General(Reads), outdated: false,
        script: Permitted, expected: None;
    LOST_AGAINST_LWW = "lost-against-lww",
        about: "last-writer-wins kept the older write: an acknowledged write was lost although its timestamp is \
            higher than that of the surviving write",
        parent: None, severity: Lost, cause: Certain(Other), outdated: false,
        script: Replay, expected: None;
    SIBLING_LOST = "sibling-lost",
        about: "a concurrent write was dropped: no write superseded it, and it is not among the siblings",
        parent: None, severity: Lost, cause: Certain(Other), outdated: false,
        script: Replay, expected: None;
    FALSE_CONFLICT = "false-conflict",
        about: "two versions were returned as siblings although one superseded the other",
        parent: None, severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Replay, expected: None;
    UNRESOLVED_SIBLINGS = "unresolved-siblings",
        about: "siblings that a write had reconciled remain at the end of the run",
        parent: None, severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Replay, expected: None;
    UNAVAILABLE = "unavailable",
        about: "one side of a partition served fewer requests than required",
        parent: None, severity: Service, cause: Certain(Availability), outdated: false,
        script: Permitted, expected: None;
    SESSION_VIOLATED = "session-violated",
        about: "a client observed a state older than one it had written or read",
        parent: None, severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Permitted, expected: None;
    READ_YOUR_WRITES_VIOLATED = "read-your-writes-violated",
        about: "a read missed an earlier acknowledged write by the same client",
        parent: Some(SESSION_VIOLATED), severity: Inconsistent, cause: Certain(Other), outdated: true,
        script: Permitted, expected: None;
    MONOTONIC_READS_VIOLATED = "monotonic-reads-violated",
        about: "a read missed a write that the same client had already read",
        parent: Some(SESSION_VIOLATED), severity: Inconsistent, cause: Certain(Other), outdated: true,
        script: Permitted, expected: None;
    MONOTONIC_WRITES_VIOLATED = "monotonic-writes-violated",
        about: "one client's writes were reordered: a later write was ordered before an earlier one, or was observed \
            without it",
        parent: Some(SESSION_VIOLATED), severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Permitted, expected: None;
    WRITES_FOLLOW_READS_VIOLATED = "writes-follow-reads-violated",
        about: "a write overtook what its client had read: it was ordered before a write that the client had already \
            read, or was observed without it",
        parent: Some(SESSION_VIOLATED), severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Permitted, expected: None;
    CAUSALITY_VIOLATED = "causality-violated",
        about: "an effect was observed without its cause: an operation missed a write that causally precedes it, \
            through any clients and items, or observed a value that was never written",
        parent: None, severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Permitted, expected: None;
    TOO_STALE = "too-stale",
        about: "a read was staler than the configured bound",
        parent: None, severity: Stale, cause: Certain(Other), outdated: false,
        script: Permitted, expected: None;
}
