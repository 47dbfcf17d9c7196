//! Findings keep their exchanges, and `growler repro` turns them into a bug report and a script.

use std::fs::read_to_string;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::Arc;

use crate::support::hostile::{Hostile, Since};
use crate::support::schema::Schema;
use crate::support::skip::skip;
use crate::support::store::Store;
use crate::support::wire::{self, Lie};
use crate::support::{TestRun, code, json, latest, run, stderr, stdout};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// Python without any installed package.
fn python(arguments: &[&str]) -> std::io::Result<Output> {
    Command::new("python3").args(["-I", "-S"]).args(arguments).output()
}

/// Finds the planted bug, and runs the script of the first finding with and without it.
fn reproduce(bug: &str, workload: &str) {
    reproduce_run(bug, |broken, out| {
        let options = ["--workload", workload, "--fail-fast", "--time", "60s"];
        let found = TestRun::new(out).endpoint(broken.url()).args(&options).output();
        assert_eq!(code(found.status), 1, "{}", stderr(&found));
        latest(out)
    });
}

/// The same for the run that `record` makes in a directory.
fn reproduce_run(bug: &str, record: impl Fn(&Store, &Path) -> PathBuf) {
    if !python(&["-c", "import sys; sys.exit(sys.version_info < (3, 10))"])
        .is_ok_and(|ran| ran.status.success())
    {
        return skip("python", "repro scripts need Python 3.10");
    }
    let (out, broken) = (tempfile::tempdir().unwrap(), Store::start(&["--nodes", "1", "--bug", bug]));
    let folder = record(&broken, out.path());
    assert_eq!(code(run(&["repro", folder.to_str().unwrap()]).status), 0);
    let script = folder.join("repro/finding-1.py");
    let (script, runner) = (script.to_str().unwrap(), format!("{ROOT}/tests/support/without_boto3.py"));
    let healthy = Store::start(&["--nodes", "1"]);
    for (store, rounds, expected, words) in
        [(&broken, "100000", 1, "REPRODUCED"), (&healthy, "20", 0, "not reproduced")]
    {
        let ran = python(&[&runner, script, store.url(), "--rounds", rounds, "--seconds", "300"]).unwrap();
        assert!(
            code(ran.status) == expected && stdout(&ran).contains(words),
            "{}{}",
            stdout(&ran),
            stderr(&ran)
        );
        assert_eq!(store.tables(), [""; 0]);
    }
    let no_boto3 = python(&[script, healthy.url()]).unwrap();
    assert!(code(no_boto3.status) == 2 && stderr(&no_boto3).contains("pip install boto3"));
}

#[test]
fn a_script_reproduces_an_ignored_condition() {
    reproduce("condition-ignored", "cas-register");
}

#[test]
#[ignore = "long"]
fn a_script_reproduces_a_skipped_item() {
    reproduce("page-skips-one", "scan");
}

#[test]
#[ignore = "long"]
fn a_script_reproduces_a_lost_stream_record() {
    reproduce("stream-record-lost", "stream");
}

#[test]
#[ignore = "long"]
fn a_script_sends_the_requests_of_a_counterexample() {
    // The numbers and the binary key must arrive as they are spelled.
    const HISTORY: &str = r#"
{"process":0,"type":"invoke","f":"CreateTable","value":{"request":{"call":{"create_table":{"name":"t","key":{"partition":{"name":"pk","type":"B"}}}}}}}
{"process":0,"type":"ok","f":"CreateTable","value":{}}
{"process":0,"type":"invoke","f":"PutItem","value":{"request":{"call":{"write":{"table":"t","key":{"pk":{"B":"/w=="}},"change":{"put":{"a":{"N":"1.50"},"b":{"N":"2E1"}}}}}}}}
{"process":0,"type":"ok","f":"PutItem","value":{}}
{"process":0,"type":"invoke","f":"UpdateItem","value":{"request":{"call":{"write":{"table":"t","key":{"pk":{"B":"/w=="}},"change":{"update":[{"set":[["a"],{"path":["b"]}]},{"set":[["b"],{"path":["a"]}]}]}}}}}}
{"process":0,"type":"ok","f":"UpdateItem","value":{}}
{"process":0,"type":"invoke","f":"Scan","value":{"request":{"call":{"search":{"table":"t"}}}}}
{"process":0,"type":"ok","f":"Scan","value":{"Reads":[{"Pages":[{"Items":[{"pk":{"B":"/w=="},"a":{"N":"20"},"b":{"N":"20"}}]}]}]}}
"#;
    reproduce_run("update-reads-own-writes", |_, out| {
        let history = out.join("history.jsonl");
        std::fs::write(&history, HISTORY.trim_start()).unwrap();
        let checked = run(&["check", history.to_str().unwrap(), "--model", "api", "--json"]);
        assert_eq!(code(checked.status), 1, "{checked:?}");
        std::fs::write(out.join("results.json"), checked.stdout).unwrap();
        out.to_owned()
    });
}

