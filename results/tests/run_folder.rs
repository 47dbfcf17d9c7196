//! The folder of a run: made for one run only, found again, its files replaced whole.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use growler_plan::Plan;
use growler_results::files::run::{RunError, RunFolder};
use growler_results::verdict::Verdict;
use jiff::Timestamp;

fn moment(text: &str) -> Timestamp {
    text.parse().unwrap()
}

#[test]
fn a_run_gets_a_folder_and_latest_names_it() {
    let out = tempfile::tempdir().unwrap();
    let run = RunFolder::create(out.path(), "register", moment("2026-11-21T03:04:05.678Z")).unwrap();
    assert_eq!(run.path(), out.path().join("register/20261121T030405.678Z"));
    fs::write(run.test_json(), "{}").unwrap();

    let latest = RunFolder::open(&out.path().join("latest")).unwrap();
    assert_eq!(latest.path().canonicalize().unwrap(), run.path().canonicalize().unwrap());
    assert_eq!(RunFolder::open(&run.test_json()).unwrap(), run, "a file of the run names it as well");
}

#[test]
fn starts_in_the_same_moment_get_folders_that_sort_in_order() {
    let out = tempfile::tempdir().unwrap();
    let start = moment("2026-11-21T03:04:05Z");
    let create = || RunFolder::create(out.path(), "a/b", start).unwrap();
    let runs: Vec<_> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..4).map(|_| scope.spawn(create)).collect();
        threads.into_iter().map(|t| t.join().unwrap()).collect()
    });
    let mut names: Vec<_> = runs.iter().map(|r| r.path().file_name().unwrap().to_owned()).collect();
    names.sort();
    names.dedup();
    assert_eq!(names.len(), 4);
    assert_eq!(names[1], "20261121T030405.000Z-02");
    assert!(runs[0].path().starts_with(out.path().join("a-b")), "a slash makes no further folder");
}

#[test]
fn a_latest_that_is_a_plain_file_is_followed() {
    let out = tempfile::tempdir().unwrap();
    let run = RunFolder::create(out.path(), "t", moment("2026-11-21T03:04:05Z")).unwrap();
    fs::write(run.history(), "").unwrap();
    fs::remove_file(out.path().join("latest")).unwrap();
    fs::write(out.path().join("latest"), "t/20261121T030405.000Z\n").unwrap();
    assert_eq!(RunFolder::open(&out.path().join("latest")).unwrap(), run);
}

