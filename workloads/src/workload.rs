//! The interface between the driver and a workload.
//!
//! A [`Workload`] defines its tables, its operations (a [`Generator`]) and how each is sent. An operation
//! may touch one key or many, in one request or several.
//!
//! The load sees only a [`Generator`], which chooses operations, and one [`Executor`] per worker, which sends them. Neither
//! knows the other, so any client can be an executor.
//!
//! A request on several objects is one operation and those that go [`with`](Invocation::with) it. So each object is checked
//! in the same way, whichever call accessed it.
//!
//! A generator is a pure function of its seed, and of the clock and completions that it is given. It never blocks.

mod shape;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use growler_checker::finding::Note;
use growler_checker::history::{CONDITION_FAILED, CausalContext, Consistency, Event, EventType, Key, Name};
use serde_json::Value;

pub use self::shape::{Deadline, Mode, Popularity, Shape};
use crate::dynamodb::{Answer, Client, Outcome, Versioning};
use crate::set_up::error::SetUpError;
use crate::set_up::features::FeatureSupport;
use crate::tables::Table;

/// How long a client rests after an operation that was not served ([`Completion::is_at_work`]), so that a node
/// that refuses at once is not hammered.
pub const BACK_OFF: Duration = Duration::from_millis(100);

/// What the history records when the node that was asked has no part in the key.
pub const NOT_A_REPLICA: &str = "not-a-replica";

/// A built-in workload in one run, which sends its operations as DynamoDB's requests. Its descriptor creates it, and has the
/// checks of its history.
#[async_trait]
pub trait Workload: Send + Sync {
    /// The table that the history is about.
    fn table(&self) -> &Table;

    /// Creates its tables and seeds them. Called once, before any fault.
    ///
    /// # Errors
    /// When the system cannot be reached, refuses a table, or lacks an operation that is needed.
    async fn set_up(&mut self, client: &Client) -> Result<(), SetUpError> {
        self.table().create(client).await
    }

    /// Sends some operations to find out what the server supports. They are recorded and checked like all others. Called
    /// once, after `set_up`. Returns a note for each optional feature that the server lacks.
    ///
    /// # Errors
    /// When it refuses a kind of operation, or no node responds in time.
    async fn probe(&mut self, _client: &Client, _journal: &dyn Journal) -> Result<Vec<Note>, SetUpError> {
        Ok(Vec::new())
    }

    /// What the set-up and the probes found out about optional features.
    fn feature_support(&self) -> FeatureSupport {
        FeatureSupport::new()
    }

    /// The source of operations, for the shape that it was created with. Called once, after `probe`.
    fn generator(&self, shape: &Shape) -> Box<dyn Generator>;

    /// Sends one operation to `node` and says how it ended. One call, one attempt: never retries.
    async fn invoke(&self, client: &Client, node: usize, op: &Invocation) -> Completion;

    /// Whether the set-up found that replicas can be read one by one, so that such a read must succeed too.
    fn reads_replicas(&self) -> bool {
        false
    }

    /// What the system must serve again to count as recovered from a fault.
    fn services(&self) -> &'static [Service] {
        &[Service::Write, Service::StrongRead]
    }

    /// Whether this function is one write without a token, which the checks allow to be applied once more than it was
    /// invoked.
    fn may_repeat(&self, _f: &str) -> bool {
        false
    }

    /// Removes the tables that `set_up` made. Called at the end, also after an interruption; idempotent.
    ///
    /// # Errors
    /// When a table could not be removed: the message names it.
    async fn tear_down(&self, client: &Client) -> Result<(), SetUpError> {
        self.table().delete(client).await
    }
}

impl dyn Workload + '_ {
    /// Invokes an operation on the node that it names, or else on the client's own.
    pub async fn perform(&self, client: &Client, op: &Invocation) -> Completion {
        self.invoke(client, op.node.unwrap_or(client.home()), op).await
    }
}

