//! The bodies of requests: how they come in, what they may hold, and what they were before the client packed them.
//!
//! A body is kept until its request is answered, and clients decide how large it is, how many there are and how
//! slowly they come. So all of them share one room ([`BodyPool`]). A body that finds none left is refused at once and
//! nothing was done; waiting would let half-sent ones wait for each other. The first [`SMALL`] bytes of each are
//! free, so that whoever fills the room with large ones keeps nobody else from ordinary work.
//!
//! SDKs may compress what they send, and say so in `Content-Encoding`: `gzip`, and DynamoDB takes `deflate` too.
//! The limits are on what comes out as well, so that a small body cannot fill the memory. What cannot be unpacked is
//! an InternalServerError, as it is with DynamoDB; nothing was done then.

use std::io::Read;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Buf;
use flate2::read::{MultiGzDecoder, ZlibDecoder};
use http::HeaderMap;
use http::header::CONTENT_ENCODING;
use http_body_util::BodyExt;
use hyper::body::Body;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::client_limits::Bounds;
use crate::api::api_error::ApiError;
use crate::api::exception::Exception;
use crate::world::Clock;

/// The largest request, as DynamoDB has it.
const MAX_REQUEST: usize = 16 * 1024 * 1024;
/// So many bytes of each body take no room from others.
const SMALL: usize = 16 * 1024;

/// The room for the bodies of all requests.
pub(crate) struct BodyPool {
    /// A permit for each byte.
    room: Semaphore,
    patience: Duration,
    clock: Arc<dyn Clock>,
}

/// Why there is no body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BodyError {
    #[error("the request has more than {MAX_REQUEST} bytes; send less at once")]
    TooLarge,
    #[error("the body did not come in time; nothing was done")]
    TooSlow,
    #[error("the connection ended before the body did")]
    Broken,
    #[error("other requests hold all the memory that there is for them; nothing was done, try again")]
    NoRoom,
}

/// A body, and its place in the room.
pub(crate) struct BufferedBody<'a> {
    bodies: &'a BodyPool,
    bytes: Vec<u8>,
    place: Option<SemaphorePermit<'a>>,
}

impl BodyPool {
    pub(crate) fn new(bounds: &Bounds, clock: Arc<dyn Clock>) -> Self {
        let room = Semaphore::new(bounds.bodies.min(Semaphore::MAX_PERMITS));
        Self { room, patience: bounds.body, clock }
    }

    /// Takes a body from a client. What cannot be kept is read to its end all the same: a client that is cut off
    /// while it still sends does not hear why.
    ///
    /// # Errors
    /// It is too large, too slow or not whole, or there is no room for it.
    pub(crate) async fn receive(&self, body: impl Body) -> Result<BufferedBody<'_>, BodyError> {
        let received = async {
            let (mut body, mut received) = (pin!(body), Ok(self.nothing()));
            while let Some(frame) = body.frame().await {
                let Ok(mut data) = frame.map_err(|_| BodyError::Broken)?.into_data() else { continue };
                while data.has_remaining() {
                    let piece = data.chunk();
                    if let Ok(held) = &mut received
                        && let Err(no_body) = held.add(piece)
                    {
                        received = Err(no_body);
                    }
                    data.advance(piece.len());
                }
            }
            received
        };
        tokio::select! {
            biased;
            received = received => received,
            () = self.clock.sleep(self.patience) => Err(BodyError::TooSlow),
        }
    }

    fn read_all(&self, mut packed: impl Read) -> Result<BufferedBody<'_>, ApiError> {
        let (mut plain, mut piece) = (self.nothing(), [0; 4096]);
        loop {
            let read = packed.read(&mut piece).map_err(|error| {
                refused(&format!("the body is not what its Content-Encoding says: {error}"))
            })?;
            if read == 0 {
                return Ok(plain);
            }
            plain.add(&piece[..read]).map_err(|no_body| match no_body {
                BodyError::TooLarge => refused(&format!(
                    "the unpacked body has more than {MAX_REQUEST} bytes; send less at once"
                )),
                other => other.into(),
            })?;
        }
    }

    fn nothing(&self) -> BufferedBody<'_> {
        BufferedBody { bodies: self, bytes: Vec::new(), place: None }
    }
}

impl<'a> BufferedBody<'a> {
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    fn add(&mut self, more: &[u8]) -> Result<(), BodyError> {
        let length = self.bytes.len() + more.len();
        if length > MAX_REQUEST {
            return Err(BodyError::TooLarge);
        }
        if length > self.bytes.capacity() {
            self.grow(length.next_power_of_two().max(SMALL))?;
        }
        self.bytes.extend_from_slice(more);
        Ok(())
    }

    fn grow(&mut self, capacity: usize) -> Result<(), BodyError> {
        let more =
            u32::try_from(capacity - self.bytes.capacity().max(SMALL)).map_err(|_| BodyError::NoRoom)?;
        let place = self.bodies.room.try_acquire_many(more).map_err(|_| BodyError::NoRoom)?;
        match &mut self.place {
            Some(held) => held.merge(place),
            None => self.place = Some(place),
        }
        self.bytes.reserve_exact(capacity - self.bytes.len());
        Ok(())
    }

    /// Undoes what `Content-Encoding` names.
    ///
    /// # Errors
    /// When that is something else than `gzip` or `deflate`, the body is not what it says, or it is too large.
    pub(crate) fn unpacked(self, headers: &HeaderMap) -> Result<Self, ApiError> {
        let encoding = headers.get(CONTENT_ENCODING).map(|value| value.as_bytes().to_ascii_lowercase());
        match encoding.as_deref() {
            None | Some(b"" | b"identity") => Ok(self),
            Some(b"gzip") => self.bodies.read_all(MultiGzDecoder::new(self.bytes())),
            Some(b"deflate") => self.bodies.read_all(ZlibDecoder::new(self.bytes())),
            Some(other) => Err(refused(&format!(
                "the Content-Encoding `{}` is not known; send gzip, deflate or none",
                String::from_utf8_lossy(other)
            ))),
        }
    }
}

impl From<BodyError> for ApiError {
    fn from(no_body: BodyError) -> Self {
        Self::new(Exception::ServiceUnavailable, no_body.to_string())
    }
}

fn refused(why: &str) -> ApiError {
    ApiError::new(Exception::InternalServerError, why)
}
