//! Requests about the replicas of a global table.

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::DescribeTable;

/// The value of `MultiRegionConsistency` that makes items linearizable across regions.
pub(crate) const STRONG: &str = "STRONG";

/// An `UpdateTable` that adds or removes replicas. DynamoDB allows no other change in the same request.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct UpdateReplicas<'a> {
    pub(crate) table_name: &'a str,
    pub(crate) replica_updates: Vec<ReplicaUpdate<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) multi_region_consistency: Option<&'static str>,
}

request!(UpdateReplicas as UpdateTable, Control, IgnoredAny);

#[derive(Debug, Serialize)]
#[serde(rename_all_fields = "PascalCase")]
pub(crate) enum ReplicaUpdate<'a> {
    Create { region_name: &'a str },
    Delete { region_name: &'a str },
}

/// A `DescribeTable`, read for what it says about replication.
#[derive(Debug, Serialize)]
pub(crate) struct DescribeReplicas<'a>(pub(crate) DescribeTable<'a>);

request!(DescribeReplicas as DescribeTable, Control, ReplicationOutput);

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ReplicationOutput {
    pub(crate) table: Replication,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct Replication {
    pub(crate) table_arn: Option<String>,
    pub(crate) table_status: Option<String>,
    pub(crate) multi_region_consistency: Option<String>,
    /// Some servers list the region that is asked too.
    pub(crate) replicas: Vec<Replica>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Replica {
    pub(crate) region_name: String,
    pub(crate) replica_status: Option<String>,
}
