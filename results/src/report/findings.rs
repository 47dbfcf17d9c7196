//! The findings: each one's name, its meaning, why it is forbidden, and its counterexample as text and diagrams.
//!
//! Each finding has an anchor by its number (`#finding-3`), and each operation by its index (`#op-46397`). The sentences of
//! a counterexample are not shortened. Allowed findings come last.

use std::collections::BTreeSet;

use growler_checker::verdict::{Anomaly, Dropped, Facet, Precedence};
use serde::Serialize;
use serde_json::Value;

use super::cause::{Cause, cause};
use super::diagram::{self, Diagram, Subject};
use super::picture::{Picture, draw};
use super::replicas::{Replicas, replicas};
use super::{exchanges, meaning};
use crate::files::contents::Contents;
use crate::narrative::api::{ApiStory, counterexample};
use crate::narrative::{STEPS_MAX, Step, Story, tell};
use crate::text::words::{grouped, join_and};
use crate::verdict::Results;

/// The most findings that are shown, unless there are more kinds. The others are counted.
const LISTED_MAX: usize = 12;

/// The most kinds whose first finding is shown.
const KINDS_MAX: usize = 40;

#[derive(Debug, Serialize)]
pub(super) struct Findings {
    groups: Vec<Group>,
    /// Findings of kinds that have no group.
    untold: usize,
}

impl Findings {
    /// Whether any finding shows the replicas of its key.
    pub(super) fn show_replicas(&self) -> bool {
        self.groups.iter().flat_map(|group| &group.told).any(|finding| finding.replicas.is_some())
    }
}

/// The findings of one kind.
#[derive(Debug, Serialize)]
struct Group {
    /// How many the checks counted.
    count: usize,
    /// How many of them `results.json` lists.
    listed: usize,
    /// The simplest first; never empty.
    told: Vec<Finding>,
}

#[derive(Debug, Serialize)]
struct Finding {
    /// Its number on the page, from 1, which is also its anchor.
    number: usize,
    kind: String,
    key: String,
    explanation: String,
    /// The headline of a counterexample that its diagram shows in full.
    headline: Option<String>,
    /// How many wrong responses it explains.
    count: u64,
    /// The other causes that fit.
    also_fits: String,
    /// The explanations of other findings with its name, if they name no operations either.
    others: Vec<String>,
    /// What its name means, in a few words and in full.
    title: &'static str,
    meaning: &'static str,
    /// Why it is forbidden.
    forbidden: String,
    /// Whether it is no failure, because it was allowed or expected.
    allowed: bool,
    /// The cycle of precedences in the counterexample, as sentences.
    circle: Vec<String>,
    steps: Vec<StepRow>,
    untold: usize,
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
    time: String,
    sentence: String,
    /// Why it is shown, if it is not part of the proof.
    purpose: Option<String>,
    outcome: &'static str,
}

/// The anomalies that are shown, in the order of their numbers, with their checks' names. Those of one name that name no
/// operations count as one.
pub(super) fn shown<'c>(contents: &'c Contents<'_>) -> impl Iterator<Item = (&'c str, &'c Anomaly)> {
    let kinds: BTreeSet<&str> = anomalies(contents).map(|(_, anomaly)| anomaly.kind.as_str()).collect();
    // Each finding with a counterexample of its own has another cause.
    let findings = contents.results.iter().flat_map(|results| &results.findings);
    let causes = findings.filter(|finding| counterexample(&finding.facts).is_some()).count();
    contents
        .results
        .iter()
        .flat_map(Results::numbered)
        .take((kinds.len() + causes).clamp(LISTED_MAX, KINDS_MAX))
}

/// All anomalies, in display order.
pub(super) fn anomalies<'c>(contents: &'c Contents<'_>) -> impl Iterator<Item = (&'c str, &'c Anomaly)> {
    contents.results.iter().flat_map(|results| results.all_worth_telling())
}

pub(super) fn findings(contents: &Contents<'_>, folder: &str, run_ns: u64) -> Findings {
    let mut seen = BTreeSet::new();
    let all = shown(contents).zip(1..).map(|((check, anomaly), number)| {
        let subject = Subject { check, anomaly, facts: contents.facts(check, anomaly), contents };
        (anomaly.kind.as_str(), finding(subject, number, folder, run_ns, &mut seen))
    });
    let group = |(kind, told): (&str, Vec<Finding>)| {
        let (count, listed) = counts(contents, kind);
        Group { count, listed, told }
    };
    let groups: Vec<Group> = grouped(all).into_iter().map(group).collect();
    let in_groups: usize = groups.iter().map(|group| group.listed).sum();
    Findings { untold: anomalies(contents).count() - in_groups, groups }
}

