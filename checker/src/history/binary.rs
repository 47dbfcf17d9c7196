//! Events in the temporary files of a long history, and the memory that they take once they are read back.
//!
//! Common events have a binary form, which is much faster to read than JSON. The format need not be stable, because
//! these files never outlive the process that wrote them.

use serde_json::Value;

use super::fields::lazy_value::heap_bytes;
use super::fields::steps::Steps;
use super::{Consistency, Event, EventType, Key, LazyValue, Name, Names, Number, Observation, Process};

const TYPES: [EventType; 4] = [EventType::Invoke, EventType::Ok, EventType::Fail, EventType::Info];

/// The first byte of an event, a key or a value.
mod tag {
    pub(super) const NULL: u8 = 0;
    pub(super) const INTEGER: u8 = 1;
    pub(super) const TEXT: u8 = 2;
    pub(super) const LIST: u8 = 3;
    pub(super) const JSON: u8 = 4;
    pub(super) const FIELDS: u8 = 5;
    pub(super) const STEPS: u8 = 6;
}

/// The approximate memory that checking takes for this event, in bytes: twice the size of the event and its values.
#[must_use]
pub fn footprint(event: &Event) -> u64 {
    const EXTRA_BYTES: usize = 300;
    let observed = event.observed.as_deref().map_or(0, |value| size_of::<Value>() + heap_bytes(value));
    let extra = event.extra.as_ref().map_or(0, |_| EXTRA_BYTES);
    2 * (size_of::<Event>() + event.value.heap_bytes() + observed + extra) as u64
}

/// Appends the encoding of an event to `bytes`: binary for a common event of a client, and JSON for any other.
pub fn encode(event: &Event, bytes: &mut Vec<u8>) {
    let mut out = Writer(bytes);
    let is_common = event.extra.is_none() && event.value.is_plain();
    let (Process::Client(process), true) = (event.process, is_common) else { return out.json(event) };

    out.0.extend([tag::FIELDS, event.kind as u8, u8::from(event.consistency.is_some())]);
    out.number(event.index);
    out.number(event.time);
    out.number(process);
    out.text(&event.f);
    match &event.key {
        None => out.0.push(tag::NULL),
        Some(Key::Int(number)) => out.tagged(tag::INTEGER).number(number.cast_unsigned()),
        Some(Key::Text(name)) => out.tagged(tag::TEXT).text(name),
    }
    match event.value.steps() {
        Some(Steps(packed)) => out.tagged(tag::STEPS).slice(packed),
        None => out.value(&event.value),
    }
    out.optional(event.value.observation().map(|observation| observation.api), Writer::text);
    out.optional(event.observed.as_deref(), Writer::value);
    out.optional(event.error.as_deref(), Writer::value);
    for number in [event.client, event.intended] {
        out.optional(number.map(Number::get), Writer::number);
    }
    for name in [&event.via, &event.node, &event.partition] {
        out.optional(name.as_deref(), Writer::text);
    }
}

/// Reads the event that [`encode`] wrote to `bytes`, interning its strings in `names`. None if the bytes are damaged.
pub fn decode(bytes: &[u8], names: &mut Names) -> Option<Event> {
    let mut input = Reader { bytes, names };
    if input.byte()? == tag::JSON {
        let line = input.slice()?;
        return input.names.own_event(line);
    }

    Some(Event {
        kind: *TYPES.get(usize::from(input.byte()?))?,
        consistency: (input.byte()? != 0).then_some(Consistency::Eventual),
        index: input.number()?,
        time: input.number()?,
        process: Process::Client(input.number()?),
        f: input.name()?,
        key: match input.byte()? {
            tag::NULL => None,
            tag::INTEGER => Some(Key::Int(input.number()?.cast_signed())),
            _ => Some(Key::Text(input.name()?)),
        },
        value: input
            .lazy_value()?
            .derived_from(input.optional(|input| Observation::new(input.text()?, None))?),
        observed: input.optional(Reader::value)?.map(Box::new),
        error: input.optional(Reader::value)?.map(|error| input.names.reason(error)),
        client: input.optional(Reader::number)?.and_then(Number::new),
        intended: input.optional(Reader::number)?.and_then(Number::new),
        via: input.optional(Reader::name)?,
        node: input.optional(Reader::name)?,
        partition: input.optional(Reader::name)?,
        extra: None,
    })
}

