//! The end of a run: the history is read back, checked and judged, and everything is written down.

mod coverage;
mod guard;

use std::path::PathBuf;
use std::sync::Arc;

use growler_checker::Evaluation;
use growler_checker::finding::{Finding, Note};
use growler_checker::history::{History, pair};
use growler_checker::internal::{CollectTree, Plan, Report};
use growler_checker::verdict::Validity;
use growler_nemesis::stage::Capability;
use growler_results::exchanges::{self, ExchangesFile};
use growler_results::internal::{Operations, Recording, VerdictInput};
use growler_results::objective::Assessment;
use growler_results::verdict::{Coverage, RecoveryMiss, Results, RunEnd, Verdict};
use growler_results::visible::without_secrets;

use self::guard::{Gap, Guard};
use super::driver::Criteria;
use super::recovery::late_parts;
use super::{Run, fail_fast, push_once};
use crate::judge::{Checks, Loaded, Pace, baseline, sensitivity};
use crate::spec::{ClusterFile, TestSpec, needs};

/// What a run came to.
pub(crate) struct Finished {
    /// The verdict and all that led to it.
    pub(crate) results: Results,
    /// The run's folder.
    pub(crate) folder: PathBuf,
}

/// Checks, judges and reports.
pub(crate) async fn finish(mut run: Run) -> Finished {
    run.progress.phase("check", "");
    end_recording(&mut run);

    let mut guard = Guard::of(&run);
    let read = guard.read_back(&run).await;
    let loaded = read.clone().unwrap_or_else(|_| Loaded::empty());
    // Before the checks, which may use up the memory: `growler check` can repeat those, but not this.
    let covered = match read {
        Ok(_) => coverage::measure(&run, &guard, loaded).await,
        Err(gap) => Err(gap),
    };
    let (mut coverage, unread) = covered.clone().unwrap_or_default();

    let pace = Pace::after(run.clock.elapsed()).limited_to(run.spec.options.check_time);
    let evaluation = check(&run, &guard, loaded, &pace).await;
    run.notes.internal.extend(false_alarm(&run, loaded, &evaluation));
    let excluded = coverage::exclude_findings(&run, &guard, loaded, &evaluation, &mut coverage).await;
    let is_partial =
        covered.is_err() || loaded.may_hide_findings(&evaluation, guard.memory.reason().is_some());
    let gaps = covered.err().or(excluded.err());

    let found: Vec<_> = evaluation.findings().flat_map(Finding::names).collect();
    run.notes.warnings.splice(0..0, run.spec.unseen_bugs(&found));

    let mut input = VerdictInput {
        stats: loaded.recording.outcomes.counts(),
        failures: loaded.recording.outcomes.failures(),
        expectations: run.test.expectations(),
        run: Some(end(&mut run, coverage, unread)),
        run_notes: take_notes(&mut run),
        inconclusive: baseline::unfinished_case(&run.test, &evaluation).into_iter().collect(),
        baseline: run.test.baseline.clone(),
        features: run.test.features.clone(),
        evaluation,
    };
    gaps.into_iter().zip(&mut input.run).for_each(|(gap, end)| store(gap, end));
    if is_partial || model_failure(&run).is_some() {
        input.expectations.relax();
    }
    check_placement(&mut run, &mut input);
    measure_sensitivity(&run, &guard, loaded, &mut input, &pace).await;

    note_interruption(&run, &mut input);
    let assessment = assess(&mut run, &guard, loaded, &mut input).await;
    note_interruption(&run, &mut input);
    update_baseline(&mut run, &mut input, &assessment);

    let results = write_down(&mut run, &guard, input, &assessment, loaded).await;
    loaded.discard();
    guard.memory.release();
    run.progress.finish();
    Finished { results, folder: run.folder.path().to_owned() }
}

