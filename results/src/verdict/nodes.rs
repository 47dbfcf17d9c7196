//! Derives a verdict from the events of a run's nodes (`docs/reference/checks.md#crashes-and-outages`). No other module does.
//!
//! [`crashes`] has the rules for exits and alarms, [`supervised`] those for restarts under a supervisor, and [`outages`] those for
//! probes that were not served. They depend on who controls a node, never on how the target was specified. A condition that is
//! not the system's fault becomes an [`Excuse`], which covers some nodes for a period.
//!
//! A node that growler runs is `node-crashed` if it exits or logs a line that matches `alarms`, unless a disk fault or a
//! membership change allows that. Any node is `not-recovered` if it stops serving after a fault that reached it. For a node
//! that growler runs, that holds even without a fault.
//!
//! Where the system may not be to blame, the verdict is `environment` instead: a heal failed, the disk was full, or
//! somebody else may have stopped the node. A busy machine can excuse an outage too. Nothing excuses wrong or missing data.

mod crash_causes;
mod crashes;
pub mod failovers;
mod outages;
mod skew;
mod supervised;
#[cfg(test)]
mod tests;

use growler_checker::finding::{Note, NoteKind};

use super::busy_time::BusyTime;
use super::node_events::{Action, Controller, Intervention, NodeEvent, Period, Round, Setting, Time};
use super::service::ServiceVerdict;
use super::{Crash, RunEnd};

const HEALED_LATER: &str = "a heal failed at first, but no fault is left";

/// What the events of a run's nodes mean for its verdict.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct NodeVerdict {
    /// The crashes, at most one for each node.
    pub crashes: Vec<Crash>,
    /// The first node that exited under a clock skew which the system may not tolerate. That is no crash, and no pass.
    pub exited_under_skew: Option<String>,
    /// The outages that count against the system, and what is excused in its history.
    pub service: ServiceVerdict,
    /// The problems that prevent a pass, but are not known to be the system's fault.
    pub environment: Vec<String>,
    /// Notes that do not affect the verdict.
    pub notes: Vec<Note>,
    /// Whether final reads are worth making after the latest probes.
    pub readability: Readability,
    /// Whether a busy machine can explain a miss in the latest round of probes, so that a second wait may decide.
    pub ends_in_doubt: bool,
    /// Whether a failure of the final reads could only be the system's fault.
    pub must_serve_final_reads: bool,
}

/// Whether final reads would be meaningful, from most to least.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Readability {
    /// They show what the system kept through its faults.
    #[default]
    Full,
    /// They are meaningful only under strong consistency, because a node that is down for a reason other than an injected fault
    /// may hold the only copy of a write.
    IfStrong,
    /// They would show nothing.
    None,
}

/// Derives the crashes, outages, failures of the environment and notes from a run's node events. The result is empty without a
/// `Begin` event. The rounds of probes must be in time order, but other events need not be.
#[must_use]
pub fn judge_nodes(events: &[NodeEvent]) -> NodeVerdict {
    let setting = events.iter().find_map(|event| match event {
        NodeEvent::Begin(setting) => Some(setting),
        _ => None,
    });
    let Some(setting) = setting else { return NodeVerdict::default() };
    let log = Log { events, setting, busy: busy_time(events) };

    let mut verdict = NodeVerdict::default();
    let mut excuses: Vec<Excuse> = events.iter().filter_map(Excuse::of).collect();
    excuses.extend(corrupted_leaders(&log));
    judge_heals(&log, &mut verdict);
    let downtimes = crashes::judge(&log, &mut excuses, &mut verdict);
    let is_confirmed = outages::judge(&log, &excuses, &downtimes, &mut verdict);

    let is_corrupted = log.interventions().any(|one| one.action == Action::Corruption);
    verdict.must_serve_final_reads =
        log.is_owned(None) && excuses.is_empty() && downtimes.is_empty() && !is_corrupted;
    verdict.service.busy = log.busy.describe();
    for event in events {
        match event {
            NodeEvent::Shortage { reason, .. } => verdict.service.shortage = Some(reason.clone()),
            NodeEvent::FinalReads { from, until } => {
                let is_busy = log.busy.dominates(&(from.ns()..until.ns()));
                verdict.service.has_busy_final_reads = is_busy && !is_confirmed;
            }
            NodeEvent::SlowStart { node, reason } => verdict.add_slow_start(node, reason),
            // This explains the undecided exits, so it precedes them.
            NodeEvent::AgentsLost { reason } => verdict.environment.insert(0, reason.clone()),
            // The failure also excuses failed final reads, so it is reported even if it explains no outage.
            NodeEvent::ServiceFailure { reason, .. } if !verdict.environment.contains(reason) => {
                verdict.add_note(Note::remark(reason.clone()));
            }
            NodeEvent::ReplicasHidden => verdict.service.has_hidden_replicas = true,
            NodeEvent::FinalReadsSkipped => verdict.service.lacks_final_reads = true,
            _ => (),
        }
    }

    verdict.notes.extend(unwatched(setting));
    verdict.notes.extend(unchecked_health(events));
    verdict
}

