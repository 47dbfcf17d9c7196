//! The lines of a run's checks and objectives, and the figures that show how much it tested.
//!
//! Each `Fact` is a labelled line of the run's summary, with optional lines below it. An *objective* is a limit on a
//! performance figure. *Sensitivity* is the fraction of *mutations*, errors injected into the history, that the checks detect.

use growler_checker::sensitivity::is_judged;
use growler_checker::verdict::Report;
use growler_checker::verdict::stats::Stats;
use growler_checker::verdict::status::CheckStatus;

use super::data::Fact;
use crate::analysis::meaning::is_of_the_promise;
use crate::analysis::performance::headlines;
use crate::analysis::time_to_converge::time_to_converge_ns;
use crate::text::words::duration;
use crate::verdict::figures::{CHECK, Evaluation, Status};
use crate::verdict::{OpCounts, PLACES_MIN, Results, by_kind, failure_lines, on_keys, within};

/// The most keys for which the summary of a bare history, one without a run, says how far the search got.
const REACHES_MAX: usize = 3;

/// A line for each check that bears on the verdict, and for each objective.
pub(super) fn outcomes(results: &Results) -> Vec<Fact> {
    let mut facts = Vec::new();
    for (name, check) in checks(results).filter(|(name, check)| !is_inapplicable(name, check)) {
        facts.push(Fact { parts: reaches(results, check), ..Fact::new(name, outcome(results, check)) });
    }
    facts.extend(results.objectives.iter().map(|evaluation| objective(results, evaluation)));
    facts
}

/// A line for each check that did not apply, with the reason.
pub(super) fn inapplicable(results: &Results) -> Vec<Fact> {
    let others = checks(results).filter(|(name, check)| is_inapplicable(name, check));
    others.map(|(name, check)| Fact::new(name, outcome(results, check))).collect()
}

/// All checks except that of the objectives, which get their own lines.
fn checks(results: &Results) -> impl Iterator<Item = (&String, &Report)> {
    results.checks.iter().filter(|(name, _)| *name != CHECK)
}

/// Whether a check had nothing to examine and that is harmless, as for `recovery` in a run without faults. It is never
/// harmless for a check of the consistency model.
fn is_inapplicable(name: &str, check: &Report) -> bool {
    matches!(CheckStatus::of(check), CheckStatus::NotExamined(_)) && !is_of_the_promise(name)
}

fn outcome(results: &Results, check: &Report) -> String {
    let word = match CheckStatus::of(check) {
        CheckStatus::Passed => "valid",
        CheckStatus::Failed => "INVALID",
        CheckStatus::Undecided => "unknown",
        CheckStatus::NotExamined(why) => return format!("not checked ({why})"),
    };
    let is_known = !check.findings.is_empty()
        && check.findings.iter().all(|one| results.allowed.contains(&one.anomaly.kind));
    let excuse = match &results.baseline {
        // A case or a feature of `api` can fail the comparison with the baseline even if all findings are allowed.
        Some(changes) if changes.is_worse() || changes.incomparable_cases().next().is_some() => "",
        Some(changes) if !changes.undecided_rises.is_empty() => "",
        Some(_) => ", without failing the gate",
        None => ", as allowed",
    };
    format!("{word}{}{}{}", on_keys(check), if is_known { excuse } else { "" }, time_to_converge(check))
}

/// A clause for the line of the check `convergence`: `, converged within 1.20 s of the last write or heal`. Empty unless the
/// check passed and measured that time.
fn time_to_converge(check: &Report) -> String {
    let time_ns = time_to_converge_ns(|stat| check.stats.value(stat));
    let time_ns = time_ns.filter(|_| CheckStatus::of(check) == CheckStatus::Passed);
    time_ns
        .map(|ns| format!(", converged within {} of the last write or heal", duration(ns)))
        .unwrap_or_default()
}

/// A line for each of up to `REACHES_MAX` keys that says how far the search for a valid order got, which users of other
/// checkers expect to see. Empty if the results belong to a run, which has its report for that, and not to a history
/// alone.
fn reaches(results: &Results, check: &Report) -> Vec<String> {
    let reaches = check.reach.iter().filter(|reach| results.run.is_none() && reach.ordered != Some(0));
    let mut lines = Vec::new();
    for reach in reaches.take(REACHES_MAX) {
        let key = reach.key.as_ref().map_or(String::new(), |key| format!("on {key} "));
        lines.push(format!("{key}{}", reach.words()));
    }
    lines
}

