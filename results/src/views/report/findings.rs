//! The findings: each one's name, its meaning, why it is forbidden, and its counterexample as text and diagrams.
//!
//! Each finding has an anchor by its number (`#finding-3`), and each operation by its index (`#op-46397`). The sentences of
//! a counterexample are not shortened. Allowed findings come last. The first findings are shown in full, and the others
//! briefly, since a run can have thousands.
//!
//! A finding's *kind* is the name of its anomaly. An *incident* is a period of the run in which findings cluster.

mod groups;

use std::collections::BTreeSet;

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::finding::Finding;
use growler_checker::verdict::collector::KEPT as FINDINGS_KEPT;
use growler_checker::verdict::{Anomaly, Dropped, Facet, Precedence};
use growler_plan::FaultEntry;
use serde::Serialize;
use serde_json::Value;

use self::groups::Group;
use super::axis::{Axis, Interval};
use super::cause::{Cause, cause};
use super::diagram::{self, Diagram, Subject};
use super::picture::{Picture, draw};
use super::replicas::{Replicas, replicas};
use super::{exchanges, roles};
use crate::analysis::finding_context::Situation;
use crate::analysis::incidents::{DETAILED_MAX, nearest_faults};
use crate::analysis::{common_traits, meaning};
use crate::files::contents::Contents;
use crate::text::narrative::api::ApiStory;
use crate::text::narrative::{STEPS_MAX, Step, Story, tell};
use crate::text::proof::shown_proof;
use crate::text::visible::visible;
use crate::text::words::{join_and, sentence_case};
use crate::verdict::Results;

/// The most findings that get a picture of their operations. Each picture takes about 5 kB.
const PICTURED_MAX: usize = 300;

/// The most findings that the report lists. With more, it would take many seconds to open.
const LISTED_MAX: usize = 3_000;

#[derive(Debug, Serialize)]
pub(super) struct Findings {
    groups: Vec<Group>,
    detailed_max: usize,
    /// The most findings of one anomaly that are marked on the time axis.
    marked_max: u64,
    /// How many findings are only in `results.json`.
    unlisted: usize,
    /// How many findings the checks counted, but `results.json` does not list.
    only_counted: u64,
    /// What the findings have in common.
    common_traits: Option<String>,
    /// The phrases that the search takes as one term.
    fault_terms: Vec<String>,
}

impl Findings {
    fn all(&self) -> impl Iterator<Item = &Entry> {
        self.groups.iter().flat_map(|group| &group.findings)
    }

    /// How many findings are on the page.
    pub(super) fn count(&self) -> usize {
        self.all().count()
    }

    /// Whether any finding has a diagram of what each replica held for its key.
    pub(super) fn show_replicas(&self) -> bool {
        self.all().any(|finding| finding.replicas.is_some())
    }

    /// The anomalies of the `listed` findings, each with all operations of its counterexample among those that it cites.
    pub(super) fn cited(&self, listed: &[&Finding]) -> Vec<Anomaly> {
        let mut anomalies: Vec<Anomaly> = listed.iter().map(|finding| finding.anomaly.clone()).collect();
        for entry in self.all() {
            anomalies[entry.number - 1].context.extend(&entry.operations);
        }
        anomalies
    }

    /// The number, kind and period of each finding that has a time, in the order of their numbers.
    pub(super) fn periods(&self) -> Vec<(usize, &str, Period)> {
        let timed = self.all().filter_map(|one| Some((one.number, one.kind.as_str(), one.period?)));
        let mut periods: Vec<_> = timed.collect();
        periods.index_sort_by_key(|(number, ..)| *number);
        periods
    }
}

/// The time span of a finding, and its position on the time axis.
#[derive(Debug, Clone, Copy, Serialize)]
pub(super) struct Period {
    pub(super) from_ns: u64,
    pub(super) to_ns: u64,
    pub(super) interval: Interval,
}

