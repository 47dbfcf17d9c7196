//! The listing of past runs, and its index page.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use growler_results::Verdict;
use growler_results::views::runs_index::{Kind, Listing, PageError, Status};
use serde_json::{Value, json};
use tempfile::tempdir;

fn write(directory: &Path, file: &str, value: &Value) {
    fs::create_dir_all(directory).unwrap();
    fs::write(directory.join(file), value.to_string()).unwrap();
}

fn test_file(name: &str, second: u32) -> Value {
    json!({
        "schema": 1, "name": name, "seed": u64::MAX, "workload": "register", "system": {"description": "etcd"},
        "timings": {
            "started": format!("2026-11-21T03:04:{second:02}Z"),
            "phases": [{"name": "main", "start_ns": 0, "end_ns": 12_500_000_000_u64}],
        },
        "end": {},
    })
}

/// A finished run that lists one stale read and counts `anomalies` of them. Its history is unreadable.
fn run(directory: PathBuf, name: &str, second: u32, anomalies: u64) -> PathBuf {
    write(&directory, "test.json", &test_file(name, second));
    let valid = anomalies == 0;
    let listed =
        if valid { json!([]) } else { json!([{"type": "stale-read", "ops": [0], "explanation": ""}]) };
    let results = json!({
        "verdict": if valid { "pass" } else { "violation" }, "valid": valid,
        "checks": {"linearizable": {"valid": valid, "anomalies": listed, "stats": {"stale-read": anomalies}}},
        "stats": {"ops": 1200, "ok": 1200, "fail": 0, "info": 0},
    });
    write(&directory, "results.json", &results);
    let faults = json!([{"fault": "kill", "outcome": "installed"}, {"fault": "pause", "outcome": "skipped"}]);
    write(&directory, "plan.json", &json!({"faults": faults}));
    fs::create_dir(directory.join("history.jsonl")).unwrap();
    fs::write(directory.join("index.html"), "the report").unwrap();
    directory
}

fn names(listing: &Listing) -> Vec<&str> {
    listing.runs.iter().map(|entry| entry.name.as_str()).collect()
}

fn page(directory: &Path) -> String {
    Listing::read(directory).unwrap().write_page().unwrap();
    fs::read_to_string(directory.join("index.html")).unwrap().replace("&#x2f;", "/")
}

#[test]
fn runs_are_listed_once_and_newest_first() {
    let (out, elsewhere) = (tempdir().unwrap(), tempdir().unwrap());
    run(out.path().join("z/1"), "old", 1, 0);
    let new = run(out.path().join("a/deep/er"), "new", 3, 1500);
    symlink("a/deep/er", out.path().join("latest")).unwrap();
    symlink("gone", out.path().join("z/latest")).unwrap();
    symlink("..", out.path().join("z/loop")).unwrap();
    symlink(run(elsewhere.path().join("r"), "linked", 2, 0), out.path().join("moved")).unwrap();
    symlink(elsewhere.path(), out.path().join("disk")).unwrap();

    let listing = Listing::read(out.path()).unwrap();
    assert_eq!(names(&listing), ["new", "linked", "old"]);
    assert_eq!(
        listing.notes,
        [format!("{}/disk was not searched: it is a symbolic link", out.path().display())]
    );
    let expected = json!({
        "kind": "run", "started": "2026-11-21T03:04:03Z", "name": "new", "status": "finished",
        "verdict": "violation", "anomalies": {"stale-read": 1500}, "workloads": ["register"], "systems": ["etcd"],
        "faults": ["kill"], "operations": 1200, "seeds": [u64::MAX], "length_ms": 12_500,
        "directory": new, "report": new.join("index.html"), "notes": [],
    });
    assert_eq!(serde_json::to_value(&listing.runs[0]).unwrap(), expected);
    let line = listing.table()[1].split_whitespace().collect::<Vec<_>>().join(" ");
    let cells = "2026-11-21 03:04:03 new violation stale-read ×1 500 register etcd kill 1 200";
    assert_eq!(line, format!("{cells} {} 12.5 s {}", u64::MAX, new.display()));
    let summary = [
        "2026-11-21 03:04:03  violation   new: stale-read ×1\u{202f}500".to_owned(),
        format!("    register; etcd; faults: kill; 1\u{202f}200 operations; seed {}; 12.5 s", u64::MAX),
        format!("    {}", new.display()),
    ];
    assert_eq!(listing.summaries()[..3], summary);
}

