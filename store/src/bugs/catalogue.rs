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

/// A [`BugInfo`] whose arguments are written as command lines.
struct Entry {
    bug: Bug,
    name: &'static str,
    about: &'static str,
    stores: &'static [&'static str],
    expect: &'static [&'static str],
    options: &'static str,
    quiet: &'static str,
}

fn info(&Entry { bug, name, about, stores, expect, options, quiet }: &Entry) -> BugInfo {
    // Runs once per process, for the static below.
    let arguments = |line: &'static str| &*line.split(' ').collect::<Vec<_>>().leak();
    BugInfo { bug, name, about, stores, expect, options: arguments(options), quiet: arguments(quiet) }
}

pub(super) static CATALOGUE: LazyLock<Vec<BugInfo>> = LazyLock::new(|| {
    let groups = [
        leader::BUGS,
        membership::BUGS,
        splits::BUGS,
        capacity::BUGS,
        cells::BUGS,
        regions::BUGS,
        backups::BUGS,
        quorum::BUGS,
        ring::BUGS,
    ];
    groups.into_iter().flatten().map(info).collect()
});

const REGISTER_ALONE: &str = "--workload register --faults none";
