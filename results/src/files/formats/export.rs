//! Writes a history in another tool's format, so that other tools can check it too.
//!
//! Knossos and Elle read Jepsen's EDN: one map per event, one event per line. Fields that Jepsen lacks become extra keys,
//! which its tools ignore. If objects have keys, values become pairs `[key value]`, as in `jepsen.independent`. `--key`
//! writes one object with plain values, which Knossos' command line needs. A delete is a write of `nil`. Elle treats every
//! read in an indeterminate transaction as observed, so the values that its conditions required are removed.
//!
//! Knossos' models are weaker than growler's, and lose information:
//!
//! - It removes every `:fail`, so it cannot see a condition that failed although it was true.
//! - It ignores `:observed`: the value that a write replaced, or that a failed condition found.
//! - It treats a read of `nil` as unknown, so a missing item is never a violation.
//! - It has no eventually consistent reads, and would check them as strongly consistent.
//!
//! To confirm a verdict that depends on these, [`ExportOptions::for_knossos`] rewrites each observation as an operation that
//! Knossos understands ([`knossos`]).

mod edn_text;
mod knossos;

use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};
use std::io::{self, Write};
use std::path::Path;

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::finding::excerpt::is_deeper;
use growler_checker::history::json_line::numbers::as_given;
use growler_checker::history::{
    ELEMENTS_OF_ONE, Event, EventType, FINAL, Key, PairError, Process, TRANSACTION, has_only_completions,
    pair, with_invocations,
};
use serde_json::Value;

use super::perfetto::{self, Annotations};
use super::{Format, read_from};
use crate::history::zstd_stream::Compressor;
use crate::history::{EVENT_BYTES_MAX, VALUE_DEPTH_MAX};
use edn_text::{name, value as edn};

/// How a history is written.
#[derive(Debug, Clone)]
pub struct ExportOptions {
    /// The output format.
    pub format: Format,
    /// Only the object of this key, and the nemesis.
    pub key: Option<String>,
    /// Rewrites operations into those that Knossos' registers support.
    pub for_knossos: bool,
}

/// What was written.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Exported {
    /// Events written.
    pub events: u64,
    /// Operations left out because the format cannot express their weaker guarantee.
    pub left_out: u64,
}

/// Why a history cannot be written.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// The format is only read.
    #[error("growler reads {name}, but does not write it; it writes {}", written())]
    OnlyRead {
        /// Its name.
        name: &'static str,
    },
    /// No event has this key.
    #[error("no operation has the key `{key}`; available: {}", known.join(", "))]
    NoSuchKey {
        /// The requested key.
        key: String,
        /// Some of the keys that exist.
        known: Vec<String>,
    },
    /// A number and a string both match the key.
    #[error("the number {0} and the string \"{0}\" are both keys of this history, so --key is ambiguous")]
    TwoKeys(String),
    /// The events do not form a valid history.
    #[error(transparent)]
    Pair(#[from] PairError),
    /// The history has an operation that Knossos' registers lack.
    #[error(
        "`{0}` is not supported by Knossos' registers, which have read, write and cas; export without \
         --for knossos"
    )]
    NotForKnossos(String),
    /// Knossos reads only EDN.
    #[error("Knossos reads jepsen-edn, not {0}")]
    KnossosReadsEdn(&'static str),
    /// An event at one of the limits would exceed it in this format.
    #[error("the event {index} is too large for {format}, and growler could not read it back")]
    TooLarge {
        /// Its index.
        index: u64,
        /// The format's name.
        format: &'static str,
    },
    /// An I/O error.
    #[error("cannot write the history: {0}")]
    Io(#[from] io::Error),
}

fn written() -> String {
    let names = Format::all().map(Format::info).filter(|info| info.writes).map(|info| info.name);
    names.collect::<Vec<_>>().join(", ")
}

/// Writes `events` to `out` in the format of `options`, only those of one key if it names one. Returns how many were written.
///
/// # Errors
/// [`ExportError`] when the options do not fit the history, or writing fails.
pub fn export(
    events: &[Event],
    options: &ExportOptions,
    out: &mut dyn Write,
) -> Result<Exported, ExportError> {
    export_annotated(events, &Annotations::default(), options, out)
}

/// Writes `events` to `out` like [`export`]. If the format is [`Format::Perfetto`], it adds `annotations`: a run's findings,
/// faults and leaders.
///
/// # Errors
/// Those of [`export`].
pub fn export_annotated(
    events: &[Event],
    annotations: &Annotations,
    options: &ExportOptions,
    out: &mut dyn Write,
) -> Result<Exported, ExportError> {
    if !options.format.info().writes {
        return Err(ExportError::OnlyRead { name: options.format.info().name });
    }
    let one_key = options.key.is_some();
    let chosen: Cow<'_, [Event]> = match &options.key {
        Some(key) => Cow::Owned(of_key(events, key)?),
        None => Cow::Borrowed(events),
    };
    if options.for_knossos {
        if options.format != Format::JepsenEdn {
            return Err(ExportError::KnossosReadsEdn(options.format.info().name));
        }
        let translated = knossos::translated(&chosen)?;
        write_edn(&translated.events, &translated.recorded, one_key, out)?;
        let events = translated.events.len() as u64;
        return Ok(Exported { events, left_out: translated.left_out });
    }
    match options.format {
        Format::Jsonl => write_json(&chosen, out)?,
        Format::JsonlZst => {
            let mut compressor = Compressor::new(out);
            write_json(&chosen, &mut compressor)?;
            compressor.finish()?;
        }
        Format::Perfetto => {
            let invoked = has_only_completions(&chosen).then(|| with_invocations(chosen.to_vec()));
            let events = invoked.as_deref().unwrap_or(&chosen);
            perfetto::write(events, &pair(events)?, annotations, options.key.as_deref(), out)?;
        }
        _ => write_edn(&chosen, &[], one_key, out)?,
    }
    Ok(Exported { events: chosen.len() as u64, left_out: 0 })
}

