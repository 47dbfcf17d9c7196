//! The verdict of a run, and what it is decided from: the run's coverage, the events of its nodes, and how it ended.
//!
//! [`Verdict`] is the table in `docs/reference/interface.md#exit-codes`, and [`Results`] is the file that stores it.
//! [`crate::judge`] decides it.

pub(crate) mod busy_time;
mod contention;
mod coverage;
mod end;
pub mod errors;
mod expectations;
mod failed_requests;
pub(crate) mod figures;
mod final_reads;
pub(crate) mod findings;
pub mod load_coverage;
pub mod node_events;
pub mod nodes;
pub mod outcomes;
mod placement;
mod reason;
mod results;
pub(crate) mod sensitivity;
pub mod service;
mod standing;

use std::fmt;

use serde::{Deserialize, Serialize};

pub use contention::{Exposure, OPEN_MIN, Raced};
pub use coverage::{Coverage, Cut, FaultCoverage};
pub use end::{Crash, RecoveryMiss, RunEnd, WHOLE};
pub use expectations::Expectations;
pub use failed_requests::FailedRequests;
pub use final_reads::Ending;
pub(crate) use outcomes::Outcomes;
pub(crate) use outcomes::failure_lines;
pub use outcomes::{FailureReason, OpCounts, Refused};
pub use placement::{CellPlacement, FinalPlacement, PartitionPlacement};
pub use reason::Reason;
pub(crate) use results::counts_by_name;
pub(crate) use results::interleaved;
pub(crate) use results::on_keys;
pub use results::{Choice, Companion, Limitation, Omission, Results};
pub use sensitivity::within;
pub(crate) use sensitivity::{PLACES_MIN, by_kind};
pub(crate) use standing::Standing;

/// The outcome of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// Every check passed, and the run tested enough.
    Pass,
    /// A check failed: an anomaly was found.
    Violation,
    /// A check could not decide.
    Unknown,
    /// No violation, but the run tested too little to prove anything.
    Vacuous,
    /// The system could not be set up or reached, or the machine prevented the test.
    Environment,
    /// The run was interrupted, for example by Ctrl-C.
    Interrupted,
    /// The command line or an input file is invalid.
    Usage,
    /// A defect of growler.
    Internal,
}

impl Verdict {
    /// All verdicts, by exit code.
    pub const ALL: [Self; 8] = [
        Self::Pass,
        Self::Violation,
        Self::Unknown,
        Self::Vacuous,
        Self::Environment,
        Self::Interrupted,
        Self::Usage,
        Self::Internal,
    ];

    /// The process's exit code.
    #[must_use]
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Pass => 0,
            Self::Violation => 1,
            Self::Unknown => 2,
            Self::Vacuous => 3,
            Self::Environment => 4,
            Self::Interrupted => 130,
            Self::Usage => 254,
            Self::Internal => 255,
        }
    }

    /// Its name in `results.json`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Pass => "pass",
            Self::Violation => "violation",
            Self::Unknown => "unknown",
            Self::Vacuous => "vacuous",
            Self::Environment => "environment",
            Self::Interrupted => "interrupted",
            Self::Usage => "usage",
            Self::Internal => "internal",
        }
    }

    /// The verdict that wins if both apply. By exit code, the order is 1, 254, 255, 130, 4, 2, 3, 0. So a violation that was
    /// found before a usage error is still reported.
    #[must_use]
    pub fn combine(self, other: Self) -> Self {
        if self.precedence() <= other.precedence() { self } else { other }
    }

    /// The symbol next to its name, so that colour is never the only signal.
    pub(crate) fn sign(self) -> &'static str {
        match self {
            Self::Pass => "✓",
            Self::Violation => "✕",
            Self::Unknown | Self::Vacuous => "?",
            Self::Environment | Self::Interrupted | Self::Usage | Self::Internal => "!",
        }
    }

    /// The rank in `combine`, where the lowest wins.
    fn precedence(self) -> u8 {
        match self {
            Self::Violation => 0,
            Self::Usage => 1,
            Self::Internal => 2,
            Self::Interrupted => 3,
            Self::Environment => 4,
            Self::Unknown => 5,
            Self::Vacuous => 6,
            Self::Pass => 7,
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_codes_are_those_of_the_table() {
        let table = [
            (0, "pass"),
            (1, "violation"),
            (2, "unknown"),
            (3, "vacuous"),
            (4, "environment"),
            (130, "interrupted"),
            (254, "usage"),
            (255, "internal"),
        ];
        assert_eq!(Verdict::ALL.map(|v| (v.exit_code(), v.name())), table);
        for verdict in Verdict::ALL {
            assert_eq!(serde_json::to_string(&verdict).unwrap(), format!("{:?}", verdict.name()));
        }
    }

    #[test]
    fn where_several_apply_their_order_decides() {
        let order = [1, 255, 130, 4, 2, 3, 0];
        let by_code = |code| Verdict::ALL.into_iter().find(|v| v.exit_code() == code).unwrap();
        for (rank, &winner) in order.iter().enumerate() {
            for &loser in &order[rank..] {
                assert_eq!(by_code(winner).combine(by_code(loser)).exit_code(), winner);
                assert_eq!(by_code(loser).combine(by_code(winner)).exit_code(), winner);
            }
        }
        assert_eq!(
            Verdict::Usage.combine(Verdict::Violation),
            Verdict::Violation,
            "what was found stays found"
        );
        assert_eq!(Verdict::Usage.combine(Verdict::Vacuous), Verdict::Usage);
    }
}
