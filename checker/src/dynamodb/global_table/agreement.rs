//! Whether the regions agree on a key after its last write.

use std::collections::BTreeSet;

use super::access::{Access, OPEN};
use crate::anomaly::dynamodb::{REGIONS_DIVERGED, REPLICATED_WRITE_LOST};
use crate::findings::Findings;
use crate::history::Key;
use crate::wording::{clipped, listed};

/// Compares the last final read of each region. True if there is one in every region, and all agree.
pub(super) fn check(
    key: &Key,
    accesses: &[Access<'_>],
    regions: &BTreeSet<&str>,
    findings: &mut Findings,
) -> bool {
    let writes = || accesses.iter().filter(|access| access.is_write);
    let quiet =
        writes().map(|write| if write.ret == OPEN { write.call } else { write.ret }).max().unwrap_or(0);
    let mut last = Vec::new();
    for region in regions {
        match accesses.iter().rfind(|read| read.is_final() && read.region == *region && read.call > quiet) {
            Some(read) => last.push(read),
            None => {
                findings.undecided(format!("key {key} has no successful final read in {}", clipped(region)));
            }
        }
    }
    if !differ(&last) {
        return last.len() == regions.len();
    }
    let mut due: Vec<_> = last.iter().copied().filter(|read| !read.operation.is_eventual()).collect();
    let deadline = due.iter().map(|read| read.call).min().unwrap_or(0);
    let is_bounded = differ(&due);
    // An indeterminate write may have taken effect only now, and had no time to travel.
    due.retain(|read| {
        let was_shown = |earlier: &Access<'_>| {
            let counts = !earlier.is_write && (earlier.is_final() || !earlier.value.is_null());
            counts && earlier.ret < deadline && earlier.value == read.value
        };
        accesses.iter().any(was_shown)
            || !writes().any(|write| write.ret == OPEN && write.value == read.value)
    });
    if differ(&due) {
        report(key, &due, accesses, findings);
    } else {
        let why = if is_bounded {
            "An indeterminate write may have taken effect just then"
        } else {
            "Replication may only be late: --catch-up waits longer, and --max-lag makes this a violation"
        };
        findings
            .undecided(format!("the regions did not agree on key {key} in the end: {}. {why}", told(&last)));
    }
    false
}

fn differ(reads: &[&Access<'_>]) -> bool {
    reads.iter().any(|read| read.value != reads[0].value)
}

fn told(accesses: &[&Access<'_>]) -> String {
    listed(&accesses.iter().map(ToString::to_string).collect::<Vec<_>>())
}

fn report(key: &Key, reads: &[&Access<'_>], accesses: &[Access<'_>], findings: &mut Findings) {
    let writes: Vec<_> = accesses.iter().filter(|access| access.is_write).collect();
    let sources = writes.iter().filter(|write| reads.iter().any(|read| read.value == write.value));
    let (ops, context) = (reads.iter().map(|read| read.index()), sources.map(|write| write.index()));
    findings.anomaly(REGIONS_DIVERGED, Some(key), ops.collect(), context.collect(), || {
        format!(
            "The regions still disagreed on key {key} at the deadline, after its last write: {}.",
            told(reads)
        )
    });
    // Where one region alone writes, no conflict can explain that another lacks its last write.
    let Some(home) = reads.iter().find(|read| writes.iter().all(|write| write.region == read.region)) else {
        return;
    };
    let Some(write) = writes.iter().rfind(|write| write.value == home.value && write.is_acknowledged_write())
    else {
        return;
    };
    let is_older = |read: &&Access<'_>| {
        read.value != home.value
            && writes.iter().all(|source| source.value != read.value || source.ret < write.call)
    };
    let behind: Vec<_> = reads.iter().copied().filter(is_older).collect();
    if !behind.is_empty() {
        let ops = behind.iter().chain([home, write]).map(|access| access.index()).collect();
        findings.anomaly(REPLICATED_WRITE_LOST, Some(key), ops, Vec::new(), || {
            format!(
                "Only {} wrote key {key}, so every region must end with its last write: {write}. But at the deadline {}.",
                clipped(home.region),
                told(&behind)
            )
        });
    }
}
