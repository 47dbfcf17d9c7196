//! What baselines and short runs rely on.

use std::collections::BTreeSet;

use super::{cases, hazards};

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
