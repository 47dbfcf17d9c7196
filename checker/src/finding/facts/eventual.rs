//! The facts of eventual consistency, sessions, staleness and availability.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them. A
//! *cart* is a set that is stored as one value.

mod phrases;
mod sentences;

use serde_json::Value;

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};

facts! {
    enum EventualFacts {
        /// Two final reads show different values or versions. `missed` is a write that only one of them reflects.
        Diverged {
            first: State,
            second: State,
            #[serde(skip_serializing_if = "Option::is_none")]
            missed: Option<Op>,
            final_reads: Vec<Op>,
        },
        /// Two final reads of a set show different elements.
        SetsDiverged {
            first: SetState,
            second: SetState,
            #[serde(skip_serializing_if = "Option::is_none")]
            missed: Option<Op>,
            final_reads: Vec<Op>,
        },
        /// No final read shows `write`, and nothing can have replaced it. `predecessor` is set if the proof rests on
        /// the session guarantees: it is the write that the final reads show, which those guarantees order before
        /// `write`. If `settled` is set too, the proof rests instead on that read, by which every node had returned that value.
        LostWrite {
            write: State,
            observed: State,
            #[serde(skip_serializing_if = "Option::is_none")]
            predecessor: Option<Op>,
            #[serde(skip_serializing_if = "Option::is_none")]
            settled: Option<Op>,
            final_reads: Vec<Op>,
        },
        /// A read shows a write that a delete had replaced. `write` is unknown if no response names its version. `settled` is set if
        /// the proof rests on that read, by which every node had returned the value.
        Resurrected {
            write: Option<Op>,
            #[serde(skip_serializing_if = "Option::is_none")]
            settled: Option<Op>,
            delete: Op,
            observed: State,
            basis: Basis,
            final_reads: Vec<Op>,
        },
        /// A read shows a lower timestamp than that of a write that it must include.
        LowerTimestampWon {
            write: State,
            expected_timestamp: Timestamp,
            observed: State,
            observed_timestamp: Option<Timestamp>,
            basis: Basis,
        },
        /// Two writes were given the same version.
        VersionReused { first: Op, second: Op, version: String },
        /// A read's context includes a write, and none of its versions can have replaced that.
        SiblingLost { write: State, observed: State },
        /// A read returns a write's version as a sibling of a version that this write had `replaced`.
        FalseConflict { write: State, replaced: String, observed: State },
        /// A final read shows a sibling that a write had reconciled.
        UnresolvedSiblings { conflict: State, write: State, replaced: String, observed: State },
        /// The last read of a set lacks an element that was known to be there. `first_miss` is the first that lacks it for good.
        LostElement {
            element: Value,
            add: Op,
            last_seen: Option<Op>,
            #[serde(skip_serializing_if = "Option::is_none")]
            first_miss: Option<Op>,
            read: Op,
        },
        /// One final read has an element, and a later one lacks it.
        ElementDiverged { element: Value, add: Op, last_seen: Op, read: Op },
        /// No final read has an acknowledged element that nobody removed.
        ElementNotInFinalReads { element: Value, add: Op, read: Op, final_reads: Vec<Op> },
        /// A read's context includes an add, and the read lacks the element, which nobody had removed.
        ElementDropped { element: Value, add: Op, read: Op },
        /// A read lacks an element that was known to be there, and a later one has it.
        StaleElement { element: Value, add: Op, read: Op, behind_ms: u64 },
        /// Every final read has a removed element. `absent` is a read that had seen it gone.
        ElementResurrected { element: Value, add: Op, remove: Op, absent: Option<Op>, read: Op, final_reads: Vec<Op> },
        /// A read has an element whose `add` failed, began after the read, or does not exist.
        UnexpectedElement { element: Value, add: Option<Op>, read: Op },
        DuplicateElement { element: Value, read: Op },
        /// A response lacks an earlier write or read of its own client. `missing` is the version that it lacks.
        OwnOperationMissed { earlier: State, missing: Option<String>, observed: State },
        /// A client saw `write` in the response `sighting`. Its response `observed` misses the writer's `earlier`
        /// operation.
        PredecessorMissed { earlier: State, write: State, sighting: State, missing: Option<String>, observed: State },
        /// Each step causally follows the one before it, and the last lacks the first.
        CauseMissed { steps: Vec<CausalStep> },
        /// Each step follows the one before it, and the first follows the last in version order.
        CausalCycle { steps: Vec<CausalStep> },
        /// A read shows a value whose `write` failed, began after the read, or does not exist.
        UnwrittenValue { write: Option<Op>, observed: State },
        /// A read lacks a write that was acknowledged longer ago than the bound allows.
        TooStale { write: State, observed: State, behind_ns: u64, versions_behind: u64, bound_ns: u64 },
        /// One side of a partition served less than the `required` fraction of its requests.
        Unavailable { side: String, partition_ns: u64, requests: u64, served: u64, required: f64, writes_only: bool },
    }

    /// What an operation wrote or read.
    struct State {
        op: Op,
        /// None for an absent item. Also None for a list, which is looked up in the history instead.
        value: Option<Value>,
        /// The versions that its response names.
        versions: Vec<String>,
    }

    /// A read of a set, and the elements of the other read that it lacks.
    struct SetState {
        read: State,
        /// The first few elements that it lacks.
        missing: Vec<Value>,
        missing_count: usize,
    }

    /// The timestamp that a last-writer-wins store gave a write. The node breaks ties.
    struct Timestamp {
        ns: i64,
        node: String,
    }

    /// Why a read had to reflect a write or a delete.
    choice Basis {
        /// The read's causal context includes the write or delete.
        Context,
        /// The read is a final read, and no other final read reflects the write or delete either.
        FinalReads,
    }

    /// One operation in a chain of operations that each causally follow the one before.
    struct CausalStep {
        /// How it follows the step before it. The first has none.
        link: Option<CausalLink>,
        state: State,
    }

    choice CausalLink {
        /// The same client issued both operations.
        Session,
        /// This operation read the value of the previous step.
        Read,
        /// This operation replaced the version of the previous step.
        Version,
    }
}

