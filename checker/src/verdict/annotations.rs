//! What a check's result says beside its findings: warnings, that it examined nothing, and the general names of renamed findings.
//!
//! All live in `stats`, since callers construct [`CheckResult`] and [`Anomaly`] and so neither can gain a field.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::{Anomaly, CheckResult};

/// How a note begins that names something a run left out.
pub const NOT_TESTED: &str = "not tested: ";

pub(crate) const BLIND_SPOT: &str = "blind spot: ";

pub(crate) const WARNINGS: &str = "warnings";

const UNCHECKED: &str = "not_checked";

const GENERAL_NAMES: &str = "general_names";

/// Identifies a finding whatever its place in the list.
fn identity(anomaly: &Anomaly) -> String {
    format!("{} {:?}", anomaly.kind, anomaly.ops)
}

impl CheckResult {
    /// The name of the anomaly at this place, and then its general name if it was renamed after its cause.
    pub fn names(&self, at: usize) -> impl Iterator<Item = &str> {
        self.anomalies.get(at).into_iter().flat_map(|anomaly| {
            let general = self.stats.get(GENERAL_NAMES).and_then(|names| names[identity(anomaly)].as_str());
            std::iter::once(anomaly.kind.as_str()).chain(general)
        })
    }

    /// What users should know, and is no violation.
    pub fn warnings(&self) -> impl Iterator<Item = &str> {
        self.stats.get(WARNINGS).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str)
    }

    /// Why the check could not have failed on this history. Such a result is shown as "not checked", never as valid.
    #[must_use]
    pub fn unchecked(&self) -> Option<&str> {
        self.stats.get(UNCHECKED)?.as_str()
    }

    /// Records why the check could not have failed.
    pub fn set_unchecked(&mut self, why: &str) {
        self.stats.insert(UNCHECKED.to_owned(), why.into());
    }

    /// Adds a warning about something that the check could not see.
    pub(crate) fn add_blind_spot(&mut self, sentence: &str) {
        if let Value::Array(warnings) =
            self.stats.entry(WARNINGS.to_owned()).or_insert(Value::Array(Vec::new()))
        {
            warnings.push(format!("{BLIND_SPOT}{sentence}").into());
        }
    }

    /// The entries of `stats` that are measurements.
    pub fn measurements(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.stats.iter().filter(|(name, _)| ![WARNINGS, GENERAL_NAMES, UNCHECKED].contains(&name.as_str()))
    }

    /// Gives the anomalies at these places more specific names.
    pub(crate) fn rename(&mut self, names: &BTreeMap<usize, &str>) {
        let mut general = Map::new();
        for (&at, &name) in names {
            let before = std::mem::replace(&mut self.anomalies[at].kind, name.to_owned());
            general.insert(identity(&self.anomalies[at]), before.into());
        }
        if !general.is_empty() {
            self.stats.insert(GENERAL_NAMES.to_owned(), general.into());
        }
    }
}
