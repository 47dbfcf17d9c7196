//! Reads a history in any format for checking, within a limit on memory.
//!
//! JSON Lines in real-time order are streamed. Any other history can only be interpreted as a whole, so it is read as far
//! as it fits.
//!
//! With `--order time`, the part that is kept of JSON Lines is the earliest events. In other formats, it ends at the time of the
//! earliest event that did not fit.

use std::io::BufRead;
use std::path::Path;

use growler_checker::history::{Event, Process, has_only_completions, with_invocations};
use rustc_hash::FxHashMap;

use super::broadcast::broadcast_as_set;
use super::collect::number_json_names;
use super::{Format, Input, read_within};
use crate::files::recording::{Intake, Reading, Recording, RecordingError};
use crate::history::limits::Limits;
use crate::history::{Contradiction, Order, ReadError, ReadHistory, Times, read_blocks};

/// The options that control how a history file is read.
#[derive(Debug, Clone, Copy, Default)]
pub struct Interpretation {
    /// `--format`: the file's format. `None` detects it.
    pub format: Option<Format>,
    /// `--order`: whether lines or timestamps give the real-time order.
    pub order: Option<Order>,
    /// `--all-reads`: whether to ignore the events' `consistency`, so that eventually consistent reads are checked too.
    pub all_reads: bool,
    /// Whether a history of Maelstrom's `broadcast` is converted to that of a set.
    pub may_be_set: bool,
}

/// A history that is ready to be checked.
#[derive(Debug)]
pub struct Imported {
    /// Its format, without compression.
    pub format: Format,
    /// Its events.
    pub recording: Recording,
    /// Whether the file had only completions, so that its invocations were synthesized.
    pub is_untimed: bool,
    /// Its consistency model, if it is a history of `broadcast`.
    pub implied_promise: Option<&'static str>,
}

impl Interpretation {
    /// Reads the history at `path`, which may be a run directory.
    ///
    /// # Errors
    /// If it is missing or malformed, or its temporary file fails.
    pub fn read(self, path: &Path, reading: Reading<'_>) -> Result<Imported, RecordingError> {
        let mut input = Input::open(path, self.format)?;
        let file = input.source.file.clone();
        let importer =
            Importer { how: self, path, reading, format: input.format, intake: Intake::new(&file, reading) };
        if matches!(input.format, Format::Jsonl | Format::JsonlZst) {
            return importer.read_lines(&file, &mut input.source.text).map_err(|error| match error {
                RecordingError::Read(error) if error.line.is_some() => input.with_advice(error).into(),
                other => other,
            });
        }

        let mut allowance = reading.limits.whole();
        let mut history = read_within(input.source.text, &file, input.parser, &mut allowance)?;
        if let Some(skipped_ns) = allowance.earliest_skipped_ns {
            history.end_before(skipped_ns, self.order);
        }
        importer.finish_whole(history, allowance.is_spent())
    }

    /// Returns `file:line` for the event with this index, like [`crate::files::locate::event`] but in bounded memory. `None` unless the
    /// history is a file of JSON Lines in line order.
    #[must_use]
    pub fn locate(self, path: &Path, index: u64) -> Option<String> {
        // Opening a pipe again would block.
        path.metadata().ok().filter(|file| file.is_file() || file.is_dir())?;
        let open = || {
            let input = Input::open(path, self.format).ok()?;
            let is_in_lines = matches!(input.format, Format::Jsonl | Format::JsonlZst);
            (is_in_lines && self.order != Some(Order::Time)).then_some(input.source)
        };

        let mut position = 0;
        read_blocks::<ReadError>(path, open()?.text, Limits::within(0), &mut |block, _| {
            position += block.partition_point(|event| event.index < index);
            Ok(())
        })
        .ok()?;

        let source = open()?;
        let lines = source.text.split(b'\n').map_while(Result::ok).zip(1_u64..);
        let (_, number) = lines.filter(|(line, _)| !line.trim_ascii().is_empty()).nth(position)?;
        Some(format!("{}:{number}", source.file.display()))
    }
}

struct Importer<'a> {
    how: Interpretation,
    path: &'a Path,
    reading: Reading<'a>,
    format: Format,
    intake: Intake<'a>,
}

/// The state that is kept between the blocks of a streamed history: the check of its timestamps, and the process numbers.
struct Stream {
    times: Times,
    /// The number assigned to each process. `None` if no process has a name, so that none is renumbered.
    numbers: Option<FxHashMap<Process, u64>>,
}

