//! Derives the requests that performance figures count from a history's operations. One request, such as a batch, may be several
//! operations. The requests of a long history, one that does not fit in memory, are stored in its temporary file.

use std::ops::Range;

use growler_checker::collections::histogram::Histogram;
use growler_checker::dynamodb::error_class::ErrorClass;
use growler_checker::history::{Event, EventType, Key, Number, Operation, Outcome};
use growler_checker::verdict::features::EXPIRY;
use rustc_hash::FxHashMap;
use serde_json::Value;

use super::tape::{Tape, word};

const RECORD_BYTES: usize = 40;

/// The errors that mark an operation as not being a request that a client sent and waited for.
const NO_REQUEST: [&str; 3] = ["unsent", "cap-reached", "duplicate-delivery"];

/// One request, or one that was scheduled but never sent. Times are ns since the run began.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Request {
    /// Its index in [`Requests::kinds`].
    pub(crate) kind: usize,
    /// When it should have been sent.
    pub(crate) due_ns: u64,
    /// When it was sent; for an unsent one, when it was due.
    pub(crate) sent_ns: u64,
    /// When it ended; for one that never did, when the load ended.
    pub(crate) end_ns: u64,
    pub(crate) is_served: bool,
    pub(crate) is_throttled: bool,
    pub(crate) is_indeterminate: bool,
    /// Whether it went to the noisy table of `noisy-neighbour`.
    pub(crate) is_noisy: bool,
    pub(crate) origin: Origin,
    /// For a request that was not served, its error and its node, as indexes into [`Requests::labels`].
    pub(crate) cause: u16,
    pub(crate) node: u16,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// One of the `--concurrency` clients sent it.
    Client,
    /// It was part of a burst, a surge or the noise, so its latency and outcome say nothing about ordinary clients.
    Extra,
    /// It was still waiting for a free client when the load ended.
    Backlog,
}

impl Request {
    fn encode(&self) -> [[u8; 8]; 5] {
        let flags = [
            self.is_served,
            self.is_throttled,
            self.is_noisy,
            self.origin == Origin::Extra,
            self.is_indeterminate,
        ];
        let flags = flags.into_iter().rfold(0, |bits, flag| bits << 1 | u64::from(flag));
        let rest = u64::from(self.cause) << 32 | u64::from(self.node) << 16 | flags;
        [self.kind as u64, self.due_ns, self.sent_ns, self.end_ns, rest].map(u64::to_le_bytes)
    }

    fn decode(record: &[u8; RECORD_BYTES]) -> Self {
        let rest = word(record, 4);
        Self {
            kind: word(record, 0) as usize,
            due_ns: word(record, 1),
            sent_ns: word(record, 2),
            end_ns: word(record, 3),
            is_served: rest & 1 != 0,
            is_throttled: rest & 2 != 0,
            is_noisy: rest & 4 != 0,
            is_indeterminate: rest & 16 != 0,
            origin: if rest & 8 == 0 { Origin::Client } else { Origin::Extra },
            cause: (rest >> 32) as u16,
            node: (rest >> 16) as u16,
        }
    }
}

/// What a run's `test.json` records about its clients. A bare history, which has no run, gets the default.
#[derive(Debug, Clone, Default)]
pub(crate) struct Clients {
    /// The number of ordinary clients (`--concurrency`). Extra clients are numbered after them.
    pub(crate) workers: Option<u64>,
    /// What each new session adds to a client's number, or 0 without sessions.
    pub(crate) session_step: u64,
    /// The number of the first of the nodes' read-only clients, which no figure counts.
    pub(crate) first_reader: Option<u64>,
    /// With `leader-only`, the clients that are deliberately pinned to one node, whether or not it is the leader.
    pub(crate) deliberate: Vec<Range<u64>>,
    pub(crate) noisy_prefix: Option<String>,
    /// When the load ended.
    pub(crate) end_ns: Option<u64>,
    /// When the final reads began.
    pub(crate) final_reads_ns: Option<u64>,
}

impl Clients {
    pub(crate) fn is_deliberate(&self, event: &Event) -> bool {
        let Some(client) = event.session() else { return false };
        self.deliberate
            .iter()
            .any(|range| range.contains(&client.checked_rem(self.session_step).unwrap_or(client)))
    }
}

/// The requests that a history's clients sent, with the tables of names that they refer to.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    pub(crate) kinds: Vec<String>,
    pub(crate) labels: Vec<String>,
    pub(crate) open_loop: bool,
    /// From the first invocation to just after the last event.
    span: Option<Range<u64>>,
    has_times: bool,
    /// For a long history, the requests that have been moved to disk. `newer` has the rest.
    older: Option<Tape>,
    older_count: usize,
    newer: Vec<Request>,
}

