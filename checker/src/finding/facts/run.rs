//! The facts of findings about a run as a whole, not its history. The `results` crate finds them and writes their
//! explanations.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned.

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::facts;

facts! {
    /// The rule that a run as a whole breaks, with the nodes, times and figures concerned. Times count from the start of the run.
    enum RunFacts {
        Crash { node: String, at_ns: u64, reason: String },
        /// `node` served a `request` only at `recovered_ns`, or never. Without a partition, this is about the whole node.
        LateRecovery {
            node: String,
            partition: Option<String>,
            request: String,
            healed_ns: u64,
            allowed_ns: u64,
            recovered_ns: Option<u64>,
        },
        /// Some of the `keys` that were written had no successful final read: it `failed`, or was `not_attempted`.
        FinalReadsFailed { keys: u64, failed: u64, not_attempted: u64, example: Option<String> },
        ReplicaOnNonMember { cell: Option<String>, partition: String, node: String },
        TooFewReplicas { cell: Option<String>, partition: String, replicas: Vec<String>, expected: usize },
        TooFewZones { cell: Option<String>, partition: String, replicas: Vec<String>, used: usize, available: usize },
        /// Two partitions cover the hash, or none does.
        HashNotCoveredOnce { cell: Option<String>, hash: u64, is_overlap: bool },
        PlacementUnsettled { cell: Option<String> },
        /// `observed` is in the unit of the objective's figure, and absent if it is infinite.
        ObjectiveMissed { objective: String, observed: Option<f64>, samples: u64 },
        GoodputLost { surge_from_ns: u64, surge_to_ns: u64, deadline_ns: u64, before: Period, after: Period },
    }

    /// Figures for the requests that completed before or after a surge in load. Goodput is in requests per second.
    struct Period { goodput: f64, requests: u64, failed: u64, mean_latency_ns: u64 }
}

impl RunFacts {
    pub(super) fn explain(&self, _: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        anomaly.explanation.clone()
    }
}