impl Importer<'_> {
    /// Reads JSON Lines. Events are held in memory while the history is short. After that they are streamed into the recording
    /// if possible, and otherwise held for as long as they fit. `file` names the input in errors.
    fn read_lines(mut self, file: &Path, text: impl BufRead) -> Result<Imported, RecordingError> {
        let limits = self.reading.limits;
        let mut short = limits.short();
        let mut whole = limits.whole();
        let mut held = Vec::new();
        let mut stream = None;
        let mut horizon_ns = None;

        let mut warnings = read_blocks(file, text, limits, &mut |block, expected| {
            if let Some(stream) = &mut stream {
                return self.pass_on(stream, block);
            }
            if held.is_empty() {
                short.reserve(&mut held, expected);
                self.intake.expected_events = expected;
            }
            // Memory is full: only note how early the skipped events are.
            if whole.is_spent() && self.how.order != Some(Order::Time) {
                whole.skip(block.iter().map(|event| event.time).min());
                return Ok(());
            }
            block.retain(|event| horizon_ns.is_none_or(|horizon| event.time < horizon));
            held.append(block);

            if !short.is_spent() && !short.admits(&mut held) && self.can_stream(&held) {
                let numbers = held.iter().any(|event| event.process.is_named()).then(FxHashMap::default);
                self.pass_on(stream.insert(Stream { times: Times::default(), numbers }), &mut held)?;
            } else if short.is_spent() && !whole.admits(&mut held) && self.how.order == Some(Order::Time) {
                // Memory is full, but earlier events may still follow. Make room, and ignore all events from the cut on.
                horizon_ns = Some(keep_earlier_half(&mut held));
                whole = limits.whole();
            }
            Ok(())
        })?;

        let Some(stream) = stream else {
            let mut history = number_json_names(ReadHistory { events: held, warnings });
            if let Some(skipped_ns) = whole.earliest_skipped_ns {
                history.end_before(skipped_ns, self.how.order);
            }
            return self.finish_whole(history, whole.is_spent() || horizon_ns.is_some());
        };
        stream.times.finish().map_err(|error| self.contradiction(&error))?;
        warnings.extend(
            stream
                .numbers
                .map(|_| "processes were numbered from 0, in the order of their first events".to_owned()),
        );
        let recording = self.intake.finish(warnings, false)?;
        Ok(Imported { format: self.format, recording, is_untimed: false, implied_promise: None })
    }

    /// Whether a history that begins with `head` can be streamed, because no step, such as sorting, needs all of it at once.
    fn can_stream(&self, head: &[Event]) -> bool {
        let is_broadcast = self.how.may_be_set && head.iter().any(|event| event.f == "broadcast");
        self.how.order != Some(Order::Time) && !is_broadcast && !has_only_completions(head)
    }

    fn pass_on(&mut self, stream: &mut Stream, events: &mut Vec<Event>) -> Result<(), RecordingError> {
        if let Some(numbers) = &mut stream.numbers {
            for event in events.iter_mut().filter(|event| event.process != Process::Nemesis) {
                let next = numbers.len() as u64;
                event.process = Process::Client(*numbers.entry(event.process).or_insert(next));
            }
        }
        if self.how.order.is_none() {
            stream.times.add(events).map_err(|error| self.contradiction(&error))?;
        }
        self.take(events)
    }

    fn take(&mut self, events: &mut Vec<Event>) -> Result<(), RecordingError> {
        if self.how.all_reads {
            events.iter_mut().for_each(|event| event.consistency = None);
        }
        self.intake.take(events)
    }

    fn finish_whole(mut self, mut history: ReadHistory, is_cut: bool) -> Result<Imported, RecordingError> {
        if is_cut {
            history.warnings.push(
                "only a part of the history fits in memory; JSON Lines in time order can have any length"
                    .to_owned(),
            );
        }
        let is_untimed = has_only_completions(&history.events);
        let order = self.how.order.or(is_untimed.then_some(Order::Lines));
        let mut history = history.ordered(order).map_err(|error| self.contradiction(&error))?;
        let implied_promise = self.how.may_be_set.then(|| broadcast_as_set(&mut history)).flatten();

        if is_untimed {
            // Convert one event at a time, because adding all invocations at once would double the memory.
            for completion in history.events {
                self.take(&mut with_invocations(vec![completion]))?;
            }
        } else {
            self.take(&mut history.events)?;
        }
        let recording = self.intake.finish(history.warnings, is_cut)?;
        Ok(Imported { format: self.format, recording, is_untimed, implied_promise })
    }

    fn contradiction(&self, error: &Contradiction) -> ReadError {
        ReadError { file: self.path.to_owned(), line: None, reason: error.to_string() }
    }
}

/// Sorts the events by time and drops the later half. Returns the time of the first dropped event, or 0 without events. Later
/// lines with that time would sort after it, so the caller must drop them too.
fn keep_earlier_half(events: &mut Vec<Event>) -> u64 {
    events.sort_unstable_by_key(|event| (event.time, event.index));
    events.drain(events.len() / 2..).next().map_or(0, |event| event.time)
}
