//! Operations as Jepsen prints them, one a line: its `history.txt`, and its log, of which Porcupine's tests have some.
//!
//! ```text
//! INFO  jepsen.util - 0   :invoke :write 3
//! INFO  jepsen.util - 1   :invoke :cas   [3 1]
//! INFO  jepsen.util - 0   :info   :write :timed-out
//! INFO  jepsen.util - 1   :fail   :cas   [3 1]
//! ```
//!
//! One event a line, its parts separated by blanks: the process, the type, the function, the value, and
//! perhaps an error. The parts are EDN, but for the error: that is printed as it is, any words on any number of lines. Of
//! `:info` and `:fail` the value may be the reason (`:timed-out`) instead. In `history.txt` that is all. A log has the
//! logger's name before it, and between these lines whatever else was printed: that is skipped, and counted in a warning,
//! unless it tells of an operation, which is refused.

use std::io::{BufRead, ErrorKind, Read};

use growler_checker::history::{Event, EventType, Process};
use serde_json::Value;

use super::collect::{Collector, Said, Who};
use super::edn::{Flaw, Form, Node, Position, Reader};
use super::jepsen_edn::{error_of, function_of, kind_of, who_of};
use super::values::Words;
use crate::history::{EVENT_BYTES_MAX, ReadHistory, TOO_LONG};

/// The loggers that tell operations: that of Jepsen's first ten years, and the one since then.
pub(super) const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// What stands in a file beside the operations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Beside {
    /// Nothing.
    Nothing,
    /// The logger's name before each, and lines of others.
    ALog,
}

/// Reads a file to its end.
pub(super) fn read(mut input: impl BufRead, beside: Beside) -> Result<ReadHistory, Flaw> {
    let mut collector = Collector::default();
    let mut words = Words::default();
    let mut line = Vec::new();
    let mut others = 0_u64;
    // Whether the error of the last operation may go on in the next line.
    let mut in_error = false;
    for number in 1.. {
        let at = Position { line: number, column: 1 };
        line.clear();
        match input.by_ref().take(EVENT_BYTES_MAX as u64).read_until(b'\n', &mut line) {
            Ok(0) => break,
            Ok(EVENT_BYTES_MAX) => return Err(Flaw::new(at, TOO_LONG)),
            Ok(bytes) => words.names.room.read(bytes),
            Err(e) if e.kind() == ErrorKind::Interrupted => continue,
            Err(e) => return Err(Flaw::new(at, format!("read error: {e}"))),
        }
        let whole = line.ends_with(b"\n");
        let text = line.trim_ascii_end();
        if text.is_empty() {
            continue;
        }
        let told = match beside {
            Beside::Nothing if in_error && !TYPES.contains(&second_word(text)) => None,
            Beside::Nothing => Some((&b""[..], text)),
            Beside::ALog => after_logger(text),
        };
        match told.map_or_else(|| not_of_jepsen(text, at), |told| event_of(told, at, &mut words).map(Some)) {
            Ok(Some((event, who))) => {
                in_error = event.error.as_deref().is_some_and(Value::is_string);
                collector.push(event, Said { process: Some(who), ..Said::default() }, at)?;
            }
            Ok(None) => others += 1,
            // Only the last line has no end.
            Err(flaw) if flaw.cut && !whole => {
                collector.warn(format!("the last line ({number}) was dropped: it is truncated"));
            }
            Err(flaw) => return Err(flaw),
        }
    }
    if others > 0 {
        collector.warn(format!("{others} lines without an operation were skipped"));
    }
    let history = collector.finish()?;
    if others > 0 && history.events.is_empty() {
        return Err(Flaw::new(Position { line: 1, column: 1 }, format!("there is {NO_LINE} in this file")));
    }
    Ok(history)
}

const NO_LINE: &str = "no log line such as `INFO  jepsen.util - 0 :invoke :read nil`";

/// What stands behind the process.
pub(super) const TYPES: [&[u8]; 4] = [b":invoke", b":ok", b":fail", b":info"];

