//! Turns the failures of the check `api` into findings and notes.
//!
//! A *case* is a short sequence of requests, and a *failure* is a response that differs from DynamoDB's. It is a *violation* if
//! data is wrong, and otherwise a *warning*. A *feature* is a part of the API that a request uses.
//!
//! In `results.json`, `checks.api.stats.cases` counts the cases, and `checks.api.stats.features` the served requests for
//! each feature. A finding's `count` is the number of its cases, and `facts.counterexample.source.cases` lists them.

use std::collections::BTreeMap;

use serde_json::Value;

use super::outcome;
use crate::api::{
    Call, Database, ExpectedRecord, Failure, Features, Kind, Outcome, Request, Source, Support, Verdict,
};
use crate::finding::Finding;
use crate::finding::facts::api::{ApiFacts, Counterexample, compare, headline};
use crate::history::{History, Key, Operation, Process};
use crate::verdict::collector::Findings;
use crate::verdict::stats::Stat;
use crate::verdict::{Report, Usage};

pub(super) struct Summary {
    pub(super) findings: Findings,
    pub(super) support: Support,
    pub(super) shrinking_requests: u64,
    /// The indexes of the nemesis' first and last events.
    pub(super) faults: Option<[u64; 2]>,
    /// Whether warnings are violations.
    is_exact: bool,
    /// The count of each warning, by the title of its note.
    warnings: BTreeMap<&'static str, BTreeMap<String, u64>>,
    usage: Usage,
}

impl Summary {
    pub(super) fn new(history: &History<'_>, is_exact: bool) -> Self {
        let mut of_nemesis = history.events().iter().filter(|event| event.process == Process::Nemesis);
        let faults =
            of_nemesis.next().map(|first| [first.index, of_nemesis.next_back().unwrap_or(first).index]);

        Self {
            findings: Findings::new(),
            support: Support::default(),
            shrinking_requests: 0,
            faults,
            is_exact,
            warnings: BTreeMap::new(),
            usage: Usage::default(),
        }
    }

    /// How an operation ended. A malformed response counts as indeterminate, and makes the result unknown.
    pub(super) fn outcome(&mut self, operation: &Operation<'_>) -> Outcome {
        outcome(operation.completion).unwrap_or_else(|error| {
            let reason =
                format!("event {}: the response to {} is malformed: {error}", operation.index, operation.f());
            self.findings.undecided(reason);
            Outcome::Indeterminate
        })
    }

    pub(super) fn count(&mut self, request: &Request, outcome: &Outcome, verdict: &Verdict) {
        let is_checked = !matches!(verdict, Verdict::Unchecked);
        self.usage.examined += u64::from(is_checked);
        self.usage.context += u64::from(!is_checked && !matches!(outcome, Outcome::Failed));

        if matches!(outcome, Outcome::Response(response) if response.is_served()) {
            self.support.count(Features::of(request), true);
        }
    }

    pub(super) fn is_after_a_fault(&self, index: u64) -> bool {
        self.faults.is_some_and(|[first, _]| index > first)
    }

    pub(super) fn is_violation(&self, failure: &Failure) -> bool {
        !failure.is_overdue && (self.is_exact || failure.kind.is_violation())
    }

    /// The kind under which a failure is reported. After a fault, `RejectedRequestApplied` becomes `WrongItem` unless
    /// the failure was reproduced, since the fault may have changed the item instead of the rejected request.
    pub(super) fn certain_kind(&self, failure: &Failure) -> Kind {
        let is_doubtful =
            !failure.is_reproduced && failure.ops.last().is_some_and(|op| self.is_after_a_fault(*op));
        if failure.kind == Kind::RejectedRequestApplied && is_doubtful {
            Kind::WrongItem
        } else {
            failure.kind
        }
    }

    pub(super) fn finding(&self, failure: &Failure, key: Option<&Key>, source: Option<Source>) -> Finding {
        let counterexample = Counterexample {
            tables: failure.tables.iter().map(|schema| (**schema).clone()).collect(),
            requests: failure.requests.clone(),
            irregular: failure.irregular.clone(),
            difference: failure.difference.clone(),
            records: expected_records(failure).unwrap_or_default(),
            source,
        };

        let kind = self.certain_kind(failure);
        let facts = ApiFacts::Mismatch {
            kind,
            features: failure.features,
            reproduced: failure.is_reproduced,
            counterexample,
        };
        Finding::new(kind.name(), key, failure.ops.clone(), facts)
    }

