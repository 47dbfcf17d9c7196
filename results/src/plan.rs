//! The faults of a run: `plan.json` (`docs/reference/faults.md#timed-faults`).
//!
//! The nemesis writes the file. These types read it and ignore unknown fields, so that runs of other versions can be
//! reported.
//!
//! A plan that ends within its first millisecond is rejected, because its times are probably not nanoseconds. The
//! exception is `[0, 1]`. A fault that the run did not last to is skipped with the evidence `{"reached": false}`. A fault
//! of a scenario names it in `detail.scenario`, and `shape` is only a label.
//!
//! A `grudge` or `links` decides what a fault hits: if `targets` disagrees, the run records the nodes that were hit, and
//! the planned ones as `instead_of`. With a `crash_point`, it records the node that got there as `reached_by`.

mod facts;

use std::collections::BTreeSet;

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::history::{Event, EventType, Process};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::facts::FaultFacts;
use crate::history::timestamp;

/// The contents of `plan.json`: a run's fault schedule, with the outcome of each fault.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct PlanFile {
    /// The seed that the schedule came from.
    #[serde(default)]
    pub seed: u64,
    /// The faults, in the order of their planned starts.
    #[serde(default)]
    pub faults: Vec<FaultEntry>,
}

/// One fault: its plan, its outcome and its evidence.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct FaultEntry {
    /// Its kind: `partition`, `kill`, `pause`, `clock`, ….
    pub fault: String,
    /// The nodes that it targeted.
    #[serde(default)]
    pub targets: Vec<String>,
    /// Details, which depend on the kind.
    #[serde(default)]
    pub detail: Value,
    /// Planned start and end, ns since the run began.
    #[serde(default, deserialize_with = "timestamp::read")]
    pub planned: Option<(u64, u64)>,
    /// Actual start and end, ns since the run began. Absent if it never started. The end is null if it was still active when
    /// the run ended.
    #[serde(default, deserialize_with = "timestamp::read")]
    pub actual: Option<(u64, Option<u64>)>,
    /// Its outcome. Absent until the run is over.
    #[serde(default)]
    pub outcome: Option<FaultOutcome>,
    /// Why it was skipped, or is indeterminate.
    #[serde(default)]
    pub reason: Option<String>,
    /// The evidence that it took effect.
    #[serde(default)]
    pub evidence: Value,
}

/// The outcome of a planned fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FaultOutcome {
    /// It took effect, and there is evidence.
    Installed,
    /// It was not attempted. `reason` says why.
    Skipped,
    /// It was requested, but there is no evidence that it took effect.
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

/// The value of `FaultEntry::fault` for an entry that is a user's annotation from `growler mark`, not an injected fault.
pub const TOLD: &str = "told";

impl PlanFile {
    /// The number of faults that took effect, the number of all faults, and the sorted kinds that took effect. A kind ends in
    /// ` (client links only)` if none of those faults affected anything else. Annotations from `growler mark` do not count.
    #[must_use]
    pub fn took_effect(&self) -> (usize, usize, Vec<String>) {
        let own = || self.faults.iter().filter(|fault| fault.fault != TOLD);
        let installed = || own().filter(|f| f.outcome == Some(FaultOutcome::Installed));
        let kinds: BTreeSet<&str> = installed().map(|fault| fault.fault.as_str()).collect_tree();
        let describe = |kind: &str| {
            let narrow = installed().filter(|f| f.fault == kind).all(FaultEntry::is_of_clients_only);
            if narrow { format!("{kind}{CLIENT_LINKS}") } else { kind.to_owned() }
        };
        (installed().count(), own().count(), kinds.into_iter().map(describe).collect())
    }
}

/// The suffix for a fault that affected no link between nodes.
const CLIENT_LINKS: &str = " (client links only)";

/// The nemesis' reason for skipping a fault that was not yet due when the run stopped.
pub const NOT_REACHED: &str = "the run was stopped early, before its time had come";

