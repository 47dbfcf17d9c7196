//! What every kind of fault provides: an implementation of [`Fault`], and a descriptor with its effects.

use async_trait::async_trait;
use growler_plan::{FaultEntry, Grudge, NodeName};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::cluster::ClusterError;
use crate::draw::{Draw, Drawn};
use crate::stage::{Capability, FaultId, Stage};

/// One fault of a plan.
#[async_trait]
pub trait Fault: Send {
    /// Waits until the fault may be injected. May be cancelled.
    ///
    /// # Errors
    /// Why it is skipped.
    async fn admit(&mut self, stage: &Stage) -> Result<(), String> {
        let _ = stage;
        Ok(())
    }

    /// Waits for the event at which the fault strikes, if it has one. May be cancelled.
    ///
    /// # Errors
    /// Why it is skipped.
    async fn await_moment(&mut self, stage: &Stage) -> Result<(), String> {
        let _ = stage;
        Ok(())
    }

    /// Another kind that it has turned into at its moment, if any.
    fn changed_kind(&self) -> Option<&'static FaultKind> {
        None
    }

    /// Resolves the targets and injects the fault.
    ///
    /// # Errors
    /// When the injection failed. A partial injection is healed as usual.
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError>;

    /// Runs the next step of a fault that keeps acting while it is active. A step is never cancelled, even at the fault's end, so
    /// it must be short.
    ///
    /// # Errors
    /// When the step failed. No further step runs.
    async fn go_on(&mut self, stage: &Stage) -> Result<(), ClusterError> {
        let _ = stage;
        Ok(())
    }

    /// The evidence so far. Polled while the fault is active, and once after the heal. Must be cancellation-safe.
    async fn evidence(&mut self, stage: &Stage) -> Evidence;

    /// Undoes the fault. May be called at any time, and repeatedly.
    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError>;
}

/// The result of an injection.
#[derive(Debug, Clone, PartialEq)]
pub struct Injected {
    /// The affected nodes.
    pub targets: Vec<NodeName>,
    /// The detail to record in the plan.
    pub detail: Value,
}

/// Evidence that a fault took effect.
#[derive(Debug, Clone, PartialEq)]
pub struct Evidence {
    /// Whether it suffices.
    pub shows: bool,
    /// What was measured.
    pub value: Value,
    /// The reason to record if it does not suffice.
    pub missing: &'static str,
}

/// The descriptor of a kind of fault. Lists, `doctor`, the planner and the checks of options derive from it.
///
/// To add a kind, write a module with its [`Fault`] and its descriptor, and list that in `registry.rs`. A fault that needs a new
/// mechanism also needs a trait in `cluster.rs` and a [`Capability`].
#[derive(Debug, Clone, Copy, Serialize)]
pub struct FaultKind {
    /// Its name, as `--faults` takes it, and the event with which it begins.
    pub name: &'static str,
    /// The event with which it ends.
    pub heal: &'static str,
    /// A description for users.
    pub about: &'static str,
    /// The capabilities that it needs. If the cluster lacks one, the fault is skipped.
    pub needs: &'static [Capability],
    /// What it does to processes, links and data.
    #[serde(skip)]
    pub(crate) effects: Effects,
    /// Draws its targets and detail for a random plan.
    #[serde(skip)]
    pub(crate) draw: fn(&mut Draw) -> Drawn,
    /// The detail of each fault that `growler doctor --cluster` injects to try it.
    #[serde(skip)]
    pub(crate) trials: fn(&TrialSite) -> Vec<Value>,
    /// Reads an entry of a plan.
    #[serde(skip)]
    pub(super) build: Build,
    /// Groups of the fields of `detail` that it reads or records, besides those of every fault.
    #[serde(skip)]
    pub(super) fields: &'static [&'static [&'static str]],
}

/// Reads an entry of a plan, or says what is wrong with it.
type Build = fn(FaultId, &FaultEntry) -> Result<Box<dyn Fault>, String>;

/// The trial of a fault that needs only a target.
pub(super) fn one_trial(_: &TrialSite) -> Vec<Value> {
    vec![Value::Null]
}

/// For a fault that needs a load or regions, or changes the cluster for good.
pub(super) fn no_trial(_: &TrialSite) -> Vec<Value> {
    Vec::new()
}

impl FaultKind {
    pub(crate) fn takes_field(&self, field: &str) -> bool {
        self.fields.iter().any(|group| group.contains(&field))
    }
}

impl PartialEq for FaultKind {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

/// What a fault does to its targets.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Effects {
    pub(crate) processes: OnProcesses,
    pub(crate) links: OnLinks,
    pub(crate) data: OnData,
}

/// A fault's effect on processes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnProcesses {
    None,
    /// Paused until the heal.
    Paused,
    /// Paused and resumed repeatedly.
    Stuttering,
    /// Dead until the heal.
    Down,
    /// Started again as soon as they are killed.
    Restarted,
    /// Killed as a step of a membership change.
    Retired,
}

/// A fault's effect on links.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnLinks {
    None,
    /// Nothing crosses the links in its `grudge`.
    Cut,
    /// Every byte is late.
    Delayed,
    /// Single connections break.
    Connections,
    /// Single packets are lost, late, reordered or duplicated.
    Packets,
}

/// A fault's effect on stored data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnData {
    None,
    /// Disk calls fail or are slow.
    Failing,
    /// A node loses some or all of its writes.
    Lost,
    /// Files are damaged, and the node may never serve again.
    Corrupted,
}

/// Where `growler doctor --cluster` tries the faults.
#[derive(Debug)]
pub struct TrialSite {
    /// The target.
    pub node: NodeName,
    /// All links of the target.
    pub links: Grudge,
    /// The names of the cluster's custom faults.
    pub custom: Vec<String>,
}

impl TrialSite {
    /// The detail of each trial of this kind.
    #[must_use]
    pub fn details(&self, kind: &FaultKind) -> Vec<Value> {
        (kind.trials)(self)
    }
}

/// Parses a fault's fields from its `detail`. A null detail counts as empty.
pub(super) fn parse<D: DeserializeOwned>(planned: &FaultEntry) -> Result<D, String> {
    let detail = if planned.detail.is_null() { json!({}) } else { planned.detail.clone() };
    serde_json::from_value(detail).map_err(|e| format!("invalid detail for the {} fault: {e}", planned.fault))
}

/// The targets and the detail of a plan entry, unchanged.
pub(super) fn as_planned(planned: &FaultEntry) -> Injected {
    Injected { targets: planned.targets.clone(), detail: planned.detail.clone() }
}

/// Adds a field to a detail.
pub(super) fn with(detail: &Value, field: &str, value: &impl Serialize) -> Value {
    let mut detail = if detail.is_object() { detail.clone() } else { json!({}) };
    detail[field] = json!(value);
    detail
}
