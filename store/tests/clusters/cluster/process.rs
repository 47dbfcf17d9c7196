//! A simulated process that can be paused, slowed down and killed, and whose messages take time to arrive.
//!
//! A node wakes only for a timer, a message or a finished job, so holding those back pauses it.

use std::io;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use growler_store::world::{
    BoxStream, Clock, Job, Listener, ManualClock, Mono, Net, Rng, SimDisk, Spawn, Task, WallNanos, World,
};
use parking_lot::Mutex;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_util::sync::CancellationToken;

/// One life of a node. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct Process {
    clock: ManualClock,
    net: Arc<dyn Net>,
    life: CancellationToken,
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    paused_until: Mono,
    /// The most milliseconds that are added to a message or a disk job.
    lag_ms: u64,
    has_panicked: bool,
    rng: ChaCha8Rng,
}

impl Process {
    pub(crate) fn new(clock: ManualClock, net: Arc<dyn Net>, rng: ChaCha8Rng) -> Self {
        let state = State { paused_until: Mono(0), lag_ms: 0, has_panicked: false, rng };
        Self { clock, net, life: CancellationToken::new(), state: Arc::new(Mutex::new(state)) }
    }

    pub(crate) fn world(&self, disk: SimDisk, rng: Rng) -> World {
        let this = Arc::new(self.clone());
        World { clock: this.clone(), disk: Arc::new(disk), net: this.clone(), rng, spawn: this }
    }

    pub(crate) fn pause_for(&self, duration: Duration) {
        let mut state = self.state.lock();
        state.paused_until = state.paused_until.max(self.clock.now() + duration);
    }

    pub(crate) fn set_lag(&self, lag_ms: u64) {
        self.state.lock().lag_ms = lag_ms;
    }

    /// Ends its tasks. Its disk and its connections are the caller's to end.
    pub(crate) fn kill(&self) {
        self.life.cancel();
    }

    pub(crate) fn has_panicked(&self) -> bool {
        self.state.lock().has_panicked
    }

    /// Waits until the process is not paused.
    pub(crate) async fn resumed(&self) {
        loop {
            let until = self.state.lock().paused_until;
            if self.clock.now() >= until {
                return;
            }
            self.clock.sleep_until(until).await;
        }
    }

    fn delay(&self, least_ms: u64) -> BoxFuture<'static, ()> {
        let lag_ms = {
            let State { rng, lag_ms, .. } = &mut *self.state.lock();
            rng.random_range(0..=*lag_ms)
        };
        self.sleep(Duration::from_millis(least_ms + lag_ms))
    }

    fn receiving(&self, stream: BoxStream) -> BoxStream {
        Box::new(DelayedStream { stream, process: self.clone(), arriving: None })
    }
}

impl Clock for Process {
    fn now(&self) -> Mono {
        self.clock.now()
    }

    fn wall(&self) -> WallNanos {
        self.clock.wall()
    }

    fn sleep_until(&self, deadline: Mono) -> BoxFuture<'static, ()> {
        let this = self.clone();
        Box::pin(async move {
            this.clock.sleep_until(deadline).await;
            this.resumed().await;
        })
    }
}

impl Spawn for Process {
    fn task(&self, task: Task) {
        let this = self.clone();
        tokio::spawn(async move {
            if let Some(Err(_)) = this.life.run_until_cancelled(AssertUnwindSafe(task).catch_unwind()).await {
                this.state.lock().has_panicked = true;
            }
        });
    }

    fn blocking(&self, job: Job) {
        self.task(Box::pin(self.delay(0).map(|()| job())));
    }
}

#[async_trait]
impl Net for Process {
    async fn connect(&self, peer: &str) -> io::Result<BoxStream> {
        Ok(self.receiving(self.net.connect(peer).await?))
    }

    async fn listen(&self, address: &str) -> io::Result<Box<dyn Listener>> {
        Ok(Box::new(DelayedListener { listener: self.net.listen(address).await?, process: self.clone() }))
    }
}

#[derive(Debug)]
struct DelayedListener {
    listener: Box<dyn Listener>,
    process: Process,
}

#[async_trait]
impl Listener for DelayedListener {
    async fn accept(&mut self) -> BoxStream {
        self.process.receiving(self.listener.accept().await)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

struct DelayedStream {
    stream: BoxStream,
    process: Process,
    /// The first byte of what is on its way (none for the end of the stream), and the wait for it.
    arriving: Option<(Option<u8>, BoxFuture<'static, ()>)>,
}

impl AsyncRead for DelayedStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Self { stream, process, arriving } = self.get_mut();
        if arriving.is_none() {
            let mut byte = [0];
            let mut first = ReadBuf::new(&mut byte);
            ready!(Pin::new(&mut *stream).poll_read(cx, &mut first))?;
            *arriving = Some((first.filled().first().copied(), process.delay(1)));
        }
        ready!(arriving.as_mut().unwrap().1.poll_unpin(cx));
        if let Some((Some(first), _)) = arriving.take() {
            out.put_slice(&[first]);
            if let Poll::Ready(rest) = Pin::new(stream).poll_read(cx, out) {
                rest?;
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for DelayedStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
