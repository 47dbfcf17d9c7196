//! The check `goodput`: whether the rate of served requests recovered after each surge, a temporary rise in load.

use growler_checker::anomaly::METASTABLE_FAILURE;
use growler_checker::finding::Note;

use crate::analysis::performance::SurgeOutcome;
use crate::verdict::figures::GOODPUT;
use crate::verdict::{VerdictInput, run_finding, run_report};

/// Adds the check `goodput` to `input`, with a finding for each metastable failure. Returns why the check is undecided, if it has
/// no finding and a surge's outcome is doubtful or the last surge's was not observed.
pub(super) fn add_goodput(input: &mut VerdictInput, surge_outcomes: &[SurgeOutcome]) -> Option<String> {
    let (mut failures, mut returns, mut doubts, mut unobserved) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for outcome in surge_outcomes {
        match outcome {
            SurgeOutcome::Returned(after_ns) => returns.push(*after_ns),
            SurgeOutcome::Metastable(facts, why) => {
                failures.push(run_finding(METASTABLE_FAILURE, facts.clone(), why.clone()));
            }
            SurgeOutcome::Doubtful(why) => doubts.push(why),
            SurgeOutcome::Unobserved(why) => unobserved.push(why),
        }
    }
    let mut check = run_report(failures);
    check.stats.insert("surges".to_owned(), surge_outcomes.len().into());
    check.stats.insert("returned".to_owned(), returns.len().into());
    check.stats.extend(returns.iter().max().map(|ns| ("longest_return_ns".to_owned(), (*ns).into())));
    // An unobserved surge leaves the check undecided only if it is the last. Recovery after the last one shows that no earlier
    // one did lasting harm.
    let last = surge_outcomes.last().and_then(|last| match last {
        SurgeOutcome::Unobserved(why) => Some(why),
        _ => None,
    });
    let undecided = doubts.first().copied().or(last).filter(|_| check.findings.is_empty()).cloned();
    if undecided.is_some() {
        check.unchecked = Some("it is undecided".to_owned());
    } else if let Some(why) = unobserved.first().filter(|_| check.findings.is_empty()) {
        let note = format!("{} of {} surges were not checked: {why}", unobserved.len(), surge_outcomes.len());
        input.evaluation.remarks.push(Note::remark(note));
    }
    input.add_check(GOODPUT, check);
    undecided
}
