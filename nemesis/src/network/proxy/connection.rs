//! One proxied connection: two pumps in one task, and how faults affect them.
//!
//! - A cut drops bytes. They are read and discarded, so the sender notices nothing. A direction that has lost bytes keeps
//!   dropping them, since a stream with a gap must never be delivered. Once neither direction is cut, the connection is reset.
//! - A cut delays FIN and RST, until their direction is healed.
//! - A cut holds connection attempts. They are accepted, but the node is contacted only when both directions pass. A client
//!   that has given up by then is dropped, since on a real network its first packet would never have arrived.
//! - A flaw breaks single connections. A reset ends one in the middle of a message. A half-open one delivers nothing, even
//!   after the heal, until its sender closes it. A slow close ends it for one side, while the other keeps sending.

use std::collections::VecDeque;
use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::io::{AsyncReadExt, AsyncWriteExt, Interest};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::select;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::direction::{Direction, count};
use crate::cluster::Flaw;

/// What a pump reads at once.
const BUFFER: usize = 16 * 1024;
/// The interval between polls of a held connection attempt.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// How long a silent address of a node delays the attempt at its next, as in RFC 8305.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);
/// The chunk size under [`Flaw::Drip`].
const DROP: usize = 64;
/// The length of a stall, and the delay of a slow close.
const STALLS: Duration = Duration::from_secs(1);
/// The most bytes that a delayed direction buffers before it applies backpressure.
const DELAYED_AT_MOST: usize = 4 * 1024 * 1024;

/// The state of an open connection that its proxy shares.
#[derive(Debug, Default)]
pub(super) struct Connection {
    lost_up: AtomicBool,
    lost_down: AtomicBool,
    reset: Notify,
}

impl Connection {
    /// Resets the connection.
    pub(super) fn reset(&self) {
        self.reset.notify_one();
    }

    /// Marks the connection to be reset once its directions pass again.
    pub(super) fn doom(&self) {
        self.lost_up.store(true, Ordering::SeqCst);
        self.lost_down.store(true, Ordering::SeqCst);
    }

    /// Whether it lost bytes, or its node.
    pub(super) fn is_doomed(&self) -> bool {
        self.lost_up.load(Ordering::SeqCst) || self.lost_down.load(Ordering::SeqCst)
    }
}

/// The two directions of a link: `up` from the party that connects to the node that listens, `down` back.
#[derive(Debug, Clone, Copy)]
pub(super) struct Duplex<'a> {
    pub(super) up: &'a Direction,
    pub(super) down: &'a Direction,
}

impl Duplex<'_> {
    /// Whether bytes pass both ways.
    pub(super) fn whole(self) -> bool {
        !self.up.is_cut() && !self.down.is_cut()
    }
}

/// The connection ended with an RST, not with two FINs.
struct Broken;

/// Forwards one accepted connection until it ends.
pub(super) async fn serve(
    mut client: TcpStream,
    targets: &[SocketAddr],
    duplex: Duplex<'_>,
    state: &Connection,
) {
    let _ = client.set_nodelay(true);
    let node = select! {
        biased;
        () = state.reset.notified() => None,
        connected = connect(&client, targets, duplex) => connected,
    };
    let Some(mut node) = node else {
        reset(&[&client], duplex);
        return;
    };
    let broken = {
        let (client_reads, client_writes) = client.split();
        let (node_reads, node_writes) = node.split();
        let up = Pump::new(duplex, duplex.up, duplex.down, &state.lost_up);
        let down = Pump::new(duplex, duplex.down, duplex.up, &state.lost_down);
        select! {
            biased;
            () = state.reset.notified() => true,
            ended = async {
                tokio::try_join!(up.run(client_reads, node_writes), down.run(node_reads, client_writes))
            } => ended.is_err(),
        }
    };
    if broken {
        reset(&[&client, &node], duplex);
    } else {
        count(&duplex.up.connections_closed, 1);
    }
}

/// The sockets send an RST when they are dropped.
fn reset(sockets: &[&TcpStream], duplex: Duplex<'_>) {
    for socket in sockets {
        let _ = socket.set_zero_linger();
    }
    count(&duplex.up.connections_reset, 1);
}

/// Connects to the node behind; `None` if the node refuses, or the client gave up while it was held.
async fn connect(client: &TcpStream, targets: &[SocketAddr], duplex: Duplex<'_>) -> Option<TcpStream> {
    hold(client, duplex).await?;
    // A handshake needs one way there and one back.
    tokio::time::sleep(duplex.up.delay() + duplex.down.delay()).await;
    let node = connect_any(targets).await?;
    let _ = node.set_nodelay(true);
    hold(client, duplex).await?;
    Some(node)
}

