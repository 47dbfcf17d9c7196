//! The fast path for a client's event as Jepsen prints it: one map on one line, in ASCII, with simple values.
//!
//! It builds no forms and reports no errors. On anything else it gives up, and the general reader takes over. That reader
//! would produce the same event from whatever this one accepts.
//!
//! A word is a keyword or a string. Both become JSON strings, so the kind of each word is recorded to detect a history that
//! uses both `:a` and `"a"`. The standard keys are `:process`, `:type`, `:f`, `:value`, `:index` and `:time`.

use growler_checker::history::{
    Event, EventType, Key, LazyValue, Names, Number, Process, Room, Scalar, StepPacker,
};
use serde_json::Value;

use crate::files::formats::collect::{OptionalFields, ProcessId};
use crate::files::formats::values::{Converter, WordKind};

/// Any number with this many digits fits into 64 bits.
const DIGITS: usize = 19;

/// The most keys in an event other than the standard ones.
const OTHER_KEYS: usize = 8;

/// Vectors other than steps may be nested this deep.
const DEPTH_MAX: usize = 3;

/// Parses the event at the start of `bytes`. Returns it with its index, time and process, which are not set in it, and its
/// length in bytes. `None` if the general reader must parse it.
pub(super) fn event(
    bytes: &[u8],
    words: &mut Converter,
    packer: &mut StepPacker,
) -> Option<(Event, OptionalFields, usize)> {
    let mut scanner = Scanner { bytes, at: 0 };
    if !scanner.word(b"{") && !scanner.word(b"#jepsen.history.Op{") {
        return None;
    }
    let (mut process, mut kind, mut f, mut value, mut index, mut time) = (None, None, None, None, None, None);
    let (mut others, mut compared) = (ExtraFields::default(), Compared::new());
    while scanner.ahead() != b'}' {
        let is_repeated = if scanner.word(b":process ") {
            process.replace(u64::try_from(scanner.integer()?).ok()?).is_some()
        } else if scanner.word(b":type ") {
            kind.replace(scanner.kind()?).is_some()
        } else if scanner.word(b":f ") {
            f.replace(scanner.keyword()?).is_some()
        } else if scanner.word(b":value ") {
            value.replace(scanner.value(&mut compared, &mut words.names.room, packer)?).is_some()
        } else if scanner.word(b":index ") {
            index.replace(scanner.integer()?).is_some()
        } else if scanner.word(b":time ") {
            time.replace(scanner.integer()?).is_some()
        } else {
            others.take(scanner.keyword()?, scanner.atom()?)?;
            false
        };
        if is_repeated {
            return None;
        }
    }
    let value: LazyValue = value.unwrap_or_default();
    let f = match f {
        Some(f) => str::from_utf8(f).ok()?,
        None => value.is_transaction().then_some("txn")?,
    };
    // The collector sets the process.
    let mut event = Event::new(Process::Nemesis, kind?, words.names.name(f), Value::Null);
    event.value = value;
    let optional = OptionalFields {
        index: index.and_then(|index| u64::try_from(index).ok()),
        time: time.map(|time| u64::try_from(time).unwrap_or(0)),
        process: Some(ProcessId::Numbered(process?)),
        rewinds: false,
    };
    others.fill_in(&mut event, &mut compared, &mut words.names)?;
    // Record the words' kinds only now that the event is accepted. A conflict is left to the general reader to report.
    let is_clear = compared.iter().all(|&(word, kind)| words.first_kind(word, kind) == kind);
    is_clear.then_some((event, optional, scanner.at + 1))
}

/// The words, with their EDN kinds, in the values that checks compare.
type Compared<'t> = Vec<(&'t str, WordKind)>;

/// A value that is not a collection.
#[derive(Clone, Copy)]
enum Atom<'t> {
    Nil,
    Integer(i64),
    Word(&'t str, WordKind),
}

impl<'t> Atom<'t> {
    /// Converts the atom to a `Scalar`. If it is a word, also appends it to `compared`.
    #[inline(always)]
    fn scalar(self, compared: &mut Compared<'t>) -> Scalar<'t> {
        match self {
            Self::Nil => Scalar::Null,
            Self::Integer(number) => Scalar::Integer(number),
            Self::Word(word, kind) => {
                compared.push((word, kind));
                Scalar::Text(word)
            }
        }
    }
}

/// The entries of an event other than those with a standard key.
#[derive(Default)]
struct ExtraFields<'t>(Vec<(&'t [u8], Atom<'t>)>);

impl<'t> ExtraFields<'t> {
    fn take(&mut self, name: &'t [u8], value: Atom<'t>) -> Option<()> {
        // A standard key gets here if no space follows it. Give up on it, and on a repeated key.
        let is_usual = matches!(name, b"process" | b"type" | b"f" | b"value" | b"index" | b"time");
        let is_new = self.0.len() < OTHER_KEYS && self.0.iter().all(|(other, _)| *other != name);
        (is_new && !is_usual).then(|| self.0.push((name, value)))
    }

