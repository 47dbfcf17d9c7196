//! The diagram of a read of a DynamoDB secondary index that contradicts the table.
//!
//! Two lanes for one item: its writes and reads in the table, and what each read of the index showed of it. The axis keeps
//! the order of events but not their distances, since a write takes milliseconds and an index may lag for minutes.

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::dynamodb::deadline;
use growler_checker::dynamodb::item::index_key;
use growler_checker::evaluation::details::precedes;
use growler_checker::finding::facts::dynamodb::index::{IndexFacts, IndexRule};
use growler_checker::history::{INDEX_READ, Operation, Outcome};
use serde::Serialize;
use serde_json::Value;

use super::table::{Link, Part, Summary, api, delay, find, fold, is_write, json, list, text};
use super::{Diagram, Subject};
use crate::text::words::{counted, seconds};

/// The most bars that are drawn for index reads before the contradicting one. Consecutive reads with equal results share
/// a bar.
const RUNS_MAX: usize = 2;

#[derive(Debug, Serialize)]
struct View {
    summary: Summary,
    key: String,
    index: String,
    grid: Grid,
    /// How many reads of the index in this period are not drawn, in words.
    earlier: Option<String>,
}

/// The item of a finding, and the read of the index that contradicts the table.
struct IndexFinding<'h> {
    key: String,
    read: &'h Operation<'h>,
    /// The values of the item's entries in that read.
    entries: Vec<&'h Value>,
    /// The operations on the table that the finding's facts cite, in the order of the facts.
    cited: Vec<&'h Operation<'h>>,
    /// The item's writes that may have been applied.
    writes: Vec<&'h Operation<'h>>,
}

/// A violation's text and cause: the part of the headline that follows the index's name, what was expected, and the
/// operation on the table that the index read had to reflect.
type Violation<'h> = (String, String, Option<&'h Operation<'h>>);

pub(super) fn draw(subject: Subject<'_>, facts: &IndexFacts) -> Option<Diagram> {
    let (key, operations) = (subject.finding.anomaly.key.as_ref()?.to_string(), subject.contents.operations);
    let read = find(subject, facts.read).filter(|read| read.outcome() == Outcome::Ok)?;
    let cited =
        facts.rule.states().iter().map(|state| find(subject, state.operation)).collect::<Option<_>>()?;
    let on_item: Vec<_> =
        operations.iter().filter(|op| op.key() == subject.finding.anomaly.key.as_ref()).collect();
    let writes = on_item.iter().copied().filter(|op| is_write(op) && op.outcome() != Outcome::Fail).collect();
    let case = IndexFinding { entries: entries(read, &key), key, read, cited, writes };
    let (predicate, expected, decisive) = case.violation(&facts.rule)?;

    let table = case.table_lane(&on_item);
    let (index_lane, earlier) =
        case.index_lane(operations, table.iter().map(Bar::start).min().unwrap_or(read.call));
    let index = text(&facts.index);
    let scope = if facts.is_local { "Local" } else { "Global" };
    let observed = match (read.is_eventual(), facts.is_local) {
        (true, _) => format!("in a {}", api(read)),
        (false, true) => format!("in a strongly consistent {}", api(read)),
        (false, false) => format!("in the final {}, after all writes had stopped", api(read)),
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

/// The values of the entries for the item `key` that the index read `read` returned, in ascending order.
fn entries<'h>(read: &Operation<'h>, key: &str) -> Vec<&'h Value> {
    let all = read.result().map_or(&[][..], list).iter().flat_map(list);
    let mut values: Vec<_> = all.filter(|entry| entry[0] == key).map(|entry| &entry[1]).collect();
    // A Scan and a Query return the same entries in different orders.
    values.index_sort_by_key(|value| value.as_i64());
    values
}

/// The value that an operation on the table wrote or returned. Null means that the item was deleted or absent.
fn value<'h>(operation: &Operation<'h>) -> &'h Value {
    if is_write(operation) { operation.argument() } else { operation.result().unwrap_or(&Value::Null) }
}

