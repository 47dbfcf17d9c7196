//! A scenario as data: what a plan file says, and what `plan.json` records of its run.

mod duration_text;
mod fault;

use std::fmt;
use std::time::Duration;

use growler_plan::site::CrashPoint;
use growler_plan::{CRASH_POINT, FaultEntry, NodeName, REACHED_BY, SCENARIO, WAIT_MS};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::messages::LoadMix;
use crate::fault::process::crash_point;

/// The field of a clock fault's detail that moves the clocks of the step's nodes.
pub(super) const OFFSET_NS: &str = "offset_ns";

/// The size of a jump, which is longer than any lease. A clock fault without a detail goes back by it.
pub(super) const SKEW_NS: i64 = 30_000_000_000;

/// A sequence of steps. Faults that are still active after the last one are healed.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, expecting = "a scenario, with a `name` and `steps`")]
pub struct Scenario {
    /// What summaries and findings call it.
    pub name: String,
    /// Its steps, in order.
    pub steps: Vec<Step>,
    /// How many times it runs, if not once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeat: Option<u16>,
    /// When it began, and when its last fault was healed, in nanoseconds since the run began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub actual: Option<[u64; 2]>,
    /// How it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<ScenarioOutcome>,
}

/// Injects or heals a fault, waits for a condition, and then waits for a time. Each part is optional.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct Step {
    /// The kind of fault to inject.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inject: Option<String>,
    /// The kind of fault to heal: the oldest one, or the oldest on `nodes`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub heal: Option<String>,
    /// A role, or a list of nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<Nodes>,
    /// The detail of the injected fault. Without one, a partition cuts the nodes off from the others, and clocks go back by 30 s.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub detail: Value,
    /// Whether it starts the maintenance commands, once its fault is injected or healed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub maintain: bool,
    /// Whether it sends hundreds of writes to the isolated nodes, once its fault is injected.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub flood: bool,
    /// The condition to wait for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Until>,
    /// The longest wait for the condition, such as `10s`. By default, 1.5 times the time of a failover.
    #[serde(skip_serializing_if = "Option::is_none", with = "duration_text")]
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub deadline: Option<Duration>,
    /// How long to wait after that, such as `2s`.
    #[serde(skip_serializing_if = "Option::is_none", with = "duration_text")]
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub hold: Option<Duration>,
    /// The nodes that it acted on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub targets: Vec<NodeName>,
    /// When it began and ended, in nanoseconds since the run began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub actual: Option<[u64; 2]>,
}

/// The nodes of a step.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(untagged)]
pub enum Nodes {
    /// Those that have this role when the step begins.
    Role(Role),
    /// These.
    Named(Vec<NodeName>),
}

// An untagged enum's own error would not list the roles.
impl<'de> Deserialize<'de> for Nodes {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let written = Value::deserialize(deserializer)?;
        let nodes = match written {
            Value::String(_) => Role::deserialize(written).map(Self::Role),
            _ => Vec::deserialize(written).map(Self::Named),
        };
        nodes.map_err(|e| serde::de::Error::custom(format!("`nodes` is a role or a list of names: {e}")))
    }
}

/// A node's part in a scenario. A follower is a node that neither leads nor is out through a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// The node that leads, or that led last.
    Leader,
    /// The node that led when the scenario began.
    FormerLeader,
    /// One follower.
    Follower,
    /// All followers.
    Followers,
    /// The first `leader` or `follower` that the scenario hit, or the node of its first crash point.
    Lagging,
    /// The largest minority among the nodes that are neither out nor `lagging`. It has the leader only if another node is out.
    Minority,
    /// Every node.
    All,
}

/// What a step waits for. Only writes that were sent during the wait, to nodes that are not out, count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Until {
    /// A node that is not out leads, and a write is acknowledged.
    Failover,
    /// Writes resume after a failover, even before `leads` shows it. Isolated nodes get many writes meanwhile.
    FirstCommit,
    /// A few writes are acknowledged.
    Writes,
    /// A thousand writes are acknowledged, or as many as fit before the deadline.
    ManyWrites,
    /// The load sends only writes until 12,000 are acknowledged, or as many as fit before the deadline. By default, that is a
    /// third of the run's limit.
    LongLag,
    /// The step's nodes, or else all that are not out, serve requests.
    Serving,
    /// The witness keys have been read.
    Read,
    /// The load has stopped, and has read and deleted each of its keys. It stays stopped until the scenario ends.
    Emptied,
    /// The deleted keys have been read again.
    Reread,
}

