//! Reads a whole file within a limit on its size (`docs/reference/limits.md`).

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

use growler_checker::history::{Full, Room};
use memchr::memrchr;
use serde::de::IgnoredAny;

use crate::text::encoding::{decode_text, decoded};

/// The size limit of a JSON file that growler writes and reads back, such as a run's results or its plan.
const JSON_MIB_MAX: u64 = 128;

/// The limits on the elements and the objects of a whole JSON file, which take 32 and up to 640 bytes in memory.
const ELEMENTS_MAX: usize = 8_000_000;
const OBJECTS_MAX: usize = 1_000_000;

/// How much of a JSON file is tried before all of it is read.
const HEAD_BYTES: u64 = 64 << 10;

/// Fails with [`ErrorKind::FileTooLarge`] if there is a regular file of more than `mib` MiB at this path.
///
/// # Errors
/// Only that one.
pub fn check_size(path: &Path, mib: u64) -> io::Result<()> {
    check_length(path.metadata().ok().filter(std::fs::Metadata::is_file).map_or(0, |file| file.len()), mib)
}

fn check_length(bytes: u64, mib: u64) -> io::Result<()> {
    if bytes > mib << 20 {
        return Err(io::Error::new(ErrorKind::FileTooLarge, format!("it exceeds the limit of {mib} MiB")));
    }
    Ok(())
}

/// The text of a file or a pipe of at most `mib` MiB, decoded by [`decode_text`].
///
/// # Errors
/// [`ErrorKind::FileTooLarge`] if it is longer, [`ErrorKind::InvalidData`] if it is no text, or the system's error.
pub fn read_text(path: &Path, mib: u64) -> io::Result<String> {
    check_size(path, mib)?;
    let mut bytes = Vec::new();
    File::open(path)?.take((mib << 20) + 1).read_to_end(&mut bytes)?;
    check_length(bytes.len() as u64, mib)?;
    Ok(decode_text(&bytes).map_err(invalid)?.into_owned())
}

/// The text of a JSON file, whose values would fit in memory.
///
/// # Errors
/// Those of [`read_text`]. [`ErrorKind::InvalidData`] also if it has too many values, or is long and does not begin like one
/// JSON value, as a history does not.
pub fn read_json_text(path: &Path) -> io::Result<String> {
    check_size(path, JSON_MIB_MAX)?;
    if path.metadata().is_ok_and(|file| file.is_file() && file.len() > HEAD_BYTES) {
        let mut head = Vec::new();
        decoded(File::open(path)?).take(HEAD_BYTES).read_to_end(&mut head)?;
        // The head ends before a comma, because half of a number is a syntax error.
        let head = serde_json::from_slice::<IgnoredAny>(&head[..memrchr(b',', &head).unwrap_or(0)]);
        if let Some(error) = head.err().filter(serde_json::Error::is_syntax) {
            return Err(invalid(error));
        }
    }
    let text = read_text(path, JSON_MIB_MAX)?;
    let (elements, objects) = count_values(text.as_bytes())
        .map_err(|_| invalid("it has too many values for its size, which could exhaust memory"))?;
    if elements > ELEMENTS_MAX || objects > OBJECTS_MAX {
        return Err(invalid(format!(
            "it exceeds the limit of {ELEMENTS_MAX} elements or {OBJECTS_MAX} objects"
        )));
    }
    Ok(text)
}

fn invalid(why: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, why)
}

/// Counts the elements and the objects of `json` without parsing it, and fails if they are denser than a history's may be. Text
/// inside strings does not count.
fn count_values(json: &[u8]) -> Result<(usize, usize), Full> {
    let (mut elements, mut objects) = (0, 0);
    let mut room = Room::default();
    room.read(json.len());
    let (mut quoted, mut escaped) = (false, false);
    for byte in json {
        match byte {
            _ if escaped => escaped = false,
            b'\\' => escaped = true,
            b'"' => quoted = !quoted,
            b'{' if !quoted => objects += room.object().map(|()| 1)?,
            b',' if !quoted => elements += room.element().map(|()| 1)?,
            // The limit on the elements of one event applies to a line.
            b'\n' => room.read(0),
            _ => {}
        }
    }
    Ok((elements, objects))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_may_have_the_length_of_its_limit_and_a_device_ends_there() {
        let file = tempfile::NamedTempFile::new().unwrap();
        file.as_file().set_len(1 << 20).unwrap();
        assert_eq!(read_text(file.path(), 1).unwrap().len(), 1 << 20);

        file.as_file().set_len((1 << 20) + 1).unwrap();
        for path in [file.path(), Path::new("/dev/zero")] {
            assert_eq!(read_text(path, 1).unwrap_err().to_string(), "it exceeds the limit of 1 MiB");
        }
    }

    #[test]
    fn json_with_too_many_objects_is_rejected_although_it_is_sparse() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), format!("[{}0]", format!("{:48}\n", "{},").repeat(OBJECTS_MAX + 1)))
            .unwrap();
        assert!(read_json_text(file.path()).unwrap_err().to_string().contains("1000000 objects"));
    }

    #[test]
    fn json_is_not_rejected_wherever_its_head_ends() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let tail = r#"[-1.5e+3, "é\u00e9\"", true, null, {"a": 0.25}]"#;
        for cut in 0..tail.len() {
            let text = " ".repeat(HEAD_BYTES as usize - cut) + tail;
            std::fs::write(file.path(), &text).unwrap();
            assert!(read_json_text(file.path()).unwrap() == text, "{cut}");
        }
    }
}
