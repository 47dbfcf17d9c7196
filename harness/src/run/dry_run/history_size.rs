//! Warns of a run whose history will not fit in memory when it is checked.

use super::estimate::{LATENCY, operations};
use crate::spec::TestSpec;

/// The peak memory of checking, per operation (`docs/reference/benchmarks.md#file-to-verdict`).
const BYTES_PER_OPERATION: f64 = 700.0;

/// The warning, if this run needs one on this machine.
pub(crate) fn memory_warning(spec: &TestSpec) -> Option<String> {
    let (load, available) = (&spec.load, crate::memory::available()? as f64);
    let requests = load.caps[0].map_or(f64::INFINITY, |cap| cap as f64);
    let operations = operations(spec).min(requests);
    let needed = operations * BYTES_PER_OPERATION;
    if needed <= available {
        return None;
    }
    let basis = match load.rate {
        Some(rate) => format!("at --rate {rate}"),
        None => format!("assuming a latency of {LATENCY:?}"),
    };
    let [needed, available] = [needed, available].map(|bytes| bytes / 1e9);
    Some(format!(
        "warning: the history may not fit in memory: checking about {operations:.0} operations ({basis}) takes about \
         {needed:.1} GB, and {available:.1} GB are available; lower --time or --rate, or use `growler watch`, which \
         checks in windows"
    ))
}
