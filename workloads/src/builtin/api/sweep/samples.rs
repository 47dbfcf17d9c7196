//! The values that the products range over. Their names are parts of the cases' identities.

use growler_checker::api::AttributeValue::{Bool, Null};
use growler_checker::api::{AttributeValue, Comparator, Item, ReturnValues, Type};

use super::notation::{binary, item, list, map, number, scalar, set_of, string};

pub(super) const ORDERED: [Type; 3] = [Type::S, Type::N, Type::B];
pub(super) const SETS: [Type; 3] = [Type::Ss, Type::Ns, Type::Bs];

pub(super) const COMPARATORS: [(&str, Comparator); 6] = [
    ("eq", Comparator::Eq),
    ("ne", Comparator::Ne),
    ("lt", Comparator::Lt),
    ("le", Comparator::Le),
    ("gt", Comparator::Gt),
    ("ge", Comparator::Ge),
];

pub(super) const RETURNS: [(&str, ReturnValues); 4] = [
    ("all-old", ReturnValues::AllOld),
    ("all-new", ReturnValues::AllNew),
    ("updated-old", ReturnValues::UpdatedOld),
    ("updated-new", ReturnValues::UpdatedNew),
];

/// Characters that servers join keys with, or that mean something in patterns.
#[rustfmt::skip]
pub(super) const SEPARATORS: [(&str, &str); 13] = [
    ("hash", "#"), ("bar", "|"), ("colon", ":"), ("slash", "/"), ("dot", "."), ("underscore", "_"), ("percent", "%"),
    ("nul", "\0"), ("backslash", "\\"), ("space", " "), ("comma", ","), ("star", "*"), ("nothing", ""),
];

/// A value of each type. They look alike, so that a server that ignores types confuses them, and all sizes are 2.
pub(super) fn sample(kind: Type) -> AttributeValue {
    match kind {
        Type::S | Type::N | Type::B => scalar(kind, "12"),
        Type::Bool => Bool(true),
        Type::Null => Null(true),
        Type::L => list(&[string("12"), string("3")]),
        Type::M => map(&[("12", string("12")), ("x", number("3"))]),
        Type::Ss | Type::Ns | Type::Bs => set_of(kind, &["12", "3"]),
    }
}

/// What an attribute can hold: a value of each type, or none.
pub(super) fn stored() -> Vec<(&'static str, Option<AttributeValue>)> {
    let present = Type::ALL.map(|kind| (kind.name(), Some(sample(kind))));
    present.into_iter().chain([("absent", None)]).collect()
}

/// Values that many languages take for false, or leave out when they serialise.
pub(super) fn empty_values() -> [(&'static str, AttributeValue); 6] {
    [
        ("empty-S", string("")),
        ("zero", number("0")),
        ("empty-B", binary(&[])),
        ("false", Bool(false)),
        ("empty-L", list(&[])),
        ("empty-M", map(&[])),
    ]
}

/// Two values that can be keys, the lower first. Another representation would order them differently, or make them equal.
pub(super) fn ordered_pairs() -> Vec<(&'static str, [AttributeValue; 2])> {
    vec![
        ("S-prefix", ["a", "ab"].map(string)),
        ("S-case", ["A", "a"].map(string)),
        ("S-collation", ["B", "a"].map(string)),
        ("S-digits", ["10", "9"].map(string)),
        ("S-padding", ["a", "a "].map(string)),
        ("S-nul", ["a\0a", "a\0b"].map(string)),
        ("S-utf16", ["\u{ff5e}", "\u{1f600}"].map(string)),
        ("S-normalisation", ["e\u{301}", "é"].map(string)),
        ("N-digits", ["9", "10"].map(number)),
        ("N-negative", ["-10", "-9"].map(number)),
        ("N-negative-fraction", ["-1.25", "-1.2"].map(number)),
        ("N-sign", ["-1", "0"].map(number)),
        ("N-fraction", ["0.25", "0.3"].map(number)),
        ("N-double", ["9007199254740992", "9007199254740993"].map(number)),
        ("N-precision", ["1", "1.0000000000000000000000000000000000001"].map(number)),
        ("N-range", ["1E-130", "9.9E125"].map(number)),
        ("B-sign", [binary(&[0x7f]), binary(&[0x80])]),
        ("B-base64", [binary(&[0x61]), binary(&[0xd0])]),
        ("B-utf8", [binary(&[0xfe]), binary(&[0xff])]),
        ("B-padding", [binary(&[0]), binary(&[0, 0])]),
    ]
}

/// Two spellings of one number, the plain one first.
pub(super) const SPELLINGS: [(&str, [&str; 2]); 4] = [
    ("trailing-zero", ["1", "1.0"]),
    ("leading-zero", ["1", "01"]),
    ("exponent", ["100", "1E2"]),
    ("negative-zero", ["0", "-0"]),
];

/// An item with nested values, for paths.
pub(super) fn document() -> Item {
    let inner = map(&[("x", number("1")), ("y", string("two"))]);
    item(&[
        ("a", number("1")),
        ("b", number("20")),
        ("s", set_of(Type::Ss, &["x", "y"])),
        ("l", list(&[number("1"), inner.clone(), list(&[number("1"), number("4")]), number("5")])),
        ("m", map(&[("x", number("1")), ("m", inner), ("l", list(&[number("1"), number("6")]))])),
    ])
}

/// Paths into the [`document`]: to the number 1, to nothing, and through a parent that is missing or of another type.
pub(super) const PATHS: [&str; 14] = [
    "m.x", "m.m.x", "m.l.0", "l.0", "l.1.x", "l.2.0", "m.q", "l.9", "q.x", "l.9.x", "a.x", "m.0", "l.x",
    "s.0",
];
