//! `plan.json`, and what a replay takes from it.

use growler_plan::{FaultEntry, SCENARIO, TOLD};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

use super::crash_sites::SiteTally;
use super::goals::record::GoalRecord;
use super::step::{Scenario, ScenarioOutcome};
use super::topology::Topology;

/// The faults of a run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct StoredPlan {
    /// The seed from which the plan was made.
    #[serde(default)]
    pub seed: u64,
    /// The timed faults, in the order in which they are planned to begin, and then those that scenarios injected.
    #[serde(default, deserialize_with = "with_whole_times")]
    pub faults: Vec<FaultEntry>,
    /// The scenarios, in the order in which they run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scenarios: Vec<Scenario>,
    /// The disk sites that the nodes used, and the crashes there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sites: Vec<SiteTally>,
    /// What the scenarios set out to reach, and how far they got. A replay ignores it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub goals: Vec<GoalRecord>,
    /// What the run observed of the cluster's leaders. A replay observes that anew.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topology: Option<Topology>,
}

/// Reads faults that can be executed. An entry by itself may lack `planned`, or the end of `actual`.
fn with_whole_times<'de, D: Deserializer<'de>>(json: D) -> Result<Vec<FaultEntry>, D::Error> {
    let faults = Vec::<FaultEntry>::deserialize(json)?;
    for (index, fault) in faults.iter().enumerate() {
        if fault.planned.is_none() {
            return Err(D::Error::custom(format!("missing field `planned` in fault {index}")));
        }
        if fault.actual.is_some() && fault.completed().is_none() {
            return Err(D::Error::custom(format!("`actual` has no end in fault {index}")));
        }
    }
    Ok(faults)
}

impl StoredPlan {
    /// Without the faults that a run does not inject by the clock: those of the scenarios, and those of `growler mark`.
    #[must_use]
    pub fn repeatable(mut self) -> Self {
        self.faults.retain(|fault| match fault.detail.get(SCENARIO) {
            // Null stands for a kind that no scenario reached.
            Some(name) => self.scenarios.is_empty() && !name.is_null(),
            None => fault.fault != TOLD,
        });
        self.scenarios.iter_mut().for_each(Scenario::cut_as_recorded);
        self.scenarios.iter_mut().for_each(Scenario::drop_missed_points);
        self.scenarios.retain(|scenario| scenario.outcome.is_none() || scenario.kinds().next().is_some());
        // The search for the leader is repeated, not its attempts.
        self.scenarios.dedup_by(|next, attempt| {
            let is_retried = attempt.outcome == Some(ScenarioOutcome::NotLeader) && attempt.name == next.name;
            if is_retried {
                attempt.outcome = next.outcome;
                attempt.actual =
                    attempt.actual.zip(next.actual).map(|([began, _], [_, ended])| [began, ended]);
            }
            is_retried
        });
        self
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_fault_that_is_to_run_needs_whole_times() {
        let read = |fault: Value| StoredPlan::deserialize(json!({ "faults": [fault] }));
        assert!(read(json!({"fault": "kill", "planned": [0, u64::MAX], "actual": [1, 2]})).is_ok());
        for (fault, problem) in [
            (json!({"fault": "kill"}), "missing field `planned`"),
            (json!({"fault": "kill", "planned": null}), "missing field `planned`"),
            (json!({"fault": "kill", "planned": [0, null]}), "invalid type: null"),
            (json!({"fault": "kill", "planned": [0, 1], "actual": [0, null]}), "`actual` has no end"),
        ] {
            let error = read(fault).unwrap_err().to_string();
            assert!(error.contains(problem), "{error}");
        }
    }
}