#[test]
#[ignore = "long"]
fn a_suite_gives_one_bug_report_and_script_for_each_name_of_a_row() {
    let (out, broken) =
        (tempfile::tempdir().unwrap(), Store::start(&["--nodes", "1", "--bug", "condition-ignored"]));
    let file = out.path().join("suite.toml");
    let options = format!("workload = 'cas-register', time = '1s', endpoint = '{}'", broken.url());
    let text = format!("name = 's'\nseeds = 2\n[[test]]\nname = 'cas'\noptions = {{ {options} }}\n");
    std::fs::write(&file, text).unwrap();
    let found = run(&["suite", file.to_str().unwrap(), "--out", out.path().to_str().unwrap()]);
    assert_eq!(code(found.status), 1, "{found:?}");
    let folder = latest(out.path());
    let written = run(&["repro", folder.to_str().unwrap()]);
    let said = stdout(&written);
    let listed: Vec<_> = said.lines().filter(|line| line.starts_with("cas/seed-")).collect();
    assert!(code(written.status) == 0 && !listed.is_empty(), "{written:?}");
    let mut names = std::collections::BTreeSet::new();
    for (file, title) in listed.iter().filter_map(|line| line.split_once(": ")) {
        assert!(names.insert(title.split(' ').next()), "{said}");
        assert!(
            ["md", "py"].iter().all(|end| folder.join(format!("repro/{file}.{end}")).is_file()),
            "{said}"
        );
    }
    assert_eq!(code(run(&["repro", folder.to_str().unwrap(), "--finding", "1"]).status), 254);
}

#[test]
#[ignore = "long"]
fn exchanges_reach_every_artifact_as_text_and_without_credentials() {
    const KEY_ID: &str = "AKIAIOSFODNN7EXAMPLE";
    let body = format!(
        r#"{{"Item":{{"pk":{{"S":"k"}},"v":{{"N":"-7"}}}},"Echo":"</pre><img src=x> ``` {KEY_ID}"}}"#
    );
    let response = wire::answer("x-amzn-RequestId: <i>R17\r\n", body);
    let server = Hostile::lying((Since::Load, Arc::new(move || Lie::Say(response.clone()))));
    let out = tempfile::tempdir().unwrap();
    let found = TestRun::new(&out)
        .options("--time 1s --concurrency 2")
        .endpoint(server.url())
        .command()
        .envs([("AWS_ACCESS_KEY_ID", KEY_ID), ("AWS_SECRET_ACCESS_KEY", "unused")])
        .output()
        .unwrap();
    assert_eq!(code(found.status), 1, "{}", stderr(&found));
    let folder = latest(out.path());
    let repro = |number: &str| run(&["repro", folder.to_str().unwrap(), "--finding", number]);
    let text = |name: &str| read_to_string(folder.join(name)).unwrap();

    let file = json(&folder.join("exchanges.json"));
    assert_eq!(
        Schema::read(&Path::new(ROOT).join("../docs/schemas/exchanges.schema.json")).fault(&file),
        None
    );
    let second = &file["findings"][1];
    assert!(stdout(&repro("2")).contains(second["type"].as_str().unwrap()));
    let (page, report) = (text("index.html"), text("repro/finding-2.md"));
    let in_page = page.split("id=\"finding-2\"").nth(1).unwrap().split("--finding 2").next().unwrap();
    let operation = format!("operation {}, to ", second["ops"][0]);
    for shown in [in_page, &report] {
        assert!(shown.contains(&operation) && shown.contains("request id &lt;i&gt;R17"), "{shown}");
        assert!(shown.contains("``` (redacted)"), "{shown}");
    }
    assert!(!page.contains("<img") && report.contains("\n````json\n"));
    assert!([page, report, text("exchanges.json")].iter().all(|text| !text.contains(KEY_ID)));

    for number in ["0", "999999"] {
        let rejected = repro(number);
        assert!(code(rejected.status) == 254 && stderr(&rejected).contains("are numbered 1 to"));
    }
    // This is how older releases left a run.
    std::fs::remove_file(folder.join("exchanges.json")).unwrap();
    assert!(stdout(&repro("1")).contains("no script: the run has no readable exchanges.json"));
    assert!(text("repro/finding-1.md").contains("```sh\ngrowler test --time 1s"));
    assert!(!folder.join("repro/finding-1.py").exists());
}
