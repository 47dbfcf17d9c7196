//! Follows the elements of a list of which reads return only the *tail*: its last elements, with its length. This is part of
//! the isolation check's search for lost writes. A *sighting* of a write is a read that shows that it still existed.
//!
//! An element that has moved out of the tail is not lost. Example: one read returns the tail `[1, 2]`, and a later one
//! `[2, 3]`. The second read omits 1, but counts as having seen it, because 1 precedes 2.

use rustc_hash::FxHashMap;

use super::sightings::Sightings;
use crate::collections::index_sort::IndexSort;
use crate::transactions::observations::atom::Atom;
use crate::transactions::observations::{ParsedHistory, Write};

/// Reads may show different elements at one position. Of those, this many that were first read before a given element,
/// and this many after, are considered as its predecessor.
const RIVALS: usize = 8;

/// Extends the `sightings` of the appends to the list `key`: each of its acknowledged `reads` also counts as having seen the
/// omitted elements that may precede its tail.
pub(super) fn add_sightings(parsed: &ParsedHistory<'_>, key: u32, reads: &[u32], sightings: &mut Sightings) {
    let tails = Tails::new(parsed, reads);
    let mut spans: Vec<Span> = tails.elements.iter().map(|element| element.last).collect();
    let mut order: Vec<usize> = (0..spans.len()).collect();
    order.sort_unstable_by_key(|&at| tails.elements[at].position);

    for &at in order.iter().rev() {
        let element = &tails.elements[at];
        let span = spans[at];
        for previous in tails.predecessors(parsed, key, element) {
            spans[previous] = spans[previous].merge(span, u32::max);
        }
        if let Some(write) = parsed.writer(key, element.value) {
            sightings.prolong(write, span.began, span.ended);
        }
    }
}

/// An element at a position of a list of which reads return only the tail.
struct Element {
    position: u32,
    /// Null for the end of a list of which a read shows no element.
    value: Atom,
    /// The earliest and the latest start and end of the reads that show it.
    first: Span,
    last: Span,
    /// The elements that reads show directly before it.
    previous: Vec<usize>,
}

#[derive(Clone, Copy)]
struct Span {
    began: u32,
    ended: u32,
}

impl Span {
    fn merge(self, other: Self, pick: fn(u32, u32) -> u32) -> Self {
        Self { began: pick(self.began, other.began), ended: pick(self.ended, other.ended) }
    }
}

/// The elements that some acknowledged reads of one list show.
struct Tails {
    elements: Vec<Element>,
    numbers: FxHashMap<(u32, Atom), usize>,
    /// The indexes of the non-null `elements`, sorted by position and then by the earliest completion of a read that
    /// shows them.
    sorted: Vec<usize>,
}

impl Tails {
    fn new(parsed: &ParsedHistory<'_>, reads: &[u32]) -> Self {
        let mut elements = Vec::new();
        let mut numbers = FxHashMap::default();
        for read in reads.iter().map(|&read| &parsed.reads[read as usize]) {
            let Some(ended) = parsed.acknowledged(read.by) else { continue };
            let span = Span { began: parsed.began(read.by), ended };
            let mut previous = None;
            let shown = parsed.others(read);
            let unknown = (shown.is_empty() && read.skipped > 0).then_some(Atom::NULL);
            for (value, position) in shown.iter().copied().chain(unknown).zip(read.skipped..) {
                let at = *numbers.entry((position, value)).or_insert(elements.len());
                if at == elements.len() {
                    elements.push(Element { position, value, first: span, last: span, previous: Vec::new() });
                }
                let element = &mut elements[at];
                element.first = element.first.merge(span, u32::min);
                element.last = element.last.merge(span, u32::max);
                element
                    .previous
                    .extend(previous.filter(|previous| element.previous.last() != Some(previous)));
                previous = Some(at);
            }
        }

        let mut sorted: Vec<usize> =
            (0..elements.len()).filter(|&at| !elements[at].value.is_null()).collect();
        sorted.index_sort_by_key(|&at| (elements[at].position, elements[at].first.ended));
        Self { elements, numbers, sorted }
    }

    /// The indexes of the elements that may most closely precede `element` in its list: those that reads show directly before
    /// it, or else the one that its transaction appended it to, or else the plausible ones at the nearest lower position that
    /// was read. After a loss, a position has several.
    fn predecessors(&self, parsed: &ParsedHistory<'_>, key: u32, element: &Element) -> Vec<usize> {
        if !element.previous.is_empty() {
            return element.previous.clone();
        }
        if let Some(previous) = self.appended_to(parsed, key, element) {
            return vec![previous];
        }

        let lower = &self.sorted[..self.count_below(element.position)];
        let rivals = &lower[lower.last().map_or(0, |&at| self.count_below(self.elements[at].position))..];
        let earlier = rivals.partition_point(|&at| self.elements[at].first.ended < element.first.began);
        let replaced = rivals[..earlier].last().map_or(0, |&at| self.elements[at].last.began);
        let near = &rivals[earlier.saturating_sub(RIVALS)..rivals.len().min(earlier + RIVALS)];

        // Rule out a predecessor that another element had already replaced, or that was appended only after this
        // element was read.
        let mut possible = near.to_vec();
        possible.retain(|&at| self.elements[at].last.ended > replaced);
        possible.retain(|&at| {
            append_of(parsed, key, &self.elements[at])
                .is_none_or(|write| parsed.began(write.by) < element.first.ended)
        });
        if possible.is_empty() { near.to_vec() } else { possible }
    }

    /// The index of the element to which `element` was appended: the last of the list that its own transaction had read. `None`
    /// unless that read ends directly before `element`.
    fn appended_to(&self, parsed: &ParsedHistory<'_>, key: u32, element: &Element) -> Option<usize> {
        let read = parsed.reads.get(append_of(parsed, key, element)?.after as usize)?;
        if read.length() != element.position as usize {
            return None;
        }
        self.numbers.get(&(element.position.checked_sub(1)?, *parsed.others(read).last()?)).copied()
    }

    fn count_below(&self, position: u32) -> usize {
        self.sorted.partition_point(|&at| self.elements[at].position < position)
    }
}

fn append_of(parsed: &ParsedHistory<'_>, key: u32, element: &Element) -> Option<Write> {
    Some(parsed.writes[parsed.writer(key, element.value)? as usize])
}
