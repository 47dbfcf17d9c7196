//! Text for users: escaping of untrusted input, redaction of secrets, number formatting and hints for I/O errors.

pub(crate) mod io_hint;
pub mod secrets;
pub mod visible;
pub(crate) mod words;
