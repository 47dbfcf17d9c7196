//! One key of a checkpoint: the responses of a round, and whether they show that it has converged.
//!
//! A round has a *slot* for each replica, or for each ordinary read.

use growler_checker::history::{Event, EventType, Key, Version};
use serde_json::Value;

use crate::workload::{Invocation, NOT_A_REPLICA};

#[derive(Debug)]
pub(super) struct Target {
    pub(super) key: Key,
    pub(super) read: Invocation,
    /// The last response in each slot.
    pub(super) responses: Vec<Response>,
    pub(super) stage: Stage,
    /// How many more rounds must agree. Reads that reach random replicas may agree by chance.
    pub(super) doubts: u32,
    /// The distance in its last round that had all responses.
    pub(super) known_distance: Option<usize>,
}

/// What a key's next or current round is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// It is provisional.
    Waiting,
    /// There is none until no other key is waiting. Their repair shows that hints are still being delivered.
    Agreed,
    /// It is final, because the last round agreed.
    Confirming,
    /// It is final, because the deadline has passed.
    Overdue,
    /// There is none: the key has converged.
    Converged,
    /// There is none: the key was wrong at the deadline.
    Closed,
    /// There is none: a node did not respond, so a later checkpoint must decide.
    Undecided,
}

impl Stage {
    pub(super) fn needs_round(self) -> bool {
        matches!(self, Self::Waiting | Self::Confirming | Self::Overdue)
    }
}

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Response {
    Unknown,
    NoReplica,
    Held(Held),
}

impl Response {
    /// The response of a read's completion. `missing` counts the owed writes that it lacks, if it has succeeded.
    pub(super) fn of(event: &Event, missing: impl FnOnce() -> usize) -> Self {
        if event.kind != EventType::Ok {
            let is_no_replica = event.error.as_deref().and_then(Value::as_str) == Some(NOT_A_REPLICA);
            return if is_no_replica { Self::NoReplica } else { Self::Unknown };
        }

        let mut value = event.value.to_value();
        if let Value::Array(elements) = &mut value {
            elements.sort_by_key(Value::as_i64);
        }
        Self::Held(Held { value, version: event.extra().version.clone(), missing: missing() })
    }
}

/// What a response showed.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Held {
    value: Value,
    version: Option<Version>,
    missing: usize,
}

impl Held {
    /// A replica that has forgotten a deleted item holds the same as one that still knows of the deletion.
    fn agrees_with(&self, other: &Self) -> bool {
        let nothing = |held: &Self| held.version.as_ref().is_none_or(|v| v.as_str() == Some(""));
        self.value == other.value
            && (self.version == other.version || (self.value.is_null() && (nothing(self) || nothing(other))))
    }
}

impl Target {
    pub(super) fn new(key: Key, read: Invocation) -> Self {
        Self { key, read, responses: Vec::new(), stage: Stage::Waiting, doubts: 0, known_distance: None }
    }

    /// How far the replicas are from converging: the owed writes that they lack, plus one if they differ. None if a slot has no
    /// response.
    pub(super) fn distance(&self) -> Option<usize> {
        let mut held = Vec::new();
        for response in &self.responses {
            match response {
                Response::Unknown => return None,
                Response::NoReplica => {}
                Response::Held(one) => held.push(one),
            }
        }
        let agree =
            held.iter().enumerate().all(|(i, one)| held[..i].iter().all(|other| one.agrees_with(other)));
        Some(usize::from(!agree) + held.iter().map(|one| one.missing).sum::<usize>())
    }
}
