//! The directory of a *companion*: a workload that ran beside a run's first. It is `workloads/NAME/` in that run's directory.

use std::fs;
use std::path::Path;

use super::run::{RunError, RunFolder, folder_name, io_error};

pub(crate) const WORKLOADS: &str = "workloads";

impl RunFolder {
    /// The directory of a workload that ran beside this run's.
    ///
    /// # Errors
    /// [`RunError::TestName`] when its name is not usable.
    pub fn of_companion(&self, workload: &str) -> Result<Self, RunError> {
        Ok(Self::at(self.path().join(WORKLOADS).join(folder_name(workload)?)))
    }

    /// Gives a companion the records of the nodes, since a report reads nothing outside its directory. The logs may be large, and
    /// only findings quote them.
    ///
    /// # Errors
    /// [`RunError::Io`] when a file cannot be copied.
    pub fn copy_node_records(&self, with_logs: bool) -> Result<(), RunError> {
        let lead = self.path().ancestors().nth(2).unwrap_or(Path::new(""));
        let names = ["leaders.jsonl", "node-events.jsonl"].into_iter().chain(with_logs.then_some("nodes"));
        let entries = names.flat_map(|name| walkdir::WalkDir::new(lead.join(name))).flatten();
        for entry in entries.filter(|entry| entry.file_type().is_file()) {
            let copy = self.path().join(entry.path().strip_prefix(lead).unwrap_or(entry.path()));
            fs::create_dir_all(copy.parent().unwrap_or(&copy)).map_err(io_error("create", &copy))?;
            fs::copy(entry.path(), &copy).map_err(io_error("write", &copy))?;
        }
        Ok(())
    }
}
