//! Executes one fault: waits for its start, injects it, collects its evidence, heals it, and records the outcome.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use growler_plan::{Condition, FaultEntry, FaultOutcome, NOT_REACHED, NodeName, REACHED_BY};
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::sleep;

use super::events::{heal_value, start_value};
use super::leases::Leases;
use super::log_trigger::{LOGGED_BY, LogTrigger};
use super::{ActiveFault, EventSink, Observer};
use crate::cluster::{ClusterError, NemesisEvent};
use crate::fault::kind::{Evidence, Fault, FaultKind};
use crate::fault::outage::Outage;
use crate::fault::properties::Property;
use crate::fault::registry::build;
use crate::stage::{FaultId, Stage};

/// The interval between polls for evidence.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The longest notice of a heal that an [`Observer`] gets.
const LONGEST_NOTICE: Duration = Duration::from_millis(250);

/// The reason for skipping a fault that was still waiting for its turn.
const NOT_ADMITTED: &str = "the run ended while it waited for an earlier change to finish";

/// What the tasks of all faults share.
pub(super) struct Executor {
    pub(super) stage: Stage,
    pub(super) sink: EventSink,
    pub(super) in_force: watch::Sender<Vec<ActiveFault>>,
    pub(super) observer: OnceLock<Arc<dyn Observer>>,
}

/// When a fault is healed.
pub(super) enum Schedule {
    /// At its planned end.
    Planned,
    /// When the sender of `ordered` is dropped. That moment becomes its planned end.
    OnOrder { ordered: watch::Receiver<()>, on_injection: Box<dyn Fn(&FaultEntry) + Send + Sync> },
}

impl Schedule {
    async fn order(&self) {
        match self {
            Self::Planned => std::future::pending().await,
            Self::OnOrder { ordered, .. } => _ = ordered.clone().changed().await,
        }
    }
}

/// A fault with its outcome, and the errors of its heal.
pub(super) struct Executed {
    pub(super) index: FaultId,
    pub(super) fault: FaultEntry,
    pub(super) errors: Vec<ClusterError>,
}

fn skip(index: FaultId, planned: FaultEntry, reason: String) -> Executed {
    let fault = FaultEntry { outcome: Some(FaultOutcome::Skipped), reason: Some(reason), ..planned };
    Executed { index, fault, errors: Vec::new() }
}

pub(super) fn unreached(index: FaultId, planned: FaultEntry) -> Executed {
    skip(index, FaultEntry { evidence: json!({ "reached": false }), ..planned }, NOT_REACHED.to_owned())
}

impl Executor {
    /// Executes one fault, from waiting for its start to recording its outcome.
    pub(super) async fn execute(
        &self,
        index: FaultId,
        mut planned: FaultEntry,
        schedule: &Schedule,
        mut stop: watch::Receiver<bool>,
    ) -> Executed {
        // Clear the results of an earlier run of this plan.
        (planned.actual, planned.outcome, planned.reason, planned.evidence) = (None, None, None, Value::Null);
        if let Some(fields) = planned.detail.as_object_mut() {
            fields.remove(LOGGED_BY);
            fields.remove(REACHED_BY);
        }
        if !self.wait_until(planned.due()[0], &mut stop).await {
            return unreached(index, planned);
        }
        let logged = tokio::select! {
            biased;
            _ = stop.wait_for(|stopped| *stopped) => None,
            logged = self.await_log(&planned) => Some(logged),
        };
        match logged {
            Some(Ok(Some(node))) => planned.detail[LOGGED_BY] = json!(node),
            Some(Ok(None)) => (),
            Some(Err(reason)) => return skip(index, planned, reason),
            None => return unreached(index, planned),
        }
        let (kind, mut fault) = match build(index, &planned) {
            Ok(built) => built,
            Err(reason) => return skip(index, planned, reason),
        };
        if let Some(lacking) = self.stage.lacks(kind.needs) {
            return skip(index, planned, format!("this cluster gives growler no control of its {lacking}"));
        }
        if let Some(Condition::Leads(node)) = planned.when.clone() {
            match self.await_leadership(&node, planned.due()[1], &mut stop).await {
                Some(true) => (),
                Some(false) => {
                    return skip(
                        index,
                        planned,
                        format!("{node} was not the leader during the fault's window"),
                    );
                }
                None => return unreached(index, planned),
            }
        }
        let admitted = tokio::select! {
            biased;
            admitted = fault.admit(&self.stage) => admitted,
            _ = stop.wait_for(|stopped| *stopped) => Err(NOT_ADMITTED.to_owned()),
            () = schedule.order() => Err("its scenario ended while it waited for its turn".to_owned()),
        };
        if let Err(reason) = admitted {
            return skip(index, planned, reason);
        }
        let mut window = stop.clone();
        let moment = tokio::select! {
            biased;
            moment = fault.await_moment(&self.stage) => Some(moment),
            _ = stop.wait_for(|stopped| *stopped) => None,
            () = schedule.order() => None,
            true = self.wait_until(planned.due()[1], &mut window), if matches!(schedule, Schedule::Planned) => {
                Some(Err("its crash point was not reached during the fault's window".to_owned()))
            }
        };
        match moment {
            Some(Ok(())) => (),
            Some(Err(reason)) => return skip(index, planned, reason),
            None => return unreached(index, planned),
        }
        let kind = fault.changed_kind().unwrap_or(kind);
        kind.name.clone_into(&mut planned.fault);
        let errors = self.inject_and_heal(index, kind, &mut *fault, &mut planned, schedule, &mut stop).await;
        Executed { index, fault: planned, errors }
    }