/// The defect, if the checks do not confirm the alarm of `--fail-fast`.
fn false_alarm(run: &Run, loaded: Loaded, evaluation: &Evaluation) -> Option<String> {
    let events = match loaded.long() {
        // Its findings may be too many to list those of every key.
        Some(_) if evaluation.validity() == Validity::Invalid => return None,
        Some(_) => loaded.history.events().last()?.index as usize,
        None => loaded.history.events().len(),
    };
    fail_fast::contradiction(run.notes.alarm.as_ref()?, &evaluation.checks(), events)
}

/// Keeps a gap that no later check can fill.
fn store((verdict, why): Gap, end: &mut RunEnd) {
    if verdict == Verdict::Internal {
        end.internal.push(why);
    } else {
        end.told.push((verdict, why));
    }
}

fn note_interruption(run: &Run, input: &mut VerdictInput) {
    if run.interrupt.requested()
        && let Some(end) = &mut input.run
    {
        end.interrupted.get_or_insert_with(|| interrupted_during("check", run.interrupt.why()));
    }
}

/// The run's figures and objectives.
async fn assess(run: &mut Run, guard: &Guard, loaded: Loaded, input: &mut VerdictInput) -> Assessment {
    let objectives = run.spec.options.slo.clone();
    let test = run.test.clone();
    let end = input.run.clone().unwrap_or_default();
    let plan = coverage::plan(run);
    let step = move || {
        let assessment = loaded.operations().assess(&objectives, Some((&test, &end)), Some(&plan));
        loaded.recording.verify().map(|()| assessment)
    };

    guard.run("the figures were not measured", step).await.unwrap_or_else(|gap| {
        run.notes.unfinished.push(gap);
        input.expectations.relax();
        // A busy machine or a failed heal still excuses a late recovery.
        Operations::unmeasured(&run.test)
    })
}

/// Writes the rest of the history and the plan, and notes what failed in the background.
fn end_recording(run: &mut Run) {
    if let Err(e) = run.recorder.finish() {
        push_once(&mut run.notes.environment, e.to_string());
    }
    if let Some(plan) = &run.notes.plan
        && let Err(e) = run.folder.write_json(&run.folder.plan_json(), plan)
    {
        push_once(&mut run.notes.environment, e.to_string());
    }
    run.notes.internal.extend(crate::panics::seen());
    run.notes.environment.extend(run.custom.as_ref().and_then(|custom| custom.finish()));
}

fn check_placement(run: &mut Run, input: &mut VerdictInput) {
    // On an exhausted machine, a placement that did not settle shows nothing about the system.
    if run.notes.shortage.is_some() {
        run.test.placement = None;
    }

    if let Some(placement) = &run.test.placement {
        let (name, report) = placement.report();
        input.add_check(name, report);
    }
}

/// Carries out `--baseline-update`. If that fails, so does the run.
fn update_baseline(run: &mut Run, input: &mut VerdictInput, assessment: &Assessment) {
    let gate = run
        .test
        .baseline
        .clone()
        .filter(|gate| gate.update && run.notes.unfinished.is_empty() && model_failure(run).is_none());
    let Some((mut gate, path)) = gate.zip(run.spec.options.known.baseline.as_ref()) else { return };

    let results = assessment.decide(input.clone(), &growler_checker::anomaly::admits);
    if let Err(error) = baseline::update(path, &mut gate, &results) {
        input.run.iter_mut().for_each(|end| end.environment.push(error.to_string()));
    }
    run.test.baseline = Some(gate.clone());
    input.baseline = Some(gate);
}

/// The step that chooses the workload's checks, and those that its recorded calls allow. It may copy the history.
fn planning(
    run: &Run,
    driver: &dyn Criteria,
    history: &'static History<'static>,
) -> impl FnOnce() -> Plan + Send + use<> {
    let model = run.spec.workload.model;
    let promise = run.spec.promise.clone();
    let checks = driver.checks(&promise);
    let strict_indexes = run.spec.options.bounds.strict_indexes;
    move || Plan::of_checks(model, &promise, checks, history, strict_indexes)
}

