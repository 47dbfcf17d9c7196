//! Decides which exits of nodes with agents are crashes. An undecided one blames no node, and lets no run pass.

use std::time::{Duration, Instant};

use growler_nemesis::cluster::NodeName;
use growler_nemesis::internal::{ExitKind, RemoteExit};

use super::OwnCluster;
use super::agents::{Agents, CONFIRMATION_TIME};
use super::interventions::{Action, Intervention};
use crate::interrupt::Interrupt;

/// How long after a command its new process may be found.
const RETURN_LAG: Duration = Duration::from_secs(5);

/// What an exit means for its run. Each text follows the node's name.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Judgement {
    Crash(String),
    /// The node may be down through no fault of its own, which excuses its recoveries.
    Undecided(String),
    /// The node is still down, perhaps without a crash. Its recoveries are not excused.
    StillDown(String),
    Note(String),
    Expected,
}

#[derive(Debug)]
pub(crate) struct JudgedExit {
    pub(crate) node: NodeName,
    pub(crate) time: Instant,
    pub(crate) judgement: Judgement,
}

impl OwnCluster {
    /// Whether growler has started all running nodes through agents, so that any exit from now on can be a crash.
    pub(crate) fn has_started_remote_nodes(&self) -> bool {
        self.nodes.agents.get().is_some_and(|agents| !agents.has_foreign_node())
    }

    /// Ends a run or a window of a watch. The exits of each node are in order.
    pub(crate) async fn take_remote_exits(&self, interrupt: &Interrupt) -> Vec<JudgedExit> {
        let end = Instant::now();
        let exits = match self.nodes.agents.get() {
            Some(agents) => confirmed_exits(agents, end, interrupt).await,
            None => Vec::new(),
        };

        let interventions = &self.nodes.runner.interventions;
        let mut judged = Vec::new();
        let mut relevant = Vec::new();
        for (node, exit) in exits {
            let around = interventions.during(&node, exit.last_seen, exit.returned.unwrap_or(exit.time()));
            let judgement = judge(&exit, &around, self.nodes.file.deadline, end);
            judged.push(JudgedExit { node, time: exit.time(), judgement });
            relevant.extend(around);
        }

        // The next window judges an exit again if its node is still down.
        interventions.forget_before(end, &relevant);
        judged
    }
}

async fn confirmed_exits(
    agents: &Agents,
    end: Instant,
    interrupt: &Interrupt,
) -> Vec<(NodeName, RemoteExit)> {
    let interrupted = async {
        interrupt.wait().await;
        tokio::time::sleep(CONFIRMATION_TIME.saturating_sub(end.elapsed())).await;
    };
    tokio::select! {
        () = agents.confirm_exits(end) => (),
        () = interrupted => (),
    }
    agents.take_exits(end)
}

/// `around` are the node's interventions from the exit until its return, and `end` is that of the run.
fn judge(exit: &RemoteExit, around: &[Intervention], deadline: Duration, end: Instant) -> Judgement {
    let (during, later): (Vec<_>, Vec<_>) = around.iter().partition(|one| one.began <= exit.time());
    if during.iter().any(|intervention| expects(intervention, exit)) {
        return Judgement::Expected;
    }
    if let Some(judgement) = during.iter().find_map(|intervention| explain(exit, intervention, deadline)) {
        let has_later_fault = later.iter().any(|one| matches!(one.action, Action::CustomFault(_)));
        if has_later_fault && exit.kind == ExitKind::OfStartedNode {
            return Judgement::Undecided("went down, and a later fault may have started it".to_owned());
        }
        return judgement;
    }

    let faults = during.iter().filter_map(|intervention| intervention.ended_fault());
    let fault = faults.max_by_key(|(_, ended)| *ended);
    match exit.kind {
        ExitKind::OfStartedNode => judge_started_node(exit, fault, deadline, end),
        ExitKind::OfForeignNode => judge_foreign_node(exit, fault.map(|(name, _)| name)),
        ExitKind::AfterFailedStop => Judgement::Undecided("exited after a stop that had failed".to_owned()),
        ExitKind::WithAgent => Judgement::Undecided("went down with its agent, as in a reboot".to_owned()),
        ExitKind::Unconfirmed => Judgement::Undecided("has no agent that sees its process".to_owned()),
    }
}

/// `fault` is the custom fault during which it exited, with its end.
fn judge_started_node(
    exit: &RemoteExit,
    fault: Option<(&str, Instant)>,
    deadline: Duration,
    end: Instant,
) -> Judgement {
    let Some((name, ended)) = fault else {
        return Judgement::Crash("exited although growler had not stopped it".to_owned());
    };

    if exit.returned.is_none() && end.saturating_duration_since(ended) < deadline {
        return Judgement::StillDown(format!("went down during the fault {name}, and was not back yet"));
    }
    Judgement::Crash(format!("went down during the fault {name}, and was not back within `deadline`"))
}

fn judge_foreign_node(exit: &RemoteExit, fault: Option<&str>) -> Judgement {
    let when = fault.map_or("without a fault".to_owned(), |name| format!("during the fault {name}"));
    match exit.returned {
        Some(_) => Judgement::Note(format!("exited {when}: it crashed, or somebody else stopped it")),
        None => Judgement::StillDown(format!("exited {when} and stayed down; somebody else had started it")),
    }
}

