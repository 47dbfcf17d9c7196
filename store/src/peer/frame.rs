//! Frames: `length (4) · CRC-32 of the rest (4) · kind (1) · call (8) · body`, big-endian.
//!
//! The length counts kind, call and body. A frame that is too long or whose checksum is wrong ends
//! the connection: nothing after it can be trusted.

use std::io;

use bytes::{BufMut, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt};

/// The longest frame between nodes that know each other, in bytes.
pub(super) const MAX_FRAME: usize = 64 << 20;
/// The bytes of the kind and the call number.
const HEAD: usize = 1 + 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FrameKind {
    Hello = 0,
    /// A request; its response carries the same call.
    Request = 1,
    Answer = 2,
    /// Wants a pong at once.
    Ping = 3,
    Pong = 4,
    /// Proves that the sender knows the cluster's secret.
    Proof = 5,
}

impl FrameKind {
    fn from_byte(byte: u8) -> Option<Self> {
        [Self::Hello, Self::Request, Self::Answer, Self::Ping, Self::Pong, Self::Proof]
            .into_iter()
            .find(|kind| *kind as u8 == byte)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Frame {
    pub(super) kind: FrameKind,
    pub(super) call: u64,
    pub(super) body: Bytes,
}

impl Frame {
    pub(super) fn new(kind: FrameKind, call: u64, body: Bytes) -> Self {
        Self { kind, call, body }
    }

    /// Appends the frame to what is to be written.
    pub(super) fn encode(&self, out: &mut BytesMut) {
        let mut crc = crc32fast::Hasher::new();
        crc.update(&[self.kind as u8]);
        crc.update(&self.call.to_be_bytes());
        crc.update(&self.body);
        out.reserve(8 + HEAD + self.body.len());
        out.put_u32(u32::try_from(HEAD + self.body.len()).unwrap_or(u32::MAX));
        out.put_u32(crc.finalize());
        out.put_u8(self.kind as u8);
        out.put_u64(self.call);
        out.put_slice(&self.body);
    }

    /// Whether the frame is short enough to be sent.
    pub(super) fn fits(&self) -> bool {
        HEAD + self.body.len() <= MAX_FRAME
    }

    /// Reads the next frame, which may have this many bytes at most.
    pub(super) async fn read(stream: &mut (impl AsyncRead + Unpin), longest: usize) -> io::Result<Self> {
        let length = stream.read_u32().await? as usize;
        let expected = stream.read_u32().await?;
        if !(HEAD..=longest).contains(&length) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, format!("a frame of {length} bytes")));
        }
        let mut rest = BytesMut::zeroed(length);
        stream.read_exact(&mut rest).await?;
        if crc32fast::hash(&rest) != expected {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "a frame with a wrong checksum"));
        }
        let head = rest.split_to(HEAD);
        let kind = FrameKind::from_byte(head[0]).ok_or_else(|| {
            io::Error::new(io::ErrorKind::InvalidData, format!("a frame of kind {}", head[0]))
        })?;
        let mut call = [0; 8];
        call.copy_from_slice(&head[1..]);
        Ok(Self { kind, call: u64::from_be_bytes(call), body: rest.freeze() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_frame_comes_back_as_it_was_and_a_flipped_bit_is_noticed() {
        let frame = Frame::new(FrameKind::Request, 7, Bytes::from_static(b"what is k1?"));
        let mut bytes = BytesMut::new();
        frame.encode(&mut bytes);
        assert_eq!(Frame::read(&mut &bytes[..], MAX_FRAME).await.unwrap(), frame);
        for at in 4..bytes.len() {
            let mut broken = bytes.clone();
            broken[at] ^= 1;
            assert!(Frame::read(&mut &broken[..], MAX_FRAME).await.is_err(), "byte {at}");
        }
    }
}
