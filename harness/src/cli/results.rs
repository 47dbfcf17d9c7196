//! A verdict on the terminal: its findings, its other reasons, and the result of each check.

use growler_checker::finding::Finding;
use growler_checker::internal::CheckStatus;
use growler_checker::sensitivity::is_judged;
use growler_checker::verdict::CheckResult;
use growler_results::internal::{Digest, rerun_note};
use growler_results::objective::{self, Status};
use growler_results::performance::headlines;
use growler_results::verdict::{PLACES_MIN, Results, Verdict, by_kind, failure_lines, on_keys, within};

use crate::terminal::{is_verbose, print_lines, print_verdict};

/// So many findings are shown, or one of each name if there are more names.
const SHOWN: usize = 3;

/// Prints the verdict in a few lines. `checked_as` names the models.
pub(crate) fn print(results: &Results, checked_as: Option<String>) {
    print_verdict(Some(results.verdict));
    print_lines(lines(results, checked_as, is_verbose()));
}

/// The lines that follow the verdict.
pub(crate) fn lines(results: &Results, checked_as: Option<String>, verbose: bool) -> Vec<String> {
    let s = &results.stats;
    let mut lines: Vec<String> =
        Digest::of(results.baseline.as_slice()).iter().flat_map(Digest::lines).collect();
    lines.extend(if results.baseline.is_some() { new_findings(results) } else { findings(results) });
    lines.extend(results.rerun.iter().map(|command| format!("  {}", rerun_note(command))));
    lines.extend(results.other_reasons().iter().map(|reason| format!("  {reason}")));
    lines.extend(results.notes.iter().map(|note| format!("  note: {note}")));
    lines.extend(checked_as);
    for (name, check) in results.checks.iter().filter(|(name, _)| *name != objective::CHECK) {
        lines.push(format!("{name}: {}", outcome(results, check)));
        // Users of other checkers expect to see how far the search came. A run has its report for that.
        let far = check.reach.iter().filter(|reach| results.run.is_none() && reach.ordered != Some(0));
        lines.extend(far.take(SHOWN).map(|reach| {
            let key = reach.key.as_ref().map_or(String::new(), |key| format!("on {key} "));
            format!("  {key}{}", reach.words())
        }));
    }
    lines.extend(objectives(results));
    if let Some(exposure) = &results.exposure {
        lines.push(if verbose {
            format!("contention: overlapped another write of the key: {}", exposure.words())
        } else {
            format!("contention: {} acknowledged writes overlapped another", exposure.acknowledged())
        });
    }
    lines.extend(sensitivity(results, verbose));
    lines.push(format!("operations: {} ({} ok, {} fail, {} info)", s.ops, s.ok, s.fail, s.info));
    if verbose || results.verdict != Verdict::Pass {
        let failures = failure_lines(&results.failures);
        lines.extend(failures.into_iter().map(|(whose, why)| format!("  {whose}: {why}")));
    }
    lines
        .extend(results.performance.iter().flat_map(headlines).map(|(name, line)| format!("{name}: {line}")));
    if let Some(seed) = results.seed {
        lines.push(format!("seed: {seed}"));
    }
    if lines.iter().any(|line| names_a_version(line)) {
        lines.push("versions: n1/18:75 is write 75 of node n1 in its epoch 18".to_owned());
    }
    lines
}

/// The first findings, and the totals if there are more.
fn findings(results: &Results) -> Vec<String> {
    let totals = results.totals();
    let shown = results.findings.iter().take(SHOWN.max(totals.len()));
    let more = totals.iter().map(|(_, total)| total).sum::<u64>().saturating_sub(shown.len() as u64);
    let mut lines: Vec<String> = shown.flat_map(|finding| describe(results, finding)).collect();
    if more > 0 {
        let totals: Vec<_> = totals.iter().map(|(name, total)| format!("{total} {name}")).collect();
        lines.push(format!("  … and {more} more; in all {}", totals.join(", ")));
    }
    lines
}

