//! Writes the files with which a run ends: its description, its results, its exchanges and its reports.

use std::path::PathBuf;

use growler_checker::history::pair;
use growler_results::files::exchanges;
use growler_results::files::exchanges::ExchangesFile;
use growler_results::files::recording::Recording;
use growler_results::files::run::RunError;
use growler_results::files::stored::end::EndFile;
use growler_results::judge::Judgement;
use growler_results::verdict::{Reason, Results, Verdict};

use super::{Ending, Exchanges};

impl Ending {
    /// Writes the results, `exchanges.json` (requests and responses) and the report, and returns the results. If the results or
    /// the report cannot be written, a violation is still reported, but a pass becomes `environment`.
    pub(super) async fn write_down(&mut self, mut judgement: Judgement<'_>) -> Results {
        self.context.progress.phase("report", "");
        let loaded = self.loaded;
        let folder = self.run.folder.clone();

        // The exchange log is deleted before the verdict is written, and `exchanges.json` is written after it, so that
        // the verdict gets the space on a full disk.
        let exchanges = self.collect_exchanges(&judgement).await.unwrap_or_else(|reason| {
            self.remark(reason.text);
            None
        });
        let mut results = self.keep(&mut judgement);
        if self.run.test.chosen.is_some()
            && let Err(e) = folder.copy_node_records(!results.findings.is_empty())
        {
            self.remark(format!("the records of the nodes are incomplete: {e}"));
            results = self.keep(&mut judgement);
        }
        if let Some(exchanges) = exchanges
            && let Err(e) = folder.write_json(&folder.exchanges_json(), &exchanges)
        {
            self.remark(format!("the exchanges are lost: {e}"));
            results = self.keep(&mut judgement);
        }

        // Render the report. If that cannot finish, render one without operations.
        let shown = results.clone();
        let step_summary = self.step_summary();
        let appended = step_summary.clone();
        let show = move || {
            let failures = loaded.recording.show(&folder, &shown, appended.as_deref());
            loaded.recording.verify().map(|()| failures)
        };
        let failures = self.guard.run("the report has no operations", show).await.unwrap_or_else(|reason| {
            loaded.discard();
            judgement.late.push(reason);
            results = self.keep(&mut judgement);
            Recording::default().show(&self.run.folder, &results, step_summary.as_deref())
        });
        if !failures.is_empty() {
            let reasons =
                failures.iter().map(|error| Reason::after_load(Verdict::Environment, error.to_string()));
            self.run.end.reasons.extend(reasons);
            results = self.keep(&mut judgement);
        }
        results
    }

    async fn collect_exchanges(
        &mut self,
        judgement: &Judgement<'_>,
    ) -> Result<Option<ExchangesFile>, Reason> {
        let Some(Exchanges { log, secrets }) = self.context.exchanges.take() else { return Ok(None) };
        let loaded = self.loaded;
        let results = self.results(judgement);
        let nodes =
            crate::target::destinations(self.context.spec.target.hides_nodes(), self.run.test.nodes.clone());
        let step = move || {
            let events = loaded.recording.around(&results)?;
            let operations = pair(&events).map_err(|error| error.to_string())?;
            Ok(exchanges::collect(&log, &results, &operations, &nodes, &secrets))
        };
        self.guard.run("the exchanges are lost", step).await
    }

    /// Writes `test.json` and `results.json`, and returns the results. A failed write stays a reason, even if a later one
    /// succeeds.
    fn keep(&mut self, judgement: &mut Judgement<'_>) -> Results {
        self.run.test.end = Some(EndFile::new(self.run.end.clone(), &self.run.test.notes));
        let folder = &self.run.folder;
        let note = |written: Result<(), RunError>, judgement: &mut Judgement<'_>| {
            let reason = written.err().map(|error| Reason::environment(error.to_string()));
            judgement.late.extend(reason.filter(|reason| !judgement.late.contains(reason)));
        };
        note(folder.write_json(&folder.test_json(), &self.run.test), judgement);
        note(folder.write_json(&folder.results_json(), &self.results(judgement)), judgement);
        self.results(judgement)
    }

    /// The file that CI shows. The lead's summary covers the companions.
    fn step_summary(&self) -> Option<PathBuf> {
        std::env::var_os("GITHUB_STEP_SUMMARY").map(PathBuf::from).filter(|_| self.run.test.chosen.is_none())
    }
}
