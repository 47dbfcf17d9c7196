//! The IAM actions of the requests that a workload and its clean-up can send, and a policy that allows exactly those.
//!
//! A transaction has no action of its own: each of its parts needs one. `harness/tests/runs/spending.rs` runs every
//! workload and fails if its requests and its policy differ.

use std::collections::BTreeSet;

use serde::Serialize;

use crate::descriptor::{Descriptor, TableKind};

/// Actions on a table's stream.
const ON_STREAMS: [&str; 3] = ["DescribeStream", "GetRecords", "GetShardIterator"];

/// Actions on a table's indexes.
const ON_INDEXES: [&str; 3] = ["PartiQLSelect", "Query", "Scan"];

/// What growler never does to an existing table, beside reading its stream.
const ONLY_ON_OWN: [&str; 4] = ["CreateTable", "DeleteTable", "UpdateTable", "UpdateTimeToLive"];

/// The actions that AWS does not allow to be limited to a resource.
const ON_ANY: [&str; 2] = ["ListBackups", "ListTables"];

/// The actions that remove a run's items from a table that outlasts it.
const EMPTYING: [&str; 2] = ["DeleteItem", "Query"];

fn names(workload: &Descriptor, existing: bool) -> BTreeSet<&'static str> {
    // The canary's.
    let mut names = BTreeSet::from(["GetItem", "PutItem"]);
    if existing && (workload.is_opt_in() || matches!(workload.tables(), Some(TableKind::Generated { .. }))) {
        // It does not run in an existing table.
        return names;
    }
    names.extend(workload.needs.iter().filter(|operation| !operation.starts_with("Transact")));
    names.extend(workload.dynamodb.iter().flat_map(|binding| binding.actions));
    // With this, `growler clean` finds what a run left.
    names.insert(if existing { "Scan" } else { "ListTables" });
    if existing {
        names.retain(|name| !ONLY_ON_OWN.contains(name) && !ON_STREAMS.contains(name));
        names.extend(EMPTYING);
    }
    names
}

fn action(name: &str) -> String {
    format!("dynamodb:{name}")
}

/// The IAM actions that a run of this workload needs. With `existing` it writes to a table that was there before
/// ([`crate::tables::Tables::existing`]), of which it has to remove its items.
#[must_use]
pub fn actions(workload: &Descriptor, existing: bool) -> BTreeSet<String> {
    names(workload, existing).into_iter().map(action).collect()
}

/// An identity-based IAM policy. It serializes to the JSON that AWS takes.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Policy {
    version: &'static str,
    statement: Vec<Statement>,
}

#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Statement {
    effect: &'static str,
    action: Vec<String>,
    resource: String,
}

impl Policy {
    /// The policy for these workloads at an endpoint: on the `existing` table, or else on tables named `growler-*`.
    #[must_use]
    pub fn new(workloads: &[&Descriptor], endpoint: &str, existing: Option<&str>) -> Self {
        let table = match existing {
            Some(arn) if arn.starts_with("arn:") => arn.to_owned(),
            name => format!("arn:{}:dynamodb:*:*:table/{}", partition(endpoint), name.unwrap_or("growler-*")),
        };
        let all = workloads.iter().flat_map(|workload| names(workload, existing.is_some()));
        let (streams, mut tables): (BTreeSet<_>, BTreeSet<_>) =
            all.partition(|name| ON_STREAMS.contains(name));
        let anywhere = ON_ANY.into_iter().filter_map(|name| tables.take(name)).collect();
        let mut kinds = workloads.iter().filter_map(|workload| workload.tables());
        let has_indexes = existing.is_none()
            && kinds.any(|kind| {
                matches!(
                    kind,
                    TableKind::Indexed | TableKind::Restored | TableKind::Generated { has_indexes: true }
                )
            });
        let indexes = ON_INDEXES
            .into_iter()
            .filter(|name| has_indexes && (!name.starts_with("PartiQL") || tables.contains(name)))
            .collect();
        let statement = |(names, resource): (BTreeSet<&str>, String)| Statement {
            effect: "Allow",
            action: names.into_iter().map(action).collect(),
            resource,
        };
        // The wildcard in a table's name also covers its backups.
        let parts = [(tables, ""), (indexes, "/index/*"), (streams, "/stream/*")].into_iter();
        let parts = parts
            .map(|(names, below)| (names, format!("{table}{below}")))
            .chain([(anywhere, "*".to_owned())]);
        let statement = parts.filter(|(names, _)| !names.is_empty()).map(statement).collect();
        Self { version: "2012-10-17", statement }
    }

