//! The calling side of a link: one task that owns the connection to one peer.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use tokio::io::{AsyncWriteExt, BufReader, ReadHalf, WriteHalf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::frame::{Frame, FrameKind, MAX_FRAME};
use super::handshake::{Identity, base_name, greet};
use super::{CallError, DIAL, Lane, RETRY, SILENCE};
use crate::bugs::{Bug, Bugs};
use crate::world::{BoxStream, Mono, Seldom, World};

/// How many calls may wait for the connection; more fail at once.
const QUEUE: usize = 4096;
/// How many bytes the waiting calls may have. Small ones do not count, so that a heartbeat always has room.
const QUEUE_BYTES: usize = 64 << 20;
const SMALL_CALL: usize = 4 << 10;
/// How many calls one write takes at most.
const BATCH: usize = 256;

/// A connection to one peer. Clones share it.
#[derive(Clone, Debug)]
pub struct Link {
    pub(crate) peer: Arc<str>,
    heard: Arc<Mutex<Mono>>,
    /// Whether the last dialling ended with a connection.
    reached: Arc<AtomicBool>,
    calls: mpsc::Sender<Call>,
    /// The unused part of [`QUEUE_BYTES`].
    room: Arc<Semaphore>,
    world: World,
}

/// The links to one peer, by [`Lane`].
#[derive(Clone, Debug)]
pub struct Links {
    /// For latency-sensitive calls.
    pub main: Link,
    /// For bulk transfers.
    pub bulk: Link,
}

#[derive(Debug)]
struct Call {
    request: Bytes,
    answer: oneshot::Sender<Result<Bytes, CallError>>,
    _room: Option<OwnedSemaphorePermit>,
}

impl Link {
    /// A link to `peer`, which is dialled when the first call needs it. It ends with `shutdown`.
    pub fn new(
        world: World,
        me: Identity,
        lane: Lane,
        peer: &str,
        bugs: Bugs,
        shutdown: CancellationToken,
    ) -> Self {
        let (calls, queue) = mpsc::channel(QUEUE);
        let peer: Arc<str> = peer.into();
        let heard = Arc::new(Mutex::new(world.clock.now()));
        let reached = Arc::new(AtomicBool::new(false));
        let dialler = Dialler {
            world: world.clone(),
            me,
            lane,
            peer: peer.clone(),
            heard: heard.clone(),
            reached: reached.clone(),
            queue,
            bugs,
        };
        world.spawn.task(Box::pin(async move {
            shutdown.run_until_cancelled(dialler.run()).await;
        }));
        Self { peer, heard, reached, calls, room: Arc::new(Semaphore::new(QUEUE_BYTES)), world }
    }

    /// Whether the peer was there when it was dialled last. While it was not, calls fail at once.
    #[must_use]
    pub fn is_reached(&self) -> bool {
        self.reached.load(Ordering::Acquire)
    }

    /// How long ago the peer was heard last on this link; only a link with open calls listens.
    #[must_use]
    pub(crate) fn silence(&self) -> Duration {
        self.world.clock.now() - *self.heard.lock()
    }

    /// Sends a request and waits for its response, at most for `deadline` of the node's clock.
    ///
    /// # Errors
    /// [`CallError::NotSent`] when the peer definitely did not get it, [`CallError::Lost`] otherwise.
    pub async fn call(&self, request: Bytes, deadline: Duration) -> Result<Bytes, CallError> {
        let (answer, answered) = oneshot::channel();
        let bytes = request.len().min(QUEUE_BYTES) as u32;
        let room = (request.len() > SMALL_CALL).then(|| self.room.clone().try_acquire_many_owned(bytes));
        let Ok(room) = room.transpose() else {
            return Err(self.not_sent("too many bytes wait for the connection"));
        };
        if self.calls.try_send(Call { request, answer, _room: room }).is_err() {
            return Err(self.not_sent("too many calls wait for the connection"));
        }
        tokio::select! {
            biased;
            answer = answered => answer.unwrap_or_else(|_| Err(self.lost("the node is shutting down"))),
            () = self.world.clock.sleep(deadline) => Err(self.lost("the deadline passed")),
        }
    }

    fn not_sent(&self, reason: &str) -> CallError {
        CallError::NotSent { peer: self.peer.to_string(), reason: reason.to_owned() }
    }

    fn lost(&self, reason: &str) -> CallError {
        CallError::Lost { peer: self.peer.to_string(), reason: reason.to_owned() }
    }
}

