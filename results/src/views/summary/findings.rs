//! The diagnostics of a run or a history: one for each kind of finding. A *diagnostic* is the summary's description of those
//! findings: a heading, the evidence of the first one, and notes.

use growler_checker::finding::api_parts::remarks;
use growler_checker::finding::facts::eventual::EventualFacts;
use growler_checker::finding::register_parts::repeated_write;
use growler_checker::finding::{Facts, Finding, Verification};

use super::diagnostic::Diagnostic;
use super::{incidents, operations, requests};
use crate::analysis::finding_context::{Occurrence, Situation};
use crate::analysis::{common_traits, meaning};
use crate::files::contents::Contents;
use crate::text::words::{clip, clipped, grouped, join_and};
use crate::verdict::{Crash, Results, Standing};

/// Only this many diagnostics get evidence, so that a server with hundreds of defects does not produce a huge file.
const WITH_EVIDENCE_MAX: usize = 100;

/// The most characters kept of an explanation. The report has all of it.
const EXPLANATION_CHARS_MAX: usize = 4_000;

/// One diagnostic for each group of findings with the same name and status: the most severe first, and those that do not
/// fail the run last. Only the first `WITH_EVIDENCE_MAX` get evidence. Empty if there are no results.
pub(super) fn diagnostics(contents: &Contents<'_>) -> Vec<Diagnostic> {
    let Some(results) = &contents.results else { return Vec::new() };
    let groups = grouped(results.findings.iter().map(|finding| (group_of(results, finding), finding)));
    let totals = results.totals();

    let mut diagnostics = Vec::new();
    for ((kind, ..), members) in &groups {
        // The checks' totals include unlisted findings, but are only by name. They apply only if this group is the only
        // one of its name.
        let has_all_of_kind = groups.iter().filter(|((other, ..), _)| other == kind).count() == 1;
        let total = totals.iter().find(|(name, _)| name == kind && has_all_of_kind);
        let count = total.map_or(members.len() as u64, |(_, total)| *total);

        let mut diagnostic = Diagnostic { count, ..without_evidence(results, members[0]) };
        if diagnostics.len() < WITH_EVIDENCE_MAX {
            add_evidence(&mut diagnostic, contents, members[0]);
        }
        diagnostics.push(diagnostic);
    }

    if let Some(first) = diagnostics.first_mut() {
        first.notes.extend(common_traits::sentence(contents));
    }
    incidents::mark(&mut diagnostics, contents);
    diagnostics
}

/// The key by which findings are grouped into one diagnostic: their name, their status (such as forbidden, allowed or known to
/// the baseline), and for `api` also the headline, which names the features involved.
fn group_of<'f>(results: &Results, finding: &'f Finding) -> (&'f str, Standing, Option<String>) {
    (finding.name(), results.standing(finding), requests::title(&finding.facts))
}

fn without_evidence(results: &Results, finding: &Finding) -> Diagnostic {
    let anomaly = &finding.anomaly;
    let headline = requests::title(&finding.facts);
    // The key of a finding of `api` is only the name of a table.
    let key = anomaly.key.as_ref().filter(|_| headline.is_none());
    let on_key = key.map(|key| format!(" on {}", clipped(&key.to_string())));

    Diagnostic {
        kind: anomaly.kind.clone(),
        subject: format!("{}{}", anomaly.kind, on_key.unwrap_or_default()),
        title: headline.unwrap_or_else(|| meaning::title(&anomaly.kind).to_owned()),
        standing: results.standing(finding),
        has_steps: !anomaly.dependencies.is_empty(),
        explanation: clip(&anomaly.explanation, EXPLANATION_CHARS_MAX),
        ..Diagnostic::default()
    }
}

fn add_evidence(diagnostic: &mut Diagnostic, contents: &Contents<'_>, finding: &Finding) {
    if let Facts::Api(facts) = &finding.facts {
        diagnostic.evidence = requests::rows(facts);
        diagnostic.gist = requests::gist(facts);
        diagnostic.is_self_evident = true;
        diagnostic.notes = remarks(facts);
    } else if let Some(excerpt) = operations::excerpt(contents, finding) {
        diagnostic.is_self_evident =
            excerpt.is_complete && contents.has_times() && is_plain_register_finding(finding);
        diagnostic.evidence = excerpt.rows;
    }

    if let Facts::Register(facts) = &finding.facts
        && diagnostic.is_self_evident
    {
        diagnostic.notes.extend(repeated_write(facts));
    }

    if !finding.also_fits.is_empty() {
        diagnostic.notes.push(other_causes(&finding.also_fits));
    }

    let Some(situation) = Situation::of(contents, finding, true) else { return };
    diagnostic.shown_ns = Some(situation.span.1);
    if let Occurrence::Crash(crash) = situation.occurrence {
        diagnostic.evidence = last_lines(contents, crash);
    }

    // Without faults or changes, only the wait says anything about the moment.
    if contents.faults().next().is_some() || !situation.changes.is_empty() {
        let clauses = Some(situation.clauses()).filter(|clauses| !clauses.is_empty());
        diagnostic.notes.extend(clauses.map(|clauses| format!("context: {clauses}")));
        let times = situation.times().filter(|_| contents.has_times());
        diagnostic.notes.extend(times.map(|times| format!("times: {times}")));
        diagnostic.notes.extend(situation.undone(contents));
        diagnostic.notes.extend(situation.keys_to_set(contents).into_iter().map(str::to_owned));
        diagnostic.follows_fault = situation.follows_fault();
    } else {
        diagnostic.notes.extend(situation.wait_clause());
    }
}

fn other_causes(names: &[String]) -> String {
    match names {
        [only] => format!("the history also fits {only}: {}", meaning::title(only)),
        _ => format!("the history also fits {}", join_and(names, "or")),
    }
}

/// A row for each of the last lines that a crashed node logged.
fn last_lines(contents: &Contents<'_>, crash: &Crash) -> Vec<Vec<String>> {
    let Some(log) = contents.logs.of_node(&crash.node) else { return Vec::new() };
    log.last_lines(crash.at_ns).into_iter().map(|line| vec![format!("{} logged", log.name), line]).collect()
}

/// Whether a finding's explanation would only repeat its operations. No specific cause may have been diagnosed, and it
/// must be a divergence of values (the rows show no versions), or a register's violation of linearizability with a minimal,
/// confirmed counterexample and no limit that ended the search for its cause.
fn is_plain_register_finding(finding: &Finding) -> bool {
    let has_caveat = !finding.anomaly.irreducible
        || finding.undiagnosed
        || finding.verification != Verification::Confirmed;
    let is_plain_linearizability = matches!(finding.facts, Facts::Register(_)) && !has_caveat;
    let has_diverged_values = matches!(
        &finding.facts,
        Facts::Eventual(EventualFacts::Diverged { first, second, .. }) if first.value != second.value
    );
    (is_plain_linearizability || has_diverged_values) && matches!(finding.diagnosis, Facts::Unstated)
}
