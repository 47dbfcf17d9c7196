//! The effects that a fault's descriptor declares, and the properties that follow from them and from its needs.
//!
//! Other code tests a [`Property`] instead of a fault's name.

use serde_json::Value;

use super::{FaultKind, find, kinds};
use crate::cluster::{Grudge, NodeName};
use crate::stage::Capability;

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

/// A property of a kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Property {
    /// It takes nodes down as `kill` does, and so voids the same guarantees.
    Kills,
    /// It pauses processes.
    Pauses,
    /// It moves clocks.
    MovesClocks,
    /// It keeps one end of a connection from learning that the other has closed it.
    HoldsConnections,
    /// It works only on proxied links.
    NeedsProxies,
    /// It has an effect only while the node uses its disk.
    FailsDiskCalls,
    /// It may damage a node for good.
    Corrupts,
    /// It multiplies the clients' load.
    RaisesLoad,
    /// It adds spare nodes.
    UsesSpares,
    /// It adds, removes or replaces members.
    ChangesMembers,
    /// It changes the members or the partitions.
    ChangesPlacement,
}

impl FaultKind {
    /// The effects that checks must know of, as the fault's events list them.
    pub(crate) fn recorded_effects(&self) -> Vec<&'static str> {
        let effects = [
            ("moves-clocks", self.has(Property::MovesClocks)),
            ("destroys-data", matches!(self.effects.data, OnData::Lost | OnData::Corrupted)),
        ];
        effects.into_iter().filter_map(|(name, applies)| applies.then_some(name)).collect()
    }

    pub(crate) fn has(&self, property: Property) -> bool {
        let Effects { processes, links, data } = self.effects;
        let needs = |capability| self.needs.contains(&capability);
        match property {
            Property::Kills => matches!(processes, OnProcesses::Down | OnProcesses::Retired),
            Property::Pauses => matches!(processes, OnProcesses::Paused | OnProcesses::Stuttering),
            Property::MovesClocks => needs(Capability::Clocks),
            Property::HoldsConnections => {
                processes == OnProcesses::Paused || matches!(links, OnLinks::Cut | OnLinks::Delayed)
            }
            Property::NeedsProxies => links == OnLinks::Connections,
            Property::FailsDiskCalls => data == OnData::Failing,
            Property::Corrupts => data == OnData::Corrupted,
            Property::RaisesLoad => needs(Capability::Load),
            Property::UsesSpares => needs(Capability::Membership),
            Property::ChangesMembers => needs(Capability::Membership) || needs(Capability::Replacement),
            Property::ChangesPlacement => self.has(Property::ChangesMembers) || needs(Capability::Splits),
        }
    }
}

impl Property {
    /// Whether the kind of this name has it. False for any other name, such as a heal's.
    #[must_use]
    pub fn holds_for(self, kind: &str) -> bool {
        find(kind).is_some_and(|kind| kind.has(self))
    }

    /// The first of these kinds that has it.
    #[must_use]
    pub fn first_of(self, kinds: &[String]) -> Option<&String> {
        kinds.iter().find(|kind| self.holds_for(kind))
    }

    /// Whether any of these kinds has it.
    #[must_use]
    pub fn holds_for_any(self, kinds: &[String]) -> bool {
        self.first_of(kinds).is_some()
    }
}

/// These kinds, with `kill` and `clock` if any of them has that effect. The conditions of guarantees name only those two.
#[must_use]
pub fn with_implied(kinds: &[String]) -> Vec<String> {
    let basic = [(Property::Kills, kinds::KILL.name), (Property::MovesClocks, kinds::CLOCK.name)];
    let implied = basic.into_iter().filter(|(property, _)| property.holds_for_any(kinds));
    kinds.iter().cloned().chain(implied.map(|(_, name)| name.to_owned())).collect()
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fault::{build, faults};
    use crate::plan::PlannedFault;

    fn names(has: impl Fn(&FaultKind) -> bool) -> Vec<&'static str> {
        faults().iter().filter(|kind| has(kind)).map(|kind| kind.name).collect()
    }

    #[test]
    fn effects_agree_with_needs() {
        for kind in faults() {
            let Effects { processes, links, data } = kind.effects;
            let needs = |any: &[Capability]| any.iter().any(|need| kind.needs.contains(need));
            let declared = [processes != OnProcesses::None, links != OnLinks::None, data != OnData::None];
            let needed = [
                needs(&[Capability::Processes]),
                needs(&[Capability::Network, Capability::Packets]),
                needs(&[Capability::Disks, Capability::Replacement]),
            ];
            assert_eq!(declared, needed, "{}", kind.name);
        }
    }

    #[test]
    fn events_list_the_effects_on_clocks_and_data() {
        assert_eq!(names(|kind| kind.recorded_effects() == ["moves-clocks"]), ["clock", "region-clock"]);
        assert_eq!(
            names(|kind| kind.recorded_effects() == ["destroys-data"]),
            ["replace", "power-loss", "corrupt"]
        );
    }

    /// The reports have only the plan. They would call such a fault untested if no operation fell between its start and its heal.
    #[test]
    fn the_reports_know_every_fault_that_outlasts_its_heal() {
        let plan = include_str!("../../../results/src/plan.rs");
        let listed =
            plan.split_once("const LASTING").and_then(|(_, rest)| rest.split_once("\n];")).unwrap().0;
        for kind in faults() {
            let restarts =
                kind.effects.processes == OnProcesses::Restarted && kind.effects.data != OnData::Failing;
            let lasts = restarts || kind.has(Property::Kills) || kind.has(Property::ChangesPlacement);
            assert_eq!(
                listed.contains(&format!("{:?}", kind.name)),
                lasts,
                "{} in results/src/plan.rs",
                kind.name
            );
        }
    }

    #[test]
    fn composite_faults_imply_kill_and_clock() {
        let implied = |kind: &str| with_implied(&[kind.to_owned()]).join(",");
        assert_eq!(implied("zone"), "zone,kill");
        assert_eq!(implied("region-clock"), "region-clock,clock");
        assert_eq!(implied("pause"), "pause");
        assert!(!Property::RaisesLoad.holds_for("end-surge"));
    }

    #[test]
    fn every_trial_is_a_valid_entry_of_a_plan() {
        let links = Grudge::from([("n1".to_owned(), ["n2".to_owned()].into())]);
        let site = TrialSite { node: "n1".to_owned(), links, custom: vec!["failover".to_owned()] };
        for kind in faults() {
            for detail in site.details(kind) {
                let planned = PlannedFault {
                    fault: kind.name.to_owned(),
                    targets: vec![site.node.clone()],
                    detail,
                    ..PlannedFault::default()
                };
                assert_eq!(build(0, &planned).err(), None, "{}", kind.name);
            }
        }
    }
}
