//! The limits on the size of a test (`docs/reference/limits.md`).

use anyhow::ensure;

const NODES_MAX: usize = 1_000;
const CONCURRENCY_MAX: usize = 100_000;
const KEYS_MAX: usize = 1_000_000;

/// Rejects a target with too many nodes or endpoints. Spares count.
pub(super) fn check_nodes(count: usize) -> anyhow::Result<()> {
    ensure!(count <= NODES_MAX, "a test has at most {NODES_MAX} nodes, not {count}");
    Ok(())
}

/// Rejects too few or too many clients or keys.
pub(super) fn check_load(concurrency: usize, keys: usize) -> anyhow::Result<()> {
    ensure!(concurrency > 0, "--concurrency 0: at least one client is needed");
    ensure!(
        concurrency <= CONCURRENCY_MAX,
        "--concurrency {concurrency}: expected at most {CONCURRENCY_MAX}"
    );
    ensure!(keys > 0, "--keys 0: at least one key is needed");
    ensure!(keys <= KEYS_MAX, "--keys {keys}: expected at most {KEYS_MAX}");
    Ok(())
}
