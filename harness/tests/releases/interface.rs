//! The commands, flags and listed names of each release.

use std::collections::BTreeSet;

use cargo_metadata::semver::Version;
use serde_json::Value;

use crate::support::fixture::{path, releases, releases_with, unpack};
use crate::support::{json, run, stderr};

fn strings(array: &Value) -> impl Iterator<Item = &str> {
    array.as_array().unwrap().iter().map(|value| value.as_str().unwrap())
}

/// Asks the parser rather than the help text, so that hidden aliases count. A flag that takes a value ends in `=`.
fn accepts(command: &str, flag: &str) -> bool {
    let arguments: Vec<_> =
        command.split_whitespace().chain([flag.trim_end_matches('='), "--help"]).collect();
    let output = run(&arguments);
    if flag.ends_with('=') {
        stderr(&output).contains("a value is required")
    } else {
        output.status.success()
    }
}

#[test]
#[ignore = "long"]
fn released_commands_and_flags_are_accepted() {
    // Releases share most of their flags, and each question starts a process.
    let mut asked = BTreeSet::new();
    for release in releases_with("interface.json") {
        let interface = json(&path(&release, "interface.json"));
        assert!(strings(&interface["commands"]["store node"]).any(|flag| flag == "--data="));
        for (command, flags) in interface["commands"].as_object().unwrap() {
            for flag in strings(flags) {
                if asked.insert(format!("{command} {flag}")) {
                    assert!(accepts(command, flag), "{release} had `growler {command} {flag}`");
                }
            }
        }
    }
}

/// Otherwise pip and cargo would skip the upgrade.
#[test]
fn the_version_is_higher_than_that_of_every_release() {
    let current = Version::parse(env!("CARGO_PKG_VERSION")).unwrap();
    for release in releases() {
        let test = json(&unpack(&release, "runs").path().join("register/test.json"));
        let released = Version::parse(test["versions"]["growler"].as_str().unwrap()).unwrap();
        assert!(current > released, "{release} is {released}: raise the version in Cargo.toml");
    }
}

#[test]
fn a_removed_or_changed_flag_would_be_noticed() {
    for (command, flag) in
        [("gone", "-h"), ("test", "--gone"), ("test", "--gone="), ("test", "--json="), ("test", "--seed")]
    {
        assert!(!accepts(command, flag), "{command} {flag}");
    }
}

#[test]
fn released_names_and_fields_are_listed() {
    let mut missing = Vec::new();
    for release in releases_with("interface.json") {
        for (list, released) in json(&path(&release, "interface.json"))["lists"].as_object().unwrap() {
            let rows: Vec<Value> = serde_json::from_slice(&run(&["list", list, "--json"]).stdout).unwrap();
            let names =
                strings(&released["names"]).filter(|name| rows.iter().all(|row| row["name"] != *name));
            let fields =
                strings(&released["fields"]).filter(|field| rows.iter().all(|row| row.get(field).is_none()));
            missing.extend(names.chain(fields).map(|name| format!("{release}, list {list}: {name}")));
        }
    }
    assert!(missing.is_empty(), "{missing:#?}");
}
