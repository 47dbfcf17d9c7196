//! Limits the memory that a history's values may take, relative to the size of its text.
//!
//! Two bytes of JSON or EDN (`0,`) take 32 bytes in memory, and seven (`{"":0},`) take 640, so a file of a few megabytes
//! could need gigabytes. Real histories are less dense: their numbers have several digits, and each object comes with some
//! fifty bytes of event. Parsers report bytes read and values found to a [`Room`], and stop when it is full. Short inputs
//! are covered by a fixed allowance.

use serde_json::Value;

/// Elements allowed regardless of the input size.
const ELEMENTS: u64 = 1 << 18;
/// Bytes of input that allow one more element: `["w",1,2],` has four in ten bytes.
const BYTES_PER_ELEMENT: u64 = 3;
/// The limit on elements in one event.
pub const ELEMENTS_OF_ONE: u64 = 1 << 20;
/// Objects allowed regardless of the input size.
const OBJECTS: u64 = 1 << 15;
/// Bytes of input that allow one more object.
const BYTES_PER_OBJECT: u64 = 48;

/// Counts the bytes and values parsed so far, and enforces the limit.
#[derive(Debug, Clone, Copy, Default)]
pub struct Room {
    bytes: u64,
    elements: u64,
    objects: u64,
    /// The value of `elements` when the current event began.
    before: u64,
}

/// The input has too many values for its size.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "too many values for the size of the input ({elements} elements and {objects} objects in {bytes} \
     bytes), which could exhaust memory; if it is a real history, split it into one file per key"
)]
pub struct Full {
    bytes: u64,
    elements: u64,
    objects: u64,
}

impl Room {
    /// Starts the next event: adds its length of `bytes` to the input size, which raises the limits, and resets the count of
    /// elements per event.
    pub fn read(&mut self, bytes: usize) {
        self.bytes += bytes as u64;
        self.before = self.elements;
    }

    /// Counts a list element or an object entry.
    ///
    /// # Errors
    /// [`Full`] when there are too many.
    pub fn element(&mut self) -> Result<(), Full> {
        self.more(1)
    }

    /// Counts `elements` more list elements or object entries if they fit within the limit, and returns whether they did.
    pub(crate) fn take(&mut self, elements: u64) -> bool {
        let fits = self.more(elements).is_ok();
        if !fits {
            self.elements -= elements;
        }
        fits
    }

    fn more(&mut self, elements: u64) -> Result<(), Full> {
        self.elements += elements;
        let of_one = self.elements - self.before;
        self.unless(of_one > ELEMENTS_OF_ONE || self.elements > ELEMENTS + self.bytes / BYTES_PER_ELEMENT)
    }

    /// Counts a non-empty object.
    ///
    /// # Errors
    /// [`Full`] when there are too many.
    pub fn object(&mut self) -> Result<(), Full> {
        self.objects += 1;
        self.unless(self.objects > OBJECTS + self.bytes / BYTES_PER_OBJECT)
    }

    /// Counts a value that is about to be written to a history, with `other_bytes` of text around it, if a reader would accept it.
    /// Returns whether it did.
    pub fn admits(&mut self, value: &Value, other_bytes: usize) -> bool {
        let mut room = *self;
        room.read(other_bytes + value.to_string().len());
        let fits = room.parts_of(value).is_ok();
        if fits {
            *self = room;
        }
        fits
    }

    fn parts_of(&mut self, value: &Value) -> Result<(), Full> {
        match value {
            Value::Array(items) => {
                items.iter().try_for_each(|item| self.element().and_then(|()| self.parts_of(item)))
            }
            Value::Object(members) if !members.is_empty() => {
                self.object()?;
                members.values().try_for_each(|member| self.element().and_then(|()| self.parts_of(member)))
            }
            _ => Ok(()),
        }
    }

    fn unless(&self, full: bool) -> Result<(), Full> {
        let Self { bytes, elements, objects, .. } = *self;
        if full { Err(Full { bytes, elements, objects }) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_text_may_hold_anything_and_a_long_one_what_its_length_allows() {
        let until_full = |bytes: usize, one: fn(&mut Room) -> Result<(), Full>| {
            let mut room = Room::default();
            room.read(bytes);
            std::iter::repeat_with(|| one(&mut room)).take_while(Result::is_ok).count() as u64
        };
        assert_eq!(until_full(0, Room::element), ELEMENTS);
        assert_eq!(until_full(3_000, Room::element), ELEMENTS + 1_000);
        assert_eq!(until_full(1 << 30, Room::element), ELEMENTS_OF_ONE);
        assert_eq!(until_full(0, Room::object), OBJECTS);
        assert_eq!(until_full(4_800, Room::object), OBJECTS + 100);
    }
}
