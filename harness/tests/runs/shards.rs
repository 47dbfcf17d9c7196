//! `growler suite --shard`, `--resume` and `growler merge` through the real binary.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::{Running, code, eventually, growler, json, latest, stderr, stdout};

const HEAD: &str = r#"
name = "parts"
parallel = 2
[defaults]
time = "1s"
rate = 200
keys = 2
nodes = 1
faults = "none"
min-ok = 1
min-sensitivity = 0
min-exposure = 0
"#;

const BUG: &str = r#"bug = "condition-ignored", workload = "cas-register", time = "80s""#;

/// A working directory with a suite file `s.toml`.
struct Place(tempfile::TempDir);

impl Place {
    fn new(tests: &str) -> Self {
        let place = Self(tempfile::tempdir().unwrap());
        fs::write(place.path("s.toml"), format!("{HEAD}{tests}")).unwrap();
        place
    }

    fn path(&self, relative: &str) -> PathBuf {
        self.0.path().join(relative)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = growler(&line.split(' ').collect::<Vec<_>>());
        command.current_dir(self.0.path());
        command
    }

    /// Runs a command that must exit with `expected` and print every fragment. Returns the directory on its last line.
    fn expect(&self, line: &str, expected: i32, fragments: &[&str]) -> PathBuf {
        let output = self.command(line).output().unwrap();
        let said = stderr(&output) + &stdout(&output);
        assert_eq!(code(output.status), expected, "{line}: {said}");
        for fragment in fragments {
            assert!(said.contains(fragment), "{line}: `{fragment}` should be in: {said}");
        }
        self.path(stdout(&output).lines().last().unwrap_or_default())
    }

    /// Copies as an artifact store does, which turns links into copies.
    fn copy(&self, from: &str, to: &str) {
        fs::create_dir_all(self.path(to).parent().unwrap()).unwrap();
        assert!(
            Command::new("cp").arg("-RL").args([self.path(from), self.path(to)]).status().unwrap().success()
        );
    }

    /// A copy of a shard's directory, with a changed `suite.json`.
    fn altered(&self, from: &str, to: &str, change: impl FnOnce(&mut Value)) {
        self.copy(&format!("{from}/latest"), to);
        edit(&self.path(to).join("suite.json"), change);
    }
}

fn edit(file: &Path, change: impl FnOnce(&mut Value)) {
    let mut value = json(file);
    change(&mut value);
    fs::write(file, value.to_string()).unwrap();
}

/// Makes a record what it was before the first run of this row ended.
fn forget(suite: &mut Value, row: usize) {
    let run = &mut suite["rows"][row]["runs"][0];
    *run = json!({"seed": run["seed"]});
    suite["verdict"] = Value::Null;
}

fn first_run(suite: &Path, row: usize) -> Value {
    json(&suite.join("suite.json"))["rows"][row]["runs"][0].take()
}

fn directory_of(suite: &Path, row: usize) -> PathBuf {
    suite.join(first_run(suite, row)["run"].as_str().unwrap())
}

#[test]
#[ignore = "long"]
fn shards_merge_to_one_suite_and_nothing_red_or_missing_is_hidden() {
    let place = Place::new(&format!(
        "[[test]]\nname = \"clean\"\nmeasure = [\"dynamodb-region\"]\n\
         [[test]]\nname = \"bug\"\noptions = {{ {BUG}, fail-fast = true }}\n\
         [map]\nx = \"keys\"\ny = \"time\"\nfigures = [\"stats.ok\"]\n"
    ));
    let red = Running::of(place.command("suite s.toml --shard 1/3 --out a"));
    let green =
        place.expect("suite s.toml --shard=2/3 --out b --resume", 0, &["shard 2/3 covers 1 of 2 runs"]);
    place.expect("suite s.toml --shard 3/3 --out c", 0, &["shard 3/3 covers 0 of 2 runs"]);
    assert_eq!(code(red.wait().0), 1);
    let has_map =
        |suite: &Path| fs::read_to_string(suite.join("index.html")).unwrap().contains("href=\"#map\"");
    assert!(!has_map(&green), "a map needs every seed");

    let partial = place.expect("merge b absent --out m", 4, &["shards 1/3, 3/3 are missing"]);
    for report in ["index.html", "junit.xml", "summary.md"] {
        assert!(fs::read_to_string(partial.join(report)).unwrap().contains("3 are missing"), "{report}");
    }
    place.expect("merge a b --out m", 1, &["shard 3/3 is missing"]);
    place.expect("merge m --out m", 254, &["every shard is missing"]);
    rejects_foreign_shards(&place);
    keeps_the_red_attempt(&place);

    for shard in ["a", "b", "c"] {
        place.copy(shard, &format!("downloads/job-{shard}/runs"));
        fs::remove_dir_all(place.path(shard)).unwrap();
    }
    let merged = place.expect("merge downloads --out merged", 1, &["bug, seed 1: violation"]);
    fs::remove_dir_all(place.path("downloads")).unwrap();
    let suite = json(&merged.join("suite.json"));
    assert_eq!([&suite["rows"][0]["verdict"], &suite["rows"][1]["verdict"]], ["pass", "violation"]);
    assert_eq!((&suite["shard"], &suite["command"]), (&Value::Null, &json!(["suite", "s.toml"])));
    assert!(!suite.to_string().contains("more than once") && has_map(&merged), "{suite:#}");
    let clean = first_run(&merged, 0);
    for file in [&clean["log"], &clean["measured"]["dynamodb-region"]["file"]] {
        assert!(merged.join(file.as_str().unwrap()).is_file(), "{file}");
    }
    assert!((0..2).all(|row| directory_of(&merged, row).join("index.html").is_file()));
    place.expect(&format!("check {}", directory_of(&merged, 1).display()), 1, &[]);
    place.expect("runs merged", 0, &["parts", "violation"]);
    fs::remove_file(merged.join("index.html")).unwrap();
    place.expect("report merged/latest", 0, &[]);
    assert!(has_map(&merged));
}

