//! The check `goodput`: what the aftermaths of a run's surges add to its verdict.

use growler_checker::anomaly::METASTABLE_FAILURE;
use growler_checker::finding::Note;

use crate::analysis::performance::Aftermath;
use crate::verdict::figures::GOODPUT;
use crate::verdict::{VerdictInput, run_finding, run_report};

/// Adds the check `goodput`. Returns why it is undecided, if it is.
pub(super) fn add(input: &mut VerdictInput, aftermaths: &[Aftermath]) -> Option<String> {
    let (mut failures, mut returns, mut doubts, mut unobserved) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for aftermath in aftermaths {
        match aftermath {
            Aftermath::Returned(after_ns) => returns.push(*after_ns),
            Aftermath::Metastable(facts, why) => {
                failures.push(run_finding(METASTABLE_FAILURE, facts.clone(), why.clone()));
            }
            Aftermath::Doubtful(why) => doubts.push(why),
            Aftermath::Unobserved(why) => unobserved.push(why),
        }
    }
    let mut check = run_report(failures);
    check.stats.insert("surges".to_owned(), aftermaths.len().into());
    check.stats.insert("returned".to_owned(), returns.len().into());
    check.stats.extend(returns.iter().max().map(|ns| ("longest_return_ns".to_owned(), (*ns).into())));
    // A return after the last surge shows that no earlier one did lasting harm.
    let last = aftermaths.last().and_then(|last| match last {
        Aftermath::Unobserved(why) => Some(why),
        _ => None,
    });
    let undecided = doubts.first().copied().or(last).filter(|_| check.findings.is_empty()).cloned();
    if undecided.is_some() {
        check.unchecked = Some("it is undecided".to_owned());
        if input.expectations.expect.iter().any(|name| name == METASTABLE_FAILURE) {
            input.expectations.relax();
        }
    } else if let Some(why) = unobserved.first().filter(|_| check.findings.is_empty()) {
        let note = format!("{} of {} surges were not judged: {why}", unobserved.len(), aftermaths.len());
        input.evaluation.remarks.push(Note::remark(note));
    }
    input.add_check(GOODPUT, check);
    undecided
}
