//! A dry run's list of scenarios.
//!
//! A *scenario* is a short sequence of faults that waits for the cluster's reactions.

use std::time::Duration;

use growler_nemesis::scenario::catalogue::built_in_scenarios;
use growler_nemesis::scenario::combination;
use growler_nemesis::scenario::disk_scenarios::{DISK_SCENARIOS, DrawnScenario};
use growler_nemesis::scenario::lag::LAG_SCENARIOS;
use growler_nemesis::scenario::omission::Omission;
use growler_nemesis::scenario::step::Scenario;

use crate::run::faults::omissions;
use crate::spec::{TestSpec, missing_crash_points};
use crate::terminal::is_verbose;

pub(super) fn lines(spec: &TestSpec) -> Vec<String> {
    let mut lines = vec![format!("faults: {}", spec.faults.kinds.join(", "))];
    if let Some(script) = spec.faults.script() {
        lines.push("scenarios:".to_owned());
        lines.extend(script.iter().map(with_steps));
        return lines;
    }

    let hint = if is_verbose() { "" } else { " (-v prints their steps)" };
    lines.push(format!("scenarios, in rounds with random ones{hint}:"));

    let settings = spec.scenario_settings(Duration::ZERO);
    let mut ruled_out = Vec::new();
    for built_in in built_in_scenarios(&settings) {
        let condition =
            if settings.is_brief && !built_in.is_basic() { " (if no single node leads)" } else { "" };
        match built_in.obstacle(&settings) {
            Some(obstacle) => ruled_out.push(Omission { goal: built_in.name.to_owned(), obstacle }),
            None if is_verbose() => lines.push(with_steps(&built_in.example(&settings)) + condition),
            None => lines.push(format!("  {}: {}{condition}", built_in.name, built_in.about)),
        }
    }

    let has_crash_points = spec.target.cluster().is_some_and(|file| file.has_crash_points);
    let mut drawn: Vec<&DrawnScenario> = Vec::new();
    if settings.obstacle_to_long_lag().is_none() {
        drawn.extend(LAG_SCENARIOS.iter().filter(|scenario| has_crash_points || !scenario.needs_disks));
    }
    drawn.extend(settings.state_scenarios());
    drawn.extend(DISK_SCENARIOS.iter().filter(|_| has_crash_points));
    drawn.retain(|scenario| scenario.applies_to(&spec.faults.kinds));
    drawn.retain(|scenario| settings.reports_leaders || !scenario.needs_leads());
    lines.extend(drawn.iter().map(|scenario| format!("  {}: {}", scenario.name, scenario.about)));

    lines.extend(combination::describe(&settings).map(|pairs| format!("  {pairs}")));

    lines.extend(missing_crash_points(spec));
    lines.extend(omissions::lines(&ruled_out, spec));
    lines
}

fn with_steps(scenario: &Scenario) -> String {
    let times = scenario.repeat.map(|times| format!(" × {times}")).unwrap_or_default();
    let steps: Vec<_> = scenario.steps.iter().map(ToString::to_string).collect();
    format!("  {}{times}: {}", scenario.name.escape_debug(), steps.join("; "))
}
