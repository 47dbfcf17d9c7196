//! The end of a run: the history is read back, checked and judged, and everything is written down.

use std::path::PathBuf;

use growler_checker::Evaluation;
use growler_checker::finding::{Note, NoteKind};
use growler_checker::history::{History, Operation};
use growler_checker::internal::Plan;
use growler_nemesis::stage::Capability;
use growler_results::exchanges;
use growler_results::internal::PhaseKind;
use growler_results::internal::VerdictInput;
use growler_results::objective::Assessment;
use growler_results::plan::PlanFile;
use growler_results::verdict::{
    Coverage, Cut, Ending, Exposure, FailureReason, OPEN_MIN, OpCounts, RecoveryMiss, Refused, Results,
    RunEnd, Verdict,
};
use growler_results::visible::without_secrets;
use growler_workloads::dynamodb::outcome::is_refusal;

use super::driver::Criteria;
use super::load::readers;
use super::{Run, fail_fast};
use crate::clock::nanoseconds;
use crate::judge::{Checks, Pace, baseline, sensitivity};
use crate::spec::{TestSpec, needs};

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

    let history = read_back(&mut run);
    let pace = Pace::after(run.clock.elapsed()).limited_to(run.spec.options.check_time);
    let evaluation = check(&run, history, &pace).await;
    if let Some(alarm) = &run.notes.alarm {
        let contradiction = fail_fast::contradiction(alarm, &evaluation.checks(), history.events().len());
        run.notes.internal.extend(contradiction);
    }

    let mut input = VerdictInput {
        stats: OpCounts::of(history.events()),
        failures: FailureReason::table(history.events(), is_refusal),
        expectations: run.test.expectations(),
        run: Some(end(&mut run, history, &evaluation)),
        run_notes: take_notes(&mut run),
        inconclusive: baseline::unfinished_case(&run.test, &evaluation).into_iter().collect(),
        baseline: run.test.baseline.clone(),
        evaluation,
    };
    if model_failure(&run).is_some() {
        input.expectations.relax();
    }
    check_placement(&mut run, &mut input);
    measure_sensitivity(&run, history, &mut input, &pace).await;

    if run.interrupt.requested()
        && let Some(end) = &mut input.run
    {
        end.interrupted.get_or_insert_with(|| interrupted_during("check", run.interrupt.why()));
    }

    let ended = input.run.as_ref().map(|end| (&run.test, end));
    let assessment = Assessment::new(&run.spec.options.slo, history.operations(), ended, Some(&plan(&run)));
    update_baseline(&mut run, &mut input, &assessment);

    let results = write_down(&mut run, input, &assessment, history);
    run.progress.finish();
    Finished { results, folder: run.folder.path().to_owned() }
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
    let gate = run.test.baseline.clone().filter(|gate| gate.update && model_failure(run).is_none());
    let Some((mut gate, path)) = gate.zip(run.spec.options.known.baseline.as_ref()) else { return };

    let results = assessment.decide(input.clone(), &growler_checker::anomaly::admits);
    if let Err(error) = baseline::update(path, &mut gate, &results) {
        input.run.iter_mut().for_each(|end| end.environment.push(error.to_string()));
    }
    run.test.baseline = Some(gate.clone());
    input.baseline = Some(gate);
}

/// The history as it was recorded. It stays until the process ends, which a check that is out of time may outlive.
fn read_back(run: &mut Run) -> &'static History<'static> {
    let read = growler_results::history::read_history(&run.folder.history()).map_err(|e| e.to_string());
    let history = read.and_then(|read| History::new(Vec::leak(read.events)).map_err(|e| e.to_string()));
    Box::leak(Box::new(history.unwrap_or_else(|why| {
        run.notes.internal.push(format!("the recorded history cannot be read back: {why}"));
        History::default()
    })))
}

/// The workload's checks, and those that its recorded calls allow.
fn plan_checks(run: &Run, driver: &dyn Criteria, history: &History<'_>) -> Plan {
    let (model, promise) = (run.spec.workload.model, &run.spec.promise);
    Plan::of_checks(model, promise, driver.checks(promise), history, run.spec.options.bounds.strict_indexes)
}

