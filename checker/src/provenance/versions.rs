//! Does the version beside a value belong to a write of it?
//!
//! An answer shows marks of versions: dots (`n1/3:5|n2/1:2`, one for each sibling), a version number, or, where it has
//! neither, the store's timestamp. An acknowledged write that carries a single mark made the version of that name; of
//! every other write the version is not known. So a value is right beside marks if, of the writes that may have
//! brought it,
//!
//! - one made a version that is among them, or
//! - the version of one is not known, and one of the marks is not that of any acknowledged write.
//!
//! Absence is wrong only if every mark beside it is that of an acknowledged write of a value: a tombstone's version is
//! right, and so is one of which nothing is known.
//!
//! *Once it is seen.* A version has one value and a write one version. So where a mark of no acknowledged write stands
//! alone beside a value, the first answer that shows it says which: another value beside it alone is wrong, and so is
//! the same value, if only one write brings it, without the mark.
//!
//! *What is sound.* Names of dots are never used twice. Version numbers may begin anew once an item was deleted: then a
//! number says nothing of another write's. Two writes may have one timestamp: it says nothing of another write's either.
//! What a server calls a version and is none of these says nothing.

use rustc_hash::{FxHashMap, FxHashSet};
use smol_str::SmolStr;

use super::semantics::written;
use super::sources::{Item, ObjectId};
use crate::collections::ids::{Id, IdVec};
use crate::history::{EventType, Moment, Name, Operation, Outcome, Place, Timestamp, Version};

/// The name of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Mark<'h> {
    Dot(&'h str),
    Number(i64),
    Stamp(i64, &'h str),
}

/// So many sorts of marks there are.
const SORTS: usize = 3;

impl Mark<'_> {
    fn sort(self) -> usize {
        match self {
            Self::Dot(_) => 0,
            Self::Number(_) => 1,
            Self::Stamp(..) => 2,
        }
    }
}

/// What an answer tells of versions, as it stands there. Of a short text, which nearly all are, a copy: to go back to
/// the answer for it would cost more than all that is done with it here.
#[derive(Debug, Clone, PartialEq)]
enum Told<'h> {
    Nothing,
    Short(SmolStr),
    Long(&'h str),
    Number(i64),
    Stamp(i64, &'h Name),
}

impl<'h> Told<'h> {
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

    /// The marks; none where this says nothing of versions. An empty list says that there are none.
    fn marks(&self) -> Option<Vec<Mark<'_>>> {
        match self.text() {
            Some("") => Some(Vec::new()),
            Some(text) => text.split('|').map(|dot| is_dot(dot).then_some(Mark::Dot(dot))).collect(),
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

    /// The mark, if it is a single one.
    fn mark(&self) -> Option<Mark<'_>> {
        self.name().filter(|mark| !matches!(mark, Mark::Dot(text) if !is_dot(text)))
    }

    /// The mark, if this is a single one: that a text is one is not looked into. Enough to look for it among marks.
    fn name(&self) -> Option<Mark<'_>> {
        match *self {
            Self::Nothing => None,
            Self::Short(ref text) => Some(Mark::Dot(text.as_str())),
            Self::Long(text) => Some(Mark::Dot(text)),
            Self::Number(number) => Some(Mark::Number(number)),
            Self::Stamp(ns, node) => Some(Mark::Stamp(ns, node)),
        }
    }
}

/// Whether a text is the name of one version: `n1/3:5`.
fn is_dot(text: &str) -> bool {
    let parts = text.rsplit_once(':');
    parts.is_some_and(|(actor, counter)| !actor.contains('|') && counter.parse::<u64>().is_ok())
}

/// A value that a register's answer shows, with marks beside it that remain to be judged.
#[derive(Debug, Clone, Copy)]
pub(super) struct Beside<'h> {
    /// The place of the operation.
    pub(super) place: Place,
    /// What it shows.
    pub(super) item: Item<'h>,
}

