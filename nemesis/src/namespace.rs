//! Private namespaces for growler and the nodes that it starts.

use crate::cluster::Unavailable;

/// Moves this process into a private mount namespace, and with `network` into a private network namespace whose loopback is up. An
/// ordinary user also gets a user namespace, in which the user and group ids stay the same. The process must have a single thread.
///
/// # Errors
/// When the machine forbids it.
pub fn enter(_network: bool) -> Result<(), Unavailable> {
    Err(Unavailable::new("not built"))
}
