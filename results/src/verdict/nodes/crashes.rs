//! Decides which exits, failed starts and alarms are crashes. An undecided exit blames no node, and lets no run pass.
//!
//! An *agent* is growler's process on a node's host. An *intervention* is a period in which growler acted on a node in a way
//! that may end its process. `deadline` is how long a node may take to come back.
//!
//! If the process of a node with an agent ends although growler did not stop it, the first matching row applies.
//!
//! | the process ended | result |
//! |---|---|
//! | before the node was first ready, during a `replace` that finished, or after `leave` began | none |
//! | during a `replace` or a custom fault that did not finish | `environment` (4) |
//! | during a custom fault on that node, and was seen back within `deadline` of the fault's end | a note |
//! | while its agent was lost, or up to five seconds before that, as in a reboot | `environment` |
//! | during its restart, `after-start`, a membership command or the last attempt to heal a fault, and was seen back within five seconds of their end | a note, since a launcher looks like a crash under a supervisor |
//! | within `shutdown-timeout` of the heal of a stop that failed | `environment` |
//! | during a custom fault that ended less than `deadline` before the run did, and is still down | `environment` |
//! | after growler had started or restarted the node, even if a supervisor brought it back | `node-crashed` (1) |
//! | otherwise | a note if the node came back, and `environment` if not, since somebody else may have stopped it |
//!
//! A start by growler does not count as being back, and one that a later custom fault may have caused gives `environment`. A
//! restart that leaves no process counts as an end, and so does a reboot during a kill that leaves the node down. A node
//! that stays down after `start` has crashed if that agent has started it before; otherwise the command may be wrong.
//!
//! If another of its processes is missing for `deadline`, the result is `node-crashed` if growler started all nodes, and
//! otherwise `environment`. [`super::supervised`] has the rules for a process that a supervisor restarts, and
//! [`super::skew`] those for an exit under clock skew.

use std::time::Duration;

use growler_checker::finding::{Note, NoteKind};
use growler_plan::ExitKind;

use super::crash_causes::{self, Cause, Judgement};
use super::supervised::End;
use super::{Cover, Downtime, Excuse, Log, NodeVerdict, skew};
use crate::text::words::{counted, seconds};
use crate::verdict::Crash;
use crate::verdict::node_events::{
    Action, Controller, Exit, Intervention, NodeEvent, Period, ProcessEnd, Time,
};

const MAY_HAVE_CRASHED: &str = "a node may have crashed unseen";

/// How long after a command ends the node's new process may appear, for the command to still explain the old one's exit.
const RETURN_LAG: Duration = Duration::from_secs(5);

/// The tolerance for the recorded exit time of a node that growler runs, which the thread that reaps the process may take late.
/// An exit this long after a disk fault is still allowed, unless the nemesis found the node down within this time of the exit.
const REAPED_WITHIN: Duration = Duration::from_millis(250);

struct Failure {
    at: Time,
    /// None if the node may have gone on running.
    down: Option<Period>,
    judgement: Judgement,
}

/// Adds each node's crashes, possible crashes and notes to `verdict`, and an excuse for each undecided exit to `excuses`. Returns
/// the periods for which crashes kept nodes down.
pub(super) fn judge<'a>(
    log: &Log<'a>,
    excuses: &mut Vec<Excuse>,
    verdict: &mut NodeVerdict,
) -> Vec<Downtime<'a>> {
    let mut downtimes = Vec::new();
    for node in log.setting.nodes.keys() {
        let on_node = log.interventions().filter(|one| one.node.as_ref().is_none_or(|target| target == node));
        let interventions: Vec<_> = on_node.collect();
        let mut failures =
            Vec::from_iter(log.events.iter().filter_map(|event| failure(event, node, &interventions, log)));
        excuse_skew(node, &mut failures, log, excuses, verdict);

        let mut crash_times = Vec::new();
        let mut causes = Vec::new();
        let mut allowed = Vec::new();
        let mut restarts = 0_u64;
        let mut unknown = None;
        for Failure { at, down, judgement } in failures {
            match judgement {
                Judgement::Crash(cause) => {
                    if let Some(excuse) = excuses.iter().find(|excuse| covers_crash(excuse, node, at)) {
                        let reason = crash_causes::sentence(node, &[cause]);
                        verdict.add_excused(excuse, &format!("node {node} crashed: {reason}"));
                        continue;
                    }
                    crash_times.push(at.ns());
                    causes.push(cause);
                    downtimes.extend(down.map(|period| Downtime { node, period }));
                }
                Judgement::Allowed(what) => allowed.push(what),
                Judgement::Undecided(what) => {
                    add_possible_crash(verdict, node, &what);
                    let node = Some(node.clone());
                    excuses.extend(down.map(|period| Excuse {
                        node,
                        period,
                        reason: None,
                        covers: Cover::Outages,
                    }));
                }
                Judgement::StillDown(what) => add_possible_crash(verdict, node, &what),
                Judgement::Unchecked(what) => {
                    verdict.add_note(Note::new(NoteKind::NodesNotWatched, MAY_HAVE_CRASHED));
                    verdict.add_note(Note::remark(format!("{node} {what}")));
                }
                Judgement::Unknown(what) => unknown = unknown.or(Some(format!("{node} {what}"))),
                Judgement::Note(what) => verdict.add_note(Note::remark(format!("{node} {what}"))),
                Judgement::Restart => restarts += 1,
                Judgement::Expected => (),
            }
        }

        // Several events may show one crash, each with a part of its cause.
        if let Some(at_ns) = crash_times.into_iter().min() {
            verdict.crashes.push(Crash {
                node: node.clone(),
                at_ns,
                reason: crash_causes::sentence(node, &causes),
            });
        }
        verdict.service.unknown_restarts.extend(unknown);
        if restarts > 0 {
            let restarts = counted(restarts, "restart");
            verdict.add_note(Note::remark(format!(
                "{node} had {restarts} of a process under its manager, which is no crash"
            )));
        }
        verdict.notes.extend(note_on_disk(node, &interventions, &allowed).map(Note::remark));
    }

    verdict.crashes.sort_unstable_by_key(|crash| crash.at_ns);
    downtimes
}

