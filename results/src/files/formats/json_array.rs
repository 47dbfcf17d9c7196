//! A whole history as one JSON array of growler's events.
//!
//! Each element is parsed like a line (`Names::event`), so an array accepts and rejects the same events as JSON Lines.
//! `serde_json` reads a stream byte by byte, which is slow. So the [`Splitter`] parses most elements from slices, and the stream
//! parser gets only the rest: the input from the last element on, or from the first problem on.

use std::cell::Cell;
use std::io::{self, BufRead, Read};
use std::path::Path;

use growler_checker::history::{Event, Names};
use serde::de::{DeserializeSeed, Error, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::history::limits::Allowance;
use crate::history::{EVENT_BYTES_MAX, ReadError, ReadHistory, TOO_LONG, fill_indexes_and_times, reason};

pub(super) fn read(
    mut input: impl BufRead,
    file: &Path,
    allowance: &mut Allowance,
) -> Result<ReadHistory, ReadError> {
    let refuse = |line: u64, reason| ReadError { file: file.to_owned(), line: Some(line), reason };
    let (mut history, mut names) = (ReadHistory::default(), Names::default());
    let mut splitter = Splitter::default();
    let size = file.metadata().map_or(0, |file| file.len());
    splitter
        .read(&mut input, size, &mut names, &mut history.events, allowance)
        .map_err(|e| refuse(splitter.line + 1, format!("read error: {e}")))?;

    let progress = Progress { line: splitter.line.into(), ..Progress::default() };
    let mut error = None;
    let elements =
        Elements { progress: &progress, allowance, names, events: &mut history.events, error: &mut error };
    let input = splitter.text.as_slice().chain(input);
    let mut json = serde_json::Deserializer::from_reader(ProgressReader { input, progress: &progress });
    let read = elements.deserialize(&mut json).and_then(|()| json.end());
    match (error, read) {
        (Some((line, what)), _) => Err(refuse(line, what)),
        (None, Err(e)) if e.is_eof() && !history.events.is_empty() => {
            let line = progress.line.get() + 1;
            history
                .warnings
                .push(format!("the array is truncated at line {line}: only complete events were read"));
            Ok(history)
        }
        (None, Err(e)) => {
            let before = if e.line() == 1 { splitter.column } else { 0 };
            let [within, whole] = [0, before].map(|before| format!("(column {})", before + e.column()));
            Err(refuse(progress.line.get() + 1, reason(&e).replace(&within, &whole)))
        }
        (None, Ok(())) => Ok(history),
    }
}

/// Bytes that the [`Splitter`] reads at once.
const CHUNK_BYTES: u64 = 256 << 10;

/// Parses events from the front of the array.
#[derive(Default)]
struct Splitter {
    /// The unconsumed input. The comma after the last parsed event has been replaced by an opening bracket.
    text: Vec<u8>,
    /// The number of lines before `text`.
    line: u64,
    /// The number of bytes before `text` in its line.
    column: usize,
}

impl Splitter {
    /// Parses `input` chunk by chunk, and appends to `events` those that `allowance` admits. Stops when a chunk gives no event,
    /// and leaves the unparsed bytes in `self.text`. `size` is the number of bytes expected, or 0.
    fn read(
        &mut self,
        input: &mut impl Read,
        size: u64,
        names: &mut Names,
        events: &mut Vec<Event>,
        allowance: &mut Allowance,
    ) -> io::Result<()> {
        loop {
            input.take(CHUNK_BYTES).read_to_end(&mut self.text)?;
            let (mut taken, is_first) = (0, events.is_empty());
            while let Some((element, comma)) = first_element(&self.text[taken..]) {
                let room = names.room;
                let event = names.event(element).ok();
                let Some(event) = event.and_then(|event| placed(event, events).ok()) else {
                    names.room = room;
                    break;
                };
                allowance.push(events, event);
                taken += comma;
                self.text[taken] = b'[';
            }
            if taken == 0 {
                return Ok(());
            }
            if is_first {
                let expected = usize::try_from(size).unwrap_or(0) / (taken / events.len().max(1));
                allowance.reserve(events, events.len() + expected);
            }
            let text = &self.text[..taken];
            self.line += memchr::memchr_iter(b'\n', text).count() as u64;
            self.column = memchr::memrchr(b'\n', text).map_or(self.column + taken, |end| taken - end - 1);
            self.text.drain(..taken);
        }
    }
}

/// The text of a JSON array's first object, and the offset in `array` of the comma after it. `None` unless another object
/// follows.
fn first_element(array: &[u8]) -> Option<(&[u8], usize)> {
    fn skip_blank(text: &[u8]) -> &[u8] {
        &text[text.iter().take_while(|byte| matches!(byte, b' ' | b'\n' | b'\r' | b'\t')).count()..]
    }
    let text = skip_blank(skip_blank(array).strip_prefix(b"[")?);
    // A brace inside a string may end the object too early. The result is then invalid JSON, and the stream parser takes over.
    let mut depth = 0_i64;
    let last = memchr::memchr2_iter(b'{', b'}', text).find(|&at| {
        depth += if text[at] == b'{' { 1 } else { -1 };
        depth <= 0
    })?;
    let (element, after) = text.split_at(last + 1);
    let after = skip_blank(after);
    skip_blank(after.strip_prefix(b",")?).starts_with(b"{").then_some((element, array.len() - after.len()))
}

/// Fills in the event's index and time if it lacks them, given the events before it. Fails if its index does not increase.
fn placed(mut event: Event, before: &[Event]) -> Result<Event, String> {
    fill_indexes_and_times(std::slice::from_mut(&mut event), before.last()).map_err(|(_, reason)| reason)?;
    Ok(event)
}

/// How far the parser has read.
#[derive(Default)]
struct Progress {
    /// Newlines so far.
    line: Cell<u64>,
    /// Bytes since the last element.
    bytes: Cell<usize>,
}

/// A reader that counts lines and bytes in a `Progress`, and fails when an element exceeds `EVENT_BYTES_MAX`. The counts are
/// exact, because the parser reads one byte at a time and does not read ahead.
struct ProgressReader<'p, R> {
    input: R,
    progress: &'p Progress,
}

