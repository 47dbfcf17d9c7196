//! Receives and decompresses request bodies, within a memory limit.
//!
//! A body is kept until its response is sent, and clients control the size, number and speed of bodies. So all share one
//! memory budget ([`BodyPool`]). A body that does not fit is rejected at once, since waiting could deadlock partly received
//! ones. The first [`SMALL`] bytes of each are free, so large requests cannot starve ordinary ones.
//!
//! `Content-Encoding` may be `gzip` or `deflate`. The limits also apply to the decompressed size. As in DynamoDB, a body
//! that cannot be decompressed is an InternalServerError, although nothing was applied.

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
/// This many bytes of each body do not count towards the budget.
const SMALL: usize = 16 * 1024;

/// The memory budget of all request bodies.
pub(crate) struct BodyPool {
    /// A permit for each byte.
    room: Semaphore,
    patience: Duration,
    clock: Arc<dyn Clock>,
}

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

/// A body, and its share of the budget.
pub(crate) struct BufferedBody<'a> {
    bodies: &'a BodyPool,
    bytes: Vec<u8>,
    permit: Option<SemaphorePermit<'a>>,
}

impl BodyPool {
    pub(crate) fn new(bounds: &Bounds, clock: Arc<dyn Clock>) -> Self {
        let room = Semaphore::new(bounds.bodies.min(Semaphore::MAX_PERMITS));
        Self { room, patience: bounds.body, clock }
    }

    /// Receives a body. One that is rejected is still read to its end, or the client would see a reset instead of the error.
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
        BufferedBody { bodies: self, bytes: Vec::new(), permit: None }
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
        let permit = self.bodies.room.try_acquire_many(more).map_err(|_| BodyError::NoRoom)?;
        match &mut self.permit {
            Some(held) => held.merge(permit),
            None => self.permit = Some(permit),
        }
        self.bytes.reserve_exact(capacity - self.bytes.len());
        Ok(())
    }

    /// Decompresses the body according to `Content-Encoding`.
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