/// The events of the object whose key prints as `asked`, and those of the nemesis. Fails unless exactly one key matches.
fn of_key(events: &[Event], asked: &str) -> Result<Vec<Event>, ExportError> {
    let keys: BTreeSet<&Key> = events.iter().filter_map(|event| event.key.as_ref()).collect_tree();
    let mut fitting = keys.iter().filter(|key| key.to_string() == asked);
    let key = match (fitting.next(), fitting.next()) {
        (Some(key), None) => Key::clone(key),
        (Some(_), Some(_)) => return Err(ExportError::TwoKeys(asked.to_owned())),
        (None, _) => {
            let mut known: Vec<String> = keys.iter().take(5).map(ToString::to_string).collect();
            if keys.len() > known.len() {
                known.push(format!("… ({} in all)", keys.len()));
            } else if known.is_empty() {
                known.push("none, since its operations have no key".to_owned());
            }
            return Err(ExportError::NoSuchKey { key: asked.to_owned(), known });
        }
    };
    // A completion may leave its key out.
    let mut open: HashMap<u64, bool> = HashMap::new();
    let mut chosen = Vec::new();
    for event in events {
        let belongs = match (event.process, event.kind) {
            (Process::Nemesis, _) => true,
            (Process::Client(process), EventType::Invoke) => {
                let belongs = event.key.as_ref() == Some(&key);
                open.insert(process, belongs);
                belongs
            }
            (Process::Client(process), _) => open.get(&process).copied().unwrap_or(false),
        };
        if belongs {
            chosen.push(event.clone());
        }
    }
    Ok(chosen)
}

fn write_json(events: &[Event], out: &mut dyn Write) -> Result<(), ExportError> {
    for event in events {
        let json = serde_json::to_string(event).map_err(io::Error::from)?;
        write_line(&as_given(&json), event, Format::Jsonl, out)?;
    }
    Ok(out.flush()?)
}

/// Writes the line of an event. One that may have too many elements is read back first: it gains an index and a time, and
/// formats count values differently.
fn write_line(line: &str, event: &Event, format: Format, out: &mut dyn Write) -> Result<(), ExportError> {
    let is_few = |elements: usize| (elements as u64) < ELEMENTS_OF_ONE;
    let has_few = is_few(line.len()) || is_few(line.matches([',', ' ', '[', '{']).count());
    let is_readable = line.len() <= EVENT_BYTES_MAX
        && !is_deeper(&event.value, VALUE_DEPTH_MAX)
        && (has_few || read_from(line.as_bytes(), Path::new(""), format).is_ok());
    if !is_readable {
        return Err(ExportError::TooLarge { index: event.index, format: format.info().name });
    }
    out.write_all(line.as_bytes())?;
    Ok(out.write_all(b"\n")?)
}