    /// Injects a fault that is due, heals it, and records its outcome. Returns the errors of the heal.
    async fn inject_and_heal(
        &self,
        index: FaultId,
        kind: &FaultKind,
        fault: &mut dyn Fault,
        planned: &mut FaultEntry,
        schedule: &Schedule,
        stop: &mut watch::Receiver<bool>,
    ) -> Vec<ClusterError> {
        self.begins(index, planned);
        let invoked = self.stage.now();
        let injected = fault.inject(&self.stage).await;
        let begun = self.stage.now();
        let injection_ns = begun.saturating_sub(invoked);
        // A failed injection may have moved the clocks of some nodes, and the check of leases must know.
        let is_recorded = injected.is_ok() || kind.has(Property::MovesClocks);
        let mut waiting = None;
        match &injected {
            Ok(found) => {
                (planned.targets, planned.detail) = (found.targets.clone(), found.detail.clone());
                self.stage.record_targets(index, &found.targets);
                self.set_targets(index, &found.targets);
                self.emit(kind.name, start_value(index, planned, kind, injection_ns));
                waiting = self.until_heal(index, fault, planned, invoked, schedule, stop).await;
            }
            Err(e) => {
                tracing::warn!("cannot inject {}: {e}", planned.fault);
                if is_recorded {
                    self.emit(kind.name, start_value(index, planned, kind, injection_ns));
                }
            }
        }
        if let Schedule::OnOrder { .. } = schedule {
            planned.planned = Some([planned.due()[0], self.stage.now()]);
        }
        let errors = fault.heal(&self.stage).await;
        if let Some(observer) = self.observer.get() {
            observer.outage_ends(index);
        }
        let mut evidence = fault.evidence(&self.stage).await;
        if let (Some(waiting), Some(fields)) = (waiting, evidence.value.as_object_mut()) {
            fields.insert("burst_waiting".to_owned(), waiting.into());
        }
        // Reports have only the plan, and must know that operations after the heal still test such a fault.
        if let Some(fields) = evidence.value.as_object_mut().filter(|_| kind.has(Property::OutlastsHeal)) {
            fields.insert("outlasts_heal".to_owned(), true.into());
        }
        planned.actual = Some((begun, Some(self.stage.now())));
        if is_recorded {
            let mut value = heal_value(index, planned);
            Leases::of(planned, &self.stage, invoked).record(planned, &mut value);
            self.emit(kind.heal, value);
        }
        record_outcome(planned, injected.err(), evidence);
        self.ends(index);
        errors
    }

    /// Waits for the fault's `after_log`, if it has one, and returns the node that logged the text.
    async fn await_log(&self, planned: &FaultEntry) -> Result<Option<NodeName>, String> {
        let Some(trigger) = LogTrigger::of(&planned.detail, &self.stage)? else { return Ok(None) };
        trigger.wait(&self.stage, planned.due()[1]).await.map(Some)
    }

    /// Waits until a node leads, at most until this time, and returns whether it does. None if the run is stopped first.
    async fn await_leadership(
        &self,
        node: &NodeName,
        end: u64,
        stop: &mut watch::Receiver<bool>,
    ) -> Option<bool> {
        while !self.stage.leaders().await.contains(node) {
            if self.stage.now() >= end {
                return Some(false);
            }
            let next = self.stage.now() + LOOK_EVERY.as_nanos() as u64;
            if !self.wait_until(next, stop).await {
                return None;
            }
        }
        Some(true)
    }

