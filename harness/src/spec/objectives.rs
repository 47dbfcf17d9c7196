//! Checks that objectives (`--slo`) name operations that can occur.
//!
//! An *objective* is a limit on a performance figure, such as the p99 latency of reads.

use anyhow::bail;
use growler_checker::history::{INDEX_READ, INDEX_STATUS, REPLICA_READ};
use growler_checker::model::descriptor::ModelKind;
use growler_results::analysis::objective::Objective;
use growler_results::analysis::performance::{Figure, Metric, NEIGHBOUR_GROUPS, Scope};
use growler_workloads::descriptor::Descriptor;
use growler_workloads::neighbours;

use super::custom::CUSTOM;
use super::hint::proposal;

/// Fails if an objective names an operation that the workload cannot perform. The workload `custom` passes until its client has
/// named its functions.
pub(super) fn check(objectives: &[Objective], workload: &Descriptor) -> anyhow::Result<()> {
    if workload.name == CUSTOM.name && workload.needs.is_empty() {
        // They are checked when the client has named its functions.
        return Ok(());
    }
    let models = growler_checker::model::catalogue().iter().filter(|model| model.name == workload.model);
    let mut functions: Vec<&str> = models.flat_map(|model| model.functions).copied().collect();
    if ModelKind::of(workload.model).is_custom() {
        functions.extend(workload.needs);
    } else if workload.stores.contains(&"quorum") {
        functions.push(REPLICA_READ);
    }
    if workload.lags {
        functions.extend([INDEX_READ, INDEX_STATUS]);
    }
    if workload.name == neighbours::NAME {
        functions.extend(NEIGHBOUR_GROUPS);
    }
    check_operations(objectives, &functions)
}

/// Fails if an objective names an operation that is not among `functions`. An objective on recovery time must name `read` or
/// `write` instead.
pub(crate) fn check_operations(objectives: &[Objective], functions: &[&str]) -> anyhow::Result<()> {
    for objective in objectives {
        let figure = objective.figure();
        let Some(operation) = &figure.operation else { continue };
        // Recovery is measured by probes, whatever the workload.
        let known = if figure.metric == Metric::Recovery { &["read", "write"] } else { functions };
        if !known.iter().any(|f| Figure::new(Some(f), figure.scope, figure.metric) == *figure) {
            let scopes = [Scope::Healthy, Scope::Faults].map(Scope::name);
            let may_be_scope = figure.scope == Scope::Overall && figure.metric != Metric::Recovery;
            let names = [known, if may_be_scope { &scopes } else { &[] }].concat();
            bail!("--slo {objective}: unknown operation `{operation}`; {}", proposal(operation, &names));
        }
    }
    Ok(())
}
