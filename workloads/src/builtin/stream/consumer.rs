//! Reads a table's stream: all shards, each child after its parent, each record once.
//!
//! A poll gives each shard a turn, several shards at a time. An empty page ends a turn and proves nothing: records may follow
//! it. The next poll repeats a failed request from the same position. An expired iterator is replaced by one after the last
//! record that was read.
//!
//! AWS allows two readers of a shard, and ten calls of `DescribeStream` a second.

use std::collections::BTreeMap;
use std::time::Duration;
use std::vec::IntoIter;

use futures_util::future::join_all;
use growler_checker::api::IteratorType;
use growler_checker::collections::index_sort::IndexSort;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::time::{Instant, sleep, sleep_until};

use crate::dynamodb::request::{DescribeStream, GetRecords, GetShardIterator, Request, RequestKind, Shard};
use crate::dynamodb::{Client, Failure, exchange};
use crate::generator::PAUSE;

/// The error of a poll that left records for the next one.
pub(super) const POLL_LIMIT: &str = "poll-limit";

/// Records after which a poll sends no more requests, which keeps its line of the history readable.
const POLL_MAX: usize = 4_000;

/// Rounds over the shards in one poll.
const ROUNDS_MAX: usize = 64;

/// The poll at the deadline ends after so many rounds in a row without a backlog: some empty pages may precede the records.
const FINAL_ROUNDS: usize = 8;

/// A page with so many records suggests a backlog, so the next one is read at once.
const BACKLOG: usize = 100;

/// Shards that are read at a time. Alternator has hundreds per core.
const SHARDS_AT_ONCE: usize = 32;

/// A longer list of shards is taken to be endless.
const SHARDS_MAX: usize = 100_000;

/// The same for its pages.
const LIST_PAGES_MAX: u32 = 1_000;

/// Between two calls of `DescribeStream`.
const DESCRIBE_PAUSE: Duration = Duration::from_millis(125);

/// A list of shards is used for this long per page, unless a shard closes.
const LIST_LASTS: Duration = Duration::from_secs(1);

/// DynamoDB returns no more records at once.
const PAGE_MAX: usize = 1_000;

/// GetRecords, with every field of its records.
#[derive(Serialize)]
struct Fetch<'a, const IS_VERBATIM: bool>(GetRecords<'a>);

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Page {
    #[serde(default)]
    records: Vec<Value>,
    next_shard_iterator: Option<String>,
}

impl<const IS_VERBATIM: bool> Request for Fetch<'_, IS_VERBATIM> {
    type Output = Page;
    const OPERATION: &'static str = GetRecords::OPERATION;
    const KIND: RequestKind = GetRecords::KIND;
    const API: &'static str = GetRecords::API;
    const IS_VERBATIM: bool = IS_VERBATIM;
}

/// A record, as GetRecords returned it.
pub(in crate::builtin) struct Delivery {
    pub(in crate::builtin) shard: String,
    /// The type of its iterator, if it is the first record from that.
    pub(in crate::builtin) iterator: Option<IteratorType>,
    pub(in crate::builtin) record: Value,
}

#[derive(Debug, Default)]
pub(in crate::builtin) struct Consumer {
    stream: String,
    /// Whether records keep the spelling of their numbers.
    is_verbatim: bool,
    shards: BTreeMap<String, Position>,
    /// When the last call of `DescribeStream` ended.
    described: Option<Instant>,
    /// When the shards have to be listed again. None: now.
    relist: Option<Instant>,
}

/// How far a shard has been read.
#[derive(Debug, Default)]
struct Position {
    parent: Option<String>,
    /// Whether the history has its parent.
    is_recorded: bool,
    iterator: Option<String>,
    sequence: Option<String>,
    /// The type of the next iterator, if not the usual one.
    wanted: Option<IteratorType>,
    /// The type of the iterator, until it has given a record.
    opened: Option<IteratorType>,
    is_closed: bool,
    /// When its last turn began.
    turn: Option<Instant>,
}

/// A poll in progress.
struct Poll<'a> {
    client: &'a Client,
    node: usize,
    is_verbatim: bool,
    records: Mutex<Vec<Delivery>>,
    /// The first failure, after which no shard begins its turn.
    failure: Mutex<Option<Failure>>,
}

fn limit_reached() -> Failure {
    Failure::new(POLL_LIMIT, "the stream has more than one poll reads")
}

impl<'a> Poll<'a> {
    fn new(client: &'a Client, node: usize) -> Self {
        Self { client, node, is_verbatim: false, records: Mutex::default(), failure: Mutex::default() }
    }

    async fn send<R: Request>(&self, request: &R) -> Result<R::Output, Failure> {
        if self.records.lock().len() >= POLL_MAX || exchange::is_full() {
            return Err(limit_reached());
        }
        self.client.send(self.node, request).await.outcome.into_result()
    }

