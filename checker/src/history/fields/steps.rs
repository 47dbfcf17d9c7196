//! The *steps* (micro-operations) of a transaction, packed into bytes.
//!
//! A history of ten million transactions has a hundred million numbers in its lists, and as JSON values in memory they take
//! 32 bytes each. Nearly all transactions are plain: `[["r", 5, [1, 2]], ["append", 5, 3]]`, with only integers, strings and
//! null in them. Readers hand these to a [`StepPacker`], and leave everything else to their general parser.
//!
//! A step is a byte for its function, then its key, then its value. Each value starts with a varint whose low two bits give
//! its type. An integer in a list is stored as the difference from the one before, which mostly takes one byte. Equal
//! values have equal bytes. For example, `["r", 5, [1, 2]]` is 0 (`r`), 40 (5), 11 (a list of two bytes), 8 (+1), 8 (+1).

use serde_json::Value;

/// The function names of transaction steps.
pub(crate) const ACTS: [&str; 5] = ["r", "w", "append", "read", "write"];

/// Exclusive bound on an integer's magnitude, so that a difference of two fits in 64 bits with the type tag.
const BOUND: u64 = 1 << 60;

const INTEGER: u64 = 0;
const TEXT: u64 = 1;
const NULL: u64 = 2;
const LIST: u64 = 3;

/// A key, a value or a list element in a plain step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scalar<'t> {
    /// JSON's null.
    Null,
    /// An integer.
    Integer(i64),
    /// A string.
    Text(&'t str),
}

impl From<Scalar<'_>> for Value {
    #[inline]
    fn from(scalar: Scalar<'_>) -> Self {
        match scalar {
            Scalar::Null => Self::Null,
            Scalar::Integer(number) => number.into(),
            Scalar::Text(text) => text.into(),
        }
    }
}

/// Packs the steps of one transaction after another; see [`LazyValue::packed`](crate::history::LazyValue::packed).
///
/// For each step, call `step`. Then call `value` once for a scalar, or `element` for each element and then `end_list`
/// for a list. If a method returns `None`, the transaction cannot be packed and needs the general parser.
#[derive(Debug, Default)]
pub struct StepPacker {
    pub(crate) bytes: Vec<u8>,
    /// The number of JSON values that the steps are made of.
    pub(crate) values: u64,
    list: Vec<u8>,
    /// The last integer in `list`, from which the next one is stored as a difference.
    last: i64,
}

impl StepPacker {
    /// Discards all packed steps, to begin the next transaction.
    #[inline]
    pub fn clear(&mut self) {
        self.bytes.clear();
        self.list.clear();
        (self.values, self.last) = (0, 0);
    }

    /// Begins a step with the function `act` on `key`. None if `act` is not in `ACTS` or the key cannot be packed.
    pub fn step(&mut self, act: &str, key: Scalar<'_>) -> Option<()> {
        self.bytes.push(u8::try_from(ACTS.iter().position(|known| *known == act)?).ok()?);
        self.values += 4;
        self.value(key)
    }

    /// Ends the current step with a scalar value. None for an integer whose magnitude is 2^60 or more.
    pub fn value(&mut self, value: Scalar<'_>) -> Option<()> {
        put(&mut self.bytes, value, &mut 0)
    }

    /// Adds an element to the current step's list. None for null, which in an invocation is a wildcard, and for an integer whose
    /// magnitude is 2^60 or more.
    #[inline]
    pub fn element(&mut self, element: Scalar<'_>) -> Option<()> {
        self.values += 1;
        if matches!(element, Scalar::Null) { None } else { put(&mut self.list, element, &mut self.last) }
    }

    /// Ends a step whose value is a list.
    pub fn end_list(&mut self) {
        put_varint(&mut self.bytes, (self.list.len() as u64) << 2 | LIST);
        self.bytes.append(&mut self.list);
        self.last = 0;
    }
}

#[inline]
fn put(bytes: &mut Vec<u8>, scalar: Scalar<'_>, last: &mut i64) -> Option<()> {
    match scalar {
        Scalar::Null => put_varint(bytes, NULL),
        Scalar::Integer(number) if number.unsigned_abs() < BOUND => {
            let difference = number - std::mem::replace(last, number);
            let zigzag = ((difference << 1) ^ (difference >> 63)).cast_unsigned();
            put_varint(bytes, zigzag << 2 | INTEGER);
        }
        Scalar::Integer(_) => return None,
        Scalar::Text(text) => {
            put_varint(bytes, (text.len() as u64) << 2 | TEXT);
            bytes.extend_from_slice(text.as_bytes());
        }
    }
    Some(())
}

#[inline]
fn put_varint(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    bytes.push(number.to_le_bytes()[0]);
}

/// A key or value of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Packed<'t> {
    Scalar(Scalar<'t>),
    List(Elements<'t>),
}

impl Packed<'_> {
    pub(crate) fn is_null(self) -> bool {
        matches!(self, Self::Scalar(Scalar::Null))
    }

    pub(crate) fn to_value(self) -> Value {
        match self {
            Self::Scalar(scalar) => scalar.into(),
            Self::List(elements) => elements.map(Value::from).collect(),
        }
    }
}

