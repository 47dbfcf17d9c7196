//! Watches a node's *server*: the process that owns its listening socket. Under a supervisor such as supervisord, the server
//! can die and be restarted while the node's main process lives on.

use std::collections::BTreeSet;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use procfs_core::net::{TcpNetEntry, TcpState};
use serde::{Deserialize, Serialize};

use super::proc_net::{add_inodes, directory_of, is_connected_to, read_table};
use super::{ExitWatch, Stat, all_processes, descendants_among};

/// The signals that a program gets for its own errors. Any other may be a supervisor's or an operator's.
const CRASH_SIGNALS: [Signal; 5] =
    [Signal::SIGSEGV, Signal::SIGABRT, Signal::SIGBUS, Signal::SIGILL, Signal::SIGFPE];

/// The signals that ask a program to end. Shells and Java then exit with 128 plus the signal's number.
const STOP_SIGNALS: [Signal; 4] = [Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP, Signal::SIGQUIT];

/// The end of a server that its node's main process has outlived.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerEnd {
    /// The name of its program.
    pub program: String,
    /// How it ended.
    pub cause: EndCause,
    /// How long ago it was found to have ended. Some ends are reported only once a successor listens.
    pub ago: Duration,
}

impl ServerEnd {
    /// When the end was noticed, if it has just been reported.
    #[must_use]
    pub fn noticed(&self) -> Instant {
        let now = Instant::now();
        now.checked_sub(self.ago).unwrap_or(now)
    }
}

/// How a server ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum EndCause {
    /// It died of this signal, such as `SIGSEGV`.
    Crash(String),
    /// It exited with this status, which reports a failure.
    Failure(i32),
    /// Something sent it this signal, such as `SIGKILL`, which is no request to end.
    Killed(String),
    /// It exited with success, or on request.
    Exit,
    /// The kernel does not say.
    Unknown,
}

impl EndCause {
    fn of(status: Option<ExitStatus>) -> Self {
        let Some(status) = status else { return Self::Unknown };
        let is_among =
            |signals: &[Signal], number: i32| signals.iter().any(|signal| *signal as i32 == number);
        let name =
            |number: i32| Signal::try_from(number).map_or(format!("signal {number}"), |one| one.to_string());

        match (status.signal(), status.code().unwrap_or(0)) {
            (Some(signal), _) if is_among(&CRASH_SIGNALS, signal) => Self::Crash(name(signal)),
            (Some(signal), _) if !is_among(&STOP_SIGNALS, signal) => Self::Killed(name(signal)),
            (None, code) if code != 0 && !is_among(&STOP_SIGNALS, code - 128) => Self::Failure(code),
            _ => Self::Exit,
        }
    }

    /// Whether the process itself failed. Any other end may be part of a shutdown of its node.
    fn is_own_failure(&self) -> bool {
        matches!(self, Self::Crash(_) | Self::Failure(_))
    }
}

/// A process whose exit status can be learned, although it is not a child.
#[derive(Debug)]
pub(crate) struct Server {
    pid: Pid,
    started: u64,
    program: String,
    exit: Option<ExitWatch>,
    /// When its end was first noticed.
    ended: Option<Instant>,
}

impl Server {
    pub(crate) fn open(pid: Pid) -> Option<Self> {
        let exit = ExitWatch::open(pid);
        let started = Stat::read(pid)?.started;
        let program = std::fs::read_to_string(format!("/proc/{pid}/comm")).ok()?;
        Some(Self { pid, started, program: program.trim().to_owned(), exit, ended: None })
    }

    fn is_alive(&self) -> bool {
        Stat::read(self.pid).is_some_and(|stat| !stat.exited && stat.started == self.started)
    }

    /// How it ended. An unknown cause may become known once its parent has reaped it.
    pub(crate) fn end(&mut self) -> ServerEnd {
        let cause = EndCause::of(self.exit.as_ref().and_then(ExitWatch::status));
        let ago = self.ended.get_or_insert_with(Instant::now).elapsed();
        ServerEnd { program: self.program.clone(), cause, ago }
    }
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Searching,
    /// The main process is the server, and its exit is seen anyway.
    Unsupervised,
    Running(Server),
    /// The server has ended without a known failure, and nothing has replaced it yet.
    Ended(Server),
}

/// Follows the servers of one node.
#[derive(Debug, Default)]
pub struct ServerWatch {
    main: Option<u32>,
    port: Option<u16>,
    state: State,
}

impl ServerWatch {
    /// How often to call [`Self::poll`].
    pub const INTERVAL: Duration = Duration::from_millis(250);

    /// Looks at the node once. `main` is its main process, or none while it is down or being stopped. `port` is where clients
    /// connect, if that is known.
    pub fn poll(&mut self, main: Option<u32>, port: Option<u16>) -> Option<ServerEnd> {
        if (self.main, self.port) != (main, port) {
            *self = Self { main, port, state: State::Searching };
        }
        let main = main?;

        let (state, end) = match std::mem::take(&mut self.state) {
            State::Searching => (search(main, port), None),
            State::Unsupervised => (State::Unsupervised, None),
            State::Running(server) if server.is_alive() => (State::Running(server), None),
            State::Running(mut server) | State::Ended(mut server) => match (search(main, port), server.end())
            {
                // A failure counts at once, and any other end when a successor listens.
                (State::Searching, end) if !end.cause.is_own_failure() => (State::Ended(server), None),
                (next, end) => (next, Some(end)),
            },
        };
        self.state = state;
        end
    }

