//! Runs a user's program from synchronous code, and exchanges lines with it under a deadline and a size limit.
//!
//! The program is the data model of `--model-command`, or the client that proposes arguments for `--workload custom`.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::AsFd;
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use growler_clock::Moment;
use growler_results::text::redaction::known::masked_output;
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use crate::platform::output_tail::OutputTail;
use crate::platform::supervisor::{GRACE, Supervisor};
use crate::spec::ClientCommand;
use crate::spec::secrets::register_commands;

/// How long a program may take to be ready. It may have to compile.
pub(crate) const START: Duration = Duration::from_secs(60);
/// The size limit of one response, in bytes.
const LONGEST_LINE: usize = 1 << 20;
/// Lines of stderr that a message quotes.
const TAIL: usize = 5;
/// Characters that a message quotes of a line.
const QUOTED: usize = 200;

/// A running program. Dropping it kills all its processes.
pub(crate) struct Process {
    /// What messages call the program, such as "the model".
    name: &'static str,
    child: Child,
    stdin: ChildStdin,
    /// The bytes that are queued for its stdin.
    unsent: VecDeque<u8>,
    stdout: BufReader<ChildStdout>,
    /// The last lines of its stderr, once that is closed.
    tail: Receiver<String>,
    supervisor: Supervisor,
}

impl Process {
    /// Starts `command` in a shell. `name` is what messages call the program, such as "the model".
    pub(crate) fn spawn(name: &'static str, command: &ClientCommand) -> Result<Self, String> {
        register_commands([command.command.as_str()]);
        Self::launch(name, command).map_err(|e| format!("{name} could not be run: {e}"))
    }

    fn launch(name: &'static str, program: &ClientCommand) -> io::Result<Self> {
        let supervisor = Supervisor::start()?;
        let mut child = supervisor.piped_shell(&program.command).current_dir(&program.folder).spawn()?;

        let stdin = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let stdout = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let stderr = child.stderr.take().ok_or(io::ErrorKind::BrokenPipe)?;
        fcntl(&stdin, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;

        let (sender, tail) = channel();
        std::thread::Builder::new().spawn(move || sender.send(last_lines(stderr)))?;
        Ok(Self {
            name,
            child,
            stdin,
            unsent: VecDeque::new(),
            stdout: BufReader::new(stdout),
            tail,
            supervisor,
        })
    }

    /// Sends `request`, which must end with a newline, and waits up to `within` for one line in response. The error is a clause
    /// on what the program did, such as `closed its stdout`, for [`Self::fail`].
    pub(crate) fn exchange(&mut self, request: &str, within: Duration) -> Result<Vec<u8>, String> {
        self.send(request);
        self.receive(within)
    }

    /// Queues lines, which are written while [`Self::receive`] waits.
    pub(super) fn send(&mut self, lines: &str) {
        self.unsent.extend(lines.as_bytes());
    }

    /// Waits up to `within` for a line of output, and returns it with its newline. The error is a clause on what the program did,
    /// such as `closed its stdout`, for [`Self::fail`].
    pub(super) fn receive(&mut self, within: Duration) -> Result<Vec<u8>, String> {
        let deadline = Moment::now() + within;
        let mut line = Vec::new();
        while !line.ends_with(b"\n") {
            if line.len() > LONGEST_LINE {
                return Err("sent a line of more than 1 MiB".to_owned());
            }
            if self.stdout.buffer().is_empty() && !self.await_output(deadline) {
                return Err(format!("did not respond within {within:?}"));
            }
            let Ok(read @ [_, ..]) = self.stdout.fill_buf() else { return Err(self.ending()) };
            let length = read.iter().position(|byte| *byte == b'\n').map_or(read.len(), |at| at + 1);
            line.extend_from_slice(&read[..length]);
            self.stdout.consume(length);
        }
        Ok(line)
    }

    /// Writes the queued input until stdout is readable or closed. Returns false at the deadline.
    ///
    /// It waits for both pipes at once, because a program whose stdout is full stops reading its stdin.
    fn await_output(&mut self, deadline: Moment) -> bool {
        loop {
            self.write_unsent();

            let mut pipes = [
                PollFd::new(self.stdout.get_ref().as_fd(), PollFlags::POLLIN),
                PollFd::new(self.stdin.as_fd(), PollFlags::POLLOUT),
            ];
            let watched = if self.unsent.is_empty() { 1 } else { 2 };
            let left = deadline.since(Moment::now());
            match poll(&mut pipes[..watched], PollTimeout::try_from(left).unwrap_or(PollTimeout::MAX)) {
                Ok(1..) if pipes[0].any() != Some(false) => return true,
                Ok(1..) | Err(Errno::EINTR) => {}
                Ok(0) if Moment::now() < deadline => {}
                _ => return false,
            }
        }
    }

    /// Writes as much of the queued input as the program's stdin takes without blocking. Discards it all if stdin is closed.
    fn write_unsent(&mut self) {
        while !self.unsent.is_empty() {
            match self.stdin.write(self.unsent.make_contiguous()) {
                Ok(written) => drop(self.unsent.drain(..written)),
                Err(e) if e.kind() == io::ErrorKind::WouldBlock => return,
                // The program closed its stdin. Its remaining output and exit status explain more than this error does.
                Err(_) => self.unsent.clear(),
            }
        }
    }

    /// Describes why the program's output ended: it exited, or only closed its stdout.
    fn ending(&mut self) -> String {
        let began = Moment::now();
        while began.elapsed() < GRACE {
            if let Ok(Some(status)) = self.child.try_wait() {
                return format!("exited ({status})");
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        "closed its stdout".to_owned()
    }

    /// The first 200 characters of `line` in backticks, with secrets redacted, for a message.
    pub(crate) fn quote(&self, line: &[u8]) -> String {
        format!("`{}`", excerpt(line))
    }

    pub(super) fn kill(&self) {
        self.supervisor.kill();
    }

    /// Kills the program, and returns an error message: its name, then `what` it did, then the last lines of its stderr, if any.
    pub(crate) fn fail(&self, what: &str) -> String {
        self.kill();
        match self.tail.recv_timeout(GRACE).unwrap_or_default() {
            tail if tail.is_empty() => format!("{} {what}", self.name),
            tail => format!("{} {what}; its stderr ended with: {tail}", self.name),
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn excerpt(line: &[u8]) -> String {
    masked_output(String::from_utf8_lossy(line).trim()).chars().take(QUOTED).collect()
}

/// Returns the last non-blank lines of stderr, redacted, shortened and joined by ` | `. It reads to the end, so that the program
/// never blocks on that pipe.
fn last_lines(mut stderr: ChildStderr) -> String {
    let tail = OutputTail::default();
    let _ = io::copy(&mut stderr, &mut &tail);

    let text = tail.text();
    let lines: Vec<_> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    let last = &lines[lines.len().saturating_sub(TAIL)..];
    last.iter().map(|line| excerpt(line.as_bytes())).collect::<Vec<_>>().join(" | ")
}
