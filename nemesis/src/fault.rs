//! The kinds of fault, and the descriptor that each has beside its code.
//!
//! A [`kind::Fault`] is one entry of a plan. It is injected, polled for evidence while it is active, and healed. It acts on the
//! cluster only through a [`Stage`](crate::stage::Stage), so that faults can overlap. Its parameters are the entry's
//! `targets` and `detail`; see `docs/reference/faults.md#timed-faults`.

mod clock;
mod custom;
pub mod outage;
pub mod properties;
pub mod disk {
    pub mod corrupt;
    mod counters;
    pub(crate) mod errors;
    pub mod power_loss;
}
mod domain;
pub mod kind;
pub(crate) mod membership;
pub mod network {
    pub(super) mod connection;
    pub mod cut_links;
    mod degraded_links;
    pub(super) mod delay;
    mod link_targets;
    pub(super) mod packet;
    pub(super) mod partition;
    pub(super) mod request;
    mod traffic;
}
pub(crate) mod process {
    pub(crate) mod crash_point;
    pub(crate) mod kill;
    pub(super) mod pause;
    pub(super) mod restart;
    pub(super) mod shutdown;
    pub(super) mod stutter;
    pub(super) mod upgrade;
}
pub mod registry;
mod split;
mod surge;
mod targets;
