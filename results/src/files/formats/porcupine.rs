//! Operations as Jepsen prints them, one per line: in `history.txt`, and in its log, which Porcupine's tests use.
//!
//! ```text
//! INFO  jepsen.util - 0   :invoke :write 3
//! INFO  jepsen.util - 1   :invoke :cas   [3 1]
//! INFO  jepsen.util - 0   :info   :write :timed-out
//! INFO  jepsen.util - 1   :fail   :cas   [3 1]
//! ```
//!
//! The fields are separated by whitespace: the process, the type, the function, the value, and an optional error. They are
//! EDN, except the error, which may be any text on any number of lines. For `:info` and `:fail`, the reason (`:timed-out`)
//! may replace the value.
//!
//! A log also has the logger's name before each operation, and other output between them. That output is skipped and counted
//! in a warning. If it looks like an operation, it is rejected.

use std::io::{BufRead, ErrorKind, Read};

use growler_checker::history::{Event, EventType, Process};
use serde_json::Value;

use super::collect::{Collector, OptionalFields, ProcessId};
use super::edn::{Form, Node, ParseError, Position, Reader};
use super::jepsen_edn::{error_of, function_of, kind_of, process_of};
use super::values::Converter;
use crate::history::limits::Allowance;
use crate::history::{EVENT_BYTES_MAX, ReadHistory, TOO_LONG};

/// The names of Jepsen's logger for operations: the old one and the current one.
pub(super) const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// What a file contains besides the operations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LineFormat {
    /// Nothing: `history.txt`.
    Plain,
    /// The logger's name before each operation, and other log lines.
    Log,
}

pub(super) fn read(
    mut input: impl BufRead,
    format: LineFormat,
    allowance: &mut Allowance,
) -> Result<ReadHistory, ParseError> {
    let mut collector = Collector::without_fields();
    let mut words = Converter::default();
    let mut line = Vec::new();
    let mut others = 0_u64;
    // Whether the last operation's error may continue on the next line.
    let mut in_error = false;
    for number in 1.. {
        if !allowance.admits(collector.events()) {
            break;
        }
        let at = Position { line: number, column: 1 };
        line.clear();
        match input.by_ref().take(EVENT_BYTES_MAX as u64).read_until(b'\n', &mut line) {
            Ok(0) => break,
            Ok(EVENT_BYTES_MAX) => return Err(ParseError::new(at, TOO_LONG)),
            Ok(bytes) => words.names.room.read(bytes),
            Err(e) if e.kind() == ErrorKind::Interrupted => continue,
            Err(e) => return Err(ParseError::new(at, format!("read error: {e}"))),
        }
        let whole = line.ends_with(b"\n");
        let text = line.trim_ascii_end();
        if text.is_empty() {
            continue;
        }
        let pair = match format {
            LineFormat::Plain if in_error && !TYPES.contains(&second_word(text)) => None,
            LineFormat::Plain => Some((&b""[..], text)),
            LineFormat::Log => after_logger(text),
        };
        match pair.map_or_else(|| skip_other_line(text, at), |pair| event_of(pair, at, &mut words).map(Some))
        {
            Ok(Some((event, who))) => {
                in_error = event.error.as_deref().is_some_and(Value::is_string);
                collector.push(
                    event,
                    OptionalFields { process: Some(who), ..OptionalFields::default() },
                    at,
                )?;
            }
            Ok(None) => others += 1,
            // Only the last line can lack a newline.
            Err(error) if error.cut && !whole => {
                collector.warn(format!("the last line ({number}) was dropped: it is truncated"));
            }
            Err(error) => return Err(error),
        }
    }
    if others > 0 {
        collector.warn(format!("{others} lines without an operation were skipped"));
    }
    let history = collector.finish()?;
    if others > 0 && history.events.is_empty() {
        return Err(ParseError::new(
            Position { line: 1, column: 1 },
            format!("there is {NO_LINE} in this file"),
        ));
    }
    Ok(history)
}

const NO_LINE: &str = "no log line such as `INFO  jepsen.util - 0 :invoke :read nil`";

/// The types of events, which follow the process.
pub(super) const TYPES: [&[u8]; 4] = [b":invoke", b":ok", b":fail", b":info"];

