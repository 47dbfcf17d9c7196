//! The parts of a page agree with each other, and with the history.

use std::collections::BTreeSet;
use std::fs;

use growler_checker::convergence::availability::Availability;
use growler_checker::finding::{Note, NoteKind};
use growler_checker::history::{Event, History, HistoryBuilder};
use growler_checker::promise::checks_for;
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Budget, Check};
use growler_results::files::suite::SuiteFile;
use growler_results::views::runs_index::Listing;
use growler_results::views::summary;
use growler_results::{Results, RunFolder};
use serde_json::{Value, json};

use super::{built, eventual, section, support};
use crate::support::verdicts::{checked, results_of};

pub(super) fn each_between<'a>(text: &'a str, start: &'a str, end: &'a str) -> impl Iterator<Item = &'a str> {
    text.split(start).skip(1).map(move |rest| rest.split_once(end).map_or(rest, |(inner, _)| inner))
}

#[track_caller]
pub(super) fn between<'a>(text: &'a str, start: &'a str, end: &'a str) -> &'a str {
    let Some(found) = each_between(text, start, end).next() else { panic!("no {start}") };
    found
}

pub(super) fn seconds(ms: u64) -> String {
    format!("{}.{:03} s", ms / 1000, ms % 1000)
}

/// A run with these events and faults, and with what the real checks found in them.
fn checked_run(out: &tempfile::TempDir, events: &[Event], terms: [&str; 2], faults: &Value) -> RunFolder {
    let history = History::new(events).unwrap();
    let reports = checks_for(terms[0], terms[1]).unwrap().into_iter().map(|check| {
        let mut report = check.check(&history, &Budget::default(), &Interim::default());
        report.explain(&history);
        (check.name().to_owned(), report)
    });
    let run = RunFolder::create(out.path(), "checked", jiff::Timestamp::UNIX_EPOCH).unwrap();
    support::write_history(&run, events);
    run.write_json(&run.results_json(), &results_of(&checked(reports))).unwrap();
    run.write_json(&run.plan_json(), &json!({ "faults": faults })).unwrap();
    run
}

/// The page of a history in which event `n` happens at `n + 1` ms.
pub(super) fn checked_page(events: Vec<Event>, model: &str, promise: &str, faults: &Value) -> String {
    let events = Vec::from_iter(
        events.into_iter().zip(1..).map(|(event, ms)| Event { time: ms * 1_000_000, ..event }),
    );
    built(&checked_run(&tempfile::tempdir().unwrap(), &events, [model, promise], faults))
}

fn partition(node: &str, from_ms: u64, to_ms: u64) -> Value {
    json!({"fault": "partition", "targets": [node], "outcome": "installed", "actual": [from_ms * 1_000_000, to_ms * 1_000_000]})
}

#[test]
fn the_write_that_the_text_names_is_in_the_picture_in_the_table_and_on_the_timeline() {
    let mut history = HistoryBuilder::new().on("s");
    for element in 1..=30 {
        history = history.invoke(0, "add", element).ok(0, element);
    }
    for (node, elements) in [("n1", Vec::from_iter(1..=30)), ("n2", Vec::from_iter(1..=30)), ("n3", vec![1])]
    {
        history = history
            .invoke(9, "replica-read", ())
            .edit(|event| event.node = Some(node.into()))
            .ok(9, json!(elements));
    }
    let page = checked_page(history.events(), "set", "eventual", &json!([]));
    let finding = between(&page, "<b>diverged</b> on s", "</article>");

    // The first write that n3 lacks is the event 2, and the finding is dated by it.
    assert!(finding.contains("class=\"when\">0.003 s to"), "{finding}");
    assert!(between(finding, "data-proof=\"", "\"").split(' ').any(|index| index == "2"));
    assert!(between(finding, "(index 2)</title>", "</g>").contains(">add 2</text>"));
    let row = between(between(finding, "class=\"missing-writes", "</table>"), "added 2 to s", "</tr>");
    assert!(row.contains("counterexample") && row.contains("class=\"lacks\">n3<"), "{row}");
    assert_eq!(between(finding, "<summary>and 20 more", "</details>").matches("class=\"lacks\"").count(), 20);
}

