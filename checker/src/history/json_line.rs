//! An event as JSON: one line of a history file, as `docs/reference/interface.md#histories` defines it.
//!
//! Hand-written for speed: repeated text is interned in [`Names`], unknown fields are skipped without being built, and
//! absent rare fields cost nothing. The order of the written fields is part of the format, because recorded histories are
//! compared byte for byte.

pub mod numbers;
mod scanner;
mod values;

use serde::de::{Error, IgnoredAny, MapAccess};
use serde::ser::SerializeStruct;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use serde_json::value::RawValue;
use values::{Json, Maybe, Text};

use super::fields::key;
use super::{
    Consistency, Event, EventType, Extra, Key, LazyValue, Name, Names, Number, Observation, Process, Reason,
    Version,
};

/// Serialises a struct of the fields that are present, in the given order.
macro_rules! present_fields {
    ($serializer:ident, $($name:literal: $field:expr,)+) => {{
        let mut line = $serializer.serialize_struct("Line", 0 $(+ usize::from($field.is_some()))+)?;
        $(if let Some(field) = &$field {
            line.serialize_field($name, field)?;
        })+
        line.end()
    }};
}

impl Serialize for Event {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        let extra = self.extra();
        let observation = self.value.observation();
        present_fields! { s,
            "index": Some(self.index),
            "time": Some(self.time),
            "process": Some(self.process),
            "client": self.client,
            "type": Some(self.kind),
            "f": Some(&self.f),
            "key": self.key,
            "value": Some(&self.value),
            "observed": self.observed,
            "error": self.error,
            "consistency": self.consistency,
            "via": self.via,
            "node": self.node,
            "partition": self.partition,
            "intended": self.intended,
            "token": extra.token,
            "attempt": extra.attempt,
            "version": extra.version,
            "context": extra.context,
            "sent": extra.sent,
            "timestamp": extra.timestamp,
            "siblings": extra.siblings,
            "region": extra.region,
            "carried": extra.carried,
            "api": observation.map(|observation| observation.api),
            "calls": observation.and_then(|observation| observation.calls.as_deref()),
        }
    }
}

impl<'de> Deserialize<'de> for Event {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        d.deserialize_map(EventVisitor(&mut Names::default()))
    }
}

impl Names {
    /// Reads an event from one line of JSON and interns its text. An integer beyond 64 bits keeps every digit, as a string
    /// that ends in `N`. A string of that form gets another `N`.
    ///
    /// # Errors
    ///
    /// When the line is not JSON, is not an event, or its values exceed the memory limit ([`Room`](super::Room)).
    pub fn event(&mut self, line: &[u8]) -> Result<Event, serde_json::Error> {
        self.room.read(line.len());
        if let Some(event) = self.scanned(line) {
            return Ok(event);
        }
        match numbers::exact(line) {
            Some(exact) => self.scanned(&exact).map_or_else(|| self.general(&exact), Ok),
            None => self.general(line),
        }
    }

    /// Reads an event that this process has parsed before and written to a temporary file. Its big integers are already
    /// quoted, and it has already passed the memory limit, so this lifts the limit that depends on the input's size.
    pub(super) fn own_event(&mut self, line: &[u8]) -> Option<Event> {
        self.room = super::Room::default();
        self.room.read(usize::MAX / 2);
        self.scanned(line).or_else(|| self.general(line).ok())
    }

    /// Parses a line on the fast path, [`scanner`]. None if it needs the general parser; the line's values then do not count
    /// against the memory limit.
    #[inline]
    fn scanned(&mut self, line: &[u8]) -> Option<Event> {
        let room = self.room;
        let event = scanner::event(str::from_utf8(line).ok()?, self);
        if event.is_none() {
            self.room = room;
        }
        event
    }

    /// The general parser: reads any line, or reports what is wrong with it.
    fn general(&mut self, line: &[u8]) -> Result<Event, serde_json::Error> {
        match str::from_utf8(line) {
            Ok(text) => self.whole(serde_json::Deserializer::from_str(text)),
            Err(_) => self.whole(serde_json::Deserializer::from_slice(line)),
        }
    }

    fn whole<'de, R: serde_json::de::Read<'de>>(
        &mut self,
        mut json: serde_json::Deserializer<R>,
    ) -> Result<Event, serde_json::Error> {
        let event = json.deserialize_map(EventVisitor(self))?;
        json.end()?;
        Ok(event)
    }
}

