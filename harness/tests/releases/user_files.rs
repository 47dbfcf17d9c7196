//! A sample of the releases' cluster files, plans and suites. `tools/release/user_files.py` runs them all.

use std::process::Command;

use crate::support::fixture::{path, releases_with};
use crate::support::skip::skip;
use crate::support::{stderr, stdout};

const RUNNER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tools/release/user_files.py");

fn assert_passes(case: &str) {
    let probe = "PATH=$PATH:/usr/sbin:/sbin unshare -Urnpf --mount-proc ip link set lo up";
    let namespaces = Command::new("sh").args(["-c", probe]).output().unwrap();
    if !namespaces.status.success() {
        return skip("namespaces", stderr(&namespaces).trim());
    }

    let output =
        Command::new("python3").args([RUNNER, env!("CARGO_BIN_EXE_growler"), case]).output().unwrap();

    assert!(stdout(&output).starts_with("passed "), "{}{}", stdout(&output), stderr(&output));
}

#[test]
fn no_file_is_edited_added_or_removed() {
    let compare = "find files -type f | LC_ALL=C sort | xargs sha256sum | diff files.sha256 -";

    for release in releases_with("files") {
        let output =
            Command::new("sh").args(["-c", compare]).current_dir(path(&release, "")).output().unwrap();

        let difference = stdout(&output) + &stderr(&output);
        assert!(
            output.status.success(),
            "users have the files of {release}, so change growler:\n{difference}"
        );
    }
}

#[test]
#[ignore = "long"]
fn exists_keeps_older_data() {
    assert_passes("7381558/exists");
}

#[test]
#[ignore = "long"]
fn status_may_print_on_stderr() {
    assert_passes("7994766/status-on-stderr");
}

#[test]
#[ignore = "long"]
fn a_suite_varies_a_cluster_file() {
    assert_passes("7994766/suite-with-variables");
}

#[test]
#[ignore = "long"]
fn custom_faults_are_healed() {
    assert_passes("7381558/verified-heals");
}

#[test]
#[ignore = "long"]
fn a_lasting_proof_is_healed_by_still_active() {
    assert_passes("cc3feee/still-active");
}