/// Removes the crashes that a clock skew may explain from a node's `failures`, and leaves the run undecided instead.
fn excuse_skew(
    node: &str,
    failures: &mut Vec<Failure>,
    log: &Log<'_>,
    excuses: &mut Vec<Excuse>,
    verdict: &mut NodeVerdict,
) {
    let is_explained =
        |one: &Failure| matches!(one.judgement, Judgement::Crash(_)) && skew::explains(log, node, one.at);
    let Some(at) = failures.iter().filter(|one| is_explained(one)).map(|one| one.at).min() else { return };
    // The nemesis reports the same exit when it finds the node down, at any later time.
    failures.retain(|one| {
        let is_repetition = one.at >= at && matches!(one.judgement, Judgement::Crash(Cause::Reported(_)));
        !is_explained(one) && !is_repetition
    });

    // Its peers may depend on it.
    excuses.push(Excuse {
        node: None,
        period: Period { from: at, until: None },
        reason: None,
        covers: Cover::Outages,
    });
    verdict.service.unknown_restarts.push(format!("{node} {}", skew::doubt(at)));
    verdict.exited_under_skew.get_or_insert_with(|| node.to_owned());
}

/// Classifies an event that is an exit, a failed start or an alarm of the node `name`. `None` for any other event.
fn failure(event: &NodeEvent, name: &str, interventions: &[&Intervention], log: &Log<'_>) -> Option<Failure> {
    match event {
        NodeEvent::Exit(exit) if exit.node == name => {
            let down = Some(Period { from: exit.time(), until: exit.returned });
            Some(Failure { at: exit.time(), down, judgement: judge_exit(exit, interventions, log) })
        }
        NodeEvent::ProcessEnd(end) if end.node == name => Some(Failure {
            at: end.noticed,
            down: Some(Period { from: end.noticed, until: end.replaced.or(end.node_down) }),
            judgement: judge_process_end(end, interventions, log),
        }),
        NodeEvent::ServerEnd { node, at, program, cause } if node == name => Some(Failure {
            at: *at,
            down: None,
            judgement: End { node, at: *at, program, cause }.judge(interventions, log),
        }),
        // An agent reports the exit itself, with its circumstances.
        NodeEvent::FoundDown { node, at, reason } if node == name && !log.controller(node).has_agent() => {
            let down = Some(Period { from: *at, until: None });
            Some(Failure { at: *at, down, judgement: Judgement::Crash(Cause::Reported(reason.clone())) })
        }
        NodeEvent::FailedStart { node, at, reason } if node == name => {
            let judgement = Judgement::Allowed(format!("it failed to start ({reason})"));
            Some(Failure { at: *at, down: None, judgement })
        }
        NodeEvent::Alarm { node, at, line } if node == name => {
            let judgement = if has_disk_fault(interventions, *at, Duration::ZERO) {
                Judgement::Allowed(format!("its log contains `{line}`"))
            } else {
                Judgement::Crash(Cause::Logged(format!("its log contains `{line}`")))
            };
            Some(Failure { at: *at, down: None, judgement })
        }
        _ => None,
    }
}

