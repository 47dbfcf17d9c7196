//! Groups the failures that the baseline lacks by cause, so that one regression in hundreds of `api` test cases reads as one.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use growler_checker::Evaluation;
use growler_checker::anomaly::dynamodb::SERVER_CRASH;

use super::changes::Change;
use super::record::{case_outcomes, failure_of};
use crate::text::words::grouped;

/// The most new failures that are left ungrouped, because they can be read one by one.
const UNGROUPED_MAX: usize = 6;

/// Reorders `new` so that failures with one cause are adjacent: crashes first, then the largest groups. Sets `same_cause_as` on
/// all but the first of each group. Does nothing if there are at most `UNGROUPED_MAX` failures.
///
/// Cases have one cause if they have the same anomaly, and the checker has put them into one finding. Warnings have no finding, so
/// their wrong result must be the same too.
pub(super) fn group(new: &mut Vec<Change>, evaluation: &Evaluation) {
    if new.len() <= UNGROUPED_MAX {
        return;
    }

    let mut findings = BTreeMap::new();
    for case in case_outcomes(evaluation) {
        findings.extend(failure_of(case).map(|failure| (&case.id, failure.group.as_slice())));
    }
    let cause = |change: &Change| {
        let finding = change.case.as_ref().and_then(|id| findings.get(id)).copied().unwrap_or_default();
        let result = change
            .now
            .as_ref()
            .filter(|_| finding.is_empty())
            .map(|now| now.signature.primary.result.clone());
        (change.name.clone(), finding, result)
    };

    let mut groups = grouped(new.drain(..).map(|change| (cause(&change), change)));
    groups.sort_by_key(|((name, ..), members)| (name != SERVER_CRASH, Reverse(members.len())));
    for (_, mut members) in groups {
        let first = members[0].case.clone();
        for member in &mut members[1..] {
            member.same_cause_as.clone_from(&first);
        }
        new.extend(members);
    }
}