/// Keeps one connection up while there are calls to make.
struct Dialler {
    world: World,
    me: Identity,
    lane: Lane,
    peer: Arc<str>,
    heard: Arc<Mutex<Mono>>,
    reached: Arc<AtomicBool>,
    queue: mpsc::Receiver<Call>,
    bugs: Bugs,
}

impl Dialler {
    async fn run(mut self) {
        let mut down_until = self.world.clock.now();
        let mut why = String::from("it was not dialled yet");
        let mut kept = Waiting::new();
        let mut log = LinkLog::new(self.peer.clone(), self.lane);
        while let Some(first) = self.queue.recv().await {
            if self.world.clock.now() < down_until {
                self.refuse(first, &why);
                continue;
            }
            let dialled = self.dial().await;
            self.reached.store(dialled.is_ok(), Ordering::Release);
            match dialled {
                Ok(stream) => {
                    log.up();
                    let connection =
                        Connection::new(&self.world, stream, self.heard.clone(), std::mem::take(&mut kept));
                    let (error, open) = connection.run(first, &mut self.queue, self.bugs).await;
                    tracing::debug!(peer = %self.peer, %error, "connection lost");
                    log.down(&error);
                    if self.bugs.has(Bug::AnswersMixedUp) {
                        kept = open;
                        continue;
                    }
                    for (_, (_, answer)) in open {
                        let (peer, reason) = (self.peer.to_string(), error.to_string());
                        let _ = answer.send(Err(CallError::Lost { peer, reason }));
                    }
                }
                Err(error) => {
                    log.down(&error);
                    why = error.to_string();
                    self.refuse(first, &why);
                    while let Ok(call) = self.queue.try_recv() {
                        self.refuse(call, &why);
                    }
                    down_until = self.world.clock.now() + RETRY;
                }
            }
        }
    }

    fn refuse(&self, call: Call, reason: &str) {
        // The caller may have given up.
        let _ = call
            .answer
            .send(Err(CallError::NotSent { peer: self.peer.to_string(), reason: reason.to_owned() }));
    }

    /// Connects and exchanges greetings.
    async fn dial(&self) -> io::Result<BoxStream> {
        let greeted = async {
            let mut stream = self.world.net.connect(base_name(&self.peer)).await?;
            greet(&self.me, self.lane, &self.peer, &mut stream).await?;
            Ok(stream)
        };
        tokio::select! {
            biased;
            stream = greeted => stream,
            () = self.world.clock.sleep(DIAL) => Err(io::Error::new(io::ErrorKind::TimedOut, "dialling took too long")),
        }
    }
}

/// Logs when a peer is lost and reached again: at most once a second, and only for the main lane.
struct LinkLog {
    peer: Option<Arc<str>>,
    /// What was logged last.
    is_up: Option<bool>,
    losses: Seldom,
}

impl LinkLog {
    fn new(peer: Arc<str>, lane: Lane) -> Self {
        Self { peer: (lane == Lane::Main).then_some(peer), is_up: None, losses: Seldom::default() }
    }

    fn up(&mut self) {
        let Some(peer) = &self.peer else { return };
        if self.is_up.replace(true) != Some(true) {
            tracing::info!("connected to peer {peer}");
        }
    }

    fn down(&mut self, error: &io::Error) {
        let Some(peer) = &self.peer else { return };
        if self.is_up != Some(false) && self.losses.is_due() {
            let what = if self.is_up.replace(false).is_some() { "lost" } else { "cannot reach" };
            tracing::info!("{what} peer {peer}: {error}");
        }
    }
}

type Waiting = BTreeMap<u64, (Mono, oneshot::Sender<Result<Bytes, CallError>>)>;

/// What the reading and the writing half of a connection share.
struct Shared {
    waiting: Mutex<Waiting>,
    /// Calls of the connection before, by the numbers that they had there. None but for a planted bug.
    kept: Mutex<Waiting>,
    heard: Arc<Mutex<Mono>>,
}

impl Shared {
    /// Takes the pending call with this number.
    fn take(&self, call: u64) -> Option<(Mono, oneshot::Sender<Result<Bytes, CallError>>)> {
        self.kept.lock().remove(&call).or_else(|| self.waiting.lock().remove(&call))
    }
}

/// One live connection.
struct Connection<'a> {
    world: &'a World,
    read: BufReader<ReadHalf<BoxStream>>,
    write: WriteHalf<BoxStream>,
    shared: Arc<Shared>,
}