fn covers_crash(excuse: &Excuse, node: &str, at: Time) -> bool {
    excuse.covers == Cover::OutagesAndCrashes && excuse.is_for(Some(node)) && excuse.period.overlaps(at, at)
}

/// Whether one of `interventions` was injecting disk errors or had corrupted files at time `at`, or up to `lag` earlier.
fn has_disk_fault(interventions: &[&Intervention], at: Time, lag: Duration) -> bool {
    let mut faults =
        interventions.iter().filter(|one| matches!(one.action, Action::DiskErrors | Action::Corruption));
    faults
        .any(|fault| fault.period.from <= at && fault.period.until.is_none_or(|until| at.since(until) <= lag))
}

fn judge_exit(exit: &Exit, interventions: &[&Intervention], log: &Log<'_>) -> Judgement {
    let back = exit.returned.unwrap_or(exit.time());
    let around = interventions.iter().copied().filter(|one| one.period.overlaps(exit.last_seen, back));
    let (during, later): (Vec<_>, Vec<_>) = around.partition(|one| one.period.from <= exit.time());

    if during.iter().any(|intervention| expects(intervention, exit)) {
        return Judgement::Expected;
    }
    if log.controller(&exit.node) != Controller::Local {
        return judge_remote_exit(exit, &during, &later, log);
    }

    // Only growler starts its own children, so there is no return to wait for.
    let status = exit.status.as_deref().unwrap_or("an unknown status");
    let lag = if was_found_down(exit, log) { Duration::ZERO } else { REAPED_WITHIN };
    if has_disk_fault(interventions, exit.time(), lag) {
        let quotation =
            exit.last_line.as_ref().map(|line| format!(", after logging `{line}`")).unwrap_or_default();
        Judgement::Allowed(format!("it exited ({status}) at {}{quotation}", seconds(exit.time().ns())))
    } else if during.iter().any(|intervention| intervention.action == Action::Replace) {
        Judgement::Expected
    } else {
        Judgement::Crash(Cause::Logged(format!("it exited with {status}")))
    }
}

/// Whether the nemesis found the node down within `REAPED_WITHIN` of this exit.
fn was_found_down(exit: &Exit, log: &Log<'_>) -> bool {
    let is_close = |at: Time| at.since(exit.time()).max(exit.time().since(at)) <= REAPED_WITHIN;
    log.events.iter().any(
        |event| matches!(event, NodeEvent::FoundDown { node, at, .. } if *node == exit.node && is_close(*at)),
    )
}

/// Classifies the exit of one of a node's other processes. One that was replaced is judged by how it ended. Any other is a crash
/// if it is missing for `deadline` after the exit or the last heal, whichever is later.
fn judge_process_end(end: &ProcessEnd, interventions: &[&Intervention], log: &Log<'_>) -> Judgement {
    let ProcessEnd { node, program, cause, .. } = end;
    if end.replaced.is_some() {
        let end = cause.as_ref().map(|cause| End { node, at: end.noticed, program, cause });
        return end.map_or(Judgement::Restart, |end| end.judge(interventions, log));
    }
    let mut changes = interventions
        .iter()
        .filter(|one| matches!(one.action, Action::Join | Action::Replace | Action::Leave));
    if changes.any(|change| change.period.overlaps(end.noticed, end.noticed)) {
        return Judgement::Expected;
    }

    let until = end.node_down.unwrap_or(end.waited_until);
    // The kill that took the node down is no obstacle, but a fault that had long been active is.
    let obstacles =
        log.faults().filter(|period| end.node_down.is_none() || until.since(period.from) > RETURN_LAG);
    let last_heal = obstacles.filter_map(|period| period.until).max().unwrap_or(end.noticed);
    let is_overdue = until.since(end.noticed.max(last_heal)) >= log.setting.deadline;
    if end.node_down.is_some() && !is_overdue {
        Judgement::Note(format!("lacked its process `{program}` when it went down"))
    } else if log.setting.are_watched && is_overdue {
        let clause = format!("it lost its process `{program}`, and none replaced it within `deadline`");
        Judgement::Crash(Cause::Seen(clause))
    } else {
        Judgement::StillDown(format!(
            "has lacked its process `{program}` since {}; somebody may have stopped that",
            seconds(end.noticed.ns())
        ))
    }
}

