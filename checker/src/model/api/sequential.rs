//! The check `api`: replays each client's requests in the reference model, and reports each cause of a mismatch once.
//!
//! The history holds the trials in which the workload shrank a mismatch. They are checked like other requests, and the last
//! that shows the mismatch again is its counterexample.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::{outcome, request};
use crate::anomaly::dynamodb as names;
use crate::api::{
    Aspect, Call, Causes, Database, Difference, Features, Item, Kind, Mismatch, Outcome, Recorded, Request,
    Search, Signature, Support, Text, Trial, Verdict,
};
use crate::collections::index_sort::IndexSort;
use crate::finding::Finding;
use crate::finding::facts::api::{ApiFacts, Counterexample, compare, headline};
use crate::history::{History, Key, Operation, Process};
use crate::verdict::collector::Findings;
use crate::verdict::{Budget, Check, Report, Usage, judge_by_examining};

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
    support: Support,
    /// The first valid request with these features that got a server error before any fault.
    failures: BTreeMap<Features, Case>,
    /// The number of all such requests, by operation and error.
    errors: BTreeMap<String, u64>,
    /// The index of the nemesis' first event.
    first_fault: Option<u64>,
    /// The tables and indexes whose last read lagged. No index means the stream.
    lagging: BTreeSet<(Text, Option<Text>)>,
    undecided: Vec<String>,
}

