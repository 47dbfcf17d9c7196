//! Draws names, values, keys and items.

use std::sync::Arc;

use growler_checker::api::AttributeValue::{B, Bool, L, M, N, Null, S};
use growler_checker::api::{Attribute, AttributeValue, Binary, Item, Schema, Text, Type};
use growler_checker::collections::collect_tree::CollectTree;

use super::{Pool, Round, Toggle};

const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

/// Reserved words, and names that look like syntax or like DynamoDB's JSON.
const SPECIAL_NAMES: [&str; 14] =
    ["a.b", "a[0]", "size", "name", "a b", "é", "#a", ":a", "N", "a-b", "a'b", "a?", "a=b", "a,b"];

const STRINGS: [&str; 10] = ["a", "ab", "abc", "b", "ba", "B", "1", "10", "2", "a'b"];

/// U+FF5E sorts before U+1F600 in UTF-8, and after it in UTF-16. The accents differ only in normalisation.
const UNICODE: [&str; 7] = ["é", "e\u{301}", "\u{ff5e}", "\u{1f600}", "ß", "日本", "a\u{1f600}"];

/// Characters that servers join keys with, or that mean something in patterns and queries.
const SEPARATORS: [&str; 12] = ["#", "|", ":", "/", ".", "_", "%", "\0", "\\", " ", ",", ""];

/// What a server may take for syntax if it does not skip the strings of a statement.
const SYNTAX: [&str; 10] = ["?", " = ", "<<", "\"", "'", " WHERE ", " AND ", "--", "}", "\n"];

const INTEGERS: [&str; 10] = ["0", "1", "2", "3", "9", "10", "100", "-1", "-2", "-10"];
const DECIMALS: [&str; 8] = ["0.1", "0.2", "0.3", "1.1", "2.5", "-0.7", "0.001", "10.01"];

/// Neighbours that a double cannot tell apart, and the limits.
const LONG_NUMBERS: [[&str; 2]; 6] = [
    ["9007199254740992", "9007199254740993"],
    ["12345678901234567890123456789012345677", "12345678901234567890123456789012345678"],
    ["-99999999999999999999999999999999999999", "-99999999999999999999999999999999999998"],
    ["1.0000000000000000000000000000000000001", "1"],
    ["1E125", "9.9E124"],
    ["1E-130", "-1E-130"],
];

/// They sort differently as signed bytes, and as base64.
const BINARIES: [&[u8]; 9] = [&[0], &[0, 0], &[1], &[1, 2], &[0x61], &[0x7f], &[0x80], &[0xd0, 1], &[0xff]];

impl Round {
    pub(super) fn draw_names_and_scalars(&mut self) {
        self.names = NAMES[..3 + self.below(3)].iter().map(|name| Text::new_static(name)).collect();
        if self.has(Toggle::SpecialNames) {
            let special = self.pick(&SPECIAL_NAMES);
            self.names.push(special.into());
        }
        for _ in 0..4 {
            let mut string = Text::from(if self.maybe(Toggle::Unicode, 50) {
                self.pick(&UNICODE)
            } else {
                self.pick(&STRINGS)
            });
            if self.maybe(Toggle::Separators, 30) {
                let middle = if self.chance(50) { self.pick(&SEPARATORS) } else { self.pick(&SYNTAX) };
                string = [string.as_str(), middle, self.pick(&["", "b"])].concat().into();
            }
            let number = if self.maybe(Toggle::Decimals, 60) || self.maybe(Toggle::Arithmetic, 30) {
                self.pick(&DECIMALS)
            } else {
                self.pick(&INTEGERS)
            };
            let values = [S(string), N(number.into()), B(Binary(self.pick(&BINARIES).into()))];
            self.scalars.iter_mut().zip(values).for_each(|(pool, value)| pool.push(value));
        }
        if self.has(Toggle::LongNumbers) {
            let pair = self.pick(&LONG_NUMBERS);
            self.scalars[Type::N as usize].extend(pair.map(|number| N(number.into())));
        }
    }