#[test]
fn sides_are_only_said_to_be_checked_against_a_minimum_that_was_set() {
    let out = tempfile::tempdir().unwrap();
    let run = eventual::run(out.path(), false);
    let mut results: Results = run.read_json(&run.results_json()).unwrap().unwrap();
    for floor in [None, Some(0.5)] {
        let stats = &mut results.checks.get_mut(Availability::default().name()).unwrap().stats;
        stats.insert("judged_sides".to_owned(), json!(1));
        stats.extend(floor.map(|floor| ("floor".to_owned(), json!(floor))));
        run.write_json(&run.results_json(), &results).unwrap();
        assert_eq!(built(&run).contains("1 side was checked against a minimum"), floor.is_some());
    }
}

#[test]
fn the_band_names_only_the_faults_that_are_active_there() {
    let faults = json!([partition("n1", 1, 4), partition("n2", 3, 7)]);
    let history = HistoryBuilder::new().on("k").write(0, 1).write(0, 2).write(0, 3).write(0, 4);
    let page = checked_page(history.events(), "register", "linearizable", &faults);
    let bands =
        each_between(between(&page, "<div class=\"bands\"", "</div>"), "<span class=\"hue", "</span>");
    let bands = bands.map(|band| [between(band, "data-from=\"", "\""), between(band, "title=\"", "\"")]);
    let (first, second) = ("partition n1: 0.001 s to 0.004 s", "partition n2: 0.003 s to 0.007 s");
    assert_eq!(
        Vec::from_iter(bands),
        [["1000", first], ["3000", &format!("{first} and {second}")], ["4000", second]]
    );
}

/// A write that two later reads miss. The first of them began earlier, and ends later.
fn rolled_back() -> HistoryBuilder {
    HistoryBuilder::new().on("k").write(0, 1).write(0, 2).invoke(1, "read", ()).read(2, 1).ok(1, 1)
}

#[test]
fn the_heading_the_picture_and_the_timeline_of_a_lost_write_use_the_same_reads() {
    let page = checked_page(rolled_back().events(), "register", "linearizable", &json!([]));
    let finding = between(&page, "<b>lost-write</b> on k", "</article>");
    assert!(finding.contains("class=\"when\">0.003 s to 0.008 s"), "{finding}");
    assert_eq!(between(finding, "data-wrong=\"", "\""), "4 5");
    assert_eq!(between(finding, "data-proof=\"", "\""), "0 2 4 5");

    let marked = each_between(finding, "<g class=\"bar ok picture-marked", "</g>");
    assert_eq!(Vec::from_iter(marked.map(|bar| between(bar, "(index ", ")"))), ["4", "5"]);
    let called_out =
        each_between(finding, "upright-marked\" style", "</p>").filter(|bar| bar.contains("<strong>"));
    assert_eq!(BTreeSet::from_iter(called_out.map(|bar| between(bar, "#op-", "\""))), ["4"].into());
}

#[test]
fn a_condition_of_absence_requires_no_item() {
    let history =
        HistoryBuilder::new().on("k").write(0, 4).invoke(1, "cas", json!([null, 10])).ok_observed(1, 4);
    let page = checked_page(history.events(), "cas-register", "linearizable", &json!([]));
    assert!(page.contains("required no item, but replaced 4") && !page.contains("required nothing"));
}

