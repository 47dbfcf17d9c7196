//! Makes a baseline of an `audit.json` in which `baseline` is absent.
//!
//! Such a file has only the names of anomalies. It has no cases of `api`, so a gate on that workload is vacuous.

use std::collections::BTreeMap;
use std::path::Path;

use super::{Answer, Audit};
use crate::baseline::Record;
use crate::files::baseline_file::BaselineFile;
use crate::files::run::{RunError, read_json};

/// Reads a baseline, or any `audit.json` as one. None if there is no such file.
///
/// # Errors
/// Those of [`BaselineFile::read`].
pub fn read_as_baseline(path: &Path) -> Result<Option<BaselineFile>, RunError> {
    match BaselineFile::read(path) {
        Err(error @ RunError::Malformed { .. }) => {
            let audit = read_json::<Audit>(path).ok().flatten();
            audit.and_then(Audit::into_baseline).map(Some).ok_or(error)
        }
        other => other,
    }
}

impl Audit {
    fn into_baseline(mut self) -> Option<BaselineFile> {
        self.baseline = Some(self.records());
        serde_json::to_value(self).and_then(serde_json::from_value).ok()
    }

    /// A record for each workload that decided its guarantee or found an anomaly. The others need not be testable later.
    fn records(&self) -> BTreeMap<String, Record> {
        let mut records: BTreeMap<String, Record> = BTreeMap::new();
        for row in self.promises.iter().filter(|row| matches!(row.answer, Answer::Kept | Answer::Broken)) {
            records.entry(row.workload.clone()).or_default().anomalies.extend(row.anomalies.keys().cloned());
        }
        // No row lists side effects, or anomalies that break no guarantee.
        for finding in self.causes.iter().flat_map(|group| &group.findings) {
            records.entry(finding.workload.clone()).or_default().anomalies.insert(finding.anomaly.clone());
        }
        // One name covers many defects there, so only cases can tell which are known.
        records.remove("api");
        records
    }
}
