//! The fast path of the parser for a history's JSON lines: common fields and values, in any order and with any white space.
//!
//! A `Draft` is the partly parsed event. To *pack* the steps of a transaction is to store them as bytes instead of JSON values.
//!
//! Other fields and values go to `serde_json` one by one. The scanner reports no errors: it gives up, and the general
//! parser rereads the line. Any line that the scanner accepts yields the same event in both.

use serde::Deserialize;
use serde::de::value::StrDeserializer;
use serde::de::{DeserializeSeed, IgnoredAny, MapAccess};
use serde_json::Value;
use serde_json::de::StrRead;
use serde_json::value::RawValue;

use super::{Draft, Field, numbers};
use crate::history::payload::is_request;
use crate::history::{Event, EventType, Key, LazyValue, Names, Number, Process, Scalar, StepPacker};

/// Any unsigned integer of this many digits fits in 64 bits.
const DIGITS: usize = 19;

/// The event of a line; none if the general parser must decide.
#[inline]
pub(super) fn event(line: &str, names: &mut Names) -> Option<Event> {
    let mut scanner = Scanner { line, at: 0 };
    let mut draft = Draft::default();
    scanner.mark(b'{')?;
    loop {
        let field = scanner.name()?;
        scanner.mark(b':')?;
        let (start, bit) = (scanner.at, 1 << field as u32);
        if draft.seen & bit == 0 && scanner.field(field, &mut draft, names).is_some() {
            draft.seen |= if matches!(field, Field::Other) { 0 } else { bit };
        } else {
            scanner.at = start + one_value(line.get(start..)?, field, &mut draft, names)?;
        }
        if scanner.mark(b',').is_none() {
            break;
        }
    }
    scanner.mark(b'}')?;
    if scanner.at == line.len() { draft.finish::<serde_json::Error>(names).ok() } else { None }
}

struct Scanner<'t> {
    line: &'t str,
    at: usize,
}

impl<'t> Scanner<'t> {
    /// The next byte; 0 at the end.
    #[inline(always)]
    fn peek(&self) -> u8 {
        self.line.as_bytes().get(self.at).copied().unwrap_or(0)
    }

    #[inline(always)]
    fn skip_blank(&mut self) {
        while self.peek() <= b' ' && matches!(self.peek(), b' ' | b'\t' | b'\n' | b'\r') {
            self.at += 1;
        }
    }

    /// Consumes the punctuation byte `mark` and the white space around it. None if another byte comes next.
    #[inline(always)]
    fn mark(&mut self, mark: u8) -> Option<()> {
        if self.peek() != mark {
            self.skip_blank();
            if self.peek() != mark {
                return None;
            }
        }
        self.at += 1;
        self.skip_blank();
        Some(())
    }

    /// Consumes `word` if it comes next, and returns whether it did.
    #[inline(always)]
    fn word<const N: usize>(&mut self, word: &[u8; N]) -> bool {
        let found = self.line.as_bytes().get(self.at..).and_then(<[u8]>::first_chunk) == Some(word);
        if found {
            self.at += N;
        }
        found
    }

    #[inline(always)]
    fn name(&mut self) -> Option<Field> {
        Some(match self.line.as_bytes().get(self.at + 1)? {
            b'i' if self.word(b"\"index\"") => Field::Index,
            b't' if self.word(b"\"time\"") => Field::Time,
            b't' if self.word(b"\"type\"") => Field::Type,
            b'p' if self.word(b"\"process\"") => Field::Process,
            b'c' if self.word(b"\"client\"") => Field::Client,
            b'f' if self.word(b"\"f\"") => Field::F,
            b'k' if self.word(b"\"key\"") => Field::Key,
            b'v' if self.word(b"\"value\"") => Field::Value,
            b'n' if self.word(b"\"node\"") => Field::Node,
            _ => Field::deserialize(StrDeserializer::<serde_json::Error>::new(self.text()?)).ok()?,
        })
    }

