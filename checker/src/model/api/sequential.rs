//! The check `api`: replays each client's requests in the reference model, and reports each cause of a mismatch once.
//!
//! The history holds the trials in which the workload shrank a mismatch. They are checked like other requests, and the last
//! that shows the mismatch again is its counterexample.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::{outcome, request};
use crate::anomaly::dynamodb as names;
use crate::api::{
    Call, Causes, Database, Feature, Features, Kind, Mismatch, Outcome, Recorded, Request, Signature, Trial,
    Verdict,
};
use crate::finding::Finding;
use crate::finding::facts::api::{ApiFacts, Counterexample, compare, headline};
use crate::history::{History, Key, Operation};
use crate::verdict::collector::Findings;
use crate::verdict::{Budget, Check, Report, Usage, judge_by_examining};

/// Server errors after which a feature that was never served counts as unsupported.
const SERVER_ERRORS: u64 = 3;

pub(super) struct Api {
    /// Whether warnings are violations.
    pub(super) is_exact: bool,
}

/// A mismatch, with the simplest requests that are known to show it.
struct Case {
    key: Option<Key>,
    original: Signature,
    shown: Signature,
    /// The features of the suspected request.
    features: Features,
    ops: Vec<u64>,
    counterexample: Counterexample,
    is_reproduced: bool,
}

/// The trial that a client is sending.
struct Attempt {
    trial: Trial,
    /// The items that earlier rounds left, as puts.
    leftovers: Vec<Arc<Request>>,
    steps: Vec<(u64, Arc<Request>)>,
}

#[derive(Default)]
struct Client {
    database: Database,
    attempt: Option<Attempt>,
    /// The index of the last completion.
    free_since: Option<usize>,
}

#[derive(Default)]
struct Replay {
    /// By the index of the operation that had the mismatch.
    cases: BTreeMap<u64, Case>,
    usage: Usage,
    trials: u64,
    /// For each feature, the responses that were checked and the server errors.
    features: BTreeMap<Feature, [u64; 2]>,
    undecided: Vec<String>,
}

impl Check for Api {
    fn name(&self) -> &'static str {
        "api"
    }

    judge_by_examining!();

    fn examine(&self, history: &History<'_>, _: &Budget) -> Report {
        let (mut replay, mut clients) = (Replay::default(), BTreeMap::<_, Client>::new());
        for operation in history.operations() {
            let client = clients.entry(operation.key()).or_default();
            if client.free_since.is_some_and(|end| operation.call < end) {
                return Report::undecided(format!(
                    "event {}: two requests with the same key overlap; check shared items with --model api-concurrent",
                    operation.index
                ));
            }
            client.free_since = operation.ret.or(Some(usize::MAX));
            match request(operation, "api") {
                Ok(recorded) => replay.step(client, operation, &recorded),
                Err(error) => return Report::undecided(error.to_string()),
            }
        }
        replay.report(self.is_exact)
    }
}

impl Client {
    fn follow(&mut self, op: u64, Recorded { request, trial }: &Recorded) {
        let Some(trial) = *trial else { return self.attempt = None };
        let is_same =
            |attempt: &Attempt| (attempt.trial.of, attempt.trial.number) == (trial.of, trial.number);
        let mut attempt = self.attempt.take().filter(is_same).unwrap_or_else(|| {
            let scans = self
                .database
                .tables()
                .map(|table| Call::Search(crate::api::Search::scan(&table.schema.name)));
            let leftovers = scans.flat_map(|scan| self.database.restoration(&scan.into())).collect();
            Attempt { trial, leftovers, steps: Vec::new() }
        });
        match attempt.steps.last_mut().filter(|_| attempt.trial.step == trial.step) {
            Some((last, _)) => *last = op,
            None => attempt.steps.push((op, Arc::clone(request))),
        }
        self.attempt = Some(Attempt { trial, ..attempt });
    }