/// Why the model command gave no result. It is not stored with the run's end: a corrected model can check the run again.
fn model_failure(run: &Run) -> Option<String> {
    run.custom.as_ref()?.model.failure()
}

fn push_once(sentences: &mut Vec<String>, sentence: String) {
    if !sentences.contains(&sentence) {
        sentences.push(sentence);
    }
}

/// Runs the checks. When the time for the end of the run is over, or the user insists, those that have not answered are
/// *unknown*.
async fn check(run: &Run, history: &'static History<'static>, pace: &Pace) -> Evaluation {
    let Some(driver) = &run.driver else {
        let mut unchecked = Evaluation::default();
        run.spec.workload.model.clone_into(&mut unchecked.model);
        unchecked.promise.clone_from(&run.spec.promise);
        return unchecked;
    };
    let checks = Checks {
        plan: plan_checks(run, &**driver, history),
        memory: None,
        history,
        file: run.folder.history(),
    };
    let over = async {
        tokio::select! {
            () = run.interrupt.wait_insisted() => "interrupted twice: not checked".to_owned(),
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
    checks.run(over, |_, _| ()).await
}

/// All that happened in the run, and that bears on its verdict.
fn end(run: &mut Run, history: &History<'_>, evaluation: &Evaluation) -> RunEnd {
    let mut not_recovered = misses(run);
    let mut crashed = run.notes.crashes.clone();
    if let Some(shortage) = run.notes.shortage.clone() {
        // Failures on an exhausted machine show nothing about the system.
        note_excused(run, shortage, not_recovered.len());
        not_recovered.clear();
        crashed.clear();
    }

    run.notes.warnings.extend(untested(&run.spec));
    if let Some(faults) = run.notes.plan.as_ref().filter(|_| readers::clients(&run.spec) > 0) {
        let unread = readers::unread_nodes(faults, &plan(run), history.operations());
        run.notes.warnings.extend(unread);
    }
    if run.spec.client.is_some() {
        // Only then may an endpoint's URL hold a password, and messages about the target quote it.
        run.notes.environment.iter_mut().for_each(|why| *why = without_secrets(why));
    }

    RunEnd {
        coverage: coverage(run, history, evaluation),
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
    if run.spec.target.cluster().is_some_and(crate::spec::ClusterFile::has_agents) {
        let text = "agents watch only for `alarms`, and for the death of a node that growler has started";
        notes.push(Note::new(NoteKind::NodesNotWatched, text));
    } else if !run.spec.target.runs_nodes() {
        notes.push(Note::new(NoteKind::NodesNotWatched, RunEnd::UNWATCHED));
    }
    notes
}

fn interrupted_during(phase: &str, why: Option<&str>) -> String {
    format!("interrupted during {phase}{}", why.map(|why| format!(": {why}")).unwrap_or_default())
}

/// Asks how much a run that passes so far would have shown. An interruption ends that; what was measured by then is
/// dropped.
async fn measure_sensitivity(
    run: &Run,
    history: &'static History<'static>,
    input: &mut VerdictInput,
    pace: &Pace,
) {
    let over = run.interrupt.requested() || run.notes.interrupted.is_some();
    let Some(driver) = run.driver.as_ref().filter(|_| !over && sensitivity::matters(input)) else {
        return;
    };
    run.progress.phase("sensitivity", "");
    let checks = plan_checks(run, &**driver, history).checks;
    let found = input.evaluation.checks().into_iter().map(|(name, check)| (name, check.anomalies)).collect();
    let (seed, until) = (run.spec.seeds.stream("sensitivity"), pace.measured_by());
    let work =
        tokio::task::spawn_blocking(move || sensitivity::measure(&checks, history, &found, seed, until));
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
        Err(e) => end.internal.push(format!("measuring sensitivity failed: {e}")),
    }
}

/// What the run covered, against what it had to. What came before the load counts for nothing.
fn coverage(run: &Run, history: &History<'_>, evaluation: &Evaluation) -> Coverage {
    // A single case only has to finish.
    if run.spec.options.case.is_some() {
        return Coverage::default();
    }

    let events = history.events();
    let operations = history.operations();
    let set_up = PhaseKind::SetUp.find(&run.test.timings);
    let before = set_up.map_or(events.len(), |phase| events.partition_point(|e| e.time < phase.end_ns));
    let of_load = &operations[operations.partition_point(|operation| operation.call < before)..];
    let events = &events[before..];

    let functions = run.driver.as_ref().map_or_else(Vec::new, |driver| driver.functions());
    let functions: Vec<String> = functions.iter().map(|f| (*f).to_owned()).collect();
    let options = &run.spec.options;
    let mut covered = Coverage::of(events, &plan(run), &functions, &run.spec.faults.kinds, options.min_ok);
    let anomalies = evaluation.findings().map(|finding| &finding.anomaly);
    // Contention is recognised by the built-in models' functions.
    let is_builtin = run.spec.custom_model().is_none();
    // The operations of `api` have no key, and never share a table.
    let shared = if run.spec.workload.name == crate::spec::API { &[] } else { of_load };
    covered.exposure =
        is_builtin.then(|| Exposure::of(shared, anomalies.flat_map(|anomaly| &anomaly.dropped)));

    let min_exposure = can_race(run, &covered).then_some(options.min_exposure);
    Coverage {
        min_exposure,
        refused: Refused::by_function(events, is_refusal),
        cut: cut(run),
        ending: ending(run, of_load),
        min_sensitivity: options.min_sensitivity,
        ..covered
    }
}

/// The plan as it was written down: what is judged is what was kept.
fn plan(run: &Run) -> PlanFile {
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

/// What is known of the end of the keys. A system of ours had the time to answer unless something ended the run.
fn ending(run: &Run, operations: &[Operation<'_>]) -> Option<Ending> {
    let from_ns = PhaseKind::FinalReads.find(&run.test.timings)?.start_ns;
    let unhindered = run.test.timings.stopped_early.is_none() && run.notes.shortage.is_none();
    let ours = run.spec.target.store().is_some() && run.spec.client.is_none() && unhindered;
    Some(match run.spec.custom_model() {
        Some(model) => Ending::with_reads(operations, from_ns, ours, model.reads),
        None => Ending::of(operations, from_ns, ours),
    })
}

/// What the user may believe that the run tested, although it did not.
fn untested(spec: &TestSpec) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some(remedy) = spec.faults.kinds.iter().find_map(|kind| lacks_peer_links(spec, kind)) {
        notes.push(format!("network faults affected only client links: {remedy}"));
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
        for part in &recovery.per {
            if part.acked_ns.is_none_or(|at| at > recovery.deadline_ns) {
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
    }
    misses
}

/// Judges, and writes every file of the run's folder. A finding stands, whatever the disk says; a pass that
/// cannot be kept is no pass.
fn write_down(
    run: &mut Run,
    mut input: VerdictInput,
    assessment: &Assessment,
    history: &History<'_>,
) -> Results {
    run.progress.phase("report", "");
    // The log is discarded before the verdict is written, and the exchanges are written after it: on a full disk the
    // verdict gets the space.
    let exchanges = run.connector.as_ref().and_then(|connector| {
        exchanges::collect(
            &run.exchanges.log,
            &assessment.decide(input.clone(), &growler_checker::anomaly::admits),
            history.operations(),
            &run.test.nodes,
            &connector.credentials.secrets(),
        )
    });
    let mut results = keep(run, &input, assessment);
    if let Some(exchanges) = exchanges
        && let Err(e) = run.folder.write_json(&run.folder.exchanges_json(), &exchanges)
    {
        input.run_notes.push(Note::remark(format!("the exchanges are lost: {e}")));
        results = keep(run, &input, assessment);
    }
    let folder = &run.folder;
    let step_summary = std::env::var_os("GITHUB_STEP_SUMMARY").map(PathBuf::from);
    let failures = growler_results::show(folder, history, step_summary.as_deref());
    let troubles: Vec<_> = failures.iter().map(ToString::to_string).collect();
    if !troubles.is_empty() {
        input.run.iter_mut().for_each(|end| end.environment.extend(troubles.iter().cloned()));
        results = keep(run, &input, assessment);
    }
    results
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
    results.rerun = baseline::rerun_command(&run.test, &results, &input.evaluation);
    results.limitation = run.notes.limitation;
    model_failure(run).into_iter().for_each(|why| results.add(Verdict::Environment, why));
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