/// Decodes one value from the front of `bytes`, and advances past it. An integer is stored as its difference from `last`, and
/// becomes the new `last`. None if the bytes are empty or malformed.
#[inline]
fn take<'t>(bytes: &mut &'t [u8], last: &mut i64) -> Option<Packed<'t>> {
    let mut header = u64::from(*bytes.split_off_first()?);
    let mut shift = 7;
    while shift < 64 && header >> shift != 0 {
        header = header ^ (1 << shift) | u64::from(*bytes.split_off_first()?) << shift;
        shift += 7;
    }
    let number = header >> 2;
    let mut body = || bytes.split_off(..usize::try_from(number).ok()?);
    Some(match header & 3 {
        INTEGER => {
            *last = last.wrapping_add((number >> 1).cast_signed() ^ -(number & 1).cast_signed());
            Packed::Scalar(Scalar::Integer(*last))
        }
        TEXT => Packed::Scalar(Scalar::Text(str::from_utf8(body()?).ok()?)),
        NULL => Packed::Scalar(Scalar::Null),
        _ => Packed::List(Elements { bytes: body()?, last: 0 }),
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Elements<'t> {
    bytes: &'t [u8],
    last: i64,
}

impl<'t> Iterator for Elements<'t> {
    type Item = Scalar<'t>;

    #[inline]
    fn next(&mut self) -> Option<Scalar<'t>> {
        match take(&mut self.bytes, &mut self.last)? {
            Packed::Scalar(scalar) => Some(scalar),
            Packed::List(_) => None,
        }
    }
}

/// A micro-operation of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Step<'t> {
    pub(crate) act: &'static str,
    pub(crate) key: Packed<'t>,
    pub(crate) value: Packed<'t>,
}

impl Step<'_> {
    /// Whether this step of a completion agrees with the step that was `invoked`. In a read, null on either side
    /// matches anything.
    fn may_follow(self, invoked: Self) -> bool {
        let is_read = matches!(invoked.act, "r" | "read");
        let fits = |before: Packed<'_>, after: Packed<'_>| {
            is_read && (before.is_null() || after.is_null()) || before == after
        };
        self.act == invoked.act && fits(invoked.key, self.key) && fits(invoked.value, self.value)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Steps<'t>(pub(crate) &'t [u8]);

impl Steps<'_> {
    /// Whether `completed` cannot be the result of these invoked steps: they differ in number, or in a function, key or value. In
    /// a read step, a null key or value on either side matches anything.
    pub(crate) fn contradict(mut self, mut completed: Self) -> bool {
        if self == completed {
            return false;
        }
        loop {
            match (self.next(), completed.next()) {
                (None, None) => return false,
                (Some(invoked), Some(completed)) if completed.may_follow(invoked) => {}
                _ => return true,
            }
        }
    }

    pub(crate) fn to_value(self) -> Value {
        self.map(|step| Value::Array(vec![step.act.into(), step.key.to_value(), step.value.to_value()]))
            .collect()
    }
}

impl<'t> Iterator for Steps<'t> {
    type Item = Step<'t>;

    #[inline]
    fn next(&mut self) -> Option<Step<'t>> {
        let act = ACTS.get(usize::from(*self.0.split_off_first()?))?;
        Some(Step { act, key: take(&mut self.0, &mut 0)?, value: take(&mut self.0, &mut 0)? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{TRANSACTION, contradicts};

    const PLAIN: [&str; 16] = [
        r#"[["r",5,null]]"#,
        r#"[["r",5,[]]]"#,
        r#"[["r",5,[1]]]"#,
        r#"[["r",5,[1,2,-3]],["append",5,4]]"#,
        r#"[["r",5,[1,2]],["append",5,4]]"#,
        r#"[["r",5,null],["append",5,4]]"#,
        r#"[["r",5,null],["append",5,null]]"#,
        r#"[["read","k ö","a"],["write","",0]]"#,
        r#"[["read","k ö",null],["write","",0]]"#,
        r#"[["w",null,999999999999999999]]"#,
        r#"[["w",null,-999999999999999999]]"#,
        r#"[["r",null,"[1"]]"#,
        r#"[["r","a,]","a]"],["append",5,4]]"#,
        r#"[["r","a,]",["a]",",",3]],["append",5,4]]"#,
        r#"[["r",5,[1152921504606846975,-1152921504606846975,1152921504606846975,"a",7]]]"#,
        r#"[["r",5,[15,31,-1,4096,0]],["r",5,[16]]]"#,
    ];

    fn packed(steps: &Value) -> Option<Vec<u8>> {
        fn scalar(value: &Value) -> Scalar<'_> {
            let text = || value.as_str().map(Scalar::Text);
            value.as_i64().map(Scalar::Integer).or_else(text).unwrap_or(Scalar::Null)
        }
        let mut packer = StepPacker::default();
        for step in steps.as_array()? {
            packer.step(step[0].as_str()?, scalar(&step[1]))?;
            if let Some(list) = step[2].as_array() {
                list.iter().try_for_each(|element| packer.element(scalar(element)))?;
                packer.end_list();
            } else {
                packer.value(scalar(&step[2]))?;
            }
        }
        Some(packer.bytes)
    }

    fn value(text: &str) -> Value {
        serde_json::from_str(text).unwrap()
    }

    #[test]
    fn packed_steps_come_back() {
        for steps in PLAIN.map(value) {
            assert_eq!(Steps(&packed(&steps).unwrap()).to_value(), steps);
        }
    }

    #[test]
    fn what_cannot_be_packed_is_refused() {
        for text in [r#"[["x",5,1]]"#, r#"[["r",5,[1,null]]]"#, r#"[["w",5,1152921504606846976]]"#] {
            assert_eq!(packed(&value(text)), None, "{text}");
        }
    }

    #[test]
    fn steps_contradict_each_other_as_their_values_do() {
        let all = PLAIN.map(value);
        for (one, other) in all.iter().flat_map(|one| all.iter().map(move |other| (one, other))) {
            let found = Steps(&packed(one).unwrap()).contradict(Steps(&packed(other).unwrap()));
            assert_eq!(found, contradicts(TRANSACTION, one, other), "{one} {other}");
        }
    }
}
