//! Groups the failures that the baseline lacks by cause, and ranks the causes. One regression in hundreds of `api` test cases
//! then reads as one, and a single lost write comes before all of them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use growler_checker::Evaluation;
use growler_checker::anomaly::{self, AnomalyKind};
use growler_checker::finding::facts::api::{ApiFacts, headline};
use growler_checker::finding::{Facts, Finding, Severity};
use growler_checker::verdict::cases::CaseFailure;

use super::changes::{Change, Changes};
use super::marking::clearest;
use super::record::{case_outcomes, failure_of};
use crate::text::words::{abridged, clip, counted, distinct, grouped, sentence_case};

/// The most characters shown of how the example of a cause fails.
const EXAMPLE_CHARS_MAX: usize = 236;

/// Reorders `new` so that failures with one cause are adjacent, and the causes are in the order of [`ranked`]. The first failure
/// of each gets the `cause`, and the others get `same_cause_as`.
///
/// Cases have one cause if they have the same anomaly, and the same sentence describes them. The cases of one finding all get
/// the sentence of the clearest. Warnings have no such finding, so those of one name are one cause.
pub(super) fn group(new: &mut Vec<Change>, evaluation: &Evaluation) {
    let failures: BTreeMap<_, _> =
        case_outcomes(evaluation).filter_map(|case| Some((&case.id, failure_of(case)?))).collect();
    // A case's finding is about its primary step, which need not be the one that has changed.
    let failure = |change: &Change| -> Option<&CaseFailure> {
        let failure = *failures.get(change.case.as_ref()?)?;
        (failure.signature.primary.name == change.name).then_some(failure)
    };

    let mut by_finding: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for failure in new.iter().filter_map(failure).filter(|failure| !failure.group.is_empty()) {
        by_finding.entry((&failure.group, &failure.signature.primary.name)).or_default().push(failure);
    }
    let examples: BTreeMap<_, _> = by_finding.iter().map(|(key, cases)| (*key, clearest(cases))).collect();
    let sentence = |change: &Change| {
        let failure = failure(change)?;
        examples
            .get(&(&failure.group, &failure.signature.primary.name))
            .copied()
            .flatten()
            .and_then(sentence_of)
    };

    let groups = grouped(new.drain(..).map(|change| ((change.name.clone(), sentence(&change)), change)));
    for ((_, cause), mut members) in ranked(groups, |(_, members)| Weight::of(&members[0], members.len())) {
        let first = members[0].case.clone();
        members[0].cause = cause;
        for member in &mut members[1..] {
            member.same_cause_as.clone_from(&first);
        }
        new.extend(members);
    }
}

fn sentence_of(finding: &Finding) -> Option<String> {
    let Facts::Api(ApiFacts::Mismatch { kind, features, .. }) = &finding.facts else { return None };
    Some(headline(*kind, *features))
}

/// What decides the rank of a cause.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Weight {
    /// The anomaly. Empty for what the server no longer supports.
    name: String,
    severity: Severity,
    /// Whether ordinary load shows it. A case may need an unusual request.
    is_under_load: bool,
    /// The number of cases or workloads that show it.
    size: usize,
}

impl Weight {
    fn of(example: &Change, size: usize) -> Self {
        let is_under_load = example.case.is_none();
        Self { name: example.name.clone(), severity: example.severity(), is_under_load, size }
    }
}

/// Sorts causes: wrong data, then lost service, rejected requests and warnings, whatever their sizes. Within each of these, one
/// cause of each anomaly comes before the second of any, so that many variants of one anomaly hide no other. Then severity
/// decides, then whether ordinary load shows it, and only then the size.
fn ranked<T>(causes: Vec<T>, weight: impl Fn(&T) -> Weight) -> Vec<T> {
    let mut weighed: Vec<(Weight, T)> = causes.into_iter().map(|cause| (weight(&cause), cause)).collect();
    weighed.sort_by_key(|(weight, _)| Reverse((weight.severity, weight.is_under_load, weight.size)));

    let mut seen: BTreeMap<String, usize> = BTreeMap::new();
    let mut ranks = Vec::new();
    for (Weight { name, severity, .. }, cause) in weighed {
        let nth = seen.entry(name).or_default();
        *nth += 1;
        ranks.push(((Reverse(severity.min(Severity::Stale)), *nth), cause));
    }
    ranks.sort_by_key(|(rank, _)| *rank);
    ranks.into_iter().map(|(_, cause)| cause).collect()
}

