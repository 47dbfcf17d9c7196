//! Infers an external node's state from its own probes.
//!
//! An *external* node is one that the cluster file's commands control, not a child process of growler. `status` is its command
//! that shows whether it runs, and `ready` its probe of whether it serves.
//!
//! If `status` fails, the endpoint is tried too:
//!
//! | endpoint | `status` failed | `status` was inconclusive |
//! |---|---|---|
//! | refuses connections | down | down |
//! | responds | unknown | unknown |
//! | anything else | down | unknown |
//!
//! A probe is inconclusive if it timed out, or exited with 124, 126, 127 or above 128, as ssh does with 255. An unknown
//! state is evidence of neither a fault nor a heal. Without an endpoint of its own, a node is down if `status` fails
//! three times in a row, unless `ready` succeeds.

use std::fmt;

use growler_nemesis::cluster::ProcessState;

use super::transport::{Contact, Failure, FailureKind, Output};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum NodeState {
    Known(ProcessState),
    /// The state is unknown, for this reason. That is evidence of neither a fault nor a heal.
    Unknown(String),
}

impl fmt::Display for NodeState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Known(ProcessState::Running) => f.write_str("running"),
            Self::Known(ProcessState::Stopped) => f.write_str("stopped"),
            Self::Known(ProcessState::Dead) => f.write_str("down"),
            Self::Unknown(why) => write!(f, "in an unknown state ({why})"),
        }
    }
}

/// Why a node is not known to be healthy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Unhealthy {
    Failed(String),
    /// The node did not respond in time.
    Silent(String),
    /// The probe was inconclusive, which says nothing against the node.
    Unknown(String),
}

#[derive(Debug)]
pub(super) enum Observation {
    /// `status` succeeded.
    Status(Output),
    /// `status` failed, as it does for a dead node but also for an unreachable host. So the endpoint was tried too.
    StatusFailed(Failure, Contact),
    /// `status` failed, and no endpoint can confirm or refute that.
    StatusFailedAlone(Failure),
    /// The node has no `status`.
    Endpoint(Contact),
    /// The node has neither `status` nor an endpoint of its own, so this is its agent's report.
    Agent { is_down: bool },
    /// It has only `ready`, whose failure does not show that it is down.
    Ready(Result<(), String>),
    /// It has nothing that shows its state.
    Nothing,
}

impl Observation {
    pub(super) fn state(&self) -> NodeState {
        NodeState::Known(match self {
            Self::Status(output) => parse_state(output),
            Self::StatusFailed(failure, contact) if confirms_death(failure, *contact) => ProcessState::Dead,
            Self::StatusFailedAlone(failure) if failure.kind == FailureKind::Negative => ProcessState::Dead,
            Self::StatusFailed(failure, _) | Self::StatusFailedAlone(failure) => {
                return NodeState::Unknown(failure.reason.clone());
            }
            Self::Endpoint(Contact::Responds | Contact::Accepts)
            | Self::Agent { is_down: false }
            | Self::Ready(Ok(())) => ProcessState::Running,
            Self::Endpoint(Contact::Silent) => ProcessState::Stopped,
            Self::Endpoint(Contact::Refuses | Contact::Unreachable) | Self::Agent { is_down: true } => {
                ProcessState::Dead
            }
            Self::Ready(Err(why)) => return NodeState::Unknown(why.clone()),
            Self::Nothing => return NodeState::Unknown("it has no probe of its own".to_owned()),
        })
    }

    pub(super) fn shows(&self, state: ProcessState) -> bool {
        self.state() == NodeState::Known(state)
    }

    /// Whether the node runs, or its endpoint responds although `status` failed.
    pub(super) fn is_available(&self) -> bool {
        self.shows(ProcessState::Running) || matches!(self, Self::StatusFailed(_, Contact::Responds))
    }

    /// Whether the node is so surely down that, if growler starts it, growler may also stop it at the end. A failed `status`
    /// alone is not enough, since a command that has never succeeded may just be wrong.
    pub(super) fn permits_ownership(&self) -> bool {
        self.is_surely_down() && !matches!(self, Self::StatusFailedAlone(_))
    }

    /// Whether the node is dead on evidence that an unreachable host would not give: `status` or its agent says so, or its
    /// endpoint refuses connections.
    pub(super) fn is_surely_down(&self) -> bool {
        match self {
            Self::Status(_) | Self::StatusFailedAlone(_) | Self::Agent { .. } => {
                self.shows(ProcessState::Dead)
            }
            Self::Ready(_) | Self::Nothing => false,
            Self::StatusFailed(failure, contact) => {
                failure.kind == FailureKind::Negative && *contact == Contact::Refuses
            }
            Self::Endpoint(contact) => *contact == Contact::Refuses,
        }
    }
}

fn confirms_death(status: &Failure, contact: Contact) -> bool {
    match contact {
        Contact::Refuses => true,
        Contact::Responds => false,
        Contact::Accepts | Contact::Silent | Contact::Unreachable => status.kind == FailureKind::Negative,
    }
}

/// Reads the state from the output of a successful `status`: from the last line of stdout, after any login banner, or
/// else from any line of stderr. Other output means running.
fn parse_state(output: &Output) -> ProcessState {
    let on_stdout = output.stdout.lines().next_back().and_then(named_state);
    on_stdout.or_else(|| output.stderr.lines().rev().find_map(named_state)).unwrap_or(ProcessState::Running)
}

/// Parses a line that is one of the state names which docker, systemd and kubectl print, in any case. `None` for any other line.
fn named_state(line: &str) -> Option<ProcessState> {
    match line.trim().to_lowercase().as_str() {
        "running" | "active" | "up" => Some(ProcessState::Running),
        "paused" | "stopped" => Some(ProcessState::Stopped),
        "dead" | "down" | "exited" | "inactive" | "failed" | "created" => Some(ProcessState::Dead),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stderr_gives_the_state_if_stdout_names_none() {
        let cases = [
            ("", "exited", ProcessState::Dead),
            ("Welcome", "Warning\npaused\nConnection closed.", ProcessState::Stopped),
            ("Welcome\nexited", "Warning", ProcessState::Dead),
            ("running", "failed", ProcessState::Running),
            ("4711", "setlocale failed", ProcessState::Running),
        ];

        for (stdout, stderr, state) in cases {
            let output = Output { stdout: stdout.to_owned(), stderr: stderr.to_owned() };
            assert_eq!(parse_state(&output), state, "{output:?}");
        }
    }
}
