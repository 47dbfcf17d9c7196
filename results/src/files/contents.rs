//! Reads a run directory, to report on it or to check it again.
//!
//! A *long* history is too large for memory and is read from disk in chunks; only an *excerpt* of it is loaded. A *bare* history
//! has no run directory.
//!
//! A report needs only the history. A missing or unreadable file leaves a note, because a partial report is better than
//! none.

use std::path::Path;
use std::sync::OnceLock;

use growler_checker::anomaly::Anomaly;
use growler_checker::finding::Finding;
use growler_checker::history::{Event, History, Operation, PairError};
use growler_checker::{Evaluation, Options};
use growler_plan::{FaultEntry, Plan};
use serde::de::DeserializeOwned;

use super::phase_kind::PhaseKind;
use crate::baseline::Occurrences;
use crate::files::exchanges::ExchangesFile;
use crate::files::leaders::{self, Tenure};
use crate::files::maintenance::{self, MaintenanceRun};
use crate::files::node_log::Logs;
use crate::files::recording::{Reading, Recording, RecordingError};
use crate::files::run::{RunError, RunFolder, real};
use crate::files::stored::recheck::restore_facts;
use crate::files::test_file::{Phase, Recovery, TestFile};
use crate::history::ReadError;
use crate::history::long::{Excerpt, LongHistory, Operations};
use crate::text::proof::shown_proof;
use crate::verdict::{Crash, OpCounts, Results, RunEnd};

/// Why a report cannot be written.
#[derive(Debug, thiserror::Error)]
pub enum ReportError {
    /// A file of the run cannot be read or written.
    #[error(transparent)]
    Run(#[from] RunError),
    /// The history cannot be read.
    #[error(transparent)]
    History(#[from] ReadError),
    /// The run has no verdict.
    #[error("{} has no results.json: the run did not finish; `growler check {}` checks what it recorded", .0, .0)]
    NoResults(String),
    /// Rendering failed.
    #[error("cannot render {what}: {reason} (a bug in growler)")]
    Render {
        /// What was being rendered.
        what: &'static str,
        /// The renderer's error.
        reason: String,
    },
}

/// Where a report's faults come from.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) enum FaultSource {
    /// `plan.json`, which has all of them.
    #[default]
    Plan,
    /// The nemesis' events in a bare history, which may be incomplete.
    History,
}

/// Everything that a report is made from.
#[derive(Debug, Default)]
pub(crate) struct Contents<'h> {
    pub(crate) test: Option<TestFile>,
    pub(crate) plan: Option<Plan>,
    pub(crate) fault_source: FaultSource,
    pub(crate) results: Option<Results>,
    pub(crate) exchanges: Option<ExchangesFile>,
    /// Ordered by start.
    pub(crate) leaders: Vec<Tenure>,
    pub(crate) maintenance: Vec<MaintenanceRun>,
    pub(crate) logs: Logs,
    pub(crate) events: &'h [Event],
    pub(crate) operations: &'h [Operation<'h>],
    /// Set if `events` and `operations` are only an excerpt of the history.
    pub(crate) abridged: Option<Abridged<'h>>,
    /// The offset that was subtracted from the times of `events`.
    pub(crate) origin_ns: u64,
    /// What is missing, as sentences.
    pub(crate) notes: Vec<String>,
    /// The time of the last event. It is cached because every finding needs it.
    pub(crate) last_event_ns: OnceLock<Option<u64>>,
    /// When the run was adding a global index. It is cached because every finding needs it.
    pub(crate) backfill: OnceLock<Option<(u64, u64)>>,
}

/// A whole history, and the excerpt of it that a report shows.
pub(crate) type Abridged<'h> = (&'h Recording, &'h Excerpt);

