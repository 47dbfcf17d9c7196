//! The fault that a step injects, and the check that a written step can run.

use growler_plan::{CRASH_POINT, FaultEntry, NodeName};
use serde_json::json;

use super::{Nodes, OFFSET_NS, SKEW_NS, Step};
use crate::cluster::ClockSetting;
use crate::fault::properties::Property;
use crate::fault::registry::build;
use crate::fault::registry::kinds::{CLOCK, DELAY, PARTITION};
use crate::network::grudge::{complete, isolate, merge};

impl Step {
    /// The fault that it injects on these targets, among all these nodes.
    pub(crate) fn fault(&self, targets: Vec<NodeName>, nodes: &[NodeName]) -> Option<FaultEntry> {
        let kind = self.inject.clone()?;
        let mut detail = self.detail.as_object().cloned().unwrap_or_default();

        if kind == PARTITION.name && !detail.contains_key("grudge") && !targets.is_empty() {
            let mut rest: Vec<_> = nodes.iter().filter(|node| !targets.contains(node)).cloned().collect();
            if self.detail["clients"] == true {
                rest.push(growler_plan::CLIENTS.to_owned());
            }
            let grudge = match targets.len() == nodes.len() {
                true => {
                    merge(&Vec::from_iter(nodes.iter().map(|node| isolate(node, &[nodes, &rest].concat()))))
                }
                false => complete(&[&targets, &rest]),
            };
            detail.insert("grudge".to_owned(), json!(grudge));
        }
        let offset_ns = if self.detail.is_null() { Some(-SKEW_NS) } else { self.detail[OFFSET_NS].as_i64() };
        if let Some(offset_ns) = offset_ns.filter(|_| kind == CLOCK.name) {
            let setting = json!(ClockSetting { offset_ns, drift_ppm: 0 });
            detail.remove(OFFSET_NS);
            detail.entry("clocks").or_insert(targets.iter().map(|node| (node, setting.clone())).collect());
        }
        if kind == DELAY.name && !targets.is_empty() {
            let links = merge(&Vec::from_iter(targets.iter().map(|node| isolate(node, nodes))));
            detail.entry("links").or_insert(json!(links));
        }
        Some(FaultEntry { fault: kind, targets, detail: detail.into(), ..FaultEntry::default() })
    }

    pub(super) fn possible_fault(
        &self,
        earlier: &[Self],
        nodes: &[NodeName],
    ) -> Result<Option<FaultEntry>, String> {
        self.check(earlier)?;

        let targets = match &self.nodes {
            Some(Nodes::Named(names)) => names.clone(),
            Some(Nodes::Role(_)) => nodes.to_vec(),
            None => Vec::new(),
        };
        if let Some(stranger) = targets.iter().find(|target| !nodes.contains(target)) {
            return Err(format!("there is no node `{stranger}`; the nodes are {}", nodes.join(", ")));
        }

        let Some(fault) = self.fault(targets, nodes) else { return Ok(None) };
        if Property::Corrupts.holds_for(&fault.fault) && matches!(self.nodes, Some(Nodes::Role(_))) {
            return Err(
                "corruption needs the names of its nodes, since only a fixed minority may have it".to_owned()
            );
        }
        let (kind, _) = build(0, &fault)?;
        if self.nodes.is_none() && self.detail.is_null() {
            return Err(format!("the {} needs `nodes` or a `detail`", kind.name));
        }
        if self.nodes.is_none() && !self.has_crash_point() && kind.takes_field(CRASH_POINT) {
            return Err(format!("the {} needs `nodes`, or a `{CRASH_POINT}` in its `detail`", kind.name));
        }
        Ok(Some(fault))
    }

    fn check(&self, earlier: &[Self]) -> Result<(), String> {
        if self.inject.is_some() && self.heal.is_some() {
            return Err("`inject` and `heal` need a step each".to_owned());
        }
        if self.nodes == Some(Nodes::Named(Vec::new())) {
            return Err("`nodes` is empty".to_owned());
        }
        if self.deadline.is_some() && self.until.is_none() {
            return Err("`deadline` needs `until`; to wait for a time, use `hold`".to_owned());
        }
        if !self.detail.is_null() && (self.inject.is_none() || !self.detail.is_object()) {
            return Err("`detail` is an object, and needs `inject`".to_owned());
        }
        if let Some(field) =
            ["role", "like", "after_log"].iter().find(|field| self.detail.get(field).is_some())
        {
            return Err(format!("`{field}` is for timed faults; a step has `nodes` and `until`"));
        }

        let injected = earlier.iter().filter(|step| step.inject == self.heal).count();
        let healed = earlier.iter().filter(|step| step.heal == self.heal).count();
        match &self.heal {
            Some(kind) if injected <= healed => Err(format!(
                "there is no active `{kind}` to heal; `heal` takes a kind that an earlier step injects"
            )),
            Some(kind)
                if !earlier.iter().any(|step| step.inject == self.heal && self.may_share_nodes(step)) =>
            {
                Err(format!("no earlier step injects a {kind} on these nodes"))
            }
            _ => Ok(()),
        }
    }

    fn may_share_nodes(&self, other: &Self) -> bool {
        match (&self.nodes, &other.nodes) {
            (Some(Nodes::Named(own)), Some(Nodes::Named(others))) => {
                own.iter().any(|node| others.contains(node))
            }
            _ => true,
        }
    }
}
