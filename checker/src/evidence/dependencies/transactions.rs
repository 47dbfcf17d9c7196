//! The verifier's own interpretation of transactions: their steps, who wrote each value, and which of them committed.
//!
//! This is part of the verifier of transactional anomalies. A *member* is a transaction that an anomaly cites. A read of a list
//! may return only its *tail*, with the number of elements that it skipped. A *position* counts from the start of the
//! whole list.

use std::cell::OnceCell;
use std::collections::{BTreeMap, HashMap, HashSet};

use serde_json::Value;

use crate::evidence::error::CertificateFault;
use crate::history::{Operation, Outcome};

/// The longest chain of indeterminate transactions, each reading a write of the last, that is followed to show a commit.
const LINKS: usize = 4;

/// One step of a transaction: a function, a key and a value.
type MicroOp<'h> = (&'h str, &'h Value, &'h Value);

/// A history of transactions, with lazily built indexes.
pub(super) struct TransactionIndex<'a, 'h> {
    pub(super) operations: &'a [Operation<'h>],
    /// The writers of each value of each key.
    writers: OnceCell<HashMap<(&'h Value, &'h Value), Vec<usize>>>,
    /// The element positions of each list of which some read returns only the tail.
    list_positions: OnceCell<HashMap<&'h Value, ListPositions<'h>>>,
}

/// The positions of a list's elements, collected from all reads.
#[derive(Debug, Default)]
struct ListPositions<'h> {
    of: HashMap<&'h Value, usize>,
    /// The first element that a read shows at each position.
    known: BTreeMap<usize, &'h Value>,
    /// The positions at which reads show different elements, as they do after a loss.
    disputed: HashSet<usize>,
    /// For a position and an element, the element that reads show directly before it. `None` if they disagree.
    previous: HashMap<(usize, &'h Value), Option<&'h Value>>,
    /// For a position and an element, when the first read whose tail begins with them completed.
    returned: HashMap<(usize, &'h Value), usize>,
    length: usize,
}

impl<'h> ListPositions<'h> {
    fn add(&mut self, skipped: usize, shown: &'h [Value], completed: usize) {
        if let Some(first) = shown.first() {
            let returned = self.returned.entry((skipped, first)).or_insert(completed);
            *returned = completed.min(*returned);
        }
        self.length = self.length.max(skipped + shown.len());
        for (element, position) in shown.iter().zip(skipped..) {
            // For a duplicate element, the first position counts.
            self.of.entry(element).and_modify(|first| *first = position.min(*first)).or_insert(position);
            if *self.known.entry(position).or_insert(element) != element {
                self.disputed.insert(position);
            }
        }
        for (pair, position) in shown.windows(2).zip(skipped + 1..) {
            let previous = self.previous.entry((position, &pair[1])).or_insert(Some(&pair[0]));
            *previous = previous.filter(|&previous| *previous == pair[0]);
        }
    }

    /// Whether the list with the tail `shown`, after `skipped` elements, may have `value` at `position`, where other reads show
    /// it. `began` is the position in the history at which the append of `value` was invoked.
    ///
    /// The list is reconstructed backwards from overlapping reads. Where no read reaches further back, the value may be
    /// there only if its append began before the first read of that tail completed.
    fn may_have(
        &self,
        (skipped, shown): (usize, &[Value]),
        value: &Value,
        position: usize,
        began: usize,
    ) -> bool {
        let Some(mut element) = shown.first() else { return true };
        for at in (position + 1..=skipped).rev() {
            match self.previous.get(&(at, element)) {
                Some(&Some(previous)) if previous != value => element = previous,
                Some(_) => return true,
                None => return self.returned.get(&(at, element)).is_none_or(|&end| began < end),
            }
        }
        shown.contains(value)
    }

    /// Whether reads show every position before `end`.
    fn are_known_before(&self, end: usize) -> bool {
        end == 0
            || (self.known.len() == self.length && end <= self.length)
            || self.known.range(..end).count() == end
    }
}

/// The steps of a transaction, with the results of its reads if it succeeded.
pub(super) fn steps<'h>(operation: &Operation<'h>) -> Vec<MicroOp<'h>> {
    let answered = operation.result().filter(|value| operation.outcome() == Outcome::Ok && value.is_array());
    let steps = answered.unwrap_or(operation.argument()).as_array().into_iter().flatten();
    let step =
        |step: &'h Value| Some((step.get(0)?.as_str()?, step.get(1)?, step.get(2).unwrap_or(&Value::Null)));
    steps.filter_map(step).collect()
}

