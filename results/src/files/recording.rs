//! Loads a history for a command: into memory if it is short, and otherwise into a temporary file.
//!
//! A history is *long* if it exceeds its *allowance*, the memory that it may take. Only a sample of it then stays in memory.
//!
//! To follow a long history, read this module, `history/long.rs`, `history/temporary_file.rs` and the checker's
//! `evaluation/batches.rs`. In the checker, `history/key_groups.rs`, `transactions/composition.rs` and `accounting/checks.rs`
//! define what may be split or truncated. The harness's `end/guard.rs` and `files/write_permit.rs` handle work that must be
//! abandoned.

use std::borrow::Cow;
use std::path::{Path, PathBuf};

use growler_checker::evaluation::batches::{Divisibility, Storage};
use growler_checker::history::key_groups::{KeyGroups, first_key};
use growler_checker::history::{Event, Operation, PairError, pair};
use growler_checker::transactions::Isolation;
use growler_checker::{checks_for, default_promise, infer_model};
use rustc_hash::FxHashMap;
use serde_json::Value;

use super::phase_kind::PhaseKind;
use super::test_file::TestFile;
use crate::history::limits::{Allowance, Limits};
use crate::history::long::{Excerpt, LongHistory, Operations, WriteError, Writer};
use crate::history::requests::Clients;
use crate::history::{ReadError, Source, read_blocks};
use crate::verdict::{Outcomes, Results};

/// How many of a history's first events are used to predict which checks it needs.
const HEAD_EVENTS: usize = 20_000;

/// A loaded history: its events in memory, or for a long one a temporary file and a sample. The default is a placeholder for one
/// that could not be read.
#[derive(Debug, Default)]
pub struct Recording {
    /// All events of a short history, or the sample of a long one.
    pub events: Vec<Event>,
    /// The whole history, if it is long.
    pub long: Option<LongHistory>,
    /// The outcomes of all operations.
    pub outcomes: Outcomes,
    /// Problems that were tolerated, as sentences.
    pub warnings: Vec<String>,
}

/// Why there is no [`Recording`].
#[derive(Debug, thiserror::Error)]
pub enum RecordingError {
    /// The history is missing or malformed.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// It is long, and its events do not form operations.
    #[error("{}: not a valid history: {}", .0.display(), .1)]
    Unpaired(PathBuf, PairError),
    /// Its temporary file failed.
    #[error("{0}")]
    Disk(String),
}

/// The options for loading a history.
#[derive(Clone, Copy)]
pub struct Reading<'a> {
    /// How much of it may be in memory.
    pub limits: Limits,
    /// The `test.json` of its run, if it has one.
    pub test: Option<&'a TestFile>,
    /// The model to check it against, if not the run's or the inferred one.
    pub model: Option<&'a str>,
    /// The consistency model, if not the run's or the default.
    pub promise: Option<&'a str>,
    /// Classifies errors as rejections, as for [`crate::verdict::FailureReason::table`].
    pub is_refusal: fn(&str, &str) -> bool,
    /// A callback that receives the number of operations read so far.
    pub progress: &'a dyn Fn(u64),
}

impl Default for Reading<'_> {
    fn default() -> Self {
        Self {
            limits: Limits::within(u64::MAX),
            test: None,
            model: None,
            promise: None,
            is_refusal: |_, _| false,
            progress: &|_| (),
        }
    }
}

impl Reading<'_> {
    /// Predicts from its first events whether some check needs the whole history at once. The result only decides whether the
    /// history stays in memory.
    fn needs_whole_history(&self, events: &[Event]) -> bool {
        let head = &events[..events.len().min(HEAD_EVENTS)];
        let model = self.model.or(self.test.map(|test| test.model.as_str()));
        let Some(model) = model.or_else(|| infer_model(head).ok()) else { return false };
        let promise = self.promise.or(self.test.map(|test| test.promise.as_str()));
        let promise = promise.unwrap_or_else(|| default_promise(model));

        // A custom model has no built-in checks, and its objects are independent.
        let checks = checks_for(model, promise).unwrap_or_default();
        let divisibility = Divisibility::of(&checks, model, Some(head)).for_verdict(model, promise);

        divisibility != Divisibility::Full
            || (Isolation::of(model, promise).is_some() && is_mostly_one_group(head))
    }
}

