//! How much memory the values of a history may take, measured by its text.
//!
//! Two letters of JSON or EDN (`0,`) are 32 bytes in memory, and seven (`{"":0},`) are 640: a file of a few
//! megabytes could ask for gigabytes. Real histories are not like that. Their lists hold numbers of several
//! digits, and an object stands in an event that has some fifty letters of its own. So whoever reads values from
//! a text tells a [`Room`] how long the text is and what is found in it, and stops where the room is full. A
//! short text may hold anything.

/// So many elements any text may have.
const ELEMENTS: u64 = 1 << 18;
/// And one more for each so many bytes: `["w",1,2],` has four in ten.
const BYTES_PER_ELEMENT: u64 = 3;
/// No event has more, however long it is.
const ELEMENTS_OF_ONE: u64 = 1 << 20;
/// So many objects any text may have.
const OBJECTS: u64 = 1 << 15;
/// And one more for each so many bytes.
const BYTES_PER_OBJECT: u64 = 48;

/// What was found in a text so far.
#[derive(Debug, Clone, Copy, Default)]
pub struct Room {
    bytes: u64,
    elements: u64,
    objects: u64,
    /// Elements before this event.
    before: u64,
}

/// A text holds more values than a history can mean.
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
    /// So much more text is read: the next event.
    pub fn read(&mut self, bytes: usize) {
        self.bytes += bytes as u64;
        self.before = self.elements;
    }

    /// There is one more element of a list, or entry of an object.
    ///
    /// # Errors
    /// [`Full`] when there are too many.
    pub fn element(&mut self) -> Result<(), Full> {
        self.more(1)
    }

    /// Counts so many more elements if there is room for them, and says whether there was.
    pub(crate) fn take(&mut self, elements: u64) -> bool {
        let fits = self.more(elements).is_ok();
        if !fits {
            self.elements -= elements;
        }
        fits
    }

    /// There are so many more.
    fn more(&mut self, elements: u64) -> Result<(), Full> {
        self.elements += elements;
        let of_one = self.elements - self.before;
        self.unless(of_one > ELEMENTS_OF_ONE || self.elements > ELEMENTS + self.bytes / BYTES_PER_ELEMENT)
    }

    /// There is one more object with something in it.
    ///
    /// # Errors
    /// [`Full`] when there are too many.
    pub fn object(&mut self) -> Result<(), Full> {
        self.objects += 1;
        self.unless(self.objects > OBJECTS + self.bytes / BYTES_PER_OBJECT)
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