    /// Consumes a string and returns its content. None if no string comes next, or it has escapes or looks like a big integer.
    #[inline(always)]
    fn text(&mut self) -> Option<&'t str> {
        if self.peek() != b'"' {
            return None;
        }
        let start = self.at + 1;
        let rest = self.line.as_bytes().get(start..)?;
        let length = rest.iter().position(|&byte| byte == b'"' || byte == b'\\' || byte < b' ')?;
        self.at = start + length + 1;
        if rest[length] == b'"' && !numbers::is_marked(&rest[..length]) {
            self.line.get(start..start + length)
        } else {
            None
        }
    }

    #[inline(always)]
    fn unsigned(&mut self) -> Option<u64> {
        let (start, first, mut number) = (self.at, self.peek(), 0_u64);
        while let digit @ 0..10 = self.peek().wrapping_sub(b'0') {
            number = number.wrapping_mul(10).wrapping_add(digit.into());
            self.at += 1;
        }
        let digits = self.at - start;
        let is_whole = !matches!(self.peek(), b'.' | b'e' | b'E');
        (is_whole && (1..=DIGITS).contains(&digits) && (first != b'0' || digits == 1)).then_some(number)
    }

    #[inline(always)]
    fn scalar(&mut self) -> Option<Scalar<'t>> {
        match self.peek() {
            b'0'..=b'9' => i64::try_from(self.unsigned()?).ok().map(Scalar::Integer),
            b'"' => self.text().map(Scalar::Text),
            b'-' => {
                self.at += 1;
                // The general parser reads -0 as a float.
                let number = i64::try_from(self.unsigned()?).ok().filter(|&number| number != 0)?;
                Some(Scalar::Integer(-number))
            }
            _ => self.word(b"null").then_some(Scalar::Null),
        }
    }

    /// Reads a field whose value has the common shape. Otherwise returns none and leaves the draft unchanged.
    #[inline(always)]
    fn field(&mut self, field: Field, draft: &mut Draft, names: &mut Names) -> Option<()> {
        match field {
            Field::Index => draft.index = self.unsigned()?,
            Field::Time => draft.time = self.unsigned()?,
            Field::Process => draft.process = Some(Process::Client(self.unsigned()?)),
            Field::Client => draft.client = Some(Number::new(self.unsigned()?)?),
            Field::Intended => draft.intended = Some(Number::new(self.unsigned()?)?),
            Field::Type => draft.kind = Some(self.kind()?),
            Field::F => draft.f = Some(names.name(self.text()?)),
            Field::Node => draft.node = Some(names.name(self.text()?)),
            Field::Key => {
                draft.key = match self.scalar()? {
                    Scalar::Null => None,
                    Scalar::Integer(number) => Some(Key::Int(number)),
                    Scalar::Text(text) => Some(Key::Text(names.name(text))),
                };
            }
            Field::Value if self.peek() == b'[' => draft.value = self.list(names)?,
            Field::Value if self.peek() == b'{' => draft.value = self.api_value(draft.f.as_deref()?)?,
            Field::Value => draft.value = Value::from(self.scalar()?).into(),
            Field::Observed => draft.observed = Some(Box::new(self.scalar()?.into())),
            Field::Error => draft.error = Some(names.word(self.text()?)),
            Field::Other => _ = self.scalar()?,
            _ => return None,
        }
        Some(())
    }

    /// Consumes a request or response of the model `api`, and keeps it as JSON text. None unless `f` is a request function.
    #[inline(never)]
    fn api_value(&mut self, f: &str) -> Option<LazyValue> {
        is_request(f).then_some(())?;
        let mut json = serde_json::Deserializer::from_str(self.line.get(self.at..)?);
        let text = Box::<RawValue>::deserialize(&mut json).ok()?;
        self.at += text.get().len();
        Some(LazyValue::text(text))
    }

    #[inline(always)]
    fn kind(&mut self) -> Option<EventType> {
        if self.word(b"\"invoke\"") {
            Some(EventType::Invoke)
        } else if self.word(b"\"ok\"") {
            Some(EventType::Ok)
        } else if self.word(b"\"fail\"") {
            Some(EventType::Fail)
        } else {
            self.word(b"\"info\"").then_some(EventType::Info)
        }
    }

    /// Consumes the steps of a transaction, or a pair of scalars such as that of a `cas`. None for any other shape, or if it
    /// exceeds the memory limit.
    #[inline(always)]
    fn list(&mut self, names: &mut Names) -> Option<LazyValue> {
        self.mark(b'[')?;
        if self.peek() == b'[' {
            self.at = Self { ..*self }.steps(&mut names.packer)?;
            return LazyValue::packed(&names.packer, &mut names.room);
        }
        let first = self.scalar()?;
        self.mark(b',')?;
        let second = self.scalar()?;
        self.mark(b']')?;
        names.room.take(2).then(|| Value::Array(vec![first.into(), second.into()]).into())
    }

    /// Packs the steps up to the closing bracket, and returns the offset after it.
    fn steps(mut self, packer: &mut StepPacker) -> Option<usize> {
        packer.clear();
        loop {
            self.mark(b'[')?;
            let act = self.text()?;
            self.mark(b',')?;
            packer.step(act, self.scalar()?)?;
            self.mark(b',')?;
            if self.mark(b'[').is_some() {
                let mut more = self.peek() != b']';
                while more {
                    packer.element(self.scalar()?)?;
                    more = self.mark(b',').is_some();
                }
                self.mark(b']')?;
                packer.end_list();
            } else {
                packer.value(self.scalar()?)?;
            }
            self.mark(b']')?;
            if self.mark(b',').is_none() {
                return self.mark(b']').map(|()| self.at);
            }
        }
    }
}