    /// Reports a failure that represents `count` similar ones: as a finding if it is a violation, or else as a warning. Only a
    /// finding uses `key`, the key of its operations, and `source`, the cases that it came from.
    pub(super) fn add(&mut self, failure: &Failure, count: u64, key: Option<&Key>, source: Option<Source>) {
        if self.is_violation(failure) {
            self.findings.list(Finding { count, ..self.finding(failure, key, source) });
        } else {
            let (title, entry) = warning(failure);
            self.warn(title, entry, count);
        }
    }

    pub(super) fn warn(&mut self, title: &'static str, entry: String, count: u64) {
        *self.warnings.entry(title).or_default().entry(entry).or_default() += count;
    }

    pub(super) fn add_overdue(&mut self, failure: &Failure) {
        self.findings.undecided(format!(
            "event {}: {} of table {} had not caught up at the deadline. It may only be late: --catch-up waits \
             longer, and --max-lag makes this a violation. {}",
            failure.ops.last().unwrap_or(&0),
            if failure.kind == Kind::WrongIndexEntry { "a global index" } else { "the stream" },
            failure.requests.last().and_then(|read| read.tables().next()).map_or("", |table| table),
            compare(&failure.difference),
        ));
    }

    pub(super) fn report(mut self) -> Report {
        for (title, entries) in self.warnings {
            let entries: Vec<_> = entries.iter().map(|(entry, count)| with_others(entry, *count)).collect();
            self.findings.warning(format!("{title}: {}", entries.join("; ")));
        }

        let served = self.support.served().into_iter().map(|(feature, count)| (feature.name(), count));
        self.findings.stat(Stat::FEATURES.name(), served.collect::<Value>());
        self.findings.stat("shrinking_requests", self.shrinking_requests);
        Report { usage: Some(self.usage), ..self.findings.report() }
    }
}

/// Appends " (n like it)" to a warning's `entry` if `count`, the number of requests that failed alike, is more than one. n is
/// `count - 1`.
fn with_others(entry: &str, count: u64) -> String {
    if count > 1 { format!("{entry} ({} like it)", count - 1) } else { entry.to_owned() }
}

/// The stream records that the failure's requests must cause, found by replaying them on empty tables. `None` if the last
/// request does not read a stream, or if the effect of some request is unspecified.
fn expected_records(failure: &Failure) -> Option<Vec<ExpectedRecord>> {
    let Call::Poll(poll) = &failure.requests.last()?.call else { return None };
    let mut fresh = Database::default();
    failure.tables.iter().for_each(|schema| fresh.create(schema));

    let is_specified = failure.requests.iter().all(|request| fresh.assume(request));
    Some(fresh.table(&poll.table).filter(|_| is_specified)?.pending_records().cloned().collect())
}

/// For a failure that is only a warning: the title of the note that lists it, and its entry in that note.
fn warning(failure: &Failure) -> (&'static str, String) {
    const OTHER_ERRORS: &str = "errors of another type than DynamoDB's";
    let actual = failure.difference.actual.as_str().unwrap_or("ignored");
    let operation = failure.requests.last().map_or("", |request| request.operation());

    match failure.kind {
        Kind::InvalidRequestAccepted(reason) => {
            ("invalid requests that were accepted", format!("{operation} with {}", reason.describe()))
        }
        Kind::ValidRequestRejected => (
            "valid requests that were rejected",
            format!("{}: {actual}", failure.features.rejected_request()),
        ),
        Kind::WrongResponseShape => (
            "responses of another shape than DynamoDB's",
            format!("{operation}: {}", compare(&failure.difference)),
        ),
        Kind::WrongErrorType(Some(reason)) => {
            (OTHER_ERRORS, format!("{operation} with {}: {actual}", reason.describe()))
        }
        kind => (OTHER_ERRORS, format!("{}: {actual}", headline(kind, failure.features))),
    }
}
