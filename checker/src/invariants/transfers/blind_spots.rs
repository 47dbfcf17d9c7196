//! What the check `transfers` could not see. The notes follow from its stats, so that those of several banks add up.

use serde_json::Value;

use crate::finding::{Note, NoteKind};
use crate::verdict::Report;

pub(crate) fn blind_spots(report: &Report) -> Vec<String> {
    let [late, unseen, bounded, unread] =
        ["indeterminate_late", "indeterminate_unseen", "accounts_only_bounded", "transfers_unread"]
            .map(|stat| report.stats.get(stat).and_then(Value::as_u64).unwrap_or(0));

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
    if unread > 0 {
        spots.push(format!("acknowledged transfers that no read follows could be lost: {unread}"));
    }
    spots
}

pub(crate) fn note_blind_spots(report: &mut Report) {
    let spots = blind_spots(report);
    report.notes.extend(spots.into_iter().map(|spot| Note::new(NoteKind::BlindSpot, spot)));
}

pub(crate) fn remove_blind_spots(report: &mut Report) {
    let spots = blind_spots(report);
    report.notes.retain(|note| !spots.contains(&note.text));
}