/// A finding as the page shows it.
#[derive(Debug, Default, Serialize)]
struct Entry {
    /// Its number on the page, from 1, which is also its anchor.
    number: usize,
    kind: String,
    key: Option<String>,
    explanation: String,
    period: Option<Period>,
    /// The period with the operations that are shown for context.
    surroundings: Option<Interval>,
    /// The faults and leaders at the time of the finding, in one line without a full stop.
    situation: String,
    /// What the nodes' disks had lost, and the keys that rule out such faults, in sentences without a full stop.
    undone: Vec<String>,
    /// Each target of the faults at its time, after the fault's kind: `partition n2`.
    faults: Vec<String>,
    /// The indexes of the operations in the counterexample.
    operations: Vec<u64>,
    /// The operations with wrong responses. The finding's text is about the first.
    wrong: Vec<u64>,
    /// The `growler repro` command for it.
    command: Option<String>,
    /// The `growler shrink` command, if it came after a fault.
    shrink: Option<String>,
    /// For a finding of the check `api`, the headline of its counterexample, which the diagram shows in full.
    headline: Option<String>,
    /// How many wrong responses it explains.
    count: u64,
    /// The other causes that fit.
    also_fits: String,
    /// If the finding cites no operations, the explanations of the other such findings of the same anomaly.
    others: Vec<String>,
    /// What its name means, in a few words and in full.
    title: &'static str,
    meaning: &'static str,
    /// Why it is forbidden.
    forbidden: String,
    /// Whether the finding does not fail the run, because it is allowed or expected, or the baseline accepts it.
    allowed: bool,
    /// `allowed`, or how it compares with the baseline.
    label: Option<&'static str>,
    /// The cycle of precedences in the counterexample, as sentences.
    circle: Vec<String>,
    steps: Vec<StepRow>,
    omitted: usize,
    /// The observations that were excluded so that the rest could be checked.
    dropped: String,
    /// The diagram for its kind. With one, the timeline of operations starts collapsed.
    diagram: Option<Diagram>,
    picture: Option<Picture>,
    /// The replicas of the key, if the anomaly is about them. They replace the picture.
    replicas: Option<Replicas>,
    cause: Option<Cause>,
    exchanges: Option<exchanges::Section>,
}

#[derive(Debug, Serialize)]
struct StepRow {
    index: u64,
    /// Whether this is the page's first row for the operation, which gets its anchor.
    first: bool,
    /// None for a carried write.
    start_ns: Option<u64>,
    sentence: String,
    /// Why it is shown, if it is not part of the proof.
    purpose: Option<String>,
    outcome: &'static str,
}

/// The findings on the page, in the order of their numbers, and the number of those that do not fit. Findings of one name that
/// cite no operations count as one.
pub(super) fn numbered<'c>(contents: &'c Contents<'_>) -> (Vec<&'c Finding>, usize) {
    let mut all = contents.results.iter().flat_map(Results::numbered);
    let listed = all.by_ref().take(LISTED_MAX).collect();
    (listed, all.count())
}

pub(super) fn findings(
    contents: &Contents<'_>,
    listed: &[&Finding],
    unlisted: usize,
    folder: &str,
    axis: Axis,
) -> Findings {
    let mut seen = BTreeSet::new();
    let all = listed.iter().zip(1..).map(|(&finding, number)| {
        let situation = Situation::of(contents, finding, number <= DETAILED_MAX);
        let (details, wrong) = roles::details(contents, finding, number <= DETAILED_MAX);
        let operations = roles::counterexample(finding, &wrong);
        let mut entry =
            Entry { number, operations, wrong, ..brief(contents, finding, situation.as_ref(), axis) };
        entry.command = exchanges::command(contents, folder, number);
        if situation.as_ref().is_some_and(Situation::follows_fault) {
            entry.shrink = contents.shrink_line(folder, finding.name());
        }
        let subject = Subject { finding, details: &details, contents };
        if number <= DETAILED_MAX {
            entry = detailed(entry, subject, situation.as_ref(), axis, &mut seen);
        } else if number <= PICTURED_MAX {
            entry.picture = picture(subject, &entry, axis);
        }
        entry
    });

    let groups = groups::groups(contents, all.collect());

    let total = contents
        .results
        .iter()
        .flat_map(Results::totals)
        .map(|(_, total)| total)
        .fold(0, u64::saturating_add);
    Findings {
        only_counted: total.saturating_sub(contents.findings().len() as u64),
        groups,
        detailed_max: DETAILED_MAX,
        marked_max: FINDINGS_KEPT,
        unlisted,
        common_traits: common_traits::sentence(contents),
        fault_terms: fault_terms(contents.faults()),
    }
}

