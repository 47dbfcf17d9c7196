//! The part of the check `provenance` that checks that the version returned with a value belongs to a write of that value.
//!
//! A response carries version ids (*marks*): dots (`n1/3:5|n2/1:2`, one per sibling), a version number, or else the store's
//! timestamp. An acknowledged write with a single mark created that version; any other write's version is unknown. A value
//! fits its marks if, among the writes that may have written it,
//!
//! - one created one of these versions, or
//! - one has an unknown version, and one of the marks belongs to no acknowledged write.
//!
//! Example: the only writes are a, acknowledged as version 1, and b, as version 2. A read of a with version 2 is wrong.
//!
//! Absence is wrong only if every mark belongs to an acknowledged write of a value. Tombstones and unknown versions are
//! valid.
//!
//! A version has one value, and a write has one version. So the first response that returns a value with a single mark of no
//! acknowledged write binds the two. Another value with only that mark is then wrong, and so is the same value without the
//! mark, if it has only one write.
//!
//! *Soundness.* Dots are never reused. Version numbers may restart after a delete, and two writes may share a timestamp, so
//! in these cases a mark implies nothing about other writes. Versions in any other format are ignored.

use rustc_hash::{FxHashMap, FxHashSet};
use smol_str::SmolStr;

use super::sources::{Item, ObjectId};
use crate::collections::ids::{Id, IdVec};
use crate::collections::index_sort::IndexSort;
use crate::history::{EventType, Moment, Name, OpId, Operation, Outcome, Timestamp, Version};

/// A *mark*: the identifier of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum VersionId<'h> {
    Dot(&'h str),
    Number(i64),
    Stamp(i64, &'h str),
}

/// The number of kinds of marks.
const SORTS: usize = 3;

impl VersionId<'_> {
    fn sort(self) -> usize {
        match self {
            Self::Dot(_) => 0,
            Self::Number(_) => 1,
            Self::Stamp(..) => 2,
        }
    }
}

/// A response's version field, unparsed. Short strings, the usual case, are copied to avoid a cache miss.
#[derive(Debug, Clone, PartialEq)]
enum ReportedVersion<'h> {
    Nothing,
    Short(SmolStr),
    Long(&'h str),
    Number(i64),
    Stamp(i64, &'h Name),
}

impl<'h> ReportedVersion<'h> {
    fn by(operation: &Operation<'h>) -> Self {
        let answer = operation.completion.filter(|answer| answer.kind == EventType::Ok);
        let Some(extra) = answer.and_then(|answer| answer.extra.as_deref()) else { return Self::Nothing };
        match &extra.version {
            Some(Version::Text(text)) if text.is_heap_allocated() => Self::Long(text),
            Some(Version::Text(text)) => Self::Short(text.clone()),
            Some(Version::Number(number)) => Self::Number(*number),
            Some(Version::Other(_)) => Self::Nothing,
            None => {
                let parts = extra.timestamp.as_ref().and_then(Timestamp::parts);
                parts.map_or(Self::Nothing, |(ns, node)| Self::Stamp(ns, node))
            }
        }
    }

    /// The marks; `None` if there is no usable version information. An empty list means that the store reported no
    /// versions.
    fn marks(&self) -> Option<Vec<VersionId<'_>>> {
        match self.text() {
            Some("") => Some(Vec::new()),
            Some(text) => text.split('|').map(|dot| is_dot(dot).then_some(VersionId::Dot(dot))).collect(),
            None => self.mark().map(|mark| vec![mark]),
        }
    }

    fn text(&self) -> Option<&str> {
        match self {
            Self::Short(text) => Some(text.as_str()),
            Self::Long(text) => Some(text),
            _ => None,
        }
    }

    /// The mark, if the response carries exactly one.
    fn mark(&self) -> Option<VersionId<'_>> {
        self.name().filter(|mark| !matches!(mark, VersionId::Dot(text) if !is_dot(text)))
    }

    /// Like `mark`, but does not validate that a string is a single dot. That suffices for a lookup among valid marks.
    fn name(&self) -> Option<VersionId<'_>> {
        match *self {
            Self::Nothing => None,
            Self::Short(ref text) => Some(VersionId::Dot(text.as_str())),
            Self::Long(text) => Some(VersionId::Dot(text)),
            Self::Number(number) => Some(VersionId::Number(number)),
            Self::Stamp(ns, node) => Some(VersionId::Stamp(ns, node)),
        }
    }
}

/// Whether `text` is a single dot: an actor and a counter, such as `n1/3:5`.
fn is_dot(text: &str) -> bool {
    let parts = text.rsplit_once(':');
    parts.is_some_and(|(actor, counter)| !actor.contains('|') && counter.parse::<u64>().is_ok())
}