    /// Keeps a fault active until its heal is due, and gives the observer notice of that. Returns how many of the observer's
    /// operations are waiting then.
    async fn until_heal(
        &self,
        index: FaultId,
        fault: &mut dyn Fault,
        planned: &FaultEntry,
        invoked: u64,
        schedule: &Schedule,
        stop: &mut watch::Receiver<bool>,
    ) -> Option<u64> {
        let leases = Leases::of(planned, &self.stage, invoked);
        let observed = self.observer.get().zip(Outage::of(planned));
        if let Some((observer, outage)) = observed {
            observer.outage_begins(index, outage, &planned.targets);
        }
        let end = match schedule {
            Schedule::Planned => planned.due()[1],
            Schedule::OnOrder { on_injection, .. } => {
                on_injection(planned);
                u64::MAX
            }
        };

        let Some((observer, Outage::Paused | Outage::CutOff)) = observed else {
            self.watch(fault, &leases, end, schedule, stop).await;
            return None;
        };
        let notice = observer.notice().min(LONGEST_NOTICE).as_nanos() as u64;
        self.watch(fault, &leases, end.saturating_sub(notice), schedule, stop).await;
        if *stop.borrow() || leases.have_expired() {
            return None;
        }
        observer.heal_is_near(index);
        self.wait_until(self.stage.now() + notice, stop).await;
        observer.waiting(index)
    }

    /// Runs one step of a fault, and tells the observer which nodes it restarted.
    async fn step(&self, fault: &mut dyn Fault) -> Result<(), ClusterError> {
        let Some((observer, processes)) = self.observer.get().zip(self.stage.cluster().processes()) else {
            return fault.go_on(&self.stage).await;
        };
        let nodes = self.stage.cluster().nodes();
        let before: Vec<_> = nodes.iter().map(|node| processes.pid(node)).collect();
        fault.go_on(&self.stage).await?;
        for (node, before) in nodes.iter().zip(before) {
            if before.zip(processes.pid(node)).is_some_and(|(before, after)| before != after) {
                observer.restarted(node);
            }
        }
        Ok(())
    }

    /// Runs the fault's steps and polls for evidence until `end` or the order to heal, or until the run stops or a lease expires.
    async fn watch(
        &self,
        fault: &mut dyn Fault,
        leases: &Leases<'_>,
        end: u64,
        schedule: &Schedule,
        stop: &mut watch::Receiver<bool>,
    ) {
        // Slow commands, such as kubectl's, may use up the window. Look once in any case.
        tokio::select! {
            biased;
            _ = fault.evidence(&self.stage) => (),
            _ = stop.wait_for(|stopped| *stopped) => (),
        }
        let mut goes_on = true;
        while !leases.have_expired() {
            // Never cancelled: that could leave a process half stopped or half killed.
            if goes_on && let Err(e) = self.step(fault).await {
                tracing::warn!("a fault cannot continue: {e}");
                goes_on = false;
            }
            let looking = async {
                fault.evidence(&self.stage).await;
                sleep(LOOK_EVERY).await;
            };
            tokio::select! {
                biased;
                _ = self.wait_until(end, stop) => return,
                () = schedule.order() => return,
                () = looking => (),
            }
        }
    }

    /// Waits until the run's clock shows this time; `false` if the run is stopped before.
    async fn wait_until(&self, time: u64, stop: &mut watch::Receiver<bool>) -> bool {
        let waiting = async {
            loop {
                match time.saturating_sub(self.stage.now()) {
                    0 => return,
                    left => sleep(Duration::from_nanos(left)).await,
                }
            }
        };
        tokio::select! {
            biased;
            _ = stop.wait_for(|stopped| *stopped) => false,
            () = waiting => true,
        }
    }

    fn begins(&self, index: FaultId, planned: &FaultEntry) {
        let (fault, targets) = (planned.fault.clone(), planned.targets.clone());
        let since = self.stage.now();
        self.in_force.send_modify(|all| all.push(ActiveFault { index, fault, targets, since }));
    }

    fn set_targets(&self, index: FaultId, targets: &[NodeName]) {
        self.in_force.send_modify(|all| {
            for fault in all.iter_mut().filter(|fault| fault.index == index) {
                fault.targets = targets.to_vec();
            }
        });
    }

    fn ends(&self, index: FaultId) {
        self.in_force.send_modify(|all| all.retain(|fault| fault.index != index));
    }

    /// Records a history event.
    fn emit(&self, f: &str, value: Value) {
        (self.sink)(NemesisEvent { f: f.to_owned(), value });
    }
}

/// Records the outcome of an injected fault.
fn record_outcome(planned: &mut FaultEntry, error: Option<ClusterError>, evidence: Evidence) {
    planned.evidence = evidence.value;
    let (outcome, reason) = match error {
        Some(e) => (FaultOutcome::Indeterminate, Some(e.to_string())),
        None if evidence.shows => (FaultOutcome::Installed, None),
        None => (FaultOutcome::Indeterminate, Some(evidence.missing.to_owned())),
    };
    (planned.outcome, planned.reason) = (Some(outcome), reason);
}
