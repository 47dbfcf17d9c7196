//! Decodes text files as editors and shells save them.

use std::borrow::Cow;
use std::io::{BufRead, BufReader, Read};

use encoding_rs_io::DecodeReaderBytesBuilder;

/// The error for a file in an unknown encoding.
#[derive(Debug, thiserror::Error)]
#[error("it is not valid UTF-8; save it in that encoding")]
pub struct NotText;

/// The text of a file in UTF-8, or in UTF-16 with a byte order mark, as PowerShell writes it. The mark is removed.
///
/// # Errors
/// If it is neither, since a replaced character could change a command or a name.
pub fn decode_text(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    if is_malformed { Err(NotText) } else { Ok(text) }
}

/// Decodes a stream like [`decode_text`], but leaves invalid UTF-8 to the parser, which can name the line.
pub(crate) fn decoded(input: impl Read) -> impl BufRead {
    let decoder = DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input);
    BufReader::with_capacity(64 << 10, decoder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_gives_the_same_text() {
        let marked = "\u{feff}né";
        let utf16 = |encode: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(encode).collect();
        let forms: [Vec<u8>; 4] =
            ["né".into(), marked.into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)];
        for bytes in forms {
            assert_eq!(decode_text(&bytes).unwrap(), "né");
            assert_eq!(std::io::read_to_string(decoded(&bytes[..])).unwrap(), "né");
        }
        assert!(decode_text(&[b'n', 0xe9]).is_err());
    }
}
