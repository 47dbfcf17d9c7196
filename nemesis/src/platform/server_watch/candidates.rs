//! Finds a server that listened and ended between two searches, as one does that crashes on its first request.
//!
//! A search is too slow to repeat all the time, and an exit status can be learned only of a process that was opened before it
//! ended. So while no server is known, every descendant of the main process is a *candidate*. A process has *served* if it left
//! closed connections on the port. The end of one that ran beside the next server never counts.
//!
//! | the process | it has served | it has not, or all its connections were reset |
//! |---|---|---|
//! | a candidate with the server's program | its end counts | a crash counts. A failure is *brief*: a supervisor may retry a start |
//! | one that was born and reaped between two looks | its end is brief | brief after a server's end, and nothing in the node's start |
//!
//! A process that no look saw leaves two traces: an id that is no longer in use, and page faults in a counter of the process that
//! reaped it. It leaves them however briefly it lived, but so does a harmless one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;
use std::net::SocketAddr;
use std::time::Instant;

use nix::unistd::Pid;
use procfs_core::net::{TcpNetEntry, TcpState};
use procfs_core::{FromRead, LoadAverage};

use super::{EndCause, Server, ServerEnd, program_of};
use crate::platform::Stat;
use crate::platform::proc_net::is_closed;

/// How many ended candidates wait for the name of the server's program.
const SUSPECTS_KEPT: usize = 16;

#[derive(Debug)]
struct Candidate {
    process: Server,
    /// Whether its parent runs the same program, as that of a PostgreSQL backend does.
    is_worker: bool,
}

/// A process that has ended.
pub(super) struct Ended {
    /// None if no look saw it.
    process: Option<Server>,
    /// The candidates that ran beside it, and have outlived it. None of them is its successor.
    survivors: Vec<Pid>,
}

/// An ended process that was the server, if it ran its program.
#[derive(Debug)]
enum Suspect {
    Seen(Server),
    /// It failed, perhaps before it listened.
    Failed(Server),
    /// No look saw it. It was missed at this time.
    Unseen(Instant),
}

