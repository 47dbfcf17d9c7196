//! `growler suite --dry-run` and `--endpoint`.

use std::fs;

use super::values::expect;
use crate::support::store::Store;
use crate::support::{json, latest};

const SUITE: &str = r#"
name = "ночной"
[defaults]
endpoint = "http://127.0.0.1:1"
time = "1s"
rate = 200
min-ok = 1
min-sensitivity = 0
min-exposure = 0
[[test]]
name = "a"
"#;

#[test]
fn a_dry_run_lists_the_runs_and_their_cost_and_writes_nothing() {
    let home = tempfile::tempdir().unwrap();
    fs::write(home.path().join("s.toml"), SUITE.replace("\"1s\"", "\"1m\"\nmax-requests = 1000")).unwrap();
    let said = [
        "a: 4 runs of 60s, register on http://127.0.0.1:1",
        "2 at a time: about 2.0 minutes",
        "requests: about 4000",
    ];
    expect(home.path(), "suite s.toml --dry-run --seeds 4 --parallel 2", 0, &said);
    expect(home.path(), "suite s.toml --dry-run --seeds 4 --shard 1/2", 0, &["total: 2 runs", "about 2000"]);
    assert!(!home.path().join("runs").exists());
}

#[test]
fn the_command_line_sets_the_endpoint_of_every_row_or_says_why_it_cannot() {
    let (home, store) = (tempfile::tempdir().unwrap(), Store::start(&["--nodes", "1"]));
    let command = format!("suite s.toml --endpoint {}", store.url());
    for (row, why) in [
        ("options.nodes = 1", "--nodes"),
        ("matrix.endpoint = ['http://127.0.0.1:1']", "an option of a matrix"),
        ("options.streams-endpoint = 'http://127.0.0.1:1'", "has a streams-endpoint"),
    ] {
        fs::write(home.path().join("s.toml"), format!("{SUITE}{row}")).unwrap();
        expect(home.path(), &command, 254, &[why]);
    }
    fs::write(home.path().join("s.toml"), SUITE).unwrap();
    expect(home.path(), &format!("{command} --seeds 2 --shard 1/2"), 0, &["runs/ночной/"]);
    expect(home.path(), "merge runs --out merged", 4, &["shard 2/2 is missing", " unfinished "]);
    let suite = json(&latest(&home.path().join("runs")).join("suite.json"));
    assert_eq!(suite["rows"][0]["options"]["endpoint"][0], store.url());
}
