//! Faults that kill, pause, restart or upgrade the processes of nodes.

pub(crate) mod kill;
pub(crate) mod pause;
pub(crate) mod restart;
pub(crate) mod stutter;
pub(crate) mod upgrade;
