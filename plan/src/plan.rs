//! The list of a run's faults.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

use crate::entry::FaultEntry;
use crate::time::check_time;

/// A run's fault schedule, with the outcome of each fault. It reads from `plan.json`, and ignores the other fields there.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Plan {
    /// The seed from which the plan was made.
    #[serde(default)]
    pub seed: u64,
    /// The faults, in the order in which they are planned to begin.
    #[serde(default, deserialize_with = "with_valid_times")]
    pub faults: Vec<FaultEntry>,
}

/// Files are untrusted input, and reports draw axes up to their times.
fn with_valid_times<'de, D: Deserializer<'de>>(json: D) -> Result<Vec<FaultEntry>, D::Error> {
    let faults = Vec::<FaultEntry>::deserialize(json)?;
    for fault in &faults {
        let (start, end) = fault.actual.unwrap_or_default();
        fault
            .due()
            .into_iter()
            .chain([start])
            .chain(end)
            .try_for_each(check_time)
            .map_err(D::Error::custom)?;
    }
    Ok(faults)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_time_beyond_the_limit_is_refused() {
        for field in ["planned", "actual"] {
            let read =
                |times: [u64; 2]| Plan::deserialize(json!({"faults": [{"fault": "kill", field: times}]}));
            assert!(read([0, u64::MAX / 2]).is_ok(), "{field}");
            assert!(read([0, u64::MAX]).is_err() && read([u64::MAX, 0]).is_err(), "{field}");
        }
    }
}
