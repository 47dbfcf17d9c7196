//! The limits of inputs (`docs/reference/limits.md`), and results that cannot be written.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::process::{Output, Stdio};

use crate::support::{code, growler, stderr, stdout};

const HISTORY: &str = r#"{"process":0,"type":"invoke","f":"write","value":1}
{"process":0,"type":"ok","f":"write","value":1}
{"process":0,"type":"invoke","f":"read"}
{"process":0,"type":"ok","f":"read","value":1}
"#;

/// The exit code and the standard error of a command in `directory`.
fn outcome(directory: &Path, words: &str, stdout: impl Into<Stdio>) -> (i32, String) {
    let mut command = growler(&Vec::from_iter(words.split(' ')));
    let output = command.current_dir(directory).stdin(Stdio::null()).stdout(stdout).output().unwrap();
    (code(output.status), stderr(&output))
}

fn assert_rejected(directory: &Path, words: &str, reason: &str) {
    let (code, said) = outcome(directory, words, Stdio::null());
    assert!(code == 254 && said.contains(reason), "{words}: {code} {said}");
}

#[test]
fn a_file_beyond_its_limit_is_rejected_unread() {
    let directory = tempfile::tempdir().unwrap();
    for name in ["huge", "huge.yaml", ".env"] {
        File::create(directory.path().join(name)).unwrap().set_len(1 << 40).unwrap();
    }
    fs::write(directory.path().join("small.yaml"), "services: {}").unwrap();
    let cases = [
        ("test --dry-run --cluster huge", 1),
        ("test --dry-run --cluster /dev/zero", 1),
        ("test --dry-run --cluster huge.yaml", 4),
        ("test --dry-run --cluster small.yaml", 4),
        ("test --dry-run --plan huge", 128),
        ("test --dry-run --baseline huge", 128),
        ("suite --dry-run huge", 1),
    ];
    for (words, mib) in cases {
        assert_rejected(directory.path(), words, &format!("it exceeds the limit of {mib} MiB"));
    }

    fs::write(directory.path().join("history"), HISTORY.repeat(1_000)).unwrap();
    assert_rejected(
        directory.path(),
        "test --dry-run --plan history",
        "not a fault plan: trailing characters at line 2",
    );

    fs::write(directory.path().join("h.jsonl"), HISTORY).unwrap();
    for option in ["--plan", "--cluster"] {
        assert_rejected(directory.path(), &format!("test {option} h.jsonl"), "`growler check h.jsonl`");
    }
}

fn with_piped_baseline(command: &str, rest: &[&str]) -> Output {
    let (reader, mut writer) = std::io::pipe().unwrap();
    writer.write_all(br#"{"workloads": {}}"#).unwrap();
    drop(writer);
    growler(&[command, "--baseline", "/dev/stdin"]).args(rest).stdin(reader).output().unwrap()
}

#[test]
fn a_baseline_from_a_pipe_serves_every_workload() {
    let output = with_piped_baseline("test", &["--dry-run"]);
    assert_eq!(code(output.status), 0, "{}", stderr(&output));
    assert!(stdout(&output).contains("set (eventual)"), "{}", stdout(&output));
}

#[test]
fn a_baseline_from_a_pipe_serves_an_application() {
    let out = tempfile::tempdir().unwrap();
    let output = with_piped_baseline("app", &["--out", out.path().to_str().unwrap(), "--", "true"]);
    // The application sends no request, so its test is vacuous.
    assert_eq!(code(output.status), 3, "{}", stderr(&output));
}

#[test]
fn a_test_may_have_the_largest_size_and_no_more() {
    let directory = tempfile::tempdir().unwrap();
    for count in [1_000, 1_001] {
        let nodes: String = (0..count).map(|number| format!("[nodes.n{number}]\n")).collect();
        let file = format!("[node]\nrun = 'server {{{{ port.client }}}}'\nports = ['client']\n{nodes}");
        fs::write(directory.path().join(format!("{count}.toml")), file).unwrap();
    }

    let largest = "test --dry-run --faults none --cluster 1000.toml --concurrency 100000 --keys 1000000";
    let (code, said) = outcome(directory.path(), largest, Stdio::null());
    assert_eq!(code, 0, "{said}");
    for (options, reason) in [
        ("--cluster 1001.toml", "at most 1000 nodes, not 1001"),
        ("--nodes 1000000000", "at most 1000 nodes, not 1000000000"),
        ("--nodes 100 --cells 11", "at most 1000 nodes, not 1100"),
        ("--concurrency 100001", "at most 100000"),
        ("--keys 1000001", "at most 1000000"),
    ] {
        assert_rejected(directory.path(), &format!("test --dry-run {options}"), reason);
    }
}

#[test]
fn a_result_that_cannot_be_written_is_an_environment_error_unless_its_reader_left() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("valid"), HISTORY).unwrap();
    fs::write(
        directory.path().join("invalid"),
        HISTORY.replace(r#""read","value":1"#, r#""read","value":2"#),
    )
    .unwrap();
    let cases = [
        ("check valid", [4, 0]),
        ("check valid --json", [4, 0]),
        // A violation has precedence.
        ("check invalid --json", [1, 1]),
        ("export valid --format jsonl.zst", [4, 0]),
        ("export valid --format perfetto", [4, 0]),
        ("list faults", [4, 0]),
        ("test --dry-run", [4, 0]),
        ("completions bash", [4, 0]),
        ("--help", [4, 0]),
        ("--version", [4, 0]),
    ];
    for (words, [when_full, when_closed]) in cases {
        let (code, said) = outcome(directory.path(), words, File::create("/dev/full").unwrap());
        let complaints = said.matches("cannot write to standard output: No space left").count();
        assert_eq!((code, complaints), (when_full, 1), "{words}: {said}");

        let (reader, closed) = std::io::pipe().unwrap();
        drop(reader);
        let (code, said) = outcome(directory.path(), words, closed);
        assert!(code == when_closed && !said.contains("standard output"), "{words}: {code} {said}");
    }
}

#[test]
fn an_output_replaces_neither_a_pipe_nor_a_link() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name| directory.path().join(name);
    fs::write(path("history"), HISTORY).unwrap();
    fs::write(path("target"), "").unwrap();
    std::os::unix::fs::symlink("target", path("link")).unwrap();
    nix::unistd::mkfifo(&path("pipe"), nix::sys::stat::Mode::S_IRWXU).unwrap();

    for name in ["link", "pipe"] {
        assert_rejected(directory.path(), &format!("check history --html {name}"), "not a regular file");
    }
    assert_eq!(outcome(directory.path(), "export history --format jsonl --out link", Stdio::null()).0, 0);
    assert!(path("link").is_symlink() && fs::read_to_string(path("target")).unwrap().lines().count() == 4);

    assert_rejected(directory.path(), "export history --format jsonl --key absent --out link", "absent");
    assert_eq!(fs::read_to_string(path("target")).unwrap().lines().count(), 4);

    let mut captured = File::create_new(path("captured")).unwrap();
    std::os::unix::fs::symlink("/dev/fd/1", path("stdout")).unwrap();
    let words = "export history --format jsonl --out stdout";
    assert_eq!(outcome(directory.path(), words, captured.try_clone().unwrap()).0, 0);
    assert_eq!(std::io::read_to_string(&mut captured).unwrap().lines().count(), 4);
}
