//! Checks a history of cases for the check `api`: the outcome of each, and one finding for each group of failures.
//!
//! A *case* is a short sequence of DynamoDB requests whose responses are compared with a reference model. A failure is a
//! *violation* if data is wrong, and a *warning* if only validation, an error's type or a response's shape differs. The
//! `Ledger` holds the results of all cases.

use std::collections::BTreeMap;

use serde_json::json;

use super::request;
use super::summary::Summary;
use crate::api::{
    CaseRecord, Exchange, Failure, Ledger, Manifest, Purpose, RANDOM, Recorded, Role, Source, Standing, Text,
    group_by_features, group_cases,
};
use crate::finding::{Finding, Narrator};
use crate::history::{Event, History, Operation};
use crate::verdict::Report;
use crate::verdict::cases::{CaseFailure, CaseOutcome, CaseStatus, Cases};
use crate::verdict::stats::Stat;

/// Checks a history of cases, and returns the report and the outcome of each case. With `is_exact`, warnings count as
/// violations. An error says why the history cannot be checked.
pub(super) fn check(history: &History<'_>, is_exact: bool) -> Result<(Report, Cases), String> {
    let mut summary = Summary::new(history, is_exact);
    let (ledger, manifest) = replay(history, &mut summary)?;

    let groups = report_failures(&ledger, &mut summary);
    report_open_questions(&ledger, &mut summary);

    let narrator = Narrator::new(history.operations());
    let mut statuses = BTreeMap::new();
    statuses.extend(manifest.skipped.iter().map(|id| (id, CaseStatus::Skipped)));
    statuses.extend(manifest.unsupported.iter().map(|id| (id, CaseStatus::Unsupported)));
    for (id, record, standing) in ledger.cases() {
        let status = match standing {
            Standing::Passed => CaseStatus::Passed,
            Standing::Undecided(_) => CaseStatus::Undecided,
            Standing::Failed(failure) => {
                let group = groups.get(id).map(|example| example.ops.clone()).unwrap_or_default();
                CaseStatus::Failed(Box::new(CaseFailure {
                    group,
                    is_partial: ledger.is_partial(id),
                    signature: failure.signature(),
                    expected: failure.expected_result(),
                    revised: record.revised.clone().into_iter().collect(),
                    is_violation: summary.is_violation(failure),
                    finding: Some(own_finding(id, record, failure, &summary, &narrator)),
                }))
            }
        };
        statuses.insert(id, status);
    }

    let outcomes = statuses.into_iter().map(|(id, status)| CaseOutcome {
        id: id.to_string(),
        is_random: id.starts_with(RANDOM),
        status,
    });
    let begun = ledger.cases().filter(|(id, ..)| !id.starts_with(RANDOM)).count();
    let cases = Cases {
        sweep_size: manifest.sweep_size,
        is_whole: manifest.due > 0,
        // If a case crashed the server, that explains why the remaining cases never began.
        unreached: if ledger.has_crashed() { 0 } else { manifest.due.saturating_sub(begun) },
        outcomes: outcomes.collect(),
        crash_suspects: ledger.crash_suspects().into_iter().map(str::to_owned).collect(),
    };
    report_coverage(&cases, &mut summary);
    Ok((summary.report(), cases))
}

fn replay(history: &History<'_>, summary: &mut Summary) -> Result<(Ledger, Manifest), String> {
    let mut ledger = Ledger::default();
    let mut manifest = Manifest::default();
    let mut busy_until: BTreeMap<Text, usize> = BTreeMap::new();

    for operation in history.operations() {
        let op = operation.index;
        let Recorded { request, role, .. } = request(operation, "api").map_err(|error| error.to_string())?;
        let role =
            role.ok_or_else(|| format!("event {op}: in a history of cases, each request needs a `role`"))?;

        let tables = || request.tables().filter(|name| ledger.has_table(name));
        if tables().any(|name| busy_until.get(name).is_some_and(|end| operation.call < *end)) {
            return Err(format!(
                "event {op}: two requests on one table overlap; check shared items with --model api-concurrent"
            ));
        }
        busy_until.extend(tables().map(|name| (name.clone(), operation.ret.unwrap_or(usize::MAX))));

        let outcome = summary.outcome(operation);
        let error = operation.completion.and_then(Event::error_name);
        let is_calm = is_calm(operation, summary.faults);
        let exchange = Exchange { op, request: &request, role: &role, outcome: &outcome, error, is_calm };
        let ended = operation.completion.map_or(op, |completion| completion.index);
        let verdict = ledger.observe_ended(&exchange, ended);

        summary.count(&request, &outcome, &verdict);
        summary.shrinking_requests +=
            u64::from(role.attempt().is_some_and(|attempt| attempt.purpose != Purpose::Test));
        if let Role::Start(described) = role {
            manifest = described;
        }
    }

    ledger.close_all();
    Ok((ledger, manifest))
}

