//! Jepsen's histories: one EDN map per event.
//!
//! ```text
//! {:type :invoke, :process 0, :f :read, :value nil, :time 3291485317, :index 0}
//! {:type :ok,     :process 0, :f :read, :value 3,   :time 3302143283, :index 1}
//! {:type :info,   :process :nemesis, :f :start, :value nil}
//! ```
//!
//! The maps are one per line, or in one vector or list, and may be records (`#jepsen.history.Op{…}`). As in Jepsen, the
//! order in the file is the real-time order. The differences from growler's own histories are:
//!
//! - `:nemesis` is not a client, and its events are only shown. Clients may have names instead of numbers.
//! - `:fail` means only that the operation did not happen, not that its condition was evaluated. So nothing becomes
//!   `observed`, and an error spelled like growler's `condition-failed` is wrapped in an array, which checks ignore.
//! - `:final? true` marks a final read, as `"via": "final"` does.
//! - Keys may be inside the values ([`super::independent`]).
//! - Transactions may omit `:f`, or all invocations, as in Elle's examples. Events may omit `:process`.
//!
//! Porcupine's key-value histories are the same with `:key`, and only `get`, `put` and `append`.

mod scanner;

use std::io::Read;

use growler_checker::history::{
    Consistency, Event, EventType, FINAL, Key, Number, Process, StepPacker, is_transaction,
};
use serde_json::Value;

use super::collect::{Collector, OptionalFields, ProcessId};
use super::edn::{Form, Node, ParseError, Position, Reader};
use super::values::Converter;
use crate::history::ReadHistory;
use crate::history::limits::Allowance;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    Jepsen,
    /// Porcupine's key-value files.
    KeyValue,
}

impl Dialect {
    /// Fails, at position `at`, if the dialect is `KeyValue` and a client's event is not a `get`, `put` or `append` with a key.
    fn admit(self, event: &Event, optional: &OptionalFields, at: Position) -> Result<(), ParseError> {
        if self == Self::Jepsen
            || optional.process == Some(ProcessId::Nemesis)
            || ["get", "put", "append"].contains(&&*event.f) && event.key.is_some()
        {
            return Ok(());
        }
        let reason = format!(
            "`{}` is not an operation of Porcupine's key-value files, which have :get, :put and :append \
             with a :key; try --format jepsen-edn",
            event.f
        );
        Err(ParseError::new(at, reason))
    }
}

/// The number of events after which the total is estimated, in order to reserve memory.
const SAMPLE: usize = 4_096;

/// Reads a history to its end, and keeps the events that fit in the memory budget `allowance`. `size` is the number of bytes
/// expected, or 0. A truncated last line is only a warning if an event precedes it.
pub(super) fn read(
    input: impl Read,
    size: u64,
    dialect: Dialect,
    allowance: &mut Allowance,
) -> Result<ReadHistory, ParseError> {
    let mut forms = Reader::new(input);
    let mut collector = Collector::default();
    let (mut words, mut packer) = (Converter::default(), StepPacker::default());
    let mut bytes = 0;
    let mut count = |forms: &mut Reader<_>, words: &mut Converter| {
        let more = forms.take_bytes();
        words.names.room.read(more);
        bytes += more;
        bytes - forms.rest().len()
    };
    for events in 0.. {
        let taken = count(&mut forms, &mut words);
        if events == SAMPLE {
            allowance.reserve(
                collector.events(),
                SAMPLE + usize::try_from(size).unwrap_or(0) / (taken / SAMPLE).max(1),
            );
        }
        // Try the fast path first. If it gives up, undo its memory accounting and use the general reader.
        let room = words.names.room;
        if let Some((event, optional, length)) = scanner::event(forms.ahead(), &mut words, &mut packer) {
            let at = forms.position();
            forms.pass(length);
            dialect.admit(&event, &optional, at)?;
            collector.push_within(allowance, event, optional, at)?;
            continue;
        }
        words.names.room = room;
        let form = match forms.next() {
            Ok(Some(form)) => form,
            Ok(None) => break,
            // A truncation is tolerated only after at least one complete event.
            Err(error) if !collector.is_empty() && forms.is_truncated_last_line(&error) => {
                let line = forms.position().line;
                collector.warn(format!(
                    "the history is truncated at line {line} ({}): only complete events were read",
                    error.reason
                ));
                break;
            }
            Err(error) => return Err(error),
        };
        let at = form.at;
        count(&mut forms, &mut words);
        let (event, optional) = event_of(form, &mut words)?;
        dialect.admit(&event, &optional, at)?;
        collector.push_within(allowance, event, optional, at)?;
    }
    collector.finish()
}

