//! What there is to know of each planted bug, as data.
//!
//! `options` isolate a bug: what would mend its damage before anybody sees it is switched off, where the
//! healthy store passes without it. Where the damage is to what is done for nodes that are away, `quiet` is
//! without faults and switches nothing off: on a busy machine a node may be taken to be away without any fault,
//! and then such a bug shows rightly where nothing mends it. A bug that breaks nothing but a guarantee of
//! sessions is held to `sessions`, and what a healthy store does not promise of that under the same settings
//! is allowed.

mod backups;
mod capacity;
mod cells;
mod leader;
mod membership;
mod quorum;
mod regions;
mod ring;
mod splits;

use std::sync::LazyLock;

use super::{Bug, BugInfo};

/// All planted bugs.
pub(super) static CATALOGUE: LazyLock<Vec<BugInfo>> = LazyLock::new(|| {
    [
        leader::BUGS,
        membership::BUGS,
        splits::BUGS,
        capacity::BUGS,
        cells::BUGS,
        regions::BUGS,
        backups::BUGS,
        quorum::BUGS,
        ring::BUGS,
    ]
    .concat()
});

const REGISTER_ALONE: &[&str] = &["--workload", "register", "--faults", "none"];
