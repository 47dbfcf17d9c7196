//! The session guarantees of the quorum mode, by its settings and the faults.
//!
//! They apply to eventual reads by clients that switch nodes. Staying with one node changes nothing: it asks N replicas and
//! takes the first R responses.
//!
//! Two facts explain most rows. A write that too few nodes accepted is not rolled back, so one read may see it and the next
//! may not, even at R + W > N. And the coordinator decides from its own copy what a write replaces, unless the client sends
//! a context.

use serde::Serialize;

use super::When;

/// One of the four guarantees of a session (Terry et al. 1994), or what all of them and more amount to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Guarantee {
    /// A session reads what it wrote.
    ReadYourWrites,
    /// What a session read once it goes on reading.
    MonotonicReads,
    /// The writes of a session take effect in its order.
    MonotonicWrites,
    /// A session's writes come after what it had read.
    WritesFollowReads,
}

impl Guarantee {
    /// All of them.
    pub const ALL: [Self; 4] =
        [Self::ReadYourWrites, Self::MonotonicReads, Self::MonotonicWrites, Self::WritesFollowReads];

    /// Its name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::ReadYourWrites => "read-your-writes",
            Self::MonotonicReads => "monotonic-reads",
            Self::MonotonicWrites => "monotonic-writes",
            Self::WritesFollowReads => "writes-follow-reads",
        }
    }

    /// How it is said that it does not hold.
    #[must_use]
    pub(crate) fn name_of_absence(self) -> &'static str {
        match self {
            Self::ReadYourWrites => "no read-your-writes",
            Self::MonotonicReads => "no monotonic-reads",
            Self::MonotonicWrites => "no monotonic-writes",
            Self::WritesFollowReads => "no writes-follow-reads",
        }
    }
}

/// Whether a guarantee holds, and why.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GuaranteeRow {
    /// Which.
    pub guarantee: Guarantee,
    /// When this row applies; all of it must.
    pub when: &'static [When],
    /// Whether it holds then.
    pub holds: bool,
    /// Why.
    pub why: &'static str,
}

const STRICT: When = When::Set("quorum", "strict");
const SLOPPY: When = When::Set("quorum", "sloppy");
const LWW: When = When::Set("resolve", "lww");

const fn row(guarantee: Guarantee, when: &'static [When], holds: bool, why: &'static str) -> GuaranteeRow {
    GuaranteeRow { guarantee, when, holds, why }
}

/// The rows. Of each guarantee the first that applies decides, and its last row applies always.
pub const GUARANTEES: &[GuaranteeRow] = &[
    row(
        Guarantee::ReadYourWrites,
        &[LWW, When::Fault("clock")],
        false,
        "a write through a node with a slow clock loses to earlier writes, including the client's own; this is by \
         design",
    ),
    row(
        Guarantee::ReadYourWrites,
        &[SLOPPY],
        false,
        "the W nodes that hold a write may be fallback nodes, which a later read does not consult: R + W > N \
         guarantees nothing in a sloppy quorum",
    ),
    row(
        Guarantee::ReadYourWrites,
        &[STRICT, When::Overlap],
        true,
        "the R replicas that a read consults overlap the W that acknowledged the write",
    ),
    row(
        Guarantee::ReadYourWrites,
        &[],
        false,
        "R + W ≤ N: a read may consult only replicas that the write has not reached",
    ),
    row(
        Guarantee::MonotonicReads,
        &[SLOPPY],
        false,
        "one read may consult a fallback node, and the next the replica that it replaced",
    ),
    row(
        Guarantee::MonotonicReads,
        &[STRICT, When::ReadsAll],
        true,
        "every read consults all replicas, so it sees whatever an earlier read saw",
    ),
    row(
        Guarantee::MonotonicReads,
        &[],
        false,
        "a write in progress, or a failed one, may be visible to one read and not to the next, even at R + W > N",
    ),
    row(
        Guarantee::MonotonicWrites,
        &[LWW, When::Fault("clock")],
        false,
        "a session's second write gets a lower timestamp than its first if its coordinator's clock is behind",
    ),
    row(
        Guarantee::MonotonicWrites,
        &[SLOPPY],
        false,
        "the coordinator of the second write may lack the first, so they become siblings",
    ),
    row(
        Guarantee::MonotonicWrites,
        &[STRICT, When::WritesAll],
        true,
        "every replica holds an acknowledged write, and orders the next one after it",
    ),
    row(
        Guarantee::MonotonicWrites,
        &[STRICT, LWW, When::Overlap],
        true,
        "with synchronized clocks a later write has the higher timestamp, and at R + W > N a client that sees it \
         can also read the earlier one",
    ),
    row(
        Guarantee::MonotonicWrites,
        &[],
        false,
        "the coordinator of the second write may lack the first, so they become siblings, or the second is \
         visible without the first",
    ),
    row(
        Guarantee::WritesFollowReads,
        &[LWW, When::Fault("clock")],
        false,
        "a write gets a lower timestamp than a value its client has read if its coordinator's clock is behind",
    ),
    row(
        Guarantee::WritesFollowReads,
        &[STRICT, When::ReadsAll, LWW],
        true,
        "with synchronized clocks a later write has the higher timestamp, and every read consults all replicas",
    ),
    row(
        Guarantee::WritesFollowReads,
        &[],
        false,
        "a client may have read a version that its write's coordinator lacks, and a write without a causal \
         context supersedes only the coordinator's versions",
    ),
];
