//! Notes on the violations that the check `transfers` could have missed.
//!
//! The notes are derived from the report's stats, so that they give the totals when the reports of several banks are
//! merged.

use crate::verdict::Report;
use crate::verdict::stats::{Stat, Stats};

pub(crate) fn blind_spots(report: &Report) -> Vec<String> {
    let [late, unseen, bounded, unread] = [
        Stat::INDETERMINATE_LATE,
        Stat::INDETERMINATE_UNSEEN,
        Stat::ACCOUNTS_ONLY_BOUNDED,
        Stat::TRANSFERS_UNREAD,
    ]
    .map(|stat| report.stats.number(stat).unwrap_or(0));

    let mut spots = Vec::new();
    if late + unseen > 0 {
        spots.push(format!(
            "an indeterminate transfer may take effect at any time, and so can hide a lost one; in the order that explains \
             the snapshots, {late} take effect after a later read and {unseen} never"
        ));
    }
    if bounded > 0 {
        spots.push(format!(
            "in {bounded} of the accounts, reads that are not snapshots were checked only against bounds, because the search \
             ran out of its budget"
        ));
    }
    if report.stats.has(Stat::FUNDS_ONLY_BOUNDED) {
        spots.push(
            "overdrafts between snapshots were checked only against bounds, because the search ran out of its budget"
                .to_owned(),
        );
    }
    if unread > 0 {
        spots.push(format!("acknowledged transfers that no read follows could be lost: {unread}"));
    }
    spots
}