/// The terms by which the search finds these faults: each one's kind with each of its targets, such as `partition n2`.
fn fault_terms<'f>(faults: impl IntoIterator<Item = &'f FaultEntry>) -> Vec<String> {
    let mut terms = Vec::new();
    for fault in faults {
        terms.extend(fault.targets.iter().map(|target| format!("{} {target}", fault.fault).to_lowercase()));
    }
    terms.sort_unstable();
    terms.dedup();
    terms
}

/// The explanations of the other findings of `first`'s kind that cite no operations, which are shown as part of `first`.
/// Empty if `first` cites operations.
fn other_explanations(contents: &Contents<'_>, first: &Anomaly) -> Vec<String> {
    if !first.ops.is_empty() {
        return Vec::new();
    }

    let all = contents.findings().iter().map(|other| &other.anomaly);
    let alike = all.filter(|other| other.ops.is_empty() && other.kind == first.kind);
    alike.skip(1).map(|other| other.explanation.clone()).collect()
}

/// Builds the fields that every finding has, even one that is not shown in full.
fn brief(contents: &Contents<'_>, finding: &Finding, situation: Option<&Situation<'_>>, axis: Axis) -> Entry {
    let Finding { check, anomaly, .. } = finding;
    let standing = contents.results.as_ref().map(|results| results.standing(finding)).unwrap_or_default();
    let surroundings = situation.map(|situation| situation.surroundings);
    let span = situation.map(|situation| situation.span);

    Entry {
        kind: anomaly.kind.clone(),
        key: anomaly.key.as_ref().map(|key| visible(&key.to_string()).into_owned()),
        explanation: anomaly.explanation.clone(),
        period: span.filter(|_| contents.has_times()).map(|(from_ns, to_ns)| Period {
            from_ns,
            to_ns,
            interval: axis.interval(from_ns, to_ns),
        }),
        surroundings: surroundings.map(|(from_ns, to_ns)| axis.interval(from_ns, to_ns)),
        situation: situation.map(Situation::summary).unwrap_or_default(),
        undone: situation
            .iter()
            .flat_map(|situation| {
                situation
                    .undone(contents)
                    .into_iter()
                    .chain(situation.keys_to_set(contents).into_iter().map(str::to_owned))
            })
            .map(|text| sentence_case(&text))
            .collect(),
        faults: situation.map(|situation| fault_terms(nearest_faults(situation))).unwrap_or_default(),
        others: other_explanations(contents, anomaly),
        title: meaning::title(&anomaly.kind),
        meaning: meaning::of(&anomaly.kind),
        forbidden: meaning::forbidden(check, contents.promise()),
        allowed: standing.is_accepted(),
        label: standing.label(),
        ..Entry::default()
    }
}

/// Completes `brief` with the diagrams, operations, node logs and recorded requests of a finding that is shown in full.
/// `seen` holds the indexes of the operations that already have a row in the report, and is updated.
fn detailed<'c>(
    brief: Entry,
    subject: Subject<'c>,
    situation: Option<&Situation<'c>>,
    axis: Axis,
    seen: &mut BTreeSet<u64>,
) -> Entry {
    let Subject { finding, contents, .. } = subject;
    let Finding { anomaly, facts, .. } = finding;
    let story = tell(anomaly, contents.operations, contents.plan.as_ref(), axis.run_ns);
    let replicas = replicas(subject, &brief.wrong, axis.run_ns);
    let surroundings = situation.map(|situation| {
        // The picture of the replicas reaches back to an earlier operation.
        let (from, to) = situation.surroundings;
        axis.interval(replicas.as_ref().map_or(from, |replicas| replicas.since_ns.min(from)), to)
    });

    let needs_steps = replicas.as_ref().is_none_or(|replicas| !replicas.tells_all);
    let steps = story.iter().filter(|_| needs_steps);
    let steps = steps.flat_map(|story| story.steps.iter().map(move |step| (story, step)));
    let headline = ApiStory::of(facts).map(|story| story.headline);
    Entry {
        diagram: diagram::draw(subject),
        exchanges: exchanges::section(contents, brief.number, anomaly, headline.is_none()),
        count: finding.count,
        also_fits: join_and(&finding.also_fits, "or"),
        circle: anomaly.cycle.iter().map(precedence).collect(),
        steps: steps.map(|(story, step)| step_row(story, step, seen)).collect(),
        omitted: story.as_ref().map_or(0, |story| story.omitted),
        dropped: all_set_aside(&anomaly.dropped),
        surroundings,
        cause: situation.filter(|_| brief.period.is_some()).map(|situation| cause(contents, situation)),
        picture: replicas.is_none().then(|| picture(subject, &brief, axis)).flatten(),
        replicas,
        headline,
        ..brief
    }
}

