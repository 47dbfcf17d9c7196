//! Anomalies of linearizability: registers first, then queues.

use super::descriptor::anomalies;
use super::expected;

const ATOMIC_REQUESTS: &str =
    "Each request on an item takes effect atomically, at one instant between the request and its response.";

anomalies! {
    NONLINEARIZABLE = "nonlinearizable",
        about: "no sequential order consistent with real time explains the responses",
        parent: None, severity: Inconsistent, cause: General(LostWrites), outdated: false,
        script: Replay, expected: Some(ATOMIC_REQUESTS);
    NONSEQUENTIAL = "nonsequential",
        about: "no single order of all operations that respects each process's order explains the responses",
        parent: Some(NONLINEARIZABLE), severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Replay, expected: None;
    STALE_READ = "stale-read",
        about: "a read returned an overwritten value; the newer write is not known to be lost, because it was \
            observed then or later, was overwritten, or was missed by only this read",
        parent: Some(NONLINEARIZABLE), severity: Stale, cause: General(Reads), outdated: true,
        script: Replay,
        expected: Some("A strongly consistent read reflects every write that was acknowledged before it was sent.");
    LOST_WRITE = "lost-write",
        about: "an acknowledged or observed write disappeared permanently: its value was never observed again, and \
            the previous value was observed by at least two later operations and never overwritten, or a later write \
            acted on it; or the replicas converged without an acknowledged write that nothing had superseded",
        parent: Some(NONLINEARIZABLE), severity: Lost, cause: General(LostWrites), outdated: true,
        script: Replay, expected: Some(expected::DURABLE_WRITES);
    LOST_UPDATE = "lost-update",
        about: "two writes were based on the same state of an item: both replaced the same value or absence, or a \
            condition succeeded on a value that was already overwritten",
        parent: Some(NONLINEARIZABLE), severity: Corrupt, cause: General(LostWrites), outdated: true,
        script: Replay, expected: Some(expected::SERIAL_WRITES);
    STALE_IMAGE = "stale-image",
        about: "a write was lost, or the next one returned an outdated old image: an unconditional write or a failed \
            condition reported a value or absence that was already overwritten, so either the intervening write was \
            lost, or the image was not read atomically with the write",
        parent: Some(LOST_UPDATE), severity: Inconsistent, cause: General(StaleImages), outdated: true,
        script: Replay, expected: Some(expected::CURRENT_IMAGES);
    PHANTOM_VALUE = "phantom-value",
        about: "a value was observed that was never written: no write of it exists, or only one that started later \
            and definitely failed",
        parent: Some(NONLINEARIZABLE), severity: Corrupt, cause: General(Reads), outdated: false,
        script: Replay, expected: Some(expected::ONLY_WRITTEN_VALUES);
    ABORTED_READ = "aborted-read",
        about: "the value of a failed write was observed: every write of that value invoked by then definitely \
            failed (G1a); or a failed increment, remove or transfer was applied",
        parent: Some(NONLINEARIZABLE), severity: Corrupt, cause: General(LostWrites), outdated: false,
        script: Replay, expected: Some(expected::NO_EFFECT_IF_REJECTED);
    FUTURE_READ = "future-read",
        about: "a value was observed before the write of that value was invoked",
        parent: Some(NONLINEARIZABLE), severity: Inconsistent, cause: General(Reads), outdated: false,
        script: Replay, expected: Some(expected::ONLY_WRITTEN_VALUES);
    WRONG_VERSION = "wrong-version",
        about: "a value was returned with the wrong version: no write of the value has that version, or one version \
            was returned with two values",
        parent: None, severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Permitted, expected: None;
    RESURRECTED = "resurrected",
        about: "a deleted item or removed element is permanently present: after the delete it was never absent \
            again, and its value was observed by at least two operations or replaced by a later write; or a response \
            whose version includes the delete returned the deleted value",
        parent: Some(NONLINEARIZABLE), severity: Corrupt, cause: General(LostWrites), outdated: true,
        script: Replay, expected: Some(expected::DURABLE_WRITES);
    DOUBLE_APPLY = "double-apply",
        about: "one write was applied twice: the value of a retried or indeterminate write reappeared permanently \
            after it was overwritten, or was overwritten twice; or a list holds an append twice; or an increment, \
            transfer or set element counts twice",
        parent: Some(NONLINEARIZABLE), severity: Corrupt, cause: General(LostWrites), outdated: true,
        script: Replay, expected: Some(expected::AT_MOST_ONCE);
    CONDITION_REFUSED = "condition-failed-though-it-held",
        about: "a write was rejected although its condition was true throughout",
        parent: Some(NONLINEARIZABLE), severity: Inconsistent, cause: General(Conditions), outdated: false,
        script: Replay, expected: Some(expected::ATOMIC_CONDITIONS);
    CONDITION_ACCEPTED = "condition-held-though-it-failed",
        about: "a write was applied despite a false condition: the value it replaced did not satisfy the condition, \
            or the required value had not been written yet",
        parent: Some(NONLINEARIZABLE), severity: Corrupt, cause: General(Conditions), outdated: false,
        script: Replay, expected: Some(expected::ATOMIC_CONDITIONS);
    DOUBLE_DEQUEUE = "double-dequeue",
        about: "an element was dequeued more often than it had been enqueued",
        parent: Some(NONLINEARIZABLE), severity: Corrupt, cause: Certain(Other), outdated: false,
        script: Replay, expected: Some(ATOMIC_REQUESTS);
    LOST_ENQUEUE = "lost-enqueue",
        about: "an acknowledged enqueue was lost: the element was never dequeued, and a later dequeue or drain found \
            the queue empty, or a FIFO queue returned a later element",
        parent: Some(NONLINEARIZABLE), severity: Lost, cause: Certain(Other), outdated: false,
        script: Replay, expected: Some(ATOMIC_REQUESTS);
    OUT_OF_ORDER_DEQUEUE = "out-of-order-dequeue",
        about: "a FIFO queue returned an element before one that had been enqueued earlier",
        parent: Some(NONLINEARIZABLE), severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Replay, expected: Some(ATOMIC_REQUESTS);
    FALSE_EMPTY = "false-empty",
        about: "a non-empty queue was reported empty: at every moment of the operation it held an element that was \
            dequeued later",
        parent: Some(NONLINEARIZABLE), severity: Inconsistent, cause: Certain(Other), outdated: false,
        script: Replay, expected: Some(ATOMIC_REQUESTS);
}
