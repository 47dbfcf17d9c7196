//! Decides what it means that a node's process ended under a supervisor, which lived on.
//!
//! The process is the one that listens on the node's port, or another that `pid` prints. The first matching row applies.
//!
//! | the process | result |
//! |---|---|
//! | exited with 0, or was asked to end, as by SIGTERM | a restart, which a note counts |
//! | ended during a disk fault, a custom fault or a change of membership of its node, or before that was first ready | a note |
//! | died of a signal for its own error, such as SIGSEGV | `node-crashed` (1) |
//! | ended during a command of growler or a maintenance command on its node | a note |
//! | exited with a failure, as Go and Rust do in a panic | `node-crashed` |
//! | ended during any fault or its recovery, when a supervisor may rightly restart it | a note |
//! | was killed, and somebody else had started a node | a note |
//! | was killed, as for a lack of memory | `node-crashed` |
//! | ended with a status that the kernel does not tell, or too soon to tell a crash from a failed start | `unknown` (2) |

use std::time::Duration;

use super::Log;
use super::crash_causes::{Cause, Judgement};
use crate::text::words::seconds;
use crate::verdict::node_events::{Action, EndCause, Intervention, NodeEvent, Occasion, Period, Time};

/// How late the end of a process may be noticed, because it is polled.
const LAG: Duration = Duration::from_secs(1);

/// The end of a node's process under a supervisor.
pub(super) struct End<'a> {
    pub(super) node: &'a str,
    pub(super) at: Time,
    pub(super) program: &'a str,
    pub(super) cause: &'a EndCause,
}

impl End<'_> {
    /// Classifies the end by the header's table. `interventions` are those on its node.
    pub(super) fn judge(&self, interventions: &[&Intervention], log: &Log<'_>) -> Judgement {
        let Self { program, cause, .. } = self;
        let how = match cause {
            EndCause::Exit => return Judgement::Restart,
            EndCause::Crash(signal) => format!("died of {signal}"),
            EndCause::Failure(status) => format!("exited with status {status}"),
            EndCause::Killed(signal) => format!("was killed by {signal}"),
            EndCause::Unknown | EndCause::Brief => "ended".to_owned(),
        };
        let clause = format!("its process `{program}` {how}");

        let recent = interventions.iter().filter(|one| self.is_during(one.period));
        let actions: Vec<_> = recent.map(|one| &one.action).collect();
        if actions.iter().any(|action| matches!(action, Action::DiskErrors | Action::Corruption)) {
            return Judgement::Allowed(clause);
        }
        if **cause == EndCause::Brief && actions.iter().any(|action| matches!(action, Action::Join)) {
            return Judgement::Note(format!("lost its process `{program}` before it had joined"));
        }

        match (self.occasion(&actions, log), self.doubt()) {
            (Some(occasion), Some(doubt)) => {
                Judgement::Unchecked(format!("lost its process `{program}` {occasion}, and {doubt}"))
            }
            (Some(occasion), None) => {
                Judgement::Note(format!("lost its process `{program}` {occasion}: that {how}"))
            }
            (None, Some(doubt)) => Judgement::Unknown(format!(
                "lost its process `{program}` at {} without a fault, and {doubt}",
                seconds(self.at.ns())
            )),
            (None, None) if matches!(cause, EndCause::Killed(_)) && !log.setting.are_watched => {
                Judgement::Note(format!("lost its process `{program}`: that {how}, perhaps from outside"))
            }
            (None, None) => Judgement::Crash(Cause::Seen(clause)),
        }
    }

    /// Why it is unknown whether the process crashed, if it is.
    fn doubt(&self) -> Option<&'static str> {
        match self.cause {
            EndCause::Unknown => Some("only Linux 6.15 or later can tell whether that crashed"),
            EndCause::Brief => Some("a process ended too soon to rule out a crash"),
            EndCause::Crash(_) | EndCause::Failure(_) | EndCause::Killed(_) | EndCause::Exit => None,
        }
    }

    /// A phrase for what can explain the end, such as `during the fault reboot`. `actions` were under way on its node.
    fn occasion(&self, actions: &[&Action], log: &Log<'_>) -> Option<String> {
        let may_be_commanded = !matches!(self.cause, EndCause::Crash(_));
        let may_be_supervisors = matches!(self.cause, EndCause::Killed(_)) || self.doubt().is_some();

        // A custom fault may send any signal, and a node that changes its membership may refuse to run.
        let of_action = actions.iter().find_map(|action| match action {
            Action::CustomFault(name) => Some(format!("during the fault {name}")),
            Action::Join => Some("before it had joined".to_owned()),
            Action::Replace | Action::Leave => Some("during a change of membership".to_owned()),
            Action::Command => may_be_commanded.then(|| "during a command".to_owned()),
            Action::DiskErrors | Action::Corruption => None,
        });
        let of_maintenance = || {
            log.events.iter().filter(|_| may_be_commanded).find_map(|event| match event {
                NodeEvent::Maintenance { name, node, period, .. }
                    if node == self.node && self.is_during(*period) =>
                {
                    Some(format!("during the maintenance command {name}"))
                }
                _ => None,
            })
        };
        let of_fault = || {
            let heals = log.rounds().filter(|round| round.occasion == Occasion::Heal);
            let recoveries = heals.map(|round| Period { from: round.began, until: Some(round.deadline) });
            let is_disturbed = log.faults().chain(recoveries).any(|period| self.is_during(period));
            (may_be_supervisors && is_disturbed).then(|| "during a fault or its recovery".to_owned())
        };
        of_action.or_else(of_maintenance).or_else(of_fault)
    }

    fn is_during(&self, period: Period) -> bool {
        period.from <= self.at && period.until.is_none_or(|until| self.at.since(until) <= LAG)
    }
}
