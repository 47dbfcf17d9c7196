//! What baselines and short runs rely on.

mod coverage;

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::api::Schema;
use serde_json::json;

use super::{ApiCase, cases, hazards, sampled};
use crate::builtin::api::tables;

#[test]
fn identities_are_unique_and_need_no_quotes_in_a_shell() {
    let mut seen = BTreeSet::new();
    for case in cases() {
        assert!(seen.insert(&case.id), "{}", case.id);
        assert!(
            case.id.chars().all(|one| one.is_ascii_alphanumeric() || "/-+.".contains(one)),
            "{}",
            case.id
        );
    }
}

#[test]
fn the_first_cases_sample_every_area() {
    let areas =
        |count| BTreeSet::from_iter(cases().iter().take(count).filter_map(|case| case.id.split('/').next()));
    let mut early = areas(300);
    assert!(early.insert(hazards::AREA), "hazards run last");
    assert_eq!(early, areas(usize::MAX));
}

#[test]
fn a_sample_begins_each_topic_with_a_plain_request_that_depends_on_the_seed() {
    let firsts: BTreeSet<_> = (0..5)
        .map(|seed| sampled(cases().iter().collect(), seed))
        .map(|order| order.into_iter().find(|case| case.id.starts_with("same-key/update/")).unwrap())
        .map(|case| case.id.as_str())
        .collect();
    assert!(firsts.len() > 1 && firsts.iter().all(|id| id.ends_with("/single/expression")), "{firsts:?}");
}

/// A checksum of what a case sends, and of the tables that it sends it to.
fn checksum(case: &ApiCase, schemas: &[Schema]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    for step in &case.steps {
        let used = schemas.iter().filter(|schema| step.tables().any(|table| *table == schema.name));
        hasher.update(json!([step, step.body(), Vec::from_iter(used)]).to_string().as_bytes());
    }
    hasher.finalize()
}

/// `pinned.txt` has the checksums of each identity and of its case. A retired case stays, so that its identity is not reused.
#[test]
fn recorded_cases_never_change() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/src/builtin/api/sweep/pinned.txt");
    let text = std::fs::read_to_string(file).unwrap();
    let pinned: BTreeMap<&str, &str> =
        text.split_whitespace().map(|pin| pin.split_once(':').unwrap()).collect();
    let schemas = tables::schemas();

    let mut added = Vec::new();
    for case in cases() {
        let [identity, content] =
            [crc32fast::hash(case.id.as_bytes()), checksum(case, &schemas)].map(|sum| format!("{sum:08x}"));
        match pinned.get(identity.as_str()) {
            Some(known) => assert_eq!(*known, content, "{} has changed: give it a new identity", case.id),
            None => added.push(format!("{identity}:{content}")),
        }
    }

    if std::env::var_os("PIN_CASES").is_some() {
        let lines: String = added.chunks(16).map(|pins| pins.join(" ") + "\n").collect();
        std::fs::write(file, text + &lines).unwrap();
    } else {
        assert!(added.is_empty(), "pin the {} new cases with PIN_CASES=1", added.len());
    }
}