struct Log<'a> {
    events: &'a [NodeEvent],
    setting: &'a Setting,
    busy: BusyTime,
}

impl<'a> Log<'a> {
    fn controller(&self, node: &str) -> Controller {
        self.setting.nodes.get(node).copied().unwrap_or(Controller::External)
    }

    /// Whether only growler can stop this node. With `None`, whether that is true of every node.
    fn is_owned(&self, node: Option<&str>) -> bool {
        match node {
            Some(node) => self.controller(node).is_owner(),
            None => self.setting.nodes.values().all(|controller| controller.is_owner()),
        }
    }

    fn interventions(&self) -> impl Iterator<Item = &'a Intervention> {
        self.events.iter().filter_map(|event| match event {
            NodeEvent::Intervention(intervention) => Some(intervention),
            _ => None,
        })
    }

    fn faults(&self) -> impl Iterator<Item = Period> {
        self.events.iter().filter_map(|event| match event {
            NodeEvent::Fault { period, .. } => Some(*period),
            _ => None,
        })
    }

    fn rounds(&self) -> impl Iterator<Item = &'a Round> {
        self.events.iter().filter_map(|event| match event {
            NodeEvent::Probes(round) => Some(round),
            _ => None,
        })
    }

    /// Whether the latest claim that `leader` made up to `time` was to lead at least one partition.
    fn leads(&self, leader: &str, time: Time) -> bool {
        let claims = self.events.iter().filter_map(|event| match event {
            NodeEvent::Leads { node, at, partitions } if node == leader && *at <= time => {
                Some((at, partitions))
            }
            _ => None,
        });
        claims.max_by_key(|(at, _)| **at).is_some_and(|(_, partitions)| !partitions.is_empty())
    }

    /// Whether each of the run's processes got a core for more than half of the second wait, whenever it needed one.
    fn had_cpu_in_second_wait(&self) -> bool {
        self.events.iter().any(
            |event| matches!(event, NodeEvent::CpuWait { waited_ns, measured_ns } if *waited_ns < measured_ns / 2),
        )
    }

    /// When the run ended. `None` while it is still running.
    fn end(&self) -> Option<Time> {
        self.events.iter().find_map(|event| match event {
            NodeEvent::End { at } => Some(*at),
            _ => None,
        })
    }
}

/// A period in which a node may fail to serve through no fault of the system. An excuse without a node covers all nodes, except
/// with `Cover::Probes`.
struct Excuse {
    node: Option<String>,
    period: Period,
    /// The reason to add to the verdict if the excuse is used. `None` if the verdict reports the cause anyway.
    reason: Option<String>,
    covers: Cover,
}

/// The kinds of failure that an excuse covers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cover {
    /// Only the probes of one destination: the excuse's node or, without one, the clients' route to the cluster. The nodes
    /// themselves were not disturbed.
    Probes,
    Outages,
    OutagesAndCrashes,
}

impl Excuse {
    fn of(event: &NodeEvent) -> Option<Self> {
        let (node, period, reason) = match event {
            NodeEvent::FailedHeal { node, at, .. } => (node, Period { from: *at, until: None }, None),
            NodeEvent::Shortage { node, at, reason } => {
                (node, Period { from: *at, until: None }, Some(reason))
            }
            NodeEvent::ServiceFailure { at, reason } => {
                (&None, Period { from: *at, until: None }, Some(reason))
            }
            NodeEvent::ClientFailure { node, period, reason } => (node, *period, Some(reason)),
            _ => return None,
        };
        let covers = match event {
            NodeEvent::ClientFailure { .. } => Cover::Probes,
            NodeEvent::Shortage { .. } => Cover::OutagesAndCrashes,
            _ => Cover::Outages,
        };
        Some(Self { node: node.clone(), period, reason: reason.cloned(), covers })
    }

    fn is_for(&self, node: Option<&str>) -> bool {
        (self.node.is_none() && self.covers != Cover::Probes) || self.node.as_deref() == node
    }
}

/// Returns an excuse for all nodes for each round of probes that missed its deadline while the leader was a node whose files
/// growler had corrupted. Such a node need not serve, and the others may depend on its files.
fn corrupted_leaders(log: &Log<'_>) -> Vec<Excuse> {
    let mut excuses = Vec::new();
    for Intervention { node, period, .. } in
        log.interventions().filter(|one| one.action == Action::Corruption)
    {
        let Some(node) = node else { continue };
        let reason = format!("a recovery was missed while {node} led, whose files growler had corrupted");

        for round in log.rounds().filter(|round| round.has_missed() && period.from <= round.began) {
            if log.leads(node, round.deadline) {
                let period = Period { from: round.deadline, until: Some(round.deadline) };
                excuses.push(Excuse {
                    node: None,
                    period,
                    reason: Some(reason.clone()),
                    covers: Cover::Outages,
                });
            }
        }
    }
    excuses
}

