//! The commands of the README, the tutorial and the guide to convergence, taken from the pages and run in a shell.
//! `applications.rs` runs those of the other tutorial.

use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::support::{stderr, stdout};

/// Stops at the first unexpected exit code. A busy machine does less and answers later, so a test gets lower floors and more
/// patience than the page gives it. `shrink` and `replay` inherit those from the run.
const PRELUDE: &str = r#"set -eu
growler() {
  case $1 in
    test) "$GROWLER" "$@" --min-ok 1 --min-exposure 0 --min-sensitivity 0 $patience ;;
    *) "$GROWLER" "$@" ;;
  esac
}
exits_with() { local code=0; "${@:2}" || code=$?; [ "$code" = "$1" ]; }
"#;

/// The page's `sh` blocks without their `cargo` commands. A comment may give a command's exit code.
fn script(page: &str) -> String {
    let text = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(page)).unwrap();
    let blocks = text.split("```sh\n").skip(1).map(|rest| rest.split("```").next().unwrap());
    let mut script = String::new();
    for line in blocks.flat_map(str::lines).filter(|line| !line.starts_with("cargo ")) {
        match line.split_once("exits with ") {
            Some((_, code)) => writeln!(script, "exits_with {code} {line}").unwrap(),
            None => writeln!(script, "{line}").unwrap(),
        }
    }
    script
}

/// Runs a script in an empty directory, and returns that and the results that it printed.
fn run(script: &str, patience: &str) -> (tempfile::TempDir, String) {
    let directory = tempfile::tempdir().unwrap();
    let output = Command::new("bash")
        .args(["-xc", &format!("{PRELUDE}{script}")])
        .env("GROWLER", env!("CARGO_BIN_EXE_growler"))
        .env("COLUMNS", "100")
        .env("patience", patience)
        .env_remove("GITHUB_STEP_SUMMARY")
        .current_dir(directory.path())
        .stdin(Stdio::null())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}{}", stdout(&output), stderr(&output));
    (directory, stdout(&output))
}

#[test]
#[ignore = "long"]
fn the_commands_of_the_readme_do_what_it_says() {
    let (directory, printed) = run(&script("README.md"), "--seed 1");
    assert!(printed.lines().count() <= 45 && printed.contains("partition"), "{printed}");
    let report = std::fs::read_to_string(directory.path().join("runs/latest/index.html")).unwrap();
    assert!(report.contains("id=\"finding-1\""));
}

#[test]
#[ignore = "long"]
fn the_commands_of_the_tutorial_do_what_it_says() {
    let mut script = script("docs/guides/tutorial.md");
    // On a busy machine, the first failover comes later, and fewer runs fit into a budget.
    let longer = [("--time 10s", "--time 20s"), ("--budget 90s", "--budget 20m --repeat 3")];
    for (written, replacement) in longer {
        assert!(script.contains(written), "the tutorial no longer has `{written}`");
        script = script.replace(written, replacement);
    }
    let example = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/tutorial");
    let copy = format!("cp '{example}/server.py' '{example}/cluster.toml' .\n");
    let (_, printed) = run(&format!("{copy}{script}"), "--recovery 60s");
    assert!(printed.contains("would pass without a fix"), "{printed}");
}

#[test]
#[ignore = "long"]
fn the_commands_of_the_guide_to_convergence_do_what_it_says() {
    // The reader's own cluster is not part of the guide.
    let script = script("docs/guides/convergence.md");
    let bundled: Vec<&str> = script.lines().filter(|line| !line.contains("--cluster")).collect();
    let (_, printed) = run(&bundled.join("\n"), "--seed 1 --recovery 20s");
    assert!(
        printed.contains("converged within") && printed.contains("a replica missed this write"),
        "{printed}"
    );
}
