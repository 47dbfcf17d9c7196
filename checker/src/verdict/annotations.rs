//! The annotations of a [`CheckResult`]: its notes, the reason why nothing was examined, and its findings' general
//! names.
//!
//! Its released JSON form has these in `stats`. [`Report`](super::Report) has them as typed fields, and converts here.

use serde_json::{Map, Value};

use super::{Anomaly, CheckResult};
use crate::finding::{Finding, Note, NoteKind};

/// The prefix of a note about something that a run left out.
pub const NOT_TESTED: &str = NoteKind::NotTested.label();

const WARNINGS: &str = "warnings";

const UNCHECKED: &str = "not_checked";

const GENERAL_NAMES: &str = "general_names";

const ANNOTATIONS: [&str; 3] = [WARNINGS, UNCHECKED, GENERAL_NAMES];

/// A string that identifies an anomaly by its name and operations, and so does not depend on its position in the list.
fn identity(anomaly: &Anomaly) -> String {
    format!("{} {:?}", anomaly.kind, anomaly.ops)
}

impl CheckResult {
    /// The name of `anomalies[at]`, followed by its general name, the one that it had before, if it was renamed after its
    /// cause. Empty if `at` is out of range.
    pub fn names(&self, at: usize) -> impl Iterator<Item = &str> {
        self.anomalies.get(at).into_iter().flat_map(|anomaly| {
            let general = self.stats.get(GENERAL_NAMES).and_then(|names| names[identity(anomaly)].as_str());
            std::iter::once(anomaly.kind.as_str()).chain(general)
        })
    }

    /// The texts of the result's notes for the user, from the stat `warnings`. They are not violations.
    pub fn warnings(&self) -> impl Iterator<Item = &str> {
        self.stats.get(WARNINGS).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str)
    }

    /// The reason why the check could not have failed on this history; `None` if it could. Such a result is shown as "not
    /// checked", never as valid.
    #[must_use]
    pub fn unchecked(&self) -> Option<&str> {
        self.stats.get(UNCHECKED)?.as_str()
    }

    /// Records why the check could not have failed.
    pub fn set_unchecked(&mut self, why: &str) {
        self.stats.insert(UNCHECKED.to_owned(), why.into());
    }

    /// The entries of `stats` that are measurements: all except the annotations.
    pub fn measurements(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.stats.iter().filter(|(name, _)| !ANNOTATIONS.contains(&name.as_str()))
    }

    pub(super) fn annotate(&mut self, findings: &[Finding], notes: &[Note], unchecked: Option<&str>) {
        let general = |finding: &Finding| {
            Some((identity(&finding.anomaly), finding.general_names.first()?.as_str().into()))
        };
        let general: Map<String, Value> = findings.iter().filter_map(general).collect();
        if !general.is_empty() {
            self.stats.insert(GENERAL_NAMES.to_owned(), general.into());
        }
        if !notes.is_empty() {
            self.stats.insert(WARNINGS.to_owned(), notes.iter().map(Note::to_string).collect());
        }
        if let Some(why) = unchecked {
            self.set_unchecked(why);
        }
    }

    pub(super) fn remove_annotations(&mut self) {
        self.stats.retain(|name, _| !ANNOTATIONS.contains(&name.as_str()));
    }
}
