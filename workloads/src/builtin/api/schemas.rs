//! Draws the tables of a run. A few cover all kinds of keys, projections and streams, since each costs time and money.

use growler_checker::internal::api::{Attribute, Index, KeySchema, Projection, Schema, Type, ViewType};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;

/// The types of partition and sort keys. The first four have each kind of sort key.
const KEYS: [(Type, Option<Type>); 12] = {
    use Type::{B, N, S};
    [
        (S, Some(S)),
        (N, None),
        (B, Some(N)),
        (S, Some(B)),
        (S, Some(N)),
        (S, None),
        (S, Some(S)),
        (N, Some(N)),
        (B, None),
        (S, Some(S)),
        (N, Some(S)),
        (B, Some(B)),
    ]
};

const STREAMS: [ViewType; 4] =
    [ViewType::NewAndOldImages, ViewType::KeysOnly, ViewType::NewImage, ViewType::OldImage];

fn attribute(name: &str, kind: Type) -> Attribute {
    Attribute { name: name.into(), kind }
}

/// A table without indexes or a stream.
pub(super) fn plain(prefix: &str, number: usize) -> Schema {
    let (partition, sort) = KEYS[number % KEYS.len()];
    let key = KeySchema::new(attribute("pk", partition), sort.map(|kind| attribute("sk", kind)));
    Schema { name: format!("{prefix}-{number}").into(), key, indexes: Vec::new(), stream: None }
}

pub(super) fn draw(prefix: &str, count: usize, rng: &mut ChaCha8Rng) -> Vec<Schema> {
    let (mut projections, streams) = (rng.random_range(0..3_usize), rng.random_range(0..STREAMS.len()));
    let table = |number: usize| {
        let mut schema = Schema {
            stream: (number % 5 != 4).then(|| STREAMS[(streams + number) % STREAMS.len()]),
            ..plain(prefix, number)
        };
        let mut any =
            |name| attribute(name, *[Type::S, Type::S, Type::N, Type::B].choose(rng).unwrap_or(&Type::S));
        let (g1, g2, l1) = (any("g1"), any("g2"), any("l1"));
        let KeySchema { partition, sort, .. } = schema.key.clone();
        let mut indexes = Vec::new();
        if sort.is_none() || rng.random_bool(0.6) {
            indexes.push(("global", KeySchema::new(g1, rng.random_bool(0.6).then_some(g2))));
        }
        if let Some(sort) = sort {
            if rng.random_bool(0.2) {
                indexes.push(("inverted", KeySchema::new(sort, Some(partition.clone()))));
            }
            if number == 0 || rng.random_bool(0.5) {
                indexes.push(("local", KeySchema::new(partition, Some(l1))));
            }
        }
        for (name, key) in indexes {
            projections += 1;
            let projection = match projections % 3 {
                0 => Projection::All,
                1 => Projection::KeysOnly,
                _ => Projection::Include(vec!["a".into(), "c".into()]),
            };
            schema.indexes.push(Index { name: name.into(), is_global: name != "local", key, projection });
        }
        schema
    };
    (0..count).map(table).collect()
}