/// The page and the summary of a run with two partitions. In each, a read is stale and, if `loses`, a write is lost.
fn two_partitions(loses: bool) -> (String, String) {
    let mut events: Vec<Event> = Vec::new();
    let mut add = |ms: u64, history: HistoryBuilder| {
        events.extend(
            history.events().into_iter().zip(ms..).map(|(event, ms)| Event { time: ms * 1_000_000, ..event }),
        );
    };
    for (ms, stale, lost) in [(1_100, "k10", "a"), (5_100, "k2", "b")] {
        add(ms, HistoryBuilder::new().on(stale).write(0, 1).read(0, ()).read(0, 1));
        add(ms + 100, HistoryBuilder::new().on(lost).write(0, 1));
    }
    let last = if loses { Value::Null } else { json!(1) };
    for (ms, key) in [(20_000, "a"), (20_100, "b")] {
        add(ms, HistoryBuilder::new().on(key).read(0, last.clone()).read(0, last.clone()));
    }
    events.iter_mut().zip(0..).for_each(|(event, index)| event.index = index);

    let out = tempfile::tempdir().unwrap();
    let faults = json!([partition("n1", 1_000, 2_000), partition("n2", 5_000, 6_000)]);
    let run = checked_run(&out, &events, ["register", "linearizable"], &faults);
    summary::write(&run, None).unwrap();
    (built(&run), fs::read_to_string(run.summary_md()).unwrap())
}

#[test]
fn each_fault_has_its_incident_although_the_losses_show_only_at_the_end() {
    let (page, summary) = two_partitions(true);
    for heading in
        ["Incident 1: partition n1 <span class=\"count\">1.100 s to 20.001 s", "Incident 2: partition n2 <"]
    {
        assert!(page.contains(heading), "{heading}");
    }
    assert!(
        page.contains("lost-write a</span> <small>20.001 s</small>"),
        "entries have the times of their heading"
    );
    assert!(summary.contains("fall into 2 incidents"), "{summary}");
}

#[test]
fn the_summary_counts_no_incidents_that_the_page_lacks_and_keys_are_in_natural_order() {
    let (page, summary) = two_partitions(false);
    assert!(!page.contains("<h3>Incident") && !summary.contains("incident"), "{summary}");
    assert_eq!(Vec::from_iter(each_between(&page, "<span class=\"entry\">", "<")), ["k2", "k10"]);
}

#[test]
fn a_pass_shows_what_was_not_tested_without_a_click() {
    let out = tempfile::tempdir().unwrap();
    let run = support::run(out.path(), 3_000, false);
    let mut results: Results = run.read_json(&run.results_json()).unwrap().unwrap();
    results.notes.push(Note { kind: NoteKind::NotTested, text: "streams".to_owned() });
    run.write_json(&run.results_json(), &results).unwrap();
    let page = built(&run);
    assert!(between(&page, "class=\"note untested\"", "</ul>").contains("not tested: streams."));
    assert_eq!(page.matches("not tested: streams").count(), 1);

    // Faults make some of this run's requests fail.
    let availability = between(section(&page, "figures"), "without service", "</ul>");
    assert!(
        availability.contains("100 % outside faults") && !availability.contains("<b>100 %"),
        "{availability}"
    );
}

#[test]
fn a_page_links_to_the_page_that_lists_it() {
    let out = tempfile::tempdir().unwrap();
    let link = |run: &RunFolder| {
        each_between(&built(run), "<a class=\"parent\" href=\"", "<").next().map(str::to_owned)
    };

    let run = support::run(&out.path().join("plain"), 12, false);
    assert_eq!(link(&run), None);
    Listing::read(&out.path().join("plain")).unwrap().write_page().unwrap();
    assert_eq!(link(&run).unwrap(), "../../index.html\">↑ All runs");

    let companion = run.of_companion("bank").unwrap();
    fs::create_dir_all(companion.path()).unwrap();
    for file in ["test.json", "history.jsonl"] {
        fs::copy(run.path().join(file), companion.path().join(file)).unwrap();
    }
    assert_eq!(link(&companion).unwrap(), "../../index.html\">↑ Whole run");

    let row = support::run(&out.path().join("audit/runs"), 12, false);
    let suite = SuiteFile { command: vec!["-v".to_owned(), "audit".to_owned()], ..SuiteFile::default() };
    fs::write(out.path().join("audit/suite.json"), suite.to_json().unwrap()).unwrap();
    assert_eq!(link(&row).unwrap(), "../../../index.html\">↑ Audit");
}