/// One regression as its reader sees it: a defect, however many cases, runs and workloads show it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Cause {
    weight: Weight,
    /// What is wrong, without a full stop.
    sentence: String,
    /// Where it shows. Empty if the sentence says it all.
    place: String,
    /// How the example in `place` fails, beginning with a colon. May be empty.
    detail: String,
}

impl Cause {
    /// The causes of all that is new in `runs`, the most severe first.
    pub(super) fn all(runs: &[Changes]) -> Vec<Self> {
        let mut failures = Vec::new();
        for run in runs {
            for members in run.new.chunk_by(|_, next| next.same_cause_as.is_some()) {
                failures.push(((&members[0].name, &members[0].cause), (run.workload.as_str(), members)));
            }
        }

        let mut causes = Vec::from_iter(grouped(failures).iter().map(|(_, parts)| Self::of_failures(parts)));
        for cause in runs.iter().filter_map(|run| Self::of_losses(run, runs.len() > 1)) {
            // A suite may run a workload several times.
            if !causes.contains(&cause) {
                causes.push(cause);
            }
        }
        ranked(causes, |cause| cause.weight.clone())
    }

    pub(super) fn severity(&self) -> Severity {
        self.weight.severity
    }

    /// `parts` are the failures of one cause in each run that has it, with the run's workload.
    fn of_failures(parts: &[(&str, &[Change])]) -> Self {
        let first = &parts[0].1[0];
        let cases =
            distinct(parts.iter().flat_map(|(_, members)| *members).filter_map(|one| one.case.as_ref()));
        let workloads = Vec::from_iter(parts.iter().map(|(workload, _)| (*workload).to_owned()));
        let workloads = distinct(workloads.iter());
        let place =
            some_cases(&cases).unwrap_or_else(|| format!("{} in {}", first.name, abridged(&workloads)));

        let meaning = anomaly::find(&first.name).map_or("an anomaly occurred", AnomalyKind::title);
        Self {
            weight: Weight::of(first, cases.len().max(workloads.len())),
            sentence: first.cause.clone().unwrap_or_else(|| sentence_case(meaning)),
            place,
            detail: first.detail(),
        }
    }

    /// What the server no longer supports. One lost operation can account for thousands of cases.
    fn of_losses(run: &Changes, names_workload: bool) -> Option<Self> {
        let lost = match run.lost_features.as_slice() {
            [] if run.unsupported.is_empty() => return None,
            [] => "no longer supports some requests".to_owned(),
            features => format!("now rejects growler's probe for {}", abridged(features)),
        };
        let workload = names_workload.then(|| format!("in {}", run.workload));
        Some(Self {
            weight: Weight {
                name: String::new(),
                severity: Severity::Rejected,
                is_under_load: false,
                size: run.unsupported.len().max(1),
            },
            sentence: format!("The server {lost}"),
            place: some_cases(&run.unsupported).or(workload).unwrap_or_default(),
            detail: String::new(),
        })
    }

    /// The cause as a whole sentence. `is_detailed` adds how its example fails.
    pub(super) fn describe(&self, is_detailed: bool) -> String {
        let Self { sentence, place, detail, .. } = self;
        if place.is_empty() {
            return format!("{sentence}.");
        }
        // Outside cases, the detail is the rise of a known anomaly, which is the whole regression.
        let is_detailed = is_detailed || self.weight.is_under_load;
        let detail = if is_detailed { clip(detail, EXAMPLE_CHARS_MAX) } else { String::new() };
        format!("{sentence} ({place}{detail}).")
    }
}

fn some_cases(ids: &[String]) -> Option<String> {
    Some(match ids {
        [] => return None,
        [only] => format!("case {only}"),
        [first, ..] => format!("{}, such as {first}", counted(ids.len(), "case")),
    })
}
