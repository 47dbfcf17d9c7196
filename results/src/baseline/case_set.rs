//! Serializes a set of the workload `api`'s test case ids as patterns that expand as in a shell: `condition/{eq,ne}/{N,S}`.
//!
//! The patterns name exactly their cases, so they mean the same to a release that has more or fewer cases.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The most bytes that the patterns of a set may expand to. It is about fifty times the size of all fixed cases' ids.
const BYTES_MAX: usize = 16 << 20;

pub(super) fn serialize<S: Serializer>(ids: &BTreeSet<String>, serializer: S) -> Result<S::Ok, S::Error> {
    let mut areas: BTreeMap<Option<&str>, Vec<&str>> = BTreeMap::new();
    for id in ids {
        areas.entry(id.split('/').next()).or_default().push(id);
    }

    // No pattern spans areas (the first segments of ids), so that a change in one area leaves the others' lines unchanged.
    let all: Vec<String> = areas.values().flat_map(|ids| patterns(ids)).collect();
    all.serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeSet<String>, D::Error> {
    let mut ids = BTreeSet::new();
    let mut room = BYTES_MAX;
    for pattern in Vec::<String>::deserialize(deserializer)? {
        let expanded = expand(&pattern, &mut room);
        ids.extend(expanded.map_err(|why| D::Error::custom(format!("the pattern {pattern:?} {why}")))?);
    }
    Ok(ids)
}

/// Compresses ids into patterns. It compresses the tails of each first segment recursively, and then merges the first segments
/// that have the same tail pattern.
///
/// For example, `eq/N`, `eq/S`, `ne/N`, `ne/S` and `lt/N` become `{eq,ne}/{N,S}` and `lt/N`.
fn patterns(ids: &[&str]) -> BTreeSet<String> {
    let mut tails_by_head: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    let mut heads_by_suffix: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for id in ids {
        match id.split_once('/') {
            Some((head, tail)) => tails_by_head.entry(head).or_default().push(tail),
            None => _ = heads_by_suffix.entry(String::new()).or_default().insert(id),
        }
    }

    for (head, tails) in tails_by_head {
        for pattern in patterns(&tails) {
            heads_by_suffix.entry(format!("/{pattern}")).or_default().insert(head);
        }
    }

    heads_by_suffix.into_iter().map(|(suffix, heads)| braced(&Vec::from_iter(heads)) + &suffix).collect_tree()
}

fn braced(names: &[&str]) -> String {
    match names {
        [name] => (*name).to_owned(),
        _ => format!("{{{}}}", names.join(",")),
    }
}

/// Expands a pattern into case ids: `a/{b,c}` gives `a/b` and `a/c`.
///
/// # Errors
/// A phrase that completes the sentence "the pattern …", such as "names too many cases".
pub fn expand_case_pattern(pattern: &str) -> Result<Vec<String>, &'static str> {
    let mut room = BYTES_MAX;
    expand(pattern, &mut room)
}

fn expand(pattern: &str, room: &mut usize) -> Result<Vec<String>, &'static str> {
    let mut ids = vec![String::new()];
    for part in pattern.split('/') {
        let names = alternatives(part.trim())?;
        let mut longer = Vec::new();
        for id in &ids {
            for name in &names {
                *room = room.checked_sub(id.len() + name.len()).ok_or("names too many cases")?;
                longer.push(if id.is_empty() { (*name).to_owned() } else { format!("{id}/{name}") });
            }
        }
        ids = longer;
    }
    Ok(ids)
}

fn alternatives(part: &str) -> Result<Vec<&str>, &'static str> {
    let list = part.strip_prefix('{').and_then(|rest| rest.strip_suffix('}'));
    let names: Vec<&str> = list.map_or_else(|| vec![part], |list| list.split(',').map(str::trim).collect());
    if names.iter().any(|name| name.is_empty() || name.contains(['{', '}', ','])) {
        return Err("needs a name or a list such as {a,b} between its slashes");
    }
    Ok(names)
}

/// Whether a value of `--case` is a pattern (it contains `*` or `{`), and not the id of one case.
#[must_use]
pub fn is_pattern(text: &str) -> bool {
    text.contains(['*', '{'])
}