/// The picture of a finding's operations. `None` if there are too many, and for a finding of the check `api`, whose
/// requests come from one client and need no lanes.
fn picture(subject: Subject<'_>, entry: &Entry, axis: Axis) -> Option<Picture> {
    let Subject { finding, details, contents } = subject;
    let Finding { anomaly, facts, .. } = finding;
    // `tell` truncates a long context at its end, so the counterexample goes first.
    let others = anomaly.context.iter().filter(|index| entry.operations.binary_search(index).is_err());
    let context = entry.operations.iter().chain(others).copied();
    let shown = Anomaly {
        context: context.filter(|&index| !is_long_after(contents, index, details.wrong)).collect(),
        ..Anomaly::claim(&anomaly.kind, shown_proof(anomaly))
    };

    let story = tell(&shown, contents.operations, contents.plan.as_ref(), axis.run_ns)?;
    (ApiStory::of(facts).is_none() && story.steps.len() <= STEPS_MAX)
        .then(|| draw(&story, anomaly, facts, details, &entry.wrong, axis.run_ns))
}

/// Whether operation `index` began more than 10 s after the wrong one. Drawing it would fill the picture with the
/// faults in between.
fn is_long_after(contents: &Contents<'_>, index: u64, wrong: Option<u64>) -> bool {
    const LONG_NS: u64 = 10_000_000_000;

    let start_ns = |index| Some(contents.operation(index)?.start_ns());
    start_ns(index)
        .zip(wrong.and_then(start_ns))
        .is_some_and(|(own, wrong)| own.saturating_sub(wrong) > LONG_NS)
}

fn step_row(story: &Story<'_>, step: &Step<'_>, seen: &mut BTreeSet<u64>) -> StepRow {
    let index = step.op.invocation.index;
    StepRow {
        index,
        first: seen.insert(index),
        start_ns: step.op.carried().is_none().then(|| step.op.start_ns()),
        sentence: step.sentence(),
        purpose: story.purpose(step),
        outcome: step.op.outcome().name(),
    }
}

/// A sentence saying that a register held one value before another, with the two operations whose timing proves it.
fn precedence(two: &Precedence) -> String {
    let Precedence { before, after, ended, began } = two;
    format!("{before} preceded {after}: operation {ended} completed before {began} started")
}

/// Describes the first few observations that the check excluded, and counts the others.
fn all_set_aside(dropped: &[Dropped]) -> String {
    const LISTED: usize = 8;
    let mut parts: Vec<String> = dropped.iter().take(LISTED).map(set_aside).collect();
    parts.extend((dropped.len() > LISTED).then(|| format!("{} more", dropped.len() - LISTED)));
    join_and(&parts, "and")
}

/// Describes an observation that was excluded so that the rest of the object could be checked.
fn set_aside(dropped: &Dropped) -> String {
    let about = dropped.about.iter().map(Value::to_string).collect::<Vec<_>>();
    let about = if about.is_empty() { String::new() } else { format!(" of {}", join_and(&about, "and")) };
    match (dropped.op, dropped.facet) {
        (Some(op), Facet::Reads) => format!("what operation {op} read{about}"),
        (Some(op), Facet::Conditions) => format!("the outcome of the condition of operation {op}"),
        (Some(op), Facet::Images) => format!("the old value that operation {op} returned"),
        (Some(op), Facet::Acknowledgements) => format!("the response to operation {op}"),
        (None, Facet::Reads) => "all its other reads".to_owned(),
        (None, Facet::Conditions) => "the outcomes of all its other conditions".to_owned(),
        (None, Facet::Images) => "all other returned old values".to_owned(),
        (None, Facet::Acknowledgements) => "the responses to all its other writes".to_owned(),
    }
}