/// Returns `Ok(None)` for a line that was not recognised as an operation, so that it is skipped. Fails if the line still looks
/// like one (`:invoke`, `:ok` or `:fail` followed by a keyword), because no operation may be dropped.
fn skip_other_line<T>(line: &[u8], at: Position) -> Result<Option<T>, ParseError> {
    // An `:info` may belong to a nemesis, and a type that no function follows is ordinary text.
    let words: Vec<&[u8]> = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).collect();
    let tells = |words: &[&[u8]]| TYPES[..3].contains(&words[0]) && words[1].starts_with(b":");
    if words.windows(2).any(tells) {
        let advice = "if there is a history.edn next to this log, use that";
        return Err(ParseError::new(
            at,
            format!("this looks like an operation, but matches {NO_LINE}; {advice}"),
        ));
    }
    Ok(None)
}

/// Parses the event in `after`, the rest of the line at `at`, and returns it with its process. `before` is the start of the
/// line, and only determines the columns in errors.
fn event_of(
    (before, after): (&[u8], &[u8]),
    at: Position,
    words: &mut Converter,
) -> Result<(Event, ProcessId), ParseError> {
    let column = String::from_utf8_lossy(before).chars().count() as u64 + 1;
    let at = Position { column, ..at };
    let mut forms = Reader::starting_at(after, at, after.len());
    let (Some(process), Some(kind), Some(f)) =
        (forms.next_within()?, forms.next_within()?, forms.next_within()?)
    else {
        let reason = "a process, a type, a function and a value should follow";
        return Err(ParseError { at, reason: reason.to_owned(), cut: true });
    };
    let who = process_of(&process)?;
    let kind = kind_of(Some(&kind), at)?;
    let f = function_of(&f, who != ProcessId::Nemesis, words)?;
    let value = forms.next_within()?;
    let error = trailing_error(forms, kind, words)?;
    let (value, error) = match (value, error) {
        (Some(reason), None) if is_reason(&reason, kind) => (None, Some(error_of(reason, words)?)),
        fields => fields,
    };
    let value = match value {
        Some(value) if who == ProcessId::Nemesis => words.plain(value)?,
        Some(value) => words.argument(value)?,
        None => Value::Null,
    };
    // The collector sets the process.
    let mut event = Event::new(Process::Nemesis, kind, words.names.name(&f), value);
    event.error = error.map(Into::into);
    Ok((event, who))
}

/// Parses the error field, which follows the value: one EDN form, or free text such as an exception's message. `None` if
/// nothing follows. Free text is rejected unless a tab precedes it or `kind` is `:info` or `:fail`.
fn trailing_error(
    mut forms: Reader<&[u8]>,
    kind: EventType,
    words: &mut Converter,
) -> Result<Option<Value>, ParseError> {
    let rest = String::from_utf8_lossy(forms.rest()).into_owned();
    let form = forms.next_within();
    let more = if matches!(form, Ok(Some(_))) { forms.next_within() } else { Ok(None) };
    match (form, more) {
        (Ok(None), _) => Ok(None),
        (Ok(Some(form)), Ok(None)) => error_of(form, words).map(Some),
        _ if rest.starts_with('\t') || matches!(kind, EventType::Info | EventType::Fail) => {
            Ok(Some(Value::String(rest.trim().to_owned())))
        }
        (Ok(Some(_)), Ok(Some(more))) => {
            Err(ParseError::new(more.at, format!("unexpected extra field {}", more.node.describe())))
        }
        (Err(error), _) | (_, Err(error)) => Err(error),
    }
}

/// Whether `form`, the last field of a line, is an error instead of a value: a keyword or string in an `:info` or `:fail`.
fn is_reason(form: &Form, kind: EventType) -> bool {
    matches!(kind, EventType::Info | EventType::Fail) && matches!(form.node, Node::Keyword(_) | Node::Text(_))
}

/// Splits a line after the logger's name and its dash, if an operation follows.
fn after_logger(line: &[u8]) -> Option<(&[u8], &[u8])> {
    let blank = |at: usize| line.get(at).is_none_or(u8::is_ascii_whitespace);
    let behind = |logger: &str| {
        let at = line.windows(logger.len()).position(|window| window == logger.as_bytes())? + logger.len();
        // Otherwise it is the beginning of a longer name.
        (blank(at) || line[at] == b':').then_some(at)
    };
    let mut at = LOGGERS.into_iter().find_map(behind)?;
    // A separate dash or colon ends the name: `- 0`, `: 0`, but not `-1` or `:nemesis`.
    while at < line.len() && (blank(at) || b"-:".contains(&line[at]) && blank(at + 1)) {
        at += 1;
    }
    let (before, after) = line.split_at(at);
    second_word(after).starts_with(b":").then_some((before, after))
}

/// The second word of a line. In an operation it is the type.
pub(super) fn second_word(line: &[u8]) -> &[u8] {
    line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).nth(1).unwrap_or_default()
}