/// A line of a log that another logger wrote, or nobody: it must tell of no operation, since none may be left out.
fn not_of_jepsen<T>(line: &[u8], at: Position) -> Result<Option<T>, Flaw> {
    // What is `:info` may be a nemesis', and a type without a function behind it is a word of something else.
    let words: Vec<&[u8]> = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).collect();
    let tells = |words: &[&[u8]]| TYPES[..3].contains(&words[0]) && words[1].starts_with(b":");
    if words.windows(2).any(tells) {
        let advice = "if there is a history.edn next to this log, use that";
        return Err(Flaw::new(at, format!("this looks like an operation, but matches {NO_LINE}; {advice}")));
    }
    Ok(None)
}

/// The event that a line tells behind what stands before, and whose it is.
fn event_of((before, after): (&[u8], &[u8]), at: Position, words: &mut Words) -> Result<(Event, Who), Flaw> {
    let column = String::from_utf8_lossy(before).chars().count() as u64 + 1;
    let at = Position { column, ..at };
    let mut forms = Reader::starting_at(after, at, after.len());
    let (Some(process), Some(kind), Some(f)) =
        (forms.next_within()?, forms.next_within()?, forms.next_within()?)
    else {
        let reason = "a process, a type, a function and a value should follow";
        return Err(Flaw { at, reason: reason.to_owned(), cut: true });
    };
    let who = who_of(&process)?;
    let kind = kind_of(Some(&kind), at)?;
    let f = function_of(&f, who != Who::Nemesis, words)?;
    let value = forms.next_within()?;
    let error = error_behind(forms, kind, words)?;
    let (value, error) = match (value, error) {
        (Some(reason), None) if is_reason(&reason, kind) => (None, Some(error_of(reason, words)?)),
        told => told,
    };
    let value = match value {
        Some(value) if who == Who::Nemesis => words.plain(value)?,
        Some(value) => words.value(value)?,
        None => Value::Null,
    };
    // The collector says whose it is.
    let mut event = Event::new(Process::Nemesis, kind, words.names.name(&f), value);
    event.error = error.map(Into::into);
    Ok((event, who))
}

/// The error that stands behind the value: a form, or the words of an exception. Behind what is `:ok` and has no tab
/// before it nothing should stand.
fn error_behind(mut forms: Reader<&[u8]>, kind: EventType, words: &mut Words) -> Result<Option<Value>, Flaw> {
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
            Err(Flaw::new(more.at, format!("unexpected extra field {}", more.node.describe())))
        }
        (Err(flaw), _) | (_, Err(flaw)) => Err(flaw),
    }
}

/// Whether the last part of a line tells why, and not what.
fn is_reason(form: &Form, kind: EventType) -> bool {
    matches!(kind, EventType::Info | EventType::Fail) && matches!(form.node, Node::Keyword(_) | Node::Text(_))
}

/// What stands before and behind the logger's name and its dash, where that tells of an operation.
fn after_logger(line: &[u8]) -> Option<(&[u8], &[u8])> {
    let blank = |at: usize| line.get(at).is_none_or(u8::is_ascii_whitespace);
    let behind = |logger: &str| {
        let at = line.windows(logger.len()).position(|window| window == logger.as_bytes())? + logger.len();
        // Else it is the beginning of a longer name.
        (blank(at) || line[at] == b':').then_some(at)
    };
    let mut at = LOGGERS.into_iter().find_map(behind)?;
    // A dash or a colon of its own ends the name: `- 0`, `: 0`, but not `-1` or `:nemesis`.
    while at < line.len() && (blank(at) || b"-:".contains(&line[at]) && blank(at + 1)) {
        at += 1;
    }
    let (before, told) = line.split_at(at);
    second_word(told).starts_with(b":").then_some((before, told))
}

/// The second word of a line, which is the type where an operation is told.
pub(super) fn second_word(line: &[u8]) -> &[u8] {
    line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).nth(1).unwrap_or_default()
}
