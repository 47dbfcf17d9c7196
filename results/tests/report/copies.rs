//! The sections on regions and restores, from what the real checks find.

use std::time::Duration;

use growler_checker::dynamodb::restore::{Contents, Request, Source};
use growler_checker::history::{Event, History, HistoryBuilder};
use growler_checker::verdict::Budget;
use growler_checker::verdict::interim::Interim;
use growler_checker::{checks_for, default_promise};
use growler_results::views::report;
use serde_json::json;

use super::section;

use crate::support::verdicts::{checked, results_of};

fn page(model: &str, events: &[Event]) -> String {
    let history = History::new(events).unwrap();
    let check = checks_for(model, default_promise(model)).unwrap().remove(0);
    let mut report = check.check(&history, &Budget::default(), &Interim::default());
    report.explain(&history);
    let results = results_of(&checked([(check.name().to_owned(), report)]));
    let out = tempfile::tempdir().unwrap();
    let file = out.path().join("page.html");
    report::page_of("history.jsonl".as_ref(), &history, &results, &file).unwrap();
    std::fs::read_to_string(file).unwrap()
}

#[test]
fn a_global_table_shows_findings_lag_and_conflicts_as_text() {
    let mut history = HistoryBuilder::new();
    for (key, region, f, value) in [
        ("<i>k", "east", "write", 1),
        ("<i>k", "<i>west", "write", 2),
        ("<i>k", "<i>west", "read", 1),
        ("diverged", "east", "write", 1),
        ("diverged", "east", "write", 2),
        ("diverged", "east", "final-read", 2),
        ("diverged", "<i>west", "final-read", 1),
    ] {
        let invoked = history.on(key).invoke(0, f, (f == "write").then_some(value));
        history = invoked.edit(|event| event.via = Some(region.into())).ok(0, value);
    }
    let page = page("global-table", &history.events());
    assert!(page.contains("On key diverged, process 0 wrote 2"));
    assert!(section(&page, "lag").contains("<td>east</td><td>&lt;i&gt;west</td><td>1</td><td>0 s</td>"));
    assert!(section(&page, "lag").contains("<td>4.00 ms</td>"));
    for chart in
        ["east\n→ &lt;i&gt;west", "class=\"line shown-by\" d=\"M", "class=\"line missed-until\" d=\"M"]
    {
        assert!(section(&page, "lag").contains(chart), "{chart}");
    }
    let conflicts = section(&page, "conflicts");
    assert!(
        conflicts.contains("<a href=\"#op-0\">put 1 in east at 0.000 s</a></td><td>earlier"),
        "{conflicts}"
    );
    assert!(section(&page, "conflicts-skewed").contains("0 by a concurrent write, and 0 by one"));
    assert!(!page.contains("<i>k") && !page.contains("<i>west"));
}

#[test]
fn restores_are_listed_with_their_results() {
    let mut history = HistoryBuilder::new().on("k").write(0, 1).write(0, 2).write(0, 3).without_key();
    for (ms, value) in [(3, json!(2)), (3, json!("<i>v")), (9, json!(3))] {
        let request = Request::new(Source::Time(ms * 1_000_000), Duration::ZERO, false);
        let contents = Contents::new(vec![json!(["k", value])], None);
        history = history.invoke(0, "restore", request.to_value()).ok(0, contents.to_value());
    }
    let page = page("restore", &history.events());
    let rows: Vec<_> = section(&page, "restores").lines().filter(|line| line.contains("#op-")).collect();
    assert_eq!(rows.len(), 3);
    for (row, result) in rows.iter().zip(["correct", "violations: 1", "inconclusive"]) {
        assert!(row.ends_with(&format!("<td>{result}</td></tr>")), "{row}");
    }
    assert!(page.contains("restored the table as of 0.003 s: 1 items"));
    assert!(page.contains("&lt;i&gt;v") && !page.contains("<i>v"));
}
