//! A user's program that is asked from synchronous code: a line in, a line out, with a deadline and a size limit.
//!
//! As for external clients, a watchdog leads its process group, and kills the group when its pipe from growler closes.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use crate::spec::{ClientCommand, Secrets};

/// How long a program may take to be ready. It may have to compile.
pub(crate) const START: Duration = Duration::from_secs(60);
/// Bytes of one response.
const LONGEST_LINE: usize = 1 << 20;
/// Bytes that are read of a line of stderr.
const LONGEST_LOG_LINE: u64 = 8 * 1024;
/// Lines of stderr that a message quotes.
const TAIL: usize = 5;
/// Characters that a message quotes of a line.
const QUOTED: usize = 200;
/// How long a process gets to exit, and its last words to arrive.
const GRACE: Duration = Duration::from_secs(1);
const WATCHDOG: &str = "read -r _; kill -s KILL 0";

/// A running program. Dropping it kills its whole process group.
pub(crate) struct Process {
    /// The subject of sentences about it.
    name: &'static str,
    child: Child,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
    /// The last lines of its stderr, once that is closed.
    tail: Receiver<String>,
    secrets: Arc<Secrets>,
    /// Waited for last, so that the group's id cannot be reused.
    watchdog: Child,
}

impl Process {
    /// Starts a program that may know these secrets.
    pub(crate) fn spawn(
        name: &'static str,
        command: &ClientCommand,
        secrets: Secrets,
    ) -> Result<Self, String> {
        Self::launch(name, command, Arc::new(secrets)).map_err(|e| format!("{name} could not be run: {e}"))
    }

    fn launch(name: &'static str, program: &ClientCommand, secrets: Arc<Secrets>) -> io::Result<Self> {
        let shell = |script: &str, group: i32| {
            let mut command = Command::new("/bin/sh");
            command.args(["-c", script]).stdin(Stdio::piped()).process_group(group);
            command
        };
        let watchdog = shell(WATCHDOG, 0).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        let mut command = shell(&program.command, watchdog.id().cast_signed());
        let mut child =
            command.current_dir(&program.folder).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let pipes = child.stdin.take().zip(child.stdout.take()).zip(child.stderr.take());
        let ((stdin, stdout), stderr) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
        fcntl(&stdin, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        let ((sender, tail), known) = (channel(), Arc::clone(&secrets));
        std::thread::Builder::new().spawn(move || sender.send(last_lines(stderr, &known)))?;
        Ok(Self { name, child, stdin, stdout: BufReader::new(stdout), tail, secrets, watchdog })
    }

    /// Sends a line and reads one. The error is a predicate for [`Self::fail`].
    pub(crate) fn exchange(&mut self, request: &str, within: Duration) -> Result<Vec<u8>, String> {
        let deadline = Instant::now() + within;
        let silent = || format!("did not respond within {within:?}");
        let mut rest = request.as_bytes();
        while !rest.is_empty() {
            match self.stdin.write(rest) {
                Ok(written) => rest = &rest[written..],
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => {
                    is_ready(self.stdin.as_fd(), PollFlags::POLLOUT, deadline)
                        .then_some(())
                        .ok_or_else(silent)?;
                }
                // What it wrote before it went says more.
                Err(_) => break,
            }
        }
        let mut line = Vec::new();
        while !line.ends_with(b"\n") {
            if line.len() > LONGEST_LINE {
                return Err("sent a line of more than 1 MiB".to_owned());
            }
            if self.stdout.buffer().is_empty()
                && !is_ready(self.stdout.get_ref().as_fd(), PollFlags::POLLIN, deadline)
            {
                return Err(silent());
            }
            let Ok(read @ [_, ..]) = self.stdout.fill_buf() else { return Err(self.ending()) };
            let length = read.iter().position(|byte| *byte == b'\n').map_or(read.len(), |at| at + 1);
            line.extend_from_slice(&read[..length]);
            self.stdout.consume(length);
        }
        Ok(line)
    }

    /// What became of a program whose output has ended.
    fn ending(&mut self) -> String {
        let began = Instant::now();
        while began.elapsed() < GRACE {
            if let Ok(Some(status)) = self.child.try_wait() {
                return format!("exited ({status})");
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        "closed its stdout".to_owned()
    }

    /// The beginning of a line, without secrets.
    pub(crate) fn quote(&self, line: &[u8]) -> String {
        format!("`{}`", excerpt(line, &self.secrets))
    }

    /// Kills the program, and returns a sentence on what it did, with the end of its stderr.
    pub(crate) fn fail(&self, what: &str) -> String {
        self.kill();
        match self.tail.recv_timeout(GRACE).unwrap_or_default() {
            tail if tail.is_empty() => format!("{} {what}", self.name),
            tail => format!("{} {what}; its stderr ended with: {tail}", self.name),
        }
    }

    fn kill(&self) {
        let _ = killpg(Pid::from_raw(self.watchdog.id().cast_signed()), Signal::SIGKILL);
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
        // It may have left the group.
        let _ = self.child.kill();
        let _ = self.child.wait();
        let _ = self.watchdog.wait();
    }
}

/// Waits until a pipe can be used, or is closed. False at the deadline.
fn is_ready(pipe: BorrowedFd<'_>, events: PollFlags, deadline: Instant) -> bool {
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        match poll(&mut [PollFd::new(pipe, events)], PollTimeout::try_from(left).unwrap_or(PollTimeout::MAX))
        {
            Err(Errno::EINTR) => (),
            ready => return ready.is_ok_and(|ready| ready > 0),
        }
    }
}

fn excerpt(line: &[u8], secrets: &Secrets) -> String {
    secrets.redact(String::from_utf8_lossy(line).trim()).chars().take(QUOTED).collect()
}

/// Reads to the end, so that the program never blocks on its stderr.
fn last_lines(stderr: ChildStderr, secrets: &Secrets) -> String {
    let (mut stderr, mut tail, mut is_new_line) = (BufReader::new(stderr), VecDeque::new(), true);
    let mut line = Vec::new();
    while let Ok(1..) = (&mut stderr).take(LONGEST_LOG_LINE).read_until(b'\n', &mut line) {
        if is_new_line && !line.trim_ascii().is_empty() {
            tail.push_back(line.clone());
        }
        if tail.len() > TAIL {
            tail.pop_front();
        }
        is_new_line = line.ends_with(b"\n");
        line.clear();
    }
    tail.iter().map(|line| excerpt(line, secrets)).collect::<Vec<_>>().join(" | ")
}
