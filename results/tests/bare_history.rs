//! The faults on the page of a history that has no run directory.

use std::fmt::Write as _;
use std::fs;

use growler_checker::history::History;
use growler_results::files::formats;
use growler_results::judge::Checked;
use growler_results::views::report;

use crate::support::verdicts::results_of;

const NO_TIMES: &str = "events have no times";

/// The page of a history timed since 1970. Each word is a function, with its second after `@`, if it has one.
fn page(script: &str) -> String {
    let mut edn = String::new();
    for word in script.split(' ') {
        let (f, time) = match word.split_once('@') {
            Some((f, second)) => (f, format!(":time 170000000{second}000000000")),
            None => (word, String::new()),
        };
        let roles: &[&str] =
            if f == "read" { &["0 :type :invoke", "0 :type :ok"] } else { &[":nemesis :type :info"] };
        for role in roles {
            writeln!(edn, "{{:process {role} :f :{f} :value nil {time}}}").unwrap();
        }
    }

    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("history.edn");
    fs::write(&file, edn).unwrap();
    let events = formats::read(&file, None).unwrap().1.events;

    let results = results_of(&Checked::default());
    let page = file.with_extension("html");
    report::page_of(&file, &History::new(&events).unwrap(), &results, &page).unwrap();
    fs::read_to_string(page).unwrap()
}

#[test]
fn a_fault_may_begin_with_the_first_event() {
    let page = page("read@0 start-netem@0 stop-netem@3 read@5");
    assert!(page.contains("netem") && !page.contains(NO_TIMES));
}

#[test]
fn an_untimed_fault_gets_no_invented_time() {
    for script in ["read@0 start-netem read@2 stop-netem read@5", "start-netem read@0 stop-netem@3 read@5"] {
        let page = page(script);
        assert!(!page.contains("netem") && page.contains(NO_TIMES), "{script}");
        assert!(page.contains("times count from the first event") && !page.contains("plan.json"), "{script}");
    }
}
