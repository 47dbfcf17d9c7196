//! What the end-to-end tests share: the binary, runs in a folder of their own, and conditions to wait for.
#![allow(clippy::unwrap_used, dead_code, unreachable_pub, reason = "each test file uses its own part")]

pub mod fixture;
pub mod hostile;
pub mod http;
#[path = "../../../tools/support/test-modules/oracle_scale.rs"]
pub mod oracle_scale;
#[path = "../../../tools/support/test-modules/ports.rs"]
pub mod ports;
pub mod schema;
#[path = "../../../tools/support/test-modules/skip.rs"]
pub mod skip;
pub mod store;
mod test_run;
pub mod wire;

use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::LazyLock;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

pub use test_run::TestRun;

/// Spares a run with `--min-sensitivity 0` the measurement. The runs of a suite or an audit inherit it.
pub const SKIP_SENSITIVITY: &str = "GROWLER_TEST_SKIP_SENSITIVITY";

/// Generous: these tests share two cores with others.
pub const PATIENCE: Duration = Duration::from_secs(90);

/// The `growler` binary with these arguments.
pub fn growler(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_growler"));
    command
        .args(arguments)
        .env_remove("GITHUB_STEP_SUMMARY")
        .env_remove("COLUMNS")
        .env_remove("RUST_LOG")
        .env(SKIP_SENSITIVITY, "1");
    command.env("PATH", &*SEARCH_PATH);
    command
}

/// `PATH`, after the directory of the real `python3`. Tests start many clients, and a shim such as pyenv's takes longer to
/// start than Python does.
static SEARCH_PATH: LazyLock<String> = LazyLock::new(|| {
    let path = std::env::var("PATH").unwrap();
    let script = "import os, sys; print(os.path.dirname(sys.executable), end='')";
    match Command::new("python3").args(["-c", script]).output() {
        Ok(output) if output.status.success() => format!("{}:{path}", stdout(&output)),
        _ => path,
    }
});

/// Runs it to its end.
pub fn run(arguments: &[&str]) -> Output {
    growler(arguments).stdin(Stdio::null()).output().unwrap()
}

pub fn code(status: ExitStatus) -> i32 {
    status.code().unwrap_or(-1)
}

pub fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

pub fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// A run in the background whose progress can be waited for.
pub struct Running {
    child: Child,
    lines: Receiver<String>,
    seen: Vec<String>,
}

impl Running {
    pub fn start(arguments: &[&str]) -> Self {
        Self::of(growler(arguments))
    }

    /// This command, which needs nothing but its streams.
    pub fn of(mut command: Command) -> Self {
        let mut child =
            command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let (sender, lines) = channel();
        let stderr = child.stderr.take().unwrap();
        std::thread::spawn(move || {
            for line in BufReader::new(stderr).lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    return;
                }
            }
        });
        Self { child, lines, seen: Vec::new() }
    }

    pub fn pid(&self) -> Pid {
        Pid::from_raw(i32::try_from(self.child.id()).unwrap())
    }

    /// Waits until a line of progress begins so.
    pub fn wait_for_line(&mut self, beginning: &str) {
        let deadline = Instant::now() + PATIENCE;
        while let Ok(line) = self.lines.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
            let found = line.starts_with(beginning);
            self.seen.push(line);
            if found {
                return;
            }
        }
        panic!("no line began with `{beginning}`; there were: {:#?}", self.seen);
    }

    pub fn signal(&self, signal: Signal) {
        kill(self.pid(), signal).unwrap();
    }

    /// Waits for the end.
    pub fn wait(mut self) -> (ExitStatus, Vec<String>) {
        let deadline = Instant::now() + PATIENCE;
        loop {
            if let Some(status) = self.child.try_wait().unwrap() {
                self.seen.extend(self.lines.iter());
                return (status, self.seen);
            }
            if Instant::now() > deadline {
                let _ = self.child.kill();
                panic!("growler did not end within {PATIENCE:?}; it said: {:#?}", self.seen);
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

/// Waits until something holds.
pub fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    let mut pause_ms = 20;
    while !holds() {
        assert!(Instant::now() < deadline, "never: {what}");
        std::thread::sleep(Duration::from_millis(pause_ms));
        // Many conditions start a process or open a connection.
        pause_ms = (pause_ms + 10).min(100);
    }
}

/// Processes whose command line holds this text: a run's own folder tells its nodes from those of others.
pub fn processes_with(text: &str) -> Vec<Pid> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir("/proc").unwrap().flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|n| n.parse::<i32>().ok()) else { continue };
        let mut line = Vec::new();
        if let Ok(mut file) = std::fs::File::open(entry.path().join("cmdline")) {
            let _ = file.read_to_end(&mut line);
        }
        if String::from_utf8_lossy(&line).contains(text) {
            found.push(Pid::from_raw(pid));
        }
    }
    found
}

/// The children of a process.
pub fn children_of(parent: Pid) -> Vec<Pid> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir("/proc").unwrap().flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|n| n.parse::<i32>().ok()) else { continue };
        let Ok(stat) = std::fs::read_to_string(entry.path().join("stat")) else { continue };
        // The fields after the name, which is in brackets: state, parent, …
        let ppid =
            stat.rsplit_once(')').and_then(|(_, rest)| rest.split_whitespace().nth(1)?.parse::<i32>().ok());
        if ppid == Some(parent.as_raw()) {
            found.push(Pid::from_raw(pid));
        }
    }
    found
}

/// The one-letter state of a process: `T` is stopped.
pub fn state_of(pid: Pid) -> Option<char> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    stat.rsplit_once(')')?.1.trim_start().chars().next()
}

pub fn exists(pid: Pid) -> bool {
    state_of(pid).is_some_and(|s| s != 'Z')
}

/// The newest run under this folder.
pub fn latest(out: &Path) -> PathBuf {
    std::fs::canonicalize(out.join("latest")).unwrap()
}

/// A file of JSON.
pub fn json(path: &Path) -> serde_json::Value {
    serde_json::from_slice(&std::fs::read(path).unwrap_or_else(|e| panic!("{}: {e}", path.display())))
        .unwrap()
}