/// Whether over half of the operations belong to one group of keys, where keys that an operation uses together are in the same
/// group. Such a history cannot be usefully split by key.
fn is_mostly_one_group(events: &[Event]) -> bool {
    let operations = pair(events).unwrap_or_default();
    let mut groups = KeyGroups::default();
    operations.iter().for_each(|operation| groups.add(operation));

    let mut sizes: FxHashMap<u32, usize> = FxHashMap::default();
    for operation in &operations {
        *sizes.entry(groups.group_of(first_key(operation.invocation))).or_default() += 1;
    }

    sizes.values().any(|&size| 2 * size > operations.len())
}

impl Recording {
    /// Reads a history that growler wrote. `path` may be its run directory.
    ///
    /// # Errors
    /// If it is malformed, or its temporary file fails.
    pub fn read(path: &Path, reading: Reading<'_>) -> Result<Self, RecordingError> {
        let source = Source::open(path)?;
        let mut intake = Intake::new(&source.file, reading);
        let warnings = read_blocks(&source.file, source.text, reading.limits, &mut |block, expected| {
            if intake.writer.is_none() && intake.events.is_empty() {
                intake.allowance.reserve(&mut intake.events, expected);
            }
            intake.expected_events = expected;
            intake.take(block)
        })?;
        intake.finish(warnings, false)
    }

    /// All operations of the history: those in the temporary file if it is long, and otherwise `paired`, which must be the
    /// operations of [`Self::events`].
    #[must_use]
    pub fn operations<'a>(&'a self, paired: &'a [Operation<'a>]) -> Operations<'a> {
        self.long.as_ref().map_or(Operations::Short(paired), Operations::Long)
    }

    /// Whether only a prefix of the history was read.
    #[must_use]
    pub fn is_cut(&self) -> bool {
        self.long.as_ref().is_some_and(|long| long.extent().is_cut)
    }

    /// Checks that no read of a long history's temporary file has failed so far, which would leave results computed from its
    /// [`Operations`] incomplete. Always succeeds for a short history.
    ///
    /// # Errors
    /// If its temporary file could not be read.
    pub fn verify(&self) -> Result<(), String> {
        self.long.as_ref().map_or(Ok(()), LongHistory::verify)
    }

    /// The events that are relevant to the findings in `results`. For a short history, that is all events.
    ///
    /// # Errors
    /// If its temporary file cannot be read.
    pub fn around(&self, results: &Results) -> Result<Cow<'_, [Event]>, String> {
        Ok(self
            .excerpt(Some(results))?
            .map_or(Cow::Borrowed(&self.events), |excerpt| Cow::Owned(excerpt.events)))
    }

    /// The part of a long history that reports need for the findings in `results`, read from the temporary file. `None` for a
    /// short history.
    pub(crate) fn excerpt(&self, results: Option<&Results>) -> Result<Option<Excerpt>, String> {
        let Some(long) = &self.long else { return Ok(None) };
        let findings = results
            .into_iter()
            .flat_map(|results| results.numbered().chain(results.findings_of_all_checks()));
        let proofs: Vec<_> = findings.map(|finding| &finding.anomaly).collect();
        Excerpt::of(long, &self.events, &proofs).map(Some)
    }
}

/// Collects the events of a history in memory, and moves them to a temporary file once they exceed the allowance.
pub(crate) struct Intake<'a> {
    file: PathBuf,
    reading: Reading<'a>,
    allowance: Allowance,
    /// The allowance that replaces `allowance` once that is spent, if some check needs the whole history.
    extension: Option<Allowance>,
    /// The estimated number of events in the whole history, or 0 if it is unknown.
    pub(crate) expected_events: usize,
    events: Vec<Event>,
    writer: Option<Writer>,
    outcomes: Outcomes,
}