    /// The same for the windows of a watch, which remove their items from the table that they share.
    #[must_use]
    pub fn for_windows(mut self) -> Self {
        if let Some(tables) = self.statement.first_mut() {
            let actions = BTreeSet::from_iter(tables.action.drain(..).chain(EMPTYING.map(action)));
            tables.action.extend(actions);
        }
        self
    }

    /// Its JSON, with a line for each statement.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let mut lines = vec![format!(r#"{{"Version": "{}", "Statement": ["#, self.version)];
        for (at, statement) in self.statement.iter().enumerate() {
            let comma = if at + 1 < self.statement.len() { "," } else { "" };
            lines.push(format!("  {}{comma}", serde_json::to_string(statement).unwrap_or_default()));
        }
        lines.push("]}".to_owned());
        lines
    }
}

/// The AWS partition of an endpoint, which ARNs name.
fn partition(endpoint: &str) -> &'static str {
    if endpoint.contains(".cn-north") {
        "aws-cn"
    } else if endpoint.contains(".us-gov-") {
        "aws-us-gov"
    } else if endpoint.contains(".eusc-") {
        "aws-eusc"
    } else {
        "aws"
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_workload_that_is_not_built_in_gets_the_actions_that_it_needs() {
        let own = Descriptor { name: "own", dynamodb: None, ..*crate::workloads()[0] };
        assert!(actions(&own, false).contains("dynamodb:CreateTable"));
    }

    #[test]
    fn a_lent_table_needs_no_right_to_make_or_remove_any() {
        let bank = crate::workloads().iter().find(|workload| workload.name == "bank").unwrap();
        let own = actions(bank, false);
        assert!(own.contains("dynamodb:CreateTable") && own.contains("dynamodb:UpdateItem"), "{own:?}");
        assert!(!own.iter().any(|action| action.contains("Transact")), "{own:?}");
        let lent = actions(bank, true);
        let expected = ["DeleteItem", "DescribeTable", "GetItem", "PutItem", "Query", "Scan", "UpdateItem"];
        assert_eq!(lent, expected.map(|operation| format!("dynamodb:{operation}")).into());
    }

    #[test]
    fn a_printed_policy_is_json_and_names_only_the_tables_in_use() {
        let resources = |endpoint, existing| {
            let policy = Policy::new(crate::workloads(), endpoint, existing);
            let printed: Value = serde_json::from_str(&policy.lines().concat()).unwrap();
            assert_eq!(printed, json!(policy));
            let changes_tables = ["UpdateTable", "DeleteTable", "UpdateTimeToLive", "ListTables"]
                .map(|name| printed.to_string().contains(name));
            assert_eq!(changes_tables, [existing.is_none(); 4]);
            policy.statement.into_iter().map(|statement| statement.resource).collect::<Vec<_>>()
        };
        let own =
            ["", "/index/*", "/stream/*"].map(|below| format!("arn:aws:dynamodb:*:*:table/growler-*{below}"));
        assert_eq!(
            resources("https://dynamodb.eu-west-1.amazonaws.com", None),
            [&own[..], &["*".to_owned()]].concat()
        );
        let china = "https://dynamodb.cn-northwest-1.amazonaws.com.cn";
        assert_eq!(resources(china, Some("ours")), ["arn:aws-cn:dynamodb:*:*:table/ours"]);
        let sovereign = "https://dynamodb.eusc-de-east-1.amazonaws.eu";
        assert_eq!(resources(sovereign, Some("ours")), ["arn:aws-eusc:dynamodb:*:*:table/ours"]);
        let arn = "arn:aws:dynamodb:eu-west-1:123456789012:table/ours";
        assert_eq!(resources("http://127.0.0.1:8000", Some(arn)), [arn]);
    }
}