impl Check for Api {
    fn name(&self) -> &'static str {
        "api"
    }

    judge_by_examining!();

    fn examine(&self, history: &History<'_>, _: &Budget) -> Report {
        let first_fault =
            history.events().iter().find(|event| event.process == Process::Nemesis).map(|event| event.index);
        let (mut replay, mut clients) =
            (Replay { first_fault, ..Replay::default() }, BTreeMap::<_, Client>::new());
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
        for table in
            clients.values().flat_map(|client| client.database.tables()).filter(|table| table.is_stale())
        {
            replay.undecided.push(format!("the final state of table {} is unchecked: no Scan of it succeeded after the model lost track", table.schema.name));
        }
        // A fault may have changed the item, unless the rejected request did so again in a trial.

        for (_, case) in replay.cases.range_mut(first_fault.unwrap_or(u64::MAX)..) {
            if case.shown.kind == Kind::RejectedRequestApplied && !case.is_reproduced {
                case.shown.kind = Kind::WrongItem;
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
            let scans = self.database.tables().map(|table| Call::Search(Search::scan(&table.schema.name)));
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
        self.count_features(client, operation, request, &outcome);
        let follower = match &request.call {
            Call::Search(search) if search.rounds > 0 => Some((search.table.clone(), search.index.clone())),
            Call::Poll(poll) => Some((poll.table.clone(), None)),
            _ => None,
        };
        if let Some(follower) = follower.filter(|_| is_checked) {
            _ = if matches!(verdict, Verdict::Lagging) {
                self.lagging.insert(follower)
            } else {
                self.lagging.remove(&follower)
            };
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

    fn count_features(
        &mut self,
        client: &Client,
        operation: &Operation<'_>,
        request: &Arc<Request>,
        outcome: &Outcome,
    ) {
        let features = Features::of(request);
        if matches!(outcome, Outcome::Response(response) if response.is_served()) {
            return self.support.count(features, true);
        }
        let error = operation.completion.and_then(|event| event.error_name());
        let Some(error) = error.filter(|name| Support::is_server_error(name)) else { return };
        // A fault may cause such an error, and so may an invalid request.
        if self.first_fault.is_some_and(|fault| operation.completion.is_some_and(|event| event.index > fault))
            || client.database.invalidity(request).is_some()
        {
            return;
        }
        self.support.count(features, false);
        *self.errors.entry(format!("{} with {error}", request.operation())).or_default() += 1;
        self.failures.entry(features).or_insert_with(|| {
            let expected = vec!["success".into()];
            let difference =
                Difference { aspect: Aspect::Outcome, member: None, expected, actual: error.into() };
            let sequence = [client.database.restoration(request), vec![Arc::clone(request)]].concat();
            Case::new(
                client,
                operation,
                &Mismatch { kind: Kind::ValidRequestRejected, difference, origin: None, features, sequence },
            )
        });
    }

    /// For each feature that only ever got server errors, its simplest request. One request may have several such features.
    fn failing(&mut self) -> Vec<(Case, u64)> {
        let mut failing: Vec<_> = self.support.failing().collect();
        failing.index_sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        let case = |(features, count): (Features, u64)| {
            let explained = self.failures.extract_if(.., |all, _| all.includes(features));
            let (_, case) = explained.min_by_key(|(all, _)| all.iter().count())?;
            Some((Case { features, ..case }, count))
        };
        failing.into_iter().filter_map(case).collect()
    }

    fn add(&mut self, client: &Client, operation: &Operation<'_>, mismatch: &Mismatch) {
        let (shown, features) = (Signature::of(mismatch), mismatch.features);
        if let Some(Attempt { trial, leftovers, steps }) = &client.attempt
            && let Some(case) = self.cases.get_mut(&trial.of)
            && mismatch.reproduces(case.original.kind, steps[0].0)
        {
            let (ops, requests): (Vec<_>, Vec<_>) = steps.iter().cloned().unzip();
            let is_seen = |put: &&Arc<Request>| {
                let Some(left) = put.writes().first() else { return false };
                let is_left = |table: &Text, key: &Item| {
                    let schema = client.database.table(table).map(|table| &table.schema);
                    *table == left.table && schema.is_some_and(|schema| schema.key.extract(key) == left.key)
                };
                requests.iter().any(|request| {
                    matches!(&request.call, Call::Search(search) if search.table == left.table)
                        || request.writes().iter().any(|write| is_left(&write.table, &write.key))
                        || request.gets().iter().any(|get| is_left(&get.table, &get.key))
                })
            };
            let requests = leftovers.iter().filter(is_seen).chain(&requests).cloned().collect();
            let counterexample = client.counterexample(requests, mismatch);
            (case.shown, case.features, case.ops, case.counterexample) =
                (shown, features, ops, counterexample);
            case.is_reproduced = true;
            return;
        }
        self.cases.insert(operation.index, Case::new(client, operation, mismatch));
    }

    fn report(mut self, is_exact: bool) -> Report {
        let mut findings = Findings::new();
        std::mem::take(&mut self.undecided).into_iter().for_each(|reason| findings.undecided(reason));
        let mut warnings = BTreeMap::<&str, Vec<String>>::new();
        let failing = self.failing();
        for (what, count) in &self.errors {
            warnings
                .entry("valid requests that ended in a server error")
                .or_default()
                .push(format!("{what} ({count})"));
        }
        for (case, count) in group(self.cases.into_values().collect()).into_iter().chain(failing) {
            if is_exact || case.shown.kind.is_violation() {
                findings.list(case.into_finding(count));
            } else {
                let (title, entry) = case.warning();
                warnings.entry(title).or_default().push(format!("{entry} ({count})"));
            }
        }
        if !self.lagging.is_empty() {
            findings.blind_spot(&format!(
                "{} global indexes or streams had not caught up when they were last read",
                self.lagging.len()
            ));
        }
        for (title, entries) in warnings {
            findings.warning(format!("{title}: {}", entries.join("; ")));
        }
        findings.stat(
            "features",
            self.support.served().into_iter().map(|(one, count)| (one.name(), count)).collect::<Value>(),
        );
        findings.stat("shrinking_requests", self.trials);
        Report { usage: Some(self.usage), ..findings.report() }
    }
}

/// The simplest case of each cause, and the number of its cases.
fn group(mut cases: Vec<Case>) -> Vec<(Case, u64)> {
    cases.index_sort_by_key(|case| {
        (!case.is_reproduced, case.features.iter().count(), case.counterexample.requests.len())
    });
    let (mut causes, mut groups) = (Causes::default(), Vec::<(Case, u64)>::new());
    let mut unexplained = BTreeMap::<(Kind, Features), usize>::new();
    for case in cases {
        let Signature { kind, features } = case.shown;
        // After a wrong record or item, the model may expect the wrong records.
        let is_aftermath = |(known, _): &(Case, u64)| {
            use Kind::{RejectedRequestApplied, WrongItem, WrongStreamContent};
            kind == WrongStreamContent
                && matches!(known.shown.kind, WrongStreamContent | WrongItem | RejectedRequestApplied)
        };
        let group = match case.is_reproduced {
            true => causes.add(case.original, case.shown),
            false => causes.find(case.shown).or_else(|| groups.iter().position(is_aftermath)).unwrap_or_else(
                || {
                    // Wrong data that comes and goes is about faults or timing, not about the request's details.
                    let details = if kind.is_violation() { Features::NONE } else { features.operations() };
                    *unexplained.entry((kind, details)).or_insert(groups.len())
                },
            ),
        };
        match groups.get_mut(group) {
            Some((_, count)) => *count += 1,
            None => groups.push((case, 1)),
        }
    }
    groups
}

impl Case {
    fn new(client: &Client, operation: &Operation<'_>, mismatch: &Mismatch) -> Self {
        let signature = Signature::of(mismatch);
        Self {
            key: operation.key().cloned(),
            original: signature,
            shown: signature,
            features: mismatch.features,
            ops: mismatch.origin.into_iter().chain([operation.index]).collect(),
            counterexample: client.counterexample(mismatch.sequence.clone(), mismatch),
            is_reproduced: false,
        }
    }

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
            Kind::InvalidWriteDestroyedData(_) => names::INVALID_WRITE_DESTROYED_DATA,
            Kind::WrongResponseShape => names::WRONG_RESPONSE_SHAPE,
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
            Kind::WrongResponseShape => (
                "responses of another shape than DynamoDB's",
                format!("{operation}: {}", compare(&self.counterexample.difference)),
            ),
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