/// How a scenario ended. None of these is a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ScenarioOutcome {
    /// Every step ran.
    Completed,
    /// A step reached its deadline.
    Deadline,
    /// Writes went on without the node that was taken for the leader, so the scenario ran again on the next node.
    NotLeader,
    /// The same, and no node was left to try. The cluster has no single leader, or its failover is too fast to show.
    Uninterrupted,
    /// A fault was skipped or ended by itself, or nothing shows its effect.
    NoEffect,
    /// A step would have exceeded `max-unavailable`.
    MaxUnavailable,
    /// The run ended, or needed its remaining time for other kinds of fault.
    OutOfTime,
}

impl Until {
    /// What the workers must send for it, if that is unusual.
    pub(super) fn mix(self) -> Option<LoadMix> {
        match self {
            Self::LongLag => Some(LoadMix::OnlyWrites),
            Self::Emptied => Some(LoadMix::Deletes),
            Self::Reread => Some(LoadMix::Rereads),
            _ => None,
        }
    }
}

impl Scenario {
    pub(crate) fn new(name: &str, steps: Vec<Step>) -> Self {
        Self { name: name.to_owned(), steps, ..Self::default() }
    }

    /// The same steps, without what a run recorded.
    #[must_use]
    pub fn without_results(&self) -> Self {
        let steps = self.steps.iter().map(|step| Step { targets: Vec::new(), actual: None, ..step.clone() });
        Self { repeat: self.repeat, ..Self::new(&self.name, steps.collect()) }
    }

    /// If the run's time cut it short, drops the steps that it did not reach, and limits the last one to the time that it had.
    pub(super) fn cut_as_recorded(&mut self) {
        if self.outcome != Some(ScenarioOutcome::OutOfTime) {
            return;
        }
        self.steps.retain(|step| step.actual.is_some());

        let Some(last) = self.steps.last_mut() else { return };
        let [start, end] = last.actual.unwrap_or_default();
        let lasted = Duration::from_millis(end.saturating_sub(start).div_ceil(1_000_000));
        last.deadline = last.until.map(|_| lasted);
        last.hold = last.hold.map(|hold| hold.min(lasted));
    }

    /// A recorded crash that did not reach its point came by the clock, and is repeated so. Since its point no longer chooses
    /// a node, all steps keep theirs.
    pub(super) fn drop_missed_points(&mut self) {
        if !self.steps.iter().any(Step::has_missed_point) {
            return;
        }
        for step in self.steps.iter_mut().filter(|step| !step.targets.is_empty()) {
            step.nodes = Some(Nodes::Named(step.targets.clone()));
            if step.has_missed_point()
                && let Some(fields) = step.detail.as_object_mut()
            {
                fields.retain(|field, _| !crash_point::FIELDS.contains(&field.as_str()));
            }
        }
    }

    /// Takes a step's kind and point from its injected fault, so that its heal and a replay match them.
    pub(super) fn record_crash(&mut self, index: usize, kind: &str, targets: &[NodeName], detail: &Value) {
        let mut fields = detail.as_object().cloned().unwrap_or_default();
        fields.remove(SCENARIO);
        fields.remove(REACHED_BY);

        let Some((step, later)) = self.steps[index..].split_first_mut() else { return };
        let planned = step.inject.replace(kind.to_owned());
        step.detail = fields.into();
        step.targets = targets.to_vec();
        if let Some(heal) = later.iter_mut().find(|later| later.heal == planned) {
            heal.heal = Some(kind.to_owned());
        }
    }

    /// Without the steps of other kinds of fault. None if no fault is left.
    #[must_use]
    pub fn with_only(mut self, kinds: &[String]) -> Option<Self> {
        self.steps.retain(|step| step.inject.iter().chain(&step.heal).all(|kind| kinds.contains(kind)));
        Some(self).filter(|scenario| scenario.kinds().next().is_some())
    }

    /// The kinds of fault that it injects, in order.
    pub fn kinds(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().filter_map(|step| step.inject.as_deref())
    }