    fn fill_in(&self, event: &mut Event, compared: &mut Compared<'t>, names: &mut Names) -> Option<()> {
        for &(name, value) in &self.0 {
            match (name, value) {
                (_, Atom::Nil) => {}
                (b"key", Atom::Integer(number)) => event.key = Some(Key::Int(number)),
                (b"key", Atom::Word(word, kind)) => {
                    compared.push((word, kind));
                    event.key = Some(Key::Text(names.name(word)));
                }
                (b"client", Atom::Integer(number)) => event.client = Number::new(u64::try_from(number).ok()?),
                (b"node", Atom::Word(word, _)) => event.node = Some(names.name(word)),
                (b"error", Atom::Word(word, _)) if word != "condition-failed" => {
                    event.error = Some(word.into());
                }
                (b"error" | b"consistency", _) => return None,
                _ => {}
            }
        }
        Some(())
    }
}

#[derive(Clone, Copy)]
struct Scanner<'t> {
    bytes: &'t [u8],
    at: usize,
}

impl<'t> Scanner<'t> {
    /// The next byte; 0 at the end.
    #[inline(always)]
    fn peek(&self) -> u8 {
        if self.at < self.bytes.len() { self.bytes[self.at] } else { 0 }
    }

    /// Skips spaces and commas, and returns the next byte.
    #[inline(always)]
    fn ahead(&mut self) -> u8 {
        while matches!(self.peek(), b' ' | b',') {
            self.at += 1;
        }
        self.peek()
    }

    /// Consumes these bytes, if they come next.
    #[inline(always)]
    fn word<const N: usize>(&mut self, word: &[u8; N]) -> bool {
        let found = self.bytes[self.at..].first_chunk() == Some(word);
        if found {
            self.at += N;
        }
        found
    }

    #[inline(always)]
    fn word_ends(&self) -> bool {
        matches!(self.peek(), b' ' | b',' | b']' | b')' | b'}')
    }

    /// Consumes an opening bracket, and returns the matching closing one.
    #[inline(always)]
    fn open(&mut self) -> Option<u8> {
        let closing = match self.ahead() {
            b'[' => b']',
            b'(' => b')',
            _ => return None,
        };
        self.at += 1;
        Some(closing)
    }

    #[inline(always)]
    fn close(&mut self, closing: u8) -> bool {
        let found = self.ahead() == closing;
        self.at += usize::from(found);
        found
    }

    #[inline(always)]
    fn integer(&mut self) -> Option<i64> {
        let is_negative = self.ahead() == b'-';
        self.at += usize::from(is_negative);
        let (start, first, mut number) = (self.at, self.peek(), 0_u64);
        while let digit @ 0..10 = self.peek().wrapping_sub(b'0') {
            number = number.wrapping_mul(10).wrapping_add(digit.into());
            self.at += 1;
        }
        let digits = self.at - start;
        // A leading zero means octal.
        if digits == 0 || digits > DIGITS || (first == b'0' && digits > 1) || !self.word_ends() {
            return None;
        }
        i64::try_from(number).ok().map(|number| if is_negative { -number } else { number })
    }