/// Writes the events as EDN maps, one per line. `recorded` has their original indexes, if they were renumbered. With `one_key`,
/// the key is a field of its own instead of a part of the value.
fn write_edn(
    events: &[Event],
    recorded: &[Option<u64>],
    one_key: bool,
    out: &mut dyn Write,
) -> Result<(), ExportError> {
    // Jepsen's tools take an operation's value from its completion.
    let mut open: HashMap<u64, (Option<&Key>, &Value)> = HashMap::new();
    let mut line = String::new();
    for (at, event) in events.iter().enumerate() {
        let mut key = event.key.as_ref();
        let mut value = &*event.value;
        if let Process::Client(process) = event.process {
            if event.kind == EventType::Invoke {
                open.insert(process, (key, value));
            } else if let Some((invoked_key, invoked)) = open.remove(&process) {
                key = key.or(invoked_key);
                if value.is_null() {
                    value = invoked;
                }
            }
        }
        let value = match event.kind {
            EventType::Ok => Cow::Borrowed(value),
            _ if event.f == TRANSACTION => Cow::Owned(unanswered(value)),
            _ => Cow::Borrowed(value),
        };
        line.clear();
        write_event(&mut line, event, key, &value, one_key).map_err(io::Error::other)?;
        if let Some(&Some(index)) = recorded.get(at) {
            line += &format!(", :recorded {index}");
        }
        line.push('}');
        write_line(&line, event, Format::JepsenEdn, out)?;
    }
    Ok(out.flush()?)
}

/// A transaction with the values of its reads removed.
fn unanswered(steps: &Value) -> Value {
    let mut steps = steps.clone();
    let reads = steps.as_array_mut().into_iter().flatten().filter(|step| step[0] == "r" || step[0] == "read");
    reads.filter_map(|step| step.get_mut(2)).for_each(|seen| *seen = Value::Null);
    steps
}

/// Writes one event, without its closing brace.
fn write_event(
    line: &mut String,
    event: &Event,
    key: Option<&Key>,
    value: &Value,
    one_key: bool,
) -> Result<(), serde_json::Error> {
    let kind = match event.kind {
        EventType::Invoke => "invoke",
        EventType::Ok => "ok",
        EventType::Fail => "fail",
        EventType::Info => "info",
    };
    let process = match event.process {
        Process::Client(process) => process.to_string(),
        Process::Nemesis => ":nemesis".to_owned(),
    };
    *line +=
        &format!("{{:index {}, :time {}, :process {process}, :type :{kind}, :f ", event.index, event.time);
    name(line, &event.f);
    *line += ", :value ";
    match key {
        Some(key) if !one_key => {
            line.push('[');
            key_text(line, key);
            line.push(' ');
            edn(line, &event.f, value);
            line.push(']');
        }
        _ => edn(line, &event.f, value),
    }
    if let Some(key) = key.filter(|_| one_key) {
        *line += ", :key ";
        key_text(line, key);
    }
    if event.via.as_deref() == Some(FINAL) {
        *line += ", :final? true";
    }
    let Value::Object(fields) = serde_json::to_value(event)? else { return Ok(()) };
    let skipped = ["index", "time", "process", "type", "f", "key", "value", "api", "calls"];
    for (field, value) in fields.iter().filter(|(field, _)| !skipped.contains(&field.as_str())) {
        *line += ", ";
        name(line, field);
        line.push(' ');
        match value {
            Value::String(word) if field != "observed" && field != "token" => name(line, word),
            value => edn(line, "", value),
        }
    }
    Ok(())
}

fn key_text(line: &mut String, key: &Key) {
    match serde_json::to_value(key) {
        Ok(key) => edn(line, "", &key),
        Err(_) => line.push_str("nil"),
    }
}
