//! The properties that follow from the effects and the needs in a fault's descriptor.
//!
//! Other code tests a [`Property`] instead of a fault's name.

use super::kind::{Effects, FaultKind, OnData, OnLinks, OnProcesses};
use super::registry::{find, kinds};
use crate::stage::Capability;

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
    /// Its effect outlasts its heal: it restarts nodes, or changes the placement.
    OutlastsHeal,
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
            Property::OutlastsHeal => {
                let restarts = processes == OnProcesses::Restarted && data != OnData::Failing;
                restarts || self.has(Property::Kills) || self.has(Property::ChangesPlacement)
            }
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

#[cfg(test)]
mod tests {
    use growler_plan::{FaultEntry, Grudge};

    use super::*;
    use crate::fault::kind::TrialSite;
    use crate::fault::registry::{build, faults};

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
                let planned = FaultEntry {
                    fault: kind.name.to_owned(),
                    targets: vec![site.node.clone()],
                    detail,
                    ..FaultEntry::default()
                };
                assert_eq!(build(0, &planned).err(), None, "{}", kind.name);
            }
        }
    }
}