    pub(super) fn name(&mut self) -> Text {
        let at = self.below(self.names.len());
        self.names[at].clone()
    }

    /// A string, number or binary that can be a key.
    pub(super) fn key_value(&mut self, kind: Type) -> AttributeValue {
        let at = self.below(self.scalars[kind as usize].len());
        let value = self.scalars[kind as usize][at].clone();
        self.respelled(&value)
    }

    /// The same value. Its numbers may be spelled differently, and its sets are reversed.
    pub(super) fn respelled(&mut self, value: &AttributeValue) -> AttributeValue {
        match value {
            N(text) if !text.contains(['E', 'e']) && *text != "0" && self.maybe(Toggle::Spellings, 40) => {
                let (sign, digits) = text.split_at(usize::from(text.starts_with('-')));
                let zero = if digits.contains('.') { "0" } else { ".0" };
                let spellings = [
                    format!("{text}{zero}"),
                    format!("{sign}0{digits}"),
                    format!("{text}E0"),
                    format!("{text}e+0"),
                ];
                N(self.pick(&spellings).into())
            }
            L(list) => L(list.iter().map(|element| self.respelled(element)).collect()),
            M(members) => {
                M(members.iter().map(|(name, value)| (name.clone(), self.respelled(value))).collect_tree())
            }
            set if set.kind().is_set() => {
                let elements: Vec<_> =
                    set.elements().iter().rev().map(|element| self.respelled(element)).collect();
                AttributeValue::set_of(set.kind(), elements)
            }
            other => other.clone(),
        }
    }

    pub(super) fn value_type(&mut self, depth: u32) -> Type {
        let (set, nests) = (self.pick(&[Type::Ss, Type::Ss, Type::Ns, Type::Bs]), usize::from(depth < 2));
        let options = [
            (Toggle::Numbers, 4, Type::N),
            (Toggle::Arithmetic, 2, Type::N),
            (Toggle::Binaries, 1, Type::B),
            (Toggle::Flags, 1, Type::Bool),
            (Toggle::Flags, 2, Type::Null),
            (Toggle::Lists, 4 * nests, Type::L),
            (Toggle::Maps, 3 * nests, Type::M),
            (Toggle::Sets, 3, set),
            // What the round's actions need.
            (Toggle::Add, 2, set),
            (Toggle::Remove, 2 * nests, Type::L),
        ];
        if self.chance(20) { Type::S } else { self.choose(&options, Type::S) }
    }

    pub(super) fn value(&mut self, depth: u32) -> AttributeValue {
        let kind = self.value_type(depth);
        self.value_of(kind, depth)
    }

    pub(super) fn value_of(&mut self, kind: Type, depth: u32) -> AttributeValue {
        let is_empty = self.maybe(Toggle::EmptyValues, 15);
        let length = if is_empty { 0 } else { 1 + self.below(if depth == 0 { 5 } else { 2 }) };
        match kind {
            Type::S if is_empty => S(Text::default()),
            Type::B if is_empty => B(Binary(Vec::new())),
            Type::S | Type::N | Type::B => self.key_value(kind),
            Type::Bool => Bool(self.chance(50)),
            Type::Null => Null(true),
            Type::L => L((0..length).map(|_| self.value(depth + 1)).collect()),
            Type::M => M((0..length.min(3)).map(|_| (self.name(), self.value(depth + 1))).collect_tree()),
            Type::Ss | Type::Ns | Type::Bs => {
                let mut elements: Vec<AttributeValue> = Vec::new();
                for _ in 0..length.clamp(1, 3) {
                    let element = self.value_of(element_type(kind), depth + 1);
                    if elements.iter().all(|known| known.canonical() != element.canonical()) {
                        elements.push(element);
                    }
                }
                AttributeValue::set_of(kind, elements)
            }
        }
    }

