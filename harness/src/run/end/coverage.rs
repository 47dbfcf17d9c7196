//! What a run covered, against what it had to.

use growler_checker::Evaluation;
use growler_results::internal::{LoadCoverage, PhaseKind};
use growler_results::plan::PlanFile;
use growler_results::verdict::{Coverage, Cut, Exposure, OPEN_MIN};
use growler_workloads::dynamodb::outcome::is_refusal;

use super::guard::{Gap, Guard};
use crate::clock::nanoseconds;
use crate::judge::Loaded;
use crate::run::Run;
use crate::run::load::readers;

const LOSS: &str = "the coverage of the run was not measured";

/// The coverage, and the notes about nodes that no read reached.
pub(super) async fn measure(
    run: &Run,
    guard: &Guard,
    loaded: Loaded,
) -> Result<(Coverage, Vec<String>), Gap> {
    let load = load_of(run);
    let faults = run.notes.plan.clone().filter(|_| readers::clients(&run.spec) > 0);
    let step = move || {
        let covered = load.measure(loaded.history, loaded.long());
        let unread = faults.map(|faults| readers::unread_nodes(&faults, &load.plan, loaded.operations()));
        loaded.recording.verify().map(|()| (covered, unread.unwrap_or_default()))
    };
    let (covered, unread) = guard.run(LOSS, step).await?;
    Ok((with_requirements(run, covered), unread))
}

/// Takes the writes whose outcome a finding denies out of the contention.
pub(super) async fn exclude_findings(
    run: &Run,
    guard: &Guard,
    loaded: Loaded,
    evaluation: &Evaluation,
    coverage: &mut Coverage,
) -> Result<(), Gap> {
    let dropped: Vec<_> =
        evaluation.findings().flat_map(|finding| &finding.anomaly.dropped).cloned().collect();
    if let Some(exposure) =
        coverage.exposure.as_mut().filter(|exposure| exposure.acknowledged() > 0 && !dropped.is_empty())
    {
        let load = load_of(run);
        *exposure = guard.run(LOSS, move || Ok(load.contention(loaded.operations(), &dropped))).await?;
    }
    Ok(())
}

fn load_of(run: &Run) -> LoadCoverage {
    let timings = &run.test.timings;
    LoadCoverage {
        from_ns: PhaseKind::SetUp.find(timings).map_or(u64::MAX, |phase| phase.end_ns),
        plan: plan(run),
        functions: run.driver.iter().flat_map(|driver| driver.functions()).map(str::to_owned).collect(),
        faults: run.spec.faults.kinds.clone(),
        final_reads_ns: PhaseKind::FinalReads.find(timings).map(|phase| phase.start_ns),
        reads: run.spec.custom_model().map(|model| model.reads),
        is_refusal,
    }
}

fn with_requirements(run: &Run, mut covered: Coverage) -> Coverage {
    let options = &run.spec.options;
    // A single case only has to finish.
    if options.case.is_some() {
        return Coverage::default();
    }

    if run.spec.custom_model().is_some() {
        // Contention is recognised by the built-in models' functions.
        covered.exposure = None;
    } else if run.spec.workload.name == crate::spec::API {
        // Its operations have no key, and never share a table.
        covered.exposure = Some(Exposure::default());
    }
    if let Some(ending) = &mut covered.ending {
        // A system of ours had the time to respond unless something ended the run.
        let unhindered = run.test.timings.stopped_early.is_none() && run.notes.shortage.is_none();
        ending.ours = run.spec.target.store().is_some() && run.spec.client.is_none() && unhindered;
    }
    if run.spec.has_recorded_cases() {
        covered.never_ok.clear();
    }
    Coverage {
        min_ok: run.spec.min_ok(),
        min_exposure: can_race(run, &covered).then_some(options.min_exposure),
        min_sensitivity: options.min_sensitivity,
        cut: cut(run),
        ..covered
    }
}

/// The plan as it was written down: what is judged is what was kept.
pub(super) fn plan(run: &Run) -> PlanFile {
    run.folder.read_json(&run.folder.plan_json()).ok().flatten().unwrap_or_default()
}

/// Whether this load is meant to race, and can.
fn can_race(run: &Run, covered: &Coverage) -> bool {
    let load = &run.spec.load;
    let met = || covered.exposure.as_ref().is_some_and(|exposure| exposure.open >= OPEN_MIN);
    let by_design = run.driver.as_ref().is_some_and(|driver| driver.races());
    by_design && load.concurrency > 1 && (load.rate.is_none() || met())
}

/// How early a cap ended the load.
fn cut(run: &Run) -> Option<Cut> {
    let cap = run.notes.cap?;
    let timings = &run.test.timings;
    let began = PhaseKind::WarmUp.find(timings)?.start_ns;
    Some(Cut {
        by: format!("the cap of {} {}", cap.limit, cap.what),
        after_ns: timings.stopped_early.as_ref()?.at_ns.saturating_sub(began),
        planned_ns: nanoseconds(run.spec.load.time),
    })
}
