//! Finds a server that listened and ended between two searches, as one does that crashes on its first request.
//!
//! A search is too slow to repeat all the time, and an exit status can be learned only of a process that was opened before it
//! ended. So while no server is known, every descendant of the main process is a *candidate*. A process has *served* if it left
//! closed connections on the port. The end of one that ran beside the next server is at most brief.
//!
//! | the process | it has served | it has not, or all its connections were reset |
//! |---|---|---|
//! | a candidate with the server's program | its end counts | a crash counts. A failure is *brief*: a supervisor may retry a start |
//! | one that was born and reaped between two looks | its end is brief | brief after a server's end, and nothing in the node's start |
//!
//! A process that no look saw leaves page faults in a counter of the process that reaped it. After a server's end, it also leaves
//! an id that is no longer in use: see [`Gap`].

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;
use std::net::SocketAddr;
use std::time::Instant;

use nix::unistd::Pid;
use procfs_core::net::{TcpNetEntry, TcpState};

use super::gap::{Gap, latest_pid};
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
    /// No look saw it, in the node's start. It was missed at this time.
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
    /// None while the node starts.
    gap: Option<Gap>,
    /// How many threads the last look had to ask for their children.
    pub(super) threads: usize,
}

impl Candidates {
    /// Those that follow a server, which was still alive after `latest_pid` had been given out.
    pub(super) fn after(latest_pid: Option<i32>) -> Self {
        Self { gap: latest_pid.map(Gap::after), ..Self::default() }
    }

    /// Opens the new descendants of `main`. Returns the processes that have ended, except for workers and those that did not
    /// run the server's `program`.
    pub(super) fn follow(&mut self, main: u32, program: Option<&str>) -> Vec<Ended> {
        let latest = latest_pid();
        let mut seen = self.pids();
        let gone = self.live.extract_if(.., |candidate| !candidate.process.is_alive());
        let (mut ended, others): (Vec<_>, Vec<_>) = gone
            .partition(|one| !one.is_worker && program.is_none_or(|program| one.process.program == program));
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
        let is_alive = |pid| Stat::read(pid).is_some_and(|stat| !stat.exited);
        let has_unseen_end =
            self.gap.as_mut().zip(latest).is_some_and(|(gap, latest)| gap.advance(latest, &seen, is_alive));

        // The counters are read last, so that they include every process that was found to be gone.
        let has_reaped = self.has_reaped(main, latest) || has_zombie;
        let Some(gap) = &mut self.gap else {
            ended.extend((may_be_unseen && has_reaped).then(|| as_ended(None)));
            return ended;
        };
        // A wrapper or a fresh fork may have become the server since the last look.
        others.into_iter().for_each(|one| gap.note_end(one.process));
        if has_unseen_end && has_reaped {
            gap.doubt(Instant::now());
        }
        ended
    }

    /// Whether a process of the node may have reaped one since the last look. This look covers the ids up to `latest`.
    fn has_reaped(&mut self, main: Pid, latest: Option<i32>) -> bool {
        let stats = Vec::from_iter(self.pids().into_iter().chain([main]).filter_map(Stat::read));
        let has_reaped = stats.iter().any(|stat| {
            stat.reaped_faults.is_none_or(|faults| self.reaped.get(&stat.pid).unwrap_or(&0) < &faults)
        });
        // The counters may include a process with a later id, which only the next look finds gone.
        if self.gap.is_none() || latest_pid() == latest {
            self.reaped = stats.iter().filter_map(|stat| Some((stat.pid, stat.reaped_faults?))).collect();
        }
        has_reaped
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

        for Ended { process, survivors } in ended {
            let is_beside_server = found.is_some_and(|server| survivors.contains(&server.pid));
            let Some(mut process) = process else {
                // A supervisor may run many short commands before it starts a server.
                let is_first = self.suspects.iter().all(|one| !matches!(one, Suspect::Unseen(_)));
                self.suspects.extend(
                    (has_served && is_first && !is_beside_server).then(|| Suspect::Unseen(Instant::now())),
                );
                continue;
            };
            let cause = process.end().cause;
            match &mut self.gap {
                // The server that was found has ended since, and is reported as such.
                _ if found.is_some_and(|server| server.pid == process.pid) => (),
                _ if !is_beside_server && (has_served || matches!(cause, EndCause::Crash(_))) => {
                    self.suspects.push_back(Suspect::Seen(process));
                }
                _ if !is_beside_server && cause.is_own_failure() => {
                    self.suspects.push_back(Suspect::Failed(process));
                }
                Some(gap) => gap.note_end(process),
                None => (),
            }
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

        let brief = |missed| Suspect::Unseen(missed).end(program);
        if let Some(gap) = self.gap.as_mut().filter(|_| is_due(&brief(Instant::now()))) {
            ends.extend(gap.take_doubts().into_iter().map(brief));
        }
        ends
    }
}

/// Much cheaper than a list of all processes. The lists are empty if the kernel was built without these files.
fn children_by_thread(parent: Pid) -> impl Iterator<Item = Vec<Pid>> {
    fs::read_dir(format!("/proc/{parent}/task")).into_iter().flatten().flatten().map(|thread| {
        let list = fs::read_to_string(thread.path().join("children")).unwrap_or_default();
        list.split_whitespace().filter_map(|pid| pid.parse().ok()).map(Pid::from_raw).collect()
    })
}