impl Requests {
    pub(crate) fn of(operations: &[Operation<'_>], clients: Clients) -> Self {
        let mut collector = RequestCollector::new(clients, None);
        collector.add(operations);
        collector.finish()
    }

    pub(crate) fn count(&self) -> usize {
        self.older_count + self.newer.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Request> {
        let decode = |block: Vec<u8>| block.as_chunks().0.iter().map(Request::decode).collect::<Vec<_>>();
        self.older.iter().flat_map(Tape::blocks).flat_map(decode).chain(self.newer.iter().copied())
    }

    /// The period that the operations span. `None` if none has a duration, as in a history without times.
    pub(crate) fn span(&self) -> Option<Range<u64>> {
        self.span.clone().filter(|_| self.has_times)
    }

    /// An empty histogram for their latencies, which is exact unless the history is long.
    pub(crate) fn histogram(&self) -> Histogram {
        if self.older.is_some() { Histogram::fine() } else { Histogram::default() }
    }
}

#[derive(Default)]
pub(super) struct RequestCollector {
    clients: Clients,
    requests: Requests,
    kinds: FxHashMap<String, usize>,
    labels: FxHashMap<String, usize>,
    /// For each client, the range of events from the invocation of its last request to its completion, and that request's number.
    last: FxHashMap<u64, (Range<u64>, usize)>,
    /// The number of the first request of the last chunk.
    chunk_start: usize,
}

impl RequestCollector {
    pub(super) fn new(clients: Clients, older: Option<Tape>) -> Self {
        Self { clients, requests: Requests { older, ..Requests::default() }, ..Self::default() }
    }

    /// Adds the requests among the next chunk of operations, and extends the history's time span by all of the operations.
    pub(super) fn add(&mut self, operations: &[Operation<'_>]) {
        self.chunk_start = self.requests.count();
        self.requests.newer.reserve(operations.len());
        for op in operations {
            let end_ns = op.last_event_ns();
            let span = self.requests.span.get_or_insert(op.start_ns()..end_ns);
            *span = span.start.min(op.start_ns())..span.end.max(end_ns.saturating_add(1));
            self.requests.has_times |= end_ns > op.start_ns();
            self.requests.open_loop |= op.invocation.intended.is_some();
        }
        operations.iter().filter(|op| is_request(op)).for_each(|op| self.add_one(op));
    }

    /// Adds an operation as a new request, or merges it into its client's open request. Skips those of read-only clients and of
    /// clients that are pinned to one node.
    ///
    /// A client has one request open at a time, so operations that it invokes before the first completes are further items of a
    /// batch or transaction. The request has the first operation's kind and times, and is served if any item is.
    fn add_one(&mut self, op: &Operation<'_>) {
        let in_first_session = |client: u64| client.checked_rem(self.clients.session_step).unwrap_or(client);
        let client = op.invocation.client.map(Number::get).map(in_first_session);
        if client.zip(self.clients.first_reader).is_some_and(|(client, first)| client >= first)
            || self.clients.is_deliberate(op.invocation)
        {
            return;
        }

        // A long history uses indexes, because positions restart in each chunk. A short one uses positions, because events that
        // come from a library user may lack indexes.
        let (call, ret) = match self.requests.older {
            Some(_) => (op.index, op.completion.map(|event| event.index)),
            None => (op.call as u64, op.ret.map(|ret| ret as u64)),
        };
        let is_served = is_available(op);
        let open =
            client.and_then(|client| self.last.get(&client)).filter(|(during, _)| during.contains(&call));
        if let Some(&(_, number)) = open {
            self.requests.newer[number - self.requests.older_count].is_served |= is_served;
            return;
        }
        self.last.extend(client.zip(ret).map(|(client, ret)| (client, (call..ret, self.requests.count()))));

        let [cause, node] = if is_served {
            [0; 2]
        } else {
            [cause(op), op.node().unwrap_or_default()].map(|text| self.label(text))
        };
        let is_extra = client.zip(self.clients.workers).is_some_and(|(client, workers)| client >= workers);
        let load_end_ns = self.clients.end_ns.or(self.requests.span.as_ref().map(|span| span.end));
        let sent_ns = op.start_ns();
        self.requests.newer.push(Request {
            kind: number_of(op.f(), &mut self.kinds, &mut self.requests.kinds),
            due_ns: op.invocation.intended.map_or(sent_ns, Number::get).min(sent_ns),
            sent_ns,
            end_ns: op.end_ns().or(load_end_ns).unwrap_or(0).max(sent_ns),
            is_served,
            is_throttled: is_throttled(op),
            is_indeterminate: op.outcome() == Outcome::Info,
            is_noisy: self.clients.noisy_prefix.as_ref().is_some_and(|prefix| has_key_prefix(op, prefix)),
            origin: if is_extra { Origin::Extra } else { Origin::Client },
            cause,
            node,
        });
    }

    fn label(&mut self, text: &str) -> u16 {
        let has_room = self.labels.len() < usize::from(u16::MAX) || self.labels.contains_key(text);
        number_of(if has_room { text } else { "unknown" }, &mut self.labels, &mut self.requests.labels) as u16
    }

    /// Moves the requests from before the last chunk to disk, since no more items can be merged into them. Does nothing unless
    /// the history is long.
    pub(super) fn write_older(&mut self) -> Result<(), String> {
        let Requests { older: Some(tape), older_count, newer, .. } = &mut self.requests else {
            return Ok(());
        };
        for request in newer.drain(..self.chunk_start - *older_count) {
            tape.push(request.encode().as_flattened())?;
        }
        *older_count = self.chunk_start;
        self.last.retain(|_, (_, number)| *number >= self.chunk_start);
        Ok(())
    }

    pub(super) fn finish(self) -> Requests {
        self.requests
    }
}

fn number_of(text: &str, numbers: &mut FxHashMap<String, usize>, texts: &mut Vec<String>) -> usize {
    numbers.get(text).copied().unwrap_or_else(|| {
        numbers.insert(text.to_owned(), texts.len());
        texts.push(text.to_owned());
        texts.len() - 1
    })
}

pub(crate) fn has_key_prefix(op: &Operation<'_>, prefix: &str) -> bool {
    matches!(&op.invocation.key, Some(Key::Text(name)) if name.starts_with(prefix))
}

/// Whether the system handled the request: it served it, or returned an error that is a normal outcome, such as a false
/// condition, a transaction conflict or a used idempotency token. An operation that was never sent counts as handled.
pub(crate) fn is_available(op: &Operation<'_>) -> bool {
    const NORMAL: [&str; 11] = [
        "TransactionCanceledException",
        "None",
        "ConditionalCheckFailed",
        "TransactionConflict",
        "TransactionConflictException",
        "TransactionInProgressException",
        "ReplicatedWriteConflictException",
        "used-token",
        "unsent",
        "not-shown",
        "not-a-replica",
    ];
    let is_normal = |word: &Value| NORMAL.iter().any(|normal| word == normal);
    let ended_normally = op.error().is_some_and(|error| match error.as_array() {
        // A cancellation lists a reason per item, which may be throttling.
        Some(words) if error[0] == NORMAL[0] => words.iter().all(is_normal),
        _ => is_normal(error.get(0).unwrap_or(error)),
    });
    // An external client's report of a conflict or a false condition counts only if the operation definitely had no effect.
    let is_abort = |end: &Event| {
        end.kind == EventType::Fail
            && matches!(end.error_name(), Some("client:conflict" | "client:condition-failed"))
    };
    op.is_served() || ended_normally || op.completion.is_some_and(is_abort)
}

/// Whether `completion` ends a request that was really sent, and that failed with other than a normal outcome such as a false
/// condition or a conflict.
pub(crate) fn is_unserved(completion: &Event) -> bool {
    // The completion can serve as its own invocation, because it repeats every field that these two functions read.
    let op =
        Operation { index: 0, call: 0, ret: Some(0), invocation: completion, completion: Some(completion) };
    is_request(&op) && !is_available(&op)
}

/// Whether the operation was rejected for lack of capacity. This includes a transaction that was cancelled for that reason.
pub(crate) fn is_throttled(op: &Operation<'_>) -> bool {
    let is_throttling = |word: &Value| word.as_str().map(ErrorClass::of) == Some(ErrorClass::Throttled);
    op.error().is_some_and(|error| {
        error.as_array().map_or(is_throttling(error), |words| words.iter().any(is_throttling))
    })
}

pub(crate) fn is_request(op: &Operation<'_>) -> bool {
    let error = op.completion.and_then(Event::error_name);
    op.via() != Some(EXPIRY) && !op.is_provisional() && error.is_none_or(|error| !NO_REQUEST.contains(&error))
}

/// Why a request was not served: the name of its error, or `unknown`. For a throttled transaction it is the cancellation reason
/// instead, because conflicts have the same error name.
fn cause<'h>(op: &Operation<'h>) -> &'h str {
    let name = op.completion.and_then(Event::error_name).unwrap_or("unknown");
    let words = op.error().and_then(Value::as_array).filter(|_| name == "TransactionCanceledException");
    let mut reasons = words.into_iter().flatten().filter_map(Value::as_str);
    reasons.find(|reason| ErrorClass::of(reason).is_throttling()).unwrap_or(name)
}