#[test]
fn only_growlers_own_latest_is_replaced() {
    type Create<'f> = &'f dyn Fn(&Path);
    let link = |target: &'static str| move |path: &Path| std::os::unix::fs::symlink(target, path).unwrap();
    let file = |text: &'static str| move |path: &Path| fs::write(path, text).unwrap();
    let rows: [(Create<'_>, bool); 9] = [
        (&link("gone/20250102T030405.678Z"), true),
        (&link("a-b/20250102T030405.678Z-02"), true),
        (&file("t/20250102T030405.678Z\n"), true),
        (&file("global_step4000"), false),
        (&file(""), false),
        (&link("checkpoints/4000"), false),
        (&link("/pinned/t/20250102T030405.678Z"), false),
        (&|path| fs::create_dir(path).unwrap(), false),
        (&|path| nix::unistd::mkfifo(path, nix::sys::stat::Mode::S_IRWXU).unwrap(), false),
    ];

    for (row, (make, is_own)) in rows.into_iter().enumerate() {
        let out = tempfile::tempdir().unwrap();
        let latest = out.path().join("latest");
        make(&latest);
        let before = latest.symlink_metadata().unwrap().ino();

        match RunFolder::create(out.path(), "t", moment("2026-11-21T03:04:05Z")) {
            Ok(run) => {
                assert!(is_own, "{row}");
                assert_eq!(latest.canonicalize().unwrap(), run.path().canonicalize().unwrap());
            }
            Err(error) => {
                assert!(!is_own && error.to_string().contains("move it"), "{row}: {error}");
                assert_eq!(latest.symlink_metadata().unwrap().ino(), before);
                assert_eq!(out.path().read_dir().unwrap().count(), 1, "nothing is left behind");
            }
        }
    }
}

#[test]
fn the_report_of_a_bare_history_replaces_only_an_earlier_report() {
    let directory = tempfile::tempdir().unwrap();
    let history = r#"{"index":0,"time":0,"process":0,"type":"invoke","f":"read"}"#;
    fs::write(directory.path().join("history.jsonl"), format!("{history}\n")).unwrap();
    let run = RunFolder::open(directory.path()).unwrap();

    growler_results::views::report::build(&run).unwrap();
    growler_results::views::report::build(&run).unwrap();

    fs::write(run.index_html(), "<title>Mine</title>").unwrap();
    let error = growler_results::views::report::build(&run).unwrap_err();
    assert!(error.to_string().contains("in the way"), "{error}");
    assert_eq!(fs::read_to_string(run.index_html()).unwrap(), "<title>Mine</title>");
}

#[test]
fn what_is_no_run_is_refused_with_advice() {
    let out = tempfile::tempdir().unwrap();
    let empty = RunFolder::open(out.path()).unwrap_err();
    assert!(matches!(empty, RunError::NotARun { .. }) && empty.verdict() == Verdict::Usage);
    let absent = RunFolder::open(&out.path().join("no")).unwrap_err();
    assert!(absent.to_string().ends_with("check the path") && absent.verdict() == Verdict::Usage, "{absent}");
    for name in ["", "latest", "..", "///"] {
        let refused = RunFolder::create(out.path(), name, moment("2026-11-21T03:04:05Z"));
        assert!(matches!(refused, Err(RunError::TestName { .. })), "{name:?}");
    }
    fs::write(out.path().join("file"), "").unwrap();
    let blocked =
        RunFolder::create(&out.path().join("file"), "t", moment("2026-11-21T03:04:05Z")).unwrap_err();
    assert_eq!(blocked.verdict(), Verdict::Environment);
    assert!(blocked.to_string().contains("file/t"), "{blocked}");
}

#[test]
fn json_files_are_replaced_whole_and_read_back() {
    let out = tempfile::tempdir().unwrap();
    let run = RunFolder::create(out.path(), "t", moment("2026-11-21T03:04:05Z")).unwrap();
    let path = run.plan_json();
    let plan = |seed| Plan { seed, ..Plan::default() };
    assert_eq!(run.read_json::<Plan>(&path).unwrap(), None);
    run.write_json(&path, &plan(1)).unwrap();
    run.write_json(&path, &plan(2)).unwrap();
    assert_eq!(run.read_json(&path).unwrap(), Some(plan(2)));
    let names: Vec<_> = fs::read_dir(run.path()).unwrap().map(|e| e.unwrap().file_name()).collect();
    assert_eq!(names, ["plan.json"], "nothing temporary stays");

    let wrong = run.read_json::<bool>(&path).unwrap_err();
    assert!(wrong.to_string().contains("plan.json is malformed"), "{wrong}");
    let nowhere = run.write_json(Path::new("/nowhere/at/all.json"), &plan(1)).unwrap_err();
    assert!(nowhere.to_string().contains("/nowhere/at/all.json"), "{nowhere}");
    assert!(run.node("n1").unwrap().ends_with("nodes/n1"));
}

#[test]
fn a_replaced_file_has_the_permissions_of_any_new_file() {
    let out = tempfile::tempdir().unwrap();
    let run = RunFolder::create(out.path(), "register", moment("2026-11-21T03:04:05Z")).unwrap();
    run.write_json(&run.plan_json(), &Plan::default()).unwrap();
    fs::write(run.test_json(), "{}").unwrap();
    let mode = |path: &Path| path.metadata().unwrap().mode();
    assert_eq!(mode(&run.plan_json()), mode(&run.test_json()));
}

#[test]
fn files_of_older_growlers_are_read_and_those_of_newer_ones_refused() {
    let out = tempfile::tempdir().unwrap();
    let run = RunFolder::create(out.path(), "t", moment("2026-11-21T03:04:05Z")).unwrap();
    let read = |text: &str| {
        fs::write(run.plan_json(), text).unwrap();
        run.read_json::<Plan>(&run.plan_json())
    };
    for older in [r#"{"seed": 7}"#, r#"{"schema": 1, "seed": 7, "news": true}"#] {
        assert_eq!(read(older).unwrap().unwrap().seed, 7, "{older}");
    }
    // What has changed beside the version does not matter: it is never looked at.
    let newer = read(r#"{"faults": "another way", "schema": 2}"#).unwrap_err();
    assert!(newer.to_string().ends_with("this one reads up to 1): update growler"), "{newer}");
    assert_eq!(newer.verdict(), Verdict::Usage);
}

#[test]
fn the_histories_of_all_workloads_are_compressed_and_read_back_however_repetitive() {
    let out = tempfile::tempdir().unwrap();
    let run = RunFolder::create(out.path(), "register", moment("2026-11-21T03:04:05Z")).unwrap();
    let [companion, repetitive] = ["set", "api"].map(|name| run.of_companion(name).unwrap());
    let event = r#"{"type":"invoke","process":0,"f":"read","value":null}"#.to_owned() + "\n";
    let histories = [(&run, 1), (&companion, 1), (&repetitive, 300_000)];
    for (folder, events) in histories {
        fs::create_dir_all(folder.path()).unwrap();
        fs::write(folder.history(), event.repeat(events)).unwrap();
    }

    run.compress_histories().unwrap();
    for (folder, events) in histories {
        let found = folder.find_history().unwrap();
        assert!(found.ends_with("history.jsonl.zst"), "{found:?}");
        assert_eq!(growler_results::history::read_history(&found).unwrap().events.len(), events);
    }
    assert_eq!(fs::read_dir(repetitive.path()).unwrap().count(), 1);
}