impl<'a> Intake<'a> {
    pub(crate) fn new(file: &Path, reading: Reading<'a>) -> Self {
        let allowance = reading.limits.short();
        Self {
            file: file.to_owned(),
            reading,
            allowance,
            extension: Some(reading.limits.indivisible()),
            expected_events: 0,
            events: Vec::new(),
            writer: None,
            outcomes: Outcomes::of(clients_of(reading.test)),
        }
    }

    /// Adds the next block of events, and leaves `events` empty. It counts their outcomes, reports the progress, and moves the
    /// history to a temporary file if it now exceeds the allowance.
    pub(crate) fn take(&mut self, events: &mut Vec<Event>) -> Result<(), RecordingError> {
        self.outcomes.add(events, self.reading.is_refusal);
        (self.reading.progress)(self.outcomes.counts().ops);
        if let Some(writer) = &mut self.writer {
            return events
                .drain(..)
                .try_for_each(|event| writer.push(event))
                .map_err(|error| failure(&self.file, error));
        }

        if self.events.capacity() == 0 {
            std::mem::swap(&mut self.events, events);
        }
        self.events.append(events);
        if self.allowance.admits(&mut self.events) || self.extend_allowance() {
            Ok(())
        } else {
            self.move_to_disk()
        }
    }

    /// Switches, at most once, to the larger allowance for a history that some check needs whole. Returns whether it switched and
    /// the events now fit. Moving such a history to disk gains nothing, because that check would load all of it again.
    fn extend_allowance(&mut self) -> bool {
        let Some(extension) =
            self.extension.take().filter(|_| self.reading.needs_whole_history(&self.events))
        else {
            return false;
        };
        self.allowance = extension;

        let fits = self.allowance.admits(&mut self.events);
        if fits {
            self.allowance.reserve(&mut self.events, self.expected_events);
        }
        fits
    }

    fn move_to_disk(&mut self) -> Result<(), RecordingError> {
        let failed = |error| failure(&self.file, error);
        let writer = Writer::new(&self.file, self.reading.limits, clients_of(self.reading.test));
        let writer = self.writer.insert(writer);
        std::mem::take(&mut self.events).into_iter().try_for_each(|event| writer.push(event)).map_err(failed)
    }

    /// Completes the recording, which gets these `warnings`. `is_cut` says that the file has more events than were read; the
    /// history is then stored as a long one, whatever its size.
    pub(crate) fn finish(mut self, warnings: Vec<String>, is_cut: bool) -> Result<Recording, RecordingError> {
        // Only a long history can be marked as cut, and that mark prevents a passing verdict.
        if is_cut && self.writer.is_none() {
            self.move_to_disk()?;
        }
        let written = self.writer.map(|writer| writer.finish(is_cut)).transpose();
        let (long, sample) = written.map_err(|error| failure(&self.file, error))?.unzip();
        Ok(Recording { events: sample.unwrap_or(self.events), long, outcomes: self.outcomes, warnings })
    }
}

fn failure(file: &Path, error: WriteError) -> RecordingError {
    match error {
        WriteError::Pair(error) => RecordingError::Unpaired(file.to_owned(), error),
        WriteError::Disk(why) => RecordingError::Disk(why),
    }
}

pub(crate) fn clients_of(test: Option<&TestFile>) -> Clients {
    let Some(test) = test else { return Clients::default() };
    let pacing = test.pacing.as_ref();
    Clients {
        workers: test.options.get("concurrency").and_then(Value::as_u64),
        session_step: pacing.and_then(|pacing| pacing.session_step).unwrap_or(0),
        first_reader: pacing.and_then(|pacing| pacing.first_reader),
        deliberate: pacing.map(|pacing| pacing.deliberate_clients.clone()).unwrap_or_default(),
        noisy_prefix: test.neighbours.as_ref().map(|tables| tables.noisy_prefix.clone()),
        end_ns: PhaseKind::Main.find(&test.timings).map(|phase| phase.end_ns),
        final_reads_ns: PhaseKind::final_reads_ns(&test.timings),
    }
}
