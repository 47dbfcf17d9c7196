//! The result of one check, as `results.json` has it under `checks`.
//!
//! Of each finding it has only the proof. The check's notes, the reason why it examined nothing, and the first general name of
//! each finding are entries of `stats`.

use std::collections::BTreeMap;

use growler_checker::finding::{Facts, Finding, Note};
use growler_checker::verdict::{Anomaly, Facets, Reach, Report, Validity};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

const NOTES: &str = "warnings";
const UNCHECKED: &str = "not_checked";
const GENERAL_NAMES: &str = "general_names";

/// The result of one check.
#[derive(Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct CheckResult {
    /// Whether the history satisfies the guarantee that the check tests.
    valid: Validity,
    /// The violations that the check found, in a deterministic order. If there are many, only some are listed, and `stats` has
    /// the totals.
    anomalies: Vec<Anomaly>,
    /// What the check could not decide, and why, such as an exhausted budget. Always present if `valid` is `"unknown"`, and
    /// possible beside violations too. Absent if everything was decided.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unknown: Vec<String>,
    /// Statistics by name, such as the numbers of keys, operations and search steps, and the check's notes. It holds no timings.
    stats: BTreeMap<String, Value>,
    /// The result for each kind of observation: reads, conditions and old images. Absent unless the check tests single registers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    facets: Option<Facets>,
    /// For each object that is not linearizable, how much of its history can be linearized. Absent if there is no such object,
    /// and for other checks than linearizability.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    reach: Vec<Reach>,
}

impl From<Report> for CheckResult {
    fn from(report: Report) -> Self {
        let unknown = report.why_undecided().map(str::to_owned).collect();
        let general = |finding: &Finding| {
            Some((identity(&finding.anomaly), finding.general_names.first()?.as_str().into()))
        };
        let general: Map<String, Value> = report.findings.iter().filter_map(general).collect();

        let mut stats = report.stats;
        if !general.is_empty() {
            stats.insert(GENERAL_NAMES.to_owned(), general.into());
        }
        if !report.notes.is_empty() {
            stats.insert(NOTES.to_owned(), report.notes.iter().map(Note::to_string).collect());
        }
        if let Some(why) = report.unchecked {
            stats.insert(UNCHECKED.to_owned(), why.into());
        }
        let anomalies = report.findings.into_iter().map(|finding| finding.anomaly).collect();
        Self { valid: report.valid, anomalies, unknown, stats, facets: report.facets, reach: report.reach }
    }
}

impl CheckResult {
    /// The report of the check named `check`. Its findings have no facts, and its notes are remarks.
    pub(super) fn into_report(self, check: &str) -> Report {
        let Self { valid, anomalies, unknown, mut stats, facets, reach } = self;
        let [general, notes, unchecked] =
            [GENERAL_NAMES, NOTES, UNCHECKED].map(|name| stats.remove(name).unwrap_or_default());

        let finding = |anomaly: Anomaly| {
            let general = general[identity(&anomaly)].as_str();
            let mut finding = Finding::of(anomaly, Facts::Unstated);
            check.clone_into(&mut finding.check);
            finding.general_names.extend(general.map(str::to_owned));
            finding
        };
        Report {
            valid,
            findings: anomalies.into_iter().map(finding).collect(),
            unknown,
            notes: notes
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(Value::as_str)
                .map(Note::remark)
                .collect(),
            unchecked: unchecked.as_str().map(str::to_owned),
            stats,
            facets,
            reach,
            ..Report::valid()
        }
    }
}

/// The key of a finding under `general_names`: its name and operations, which do not depend on its position in the list.
fn identity(anomaly: &Anomaly) -> String {
    format!("{} {:?}", anomaly.kind, anomaly.ops)
}
