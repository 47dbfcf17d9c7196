//! Converts runs and findings to the records of `app.json`, without secrets, and recorded deviations back.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::Context;
use growler_results::files::app::{
    AppFailure, AppFile, AppFinding, CallFilter, DeviationRecord, ExchangeRecord, FixedNames, RuleScope,
};
use growler_results::text::secrets::redacted_command;
use growler_workloads::deviation::{Effect, Exchange, Fields, Filter, Names, Precedent, Rule, Shape};
use serde_json::Value;

use super::diagnosis::{line_of_failure, list_failures};
use super::finding::Finding;
use super::gate::Gate;
use super::redaction::{Secrets, redact_json, secrets_in};
use super::run::{Run, suspicion};
use super::runner::Application;
use super::test_report::Test;
use crate::spec::redacted;
use crate::terminal::counted;

/// What is kept of a body, in characters.
const BODY_CHARS: usize = 4_000;

/// A file that describes only the application.
pub(super) fn description(application: &Application) -> AppFile {
    let command = redacted_command(&application.command);
    let set_up = application.set_up.as_deref().map(redacted);
    AppFile {
        redacted: command != application.command || set_up != application.set_up,
        command,
        set_up,
        port: application.port,
        junit: application.junit.as_ref().map(|path| path.display().to_string()),
        ..AppFile::default()
    }
}

/// How a run ended, in a few words.
pub(super) fn outcome(run: &Run) -> String {
    match run.report.failed.len() {
        _ if !run.has_failed() => "passed".to_owned(),
        0 => run.result.ending.clone(),
        count => format!("{} failed", counted(count, "test")),
    }
}

/// A run's deviations in a few words.
pub(super) fn summary(run: &Run) -> String {
    match &run.rules()[..] {
        [] => "no deviation".to_owned(),
        [only] => format!("{} on {}", only.effect.kind().name, only.shape.operation),
        _ => counted(run.journal.applied.len(), "deviation"),
    }
}

/// The records of the findings. Those of one kind at one line of the application are merged, for the reader.
pub(super) fn findings(found: &[Finding], gate: &Gate, secrets: &Secrets) -> Vec<AppFinding> {
    let mut records: Vec<AppFinding> = Vec::new();
    for one in found {
        let mut record = finding(one, gate, secrets);
        record.merged_into =
            records.iter().position(|earlier| is_same_bug(earlier, &record)).map(|at| at + 1);
        records.push(record);
    }
    records
}

fn is_same_bug(one: &AppFinding, other: &AppFinding) -> bool {
    let [own] = &one.deviations[..] else { return false };
    let [theirs] = &other.deviations[..] else { return false };
    let standing = |finding: &AppFinding| {
        (finding.status, finding.allowed, finding.recorded, finding.new_tests.is_empty())
    };

    let line = line_of_failure(&one.result);
    own.kind == theirs.kind
        && standing(one) == standing(other)
        && line.is_some()
        && line == line_of_failure(&other.result)
}

/// The failures of these tests in a run.
fn failures_of<'r>(tests: &BTreeSet<Test>, run: &'r Run) -> Vec<&'r AppFailure> {
    tests.iter().filter_map(|test| run.report.failed.get(test.name()?)).collect()
}

pub(super) fn finding(found: &Finding, gate: &Gate, secrets: &Secrets) -> AppFinding {
    let run = &found.run;
    let exchanges = run.journal.applied.iter().flat_map(|applied| &applied.exchanges);
    let secrets = &secrets.and(exchanges.flat_map(secrets_in));

    let mut result = run.result.clone();
    let failures = failures_of(&found.tests, run);
    if !failures.iter().map(|failure| failure.test.as_ref()).eq(result.failed_tests.iter().map(Some)) {
        list_failures(&mut result, failures.into_iter());
    }
    result.texts_mut().for_each(|text| *text = secrets.redact(text));

    let new_tests = failures_of(&found.new_tests(gate).unwrap_or_default(), run);
    AppFinding {
        status: found.status,
        allowed: found.is_allowed(gate),
        recorded: found.is_recorded(gate),
        new_tests: new_tests
            .iter()
            .flat_map(|failure| &failure.test)
            .map(|test| secrets.redact(test))
            .collect(),
        merged_into: None,
        deviations: run.rules().iter().filter_map(|rule| record(rule, run, secrets)).collect(),
        with: found.with,
        without: found.without,
        result,
    }
}

