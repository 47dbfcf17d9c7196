//! Anomalies of a run as a whole: crashes, recovery, objectives and replica placement.

use super::descriptor::anomalies;

anomalies! {
    NOT_RECOVERED = "not-recovered",
        about: "the system missed the recovery deadline while no fault was active",
        parent: None, severity: Inconsistent, cause: Certain(Availability), outdated: false,
        script: Replay,
        expected: Some("The system serves requests again within --recovery after the faults are healed.");
    NODE_CRASHED = "node-crashed",
        about: "a node crashed, or could not restart from its own data",
        parent: None, severity: Inconsistent, cause: Certain(Availability), outdated: false,
        script: Replay,
        expected: Some("A node runs until it is stopped, and restarts from its own data.");
    SLO_MISSED = "slo-missed",
        about: "a latency, throughput, availability or recovery time is beyond its objective",
        parent: None, severity: Service, cause: Certain(Availability), outdated: false,
        script: Replay, expected: None;
    UNDER_REPLICATED = "under-replicated",
        about: "after the faults were healed, a partition did not regain all its replicas",
        parent: None, severity: Service, cause: Certain(Availability), outdated: false,
        script: Replay, expected: None;
    MISPLACED_REPLICA = "misplaced-replica",
        about: "after the faults were healed, a replica stayed on a node that left, or needlessly shared a zone",
        parent: None, severity: Service, cause: Certain(Availability), outdated: false,
        script: Replay, expected: None;
    METASTABLE_FAILURE = "metastable-failure",
        about: "goodput did not return after a surge of load had ended",
        parent: None, severity: Service, cause: Certain(Availability), outdated: false,
        script: Replay, expected: None;
}
