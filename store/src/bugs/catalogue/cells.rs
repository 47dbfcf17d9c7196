//! The planted bugs of cells.

use super::{Bug, Entry};

/// Many counters, so that few have an indeterminate addition that would explain a repeated one.
const RESETS: &str =
    "--workload counter --cells 2 --faults connection --fault-window 200ms --concurrency 64 --keys 64";

pub(super) const BUGS: &[Entry] = &[Entry {
    bug: Bug::ForwarderResends,
    name: "forwarder-resends",
    about: "a request forwarded to another cell is sent again when its response is lost, so a write applies twice",
    stores: &["leader"],
    expect: &["phantom-value", "nonlinearizable", "lost-increment"],
    options: RESETS,
    quiet: "--workload counter --cells 2 --faults none",
}];
