//! A skipped test is reported, and fails if the machine is known to have its prerequisite.

use std::process::Command;

/// Runs two tests that skip. Returns whether they passed, and the output that libtest did not capture.
fn run(missing: Option<&str>) -> (bool, String) {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--ignored", "skip_reports::helper_"]).env("HELPER_SKIPS", "1");
    command.env_remove("GROWLER_TEST_MISSING").envs(missing.map(|names| ("GROWLER_TEST_MISSING", names)));
    let output = command.output().unwrap();
    (output.status.success(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn each_skip_and_their_total_are_printed() {
    for missing in [None, Some("go\nfuse etcd")] {
        let (passed, said) = run(missing);
        assert!(passed, "{said}");
        assert!(said.contains("SKIPPED skip_reports::helper_without_go: needs go (a reason)\n"), "{said}");
        assert!(said.contains("SKIPPED in total: 2 "), "{said}");
    }
}

#[test]
fn a_skip_fails_unless_its_prerequisite_is_listed_as_missing() {
    for missing in ["", "fuse", "fuse golang"] {
        let (passed, said) = run(Some(missing));
        assert!(!passed && !said.contains("SKIPPED skip_reports::helper_without_go"), "{missing}: {said}");
    }
}

fn skip_if_asked(prerequisite: &str) {
    if std::env::var_os("HELPER_SKIPS").is_some() {
        crate::skip::skip(prerequisite, "a reason");
    }
}

#[test]
#[ignore = "not a test: run by the others"]
fn helper_without_go() {
    skip_if_asked("go");
}

#[test]
#[ignore = "not a test: run by the others"]
fn helper_without_fuse() {
    skip_if_asked("fuse");
}
