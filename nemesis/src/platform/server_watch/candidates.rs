//! Finds a server that listened and ended between two searches, as one does that crashes on its first request.
//!
//! A search is too slow to repeat all the time, and an exit status can be learned only of a process that was opened before it
//! ended. So while no server is known, every descendant of the main process is a *candidate*. A process has *served* if it left
//! closed connections on the port. The end of one that ran beside the next server never counts.
//!
//! | the process | it has served | it has not, or all its connections were reset |
//! |---|---|---|
//! | a candidate with the server's program | its end counts | a crash counts. A failure is *brief*: a supervisor may retry a start |
//! | one that was born and reaped between two looks | its end is brief | nothing |

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::time::Instant;

use nix::unistd::Pid;
use procfs_core::net::{TcpNetEntry, TcpState};

use super::census::children_by_thread;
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
    /// How many threads the last look had to ask for their children.
    pub(super) threads: usize,
}

impl Candidates {
    /// Opens the new descendants of `main`. Returns the processes that have ended, except for workers and those that did not
    /// run the server's `program`.
    pub(super) fn follow(&mut self, main: u32, program: Option<&str>) -> Vec<Ended> {
        let mut ended: Vec<_> = self.live.extract_if(.., |candidate| !candidate.process.is_alive()).collect();
        ended.retain(|one| !one.is_worker && program.is_none_or(|program| one.process.program == program));
        ended.iter_mut().for_each(|one| one.process.ended = Some(Instant::now()));
        let survivors = self.pids();
        let as_ended = |process| Ended { process, survivors: survivors.clone() };
        let mut ended: Vec<_> = ended.into_iter().map(|one| as_ended(Some(one.process))).collect();
        // While a known process runs the server's program, closed connections are its own.
        let may_be_unseen = ended.is_empty()
            && program.is_some_and(|program| self.live.iter().all(|one| one.process.program != program));

        self.threads = 0;
        let reaped_before = std::mem::take(&mut self.reaped);
        let mut parents = vec![(Pid::from_raw(main.cast_signed()), None)];
        while let Some((parent, of_parent)) = parents.pop() {
            self.reaped.extend(Stat::read(parent).map(|stat| (parent, stat.reaped_faults)));
            let children: Vec<_> = children_by_thread(parent).collect();
            self.threads += children.len();
            for pid in children.concat() {
                // A process that was just forked still has its parent's name.
                let Some(program) = program_of(pid) else { continue };
                let is_worker = of_parent.as_ref() == Some(&program);
                match self.live.iter_mut().find(|known| known.process.pid == pid) {
                    Some(known) => (known.process.program, known.is_worker) = (program.clone(), is_worker),
                    None => {
                        let process = Server::open(pid).filter(Server::is_alive);
                        self.live.extend(process.map(|process| Candidate { process, is_worker }));
                    }
                }
                parents.push((pid, Some(program)));
            }
        }

        let has_grown = |(pid, faults)| reaped_before.get(pid).is_some_and(|before| before < faults);
        if may_be_unseen && self.reaped.iter().any(has_grown) {
            ended.push(as_ended(None));
        }
        ended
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
            self.suspects.extend(match process.map(|mut process| (process.end().cause, process)) {
                None => has_served.then(|| Suspect::Unseen(Instant::now())),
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
