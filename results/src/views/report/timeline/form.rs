//! Splits an operation into its *form*, a template that many operations share, and the keys and values that fill the
//! form's *slots*.
//!
//! For example, the form of `cas [3, 4]` has the argument `[␁,␁]`, and its slots hold 3 and 4, which are *atoms* (JSON
//! scalars). A slot is written as a control character, which JSON text never contains. Only this module knows
//! where a value names a key.

use std::borrow::Cow;
use std::fmt::Write as _;

use growler_checker::history::{INDEX_READ, Key, LazyValue, Operation, Outcome, POLL, is_transaction};
use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::text::visible::visible;

const ATOM: char = '\u{1}';
const KEY: char = '\u{2}';
const LIST: char = '\u{3}';
const SAME_AS_ARGUMENT: char = '=';
/// The minimum length of an array that fills one slot as a list. Shorter ones, such as the pair of a `cas`, are part of the
/// form.
const LIST_LENGTH_MIN: usize = 3;

/// Everything about an operation except its times, client, node, keys and values. An empty string means that a field is
/// absent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize)]
pub(super) struct Form<'h> {
    #[serde(serialize_with = "escaped")]
    f: &'h str,
    #[serde(serialize_with = "escaped")]
    api: &'h str,
    #[serde(serialize_with = "escaped")]
    via: &'h str,
    #[serde(serialize_with = "escaped")]
    partition: &'h str,
    /// 0 ok, 1 fail, 2 info.
    outcome: u8,
    eventual: bool,
    /// Whether the operation has a key of its own, which is then its first slot.
    keyed: bool,
    #[serde(serialize_with = "escaped")]
    error: String,
    argument: String,
    result: String,
    observed: String,
}

/// What fills a slot.
#[derive(Clone, Copy)]
pub(super) enum Slot<'v> {
    /// A key, as JSON.
    Key(&'v str),
    /// Anything but an array or an object.
    Atom(&'v Value),
    /// An array of atoms.
    List(&'v [Value]),
}

/// Finds the forms of operations. Reuses its buffers, so most operations need no allocation.
#[derive(Default)]
pub(super) struct Splitter<'h> {
    form: Form<'h>,
    key: Vec<u8>,
}

/// The structure of a JSON value, which says where in it the keys are.
#[derive(Clone, Copy)]
enum Shape {
    /// The value contains no keys.
    Plain,
    /// The value itself is a key.
    Key,
    /// `[[f, key, value], …]`.
    Transaction,
    Step,
    /// `[[[key, value], …], …]`.
    Pages,
    Page,
    IndexEntry,
    /// `{account: balance}`.
    Balances,
    /// Objects with keys in these fields, or an array of such objects.
    Fields(&'static [&'static str]),
}

impl Form<'_> {
    /// About how many bytes it takes as JSON.
    pub(super) fn size(&self) -> usize {
        let Self { f, api, via, partition, error, argument, result, observed, .. } = self;
        let texts: [&str; 8] = [f, api, via, partition, error, argument, result, observed];
        140 + texts.iter().map(|text| text.len()).sum::<usize>()
    }
}

impl<'h> Splitter<'h> {
    /// The operation's form. Passes the contents of its slots to `fill`, in order.
    pub(super) fn split(&mut self, op: &Operation<'h>, fill: &mut dyn FnMut(Slot<'_>)) -> &Form<'h> {
        let form = &mut self.form;
        form.f = op.f();
        form.api = op.api().unwrap_or_default();
        form.via = op.via().unwrap_or_default();
        form.partition = op.partition().unwrap_or_default();
        form.outcome = match op.outcome() {
            Outcome::Ok => 0,
            Outcome::Fail => 1,
            Outcome::Info => 2,
        };
        form.eventual = op.is_eventual();
        form.keyed = op.key().is_some();
        for text in [&mut form.error, &mut form.argument, &mut form.result, &mut form.observed] {
            text.clear();
        }
        match op.error() {
            Some(Value::String(error)) => form.error.push_str(error),
            // Formatting into a string cannot fail.
            Some(error) => drop(write!(form.error, "{error}")),
            None => {}
        }

        let mut walk = Walk { key: &mut self.key, fill };
        if let Some(key) = op.key() {
            walk.key::<Key>(key);
        }
        let argument = unpacked(&op.invocation.value);
        // A write of null is a delete. Any other null means no argument.
        let has_argument = !argument.is_null() || op.f() == "write";
        if has_argument {
            walk.value(&argument, shape(op, &argument), &mut form.argument);
        }
        if let Some(result) = op.completion.map(|completion| unpacked(&completion.value)) {
            let (ok, echoed) = (op.outcome() == Outcome::Ok, has_argument && result == argument);
            if ok && echoed {
                form.result.push(SAME_AS_ARGUMENT);
            } else if ok || !(echoed || result.is_null()) {
                walk.value(&result, shape(op, &result), &mut form.result);
            }
        }
        if let Some(observed) = op.observed() {
            walk.value(observed, Shape::Plain, &mut form.observed);
        }
        form
    }
}

