//! Which rows of a suite get the baseline options of its command line.
//!
//! Rows with `expect`, `expect-verdict` or `judge = false` do not.

use anyhow::{bail, ensure};

use super::matrix::PlannedRow;
use crate::spec::{API, BaselineOptions};

/// Rows that differ in one of these test different systems.
const SYSTEM: [&str; 5] = ["endpoint", "cluster", "var", "store", "bug"];

/// Adds the options to each row that is part of the gate. A row keeps a baseline of its own.
pub(super) fn apply(options: &BaselineOptions, rows: &mut [PlannedRow]) -> anyhow::Result<()> {
    let mut is_used = false;
    for row in rows.iter_mut() {
        ensure!(
            !row.options.contains_key("baseline-update"),
            "row `{}` could never fail: give --baseline-update on the command line instead",
            row.record.name
        );

        if is_gated(row) && (options.baseline.is_some() || row.options.contains_key("baseline")) {
            is_used = true;
            for (name, value) in options.given() {
                row.record.options.entry(name).or_insert_with(|| value.clone());
                row.options.entry(name.to_owned()).or_insert(value);
            }
        }
    }

    ensure!(
        is_used || !options.baseline_update,
        "--baseline-update: no row has a baseline; add --baseline FILE"
    );
    check_systems(rows)
}

/// Whether it must pass. The planted bug of a row that must fail is no known defect.
fn is_gated(row: &PlannedRow) -> bool {
    row.record.judge && row.record.expect_verdict.is_none() && !row.options.contains_key("expect")
}

/// A baseline has one outcome for each case, so two systems would overwrite each other's.
fn check_systems(rows: &[PlannedRow]) -> anyhow::Result<()> {
    let mut first_by_file = std::collections::BTreeMap::new();
    for row in rows.iter().map(|row| &row.record).filter(|row| row.option("workload").as_deref() == Some(API))
    {
        let Some(file) = row.option("baseline") else { continue };
        let first = *first_by_file.entry(file).or_insert(row);

        if let Some(option) = SYSTEM.iter().find(|option| first.option(option) != row.option(option)) {
            bail!(
                "rows `{}` and `{}` differ in {option}, and a baseline describes one system: give each its own `baseline`",
                first.name,
                row.name
            );
        }
    }
    Ok(())
}
