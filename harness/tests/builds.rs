//! `cargo test` reuses everything that `cargo run` has built.

use std::collections::BTreeSet;
use std::process::Command;

use crate::support::{stderr, stdout};

/// Each crate that these kinds of dependency bring in, with its features.
fn crates(kinds: &str) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args([
            "tree",
            "--locked",
            "--color",
            "never",
            "--prefix",
            "none",
            "--format",
            "{p} [{f}]",
            "--edges",
            kinds,
        ])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", stderr(&output));
    stdout(&output).lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn the_tests_enable_no_feature_that_the_binary_lacks() {
    let of_binary = crates("normal,build");
    let of_tests = crates("normal,build,dev");
    assert!(of_binary.len() > 100 && of_tests.len() > of_binary.len());

    if let Some(rebuilt) = of_binary.difference(&of_tests).next() {
        let (package, _) = rebuilt.split_once('[').unwrap();
        let needed = Vec::from_iter(of_tests.iter().filter(|line| line.starts_with(package)));
        panic!(
            "the binary has {rebuilt}, and the tests have {needed:?}: add the features to tools/support/shared-features"
        );
    }
}
