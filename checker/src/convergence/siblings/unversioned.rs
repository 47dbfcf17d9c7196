//! Carts whose responses carry no versions. Reads merge by union, so an element that nobody removes must survive.

use rustc_hash::FxHashSet;
use serde_json::Value;

use crate::anomaly::LOST_ELEMENT;
use crate::convergence::final_state::responses::End;
use crate::convergence::proof::not_in_final_reads;
use crate::history::version_index::{Book, Place};
use crate::history::{Operation, Outcome};
use crate::verdict::collector::Findings;

/// Checks one cart, and returns the number of elements that had to survive.
pub(super) fn check(book: &Book<'_>, places: &[Place], end: &End, findings: &mut Findings) -> u64 {
    // With timestamps, last-writer-wins may drop an element.
    if places.iter().any(|&place| book.dots(place).is_some() || book.entry_at(place).stamp.is_some()) {
        return 0;
    }
    let finals = end.answers.iter().filter_map(|&read| book.operation(read).result()?.as_array());
    let kept: FxHashSet<&Value> = finals.flatten().collect();
    let operations = places.iter().map(|&place| book.operation(place));
    let removes = operations.filter(|op| op.f() == "remove" && op.outcome() != Outcome::Fail);
    let mut settled: FxHashSet<&Value> = removes.map(Operation::argument).collect();
    let mut count = 0;
    for &place in
        places.iter().filter(|&&place| book.entry_at(place).is_ok() && book.entry_at(place).end < end.since)
    {
        let add = book.operation(place);
        if add.f() != "add" || !settled.insert(add.argument()) {
            continue;
        }
        count += 1;
        if !kept.contains(add.argument()) {
            findings.add_with(LOST_ELEMENT, || not_in_final_reads(book, end, add));
        }
    }
    count
}
