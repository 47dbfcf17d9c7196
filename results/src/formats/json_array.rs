//! A whole history as one JSON array of growler's events.
//!
//! That is how programs print a history that do not write it line by line. The array is read element by element,
//! and each element as if it were a line of its own (`Names::event`), so that the same is accepted, and the same
//! refused, as in a file of lines.

use std::cell::Cell;
use std::io::{self, BufRead, Read};
use std::path::Path;

use growler_checker::history::{Event, Names};
use serde::de::{DeserializeSeed, Error, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::history::{EVENT_BYTES_MAX, ReadError, ReadHistory, TOO_LONG, place, reason};

/// Reads a history to its end.
pub(super) fn read(input: impl BufRead, file: &Path) -> Result<ReadHistory, ReadError> {
    let place = Place::default();
    let mut history = ReadHistory::default();
    let mut flaw = None;
    let elements = Elements { place: &place, events: &mut history.events, flaw: &mut flaw };
    let mut json = serde_json::Deserializer::from_reader(Watched { input, place: &place });
    let read = elements.deserialize(&mut json).and_then(|()| json.end());
    let refuse = |line: u64, reason| ReadError { file: file.to_owned(), line: Some(line), reason };
    match (flaw, read) {
        (Some((line, what)), _) => Err(refuse(line, what)),
        (None, Err(e)) if e.is_eof() && !history.events.is_empty() => {
            let line = place.line.get() + 1;
            history
                .warnings
                .push(format!("the array is truncated at line {line}: only complete events were read"));
            Ok(history)
        }
        (None, Err(e)) => Err(refuse(place.line.get() + 1, reason(&e))),
        (None, Ok(())) => Ok(history),
    }
}

/// Where the parser is.
#[derive(Default)]
struct Place {
    /// Line ends so far.
    line: Cell<u64>,
    /// Bytes since the last element.
    bytes: Cell<usize>,
}

/// A text whose reader is watched. The parser takes byte by byte, and none before it needs it.
struct Watched<'p, R> {
    input: R,
    place: &'p Place,
}

impl<R: BufRead> Read for Watched<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.input.read(buffer)?;
        let ends = buffer[..bytes].iter().filter(|&&byte| byte == b'\n').count();
        self.place.line.set(self.place.line.get() + ends as u64);
        self.place.bytes.set(self.place.bytes.get() + bytes);
        if self.place.bytes.get() > EVENT_BYTES_MAX {
            return Err(io::Error::other(TOO_LONG));
        }
        Ok(bytes)
    }
}

/// The elements of the array, to be read into `events`.
struct Elements<'e> {
    place: &'e Place,
    events: &'e mut Vec<Event>,
    /// The first element that is no event: its line, and why.
    flaw: &'e mut Option<(u64, String)>,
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

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<(), A::Error> {
        let mut names = Names::default();
        while let Some(element) = array.next_element::<Box<RawValue>>()? {
            let text = element.get();
            let line_ends = text.bytes().filter(|&byte| byte == b'\n').count() as u64;
            let line = self.place.line.get() - line_ends + 1;
            let event = names.event(text.as_bytes()).map_err(|e| reason(&e)).and_then(|mut event| {
                place(std::slice::from_mut(&mut event), self.events.last()).map_err(|(_, reason)| reason)?;
                Ok(event)
            });
            match event {
                Ok(event) => self.events.push(event),
                Err(why) => {
                    let nth = self.events.len() + 1;
                    *self.flaw = Some((line, format!("element {nth} of the array: {why}")));
                    return Err(A::Error::custom("no event"));
                }
            }
            self.place.bytes.set(0);
        }
        Ok(())
    }
}