/// Why the model command gave no result. It is not stored with the run's end: a corrected model can check the run again.
fn model_failure(run: &Run) -> Option<String> {
    run.custom.as_ref()?.model.failure()
}

/// Runs the checks. When the time for the end of the run is over, or the user insists, those that have not answered are
/// *unknown*.
async fn check(run: &Run, guard: &Guard, loaded: Loaded, pace: &Pace) -> Evaluation {
    let mut plan = None;
    if let Some(driver) = &run.driver {
        plan = Some(guard.memory.guard(planning(run, &**driver, loaded.history)).await);
    }
    let Some(Ok(Ok(plan))) = plan else {
        let mut unchecked = Evaluation::default();
        run.spec.workload.model.clone_into(&mut unchecked.model);
        unchecked.promise.clone_from(&run.spec.promise);
        match plan {
            Some(Err(why)) => _ = unchecked.reports.insert("reading".to_owned(), Report::undecided(why)),
            Some(Ok(_)) => unchecked.defects.push("choosing the checks panicked".to_owned()),
            None => {}
        }
        return unchecked;
    };
    let checks = Checks {
        plan,
        memory: Some(guard.memory),
        history: loaded.history,
        long: loaded.long(),
        file: run.folder.history(),
    };
    let over = async {
        tokio::select! {
            () = run.interrupt.wait_insisted() => "interrupted twice: not checked".to_owned(),
            why = guard.memory.reached() => why,
            () = pace.over() => {
                let remedy = match run.spec.custom_model() {
                    Some(_) => "raise --check-time, or lower --ops-per-key".to_owned(),
                    None => format!("`growler check {}` runs it without that limit", run.folder.path().display()),
                };
                let allowed = pace.allowed().as_secs_f64();
                format!("it did not finish within {allowed:.1} s, the time limit for this run; {remedy}")
            }
        }
    };
    checks.run(over, |line| run.progress.phase("check", line)).await
}

/// All that happened in the run, and that bears on its verdict.
fn end(run: &mut Run, coverage: Coverage, unread_nodes: Vec<String>) -> RunEnd {
    let mut not_recovered = misses(run);
    let mut crashed = run.notes.crashes.clone();
    if let Some(shortage) = run.notes.shortage.clone() {
        // Failures on an exhausted machine show nothing about the system.
        note_excused(run, shortage, not_recovered.len());
        not_recovered.clear();
        crashed.clear();
    }

    run.notes.warnings.extend(untested(&run.spec));
    run.notes.warnings.extend(unread_nodes);
    if run.spec.client.is_some() {
        // Only then may an endpoint's URL hold a password, and messages about the target quote it.
        run.notes.environment.iter_mut().for_each(|why| *why = without_secrets(why));
    }

    RunEnd {
        coverage,
        not_recovered,
        crashed,
        notes: Vec::new(),
        usage: std::mem::take(&mut run.notes.usage),
        environment: std::mem::take(&mut run.notes.environment),
        interrupted: run
            .notes
            .interrupted
            .take()
            .map(|phase| interrupted_during(&phase, run.interrupt.why())),
        internal: std::mem::take(&mut run.notes.internal),
        told: Vec::new(),
    }
}

/// Notes the crashes and late recoveries that a shortage excuses.
fn note_excused(run: &mut Run, shortage: String, late_probes: usize) {
    let mut excused = Vec::new();
    for crash in &run.notes.crashes {
        excused.push(format!("node {} crashed: {}", crash.node, crash.reason));
    }
    if late_probes > 0 {
        excused.push(format!("{late_probes} recovery probes missed their deadline"));
    }

    if !excused.is_empty() {
        push_once(&mut run.notes.environment, shortage);
        run.notes.warnings.push(format!("not counted against the store: {}", excused.join("; ")));
    }
}

fn take_notes(run: &mut Run) -> Vec<Note> {
    let mut notes = std::mem::take(&mut run.notes.typed);
    notes.extend(run.notes.warnings.drain(..).map(Note::remark));
    notes.extend(run.notes.plan.as_ref().and_then(super::power_losses::note));
    notes.extend(run.unwatched_nodes());
    notes
}