fn rejects_foreign_shards(place: &Place) {
    for (at, (pointer, value, why)) in [
        ("/shard/count", json!(4), "the number of shards differs (3 and 4)"),
        ("/versions/growler", json!("0.0.1"), "the version of growler differs"),
        ("/versions/growler-build", json!("0"), "the build of growler differs"),
        ("/seeds", json!([1, 2]), "the list of seeds differs"),
        ("/rows/1/options/keys", json!(3), "keys of row `bug` differs (2 and 3)"),
        ("/rows/0/runs/0/verdict", json!("violation"), "contradicts"),
        ("/rows/0/runs/0/run", json!("runs/../../a"), "is not inside runs/"),
        ("/rows/0/runs/0/log", json!(place.path("s.toml")), "is not inside logs/"),
    ]
    .into_iter()
    .enumerate()
    {
        place.altered("b", &format!("foreign/{at}"), |suite| *suite.pointer_mut(pointer).unwrap() = value);
        place.expect(&format!("merge a c foreign/{at} --out rejected"), 254, &[why]);
    }
    assert!(!place.path("rejected").exists());
    place.altered("b", "linked", |_| ());
    let directory = directory_of(&place.path("linked"), 0);
    fs::remove_dir_all(&directory).unwrap();
    std::os::unix::fs::symlink(place.path("c"), directory).unwrap();
    let merged = place.expect("merge a c linked --out m", 1, &["seed 1 has no report"]);
    assert_eq!(first_run(&merged, 0)["run"], Value::Null, "a link out of the shard is not followed");
}

fn keeps_the_red_attempt(place: &Place) {
    place.altered("a", "again", |suite| {
        suite["rows"][1]["runs"][0] = json!({"seed": 1, "verdict": "pass", "counts_as": "pass"});
        (suite["verdict"], suite["started"]) = (json!("pass"), json!("2999-01-01T00:00:00Z"));
    });
    place.expect("merge again b c --out m", 0, &[]);
    place.expect("merge a again b c --out m", 1, &["ran more than once in shard 1/3"]);
    place.altered("a", "killed-a", |suite| forget(suite, 1));
    place.expect("merge killed-a again b c --out m", 1, &["bug, seed 1: violation"]);
    place.altered("a", "out-of-memory", |suite| {
        suite["rows"][1]["runs"][0] =
            json!({"seed": 1, "verdict": "environment", "counts_as": "environment"});
    });
    place.expect("merge out-of-memory again b c --out m", 1, &["bug, seed 1: violation"]);
    place.altered("b", "killed-b", |suite| forget(suite, 0));
    place.expect("merge again killed-b c --out m", 4, &["shard 2/3 is unfinished (killed-b)"]);
    place.altered("b", "lacking", |suite| suite["rows"][0]["runs"] = json!([]));
    place.expect("merge again lacking c --out m", 4, &["no shard has a result for row `clean`, seed 1"]);
}

#[test]
#[ignore = "long"]
fn a_violation_in_the_history_of_a_killed_run_survives_resuming() {
    let place = Place::new(&format!("[[test]]\nname = \"bug\"\noptions = {{ {BUG} }}\n"));
    let resume = "suite s.toml --out a --resume";
    let mut running = Running::of(place.command(resume));
    running.wait_for_line("begin 1/1");
    place.expect(resume, 4, &["another process is running it"]);
    eventually("the history has a violation", || {
        std::thread::sleep(std::time::Duration::from_millis(300));
        code(place.command("check a/latest/runs/latest").output().unwrap().status) == 1
    });
    running.signal(Signal::SIGKILL);
    running.wait();
    let killed = latest(&place.path("a").join("latest/runs"));
    assert!(!killed.join("results.json").exists());

    place.expect(&format!("{resume} --seeds 2"), 254, &["the list of seeds differs"]);
    place.expect(&format!("{resume} --parallel 1"), 254, &["parallel differs (2 and 1)"]);
    let text = fs::read_to_string(place.path("s.toml")).unwrap();
    fs::write(place.path("changed.toml"), text.replace("80s", "1s")).unwrap();
    place.expect("suite changed.toml --out a --resume", 254, &["time of row `bug` differs"]);

    let suite = place.expect(resume, 1, &["kept  1/1  bug, seed 1: violation"]);
    assert_eq!(directory_of(&suite, 0).canonicalize().unwrap(), killed);
    assert_eq!(json(&killed.join("results.json"))["verdict"], "violation");
    assert!(killed.join("index.html").is_file());
}