impl<'a> Connection<'a> {
    fn new(world: &'a World, stream: BoxStream, heard: Arc<Mutex<Mono>>, kept: Waiting) -> Self {
        let (read, write) = tokio::io::split(stream);
        // The peer's greeting was heard.
        *heard.lock() = world.clock.now();
        let shared = Shared { waiting: Mutex::default(), kept: Mutex::new(kept), heard };
        Self { world, read: BufReader::new(read), write, shared: Arc::new(shared) }
    }

    /// Serves calls until the connection fails: why, and the calls that have no response then.
    async fn run(self, first: Call, queue: &mut mpsc::Receiver<Call>, bugs: Bugs) -> (io::Error, Waiting) {
        let Self { world, mut read, mut write, shared } = self;
        let error = tokio::select! {
            biased;
            error = receive(world, &mut read, &shared) => error,
            error = send(world, &mut write, first, queue, &shared) => error,
            error = watch(world, &shared), if !bugs.has(Bug::SilenceNotNoticed) => error,
        };
        let open = std::mem::take(&mut *shared.waiting.lock());
        (error, open)
    }
}

/// Hands responses to their callers.
async fn receive(world: &World, read: &mut BufReader<ReadHalf<BoxStream>>, shared: &Shared) -> io::Error {
    loop {
        let frame = match Frame::read(read, MAX_FRAME).await {
            Ok(frame) => frame,
            Err(error) => return error,
        };
        *shared.heard.lock() = world.clock.now();
        if frame.kind == FrameKind::Answer
            && let Some((_, answer)) = shared.take(frame.call)
        {
            let _ = answer.send(Ok(frame.body));
        }
    }
}

/// Writes calls, many at a time, and a ping when nothing was heard for a while.
async fn send(
    world: &World,
    write: &mut WriteHalf<BoxStream>,
    first: Call,
    queue: &mut mpsc::Receiver<Call>,
    shared: &Shared,
) -> io::Error {
    let mut calls = vec![first];
    let mut next_call = 1;
    let mut out = BytesMut::new();
    loop {
        let now = world.clock.now();
        for Call { request, answer, .. } in calls.drain(..) {
            if answer.is_closed() {
                continue;
            }
            let frame = Frame::new(FrameKind::Request, next_call, request);
            if !frame.fits() {
                tracing::error!(bytes = frame.body.len(), "a request that is too long to be sent");
                continue;
            }
            frame.encode(&mut out);
            shared.waiting.lock().insert(next_call, (now, answer));
            next_call += 1;
        }
        if now - *shared.heard.lock() > SILENCE / 3 && !shared.waiting.lock().is_empty() {
            Frame::new(FrameKind::Ping, 0, Bytes::new()).encode(&mut out);
        }
        if let Err(error) = write.write_all(&out).await {
            return error;
        }
        out.clear();
        tokio::select! {
            biased;
            received = queue.recv_many(&mut calls, BATCH) => if received == 0 {
                return io::Error::other("the node is shutting down");
            },
            () = world.clock.sleep(SILENCE / 3) => {}
        }
    }
}

/// Ends when calls are open and nothing was heard for too long.
async fn watch(world: &World, shared: &Shared) -> io::Error {
    loop {
        world.clock.sleep(SILENCE / 5).await;
        let oldest = {
            let mut waiting = shared.waiting.lock();
            waiting.retain(|_, (_, answer)| !answer.is_closed());
            waiting.first_key_value().map(|(_, (sent, _))| *sent)
        };
        let since = oldest.map(|sent| sent.max(*shared.heard.lock()));
        if since.is_some_and(|since| world.clock.now() - since > SILENCE) {
            return io::Error::new(io::ErrorKind::TimedOut, format!("no response for {SILENCE:?}"));
        }
    }
}

/// What every link of a node needs.
#[derive(Clone, Debug)]
pub(crate) struct Connector {
    pub(crate) world: World,
    pub(crate) identity: Identity,
    pub(crate) bugs: Bugs,
    pub(crate) shutdown: CancellationToken,
}

impl Connector {
    /// Links to a peer, which end when they are dropped. `address` is the one that it advertises.
    pub(crate) fn links(&self, peer: &str, address: Option<&str>) -> Links {
        if let Some(address) = address {
            self.world.net.learn(base_name(peer), address);
        }
        let link = |lane| {
            Link::new(self.world.clone(), self.identity.clone(), lane, peer, self.bugs, self.shutdown.clone())
        };
        Links { main: link(Lane::Main), bulk: link(Lane::Bulk) }
    }

    /// The same for a node that is not a member yet, and so accepts any life of its peers.
    pub(crate) fn as_outsider(&self) -> Self {
        Self { identity: Identity { cluster: String::new(), ..self.identity.clone() }, ..self.clone() }
    }
}