/// A value that stands beside the wrong version.
#[derive(Debug, Clone, Copy)]
pub(super) struct Wrong<'h> {
    pub(super) claim: Beside<'h>,
    /// Where another answer shows it: that one.
    pub(super) against: Option<Place>,
}

/// What the operations of a history say of versions.
pub(super) struct Versions<'h> {
    /// What each answer tells.
    told: IdVec<Place, Told<'h>>,
    /// What was written, or may have been, and by whom.
    writes: Vec<(Item<'h>, Place)>,
    /// What remains to be judged.
    claims: Vec<Beside<'h>>,
}

impl<'h> Versions<'h> {
    /// Those of so many operations.
    pub(super) fn new(operations: usize) -> Self {
        let (told, writes) = (Vec::with_capacity(operations), Vec::with_capacity(operations));
        Self { told: told.into(), writes, claims: Vec::new() }
    }

    /// Takes in what the answers of the next operations tell.
    pub(super) fn take_answers(&mut self, operations: &[Operation<'h>]) {
        operations.iter().for_each(|operation| _ = self.told.push(Told::by(operation)));
    }

    /// Takes in what an operation writes into a register.
    pub(super) fn take_write(&mut self, register: ObjectId, operation: &Operation<'h>, place: Place) {
        if operation.outcome() != Outcome::Fail
            && let Some(value) = written(operation)
        {
            self.writes.push((Item::new(register, value), place));
        }
    }

    /// Looks at what stands beside a value that was read. Nearly always the first who brought it was answered the same,
    /// or one of the same dots: then there is nothing to judge.
    pub(super) fn look(&mut self, item: Item<'h>, place: Place, source: Option<Place>) {
        let beside = &self.told[place];
        let own = source.map_or(&Told::Nothing, |source| &self.told[source]);
        let among = |own: &str| beside.text().is_some_and(|text| text.split('|').any(|dot| dot == own));
        let is_own = beside == own || own.text().is_some_and(among);
        if *beside != Told::Nothing && !is_own {
            self.claims.push(Beside { place, item });
        }
    }

    /// Judges what remains. Linear in that and in the operations, but for sorting the former.
    pub(super) fn judge(self, operations: &[Operation<'h>]) -> Vec<Wrong<'h>> {
        let Self { told, writes, mut claims } = self;
        if claims.is_empty() {
            return Vec::new();
        }
        let known = Known::new(&told, &writes, &claims, operations);
        let end = |claim: &Beside<'h>| Moment::or_end(operations[claim.place.index()].ret);
        claims.sort_by_key(end);
        let mut seen = Seen::default();
        let judged = claims.into_iter().filter_map(|claim| {
            let marks = told[claim.place].marks()?;
            if !known.fits(&claim, &marks, end(&claim)) {
                return Some(Wrong { claim, against: None });
            }
            seen.contradicts(&known, &claim, &marks).map(|against| Wrong { claim, against: Some(against) })
        });
        judged.collect()
    }
}

/// Who made a version, as far as the history says.
#[derive(Debug, Clone, Copy, Default)]
struct Owner {
    value: bool,
    delete: bool,
}

/// What is known of the writes of one value of one register.
#[derive(Debug, Clone, Copy)]
struct Writers {
    /// Of each sort of marks, the first call of those whose version is not known.
    nameless: [Moment; SORTS],
    /// How many there are that did not certainly fail.
    count: u32,
}

/// What the writes of a history say of the versions beside some values.
#[derive(Default)]
struct Known<'h> {
    owners: FxHashMap<(ObjectId, Mark<'h>), Owner>,
    /// The first call of the writes that made a version with this value.
    named: FxHashMap<(Item<'h>, Mark<'h>), Moment>,
    writers: FxHashMap<Item<'h>, Writers>,
    /// The registers that may have been deleted.
    deleted: FxHashSet<ObjectId>,
}

impl<'h> Known<'h> {
    fn new(
        told: &'h IdVec<Place, Told<'h>>,
        writes: &[(Item<'h>, Place)],
        claims: &[Beside<'h>],
        operations: &[Operation<'h>],
    ) -> Self {
        let mut known = Self::default();
        for &Beside { place, item } in claims {
            let nobody = Writers { nameless: [Moment::END; SORTS], count: 0 };
            known.writers.insert(item, nobody);
            let marks = told[place].marks().into_iter().flatten();
            known.owners.extend(marks.map(|mark| ((item.object(), mark), Owner::default())));
        }
        for &(item, place) in writes {
            known.write(item, &told[place], &operations[place.index()]);
        }
        known
    }

    fn write(&mut self, item: Item<'h>, told: &'h Told<'h>, operation: &Operation<'h>) {
        if item.is_null() {
            self.deleted.insert(item.object());
        }
        if let Some(owner) = told.name().and_then(|own| self.owners.get_mut(&(item.object(), own))) {
            owner.delete |= item.is_null();
            owner.value |= !item.is_null();
        }
        let Some(writers) = self.writers.get_mut(&item) else { return };
        let (own, call) = (told.mark(), Moment::of(operation.call));
        writers.count += 1;
        for (sort, first) in writers.nameless.iter_mut().enumerate() {
            if own.map(Mark::sort) != Some(sort) {
                *first = call.min(*first);
            }
        }
        if let Some(own) = own {
            let first = self.named.entry((item, own)).or_insert(call);
            *first = call.min(*first);
        }
    }

    fn owner(&self, object: ObjectId, mark: Mark<'h>) -> Owner {
        self.owners.get(&(object, mark)).copied().unwrap_or_default()
    }

    /// Whether a mark names one version of this register and no other.
    fn is_unique(&self, object: ObjectId, mark: Mark<'_>) -> bool {
        match mark {
            Mark::Dot(_) => true,
            Mark::Number(_) => !self.deleted.contains(&object),
            Mark::Stamp(..) => false,
        }
    }

    /// Whether an acknowledged write is known to have made this version.
    fn is_owned(&self, object: ObjectId, mark: Mark<'h>) -> bool {
        let owner = self.owner(object, mark);
        self.is_unique(object, mark) && (owner.value || owner.delete)
    }

    /// Whether a value, or absence, can stand beside these marks.
    fn fits(&self, claim: &Beside<'h>, marks: &[Mark<'h>], end: Moment) -> bool {
        let &Beside { item, .. } = claim;
        let object = item.object();
        if item.is_null() {
            let is_values = |&mark: &Mark<'h>| {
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

/// What the answers so far said of versions that no acknowledged write made.
#[derive(Default)]
struct Seen<'h> {
    /// The value beside a mark that stood alone, and where.
    values: FxHashMap<(ObjectId, Mark<'h>), (Item<'h>, Place)>,
    /// The mark that stood alone beside the value of a single write, and where.
    marks: FxHashMap<Item<'h>, (Mark<'h>, Place)>,
}

impl<'h> Seen<'h> {
    /// The earlier answer that this one contradicts; else it is kept.
    fn contradicts(&mut self, known: &Known<'h>, claim: &Beside<'h>, marks: &[Mark<'h>]) -> Option<Place> {
        let &Beside { item, place } = claim;
        let object = item.object();
        let single = match marks {
            &[mark] if known.is_unique(object, mark) && !known.is_owned(object, mark) => Some(mark),
            _ => None,
        };
        if let Some(mark) = single {
            let &mut (held, by) = self.values.entry((object, mark)).or_insert((item, place));
            if held != item {
                return Some(by);
            }
        }
        let of_one = known.writers.get(&item).is_some_and(|writers| {
            let sort = marks.first().map_or(0, |mark| mark.sort());
            writers.count == 1 && writers.nameless[sort] != Moment::END && sort != Mark::Stamp(0, "").sort()
        });
        if item.is_null() || !of_one {
            return None;
        }
        if let Some(&(mark, by)) = self.marks.get(&item) {
            return (mark.sort() == marks.first()?.sort() && !marks.contains(&mark)).then_some(by);
        }
        if let Some(mark) = single {
            self.marks.insert(item, (mark, place));
        }
        None
    }
}
