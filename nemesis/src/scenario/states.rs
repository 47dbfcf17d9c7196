//! The scenarios for two states that no ordinary load reaches: an empty store, and a long log that was never committed.

use std::time::Duration;

use super::catalogue::{KILL, PARTITION, POWER_LOSS, elect_lagging};
use super::combination::MOMENT;
use super::disk_scenarios::DrawnScenario;
use super::settings::ScenarioSettings;
use super::step::Role::{All, Leader};
use super::step::Until::{Emptied, FirstCommit, Reread, Writes};
use super::step::{Scenario, Step};

/// The time for the maintenance commands, or for the system's own compaction.
const MAINTENANCE_TIME: Duration = Duration::from_secs(2);

pub(super) const EMPTY_STORE: DrawnScenario = DrawnScenario {
    name: "empty-store",
    about: "reads and deletes every key of the first workload, runs the maintenance commands, restarts all nodes, and reads the keys again; needs registers that can be deleted",
    needs_disks: false,
    kinds: &[KILL, POWER_LOSS],
};

pub(super) const UNCOMMITTED_TAIL: DrawnScenario = DrawnScenario {
    name: "uncommitted-tail",
    about: "sends hundreds of writes to an isolated leader, lets its successor run the maintenance commands, and makes it lead again",
    needs_disks: false,
    kinds: &[PARTITION],
};

/// Both of them.
pub const STATE_SCENARIOS: &[DrawnScenario] = &[EMPTY_STORE, UNCOMMITTED_TAIL];

impl ScenarioSettings {
    /// Those of [`STATE_SCENARIOS`] that the run allows, as far as is known before it.
    pub fn state_scenarios(&self) -> impl Iterator<Item = &'static DrawnScenario> + use<> {
        let can_empty = self.allows_all_out() && EMPTY_STORE.applies_to(&self.request.kinds);
        let can_flood = self.may_inject(PARTITION) && self.request.nodes.len() >= 3;
        let allowed = [can_empty, can_flood].map(|is_allowed| is_allowed && self.is_thorough());
        STATE_SCENARIOS
            .iter()
            .zip(allowed)
            .filter_map(|(scenario, is_allowed)| is_allowed.then_some(scenario))
    }
}

pub(super) fn empty_store(settings: &ScenarioSettings) -> Scenario {
    let crash = if settings.has_kind(KILL) { KILL } else { POWER_LOSS };
    let steps = vec![
        Step::wait(Emptied),
        Step::default().maintaining(settings.has_maintenance).hold(MAINTENANCE_TIME),
        Step::inject(crash, All).hold(MOMENT),
        Step::heal(crash).until(Reread),
    ];
    Scenario::new(EMPTY_STORE.name, steps)
}

/// The successor commits less than the old leader has logged, so its snapshot ends within that tail.
pub(super) fn uncommitted_tail(settings: &ScenarioSettings) -> Scenario {
    let flood = Step { flood: true, ..Step::inject(PARTITION, Leader).until(FirstCommit) };
    let compaction = Step::wait(Writes).maintaining(settings.has_maintenance).hold(MAINTENANCE_TIME / 2);
    Scenario::new(UNCOMMITTED_TAIL.name, [vec![flood, compaction], elect_lagging(None)].concat())
}
