//! Serializes a set of the workload `api`'s test case ids as patterns that expand as in a shell: `condition/{eq,ne}/{N,S}`.
//!
//! The patterns name exactly their cases, so they mean the same to a release that has more or fewer cases.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// The most bytes that the patterns of a file may expand to. It is about fifty times the size of all fixed cases' ids.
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
    for pattern in Vec::<String>::deserialize(deserializer)? {
        let expanded = expand_case_pattern(&pattern);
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
    if expanded_bytes(pattern)? > BYTES_MAX {
        return Err("names too many cases");
    }
    let mut ids = vec![String::new()];
    for (position, part) in pattern.split('/').enumerate() {
        let (names, slash) = (alternatives(part.trim())?, if position == 0 { "" } else { "/" });
        ids = ids.iter().flat_map(|id| names.iter().map(move |name| format!("{id}{slash}{name}"))).collect();
    }
    Ok(ids)
}

/// Fails if all the patterns in a file together name too many cases. It expands none of them.
pub(crate) fn check_patterns(file: &Value) -> Result<(), String> {
    fn bytes(value: &Value) -> usize {
        match value {
            Value::String(text) if text.contains('{') => expanded_bytes(text).unwrap_or(0),
            Value::Array(items) => items.iter().map(bytes).fold(0, usize::saturating_add),
            Value::Object(members) => members.values().map(bytes).fold(0, usize::saturating_add),
            _ => 0,
        }
    }
    if bytes(file) > BYTES_MAX {
        return Err(format!("it names too many cases: they exceed the limit of {} MiB", BYTES_MAX >> 20));
    }
    Ok(())
}

/// The bytes that expanding a pattern writes, including the shorter ids on the way.
fn expanded_bytes(pattern: &str) -> Result<usize, &'static str> {
    let (mut count, mut bytes, mut written) = (1_usize, 0_usize, 0_usize);
    for part in pattern.split('/') {
        let names = alternatives(part.trim())?;
        let added = names.iter().map(|name| name.len()).sum::<usize>().saturating_mul(count);
        bytes = bytes.saturating_mul(names.len()).saturating_add(added);
        count = count.saturating_mul(names.len());
        written = written.saturating_add(bytes);
    }
    Ok(written)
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
