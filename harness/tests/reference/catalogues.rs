//! The tables of everything that has a descriptor, from `growler list --json`.

use growler_nemesis::scenario::catalogue::replicas::REPLICA_SCENARIOS;
use growler_nemesis::scenario::catalogue::{DISK_ERROR_SCENARIOS, SCENARIOS};
use growler_nemesis::scenario::disk_scenarios::DISK_SCENARIOS;
use growler_nemesis::scenario::lag::LAG_SCENARIOS;
use growler_nemesis::scenario::states::STATE_SCENARIOS;
use serde_json::Value;

use super::markdown::{code, prose, table};
use crate::support::{run, stderr};

/// The calls that every workload of growler's own client needs. The page names them once.
const TABLE_CALLS: [&str; 3] = ["CreateTable", "DescribeTable", "DeleteTable"];

fn list(catalogue: &str) -> Vec<Value> {
    let output = run(&["list", catalogue, "--json"]);
    assert!(output.status.success(), "{}", stderr(&output));

    serde_json::from_slice(&output.stdout).unwrap()
}

fn text(entry: &Value, field: &str) -> String {
    prose(entry[field].as_str().unwrap())
}

fn items<'a>(entry: &'a Value, field: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    entry[field].as_array().unwrap().iter().map(|item| item.as_str().unwrap())
}

fn name(entry: &Value, field: &str) -> String {
    code(entry[field].as_str().unwrap())
}

fn names(entry: &Value, field: &str) -> String {
    items(entry, field).map(code).collect::<Vec<_>>().join(", ")
}

fn definition(entry: &Value) -> [String; 2] {
    [name(entry, "name"), text(entry, "about")]
}

pub(super) fn workloads() -> String {
    let rows = list("workloads").into_iter().map(|workload| {
        let [title, about] = definition(&workload);
        let needs: Vec<_> = items(&workload, "needs").filter(|call| !TABLE_CALLS.contains(call)).collect();

        [title, about, name(&workload, "model"), names(&workload, "stores"), needs.join(", ")]
    });

    table(["`--workload`", "what it sends", "data model", "`--store`", "needs"], rows)
}

pub(super) fn faults() -> String {
    let rows = list("faults")
        .into_iter()
        .map(|fault| [name(&fault, "name"), text(&fault, "about"), name(&fault, "heal")]);
    table(["`--faults`", "effect", "its end in a history"], rows)
}

pub(super) fn plans() -> String {
    let rows = list("recipes").into_iter().map(|plan| {
        [name(&plan, "name"), text(&plan, "about"), names(&plan, "faults"), plan["nodes"].to_string()]
    });
    table(["`--plan`", "effect", "faults", "fewest nodes"], rows)
}

pub(super) fn scenarios() -> String {
    scenario_table(SCENARIOS.iter().map(|one| (one.name, one.about)))
}

pub(super) fn replica_scenarios() -> String {
    scenario_table(REPLICA_SCENARIOS.iter().map(|one| (one.name, one.about)))
}

pub(super) fn lag_scenarios() -> String {
    scenario_table(LAG_SCENARIOS.iter().map(|one| (one.name, one.about)))
}

pub(super) fn state_scenarios() -> String {
    scenario_table(STATE_SCENARIOS.iter().map(|one| (one.name, one.about)))
}

pub(super) fn disk_scenarios() -> String {
    scenario_table(DISK_SCENARIOS.iter().map(|one| (one.name, one.about)))
}

pub(super) fn disk_error_scenarios() -> String {
    scenario_table(DISK_ERROR_SCENARIOS.iter().map(|one| (one.name, one.about)))
}

fn scenario_table(all: impl Iterator<Item = (&'static str, &'static str)>) -> String {
    table(["scenario", "what it does"], all.map(|(name, about)| [format!("`{name}`"), about.to_owned()]))
}

pub(super) fn data_models() -> String {
    table(["`--model`", "the object, with each `f` and its `value`"], list("models").iter().map(definition))
}

