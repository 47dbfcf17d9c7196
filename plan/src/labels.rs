//! What messages and reports call a fault, and the kinds of a plan.

use std::collections::BTreeSet;

use crate::entry::{FaultEntry, FaultOutcome, TOLD};
use crate::facts::VARIANT_FIELDS;
use crate::plan::Plan;

/// The suffix for a fault that affected no link between nodes.
const CLIENT_LINKS: &str = " (client links only)";

impl Plan {
    /// The number of faults that took effect, the number of all faults, and the sorted kinds that took effect. A kind ends in
    /// ` (client links only)` if none of those faults affected anything else. Annotations from `growler mark` do not count.
    #[must_use]
    pub fn took_effect(&self) -> (usize, usize, Vec<String>) {
        let own = || self.faults.iter().filter(|fault| fault.fault != TOLD);
        let installed = || own().filter(|f| f.outcome == Some(FaultOutcome::Installed));
        let kinds: BTreeSet<&str> = installed().map(|fault| fault.fault.as_str()).collect();
        let describe = |kind: &str| {
            let narrow = installed().filter(|f| f.fault == kind).all(FaultEntry::is_of_clients_only);
            if narrow { format!("{kind}{CLIENT_LINKS}") } else { kind.to_owned() }
        };
        (installed().count(), own().count(), kinds.into_iter().map(describe).collect())
    }
}

impl FaultEntry {
    /// Whether it affected only links between clients and nodes. Those are the only links that growler can break if it does
    /// not run the nodes.
    #[must_use]
    pub fn is_of_clients_only(&self) -> bool {
        self.facts().is_of_clients_only()
    }

    /// The suffix for its name or targets: ` (client links only)`, or nothing.
    #[must_use]
    pub fn reach(&self) -> &'static str {
        if self.is_of_clients_only() { CLIENT_LINKS } else { "" }
    }

    /// The variant within its kind: the name of a custom fault, the text of an annotation, or the type of connection fault,
    /// file damage or change. Unlike [`crate::FaultFacts::variant`], it is never a mere `shape`.
    #[must_use]
    pub fn particular(&self) -> Option<&str> {
        let mut fields = ["text"].into_iter().chain(VARIANT_FIELDS);
        fields.find_map(|field| self.detail[field].as_str())
    }

    /// Its kind and variant: `custom split`.
    #[must_use]
    pub fn name(&self) -> String {
        self.particular().map_or_else(|| self.fault.clone(), |one| format!("{} {one}", self.fault))
    }

    /// Its name and its targets, as a label: `partition n1 (client links only)`.
    #[must_use]
    pub fn title(&self) -> String {
        let targets: String = self.targets.iter().map(|target| format!(" {target}")).collect();
        format!("{}{targets}{}", self.name(), self.reach())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_shape_is_only_a_variant_and_a_text_only_a_label() {
        for (detail, variant, particular) in [
            (json!({"shape": "one"}), Some("one"), None),
            (json!({"text": "by hand"}), None, Some("by hand")),
            (json!({"shape": "one", "damage": "flip"}), Some("flip"), Some("flip")),
        ] {
            let fault = FaultEntry { detail, ..FaultEntry::default() };
            assert_eq!((fault.facts().variant.as_deref(), fault.particular()), (variant, particular));
        }
    }

    #[test]
    fn faults_that_touched_only_client_links_say_so() {
        let cut = |grudge: Value| json!({"fault": "partition", "detail": {"grudge": grudge}, "outcome": "installed"});
        let read = |faults: Value| -> Plan { serde_json::from_value(json!({ "faults": faults })).unwrap() };
        let effects = |faults: Value| read(faults).took_effect();
        let narrow = cut(json!({"n1": ["clients"], "clients": ["n1"]}));
        let wide = cut(json!({"n1": ["n2", "clients"]}));
        assert_eq!(effects(json!([narrow])), (1, 1, vec!["partition (client links only)".to_owned()]));
        assert_eq!(effects(json!([narrow, wide])), (2, 2, vec!["partition".to_owned()]));
        let kill = json!({"fault": "kill", "outcome": "installed"});
        let skipped = json!({"fault": "pause", "outcome": "skipped"});
        let mark = json!({"fault": "told", "detail": {"text": "failover by hand"}, "outcome": "installed"});
        assert_eq!(effects(json!([kill, skipped, mark])), (1, 2, vec!["kill".to_owned()]));
    }
}
