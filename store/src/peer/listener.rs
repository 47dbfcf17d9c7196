//! The serving side of links: accepts connections and hands requests to the service.

use std::io;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures_util::FutureExt;
use tokio::io::{AsyncWriteExt, BufReader, WriteHalf};
use tokio::sync::{Semaphore, mpsc};
use tokio_util::sync::CancellationToken;

use super::frame::{Frame, FrameKind, MAX_FRAME};
use super::handshake::{self, Identity};
use super::{DIAL, Service};
use crate::world::{BoxStream, Listener, Seldom, World};

/// How many responses may wait to be written before requests are read no further.
const QUEUE: usize = 4096;

/// The most concurrent handshakes. Further connections wait.
pub(crate) const MAX_HANDSHAKES: usize = 32;

/// Serves peers until `shutdown`.
///
/// The requests of one connection start in order, and complete in any order.
pub async fn serve(
    world: World,
    mut listener: Box<dyn Listener>,
    me: Identity,
    service: Arc<dyn Service>,
    shutdown: CancellationToken,
) {
    let (handshakes, trouble) = (Arc::new(Semaphore::new(MAX_HANDSHAKES)), Arc::new(Seldom::default()));
    loop {
        let next = async {
            let permit = handshakes.clone().acquire_owned().await;
            (listener.accept().await, permit)
        };
        let Some((stream, permit)) = shutdown.run_until_cancelled(next).await else { return };
        let (world, me, service) = (world.clone(), me.clone(), service.clone());
        let (shutdown, trouble) = (shutdown.clone(), trouble.clone());
        world.clone().spawn.task(Box::pin(async move {
            let answered = async {
                let met = authenticate(&world, stream, &me).await;
                drop(permit);
                match met {
                    Ok((from, stream)) => {
                        let ended = answer_peer(&world, stream, from.into(), &service).await;
                        tracing::debug!(?ended, "a peer's connection ended");
                    }
                    Err(error) if trouble.is_due() => tracing::warn!(%error, "refused a peer"),
                    Err(_) => {}
                }
            };
            shutdown.run_until_cancelled(answered).await;
        }));
    }
}

/// Authenticates the dialler within a deadline. It may take [`DIAL`] to receive this side's proof, and its own is then still
/// in flight.
async fn authenticate(
    world: &World,
    mut stream: BoxStream,
    me: &Identity,
) -> io::Result<(String, BoxStream)> {
    tokio::select! {
        biased;
        from = handshake::answer(me, &mut stream) => Ok((from?, stream)),
        () = world.clock.sleep(DIAL * 2) => Err(io::Error::new(io::ErrorKind::TimedOut, "no greeting came")),
    }
}

/// Serves one connection until it fails or the peer leaves.
async fn answer_peer(
    world: &World,
    stream: BoxStream,
    from: Arc<str>,
    service: &Arc<dyn Service>,
) -> io::Result<()> {
    let (read, write) = tokio::io::split(stream);
    let (answers, queue) = mpsc::channel(QUEUE);
    tokio::select! {
        biased;
        error = write_answers(write, queue) => error,
        error = read_requests(world, BufReader::new(read), from, service, answers) => error,
    }
}

async fn read_requests(
    world: &World,
    mut read: impl tokio::io::AsyncRead + Unpin,
    from: Arc<str>,
    service: &Arc<dyn Service>,
    answers: mpsc::Sender<Frame>,
) -> io::Result<()> {
    loop {
        let frame = Frame::read(&mut read, MAX_FRAME).await?;
        let gone = || io::Error::other("the connection is closing");
        match frame.kind {
            FrameKind::Ping => {
                let pong = Frame::new(FrameKind::Pong, 0, Bytes::new());
                answers.send(pong).await.map_err(|_| gone())?;
            }
            FrameKind::Request => {
                let room = answers.clone().reserve_owned().await.map_err(|_| gone())?;
                let (service, from) = (service.clone(), from.clone());
                let mut answering = Box::pin(async move {
                    if let Some(body) = service.answer(&from, frame.body).await {
                        room.send(Frame::new(FrameKind::Answer, frame.call, body));
                    }
                });
                // Begun here, since tasks begin in any order: pipelined entries would overtake each other.
                if answering.as_mut().now_or_never().is_none() {
                    world.spawn.task(answering);
                }
            }
            FrameKind::Hello | FrameKind::Proof | FrameKind::Answer | FrameKind::Pong => {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidData,
                    "a frame that only answers may carry",
                ));
            }
        }
    }
}

async fn write_answers(mut write: WriteHalf<BoxStream>, mut queue: mpsc::Receiver<Frame>) -> io::Result<()> {
    let mut frames = Vec::new();
    let mut out = BytesMut::new();
    while queue.recv_many(&mut frames, 256).await > 0 {
        for frame in frames.drain(..) {
            frame.encode(&mut out);
        }
        write.write_all(&out).await?;
        out.clear();
    }
    Ok(())
}
