//! Text for users: escaping of untrusted input, redaction of secrets, number formatting and hints for I/O errors.

use std::io;

pub mod encoding;
pub mod escape;
pub(crate) mod narrative;
pub(crate) mod proof;
pub mod redaction;
pub mod secrets;
pub mod values;
pub mod visible;
pub(crate) mod words;

/// What the user can do about an I/O error.
pub(crate) fn advice(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            "free some space or choose another disk with --out"
        }
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
            "check the permissions or choose another directory with --out"
        }
        io::ErrorKind::NotFound => "check the path",
        io::ErrorKind::NotADirectory | io::ErrorKind::AlreadyExists => {
            "a file is in the way: move it or choose another directory with --out"
        }
        _ => "check the disk, or choose another directory with --out",
    }
}
