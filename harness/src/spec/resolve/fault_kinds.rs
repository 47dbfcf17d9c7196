//! Chooses the kinds of fault of a run, and checks that its target supports them.
//!
//! The *target* is the system under test. A *capability* is a feature of it that a fault may need, such as control of its
//! network.

use anyhow::{Context, bail};
use growler_nemesis::fault::properties::Property;
use growler_nemesis::fault::registry::DEFAULT_FAULTS;
use growler_nemesis::stage::Capability;
use growler_store::node::Style;
use growler_workloads::descriptor::Descriptor;

use super::defaults::{has_default_faults, is_optional};
use super::{each_once, fixed_plan};
use crate::spec::{Store, Target, TestOptions, needs};

/// The capabilities that a plain endpoint offers to faults.
const OF_ENDPOINTS: &[Capability] = &[Capability::Network, Capability::Requests, Capability::Load];

/// The default faults of the global-table workloads.
const REGION_FAULTS: &[&str] = &["region", "region-partition", "region-delay", "region-clock", "kill"];

/// The default faults of `restore`. A clock fault would widen its tolerance by up to a minute.
const RESTORE_FAULTS: &[&str] = &["partition", "kill", "pause"];

pub(super) fn find_faults(
    options: &TestOptions,
    workload: &Descriptor,
    target: &Target,
) -> anyhow::Result<Vec<String>> {
    if options.faults.is_empty() && options.case.is_none() {
        let usual = match workload.regions() {
            Some(_) => REGION_FAULTS,
            None if workload.needs_archive() => RESTORE_FAULTS,
            None => &DEFAULT_FAULTS,
        };
        let default = usual.iter().chain(&["power-loss"]).filter(|kind| match target {
            Target::Bundled(_) => usual.contains(kind),
            // A system that growler does not run gets faults only on request.
            Target::Cluster(file) => file.is_ours() && file.lacks(kind).is_none(),
            Target::Endpoints(_) => false,
        });
        return Ok(default.map(|f| (*f).to_owned()).collect());
    }
    if options.faults.iter().any(|f| f == "none") {
        if options.faults.len() > 1 {
            bail!("--faults none cannot be combined with other kinds");
        }
        return Ok(Vec::new());
    }
    each_once(options.faults.iter().map(String::as_str))
}

/// Splits `kinds` into those that the target supports, and a warning for each that is skipped. An unsupported kind is
/// an error, except with `--skip-impossible`, or if it is a default that this machine cannot inject.
pub(super) fn possible(
    kinds: Vec<String>,
    options: &TestOptions,
    target: &Target,
    has_client: bool,
) -> anyhow::Result<(Vec<String>, Vec<String>)> {
    let of_endpoint = |kind: &str| {
        let need = needs(kind).iter().find(|need| !OF_ENDPOINTS.contains(need))?;
        Some(format!(
            "the fault {kind} needs control of the nodes' {need}, but on an endpoint growler controls \
             only the client links"
        ))
    };
    let missing = |kind: &str| match target {
        _ if has_client && needs(kind).contains(&Capability::Requests) && !is_plain_http(target) => Some(
            format!("the fault {kind} needs growler's own client, or a DynamoDB endpoint at an http:// URL"),
        ),
        Target::Bundled(store) => {
            let needed = needs(kind).iter().find_map(|need| store_lacks(*need, store))?;
            Some(format!("the fault {kind} needs {needed}"))
        }
        Target::Cluster(file) => file.lacks(kind),
        Target::Endpoints(_) => of_endpoint(kind),
    };
    let (mut can, mut skipped) = (Vec::new(), Vec::new());
    for kind in kinds {
        let Some(why) = missing(&kind) else {
            let Some(why) = target
                .cluster()
                .filter(|_| !is_optional(&kind, options, target))
                .and_then(|file| file.unavailable(&kind))
            else {
                can.push(kind);
                continue;
            };
            if !has_default_faults(options) && !options.skip_impossible {
                return Err(why).context(format!("the fault {kind} does not work on this machine"));
            }
            skipped.push(format!("the fault {kind} does not work on this machine, and was skipped: {why}"));
            continue;
        };
        if !options.skip_impossible {
            let source = if fixed_plan(options)?.is_some() { "the plan" } else { "--faults" };
            bail!("{why}; leave it out of {source}, or skip it with --skip-impossible");
        }
        skipped.push(format!("{why}: it was skipped (--skip-impossible)"));
    }
    Ok((can, skipped))
}

/// Whether all of the target's client URLs are `http://`, so that a proxy can read the requests of an external client.
fn is_plain_http(target: &Target) -> bool {
    let urls = match target {
        Target::Bundled(_) => Vec::new(),
        Target::Cluster(file) => file.client_urls(),
        Target::Endpoints(endpoints) => endpoints.urls.clone(),
    };
    urls.iter().all(|url| url.starts_with("http://"))
}

/// What the bundled store, as configured, lacks for this capability. `None` if it has the capability.
fn store_lacks(need: Capability, store: &Store) -> Option<&'static str> {
    use Capability::*;
    let topology = &store.topology;
    match need {
        Processes | Shutdown | Network | Clocks | Requests | Load => None,
        Custom | Upgrades | Packets | Disks => Some("a cluster file (--cluster)"),
        Splits => (store.style != Style::Leader).then_some("the leader store"),
        Zones => topology.zones.is_none().then_some("--zones"),
        Cells => topology.cells.is_none().then_some("--cells"),
        Regions => topology
            .regions
            .is_none()
            .then_some("regions, which --workload global-table and global-table-strong have"),
        Membership => topology.regions.is_some().then_some("a store without regions"),
        Replacement if store.nodes < 3 => Some("at least three nodes"),
        Replacement => (store.settings.get("w").is_some_and(|w| w == "1"))
            .then_some("w > 1: a lost disk may hold the only copy of a write"),
    }
}

/// Rejects a kind of fault that corrupts data together with one that changes membership: the two could destroy a majority of
/// some item's replicas.
pub(super) fn check_combination(kinds: &[String]) -> anyhow::Result<()> {
    let pair = Property::Corrupts.first_of(kinds).zip(Property::ChangesMembers.first_of(kinds));
    if let Some((corrupt, other)) = pair {
        bail!("the faults {corrupt} and {other} cannot be combined: together they could destroy a majority");
    }
    Ok(())
}
