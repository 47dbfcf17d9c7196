//! The descriptions of the planted bugs.
//!
//! `options` isolate a bug: they turn off what would repair its damage, if the healthy store passes without that. For bugs
//! in the handling of unreachable nodes, `quiet` has no faults and turns nothing off: on a busy machine a node may be
//! suspected without a fault, and the bug would then rightly appear. A bug that breaks only a session guarantee is checked
//! against `sessions`, allowing what a healthy store does not guarantee under the same settings.

mod api;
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
        api::BUGS,
        quorum::BUGS,
        ring::BUGS,
    ];
    groups.into_iter().flatten().map(info).collect()
});

const REGISTER_ALONE: &str = "--workload register --faults none";