/// Borrows the value, or decodes a temporary copy if it is stored in compact form (a transaction, or JSON text).
/// Dereferencing such a value would keep it decoded for as long as the history lives.
fn unpacked(value: &LazyValue) -> Cow<'_, Value> {
    if value.is_transaction() || value.is_text() {
        Cow::Owned(value.to_value())
    } else {
        Cow::Borrowed(value)
    }
}

fn shape(op: &Operation<'_>, value: &Value) -> Shape {
    match op.f() {
        INDEX_READ => Shape::Pages,
        POLL => Shape::Fields(&["key"]),
        "transfer" => Shape::Fields(&["from", "to"]),
        "read" if op.key().is_none() && value.is_object() => Shape::Balances,
        _ if is_transaction(value) => Shape::Transaction,
        _ => Shape::Plain,
    }
}

struct Walk<'w> {
    key: &'w mut Vec<u8>,
    fill: &'w mut dyn FnMut(Slot<'_>),
}

impl Walk<'_> {
    fn key<K: Serialize + ?Sized>(&mut self, key: &K) {
        self.key.clear();
        // Strings and JSON values always serialize, and to UTF-8.
        let _ = serde_json::to_writer(&mut *self.key, key);
        (self.fill)(Slot::Key(str::from_utf8(self.key).unwrap_or_default()));
    }

    /// Appends the form of `value` to `text`, and passes the contents of its slots to `fill`. `shape` says which parts of
    /// the value are keys. The history's reader bounds the depth of the recursion.
    fn value(&mut self, value: &Value, shape: Shape, text: &mut String) {
        match (value, shape) {
            (_, Shape::Key) => {
                text.push(KEY);
                self.key(value);
            }
            (Value::Array(items), Shape::Plain)
                if items.len() >= LIST_LENGTH_MIN && items.iter().all(is_atom) =>
            {
                text.push(LIST);
                (self.fill)(Slot::List(items));
            }
            (Value::Array(items), _) => self.array(items, shape, text),
            (Value::Object(fields), _) => {
                text.push('{');
                for (at, (name, field)) in fields.iter().enumerate() {
                    text.push_str(if at == 0 { "" } else { "," });
                    if let Shape::Balances = shape {
                        text.push(KEY);
                        self.key(name);
                    } else {
                        push_string(name, text);
                    }
                    text.push(':');
                    let is_key = matches!(shape, Shape::Fields(names) if names.contains(&name.as_str()));
                    self.value(field, if is_key { Shape::Key } else { Shape::Plain }, text);
                }
                text.push('}');
            }
            _ => {
                text.push(ATOM);
                (self.fill)(Slot::Atom(value));
            }
        }
    }

    fn array(&mut self, items: &[Value], shape: Shape, text: &mut String) {
        text.push('[');
        for (at, item) in items.iter().enumerate() {
            text.push_str(if at == 0 { "" } else { "," });
            match (shape, at, item) {
                (Shape::Step, 0, Value::String(function)) => push_string(function, text),
                (Shape::Step, 1, _) | (Shape::IndexEntry, 0, _) => self.value(item, Shape::Key, text),
                (Shape::Transaction, ..) => self.value(item, Shape::Step, text),
                (Shape::Pages, ..) => self.value(item, Shape::Page, text),
                (Shape::Page, ..) => self.value(item, Shape::IndexEntry, text),
                (Shape::Fields(_), ..) => self.value(item, shape, text),
                _ => self.value(item, Shape::Plain, text),
            }
        }
        text.push(']');
    }
}

fn is_atom(value: &Value) -> bool {
    !value.is_array() && !value.is_object()
}

fn push_string(string: &str, text: &mut String) {
    // Most strings are field names, which need no escaping.
    if string.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
        text.extend(["\"", string, "\""]);
        return;
    }
    text.push_str(&visible(&Value::from(string).to_string()));
}

fn escaped<S: Serializer>(text: &impl AsRef<str>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&visible(text.as_ref()))
}
