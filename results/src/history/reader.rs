//! Reads a history in JSON Lines, plain or compressed.
//!
//! Each line is accepted or rejected on its own, and an error names the file, the line and the reason. A truncated last
//! line, as a killed writer leaves, is dropped with a warning. Any other invalid line is an error, because a history with a
//! gap proves nothing.
//!
//! The file is read in `blocks` of whole lines, which `parse` handles on all CPUs and returns in order. Events and errors do
//! not depend on the number of CPUs.

mod blocks;
mod parse;

use std::io::Read;
use std::path::Path;
use std::thread;

use blocks::End;
use growler_checker::history::Event;
use growler_plan::check_time;
use parse::Pipeline;

use super::limits::{Allowance, Limits};
use super::read_error::ReadError;
use super::source::Source;

/// A history as read.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ReadHistory {
    /// The events, in real-time order, `index` increasing.
    pub events: Vec<Event>,
    /// Problems that were tolerated, as sentences.
    pub warnings: Vec<String>,
}

/// Reads the history at `path`, which may be a run directory.
///
/// Events without `index` are numbered by position. Those without `time` get the previous event's time.
///
/// # Errors
/// [`ReadError`] when the file is missing or malformed.
pub fn read_history(path: &Path) -> Result<ReadHistory, ReadError> {
    let source = Source::open(path)?;
    read_lines(&source.file, source.text, &mut Limits::NONE.whole())
}

/// Reads a history from uncompressed JSON Lines, up to the end or a truncated last line. `file` names the input in errors. Fails
/// if it does not fit in the memory budget `allowance`.
pub(crate) fn read_lines(
    file: &Path,
    input: impl Read,
    allowance: &mut Allowance,
) -> Result<ReadHistory, ReadError> {
    let mut events = Vec::new();
    let warnings = read_blocks::<ReadError>(file, input, Limits::NONE, &mut |block, expected| {
        if events.is_empty() {
            // A growing vector needs twice its memory while it moves. A wrong estimate costs no more than that.
            allowance.reserve(&mut events, expected);
        }
        events.append(block);
        if !allowance.admits(&mut events) {
            return Err(ReadError {
                file: file.to_owned(),
                line: None,
                reason: "it does not fit in memory".to_owned(),
            });
        }
        Ok(())
    })?;
    Ok(ReadHistory { events, warnings })
}

/// Receives the next block of events, and an estimate of the total number of events in the file.
type Sink<'s, E> = &'s mut dyn FnMut(&mut Vec<Event>, usize) -> Result<(), E>;

/// Reads JSON Lines like [`read_lines`], but passes each block of events to `sink`, and returns only the warnings. `limits`
/// only decides whether memory suffices for parsing on all CPUs.
pub(crate) fn read_blocks<E: From<ReadError>>(
    file: &Path,
    input: impl Read,
    limits: Limits,
    sink: Sink<'_, E>,
) -> Result<Vec<String>, E> {
    let bytes = file.metadata().map_or(0, |file| file.len());
    let refuse =
        |line: u64, reason| E::from(ReadError { file: file.to_owned(), line: Some(line + 1), reason });
    thread::scope(|scope| {
        let mut blocks = Pipeline::new(scope, input, limits.is_tight());
        let mut last = None;
        let mut lines = 0;
        while let Some(mut block) = blocks.next() {
            fill_indexes_and_times(&mut block.events, last.as_ref())
                .map_err(|(at, reason)| refuse(lines + block.line_of(at), reason))?;
            last = block.events.last().cloned().or(last);
            let expected = block.events_in(bytes);
            sink(&mut block.events, expected)?;
            if let Some(bad) = &block.bad {
                let line = lines + bad.line;
                if !bad.cut || !blocks.nothing_follows(bad) {
                    return Err(refuse(line, reason(&bad.error)));
                }
                return Ok(vec![dropped(line, "it is truncated: the writer was killed")]);
            }
            lines += block.lines;
            blocks.reuse(block);
        }
        match blocks.end() {
            End::Complete => Ok(Vec::new()),
            End::Truncated => Ok(vec![dropped(lines, "the compressed file is truncated")]),
            End::Failed(e) => Err(refuse(lines, format!("read error: {e}"))),
        }
    })
}

fn dropped(line: u64, why: &str) -> String {
    format!("the last line ({}) was dropped: {why}", line + 1)
}

/// An example for users who write their own histories.
const EXAMPLE: &str = r#"{"process":0,"type":"invoke","f":"write","key":"k","value":1,"time":1204000}, with `time` in whole ns"#;

/// The message for a parse error, with an example event if the JSON is valid but not an event. It has the column but not the
/// line, because serde sees one line at a time.
pub(crate) fn reason(error: &serde_json::Error) -> String {
    let message = error.to_string();
    let message = message.rsplit_once(" at line ").map_or(message.as_str(), |(m, _)| m);
    if error.is_data() {
        return format!("not an event: {message} (column {}); an event looks like {EXAMPLE}", error.column());
    }
    format!("not JSON: {message} (column {})", error.column())
}

/// Fills in missing indexes and times, continuing from the event `before`. An index or time of 0 counts as missing, except in
/// the history's first event. Fails if an index does not increase or a time is out of range, with that event's position in
/// `events` and the reason.
pub(crate) fn fill_indexes_and_times(
    events: &mut [Event],
    before: Option<&Event>,
) -> Result<(), (usize, String)> {
    let mut before = before.map(|event| (event.index, event.time));
    for (at, event) in events.iter_mut().enumerate() {
        check_time(event.time).map_err(|reason| (at, reason))?;
        if let Some((index, time)) = before {
            if event.index == 0 && index < u64::MAX {
                event.index = index + 1;
            } else if event.index <= index {
                let reason = format!(
                    "index {} comes after index {index}: lines must be in real-time order, with increasing \
                     indexes or none",
                    event.index
                );
                return Err((at, reason));
            }
            if event.time == 0 {
                event.time = time;
            }
        }
        before = Some((event.index, event.time));
    }
    Ok(())
}
