//! Chooses the workloads that run beside the lead.
//!
//! A workload that `--workload` names must be able to run, or the options are wrong. A default one that cannot is left out.

use anyhow::{Context, bail, ensure};
use growler_nemesis::fault::properties::Property;
use growler_results::analysis::performance::Metric;
use growler_results::files::baseline_file::BaselineFile;
use growler_results::verdict::{Choice, Limitation, Omission};
use itertools::Itertools;

use super::{choose_workload, find_promise};
use crate::linked::Linked;
use crate::spec::{Companion, TestSpec, Workloads};

/// The default workloads besides `register`. Between them, they test conditions, transactions and queries.
pub(crate) const DEFAULT_COMPANIONS: [&str; 4] = ["cas-register", "list-append", "bank", "set"];

/// The other workloads of a run whose lead has this spec.
pub(super) fn choose(
    lead: &TestSpec,
    known: Option<&BaselineFile>,
    linked: Option<&Linked>,
) -> anyhow::Result<Workloads> {
    let options = &lead.options;
    if let Some(name) = options.workload.iter().chain(&options.optional_workloads).duplicates().next() {
        bail!("--workload names {name} twice");
    }
    // A linked client lists no functions, so it would seem to offer every workload.
    let is_default = options.workload.is_empty() && linked.is_none();
    let mut workloads = Workloads { is_default, ..Workloads::default() };

    for name in options.workload.iter().skip(1) {
        let companion = companion(lead, name, Choice::Named, known, linked);
        workloads
            .companions
            .push(companion.with_context(|| format!("--workload {}", options.workload.join(",")))?);
    }
    for name in &options.optional_workloads {
        workloads.companions.push(companion(lead, name, Choice::Default, known, linked)?);
    }
    for name in DEFAULT_COMPANIONS.into_iter().filter(|_| is_default && options.optional_workloads.is_empty())
    {
        match companion(lead, name, Choice::Default, known, linked) {
            Ok(companion) => workloads.companions.push(companion),
            Err(error) => {
                let (limitation, why) = (Limitation::Untestable, format!("{error:#}"));
                workloads
                    .omitted
                    .insert(name.to_owned(), Omission { limitation, why, is_in_baseline: false });
            }
        }
    }
    Ok(workloads)
}

fn companion(
    lead: &TestSpec,
    name: &str,
    choice: Choice,
    known: Option<&BaselineFile>,
    linked: Option<&Linked>,
) -> anyhow::Result<Companion> {
    let TestSpec { options, target, client, faults, .. } = lead;
    check_options(lead)?;
    let workload = choose_workload(name, options, linked, client.as_ref(), target)?;
    for one in [lead.workload, workload] {
        ensure!(one.can_share_a_run(), "the {} workload runs only alone", one.name);
    }
    ensure!(workload.name == name, "--model-command checks only one workload");
    if let Some((command, _)) = faults.maintenance.iter().find(|(_, command)| command.excludes(name)) {
        bail!("the maintenance command {command} excludes it");
    }
    target.cluster().map_or(Ok(()), |file| file.check_route(workload, !faults.kinds.is_empty()))?;

    let promise = find_promise(options, workload, target, &faults.kinds, client.is_some())?;
    options.bounds.check(workload.model, &promise, workload.lags)?;
    Ok(Companion { workload, promise, baseline: options.known.gate(known, name)?, choice })
}

/// Fails if an option needs the whole load for the lead.
fn check_options(lead: &TestSpec) -> anyhow::Result<()> {
    let mut metrics = lead.options.slo.iter().map(|objective| objective.figure().metric);
    ensure!(lead.options.expect.is_empty(), "--expect names the anomalies of one workload");
    ensure!(
        !metrics.any(|one| one == Metric::Throughput),
        "an objective for throughput describes one workload"
    );
    ensure!(!Property::RaisesLoad.holds_for_any(&lead.faults.kinds), "a surge is measured on one workload");
    Ok(())
}