impl Suspect {
    fn end(&mut self, program: &str) -> ServerEnd {
        let cause = EndCause::Brief;
        match self {
            Self::Seen(process) => process.end(),
            Self::Failed(process) => ServerEnd { cause, ..process.end() },
            Self::Unseen(missed) => ServerEnd { program: program.to_owned(), cause, ago: missed.elapsed() },
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Candidates {
    live: Vec<Candidate>,
    suspects: VecDeque<Suspect>,
    /// The [`Stat::reaped_faults`] of the main process and of each candidate, at the last look.
    reaped: BTreeMap<Pid, u64>,
    /// The remote addresses of the port's connections at the last two searches. Only the older ones are surely not a live
    /// candidate's, since a server that is ending escapes a search, while its connections do not.
    clients: Option<[BTreeSet<SocketAddr>; 2]>,
    /// The [`latest_pid`] at the last look. None until the node has had a server.
    latest_pid: Option<i32>,
    /// How many threads the last look had to ask for their children.
    pub(super) threads: usize,
}

impl Candidates {
    /// Those that follow a server, which was still alive after `latest_pid` had been given out.
    pub(super) fn after(latest_pid: Option<i32>) -> Self {
        Self { latest_pid, ..Self::default() }
    }

    /// Opens the new descendants of `main`. Returns the processes that have ended, except for workers and those that did not
    /// run the server's `program`. `latest_pid` was read just before.
    pub(super) fn follow(&mut self, main: u32, latest_pid: Option<i32>, program: Option<&str>) -> Vec<Ended> {
        let mut seen = self.pids();
        let mut ended: Vec<_> = self.live.extract_if(.., |candidate| !candidate.process.is_alive()).collect();
        ended.retain(|one| !one.is_worker && program.is_none_or(|program| one.process.program == program));
        ended.iter_mut().for_each(|one| one.process.ended = Some(Instant::now()));
        let survivors = self.pids();
        let as_ended = |process| Ended { process, survivors: survivors.clone() };
        let mut ended: Vec<_> = ended.into_iter().map(|one| as_ended(Some(one.process))).collect();
        // While a known process runs the server's program, closed connections are its own.
        let may_be_unseen = ended.is_empty()
            && program.is_some_and(|program| self.live.iter().all(|one| one.process.program != program));

        let main = Pid::from_raw(main.cast_signed());
        let has_zombie = self.open_descendants(main);
        seen.extend(self.pids());
        let may_be_unseen = match self.latest_pid.zip(latest_pid) {
            Some((before, now)) => has_unseen_end(before, now, &seen),
            None => may_be_unseen,
        };
        self.latest_pid = self.latest_pid.and(latest_pid);

        // The counters are read last, so that they include every process that was found to be gone.
        let stats = self.pids().into_iter().chain([main]).filter_map(Stat::read);
        let before =
            std::mem::replace(&mut self.reaped, stats.map(|one| (one.pid, one.reaped_faults)).collect());
        let has_reaped = self.reaped.iter().any(|(pid, faults)| before.get(pid).unwrap_or(&0) < faults);
        if may_be_unseen && (has_reaped || has_zombie) {
            ended.push(as_ended(None));
        }
        ended
    }

    /// Returns whether one of them had ended already.
    fn open_descendants(&mut self, main: Pid) -> bool {
        let mut has_zombie = false;
        self.threads = 0;
        let mut parents = vec![(main, None)];
        while let Some((parent, of_parent)) = parents.pop() {
            let children: Vec<_> = children_by_thread(parent).collect();
            self.threads += children.len();
            for pid in children.concat() {
                // A process that was just forked still has its parent's name.
                let Some(program) = program_of(pid) else { continue };
                let is_worker = of_parent.as_ref() == Some(&program);
                match self.live.iter_mut().find(|known| known.process.pid == pid) {
                    Some(known) => (known.process.program, known.is_worker) = (program.clone(), is_worker),
                    None => match Server::open(pid).filter(Server::is_alive) {
                        Some(process) => self.live.push(Candidate { process, is_worker }),
                        None => has_zombie = true,
                    },
                }
                parents.push((pid, Some(program)));
            }
        }
        has_zombie
    }

    /// The live candidates, with parents before their children.
    pub(super) fn pids(&self) -> Vec<Pid> {
        self.live.iter().map(|candidate| candidate.process.pid).collect()
    }

    /// Keeps those of the `ended` processes that may have been the server. `sockets` are those of a search just after they
    /// ended, and `found` is the server that it found.
    pub(super) fn sift(
        &mut self,
        ended: Vec<Ended>,
        sockets: &[TcpNetEntry],
        port: Option<u16>,
        found: Option<&Server>,
    ) {
        let on_port = || sockets.iter().filter(|socket| Some(socket.local_address.port()) == port);
        // Nodes may have the same port on different addresses.
        let is_anothers = |socket: &TcpNetEntry| {
            found.is_none()
                && on_port().any(|other| {
                    other.state == TcpState::Listen && other.local_address == socket.local_address
                })
        };
        let clients: BTreeSet<_> = on_port().map(|socket| socket.remote_address).collect();
        let [older, newer] = self.clients.take().unwrap_or_else(|| [clients.clone(), clients.clone()]);
        let has_served = on_port().any(|socket| {
            is_closed(socket) && !older.contains(&socket.remote_address) && !is_anothers(socket)
        });
        self.clients = Some([if ended.is_empty() { newer } else { clients.clone() }, clients]);

        let is_beside_server = |one: &Ended| found.is_some_and(|server| one.survivors.contains(&server.pid));
        for Ended { process, .. } in ended.into_iter().filter(|one| !is_beside_server(one)) {
            // A supervisor may run many short commands before it starts a server.
            if process.is_none() && self.suspects.iter().any(|one| matches!(one, Suspect::Unseen(_))) {
                continue;
            }
            self.suspects.extend(match process.map(|mut process| (process.end().cause, process)) {
                None => (has_served || self.latest_pid.is_some()).then(|| Suspect::Unseen(Instant::now())),
                Some((EndCause::Crash(_), process)) => Some(Suspect::Seen(process)),
                Some((EndCause::Failure(_), process)) if !has_served => Some(Suspect::Failed(process)),
                Some((_, process)) => has_served.then_some(Suspect::Seen(process)),
            });
        }
        self.suspects.drain(..self.suspects.len().saturating_sub(SUSPECTS_KEPT));
    }

    /// Takes the ended processes that were the server, and whose end `is_due` accepts.
    pub(super) fn take_missed(
        &mut self,
        program: &str,
        is_due: impl Fn(&ServerEnd) -> bool,
    ) -> Vec<ServerEnd> {
        let mut ends = Vec::new();
        self.suspects.retain_mut(|suspect| {
            let end = Some(suspect.end(program)).filter(|end| end.program == program && is_due(end));
            let is_kept = end.is_none();
            ends.extend(end);
            is_kept
        });
        ends
    }
}

/// The id that the kernel gave out last, to a process or a thread. It gives them out in ascending order, until they wrap around.
pub(super) fn latest_pid() -> Option<i32> {
    LoadAverage::from_file("/proc/loadavg").ok()?.latest_pid.try_into().ok()
}

/// Whether anything on this machine was born between two values of [`latest_pid`], has ended, and is not among the `seen`.
pub(super) fn has_unseen_end(before: i32, now: i32, seen: &[Pid]) -> bool {
    let mut unseen = (before + 1..=now).map(Pid::from_raw).filter(|pid| !seen.contains(pid));
    now < before || unseen.any(|pid| Stat::read(pid).is_none_or(|stat| stat.exited))
}

/// Much cheaper than a list of all processes. The lists are empty if the kernel was built without these files.
fn children_by_thread(parent: Pid) -> impl Iterator<Item = Vec<Pid>> {
    fs::read_dir(format!("/proc/{parent}/task")).into_iter().flatten().flatten().map(|thread| {
        let list = fs::read_to_string(thread.path().join("children")).unwrap_or_default();
        list.split_whitespace().filter_map(|pid| pid.parse().ok()).map(Pid::from_raw).collect()
    })
}
