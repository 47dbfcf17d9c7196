//! Encodes the keys and values of operations as numbers, so that the common cases get small ones.
//!
//! - A **key** is 0 on its first use. Later it is its distance from the end of the dictionary of keys, so the newest
//!   key is 1.
//! - An **atom** is an integer or a *word*, which is any other JSON scalar and is numbered by a dictionary. Codes 0 to
//!   3 repeat one of the last four atoms of the current key, as reads and old images do. Other codes give the
//!   difference from the last integer or word that was not such a repetition, since written values count up.
//! - A **list** is a sequence of edits to the key's previous list, so a growing set costs only its new elements.

use std::borrow::Borrow;
use std::collections::HashMap;
use std::hash::Hash;

use serde_json::Value;

use super::form::Slot;

const RECENT_ATOMS: usize = 4;
/// Integers of this magnitude or more are encoded as words, so that every code is exact as a JavaScript number.
const INTEGER_MAX: u64 = 1 << 48;
/// How many consecutive elements a list may have lost and still be matched with its predecessor.
const SKIP_MAX: usize = 16;

/// A sequence of unsigned numbers in LEB128, a variable-length encoding.
#[derive(Default)]
pub(super) struct Column(pub(super) Vec<u8>);

impl Column {
    pub(super) fn push(&mut self, mut number: u64) {
        while number > 127 {
            self.0.push(number as u8 | 128);
            number >>= 7;
        }
        self.0.push(number as u8);
    }

    pub(super) fn push_difference(&mut self, number: u64, from: u64) {
        self.push(zigzag(number.wrapping_sub(from).cast_signed()));
    }
}

fn zigzag(number: i64) -> u64 {
    ((number << 1) ^ (number >> 63)).cast_unsigned()
}

/// A set of distinct entries, each with an id that counts from 0 in order of first use.
pub(super) struct Dictionary<T> {
    ids: HashMap<T, usize>,
    /// The sum of the entries' sizes.
    pub(super) bytes: usize,
}

impl<T> Default for Dictionary<T> {
    fn default() -> Self {
        Self { ids: HashMap::new(), bytes: 0 }
    }
}

impl<T: Hash + Eq> Dictionary<T> {
    pub(super) fn id<Q>(&mut self, entry: &Q, size: impl FnOnce(&Q) -> usize) -> usize
    where
        T: Borrow<Q>,
        Q: Hash + Eq + ToOwned<Owned = T> + ?Sized,
    {
        if let Some(&id) = self.ids.get(entry) {
            return id;
        }
        self.bytes += size(entry);
        self.ids.insert(entry.to_owned(), self.ids.len());
        self.ids.len() - 1
    }

    pub(super) fn into_entries(self) -> impl Iterator<Item = T> {
        let mut entries: Vec<_> = self.ids.into_iter().collect();
        entries.sort_unstable_by_key(|&(_, id)| id);
        entries.into_iter().map(|(entry, _)| entry)
    }
}

/// The recent atoms and the last list of a key. An atom is stored as 2n for the integer n, and as 2n + 1 for word n.
#[derive(Default)]
struct KeyState {
    recent: [i64; RECENT_ATOMS],
    list: Vec<i64>,
}

/// One step in building a list from its predecessor: skip `skip` elements of the old list, copy the next `copy`, then
/// add `add` new ones. For example, `[1, 2, 3]` becomes `[2, 3, 4]` by skipping 1, copying 2 and adding 1.
#[derive(Default, Clone, Copy)]
struct Edit {
    skip: usize,
    copy: usize,
    add: usize,
}

/// The encoder of the operations' keys and values: the columns of codes written so far, and the dictionaries and per-key
/// state that the next codes depend on.
#[derive(Default)]
pub(super) struct Slots {
    pub(super) key_codes: Column,
    pub(super) atom_codes: Column,
    pub(super) edit_codes: Column,
    /// The distinct keys, as JSON. Key 0 is the empty string, which means no key.
    pub(super) keys: Dictionary<String>,
    /// The distinct words, as JSON.
    pub(super) words: Dictionary<String>,
    pub(super) key_slots: usize,
    pub(super) value_slots: usize,
    states: Vec<KeyState>,
    /// The last key that the current operation named.
    key: usize,
    /// The last integer and word that were not among the recent atoms.
    previous: [i64; 2],
}

impl Slots {
    pub(super) fn new() -> Self {
        let mut slots = Self { states: vec![KeyState::default()], ..Self::default() };
        slots.keys.id("", str::len);
        slots
    }

    pub(super) fn begin_operation(&mut self) {
        self.key = 0;
    }

    pub(super) fn push(&mut self, slot: Slot<'_>) {
        match slot {
            Slot::Key(key) => {
                self.key_slots += 1;
                self.key = self.keys.id(key, str::len);
                self.key_codes.push((self.states.len() - self.key) as u64);
                if self.key == self.states.len() {
                    self.states.push(KeyState::default());
                }
            }
            Slot::Atom(value) => {
                self.value_slots += 1;
                let atom = self.atom(value);
                self.push_atom(atom);
            }
            Slot::List(values) => {
                self.value_slots += 1;
                self.push_list(values);
            }
        }
    }

    fn atom(&mut self, value: &Value) -> i64 {
        let word = match value.as_i64() {
            Some(integer) if integer.unsigned_abs() < INTEGER_MAX => return integer * 2,
            _ if value.is_null() => self.words.id("null", str::len),
            _ => self.words.id(value.to_string().as_str(), str::len),
        };
        word as i64 * 2 + 1
    }

    fn push_atom(&mut self, atom: i64) {
        let recent = &mut self.states[self.key].recent;
        if let Some(age) = recent.iter().position(|&other| other == atom) {
            return self.atom_codes.push(age as u64);
        }
        *recent = [atom, recent[0], recent[1], recent[2]];
        let (number, is_word) = (atom >> 1, atom & 1 == 1);
        let previous = std::mem::replace(&mut self.previous[usize::from(is_word)], number);
        self.atom_codes.push(RECENT_ATOMS as u64 + zigzag(number - previous) * 2 + u64::from(is_word));
    }

    fn push_list(&mut self, values: &[Value]) {
        let list: Vec<i64> = values.iter().map(|value| self.atom(value)).collect();
        let base = std::mem::take(&mut self.states[self.key].list);
        let (mut edits, mut edit, mut rest) = (Vec::new(), Edit::default(), base.as_slice());
        for &atom in &list {
            let Some(skip) = rest.iter().take(SKIP_MAX + 1).position(|&other| other == atom) else {
                edit.add += 1;
                self.push_atom(atom);
                continue;
            };
            if skip > 0 || edit.add > 0 {
                edits.push(std::mem::replace(&mut edit, Edit { skip, copy: 0, add: 0 }));
            }
            edit.copy += 1;
            rest = &rest[skip + 1..];
        }
        edits.push(edit);
        self.edit_codes.push(edits.len() as u64);
        for number in edits.into_iter().flat_map(|Edit { skip, copy, add }| [skip, copy, add]) {
            self.edit_codes.push(number as u64);
        }
        self.states[self.key].list = list;
    }
}
