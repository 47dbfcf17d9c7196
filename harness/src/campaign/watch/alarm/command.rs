//! Runs the alarm command once, within a time limit.

use std::process::Stdio;
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{ChildStderr, Command};

/// How much of the command's standard error is kept for the warning.
const STDERR_BYTES_MAX: usize = 2048;

/// The time limit for reading what an exited command left in its pipe.
const LAST_OUTPUT: Duration = Duration::from_millis(20);

/// Finds a syntax error or a missing program. Runs nothing of the command.
pub(super) fn check(flag: &str, command: &str) -> anyhow::Result<()> {
    let shell = |arguments: &[&str]| {
        let output = std::process::Command::new("sh").args(arguments).stdin(Stdio::null()).output();
        output.map_err(|e| anyhow::anyhow!("{flag} needs `sh`: {e}"))
    };
    let output = shell(&["-n", "-c", command])?;
    // Some shells quote the whole command after the first line.
    let stderr = String::from_utf8_lossy(&output.stderr);
    let why = stderr.lines().next().unwrap_or_default();
    anyhow::ensure!(output.status.success(), "{flag} is not a valid shell command: {why}");
    let Some(program) = program(command) else { return Ok(()) };
    let (test, problem) = if program.contains('/') {
        (r#"test -f "$1" && test -x "$1""#, "is not an executable file")
    } else {
        (r#"command -v -- "$1""#, "is not on the PATH; write ./ before a script in this directory")
    };
    anyhow::ensure!(shell(&["-c", test, "sh", program])?.status.success(), "{flag}: `{program}` {problem}");
    Ok(())
}

/// The first word, if it certainly must be a program: it is plain text, defines nothing, and has no fallback.
fn program(command: &str) -> Option<&str> {
    let command = command.trim_start();
    let end = command.find(|c: char| !c.is_alphanumeric() && !"_./+-".contains(c)).unwrap_or(command.len());
    let (word, rest) = command.split_at(end);
    let is_whole = rest.chars().next().is_none_or(|c| c.is_whitespace() || ";|&".contains(c));
    let is_needed = !rest.trim_start().starts_with('(') && !rest.contains("||");
    (!word.is_empty() && is_whole && is_needed).then_some(word)
}

/// Blocks until the command has ended and is reaped. The error continues the sentence "the alarm command …".
pub(super) fn run(command: &str, input: &[u8], limit: Duration) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|e| format!("could not be started: {e}"))?.block_on(supervise(command, input, limit))
}

async fn supervise(command: &str, input: &[u8], limit: Duration) -> Result<(), String> {
    let mut shell = Command::new("sh");
    // In a group of its own, it is not interrupted by Ctrl-C, and can be killed with its children.
    shell.args(["-c", command]).process_group(0);
    shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = shell.spawn().map_err(|e| format!("could not be started: {e}"))?;
    let group = child.id().and_then(|id| i32::try_from(id).ok()).map(Pid::from_raw);
    let (stdin, mut stderr, mut said) = (child.stdin.take(), child.stderr.take(), Vec::new());
    let write = async {
        if let Some(mut stdin) = stdin {
            // A command need not read its input.
            let _ = stdin.write_all(input).await;
        }
    };
    let pipes = async {
        tokio::join!(write, read(&mut stderr, &mut said));
        std::future::pending().await
    };
    let status = tokio::select! {
        biased;
        status = child.wait() => Some(status),
        () = tokio::time::sleep(limit) => None,
        never = pipes => never,
    };
    let failure = match status {
        Some(Ok(status)) if status.success() => return Ok(()),
        Some(Ok(status)) => format!("failed ({status})"),
        Some(Err(e)) => format!("could not be waited for: {e}"),
        None => {
            // The shell is not reaped yet, so the group's id is still its own.
            let _ = group.map(|group| killpg(group, Signal::SIGKILL));
            let _ = child.kill().await;
            format!("was killed after {limit:.1?} (--alarm-timeout)")
        }
    };
    let _ = tokio::time::timeout(LAST_OUTPUT, read(&mut stderr, &mut said)).await;
    let said = String::from_utf8_lossy(&said);
    // The first line may have been cut, inside a secret.
    let whole = if said.len() < STDERR_BYTES_MAX { &said } else { said.split_once('\n').map_or("", |s| s.1) };
    Err(match whole.trim().lines().next_back() {
        Some(line) => format!("{failure}: {line}"),
        None => failure,
    })
}

/// Reads to the end, and keeps the last bytes.
async fn read(stderr: &mut Option<ChildStderr>, said: &mut Vec<u8>) {
    let Some(stderr) = stderr else { return };
    let mut chunk = [0; 4096];
    while let Ok(length @ 1..) = stderr.read(&mut chunk).await {
        said.extend(&chunk[..length]);
        said.drain(..said.len().saturating_sub(STDERR_BYTES_MAX));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_secs(60);

    #[test]
    fn a_command_may_ignore_more_input_than_a_pipe_holds() {
        let input = vec![b'x'; 1 << 20];
        assert_eq!(run("true", &input, LONG), Ok(()));
        let failure = run("sleep 600", &input, Duration::from_millis(50)).unwrap_err();
        assert!(failure.starts_with("was killed after"), "{failure}");
    }

    #[test]
    fn a_failure_comes_with_its_last_line() {
        let failure = run("seq 100000 >&2; echo no route >&2; exit 7", b"", LONG);
        assert_eq!(failure, Err("failed (exit status: 7): no route".to_owned()));
    }

    #[test]
    fn a_command_that_cannot_work_is_found_without_running_anything() {
        let sound =
            ["exit 1", "A=b cat", "f () { :; }; f", "if :; then :; fi", "./absent || :", "2>&1 cat", "$X"];
        for command in sound {
            assert!(check("--on-alarm", command).is_ok(), "{command}");
        }
        for command in ["echo 'open", "./absent now", "growler-absent | cat", "/", "./Cargo.toml"] {
            assert!(check("--on-alarm", command).is_err(), "{command}");
        }
    }
}