const EXPECTED_MAP: &str = "expected an operation, a map such as {:process 0, :type :invoke, :f :read}";

/// The known fields of an event's map.
#[derive(Default)]
struct Fields {
    process: Option<Form>,
    kind: Option<Form>,
    f: Option<Form>,
    key: Option<Form>,
    value: Option<Form>,
    error: Option<Form>,
    time: Option<Form>,
    index: Option<Form>,
    client: Option<Form>,
    node: Option<Form>,
    consistency: Option<Form>,
    is_final: Option<Form>,
    rewinds: Option<Form>,
}

impl Fields {
    fn of(form: Form) -> Result<Self, ParseError> {
        let entries = match form.node {
            Node::Map(entries) => entries,
            Node::Tagged(_, inner) if matches!(inner.node, Node::Map(_)) => return Self::of(*inner),
            _ => return Err(form.unexpected(EXPECTED_MAP)),
        };
        let mut fields = Self::default();
        for (name, value) in entries {
            let Node::Keyword(name) = name.node else { continue };
            let field = match name.as_str() {
                "process" => &mut fields.process,
                "type" => &mut fields.kind,
                "f" => &mut fields.f,
                "key" => &mut fields.key,
                "value" => &mut fields.value,
                "error" => &mut fields.error,
                "time" => &mut fields.time,
                "index" => &mut fields.index,
                "client" => &mut fields.client,
                "node" => &mut fields.node,
                "consistency" => &mut fields.consistency,
                "final?" => &mut fields.is_final,
                "seek-to-beginning?" => &mut fields.rewinds,
                _ => continue,
            };
            *field = Some(value).filter(|value| value.node != Node::Nil || name == "value");
        }
        Ok(fields)
    }
}

/// Converts an EDN map to an event. Its index, time and process are not set, but returned separately for the `Collector`.
fn event_of(form: Form, words: &mut Converter) -> Result<(Event, OptionalFields), ParseError> {
    let at = form.at;
    let fields = Fields::of(form)?;
    let who = fields.process.as_ref().map(process_of).transpose()?;
    let kind = kind_of(fields.kind.as_ref(), at)?;
    // An `:info` event of a named process may belong to a nemesis.
    let is_client = match &who {
        Some(ProcessId::Named(_)) => kind != EventType::Info,
        who => *who != Some(ProcessId::Nemesis),
    };
    let f = match &fields.f {
        Some(form) => function_of(form, is_client, words)?,
        None if fields.value.as_ref().is_some_and(has_steps) => "txn".to_owned(),
        None if is_client => return Err(ParseError::new(at, "this operation has no :f")),
        None => "nil".to_owned(),
    };
    let value = match fields.value {
        Some(value) if is_client => argument(&f, words.argument(value)?),
        Some(value) => words.plain(value)?,
        None => Value::Null,
    };
    let f = words.names.name(&f);
    // The collector sets the process.
    let mut event = Event::new(Process::Nemesis, kind, f, value);
    if is_client {
        event.key = fields.key.map(|key| key_of(key, words)).transpose()?;
    }
    event.error = fields.error.map(|error| error_of(error, words)).transpose()?.map(Into::into);
    event.client =
        fields.client.as_ref().and_then(whole).and_then(|n| u64::try_from(n).ok()).and_then(Number::new);
    event.node = fields.node.as_ref().and_then(name_of).map(|name| words.names.name(name));
    let eventual = fields.consistency.as_ref().and_then(name_of) == Some("eventual");
    event.consistency = eventual.then_some(Consistency::Eventual);
    event.via = fields.is_final.filter(|form| form.node == Node::Bool(true)).map(|_| words.names.name(FINAL));
    let optional = OptionalFields {
        index: match &fields.index {
            // Old versions of Jepsen write -1 for events that have no index yet.
            Some(form) => match whole(form) {
                Some(n) => u64::try_from(n).ok(),
                None => return Err(ParseError::new(form.at, "an :index should be an integer")),
            },
            None => None,
        },
        time: fields.time.as_ref().map(time_of).transpose()?,
        process: who,
        rewinds: fields.rewinds.is_some_and(|form| form.node == Node::Bool(true)),
    };
    Ok((event, optional))
}

