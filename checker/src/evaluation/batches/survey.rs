//! Gives the checks of DynamoDB's tables the few facts that they need about the keys in other batches.
//!
//! A long history is checked in *batches*, each with some of its keys. The *plan* lists the checks to run, and the *storage*
//! holds the whole history.

use super::Storage;
use crate::dynamodb::global_table::{self, GlobalTable, Outline};
use crate::dynamodb::pagination::{self, Pagination};
use crate::evaluation::Plan;

/// Replaces the plan's pagination and global table checks with ones that have the facts they need about the whole history.
/// Scans the storage once for each check that it replaces.
pub(super) fn inform_checks(plan: &mut Plan, storage: &dyn Storage) -> Result<(), String> {
    for check in &mut plan.checks {
        match check.name() {
            pagination::NAME if pagination::needs_written_keys(&plan.model) => {
                let mut informed = Pagination::default();
                storage.scan(&mut |chunk| informed.add_writes(chunk))?;
                *check = Box::new(informed);
            }
            global_table::NAME => {
                let mut outline = Outline::default();
                storage.scan(&mut |chunk| outline.add(chunk))?;
                *check = Box::new(GlobalTable { whole: Some(outline) });
            }
            _ => {}
        }
    }
    Ok(())
}
