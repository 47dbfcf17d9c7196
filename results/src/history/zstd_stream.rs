//! Compresses and decompresses histories, with one limit on expansion for both.
//!
//! Most histories compress by a factor of 10 to 20, and the reads of a large set by hundreds. A decompression bomb expands by over
//! ten thousand. The limit bounds the time and the temporary disk space that a small file can take. The readers bound memory
//! ([`super::limits`]).

use std::io::{self, BufRead, Read, Write};

/// The size to which any compressed file may expand, however small it is.
const TEXT_BYTES: u64 = 8 << 20;
/// The bytes of text that each compressed byte may give, in addition to `TEXT_BYTES`.
const TEXT_PER_BYTE: u64 = 2_000;

/// The text of one frame. It is below `TEXT_BYTES`, because a reader gets it before the padding that follows.
const FRAME_BYTES: usize = 4 << 20;
/// The first bytes of a frame that every decoder skips.
const SKIPPABLE: [u8; 4] = [0x50, 0x2a, 0x4d, 0x18];

/// Compresses a history so that [`Decompressor`] accepts it: a frame that would expand too much is padded.
pub(crate) struct Compressor<W> {
    out: W,
    text: Vec<u8>,
}

impl<W: Write> Compressor<W> {
    pub(crate) fn new(out: W) -> Self {
        Self { out, text: Vec::new() }
    }

    /// Writes the rest. Without this call, the output lacks its end.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.write_frame()?;
        self.out.flush()
    }

    fn write_frame(&mut self) -> io::Result<()> {
        let frame = zstd::bulk::compress(&self.text, zstd::DEFAULT_COMPRESSION_LEVEL)?;
        self.out.write_all(&frame)?;
        let padding = self.text.len().div_ceil(TEXT_PER_BYTE as usize).saturating_sub(frame.len());
        if padding > 0 {
            self.out
                .write_all(&[&SKIPPABLE[..], &(padding as u32).to_le_bytes(), &vec![0; padding]].concat())?;
        }
        self.text.clear();
        Ok(())
    }
}

impl<W: Write> Write for Compressor<W> {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        if self.text.len() == FRAME_BYTES {
            self.write_frame()?;
        }
        let taken = text.len().min(FRAME_BYTES - self.text.len());
        self.text.extend_from_slice(&text[..taken]);
        Ok(taken)
    }

    /// Flushes only the whole frames.
    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Decompresses a history, and fails once it has expanded too much.
pub(super) struct Decompressor<R: BufRead> {
    decoder: zstd::stream::read::Decoder<'static, CountingReader<R>>,
    text: u64,
}

impl<R: BufRead> Decompressor<R> {
    pub(super) fn new(input: R) -> io::Result<Self> {
        let decoder = zstd::stream::read::Decoder::with_buffer(CountingReader { input, taken: 0 })?;
        Ok(Self { decoder, text: 0 })
    }
}

impl<R: BufRead> Read for Decompressor<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.decoder.read(buffer).map_err(|e| match e.kind() {
            io::ErrorKind::UnexpectedEof => e,
            kind => io::Error::new(kind, format!("{e}; test the file with `zstd -t`")),
        })?;
        self.text += bytes as u64;
        let packed = self.decoder.get_ref().taken;
        if self.text > TEXT_BYTES + packed * TEXT_PER_BYTE {
            return Err(io::Error::other(format!(
                "{packed} compressed bytes expanded to {}, over {TEXT_PER_BYTE} times as many; if it is a real \
                 history, decompress it with `zstd -d` first",
                self.text
            )));
        }
        Ok(bytes)
    }
}

struct CountingReader<R> {
    input: R,
    taken: u64,
}

impl<R: BufRead> Read for CountingReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.input.read(buffer)?;
        self.taken += bytes as u64;
        Ok(bytes)
    }
}

impl<R: BufRead> BufRead for CountingReader<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.input.fill_buf()
    }
    fn consume(&mut self, bytes: usize) {
        self.taken += bytes as u64;
        self.input.consume(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn expanded(compressed: &[u8]) -> io::Result<u64> {
        io::copy(&mut Decompressor::new(compressed)?, &mut io::sink())
    }

    #[test]
    fn the_most_repetitive_text_is_read_back_only_if_growler_compressed_it() {
        let text = vec![b'a'; 5 * FRAME_BYTES + 1];
        let mut own = Vec::new();
        let mut compressor = Compressor::new(&mut own);
        compressor.write_all(&text).unwrap();
        compressor.finish().unwrap();
        assert_eq!(expanded(&own).unwrap(), text.len() as u64);
        assert!(zstd::decode_all(&own[..]).unwrap() == text);

        let error = expanded(&zstd::encode_all(&text[..], 1).unwrap()).unwrap_err().to_string();
        assert!(error.contains("over 2000 times as many"), "{error}");
    }
}
