//! One fault of a plan: what was asked for, when it was active, and its outcome.
//!
//! A fault that the run did not last to is skipped with the evidence `{"reached": false}`. A fault of a scenario names it in
//! `detail.scenario`, and `shape` is only a label.
//!
//! A `grudge` or `links` decides what a fault hits: if `targets` disagrees, the run records the nodes that were hit, and
//! the planned ones as `instead_of`. With a `crash_point`, it records the node that got there as `reached_by`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::facts::FaultFacts;
use crate::nodes::NodeName;

/// The kind and event name of an external fault that `growler mark` reported.
pub const TOLD: &str = "told";

/// The reason for skipping a fault that was not yet due when the run stopped.
pub const NOT_REACHED: &str = "the run was stopped early, before its time had come";

/// One fault: what is planned, and once the run is over, what happened.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "PlannedFault"))]
pub struct FaultEntry {
    /// The kind of fault, a name from `growler list faults`.
    pub fault: String,
    /// The nodes that it breaks. Empty before the run where the target is a role; see `detail`.
    #[serde(default)]
    pub targets: Vec<NodeName>,
    /// What exactly is done: `docs/reference/faults.md#timed-faults` has the fields of each kind.
    #[serde(default)]
    pub detail: Value,
    /// When it should begin and end, in nanoseconds since the run began.
    // None for a fault that is known only from the events of a history. The nemesis always writes it.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schemars(with = "[u64; 2]"))]
    pub planned: Option<[u64; 2]>,
    /// What must be so before it begins, if anything: it waits for that until its time is over, and is skipped then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when: Option<Condition>,
    /// When it was in place, and when it was fully healed; null if it never was.
    // The end is None if a history ends while the fault is active. The nemesis always writes both.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schemars(with = "Option<[u64; 2]>"))]
    pub actual: Option<(u64, Option<u64>)>,
    /// What became of it; null until the run is over.
    #[serde(default)]
    pub outcome: Option<FaultOutcome>,
    /// Why it was skipped or is indeterminate.
    #[serde(default)]
    pub reason: Option<String>,
    /// What shows that it took effect; null if nothing was measured.
    #[serde(default)]
    pub evidence: Value,
}

/// What a fault waits for.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// This node leads a partition.
    Leads(NodeName),
}

/// What became of a planned fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "Outcome"))]
#[serde(rename_all = "kebab-case")]
pub enum FaultOutcome {
    /// It was in force, with evidence that it took effect.
    Installed,
    /// It was not injected.
    Skipped,
    /// It was requested, but nothing shows that it took effect.
    Indeterminate,
}

impl FaultOutcome {
    /// Its name in the file.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Installed => "installed",
            Self::Skipped => "skipped",
            Self::Indeterminate => "indeterminate",
        }
    }
}

impl FaultEntry {
    /// What its `detail` and `evidence` say.
    #[must_use]
    pub fn facts(&self) -> FaultFacts {
        FaultFacts::of(&self.fault, &self.detail, &self.evidence)
    }

    /// When it is due to begin and to end. Without `planned`, both are at the start of the run.
    #[must_use]
    pub fn due(&self) -> [u64; 2] {
        self.planned.unwrap_or_default()
    }

    /// When it was in place and when it was healed, if both have happened.
    #[must_use]
    pub fn completed(&self) -> Option<[u64; 2]> {
        let (start, end) = self.actual?;
        Some([start, end?])
    }

    /// Whether growler tried to inject the fault, and has no evidence of its effect. False for an annotation from `growler mark`.
    #[must_use]
    pub fn is_unconfirmed(&self) -> bool {
        self.outcome == Some(FaultOutcome::Indeterminate) && self.fault != TOLD
    }

    /// Whether the fault was skipped because the run ended before it was due.
    #[must_use]
    pub fn is_unreached(&self) -> bool {
        // The evidence `reached` may be absent.
        let says_so = || self.reason.as_deref() == Some(NOT_REACHED);
        self.outcome == Some(FaultOutcome::Skipped)
            && self.facts().was_reached.map_or_else(says_so, |reached| !reached)
    }

    /// When it was active, ns since the run began. `None` if it never was. A fault that was never healed ends at
    /// `run_end_ns`.
    #[must_use]
    pub fn window(&self, run_end_ns: u64) -> Option<(u64, u64)> {
        if self.outcome == Some(FaultOutcome::Skipped) {
            return None;
        }
        self.actual.map(|(start, end)| (start, end.unwrap_or(run_end_ns).max(start)))
    }

    /// The period in which operations could test the fault, or `None` if it was never active. If its effect outlasts its heal, as
    /// a restart's does, the period extends at least to the first of the clients' `invocations` after its start. Times are ns
    /// since the run began; a fault that was never healed ends at `u64::MAX`.
    pub fn tested_window(&self, invocations: impl IntoIterator<Item = u64>) -> Option<(u64, u64)> {
        let (start, end) = self.window(u64::MAX)?;
        if !self.facts().outlasts_heal {
            return Some((start, end));
        }
        let next = invocations.into_iter().find(|time| *time >= start);
        Some((start, next.map_or(end, |next| next.max(end))))
    }

    /// Whether the fault was active at any time in `from_ns..=to_ns`. One that was never healed ends at `run_end_ns`.
    #[must_use]
    pub fn overlaps(&self, from_ns: u64, to_ns: u64, run_end_ns: u64) -> bool {
        self.window(run_end_ns).is_some_and(|(start, end)| start <= to_ns && end >= from_ns)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn entry(json: Value) -> FaultEntry {
        serde_json::from_value(json).unwrap()
    }

    #[test]
    fn an_unreached_fault_is_known_by_its_evidence_or_else_by_its_reason() {
        let skipped = |reason: &str, evidence: Value| {
            entry(json!({"fault": "kill", "outcome": "skipped", "reason": reason, "evidence": evidence}))
        };
        assert!(skipped("x", json!({"reached": false})).is_unreached());
        assert!(skipped(NOT_REACHED, Value::Null).is_unreached());
        assert!(!skipped("x", Value::Null).is_unreached());
    }

    #[test]
    fn only_a_lasting_fault_is_tested_by_the_next_operation() {
        let window = |fault: &str, actual: [u64; 2]| {
            entry(json!({"fault": fault, "actual": actual})).tested_window([10, 20, 30])
        };
        assert_eq!(window("corrupt", [11, 12]), Some((11, 20)));
        assert_eq!(window("corrupt", [11, 25]), Some((11, 25)));
        assert_eq!(window("corrupt", [31, 32]), Some((31, 32)), "no operation follows it");
        assert_eq!(window("partition", [11, 12]), Some((11, 12)));
    }
}