/// Whether the node did not have to run then.
fn expects(intervention: &Intervention, exit: &RemoteExit) -> bool {
    match (&intervention.action, intervention.ended) {
        (Action::Join | Action::Leave, None) => true,
        (Action::Join | Action::Replace, Some(ready)) => exit.noticed <= ready,
        _ => false,
    }
}

/// None unless the intervention may have caused the exit.
fn explain(exit: &RemoteExit, intervention: &Intervention, deadline: Duration) -> Option<Judgement> {
    match (&intervention.action, intervention.ended) {
        (Action::Replace, None) => {
            Some(Judgement::Undecided("went down after a `replace` that did not finish".to_owned()))
        }
        (Action::CustomFault(name), None) => {
            Some(Judgement::Undecided(format!("went down during the fault {name}, which did not end")))
        }
        (Action::CustomFault(name), Some(ended)) if has_returned(exit, ended, deadline) => {
            Some(Judgement::Note(format!("went down during the fault {name}, and came back")))
        }
        (Action::Command, Some(ended))
            if exit.kind != ExitKind::WithAgent && has_returned(exit, ended, RETURN_LAG) =>
        {
            Some(Judgement::Note(
                "changed its process during a command: the command did that, or it crashed".to_owned(),
            ))
        }
        _ => None,
    }
}

fn has_returned(exit: &RemoteExit, ended: Instant, limit: Duration) -> bool {
    exit.returned.is_some_and(|returned| returned.saturating_duration_since(ended) <= limit)
}

#[cfg(test)]
mod tests {
    use ExitKind::{AfterFailedStop, OfForeignNode, OfStartedNode, Unconfirmed, WithAgent};

    use super::*;

    const DEADLINE: Duration = Duration::from_secs(30);

    /// `returned` counts the seconds from the end of the intervention.
    fn judged(kind: ExitKind, during: Option<(Action, bool)>, returned: Option<u64>) -> String {
        let now = Instant::now();
        let exit = RemoteExit {
            kind,
            last_seen: now,
            noticed: now + Duration::from_secs(u64::from(kind == Unconfirmed)),
            returned: returned.map(|seconds| now + Duration::from_secs(seconds)),
        };
        let during = during.map(|(action, has_ended)| Intervention {
            node: None,
            action,
            began: now,
            ended: has_ended.then_some(now),
        });
        format!("{:?}", judge(&exit, during.as_slice(), DEADLINE, now + 2 * DEADLINE))
    }

    #[test]
    fn a_later_fault_hides_no_crash() {
        let now = Instant::now();
        let later = now + Duration::from_secs(1);
        let exit = RemoteExit { kind: OfStartedNode, last_seen: now, noticed: now, returned: Some(later) };
        let faults = [now, later].map(|began| Intervention {
            node: None,
            action: Action::CustomFault("deploy".to_owned()),
            began,
            ended: Some(began),
        });

        assert!(matches!(judge(&exit, &faults, DEADLINE, later), Judgement::Undecided(_)));
        assert!(matches!(judge(&exit, &faults[1..], DEADLINE, later), Judgement::Crash(_)));
    }

    #[test]
    fn a_node_has_its_deadline_after_a_fault_although_the_run_ends() {
        let now = Instant::now();
        let exit = RemoteExit { kind: OfStartedNode, last_seen: now, noticed: now, returned: None };
        let action = Action::CustomFault("deploy".to_owned());
        let fault = [Intervention { node: None, action, began: now, ended: Some(now) }];

        assert!(matches!(judge(&exit, &fault, DEADLINE, now + DEADLINE / 2), Judgement::StillDown(_)));
        assert!(matches!(judge(&exit, &fault, DEADLINE, now + DEADLINE), Judgement::Crash(_)));
    }

    #[test]
    fn only_an_exit_that_nothing_else_explains_is_a_crash() {
        let fault = || Action::CustomFault("reboot".to_owned());
        let ended = |action| Some((action, true));
        let open = |action| Some((action, false));

        for (kind, during, returned, expected) in [
            (OfStartedNode, None, None, "Crash"),
            (OfStartedNode, None, Some(0), "Crash"),
            (OfForeignNode, None, None, "StillDown"),
            (OfForeignNode, None, Some(9), "Note"),
            (AfterFailedStop, None, None, "Undecided"),
            (WithAgent, None, Some(0), "Undecided"),
            (Unconfirmed, None, None, "Undecided"),
            (OfStartedNode, ended(Action::Command), None, "Crash"),
            (OfStartedNode, ended(Action::Command), Some(5), "Note"),
            (OfStartedNode, ended(Action::Command), Some(6), "Crash"),
            (WithAgent, ended(Action::Command), Some(0), "Undecided"),
            (OfStartedNode, ended(fault()), None, "Crash"),
            (OfStartedNode, ended(fault()), Some(30), "Note"),
            (OfStartedNode, open(fault()), None, "Undecided"),
            (WithAgent, ended(fault()), Some(30), "Note"),
            (WithAgent, ended(fault()), Some(31), "Undecided"),
            (OfStartedNode, open(Action::Join), None, "Expected"),
            (OfStartedNode, open(Action::Leave), None, "Expected"),
            (OfStartedNode, open(Action::Replace), None, "Undecided"),
            (OfStartedNode, ended(Action::Replace), None, "Expected"),
            (Unconfirmed, ended(Action::Join), None, "Undecided"),
        ] {
            let judgement = judged(kind, during.clone(), returned);
            assert!(judgement.starts_with(expected), "{kind:?} {during:?} {returned:?}: {judgement}");
        }
    }
}
