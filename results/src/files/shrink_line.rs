//! The `growler shrink` command for a run's finding.

use growler_checker::model::descriptor::ModelKind;

use super::contents::Contents;
use super::test_file::command_line;

impl Contents<'_> {
    /// The command that shrinks the run in `folder` to this anomaly. `None` if the run cannot be repeated (it has no recorded
    /// command or fault plan, or is a window of `growler watch`), and for the workload `api`, which shrinks its own findings.
    pub(crate) fn shrink_line(&self, folder: &str, anomaly: &str) -> Option<String> {
        let test = self.test.as_ref().filter(|test| test.window.is_none() && !test.command.is_empty())?;
        if self.plan.is_none() || self.model().is_some_and(|model| ModelKind::of(model).is_api()) {
            return None;
        }

        let mut words = ["shrink", folder, "--anomaly", anomaly].map(str::to_owned).to_vec();
        let has_commands =
            ["cluster", "client", "model-command"].iter().any(|name| !test.values_of(name).is_empty());
        words.extend(has_commands.then(|| "--allow-commands".to_owned()));
        Some(command_line(&words))
    }
}
