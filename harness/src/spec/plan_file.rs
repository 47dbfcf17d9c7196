//! Reads the file of `--plan`. An unknown field gets only a warning, because every stored plan must open.
//!
//! A *plan* lists faults with their times, or *scenarios*: sequences of faults that wait for the cluster's reactions.

use std::io::ErrorKind;
use std::ops::Range;
use std::path::Path;

use anyhow::{Context, anyhow, bail};
use growler_nemesis::fault::disk::corrupt::check_corruption;
use growler_nemesis::fault::registry::detail_fields;
use growler_nemesis::run::log_trigger::check_log_trigger;
use growler_nemesis::scenario::step::Scenario;
use growler_nemesis::scenario::stored_plan::StoredPlan;
use growler_nemesis::stage::Capability;
use growler_plan::{CRASH_POINT, FaultEntry, Plan};
use growler_results::files::input::read_json_text;
use serde::Deserialize;
use serde_json::Value;

use super::cluster::needs;
use super::hint::{proposal, with_advice_if_history};
use super::names::What;
use super::options::{PLAN_RANDOM, PLAN_SCENARIOS};
use super::target::Target;
use crate::mechanism::Mechanism;

/// The end times at which a plan is rejected, as not written in nanoseconds. 1 is allowed, since `[0, 1]` means "at once".
pub(crate) const WRONG_UNIT_NS: Range<u64> = 2..1_000_000;

const PLAN_FIELDS: [&str; 8] =
    ["schema", "seed", "faults", "scenarios", "sites", "goals", "topology", "main_start_ns"];
const FAULT_FIELDS: [&str; 9] =
    ["fault", "targets", "detail", "planned", "when", "actual", "outcome", "reason", "evidence"];

/// The most warnings about unknown fields, since a generated plan may repeat a mistake in every fault.
const WARNINGS_MAX: usize = 10;

pub(super) struct PlanFile {
    pub(super) plan: Plan,
    pub(super) scenarios: Vec<Scenario>,
    pub(super) main_start_ns: Option<u64>,
    pub(super) warnings: Vec<String>,
}

impl PlanFile {
    pub(super) fn read(path: &Path) -> anyhow::Result<Self> {
        Self::parse(path).map_err(|e| with_advice_if_history(path, e))
    }

    fn parse(path: &Path) -> anyhow::Result<Self> {
        let is_name = path.extension().is_none() && path.components().count() == 1 && !path.exists();
        if is_name && let Some(name) = path.to_str() {
            let planners = [PLAN_SCENARIOS, PLAN_RANDOM];
            if planners.iter().any(|planner| name.get(..4) == planner.get(..4)) {
                bail!("--plan: there is no plan or file `{name}`; {}", proposal(name, &planners));
            }
            What::Recipes.check(name).context("--plan: there is no such file, and")?;
        }

        let text = &read_json_text(path).map_err(|e| {
            let context = match e.kind() {
                ErrorKind::InvalidData => format!("{} is not a fault plan", path.display()),
                _ => format!("--plan {}", path.display()),
            };
            anyhow!(e).context(context)
        })?;
        // Only an object is parsed, since a list may be a whole history.
        let written = serde_json::from_str(text).map(Value::Object).unwrap_or_default();
        let stored: StoredPlan = serde_json::from_str(text).with_context(|| {
            let unit = if written.is_object() && written["scenarios"].is_null() {
                ", with times in whole nanoseconds"
            } else {
                ""
            };
            format!("{} is not a fault plan{unit}", path.display())
        })?;
        if written["faults"].is_null() && written["scenarios"].is_null() {
            bail!("{} is not a fault plan: it has neither `faults` nor `scenarios`", path.display());
        }

        let StoredPlan { seed, faults, scenarios, .. } = stored.repeatable();
        let plan = Plan { seed, faults };
        if plan.faults.is_empty() && scenarios.is_empty() {
            bail!("{} has no faults: use --faults none", path.display());
        }
        check_unit(&plan, path)?;

        let main_start_ns =
            Option::deserialize(&written["main_start_ns"]).context("--plan: main_start_ns")?;
        Ok(Self { plan, scenarios, main_start_ns, warnings: ignored_fields(&written) })
    }

    /// The kind of each fault, first of the timed ones and then of those in scenarios. A kind may occur repeatedly.
    pub(super) fn kinds(&self) -> impl Iterator<Item = &str> {
        let timed = self.plan.faults.iter().map(|fault| fault.fault.as_str());
        timed.chain(self.scenarios.iter().flat_map(Scenario::kinds))
    }

    /// Rejects the faults and scenarios that cannot run on this target. Only faults of these `kinds` are checked individually.
    pub(super) fn check(&self, kinds: &[String], target: &Target) -> anyhow::Result<()> {
        for (index, fault) in self.plan.faults.iter().enumerate() {
            check_fault(fault, kinds, target)
                .map_err(|why| anyhow!("--plan: fault {index} ({}): {why}", fault.fault))?;
        }

        let nodes = target.nodes();
        let mut all = self.plan.clone();
        for scenario in &self.scenarios {
            let locate = |why| anyhow!("--plan: scenario `{}`: {why}", scenario.name.escape_debug());
            let faults = scenario.possible_faults(&nodes).map_err(locate)?;
            faults.iter().try_for_each(|fault| check_fault(fault, kinds, target)).map_err(locate)?;
            all.faults.extend(faults);
        }
        check_corruption(&all, nodes.len()).map_err(|why| anyhow!("--plan: {why}"))
    }
}

