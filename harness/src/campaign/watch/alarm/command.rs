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

/// Finds a syntax error at the start, and not at the first alarm. Runs nothing.
pub(super) fn check(command: &str) -> anyhow::Result<()> {
    let output = std::process::Command::new("sh").args(["-n", "-c", command]).stdin(Stdio::null()).output();
    let output = output.map_err(|e| anyhow::anyhow!("--on-alarm needs `sh`: {e}"))?;
    // Some shells quote the whole command after the first line.
    let stderr = String::from_utf8_lossy(&output.stderr);
    let why = stderr.lines().next().unwrap_or_default();
    anyhow::ensure!(output.status.success(), "--on-alarm is not a valid shell command: {why}");
    Ok(())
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
    fn a_syntax_error_is_found_without_running_anything() {
        assert!(check("exit 1").is_ok());
        assert!(check("echo 'open").is_err());
    }
}