fn interrupted_during(phase: &str, why: Option<&str>) -> String {
    format!("interrupted during {phase}{}", why.map(|why| format!(": {why}")).unwrap_or_default())
}

/// Asks how much a run that passes so far would have shown. An interruption ends that; what was measured by then is
/// dropped.
async fn measure_sensitivity(
    run: &Run,
    guard: &Guard,
    loaded: Loaded,
    input: &mut VerdictInput,
    pace: &Pace,
) {
    let over = run.interrupt.requested() || run.notes.interrupted.is_some();
    let Some(driver) = run.driver.as_ref().filter(|_| !over && sensitivity::matters(input)) else {
        return;
    };
    run.progress.phase("sensitivity", "");
    let plan = planning(run, &**driver, loaded.history);
    let found =
        input.evaluation.checks().into_iter().map(|(name, check)| (name, check.anomalies)).collect_tree();
    let (seed, until) = (run.spec.seeds.stream("sensitivity"), pace.measured_by());
    let work = guard.run("measuring sensitivity failed", move || {
        sensitivity::measure_loaded(&plan(), loaded, found, seed, until)
    });
    let measured = tokio::select! {
        measured = work => measured,
        () = run.interrupt.wait() => return,
    };
    let Some(end) = &mut input.run else { return };
    match measured {
        Ok(mut measured) => {
            sensitivity::drop_allowed(&mut measured, run.spec.workload.model, &run.spec.promise);
            end.coverage.sensitivity = measured;
        }
        Err(gap) => store(gap, end),
    }
}

/// What the user may believe that the run tested, although it did not.
fn untested(spec: &TestSpec) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some(remedy) = spec.faults.kinds.iter().find_map(|kind| lacks_peer_links(spec, kind)) {
        notes.push(format!("network faults affected only client links: {remedy}"));
    }
    if !spec.faults.kinds.is_empty() && spec.target.cluster().is_some_and(ClusterFile::has_gateways) {
        notes.push(
            "growler assumed that each gateway leads to the process on its node's `listen-port`".to_owned(),
        );
    }
    if let Some(model) =
        spec.linked().and_then(|linked| linked.model.as_ref()).filter(|_| spec.custom_model().is_none())
    {
        let (own, chosen) = (model.description.name, spec.workload.name);
        notes.push(format!(
            "the program's model {own} was not used: the workload {chosen} has a built-in one"
        ));
    }
    notes
}

/// What links between nodes would need, if this kind of fault affects only client links.
fn lacks_peer_links(spec: &TestSpec, kind: &str) -> Option<&'static str> {
    if spec.target.endpoints().is_some() && needs(kind).contains(&Capability::Network) {
        return Some("links between nodes need a cluster file");
    }
    spec.target.cluster()?.lacks_peer_links(kind)
}

/// Parts of the system that did not serve again in time.
fn misses(run: &Run) -> Vec<RecoveryMiss> {
    let mut misses = Vec::new();
    for recovery in run.test.timings.recoveries.iter().filter(|r| r.missed()) {
        for part in late_parts(recovery) {
            misses.push(RecoveryMiss {
                healed_ns: recovery.healed_ns,
                allowed_ns: recovery.deadline_ns - recovery.healed_ns,
                node: part.node.clone(),
                partition: part.partition.clone(),
                asked: part.asked.clone(),
                recovered_ns: part.acked_ns,
            });
        }
    }
    misses
}