/// Classifies the exit of a node that growler does not run itself. `during` are the interventions that were active when it
/// exited, and `later` those that began between the exit and the node's return.
fn judge_remote_exit(
    exit: &Exit,
    during: &[&Intervention],
    later: &[&Intervention],
    log: &Log<'_>,
) -> Judgement {
    if let Some(judgement) = during.iter().find_map(|one| explain(exit, one, log.setting.deadline)) {
        let has_later_fault = later.iter().any(|one| matches!(one.action, Action::CustomFault(_)));
        if has_later_fault && exit.kind == ExitKind::OfStartedNode {
            return Judgement::Undecided("went down, and a later fault may have started it".to_owned());
        }
        return judgement;
    }

    let fault = during.iter().filter_map(|one| ended_fault(one)).max_by_key(|(_, ended)| *ended);
    match exit.kind {
        ExitKind::OfStartedNode => judge_started_node(exit, fault, log),
        ExitKind::OfForeignNode => judge_foreign_node(exit, fault.map(|(name, _)| name)),
        ExitKind::AfterFailedStop => Judgement::Undecided("exited after a stop that had failed".to_owned()),
        ExitKind::WithAgent => Judgement::Undecided("went down with its agent, as in a reboot".to_owned()),
        ExitKind::Unconfirmed => Judgement::Undecided("has no agent that sees its process".to_owned()),
    }
}

/// The name and the end of a custom fault that is over.
fn ended_fault(intervention: &Intervention) -> Option<(&str, Time)> {
    let Action::CustomFault(name) = &intervention.action else { return None };
    Some((name, intervention.period.until?))
}

/// Classifies the unexplained exit of a remote node that growler started. `fault` is the name and end of the custom fault during
/// which it exited, if any. It is a crash, unless the run ended with the node down less than `deadline` after that fault.
fn judge_started_node(exit: &Exit, fault: Option<(&str, Time)>, log: &Log<'_>) -> Judgement {
    let Some((name, ended)) = fault else {
        return Judgement::Crash(Cause::Seen("it exited although growler had not stopped it".to_owned()));
    };

    if exit.returned.is_none() && log.end().is_none_or(|end| end.since(ended) < log.setting.deadline) {
        return Judgement::StillDown(format!("went down during the fault {name}, and was not back yet"));
    }
    let clause = format!("it went down during the fault {name}, and was not back within `deadline`");
    Judgement::Crash(Cause::Seen(clause))
}

fn judge_foreign_node(exit: &Exit, fault: Option<&str>) -> Judgement {
    let when = fault.map_or("without a fault".to_owned(), |name| format!("during the fault {name}"));
    match exit.returned {
        Some(_) => Judgement::Note(format!("exited {when}: it crashed, or somebody else stopped it")),
        None => Judgement::StillDown(format!("exited {when} and stayed down; somebody else had started it")),
    }
}

/// Whether the intervention is a membership change during which the node did not have to run, so that its exit is expected.
fn expects(intervention: &Intervention, exit: &Exit) -> bool {
    match (&intervention.action, intervention.period.until) {
        (Action::Join | Action::Leave, None) => true,
        // A leave ends only when its node joins again.
        (Action::Join | Action::Replace | Action::Leave, Some(ended)) => exit.noticed <= ended,
        _ => false,
    }
}

/// Classifies an exit that this intervention may have caused, as undecided or as a note. `None` if it does not explain the exit.
fn explain(exit: &Exit, intervention: &Intervention, deadline: Duration) -> Option<Judgement> {
    match (&intervention.action, intervention.period.until) {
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

fn has_returned(exit: &Exit, ended: Time, limit: Duration) -> bool {
    exit.returned.is_some_and(|returned| returned.since(ended) <= limit)
}

fn add_possible_crash(verdict: &mut NodeVerdict, node: &str, what: &str) {
    verdict.add_note(Note::new(NoteKind::NodesNotWatched, MAY_HAVE_CRASHED));
    verdict.add_environment(format!("{node} {what}, so growler cannot tell whether it crashed"));
}

/// A note that lists the first few of `allowed`, the node's failures during disk faults, and says if growler corrupted its
/// files. `None` if there were no such failures and no corruption.
fn note_on_disk(node: &str, interventions: &[&Intervention], allowed: &[String]) -> Option<String> {
    const SHOWN: usize = 4;
    let mut failures = allowed[..allowed.len().min(SHOWN)].join("; ");
    if allowed.len() > SHOWN {
        failures += &format!("; and {} more in node-events.jsonl", allowed.len() - SHOWN);
    }

    let is_corrupted = interventions.iter().any(|one| one.action == Action::Corruption);
    match (is_corrupted, allowed.is_empty()) {
        (false, true) => None,
        (false, false) => Some(format!("{node} failed during a disk fault, which is allowed: {failures}")),
        (true, true) => Some(format!("{node} was corrupted, and from then on not required to recover")),
        (true, false) => Some(format!("{node} was corrupted, and from then on allowed to fail: {failures}")),
    }
}
