//! The check `provenance` for values that are read exactly as written: registers, elements and tokens. Each observed value needs
//! a write that was invoked before the response, and did not fail.
//!
//! An *object* is a key or, if a key has *parts* (the registers of a transaction), one of those.
//!
//! In a large history, fetching the events from memory costs more than processing them. So one pass records the writes and
//! the observations compactly, and the remaining observations are looked up afterwards.

use std::collections::HashMap;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::answered;
use super::report::{Report, Shown};
use super::semantics::{Facet, ObjectKind, PartValue, brought, listed, shown};
use super::sources::{Item, ObjectId, Sources};
use super::versions::Versions;
use crate::collections::ids::{Id, IdVec, numbered};
use crate::history::{KeyId, Moment, Objects, OpId, Operation, Outcome};

/// An observation that remains to be checked.
#[derive(Clone, Copy)]
enum Claim<'h> {
    Value(Item<'h>, Shown<'h>),
    /// All elements of a list, with its object and the position of the read.
    List(KeyId, OpId, &'h [Value]),
}

/// Responses and keys are loaded in batches of this size, so that the CPU can overlap the cache misses.
const BLOCK: usize = 64;

/// Checks every value that the operations of `report` observed, and the versions that register reads returned. Adds the
/// anomalies to `report`.
pub(super) fn judge(kind: ObjectKind, report: &mut Report<'_, '_>) {
    let operations = report.operations;
    let mut notes = Notes::new(kind, operations.len());
    let (mut objects, mut positions) = (Objects::default(), numbered(operations));
    let mut keys = Vec::with_capacity(BLOCK);
    for block in operations.chunks(BLOCK) {
        notes.versions.take_answers(block);
        keys.clear();
        keys.extend(block.iter().map(Operation::key));
        for (&key, (position, operation)) in keys.iter().zip(&mut positions) {
            let key = objects.number(key);
            notes.take(report, key, operation, position);
            match listed(kind, operation) {
                None => {}
                Some(Ok(elements)) => notes.claims.push(Claim::List(key, position, elements)),
                Some(Err(odd)) => report.no_list(operation, odd),
            }
        }
    }
    let mut lists: IdVec<KeyId, _> = objects.into_keys().iter().map(|_| List::default()).collect();
    for claim in std::mem::take(&mut notes.claims) {
        report.count();
        match claim {
            Claim::Value(item, shown) => {
                notes.look(report, item, shown);
            }
            Claim::List(key, position, elements) => {
                notes.look_at_all(report, whole(key), position, elements, &mut lists[key]);
            }
        }
    }
    for wrong in notes.versions.judge(operations) {
        report.wrong_version(wrong);
    }
}

/// The object id of a whole key. If keys have parts, only the parts are objects.
fn whole(key: KeyId) -> ObjectId {
    ObjectId::new(key.index())
}

/// The writes and observations collected in the first pass.
struct Notes<'h> {
    kind: ObjectKind,
    sources: Sources<'h>,
    /// The numbers of parts of objects.
    parts: FxHashMap<(KeyId, &'h Value), ObjectId>,
    claims: Vec<Claim<'h>>,
    versions: Versions<'h>,
}

impl<'h> Notes<'h> {
    fn new(kind: ObjectKind, operations: usize) -> Self {
        let (sources, claims) = (Sources::new(operations), Vec::new());
        Self { kind, sources, parts: HashMap::default(), claims, versions: Versions::new(operations) }
    }

    /// Records what the next operation, at `position`, writes and observes. An observed value that an earlier write
    /// explains is counted in `report` at once; the others are queued.
    fn take(&mut self, report: &mut Report<'_, 'h>, key: KeyId, operation: &Operation<'h>, position: OpId) {
        let Self { kind, sources, parts, claims, versions } = self;
        let mut item = |(part, value): PartValue<'h>| {
            let next = ObjectId::new(parts.len());
            let object = part.map_or(whole(key), |part| *parts.entry((key, part)).or_insert(next));
            Item::new(object, value)
        };
        let has_failed = operation.outcome() == Outcome::Fail;
        brought(*kind, operation, |said| sources.add(item(said), position, has_failed));
        shown(*kind, operation, |facet, (part, value)| {
            let item = item((part, value));
            // Nearly every value comes from an earlier invocation, and need not be kept for later.
            match sources.of(item).filter(|&source| source < position) {
                None => claims.push(Claim::Value(item, Shown { position, facet, part, value })),
                source => {
                    report.count();
                    if *kind == ObjectKind::Register && facet == Facet::Read {
                        versions.look(item, position, source);
                    }
                }
            }
        });
        if *kind == ObjectKind::Register {
            versions.take_write(whole(key), operation, position);
        }
    }

    /// Checks one observed value, and returns whether a write or, for a register, the initial absence explains it. An
    /// unexplained value is added to `report`; an explained register read is passed on to the check of versions.
    fn look(&mut self, report: &mut Report<'_, 'h>, item: Item<'h>, shown: Shown<'h>) -> bool {
        let operations = report.operations;
        let end = || answered(&operations[shown.position.index()]);
        // A write invoked before the read precedes the response, so its moment need not be loaded.
        let in_time =
            |source: OpId| source < shown.position || Moment::of(operations[source.index()].call) < end();
        let source = self.sources.of(item);
        // A register is initially absent, and an unknown token may be any token.
        let is_explained = source.is_some_and(in_time)
            || match self.kind {
                ObjectKind::Register => item.is_null(),
                ObjectKind::Lock => {
                    self.sources.of(Item::new(item.object(), &Value::Null)).is_some_and(in_time)
                }
                _ => false,
            };
        if !is_explained {
            let failed = self.sources.failed(item).filter(|&failed| in_time(failed));
            report.unwritten(shown, failed, source);
        } else if self.kind == ObjectKind::Register && shown.facet == Facet::Read {
            self.versions.look(item, shown.position, source);
        }
        is_explained
    }

    /// Checks the `elements` that the read at `position` returned, and adds the unexplained ones to `report`. Skips the
    /// prefix shared with `last`, the object's last fully explained list, unless that was returned later. If all are explained,
    /// they become `last`.
    fn look_at_all(
        &mut self,
        report: &mut Report<'_, 'h>,
        object: ObjectId,
        position: OpId,
        elements: &'h [Value],
        last: &mut List<'h>,
    ) {
        let end = answered(&report.operations[position.index()]);
        if last.end > end {
            last.items.clear();
        }
        let item = |value| Item::new(object, value);
        let same = last.items.iter().zip(elements).take_while(|&(&one, other)| one == item(other)).count();
        let mut is_explained = true;
        for value in &elements[same..] {
            let shown = Shown { position, facet: Facet::Read, part: None, value };
            is_explained &= self.look(report, item(value), shown);
        }
        if is_explained {
            last.items.truncate(same);
            last.items.extend(elements[same..].iter().map(item));
            last.end = end;
        }
    }
}

/// The last list whose elements were all explained, and the moment of its response.
#[derive(Default)]
struct List<'h> {
    items: Vec<Item<'h>>,
    end: Moment,
}
