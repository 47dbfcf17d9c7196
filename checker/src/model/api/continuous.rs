//! The check `api` for a history without *cases* (short, independent sequences of requests), in which each
//! client keeps its tables throughout.
//!
//! A *mismatch* is a response that differs from that of the *reference model*, growler's own implementation of DynamoDB's API.
//! A *feature* is a part of that API which a request uses.
//!
//! The history may hold *trials*: sequences of requests that a client sent to shrink a mismatch. Their requests are
//! checked like any others. The last trial that reproduces the mismatch becomes its counterexample.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::request;
use super::summary::Summary;
use crate::api::{
    Aspect, Call, Database, Difference, Failure, Features, Item, Kind, Mismatch, Recorded, Request, Search,
    Support, Text, Trial, Verdict, group_by_features,
};
use crate::collections::index_sort::IndexSort;
use crate::history::{History, Operation};
use crate::verdict::Report;

/// The trial that a client is sending.
struct OpenTrial {
    trial: Trial,
    /// Puts that recreate the items which existed when the trial began.
    leftovers: Vec<Arc<Request>>,
    steps: Vec<(u64, Arc<Request>)>,
}

#[derive(Default)]
struct Client {
    database: Database,
    open: Option<OpenTrial>,
    /// The position at which the client's last request completed, or `usize::MAX` if it never did.
    free_since: Option<usize>,
}

struct Replay {
    summary: Summary,
    /// The kind of each mismatch and its best counterexample, by the index of its operation.
    failures: BTreeMap<u64, (Kind, Failure)>,
    /// For each set of features, the first valid request that got a server error before any fault.
    errors: BTreeMap<Features, Failure>,
    /// Each `(table, index)` whose last read lagged. An entry without an index stands for the table's stream.
    lagging: BTreeSet<(Text, Option<Text>)>,
}

pub(super) fn check(history: &History<'_>, is_exact: bool) -> Report {
    let summary = Summary::new(history, is_exact);
    let mut replay =
        Replay { summary, failures: BTreeMap::new(), errors: BTreeMap::new(), lagging: BTreeSet::new() };
    let mut clients = BTreeMap::<_, Client>::new();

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

    for table in clients.values().flat_map(|client| client.database.tables()).filter(|table| table.is_stale())
    {
        replay.summary.findings.undecided(format!(
            "the final state of table {} is unchecked: no Scan of it succeeded after the model lost track",
            table.schema.name
        ));
    }
    replay.report(history)
}

impl Client {
    /// Records the request at event index `op` as a step of its trial, which becomes the open one. A retry of the last step
    /// only updates that step's index. A request that is part of no trial closes the open one.
    fn follow(&mut self, op: u64, Recorded { request, trial, .. }: &Recorded) {
        let Some(trial) = *trial else { return self.open = None };
        let same =
            self.open.take().filter(|open| (open.trial.of, open.trial.number) == (trial.of, trial.number));
        let mut open = same.unwrap_or_else(|| {
            let scans = self.database.tables().map(|table| Call::Search(Search::scan(&table.schema.name)));
            let leftovers = scans.flat_map(|scan| self.database.restoration(&scan.into())).collect();
            OpenTrial { trial, leftovers, steps: Vec::new() }
        });

        match open.steps.last_mut().filter(|_| open.trial.step == trial.step) {
            Some((last, _)) => *last = op,
            None => open.steps.push((op, Arc::clone(request))),
        }
        self.open = Some(OpenTrial { trial, ..open });
    }

    /// Turns `mismatch`, found at event index `op`, into a failure. Its counterexample is the sequence of requests that the
    /// reference model suspects.
    fn failure(&self, op: u64, mismatch: &Mismatch) -> Failure {
        let ops = mismatch.origin.into_iter().chain([op]).collect();
        Failure::new(&self.database, mismatch, mismatch.sequence.clone(), ops)
    }

    /// A failure whose counterexample is the requests of a trial. If they touched an item from before the trial, a put
    /// of that item is prepended. That put was never sent, so the failure then does not count as reproduced.
    fn failure_in(&self, open: &OpenTrial, mismatch: &Mismatch) -> Failure {
        let (ops, sent): (Vec<_>, Vec<_>) = open.steps.iter().cloned().unzip();
        let met = open.leftovers.iter().filter(|put| sent.iter().any(|request| self.meets(request, put)));
        let requests: Vec<_> = met.chain(&sent).cloned().collect();

        Failure {
            is_reproduced: requests.len() == sent.len(),
            ..Failure::new(&self.database, mismatch, requests, ops)
        }
    }

