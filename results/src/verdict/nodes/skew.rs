//! Decides whether a node may have exited by design, because its clock or a peer's was wrong.
//!
//! That is possible only if the cluster file says neither `clocks = true` nor `max-skew`, and the node logged no alarm and got
//! no signal for an error.

use std::time::Duration;

use super::Log;
use crate::text::words::seconds;
use crate::verdict::node_events::{EndCause, Exit, NodeEvent, Time};

/// A skew is logged once all its nodes have it, and a node may react late to its end, which is a jump too.
const MARGIN: Duration = Duration::from_secs(2);

/// No program gets these by design, unlike SIGABRT.
const ERROR_SIGNALS: [&str; 4] = ["SIGSEGV", "SIGBUS", "SIGILL", "SIGFPE"];

/// Whether the clocks can explain an exit of this node at this time.
pub(super) fn explains(log: &Log<'_>, node: &str, at: Time) -> bool {
    let mut was_active = false;
    let mut is_near = false;
    for event in log.events {
        match event {
            NodeEvent::Alarm { node: logger, .. } if logger == node => return false,
            NodeEvent::Exit(Exit { node: dead, status: Some(how), .. })
            | NodeEvent::ServerEnd { node: dead, cause: EndCause::Crash(how), .. }
                if dead == node && ERROR_SIGNALS.iter().any(|signal| how.contains(signal)) =>
            {
                return false;
            }
            NodeEvent::UnpromisedSkew { at: change, is_active } => {
                is_near |= at.since(*change).max(change.since(at)) <= MARGIN;
                was_active = if *change <= at { *is_active } else { was_active };
            }
            _ => (),
        }
    }
    was_active || is_near
}

/// Why the run is undecided, after the node's name.
pub(super) fn doubt(at: Time) -> String {
    format!(
        "exited at {} under clock skew, as some servers do by design; set `max-skew` in the cluster file to what the system \
         tolerates, or `clocks = true` if it must tolerate any",
        seconds(at.ns())
    )
}
