//! Which operations tell when a finding arose. A baseline needs that to count independent incidents.

use super::facts::eventual::EventualFacts;
use super::facts::log::LogFacts;
use super::facts::object::{Lack, ObjectFacts};
use super::{Facts, Finding, Op};
use crate::anomaly::Dropped;
use crate::history::key_groups::hash_of;

/// The operations, by index, between which some findings arose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Origin {
    /// The operation at fault, such as the write that was lost, or else the wrong response.
    pub cause: u64,
    /// The first operation of the proof. It dates a finding whose `cause` is a final read.
    pub earliest: u64,
    /// The first wrong response.
    pub shown: u64,
    /// The hash of the findings' key.
    pub key: u32,
    /// The number of findings. A sample stands for many.
    pub findings: u64,
    /// The number of elements that each wrong response is wrong about, and at least one.
    pub elements: u64,
}

impl Origin {
    /// The origin of one finding without a proof, which excluded `dropped` from further checks.
    pub(crate) fn new(key: u32, cause: u64, shown: u64, dropped: &[Dropped]) -> Self {
        let elements = dropped.first().map_or(0, |dropped| dropped.about.len()).max(1) as u64;
        Self { cause, earliest: cause, shown, key, findings: 1, elements }
    }
}

impl Finding {
    /// The origins of this finding and of those that it stands for. Empty if it cites no operation.
    pub fn origins(&self) -> impl Iterator<Item = Origin> {
        let in_each = |later: &Origin| Origin { findings: later.findings * (1 + self.stands_for), ..*later };
        self.origin().into_iter().chain(self.recurrences.iter().map(in_each))
    }

    pub(crate) fn origin(&self) -> Option<Origin> {
        let wrong = match self.facts {
            Facts::Eventual(EventualFacts::LostElement { first_miss: Some(read), .. })
            | Facts::Log(LogFacts::Lost { first_miss: Some(read), .. })
            | Facts::Object(ObjectFacts::NotDurable { first_miss: Some(read), .. }) => read.index(),
            _ => self.details.wrong.or(self.anomaly.ops.last().copied()),
        };
        let cause = self.cause.or_else(|| missed(&self.facts)).and_then(Op::index).or(wrong)?;
        let key = hash_of(self.anomaly.key.as_ref());
        Some(Origin {
            earliest: self.anomaly.ops.first().copied().unwrap_or(cause),
            findings: 1 + self.stands_for,
            ..Origin::new(key, cause, wrong.unwrap_or(cause), &self.anomaly.dropped)
        })
    }
}

/// The operation that had what the wrong response lacks, for the facts whose findings name no cause. One crash can remove what is
/// missed only much later, so the wrong response alone would spread it over the run.
fn missed(facts: &Facts) -> Option<Op> {
    match facts {
        Facts::Object(
            ObjectFacts::NotDurable { lack: Lack::Write { write, .. }, .. }
            | ObjectFacts::LostEnqueue { enqueue: write, .. },
        ) => Some(*write),
        Facts::Log(
            LogFacts::Lost { record, .. }
            | LogFacts::Skipped { record, .. }
            | LogFacts::Moved { first: record, .. }
            | LogFacts::SharedOffset { first: record, .. },
        ) => Some(record.op),
        _ => None,
    }
}
