//! Runs growler as a child process of the suite.
//!
//! The child has its own process group, so Ctrl-C on the terminal reaches only the suite, which forwards it. As for
//! `growler test`, the first ends the run gracefully and the second at once. The child dies with the suite, whatever
//! kills that. It prints its results, and reports its directory and its warnings in a status
//! file. Its standard error is kept in a log, and is only ever quoted.

use std::ffi::OsString;
use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, SeekFrom};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::Context;
use growler_nemesis::platform::die_with_parent;
use growler_results::verdict::Verdict;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::io::AsyncReadExt;
use tokio::process::{Child, Command};

use super::outcome::{self, Exit, Outcome};
use crate::interrupt::Interrupt;
use crate::status_file::{self, Record};

/// How much of the end of a child's standard error is read.
const TAIL_BYTES: u64 = 4096;
/// How many lines of that are quoted.
const TAIL_LINES: usize = 3;
/// How many of a child's warnings are reported. The rest are counted.
const WARNINGS_MAX: usize = 10;

/// A child that has ended, or could not be started.
#[derive(Debug)]
pub(crate) struct Ended {
    pub(crate) outcome: Outcome,
    /// The end of its standard error on one line, or why it could not be run.
    pub(super) stderr_tail: String,
    pub(super) took: Duration,
}

/// Runs growler with these arguments to its end. Call it on the main thread: the child dies with its thread.
///
/// An interruption sends it `signal`: SIGINT if it has faults to heal and a history to keep, SIGKILL if it only reads.
pub(crate) async fn run(arguments: &[String], log: &Path, interrupt: &Interrupt, signal: Signal) -> Ended {
    try_run(arguments, log, interrupt, signal).await.unwrap_or_else(|e| {
        let why = format!("{e:#}");
        Ended {
            outcome: Outcome::failure(Verdict::Environment, why.clone()),
            stderr_tail: why,
            took: Duration::ZERO,
        }
    })
}

async fn try_run(
    arguments: &[String],
    log: &Path,
    interrupt: &Interrupt,
    signal: Signal,
) -> anyhow::Result<Ended> {
    let program = std::env::current_exe().context("growler cannot find its own executable")?;
    let kept = OpenOptions::new().create(true).append(true).open(log);
    let kept = kept.with_context(|| format!("cannot write {}", log.display()))?;
    // The child inherits the lock, which tells `--resume` that it is alive. A file system without locks cannot resume.
    let _ = kept.try_lock_shared();
    let log_start = kept.metadata()?.len();
    let mut command = std::process::Command::new(program);
    let mut option = OsString::from(status_file::OPTION);
    option.push(status_file_of(log));
    command.arg(option).args(arguments).process_group(0);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(kept);
    // The suite writes one summary for all its runs.
    command.env_remove("GITHUB_STEP_SUMMARY");
    die_with_parent(&mut command);
    let started = Instant::now();
    let mut command = Command::from(command);
    let mut child = command.kill_on_drop(true).spawn().context("cannot start a run")?;
    let mut stdout = child.stdout.take().expect("it is piped");
    let mut output = Vec::new();
    let (read, exit) = tokio::join!(stdout.read_to_end(&mut output), wait(&mut child, interrupt, signal));
    let (exit, took) = (exit?, started.elapsed());
    read?;
    let stderr_tail = log_tail(log, log_start).unwrap_or_default();
    Ok(Ended { outcome: outcome::read(exit, &output, &stderr_tail), stderr_tail, took })
}

/// Waits for the child to exit, and forwards interruptions to it.
async fn wait(child: &mut Child, interrupt: &Interrupt, signal: Signal) -> std::io::Result<Exit> {
    let mut sent = 0;
    loop {
        tokio::select! {
            status = child.wait() => return Ok(exit(status?, (sent > 0).then_some(signal))),
            () = interrupt.wait(), if sent == 0 => (),
            () = interrupt.wait_insisted(), if sent == 1 => (),
        }
        sent += 1;
        // The id is valid until `wait` above reaps the child.
        if let Some(pid) = child.id().and_then(|id| i32::try_from(id).ok()) {
            // One that has just ended needs no signal.
            let _ = kill(Pid::from_raw(pid), signal);
        }
    }
}

/// Classifies an exit. A child that gets SIGINT before it has installed its handler dies of that signal.
fn exit(status: ExitStatus, sent: Option<Signal>) -> Exit {
    match (status.code(), status.signal()) {
        (Some(code), _) => Exit::Code(code),
        (None, Some(signal)) if sent.is_some_and(|sent| sent as i32 == signal) => Exit::Interrupted,
        (None, signal) => Exit::Signal(signal.unwrap_or_default()),
    }
}

/// The status file of the children that write to this log.
pub(super) fn status_file_of(log: &Path) -> PathBuf {
    log.with_extension("jsonl")
}

/// The warnings of the children that write to this log.
pub(crate) fn warnings(log: &Path) -> Vec<String> {
    let mut found = status_file::read(&status_file_of(log)).filter_map(|record| match record {
        Record::Warning(message) => Some(format!("warning: {message}")),
        Record::Run(_) => None,
    });
    let mut warnings: Vec<String> = found.by_ref().take(WARNINGS_MAX).collect();
    if let more @ 1.. = found.count() {
        warnings.push(format!("{more} more warnings are in {}", log.display()));
    }
    warnings
}

/// The last lines of a log after the offset `from`, joined into one.
fn log_tail(log: &Path, from: u64) -> std::io::Result<String> {
    let mut file = File::open(log)?;
    let length = file.metadata()?.len();
    file.seek(SeekFrom::Start(from.max(length.saturating_sub(TAIL_BYTES))))?;
    let mut bytes = Vec::new();
    file.take(TAIL_BYTES).read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    Ok(lines[lines.len().saturating_sub(TAIL_LINES)..].join("; "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_come_from_the_status_file_and_the_excess_is_counted() {
        let directory = tempfile::tempdir().unwrap();
        let log = directory.path().join("run.log");
        std::fs::write(&log, "growler: warning: only in the log\n").unwrap();
        let busy = "{\"warning\":\"cannot remove x: busy\"}\n".repeat(12);
        let records = format!("{{\"run\":\"a/b\"}}\n{{\"warning\":\"first\"}}\n{busy}");
        std::fs::write(status_file_of(&log), records).unwrap();
        let found = warnings(&log);
        assert_eq!(found[..2], ["warning: first", "warning: cannot remove x: busy"]);
        assert!(found[WARNINGS_MAX].starts_with("3 more warnings are in "), "{found:?}");
    }
}