/// Sends one worker's operations to the system, and returns their completions.
#[async_trait]
pub trait Executor: Send + Sync {
    /// The node that an operation is sent to unless it names another one.
    fn home(&self) -> usize;

    /// Does slow work, such as starting a client process, before an operation is timed. Cheap once it is done.
    async fn prepare(&self) {}

    /// Sends one operation, and says how it ended. One call, one attempt: never retries.
    async fn invoke(&self, op: &Invocation) -> Completion;

    /// Whether a fault duplicates the operation that has just ended. It must then be invoked again, as another operation.
    fn arrives_again(&self, op: &Invocation) -> bool;

    /// Identifies the session that served the last operation, if the system has sessions.
    fn session(&self) -> Option<u64> {
        None
    }
}

#[async_trait]
impl Executor for Box<dyn Executor> {
    fn home(&self) -> usize {
        (**self).home()
    }

    async fn prepare(&self) {
        (**self).prepare().await;
    }

    async fn invoke(&self, op: &Invocation) -> Completion {
        (**self).invoke(op).await
    }

    fn arrives_again(&self, op: &Invocation) -> bool {
        (**self).arrives_again(op)
    }

    fn session(&self) -> Option<u64> {
        (**self).session()
    }
}

/// The executor of a workload's operations: a client that speaks DynamoDB's protocol.
pub struct Sender {
    /// Turns operations into requests.
    pub workload: Arc<dyn Workload>,
    /// Sends them.
    pub client: Client,
}

#[async_trait]
impl Executor for Sender {
    fn home(&self) -> usize {
        self.client.home()
    }

    async fn invoke(&self, op: &Invocation) -> Completion {
        self.workload.perform(&self.client, op).await
    }

    fn arrives_again(&self, op: &Invocation) -> bool {
        self.workload.may_repeat(&op.f) && self.client.arrives_again(op.node.unwrap_or(self.home()))
    }
}

/// Where the operations that a workload sends before the load are recorded, one after the other.
pub trait Journal: Send + Sync {
    /// Called before anything of `op` is sent.
    fn begin(&self, op: &Invocation);

    /// Called when it has ended.
    fn end(&self, completion: &Completion);
}

/// The journal of operations that no check judges.
pub struct Unrecorded;

impl Journal for Unrecorded {
    fn begin(&self, _op: &Invocation) {}

    fn end(&self, _completion: &Completion) {}
}

/// One thing that clients ask of a system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    /// A write.
    Write,
    /// A strongly consistent read.
    StrongRead,
    /// An eventually consistent read.
    EventualRead,
}

impl Service {
    /// Its name for people, and in `test.json`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Write => "write",
            Self::StrongRead => "strong read",
            Self::EventualRead => "eventual read",
        }
    }
}

/// One operation to be sent: what the invocation's line says.
#[derive(Debug, Clone, PartialEq)]
pub struct Invocation {
    /// The function.
    pub f: Name,
    /// The key, for per-key workloads.
    pub key: Option<Key>,
    /// The argument.
    pub value: Value,
    /// `Eventual` for an eventually consistent read.
    pub consistency: Option<Consistency>,
    /// How it is sent, if there are several ways.
    pub via: Option<Name>,
    /// The index of the node that must be asked; the worker's own where there is none.
    pub node: Option<usize>,
    /// Its causal context: the `context` of an earlier event. The executor must know the token that came with that clock.
    pub context: Option<CausalContext>,
    /// The operations of the same request on other objects. Their own `with` is empty.
    pub with: Vec<Invocation>,
    /// For an operation in `with`: it may be applied this long after the request began, and no earlier, and stays
    /// indeterminate.
    pub after: Option<Duration>,
}

impl Invocation {
    /// The same operation on this key.
    pub(crate) fn on(self, key: impl Into<Key>) -> Self {
        Self { key: Some(key.into()), ..self }
    }

