//! Decodes text files as editors and shells save them.

use std::string::FromUtf8Error;

/// The text of a file in UTF-8, or in UTF-16 with a byte order mark, as PowerShell writes it. The mark is removed.
///
/// # Errors
/// If it is neither.
pub fn decode_text(bytes: Vec<u8>) -> Result<String, FromUtf8Error> {
    let utf16 = |units: &[u8], decode: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&Vec::from_iter(units.as_chunks().0.iter().copied().map(decode)))
    };
    match &bytes[..] {
        [0xff, 0xfe, units @ ..] => Ok(utf16(units, u16::from_le_bytes)),
        [0xfe, 0xff, units @ ..] => Ok(utf16(units, u16::from_be_bytes)),
        [0xef, 0xbb, 0xbf, rest @ ..] => String::from_utf8(rest.to_vec()),
        _ => String::from_utf8(bytes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_gives_the_same_text() {
        let marked = "\u{feff}né";
        let utf16 = |encode: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(encode).collect();
        for bytes in ["né".into(), marked.into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            assert_eq!(decode_text(bytes).unwrap(), "né");
        }
        assert!(decode_text(vec![b'n', 0xe9]).is_err());
    }
}
