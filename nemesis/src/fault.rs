//! The kinds of fault, and the descriptor that each has beside its code.
//!
//! A [`Fault`] is one entry of a plan. It is injected, polled for evidence while it is active, and healed. It acts on the
//! cluster only through a [`Stage`], so that faults can overlap. Its parameters are the entry's `targets` and `detail`; see
//! `docs/reference/interface.md#plans`.

mod clock;
mod custom;
pub(crate) mod properties;
pub(crate) mod disk {
    pub(super) mod corrupt;
    mod counters;
    pub(super) mod errors;
    pub(crate) mod power_loss;
}
mod domain;
mod membership;
mod network {
    pub(super) mod connection;
    mod degraded_links;
    pub(super) mod delay;
    mod link_targets;
    pub(super) mod packet;
    pub(super) mod partition;
    pub(super) mod request;
    mod traffic;
}
mod process {
    pub(super) mod kill;
    pub(super) mod pause;
    pub(super) mod restart;
    pub(super) mod shutdown;
    pub(super) mod stutter;
    pub(super) mod upgrade;
}
mod split;
mod surge;
mod targets;

use async_trait::async_trait;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub(crate) use self::properties::{Effects, OnData, OnLinks, OnProcesses, Property, TrialSite};
use crate::cluster::{ClusterError, NodeName};
#[allow(deprecated)]
pub use crate::compat::FaultDescription;
use crate::draw::{Draw, Drawn};
use crate::plan::PlannedFault;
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
/// To add a kind, write a module with its [`Fault`] and its descriptor, and list that in [`KINDS`]. A fault that needs a new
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
    build: Build,
}

/// Reads an entry of a plan, or says what is wrong with it.
type Build = fn(FaultId, &PlannedFault) -> Result<Box<dyn Fault>, String>;

/// The trial of a fault that needs only a target.
fn one_trial(_: &TrialSite) -> Vec<Value> {
    vec![Value::Null]
}

/// For a fault that needs a load or regions, or changes the cluster for good.
fn no_trial(_: &TrialSite) -> Vec<Value> {
    Vec::new()
}

impl PartialEq for FaultKind {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

/// All kinds.
const KINDS: &[FaultKind] = &[
    network::partition::KIND,
    process::kill::KIND,
    process::pause::KIND,
    clock::KIND,
    network::delay::KIND,
    network::connection::KIND,
    network::packet::KIND,
    process::restart::KIND,
    process::stutter::KIND,
    network::request::KIND,
    process::upgrade::KIND,
    custom::KIND,
    surge::KIND,
    domain::ZONE,
    domain::CELL,
    domain::REGION,
    domain::REGION_PARTITION,
    domain::REGION_DELAY,
    domain::REGION_CLOCK,
    split::KIND,
    membership::KIND,
    membership::REPLACE,
    process::shutdown::KIND,
    disk::power_loss::KIND,
    disk::errors::FULL,
    disk::errors::ERROR,
    // Last: `doctor` tries them in this order, and the node may not come back.
    disk::corrupt::KIND,
];

/// The kinds that the defaults, the planner and `doctor` name.
pub(crate) mod kinds {
    pub(crate) use super::clock::KIND as CLOCK;
    pub(crate) use super::membership::KIND as MEMBERSHIP;
    pub(crate) use super::network::delay::KIND as DELAY;
    pub(crate) use super::network::partition::KIND as PARTITION;
    pub(crate) use super::process::kill::KIND as KILL;
    pub(crate) use super::process::pause::KIND as PAUSE;
}

/// The kinds that a test uses by default.
pub const DEFAULT_FAULTS: [&str; 4] =
    [kinds::PARTITION.name, kinds::KILL.name, kinds::PAUSE.name, kinds::CLOCK.name];

/// All kinds of fault.
#[must_use]
pub fn faults() -> &'static [FaultKind] {
    KINDS
}

/// Builds the fault of a plan entry, and returns it with its kind.
pub fn build(id: FaultId, planned: &PlannedFault) -> Result<(&'static FaultKind, Box<dyn Fault>), String> {
    let unknown = || format!("unknown fault `{}`; available: {}", planned.fault, known());
    let kind = find(&planned.fault).ok_or_else(unknown)?;
    Ok((kind, (kind.build)(id, planned)?))
}

/// The kind of this name.
pub(crate) fn find(name: &str) -> Option<&'static FaultKind> {
    KINDS.iter().find(|kind| kind.name == name)
}

/// The names of all kinds, for messages.
pub(crate) fn known() -> String {
    faults().iter().map(|f| f.name).collect::<Vec<_>>().join(", ")
}

/// Parses a fault's fields from its `detail`. A null detail counts as empty.
fn parse<D: DeserializeOwned>(planned: &PlannedFault) -> Result<D, String> {
    let detail = if planned.detail.is_null() { json!({}) } else { planned.detail.clone() };
    serde_json::from_value(detail).map_err(|e| format!("invalid detail for the {} fault: {e}", planned.fault))
}

/// The targets and the detail of a plan entry, unchanged.
fn as_planned(planned: &PlannedFault) -> Injected {
    Injected { targets: planned.targets.clone(), detail: planned.detail.clone() }
}

/// Adds a field to a detail.
fn with(detail: &Value, field: &str, value: &impl Serialize) -> Value {
    let mut detail = if detail.is_object() { detail.clone() } else { json!({}) };
    detail[field] = json!(value);
    detail
}
