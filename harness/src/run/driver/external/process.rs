//! One client process: a line in, a line out, each with a deadline and a size limit.
//!
//! A parent-death signal would reach only the shell, not what the command starts. So a watchdog leads the client's process
//! group, and kills the group when its pipe from growler closes: also after `kill -9`.

use std::io;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::log::Log;
use crate::spec::ClientCommand;

/// Bytes of one response.
const LONGEST_LINE: u64 = 1 << 20;
/// How long a process gets to exit, and its last words to arrive.
const GRACE: Duration = Duration::from_secs(1);
const WATCHDOG: &str = "read -r _; kill -s KILL 0";

/// How a client broke the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Breach {
    Silence,
    Exit,
    Garbage,
    /// It reported success, with a result that the history cannot hold.
    UnusableResult,
}

/// A running client. Dropping it kills its whole process group.
pub(super) struct Process {
    child: Child,
    stdin: Option<ChildStdin>,
    stdout: BufReader<ChildStdout>,
    stderr: JoinHandle<()>,
    group: Pid,
    /// Never waited for, so that the group's id cannot be reused.
    _watchdog: Child,
}

impl Process {
    pub(super) fn spawn(client: &ClientCommand, log: &Arc<Log>) -> io::Result<Self> {
        let shell = |script: &str, group: i32| {
            let mut command = Command::new("/bin/sh");
            command.args(["-c", script]).stdin(Stdio::piped()).process_group(group);
            command
        };
        let watchdog = shell(WATCHDOG, 0).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        let group = watchdog.id().ok_or(io::ErrorKind::NotFound)?.cast_signed();
        let mut command = shell(&client.command, group);
        let mut child =
            command.current_dir(&client.folder).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let (stdout, stderr) =
            child.stdout.take().zip(child.stderr.take()).ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(Self {
            stdin: child.stdin.take(),
            stdout: BufReader::new(stdout),
            stderr: tokio::spawn(Arc::clone(log).follow(stderr)),
            child,
            group: Pid::from_raw(group),
            _watchdog: watchdog,
        })
    }

    /// Sends a line and reads one. After an error, which comes with a description, the process is of no further use.
    pub(super) async fn exchange(
        &mut self,
        request: &str,
        within: Duration,
    ) -> Result<Vec<u8>, (Breach, String)> {
        let mut line = Vec::new();
        let exchange = async {
            self.stdin.as_mut().ok_or(io::ErrorKind::BrokenPipe)?.write_all(request.as_bytes()).await?;
            (&mut self.stdout).take(LONGEST_LINE).read_until(b'\n', &mut line).await
        };
        match timeout(within, exchange).await {
            Err(_) => Err((Breach::Silence, format!("did not respond within {within:?}"))),
            Ok(_) if line.ends_with(b"\n") => Ok(line),
            Ok(_) if line.len() as u64 == LONGEST_LINE => {
                Err((Breach::Garbage, "sent a line of more than 1 MiB".to_owned()))
            }
            Ok(_) => Err((
                Breach::Exit,
                match timeout(GRACE, self.child.wait()).await {
                    Ok(Ok(status)) => format!("exited ({status})"),
                    _ => "closed its stdin or stdout".to_owned(),
                },
            )),
        }
    }

    /// Closes its input, which asks it to exit, and kills what is left after a moment.
    pub(super) async fn close(mut self) {
        self.stdin = None;
        let _ = timeout(GRACE, self.child.wait()).await;
        self.kill().await;
    }

    /// Kills the group, and waits for the rest of its log.
    pub(super) async fn kill(mut self) {
        let _ = killpg(self.group, Signal::SIGKILL);
        let _ = timeout(GRACE, async { tokio::join!(self.child.wait(), &mut self.stderr) }).await;
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = killpg(self.group, Signal::SIGKILL);
        self.stderr.abort();
    }
}
