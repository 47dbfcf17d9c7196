//! Reads a file of the client's settings, such as AWS profiles or CA certificates, within a limit on its size.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

/// A system's whole bundle of CA certificates has about 200 KB.
const MIB_MAX: u64 = 16;

pub(super) fn read_settings(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take((MIB_MAX << 20) + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MIB_MAX << 20 {
        return Err(io::Error::new(
            ErrorKind::FileTooLarge,
            format!("it exceeds the limit of {MIB_MAX} MiB"),
        ));
    }
    Ok(bytes)
}
