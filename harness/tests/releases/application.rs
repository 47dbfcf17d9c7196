//! The results of `growler app` from each release that has the command.

use crate::support::fixture::{releases_with, unpack};
use crate::support::{code, growler, stdout};

#[test]
fn a_stored_finding_is_reported_and_replays() {
    for release in releases_with("app.tar.zst") {
        let project = unpack(&release, "app");

        let reported = growler(&["report", "results"]).current_dir(&project).output().unwrap();
        assert_eq!(code(reported.status), 0, "{release}: {reported:?}");
        let page = std::fs::read_to_string(project.path().join("results/index.html")).unwrap();
        assert!(page.contains("attribute_not_exists(pk)"), "{release}");

        let mut replay = growler(&["replay", "results", "--allow-commands", "--repeat", "2"]);
        let replayed = replay.current_dir(&project).output().unwrap();
        assert_eq!(code(replayed.status), 1, "{release}: {replayed:?}");
        assert!(stdout(&replayed).contains("in 2 of 2 runs"), "{release}: {replayed:?}");
    }
}

#[test]
fn the_stored_results_of_a_junit_suite_are_reported_and_replay() {
    let project = unpack("cc3feee", "app");

    let reported = growler(&["report", "suite"]).current_dir(&project).output().unwrap();
    assert_eq!(code(reported.status), 0, "{reported:?}");
    let page = std::fs::read_to_string(project.path().join("suite/index.html")).unwrap();
    for test in ["users &gt; inserts", "orders &gt; inserts", "legacy &gt; never passes"] {
        assert!(page.contains(test), "the report lacks `{test}`");
    }

    let replayed = growler(&["replay", "suite", "--allow-commands"]).current_dir(&project).output().unwrap();
    assert_eq!(code(replayed.status), 1, "{replayed:?}");
}
