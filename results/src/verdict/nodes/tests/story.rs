//! Builds the node logs of runs on three nodes. Times are in seconds.

use std::time::Duration;

use self::Failure::{Exits, Hangs, LostTable, Rejects, Throttles};
use crate::RecordedRun;
use crate::judge::Checked;
use crate::judge::tests::Input;
use crate::verdict::busy_time::BusyPeriod;
use crate::verdict::errors::*;
use crate::verdict::node_events::Controller::{Agent, Local, Stack};
use crate::verdict::node_events::*;
use crate::verdict::nodes::*;
use crate::verdict::{OpCounts, Reason, Results};
use growler_plan::ExitKind;

const NODES: [&str; 3] = ["n1", "n2", "n3"];

pub(super) fn at(second: i64) -> Time {
    Time(second * 1_000_000_000)
}

pub(super) fn period(from: i64, until: Option<i64>) -> Period {
    Period { from: at(from), until: until.map(at) }
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Failure {
    Hangs,
    Rejects,
    Throttles,
    Exits,
    LostTable,
}

impl Failure {
    pub(super) fn error(self) -> RequestError {
        match self {
            Hangs => RequestError::new("timeout", "", false),
            Rejects => RequestError::new("client:Error", "stream not found", false),
            Throttles => RequestError::new("ThrottlingException", "slow down", false),
            LostTable => RequestError::new("ResourceNotFoundException", "no such table", true),
            Exits => RequestError::new("connection-refused", "", false),
        }
    }
}

/// A simulated run whose load ends at 100 s. Each fault lasts 10 s, and probes have 10 s. Nodes fail permanently, by default at
/// 45 s.
#[derive(Clone)]
pub(super) struct Story {
    pub(super) controller: Controller,
    pub(super) failures: Vec<(&'static str, Failure)>,
    /// The nodes that fail at 65 instead.
    pub(super) late: Vec<&'static str>,
    pub(super) faults: Vec<(i64, Reach)>,
    pub(super) others: Vec<NodeEvent>,
}

pub(super) fn client_link(node: &str) -> Reach {
    Reach::ClientLinks([node.to_owned()].into())
}

impl Story {
    pub(super) fn new(controller: Controller) -> Self {
        Self { controller, failures: Vec::new(), late: Vec::new(), faults: Vec::new(), others: Vec::new() }
    }

    pub(super) fn fails(mut self, node: &'static str, failure: Failure) -> Self {
        self.failures.push((node, failure));
        let is_seen = failure == Exits && matches!(self.controller, Local | Stack | Agent);
        self.others.extend(is_seen.then(|| exit(node, ExitKind::OfStartedNode, 45, None)));
        self
    }

    pub(super) fn fault(mut self, from: i64, reach: Reach) -> Self {
        self.faults.push((from, reach));
        self.faults.sort_unstable_by_key(|(from, _)| *from);
        self
    }

    pub(super) fn with(mut self, event: NodeEvent) -> Self {
        self.others.push(event);
        self
    }

    pub(super) fn round(&self, occasion: Occasion, began: i64) -> NodeEvent {
        let probes = NODES.map(|node| {
            let onset = if self.late.contains(&node) { 65 } else { 45 };
            let next_fault =
                self.faults.iter().map(|(from, _)| *from).find(|from| (onset..began).contains(from));
            let failure =
                self.failures.iter().find(|(name, _)| *name == node && began >= onset).map(|(_, how)| *how);
            let mut errors = ErrorCounts::default();
            failure.inspect(|failure| errors.add(&failure.error()));
            Probe {
                node: Some(node.to_owned()),
                request: ProbeRequest::Item { kind: "write".to_owned(), partition: "all".to_owned() },
                served: failure.is_none().then(|| at(began)),
                errors,
                is_unreachable: failure == Some(Exits),
                failed_by: failure.and(next_fault).map(at),
            }
        });
        NodeEvent::Probes(Round {
            occasion,
            began: at(began),
            deadline: at(began + 10),
            cut_short: None,
            probes: probes.into(),
        })
    }

    pub(super) fn judged(&self) -> NodeVerdict {
        let nodes = NODES.map(|node| (node.to_owned(), self.controller)).into();
        let mut events =
            vec![NodeEvent::Begin(Setting { nodes, are_watched: true, deadline: Duration::from_secs(30) })];
        for (from, reach) in self.faults.clone() {
            events.push(NodeEvent::Fault {
                kind: String::new(),
                reach,
                period: period(from, Some(from + 10)),
            });
            if self.faults.iter().all(|(next, _)| *next != from + 10) {
                events.push(self.round(Occasion::Heal, from + 10));
            }
        }

        events.push(self.round(Occasion::EndOfLoad, 100));
        events.extend(self.others.clone());
        events.push(NodeEvent::End { at: at(110) });
        judge_nodes(&events)
    }

    /// The input of the verdict. `service` makes a round trip through JSON, as it does for `growler check`.
    pub(super) fn input(&self) -> Input {
        let NodeVerdict { crashes: crashed, service, environment, notes, .. } = self.judged();
        let mut run = RecordedRun::default();
        run.end.crashed = crashed;
        run.end.reasons.extend(environment.into_iter().map(Reason::environment));
        run.test.service = serde_json::from_value(serde_json::json!(service)).unwrap();
        run.test.notes = notes;
        let outcomes = OpCounts { ops: 1, ok: 1, ..OpCounts::default() }.into();
        Input { checked: Checked { outcomes, ..Checked::default() }, run: Some(run) }
    }

    pub(super) fn results(&self) -> Results {
        self.input().results()
    }

    /// The names of the anomalies found, or the verdict if there are none.
    pub(super) fn outcome(&self) -> String {
        let results = self.results();
        let names: Vec<_> = results.totals().into_iter().map(|(name, _)| name).collect();
        if names.is_empty() { results.verdict.to_string() } else { names.join(" ") }
    }
}

pub(super) fn exit(node: &str, kind: ExitKind, second: i64, returned: Option<i64>) -> NodeEvent {
    let noticed = at(second + i64::from(kind == ExitKind::Unconfirmed));
    NodeEvent::Exit(Exit {
        last_line: None,
        node: node.to_owned(),
        kind,
        status: None,
        last_seen: at(second),
        noticed,
        returned: returned.map(at),
    })
}

pub(super) fn intervention(node: &str, action: Action, from: i64, until: Option<i64>) -> NodeEvent {
    NodeEvent::Intervention(Intervention { node: Some(node.to_owned()), action, period: period(from, until) })
}

pub(super) fn shortage(node: &str, second: i64) -> NodeEvent {
    NodeEvent::Shortage { node: Some(node.to_owned()), at: at(second), reason: "no space".to_owned() }
}

pub(super) fn failed_heal(node: &str, second: i64) -> NodeEvent {
    NodeEvent::FailedHeal { node: Some(node.to_owned()), at: at(second), unhealed: vec!["kill".to_owned()] }
}

pub(super) fn busy(from: i64, until: i64) -> NodeEvent {
    NodeEvent::Busy(BusyPeriod { start_ns: at(from).ns(), end_ns: at(until).ns(), taken_ns: 1 })
}