    /// Consumes a keyword that has no namespace, and returns it without its colon. `None` for anything else.
    #[inline(always)]
    fn keyword(&mut self) -> Option<&'t [u8]> {
        if self.ahead() != b':' {
            return None;
        }
        self.at += 1;
        let start = self.at;
        while matches!(self.peek(), b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'?') {
            self.at += 1;
        }
        (self.at > start && self.word_ends()).then(|| &self.bytes[start..self.at])
    }

    #[inline(always)]
    fn kind(&mut self) -> Option<EventType> {
        match self.keyword()? {
            b"invoke" => Some(EventType::Invoke),
            b"ok" => Some(EventType::Ok),
            b"fail" => Some(EventType::Fail),
            b"info" => Some(EventType::Info),
            _ => None,
        }
    }

    #[inline(always)]
    fn atom(&mut self) -> Option<Atom<'t>> {
        let (word, kind) = match self.ahead() {
            b'0'..=b'9' | b'-' => return self.integer().map(Atom::Integer),
            b':' => (self.keyword()?, WordKind::Keyword),
            b'"' => {
                let rest = &self.bytes[self.at + 1..];
                let length = rest.iter().position(|byte| matches!(byte, b'"' | b'\\' | ..b' ' | 0x7f..))?;
                self.at += length + 2;
                ((rest[length] == b'"').then_some(&rest[..length])?, WordKind::Text)
            }
            _ => return (self.word(b"nil") && self.word_ends()).then_some(Atom::Nil),
        };
        Some(Atom::Word(str::from_utf8(word).ok()?, kind))
    }

    #[inline(always)]
    fn value(
        &mut self,
        compared: &mut Compared<'t>,
        room: &mut Room,
        packer: &mut StepPacker,
    ) -> Option<LazyValue> {
        if let Some(end) = self.steps(compared, packer) {
            self.at = end;
            return LazyValue::packed(packer, room);
        }
        let mut rest = *self;
        let value = rest.nested(compared, room, 0)?;
        self.at = rest.at;
        Some(value.into())
    }

    /// Parses a transaction's read, write and append steps into `packer`, which is cleared first, and adds their words to
    /// `compared`. Returns the byte offset after the transaction, or `None` if the value is anything else.
    fn steps(mut self, compared: &mut Compared<'t>, packer: &mut StepPacker) -> Option<usize> {
        packer.clear();
        let end = self.open()?;
        loop {
            let end_of_step = self.open()?;
            let act = match self.keyword()? {
                b"r" | b"read" => "r",
                b"w" | b"write" => "w",
                b"append" => "append",
                _ => return None,
            };
            packer.step(act, self.atom()?.scalar(compared))?;
            if let Some(end_of_list) = self.open() {
                // As in the general reader, the kind of a keyword at the head of an inner vector is not recorded.
                if self.ahead() == b':' {
                    packer.element(Scalar::Text(str::from_utf8(self.keyword()?).ok()?))?;
                }
                while !self.close(end_of_list) {
                    packer.element(self.atom()?.scalar(compared))?;
                }
                packer.end_list();
            } else {
                packer.value(self.atom()?.scalar(compared))?;
            }
            if !self.close(end_of_step) {
                return None;
            }
            if self.close(end) {
                return Some(self.at);
            }
        }
    }

    /// Parses an atom, or nested vectors of integers and `nil`. It gives up on a word inside a vector, which may name a
    /// transaction step and then follows other rules.
    fn nested(&mut self, compared: &mut Compared<'t>, room: &mut Room, depth: usize) -> Option<Value> {
        let Some(end) = self.open() else {
            let atom = self.atom().filter(|atom| depth == 0 || !matches!(atom, Atom::Word(..)))?;
            return Some(atom.scalar(compared).into());
        };
        if depth == DEPTH_MAX {
            return None;
        }
        let mut values = Vec::with_capacity(2);
        while !self.close(end) {
            room.element().ok()?;
            values.push(self.nested(compared, room, depth + 1)?);
        }
        values.shrink_to_fit();
        Some(Value::Array(values))
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::super::event_of;
    use super::*;
    use crate::files::formats::edn::Reader;

    const LINES: [&str; 6] = [
        "{:index 10, :time 1700000000123456789, :type :ok, :process 3, :f :txn, :value [[:r 5 [1 20]] [:append 5 -3]]}",
        r#"#jepsen.history.Op{:type :info, :process 0, :value ([ :write :x "y"] (:read :x (:z 0)) [:r 1 nil]), :error :timeout}"#,
        r#"{:process 1 :type :fail :f :cas :value [7 [nil 10]] :key "k" :node "n1" :client 4 :index -1 :time -5}"#,
        "{:process 1, :type :invoke, :f :read, :value :x, :key :k, :error nil, :final? 1, :node 2, :keys 3}",
        "{:process 20, :type :ok, :f :read, :value [], :key -9223372036854775807, :client :a}",
        r#"{:type :invoke, :f :txn, :process 1, :value [[:w "x" 1152921504606846975] [:r "x" []]], :key "x"}"#,
    ];

    /// Compares both readers on a line, and returns whether the scanner accepted it.
    fn agrees(line: &[u8]) -> bool {
        let shown = String::from_utf8_lossy(line);
        let (mut words, mut general_words) = (Converter::default(), Converter::default());
        let Some((fast, optional, length)) = event(line, &mut words, &mut StepPacker::default()) else {
            return false;
        };
        let mut forms = Reader::new(line);
        let form = forms.next().unwrap_or_else(|error| panic!("{shown}: {error}")).unwrap();
        let (general, general_said) =
            event_of(form, &mut general_words).unwrap_or_else(|error| panic!("{shown}: {error}"));
        assert_eq!((fast, optional), (general, general_said), "{shown}");
        assert_eq!(words.seen, general_words.seen, "{shown}");
        assert_eq!((forms.position().line, forms.position().column), (1, length as u64 + 1), "{shown}");
        true
    }

    #[test]
    fn lines_as_jepsen_writes_them_take_the_fast_way() {
        for line in LINES {
            assert!(agrees(line.as_bytes()), "{line}");
            assert!((0..line.len()).all(|end| !agrees(&line.as_bytes()[..end])), "{line}");
        }
    }

    #[test]
    fn a_word_of_two_kinds_is_left_to_the_general_reader() {
        assert!(!agrees(br#"{:process 0 :type :ok :value [[:w :x 1] [:w "x" 2]]}"#));
    }

    #[test]
    fn damaged_lines_are_read_as_the_general_reader_reads_them() {
        const BYTES: &[u8] = b"\"\\,:[](){}#;  \n\xff-+./N00199nr_";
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