    /// Its faults on a cluster of these nodes, without times. A role stands for all nodes, since any may have it.
    ///
    /// # Errors
    /// The first step that cannot run, and why.
    pub fn possible_faults(&self, nodes: &[NodeName]) -> Result<Vec<FaultEntry>, String> {
        if self.kinds().next().is_none() || self.repeat == Some(0) {
            return Err("it injects no fault".to_owned());
        }

        let mut faults = Vec::new();
        for (index, step) in self.steps.iter().enumerate() {
            let fault = step.possible_fault(&self.steps[..index], nodes);
            faults.extend(fault.map_err(|why| format!("step {}: {why}", index + 1))?);
        }
        Ok(faults)
    }
}

impl Step {
    pub(crate) fn inject(kind: &str, role: Role) -> Self {
        Self { inject: Some(kind.to_owned()), ..Self::default() }.on(role)
    }

    pub(crate) fn heal(kind: &str) -> Self {
        Self { heal: Some(kind.to_owned()), ..Self::default() }
    }

    pub(crate) fn wait(until: Until) -> Self {
        Self::default().until(until)
    }

    pub(crate) fn on(self, role: Role) -> Self {
        Self { nodes: Some(Nodes::Role(role)), ..self }
    }

    pub(crate) fn with(self, detail: Value) -> Self {
        Self { detail, ..self }
    }

    pub(crate) fn until(self, until: Until) -> Self {
        Self { until: Some(until), ..self }
    }

    pub(crate) fn at(kind: &str, node: &NodeName) -> Self {
        Self {
            inject: Some(kind.to_owned()),
            nodes: Some(Nodes::Named(vec![node.clone()])),
            ..Self::default()
        }
    }

    pub(crate) fn within(self, deadline: Duration) -> Self {
        Self { deadline: Some(deadline), ..self }
    }

    pub(crate) fn maintaining(self, maintain: bool) -> Self {
        Self { maintain, ..self }
    }

    /// In whole milliseconds, which keeps plans readable.
    pub(crate) fn hold(self, time: Duration) -> Self {
        Self {
            hold: Some(Duration::from_millis(time.as_millis() as u64)).filter(|time| !time.is_zero()),
            ..self
        }
    }

    pub(super) fn has_crash_point(&self) -> bool {
        !self.detail[CRASH_POINT].is_null()
    }

    /// The record of a strike has no wait.
    fn has_missed_point(&self) -> bool {
        !self.targets.is_empty() && !self.detail[WAIT_MS].is_null()
    }

    /// Whether the next step begins at once: injections in a row do, and a crash must be ready for the start that it strikes.
    pub(super) fn begins_with(&self, next: &Self) -> bool {
        let goes_on = self.until.is_none() && self.hold.is_none();
        let are_injections = self.inject.is_some() && next.inject.is_some() && !self.has_crash_point();
        goes_on && (are_injections || (self.heal.is_some() && next.has_crash_point()))
    }
}

/// `partition leader until failover`.
impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.inject, &self.heal) {
            (Some(kind), _) => write!(f, "{kind}")?,
            (None, Some(kind)) => write!(f, "heal {kind}")?,
            (None, None) => write!(f, "wait")?,
        }
        match &self.nodes {
            Some(Nodes::Role(role)) => write!(f, " {}", name_of(role))?,
            Some(Nodes::Named(names)) => write!(f, " {}", names.join("+"))?,
            None => (),
        }
        if let Ok(point) = CrashPoint::deserialize(&self.detail[CRASH_POINT]) {
            write!(f, " {} {}", name_of(&point.moment), point.site().to_string().escape_debug())?;
        }
        if let Some(offset_ns) = self.detail[OFFSET_NS].as_i64() {
            write!(f, " {}", if offset_ns < 0 { "behind" } else { "ahead" })?;
        }
        if self.maintain {
            write!(f, " with maintenance")?;
        }
        if self.flood {
            write!(f, " with a flood")?;
        }
        if let Some(until) = &self.until {
            write!(f, " until {}", name_of(until))?;
        }
        if let Some(deadline) = self.deadline {
            write!(f, " within {deadline:?}")?;
        }
        self.hold.map_or(Ok(()), |hold| write!(f, " and hold {hold:?}"))
    }
}

/// As a plan file spells it.
fn name_of(variant: &impl Serialize) -> String {
    serde_json::json!(variant).as_str().unwrap_or_default().to_owned()
}