impl FaultEntry {
    pub(crate) fn facts(&self) -> FaultFacts<'_> {
        FaultFacts::of(&self.fault, &self.detail, &self.evidence)
    }

    /// Whether growler tried to inject the fault, and has no evidence of its effect. False for an annotation from `growler mark`.
    pub(crate) fn is_unconfirmed(&self) -> bool {
        self.outcome == Some(FaultOutcome::Indeterminate) && self.fault != TOLD
    }

    /// Whether the fault was skipped because the run ended before it was due.
    #[must_use]
    pub fn is_unreached(&self) -> bool {
        // Plans of 32d22bc and earlier have only the reason.
        let is_old_reason = || self.reason.as_deref() == Some(NOT_REACHED);
        self.outcome == Some(FaultOutcome::Skipped)
            && self.facts().was_reached.map_or_else(is_old_reason, |reached| !reached)
    }

    /// Whether it affected only links between clients and nodes. Those are the only links that growler can break if it does
    /// not run the nodes.
    #[must_use]
    pub fn is_of_clients_only(&self) -> bool {
        self.facts().is_of_clients_only
    }

    /// The suffix for its name or targets: ` (client links only)`, or nothing.
    #[must_use]
    pub fn reach(&self) -> &'static str {
        if self.is_of_clients_only() { CLIENT_LINKS } else { "" }
    }

    /// The variant within its kind: the name of a custom fault, the text of an annotation, or the type of connection fault,
    /// file damage or change.
    #[must_use]
    pub fn particular(&self) -> Option<&str> {
        self.facts().variant
    }

    /// Its kind and variant: `custom split`.
    #[must_use]
    pub fn name(&self) -> String {
        self.particular().map_or_else(|| self.fault.clone(), |one| format!("{} {one}", self.fault))
    }

    /// Its name and its targets, as a label: `partition n1 (client links only)`.
    #[must_use]
    pub fn title(&self) -> String {
        let targets: String = self.targets.iter().map(|target| format!(" {target}")).collect();
        format!("{}{targets}{}", self.name(), self.reach())
    }

    /// For a crash at a disk call, a description of that call: `before sync wal/*.log on n1`.
    pub(crate) fn crash_point(&self) -> Option<String> {
        self.facts().strike.map(|strike| strike.to_string())
    }

    /// Whether it ended a process of this node.
    pub(crate) fn has_killed(&self, node: &str) -> bool {
        self.facts().killed.contains(&node)
    }

    /// Whether this fault made the disk of `node` lose changes. With `None`, any node counts.
    pub(crate) fn has_undone(&self, node: Option<&str>) -> bool {
        self.facts().undone.into_iter().any(|undone| node.is_none_or(|node| node == undone))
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
    /// a restart's does, the period extends at least to the first client invocation in `events` after its start. Times are ns
    /// since the run began; a fault that was never healed ends at `u64::MAX`.
    pub(crate) fn tested_window(&self, events: &[Event]) -> Option<(u64, u64)> {
        let (start, end) = self.window(u64::MAX)?;
        if !self.facts().outlasts_heal {
            return Some((start, end));
        }
        let invocations =
            events.iter().filter(|e| e.kind == EventType::Invoke && e.process != Process::Nemesis);
        let next = invocations.map(|e| e.time).find(|time| *time >= start);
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
    fn an_unreached_fault_is_known_by_its_evidence_and_in_old_plans_by_its_reason() {
        let skipped = |reason: &str, evidence: Value| {
            entry(json!({"fault": "kill", "outcome": "skipped", "reason": reason, "evidence": evidence}))
        };
        assert!(skipped("x", json!({"reached": false})).is_unreached());
        assert!(skipped(NOT_REACHED, Value::Null).is_unreached());
        assert!(!skipped("x", Value::Null).is_unreached());
    }

    #[test]
    fn only_a_lasting_fault_is_tested_by_the_next_operation() {
        let invoke =
            |time| Event { time, ..Event::new(Process::Client(0), EventType::Invoke, "read", Value::Null) };
        let window = |fault: &str, actual: [u64; 2]| {
            entry(json!({"fault": fault, "actual": actual})).tested_window(&[10, 20, 30].map(invoke))
        };
        assert_eq!(window("corrupt", [11, 12]), Some((11, 20)));
        assert_eq!(window("corrupt", [11, 25]), Some((11, 25)));
        assert_eq!(window("corrupt", [31, 32]), Some((31, 32)), "no operation follows it");
        assert_eq!(window("partition", [11, 12]), Some((11, 12)));
    }

    #[test]
    fn faults_that_touched_only_client_links_say_so() {
        let cut = |grudge: Value| json!({"fault": "partition", "detail": {"grudge": grudge}, "outcome": "installed"});
        let read =
            |faults: Value| -> PlanFile { serde_json::from_value(json!({ "faults": faults })).unwrap() };
        let effects = |faults: Value| read(faults).took_effect();
        let narrow = cut(json!({"n1": ["clients"], "clients": ["n1"]}));
        let wide = cut(json!({"n1": ["n2", "clients"]}));
        assert_eq!(effects(json!([narrow])), (1, 1, vec!["partition (client links only)".to_owned()]));
        assert_eq!(effects(json!([narrow, wide])), (2, 2, vec!["partition".to_owned()]));
        let kill = json!({"fault": "kill", "outcome": "installed"});
        let skipped = json!({"fault": "pause", "outcome": "skipped"});
        let mark = json!({"fault": "told", "detail": {"text": "failover by hand"}, "outcome": "installed"});
        assert_eq!(effects(json!([kill, skipped, mark])), (1, 2, vec!["kill".to_owned()]));
    }
}
