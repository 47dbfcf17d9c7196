//! The summary of `growler check` on one history.

use growler_results::RecordedRun;
use growler_results::files::recording::Recording;
use growler_results::files::test_file::command_line;
use growler_results::verdict::{Results, Verdict};
use growler_results::views::summary::data::Summary;

use super::CheckCommand;
use crate::checking::Loaded;
use crate::memory::MemoryLimit;

impl CheckCommand {
    /// Builds the summary. Without the history, or the memory to search it, findings are shown as sentences, without operations.
    pub(super) fn summary(
        &'static self,
        results: &Results,
        history: Option<Loaded>,
        run: Option<&'static RecordedRun>,
        memory: &MemoryLimit,
    ) -> Summary {
        let folder = run.map(|run| &run.folder);
        let with_history = history.and_then(|history| {
            let results = results.clone();
            memory.run(move || Summary::of_check(history.recording, &self.history, folder, &results)).ok()
        });
        let mut summary = with_history
            .unwrap_or_else(|| Summary::of_check(&Recording::default(), &self.history, folder, results));

        if !results.model.is_empty() {
            summary.add_scope("model", self.models(results, run.is_some()));
        }
        if self.html.is_none() && results.verdict == Verdict::Violation {
            summary.suggest("draw the findings", with_html());
        }
        summary
    }

    /// A line that names the data model and the consistency model. Unless the history is a run's (`is_run`), those that no option
    /// gave are marked as inferred or default.
    fn models(&self, results: &Results, is_run: bool) -> String {
        let mark = |is_given: bool, how| if is_given || is_run { "" } else { how };
        let inferred = mark(self.model.is_some() || self.model_command.is_some(), " (inferred)");
        let default = mark(self.promise.is_some(), " (its default)");
        format!("{}{inferred}; consistency model: {}{default}", results.model, results.promise)
    }
}

/// This command line with `--html` added, as a suggestion for getting an HTML report.
fn with_html() -> String {
    let mut arguments = crate::run::arguments();
    let end_of_options = arguments.iter().position(|word| word == "--").unwrap_or(arguments.len());
    arguments.splice(end_of_options..end_of_options, ["--html".to_owned(), "report.html".to_owned()]);
    command_line(&arguments)
}