    /// The same operation, sent in this way.
    pub(crate) fn by(self, via: impl Into<Name>) -> Self {
        Self { via: Some(via.into()), ..self }
    }

    /// Its key as text. Empty if it has none.
    pub(crate) fn key_text(&self) -> String {
        self.key.as_ref().map(ToString::to_string).unwrap_or_default()
    }
}

/// How an operation ended: what the completion's line says.
#[derive(Debug, Clone, PartialEq)]
pub struct Completion {
    /// `Ok`, `Fail` (certainly without effect) or `Info` (unknown).
    pub kind: EventType,
    /// The result, or the argument again.
    pub value: Value,
    /// The previous value, if the server returned it. `Some(Null)`: there was none.
    pub observed: Option<Value>,
    /// Why it is not `ok`.
    pub error: Option<Value>,
    /// The partition that answered, if the server reports it.
    pub partition: Option<String>,
    /// What a server that keeps versions says of them.
    pub versioning: Option<Box<Versioning>>,
    /// The clock of the context that a write was sent with, where a read of the same operation told it.
    pub sent: Option<BTreeMap<String, u64>>,
    /// The completions of the operations that went [`with`](Invocation::with) it, in order. A missing one has this outcome,
    /// and its argument as its result.
    pub with: Vec<Completion>,
}

impl Completion {
    /// Whether the system served the request, so that no back-off is due: `ok`, a failed condition, or an object that the
    /// node does not hold.
    #[must_use]
    pub fn is_at_work(&self) -> bool {
        let error = self.error.as_ref().and_then(Value::as_str);
        self.kind == EventType::Ok
            || (self.kind == EventType::Fail && matches!(error, Some(CONDITION_FAILED | NOT_A_REPLICA)))
    }
}

impl Answer<Value> {
    /// The completion of `op`: with this result, or after a failure with its argument.
    #[must_use]
    pub fn completion(self, op: &Invocation) -> Completion {
        let (kind, value, error) = match self.outcome {
            Outcome::Ok(value) => (EventType::Ok, value, None),
            Outcome::Fail(failure) => (EventType::Fail, op.value.clone(), Some(failure.recorded())),
            Outcome::Info(failure) => (EventType::Info, op.value.clone(), Some(failure.recorded())),
        };
        let (partition, versioning) = (self.partition, self.versioning);
        Completion { kind, value, observed: None, error, partition, versioning, sent: None, with: Vec::new() }
    }
}

/// What a generator may look at when it is asked for an operation.
#[derive(Debug, Clone, Copy)]
pub struct Context {
    /// Time since the run began, on the run's monotonic clock.
    pub time: Duration,
    /// The worker that asks: its session, which survives `info`.
    pub client: u64,
    /// Number of nodes that can be asked.
    pub nodes: usize,
}

/// What a worker does next.
#[derive(Debug, Clone, PartialEq)]
pub enum Next {
    /// Send this.
    Op(Invocation),
    /// Nothing for this worker now: ask again after a completion, or after this long at the latest.
    Wait(Duration),
    /// Nothing more, for any worker.
    Done,
}

/// The operations on a key that the ordinary load never uses, so that nothing hides the loss of its write or its delete.
#[derive(Debug, Clone, PartialEq)]
pub struct Witness {
    /// Sent at most once.
    pub write: Invocation,
    /// Sent at most once, after the write has succeeded.
    pub delete: Option<Invocation>,
    /// Sent any number of times.
    pub read: Invocation,
}

/// How a workload reads and deletes any of its keys. Neither operation has a key yet.
#[derive(Debug, Clone, PartialEq)]
pub struct Deletion {
    /// Shows what the key holds.
    pub read: Invocation,
    /// Removes the key.
    pub delete: Invocation,
}

/// What the active faults do, as far as a generator adapts to it. Nodes are given by their indexes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Disturbance {
    /// The nodes that are down, paused or cut off.
    pub away: Vec<usize>,
    /// Those of them that are only cut off from their peers, and still get requests.
    pub isolated: Vec<usize>,
    /// Whether a clock is wrong.
    pub is_skewed: bool,
}

