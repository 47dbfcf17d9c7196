//! Runs the alarm command once, within a time limit.

use std::process::Stdio;
use std::time::Duration;

use tokio::io::AsyncWriteExt;

use crate::platform::output_tail::OutputTail;
use crate::platform::supervisor::{DaemonStarter, shell};

/// A longer line of standard error is not quoted. A cut could split a secret.
const QUOTED_BYTES_MAX: usize = 2048;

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
    let mut command = shell(command);
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    // It may deliver the alarm in the background.
    let mut process = DaemonStarter::spawn(command).map_err(|e| format!("could not be started: {e}"))?;
    let mut stdin = process.child.stdin.take().expect("it is piped");
    let mut stderr = process.child.stderr.take().expect("it is piped");

    let tail = OutputTail::default();
    let write = async move {
        // A command need not read its input.
        let _ = stdin.write_all(input).await;
    };
    let pipes = async {
        tokio::join!(write, tail.follow(&mut stderr));
        std::future::pending().await
    };
    let status = tokio::select! {
        biased;
        status = process.wait(limit) => status,
        never = pipes => never,
    };

    let failure = match status {
        Ok(Some(status)) if status.success() => return Ok(()),
        Ok(Some(status)) => format!("failed ({status})"),
        Ok(None) => format!("was killed after {limit:.1?} (--alarm-timeout)"),
        Err(e) => format!("could not be waited for: {e}"),
    };

    let _ = tokio::time::timeout(LAST_OUTPUT, tail.follow(&mut stderr)).await;
    Err(match tail.text().trim().lines().next_back() {
        Some(line) if line.len() < QUOTED_BYTES_MAX => format!("{failure}: {line}"),
        _ => failure,
    })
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
