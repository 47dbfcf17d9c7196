//! Sentences about the elements of sets and carts.

use serde_json::Value;

use super::SetState;
use super::items::MUST_CONVERGE;
use super::phrases::Phrases;
use crate::finding::op::Op;
use crate::finding::wording::shown;

pub(super) fn sets_diverged(text: &Phrases<'_, '_, '_>, first: &SetState, second: &SetState) -> String {
    let text = text.about(first.missing.iter().chain(&second.missing).cloned().collect());
    let read = |set: &SetState| {
        let missing: Vec<String> = set.missing.iter().map(|element| shown(Some(element))).collect();
        let (read, listed) = (text.state(&set.read), missing.join(", "));
        match set.missing_count - missing.len() {
            _ if missing.is_empty() => read,
            0 => format!("{read}, which lacks {listed}"),
            more => format!("{read}, which lacks {listed} and {more} more"),
        }
    };
    format!("two final reads disagree: {}, but {}. {MUST_CONVERGE}", read(first), read(second))
}

pub(super) fn lost(text: &Phrases<'_, '_, '_>, add: Op, last_seen: Option<Op>, read: Op) -> String {
    let seen =
        last_seen.map_or_else(String::new, |seen| format!(". It was there when {}", text.clause(seen)));
    format!(
        "{}, and nobody removed it{seen}, but the last read lacks it: {}.",
        text.clause(add),
        text.clause(read)
    )
}

pub(super) fn diverged(text: &Phrases<'_, '_, '_>, add: Op, last_seen: Op, read: Op) -> String {
    format!(
        "{}, and nobody removed it. One final read has it and another lacks it: {}, but {}. {MUST_CONVERGE}",
        text.clause(add),
        text.clause(last_seen),
        text.clause(read)
    )
}

pub(super) fn not_in_final_reads(text: &Phrases<'_, '_, '_>, add: Op, read: Op) -> String {
    format!(
        "{}, and nobody removed it, but the last final reads lack it: {}.",
        text.clause(add),
        text.clause(read)
    )
}

pub(super) fn dropped(text: &Phrases<'_, '_, '_>, add: Op, read: Op) -> String {
    format!(
        "{}, but {}, which lacks it. The response's causal context includes the add, and nobody had removed the element.",
        text.clause(add),
        text.clause(read)
    )
}

pub(super) fn stale(text: &Phrases<'_, '_, '_>, add: Op, read: Op, behind_ms: u64) -> String {
    format!(
        "{}, but {}, which lacks it. That read began {behind_ms} ms after the element was known to be present. A later \
         read has it, so it is not lost.",
        text.clause(add),
        text.clause(read)
    )
}

pub(super) fn resurrected(
    text: &Phrases<'_, '_, '_>,
    add: Op,
    remove: Op,
    absent: Option<Op>,
    read: Op,
) -> String {
    let gone = absent.map_or_else(String::new, |read| format!(" It was gone when {}.", text.clause(read)));
    format!(
        "{}, and then {}.{gone} Nobody added it again, yet it is back in every final read: {}.",
        text.clause(add),
        text.clause(remove),
        text.clause(read)
    )
}

pub(super) fn unexpected(text: &Phrases<'_, '_, '_>, element: &Value, add: Option<Op>, read: Op) -> String {
    format!("{}, but {}.", text.clause(read), text.unwritten(&shown(Some(element)), "added", add))
}

pub(super) fn duplicate(text: &Phrases<'_, '_, '_>, element: &Value, read: Op) -> String {
    format!(
        "{}, which has {} more than once. A set holds each element once.",
        text.clause(read),
        shown(Some(element))
    )
}
