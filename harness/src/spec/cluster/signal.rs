//! The signal that stops a node gracefully: `shutdown-signal`.

use nix::sys::signal::Signal;
use serde::de::Error;
use serde::{Deserialize, Deserializer};

/// The signals that cannot stop a process gracefully: they cannot be handled, or they pause or resume it.
const UNSUITABLE: [Signal; 6] =
    [Signal::SIGKILL, Signal::SIGSTOP, Signal::SIGTSTP, Signal::SIGTTIN, Signal::SIGTTOU, Signal::SIGCONT];

/// Deserializes a signal's name, with or without `SIG`. Rejects unknown names, and signals that cannot stop a process gracefully.
pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Signal>, D::Error> {
    let name = String::deserialize(deserializer)?;
    match format!("SIG{}", name.strip_prefix("SIG").unwrap_or(&name)).parse::<Signal>() {
        Ok(signal) if !UNSUITABLE.contains(&signal) => Ok(Some(signal)),
        Ok(signal) => Err(D::Error::custom(format!("{signal} cannot stop a process gracefully"))),
        Err(_) => Err(D::Error::custom(format!("`{name}` is not a signal such as SIGTERM or SIGINT"))),
    }
}
