//! What an external node's `status` command and endpoint show about it.

use std::fmt;

use growler_nemesis::cluster::ProcessState;

use super::transport::{Contact, Failure, FailureKind};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum NodeState {
    Known(ProcessState),
    /// With the reason. It is no evidence of a fault, nor of a heal.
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

#[derive(Debug)]
pub(super) enum Observation {
    /// `status` succeeded, with this on stdout.
    Status(String),
    /// `status` fails for a dead node, but also if it cannot ask. So the endpoint was tried too.
    StatusFailed(Failure, Contact),
    /// The node has no `status`.
    Endpoint(Contact),
}

impl Observation {
    pub(super) fn state(&self) -> NodeState {
        NodeState::Known(match self {
            Self::Status(stdout) => parse_state(stdout),
            Self::StatusFailed(failure, contact) if confirms_death(failure, *contact) => ProcessState::Dead,
            Self::StatusFailed(failure, _) => return NodeState::Unknown(failure.reason.clone()),
            Self::Endpoint(Contact::Responds | Contact::Accepts) => ProcessState::Running,
            Self::Endpoint(Contact::Silent) => ProcessState::Stopped,
            Self::Endpoint(Contact::Refuses | Contact::Unreachable) => ProcessState::Dead,
        })
    }

    pub(super) fn shows(&self, state: ProcessState) -> bool {
        self.state() == NodeState::Known(state)
    }

    /// Whether it runs, or at least its endpoint responds.
    pub(super) fn is_available(&self) -> bool {
        self.shows(ProcessState::Running) || matches!(self, Self::StatusFailed(_, Contact::Responds))
    }

    /// Whether it is dead, and a broken path to its host cannot explain that.
    pub(super) fn is_surely_down(&self) -> bool {
        match self {
            Self::Status(_) => self.shows(ProcessState::Dead),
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

/// Parses the states that docker, systemd and kubectl print, after any login banner. Other output means running, since the
/// command succeeded.
fn parse_state(stdout: &str) -> ProcessState {
    match stdout.lines().next_back().unwrap_or_default().trim().to_lowercase().as_str() {
        "paused" | "stopped" => ProcessState::Stopped,
        "dead" | "down" | "exited" | "inactive" | "failed" | "created" => ProcessState::Dead,
        _ => ProcessState::Running,
    }
}