/// Parses the value at the start of `text` with `serde_json`, stores it as `field` of `draft`, and returns its length in bytes.
/// None on any error, or if the value contains an integer beyond 64 bits or a string that looks like one.
#[inline(never)]
fn one_value(text: &str, field: Field, draft: &mut Draft, names: &mut Names) -> Option<usize> {
    let mut json = serde_json::Deserializer::from_str(text);
    draft.take(field, &mut OneValue(&mut json), names).ok()?;
    let length = json.into_iter::<IgnoredAny>().byte_offset();
    // Give up if the value has an integer beyond 64 bits, which was just rounded, or a string that looks like one. The
    // caller then quotes them and reads the line again.
    numbers::exact(text.as_bytes().get(..length)?).is_none().then_some(length)
}

/// A `MapAccess` without keys, which yields the deserializer's next JSON value as the value of an entry.
struct OneValue<'j, 't>(&'j mut serde_json::Deserializer<StrRead<'t>>);

impl<'t> MapAccess<'t> for OneValue<'_, 't> {
    type Error = serde_json::Error;

    fn next_key_seed<K: DeserializeSeed<'t>>(&mut self, _: K) -> Result<Option<K::Value>, Self::Error> {
        Ok(None)
    }

    fn next_value_seed<V: DeserializeSeed<'t>>(&mut self, seed: V) -> Result<V::Value, Self::Error> {
        seed.deserialize(&mut *self.0)
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    const LINES: [&str; 7] = [
        r#"{"index":7,"time":1700000000123456789,"process":3,"client":1,"type":"fail","f":"cas","key":"k7","value":[1,null],"observed":-4,"error":"condition-failed","node":"n1"}"#,
        r#"{"type": "ok", "f": "txn", "value": [["r", 5, [1, 20, "ä"]], ["append", "x", -3], ["r", 0, []]], "process": 10, "host": "a", "host": 1}"#,
        r#" { "value" : [ [ "w" , 1 , null ] , [ "read" , null , [ 0 ] ] ] , "process" : 0 , "type" : "invoke" } "#,
        r#"{"process":"nemesis","type":"info","f":"kill","value":{"n1":[1.5e3,true]},"extra":{"value":[["r",1,2]]},"key":null}"#,
        r#"{"process":1,"type":"ok","f":"read","value":"a\nb","key":-9223372036854775807,"version":10,"intended":9,"via":"get","consistency":"eventual"}"#,
        r#"{"process":1,"type":"ok","f":"txn","value":[["w",1152921504606846975,9223372036854775807]],"observed":[1844674407370955161]}"#,
        r#"{"api":"TransactGetItems","calls":{"list": [1]},"process":1,"type":"ok","f":"txn","value":[["r","k",[3]]],"time":0}"#,
    ];

    /// Compares the two ways on a line, and tells whether the scanner took it.
    fn agrees(line: &[u8]) -> bool {
        let comparable = |event: Result<Event, serde_json::Error>| {
            event.map(|event| (serde_json::to_string(&event).unwrap(), event)).map_err(|e| e.to_string())
        };
        let general = comparable(Names::default().general(numbers::exact(line).as_deref().unwrap_or(line)));
        assert_eq!(comparable(Names::default().event(line)), general, "{}", String::from_utf8_lossy(line));
        str::from_utf8(line).is_ok_and(|line| event(line, &mut Names::default()).is_some())
    }

    #[test]
    fn lines_as_programs_write_them_take_the_fast_way() {
        for line in LINES {
            assert!(agrees(line.as_bytes()), "{line}");
        }
        for line in [LINES[1], LINES[2], LINES[6]] {
            assert!(event(line, &mut Names::default()).unwrap().value.steps().is_some(), "{line}");
        }
    }

    #[test]
    fn damaged_lines_are_read_as_the_general_parser_reads_them() {
        const BYTES: &[u8] = b"\"\\,:[]{} \t\x0c\x00\xff-+.eE00199nr";
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut taken = 0;
        for line in LINES.iter().cycle().take(60_000) {
            let mut line = line.as_bytes().to_vec();
            for _ in 0..rng.random_range(1..=2) {
                let at = rng.random_range(0..line.len());
                let (byte, end) = (BYTES[rng.random_range(0..BYTES.len())], at + rng.random_range(1..16));
                let span = at..end.min(line.len());
                match rng.random_range(0..5) {
                    0 => line[at] = byte,
                    1 => line.insert(at, byte),
                    2 => drop(line.remove(at)),
                    3 => drop(line.drain(span)),
                    _ => drop(line.splice(at..at, line[span].to_vec())),
                }
            }
            taken += usize::from(agrees(&line));
        }
        assert!((3_000..30_000).contains(&taken), "{taken}");
    }
}