    /// One of two values, so that entries tie.
    pub(super) fn index_key(&mut self, key: &Attribute) -> AttributeValue {
        let at = if matches!(key.name.as_str(), "g1" | "h1" | "h2") || self.chance(40) {
            usize::from(self.chance(25))
        } else {
            self.below(4)
        };
        let value = self.scalars[key.kind as usize][at].clone();
        self.respelled(&value)
    }

    /// The attributes of an item, without its key. Some lack the keys of an index.
    pub(in super::super) fn attributes(&mut self, schema: &Schema) -> Item {
        let mut item = Item::new();
        for name in self.names.clone() {
            if self.chance(70) {
                item.insert(name, self.value(0));
            }
        }
        for key in index_keys(schema) {
            if self.chance(85) {
                item.insert(key.name.clone(), self.index_key(key));
            }
        }
        item
    }

    /// Adds a table with a few keys that are `usable`, most of them in one partition.
    pub(in super::super) fn add_table(&mut self, schema: &Arc<Schema>, usable: impl Fn(&Item) -> bool) {
        let Attribute { name, kind } = &schema.key.partition;
        let partition = self.key_value(*kind);
        let mut parts = Vec::new();
        for _ in 0..3 + self.below(4) {
            let is_shared = schema.key.sort.is_some() && self.chance(75);
            let sort = schema.key.sort.as_ref().map(|sort| self.key_value(sort.kind));
            parts.push((if is_shared { partition.clone() } else { self.key_value(*kind) }, sort));
        }
        if let Some(sort) = schema.key.sort.as_ref().filter(|_| self.chance(35)) {
            parts = misordered(sort.kind).into_iter().map(|key| (partition.clone(), Some(key))).collect();
        } else if self.has(Toggle::Separators)
            && schema.key.attributes().filter(|key| key.kind == Type::S).count() == 2
        {
            parts.truncate(1);
            for _ in 0..3 {
                // Joined by the separator, the two are the same.
                let separator = self.pick(&SEPARATORS);
                let text = |parts: &[&str]| S(parts.join(separator).into());
                parts.extend([
                    (text(&["a", "b"]), Some(text(&["c"]))),
                    (text(&["a"]), Some(text(&["b", "c"]))),
                ]);
            }
        }
        let mut keys = Vec::new();
        for (partition, sort) in parts {
            let sort = schema.key.sort.as_ref().map(|key| key.name.clone()).zip(sort);
            let mut key =
                schema.key.extract(&sort.into_iter().chain([(name.clone(), partition)]).collect_tree());
            while !usable(&key) {
                let fresh = self.below(1 << 30);
                key.insert(name.clone(), numbered(*kind, fresh));
            }
            if !keys.contains(&key) {
                keys.push(key);
            }
        }
        self.pools.push(Pool { schema: Arc::clone(schema), keys });
    }
}

/// Sort keys that the usual wrong encodings put in another order.
fn misordered(kind: Type) -> Vec<AttributeValue> {
    match kind {
        Type::N => ["-10", "-2", "-0.7", "0.001", "9", "10"].map(|number| N(number.into())).into(),
        Type::B => BINARIES[3..].iter().map(|bytes| B(Binary(bytes.to_vec()))).collect(),
        _ => ["B", "a", "ab", "é", "\u{ff5e}", "\u{1f600}"].map(|text| S(text.into())).into(),
    }
}

/// A key value that no pool has.
pub(in super::super) fn numbered(kind: Type, number: usize) -> AttributeValue {
    match kind {
        Type::N => N((1000 + number).to_string().into()),
        Type::B => B(Binary(format!("k{number}").into_bytes())),
        _ => S(format!("k{number}").into()),
    }
}

pub(super) fn element_type(set: Type) -> Type {
    match set {
        Type::Ns => Type::N,
        Type::Bs => Type::B,
        _ => Type::S,
    }
}

/// The keys of indexes that are not keys of the table.
pub(super) fn index_keys(schema: &Schema) -> Vec<&Attribute> {
    schema
        .indexes
        .iter()
        .flat_map(|index| index.key.attributes())
        .filter(|key| !schema.key.has(&key.name))
        .collect()
}