/// Judges, and writes every file of the run's folder. A finding stands, whatever the disk says; a pass that
/// cannot be kept is no pass.
async fn write_down(
    run: &mut Run,
    guard: &Guard,
    mut input: VerdictInput,
    assessment: &Assessment,
    loaded: Loaded,
) -> Results {
    run.progress.phase("report", "");
    // The log is discarded before the verdict is written, and the exchanges are written after it: on a full disk the
    // verdict gets the space.
    let decided = assessment.decide(input.clone(), &growler_checker::anomaly::admits);
    let exchanges = collect_exchanges(run, guard, loaded, decided).await.unwrap_or_else(|(_, why)| {
        input.run_notes.push(Note::remark(why));
        None
    });
    let mut results = keep(run, &input, assessment);
    if let Some(exchanges) = exchanges
        && let Err(e) = run.folder.write_json(&run.folder.exchanges_json(), &exchanges)
    {
        input.run_notes.push(Note::remark(format!("the exchanges are lost: {e}")));
        results = keep(run, &input, assessment);
    }

    let step_summary = || std::env::var_os("GITHUB_STEP_SUMMARY").map(PathBuf::from);
    let folder = run.folder.clone();
    let shown = results.clone();
    let show = move || {
        let failures = loaded.recording.show(&folder, &shown, step_summary().as_deref());
        loaded.recording.verify().map(|()| failures)
    };
    let failures = guard.run("the report has no operations", show).await.unwrap_or_else(|gap| {
        loaded.discard();
        run.notes.unfinished.push(gap);
        results = keep(run, &input, assessment);
        Recording::default().show(&run.folder, &results, step_summary().as_deref())
    });
    let troubles: Vec<_> = failures.iter().map(ToString::to_string).collect();
    if !troubles.is_empty() {
        input.run.iter_mut().for_each(|end| end.environment.extend(troubles.iter().cloned()));
        results = keep(run, &input, assessment);
    }
    results
}

async fn collect_exchanges(
    run: &Run,
    guard: &Guard,
    loaded: Loaded,
    results: Results,
) -> Result<Option<ExchangesFile>, Gap> {
    let Some(connector) = &run.connector else { return Ok(None) };
    let secrets = connector.credentials.secrets();
    let log = Arc::clone(&run.exchanges.log);
    let nodes = run.test.nodes.clone();
    let step = move || {
        let events = loaded.recording.around(&results)?;
        let operations = pair(&events).map_err(|error| error.to_string())?;
        Ok(exchanges::collect(&log, &results, &operations, &nodes, &secrets))
    };
    guard.run("the exchanges are lost", step).await
}

/// Judges, and keeps the verdict and what it was judged by: `growler check` of the folder comes to the same.
fn keep(run: &mut Run, input: &VerdictInput, assessment: &Assessment) -> Results {
    let notes = input.run_notes.iter().map(Note::to_string).collect();
    run.test.end = input.run.clone().map(|end| RunEnd { notes, ..end });
    run.test.typed_notes.clone_from(&input.run_notes);
    let folder = &run.folder;
    let mut results = assessment
        .decide(input.clone(), &growler_checker::anomaly::admits)
        .of_run(folder.path().display().to_string(), run.spec.seeds.root());
    results.rerun = baseline::rerun_command(&run.test, &results);
    results.limitation = run.notes.limitation;
    model_failure(run).into_iter().for_each(|why| results.add(Verdict::Environment, why));
    run.notes.unfinished.iter().for_each(|(verdict, why)| results.add(*verdict, why.clone()));
    let kept = [
        folder.write_json(&folder.test_json(), &run.test),
        folder.write_json(&folder.results_json(), &results),
    ];
    for why in kept.into_iter().filter_map(|kept| Some(kept.err()?.to_string())) {
        results.add(Verdict::Environment, why);
    }
    results
}

#[cfg(test)]
mod tests {
    #[test]
    fn results_know_the_nemesis_words_for_a_fault_that_was_not_reached() {
        assert_eq!(growler_results::plan::NOT_REACHED, growler_nemesis::NOT_REACHED);
    }

    #[test]
    fn results_know_the_words_for_what_was_told_and_for_an_only_partition() {
        assert_eq!(growler_results::plan::TOLD, growler_nemesis::TOLD);
        assert_eq!(growler_results::verdict::WHOLE, growler_workloads::probe::WHOLE);
    }
}