/// Whether an operation lies wholly before the first event of the nemesis or after its last, or there is no such event.
fn is_calm(operation: &Operation<'_>, faults: Option<[u64; 2]>) -> bool {
    faults.is_none_or(|[first, last]| {
        operation.index > last || operation.completion.is_some_and(|end| end.index < first)
    })
}

/// Adds each group of failed cases to `summary` once, and likewise the final reads that returned a different item than their
/// case had read. Returns, by the id of each case in a group that is a violation, the failure that the group shows as its
/// example.
fn report_failures<'a>(ledger: &'a Ledger, summary: &mut Summary) -> BTreeMap<&'a Text, &'a Failure> {
    let mut examples = BTreeMap::new();
    for group in group_cases(ledger) {
        let cases = group.cases.iter().copied().cloned().collect();
        let source = Source {
            traits: group.traits,
            neighbour: group.neighbour.cloned(),
            ..Source::new(cases, group.failure, group.example)
        };
        summary.add(group.example, group.cases.len() as u64, None, Some(source));

        if summary.is_violation(group.example) {
            examples.extend(group.cases.iter().map(|id| (*id, group.example)));
        }
    }

    for (failure, count) in group_by_features(ledger.changed_items().iter()) {
        summary.add(failure, count, None, None);
    }
    examples
}

fn report_open_questions(ledger: &Ledger, summary: &mut Summary) {
    let suspects = ledger.crash_suspects();
    if !suspects.is_empty() {
        summary.findings.undecided(format!(
            "the server went away during these cases: {}. Unless it was stopped, one of them crashed it: \
             --case runs one alone, and after --baseline-update, the next update runs each alone",
            suspects.join(", ")
        ));
    }

    for (_, record, standing) in ledger.cases() {
        match standing.failure().filter(|failure| failure.is_overdue) {
            Some(failure) if record.expects_loss => {
                summary.warn("indexes or streams that did not catch up", failure.kind.name().to_owned(), 1);
            }
            Some(failure) => summary.add_overdue(failure),
            None => {}
        }
    }
}

/// The finding for one failed case by itself, rather than for its group.
fn own_finding(
    id: &Text,
    record: &CaseRecord,
    failure: &Failure,
    summary: &Summary,
    narrator: &Narrator<'_, '_>,
) -> Finding {
    let example = record.example(failure);
    let source = Source::new(vec![id.clone()], failure, example);
    let mut finding = summary.finding(example, None, Some(source));
    "api".clone_into(&mut finding.check);
    finding.explain(narrator);
    finding
}

fn report_coverage(cases: &Cases, summary: &mut Summary) {
    let count = |is_random: bool, test: fn(&CaseStatus) -> bool| {
        cases.outcomes.iter().filter(|case| case.is_random == is_random && test(&case.status)).count()
    };
    let size = cases.sweep_size;
    let run = count(false, is_decided);
    let undecided = count(false, CaseStatus::is_undecided);
    let skipped = count(false, |status| *status == CaseStatus::Skipped);
    let unsupported = count(false, |status| *status == CaseStatus::Unsupported);
    let unreached = size.saturating_sub(run + undecided + skipped + unsupported);

    summary.findings.stat(
        Stat::CASES.name(),
        json!({
            "sweep": size,
            "run": run,
            "failed": count(false, |status| is_decided(status) && *status != CaseStatus::Passed),
            "undecided": undecided,
            "skipped": skipped,
            "unsupported": unsupported,
            "random": count(true, is_decided),
        }),
    );

    let gaps = [
        (unreached, "not reached"),
        (undecided, "undecided"),
        (skipped, "skipped"),
        (unsupported, "not offered"),
    ];
    let gaps: Vec<_> =
        gaps.iter().filter(|(count, _)| *count > 0).map(|(count, why)| format!("{count} {why}")).collect();
    if !gaps.is_empty() {
        summary.findings.partial_sweep(format!(
            "a part of the sweep: {run} of its {size} cases ran ({})",
            gaps.join(", ")
        ));
    }
}

fn is_decided(status: &CaseStatus) -> bool {
    matches!(status, CaseStatus::Passed | CaseStatus::Failed(_)) && !status.is_undecided()
}