/// How many findings have this name, and how many of them `results.json` lists.
fn counts(contents: &Contents<'_>, kind: &str) -> (usize, usize) {
    let mut totals = contents.results.iter().flat_map(Results::totals);
    let total = totals.find(|(name, _)| *name == kind).and_then(|(_, total)| usize::try_from(total).ok());
    (total.unwrap_or(usize::MAX), anomalies(contents).filter(|(_, anomaly)| anomaly.kind == kind).count())
}

/// Builds one finding. `seen` holds the operations that already have a row on the page.
fn finding(
    subject: Subject<'_>,
    number: usize,
    folder: &str,
    run_ns: u64,
    seen: &mut BTreeSet<u64>,
) -> Finding {
    let Subject { check, anomaly, facts, contents } = subject;
    let stored = contents.finding(check, anomaly);
    let story = tell(anomaly, contents.operations, contents.plan.as_ref(), run_ns);
    let replicas = replicas(subject, run_ns);
    let needs_steps = replicas.as_ref().is_none_or(|replicas| !replicas.tells_all);
    let steps = story.iter().filter(|_| needs_steps);
    let steps = steps.flat_map(|story| story.steps.iter().map(move |step| (story, step)));
    let alike = |other: &&(&str, &Anomaly)| other.1.ops.is_empty() && other.1.kind == anomaly.kind;
    let others = anomalies(contents).filter(|_| anomaly.ops.is_empty()).filter(|other| alike(&other)).skip(1);
    let headline = ApiStory::of(facts).map(|story| story.headline);
    let is_drawable =
        |story: &&Story<'_>| headline.is_none() && replicas.is_none() && story.steps.len() <= STEPS_MAX;
    Finding {
        number,
        diagram: diagram::draw(subject),
        exchanges: exchanges::section(contents, folder, number, anomaly, headline.is_none()),
        kind: anomaly.kind.clone(),
        key: anomaly.key.as_ref().map(ToString::to_string).unwrap_or_default(),
        explanation: anomaly.explanation.clone(),
        count: stored.map_or(1, |finding| finding.count),
        also_fits: stored.map(|finding| join_and(&finding.also_fits, "or")).unwrap_or_default(),
        others: others.map(|(_, other)| other.explanation.clone()).collect(),
        title: meaning::of(&anomaly.kind).split([':', ';']).next().unwrap_or_default(),
        meaning: meaning::of(&anomaly.kind),
        forbidden: meaning::forbidden(check, contents.promise()),
        allowed: contents.results.iter().any(|results| results.allowed.contains(&anomaly.kind)),
        circle: anomaly.cycle.iter().map(precedence).collect(),
        steps: steps.map(|(story, step)| step_row(story, step, seen)).collect(),
        untold: story.as_ref().map_or(0, |story| story.untold),
        dropped: all_set_aside(&anomaly.dropped),
        cause: cause(contents, anomaly, replicas.as_ref().map(|replicas| replicas.since_ns)),
        picture: story.as_ref().filter(is_drawable).map(|story| draw(story, anomaly, facts, run_ns)),
        replicas,
        headline,
    }
}

fn step_row(story: &Story<'_>, step: &Step<'_>, seen: &mut BTreeSet<u64>) -> StepRow {
    let index = step.op.invocation.index;
    StepRow {
        index,
        first: seen.insert(index),
        time: step.time(),
        sentence: step.sentence(),
        purpose: story.purpose(step),
        outcome: step.op.outcome().name(),
    }
}

/// One edge of a cycle, as a sentence.
fn precedence(two: &Precedence) -> String {
    let Precedence { before, after, ended, began } = two;
    format!("{before} preceded {after}: operation {ended} completed before {began} started")
}

/// The first few excluded observations, and the number of the others.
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
        (Some(op), Facet::Reads) => format!("what {op} read{about}"),
        (Some(op), Facet::Conditions) => format!("the outcome of the condition of {op}"),
        (Some(op), Facet::Images) => format!("the old value that {op} returned"),
        (Some(op), Facet::Acknowledgements) => format!("the response to {op}"),
        (None, Facet::Reads) => "all its other reads".to_owned(),
        (None, Facet::Conditions) => "the outcomes of all its other conditions".to_owned(),
        (None, Facet::Images) => "all other returned old values".to_owned(),
        (None, Facet::Acknowledgements) => "the responses to all its other writes".to_owned(),
    }
}
