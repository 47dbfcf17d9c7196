//! An index beside its table over time.
//!
//! Two lanes for one item: its writes and reads in the table, and what each read of the index showed of it. The axis keeps
//! the order of events but not their distances, since a write takes milliseconds and an index may lag for minutes.

mod lanes;

use growler_checker::anomaly::dynamodb as names;
use growler_checker::dynamodb::deadline;
use growler_checker::dynamodb::indexes::LOCAL_INDEX;
use growler_checker::dynamodb::item::index_key;
use growler_checker::history::{INDEX_READ, Operation, Outcome};
use serde::Serialize;
use serde_json::Value;

use super::table::{Part, Summary, api, counted, delay, fold, is_write, json, list, proof, text};
use super::{Diagram, Subject};
use lanes::{Bar, Grid};

/// Runs of like index reads that are shown before the contradicting read.
const RUNS_MAX: usize = 2;

#[derive(Debug, Serialize)]
struct View {
    summary: Summary,
    key: String,
    index: String,
    grid: Grid,
    /// Reads of the index in this period that are not drawn.
    earlier: Option<String>,
}

/// The item of a finding, and the read of the index that contradicts the table.
struct Case<'h> {
    key: String,
    read: &'h Operation<'h>,
    /// The values of the item's entries in that read.
    entries: Vec<&'h Value>,
    /// The operations on the table that the proof names.
    cited: Vec<&'h Operation<'h>>,
    /// The item's writes that may have been applied.
    writes: Vec<&'h Operation<'h>>,
}

/// The rest of the headline after the index's name, what was expected, and the operation that the read had to reflect.
type Fault<'h> = Option<(String, String, Option<&'h Operation<'h>>)>;

pub(super) fn draw(subject: Subject<'_>) -> Option<Diagram> {
    let locate = match subject.anomaly.kind.as_str() {
        names::MISSING_INDEX_ENTRY => Case::missing,
        names::ORPHANED_INDEX_ENTRY => Case::orphaned,
        names::STALE_INDEX_ENTRY => Case::stale,
        names::PHANTOM_INDEX_ENTRY => Case::phantom,
        names::VANISHED_INDEX_ENTRY => Case::vanished,
        _ => return None,
    };
    let (reads, cited): (Vec<&Operation<'_>>, Vec<_>) =
        proof(subject)?.into_iter().partition(|op| op.f() == INDEX_READ);
    let (key, operations) = (subject.anomaly.key.as_ref()?.to_string(), subject.contents.operations);
    let read = *reads.first().filter(|read| read.outcome() == Outcome::Ok && cited.len() <= 2)?;
    let on_item: Vec<_> = operations.iter().filter(|op| op.key() == subject.anomaly.key.as_ref()).collect();
    let writes = on_item.iter().copied().filter(|op| is_write(op) && op.outcome() != Outcome::Fail).collect();
    let case = Case { entries: entries(read, &key), key, read, cited, writes };
    let (predicate, expected, decisive) = locate(&case)?;

    let table = case.table_lane(&on_item);
    let (index_lane, earlier) =
        case.index_lane(operations, table.iter().map(Bar::start).min().unwrap_or(read.call));
    let index = text(read.via()?);
    let scope = if index == LOCAL_INDEX { "Local" } else { "Global" };
    let observed = match scope {
        "Local" if !read.is_eventual() => format!("in a strongly consistent {}", api(read)),
        "Global" if !read.is_eventual() => {
            format!("in the final {}, after all writes had stopped", api(read))
        }
        _ => format!("in a {}", api(read)),
    };
    let summary = Summary {
        headline: format!("{scope} index {index} {predicate}"),
        expected,
        observed: format!("{}, {observed}", case.states(&case.entries)),
    };
    let delay = decisive.and_then(|op| Some((op.ret?, read.call, delay(op, read)?)));
    let view = View {
        summary,
        key: text(&case.key),
        index,
        grid: Grid::new(table, index_lane, delay),
        earlier: (earlier > 0).then(|| counted(earlier, "earlier read")),
    };
    Some(Diagram::new("index.html", &view))
}

/// The values of an item's entries in a read of an index.
fn entries<'h>(read: &Operation<'h>, key: &str) -> Vec<&'h Value> {
    let all = read.result().map_or(&[][..], list).iter().flat_map(list);
    let mut values: Vec<_> = all.filter(|entry| entry[0] == key).map(|entry| &entry[1]).collect();
    // A Scan and a Query return the same entries in different orders.
    values.sort_by_key(|value| value.as_i64());
    values
}

/// The value that an operation on the table wrote or returned. Null: the item was absent.
fn value<'h>(operation: &Operation<'h>) -> &'h Value {
    if is_write(operation) { operation.argument() } else { operation.result().unwrap_or(&Value::Null) }
}