impl<'h> Contents<'h> {
    pub(crate) fn long(&self) -> Option<&'h LongHistory> {
        self.abridged?.0.long.as_ref()
    }

    /// Fails if a long history could not be read back completely. `file` is the path that the error names.
    pub(crate) fn verify(&self, file: &Path) -> Result<(), ReportError> {
        self.long().map_or(Ok(()), LongHistory::verify).map_err(|why| unreadable(file, why))
    }

    pub(crate) fn all_operations(&self) -> Operations<'h> {
        self.long().map_or(Operations::Short(self.operations), Operations::Long)
    }

    /// The numbers of operations by outcome, for the whole history even if only an excerpt is loaded.
    pub(crate) fn counts(&self) -> OpCounts {
        match (self.abridged, &self.results) {
            (Some(_), Some(results)) if self.long().is_none() => results.stats,
            (Some((recording, _)), _) => recording.outcomes.counts(),
            (None, _) => OpCounts::of(self.events),
        }
    }

    /// Whether `operations` includes every operation on the anomaly's key. Anything derived from only some would mislead.
    pub(crate) fn has_all_of(&self, anomaly: &Anomaly) -> bool {
        self.abridged.is_none_or(|(_, excerpt)| excerpt.has_all_of(anomaly.key.as_ref()))
    }

    /// Reads the files of a run, except for its `history`, which the caller has read. A missing or unreadable file adds to
    /// `notes`, which become the result's. Fails only for a file from a newer release.
    pub(crate) fn read(
        run: &RunFolder,
        history: &'h History<'_>,
        mut notes: Vec<String>,
    ) -> Result<Self, ReportError> {
        let test = optional(run, &run.test_json(), "test.json", &mut notes)?;
        let plan = optional(run, &run.plan_json(), "plan.json", &mut notes)?;
        let results = optional(run, &run.results_json(), "results.json", &mut notes)?;
        // Most runs have no `exchanges.json`, so only an unreadable one gets a note.
        let exchanges = run.read_json(&run.exchanges_json()).unwrap_or_else(|e| {
            notes.push(e.to_string());
            None
        });
        let (events, operations) = (history.events(), history.operations());
        let logs = Logs::find(run.path(), &mut notes);
        let mut contents =
            Self { test, plan, results, exchanges, logs, events, operations, notes, ..Self::default() };
        contents.read_node_records(run);
        Ok(contents)
    }

    /// Restores the facts of findings that were stored without them, which takes a check of the history.
    pub(crate) fn completed(mut self) -> Self {
        if let Some(results) = &mut self.results {
            let excerpt = self.abridged.map(|(_, excerpt)| excerpt);
            let recorded = |name: &String| Some(name.clone()).filter(|name| !name.is_empty());
            let options = Options {
                model: self.test.as_ref().and_then(|test| recorded(&test.model)),
                promise: self.test.as_ref().and_then(|test| recorded(&test.promise)),
                ..Options::default()
            };
            restore_facts(results, self.events, excerpt, options);
        }
        self
    }

    /// Reads from `run` which nodes were leaders and when maintenance commands ran, and adds notes on unreadable records. The
    /// history must already be set, since it gives the run's end.
    pub(crate) fn read_node_records(&mut self, run: &RunFolder) {
        let end_ns = self.end_ns();
        self.leaders = leaders::read(run.path(), end_ns, &mut self.notes);
        self.maintenance = maintenance::read(run.path(), end_ns, &mut self.notes);
    }

    /// The findings of the results, in display order. Empty without results.
    pub(crate) fn findings(&self) -> &[Finding] {
        self.results.as_ref().map_or(&[], |results| &results.findings)
    }

    /// The data model that was checked, if it is recorded.
    pub(crate) fn model(&self) -> Option<&str> {
        let checked = self.results.iter().map(|results| results.model.as_str());
        let tested = self.test.iter().map(|test| test.model.as_str());
        checked.chain(tested).find(|name| !name.is_empty())
    }

    /// The consistency model that was checked; empty if that is not known.
    pub(crate) fn promise(&self) -> &str {
        let checked = self.results.as_ref().map(|results| &results.promise).filter(|name| !name.is_empty());
        checked.or(self.test.as_ref().map(|test| &test.promise)).map_or("", String::as_str)
    }

    pub(crate) fn faults(&self) -> impl Iterator<Item = &FaultEntry> {
        self.plan.iter().flat_map(|plan| &plan.faults)
    }

    /// Whether the list of faults is complete, so that a period without a listed fault really had none.
    pub(crate) fn knows_all_faults(&self) -> bool {
        self.plan.is_some() && self.fault_source == FaultSource::Plan
    }

    pub(crate) fn phases(&self) -> &[Phase] {
        self.test.as_ref().map_or(&[], |test| &test.timings.phases)
    }

    pub(crate) fn recoveries(&self) -> &[Recovery] {
        self.test.as_ref().map_or(&[], |test| &test.timings.recoveries)
    }

    pub(crate) fn crashes(&self) -> impl Iterator<Item = &Crash> {
        self.test.iter().flat_map(|test| &test.end).flat_map(|end| &end.crashed)
    }

    /// The operation with this index, if it is among the loaded ones.
    pub(crate) fn operation(&self, index: u64) -> Option<&'h Operation<'h>> {
        self.operations.binary_search_by_key(&index, |op| op.index).ok().map(|at| &self.operations[at])
    }

    /// The operations of an anomaly's counterexample that reports show, which may be only part of a long one. Those that are not
    /// loaded are omitted.
    pub(crate) fn proof(&self, anomaly: &Anomaly) -> Vec<&'h Operation<'h>> {
        let position = |index| self.operations.binary_search_by_key(index, |op| op.invocation.index).ok();
        shown_proof(anomaly).iter().filter_map(position).map(|at| &self.operations[at]).collect()
    }

    /// The notes about missing files, then those of the verdict.
    pub(crate) fn all_notes(&self) -> Vec<String> {
        let noted = self.results.iter().flat_map(Results::note_texts);
        self.notes.iter().cloned().chain(noted).collect()
    }

    /// Whether the history has timestamps. In one without them, every time is 0.
    pub(crate) fn has_times(&self) -> bool {
        self.end_ns() > 0
    }

    /// The time of the last event or phase, ns since the run began.
    pub(crate) fn end_ns(&self) -> u64 {
        let history = *self.last_event_ns.get_or_init(|| self.events.iter().map(|e| e.time).max());
        let phases = self.phases().iter().map(|phase| phase.end_ns).max();
        history.max(phases).unwrap_or(0)
    }
}