/// A rule, with the most suspicious of its requests.
fn record(rule: &Rule, run: &Run, secrets: &Secrets) -> Option<DeviationRecord> {
    let applied = run.hits(rule).min_by_key(|applied| Reverse(suspicion(applied)))?;
    let Rule { effect, shape, filter, numbers } = rule;
    let filter = filter.as_ref().map(|filter| CallFilter {
        fields: filter.fields.names.clone(),
        digits: filter.fields.digits,
        digest: filter.digest,
        repeats: filter.repeats,
    });

    let kind = effect.kind();
    Some(DeviationRecord {
        kind: kind.name.to_owned(),
        effect: effect.name().to_owned(),
        operation: shape.operation.clone(),
        tables: shape.tables.clone(),
        shape: shape.detail.clone(),
        occurrence: applied.hit.number,
        scope: Some(RuleScope { filter, numbers: numbers.clone(), hits: run.hits(rule).count() }),
        explanation: effect.sentence().to_owned(),
        rule: kind.rule.to_owned(),
        source: kind.source.to_owned(),
        remedy: kind.remedy.to_owned(),
        exchanges: applied.exchanges.iter().map(|one| exchange(one, secrets)).collect(),
    })
}

pub(super) fn rule(record: &DeviationRecord) -> anyhow::Result<Rule> {
    let effect = Effect::find(&record.effect)
        .with_context(|| format!("unknown effect `{}`: update growler", record.effect))?;
    let shape = Shape {
        operation: record.operation.clone(),
        tables: record.tables.clone(),
        detail: record.shape.clone(),
    };

    let scope = record.scope.as_ref();
    let numbers = scope.map_or_else(|| vec![record.occurrence], |scope| scope.numbers.clone());
    let filter = scope.and_then(|scope| scope.filter.as_ref()).map(|filter| Filter {
        fields: Arc::new(Fields { names: filter.fields.clone(), digits: filter.digits }),
        digest: filter.digest,
        repeats: filter.repeats,
    });
    Ok(Rule { effect, shape: Arc::new(shape), filter, numbers })
}

pub(super) fn fixed_names(names: &Names) -> FixedNames {
    let Names { tables, attributes, prefixes, varying } = names.clone();
    FixedNames { tables, attributes, prefixes, varying }
}

pub(super) fn precedent(file: &AppFile) -> Precedent {
    let clean = file.baseline.clone().unwrap_or_default();
    match clean.names {
        Some(FixedNames { tables, attributes, prefixes, varying }) => {
            Precedent::Names(Arc::new(Names { tables, attributes, prefixes, varying }))
        }
        None => Precedent::Tables(clean.tables),
    }
}

fn exchange(exchange: &Exchange, secrets: &Secrets) -> ExchangeRecord {
    let text = |body: &Value| {
        let mut body = body.clone();
        redact_json(&mut body, secrets);
        let text = body.to_string();
        text.char_indices()
            .nth(BODY_CHARS)
            .map_or_else(|| text.clone(), |(end, _)| format!("{}…", &text[..end]))
    };
    let response = exchange.response.as_ref();
    let error = response.and_then(|(_, body)| body["__type"].as_str()?.rsplit('#').next());
    ExchangeRecord {
        operation: exchange.operation.clone(),
        retry: exchange.is_retry,
        request: text(&exchange.request),
        status: response.map(|(status, _)| *status),
        error: error.map(str::to_owned),
        response: response.map(|(_, body)| text(body)).unwrap_or_default(),
    }
}
