//! The end of a command's output, in bounded memory.

use std::collections::VecDeque;
use std::io::{self, Write};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt};

const BYTES_MAX: usize = 64 << 10;

#[derive(Default)]
pub(crate) struct OutputTail(Mutex<VecDeque<u8>>);

impl OutputTail {
    /// Reads to the end, so that the command never blocks on its output.
    pub(crate) async fn follow(&self, mut pipe: impl AsyncRead + Unpin) {
        let mut buffer = vec![0; BYTES_MAX];
        while let Ok(length @ 1..) = pipe.read(&mut buffer).await {
            self.push(&buffer[..length]);
        }
    }

    fn push(&self, bytes: &[u8]) {
        let mut kept = self.0.lock();
        kept.extend(bytes);
        let excess = kept.len().saturating_sub(BYTES_MAX);
        kept.drain(..excess);
    }

    /// The text, without a line whose start is lost: part of a secret could not be recognised.
    pub(crate) fn text(&self) -> String {
        let mut kept = self.0.lock();
        let is_cut = kept.len() == BYTES_MAX;
        let text = String::from_utf8_lossy(kept.make_contiguous());
        if !is_cut {
            return text.into_owned();
        }

        text.split_once(['\n', '\r']).map_or("", |(_, rest)| rest).to_owned()
    }
}

impl Write for &OutputTail {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.push(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
