//! Files that are made to do harm: each is refused with a sentence, or judged, in little memory and time.
//!
//! The kernel holds growler to both: the address space of the process may be [`ROOM_MB`] larger than the input, and
//! its processor time is limited, which does not depend on how busy the machine is. Who goes beyond either dies, and
//! the test fails. Growler may not flood the terminal with what is in the file either. The files are made here; most
//! of them would take gigabytes if they were read as they are.

mod files;

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::support::{code, stderr, stdout};
use files::{Case, HISTORIES, RUNS, SUITES, write};

/// Memory beside the input. The unoptimised program itself maps about 110 MB of it.
const ROOM_MB: u64 = 356;

/// Processor time, with a binary that is not optimised.
const SECONDS: u64 = 60;

/// So much may be said about a file.
const SAID_MAX: usize = 64 << 10;

/// What a command made of a file: its exit code and everything that it said.
fn outcome(command: &str, path: &Path, size: u64) -> (i32, String) {
    let limits = format!("ulimit -c 0; ulimit -t {SECONDS}; ulimit -v {}", (ROOM_MB << 10) + (size >> 10));
    let mut limited = Command::new("sh");
    limited.args(["-c", &format!("{limits}; exec \"$@\""), "sh", env!("CARGO_BIN_EXE_growler"), command]);
    limited.arg(path).env_remove("RUST_LOG").env("RUST_BACKTRACE", "0");
    let output = limited.stdin(Stdio::null()).output().unwrap();
    (code(output.status), stderr(&output) + &stdout(&output))
}

/// Runs the command on everything, and gives what did not go as it should.
fn wrong(command: &str, cases: &[Case]) -> Vec<String> {
    let mut wrong = Vec::new();
    for case in cases {
        let folder = tempfile::tempdir().unwrap();
        let path = write(case, folder.path());
        let size = fs::metadata(&path).map_or(0, |file| if file.is_file() { file.len() } else { 0 });
        let (code, said) = outcome(command, &path, size);
        let short: String = said.chars().take(600).collect();
        eprintln!("{command} {}: {code} {short}", case.name);
        if !case.codes.contains(&code) || !said.contains(case.says) || said.len() > SAID_MAX {
            wrong.push(format!("{command} {}: {code}, {} bytes: {short}", case.name, said.len()));
        }
    }
    wrong
}

#[test]
#[ignore = "long"]
fn histories_that_are_made_to_do_harm_do_none() {
    assert_eq!(wrong("check", HISTORIES), [""; 0]);
}

#[test]
#[ignore = "long"]
fn folders_of_runs_that_are_made_to_do_harm_do_none() {
    assert_eq!(wrong("check", RUNS), [""; 0]);
    // What a report cannot use it does without, and says so.
    let tolerant: Vec<_> = RUNS.iter().map(Case::reported).collect();
    assert_eq!(wrong("report", &tolerant), [""; 0]);
}

#[test]
#[ignore = "long"]
fn suites_that_are_made_to_do_harm_do_none() {
    assert_eq!(wrong("suite", SUITES), [""; 0]);
}

#[test]
#[ignore = "long"]
fn there_are_many_of_them_and_an_honest_history_passes_within_the_same_bounds() {
    assert!(HISTORIES.len() + RUNS.len() + SUITES.len() >= 60);
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("history.jsonl");
    let line = |n: u64, kind: &str| format!(r#"{{"process":0,"type":"{kind}","f":"write","value":{n}}}"#);
    let mut lines: Vec<_> = (0..20_000).map(|n| [line(n, "invoke"), line(n, "ok")].join("\n")).collect();
    lines.extend(["invoke", "ok"].map(|kind| line(19_999, kind).replace("write", "read")));
    fs::write(&path, lines.join("\n")).unwrap();
    let (code, said) = outcome("check", &path, 0);
    assert_eq!(code, 0, "{said}");
}
