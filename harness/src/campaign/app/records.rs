//! Converts runs and findings to the records of `app.json`, without secrets, and recorded deviations back.

use std::sync::Arc;

use anyhow::Context;
use growler_results::internal::{AppFile, AppFinding, DeviationRecord, ExchangeRecord, redacted_arguments};
use growler_workloads::internal::{Applied, Deviation, Effect, Exchange, Shape};
use serde_json::Value;

use super::allowance::{Allowance, is_allowed};
use super::redaction::{redact_json, secrets_in};
use super::runner::Application;
use super::search::Finding;
use crate::spec::{Secrets, redacted};
use crate::terminal::counted;

/// What is kept of a body, in characters.
const BODY_CHARS: usize = 4_000;

/// A file that describes only the application.
pub(super) fn description(application: &Application, secrets: &Secrets) -> AppFile {
    let redact = |text: &String| redacted(&secrets.redact(text));
    let command: Vec<_> = redacted_arguments(&application.command).iter().map(redact).collect();
    let set_up = application.set_up.as_ref().map(redact);
    AppFile {
        redacted: command != application.command || set_up != application.set_up,
        command,
        set_up,
        port: application.port,
        junit: application.junit.as_ref().map(|path| path.display().to_string()),
        ..AppFile::default()
    }
}

/// A run's deviations in a few words.
pub(super) fn summary(applied: &[Deviation]) -> String {
    match applied {
        [] => "no deviation".to_owned(),
        [only] => format!("{} on {}", only.effect.kind().name, only.shape.operation),
        all => counted(all.len(), "deviation"),
    }
}

pub(super) fn finding(found: &Finding, allowed: &[Allowance], secrets: &Secrets) -> AppFinding {
    let (applied, is_allowed) = (found.run.applied(), |one: &Deviation| is_allowed(allowed, one));
    // A confirmed set needs each of its members. Otherwise any of them may be the cause.
    let is_confirmed = found.status == growler_results::internal::FindingStatus::Confirmed;
    let is_covered =
        if is_confirmed { applied.iter().any(is_allowed) } else { applied.iter().all(is_allowed) };
    let exchanges = found.run.journal.applied.iter().flat_map(|applied| &applied.exchanges);
    let secrets = &secrets.and(exchanges.flat_map(secrets_in));
    let mut result = found.run.result.clone();
    result.output.iter_mut().chain(&mut result.failed_tests).for_each(|line| *line = secrets.redact(line));
    AppFinding {
        status: found.status,
        allowed: is_covered && !applied.is_empty(),
        deviations: found.run.journal.applied.iter().map(|applied| record(applied, secrets)).collect(),
        with: found.with,
        without: found.without,
        result,
    }
}

fn record(applied: &Applied, secrets: &Secrets) -> DeviationRecord {
    let Deviation { effect, shape, occurrence } = &applied.deviation;
    let kind = effect.kind();
    DeviationRecord {
        kind: kind.name.to_owned(),
        effect: effect.name().to_owned(),
        operation: shape.operation.clone(),
        tables: shape.tables.clone(),
        shape: shape.detail.clone(),
        occurrence: *occurrence,
        explanation: effect.sentence().to_owned(),
        rule: kind.rule.to_owned(),
        source: kind.source.to_owned(),
        remedy: kind.remedy.to_owned(),
        exchanges: applied.exchanges.iter().map(|one| exchange(one, secrets)).collect(),
    }
}

pub(super) fn deviation(record: &DeviationRecord) -> anyhow::Result<Deviation> {
    let effect = Effect::find(&record.effect)
        .with_context(|| format!("unknown effect `{}`: update growler", record.effect))?;
    let shape = Shape {
        operation: record.operation.clone(),
        tables: record.tables.clone(),
        detail: record.shape.clone(),
    };
    Ok(Deviation { effect, shape: Arc::new(shape), occurrence: record.occurrence })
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
