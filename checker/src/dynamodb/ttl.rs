//! The check `ttl`: an item has the expiry time that was written with its value.
//!
//! Expiry itself is a conditional delete of unknown outcome in the history, so the check of linearizability finds an item
//! that disappears too early.

use rustc_hash::FxHashMap;

use super::call::Calls;
use super::item::{Item, Layout, integer};
use super::rule;
use crate::anomaly::dynamodb::WRONG_TTL;
use crate::finding::facts::dynamodb::response::ResponseRule as Rule;
use crate::history::{History, Key, Operation};
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report};

pub(super) struct Ttl;

/// What a write does to the expiry time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Expiry {
    /// The write sets the expiry time to this Unix time in seconds, or removes it (`None`).
    Set(Option<i64>),
    Unchanged,
}

impl Expiry {
    /// Reads the effect on the expiry time from the recorded request. None unless `write` is a PutItem or UpdateItem of an item
    /// that can expire.
    pub(super) fn of(write: &Operation<'_>) -> Option<Self> {
        let is_put = write.api().filter(|api| ["PutItem", "UpdateItem"].contains(api))? == "PutItem";
        let calls = Calls::of(write)?.ok().filter(|calls| calls.table.layout == Layout::Expiring)?;
        let request = &calls.list.first()?.request;
        let time =
            integer(if is_put { &request["Item"]["e"] } else { &request["ExpressionAttributeValues"][":e"] });
        Some(if is_put || time.is_some() { Self::Set(time) } else { Self::Unchanged })
    }
}

pub(crate) fn sets_expiry(operation: &Operation<'_>) -> bool {
    matches!(Expiry::of(operation), Some(Expiry::Set(Some(_))))
}

impl Check for Ttl {
    fn name(&self) -> &'static str {
        "ttl"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, _: &Interim<'_>) -> Report {
        let mut writes: FxHashMap<Option<&Key>, Vec<_>> = FxHashMap::default();
        for write in history.operations().iter().filter(|operation| operation.f() == "write") {
            writes.entry(write.key()).or_default().push((write, Expiry::of(write)));
        }
        let findings = rule::apply(history.operations().iter(), |operation, inspection| {
            let writes = writes.get(&operation.key()).map_or(&[][..], Vec::as_slice);
            inspection.each(|inspection, one| {
                let item = Item(one.response.get("Item").unwrap_or(&one.response["Attributes"]));
                let (Some(value), found) = (item.value(Layout::Expiring), integer(&item.0["e"])) else {
                    return;
                };
                let Some((write, Some(expiry))) = writes.iter().find(|(write, _)| *write.argument() == value)
                else {
                    return;
                };
                // A write that never completed has no recorded request, so it may have set any time.
                let may_set =
                    |(_, expiry): &(_, Option<Expiry>)| expiry.is_none_or(|set| set == Expiry::Set(found));
                let write = (*write).into();
                let rule = match (*expiry, found) {
                    (Expiry::Set(expected), observed) if expected != observed => {
                        Rule::WrongExpiry { write, value, expected, observed }
                    }
                    (Expiry::Unchanged, Some(observed)) if !writes.iter().any(may_set) => {
                        Rule::UnwrittenExpiry { write, value, observed }
                    }
                    _ => return,
                };
                inspection.violation(WRONG_TTL, Some(item), rule);
            });
        });
        findings.report()
    }
}