/// The line of one objective. An undecided one gets no explanation here, because that is among the verdict's reasons.
fn objective(results: &Results, evaluation: &Evaluation) -> Fact {
    let is_allowed = results.allowed.iter().any(|name| name == growler_checker::anomaly::SLO_MISSED);
    let text = match evaluation.status {
        Status::Met => format!("met: {}", evaluation.explanation),
        Status::Missed if is_allowed => format!("MISSED, as allowed: {}", evaluation.explanation),
        Status::Missed => format!("MISSED: {}", evaluation.explanation),
        other @ Status::Undecided => other.name().to_owned(),
    };
    Fact::new(format!("objective {}", evaluation.objective), text)
}

/// The line `operations`, for all workloads.
pub(super) fn operations(results: &Results) -> Fact {
    let add = |sum: OpCounts, Results { stats, .. }: &Results| OpCounts {
        ops: sum.ops + stats.ops,
        ok: sum.ok + stats.ok,
        fail: sum.fail + stats.fail,
        info: sum.info + stats.info,
    };
    Fact::new("operations", counts(results.of_each_workload().fold(OpCounts::default(), add)))
}

pub(super) fn counts(OpCounts { ops, ok, fail, info }: OpCounts) -> String {
    format!("{ops} ({ok} ok, {fail} fail, {info} info)")
}

/// The line `not ok`: the number of failed and indeterminate operations, and below it their errors by function. `None` if
/// no errors were recorded.
pub(super) fn failures(results: &Results) -> Option<Fact> {
    let lines = failure_lines(&results.failures).into_iter();
    let parts: Vec<_> = lines.map(|(whose, why)| format!("{whose}: {why}")).collect();
    let total = results.stats.fail + results.stats.info;
    let text =
        results.workload.as_ref().map_or_else(|| total.to_string(), |lead| format!("{total} in {lead}"));
    (!parts.is_empty()).then(|| Fact { parts, ..Fact::new("not ok", text) })
}

pub(super) fn contention(results: &Results) -> Option<Fact> {
    let words = results.exposure.as_ref()?.words();
    Some(Fact::new("contention", format!("overlapped another write of the key: {words}")))
}

/// The line `sensitivity`: the lowest of any kind of mutation that counts towards the verdict, and below it a line for
/// each kind. `None` if sensitivity was not measured.
pub(super) fn sensitivity(results: &Results) -> Option<Fact> {
    let kinds = by_kind(&results.sensitivity_details);
    if kinds.is_empty() {
        return None;
    }

    let enforced = kinds.iter().filter(|(kind, tally)| {
        is_judged(kind)
            && results.allowance(kind).is_empty()
            && tally.places >= PLACES_MIN
            && tally.injected > 0
    });
    let text = match enforced.min_by(|(_, a), (_, b)| a.share().total_cmp(&b.share())) {
        Some((kind, tally)) => format!("{:.2} (lowest: {kind})", tally.share()),
        None => "too few mutations to measure".to_owned(),
    };
    let parts = kinds.iter().map(|(kind, tally)| {
        format!("{kind} {:.2}{}{}", tally.share(), within(tally.interval()), results.allowance(kind))
    });
    Some(Fact { parts: parts.collect(), ..Fact::new("sensitivity", text) })
}

/// The main performance figures, followed by the caveats that distort them, such as requests that waited for a free
/// client.
pub(super) fn performance(results: &Results) -> Vec<Fact> {
    let Some(performance) = &results.performance else { return Vec::new() };
    let mut facts: Vec<_> =
        headlines(performance).into_iter().map(|(name, text)| Fact::new(name, text)).collect();

    let caveats = performance.starved.iter().chain(&performance.notes);
    if let Some(last) = facts.last_mut() {
        let notes = results.note_texts();
        last.parts = caveats.filter(|caveat| !notes.contains(caveat)).cloned().collect();
    }
    facts
}