    /// Gives these shards a turn each, in this order. Returns whether any had a backlog.
    async fn round(&self, stream: &str, shards: Vec<(&String, &mut Position)>) -> Result<bool, Failure> {
        let readers = shards.len().min(SHARDS_AT_ONCE);
        let queue = Mutex::new(shards.into_iter());
        let backlogs = join_all((0..readers).map(|_| self.read_from(stream, &queue))).await;
        self.failure.lock().take().map_or(Ok(backlogs.contains(&true)), Err)
    }

    /// Takes one shard after another, so that its connection is reused.
    async fn read_from(&self, stream: &str, queue: &Mutex<IntoIter<(&String, &mut Position)>>) -> bool {
        let mut had_backlog = false;
        while self.failure.lock().is_none() {
            let Some((id, shard)) = queue.lock().next() else { break };
            shard.turn = Some(Instant::now());
            match self.read(stream, id, shard).await {
                Ok(backlog) => had_backlog |= backlog,
                Err(failure) => _ = self.failure.lock().get_or_insert(failure),
            }
        }
        had_backlog
    }

    /// Reads a shard until a page is small, or the shard ends. Returns whether it had a backlog.
    async fn read(&self, stream_arn: &str, shard_id: &str, shard: &mut Position) -> Result<bool, Failure> {
        let (mut had_backlog, mut is_fresh) = (false, false);
        loop {
            let Some(shard_iterator) = &shard.iterator else {
                let (kind, shard_iterator_type, sequence_number) =
                    match (shard.wanted.take(), shard.sequence.as_deref()) {
                        (Some(kind @ IteratorType::Latest), _) => (kind, "LATEST", None),
                        (Some(kind @ IteratorType::AtSequenceNumber), at @ Some(_)) => {
                            (kind, "AT_SEQUENCE_NUMBER", at)
                        }
                        (_, after @ Some(_)) => {
                            (IteratorType::AfterSequenceNumber, "AFTER_SEQUENCE_NUMBER", after)
                        }
                        (_, None) => (IteratorType::TrimHorizon, "TRIM_HORIZON", None),
                    };
                let request = GetShardIterator { stream_arn, shard_id, shard_iterator_type, sequence_number };
                shard.iterator = Some(self.send(&request).await?.shard_iterator);
                (is_fresh, shard.opened) = (true, Some(kind));
                continue;
            };
            let page = match self.is_verbatim {
                true => self.send(&Fetch::<true>(GetRecords { shard_iterator })).await,
                false => self.send(&Fetch::<false>(GetRecords { shard_iterator })).await,
            };
            let page = match page {
                Err(failure) if failure.error == "ExpiredIteratorException" && !is_fresh => {
                    shard.iterator = None;
                    continue;
                }
                page => page?,
            };
            if page.records.len() > PAGE_MAX {
                self.client.note_odd("GetRecords", "more than 1,000 records at once");
            }
            if page.records.len() > 2 * POLL_MAX {
                let why = format!("GetRecords returned {} records", page.records.len());
                return Err(Failure::new("garbled-answer", why));
            }
            if let Some(last) = page.records.last() {
                shard.sequence = last["dynamodb"]["SequenceNumber"].as_str().map(str::to_owned);
            }
            let is_small = page.records.len() < BACKLOG;
            let deliver =
                |record| Delivery { shard: shard_id.to_owned(), iterator: shard.opened.take(), record };
            self.records.lock().extend(page.records.into_iter().map(deliver));
            shard.iterator = page.next_shard_iterator;
            shard.is_closed = shard.iterator.is_none();
            if is_small || shard.is_closed {
                return Ok(had_backlog);
            }
            had_backlog = true;
        }
    }
}

impl Consumer {
    /// Follows this stream from its beginning.
    pub(super) fn new(stream: String) -> Self {
        Self { stream, ..Self::default() }
    }

    /// The same, for a model that judges the records as they come.
    pub(in crate::builtin) fn verbatim(stream: String) -> Self {
        Self { is_verbatim: true, ..Self::new(stream) }
    }

    pub(in crate::builtin) fn stream_arn(&self) -> &str {
        &self.stream
    }

    /// Makes the next poll replace each shard's iterator by one of this type.
    pub(in crate::builtin) fn reposition(&mut self, kind: IteratorType) {
        self.shards.values_mut().for_each(|shard| (shard.iterator, shard.wanted) = (None, Some(kind)));
    }