struct Writer<'b>(&'b mut Vec<u8>);

impl Writer<'_> {
    fn tagged(&mut self, tag: u8) -> &mut Self {
        self.0.push(tag);
        self
    }

    fn number(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.0.push(number.to_le_bytes()[0] | 0x80);
            number >>= 7;
        }
        self.0.push(number.to_le_bytes()[0]);
    }

    fn text(&mut self, text: &str) {
        self.slice(text.as_bytes());
    }

    fn slice(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as u64);
        self.0.extend_from_slice(bytes);
    }

    fn json(&mut self, value: &impl serde::Serialize) {
        self.tagged(tag::JSON).text(&serde_json::to_string(value).expect("events and their values are JSON"));
    }

    fn optional<T>(&mut self, field: Option<T>, write: impl FnOnce(&mut Self, T)) {
        self.0.push(u8::from(field.is_some()));
        if let Some(field) = field {
            write(self, field);
        }
    }

    fn value(&mut self, value: &Value) {
        match value {
            Value::Null => self.0.push(tag::NULL),
            Value::Number(number) if let Some(number) = number.as_u64() => {
                self.tagged(tag::INTEGER).number(number);
            }
            Value::String(text) => self.tagged(tag::TEXT).text(text),
            Value::Array(list) => {
                self.tagged(tag::LIST).number(list.len() as u64);
                list.iter().for_each(|element| self.value(element));
            }
            _ => self.json(value),
        }
    }
}

struct Reader<'b> {
    bytes: &'b [u8],
    names: &'b mut Names,
}

impl<'b> Reader<'b> {
    fn byte(&mut self) -> Option<u8> {
        self.bytes.split_off_first().copied()
    }

    fn number(&mut self) -> Option<u64> {
        let mut number = 0;
        for index in 0..10 {
            let byte = self.byte()?;
            number |= u64::from(byte & 0x7f) << (7 * index);
            if byte < 0x80 {
                return Some(number);
            }
        }
        None
    }

    fn length(&mut self) -> Option<usize> {
        usize::try_from(self.number()?).ok().filter(|&length| length <= self.bytes.len())
    }

    fn slice(&mut self) -> Option<&'b [u8]> {
        let length = self.length()?;
        self.bytes.split_off(..length)
    }

    fn text(&mut self) -> Option<&'b str> {
        str::from_utf8(self.slice()?).ok()
    }

    fn name(&mut self) -> Option<Name> {
        let text = self.text()?;
        Some(self.names.name(text))
    }

    fn optional<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<Option<T>> {
        if self.byte()? == 0 { Some(None) } else { read(self).map(Some) }
    }

    fn lazy_value(&mut self) -> Option<LazyValue> {
        if self.bytes.first() != Some(&tag::STEPS) {
            return self.value().map(LazyValue::from);
        }

        self.byte()?;
        Some(LazyValue::of_steps(Steps(self.slice()?)))
    }

    fn value(&mut self) -> Option<Value> {
        match self.byte()? {
            tag::NULL => Some(Value::Null),
            tag::INTEGER => self.number().map(Value::from),
            tag::TEXT => self.text().map(Value::from),
            tag::LIST => {
                let mut list = vec![Value::Null; self.length()?];
                for element in &mut list {
                    *element = self.value()?;
                }
                Some(Value::Array(list))
            }
            _ => serde_json::from_slice(self.slice()?).ok(),
        }
    }
}