/// The fields that an event may have, by their names in lower case.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(field_identifier, rename_all = "lowercase")]
enum Field {
    Index,
    Time,
    Process,
    Client,
    Type,
    F,
    Key,
    Value,
    Observed,
    Error,
    Consistency,
    Via,
    Node,
    Partition,
    Intended,
    Token,
    Attempt,
    Version,
    Context,
    Sent,
    Timestamp,
    Siblings,
    Region,
    Carried,
    Api,
    Calls,
    /// Jepsen's spelling of `"via": "final"`.
    #[serde(rename = "final?")]
    Final,
    /// An unknown field, which is skipped.
    #[serde(other)]
    Other,
}

/// A partly parsed event.
#[derive(Default)]
struct Draft {
    /// A bit for each [`Field`] seen so far.
    seen: u32,
    index: u64,
    time: u64,
    process: Option<Process>,
    client: Option<Number>,
    kind: Option<EventType>,
    f: Option<Name>,
    key: Option<Key>,
    value: LazyValue,
    observed: Option<Box<Value>>,
    error: Option<Reason>,
    consistency: Option<Consistency>,
    via: Option<Name>,
    is_final: bool,
    node: Option<Name>,
    partition: Option<Name>,
    intended: Option<Number>,
    extra: Option<Box<Extra>>,
    api: Value,
    calls: Option<Box<RawValue>>,
}

impl Draft {
    fn take<'de, A: MapAccess<'de>>(
        &mut self,
        field: Field,
        map: &mut A,
        names: &mut Names,
    ) -> Result<(), A::Error> {
        let bit = 1 << (field as u32);
        if self.seen & bit != 0 && !matches!(field, Field::Other) {
            let name = format!("{field:?}").to_lowercase();
            return Err(A::Error::custom(format!("duplicate field `{name}`")));
        }
        self.seen |= bit;
        match field {
            Field::Index => self.index = map.next_value()?,
            Field::Time => self.time = map.next_value()?,
            Field::Process => self.process = Some(map.next_value()?),
            Field::Client => self.client = number(map)?,
            Field::Type => self.kind = Some(map.next_value()?),
            Field::F => self.f = Some(map.next_value_seed(Text(names))?),
            Field::Key => self.key = map.next_value_seed(Maybe(key::Visitor(names)))?,
            Field::Value => self.value = map.next_value_seed(Json(&mut names.room))?.into(),
            Field::Observed => self.observed = Some(map.next_value_seed(Json(&mut names.room))?.into()),
            Field::Error => self.error = json(map, names)?.map(|value| names.reason(value)),
            Field::Consistency => self.consistency = map.next_value()?,
            Field::Via => self.via = map.next_value_seed(Maybe(Text(names)))?,
            Field::Node => self.node = map.next_value_seed(Maybe(Text(names)))?,
            Field::Partition => self.partition = map.next_value_seed(Maybe(Text(names)))?,
            Field::Intended => self.intended = number(map)?,
            Field::Token => self.extra().token = map.next_value()?,
            Field::Attempt => self.extra().attempt = map.next_value()?,
            Field::Version => self.extra().version = json(map, names)?.map(Version::from),
            Field::Context => self.extra().context = json(map, names)?.map(|value| names.context(value)),
            Field::Sent => self.extra().sent = json(map, names)?.map(|value| names.context(value)),
            Field::Timestamp => {
                self.extra().timestamp = json(map, names)?.map(|value| names.timestamp(value));
            }
            Field::Siblings => self.extra().siblings = map.next_value()?,
            Field::Region => self.extra().region = map.next_value_seed(Maybe(Text(names)))?,
            // Another tool's history may have a field of this name.
            Field::Carried => {
                self.extra().carried = json(map, names)?.and_then(|value| serde_json::from_value(value).ok());
            }
            Field::Api => self.api = map.next_value_seed(Json(&mut names.room))?,
            Field::Calls => self.calls = map.next_value()?,
            Field::Final => self.is_final = map.next_value_seed(Json(&mut names.room))? == true,
            Field::Other => drop(map.next_value::<IgnoredAny>()?),
        }
        Ok(())
    }