    /// Whether `request` may read or write the item that `put` writes.
    fn meets(&self, request: &Request, put: &Request) -> bool {
        let Some(left) = put.writes().first() else { return false };
        let is_left = |table: &Text, key: &Item| {
            *table == left.table
                && self.database.table(table).is_some_and(|table| table.schema.key.extract(key) == left.key)
        };

        matches!(&request.call, Call::Search(search) if search.table == left.table)
            || request.writes().iter().any(|write| is_left(&write.table, &write.key))
            || request.gets().iter().any(|get| is_left(&get.table, &get.key))
    }
}

impl Replay {
    fn step(&mut self, client: &mut Client, operation: &Operation<'_>, recorded: &Recorded) {
        let op = operation.index;
        let request = &recorded.request;
        let outcome = self.summary.outcome(operation);

        client.follow(op, recorded);
        let verdict = client.database.observe(op, request, &outcome);
        self.summary.shrinking_requests += u64::from(recorded.trial.is_some());
        self.summary.count(request, &outcome, &verdict);
        self.note_server_error(client, operation, request);
        self.note_lag(request, &verdict);

        match verdict {
            Verdict::Mismatch(mismatch) => self.add(client, op, &mismatch),
            Verdict::Overdue(mismatch) => self.summary.add_overdue(&client.failure(op, &mismatch)),
            Verdict::Agrees | Verdict::Unchecked | Verdict::Lagging | Verdict::Suspect => {}
        }
    }

    fn note_lag(&mut self, request: &Request, verdict: &Verdict) {
        let follower = match &request.call {
            Call::Search(search) if search.rounds > 0 => (search.table.clone(), search.index.clone()),
            Call::Poll(poll) => (poll.table.clone(), None),
            _ => return,
        };

        match verdict {
            Verdict::Unchecked => {}
            Verdict::Lagging => _ = self.lagging.insert(follower),
            _ => _ = self.lagging.remove(&follower),
        }
    }

    fn note_server_error(&mut self, client: &Client, operation: &Operation<'_>, request: &Arc<Request>) {
        let Some(completion) = operation.completion else { return };
        let Some(error) = completion.error_name().filter(|name| Support::is_server_error(name)) else {
            return;
        };
        // A fault may cause such an error, and so may an invalid request.
        if self.summary.is_after_a_fault(completion.index) || client.database.invalidity(request).is_some() {
            return;
        }

        let features = Features::of(request);
        self.summary.support.count(features, false);
        self.summary.warn(
            "valid requests that ended in a server error",
            format!("{} with {error}", request.operation()),
            1,
        );

        self.errors.entry(features).or_insert_with(|| {
            let expected = vec!["success".into()];
            let difference =
                Difference { aspect: Aspect::Outcome, member: None, expected, actual: error.into() };
            let sequence = [client.database.restoration(request), vec![Arc::clone(request)]].concat();
            client.failure(
                operation.index,
                &Mismatch { kind: Kind::ValidRequestRejected, difference, origin: None, features, sequence },
            )
        });
    }

    /// For each feature that only ever got server errors: the failure of its request with the fewest features, and the number
    /// of errors, most errors first. Removes the feature's requests from `self.errors`, so that a request with several such
    /// features is reported once.
    fn failing_features(&mut self) -> Vec<(Failure, u64)> {
        let mut failing: Vec<_> = self.summary.support.failing().collect();
        failing.index_sort_by_key(|(_, count)| std::cmp::Reverse(*count));

        let simplest = |(features, count): (Features, u64)| {
            let explained = self.errors.extract_if(.., |all, _| all.includes(features));
            let (_, failure) = explained.min_by_key(|(all, _)| all.iter().count())?;
            Some((Failure { features, ..failure }, count))
        };
        failing.into_iter().filter_map(simplest).collect()
    }

    fn add(&mut self, client: &Client, op: u64, mismatch: &Mismatch) {
        if let Some(open) = &client.open
            && let Some((original, failure)) = self.failures.get_mut(&open.trial.of)
            && mismatch.reproduces(*original, open.steps[0].0)
        {
            *failure = client.failure_in(open, mismatch);
        } else {
            self.failures.insert(op, (mismatch.kind, client.failure(op, mismatch)));
        }
    }

    fn report(mut self, history: &History<'_>) -> Report {
        for (_, failure) in self.failures.values_mut() {
            failure.kind = self.summary.certain_kind(failure);
        }

        let failing = self.failing_features();
        let groups = group_by_features(self.failures.values().map(|(_, failure)| failure));
        for (failure, count) in
            groups.into_iter().chain(failing.iter().map(|(failure, count)| (failure, *count)))
        {
            let last =
                history.operations().iter().find(|operation| failure.ops.last() == Some(&operation.index));
            self.summary.add(failure, count, last.and_then(Operation::key), None);
        }

        if !self.lagging.is_empty() {
            let count = self.lagging.len();
            self.summary.findings.blind_spot(&format!(
                "{count} global indexes or streams had not caught up when they were last read"
            ));
        }
        self.summary.report()
    }
}
