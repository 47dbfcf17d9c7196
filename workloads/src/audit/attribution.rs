//! Weighs the findings of all runs together: which ones prove a defect, and which may only follow from another.
//!
//! If PutItem loses writes, a stream without their records proves nothing about streams.

use std::collections::BTreeSet;

use growler_checker::anomaly::Facet;
use growler_checker::anomaly::descriptor::CauseRule;

use super::cause::{CONDITIONAL, Cause};
use super::classification::Evidence;
use super::guarantee::Guarantee;

/// What a finding means for an audit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attribution {
    /// The cause that it is grouped under.
    pub cause: Cause,
    /// The guarantees that it contradicts, by workload.
    pub breaks: Vec<&'static str>,
    /// Whether it may be a mere side effect of the cause, which other findings prove. It then breaks nothing.
    pub side_effect: bool,
}

/// Other tests depend on what these causes break, so they are decided first, in this order.
const BASIC: [Cause; 7] = [
    Cause::LostWrites,
    Cause::Reads,
    Cause::StaleImages,
    Cause::ReturnValues,
    Cause::Pagination,
    Cause::BatchWrites,
    Cause::BatchReads,
];

/// Pairs in which the second is a defect even if the first causes it: transactions that are not atomic are not
/// serializable either, and a condition must not see half an update.
const NOT_SIDE_EFFECTS: [(Cause, Cause); 2] =
    [(Cause::Atomicity, Cause::Isolation), (Cause::TornItems, Cause::Conditions)];

/// Attributes all findings of an audit. The result is in the same order.
#[must_use]
pub fn attribute(findings: &[Evidence]) -> Vec<Attribution> {
    let causes: Vec<_> = findings.iter().map(Evidence::cause).collect();
    let is_certain = |at: usize| {
        matches!(findings[at].rule(), CauseRule::Certain(_) | CauseRule::Response)
            || findings[at].request.as_ref().is_some_and(|request| request.is_reproduced)
    };
    // What one client can provoke is no race, and proves nothing else.
    let requests: Vec<_> = findings.iter().filter_map(|finding| finding.request.as_ref()).collect();
    let (explained, mut order): (Vec<_>, Vec<_>) = (0..findings.len()).partition(|&at| {
        let Evidence { run, calls, .. } = &findings[at];
        requests.iter().any(|request| request.explains(run.workload, calls, causes[at]))
    });
    // A cause that its own workload missed is doubtful, so every other explanation is tried first.
    let confirms = |&at: &usize| is_certain(at) || findings[at].run.causes.contains(&causes[at]);
    let mut confirmed: BTreeSet<_> = order.iter().copied().filter(confirms).map(|at| causes[at]).collect();
    // `register` overwrites so quickly that it may see lost writes only as stale images. Two other workloads confirm them too.
    let is_loss = |&at: &usize| causes[at] == Cause::LostWrites && !findings[at].calls.contains(&CONDITIONAL);
    let lossy: BTreeSet<_> =
        order.iter().copied().filter(is_loss).map(|at| findings[at].run.workload).collect();
    confirmed.extend((lossy.len() > 1).then_some(Cause::LostWrites));
    order.sort_by_cached_key(|&at| {
        let rank = BASIC.iter().chain(Cause::ALL).position(|cause| *cause == causes[at]);
        // A wrong result that did not recur may follow from any other defect.
        (!is_certain(at), causes[at] == Cause::Requests, !confirmed.contains(&causes[at]), rank)
    });

    let mut proven = Proven::default();
    let mut roots = vec![None; findings.len()];
    explained.into_iter().for_each(|at| roots[at] = Some(Cause::Requests));
    for same_cause in order.chunk_by(|&a, &b| causes[a] == causes[b]) {
        let root = |proven: &Proven, at: usize| {
            proven.explanation(&findings[at], causes[at]).filter(|_| !is_certain(at))
        };
        // One side effect shows that the other defect reached this run, which may explain the rest.
        for &at in same_cause {
            proven.runs.extend(root(&proven, at).map(|root| (root, findings[at].run.workload)));
        }
        for &at in same_cause {
            roots[at] = root(&proven, at);
            if roots[at].is_none() {
                proven.add(&findings[at], causes[at]);
            }
        }
    }
    (0..findings.len()).map(|at| attribution(&findings[at], causes[at], roots[at])).collect()
}

/// `root` is the other cause that can explain the finding, if any.
fn attribution(finding: &Evidence, cause: Cause, root: Option<Cause>) -> Attribution {
    let breaks = |cause| {
        let own = finding.run.causes.contains(&cause).then_some(finding.run.workload);
        Guarantee::broken_by(cause).into_iter().chain(own).collect::<BTreeSet<_>>()
    };
    // With two possible causes, it contradicts only what both of them break.
    let grouped = root.unwrap_or(cause);
    let breaks: Vec<_> = breaks(cause).intersection(&breaks(grouped)).copied().collect();
    Attribution { cause: grouped, side_effect: root.is_some() && breaks.is_empty(), breaks }
}

/// The defects proven so far, and where they showed.
#[derive(Default)]
struct Proven {
    calls: BTreeSet<(Cause, &'static str)>,
    runs: BTreeSet<(Cause, &'static str)>,
}

impl Proven {
    fn add(&mut self, finding: &Evidence, cause: Cause) {
        self.runs.insert((cause, finding.run.workload));
        let calls = finding.calls.iter().filter(|call| cause.shared_calls().contains(call));
        self.calls.extend(calls.map(|call| (cause, *call)));
    }

    /// Another defect that affects a call of the finding's proof, or that damaged the data of its run.
    fn explanation(&self, finding: &Evidence, cause: Cause) -> Option<Cause> {
        // Specific names and disputed conditions do not rest on what writes return.
        let uses_images =
            matches!(finding.rule(), CauseRule::General(_)) && finding.facet != Some(Facet::Conditions);
        let by_call = self.calls.iter().filter(|(root, call)| {
            finding.calls.contains(call)
                && (!matches!(root, Cause::StaleImages | Cause::ReturnValues) || uses_images)
        });
        let by_run =
            self.runs.iter().filter(|(root, run)| *run == finding.run.workload && root.damages_data());
        let is_other = |root: &Cause| *root != cause && !NOT_SIDE_EFFECTS.contains(&(*root, cause));
        by_call.chain(by_run).map(|(root, _)| *root).find(is_other)
    }
}

#[cfg(test)]
mod tests;