fn optional<T: DeserializeOwned>(
    run: &RunFolder,
    path: &Path,
    name: &str,
    notes: &mut Vec<String>,
) -> Result<Option<T>, RunError> {
    match run.read_json(path) {
        Ok(Some(value)) => return Ok(Some(value)),
        Ok(None) => notes.push(format!("there is no {name} in the run directory")),
        Err(newer @ RunError::Newer { .. }) => return Err(newer),
        Err(e) => notes.push(e.to_string()),
    }
    Ok(None)
}

/// Reads a run directory, passes its contents to `show`, and returns the result. An invalid history gives no operations, and a
/// note. Node logs that may hold secrets are marked as withheld.
pub(crate) fn open<T>(
    run: &RunFolder,
    show: impl FnOnce(&Contents<'_>) -> Result<T, ReportError>,
) -> Result<T, ReportError> {
    open_with(run, Reading::default(), show)
}

pub(crate) fn open_with<T>(
    run: &RunFolder,
    reading: Reading<'_>,
    show: impl FnOnce(&Contents<'_>) -> Result<T, ReportError>,
) -> Result<T, ReportError> {
    open_as_stored(run, reading, |contents| show(&contents.completed()))
}

/// Like [`open_with`], but never checks the history, so findings may lack their facts.
pub(crate) fn open_as_stored<T>(
    run: &RunFolder,
    reading: Reading<'_>,
    show: impl FnOnce(Contents<'_>) -> Result<T, ReportError>,
) -> Result<T, ReportError> {
    // An error is ignored here, because `Contents::read` reads the file again and reports it.
    let test: Option<TestFile> = run.read_json(&run.test_json()).unwrap_or_default();
    let recording = match Recording::read(run.path(), Reading { test: test.as_ref(), ..reading }) {
        Ok(recording) => recording,
        Err(RecordingError::Unpaired(_, why)) => {
            Recording { warnings: vec![unpaired_note(&why)], ..Recording::default() }
        }
        Err(RecordingError::Read(error)) => return Err(error.into()),
        Err(RecordingError::Disk(why)) => return Err(unreadable(run.path(), why)),
    };
    let results = recording.long.as_ref().and_then(|_| results_of(run).ok());

    with_shown(&recording, run.path(), results.as_ref(), |history, abridged, notes| {
        let mut contents = Contents { abridged, ..Contents::read(run, history, notes)? };
        if contents.test.as_ref().is_none_or(TestFile::has_unsafe_logs) {
            contents.logs.nodes.iter_mut().for_each(|log| log.is_withheld = true);
        }
        show(contents)
    })
}

/// Calls `show` with the history that reports display (all of a short one, or an excerpt of a long one around the findings in
/// `results`), with the recording and the excerpt if it is one, and with warnings about the history. Fails if a long history
/// cannot be read back, with an error that names `file`.
pub(crate) fn with_shown<T>(
    recording: &Recording,
    file: &Path,
    results: Option<&Results>,
    show: impl FnOnce(&History<'_>, Option<Abridged<'_>>, Vec<String>) -> Result<T, ReportError>,
) -> Result<T, ReportError> {
    let is_left_out = recording.events.is_empty() && results.is_some_and(|results| results.stats.ops > 0);
    let excerpt = recording
        .excerpt(results)
        .map_err(|why| unreadable(file, why))?
        .or(is_left_out.then(Excerpt::default));
    let events = excerpt.as_ref().map_or(&recording.events, |excerpt| &excerpt.events);

    let mut notes = recording.warnings.clone();
    let history = History::new(events).unwrap_or_else(|why| {
        notes.push(unpaired_note(&why));
        History::default()
    });
    let shown = show(&history, excerpt.as_ref().map(|excerpt| (recording, excerpt)), notes)?;
    recording.verify().map_err(|why| unreadable(file, why))?;
    Ok(shown)
}

fn unpaired_note(why: &PairError) -> String {
    format!("no operations are shown because the history is invalid: {why}")
}

fn unreadable(file: &Path, reason: String) -> ReportError {
    ReadError { file: file.to_owned(), line: None, reason }.into()
}

/// Reads a run's `results.json`. Fails with `NoResults` if there is none.
pub(crate) fn results_of(run: &RunFolder) -> Result<Results, ReportError> {
    run.read_json(&run.results_json())?
        .ok_or_else(|| ReportError::NoResults(run.path().display().to_string()))
}

/// A recorded run, for checking it again.
///
/// A history next to a `test.json` belongs to a run, whether it was named by its directory, by `latest`, by its file or by a
/// link. An unreadable file is an error, not "no run": a run mistaken for a bare history would skip the checks of the run
/// itself.
#[derive(Debug, Clone, Default)]
pub struct RecordedRun {
    /// Its directory, without symbolic links.
    pub folder: RunFolder,
    /// Its description.
    pub test: TestFile,
    /// How it ended.
    pub end: RunEnd,
}

impl RecordedRun {
    /// When the anomalies of `evaluation` showed among the run's `operations`. Without a readable plan, it had no faults.
    #[must_use]
    pub fn occurrences(&self, evaluation: &Evaluation, operations: Operations<'_>) -> Occurrences {
        let plan = self.folder.read_json(&self.folder.plan_json()).ok().flatten();
        Occurrences::of(
            evaluation,
            operations,
            &plan.unwrap_or_default(),
            PhaseKind::final_reads_ns(&self.test.timings),
        )
    }

    /// Reads the run that a history belongs to. `history` is the path of its file or of the run directory. `None` if there is no
    /// `test.json` beside it.
    ///
    /// # Errors
    /// [`RunError`] when a file of the run is unreadable or malformed.
    pub fn of(history: &Path) -> Result<Option<Self>, RunError> {
        let history = real(history);
        let folder = if history.is_dir() { &history } else { history.parent().unwrap_or(&history) };
        let folder = RunFolder::at(real(folder));
        let Some(mut test) = folder.read_json::<TestFile>(&folder.test_json())? else { return Ok(None) };
        if let Some(end) = test.end.as_ref().filter(|_| test.notes.is_empty()) {
            test.notes = end.inferred_notes();
        }
        let end = match &test.end {
            Some(end) => end.clone().into(),
            None => folder
                .read_json::<Results>(&folder.results_json())?
                .map_or_else(RunEnd::unrecorded, |results| results.inferred_end()),
        };
        Ok(Some(Self { folder, test, end }))
    }
}
