//! Faults on other machines. An *agent* runs on a node's host, and the *driver* talks to it over any command's stdin and stdout.
//!
//! ```text
//! RemoteNode ─► Session ══ ssh ══► server ─► Host (process, firewall, clock) ─► journal
//!                                    └─ heartbeats ─► watchdog ─► Host ◄──────────┘
//! ```
//!
//! A session has one lease. When that ends, the agent heals everything and exits, so a late request finds nobody to apply it.
//! The next session needs the node's lock, which the agent and its watchdog hold while they heal.

pub mod companion_log;
pub mod exit_log;
#[cfg(target_os = "linux")]
mod host;
#[cfg(target_os = "linux")]
mod lease;
pub mod plans;
pub mod protocol;
pub mod remote_node;
#[cfg(target_os = "linux")]
pub mod server;
pub mod session;
pub mod traffic;
#[cfg(target_os = "linux")]
pub mod watchdog;

#[cfg(target_os = "macos")]
pub use crate::platform::stand_ins::{server, watchdog};