pub(super) fn is_read(f: &str) -> bool {
    matches!(f, "r" | "read")
}

/// The number of elements that a read omits, and the tail that it returns. None if the value is not a list.
pub(super) fn part(seen: &Value) -> Option<(usize, &[Value])> {
    let Value::Object(end) = seen else { return Some((0, seen.as_array()?)) };
    let last = end.get("last")?.as_array()?;
    let length = usize::try_from(end.get("length")?.as_u64()?).ok()?;
    Some((length.checked_sub(last.len())?, last))
}

/// A key, the value read, and the reader's own earlier writes to that key.
type ObservedRead<'h> = (&'h Value, &'h Value, Vec<&'h Value>);

/// A transaction's reads, in order; none if it failed or is eventually consistent. For an indeterminate one, these are the
/// non-null values that its conditions required, valid if it committed.
pub(super) fn answers<'h>(operation: &Operation<'h>) -> Vec<ObservedRead<'h>> {
    let is_observed = |seen: &Value| match operation.outcome() {
        Outcome::Ok => !operation.is_eventual(),
        Outcome::Info => !seen.is_null(),
        Outcome::Fail => false,
    };
    let (mut written, mut answers): (Vec<(&Value, &Value)>, Vec<ObservedRead<'_>>) = (Vec::new(), Vec::new());
    for (f, key, value) in steps(operation) {
        if !is_read(f) {
            written.push((key, value));
        } else if is_observed(value) {
            let own = written.iter().filter(|(of, _)| *of == key).map(|(_, own)| *own).collect();
            answers.push((key, value, own));
        }
    }
    answers
}

pub(super) fn reads<'h>(operation: &Operation<'h>, key: &Value) -> Vec<&'h Value> {
    answers(operation).into_iter().filter(|(of, ..)| *of == key).map(|(_, seen, _)| seen).collect()
}

pub(super) fn writes<'h>(operation: &Operation<'h>, key: &Value) -> Vec<&'h Value> {
    let writes = steps(operation).into_iter().filter(|(f, of, _)| !is_read(f) && *of == key);
    writes.map(|(_, _, value)| value).collect()
}

/// Whether `one` was acknowledged before `other` began.
pub(super) fn precedes(one: &Operation<'_>, other: &Operation<'_>) -> bool {
    one.outcome() == Outcome::Ok && one.ret.is_some_and(|end| end < other.call)
}

