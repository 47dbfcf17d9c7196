//! `growler compare` through the real binary. The statistics are tested in results/tests/comparison.rs.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::fixture::unpack;
use crate::support::schema::Schema;
use crate::support::{code, json as read, latest, run, stderr, stdout};

const SUITE: &str = r#"
    name = "compared"
    [[test]]
    name = "row"
    [test.options]
    time = "2s"
    rate = 100
    nodes = 1
    faults = "none"
    min-ok = 1
    min-exposure = 0
    min-sensitivity = 0
"#;

fn compare(a: &Path, b: &Path, options: &[&str]) -> std::process::Output {
    run(&[&["compare", a.to_str().unwrap(), b.to_str().unwrap()], options].concat())
}

/// A copy of a run in which everything took `factor` times as long.
fn slowed(run: &Path, factor: u64) -> PathBuf {
    fn stretch(value: &mut Value, factor: u64) {
        match value {
            Value::Array(values) => values.iter_mut().for_each(|value| stretch(value, factor)),
            Value::Object(fields) => {
                for (name, value) in fields {
                    match value.as_u64() {
                        Some(ns)
                            if ["time", "intended"].contains(&name.as_str()) || name.ends_with("_ns") =>
                        {
                            *value = json!(ns * factor);
                        }
                        _ => stretch(value, factor),
                    }
                }
            }
            _ => {}
        }
    }
    let copy = run.with_extension("slow");
    std::fs::create_dir(&copy).unwrap();
    for name in ["history.jsonl", "test.json", "plan.json", "results.json"] {
        let text = std::fs::read_to_string(run.join(name)).unwrap();
        let line = |value: serde_json::Result<Value>| {
            let mut value = value.unwrap();
            stretch(&mut value, factor);
            value.to_string() + "\n"
        };
        let lines: String = serde_json::Deserializer::from_str(&text).into_iter().map(line).collect();
        std::fs::write(copy.join(name), lines).unwrap();
    }
    copy
}

#[test]
fn runs_of_an_earlier_release_are_compared_by_their_histories() {
    // These have no figures in results.json.
    let runs = unpack("b6563cb", "runs");
    let (healthy, broken) = (runs.path().join("bank"), runs.path().join("bank+torn-transaction"));
    let same = compare(&healthy, &healthy, &[]);
    assert_eq!(code(same.status), 0, "{}", stdout(&same));
    assert!(stdout(&same).contains("a single run cannot show run-to-run noise"), "{}", stdout(&same));
    assert!(stdout(&same).contains("could have gone undetected: p50 +"), "{}", stdout(&same));
    assert_eq!(stderr(&same), "growler: warning: A and B are the same directory\n");

    let slow = slowed(&healthy, 100);
    let slower = compare(&healthy, &slow, &["--figure", "p50", "--json"]);
    assert_eq!((code(slower.status), stderr(&slower).as_str()), (1, ""), "{}", stdout(&slower));
    let found: Value = serde_json::from_slice(&slower.stdout).unwrap();
    let change = &found["rows"][0]["figures"][0]["change"];
    assert!(
        (change["estimate"].as_f64().unwrap() - 99.0).abs() < 0.01 && change["basis"] == "slices",
        "{change}"
    );
    assert_eq!(code(compare(&healthy, &slow, &["--figure", "p50", "--threshold", "20000%"]).status), 0);
    assert_eq!(code(compare(&healthy, &slow, &["--figure", "nothing.p50"]).status), 3);

    let page = runs.path().join("page.html");
    let new = compare(&healthy, &broken, &["--json", "--html", page.to_str().unwrap()]);
    assert_eq!(code(new.status), 1);
    assert!(stderr(&new).contains("bug is unset in A and torn-transaction in B"), "{}", stderr(&new));
    let found: Value = serde_json::from_slice(&new.stdout).unwrap();
    let schema = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/schemas/comparison.schema.json");
    assert_eq!(Schema::read(&schema).fault(&found), None);
    assert_eq!(found["rows"][0]["anomalies"][0]["status"], "new");
    assert!(std::fs::read_to_string(page).unwrap().contains("new anomaly"));

    for (options, said) in
        [(["--threshold", "0.1"], "such as 10%"), (["--html", "no/such/page"], "cannot write")]
    {
        let output = compare(&healthy, &healthy, &options);
        assert!(code(output.status) == 254 && stderr(&output).contains(said), "{}", stderr(&output));
    }
    let other = compare(&healthy, runs.path(), &[]);
    assert!(code(other.status) == 254 && stderr(&other).contains("is not a run, a suite or an audit"));
}

#[test]
#[ignore = "long"]
fn two_suites_of_one_file_have_the_same_settings() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("suite.toml");
    std::fs::write(&file, SUITE).unwrap();
    let outs = ["a", "b"].map(|name| directory.path().join(name));
    std::thread::scope(|scope| {
        for out in &outs {
            scope.spawn(|| run(&["suite", file.to_str().unwrap(), "--out", out.to_str().unwrap()]));
        }
    });
    let output = compare(&outs[0].join("latest"), &latest(&outs[1]).join("suite.json"), &["--json"]);
    assert_eq!(stderr(&output), "");
    let found: Value = serde_json::from_slice(&output.stdout).unwrap();
    // The verdict depends on the machine's load.
    let verdict = &read(&latest(&outs[1]).join("suite.json"))["verdict"];
    assert_eq!((&found["kind"], &found["rows"][0]["b"]["verdict"]), (&json!("suite"), verdict));
}