pub(super) fn consistency_models() -> String {
    table(["`--promise`", "requires"], list("promises").iter().map(definition))
}

pub(super) fn default_models() -> String {
    let workloads = list("workloads");
    let mut rows = Vec::new();

    for system in ["leader", "quorum", "endpoint"] {
        for group in group_by_rules(&workloads, system) {
            for rule in group.rules {
                let model =
                    if rule["promise"] == "nothing" { text(rule, "promise") } else { name(rule, "promise") };
                let when = condition(rule, "always");
                rows.push([system.to_owned(), group.workloads.join(", "), when, model, text(rule, "why")]);
            }
        }
    }

    table(["system", "workloads", "when", "model", "why"], rows)
}

/// Workloads whose default model follows from the same rules, in the same order.
struct RuleGroup<'a> {
    workloads: Vec<String>,
    rules: Vec<&'a Value>,
}

fn group_by_rules<'a>(workloads: &'a [Value], system: &str) -> Vec<RuleGroup<'a>> {
    let mut groups: Vec<RuleGroup<'a>> = Vec::new();

    for workload in workloads {
        let rules = workload["promised"].as_array().unwrap();
        let rules: Vec<_> = rules.iter().filter(|rule| rule["system"] == system).collect();

        match groups.iter_mut().find(|group| group.rules == rules) {
            Some(group) => group.workloads.push(text(workload, "name")),
            None => groups.push(RuleGroup { workloads: vec![text(workload, "name")], rules }),
        }
    }

    groups
}

fn condition(rule: &Value, unconditional: &str) -> String {
    let when = text(rule, "when");
    if when.is_empty() { unconditional.to_owned() } else { when }
}

pub(super) fn session_guarantees() -> String {
    let sessions = list("promises").into_iter().find(|model| model["name"] == "sessions").unwrap();
    let rules = sessions["promised"].as_array().unwrap();
    let rows =
        rules.iter().map(|rule| [condition(rule, "otherwise"), text(rule, "promise"), text(rule, "why")]);

    table(["when", "guarantee", "why"], rows)
}

/// A section for each most general anomaly that has cases, and one for those that stand alone.
pub(super) fn anomalies() -> String {
    let all = list("anomalies");
    let mut blocks = Vec::new();
    let mut others = Vec::new();

    for root in all.iter().filter(|anomaly| anomaly["parent"].is_null()) {
        let family = family(root, &all);
        if family.len() == 1 {
            others.push(definition(root));
        } else {
            blocks.push(format!("## {}", name(root, "name")));
            blocks.push(table(["anomaly", "meaning", "a case of"], family));
        }
    }

    blocks.push("## Other anomalies".to_owned());
    blocks.push(table(["anomaly", "meaning"], others));
    blocks.join("\n\n")
}

/// The rows of an anomaly and of all its descendants, each after its parent's.
fn family(anomaly: &Value, all: &[Value]) -> Vec<[String; 3]> {
    let parent = anomaly["parent"].as_str().map(code).unwrap_or_default();
    let children = all.iter().filter(|other| other["parent"] == anomaly["name"]);

    let mut rows = vec![[name(anomaly, "name"), text(anomaly, "about"), parent]];
    rows.extend(children.flat_map(|child| family(child, all)));
    rows
}

pub(super) fn cases_of(parent: &str) -> String {
    let all = list("anomalies");
    table(["anomaly", "meaning"], all.iter().filter(|anomaly| anomaly["parent"] == parent).map(definition))
}

pub(super) fn settings(mode: &str) -> String {
    let all = list("settings");
    let rows =
        all.iter().filter(|setting| items(setting, "stores").any(|store| store == mode)).map(|setting| {
            [name(setting, "name"), name(setting, "default"), text(setting, "values"), text(setting, "about")]
        });

    table(["`--set`", "default", "values", "meaning"], rows)
}
