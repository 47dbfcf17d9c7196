//! The one variable that scales every comparison with an oracle. Test binaries include this file with `#[path]`.

use std::num::NonZeroU64;

/// How many times as many random histories as usual to compare.
pub(crate) fn times() -> u64 {
    let Some(given) = std::env::var_os("ORACLE_TIMES") else { return 1 };
    let times: NonZeroU64 = given.to_string_lossy().parse().expect("ORACLE_TIMES must be a positive integer");
    times.get()
}
