//! The list of all kinds of fault, and look-ups by name.

use growler_plan::FaultEntry;

use super::kind::{Fault, FaultKind};
use super::{clock, custom, disk, domain, membership, network, process, split, surge};
use crate::stage::FaultId;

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
    pub(crate) use crate::fault::clock::KIND as CLOCK;
    pub(crate) use crate::fault::disk::corrupt::KIND as CORRUPT;
    pub(crate) use crate::fault::disk::errors::ERROR as DISK_ERROR;
    pub(crate) use crate::fault::disk::power_loss::KIND as POWER_LOSS;
    pub(crate) use crate::fault::membership::KIND as MEMBERSHIP;
    pub(crate) use crate::fault::network::delay::KIND as DELAY;
    pub(crate) use crate::fault::network::partition::KIND as PARTITION;
    pub(crate) use crate::fault::process::kill::KIND as KILL;
    pub(crate) use crate::fault::process::pause::KIND as PAUSE;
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
pub fn build(id: FaultId, planned: &FaultEntry) -> Result<(&'static FaultKind, Box<dyn Fault>), String> {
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

/// The fields that the `detail` of this kind may have. None for an unknown kind.
#[must_use]
pub fn detail_fields(kind: &str) -> Option<Vec<&'static str>> {
    let mut fields = find(kind)?.fields.concat();
    fields.extend(["shape", "scenario", "after_log", "logged_by", "instead_of"]);
    Some(fields)
}