async fn connect_any(addresses: &[SocketAddr]) -> Option<TcpStream> {
    let mut untried = addresses.iter().copied();
    let mut attempts = FuturesUnordered::new();
    loop {
        attempts.extend(untried.next().map(TcpStream::connect));
        if let Ok(attempt) = tokio::time::timeout(ATTEMPT_DELAY, attempts.next()).await
            && let Ok(stream) = attempt?
        {
            return Some(stream);
        }
    }
}

/// Waits until both directions pass.
async fn hold(client: &TcpStream, duplex: Duplex<'_>) -> Option<()> {
    if duplex.whole() {
        return Some(());
    }
    count(&duplex.up.connects_held, 1);
    while !duplex.whole() {
        let healed = async {
            duplex.up.until(false).await;
            duplex.down.until(false).await;
        };
        // Drop a client that gave up during the cut. Otherwise each attempt would hold a socket until the heal.
        if tokio::time::timeout(LOOK_EVERY, healed).await.is_err() && gave_up(client).await {
            return None;
        }
    }
    // An event that arrived with the heal must be seen: let the reactor run once.
    tokio::task::yield_now().await;
    (!gave_up(client).await).then_some(())
}

/// Whether the client has closed its side by now.
async fn gave_up(client: &TcpStream) -> bool {
    match tokio::time::timeout(Duration::ZERO, client.ready(Interest::READABLE)).await {
        Ok(Ok(ready)) => ready.is_read_closed(),
        Ok(Err(_)) => true,
        Err(_) => false,
    }
}

/// Forwards bytes in one direction of one connection.
struct Pump<'a> {
    duplex: Duplex<'a>,
    /// The direction that is pumped.
    here: &'a Direction,
    /// The one in which an RST of the receiver travels.
    back: &'a Direction,
    lost: &'a AtomicBool,
    late: DelayLine,
    /// It delivers nothing any more.
    silent: bool,
}

impl<'a> Pump<'a> {
    fn new(duplex: Duplex<'a>, here: &'a Direction, back: &'a Direction, lost: &'a AtomicBool) -> Self {
        Self { duplex, here, back, lost, late: DelayLine::default(), silent: false }
    }

    async fn run(mut self, mut source: ReadHalf<'_>, mut sink: WriteHalf<'_>) -> Result<(), Broken> {
        let mut buffer = vec![0; BUFFER];
        loop {
            let read = select! {
                biased;
                bytes = self.late.next(), if !self.late.is_empty() => {
                    self.pass(&bytes, &mut sink).await?;
                    continue;
                }
                read = source.read(&mut buffer), if self.late.bytes < DELAYED_AT_MOST => read,
            };
            match read {
                Ok(0) if self.silent => return Err(Broken),
                Ok(0) => return self.finish(&mut sink).await,
                Ok(_) if self.silent => (),
                Ok(n) => self.accept(&buffer[..n], &mut sink).await?,
                Err(_) => {
                    self.here.until(false).await;
                    return Err(Broken);
                }
            }
        }
    }

    /// Handles the bytes that were just read.
    async fn accept(&mut self, bytes: &[u8], sink: &mut WriteHalf<'_>) -> Result<(), Broken> {
        let mut delay = self.here.delay();
        // Nothing may overtake delayed bytes.
        let flaw = if self.late.is_empty() { self.here.flaw() } else { None };
        match flaw {
            None => (),
            Some(Flaw::Stall) => delay += STALLS,
            Some(Flaw::Reset) => {
                // In the middle of a message.
                self.pass(&bytes[..bytes.len() / 2], sink).await?;
                return Err(Broken);
            }
            Some(Flaw::HalfOpen) => {
                self.silent = true;
                return Ok(());
            }
            Some(Flaw::Drip) => {
                for drop in bytes.chunks(DROP) {
                    if self.here.has(Flaw::Drip) {
                        self.here.turn(drop.len()).await;
                    }
                    self.pass(drop, sink).await?;
                }
                return Ok(());
            }
            Some(Flaw::SlowClose) => {
                self.pass(bytes, sink).await?;
                self.silent = true;
                return self.close(sink).await;
            }
        }
        if delay.is_zero() && self.late.is_empty() {
            return self.pass(bytes, sink).await;
        }
        count(&self.here.bytes_delayed, bytes.len());
        self.late.push(bytes, delay);
        Ok(())
    }

