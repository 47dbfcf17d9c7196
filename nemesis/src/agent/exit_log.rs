//! Derives the exits of a node from the statuses of its agents. The harness decides which of them are crashes.
//!
//! To follow a crash on another host, read this module (what agents saw), `target/interventions.rs` (what commands ran),
//! `cluster/events.rs`, `nodes/crashes.rs` (the decision).

use std::time::{Duration, Instant};

use growler_plan::ExitKind;

use super::companion_log::CompanionLog;
use super::protocol::{Process, Status};
use crate::platform::server_watch::ServerEnd;

/// An agent that is lost this soon after its node has probably been shut down with it.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(5);

/// An end of a node's process that no agent caused, or a restart that left no process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RemoteExit {
    /// What is known about it.
    pub kind: ExitKind,
    /// When the last status before it arrived.
    pub last_seen: Instant,
    /// When growler learned of it.
    pub noticed: Instant,
    /// When the node was found running again, although growler had not started it.
    pub returned: Option<Instant>,
}

impl RemoteExit {
    /// The best estimate of when it happened.
    #[must_use]
    pub fn time(&self) -> Instant {
        self.kind.time(self.last_seen, self.noticed)
    }

    /// Whether a status of this time leaves it open that the host is being shut down.
    fn is_pending(&self, last_status: Instant) -> bool {
        self.kind != ExitKind::WithAgent && last_status < self.noticed + SHUTDOWN_GRACE
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Life {
    NeverSeen,
    Running {
        process: Process,
        /// When it was last seen running although an agent had tried to stop it.
        survived_stop: Option<Instant>,
    },
    /// An agent has stopped it, and has yet to start it.
    Stopped,
    /// It is down since the last exit of the log.
    Exited {
        is_start_requested: bool,
    },
}

/// One node's exits, across the sessions of its agents.
#[derive(Debug)]
pub(super) struct ExitLog {
    exits: Vec<RemoteExit>,
    pub(super) companions: CompanionLog,
    /// The ends of supervised servers that have not been taken yet, each with the time of its report.
    pub(super) server_ends: Vec<(Instant, ServerEnd)>,
    life: Life,
    /// When a status last showed whether the node runs.
    last_status: Instant,
    boot_id: Option<String>,
    /// Whether the agent that sent that status is still connected.
    is_watched: bool,
    was_started: bool,
    shutdown_timeout: Duration,
}

impl ExitLog {
    pub(super) fn new(shutdown_timeout: Duration) -> Self {
        Self {
            exits: Vec::new(),
            companions: CompanionLog::default(),
            server_ends: Vec::new(),
            life: Life::NeverSeen,
            last_status: Instant::now(),
            boot_id: None,
            is_watched: false,
            was_started: false,
            shutdown_timeout,
        }
    }

    pub(super) fn note_status(&mut self, status: &Status, now: Instant) {
        // A new agent whose `pid` fails knows nothing.
        if !self.is_watched && status.process.is_none() && !status.is_down {
            return;
        }

        if let Life::Running { process, .. } = self.life
            && (!status.runs(process) || status.boot_id != self.boot_id)
        {
            self.note_end(process, status, now);
        }
        match status.process {
            Some(process) => self.note_process(process, status, now),
            None if self.life == Life::Stopped && !status.is_held_down => self.push_exit(now),
            None => (),
        }

        self.companions.note_status(status, now);
        self.last_status = now;
        self.boot_id.clone_from(&status.boot_id);
        self.is_watched = true;
    }

    fn note_end(&mut self, process: Process, status: &Status, now: Instant) {
        if status.stopped == Some(process) {
            self.life = Life::Stopped;
            self.was_started = true;
        } else {
            self.push_exit(now);
        }
    }

    fn note_process(&mut self, process: Process, status: &Status, now: Instant) {
        if let Life::Exited { is_start_requested: false } = self.life
            && let Some(exit) = self.exits.last_mut()
        {
            exit.returned = Some(now);
        }

        let survived_stop = match self.life {
            _ if status.stopped == Some(process) => Some(now),
            Life::Running { survived_stop, .. } => survived_stop,
            _ => None,
        };
        self.life = Life::Running { process, survived_stop };
    }

    fn push_exit(&mut self, now: Instant) {
        let kind = match self.life {
            _ if !self.is_watched => ExitKind::WithAgent,
            Life::Running { survived_stop: Some(stop), .. } if now - stop <= self.shutdown_timeout => {
                ExitKind::AfterFailedStop
            }
            _ if self.was_started => ExitKind::OfStartedNode,
            _ => ExitKind::OfForeignNode,
        };

        self.exits.push(RemoteExit { kind, last_seen: self.last_status, noticed: now, returned: None });
        self.life = Life::Exited { is_start_requested: false };
    }

    pub(super) fn note_lost_agent(&mut self) {
        self.is_watched = false;
        assume_shutdown(&mut self.exits, self.last_status);
    }

    /// The next process is growler's doing.
    pub(super) fn note_start_request(&mut self) {
        if let Life::Exited { is_start_requested } = &mut self.life {
            *is_start_requested = true;
        }
    }

    pub(super) fn note_started(&mut self) {
        self.was_started = true;
    }

    pub(super) fn was_started(&self) -> bool {
        self.was_started
    }

    /// Whether the node went down with its agent, and is not back.
    pub(super) fn is_lost(&self) -> bool {
        self.open_exit().is_some_and(|exit| exit.kind == ExitKind::WithAgent)
    }

    fn open_exit(&self) -> Option<RemoteExit> {
        self.exits.last().copied().filter(|_| matches!(self.life, Life::Exited { .. }))
    }

    /// Whether all that happened before `end` is known.
    pub(super) fn is_complete(&self, end: Instant) -> bool {
        let has_pending = self.exits_before(end).any(|exit| exit.is_pending(self.last_status));
        !has_pending && (self.last_status >= end || matches!(self.life, Life::NeverSeen | Life::Stopped))
    }

    fn exits_before(&self, end: Instant) -> impl Iterator<Item = RemoteExit> {
        self.exits.iter().copied().filter(move |exit| exit.last_seen < end)
    }

    /// The exits before `end` that their agent has outlived, and the ends of servers.
    pub(super) fn preview(&self, end: Instant) -> (Vec<RemoteExit>, Vec<(Instant, ServerEnd)>) {
        let exits = self.exits.iter().filter(|exit| exit.noticed < end && !exit.is_pending(self.last_status));
        (exits.copied().collect(), self.server_ends.clone())
    }

    /// Takes the exits before `end`. If the node is still down, the next call returns the last one again.
    pub(super) fn take(&mut self, end: Instant) -> Vec<RemoteExit> {
        let mut taken: Vec<_> = self.exits_before(end).collect();
        assume_shutdown(&mut taken, self.last_status);
        if matches!(self.life, Life::Running { .. }) && self.last_status < end {
            let last_seen = self.last_status;
            taken.push(RemoteExit { kind: ExitKind::Unconfirmed, last_seen, noticed: end, returned: None });
        }

        let open = self.open_exit();
        self.exits.retain(|exit| exit.last_seen >= end || Some(*exit) == open);
        taken
    }
}

/// Marks the exits that their agent has not outlived.
fn assume_shutdown(exits: &mut [RemoteExit], last_status: Instant) {
    for exit in exits.iter_mut().filter(|exit| exit.is_pending(last_status)) {
        exit.kind = ExitKind::WithAgent;
    }
}

#[cfg(test)]
mod tests {
    use super::ExitKind::{AfterFailedStop, OfForeignNode, OfStartedNode, Unconfirmed, WithAgent};
    use super::*;

    /// Both have the same id.
    const A: Option<Process> = Some(Process { pid: 7, started: 1 });
    const B: Option<Process> = Some(Process { pid: 7, started: 2 });

    fn status(letter: char) -> Status {
        let unknown = Status::default();
        match letter {
            'a' => Status { process: A, ..unknown },
            'b' => Status { process: B, ..unknown },
            'd' => Status { is_down: true, ..unknown },
            // A was killed; it survived that; it was restarted; its twin runs after a reboot.
            'k' => Status { stopped: A, is_down: true, is_held_down: true, ..unknown },
            's' => Status { stopped: A, process: A, is_held_down: true, ..unknown },
            'r' => Status { stopped: A, process: B, ..unknown },
            't' => Status { process: A, boot_id: Some("next".to_owned()), ..unknown },
            _ => unknown,
        }
    }

    /// Plays one event in each second: a status, a lost agent (`|`) or a request to start (`+`). Returns the times too.
    fn play(events: &str) -> (ExitLog, Vec<Instant>) {
        let mut log = ExitLog::new(Duration::from_secs(2));
        let start = Instant::now();
        let times: Vec<_> =
            (0..events.len() as u64).map(|second| start + Duration::from_secs(second)).collect();

        for (event, time) in events.chars().zip(&times) {
            match event {
                '|' => log.note_lost_agent(),
                '+' => log.note_start_request(),
                letter => log.note_status(&status(letter), *time),
            }
        }
        (log, times)
    }

    #[test]
    fn faults_and_dropped_connections_are_no_exits() {
        for events in ["d|", "daa", "akkr", "askr", "ar", "a|a", "a|?a", "a|r", "ak|r", "ak|k"] {
            let (mut log, times) = play(events);
            let end = times[events.len() - 1];
            assert!(log.is_complete(end), "{events}");
            assert_eq!(log.take(end), [], "{events}");
        }
    }

    #[test]
    fn an_exit_has_its_circumstances_and_its_time() {
        for (events, kind, second, returned) in [
            ("a?ddddd", OfForeignNode, 1, None),
            ("abbbbbb", OfForeignNode, 1, Some(1)),
            ("akrdddddd", OfStartedNode, 3, None),
            ("akkdddddd", OfStartedNode, 3, None),
            ("akdddddd|d", OfStartedNode, 2, None),
            ("akdddddd|b", OfStartedNode, 2, Some(9)),
            ("akd+bbbb", OfStartedNode, 2, None),
            ("asadddddd", AfterFailedStop, 3, None),
            ("asaadddddd", OfForeignNode, 4, None),
            ("akrddddd|d", WithAgent, 2, None),
            ("akrdd", WithAgent, 2, None),
            ("aa|d", WithAgent, 1, None),
            ("aa|?b", WithAgent, 1, Some(4)),
            ("aa|t", WithAgent, 1, Some(3)),
            ("ak|d", WithAgent, 1, None),
            ("aa|", Unconfirmed, 1, None),
            ("aa|??", Unconfirmed, 1, None),
        ] {
            let (mut log, times) = play(events);
            let exits = log.take(times[events.len() - 1]);
            let found: Vec<_> = exits.iter().map(|exit| (exit.kind, exit.time(), exit.returned)).collect();
            assert_eq!(
                found,
                [(kind, times[second], returned.map(|second: usize| times[second]))],
                "{events}"
            );
        }
    }

    #[test]
    fn a_crash_loop_does_not_keep_the_log_incomplete() {
        for (events, is_complete) in [("adbdad", false), ("adbdadb", true)] {
            let (log, times) = play(events);
            assert_eq!(log.is_complete(times[1]), is_complete, "{events}");
        }
    }

    #[test]
    fn an_exit_is_repeated_only_while_the_node_is_down() {
        for (events, repeated) in [("a|d", 1), ("a|b", 0)] {
            let (mut log, times) = play(events);
            assert_eq!(log.take(times[2]).len(), 1);
            assert_eq!(log.take(times[2]).len(), repeated, "{events}");
        }
    }
}