/// Rejects a fault that has an invalid log trigger, waits for a disk call without `disks`, or is a custom fault that the cluster
/// file does not define. A fault whose kind is not in `kinds` always passes.
fn check_fault(fault: &FaultEntry, kinds: &[String], target: &Target) -> Result<(), String> {
    if !kinds.contains(&fault.fault) {
        return Ok(());
    }
    check_log_trigger(&fault.detail, &target.nodes())?;

    let facts = fault.facts();
    let has_disks = target.cluster().is_some_and(|file| file.uses(Mechanism::Disks));
    if facts.crash.is_some() && !has_disks {
        return Err(format!("`{CRASH_POINT}` needs `{}` in a cluster file", Mechanism::Disks.setting()));
    }

    let own = target.own_faults();
    if needs(&fault.fault).contains(&Capability::Custom)
        && !facts.variant.is_some_and(|name| own.contains(&name))
    {
        return Err(format!("`name` must be one of the cluster file's faults: {}", own.join(", ")));
    }
    Ok(())
}

/// Rejects a plan whose latest time is in `WRONG_UNIT_NS`, and so probably not in nanoseconds. `path` is for the message.
fn check_unit(plan: &Plan, path: &Path) -> anyhow::Result<()> {
    let last = plan.faults.iter().map(FaultEntry::due).max_by_key(|[start, end]| *start.max(end));
    if let Some([start, end]) = last.filter(|[start, end]| WRONG_UNIT_NS.contains(start.max(end))) {
        let [from, to] = [start, end].map(|seconds| seconds * 1_000_000_000);
        bail!(
            "{}: `planned` is in nanoseconds, so the plan ends after {end} ns; for {start} s to {end} s, write [{from}, {to}]",
            path.display()
        );
    }
    Ok(())
}

fn ignored_fields(plan: &Value) -> Vec<String> {
    let mut warnings = unknown_fields(plan, &PLAN_FIELDS, "the plan");

    for (index, fault) in plan["faults"].as_array().into_iter().flatten().enumerate() {
        let kind = fault["fault"].as_str().unwrap_or_default();
        let Some(fields) = detail_fields(kind) else { continue };

        let location = format!("fault {index} ({kind})");
        warnings.extend(unknown_fields(fault, &FAULT_FIELDS, &location));
        warnings.extend(unknown_fields(&fault["detail"], &fields, &format!("the detail of {location}")));
    }

    let scenarios = plan["scenarios"].as_array().into_iter().flatten();
    for step in scenarios.filter_map(|scenario| scenario["steps"].as_array()).flatten() {
        let kind = step["inject"].as_str().unwrap_or_default();
        let Some(fields) = detail_fields(kind) else { continue };
        warnings.extend(unknown_fields(&step["detail"], &fields, &format!("the detail of a step ({kind})")));
    }

    warnings.truncate(WARNINGS_MAX);
    warnings
}

/// A warning for each field of `object` that is not among `known`. `location` names the object in the warnings.
fn unknown_fields(object: &Value, known: &[&str], location: &str) -> Vec<String> {
    let mut warnings = Vec::new();
    for (name, _) in object.as_object().into_iter().flatten() {
        if !known.contains(&name.as_str()) {
            let hint = proposal(name, known);
            warnings.push(format!(
                "--plan: the unknown field `{}` in {location} is ignored; {hint}",
                name.escape_debug()
            ));
        }
    }
    warnings
}

#[cfg(test)]
mod tests {
    use growler_nemesis::fault::registry::faults;
    use growler_nemesis::planner::recipes::recipes;
    use growler_nemesis::planner::{Capabilities, PlanRequest};
    use serde_json::json;

    use super::*;

    #[test]
    fn a_misspelt_field_is_named_at_every_level() {
        let fault = json!({"fault": "kill", "target": ["n1"], "detail": {"afterlog": {}, "tear": 1}});
        let warnings = ignored_fields(&json!({"main_start": 0, "faults": [fault]}));

        assert_eq!(warnings.len(), 4, "{warnings:?}");
        for (warning, name) in warnings.iter().zip(["`main_start_ns`", "`targets`", "`after_log`", "`tear`"])
        {
            assert!(warning.contains(name), "{warning}");
        }
    }

    #[test]
    fn generated_plans_have_only_known_fields() {
        for kind in faults() {
            let request = PlanRequest {
                seed: 1,
                kinds: vec![kind.name.to_owned()],
                nodes: (1..=5).map(|number| format!("n{number}")).collect(),
                window: [0, 300_000_000_000],
                min_window_ns: 1_000_000_000,
                cover: 0.4,
                can: Capabilities { roles: true, peer_links: true, most_away: usize::MAX },
                custom: vec!["own".to_owned()],
                zones: Vec::new(),
            };

            let of_recipes = recipes().iter().map(|recipe| recipe.plan(&request));
            for plan in of_recipes.chain([request.random_plan()]) {
                assert_eq!(ignored_fields(&json!(plan.unwrap())), [""; 0]);
            }
        }
    }
}
