//! Elements that were removed from a set, and that every final read has again.
//!
//! That is a violation if every `add` of the element was acknowledged before the `remove` began. An `add` that is concurrent or
//! indeterminate explains it, and so does last-writer-wins with skewed clocks. Carts merge by union and are not checked.

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use crate::anomaly::RESURRECTED;
use crate::convergence::final_state::ending::End;
use crate::findings::Findings;
use crate::history::book::{Book, Place, Rules};
use crate::history::{Operation, Outcome};
use crate::wording::{call, named, shown};

fn elements<'h>(read: &Operation<'h>) -> &'h [Value] {
    read.result().and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Checks one set. Returns how many removed elements are back with an explanation.
pub(super) fn check(
    book: &Book<'_>,
    places: &[Place],
    end: &End,
    rules: Rules,
    is_skewed: bool,
    findings: &mut Findings,
) -> u64 {
    let mut writes: FxHashMap<&Value, Vec<Place>> = FxHashMap::default();
    for &place in places
        .iter()
        .filter(|&&place| book.entry_at(place).act.writes() && book.entry_at(place).outcome != Outcome::Fail)
    {
        writes.entry(book.operation(place).argument()).or_default().push(place);
    }
    let finals: Vec<FxHashSet<_>> =
        end.answers.iter().map(|&read| elements(book.operation(read)).iter().collect()).collect();
    let Some(last) = end.answers.last().map(|&read| book.operation(read)) else { return 0 };
    let mut explained = 0;
    for element in elements(last).iter().filter(|element| finals.iter().all(|read| read.contains(element))) {
        let (adds, removes): (Vec<Place>, Vec<Place>) =
            writes.get(element).into_iter().flatten().partition(|&&write| book.operation(write).f() == "add");
        let is_over =
            |&remove: &Place| book.entry_at(remove).is_ok() && book.entry_at(remove).end < end.since;
        let (Some(&add), Some(remove)) = (adds.last(), removes.into_iter().rfind(is_over)) else { continue };
        let (removed, removal) = (book.entry_at(remove), book.operation(remove));
        let mut added = adds.iter().map(|&add| book.entry_at(add));
        if added.clone().any(|add| add.is_ok() && add.call > removed.end) {
            continue;
        }
        let may_win = added.any(|add| {
            let is_newer = add.stamp.zip(removed.stamp).map_or(is_skewed, |(add, remove)| add > remove);
            !add.is_ok() || add.end > removed.call || (rules.lww && is_newer)
        });
        let is_later_read = |op: &&Operation<'_>| {
            op.f() == "read" && op.outcome() == Outcome::Ok && Some(op.call) > removal.ret
        };
        let mut reads = places.iter().map(|&place| book.operation(place)).filter(is_later_read);
        let gone = if may_win { None } else { reads.find(|read| !elements(read).contains(element)) };
        // Without ordered writes, a remove may have missed the add altogether.
        if may_win || (gone.is_none() && !rules.ordered_writes) {
            explained += 1;
            continue;
        }
        let ops = [book.operation(add), removal, last].into_iter().chain(gone).map(|op| op.index).collect();
        findings.anomaly(RESURRECTED, last.key(), ops, Vec::new(), || {
            format!(
                "Element {} of {} is in every final read, although {} removed it after its last add was acknowledged.",
                shown(Some(element)), named(last.key()), call(removal)
            )
        });
    }
    explained
}
