//! `--allow KIND[:OPERATION[:TABLE]]`: findings that are reported, but do not fail the test.

use growler_workloads::deviation::{Kind, Rule};

use crate::spec::What;
use crate::spec::hint::proposal;

const OPERATIONS: [&str; 26] = [
    "GetItem",
    "PutItem",
    "UpdateItem",
    "DeleteItem",
    "BatchGetItem",
    "BatchWriteItem",
    "TransactGetItems",
    "TransactWriteItems",
    "Query",
    "Scan",
    "CreateTable",
    "DescribeTable",
    "UpdateTable",
    "DeleteTable",
    "ListTables",
    "UpdateTimeToLive",
    "DescribeTimeToLive",
    "TagResource",
    "ListTagsOfResource",
    "ListStreams",
    "DescribeStream",
    "GetShardIterator",
    "GetRecords",
    "ExecuteStatement",
    "BatchExecuteStatement",
    "ExecuteTransaction",
];

#[derive(Debug, Clone)]
pub(crate) struct Allowance {
    kind: &'static Kind,
    /// Empty for any.
    operation: String,
    table: String,
}

impl Allowance {
    pub(crate) fn parse(text: &str) -> anyhow::Result<Self> {
        let mut parts = text.splitn(3, ':').map(str::trim);
        let [name, operation, table] = std::array::from_fn(|_| parts.next().unwrap_or_default());
        What::Deviations.check(name)?;
        // It applies to every operation on tables, of which there are many more.
        let is_known = operation.is_empty() || OPERATIONS.contains(&operation) || name == "table-error";
        anyhow::ensure!(
            is_known,
            "--allow {text}: unknown operation `{operation}`; {}",
            proposal(operation, &OPERATIONS)
        );
        let kind = Kind::find(name).ok_or_else(|| anyhow::anyhow!("unknown deviation `{name}`"))?;
        Ok(Self { kind, operation: operation.to_owned(), table: table.to_owned() })
    }

    pub(super) fn table(&self) -> Option<&str> {
        Some(self.table.as_str()).filter(|table| !table.is_empty())
    }

    /// A table's name may end in `*`, since tests often add a random part.
    fn covers(&self, rule: &Rule, table: &str) -> bool {
        let is_table =
            self.table.strip_suffix('*').map_or(self.table == table, |prefix| table.starts_with(prefix));
        rule.effect.kind() == self.kind
            && (self.operation.is_empty() || self.operation == rule.shape.operation)
            && (self.table.is_empty() || is_table)
    }
}

/// Whether a rule is allowed on each of its tables.
pub(super) fn is_allowed(allowed: &[Allowance], rule: &Rule) -> bool {
    let tables = &rule.shape.tables;
    if tables.is_empty() {
        return allowed.iter().any(|one| one.covers(rule, ""));
    }
    tables.iter().all(|table| allowed.iter().any(|one| one.covers(rule, table)))
}