impl<'a, 'h> TransactionIndex<'a, 'h> {
    pub(super) fn new(operations: &'a [Operation<'h>]) -> Self {
        Self { operations, writers: OnceCell::new(), list_positions: OnceCell::new() }
    }

    pub(super) fn find(&self, index: u64) -> Result<&Operation<'h>, CertificateFault> {
        let position = self.operations.partition_point(|operation| operation.index < index);
        let found = self.operations.get(position).filter(|operation| operation.index == index);
        found.ok_or(CertificateFault::Stranger { index })
    }

    /// The positions in `operations` of the transactions that tried to write `value` to `key`. Failed deletes are left
    /// out, since a read of null cannot identify its writer.
    pub(super) fn writers<'s>(&'s self, key: &'s Value, value: &'s Value) -> &'s [usize] {
        let writers = self.writers.get_or_init(|| {
            let mut writers: HashMap<_, Vec<usize>> = HashMap::new();
            for (at, operation) in self.operations.iter().enumerate() {
                for (f, key, value) in steps(operation) {
                    let is_failed_delete = value.is_null() && operation.outcome() == Outcome::Fail;
                    if !is_read(f) && !is_failed_delete {
                        writers.entry((key, value)).or_default().push(at);
                    }
                }
            }
            writers
        });
        writers.get(&(key, value)).map_or(&[], Vec::as_slice)
    }

    /// The positions of the elements of the list at `key`, as committed reads show them. `None` if every read returns it whole.
    fn list_positions(&self, key: &Value) -> Option<&ListPositions<'h>> {
        let by_key = self.list_positions.get_or_init(|| {
            let mut by_key: HashMap<&Value, ListPositions<'_>> = HashMap::new();
            for (key, seen, _) in self.operations.iter().flat_map(answers) {
                if part(seen).is_some_and(|(skipped, _)| skipped > 0) {
                    by_key.entry(key).or_default();
                }
            }
            if by_key.is_empty() {
                return by_key;
            }
            let is_ok = |operation: &Operation<'h>| operation.outcome() == Outcome::Ok;
            for operation in self.operations {
                let mut answers = answers(operation);
                answers.retain(|(key, ..)| by_key.contains_key(key));
                if answers.is_empty() || !(is_ok(operation) || self.is_read_by(operation, &is_ok)) {
                    continue;
                }
                for (key, seen, own) in answers {
                    let Some((positions, (skipped, shown))) = by_key.get_mut(key).zip(part(seen)) else {
                        continue;
                    };
                    // The reader's own appends may commit at other positions. A read that misses them is wrong anyway.
                    let Some(others) = shown.len().checked_sub(own.len()).map(|start| shown.split_at(start))
                    else {
                        continue;
                    };
                    if !others.1.iter().eq(own) {
                        continue;
                    }
                    let completed = operation.ret.filter(|_| is_ok(operation));
                    positions.add(skipped, others.0, completed.unwrap_or(usize::MAX));
                }
            }
            by_key
        });
        by_key.get(key)
    }

    /// The lowest position at which any read of `key` shows `value`, for use with a read that returns the tail `shown` after
    /// `skipped` elements. `None` if that read skips nothing, no read shows the value, or its list has another element there.
    fn elsewhere(&self, key: &Value, skipped: usize, shown: &[Value], value: &Value) -> Option<usize> {
        let positions = self.list_positions(key).filter(|_| skipped > 0)?;
        let position = *positions.of.get(value)?;
        if position >= skipped + shown.len() || !positions.disputed.contains(&position) {
            return Some(position);
        }
        let began = self.writers(key, value).first().map_or(0, |&writer| self.operations[writer].call);
        positions.may_have((skipped, shown), value, position, began).then_some(position)
    }

    /// Whether the list `seen` has the element `value`, or the register `seen` equals it. `None` if the reads do not
    /// determine that.
    pub(super) fn includes(&self, key: &Value, seen: &Value, value: &Value) -> Option<bool> {
        let Some((skipped, shown)) = part(seen) else { return Some(seen == value) };
        if shown.contains(value) || skipped == 0 {
            return Some(shown.contains(value));
        }
        let positions = self.list_positions(key)?;
        match positions.of.get(value) {
            Some(_) => {
                Some(self.elsewhere(key, skipped, shown, value).is_some_and(|position| position < skipped))
            }
            None => positions.are_known_before(skipped).then_some(false),
        }
    }

    pub(super) fn has(&self, key: &Value, seen: &Value, value: &Value) -> bool {
        self.includes(key, seen, value) == Some(true)
    }

    pub(super) fn lacks(&self, key: &Value, seen: &Value, value: &Value) -> bool {
        self.includes(key, seen, value) == Some(false)
    }

    /// The first position of the element `value` in the list at `key`, given the read `seen`. If that read returns only a tail,
    /// other reads may supply the position, which can then lie outside the tail. `None` if it is unknown.
    fn position(&self, key: &Value, seen: &Value, value: &Value) -> Option<usize> {
        let (skipped, shown) = part(seen)?;
        let here = shown.iter().position(|element| element == value).map(|at| at + skipped);
        here.into_iter().chain(self.elsewhere(key, skipped, shown, value)).min()
    }

    /// Whether `one` comes before `other` in the list `seen`. Also true if `one` is in the list and `other` is known
    /// not to come earlier, because it is missing.
    pub(super) fn stand_so(&self, key: &Value, seen: &Value, one: &Value, other: &Value) -> bool {
        let is_whole = part(seen).is_some_and(|(skipped, _)| skipped == 0);
        self.position(key, seen, one).is_some_and(|one| match self.position(key, seen, other) {
            Some(other) => one < other,
            None => {
                is_whole || self.list_positions(key).is_some_and(|positions| positions.are_known_before(one))
            }
        })
    }

    /// Whether a member's read of `key` has one of the writer's appends, but does not have an earlier one of them before it.
    pub(super) fn is_reordered(
        &self,
        writer: &Operation<'_>,
        members: &[&Operation<'_>],
        key: &Value,
    ) -> bool {
        let own = writes(writer, key);
        let pairs = || {
            own.iter().enumerate().flat_map(|(at, one)| own[at + 1..].iter().map(move |other| (*one, *other)))
        };
        let is_so = |seen| {
            pairs().any(|(one, other)| self.has(key, seen, other) && !self.stand_so(key, seen, one, other))
        };
        members.iter().flat_map(|member| reads(member, key)).any(is_so)
    }

    /// Whether a reader saw one write of a transaction, but not its next write to the same key.
    pub(super) fn is_half_done(&self, reader: &Operation<'_>, writer: &Operation<'_>, key: &Value) -> bool {
        let own = writes(writer, key);
        // A transaction's second append comes after its first.
        let ends_with = |seen: &Value, mine: &[&Value], value: &Value| {
            let others = |(skipped, shown): (usize, &[Value])| {
                skipped + shown.iter().filter(|element| !mine.contains(element)).count()
            };
            self.position(key, seen, value).is_some_and(|at| part(seen).map(others) == Some(at + 1))
        };
        answers(reader).iter().filter(|(of, ..)| *of == key).any(|(_, seen, mine)| {
            own.windows(2).any(|pair| {
                self.has(key, seen, pair[0])
                    && (self.lacks(key, seen, pair[1]) || ends_with(seen, mine, pair[0]))
            })
        })
    }

    /// Whether a transaction reads a list of which some read in the history returns only the tail.
    pub(super) fn is_partial(&self, reader: &Operation<'h>) -> bool {
        steps(reader).into_iter().any(|(f, key, _)| is_read(f) && self.list_positions(key).is_some())
    }

    /// Whether a transaction certainly committed: it was acknowledged, or a committed transaction read one of its writes.
    pub(super) fn happened(&self, operation: &Operation<'h>) -> bool {
        self.has_committed(operation, LINKS)
    }

    /// Whether a transaction certainly committed: it was acknowledged, or an acknowledged transaction read one of its writes,
    /// directly or through a chain of at most `links` indeterminate readers.
    fn has_committed(&self, operation: &Operation<'h>, links: usize) -> bool {
        let is_reader = |other: &Operation<'h>| {
            other.outcome() == Outcome::Ok
                || (links > 0 && other.outcome() == Outcome::Info && self.has_committed(other, links - 1))
        };
        operation.outcome() == Outcome::Ok || self.is_read_by(operation, &is_reader)
    }

    /// Whether a transaction that satisfies `is_reader` read one of this transaction's writes.
    fn is_read_by(&self, operation: &Operation<'h>, is_reader: &dyn Fn(&Operation<'h>) -> bool) -> bool {
        let was_read = |(f, key, value): MicroOp<'h>| {
            let shows = |seen: &Value| part(seen).map_or(seen == value, |(_, shown)| shown.contains(value));
            let has = |other: &&Operation<'h>| reads(other, key).into_iter().any(shows);
            !is_read(f) && self.operations.iter().filter(has).any(is_reader)
        };
        steps(operation).into_iter().any(was_read)
    }
}