    fn extra(&mut self) -> &mut Extra {
        self.extra.get_or_insert_default()
    }

    /// Builds the event. Fails if `process`, `type` or `f` is missing, except that `f` defaults to `txn` if the value is a list
    /// of transaction steps.
    #[inline]
    fn finish<E: Error>(self, names: &mut Names) -> Result<Event, E> {
        Ok(Event {
            index: self.index,
            time: self.time,
            process: self.process.ok_or_else(|| E::missing_field("process"))?,
            client: self.client,
            kind: self.kind.ok_or_else(|| E::missing_field("type"))?,
            f: match self.f {
                Some(f) => f,
                None if self.value.is_transaction() => "txn".into(),
                None => return Err(E::missing_field("f")),
            },
            key: self.key,
            value: self
                .value
                .derived_from(self.api.as_str().and_then(|api| Observation::new(api, self.calls))),
            observed: self.observed,
            error: self.error,
            consistency: self.consistency,
            // An explicit `via` wins. Stored lines may have both, so that is not an error.
            via: self.via.or_else(|| self.is_final.then(|| names.name(super::FINAL))),
            node: self.node,
            partition: self.partition,
            intended: self.intended,
            extra: self.extra.filter(|extra| **extra != Extra::NOTHING),
        })
    }
}

/// Reads the next value of `map` as any JSON, within the memory limit. None for null.
fn json<'de, A: MapAccess<'de>>(map: &mut A, names: &mut Names) -> Result<Option<Value>, A::Error> {
    map.next_value_seed(Maybe(Json(&mut names.room)))
}

/// Reads the next value of `map` as an unsigned integer. None for null, and an error for `u64::MAX`.
fn number<'de, A: MapAccess<'de>>(map: &mut A) -> Result<Option<Number>, A::Error> {
    let Some(number) = map.next_value()? else { return Ok(None) };
    let too_great = || A::Error::invalid_value(serde::de::Unexpected::Unsigned(number), &"a smaller number");
    Number::new(number).ok_or_else(too_great).map(Some)
}

struct EventVisitor<'n>(&'n mut Names);

