//! The logical tables of the cases. A few cover all kinds of keys, projections and streams, since each costs time and money.

use growler_checker::api::Type::{B, N, S};
use growler_checker::api::{Attribute, Index, KeySchema, Projection, Schema, Type, ViewType};

/// Without indexes or a stream.
pub(super) const PLAIN: &str = "plain";
pub(super) const STRINGS: &str = "strings";
pub(super) const NUMBERS: &str = "numbers";
pub(super) const BINARIES: &str = "binaries";
/// Without a sort key.
pub(super) const HASH: &str = "hash";
/// For index keys of several attributes, which many servers reject.
pub(super) const COMPOSITE: &str = "composite";

pub(super) fn schemas() -> Vec<Schema> {
    let included = Projection::Include(vec!["a".into(), "c".into()]);
    let of_strings = vec![
        index("global", key(("g1", S), Some(("g2", N))), Projection::All),
        index("inverted", key(("sk", S), Some(("pk", S))), Projection::KeysOnly),
        index("local", key(("pk", S), Some(("l1", S))), included.clone()),
    ];
    let of_numbers = vec![
        index("global", key(("g1", N), None), Projection::KeysOnly),
        index("local", key(("pk", N), Some(("l1", N))), Projection::KeysOnly),
    ];
    let of_binaries = vec![
        index("global", key(("g1", B), Some(("g2", B))), included.clone()),
        index("local", key(("pk", B), Some(("l1", B))), Projection::All),
    ];
    let of_hash = vec![
        index("global", key(("g1", S), Some(("g2", S))), included),
        index("unsorted", key(("g1", S), None), Projection::All),
    ];

    vec![
        table(PLAIN, (S, Some(S)), Vec::new(), None),
        table(STRINGS, (S, Some(S)), of_strings, Some(ViewType::NewAndOldImages)),
        table(NUMBERS, (N, Some(N)), of_numbers, Some(ViewType::NewImage)),
        table(BINARIES, (B, Some(B)), of_binaries, Some(ViewType::OldImage)),
        table(HASH, (S, None), of_hash, Some(ViewType::KeysOnly)),
        table(COMPOSITE, (N, None), composite_indexes(), None),
    ]
}

/// The tables of `api-concurrent`: one with a sort key, and one without.
pub(super) fn shared() -> Vec<Schema> {
    vec![table(PLAIN, (S, Some(S)), Vec::new(), None), table(HASH, (N, None), Vec::new(), None)]
}

fn composite_indexes() -> Vec<Index> {
    let first = key(("h1", S), Some(("r1", S)));
    let pairs = KeySchema {
        partition_rest: vec![attribute(("h2", S))],
        sort_rest: vec![attribute(("r2", N))],
        ..first.clone()
    };
    let longest = KeySchema { sort_rest: [("r2", N), ("r3", B), ("r4", S)].map(attribute).into(), ..first };

    vec![index("pairs", pairs, Projection::All), index("longest", longest, Projection::KeysOnly)]
}

fn table(
    name: &str,
    (partition, sort): (Type, Option<Type>),
    indexes: Vec<Index>,
    stream: Option<ViewType>,
) -> Schema {
    Schema { name: name.into(), key: key(("pk", partition), sort.map(|kind| ("sk", kind))), indexes, stream }
}

fn index(name: &str, key: KeySchema, projection: Projection) -> Index {
    Index { name: name.into(), is_global: name != "local", key, projection }
}

fn key(partition: (&str, Type), sort: Option<(&str, Type)>) -> KeySchema {
    KeySchema::new(attribute(partition), sort.map(attribute))
}

fn attribute((name, kind): (&str, Type)) -> Attribute {
    Attribute { name: name.into(), kind }
}
