//! The kinds of fault, each in a module of its own, and what they have in common.
//!
//! A [`Fault`] is one fault of one plan. It is *injected*, asked for *evidence* while it is in force, and
//! *healed*. It acts on the cluster only through a [`Stage`], so that faults can overlap. What it needs to
//! know stands in the plan: `targets`, and `detail`, whose fields `docs/contract.md#plans` has.

mod clock;
mod custom;
pub(crate) mod disk;
mod domain;
mod membership;
pub(crate) mod network;
pub(crate) mod process;
mod region;
mod split;
mod surge;
mod targets;

use async_trait::async_trait;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::cluster::{ClusterError, NodeName};
use crate::plan::PlannedFault;
use crate::stage::{Capability, FaultId, Stage};
use disk::corrupt;
use disk::errors;
use disk::power_loss;
use network::connection;
use network::delay;
use network::packet;
use network::partition;
use network::request;
use process::kill;
use process::pause;
use process::restart;
use process::stutter;
use process::upgrade;

#[allow(deprecated)]
pub use crate::deprecated::FaultDescription;

/// One fault of a plan.
#[async_trait]
pub trait Fault: Send {
    /// Waits until it may be injected. May be given up half-way.
    ///
    /// # Errors
    /// Why it is skipped.
    async fn admit(&mut self, stage: &Stage) -> Result<(), String> {
        let _ = stage;
        Ok(())
    }

    /// Finds its targets and breaks them.
    ///
    /// # Errors
    /// When something could not be broken. What was broken nonetheless is healed as usual.
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError>;

    /// One more step of a fault that goes on doing something while it is in force. It is awaited to its end, also after the fault's own,
    /// and so must be short.
    ///
    /// # Errors
    /// When something could not be done: that was the last step.
    async fn go_on(&mut self, stage: &Stage) -> Result<(), ClusterError> {
        let _ = stage;
        Ok(())
    }

    /// What shows up to now that it took effect. Asked again and again while it is in force, and once after
    /// the heal. Being given up half-way must lose nothing.
    async fn evidence(&mut self, stage: &Stage) -> Evidence;

    /// Undoes it. May be called at any time and any number of times.
    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError>;
}

/// What an injected fault met.
#[derive(Debug, Clone, PartialEq)]
pub struct Injected {
    /// The nodes.
    pub targets: Vec<NodeName>,
    /// What exactly was done, in the plan's terms.
    pub detail: Value,
}

/// What shows that a fault took effect.
#[derive(Debug, Clone, PartialEq)]
pub struct Evidence {
    /// Whether it shows at all.
    pub shows: bool,
    /// What was measured.
    pub value: Value,
    /// What was looked for, for the reader of a plan in which it does not show.
    pub missing: &'static str,
}

/// A kind of fault: all that is known of it apart from any plan.
///
/// To add one, write a module with its [`Fault`] and its kind, and put that into [`KINDS`]. That is all for a fault of links,
/// processes, clocks or disks. What a cluster cannot be asked for yet is first a trait in `cluster.rs`, which
/// `harness/src/target/bundled.rs` implements, and a `Capability` in `stage.rs`. A fault that a node's log could blame on the
/// machine must also be known to `harness/src/target/shortage.rs`.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct FaultKind {
    /// Its name, as `--faults` takes it, and the event with which it begins.
    pub name: &'static str,
    /// The event with which it ends.
    pub heal: &'static str,
    /// What it does, for people.
    pub about: &'static str,
    /// What a cluster must be capable of; where something is missing, the fault is skipped.
    pub needs: &'static [Capability],
    /// What a random plan chooses of it.
    #[serde(skip)]
    pub(crate) draws: Draws,
    /// Reads a line of a plan.
    #[serde(skip)]
    build: Build,
}

/// Reads a line of a plan, or says what is wrong with it.
type Build = fn(FaultId, &PlannedFault) -> Result<Box<dyn Fault>, String>;