impl<'de> serde::de::Visitor<'de> for EventVisitor<'_> {
    type Value = Event;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("an object with the fields of an event")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Event, A::Error> {
        let mut draft = Draft::default();
        while let Some(field) = map.next_key()? {
            draft.take(field, &mut map, self.0)?;
        }
        draft.finish(self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Event, String> {
        let event = Names::default().event(line.as_bytes()).map_err(|e| e.to_string());
        assert_eq!(event, serde_json::from_str(line).map_err(|e| e.to_string()), "one reader, two doors");
        event
    }

    #[test]
    fn every_field_comes_back_and_in_the_same_position() {
        let whole = concat!(
            r#"{"index":7,"time":9,"process":3,"client":1,"type":"fail","f":"cas","key":"k7","value":[1,null],"#,
            r#""observed":null,"error":["condition-failed",1.5],"consistency":"eventual","via":"get","#,
            r#""node":"n1","partition":"p2","intended":8,"token":"t-1","attempt":2,"version":[1,2,3],"#,
            r#""context":{"a":[]},"sent":{"a":3},"timestamp":-4,"siblings":2,"region":"eu","#,
            r#""carried":{"window":1,"acknowledged":"noon","age_ns":5},"api":"PutItem","calls":{"list":[]}}"#
        );
        let least = r#"{"index":0,"time":0,"process":"nemesis","type":"info","f":"kill","value":null}"#;
        for line in [whole, least] {
            assert_eq!(serde_json::to_string(&read(line).unwrap()).unwrap(), line);
        }
        let fields: serde_json::Map<String, Value> = serde_json::from_str(whole).unwrap();
        assert_eq!(fields.len(), Field::Final as usize, "a field is missing here");
    }

    #[test]
    fn an_absent_observed_is_not_a_null_one() {
        let observed = |field: &str| {
            read(&format!(r#"{{"process":1,"type":"ok","f":"write"{field}}}"#))
                .unwrap()
                .observed
                .map(|old| *old)
        };
        assert_eq!(observed(""), None);
        assert_eq!(observed(r#","observed":null"#), Some(Value::Null));
        assert_eq!(observed(r#","observed":"9""#), Some("9".into()));
    }

    #[test]
    fn null_is_as_good_as_absent_where_a_field_is_optional() {
        let plain = r#"{"process":1,"type":"ok","f":"write""#;
        let optional = "client key error consistency via node partition intended token attempt version sent siblings region";
        for field in optional.split(' ') {
            assert_eq!(read(&format!("{plain},\"{field}\":null}}")), read(&format!("{plain}}}")), "{field}");
        }
    }

    #[test]
    fn the_order_of_the_fields_and_unknown_ones_do_not_matter() {
        let event =
            read(r#"{"\u0066":"re\u0061d","x":{"f":[1,{}]},"key":1,"type":"invoke","y":null,"process":4}"#);
        let mut expected = Event::new(Process::Client(4), EventType::Invoke, "read", Value::Null);
        expected.key = Some(1.into());
        assert_eq!(event, Ok(expected));
    }

    #[test]
    fn a_transaction_needs_no_function() {
        let event = read(r#"{"process":1,"type":"ok","value":[["append",3,1]]}"#).unwrap();
        assert_eq!(event.f, "txn");
    }

    #[test]
    fn values_of_every_shape_come_back() {
        for value in [
            "null",
            "true",
            "-3",
            "18446744073709551615",
            "1.5",
            "\"ä\\n\"",
            "[]",
            "[1]",
            "[[1],[2,[3]]]",
            "[1,2,3,4,5]",
            r#"{"a":1,"b":[{}]}"#,
        ] {
            let line = format!(r#"{{"process":1,"type":"ok","f":"f","value":{value},"version":{value}}}"#);
            let expected: Value = serde_json::from_str(value).unwrap();
            let event = read(&line).unwrap();
            assert_eq!(
                (&*event.value, serde_json::to_value(&event.extra().version).unwrap()),
                (&expected, expected.clone())
            );
        }
    }

    #[test]
    fn integers_beyond_64_bits_stay_different() {
        let value = |value: &str| {
            let line = format!(r#"{{"process":1,"type":"ok","f":"read","key":{value},"value":[{value}]}}"#);
            let event = Names::default().event(line.as_bytes()).unwrap();
            (event.key, event.value)
        };
        let (one, other) = ("18446744073709551617", "18446744073709551618");
        assert_ne!(value(one), value(other));
        assert_ne!(value(one), value(&format!("\"{one}\"")));
        assert_eq!(value(one).1, serde_json::json!(["18446744073709551617N"]));
    }

    #[test]
    fn what_is_no_event_is_refused_with_the_reason() {
        let refused = [
            (r#"{"type":"ok","f":"read"}"#, "missing field `process`"),
            (r#"{"process":1,"f":"read"}"#, "missing field `type`"),
            (r#"{"process":1,"type":"ok"}"#, "missing field `f`"),
            (r#"{"process":1,"type":"ok","f":null}"#, "invalid type: null, expected a string"),
            (
                r#"{"process":1,"client":18446744073709551615,"type":"ok","f":"f"}"#,
                "expected a smaller number",
            ),
            (r#"{"process":1,"process":1,"type":"ok","f":"f"}"#, "duplicate field `process`"),
            (r#"{"process":1,"type":"ok","f":"f","observed":1,"observed":1}"#, "duplicate field `observed`"),
            (r#"{"process":1.5,"type":"ok","f":"f"}"#, "a process number or \"nemesis\""),
            (r#"{"process":1,"type":"maybe","f":"f"}"#, "unknown variant `maybe`"),
            (r#"{"process":1,"type":"ok","f":"f","key":1.5}"#, "expected a key"),
            (r#"{"process":1,"type":"ok","f":"f","node":7}"#, "invalid type: integer `7`, expected a string"),
            (r#"{"process":1,"type":"ok","f":"f","consistency":"strong"}"#, "unknown variant `strong`"),
            ("[1]", "expected an object with the fields of an event"),
            (r#"{"process":1,"type":"ok","f":"f"} x"#, "trailing characters"),
            (r#"{"process":1,"type":"ok","f":"f""#, "EOF while parsing"),
        ];
        for (line, reason) in refused {
            let error = read(line).unwrap_err();
            assert!(error.contains(reason), "{line}: {error}");
        }
    }

    #[test]
    fn an_event_stays_small() {
        assert!(size_of::<Event>() <= 160, "{} bytes", size_of::<Event>());
    }
}