#[test]
fn a_finished_suite_starts_afresh() {
    let place = Place::new("[[test]]\nname = \"a\"\n");
    let resume = "suite s.toml --shard 1/1 --out a --resume";
    let first = place.expect(resume, 0, &["starting afresh"]);
    let record = fs::read(first.join("suite.json")).unwrap();

    // Another `parallel` would be an error if the suite were continued.
    let second = place.expect(&format!("{resume} --parallel 1"), 0, &["starting afresh", "begin 1/1"]);
    assert_ne!(first, second);
    assert_eq!(fs::read(first.join("suite.json")).unwrap(), record);

    edit(&second.join("suite.json"), |suite| forget(suite, 0));
    place.expect("merge a --out m", 4, &["shard 1/1 is unfinished"]);
    assert_eq!(place.expect(&format!("{resume} --parallel 1"), 0, &["resumed: 0 of 1"]), second);
    place.expect("merge a --out m", 0, &[]);
}

#[test]
#[ignore = "long"]
fn resuming_repeats_only_runs_that_were_cut_short_without_a_finding() {
    let place = Place::new(
        "[[test]]\nname = \"recorded\"\n\
         [[test]]\nname = \"unrecorded\"\noptions.min-ok = 1000000\n\
         [[test]]\nname = \"cut\"\noptions.expect = \"stale-read\"\n",
    );
    place.expect("suite s.toml --out first --parallel 3", 1, &["expected stale-read"]);
    place.copy("first/parts", "moved/parts");
    let suite = place.path("moved/parts").join(latest(&place.path("first")).file_name().unwrap());
    let before = [0, 1, 2].map(|row| directory_of(&suite, row));
    edit(&suite.join("suite.json"), |suite| (1..3).for_each(|row| forget(suite, row)));
    // As SIGKILL leaves it. The expected anomaly might still have come.
    fs::remove_file(before[2].join("results.json")).unwrap();
    edit(&before[2].join("test.json"), |test| test["end"] = Value::Null);

    let said = [
        "1 of 3 runs have a recorded result",
        "kept  2/3  unrecorded, seed 1: vacuous",
        "cut: seed 1 was cut short",
    ];
    assert_eq!(place.expect("suite s.toml --out moved --parallel 3 --resume", 1, &said), suite);
    assert_eq!([0, 1, 2].map(|row| directory_of(&suite, row) == before[row]), [true, true, false]);
    assert_eq!(latest(&place.path("moved")), suite.canonicalize().unwrap());
}

#[test]
#[ignore = "long"]
fn an_environment_error_is_repeated_and_yields_only_to_a_later_result() {
    // The cluster's node starts only once the file `up` exists.
    let place = Place::new("");
    let head = HEAD.replace("nodes = 1\n", "").replace("parts", "части-1");
    fs::write(place.path("s.toml"), head + "[[test]]\nname = \"a\"\noptions.cluster = \"c.toml\"\n[[test]]\nname = \"b\"\noptions.nodes = 1\n").unwrap();
    let run = format!(
        "test -e {} && XDG_STATE_HOME={} exec {} store node -q --name n1 --client {{{{ address.client }}}} --listen {{{{ address.peer }}}} --data {{{{ data }}}}",
        place.path("up").display(),
        place.path("state").display(),
        env!("CARGO_BIN_EXE_growler")
    );
    fs::write(place.path("c.toml"), format!("[nodes.'узел']\nports = ['client', 'peer']\nrun = '{run}'\n"))
        .unwrap();
    let resume = "suite s.toml --shard 1/1 --out a --resume";
    let first = place.expect(resume, 4, &["a/части-1/"]);
    place.copy("a/latest", "failed");
    place.altered("a", "failed-later", |suite| {
        suite["started"] = json!("2999-01-01T00:00:00Z");
        suite["rows"][0]["runs"][0]["run"] = Value::Null;
    });
    // As if it had been killed.
    let record = first.join("suite.json");
    edit(&record, |suite| forget(suite, 1));
    fs::write(place.path("up"), "").unwrap();

    let ours = json(&record)["versions"].take();
    edit(&record, |suite| suite["versions"] = json!({"growler": "0.1.0"}));
    place.expect(resume, 254, &["the version of growler differs (0.1.0 and "]);
    place.expect("merge a --out m", 254, &["is from another version of growler (0.1.0)"]);
    place.expect("report a/latest", 0, &[]);
    edit(&record, |suite| suite["versions"] = ours);

    let second = place.expect(resume, 0, &["seed 1 was run again after an environment error"]);
    assert_eq!(first.file_name(), second.file_name());
    assert!(directory_of(&second, 0).join("nodes/узел/node.log").is_file());
    place.expect("merge failed a --out m", 0, &["a later result replaces an environment error"]);
    place.expect("merge a failed-later --out m", 4, &["the most severe result counts"]);
}
