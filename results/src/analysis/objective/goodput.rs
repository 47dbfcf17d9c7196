//! The check `goodput`: whether the rate of served requests recovered after each surge, a temporary rise in load.

use growler_checker::Evaluation;
use growler_checker::anomaly::METASTABLE_FAILURE;
use growler_checker::finding::Note;

use crate::analysis::performance::SurgeOutcome;
use crate::verdict::figures::GOODPUT;
use crate::verdict::findings::{run_finding, run_report};

/// Adds the check `goodput` to `evaluation`, with a finding for each metastable failure.
pub(super) fn add_goodput(evaluation: &mut Evaluation, surge_outcomes: &[SurgeOutcome]) {
    let (mut failures, mut returns, mut unobserved) = (Vec::new(), Vec::new(), Vec::new());
    for outcome in surge_outcomes {
        match outcome {
            SurgeOutcome::Returned(after_ns) => returns.push(*after_ns),
            SurgeOutcome::Metastable(facts, why) => {
                failures.push(run_finding(METASTABLE_FAILURE, facts.clone(), why.clone()));
            }
            SurgeOutcome::Doubtful(_) => (),
            SurgeOutcome::Unobserved(why) => unobserved.push(why),
        }
    }
    let mut check = run_report(failures);
    check.stats.insert("surges".to_owned(), surge_outcomes.len().into());
    check.stats.insert("returned".to_owned(), returns.len().into());
    check.stats.extend(returns.iter().max().map(|ns| ("longest_return_ns".to_owned(), (*ns).into())));
    if undecided_goodput(surge_outcomes).is_some() {
        check.unchecked = Some("it is undecided".to_owned());
    } else if let Some(why) = unobserved.first().filter(|_| check.findings.is_empty()) {
        let note = format!("{} of {} surges were not checked: {why}", unobserved.len(), surge_outcomes.len());
        evaluation.remarks.push(Note::remark(note));
    }
    evaluation.add_report(GOODPUT, check);
}

/// Why the check is undecided, if it has no finding and a surge's outcome is doubtful or the last surge's was not observed.
/// Recovery after the last surge shows that no earlier one did lasting harm.
pub(super) fn undecided_goodput(surge_outcomes: &[SurgeOutcome]) -> Option<&String> {
    let mut doubt = None;
    for (nth, outcome) in (1..).zip(surge_outcomes) {
        match outcome {
            SurgeOutcome::Metastable(..) => return None,
            SurgeOutcome::Doubtful(why) => doubt = doubt.or(Some(why)),
            SurgeOutcome::Unobserved(why) if nth == surge_outcomes.len() => doubt = doubt.or(Some(why)),
            SurgeOutcome::Unobserved(_) | SurgeOutcome::Returned(_) => (),
        }
    }
    doubt
}