impl<'h> IndexFinding<'h> {
    fn index_key(&self, value: &Value) -> Option<&'static str> {
        index_key(&self.key, value.as_i64()?)
    }

    /// Formats a value of the item with its index key: `611 under p3`, or `611, no index key`. An object is formatted as
    /// `name=value` pairs, and anything else as JSON.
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

    /// A clause for the headline, such as `, 11.9 s after DeleteItem deleted it`. Empty unless `operation` succeeded
    /// before the index read began.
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

    /// Describes the entry that the index should have had after `operation` on the table. Adds
    /// `or the result of a later write` if another write may have been applied between it and the end of the index read.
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

    fn violation(&self, rule: &IndexRule) -> Option<Violation<'h>> {
        let key = text(&self.key);
        let behind = |predicate: String, by| (predicate + &self.since(by), self.expected(by), Some(by));
        let phantom = |what: String| {
            let expected = "only values that were written, and that have an index key".to_owned();
            (format!("returned item {key} with {what}"), expected, None)
        };
        let with_value = |found: &Value, why: &str| phantom(format!("the value {}, {why}", json(found)));
        Some(match (rule, &self.cited[..]) {
            (IndexRule::UnwrittenEntry { observed: Value::Object(_) }, _) => {
                phantom("attributes that do not come from one write".to_owned())
            }
            (IndexRule::UnwrittenEntry { observed }, _) => with_value(observed, "which no write gave it"),
            (IndexRule::FutureEntry { .. }, [write]) => with_value(value(write), "before it was written"),
            (IndexRule::UnindexedEntry { .. }, [write]) => {
                with_value(value(write), "although that value has no index key")
            }
            (IndexRule::MissingEntry { .. }, &[write]) => {
                behind(format!("has no entry for item {key}"), write)
            }
            (IndexRule::VanishedEntry { .. }, [settled, mover]) => {
                let (before, after) = (value(settled), value(mover));
                let (from, to) = (self.index_key(before)?, self.index_key(after)?);
                let predicate = format!(
                    "left item {key} out of a single page while {} moved it from {from} to {to}",
                    api(mover)
                );
                (predicate, format!("{} or {}", self.state(before), self.state(after)), None)
            }
            // The index lists both versions. This includes an outdated entry next to the one that replaces it.
            (_, &[one, other]) if self.entries.contains(&value(other)) => {
                let last = if one.ret < other.ret { other } else { one };
                let predicate = format!("lists two versions of item {key}{}", self.since(last));
                (predicate, "one entry, of the current version".to_owned(), Some(last))
            }
            (IndexRule::StaleEntry { .. }, &[old, by]) => {
                behind(format!("still has the old value {} of item {key}", json(value(old))), by)
            }
            (IndexRule::OrphanedEntry { .. }, &[old, by]) => {
                behind(format!("still lists item {key} under index key {}", self.index_key(value(old))?), by)
            }
            _ => return None,
        })
    }

    /// The bars of the table's lane: the operations that the finding cites, the last writes up to the index read, and the
    /// nearest strongly consistent read of their result. If all of these ended before the index read began, a
    /// `no later write` bar follows. `on_item` holds all operations on the item.
    fn table_lane(&self, on_item: &[&'h Operation<'h>]) -> Vec<Bar> {
        let is_cited = |op: &Operation<'_>| self.cited.iter().any(|cited| cited.index == op.index);
        let begun = self.writes.partition_point(|write| Some(write.call) < self.read.ret);
        let (writes, later) = self.writes.split_at(begun);
        let settled = writes.iter().rposition(|write| precedes(write, self.read));
        // If only one operation is cited, start one write earlier, to show the version that it replaced.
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
        // Add the nearest strongly consistent read between these writes and the next one.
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

    /// The bars of the index's lane, and the number of earlier reads that are not drawn. The bars show the contradicting
    /// read, the last reads of the item's partition before it that were invoked after history position `from`, and the
    /// next read unless a write intervenes. Consecutive reads with equal results share a bar.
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

/// The CSS class of the bar for a period without writes. It begins where another bar ends.
const QUIET: &str = "quiet";

/// A bar in a lane, for one operation or several consecutive ones.
#[derive(Debug, Default, Serialize)]
struct Bar {
    class: &'static str,
    state: String,
    link: Option<Link>,
    time: String,
    /// The bar's first and last position in the history. `Grid::new` replaces them with grid lines.
    span: [usize; 2],
    row: usize,
}

impl Bar {
    fn new(run: &[&Operation<'_>], class: &'static str, state: String) -> Self {
        let start = run.iter().min_by_key(|op| op.call);
        let end = run.iter().max_by_key(|op| op.ret.unwrap_or(op.call));
        let from = seconds(start.map_or(0, |op| op.start_ns()));
        let time = match (run, end.and_then(|op| op.end_ns())) {
            ([op], _) if op.outcome() == Outcome::Info => format!("{from}, indeterminate"),
            (_, Some(to)) => format!("{}–{}", from.trim_end_matches(" s"), seconds(to)),
            (_, None) => format!("from {from}"),
        };
        let link = match run {
            _ if class == "folded" => None,
            [op] => Some(Link::new(op, api(op))),
            _ => start.map(|op| Link::new(op, counted(run.len(), "read"))),
        };
        let span = [start.map_or(0, |op| op.call), end.map_or(0, |op| op.ret.unwrap_or(op.call))];
        Self { class, state, link, time, span, row: 0 }
    }

    /// The bar for a period in which no write of the item began. `from` and `to` are positions in the history.
    fn quiet(from: usize, to: usize) -> Self {
        Self { class: QUIET, state: "no later write".to_owned(), span: [from, to], ..Self::default() }
    }

    /// The position of its last completion in the history.
    fn end(&self) -> usize {
        self.span[1]
    }

    /// The position of its first invocation in the history.
    fn start(&self) -> usize {
        self.span[0]
    }
}

#[derive(Debug, Serialize)]
struct Lane {
    bars: Vec<Bar>,
    rows: [usize; 2],
}

#[derive(Debug, Serialize)]
struct Grid {
    columns: usize,
    table: Lane,
    /// The delay in the row between the lanes: its two grid lines, and its duration.
    delay: Option<(usize, usize, String)>,
    index: Lane,
}

impl Grid {
    /// Lays out both lanes on a CSS grid, with a grid line for each start and end of a bar. Bars that overlap go into
    /// separate rows.
    ///
    /// `delay` holds the history positions of the end of one bar and the start of another, and the time between them.
    fn new(table: Vec<Bar>, index: Vec<Bar>, delay: Option<(usize, usize, String)>) -> Self {
        // An operation that never completed begins and ends at one position, and still needs a column.
        let own_edges = |bar: &Bar| [(bar.span[0], bar.class == QUIET), (bar.span[1], true)];
        let mut edges: Vec<_> = table.iter().chain(&index).flat_map(own_edges).collect();
        edges.sort_unstable();
        edges.dedup();
        // Lines count from 1, and the first column holds the lanes' names.
        let line = |position, is_end| edges.partition_point(|edge| *edge < (position, is_end)) + 2;
        let lane = |mut bars: Vec<Bar>, top: usize| {
            bars.index_sort_by_key(Bar::start);
            let mut ends = vec![0];
            for bar in &mut bars {
                bar.span = own_edges(bar).map(|(position, is_end)| line(position, is_end));
                let row = ends.iter().position(|end| *end <= bar.span[0]).unwrap_or(ends.len());
                ends.resize(ends.len().max(row + 1), 0);
                ends[row] = bar.span[1];
                bar.row = top + row;
            }
            Lane { bars, rows: [top, top + ends.len()] }
        };
        let table = lane(table, 1);
        let index = lane(index, table.rows[1] + 1);
        let delay = delay.map(|(from, to, length)| (line(from, true), line(to, false), length));
        Self { columns: edges.len().saturating_sub(1), table, delay, index }
    }
}
