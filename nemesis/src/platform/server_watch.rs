//! Watches a node's *server*: the process that owns its listening socket. Under a supervisor such as supervisord, the server
//! can die and be restarted while the node's main process lives on.

mod candidates;
mod gap;

use std::collections::BTreeSet;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use procfs_core::net::{TcpNetEntry, TcpState};
use serde::{Deserialize, Serialize};

use self::candidates::Candidates;
use self::gap::latest_pid;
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
    /// It lived too briefly to show both that it served and how it ended.
    Brief,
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
        Some(Self { pid, started: Stat::read(pid)?.started, program: program_of(pid)?, exit, ended: None })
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

fn program_of(pid: Pid) -> Option<String> {
    Some(std::fs::read_to_string(format!("/proc/{pid}/comm")).ok()?.trim().to_owned())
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
    /// The program of the latest server that was found, also before the node was restarted.
    program: Option<String>,
    candidates: Candidates,
    searched: Option<Instant>,
}

impl ServerWatch {
    /// The time between two searches for the server.
    pub const INTERVAL: Duration = Duration::from_millis(250);

    /// The least time between two looks at processes. A server must outlive it for its status to be learned.
    const TICK: Duration = Duration::from_millis(5);

    /// How long to wait before the next [`Self::poll`].
    #[must_use]
    pub fn pause(&self) -> Duration {
        if matches!(self.state, State::Unsupervised) {
            return Self::INTERVAL;
        }
        // A look takes longer with every file that it reads, and must not take CPU from the nodes.
        Self::TICK.mul_f64(self.candidates.threads as f64 / 10.0).clamp(Self::TICK, Self::INTERVAL)
    }

    /// Looks at the node once. `main` is its main process, or none while it is down or being stopped. `port` is where clients
    /// connect, if that is known.
    pub fn poll(&mut self, main: Option<u32>, port: Option<u16>) -> Vec<ServerEnd> {
        if (self.main, self.port) != (main, port) {
            *self = Self { main, port, program: self.program.take(), ..Self::default() };
        }
        // A failure counts once the main process has outlived it, and any other end when a successor listens.
        self.look(|end| end.cause.is_own_failure() && end.ago >= Self::INTERVAL / 2)
    }

    /// Returns the crashes, and possible ones, that no poll has returned. Call it just before the node is stopped. Afterwards a
    /// crash could not be told from the server's reaction to the stop.
    pub fn take_crashes(&mut self) -> Vec<ServerEnd> {
        // Growler may have sent a signal itself, as at a crash point.
        self.look(|end| {
            end.cause.is_own_failure() || matches!(end.cause, EndCause::Unknown | EndCause::Brief)
        })
    }

    /// Returns the ends of the servers that have a successor, and of those that `is_urgent` accepts.
    fn look(&mut self, is_urgent: impl Fn(&ServerEnd) -> bool) -> Vec<ServerEnd> {
        let Some(main) = self.main else { return Vec::new() };
        match &mut self.state {
            State::Unsupervised => return Vec::new(),
            State::Running(server) => {
                // An id from after the server's end could already be a successor's.
                let latest = latest_pid();
                if server.is_alive() {
                    self.candidates = Candidates::after(latest);
                    return Vec::new();
                }
                server.ended = Some(Instant::now());
            }
            State::Ended(_) | State::Searching => (),
        }

        let latest = latest_pid();
        let found = self.search(main);
        let is_due = |end: &ServerEnd| found.is_some() || is_urgent(end);
        let mut ends = Vec::new();
        if let State::Running(mut server) | State::Ended(mut server) = std::mem::take(&mut self.state) {
            match server.end() {
                end if is_due(&end) => ends.push(end),
                _ => self.state = State::Ended(server),
            }
        }
        let is_supervised = found.as_ref().is_none_or(|server| server.pid.as_raw().cast_unsigned() != main);
        let program = found.as_ref().map(|server| &server.program).or(self.program.as_ref());
        if let Some(program) = program.filter(|_| is_supervised) {
            ends.extend(self.candidates.take_missed(program, is_due));
        }

        if let Some(server) = found {
            self.program = is_supervised.then(|| server.program.clone());
            self.state = if is_supervised { State::Running(server) } else { State::Unsupervised };
            (self.candidates, self.searched) = (Candidates::after(latest), None);
        }
        ends
    }

    /// Follows the candidates, and searches for the server if one of them has ended or the last search is old.
    fn search(&mut self, main: u32) -> Option<Server> {
        let mut ended = self.candidates.follow(main, self.program.as_deref());
        if ended.is_empty() && self.searched.is_some_and(|time| time.elapsed() < Self::INTERVAL) {
            return None;
        }

        let sockets = tcp_sockets(main);
        let listener = find_listener(main, self.port, &sockets, self.candidates.pids());
        let found = listener.and_then(|pid| Server::open(Pid::from_raw(pid.cast_signed())));
        self.searched = Some(Instant::now());
        if found.is_some() {
            // It may have been born since that look, after another that has already ended.
            ended.extend(self.candidates.follow(main, self.program.as_deref()));
        }
        self.candidates.sift(ended, &sockets, self.port, found.as_ref());
        found
    }
}

/// The process that listens on `port`, among `main` and its descendants. Workers may share their parent's socket, so a parent
/// comes before its children. Without a port, any that has a connection will do, which rules out an idle sshd or exporter.
#[must_use]
pub fn find_server(main: u32, port: Option<u16>) -> Option<u32> {
    find_listener(main, port, &tcp_sockets(main), Vec::new())
}

fn tcp_sockets(main: u32) -> Vec<TcpNetEntry> {
    ["tcp", "tcp6"].into_iter().flat_map(|name| read_table(&directory_of(main), name)).collect()
}

/// `descendants` are those of `main`, if they are known. Listing them takes so long on a busy machine that a server may end.
fn find_listener(
    main: u32,
    port: Option<u16>,
    sockets: &[TcpNetEntry],
    mut descendants: Vec<Pid>,
) -> Option<u32> {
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

    if descendants.is_empty() {
        let listed = descendants_among(all_processes(), &[Pid::from_raw(main.cast_signed())]);
        descendants.extend(listed.iter().map(|stat| stat.pid));
    }
    descendants.iter().map(|pid| pid.as_raw().cast_unsigned()).find(listens)
}

#[cfg(test)]
mod tests;
