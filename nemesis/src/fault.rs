//! The kinds of fault, and the descriptor that each has beside its code.
//!
//! A [`Fault`] is one entry of a plan. It is injected, polled for evidence while it is active, and healed. It acts on the
//! cluster only through a [`Stage`](crate::stage::Stage), so that faults can overlap. Its parameters are the entry's
//! `targets` and `detail`; see `docs/reference/faults.md#timed-faults`.
//!
//! # In a plan file
//!
//! Each of a plan file's `faults` needs `fault`, `targets`, `detail`, and `planned`: its start and end in nanoseconds since
//! the run began. `[0, 1]` means at once. If the plan has `main_start_ns`, that moment is shifted to the start of the main
//! phase. An unknown field is ignored with a warning.
//!
//! The `detail` of each kind has:
//!
//! - `partition`: `grudge`: the senders that each node cannot hear; or `role`, with `clients` to cut them off too.
//! - `kill`, `shutdown`, `pause`, `restart`, `stutter`, `upgrade`: optional `role`.
//! - `clock`: `clocks`: `offset_ns` and `drift_ppm` per node; `strobes`: per node, an `offset_ns` that is added for half of
//!   every `period_ms`.
//! - `delay`: `links`, shaped like a grudge, and `delay_ms`.
//! - `connection`: `links`, and `flaw`: `reset`, `half-open`, `drip`, `stall` or `slow-close`.
//! - `packet`: `links`; the probabilities `loss`, `reorder` (by up to 20 ms) and `duplicate`; `delay_ms`, `jitter_ms`.
//! - `power-loss`, `disk-full`: optional `role`; for `power-loss`, the optional seed `tear`.
//! - `disk-error`: optional `role`; `eio_every` nth call, `sync_delay_ms` (at most 5,000). With neither, every call fails.
//! - `corrupt`: `damage`: `bit-flip` or `truncate`; `seed`; `graceful`, to stop the nodes as `shutdown` does.
//! - `request`: `mishaps`, in rotation: `answer-lost`, `late`, `twice`, `error`, `throttled`; `every` nth request;
//!   `delay_ms`. Without `targets`, it hits every node.
//! - `membership`: `change`: `join` or `leave`.
//! - `replace`, `split`: `pick`.
//! - `zone`, `cell`, `region`, `region-partition`: `name` or `pick`.
//! - `region-delay`: `name` or `pick`; `delay_ms`.
//! - `region-clock`: `name` or `pick`; `offset_ns`.
//! - `surge`: `factor`.
//! - `told`: `text` from `growler mark`; not replayed.
//! - `custom`: `name` in the cluster file; optional `role`.
//!
//! The `role` `leader` targets a leader at injection time, selected by the number `pick`. `like` reuses the targets of the
//! fault with that index. `when`, such as `{"leads": "n2"}`, delays a fault until that is true or its window ends.

mod clock;
mod custom;
pub(crate) mod outage;
pub(crate) mod properties;
pub(crate) mod disk {
    pub(super) mod corrupt;
    mod counters;
    pub(super) mod errors;
    pub(crate) mod power_loss;
}
mod domain;
pub(crate) mod kind;
mod membership;
pub(crate) mod network {
    pub(super) mod connection;
    pub(crate) mod cut_links;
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
    pub(super) mod kill;
    pub(super) mod pause;
    pub(super) mod restart;
    pub(super) mod shutdown;
    pub(super) mod stutter;
    pub(super) mod upgrade;
}
pub(crate) mod registry;
mod split;
mod surge;
mod targets;

pub use self::kind::{Evidence, Fault, FaultKind, Injected};
pub use self::registry::{DEFAULT_FAULTS, build, faults};
#[allow(deprecated)]
pub use crate::compat::FaultDescription;
