//! Runs the cluster file's commands on the host.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};

use super::private_file::private_file;
use crate::platform::Tripwire;
use crate::platform::mark::Mark;

/// The most bytes that are read of each output.
const OUTPUT_MAX: usize = 4096;
const GATE: &str = "read -r _ || exit; exec </dev/null; ";

pub(super) struct Output {
    pub(super) status: ExitStatus,
    pub(super) stdout: String,
    pub(super) stderr: String,
}

impl Output {
    pub(super) fn failure(&self, command: &str) -> String {
        format!("`{command}` failed on the host ({}): {}", self.status, self.stderr)
    }

    pub(super) fn success(&self, command: &str) -> Result<(), String> {
        if self.status.success() { Ok(()) } else { Err(self.failure(command)) }
    }
}

/// A running command. It continues if this is dropped, or the agent dies.
pub(super) struct Job<'a> {
    command: &'a str,
    child: Child,
    stdout: File,
    stderr: File,
}

impl<'a> Job<'a> {
    pub(super) fn spawn(command: &'a str, directory: &Path, mark: Mark) -> Result<Self, String> {
        let mut shell = shell(command);
        mark.apply_to(shell.as_std_mut());
        Self::of(shell, command, directory)
    }

    fn of(shell: Command, command: &'a str, directory: &Path) -> Result<Self, String> {
        Self::try_spawn(shell, command, directory)
            .map_err(|e| format!("cannot run `{command}` on the host: {e}"))
    }

    fn try_spawn(mut shell: Command, command: &'a str, directory: &Path) -> io::Result<Self> {
        let stdout = output_file(directory)?;
        let stderr = output_file(directory)?;
        let child = shell.stdout(stdout.try_clone()?).stderr(stderr.try_clone()?).spawn()?;
        Ok(Self { command, child, stdout, stderr })
    }

    pub(super) fn pid(&self) -> Option<u32> {
        self.child.id()
    }

    /// Kills it at the time limit, with its process group.
    pub(super) async fn wait(mut self, limit: Duration) -> Result<Output, String> {
        if let Ok(output) = tokio::time::timeout(limit, self.output()).await {
            return output;
        }

        if let Some(group) = group(&self.child) {
            let _ = killpg(group, Signal::SIGKILL);
        }
        Err(format!("`{}` timed out on the host after {limit:?}", self.command))
    }

    pub(super) async fn output(&mut self) -> Result<Output, String> {
        let status = self.child.wait().await.map_err(|e| format!("`{}`: {e}", self.command))?;
        Ok(Output { status, stdout: read(&self.stdout), stderr: read(&self.stderr) })
    }
}

/// Runs a command that dies with this call and with the agent, so that it cannot act after a heal.
pub(super) async fn run(command: &str, directory: &Path, limit: Duration) -> Result<Output, String> {
    // It waits for a line, since the agent could die before the tripwire is armed.
    let mut gated = shell(&format!("{GATE}{command}"));
    gated.stdin(Stdio::piped());
    let mut job = Job::of(gated, command, directory)?;

    let _tripwire = group(&job.child).and_then(Tripwire::arm);
    if let Some(mut gate) = job.child.stdin.take() {
        // After a syntax error it is gone, and its status says so.
        let _ = gate.write_all(b"\n").await;
    }
    job.wait(limit).await
}

/// Whether a process is the shell of any agent's [`run`]. A `pgrep -f` finds that of a concurrent lookup.
pub(super) fn is_gated(pid: u32) -> bool {
    fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|line| String::from_utf8_lossy(&line).contains(GATE))
}

pub(super) fn shell(command: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", command]).stdin(Stdio::null());
    detach(&mut shell);
    shell
}

/// The process group of a detached child.
pub(super) fn group(child: &Child) -> Option<Pid> {
    child.id().map(|pid| Pid::from_raw(pid.cast_signed()))
}

/// Gives the command a session of its own, which no hangup of the agent's reaches.
#[allow(unsafe_code)]
pub(crate) fn detach(command: &mut Command) {
    // SAFETY: between fork and exec, the hook makes one async-signal-safe system call.
    unsafe {
        command.pre_exec(|| nix::unistd::setsid().map(drop).map_err(io::Error::from));
    }
}

/// A file without a name. A daemon would hold a pipe open, and get SIGPIPE once the agent is gone.
fn output_file(directory: &Path) -> io::Result<File> {
    let path = directory.join(format!("{:016x}.output", rand::random::<u64>()));
    let file = private_file().open(&path)?;
    fs::remove_file(path)?;
    Ok(file)
}

fn read(file: &File) -> String {
    let mut bytes = [0; OUTPUT_MAX];
    let length = file.read_at(&mut bytes, 0).unwrap_or(0);

    // A part of a process id would name a stranger.
    let last_space = bytes.iter().rposition(u8::is_ascii_whitespace).filter(|_| length == OUTPUT_MAX);
    String::from_utf8_lossy(&bytes[..last_space.unwrap_or(length)]).trim().to_owned()
}