/// A checkpoint that is under way: it reads keys that nobody writes any more, until their replicas agree.
pub trait Checkpoint {
    /// The next read for this worker. `Done` ends the checkpoint.
    fn read(&mut self, context: &Context) -> Next;

    /// Whether the load must pause, so that the replicas can catch up.
    fn pauses_load(&self) -> bool;

    /// Ends it without a conclusion, because a fault has begun. The next checkpoint takes its keys.
    fn abandon(&mut self);
}

/// A pure, seeded source of operations.
pub trait Generator: Send {
    /// The next operation for this worker.
    fn next(&mut self, context: &Context) -> Next;

    /// As [`Generator::next`], while a node is to fall far behind: a write, if the workload can do without its reads for a
    /// while. Not called after [`Generator::finish`].
    fn next_write(&mut self, context: &Context) -> Next {
        self.next(context)
    }

    /// The races that it provokes, if any.
    fn races(&self) -> Option<&dyn crate::race_source::RaceSource> {
        None
    }

    /// Tells the generator of an event as it was recorded: invocation or completion.
    fn update(&mut self, event: &Event);

    /// A fault has taken nodes out. When they return, they may still have the values that the generator knows now.
    fn outage_begins(&mut self) {}

    /// The active faults have changed.
    fn follow(&mut self, _disturbance: &Disturbance) {}

    /// Retires the keys in use and begins a checkpoint, if the workload has replicas that may lag. No fault is active. Not called
    /// after [`Generator::finish`].
    fn begin_checkpoint(&mut self) {}

    /// The checkpoint that is under way, if any. None after [`Generator::finish`].
    fn checkpoint(&mut self) -> Option<&mut dyn Checkpoint> {
        None
    }

    /// An operation for a node that is returning from an outage: a read or conditional write of a recently written key, chosen by
    /// `seed`. None if there is no such key, or the workload has no bursts. Not called after [`Generator::finish`].
    fn burst(&mut self, _seed: u64) -> Option<Invocation> {
        None
    }

    /// A fresh witness key, which the final reads include. None if the workload's keys are not independent. Not called after
    /// [`Generator::finish`].
    fn witness(&mut self) -> Option<Witness> {
        None
    }

    /// A write of a fresh key that nothing reads, for a workload without witnesses. It shows that the system takes writes while all
    /// keys in use refuse them. Not called after [`Generator::finish`].
    fn fresh_write(&mut self) -> Option<Invocation> {
        None
    }

    /// None unless the workload can delete its keys.
    fn deletion(&mut self) -> Option<Deletion> {
        None
    }

    /// Replaces the keys in use, and returns all keys so far that may be deleted. A key that a checkpoint has left undecided or
    /// wrong is not among them. Those that the set-up used are, and get final reads too. Only called if there is a
    /// [`Generator::deletion`].
    fn retire_keys(&mut self, _of_set_up: &[Key]) -> Vec<Key> {
        Vec::new()
    }

    /// An operation for the noisy table, if the workload has one. Not called after [`Generator::finish`].
    fn noise(&mut self) -> Option<Invocation> {
        None
    }

    /// Whether this client holds something that its next operation releases, so that it must not stop yet.
    fn holds(&self, _client: u64) -> bool {
        false
    }

    /// How many cases it must still run, even after [`Generator::finish`]. The final phase lasts while this number falls.
    fn owed_cases(&self) -> usize {
        0
    }

    /// Whether it has nothing more to send before [`Generator::finish`], so that the load can end early.
    fn is_exhausted(&self) -> bool {
        false
    }

    /// What the load has stopped testing, as sentences for the run's notes.
    fn blind_spots(&self) -> Vec<String> {
        Vec::new()
    }

    /// Ends the load: from now on only final reads come, and then `Done`.
    fn finish(&mut self);
}