    /// Delivers these bytes, or drops them.
    async fn pass(&self, bytes: &[u8], sink: &mut WriteHalf<'_>) -> Result<(), Broken> {
        if self.here.is_cut() || self.lost.load(Ordering::SeqCst) {
            return self.lose(bytes.len());
        }
        let written = match sink.try_write(bytes) {
            Ok(n) if n == bytes.len() => return Ok(()),
            Ok(n) => n,
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => 0,
            Err(_) => return self.refused().await,
        };
        // The receiver does not keep up (it may be paused): a cut must not wait for it.
        let rest = &bytes[written..];
        select! {
            biased;
            () = self.here.until(true) => self.lose(rest.len()),
            sent = sink.write_all(rest) => match sent {
                Ok(()) => Ok(()),
                Err(_) => self.refused().await,
            },
        }
    }

    /// Drops bytes. The heal clears `cut` and then looks for connections that lost bytes; this records the loss and then reads
    /// `cut`. In any interleaving, one of the two sees the other.
    fn lose(&self, bytes: usize) -> Result<(), Broken> {
        count(&self.here.bytes_dropped, bytes);
        self.lost.store(true, Ordering::SeqCst);
        if self.duplex.whole() { Err(Broken) } else { Ok(()) }
    }

    /// The receiver is gone; its RST reaches the sender as soon as the way back passes.
    async fn refused(&self) -> Result<(), Broken> {
        self.back.until(false).await;
        Err(Broken)
    }

    /// The sender closed its side: delivers the delayed bytes, and then the FIN.
    async fn finish(mut self, sink: &mut WriteHalf<'_>) -> Result<(), Broken> {
        let closes_slowly = [self.here, self.back].iter().any(|way| way.has(Flaw::SlowClose));
        let delay = self.here.delay() + if closes_slowly { STALLS } else { Duration::ZERO };
        let due = Instant::now() + delay;
        while !self.late.is_empty() {
            let bytes = self.late.next().await;
            self.pass(&bytes, sink).await?;
        }
        if !delay.is_zero() {
            tokio::time::sleep_until(due).await;
        }
        self.close(sink).await
    }

    /// Sends the FIN once the direction is not cut.
    async fn close(&self, sink: &mut WriteHalf<'_>) -> Result<(), Broken> {
        self.here.until(false).await;
        if self.lost.load(Ordering::SeqCst) {
            if self.duplex.whole() {
                return Err(Broken);
            }
            // The heal of the other direction resets the connection.
            return pending().await;
        }
        match sink.shutdown().await {
            Ok(()) => Ok(()),
            Err(_) => self.refused().await,
        }
    }
}

/// The delayed bytes of one direction, in order.
#[derive(Debug, Default)]
struct DelayLine {
    queue: VecDeque<(Instant, Vec<u8>)>,
    bytes: usize,
}

impl DelayLine {
    fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Adds bytes that are due after this delay, but never before those ahead of them.
    fn push(&mut self, bytes: &[u8], delay: Duration) {
        let due = Instant::now() + delay;
        let due = self.queue.back().map_or(due, |(before, _)| due.max(*before));
        self.bytes += bytes.len();
        self.queue.push_back((due, bytes.to_vec()));
    }

    /// Waits until the first bytes are due, and takes them. Cancellation-safe.
    async fn next(&mut self) -> Vec<u8> {
        if let Some((due, _)) = self.queue.front() {
            tokio::time::sleep_until(*due).await;
        }
        let (_, bytes) = self.queue.pop_front().unwrap_or_else(|| (Instant::now(), Vec::new()));
        self.bytes -= bytes.len();
        bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A race that tests over sockets rarely hit: the heal runs after a pump reads `cut` and before it records the loss, and so
    /// finds nothing to reset.
    #[test]
    fn a_loss_that_the_heal_could_not_see_breaks_the_connection_itself() {
        let (up, down, lost) = (Direction::default(), Direction::default(), AtomicBool::new(false));
        let pump = Pump::new(Duplex { up: &up, down: &down }, &up, &down, &lost);
        for direction in [&up, &down] {
            direction.set_cut(true);
            assert!(pump.lose(4).is_ok(), "a heal to come will see it");
            direction.set_cut(false);
            assert!(pump.lose(4).is_err(), "no heal is to come");
        }
        assert!(lost.load(Ordering::SeqCst));
        assert_eq!(up.bytes_dropped.load(Ordering::Relaxed), 16);
    }
}