impl<'h> Case<'h> {
    fn index_key(&self, value: &Value) -> Option<&'static str> {
        index_key(&self.key, value.as_i64()?)
    }

    /// `611 under p3`.
    fn state(&self, value: &Value) -> String {
        match self.index_key(value) {
            Some(key) => format!("{value} under {key}"),
            None if value.is_i64() => format!("{value}, no index key"),
            None => value.as_object().map_or_else(
                || json(value),
                |attributes| {
                    let pairs: Vec<_> =
                        attributes.iter().map(|(name, value)| format!("{name}={value}")).collect();
                    text(&pairs.join(" "))
                },
            ),
        }
    }

    fn states(&self, entries: &[&Value]) -> String {
        match entries {
            [] => "no entry".to_owned(),
            [one] => self.state(one),
            [one, other] => format!("{}\nand {}", self.state(one), self.state(other)),
            _ => format!("{} entries", entries.len()),
        }
    }

    /// `, 11.9 s after DeleteItem deleted it`, if that operation preceded the read.
    fn since(&self, operation: &Operation<'_>) -> String {
        let action = match (is_write(operation), value(operation)) {
            (true, Value::Null) => "deleted it".to_owned(),
            (true, value) => format!("wrote {}", json(value)),
            (false, Value::Null) => "found it gone from the table".to_owned(),
            (false, value) => format!("read {} from the table", json(value)),
        };
        let delay = delay(operation, self.read);
        delay.map(|delay| format!(", {delay} after {} {action}", api(operation))).unwrap_or_default()
    }

    /// What the index had to show of an operation on the table.
    fn expected(&self, operation: &Operation<'_>) -> String {
        let value = value(operation);
        let entry = match self.index_key(value) {
            Some(_) => self.state(value),
            None if value.is_null() => "no entry".to_owned(),
            None => format!("no entry, since {} has no index key", json(value)),
        };
        let may_follow = |write: &&Operation<'_>| {
            write.index != operation.index
                && Some(write.call) < self.read.ret
                && delay(write, operation).is_none()
        };
        if self.writes.iter().any(may_follow) {
            format!("{entry}, or the result of a later write")
        } else {
            entry
        }
    }

    fn missing(&self) -> Fault<'h> {
        let write = *self.cited.first().filter(|_| self.entries.is_empty())?;
        let predicate = format!("has no entry for item {}{}", text(&self.key), self.since(write));
        Some((predicate, self.expected(write), Some(write)))
    }

    /// The value of the outdated entry, and the operation that shows a later one.
    fn outdated(&self) -> Option<(&'h Value, &'h Operation<'h>)> {
        let [one, other] = self.cited[..] else { return None };
        let is_shown = |(old, _): &(&Operation<'_>, _)| is_write(old) && self.entries.contains(&value(old));
        [(one, other), (other, one)].into_iter().find(is_shown).map(|(old, by)| (value(old), by))
    }

    fn stale(&self) -> Fault<'h> {
        self.doubled().or_else(|| {
            let (old, by) = self.outdated()?;
            let predicate = format!(
                "still has the old value {} of item {}{}",
                json(old),
                text(&self.key),
                self.since(by)
            );
            Some((predicate, self.expected(by), Some(by)))
        })
    }

    fn orphaned(&self) -> Fault<'h> {
        self.doubled().or_else(|| {
            let (old, by) = self.outdated()?;
            let (key, index_key) = (text(&self.key), self.index_key(old)?);
            let predicate = format!("still lists item {key} under index key {index_key}{}", self.since(by));
            Some((predicate, self.expected(by), Some(by)))
        })
    }

    /// The read shows both versions of the proof.
    fn doubled(&self) -> Fault<'h> {
        let [one, other] = self.cited[..] else { return None };
        let shows_both =
            value(one) != value(other) && [one, other].iter().all(|op| self.entries.contains(&value(op)));
        let last = if one.ret < other.ret { other } else { one };
        let predicate = format!("lists two versions of item {}{}", text(&self.key), self.since(last));
        shows_both.then(|| (predicate, "one entry, of the current version".to_owned(), Some(last)))
    }

    fn phantom(&self) -> Fault<'h> {
        let (found, why) = match self.cited.first() {
            Some(write) => {
                let found = value(write);
                let is_early = self.read.ret < Some(write.call);
                let why =
                    if is_early { "before it was written" } else { "although that value has no index key" };
                (self.entries.contains(&found) && (is_early || self.index_key(found).is_none()))
                    .then_some((found, why))?
            }
            None => {
                let is_written =
                    |found: &Value| found.is_i64() && self.writes.iter().any(|op| value(op) == found);
                let found = self.entries.iter().copied().take(64).find(|found| !is_written(found))?;
                (found, "which no write gave it")
            }
        };
        let what = if found.is_object() {
            "attributes that do not come from one write".to_owned()
        } else {
            format!("the value {}, {why}", json(found))
        };
        let predicate = format!("returned item {} with {what}", text(&self.key));
        Some((predicate, "only values that were written, and that have an index key".to_owned(), None))
    }

    fn vanished(&self) -> Fault<'h> {
        let [one, other] = self.cited[..] else { return None };
        let acknowledged =
            |op: &Operation<'_>| op.ret.filter(|_| op.outcome() == Outcome::Ok).unwrap_or(usize::MAX);
        let (settled, mover) =
            if acknowledged(other) < acknowledged(one) { (other, one) } else { (one, other) };
        let (from, to) = (self.index_key(value(settled))?, self.index_key(value(mover))?);
        let predicate = format!(
            "left item {} out of a single page while {} moved it from {from} to {to}",
            text(&self.key),
            api(mover)
        );
        let expected = format!("{} or {}", self.state(value(settled)), self.state(value(mover)));
        self.entries.is_empty().then_some((predicate, expected, None))
    }

    /// The proof, the last writes up to the read, and a read of the table that shows their result.
    fn table_lane(&self, on_item: &[&'h Operation<'h>]) -> Vec<Bar> {
        let is_cited = |op: &Operation<'_>| self.cited.iter().any(|cited| cited.index == op.index);
        let begun = self.writes.partition_point(|write| Some(write.call) < self.read.ret);
        let (writes, later) = self.writes.split_at(begun);
        let settled = writes.iter().rposition(|write| write.ret < Some(self.read.call));
        // A single version says little without the one before it.
        let context = usize::from(self.cited.len() < 2);
        let first =
            writes.iter().position(|write| is_cited(write)).or(settled).unwrap_or(0).saturating_sub(context);
        let writes = &writes[first..];
        let is_shown = |at: usize| {
            at == 0 || at + 1 == writes.len() || Some(first + at) == settled || is_cited(writes[at])
        };
        let bar = |op: &Operation<'_>| {
            let state = match value(op) {
                Value::Null if is_write(op) => "deleted".to_owned(),
                Value::Null => "absent".to_owned(),
                value => self.state(value),
            };
            Bar::new(&[op], if is_cited(op) { "proof" } else { "plain" }, state)
        };
        let part = |part| match part {
            Part::Shown(at) => bar(writes[at]),
            Part::Folded(run) => Bar::new(&writes[run.clone()], "folded", counted(run.len(), "more write")),
        };
        let mut bars: Vec<Bar> = fold(writes.len(), is_shown).into_iter().map(part).collect();
        let rest = self.cited.iter().filter(|op| writes.iter().all(|write| write.index != op.index));
        bars.extend(rest.map(|op| bar(op)));
        let quiet = writes.iter().filter_map(|write| write.ret).max();
        let confirms = |op: &&&Operation<'_>| {
            let is_strong = op.f() == "read" && op.outcome() == Outcome::Ok && !op.is_eventual();
            is_strong && quiet < Some(op.call) && later.first().is_none_or(|next| op.ret < Some(next.call))
        };
        let nearest = on_item.iter().filter(confirms).min_by_key(|op| op.call.abs_diff(self.read.call));
        bars.extend(nearest.filter(|op| !is_cited(op)).map(|op| bar(op)));
        let end = bars.iter().map(Bar::end).max().filter(|end| *end < self.read.call);
        bars.extend(end.zip(self.read.ret).map(|(end, to)| Bar::quiet(end, to)));
        bars
    }

    /// The reads of the index from a position in the history on, in runs that showed the same, and how many are left out.
    fn index_lane(&self, operations: &'h [Operation<'h>], from: usize) -> (Vec<Bar>, usize) {
        let partition = self.key.rsplit_once('/').map(|(pk, _)| pk);
        let covers = |op: &&Operation<'_>| {
            let is_read = op.f() == INDEX_READ && op.outcome() == Outcome::Ok && op.via() == self.read.via();
            is_read && {
                let partitions = list(op.argument());
                partitions.is_empty()
                    || deadline::is_argument(op.argument())
                    || partitions.iter().any(|pk| pk.as_str() == partition)
            }
        };
        let reads = operations.iter().filter(|op| op.call > from).filter(covers);
        let earlier = reads.clone().take_while(|op| op.call < self.read.call);
        let (earlier, concurrent): (Vec<_>, Vec<_>) = earlier.partition(|op| op.ret < Some(self.read.call));
        let earlier: Vec<_> = earlier.into_iter().map(|op| (op, entries(op, &self.key))).collect();
        let runs: Vec<_> = earlier.chunk_by(|one, other| one.1 == other.1).collect();
        let (folded, shown) = runs.split_at(runs.len().saturating_sub(RUNS_MAX));
        let mut bars = Vec::new();
        for run in shown {
            let reads: Vec<_> = run.iter().map(|(op, _)| *op).collect();
            bars.push(Bar::new(&reads, "plain", self.states(&run[0].1)));
        }
        bars.push(Bar::new(&[self.read], "wrong", self.states(&self.entries)));
        // The next read shows whether the index caught up, unless a write that is not drawn may explain it.
        let next_write = self.writes.iter().find(|write| Some(write.call) > self.read.ret);
        let next = reads.clone().find(|op| Some(op.call) > self.read.ret);
        let next = next.filter(|op| next_write.is_none_or(|write| op.ret < Some(write.call)));
        bars.extend(next.map(|op| Bar::new(&[op], "plain", self.states(&entries(op, &self.key)))));
        (bars, concurrent.len() + folded.iter().map(|run| run.len()).sum::<usize>())
    }
}