impl<R: BufRead> Read for ProgressReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.input.read(buffer)?;
        let ends = buffer[..bytes].iter().filter(|&&byte| byte == b'\n').count();
        self.progress.line.set(self.progress.line.get() + ends as u64);
        self.progress.bytes.set(self.progress.bytes.get() + bytes);
        if self.progress.bytes.get() > EVENT_BYTES_MAX {
            return Err(io::Error::other(TOO_LONG));
        }
        Ok(bytes)
    }
}

/// A serde visitor that parses the array's elements, and appends to `events` those that fit in the memory budget `allowance`.
struct Elements<'e> {
    progress: &'e Progress,
    allowance: &'e mut Allowance,
    names: Names,
    events: &'e mut Vec<Event>,
    /// The line of the first invalid element, and the reason.
    error: &'e mut Option<(u64, String)>,
}

impl<'de> DeserializeSeed<'de> for Elements<'_> {
    type Value = ();
    fn deserialize<D: serde::Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        json.deserialize_seq(self)
    }
}

impl<'de> Visitor<'de> for Elements<'_> {
    type Value = ();

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("an array of events")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut array: A) -> Result<(), A::Error> {
        while let Some(element) = array.next_element::<Box<RawValue>>()? {
            let text = element.get();
            let line_ends = text.bytes().filter(|&byte| byte == b'\n').count() as u64;
            let line = self.progress.line.get() - line_ends + 1;
            let event = self.names.event(text.as_bytes()).map_err(|e| reason(&e));
            let event = event.and_then(|event| placed(event, self.events));
            match event {
                Ok(event) => self.allowance.push(self.events, event),
                Err(why) => {
                    let nth = self.events.len() + 1;
                    *self.error = Some((line, format!("element {nth} of the array: {why}")));
                    return Err(A::Error::custom("no event"));
                }
            }
            self.progress.bytes.set(0);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::limits::Limits;
    use crate::history::read_lines;

    /// More events than one chunk holds, with this in the middle.
    fn elements(middle: &str) -> Vec<&str> {
        let usual = r#"{"process": 0, "type": "invoke", "f": "write", "value": {"a": "{}"}}"#;
        [vec![usual; 5_000], vec![middle], vec![usual; 10]].concat()
    }

    #[test]
    fn an_array_holds_the_events_of_its_lines() {
        let file = Path::new("history");
        for middle in [r#""}, {""#, r#""{""#, "1"] {
            let middle = format!(r#"{{"process":1,"type":"invoke","f":"write","value":{middle}}}"#);
            let elements = elements(&middle);
            let array = format!(" [{}]", elements.join(" ,\n"));
            let lines = read_lines(file, elements.join("\n").as_bytes(), &mut Limits::NONE.whole()).unwrap();
            assert!(read(array.as_bytes(), file, &mut Limits::NONE.whole()).unwrap() == lines, "{middle}");
        }
    }

    #[test]
    fn a_mistake_keeps_its_line_and_column() {
        for comma in [", ", ",\n  "] {
            let array = format!("[{}]", elements(r#"{"process" 1}"#).join(comma));
            let expected = serde_json::from_str::<serde_json::Value>(&array).unwrap_err();
            let error = read(array.as_bytes(), Path::new("history"), &mut Limits::NONE.whole()).unwrap_err();
            assert_eq!((error.line, error.reason), (Some(expected.line() as u64), reason(&expected)));
        }
    }
}