/// What the planner draws for a fault: see `planner::draw`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Draws {
    /// A grudge, or a leader to cut off.
    Partition,
    /// Nodes whose processes it meets.
    Processes,
    /// How far the clocks of which nodes are off.
    Clocks,
    /// Slow links, and how slow they are.
    Delay,
    /// Links whose packets go wrong, and how.
    Packets,
    /// Links whose connections break, and how.
    Connections,
    /// Nodes whose requests go wrong, and how.
    Requests,
    /// Nodes as for [`Draws::Processes`], and whether writes are torn.
    PowerLoss,
    /// Nodes as for [`Draws::Processes`], and how their disks fail.
    DiskError,
    /// Nodes of the run's fixed minority, and how their files are damaged.
    Corruption,
    /// All nodes.
    Upgrade,
    /// One of those that the cluster has of its own.
    Custom,
    /// A join. `planner::membership` plans whole sequences.
    Membership,
    /// A number, by which the fault chooses its target when it begins.
    Pick,
    /// As [`Draws::Pick`], and a delay.
    RegionDelay,
    /// As [`Draws::Pick`], and a clock offset.
    RegionClock,
    /// A load factor.
    Surge,
}

impl PartialEq for FaultKind {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

/// All kinds.
const KINDS: &[FaultKind] = &[
    partition::KIND,
    kill::KIND,
    pause::KIND,
    clock::KIND,
    delay::KIND,
    connection::KIND,
    packet::KIND,
    restart::KIND,
    stutter::KIND,
    request::KIND,
    upgrade::KIND,
    custom::KIND,
    surge::KIND,
    domain::ZONE,
    domain::CELL,
    region::LOSS,
    region::PARTITION,
    region::DELAY,
    region::CLOCK,
    split::KIND,
    membership::KIND,
    membership::REPLACE,
    power_loss::KIND,
    errors::FULL,
    errors::ERROR,
    // Last: `doctor` tries them in this order, and the node may not come back.
    corrupt::KIND,
];

/// Kinds that others single out.
pub(crate) mod kinds {
    pub(crate) use super::clock::KIND as CLOCK;
    pub(crate) use super::disk::corrupt::KIND as CORRUPT;
    pub(crate) use super::membership::KIND as MEMBERSHIP;
    pub(crate) use super::network::delay::KIND as DELAY;
    pub(crate) use super::network::partition::KIND as PARTITION;
    pub(crate) use super::process::kill::KIND as KILL;
    pub(crate) use super::process::pause::KIND as PAUSE;
    pub(crate) use super::region::CLOCK as REGION_CLOCK;
    pub(crate) use super::surge::FACTOR as SURGE_FACTOR;
}

/// The kinds that a test uses when it is not told which.
pub const DEFAULT_FAULTS: [&str; 4] =
    [kinds::PARTITION.name, kinds::KILL.name, kinds::PAUSE.name, kinds::CLOCK.name];

/// All kinds of fault.
#[must_use]
pub fn faults() -> &'static [FaultKind] {
    KINDS
}

/// The fault that a line of a plan describes, and its kind.
///
/// # Errors
/// A sentence that says what is wrong with the line.
pub fn build(id: FaultId, planned: &PlannedFault) -> Result<(&'static FaultKind, Box<dyn Fault>), String> {
    let kind = KINDS.iter().find(|kind| kind.name == planned.fault);
    let kind = kind.ok_or_else(|| format!("unknown fault `{}`; available: {}", planned.fault, known()))?;
    Ok((kind, (kind.build)(id, planned)?))
}

/// The names of all kinds, for messages.
pub(crate) fn known() -> String {
    faults().iter().map(|f| f.name).collect::<Vec<_>>().join(", ")
}

/// Reads a fault's own fields out of `detail`; no detail is an empty one.
fn parse<D: DeserializeOwned>(planned: &PlannedFault) -> Result<D, String> {
    let detail = if planned.detail.is_null() { json!({}) } else { planned.detail.clone() };
    serde_json::from_value(detail).map_err(|e| format!("invalid detail for the {} fault: {e}", planned.fault))
}

/// Adds a field to a detail.
fn with(detail: &Value, field: &str, value: &impl Serialize) -> Value {
    let mut detail = if detail.is_object() { detail.clone() } else { json!({}) };
    detail[field] = json!(value);
    detail
}