    /// Returns a crash, or a possible one, that no poll has returned. Call it just before the node is stopped. Afterwards the
    /// crash could not be told from the server's reaction to the stop.
    pub fn take_crash(&mut self) -> Option<ServerEnd> {
        let (State::Running(server) | State::Ended(server)) = &mut self.state else { return None };
        if server.is_alive() {
            return None;
        }

        let end = server.end();
        self.state = State::Searching;
        // Growler may have sent the signal itself, as at a crash point.
        (end.cause.is_own_failure() || end.cause == EndCause::Unknown).then_some(end)
    }
}

fn search(main: u32, port: Option<u16>) -> State {
    match find_server(main, port) {
        Some(pid) if pid == main => State::Unsupervised,
        Some(pid) => Server::open(Pid::from_raw(pid.cast_signed())).map_or(State::Searching, State::Running),
        None => State::Searching,
    }
}

/// The process that listens on `port`, among `main` and its descendants. Workers may share their parent's socket, so a parent
/// comes before its children. Without a port, any that has a connection will do, which rules out an idle sshd or exporter.
#[must_use]
pub fn find_server(main: u32, port: Option<u16>) -> Option<u32> {
    let sockets: Vec<_> =
        ["tcp", "tcp6"].into_iter().flat_map(|name| read_table(&directory_of(main), name)).collect();
    let is_wanted = |listener: &&TcpNetEntry| match port {
        Some(port) => listener.local_address.port() == port,
        None => sockets.iter().any(|socket| is_connected_to(socket, listener)),
    };
    let listeners = sockets.iter().filter(|socket| socket.state == TcpState::Listen).filter(is_wanted);
    let listeners: BTreeSet<u64> = listeners.map(|listener| listener.inode).collect();
    if listeners.is_empty() {
        return None;
    }

    let listens = |pid: &u32| {
        let mut inodes = BTreeSet::new();
        let _ = add_inodes(&directory_of(*pid), &mut inodes);
        !inodes.is_disjoint(&listeners)
    };
    if listens(&main) {
        return Some(main);
    }

    let descendants = descendants_among(all_processes(), &[Pid::from_raw(main.cast_signed())]);
    descendants.iter().map(|stat| stat.pid.as_raw().cast_unsigned()).find(listens)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use nix::sys::signal::kill;

    use super::*;
    use crate::platform::wait_for_exit;

    /// This process plays a supervisor that has yet to reap its server.
    #[test]
    #[cfg(target_os = "linux")]
    fn a_crash_just_before_a_stop_is_returned_once() {
        let cases = [
            (Some(Signal::SIGILL), Some(EndCause::Crash("SIGILL".to_owned()))),
            (Some(Signal::SIGKILL), None),
            (Some(Signal::SIGTERM), None),
            (None, None),
        ];

        for (signal, cause) in cases {
            let mut command = Command::new("sh");
            command.args(["-c", "ulimit -c 0; echo; exec sleep 600"]).stdout(std::process::Stdio::piped());
            let mut child = command.spawn().unwrap();
            std::io::Read::read_exact(child.stdout.as_mut().unwrap(), &mut [0]).unwrap();
            let pid = Pid::from_raw(child.id().cast_signed());
            let state = State::Running(Server::open(pid).unwrap());
            let mut watch = ServerWatch { main: Some(std::process::id()), port: Some(0), state };

            if let Some(signal) = signal {
                kill(pid, signal).unwrap();
                wait_for_exit(pid);
            }
            assert_eq!(watch.take_crash().map(|end| end.cause), cause, "{signal:?}");
            assert_eq!(watch.take_crash(), None, "{signal:?}");

            child.kill().unwrap();
            child.wait().unwrap();
        }
    }

    #[test]
    fn only_success_or_a_request_to_end_is_an_ordinary_exit() {
        let crash = |name: &str| EndCause::Crash(name.to_owned());
        let core_dumped = 0x80;
        let cases = [
            (Some(Signal::SIGABRT as i32 | core_dumped), crash("SIGABRT")),
            (Some(Signal::SIGSEGV as i32), crash("SIGSEGV")),
            (Some(Signal::SIGKILL as i32), EndCause::Killed("SIGKILL".to_owned())),
            (Some(Signal::SIGTERM as i32), EndCause::Exit),
            (Some(2 << 8), EndCause::Failure(2)),
            (Some(101 << 8), EndCause::Failure(101)),
            (Some(134 << 8), EndCause::Failure(134)),
            (Some(143 << 8), EndCause::Exit),
            (Some(0), EndCause::Exit),
            (None, EndCause::Unknown),
        ];

        for (status, cause) in cases {
            assert_eq!(EndCause::of(status.map(ExitStatus::from_raw)), cause, "{status:?}");
        }
    }
}