    fn counterexample(&self, requests: Vec<Arc<Request>>, mismatch: &Mismatch) -> Counterexample {
        let is_used = |name: &str| requests.iter().any(|request| request.tables().any(|table| table == name));
        let tables = self.database.tables().filter(|table| is_used(&table.schema.name));
        let tables: Vec<_> = tables.map(|table| (*table.schema).clone()).collect();
        let mut records = Vec::new();
        if let Some(Call::Poll(poll)) = requests.last().map(|request| &request.call) {
            let mut fresh = Database::default();
            tables.iter().for_each(|schema| fresh.create(schema));
            if requests.iter().all(|request| fresh.assume(request)) {
                records.extend(
                    fresh.table(&poll.table).into_iter().flat_map(|table| table.pending_records().cloned()),
                );
            }
        }
        Counterexample { tables, requests, difference: mismatch.difference.clone(), records }
    }
}

impl Replay {
    fn step(&mut self, client: &mut Client, operation: &Operation<'_>, recorded: &Recorded) {
        let (op, request) = (operation.index, &recorded.request);
        let outcome = outcome(operation.completion).unwrap_or_else(|error| {
            self.undecided
                .push(format!("event {op}: the response to {} is malformed: {error}", operation.f()));
            Outcome::Indeterminate
        });
        client.follow(op, recorded);
        self.trials += u64::from(recorded.trial.is_some());
        let verdict = client.database.observe(op, request, &outcome);
        let is_checked = !matches!(verdict, Verdict::Unchecked);
        self.usage.examined += u64::from(is_checked);
        self.usage.context += u64::from(!is_checked && !matches!(outcome, Outcome::Failed));
        let is_error = matches!(
            operation.completion.and_then(|event| event.error_name()),
            Some("http-500" | "http-501")
        );
        let is_served = matches!(&outcome, Outcome::Response(response) if is_checked && response.is_served());
        for feature in Features::of(request).iter() {
            let counts = self.features.entry(feature).or_default();
            *counts = [counts[0] + u64::from(is_served), counts[1] + u64::from(is_error)];
        }
        match verdict {
            Verdict::Mismatch(mismatch) => self.add(client, operation, &mismatch),
            Verdict::Overdue(mismatch) => self.undecided.push(format!(
                "event {op}: {} of table {} had not caught up at the deadline. It may only be late: --catch-up waits \
                 longer, and --max-lag makes this a violation. {}",
                if mismatch.kind == Kind::WrongIndexEntry { "a global index" } else { "the stream" },
                request.tables().next().map_or("", |table| table),
                compare(&mismatch.difference),
            )),
            Verdict::Agrees | Verdict::Unchecked | Verdict::Lagging | Verdict::Suspect => {}
        }
    }

    fn add(&mut self, client: &Client, operation: &Operation<'_>, mismatch: &Mismatch) {
        let (shown, features) = (Signature::of(mismatch), mismatch.features);
        if let Some(Attempt { trial, leftovers, steps }) = &client.attempt
            && let Some(case) = self.cases.get_mut(&trial.of)
            && mismatch.reproduces(case.original.kind, steps[0].0)
        {
            let (ops, requests): (Vec<_>, Vec<_>) = steps.iter().cloned().unzip();
            let is_seen = |put: &&Arc<Request>| match requests.last().map(|request| &request.call) {
                Some(Call::Search(search)) => put.tables().any(|table| *table == search.table),
                _ => false,
            };
            let requests = leftovers.iter().filter(is_seen).chain(&requests).cloned().collect();
            let counterexample = client.counterexample(requests, mismatch);
            (case.shown, case.features, case.ops, case.counterexample) =
                (shown, features, ops, counterexample);
            case.is_reproduced = true;
            return;
        }
        let case = Case {
            key: operation.key().cloned(),
            original: shown,
            shown,
            features,
            ops: mismatch.origin.into_iter().chain([operation.index]).collect(),
            counterexample: client.counterexample(mismatch.sequence.clone(), mismatch),
            is_reproduced: false,
        };
        self.cases.insert(operation.index, case);
    }