pub(super) fn process_of(form: &Form) -> Result<ProcessId, ParseError> {
    match (&form.node, whole(form)) {
        (_, Some(n)) if n >= 0 => Ok(ProcessId::Numbered(n.unsigned_abs())),
        _ if name_of(form) == Some("nemesis") => Ok(ProcessId::Nemesis),
        (Node::Keyword(_) | Node::Text(_) | Node::Symbol(_), None) => {
            Ok(ProcessId::Named(form.node.describe()))
        }
        _ => Err(form.unexpected("a :process should be a number from 0 or a name such as :nemesis")),
    }
}

const NO_TYPE: &str =
    "this operation has no :type; if this is not a history, look for the history.edn beside this file";

/// Parses an event's `:type`: `:invoke`, `:ok`, `:fail` or `:info`. If `form` is `None`, fails at `operation`, the event's
/// position.
pub(super) fn kind_of(form: Option<&Form>, operation: Position) -> Result<EventType, ParseError> {
    let Some(form) = form else { return Err(ParseError::new(operation, NO_TYPE)) };
    match name_of(form) {
        Some("invoke") => Ok(EventType::Invoke),
        Some("ok") => Ok(EventType::Ok),
        Some("fail") => Ok(EventType::Fail),
        Some("info") => Ok(EventType::Info),
        _ => Err(form.unexpected("a :type should be :invoke, :ok, :fail or :info")),
    }
}

/// The function name in an event's `:f`. A client's must be a keyword, string or symbol. Any other form of a nemesis becomes
/// JSON text, because its events are only shown.
pub(super) fn function_of(form: &Form, is_client: bool, words: &mut Converter) -> Result<String, ParseError> {
    match name_of(form) {
        Some(name) => Ok(name.to_owned()),
        None if is_client => Err(form.unexpected("an :f should be a name such as :read")),
        None => words.plain(form.clone()).map(|value| value.to_string()),
    }
}

/// Converts an event's `:error` to JSON that no check interprets: `condition-failed`, and anything that is neither a string
/// nor an array, is wrapped in an array.
pub(super) fn error_of(form: Form, words: &mut Converter) -> Result<Value, ParseError> {
    Ok(match words.plain(form)? {
        Value::String(text) if text != "condition-failed" => Value::String(text),
        Value::Array(parts) => Value::Array(parts),
        other => Value::Array(vec![other]),
    })
}

/// Normalises an argument (`docs/reference/interface.md#functions-and-values`). A transfer's accounts become strings, like the keys of
/// the balances that a read returns. Knossos' transaction steps `:read` and `:write` become `r` and `w`.
fn argument(f: &str, mut value: Value) -> Value {
    if f == "transfer" {
        for end in ["from", "to"] {
            if let Some(account) = value.get_mut(end).filter(|account| account.is_number()) {
                *account = Value::String(account.to_string());
            }
        }
    }
    if is_transaction(&value) {
        for step in value.as_array_mut().into_iter().flatten() {
            let Some(Value::String(name)) = step.get_mut(0) else { continue };
            match name.as_str() {
                "read" => "r".clone_into(name),
                "write" => "w".clone_into(name),
                _ => {}
            }
        }
    }
    value
}

fn key_of(form: Form, words: &mut Converter) -> Result<Key, ParseError> {
    let (at, found) = (form.at, form.node.describe());
    match words.value(form)? {
        Value::String(text) => Ok(Key::Text(words.names.name(&text))),
        Value::Number(number) if number.is_i64() => Ok(Key::from(number.as_i64().unwrap_or_default())),
        _ => Err(ParseError::new(at, format!("a :key should be a name or an integer, not {found}"))),
    }
}

/// Whether a value looks like a transaction: its first element is a list that starts with a keyword, such as `[:append 1 2]`.
fn has_steps(form: &Form) -> bool {
    let items = |form: &Form| match &form.node {
        Node::Vector(items) | Node::List(items) => items.first().cloned(),
        _ => None,
    };
    items(form).and_then(|step| items(&step)).is_some_and(|head| matches!(head.node, Node::Keyword(_)))
}

fn time_of(form: &Form) -> Result<u64, ParseError> {
    match &form.node {
        Node::Int(n) => Ok(u64::try_from(*n).unwrap_or(0)),
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it saturates")]
        Node::Float(n) => Ok(*n as u64),
        Node::Number(_) => Ok(0),
        _ => Err(form.unexpected("a :time should be a number")),
    }
}

fn whole(form: &Form) -> Option<i64> {
    if let Node::Int(n) = form.node { Some(n) } else { None }
}

fn name_of(form: &Form) -> Option<&str> {
    match &form.node {
        Node::Keyword(name) | Node::Text(name) | Node::Symbol(name) => Some(name),
        _ => None,
    }
}
