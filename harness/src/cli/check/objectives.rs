//! The performance objectives (`--slo`) of `growler check`: those of the command line, else those of the run.

use std::collections::BTreeSet;

use anyhow::{anyhow, bail};
use growler_checker::history::Operation;
use growler_plan::Plan;
use growler_results::analysis::objective::{Assessment, Objective};
use growler_results::analysis::performance::{Metric, NEIGHBOUR_GROUPS, Scope};
use growler_results::history::long::Operations;
use growler_results::{RecordedRun, TestFile};

use crate::checking::Loaded;
use crate::spec::check_operations;

/// Measures a history's performance and checks it against the `given` objectives, or against the run's if none are given. The
/// result is empty if there is neither a run nor an objective, or if only a part of the history fits in memory. Fails if an
/// objective names an unknown operation or needs data that the history lacks.
pub(super) fn assess(
    given: &[Objective],
    loaded: Loaded,
    run: Option<&RecordedRun>,
) -> anyhow::Result<Assessment> {
    // The figures of a truncated history would be wrong, and it cannot pass anyway.
    if loaded.recording.is_cut() {
        if run.is_some() || !given.is_empty() {
            crate::terminal::warning(
                "no figure or objective is measured, because only a part of the history fits in memory",
            );
        }
        return Ok(Assessment::default());
    }

    let operations = loaded.operations();
    let recorded = run.map(|run| run.test.values_of("slo")).unwrap_or_default();
    // Validate only new objectives: one that the run accepted is no mistake, even if its operation never occurred.
    let new: Vec<_> =
        given.iter().filter(|objective| !recorded.contains(&objective.to_string())).cloned().collect();
    if !new.is_empty() {
        let mut functions: BTreeSet<&str> = loaded.history.operations().iter().map(Operation::f).collect();
        if run.is_some_and(|run| run.test.neighbours.is_some()) {
            functions.extend(NEIGHBOUR_GROUPS);
        }
        check_operations(&new, &Vec::from_iter(functions))?;
    }
    let Some(run) = run else { return assess_bare(given, operations) };
    let objectives = match given {
        [] => {
            let parse = |text: &String| text.parse().map_err(|why| anyhow!("test.json: --slo {text}: {why}"));
            recorded.iter().map(parse).collect::<anyhow::Result<_>>()?
        }
        given => given.to_vec(),
    };
    let plan = match run.folder.read_json::<Plan>(&run.folder.plan_json()) {
        Err(_) if objectives.is_empty() && run.end.coverage.faults.is_empty() => None,
        // The history can still be checked, but figures with the wrong fault windows would mislead.
        Err(_) if objectives.is_empty() && !run.end.coverage.faults.contains_key("surge") => {
            return Ok(Assessment::default());
        }
        plan => plan?,
    };
    // A window may leave its watch's objectives undecided, but not those given to this command, so then treat it as a plain run.
    let test = TestFile { window: run.test.window.filter(|_| given.is_empty()), ..run.test.clone() };
    Ok(operations.assess(&objectives, Some((&test, &run.end)), plan.as_ref()))
}

fn assess_bare(objectives: &[Objective], operations: Operations<'_>) -> anyhow::Result<Assessment> {
    if objectives.is_empty() {
        return Ok(Assessment::default());
    }
    for objective in objectives {
        if objective.figure().scope != Scope::Overall || objective.figure().metric == Metric::Recovery {
            bail!(
                "--slo {objective} needs a run directory: a bare history has no fault windows or recovery times"
            );
        }
    }
    let assessment = operations.assess(objectives, None, None);
    if assessment.performance().is_none() {
        bail!("--slo needs a history whose events have times");
    }
    Ok(assessment)
}