    /// The parents of a shard and of its ancestors, except those that an earlier call returned.
    pub(super) fn take_parents(&mut self, shard: &str) -> BTreeMap<String, Option<String>> {
        let mut parents = BTreeMap::new();
        let mut next = Some(shard.to_owned());

        while let Some(id) = next
            && let Some(shard) = self.shards.get_mut(&id).filter(|shard| !shard.is_recorded)
        {
            shard.is_recorded = true;
            parents.insert(id, shard.parent.clone());
            next = shard.parent.clone();
        }

        parents
    }

    /// Sends each kind of request once, and consumes nothing.
    pub(in crate::builtin) async fn probe(&mut self, client: &Client) -> Result<(), Failure> {
        let poll = Poll::new(client, client.home());
        let (shards, _) = self.describe(&poll, None).await?;
        let Some(shard) = shards.first() else { return Ok(()) };
        poll.read(&self.stream, &shard.shard_id, &mut Position::default()).await.map(drop)
    }

    /// The new records, and whether every shard had its turn. `is_final`: no poll follows, so this one reads past empty pages.
    pub(in crate::builtin) async fn poll(
        &mut self,
        client: &Client,
        node: usize,
        is_final: bool,
    ) -> (Vec<Delivery>, Result<(), Failure>) {
        let poll = Poll { is_verbatim: self.is_verbatim, ..Poll::new(client, node) };
        let drained = self.drain(&poll, is_final).await;
        // Later, LATEST would skip the writes in between.
        self.shards.values_mut().for_each(|shard| shard.wanted = None);
        (poll.records.into_inner(), drained)
    }

    async fn drain(&mut self, poll: &Poll<'_>, is_final: bool) -> Result<(), Failure> {
        if is_final {
            self.relist = None;
        }
        let mut quiet_rounds = 0;
        for _ in 0..ROUNDS_MAX {
            if self.relist.is_none_or(|due| due <= Instant::now()) {
                self.list_shards(poll).await?;
            }
            let closed = self.closed();
            let had_backlog = poll.round(&self.stream, readable(&mut self.shards)).await;
            // The children of a closed shard continue it.
            let has_closed = self.closed() > closed;
            self.relist = self.relist.filter(|_| !has_closed);
            quiet_rounds = if had_backlog? || has_closed { 0 } else { quiet_rounds + 1 };
            if !has_closed && (!is_final || quiet_rounds == FINAL_ROUNDS) {
                return Ok(());
            }
            sleep(PAUSE).await;
        }
        Err(limit_reached())
    }

    fn closed(&self) -> usize {
        self.shards.values().filter(|shard| shard.is_closed).count()
    }

    /// Takes the list only when it is complete: a shard whose parent is on a later page would be read too early.
    async fn list_shards(&mut self, poll: &Poll<'_>) -> Result<(), Failure> {
        let (mut listed, mut after) = (Vec::new(), None::<String>);
        for pages in 1..=LIST_PAGES_MAX {
            let (shards, last) = self.describe(poll, after.as_deref()).await?;
            listed.extend(shards);
            if listed.len().max(self.shards.len()) > SHARDS_MAX {
                break;
            }
            if last.is_none() || last == after {
                for Shard { shard_id, parent_shard_id } in listed {
                    // A later list may omit a parent that has been trimmed.
                    let shard = self.shards.entry(shard_id).or_default();
                    shard.parent = parent_shard_id.or(shard.parent.take());
                }
                self.relist = Some(Instant::now() + LIST_LASTS * pages);
                return Ok(());
            }
            after = last;
        }
        Err(Failure::new("garbled-answer", "DescribeStream lists shards without end"))
    }

    /// One page of shards, and where the next one begins.
    async fn describe(
        &mut self,
        poll: &Poll<'_>,
        after: Option<&str>,
    ) -> Result<(Vec<Shard>, Option<String>), Failure> {
        if let Some(described) = self.described {
            sleep_until(described + DESCRIBE_PAUSE).await;
        }
        let page =
            poll.send(&DescribeStream { stream_arn: &self.stream, exclusive_start_shard_id: after }).await;
        self.described = Some(Instant::now());
        let stream = page?.stream_description;
        Ok((stream.shards, stream.last_evaluated_shard_id))
    }
}

/// The open shards whose parents are closed or gone. Those that waited longest come first, so that failures starve none.
fn readable(shards: &mut BTreeMap<String, Position>) -> Vec<(&String, &mut Position)> {
    let is_readable = |shard: &Position| {
        let parent = shard.parent.as_ref().and_then(|parent| shards.get(parent));
        !shard.is_closed && parent.is_none_or(|parent| parent.is_closed)
    };
    let flags: Vec<bool> = shards.values().map(is_readable).collect();
    let mut readable: Vec<_> = shards
        .iter_mut()
        .zip(flags)
        .filter_map(|(shard, is_readable)| is_readable.then_some(shard))
        .collect();
    readable.index_sort_by_key(|(_, shard)| shard.turn);
    readable
}