#[test]
fn incomplete_runs_are_listed_as_what_they_are() {
    let out = tempdir().unwrap();
    let made = |name: &str, second| run(out.path().join(name), name, second, 0);
    let without_end = |directory: &Path, name, second| {
        let mut test = test_file(name, second);
        test.as_object_mut().unwrap().remove("end");
        write(directory, "test.json", &test);
    };
    without_end(&out.path().join("killed"), "killed", 9);
    without_end(&made("older", 8), "older", 8);
    fs::write(made("cut", 7).join("results.json"), "{\"verdict\": \"pa").unwrap();
    fs::remove_file(made("lost", 6).join("results.json")).unwrap();
    write(&made("newer", 5), "results.json", &json!({"schema": 2}));
    let pipe = made("pipe", 4).join("plan.json");
    fs::remove_file(&pipe).unwrap();
    nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).unwrap();
    fs::create_dir_all(out.path().join("empty/20261121T030403.250Z-02")).unwrap();
    fs::write(made("unnamed", 2).join("test.json"), "").unwrap();

    let listing = Listing::read(out.path()).unwrap();
    let found: Vec<_> = listing.runs.iter().map(|run| (run.name.as_str(), run.status, run.verdict)).collect();
    let pass = Some(Verdict::Pass);
    let expected = [
        ("killed", Status::Unfinished, None),
        ("older", Status::Finished, pass),
        ("cut", Status::Damaged, None),
        ("lost", Status::Damaged, None),
        ("newer", Status::Newer, None),
        ("pipe", Status::Damaged, pass),
        ("empty", Status::Unfinished, None),
        ("unnamed", Status::Damaged, pass),
    ];
    assert_eq!(found, expected);
    assert!(listing.runs.iter().all(|run| run.notes.len() == 1), "{listing:?}");
    assert_eq!(listing.runs[6].started.as_deref(), Some("2026-11-21T03:04:03.25Z"));
    assert_eq!(page(out.path()).matches("runs-verdict pass").count(), 1, "only the undamaged pass is green");
}

#[test]
fn suites_and_audits_are_one_row_each() {
    let out = tempdir().unwrap();
    for (name, second) in [("nightly", 2), ("audit", 1)] {
        let directory = out.path().join(name);
        let started = format!("2026-11-21T03:04:0{second}Z");
        let suite =
            json!({"name": name, "verdict": "violation", "started": started, "seeds": [1, 2], "took_ms": 9});
        write(&directory, "suite.json", &suite);
        fs::write(directory.join("index.html"), "").unwrap();
        run(directory.join("runs/a/1"), "a", 5, 2);
        run(directory.join("runs/a/2"), "a", 6, 3);
        symlink("a/2", directory.join("runs/latest")).unwrap();
    }
    let audit =
        json!({"verdict": "violation", "target": "etcd", "started": "", "command": [], "promises": []});
    write(&out.path().join("audit"), "audit.json", &audit);
    fs::write(out.path().join("audit/audit.html"), "").unwrap();

    let listing = Listing::read(out.path()).unwrap();
    assert_eq!(listing.runs.iter().map(|entry| entry.kind).collect::<Vec<_>>(), [Kind::Suite, Kind::Audit]);
    for entry in &listing.runs {
        assert_eq!((entry.status, entry.verdict), (Status::Finished, Some(Verdict::Violation)));
        assert_eq!((entry.operations, entry.anomalies["stale-read"]), (Some(2400), 5));
    }
    let page = page(out.path());
    assert!(page.contains(r#"href="nightly/index.html""#) && page.contains(r#"href="audit/audit.html""#));
}

#[test]
fn hostile_names_stay_text_and_links_are_encoded() {
    let out = tempdir().unwrap();
    let directory = out.path().join(OsStr::from_bytes(b"javascript:a \"<b>#?%\n\xff"));
    run(directory, "<script>x</script>\u{1b}[2J\u{202e}\n", 1, 0);
    let page = page(out.path());
    assert!(page.contains(r#"href="javascript%3Aa%20%22%3Cb%3E%23%3F%25%0A%FF/index.html""#), "{page}");
    assert!(page.contains(r"&lt;script&gt;x&lt;/script&gt;\u001b[2J\u202e\n") && !page.contains("<b>"));
    assert!(!page.contains(out.path().to_str().unwrap()), "the page can be moved with its directory");
    let listing = Listing::read(out.path()).unwrap();
    let table = [listing.table(), listing.summaries()].concat().concat();
    assert!(!table.contains(|c: char| c.is_control() || c == '\u{202e}'), "{table:?}");
}

#[test]
fn the_page_replaces_only_an_earlier_index() {
    let out = tempdir().unwrap();
    let index = out.path().join("index.html");
    let write_page = |directory: &Path| Listing::read(directory).unwrap().write_page();
    let is_skipped = |directory: &Path| matches!(write_page(directory), Err(PageError::Skipped { .. }));
    write_page(out.path()).unwrap();
    assert!(!index.exists(), "an empty directory stays empty");

    let first = run(out.path().join("first"), "first", 1, 0);
    assert_eq!(page(out.path()), page(out.path()));
    assert!(is_skipped(&first));
    assert_eq!(fs::read_to_string(first.join("index.html")).unwrap(), "the report");
    fs::remove_file(first.join("index.html")).unwrap();
    assert!(is_skipped(&first), "the name stays free for the run's report");
    assert!(!page(out.path()).contains("<a href"), "no link to a missing report");

    fs::remove_dir_all(first).unwrap();
    assert!(page(out.path()).contains("There are no runs"));
    run(out.path().join("second"), "second", 2, 0);
    fs::write(&index, "<!doctype html>\n<title>My own page about growler runs</title>").unwrap();
    assert!(is_skipped(out.path()));
    assert!(fs::read_to_string(&index).unwrap().contains("My own page"));
}
