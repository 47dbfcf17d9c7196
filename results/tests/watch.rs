//! The page of a watch, from made-up events.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::path::Path;
use std::time::Duration;

use growler_results::verdict::Verdict;
use growler_results::views::watch::{Checked, Timeline};
use jiff::Timestamp;

fn at(second: u64) -> Timestamp {
    "2026-11-21T00:00:00Z".parse::<Timestamp>().unwrap() + Duration::from_secs(second)
}

/// The page at this second, in a directory in which only window 4 has a report.
fn page(timeline: &Timeline, second: u64) -> String {
    let directory = tempfile::tempdir().unwrap();
    std::fs::create_dir(directory.path().join("w4")).unwrap();
    std::fs::write(directory.path().join("w4/index.html"), "").unwrap();
    timeline.write(&directory.path().join("watch.html"), at(second)).unwrap();
    std::fs::read_to_string(directory.path().join("watch.html")).unwrap().replace('\u{202f}', "")
}

/// Adds a window of a minute, in which `during` happens.
fn window(timeline: &mut Timeline, number: u64, verdict: Verdict, during: impl FnOnce(&mut Timeline, u64)) {
    let began = (number - 1) * 60;
    timeline.begin_window(number, Path::new(&format!("w{number}")), at(began));
    timeline.count_request(at(began), verdict != Verdict::Environment);
    during(timeline, began);
    timeline.end_window(number, at(began + 60));
    timeline.add_checked(number, Checked::without_results(verdict, "a reason"), verdict, at(began + 61));
}

#[test]
fn the_page_tells_what_happened_and_links_only_to_reports_that_exist() {
    let mut timeline = Timeline::new("http://db", "register", at(0));
    window(&mut timeline, 1, Verdict::Pass, |_, _| ());
    window(&mut timeline, 2, Verdict::Pass, |timeline, _| timeline.add_mark("<b>v2", at(70), None));
    window(&mut timeline, 3, Verdict::Environment, |timeline, _| {
        timeline.end_mark("<b>v2", at(125));
        timeline.begin_outage("outage", "no request succeeded", at(130));
        timeline.end_outage("outage", at(142));
    });
    window(&mut timeline, 4, Verdict::Violation, |_, _| ());
    assert_eq!([1, 2, 3, 4].map(|number| timeline.has_mark_or_outage(number)), [false, true, true, false]);

    let running = page(&timeline, 240);
    for text in [
        "1 outage lasted 12.0 s.",
        "2026-11-21 00:01:10<small>to 00:02:05, 55.0 s",
        "2026-11-21 00:02:10<small>to 00:02:22, 12.0 s",
        "2 pass, 1 violation, 1 environment",
        "75.00 % of 4",
        "index.html\">window 4",
        "http-equiv=\"refresh\"",
    ] {
        assert!(running.contains(text), "{text}: {running}");
    }
    assert!(!running.contains("<b>v2") && !running.contains("href=\"w1"), "{running}");

    timeline.finish(Verdict::Violation);
    assert!(!page(&timeline, 240).contains("http-equiv"));
}

#[test]
fn a_violation_that_only_the_monitor_saw_is_on_the_page() {
    let mut timeline = Timeline::new("http://db", "register", at(0));
    timeline.begin_window(1, Path::new("w1"), at(0));
    let mut checked = Checked::without_results(Verdict::Unknown, "the disk is full");
    checked.count_live_violation();
    timeline.add_checked(1, checked, Verdict::Violation, at(60));
    assert!(page(&timeline, 60).contains("a violation, which the check could not repeat: the disk is full"));
}

#[test]
fn the_page_of_a_month_is_small_and_keeps_its_totals_and_a_lone_violation() {
    const WINDOWS: u64 = 30 * 24 * 60;

    let mut timeline = Timeline::new("http://db", "register", at(0));
    for number in 1..=WINDOWS {
        let verdict = match number {
            20_001 => Verdict::Violation,
            _ if number % 10 == 0 => Verdict::Environment,
            _ => Verdict::Pass,
        };
        window(&mut timeline, number, verdict, |timeline, began| {
            if verdict == Verdict::Environment {
                timeline.add_mark("deployment", at(began), Some(at(began)));
                timeline.begin_outage("outage", "no request succeeded", at(began));
                timeline.end_outage("outage", at(began + 10));
            }
        });
    }

    let page = page(&timeline, WINDOWS * 60);
    assert!(page.len() < 250_000, "{}", page.len());
    for text in [
        "38879 pass, 1 violation, 4320 environment",
        "4320 outages lasted 12 h 0 min",
        "90.00 % of 43200",
        "not shown: 4220 outages, 4220 marks",
        "<tr id=\"window-20001\" class=\"violation\">",
    ] {
        assert!(page.contains(text), "{text}");
    }
}

#[test]
fn a_window_that_could_not_begin_is_shown_with_its_reason() {
    let mut timeline = Timeline::new("http://db", "register", at(0));
    window(&mut timeline, 1, Verdict::Pass, |_, _| ());
    timeline.end_window(2, at(60));
    let full = Checked::without_results(Verdict::Environment, "the disk is full");
    timeline.add_checked(2, full, Verdict::Environment, at(61));
    let page = page(&timeline, 62);
    assert!(page.contains("at 2026-11-21 00:01:00 UTC, was: the disk is full."), "{page}");
}
