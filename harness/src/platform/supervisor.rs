//! Starts and kills users' commands.
//!
//! Clients, models and applications run under a [`Supervisor`], and nothing that they start outlives it. A parent-death signal
//! would reach only the shell. So a watchdog leads their process group, and kills it when its socket to growler closes, also
//! after `kill -9`. A process that left the group, as `timeout` does, is found by a variable in its environment.
//!
//! The exception is a [`DaemonStarter`]: what a cluster's or an alarm's command leaves in the background must keep running.

use std::io::{self, Read};
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use growler_nemesis::platform::descendants;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Pid, getsid};

use super::KILL_MARKED;

/// How long a process gets to exit, and its last output to arrive.
pub(crate) const GRACE: Duration = Duration::from_secs(1);
/// How long the watchdog may search for marked processes.
const SEARCH_MAX: Duration = Duration::from_secs(10);
const MARK_VALUE: &str = "1";

/// The command that runs a user's script.
pub(crate) fn shell(script: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    // The last argument is the shell's name in its messages.
    command.args(["-c", script, "sh"]);
    command
}

/// It survives signals to its whole group. A second search catches what was started during the first.
fn watchdog_script() -> String {
    format!(
        "trap '' HUP INT QUIT TERM TSTP TTIN TTOU; trap 'kill -s KILL 0' EXIT; read -r _\n\
         for pass in 1 2; do {{ {KILL_MARKED}; }} || break; done"
    )
}

/// Owns commands and all that they start. Dropping it kills them, which blocks for some milliseconds.
pub(crate) struct Supervisor {
    /// Reaped last, so that the group's id cannot be reused.
    watchdog: Child,
    socket: UnixStream,
    /// The variable's name. It is unique, so a growler inside a command does not replace it.
    mark: String,
}

impl Supervisor {
    pub(crate) fn start() -> io::Result<Self> {
        let mark = format!("GROWLER_COMMAND_{:016X}", rand::random::<u64>());
        let (socket, other_end) = UnixStream::pair()?;
        socket.set_read_timeout(Some(SEARCH_MAX))?;

        let mut command = shell(&watchdog_script());
        command.args([&mark, MARK_VALUE]).process_group(0);
        command.stdin(OwnedFd::from(other_end)).stdout(Stdio::null()).stderr(Stdio::null());
        Ok(Self { watchdog: command.spawn()?, socket, mark })
    }

    /// A supervised script, with a pipe for each standard stream.
    pub(crate) fn piped_shell(&self, script: &str) -> Command {
        let mut command = shell(script);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        self.adopt(&mut command);
        command
    }

    /// Supervises a command that is about to be spawned.
    pub(crate) fn adopt(&self, command: &mut Command) {
        self.adopt_in_foreground(command);
        command.process_group(self.group().as_raw());
    }

    /// As [`Self::adopt`], but it stays in growler's process group, where it can use the terminal.
    pub(crate) fn adopt_in_foreground(&self, command: &mut Command) {
        command.env(&self.mark, MARK_VALUE);
    }

    fn group(&self) -> Pid {
        Pid::from_raw(self.watchdog.id().cast_signed())
    }

    /// Blocks until every process has been sent SIGKILL.
    pub(crate) fn kill(&self) {
        // A stopped watchdog could not search. Its socket closes when it has finished.
        let _ = kill(self.group(), Signal::SIGCONT);
        let _ = self.socket.shutdown(Shutdown::Write);
        let _ = (&self.socket).read_to_end(&mut Vec::new());

        // The watchdog may be stuck, or have been killed.
        let _ = killpg(self.group(), Signal::SIGKILL);
    }

    /// Kills every process without blocking the runtime.
    pub(crate) async fn stop(self) {
        let _ = tokio::task::spawn_blocking(|| drop(self)).await;
    }

    /// As [`Self::stop`], for a caller that cannot wait.
    pub(crate) fn stop_in_background(self) {
        match tokio::runtime::Handle::try_current() {
            Ok(runtime) => drop(runtime.spawn_blocking(|| drop(self))),
            Err(_) => drop(self),
        }
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.kill();
        let _ = self.watchdog.wait();
    }
}

/// A command that may start daemons. If it ends by itself, they keep running. If it times out or is dropped, it is killed with
/// its descendants, except for those that have detached into a session of their own.
pub(crate) struct DaemonStarter {
    pub(crate) child: tokio::process::Child,
}

impl DaemonStarter {
    pub(crate) fn spawn(mut command: Command) -> io::Result<Self> {
        // In a group of its own, it is not interrupted by Ctrl-C.
        command.process_group(0);
        Ok(Self { child: tokio::process::Command::from(command).spawn()? })
    }

    /// Its exit status, or none if it was killed at the time limit.
    pub(crate) async fn wait(mut self, limit: Duration) -> io::Result<Option<ExitStatus>> {
        if let Ok(status) = tokio::time::timeout(limit, self.child.wait()).await {
            return status.map(Some);
        }

        self.kill();
        let _ = tokio::time::timeout(GRACE, self.child.wait()).await;
        Ok(None)
    }

    fn kill(&self) {
        // A child has an id until it is reaped, and so long the group's id is its own.
        let Some(id) = self.child.id() else { return };
        let group = Pid::from_raw(id.cast_signed());

        // Orphans could no longer be traced to the group.
        let processes = descendants(group);
        let _ = killpg(group, Signal::SIGKILL);
        for process in processes {
            if getsid(Some(process)) == getsid(None) {
                let _ = kill(process, Signal::SIGKILL);
            }
        }
    }
}

impl Drop for DaemonStarter {
    fn drop(&mut self) {
        self.kill();
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};

    use super::*;

    /// Starts a script, and waits for its first line. Its output ends only when all its processes have.
    fn start(script: &str) -> (DaemonStarter, BufReader<UnixStream>) {
        let (ours, theirs) = UnixStream::pair().unwrap();
        ours.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        let mut command = shell(script);
        command.stdout(OwnedFd::from(theirs));
        let starter = DaemonStarter::spawn(command).unwrap();

        let mut output = BufReader::new(ours);
        output.read_line(&mut String::new()).unwrap();
        (starter, output)
    }

    #[tokio::test]
    async fn a_time_limit_reaches_a_process_that_left_the_group() {
        let (starter, output) = start("timeout 90 sh -c 'echo; sleep 30; echo survived'; true");
        assert_eq!(starter.wait(Duration::ZERO).await.unwrap(), None);
        assert_eq!(io::read_to_string(output).unwrap(), "");
    }

    #[tokio::test]
    async fn a_daemon_outlives_its_command() {
        let (starter, output) = start("(echo; sleep 1; echo survived) &");
        assert!(starter.wait(Duration::from_secs(60)).await.unwrap().is_some());
        assert_eq!(io::read_to_string(output).unwrap(), "survived\n");
    }
}