/// A register read whose marks remain to be checked.
#[derive(Debug, Clone, Copy)]
pub(super) struct VersionedRead<'h> {
    /// The position of the operation.
    pub(super) position: OpId,
    /// The value that it returned.
    pub(super) item: Item<'h>,
}

/// A value that was returned with the wrong version.
#[derive(Debug, Clone, Copy)]
pub(super) struct WrongVersion<'h> {
    pub(super) claim: VersionedRead<'h>,
    /// The response that it contradicts, if any.
    pub(super) against: Option<OpId>,
}

/// The versions that the responses of a history report, with the writes and reads to check them against.
pub(super) struct Versions<'h> {
    /// The version in each response.
    reported: IdVec<OpId, ReportedVersion<'h>>,
    /// Each value that was or may have been written, with its write.
    writes: Vec<(Item<'h>, OpId)>,
    /// The reads that remain to be checked.
    claims: Vec<VersionedRead<'h>>,
}

impl<'h> Versions<'h> {
    /// An empty collection, sized for this many operations.
    pub(super) fn new(operations: usize) -> Self {
        let (reported, writes) = (Vec::with_capacity(operations), Vec::with_capacity(operations));
        Self { reported: reported.into(), writes, claims: Vec::new() }
    }

    /// Records the versions in the responses of the next operations.
    pub(super) fn take_answers(&mut self, operations: &[Operation<'h>]) {
        operations.iter().for_each(|operation| _ = self.reported.push(ReportedVersion::by(operation)));
    }

    /// Records a write to a register, unless it failed.
    pub(super) fn take_write(&mut self, register: ObjectId, operation: &Operation<'h>, position: OpId) {
        if operation.outcome() != Outcome::Fail
            && let Some(value) = operation.written()
        {
            self.writes.push((Item::new(register, value), position));
        }
    }

    /// Queues the read of `item` at `position` for checking, unless it reports no version or, like nearly all reads, the
    /// version of `source`, the value's first write.
    pub(super) fn look(&mut self, item: Item<'h>, position: OpId, source: Option<OpId>) {
        let beside = &self.reported[position];
        let own = source.map_or(&ReportedVersion::Nothing, |source| &self.reported[source]);
        let among = |own: &str| beside.text().is_some_and(|text| text.split('|').any(|dot| dot == own));
        let is_own = beside == own || own.text().is_some_and(among);
        if *beside != ReportedVersion::Nothing && !is_own {
            self.claims.push(VersionedRead { position, item });
        }
    }

    /// Checks the queued reads, and returns those with a wrong version, in the order of their responses. Takes linear time,
    /// apart from sorting them.
    pub(super) fn judge(self, operations: &[Operation<'h>]) -> Vec<WrongVersion<'h>> {
        let Self { reported, writes, mut claims } = self;
        if claims.is_empty() {
            return Vec::new();
        }
        let known = Known::new(&reported, &writes, &claims, operations);
        let end = |claim: &VersionedRead<'h>| Moment::or_end(operations[claim.position.index()].ret);
        claims.index_sort_by_key(end);
        let mut seen = Seen::default();
        let judged = claims.into_iter().filter_map(|claim| {
            let marks = reported[claim.position].marks()?;
            if !known.fits(&claim, &marks, end(&claim)) {
                return Some(WrongVersion { claim, against: None });
            }
            seen.contradicts(&known, &claim, &marks)
                .map(|against| WrongVersion { claim, against: Some(against) })
        });
        judged.collect()
    }
}

/// Whether a write of a value, a delete, or both created a version.
#[derive(Debug, Clone, Copy, Default)]
struct Owner {
    value: bool,
    delete: bool,
}

/// What is known of the writes of one value of one register.
#[derive(Debug, Clone, Copy)]
struct Writers {
    /// For each kind of mark, the first call among the writes whose version is unknown.
    nameless: [Moment; SORTS],
    /// The number of writes that did not definitely fail.
    count: u32,
}

/// An index of the writes, restricted to the values and marks of the queued reads.
#[derive(Default)]
struct Known<'h> {
    owners: FxHashMap<(ObjectId, VersionId<'h>), Owner>,
    /// For each value and mark, the earliest invocation of a write of the value that created that version.
    named: FxHashMap<(Item<'h>, VersionId<'h>), Moment>,
    writers: FxHashMap<Item<'h>, Writers>,
    /// The registers that may have been deleted.
    deleted: FxHashSet<ObjectId>,
}

impl<'h> Known<'h> {
    fn new(
        reported: &'h IdVec<OpId, ReportedVersion<'h>>,
        writes: &[(Item<'h>, OpId)],
        claims: &[VersionedRead<'h>],
        operations: &[Operation<'h>],
    ) -> Self {
        let mut known = Self::default();
        for &VersionedRead { position, item } in claims {
            let nobody = Writers { nameless: [Moment::END; SORTS], count: 0 };
            known.writers.insert(item, nobody);
            let marks = reported[position].marks().into_iter().flatten();
            known.owners.extend(marks.map(|mark| ((item.object(), mark), Owner::default())));
        }
        for &(item, position) in writes {
            known.write(item, &reported[position], &operations[position.index()]);
        }
        known
    }

    fn write(&mut self, item: Item<'h>, reported: &'h ReportedVersion<'h>, operation: &Operation<'h>) {
        if item.is_null() {
            self.deleted.insert(item.object());
        }
        if let Some(owner) = reported.name().and_then(|own| self.owners.get_mut(&(item.object(), own))) {
            owner.delete |= item.is_null();
            owner.value |= !item.is_null();
        }
        let Some(writers) = self.writers.get_mut(&item) else { return };
        let (own, call) = (reported.mark(), Moment::of(operation.call));
        writers.count += 1;
        for (sort, first) in writers.nameless.iter_mut().enumerate() {
            if own.map(VersionId::sort) != Some(sort) {
                *first = call.min(*first);
            }
        }
        if let Some(own) = own {
            let first = self.named.entry((item, own)).or_insert(call);
            *first = call.min(*first);
        }
    }

    fn owner(&self, object: ObjectId, mark: VersionId<'h>) -> Owner {
        self.owners.get(&(object, mark)).copied().unwrap_or_default()
    }

    /// Whether a mark names one version of this register and no other.
    fn is_unique(&self, object: ObjectId, mark: VersionId<'_>) -> bool {
        match mark {
            VersionId::Dot(_) => true,
            VersionId::Number(_) => !self.deleted.contains(&object),
            VersionId::Stamp(..) => false,
        }
    }

    /// Whether an acknowledged write is known to have created the version `mark`, and no other version of `object` can have
    /// that mark.
    fn is_owned(&self, object: ObjectId, mark: VersionId<'h>) -> bool {
        let owner = self.owner(object, mark);
        self.is_unique(object, mark) && (owner.value || owner.delete)
    }

    /// Whether the value, or absence, that `claim` returned at the moment `end` fits `marks`, by the rules in the module
    /// header.
    fn fits(&self, claim: &VersionedRead<'h>, marks: &[VersionId<'h>], end: Moment) -> bool {
        let &VersionedRead { item, .. } = claim;
        let object = item.object();
        if item.is_null() {
            let is_values = |&mark: &VersionId<'h>| {
                let owner = self.owner(object, mark);
                self.is_unique(object, mark) && owner.value && !owner.delete
            };
            return marks.is_empty() || !marks.iter().all(is_values);
        }
        let nameless = |sort: usize| {
            let writers = self.writers.get(&item);
            writers.is_some_and(|writers| writers.nameless[sort] < end)
        };
        marks.iter().any(|&mark| {
            self.named.get(&(item, mark)).is_some_and(|&call| call < end)
                || (nameless(mark.sort()) && !self.is_owned(object, mark))
        })
    }
}

/// The bindings from earlier responses, for versions that no acknowledged write created.
#[derive(Default)]
struct Seen<'h> {
    /// The value first returned with each single mark, and that response.
    values: FxHashMap<(ObjectId, VersionId<'h>), (Item<'h>, OpId)>,
    /// The single mark first returned with each value that has only one write, and that response.
    marks: FxHashMap<Item<'h>, (VersionId<'h>, OpId)>,
}

impl<'h> Seen<'h> {
    /// The position of an earlier response that binds this read's mark to another value, or its value to another mark. If there
    /// is none, the read's own binding is recorded.
    fn contradicts(
        &mut self,
        known: &Known<'h>,
        claim: &VersionedRead<'h>,
        marks: &[VersionId<'h>],
    ) -> Option<OpId> {
        let &VersionedRead { item, position } = claim;
        let object = item.object();
        let single = match marks {
            &[mark] if known.is_unique(object, mark) && !known.is_owned(object, mark) => Some(mark),
            _ => None,
        };
        if let Some(mark) = single {
            let &mut (held, by) = self.values.entry((object, mark)).or_insert((item, position));
            if held != item {
                return Some(by);
            }
        }
        let of_one = known.writers.get(&item).is_some_and(|writers| {
            let sort = marks.first().map_or(0, |mark| mark.sort());
            writers.count == 1
                && writers.nameless[sort] != Moment::END
                && sort != VersionId::Stamp(0, "").sort()
        });
        if item.is_null() || !of_one {
            return None;
        }
        if let Some(&(mark, by)) = self.marks.get(&item) {
            return (mark.sort() == marks.first()?.sort() && !marks.contains(&mark)).then_some(by);
        }
        if let Some(mark) = single {
            self.marks.insert(item, (mark, position));
        }
        None
    }
}