impl EventualFacts {
    /// The element of a set or cart that the finding is about.
    #[must_use]
    pub fn element(&self) -> Option<&Value> {
        match self {
            Self::LostElement { element, .. }
            | Self::ElementDiverged { element, .. }
            | Self::ElementNotInFinalReads { element, .. }
            | Self::ElementDropped { element, .. }
            | Self::StaleElement { element, .. }
            | Self::ElementResurrected { element, .. }
            | Self::UnexpectedElement { element, .. }
            | Self::DuplicateElement { element, .. } => Some(element),
            _ => None,
        }
    }

    /// The write that only one of two disagreeing final reads reflects. `None` if it is unknown, or for any other rule.
    pub(crate) fn missed_write(&self) -> Option<Op> {
        match *self {
            Self::Diverged { missed, .. } | Self::SetsDiverged { missed, .. } => missed,
            _ => None,
        }
    }

    /// The final reads of the key that these facts list. Empty for a rule without a `final_reads` field.
    #[must_use]
    pub fn final_reads(&self) -> &[Op] {
        match self {
            Self::Diverged { final_reads, .. }
            | Self::SetsDiverged { final_reads, .. }
            | Self::LostWrite { final_reads, .. }
            | Self::Resurrected { final_reads, .. }
            | Self::ElementNotInFinalReads { final_reads, .. }
            | Self::ElementResurrected { final_reads, .. } => final_reads,
            _ => &[],
        }
    }

    pub(super) fn explain(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        let text = phrases::Phrases::new(text, anomaly, self.element());
        crate::finding::wording::capitalised(&match self {
            Self::Diverged { .. }
            | Self::SetsDiverged { .. }
            | Self::LostWrite { .. }
            | Self::Resurrected { .. }
            | Self::LowerTimestampWon { .. } => text.about_item(self),
            Self::VersionReused { .. }
            | Self::SiblingLost { .. }
            | Self::FalseConflict { .. }
            | Self::UnresolvedSiblings { .. } => text.about_siblings(self),
            Self::LostElement { .. }
            | Self::ElementDiverged { .. }
            | Self::ElementNotInFinalReads { .. }
            | Self::ElementDropped { .. }
            | Self::StaleElement { .. }
            | Self::ElementResurrected { .. }
            | Self::UnexpectedElement { .. }
            | Self::DuplicateElement { .. } => text.about_element(self),
            Self::OwnOperationMissed { .. }
            | Self::PredecessorMissed { .. }
            | Self::CauseMissed { .. }
            | Self::CausalCycle { .. }
            | Self::UnwrittenValue { .. }
            | Self::TooStale { .. }
            | Self::Unavailable { .. } => text.about_clients(self),
        })
    }
}