/// The time for which a crash kept a node down.
struct Downtime<'a> {
    node: &'a str,
    period: Period,
}

impl NodeVerdict {
    /// Whether a node has certainly crashed or failed to recover.
    #[must_use]
    pub fn has_findings(&self) -> bool {
        !self.crashes.is_empty() || self.service.misses.iter().any(|miss| miss.doubt.is_none())
    }

    fn add_environment(&mut self, reason: String) {
        if !self.environment.contains(&reason) {
            self.environment.push(reason);
        }
    }

    fn add_note(&mut self, note: Note) {
        if !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }

    /// Reports a node that restarted too slowly, which is not a crash. If it also missed a probe, that is the finding and this is
    /// a note. Otherwise the run still cannot pass, because later faults spared the node.
    fn add_slow_start(&mut self, node: &str, reason: &str) {
        let text = format!(
            "{node} was not back within `deadline`, and was left running; raise that if it is only slow: {reason}"
        );
        if self.service.misses.iter().any(|miss| miss.node.as_deref() == Some(node)) {
            self.add_note(Note::remark(text));
        } else {
            self.add_environment(text);
        }
    }

    /// Reports an excused failure as a note, and the excuse as a failure of the environment, so that the run cannot pass.
    fn add_excused(&mut self, excuse: &Excuse, failure: &str) {
        if let Some(reason) = &excuse.reason {
            self.add_environment(reason.clone());
        }
        self.add_note(Note::remark(format!("not counted against the store: {failure}")));
    }
}

fn busy_time(events: &[NodeEvent]) -> BusyTime {
    let periods = events.iter().filter_map(|event| match event {
        NodeEvent::Busy(period) => Some(*period),
        _ => None,
    });
    BusyTime::new(periods.collect())
}

/// Reports failed heals as failures of the environment, and records from when a fault may have remained active.
fn judge_heals(log: &Log<'_>, verdict: &mut NodeVerdict) {
    let mut errors = Vec::new();
    let mut failures = Vec::new();
    let mut left = Vec::new();
    for event in log.events {
        match event {
            NodeEvent::HealError { reason } => errors.push(reason),
            NodeEvent::FailedHeal { at, unhealed, .. } => {
                failures.push(*at);
                left.extend(unhealed);
            }
            _ => (),
        }
    }

    let is_healed_later = !failures.is_empty() && left.is_empty();
    let what = if is_healed_later { HEALED_LATER } else { "a fault could not be healed" };
    for fault in left {
        verdict.add_environment(fault.clone());
    }
    for error in &errors {
        verdict.add_environment(format!("{what}: {error}"));
    }
    if is_healed_later && errors.is_empty() {
        verdict.add_environment(HEALED_LATER.to_owned());
    }

    if let Some(failed) = failures.into_iter().min() {
        // The last round before the failure is the last time at which no fault was active.
        let all_healed = log.rounds().map(|round| round.began).filter(|began| *began < failed).max();
        verdict.service.unhealed_ns = Some(all_healed.unwrap_or_default().ns());
    }
}

/// A note that a node could have crashed unnoticed. `None` if growler started every node, and so sees each exit.
fn unwatched(setting: &Setting) -> Option<Note> {
    let text = if setting.nodes.values().any(|controller| controller.has_agent()) {
        "`alarms` count, but the death of a node only after growler has started or restarted it"
    } else {
        RunEnd::UNWATCHED
    };
    (!setting.are_watched).then(|| Note::new(NoteKind::NodesNotWatched, text))
}

fn unchecked_health(events: &[NodeEvent]) -> Vec<Note> {
    let mut unchecked = Vec::new();
    let mut without_ready = Vec::new();
    for event in events {
        match event {
            NodeEvent::HealthUnchecked { node } => unchecked.push(node.as_str()),
            NodeEvent::ReadinessUnchecked { node } => without_ready.push(node.as_str()),
            _ => (),
        }
    }

    let mut notes = Vec::new();
    for (nodes, gap) in [
        (unchecked, "was not checked: that needs a `ready` probe or an agent"),
        (
            without_ready,
            "was not checked, only liveness: without a `ready` probe, a node that only returns errors may go unnoticed",
        ),
    ] {
        if !nodes.is_empty() {
            notes.push(Note::remark(format!("the health of {} {gap}", nodes.join(", "))));
        }
    }
    notes
}