    fn report(self, is_exact: bool) -> Report {
        let mut findings = Findings::new();
        self.undecided.into_iter().for_each(|reason| findings.undecided(reason));
        let mut warnings = BTreeMap::<&str, Vec<String>>::new();
        for (case, count) in group(self.cases.into_values().collect()) {
            if is_exact || case.shown.kind.is_violation() {
                findings.list(case.into_finding(count));
            } else {
                let (title, entry) = case.warning();
                warnings.entry(title).or_default().push(format!("{entry} ({count})"));
            }
        }
        let crashing =
            self.features.iter().filter(|(_, [served, errors])| *served == 0 && *errors >= SERVER_ERRORS);
        for (feature, [_, errors]) in crashing {
            let entries = warnings.entry("features that got only server errors").or_default();
            entries.push(format!("{} ({errors})", feature.name()));
        }
        for (title, entries) in warnings {
            findings.warning(format!("{title}: {}", entries.join("; ")));
        }
        let served = self.features.iter().filter(|(_, [served, _])| *served > 0);
        findings.stat("features", served.map(|(one, [served, _])| (one.name(), *served)).collect::<Value>());
        findings.stat("shrinking_requests", self.trials);
        Report { usage: Some(self.usage), ..findings.report() }
    }
}

/// The simplest case of each cause, and the number of its cases.
fn group(mut cases: Vec<Case>) -> Vec<(Case, u64)> {
    cases.sort_by_key(|case| {
        (!case.is_reproduced, case.features.iter().count(), case.counterexample.requests.len())
    });
    let (mut causes, mut groups) = (Causes::default(), Vec::<(Case, u64)>::new());
    let mut unexplained = BTreeMap::<Kind, usize>::new();
    for case in cases {
        let group = match case.is_reproduced {
            true => causes.add(case.original, case.shown),
            false => causes
                .find(case.shown)
                .unwrap_or_else(|| *unexplained.entry(case.shown.kind).or_insert(groups.len())),
        };
        match groups.get_mut(group) {
            Some((_, count)) => *count += 1,
            None => groups.push((case, 1)),
        }
    }
    groups
}

impl Case {
    fn into_finding(self, count: u64) -> Finding {
        let Self { key, shown: Signature { kind, .. }, features, ops, counterexample, is_reproduced, .. } =
            self;
        let name = match kind {
            Kind::WrongItem => names::WRONG_ITEM,
            Kind::RejectedRequestApplied => names::REJECTED_REQUEST_APPLIED,
            Kind::WrongConditionResult => names::WRONG_CONDITION_RESULT,
            Kind::WrongWriteResult => names::WRONG_WRITE_RESULT,
            Kind::WrongReadResult => names::WRONG_READ_RESULT,
            Kind::WrongIndexEntry => names::WRONG_INDEX_ENTRY,
            Kind::WrongStreamContent => names::WRONG_STREAM_CONTENT,
            Kind::MissingTable => names::MISSING_TABLE,
            Kind::InvalidRequestAccepted(_) => names::INVALID_REQUEST_ACCEPTED,
            Kind::ValidRequestRejected => names::VALID_REQUEST_REJECTED,
            Kind::WrongErrorType(_) => names::WRONG_ERROR_TYPE,
        };
        let facts = ApiFacts::Mismatch { kind, features, reproduced: is_reproduced, counterexample };
        Finding { count, ..Finding::new(name, key.as_ref(), ops, facts) }
    }

    /// The title of its list of warnings, and its entry there.
    fn warning(&self) -> (&'static str, String) {
        let actual = self.counterexample.difference.actual.as_str().unwrap_or("ignored");
        let operation = self.counterexample.requests.last().map_or("", |request| request.operation());
        match self.shown.kind {
            Kind::InvalidRequestAccepted(reason) => {
                ("invalid requests that were accepted", format!("{operation} with {}", reason.describe()))
            }
            Kind::ValidRequestRejected => {
                ("valid requests that were rejected", format!("{}: {actual}", self.features))
            }
            Kind::WrongErrorType(Some(reason)) => (
                "errors of another type than DynamoDB's",
                format!("{operation} with {}: {actual}", reason.describe()),
            ),
            kind => (
                "errors of another type than DynamoDB's",
                format!("{}: {actual}", headline(kind, self.features)),
            ),
        }
    }
}