/// The first findings that a baseline does not cover. The others are in the report.
fn new_findings(results: &Results) -> Vec<String> {
    let new = results.findings.iter().filter(|finding| !finding.passes_baseline());
    new.take(SHOWN).flat_map(|finding| describe(results, finding)).collect()
}

fn describe(results: &Results, finding: &Finding) -> Vec<String> {
    let Finding { anomaly, count, also_fits, .. } = finding;
    let key = anomaly.key.as_ref().map_or(String::new(), |key| format!(" on {key}"));
    let label = results.label(anomaly).map(|label| format!(" ({label})")).unwrap_or_default();
    let mut lines = vec![format!("  {}{key}{label}: {}", anomaly.kind, anomaly.explanation)];
    lines.extend((*count > 1).then(|| format!("    This cause explains {count} wrong responses.")));
    lines.extend(
        (!also_fits.is_empty()).then(|| format!("    The history also fits {}.", also_fits.join(" or "))),
    );
    lines
}

fn outcome(results: &Results, check: &CheckResult) -> String {
    let word = match CheckStatus::of(check) {
        CheckStatus::Passed => "valid",
        CheckStatus::Failed => "INVALID",
        CheckStatus::Undecided => "unknown",
        CheckStatus::NotExamined(why) => return format!("not checked ({why})"),
    };
    let is_known =
        !check.anomalies.is_empty() && check.anomalies.iter().all(|a| results.allowed.contains(&a.kind));
    let excuse = if results.baseline.is_some() { ", without failing the gate" } else { ", as allowed" };
    format!("{word}{}{}", on_keys(check), if is_known { excuse } else { "" })
}

/// A line for each objective. Why one is undecided is among the reasons.
fn objectives(results: &Results) -> impl Iterator<Item = String> {
    let is_allowed = results.allowed.iter().any(|name| name == objective::SLO_MISSED);
    results.objectives.iter().map(move |evaluation| {
        let answer = match evaluation.status {
            Status::Met => format!("met: {}", evaluation.explanation),
            Status::Missed if is_allowed => format!("MISSED, as allowed: {}", evaluation.explanation),
            Status::Missed => format!("MISSED: {}", evaluation.explanation),
            other => other.name().to_owned(),
        };
        format!("objective {}: {answer}", evaluation.objective)
    })
}

/// The lowest sensitivity that counts towards the verdict; if `verbose`, also a line for each kind of mutation.
fn sensitivity(results: &Results, verbose: bool) -> Vec<String> {
    let kinds = by_kind(&results.sensitivity_details);
    if kinds.is_empty() {
        return Vec::new();
    }
    let enforced = kinds.iter().filter(|(kind, tally)| {
        is_judged(kind)
            && results.allowance(kind).is_empty()
            && tally.places >= PLACES_MIN
            && tally.injected > 0
    });
    let mut lines = vec![match enforced.min_by(|(_, a), (_, b)| a.share().total_cmp(&b.share())) {
        Some((kind, tally)) => format!("sensitivity: {:.2} (lowest: {kind})", tally.share()),
        None => "sensitivity: too few mutations to measure".to_owned(),
    }];
    if verbose {
        lines.extend(kinds.iter().map(|(kind, tally)| {
            format!("  {kind} {:.2}{}{}", tally.share(), within(tally.interval()), results.allowance(kind))
        }));
    }
    lines
}

/// Whether a text names a version as the quorum store does: `n1/18:75`.
fn names_a_version(text: &str) -> bool {
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let words = text.split(|c: char| c.is_whitespace() || "()[],|;".contains(c));
    let mut versions = words.filter_map(|word| word.split_once('/'));
    versions.any(|(node, rest)| {
        let numbers = rest.trim_end_matches(['.', ':']).split_once(':');
        !node.is_empty() && numbers.is_some_and(|(epoch, number)| digits(epoch) && digits(number))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_told_from_other_words() {
        assert!(names_a_version("in the end there is 5 (n4/18:75), and nothing replaced it"));
        assert!(names_a_version("version n4/18:75."));
        assert!(!names_a_version("http://127.0.0.1:8000/a n1/n2: 3/4 and (events 4 to 5)"));
    }
}
