//! openraft's runtime: tokio's tasks and channels, with the node's own clock and randomness.
//!
//! openraft reads the time through `Instant::now()`, which has no `self`. Several nodes may share a process, each with its
//! own drift, so the node's clock and random generator are in a task-local that every spawned task inherits. Time is the
//! node's monotonic clock, scaled by its drift; the wall clock is never used.
//!
//! Code outside [`NodeContext::scope`] must not call into openraft.

use std::convert::Infallible;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::BoxFuture;
use openraft::AsyncRuntime;
use openraft_rt_tokio::{TokioMpsc, TokioMutex, TokioOneshot, TokioRuntime, TokioWatch};
use parking_lot::Mutex;
use rand::rngs::ChaCha8Rng;
use rand::{Rng, TryRng};

use crate::world::{Clock, Mono, Spawn, World};

tokio::task_local! {
    pub(crate) static CONTEXT: Arc<NodeContext>;
}

/// The clock and the random generator of a node's Raft tasks.
pub struct NodeContext {
    clock: Arc<dyn Clock>,
    tasks: Arc<dyn Spawn>,
    rng: Mutex<ChaCha8Rng>,
}

impl NodeContext {
    #[must_use]
    pub fn new(world: &World) -> Arc<Self> {
        let rng = Mutex::new(world.rng.stream("consensus"));
        Arc::new(Self { clock: world.clock.clone(), tasks: world.spawn.clone(), rng })
    }

    #[must_use]
    pub fn clock(&self) -> Arc<dyn Clock> {
        self.clock.clone()
    }

    /// Runs a future, and all that openraft spawns from it, with this node's clock and generator.
    pub fn scope<F: Future>(self: Arc<Self>, future: F) -> impl Future<Output = F::Output> {
        CONTEXT.scope(self, future)
    }

    /// [`Self::scope`] for a future of openraft's. These take kilobytes, and are slow to compile: see `erased.rs`.
    pub(crate) fn boxed_scope<'a, F: Future + Send + 'a>(
        self: &Arc<Self>,
        future: F,
    ) -> BoxFuture<'a, F::Output> {
        Box::pin(self.clone().scope(future))
    }

    /// Spawns a future in this context.
    pub fn spawn(self: Arc<Self>, future: impl Future<Output = ()> + Send + 'static) {
        self.tasks.clone().task(Box::pin(self.scope(future)));
    }

    /// The context of the calling task.
    pub(crate) fn current() -> Arc<Self> {
        CONTEXT.with(Arc::clone)
    }
}

impl openraft::Instant for Mono {
    fn now() -> Self {
        CONTEXT.with(|context| context.clock.now())
    }
}

/// The node's random generator, for openraft.
#[derive(Debug)]
pub struct NodeRng;

impl TryRng for NodeRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok(NodeContext::current().rng.lock().next_u32())
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(NodeContext::current().rng.lock().next_u64())
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        NodeContext::current().rng.lock().fill_bytes(bytes);
        Ok(())
    }
}

/// A deadline passed before the future was ready.
#[derive(Debug, thiserror::Error)]
#[error("deadline has passed")]
pub struct Elapsed;

/// A future with a deadline by the node's clock.
pub struct NodeTimeout<F> {
    future: Pin<Box<F>>,
    sleep: BoxFuture<'static, ()>,
}

impl<F: Future> Future for NodeTimeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        if let Poll::Ready(value) = self.future.as_mut().poll(cx) {
            return Poll::Ready(Ok(value));
        }
        self.sleep.as_mut().poll(cx).map(|()| Err(Elapsed))
    }
}

/// Tokio with a node's clock.
#[derive(Debug)]
pub struct NodeRuntime(TokioRuntime);

impl AsyncRuntime for NodeRuntime {
    type JoinError = tokio::task::JoinError;
    type JoinHandle<T: Send + 'static> = tokio::task::JoinHandle<T>;
    type Sleep = BoxFuture<'static, ()>;
    type Instant = Mono;
    type TimeoutError = Elapsed;
    type Timeout<R, T: Future<Output = R> + Send> = NodeTimeout<T>;
    type ThreadLocalRng = NodeRng;
    type Mpsc = TokioMpsc;
    type Watch = TokioWatch;
    type Oneshot = TokioOneshot;
    type Mutex<T: Send + 'static> = TokioMutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + Send + 'static,
        T::Output: Send + 'static,
    {
        tokio::spawn(NodeContext::current().scope(future))
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        CONTEXT.with(|context| context.clock.sleep(duration))
    }

    fn sleep_until(deadline: Mono) -> Self::Sleep {
        CONTEXT.with(|context| context.clock.sleep_until(deadline))
    }

    fn timeout<R, F: Future<Output = R> + Send>(duration: Duration, future: F) -> Self::Timeout<R, F> {
        NodeTimeout { future: Box::pin(future), sleep: Self::sleep(duration) }
    }

    fn timeout_at<R, F: Future<Output = R> + Send>(deadline: Mono, future: F) -> Self::Timeout<R, F> {
        NodeTimeout { future: Box::pin(future), sleep: Self::sleep_until(deadline) }
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        join_error.is_panic()
    }

    fn thread_rng() -> NodeRng {
        NodeRng
    }

    fn new(threads: usize) -> Self {
        Self(TokioRuntime::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }
}
