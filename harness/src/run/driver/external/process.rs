//! One client process: a line in, a line out, each with a deadline and a size limit.
//!
//! Starting, `set-up` and `tear-down` may each take three times `--recovery`.
//!
//! Growler redacts the secrets that it recognizes in a client's command, errors and log.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use growler_clock::timeout;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::task::JoinHandle;

use super::log::Log;
use crate::platform::supervisor::{GRACE, Supervisor};
use crate::spec::ClientCommand;

/// The size limit of one response, in bytes.
const LONGEST_LINE: u64 = 1 << 20;

/// How a client broke the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Breach {
    Silence,
    Exit,
    Garbage,
    /// It reported success, with a result that the history cannot hold.
    UnusableResult,
}

/// A running client. Dropping it kills all its processes.
pub(super) struct Process {
    child: Child,
    stdin: Option<ChildStdin>,
    stdout: BufReader<ChildStdout>,
    stderr: JoinHandle<()>,
    /// None once it has been killed.
    supervisor: Option<Supervisor>,
}

impl Process {
    pub(super) fn spawn(client: &ClientCommand, log: &Arc<Log>) -> io::Result<Self> {
        let supervisor = Supervisor::start()?;
        let mut command = Command::from(supervisor.piped_shell(&client.command));
        let mut child = command.current_dir(&client.folder).kill_on_drop(true).spawn()?;

        let stdout = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let stderr = child.stderr.take().ok_or(io::ErrorKind::BrokenPipe)?;
        Ok(Self {
            stdin: child.stdin.take(),
            stdout: BufReader::new(stdout),
            stderr: tokio::spawn(Arc::clone(log).follow(stderr)),
            child,
            supervisor: Some(supervisor),
        })
    }

    /// Sends the line `request`, and returns the line that the client responds with. An error holds the kind of protocol
    /// violation, and a description that is phrased to follow "the client". After an error, the process must not be used again.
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

    /// Closes the client's standard input, which asks it to exit. Waits up to `GRACE` for that, then kills what is left.
    pub(super) async fn close(mut self) {
        self.stdin = None;
        let _ = timeout(GRACE, self.child.wait()).await;
        self.kill().await;
    }

    /// Kills the client's processes, and waits up to `GRACE` for the rest of its standard error to be logged.
    pub(super) async fn kill(mut self) {
        if let Some(supervisor) = self.supervisor.take() {
            supervisor.stop().await;
        }
        let _ = timeout(GRACE, async { tokio::join!(self.child.wait(), &mut self.stderr) }).await;
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Some(supervisor) = self.supervisor.take() {
            supervisor.stop_in_background();
        }
        self.stderr.abort();
    }
}
