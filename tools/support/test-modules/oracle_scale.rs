//! The one variable that scales every comparison with an oracle. Test binaries include this file with `#[path]`.
//!
//! Without `ORACLE_TIMES`, a comparison takes a small part of its full sample. `.ci/long` sets the variable to 1.
#![allow(dead_code, reason = "each test binary uses its own part")]

use std::num::NonZeroU64;

/// How many times larger a full sample is than a small one.
const FULL_PER_SMALL: u64 = 20;

fn times() -> Option<NonZeroU64> {
    let given = std::env::var_os("ORACLE_TIMES")?;
    Some(given.to_string_lossy().parse().expect("ORACLE_TIMES must be a positive integer"))
}

/// Scales a number of histories in the full sample to the sample of this run.
pub(crate) fn sample(full: u64) -> u64 {
    match times() {
        Some(times) => full * times.get(),
        None => full.div_ceil(FULL_PER_SMALL),
    }
}

/// Whether the sample is large enough to contain every rare kind of history.
pub(crate) fn is_full_sample() -> bool {
    times().is_some()
}

/// The count that a common kind of history must exceed: `full` in a full sample, and zero in a small one.
pub(crate) fn required<Count: Default>(full: Count) -> Count {
    if is_full_sample() { full } else { Count::default() }
}
