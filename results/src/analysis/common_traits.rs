//! Finds what a run's wrong responses have in common, such as a node or a recent fault, if that is rare among its other
//! responses.
//!
//! The result is a clue, not proof of a cause.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use growler_checker::finding::{Facts, Finding};
use growler_checker::history::{Operation, Outcome};
use growler_checker::verdict::collector::KEPT as FINDINGS_KEPT;
use growler_checker::verdict::{Dropped, Facet, Report};
use growler_plan::{FaultEntry, TOLD};

use super::finding_context::SOON_NS;
use crate::files::contents::Contents;
use crate::text::words::{count, displayed};

/// The significance level: the highest probability with which ordinary responses may have a trait as often as the wrong ones do.
const CHANCE_MAX: f64 = 0.01;
/// The fraction of the wrong responses that must have a trait for it to be significant.
const SHARE_MIN: f64 = 0.75;
const FINDINGS_MIN: usize = 3;

const NAME_CHARS_MAX: usize = 40;

/// The approximate number of responses that are sampled to estimate how common a trait is.
const SAMPLE_SIZE: usize = 10_000;

/// A circumstance of a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Trait<'a> {
    Node(&'a str),
    /// Its node had just recovered from a fault of this kind, and was not the target of another.
    JustAfter(&'a str),
    /// Its node was the target of an active fault of this kind.
    Targeted(&'a str),
    /// A fault of this kind was active on any node.
    During(&'a str),
}

type Traits<'a> = BTreeSet<Trait<'a>>;

/// Says what the wrong responses have in common, such as
/// `10 of 11 wrong responses were served by n1, just after it resumed, but only 2 % of all responses`.
/// `None` if they are too few or share nothing significant, if some are unknown, or if the history is abridged.
pub(crate) fn sentence(contents: &Contents<'_>) -> Option<String> {
    // An excerpt is a biased sample, because it has mostly the operations near the findings.
    if contents.abridged.is_some() {
        return None;
    }

    let faults: Vec<_> = contents.faults().filter(|fault| fault.fault != TOLD).collect();
    let results = contents.results.as_ref()?;
    let failing = results.findings.iter().filter(|finding| !results.standing(finding).is_accepted());
    // A finding cites one of its key's final reads, which need not be the only wrong one, or in the minority.
    let (of_load, of_final_reads): (Vec<_>, Vec<_>) =
        failing.partition(|finding| finding.waited_ns.is_none());
    let (indexes, subject) = wrong_responses(contents, &of_load)?;
    let wrong = indexes.into_iter().map(|index| Some(traits_of(contents.operation(index)?, &faults)));
    let wrong = wrong.collect::<Option<Vec<_>>>()?;
    if wrong.len() < FINDINGS_MIN {
        return None;
    }

    let sample = contents.operations.iter().filter(|op| op.outcome() == Outcome::Ok);
    let sample = sample.filter(|op| is_sampled(op.index, contents.operations.len()));
    let usual: Vec<_> = sample.map(|op| traits_of(op, &faults)).collect();
    let sentence = describe(&wrong, subject, &usual, contents.operations.len() > SAMPLE_SIZE)?;
    Some(sentence + if of_final_reads.is_empty() { "" } else { " (without the final reads)" })
}

/// Whether the operation with this index is in a sample of about `SAMPLE_SIZE` out of `total` operations. A hash decides, because
/// taking every nth operation could correlate with the order in which clients take turns.
fn is_sampled(index: u64, total: usize) -> bool {
    let mut hasher = DefaultHasher::new();
    index.hash(&mut hasher);
    hasher.finish().is_multiple_of(total.div_ceil(SAMPLE_SIZE) as u64)
}

/// The history indexes of the wrong responses of these findings, and the words for them. `None` if some are only counted.
///
/// Of a finding that is not listed, one response is known. That may stand for it only if no listed finding has several.
fn wrong_responses(contents: &Contents<'_>, findings: &[&Finding]) -> Option<(BTreeSet<u64>, &'static str)> {
    let (mut indexes, mut unlisted) = (BTreeSet::new(), Vec::new());
    for finding in findings {
        let details = contents.details(finding, false);
        unlisted.extend(details.unlisted);
        if finding.count <= 1 {
            indexes.extend(details.wrong);
            continue;
        }
        // A register's lost write also excludes the responses that saw it, which were right.
        let is_write = |one: &Dropped| one.facet == Facet::Acknowledgements;
        if matches!(finding.facts, Facts::Register(_)) && finding.anomaly.dropped.iter().any(is_write) {
            return None;
        }
        let excluded = finding.anomaly.dropped.iter().filter(|one| !is_write(one));
        let all: Vec<u64> = excluded.map(|one| one.op).collect::<Option<_>>()?;
        indexes.extend(Some(all).filter(|all| all.len() as u64 == finding.count)?);
    }

    let results = contents.results.as_ref()?;
    if results.checks.values().any(Report::is_cut_short) {
        return None;
    }
    let totals = results.totals();
    let has_name = |name: &str| findings.iter().any(|finding| finding.name() == name);
    if totals.iter().any(|(name, total)| has_name(name) && *total > FINDINGS_KEPT) {
        return None;
    }
    if unlisted.is_empty() {
        return Some((indexes, "wrong responses were served"));
    }
    indexes.extend(unlisted);
    findings
        .iter()
        .all(|finding| finding.count <= 1)
        .then_some((indexes, "findings cite a response that was served"))
}

fn traits_of<'a>(op: &Operation<'a>, faults: &[&'a FaultEntry]) -> Traits<'a> {
    let mut traits = Traits::from_iter(op.node().map(Trait::Node));
    let response_ns = op.last_event_ns();
    for fault in faults {
        let Some((from, to)) = fault.window(u64::MAX) else { continue };
        let is_target = fault.targets.iter().any(|target| Some(target.as_str()) == op.node());

        if (from..to).contains(&response_ns) {
            traits.insert(Trait::During(&fault.fault));
            traits.extend(is_target.then_some(Trait::Targeted(&fault.fault)));
        } else if is_target && (to..to.saturating_add(SOON_NS)).contains(&response_ns) {
            traits.insert(Trait::JustAfter(&fault.fault));
        }
    }
    let is_targeted_again =
        |one: &Trait<'_>| matches!(*one, Trait::JustAfter(kind) if traits.contains(&Trait::Targeted(kind)));
    traits.iter().copied().filter(|one| !is_targeted_again(one)).collect()
}

fn describe<'a>(
    wrong: &[Traits<'a>],
    subject: &str,
    usual: &[Traits<'a>],
    is_sample: bool,
) -> Option<String> {
    let node = most_striking(wrong, usual, true);
    // A node that is always wrong is also wrong after its faults, so the timing is compared with its own responses.
    let of_node = |responses: &[Traits<'a>]| -> Vec<Traits<'a>> {
        responses.iter().filter(|traits| node.is_none_or(|node| traits.contains(&node))).cloned().collect()
    };
    let timing = most_striking(&of_node(wrong), &of_node(usual), false);

    let shared: Vec<_> = node.into_iter().chain(timing).collect();
    let words = words(node, timing)?;

    let having = having(&shared, wrong);
    let all = count(wrong.len() as u64);
    let findings = if having == wrong.len() {
        format!("all {all}")
    } else {
        format!("{} of {all}", count(having as u64))
    };
    let percent = 100.0 * share(&shared, usual);
    let about = if is_sample { "about " } else { "" };
    let percent = if percent < 1.0 { "under 1".to_owned() } else { format!("{about}{percent:.0}") };
    Some(format!("{findings} {subject} {words}, but only {percent} % of all responses"))
}

/// The trait that is most overrepresented in the `wrong` responses, compared with the `usual` ones. The candidates are the nodes
/// if `is_node` is set, and otherwise the traits about faults. `None` if none is significant.
fn most_striking<'a>(wrong: &[Traits<'a>], usual: &[Traits<'a>], is_node: bool) -> Option<Trait<'a>> {
    let mut candidates: Traits<'a> = wrong.iter().flatten().copied().collect();
    candidates.retain(|one| matches!(one, Trait::Node(_)) == is_node);

    let striking = candidates.into_iter().filter_map(|one| Some((one, chance(&[one], wrong, usual)?)));
    striking.min_by(|(_, one), (_, other)| one.total_cmp(other)).map(|(one, _)| one)
}

fn having(shared: &[Trait<'_>], responses: &[Traits<'_>]) -> usize {
    responses.iter().filter(|traits| shared.iter().all(|one| traits.contains(one))).count()
}

fn share(shared: &[Trait<'_>], responses: &[Traits<'_>]) -> f64 {
    having(shared, responses) as f64 / responses.len().max(1) as f64
}

/// Chernoff's bound on the probability that responses like the `usual` ones would have all the traits `shared` as often as the
/// `wrong` ones do. `None` if it exceeds `CHANCE_MAX`, if less than `SHARE_MIN` of the wrong responses have the traits, or if
/// these are less than 1.5 times as common as usual.
fn chance(shared: &[Trait<'_>], wrong: &[Traits<'_>], usual: &[Traits<'_>]) -> Option<f64> {
    let seen = share(shared, wrong);
    let expected = (having(shared, usual) + 1) as f64 / (usual.len() + 1) as f64;
    if seen < SHARE_MIN || seen < 1.5 * expected {
        return None;
    }

    let rest = if seen < 1.0 { (1.0 - seen) * ((1.0 - seen) / (1.0 - expected)).ln() } else { 0.0 };
    let divergence = seen * (seen / expected).ln() + rest;
    Some((-divergence * wrong.len() as f64).exp()).filter(|chance| *chance <= CHANCE_MAX)
}

fn words(node: Option<Trait<'_>>, timing: Option<Trait<'_>>) -> Option<String> {
    let when = match timing {
        Some(Trait::JustAfter("pause")) => "just after it resumed".to_owned(),
        Some(Trait::JustAfter("kill" | "power-loss")) => "just after it restarted".to_owned(),
        Some(Trait::JustAfter(kind)) => format!("just after its {} ended", displayed(kind, NAME_CHARS_MAX)),
        Some(Trait::Targeted(kind)) => format!("during its {}", displayed(kind, NAME_CHARS_MAX)),
        Some(Trait::During(kind)) => format!("during a {}", displayed(kind, NAME_CHARS_MAX)),
        Some(Trait::Node(_)) | None => String::new(),
    };
    match (node, when.is_empty()) {
        (Some(Trait::Node(name)), true) => Some(format!("by {}", displayed(name, NAME_CHARS_MAX))),
        (Some(Trait::Node(name)), false) => Some(format!("by {}, {when}", displayed(name, NAME_CHARS_MAX))),
        (_, false) if matches!(timing, Some(Trait::During(_))) => Some(when),
        (_, false) => Some(format!("by a node {when}")),
        (_, true) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn responses(groups: &[(usize, &[Trait<'static>])]) -> Vec<Traits<'static>> {
        let group = |&(count, traits): &(usize, &[Trait<'static>])| {
            vec![Traits::from_iter(traits.iter().copied()); count]
        };
        groups.iter().flat_map(group).collect()
    }

    #[test]
    fn only_what_is_rare_among_other_responses_is_reported() {
        let [n1, n2, n3] = ["n1", "n2", "n3"].map(Trait::Node);
        let resumed = Trait::JustAfter("pause");
        let three_nodes = responses(&[(310, &[n1]), (20, &[n1, resumed]), (330, &[n2]), (340, &[n3])]);
        let one_node = responses(&[(1_000, &[n1])]);

        let table = [
            (
                responses(&[(10, &[n1, resumed]), (1, &[n2])]),
                &three_nodes,
                Some("10 of 11 wrong responses were served by n1, just after it resumed, but only 2 %"),
            ),
            (
                responses(&[(2, &[n1, resumed]), (2, &[n2, resumed])]),
                &three_nodes,
                Some("all 4 wrong responses were served by a node just after it resumed"),
            ),
            (
                responses(&[(9, &[n2])]),
                &three_nodes,
                Some("all 9 wrong responses were served by n2, but only 33 %"),
            ),
            (responses(&[(3, &[n2])]), &three_nodes, None),
            (responses(&[(50, &[n1]), (50, &[n2])]), &three_nodes, None),
            (responses(&[(50, &[n1])]), &one_node, None),
        ];
        for (wrong, usual, expected) in table {
            let sentence = describe(&wrong, "wrong responses were served", usual, false);
            let start = sentence.as_deref().map(|text| &text[..expected.map_or(0, str::len)]);
            assert_eq!(start, expected, "{sentence:?}");
        }
    }
}
